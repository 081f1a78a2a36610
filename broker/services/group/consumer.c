#include "base/check.h"
#include "broker/services/group/membership.h"
#include "proto/schema/ConsumerGroupDescribe.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"

/* The new protocol (KIP-848): members send their subscriptions, and the coordinator assigns partitions. Each
 * heartbeat has three steps:
 *  1. If a subscription, a subscribed topic or the assignor has changed, the group gets a new epoch.
 *  2. If the group's epoch has no target assignment yet, one is computed.
 *  3. The member moves towards its target. It gets a partition only after its previous owner has revoked it
 *     (reconcile.c).
 * The steps only add records, and consumer_records.c changes the group when it applies them. Only deadlines
 * are changed here. */

/* ---- Target ---- */

/* Returns 1 if the member requests the second of group.consumer.assignors, -1 if the first, and 0 if
 * neither. */
static int assignor_vote(const struct groups *gs, const struct modern_member *m)
{
    const struct slice *offered = gs->config.consumer_assignors;

    if (!m || !m->assignor.p)
        return 0;
    return slice_eq(m->assignor, offered[1]) - slice_eq(m->assignor, offered[0]);
}

/* Returns the assignor that most members request once `m` has replaced `old`, or else the first of
 * group.consumer.assignors. The group and both members may be NULL. */
static struct slice choose_assignor(const struct groups *gs, const struct modern_group *mg,
                                    const struct modern_member *old, const struct modern_member *m)
{
    int32_t votes = assignor_vote(gs, m) - assignor_vote(gs, old);

    if (mg)
        map_each (struct modern_member, it, &mg->members)
            votes += assignor_vote(gs, it);
    return gs->config.consumer_assignors[votes > 0];
}

/* Returns true if the group gets another assignor when `m` replaces `old`. All members' votes are counted
 * only if this member's vote changes, so an ordinary heartbeat doesn't loop over the group. */
static bool changes_assignor(const struct groups *gs, const struct modern_group *mg,
                             const struct modern_member *old, const struct modern_member *m)
{
    return assignor_vote(gs, old) != assignor_vote(gs, m) &&
           !slice_eq(choose_assignor(gs, mg, NULL, NULL), choose_assignor(gs, mg, old, m));
}

/* Returns a copy of `member` that also subscribes to the topics in `matched`, as the member will once this
 * step's records are applied. `like` is the previous copy, or NULL. If both members name the same topics,
 * they share one list. */
static struct modern_member *copy_with_matched_topics(struct arena *a, struct modern_member *member,
                                                      const struct names *matched,
                                                      const struct modern_member *like)
{
    struct modern_member *copy = arena_alloc(a, sizeof(*copy));

    *copy = *member;
    if (like && topic_names_same(&like->own, &member->own))
        copy->topics = like->topics;
    else
        copy->topics = topic_names_union(a, &member->own, matched);
    return copy;
}

/* Computes and records the epoch's target assignment, and returns the target of `m`. The group doesn't have
 * this step's changes yet, so the assignor gets `m` in place of `old`, which is NULL for a new member. If m's
 * regular expression now matches other topics, `matched` has them, and they count for all members with that
 * expression. */
static struct assignment compute_target_assignment(struct step *s, struct slice group,
                                                   const struct modern_group *mg,
                                                   const struct modern_member *old, struct modern_member *m,
                                                   int32_t epoch, const struct names *matched)
{
    struct arena *a = &s->fx->arena;
    int32_t most = mg ? (int32_t)mg->members.count + 1 : 1;
    struct modern_member **members = arena_array(a, members[0], most);
    int32_t n = 0;
    struct modern_member *last = NULL;

    if (mg)
        map_each (struct modern_member, it, &mg->members) {
            if (it == old)
                continue;
            if (matched && slice_eq(it->regex, m->regex)) {
                last = copy_with_matched_topics(a, it, matched, last);
                members[n++] = last;
            } else {
                members[n++] = it;
            }
        }
    members[n++] = m;
    struct assignor_task task = membership_assignor_task(s, members, n);
    if (slice_eq(choose_assignor(s->gs, mg, old, m), SLICE("range")))
        assign_range(&task);
    else
        assign_uniform(&task);
    membership_record_targets(s, &consumer_type, group, members, &task, epoch);
    return task.members[task.members_n - 1].after;
}

/* ---- Checks ---- */

static bool has_assignor(const struct groups *gs, struct slice name)
{
    return slice_eq(name, gs->config.consumer_assignors[0]) ||
           slice_eq(name, gs->config.consumer_assignors[1]);
}

/* Returns true if the heartbeat has all that a joining member must send. */
static bool is_complete_join(const struct ConsumerGroupHeartbeatRequest *in)
{
    const bool has_subscription = in->subscribed_topic_names.n >= 0 || in->subscribed_topic_regex.p;

    return in->rebalance_timeout_ms != -1 && in->topic_partitions.n == 0 && has_subscription;
}

/* Checks the fields of a ConsumerGroupHeartbeat as Kafka does, without looking at the group. */
static struct refusal check_request(const struct groups *gs, const struct step_request *r)
{
    const struct ConsumerGroupHeartbeatRequest *in = r->in;
    const struct group_config *c = &gs->config;
    /* In version 0, the coordinator makes up the id of a joining member. Later versions bring their own. */
    const bool needs_member_id = r->version >= 1 || in->member_epoch > 0 || in->member_epoch == CONSUMER_LEFT;
    const bool lacks_instance_id = in->member_epoch == CONSUMER_LEFT_TEMPORARILY && !in->instance_id.p;

    if (needs_member_id && is_empty_string(in->member_id))
        return (struct refusal){E_INVALID_REQUEST, "MemberId can't be empty."};
    if (in->group_id.len == 0 || is_empty_string(in->instance_id) || is_empty_string(in->rack_id))
        return (struct refusal){E_INVALID_REQUEST, "GroupId, InstanceId and RackId can't be empty."};
    if (in->member_epoch < CONSUMER_LEFT_TEMPORARILY || lacks_instance_id)
        return (struct refusal){E_INVALID_REQUEST, "MemberEpoch is invalid, or needs an InstanceId."};
    if (in->member_epoch == 0 && !is_complete_join(in))
        return (struct refusal){
            E_INVALID_REQUEST,
            "A joining member must send RebalanceTimeoutMs, a subscription and empty TopicPartitions."};
    if (in->server_assignor.p && !has_assignor(gs, in->server_assignor))
        return (struct refusal){E_UNSUPPORTED_ASSIGNOR, "The broker doesn't have this ServerAssignor."};
    if (in->subscribed_topic_regex.len == 0)
        return NO_REFUSAL;
    /* Without an image, topics_matching() only validates the expression. */
    if (!c->topics_matching ||
        c->topics_matching(c->arg, NULL, in->subscribed_topic_regex, r, NULL, NULL, NULL))
        return (struct refusal){E_INVALID_REGULAR_EXPRESSION, "SubscribedTopicRegex can't be used."};
    return NO_REFUSAL;
}

/* Returns the partitions that the heartbeat says its member has. The result has n < 0 if the heartbeat omits
 * them. */
static struct assignment owned_partitions(struct step *s, const struct ConsumerGroupHeartbeatRequest *in)
{
    struct assignment owned = {.n = -1};

    if (in->topic_partitions.n >= 0)
        ASSIGNMENT_FROM_TOPICS(&s->fx->arena, in->topic_partitions, &owned);
    return owned;
}

/* Finds the sender of a heartbeat; *out is NULL for a new member. A member that sends its previous epoch may
 * only have missed a response, so it is fenced only if it claims a partition that isn't assigned to it. */
static struct refusal find_member(struct step *s, const struct modern_group *mg,
                                  const struct ConsumerGroupHeartbeatRequest *in, struct modern_member **out)
{
    struct refusal why =
        membership_find(mg, (struct member_claim){in->member_id, in->instance_id, in->member_epoch}, out);

    if (why.err)
        return why;
    const bool sends_previous_epoch = in->member_epoch > 0 && in->member_epoch != (*out)->epoch;
    if (sends_previous_epoch && !owns_only_assigned(*out, owned_partitions(s, in)))
        return MEMBER_FENCED;
    return NO_REFUSAL;
}

/* ---- Responses ---- */

void consumer_refuse_heartbeat(struct step *s, struct step_request *r, struct refusal why)
{
    struct ConsumerGroupHeartbeatResponse *out = r->out;

    out->error_code = err_wire(why.err);
    out->error_message = why.why ? SLICE(why.why) : SLICE_NULL;
    group_respond(s, r);
}

static void put_assignment(struct step_request *r, struct assignment has)
{
    struct ConsumerGroupHeartbeatResponse *out = r->out;

    out->assignment = proto_new(&ConsumerGroupHeartbeatResponse_Assignment_type, r->arena, 1);
    ASSIGNMENT_TO_TOPICS(r->arena, has, ConsumerGroupHeartbeatResponse_TopicPartitions,
                         out->assignment->topic_partitions);
}

/* ---- Heartbeat ---- */

/* Updates the member from the request, keeping fields that the request omits. Returns true if anything
 * changed. */
static bool update_member_from_request(struct arena *a, const struct step_request *r, struct modern_member *m)
{
    const struct ConsumerGroupHeartbeatRequest *in = r->in;
    const struct modern_member old = *m;

    if (in->instance_id.p)
        m->instance_id = in->instance_id;
    if (in->rack_id.p)
        m->rack_id = in->rack_id;
    if (in->server_assignor.p)
        m->assignor = in->server_assignor;
    if (in->rebalance_timeout_ms != -1)
        m->rebalance_timeout_ms = in->rebalance_timeout_ms;
    if (in->subscribed_topic_names.n >= 0)
        m->own = topic_names_sorted(a, in->subscribed_topic_names.v, in->subscribed_topic_names.n);
    if (in->subscribed_topic_regex.p)
        m->regex = in->subscribed_topic_regex;
    m->client_id = r->client_id.p ? r->client_id : SLICE("");
    m->client_host = r->client_host.p ? r->client_host : SLICE("");
    return !slice_eq(old.instance_id, m->instance_id) || !slice_eq(old.rack_id, m->rack_id) ||
           !slice_eq(old.assignor, m->assignor) || old.rebalance_timeout_ms != m->rebalance_timeout_ms ||
           !topic_names_same(&old.own, &m->own) || !slice_eq(old.regex, m->regex) ||
           !slice_eq(old.client_id, m->client_id) || !slice_eq(old.client_host, m->client_host);
}

void consumer_update_and_reconcile(struct step *s, struct slice group, struct modern_group *mg,
                                   struct modern_member *old, const struct step_request *r,
                                   struct modern_member *m, bool force_record)
{
    struct modern_member before = *m;
    bool updated = update_member_from_request(&s->fx->arena, r, m);
    const struct names *matched = pattern_resolve(s, group, mg, r, m);
    bool has_new_topics = !topic_names_same(&before.topics, &m->topics);
    int32_t epoch = mg ? mg->epoch : CONSUMER_NEW_GROUP_EPOCH;
    int32_t target_epoch = mg ? mg->assignment_epoch : -1;
    struct assignment target = m->target;
    int64_t hash;

    if (updated || force_record || !old)
        consumer_record_member(s, group, m);
    /* If only the matches of a regular expression have changed, pattern_resolve() has checked the limits. */
    const bool changes_subscription =
        has_new_topics && (!topic_names_same(&before.own, &m->own) || !slice_eq(before.regex, m->regex));
    if (changes_subscription && !limits_allow_subscription(s, mg, old, &m->topics)) {
        s->too_many_topics = true;
        return;
    }
    if (old && !slice_eq(before.regex, m->regex))
        patterns_record_unused(s, group, mg, &old, 1, m);
    /* Begin a new epoch of the group if the assignor's input has changed. */
    if (membership_needs_epoch(s, mg, old, m, has_new_topics || changes_assignor(s->gs, mg, old, m), &hash)) {
        epoch = group_next_epoch(epoch);
        consumer_record_group(s, group, epoch, hash);
    }
    /* Compute the epoch's target assignment, but at most once in each assignment interval. */
    if (target_epoch < epoch &&
        membership_may_assign(s, mg, group_timing(s->gs, PROTOCOL_CONSUMER, group).assignment_interval_ms)) {
        target = compute_target_assignment(s, group, mg, old, m, epoch, matched);
        target_epoch = epoch;
    }
    /* Move the member towards its target. */
    if (has_new_topics || m->state != CONSUMER_STABLE || m->epoch != target_epoch) {
        struct reconcile rec = {.group = mg,
                                .target_epoch = target_epoch,
                                .target = target,
                                .subscription_changed = has_new_topics,
                                .owned = owned_partitions(s, r->in),
                                .arena = &s->fx->arena};
        rec.topics = sorted_topic_ids(s, &m->topics, &rec.topics_n);
        reconcile(&rec, m);
    }
    if (!old || reconcile_has_changed(&before, m))
        consumer_record_current(s, group, m);
}

void consumer_decide_heartbeat(struct step *s, struct group *g, struct modern_group *mg,
                               struct step_request *r)
{
    const struct ConsumerGroupHeartbeatRequest *in = r->in;
    struct ConsumerGroupHeartbeatResponse *out = r->out;
    struct modern_member *old;
    struct modern_member m = {.state = CONSUMER_STABLE};
    /* A client sends all fields after an error or a lost response, and then needs its assignment again. */
    const bool is_full_request =
        in->rebalance_timeout_ms != -1 && in->subscribed_topic_names.n >= 0 && in->topic_partitions.n >= 0;
    struct refusal why = find_member(s, mg, in, &old);
    const bool is_group_full = mg && mg->members.count >= (uint32_t)s->gs->config.consumer_max_size;

    if (!why.err && !old && is_group_full)
        why = (struct refusal){E_GROUP_MAX_SIZE_REACHED, "The group has reached group.consumer.max.size."};
    if (why.err) {
        consumer_refuse_heartbeat(s, r, why);
        return;
    }
    if (old)
        m = *old;
    /* A new member begins with epoch 0. So does a returning static member, but it keeps its partitions. */
    if (!old || old->epoch == CONSUMER_LEFT_TEMPORARILY || !slice_eq(old->id, in->member_id)) {
        char *id = arena_alloc(r->arena, UUID_TEXT_LEN + 1);
        uuid_text(r->random, id);
        membership_init_member(s, &consumer_type, in->group_id, old,
                               in->member_id.len > 0 ? in->member_id : SLICE(id), &m);
    }
    if (old && g)
        membership_renew_session(s, g, old);
    const struct assignment before = m.assigned;
    const bool changes_protocol = old && old->classic;
    m.classic = NULL;
    consumer_update_and_reconcile(s, in->group_id, mg, old, r, &m, changes_protocol);
    out->member_id = arena_copy(r->arena, m.id);
    out->member_epoch = m.epoch;
    out->heartbeat_interval_ms = group_timing(s->gs, PROTOCOL_CONSUMER, in->group_id).heartbeat_interval_ms;
    if (in->member_epoch == 0 || is_full_request || !assignment_same(before, m.assigned))
        put_assignment(r, m.assigned);
    membership_start_session(s, in->group_id, m.id);
    group_respond_committed(s, r); /* the epoch may be from an earlier step that hasn't committed yet */
}

/* ---- Leaving ---- */

/* Removes members. A new epoch begins, and other members get the partitions with their next heartbeats. */
void consumer_remove(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n)
{
    const struct modern_group *mg = g->modern;
    int32_t epoch = group_next_epoch(mg->epoch);

    if (migration_downgrade(s, g, gone, n))
        return;

    for (int32_t i = 0; i < n; i++)
        membership_record_removal(s, &consumer_type, g->id, gone[i]->id);
    patterns_record_unused(s, g->id, mg, gone, n, NULL);
    consumer_record_group(s, g->id, epoch, topics_hash(s, g->modern, gone, n, NULL));
    if (mg->members.count == (uint32_t)n) /* an empty group needs no assignment */
        membership_record_target_epoch(s, &consumer_type, g->id, epoch, 0);
}

static void handle_leave_heartbeat(struct step *s, struct group *g, struct modern_member *m,
                                   struct step_request *r)
{
    const struct ConsumerGroupHeartbeatRequest *in = r->in;
    struct ConsumerGroupHeartbeatResponse *out = r->out;

    membership_leave(s, g, m, in->member_epoch);
    out->member_id = arena_copy(r->arena, m->id);
    out->member_epoch = in->member_epoch;
    group_respond_committed(s, r);
}

void consumer_heartbeat(struct step *s, struct step_request *r)
{
    const struct ConsumerGroupHeartbeatRequest *in = r->in;
    struct group *g = group_find(s->gs, in->group_id);
    struct modern_group *mg = consumer_group_of(g);
    bool upgrades = g && !mg && !g->type->is_empty(g);
    struct refusal why = check_request(s->gs, r);
    struct modern_member *m;

    /* Only a joining member creates a consumer group, and only under a new id or that of a classic group. */
    const bool may_create = in->member_epoch == 0 && (!g || g->type == &classic_type);
    if (!why.err && !mg && !may_create)
        why = (struct refusal){E_GROUP_ID_NOT_FOUND, "There is no such consumer group."};
    if (!why.err && upgrades && !migration_may_upgrade(s->gs, g))
        why = (struct refusal){E_GROUP_ID_NOT_FOUND,
                               "The group uses the classic protocol, and can't be upgraded."};
    if (!why.err && in->member_epoch < 0)
        why = find_member(s, mg, in, &m);
    if (why.err) {
        consumer_refuse_heartbeat(s, r, why);
    } else if (in->member_epoch < 0) {
        handle_leave_heartbeat(s, g, m, r);
    } else if (upgrades) {
        migration_upgrade(s, g, r);
    } else {
        if (g && !mg) /* replaces an empty classic group */
            g->type->record_end(s, g);
        consumer_decide_heartbeat(s, g, mg, r);
    }
}

/* ---- Description ---- */

static void describe_assignment(const struct step *s, struct arena *a, struct assignment has,
                                struct ConsumerGroupDescribeResponse_Assignment *to)
{
    ASSIGNMENT_TO_NAMED_TOPICS(s, a, has, ConsumerGroupDescribeResponse_TopicPartitions,
                               to->topic_partitions);
}

static void describe_member(const struct step *s, struct arena *a, const struct modern_member *m,
                            struct ConsumerGroupDescribeResponse_Member *to)
{
    to->member_id = arena_copy(a, m->id);
    to->instance_id = arena_copy(a, m->instance_id);
    to->rack_id = arena_copy(a, m->rack_id);
    to->member_epoch = m->epoch;
    to->client_id = arena_copy(a, m->client_id);
    to->client_host = arena_copy(a, m->client_host);
    to->member_type = m->classic ? 0 : 1; /* Kafka's numbers for the classic and the consumer protocol */
    to->subscribed_topic_regex = arena_copy(a, m->regex);
    to->subscribed_topic_names.v = arena_array(a, struct slice, m->own.n);
    to->subscribed_topic_names.n = m->own.n;
    for (int32_t i = 0; i < m->own.n; i++)
        to->subscribed_topic_names.v[i] = arena_copy(a, m->own.v[i]);
    describe_assignment(s, a, assignment_with_revoking(a, m), &to->assignment);
    describe_assignment(s, a, m->target, &to->target_assignment);
}

void consumer_describe(struct step *s, struct step_request *r)
{
    const struct ConsumerGroupDescribeRequest *in = r->in;
    struct ConsumerGroupDescribeResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, ConsumerGroupDescribeResponse_DescribedGroup, out->groups, in->group_ids.n);
    for (int32_t i = 0; i < in->group_ids.n; i++) {
        const struct group *g = group_find(s->gs, in->group_ids.v[i]);
        struct ConsumerGroupDescribeResponse_DescribedGroup *to = &out->groups.v[i];
        int32_t n = 0;
        to->group_id = in->group_ids.v[i];
        if (!consumer_group_of(g)) {
            to->error_code = err_wire(E_GROUP_ID_NOT_FOUND);
            to->error_message = membership_not_found(s, r->arena, &consumer_type, to->group_id);
            continue;
        }
        to->group_state = SLICE(membership_state(g));
        to->group_epoch = g->modern->epoch;
        to->assignment_epoch = g->modern->assignment_epoch;
        PROTO_ARRAY_NEW(r->arena, ConsumerGroupDescribeResponse_Member, to->members,
                        (int32_t)g->modern->members.count);
        map_each (struct modern_member, m, &g->modern->members)
            describe_member(s, r->arena, m, &to->members.v[n++]);
        to->assignor_name = arena_copy(r->arena, choose_assignor(s->gs, g->modern, NULL, NULL));
    }
    group_respond_committed(s, r);
}
