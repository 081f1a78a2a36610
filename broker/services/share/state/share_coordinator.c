/* The share coordinator's entry in the table of coordinator kinds. It wraps the pure core in
 * broker/services/share/state/, gives it its settings and the image, and prunes its log. */
#include "broker/data/replica/records.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/share/state/share_states.h"
#include "metadata/kinds/deleted_topics.h"

/* Carries out a task of the core (enum share_states_task). Old records are deleted only once the checkpoint
 * that replaces them is committed and synced. If there is nothing to delete, the log is flushed, so that a
 * later task finds the checkpoint on disk. */
static void run_log_task(struct coordinator *c, const void *task)
{
    struct partitions *ps = c->owner->partitions;
    struct partition *p;
    bool ends_checkpoint = *(const enum share_states_task *)task == SHARE_TASK_END_CHECKPOINT;

    if (ends_checkpoint)
        share_states_end_checkpoint(c->core, c->end);
    if (partition_find(ps, &(struct partition_id){c->topic_id, c->partition}, &p) ||
        !records_are_ready(p, partition_start(p)))
        return;
    const int64_t synced = partition_synced(p);
    int64_t offset = 0;
    if (!ends_checkpoint)
        offset = share_states_prune(c->core, c->end, min(synced, partition_hw(p)));
    if (offset > partition_start(p))
        (void)partition_delete_records(p, offset); /* after an error, the next pruning deletes them */
    else if (synced < c->end)
        partition_flush(ps, p, NULL);
}

static void note_deleted_topic(void *arg, const struct image_topic *before, const struct image_topic *after)
{
    bool *topics_deleted = arg;

    *topics_deleted |= !after;
}

static void note_forgotten_topic(void *arg, const struct image_deleted_topic *before,
                                 const struct image_deleted_topic *after)
{
    bool *topics_deleted = arg;

    *topics_deleted |= !after;
}

static void on_new_image(void *owner, const struct published *old, const struct published *now)
{
    bool topics_deleted = false;

    if (old && coordinators_next(owner, &share_coordinator, NULL))
        image_diff(old->image, now->image,
                   &(struct image_diff){.topic = note_deleted_topic,
                                        .deleted_topic = note_forgotten_topic,
                                        .arg = &topics_deleted});
    coordinators_each(c, owner, &share_coordinator)
        share_states_adopt_image(c->core, now->image, topics_deleted);
}

static void *open_share_states(struct coordinator *c, uint64_t seed)
{
    struct node *node = c->owner->node;
    struct share_states_config config = {
        .updates_per_snapshot =
            (int32_t)config_int(node->config, C_share_coordinator_snapshot_update_records_per_snapshot),
        .accounts = node->accounts,
        .memory_max = state_memory_max(node->io, STATE_GROUPS)};
    struct share_states *ss = share_states_new(node->state_memory.groups, seed, &config);

    share_states_adopt_image(ss, c->owner->image, false);
    return ss;
}

static enum codec state_topic_codec(const struct config *c)
{
    return (enum codec)config_int(c, C_share_coordinator_state_topic_compression_codec);
}

/* These coordinators share nothing but their loop. */
static void *shared_new(struct serving_loop *owner)
{
    return owner;
}

const struct coordinator_kind share_coordinator = {
    .topic = SHARE_STATE_TOPIC,
    .load_buffer_size = C_share_coordinator_load_buffer_size,
    .commit_timeout = C_share_coordinator_write_timeout_ms,
    .codec = state_topic_codec,
    .memory = STATE_GROUPS,

    .open = open_share_states,
    .replay = share_states_replay,
    .loaded = share_states_loaded,
    .request = share_states_request,
    .due = share_states_due,
    .tick = share_states_tick,
    .appended = share_states_appended,
    .refuse = share_states_refuse,
    .close = share_states_close,

    .shared_new = shared_new,
    .adopted = on_new_image,
    .start_task = run_log_task,
};
