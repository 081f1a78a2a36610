#include "broker/data/replica/restoring.h"
#include "broker/data/replica/partitions_internal.h"
#include "log/producers/marker.h"
#include "proto/restore_codes.h"

/* The highest offset that a restore may ask for. It leaves a log room to grow without an overflow. */
#define GOAL_MAX (INT64_C(1) << 60)
/* The most that one request appends, so that it doesn't block the loop. */
enum { STEP_BYTES = 4 << 20, STEP_MARKERS = 256 };

/* A restart of the log whose result nobody needs: if it fails, the next request restarts the log again. */
struct restart {
    struct msg call;
    struct heap *heap;
    enum err err;
};

static void on_restarted(struct msg *call)
{
    struct restart *r = container_of(call, struct restart, call);

    heap_free(r->heap, r);
}

/* Lets the empty log begin at `offset`. A leader never truncates, so the replica gives up its role until the
 * pool is done. Its followers then find that their logs end before the leader's start, and restart too. */
static enum err restart_at(struct partitions *ps, struct partition *p, int64_t offset)
{
    struct restart *r = heap_alloc(ps->heap, sizeof(*r));

    r->heap = ps->heap;
    p->rep.role = ROLE_NONE;
    waits_end(p, E_NOT_LEADER_OR_FOLLOWER);
    partition_truncate(ps, p, &(struct follow_step){.action = FOLLOW_RESTART, .offset = offset}, &r->err,
                       call_begin(ps->owner->loop, &r->call, on_restarted));
    return E_NOT_LEADER_OR_FOLLOWER;
}

/* Returns true if the batch can be restored as the first of the offsets `missing`. A restored producer id
 * must have the bit RESTORED_PRODUCER, so that it collides with no id of this cluster. */
static bool is_restorable(const struct batch_view *v, struct offset_range missing)
{
    if (v->base_offset != missing.first || v->last_offset >= missing.end || !batch_crc_ok(v))
        return false;
    return v->producer_id < 0 || (v->producer_id & RESTORED_PRODUCER);
}

/* Sets *out to the batches in `rest` that continue a log which ends at missing.first. Skips the batches
 * before them, which a repeated request may have. */
static enum err find_next_batches(struct slice rest, struct offset_range missing, struct slice *out)
{
    struct batch_view v;

    *out = SLICE_NULL;
    for (int n = 0; rest.len > 0 && n < RESTORE_BATCHES_MAX && out->len < STEP_BYTES; n++) {
        if (batch_next(&rest, &v))
            return E_INVALID_RECORD;
        if (!out->p && v.base_offset != missing.first)
            continue;
        if (!is_restorable(&v, missing))
            return E_INVALID_RECORD;
        *out = slice_of(out->p ? out->p : v.p, out->len + v.len);
        missing.first = v.last_offset + 1;
    }
    return E_OK;
}

static enum err append_batches(struct partitions *ps, struct partition *p, struct slice batches)
{
    struct log_append a = {.bytes = batches, .origin = LOG_FROM_BACKUP, .now_ms = io_wall_ms(ps->io)};

    if (batches.len == 0)
        return E_OK;
    return partition_append(ps, p, &a);
}

/* Returns the epoch of the marker that aborts the producer's transaction. After an undeletion the producer may
 * still run. A higher epoch fences it, or else it could commit the second half of its transaction here. */
static int16_t epoch_of_abort(const struct producer *row)
{
    const bool may_run = !(row->id & RESTORED_PRODUCER);

    return may_run && row->epoch < INT16_MAX ? (int16_t)(row->epoch + 1) : row->epoch;
}

/* Appends an abort marker for up to STEP_MARKERS transactions that were open at the restore point. No
 * coordinator knows these transactions, so they would block read_committed consumers for ever. */
static enum err abort_open_transactions(struct partitions *ps, struct partition *p)
{
    const struct producers *all = log_producers(p->log);
    struct bytes markers = {.heap = ps->heap};

    for (uint32_t i = 0, n = 0; i < all->n && n < all->open_n && n < STEP_MARKERS; i++) {
        const struct producer *row = &all->rows[i];

        if (row->txn_first < 0)
            continue;
        marker_build(&(struct marker){.producer_id = row->id,
                                      .producer_epoch = epoch_of_abort(row),
                                      .coordinator_epoch = max(row->coordinator_epoch, 0)},
                     io_wall_ms(ps->io), &markers);
        n++;
    }

    const enum err err = append_batches(ps, p, bytes_slice(&markers));

    bytes_drop(&markers);
    return err;
}

/* Completes a log that has all records of the restore: aborts its open transactions, and syncs it. */
static enum err finish(struct partitions *ps, struct partition *p)
{
    if (log_damage(p->log)->n > 0) /* the damage may hide a transaction, or its marker */
        return E_KAFKA_STORAGE_ERROR;
    const enum err err = abort_open_transactions(ps, p);

    if (!err && log_synced(p->log) < log_end(p->log))
        partition_flush(ps, p, NULL);
    return err;
}

enum err partition_restore(struct partitions *ps, struct partition *p, struct offset_range goal,
                           struct slice batches)
{
    const int64_t end = log_end(p->log);

    if (goal.first < 0 || goal.end < goal.first || goal.end > GOAL_MAX)
        return E_INVALID_REQUEST;
    if (!log_settings(p->log)->restoring)
        return end >= goal.end ? E_OK : E_POLICY_VIOLATION;
    if (!replication_enough(&p->rep))
        return E_NOT_ENOUGH_REPLICAS;
    if (log_start(p->log) == end && end < goal.first)
        return restart_at(ps, p, goal.first);
    enum err err = find_next_batches(batches, (struct offset_range){end, goal.end}, &batches);

    if (!err)
        err = append_batches(ps, p, batches);
    if (err || log_end(p->log) < goal.end)
        return err;
    return finish(ps, p);
}

bool partition_lacks_kept_log(const struct partition *p)
{
    return log_lacks_kept_log(p->log);
}

bool partition_is_restored(const struct partition *p, struct offset_range goal)
{
    const int64_t end = log_end(p->log);

    if (!log_settings(p->log)->restoring)
        return end >= goal.end;
    /* If the goal has no records, only a follower's start shows that the follower has restarted its log. */
    for (int i = 0; i < p->rep.n && goal.first > 0; i++)
        if (p->rep.followers[i].in_isr && p->rep.followers[i].start < goal.first)
            return false;

    const bool has_goal = log_start(p->log) >= goal.first && end >= goal.end;

    return has_goal && partition_last_stable(p) == end && log_synced(p->log) == end;
}
