/* Finds the offset below which all others have copied a compacted log (log/clean/purges.h, rule 1).
 *
 *     each follower ── SyncedOffset, in Fetch ──► the leader ── CopiedBelow, in its response ──► each follower
 *     the backup ───── Copies, in BackupCut ────►
 *
 * A replica counts with what it has synced, because a power cut may take the rest. Nothing here is stored:
 * whoever hasn't reported counts with offset 0. So a new leader purges nothing while a follower is down,
 * until the wait reaches its limit. */
#include "broker/data/replica/log_status.h"
#include "broker/data/replica/partitions_internal.h"
#include "config/settings.h"

/* Returns true if the backup copies this partition. A restore point has no records of __transaction_state. */
static bool is_backed_up(const struct partition *p)
{
    const struct serving_loop *owner = p->all->owner;

    if (!owner->node->bucket || config_int(owner->config, C_backup_interval_ms) == 0)
        return false;
    const struct image_topic *topic = image_topic_by_id(owner->image, p->id.topic_id);

    return topic && !slice_eq(topic->name, SLICE("__transaction_state")) &&
           setting_bool(settings_of(owner->config, owner->image, topic->name), T_backup_enable);
}

void partition_note_backup(struct partition *p, int64_t end)
{
    p->purge_wait.backup_end = max(end, 0);
}

/* Returns the copy of the log that has got least far: a follower or the backup. A follower knows only the
 * offset that its leader has told it. */
struct slowest_copy partition_slowest_copy(const struct partition *p)
{
    struct slowest_copy slowest = {.end = INT64_MAX, .broker = -1};

    if (p->rep.role != ROLE_LEADER) {
        slowest.end = p->rep.role == ROLE_FOLLOWER ? follower_copied_below(p) : 0;
        return slowest;
    }
    for (int i = 0; i < p->rep.n; i++)
        if (p->rep.followers[i].synced < slowest.end)
            slowest =
                (struct slowest_copy){.end = p->rep.followers[i].synced, .broker = p->rep.followers[i].id};
    if (p->purge_wait.backup_end < slowest.end && is_backed_up(p))
        slowest = (struct slowest_copy){.end = p->purge_wait.backup_end, .broker = -1, .is_backup = true};
    return slowest;
}

int64_t partition_copied_below(const struct partition *p)
{
    if (!log_settings(p->log)->cleanup_compact)
        return 0;

    return min(log_synced(p->log), partition_slowest_copy(p).end);
}
