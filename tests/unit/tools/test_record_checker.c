#include "tests/check.h"
#include "tools/health/record_checker.h"

/* Five records were acknowledged at offsets 10 to 14. `read` lists what the consumer read, as pairs of record
 * number and offset, and ends with -1. */
static const struct {
    int64_t read[16];
    enum record_fault kind;
    const char *proof; /* NULL: nothing is wrong */
} CASES[] = {
    {{0, 10, 1, 11, 2, 12, 3, 13, 4, 14, -1}, RECORD_FAULTS, NULL},
    {{0, 10, 1, 11, 3, 13, 4, 14, -1},
     RECORD_LOST,
     "lost: record 2 of partition 7 was acknowledged at offset 12; the log was read up to offset 15"},
    {{0, 10, 1, 11, 2, 12, 2, 13, 3, 14, 4, 15, -1},
     RECORD_DUPLICATE,
     "duplicate: record 2 of partition 7 is at offset 12 and at offset 13"},
    {{0, 10, 2, 11, 1, 12, 3, 13, 4, 14, -1},
     RECORD_REORDERED,
     "reordered: record 1 of partition 7 is at offset 12, after record 2"},
    {{0, 10, 1, 11, 2, 12, 99, 13, 3, 14, 4, 15, -1},
     RECORD_UNEXPECTED,
     "altered: partition 7 has a record at offset 13"},
};

/* `weir check` compares the records that it consumes with those that it produced. Each time it reads the
 * partition, it reports a lost, duplicated, reordered or altered record once, with its offsets. */
TEST_EACH(record_checker, reports_each_fault_with_offsets, CASES)
{
    struct heap *h = heap_new(true);
    struct record_checker j;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    checker_init(&j, h, 7);
    checker_note_written(&j, 5);
    for (int i = 0; i < 5; i++)
        checker_note_acked(&j, i, 10 + i);
    for (int pass = 1; pass <= 2; pass++) {
        for (int i = 0; row->read[i] >= 0; i += 2)
            checker_note_read(&j, row->read[i], row->read[i + 1]);
        checker_end_reading(&j, 15);
        for (int k = 0; k < RECORD_FAULTS; k++)
            CHECK_EQ(j.counts[k], row->proof && k == (int)row->kind ? pass : 0);
    }
    CHECK(!row->proof || strstr(fault_text(&a, &j.faults[row->kind][0]), row->proof));
    checker_drop(&j);
    heap_drop(h);
}

/* `weir check` doesn't count a missing record as lost if the broker never acknowledged it to the producer. */
TEST(record_checker, an_unacknowledged_record_may_be_missing)
{
    struct heap *h = heap_new(true);
    struct record_checker j;

    checker_init(&j, h, 0);
    checker_note_written(&j, 2);
    checker_note_acked(&j, 0, 0);
    checker_note_read(&j, 0, 0);
    checker_end_reading(&j, 1);
    CHECK_EQ(j.counts[RECORD_LOST], 0);
    checker_drop(&j);
    heap_drop(h);
}
