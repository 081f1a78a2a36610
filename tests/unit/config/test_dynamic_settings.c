/* Each setting of config.def that a client can change reaches a node that runs. The node does some work, the setting is changed, and the
 * node does that work again, with the same partitions, groups and members. Code that has kept the old value doesn't read the new one.
 * A new row is tested by itself. If only some kind of work needs it, add that to WORK. */
#include "config/rows.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/GetTelemetrySubscriptions.h"
#include "proto/schema/Scrub.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "proto/schema/StreamsGroupHeartbeat.h"
#include "proto/scrub_codes.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/unit/broker/services/share/share_world.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include "tests/unit/config/setting_reads.h"
#include "tests/unit/config/settings_world.h"

struct world {
    struct share_world share;
    struct node_world *node;
    struct weir_node *other;  /* broker 2; may be NULL */
    struct s3_server *server; /* may be NULL */
    int round;                /* 0 before the change, 1 after it */
    int32_t member_epoch;
};

/* ---- logs ---- */

static void produce(struct world *w)
{
    share_produce(&w->share, 0, 1);
}

static void produce_in_transaction(struct world *w)
{
    (void)node_produce(w->node, "t", 0,
                       &(struct node_batch){.producer_id = 7, .n = 1, .transactional_id = "x"});
}

static void make_compacted(struct world *w)
{
    share_set_for_topic(&w->share, "cleanup.policy", "compact");
    share_set_for_topic(&w->share, "segment.ms", "1");
}

static void fill_segments(struct world *w)
{
    for (int i = 0; i < 4; i++) {
        produce(w);
        node_run(w->node, 10);
    }
}

static void scrub(struct world *w)
{
    struct ScrubRequest *in = node_in(w->node, 0, API_Scrub);

    in->action = SCRUB_START;
    in->topic = SLICE("t");
    (void)node_request(w->node, 0, -1, in);
}

/* Before the change, the topic "t" must stay, because the change is made to it. */
static void delete_topic(struct world *w)
{
    if (w->round > 0)
        (void)node_request(w->node, 0, -1, WIRE_BUILD(&w->node->requests[0], DeleteTopics, .topic = "t"));
}

static void add_directory(struct world *w)
{
    node_world_stop(w->node);
    weir_node_dir(w->node->whole, "/data/1", 0x20);
    weir_node_set(w->node->whole, "log.dirs=/data/0,/data/1");
    node_world_start(w->node);
}

static void move_to_other_directory(struct world *w)
{
    struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic topic = {.name = SLICE("t"),
                                                                       .partitions = {&(int32_t){0}, 1}};
    struct AlterReplicaLogDirsRequest_AlterReplicaLogDir dir = {
        .path = SLICE(w->round ? "/data/0" : "/data/1"), .topics = {&topic, 1}};
    struct AlterReplicaLogDirsRequest *in;

    produce(w);
    in = node_in(w->node, 0, API_AlterReplicaLogDirs);
    in->dirs.v = &dir;
    in->dirs.n = 1;
    (void)node_request(w->node, 0, -1, in);
}

static void set_records_aside(struct world *w)
{
    char id[UUID_TEXT_LEN + 1], path[200];

    uuid_text(w->share.topic, id);
    snprintf(path, sizeof(path), "/data/0/weir-set-aside.committed.%lld.%s.t-0.%020d.log",
             (long long)io_wall_ms(w->node->client), id, 0);
    node_world_stop(w->node);
    CHECK_OK(sim_file_put(w->node->sim, 1, path, "x", 1));
    node_world_start(w->node);
    produce(w);
}

static void await_periodic_work(struct world *w)
{
    node_run(w->node, 5000);
}

static void produce_and_await_periodic_work(struct world *w)
{
    produce(w);
    await_periodic_work(w);
}

/* ---- replication ---- */

static void reassign(struct world *w, int32_t *brokers, int n)
{
    (void)node_request(w->node, 0, -1,
                       WIRE_BUILD(&w->node->requests[0], AlterPartitionReassignments, .topic = "t",
                                  .brokers = {brokers, n}));
    node_run(w->node, 2000);
}

static void replicate(struct world *w)
{
    w->other = node_add_broker(w->node);
    fill_segments(w);
    reassign(w, (int32_t[]){1, 2}, 2);
}

static void begin_balancing(struct world *w)
{
    replicate(w);
    CHECK_EQ(node_alter(w->node, 0, CONFIG_BROKER, "", "balancer.initial.mode", "propose"), 0);
}

static void move_away_and_back(struct world *w)
{
    reassign(w, (int32_t[]){2}, 1);
    share_set_for_topic(&w->share, "follower.replication.throttled.replicas", "*");
    reassign(w, (int32_t[]){1}, 1);
}

static void damage_and_scrub(struct world *w)
{
    CHECK_OK(sim_file_flip(w->node->sim, 1, "/data/0/t-0/00000000000000000000.log", 100, 1));
    scrub(w);
    await_periodic_work(w);
}

/* The log loses its manifest and the segment of offset 1, and the replica to compare it with can't be reached. */
static void make_unverified(struct world *w)
{
    make_compacted(w);
    share_set_for_topic(&w->share, "min.compaction.lag.ms", "86400000");
    replicate(w);
    weir_node_stop(w->other);
    CHECK(sim_run(w->node->sim, weir_node_over, w->other, 60 * NS_PER_S));
    node_world_stop(w->node);
    weir_node_remove_files(w->node->whole, "weir-manifest");
    weir_node_remove_files(w->node->whole, "/t-0/00000000000000000001.");
    weir_node_remove_files(w->other, "weir-manifest");
    sim_partition_port(w->node->sim, 1, 2, WEIR_NODE_PORT);
    node_world_start(w->node);
    weir_node_start(w->other);
    node_run(w->node, 1000);
}

static void consume(struct world *w)
{
    (void)node_request(w->node, 0, 12, node_fetch_in(w->node, 0, "t", 0, 1, 0, 0));
}

/* ---- the bucket ---- */

static void add_bucket(struct world *w)
{
    static const char *const SETTINGS[] = {S3_SERVER_SETTINGS, "backup.interval.ms=1000",
                                           "remote.log.manager.task.interval.ms=100",
                                           "log.retention.check.interval.ms=100"};

    w->server = s3_server_new(w->node->sim);
    node_world_stop(w->node);
    for (size_t i = 0; i < sizeof(SETTINGS) / sizeof(*SETTINGS); i++)
        weir_node_set(w->node->whole, SETTINGS[i]);
    node_world_start(w->node);
    produce(w);
}

static void produce_for_the_backup(struct world *w)
{
    produce(w);
    await_periodic_work(w);
}

static void make_tiered(struct world *w)
{
    add_bucket(w);
    (void)node_request(
        w->node, 0, 2,
        WIRE_BUILD(&w->node->requests[0], UpdateFeatures, .feature = "weir.version", .level = 2));
    share_set_for_topic(&w->share, "remote.storage.enable", "true");
    share_set_for_topic(&w->share, "message.timestamp.type", "LogAppendTime");
    share_set_for_topic(&w->share, "retention.ms", "-1");
    share_set_for_topic(&w->share, "local.retention.ms", "1");
}

static void tier_and_read(struct world *w)
{
    produce(w);
    await_periodic_work(w);
    (void)node_request(w->node, 0, 12, node_fetch_in(w->node, 0, "t", 0, 1 + w->round, 0, 0));
    (void)node_offset(w->node, "t", 0, 0);
}

static void try_to_end_tiering(struct world *w)
{
    CHECK(node_alter(w->node, 0, CONFIG_TOPIC, "t", "remote.storage.enable", "false") != 0);
}

static void ask_for_restore(struct world *w)
{
    (void)node_request(w->node, 0, -1, node_in(w->node, 0, API_RestoreMetadata));
}

/* ---- groups ---- */

static void load_coordinator(struct world *w)
{
    struct FindCoordinatorRequest *in = node_in(w->node, 0, API_FindCoordinator);

    in->coordinator_keys.v = &w->share.group;
    in->coordinator_keys.n = 1;
    (void)node_request(w->node, 0, -1, in);
    node_run(w->node, 500);
}

/* The member joins with its first heartbeat, which has these fields too. */
#define SEND_HEARTBEAT(w, Api, ...)                                                                          \
    do {                                                                                                     \
        struct Api##Request *in = node_in((w)->node, 0, API_##Api);                                          \
        const struct Api##Request first = {__VA_ARGS__};                                                     \
        const struct Api##Response *out;                                                                     \
                                                                                                             \
        if ((w)->round == 0)                                                                                 \
            *in = first;                                                                                     \
        in->group_id = (w)->share.group;                                                                     \
        in->member_id = SLICE("m");                                                                          \
        in->member_epoch = (w)->member_epoch;                                                                \
        out = node_request((w)->node, 0, -1, in);                                                            \
        CHECK_EQ(out->error_code, 0);                                                                        \
        (w)->member_epoch = out->member_epoch;                                                               \
    } while (0)

static void heartbeat_as_consumer(struct world *w)
{
    struct slice topic = SLICE("t");

    SEND_HEARTBEAT(w, ConsumerGroupHeartbeat, .rebalance_timeout_ms = 9000,
                   .subscribed_topic_names = {&topic, 1});
}

static void heartbeat_as_streams(struct world *w)
{
    struct slice topic = SLICE("t");
    struct StreamsGroupHeartbeatRequest_Subtopology part = {.subtopology_id = SLICE("0"),
                                                            .source_topics = {&topic, 1}};
    struct StreamsGroupHeartbeatRequest_Topology topology = {.subtopologies = {&part, 1}};

    SEND_HEARTBEAT(w, StreamsGroupHeartbeat, .rebalance_timeout_ms = 9000, .process_id = SLICE("p"),
                   .topology = &topology);
}

static void consume_from_queue(struct world *w)
{
    struct slice topic = SLICE("t");

    SEND_HEARTBEAT(w, ShareGroupHeartbeat, .subscribed_topic_names = {&topic, 1});
    (void)share_fetch_next(&w->share, 1);
}

static void name_missing_queue(struct world *w)
{
    share_set(&w->share, "errors.deadletterqueue.topic.name", "dlq.t");
}

static void create_queue(struct world *w)
{
    name_missing_queue(w);
    CHECK_EQ(node_topic(w->node, "dlq.t", 1,
                        &(struct node_setting){"errors.deadletterqueue.group.enable", "true"}, 1),
             0);
}

static void reject_record(struct world *w)
{
    produce(w);
    (void)share_fetch_next(&w->share, 1);
    CHECK_EQ(share_ack(&w->share, 1, w->round, w->round, ACK_REJECT), 0);
    await_periodic_work(w);
}

/* ---- clients ---- */

static void subscribe_to_metrics(struct world *w)
{
    CHECK_EQ(node_alter(w->node, 0, CONFIG_CLIENT_METRICS, "g", "metrics", "*"), 0);
}

static void get_subscription(struct world *w)
{
    struct GetTelemetrySubscriptionsRequest *in = node_in(w->node, 0, API_GetTelemetrySubscriptions);

    in->client_instance_id = w->share.topic;
    (void)node_request(w->node, 0, -1, in);
}

static void secure(struct world *w)
{
    node_add_secure_listener(w->node);
}

/* ---- the test ---- */

#define ONE_COORDINATOR "offsets.topic.num.partitions=1"

/* The first row that fits a setting counts. */
static const struct work {
    const char *part;                 /* of the setting's id in config.def */
    void (*prepare)(struct world *w); /* may be NULL */
    void (*run)(struct world *w);
    const char *setting; /* for the node's file; may be NULL */
} WORK[] = {
    {"M_", subscribe_to_metrics, get_subscription, "metrics.listener=:9404"},
    {"G_consumer_", load_coordinator, heartbeat_as_consumer, ONE_COORDINATOR},
    {"G_share_", load_coordinator, consume_from_queue, ONE_COORDINATOR},
    {"G_streams_", load_coordinator, heartbeat_as_streams, ONE_COORDINATOR},
    {"C_errors_deadletterqueue_", name_missing_queue, reject_record, NULL},
    {"_deadletterqueue_", create_queue, reject_record, NULL},
    {"C_client_rack_", NULL, consume, NULL},
    {"C_ssl_", secure, produce, NULL},
    {"C_sasl_", secure, produce, NULL},
    {"C_transaction_", NULL, produce_in_transaction, NULL},
    {"C_log_cleaner_", make_compacted, fill_segments, NULL},
    {"C_log_scrub_", produce, scrub, NULL},
    {"C_log_repair_", replicate, damage_and_scrub, NULL},
    {"C_log_verification_", make_unverified, consume, NULL},
    {"C_log_set_aside_", set_records_aside, await_periodic_work, NULL},
    {"C_backup_throttled_", add_bucket, produce_for_the_backup, NULL},
    {"_backup_", add_bucket, await_periodic_work, NULL},
    {"C_remote_", make_tiered, tier_and_read, NULL},
    {"_delete_on_disable", make_tiered, try_to_end_tiering, NULL},
    {"_balancer_", begin_balancing, await_periodic_work, "balancer.interval.ms=1000"},
    {"_flood_", NULL, produce_and_await_periodic_work, NULL},
    {"C_restore_", NULL, ask_for_restore, NULL},
    {"_alter_log_dirs_", add_directory, move_to_other_directory, NULL},
    {"_deletion_protection_", NULL, delete_topic, NULL},
    {"_throttled_rate", replicate, move_away_and_back, NULL},
    {"C_num_replica_fetchers", replicate, move_away_and_back, NULL},
    {"_leader_election_", replicate, move_away_and_back, NULL},
    {"_min_insync_", replicate, produce, "min.insync.replicas=2"},
    {"_gzip_", NULL, produce, "compression.type=gzip"},
    {"_lz4_", NULL, produce, "compression.type=lz4"},
    {"_zstd_", NULL, produce, "compression.type=zstd"},
    {"", NULL, produce, NULL},
};

static const struct setting {
    enum config_id id;
    const char *id_text;
} DYNAMIC[] = {
#define IF_READ_ONLY(id)
#define IF_DYNAMIC(id)                                          {id, #id},
#define IF_PER_BROKER                                           IF_DYNAMIC
#define IF_CLUSTER_WIDE                                         IF_DYNAMIC
#define BROKER(id, name, type, preset, importance, update, ...) IF_##update(C_##id)
#define TOPIC(id, ...)                                          IF_DYNAMIC(T_##id)
#define GROUP(id, ...)                                          IF_DYNAMIC(G_##id)
#define METRICS(id, ...)                                        IF_DYNAMIC(M_##id)
#include "config/config.def"
};

/* Where it can, it sets the value that is in force, so that the work goes on as before. */
static int16_t change(struct world *w, enum config_id id)
{
    const struct config_row *row = config_row(id);
    const char *value = w->node->whole->config->shown[id];
    const char *resource = row->resource == CONFIG_TOPIC      ? "t"
                           : row->resource != CONFIG_BROKER   ? "g"
                           : row->update == CONFIG_PER_BROKER ? "1"
                                                              : "";
    const bool of_listener =
        config_is_security(SLICE(row->name)) && id != C_sasl_mechanism_inter_broker_protocol;
    char name[100];

    snprintf(name, sizeof(name), "%s%s", of_listener ? "listener.name.secure." : "", row->name);
    if (!value)
        value = row->type == CONFIG_INT || row->type == CONFIG_LONG ? "100000000" : "";
    return node_alter(w->node, 0, row->resource, resource, name, value);
}

static void check_change_is_read(const struct setting *setting)
{
    const bool is_refused = config_at_start_only(setting->id) || setting->id == C_config_providers;
    const struct work *work = WORK;
    struct world w = {0};

    while (!strstr(setting->id_text, work->part))
        work++;
    w.share = share_world_new(1, work->setting, 0);
    w.node = w.share.node;
    if (work->prepare)
        work->prepare(&w);
    work->run(&w);
    node_run(w.node, 200);
    w.round++;
    setting_reads_begin(w.node->whole, setting->id);
    if ((change(&w, setting->id) != 0) != is_refused)
        test_fail(__FILE__, __LINE__, "the change of %s was %s", setting->id_text,
                  is_refused ? "accepted" : "refused");
    work->run(&w);
    node_run(w.node, 500);
    if (setting_reads_end() == 0 && !is_refused)
        test_fail(__FILE__, __LINE__, "the node hasn't read %s since its change", setting->id_text);
    node_world_stop(w.node);
    if (w.other)
        weir_node_drop(w.other);
    node_world_drop(w.node);
    if (w.server)
        s3_server_drop(w.server);
}

/* A node reads each setting that a client has changed, unless its row says that no accepted value makes a difference. */
TEST_EACH(dynamic_settings, a_running_node_reads_each_change, DYNAMIC)
{
    const struct config_row *state = config_row(row->id);

    /* Only commands read these settings. */
    if (row->id == C_cluster_growing || row->id == C_cluster_stopping || row->id == C_declared_access)
        return;
    if (!state->refused && (!state->idle || state->builtin))
        check_change_is_read(row);
}
