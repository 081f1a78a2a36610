/* Opens a log from its files, in two steps.
 *
 * 1. What the log claims: its rows, start and leader epochs. That is its manifest, with the row from the
 *    directory's checkpoint, and the good batches that follow (tail.c). Without a manifest the files have to
 *    do (adopt.c).
 * 2. What it can serve. Files that are missing or too short are damage, and new records then go to a new
 *    segment. Indexes and producers are made again from the last sync on. The scrub compares the rest with
 *    the rows.
 *
 * After a clean stop nothing follows the manifest, so nothing is scanned. Recovery may be repeated, so a
 * crash during it does no harm. */
#include "base/cover.h"
#include "log/clean/swap.h"
#include "log/damage/damage.h"
#include "log/recovery/recovery.h"
#include "log/segment/aborted.h"

/* ---- 1. the claim ---- */

/* A checkpoint saves the manifest and its tip before the recovery point. So if that point covers a segment
 * beyond both, the disk has put the manifest back. The same is likely if compaction can have removed the
 * manifest's last segment. */
static bool is_manifest_outdated(const struct recovery *r, const struct manifest *m)
{
    const struct manifest_tip *tip = &r->from->tip;
    const struct manifest_row *last = &m->tip.active.row;
    const int64_t tip_end = tip->log_id == m->tip.log_id ? tip->active.row.end : 0;
    /* log_restart_at() saves an empty manifest before it creates that segment. */
    const bool may_be_restarting = m->start == last->end && tip->generation != m->tip.generation;
    const bool is_merged = r->log->config->cleanup_compact && !may_be_restarting &&
                           !listing_has_file(&r->listing, last->base, SEGMENT_LOG);

    each (segment, r->listing.segments) {
        const int64_t base = segment->base;

        if (base > last->end && base > tip_end && (base <= r->from->recovery_point || is_merged))
            return true;
    }
    return false;
}

/* E_MALFORMED: the newest manifest is invalid, another partition's, or older than the checkpoint. */
static enum err read_manifest(const struct recovery *r, struct manifest *m)
{
    const struct manifest_tip *tip = &r->from->tip;
    enum err err = manifest_read(r->log->env->io, r->path, r->listing.generation, m);

    if (err)
        return err;
    if (!uuid_eq(m->topic_id, r->log->topic_id) || m->partition != log_partition_index(r->log) ||
        (tip->log_id == m->tip.log_id && tip->generation > m->tip.generation) || is_manifest_outdated(r, m))
        return E_MALFORMED;
    if (tip->generation == m->tip.generation && tip->manifest_crc == m->tip.manifest_crc &&
        tip->active.row.base == m->tip.active.row.base && tip->active.row.end >= m->tip.active.row.end) {
        m->tip = *tip;
        return E_OK;
    }
    /* A killed process may not have synced its name, and files are about to be removed on its word. */
    err = log_names_sync(r->log);
    return err == E_FULL ? E_OK : err;
}

static enum err finish_swaps(struct recovery *r, const struct manifest *m)
{
    enum err err;

    if (!r->listing.has_swap)
        return E_OK;
    if ((err = clean_swap_recover(r->log->env->io, r->path, m)))
        return err;
    listing_drop(&r->listing);
    return listing_read(r->log->env->io, r->path, &r->listing);
}

static enum err claim_by_manifest(struct recovery *r, const struct manifest *m)
{
    struct log *log = r->log;
    enum err err = finish_swaps(r, m);

    log_manifest_restore(log, m);
    log->recovered = m->tip.active.row.end;
    if (!err && r->listing.n_manifests > 1)
        err = manifest_remove_before(log->env->io, r->path, m->tip.generation);
    if (!err)
        err = recovery_remove_limit(r);
    if (!err)
        err = listing_add_segments(r, m->tip.active.row.base);
    return err ? err : recovery_scan_tail(r, (uint32_t)m->closed.n);
}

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

/* True if the directory would give the log records or a start offset: the name of an empty segment is one. */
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

/* E_MALFORMED: the directory is, or may be, another topic's. A manifest overrules partition.metadata, which
 * has no checksum. */
static enum err check_topic_id(const struct recovery *r, bool has_manifest)
{
    struct log *log = r->log;
    struct uuid found;
    enum err err = log_dir_topic_id(log->env->io, log->dir->path, log->name, &found);
    bool may_be_other_topic = !err && !has_manifest;

    if (err && err != E_NOENT && err != E_MALFORMED)
        return err;
    if (uuid_is_zero(log->topic_id))
        return E_OK;
    /* The last process may never have synced this partition. The metadata log doesn't depend on its id. */
    if (!r->from->past.clean && r->from->recovery_point == 0 && !log->is_metadata)
        log->dirty |= DIRTY_ID | DIRTY_NAMES | DIRTY_PARENT;
    if (!err && uuid_eq(found, log->topic_id))
        return E_OK;
    if (!has_manifest && r->from->needs_id && (err = check_has_offsets(r, &may_be_other_topic)))
        return err;
    return may_be_other_topic ? E_MALFORMED : log_create_dir(log);
}

static enum err find_claim(struct recovery *r)
{
    struct log *log = r->log;
    struct manifest m = {.epochs.heap = log->env->heap};
    enum err err = r->listing.generation > 0 && !log->is_metadata ? read_manifest(r, &m) : E_MALFORMED;
    const bool has_manifest = !err;

    if (!err || err == E_MALFORMED)
        err = log->dir_exists ? check_topic_id(r, has_manifest) : E_OK;
    if (!err)
        err = has_manifest ? claim_by_manifest(r, &m) : claim_by_files(r);
    manifest_drop(&m);
    return err;
}

static void set_offsets(struct log *log)
{
    log->end = log->segments_n > 0 ? log_active(log)->row.end : 0;
    if (log->segments_n > 0 && log->start < log->segments[0]->base)
        log->start = log->segments[0]->base;
    if (log->start > log->end)
        log->start = log->end;
    if (log->recovered > log->end)
        log->recovered = log->end;
    log->synced = log->recovered;
    for (uint32_t i = 0; i < log->segments_n; i++)
        log->segments[i]->size = log->segments[i]->row.size;
    log_damage_trim(log);
}

/* ---- 2. the files ---- */

/* The rows of .txnindex after the manifest's are made again from the batches. */
static enum err check_aborted(struct recovery *r, struct segment *s)
{
    enum err err = s->row.aborted_n > 0 ? E_MALFORMED : E_OK;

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

/* This reads the last page of the index and the headers after its last row. It also rebuilds an index that is
 * far too sparse. */
static enum err check_segment_end(struct segment *s)
{
    const struct offset_range all = {s->base, s->row.end};
    const struct damage *known = s->damage;
    struct batch_view head;
    int64_t at, size;
    enum err err = segment_find(s, INT64_MAX, &at, &head);

    if (!err || err == E_EOF || err_damaged(err))
        err = segment_file_size(s, SEGMENT_LOG, &size);
    if (!err && size < s->row.size && !ranges_contain(log_damage(s->log), all.end - 1))
        err = segment_rebuild_indexes(s); /* finds where the loss begins */
    /* The index has to keep the way past new damage, which the next checkpoint may no longer show. */
    if (!err && s->damage != known && s->damage->end < s->size &&
        (err = segment_rebuild_indexes(s)) == E_FULL)
        err = E_OK;
    if (!err && size < s->row.size && ranges_next(log_damage(s->log), all.first).first >= all.end)
        log_note_missing(s->log, all);
    return err;
}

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
    if (s != log_active(log) && !s->unsynced)
        segment_release_files(s);
    return err;
}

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

/* With a manifest, leader-epoch-checkpoint is only kept for Kafka. */
static enum err recover_epochs(struct recovery *r)
{
    struct log *log = r->log;
    struct epochs saved = {.heap = log->env->heap};
    enum err err = log_has_manifest(log) ? E_OK : recovery_adopt_epochs(r);
    enum err load_err = epochs_load(&saved, log->env->io, r->path);

    /* In this order an empty log keeps no epoch, unless it has a past. */
    if (log_past_state(log) == PAST_NONE)
        (void)epochs_truncate_start(&log->epochs, log->start);
    (void)epochs_truncate_end(&log->epochs, log->end);
    log->epochs_dirty = load_err == E_MALFORMED || !epochs_are_equal(&log->epochs, &saved);
    epochs_drop(&saved);
    return err;
}

static enum err recover_state(struct recovery *r)
{
    struct log *log = r->log;
    enum err err = log->dir_exists ? E_OK : log_create_dir(log);

    if (!err)
        err = check_segments(r);
    if (!err)
        err = recover_epochs(r);
    if (!err)
        err = log_producers_rebuild(log, min(r->rewrite_from, log->recovered));
    if (!err)
        err = log_sync_rewritten_txn_indexes(log);
    if (!err && log_end_is_damaged(log))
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
    if (!err && log->is_metadata && log->dir_exists && log->end < from->synced)
        err = E_OFFSET_OUT_OF_RANGE;
    if (!err && log->segments_n > 0)
        err = recover_state(&r);
    listing_drop(&r.listing);
    heap_free(log->env->heap, r.path);
    return err;
}
