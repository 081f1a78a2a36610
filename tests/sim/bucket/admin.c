/* The administrator creates and deletes topics, deletes records, turns tiering on and off, and moves replicas. */
#include "clients.h"
#include "proto/schema/AlterTier.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/sim/tally.h"

enum { REPLICAS = 3, OPERATION_SET = 0, OPERATION_DELETE = 1, TIERING_LEVEL = 2 };

void client_allow_tiering(struct bucket_client *c)
{
    for (;; client_sleep(c, 300)) {
        const void *in =
            WIRE_BUILD(&c->caller.ask, UpdateFeatures, .feature = "weir.version", .level = TIERING_LEVEL);
        const struct UpdateFeaturesResponse *out = client_ask_any(c, 2, in);

        if (out && !(c->last_error = out->error_code))
            return;
    }
}

static void create_topic(struct bucket_client *c, int topic)
{
    struct bucket_history *h = c->history;
    struct arena *a = &h->arena;
    const char *settings = topic == RISKY  ? "min.insync.replicas=1,unclean.leader.election.enable=true"
                           : topic == LONE ? "min.insync.replicas=1"
                                           : "min.insync.replicas=2";
    const int local_bytes = c->all->local_bytes;

    if (topic == KEYED || (topic == COPIED && h->compacts_copies))
        settings = "cleanup.policy=compact";
    else if (c->all->tiers && (topic != SWITCHED || client_below(c, 2)))
        settings =
            arena_printf(a, "%s,remote.storage.enable=true,local.retention.bytes=%d,local.retention.ms=%d",
                         settings, local_bytes, client_below(c, 2) ? -2 : 1000);
    if (topic == TRIMMED)
        settings = arena_printf(a, "%s,retention.bytes=%" PRId64, settings, h->retention_bytes);
    if (topic < TOPICS)
        settings = arena_printf(a, "%s,internal.segment.bytes=%d", settings, 400 + client_below(c, 1500));
    caller_create_topic(&c->caller, history_topic_name(topic), history_partitions(topic),
                        topic == RISKY  ? 2
                        : topic == LONE ? 1
                                        : REPLICAS,
                        settings);
    while (!h->current[topic][0])
        client_sleep(c, 50);
    history_tell(h, h->current[topic][0]->name, "created with %s", settings);
}

/* By its id, so that a late request can't delete the next topic of that name. */
void client_delete_topic(struct bucket_client *c, const struct known_log *log)
{
    for (; log->deleted_ns == NEVER; client_sleep(c, 200))
        (void)client_ask_any(
            c, 6,
            WIRE_BUILD(&c->caller.ask, DeleteTopics, .topic_id = log->id, .timeout_ms = CLIENT_TIMEOUT_MS));
}

static void delete_records(struct bucket_client *c, struct known_log *log)
{
    const int64_t offset = client_below(c, 8) ? client_below(c, log->offsets.n + 1) : log->offsets.n;
    const void *in = WIRE_BUILD(&c->caller.ask, DeleteRecords, .topic = history_topic_name(log->topic),
                                .partition = log->index, .before = offset, .timeout_ms = CLIENT_TIMEOUT_MS);

    log->deletable_below = max(log->deletable_below, offset);
    history_tell(c->history, log->name, "DeleteRecords below %" PRId64, offset);
    const struct DeleteRecordsResponse *out = client_request(c, client_target(log).node, 2, in);

    if (!out || out->topics.v[0].partitions.v[0].error_code)
        return;
    history_tell(c->history, log->name, "DeleteRecords is acknowledged");
    /* Otherwise only checkpoints have the start, as in Kafka, and a crash of all replicas may undo it. */
    if (log->tier_end > 0)
        log->deleted_below = max(log->deleted_below, offset);
    tally_add(TALLY_bucket_deletions_of_tiered_records, offset < log->tier_end);
}

bool client_alter_topic(struct bucket_client *c, int topic, const struct config_entry *entries, int n)
{
    struct IncrementalAlterConfigsRequest *in = caller_in(&c->caller, API_IncrementalAlterConfigs);
    struct arena *a = &c->caller.ask.arena;
    const char *text = "";

    PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = CONFIG_TOPIC;
    in->resources.v[0].resource_name = SLICE(history_topic_name(topic));
    PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterableConfig, in->resources.v[0].configs, n);
    for (int i = 0; i < n; i++) {
        const struct config_entry e = entries[i];

        in->resources.v[0].configs.v[i].name = e.name;
        in->resources.v[0].configs.v[i].config_operation = e.value.p ? OPERATION_SET : OPERATION_DELETE;
        in->resources.v[0].configs.v[i].value = e.value;
        text = arena_printf(a, "%s %.*s=%.*s", text, STR(e.name), (int)e.value.len,
                            e.value.p ?: (const uint8_t *)"");
    }
    history_tell(c->history, "", "SETTING of %s:%s", history_topic_name(topic), text);
    const struct IncrementalAlterConfigsResponse *out = client_ask_any(c, 1, in);

    return out && !(c->last_error = out->responses.v[0].error_code);
}

/* Kafka's three states: on, read-only, and off with the tiered records deleted. */
static void switch_tiering(struct bucket_client *c, const struct known_log *log)
{
    static const char *const names[] = {"remote.storage.enable", "remote.log.copy.disable",
                                        "remote.log.delete.on.disable", "local.retention.bytes",
                                        "local.retention.ms"};
    enum { NAMES = sizeof(names) / sizeof(names[0]) };
    static const char *const states[][NAMES] = {{"true", "false", "false", "1", "-2"},
                                                {"true", "true", "false", "-2", "-2"},
                                                {"false", "false", "true", "-2", "-2"}};
    const char *const *values = states[client_below(c, 2) ? 0 : 1 + client_below(c, 2)];
    struct config_entry entries[NAMES];

    for (int i = 0; i < NAMES; i++)
        entries[i] = (struct config_entry){SLICE(names[i]), SLICE(values[i])};
    (void)client_alter_topic(c, log->topic, entries, NAMES);
}

static void move_replicas(struct bucket_client *c, const struct known_log *log)
{
    int32_t replicas[REPLICAS] = {1 + client_below(c, c->all->nodes)};

    for (int i = 1; i < REPLICAS; i++)
        replicas[i] = 1 + replicas[i - 1] % c->all->nodes;
    const void *in =
        WIRE_BUILD(&c->caller.ask, AlterPartitionReassignments, .topic = history_topic_name(log->topic),
                   .partition = log->index, .brokers = {replicas, REPLICAS});

    history_tell(c->history, log->name, "moves to %d, %d and %d", replicas[0], replicas[1], replicas[2]);
    tally_add(TALLY_bucket_moves_of_tiered_partitions, client_ask_any(c, -1, in) && log->tier_end > 0);
}

/* Plays a leader's request that was stuck on its way. By chance, that is too rare. */
static void repeat_upload(struct bucket_client *c, const struct known_log *log)
{
    struct past_upload upload = log->uploads.v[client_below(c, log->uploads.n)];
    struct AlterTierRequest *in = caller_in(&c->caller, API_AlterTier);

    in->broker_id = upload.leader;
    in->changes.v = &upload.change;
    in->changes.n = 1;
    history_tell(c->history, log->name, "the request to tier up to %" PRId64 " comes again",
                 upload.change.end);
    (void)client_ask_any(c, -1, in);
}

static void set_up(struct bucket_client *c)
{
    struct bucket_clients *all = c->all;

    if (all->tiers)
        client_allow_tiering(c);
    for (int topic = 0; topic < ALL_TOPICS; topic++) {
        struct known_log **log = c->history->current[topic];

        if (!(all->topics & TOPIC_BIT(topic)))
            continue;
        create_topic(c, topic);
        if (topic >= TOPICS)
            bucket_client_start(all, (*log)->name, client_write_batches, log);
    }
    for (int i = 0; all->draws_settings && i < 3 * ALL_TOPICS; i++)
        if (all->topics & TOPIC_BIT(i % ALL_TOPICS))
            client_draw_setting(c, i % ALL_TOPICS);
    if (all->topics & TOPIC_BIT(MADE)) {
        (void)caller_coordinator(&c->caller, 1, "first"); /* creates the internal topic */
        bucket_client_start(all, "first", client_write_transactions, NULL);
        bucket_client_start(all, "second", client_write_transactions, NULL);
        if (all->topics & TOPIC_BIT(LONE))
            bucket_client_start(all, "careless", client_involve_lone_topic, NULL);
    }
    if (all->topics & TOPIC_BIT(COPIED)) {
        (void)caller_coordinator(&c->caller, 0, COPIER_GROUP);
        bucket_client_start(all, "copier", client_copy, NULL);
    }
    for (int i = 0; i < (all->tiers ? 2 : 0); i++)
        bucket_client_start(all, "reader", client_read_at_random, NULL);
    all->have_begun = true;
}

void client_administer(struct bucket_client *c)
{
    struct bucket_history *h = c->history;

    for (set_up(c); !c->all->must_end; client_sleep(c, 800)) {
        const int topic = client_below(c, ALL_TOPICS);
        struct known_log *log = h->current[topic][client_below(c, history_partitions(topic))];

        if (log && log->uploads.n > 0 && client_below(c, 4) == 0)
            repeat_upload(c, log);
        if (log && c->all->draws_settings)
            client_draw_setting(c, topic);
        if (!log || topic == RISKY || topic == LONE)
            continue;
        if (c->all->moves_replicas && client_below(c, 3) == 0)
            move_replicas(c, log);
        else if (topic == TRIMMED)
            delete_records(c, log);
        else if (topic == SWITCHED && c->all->tiers)
            switch_tiering(c, log);
        else if (topic == RECREATED && h->logs.n < LOGS_MAX && client_below(c, 3) == 0) {
            tally_add(TALLY_bucket_tiered_topics_deleted, log->tier_end > 0);
            client_delete_topic(c, log);
            create_topic(c, topic);
        }
    }
}
