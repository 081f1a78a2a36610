#include "config/topic_config.h"
#include "base/check.h"
#include "config/rows.h"
#include "metadata/kinds/tiers.h"
#include "proto/restore_codes.h"
#include <limits.h>

enum { ENTRIES_MAX = 64 }; /* more than there are topic settings */

bool topic_has_settings(const struct image *image, struct slice topic)
{
    struct image_configs walk = image_configs_of(image, CONFIG_TOPIC, topic);
    return image_configs_next(&walk) != NULL;
}

static int collect_own_settings(const struct image *image, struct slice topic,
                                struct config_entry own[ENTRIES_MAX])
{
    struct image_configs walk = image_configs_of(image, CONFIG_TOPIC, topic);
    const struct image_config *c;
    int n = 0;

    while (n < ENTRIES_MAX && (c = image_configs_next(&walk)))
        own[n++] = (struct config_entry){.name = c->name, .value = c->value};
    return n;
}

static bool is_being_restored(struct settings topic)
{
    return setting_str(topic, T_restore_point).len > 0;
}

bool cluster_is_being_restored(const struct image *image)
{
    const struct slice progress = image_config(image, CONFIG_BROKER, SLICE(""), SETTING_RESTORE_PROGRESS);

    return progress.len > 0 && !slice_starts_with(progress, "finished ");
}

bool topic_is_being_restored(const struct config *config, const struct image *image, struct slice topic)
{
    return is_being_restored(settings_of(config, image, topic));
}

static void fill_cleanup_policy(struct settings s, struct log_config *out)
{
    struct arena a;

    arena_init(&a, s.config->heap, SIZE_MAX);

    const struct config_list policy = setting_list(s, T_cleanup_policy, &a);

    each_value (word, policy) {
        out->cleanup_delete |= strcmp(word, "delete") == 0;
        out->cleanup_compact |= strcmp(word, "compact") == 0;
    }
    arena_drop(&a);
}

static void fill_compression_settings(struct settings s, struct log_config *out)
{
    const struct slice type = setting_str(s, T_compression_type);
    int64_t level = INT_MIN; /* the codec's default level */

    out->recompress = !slice_is(type, "producer");
    out->codec = CODEC_NONE;
    if (out->recompress && !slice_is(type, "uncompressed"))
        ASSERT(codec_find(type, &out->codec));
    if (out->codec == CODEC_GZIP && setting_int(s, T_compression_gzip_level) != -1)
        level = setting_int(s, T_compression_gzip_level);
    else if (out->codec == CODEC_LZ4)
        level = setting_int(s, T_compression_lz4_level);
    else if (out->codec == CODEC_ZSTD)
        level = setting_int(s, T_compression_zstd_level);
    out->codec_level = (int)level;
}

/* A local retention of -2 means the same as the whole retention, and a copy lag of -1 the same as the local
 * retention. */
static void fill_tiering_settings(struct settings s, struct log_config *out)
{
    const int64_t local_ms = setting_int(s, T_local_retention_ms);
    const int64_t local_bytes = setting_int(s, T_local_retention_bytes);
    const int64_t lag_ms = setting_int(s, T_remote_copy_lag_ms);
    const int64_t lag_bytes = setting_int(s, T_remote_copy_lag_bytes);

    out->tiered = setting_bool(s, T_remote_storage_enable);
    out->copy_disabled = setting_bool(s, T_remote_log_copy_disable);
    out->local_retention_ms = local_ms == -2 ? out->retention_ms : local_ms;
    out->local_retention_bytes = local_bytes == -2 ? out->retention_bytes : local_bytes;
    out->copy_lag_ms = lag_ms == -1 ? out->local_retention_ms : lag_ms;
    out->copy_lag_bytes = lag_bytes == -1 ? out->local_retention_bytes : lag_bytes;
}

static int64_t clamp(int64_t v, int64_t lowest, int64_t highest)
{
    return min(max(v, lowest), highest);
}

/* Kafka accepts durations up to INT64_MAX, and some below 0. Limiting a duration to a century keeps its sum
 * with a time from overflowing. */
#define CENTURY_MS (INT64_C(36525) * 86400000)

void config_fill_log_config(struct settings s, struct log_config *out)
{
    *out = (struct log_config){
        .segment_bytes = (int32_t)setting_int(s, T_segment_bytes),
        .segment_index_bytes = (int32_t)setting_int(s, T_segment_index_bytes),
        .index_interval_bytes = (int32_t)setting_int(s, T_index_interval_bytes),
        .max_message_bytes = (int32_t)setting_int(s, T_max_message_bytes),
        .max_decompressed_message_bytes = (int32_t)setting_int(s, T_max_decompressed_message_bytes),
        .segment_ms = setting_int(s, T_segment_ms),
        .segment_jitter_ms = clamp(setting_int(s, T_segment_jitter_ms), 0, INT32_MAX),
        .retention_ms = setting_int(s, T_retention_ms),
        .retention_bytes = setting_int(s, T_retention_bytes),
        .file_delete_delay_ms = clamp(setting_int(s, T_file_delete_delay_ms), 0, CENTURY_MS),
        .flush_messages = setting_int(s, T_flush_messages),
        .flush_ms = clamp(setting_int(s, T_flush_ms), 0, INT64_MAX),
        .delete_retention_ms = clamp(setting_int(s, T_delete_retention_ms), 0, CENTURY_MS),
        .min_compaction_lag_ms = setting_int(s, T_min_compaction_lag_ms),
        .max_compaction_lag_ms = setting_int(s, T_max_compaction_lag_ms),
        .timestamp_before_max_ms = setting_int(s, T_message_timestamp_before_max_ms),
        .timestamp_after_max_ms = setting_int(s, T_message_timestamp_after_max_ms),
        .min_cleanable_dirty_ratio = setting_double(s, T_min_cleanable_dirty_ratio),
        .append_time = slice_is(setting_str(s, T_message_timestamp_type), "LogAppendTime"),
        .preallocate = setting_bool(s, T_preallocate),
        .durable = setting_bool(s, T_log_durable),
        .restoring = is_being_restored(s),
    };
    if (!setting_is_null(s, T_internal_segment_bytes))
        out->segment_bytes = (int32_t)clamp(setting_int(s, T_internal_segment_bytes), 0, INT32_MAX);
    fill_cleanup_policy(s, out);
    fill_compression_settings(s, out);
    fill_tiering_settings(s, out);
}

/* One walk over the few settings that a topic has is faster than a search of the image for each field. */
static void read_log_config(const struct config *config, const struct image *image, struct slice topic,
                            struct log_config *out)
{
    struct config_entry own[ENTRIES_MAX];

    config_fill_log_config(settings_of_entries(config, own, collect_own_settings(image, topic, own)), out);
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
    /* A tiered topic is never compacted. The controller refuses that combination, but can't see a default
     * that comes from this broker's file. */
    out->cleanup_compact &= !out->tiered;
    /* Records can't be decoded once their schema is deleted. */
    if (slice_eq(topic, SLICE(REGISTRY_TOPIC)) && registry_is_enabled(config))
        out->cleanup_delete = false;
}

struct config_described *topic_describe_settings(const struct config *config, const struct image *image,
                                                 struct slice topic, struct arena *a, int *n)
{
    struct config_entry own[ENTRIES_MAX];

    return config_describe(config, CONFIG_TOPIC, false, own, collect_own_settings(image, topic, own), a, n);
}

struct slice topic_defaults_text(const struct config *config, struct arena *a)
{
    struct log_config c;

    config_fill_log_config(settings_of_entries(config, NULL, 0), &c);

    const char *compact = c.cleanup_compact ? "compact" : "";
    const char *comma = c.cleanup_compact && c.cleanup_delete ? "," : "";
    const char *delete = c.cleanup_delete ? "delete" : "";
    const char *text = arena_printf(
        a,
        "cleanup.policy=%s%s%s\nretention.ms=%lld\nretention.bytes=%lld\ndelete.retention.ms=%lld\n"
        "min.compaction.lag.ms=%lld\nmax.compaction.lag.ms=%lld\n",
        compact, comma, delete, (long long)max(c.retention_ms, -1), (long long)c.retention_bytes,
        (long long)c.delete_retention_ms, (long long)c.min_compaction_lag_ms,
        (long long)c.max_compaction_lag_ms);

    return SLICE(text);
}
