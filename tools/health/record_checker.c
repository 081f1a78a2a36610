#include "tools/health/record_checker.h"
#include "base/check.h"
#include <inttypes.h>

#define UNKNOWN_OFFSET INT64_MAX /* in `acked`, for a record that was acknowledged without an offset */

void checker_init(struct record_checker *checker, struct heap *h, int32_t partition)
{
    *checker = (struct record_checker){.heap = h, .partition = partition, .last = -1};
}

void checker_drop(struct record_checker *checker)
{
    heap_free(checker->heap, checker->acked);
    heap_free(checker->heap, checker->seen);
}

void checker_note_written(struct record_checker *checker, int64_t n)
{
    if (checker->n + n > checker->capacity) {
        checker->capacity = (checker->n + n) * 2;
        checker->acked =
            heap_resize(checker->heap, checker->acked, (size_t)checker->capacity * sizeof(*checker->acked));
        checker->seen =
            heap_resize(checker->heap, checker->seen, (size_t)checker->capacity * sizeof(*checker->seen));
    }
    for (; n > 0; n--, checker->n++)
        checker->acked[checker->n] = checker->seen[checker->n] = -1;
}

static void fault_add(struct record_checker *checker, enum record_fault kind, int64_t record, int64_t offset,
                      int64_t other)
{
    if (checker->counts[kind] < CHECKER_FAULTS_MAX)
        checker->faults[kind][checker->counts[kind]] =
            (struct fault){kind, checker->partition, record, offset, other};
    checker->counts[kind]++;
}

void checker_note_acked(struct record_checker *checker, int64_t record, int64_t offset)
{
    ASSERT(record >= 0 && record < checker->n);
    checker->acked[record] = offset < 0 ? UNKNOWN_OFFSET : offset;
}

void checker_note_read(struct record_checker *checker, int64_t record, int64_t offset)
{
    if (record < 0 || record >= checker->n) {
        fault_add(checker, RECORD_UNEXPECTED, record, offset, -1);
        return;
    }
    if (checker->seen[record] >= 0) {
        fault_add(checker, RECORD_DUPLICATE, record, offset, checker->seen[record]);
        return;
    }
    checker->seen[record] = offset;
    if (record < checker->last)
        fault_add(checker, RECORD_REORDERED, record, offset, checker->last);
    checker->last = max(record, checker->last);
}

void checker_end_reading(struct record_checker *checker, int64_t log_end)
{
    for (int64_t i = 0; i < checker->n; i++) {
        if (checker->acked[i] >= 0 && checker->seen[i] < 0)
            fault_add(checker, RECORD_LOST, i, checker->acked[i] == UNKNOWN_OFFSET ? -1 : checker->acked[i],
                      log_end);
        checker->seen[i] = -1;
    }
    checker->last = -1;
}

const char *fault_text(struct arena *a, const struct fault *f)
{
    switch (f->kind) {
    case RECORD_LOST:
        if (f->offset < 0)
            return arena_printf(a,
                                "lost: record %" PRId64
                                " of partition %d was acknowledged; the log was read up to "
                                "offset %" PRId64 " and doesn't have it",
                                f->record, f->partition, f->other);
        return arena_printf(a,
                            "lost: record %" PRId64 " of partition %d was acknowledged at offset %" PRId64
                            "; the log was read up to offset %" PRId64 " and doesn't have it",
                            f->record, f->partition, f->offset, f->other);
    case RECORD_DUPLICATE:
        return arena_printf(a,
                            "duplicate: record %" PRId64 " of partition %d is at offset %" PRId64
                            " and at offset %" PRId64,
                            f->record, f->partition, f->other, f->offset);
    case RECORD_REORDERED:
        return arena_printf(a,
                            "reordered: record %" PRId64 " of partition %d is at offset %" PRId64
                            ", after record %" PRId64 ", which was written later",
                            f->record, f->partition, f->offset, f->other);
    case RECORD_UNEXPECTED:
    case RECORD_FAULTS:
        break;
    }
    return arena_printf(
        a, "altered: partition %d has a record at offset %" PRId64 " that this check didn't write",
        f->partition, f->offset);
}
