/* Resolves the value in force of each setting (the dynamic one, else the file's, else the default), and has the accessors. */
#include "base/check.h"
#include "broker/config/rows.h"
#include "log/log.h"
#include "metadata/list_value.h"
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

struct config *config_new(struct heap *h)
{
    struct config *c = heap_alloc(h, sizeof(*c));

    c->heap = h;
    arena_init(&c->arena, h, SIZE_MAX);
    return c;
}

void config_drop(struct config *c)
{
    if (!c)
        return;
    arena_drop(&c->arena);
    heap_free(c->heap, c);
}

/* Listeners can't change while the broker runs. */
bool config_at_start_only(enum config_id id)
{
    return id == C_listeners || id == C_listener_security_protocol_map;
}

void config_put(struct config *c, enum config_layer layer, struct slice name, struct slice value)
{
    enum config_id id = config_find(CONFIG_BROKER, name);
    const char *text = arena_str(&c->arena, value.p ? value : SLICE(""));

    if (id != CONFIG_COUNT) {
        c->text[layer][id] = value.p ? text : NULL;
        return;
    }
    if (name.len > 0 && memchr(name.p, 0, name.len)) /* a name with a NUL could pass for another setting */
        return;
    *vector_add(&c->arena, &c->unknown) =
        (struct config_unknown){.name = arena_str(&c->arena, name), .value = text, .layer = layer};
}

static int by_layer_and_name(const void *a, const void *b)
{
    const struct config_unknown *x = *(const struct config_unknown *const *)a;
    const struct config_unknown *y = *(const struct config_unknown *const *)b;
    int order = x->layer != y->layer ? (int)x->layer - (int)y->layer : strcmp(x->name, y->name);

    return order ? order : (x > y) - (x < y); /* of equal names the later one is last */
}

/* If a layer names a setting twice, the last value counts, in the first one's place. The entries are sorted,
 * because a request may have a hundred thousand. */
static void unknown_deduplicate(struct config *c)
{
    struct config_unknown **sorted = heap_alloc(c->heap, ((size_t)c->unknown.n + 1) * sizeof(*sorted));
    int n = 0;

    for (int i = 0; i < c->unknown.n; i++)
        sorted[i] = &c->unknown.v[i];
    qsort(sorted, (size_t)c->unknown.n, sizeof(struct config_unknown *), by_layer_and_name);
    for (int i = 1, first = 0; i < c->unknown.n; i++) {
        if (sorted[i]->layer != sorted[first]->layer || strcmp(sorted[i]->name, sorted[first]->name) != 0) {
            first = i;
            continue;
        }
        sorted[first]->value = sorted[i]->value;
        sorted[i]->name = NULL;
    }
    for (int i = 0; i < c->unknown.n; i++)
        if (c->unknown.v[i].name)
            c->unknown.v[n++] = c->unknown.v[i];
    c->unknown.n = n;
    heap_free(c->heap, sorted);
}

static void resolve_broker_setting(struct config *c, enum config_id id)
{
    const struct config_row *row = config_row(id);
    bool fixed = row->update == CONFIG_READ_ONLY || config_at_start_only(id);
    char why[256];

    for (int layer = fixed ? LAYER_FILE : 0; layer < LAYER_COUNT; layer++)
        if (c->text[layer][id] &&
            config_parse(row, SLICE(c->text[layer][id]), &c->arena, &c->value[id], why, sizeof(why)))
            return;
    c->value[id] = (struct config_value){.null = true};
    if (row->preset)
        ASSERT(config_parse(row, SLICE(row->preset), &c->arena, &c->value[id], why, sizeof(why)));
}

/* The default of a topic or group: the first synonym that isn't null, else the row's default. */
static void resolve_non_broker_default(struct config *c, enum config_id id)
{
    const struct config_row *row = config_row(id);
    char why[256];

    for (int i = 0; i < config_synonyms_count; i++) {
        const struct config_synonym_row *s = &config_synonyms[i];
        if (s->of != id || c->value[s->broker].null)
            continue;
        c->value[id] = c->value[s->broker];
        if (s->factor != 1)
            c->value[id].i *= s->factor;
        if (id == T_retention_ms && c->value[id].i < 0)
            c->value[id].i = -1;
        return;
    }
    c->value[id] = (struct config_value){.null = true};
    if (row->preset)
        ASSERT(config_parse(row, SLICE(row->preset), &c->arena, &c->value[id], why, sizeof(why)));
}

void config_resolve(struct config *c)
{
    unknown_deduplicate(c);
    for (int i = 0; i < c->unknown.n; i++)
        c->unknown.v[i].shown = config_normalize_security_override(SLICE(c->unknown.v[i].name),
                                                                   SLICE(c->unknown.v[i].value), &c->arena);
    for (int id = 0; id < CONFIG_COUNT; id++)
        if (config_row((enum config_id)id)->resource == CONFIG_BROKER)
            resolve_broker_setting(c, (enum config_id)id);
    for (int id = 0; id < CONFIG_COUNT; id++)
        if (config_row((enum config_id)id)->resource != CONFIG_BROKER)
            resolve_non_broker_default(c, (enum config_id)id);
    for (int id = 0; id < CONFIG_COUNT; id++)
        c->shown[id] = config_print(config_row((enum config_id)id), &c->value[id], &c->arena);
}

/* Metadata that Kafka wrote may have a ${…}. It is skipped, because as plain text it would be a password that anybody can guess. */
static void put_dynamic(struct config *c, enum config_layer layer, const struct config_entry *v, int n)
{
    for (int i = 0; i < n; i++)
        if (!config_has_reference(v[i].value))
            config_put(c, layer, v[i].name, v[i].value);
}

struct config *config_with_dynamic(const struct config *c, const struct config_entry *cluster, int n_cluster,
                                   const struct config_entry *broker, int n_broker)
{
    struct config *w = config_new(c->heap);
    char why[256];

    for (int id = 0; id < CONFIG_COUNT; id++)
        if (c->text[LAYER_FILE][id])
            w->text[LAYER_FILE][id] = arena_str(&w->arena, SLICE(c->text[LAYER_FILE][id]));
    for (int i = 0; i < c->unknown.n; i++)
        if (c->unknown.v[i].layer == LAYER_FILE)
            config_put(w, LAYER_FILE, SLICE(c->unknown.v[i].name), SLICE(c->unknown.v[i].value));
    put_dynamic(w, LAYER_CLUSTER, cluster, n_cluster);
    put_dynamic(w, LAYER_BROKER, broker, n_broker);
    w->java_options = c->java_options ? arena_str(&w->arena, SLICE(c->java_options)) : NULL;
    memcpy(w->machine_name, c->machine_name, sizeof(w->machine_name));
    config_resolve(w);
    if (!config_listeners_resolve(w, why, sizeof(why)))
        w->n_listeners = 0; /* only if c had none either: listeners come from the file alone */
    return w;
}

static const struct config_value *value_of(const struct config *c, enum config_id id)
{
    ASSERT(id < CONFIG_COUNT);
    return &c->value[id];
}

int64_t config_int(const struct config *c, enum config_id id)
{
    enum config_type type = config_row(id)->type;

    ASSERT(type == CONFIG_INT || type == CONFIG_LONG || type == CONFIG_SHORT);
    ASSERT(!value_of(c, id)->null);
    return value_of(c, id)->i;
}

bool config_bool(const struct config *c, enum config_id id)
{
    ASSERT(config_row(id)->type == CONFIG_BOOLEAN && !value_of(c, id)->null);
    return value_of(c, id)->i != 0;
}

double config_double(const struct config *c, enum config_id id)
{
    ASSERT(config_row(id)->type == CONFIG_DOUBLE && !value_of(c, id)->null);
    return value_of(c, id)->d;
}

const char *config_str(const struct config *c, enum config_id id)
{
    enum config_type type = config_row(id)->type;

    ASSERT(type == CONFIG_STRING || type == CONFIG_CLASS || type == CONFIG_PASSWORD);
    return value_of(c, id)->null ? NULL : value_of(c, id)->s;
}

struct config_list config_list(const struct config *c, enum config_id id)
{
    ASSERT(config_row(id)->type == CONFIG_LIST);
    return value_of(c, id)->null ? (struct config_list){0} : value_of(c, id)->list;
}

bool config_is_null(const struct config *c, enum config_id id)
{
    return value_of(c, id)->null;
}

bool config_is_given(const struct config *c, enum config_id id)
{
    for (int layer = 0; layer < LAYER_COUNT; layer++)
        if (c->text[layer][id])
            return true;
    return false;
}

const struct config_listener *config_listeners(const struct config *c, int *n)
{
    *n = c->n_listeners;
    return c->listeners;
}

const struct config_peers *config_brokers(const struct config *c)
{
    return &c->brokers;
}

const struct config_peers *config_controllers(const struct config *c)
{
    return &c->controllers;
}

const char *config_listener_override(const struct config *c, const char *listener, const char *setting)
{
    size_t prefix = strlen("listener.name."), len = strlen(listener);

    for (int layer = 0; layer < LAYER_COUNT; layer++)
        for (int i = 0; i < c->unknown.n; i++) {
            const char *name = c->unknown.v[i].name;

            if ((int)c->unknown.v[i].layer == layer && c->unknown.v[i].shown &&
                strncmp(name, "listener.name.", prefix) == 0 &&
                strncasecmp(name + prefix, listener, len) == 0 && name[prefix + len] == '.' &&
                strcasecmp(name + prefix + len + 1, setting) == 0)
                return c->unknown.v[i].shown;
        }
    return NULL;
}

const char *config_listener_value(const struct config *c, const char *listener, const char *setting)
{
    const char *own = config_listener_override(c, listener, setting);
    enum config_id id = config_find(CONFIG_BROKER, SLICE(setting));

    return own || id == CONFIG_COUNT ? own : c->shown[id];
}

const char *config_java_options(const struct config *c)
{
    return config_bool(c, C_secure) ? NULL : c->java_options;
}

static bool has_role(const struct config *c, const char *role)
{
    struct config_list roles = config_list(c, C_process_roles);

    for (int i = 0; i < roles.n; i++)
        if (strcmp(roles.v[i], role) == 0)
            return true;
    return false;
}

bool config_is_broker(const struct config *c)
{
    return has_role(c, "broker");
}

bool config_is_controller(const struct config *c)
{
    return has_role(c, "controller");
}

const struct config_voter *config_voters(const struct config *c, int *n)
{
    *n = c->n_voters;
    return c->voters;
}

const char *config_voters_text(const struct config *c, struct arena *a)
{
    const struct config_list v = config_list(c, C_controller_quorum_voters);
    const char *text = "";

    for (int i = 0; i < v.n; i++)
        text = arena_printf(a, "%s%s%s", text, i ? "," : "", v.v[i]);
    return text;
}

struct config_list config_log_dirs(const struct config *c)
{
    return config_list(c, config_is_null(c, C_log_dirs) ? C_log_dir : C_log_dirs);
}

static bool list_has(struct config_list list, const char *s)
{
    for (int i = 0; i < list.n; i++)
        if (strcmp(list.v[i], s) == 0)
            return true;
    return false;
}

bool config_is_cordoned(const struct config *c, int dir)
{
    struct config_list cordoned = config_list(c, C_cordoned_log_dirs);

    return list_has(cordoned, "*") || list_has(cordoned, config_log_dirs(c).v[dir]);
}

bool config_check_cordoned_dirs(const struct config *c, struct slice value, char *why, size_t why_size)
{
    struct config_list dirs = config_log_dirs(c);

    for (struct slice rest = value; rest.p && value.len > 0;) {
        struct slice one = slice_trim(list_value_next(&rest));
        bool found = slice_eq(value, SLICE("*"));

        for (int i = 0; i < dirs.n && !found; i++)
            found = slice_eq(one, SLICE(dirs.v[i]));
        if (!found) {
            snprintf(why, why_size, "cordoned.log.dirs: %.*s isn't in log.dirs; use * alone for all of them",
                     (int)one.len, (const char *)one.p);
            return false;
        }
    }
    return true;
}

const char *config_metadata_dir(const struct config *c)
{
    const char *own = config_str(c, C_metadata_log_dir);

    return own ? own : config_log_dirs(c).v[0];
}

/* Returns a topic's or group's setting: its own value from `own` if that is valid, else the broker's default. */
struct config_value config_resource_value(const struct config *c, const struct config_entry *own, int n,
                                          enum config_id id, struct arena *a)
{
    const struct config_row *row = config_row(id);
    struct config_value v;
    char why[256];

    for (int i = 0; i < n; i++)
        if (own[i].value.p && slice_is(own[i].name, row->name) &&
            config_parse(row, own[i].value, a, &v, why, sizeof(why)))
            return v;
    return *value_of(c, id);
}

static void fill_compression_settings(const struct config *c, const struct config_entry *own, int n,
                                      struct arena *a, struct log_config *out)
{
    const char *type = config_resource_value(c, own, n, T_compression_type, a).s;
    int64_t level = INT_MIN;

    out->recompress = strcmp(type, "producer") != 0;
    out->codec = CODEC_NONE;
    if (out->recompress && strcmp(type, "uncompressed") != 0)
        ASSERT(codec_find(SLICE(type), &out->codec));
    if (out->codec == CODEC_GZIP && config_resource_value(c, own, n, T_compression_gzip_level, a).i != -1)
        level = config_resource_value(c, own, n, T_compression_gzip_level, a).i;
    else if (out->codec == CODEC_LZ4)
        level = config_resource_value(c, own, n, T_compression_lz4_level, a).i;
    else if (out->codec == CODEC_ZSTD)
        level = config_resource_value(c, own, n, T_compression_zstd_level, a).i;
    out->codec_level = (int)level;
}

static int64_t clamp(int64_t v, int64_t min, int64_t max)
{
    return v < min ? min : v > max ? max : v;
}

/* Kafka accepts durations up to INT64_MAX, and some below 0. These limits keep sums with a time from overflowing. */
#define CENTURY_MS (INT64_C(36525) * 86400000)

void config_fill_log_config(const struct config *c, const struct config_entry *own, int n,
                            struct log_config *out)
{
    struct arena a;
    struct config_value v;
    struct config_list policy;

    arena_init(&a, c->heap, SIZE_MAX);
#define TOPIC_INT(id) config_resource_value(c, own, n, T_##id, &a).i
    *out = (struct log_config){
        .segment_bytes = (int32_t)TOPIC_INT(segment_bytes),
        .segment_index_bytes = (int32_t)TOPIC_INT(segment_index_bytes),
        .index_interval_bytes = (int32_t)TOPIC_INT(index_interval_bytes),
        .max_message_bytes = (int32_t)TOPIC_INT(max_message_bytes),
        .max_decompressed_message_bytes = (int32_t)TOPIC_INT(max_decompressed_message_bytes),
        .segment_ms = TOPIC_INT(segment_ms),
        .segment_jitter_ms = clamp(TOPIC_INT(segment_jitter_ms), 0, INT32_MAX),
        .retention_ms = TOPIC_INT(retention_ms),
        .retention_bytes = TOPIC_INT(retention_bytes),
        .file_delete_delay_ms = clamp(TOPIC_INT(file_delete_delay_ms), 0, CENTURY_MS),
        .flush_messages = TOPIC_INT(flush_messages),
        .flush_ms = clamp(TOPIC_INT(flush_ms), 0, INT64_MAX),
        .delete_retention_ms = clamp(TOPIC_INT(delete_retention_ms), 0, CENTURY_MS),
        .min_compaction_lag_ms = TOPIC_INT(min_compaction_lag_ms),
        .max_compaction_lag_ms = TOPIC_INT(max_compaction_lag_ms),
        .timestamp_before_max_ms = TOPIC_INT(message_timestamp_before_max_ms),
        .timestamp_after_max_ms = TOPIC_INT(message_timestamp_after_max_ms),
        .min_cleanable_dirty_ratio = config_resource_value(c, own, n, T_min_cleanable_dirty_ratio, &a).d,
        .append_time =
            strcmp(config_resource_value(c, own, n, T_message_timestamp_type, &a).s, "LogAppendTime") == 0,
        .preallocate = TOPIC_INT(preallocate) != 0,
        .durable = TOPIC_INT(log_durable) != 0,
    };
#undef TOPIC_INT
    v = config_resource_value(c, own, n, T_internal_segment_bytes, &a);
    if (!v.null)
        out->segment_bytes = (int32_t)clamp(v.i, 0, INT32_MAX);
    policy = config_resource_value(c, own, n, T_cleanup_policy, &a).list;
    for (int i = 0; i < policy.n; i++) {
        out->cleanup_delete |= strcmp(policy.v[i], "delete") == 0;
        out->cleanup_compact |= strcmp(policy.v[i], "compact") == 0;
    }
    fill_compression_settings(c, own, n, &a, out);
    arena_drop(&a);
}

struct slice config_token_key(const struct config *c)
{
    const char *key = config_str(c, C_delegation_token_secret_key);

    return key ? SLICE(key) : SLICE("");
}
