#include "log/past.h"
#include "base/check.h"
#include "log/log_internal.h"
#include "log/producers/snapshot_files.h"

enum past_state log_past_state(const struct log *log)
{
    return log->manifest.past;
}

void log_set_past_state(struct log *log, enum past_state state)
{
    log->manifest.dirty |= log->manifest.past != state;
    log->manifest.past = (uint8_t)state;
}

void log_note_past_missing(struct log *log)
{
    ASSERT(!log_is_lent(log));
    log_set_past_state(log, PAST_MISSING);
}

void log_past_init(struct log_past *past, struct heap *heap, int64_t end)
{
    *past = (struct log_past){.end = end, .epochs.heap = heap, .producers.heap = heap};
}

void log_past_drop(struct log_past *past)
{
    epochs_drop(&past->epochs);
    bytes_drop(&past->producers);
}

void log_offload_before(struct log *log, int64_t offset)
{
    /* The snapshot at `offset` becomes the past's producer state. But a snapshot that was made after damage
     * may lack what the damaged batches had, even if they are repaired by now. */
    const bool lacks_repaired_batches = log_damage_state(log)->reindex_from < offset;
    const bool lacks_damaged_batches =
        log->producers_missed && ranges_next(log_damage(log), 0).first < offset;
    const bool is_missing =
        log_past_state(log) == PAST_MISSING || lacks_repaired_batches || lacks_damaged_batches;

    ASSERT(log->start <= offset && offset <= log->end);
    log_set_past_state(log, is_missing ? PAST_MISSING : PAST_KEPT);
    log->start = offset;
    log->manifest.dirty = true;
    log_damage_trim(log);
}

/* ---- adopting a past ---- */

/* Durably writes the producer state of `past` to the log's snapshot file for past->end, and sets *crc to that
 * file's CRC. Returns E_MALFORMED if the state is invalid. */
static enum err save_producers(struct log *log, const struct log_past *past, uint32_t *crc)
{
    char *dir = log_path(log);
    struct producers p;
    enum err err = E_OK;

    producers_init(&p, log->env->heap, log->env->seed);
    if (past->producers.len > 0 && snapshot_decode_at(&p, bytes_slice(&past->producers), past->end))
        err = E_MALFORMED;
    p.end = past->end;
    if (!err)
        err = snapshot_write(&p, log->env->io, dir);
    if (!err)
        err = snapshot_sync(log->env->io, dir, past->end);
    *crc = p.snapshot_crc;
    producers_drop(&p);
    heap_free(log->env->heap, dir);
    return err ? err : log_names_sync(log);
}

/* Replaces the log's leader epochs before its start offset with `earlier`. If the two conflict, the log's own
 * epochs stay, because they must match its batches. */
static void prepend_epochs(struct log *log, const struct epochs *earlier)
{
    struct epochs own = log->epochs;

    (void)epochs_truncate_start(&own, log->start);
    (void)epochs_truncate_end(&own, log->end);
    epochs_init(&log->epochs, own.heap);
    epochs_merge(&log->epochs, earlier);
    (void)epochs_truncate_end(&log->epochs, log->start);
    each (row, own)
        (void)epochs_assign(&log->epochs, row->epoch, row->start);
    epochs_drop(&own);
    log->epochs_dirty = true;
}

enum err log_adopt_past(struct log *log, const struct log_past *past)
{
    uint32_t crc;

    if (log_unavailable(log))
        return log_unavailable(log);
    if (past->end < log->start || past->end > log->end || !log_segment_at(log, past->end))
        return E_OFFSET_OUT_OF_RANGE;

    enum err err = save_producers(log, past, &crc);
    if (err == E_MALFORMED)
        return err;
    if (err)
        return log_handle_error(log, err, "saving producers");
    log_offload_before(log, past->end);
    log_set_past_state(log, PAST_KEPT);
    log_segment_at(log, log->start)->snapshot_crc = crc;
    prepend_epochs(log, &past->epochs);
    err = log_producers_rebuild(log, log->start);
    if (!err)
        err = log_sync_rewritten_txn_indexes(log);
    if (err) { /* .txnindex may have lost rows, so consumers would read aborted records */
        log_fail(log, err, "rebuilding the index of aborted transactions");
        return E_KAFKA_STORAGE_ERROR;
    }
    log_assert_valid(log);
    return log_sync(&log, 1, LOG_SYNC_ALL);
}

/* ---- from a log to its copy ---- */

struct past_transfer {
    struct log_past past; /* its producers are read only in past_transfer_apply(), which may wait */
    char *dir;            /* the original log's directory */
    uint32_t crc;         /* the CRC of the original's snapshot at its start offset; 0 if it has none */
};

struct past_transfer *past_transfer_new(const struct log *original)
{
    const struct segment *first = log_segment_at(original, original->start);

    if (log_past_state(original) == PAST_NONE)
        return NULL;

    struct past_transfer *t = heap_alloc(original->env->heap, sizeof(*t));
    log_past_init(&t->past, original->env->heap, original->start);
    epochs_merge(&t->past.epochs, &original->epochs);
    t->dir = log_path(original);
    t->crc = first && log_past_state(original) == PAST_KEPT ? first->snapshot_crc : 0;
    return t;
}

enum err past_transfer_apply(struct past_transfer *t, struct log *copy, int64_t now_ms)
{
    struct producers p;

    /* The original log has gone on meanwhile, so its snapshot may be gone, or be another one by now. */
    producers_init(&p, copy->env->heap, copy->env->seed);
    if (t->crc && !snapshot_read(&p, copy->env->io, t->dir, t->past.end) && p.snapshot_crc == t->crc)
        snapshot_encode(&p, &t->past.producers);
    producers_drop(&p);

    const enum err err = log_restart_offloaded(copy, t->past.end, now_ms);
    if (err || t->past.producers.len == 0)
        return err;
    return log_adopt_past(copy, &t->past);
}

void past_transfer_drop(struct past_transfer *t)
{
    if (!t)
        return;

    struct heap *heap = t->past.epochs.heap;
    log_past_drop(&t->past);
    heap_free(heap, t->dir);
    heap_free(heap, t);
}
