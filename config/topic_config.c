#include "config/topic_config.h"
#include "base/check.h"
#include "config/rows.h"
#include "metadata/kinds/tiers.h"
#include <limits.h>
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

static void fill_tiering_settings(const struct config *c, const struct config_entry *own, int n,
                                  struct arena *a, struct log_config *out)
{
    const int64_t local_ms = config_resource_value(c, own, n, T_local_retention_ms, a).i;
    const int64_t local_bytes = config_resource_value(c, own, n, T_local_retention_bytes, a).i;
    const int64_t lag_ms = config_resource_value(c, own, n, T_remote_copy_lag_ms, a).i;
    const int64_t lag_bytes = config_resource_value(c, own, n, T_remote_copy_lag_bytes, a).i;

    out->tiered = config_resource_value(c, own, n, T_remote_storage_enable, a).i;
    out->copy_disabled = config_resource_value(c, own, n, T_remote_log_copy_disable, a).i;
    out->local_retention_ms = local_ms == -2 ? out->retention_ms : local_ms;
    out->local_retention_bytes = local_bytes == -2 ? out->retention_bytes : local_bytes;
    out->copy_lag_ms = lag_ms == -1 ? out->local_retention_ms : lag_ms;
    out->copy_lag_bytes = lag_bytes == -1 ? out->local_retention_bytes : lag_bytes;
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
        .restoring = config_resource_value(c, own, n, T_restore_point, &a).s[0] != 0,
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
    fill_tiering_settings(c, own, n, &a, out);
    arena_drop(&a);
}

static void read_log_config(const struct config *config, const struct image *image, struct slice topic,
                            struct log_config *out)
{
    struct config_entry own[ENTRIES_MAX];

    config_fill_log_config(config, own, collect_dynamic_settings(image, CONFIG_TOPIC, topic, own), out);
}

bool config_has_bucket(const struct config *c)
{
    const char *url = config_str(c, C_bucket_url);

    return url && *url;
}

bool registry_is_enabled(const struct config *c)
{
    const char *listener = config_str(c, C_schema_registry_listener);

    return listener && *listener;
}

bool registry_topic_asks_for_deletion(const struct config *config, const struct image *image)
{
    struct log_config settings;

    read_log_config(config, image, SLICE(REGISTRY_TOPIC), &settings);
    return settings.cleanup_delete;
}

void topic_log_config(const struct config *config, const struct image *image, struct slice topic,
                      struct log_config *out)
{
    read_log_config(config, image, topic, out);
    out->tiered = topic_is_tiered(image, topic);
    out->cleanup_compact &= !out->tiered; /* the controller can't see the default in this broker's file */
    if (slice_eq(topic, SLICE(REGISTRY_TOPIC)) && registry_is_enabled(config))
        out->cleanup_delete = false;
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
        struct slice rest = slice_of(from, (size_t)(end - from)), one;

        if (slice_cut(&rest, ',', &one) && slice_eq(slice_trim(one), item))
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

struct slice topic_defaults_text(const struct config *config, struct arena *a)
{
    struct log_config c;

    config_fill_log_config(config, NULL, 0, &c);
    const char *text = arena_printf(
        a,
        "cleanup.policy=%s%s%s\nretention.ms=%lld\nretention.bytes=%lld\ndelete.retention.ms=%lld\nmin."
        "compaction.lag.ms=%lld\nmax.compaction.lag.ms=%lld\n",
        c.cleanup_compact ? "compact" : "", c.cleanup_compact && c.cleanup_delete ? "," : "",
        c.cleanup_delete ? "delete" : "", (long long)(c.retention_ms < 0 ? -1 : c.retention_ms),
        (long long)c.retention_bytes, (long long)c.delete_retention_ms, (long long)c.min_compaction_lag_ms,
        (long long)c.max_compaction_lag_ms);
    return SLICE(text);
}
