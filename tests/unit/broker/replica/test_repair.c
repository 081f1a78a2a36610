/* Tests the repair of damaged replicas on whole nodes. */
#include "base/codec.h"
#include "broker/api/admin/scrub.h"
#include "proto/bigend.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define SEGMENT "/data/0/t-0/00000000000000000000.log"
enum { BATCHES = 5, WAIT_MS = 20000 };

struct cluster {
    struct three_nodes nodes;
    struct uuid topic;
    uint8_t good[4096]; /* the segment, before any damage */
    size_t len;
};

/* Node 0 leads t-0, which has five batches of the same size on its first n nodes. */
static void cluster_init(struct cluster *c, uint64_t seed, int n)
{
    three_nodes_init(&c->nodes, seed);
    c->topic = three_nodes_topic(&c->nodes, 1, n, "min.insync.replicas", "1");
    for (int b = 0; b < BATCHES; b++)
        three_nodes_produce(&c->nodes, 0, c->topic, 0, 1);
    three_nodes_run(&c->nodes, 2000);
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
            memcmp(has, c->good, len) != 0 ||
            sim_file_size(c->nodes.sim, node, "/data/0/t-0/weir-damage") >= 0)
            return false;
    }
    return true;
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

static void crash_all(struct cluster *c)
{
    for (int i = 0; i < N; i++)
        weir_node_crash(c->nodes.v[i], SIM_PROCESS);
}

static void start_and_run(struct cluster *c, int i)
{
    weir_node_start(c->nodes.v[i]);
    three_nodes_run(&c->nodes, 15000);
}

/* Acknowledges one batch more than the checkpoints show. Returns the size of the replicas. */
static int64_t produce_after_checkpoint(struct cluster *c, bool without_third)
{
    three_nodes_set(&c->nodes, "min.insync.replicas", "2");
    three_nodes_set(&c->nodes, "retention.ms", "-1");
    three_nodes_run(&c->nodes, 65000);
    if (without_third) {
        weir_node_crash(c->nodes.v[2], SIM_PROCESS);
        three_nodes_run(&c->nodes, 5000);
    }
    three_nodes_produce(&c->nodes, 0, c->topic, 0, 1);
    three_nodes_run(&c->nodes, 1000);
    return three_nodes_replica_size(&c->nodes, 1, 0);
}

static const struct {
    int replicas;
    bool is_follower_damaged, is_third_behind;
} lost_ends[] = {{2, false, false}, {3, false, false}, {2, true, false}, {3, true, false}, {3, false, true}};

/* All nodes are killed. The first member of the ELR to return has lost its last records, some of them newer than its checkpoint. The other
 * member becomes leader and keeps them. That also holds if a third replica returns earlier, or if the other member needs a repair first. */
TEST_EACH(replica_repair, a_leader_with_a_damaged_end_yields_to_an_eligible_follower, lost_ends)
{
    struct cluster c;
    int64_t size;

    cluster_init(&c, 1, row->replicas);
    size = produce_after_checkpoint(&c, row->is_third_behind);
    weir_node_crash(c.nodes.v[2], SIM_PROCESS); /* it leaves the ISR first, and so isn't eligible */
    three_nodes_run(&c.nodes, 5000);
    crash_all(&c);
    if (row->is_follower_damaged)
        flip_batch(&c, 1, 0);
    CHECK_OK(sim_file_cut(c.nodes.sim, 1, SEGMENT, (int64_t)c.len / BATCHES));
    weir_node_start(c.nodes.v[2]);
    start_and_run(&c, 0);
    start_and_run(&c, 1);
    CHECK_EQ(three_nodes_replica_size(&c.nodes, 1, 0), size);
    for (int i = 0; i < N; i++)
        CHECK_EQ(three_nodes_log_count(&c.nodes, i, TR_follower_truncates), 0);
    CHECK(three_nodes_log_count(&c.nodes, 0, TR_damage_repaired) > 0);
    three_nodes_drop(&c.nodes);
}

/* The other member of the ELR lacks a batch that only the third replica has, and that replica waits for a leader with an intact end. So
 * the member is elected first, and repaired afterwards. */
TEST(replica_repair, an_eligible_follower_without_a_source_is_elected_before_its_repair)
{
    struct cluster c;

    cluster_init(&c, 1, 3);
    (void)produce_after_checkpoint(&c, true);
    crash_all(&c);
    CHECK_OK(sim_file_flip(c.nodes.sim, 2, SEGMENT, (int64_t)c.len / BATCHES * 2 + BATCH_MAGIC_AT, 8));
    CHECK_OK(sim_file_cut(c.nodes.sim, 1, SEGMENT, (int64_t)c.len / BATCHES));
    weir_node_start(c.nodes.v[2]);
    start_and_run(&c, 0);
    start_and_run(&c, 1);
    CHECK(three_nodes_log_count(&c.nodes, 1, TR_damage_repaired) > 0);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 1, TR_follower_truncates), 0);
    three_nodes_drop(&c.nodes);
}

/* The error of a write with acks=all to node i. */
static enum err write_error(struct cluster *c, int i)
{
    struct ProduceRequest *in = three_nodes_produce_in(&c->nodes, i, c->topic, 0, -1, 1);
    const struct ProduceResponse *out;

    in->timeout_ms = WAIT_MS;
    out = three_nodes_request(&c->nodes, i, in);
    return err_of_wire(out->responses.v[0].partition_responses.v[0].error_code);
}

static const struct {
    bool is_third_behind;
} third_replicas[] = {{false}, {true}};

/* The other member of the ELR never returns, so the partition refuses writes. Once that broker is unregistered, the two replicas that
 * are left take writes. This is the way out that docs/troubleshooting.md gives. */
TEST_EACH(replica_repair, unregistering_a_dead_eligible_replica_ends_the_wait_for_it, third_replicas)
{
    struct cluster c;
    struct UnregisterBrokerRequest *in;
    const struct UnregisterBrokerResponse *out;

    cluster_init(&c, 1, 3);
    (void)produce_after_checkpoint(&c, row->is_third_behind);
    weir_node_crash(c.nodes.v[2], SIM_PROCESS);
    three_nodes_run(&c.nodes, 5000);
    crash_all(&c);
    CHECK_OK(sim_file_cut(c.nodes.sim, 1, SEGMENT, (int64_t)c.len / BATCHES));
    weir_node_start(c.nodes.v[2]);
    start_and_run(&c, 0);
    CHECK(sim_call(c.nodes.sim, c.nodes.client, LOOP_NET, three_nodes_client_dial, &c.nodes));
    three_nodes_run(&c.nodes, 1000);
    CHECK_EQ(write_error(&c, 0), E_NOT_ENOUGH_REPLICAS);

    in = wire_in(&c.nodes.requests[0], API_UnregisterBroker);
    in->broker_id = 2;
    out = three_nodes_request(&c.nodes, 0, in);
    CHECK_EQ(out->error_code, 0);
    three_nodes_run(&c.nodes, WAIT_MS);
    CHECK(write_error(&c, 0) == E_OK || write_error(&c, 2) == E_OK);
    CHECK_EQ(three_nodes_replica_size(&c.nodes, 0, 0), (int64_t)c.len);               /* repaired */
    CHECK(sim_file_size(c.nodes.sim, 1, "/data/0/t-0/00000000000000000005.log") > 0); /* the new write */
    start_and_run(&c, 1);
    three_nodes_drop(&c.nodes);
}

/* Returns the error of a consumer's fetch from node 0. */
static enum err fetch_error(struct cluster *c, int64_t offset)
{
    struct FetchRequest *in = wire_in(&c->nodes.requests[0], API_Fetch);
    struct arena *a = &c->nodes.requests[0].arena;
    const struct FetchResponse *out;

    CHECK(sim_call(c->nodes.sim, c->nodes.client, LOOP_NET, three_nodes_client_dial, &c->nodes));
    three_nodes_run(&c->nodes, 1000);
    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, 1);
    in->topics.v[0].topic_id = c->topic;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].partitions.v[0].fetch_offset = offset;
    in->topics.v[0].partitions.v[0].partition_max_bytes = 1 << 20;
    out = three_nodes_request(&c->nodes, 0, in);
    return err_of_wire(out->responses.v[0].partitions.v[0].error_code);
}

static void init_with_two_epochs(struct cluster *c)
{
    cluster_init(c, 1, 2);
    three_nodes_set(&c->nodes, "min.insync.replicas", "2");
    three_nodes_set(&c->nodes, "retention.ms", "-1");
    restart(c, 0);
    three_nodes_run(&c->nodes, 5000);
    three_nodes_produce(&c->nodes, 1, c->topic, 0, 1); /* in a new epoch */
    three_nodes_run(&c->nodes, 130000);
}

/* Node 0 loses its leader epochs and all batches but the first. It starts while node 1 is down, so it leads. */
static void start_without_last_epoch(struct cluster *c)
{
    CHECK_OK(sim_file_cut(c->nodes.sim, 1, SEGMENT, (int64_t)c->len / BATCHES));
    CHECK_OK(sim_file_remove(c->nodes.sim, 1, "/data/0/t-0/leader-epoch-checkpoint"));
    weir_node_start(c->nodes.v[2]);
    start_and_run(c, 0);
}

/* A leader has lost its last batches and leader-epoch-checkpoint, so it doesn't know the follower's last epoch. That isn't taken for a
 * divergence: the follower supplies what it has, even if it is too damaged to be elected. */
TEST(replica_repair, a_leader_without_epochs_is_repaired_from_its_follower)
{
    struct cluster c;

    init_with_two_epochs(&c);
    crash_all(&c);
    flip_batch(&c, 1, BATCHES - 1);
    start_without_last_epoch(&c);
    start_and_run(&c, 1);
    CHECK(three_nodes_log_count(&c.nodes, 0, TR_damage_repaired) > 0);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 1, TR_follower_truncates), 0);
    three_nodes_drop(&c.nodes);
}

/* The previous leader is back from a power cut, so it is in neither the ISR nor the ELR. It still keeps the only copy of the batches that
 * the new leader has lost together with their epoch, and supplies them. */
TEST(replica_repair, a_leader_without_epochs_is_repaired_from_the_previous_leader)
{
    struct cluster c;
    int64_t size;

    init_with_two_epochs(&c);
    size = three_nodes_replica_size(&c.nodes, 1, 0);
    weir_node_crash(c.nodes.v[1], SIM_POWER);
    crash_all(&c);
    start_without_last_epoch(&c);
    start_and_run(&c, 1);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 1, TR_follower_truncates), 0);
    CHECK_EQ(three_nodes_replica_size(&c.nodes, 1, 0), size);
    CHECK(three_nodes_log_count(&c.nodes, 0, TR_damage_repaired) > 0);
    three_nodes_drop(&c.nodes);
}

static const struct {
    int uncommitted_batches;
} last_copies[] = {{0}, {1}};

/* The last copy of a committed batch is on a replica that has missed several elections, and the leader has lost the batch's epoch. The
 * replica keeps everything below its own high watermark, and supplies it. */
TEST_EACH(replica_repair, a_follower_keeps_committed_batches_that_its_leader_has_lost, last_copies)
{
    struct cluster c;
    int64_t size;

    init_with_two_epochs(&c);
    size = three_nodes_replica_size(&c.nodes, 1, 0);
    weir_node_crash(c.nodes.v[0], SIM_PROCESS);
    for (int i = 0; i < row->uncommitted_batches; i++)
        three_nodes_produce(&c.nodes, 1, c.topic, 0, 1);
    three_nodes_run(&c.nodes, 130000);
    weir_node_crash(c.nodes.v[1], SIM_POWER);
    crash_all(&c);
    start_without_last_epoch(&c);
    CHECK(fetch_error(&c, 1) == E_KAFKA_STORAGE_ERROR);
    three_nodes_run(&c.nodes, 130000); /* it saves the epochs that are left */
    restart(&c, 0);
    start_and_run(&c, 1);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(three_nodes_replica_size(&c.nodes, i, 0), size);
    CHECK(sim_file_size(c.nodes.sim, 1, "/data/0/t-0/weir-damage") < 0);
    three_nodes_drop(&c.nodes);
}

static const struct {
    int intact_batches;
    bool has_lost_epochs;
} divergences[] = {{BATCHES + 1, true}, {BATCHES, false}};

/* After an unclean election, a follower has committed other batches than its leader, whose end is damaged. The follower truncates them if
 * the logs differ before that damage, or if the leader still has its epochs. */
TEST_EACH(replica_repair, damage_does_not_hide_a_real_divergence, divergences)
{
    struct cluster c;

    cluster_init(&c, 1, 2);
    three_nodes_set(&c.nodes, "unclean.leader.election.enable", "true");
    three_nodes_set(&c.nodes, "retention.ms", "-1");
    weir_node_crash(c.nodes.v[1], SIM_PROCESS);
    for (int leader = 0; leader < 2; leader++) {
        CHECK(sim_call(c.nodes.sim, c.nodes.client, LOOP_NET, three_nodes_client_dial, &c.nodes));
        three_nodes_run(&c.nodes, 1000);
        for (int i = 0; i < 2; i++)
            three_nodes_produce(&c.nodes, leader, c.topic, 0, 1);
        three_nodes_run(&c.nodes, 130000);
        weir_node_crash(c.nodes.v[leader], SIM_PROCESS);
        if (leader == 0)
            CHECK_OK(sim_file_cut(c.nodes.sim, 1, SEGMENT, (int64_t)c.len / BATCHES * row->intact_batches));
        if (leader == 0 && row->has_lost_epochs)
            CHECK_OK(sim_file_remove(c.nodes.sim, 1, "/data/0/t-0/leader-epoch-checkpoint"));
        start_and_run(&c, 1 - leader);
    }
    start_and_run(&c, 1);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 1, TR_follower_truncates), 1);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_repaired), 0);
    three_nodes_drop(&c.nodes);
}

static const struct {
    const char *path;
} lost_epochs[] = {{"/data/0/t-0/leader-epoch-checkpoint"}, {"/data/0/t-0"}};

/* A follower has lost its committed batches and their epochs, and its leader can't supply those of the last epoch. The follower's log then
 * seems to diverge. It must stay damaged: if it were truncated, it would count as whole, and be elected without these offsets. */
TEST_EACH(replica_repair, a_follower_without_epochs_keeps_its_committed_offsets, lost_epochs)
{
    struct cluster c;

    init_with_two_epochs(&c);
    crash_all(&c);
    CHECK_OK(sim_file_flip(c.nodes.sim, 2, SEGMENT, (int64_t)c.len + BATCH_MAGIC_AT, 8));
    CHECK_OK(sim_file_cut(c.nodes.sim, 1, SEGMENT, (int64_t)c.len / BATCHES));
    CHECK_OK(sim_file_remove(c.nodes.sim, 1, row->path));
    weir_node_start(c.nodes.v[2]);
    start_and_run(&c, 1);
    start_and_run(&c, 0);
    restart(&c, 0);
    three_nodes_run(&c.nodes, 15000);
    CHECK(three_nodes_log_count(&c.nodes, 0, TR_follower_truncates) == 0);
    for (int node = 1; node <= 2; node++)
        CHECK(sim_file_size(c.nodes.sim, node, "/data/0/t-0/weir-damage") > 0);
    CHECK_EQ(three_nodes_replica_size(&c.nodes, 0, 0), (int64_t)c.len);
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
    three_nodes_run(&c.nodes, 2000);
    restart(&c, 0);
    three_nodes_run(&c.nodes, 5000);
    CHECK(fetch_error(&c, 2) == E_KAFKA_STORAGE_ERROR);
    weir_node_start(c.nodes.v[1]);
    three_nodes_run(&c.nodes, 10000);
    CHECK(fetch_error(&c, 2) == E_CORRUPT_MESSAGE);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_unrepairable), 1);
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
    three_nodes_set(&c.nodes, "retention.ms", "-1");
    flip_batch(&c, 0, 2);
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
    three_nodes_set(&c.nodes, "segment.ms", "1000");
    three_nodes_run(&c.nodes, 2000);
    three_nodes_produce(&c.nodes, 0, c.topic, 0, 1);
    three_nodes_set(&c.nodes, "cleanup.policy", "compact"); /* then the repair reads the active segment */
    three_nodes_run(&c.nodes, 2000);
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, "/data/0/t-0/00000000000000000005.log", BATCH_MAGIC_AT, 8));
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, SEGMENT, BATCH_MAGIC_AT, 8));
    CHECK(fetch_error(&c, 0) == E_KAFKA_STORAGE_ERROR);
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
TEST(replica_repair, a_node_stops_at_any_moment_of_a_repair)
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
TEST(replica_repair, a_replica_is_removed_at_any_moment_of_its_repair)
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
