/* Recovers what was appended since the last checkpoint. No CRC covers a batch's offset and leader epoch, so a
 * batch counts only if it continues the offsets, and its epoch doesn't fall. The log ends at the first one
 * that doesn't count.
 *
 * The epoch of a batch that counts may still be wrong: see rule 8 of log/manifest.h. */
#include "base/cover.h"
#include "log/damage/scan.h"
#include "log/recovery/reader.h"
#include "log/recovery/recovery.h"
#include "log/recovery/torn.h"
#include "log/set_aside.h"

enum { HEADS_AHEAD = 65536 };

/* ---- removing the rest ---- */

/* Other nodes rely on the metadata log, so it may lose only what a crash has torn. */
static enum err check_promise(const struct recovery *r, const struct segment *s, enum tail tail)
{
    const bool was_synced = s->row.end < r->from->synced;
    char *path;

    if (tail == TAIL_CUT_SHORT || (tail == TAIL_HAS_HOLE && !was_synced))
        return was_synced ? E_OFFSET_OUT_OF_RANGE : E_OK;
    path = segment_path(s, SEGMENT_LOG, "");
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

/* Keeps what follows the segment's row; `is_torn`: a crash explains why it is cut off. On a full disk only
 * the last copy of records keeps the log from opening. A single replica commits each append, so after a kill
 * its high watermark was beyond the checkpoint's. */
static enum err set_rest_aside(const struct recovery *r, struct segment *s, bool is_torn)
{
    const bool is_last_copy = !is_torn && !r->from->is_replicated;
    const bool is_committed = is_last_copy && (was_killed(r) || s->row.end < r->from->hw);
    enum err err = segment_set_aside(s, s->row.size, s->row.end, is_committed);

    return err == E_FULL && !is_last_copy ? E_OK : err;
}

/* A follower may crash after it has appended a compacted batch, and before it has written the manifest that
 * the batch needs. */
static bool is_compacted_batch_next(const struct recovery *r, struct segment *s)
{
    struct batch_reader reader;
    struct batch_view v;
    bool is_next;

    if (r->from->past.clean || !r->from->is_replicated || !r->log->config->cleanup_compact ||
        segment_open_reader(s, &reader))
        return false;
    is_next = !batch_reader_head(&reader, s->row.size, &v) && v.base_offset >= s->row.end &&
              batch_shows_gap(&v, s->row.end) && !batch_reader_check_crc(&reader, s->row.size, &v);
    batch_reader_close(&reader);
    return is_next;
}

/* A compressed batch with a damaged length looks cut short too. So a single replica sets even that aside. */
static enum err keep_rest(const struct recovery *r, struct segment *s, enum tail tail, int64_t bytes)
{
    const struct log *log = r->log;
    const bool is_one_append = tail == TAIL_CUT_SHORT && bytes <= log->config->max_message_bytes;
    enum err err = log->is_metadata ? check_promise(r, s, tail) : E_OK;

    if (err)
        return err;
    if ((tail == TAIL_DAMAGED || (tail == TAIL_HAS_HOLE && !has_lost_power(r))) &&
        !is_compacted_batch_next(r, s)) {
        COVER(log_ends_at_a_damaged_batch);
        TRACE(log->env->io, log_tail_damaged, log->name, (long long)s->row.end);
        return set_rest_aside(r, s, false);
    }
    TRACE(log->env->io, log_tail_truncated, log->name, (long long)s->row.end, (long long)bytes);
    if (log->is_metadata || (is_one_append && r->from->is_replicated))
        return E_OK;
    return set_rest_aside(r, s, true);
}

/* Syncs at once, or a power cut could bring the old bytes back after new ones. */
enum err recovery_cut_segment(struct recovery *r, struct segment *s)
{
    const struct log *log = r->log;
    struct file *file;
    enum tail tail;
    int64_t size = 0, used;
    enum err err = segment_file(s, SEGMENT_LOG, &file);

    if (!err)
        err = file_size(file, &size);
    if (size <= s->row.size)
        return err;
    if ((err = tail_find_unused(log, file, s->row.size, size, &used)))
        return err;
    if (used > s->row.size) {
        if (!(err = tail_classify(log->env->heap, file, s->row.size, used, &tail)))
            err = keep_rest(r, s, tail, used - s->row.size);
    } else if (!log->config->preallocate) {
        /* Either `preallocate` was on earlier, or the disk has lost writes. The two look alike, so warn. */
        TRACE(log->env->io, log_tail_truncated, log->name, (long long)s->row.end, (long long)(size - used));
    }
    if (!err)
        err = file_resize(file, s->row.size);
    return err ? err : file_sync(&file, 1);
}

/* The deletion is synced, or another power cut could bring them back when the log has other records at their
 * offsets. */
enum err recovery_drop_segments(struct recovery *r, uint32_t first)
{
    struct log *log = r->log;

    if (first == log->segments_n)
        return E_OK;
    if (log->is_metadata && log->segments[first - 1]->row.end < r->from->synced)
        return E_OFFSET_OUT_OF_RANGE;
    for (; log->segments_n > first; log->segments_n--) {
        struct segment *s = log_active(log);
        const bool is_torn = !was_killed(r) && s->base >= r->from->recovery_point;
        enum err err = log->is_metadata ? E_OK : set_rest_aside(r, s, is_torn);

        TRACE(log->env->io, log_segment_lost, log->name, (long long)s->base);
        if (err || (err = segment_remove_files(s)))
            return err;
        segment_free(s);
    }
    return log_names_sync(log);
}

/* ---- the scan ---- */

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

/* Returns -1 if the segment doesn't begin with its batch. */
static int32_t read_first_epoch(struct segment *s)
{
    struct batch_reader reader;
    struct batch_view v;
    bool has_batch;

    if (segment_open_reader(s, &reader))
        return -1;
    has_batch = !batch_reader_head(&reader, 0, &v) && v.base_offset == s->base;
    batch_reader_close(&reader);
    return has_batch ? v.leader_epoch : -1;
}

/* Only a bad disk has two batches for one offset. The later segments count, unless their older epochs show
 * that they were truncated. */
static bool belongs_to_next_segment(const struct segment *s, const struct batch_view *v)
{
    const struct log *log = s->log;
    struct segment *next = log_segment_at(log, v->base_offset);

    if (next == s || next->base != v->base_offset || log->is_metadata || read_first_epoch(next) < 0)
        return false;
    for (uint32_t i = log_segment_number(log, next); i < log->segments_n; i++)
        if (read_first_epoch(log->segments[i]) >= v->leader_epoch)
            return true;
    return false;
}

static enum err scan_segment(struct segment *s)
{
    struct batch_reader reader;
    struct batch_view v;
    enum err err = segment_open_reader(s, &reader);

    if (err)
        return err;
    while (!(err = batch_reader_head(&reader, s->row.size, &v)) &&
           log_is_continued_by(s->log, s->row.end, &v) && v.last_offset - s->base <= INT32_MAX &&
           !belongs_to_next_segment(s, &v) && !(err = batch_reader_check_crc(&reader, s->row.size, &v)))
        add_batch(s, &v);
    batch_reader_close(&reader);
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
}

enum err recovery_scan_tail(struct recovery *r, uint32_t i)
{
    struct log *log = r->log;

    for (;; i++) {
        struct segment *s = log->segments[i];
        enum err err = listing_has_file(&r->listing, s->base, SEGMENT_LOG) ? E_OK : segment_create_log(s);

        if (err || (err = scan_segment(s)) || (err = recovery_cut_segment(r, s)))
            return err;
        if (i + 1 == log->segments_n || log->segments[i + 1]->base != s->row.end)
            return recovery_drop_segments(r, i + 1);
        log->manifest.dirty = true;
    }
}

/* ---- indexes ---- */

/* Time rows count only before the last index row that does, because indexing goes on from there. */
enum err recovery_count_index_rows(struct segment *s, int64_t limit, uint32_t *index_n, uint32_t *time_n)
{
    struct index_row row, last = {.offset = s->base - 1, .at = 0};
    struct time_row time, before = {.timestamp = -1, .offset = s->base - 1};
    enum err err = index_load_row_counts(s);

    for (*index_n = 0; !err && *index_n < s->index_n; ++*index_n, last = row) {
        err = index_get(s, *index_n, &row);
        if (err || row.offset <= last.offset || row.at <= last.at || row.at >= s->size || row.offset >= limit)
            break;
    }
    for (*time_n = 0; !err && *time_n < s->time_n; ++*time_n, before = time) {
        err = time_get(s, *time_n, &time);
        if (err || time.timestamp <= before.timestamp || time.offset < before.offset ||
            time.offset >= last.offset)
            break;
    }
    return err;
}

/* Opens a walk at the last index row below `from`, and loads the times before it. E_MALFORMED: a row doesn't
 * match its batch. */
static enum err open_walk_below(struct segment *s, int64_t from, struct segment_walk *w)
{
    uint32_t index_n = 0, time_n = 0;
    enum err err = s->no_index ? E_OK : recovery_count_index_rows(s, from, &index_n, &time_n);

    if (!err)
        err = index_keep_rows(s, index_n, time_n);
    if (!err)
        err = segment_walk_row(w, s, INT64_MAX, HEADS_AHEAD);
    if (!err && (err = segment_load_timestamps_below(s, w->at)))
        segment_walk_close(w);
    return err;
}

/* Without a manifest the tail may have damage. This finds it while the old index rows can still lead past
 * it. */
static enum err find_damage_from(struct segment *s, int64_t from)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_row(&w, s, from - 1, HEADS_AHEAD);

    if (err)
        return err;
    while (!err)
        if ((err = segment_walk_batch(&w, &v)) == E_CORRUPT_MESSAGE)
            err = segment_walk_skip_damage(&w);
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

enum err recovery_index_tail(struct segment *s, int64_t from)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = s->unscanned ? find_damage_from(s, from) : E_OK;

    if (!err)
        err = open_walk_below(s, from, &w);
    s->no_index = false;
    s->unsynced |= 1 << SEGMENT_LOG;
    if (err)
        return err == E_MALFORMED ? segment_rebuild_indexes(s) : err;
    while (!err && !(err = segment_walk_head(&w, &v)))
        err = segment_index_batch(s, &v, w.at - (int64_t)v.len);
    segment_walk_close(&w);
    if (err != E_EOF)
        return err;
    return s == log_active(s->log) ? E_OK : segment_finish(s);
}
