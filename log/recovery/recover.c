/* Opens a log from its files. How the last process ended decides what is scanned:
 *
 *     clean stop    nothing. The end of the log is found from the last index row on. It is never before the
 *                   recovery point
 *     same boot     the process died, but the page cache outlived it: all from the last index row or from the
 *                   recovery point on, whichever is earlier
 *     power cut     all from the recovery point on. What lies before it, indexes included, was synced
 *
 * Scanning checks that each batch is complete, that its CRC is right, and that offsets rise. A batch that a crash
 * left incomplete ends the log (torn.h). Nothing after it, even in later segments, was reported as synced. Any other
 * invalid batch was damaged on the disk. It stays as it is and is skipped (damage.h), and new records go into a
 * new segment. missing.h finds what the files have lost.
 *
 * Index rows from the beginning of the scan on are dropped first, and the scan makes them again. Producers come
 * from the newest snapshot and the headers of the batches after it. Epochs come from their file and the scan (recover_epochs.c).
 * Recovery may be repeated, so a crash during recovery does no harm. */
#include "base/check.h"
#include "log/aborted.h"
#include "log/clean/swap.h"
#include "log/damage/damage.h"
#include "log/damage/missing.h"
#include "log/log_internal.h"
#include "log/recovery/torn.h"
#include "log/snapshot_files.h"

enum { SCAN_AHEAD = 262144, HEADS_AHEAD = 65536 };

/* ---- indexes ---- */

/* Counts the index rows that can be kept: the leading rows that increase, point into the file and have offsets below `limit`. Also counts
 * the leading time rows before the last of those, which the scan won't recreate. */
static enum err count_valid_rows(struct segment *s, int64_t limit, uint32_t *index_n, uint32_t *time_n)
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

/* Begins a scan at the last index row below `from`, and loads the times before it. If a row doesn't match its batch,
 * both indexes are cleared and the scan begins at the segment's start. */
static enum err begin_segment_scan(struct segment *s, int64_t from, struct segment_walk *w)
{
    bool keep = !s->no_index && from > s->base;
    uint32_t index_n, time_n;
    enum err err = keep ? count_valid_rows(s, from, &index_n, &time_n) : E_MALFORMED;

    if (!err)
        err = index_keep_rows(s, index_n, time_n);
    if (!err)
        err = segment_walk_row(w, s, INT64_MAX, SCAN_AHEAD);
    if (!err) {
        err = segment_load_timestamps_below(s, w->at);
        if (err)
            segment_walk_close(w);
    }
    if (err != E_MALFORMED)
        return err;
    if (keep)
        TRACE(s->log->env->io, log_index_rebuilt, s->log->name, (long long)s->base);
    s->max_timestamp = -1;
    s->max_timestamp_offset = s->base;
    err = index_keep_rows(s, 0, 0);
    return err ? err : segment_walk_open(w, s, SCAN_AHEAD);
}

/* ---- the scan ---- */

/* The offset that the log must reach because other nodes rely on it; 0: no such requirement. */
static int64_t min_end_offset(const struct log *log)
{
    return log->opening && log->opening->promised ? log->opening->synced : 0;
}

/* False if a crash can't have left the batch at w->at incomplete: it was synced, or is known to be damaged, or a killed process had gone on to
 * the next segment. */
static bool may_be_torn(const struct segment_walk *w)
{
    const struct log *log = w->s->log;
    const struct log_start *from = log->opening;

    if (!from || from->past.clean || w->s->rebuilding)
        return false;
    return log->promised || (w->next >= from->recovery_point && !ranges_contain(log_damage(log), w->next) &&
                             (!from->past.same_boot || w->s == log_active(log)));
}

static enum err check_torn(const struct segment_walk *w, bool *torn)
{
    const struct log *log = w->s->log;
    const bool was_synced = w->next < min_end_offset(log);
    const struct tail tail = {.file = w->file,
                              .at = w->at,
                              .size = w->s->size,
                              .next = w->next,
                              .may_have_holes = !was_synced && (!log->opening->past.same_boot ||
                                                                log->config->preallocate || log->promised)};

    return tail_check_torn(log->env->heap, &tail, torn);
}

/* Handles an invalid batch. If a crash left it incomplete, the log ends there. A damaged batch is skipped, or the log isn't opened if other
 * nodes rely on it. */
static enum err handle_invalid_batch(struct segment_walk *w, bool *torn)
{
    struct segment *s = w->s;
    const struct log *log = s->log;
    const struct log_start *from = log->opening;
    char *path;
    enum err err = may_be_torn(w) ? check_torn(w, torn) : E_OK;

    if (!err && *torn && w->next < min_end_offset(log))
        return E_OFFSET_OUT_OF_RANGE;
    if (err || *torn)
        return err;
    if (!from || !log->promised)
        return segment_walk_skip_damage(w);
    path = segment_path(s, SEGMENT_LOG, "");
    TRACE(log->env->io, log_batch_damaged, path, (long long)w->at, (long long)w->next);
    heap_free(log->env->heap, path);
    return E_CORRUPT_MESSAGE;
}

/* *good: the end of the valid batches in the segment; *next: the offset after them. */
static enum err validate_and_index_batches(struct segment_walk *w, int64_t *good, int64_t *next)
{
    struct segment *s = w->s;
    int64_t began = w->at;
    struct batch_view v;
    bool torn = false;
    enum err err = E_OK;

    while (!err && !torn && w->at < s->size) {
        err = segment_walk_batch(w, &v);
        if (err == E_CORRUPT_MESSAGE) {
            err = handle_invalid_batch(w, &torn);
        } else if (!err) {
            err = segment_index_batch(s, &v, w->at - (int64_t)v.len);
            if (!err && !s->rebuilding)
                err = log_record_epoch(s->log, &v, NULL);
        }
    }
    *good = w->at;
    *next = w->next;
    s->log->env->counters.recovered_bytes += (uint64_t)(w->at - began);
    return err;
}

/* Truncates an incomplete append. Syncs at once, because the next append may roll the segment, and later syncs would then skip it. */
static enum err truncate_torn_tail(struct segment *s, int64_t good, int64_t next)
{
    struct file *file;
    enum err err;

    if (good == s->size)
        return E_OK;
    TRACE(s->log->env->io, log_tail_truncated, s->log->name, (long long)next, (long long)(s->size - good));
    err = segment_file(s, SEGMENT_LOG, &file);
    if (!err)
        err = file_resize(file, good);
    if (!err)
        err = file_sync(&file, 1);
    s->size = good;
    return err;
}

/* Validates and indexes a segment from offset `from` on. *next is its end offset; *whole is false if a torn tail was truncated. */
static enum err recover_segment(struct segment *s, int64_t from, int64_t *next, bool *whole)
{
    struct segment_walk w;
    int64_t good;
    enum err err = begin_segment_scan(s, from, &w);

    if (err)
        return err;
    err = validate_and_index_batches(&w, &good, next);
    segment_walk_close(&w);
    *whole = good == s->size;
    if (!err)
        err = truncate_torn_tail(s, good, *next);
    s->last_end = s->size > 0 ? *next : s->base;
    s->unsynced |= 1 << SEGMENT_LOG | 1 << SEGMENT_INDEX | 1 << SEGMENT_TIME;
    if (s->aborted_n > 0)
        s->unsynced |= 1 << SEGMENT_ABORTED;
    return err;
}

/* Rebuilds both indexes. The new files replace the old ones when they are on disk, because no later sync includes an
 * old segment. */
static enum err rebuild_indexes(struct segment *s)
{
    uint8_t unsynced = s->unsynced & (1 << SEGMENT_LOG | 1 << SEGMENT_ABORTED);
    int64_t next;
    bool whole;
    enum err err;

    TRACE(s->log->env->io, log_index_rebuilt, s->log->name, (long long)s->base);
    segment_indexes_close(s);
    s->rebuilding = true;
    err = recover_segment(s, s->base, &next, &whole);
    if (!err)
        err = segment_finish(s);
    if (!err)
        err = segment_indexes_install(s);
    s->unsynced = unsynced;
    s->no_index = false;
    return err;
}

enum err segment_rebuild_indexes(struct segment *s)
{
    enum err err;

    if (cold_is_active(s))
        return s->rebuilt ? E_OK : cold_defer_reindex(s, REINDEX_INDEXES);
    s->rebuilt = true;
    err = rebuild_indexes(s);
    if (err) { /* keep the old indexes */
        segment_indexes_close(s);
        s->rebuilding = false;
        s->max_timestamp = INT64_MIN;
    }
    return err;
}

/* Deletes the segments from number i on, which lie after the log's end. The deletion is synced, or another power cut could bring them back
 * when the log has other records at their offsets. */
static enum err delete_segments_from(struct log *log, uint32_t i)
{
    enum err err =
        i < log->segments_n && log->segments[i]->base < min_end_offset(log) ? E_OFFSET_OUT_OF_RANGE : E_OK;

    while (log->segments_n > i && !err) {
        struct segment *s = log->segments[log->segments_n - 1];

        TRACE(log->env->io, log_segment_lost, log->name, (long long)s->base);
        for (int kind = SEGMENT_FILES;
             kind-- > 0 &&
             !err;) { /* Delete the .log last: an index without a .log is reported as a lost segment. */
            char *path = segment_path(s, (enum segment_file)kind, "");

            segment_files_close(s);
            err = path_remove(log->env->io, path);
            if (err == E_NOENT)
                err = E_OK;
            heap_free(log->env->heap, path);
        }
        segment_free(s);
        log->segments_n--;
    }
    return err ? err : log_names_sync(log);
}

/* True if the power cut has lost the records from `next` on, and has kept segment i after them. Any other gap is damage, or no loss. */
static bool follows_unsynced_gap(const struct log *log, uint32_t i, int64_t next)
{
    const struct log_start *from = log->opening;

    if (from->foreign && log->config->cleanup_compact) /* Kafka compacts beyond its recovery point */
        return false;
    return !from->past.same_boot && next < log_batches_end(log, i - 1) &&
           (next >= from->recovery_point || log->promised) && !ranges_contain(log_damage(log), next);
}

static enum err recover_segments_from(struct log *log, int64_t from)
{
    struct segment *first = log_segment_at(log, from);
    uint32_t i = log_segment_number(log, first);
    int64_t next = first->base;
    enum err err = E_OK;

    for (; i < log->segments_n && !err; i++) {
        struct segment *s = log->segments[i];
        bool whole = true;

        if (s != first && (s->base < next || follows_unsynced_gap(log, i, next)))
            break;
        next = s->base;
        err = recover_segment(s, from, &next, &whole);
        if (!err && i + 1 < log->segments_n)
            err = whole ? segment_finish(s) : delete_segments_from(log, i + 1);
    }
    if (!err && i < log->segments_n)
        err = delete_segments_from(log, i);
    log->end =
        next > log->segments[log->segments_n - 1]->base ? next : log->segments[log->segments_n - 1]->base;
    log->names_dirty = true;
    log->parent_dirty = true;
    TRACE(log->env->io, log_recovered, log->name, (long long)from, (long long)log->end);
    return err;
}

/* Returns the offset of the last valid index row. After a process crash, the scan may begin there. */
static int64_t last_indexed_offset(struct segment *s)
{
    struct index_row row;
    uint32_t index_n, time_n;

    if (s->no_index || count_valid_rows(s, INT64_MAX, &index_n, &time_n) || index_n == 0 ||
        index_get(s, index_n - 1, &row))
        return s->base;
    return row.offset;
}

/* ---- producers ---- */

enum err log_visit_headers(struct log *log, int64_t from,
                           bool (*needs_batch)(const struct log *log, const struct batch_view *v),
                           log_batch_fn each, void *arg)
{
    struct segment *s = log_segment_at(log, from);
    enum err err = E_OK;

    for (uint32_t i = s ? log_segment_number(log, s) : 0; i < log->segments_n && !err; i++) {
        struct segment_walk w;
        struct batch_view v;

        err = segment_walk_to(&w, log->segments[i], from, HEADS_AHEAD);
        if (err)
            return err;
        while (!err && !(err = segment_walk_head(&w, &v))) {
            if (v.last_offset < from)
                continue;
            if (v.attributes & BATCH_CONTROL || (needs_batch && needs_batch(log, &v))) {
                segment_walk_back(&w, &v);
                err = segment_walk_batch(&w, &v);
                if (err == E_CORRUPT_MESSAGE && !(err = segment_walk_skip_damage(&w)))
                    continue;
                if (err)
                    break;
            }
            err = each(log, &v, arg);
        }
        segment_walk_close(&w);
        err = err == E_EOF ? E_OK : err;
    }
    return err;
}

/* True unless the batch just continues its producer's sequence. A damaged header could fence a producer, or begin a transaction that never
 * ends. So it isn't believed without its CRC. */
static bool needs_crc_check(const struct log *log, const struct batch_view *v)
{
    const struct producer *p = v->producer_id >= 0 ? producers_get(&log->producers, v->producer_id) : NULL;

    if (!p)
        return v->producer_id >= 0;
    return p->epoch != v->producer_epoch ||
           producer_sequence_add(producer_last_sequence(p), 1) != v->base_sequence ||
           (p->txn_first >= 0) != ((v->attributes & BATCH_TRANSACTIONAL) != 0);
}

/* Applies a batch to the producer state. Rewrites the .txnindex row of an abort marker at or after the offset *arg. */
static enum err replay_producer_batch(struct log *log, const struct batch_view *v, void *arg)
{
    const int64_t *rewrite_from = arg;
    struct producer_batch b;
    struct aborted a;
    enum err err = E_OK;

    if (v->producer_id < 0)
        return E_OK;
    producer_batch_from_view(v, &b);
    if (b.last_offset >= *rewrite_from && producers_describe_abort(&log->producers, &b, &a))
        err = aborted_add(log_segment_at(log, b.last_offset), &a);
    producers_apply(&log->producers, &b);
    return err;
}

struct replay {
    int64_t rewrite_from;
    int64_t snapshot; /* the newest one that there is */
};

/* Writes the snapshots at the segments' bases again, as the rolls did. Without them a lost first segment would look like the work of
 * retention (missing.h). `producers.snapshot` goes on to name the one that was loaded. */
static enum err replay_and_snapshot(struct log *log, const struct batch_view *v, void *arg)
{
    struct replay *r = arg;
    int64_t base = log_segment_at(log, v->last_offset)->base;
    enum err err = E_OK;

    if (base > r->snapshot) {
        char *path = log_path(log);
        struct producers at_base;

        producers_advance(&log->producers, base);
        at_base = log->producers;
        err = snapshot_write(&at_base, log->env->io, path);
        heap_free(log->env->heap, path);
        r->snapshot = base;
    }
    return err && err != E_FULL ? err : replay_producer_batch(log, v, &r->rewrite_from);
}

/* Finds the last marker before the snapshot's offset, and stores it in *arg. */
static enum err record_last_marker(struct log *log, const struct batch_view *v, void *arg)
{
    int64_t *last = arg;

    if (v->producer_id >= 0 && v->attributes & BATCH_CONTROL && v->last_offset < log->producers.snapshot)
        *last = v->last_offset;
    return E_OK;
}

/* A snapshot has no first offset of a transaction that has ended. If its marker may not be replicated yet,
 * the whole log counts as unstable until the high watermark passes the marker, which is soon. */
static enum err find_unreplicated_markers(struct log *log, int64_t hw)
{
    const struct producers *p = &log->producers;
    int64_t last = -1;
    bool markers = false;
    enum err err;

    for (uint32_t i = 0; i < p->n && !markers; i++)
        markers = p->rows[i].coordinator_epoch >= 0;
    if (!markers || p->snapshot <= hw)
        return E_OK;
    err = log_visit_headers(log, hw > log->start ? hw : log->start, NULL, record_last_marker, &last);
    if (last >= 0)
        producers_unstable_put(&log->producers, log->start, last);
    return err;
}

/* Restores the unreplicated markers after a truncation. A truncated marker may have stood for earlier ones too (find_unreplicated_markers()), so
 * the log's last offset takes its place. */
static void restore_unreplicated_markers(struct log *log, const struct unstable *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (v[i].marker >= 0 && v[i].first < log->end)
            producers_unstable_put(&log->producers, v[i].first,
                                   v[i].marker < log->end ? v[i].marker : log->end - 1);
}

static enum err aborted_truncate_from(struct log *log, int64_t rewrite_from)
{
    struct segment *s = log_segment_at(log, rewrite_from);
    enum err err = E_OK;

    for (uint32_t i = s ? log_segment_number(log, s) : 0; i < log->segments_n && !err; i++)
        err = aborted_truncate(log->segments[i], rewrite_from);
    return err;
}

enum err log_producers_rebuild(struct log *log, int64_t rewrite_from)
{
    const struct log_start *from = log->opening;
    struct producers *p = &log->producers;
    struct slice kept =
        heap_copy(log->env->heap, slice_of(p->unstable + p->unstable_from,
                                           (p->unstable_n - p->unstable_from) * sizeof(*p->unstable)));
    char *path = log_path(log);
    bool no_producers;
    enum err err =
        snapshot_reload(p, log->env->io, path, log->start, rewrite_from < log->end ? rewrite_from : log->end,
                        io_wall_ms(log->env->io), log->env->config.producer_expiration_ms);

    heap_free(log->env->heap, path);
    if (!err)
        err = aborted_truncate_from(log, rewrite_from);
    if (from && from->past.clean)
        p->snapshot_dirty = false;
    no_producers = from && from->past.clean && p->snapshot == 0 && rewrite_from >= log->end;
    if (!err && p->end < log->end && !no_producers)
        err = log_visit_headers(log, p->end, needs_crc_check, replay_and_snapshot,
                                &(struct replay){rewrite_from, p->end});
    if (!err && from)
        err = find_unreplicated_markers(log, from->hw);
    restore_unreplicated_markers(log, (const void *)kept.p, (uint32_t)(kept.len / sizeof(struct unstable)));
    heap_free(log->env->heap, kept.p);
    if (!err)
        producers_advance(p, log->end);
    log->producers_missed = log_damage(log)->n > 0;
    return err;
}

/* A rebuild that fails halfway has lost rows, and consumers would read aborted records. So any error fails the directory. */
enum err log_rebuild_aborted(struct segment *s)
{
    struct log *log = s->log;
    enum err err;

    if (cold_is_active(s))
        return cold_defer_reindex(s, REINDEX_ABORTED);
    if (log->is_view) { /* the task ends, and leaves this to log_reindex() */
        s->to_reindex |= REINDEX_ABORTED;
        return E_CANCELED;
    }
    TRACE(log->env->io, log_aborted_rebuilt, log->name, (long long)s->base);
    err = log_producers_rebuild(log, s->base);
    if (err)
        log_dir_fail(log->env, log->dir, err, "rebuilding the index of aborted transactions");
    return err;
}

/* ---- the recovery as a whole ---- */

/* Kafka extends an index to segment.index.bytes while it appends to the segment or recovers it. */
static enum err check_left_open_by_kafka(struct segment *s, bool *is_open)
{
    const struct log *log = s->log;
    struct index_row last;
    enum err err = s->no_index ? E_OK : index_load_row_counts(s);

    if (err || s->no_index || s->index_n == 0 ||
        (!log->opening->foreign && s->index_n != (uint32_t)log->config->segment_index_bytes / INDEX_ROW))
        return err;
    err = index_get(s, s->index_n - 1, &last);
    *is_open |= !err && last.at == 0;
    return err;
}

/* Kafka may have been killed before it wrote any checkpoint, and then only its open indexes show that it has run. The whole segment of its
 * recovery point is scanned: Kafka may have truncated that segment, or emptied its .txnindex, without lowering the point. */
static enum err detect_killed_kafka(struct log *log)
{
    struct log_start *from = log->opening;
    struct segment *s = log_segment_at(log, from->recovery_point);
    bool is_open = false;
    enum err err;

    if (from->past.clean || log->promised || log->segments_n == 0)
        return E_OK;
    err = check_left_open_by_kafka(log_active(log), &is_open);
    if (!err && s)
        err = check_left_open_by_kafka(s, &is_open);
    from->foreign |= is_open;
    if (err || !is_open || !s || s->base == from->recovery_point)
        return err;
    from->recovery_point = s->base;
    return log_limit_before_removal(log, s->base); /* the scan trims the indexes */
}

static enum err rebuild_missing_indexes(struct log *log, uint32_t n)
{
    enum err err = E_OK;

    for (uint32_t i = 0; i < n && !err; i++)
        if (log->segments[i]->no_index)
            err = rebuild_indexes(log->segments[i]);
    return err;
}

/* A failed write or a preallocation is cut off without a sync. If the segment was then rolled exactly at the recovery point, a power cut may
 * have brought those bytes back, and the scan doesn't see them. They follow the segment's last offset, so no record is lost with them. */
static enum err trim_segment_ending_at(struct log *log, int64_t point)
{
    struct segment *s = log_segment_at(log, point - 1);
    struct segment_walk w;
    struct batch_view v;
    enum err err = E_MALFORMED;

    if (!s || log_segment_at(log, point)->base != point)
        return E_OK;
    s->unsynced |= 1 << SEGMENT_LOG; /* after a process crash, the cut may be in the page cache only */
    if (!s->no_index)
        err = segment_walk_row(&w, s, INT64_MAX, HEADS_AHEAD);
    if (err == E_MALFORMED)
        err = segment_walk_open(&w, s, SCAN_AHEAD);
    if (err)
        return err;
    while (!err && w.next < point)
        err = segment_walk_batch(&w, &v);
    segment_walk_close(&w);
    if (err)
        return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
    return truncate_torn_tail(s, w.at, point);
}

static enum err segments_recover(struct log *log, const struct log_start *from)
{
    struct segment *active = log_active(log);
    int64_t point = from->recovery_point;
    enum err err;

    if (from->past.clean) {
        err = rebuild_missing_indexes(log, log->segments_n);
        if (!err)
            err = segment_find_end(active, &active->last_end);
        log->end = log->synced = log->recovered = active->last_end;
        active->finished = true;
        return err;
    }
    if (point < log->segments[0]->base)
        point = log->segments[0]->base;
    if (from->past.same_boot && last_indexed_offset(active) < point)
        point = last_indexed_offset(active);
    err = trim_segment_ending_at(log, from->recovery_point);
    if (!err)
        err = rebuild_missing_indexes(log, log_segment_number(log, log_segment_at(log, point)));
    if (!err)
        err = recover_segments_from(log, point);
    log->recovered = from->recovery_point < log->end ? from->recovery_point : log->end;
    if (log->recovered < 0)
        log->recovered = 0;
    log->synced = log->recovered;
    log->first_name_unsynced = log->segments_n == 1 && log->recovered <= log->segments[0]->base;
    return err;
}

/* Rolls a new segment if the active one is damaged or lacks its end, so that new records never follow damage in the same file. */
static enum err roll_if_damaged(struct log *log)
{
    const struct segment *s = log_active(log);

    return s && !s->damage && s->last_end == log->end ? E_OK : log_roll_durably(log);
}

/* Returns the base offset of the first segment without indexes. After a crash the active one doesn't count: it may not have had any yet. */
static int64_t first_unindexed_offset(const struct log *log, const struct log_start *from)
{
    for (uint32_t i = 0; i + !from->past.clean < log->segments_n; i++)
        if (log->segments[i]->no_index)
            return log->segments[i]->base;
    return INT64_MAX;
}

/* Finds the offset from which .txnindex rows may be missing or wrong. After a crash that is the recovery
 * point, because an earlier recovery may have been interrupted. */
static enum err find_suspect_aborted(struct log *log, const struct log_start *from, int64_t *rewrite_from)
{
    int64_t trusted_end = from->past.clean ? log->end : log->recovered;
    enum err err = E_OK;

    *rewrite_from = *rewrite_from < trusted_end ? *rewrite_from : trusted_end;
    for (uint32_t i = 0; i < log->segments_n && log->segments[i]->base < *rewrite_from && !err; i++) {
        err =
            aborted_check(log->segments[i], i + 1 < log->segments_n ? log->segments[i + 1]->base : INT64_MAX);
        if (err != E_MALFORMED)
            continue;
        *rewrite_from = log->segments[i]->base;
        TRACE(log->env->io, log_aborted_rebuilt, log->name, (long long)*rewrite_from);
        err = E_OK;
    }
    return err;
}

/* Syncs rows of .txnindex that were written again before the recovery point, because later syncs begin there. */
static enum err sync_rewritten_txn_indexes(struct log *log)
{
    enum err err = E_OK;

    for (uint32_t i = 0; i < log->segments_n && log->segments[i]->base < log->recovered && !err; i++) {
        struct segment *s = log->segments[i];
        struct file *file;

        if (!(s->unsynced & 1 << SEGMENT_ABORTED))
            continue;
        err = segment_file(s, SEGMENT_ABORTED, &file);
        if (!err)
            err = file_sync(&file, 1);
        if (!err)
            err = log_names_sync(log);
    }
    return err;
}

/* A rebuild that fails halfway has lost rows, so any error fails the directory. The next start repeats it. */
enum err log_reindex_repaired(struct log *log)
{
    int64_t from = log_damage_state(log)->reindex_from;
    enum err err = from < log->end ? log_producers_rebuild(log, from) : E_OK;

    if (!err && from < log->end)
        err = sync_rewritten_txn_indexes(log);
    if (err)
        log_dir_fail(log->env, log->dir, err, "rebuilding the index of aborted transactions");
    if (!err)
        err = log_sync(&log, 1, LOG_SYNC_ALL);
    if (!err && from < INT64_MAX)
        log_damage_edit(log)->reindex_from = INT64_MAX;
    return err;
}

/* Sets the log's start and end. Offsets that are lost at the end aren't used again. */
static void offsets_recover(struct log *log, int64_t known_end)
{
    int64_t first;

    log->end = log->end > known_end ? log->end : known_end;
    first = log->segments_n > 0 ? log->segments[0]->base : log->end;
    log->start = log->start > first ? log->start : first;
    if (log->start > log->end)
        log->start = log->end;
    log_damage_trim(log);
}

/* A full disk doesn't prevent the load. The signs of a loss stay then. */
static enum err save_damage(struct log *log, const char *path, const struct log_listing *listing)
{
    enum err err = log_damage_save(log);

    if (!err)
        err = log_remove_lost_indexes(log, path, listing);
    return err == E_FULL ? E_OK : err;
}

/* Recovers the leader epochs and the producer state. `rewrite_from` is the first offset whose indexes were missing. */
static enum err state_recover(struct log *log, const struct log_start *from, const char *path,
                              int64_t rewrite_from)
{
    enum err err = log_recover_epochs(log, path);

    if (!err)
        err = find_suspect_aborted(log, from, &rewrite_from);
    if (!err)
        err = log_producers_rebuild(log, rewrite_from);
    return err ? err : sync_rewritten_txn_indexes(log);
}

static enum err recover_listed_files(struct log *log, const char *path, const struct log_listing *listing)
{
    const struct log_start *from = log->opening;
    int64_t known_end, rewrite_from = first_unindexed_offset(log, from);
    enum err err;

    log->start = from->start > 0 ? from->start : 0;
    err = log_find_missing_files(log, listing, &known_end);
    if (log->segments_n == 0)
        log->end = 0;
    else if (!err)
        err = segments_recover(log, from);
    if (!err && log->dir_exists && log->end < min_end_offset(log))
        err = E_OFFSET_OUT_OF_RANGE;
    if (err)
        return err;
    offsets_recover(log, known_end);
    if (log->segments_n == 0 && log->end == 0)
        return E_OK;
    err = log->dir_exists ? log_check_segment_ends(log, listing) : log_create_dir(log);
    if (!err)
        err = state_recover(log, from, path, rewrite_from);
    for (uint32_t i = 0; i < log->segments_n && !err; i++)
        err = segment_read_row(log->segments[i]);
    if (!err)
        err = save_damage(log, path, listing);
    if (!err)
        err = roll_if_damaged(log);
    if (!err && log_damage_state(log)->reindex_from < INT64_MAX)
        err = log_reindex_repaired(log);
    return err ? err : segment_load_for_appends(log_active(log));
}

enum err log_recover(struct log *log, const struct log_start *from, enum err (*verify)(struct log *log))
{
    char *path = log_path(log);
    struct log_listing listing = {0};
    enum err err = clean_swap_recover(log->env->io, path, from->foreign);

    if (!err)
        err = log_damage_load(log, path);
    if (!err)
        err = log_directory_load(log, path, &listing);
    log->dir_exists = err != E_NOENT;
    if (!err)
        err = verify(log);
    if (!err)
        err = detect_killed_kafka(log);
    if (!err || !log->dir_exists)
        err = recover_listed_files(log, path, &listing);
    log_listing_drop(log, &listing);
    heap_free(log->env->heap, path);
    return err;
}
