/* The private declarations that the files of config/ share: the checks that a setting's row in config.def can
 * ask for, the fields of struct config, and common functions. */
#pragma once
#include "base/containers/vector.h"
#include "base/text/ip.h"
#include "base/text/properties.h"
#include "base/text/text.h"
#include "config/config.h"

/* The bits of config_row.rules. Each bit is a check or a syntax for a setting's value, in addition to the
 * setting's range and its list of allowed values. */
enum config_rule {
    UNIQUE = 1 << 0,       /* duplicates are removed from the list */
    FILLED = 1 << 1,       /* the value must not be empty */
    CASELESS = 1 << 2,     /* the allowed values match in upper or lower case */
    GZIP_LEVEL = 1 << 3,   /* the value is 1 to 9, or -1 */
    THROTTLED = 1 << 4,    /* a list of partition:broker, or * alone */
    LISTENERS = 1 << 5,    /* a list of name://host:port */
    PROTOCOL_MAP = 1 << 6, /* a list of name:protocol */
    VOTERS = 1 << 7,       /* a list of id@host:port */
    SERVERS = 1 << 8,      /* a list of host:port */
    IP_OVERRIDES = 1 << 9, /* a list of host:count */
    OFFSET_RESET = 1 << 10,
    CLIENT_MATCH = 1 << 11, /* a list of name=regular expression */
    ADDRESS = 1 << 12,      /* the value is host:port or :port */
    OR_EMPTY = 1 << 13,     /* the value is one of the allowed values, or is empty */
    PRINCIPALS = 1 << 14,   /* the value has the form type:name;type:name */
    /* For a segment size, which Kafka 3 allowed to be smaller. The setting's minimum applies only when a
     * client changes the value, and not to an existing value. */
    SMALL_IN_KAFKA_3 = 1 << 15,
    BROKER_IDS = 1 << 16,
    RACK_RANGES = 1 << 17, /* a list of range=rack */
};

enum { CONFIG_VOTERS_MAX = 7 };

/* The sources of a broker's setting, in the order of precedence: dynamic for this broker, dynamic for the
 * cluster, and the settings file. The first source that has the setting supplies the value. */
enum config_layer { LAYER_BROKER, LAYER_CLUSTER, LAYER_FILE, LAYER_COUNT };

struct config_unknown {
    const char *name;
    const char *value;
    /* For a security setting of one listener, the normalized value. NULL if the value is invalid, or if this
     * is no such setting. */
    const char *shown;
    enum config_layer layer;
};

/* One element of client.rack.ranges. */
struct config_rack_range {
    struct ip_range range;
    struct slice rack;
};

struct config {
    struct heap *heap;
    struct arena arena;
    /* Each setting's text as it was given, for each source of settings (enum config_layer). NULL if that
     * source doesn't have the setting. */
    const char *text[LAYER_COUNT][CONFIG_COUNT];
    /* Each setting's value in effect. For a setting of topics or groups, the default. */
    struct config_value value[CONFIG_COUNT];
    const char *shown[CONFIG_COUNT]; /* each element of `value` as text, or NULL if it is null */
    /* The given settings whose names aren't declared in config.def. Until config_resolve(), this list also
     * has settings that a later setting of the same name replaces. */
    VECTOR(struct config_unknown) unknown;
    struct config_listener *listeners;
    int n_listeners;
    struct config_peers brokers, controllers;
    struct config_voter *voters;
    int n_voters;
    const char *working_dir; /* NULL if the working directory is unknown */
    struct config_list log_dirs;
    const char *metadata_dir;
    struct config_rack_range *rack_ranges; /* one for each element of client.rack.ranges */
    bool is_read_only_view;
    const char *java_options; /* the value of KAFKA_OPTS, or NULL if that variable isn't set */
    char machine_name[256];   /* "" if no listener needs the machine's name */
};

struct config_synonym_row {
    enum config_id of;
    enum config_id broker;
    int64_t factor;
};
extern const struct config_synonym_row config_synonyms[];
extern const int config_synonyms_count;
/* Returns the first of the broker's settings from which this setting of topics or groups takes its default,
 * or CONFIG_COUNT if there is none. */
enum config_id config_broker_synonym(enum config_id id);

/* Fills `to` with the broker settings that express the same value as `id`, such as log.retention.ms, .minutes
 * and .hours. The result includes `id` itself, and is in Kafka's order of precedence. Returns the number of
 * settings, which is at most 3. */
int config_family(enum config_id id, enum config_id to[3]);

/* Returns the name of the setting that is spelled most like `name`, or NULL if no setting of this resource
 * has a similar name. */
const char *config_nearest_name(enum config_resource resource, struct slice name);
/* Returns a message that says that there is no broker setting with this name, and suggests a similar name. */
const char *config_no_such_setting(struct slice name, struct arena *a);

/* Parses a setting's value into *out, with memory from the arena. If the value is invalid, returns false and
 * writes the reason to `why`, as a clause for use within a longer message. */
bool config_parse(const struct config_row *row, struct slice text, struct arena *a, struct config_value *out,
                  char *why, size_t why_size);
/* Returns the value as text, formatted as Kafka does and allocated from the arena. Returns NULL for a null
 * value. */
const char *config_print(const struct config_row *row, const struct config_value *v, struct arena *a);
/* Returns the normalized text of a value, by config_parse() and then config_print(). If the value is invalid,
 * returns NULL and writes the reason to `why`. */
const char *config_normalize(const struct config_row *row, struct slice text, struct arena *a, char *why,
                             size_t why_size);

/* How weir treats a setting that is given with a certain value. */
enum config_outcome {
    SETTING_USED,
    SETTING_IGNORED, /* the value, or a part of it, has no effect */
    SETTING_UNKNOWN, /* there is no such setting */
    SETTING_INVALID,
    /* The value is rejected: weir doesn't support it, and ignoring it could lose data or weaken security. */
    SETTING_REFUSED,
};
struct config_verdict {
    enum config_outcome outcome;
    /* The reason for the outcome, as a clause for use within a longer message. It doesn't quote the value.
     * NULL if the outcome is SETTING_USED. */
    const char *why;
};
/* Decides how weir treats a value that is in a settings file or already in the metadata. Kafka 3 may have
 * accepted that value, so small segment sizes and empty elements of lists count as valid. */
struct config_verdict config_judge(const struct config_row *row, struct slice text, struct arena *a);
/* Decides how weir treats a value that a client wants to set. The value must be valid by the rules of Kafka
 * 4. */
struct config_verdict config_judge_change(const struct config_row *row, struct slice text, struct arena *a);

/* Returns true for settings that Kafka can change while a broker runs, but weir can't. In weir, such a
 * setting can be changed only in the settings file, and takes effect at the next start. */
bool config_at_start_only(enum config_id id);
/* Returns true if the setting's value may change while the node runs. */
bool config_is_dynamic(enum config_id id);

/* Returns true for the settings that are rates of replication throttles. As in Kafka, these settings are
 * shown only where they have been set. */
bool config_is_throttle_rate(enum config_id id);

/* An "override" is a setting for one listener alone, with a name of the form
 * listener.name.<listener>.<setting>. config_classify_override() returns the kind of such a setting, and sets
 * *listener. It returns OWN_NONE if the name has another form. */
enum config_own { OWN_NONE, OWN_CONNECTIONS, OWN_RATE, OWN_THREADS, OWN_SECURITY, OWN_OTHER };
enum config_own config_classify_override(struct slice name, struct slice *listener);
/* For a name of the form listener.name.<listener>.<setting>, returns the declaration of <setting>. Returns
 * NULL if that setting can't be set for a single listener. */
const struct config_row *config_override_row(struct slice name);
/* Returns the normalized value of a security setting for one listener (listener.name.<listener>.<setting>).
 * Returns NULL if the value is invalid, or if `name` is no such setting. */
const char *config_normalize_security_override(struct slice name, struct slice value, struct arena *a);
/* Returns the value of listener.name.<listener>.<setting>, which is a security setting for this listener
 * alone. Returns NULL if that isn't set. */
const char *config_listener_override(const struct config *c, const char *listener, const char *setting);
/* Decides how weir treats a setting for one listener, whose name config_classify_override() has recognized.
 * This doesn't check that the listener exists. */
struct config_verdict config_judge_override(struct slice name, struct slice value, struct arena *a);
/* Returns true if this node has the listener `who`, or connects to a listener of that name on the
 * controllers. `who` is the listener's name as config_classify_override() returns it. */
bool config_uses_listener(const struct config *c, struct slice who);
/* Returns a listener for clients or brokers whose security protocol has the name `who`, or NULL if there is
 * no such listener. The name SSL also matches SASL_SSL. This helps to notice a setting listener.name.<who>.*
 * that names a protocol in place of a listener. */
const struct config_listener *config_listener_with_protocol(const struct config *c, struct slice who);
/* Returns true if listener.security.protocol.map has an entry for the listener `who`. */
bool config_maps_listener(const struct config *c, struct slice who);

/* A config is built in three steps. config_new() creates an empty config, config_put() adds the text of each
 * setting, and config_resolve() computes the values. */
struct config *config_new(struct heap *h);
void config_resolve(struct config *c);
/* The step of config_resolve() that computes the paths of the log directories and of the metadata
 * directory. */
void config_resolve_directories(struct config *c);
/* The step of config_resolve() that parses client.rack.ranges. */
void config_resolve_client_racks(struct config *c);
void config_put(struct config *c, enum config_layer layer, struct slice name, struct slice value);

/* config_listeners_resolve() and config_check_consistency() make the checks that involve several settings.
 * config_listeners_resolve() checks the listeners, and fills in c->listeners. config_check_consistency()
 * checks the rules between other settings. After an error, both return false and write the reason to
 * `why`. */
bool config_listeners_resolve(struct config *c, char *why, size_t why_size);
bool config_needs_machine_name(const struct config *c);
bool config_check_consistency(const struct config *c, char *why, size_t why_size);

/* The parts of a listener's address, NAME://host:port. The slices point into the parsed text. */
struct config_endpoint {
    struct slice name;
    struct slice host; /* without the brackets of an IPv6 address */
    uint16_t port;
};
bool config_parse_endpoint(struct slice text, struct config_endpoint *out);
bool config_parse_host_port(struct slice text, struct slice *host, uint16_t *port);
/* Parses range=rack. The rack points into `text`. */
bool config_parse_rack_range(struct slice text, struct config_rack_range *out);

/* Checks only that the name of a config resource is valid. Whether a topic exists is for the caller to look
 * up in the metadata. */
enum err config_check_resource(enum config_resource type, struct slice resource, char *why, size_t why_size);

/* ---- Config providers (providers.c). `settings` has the config.providers* entries that define them ---- */

/* Returns `text` with each ${PROVIDER:KEY} and ${PROVIDER:PATH:KEY} replaced by what that config provider
 * supplies. After an error, returns NULL and sets *why to the reason. The reason never contains anything that
 * a provider has read. */
const char *config_expand(const struct config_world *w, const struct properties *settings, const char *text,
                          struct arena *a, const char **why);
/* The prefix of the settings that define config providers. config_judge_provider() decides whether weir uses,
 * ignores or rejects such a setting. */
#define PROVIDERS_PREFIX "config.providers."
struct config_verdict config_judge_provider(const struct properties *settings, const struct property *p,
                                            struct arena *a);
/* Returns true if config.providers is set, and `text` refers to a config provider that `settings` doesn't
 * define. */
bool config_names_unknown_provider(const struct properties *settings, const char *text, struct arena *a);
/* Returns true if the value contains a reference of the form ${PROVIDER:KEY}, whether or not that provider
 * exists. */
bool config_has_reference(struct slice value);
