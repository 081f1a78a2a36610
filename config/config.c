/* Computes the value in force of each setting: the dynamic value, or else the file's, or else the default.
 * This file also has the functions that read those values. */
#include "base/check.h"
#include "config/rows.h"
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

bool config_is_dynamic(enum config_id id)
{
    return config_row(id)->update != CONFIG_READ_ONLY && !config_at_start_only(id);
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

    return order ? order : (x > y) - (x < y); /* Entries with equal names keep their order. */
}

/* Removes the duplicates from c->unknown. If a layer names a setting twice, the last value counts, in the
 * first entry's place. Duplicates are found by sorting, because a request may have a hundred thousand
 * entries. */
static void unknown_deduplicate(struct config *c)
{
    struct config_unknown **sorted = heap_array(c->heap, struct config_unknown *, c->unknown.n + 1);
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
    each (entry, c->unknown)
        if (entry->name)
            c->unknown.v[n++] = *entry;
    c->unknown.n = n;
    heap_free(c->heap, sorted);
}

/* Takes the setting's value from the first layer that has a valid value, or else from the row's default. Only
 * the file counts for a setting that isn't dynamic. */
static void resolve_broker_setting(struct config *c, enum config_id id)
{
    const struct config_row *row = config_row(id);
    char why[256];

    for (int layer = config_is_dynamic(id) ? 0 : LAYER_FILE; layer < LAYER_COUNT; layer++)
        if (c->text[layer][id] &&
            config_parse(row, SLICE(c->text[layer][id]), &c->arena, &c->value[id], why, sizeof(why)))
            return;
    c->value[id] = (struct config_value){.null = true};
    if (row->preset)
        ASSERT(config_parse(row, SLICE(row->preset), &c->arena, &c->value[id], why, sizeof(why)));
}

/* Computes the default of a topic's or group's setting: the value of the first synonym that isn't null, or
 * else the row's default. */
static void resolve_non_broker_default(struct config *c, enum config_id id)
{
    const struct config_row *row = config_row(id);
    char why[256];

    for (int i = 0; i < config_synonyms_count; i++) {
        const struct config_synonym_row *s = &config_synonyms[i];
        if (s->of != id || c->value[s->broker].null)
            continue;
        c->value[id] = c->value[s->broker];
        if (s->factor != 1) /* For example, log.retention.hours becomes milliseconds. */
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
    /* Settings for a single listener have no row, so they are among the unknown entries. */
    each (entry, c->unknown)
        entry->shown = config_normalize_security_override(SLICE(entry->name), SLICE(entry->value), &c->arena);
    /* The broker's settings come first, because the other settings take their defaults from them. */
    for (int id = 0; id < CONFIG_COUNT; id++)
        if (config_row((enum config_id)id)->resource == CONFIG_BROKER)
            resolve_broker_setting(c, (enum config_id)id);
    for (int id = 0; id < CONFIG_COUNT; id++)
        if (config_row((enum config_id)id)->resource != CONFIG_BROKER)
            resolve_non_broker_default(c, (enum config_id)id);
    for (int id = 0; id < CONFIG_COUNT; id++)
        c->shown[id] = config_print(config_row((enum config_id)id), &c->value[id], &c->arena);
    config_resolve_directories(c);
    config_resolve_client_racks(c);
}

/* Adds dynamic settings to a layer. Metadata that Kafka wrote may have a value with a ${…}. weir doesn't
 * expand dynamic values, so such a setting is skipped: as plain text it would be a password that anybody can
 * guess. */
static void put_dynamic(struct config *c, enum config_layer layer, const struct config_entry *v, int n)
{
    for (int i = 0; i < n; i++)
        if (v[i].value.p && !config_has_reference(v[i].value))
            config_put(c, layer, v[i].name, v[i].value);
}

static void copy_layer(struct config *to, const struct config *from, enum config_layer layer)
{
    for (int id = 0; id < CONFIG_COUNT; id++)
        if (from->text[layer][id])
            to->text[layer][id] = arena_str(&to->arena, SLICE(from->text[layer][id]));
    each (entry, from->unknown)
        if (entry->layer == layer)
            config_put(to, layer, SLICE(entry->name), SLICE(entry->value));
}

/* Begins a new config that has everything of `c` except the dynamic settings. */
static struct config *begin_copy(const struct config *c)
{
    struct config *copy = config_new(c->heap);

    copy_layer(copy, c, LAYER_FILE);
    copy->java_options = c->java_options ? arena_str(&copy->arena, SLICE(c->java_options)) : NULL;
    copy->working_dir = c->working_dir ? arena_str(&copy->arena, SLICE(c->working_dir)) : NULL;
    memcpy(copy->machine_name, c->machine_name, sizeof(copy->machine_name));
    return copy;
}

static struct config *end_copy(struct config *copy)
{
    char why[256];

    config_resolve(copy);
    /* Listeners come from the file alone, so this fails only if it has failed for the original too. */
    if (!config_listeners_resolve(copy, why, sizeof(why)))
        copy->n_listeners = 0;
    return copy;
}

struct config *config_with_dynamic(const struct config *c, const struct config_entry *cluster, int n_cluster,
                                   const struct config_entry *broker, int n_broker)
{
    struct config *copy = begin_copy(c);

    put_dynamic(copy, LAYER_CLUSTER, cluster, n_cluster);
    put_dynamic(copy, LAYER_BROKER, broker, n_broker);
    return end_copy(copy);
}

struct config *config_with_change(const struct config *c, struct slice resource, const struct slice *names,
                                  const struct slice *values, int n)
{
    const enum config_layer changed = resource.len ? LAYER_BROKER : LAYER_CLUSTER;
    const enum config_layer kept = resource.len ? LAYER_CLUSTER : LAYER_BROKER;
    struct config *copy = begin_copy(c);

    copy_layer(copy, c, kept);
    for (int i = 0; i < n; i++)
        put_dynamic(copy, changed, &(struct config_entry){names[i], values[i]}, 1);
    return end_copy(copy);
}

const struct config *config_read_only_view(const struct config *c, struct arena *a)
{
    struct config *view = arena_alloc(a, sizeof(*view));

    *view = *c;
    view->is_read_only_view = true;
    return view;
}

/* Returns true if a dynamic setting can change this setting's value, or its default for topics and groups. */
static bool value_may_change(enum config_id id)
{
    for (int i = 0; i < config_synonyms_count; i++)
        if (config_synonyms[i].of == id && config_is_dynamic(config_synonyms[i].broker))
            return true;
    return config_row(id)->resource == CONFIG_BROKER && config_is_dynamic(id);
}

static const struct config_value *value_of(const struct config *c, enum config_id id)
{
    ASSERT(id < CONFIG_COUNT);
    ASSERT(!(c->is_read_only_view && value_may_change(id)));
    return &c->value[id];
}

int64_t config_int(const struct config *c, enum config_id id)
{
    const struct config_value *v = value_of(c, id);
    enum config_type type = config_row(id)->type;

    ASSERT(type == CONFIG_INT || type == CONFIG_LONG || type == CONFIG_SHORT);
    ASSERT(!v->null);
    return v->i;
}

bool config_bool(const struct config *c, enum config_id id)
{
    const struct config_value *v = value_of(c, id);

    ASSERT(config_row(id)->type == CONFIG_BOOLEAN && !v->null);
    return v->i != 0;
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

/* Returns true if `name` is listener.name.<listener>.<setting>. The last two parts may be in any case. */
static bool is_override_name(const char *name, const char *listener, const char *setting)
{
    const size_t prefix_len = strlen("listener.name.");
    const size_t len = strlen(listener);

    if (strncmp(name, "listener.name.", prefix_len) != 0)
        return false;
    name += prefix_len;
    return strncasecmp(name, listener, len) == 0 && name[len] == '.' &&
           strcasecmp(name + len + 1, setting) == 0;
}

const char *config_listener_override(const struct config *c, const char *listener, const char *setting)
{
    for (enum config_layer layer = 0; layer < LAYER_COUNT; layer++)
        each (entry, c->unknown)
            if (entry->layer == layer && entry->shown && is_override_name(entry->name, listener, setting))
                return entry->shown;
    return NULL;
}

const char *config_listener_value(const struct config *c, const char *listener, const char *setting)
{
    const char *own = config_listener_override(c, listener, setting);
    enum config_id id = config_find(CONFIG_BROKER, SLICE(setting));

    ASSERT(!c->is_read_only_view); /* Each security setting is dynamic for a single listener. */
    if (own)
        return own;
    return id == CONFIG_COUNT ? NULL : c->shown[id];
}

const char *config_java_options(const struct config *c)
{
    return config_bool(c, C_secure) ? NULL : c->java_options;
}

static bool has_role(const struct config *c, const char *role)
{
    const struct config_list roles = config_list(c, C_process_roles);

    each_value (given, roles)
        if (strcmp(given, role) == 0)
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

struct slice config_token_key(const struct config *c)
{
    const char *key = config_str(c, C_delegation_token_secret_key);

    return key ? SLICE(key) : SLICE("");
}
