/* A follower whose disk is full still deletes what its leader has deleted. */
#include "tests/unit/broker/support/replicated_topic.h"

enum { BATCH_RECORDS = 100, BATCHES = 4 };

/* Each batch gets a segment of its own. */
static void produce(struct three_nodes *w, int leader, struct uuid topic)
{
    for (int i = 0; i < BATCHES; i++) {
        three_nodes_produce(w, leader, topic, 0, BATCH_RECORDS);
        three_nodes_run(w, 500);
    }
}

static struct uuid begin(struct three_nodes *w)
{
    static const char *const sets[] = {"log.retention.ms=-1"};
    struct uuid topic;

    three_nodes_init_with(w, 1, sets, 1);
    topic = three_nodes_topic(w, 1, 3, "internal.segment.bytes", "15000");
    produce(w, 0, topic);
    return topic;
}

/* Checks that the full node loses its first segment, without waiting for log.retention.check.interval.ms. */
static void check_deletion(struct three_nodes *w, int leader, int full, int64_t offset)
{
    CHECK(three_nodes_replica_size(w, full, 0) > 0);
    (void)three_nodes_request(
        w, leader, WIRE_BUILD(&w->requests[leader], DeleteRecords, .topic = "t", .before = offset));
    three_nodes_run(w, 5000);
    CHECK_EQ(three_nodes_replica_size(w, full, 0), -1);
    CHECK_EQ(sim_file_size(w->sim, full + 1, "/data/0/t-0/00000000000000000000.log.deleted"), -1);
    sim_disk_limit(w->sim, full + 1, -1);
}

/* No write succeeds. The leader's new start lies before the follower's end, at that end, or beyond it. */
TEST(full_follower, deletes_although_it_cannot_append)
{
    for (int64_t batches = BATCHES - 1; batches <= BATCHES + 1; batches++) {
        struct three_nodes w;
        const struct uuid topic = begin(&w);

        sim_disk_limit(w.sim, 3, 0);
        produce(&w, 0, topic);
        three_nodes_run(&w, 40000);
        check_deletion(&w, 0, 2, batches * BATCH_RECORDS);
        three_nodes_drop(&w);
    }
}

/* The old leader returns with a batch that no other replica has, and has no space to set that batch aside. */
TEST(full_follower, deletes_although_it_cannot_truncate)
{
    struct three_nodes w;
    const struct uuid topic = begin(&w);

    for (int i = 1; i < N; i++)
        sim_pause(w.sim, i + 1, true);
    for (int i = 0; i < 2; i++) /* the first one answers the fetches that wait */
        three_nodes_produce(&w, 0, topic, 0, BATCH_RECORDS);
    weir_node_crash(w.v[0], SIM_PROCESS);
    for (int i = 1; i < N; i++)
        sim_pause(w.sim, i + 1, false);
    three_nodes_run(&w, 15000);
    produce(&w, 1, topic);
    sim_disk_limit(w.sim, 1, sim_disk_used(w.sim, 1));
    weir_node_start(w.v[0]);
    three_nodes_run(&w, 40000);
    CHECK(three_nodes_log_count(&w, 0, TR_log_set_aside_waits) > 0);
    check_deletion(&w, 1, 0, BATCH_RECORDS);
    three_nodes_drop(&w);
}
