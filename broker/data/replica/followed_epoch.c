/* Stores on disk which leader epoch each replica has followed last.
 *
 * Of two logs that diverge, the one that has followed the later leader is elected
 * (metadata/election/election.h). Batches can't tell which log that is: no checksum covers their epochs, and
 * a leader also commits the records of earlier leaders. In Raft each leader begins with an empty record. Here
 * that would use up an offset. So each replica stores an "entry" in the node's epoch journal instead, which
 * says where the leader's epoch begins, and where the epochs before it begin.
 *
 * 1. Until its entry is on disk, a replica owes the epoch: a follower acknowledges nothing, and a leader
 *    commits nothing (replication.h).
 * 2. A leader stores its entry at once. A follower does when the leader has found that its log agrees, and
 *    reaches the epoch's start.
 * 3. So an entry describes that leader's log, and stays true whatever happens to the replica's files. The
 *    entry confirms a log as far as both have the same epochs at the same offsets.
 * 4. An entry reaches back before all that a power cut or the next leader can take from the log. So the entry
 *    confirms what is left.
 * 5. A batch that the manifest vouches for proves its epoch as well. So the journal may be lost with the
 *    metadata, even on all nodes.
 *
 * Epoch 0 begins at offset 0, and needs no entry. Nor does a single replica. */
#include "base/cover.h"
#include "broker/data/replica/partitions_internal.h"
#include "log/dir/epoch_journal.h"
#include "log/manifest.h"
#include "metadata/election/reported_logs.h"

/* One write of a partition's entry to the epoch journal. */
struct entry_write {
    struct epochs_write write;
    struct partitions *ps;
    struct msg *call; /* may be NULL */
};

/* Returns the end of the batches that the manifest vouches for (rule 5), or 0 if the log is in any doubt. */
static int64_t vouched_end(const struct log *log)
{
    if (!log_is_verified(log) || log_damage(log)->n > 0)
        return 0;
    return range_is_empty(log_recovered_tail(log)) ? log_end(log) : log_recovered_tail(log).first;
}

void followed_epoch_load(struct partitions *ps, struct partition *p)
{
    const int64_t end = vouched_end(p->log);
    const int32_t proven = epochs_at(log_epochs(p->log), end - 1);
    struct epochs *entry = &p->followed.entry;

    epochs_init(entry, ps->heap);
    store_find_epochs(ps->store, &p->id, entry);
    if (entry->n == 0)
        (void)epochs_assign(entry, 0, 0);
    /* If the log proves a later epoch than the entry has, the journal was lost or is outdated. */
    if (proven > epochs_latest(entry)) {
        COVER(manifest_proves_a_later_epoch);
        (void)epochs_truncate_end(entry, 0);
        follow_make_entry(log_claim(p->log), proven, min(end, p->rep.hw), entry);
    }
}

void followed_epoch_drop(struct partition *p)
{
    epochs_drop(&p->followed.entry);
}

struct epoch_end partition_followed_epoch(const struct partition *p)
{
    const struct epochs *entry = &p->followed.entry;

    return (struct epoch_end){epochs_latest(entry), follow_confirmed_end(log_claim(p->log), entry)};
}

int64_t followed_epoch_probe_end(const struct partition *p)
{
    return follow_probe_end(log_claim(p->log), &p->followed.entry, log_recovered_tail(p->log));
}

bool partition_is_written_by_kafka(const struct partition *p)
{
    return p->followed.entry.v[0].start == EPOCH_START_UNKNOWN;
}

void followed_epoch_summarize(const struct partition *p, struct log_summary *out)
{
    const struct epochs *entry = &p->followed.entry;
    const struct epoch_end followed = partition_followed_epoch(p);

    out->written_by_kafka = partition_is_written_by_kafka(p);
    out->followed_epoch = followed.epoch;
    out->followed_end = followed.end;
    for (int i = summary_first_row(entry->n); i < entry->n && !out->written_by_kafka; i++)
        out->stored[out->n_stored++] = (struct summary_epoch){entry->v[i].epoch, entry->v[i].start};
}

bool partition_owes_epoch(const struct partition *p, int32_t leader_epoch)
{
    return partition_is_written_by_kafka(p) || p->followed.stored_epoch < leader_epoch ||
           follow_entry_is_outdated(log_claim(p->log), &p->followed.entry);
}

static void on_entry_written(struct msg *call);

void followed_epoch_store(struct partitions *ps, struct partition *p, struct msg *call)
{
    const int64_t synced = log_recovery_point(p->log);
    struct entry_write *e = heap_alloc(ps->heap, sizeof(*e));

    ASSERT(partition_agrees_with_leader(p));
    *e = (struct entry_write){.write = {.id = p->id, .epochs.heap = ps->heap}, .ps = ps, .call = call};
    follow_make_entry(log_claim(p->log), p->rep.leader_epoch, min(synced, p->rep.hw), &e->write.epochs);
    p->followed.is_storing = true;
    store_write_epochs(ps->store, &e->write, on_entry_written);
}

/* Takes over the stored entry. A leader that has owed its epoch can now commit records and admit
 * followers. */
static void on_entry_written(struct msg *call)
{
    struct entry_write *e = container_of(call, struct entry_write, write.call);
    struct partitions *ps = e->ps;
    struct partition *p = partition_find_loaded(ps, &e->write.id);

    if (p && e->write.is_stored && !ps->stopping) {
        epochs_drop(&p->followed.entry);
        p->followed = (struct partition_followed){.entry = e->write.epochs,
                                                  .stored_epoch = epochs_latest(&e->write.epochs)};
        log_confirm_tail(p->log, p->rep.hw);
        if (p->rep.role == ROLE_LEADER) {
            partition_advance_hw(ps, p);
            isr_admit_followers(ps, p);
        }
    } else {
        epochs_drop(&e->write.epochs);
    }
    if (e->call)
        loop_return(e->call);
    heap_free(ps->heap, e);
}

void followed_epoch_check_leader(struct partitions *ps, struct partition *p)
{
    if (p->rep.role != ROLE_LEADER || p->rep.n == 0 || p->followed.is_storing)
        return;
    if (!partition_owes_epoch(p, p->rep.leader_epoch))
        replication_on_epoch_stored(&p->rep);
    else if (partition_agrees_with_leader(p) && !ps->stopping)
        followed_epoch_store(ps, p, NULL);
}
