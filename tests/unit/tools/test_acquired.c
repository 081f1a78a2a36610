#include "proto/schema/ShareFetch.h"
#include "tests/check.h"
#include "tools/console/acquired.h"

/* The response always has three batches: offsets 0 to 2, a transaction's marker at 3, and 4 to 8, of which compaction has left 5 and 7.
 * An outcome has a letter for each offset: Accepted, Gap, reLeased, Rejected, or . for none. */
enum damage { INTACT, BIT_FLIPPED, BIT_FLIPPED_AND_REJECTED, TRUNCATED };

static const struct {
    int64_t ranges[2][2]; /* a second range that ends at 0 is left out */
    int wanted;
    enum damage damage;
    const char *outcome; /* NULL: the response is refused */
} CASES[] = {
    {{{0, 9}}, 9, INTACT, "AAAGGAGAGG"},
    {{{1, 1}, {6, 7}}, 9, INTACT, ".A....GA.."},
    {{{4, 4}, {6, 6}}, 9, INTACT, "....G.G..."},
    {{{0, 1}, {5, 8}}, 1, INTACT, "AL...LLLL."},
    {{{1, 8}}, 9, BIT_FLIPPED, ".LLLLLLLL."},
    {{{5, 5}}, 9, BIT_FLIPPED, ".....A...."},
    {{{1, 8}}, 9, BIT_FLIPPED_AND_REJECTED, ".RRGGAGAG."},
    {{{0, 8}}, 9, TRUNCATED, "AAAGLLLLL."},
    {{{7, INT64_MAX}}, 9, INTACT, ".......AGG"},
    {{{0, 2}, {2, 3}}, 9, INTACT, NULL},
    {{{-1, 2}}, 9, INTACT, NULL},
    {{{2, 1}}, 9, INTACT, NULL},
};

struct taker {
    int wanted;
    int times[10]; /* by offset */
};

static bool take(void *arg, const struct acquired_record *r)
{
    struct taker *taker = arg;

    if (taker->wanted-- <= 0)
        return false;
    taker->times[r->record.offset]++;
    return true;
}

static void add_batch(struct bytes *out, int64_t first, int64_t last, uint16_t attributes, const char *deltas)
{
    struct batch_record records[3];
    struct batch_spec spec;

    batch_spec_init(&spec);
    for (; deltas[spec.n]; spec.n++)
        records[spec.n] = (struct batch_record){.value = SLICE("v"), .offset_delta = deltas[spec.n] - '0'};
    spec.v = records;
    spec.base_offset = first;
    spec.last_offset_delta = (int32_t)(last - first);
    spec.attributes = attributes;
    spec.sparse = true;
    batch_build(NULL, &spec, out);
}

/* Each acquired offset is acknowledged once, and exactly the delivered records are accepted. */
TEST_EACH(acquired, only_delivered_records_are_accepted, CASES)
{
    struct heap *heap = heap_new(true);
    struct taker taker = {.wanted = row->wanted};
    const struct acquired_reader reader = {.type = ACKNOWLEDGE_ACCEPT,
                                           .rejects_damaged = row->damage == BIT_FLIPPED_AND_REJECTED,
                                           .deliver = take,
                                           .arg = &taker};
    struct ShareFetchResponse_AcquiredRecords ranges[] = {
        {.first_offset = row->ranges[0][0], .last_offset = row->ranges[0][1]},
        {.first_offset = row->ranges[1][0], .last_offset = row->ranges[1][1]}};
    struct ShareFetchResponse_PartitionData p = {
        .acquired_records = {.v = ranges, .n = ranges[1].last_offset ? 2 : 1}};
    char outcome[] = "..........";
    struct acknowledgements acks;
    struct bytes log;
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    bytes_init(&log, heap);
    add_batch(&log, 0, 2, 0, "012");
    log.p[log.len - 2] ^= row->damage == BIT_FLIPPED || reader.rejects_damaged;
    add_batch(&log, 3, 3, BATCH_CONTROL, "0");
    add_batch(&log, 4, 8, 0, "13");
    p.records = slice_of(log.p, log.len - (row->damage == TRUNCATED));
    CHECK_EQ(acquired_read(&reader, &p, &a, &acks), row->outcome != NULL);
    for (int i = 0; i < acks.n; i++)
        for (int64_t at = acks.v[i].first_offset; at <= acks.v[i].last_offset && at < 10; at++) {
            CHECK(outcome[at] == '.');
            outcome[at] = "GALR"[acks.v[i].acknowledge_types.v[0]];
        }
    CHECK_STR(outcome, row->outcome ? row->outcome : "..........");
    for (int at = 0; at < 10; at++)
        CHECK_EQ(taker.times[at], outcome[at] == 'A');
    bytes_drop(&log);
    arena_drop(&a);
    heap_drop(heap);
}
