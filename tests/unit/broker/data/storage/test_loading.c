/* Tests how the pool loads, creates and deletes partitions while disks are slow, on a whole node with one serving loop. */
#include "base/trace.h"
#include "broker/data/storage/store_internal.h"
#include "log/dir/reserve.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/node_world.h"

#define ID_FILE "/data/0/t-0/partition.metadata"

static const struct node_batch ONE = {.producer_id = -1, .n = 1};

static struct node_world *begin(uint64_t seed, int n_dirs)
{
    static const char *const sets[] = {"num.serving.threads=1"};

    return node_world_new(seed, n_dirs, sets, 1);
}

static struct store *store_of(const struct node_world *w)
{
    return w->whole->node->serving->v[0]->store;
}

/* Returns the first partition of t from `from` on that lies in the directory. */
static int partition_in(const struct node_world *w, int dir, int from)
{
    while (store_find(store_of(w), SLICE("t"), from)->dir != dir)
        from++;
    return from;
}

static void slow_down(struct node_world *w, const char *path, int64_t for_ms)
{
    sim_disk_slow(w->sim, 1, path, SIM_FOREVER, sim_now(w->sim) + for_ms * NS_PER_MS);
}

/* Makes a Produce request with one record for each of the partitions. */
static const void *make_produce(struct node_world *w, int wire, const int *partitions, int n)
{
    struct ProduceRequest_TopicProduceData *topic;
    struct slice records;
    const void *in;

    node_produce_make(w, wire, "t", 0, 1, &ONE, &in);
    topic = ((const struct ProduceRequest *)in)->topic_data.v;
    records = topic->partition_data.v[0].records;
    PROTO_ARRAY_NEW(&w->requests[wire].arena, ProduceRequest_PartitionProduceData, topic->partition_data, n);
    for (int i = 0; i < n; i++)
        topic->partition_data.v[i] =
            (struct ProduceRequest_PartitionProduceData){.index = partitions[i], .records = records};
    return in;
}

static void send_produce(struct node_world *w, int wire, int partition)
{
    node_send(w, wire, 9, make_produce(w, wire, &partition, 1));
}

static const struct ProduceResponse_PartitionProduceResponse *await_produce(struct node_world *w, int wire,
                                                                            int64_t ms)
{
    return ((const struct ProduceResponse *)node_wait(w, wire, ms))->responses.v[0].partition_responses.v;
}

/* Creates the topic t with one record in each partition. */
static void fill_topic(struct node_world *w, int partitions)
{
    CHECK_EQ(node_topic(w, "t", partitions, NULL, 0), 0);
    for (int p = 0; p < partitions; p++)
        CHECK_EQ(node_produce(w, "t", p, &ONE)->error_code, 0);
}

static void restart(struct node_world *w)
{
    node_world_stop(w);
    node_world_start(w);
}

/* Reading a partition that was never written makes no file call. */
TEST(loading, an_unwritten_partition_is_read_without_files)
{
    struct node_world *w = begin(1, 1);
    int64_t calls;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    node_run(w, 100);
    calls = sim_file_calls(w->sim, 1);
    CHECK_EQ(node_offset(w, "t", 0, -1), 0);
    CHECK_EQ(node_fetched(node_request(w, 0, 12, node_fetch_in(w, 0, "t", 0, 0, 0, 1)))->error_code, 0);
    CHECK_EQ(sim_file_calls(w->sim, 1), calls);
    node_world_drop(w);
}

/* While loads hang in one directory, a partition in another directory is loaded at once. */
TEST(loading, a_hanging_directory_delays_no_other)
{
    enum { HANGING = 10 };
    struct node_world *w = begin(1, 2);
    int hanging[HANGING];

    fill_topic(w, 2 * HANGING);
    restart(w);
    for (int i = 0; i < HANGING; i++)
        hanging[i] = partition_in(w, 1, i > 0 ? hanging[i - 1] + 1 : 0);
    slow_down(w, "/data/1", 3000);
    node_send(w, 1, 9, make_produce(w, 1, hanging, HANGING));
    node_run(w, 10);
    send_produce(w, 2, partition_in(w, 0, 0));
    CHECK_EQ(await_produce(w, 2, 500)->base_offset, 1);
    CHECK(!node_has_response(w, 1));
    CHECK_EQ(await_produce(w, 1, 10000)->base_offset, 1);
    node_world_drop(w);
}

/* While loads hang, a new partition in the same directory is created at once. */
TEST(loading, hanging_loads_delay_no_creation)
{
    static const int hanging[] = {10, 11, 12, 13, 14, 15, 16, 17};
    struct node_world *w = begin(1, 1);

    CHECK_EQ(node_topic(w, "t", 20, NULL, 0), 0);
    node_request(w, 0, 9, make_produce(w, 0, hanging, 8));
    restart(w);
    slow_down(w, "/data/0/t-1", 3000);
    node_send(w, 1, 9, make_produce(w, 1, hanging, 8));
    node_run(w, 10);
    send_produce(w, 2, 0);
    CHECK_EQ(await_produce(w, 2, 500)->error_code, 0);
    CHECK(!node_has_response(w, 1));
    CHECK_EQ(await_produce(w, 1, 10000)->base_offset, 1);
    node_world_drop(w);
}

/* After a power cut, a request waits for the scan of its own partition, and not for the scans of all the others. */
TEST(loading, a_request_overtakes_the_scan)
{
    enum { PARTITIONS = 100 };
    struct node_world *w = begin(1, 2);
    int last;

    fill_topic(w, PARTITIONS);
    restart(w);
    node_world_crash(w, SIM_POWER);
    sim_disk_slow(w->sim, 1, "/data/1", 100 * NS_PER_MS, SIM_FOREVER);
    node_world_start(w);
    last = container_of(store_of(w)->dirs[1].backlog.prev, struct stored_partition, backlog)->index;
    CHECK_EQ(node_offset(w, "t", last, -1), 1);
    CHECK(!list_empty(&store_of(w)->dirs[1].backlog));
    node_world_drop(w);
}

static bool is_backlog_empty(void *arg)
{
    return list_empty(&store_of(arg)->dirs[0].backlog);
}

/* After a power cut, the logs wait for a slow disk side by side. Each of the 100 logs needs 0.7 s here. */
TEST(loading, a_slow_disk_recovers_many_logs_at_once)
{
    struct node_world *w = begin(1, 1);

    fill_topic(w, 100);
    restart(w);
    node_world_crash(w, SIM_POWER);
    sim_disk_slow(w->sim, 1, "/data/0", 100 * NS_PER_MS, SIM_FOREVER);
    node_world_start(w);
    CHECK(!is_backlog_empty(w));
    CHECK(sim_run(w->sim, is_backlog_empty, w, 15 * NS_PER_S));
    node_world_drop(w);
}

struct pipelined {
    struct node_world *w;
    const void *in[2];
};

static void send_on_one_connection(struct loop *loop, void *arg)
{
    struct pipelined *two = arg;

    for (int i = 0; i < 2; i++) {
        two->w->responded[i] = false;
        CHECK(wire_send(&two->w->wires[0], &two->w->requests[i], 9, two->in[i]));
    }
}

/* A request that waits for the creation of one of its partitions isn't overtaken by the next request of its connection. */
TEST(loading, a_waiting_request_is_not_overtaken)
{
    struct node_world *w = begin(1, 1);
    struct pipelined two = {.w = w};

    CHECK_EQ(node_topic(w, "t", 2, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "t", 0, &ONE)->error_code, 0);
    two.in[0] = make_produce(w, 0, (const int[]){0, 1}, 2);
    two.in[1] = make_produce(w, 1, (const int[]){0}, 1);
    slow_down(w, "/data/0/t-1", 300);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_on_one_connection, &two));
    CHECK_EQ(await_produce(w, 1, 1000)->base_offset, 2);
    node_world_drop(w);
}

/* If a topic is deleted and created again during the load of a partition, the waiting request fails, and the new topic is empty. */
TEST(loading, a_topic_is_recreated_during_its_load)
{
    struct node_world *w = begin(1, 1);

    fill_topic(w, 1);
    restart(w);
    slow_down(w, "/data/0/t-0", 3000);
    send_produce(w, 1, 0);
    node_run(w, 10);
    CHECK_EQ(node_delete_topic(w, "t"), 0);
    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    send_produce(w, 2, 0);
    CHECK(!node_has_response(w, 1));
    CHECK_EQ(await_produce(w, 1, 5000)->error_code, err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    CHECK_EQ(await_produce(w, 2, 5000)->base_offset, 0);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_partition_stray), 0);
    node_world_drop(w);
}

/* A power cut that undoes the renames of a deleted topic doesn't bring its records into a new topic of the same name. */
TEST(loading, a_power_cut_brings_no_deleted_records_back)
{
    enum { PARTITIONS = 64 };

    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct node_world *w = begin(seed, 2);

        fill_topic(w, PARTITIONS);
        slow_down(w, "/data/1", 1000);
        CHECK_EQ(node_delete_topic(w, "t"), 0);
        CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
        node_world_crash(w, SIM_POWER);
        node_world_start(w);
        for (int p = 0; p < PARTITIONS; p++)
            CHECK_EQ(node_offset(w, "t", p, -1), 0);
        node_world_drop(w);
    }
}

/* A directory that a deleted topic has left without a topic id isn't taken for that of a new topic with the same name. */
TEST(loading, a_leftover_without_a_topic_id_is_set_aside)
{
    struct node_world *w = begin(1, 1);
    const char *segment = "/data/0/t-0/00000000000000000000.log";
    uint8_t records[256];
    size_t len;

    fill_topic(w, 1);
    CHECK_OK(sim_file_read(w->sim, 1, segment, 0, records, sizeof(records), &len));
    CHECK_EQ(node_delete_topic(w, "t"), 0);
    node_world_stop(w);
    CHECK_OK(sim_file_put(w->sim, 1, segment, records, len));
    node_world_start(w);
    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(node_offset(w, "t", 0, -1), 0);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_partition_stray), 1);
    node_world_drop(w);
}

/* A new topic begins at offset 0, even if a deleted topic has left an empty segment with a later offset in its name. */
TEST(loading, an_empty_leftover_gives_no_start_offset)
{
    struct node_world *w = begin(1, 1);

    node_world_stop(w);
    CHECK_OK(sim_file_put(w->sim, 1, "/data/0/t-0/00000000000000000026.log", "", 0));
    node_world_start(w);
    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(node_offset(w, "t", 0, -1), 0);
    node_world_drop(w);
}

static const char *const LEFTOVERS[] = {"/data/0/t-0/partition.metadata", "/data/1/t-0/partition.metadata"};

/* In whichever log directory a deleted topic has left its files, a new topic with the same name doesn't hide them. */
TEST_EACH(loading, a_leftover_is_set_aside_in_any_log_directory, LEFTOVERS)
{
    struct node_world *w = begin(1, 2);
    const char *old_id = "version: 0\ntopic_id: uP1ZlgsdSe-LylZ_ePaXew";

    node_world_stop(w);
    CHECK_OK(sim_file_put(w->sim, 1, *row, old_id, strlen(old_id)));
    node_world_start(w);
    fill_topic(w, 1);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_partition_stray), 1);
    node_world_drop(w);
}

/* With log.durable, a power cut loses no record, even if the partition's directory is from a killed process that never synced it. */
TEST(loading, a_killed_process_leaves_no_topic_id_unsynced)
{
    static const char *const sets[] = {"num.serving.threads=1", "log.durable=true"};
    static const struct node_batch too_large = {.producer_id = -1, .n = 1, .fill = 100000};

    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct node_world *w = node_world_new(seed, 1, sets, 2);

        CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
        sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1) + 2 * LOG_RESERVE_BYTES + 50000);
        CHECK_EQ(node_produce(w, "t", 0, &too_large)->error_code, err_wire(E_KAFKA_STORAGE_ERROR));
        CHECK(sim_file_size(w->sim, 1, ID_FILE) > 0);
        node_world_crash(w, SIM_PROCESS);
        sim_disk_limit(w->sim, 1, -1);
        node_world_start(w);
        CHECK_EQ(node_produce(w, "t", 0, &ONE)->error_code, 0);
        node_world_crash(w, SIM_POWER);
        node_world_start(w);
        CHECK_EQ(node_offset(w, "t", 0, -1), 1);
        node_world_drop(w);
    }
}

/* If partition.metadata is damaged, the manifest still shows whose the records are. */
TEST(loading, a_damaged_topic_id_sets_nothing_aside)
{
    static const char *const sets[] = {"num.serving.threads=1", "log.durable=true"};
    struct node_world *w = node_world_new(1, 1, sets, 2);
    char text[64];
    size_t len;

    fill_topic(w, 1);
    node_run(w, 70000); /* until the first checkpoint */
    node_world_crash(w, SIM_POWER);
    CHECK_OK(sim_file_read(w->sim, 1, ID_FILE, 0, text, sizeof(text), &len));
    text[len - 5] = text[len - 5] == 'a' ? 'b' : 'a';
    CHECK_OK(sim_file_put(w->sim, 1, ID_FILE, text, len));
    node_world_start(w);
    CHECK_EQ(node_offset(w, "t", 0, -1), 1);
    node_world_drop(w);
}

/* On a full disk each produce lends the log to the pool, which fails to create its files. A request that has waited for one such job
 * runs before the next one. */
TEST(loading, a_request_gets_its_turn_between_jobs)
{
    enum { PARTS = 1000 };
    static const int partitions[PARTS];
    struct node_world *w = begin(1, 1);
    const struct DeleteRecordsResponse *out;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1));
    slow_down(w, "/data/0/t-0", 100);
    node_send(w, 1, 9, make_produce(w, 1, partitions, PARTS));
    node_run(w, 50);
    out = node_request(w, 2, -1, WIRE_BUILD(&w->requests[2], DeleteRecords, .topic = "t", .before = -1));
    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
    CHECK_EQ(await_produce(w, 1, 60000)->error_code, err_wire(E_KAFKA_STORAGE_ERROR));
    node_world_drop(w);
}

static void copy_file(struct node_world *w, const char *from, const char *to)
{
    uint8_t bytes[256];
    size_t len;

    CHECK_OK(sim_file_read(w->sim, 1, from, 0, bytes, sizeof(bytes), &len));
    CHECK_OK(sim_file_put(w->sim, 1, to, bytes, len));
}

/* A directory that a failed removal has left is scanned, even after a clean start. Its file of leader epochs may be out of date. */
TEST(loading, a_leftover_of_a_failed_removal_is_scanned)
{
    struct node_world *w = begin(1, 1);

    CHECK_EQ(node_topic(w, "t", 2, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "t", 0, &ONE)->error_code, 0);
    restart(w);
    copy_file(w, "/data/0/t-0/partition.metadata", "/data/0/t-1/partition.metadata");
    copy_file(w, "/data/0/t-0/00000000000000000000.log", "/data/0/t-1/00000000000000000000.log");
    CHECK_OK(sim_file_put(w->sim, 1, "/data/0/t-1/" EPOCHS_FILE, "0\n0\n", 4));
    store_add_unclaimed(store_of(w), 0, SLICE("t-1"));
    CHECK_EQ(node_offset(w, "t", 1, -1), 1);
    CHECK_EQ(epochs_latest(log_epochs(store_find(store_of(w), SLICE("t"), 1)->open->log)), 0);
    node_world_drop(w);
}

/* A stop waits for the loads that have begun, and leaves the directory clean. */
TEST(loading, a_stop_waits_for_loads)
{
    struct node_world *w = begin(1, 1);

    fill_topic(w, 1);
    restart(w);
    slow_down(w, "/data/0/t-0", 5000);
    send_produce(w, 1, 0);
    node_run(w, 10);
    node_world_stop(w);
    CHECK(sim_file_size(w->sim, 1, "/data/0/.kafka_cleanshutdown") > 0);
    node_world_drop(w);
}

static void remove_partition_dir(struct loop *loop, void *arg)
{
    CHECK_OK(path_remove(arg, "/data/0/t-0"));
}

static const bool loses_tips[] = {false, true}; /* then only the recovery point shows the loss */

/* A partition whose directory is gone after a stop doesn't start empty: its offsets count as damaged, and aren't used again. */
TEST_EACH(loading, missing_partition_directory_is_damage, loses_tips)
{
    struct node_world *w = begin(31, 1);
    const struct ranges *damage;
    struct io *io;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    for (int i = 0; i < 3; i++)
        CHECK_EQ(node_produce(w, "t", 0, &ONE)->error_code, 0);
    node_world_stop(w);
    io = sim_node(w->sim, 1);
    CHECK(sim_call(w->sim, io, LOOP_DISK, remove_partition_dir, io));
    sim_crash(w->sim, 1, SIM_PROCESS);
    if (*row)
        CHECK_OK(sim_file_remove(w->sim, 1, "/data/0/weir-manifest-checkpoint"));
    node_world_start(w);
    CHECK_EQ(node_produce(w, "t", 0, &ONE)->base_offset, 3);
    damage = log_damage(store_find(store_of(w), SLICE("t"), 0)->open->log);
    CHECK(damage->n == 1 && damage->v[0].first == 0 && damage->v[0].end == 3);
    node_world_drop(w);
}

/* A topic is created again and deleted again, while a slow disk holds up the deletion of the first topic of that name. The requests that
 * wait for the two topics fail, and a third topic is empty. */
TEST(loading, a_recreated_topic_is_deleted_during_the_first_deletion)
{
    struct node_world *w = begin(1, 1);

    fill_topic(w, 1);
    restart(w);
    slow_down(w, "/data/0/t-0", 3000);
    for (int wire = 1; wire <= 2; wire++) {
        send_produce(w, wire, 0);
        node_run(w, 10);
        CHECK(!node_has_response(w, wire));
        CHECK_EQ(node_delete_topic(w, "t"), 0);
        CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    }
    for (int wire = 1; wire <= 2; wire++)
        CHECK_EQ(await_produce(w, wire, 5000)->error_code, err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    CHECK_EQ(node_produce(w, "t", 0, &ONE)->base_offset, 0);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_partition_stray), 0);
    node_world_drop(w);
}
