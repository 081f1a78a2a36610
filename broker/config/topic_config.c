#include "broker/config/topic_config.h"
#include "broker/config/rows.h"
#include "metadata/list_value.h"
#include <stdio.h>

enum { ENTRIES_MAX = 64 }; /* more than there are topic settings */

bool topic_has_settings(const struct image *image, struct slice topic)
{
    struct image_configs walk = image_configs_of(image, CONFIG_TOPIC, topic);
    return image_configs_next(&walk) != NULL;
}

static int collect_dynamic_settings(const struct image *image, enum config_resource type, struct slice name,
                                    struct config_entry own[ENTRIES_MAX])
{
    struct image_configs walk = image_configs_of(image, type, name);
    const struct image_config *c;
    int n = 0;

    while (n < ENTRIES_MAX && (c = image_configs_next(&walk)))
        own[n++] = (struct config_entry){.name = c->name, .value = c->value};
    return n;
}

void topic_log_config(const struct config *config, const struct image *image, struct slice topic,
                      struct log_config *out)
{
    struct config_entry own[ENTRIES_MAX];

    config_fill_log_config(config, own, collect_dynamic_settings(image, CONFIG_TOPIC, topic, own), out);
}

struct config_described *topic_describe_settings(const struct config *config, const struct image *image,
                                                 struct slice topic, struct arena *a, int *n)
{
    struct config_entry own[ENTRIES_MAX];

    return config_describe(config, CONFIG_TOPIC, false, own,
                           collect_dynamic_settings(image, CONFIG_TOPIC, topic, own), a, n);
}

static int64_t setting_int(const struct config *config, const struct image *image, enum config_resource type,
                           struct slice name, enum config_id id, struct heap *heap)
{
    struct config_entry own[ENTRIES_MAX];
    struct arena a;
    int64_t n;

    arena_init(&a, heap, SIZE_MAX);
    n = config_resource_value(config, own, collect_dynamic_settings(image, type, name, own), id, &a).i;
    arena_drop(&a);
    return n;
}

int64_t topic_min_isr(const struct config *config, const struct image *image, struct slice topic,
                      struct heap *heap)
{
    return setting_int(config, image, CONFIG_TOPIC, topic, T_min_insync_replicas, heap);
}

int64_t group_setting(const struct config *config, const struct image *image, struct slice group,
                      enum config_id id, struct heap *heap)
{
    return setting_int(config, image, CONFIG_GROUP, group, id, heap);
}

struct config_value group_setting_value(const struct config *config, const struct image *image,
                                        struct slice group, enum config_id id, struct arena *a)
{
    struct config_entry own[ENTRIES_MAX];

    return config_resource_value(config, own, collect_dynamic_settings(image, CONFIG_GROUP, group, own), id,
                                 a);
}

/* Searches the list as text, which is much faster than splitting a long list for each partition of a topic. */
static bool list_has(struct slice list, struct slice item)
{
    const uint8_t *end = list.p + list.len, *at = list.p;

    while ((at = memmem(at, (size_t)(end - at), item.p, item.len))) {
        const uint8_t *comma = memrchr(list.p, ',', (size_t)(at - list.p)),
                      *from = comma ? comma + 1 : list.p;
        struct slice rest = slice_of(from, (size_t)(end - from));

        if (slice_eq(slice_trim(list_value_next(&rest)), item))
            return true;
        if (!rest.p)
            break;
        at = rest.p;
    }
    return false;
}

/* The value is "*" or "partition:broker,…": it was checked when it was set. */
bool topic_is_replica_throttled(const struct image *image, struct slice topic, const char *setting,
                                int32_t partition, int32_t broker)
{
    struct slice list = image_config(image, CONFIG_TOPIC, topic, setting);
    char pair[32];
    int n = snprintf(pair, sizeof(pair), "%d:%d", partition, broker);

    return list.p && (list_has(list, SLICE("*")) || list_has(list, slice_of(pair, (size_t)n)));
}
