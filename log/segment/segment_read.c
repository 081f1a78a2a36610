/* Finds batches in one segment, by offset or by time, and reads them in order.
 *
 * 1. A batch is good if its CRC holds, its offset follows the batch before, and its leader epoch is the one
 *    that the log has for that offset. Only a segment that is compacted, or has no row yet, may have gaps.
 * 2. A walk over headers believes a length if the next header is where it points. Otherwise the CRC decides.
 * 3. After damage a walk goes on only where the damaged header, the index, or the segment's current or
 *    checkpointed row points to a good batch. It never searches, because a record's value may look like a
 *    batch. */
#include "base/check.h"
#include "base/cover.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

enum { FIND_AHEAD = sizeof((struct segment_walk *)0)->near, LARGE_BATCH = 8 << 20, SPARSE_BYTES = 128 << 10 };
enum { COARSE_BYTES = 16 << 20 }; /* more than Kafka's followers fetch at once */

enum err segment_walk_open(struct segment_walk *w, struct segment *s, size_t ahead)
{
    const struct log *log = s->log;
    uint32_t i = log_segment_number(log, s);
    int64_t end = log_batches_end(log, i), max_end = s->base + INT32_MAX + 1;
    struct file *file = NULL;
    enum err err = s->size > 0 ? segment_file(s, SEGMENT_LOG, &file) : E_OK;

    if (err)
        return err;
    memset(w, 0, offsetof(struct segment_walk, near));
    w->s = s;
    w->file = file ? file_ref(file) : NULL;
    w->next = s->base;
    w->end = min(end, max_end);
    ahead = (int64_t)ahead < s->size ? ahead : (size_t)s->size;
    w->ahead = max(ahead, FIND_AHEAD);
    w->ahead_end = INT64_MAX;
    w->buf = ahead > FIND_AHEAD ? heap_resize(log->env->heap, NULL, ahead) : w->near;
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

    *out = SLICE("");
    if (left <= 0)
        return E_OK;
    if ((int64_t)len > left)
        len = (size_t)left;
    if (at < w->buf_at || at + (int64_t)len > w->buf_at + (int64_t)w->buf_len) {
        if (len > w->ahead) {
            w->buf = heap_resize(w->s->log->env->heap, w->buf == w->near ? NULL : w->buf, len);
            w->ahead = len;
        }
        want = (int64_t)w->ahead < left ? w->ahead : (size_t)left;
        if (at + (int64_t)want > w->ahead_end)
            want = at + (int64_t)len > w->ahead_end ? len : (size_t)(w->ahead_end - at);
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

/* ---- good batches ---- */

/* Reads the header at `at`. E_CORRUPT_MESSAGE: the segment can't have such a batch. The log knows no epochs
 * before its start. */
static enum err read_header_at(struct segment_walk *w, int64_t at, struct batch_view *v)
{
    struct slice in;
    int32_t epoch;
    enum err err = fill_walk_buffer(w, at, BATCH_HEAD, &in);

    if (err)
        return err;
    if (batch_head(in, v) || v->base_offset < w->s->base || v->last_offset >= w->end ||
        v->count - 1 > v->last_offset_delta || (int64_t)v->len > w->s->size - at)
        return E_CORRUPT_MESSAGE;
    epoch = epochs_at(&w->s->log->epochs, v->last_offset);
    return v->leader_epoch == epoch || epoch < 0 || w->s->log->is_metadata ? E_OK : E_CORRUPT_MESSAGE;
}

static bool does_follow(const struct segment *s, int64_t next, const struct batch_view *v)
{
    return v->base_offset == next || (v->base_offset > next && (s->row.compacted || !segment_has_row(s)));
}

/* Reads the header at w->at. E_CORRUPT_MESSAGE also if the file ends here, and the segment's offsets
 * don't. */
static enum err read_next_header(struct segment_walk *w, struct batch_view *v)
{
    const struct segment *s = w->s;
    enum err err;

    if (w->at >= s->size)
        return w->next < w->end && !s->log->is_metadata ? E_CORRUPT_MESSAGE : E_EOF;
    err = damage_at_position(s, w->at) ? E_CORRUPT_MESSAGE : read_header_at(w, w->at, v);
    return err || does_follow(s, w->next, v) ? err : E_CORRUPT_MESSAGE;
}

/* Reads the batch at w->at in pieces, because a damaged length may be a gigabyte. */
static enum err check_crc_in_pieces(struct segment_walk *w, const struct batch_view *v)
{
    enum { PIECE = 64 << 10 };
    struct slice in;
    uint32_t crc = 0;
    enum err err = cold_check_scan(w->s, (int64_t)v->len);

    for (size_t done = BATCH_CRC_FROM; done < v->len && !err; done += PIECE) {
        const size_t len = min(v->len - done, PIECE);

        err = fill_walk_buffer(w, w->at + (int64_t)done, len, &in);
        if (!err && in.len < len)
            err = E_CORRUPT_MESSAGE;
        if (!err)
            crc = crc32c(crc, in.p, len);
    }
    return err || crc == v->crc ? err : E_CORRUPT_MESSAGE;
}

/* Compares `v`, the header at w->at, with what comes after it. If two batches overlap, the one after a gap
 * has nothing to vouch for it. */
static enum err confirm_header(struct segment_walk *w, const struct batch_view *v)
{
    const int64_t end = w->at + (int64_t)v->len;
    struct batch_view after = {.base_offset = w->end};
    enum err err = end < w->s->size ? read_header_at(w, end, &after) : E_OK;

    if (err && err != E_CORRUPT_MESSAGE)
        return err;
    if (!err && does_follow(w->s, v->last_offset + 1, &after))
        return E_OK;
    return !err && v->base_offset > w->next ? E_CORRUPT_MESSAGE : check_crc_in_pieces(w, v);
}

static void walk_advance(struct segment_walk *w, const struct batch_view *v)
{
    w->at += (int64_t)v->len;
    w->next = v->last_offset + 1;
}

static enum err read_confirmed_header(struct segment_walk *w, struct batch_view *v)
{
    enum err err = read_next_header(w, v);

    return err ? err : confirm_header(w, v);
}

enum err segment_walk_head(struct segment_walk *w, struct batch_view *v)
{
    enum err err;

    while ((err = read_confirmed_header(w, v)) == E_CORRUPT_MESSAGE)
        if ((err = segment_walk_skip_damage(w)))
            return err;
    if (err)
        return err;
    v->p = NULL;
    walk_advance(w, v);
    return E_OK;
}

void segment_walk_back(struct segment_walk *w, const struct batch_view *v)
{
    w->at -= (int64_t)v->len;
    w->next = v->base_offset;
}

/* The file may change between two reads, so the batch must have the header that was checked. */
enum err segment_walk_batch(struct segment_walk *w, struct batch_view *v)
{
    struct batch_view head;
    struct slice in;
    enum err err = read_next_header(w, &head);

    if (!err && (head.base_offset > w->next || head.len > LARGE_BATCH))
        err = confirm_header(w, &head);
    if (!err)
        err = fill_walk_buffer(w, w->at, head.len, &in);
    if (err)
        return err;
    if (batch_view(in, v) || !batch_crc_ok(v) || v->last_offset != head.last_offset ||
        v->leader_epoch != head.leader_epoch)
        return E_CORRUPT_MESSAGE;
    walk_advance(w, v);
    return E_OK;
}

enum err segment_walk_seek(struct segment_walk *w, struct index_row row)
{
    struct batch_view v;
    enum err err = read_header_at(w, row.at, &v);

    for (int64_t end = row.at + COARSE_BYTES;
         w->s->log->from_kafka && !err && v.last_offset < row.offset && row.at < end;) {
        row.at += (int64_t)v.len;
        err = read_header_at(w, row.at, &v);
    }
    if (err || v.last_offset != row.offset)
        return err ? err : E_CORRUPT_MESSAGE;
    w->at = row.at;
    w->next = v.base_offset;
    return E_OK;
}

/* ---- the way past damage ---- */

/* Ends the part where the walk is, if a good batch is there. */
static enum err try_to_end_part(struct segment_walk *w, struct damage *part)
{
    struct batch_view v;
    enum err err = w->at > part->at && w->at < part->end && w->next > part->first ? segment_walk_batch(w, &v)
                                                                                  : E_CORRUPT_MESSAGE;

    if (!err) {
        part->end = w->at - (int64_t)v.len;
        part->last = v.base_offset - 1;
    }
    return err;
}

/* Most damage leaves the length and the number of offsets as they were. If the rest of the header is a zeroed
 * sector, then so may they. */
static enum err follow_lengths(struct segment_walk *w, struct damage *part)
{
    enum { LENGTH_AT = 8, DELTA_AT = 23, REST_AT = 27 };
    static const uint8_t zeros[BATCH_HEAD - REST_AT];
    struct slice in;
    enum err err;

    w->at = part->at;
    w->next = part->first;
    do {
        if ((err = fill_walk_buffer(w, w->at, BATCH_HEAD, &in)))
            return err;
        if (in.len < BATCH_HEAD || memcmp(in.p + REST_AT, zeros, sizeof(zeros)) == 0 || w->at >= part->end ||
            w->next > part->last)
            return E_OK;
        w->at += BATCH_PREFIX + (int64_t)get_be32(in.p + LENGTH_AT);
        w->next += 1 + (int64_t)get_be32(in.p + DELTA_AT);
    } while ((err = try_to_end_part(w, part)) == E_CORRUPT_MESSAGE);
    return err;
}

static enum err follow_index(struct segment_walk *w, struct damage *part)
{
    struct index_row row;
    uint32_t i;
    enum err err = index_count_rows_before(w->s, part->at + 1, &i);

    for (int64_t bytes = 0; !err && i < w->s->index_n && part->end == w->s->size; i++, bytes += FIND_AHEAD) {
        err = cold_check_scan(w->s, bytes);
        if (!err)
            err = index_get(w->s, i, &row);
        if (!err)
            err = segment_walk_seek(w, row);
        if (!err)
            err = try_to_end_part(w, part);
        if (!err)
            COVER(index_leads_past_damage);
        err = err == E_CORRUPT_MESSAGE ? E_OK : err;
    }
    return err == E_MALFORMED ? E_OK : err;
}

/* A row knows where its last batch is, and the one after that. */
static enum err follow_row(struct segment_walk *w, struct damage *part, const struct manifest_row *row)
{
    const struct index_row last = {.offset = row->end - 1, .at = row->size - row->last_len};
    enum err err;

    if (row->base != w->s->base || last.at < part->at || last.at >= part->end)
        return E_OK;
    if (!(err = segment_walk_seek(w, last)))
        err = try_to_end_part(w, part);
    if (err == E_CORRUPT_MESSAGE) {
        w->at = row->size;
        w->next = row->end;
        err = try_to_end_part(w, part);
    }
    return err == E_CORRUPT_MESSAGE || err == E_MALFORMED ? E_OK : err;
}

/* An election counts a log only up to its last readable batch. */
static enum err follow_rows(struct segment_walk *w, struct damage *part)
{
    const enum err err = follow_row(w, part, log_checkpointed_row(w->s->log));

    return err || w->s->unscanned ? err : follow_row(w, part, &w->s->row);
}

enum err segment_walk_skip_damage(struct segment_walk *w)
{
    const struct damage *known = damage_at_position(w->s, w->at);
    struct damage part = {.at = w->at, .end = w->s->size, .first = w->next, .last = w->end - 1};
    enum err err;

    if (known) {
        part.end = known->end;
        part.last = known->last;
    } else if (part.at < part.end && ((err = follow_index(w, &part)) || (err = follow_lengths(w, &part)) ||
                                      (err = follow_rows(w, &part)))) {
        return err;
    }
    damage_add(w->s, &part);
    w->at = part.end;
    w->next = part.last + 1;
    return E_OK;
}

/* ---- lookup through the indexes ---- */

enum err segment_walk_row(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead)
{
    const struct damage *d;
    struct index_row row;
    enum err err = index_floor(s, offset, &row);

    if (!err)
        err = segment_walk_open(w, s, ahead);
    if (err || row.at == 0)
        return err;
    if ((d = damage_with_offset(s, row.offset))) {
        w->at = d->at;
        w->next = d->first;
    } else if ((err = segment_walk_seek(w, row))) {
        segment_walk_close(w);
    }
    return err == E_CORRUPT_MESSAGE ? E_MALFORMED : err;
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
    return segment_index_interval(s) + (s->log->from_kafka ? COARSE_BYTES : SPARSE_BYTES);
}

/* Walks on to the first batch whose last offset is >= `offset`. E_TOO_SLOW: it has passed a batch that the
 * index should have had a row for. */
static enum err walk_to_offset(struct segment_walk *w, int64_t offset, struct batch_view *head)
{
    int64_t sparse_at = w->s->rebuilt ? INT64_MAX : w->at + segment_sparse_bytes(w->s);
    enum err err;

    while (!(err = segment_walk_head(w, head)) && head->last_offset < offset)
        if (w->at - (int64_t)head->len > sparse_at)
            return E_TOO_SLOW;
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
    if (err == E_TOO_SLOW) {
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
    /* A row with this exact timestamp may point past earlier batches that also have it, so start from an
     * older row. */
    enum err err = time_row_find(s, timestamp - 1, &row);

    if (err == E_MALFORMED && !(err = segment_rebuild_indexes(s)))
        err = time_row_find(s, timestamp - 1, &row);
    if (err == E_MALFORMED)
        return segment_walk_to(w, s, offset, ahead);
    return err ? err : segment_walk_to(w, s, max(row.offset, offset), ahead);
}

/* Updates the segment's largest timestamp. A timestamp that the time index doesn't confirm is only taken from
 * a batch with a valid CRC, because a wrong one would make retention delete the segment too early, or
 * never. */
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

/* Sets max_timestamp from the batches of the walk that begin before `at`, and closes the walk. E_MALFORMED:
 * none of them matches `last`. */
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
