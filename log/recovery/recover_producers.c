/* Rebuilds the producers' state and the rows of .txnindex, from the newest snapshot and the headers of the
 * batches after it. */
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/producers/snapshot_files.h"
#include "log/segment/aborted.h"

enum { HEADS_AHEAD = 65536, ONE_HEAD_AHEAD = 8192 };

enum err log_visit_headers(struct log *log, int64_t from,
                           bool (*needs_batch)(const struct log *log, const struct batch_view *v),
                           log_batch_fn visit, void *arg)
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
            err = visit(log, &v, arg);
        }
        segment_walk_close(&w);
        err = err == E_EOF ? E_OK : err;
    }
    return err;
}

/* True unless the batch just continues its producer's sequence. A damaged header could fence a producer, or
 * begin a transaction that never ends. So it isn't believed without its CRC. */
static bool needs_crc_check(const struct log *log, const struct batch_view *v)
{
    const struct producer *p = v->producer_id >= 0 ? producers_get(&log->producers, v->producer_id) : NULL;

    if (!p)
        return v->producer_id >= 0;
    return p->epoch != v->producer_epoch ||
           producer_sequence_add(producer_last_sequence(p), 1) != v->base_sequence ||
           (p->txn_first >= 0) != ((v->attributes & BATCH_TRANSACTIONAL) != 0);
}

/* Applies a batch to the producer state. Rewrites the .txnindex row of an abort marker at or after the offset
 * *arg. */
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

/* Writes the snapshots at the segments' bases again, as the rolls did. `producers.snapshot` goes on to name
 * the one that was loaded. */
static enum err snapshot_at_base(struct log *log, struct segment *s, struct replay *r)
{
    enum err err = E_OK;

    if (s->base > r->snapshot) {
        char *path = log_path(log);
        struct producers at_base;

        producers_advance(&log->producers, s->base);
        at_base = log->producers;
        err = snapshot_write(&at_base, log->env->io, path);
        heap_free(log->env->heap, path);
        r->snapshot = s->base;
        log->manifest.dirty |= s->snapshot_crc != at_base.snapshot_crc;
        s->snapshot_crc = at_base.snapshot_crc;
    }
    return err == E_FULL ? E_OK : err;
}

static enum err replay_and_snapshot(struct log *log, const struct batch_view *v, void *arg)
{
    struct replay *r = arg;
    const enum err err = snapshot_at_base(log, log_segment_at(log, v->last_offset), r);

    return err ? err : replay_producer_batch(log, v, &r->rewrite_from);
}

/* An empty last segment needs its snapshot only if all others may be offloaded. */
static enum err replay_batches(struct log *log, int64_t rewrite_from)
{
    struct replay r = {rewrite_from, log->producers.end};
    const enum err err = log_visit_headers(log, r.snapshot, needs_crc_check, replay_and_snapshot, &r);

    return err || !log->config->tiered ? err : snapshot_at_base(log, log_active(log), &r);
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
    err = log_visit_headers(log, max(hw, log->start), NULL, record_last_marker, &last);
    if (last >= 0)
        producers_unstable_put(&log->producers, (struct unstable){.first = log->start, .marker = last});
    return err;
}

/* Restores the unreplicated markers after a truncation. A truncated marker may have stood for earlier ones
 * too (find_unreplicated_markers()), so the log's last offset takes its place. */
static void restore_unreplicated_markers(struct log *log, const struct unstable *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (v[i].marker >= 0 && v[i].first < log->end)
            producers_unstable_put(
                &log->producers,
                (struct unstable){.first = v[i].first,
                                  .marker = v[i].marker < log->end ? v[i].marker : log->end - 1});
}

/* Lowers *rewrite_from to the base of its segment if the rows before it are damaged. */
static enum err aborted_truncate_from(struct log *log, int64_t *rewrite_from)
{
    struct segment *s = log_segment_at(log, *rewrite_from);
    enum err err = s ? aborted_truncate(s, *rewrite_from) : E_OK;

    if (s && err == E_MALFORMED) {
        *rewrite_from = s->base;
        err = aborted_truncate(s, s->base);
    }
    for (uint32_t i = log_count_segments_up_to(log, *rewrite_from); i < log->segments_n && !err; i++)
        err = aborted_truncate(log->segments[i], *rewrite_from);
    log->manifest.dirty |= *rewrite_from < log->manifest.described_end;
    return err;
}

/* Returns the CRC that the manifest has for the snapshot at `offset`, or 0. */
static uint32_t known_snapshot_crc(const struct log *log, int64_t offset)
{
    const struct segment *s = log_segment_at(log, offset);

    if (s && (s->base == offset || offset == log->start) && s->snapshot_crc)
        return s->snapshot_crc;
    return offset == log->manifest.tip.snapshot ? log->manifest.tip.snapshot_crc : 0;
}

/* True if the log has another batch where the snapshot has its newest one. The scan checks the older ones
 * (damage/abort_check.h). */
static bool contradicts_snapshot(const struct log *log, const struct producers *loaded)
{
    const struct producer *newest = NULL;
    int64_t offset = log->start - 1;
    struct producer_batch b;
    struct segment_walk w;
    struct batch_view v;
    struct segment *s;
    enum err err;

    for (uint32_t i = 0; i < loaded->n; i++) {
        if (producer_last_offset(&loaded->rows[i]) > offset) {
            newest = &loaded->rows[i];
            offset = producer_last_offset(newest);
        }
    }
    if (!newest || !(s = log_segment_at(log, offset)) || segment_walk_to(&w, s, offset, ONE_HEAD_AHEAD))
        return false;
    do
        err = segment_walk_head(&w, &v);
    while (!err && v.last_offset < offset);
    segment_walk_close(&w);
    if (err || v.base_offset > offset || v.count == 0)
        return false;
    if (v.attributes & BATCH_CONTROL)
        return true;
    producer_batch_from_view(&v, &b);
    return !producer_ends_with(newest, &b);
}

/* Any other snapshot may be another history's, or another partition's. Only an unverified log has to do
 * without that CRC. */
static bool is_own_snapshot(const struct log *log, const struct producers *loaded)
{
    const uint32_t known = known_snapshot_crc(log, loaded->snapshot);

    return known ? known == loaded->snapshot_crc
                 : !log_is_verified(log) && !contradicts_snapshot(log, loaded);
}

/* Loads the log's newest snapshot up to `end`, and removes the later ones. The one at the start counts only
 * as a part of its past. */
static enum err load_snapshot(struct log *log, int64_t end)
{
    struct producers *p = &log->producers;
    const int64_t after = log->start - (log_past_state(log) == PAST_KEPT && log->start > 0);
    char *path = log_path(log);
    enum err err;

    end = max(end, log->start);
    do {
        err = snapshot_reload(p, log->env->io, path, after, end, io_wall_ms(log->env->io),
                              log->env->config.producer_expiration_ms);
        end = p->snapshot - 1;
    } while (!err && p->snapshot > after && !is_own_snapshot(log, p));
    if (p->end < log->start)
        producers_advance(p, log->start);
    heap_free(log->env->heap, path);
    return err;
}

/* True if the log is being opened, and had no producers at its last sync. Otherwise a clean stop writes a
 * snapshot. */
static bool had_no_producers(const struct log *log)
{
    if (!log->opening || log->producers.n > 0)
        return false;
    if (log_has_manifest(log))
        return !log->manifest.tip.has_producers;
    return log->opening->past.clean && log->producers.snapshot == 0;
}

enum err log_producers_rebuild(struct log *log, int64_t rewrite_from)
{
    const struct log_start *from = log->opening;
    struct producers *p = &log->producers;
    struct slice kept =
        heap_copy(log->env->heap, slice_of(p->unstable + p->unstable_from,
                                           (p->unstable_n - p->unstable_from) * sizeof(*p->unstable)));
    enum err err = aborted_truncate_from(log, &rewrite_from);

    if (!err)
        err = load_snapshot(log, min(rewrite_from, log->end));
    if (from && from->past.clean)
        p->snapshot_dirty = false;
    if (!err && rewrite_from >= log->recovered && p->end < log->recovered && had_no_producers(log))
        producers_advance(p, log->recovered);
    else if (!err && log_past_state(log) == PAST_KEPT && p->snapshot < log->start)
        log_note_past_missing(log);
    if (!err && p->end < log->end)
        err = replay_batches(log, rewrite_from);
    if (!err && from)
        err = find_unreplicated_markers(log, from->hw);
    restore_unreplicated_markers(log, (const void *)kept.p, (uint32_t)(kept.len / sizeof(struct unstable)));
    heap_free(log->env->heap, kept.p);
    if (!err)
        producers_advance(p, log->end);
    log->producers_missed = log_damage(log)->n > 0;
    return err;
}

/* In an unverified log, a wrong row may come from a wrong snapshot. But only snapshots know what was at
 * missing offsets. */
static bool trusts_only_batches(const struct log *log)
{
    return !log_is_verified(log) && log_damage(log)->n == 0 &&
           (log->config->cleanup_compact || !log_has_gap_between_segments(log));
}

/* A rebuild that fails halfway has lost rows, and consumers would read aborted records. So any error takes
 * the log offline. */
enum err log_rebuild_aborted(struct segment *s)
{
    struct log *log = s->log;
    enum err err;

    if (cold_is_active(s))
        return cold_defer_reindex(s, REINDEX_ABORTED);
    if (log->state == LOG_VIEW) { /* the task ends, and leaves this to log_reindex() */
        s->to_reindex |= REINDEX_ABORTED;
        return E_CANCELED;
    }
    TRACE(log->env->io, log_aborted_rebuilt, log->name, (long long)s->base);
    err = log_producers_rebuild(log, trusts_only_batches(log) ? log->segments[0]->base : s->base);
    if (!err)
        err = log_sync_rewritten_txn_indexes(log);
    if (err)
        log_fail(log, err, "rebuilding the index of aborted transactions");
    return err;
}

enum err log_sync_rewritten_txn_indexes(struct log *log)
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
        err = log_sync_rewritten_txn_indexes(log);
    if (err)
        log_fail(log, err, "rebuilding the index of aborted transactions");
    if (!err)
        err = log_sync(&log, 1, LOG_SYNC_ALL);
    if (!err && from < INT64_MAX)
        log_damage_edit(log)->reindex_from = INT64_MAX;
    return err;
}
