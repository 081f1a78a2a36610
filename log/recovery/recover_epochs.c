/* Finds the leader epochs of a log without a manifest. leader-epoch-checkpoint has no checksum, so each of
 * its rows is compared with the batches on both sides of the row's offset. After any difference, the epochs
 * are read from all batches. The log has no epochs meanwhile, so no batch counts as damaged for having
 * another epoch than the file says. */
#include "log/recovery/recovery.h"

/* True if the batch lies before the file's first row, and yet has a higher epoch. That is no error: if a log
 * is copied into another cluster, its epochs begin anew, and the file loses the rows of the older batches. */
static bool is_from_earlier_cluster(const struct epochs *saved, const struct batch_view *v)
{
    return saved->n > 0 && v->last_offset < saved->v[0].start && v->leader_epoch > saved->v[0].epoch;
}

/* Compares `saved`, the epochs from the file, with the batch at `offset`. Returns E_MALFORMED if that batch
 * has another epoch. Only a readable batch before the recovery point is compared. */
static enum err compare_at(struct log *log, const struct epochs *saved, int64_t offset)
{
    struct batch_view v;
    int64_t at;

    if (offset < log->start || offset >= log->recovered)
        return E_OK;

    const enum err err = segment_find(log_segment_at(log, offset), offset, &at, &v);
    if (err)
        return err == E_EOF || err_damaged(err) ? E_OK : err;
    if (v.leader_epoch == -1 || v.last_offset >= log->recovered || is_from_earlier_cluster(saved, &v))
        return E_OK;
    /* Replicas have different empty batches, so no other replica could correct the epoch of one. So the file
     * counts, and the scrub finds that batch damaged if it differs. */
    if (v.count == 0 && log->opening->is_replicated && offset < log->recovered - 1)
        return E_OK;
    /* The file's first row may begin within a batch, at the log's start offset. */
    if (epochs_at(saved, max(v.base_offset, log->start)) != v.leader_epoch)
        return E_MALFORMED;
    return epochs_at(saved, v.last_offset) == v.leader_epoch ? E_OK : E_MALFORMED;
}

static enum err note_last_synced_offset(struct log *log, const struct batch_view *v, void *last)
{
    if (v->last_offset < log->recovered)
        *(int64_t *)last = v->last_offset;
    return E_OK;
}

/* Only the log's last batch shows whether the file lacks rows at its end. If the disk has lost that batch,
 * the last batch that can still be read takes its place. */
static enum err compare_last_batch(struct log *log, const struct epochs *saved)
{
    int64_t last = log->recovered - 1;
    struct batch_view v;
    int64_t at;

    if (last < log->start)
        return E_OK;
    enum err err = segment_find(log_segment_at(log, last), last, &at, &v);

    if (err == E_EOF || err_damaged(err)) {
        const int64_t last_row = saved->n > 0 ? saved->v[saved->n - 1].start : log->start;

        err = log_visit_headers(log, last_row, NULL, note_last_synced_offset, &last);
    }
    return err ? err : compare_at(log, saved, last);
}

/* Loads the epochs before the recovery point from leader-epoch-checkpoint. Returns E_MALFORMED if the batches
 * contradict the file. The first and the last synced batch are compared too, because the file may lack its first or
 * its last rows. */
static enum err load_synced_epochs(struct recovery *r, struct epochs *saved)
{
    struct log *log = r->log;
    enum err err = epochs_load(saved, log->env->io, r->path);

    (void)epochs_truncate_end(saved, log->recovered);
    if (!err)
        err = compare_at(log, saved, log->start);
    for (int i = 0; i < saved->n && !err; i++) {
        err = compare_at(log, saved, saved->v[i].start - 1);
        if (!err)
            err = compare_at(log, saved, saved->v[i].start);
    }
    return err ? err : compare_last_batch(log, saved);
}

/* The epochs that were found so far. */
struct found_epochs {
    struct epochs epochs;
    bool is_confirmed; /* the file or a second batch has the latest of the epochs too */
    /* The epoch that leader-epoch-checkpoint has for the log's first batch. It is set only if the batches
     * contradict that file, and the partition has other replicas. Otherwise -1. */
    int32_t first_saved;
};

/* Adds the batch's leader epoch to the found_epochs `arg`, if it is a new one. Epochs never fall, and no CRC
 * covers them. So an epoch that only a single batch has is dropped again if the next batch has a lower
 * one. The batch with the dropped epoch must then count as damaged. For example, if the batches have the
 * epochs 64, 0, 0, and the file begins with epoch 0, then epoch 0 begins at the first batch. */
static enum err add_epoch(struct log *log, const struct batch_view *v, void *arg)
{
    struct found_epochs *found = arg;
    struct epochs *e = &found->epochs;
    int64_t start = v->base_offset;

    if (!found->is_confirmed && v->leader_epoch < epochs_latest(e)) {
        if (e->n == 1 && v->leader_epoch == found->first_saved)
            start = e->v[0].start;
        e->n--;
    }
    found->is_confirmed = v->leader_epoch <= epochs_latest(e);
    if (!found->is_confirmed)
        (void)epochs_assign(e, v->leader_epoch, start);
    return E_OK;
}

enum err recovery_adopt_epochs(struct recovery *r)
{
    struct log *log = r->log;
    struct found_epochs found = {.epochs.heap = log->env->heap, .is_confirmed = true, .first_saved = -1};
    int64_t from = log->recovered;
    enum err err = load_synced_epochs(r, &found.epochs);
    const bool is_malformed = err == E_MALFORMED;

    if (is_malformed && log->opening->is_replicated)
        found.first_saved = epochs_at(&found.epochs, log->start);
    if (err == E_NOENT || is_malformed) { /* read the epochs from all batches */
        found.epochs.n = 0;
        from = 0;
        err = E_OK;
    }
    if (!err && from < log->end)
        err = log_visit_headers(log, from, NULL, add_epoch, &found);
    /* A log without epochs gets no warning, because Kafka leaves the file empty until the replica has an
     * epoch. */
    if (is_malformed && found.epochs.n > 0)
        TRACE(log->env->io, log_epochs_rebuilt, log->name);
    epochs_drop(&log->epochs);
    log->epochs = found.epochs;
    return err;
}
