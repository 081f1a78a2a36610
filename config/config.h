/* Settings with Kafka's names, types, defaults and rules; one row each in config.def.
 *
 *   struct config    defaults < server.properties and --set < dynamic for the cluster < for this broker
 *   struct settings  defaults < the broker's synonyms (log.retention.hours …) < the topic's or group's own; see settings.h
 *
 * Loop:   a struct config never changes after it was created, so any thread may read it. Files are read
 *         through the functions that config_load() is given.
 * Memory: a config owns all strings that its accessors return, until config_drop().
 * Always: values have passed their row's check. An invalid dynamic entry (an old record, an unknown name) is
 *         ignored, and the next layer counts.
 *         The config that the parts of a node are created with gives out no dynamic setting (config_read_only_view()). */
#pragma once
#include "base/io.h"
#include "metadata/image.h"

/* Kafka's type codes, as in DescribeConfigs responses. */
enum config_type {
    CONFIG_BOOLEAN = 1,
    CONFIG_STRING,
    CONFIG_INT,
    CONFIG_SHORT,
    CONFIG_LONG,
    CONFIG_DOUBLE,
    CONFIG_LIST,
    CONFIG_CLASS,
    CONFIG_PASSWORD,
};
enum config_source {
    CONFIG_FROM_TOPIC = 1,
    CONFIG_FROM_DYNAMIC_BROKER,
    CONFIG_FROM_DYNAMIC_DEFAULT,
    CONFIG_FROM_FILE,
    CONFIG_FROM_DEFAULT,
    CONFIG_FROM_LOGGER,
    CONFIG_FROM_CLIENT_METRICS,
    CONFIG_FROM_GROUP,
};
enum config_importance { CONFIG_HIGH, CONFIG_MEDIUM, CONFIG_LOW };
enum config_update { CONFIG_READ_ONLY, CONFIG_PER_BROKER, CONFIG_CLUSTER_WIDE, CONFIG_DYNAMIC };

/* A setting's number: C_num_partitions, T_retention_ms, G_consumer_session_timeout_ms, M_interval_ms.
 * The Makefile takes the names from config.def. */
enum config_id {
#include "config/ids.inc"
    CONFIG_COUNT
};

struct config_list {
    int n;
    const char *const *v;
};

struct config_value {
    bool null; /* Kafka's null: not set and no default */
    union {
        int64_t i; /* BOOLEAN INT SHORT LONG */
        double d;
        const char *s; /* STRING CLASS PASSWORD */
        struct config_list list;
    };
};

/* An entry of `listeners`, with its advertised address. */
struct config_listener {
    const char *name;            /* PLAINTEXT, CONTROLLER … */
    const char *host;            /* "" for every address */
    uint16_t port;               /* 0: any free one */
    const char *protocol;        /* PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL */
    const char *advertised_host; /* "": none was given; see config_advertised_host() */
    uint16_t advertised_port;    /* 0: the port bound */
    bool advertised;             /* true if clients get its address; never for a controller listener */
    bool controller;
    int32_t connections_max; /* listener.name.<name>.max.connections */
    int32_t creation_rate;   /* listener.name.<name>.max.connection.creation.rate */
};

/* One of controller.quorum.voters. */
struct config_voter {
    int32_t id;
    const char *host;
    uint16_t port;
};

/* No broker's session is shortened to less than this many election timeouts. A controller that is cut off from all other nodes gives up its
 * leadership within two of them, and so before it would fence every broker. */
enum { LIVENESS_MIN_ELECTIONS = 3 };

struct config;

/* Values by number. It is a bug to use another type than the row's, or to read null. Only strings and lists
 * may be null: they are NULL and empty then. */
int64_t config_int(const struct config *c, enum config_id id);
bool config_bool(const struct config *c, enum config_id id);
double config_double(const struct config *c, enum config_id id);
const char *config_str(const struct config *c, enum config_id id);
struct slice config_token_key(const struct config *c); /* for delegation tokens; empty: they are off */
struct config_list config_list(const struct config *c, enum config_id id);
bool config_is_null(const struct config *c, enum config_id id);
bool config_is_given(const struct config *c, enum config_id id); /* by the file, --set or a dynamic entry */
const struct config_listener *config_listeners(const struct config *c, int *n);
/* The host that others are told: that of advertised.listeners, else the listener's own, else the machine's name. */
const char *config_advertised_host(const struct config *c, const struct config_listener *l);
/* A security setting as it applies to one listener: listener.name.<listener>.<setting>, else <setting> itself or
 * its default. For one SASL mechanism, `setting` is "<mechanism>.<setting>". NULL if the value is null.
 * The value has been parsed: it has no blanks around it or its elements, and a boolean is "true" or "false". */
const char *config_listener_value(const struct config *c, const char *listener, const char *setting);
/* Calls `each` for all security settings that are given for that listener or for all, even those that others override. */
void config_each_security_setting(const struct config *c, const char *listener,
                                  void (*each)(void *arg, const char *name, const char *value), void *arg);
/* KAFKA_OPTS, which may name a JAAS file. NULL: it isn't set, or secure=true has chosen the logins. */
const char *config_java_options(const struct config *c);
/* How this node connects to brokers or to controllers. */
struct config_peers {
    const char *listener; /* their listener, whose security settings apply here, too; NULL: the first one */
    const char *protocol; /* PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL */
    enum config_id mechanism; /* the setting that names the SASL mechanism */
};
const struct config_peers *config_brokers(const struct config *c);
const struct config_peers *config_controllers(const struct config *c);
bool config_is_broker(const struct config *c);     /* process.roles has broker */
bool config_is_controller(const struct config *c); /* process.roles has controller */
/* The first of controller.listener.names, through which controllers reach each other. "": there is none. */
const char *config_controller_listener(const struct config *c);
const struct config_voter *config_voters(const struct config *c, int *n); /* in the order given */
const char *config_voters_text(const struct config *c, struct arena *a); /* the same list as text; "": none */
/* log.dirs, else log.dir. These paths and config_metadata_dir() are absolute, and have no "." and no needless slashes. */
struct config_list config_log_dirs(const struct config *c);
int config_find_log_dir(const struct config *c, struct slice path); /* in any spelling; -1: it isn't one */
/* Checks a value of cordoned.log.dirs: it may name only directories
 * of log.dirs. If it returns false, `why` says the reason. */
bool config_check_cordoned_dirs(const struct config *c, struct slice value, char *why, size_t why_size);
bool config_is_cordoned(const struct config *c, int dir); /* cordoned.log.dirs is * or has log.dirs[dir] */
const char *config_metadata_dir(const struct config *c);  /* metadata.log.dir, else the first log dir */
/* Reads a host:port such as metrics.listener. *host is allocated from `a`; "" means all addresses. Returns false if the setting is empty. */
bool config_address(const struct config *c, enum config_id id, struct arena *a, const char **host,
                    uint16_t *port);
/* For their security settings, the HTTP ports count as listeners. The result has only a name and a protocol. */
enum http_listener { HTTP_METRICS, HTTP_REGISTRY, HTTP_LISTENERS };
struct config_listener config_http_listener(const struct config *c, enum http_listener which);
const char *config_http_protocol_name(enum http_listener which); /* such as "metrics.security.protocol" */

/* A name and its value, as the image stores overrides; value.p == NULL is null. The bytes are borrowed. */
struct config_entry {
    struct slice name;
    struct slice value;
};

/* Loading. main() provides access to the environment and files. */
struct config_world {
    const char *(*env)(void *arg, const char *name);                 /* NULL: not set */
    enum err (*read)(void *arg, const char *path, struct bytes *to); /* whole_file_read() on a DISK loop */
    void (*warn)(void *arg, const char *line);
    void (*machine_name)(void *arg, char *to, size_t capacity); /* host_full_name(); NULL: localhost */
    const char *working_dir;                                    /* NULL: relative paths stay relative */
    void *arg;
};
struct config_load {
    const struct config_world *world;
    const char *path;           /* server.properties; NULL: none */
    const char *const *sets;    /* "name=value": --set, later than the file */
    const char *const *presets; /* "name=value": defaults for settings that neither `path` nor `sets` has */
    int n_sets, n_presets;
    bool strict; /* an unknown name is a fault, not a warning */
};
/* E_INVALID_CONFIG or the file's error. `why` lists each fault with file, line, name, value and reason. */
enum err config_load(struct heap *h, const struct config_load *from, struct bytes *why, struct config **out);
void config_drop(struct config *c);

/* Returns a new config: the static settings of `c` with the image's dynamic ones. Config providers don't apply to these, so a client
 * can't read the broker's files or environment. */
struct config *config_with_dynamic(const struct config *c, const struct config_entry *cluster, int n_cluster,
                                   const struct config_entry *broker, int n_broker);

/* Returns a new config: `c`, but these are all dynamic settings of `resource`, which is this broker or the cluster (""). */
struct config *config_with_change(const struct config *c, struct slice resource, const struct slice *names,
                                  const struct slice *values, int n);
/* Returns a view of `c`, which must outlive it. To read a dynamic setting from the view fails an assertion. So does a
 * topic's or group's default, if a dynamic setting gives it. */
const struct config *config_read_only_view(const struct config *c, struct arena *a);

/* Checks one entry of a resource. value.p == NULL: the entry is removed. `why` is a sentence for the client.
 * E_INVALID_CONFIG   a topic, group or subscription entry is invalid or unknown
 * E_INVALID_REQUEST  the resource's name or a broker entry is invalid (as in Kafka) */
enum err config_check(const struct config *c, enum config_resource type, struct slice resource,
                      struct slice name, struct slice value, char *why, size_t why_size);
/* Checks only the rules between entries, for all entries of a resource. */
enum err config_check_all(const struct config *c, enum config_resource type, struct slice resource,
                          const struct slice *names, const struct slice *values, int n, char *why,
                          size_t why_size);
/* Why a valid entry, or a part of its value, has no effect in weir. NULL: it has one, or its value is the default. */
const char *config_why_ignored(enum config_resource type, struct slice name, struct slice value,
                               struct arena *a);
bool config_is_list(enum config_resource resource, struct slice name); /* APPEND and SUBTRACT need it */
/* NULL: the default is null, or there is no such setting */
const char *config_default(enum config_resource resource, struct slice name);
/* True for passwords, also those of single listeners, and for unknown settings of brokers. */
bool config_is_sensitive(enum config_resource resource, struct slice name);
/* The value for logs, reports and dumps: "(hidden)" if the setting is sensitive, or if its name suggests a secret. */
struct slice config_value_for_log(enum config_resource resource, struct slice name, struct slice value);
/* True for a broker's settings of listeners, TLS, SASL and principal names. A listener's connection limits aren't included. */
bool config_is_security(struct slice name);

/* Parses a setting of a client, such as a tool, and returns it as text. TLS and SASL settings follow the rules of the broker's settings
 * with the same names; others are only trimmed. NULL: the value is invalid, and `why` has the reason. */
const char *config_client_value(const char *name, const char *text, struct arena *a, char *why,
                                size_t why_size);

/* A setting as DescribeConfigs shows it. */
struct config_synonym {
    const char *name;
    const char *value; /* NULL: null or sensitive */
    enum config_source source;
};
struct config_described {
    const char *name;
    const char *value; /* NULL: null or sensitive */
    enum config_source source;
    bool read_only;
    bool sensitive;
    int8_t type; /* enum config_type; 0: an unknown name */
    const char *doc;
    struct config_synonym *synonyms; /* the one in force first */
    int n_synonyms;
};
/* All settings of a resource with these entries. `cluster_default`: BROKER with the empty name, which shows
 * only its own entries. Memory: from the arena. */
struct config_described *config_describe(const struct config *c, enum config_resource resource,
                                         bool cluster_default, const struct config_entry *own, int n,
                                         struct arena *a, int *n_out);

/* Gives the controller access to settings (metadata/controller.h). `c` must outlive `out`. */
struct ctl_rules;
void config_rules(const struct config *c, struct ctl_rules *out);

/* A row of config.def, for tools and tests. */
struct config_row {
    enum config_resource resource;
    const char *name;
    enum config_type type;
    const char *preset; /* the default; NULL: null */
    enum config_importance importance;
    enum config_update update;
    double min;
    double max;
    const char *words;   /* the values, or elements of a list, that are allowed; NULL: any */
    unsigned rules;      /* enum config_rule in rows.h */
    bool is_internal;    /* it holds state that weir writes, so lists for operators leave it out */
    const char *idle;    /* why other values than the default have no effect; NULL: they have one */
    const char *refused; /* why other values than the default aren't accepted; NULL: they are */
    const char *builtin; /* the exceptions from `idle` or `refused`: comma-separated */
    const char *doc;     /* NULL if the text that config_doc() generates is enough */
};
const struct config_row *config_row(enum config_id id);
/* What the setting does, and which values weir ignores or refuses. */
const char *config_doc(const struct config_row *row, struct arena *a);
/* CONFIG_COUNT: there is no such setting */
enum config_id config_find(enum config_resource resource, struct slice name);
