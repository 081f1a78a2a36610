/* Finds batches in one segment, by offset or by time, and reads them in order.
 *
 * 1. A batch is good if its CRC holds, its offset follows the batch before, and its leader epoch is the one
 *    that the log has for that offset. Only a segment that is compacted, or has no row in the manifest yet,
 *    may have gaps.
 * 2. A walk over headers believes a batch's length if the next header is where that length points. Otherwise
 *    the batch's CRC decides.
 * 3. After damage a walk goes on only where the damaged header, the index, or the segment's current or
 *    checkpointed row points to a good batch. The walk never searches the bytes for a header, because a
 *    record's value may look like a batch. */
#include "base/check.h"
#include "base/cover.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

enum {
    /* The smallest read-ahead, which needs no allocation. */
    FIND_AHEAD = sizeof((struct segment_walk *)0)->near,
    /* A batch that claims more bytes is confirmed before a buffer of that size is allocated. */
    LARGE_BATCH = 8 << 20,
    /* By how much the distance between two index rows may exceed index.interval.bytes. */
    SPARSE_BYTES = 128 << 10,
    /* The same for Kafka's coarse indexes (segment.h). It is more than Kafka's followers fetch at once. */
    COARSE_BYTES = 16 << 20
};

enum err segment_walk_open(struct segment_walk *w, struct segment *s, size_t ahead)
{
    const struct log *log = s->log;
    const int64_t end = log_batches_end(log, log_segment_number(log, s));
    const int64_t max_end = s->base + INT32_MAX + 1; /* lost offsets may reach further, but no batch does */
    struct file *file = NULL;

    if (s->size > 0) {
        const enum err err = segment_file(s, SEGMENT_LOG, &file);

        if (err)
            return err;
    }
    memset(w, 0, offsetof(struct segment_walk, near));
    w->s = s;
    w->file = file ? file_ref(file) : NULL;
    w->next = s->base;
    w->end = min(end, max_end);
    ahead = (size_t)min((int64_t)ahead, s->size);
    w->ahead = max(ahead, FIND_AHEAD);
    w->ahead_end = INT64_MAX;
    w->buf = w->near;
    if (ahead > FIND_AHEAD)
        w->buf = heap_resize(log->env->heap, NULL, ahead);
    return E_OK;
}

void segment_walk_close(struct segment_walk *w)
{
    if (w->file)
        file_unref(w->file);
    if (w->buf != w->near)
        heap_free(w->s->log->env->heap, w->buf);
}

/* Reads the file from the position `at` into the walk's buffer: `len` bytes, which the segment must have, and
 * as much read-ahead as the walk allows. */
static enum err refill_walk_buffer(struct segment_walk *w, int64_t at, size_t len)
{
    if (len > w->ahead) {
        w->buf = heap_resize(w->s->log->env->heap, w->buf == w->near ? NULL : w->buf, len);
        w->ahead = len;
    }

    const int64_t ahead_end = min(at + (int64_t)w->ahead, min(w->s->size, w->ahead_end));
    const int64_t end = max(ahead_end, at + (int64_t)len);
    const enum err err = cold_read(w->s, SEGMENT_LOG, w->file, at, w->buf, (size_t)(end - at), &w->buf_len);
    w->buf_at = at;
    if (err)
        w->buf_len = 0;
    return err;
}

/* Sets *out to the buffered bytes from the file position `at` on. Those are at least `len` bytes, unless the
 * segment or its file ends earlier. */
static enum err fill_walk_buffer(struct segment_walk *w, int64_t at, size_t len, struct slice *out)
{
    const int64_t left = w->s->size - at;

    *out = SLICE("");
    if (left <= 0)
        return E_OK;
    len = (size_t)min((int64_t)len, left);

    const bool is_buffered = at >= w->buf_at && at + (int64_t)len <= w->buf_at + (int64_t)w->buf_len;
    if (!is_buffered) {
        const enum err err = refill_walk_buffer(w, at, len);

        if (err)
            return err;
    }
    *out = slice_of(w->buf + (at - w->buf_at), w->buf_len - (size_t)(at - w->buf_at));
    return E_OK;
}

/* ---- good batches ---- */

/* Reads the header at the file position `at`. Returns E_CORRUPT_MESSAGE if the segment can't have such a
 * batch, by its offsets, its length or its leader epoch. The CRC isn't checked. */
static enum err read_header_at(struct segment_walk *w, int64_t at, struct batch_view *v)
{
    const struct segment *s = w->s;
    struct slice in;
    const enum err err = fill_walk_buffer(w, at, BATCH_HEAD, &in);

    if (err)
        return err;
    if (batch_head(in, v))
        return E_CORRUPT_MESSAGE;

    const bool is_in_segment =
        v->base_offset >= s->base && v->last_offset < w->end && (int64_t)v->len <= s->size - at;
    const bool has_too_many_records = v->count - 1 > v->last_offset_delta;
    if (!is_in_segment || has_too_many_records)
        return E_CORRUPT_MESSAGE;

    const int32_t epoch = epochs_at(&s->log->epochs, v->last_offset);
    if (epoch < 0 || s->log->is_metadata) /* the log knows no epochs before its start offset */
        return E_OK;
    return v->leader_epoch == epoch ? E_OK : E_CORRUPT_MESSAGE;
}

/* True if the batch `v` may follow a batch that ends before the offset `next` (rule 1). */
static bool does_follow(const struct segment *s, int64_t next, const struct batch_view *v)
{
    if (v->base_offset == next)
        return true;

    const bool may_have_gaps = s->row.compacted || !segment_has_row(s);
    return may_have_gaps && v->base_offset > next;
}

/* Reads the header of the walk's next batch, without advancing. Returns E_CORRUPT_MESSAGE if that batch is
 * damaged, and also if the file ends here although the segment has further offsets. */
static enum err read_next_header(struct segment_walk *w, struct batch_view *v)
{
    const struct segment *s = w->s;

    if (w->at >= s->size)
        return w->next < w->end && !s->log->is_metadata ? E_CORRUPT_MESSAGE : E_EOF;
    if (damage_at_position(s, w->at))
        return E_CORRUPT_MESSAGE;

    const enum err err = read_header_at(w, w->at, v);
    if (err)
        return err;
    return does_follow(s, w->next, v) ? E_OK : E_CORRUPT_MESSAGE;
}

/* Checks the CRC of `v`, the batch at w->at. The batch is read in pieces, because a damaged length may be a
 * gigabyte. */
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
    if (err)
        return err;
    return crc == v->crc ? E_OK : E_CORRUPT_MESSAGE;
}

/* Confirms `v`, the header at w->at, usually without reading its records: the next header, or the segment's
 * end, has to be where `v` says (rule 2). Returns E_CORRUPT_MESSAGE if `v` is the damaged batch. */
static enum err confirm_header(struct segment_walk *w, const struct batch_view *v)
{
    const int64_t end = w->at + (int64_t)v->len;
    struct batch_view after = {.base_offset = w->end}; /* stands for the segment's end, if no batch follows */
    enum err err = E_OK;

    if (end < w->s->size)
        err = read_header_at(w, end, &after);
    if (err == E_CORRUPT_MESSAGE) /* either the length of `v` is wrong, or the next batch is damaged */
        return check_crc_in_pieces(w, v);
    if (err)
        return err;
    if (does_follow(w->s, v->last_offset + 1, &after))
        return E_OK;
    /* The offsets of the two batches don't fit together. No CRC covers a base offset, so if `v` comes after a
     * gap, nothing vouches for its offset. */
    if (v->base_offset > w->next)
        return E_CORRUPT_MESSAGE;
    return check_crc_in_pieces(w, v);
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

    while ((err = read_confirmed_header(w, v)) == E_CORRUPT_MESSAGE) {
        err = segment_walk_skip_damage(w);
        if (err)
            return err;
    }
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

enum err segment_walk_batch(struct segment_walk *w, struct batch_view *v)
{
    struct batch_view head;
    struct slice in;
    enum err err = read_next_header(w, &head);

    if (err)
        return err;
    /* The CRC can't confirm an offset after a gap. And a damaged length must not cause a huge allocation. */
    if (head.base_offset > w->next || head.len > LARGE_BATCH)
        err = confirm_header(w, &head);
    if (!err)
        err = fill_walk_buffer(w, w->at, head.len, &in);
    if (err)
        return err;
    if (batch_view(in, v) || !batch_crc_ok(v))
        return E_CORRUPT_MESSAGE;
    /* The file may change between two reads, so the batch must have the header that was checked. */
    if (v->last_offset != head.last_offset || v->leader_epoch != head.leader_epoch)
        return E_CORRUPT_MESSAGE;
    walk_advance(w, v);
    return E_OK;
}

enum err segment_walk_seek(struct segment_walk *w, struct index_row row)
{
    struct batch_view v;
    enum err err = read_header_at(w, row.at, &v);

    /* In Kafka's coarse indexes (segment.h), the batch with the row's offset may come after the row's
     * position. */
    if (w->s->log->from_kafka) {
        const int64_t end = row.at + COARSE_BYTES;

        while (!err && v.last_offset < row.offset && row.at < end) {
            row.at += (int64_t)v.len;
            err = read_header_at(w, row.at, &v);
        }
    }
    if (err)
        return err;
    if (v.last_offset != row.offset)
        return E_CORRUPT_MESSAGE;
    w->at = row.at;
    w->next = v.base_offset;
    return E_OK;
}

/* ---- the way past damage ----
 * A new damaged part at first reaches to the segment's end. Each of the follow_*() functions then tries
 * places where a good batch may be, and shortens the part if it finds one (rule 3). */

/* Makes the damaged part end at the walk's position, if that shortens the part, and a good batch is there.
 * Otherwise returns E_CORRUPT_MESSAGE. */
static enum err try_to_end_part(struct segment_walk *w, struct damage *part)
{
    const bool is_within_part = w->at > part->at && w->at < part->end && w->next > part->first;
    struct batch_view v;

    if (!is_within_part)
        return E_CORRUPT_MESSAGE;

    const enum err err = segment_walk_batch(w, &v);
    if (err)
        return err;
    part->end = w->at - (int64_t)v.len;
    part->last = v.base_offset - 1;
    return E_OK;
}

/* Tries the places to which the damaged headers themselves point, one batch after the other. Most damage
 * leaves a batch's length and its number of offsets as they were. */
static enum err follow_lengths(struct segment_walk *w, struct damage *part)
{
    enum { LENGTH_AT = 8, DELTA_AT = 23, REST_AT = 27 }; /* positions in a header (proto/batch.h) */
    static const uint8_t zeros[BATCH_HEAD - REST_AT];

    w->at = part->at;
    w->next = part->first;
    for (;;) {
        struct slice in;
        enum err err = fill_walk_buffer(w, w->at, BATCH_HEAD, &in);

        if (err)
            return err;
        if (in.len < BATCH_HEAD || w->at >= part->end || w->next > part->last)
            return E_OK;
        /* If the rest of the header is a zeroed sector, the length and the number of offsets may be zeroed
         * too. */
        if (memcmp(in.p + REST_AT, zeros, sizeof(zeros)) == 0)
            return E_OK;
        w->at += BATCH_PREFIX + (int64_t)get_be32(in.p + LENGTH_AT);
        w->next += 1 + (int64_t)get_be32(in.p + DELTA_AT);
        err = try_to_end_part(w, part);
        if (err != E_CORRUPT_MESSAGE)
            return err;
    }
}

/* Tries the index rows after the beginning of the damaged part, until one of them leads to a good batch. */
static enum err follow_index(struct segment_walk *w, struct damage *part)
{
    int64_t bytes_read = 0;
    uint32_t i;
    enum err err = index_count_rows_before(w->s, part->at + 1, &i);

    for (; !err && i < w->s->index_n && part->end == w->s->size; i++) {
        struct index_row row;

        err = cold_check_scan(w->s, bytes_read);
        if (!err)
            err = index_get(w->s, i, &row);
        if (!err)
            err = segment_walk_seek(w, row);
        if (!err)
            err = try_to_end_part(w, part);
        if (!err)
            COVER(index_leads_past_damage);
        if (err == E_CORRUPT_MESSAGE) /* this row's batch is damaged too */
            err = E_OK;
        bytes_read += FIND_AHEAD;
    }
    return err == E_MALFORMED ? E_OK : err;
}

/* Tries the two places that a row of the manifest knows: where its last batch is, and where the batch after
 * that one is. */
static enum err follow_row(struct segment_walk *w, struct damage *part, const struct manifest_row *row)
{
    const struct index_row last = {.offset = row->end - 1, .at = row->size - row->last_len};

    if (row->base != w->s->base || last.at < part->at || last.at >= part->end)
        return E_OK;

    enum err err = segment_walk_seek(w, last);
    if (!err)
        err = try_to_end_part(w, part);
    if (err == E_CORRUPT_MESSAGE) {
        w->at = row->size;
        w->next = row->end;
        err = try_to_end_part(w, part);
    }
    return err == E_CORRUPT_MESSAGE || err == E_MALFORMED ? E_OK : err;
}

/* Tries the segment's checkpointed row and its current row. Those rows save at most the last few batches, but
 * these matter: an election counts a log only up to its last readable batch. */
static enum err follow_rows(struct segment_walk *w, struct damage *part)
{
    const enum err err = follow_row(w, part, log_checkpointed_row(w->s->log));

    if (err || w->s->unscanned)
        return err;
    return follow_row(w, part, &w->s->row);
}

enum err segment_walk_skip_damage(struct segment_walk *w)
{
    const struct damage *known = damage_at_position(w->s, w->at);
    struct damage part = {.at = w->at, .end = w->s->size, .first = w->next, .last = w->end - 1};
    enum err err = E_OK;

    if (known) {
        part.end = known->end;
        part.last = known->last;
    } else if (part.at < part.end) {
        err = follow_index(w, &part);
        if (!err)
            err = follow_lengths(w, &part);
        if (!err)
            err = follow_rows(w, &part);
    }
    if (err)
        return err;
    damage_add(w->s, &part);
    w->at = part.end;
    w->next = part.last + 1;
    return E_OK;
}

/* ---- lookup through the indexes ---- */

enum err segment_walk_row(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead)
{
    struct index_row row;
    enum err err = index_floor(s, offset, &row);

    if (!err)
        err = segment_walk_open(w, s, ahead);
    if (err || row.at == 0)
        return err;

    const struct damage *damage = damage_with_offset(s, row.offset);
    if (damage) { /* the row's batch can't be found, but that isn't the fault of the index */
        w->at = damage->at;
        w->next = damage->first;
        return E_OK;
    }
    err = segment_walk_seek(w, row);
    if (err)
        segment_walk_close(w);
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
    if (err == E_MALFORMED || err == E_FULL) /* there is no usable index, so begin at the segment's start */
        return segment_walk_open(w, s, ahead);
    return err;
}

int64_t segment_sparse_bytes(const struct segment *s)
{
    return segment_index_interval(s) + (s->log->from_kafka ? COARSE_BYTES : SPARSE_BYTES);
}

/* Walks on to the first batch whose last offset is >= `offset`. Returns E_TOO_SLOW if the walk passes a batch
 * for which the index should have had a row, unless the index was rebuilt already. */
static enum err walk_to_offset(struct segment_walk *w, int64_t offset, struct batch_view *head)
{
    const int64_t sparse_at = w->s->rebuilt ? INT64_MAX : w->at + segment_sparse_bytes(w->s);

    for (;;) {
        const enum err err = segment_walk_head(w, head);

        if (err || head->last_offset >= offset)
            return err;
        if (w->at - (int64_t)head->len > sparse_at)
            return E_TOO_SLOW;
    }
}

enum err segment_find(struct segment *s, int64_t offset, int64_t *at, struct batch_view *head)
{
    struct segment_walk w;
    enum err err = segment_walk_to(&w, s, offset, FIND_AHEAD);

    if (err)
        return err;
    err = walk_to_offset(&w, offset, head);
    if (err == E_TOO_SLOW) {
        segment_walk_close(&w);
        err = segment_rebuild_indexes(s);
        /* A sparse index is slow but right, so it will do if there is no space for a new one. */
        if (err && err != E_FULL && !err_damaged(err))
            return err;
        return segment_find(s, offset, at, head); /* s->rebuilt is set now, so this recurses only once */
    }
    *at = w.at - (err ? 0 : (int64_t)head->len);
    segment_walk_close(&w);
    if (err && err != E_EOF)
        return err;

    /* The walk skips damage, so the batch that it has found may come after a damaged part that has
     * `offset`. */
    const struct damage *damage = damage_with_offset(s, offset);
    if (!damage)
        return err;
    *at = damage->at;
    head->base_offset = damage->first;
    return E_CORRUPT_MESSAGE;
}

/* ---- timestamps ---- */

/* Finds the last time index row at or before `timestamp`, and checks that row against its batch. Returns
 * E_MALFORMED if no batch matches the row. */
static enum err time_row_find(struct segment *s, int64_t timestamp, struct time_row *row)
{
    struct batch_view head;
    int64_t at;
    enum err err = time_floor(s, timestamp, row);

    if (err || row->timestamp == -1) /* no such row */
        return err;
    err = segment_find(s, row->offset, &at, &head);
    if (err)
        return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_MALFORMED : err;
    return head.base_offset <= row->offset && head.max_timestamp == row->timestamp ? E_OK : E_MALFORMED;
}

enum err segment_walk_time(struct segment_walk *w, struct segment *s, int64_t timestamp, int64_t offset,
                           size_t ahead)
{
    struct time_row row;
    /* A row with this exact timestamp may point past earlier batches that also have it, so start from an
     * older row. */
    enum err err = time_row_find(s, timestamp - 1, &row);

    if (err == E_MALFORMED) {
        err = segment_rebuild_indexes(s);
        if (!err)
            err = time_row_find(s, timestamp - 1, &row);
    }
    if (err == E_MALFORMED) /* do without the time index */
        return segment_walk_to(w, s, offset, ahead);
    return err ? err : segment_walk_to(w, s, max(row.offset, offset), ahead);
}

/* Makes the timestamp of `v`, the batch that the walk has just passed, the segment's largest. A timestamp
 * above `indexed_timestamp`, which the time index doesn't confirm, is taken only from a batch with a valid
 * CRC. A wrong timestamp would make retention delete the segment too early, or never. */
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

/* True if the time index row describes the batch `v`. */
static bool matches_time_row(const struct batch_view *v, struct time_row row)
{
    return v->max_timestamp == row.timestamp && v->base_offset <= row.offset && row.offset <= v->last_offset;
}

/* Sets the segment's max_timestamp from the walk's batches that begin before the file position `at`, and
 * closes the walk. `last` is the last row of the time index, or has the timestamp -1. Returns E_MALFORMED if
 * none of the batches matches that row. */
static enum err walk_timestamps(struct segment_walk *w, struct time_row last, int64_t at)
{
    struct segment *s = w->s;
    const int64_t began = w->at;
    bool is_row_confirmed = last.timestamp == -1;
    enum err err = E_OK;

    s->max_timestamp = -1;
    s->max_timestamp_offset = s->base;
    while (!err && w->at < at) {
        struct batch_view v;

        err = segment_walk_head(w, &v);
        if (err)
            break;
        is_row_confirmed |= matches_time_row(&v, last);
        if (v.max_timestamp > s->max_timestamp)
            err = update_max_timestamp(w, &v, last.timestamp);
        if (!err && cold_is_active(s) && w->at - began > COLD_SCAN_MAX) /* too long for a serving loop */
            err = cold_defer_reindex(s, REINDEX_TIMESTAMPS);
    }
    segment_walk_close(w);
    if (!err || err == E_EOF)
        err = is_row_confirmed ? E_OK : E_MALFORMED;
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

/* Sets s->first_timestamp from the segment's first readable batch, or to -1 if there is none. */
static enum err load_first_timestamp(struct segment *s)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_open(&w, s, BATCH_HEAD);

    if (err)
        return err;
    err = segment_walk_head(&w, &v);
    segment_walk_close(&w);
    if (err && err != E_EOF)
        return err;
    s->first_timestamp = err == E_EOF ? -1 : v.max_timestamp;
    return E_OK;
}

enum err segment_load_timestamps(struct segment *s)
{
    enum err err = E_OK;

    if (s->max_timestamp == INT64_MIN)
        err = segment_load_timestamps_below(s, s->size);
    if (err == E_MALFORMED && cold_is_active(s))
        return cold_defer_reindex(s, REINDEX_TIMESTAMPS);
    if (err == E_MALFORMED) /* an index is wrong, and its rebuild also sets max_timestamp */
        err = segment_rebuild_indexes(s);
    if (err || s->first_timestamp != INT64_MIN || s->size == 0)
        return err;
    return load_first_timestamp(s);
}
