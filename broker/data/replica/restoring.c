#include "broker/data/replica/restoring.h"
#include "broker/data/replica/partitions_internal.h"
#include "log/producers/marker.h"
#include "proto/restore_codes.h"

#define GOAL_MAX (INT64_C(1) << 60) /* a log can go on from there */
enum { STEP_BYTES = 4 << 20, STEP_MARKERS = 256 };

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

/* The replica leads again when the pool is done. Its followers then find that they end before its start. */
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

/* Finds the batches that continue a log which ends at missing.first. */
static enum err find_next_batches(struct slice rest, struct offset_range missing, struct slice *out)
{
    struct batch_view v;

    *out = SLICE_NULL;
    for (int n = 0; rest.len > 0 && n < RESTORE_BATCHES_MAX && out->len < STEP_BYTES; n++) {
        if (batch_next(&rest, &v))
            return E_INVALID_RECORD;
        if (!out->p && v.base_offset != missing.first)
            continue;
        if (v.base_offset != missing.first || v.last_offset >= missing.end || !batch_crc_ok(&v) ||
            (v.producer_id >= 0 && !(v.producer_id & RESTORED_PRODUCER)))
            return E_INVALID_RECORD;
        *out = slice_of(out->p ? out->p : v.p, out->len + v.len);
        missing.first = v.last_offset + 1;
    }
    return E_OK;
}

static enum err append_batches(struct partitions *ps, struct partition *p, struct slice batches)
{
    struct log_append a = {.bytes = batches, .origin = LOG_FROM_BACKUP, .now_ms = io_wall_ms(ps->io)};

    return batches.len > 0 ? partition_append(ps, p, &a) : E_OK;
}

static enum err abort_open_transactions(struct partitions *ps, struct partition *p)
{
    const struct producers *all = log_producers(p->log);
    struct bytes markers = {.heap = ps->heap};
    enum err err;

    for (uint32_t i = 0, n = 0; i < all->n && n < all->open_n && n < STEP_MARKERS; i++) {
        const struct producer *row = &all->rows[i];

        if (row->txn_first < 0)
            continue;
        marker_build(
            &(struct marker){.producer_id = row->id,
                             .producer_epoch = row->epoch,
                             .coordinator_epoch = row->coordinator_epoch > 0 ? row->coordinator_epoch : 0},
            io_wall_ms(ps->io), &markers);
        n++;
    }
    err = append_batches(ps, p, bytes_slice(&markers));
    bytes_drop(&markers);
    return err;
}

static enum err finish(struct partitions *ps, struct partition *p)
{
    enum err err;

    if (log_damage(p->log)->n > 0) /* it may hide a transaction, or its marker */
        return E_KAFKA_STORAGE_ERROR;
    err = abort_open_transactions(ps, p);
    if (!err && log_synced(p->log) < log_end(p->log))
        partition_flush(ps, p, NULL);
    return err;
}

enum err partition_restore(struct partitions *ps, struct partition *p, struct offset_range goal,
                           struct slice batches)
{
    const int64_t end = log_end(p->log);
    enum err err;

    if (goal.first < 0 || goal.end < goal.first || goal.end > GOAL_MAX)
        return E_INVALID_REQUEST;
    if (!log_settings(p->log)->restoring)
        return end >= goal.end ? E_OK : E_POLICY_VIOLATION;
    if (!replication_enough(&p->rep))
        return E_NOT_ENOUGH_REPLICAS;
    if (log_start(p->log) == end && end < goal.first)
        return restart_at(ps, p, goal.first);
    err = find_next_batches(batches, (struct offset_range){end, goal.end}, &batches);
    if (!err)
        err = append_batches(ps, p, batches);
    return !err && log_end(p->log) >= goal.end ? finish(ps, p) : err;
}

bool partition_is_restored(const struct partition *p, struct offset_range goal)
{
    const int64_t end = log_end(p->log);

    if (!log_settings(p->log)->restoring)
        return end >= goal.end;
    for (int i = 0; i < p->rep.n && goal.first > 0; i++)
        if (p->rep.followers[i].in_isr && p->rep.followers[i].start < goal.first)
            return false;
    return end >= goal.end && log_start(p->log) >= goal.first && partition_last_stable(p) == end &&
           log_synced(p->log) == end;
}
