/* Tests how logs without a manifest are believed or copied, on whole nodes. */
#include "base/compression/codec.h"
#include "log/dir/reserve.h"
#include "proto/bigend.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/Produce.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include <stdio.h>

#define FOLDER         "/data/0/t-0"
#define SEGMENT(digit) FOLDER "/0000000000000000000" #digit ".log"
enum { SEGMENTS = 4, WAIT_MS = 20000, PATH_BYTES = 200, SEGMENT_BYTES = 4096 };

static void stop_all_nodes(struct three_nodes *w)
{
    for (int i = 0; i < N; i++)
        weir_node_stop(w->v[i]);
    for (int i = 0; i < N; i++)
        CHECK(sim_run(w->sim, weir_node_over, w->v[i], 3 * WAIT_MS * NS_PER_MS));
}

/* t-0 has one batch in each segment, and all nodes are stopped. */
static void write_and_stop(struct three_nodes *w, const char *policy)
{
    struct uuid topic;

    three_nodes_init_with(w, 1, (const char *const[]){"log.verification.timeout.ms=20000"}, 1);
    topic = three_nodes_topic(w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(w, "segment.ms", "1000");
    three_nodes_set(w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(w, "cleanup.policy", policy);
    for (int i = 0; i < SEGMENTS; i++) {
        three_nodes_run(w, 2000);
        three_nodes_produce(w, 0, topic, 0, 1);
    }
    three_nodes_run(w, 2000);
    stop_all_nodes(w);
}

static void remove_segment(struct three_nodes *w, int i, int base)
{
    char name[PATH_BYTES];

    (void)snprintf(name, sizeof(name), FOLDER "/%020d.", base);
    three_nodes_remove_files(w, i, name);
}

static void add_segment_size(void *sum, const char *path, bool is_dir, int64_t size)
{
    *(int64_t *)sum += strcmp(path + strlen(path) - strlen(".log"), ".log") == 0 ? size : 0;
}

static void settle(struct three_nodes *w)
{
    three_nodes_run(w, WAIT_MS);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_dial, w));
    three_nodes_run(w, 1000);
}

static void start_unverified(struct three_nodes *w, int i)
{
    three_nodes_remove_files(w, i, "weir-manifest");
    weir_node_start(w->v[i]);
}

static void start_without_manifests(struct three_nodes *w)
{
    for (int i = 0; i < N; i++)
        start_unverified(w, i);
    settle(w);
}

static bool is_verified(struct three_nodes *w, int i)
{
    const struct ScrubResponse *out = three_nodes_request(w, i, wire_in(&w->requests[i], API_Scrub));

    return out->unverified_replicas == 0;
}

static bool has_copied_records(struct three_nodes *w, int i)
{
    return three_nodes_log_count(w, i, TR_damage_repaired) + three_nodes_log_count(w, i, TR_log_copied) > 0;
}

static void check_whole_and_verified(struct three_nodes *w, int i, int64_t size, bool has_copied)
{
    const struct ScrubResponse *out = three_nodes_request(w, i, wire_in(&w->requests[i], API_Scrub));
    int64_t sum = 0;

    CHECK_EQ(out->unverified_replicas, 0);
    for (int k = 0; k < out->findings.n; k++)
        CHECK_EQ(out->findings.v[k].outcome, SCRUB_REPAIRED);
    sim_files(w->sim, i + 1, FOLDER, add_segment_size, &sum);
    CHECK_EQ(sum, size);
    CHECK_EQ(has_copied_records(w, i), has_copied);
}

static const struct {
    const char *policy, *lost;
    bool others_keep_manifests;
} losses[] = {{"delete", NULL, false},
              {"compact", NULL, false},
              {"delete", FOLDER "/00000000000000000000.", false},
              {"compact", FOLDER "/00000000000000000000.", false},
              {"delete", FOLDER "/00000000000000000002.", false},
              {"compact", FOLDER "/00000000000000000002.", true},
              {"compact", FOLDER "/00000000000000000002.", false}};

static void start_node(struct three_nodes *w, int i, bool keeps_manifest)
{
    if (keeps_manifest)
        weir_node_start(w->v[i]);
    else
        start_unverified(w, i);
}

/* The manifests are gone. All replicas become verified, and only one that has lost a segment copies anything. */
TEST_LONG_EACH(unverified_logs, only_a_replica_that_has_lost_files_copies, losses)
{
    for (int bad = 0; bad < 2; bad++) {
        struct three_nodes w;
        int64_t size;

        write_and_stop(&w, row->policy);
        size = SEGMENTS * three_nodes_replica_size(&w, 0, 0);
        if (row->lost)
            three_nodes_remove_files(&w, bad, row->lost);
        for (int i = 0; i < N; i++)
            start_node(&w, i, row->others_keep_manifests && i != bad);
        settle(&w);
        for (int i = 0; i < N; i++)
            check_whole_and_verified(&w, i, size, row->lost && i == bad);
        three_nodes_drop(&w);
    }
}

/* A leader has lost a segment that the others have deleted. It doesn't serve the gap, and needs no operator. */
TEST(unverified_logs, a_gap_before_the_start_of_the_others_is_found)
{
    struct three_nodes w;

    write_and_stop(&w, "delete");
    for (int i = 0; i < N; i++) {
        three_nodes_remove_files(&w, i, "log-start-offset-checkpoint");
        three_nodes_remove_files(&w, i, FOLDER "/00000000000000000001.");
        if (i > 0)
            three_nodes_remove_files(&w, i, FOLDER "/00000000000000000000.");
    }
    start_without_manifests(&w);
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_log_has_hole), 1);
    for (int i = 0; i < N; i++)
        CHECK(is_verified(&w, i));
    three_nodes_drop(&w);
}

/* No replica is verified, and each has another damaged batch. They repair each other. */
TEST(unverified_logs, damaged_replicas_repair_each_other)
{
    struct three_nodes w;
    int64_t batch_size;

    write_and_stop(&w, "delete");
    batch_size = three_nodes_replica_size(&w, 0, 0);
    for (int i = 0; i < N; i++) {
        char path[PATH_BYTES];

        (void)snprintf(path, sizeof(path), FOLDER "/%020d.log", i);
        CHECK_OK(sim_file_flip(w.sim, i + 1, path, batch_size - 2, 1));
    }
    start_without_manifests(&w);
    for (int i = 0; i < N; i++)
        check_whole_and_verified(&w, i, SEGMENTS * batch_size, true);
    three_nodes_drop(&w);
}

/* A replica without its leader epochs can't see that a batch has a wrong one. The leader's segment replaces it. */
TEST(unverified_logs, a_wrong_epoch_is_replaced)
{
    const char *path = FOLDER "/00000000000000000000.log";
    struct three_nodes w;
    int64_t size;

    write_and_stop(&w, "delete");
    size = SEGMENTS * three_nodes_replica_size(&w, 0, 0);
    three_nodes_remove_files(&w, 1, FOLDER "/leader-epoch-checkpoint");
    for (int at = BATCH_PREFIX; at < BATCH_MAGIC_AT; at++)
        CHECK_OK(sim_file_flip(w.sim, 2, path, at, 0xff));
    start_without_manifests(&w);
    for (int i = 0; i < N; i++)
        check_whole_and_verified(&w, i, size, i == 1);
    three_nodes_drop(&w);
}

/* With the third replica down, a replica gets its lost files back from the second. In a compacted topic the second has to be verified
 * first, which may take the timeout. */
TEST_LONG_EACH(unverified_logs, two_replicas_need_no_third, losses)
{
    for (int bad = 0; bad < 2; bad++) {
        struct three_nodes w;
        int64_t size;

        write_and_stop(&w, row->policy);
        size = SEGMENTS * three_nodes_replica_size(&w, 0, 0);
        if (row->lost)
            three_nodes_remove_files(&w, bad, row->lost);
        for (int i = 0; i < 2; i++)
            start_node(&w, i, row->others_keep_manifests && i != bad);
        three_nodes_run(&w, 3 * WAIT_MS);
        settle(&w);
        for (int i = 0; i < 2; i++)
            check_whole_and_verified(&w, i, size, row->lost && i == bad);
        weir_node_start(w.v[2]);
        settle(&w);
        three_nodes_drop(&w);
    }
}

/* A segment has taken the name of the one before it. That looks like a gap that compaction has left. */
TEST(unverified_logs, a_gap_within_a_segment_is_filled)
{
    struct three_nodes w;
    uint8_t batch[1024];
    size_t len;

    write_and_stop(&w, "delete");
    CHECK_OK(sim_file_read(w.sim, 2, SEGMENT(2), 0, batch, sizeof(batch), &len));
    CHECK_OK(sim_file_put(w.sim, 2, SEGMENT(1), batch, len));
    three_nodes_remove_files(&w, 1, FOLDER "/00000000000000000002.");
    start_without_manifests(&w);
    check_whole_and_verified(&w, 1, SEGMENTS * (int64_t)len, true);
    three_nodes_drop(&w);
}

/* The leader is the longest, but has lost its manifest and offset 1 of a compacted log. One follower has that offset, and the other is empty.
 * The empty one doesn't copy the gap, even while the first is cut off. */
TEST(unverified_logs, a_follower_does_not_copy_a_gap_that_a_better_log_fills)
{
    struct three_nodes w;
    int64_t batch_size;

    write_and_stop(&w, "compact");
    batch_size = three_nodes_replica_size(&w, 0, 0);
    remove_segment(&w, 0, 1);
    remove_segment(&w, 1, SEGMENTS - 1);
    three_nodes_remove_files(&w, 2, FOLDER "/");
    for (int i = 1; i < N; i++) { /* so their logs count as new, and need no manifest */
        three_nodes_remove_files(&w, i, "-checkpoint");
        three_nodes_remove_files(&w, i, ".kafka_cleanshutdown");
    }
    sim_partition_port(w.sim, 2, N, WEIR_NODE_PORT);
    for (int i = 0; i < N; i++)
        start_unverified(&w, i);
    three_nodes_run(&w, WAIT_MS / 2);
    sim_partition_port(w.sim, 2, 0, 0);
    three_nodes_run(&w, WAIT_MS);
    settle(&w);
    for (int i = 0; i < N; i++)
        check_whole_and_verified(&w, i, SEGMENTS * batch_size, i == 0);
    three_nodes_drop(&w);
}

/* t-0 has one batch in each segment, on nodes 0 and 1. Node 1 has died, and then node 0 was stopped. */
static struct uuid write_and_outlive(struct three_nodes *w)
{
    struct uuid topic;

    three_nodes_init_with(w, 1, (const char *const[]){"log.verification.timeout.ms=40000"}, 1);
    topic = three_nodes_topic(w, 1, 2, "min.insync.replicas", "1");
    three_nodes_set(w, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(w, "segment.ms", "1000");
    for (int i = 0; i < SEGMENTS; i++) {
        three_nodes_produce(w, 0, topic, 0, 1);
        three_nodes_run(w, 2000);
    }
    weir_node_crash(w->v[1], SIM_PROCESS);
    three_nodes_run(w, WAIT_MS);
    three_nodes_stop(w, 0);
    return topic;
}

static int64_t stored_bytes(struct three_nodes *w, int i)
{
    int64_t sum = 0;

    sim_files(w->sim, i + 1, FOLDER, add_segment_size, &sum);
    return sum;
}

/* The only other replica stays down. After the timeout the log is believed, and compacted. */
TEST(unverified_logs, a_log_is_believed_after_the_timeout)
{
    struct three_nodes w;

    write_and_outlive(&w);
    start_unverified(&w, 0);
    settle(&w);
    three_nodes_set(&w, "cleanup.policy", "compact");
    three_nodes_run(&w, WAIT_MS);
    CHECK_EQ(stored_bytes(&w, 0), stored_bytes(&w, 1));
    three_nodes_run(&w, 4 * WAIT_MS);
    CHECK(stored_bytes(&w, 0) < stored_bytes(&w, 1));
    CHECK(is_verified(&w, 0));
    weir_node_start(w.v[1]);
    settle(&w);
    three_nodes_drop(&w);
}

static const struct ListOffsetsResponse_ListOffsetsPartitionResponse *list_earliest(struct three_nodes *w)
{
    const void *in =
        WIRE_BUILD(&w->requests[0], ListOffsets, .topic = "t", .timestamp = TIMESTAMP_OF_EARLIEST);
    const struct ListOffsetsResponse *out = three_nodes_request(w, 0, in);

    return out->topics.v[0].partitions.v;
}

static int16_t fetch_first_offset(struct three_nodes *w, struct uuid topic)
{
    const struct FetchResponse *out =
        three_nodes_request(w, 0, WIRE_BUILD(&w->requests[0], Fetch, .topic_id = topic));

    return out->responses.v[0].partitions.v[0].error_code;
}

/* A leader has lost its first segment, and the intact replica is down beyond the timeout. Neither it nor a consumer takes that start. */
TEST(unverified_logs, nobody_takes_a_start_that_is_not_confirmed)
{
    struct three_nodes w;
    const struct uuid topic = write_and_outlive(&w);
    const int64_t size = stored_bytes(&w, 1);

    three_nodes_remove_files(&w, 0, FOLDER "/00000000000000000000.");
    three_nodes_remove_files(&w, 0, "checkpoint");
    start_unverified(&w, 0);
    three_nodes_run(&w, 5 * WAIT_MS);
    settle(&w);
    CHECK_EQ(list_earliest(&w)->error_code, err_wire(E_OFFSET_NOT_AVAILABLE));
    CHECK_EQ(fetch_first_offset(&w, topic), err_wire(E_KAFKA_STORAGE_ERROR));
    weir_node_start(w.v[1]);
    settle(&w);
    for (int i = 0; i < 2; i++)
        check_whole_and_verified(&w, i, size, i == 0);
    three_nodes_drop(&w);
}

/* A follower has only an empty segment left, which begins within the second batch. It goes back to that batch, and to the first too. */
TEST(unverified_logs, moving_the_start_to_a_batch_confirms_no_start)
{
    struct three_nodes w;

    three_nodes_init(&w, 1);
    const struct uuid topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");

    for (int i = 0; i < 2; i++, three_nodes_run(&w, 2000))
        three_nodes_produce(&w, 0, topic, 0, 2);
    three_nodes_stop(&w, 1);
    remove_segment(&w, 1, 0);
    CHECK_OK(sim_file_put(w.sim, 2, SEGMENT(3), "", 0));
    three_nodes_remove_files(&w, 1, "checkpoint");
    start_unverified(&w, 1);
    settle(&w);
    check_whole_and_verified(&w, 1, stored_bytes(&w, 0), true);
    three_nodes_drop(&w);
}

/* A leader has appended two records while its only follower was down. Then its disk loses all but the last of them, so its log is the
 * longest and begins after the follower's end. The lost record wasn't committed, so the follower takes over without an operator. */
TEST(unverified_logs, a_start_from_lost_files_proves_no_commit)
{
    struct three_nodes w;
    int64_t committed_bytes;

    three_nodes_init(&w, 1);
    const struct uuid topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "2");
    three_nodes_set(&w, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    for (int i = 0; i < SEGMENTS; i++) {
        if (i == 2)
            three_nodes_stop(&w, 1);
        three_nodes_produce(&w, 0, topic, 0, 1);
        three_nodes_run(&w, 2000);
    }
    three_nodes_stop(&w, 0);
    committed_bytes = stored_bytes(&w, 1);
    for (int base = 0; base < SEGMENTS - 1; base++)
        remove_segment(&w, 0, base);
    three_nodes_remove_files(&w, 0, "checkpoint");
    start_unverified(&w, 0);
    weir_node_start(w.v[1]);
    settle(&w);
    settle(&w);
    for (int i = 0; i < 2; i++) {
        CHECK(is_verified(&w, i));
        CHECK_EQ(stored_bytes(&w, i), committed_bytes);
    }
    three_nodes_drop(&w);
}

/* Retention has gone further on the leader than on its follower. The expired records aren't copied back. */
TEST(unverified_logs, retention_explains_a_later_start)
{
    const char *const settings[] = {"log.repair.io.max.bytes.per.second=1",
                                    "log.retention.check.interval.ms=86400000"};
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init_with(&w, 1, settings, 2);
    topic = three_nodes_topic(&w, 1, 2, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    three_nodes_set(&w, "retention.ms", "1000");
    for (int i = 0; i < SEGMENTS; i++) {
        three_nodes_produce(&w, 0, topic, 0, 1);
        three_nodes_run(&w, 2000);
    }
    three_nodes_stop(&w, 1);
    three_nodes_stop(&w, 0);
    three_nodes_stop(&w, 2);
    three_nodes_remove_files(&w, 0, FOLDER "/00000000000000000000.");
    three_nodes_remove_files(&w, 0, FOLDER "/00000000000000000001.");
    three_nodes_remove_files(&w, 0, FOLDER "/00000000000000000002.");
    three_nodes_remove_files(&w, 0, "log-start-offset-checkpoint");
    start_without_manifests(&w);
    CHECK(is_verified(&w, 0));
    /* A replica whose start rises also runs retention, which may delete the last segment too. */
    CHECK(list_earliest(&w)->offset >= SEGMENTS - 1);
    three_nodes_drop(&w);
}

/* Node 0 leads, and is killed with n batches that only it has. The others commit as many in the next epoch. */
static void fork_log(struct three_nodes *w, struct uuid topic, int n)
{
    for (int other = 2; other <= N; other++)
        sim_partition(w->sim, 1, other, true);
    for (int i = 0; i < n; i++)
        three_nodes_produce(w, 0, topic, 0, 1);
    weir_node_crash(w->v[0], SIM_PROCESS);
    three_nodes_run(w, WAIT_MS);
    for (int other = 2; other <= N; other++)
        sim_partition(w->sim, 1, other, false);
    for (int i = 0; i < n; i++, three_nodes_run(w, 2000))
        three_nodes_produce(w, 1, topic, 0, 1);
}

/* Forks the log at offset 1, and returns the position of that batch. */
static int64_t diverge(struct three_nodes *w)
{
    struct uuid topic;
    int64_t at;

    three_nodes_init(w, 1);
    topic = three_nodes_topic(w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_produce(w, 0, topic, 0, 1);
    three_nodes_run(w, 2000);
    at = three_nodes_replica_size(w, 0, 0);
    fork_log(w, topic, 1);
    return at;
}

static bool has_converged(struct three_nodes *w, int64_t at)
{
    uint8_t heads[2][BATCH_HEAD] = {0};
    size_t len;

    CHECK_OK(sim_file_read(w->sim, 1, SEGMENT(0), at, heads[0], BATCH_HEAD, &len));
    CHECK_OK(sim_file_read(w->sim, 3, SEGMENT(0), at, heads[1], BATCH_HEAD, &len));
    return memcmp(heads[0], heads[1], BATCH_HEAD) == 0;
}

/* Only a dead replica could confirm the leader's last batch. A follower that has another batch there doesn't wait for that. */
TEST(unverified_logs, a_diverged_follower_waits_for_no_dead_replica)
{
    struct three_nodes w;
    const int64_t at = diverge(&w);

    weir_node_crash(w.v[2], SIM_PROCESS);
    three_nodes_stop(&w, 1);
    start_unverified(&w, 1);
    weir_node_start(w.v[0]);
    settle(&w);
    three_nodes_set(&w, "unclean.leader.election.enable", "true");
    three_nodes_run(&w, WAIT_MS);
    CHECK(has_converged(&w, at));
    weir_node_start(w.v[2]);
    settle(&w);
    three_nodes_drop(&w);
}

/* A follower's manifest ends after offset 0, so one that keeps it suspects the later batches. */
static const struct {
    bool shares_batch, keeps_manifest;
} forked_followers[] = {{false, false}, {false, true}, {true, false}, {true, true}};

/* Offsets 0, 1 and 2 have an epoch each. The leader begins at offset 3, and one follower ends after offset 0. The other has forked, and
 * supplies the offsets in between only if it has the leader's offset 3. */
TEST_EACH(unverified_logs, a_diverged_follower_supplies_what_precedes_a_shared_batch, forked_followers)
{
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init_with(&w, 1, (const char *const[]){"log.flush.offset.checkpoint.interval.ms=600000"}, 1);
    topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    for (int leader = 0; leader < 2; leader++, settle(&w)) {
        three_nodes_produce(&w, leader, topic, 0, 1);
        three_nodes_run(&w, 500); /* it has acks=1 */
        three_nodes_stop(&w, leader);
        weir_node_start(w.v[leader]);
    }
    for (int i = 0; i < 2 * row->shares_batch; i++, three_nodes_run(&w, 2000))
        three_nodes_produce(&w, 0, topic, 0, 1);
    fork_log(&w, topic, 2);
    three_nodes_stop(&w, 2);
    three_nodes_stop(&w, 1);
    for (int offset = 0; offset < 3; offset++)
        remove_segment(&w, 1, offset);
    for (int offset = 1; offset < 6; offset++)
        remove_segment(&w, 2, offset);
    start_node(&w, 0, row->keeps_manifest);
    for (int i = 1; i < N; i++) {
        three_nodes_remove_files(&w, i, "-checkpoint");
        start_unverified(&w, i);
    }
    settle(&w);
    CHECK_EQ(three_nodes_log_count(&w, 1, TR_damage_repaired), row->shares_batch);
    for (int i = 0; i < N && row->shares_batch; i++)
        CHECK(is_verified(&w, i) && stored_bytes(&w, i) == stored_bytes(&w, 1));
    three_nodes_drop(&w);
}

/* A flipped bit gives a batch that was never committed the epoch of the leader's batch. The replica truncates it. */
TEST(unverified_logs, a_batch_does_not_pass_for_the_leaders)
{
    struct three_nodes w;
    const int64_t at = diverge(&w);

    CHECK_OK(sim_file_flip(w.sim, 1, SEGMENT(0), at + BATCH_MAGIC_AT - 1, 1));
    weir_node_start(w.v[0]);
    settle(&w);
    CHECK(has_converged(&w, at));
    check_whole_and_verified(&w, 0, 2 * at, false);
    three_nodes_drop(&w);
}

/* Puts a valid batch with the same offset and epoch in its place. */
static void replace_batch(struct three_nodes *w, int i, int number)
{
    uint8_t bytes[SEGMENT_BYTES];
    struct slice all = {bytes, 0}, rest;
    struct batch_view v;

    CHECK_OK(sim_file_read(w->sim, i + 1, SEGMENT(0), 0, bytes, sizeof(bytes), &all.len));
    rest = all;
    for (int k = 0; k <= number; k++)
        CHECK_OK(batch_next(&rest, &v));
    v.p[v.len - 2] ^= 1;
    put_be32(v.p + BATCH_MAGIC_AT + 1, crc32c(0, v.p + BATCH_CRC_FROM, v.len - BATCH_CRC_FROM));
    CHECK_OK(sim_file_put(w->sim, i + 1, SEGMENT(0), bytes, all.len));
}

static uint32_t segment_crc(struct three_nodes *w, int i)
{
    uint8_t bytes[SEGMENT_BYTES];
    size_t len;

    CHECK_OK(sim_file_read(w->sim, i + 1, SEGMENT(0), 0, bytes, sizeof(bytes), &len));
    return crc32c(0, bytes, len);
}

/* Returns the segment's CRC. */
static uint32_t write_one_segment(struct three_nodes *w, const char *policy, int n_batches)
{
    struct uuid topic;

    three_nodes_init(w, 1);
    topic = three_nodes_topic(w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(w, "cleanup.policy", policy);
    for (int i = 0; i < n_batches; i++)
        three_nodes_produce(w, 0, topic, 0, 1);
    three_nodes_run(w, 1000);
    return segment_crc(w, 0);
}

static const struct {
    const char *policy;
} policies[] = {{"delete"}, {"compact"}};

/* Nothing of a log without a manifest is believed while a verified one can be had, not even a valid batch. */
TEST_EACH(unverified_logs, a_segment_that_differs_is_replaced, policies)
{
    struct three_nodes w;
    const uint32_t crc = write_one_segment(&w, row->policy, 3);

    three_nodes_stop(&w, 0);
    replace_batch(&w, 0, 1);
    start_unverified(&w, 0);
    settle(&w);
    for (int i = 0; i < N; i++)
        CHECK(is_verified(&w, i) && segment_crc(&w, i) == crc);
    three_nodes_drop(&w);
}

/* The scan believes the disk even about a batch that was appended after the start. So that batch is copied again too. */
TEST(unverified_logs, what_arrives_before_the_scan_is_doubted)
{
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init_with(&w, 1, (const char *const[]){"log.scrub.io.max.bytes.per.second=10"}, 1);
    topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
    for (int i = 0; i < 2; i++)
        three_nodes_produce(&w, 0, topic, 0, 15);
    three_nodes_run(&w, 1000);
    three_nodes_stop(&w, 2);
    three_nodes_produce(&w, 0, topic, 0, 1);
    start_unverified(&w, 2);
    three_nodes_run(&w, WAIT_MS / 4);
    replace_batch(&w, 2, 2);
    three_nodes_run(&w, 10 * WAIT_MS);
    CHECK_EQ(three_nodes_log_count(&w, 2, TR_log_copied), 1);
    CHECK_EQ(segment_crc(&w, 2), segment_crc(&w, 0));
    three_nodes_drop(&w);
}

/* A flipped bit raises the offset of the last batch in a compacted topic. The other replicas don't get that batch a second time. */
TEST(unverified_logs, a_raised_last_offset_does_not_lengthen_the_log)
{
    enum { LAST_OFFSET_BYTE = 7 };
    struct three_nodes w;
    const uint32_t crc = write_one_segment(&w, "compact", 2);

    for (int i = 0; i < N; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    CHECK_OK(
        sim_file_flip(w.sim, 1, SEGMENT(0), three_nodes_replica_size(&w, 0, 0) / 2 + LAST_OFFSET_BYTE, 64));
    start_without_manifests(&w);
    for (int i = 0; i < N; i++)
        CHECK_EQ(segment_crc(&w, i), crc);
    three_nodes_drop(&w);
}

/* A compacted log seems the longest, but only by the name of an empty file. It isn't elected, so no offsets have to be given up. */
TEST(unverified_logs, an_empty_file_wins_no_election)
{
    struct three_nodes w;

    write_and_stop(&w, "compact");
    CHECK_OK(sim_file_put(w.sim, 1, SEGMENT(9), "", 0));
    start_unverified(&w, 0);
    for (int i = 1; i < N; i++)
        weir_node_start(w.v[i]);
    settle(&w);
    check_whole_and_verified(&w, 0, SEGMENTS * three_nodes_replica_size(&w, 1, 0), false);
    three_nodes_drop(&w);
}

/* A folder without a topic id isn't taken for a deleted topic's if the checkpoint knows that its log has had a manifest. */
TEST(unverified_logs, the_checkpoint_vouches_for_a_folder_without_an_id)
{
    struct three_nodes w;
    int64_t size;

    write_and_stop(&w, "delete");
    size = SEGMENTS * three_nodes_replica_size(&w, 0, 0);
    for (int i = 0; i < N; i++)
        weir_node_start(w.v[i]);
    three_nodes_run(&w, WAIT_MS);
    weir_node_crash(w.v[0], SIM_POWER);
    three_nodes_remove_files(&w, 0, FOLDER "/weir-manifest");
    three_nodes_remove_files(&w, 0, FOLDER "/partition.metadata");
    three_nodes_remove_files(&w, 0, "recovery-point-offset-checkpoint");
    weir_node_start(w.v[0]);
    settle(&w);
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_partition_stray), 0);
    check_whole_and_verified(&w, 0, size, false);
    three_nodes_drop(&w);
}

static void produce_record(struct three_nodes *w, struct uuid topic, const char *key, struct slice value)
{
    struct ProduceRequest *in = three_nodes_produce_in(w, 0, topic, 0, 1, 1);
    struct batch_spec spec;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.key = SLICE(key), .value = value};
    spec.n = 1;
    bytes_init(&batch, io_heap(w->client));
    batch_build(NULL, &spec, &batch);
    in->topic_data.v[0].partition_data.v[0].records = bytes_slice(&batch);
    (void)three_nodes_request(w, 0, in);
    bytes_drop(&batch);
    three_nodes_run(w, WAIT_MS);
}

/* The other replicas have removed a key and its tombstone. A replica that still has the key is replaced, because it may have lost the tombstone. */
TEST(unverified_logs, a_deleted_key_does_not_return)
{
    for (int is_lost = 0; is_lost < 2; is_lost++) {
        struct three_nodes w;
        struct uuid topic;

        three_nodes_init(&w, 1);
        topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
        three_nodes_set(&w, "segment.ms", "1000");
        three_nodes_set(&w, "delete.retention.ms", "0");
        three_nodes_set(&w, "min.cleanable.dirty.ratio", "0");
        produce_record(&w, topic, "deleted", SLICE("v"));
        produce_record(&w, topic, "deleted", SLICE_NULL);
        produce_record(&w, topic, "kept", SLICE("v"));
        three_nodes_stop(&w, 2);
        three_nodes_set(&w, "cleanup.policy", "compact");
        for (int i = 0; i < 3; i++)
            produce_record(&w, topic, "later", SLICE("v"));
        if (is_lost)
            three_nodes_remove_files(&w, 2, FOLDER "/00000000000000000001.");
        start_unverified(&w, 2);
        settle(&w);
        CHECK(is_verified(&w, 2));
        CHECK_EQ(three_nodes_log_count(&w, 2, TR_log_copied), 1);
        three_nodes_drop(&w);
    }
}

/* Kafka has compacted further than the others, and hasn't noted that. Its log is believed, and nothing is copied. */
TEST(unverified_logs, what_kafka_has_written_is_believed)
{
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init_with(&w, 1, (const char *const[]){"log.cleaner.backoff.ms=86400000"}, 1);
    topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    three_nodes_set(&w, "cleanup.policy", "compact");
    produce_record(&w, topic, "kept", SLICE("v"));
    for (int i = 0; i < 3; i++)
        produce_record(&w, topic, "changed", SLICE("v"));
    three_nodes_stop(&w, 2);
    three_nodes_start_as_kafka(&w, 2);
    three_nodes_stop(&w, 2);
    CHECK_OK(sim_file_remove(w.sim, 3, SEGMENT(1)));
    three_nodes_remove_files(&w, 2, FOLDER "/00000000000000000001.");
    start_unverified(&w, 2);
    settle(&w);
    CHECK(!has_copied_records(&w, 2));
    CHECK(is_verified(&w, 2));
    three_nodes_drop(&w);
}

/* A log that stays unverified, here for its start, is compacted after the timeout. So its disk doesn't fill up. */
TEST(unverified_logs, the_timeout_permits_compaction)
{
    struct three_nodes w;
    int64_t size;

    write_and_outlive(&w);
    remove_segment(&w, 0, 0);
    three_nodes_remove_files(&w, 0, "checkpoint");
    size = stored_bytes(&w, 0);
    start_unverified(&w, 0);
    settle(&w);
    three_nodes_set(&w, "cleanup.policy", "compact");
    three_nodes_run(&w, 5 * WAIT_MS);
    CHECK(!is_verified(&w, 0) && stored_bytes(&w, 0) < size);
    weir_node_start(w.v[1]);
    settle(&w);
    three_nodes_drop(&w);
}

static void add_set_aside_size(void *sum, const char *path, bool is_dir, int64_t size)
{
    *(int64_t *)sum += strstr(path, "weir-set-aside") ? size : 0;
}

/* Three compacted replicas without manifests each lack another key. The leader's log is believed, and the followers set theirs aside. */
TEST(unverified_logs, a_replaced_log_is_set_aside)
{
    struct three_nodes w;
    struct uuid topic;
    int64_t sizes[N], n_kept = 0;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    three_nodes_set(&w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(&w, "cleanup.policy", "compact");
    for (const char *key = "abcde"; *key; key++)
        produce_record(&w, topic, key, SLICE("v"));
    stop_all_nodes(&w);
    for (int i = 0; i < N; i++) {
        remove_segment(&w, i, i + 1);
        sizes[i] = stored_bytes(&w, i);
    }
    start_without_manifests(&w);
    for (int i = 0; i < N; i++) {
        int64_t set_aside = 0;

        sim_files(w.sim, i + 1, "/data/0", add_set_aside_size, &set_aside);
        CHECK(is_verified(&w, i) && stored_bytes(&w, i) == stored_bytes(&w, 0));
        n_kept += set_aside == sizes[i];
    }
    CHECK_EQ(n_kept, N - 1);
    three_nodes_drop(&w);
}

static const struct {
    const char *
        compaction_lag_ms; /* with "0", the leader's checkpoint says that the closed segments are compacted */
    bool is_from_kafka;
} emptied_leaders[] = {{"86400000", false}, {"0", false}, {"86400000", true}};

/* No replica of a compacted log has a manifest. The leader's closed segments were emptied, but its log is as long as the others. That log
 * replaces no intact log, and gets its records back. */
TEST_EACH(unverified_logs, an_unexplained_gap_replaces_no_records, emptied_leaders)
{
    struct three_nodes w;
    struct uuid topic;
    int64_t size;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    three_nodes_set(&w, "min.compaction.lag.ms", row->compaction_lag_ms);
    three_nodes_set(&w, "cleanup.policy", "compact");
    produce_record(&w, topic, "first", SLICE("v"));
    produce_record(&w, topic, "second", SLICE("v"));
    if (row->is_from_kafka) {
        three_nodes_stop(&w, 0);
        three_nodes_start_as_kafka(&w, 0);
    }
    stop_all_nodes(&w);
    size = stored_bytes(&w, 0);
    CHECK_OK(sim_file_cut(w.sim, 1, SEGMENT(0), 0));
    start_without_manifests(&w);
    for (int i = 0; i < N; i++)
        check_whole_and_verified(&w, i, size, i == 0);
    three_nodes_drop(&w);
}

/* A follower that has crashed and lost its epoch journal checks its leader epochs with the leader. An epoch begins within a gap of the
 * leader's log. The follower doesn't wait until the leader serves that gap, because the leader waits for the follower to fill the gap. */
TEST(unverified_logs, a_follower_checks_its_epochs_despite_the_leaders_gap)
{
    struct three_nodes w;

    three_nodes_init(&w, 1);
    const struct uuid topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");

    three_nodes_set(&w, "segment.ms", "1000");
    three_nodes_set(&w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(&w, "cleanup.policy", "compact");
    produce_record(&w, topic, "first", SLICE("v"));
    CHECK_EQ(three_nodes_reassign(&w, 0, (struct ids){(int32_t[]){1, 2}, 2}), 0);
    three_nodes_wait_reassigned(&w, 0);
    three_nodes_run(&w, 1000);
    produce_record(&w, topic, "second", SLICE("v"));
    produce_record(&w, topic, "third", SLICE("v"));
    weir_node_crash(w.v[1], SIM_PROCESS);
    produce_record(&w, topic, "fourth", SLICE("v")); /* the longer log gets node 0 elected */
    three_nodes_stop(&w, 0);
    three_nodes_stop(&w, 2);
    const int64_t size = stored_bytes(&w, 0);

    CHECK_OK(sim_file_cut(w.sim, 1, SEGMENT(1), 0));
    CHECK_OK(sim_file_remove(w.sim, 2, "/meta/weir-epoch-journal.0"));
    CHECK_OK(sim_file_remove(w.sim, 2, "/meta/weir-epoch-journal.1"));
    three_nodes_remove_files(&w, 1, "recovery-point");
    start_without_manifests(&w);
    for (int i = 0; i < 2; i++)
        check_whole_and_verified(&w, i, size, i == 0);
    three_nodes_drop(&w);
}

/* An unverified follower serves no consumer until its leader has found that their logs don't diverge. */
TEST(unverified_logs, a_follower_serves_no_consumer_before_it_agrees)
{
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, N, "retention.ms", "-1");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_stop(&w, 0);
    sim_partition_port(w.sim, 1, N, WEIR_NODE_PORT);
    start_unverified(&w, 0);
    settle(&w);
    CHECK_EQ(fetch_first_offset(&w, topic), err_wire(E_NOT_LEADER_OR_FOLLOWER));
    three_nodes_drop(&w);
}

/* Node 2 has lost its manifest and a segment of a compacted log. Its disk has room for a few appends, but not for a copy. */
static void start_without_room_for_a_copy(struct three_nodes *w)
{
    static const uint8_t value[200000];
    struct uuid topic;

    three_nodes_init_with(w, 1, (const char *const[]){"log.verification.timeout.ms=120000"}, 1);
    topic = three_nodes_topic(w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(w, "segment.ms", "1000");
    three_nodes_set(w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(w, "cleanup.policy", "compact");
    for (int i = 0; i < SEGMENTS; i++)
        produce_record(w, topic, "key", slice_of(value, sizeof(value)));
    three_nodes_stop(w, 2);
    remove_segment(w, 2, 1);
    sim_disk_limit(w->sim, 3, sim_disk_used(w->sim, 3) + LOG_KEEP_FREE_BYTES + 2 * (int64_t)sizeof(value));
    start_unverified(w, 2);
    settle(w);
    CHECK_EQ(three_nodes_log_count(w, 2, TR_damage_not_repaired), 1);
}

/* A follower that can't begin its copy doesn't keep its leader from compacting. */
TEST_LONG(unverified_logs, a_copy_without_room_holds_no_compaction)
{
    struct three_nodes w;

    start_without_room_for_a_copy(&w);
    const int64_t size = stored_bytes(&w, 0);
    three_nodes_set(&w, "min.compaction.lag.ms", "0");
    three_nodes_run(&w, 4 * WAIT_MS);
    CHECK(stored_bytes(&w, 0) < size);
    three_nodes_drop(&w);
}

/* A log has waited for room beyond the timeout. It isn't believed when the verified replicas are then out of reach for a shorter time. */
TEST_LONG(unverified_logs, the_timeout_begins_when_a_replica_falls_silent)
{
    struct three_nodes w;

    start_without_room_for_a_copy(&w);
    three_nodes_run(&w, 8 * WAIT_MS);
    sim_partition_port(w.sim, 3, N, WEIR_NODE_PORT);
    three_nodes_run(&w, 5 * WAIT_MS);
    sim_partition_port(w.sim, 3, 0, 0);
    sim_disk_limit(w.sim, 3, -1);
    three_nodes_run(&w, 4 * WAIT_MS);
    CHECK_EQ(stored_bytes(&w, 2), stored_bytes(&w, 0));
    three_nodes_drop(&w);
}

/* Segments of a compacted log expire more often than its copy takes. The copy ends all the same, and retention then catches up. */
TEST_LONG(unverified_logs, retention_does_not_restart_the_copy_of_a_compacted_log)
{
    enum { KEPT_SEGMENTS = 10 };
    static const uint8_t value[10000];
    const char *const settings[] = {"log.repair.io.max.bytes.per.second=1500",
                                    "log.retention.check.interval.ms=1000"};
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init_with(&w, 1, settings, 2);
    topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "internal.segment.bytes", "15000");
    three_nodes_set(&w, "retention.ms", "210000");
    three_nodes_set(&w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(&w, "cleanup.policy", "compact,delete");
    for (int i = 0; i < KEPT_SEGMENTS; i++)
        produce_record(&w, topic, "key", slice_of(value, sizeof(value)));
    three_nodes_stop(&w, 2);
    remove_segment(&w, 2, KEPT_SEGMENTS - 2);
    start_unverified(&w, 2);
    for (int i = 0; i < KEPT_SEGMENTS / 2; i++)
        produce_record(&w, topic, "key", slice_of(value, sizeof(value)));
    CHECK_EQ(three_nodes_log_count(&w, 2, TR_log_copied), 1);
    CHECK_EQ(stored_bytes(&w, 2), stored_bytes(&w, 0));
    weir_node_crash(w.v[2], SIM_POWER);
    weir_node_start(w.v[2]);
    settle(&w);
    CHECK(is_verified(&w, 2) && stored_bytes(&w, 2) == stored_bytes(&w, 0));
    three_nodes_drop(&w);
}

/* A node's first check for retention empties a compacted log while the source is asked for a checksum. Nothing is left to copy. */
TEST_LONG(unverified_logs, a_log_may_expire_during_its_check)
{
    const char *const settings[] = {"log.repair.io.max.bytes.per.second=20000",
                                    "replication.quota.window.num=60",
                                    "log.retention.check.interval.ms=86400000"};
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init_with(&w, 1, settings, 3);
    topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    three_nodes_set(&w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(&w, "cleanup.policy", "compact,delete");
    for (int i = 0; i < SEGMENTS; i++)
        produce_record(&w, topic, "key", SLICE("v"));
    three_nodes_stop(&w, 2);
    three_nodes_set(&w, "retention.ms", "1000");
    remove_segment(&w, 2, 1);
    start_unverified(&w, 2);
    three_nodes_run(&w, 3 * WAIT_MS);
    settle(&w);
    CHECK(is_verified(&w, 2) && stored_bytes(&w, 2) == 0);
    three_nodes_drop(&w);
}
