/* Finds batches in one segment, by offset or by time, and reads them in order.
 *
 * A batch's offset and length aren't covered by its checksum. So a header is trusted if it fits between the
 * batch before it and the batch after it. If it doesn't fit, the checksum decides whether this batch or the
 * next one is damaged. Its leader epoch isn't covered either, and is compared with its neighbours and the log's epochs. */
#include "base/check.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"

enum { FIND_AHEAD = sizeof((struct segment_walk *)0)->near, LARGE_BATCH = 8 << 20, SPARSE_BYTES = 128 << 10 };
enum { COARSE_BYTES = 16 << 20 }; /* more than Kafka's followers fetch at once */

enum err segment_walk_open(struct segment_walk *w, struct segment *s, size_t ahead)
{
    const struct log *log = s->log;
    uint32_t i = log_segment_number(log, s);
    int64_t end = log_segment_end(log, i), max_end = s->base + INT32_MAX + 1;
    struct file *file = NULL;
    enum err err = s->size > 0 ? segment_file(s, SEGMENT_LOG, &file) : E_OK;

    if (err)
        return err;
    memset(w, 0, offsetof(struct segment_walk, near));
    w->s = s;
    w->file = file ? file_ref(file) : NULL;
    w->next = s->base;
    w->end = end < max_end ? end : max_end;
    w->next_base = end < INT64_MAX ? log_batches_end(log, i) : -1;
    w->epoch = -1;
    ahead = (int64_t)ahead < s->size ? ahead : (size_t)s->size;
    w->ahead = ahead > FIND_AHEAD ? ahead : FIND_AHEAD;
    w->buf = ahead > FIND_AHEAD ? heap_alloc(log->env->heap, ahead) : w->near;
    return E_OK;
}

void segment_walk_close(struct segment_walk *w)
{
    if (w->file)
        file_unref(w->file);
    if (w->buf != w->near)
        heap_free(w->s->log->env->heap, w->buf);
}

/* Ensures that the buffer holds `len` bytes from position `at`, or as many as the segment has. */
static enum err fill_walk_buffer(struct segment_walk *w, int64_t at, size_t len, struct slice *out)
{
    int64_t left = w->s->size - at;
    size_t want;
    enum err err;

    if ((int64_t)len > left)
        len = left < 0 ? 0 : (size_t)left;
    if (at < w->buf_at || at + (int64_t)len > w->buf_at + (int64_t)w->buf_len) {
        if (len > w->ahead) {
            w->buf = heap_resize(w->s->log->env->heap, w->buf == w->near ? NULL : w->buf, len);
            w->ahead = len;
        }
        want = (int64_t)w->ahead < left ? w->ahead : (size_t)(left < 0 ? 0 : left);
        err = cold_read(w->s, SEGMENT_LOG, w->file, at, w->buf, want, &w->buf_len);
        w->buf_at = at;
        if (err) {
            w->buf_len = 0;
            return err;
        }
    }
    *out = slice_of(w->buf + (at - w->buf_at), w->buf_len - (size_t)(at - w->buf_at));
    return E_OK;
}

/* Reads the header at `at`. E_CORRUPT_MESSAGE: it doesn't fit after the last batch, or into the segment. */
static enum err read_header_at(struct segment_walk *w, int64_t at, struct batch_view *v)
{
    struct slice in;
    enum err err = at < w->s->size ? fill_walk_buffer(w, at, BATCH_HEAD, &in) : E_EOF;

    if (!err)
        err = batch_head(in, v);
    if (!err && (v->base_offset < w->next || v->last_offset >= w->end ||
                 v->count - 1 > v->last_offset_delta || (int64_t)v->len > w->s->size - at))
        err = E_CORRUPT_MESSAGE;
    return err_damaged(err) ? E_CORRUPT_MESSAGE : err;
}

/* E_CORRUPT_MESSAGE: the leader epoch of the batch at w->at is damaged. The log may lack the epochs that began within damage. */
static enum err check_leader_epoch(struct segment_walk *w, const struct batch_view *v)
{
    const struct log *log = w->s->log;
    struct epoch_context c = {.before = w->epoch, .after = {-1, -1}, .expected = -1};
    struct batch_view after = *v;
    int64_t at = w->at;
    enum err err = E_OK;

    if (v->leader_epoch == w->epoch || log->promised)
        return E_OK;
    if (!ranges_contain(log_damage(log), v->last_offset))
        c.expected = epochs_at(&log->epochs, v->last_offset);
    for (int i = 0; i < 2 && v->leader_epoch != c.expected && !err; i++) {
        at += (int64_t)after.len;
        if (!(err = read_header_at(w, at, &after)))
            c.after[i] = after.leader_epoch;
    }
    if (err && err != E_EOF && err != E_CORRUPT_MESSAGE)
        return err;
    /* If the log's first batch has too high an epoch, the rebuilt epochs begin after it. Compare it with their first row. */
    if (c.after[0] < 0 && log->epochs.n > 0 && v->last_offset < log->epochs.v[0].start)
        c.after[0] = log->epochs.v[0].epoch;
    return epochs_is_outlier(&log->epochs, v->leader_epoch, &c) ? E_CORRUPT_MESSAGE : E_OK;
}

/* Reads the header at w->at. E_CORRUPT_MESSAGE also if the file ends here, and the segment's offsets don't. */
static enum err read_next_header(struct segment_walk *w, struct batch_view *v)
{
    const struct log *log = w->s->log;
    enum err err;

    if (w->at >= w->s->size)
        return w->next < w->next_base && log->start < w->next_base && !log->promised ? E_CORRUPT_MESSAGE
                                                                                     : E_EOF;
    err = damage_at_position(w->s, w->at) ? E_CORRUPT_MESSAGE : read_header_at(w, w->at, v);
    return err ? err : check_leader_epoch(w, v);
}

/* True if the last batch of a log that is being opened leaves a gap only because its base offset is damaged. Either the recovery point shows
 * where it ends, or the log isn't compacted and a single bit makes the gap. */
static bool has_last_batch_moved(const struct segment_walk *w, const struct batch_view *v)
{
    const struct log *log = w->s->log;
    int64_t point = log->opening->recovery_point;

    if (v->base_offset == w->next || v->last_offset + 1 == point)
        return false;
    return w->next + v->last_offset_delta + 1 == point ||
           (!log->config->cleanup_compact && __builtin_popcountll((uint64_t)(v->base_offset ^ w->next)) == 1);
}

/* Reads the header at w->at, and compares it with the next one. */
static enum err read_and_verify_header(struct segment_walk *w, struct batch_view *v)
{
    const struct log *log = w->s->log;
    struct batch_view after;
    int64_t end;
    bool whole;
    enum err err = read_next_header(w, v);

    if (err)
        return err;
    end = w->at + (int64_t)v->len;
    err = read_header_at(w, end, &after);
    if (err == E_EOF && w->next_base < 0 && has_last_batch_moved(w, v))
        return E_CORRUPT_MESSAGE;
    if (err == E_EOF) {
        after.base_offset =
            w->next_base < 0 && log->opening->past.clean ? log->opening->recovery_point : w->next_base;
        err = E_OK;
    }
    if (err && err != E_CORRUPT_MESSAGE)
        return err;
    if (err && v->base_offset > w->next && !log->config->cleanup_compact)
        return err; /* neither neighbour confirms its offset */
    if ((end < w->s->size && damage_at_position(w->s, end)) ||
        (!err && after.base_offset == v->last_offset + 1))
        return E_OK;
    if (!err && end < w->s->size && after.base_offset > v->last_offset && log->config->cleanup_compact)
        return E_OK; /* compaction leaves gaps */
    if (!err && end < w->s->size && after.base_offset > w->next && after.base_offset <= v->last_offset &&
        v->base_offset > w->next)
        return E_CORRUPT_MESSAGE; /* its offset is wrong, which no checksum covers */
    err = segment_batch_check_crc(w, w->at, v, &whole);
    return !err && !whole ? E_CORRUPT_MESSAGE : err;
}

static void walk_advance(struct segment_walk *w, const struct batch_view *v)
{
    w->at += (int64_t)v->len;
    w->next = v->last_offset + 1;
    w->epoch = v->leader_epoch;
}

enum err segment_walk_head(struct segment_walk *w, struct batch_view *v)
{
    enum err err;

    while ((err = read_and_verify_header(w, v)) == E_CORRUPT_MESSAGE)
        if ((err = segment_walk_skip_damage(w)))
            return err;
    if (err)
        return err;
    v->p = NULL;
    walk_advance(w, v);
    return E_OK;
}

enum err segment_walk_skip_damage(struct segment_walk *w)
{
    const struct damage *d;
    enum err err;

    if (w->at >= w->s->size) {
        damage_add_missing_end(w);
        w->next = w->next_base;
        return E_OK;
    }
    if ((err = damage_find(w, &d)))
        return err;
    w->at = d->end;
    w->next = d->last + 1 > w->next ? d->last + 1 : w->next;
    return E_OK;
}

void segment_walk_back(struct segment_walk *w, const struct batch_view *v)
{
    w->at -= (int64_t)v->len;
    w->next = v->base_offset;
}

/* The CRC covers everything but the offset, which is trusted if it continues the previous batch. */
enum err segment_walk_batch(struct segment_walk *w, struct batch_view *v)
{
    struct slice in;
    bool whole = true;
    enum err err = read_next_header(w, v);

    if (!err && v->base_offset != w->next)
        err = read_and_verify_header(w, v);
    if (!err && v->len > LARGE_BATCH)
        err = segment_batch_check_crc(w, w->at, v, &whole);
    if (!err && whole)
        err = fill_walk_buffer(w, w->at, v->len, &in);
    if (err)
        return err;
    if (!whole || batch_view(in, v) || !batch_crc_ok(v))
        return E_CORRUPT_MESSAGE;
    walk_advance(w, v);
    return E_OK;
}

/* ---- lookup through the indexes ---- */

enum err segment_walk_row(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead)
{
    struct index_row row;
    struct batch_view v;
    enum err err = index_floor(s, offset, &row);

    if (!err)
        err = segment_walk_open(w, s, ahead);
    if (err || row.at == 0)
        return err;
    err = read_header_at(w, row.at, &v);
    for (int64_t end = row.at + COARSE_BYTES;
         s->log->shared_with_kafka && !err && v.last_offset < row.offset && row.at < end;) {
        row.at += (int64_t)v.len;
        err = read_header_at(w, row.at, &v);
    }
    if (!err && v.last_offset == row.offset) {
        w->at = row.at;
        w->next = v.base_offset;
        return E_OK;
    }
    segment_walk_close(w);
    return !err || err == E_EOF || err == E_CORRUPT_MESSAGE ? E_MALFORMED : err;
}

enum err segment_walk_to(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead)
{
    enum err err = segment_walk_row(w, s, offset, ahead);

    if (err != E_MALFORMED)
        return err;
    err = segment_rebuild_indexes(s);
    if (!err)
        err = segment_walk_row(w, s, offset, ahead);
    return err == E_MALFORMED || err == E_FULL ? segment_walk_open(w, s, ahead) : err;
}

int64_t segment_sparse_bytes(const struct segment *s)
{
    return segment_index_interval(s) + (s->log->shared_with_kafka ? COARSE_BYTES : SPARSE_BYTES);
}

/* Walks on to the first batch whose last offset is >= `offset`. E_BUSY: it has passed a batch that the index should have had a row for. */
static enum err walk_to_offset(struct segment_walk *w, int64_t offset, struct batch_view *head)
{
    int64_t sparse_at = w->s->rebuilt ? INT64_MAX : w->at + segment_sparse_bytes(w->s);
    enum err err;

    while (!(err = segment_walk_head(w, head)) && head->last_offset < offset)
        if (w->at - (int64_t)head->len > sparse_at)
            return E_BUSY;
    return err;
}

enum err segment_find(struct segment *s, int64_t offset, int64_t *at, struct batch_view *head)
{
    struct segment_walk w;
    const struct damage *d;
    enum err err = segment_walk_to(&w, s, offset, FIND_AHEAD);

    if (err)
        return err;
    err = walk_to_offset(&w, offset, head);
    if (err == E_BUSY) {
        segment_walk_close(&w);
        err = segment_rebuild_indexes(s);
        /* A sparse index is slow but right, so it will do if there is no space for a new one. */
        return err && err != E_FULL && !err_damaged(err) ? err : segment_find(s, offset, at, head);
    }
    *at = w.at - (err ? 0 : (int64_t)head->len);
    segment_walk_close(&w);
    d = damage_with_offset(s, offset);
    if (!d || (err && err != E_EOF))
        return err;
    *at = d->at;
    head->base_offset = d->first;
    return E_CORRUPT_MESSAGE;
}

enum err segment_find_end(struct segment *s, int64_t *end)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_to(&w, s, INT64_MAX, FIND_AHEAD);

    *end = s->base;
    if (err)
        return err;
    while (!err && w.at < s->size)
        err = segment_walk_head(&w, &v);
    *end = w.next;
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

/* ---- timestamps ---- */

/* Finds the last time index row at or before `timestamp`. E_MALFORMED: no batch matches that row. */
static enum err time_row_find(struct segment *s, int64_t timestamp, struct time_row *row)
{
    struct batch_view head;
    int64_t at;
    enum err err = time_floor(s, timestamp, row);

    if (err || row->timestamp == -1) /* no such row */
        return err;
    err = segment_find(s, row->offset, &at, &head);
    if (!err && (head.base_offset > row->offset || head.max_timestamp != row->timestamp))
        err = E_MALFORMED;
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_MALFORMED : err;
}

enum err segment_walk_time(struct segment_walk *w, struct segment *s, int64_t timestamp, int64_t offset,
                           size_t ahead)
{
    struct time_row row;
    /* A row with this exact timestamp may point past earlier batches that also have it, so start from an older row. */
    enum err err = time_row_find(s, timestamp - 1, &row);

    if (err == E_MALFORMED && !(err = segment_rebuild_indexes(s)))
        err = time_row_find(s, timestamp - 1, &row);
    if (err == E_MALFORMED)
        return segment_walk_to(w, s, offset, ahead);
    return err ? err : segment_walk_to(w, s, row.offset > offset ? row.offset : offset, ahead);
}

/* Updates the segment's largest timestamp. A timestamp that the time index doesn't confirm is only taken from a batch with a valid CRC,
 * because a wrong one would make retention delete the segment too early, or never. */
static enum err update_max_timestamp(struct segment_walk *w, struct batch_view *v, int64_t indexed_timestamp)
{
    struct segment *s = w->s;
    enum err err = E_OK;

    if (v->max_timestamp > indexed_timestamp) {
        segment_walk_back(w, v);
        err = segment_walk_batch(w, v);
    }
    if (err == E_CORRUPT_MESSAGE)
        return segment_walk_skip_damage(w);
    s->max_timestamp = v->max_timestamp;
    s->max_timestamp_offset = v->last_offset;
    return err;
}

/* Sets max_timestamp from the batches of the walk that begin before `at`, and closes the walk. E_MALFORMED: none of them matches `last`. */
static enum err walk_timestamps(struct segment_walk *w, struct time_row last, int64_t at)
{
    struct segment *s = w->s;
    struct batch_view v;
    bool agrees = last.timestamp == -1;
    enum err err = E_OK;

    s->max_timestamp = -1;
    s->max_timestamp_offset = s->base;
    for (int64_t began = w->at; !err && w->at < at && !(err = segment_walk_head(w, &v));) {
        agrees |=
            v.max_timestamp == last.timestamp && v.base_offset <= last.offset && v.last_offset >= last.offset;
        if (v.max_timestamp > s->max_timestamp)
            err = update_max_timestamp(w, &v, last.timestamp);
        if (!err && cold_is_active(s) && w->at - began > COLD_SCAN_MAX)
            err = cold_defer_reindex(s, REINDEX_TIMESTAMPS);
    }
    segment_walk_close(w);
    if (!err || err == E_EOF)
        err = agrees ? E_OK : E_MALFORMED;
    if (err)
        s->max_timestamp = INT64_MIN;
    return err;
}

enum err segment_load_timestamps_below(struct segment *s, int64_t at)
{
    struct time_row last = {.timestamp = -1, .offset = s->base};
    struct segment_walk w;
    enum err err = index_load_row_counts(s);

    if (!err && s->time_n > 0)
        err = time_get(s, s->time_n - 1, &last);
    if (!err)
        err = segment_walk_row(&w, s, last.offset, FIND_AHEAD);
    return err ? err : walk_timestamps(&w, last, at);
}

enum err segment_scan_timestamps(struct segment *s)
{
    struct segment_walk w;
    enum err err = segment_walk_open(&w, s, FIND_AHEAD);

    return err ? err : walk_timestamps(&w, (struct time_row){.timestamp = -1}, s->size);
}

enum err segment_load_timestamps(struct segment *s)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = E_OK;

    if (s->max_timestamp == INT64_MIN)
        err = segment_load_timestamps_below(s, s->size);
    if (err == E_MALFORMED) /* the rebuild also sets max_timestamp */
        err = cold_is_active(s) ? cold_defer_reindex(s, REINDEX_TIMESTAMPS) : segment_rebuild_indexes(s);
    if (err || s->first_timestamp != INT64_MIN || s->size == 0)
        return err;
    err = segment_walk_open(&w, s, BATCH_HEAD);
    if (err)
        return err;
    err = segment_walk_head(&w, &v);
    segment_walk_close(&w);
    if (!err || err == E_EOF)
        s->first_timestamp = err ? -1 : v.max_timestamp;
    return err == E_EOF ? E_OK : err;
}
