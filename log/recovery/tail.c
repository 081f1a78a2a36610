/* Recovers what was appended since the last checkpoint. No CRC covers a batch's offset and leader epoch, so a
 * batch counts only if it continues the offsets, and its epoch doesn't fall. The log ends at the first batch
 * that doesn't count. The bytes from there on, the "rest", are removed, and set aside if they may have
 * records.
 *
 * The epoch of a batch that counts may still be wrong: see rule 8 of log/manifest.h. */
#include "base/check.h"
#include "base/cover.h"
#include "log/damage/scan.h"
#include "log/recovery/reader.h"
#include "log/recovery/recovery.h"
#include "log/recovery/torn.h"
#include "log/set_aside.h"

enum { HEADS_AHEAD = 65536 }; /* the read-ahead of a walk over batch headers */

/* ---- removing the rest ---- */

/* Decides whether the metadata log may lose the rest of the segment `s`. Other nodes rely on that log, so it
 * may lose only unsynced bytes that a crash has torn. Otherwise the result is an error of log_open(). */
static enum err check_metadata_loss(const struct recovery *r, const struct segment *s, enum tail tail)
{
    const bool was_synced = s->row.end < r->from->synced;

    if (tail == TAIL_CUT_SHORT)
        return was_synced ? E_OFFSET_OUT_OF_RANGE : E_OK;
    if (tail == TAIL_HAS_HOLE && !was_synced)
        return E_OK;

    char *path = segment_path(s, SEGMENT_LOG, "");
    TRACE(r->log->env->io, log_batch_damaged, path, (long long)s->row.size, (long long)s->row.end);
    heap_free(r->log->env->heap, path);
    return E_CORRUPT_MESSAGE;
}

static bool was_killed(const struct recovery *r)
{
    return !r->from->past.clean && r->from->past.same_boot;
}

static bool has_lost_power(const struct recovery *r)
{
    return !r->from->past.clean && !r->from->past.same_boot;
}

/* Saves a copy of the bytes after the segment's row (set_aside.h). `is_torn` says that a crash explains why
 * those bytes are cut off. A full disk keeps the log from opening only if the bytes may be the last copy of
 * records. */
static enum err set_rest_aside(const struct recovery *r, struct segment *s, bool is_torn)
{
    const bool is_last_copy = !is_torn && !r->from->is_replicated;
    /* A single replica commits each append, so after a kill its high watermark was beyond the
     * checkpoint's. */
    const bool is_below_hw = was_killed(r) || s->row.end < r->from->hw;
    const enum err err = segment_set_aside(s, s->row.size, s->row.end, is_last_copy && is_below_hw);

    return err == E_FULL && !is_last_copy ? E_OK : err;
}

/* True if the batch after the segment's row is intact, and was refused only for its gap. That is no damage: a
 * follower may crash after it has appended a compacted batch, and before it has written the manifest that the
 * batch needs. */
static bool is_compacted_batch_next(const struct recovery *r, struct segment *s)
{
    const bool may_have_copied_gap =
        !r->from->past.clean && r->from->is_replicated && r->log->config->cleanup_compact;
    struct batch_reader reader;
    struct batch_view v;

    if (!may_have_copied_gap || segment_open_reader(s, &reader))
        return false;

    const bool shows_gap = !batch_reader_head(&reader, s->row.size, &v) && v.base_offset >= s->row.end &&
                           batch_shows_gap(&v, s->row.end);
    const bool is_intact = shows_gap && !batch_reader_check_crc(&reader, s->row.size, &v);
    batch_reader_close(&reader);
    return is_intact;
}

/* Tells the operator about the `bytes` after the segment's row, which are about to be cut off, and sets them
 * aside unless nobody can miss them. `tail` says what those bytes look like. */
static enum err keep_rest(const struct recovery *r, struct segment *s, enum tail tail, int64_t bytes)
{
    const struct log *log = r->log;

    if (log->is_metadata) {
        const enum err err = check_metadata_loss(r, s, tail);

        if (err)
            return err;
    }

    const bool is_hole_from_power_cut = tail == TAIL_HAS_HOLE && has_lost_power(r);
    const bool is_torn = tail == TAIL_CUT_SHORT || is_hole_from_power_cut;
    if (!is_torn && !is_compacted_batch_next(r, s)) {
        COVER(log_ends_at_a_damaged_batch);
        TRACE(log->env->io, log_tail_damaged, log->name, (long long)s->row.end);
        return set_rest_aside(r, s, false);
    }
    TRACE(log->env->io, log_tail_truncated, log->name, (long long)s->row.end, (long long)bytes);
    if (log->is_metadata)
        return E_OK;

    /* One incomplete append is no loss. But a compressed batch with a damaged length looks cut short too, so
     * a single replica sets even that aside. */
    const bool is_one_append = tail == TAIL_CUT_SHORT && bytes <= log->config->max_message_bytes;
    if (is_one_append && r->from->is_replicated)
        return E_OK;
    return set_rest_aside(r, s, true);
}

enum err recovery_cut_segment(struct recovery *r, struct segment *s)
{
    const struct log *log = r->log;
    struct file *file;
    int64_t size = 0;
    enum err err = segment_file(s, SEGMENT_LOG, &file);

    if (!err)
        err = file_size(file, &size);
    if (size <= s->row.size)
        return err;

    int64_t used; /* where the unused space of a preallocated file begins */
    err = tail_find_unused(log, file, s->row.size, size, &used);
    if (err)
        return err;
    if (used > s->row.size) {
        enum tail tail;

        err = tail_classify(log->env->heap, file, s->row.size, used, &tail);
        if (!err)
            err = keep_rest(r, s, tail, used - s->row.size);
    } else if (!log->config->preallocate) {
        /* Only zeros follow. Either `preallocate` was on earlier, or the disk has lost writes. The two look
         * alike, so warn. */
        TRACE(log->env->io, log_tail_truncated, log->name, (long long)s->row.end, (long long)(size - used));
    }
    if (!err)
        err = file_resize(file, s->row.size);
    /* Sync at once, or a power cut could bring the old bytes back behind new ones. */
    return err ? err : file_sync(&file, 1);
}

enum err recovery_drop_segments(struct recovery *r, uint32_t first)
{
    struct log *log = r->log;

    ASSERT(first > 0 && first <= log->segments_n);
    if (first == log->segments_n)
        return E_OK;
    if (log->is_metadata && log->segments[first - 1]->row.end < r->from->synced)
        return E_OFFSET_OUT_OF_RANGE;
    for (; log->segments_n > first; log->segments_n--) {
        struct segment *s = log_active(log);
        /* A kill leaves no gap before a segment, and a power cut leaves none before the recovery point. */
        const bool is_torn = !was_killed(r) && s->base >= r->from->recovery_point;
        enum err err = E_OK;

        if (!log->is_metadata)
            err = set_rest_aside(r, s, is_torn);
        TRACE(log->env->io, log_segment_lost, log->name, (long long)s->base);
        if (!err)
            err = segment_remove_files(s);
        if (err)
            return err;
        segment_free(s);
    }
    /* Without this sync, another power cut could bring the segments back when the log has other records at
     * their offsets. */
    return log_names_sync(log);
}

/* ---- the scan ---- */

/* Adds a batch that counts to its segment's row, to the log's leader epochs, and to the recovered tail. */
static void add_batch(struct segment *s, const struct batch_view *v)
{
    struct log *log = s->log;
    const bool begins_epoch =
        v->leader_epoch >= 0 && epochs_assign(&log->epochs, v->leader_epoch, v->base_offset);

    segment_extend_row(s, v);
    log->manifest.dirty |= begins_epoch;
    if (log->opening->is_replicated)
        log->manifest.recovered_tail = range_span(log->manifest.recovered_tail,
                                                  (struct offset_range){v->base_offset, v->last_offset + 1});
    log->env->counters.recovered_bytes += v->len;
}

/* Returns the leader epoch of the segment's first batch, or -1 if the file doesn't begin with a batch at the
 * segment's base offset. */
static int32_t read_first_epoch(struct segment *s)
{
    struct batch_reader reader;
    struct batch_view v;

    if (segment_open_reader(s, &reader))
        return -1;

    const bool has_batch = !batch_reader_head(&reader, 0, &v) && v.base_offset == s->base;
    batch_reader_close(&reader);
    return has_batch ? v.leader_epoch : -1;
}

/* True if `v`, a batch in the segment `s`, has to give way to a later segment that begins at the same offset.
 * Only a bad disk has two batches for one offset. The later segments count, unless all of them begin with
 * older epochs than `v`, which shows that they were truncated. */
static bool belongs_to_next_segment(const struct segment *s, const struct batch_view *v)
{
    const struct log *log = s->log;
    struct segment *next = log_segment_at(log, v->base_offset);
    const bool has_rival = next != s && next->base == v->base_offset;

    if (!has_rival || log->is_metadata || read_first_epoch(next) < 0)
        return false;
    for (uint32_t i = log_segment_number(log, next); i < log->segments_n; i++)
        if (read_first_epoch(log->segments[i]) >= v->leader_epoch)
            return true;
    return false;
}

/* True if the header `v` continues the row of the segment `s`. */
static bool continues_segment(const struct segment *s, const struct batch_view *v)
{
    return log_is_continued_by(s->log, s->row.end, v) && v->last_offset - s->base <= INT32_MAX &&
           !belongs_to_next_segment(s, v);
}

/* Extends the segment's row up to the first batch that doesn't count. */
static enum err scan_segment(struct segment *s)
{
    struct batch_reader reader;
    enum err err = segment_open_reader(s, &reader);

    if (err)
        return err;
    while (!err) {
        struct batch_view v;

        err = batch_reader_head(&reader, s->row.size, &v);
        if (err || !continues_segment(s, &v))
            break;
        err = batch_reader_check_crc(&reader, s->row.size, &v);
        if (!err)
            add_batch(s, &v);
    }
    batch_reader_close(&reader);
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
}

enum err recovery_scan_tail(struct recovery *r, uint32_t i)
{
    struct log *log = r->log;

    for (;; i++) {
        struct segment *s = log->segments[i];
        enum err err = E_OK;

        if (!listing_has_file(&r->listing, s->base, SEGMENT_LOG))
            err = segment_create_log(s);
        if (!err)
            err = scan_segment(s);
        if (!err)
            err = recovery_cut_segment(r, s);
        if (err)
            return err;

        const bool is_continued = i + 1 < log->segments_n && log->segments[i + 1]->base == s->row.end;
        if (!is_continued)
            return recovery_drop_segments(r, i + 1);
        log->manifest.dirty = true; /* the manifest doesn't have the next segment yet */
    }
}

/* ---- indexes ---- */

/* Counts the leading rows of .index that rise, point into the segment, and lie before the offset `limit`.
 * *last is set to the last of those rows. */
static enum err count_offset_rows(struct segment *s, int64_t limit, uint32_t *n, struct index_row *last)
{
    for (*n = 0; *n < s->index_n; ++*n) {
        struct index_row row;
        const enum err err = index_get(s, *n, &row);

        if (err)
            return err;

        const bool rises = row.offset > last->offset && row.at > last->at;
        if (!rises || row.at >= s->size || row.offset >= limit)
            break;
        *last = row;
    }
    return E_OK;
}

/* Counts the leading rows of .timeindex that rise, and lie before the offset `limit`. */
static enum err count_time_rows(struct segment *s, int64_t limit, uint32_t *n)
{
    struct time_row last = {.timestamp = -1, .offset = s->base - 1};

    for (*n = 0; *n < s->time_n; ++*n) {
        struct time_row row;
        const enum err err = time_get(s, *n, &row);

        if (err)
            return err;

        const bool rises = row.timestamp > last.timestamp && row.offset >= last.offset;
        if (!rises || row.offset >= limit)
            break;
        last = row;
    }
    return E_OK;
}

enum err recovery_count_index_rows(struct segment *s, int64_t limit, uint32_t *index_n, uint32_t *time_n)
{
    struct index_row last = {.offset = s->base - 1, .at = 0};
    enum err err = index_load_row_counts(s);

    *index_n = *time_n = 0;
    if (!err)
        err = count_offset_rows(s, limit, index_n, &last);
    /* Time rows count only before the last usable row of .index, because indexing goes on from there. */
    return err ? err : count_time_rows(s, last.offset, time_n);
}

/* Removes the index rows from the offset `from` on, opens the walk `w` at the last row that stays, and loads
 * the timestamps of the batches before that row. Returns E_MALFORMED if a row doesn't match its batch. */
static enum err open_walk_below(struct segment *s, int64_t from, struct segment_walk *w)
{
    uint32_t index_n = 0;
    uint32_t time_n = 0;
    enum err err = E_OK;

    if (!s->no_index)
        err = recovery_count_index_rows(s, from, &index_n, &time_n);
    if (!err)
        err = index_keep_rows(s, index_n, time_n);
    if (!err)
        err = segment_walk_row(w, s, INT64_MAX, HEADS_AHEAD);
    if (err)
        return err;
    err = segment_load_timestamps_below(s, w->at);
    if (err)
        segment_walk_close(w);
    return err;
}

/* Records the damage in the segment from the offset `from` on. Without a manifest, the log may have kept
 * damage after its recovery point. That damage has to be found now, while the old index rows can still lead
 * past it. */
static enum err find_damage_from(struct segment *s, int64_t from)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_row(&w, s, from - 1, HEADS_AHEAD);

    if (err)
        return err;
    while (!err) {
        err = segment_walk_batch(&w, &v);
        if (err == E_CORRUPT_MESSAGE)
            err = segment_walk_skip_damage(&w);
    }
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

enum err recovery_index_tail(struct segment *s, int64_t from)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = E_OK;

    if (s->unscanned)
        err = find_damage_from(s, from);
    if (!err)
        err = open_walk_below(s, from, &w);
    s->no_index = false;
    s->unsynced |= 1 << SEGMENT_LOG; /* after a kill, the last batches may be only in the page cache */
    if (err == E_MALFORMED)          /* even the synced index rows are wrong */
        return segment_rebuild_indexes(s);
    if (err)
        return err;
    while (!err) {
        err = segment_walk_head(&w, &v);
        if (!err)
            err = segment_index_batch(s, &v, w.at - (int64_t)v.len);
    }
    segment_walk_close(&w);
    if (err != E_EOF)
        return err;
    if (s == log_active(s->log))
        return E_OK;
    return segment_finish(s);
}
