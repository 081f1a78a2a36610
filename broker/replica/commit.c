/* Takes a leader's records from the append to the high watermark:
 *
 *     partition_append() ─► the flush of this turn, if one is due ─► partition_advance_hw() ─┬► partition_hw_rose()
 *                                a follower's next fetch ─► partition_on_follower_fetch() ───┘   (isr.c)
 *
 * All appends of one turn of the serving loop share one flush. replication.h decides how far the high watermark rises. */
#include "broker/replica/partitions_internal.h"

void commit_init(struct partitions *ps)
{
    list_init(&ps->commit.unsynced);
    list_init(&ps->commit.flush_waits);
}

void commit_init_partition(struct partition *p)
{
    list_init(&p->commit.unsynced);
}

void commit_forget(struct partition *p)
{
    list_remove(&p->commit.unsynced);
}

/* ---- the append ---- */

enum err partition_append(struct partitions *ps, struct partition *p, struct log_append *a, bool *must_flush)
{
    enum err err = partition_check_prepared(ps, p);

    a->leader_epoch = p->rep.leader_epoch;
    if (!err)
        err = log_append(p->log, a);
    if (err)
        return err;
    if (!a->duplicate) {
        verifications_appended(ps, p, a->bytes);
        p->commit.received.bytes += a->bytes.len;
        p->commit.received.records += (uint64_t)(a->last_offset - a->base_offset + 1);
    }
    watchers_appended(ps, p, a->duplicate ? 0 : (int64_t)a->bytes.len);
    *must_flush =
        a->flush_due || (a->duplicate && log_settings(p->log)->durable && a->last_offset >= p->rep.hw);
    if (*must_flush) {
        commit_sync_later(ps, p);
        return E_OK;
    }
    partition_advance_hw(ps, p);
    store_appended(ps->store, p->open);
    return E_OK;
}

struct received partition_received(const struct partition *p)
{
    return p->commit.received;
}

enum err partition_delete_records(struct partitions *ps, struct partition *p, int64_t offset)
{
    return store_delete_records(ps->store, p->open, offset);
}

/* ---- the flush ---- */

void commit_sync_later(struct partitions *ps, struct partition *p)
{
    if (list_empty(&p->commit.unsynced))
        list_add(&ps->commit.unsynced, &p->commit.unsynced);
}

/* If a log can't be synced, its directory is offline afterwards. Callers that wait for the flush have to check that. */
void commit_sync_now(struct partitions *ps)
{
    struct log *logs[SYNC_MAX];
    struct list synced;
    int n;

    do {
        n = 0;
        list_init(&synced);
        while (n < SYNC_MAX && !list_empty(&ps->commit.unsynced)) {
            struct partition *p = list_first(&ps->commit.unsynced, struct partition, commit.unsynced);

            list_remove(&p->commit.unsynced);
            list_add(&synced, &p->commit.unsynced);
            logs[n++] = p->log;
        }
        if (n > 0 && log_sync(logs, n, LOG_SYNC_DATA) != E_OK)
            TRACE(ps->io, sync_failed, n);
        list_each_safe (it, &synced) {
            struct partition *p = container_of(it, struct partition, commit.unsynced);

            list_remove(it);
            partition_advance_hw(ps, p);
            watchers_wake_all(ps, p);
            store_appended(ps->store, p->open);
        }
    } while (n == SYNC_MAX);
}

void partition_flush(struct partitions *ps, struct partition *p, struct msg *call)
{
    commit_sync_later(ps, p);
    commit_sync_now(ps);
    loop_return(call);
}

static void sync_and_end_flush_waits(struct msg *msg)
{
    struct partitions *ps = container_of(msg, struct partitions, commit.flush);
    struct list waits;

    ps->commit.flush_posted = false;
    commit_sync_now(ps);
    list_init(&waits);
    list_take(&waits, &ps->commit.flush_waits);
    list_each_safe (it, &waits) {
        struct flush_wait *w = container_of(it, struct flush_wait, link);

        list_remove(it);
        w->done(w); /* may free w */
    }
}

void partitions_flush(struct partitions *ps, struct flush_wait *w)
{
    if (w)
        list_add(&ps->commit.flush_waits, &w->link);
    if (ps->commit.flush_posted)
        return;
    ps->commit.flush_posted = true;
    loop_post(ps->owner->loop, &ps->commit.flush, sync_and_end_flush_waits);
}

bool commit_is_pending(const struct partitions *ps)
{
    return ps->commit.flush_posted;
}

/* ---- the high watermark ---- */

/* Checks invariants 1 and 2 of partitions.h. */
static bool invariants_hold(const struct partition *p)
{
    return p->rep.hw <= log_end(p->log) && (p->rep.role != ROLE_LEADER || log_start(p->log) <= p->rep.hw) &&
           (!log_settings(p->log)->durable || p->rep.hw <= log_synced(p->log));
}

void partition_advance_hw(struct partitions *ps, struct partition *p)
{
    int64_t to = log_settings(p->log)->durable ? log_synced(p->log) : log_end(p->log);
    bool not_synced = p->rep.role == ROLE_LEADER && to < p->rep.end; /* log.durable has just been set */

    if (not_synced) /* clients can still read what they could read before */
        to = p->rep.end;
    if (replication_set_log_end(&p->rep, to, partitions_now_ms(ps)))
        partition_hw_rose(ps, p);
    ASSERT(not_synced || invariants_hold(p));
}

void partition_hw_rose(struct partitions *ps, struct partition *p)
{
    watchers_hw_rose(ps, p);
    store_offsets_changed(ps->store);
    waits_hw_rose(p);
}
