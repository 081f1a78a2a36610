/* Checks the changes that clients make to dynamic settings, with Kafka's rules and error codes. */
#include "base/reason.h"
#include "config/rows.h"
#include "config/topic_config.h"
#include "metadata/controller.h"
#include "metadata/kinds/tiers.h"
#include "metadata/topic_name.h"
#include "proto/restore_codes.h"
#include <limits.h>

static const char *resource_type_name(enum config_resource type)
{
    switch (type) {
    case CONFIG_TOPIC:
        return "topic";
    case CONFIG_GROUP:
        return "group";
    case CONFIG_BROKER:
        return "broker";
    default:
        return "client metrics";
    }
}

enum err config_check_resource(enum config_resource type, struct slice resource, char *why, size_t why_size)
{
    int64_t id;

    switch (type) {
    case CONFIG_TOPIC:
        return E_OK;
    case CONFIG_BROKER:
        if (resource.len > 0 && !slice_int(resource, 0, INT_MAX, &id))
            return error_because(E_INVALID_REQUEST, why, why_size,
                                 "A broker's name must be its number, or empty for all brokers");
        return E_OK;
    case CONFIG_CLIENT_METRICS:
        if (resource.len == 0)
            return error_because(E_INVALID_REQUEST, why, why_size,
                                 "A client metrics subscription must have a name");
        return E_OK;
    case CONFIG_GROUP:
        if (resource.len == 0)
            return error_because(E_INVALID_REQUEST, why, why_size, "The group's name is missing");
        return E_OK;
    case CONFIG_BROKER_LOGGER:
    case CONFIG_UNKNOWN:
        break;
    }
    return error_because(E_INVALID_REQUEST, why, why_size,
                         "The controller has no settings of resource type %d", type);
}

/* Returns why the setting `id` can't be changed to `n`, or NULL if it can, or if it is no number of threads.
 * As in Kafka, a number of threads may at most double or halve in one step. */
static const char *thread_count_error(const struct config *c, enum config_id id, int64_t n)
{
    static const enum config_id threads[] = {C_num_io_threads, C_num_network_threads, C_background_threads,
                                             C_num_recovery_threads_per_data_dir, C_log_cleaner_threads};

    for (size_t i = 0; i < sizeof(threads) / sizeof(threads[0]); i++) {
        if (threads[i] != id)
            continue;
        if (n < 1)
            return "it must be at least 1";
        if (n < config_int(c, id) / 2)
            return "it must be at least half of its current value";
        if (n > config_int(c, id) * 2 && id != C_log_cleaner_threads)
            return "it must be at most twice its current value";
    }
    return NULL;
}

static bool is_accepted(struct config_verdict verdict)
{
    return verdict.outcome == SETTING_USED || verdict.outcome == SETTING_IGNORED;
}

/* Checks a change of listener.name.<listener>.<setting>. */
static enum err check_listener_setting(const struct config *c, struct slice resource, struct slice name,
                                       struct slice value, struct arena *a, char *why, size_t why_size)
{
    struct slice listener;
    struct config_verdict verdict = config_judge_override(name, value, a);

    if (config_classify_override(name, &listener) == OWN_SECURITY && resource.len == 0)
        return error_because(E_INVALID_REQUEST, why, why_size, "%.*s can be changed for single brokers only",
                             STR(name));
    if (!is_accepted(verdict))
        return error_because(E_INVALID_REQUEST, why, why_size, "%.*s: %s", STR(name), verdict.why);
    if (!config_uses_listener(c, listener))
        return error_because(E_INVALID_REQUEST, why, why_size, "%.*s: there is no such listener", STR(name));
    return E_OK;
}

/* True for the settings of key stores and trust stores. */
static bool is_store_setting(enum config_id id)
{
    const char *name = config_row(id)->name;

    return id == C_ssl_key_password || strstr(name, "ssl.keystore.") || strstr(name, "ssl.truststore.");
}

/* Returns why `value` is invalid for this setting of brokers, or NULL if the value is valid. */
static const char *broker_value_fault(const struct config *c, enum config_id id, struct slice value,
                                      struct arena *a)
{
    const struct config_row *row = config_row(id);
    const struct config_verdict verdict = config_judge_change(row, value, a);
    int64_t n;

    if (!is_accepted(verdict))
        return verdict.why;
    if (row->type == CONFIG_INT && slice_int(slice_trim(value), INT_MIN, INT_MAX, &n))
        return thread_count_error(c, id, n);
    return NULL;
}

/* Checks a change of one broker's setting. An empty `resource` stands for all brokers. */
static enum err check_broker_setting(const struct config *c, struct slice resource, struct slice name,
                                     struct slice value, struct arena *a, char *why, size_t why_size)
{
    const enum config_id id = config_find(CONFIG_BROKER, name);
    struct slice listener;

    if (id == C_config_providers || config_has_reference(value))
        return error_because(
            E_INVALID_REQUEST, why, why_size,
            "%.*s: config providers and ${…} work only in the settings file, so that clients "
            "can't read the broker's files or environment",
            STR(name));
    if (config_classify_override(name, &listener) != OWN_NONE)
        return check_listener_setting(c, resource, name, value, a, why, why_size);
    if (id == CONFIG_COUNT)
        return E_OK; /* unknown settings are kept, as in Kafka */

    const struct config_row *row = config_row(id);

    if (!config_is_dynamic(id))
        return error_because(E_INVALID_REQUEST, why, why_size, "%s can't be changed while the broker runs",
                             row->name);
    if (is_store_setting(id))
        return error_because(E_INVALID_REQUEST, why, why_size,
                             "%s can be changed for single listeners only: use listener.name.LISTENER.%s",
                             row->name, row->name);
    if (row->update == CONFIG_PER_BROKER && resource.len == 0 && !config_is_throttle_rate(id))
        return error_because(E_INVALID_REQUEST, why, why_size, "%s can be changed for single brokers only",
                             row->name);
    if (resource.len > 0 && slice_starts_with(name, "balancer.") && id != C_balancer_bytes_per_second)
        return error_because(E_INVALID_REQUEST, why, why_size, "%s can be changed for all brokers only",
                             row->name);

    const char *fault = broker_value_fault(c, id, value, a);

    if (!fault)
        return E_OK;
    return error_because(E_INVALID_REQUEST, why, why_size, "Invalid value %s for %s: %s",
                         config_is_sensitive(CONFIG_BROKER, name) ? "[hidden]" : arena_str(a, value),
                         row->name, fault);
}

/* Returns the most bytes that a value of this setting may have. Values must be short, because a topic's
 * settings are parsed for each partition, and a group's for each heartbeat. Only padding would make an
 * ordinary value longer than SHORT_VALUE_MAX. */
static int value_bytes_max(enum config_id id)
{
    enum { SHORT_VALUE_MAX = 128 };

    if (id == G_errors_deadletterqueue_topic_name)
        return TOPIC_NAME_MAX;
    if (id == T_restore_point)
        return RESTORE_POINT_MAX;
    return SHORT_VALUE_MAX;
}

/* Checks a change of a setting of a topic, a group or a subscription to client metrics. */
static enum err check_non_broker_setting(enum config_resource type, struct slice name, struct slice value,
                                         struct arena *a, char *why, size_t why_size)
{
    const enum config_id id = config_find(type, name);
    const enum err bad = type == CONFIG_CLIENT_METRICS ? E_INVALID_REQUEST : E_INVALID_CONFIG;
    int64_t n;

    if (id == CONFIG_COUNT) /* in Kafka's words, which applications match */
        return error_because(bad, why, why_size, "Unknown %s config name: %s", resource_type_name(type),
                             arena_str(a, name));
    if (!value.p)
        return E_OK;

    const bool may_be_long = type == CONFIG_CLIENT_METRICS || config_row(id)->rules & THROTTLED;

    if (!may_be_long && value.len > (size_t)value_bytes_max(id))
        return error_because(bad, why, why_size, "The value of %s is longer than %d bytes",
                             config_row(id)->name, value_bytes_max(id));
    if (id == G_errors_deadletterqueue_topic_name && slice_is(slice_head(slice_trim(value), 2), "__"))
        return error_because(bad, why, why_size, "The name of a dead-letter topic must not begin with __");

    const struct config_verdict verdict = config_judge_change(config_row(id), value, a);

    if (is_accepted(verdict))
        return E_OK;

    /* Kafka has another error code for a subscription's interval.ms that is a number, but out of range. */
    const bool is_bad_interval = id == M_interval_ms && slice_int(slice_trim(value), INT_MIN, INT_MAX, &n);

    return error_because(is_bad_interval ? E_INVALID_REQUEST : E_INVALID_CONFIG, why, why_size,
                         "Invalid value %s for %s: %s", arena_str(a, value), config_row(id)->name,
                         verdict.why);
}

const char *config_why_ignored(enum config_resource type, struct slice name, struct slice value,
                               struct arena *a)
{
    enum config_id id = config_find(type, name);
    struct config_verdict verdict = {SETTING_USED, NULL};
    struct slice listener;

    if (id != CONFIG_COUNT && config_row(id)->idle)
        verdict = config_judge(config_row(id), value, a);
    else if (type == CONFIG_BROKER && config_classify_override(name, &listener) != OWN_NONE)
        verdict = config_judge_override(name, value, a);
    else if (type == CONFIG_BROKER && id == CONFIG_COUNT)
        return "there is no such setting";
    return verdict.outcome == SETTING_IGNORED ? verdict.why : NULL;
}

enum err config_check(const struct config *c, enum config_resource type, struct slice resource,
                      struct slice name, struct slice value, char *why, size_t why_size)
{
    struct arena a;
    enum err err = config_check_resource(type, resource, why, why_size);

    if (err)
        return err;
    /* A topic or a broker may delete any setting. For an unknown or read-only setting that changes
     * nothing. */
    if (!value.p && type != CONFIG_CLIENT_METRICS && type != CONFIG_GROUP)
        return E_OK;
    arena_init(&a, c->heap, SIZE_MAX);
    if (type == CONFIG_BROKER)
        err = check_broker_setting(c, resource, name, value, &a, why, why_size);
    else
        err = check_non_broker_setting(type, name, value, &a, why, why_size);
    arena_drop(&a);
    return err;
}

/* A group's setting `id` must lie between the broker's settings `min` and `max`. CONFIG_COUNT means no
 * limit. */
static const struct {
    enum config_id id, min, max;
} group_bounds[] = {
    {G_consumer_session_timeout_ms, C_group_consumer_min_session_timeout_ms,
     C_group_consumer_max_session_timeout_ms},
    {G_consumer_heartbeat_interval_ms, C_group_consumer_min_heartbeat_interval_ms,
     C_group_consumer_max_heartbeat_interval_ms},
    {G_consumer_assignment_interval_ms, C_group_consumer_min_assignment_interval_ms,
     C_group_consumer_max_assignment_interval_ms},
    {G_share_session_timeout_ms, C_group_share_min_session_timeout_ms, C_group_share_max_session_timeout_ms},
    {G_share_heartbeat_interval_ms, C_group_share_min_heartbeat_interval_ms,
     C_group_share_max_heartbeat_interval_ms},
    {G_share_assignment_interval_ms, C_group_share_min_assignment_interval_ms,
     C_group_share_max_assignment_interval_ms},
    {G_share_record_lock_duration_ms, C_group_share_min_record_lock_duration_ms,
     C_group_share_max_record_lock_duration_ms},
    {G_share_delivery_count_limit, C_group_share_min_delivery_count_limit,
     C_group_share_max_delivery_count_limit},
    {G_share_partition_max_record_locks, C_group_share_min_partition_max_record_locks,
     C_group_share_max_partition_max_record_locks},
    {G_streams_session_timeout_ms, C_group_streams_min_session_timeout_ms,
     C_group_streams_max_session_timeout_ms},
    {G_streams_heartbeat_interval_ms, C_group_streams_min_heartbeat_interval_ms,
     C_group_streams_max_heartbeat_interval_ms},
    {G_streams_assignment_interval_ms, C_group_streams_min_assignment_interval_ms,
     C_group_streams_max_assignment_interval_ms},
    {G_streams_num_standby_replicas, CONFIG_COUNT, C_group_streams_max_standby_replicas},
};

static enum err check_group(struct settings now, char *why, size_t why_size)
{
    /* Each session timeout must be longer than its heartbeat interval. */
    static const enum config_id beats[][2] = {
        {G_consumer_session_timeout_ms, G_consumer_heartbeat_interval_ms},
        {G_share_session_timeout_ms, G_share_heartbeat_interval_ms},
        {G_streams_session_timeout_ms, G_streams_heartbeat_interval_ms},
    };
    const struct config *c = now.config;

    for (size_t i = 0; i < sizeof(group_bounds) / sizeof(group_bounds[0]); i++) {
        const enum config_id min = group_bounds[i].min;
        const enum config_id max = group_bounds[i].max;
        int64_t v = setting_int(now, group_bounds[i].id);
        const char *name = config_row(group_bounds[i].id)->name;

        if (min != CONFIG_COUNT && v < config_int(c, min))
            return error_because(E_INVALID_CONFIG, why, why_size, "%s must be at least %s, which is %lld",
                                 name, config_row(min)->name, (long long)config_int(c, min));
        if (v > config_int(c, max))
            return error_because(E_INVALID_CONFIG, why, why_size, "%s must be at most %s, which is %lld",
                                 name, config_row(max)->name, (long long)config_int(c, max));
    }
    for (size_t i = 0; i < sizeof(beats) / sizeof(beats[0]); i++)
        if (setting_int(now, beats[i][0]) <= setting_int(now, beats[i][1]))
            return error_because(E_INVALID_CONFIG, why, why_size, "%s must be larger than %s",
                                 config_row(beats[i][0])->name, config_row(beats[i][1])->name);
    return E_OK;
}

/* ---- tiered storage, in Kafka's words; metadata/decide/tiers.c has the rules that need the metadata ---- */

/* Checks retention.UNIT (`total`), local.retention.UNIT (`local`) and remote.copy.lag.UNIT (`lag`) against
 * each other. `unit` is "ms" or "bytes", and -1 means no limit. */
static enum err check_tier_limits(const char *unit, long long total, long long local, long long lag,
                                  bool copy_disabled, char *why, size_t why_size)
{
    if (total >= 0 && local == -1)
        return error_because(E_INVALID_CONFIG, why, why_size,
                             "Invalid value -1 for configuration local.retention.%s: Value must not be -1 "
                             "as retention.%s value is set as %lld.",
                             unit, unit, total);
    if (total >= 0 && local > total)
        return error_because(E_INVALID_CONFIG, why, why_size,
                             "Invalid value %lld for configuration local.retention.%s: Value must not be "
                             "more than retention.%s property value: %lld",
                             local, unit, unit, total);
    if (local >= 0 && lag > local)
        return error_because(E_INVALID_CONFIG, why, why_size,
                             "Invalid value %lld for configuration remote.copy.lag.%s: Value must not "
                             "exceed local.retention.%s (effective value: %lld)",
                             lag, unit, unit, local);
    if (copy_disabled && local != total)
        return error_because(
            E_INVALID_CONFIG, why, why_size,
            "When `remote.log.copy.disable` is set to true, the `local.retention.%s` and `retention.%s` must "
            "be set to the identical value because there will be no more logs copied to the remote storage.",
            unit, unit);
    return E_OK;
}

static enum err check_tiered_topic(const struct config *c, struct slice topic, const struct log_config *s,
                                   char *why, size_t why_size)
{
    if (!config_has_bucket(c))
        return error_because(
            E_INVALID_CONFIG, why, why_size,
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote "
            "log storage. Set bucket.url on all nodes, also on the controllers.");
    if (topic_is_internal(topic) || slice_is(topic, REGISTRY_TOPIC))
        return error_because(E_INVALID_CONFIG, why, why_size, "An internal topic can't have tiered storage.");
    if (s->cleanup_compact)
        return error_because(E_INVALID_CONFIG, why, why_size, TIERED_POLICY_TEXT);

    const enum err err = check_tier_limits("bytes", s->retention_bytes, s->local_retention_bytes,
                                           s->copy_lag_bytes, s->copy_disabled, why, why_size);

    if (err)
        return err;
    return check_tier_limits("ms", s->retention_ms, s->local_retention_ms, s->copy_lag_ms, s->copy_disabled,
                             why, why_size);
}

/* ---- all settings of a resource together ---- */

static enum err check_topic(struct settings now, struct slice topic, char *why, size_t why_size)
{
    int64_t min = setting_int(now, T_min_compaction_lag_ms);
    int64_t max = setting_int(now, T_max_compaction_lag_ms);
    struct log_config settings;

    if (min > max)
        return error_because(E_INVALID_CONFIG, why, why_size,
                             "min.compaction.lag.ms (%lld) must not be above max.compaction.lag.ms (%lld)",
                             (long long)min, (long long)max);
    if (!setting_bool(now, T_remote_storage_enable))
        return E_OK;
    config_fill_log_config(now, &settings);
    return check_tiered_topic(now.config, topic, &settings, why, why_size);
}

/* Checks the rules between all of the broker's settings after the change. */
static enum err check_broker_settings_together(const struct config *c, struct slice resource,
                                               const struct slice *names, const struct slice *values, int n,
                                               char *why, size_t why_size)
{
    struct config *trial = config_with_change(c, resource, names, values, n);
    const bool ok = config_check_consistency(trial, why, why_size);

    config_drop(trial);
    return ok ? E_OK : E_INVALID_REQUEST;
}

enum err config_check_all(const struct config *c, enum config_resource type, struct slice resource,
                          const struct slice *names, const struct slice *values, int n, char *why,
                          size_t why_size)
{
    struct arena a;
    enum err err = config_check_resource(type, resource, why, why_size);

    if (err)
        return err;
    arena_init(&a, c->heap, SIZE_MAX);

    struct config_entry *now = arena_array(&a, struct config_entry, n + 1);

    for (int i = 0; i < n; i++)
        now[i] = (struct config_entry){.name = names[i], .value = values[i]};
    if (type == CONFIG_TOPIC)
        err = check_topic(settings_of_entries(c, now, n), resource, why, why_size);
    else if (type == CONFIG_GROUP)
        err = check_group(settings_of_entries(c, now, n), why, why_size);
    else if (type == CONFIG_BROKER)
        err = check_broker_settings_together(c, resource, names, values, n, why, why_size);
    arena_drop(&a);
    return err;
}
