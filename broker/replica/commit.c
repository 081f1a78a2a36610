/* Appends record batches to partitions. All appends of one turn of the DISK loop share one flush to disk. */
#include "broker/replica/partitions_internal.h"

enum err partition_append(struct partitions *ps, struct partition *p, struct log_append *a, bool *wait)
{
    enum err err = log_append(p->log, a);
    int64_t appended = a->duplicate ? 0 : (int64_t)a->bytes.len;

    if (err)
        return err;
    if (!list_empty(&p->verifications) && !a->duplicate)
        verifications_appended(ps, p, a->bytes);
    *wait = a->flush_due || (a->duplicate && log_settings(p->log)->durable && a->last_offset >= p->rep.hw);
    if (!a->duplicate) {
        p->received_bytes += a->bytes.len;
        p->received_records += (uint64_t)(a->last_offset - a->base_offset + 1);
    }
    p->unseen_bytes += appended;
    partition_notify_followers(ps, p, appended);
    if (*wait) {
        if (list_empty(&p->unsynced))
            list_add(&ps->unsynced, &p->unsynced);
        return E_OK;
    }
    partition_advance(ps, p);
    maintenance_appended(ps, p);
    return E_OK;
}

/* If a log can't be synced, its directory is offline afterwards. Callers that wait for the flush have to check that. */
void unsynced_flush(struct partitions *ps)
{
    struct log *batch[SYNC_MAX];
    struct list turn;
    int n;

    do {
        n = 0;
        list_init(&turn);
        while (n < SYNC_MAX && !list_empty(&ps->unsynced)) {
            struct partition *p = list_first(&ps->unsynced, struct partition, unsynced);
            list_remove(&p->unsynced);
            list_add(&turn, &p->unsynced);
            batch[n++] = p->log;
        }
        if (n > 0 && log_sync(batch, n, LOG_SYNC_DATA) != E_OK)
            TRACE(ps->io, sync_failed, n);
        list_each_safe (it, &turn) {
            struct partition *p = container_of(it, struct partition, unsynced);
            list_remove(it);
            partition_advance(ps, p);
            partition_notify(ps, p, INT64_MAX);
            maintenance_appended(ps, p);
        }
    } while (n == SYNC_MAX);
}

/* Flushes all appends of this turn together, then answers the requests that wait for that. */
void commit_now(struct partitions *ps)
{
    struct list turn;

    unsynced_flush(ps);
    list_init(&turn);
    list_take(&turn, &ps->commits);
    list_each_safe (it, &turn) {
        struct shard *shard = container_of(it, struct shard, commit);
        list_remove(it);
        shard->committed(shard); /* last touch */
    }
}

static void commit_run(struct msg *msg)
{
    struct partitions *ps = container_of(msg, struct partitions, commit);

    ps->commit_posted = false;
    commit_now(ps);
}

void partitions_commit(struct partitions *ps, struct shard *shard, void (*committed)(struct shard *))
{
    shard->committed = committed;
    list_add(&ps->commits, &shard->commit);
    partitions_flush(ps);
}

void partitions_flush(struct partitions *ps)
{
    if (ps->commit_posted)
        return;
    ps->commit_posted = true;
    loop_post(ps->disk->loop, &ps->commit, commit_run);
}
