/* Other settings than the scenario needs: those of topics, drawn from the product's table, and those with which a broker restarts. */
#include "base/text/text.h"
#include "tests/sim/tally.h"
#include "world.h"

enum { LARGE = 100000000 /* so many bytes or milliseconds are never reached */ };

/* ---- topics ---- */

enum setting_use {
    ANY_TIME,
    ONLY_LARGE,   /* a small value deletes records */
    BARS_WRITERS, /* or changes the bytes of their segments, so it is set when they have ended */
    NOT_DRAWN     /* the history has to know it */
};

/* A new setting is drawn at any time until it is named here. */
static enum setting_use find_use(enum config_id id)
{
    static const uint8_t uses[CONFIG_COUNT] = {[T_retention_ms] = ONLY_LARGE,
                                               [T_retention_bytes] = ONLY_LARGE,
                                               [T_compression_type] = BARS_WRITERS,
                                               [T_confluent_key_schema_validation] = BARS_WRITERS,
                                               [T_confluent_value_schema_validation] = BARS_WRITERS,
                                               [T_max_decompressed_message_bytes] = BARS_WRITERS,
                                               [T_max_message_bytes] = BARS_WRITERS,
                                               [T_message_timestamp_after_max_ms] = BARS_WRITERS,
                                               [T_message_timestamp_before_max_ms] = BARS_WRITERS,
                                               [T_message_timestamp_type] = BARS_WRITERS,
                                               [T_min_insync_replicas] = BARS_WRITERS,
                                               [T_preallocate] = BARS_WRITERS,
                                               [T_internal_segment_bytes] = BARS_WRITERS,
                                               [T_cleanup_policy] = NOT_DRAWN,
                                               [T_deletion_protection_enable] = NOT_DRAWN,
                                               [T_log_durable] = NOT_DRAWN,
                                               [T_remote_log_delete_on_disable] = NOT_DRAWN,
                                               [T_remote_storage_enable] = NOT_DRAWN,
                                               [T_unclean_leader_election_enable] = NOT_DRAWN};
    const struct config_row *row = config_row(id);

    return row->resource != CONFIG_TOPIC || row->is_internal ? NOT_DRAWN : uses[id];
}

static const char *draw_word(struct bucket_client *c, const char *words)
{
    struct slice rest = SLICE(words), word, drawn = rest;

    for (int n = 1; slice_cut(&rest, ',', &word); n++)
        drawn = client_below(c, n) ? drawn : word;
    return arena_str(&c->history->arena, drawn);
}

/* The controller may still refuse it, because of the topic's other settings. */
static const char *draw_value(struct bucket_client *c, enum config_id id)
{
    const struct config_row *row = config_row(id);
    const int64_t numbers[] = {-1,
                               LARGE,
                               5 * LARGE,
                               row->type == CONFIG_LONG ? INT64_MAX : INT32_MAX,
                               -2,
                               0,
                               1,
                               client_below(c, 100),
                               client_below(c, 3000)};
    const int64_t n = numbers[client_below(c, find_use(id) == ONLY_LARGE ? 4 : sizeof(numbers) / sizeof(n))];

    if (row->type == CONFIG_BOOLEAN || row->type == CONFIG_LIST || row->words)
        return draw_word(c, row->words ?: row->type == CONFIG_LIST ? "*,0:1" : "false,true");
    return arena_printf(&c->history->arena, "%" PRId64,
                        (double)n < row->min   ? (int64_t)row->min
                        : (double)n > row->max ? (int64_t)row->max
                                               : n);
}

static void alter(struct bucket_client *c, int topic, const struct config_entry *entries, int n)
{
    for (int i = 0; i < history_partitions(topic); i++)
        c->history->current[topic][i]->has_other_settings = true;
    tally_add(TALLY_bucket_settings_of_topics, client_alter_topic(c, topic, entries, n));
}

static void draw_setting(struct bucket_client *c, int topic, enum config_id id)
{
    const char *value = draw_value(c, id);

    alter(c, topic, &(struct config_entry){SLICE(config_row(id)->name), SLICE(value)}, 1);
}

/* Half of the draws go to the settings that decide what the bucket has. */
void client_draw_setting(struct bucket_client *c, int topic)
{
    static const enum config_id favorites[] = {T_backup_enable, T_local_retention_bytes,
                                               T_local_retention_ms};
    const struct config_entry read_only[] = {{SLICE("remote.log.copy.disable"), SLICE("true")},
                                             {SLICE("local.retention.bytes"), SLICE("-2")},
                                             {SLICE("local.retention.ms"), SLICE("-2")}};
    enum config_id id = client_below(c, 2) ? favorites[client_below(c, 3)] : T_restore_point;

    while (find_use(id) > ONLY_LARGE || (topic == TRIMMED && id == T_retention_bytes))
        id = (enum config_id)client_below(c, CONFIG_COUNT);
    if (id == T_remote_log_copy_disable)
        alter(c, topic, read_only, 3);
    else
        draw_setting(c, topic, id);
}

void client_bar_writers(struct bucket_client *c)
{
    for (int topic = 0; topic < ALL_TOPICS; topic++)
        for (enum config_id id = 0; id < CONFIG_COUNT && c->history->current[topic][0]; id++)
            if (find_use(id) == BARS_WRITERS && client_below(c, 3) == 0)
                draw_setting(c, topic, id);
    c->history->bars_writers = true;
}

static bool remove_settings(struct bucket_client *c, int topic, enum setting_use first)
{
    struct config_entry removed[CONFIG_COUNT];
    int n = 0;

    for (enum config_id id = 0; id < CONFIG_COUNT; id++)
        if (find_use(id) >= first && find_use(id) <= BARS_WRITERS)
            removed[n++] = (struct config_entry){.name = SLICE(config_row(id)->name)};
    return client_alter_topic(c, topic, removed, n);
}

/* A topic whose other settings contradict the brokers' new defaults takes no change until those settings go too. */
void client_admit_writers(struct bucket_client *c, int topic)
{
    while (!remove_settings(c, topic, BARS_WRITERS) &&
           !(c->last_error == err_wire(E_INVALID_CONFIG) && remove_settings(c, topic, ANY_TIME)))
        client_sleep(c, 300);
    caller_sleep(&c->caller, NS_PER_S); /* until the leaders know */
}

/* ---- brokers ---- */

static void set(struct bucket_world *w, int node, const char *setting)
{
    history_tell(w->history, "", "SETTING of node %d: %s", node, setting);
    weir_node_set(w->nodes[node], setting);
}

/* With 200000000, a topic whose local retention is 500000000 breaks a rule that it has obeyed so far. */
void bucket_settings_draw_defaults(struct bucket_world *w, int node)
{
    static const char *const settings[] = {
        "log.retention.ms=200000000",    "log.retention.ms=-1",
        "log.retention.bytes=200000000", "log.retention.bytes=-1",
        "log.local.retention.ms=1",      "log.local.retention.ms=100000000",
        "log.segment.bytes=1048576",     "log.cleaner.min.compaction.lag.ms=1000",
        "bucket.cache.bytes=0",          "remote.log.reader.threads=1"};

    set(w, node, settings[bucket_world_below(w, sizeof(settings) / sizeof(settings[0]))]);
    tally_add(TALLY_bucket_starts_with_other_defaults, 1);
}

void bucket_settings_forget_bucket(struct bucket_world *w, int node)
{
    /* If the backup is off for backup.retention.ms, all points expire, as they should. */
    set(w, node,
        w->retention_ms == LONG_RETENTION_MS && bucket_world_below(w, 2) ? "backup.interval.ms=0"
                                                                         : "bucket.url=");
    tally_add(TALLY_bucket_starts_without_the_bucket, 1);
}

void bucket_settings_recall_bucket(struct bucket_world *w, int node)
{
    set(w, node, "bucket.url=s3://" S3_SERVER_BUCKET);
    set(w, node, arena_printf(&w->history->arena, "backup.interval.ms=%" PRId64, w->interval_ms));
}
