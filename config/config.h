/* A node's settings (Kafka's "configs"), with Kafka's names, types, defaults and validation. Each setting is
 * declared by one "row" of config.def.
 *
 * A struct config has the broker's settings. A value comes from the first of these layers that has the
 * setting:
 * 1. a dynamic setting for this broker
 * 2. a dynamic setting for the whole cluster
 * 3. server.properties, or the flag --set
 * 4. the default
 * A struct settings (settings.h) reads the settings of a topic or a group. Such a value is the topic's or
 * group's own, or else that of the broker's synonym (such as log.retention.hours), or else the default.
 *
 * Loop:   a struct config never changes after it was created, so any thread may read it. Files are read only
 *         through the callbacks that config_load() is given.
 * Memory: a config owns all strings that its accessors return, until config_drop().
 * Always: every value has passed the validation of its row. An invalid dynamic entry, such as an old record
 *         or an unknown name, is ignored, and the next layer applies. The config with which a node's
 *         components are created doesn't allow reading dynamic settings (config_read_only_view()). */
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

/* The numeric id of each setting. The prefix says whose setting it is: C_ for a broker (C_num_partitions), T_
 * for a topic (T_retention_ms), G_ for a group (G_consumer_session_timeout_ms), and M_ for a subscription to
 * client metrics (M_interval_ms). The Makefile generates the names from config.def. */
enum config_id {
#include "config/ids.inc"
    CONFIG_COUNT
};

struct config_list {
    int n;
    const char *const *v;
};

struct config_value {
    bool null; /* true if the setting isn't set and has no default */
    union {
        int64_t i; /* for the types BOOLEAN, INT, SHORT and LONG */
        double d;
        const char *s; /* for the types STRING, CLASS and PASSWORD */
        struct config_list list;
    };
};

/* One entry of the setting `listeners`, together with the listener's advertised address. */
struct config_listener {
    const char *name;     /* the listener's name, such as PLAINTEXT or CONTROLLER */
    const char *host;     /* the host to bind to, or "" for every address */
    uint16_t port;        /* the port to bind to, or 0 for any free port */
    const char *protocol; /* PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL */
    /* The host from advertised.listeners, or "" if none was given. See config_advertised_host(). */
    const char *advertised_host;
    uint16_t advertised_port; /* the port to advertise, or 0 to advertise the port that was bound */
    /* True if clients are told this listener's address. Always false for a controller listener. */
    bool advertised;
    bool controller;
    int32_t connections_max; /* listener.name.<name>.max.connections */
    int32_t creation_rate;   /* listener.name.<name>.max.connection.creation.rate */
};

/* One entry of the setting controller.quorum.voters. */
struct config_voter {
    int32_t id;
    const char *host;
    uint16_t port;
};

/* The controller may fence a silent broker sooner than broker.session.timeout.ms, but it never shortens the
 * session to less than this many Raft election timeouts. A controller that is cut off from all other nodes
 * gives up its leadership within two election timeouts. So it steps down before it would wrongly fence every
 * broker. */
enum { LIVENESS_MIN_ELECTIONS = 3 };

struct config;

/* config_int(), config_bool(), config_double() and config_str() return the value of a node's setting by its
 * id. It is a bug to call the function for a type other than the setting's type, or to read a number or
 * boolean that is null. Only strings and lists may be null. A null string is returned as NULL, and a null
 * list as an empty list. */
int64_t config_int(const struct config *c, enum config_id id);
bool config_bool(const struct config *c, enum config_id id);
double config_double(const struct config *c, enum config_id id);
const char *config_str(const struct config *c, enum config_id id);
/* Returns the secret key for delegation tokens. The key is empty if delegation tokens are disabled. */
struct slice config_token_key(const struct config *c);
struct config_list config_list(const struct config *c, enum config_id id);
bool config_is_null(const struct config *c, enum config_id id);
/* Returns true if the setting is set explicitly: in the file, with --set, or dynamically. */
bool config_is_given(const struct config *c, enum config_id id);
const struct config_listener *config_listeners(const struct config *c, int *n);
/* Returns the host name that is advertised for the listener: the host from advertised.listeners, or else the
 * listener's own host, or else the machine's name. */
const char *config_advertised_host(const struct config *c, const struct config_listener *l);
/* Returns the value of a security setting as it applies to one listener: that of
 * listener.name.<listener>.<setting> if it is set, or else that of <setting> itself, or else the default. For
 * a setting of one SASL mechanism, pass "<mechanism>.<setting>" as `setting`. Returns NULL if the value is
 * null. The value is normalized: it has no blanks around it or around its elements, and a boolean is "true"
 * or "false". */
const char *config_listener_value(const struct config *c, const char *listener, const char *setting);
/* Calls `visit` for every security setting that is set for this listener or for all listeners. That includes
 * settings that another setting overrides. */
void config_each_security_setting(const struct config *c, const char *listener,
                                  void (*visit)(void *arg, const char *name, const char *value), void *arg);
/* Returns the environment variable KAFKA_OPTS, which may name a JAAS file. Returns NULL if the variable isn't
 * set, or if secure=true has configured the logins instead. */
const char *config_java_options(const struct config *c);
/* The security settings with which this node connects to other brokers, or to controllers. */
struct config_peers {
    /* The name of the other nodes' listener. The security settings for that name also apply to this node's
     * side of the connection. NULL means the first listener. */
    const char *listener;
    const char *protocol;     /* PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL */
    enum config_id mechanism; /* the id of the setting that names the SASL mechanism */
};
const struct config_peers *config_brokers(const struct config *c);
const struct config_peers *config_controllers(const struct config *c);
bool config_is_broker(const struct config *c);     /* Returns true if process.roles includes broker. */
bool config_is_controller(const struct config *c); /* Returns true if process.roles includes controller. */
/* Returns the first name in controller.listener.names, which is the listener through which controllers reach
 * each other. Returns "" if the list is empty. */
const char *config_controller_listener(const struct config *c);
/* Returns the entries of controller.quorum.voters, in the order in which they are written. */
const struct config_voter *config_voters(const struct config *c, int *n);
/* Returns the list of the quorum's voters as text, or "" if there are none. */
const char *config_voters_text(const struct config *c, struct arena *a);
/* Returns the directories of log.dirs, or else that of log.dir. These paths, and that of
 * config_metadata_dir(), are absolute, and have no "." component and no needless slashes. */
struct config_list config_log_dirs(const struct config *c);
/* Returns the index of `path` among the log directories, or -1 if it isn't a log directory. The path needn't
 * be normalized. */
int config_find_log_dir(const struct config *c, struct slice path);
/* Validates a value of cordoned.log.dirs, which may name only directories of log.dirs. If the value is
 * invalid, returns false and writes the reason to `why`. */
bool config_check_cordoned_dirs(const struct config *c, struct slice value, char *why, size_t why_size);
/* Returns true if the log directory with the index `dir` is cordoned: cordoned.log.dirs is * or names that
 * directory. */
bool config_is_cordoned(const struct config *c, int dir);
/* Returns metadata.log.dir, or else the first log directory. */
const char *config_metadata_dir(const struct config *c);
/* Reads a setting whose value is host:port, such as metrics.listener. *host is allocated from `a`, and is ""
 * for all addresses. Returns false if the setting is empty. */
bool config_address(const struct config *c, enum config_id id, struct arena *a, const char **host,
                    uint16_t *port);
/* A node's HTTP ports get their security settings in the same way as Kafka listeners. config_http_listener()
 * returns such a port as a listener, in which only the name and the protocol are set. */
enum http_listener { HTTP_METRICS, HTTP_REGISTRY, HTTP_LISTENERS };
struct config_listener config_http_listener(const struct config *c, enum http_listener which);
/* Returns the name of the setting that has the HTTP port's security protocol, such as
 * "metrics.security.protocol". */
const char *config_http_protocol_name(enum http_listener which);

/* One dynamic setting as the cluster's metadata stores it: a name and a value. value.p is NULL for a null
 * value. The struct doesn't own the bytes. */
struct config_entry {
    struct slice name;
    struct slice value;
};

/* The callbacks through which config_load() reads environment variables and files, and reports warnings.
 * main() supplies them. */
struct config_world {
    /* Returns the value of an environment variable, or NULL if the variable isn't set. */
    const char *(*env)(void *arg, const char *name);
    /* Reads a whole file, like whole_file_read(). It may block. */
    enum err (*read)(void *arg, const char *path, struct bytes *to);
    void (*warn)(void *arg, const char *line);
    /* Gets the machine's name, like host_full_name(). If this callback is NULL, the name is localhost. */
    void (*machine_name)(void *arg, char *to, size_t capacity);
    /* The directory against which relative paths are resolved. If it is NULL, relative paths stay
     * relative. */
    const char *working_dir;
    void *arg;
};
struct config_load {
    const struct config_world *world;
    const char *path;        /* the path of server.properties, or NULL if there is no file */
    const char *const *sets; /* The arguments of --set, each as "name=value". They override the file. */
    /* Extra defaults, each as "name=value". They apply to settings that neither the file nor `sets` has. */
    const char *const *presets;
    int n_sets, n_presets;
    bool strict; /* if true, an unknown setting is an error instead of a warning */
};
/* Loads and validates a node's static settings. Returns E_INVALID_CONFIG if a setting is invalid, or the
 * error from reading the file. `why` then lists each problem, with its file, line, name, value and reason. */
enum err config_load(struct heap *h, const struct config_load *from, struct bytes *why, struct config **out);
void config_drop(struct config *c);

/* Returns a new config with the static settings of `c`, and with the given dynamic settings for the cluster
 * and for this broker. References to config providers, such as ${file:…}, aren't expanded in dynamic
 * settings, so a client can't use them to read the broker's files or environment. */
struct config *config_with_dynamic(const struct config *c, const struct config_entry *cluster, int n_cluster,
                                   const struct config_entry *broker, int n_broker);

/* Returns a copy of `c` in which the given names and values replace all dynamic settings of `resource`.
 * `resource` is this broker's id, or "" for the settings of the whole cluster. */
struct config *config_with_change(const struct config *c, struct slice resource, const struct slice *names,
                                  const struct slice *values, int n);
/* Returns a view of `c` that allows reading only the settings that can't change at run time. Reading a
 * dynamic setting from the view fails an assertion. So does reading the default of a topic's or group's
 * setting, if that default comes from a dynamic setting. `c` must outlive the view. */
const struct config *config_read_only_view(const struct config *c, struct arena *a);

/* Validates one change of a dynamic setting. If value.p is NULL, the change removes the setting. After an
 * error, `why` has a sentence for the client. The errors are the same as Kafka's:
 * - E_INVALID_CONFIG: a setting of a topic, a group or a metrics subscription is invalid or unknown.
 * - E_INVALID_REQUEST: the resource's name is invalid, or a broker's setting is invalid. */
enum err config_check(const struct config *c, enum config_resource type, struct slice resource,
                      struct slice name, struct slice value, char *why, size_t why_size);
/* Checks that the settings of one resource are consistent with each other. `names` and `values` are all
 * dynamic settings of the resource. The single values aren't validated here: config_check() does that. */
enum err config_check_all(const struct config *c, enum config_resource type, struct slice resource,
                          const struct slice *names, const struct slice *values, int n, char *why,
                          size_t why_size);
/* Returns the reason why a valid setting, or a part of its value, has no effect in weir. Returns NULL if the
 * setting has an effect, or if the value is the default. */
const char *config_why_ignored(enum config_resource type, struct slice name, struct slice value,
                               struct arena *a);
/* Returns true if the setting is a list. Only a list allows the operations APPEND and SUBTRACT. */
bool config_is_list(enum config_resource resource, struct slice name);
/* Returns the setting's default as text. Returns NULL if the default is null, or there is no such setting. */
const char *config_default(enum config_resource resource, struct slice name);
/* Returns true if the setting's value must be hidden from clients. That holds for passwords, including the
 * passwords of single listeners, and for unknown settings of brokers. */
bool config_is_sensitive(enum config_resource resource, struct slice name);
/* Returns the value to show in logs, reports and dumps. That is "(hidden)" if the setting is sensitive or its
 * name suggests a secret, and otherwise `value` itself. */
struct slice config_value_for_log(enum config_resource resource, struct slice name, struct slice value);
/* Returns true for a broker's settings of listeners, TLS, SASL and principal names. Returns false for a
 * listener's connection limits. */
bool config_is_security(struct slice name);

/* Validates a setting of a client, such as a command-line tool, and returns the normalized value as text. TLS
 * and SASL settings follow the rules of the broker's settings with the same names. Other settings are only
 * trimmed. If the value is invalid, returns NULL and writes the reason to `why`. */
const char *config_client_value(const char *name, const char *text, struct arena *a, char *why,
                                size_t why_size);

/* One synonym of a setting, as DescribeConfigs shows it. */
struct config_synonym {
    const char *name;
    const char *value; /* NULL if the value is null or sensitive */
    enum config_source source;
};
struct config_described {
    const char *name;
    const char *value; /* NULL if the value is null or sensitive */
    enum config_source source;
    bool read_only;
    bool sensitive;
    int8_t type; /* enum config_type, or 0 if the setting is unknown */
    const char *doc;
    struct config_synonym *synonyms; /* in the order of precedence, so the synonym in effect comes first */
    int n_synonyms;
};
/* Returns all settings of a resource as DescribeConfigs shows them. `own` has the resource's `n` dynamic
 * settings. Set `cluster_default` for the BROKER resource with the empty name, for which only the settings in
 * `own` are listed. The result is allocated from the arena. */
struct config_described *config_describe(const struct config *c, enum config_resource resource,
                                         bool cluster_default, const struct config_entry *own, int n,
                                         struct arena *a, int *n_out);

/* config_rules() fills in the callbacks through which the controller's code reads and validates settings
 * (metadata/controller.h). `c` must outlive `out`. */
struct ctl_rules;
void config_rules(const struct config *c, struct ctl_rules *out);

/* The declaration of one setting, from its row in config.def. Tools and tests read this too. */
struct config_row {
    enum config_resource resource;
    const char *name;
    enum config_type type;
    const char *preset; /* the default as text, or NULL if the default is null */
    enum config_importance importance;
    enum config_update update;
    double min;
    double max;
    /* The allowed values, or for a list the allowed elements. NULL if any value is allowed. */
    const char *words;
    unsigned rules; /* further checks, as bits of enum config_rule (rows.h) */
    /* True if the setting holds state that weir itself writes. Lists of settings for operators leave it
     * out. */
    bool is_internal;
    /* If weir ignores values of this setting other than the default, a text that says why. NULL if such
     * values have an effect. */
    const char *idle;
    /* If weir rejects values other than the default, the reason why. NULL if such values are accepted. */
    const char *refused;
    /* The values that weir does support although it ignores (`idle`) or rejects (`refused`) the setting's
     * other values, separated by commas. */
    const char *builtin;
    /* The setting's documentation. NULL if the text that config_doc() generates is enough. */
    const char *doc;
};
const struct config_row *config_row(enum config_id id);
/* Returns the setting's documentation: what the setting does, and which values weir ignores or refuses. */
const char *config_doc(const struct config_row *row, struct arena *a);
/* Returns the id of the setting with this name, or CONFIG_COUNT if there is no such setting. */
enum config_id config_find(enum config_resource resource, struct slice name);
