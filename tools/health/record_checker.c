#include "tools/health/record_checker.h"
#include "base/check.h"
#include <inttypes.h>

void checker_init(struct record_checker *j, struct heap *h, int32_t partition)
{
    *j = (struct record_checker){.heap = h, .partition = partition, .last = -1};
}

void checker_drop(struct record_checker *j)
{
    heap_free(j->heap, j->acked);
    heap_free(j->heap, j->seen);
}

void checker_note_written(struct record_checker *j, int64_t n)
{
    if (j->n + n > j->capacity) {
        j->capacity = (j->n + n) * 2;
        j->acked = heap_resize(j->heap, j->acked, (size_t)j->capacity * sizeof(*j->acked));
        j->seen = heap_resize(j->heap, j->seen, (size_t)j->capacity * sizeof(*j->seen));
    }
    for (; n > 0; n--, j->n++)
        j->acked[j->n] = j->seen[j->n] = -1;
}

static void fault_add(struct record_checker *j, enum record_fault kind, int64_t record, int64_t offset,
                      int64_t other)
{
    if (j->counts[kind] < CHECKER_FAULTS_MAX)
        j->faults[kind][j->counts[kind]] = (struct fault){kind, j->partition, record, offset, other};
    j->counts[kind]++;
}

void checker_note_acked(struct record_checker *j, int64_t record, int64_t offset)
{
    ASSERT(record >= 0 && record < j->n);
    j->acked[record] = offset < 0 ? INT64_MAX : offset;
}

void checker_note_read(struct record_checker *j, int64_t record, int64_t offset)
{
    if (record < 0 || record >= j->n) {
        fault_add(j, RECORD_UNEXPECTED, record, offset, -1);
        return;
    }
    if (j->seen[record] >= 0) {
        fault_add(j, RECORD_DUPLICATE, record, offset, j->seen[record]);
        return;
    }
    j->seen[record] = offset;
    if (record < j->last)
        fault_add(j, RECORD_REORDERED, record, offset, j->last);
    j->last = max(record, j->last);
}

void checker_end_pass(struct record_checker *j, int64_t log_end)
{
    for (int64_t i = 0; i < j->n; i++) {
        if (j->acked[i] >= 0 && j->seen[i] < 0)
            fault_add(j, RECORD_LOST, i, j->acked[i] == INT64_MAX ? -1 : j->acked[i], log_end);
        j->seen[i] = -1;
    }
    j->last = -1;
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
