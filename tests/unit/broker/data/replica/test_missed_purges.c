/* Tests the rules of log/clean/purges.h on whole nodes. Node 0 leads at first, and node 2 is the replica that
 * is away, slow or new. */
#include "base/compression/codec.h"
#include "broker/data/replica/log_status.h"
#include "broker/data/replica/partitions_internal.h"
#include "log/clean/purges.h"
#include "proto/schema/DescribeProducers.h"
#include "proto/schema/NodeStatus.h"
#include "proto/schema/Produce.h"
#include "proto/schema/WriteTxnMarkers.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define DELETED_KEY "deleted-key"
#define NO_WAIT     "log.cleaner.purge.max.wait.ms=0"
enum { STEP_MS = 2000, WAIT_MS = 20000, REPORTED_MS = 310000, PRODUCER_EXPIRY_MS = 620000, PRODUCER = 1 };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
    bool has_missed_purge; /* node 2 has noted that at some time */
};

/* NULL: the node is down, or hasn't loaded the partition. */
static const struct partition *find_replica(const struct world *w, int i)
{
    struct weir_node *n = w->nodes.v[i];

    if (!n->io || !weir_node_ready(n))
        return NULL;
    return partition_find_loaded(partition_loop(n->node, SLICE("t"), 0)->partitions,
                                 &(struct partition_id){w->topic, 0});
}

static bool watch_replica(void *arg)
{
    struct world *w = arg;
    const struct partition *p = find_replica(w, 2);

    w->has_missed_purge |= p && log_missed_purges_below(partition_log(p)) > 0;
    return false;
}

static void run(struct world *w, int64_t ms)
{
    (void)sim_run(w->nodes.sim, watch_replica, w, ms * NS_PER_MS);
}

struct sending {
    struct three_nodes *w;
    const void *in;
};

static void send_produce(struct loop *loop, void *arg)
{
    enum { VERSION_WITHOUT_COORDINATOR = 11 };
    const struct sending *s = arg;

    CHECK(wire_send(&s->w->wires[0], &s->w->requests[0], VERSION_WITHOUT_COORDINATOR, s->in));
}

static void produce(struct world *world, const char *key, struct slice value, bool in_transaction)
{
    struct three_nodes *w = &world->nodes;
    struct ProduceRequest *in = three_nodes_produce_in(w, 0, world->topic, 0, 1, 1);
    const struct ProduceResponse *out;
    struct batch_spec spec;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.key = SLICE(key), .value = value};
    spec.n = 1;
    if (in_transaction) {
        in->transactional_id = SLICE("x");
        spec.attributes = BATCH_TRANSACTIONAL;
        spec.producer_id = PRODUCER;
        spec.base_sequence = spec.producer_epoch = 0;
    }
    bytes_init(&batch, io_heap(w->client));
    batch_build(NULL, &spec, &batch);
    in->topic_data.v[0].name = SLICE("t");
    in->topic_data.v[0].partition_data.v[0].records = bytes_slice(&batch);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_produce, &(struct sending){w, in}));
    run(world, STEP_MS);
    out = w->requests[0].out;
    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
    bytes_drop(&batch);
}

static void abort_transaction(struct three_nodes *w)
{
    struct WriteTxnMarkersRequest *in = wire_in(&w->requests[0], API_WriteTxnMarkers);
    struct arena *a = &w->requests[0].arena;

    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarker, in->markers, 1);
    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarkerTopic, in->markers.v[0].topics, 1);
    in->markers.v[0].producer_id = PRODUCER;
    in->markers.v[0].topics.v[0].name = SLICE("t");
    in->markers.v[0].topics.v[0].partition_indexes.v = arena_alloc(a, sizeof(int32_t));
    in->markers.v[0].topics.v[0].partition_indexes.n = 1;
    (void)three_nodes_request(w, 0, in);
}

static void check_no_open_transaction(struct three_nodes *w, int i)
{
    struct DescribeProducersRequest *in = wire_in(&w->requests[i], API_DescribeProducers);
    const struct DescribeProducersResponse *out;

    PROTO_ARRAY_NEW(&w->requests[i].arena, DescribeProducersRequest_TopicRequest, in->topics, 1);
    in->topics.v[0].name = SLICE("t");
    in->topics.v[0].partition_indexes.v = arena_alloc(&w->requests[i].arena, sizeof(int32_t));
    in->topics.v[0].partition_indexes.n = 1;
    out = three_nodes_request(w, i, in);
    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
    CHECK_EQ(out->topics.v[0].partitions.v[0].active_producers.n, 0);
}

/* Each record gets a segment of its own, and leads to a compaction. `more` ends with NULL. */
static void begin(struct world *w, int replicas, const char *const *more)
{
    const char *settings[16] = {"transaction.partition.verification.enable=false",
                                "producer.id.expiration.ms=1000", "log.cleaner.backoff.ms=500",
                                "connections.max.idle.ms=3600000",
                                "leader.imbalance.check.interval.seconds=2"};
    int n = 5;

    while (*more)
        settings[n++] = *more++;
    *w = (struct world){0};
    three_nodes_init_with(&w->nodes, 1, settings, n);
    w->topic = three_nodes_topic(&w->nodes, 1, replicas, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w->nodes, "segment.ms", "1000");
    three_nodes_set(&w->nodes, "delete.retention.ms", "0");
    three_nodes_set(&w->nodes, "min.cleanable.dirty.ratio", "0");
    three_nodes_set(&w->nodes, "cleanup.policy", "compact");
}
#define BEGIN(w, replicas, ...) begin(w, replicas, (const char *const[]){__VA_ARGS__, NULL})

/* Often enough to purge all that needn't wait. */
static void compact(struct world *w)
{
    for (int i = 0; i < 7; i++)
        produce(w, "later", SLICE("v"), false);
}

static void delete_key(struct world *w, const char *key)
{
    produce(w, key, SLICE_NULL, false);
    compact(w);
}

static bool has_purged(const struct world *w, int i)
{
    return partition_purged_below(find_replica(w, i)) > 0;
}

static void start_nodes(struct world *w, int first, int last)
{
    for (int i = first; i <= last; i++)
        weir_node_start(w->nodes.v[i]);
    run(w, WAIT_MS);
    CHECK(sim_call(w->nodes.sim, w->nodes.client, LOOP_NET, three_nodes_client_dial, &w->nodes));
    run(w, STEP_MS);
}

static void restart_the_others(struct world *w)
{
    for (int i = 0; i < 2; i++)
        weir_node_crash(w->nodes.v[i], SIM_PROCESS);
    start_nodes(w, 0, 1);
}

static const struct NodeStatusResponse *leader_status(struct world *w)
{
    struct NodeStatusRequest *in = wire_in(&w->nodes.requests[0], API_NodeStatus);

    in->node_id = 1;
    in->brief = true;
    return three_nodes_request(&w->nodes, 0, in);
}

struct key_search {
    struct world *w;
    bool is_found;
};

static void search_segment(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct key_search *s = arg;
    char bytes[8192];
    size_t len;

    if (is_dir || size == 0 || strcmp(path + strlen(path) - 4, ".log") != 0)
        return;
    CHECK(size <= (int64_t)sizeof(bytes));
    CHECK_OK(sim_file_read(s->w->nodes.sim, 3, path, 0, bytes, (size_t)size, &len));
    s->is_found |= memmem(bytes, len, DELETED_KEY, strlen(DELETED_KEY)) != NULL;
}

/* On node 2. */
static bool has_deleted_key(struct world *w)
{
    struct key_search s = {w, false};

    sim_files(w->nodes.sim, 3, "/data/0/t-0", search_segment, &s);
    return s.is_found;
}

static const struct absence {
    enum { TOMBSTONE, MARKER } misses;
    enum { STOPS, IS_KILLED } how;
} absences[] = {{TOMBSTONE, STOPS}, {TOMBSTONE, IS_KILLED}, {MARKER, STOPS}};

/* Node 2 gets a record, and is away when that record is deleted or aborted. */
static void stay_away(struct world *w, const struct absence *a)
{
    produce(w, DELETED_KEY, SLICE("v"), a->misses == MARKER);
    CHECK(has_deleted_key(w));
    if (a->how == IS_KILLED)
        weir_node_crash(w->nodes.v[2], SIM_PROCESS);
    else
        three_nodes_stop(&w->nodes, 2);
    run(w, STEP_MS);
    produce(w, "later", SLICE("v"), false);
    if (a->misses == MARKER) {
        abort_transaction(&w->nodes);
        run(w, PRODUCER_EXPIRY_MS); /* a marker stays until then */
    } else {
        produce(w, DELETED_KEY, SLICE_NULL, false);
    }
    compact(w);
}

/* Neither a leader nor its follower purges what a third replica lacks, also after a restart. So that replica
 * needs no new copy. */
TEST_LONG_EACH(missed_purges, purges_wait_for_a_replica_that_is_away, absences)
{
    struct world w;

    BEGIN(&w, N, NULL);
    stay_away(&w, row);
    restart_the_others(&w);
    compact(&w);
    CHECK(!has_purged(&w, 0) && !has_purged(&w, 1));
    const struct partition *leader = find_replica(&w, 0); /* its compaction goes on */
    CHECK_EQ(store_compacted_below(leader->all->store, leader->open), partition_end(leader) - 1);
    start_nodes(&w, 2, 2);
    compact(&w);
    CHECK(has_purged(&w, 0) && has_purged(&w, 1));
    CHECK(!w.has_missed_purge && !has_deleted_key(&w));
    check_no_open_transaction(&w.nodes, 2);
    three_nodes_drop(&w.nodes);
}

/* The wait ends at its limit, although no process has run that long. The replica then copies the log once,
 * and raises no alarm. */
TEST_LONG_EACH(missed_purges, a_replica_that_is_away_beyond_the_limit_is_copied_anew, absences)
{
    struct world w;

    BEGIN(&w, N, "log.cleaner.purge.max.wait.ms=45000");
    stay_away(&w, row);
    restart_the_others(&w);
    restart_the_others(&w);
    compact(&w);
    CHECK(has_purged(&w, 0) && has_purged(&w, 1));
    start_nodes(&w, 2, 2);
    delete_key(&w, "other");
    CHECK(w.has_missed_purge && !has_deleted_key(&w) && partition_is_verified(find_replica(&w, 2)));
    CHECK_EQ(three_nodes_log_count(&w.nodes, 2, TR_log_copied), 1);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 2, TR_log_set_aside_committed), 0);
    check_no_open_transaction(&w.nodes, 2);
    three_nodes_drop(&w.nodes);
}

/* An operator removes the manifests of the two running replicas. The third one's log is verified but
 * outdated, and must not replace theirs. */
TEST_LONG(missed_purges, an_outdated_replica_is_no_better_log)
{
    struct world w;

    BEGIN(&w, N, "log.cleaner.purge.max.wait.ms=0");
    stay_away(&w, &absences[0]);
    CHECK(has_purged(&w, 0) && has_purged(&w, 1));
    for (int i = 0; i < 2; i++) {
        weir_node_crash(w.nodes.v[i], SIM_PROCESS);
        three_nodes_remove_files(&w.nodes, i, ".deleted");
    }
    start_nodes(&w, 0, 2);
    run(&w, WAIT_MS);
    CHECK(!has_deleted_key(&w) && partition_is_verified(find_replica(&w, 2)));
    three_nodes_drop(&w.nodes);
}

/* The leader names the replica for which a purge waits, and compacts no log again because of that purge. */
TEST_LONG(missed_purges, a_held_purge_is_reported_and_costs_no_work)
{
    struct world w;

    BEGIN(&w, N, NULL);
    stay_away(&w, &absences[0]);
    CHECK_EQ(leader_status(&w)->purges_awaiting_followers, 0);
    const int32_t compactions = partition_log_status(find_replica(&w, 0)).compactions;
    run(&w, REPORTED_MS);
    CHECK(compactions > 0);
    CHECK_EQ(partition_log_status(find_replica(&w, 0)).compactions, compactions);
    CHECK_EQ(leader_status(&w)->purges_awaiting_followers, 1);
    CHECK_EQ(leader_status(&w)->awaited_follower, 3);
    start_nodes(&w, 2, 2);
    CHECK_EQ(leader_status(&w)->purges_awaiting_followers, 0);
    three_nodes_drop(&w.nodes);
}

/* A record counts as copied when no power cut can take it. All replicas learn of that, although the partition
 * is idle. */
TEST_LONG(missed_purges, only_synced_records_count_as_copied)
{
    struct world w;

    BEGIN(&w, N, "log.flush.offset.checkpoint.interval.ms=30000");
    three_nodes_set(&w.nodes, "segment.ms", "3600000");
    produce(&w, DELETED_KEY, SLICE("v"), false);
    run(&w, 2 * WAIT_MS);
    produce(&w, DELETED_KEY, SLICE_NULL, false);
    CHECK_EQ(partition_hw(find_replica(&w, 0)), 2);
    for (int i = 0; i < N; i++)
        CHECK_EQ(partition_slowest_copy(find_replica(&w, i)).end, 1);
    run(&w, 2 * WAIT_MS);
    for (int i = 0; i < N; i++)
        CHECK_EQ(partition_slowest_copy(find_replica(&w, i)).end, 2);
    three_nodes_drop(&w.nodes);
}

static const char *const limits[] = {NULL, NO_WAIT};

/* A slow new replica misses nothing by earlier purges. It misses a later purge only if that doesn't wait. */
TEST_LONG_EACH(missed_purges, a_new_replica_needs_no_earlier_tombstones, limits)
{
    static const uint8_t value[300];
    struct world w;

    BEGIN(&w, 2, "follower.replication.throttled.rate=60", "replica.fetch.max.bytes=100", *row);
    produce(&w, DELETED_KEY, SLICE("v"), false);
    for (char key[] = "a"; *key < 'p'; ++*key)
        produce(&w, key, slice_of(value, sizeof(value)), false);
    delete_key(&w, "a");
    delete_key(&w, "o");
    const int64_t purged_below = partition_purged_below(find_replica(&w, 0));
    three_nodes_set(&w.nodes, "follower.replication.throttled.replicas", "0:3");
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(int32_t[]){1, 2, 3}, N}), 0);
    run(&w, STEP_MS);
    run(&w, WAIT_MS);
    CHECK(has_deleted_key(&w) && !w.has_missed_purge);
    delete_key(&w, DELETED_KEY);
    CHECK(partition_end(find_replica(&w, 2)) < purged_below);
    three_nodes_set(&w.nodes, "follower.replication.throttled.replicas", "");
    compact(&w);
    three_nodes_wait_reassigned(&w.nodes, 0);
    CHECK_EQ(w.has_missed_purge, *row != NULL);
    CHECK(!has_deleted_key(&w));
    three_nodes_drop(&w.nodes);
}

static bool is_in_doubt(void *arg)
{
    const struct partition *p = find_replica(arg, 2);

    return p && !partition_is_verified(p);
}

/* A leader that has lost its manifest takes its log's end for its purge offset. A follower that is behind that offset fetches no gap, so it
 * has missed no tombstone, and its log stays verified. */
TEST(missed_purges, a_follower_that_fetches_no_gap_stays_verified)
{
    struct world w;

    BEGIN(&w, N, NULL);
    for (int i = 0; i < 3; i++)
        produce(&w, "changed", SLICE("v"), false);
    three_nodes_stop(&w.nodes, 2);
    produce(&w, "last", SLICE("v"), false);
    weir_node_crash(w.nodes.v[0], SIM_PROCESS);
    weir_node_crash(w.nodes.v[1], SIM_PROCESS);
    for (int i = 0; i < 2; i++) {
        three_nodes_remove_files(&w.nodes, i, "weir-manifest");
        weir_node_start(w.nodes.v[i]);
    }
    run(&w, WAIT_MS);
    CHECK_EQ(partition_purged_below(find_replica(&w, 0)), 4);
    weir_node_start(w.nodes.v[2]);
    CHECK(!sim_run(w.nodes.sim, is_in_doubt, &w, WAIT_MS * NS_PER_MS));
    CHECK_EQ(partition_end(find_replica(&w, 2)), 4);
    three_nodes_drop(&w.nodes);
}

/* No replica purges a tombstone while the bucket is down, so the backup needs a new base only if the wait has
 * reached its limit. */
TEST_LONG_EACH(missed_purges, purges_wait_for_the_backup, limits)
{
    const bool waits = *row == NULL;
    struct world w;

    BEGIN(&w, N, S3_SERVER_SETTINGS, "backup.interval.ms=2000", *row);
    struct s3_server *server = s3_server_new(w.nodes.sim);
    produce(&w, DELETED_KEY, SLICE("v"), false);
    run(&w, WAIT_MS);
    s3_server_outage(server, S3_ALL_NODES, S3_REFUSES);
    delete_key(&w, DELETED_KEY);
    compact(&w);
    run(&w, REPORTED_MS);
    CHECK(has_purged(&w, 0) != waits && has_purged(&w, 1) != waits);
    CHECK_EQ(leader_status(&w)->purges_awaiting_backup, waits);
    s3_server_outage(server, S3_ALL_NODES, S3_UP);
    run(&w, WAIT_MS);
    compact(&w);
    CHECK(has_purged(&w, 0) && has_purged(&w, 1));
    CHECK_EQ(leader_status(&w)->purges_awaiting_backup, 0);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 0, TR_backup_new_base), !waits);
    three_nodes_drop(&w.nodes);
    s3_server_drop(server);
}

static const char *const compaction_lags_ms[] = {"0", "86400000"};

/* The manifest is lost while the backup is behind. The backup needs a new base only if compaction has left a
 * gap in what the backup lacks. */
TEST_LONG_EACH(missed_purges, a_log_without_gaps_continues_its_backup, compaction_lags_ms)
{
    const bool purges = strcmp(*row, "0") == 0;
    struct world w;

    BEGIN(&w, 1, S3_SERVER_SETTINGS, "backup.interval.ms=2000", NO_WAIT);
    struct s3_server *server = s3_server_new(w.nodes.sim);
    three_nodes_set(&w.nodes, "min.compaction.lag.ms", *row);
    produce(&w, DELETED_KEY, SLICE("v"), false);
    produce(&w, "last of the backup", SLICE("v"), false);
    run(&w, WAIT_MS);
    s3_server_outage(server, S3_ALL_NODES, S3_REFUSES);
    delete_key(&w, DELETED_KEY);
    CHECK_EQ(has_purged(&w, 0), purges);
    three_nodes_stop(&w.nodes, 0);
    three_nodes_remove_files(&w.nodes, 0, "weir-manifest");
    s3_server_outage(server, S3_ALL_NODES, S3_UP);
    start_nodes(&w, 0, 0);
    run(&w, WAIT_MS);
    CHECK_EQ(find_replica(&w, 0)->purge_wait.backup_end, partition_end(find_replica(&w, 0)));
    CHECK_EQ(three_nodes_log_count(&w.nodes, 0, TR_backup_new_base), purges);
    three_nodes_drop(&w.nodes);
    s3_server_drop(server);
}

/* A log loses a record that the backup has, and grows beyond that offset again. No purge shows that, but the
 * last batch's digest does. */
TEST_LONG(missed_purges, a_log_with_another_last_batch_gets_a_new_base)
{
    struct world w;

    BEGIN(&w, 1, S3_SERVER_SETTINGS, "backup.interval.ms=2000");
    struct s3_server *server = s3_server_new(w.nodes.sim);
    three_nodes_set(&w.nodes, "min.compaction.lag.ms", "86400000");
    produce(&w, "lost", SLICE("v"), false);
    run(&w, WAIT_MS);
    s3_server_outage(server, S3_ALL_NODES, S3_REFUSES);
    weir_node_crash(w.nodes.v[0], SIM_PROCESS);
    three_nodes_remove_files(&w.nodes, 0, "/t-0/");
    three_nodes_remove_files(&w.nodes, 0, "-checkpoint");
    start_nodes(&w, 0, 0);
    produce(&w, "in its place", SLICE("v"), false);
    produce(&w, "later", SLICE("v"), false);
    s3_server_outage(server, S3_ALL_NODES, S3_UP);
    run(&w, 2 * WAIT_MS);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 0, TR_backup_new_base), 1);
    three_nodes_drop(&w.nodes);
    s3_server_drop(server);
}

/* Kafka has purged a key on node 1, but not on node 0, and both logs get their end as their purge offset. A
 * new replica copies the value from node 0, and the rest from node 1. */
TEST_LONG(missed_purges, an_equal_purge_offset_of_another_leader_proves_nothing)
{
    static const uint8_t value[300];
    struct world w;

    BEGIN(&w, 2, "follower.replication.throttled.rate=60", "replica.fetch.max.bytes=100");
    three_nodes_set(&w.nodes, "min.compaction.lag.ms", "86400000");
    produce(&w, "first", SLICE("v"), false);
    produce(&w, DELETED_KEY, SLICE("v"), false);
    for (char key[] = "a"; *key < 'k'; ++*key)
        produce(&w, key, slice_of(value, sizeof(value)), false);
    delete_key(&w, DELETED_KEY);
    for (int i = 0; i < 2; i++) {
        three_nodes_stop(&w.nodes, i);
        three_nodes_start_as_kafka(&w.nodes, i);
        three_nodes_stop(&w.nodes, i);
        three_nodes_remove_files(&w.nodes, i, "weir-manifest");
        if (i == 1) {
            three_nodes_remove_files(&w.nodes, i, "t-0/00000000000000000001.");
            three_nodes_remove_files(&w.nodes, i, "t-0/00000000000000000012.");
        }
        start_nodes(&w, i, i);
    }
    CHECK_EQ(partition_purged_below(find_replica(&w, 0)), partition_purged_below(find_replica(&w, 1)));
    three_nodes_set(&w.nodes, "follower.replication.throttled.replicas", "0:3");
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(int32_t[]){1, 2, 3}, N}), 0);
    run(&w, WAIT_MS / 2);
    CHECK(has_deleted_key(&w));
    three_nodes_stop(&w.nodes, 0);
    run(&w, 6 * WAIT_MS);
    CHECK_EQ(partition_end(find_replica(&w, 2)), partition_end(find_replica(&w, 1)));
    CHECK(!has_deleted_key(&w));
    start_nodes(&w, 0, 0);
    three_nodes_drop(&w.nodes);
}
