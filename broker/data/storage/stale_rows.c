/* Implements stale_rows.h. A row that becomes stale gets the number of the next checkpoint to begin, because
 * a running checkpoint may already have taken the old row. */
#include "broker/data/storage/store_internal.h"

void stale_rows_add(struct store *st, struct slice topic, int32_t index)
{
    for (int i = 0; i < st->n_dirs; i++) {
        struct stale_rows *r = &st->dirs[i].stale_rows;

        r->needed = r->begun + 1;
        if (!store_dir_is_offline(st, i))
            checkpoint_set(&r->replaced_by, topic, index, r->needed);
    }
    st->dirty = true;
}

void stale_rows_add_above(struct store *st, const struct stored_partition *s, int64_t start,
                          int64_t recovery_point)
{
    if (s->start > start || s->recovery_point > recovery_point)
        stale_rows_add(st, s->topic, s->index);
}

bool stale_rows_have(const struct store *st, int dir, const struct stored_partition *s)
{
    const struct stale_rows *r = &st->dirs[dir].stale_rows;

    return checkpoint_get(&r->replaced_by, s->topic, s->index) > r->saved;
}

void stale_rows_replace(struct store *st, int dir, const struct stored_partition *s, struct msg *call)
{
    if (st->stopping || !stale_rows_have(st, dir, s)) {
        loop_return(call);
        return;
    }
    COVER(log_waits_for_stale_checkpoint_rows);
    *vector_add(st->heap, &st->dirs[dir].stale_rows.calls) = call;
    checkpointer_request(st->checkpointer, dir);
}

void stale_rows_begin_checkpoint(struct stale_rows *r)
{
    r->begun++;
    r->n_served = r->calls.n;
}

/* Completes the `n` calls that have waited longest. */
static void return_calls(struct stale_rows *r, int n)
{
    for (int i = 0; i < n; i++)
        loop_return(r->calls.v[i]);
    if (n == r->calls.n)
        vector_drop(r->replaced_by.heap, &r->calls);
    else
        vector_remove(&r->calls, 0, n);
    r->n_served = 0;
}

void stale_rows_end_checkpoint(struct stale_rows *r, bool saved)
{
    ASSERT(r->saved <= r->begun && r->n_served <= r->calls.n);
    return_calls(r, r->n_served);
    if (saved)
        r->saved = r->begun;
    if (r->saved >= r->needed) { /* no stale row is left, so the names are freed */
        checkpoint_drop(&r->replaced_by);
        checkpoint_init(&r->replaced_by, r->replaced_by.heap, 0);
    }
}

void stale_rows_stop(struct stale_rows *r)
{
    return_calls(r, r->calls.n);
}
