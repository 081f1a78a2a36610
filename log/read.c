/* Finds offsets and timestamps in the segments. A read by offset looks at batch headers only and returns a
 * range of the file. A search by timestamp also decodes the records of a batch. */
#include "log/read.h"
#include "base/check.h"
#include "log/damage/damage.h"
#include "log/damage/scan.h"
#include "log/log_internal.h"
#include "log/segment/aborted.h"

enum { TIME_AHEAD = 65536, RECORD_MAX = 1 << 30, SEARCH_STEP_BYTES = 2 << 20, CHECK_BYTES_MAX = 256 << 10 };

void log_range_drop(struct log_range *r)
{
    if (r->file)
        file_unref(r->file);
    r->file = NULL;
    r->len = 0;
}

/* Like segment_find(), but only the offsets and the length in *head are certain to be set. */
static enum err find_batch(struct segment *s, int64_t offset, int64_t *at, struct batch_view *head)
{
    if (s->tail && !s->damage && recent_find(&s->tail->recent, offset, at, head))
        return E_OK;
    return segment_find(s, offset, at, head);
}

/* Finds the file position at which a read from `at` must stop: after the last batch below up_to, or at the
 * next damaged part. */
static enum err find_read_end_position(struct log *log, uint32_t i, int64_t at, int64_t up_to, int64_t *end)
{
    struct segment *s = log->segments[i];
    struct batch_view head;
    enum err err = E_OK;

    *end = s->size;
    if (up_to < log_segment_end(log, i))
        err = find_batch(s, up_to, end, &head);
    if (err && err != E_EOF && err != E_CORRUPT_MESSAGE)
        return err;
    if (*end > damage_next(s, at))
        *end = damage_next(s, at);
    return *end > at ? E_OK : E_CORRUPT_MESSAGE; /* that search may have found the first batch damaged */
}

enum err log_collect_aborted(struct log *log, int64_t from, int64_t upto, struct aborted_list *out)
{
    const struct segment *first = log_segment_at(log, from);
    bool more = true, rebuilt = false;

    for (uint32_t i = first ? log_segment_number(log, first) : 0; more && i < log->segments_n;) {
        uint32_t n = out->n;
        enum err err =
            log->segments[i]->row.aborted_n ? aborted_find(log->segments[i], from, upto, out, &more) : E_OK;

        if (err == E_MALFORMED && !rebuilt) {
            out->n = n;
            rebuilt = true;
            err = log_rebuild_aborted(log->segments[i]);
        } else {
            i++;
        }
        if (err)
            return err;
    }
    return E_OK;
}

/* Lowers *offset to that of a batch at or after the position `at`, if the index has one. A wrong row would
 * hide aborted transactions, so it counts only if its batch is there. */
static enum err limit_to_position(struct segment *s, int64_t at, int64_t *offset)
{
    struct segment_walk w;
    struct index_row row;
    uint32_t n;
    enum err err = index_count_rows_before(s, at, &n);

    if (!err && n < s->index_n && !(err = index_get(s, n, &row)) && !(err = segment_walk_open(&w, s, 0))) {
        if (!(err = segment_walk_seek(&w, row)) && w.at >= at && row.offset < *offset)
            *offset = row.offset;
        segment_walk_close(&w);
    }
    return err_damaged(err) ? E_OK : err;
}

static bool has_aborted_from(const struct log *log, uint32_t i)
{
    while (i < log->segments_n && log->segments[i]->row.aborted_n == 0)
        i++;
    return i < log->segments_n;
}

/* Collects the aborted transactions that have records from `offset` to the position `cut`. If max_bytes has
 * cut the range before `end`, the index maps that position to an offset. */
static enum err collect_aborted_in_range(struct log *log, uint32_t i, int64_t offset,
                                         const struct log_limits *limits, int64_t cut, int64_t end)
{
    int64_t upto = log_segment_end(log, i);
    enum err err =
        cut < end && has_aborted_from(log, i) ? limit_to_position(log->segments[i], cut, &upto) : E_OK;

    if (upto > limits->up_to)
        upto = limits->up_to;
    return err ? err : log_collect_aborted(log, offset, upto, limits->aborted);
}

/* Damage may hide the marker of a transaction, and .txnindex may have been built without it. So before
 * damage, a read of committed records ends at the first batch of a transaction. So it does until a repair has
 * rebuilt .txnindex. Lowers *end to that batch. */
static enum err stop_before_transactions(struct segment *s, int64_t at, int64_t base_offset, int64_t *end)
{
    struct segment_walk w;
    struct batch_view v;
    int64_t checked = at;
    enum err err = segment_walk_open(&w, s, TIME_AHEAD);

    if (err)
        return err;
    w.at = at;
    w.next = base_offset;
    while (checked < *end && checked - at < CHECK_BYTES_MAX && !(err = segment_walk_head(&w, &v)) &&
           !batch_is_transactional_data(&v))
        checked = w.at;
    segment_walk_close(&w);
    if (err && err != E_EOF)
        return err;
    *end = checked < *end ? checked : *end;
    return checked > at ? E_OK : E_CORRUPT_MESSAGE;
}

static enum err read_from_segment(struct log *log, uint32_t i, int64_t offset,
                                  const struct log_limits *limits, struct log_range *out)
{
    struct segment *s = log->segments[i];
    struct batch_view head;
    struct file *file;
    int64_t at, cut, end = 0;
    size_t max_len;
    const bool scans =
        limits->checks_header || (limits->is_for_follower && offset < log->manifest.tip.active.row.end);
    enum err err = (scans ? segment_find : find_batch)(s, offset, &at, &head);

    if (err)
        return err;
    if (head.last_offset >= limits->up_to)
        return E_OK;
    err = find_read_end_position(log, i, at, limits->up_to, &end);
    if (!err && limits->aborted &&
        (ranges_next(log_damage(log), offset).first < INT64_MAX || log_awaits_reindex(log)))
        err = stop_before_transactions(s, at, head.base_offset, &end);
    max_len = limits->min_one && head.len > limits->max_bytes ? head.len : limits->max_bytes;
    cut = end - at < (int64_t)max_len ? end : at + (int64_t)max_len;
    if (!err && scans)
        err = segment_check_headers(s, offset, &head, at, limits, &cut);
    if (!err)
        err = segment_file(s, SEGMENT_LOG, &file);
    if (err)
        return err;
    out->len = (size_t)(cut - at);
    out->at = at;
    out->base_offset = head.base_offset;
    out->first_end = head.last_offset + 1;
    out->first_len = head.len;
    if (out->len == 0)
        return E_OK;
    out->file = file_ref(file);
    out->is_unchecked = scans && (s->damage || !segment_has_row(s));
    out->warm = s->tail && recent_is_warm(&s->tail->recent, at, io_wall_ms(log->env->io));
    if (limits->aborted)
        err = collect_aborted_in_range(log, i, offset, limits, cut, end);
    if (err)
        log_range_drop(out);
    return err;
}

static enum err read_from_segments(struct log *log, int64_t offset, const struct log_limits *limits,
                                   struct log_range *out)
{
    struct log_limits whole = *limits;
    int64_t damaged = ranges_next(log_damage(log), offset).first;
    enum err err = E_EOF;

    if (damaged <= offset)
        return E_CORRUPT_MESSAGE;
    whole.up_to = min(damaged, limits->up_to);
    /* E_EOF: compaction removed those offsets; read on in the next segment */
    for (uint32_t i = log_segment_number(log, log_segment_at(log, offset));
         err == E_EOF && i < log->segments_n; i++)
        err = read_from_segment(log, i, offset, &whole, out);
    if (err && err != E_EOF)
        return err;
    /* The read may have passed damage that wasn't known before. */
    damaged = ranges_next(log_damage(log), offset).first;
    if (damaged >= limits->up_to || (out->base_offset >= 0 && out->base_offset < damaged))
        return E_OK;
    log_range_drop(out);
    return E_CORRUPT_MESSAGE;
}

enum err log_read(struct log *log, int64_t offset, const struct log_limits *limits, struct log_range *out)
{
    int aborted_n = limits->aborted ? limits->aborted->n : 0;
    enum err err;

    *out = (struct log_range){.base_offset = -1};
    if (log_is_offline(log))
        return E_KAFKA_STORAGE_ERROR;
    if (log_is_lent(log) && offset != log->end)
        return E_PENDING;
    if (offset < log->start || offset > log->end)
        return E_OFFSET_OUT_OF_RANGE;
    if (offset == log->end || offset >= limits->up_to)
        return E_OK;
    cold_begin(log);
    err = cold_end(log, read_from_segments(log, offset, limits, out), out);
    if (err && limits->aborted)
        limits->aborted->n = aborted_n;
    return err && err != E_COLD && err != E_PENDING ? log_handle_error(log, err, "reading") : err;
}

/* Checks the CRC of the batch whose header the walk has just passed, and notes the damage if it is wrong. */
static enum err check_passed_batch(struct segment_walk *w, const struct batch_view *head)
{
    struct batch_view whole;
    enum err err;

    segment_walk_back(w, head);
    err = segment_walk_batch(w, &whole);
    if (err != E_CORRUPT_MESSAGE)
        return err;
    err = segment_walk_skip_damage(w);
    return err ? err : E_CORRUPT_MESSAGE;
}

static enum err walk_headers(struct log *log, const struct log_range *range, log_header_fn visit, void *arg)
{
    int64_t end = range->at + (int64_t)range->len;
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_open(&w, log_segment_at(log, range->base_offset), BATCH_HEAD);

    if (err)
        return err;
    w.at = range->at;
    w.next = range->base_offset;
    for (int64_t at = w.at; at < end; at = w.at) {
        err = segment_walk_head(&w, &v);
        if (err == E_EOF || (!err && w.at != at + (int64_t)v.len)) /* the walk has skipped damage */
            err = E_CORRUPT_MESSAGE;
        if (!err && w.at <= end && v.len <= COLD_SCAN_MAX)
            err = check_passed_batch(&w, &v);
        if (err || w.at > end || !visit(arg, &v, at))
            break;
    }
    segment_walk_close(&w);
    return err;
}

enum err log_read_headers(struct log *log, const struct log_range *range, log_header_fn visit, void *arg,
                          struct log_range *cold)
{
    enum err err;

    cold_begin(log);
    err = cold_end(log, walk_headers(log, range, visit, arg), cold);
    return err && err != E_COLD && err != E_PENDING ? log_handle_error(log, err, "reading") : err;
}

/* A response fails as a whole if the file ends within its range. So this also looks at the end of a file that
 * is too short. */
static enum err check_batches(struct segment *s, int64_t offset, int64_t max_bytes)
{
    struct segment_walk w;
    struct batch_view v;
    int64_t size;
    enum err err = segment_file_size(s, SEGMENT_LOG, &size);

    if (!err && size < s->size && !damage_at_position(s, size))
        err = cold_is_active(s) ? cold_defer_reindex(s, REINDEX_INDEXES) : segment_rebuild_indexes(s);
    if (err || (err = segment_walk_to(&w, s, offset, TIME_AHEAD)))
        return err;
    while (max_bytes > 0 && !err && !(err = segment_walk_head(&w, &v))) {
        if (v.last_offset < offset)
            continue;
        err = check_passed_batch(&w, &v);
        max_bytes -= (int64_t)v.len;
    }
    segment_walk_close(&w);
    return err;
}

/* The read that follows reports a failing disk. */
int64_t log_check_batches(struct log *log, int64_t offset, int64_t max_bytes)
{
    struct log_range cold = {0};

    if (log_unavailable(log) || offset < log->start || offset >= log->end ||
        ranges_contain(log_damage(log), offset))
        return 0;
    cold_begin(log);
    (void)!cold_end(log, check_batches(log_segment_at(log, offset), offset, max_bytes), &cold);
    log_range_drop(&cold);
    return (int64_t)log->env->cold.peeked;
}

/* ---- search by timestamp ---- */

/* Searches the records of a batch, skipping any that can't be decoded. E_TOO_SLOW: the step's time limit is
 * exceeded. */
static enum err search_records(struct log_search *s, struct heap *heap, struct codec_cache *codecs,
                               const struct batch_view *v)
{
    struct record_iter it;
    struct record r;
    enum err err;

    record_iter_open(&it, heap, codecs, v, RECORD_MAX);
    while (!(err = record_next(&it, &r)))
        if (r.offset >= s->start && r.timestamp >= s->timestamp) {
            s->found = (struct log_at){
                .offset = r.offset, .timestamp = r.timestamp, .leader_epoch = v->leader_epoch};
            break;
        }
    record_iter_close(&it);
    return err == E_TOO_SLOW ? err : E_OK;
}

enum err log_search_batch(struct log_search *s, struct heap *heap, struct codec_cache *codecs)
{
    uint8_t *p = heap_resize(heap, NULL, s->batch.len);
    struct batch_view v;
    size_t got;
    enum err err = file_read(s->batch.file, s->batch.at, p, s->batch.len, &got);

    s->batch_failed = !err && (batch_view(slice_of(p, got), &v) || v.base_offset != s->batch.base_offset ||
                               !batch_crc_ok(&v));
    if (!err && !s->batch_failed)
        err = search_records(s, heap, codecs, &v);
    heap_free(heap, p);
    log_range_drop(&s->batch);
    return err ? E_KAFKA_STORAGE_ERROR : E_OK;
}

/* Charges `bytes` to the step's budget. A search without steps has no budget, and needs no codec cache
 * here. */
static enum err charge_search_budget(struct log *log, const struct log_search *s, size_t bytes)
{
    return s->short_on ? codec_spend(log->env->config.codecs, bytes) : E_OK;
}

/* Searches the batch whose header the walk has just passed, or leaves it to log_search_batch(). */
static enum err search_batch(struct log *log, struct log_search *s, struct segment_walk *w,
                             struct batch_view *v)
{
    struct log_range range = {.at = w->at - (int64_t)v->len,
                              .len = v->len,
                              .base_offset = v->base_offset,
                              .first_end = v->last_offset + 1};
    enum err err = charge_search_budget(log, s, v->len);

    if (!err) {
        segment_walk_back(w, v);
        err = segment_walk_batch(w, v);
    }
    if (err == E_CORRUPT_MESSAGE) {
        s->damaged = true;
        w->s->max_timestamp = INT64_MIN; /* it may have come from the damaged batch */
        return segment_walk_skip_damage(w);
    }
    if (!err)
        err = search_records(s, log->env->heap, log->env->config.codecs, v);
    if (!err || err == E_TOO_SLOW)
        s->from = v->last_offset + 1;
    if (err == E_TOO_SLOW) {
        s->batch = range;
        s->batch.file = file_ref(w->file);
    }
    return err;
}

/* Scans the batch headers of a segment from offset s->from on. */
static enum err search_headers(struct log *log, struct log_search *s, struct segment *segment)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = s->phase == SEARCH_RECORD
                       ? segment_walk_time(&w, segment, s->timestamp, s->from, TIME_AHEAD)
                       : segment_walk_to(&w, segment, s->from, TIME_AHEAD);

    if (err)
        return err;
    while (s->found.offset < 0 && !err && !(err = segment_walk_head(&w, &v)) && v.last_offset < s->up_to) {
        if (v.last_offset < s->from)
            continue;
        if (s->phase == SEARCH_RECORD && v.max_timestamp >= s->timestamp) {
            err = search_batch(log, s, &w, &v);
            continue;
        }
        if (s->phase == SEARCH_LARGEST && v.max_timestamp > s->timestamp) {
            s->timestamp = v.max_timestamp;
            s->largest_from = s->from;
        }
        s->from = v.last_offset + 1;
        err = charge_search_budget(log, s, min(v.len, TIME_AHEAD));
    }
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

static enum err search_segment(struct log *log, struct log_search *s, struct segment *segment, int64_t end)
{
    enum err err;

    if (s->phase == SEARCH_LARGEST && (segment->base < s->from || end > s->up_to))
        return search_headers(log, s, segment); /* only part of the segment is in the searched range */
    err = segment_load_timestamps(segment);
    if (err || segment->size == 0)
        return err;
    if (s->phase == SEARCH_RECORD)
        return segment->max_timestamp >= s->timestamp ? search_headers(log, s, segment) : E_OK;
    if (segment->max_timestamp > s->timestamp) {
        s->timestamp = segment->max_timestamp;
        s->largest_from = s->from;
    }
    return E_OK;
}

static enum err search_segments(struct log *log, struct log_search *s)
{
    enum err err = E_OK;

    s->start = log->start;
    if (s->from < log->start)
        s->from = log->start;
    for (uint32_t i = 0; i < log->segments_n && !err && s->found.offset < 0; i++) {
        struct segment *segment = log->segments[i];
        int64_t end = log_segment_end(log, i);
        bool loaded = segment->max_timestamp != INT64_MIN;

        if (end <= s->from || segment->base >= s->up_to)
            continue;
        if (s->from < segment->base)
            s->from = segment->base;
        err = search_segment(log, s, segment, end);
        if (!err) {
            s->from = end;
            err = loaded || s->found.offset >= 0 ? E_OK : charge_search_budget(log, s, TIME_AHEAD);
        }
    }
    return err;
}

static enum err continue_search(struct log *log, struct log_search *s)
{
    enum err err;

    if (s->phase == SEARCH_NEW) {
        s->found = (struct log_at){.offset = -1, .timestamp = -1, .leader_epoch = -1};
        s->phase = s->largest ? SEARCH_LARGEST : SEARCH_RECORD;
        s->timestamp = s->largest ? -1 : s->timestamp;
        s->from = 0;
        s->damaged = false;
    }
    if (s->phase == SEARCH_LARGEST) {
        err = search_segments(log, s);
        if (err || s->timestamp < 0)
            return err;
        s->phase = SEARCH_RECORD;
        s->from = s->largest_from;
    }
    err = search_segments(log, s);
    if (err || !s->largest || s->found.offset >= 0 || !s->damaged)
        return err;
    s->phase = SEARCH_NEW; /* search again, now skipping the damaged batch */
    return continue_search(log, s);
}

enum err log_search(struct log *log, struct log_search *s)
{
    enum err err;

    ASSERT(!s->batch.file && !s->cold.file);
    if (log_unavailable(log))
        return log_unavailable(log);
    if (s->truncations != log->truncations)
        s->phase = SEARCH_NEW;
    else if (s->batch_failed)
        log_note_bad_batch(log, &s->batch);
    s->truncations = log->truncations;
    s->batch_failed = false;
    if (s->short_on)
        codec_short_begin(log->env->config.codecs, s->short_on, SEARCH_STEP_BYTES);
    cold_begin(log);
    err = cold_end(log, continue_search(log, s), &s->cold);
    if (s->short_on)
        codec_short_end(log->env->config.codecs);
    if (err == E_TOO_SLOW)
        return E_PENDING;
    return err && err != E_PENDING && err != E_COLD ? log_handle_error(log, err, "searching by timestamp")
                                                    : err;
}
