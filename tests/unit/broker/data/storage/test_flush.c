/* Tests flushes and checkpoints on a whole node whose disk is slow. */
#include "broker/data/replica/partitions_internal.h"
#include "log/dir/checkpoint.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdio.h>

enum { SYNC_MS = 2000, QUICK_MS = 200 };
static const struct node_batch RECORD = {.producer_id = -1, .n = 1};
static const struct node_setting FLUSH_EACH[] = {{"flush.messages", "1"}};

static struct node_world *begin(int n_dirs)
{
    static const char *const sets[] = {"num.serving.threads=1",
                                       "log.flush.offset.checkpoint.interval.ms=30000"};

    return node_world_new(1, n_dirs, sets, 2);
}

static struct partition *find_partition(struct node_world *w, const char *topic, int index)
{
    struct serving_loop *owner = w->whole->node->serving->v[0];
    struct partition_id id = partition_id_of(image_topic_by_name(owner->image, SLICE(topic)), index);

    return partition_find_loaded(owner->partitions, &id);
}

static const char *directory_of(struct node_world *w, const char *topic, int index)
{
    return log_directory(find_partition(w, topic, index)->log)->path;
}

static void send_record(struct node_world *w, int wire, const char *topic, int index)
{
    const void *in;

    node_produce_make(w, wire, topic, index, 1, &RECORD, &in);
    node_send(w, wire, 9, in);
}

static void await_success(struct node_world *w, int wire, int64_t ms)
{
    const struct ProduceResponse *out = node_wait(w, wire, ms);

    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
}

/* Creates a topic whose appends wait for a flush, with a record in each partition. */
static void make_flushed_topic(struct node_world *w, int partitions)
{
    CHECK_EQ(node_topic(w, "t", partitions, FLUSH_EACH, 1), 0);
    for (int i = 0; i < partitions; i++)
        CHECK_EQ(node_produce(w, "t", i, &RECORD)->error_code, 0);
}

static void slow_down(struct node_world *w, const char *dir, int64_t ms)
{
    sim_disk_slow(w->sim, 1, dir, ms * NS_PER_MS, SIM_FOREVER);
}

static void end(struct node_world *w)
{
    sim_disk_slow(w->sim, 1, NULL, 0, 0);
    node_world_drop(w);
}

/* Appends that arrive during a sync share the next one. Neither their responses nor the high watermark pass them before that has ended. */
TEST(flush, appends_during_a_sync_share_the_next_one)
{
    struct node_world *w = begin(1);

    make_flushed_topic(w, 3);
    slow_down(w, directory_of(w, "t", 0), SYNC_MS);
    for (int i = 0; i < 4; i++) {
        send_record(w, i, "t", i % 3);
        node_run(w, QUICK_MS);
    }
    await_success(w, 0, SYNC_MS);
    CHECK(!node_has_response(w, 3) && partition_hw(find_partition(w, "t", 0)) == 2);
    await_success(w, 1, SYNC_MS + QUICK_MS);
    await_success(w, 2, QUICK_MS);
    await_success(w, 3, QUICK_MS);
    end(w);
}

/* While a flush waits for a slow disk, appends to that disk that need no flush get their responses. */
TEST(flush, delays_no_append_that_needs_none)
{
    struct node_world *w = begin(1);

    make_flushed_topic(w, 1);
    CHECK_EQ(node_topic(w, "plain", 1, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "plain", 0, &RECORD)->error_code, 0);
    slow_down(w, directory_of(w, "t", 0), SYNC_MS);
    send_record(w, 0, "t", 0);
    node_run(w, QUICK_MS);
    send_record(w, 1, "plain", 0);
    await_success(w, 1, QUICK_MS);
    await_success(w, 0, SYNC_MS);
    end(w);
}

static bool has_checkpoint(void *arg)
{
    struct node_world *w = arg;
    char path[256], text[64] = "";
    size_t got;

    snprintf(path, sizeof(path), "%s/" CHECKPOINT_RECOVERY, directory_of(w, "t", 0));
    return sim_file_read(w->sim, 1, path, 0, text, sizeof(text) - 1, &got) == E_OK && strstr(text, "t 0 2\n");
}

/* A directory whose syncs take minutes delays neither the flushes nor the checkpoints of another one. */
TEST(flush, slow_directory_delays_no_other)
{
    enum { MINUTES_MS = 120000 };
    struct node_world *w = begin(2);

    make_flushed_topic(w, 2);
    CHECK(strcmp(directory_of(w, "t", 0), directory_of(w, "t", 1)) != 0);
    slow_down(w, directory_of(w, "t", 1), MINUTES_MS);
    send_record(w, 1, "t", 1);
    node_run(w, QUICK_MS);
    send_record(w, 0, "t", 0);
    await_success(w, 0, QUICK_MS);
    CHECK(sim_run(w->sim, has_checkpoint, w, MINUTES_MS / 2 * NS_PER_MS));
    CHECK_EQ(log_synced(find_partition(w, "t", 1)->log), 1);
    sim_disk_slow(w->sim, 1, NULL, 0, 0);
    node_run(w, MINUTES_MS);
    end(w);
}

struct broker_size {
    const char *loops;
    int partitions;
};
static const struct broker_size BROKER_SIZES[] = {
    {"num.serving.threads=1", 100}, {"num.serving.threads=1", 2500}, {"num.serving.threads=16", 2500}};

/* A clean stop waits for the same few syncs in a row, however many logs have changed. */
TEST_LONG_EACH(flush, a_stop_takes_no_longer_with_more_partitions, BROKER_SIZES)
{
    enum { SYNCS_IN_A_ROW_MAX = 55 };
    struct node_world *w = node_world_new(1, 1, &row->loops, 1);

    CHECK_EQ(node_topic(w, "t", row->partitions, NULL, 0), 0);
    for (int i = 0; i < row->partitions; i++)
        CHECK_EQ(node_produce(w, "t", i, &RECORD)->error_code, 0);
    sim_disk_speed(w->sim, 1, &(struct sim_range){QUICK_MS * NS_PER_MS, QUICK_MS * NS_PER_MS});
    const int64_t began = sim_now(w->sim);

    node_world_stop(w);
    const int64_t syncs = (sim_now(w->sim) - began) / (QUICK_MS * NS_PER_MS);

    CHECK(syncs <= SYNCS_IN_A_ROW_MAX);
    node_world_drop(w);
}

/* After a kill, logs with log.durable share the syncs that they need before they are served. */
TEST(flush, durable_logs_share_their_syncs_after_a_kill)
{
    enum { PARTITIONS = 200 };
    static const struct node_setting durable[] = {{"log.durable", "true"}};
    struct node_world *w = begin(1);

    CHECK_EQ(node_topic(w, "t", PARTITIONS, durable, 1), 0);
    for (int i = 0; i < PARTITIONS; i++)
        CHECK_EQ(node_produce(w, "t", i, &RECORD)->error_code, 0);
    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    sim_disk_speed(w->sim, 1, &(struct sim_range){QUICK_MS * NS_PER_MS, QUICK_MS * NS_PER_MS});
    node_send(w, 0, 12, WIRE_BUILD(&w->requests[0], Fetch, .topic = "t", .partitions = PARTITIONS));
    const struct FetchResponse *out = node_wait(w, 0, 30 * QUICK_MS);

    CHECK_EQ(out->responses.v[0].partitions.n, PARTITIONS);
    each (partition, out->responses.v[0].partitions)
        CHECK_EQ(partition->high_watermark, 1);
    for (int i = 0; i < PARTITIONS; i++)
        CHECK_EQ(log_synced(find_partition(w, "t", i)->log), 1);
    end(w);
}
