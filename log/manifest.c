#include "log/manifest.h"
#include "base/check.h"
#include "log/aborted.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

/* ---- rows ---- */

struct manifest_row manifest_row_empty(int64_t base)
{
    return (struct manifest_row){.base = base, .end = base, .max_timestamp = -1};
}

/* The layout is that of proto/batch.h. */
static void encode_header(const struct batch_view *v, uint8_t head[BATCH_HEAD])
{
    put_be64(head, (uint64_t)v->base_offset);
    put_be32(head + 8, (uint32_t)(v->len - BATCH_PREFIX));
    put_be32(head + 12, (uint32_t)v->leader_epoch);
    head[BATCH_MAGIC_AT] = 2;
    put_be32(head + 17, v->crc);
    put_be16(head + 21, v->attributes);
    put_be32(head + 23, (uint32_t)v->last_offset_delta);
    put_be64(head + 27, (uint64_t)v->base_timestamp);
    put_be64(head + 35, (uint64_t)v->max_timestamp);
    put_be64(head + 43, (uint64_t)v->producer_id);
    put_be16(head + 51, (uint16_t)v->producer_epoch);
    put_be32(head + 53, (uint32_t)v->base_sequence);
    put_be32(head + 57, (uint32_t)v->count);
}

void manifest_row_add(struct manifest_row *row, const struct batch_view *header)
{
    uint8_t head[BATCH_HEAD];

    encode_header(header, head);
    row->headers_crc = crc32c(row->headers_crc, head, sizeof(head));
    row->compacted |= header->base_offset != row->end || header->count - 1 != header->last_offset_delta ||
                      header->attributes & BATCH_DELETE_HORIZON;
    row->end = header->last_offset + 1;
    row->size += (int64_t)header->len;
    if (header->max_timestamp > row->max_timestamp)
        row->max_timestamp = header->max_timestamp;
}

bool manifest_rows_match(const struct manifest_row *a, const struct manifest_row *b)
{
    return a->base == b->base && a->end == b->end && a->size == b->size &&
           a->max_timestamp == b->max_timestamp && a->headers_crc == b->headers_crc;
}

/* ---- the manifest of a log ---- */

bool log_is_verified(const struct log *log)
{
    return !log->manifest.unverified;
}

bool log_was_compacted(const struct log *log)
{
    return log->manifest.compacted;
}

int64_t log_vouched_end(const struct log *log)
{
    return log->manifest.unverified ? log->start : log->end;
}

void log_set_verified(struct log *log)
{
    ASSERT(!log_is_lent(log));
    for (uint32_t i = 0; i < log->segments_n; i++) {
        ASSERT(!log->segments[i]->unscanned);
        log->manifest.compacted |=
            log->segments[i]->row.compacted || log->segments[i]->row.end < log_segment_end(log, i);
    }
    log->manifest.unverified = false;
    log->manifest.dirty = true;
}

void log_set_compacted(struct log *log)
{
    log->manifest.dirty |= !log->manifest.compacted;
    log->manifest.compacted = true;
}

/* Until the manifest is kept on disk, rows are read from the files. */
enum err segment_read_row(struct segment *s)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_open(&w, s, 0);

    if (err)
        return err;
    s->row = manifest_row_empty(s->base);
    for (int64_t at = 0; at < s->size && !err; at += (int64_t)v.len) {
        size_t got;

        if ((err = file_read(w.file, at, w.near, BATCH_HEAD, &got)) || batch_head(slice_of(w.near, got), &v))
            break;
        manifest_row_add(&s->row, &v);
    }
    s->row.end = w.next_base;
    s->row.size = s->size;
    s->log->manifest.compacted |= s->row.compacted;
    segment_walk_close(&w);
    return err ? err : aborted_adopt(s);
}
