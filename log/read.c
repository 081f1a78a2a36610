/* Finds offsets and timestamps in the segments. A read by offset looks at batch headers only and returns a
 * range of the file. A search by timestamp also decodes the records of a batch. */
#include "log/read.h"
#include "base/check.h"
#include "log/damage/damage.h"
#include "log/damage/scan.h"
#include "log/log_internal.h"
#include "log/segment/aborted.h"

enum {
    WALK_AHEAD = 65536,          /* the read-ahead of a walk over batch headers */
    RECORD_MAX = 1 << 30,        /* the largest record that a search decompresses */
    SEARCH_STEP_BYTES = 2 << 20, /* the work of one step of a search by timestamp */
    CHECK_BYTES_MAX = 256 << 10  /* the most bytes that stop_before_transactions() looks at */
};

void log_range_drop(struct log_range *r)
{
    if (r->file)
        file_unref(r->file);
    r->file = NULL;
    r->len = 0;
}

/* Returns the error for the caller of a read or a search. E_COLD and E_PENDING are no failures: they tell the
 * caller to try again. */
static enum err handle_read_error(struct log *log, enum err err, const char *doing)
{
    if (!err || err == E_COLD || err == E_PENDING)
        return err;
    return log_handle_error(log, err, doing);
}

/* ---- read by offset ---- */

/* Like segment_find(), but finds one of the latest batches without a system call. Only the offsets and the
 * length in *head are certain to be set. */
static enum err find_batch(struct segment *s, int64_t offset, int64_t *at, struct batch_view *head)
{
    if (s->tail && !s->damage && recent_find(&s->tail->recent, offset, at, head))
        return E_OK;
    return segment_find(s, offset, at, head);
}

/* Sets *end to the file position at which a read from the position `at` of segment i must stop: after the
 * last batch below `up_to`, or at the next damaged part. */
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
    *end = min(*end, damage_next(s, at));
    /* The search for `up_to` may have found that the batch at `at` is damaged. */
    return *end > at ? E_OK : E_CORRUPT_MESSAGE;
}

enum err log_collect_aborted(struct log *log, int64_t from, int64_t upto, struct aborted_list *out)
{
    const struct segment *first = log_segment_at(log, from);
    uint32_t i = first ? log_segment_number(log, first) : 0;
    bool needs_more = true;
    bool has_rebuilt = false;

    /* A transaction is listed in the segment of its marker, which may come long after `upto`. */
    while (needs_more && i < log->segments_n) {
        const int n_before = out->n;
        enum err err = E_OK;

        if (log->segments[i]->row.aborted_n > 0)
            err = aborted_find(log->segments[i], from, upto, out, &needs_more);
        if (err == E_MALFORMED && !has_rebuilt) { /* rebuild the wrong .txnindex, and search it again */
            out->n = n_before;
            has_rebuilt = true;
            err = log_rebuild_aborted(log->segments[i]);
        } else {
            i++;
        }
        if (err)
            return err;
    }
    return E_OK;
}

/* Lowers *offset to the offset in the index row, if the row's batch is at or after the file position `at`. A
 * wrong row would hide aborted transactions, so the row counts only if its batch is really there. */
static enum err limit_to_index_row(struct segment *s, struct index_row row, int64_t at, int64_t *offset)
{
    struct segment_walk w;
    enum err err = segment_walk_open(&w, s, 0);

    if (err)
        return err;
    err = segment_walk_seek(&w, row);
    if (!err && w.at >= at)
        *offset = min(*offset, row.offset);
    segment_walk_close(&w);
    return err;
}

/* Lowers *offset to the last offset of a batch at or after the file position `at`, if the index has such a
 * batch. A damaged index leaves *offset as it is. */
static enum err limit_to_position(struct segment *s, int64_t at, int64_t *offset)
{
    uint32_t n;
    enum err err = index_count_rows_before(s, at, &n);

    if (!err && n < s->index_n) {
        struct index_row row;

        err = index_get(s, n, &row);
        if (!err)
            err = limit_to_index_row(s, row, at, offset);
    }
    return err_damaged(err) ? E_OK : err;
}

/* True if segment i or a later segment has an aborted transaction. */
static bool has_aborted_from(const struct log *log, uint32_t i)
{
    while (i < log->segments_n && log->segments[i]->row.aborted_n == 0)
        i++;
    return i < log->segments_n;
}

/* Adds to limits->aborted the aborted transactions that have records in a read of segment i. The read begins
 * at `offset`, and ends at the file position `cut`. Without max_bytes it would have ended at the position
 * `end`. */
static enum err collect_aborted_in_range(struct log *log, uint32_t i, int64_t offset,
                                         const struct log_limits *limits, int64_t cut, int64_t end)
{
    int64_t upto = log_segment_end(log, i);

    /* A short read shouldn't list the transactions of the whole segment. The index gives an offset near
     * `cut`. */
    if (cut < end && has_aborted_from(log, i)) {
        const enum err err = limit_to_position(log->segments[i], cut, &upto);

        if (err)
            return err;
    }
    return log_collect_aborted(log, offset, min(upto, limits->up_to), limits->aborted);
}

/* True if .txnindex may lack an aborted transaction that has records from `offset` on. Damage may hide the
 * transaction's marker, and .txnindex may have been built without that marker. After a repair, that stays so
 * until .txnindex is rebuilt. */
static bool may_miss_aborts(const struct log *log, int64_t offset)
{
    return ranges_next(log_damage(log), offset).first < INT64_MAX || log_awaits_reindex(log);
}

/* Lowers *end, the file position at which a read of committed records ends, to the first batch of a
 * transaction. Nobody can tell whether that transaction was aborted (may_miss_aborts()). The read begins at
 * the position `at`, with `base_offset`. Returns E_CORRUPT_MESSAGE if its very first batch is
 * transactional. */
static enum err stop_before_transactions(struct segment *s, int64_t at, int64_t base_offset, int64_t *end)
{
    struct segment_walk w;
    int64_t checked = at; /* no batch before this position is transactional */
    enum err err = segment_walk_open(&w, s, WALK_AHEAD);

    if (err)
        return err;
    w.at = at;
    w.next = base_offset;
    while (checked < *end && checked - at < CHECK_BYTES_MAX) {
        struct batch_view v;

        err = segment_walk_head(&w, &v);
        if (err || batch_is_transactional_data(&v))
            break;
        checked = w.at;
    }
    segment_walk_close(&w);
    if (err && err != E_EOF)
        return err;
    *end = min(checked, *end);
    return checked > at ? E_OK : E_CORRUPT_MESSAGE;
}

/* True if a read from `offset` has to compare its batch headers with the manifest. For a follower, that
 * applies to the batches that the manifest on disk describes. */
static bool must_check_headers(const struct log *log, int64_t offset, const struct log_limits *limits)
{
    if (limits->checks_header)
        return true;
    return limits->is_for_follower && offset < log->manifest.tip.active.row.end;
}

/* Does log_read() within segment i. Returns E_EOF if that segment has no batch at or after `offset`. */
static enum err read_from_segment(struct log *log, uint32_t i, int64_t offset,
                                  const struct log_limits *limits, struct log_range *out)
{
    struct segment *s = log->segments[i];
    const bool checks_headers = must_check_headers(log, offset, limits);
    struct batch_view head;
    int64_t at;
    enum err err;

    if (checks_headers) /* that needs the first batch's whole header, which find_batch() may not give */
        err = segment_find(s, offset, &at, &head);
    else
        err = find_batch(s, offset, &at, &head);
    if (err)
        return err;
    if (head.last_offset >= limits->up_to)
        return E_OK;

    /* The reader may have the bytes up to the position `end`, and gets those up to `cut` in this read. */
    int64_t end = 0;
    err = find_read_end_position(log, i, at, limits->up_to, &end);
    if (!err && limits->aborted && may_miss_aborts(log, offset))
        err = stop_before_transactions(s, at, head.base_offset, &end);

    const size_t max_len = limits->min_one ? max(head.len, limits->max_bytes) : limits->max_bytes;
    int64_t cut = at + min(end - at, (int64_t)max_len);
    if (!err && checks_headers)
        err = segment_check_headers(s, offset, &head, at, limits, &cut);

    struct file *file;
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
    out->is_unchecked = checks_headers && (s->damage || !segment_has_row(s));
    out->warm = s->tail && recent_is_warm(&s->tail->recent, at, io_wall_ms(log->env->io));
    if (limits->aborted)
        err = collect_aborted_in_range(log, i, offset, limits, cut, end);
    if (err)
        log_range_drop(out);
    return err;
}

/* Reads from the first segment that has a batch at or after `offset`. A read never skips damage: it ends
 * before the first damaged offset, and fails if no batch comes before that offset. */
static enum err read_from_segments(struct log *log, int64_t offset, const struct log_limits *limits,
                                   struct log_range *out)
{
    struct log_limits before_damage = *limits;
    int64_t damaged = ranges_next(log_damage(log), offset).first;
    enum err err = E_EOF;

    if (damaged <= offset)
        return E_CORRUPT_MESSAGE;
    before_damage.up_to = min(damaged, limits->up_to);
    /* After E_EOF, compaction has removed the rest of the segment, so the read goes on in the next one. */
    for (uint32_t i = log_segment_number(log, log_segment_at(log, offset));
         err == E_EOF && i < log->segments_n; i++)
        err = read_from_segment(log, i, offset, &before_damage, out);
    if (err && err != E_EOF)
        return err;
    /* The read may have passed damage that wasn't known before. */
    damaged = ranges_next(log_damage(log), offset).first;

    const bool begins_before_damage = out->base_offset >= 0 && out->base_offset < damaged;
    if (damaged >= limits->up_to || begins_before_damage)
        return E_OK;
    log_range_drop(out);
    return E_CORRUPT_MESSAGE;
}

enum err log_read(struct log *log, int64_t offset, const struct log_limits *limits, struct log_range *out)
{
    const int aborted_n = limits->aborted ? limits->aborted->n : 0;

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

    const enum err err = cold_end(log, read_from_segments(log, offset, limits, out), out);
    if (err && limits->aborted) /* a failed read adds no transactions */
        limits->aborted->n = aborted_n;
    return handle_read_error(log, err, "reading");
}

/* ---- checking batches ---- */

/* Checks the CRC of the batch whose header the walk has just passed. If the CRC is wrong, it records the
 * damage, and returns E_CORRUPT_MESSAGE. */
static enum err check_passed_batch(struct segment_walk *w, const struct batch_view *head)
{
    struct batch_view whole;

    segment_walk_back(w, head);

    enum err err = segment_walk_batch(w, &whole);
    if (err != E_CORRUPT_MESSAGE)
        return err;
    err = segment_walk_skip_damage(w);
    return err ? err : E_CORRUPT_MESSAGE;
}

/* Does the work of log_read_headers(). Damage within `range` gives E_CORRUPT_MESSAGE. */
static enum err walk_headers(struct log *log, const struct log_range *range, log_header_fn visit, void *arg)
{
    const int64_t end = range->at + (int64_t)range->len;
    struct segment_walk w;
    enum err err = segment_walk_open(&w, log_segment_at(log, range->base_offset), BATCH_HEAD);

    if (err)
        return err;
    w.at = range->at;
    w.next = range->base_offset;
    while (w.at < end) {
        const int64_t at = w.at;
        struct batch_view v;

        err = segment_walk_head(&w, &v);

        const bool has_skipped_damage = !err && w.at != at + (int64_t)v.len;
        if (err == E_EOF || has_skipped_damage)
            err = E_CORRUPT_MESSAGE;
        /* The range may end within its last batch, which is then neither checked nor visited. */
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
    cold_begin(log);

    const enum err err = cold_end(log, walk_headers(log, range, visit, arg), cold);
    return handle_read_error(log, err, "reading");
}

/* Has the segment scanned if its .log file is too short, and the lost end isn't known as damage yet. A
 * response fails as a whole if the file ends within its range, wherever in the segment that range begins. */
static enum err check_file_size(struct segment *s)
{
    int64_t size;
    const enum err err = segment_file_size(s, SEGMENT_LOG, &size);

    if (err || size >= s->size || damage_at_position(s, size))
        return err;
    if (cold_is_active(s))
        return cold_defer_reindex(s, REINDEX_INDEXES);
    return segment_rebuild_indexes(s);
}

/* Checks the CRCs of about `max_bytes` of the segment's batches from `offset` on, and records the first
 * damage that it finds. */
static enum err check_batches(struct segment *s, int64_t offset, int64_t max_bytes)
{
    struct segment_walk w;
    enum err err = check_file_size(s);

    if (!err)
        err = segment_walk_to(&w, s, offset, WALK_AHEAD);
    if (err)
        return err;
    while (max_bytes > 0 && !err) {
        struct batch_view v;

        err = segment_walk_head(&w, &v);
        if (!err && v.last_offset >= offset) {
            err = check_passed_batch(&w, &v);
            max_bytes -= (int64_t)v.len;
        }
    }
    segment_walk_close(&w);
    return err;
}

int64_t log_check_batches(struct log *log, int64_t offset, int64_t max_bytes)
{
    const bool is_in_log = log->start <= offset && offset < log->end;
    struct log_range cold = {0};

    if (log_unavailable(log) || !is_in_log || ranges_contain(log_damage(log), offset))
        return 0;
    cold_begin(log);
    /* Errors are ignored here, because the read that follows reports a failing disk. */
    (void)cold_end(log, check_batches(log_segment_at(log, offset), offset, max_bytes), &cold);
    log_range_drop(&cold);
    return (int64_t)log->env->cold.peeked;
}

/* ---- search by timestamp ---- */

/* Sets s->found to the batch's first record with a matching timestamp, if there is one. Records that can't be
 * decoded are skipped. Returns E_TOO_SLOW if the step's time limit is exceeded. */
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

/* True if `bytes` are an intact batch that begins at `base_offset`. Parses that batch into *v. */
static bool is_expected_batch(struct slice bytes, int64_t base_offset, struct batch_view *v)
{
    return !batch_view(bytes, v) && v->base_offset == base_offset && batch_crc_ok(v);
}

enum err log_search_batch(struct log_search *s, struct heap *heap, struct codec_cache *codecs)
{
    uint8_t *p = heap_resize(heap, NULL, s->batch.len);
    struct batch_view v;
    size_t got;
    enum err err = file_read(s->batch.file, s->batch.at, p, s->batch.len, &got);

    s->batch_failed = !err && !is_expected_batch(slice_of(p, got), s->batch.base_offset, &v);
    if (!err && !s->batch_failed)
        err = search_records(s, heap, codecs, &v);
    heap_free(heap, p);
    log_range_drop(&s->batch);
    return err ? E_KAFKA_STORAGE_ERROR : E_OK;
}

/* Charges `bytes` to the budget of the search's current step, and returns E_TOO_SLOW if the budget is used
 * up. A search without a time limit has no budget, and needs no codec cache here. */
static enum err charge_search_budget(struct log *log, const struct log_search *s, size_t bytes)
{
    if (!s->short_on)
        return E_OK;
    return codec_spend(log->env->config.codecs, bytes);
}

/* Searches the records of `v`, the batch whose header the walk has just passed. If that takes too long for
 * this step, the batch is left to log_search_batch(), and the result is E_TOO_SLOW. A damaged batch is
 * skipped. */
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
        /* The segment's largest timestamp may have come from the damaged batch, so it has to be loaded
         * again. */
        w->s->max_timestamp = INT64_MIN;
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

/* Continues the search in the batch headers of a segment, from the offset s->from on. In the phase
 * SEARCH_LARGEST, it raises s->timestamp to the largest timestamp of a batch. In the phase SEARCH_RECORD, it
 * looks into each batch that reaches s->timestamp. */
static enum err search_headers(struct log *log, struct log_search *s, struct segment *segment)
{
    struct segment_walk w;
    enum err err;

    if (s->phase == SEARCH_RECORD)
        err = segment_walk_time(&w, segment, s->timestamp, s->from, WALK_AHEAD);
    else
        err = segment_walk_to(&w, segment, s->from, WALK_AHEAD);
    if (err)
        return err;
    while (s->found.offset < 0 && !err) {
        struct batch_view v;

        err = segment_walk_head(&w, &v);
        if (err || v.last_offset >= s->up_to)
            break;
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
        err = charge_search_budget(log, s, min(v.len, WALK_AHEAD));
    }
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

/* Continues the search in a segment that ends at the offset `end`. The segment's largest timestamp often
 * makes it needless to read the batch headers. */
static enum err search_segment(struct log *log, struct log_search *s, struct segment *segment, int64_t end)
{
    const bool is_partly_in_range = segment->base < s->from || end > s->up_to;

    if (s->phase == SEARCH_LARGEST &&
        is_partly_in_range) /* its largest timestamp may lie outside the range */
        return search_headers(log, s, segment);

    const enum err err = segment_load_timestamps(segment);
    if (err || segment->size == 0)
        return err;
    if (s->phase == SEARCH_RECORD && segment->max_timestamp >= s->timestamp)
        return search_headers(log, s, segment);
    if (s->phase == SEARCH_LARGEST && segment->max_timestamp > s->timestamp) {
        s->timestamp = segment->max_timestamp;
        s->largest_from = s->from;
    }
    return E_OK;
}

/* Continues the search's current phase in the segments between the offsets s->from and s->up_to. */
static enum err search_segments(struct log *log, struct log_search *s)
{
    enum err err = E_OK;

    s->start = log->start;
    s->from = max(s->from, log->start);
    for (uint32_t i = 0; i < log->segments_n && !err && s->found.offset < 0; i++) {
        struct segment *segment = log->segments[i];
        const int64_t end = log_segment_end(log, i);
        const bool had_timestamps = segment->max_timestamp != INT64_MIN;

        if (end <= s->from || segment->base >= s->up_to)
            continue;
        s->from = max(s->from, segment->base);
        err = search_segment(log, s, segment, end);
        if (err)
            break;
        s->from = end;
        if (!had_timestamps && s->found.offset < 0) /* loading the segment's timestamps was work too */
            err = charge_search_budget(log, s, WALK_AHEAD);
    }
    return err;
}

/* Runs the search until it ends, or has to pause. A search for the largest timestamp has two phases:
 * SEARCH_LARGEST finds that timestamp, and SEARCH_RECORD then finds the first record that has it. Any other
 * search has only the second phase. */
static enum err continue_search(struct log *log, struct log_search *s)
{
    if (s->phase == SEARCH_NEW) {
        s->found = (struct log_at){.offset = -1, .timestamp = -1, .leader_epoch = -1};
        s->phase = s->largest ? SEARCH_LARGEST : SEARCH_RECORD;
        if (s->largest)
            s->timestamp = -1;
        s->from = 0;
        s->damaged = false;
    }
    if (s->phase == SEARCH_LARGEST) {
        const enum err err = search_segments(log, s);

        if (err || s->timestamp < 0)
            return err;
        s->phase = SEARCH_RECORD;
        s->from = s->largest_from;
    }

    const enum err err = search_segments(log, s);
    const bool was_largest_damaged = s->largest && s->found.offset < 0 && s->damaged;
    if (err || !was_largest_damaged)
        return err;
    /* The damage is known now, so a new search skips that batch, and finds the largest timestamp of the
     * others. */
    s->phase = SEARCH_NEW;
    return continue_search(log, s);
}

enum err log_search(struct log *log, struct log_search *s)
{
    ASSERT(!s->batch.file && !s->cold.file);
    if (log_unavailable(log))
        return log_unavailable(log);
    if (s->truncations != log->truncations) /* the batches that were searched so far may be gone */
        s->phase = SEARCH_NEW;
    else if (s->batch_failed)
        log_note_bad_batch(log, &s->batch);
    s->truncations = log->truncations;
    s->batch_failed = false;
    if (s->short_on)
        codec_short_begin(log->env->config.codecs, s->short_on, SEARCH_STEP_BYTES);
    cold_begin(log);

    const enum err err = cold_end(log, continue_search(log, s), &s->cold);
    if (s->short_on)
        codec_short_end(log->env->config.codecs);
    if (err == E_TOO_SLOW)
        return E_PENDING;
    return handle_read_error(log, err, "searching by timestamp");
}
