/* Tests of reads from a cold disk, on a whole node with one serving loop. */
#include "broker/data/replica/records.h"
#include "broker/data/storage/store_internal.h"
#include "proto/schema/ListOffsets.h"
#include "tests/unit/broker/support/node_world.h"

#define INDEX "/data/0/t-0/00000000000000000000.index"

enum { BATCHES = 40, WANTED = 20 };

/* Starts a node whose partition t-0 has records that aren't in the page cache. Each batch but the first has a row in the index. */
static struct node_world *begin_cold(int n_dirs)
{
    static const char *const sets[] = {"num.serving.threads=1"};
    struct node_world *w = node_world_new(1, n_dirs, sets, 1);

    CHECK_EQ(node_topic(w, "t", 2, NULL, 0), 0);
    for (int i = 0; i < BATCHES; i++) {
        struct node_batch b = {.producer_id = -1, .n = 1, .first = i, .fill = 5000};

        CHECK_EQ(node_produce(w, "t", 0, &b)->error_code, 0);
    }
    CHECK_EQ(node_produce(w, "t", 1, &(struct node_batch){.producer_id = -1, .n = 1})->error_code, 0);
    node_world_stop(w);
    node_world_start(w);
    CHECK(node_offset(w, "t", 0, -1) == BATCHES && node_offset(w, "t", 1, -1) == 1);
    sim_cache_drop(w->sim, 1, "/data/0/t-0");
    return w;
}

/* Checks that the request on connection 1 waits for a slow disk, and that a produce to another partition overtakes it. */
static void check_only_reader_waits(struct node_world *w)
{
    int64_t began = sim_now(w->sim);

    sim_disk_slow(w->sim, 1, "/data/0/t-0", NS_PER_S, SIM_FOREVER);
    for (int i = 0; i < 5; i++) {
        node_run(w, 100);
        CHECK_EQ(node_produce(w, "t", 1, &(struct node_batch){.producer_id = -1, .n = 1})->error_code, 0);
    }
    CHECK(sim_now(w->sim) - began < NS_PER_S && !node_has_response(w, 1));
    sim_disk_slow(w->sim, 1, "/data/0/t-0", 0, 0);
}

static void send_search(struct node_world *w)
{
    node_send(w, 1, 7, WIRE_BUILD(&w->requests[1], ListOffsets, .topic = "t", .timestamp = 0));
}

static const struct ListOffsetsResponse_ListOffsetsPartitionResponse *await_search(struct node_world *w)
{
    return ((const struct ListOffsetsResponse *)node_wait(w, 1, 5000))->topics.v[0].partitions.v;
}

/* A search by timestamp on a slow disk delays no other request. */
TEST(reading, a_cold_search_delays_nobody_else)
{
    struct node_world *w = begin_cold(1);

    send_search(w);
    check_only_reader_waits(w);
    CHECK_EQ(await_search(w)->offset, 0);
    node_world_drop(w);
}

/* A fetch that finds a wrong index row waits while the pool rebuilds the index, and gets its records. Other partitions don't wait. */
TEST(reading, a_fetch_waits_for_the_rebuild_of_an_index)
{
    struct node_world *w = begin_cold(1);
    uint8_t good, now;
    size_t got;

    node_world_stop(w);
    CHECK_OK(sim_file_read(w->sim, 1, INDEX, WANTED * 8 - 1, &good, 1, &got));
    CHECK_OK(sim_file_flip(w->sim, 1, INDEX, WANTED * 8 - 1, 1));
    node_world_start(w);
    CHECK(node_offset(w, "t", 0, -1) == BATCHES && node_offset(w, "t", 1, -1) == 1);
    node_send(w, 1, 12, node_fetch_in(w, 1, "t", 0, WANTED, 10000, 1));
    check_only_reader_waits(w);
    CHECK_EQ(node_records(w, node_fetched(node_wait(w, 1, 5000)), WANTED, WANTED), BATCHES - WANTED);
    CHECK_OK(sim_file_read(w->sim, 1, INDEX, WANTED * 8 - 1, &now, 1, &got));
    CHECK_EQ(now, good);
    node_world_drop(w);
}

/* A reader that serves many partitions doesn't wait for a log that the pool has. */
TEST(reading, a_lent_log_holds_up_no_queue_of_readers)
{
    struct node_world *w = begin_cold(1);
    struct record_reader reader = {.has_others_waiting = true};
    const struct partition *p;

    node_world_stop(w);
    CHECK_OK(sim_file_flip(w->sim, 1, INDEX, WANTED * 8 - 1, 1));
    node_world_start(w);
    CHECK_EQ(node_offset(w, "t", 0, -1), BATCHES);
    reader.owner = w->whole->node->serving->v[0];
    p = store_find(reader.owner->store, SLICE("t"), 0)->open->user;
    sim_disk_slow(w->sim, 1, "/data/0/t-0", 10 * NS_PER_MS, SIM_FOREVER);
    node_send(w, 1, 12, node_fetch_in(w, 1, "t", 0, WANTED, 10000, 1));
    while (records_are_ready(p, 0) && !node_has_response(w, 1))
        node_run(w, 1);
    CHECK_EQ(records_find(&reader, p, 0, &(struct log_limits){.up_to = BATCHES}), E_LENT);
    CHECK(!records_are_pending(&reader));
    CHECK_EQ(node_fetched(node_wait(w, 1, 5000))->error_code, 0);
    node_world_drop(w);
}

/* If the pool can read neither a cold range nor the log's other files, the directory goes offline, so that other replicas take over. */
TEST(reading, a_failed_read_takes_the_directory_offline)
{
    struct node_world *w = begin_cold(2);

    sim_disk_break(w->sim, 1, "/data/0/t-0");
    CHECK_EQ(node_fetched(node_request(w, 1, 12, node_fetch_in(w, 1, "t", 0, WANTED, 100, 1)))->error_code,
             err_wire(E_KAFKA_STORAGE_ERROR));
    node_run(w, 100);
    CHECK(store_dir_is_offline(w->whole->node->serving->v[0]->store, 0));
    node_world_drop(w);
}
