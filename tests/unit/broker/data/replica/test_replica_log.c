/* Tests the contents of a replica's log after truncations, power cuts and corruption. */
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define RECOVERY_POINTS "/data/0/recovery-point-offset-checkpoint"

static const char *const sets[] = {"log.flush.offset.checkpoint.interval.ms=300"};

/* Returns the offset of t-0 in this checkpoint file of node 0, or -1. */
static int checkpoint_of(const struct three_nodes *w, const char *path)
{
    char text[256] = "";
    const char *row;
    size_t got;
    int offset = -1;

    CHECK_OK(sim_file_read(w->sim, 1, path, 0, text, sizeof(text) - 1, &got));
    row = strstr(text, "t 0 ");
    CHECK(!row || sscanf(row, "t 0 %d", &offset) == 1);
    return offset;
}

static int recovery_point(const struct three_nodes *w)
{
    return checkpoint_of(w, RECOVERY_POINTS);
}

/* The recovery point never passes the high watermark. Uncommitted records may be truncated and replaced before the next checkpoint, so
 * they must be scanned after a power cut. */
TEST(replica_log, recovery_point_covers_only_what_has_committed)
{
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 1, sets, 1);
    topic =
        three_nodes_topic(&w, 1, 3, "min.insync.replicas", "3"); /* nothing commits while a node is missing */
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 2000);
    CHECK_EQ(recovery_point(&w), 1);
    weir_node_crash(w.v[2], SIM_PROCESS);
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 2000);
    CHECK_EQ(recovery_point(&w), 1);
    weir_node_start(w.v[2]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[2], 20000 * NS_PER_MS));
    three_nodes_run(&w, 5000);
    CHECK_EQ(recovery_point(&w), 2);
    three_nodes_drop(&w);
}

static bool has_all_records(void *arg)
{
    const struct three_nodes *w = arg;

    return three_nodes_replica_size(w, 2, 0) == three_nodes_replica_size(w, 0, 0);
}

/* A follower copies a batch that exceeds replica.fetch.response.max.bytes, even if the topic's max.message.bytes has since been lowered
 * below the batch's size. */
TEST(replica_log, a_follower_copies_a_batch_above_the_limit_of_its_topic)
{
    static const char *const small[] = {"replica.fetch.response.max.bytes=1000"};
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 4, small, 1);
    topic = three_nodes_topic(&w, 1, 3, "max.message.bytes", "1000000");
    weir_node_crash(w.v[2], SIM_PROCESS);
    for (int i = 0; i < 2; i++)
        three_nodes_produce(&w, 0, topic, 0, 5000); /* 550 KB */
    three_nodes_set(&w, "max.message.bytes", "1000");
    weir_node_start(w.v[2]);
    CHECK(sim_run(w.sim, has_all_records, &w, 20000 * NS_PER_MS));
    CHECK(sim_run(w.sim, weir_node_up, w.v[2], 20000 * NS_PER_MS));
    three_nodes_drop(&w);
}

/* If the follower of an idle partition stops fetching, it stays in the ISR for replica.lag.time.max.ms. Its lag isn't counted from the
 * partition's last record. */
TEST(replica_log, a_silent_follower_of_a_quiet_partition_stays_in_sync_for_a_while)
{
    /* The controller must not act first, also if the follower was the previous controller. */
    static const char *const lag[] = {"replica.lag.time.max.ms=4000", "broker.session.timeout.ms=20000",
                                      "log.dir.hang.timeout.ms=20000"};
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 3, lag, 3);
    topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "1");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 20000);
    sim_pause(w.sim, 2, true);
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 2500); /* the ISR is checked every two seconds */
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_isr_proposed), 0);
    three_nodes_run(&w, 5000);
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_isr_proposed), 1);
    sim_pause(w.sim, 2, false);
    three_nodes_run(&w, 5000);
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_isr_proposed), 2);
    three_nodes_drop(&w);
}

/* A default consumer_byte_rate quota doesn't limit the fetches of followers. */
TEST(replica_log, quotas_of_clients_dont_limit_followers)
{
    struct AlterClientQuotasRequest *quota;
    const struct FetchResponse *out;
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 4, sets, 1);
    topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "1");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_produce(&w, 0, topic, 0, 1);
    quota = wire_in(&w.requests[0], API_AlterClientQuotas);
    PROTO_ARRAY_NEW(&w.requests[0].arena, AlterClientQuotasRequest_EntryData, quota->entries, 1);
    PROTO_ARRAY_NEW(&w.requests[0].arena, AlterClientQuotasRequest_EntityData, quota->entries.v[0].entity, 1);
    quota->entries.v[0].entity.v[0].entity_type = SLICE("client-id");
    quota->entries.v[0].entity.v[0].entity_name = SLICE_NULL; /* all */
    PROTO_ARRAY_NEW(&w.requests[0].arena, AlterClientQuotasRequest_OpData, quota->entries.v[0].ops, 1);
    quota->entries.v[0].ops.v[0].key = SLICE("consumer_byte_rate");
    quota->entries.v[0].ops.v[0].value = 1;
    CHECK_EQ(((const struct AlterClientQuotasResponse *)three_nodes_request(&w, 0, quota))
                 ->entries.v[0]
                 .error_code,
             0);
    three_nodes_run(&w, 1000);
    out = three_nodes_request(
        &w, 0,
        WIRE_BUILD(&w.requests[0], Fetch, .topic_id = topic, .follower = 2, .follower_epoch = INT64_MAX));
    CHECK_EQ(out->responses.v[0].partitions.v[0].error_code, 0);
    CHECK_EQ(out->responses.v[0].partitions.v[0].records.len, three_nodes_replica_size(&w, 0, 0));
    three_nodes_drop(&w);
}

/* The latest offset of t-0, by ListOffsets on node 1. */
static int64_t latest_offset(struct three_nodes *w)
{
    const void *in = WIRE_BUILD(&w->requests[1], ListOffsets, .topic = "t", .timestamp = TIMESTAMP_OF_LATEST);
    const struct ListOffsetsResponse *out = three_nodes_request(w, 1, in);

    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
    return out->topics.v[0].partitions.v[0].offset;
}

/* If the leader's log has a corrupt batch, a follower copies the records before it. When the follower becomes leader, clients see those
 * records at once. */
TEST(replica_log, keeps_the_records_before_a_corrupt_batch)
{
    static const char segment[] = "/data/0/t-0/00000000000000000000.log";
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 2, sets, 1);
    topic = three_nodes_topic(&w, 1, 2, "unclean.leader.election.enable", "true");
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_produce(&w, 0, topic, 0, 1);
    CHECK_OK(sim_file_flip(w.sim, 1, segment, sim_file_size(w.sim, 1, segment) - 1, 1));
    weir_node_start(w.v[1]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[1], 20000 * NS_PER_MS));
    three_nodes_run(&w, 6000); /* the leader first tries to repair the segment */
    weir_node_crash(w.v[0], SIM_PROCESS);
    three_nodes_run(&w, 5000);
    CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_dial, &w));
    three_nodes_run(&w, 1000);
    CHECK_EQ(latest_offset(&w), 1);
    weir_node_start(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[0], 20000 * NS_PER_MS));
    three_nodes_drop(&w);
}

/* If a replica was reassigned to another broker while its broker was down, the restarted broker renames the replica's directory instead of
 * deleting it at once. test_strays.c has what follows. */
TEST(replica_log, is_set_aside_if_it_was_moved_while_the_broker_was_down)
{
    static const char segment[] = "/data/0/t-0/00000000000000000000.log";
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 3, sets, 1);
    topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "1");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 2000);
    CHECK(sim_file_size(w.sim, 2, segment) > 0);
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_reassign(&w, 0, (struct ids){(const int32_t[]){1, 3}, 2});
    three_nodes_run(&w, 2000);
    CHECK(sim_file_size(w.sim, 3, segment) > 0);
    weir_node_start(w.v[1]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[1], 20000 * NS_PER_MS));
    three_nodes_run(&w, 2000);
    CHECK_EQ(three_nodes_log_count(&w, 1, TR_partition_moved_away), 1);
    CHECK(sim_file_size(w.sim, 2, segment) <= 0);
    three_nodes_drop(&w);
}

/* A leader that shuts down without a controller doesn't wait for the timeouts of pending acks=all requests. */
TEST(replica_log, doesnt_wait_for_replicas_when_its_leader_stops)
{
    struct ProduceRequest *in;
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 4, sets, 1);
    topic = three_nodes_topic(&w, 1, 3, "min.insync.replicas", "1");
    weir_node_crash(w.v[1], SIM_PROCESS);
    weir_node_crash(w.v[2], SIM_PROCESS);
    in = three_nodes_produce_in(&w, 0, topic, 0, -1, 1);
    in->timeout_ms = 30000;
    three_nodes_send(&w, 0, in);
    three_nodes_run(&w, 100);
    CHECK(!w.responded[0]);
    weir_node_stop(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_over, w.v[0], 10000 * NS_PER_MS));
    for (int i = 0; i < N; i++)
        weir_node_start(w.v[i]);
    for (int i = 0; i < N; i++)
        CHECK(sim_run(w.sim, weir_node_up, w.v[i], 20000 * NS_PER_MS));
    three_nodes_drop(&w);
}

/* A consumer that waits at a follower gets a new record as soon as it has committed, not at the end of fetch.max.wait.ms. */
TEST(replica_log, a_follower_wakes_consumers)
{
    const struct FetchResponse *out;
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 5, sets, 1);
    topic = three_nodes_topic(&w, 1, 3, "min.insync.replicas", "3");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 2000); /* the followers have begun */
    three_nodes_send(&w, 1,
                     WIRE_BUILD(&w.requests[1], Fetch, .topic_id = topic, .offset = 1, .max_wait_ms = 4000,
                                .min_bytes = 1));
    three_nodes_run(&w, 100);
    CHECK(!w.responded[1]);
    three_nodes_produce(&w, 0, topic, 0, 1);
    CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[1], 1000 * NS_PER_MS));
    out = w.requests[1].out;
    CHECK(out->responses.v[0].partitions.v[0].records.len > 0);
    three_nodes_drop(&w);
}

static bool are_replicas_of_one_size(void *w)
{
    return three_nodes_replica_size(w, 0, 0) == three_nodes_replica_size(w, 1, 0);
}

static bool is_truncated(void *w)
{
    const int64_t size = three_nodes_replica_size(w, 0, 0); /* -1: retention has deleted the segment */

    return size >= 0 && size <= three_nodes_replica_size(w, 1, 0);
}

/* A follower lowers the recovery point in its checkpoint before it truncates below it. After a crash, recovery would otherwise take the
 * remains of the old batches, or torn new ones, for synced records. */
TEST(replica_log, lowers_its_recovery_point_before_it_truncates)
{
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 2, sets, 1);
    topic = three_nodes_topic(&w, 1, 2, "unclean.leader.election.enable", "true");
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_produce(&w, 0, topic, 0, 9);
    three_nodes_run(&w, 70000);
    CHECK_EQ(recovery_point(&w), 9);
    weir_node_crash(w.v[0], SIM_PROCESS);
    weir_node_start(w.v[1]);
    three_nodes_run(&w, 20000);
    CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_dial, &w));
    three_nodes_run(&w, 1000);
    three_nodes_produce(&w, 1, topic, 0, 1);
    weir_node_start(w.v[0]);
    CHECK(sim_run(w.sim, is_truncated, &w, 20 * NS_PER_S));
    CHECK_EQ(recovery_point(&w), 0);
    CHECK(sim_run(w.sim, are_replicas_of_one_size, &w, 20 * NS_PER_S));
    CHECK(sim_run(w.sim, weir_node_up, w.v[0], 20 * NS_PER_S));
    three_nodes_drop(&w);
}

/* A broker that finds a recovery point beyond a log's end lowers it while loading. Otherwise new records would count as synced. */
TEST(replica_log, lowers_a_recovery_point_beyond_its_end_at_the_start)
{
    struct three_nodes w;
    const char *rows = "0\n2\nt 0 9\n";
    char text[64];

    three_nodes_init_with(&w, 1, NULL, 0);
    three_nodes_produce(&w, 0, three_nodes_topic(&w, 1, 1, "retention.ms", "-1"), 0, 1);
    three_nodes_run(&w, 70000);
    CHECK_EQ(recovery_point(&w), 1);
    weir_node_crash(w.v[0], SIM_POWER);
    snprintf(text, sizeof(text), "%s#crc32c 0 %u\n", rows, crc32c(0, rows, strlen(rows)));
    CHECK_OK(sim_file_put(w.sim, 1, RECOVERY_POINTS, text, strlen(text)));
    weir_node_start(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[0], 20 * NS_PER_S));
    CHECK_EQ(recovery_point(&w), 1);
    three_nodes_drop(&w);
}

/* All nodes lose power at once, and the leader stays down. A follower takes over, and both followers keep their flushed records. */
TEST(replica_log, survives_a_power_cut_if_the_leader_is_gone)
{
    static const char *const flushes[] = {"log.flush.interval.messages=1"};
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 6, flushes, 1);
    topic = three_nodes_topic(&w, 1, 3, "unclean.leader.election.enable", "true");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 1000);
    for (int i = 0; i < N; i++)
        weir_node_crash(w.v[i], SIM_POWER);
    for (int i = 1; i < N; i++)
        weir_node_start(w.v[i]);
    for (int i = 1; i < N; i++)
        CHECK(sim_run(w.sim, weir_node_up, w.v[i], 20000 * NS_PER_MS));
    three_nodes_run(&w, 20000);
    CHECK(three_nodes_replica_size(&w, 1, 0) > 0);
    CHECK(three_nodes_replica_size(&w, 2, 0) > 0);
    weir_node_start(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[0], 20000 * NS_PER_MS));
    three_nodes_drop(&w);
}

static const char *const compacting[] = {
    "log.flush.offset.checkpoint.interval.ms=300", "log.cleaner.backoff.ms=100",
    "log.cleaner.min.cleanable.ratio=0",           "log.roll.ms=1000",
    "log.message.timestamp.type=LogAppendTime",    "unclean.leader.election.enable=true"};

static bool has_compacted(void *arg)
{
    return checkpoint_of(arg, "/data/0/cleaner-offset-checkpoint") >= 4;
}

static bool has_truncated(void *arg)
{
    return three_nodes_log_count(arg, 0, TR_log_truncated) > 0;
}

/* After an unclean election, the records that replace a truncated part of the log count as not yet compacted. */
TEST(replica_log, records_after_a_truncation_are_compacted_again)
{
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 5, compacting, sizeof(compacting) / sizeof(*compacting));
    topic = three_nodes_topic(&w, 1, 2, "cleanup.policy", "compact");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 2000);
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_run(&w, 20000); /* it has left the ISR */
    for (int i = 0; i < 5; i++) {
        three_nodes_produce(&w, 0, topic, 0, 1);
        three_nodes_run(&w, 2000);
    }
    CHECK(sim_run(w.sim, has_compacted, &w, 10000 * NS_PER_MS));
    weir_node_crash(w.v[0], SIM_PROCESS);
    weir_node_start(w.v[1]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[1], 20000 * NS_PER_MS));
    three_nodes_run(&w, 30000);
    CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_dial, &w));
    three_nodes_run(&w, 100);
    three_nodes_produce(&w, 1, topic, 0, 20);
    weir_node_start(w.v[0]);
    CHECK(sim_run(w.sim, has_truncated, &w, 20000 * NS_PER_MS));
    three_nodes_run(&w, 1000);
    CHECK(checkpoint_of(&w, "/data/0/cleaner-offset-checkpoint") <= 1);
    three_nodes_drop(&w);
}

/* Retention has emptied a replica, and an unclean election then chooses one that ends earlier. The empty one follows the new leader. */
TEST(replica_log, an_empty_replica_follows_a_shorter_log)
{
    static const char *const retaining[] = {"log.retention.check.interval.ms=1000"};
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 2, retaining, 1);
    topic = three_nodes_topic(&w, 1, 2, "unclean.leader.election.enable", "true");
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_produce(&w, 0, topic, 0, 9);
    three_nodes_run(&w, 70000);
    CHECK_EQ(three_nodes_replica_size(&w, 0, 0), -1);
    three_nodes_set(&w, "retention.ms", "-1");
    sim_pause(w.sim, 1, true);
    weir_node_start(w.v[1]);
    three_nodes_run(&w, 40000);
    CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_dial, &w));
    three_nodes_run(&w, 1000);
    three_nodes_produce(&w, 1, topic, 0, 1);
    sim_pause(w.sim, 1, false);
    CHECK(sim_run(w.sim, are_replicas_of_one_size, &w, 20 * NS_PER_S));
    three_nodes_drop(&w);
}
