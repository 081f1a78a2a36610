/* Tests of the bad sectors that a consumer's fetch meets, on a whole node that has the only replica. */
#include "base/trace.h"
#include "tests/unit/broker/support/node_world.h"

#define SEGMENT "/data/0/t-0/00000000000000000000"

enum { BATCHES = 40, BATCH_BYTES = 50000, RETRIES = 3 };

static struct node_world *begin(void)
{
    const char *const sets[] = {"num.serving.threads=1", "log.scrub.interval.ms=0"};
    struct node_world *w = node_world_new(1, 1, sets, 2);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    for (int i = 0; i < BATCHES; i++) {
        struct node_batch b = {.producer_id = -1, .n = 1, .first = i, .fill = BATCH_BYTES};

        CHECK_EQ(node_produce(w, "t", 0, &b)->error_code, 0);
    }
    node_world_stop(w);
    node_world_start(w);
    CHECK_EQ(node_offset(w, "t", 0, -1), BATCHES); /* loads the log */
    return w;
}

static void spoil(struct node_world *w, const char *path, int64_t at, size_t len)
{
    CHECK_OK(sim_file_spoil(w->sim, 1, path, at, len));
    sim_cache_drop(w->sim, 1, "/data/0");
}

static int64_t position_of(struct node_world *w, int batch)
{
    return sim_file_size(w->sim, 1, SEGMENT ".log") / BATCHES * batch;
}

/* Fetches as a consumer does, which tries again after KAFKA_STORAGE_ERROR. */
static const struct FetchResponse_PartitionData *fetch(struct node_world *w, int64_t offset)
{
    for (int i = 0;; i++) {
        const struct FetchResponse_PartitionData *p =
            node_fetched(node_request(w, 0, 12, node_fetch_in(w, 0, "t", 0, offset, 500, 1)));

        if (err_of_wire(p->error_code) != E_KAFKA_STORAGE_ERROR || i == RETRIES)
            return p;
        node_run(w, 1000);
    }
}

static bool is_offline(const struct node_world *w)
{
    return trace_count(io_trace(w->whole->io), TR_log_dir_failed) > 0;
}

static const struct {
    int into_batch; /* where the bad sector is, from the start of the batch 5 */
    int first, last;
} SECTORS[] = {{BATCH_BYTES / 2, 5, 5}, {0, 4, 5}};

/* A bad sector costs only the batches that have bytes in it, also if their neighbours must come from the disk. */
TEST_EACH(bad_sectors, a_bad_sector_costs_only_its_batches, SECTORS)
{
    struct node_world *w = begin();

    spoil(w, SEGMENT ".log", position_of(w, 5) + row->into_batch, 1);
    for (int offset = 0; offset < BATCHES; offset++) {
        const bool is_lost = row->first <= offset && offset <= row->last;
        const struct FetchResponse_PartitionData *p = fetch(w, offset);

        CHECK_EQ(err_of_wire(p->error_code), is_lost ? E_CORRUPT_MESSAGE : E_OK);
        CHECK(is_lost || node_records(w, p, offset, offset) > 0);
        sim_cache_drop(w->sim, 1, "/data/0");
    }
    CHECK(!is_offline(w));
    node_world_drop(w);
}

/* A consumer that keeps asking for the only replica's lost batch doesn't make the disk count as failed. */
TEST(bad_sectors, one_bad_sector_counts_once)
{
    struct node_world *w = begin();

    spoil(w, SEGMENT ".log", position_of(w, 5) + BATCH_BYTES / 2, 1);
    for (int i = 0; i < 50; i++) {
        CHECK_EQ(err_of_wire(fetch(w, 5)->error_code), E_CORRUPT_MESSAGE);
        sim_cache_drop(w->sim, 1, "/data/0");
    }
    CHECK(!is_offline(w));
    node_world_drop(w);
}

/* An index with a bad sector is rebuilt, and costs no record. */
TEST(bad_sectors, a_bad_sector_in_an_index_costs_nothing)
{
    struct node_world *w = begin();

    spoil(w, SEGMENT ".index", 0, 1);
    node_run(w, 500000); /* the idle log forgets its index */
    CHECK(node_records(w, fetch(w, 20), 20, 20) > 0);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_index_rebuilt), 1);
    CHECK(!is_offline(w));
    node_world_drop(w);
}

/* Many bad sectors in a row mean that the disk has failed. */
TEST(bad_sectors, many_bad_sectors_in_a_row_fail_the_disk)
{
    struct node_world *w = begin();

    spoil(w, SEGMENT ".log", position_of(w, 5), 2 * BATCH_BYTES);
    (void)fetch(w, 0);
    CHECK(is_offline(w));
    node_world_drop(w);
}

/* So do single bad sectors at more than 16 places. */
TEST(bad_sectors, bad_sectors_at_many_places_fail_the_disk)
{
    struct node_world *w = begin();

    for (int place = 1; place <= 17; place++) {
        CHECK(!is_offline(w));
        spoil(w, SEGMENT ".log", position_of(w, 2 * place) + BATCH_BYTES / 2, 1);
        (void)fetch(w, 2 * place);
    }
    CHECK(is_offline(w));
    node_world_drop(w);
}
