/* Appends record batches to one segment, adds rows to its indexes, and truncates it. */
#include "log/segment/segment.h"
#include "base/check.h"
#include "log/damage/damage.h"
#include "log/damage/scan.h"
#include "log/log_internal.h"
#include "log/segment/aborted.h"
#include "log/unwritten.h"

struct segment *segment_new(struct log *log, int64_t base, const char *suffix)
{
    struct segment *s = heap_alloc(log->env->heap, sizeof *s);

    *s = (struct segment){.log = log,
                          .suffix = suffix,
                          .row = manifest_row_empty(base),
                          .base = base,
                          .max_timestamp = -1,
                          .max_timestamp_offset = base,
                          .first_timestamp = INT64_MIN};
    log->env->segments_n++;
    return s;
}

struct segment_tail *segment_tail(struct segment *s)
{
    if (!s->tail) {
        s->tail = heap_alloc(s->log->env->heap, sizeof *s->tail);
        s->tail->aborted_last = s->log->end; /* an upper bound that needs no read of .txnindex */
    }
    return s->tail;
}

struct segment *segment_copy(struct log *log, const struct segment *s)
{
    struct segment *copy = segment_new(log, s->base, s->suffix);

    copy->row = s->row;
    copy->unscanned = s->unscanned;
    copy->snapshot_crc = s->snapshot_crc;
    copy->size = s->size;
    copy->max_timestamp = INT64_MIN;
    segment_indexes_forget(copy);
    copy->aborted_n = s->aborted_n;
    copy->finished = s->finished;
    segment_learn_from(copy, s);
    return copy;
}

void segment_learn_from(struct segment *s, const struct segment *copy)
{
    if (s->max_timestamp == INT64_MIN) {
        s->max_timestamp = copy->max_timestamp;
        s->max_timestamp_offset = copy->max_timestamp_offset;
    }
    if (s->first_timestamp == INT64_MIN)
        s->first_timestamp = copy->first_timestamp;
    damage_learn_from(s, copy);
}

static void tail_drop(struct segment *s)
{
    heap_free(s->log->env->heap, s->tail);
    s->tail = NULL;
}

void segment_free(struct segment *s)
{
    segment_files_close(s);
    index_pages_drop(s);
    tail_drop(s);
    damage_forget(s);
    segment_scans_drop(s);
    vector_drop(s->log->env->heap, &s->past_rows);
    s->log->env->segments_n--;
    heap_free(s->log->env->heap, s);
}

/* ---- append ---- */

int32_t segment_index_interval(const struct segment *s)
{
    enum { INTERVAL_MAX = 1 << 20 };
    int32_t bytes = s->log->config->index_interval_bytes;

    return min(bytes, INTERVAL_MAX);
}

enum err segment_index_batch(struct segment *s, const struct batch_view *b, int64_t at)
{
    enum err err = index_load_last_rows(s);

    if (b->max_timestamp > s->max_timestamp) {
        s->max_timestamp = b->max_timestamp;
        s->max_timestamp_offset = b->last_offset;
        s->max_indexed = false;
    }
    if (at == 0)
        s->first_timestamp = b->max_timestamp;
    s->finished = false;
    if (err || at > INT32_MAX) /* an index row has 31 bits for the position */
        return err;

    /* The first batch after damage always gets a row, which leads the next process to that batch. */
    const int32_t interval = damage_at_position(s, at - 1) ? 0 : segment_index_interval(s);
    if (at - s->indexed_at <= interval)
        return E_OK;
    err = index_row_add(s, (struct index_row){.offset = b->last_offset, .at = at});
    return err ? err : time_row_add(s);
}

enum err segment_load_for_appends(struct segment *s)
{
    enum err err = segment_load_timestamps(s);

    return err ? err : index_load_last_rows(s);
}

bool segment_is_loaded_for_appends(const struct segment *s)
{
    const bool knows_first_timestamp = s->size == 0 || s->first_timestamp != INT64_MIN;

    return s->max_timestamp != INT64_MIN && knows_first_timestamp && s->indexed_at >= 0;
}

/* Extends the .log `file` of an empty segment to segment.bytes, if the topic has the setting
 * `preallocate`. */
static enum err preallocate(struct segment *s, struct file *file)
{
    if (!s->log->config->preallocate || s->size > 0 || s->preallocated)
        return E_OK;

    const enum err err = file_resize(file, s->log->config->segment_bytes);
    s->preallocated = !err;
    return err;
}

enum err segment_append(struct segment *s, const struct slice *bytes, int n, const struct batch_view *batches,
                        int batches_n)
{
    const int64_t at = s->size;
    const int64_t now_ms = io_wall_ms(s->log->env->io);
    struct file *file;
    enum err err = segment_file(s, SEGMENT_LOG, &file);

    if (!err)
        err = preallocate(s, file);
    if (!err)
        err = segment_write_back_if_due(s, file);
    if (err)
        return log_handle_error(s->log, err, "appending");
    err = file_write(file, at, bytes, n);
    s->unsynced |= 1 << SEGMENT_LOG;
    if (err) {
        enum err undo_err = file_resize(file, at); /* the failed write may have left partial data */

        s->preallocated = false;
        return log_handle_error(s->log, undo_err ? undo_err : err, "appending");
    }
    for (const struct batch_view *b = batches; b < batches + batches_n; b++) {
        recent_add(&segment_tail(s)->recent, b->base_offset, b->last_offset, s->size, b->len, now_ms);
        /* The records are already written. A missing index row only makes searches longer, so the append
         * still succeeds. */
        err = segment_index_batch(s, b, s->size);
        if (err)
            (void)log_handle_error(s->log, err, "indexing");
        segment_extend_row(s, b);
        s->size += (int64_t)b->len;
    }
    segment_add_unwritten(s, s->size - at);
    return E_OK;
}

enum err segment_finish(struct segment *s)
{
    struct file *file;
    enum err err = index_load_last_rows(s);

    if (!err)
        err = time_row_add(s);
    if (!err)
        err = segment_tail_write(s);
    /* Create both index files even if they have no rows. Recovery would rebuild a missing index. */
    if (!err)
        err = segment_file(s, SEGMENT_INDEX, &file);
    if (!err)
        err = segment_file(s, SEGMENT_TIME, &file);
    if (!err && s->preallocated) {
        err = segment_file(s, SEGMENT_LOG, &file);
        if (!err)
            err = file_resize(file, s->size);
        s->preallocated = err != E_OK;
        s->unsynced |= 1 << SEGMENT_LOG;
    }
    if (err)
        return err;
    tail_drop(s);
    s->finished = true;
    return E_OK;
}

void segment_release_files(struct segment *s)
{
    if (segment_tail_write(s) == E_OK) /* else the next sync writes the rows, or reports the error */
        tail_drop(s);
    index_pages_drop(s);
    segment_files_close(s);
}

void segment_indexes_forget(struct segment *s)
{
    tail_drop(s);
    index_pages_drop(s);
    s->index_n = INDEX_UNKNOWN;
    s->indexed_at = -1;
}

void segment_indexes_close(struct segment *s)
{
    for (int kind = SEGMENT_INDEX; kind <= SEGMENT_TIME; kind++)
        if (s->files[kind])
            files_close(s->files[kind]);
    segment_indexes_forget(s);
}

enum err segment_truncate(struct segment *s, const struct manifest_row *row)
{
    struct file *file;
    enum err err = segment_file(s, SEGMENT_LOG, &file);

    if (!err)
        err = file_resize(file, row->size);
    if (!err)
        err = aborted_keep(s, row);
    if (err)
        return err;
    s->row = *row;
    segment_forget_rows_after(s, row->size);
    s->size = row->size;
    s->unwritten = 0; /* a sync follows */
    s->preallocated = s->finished = false;
    damage_forget(s);
    s->max_timestamp = s->size > 0 ? INT64_MIN : -1; /* the largest timestamp may be gone, so load it anew */
    s->max_timestamp_offset = s->base;
    s->first_timestamp = INT64_MIN;
    s->unsynced |= 1 << SEGMENT_LOG;
    return E_OK;
}
