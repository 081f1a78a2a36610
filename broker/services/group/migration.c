#include "base/check.h"
#include "broker/services/group/membership.h"
#include "proto/bigend.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/ConsumerProtocolAssignment.h"
#include "proto/schema/ConsumerProtocolSubscription.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"
#include "proto/schema/SyncGroup.h"

/* A group changes from the classic protocol to the new one (KIP-848), or back, while its members consume.
 *
 *     classic group ── a member of the new protocol joins ──► consumer group
 *     consumer group ── the last member of the new protocol leaves ──► classic group
 *
 * In between, the consumer group has members of both protocols. The classic members use their old requests:
 *
 *  - JoinGroup reports which partitions the member owns and which topics it subscribes to.
 *  - SyncGroup returns the member's assignment.
 *  - Heartbeat returns REBALANCE_IN_PROGRESS when the member must rejoin.
 *
 * No classic member is the group's leader, because the coordinator computes all assignments. */

/* ---- Subscriptions and assignments of classic consumers ---- */

enum { PROTOCOL_VERSION_MAX = 3 }; /* the newest known version of a classic subscription or assignment */

/* Decodes the metadata of a classic consumer, which begins with a 2-byte version. Newer versions only append
 * fields, so they are read as the newest known version. Returns false if the metadata is malformed. */
static bool read_subscription(struct arena *a, struct slice metadata,
                              struct ConsumerProtocolSubscription *out)
{
    int version = metadata.len < 2 ? -1 : (int16_t)get_be16(metadata.p);
    size_t used;

    return version >= 0 &&
           !proto_decode_from_client(&ConsumerProtocolSubscription_type, min(version, PROTOCOL_VERSION_MAX),
                                     slice_of(metadata.p + 2, metadata.len - 2), a, NESTED_ELEMENTS_MAX, out,
                                     &used);
}

/* Parses a classic assignment. Returns false if it is malformed, or has user data of a custom assignor, which
 * would be lost. */
static bool read_assignment(const struct step *s, struct slice bytes, int32_t epoch, struct assignment *out)
{
    struct arena *a = &s->fx->arena;
    struct ConsumerProtocolAssignment in;
    int32_t n = 0;
    size_t used;

    *out = (struct assignment){0};
    if (bytes.len == 0)
        return true;
    if (bytes.len < 2)
        return false;
    /* Skip the version: all versions have the same fields. */
    const enum err err =
        proto_decode_from_client(&ConsumerProtocolAssignment_type, 0, slice_of(bytes.p + 2, bytes.len - 2), a,
                                 NESTED_ELEMENTS_MAX, &in, &used);
    if (err || in.user_data.len > 0)
        return false;
    each (topic, in.assigned_partitions)
        n += topic->partitions.n;
    out->v = arena_array(a, out->v[0], n);
    each (topic, in.assigned_partitions) {
        const struct image_topic *t = group_topic_by_name(s->gs, topic->topic);
        if (!t)
            continue;
        each_value (partition, topic->partitions)
            out->v[out->n++] = (struct assigned){.topic_id = t->id, .partition = partition, .epoch = epoch};
    }
    *out = assignment_normalize(*out);
    return true;
}

/* Encodes an assignment for a classic member, in the version of that member's subscription. */
static struct slice write_assignment(const struct step *s, struct arena *a, struct assignment has,
                                     struct slice metadata)
{
    const int member_version = metadata.len < 2 ? 0 : (int16_t)get_be16(metadata.p);
    const int version = min(max(member_version, 0), PROTOCOL_VERSION_MAX);
    struct ConsumerProtocolAssignment out;
    struct bytes b;
    int32_t n = 0;

    proto_defaults(&ConsumerProtocolAssignment_type, &out);
    PROTO_ARRAY_NEW(a, ConsumerProtocolAssignment_TopicPartition, out.assigned_partitions,
                    assignment_count_topics(has));
    while (has.n > 0) {
        struct assignment topic = assignment_next_topic(&has);
        const struct image_topic *t = group_topic_by_id(s->gs, topic.v[0].topic_id);
        struct ConsumerProtocolAssignment_TopicPartition *to = &out.assigned_partitions.v[n];
        if (!t)
            continue;
        to->topic = t->name;
        to->partitions.v = partition_numbers(a, topic);
        to->partitions.n = topic.n;
        n++;
    }
    out.assigned_partitions.n = n;
    bytes_init(&b, s->gs->heap);
    put_be16(bytes_more(&b, 2), (uint16_t)version);
    ASSERT(!proto_encode(&ConsumerProtocolAssignment_type, version, &out, &b, NULL));
    const struct slice copy = arena_copy(a, bytes_slice(&b));
    bytes_drop(&b);
    return copy;
}

/* ---- To the new protocol ---- */

static const struct refusal HAS_CUSTOM_DATA = {
    E_GROUP_ID_NOT_FOUND,
    "The group uses the classic protocol, and can't be upgraded: a member's subscription or assignment is "
    "malformed, or has the user data of a custom assignor. Switch its members to one of Kafka's assignors "
    "first."};
static const struct refusal SHARES_A_PARTITION = {
    E_GROUP_ID_NOT_FOUND, "The group uses the classic protocol, and can't be upgraded: its assignor has "
                          "given a partition to two members. "
                          "Switch its members to one of Kafka's assignors first."};
static const struct refusal HAS_TOO_MANY_TOPICS = {
    E_GROUP_ID_NOT_FOUND, "The group uses the classic protocol, and can't be upgraded: its members subscribe "
                          "to more topics than a group of the new protocol may have."};

bool migration_may_upgrade(const struct groups *gs, const struct group *g)
{
    if (!gs->config.upgrade || g->type != &classic_type)
        return false;
    const uint32_t members = g->classic.members.count;
    const bool has_consumers = members > 0 && slice_eq(g->classic.protocol_type, SLICE("consumer"));
    return has_consumers && members <= (uint32_t)gs->config.consumer_max_size;
}

/* Converts a classic group's member into a consumer group's member that still uses the classic protocol. The
 * generation becomes its epoch. Returns false if its subscription or assignment can't be converted. */
static bool to_consumer_member(struct step *s, const struct group *g, struct slice protocol,
                               const struct member *m, struct modern_member *to)
{
    struct ConsumerProtocolSubscription sub;

    if (!read_subscription(&s->fx->arena, group_member_metadata(m, protocol), &sub))
        return false;
    *to = (struct modern_member){.id = m->id,
                                 .instance_id = m->instance_id,
                                 .rack_id = sub.rack_id,
                                 .client_id = m->client_id,
                                 .client_host = m->client_host,
                                 .own = topic_names_sorted(&s->fx->arena, sub.topics.v, sub.topics.n),
                                 .classic = m->protocols,
                                 .classic_session_ms = m->session_timeout_ms,
                                 .rebalance_timeout_ms = m->rebalance_timeout_ms,
                                 .epoch = g->classic.generation,
                                 .previous_epoch = g->classic.generation,
                                 .state = CONSUMER_STABLE};
    return read_assignment(s, m->assignment, g->classic.generation, &to->assigned);
}

/* Adds the records that convert a classic group. The members keep their partitions and their generation.
 * After a refusal, the caller must discard the records. */
static struct refusal record_upgrade(struct step *s, struct group *g)
{
    struct slice protocol = group_choose_protocol(g);
    size_t weight = 0;
    size_t subscriptions = 0;
    struct map lists; /* the distinct subscriptions so far; members that share one add its weight only once */
    struct refusal why = NO_REFUSAL;

    map_init(&lists, s->gs->heap, s->gs->seed);
    map_each (struct member, m, &g->classic.members) {
        struct modern_member converted;
        if (!to_consumer_member(s, g, protocol, m, &converted)) {
            why = HAS_CUSTOM_DATA;
            break;
        }
        if (!map_put(&lists, topic_names_key(&s->fx->arena, &converted.own), m))
            weight += topic_names_weight(&converted.own);
        subscriptions += (size_t)converted.own.n;
        if (!limits_allow_topics(NULL, weight, subscriptions)) {
            why = HAS_TOO_MANY_TOPICS;
            break;
        }
        consumer_record_member(s, g->id, &converted);
        consumer_record_target(s, g->id, converted.id, converted.assigned);
        consumer_record_current(s, g->id, &converted);
    }
    map_drop(&lists);
    if (why.err)
        return why;
    /* The generation becomes the group's epoch. The joining member's heartbeat then begins the next epoch. */
    consumer_record_group(s, g->id, g->classic.generation, 0);
    membership_record_target_epoch(s, &consumer_type, g->id, g->classic.generation, 0);
    return NO_REFUSAL;
}

/* A classic group's leader may give a partition to several members. Kafka can't load a consumer group like
 * that. */
static bool has_shared_partition(const struct modern_group *mg)
{
    map_each (struct held_partition, h, &mg->held)
        if (h->members > 1)
            return true;
    return false;
}

void migration_upgrade(struct step *s, struct group *g, struct step_request *r)
{
    struct step_effects *fx = s->fx;

    classic_record_end(s, g);
    const int32_t first = fx->records.n;
    const struct refusal why = record_upgrade(s, g);
    if (why.err) {
        fx->records.n = 0;
        consumer_refuse_heartbeat(s, r, why);
        return;
    }
    /* The real group changes only after the append. So apply the records to a temporary group, and decide the
     * joining member's heartbeat against that one. */
    struct groups *converted = groups_new(s->gs->heap, s->gs->seed, &s->gs->config);
    for (int32_t i = first; i < fx->records.n; i++)
        ASSERT(!groups_replay(converted, fx->records.v[i].key, fx->records.v[i].value, SLICE_NULL));
    struct modern_group *mg = group_find(converted, g->id)->modern;
    if (has_shared_partition(mg)) {
        consumer_refuse_heartbeat(s, r, SHARES_A_PARTITION);
    } else {
        consumer_decide_heartbeat(s, NULL, mg, r);
    }
    /* Only an accepted heartbeat has asked for a session. */
    s->gs->unfinished.upgraded = s->gs->unfinished.session_member.p != NULL;
    if (s->gs->unfinished.upgraded)
        classic_refuse_waiting(s, g, E_REBALANCE_IN_PROGRESS); /* members that wait must join again */
    else
        fx->records.n = 0; /* the heartbeat was refused */
    groups_close(converted, E_NOT_COORDINATOR, fx);
}

/* ---- Back to the classic protocol ---- */

/* Returns true if the member could belong to a classic group. Besides using the classic protocol, it must be
 * the one owner of its instance id: stored records may give two members the same one, which a classic group
 * can't have. */
static bool may_be_classic(const struct modern_group *mg, const struct modern_member *m)
{
    return m->classic && (!m->instance_id.p || map_get(&mg->static_members, m->instance_id) == m);
}

/* Returns true if the group may become a classic one when the `n` members in `gone` leave: the policy allows
 * that, and the remaining members all use the classic protocol and don't exceed group.max.size. */
static bool may_downgrade(const struct groups *gs, const struct modern_group *mg,
                          struct modern_member *const *gone, int32_t n)
{
    const uint32_t left = mg->members.count - (uint32_t)n;
    uint32_t classic = 0;

    if (!gs->config.downgrade || left == 0 || left > (uint32_t)gs->config.max_size)
        return false;
    if (left > mg->votes.members) /* too few classic members; this spares most groups the loop below */
        return false;
    map_each (struct modern_member, m, &mg->members)
        classic += may_be_classic(mg, m);
    for (int32_t i = 0; i < n; i++)
        classic -= may_be_classic(mg, gone[i]);
    return classic == left;
}

static struct member *to_classic_member(struct group *g, const struct modern_member *c)
{
    struct member *m = group_member_new(g, c->id, c->instance_id, c->client_id, c->client_host);

    group_member_protocols_set(g, m, c->classic->v, c->classic->n);
    m->session_timeout_ms = c->classic_session_ms;
    m->rebalance_timeout_ms = c->rebalance_timeout_ms;
    return m;
}

/* The classic group starts with a rebalance, because a member has left. Its record already has the next
 * generation, without assignments. So if the coordinator crashes meanwhile, all members must rejoin before
 * any gets a partition. */
bool migration_downgrade(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n)
{
    struct modern_group *mg = g->modern;
    struct map leaving;

    if (!may_downgrade(s->gs, mg, gone, n))
        return false;
    /* Build the classic group apart from the real groups. migration_finish_downgrade() moves it in. */
    struct groups *converted = groups_new(s->gs->heap, s->gs->seed, &s->gs->config);
    struct group *to = group_new(converted, g->id, s->now.wall_ms);
    group_set_owner(converted, to, group_next_owner(s, g->id));
    to->classic.state = GROUP_STABLE;
    to->classic.generation = group_next_epoch(mg->epoch);
    to->classic.protocol_type = heap_copy(to->heap, SLICE("consumer"));
    map_init(&leaving, s->gs->heap, s->gs->seed);
    for (int32_t i = 0; i < n; i++)
        (void)map_put(&leaving, gone[i]->id, gone[i]);
    map_each (struct modern_member, c, &mg->members)
        if (!map_get(&leaving, c->id))
            group_member_add(to, to_classic_member(to, c));
    map_drop(&leaving);
    to->classic.protocol = heap_copy(to->heap, group_choose_protocol(to));
    if (!to->classic.protocol.p) {
        groups_close(converted, E_NOT_COORDINATOR, s->fx);
        return false;
    }
    map_each (struct modern_member, c, &mg->members)
        membership_record_removal(s, &consumer_type, g->id, c->id);
    patterns_record_unused(s, g->id, mg, gone, n, NULL);
    consumer_record_end(s, g);
    classic_record_group(s, to, true);
    /* In memory, the members keep their epoch and partitions until that rebalance ends. */
    to->classic.generation = mg->epoch;
    map_each (struct member, m, &to->classic.members) {
        const struct modern_member *c = map_get(&mg->members, m->id);
        group_member_assign(to, m,
                            write_assignment(s, &s->fx->arena, assignment_with_revoking(&s->fx->arena, c),
                                             c->classic->v[0].metadata));
    }
    s->gs->unfinished.downgraded = converted;
    return true;
}

void migration_finish_downgrade(struct step *s, enum err err)
{
    struct groups *converted = s->gs->unfinished.downgraded;
    uint32_t first = 0;
    struct group *g = map_next(&converted->by_id, &first);
    /* The old group outlives its tombstone if it has offsets. */
    struct group *remains = group_find(s->gs, g->id);

    s->gs->unfinished.downgraded = NULL;
    if (!err) {
        map_remove(&converted->by_id, g->id);
        if (remains) {
            offsets_move(remains, g);
            group_drop(s->gs, remains);
        }
        (void)map_put(&s->gs->by_id, g->id, g);
        classic_on_stored(g);
        classic_loaded(s, g);
        classic_rebalance(s, g);
    }
    groups_close(converted, E_NOT_COORDINATOR, s->fx);
}

/* ---- Classic members in a consumer group ---- */

/* True if all other classic members support one of the request's protocols. This keeps a later downgrade
 * possible. */
static bool protocols_compatible(struct modern_group *mg, const struct JoinGroupRequest *in,
                                 const struct modern_member *old)
{
    const struct member_protocols *had = old ? old->classic : NULL;

    votes_remove(&mg->votes, had); /* for a moment, so that the member's own old protocols don't count */
    const bool agree = votes_agree(&mg->votes, in->protocols.v, in->protocols.n);
    votes_add(&mg->votes, had);
    return agree && slice_eq(in->protocol_type, SLICE("consumer"));
}

static enum err find_static_member(const struct modern_group *mg, struct slice id, struct slice instance_id,
                                   struct modern_member **out)
{
    *out = map_get(&mg->static_members, instance_id);
    if (!*out)
        return E_UNKNOWN_MEMBER_ID;
    return slice_eq((*out)->id, id) ? E_OK : E_FENCED_INSTANCE_ID;
}

/* Finds a member that uses the classic protocol. */
static enum err find_classic_member(const struct modern_group *mg, struct slice id, struct slice instance_id,
                                    struct modern_member **out)
{
    if (instance_id.p) {
        const enum err err = find_static_member(mg, id, instance_id, out);
        if (err)
            return err;
    } else {
        *out = map_get(&mg->members, id);
    }
    return *out && (*out)->classic ? E_OK : E_UNKNOWN_MEMBER_ID;
}

/* Translates a JoinGroup into a ConsumerGroupHeartbeat. */
static void join_to_heartbeat(const struct step *s, const struct step_request *r,
                              const struct ConsumerProtocolSubscription *sub,
                              struct ConsumerGroupHeartbeatRequest *to)
{
    const struct JoinGroupRequest *in = r->in;

    proto_defaults(&ConsumerGroupHeartbeatRequest_type, to);
    to->instance_id = in->group_instance_id;
    to->rack_id = sub->rack_id;
    to->rebalance_timeout_ms = r->version == 0 ? in->session_timeout_ms : in->rebalance_timeout_ms;
    to->subscribed_topic_names.v = sub->topics.v;
    to->subscribed_topic_names.n = sub->topics.n;
    to->subscribed_topic_regex = SLICE("");
    PROTO_ARRAY_NEW(&s->fx->arena, ConsumerGroupHeartbeatRequest_TopicPartitions, to->topic_partitions,
                    sub->owned_partitions.n);
    for (int32_t i = 0; i < sub->owned_partitions.n; i++) {
        const struct image_topic *t = group_topic_by_name(s->gs, sub->owned_partitions.v[i].topic);
        if (!t)
            continue;
        to->topic_partitions.v[i].topic_id = t->id;
        to->topic_partitions.v[i].partitions.v = sub->owned_partitions.v[i].partitions.v;
        to->topic_partitions.v[i].partitions.n = sub->owned_partitions.v[i].partitions.n;
    }
}

static struct member_protocols *shallow_copy_protocols(struct arena *a, const struct JoinGroupRequest *in)
{
    struct member_protocols *p = arena_alloc(a, sizeof(*p) + (size_t)in->protocols.n * sizeof(p->v[0]));

    p->n = in->protocols.n;
    memcpy(p->v, in->protocols.v, (size_t)p->n * sizeof(p->v[0]));
    return p;
}

/* Decides an accepted JoinGroup as if it were a ConsumerGroupHeartbeat, and responds with the member's epoch
 * as the generation. `old` is the member so far, or NULL for a new member. */
static void join_classic_member(struct step *s, struct group *g, struct modern_member *old, struct slice id,
                                const struct ConsumerProtocolSubscription *sub, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    struct JoinGroupResponse *out = r->out;
    struct modern_member m = {.state = CONSUMER_STABLE};
    struct ConsumerGroupHeartbeatRequest beat;
    struct step_request as_heartbeat = *r;
    /* A heartbeat has no field for the classic protocols and session timeout, so their change is noticed
     * here. */
    const bool was_classic = old && old->classic;
    const bool force_record = !was_classic || old->classic_session_ms != in->session_timeout_ms ||
                              !member_protocols_same(old->classic, in->protocols.v, in->protocols.n);

    if (old)
        m = *old;
    m.classic = shallow_copy_protocols(&s->fx->arena, in);
    m.classic_session_ms = in->session_timeout_ms;
    if (!old || !slice_eq(old->id, id))
        membership_init_member(s, &consumer_type, g->id, old, id, &m);
    join_to_heartbeat(s, r, sub, &beat);
    as_heartbeat.in = &beat;
    consumer_update_and_reconcile(s, in->group_id, g->modern, old, &as_heartbeat, &m, force_record);
    out->generation_id = m.epoch;
    out->protocol_type = SLICE("consumer");
    out->protocol_name = arena_copy(r->arena, in->protocols.v[0].name);
    out->member_id = arena_copy(r->arena, id);
    if (s->fx->records.n == 0) { /* no append follows, so membership_appended() won't start the timeouts */
        membership_renew_session(s, g, old);
        membership_start_rebalance_timeout(s, g, old);
    }
    s->gs->unfinished.session_group = in->group_id;
    s->gs->unfinished.session_member = arena_copy(&s->fx->arena, id);
    group_respond_committed(s, r);
}

void mixed_join(struct step *s, struct group *g, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    struct modern_group *mg = g->modern;
    struct ConsumerProtocolSubscription sub;
    char *text = arena_alloc(r->arena, UUID_TEXT_LEN + 1);
    const bool is_first_join = in->member_id.len == 0;
    const bool allows_migration = s->gs->config.upgrade || s->gs->config.downgrade;
    const bool needs_member_id = is_first_join && !in->group_instance_id.p && r->version >= 4;
    struct modern_member *old = NULL;
    enum err err = E_OK;

    uuid_text(r->random, text);
    const struct slice id = is_first_join ? SLICE(text) : in->member_id;
    if (!in->group_instance_id.p)
        old = map_get(&mg->members, id);
    else if (is_first_join)
        old = map_get(&mg->static_members, in->group_instance_id); /* a static member has restarted */
    else
        err = find_static_member(mg, id, in->group_instance_id, &old);
    if (!err && !old && mg->members.count >= (uint32_t)s->gs->config.consumer_max_size)
        err = E_GROUP_MAX_SIZE_REACHED;
    if (!err && !(allows_migration && protocols_compatible(mg, in, old)))
        err = E_INCONSISTENT_GROUP_PROTOCOL;
    if (!err && needs_member_id)
        err = E_MEMBER_ID_REQUIRED;
    if (!err && !read_subscription(&s->fx->arena, in->protocols.v[0].metadata, &sub))
        err = E_INCONSISTENT_GROUP_PROTOCOL;
    if (err)
        classic_join_refuse(s, r, err == E_MEMBER_ID_REQUIRED ? id : SLICE(""), err);
    else
        join_classic_member(s, g, old, id, &sub, r);
}

/* Returns true if a SyncGroup names the protocol of the member's JoinGroup response. Before version 5, the
 * request names none. */
static bool names_member_protocol(const struct step_request *r, const struct modern_member *m)
{
    const struct SyncGroupRequest *in = r->in;
    const bool names_both = in->protocol_type.p && in->protocol_name.p;

    if (r->version >= 5 && !names_both)
        return false;
    if (in->protocol_type.p && !slice_eq(in->protocol_type, SLICE("consumer")))
        return false;
    return !in->protocol_name.p || slice_eq(in->protocol_name, m->classic->v[0].name);
}

/* Finds the sender of a SyncGroup, and checks that it may get its assignment. If the group has a newer target
 * assignment, the member must join again, unless it first needs this response to learn what to revoke. */
static enum err sync_check(struct step *s, struct group *g, const struct step_request *r,
                           struct modern_member **out)
{
    const struct SyncGroupRequest *in = r->in;
    enum err err = find_classic_member(g->modern, in->member_id, in->group_instance_id, out);

    if (err)
        return err;
    if (in->generation_id != (*out)->epoch)
        return E_ILLEGAL_GENERATION;
    if (!names_member_protocol(r, *out))
        return E_INCONSISTENT_GROUP_PROTOCOL;
    if (g->modern->assignment_epoch <= (*out)->epoch || (*out)->state == CONSUMER_UNREVOKED)
        return E_OK;
    membership_start_rebalance_timeout(s, g, *out);
    return E_REBALANCE_IN_PROGRESS;
}

void mixed_sync(struct step *s, struct group *g, struct step_request *r)
{
    const struct SyncGroupRequest *in = r->in;
    struct SyncGroupResponse *out = r->out;
    struct modern_member *m;
    enum err err = sync_check(s, g, r, &m);

    out->error_code = err_wire(err);
    if (!err) {
        m->rebalance_due = NEVER;
        membership_renew_session(s, g, m);
        out->protocol_type = arena_copy(r->arena, in->protocol_type);
        out->protocol_name = arena_copy(r->arena, in->protocol_name);
        out->assignment = write_assignment(s, r->arena, m->assigned, m->classic->v[0].metadata);
    }
    group_respond_committed(s, r);
}

/* True if other members still hold a partition of m's target. */
static bool waits_for_others(const struct modern_group *mg, const struct modern_member *m)
{
    each (wanted, m->target)
        if (!assignment_find(m->assigned, wanted->topic_id, wanted->partition) &&
            consumer_partition_is_held(mg, wanted))
            return true;
    return false;
}

/* Returns true if a classic member's assignment can advance. Such a member learns of changes only by joining
 * again. */
static bool must_rejoin(const struct modern_group *mg, const struct modern_member *m)
{
    if (m->epoch < mg->assignment_epoch || m->state == CONSUMER_UNREVOKED)
        return true;
    return m->state == CONSUMER_UNRELEASED && !waits_for_others(mg, m);
}

void mixed_heartbeat(struct step *s, struct group *g, struct step_request *r)
{
    const struct HeartbeatRequest *in = r->in;
    const struct modern_group *mg = g->modern;
    struct modern_member *m;
    enum err err = find_classic_member(mg, in->member_id, in->group_instance_id, &m);

    if (!err && in->generation_id != m->epoch)
        err = E_ILLEGAL_GENERATION;
    if (!err) {
        membership_renew_session(s, g, m);
        if (must_rejoin(mg, m)) {
            membership_start_rebalance_timeout(s, g, m);
            err = E_REBALANCE_IN_PROGRESS;
        }
    }
    ((struct HeartbeatResponse *)r->out)->error_code = err_wire(err);
    group_respond(s, r);
}

/* Adds a member that a LeaveGroup names to the map `gone`. `id` is empty if an admin removes a static member
 * by its instance id alone. The member may use either protocol. */
static enum err add_leaving_member(const struct modern_group *mg, struct slice id, struct slice instance_id,
                                   struct map *gone)
{
    struct modern_member *m =
        instance_id.p ? map_get(&mg->static_members, instance_id) : map_get(&mg->members, id);

    if (!m || map_get(gone, m->id))
        return E_UNKNOWN_MEMBER_ID;
    if (instance_id.p && id.len > 0 && !slice_eq(m->id, id))
        return E_FENCED_INSTANCE_ID;
    (void)map_put(gone, m->id, m);
    return E_OK;
}

/* Removes the members that a LeaveGroup of the classic protocol names. From version 3 on, the request has a
 * list of members, which may name one member twice. */
void mixed_leave(struct step *s, struct group *g, struct step_request *r)
{
    const struct LeaveGroupRequest *in = r->in;
    struct LeaveGroupResponse *out = r->out;
    struct map gone;
    int32_t n = 0;

    map_init(&gone, s->gs->heap, s->gs->seed);
    if (r->version < 3) {
        out->error_code = err_wire(add_leaving_member(g->modern, in->member_id, SLICE_NULL, &gone));
    } else {
        PROTO_ARRAY_NEW(r->arena, LeaveGroupResponse_MemberResponse, out->members, in->members.n);
        for (int32_t i = 0; i < in->members.n; i++) {
            out->members.v[i].member_id = in->members.v[i].member_id;
            out->members.v[i].group_instance_id = in->members.v[i].group_instance_id;
            out->members.v[i].error_code = err_wire(add_leaving_member(
                g->modern, in->members.v[i].member_id, in->members.v[i].group_instance_id, &gone));
        }
    }
    struct modern_member **list = arena_array(&s->fx->arena, list[0], gone.count);
    map_each (struct modern_member, m, &gone)
        list[n++] = m;
    map_drop(&gone);
    if (n > 0) {
        membership_note_leave(s, g, list[0]); /* a rebalance has one reason, so one member is named */
        consumer_remove(s, g, list, n);
    }
    group_respond_committed(s, r);
}
