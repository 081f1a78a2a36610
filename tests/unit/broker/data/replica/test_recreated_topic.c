/* Tests a topic that is deleted and created again at once. The new topic must keep its acknowledged records, and get none of the old. */
#include "base/trace.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { MANY = 200, RECORDS = 5 };

static void delete_send(struct node_world *w, int wire)
{
    node_send(w, wire, -1, WIRE_BUILD(&w->requests[wire], DeleteTopics, .topic = "t", .timeout_ms = 1000));
}

static void delete_now(struct node_world *w)
{
    delete_send(w, 1);
    CHECK_EQ(((struct DeleteTopicsResponse *)node_wait(w, 1, 10000))->responses.v[0].error_code, 0);
}

static void produce_to_each(struct node_world *w, int n, int records)
{
    const struct node_batch b = {.producer_id = -1, .n = records};

    for (int p = 0; p < n; p++) {
        const struct ProduceResponse_PartitionProduceResponse *out = node_produce(w, "t", p, &b);

        CHECK_EQ(out->error_code, 0);
        CHECK_EQ(out->base_offset, 0);
    }
}

static void check_records(struct node_world *w, int p, int records)
{
    CHECK_EQ(
        node_records(w, node_fetched(node_request(w, 0, 12, node_fetch_in(w, 0, "t", p, 0, 0, 1))), 0, 0),
        records);
    CHECK_EQ(node_offset(w, "t", p, -2), 0);
    CHECK_EQ(node_offset(w, "t", p, -1), records);
}

static void check_each_partition(struct node_world *w, int n, int records)
{
    for (int p = 0; p < n; p++)
        check_records(w, p, records);
}

/* If a topic is deleted and created again while the disk stalls, the late cleanup of the old partition directories doesn't affect the new
 * topic, whose directories have the same names. */
TEST(recreate, a_stalled_disk_loses_no_new_records)
{
    static const char *const sets[] = {"num.serving.threads=4"};
    const struct node_batch b = {.producer_id = -1, .n = RECORDS};

    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct node_world *w = node_world_new(seed, 1 + (int)(seed % 2), sets, 1);

        CHECK_EQ(node_topic(w, "t", MANY, NULL, 0), 0);
        produce_to_each(w, MANY, 2);
        if (seed % 3 == 0) { /* not loaded */
            node_world_stop(w);
            node_world_start(w);
        }
        sim_disk_stall(w->sim, 1, sim_now(w->sim) + (int64_t)(seed % 4) * 30000000);
        delete_now(w);
        CHECK_EQ(node_topic(w, "t", MANY, NULL, 0), 0);
        for (int p = MANY - 1; p >= MANY - 12; p--) {
            CHECK_EQ(node_produce(w, "t", p, &b)->base_offset, 0);
            check_records(w, p, RECORDS);
        }
        node_run(w, 1000);
        for (int run = 0; run < 2; run++) {
            for (int p = MANY - 1; p >= MANY - 12; p--)
                check_records(w, p, RECORDS);
            node_world_crash(w, SIM_PROCESS);
            node_world_start(w);
        }
        node_world_drop(w);
    }
}

/* Deleting a topic syncs the log directory once, not once per partition, which would block the disk thread for seconds. */
TEST(recreate, partitions_of_a_deleted_topic_share_one_sync)
{
    static const char *const sets[] = {"num.serving.threads=1", "deleted.topic.retention.ms=0"};
    struct node_world *w = node_world_new(1, 1, sets, 2);
    int64_t calls;

    CHECK_EQ(node_topic(w, "t", MANY, NULL, 0), 0);
    produce_to_each(w, MANY, 1);
    calls = sim_file_calls(w->sim, 1);
    delete_now(w);
    node_run(w, 3000);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_deleted), MANY);
    CHECK_EQ((sim_file_calls(w->sim, 1) - calls) / MANY, 2); /* one rename and one check of the free space */
    node_world_drop(w);
}

/* A topic is deleted and created again, and the broker crashes. The old topic's offsets in the checkpoint files don't hide records of the
 * new topic. */
TEST(recreate, checkpoints_of_the_deleted_topic_are_ignored)
{
    static const enum sim_crash how[] = {SIM_PROCESS, SIM_POWER};
    static const char *const sets[] = {"log.flush.offset.checkpoint.interval.ms=800",
                                       "log.flush.start.offset.checkpoint.interval.ms=800"};
    const struct node_setting durable[] = {{"log.durable", "true"}};

    for (int i = 0; i < 2; i++) {
        struct node_world *w = node_world_new(7, 1, sets, 2);

        CHECK_EQ(node_topic(w, "t", 1, durable, 1), 0);
        produce_to_each(w, 1, RECORDS);
        CHECK_EQ(node_delete_records(w, "t", 0, 3)->error_code, 0);
        node_run(w, 1000); /* a checkpoint round, and no other until the crash */
        delete_now(w);
        CHECK_EQ(node_topic(w, "t", 1, durable, 1), 0);
        produce_to_each(w, 1, RECORDS);
        node_world_crash(w, how[i]);
        node_world_start(w);
        node_run(w, 100);
        check_each_partition(w, 1, RECORDS);
        node_world_drop(w);
    }
}

/* If the broker crashes before it has removed a deleted topic's directory, a new topic with the same name still starts empty. */
TEST(recreate, new_topic_starts_empty_after_a_crash_during_deletion)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct node_world *w = node_world_new(seed, 1, NULL, 0);

        CHECK_EQ(node_topic(w, "t", 8, NULL, 0), 0);
        produce_to_each(w, 8, 2);
        delete_send(w, 1);
        node_run(w, (int64_t)seed / 2);
        node_world_crash(w, SIM_PROCESS);
        node_world_start(w);
        if (node_topic(w, "t", 8, NULL, 0) == 0) { /* else the deletion was lost */
            produce_to_each(w, 8, RECORDS);
            node_world_crash(w, SIM_PROCESS);
            node_world_start(w);
            check_each_partition(w, 8, RECORDS);
        }
        node_world_drop(w);
    }
}

/* A broker may learn in a single metadata update that a topic was deleted and created again under the same name. No log directory fails
 * because of that. */
TEST(recreate, deletion_and_creation_in_one_metadata_update)
{
    enum { PARTITIONS = 4, RECREATIONS = 5 };

    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct uuid topic;
        struct three_nodes w;

        three_nodes_init(&w, seed);
        topic = three_nodes_topic(&w, PARTITIONS, N, "min.insync.replicas", "1");
        for (int run = 0; run < RECREATIONS; run++) {
            const struct CreateTopicsResponse *out;

            for (int p = 0; p < PARTITIONS && run == 0; p++)
                three_nodes_produce(&w, 0, topic, p, 1);
            three_nodes_run(&w, 200);
            three_nodes_send(&w, 0,
                             WIRE_BUILD(&w.requests[0], DeleteTopics, .topic = "t", .timeout_ms = 1000));
            three_nodes_send(&w, 1,
                             WIRE_BUILD(&w.requests[1], CreateTopics, .topic = "t", .partitions = PARTITIONS,
                                        .replicas = N, .timeout_ms = 1000));
            CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[0], 5000 * NS_PER_MS));
            CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[1], 5000 * NS_PER_MS));
            out = w.requests[1].out;
            if (out->topics.v[0].error_code) /* it came before the deletion */
                (void)three_nodes_topic(&w, PARTITIONS, N, "min.insync.replicas", "1");
        }
        three_nodes_run(&w, 2000);
        for (int i = 0; i < N; i++)
            CHECK_EQ(three_nodes_log_count(&w, i, TR_log_dir_failed), 0);
        three_nodes_drop(&w);
    }
}
