/* Opens a log from its files, in two steps.
 *
 * 1. Find what the log claims: its rows, its start offset and its leader epochs. The claim is the log's
 *    manifest, with the tip from the directory's checkpoint, and the good batches that follow (tail.c).
 *    Without a manifest, the claim comes from the files (adopt.c).
 * 2. Find what the log can serve. Files that are missing or too short are damage, and new records then go to
 *    a new segment. The indexes and the producer state are made again from the last sync on. The scrub later
 *    compares the rest with the rows.
 *
 * After a clean stop nothing follows the manifest, so nothing is scanned. Recovery may be repeated, so a
 * crash during it does no harm. */
#include "base/cover.h"
#include "log/clean/swap.h"
#include "log/damage/damage.h"
#include "log/recovery/recovery.h"
#include "log/segment/aborted.h"

/* ---- 1. the claim ---- */

/* True if the directory has a segment that shows that the disk has put back an old manifest `m`. A checkpoint
 * saves the manifest and its tip before the recovery point. So a segment beyond the manifest and the tip
 * can't lie before the recovery point. Any segment beyond the two is also suspect if compaction can have
 * removed the manifest's last segment. */
static bool is_manifest_outdated(const struct recovery *r, const struct manifest *m)
{
    const struct manifest_tip *tip = &r->from->tip;
    const struct manifest_row *last = &m->tip.active.row;
    const int64_t tip_end = tip->log_id == m->tip.log_id ? tip->active.row.end : 0;
    /* log_restart_at() saves an empty manifest before it creates that manifest's segment. */
    const bool may_be_restarting = m->start == last->end && tip->generation != m->tip.generation;
    const bool may_be_compacted_away = r->log->config->cleanup_compact && !may_be_restarting &&
                                       !listing_has_file(&r->listing, last->base, SEGMENT_LOG);

    each (segment, r->listing.segments) {
        if (segment->base <= max(last->end, tip_end))
            continue;
        if (segment->base <= r->from->recovery_point || may_be_compacted_away)
            return true;
    }
    return false;
}

/* True if the checkpoint's `tip` supplements exactly the manifest `m`, and describes at least as much of the
 * active segment. */
static bool tip_extends_manifest(const struct manifest_tip *tip, const struct manifest *m)
{
    const bool is_same_file =
        tip->generation == m->tip.generation && tip->manifest_crc == m->tip.manifest_crc;

    return is_same_file && tip->active.row.base == m->tip.active.row.base &&
           tip->active.row.end >= m->tip.active.row.end;
}

/* Reads the log's newest manifest into `m`, and adds the tip from the checkpoint if that belongs to it.
 * Returns E_MALFORMED if the manifest is invalid, another partition's, or older than the checkpoint. */
static enum err read_manifest(const struct recovery *r, struct manifest *m)
{
    const struct manifest_tip *tip = &r->from->tip;
    enum err err = manifest_read(r->log->env->io, r->path, r->listing.generation, m);

    if (err)
        return err;

    const bool is_own = uuid_eq(m->topic_id, r->log->topic_id) && m->partition == log_partition_index(r->log);
    const bool is_older_than_tip = tip->log_id == m->tip.log_id && tip->generation > m->tip.generation;
    if (!is_own || is_older_than_tip || is_manifest_outdated(r, m))
        return E_MALFORMED;
    if (tip_extends_manifest(tip, m)) {
        m->tip = *tip;
        return E_OK;
    }
    /* No checkpoint has seen this manifest, so a killed process may not have synced the manifest's name. But
     * files are about to be removed on its word. */
    err = log_names_sync(r->log);
    return err == E_FULL ? E_OK : err;
}

/* Finishes or undoes the replacements of segments that a crash has interrupted (clean/swap.h), and then lists
 * the directory again. `m` is the log's manifest, or NULL. */
static enum err finish_swaps(struct recovery *r, const struct manifest *m)
{
    if (!r->listing.has_swap)
        return E_OK;

    const enum err err = clean_swap_recover(r->log->env->io, r->path, m);
    if (err)
        return err;
    listing_drop(&r->listing);
    return listing_read(r->log->env->io, r->path, &r->listing);
}

/* Gives the log the segments of the manifest `m`, and then the good batches that were appended later. */
static enum err claim_by_manifest(struct recovery *r, const struct manifest *m)
{
    struct log *log = r->log;
    enum err err = finish_swaps(r, m);

    log_manifest_restore(log, m);
    log->recovered = m->tip.active.row.end;
    if (!err && r->listing.n_manifests > 1)
        err = manifest_remove_before(log->env->io, r->path, m->tip.generation);
    if (!err) /* only a log without a manifest needs a .recovery file */
        err = recovery_remove_limit(r);
    if (!err)
        err = listing_add_segments(r, m->tip.active.row.base);
    return err ? err : recovery_scan_tail(r, (uint32_t)m->closed.n);
}

/* Gives a log without a usable manifest the segments that its directory has. A refused manifest is removed
 * first. */
static enum err claim_by_files(struct recovery *r)
{
    enum err err = finish_swaps(r, NULL);

    if (!err && r->listing.generation > 0) {
        COVER(manifest_is_refused);
        TRACE(r->log->env->io, log_manifest_invalid, r->log->name);
        err = log_manifest_remove(r->log);
    }
    if (!err)
        err = listing_add_segments(r, 0);
    return err ? err : recovery_adopt_files(r);
}

/* Sets *has if the directory would give the log records or a start offset. The name of an empty segment is a
 * start offset too. */
static enum err check_has_offsets(const struct recovery *r, bool *has)
{
    enum err err = E_OK;

    for (int i = 0; i < r->listing.segments.n && !err && !*has; i++) {
        struct segment *s = segment_new(r->log, r->listing.segments.v[i].base, "");

        if (listing_has_file(&r->listing, s->base, SEGMENT_LOG))
            err = segment_file_size(s, SEGMENT_LOG, &s->size);
        *has = s->size > 0 || s->base > 0;
        segment_free(s);
    }
    return err;
}

/* Compares the topic id in partition.metadata with the log's, and writes that file anew if it is missing or
 * wrong. Returns E_MALFORMED if the directory is, or may be, another topic's. A manifest overrules
 * partition.metadata, which has no checksum. */
static enum err check_topic_id(const struct recovery *r, bool has_manifest)
{
    struct log *log = r->log;
    struct uuid found;
    enum err err = log_dir_topic_id(log->env->io, log->dir->path, log->name, &found);
    const bool has_id = !err;

    if (err && err != E_NOENT && err != E_MALFORMED)
        return err;
    if (uuid_is_zero(log->topic_id))
        return E_OK;
    /* The last process may never have synced this partition. The metadata log doesn't depend on its id. */
    if (!r->from->past.clean && r->from->recovery_point == 0 && !log->is_metadata)
        log->dirty |= DIRTY_ID | DIRTY_NAMES | DIRTY_PARENT;
    if (has_id && uuid_eq(found, log->topic_id))
        return E_OK;
    if (has_manifest)
        return log_create_dir(log);
    if (has_id)
        return E_MALFORMED;
    /* The directory names no topic. If it may be left over from a deleted topic, it has to be empty. */
    if (r->from->needs_id) {
        bool has_offsets = false;

        err = check_has_offsets(r, &has_offsets);
        if (err)
            return err;
        if (has_offsets)
            return E_MALFORMED;
    }
    return log_create_dir(log);
}

/* Does step 1: gives the log its segments with their rows, from the manifest if there is a usable one. */
static enum err find_claim(struct recovery *r)
{
    struct log *log = r->log;
    struct manifest m = {.epochs.heap = log->env->heap};
    bool has_manifest = false;
    enum err err = E_OK;

    if (r->listing.generation > 0 && !log->is_metadata) {
        err = read_manifest(r, &m);
        has_manifest = !err;
        if (err == E_MALFORMED)
            err = E_OK;
    }
    if (!err && log->dir_exists)
        err = check_topic_id(r, has_manifest);
    if (!err && has_manifest)
        err = claim_by_manifest(r, &m);
    else if (!err)
        err = claim_by_files(r);
    manifest_drop(&m);
    return err;
}

/* Sets the log's end offset and the segments' sizes from the rows, and brings the log's other offsets within
 * the segments. */
static void set_offsets(struct log *log)
{
    log->end = log->segments_n > 0 ? log_active(log)->row.end : 0;
    if (log->segments_n > 0)
        log->start = max(log->start, log->segments[0]->base);
    log->start = min(log->start, log->end);
    log->recovered = min(log->recovered, log->end);
    log->synced = log->recovered;
    for (uint32_t i = 0; i < log->segments_n; i++)
        log->segments[i]->size = log->segments[i]->row.size;
    log_damage_trim(log);
}

/* ---- 2. the files ---- */

/* Loads the segment's .txnindex. If that file is wrong or missing, it lowers r->rewrite_from, so that the
 * file is made again from the batches. The rows from the recovery point on are made again in any case. */
static enum err check_aborted(struct recovery *r, struct segment *s)
{
    enum err err = s->row.aborted_n > 0 ? E_MALFORMED : E_OK; /* the result if the file is missing */

    if (listing_has_file(&r->listing, s->base, SEGMENT_ABORTED))
        err = aborted_load(s, log_has_manifest(r->log));
    if (err != E_MALFORMED)
        return err;
    if (s->base < r->rewrite_from && s->base < r->log->recovered) {
        r->rewrite_from = s->base;
        TRACE(r->log->env->io, log_aborted_rebuilt, r->log->name, (long long)s->base);
    }
    return E_OK;
}

/* Checks cheaply that the segment's file has the end that its row describes, and records what is missing as
 * damage. Usually that reads only the last page of the index, and the headers after the last index row. It
 * also rebuilds an index that is far too sparse. */
static enum err check_segment_end(struct segment *s)
{
    const struct offset_range all = {s->base, s->row.end};
    const struct damage *known = s->damage;
    struct batch_view head;
    int64_t at, size;
    enum err err = segment_find(s, INT64_MAX, &at, &head);

    if (!err || err == E_EOF || err_damaged(err))
        err = segment_file_size(s, SEGMENT_LOG, &size);
    if (err)
        return err;

    const bool is_too_short = size < s->row.size;
    if (is_too_short && !ranges_contain(log_damage(s->log), all.end - 1))
        err = segment_rebuild_indexes(s); /* its scan finds where the loss begins */
    /* If good batches follow new damage, the index has to keep the way to them. The checkpoint may have shown
     * that way, and the next checkpoint may no longer do so. */
    if (!err && s->damage != known && s->damage->end < s->size) {
        err = segment_rebuild_indexes(s);
        if (err == E_FULL)
            err = E_OK;
    }
    /* A file that is too short always counts as damage, even if no scan has found a bad part. */
    if (!err && is_too_short && ranges_next(log_damage(s->log), all.first).first >= all.end)
        log_note_missing(s->log, all);
    return err;
}

/* Compares one segment's files with its row, and completes its indexes. A missing .log file is created empty,
 * and its offsets count as damaged. `is_tail` says that the segment may have changed since the recovery
 * point. */
static enum err check_segment(struct recovery *r, struct segment *s, bool is_tail)
{
    struct log *log = r->log;
    enum err err = check_aborted(r, s);

    if (!err && !listing_has_file(&r->listing, s->base, SEGMENT_LOG)) {
        if (s->row.end > s->base) {
            TRACE(log->env->io, log_segment_missing, log->name, (long long)s->base);
            COVER(segment_is_missing_at_the_start);
            log_note_missing(log, (struct offset_range){s->base, s->row.end});
        }
        err = segment_create_log(s);
    }
    if (!err && is_tail)
        err = recovery_index_tail(s, log->recovered);
    else if (!err && s->no_index)
        err = segment_rebuild_indexes(s);
    s->finished |= !is_tail;
    if (!err)
        err = check_segment_end(s);
    if (s != log_active(log) && !s->unsynced) /* a log may have more files than the process has descriptors */
        segment_release_files(s);
    return err;
}

/* Checks all segments. If the log may have changed since its recovery point, the last process may not have
 * synced the names of the files either, so the next sync has to. */
static enum err check_segments(struct recovery *r)
{
    struct log *log = r->log;
    const bool has_tail = !r->from->past.clean || log->recovered < log->end;
    enum err err = E_OK;

    for (uint32_t i = 0; i < log->segments_n && !err; i++)
        err = check_segment(r, log->segments[i], has_tail && log_segment_end(log, i) >= log->recovered);
    if (!err && has_tail) {
        log->dirty |= DIRTY_NAMES | DIRTY_PARENT;
        log->first_name_unsynced = log->segments_n == 1 && log->recovered <= log->segments[0]->base;
        TRACE(log->env->io, log_recovered, log->name, (long long)log->recovered, (long long)log->end);
    }
    return err;
}

/* Limits the log's leader epochs to its offsets, and has leader-epoch-checkpoint rewritten if that file
 * differs. A log with a manifest has its epochs from there, and keeps the file only for Kafka. */
static enum err recover_epochs(struct recovery *r)
{
    struct log *log = r->log;
    struct epochs saved = {.heap = log->env->heap};
    enum err err = E_OK;

    if (!log_has_manifest(log))
        err = recovery_adopt_epochs(r);

    const enum err load_err = epochs_load(&saved, log->env->io, r->path);
    /* Truncating the start first leaves an empty log no epoch, unless it has earlier records in the
     * bucket. */
    if (log_past_state(log) == PAST_NONE)
        (void)epochs_truncate_start(&log->epochs, log->start);
    (void)epochs_truncate_end(&log->epochs, log->end);
    log->epochs_dirty = load_err == E_MALFORMED || !epochs_are_equal(&log->epochs, &saved);
    epochs_drop(&saved);
    return err;
}

/* Does step 2 for a log that has segments, and leaves the log ready for appends. */
static enum err recover_state(struct recovery *r)
{
    struct log *log = r->log;
    enum err err = E_OK;

    if (!log->dir_exists) /* the directory is lost, and only the checkpoint has told of its offsets */
        err = log_create_dir(log);
    if (!err)
        err = check_segments(r);
    if (!err)
        err = recover_epochs(r);
    if (!err)
        err = log_producers_rebuild(log, min(r->rewrite_from, log->recovered));
    if (!err)
        err = log_sync_rewritten_txn_indexes(log);
    if (!err && log_end_is_damaged(log)) /* new records never go into a damaged segment */
        err = log_roll_durably(log);
    if (!err && log_awaits_reindex(log))
        err = log_reindex_repaired(log);
    return err ? err : segment_load_for_appends(log_active(log));
}

enum err log_recover(struct log *log, const struct log_start *from)
{
    struct recovery r = {.log = log, .from = from, .path = log_path(log), .rewrite_from = INT64_MAX};
    enum err err = listing_read(log->env->io, r.path, &r.listing);

    log->dir_exists = err != E_NOENT;
    if (!err || !log->dir_exists)
        err = find_claim(&r);
    set_offsets(log);

    const bool has_lost_synced_metadata = log->is_metadata && log->dir_exists && log->end < from->synced;
    if (!err && has_lost_synced_metadata)
        err = E_OFFSET_OUT_OF_RANGE;
    if (!err && log->segments_n > 0)
        err = recover_state(&r);
    listing_drop(&r.listing);
    heap_free(log->env->heap, r.path);
    return err;
}
