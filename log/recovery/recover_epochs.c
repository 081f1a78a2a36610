/* Recovers the leader epochs of a log that is being opened. leader-epoch-checkpoint has no checksum, and no CRC covers the epoch in a
 * batch. So the file is compared with the batches on both sides of each row. A batch that differs from its neighbours is damaged
 * (epochs_is_outlier()). Any other difference shows that the file is wrong, and then the epochs are read from all batches. */
#include "log/log_internal.h"

enum { CHECK_AHEAD = 4096 };

/* The first row may begin within a batch, at the log's start. */
static bool contradicts_epochs(const struct log *log, const struct batch_view *v)
{
    int64_t first = v->base_offset > log->start ? v->base_offset : log->start;

    if (v->leader_epoch < 0 || v->last_offset < log->start || ranges_contain(log_damage(log), v->last_offset))
        return false;
    return epochs_at(&log->epochs, first) != v->leader_epoch ||
           epochs_at(&log->epochs, v->last_offset) != v->leader_epoch;
}

/* E_MALFORMED: log->epochs is wrong for the batch at `offset`, or for one just before it. */
static enum err check_epoch_at(struct log *log, int64_t offset, int64_t saved_end)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err;

    if (offset < log->start || offset >= saved_end)
        return E_OK;
    if ((err = segment_walk_to(&w, log_segment_at(log, offset), offset - 1, CHECK_AHEAD)))
        return err;
    w.epochs_end = saved_end;
    while (!err && w.next <= offset && !(err = segment_walk_head(&w, &v)))
        if (v.last_offset < saved_end && contradicts_epochs(log, &v))
            err = E_MALFORMED;
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

static enum err check_saved_epochs(struct log *log, int64_t saved_end)
{
    enum err err = check_epoch_at(log, saved_end - 1, saved_end);

    for (int i = 0; i < log->epochs.n && !err; i++) {
        err = check_epoch_at(log, log->epochs.v[i].start - 1, saved_end);
        if (!err)
            err = check_epoch_at(log, log->epochs.v[i].start, saved_end);
    }
    return err;
}

/* The CRC doesn't cover the field, and very old batches have no epoch. */
enum err log_record_epoch(struct log *log, const struct batch_view *v, void *unused)
{
    if (v->leader_epoch >= 0)
        (void)epochs_assign(&log->epochs, v->leader_epoch, v->base_offset);
    return E_OK;
}

/* After the recovery point the scan knows better than the file, except where the batches are damaged. Without those rows, followers that
 * have the lost batches would be told to truncate them. */
static void merge_scanned_epochs(struct log *log, struct epochs *scanned)
{
    for (int i = log->epochs.n; i-- > 0 && log->epochs.v[i].start >= log->recovered;)
        if (!ranges_contain(log_damage(log), log->epochs.v[i].start))
            vector_remove(&log->epochs, i, 1);
    for (int i = scanned->n; i-- > 0;)
        if (ranges_contain(log_damage(log), scanned->v[i].start))
            vector_remove(scanned, i, 1);
    epochs_merge(&log->epochs, scanned);
}

enum err log_recover_epochs(struct log *log, const char *path)
{
    struct epochs scanned = log->epochs, saved;
    enum err err;

    epochs_init(&log->epochs, log->env->heap);
    epochs_init(&saved, log->env->heap);
    err = epochs_load(&saved, log->env->io, path);
    epochs_merge(&log->epochs, &saved);
    if (!err)
        err = check_saved_epochs(log, log->recovered);
    if (err == E_MALFORMED)
        TRACE(log->env->io, log_epochs_rebuilt, log->name);
    if (err == E_NOENT || err == E_MALFORMED) {
        log->epochs.n = 0;
        err = log_visit_headers(log, 0, NULL, log_record_epoch, NULL);
    } else {
        merge_scanned_epochs(log, &scanned);
    }
    /* In this order an empty log keeps no epoch. After a crash in log_restart_at(), the file has those of the old records. */
    (void)epochs_truncate_start(&log->epochs, log->start);
    (void)epochs_truncate_end(&log->epochs, log->end);
    log->epochs_dirty = !epochs_are_equal(&log->epochs, &saved);
    epochs_drop(&scanned);
    epochs_drop(&saved);
    return err;
}
