#include "broker/services/share/group/share_internal.h"
#include "proto/records/ShareGroupCurrentMemberAssignment.h"
#include "proto/records/ShareGroupMemberMetadata.h"
#include "proto/records/ShareGroupMetadata.h"
#include "proto/records/ShareGroupStatePartitionMetadata.h"
#include "proto/records/ShareGroupTargetAssignmentMember.h"

/* The share group type (see group_type.h) and its records: the five of membership.h, and one with the
 * progress of its partitions. */

/* ---- Writing records ---- */

void share_record_group(struct step *s, struct slice group, int32_t epoch, int64_t topics_hash)
{
    struct ShareGroupMetadataKey key = {.group_id = group};
    struct ShareGroupMetadataValue value = {.epoch = epoch, .metadata_hash = topics_hash};

    group_record_add(s, SHARE_GROUP_RECORD, &key, 0, &value);
}

static void record_member(struct step *s, struct slice group, const struct modern_member *m)
{
    struct ShareGroupMemberMetadataKey key = {.group_id = group, .member_id = m->id};
    struct ShareGroupMemberMetadataValue value = {.rack_id = m->rack_id,
                                                  .client_id = m->client_id,
                                                  .client_host = m->client_host,
                                                  .subscribed_topic_names = {m->own.v, m->own.n}};

    group_record_add(s, SHARE_MEMBER_RECORD, &key, 0, &value);
}

static void record_target(struct step *s, struct slice group, struct slice member, struct assignment target)
{
    struct ShareGroupTargetAssignmentMemberKey key = {.group_id = group, .member_id = member};
    struct ShareGroupTargetAssignmentMemberValue value;

    ASSIGNMENT_TO_TOPICS(&s->fx->arena, target, ShareGroupTargetAssignmentMemberValue_TopicPartition,
                         value.topic_partitions);
    group_record_add(s, SHARE_TARGET_RECORD, &key, 0, &value);
}

static void record_current(struct step *s, struct slice group, const struct modern_member *m)
{
    struct ShareGroupCurrentMemberAssignmentKey key = {.group_id = group, .member_id = m->id};
    struct ShareGroupCurrentMemberAssignmentValue value = {
        .member_epoch = m->epoch, .previous_member_epoch = m->previous_epoch, .state = CONSUMER_STABLE};

    ASSIGNMENT_TO_TOPICS(&s->fx->arena, m->assigned, ShareGroupCurrentMemberAssignmentValue_TopicPartitions,
                         value.assigned_partitions);
    group_record_add(s, SHARE_CURRENT_RECORD, &key, 0, &value);
}

/* The next record of the group's progress leaves deleted topics out. So this function saves the offset -1 for
 * each of those topics, which only says that the share coordinator has the group's state for the topic. */
static void remember_deleted_topics(struct step *s, struct slice group, struct assignment initialized)
{
    while (initialized.n > 0) {
        const struct uuid id = assignment_next_topic(&initialized).v[0].topic_id;

        if (!group_topic_by_id(s->gs, id))
            saved_offsets_record(
                s, group_find(s->gs, group), id, 0,
                &(struct SavedOffsetValue){.offset = -1, .metadata = SLICE(""), .pending_offset = -1});
    }
}

void share_record_progress(struct step *s, struct slice group, struct share_progress progress)
{
    struct ShareGroupStatePartitionMetadataKey key = {.group_id = group};
    struct ShareGroupStatePartitionMetadataValue value;
    struct arena *a = &s->fx->arena;
    struct assignment deleting = assignment_existing(s, progress.deleting);

    remember_deleted_topics(s, group, progress.initialized);
    ASSIGNMENT_TO_NAMED_TOPICS(s, a, progress.initializing,
                               ShareGroupStatePartitionMetadataValue_TopicPartitionsInfo,
                               value.initializing_topics);
    ASSIGNMENT_TO_NAMED_TOPICS(s, a, progress.initialized,
                               ShareGroupStatePartitionMetadataValue_TopicPartitionsInfo,
                               value.initialized_topics);
    PROTO_ARRAY_NEW(a, ShareGroupStatePartitionMetadataValue_TopicInfo, value.deleting_topics, deleting.n);
    for (int32_t i = 0; i < deleting.n; i++) {
        value.deleting_topics.v[i].topic_id = deleting.v[i].topic_id;
        value.deleting_topics.v[i].topic_name = group_topic_by_id(s->gs, deleting.v[i].topic_id)->name;
    }
    group_record_add(s, SHARE_PARTITIONS_RECORD, &key, 0, &value);
}

static void record_end(struct step *s, const struct group *g)
{
    struct ShareGroupStatePartitionMetadataKey key = {.group_id = g->id};

    group_record_add(s, SHARE_PARTITIONS_RECORD, &key, 0, NULL);
    membership_record_end(s, g);
}

/* ---- Applying records ---- */

/* Applies a new epoch of the group. The epoch may have new subscriptions or partitions, whose state must be
 * initialized, so a check follows at once. */
static void apply_group(struct groups *gs, struct modern_group *mg, const struct ShareGroupMetadataValue *v)
{
    mg->epoch = v->epoch;
    mg->topics_hash = v->metadata_hash;
    share_check_at(gs, mg->group, 0);
}

static void apply_member(struct groups *gs, struct modern_group *mg, struct modern_member *m,
                         const struct ShareGroupMemberMetadataValue *v)
{
    heap_free(mg->heap, m->own.v);
    m->own = topic_names_copy(mg->heap, v->subscribed_topic_names.v, v->subscribed_topic_names.n);
    consumer_refresh_topics(gs, mg, m, NULL);
    membership_set_text(mg, &m->rack_id, v->rack_id);
    membership_set_text(mg, &m->client_id, v->client_id);
    membership_set_text(mg, &m->client_host, v->client_host);
}

static void apply_target(struct groups *gs, struct modern_group *mg, struct modern_member *m,
                         const struct ShareGroupTargetAssignmentMemberValue *v)
{
    struct assignment target;

    ASSIGNMENT_FROM_TOPICS(&gs->scratch, v->topic_partitions, &target);
    membership_set_target(mg, m, target);
}

static void apply_current(struct groups *gs, struct modern_group *mg, struct modern_member *m,
                          const struct ShareGroupCurrentMemberAssignmentValue *v)
{
    struct assignment assigned;

    m->epoch = v->member_epoch;
    m->previous_epoch = v->previous_member_epoch;
    ASSIGNMENT_FROM_TOPICS(&gs->scratch, v->assigned_partitions, &assigned);
    membership_set_current(mg, m, assigned, (struct assignment){0});
}

/* Applies the record that says which partitions have state. `v` is NULL for a tombstone, which empties the
 * lists. */
static void apply_progress(struct groups *gs, struct modern_group *mg,
                           const struct ShareGroupStatePartitionMetadataValue *v)
{
    struct share_progress from = {0};
    struct share_progress *to = &mg->share->progress;

    if (v) {
        ASSIGNMENT_FROM_TOPICS(&gs->scratch, v->initializing_topics, &from.initializing);
        ASSIGNMENT_FROM_TOPICS(&gs->scratch, v->initialized_topics, &from.initialized);
        from.deleting = assignment_alloc(&gs->scratch, v->deleting_topics.n);
        each (deleting_topic, v->deleting_topics)
            from.deleting.v[from.deleting.n++].topic_id = deleting_topic->topic_id;
    }
    membership_set_assignment(mg, &to->initializing, from.initializing);
    membership_set_assignment(mg, &to->initialized, from.initialized);
    membership_set_assignment(mg, &to->deleting, assignment_normalize(from.deleting));
}

static void apply(struct groups *gs, struct modern_group *mg, int16_t record, struct slice member,
                  const void *value)
{
    if (record == SHARE_GROUP_RECORD)
        apply_group(gs, mg, value);
    else if (record == SHARE_PARTITIONS_RECORD)
        apply_progress(gs, mg, value);
    else if (record == SHARE_MEMBER_RECORD)
        apply_member(gs, mg, membership_find_or_add(mg, member), value);
    else if (record == SHARE_TARGET_RECORD)
        apply_target(gs, mg, membership_find_or_add(mg, member), value);
    else
        apply_current(gs, mg, membership_find_or_add(mg, member), value);
}

static void init_group(struct groups *gs, struct modern_group *mg)
{
    mg->share = heap_alloc(mg->heap, sizeof(*mg->share));
}

static void free_group(struct groups *gs, struct modern_group *mg)
{
    apply_progress(gs, mg, NULL);
    share_task_free(gs, mg->share->task);
    heap_free(mg->heap, mg->share);
}

/* ---- The group type ---- */

static const char *const states[] = {"Empty", "Stable", NULL};

static const char *state(const struct group *g)
{
    return membership_is_empty(g) ? "Empty" : "Stable";
}

static struct slice protocol_type(const struct group *g)
{
    return SLICE("share");
}

/* Handles the members' timeouts, and runs share_check() if it is due. That check reads the subscriptions, so
 * it waits for the next tick if this tick removes members. */
static void tick(struct step *s, struct group *g)
{
    const struct share_group *sg = g->modern->share;

    membership_tick(s, g);
    if (sg->check_due <= s->now.ms && s->fx->records.n == 0)
        share_check(s, g);
    group_wake_no_later_than(s->gs, g, sg->check_due);
}

static void refuse_waiting(struct step *s, struct group *g, enum err err)
{
    const struct share_task *task = g->modern->share->task;

    if (task && task->request) {
        group_refuse(task->request, err);
        group_respond(s, task->request);
    }
}

static const struct membership_type membership = {
    .protocol = PROTOCOL_SHARE,
    .group_record = SHARE_GROUP_RECORD,
    .target_epoch_record = SHARE_TARGET_EPOCH_RECORD,
    .member_record = SHARE_MEMBER_RECORD,
    .target_record = SHARE_TARGET_RECORD,
    .current_record = SHARE_CURRENT_RECORD,
    .record_member = record_member,
    .record_target = record_target,
    .record_current = record_current,
    .remove = share_remove,
    .apply = apply,
    .init_group = init_group,
    .free_group = free_group,
};

const struct group_type share_type = {
    .name = "share",
    .states = states,
    .state = state,
    .protocol_type = protocol_type,
    .is_empty = membership_is_empty,
    .keeps_id = true,
    .defer_deletion = share_defer_deletion,

    .loaded = membership_loaded,
    .tick = tick,

    .records = RECORD_BIT(SHARE_MEMBER_RECORD) | RECORD_BIT(SHARE_GROUP_RECORD) |
               RECORD_BIT(SHARE_TARGET_EPOCH_RECORD) | RECORD_BIT(SHARE_TARGET_RECORD) |
               RECORD_BIT(SHARE_CURRENT_RECORD) | RECORD_BIT(SHARE_PARTITIONS_RECORD),
    .membership = &membership,
    .replay = membership_replay,
    .appended = share_task_appended,
    .record_end = record_end,

    .refuse_waiting = refuse_waiting,
    .drop = membership_drop,
};
