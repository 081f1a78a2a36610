/* A *lab* (`weir lab`) is a cluster on this machine, for testing applications, upgrades and the migration
 * from Kafka. These are its files:
 *
 *     DIR/N/server.properties   the settings of node N
 *           lab.properties      the node's port, roles, programs and process id
 *           data/               the node's records and metadata
 *           log                 the node's log output
 *     DIR/client.properties     only in a secure cluster, with the other files of broker/server/secured.h
 *     DIR/never-ran             only after the first start has failed
 *
 * Each node is a separate process, which keeps running when the command has ended.
 *
 * Loop:   the main thread.
 * Memory: from t->arena.
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "metadata/program.h"
#include "tools/client/session.h"
#include "tools/roll/processes.h"

enum { LAB_NODES_MAX = 30, LAB_VOTERS = 3, LAB_LOG_LINES = 100 };

struct lab_node {
    int32_t id;
    const char *dir; /* DIR/N */
    /* The path of the node's server.properties. The node's process is recognized by this path in its command
     * line. */
    const char *settings;
    const char *program;    /* the path of the weir program; NULL if the node has never run weir */
    const char *kafka;      /* the folder of Kafka's jars; NULL if the node has never run Kafka */
    enum node_program runs; /* whether the node runs weir or Kafka: now, or else at its next start */
    uint16_t port;          /* for clients; the controller listens on port + 1 */
    bool votes, controller_only;
    pid_t pid;
    pid_t exit_with; /* the node is killed when this process ends; 0 if there is no such process */
    enum process_state state;
    size_t log_start; /* the size of the node's log file when this command started the node */
};

struct lab {
    struct tool *t;
    const char *dir;
    struct lab_node v[LAB_NODES_MAX];
    int n;              /* the number of nodes; 0 if there is no cluster yet */
    const char *client; /* the path of client.properties; NULL if the cluster isn't secure */
    bool never_ran;     /* the cluster's first start has failed, so the cluster has no data to lose */
    bool is_strict;     /* an unknown setting is an error, and not just a warning */
    /* Only while a cluster is created: the port of the first node's status page. The other nodes take the
     * next ones. */
    uint16_t first_page_port;
    uint16_t first_registry_port; /* like `first_page_port`, for the nodes' schema registries */
    /* Only while a cluster is created: the folder of Kafka's jars, which format and run the nodes; NULL for
     * weir. */
    const char *kafka;
};

#define FLAG_LAB_DIR                                                                                         \
    {                                                                                                        \
        "dir", 'd', FLAG_TEXT, "DIR", "./lab", NULL, "the directory with all files of the test cluster"      \
    }

bool lab_open(struct lab *lab, struct tool *t); /* reads the cluster in --dir */
bool lab_open_dir(struct lab *lab, struct tool *t, const char *dir);
/* Returns the node whose id is the text `word`, or NULL after printing an error. */
struct lab_node *lab_node_named(struct lab *lab, const char *word);

/* Reserves a range of 4 * LAB_NODES_MAX free ports, which other labs then leave alone. Returns the first
 * port, or 0 after printing an error. */
uint16_t lab_reserve_ports(struct tool *t);
/* Reserves ports with lab_reserve_ports(), and also uses them for the status pages and the schema registries.
 * Returns the port of node 1, or 0 after an error. */
uint16_t lab_take_free_ports(struct lab *lab);

/* Creates the directories and settings for the brokers 1 to `brokers`, and for separate controllers with the
 * next ids. If `controllers` is 0, the first brokers are also the controllers. */
bool lab_create(struct lab *lab, int brokers, int controllers, uint16_t port, const struct flag_value *sets);
/* Like lab_create(), with secure=true. */
bool lab_create_secure(struct lab *lab, int n, uint16_t port, const struct flag_value *sets);
/* Creates a cluster with the nodes, topics and settings of another cluster, but without its records. `copy`
 * is the path of a copy of the other cluster's metadata directory. */
bool lab_create_from(struct lab *lab, const char *copy, uint16_t port, const struct flag_value *sets);

bool lab_set_never_ran(struct lab *lab, bool never_ran);
/* Deletes the nodes of a cluster whose first start has failed, so that another cluster can be created. */
bool lab_discard(struct lab *lab);

/* Shared by lab_create() and lab_create_from(). */
struct lab_plan {
    const char *cluster_id;
    const char *settings; /* the text of the node's server.properties */
};
void lab_node_init(struct lab *lab, struct lab_node *n, int32_t id, uint16_t port, bool votes);
/* Returns the text of a node's server.properties. `quorum` is the line that names the controllers, `nodes`
 * the number of brokers, and `sets` the values of --set. */
const char *lab_settings_text(struct lab *lab, const struct lab_node *n, int nodes, const char *quorum,
                              const struct flag_value *sets);
bool lab_node_create(struct lab *lab, struct lab_node *n, const struct lab_plan *plan);

/* Returns the folder of the jars in the release of Kafka at `path`, or NULL after printing an error. */
const char *lab_find_kafka(struct tool *t, const char *path);
/* Returns the command line that runs one of Kafka's Java classes for the node, or NULL after printing an
 * error. `words` ends with NULL. */
char *const *lab_kafka_command(struct lab *lab, const struct lab_node *n, const char *const *words);

bool lab_node_start(struct lab *lab, struct lab_node *node);
/* Shuts down these nodes. The nodes that aren't controllers stop first, because a clean shutdown needs the
 * controllers. */
bool lab_stop(struct lab *lab, struct lab_node *const *nodes, int n);
/* Sets the client options lab->t->options, so that the command can connect to this test cluster. */
bool lab_init_client_options(const struct lab *lab);
/* Waits until every node that is running at the time of the call serves clients. Returns false after printing
 * an error, such as that a node has ended or the time is up. If no majority of the controllers runs, the
 * function only warns, and doesn't wait.
 *
 * A node that is suspended during the wait is still waited for. A sanitizer suspends a failing process for a
 * moment before the process ends, and that failure must not be missed. */
bool lab_wait_until_ready(struct lab *lab);

/* Returns the node's roles, as in the setting process.roles. */
const char *lab_node_roles(const struct lab_node *n);
const char *lab_bootstrap(const struct lab *lab); /* HOST:PORT,… of all brokers */
/* Returns the URL of the node's status page, according to the node's settings, or NULL if the node has no
 * such page. */
const char *lab_status_page(const struct lab *lab, const struct lab_node *n);
/* Returns the URL of the node's schema registry, or NULL if it has none. */
const char *lab_registry(const struct lab *lab, const struct lab_node *n);
/* The last lines of the node's log; "" if the node has none. */
const char *lab_log_tail(const struct lab *lab, const struct lab_node *n, int64_t lines);
/* Returns the absolute path of the program `path`, or of this program if `path` is NULL. */
const char *lab_resolve_program(struct tool *t, const char *path);
