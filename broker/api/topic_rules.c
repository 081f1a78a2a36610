#include "topic_rules.h"
#include "config/topic_config.h"

struct topic_rules_cache *topic_rules_new(const struct net_loop *net)
{
    struct topic_rules_cache *c = heap_alloc(net->node->heap, sizeof(*c));
    uint64_t seed;

    io_random(net->node->io, &seed, sizeof(seed));
    c->heap = net->node->heap;
    map_init(&c->rows, c->heap, seed);
    return c;
}

static void rows_drop(struct topic_rules_cache *c)
{
    map_each (struct topic_rules, row, &c->rows) {
        map_remove(&c->rows, slice_of(row->id.b, sizeof(row->id.b)));
        heap_free(c->heap, row);
    }
}

void topic_rules_drop(struct topic_rules_cache *c)
{
    rows_drop(c);
    map_drop(&c->rows);
    heap_free(c->heap, c);
}

const struct topic_rules *topic_rules_get(struct topic_rules_cache *c, const struct net_loop *net,
                                          const struct image_topic *topic)
{
    struct slice key = slice_of(topic->id.b, sizeof(topic->id.b));
    struct topic_rules *row = map_get(&c->rows, key);

    if (row)
        return row;
    row = heap_alloc(c->heap, sizeof(*row));
    row->id = topic->id;
    topic_log_config(net->config, net->image, topic->name, &row->log);
    const struct settings settings = settings_of(net->config, net->image, topic->name);
    row->checks_schema[RECORD_KEY] = setting_bool(settings, T_confluent_key_schema_validation);
    row->checks_schema[RECORD_VALUE] = setting_bool(settings, T_confluent_value_schema_validation);
    map_put(&c->rows, slice_of(row->id.b, sizeof(row->id.b)), row);
    return row;
}

static void on_config_changed(void *arg, const struct image_config *before, const struct image_config *after)
{
    (void)before, (void)after;
    *(bool *)arg = true;
}

/* The deletion of a topic also empties the cache, so that the rows of deleted topics don't pile up. */
static void on_topic_changed(void *arg, const struct image_topic *before, const struct image_topic *after)
{
    (void)before;
    if (!after)
        *(bool *)arg = true;
}

void topic_rules_on_new_image(struct topic_rules_cache *c, const struct published *old,
                              const struct published *now)
{
    bool changed = !old || old->config != now->config;
    struct image_diff ops = {.topic = on_topic_changed, .config = on_config_changed, .arg = &changed};

    if (!changed && c->rows.count > 0)
        image_diff(old->image, now->image, &ops);
    if (changed)
        rows_drop(c);
}
