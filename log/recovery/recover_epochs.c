/* Recovers the leader epochs of a log that is being opened. leader-epoch-checkpoint has no checksum, and no CRC covers the epoch in a
 * batch. So the file is compared with the batches on both sides of each row, and only then is either of them blamed. If a single batch
 * differs, and no wrong digit in the file explains that, the batch is damaged. After any other difference the epochs are read from all
 * batches. */
#include "log/log_internal.h"

enum { CHECK_AHEAD = 4096 };

/* The batches that have been compared with the file, in the order of their offsets. */
struct comparison {
    int64_t next;            /* the offset after the last one */
    int32_t last_epoch;      /* of the last one */
    bool is_out_of_order;    /* one has a lower epoch than the one before it */
    struct epochs confirmed; /* the epochs of those that match the file */
    int n_different;
    struct batch_view different; /* the last of those that don't match */
};

/* The first row may begin within a batch, at the log's start. */
static void compare_batch(const struct log *log, struct comparison *c, const struct batch_view *v)
{
    int64_t first = v->base_offset > log->start ? v->base_offset : log->start;

    if (v->leader_epoch == -1 || v->last_offset < c->next || v->last_offset >= log->recovered ||
        ranges_contain(log_damage(log), v->last_offset))
        return;
    c->is_out_of_order |= v->leader_epoch < c->last_epoch;
    c->last_epoch = v->leader_epoch;
    c->next = v->last_offset + 1;
    if (epochs_at(&log->epochs, first) == v->leader_epoch &&
        epochs_at(&log->epochs, v->last_offset) == v->leader_epoch) {
        (void)epochs_assign(&c->confirmed, v->leader_epoch, first);
    } else {
        c->n_different++;
        c->different = *v;
    }
}

/* Compares the batch at `offset`, and a few before it. */
static enum err compare_at(struct log *log, struct comparison *c, int64_t offset)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err;

    if (offset < c->next || offset >= log->recovered)
        return E_OK;
    if ((err = segment_walk_to(&w, log_segment_at(log, offset), offset - 1, CHECK_AHEAD)))
        return err;
    while (w.next <= offset && !(err = segment_walk_head(&w, &v)))
        compare_batch(log, c, &v);
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

/* A wrong digit either moves the start of an epoch, or changes the epoch of all batches of a row. */
static bool is_file_wrong(const struct log *log, const struct comparison *c)
{
    const int32_t epoch = c->different.leader_epoch;
    const int32_t saved = epochs_at(&log->epochs, c->different.last_offset);

    if (c->n_different != 1)
        return c->n_different > 1;
    if (c->is_out_of_order)
        return false;
    if (epochs_contain(&log->epochs, epoch))
        return true;
    return !epochs_contain(&c->confirmed, saved) && !epochs_differ_in_one_high_bit(epoch, saved);
}

/* E_MALFORMED: log->epochs is wrong. Otherwise, if a batch is wrong, it sets *damaged to that batch's last offset. */
static enum err check_saved_epochs(struct log *log, const struct epochs *scanned, int64_t *damaged)
{
    const int32_t next_epoch = epochs_at(scanned, log->recovered); /* -1: there was no scan */
    struct comparison c = {.next = log->start};
    enum err err = E_OK;

    epochs_init(&c.confirmed, log->env->heap);
    for (int i = 0; i < log->epochs.n && !err; i++) {
        err = compare_at(log, &c, log->epochs.v[i].start - 1);
        if (!err)
            err = compare_at(log, &c, log->epochs.v[i].start);
    }
    if (!err)
        err = compare_at(log, &c, log->recovered - 1);
    c.is_out_of_order |= next_epoch >= 0 && next_epoch < c.last_epoch;
    if (!err && is_file_wrong(log, &c))
        err = E_MALFORMED;
    if (!err && c.n_different > 0)
        *damaged = c.different.last_offset;
    epochs_drop(&c.confirmed);
    return err;
}

/* Once the epochs are known, reading the batch's header notes its damage. */
static enum err note_damaged_batch(struct log *log, int64_t offset)
{
    struct batch_view head;
    int64_t at;
    enum err err = segment_find(log_segment_at(log, offset), offset, &at, &head);

    return err_damaged(err) ? E_OK : err;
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
    (void)epochs_truncate_start(scanned, log->recovered);
    for (int i = scanned->n; i-- > 0;)
        if (ranges_contain(log_damage(log), scanned->v[i].start))
            vector_remove(scanned, i, 1);
    epochs_merge(&log->epochs, scanned);
}

/* True if the log is damaged where only its batches would have shown the epochs. */
static bool does_damage_hide_epochs(const struct log *log)
{
    const struct log_start *from = log->opening;

    if (from->epochs == EPOCHS_LOST)
        return log_damage(log)->n > 0;
    return !from->past.clean && ranges_next(log_damage(log), from->recovery_point).first < INT64_MAX;
}

enum err log_recover_epochs(struct log *log, const char *path)
{
    struct epochs scanned = log->epochs, saved;
    int64_t damaged = -1;
    enum err err;

    epochs_init(&log->epochs, log->env->heap);
    epochs_init(&saved, log->env->heap);
    err = epochs_load(&saved, log->env->io, path);
    epochs_merge(&log->epochs, &saved);
    if (!err)
        err = check_saved_epochs(log, &scanned, &damaged);
    if (err == E_MALFORMED)
        TRACE(log->env->io, log_epochs_rebuilt, log->name);
    if (err == E_NOENT || err == E_MALFORMED) {
        log->epochs.n = 0;
        log->opening->epochs = EPOCHS_LOST;
        err = log_visit_headers(log, 0, NULL, log_record_epoch, NULL);
    } else {
        merge_scanned_epochs(log, &scanned);
    }
    /* In this order an empty log keeps no epoch. After a crash in log_restart_at(), the file has those of the old records. */
    (void)epochs_truncate_start(&log->epochs, log->start);
    (void)epochs_truncate_end(&log->epochs, log->end);
    log->epochs_dirty = !epochs_are_equal(&log->epochs, &saved);
    if (does_damage_hide_epochs(log))
        log_damage_edit(log)->hides_epochs = true;
    log->opening->epochs = EPOCHS_KNOWN;
    epochs_drop(&scanned);
    epochs_drop(&saved);
    return damaged >= 0 ? note_damaged_batch(log, damaged) : err;
}
