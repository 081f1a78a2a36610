/* Tests the repair of damaged replicas on whole nodes. */
#include "base/compression/codec.h"
#include "proto/bigend.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Produce.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define SEGMENT "/data/0/t-0/00000000000000000000.log"
enum { BATCHES = 5, WAIT_MS = 20000, CHECKPOINT_MS = 62000 };

struct cluster {
    struct three_nodes nodes;
    struct uuid topic;
    uint8_t good[4096]; /* the segment, before any damage */
    size_t len;
};

/* Node 0 leads t-0, which has five batches of the same size on its first n nodes, and in their manifests. */
static void cluster_init(struct cluster *c, uint64_t seed, int n)
{
    three_nodes_init(&c->nodes, seed);
    c->topic = three_nodes_topic(&c->nodes, 1, n, "min.insync.replicas", "1");
    three_nodes_set(&c->nodes, "retention.ms", "-1");
    for (int b = 0; b < BATCHES; b++)
        three_nodes_produce(&c->nodes, 0, c->topic, 0, 1);
    three_nodes_run(&c->nodes, CHECKPOINT_MS);
    CHECK_OK(sim_file_read(c->nodes.sim, 1, SEGMENT, 0, c->good, sizeof(c->good), &c->len));
}

static void flip_batch(struct cluster *c, int i, int batch)
{
    CHECK_OK(sim_file_flip(c->nodes.sim, i + 1, SEGMENT, (int64_t)c->len / BATCHES * (batch + 1) - 2, 1));
}

static bool are_all_whole(void *arg)
{
    const struct cluster *c = arg;

    for (int node = 1; node <= N; node++) {
        uint8_t has[sizeof(c->good)];
        size_t len;

        if (sim_file_read(c->nodes.sim, node, SEGMENT, 0, has, sizeof(has), &len) || len != c->len ||
            memcmp(has, c->good, len) != 0)
            return false;
    }
    return true;
}

static void start_scrub(struct cluster *c, int i)
{
    struct ScrubRequest *in = wire_in(&c->nodes.requests[i], API_Scrub);

    in->action = SCRUB_START;
    (void)three_nodes_request(&c->nodes, i, in);
}

static void restart(struct cluster *c, int i)
{
    weir_node_crash(c->nodes.v[i], SIM_PROCESS);
    weir_node_start(c->nodes.v[i]);
    CHECK(sim_run(c->nodes.sim, weir_node_up, c->nodes.v[i], WAIT_MS * NS_PER_MS));
}

/* The start after a crash finds a flipped bit, and the replica gets that batch from another one. */
TEST(replica_repair, a_start_finds_damage_and_the_replica_is_repaired)
{
    for (int batch = 0; batch < BATCHES; batch++) {
        struct cluster c;

        cluster_init(&c, (uint64_t)batch, 3);
        flip_batch(&c, 0, batch);
        restart(&c, 0);
        CHECK(sim_run(c.nodes.sim, are_all_whole, &c, WAIT_MS * NS_PER_MS));
        three_nodes_drop(&c.nodes);
    }
}

/* If every replica is damaged in another place, all end up whole. */
TEST(replica_repair, damaged_replicas_repair_each_other)
{
    struct cluster c;

    cluster_init(&c, 1, 3);
    for (int i = 0; i < N; i++) {
        flip_batch(&c, i, i);
        flip_batch(&c, i, (i + 1) % N);
    }
    for (int i = 0; i < N; i++)
        restart(&c, i);
    CHECK(sim_run(c.nodes.sim, are_all_whole, &c, WAIT_MS * NS_PER_MS));
    three_nodes_drop(&c.nodes);
}

/* A new replica that receives a wrong CRC makes the leader find its damage. Both then get the batch from the third replica. */
TEST(replica_repair, a_follower_makes_the_leader_find_its_damage)
{
    struct cluster c;

    cluster_init(&c, 2, 2);
    flip_batch(&c, 0, 2);
    CHECK_EQ(three_nodes_reassign(&c.nodes, 0, (struct ids){(const int32_t[]){1, 2, 3}, 3}), 0);
    CHECK(sim_run(c.nodes.sim, are_all_whole, &c, WAIT_MS * NS_PER_MS));
    three_nodes_drop(&c.nodes);
}

static bool is_repaired(void *arg)
{
    struct cluster *c = arg;

    return three_nodes_log_count(&c->nodes, 0, TR_damage_repaired) > 0;
}

static void throttle_repairs(struct cluster *c, int i, int bytes_per_second)
{
    struct wire_request *request = &c->nodes.requests[i];
    const void *in = WIRE_BUILD(request, IncrementalAlterConfigs, .type = CONFIG_BROKER,
                                .resource = arena_printf(&request->arena, "%d", i + 1),
                                .name = "log.repair.io.max.bytes.per.second",
                                .value = arena_printf(&request->arena, "%d", bytes_per_second));

    (void)three_nodes_request(&c->nodes, i, in);
}

/* A repair writes no more than log.repair.io.max.bytes.per.second. */
TEST(replica_repair, a_repair_obeys_its_throttle)
{
    enum { BYTES_PER_SECOND = 100 };
    struct cluster c;

    cluster_init(&c, 1, 3);
    throttle_repairs(&c, 0, BYTES_PER_SECOND);
    flip_batch(&c, 0, 2);
    start_scrub(&c, 0);
    CHECK(!sim_run(c.nodes.sim, is_repaired, &c, (int64_t)c.len / BYTES_PER_SECOND * NS_PER_S));
    CHECK(sim_run(c.nodes.sim, is_repaired, &c, 2 * WAIT_MS * NS_PER_MS));
    three_nodes_drop(&c.nodes);
}

/* A sector that the scrubber can't read is repaired from another replica, and its directory stays online. */
TEST(replica_repair, a_bad_sector_is_repaired)
{
    struct cluster c;
    struct ScrubRequest *in;

    cluster_init(&c, 1, 3);
    CHECK_OK(sim_file_spoil(c.nodes.sim, 1, SEGMENT, 0, 1));
    sim_cache_drop(c.nodes.sim, 1, "/data/0");
    in = wire_in(&c.nodes.requests[0], API_Scrub);
    in->action = SCRUB_START;
    (void)three_nodes_request(&c.nodes, 0, in);
    CHECK(sim_run(c.nodes.sim, is_repaired, &c, WAIT_MS * NS_PER_MS));
    CHECK(are_all_whole(&c) && three_nodes_log_count(&c.nodes, 0, TR_log_dir_failed) == 0);
    three_nodes_drop(&c.nodes);
}

static void start_and_run(struct cluster *c, int i)
{
    weir_node_start(c->nodes.v[i]);
    three_nodes_run(&c->nodes, 15000);
}

/* Returns the error of a consumer's fetch from node 0. */
static enum err fetch_error(struct cluster *c, int64_t offset)
{
    const void *in = WIRE_BUILD(&c->nodes.requests[0], Fetch, .topic_id = c->topic, .offset = offset);
    const struct FetchResponse *out;

    CHECK(sim_call(c->nodes.sim, c->nodes.client, LOOP_NET, three_nodes_client_dial, &c->nodes));
    three_nodes_run(&c->nodes, 1000);
    out = three_nodes_request(&c->nodes, 0, in);
    return err_of_wire(out->responses.v[0].partitions.v[0].error_code);
}

/* A bad sector that a consumer's fetch meets is repaired from another replica, and its directory stays online. */
TEST(replica_repair, a_bad_sector_that_a_consumer_meets_is_repaired)
{
    struct cluster c;

    cluster_init(&c, 1, 3);
    CHECK_OK(sim_file_spoil(c.nodes.sim, 1, SEGMENT, 0, 1));
    sim_cache_drop(c.nodes.sim, 1, "/data/0");
    CHECK_EQ(fetch_error(&c, 2), E_KAFKA_STORAGE_ERROR);
    CHECK(sim_run(c.nodes.sim, are_all_whole, &c, WAIT_MS * NS_PER_MS));
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_log_dir_failed), 0);
    three_nodes_drop(&c.nodes);
}

/* A new follower that meets its leader's bad sector gets all batches, and the leader is repaired. */
TEST(replica_repair, a_bad_sector_that_a_follower_meets_is_repaired)
{
    struct cluster c;

    cluster_init(&c, 2, 2);
    CHECK_OK(sim_file_spoil(c.nodes.sim, 1, SEGMENT, 0, 1));
    sim_cache_drop(c.nodes.sim, 1, "/data/0");
    CHECK_EQ(three_nodes_reassign(&c.nodes, 0, (struct ids){(const int32_t[]){1, 2, 3}, 3}), 0);
    CHECK(sim_run(c.nodes.sim, are_all_whole, &c, WAIT_MS * NS_PER_MS));
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_log_dir_failed), 0);
    three_nodes_drop(&c.nodes);
}

/* While a replica that may have the batch is down, a consumer gets an error that it retries. Once all have answered that they lack it, it
 * gets CORRUPT_MESSAGE. */
TEST(replica_repair, consumers_retry_until_no_replica_can_have_the_batch)
{
    struct cluster c;

    cluster_init(&c, 3, 2);
    flip_batch(&c, 0, 2);
    flip_batch(&c, 1, 2);
    weir_node_crash(c.nodes.v[1], SIM_PROCESS);
    three_nodes_run(&c.nodes, 5000);
    restart(&c, 0);
    three_nodes_run(&c.nodes, 10000); /* longer than leader.election.timeout.ms */
    CHECK_EQ(fetch_error(&c, 2), E_KAFKA_STORAGE_ERROR);
    weir_node_start(c.nodes.v[1]);
    three_nodes_run(&c.nodes, 10000);
    CHECK(fetch_error(&c, 2) == E_CORRUPT_MESSAGE);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_unrepairable), 1);
    three_nodes_drop(&c.nodes);
}

/* Node 0 lacks batch 2. Node 1 has it behind a destroyed header, and its repair takes over 10 s. */
static void hide_last_copy(struct cluster *c)
{
    enum { LENGTH_AT = 8 };

    cluster_init(c, 3, 2);
    flip_batch(c, 0, 2);
    CHECK_OK(sim_file_flip(c->nodes.sim, 2, SEGMENT, LENGTH_AT, 8));
    three_nodes_dial(&c->nodes);
    throttle_repairs(c, 1, 10);
}

/* A destroyed header hides the good batches behind it until that replica is repaired. Nobody is told meanwhile that no replica has them. */
TEST(replica_repair, batches_behind_the_damage_of_another_replica_are_not_taken_for_lost)
{
    struct cluster c;

    hide_last_copy(&c);
    start_scrub(&c, 0);
    CHECK(sim_run(c.nodes.sim, is_repaired, &c, 3 * WAIT_MS * NS_PER_MS));
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_unrepairable), 0);
    three_nodes_drop(&c.nodes);
}

/* Returns the error of an idempotent producer's batch at node 0. */
static enum err produce_error(struct cluster *c, int32_t sequence)
{
    enum { PRODUCER_ID_AT = 43, EPOCH_AT = 51, SEQUENCE_AT = 53 };
    struct ProduceRequest *in = three_nodes_produce_in(&c->nodes, 0, c->topic, 0, 1, 1);
    struct slice b = in->topic_data.v[0].partition_data.v[0].records;
    const struct ProduceResponse *out;

    put_be64(b.p + PRODUCER_ID_AT, 7);
    put_be16(b.p + EPOCH_AT, 0);
    put_be32(b.p + SEQUENCE_AT, (uint32_t)sequence);
    put_be32(b.p + BATCH_CRC_FROM - 4, crc32c(0, b.p + BATCH_CRC_FROM, b.len - BATCH_CRC_FROM));
    out = three_nodes_request(&c->nodes, 0, in);
    return err_of_wire(out->responses.v[0].partition_responses.v[0].error_code);
}

/* Damage may hide a producer's last batch. Until it is repaired, a leader takes only the sequences that it can check. It accepts
 * sequence 0 after five minutes, when producers have stopped retrying. */
TEST(replica_repair, an_unknown_sequence_waits_for_the_repair)
{
    struct cluster c;

    cluster_init(&c, 3, 2);
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, SEGMENT, (int64_t)c.len / BATCHES * 2 + BATCH_MAGIC_AT, 8));
    weir_node_crash(c.nodes.v[1], SIM_PROCESS);
    three_nodes_run(&c.nodes, 2000);
    restart(&c, 0);
    three_nodes_run(&c.nodes, 5000);
    CHECK(fetch_error(&c, 2) == E_KAFKA_STORAGE_ERROR);
    CHECK(produce_error(&c, 0) == E_KAFKA_STORAGE_ERROR);
    three_nodes_run(&c.nodes, 300000);
    CHECK(produce_error(&c, 5) == E_KAFKA_STORAGE_ERROR);
    CHECK_OK(produce_error(&c, 0));
    CHECK_OK(produce_error(&c, 1));
    start_and_run(&c, 1);
    three_nodes_drop(&c.nodes);
}

/* Damage that a repair comes across at its end is repaired next. Nobody is told that no replica has it. */
TEST(replica_repair, damage_found_by_a_repair_is_not_taken_for_lost)
{
    struct cluster c;

    cluster_init(&c, 4, 2);
    three_nodes_set(&c.nodes, "message.timestamp.type", "LogAppendTime");
    CHECK_OK(produce_error(&c, 0)); /* for this producer's sake, the repair reads the next segment */
    three_nodes_set(&c.nodes, "segment.ms", "1000");
    three_nodes_run(&c.nodes, 2000);
    three_nodes_produce(&c.nodes, 0, c.topic, 0, 1);
    three_nodes_run(&c.nodes, 2000);
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, "/data/0/t-0/00000000000000000005.log", BATCH_MAGIC_AT, 8));
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, "/data/0/t-0/00000000000000000006.log", BATCH_MAGIC_AT, 8));
    CHECK(fetch_error(&c, 5) == E_KAFKA_STORAGE_ERROR);
    three_nodes_run(&c.nodes, 5000);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_unrepairable), 0);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_repaired), 2);
    three_nodes_drop(&c.nodes);
}

/* Sends a Scrub request for the offsets of t-0 up to `last` to node 0, and lets it work. */
static void scrub(struct cluster *c, int8_t action, int64_t last)
{
    struct ScrubRequest *in = wire_in(&c->nodes.requests[0], API_Scrub);
    const struct ScrubResponse *out;

    *in = (struct ScrubRequest){.action = action, .topic = SLICE("t"), .last_offset = last};
    out = three_nodes_request(&c->nodes, 0, in);
    CHECK_EQ(out->error_code, 0);
    three_nodes_run(&c->nodes, 3000);
}

/* The operator's permission gives up no records that another replica's running repair brings back. */
TEST(replica_repair, a_skip_waits_for_the_repair_of_another_replica)
{
    struct cluster c;

    hide_last_copy(&c);
    start_scrub(&c, 1); /* first, so that node 0 stays the leader */
    three_nodes_run(&c.nodes, 1000);
    start_scrub(&c, 0);
    three_nodes_run(&c.nodes, 2000);
    scrub(&c, SCRUB_SKIP, 2);
    CHECK(sim_run(c.nodes.sim, is_repaired, &c, 3 * WAIT_MS * NS_PER_MS));
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_skipped), 0);
    three_nodes_drop(&c.nodes);
}

/* The permission to skip offsets is used once. Damage that is found there later needs a new one. */
TEST(replica_repair, later_damage_is_not_skipped_with_an_old_permission)
{
    struct cluster c;

    cluster_init(&c, 4, 1);
    flip_batch(&c, 0, 1);
    flip_batch(&c, 0, 3);
    scrub(&c, SCRUB_START, -1);
    scrub(&c, SCRUB_SKIP, 1);
    CHECK_OK(fetch_error(&c, 1));
    flip_batch(&c, 0, 0);
    scrub(&c, SCRUB_START, -1);
    CHECK(fetch_error(&c, 0) == E_CORRUPT_MESSAGE);
    three_nodes_drop(&c.nodes);
}

/* A node stops cleanly at any moment of a repair, and its next run completes the repair. */
TEST_LONG(replica_repair, a_node_stops_at_any_moment_of_a_repair)
{
    for (int ms = 0; ms < 1200; ms += 100) {
        struct cluster c;
        struct weir_node *node;

        cluster_init(&c, (uint64_t)ms, 3);
        node = c.nodes.v[2];
        flip_batch(&c, 2, 1);
        restart(&c, 2);
        sim_disk_slow(c.nodes.sim, 3, "/data/0/t-0", 60 * NS_PER_MS, SIM_FOREVER);
        three_nodes_run(&c.nodes, ms);
        weir_node_stop(node);
        CHECK(sim_run(c.nodes.sim, weir_node_over, node, WAIT_MS * NS_PER_MS));
        weir_node_start(node);
        CHECK(sim_run(c.nodes.sim, are_all_whole, &c, WAIT_MS * NS_PER_MS));
        CHECK(sim_run(c.nodes.sim, weir_node_up, node, WAIT_MS * NS_PER_MS));
        three_nodes_drop(&c.nodes);
    }
}

/* A replica may be removed at any moment of its repair. */
TEST_LONG(replica_repair, a_replica_is_removed_at_any_moment_of_its_repair)
{
    for (int ms = 0; ms < 1200; ms += 100) {
        struct cluster c;

        cluster_init(&c, (uint64_t)ms, 3);
        flip_batch(&c, 2, 1);
        restart(&c, 2);
        sim_disk_slow(c.nodes.sim, 3, "/data/0/t-0", 60 * NS_PER_MS, SIM_FOREVER);
        three_nodes_run(&c.nodes, ms);
        CHECK_EQ(three_nodes_reassign(&c.nodes, 0, (struct ids){(const int32_t[]){1, 2}, 2}), 0);
        three_nodes_run(&c.nodes, 5000);
        CHECK_EQ(three_nodes_replica_size(&c.nodes, 2, 0), -1);
        three_nodes_drop(&c.nodes);
    }
}

static void disguise_as_kafka(void *n_disguised, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                              struct slice bytes)
{
    char *feature = dialler || port != WEIR_NODE_PORT
                        ? NULL
                        : memmem(bytes.p, bytes.len, FEATURE_WEIR, strlen(FEATURE_WEIR));

    if (feature)
        feature[0] = 'x';
    *(int *)n_disguised += feature != NULL;
}

/* If the other replicas are Kafka's, the repair reads them with Fetch. */
TEST(replica_repair, kafka_is_a_source)
{
    struct cluster c;
    int n_disguised = 0;

    cluster_init(&c, 1, 3);
    sim_tap_set(c.nodes.sim, disguise_as_kafka, &n_disguised);
    flip_batch(&c, 0, 2);
    restart(&c, 0);
    CHECK(sim_run(c.nodes.sim, are_all_whole, &c, WAIT_MS * NS_PER_MS));
    CHECK(n_disguised > 0);
    three_nodes_drop(&c.nodes);
}

/* Node 1 goes down as a witness. Node 0 appends two more batches and is killed, and its disk damages the first and a committed one. */
static void damage_uncommitted_batch(struct cluster *c, enum sim_crash witness_fault)
{
    cluster_init(c, 1, 2);
    three_nodes_set(&c->nodes, "min.insync.replicas", "2");
    weir_node_crash(c->nodes.v[1], witness_fault);
    three_nodes_run(&c->nodes, 5000);
    for (int b = 0; b < 2; b++)
        (void)three_nodes_request(&c->nodes, 0, three_nodes_produce_in(&c->nodes, 0, c->topic, 0, 1, 1));
    three_nodes_run(&c->nodes, CHECKPOINT_MS);
    flip_batch(c, 0, BATCHES - 1);
    flip_batch(c, 0, BATCHES);
    restart(c, 0);
    three_nodes_run(&c->nodes, 5000);
    weir_node_crash(c->nodes.v[0], SIM_PROCESS);
    start_and_run(c, 1);
}

/* A witness that was killed and then stopped has lost nothing. So what it lacks is uncommitted, and needs no operator. */
TEST(replica_repair, a_stop_after_a_kill_is_no_power_cut)
{
    struct cluster c;

    damage_uncommitted_batch(&c, SIM_PROCESS);
    weir_node_stop(c.nodes.v[1]);
    CHECK(sim_run(c.nodes.sim, weir_node_over, c.nodes.v[1], WAIT_MS * NS_PER_MS));
    start_and_run(&c, 1);
    start_and_run(&c, 0);
    three_nodes_run(&c.nodes, WAIT_MS);
    CHECK_EQ(three_nodes_replica_size(&c.nodes, 0, 0), (int64_t)c.len);
    three_nodes_drop(&c.nodes);
}

/* After a power cut the last batch may be the only copy of acknowledged records. Its node stays the leader, and asks the operator. */
TEST(replica_repair, a_leader_that_is_elected_again_reports_its_loss)
{
    struct cluster c;
    int elections = 0;

    damage_uncommitted_batch(&c, SIM_POWER);
    start_and_run(&c, 0);
    for (int i = 0; i < N; i++)
        elections += three_nodes_log_count(&c.nodes, i, TR_replicas_gave_way);
    CHECK_EQ(elections, 1);
    CHECK(fetch_error(&c, BATCHES - 1) == E_CORRUPT_MESSAGE);
    three_nodes_drop(&c.nodes);
}

/* A character for each batch of node 0: 'x' if it is damaged. Node 1 has the batches before the '|'. */
static const struct {
    const char *batches;
    int n_resignations;
} SCATTERED_DAMAGE[] = {
    {"x.x.x.x..|x", 0},
    {"x.x.x.x..|x.", 0},
    {"x.x.x.x..|x.x.x.x.x.", 1},
    {"x.x.x.x..|..x.x.x.x.x", 1},
};

static void damage_scattered_batches(struct cluster *c, const char *batches)
{
    const int n_committed = (int)strcspn(batches, "|");
    const int n = (int)strlen(batches) - 1;

    cluster_init(c, 1, 2);
    three_nodes_set(&c->nodes, "min.insync.replicas", "2");
    for (int b = BATCHES; b < n; b++) {
        if (b == n_committed) {
            three_nodes_run(&c->nodes, 2000);
            weir_node_crash(c->nodes.v[1], SIM_PROCESS);
            three_nodes_run(&c->nodes, 5000);
        }
        three_nodes_produce(&c->nodes, 0, c->topic, 0, 1);
    }
    three_nodes_run(&c->nodes, CHECKPOINT_MS);
    weir_node_crash(c->nodes.v[0], SIM_PROCESS);
    for (int b = 0; b < n; b++)
        if (batches[b < n_committed ? b : b + 1] == 'x')
            flip_batch(c, 0, b);
    /* Like the log of an undeleted topic, the log now has no high watermark. */
    three_nodes_remove_files(&c->nodes, 0, "replication-offset-checkpoint");
}

/* The longest log has more damaged ranges than its report can list, and some of that damage is in uncommitted records. The intact replica
 * becomes the leader. In the end, both replicas have all committed records, and the uncommitted records up to the first
 * damaged one. */
TEST_EACH(replica_repair, much_damage_does_not_keep_an_intact_witness_from_leading, SCATTERED_DAMAGE)
{
    const char *uncommitted = strchr(row->batches, '|') + 1;
    const size_t n_kept = strcspn(row->batches, "|") + strcspn(uncommitted, "x");
    struct cluster c;
    int n_resignations = 0;

    damage_scattered_batches(&c, row->batches);
    start_and_run(&c, 0); /* it finds its damage before the election */
    start_and_run(&c, 1);
    three_nodes_run(&c.nodes, WAIT_MS);
    for (int i = 0; i < N; i++)
        n_resignations += three_nodes_log_count(&c.nodes, i, TR_replicas_gave_way);
    CHECK_EQ(n_resignations, row->n_resignations);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_unrepairable), 0);
    CHECK(three_nodes_log_count(&c.nodes, 0, TR_damage_repaired) > 0);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(three_nodes_replica_size(&c.nodes, i, 0), (int64_t)(c.len / BATCHES * n_kept));
    three_nodes_drop(&c.nodes);
}

static bool is_last_node_verified(struct cluster *c)
{
    const struct ScrubResponse *out =
        three_nodes_request(&c->nodes, N - 1, wire_in(&c->nodes.requests[N - 1], API_Scrub));

    return out->unverified_replicas == 0;
}

/* A replica has lost its manifest, and has the same records as Kafka's replicas, but in two segments instead of one. It is verified
 * without a copy. */
TEST(replica_repair, other_segment_borders_than_kafkas_need_no_copy)
{
    struct cluster c;
    int n_disguised = 0;

    cluster_init(&c, 1, N);
    sim_tap_set(c.nodes.sim, disguise_as_kafka, &n_disguised);
    weir_node_crash(c.nodes.v[N - 1], SIM_PROCESS);
    three_nodes_remove_files(&c.nodes, N - 1, "weir-manifest");

    const size_t border = c.len / BATCHES * 2;
    CHECK_OK(sim_file_cut(c.nodes.sim, N, SEGMENT, (int64_t)border));
    CHECK_OK(sim_file_put(c.nodes.sim, N, "/data/0/t-0/00000000000000000002.log", c.good + border,
                          c.len - border));
    weir_node_start(c.nodes.v[N - 1]);
    three_nodes_run(&c.nodes, WAIT_MS);
    three_nodes_dial(&c.nodes);
    CHECK(n_disguised > 0);
    CHECK(is_last_node_verified(&c));
    CHECK_EQ(three_nodes_log_count(&c.nodes, N - 1, TR_log_copied), 0);
    three_nodes_drop(&c.nodes);
}
