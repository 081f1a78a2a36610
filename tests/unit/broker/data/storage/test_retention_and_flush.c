/* Tests retention, flush.ms and checkpoints on a whole node, with many segments or partitions. */
#include "base/trace.h"
#include "broker/data/replica/partitions_internal.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/node_world.h"

enum { SEGMENTS = 80 };

static struct node_world *begin(void)
{
    static const char *const sets[] = {"num.serving.threads=1"};

    return node_world_new(1, 1, sets, 1);
}

static void count_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    *(int *)arg += !is_dir && strstr(path, "/t-0/");
}

static int files(struct node_world *w)
{
    int n = 0;

    sim_files(w->sim, 1, ".", count_file, &n);
    return n;
}

static uint64_t retired(struct node_world *w)
{
    return trace_count(io_trace(w->whole->io), TR_log_segment_retired);
}

static const struct node_setting TINY_SEGMENTS[] = {{"segment.index.bytes", "4"},
                                                    {"file.delete.delay.ms", "0"}};
static const struct node_batch ONE = {.producer_id = -1, .n = 1};

/* Fills a partition of t with SEGMENTS segments. */
static void fill(struct node_world *w, int partition)
{
    for (int i = 0; i < SEGMENTS; i++)
        CHECK_EQ(node_produce(w, "t", partition, &ONE)->error_code, 0);
}

static void delete_all_records(struct node_world *w, int partition)
{
    CHECK_EQ(node_delete_records(w, "t", partition, -1)->low_watermark, SEGMENTS);
}

static bool are_files_deleted(void *arg)
{
    return files(arg) <= 6;
}

/* DeleteRecords advances the log start offset at once. The files of the many obsolete segments are then deleted without waiting for the
 * next retention check. */
TEST(retention, delete_records_frees_the_segments_soon)
{
    struct node_world *w = begin();

    CHECK_EQ(node_topic(w, "t", 1, TINY_SEGMENTS, 2), 0);
    fill(w, 0);
    CHECK(files(w) > 3 * SEGMENTS);
    delete_all_records(w, 0);
    CHECK(sim_run(w->sim, are_files_deleted, w, 5 * NS_PER_S));
    CHECK_EQ(retired(w), SEGMENTS - 1);
    node_world_drop(w);
}

/* While segments are being deleted on a disk that hangs, their partition takes appends, and another directory gets its space back. */
TEST(retention, a_hanging_directory_delays_nothing_else)
{
    static const char *const sets[] = {"num.serving.threads=1"};
    struct node_world *w = node_world_new(1, 2, sets, 1);
    int64_t until;

    CHECK_EQ(node_topic(w, "t", 2, TINY_SEGMENTS, 2), 0);
    fill(w, 0);
    fill(w, 1);
    CHECK(sim_file_size(w->sim, 1, "/data/1/t-1/00000000000000000000.log") > 0);
    until = sim_now(w->sim) + 10 * NS_PER_S;
    sim_disk_slow(w->sim, 1, "/data/1", SIM_FOREVER, until);
    delete_all_records(w, 1);
    delete_all_records(w, 0);
    CHECK(sim_run(w->sim, are_files_deleted, w, 5 * NS_PER_S));
    CHECK_EQ(node_produce(w, "t", 1, &ONE)->error_code, 0);
    CHECK(sim_now(w->sim) < until);
    node_world_drop(w);
}

/* Appends one record to each of the first n partitions of t. */
static void produce_to_all(struct node_world *w, int n)
{
    const void *made;

    node_produce_make(w, 0, "t", 0, 1, &(struct node_batch){.producer_id = -1, .n = 1}, &made);
    struct ProduceRequest_TopicProduceData *topic = ((const struct ProduceRequest *)made)->topic_data.v;
    struct slice records = topic->partition_data.v[0].records;
    PROTO_ARRAY_NEW(&w->requests[0].arena, ProduceRequest_PartitionProduceData, topic->partition_data, n);
    for (int i = 0; i < n; i++)
        topic->partition_data.v[i] =
            (struct ProduceRequest_PartitionProduceData){.index = i, .records = records};
    (void)node_request(w, 0, 9, made);
}

/* A periodic checkpoint advances the recovery point of every log, even if a loop has too many logs for one sync. */
TEST(checkpointer, syncs_all_logs)
{
    enum { PARTITIONS = 300 };
    static const char *const sets[] = {"num.serving.threads=1",
                                       "log.flush.offset.checkpoint.interval.ms=5000"};
    struct node_world *w = node_world_new(1, 1, sets, 2);
    struct partitions *ps = w->whole->node->serving->v[0]->partitions;

    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    produce_to_all(w, PARTITIONS);
    node_run(w, 20000);
    CHECK_EQ(ps->n_loaded, PARTITIONS);
    list_each (it, &ps->loaded) {
        const struct partition *p = container_of(it, struct partition, link);

        CHECK_EQ(log_recovery_point(p->log), 1);
    }
    node_world_drop(w);
}

/* Partitions whose flush.ms expires at the same time share flushes, so many of them are synced quickly. */
TEST(maintenance, flush_ms_syncs_many_partitions_together)
{
    enum { PARTITIONS = SYNC_MAX + 20 };
    static const struct node_setting settings[] = {{"flush.ms", "5000"}};
    struct node_world *w = begin();

    CHECK_EQ(node_topic(w, "t", PARTITIONS, settings, 1), 0);
    produce_to_all(w, PARTITIONS);
    sim_disk_speed(w->sim, 1, &(struct sim_range){10000000, 10000000});
    node_run(w, 5000 + 2 * PARTITIONS * 10 + 1000); /* each new log has two directories to sync */
    struct partitions *ps = w->whole->node->serving->v[0]->partitions;
    CHECK_EQ(ps->n_loaded, PARTITIONS);
    list_each (it, &ps->loaded) {
        const struct partition *p = container_of(it, struct partition, link);

        CHECK_EQ(log_synced(p->log), 1);
    }
    sim_disk_speed(w->sim, 1, NULL);
    node_world_drop(w);
}

/* If one request changes several settings of a topic, each partition's log is reconfigured only once. An entry such as 10:1 in the
 * throttled replicas doesn't match partition 0. */
TEST(maintenance, settings_of_a_topic_are_applied_together)
{
    static const struct node_setting settings[] = {
        {"retention.ms", "100000"},
        {"segment.ms", "100000"},
        {"leader.replication.throttled.replicas", "10:1,0:11, 1:1 ,12:1"},
        {"follower.replication.throttled.replicas", "*"}};
    struct node_world *w = begin();
    struct partitions *ps = w->whole->node->serving->v[0]->partitions;
    struct IncrementalAlterConfigsRequest *in;
    uint64_t before;

    CHECK_EQ(node_topic(w, "t", 3, NULL, 0), 0);
    for (int i = 0; i < 3; i++)
        CHECK_EQ(node_produce(w, "t", i, &(struct node_batch){.producer_id = -1, .n = 1})->error_code, 0);
    before = log_env_counters(store_env(ps->store))->reconfigurations;
    in = node_in(w, 0, API_IncrementalAlterConfigs);
    PROTO_ARRAY_NEW(&w->requests[0].arena, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources,
                    1);
    in->resources.v[0].resource_type = CONFIG_TOPIC;
    in->resources.v[0].resource_name = SLICE("t");
    PROTO_ARRAY_NEW(&w->requests[0].arena, IncrementalAlterConfigsRequest_AlterableConfig,
                    in->resources.v[0].configs, 4);
    for (int i = 0; i < 4; i++) {
        in->resources.v[0].configs.v[i].name = SLICE(settings[i].name);
        in->resources.v[0].configs.v[i].value = SLICE(settings[i].value);
    }
    CHECK_EQ(
        ((struct IncrementalAlterConfigsResponse *)node_request(w, 0, -1, in))->responses.v[0].error_code, 0);
    node_run(w, 100);
    CHECK_EQ(log_env_counters(store_env(ps->store))->reconfigurations - before, 3);
    list_each (it, &ps->loaded) {
        const struct partition *p = container_of(it, struct partition, link);

        CHECK(p->throttled_leader == (p->id.index == 1) && p->throttled_follower);
    }
    node_world_drop(w);
}

/* Once log.durable is set, a consumer gets older records only when they are on disk, and then at once. */
TEST(flush, consumers_wait_for_the_first_flush_after_log_durable_is_set)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "t", 0, &(struct node_batch){.producer_id = -1, .n = 3})->error_code, 0);
    sim_disk_slow(w->sim, 1, "/data/0/t-0", NS_PER_S, INT64_MAX);
    CHECK_EQ(node_alter(w, 0, CONFIG_TOPIC, "t", "log.durable", "true"), 0);
    node_send(w, 1, 11, node_fetch_in(w, 1, "t", 0, 0, 30000, 1));
    node_run(w, 500);
    CHECK(!node_has_response(w, 1));
    CHECK_EQ(node_records(w, node_fetched(node_wait(w, 1, 5000)), 0, 0), 3);
    node_world_drop(w);
}
