#include "log/extents.h"
#include "log/log_internal.h"

static struct extent extent_of(const struct log *log, uint32_t i)
{
    const struct segment *s = log->segments[i];

    return (struct extent){.base = s->base,
                           .end = log_segment_end(log, i),
                           .size = s->row.size,
                           .max_timestamp = s->unscanned ? -1 : s->row.max_timestamp};
}

void log_list_extents(const struct log *log, int64_t offset, struct heap *heap, struct extents *out)
{
    const struct segment *first = log_segment_at(log, offset);

    out->n = 0;
    for (uint32_t i = first ? log_segment_number(log, first) : 0; i < log->segments_n; i++)
        *vector_add(heap, out) = extent_of(log, i);
}

struct extent log_extent_at(const struct log *log, int64_t offset)
{
    const struct segment *s = log_segment_at(log, offset);

    return s ? extent_of(log, log_segment_number(log, s)) : (struct extent){0};
}

uint32_t log_last_batch_crc(const struct log *log)
{
    const struct segment *s = log_is_lent(log) ? NULL : log_segment_at(log, log->end - 1);

    return s && s->row.end == log->end ? s->row.last_crc : 0;
}
