/* Rebuilds the producers' state and the rows of .txnindex, from the newest snapshot and the headers of the
 * batches after it. */
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/producers/snapshot_files.h"
#include "log/segment/aborted.h"

enum { HEADS_AHEAD = 65536, ONE_HEAD_AHEAD = 8192 }; /* the read-ahead for many batch headers, and for one */

/* Does log_visit_headers() for the segment of the open walk `w`. */
static enum err visit_segment(struct segment_walk *w, int64_t from,
                              bool (*needs_batch)(const struct log *log, const struct batch_view *v),
                              log_batch_fn visit, void *arg)
{
    struct log *log = w->s->log;
    enum err err = E_OK;

    while (!err) {
        struct batch_view v;

        err = segment_walk_head(w, &v);
        if (err || v.last_offset < from)
            continue;

        const bool is_wanted_whole = v.attributes & BATCH_CONTROL || (needs_batch && needs_batch(log, &v));
        if (is_wanted_whole) {
            segment_walk_back(w, &v);
            err = segment_walk_batch(w, &v);
        }
        if (err == E_CORRUPT_MESSAGE)
            err = segment_walk_skip_damage(w);
        else if (!err)
            err = visit(log, &v, arg);
    }
    return err == E_EOF ? E_OK : err;
}

enum err log_visit_headers(struct log *log, int64_t from,
                           bool (*needs_batch)(const struct log *log, const struct batch_view *v),
                           log_batch_fn visit, void *arg)
{
    struct segment *s = log_segment_at(log, from);
    enum err err = E_OK;

    for (uint32_t i = s ? log_segment_number(log, s) : 0; i < log->segments_n && !err; i++) {
        struct segment_walk w;

        err = segment_walk_to(&w, log->segments[i], from, HEADS_AHEAD);
        if (err)
            return err;
        err = visit_segment(&w, from, needs_batch, visit, arg);
        segment_walk_close(&w);
    }
    return err;
}

/* True if the header `v` would change more of its producer's state than just the sequence number. A damaged
 * header could fence a producer, or begin a transaction that never ends. So such a header isn't believed
 * without its CRC. */
static bool needs_crc_check(const struct log *log, const struct batch_view *v)
{
    if (v->producer_id < 0)
        return false;

    const struct producer *p = producers_get(&log->producers, v->producer_id);
    if (!p)
        return true;

    const bool is_next_sequence = producer_sequence_add(producer_last_sequence(p), 1) == v->base_sequence;
    const bool is_in_transaction = p->txn_first >= 0;
    const bool is_transactional = v->attributes & BATCH_TRANSACTIONAL;
    return p->epoch != v->producer_epoch || !is_next_sequence || is_in_transaction != is_transactional;
}

/* Applies a batch to the producer state. An abort marker at or after the offset `rewrite_from` gets its row
 * in .txnindex again. */
static enum err replay_producer_batch(struct log *log, const struct batch_view *v, int64_t rewrite_from)
{
    struct producer_batch b;
    struct aborted a;
    enum err err = E_OK;

    if (v->producer_id < 0)
        return E_OK;
    producer_batch_from_view(v, &b);
    if (b.last_offset >= rewrite_from && producers_describe_abort(&log->producers, &b, &a))
        err = aborted_add(log_segment_at(log, b.last_offset), &a);
    producers_apply(&log->producers, &b);
    return err;
}

/* The state of a replay of the batches after a snapshot. */
struct replay {
    int64_t rewrite_from; /* the rows of .txnindex are rewritten from this offset on */
    int64_t snapshot;     /* the offset of the newest snapshot file so far */
};

/* Writes the snapshot at the base offset of `s` again, as the roll did, unless the replay already has that
 * snapshot. A full disk is no error, because a snapshot only shortens the next replay. */
static enum err snapshot_at_base(struct log *log, struct segment *s, struct replay *r)
{
    if (s->base <= r->snapshot)
        return E_OK;
    producers_advance(&log->producers, s->base);

    /* Write through a shallow copy, so that log->producers.snapshot goes on naming the snapshot that was
     * loaded. */
    struct producers at_base = log->producers;
    char *path = log_path(log);
    const enum err err = snapshot_write(&at_base, log->env->io, path);
    heap_free(log->env->heap, path);
    r->snapshot = s->base;
    log->manifest.dirty |= s->snapshot_crc != at_base.snapshot_crc;
    s->snapshot_crc = at_base.snapshot_crc;
    return err == E_FULL ? E_OK : err;
}

static enum err replay_and_snapshot(struct log *log, const struct batch_view *v, void *arg)
{
    struct replay *r = arg;
    const enum err err = snapshot_at_base(log, log_segment_at(log, v->last_offset), r);

    return err ? err : replay_producer_batch(log, v, r->rewrite_from);
}

/* Applies the batches after the loaded snapshot to the producer state. */
static enum err replay_batches(struct log *log, int64_t rewrite_from)
{
    struct replay r = {.rewrite_from = rewrite_from, .snapshot = log->producers.end};
    const enum err err = log_visit_headers(log, r.snapshot, needs_crc_check, replay_and_snapshot, &r);

    if (err || !log->config->tiered)
        return err;
    /* An empty last segment has got no snapshot yet. It needs one only if all other segments may be
     * offloaded. */
    return snapshot_at_base(log, log_active(log), &r);
}

/* Stores the batch's offset in *arg, if the batch is a transaction marker before the loaded snapshot. */
static enum err record_last_marker(struct log *log, const struct batch_view *v, void *arg)
{
    int64_t *last = arg;

    if (v->producer_id >= 0 && v->attributes & BATCH_CONTROL && v->last_offset < log->producers.snapshot)
        *last = v->last_offset;
    return E_OK;
}

static bool has_seen_markers(const struct producers *p)
{
    for (uint32_t i = 0; i < p->n; i++)
        if (p->rows[i].coordinator_epoch >= 0)
            return true;
    return false;
}

/* Holds the last stable offset back if a marker lies between the high watermark `hw` and the loaded snapshot,
 * and so may not be replicated yet. A snapshot doesn't tell where an ended transaction began. So the whole
 * log counts as unstable until the high watermark passes the marker, which is soon. */
static enum err find_unreplicated_markers(struct log *log, int64_t hw)
{
    int64_t last_marker = -1;

    if (log->producers.snapshot <= hw || !has_seen_markers(&log->producers))
        return E_OK;

    const enum err err = log_visit_headers(log, max(hw, log->start), NULL, record_last_marker, &last_marker);
    if (last_marker >= 0)
        producers_unstable_put(&log->producers,
                               (struct unstable){.first = log->start, .marker = last_marker});
    return err;
}

/* Puts back the ended transactions among `v`, which were unstable before the rebuild, because their markers
 * may still not be replicated. A marker that was truncated may have stood for earlier ones too
 * (find_unreplicated_markers()), so the log's last offset takes its place. */
static void restore_unreplicated_markers(struct log *log, const struct unstable *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct unstable kept = {.first = v[i].first, .marker = min(v[i].marker, log->end - 1)};

        if (v[i].marker >= 0 && v[i].first < log->end)
            producers_unstable_put(&log->producers, kept);
    }
}

/* Removes the rows of .txnindex from the offset *rewrite_from on, in all segments. If the earlier rows of
 * that offset's segment are damaged, they go too, and *rewrite_from falls to the segment's base offset. */
static enum err aborted_truncate_from(struct log *log, int64_t *rewrite_from)
{
    struct segment *s = log_segment_at(log, *rewrite_from);
    enum err err = E_OK;

    if (s)
        err = aborted_truncate(s, *rewrite_from);
    if (s && err == E_MALFORMED) {
        *rewrite_from = s->base;
        err = aborted_truncate(s, s->base);
    }
    for (uint32_t i = log_count_segments_up_to(log, *rewrite_from); i < log->segments_n && !err; i++)
        err = aborted_truncate(log->segments[i], *rewrite_from);
    log->manifest.dirty |= *rewrite_from < log->manifest.described_end;
    return err;
}

/* Returns the CRC that the manifest has for the snapshot at `offset`, or 0 if it has none. */
static uint32_t known_snapshot_crc(const struct log *log, int64_t offset)
{
    const struct segment *s = log_segment_at(log, offset);

    /* A segment has the CRC of the snapshot at its base offset, or at a later start offset of a tiered
     * log. */
    if (s && s->snapshot_crc) {
        if (offset == s->base || offset == log->start)
            return s->snapshot_crc;
    }
    return offset == log->manifest.tip.snapshot ? log->manifest.tip.snapshot_crc : 0;
}

/* Returns the producer with the newest batch, or NULL if no producer has a batch from the offset `from`
 * on. */
static const struct producer *find_newest_producer(const struct producers *p, int64_t from)
{
    const struct producer *newest = NULL;
    int64_t newest_offset = from - 1;

    for (uint32_t i = 0; i < p->n; i++) {
        if (producer_last_offset(&p->rows[i]) > newest_offset) {
            newest = &p->rows[i];
            newest_offset = producer_last_offset(newest);
        }
    }
    return newest;
}

/* Reads the header of the first batch that ends at or after `offset`. Returns false if there is none, or it
 * can't be read. */
static bool read_header_from(const struct log *log, int64_t offset, struct batch_view *v)
{
    struct segment *s = log_segment_at(log, offset);
    struct segment_walk w;
    enum err err;

    if (!s || segment_walk_to(&w, s, offset, ONE_HEAD_AHEAD))
        return false;
    do
        err = segment_walk_head(&w, v);
    while (!err && v->last_offset < offset);
    segment_walk_close(&w);
    return !err;
}

/* True if the log has another batch where the snapshot `loaded` has its newest one. The scrub checks the
 * snapshot's older batches later (damage/abort_check.h). */
static bool contradicts_snapshot(const struct log *log, const struct producers *loaded)
{
    const struct producer *newest = find_newest_producer(loaded, log->start);
    struct producer_batch b;
    struct batch_view v;

    if (!newest || !read_header_from(log, producer_last_offset(newest), &v))
        return false;
    if (v.base_offset > producer_last_offset(newest) ||
        v.count == 0) /* compaction or damage hides the batch */
        return false;
    if (v.attributes & BATCH_CONTROL)
        return true;
    producer_batch_from_view(&v, &b);
    return !producer_ends_with(newest, &b);
}

/* True if the snapshot `loaded` belongs to this log. A snapshot whose CRC the manifest doesn't have may come
 * from before a truncation, or from another partition. Only an unverified log has to do without that CRC. */
static bool is_own_snapshot(const struct log *log, const struct producers *loaded)
{
    const uint32_t known_crc = known_snapshot_crc(log, loaded->snapshot);

    if (known_crc)
        return known_crc == loaded->snapshot_crc;
    return !log_is_verified(log) && !contradicts_snapshot(log, loaded);
}

/* Loads the log's newest own snapshot up to the offset `end`, and removes the later snapshots. Without such a
 * snapshot, the producer state is empty, and ends at the log's start offset. */
static enum err load_snapshot(struct log *log, int64_t end)
{
    struct producers *p = &log->producers;
    /* A snapshot at the start offset describes only earlier records, so it counts only if the bucket has
     * those. */
    const bool uses_start_snapshot = log_past_state(log) == PAST_KEPT && log->start > 0;
    const int64_t after = uses_start_snapshot ? log->start - 1 : log->start;
    char *path = log_path(log);
    enum err err;

    end = max(end, log->start);
    do {
        err = snapshot_reload(p, log->env->io, path, after, end, io_wall_ms(log->env->io),
                              log->env->config.producer_expiration_ms);
        end = p->snapshot - 1; /* so that another attempt removes this snapshot, and loads the one before */
    } while (!err && p->snapshot > after && !is_own_snapshot(log, p));
    if (p->end < log->start)
        producers_advance(p, log->start);
    heap_free(log->env->heap, path);
    return err;
}

/* True if the log is being opened, and is known to have had no producers at its last sync. The manifest says
 * so. Without a manifest, a clean stop would have written a snapshot if there had been producers. */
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
    const struct log_start *opening = log->opening;
    struct producers *p = &log->producers;
    /* A snapshot doesn't know which markers aren't replicated yet, so keep a copy of the unstable
     * transactions. */
    const uint32_t n_unstable = p->unstable_n - p->unstable_from;
    const struct slice unstable = heap_copy(
        log->env->heap, slice_of(p->unstable + p->unstable_from, n_unstable * sizeof(*p->unstable)));
    enum err err = aborted_truncate_from(log, &rewrite_from);

    if (!err)
        err = load_snapshot(log, min(rewrite_from, log->end));
    if (opening && opening->past.clean) /* a clean stop has synced the snapshot */
        p->snapshot_dirty = false;

    /* A log without producers needn't be read up to its recovery point. */
    const bool may_skip_synced =
        rewrite_from >= log->recovered && p->end < log->recovered && had_no_producers(log);
    const bool lacks_start_snapshot = log_past_state(log) == PAST_KEPT && p->snapshot < log->start;
    if (!err && may_skip_synced)
        producers_advance(p, log->recovered);
    else if (!err && lacks_start_snapshot)
        log_note_past_missing(log);
    if (!err && p->end < log->end)
        err = replay_batches(log, rewrite_from);
    if (!err && opening)
        err = find_unreplicated_markers(log, opening->hw);
    restore_unreplicated_markers(log, (const void *)unstable.p, n_unstable);
    heap_free(log->env->heap, unstable.p);
    if (!err)
        producers_advance(p, log->end);
    log->producers_missed = log_damage(log)->n > 0;
    return err;
}

/* True if a rebuild of .txnindex should ignore all snapshots, and read the whole log. In an unverified log, a
 * wrong row of .txnindex may come from a wrong snapshot. But if offsets are damaged or missing, only the
 * snapshots know what was there. */
static bool trusts_only_batches(const struct log *log)
{
    if (log_is_verified(log) || log_damage(log)->n > 0)
        return false;
    return log->config->cleanup_compact || !log_has_gap_between_segments(log);
}

enum err log_rebuild_aborted(struct segment *s)
{
    struct log *log = s->log;

    if (cold_is_active(s))
        return cold_defer_reindex(s, REINDEX_ABORTED);
    if (log->state == LOG_VIEW) { /* the task ends, and leaves this to log_reindex() */
        s->to_reindex |= REINDEX_ABORTED;
        return E_CANCELED;
    }
    TRACE(log->env->io, log_aborted_rebuilt, log->name, (long long)s->base);

    enum err err = log_producers_rebuild(log, trusts_only_batches(log) ? log->segments[0]->base : s->base);
    if (!err)
        err = log_sync_rewritten_txn_indexes(log);
    /* A rebuild that fails halfway has lost rows, and consumers would read aborted records. So any error
     * takes the log offline. */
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

enum err log_reindex_repaired(struct log *log)
{
    const int64_t from = log_damage_state(log)->reindex_from;
    enum err err = E_OK;

    if (from < log->end) {
        err = log_producers_rebuild(log, from);
        if (!err)
            err = log_sync_rewritten_txn_indexes(log);
    }
    /* A rebuild that fails halfway has lost rows, so any error takes the log offline. The next start repeats
     * the rebuild. */
    if (err) {
        log_fail(log, err, "rebuilding the index of aborted transactions");
        return err;
    }
    /* The work counts as done only when its result is on disk. */
    err = log_sync(&log, 1, LOG_SYNC_ALL);
    if (!err && from < INT64_MAX)
        log_damage_edit(log)->reindex_from = INT64_MAX;
    return err;
}
