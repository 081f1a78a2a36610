/* What the files of config/ share: the checks that a row of config.def can name, the fields of struct config, and
 * common functions. */
#pragma once
#include "base/containers/vector.h"
#include "base/text/properties.h"
#include "base/text/text.h"
#include "config/config.h"

/* config_row.rules: checks besides range and words. */
enum config_rule {
    UNIQUE = 1 << 0,       /* a list drops duplicates */
    FILLED = 1 << 1,       /* not empty */
    CASELESS = 1 << 2,     /* words are case-insensitive */
    GZIP_LEVEL = 1 << 3,   /* 1 to 9, or -1 */
    THROTTLED = 1 << 4,    /* partition:broker, or * alone */
    LISTENERS = 1 << 5,    /* name://host:port */
    PROTOCOL_MAP = 1 << 6, /* name:protocol */
    VOTERS = 1 << 7,       /* id@host:port */
    SERVERS = 1 << 8,      /* host:port */
    IP_OVERRIDES = 1 << 9, /* host:count */
    OFFSET_RESET = 1 << 10,
    CLIENT_MATCH = 1 << 11,     /* name=regular expression */
    ADDRESS = 1 << 12,          /* host:port or :port */
    OR_EMPTY = 1 << 13,         /* one of the words, or nothing */
    PRINCIPALS = 1 << 14,       /* type:name;type:name */
    SMALL_IN_KAFKA_3 = 1 << 15, /* a segment size; the row's minimum applies only to changes */
    BROKER_IDS = 1 << 16,
};

enum { CONFIG_VOTERS_MAX = 7 };

/* Sources of a broker's value. The first one that has the setting counts. */
enum config_layer { LAYER_BROKER, LAYER_CLUSTER, LAYER_FILE, LAYER_COUNT };

struct config_unknown {
    const char *name;
    const char *value;
    /* For a listener's security setting: the parsed value as text. NULL: it is invalid, or this is another setting. */
    const char *shown;
    enum config_layer layer;
};

struct config {
    struct heap *heap;
    struct arena arena;
    const char *text[LAYER_COUNT][CONFIG_COUNT]; /* as given; NULL: not in this layer */
    struct config_value value[CONFIG_COUNT];     /* in force; for topics and groups: the default */
    const char *shown[CONFIG_COUNT];             /* the same as text; NULL: null */
    VECTOR(struct config_unknown)
    unknown; /* until config_resolve() this includes entries that a later one replaces */
    struct config_listener *listeners;
    int n_listeners;
    struct config_peers brokers, controllers;
    struct config_voter *voters;
    int n_voters;
    const char *working_dir; /* NULL: unknown */
    struct config_list log_dirs;
    const char *metadata_dir;
    bool is_read_only_view;
    const char *java_options; /* KAFKA_OPTS; NULL: not set */
    char machine_name[256];   /* "": no listener needs it */
};

struct config_synonym_row {
    enum config_id of;
    enum config_id broker;
    int64_t factor;
};
extern const struct config_synonym_row config_synonyms[];
extern const int config_synonyms_count;

/* Finds the broker settings that mean the same as `id`, with `id` itself, in Kafka's order. Returns how many
 * there are, at most 3. */
int config_family(enum config_id id, enum config_id to[3]);

/* NULL: no setting of this resource has a similar name. */
const char *config_nearest_name(enum config_resource resource, struct slice name);
/* Says that there is no broker setting with this name, and suggests a similar one. */
const char *config_no_such_setting(struct slice name, struct arena *a);

/* Parses a value, with memory from the arena. False: it is invalid, and `why` has the reason as a clause for a longer message. */
bool config_parse(const struct config_row *row, struct slice text, struct arena *a, struct config_value *out,
                  char *why, size_t why_size);
/* The text of a value as Kafka writes it, from the arena; NULL for null. */
const char *config_print(const struct config_row *row, const struct config_value *v, struct arena *a);
/* config_parse() and then config_print(). NULL: the value is invalid, and `why` has the reason. */
const char *config_normalize(const struct config_row *row, struct slice text, struct arena *a, char *why,
                             size_t why_size);

/* What becomes of a setting with a given value. */
enum config_outcome {
    SETTING_USED,
    SETTING_IGNORED, /* the value, or a part of it, has no effect */
    SETTING_UNKNOWN, /* there is no such setting */
    SETTING_INVALID,
    SETTING_REFUSED, /* ignoring it could lose data or weaken security */
};
struct config_verdict {
    enum config_outcome outcome;
    const char *why; /* a clause for a longer message, without the value; NULL if the setting is used */
};
/* For a value in a file or in the metadata. Kafka 3 may have accepted it, so small segments and empty elements of lists are valid. */
struct config_verdict config_judge(const struct config_row *row, struct slice text, struct arena *a);
/* For a value that a client wants to set. It must be valid in Kafka 4. */
struct config_verdict config_judge_change(const struct config_row *row, struct slice text, struct arena *a);

/* True for settings that Kafka can change while a broker runs. Here only the file can change them, for the
 * next start. */
bool config_at_start_only(enum config_id id);
/* True if the value may change while the node runs. */
bool config_is_dynamic(enum config_id id);

/* True for the rates of replication throttles. As in Kafka, they are shown only where they have been set. */
bool config_is_throttle_rate(enum config_id id);

/* listener.name.<listener>.<setting>: a setting of one listener alone. */
enum config_own { OWN_NONE, OWN_CONNECTIONS, OWN_RATE, OWN_THREADS, OWN_SECURITY, OWN_OTHER };
enum config_own config_classify_override(struct slice name, struct slice *listener);
/* The row of <setting>; NULL: a listener can't have it. */
const struct config_row *config_override_row(struct slice name);
/* The parsed value of a listener's security setting, as text. NULL: it is invalid, or `name` is another setting. */
const char *config_normalize_security_override(struct slice name, struct slice value, struct arena *a);
/* The value of a security setting that is set for this listener alone. NULL: there is none. */
const char *config_listener_override(const struct config *c, const char *listener, const char *setting);
/* Judges a name that config_classify_override() knows. It doesn't ask whether the listener exists. */
struct config_verdict config_judge_override(struct slice name, struct slice value, struct arena *a);
/* `who` is the `listener` of config_classify_override(). True if this node has that listener, or connects to it on controllers. */
bool config_uses_listener(const struct config *c, struct slice who);
/* A listener for clients or brokers that uses the protocol `who`. NULL: there is none. */
const struct config_listener *config_listener_with_protocol(const struct config *c, struct slice who);
/* True if listener.security.protocol.map has the listener. */
bool config_maps_listener(const struct config *c, struct slice who);

/* config_new() makes an empty config. When config_put() has added all texts, config_resolve() computes the
 * values. */
struct config *config_new(struct heap *h);
void config_resolve(struct config *c);
void config_resolve_directories(struct config *c); /* a part of config_resolve() */
void config_put(struct config *c, enum config_layer layer, struct slice name, struct slice value);

/* Checks that need more than one row: listeners and rules between settings. Fills c->listeners. False: `why`
 * has the reason. */
bool config_listeners_resolve(struct config *c, char *why, size_t why_size);
bool config_needs_machine_name(const struct config *c);
bool config_check_consistency(const struct config *c, char *why, size_t why_size);

/* The parts of NAME://host:port. They point into the parsed text. */
struct config_endpoint {
    struct slice name;
    struct slice host; /* without brackets */
    uint16_t port;
};
bool config_parse_endpoint(struct slice text, struct config_endpoint *out);
bool config_parse_host_port(struct slice text, struct slice *host, uint16_t *port);

/* Checks only the resource's name. Callers with an image look up topics. */
enum err config_check_resource(enum config_resource type, struct slice resource, char *why, size_t why_size);

/* Config providers (providers.c). `settings` has the config.providers* entries that define them. */
/* Replaces each ${PROVIDER:KEY} and ${PROVIDER:PATH:KEY}. NULL: *why has the reason, which shows nothing that a provider has read. */
const char *config_expand(const struct config_world *w, const struct properties *settings, const char *text,
                          struct arena *a, const char **why);
/* Judges a setting whose name begins with PROVIDERS_PREFIX. */
#define PROVIDERS_PREFIX "config.providers."
struct config_verdict config_judge_provider(const struct properties *settings, const struct property *p,
                                            struct arena *a);
/* True if config.providers is set, and `text` refers to a provider that nothing defines. */
bool config_names_unknown_provider(const struct properties *settings, const char *text, struct arena *a);
bool config_has_reference(struct slice value); /* it has a ${PROVIDER:KEY}, whatever the provider */
