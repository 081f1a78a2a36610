/* The cluster of the scenario `undelete`, with its clients, its operator and its faults. */
#pragma once
#include "ledger.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/node/faults.h"

enum { UNDELETE_NODES_MAX = 4, UNDELETE_CLIENTS_NODE = 20, UNDELETE_COMMAND_NODE = 21 };

struct undelete_world;

struct undelete_client {
    struct caller caller;
    struct undelete_world *world;
    int number;
};

/* What the administrator's client does next, before any changes of its own. */
enum errand { ERRAND_NONE, ERRAND_CREATE, ERRAND_DELETE, ERRAND_READ, ERRAND_SHORTEN_RETENTION };

struct undelete_world {
    struct sim *s;
    struct undelete_ledger ledger;
    struct weir_node *nodes[UNDELETE_NODES_MAX + 1];
    int n, n_dirs;
    bool is_durable; /* then any node may lose its power */
    int weak_node;   /* only this one has a bad disk, or loses its power without log.durable */
    bool has_bad_disk, has_little_space, tiers, creates_automatically, moves;
    bool is_harsh;  /* brokers are often away, so that an undeletion depends on few logs */
    bool has_noise; /* the simulator resets connections and stalls disks at random */

    uint32_t held_down; /* these nodes aren't started */
    uint32_t absent;    /* the nodes that are down now */
    int away_node;      /* it stays down even when the other faults end; 0: none */

    VECTOR(struct undelete_client *) clients;
    int n_running;
    bool clients_must_end;
    enum errand errand;
    int errand_name;
};

static inline int undelete_below(const struct undelete_world *w, int64_t n)
{
    return (int)sim_below(w->s, (uint64_t)n);
}

/* ---- faults.c ---- */

void undelete_run(struct undelete_world *w, int64_t ns); /* also starts the nodes that may run */
/* Runs until find() returns NULL. If that takes too long, its text is that of the failure. */
void undelete_await(struct undelete_world *w, const char *(*find)(struct undelete_world *w));
void undelete_run_a_moment(struct undelete_world *w); /* from 0.1 ms to a second */
void undelete_fault(struct undelete_world *w);
void undelete_take_node_away(struct undelete_world *w);
void undelete_restart_all(struct undelete_world *w);
void undelete_damage_kept_log(struct undelete_world *w);
/* Ends all faults except the absence of away_node, and waits until the other brokers serve. */
void undelete_calm(struct undelete_world *w);

/* ---- clients.c and admin.c ---- */

void undelete_clients_start(struct undelete_world *w);
void undelete_clients_drop(struct undelete_world *w);
void undelete_run_admin(struct undelete_client *c);
void undelete_client_sleep(struct undelete_client *c, int up_to_ms);
/* Like caller_request(), with a short timeout. Node 0 stands for any node that runs. */
const void *undelete_request(struct undelete_client *c, int node, int version, const void *in);

/* ---- operator.c ---- */

/* Undeletes the topic with the real command, under faults and then without. Returns the new incarnation, or
 * NULL if the command has refused with good reason. */
struct incarnation *undelete_operator_undelete(struct undelete_world *w, struct incarnation *deleted);
void undelete_operator_purge(struct undelete_world *w, struct incarnation *deleted); /* NULL: all */
