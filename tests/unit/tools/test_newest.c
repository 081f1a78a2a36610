/* `weir consume --last N`: which records are the newest, and how much has to be read to find them. */
#include "tests/check.h"
#include "tools/console/newest.h"

enum { PARTS = 4, RECORDS_MAX = 200 };

struct partition {
    struct newest_record v[RECORDS_MAX];
    int n;
    int64_t end;
};

/* Returns the number of records that were read. */
static int search(struct newest *n, const struct partition *parts, int n_parts)
{
    int read = 0;

    for (int p = 0; p < n_parts; p++)
        newest_add_partition(n, 0, parts[p].end);
    while (newest_next_windows(n))
        for (int p = 0; p < n_parts; p++)
            for (const struct newest_record *r = parts[p].v; r < parts[p].v + parts[p].n; r++)
                if (r->offset >= n->parts.v[p].from && r->offset < n->parts.v[p].to) {
                    newest_add(n, *r);
                    read++;
                }
    return read;
}

/* Offsets have gaps, also at the end, and timestamps repeat and sometimes go back. */
static void fill_randomly(struct partition *p, int part, struct test_random *random)
{
    int64_t time_ms = 0;

    *p = (struct partition){
        .n = (int)test_random_below(random, 4) ? (int)test_random_below(random, RECORDS_MAX) : 0};
    for (int i = 0; i <= p->n; i++) {
        p->end += test_random_below(random, 10) ? 0 : test_random_below(random, 100000);
        time_ms += (int64_t)test_random_below(random, 5) - 1;
        if (i < p->n)
            p->v[i] = (struct newest_record){part, p->end++, time_ms, SLICE("text")};
    }
}

/* The greatest timestamp at the end of a partition that has records. */
static int64_t end_time(const struct partition *p)
{
    int64_t time_ms = INT64_MIN;

    for (int i = p->n - 1; i >= 0 && p->v[i].offset >= p->v[p->n - 1].offset - NEWEST_LOOK_BACK; i--)
        if (p->v[i].time_ms > time_ms)
            time_ms = p->v[i].time_ms;
    return time_ms;
}

/* Removes the newest of the partitions' last records, and returns it. NULL: all are empty. */
static const struct newest_record *pop_newest(struct partition *parts)
{
    struct partition *best = NULL;

    for (struct partition *p = parts; p < parts + PARTS; p++)
        if (p->n > 0 && (!best || end_time(p) >= end_time(best)))
            best = p;
    return best ? &best->v[--best->n] : NULL;
}

/* The search finds the same records as merging whole partitions from their ends. */
TEST(newest, finds_what_a_full_merge_finds)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct heap *h = heap_new(false);
        struct partition parts[PARTS];
        struct test_random random;
        struct newest n;

        test_random_init(&random, seed);
        for (int p = 0; p < PARTS; p++)
            fill_randomly(&parts[p], p, &random);
        const int wanted = 1 + (int)test_random_below(&random, seed % 2 ? 5 : 500);
        newest_init(&n, h, wanted);
        search(&n, parts, PARTS);
        for (int i = n.records.n - 1; i >= 0; i--) {
            const struct newest_record *expected = pop_newest(parts);

            CHECK(expected && expected->part == n.records.v[i].part &&
                  expected->offset == n.records.v[i].offset);
        }
        CHECK(n.records.n == wanted || (n.records.n < wanted && !pop_newest(parts)));
        newest_drop(&n);
        heap_drop(h);
    }
}

/* Only the ends of the partitions are read. */
TEST(newest, reads_little_more_than_is_wanted)
{
    struct heap *h = heap_new(false);
    struct partition parts[PARTS];
    struct newest n;

    for (int p = 0; p < PARTS; p++) {
        parts[p] = (struct partition){.n = RECORDS_MAX, .end = RECORDS_MAX};
        for (int i = 0; i < RECORDS_MAX; i++)
            parts[p].v[i] = (struct newest_record){p, i, i, SLICE("")};
    }
    newest_init(&n, h, 20);
    CHECK(search(&n, parts, PARTS) <= 30 + PARTS * NEWEST_LOOK_BACK);
    newest_drop(&n);
    heap_drop(h);
}

/* Partition 1 is the newer one, although its last record is late, and an early record of partition 0 is from
 * the future. */
TEST(newest, one_wrong_timestamp_hides_no_partition)
{
    struct heap *h = heap_new(false);
    struct partition parts[2] = {{.n = 100, .end = 100}, {.n = 11, .end = 11}};
    struct newest n;

    for (int p = 0; p < 2; p++)
        for (int i = 0; i < parts[p].n; i++)
            parts[p].v[i] = (struct newest_record){p, i, 1000 * (p + 1) + i, SLICE("")};
    parts[0].v[50].time_ms = 9000;
    parts[1].v[10].time_ms = 1;
    for (int wanted = 1; wanted <= 11; wanted++) {
        newest_init(&n, h, wanted);
        search(&n, parts, 2);
        CHECK(n.records.n == wanted);
        for (int i = 0; i < wanted; i++)
            CHECK(n.records.v[i].part == 1 && n.records.v[i].offset == 11 - wanted + i);
        newest_drop(&n);
    }
    heap_drop(h);
}
