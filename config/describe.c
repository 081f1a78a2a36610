/* Describes settings for DescribeConfigs: each setting's value, the value's source, and its synonyms. */
#include "config/rows.h"
#include "config/settings.h"
#include <stdlib.h>
#include <string.h>

/* Up to three names of a broker's setting, each in every layer and as a default, and the topic's own
 * value. */
enum { SYNONYMS_MAX = 3 * (LAYER_COUNT + 1) + 1 };

static const enum config_source LAYER_SOURCES[] = {CONFIG_FROM_DYNAMIC_BROKER, CONFIG_FROM_DYNAMIC_DEFAULT,
                                                   CONFIG_FROM_FILE};

const char *config_doc(const struct config_row *row, struct arena *a)
{
    const char *doc = row->doc ? row->doc : "";
    const char *blank = *doc ? " " : "";

    if (row->refused && row->builtin)
        return arena_printf(a, "%s%sOnly the default is accepted, or one of %s. The reason: %s.", doc, blank,
                            row->builtin, row->refused);
    if (row->refused)
        return arena_printf(a, "%s%sOnly the default is accepted. The reason: %s.", doc, blank, row->refused);
    if (row->idle && row->builtin)
        return arena_printf(a, "%s%sOther values have no effect: %s.", doc, blank, row->idle);
    if (row->idle)
        return arena_printf(a, "Accepted for compatibility, but it has no effect: %s.", row->idle);
    return doc;
}

static void add_synonym(struct config_described *d, const char *name, const char *value,
                        enum config_source source)
{
    if (!value)
        return;
    d->synonyms[d->n_synonyms++] =
        (struct config_synonym){.name = name, .value = d->sensitive ? NULL : value, .source = source};
}

/* Adds the synonyms of a broker setting, layer by layer, and within a layer by name. As in Kafka, entries
 * before the first one for `id` itself are omitted. So if only log.retention.hours is set, log.retention.ms
 * has no synonyms. */
static void add_broker_synonyms(const struct config *c, enum config_id id, struct config_described *d,
                                bool cluster_only)
{
    enum config_id family[3];
    const int n = config_family(id, family);
    const int from = d->n_synonyms;

    for (int layer = 0; layer < LAYER_COUNT; layer++)
        for (int i = 0; i < n; i++)
            if (!cluster_only || layer == LAYER_CLUSTER)
                add_synonym(d, config_row(family[i])->name, c->text[layer][family[i]], LAYER_SOURCES[layer]);
    if (!cluster_only && !config_is_throttle_rate(id))
        for (int i = 0; i < n; i++)
            add_synonym(d, config_row(family[i])->name, config_row(family[i])->preset, CONFIG_FROM_DEFAULT);

    int first = from; /* the first of the added synonyms that is kept */

    while (first < d->n_synonyms && strcmp(d->synonyms[first].name, config_row(id)->name) != 0)
        first++;
    memmove(&d->synonyms[from], &d->synonyms[first], (size_t)(d->n_synonyms - first) * sizeof(*d->synonyms));
    d->n_synonyms -= first - from;
}

static void begin_description(struct config_described *d, const struct config_row *row, struct arena *a)
{
    *d = (struct config_described){
        .name = row->name,
        .sensitive = row->type == CONFIG_PASSWORD,
        .type = (int8_t)row->type,
        .doc = config_doc(row, a),
        .synonyms = arena_array(a, *d->synonyms, SYNONYMS_MAX),
    };
}

static void finish_description(struct config_described *d, const char *value)
{
    d->value = d->sensitive ? NULL : value;
    d->source = d->n_synonyms ? d->synonyms[0].source : CONFIG_FROM_DEFAULT;
}

/* Throttle rates are described only if they are set; all other settings always are. */
static bool is_shown(const struct config *c, enum config_id id)
{
    return !config_is_throttle_rate(id) || config_is_given(c, id);
}

static int by_name_and_layer(const void *a, const void *b)
{
    const struct config_unknown *x = a, *y = b;
    const int order = strcmp(x->name, y->name);

    return order ? order : (int)x->layer - (int)y->layer;
}

/* Describes a name that has no row. `v` has the name's `n` entries, the entry in force first. A listener's
 * setting is described like the setting that it overrides, but Kafka calls it read-only. The value of any
 * other name is hidden, because it may be a secret. */
static struct config_described describe_other_name(const struct config *c, bool cluster,
                                                   const struct config_unknown *v, int n, struct arena *a)
{
    const struct config_row *row = config_override_row(SLICE(v->name));
    struct config_described d = {.source = LAYER_SOURCES[v->layer], .sensitive = true, .doc = ""};

    if (row) {
        begin_description(&d, row, a);
        for (int i = 0; i < n; i++)
            add_synonym(&d, v[i].name, v[i].value, LAYER_SOURCES[v[i].layer]);
        add_broker_synonyms(c, config_find(CONFIG_BROKER, SLICE(row->name)), &d, cluster);
        finish_description(&d, v->value);
    }
    d.name = v->name;
    d.read_only = true;
    return d;
}

/* Describes each name that has no row once, even if several layers have it. */
static int describe_other_names(const struct config *c, bool cluster, struct arena *a,
                                struct config_described *out)
{
    struct config_unknown *v = arena_array(a, struct config_unknown, c->unknown.n + 1);
    int n_entries = 0;
    int n = 0;

    each (entry, c->unknown)
        if (!cluster || entry->layer == LAYER_CLUSTER)
            v[n_entries++] = *entry;
    qsort(v, (size_t)n_entries, sizeof(*v), by_name_and_layer);
    for (int first = 0, end = 0; first < n_entries; first = end) {
        while (end < n_entries && strcmp(v[end].name, v[first].name) == 0)
            end++;
        out[n++] = describe_other_name(c, cluster, &v[first], end - first, a);
    }
    return n;
}

/* Describes the broker's settings, and returns their number. With `cluster`, only the dynamic settings for
 * all brokers are described. */
static int describe_broker(const struct config *c, bool cluster, struct arena *a,
                           struct config_described *out)
{
    int n = 0;

    for (int i = 0; i < CONFIG_COUNT; i++) {
        enum config_id id = (enum config_id)i;
        const struct config_row *row = config_row(id);
        struct config_described *d = &out[n];

        if (row->resource != CONFIG_BROKER || !is_shown(c, id))
            continue;
        if (cluster && !c->text[LAYER_CLUSTER][id])
            continue;
        begin_description(d, row, a);
        d->read_only = !config_is_dynamic(id);
        add_broker_synonyms(c, id, d, cluster);
        finish_description(d, cluster ? c->text[LAYER_CLUSTER][id] : c->shown[id]);
        n++;
    }
    return n + describe_other_names(c, cluster, a, &out[n]);
}

static const struct config_entry *find_entry(const struct config_entry *own, int n, struct slice name)
{
    for (int i = 0; i < n; i++)
        if (own[i].value.p && slice_eq(own[i].name, name))
            return &own[i];
    return NULL;
}

/* Returns the source of a value that is set on the topic, group or subscription itself. */
static enum config_source own_source(enum config_resource type)
{
    if (type == CONFIG_TOPIC)
        return CONFIG_FROM_TOPIC;
    if (type == CONFIG_GROUP)
        return CONFIG_FROM_GROUP;
    return CONFIG_FROM_CLIENT_METRICS;
}

/* Describes the settings of a topic, a group or a subscription, whose own values are `own`. Returns the
 * number of settings. */
static int describe_non_broker(const struct config *c, enum config_resource type,
                               const struct config_entry *own, int n_own, struct arena *a,
                               struct config_described *out)
{
    int n = 0;

    for (enum config_id id = 0; id < CONFIG_COUNT; id++) {
        const struct config_row *row = config_row(id);

        if (row->resource != type)
            continue;

        const bool is_set = find_entry(own, n_own, SLICE(row->name)) != NULL;

        if (id == T_internal_segment_bytes && !is_set)
            continue;

        struct config_described *d = &out[n++];
        const enum config_id broker = config_broker_synonym(id);

        begin_description(d, row, a);
        const char *value = setting_shown(settings_of_entries(c, own, n_own), id, a);
        if (is_set)
            add_synonym(d, row->name, value, own_source(type));
        if (broker != CONFIG_COUNT)
            add_broker_synonyms(c, broker, d, false);
        else if (type == CONFIG_GROUP)
            add_synonym(d, row->name, row->preset, CONFIG_FROM_DEFAULT);
        finish_description(d, value);
    }
    return n;
}

struct config_described *config_describe(const struct config *c, enum config_resource resource,
                                         bool cluster_default, const struct config_entry *own, int n,
                                         struct arena *a, int *n_out)
{
    struct config_described *out = arena_array(a, struct config_described, CONFIG_COUNT + c->unknown.n);

    if (resource == CONFIG_BROKER)
        *n_out = describe_broker(c, cluster_default, a, out);
    else
        *n_out = describe_non_broker(c, resource, own, n, a, out);
    return out;
}
