#include "broker/services/share/group/share_internal.h"
#include "proto/schema/ShareGroupDescribe.h"
#include "proto/schema/ShareGroupHeartbeat.h"

/* ShareGroupHeartbeat and ShareGroupDescribe. Epochs and target assignments work as in consumer.c. But
 * members may share a partition, so nothing is revoked: a member gets its whole target with its next
 * heartbeat. Only initialized partitions are assigned (share_progress.c). */

/* ---- Checks ---- */

static struct refusal check_request(const struct ShareGroupHeartbeatRequest *in)
{
    if (in->group_id.len == 0 || in->member_id.len == 0 || is_empty_string(in->rack_id))
        return (struct refusal){E_INVALID_REQUEST, "GroupId, MemberId and RackId can't be empty."};
    if (in->member_epoch < CONSUMER_LEFT)
        return (struct refusal){E_INVALID_REQUEST, "MemberEpoch is invalid."};
    if (in->member_epoch == 0 && in->subscribed_topic_names.n <= 0)
        return (struct refusal){E_INVALID_REQUEST, "A joining member must send SubscribedTopicNames."};
    return NO_REFUSAL;
}

/* Finds the sender of a heartbeat, or sets *m to NULL for a new member that may join. Nobody joins while an
 * admin's request changes the group's offsets, because that needs an empty group. */
static struct refusal admit_member(const struct groups *gs, const struct group *g,
                                   const struct ShareGroupHeartbeatRequest *in, struct modern_member **m)
{
    const struct modern_group *mg = membership_of(g, &share_type);
    struct refusal why =
        membership_find(mg, (struct member_claim){.id = in->member_id, .epoch = in->member_epoch}, m);

    if (g && !mg)
        return (struct refusal){E_GROUP_ID_NOT_FOUND, "The group exists, and is not a share group."};
    if (!g && in->member_epoch != 0)
        return (struct refusal){E_GROUP_ID_NOT_FOUND, "There is no such share group."};
    if (why.err || *m || !mg)
        return why;
    if (mg->members.count >= (uint32_t)gs->config.share_max_size)
        return (struct refusal){E_GROUP_MAX_SIZE_REACHED, "The group has reached group.share.max.size."};
    if (mg->share->task && mg->share->task->request)
        return (struct refusal){E_COORDINATOR_LOAD_IN_PROGRESS, "The group's offsets are being changed."};
    return NO_REFUSAL;
}

/* ---- Heartbeat ---- */

/* Updates the member from the request, keeping fields that the request omits. Returns true if anything
 * changed. */
static bool update_member_from_request(struct arena *a, const struct step_request *r, struct modern_member *m)
{
    const struct ShareGroupHeartbeatRequest *in = r->in;
    const struct modern_member old = *m;

    if (in->rack_id.p)
        m->rack_id = in->rack_id;
    if (in->subscribed_topic_names.n >= 0)
        m->topics = m->own =
            topic_names_sorted(a, in->subscribed_topic_names.v, in->subscribed_topic_names.n);
    m->client_id = r->client_id.p ? r->client_id : SLICE("");
    m->client_host = r->client_host.p ? r->client_host : SLICE("");
    return !slice_eq(old.rack_id, m->rack_id) || !topic_names_same(&old.own, &m->own) ||
           !slice_eq(old.client_id, m->client_id) || !slice_eq(old.client_host, m->client_host);
}

/* Computes and records the epoch's target assignment, with `m` as it will be. Returns m's target. */
static struct assignment compute_target_assignment(struct step *s, struct slice group,
                                                   const struct modern_group *mg, struct modern_member *m,
                                                   int32_t epoch)
{
    VECTOR(struct modern_member *) members = {0};

    if (mg)
        map_each (struct modern_member, other, &mg->members)
            if (!slice_eq(other->id, m->id))
                *vector_add(&s->fx->arena, &members) = other;
    *vector_add(&s->fx->arena, &members) = m;
    struct assignor_task task = membership_assignor_task(s, members.v, members.n);
    assign_simple(&task, mg ? mg->share->progress.initialized : (struct assignment){0});
    membership_record_targets(s, &share_type, group, members.v, &task, epoch);
    return task.members[members.n - 1].after;
}

/* Returns the partitions of the member's target whose topics the member still subscribes to. The target may
 * be older than the subscription. */
static struct assignment subscribed_part_of_target(const struct step *s, const struct modern_member *m)
{
    struct assignment part = assignment_alloc(&s->fx->arena, m->target.n);

    for (struct assignment rest = m->target; rest.n > 0;) {
        struct assignment topic = assignment_next_topic(&rest);
        const struct image_topic *t = group_topic_by_id(s->gs, topic.v[0].topic_id);

        if (t && topic_names_has(&m->topics, t->name))
            for (int32_t i = 0; i < topic.n; i++)
                part.v[part.n++] = topic.v[i];
    }
    return part;
}

/* Adds the records for one heartbeat: the member's metadata, a new epoch and target assignment if they are
 * due, and the member's assignment. `old` is the member so far, or NULL for a new member. *m begins as a copy
 * of `old`, and gets the values that the records have. */
static void update_member(struct step *s, struct modern_group *mg, struct modern_member *old,
                          const struct step_request *r, struct modern_member *m)
{
    struct slice group = ((const struct ShareGroupHeartbeatRequest *)r->in)->group_id;
    int32_t epoch = mg ? mg->epoch : CONSUMER_NEW_GROUP_EPOCH;
    int32_t target_epoch = mg ? mg->assignment_epoch : -1;
    int64_t hash;

    if (update_member_from_request(&s->fx->arena, r, m))
        share_type.membership->record_member(s, group, m);
    const bool has_new_topics = !old || !topic_names_same(&old->topics, &m->topics);
    if (has_new_topics && !limits_allow_subscription(s, mg, old, &m->topics)) {
        s->too_many_topics = true;
        return;
    }
    if (membership_needs_epoch(s, mg, old, m, has_new_topics, &hash)) {
        epoch = group_next_epoch(epoch);
        share_record_group(s, group, epoch, hash);
    }
    if (target_epoch < epoch &&
        membership_may_assign(s, mg, group_timing(s->gs, PROTOCOL_SHARE, group).assignment_interval_ms)) {
        m->target = compute_target_assignment(s, group, mg, m, epoch);
        target_epoch = epoch;
    }
    if (!has_new_topics && m->epoch == target_epoch)
        return;
    if (m->epoch != target_epoch) {
        m->previous_epoch = m->epoch;
        m->epoch = target_epoch;
    }
    m->assigned = subscribed_part_of_target(s, m);
    share_type.membership->record_current(s, group, m);
}

static void decide_heartbeat(struct step *s, struct group *g, struct modern_member *old,
                             struct step_request *r)
{
    const struct ShareGroupHeartbeatRequest *in = r->in;
    struct ShareGroupHeartbeatResponse *out = r->out;
    struct modern_member m = old ? *old : (struct modern_member){.id = in->member_id};

    if (old)
        membership_renew_session(s, g, old);
    update_member(s, g ? g->modern : NULL, old, r, &m);
    membership_start_session(s, in->group_id, m.id);
    out->member_epoch = m.epoch;
    out->heartbeat_interval_ms = group_timing(s->gs, PROTOCOL_SHARE, in->group_id).heartbeat_interval_ms;
    /* A client repeats its subscription after any failure. It then gets its assignment again, in case the
     * response with that assignment was lost. */
    if (!old || in->subscribed_topic_names.n >= 0 || !assignment_same(old->assigned, m.assigned)) {
        out->assignment = proto_new(&ShareGroupHeartbeatResponse_Assignment_type, r->arena, 1);
        ASSIGNMENT_TO_TOPICS(r->arena, m.assigned, ShareGroupHeartbeatResponse_TopicPartitions,
                             out->assignment->topic_partitions);
    }
}

void share_heartbeat(struct step *s, struct step_request *r)
{
    const struct ShareGroupHeartbeatRequest *in = r->in;
    struct ShareGroupHeartbeatResponse *out = r->out;
    struct group *g = group_find(s->gs, in->group_id);
    struct refusal why = check_request(in);
    struct modern_member *m = NULL;

    if (!why.err)
        why = admit_member(s->gs, g, in, &m);
    if (why.err) {
        out->error_code = err_wire(why.err);
        out->error_message = SLICE(why.why);
        group_respond(s, r);
        return;
    }
    out->member_id = in->member_id;
    out->member_epoch = in->member_epoch;
    if (in->member_epoch == CONSUMER_LEFT)
        share_remove(s, g, &m, 1);
    else
        decide_heartbeat(s, g, m, r);
    group_respond_committed(s, r);
}

/* A group without members has nothing to assign, so its new epoch has its target at once. */
void share_remove(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n)
{
    const struct modern_group *mg = g->modern;
    int32_t epoch = group_next_epoch(mg->epoch);

    for (int32_t i = 0; i < n; i++)
        membership_record_removal(s, &share_type, g->id, gone[i]->id);
    share_record_group(s, g->id, epoch, topics_hash(s, g->modern, gone, n, NULL));
    if (mg->members.count == (uint32_t)n)
        membership_record_target_epoch(s, &share_type, g->id, epoch, 0);
}

/* ---- Description ---- */

static void describe_member(const struct step *s, struct arena *a, const struct modern_member *m,
                            struct ShareGroupDescribeResponse_Member *to)
{
    to->member_id = arena_copy(a, m->id);
    to->rack_id = arena_copy(a, m->rack_id);
    to->member_epoch = m->epoch;
    to->client_id = arena_copy(a, m->client_id);
    to->client_host = arena_copy(a, m->client_host);
    to->subscribed_topic_names.v = arena_array(a, struct slice, m->own.n);
    to->subscribed_topic_names.n = m->own.n;
    for (int32_t i = 0; i < m->own.n; i++)
        to->subscribed_topic_names.v[i] = arena_copy(a, m->own.v[i]);
    ASSIGNMENT_TO_NAMED_TOPICS(s, a, m->assigned, ShareGroupDescribeResponse_TopicPartitions,
                               to->assignment.topic_partitions);
}

void share_describe(struct step *s, struct step_request *r)
{
    struct ShareGroupDescribeResponse_DescribedGroup *out = r->out;
    const struct group *g = group_find(s->gs, *(const struct slice *)r->in);
    const struct modern_group *mg = membership_of(g, &share_type);
    int32_t n = 0;

    out->group_id = *(const struct slice *)r->in;
    if (mg) {
        out->group_state = SLICE(share_type.state(g));
        out->group_epoch = mg->epoch;
        out->assignment_epoch = mg->assignment_epoch;
        out->assignor_name = SLICE("simple");
        PROTO_ARRAY_NEW(r->arena, ShareGroupDescribeResponse_Member, out->members,
                        (int32_t)mg->members.count);
        map_each (struct modern_member, m, &mg->members)
            describe_member(s, r->arena, m, &out->members.v[n++]);
    } else {
        out->error_code = err_wire(E_GROUP_ID_NOT_FOUND);
        out->error_message = membership_not_found(s, r->arena, &share_type, out->group_id);
    }
    group_respond_committed(s, r);
}
