#include "base/check.h"
#include "base/fairness/growth.h"
#include "broker/services/group/group_internal.h"
#include "proto/schema/DescribeGroups.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/SyncGroup.h"

/* The classic group type (see group_type.h), and DescribeGroups. The protocol itself is in classic.c. */

enum { RECORD_USUAL = 1 << 20 }; /* about the default max.message.bytes; the lowest classic_record_limit() */

static const char *const states[] = {[GROUP_EMPTY] = "Empty",
                                     [GROUP_PREPARING_REBALANCE] = "PreparingRebalance",
                                     [GROUP_COMPLETING_REBALANCE] = "CompletingRebalance",
                                     [GROUP_STABLE] = "Stable",
                                     NULL};

static const char *state_name(const struct group *g)
{
    return states[g->classic.state];
}

static struct slice protocol_type(const struct group *g)
{
    return g->classic.protocol_type;
}

static bool is_empty(const struct group *g)
{
    return g->classic.state == GROUP_EMPTY;
}

/* ---- DescribeGroups ---- */

typedef struct DescribeGroupsResponse_DescribedGroup described_group;

static void describe_members(struct arena *a, const struct group *g, described_group *to)
{
    int32_t n = 0;

    PROTO_ARRAY_NEW(a, DescribeGroupsResponse_DescribedGroupMember, to->members,
                    (int32_t)g->classic.members.count);
    map_each (struct member, m, &g->classic.members) {
        struct DescribeGroupsResponse_DescribedGroupMember *one = &to->members.v[n++];
        one->member_id = arena_copy(a, m->id);
        one->group_instance_id = arena_copy(a, m->instance_id);
        one->client_id = arena_copy(a, m->client_id);
        one->client_host = arena_copy(a, m->client_host);
        one->member_assignment = arena_copy(a, m->assignment);
        if (g->classic.state == GROUP_STABLE)
            one->member_metadata = arena_copy(a, group_member_metadata(m, g->classic.protocol));
    }
}

static void describe_group(struct step_request *r, const struct group *g, described_group *to)
{
    if (!g || g->type != &classic_type) {
        to->group_state = SLICE("Dead");
        if (r->version >= 6) {
            to->error_code = err_wire(E_GROUP_ID_NOT_FOUND);
            to->error_message = SLICE(arena_printf(r->arena, "Group %.*s %s.", STR(to->group_id),
                                                   g ? "is not a classic group" : "not found"));
        }
        return;
    }
    to->group_state = SLICE(states[g->classic.state]);
    if (g->classic.protocol_type.p)
        to->protocol_type = arena_copy(r->arena, g->classic.protocol_type);
    if (g->classic.state == GROUP_STABLE)
        to->protocol_data = arena_copy(r->arena, g->classic.protocol);
    describe_members(r->arena, g, to);
}

void classic_describe(struct step *s, struct step_request *r)
{
    const struct DescribeGroupsRequest *in = r->in;
    struct DescribeGroupsResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, DescribeGroupsResponse_DescribedGroup, out->groups, in->groups.n);
    for (int32_t i = 0; i < in->groups.n; i++) {
        out->groups.v[i].group_id = in->groups.v[i];
        describe_group(r, group_find(s->gs, in->groups.v[i]), &out->groups.v[i]);
    }
    group_respond_committed(s, r);
}

/* ---- Offsets ---- */

/* Checks that an offset commit comes from a member of the current generation, so that a consumer that has
 * lost its partitions can't overwrite its successor's offsets. A commit without a generation is allowed while
 * the group has no members. */
static enum err check_commit(struct step *s, struct group *g, struct step_request *r)
{
    const struct OffsetCommitRequest *in = r->in;
    int32_t generation = in->generation_id_or_member_epoch;
    struct member *m;

    if (generation < 0 && is_empty(g))
        return E_OK;
    if (generation < 0 && in->member_id.len == 0 && !in->group_instance_id.p)
        return E_UNKNOWN_MEMBER_ID;
    const enum err err = classic_member_find(g, in->member_id, in->group_instance_id, &m);
    if (err)
        return err;
    if (generation != g->classic.generation)
        return E_ILLEGAL_GENERATION;
    if (r->producer) /* a transaction may commit offsets while the group rebalances */
        return E_OK;
    if (g->classic.state == GROUP_COMPLETING_REBALANCE)
        return E_REBALANCE_IN_PROGRESS;
    classic_renew_session(s, g, m);
    return offsets_check_order(g, r, &m->commit_order);
}

/* Offsets may expire in an empty group, and in a stable group whose subscribed topics are known. */
static void read_subscription(const struct group *g, struct subscription *out)
{
    const struct classic_group *classic = &g->classic;

    out->consumers = classic->protocol_type.p && slice_eq(classic->protocol_type, SLICE("consumer"));
    out->topics = group_collect_subscribed_topics(g, &out->arena, &out->own) ? &out->own : NULL;
    const bool has_known_topics = classic->state == GROUP_STABLE && out->topics;
    out->may_expire = is_empty(g) || has_known_topics;
    if (classic->protocol_type.p && is_empty(g))
        out->empty_since_ms = classic->state_since_ms;
}

/* ---- Limits ---- */

/* Estimates the memory of a member's protocols. Each name counts twice, because the group's votes also have a
 * copy. */
static size_t protocols_size(const member_protocol *v, int32_t n)
{
    size_t size = (size_t)n * (sizeof(v[0]) + sizeof(struct protocol_votes) + ENTRY_BYTES);

    for (int32_t i = 0; i < n; i++)
        size += 2 * v[i].name.len + v[i].metadata.len;
    return size;
}

/* Returns the member that sends this JoinGroup, or NULL if the sender isn't a member yet. */
static const struct member *find_rejoining_member(const struct group *g, const struct JoinGroupRequest *in)
{
    if (!g)
        return NULL;
    if (in->group_instance_id.p)
        return map_get(&g->classic.static_members, in->group_instance_id);
    return map_get(&g->classic.members, in->member_id);
}

/* Estimates the memory that a JoinGroup adds: a whole new member, or the growth of a known member's
 * protocols. */
static size_t join_growth(const struct group *g, const struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    const size_t size = protocols_size(in->protocols.v, in->protocols.n);
    const struct member *m = find_rejoining_member(g, in);

    if (m)
        return growth_between(protocols_size(m->protocols->v, m->protocols->n), size);
    return size + sizeof(*m) + MAP_BYTES + 2 * (r->client_id.len + in->group_instance_id.len) +
           in->protocol_type.len;
}

/* Returns by how many bytes the assignments of a SyncGroup exceed those that they replace. */
static size_t sync_growth(const struct group *g, const struct SyncGroupRequest *in)
{
    size_t before = 0;
    size_t after = 0;

    each (assignment, in->assignments)
        after += assignment->assignment.len;
    if (after > 0)
        map_each (struct member, m, &g->classic.members)
            before += m->assignment.len;
    return growth_between(before, after);
}

size_t classic_record_limit(const struct groups *gs)
{
    return (size_t)max(gs->config.record_max_bytes, RECORD_USUAL);
}

/* Returns true if `bytes` more would make the group far too large for the one record that stores all its
 * members. Such a group could never become stable. */
static bool exceeds_record_limit(const struct groups *gs, const struct group *g, size_t bytes)
{
    if (bytes == 0)
        return false;
    const size_t used = g ? heap_used(g->heap) - g->classic.reserve.len : 0;
    return used + bytes > RECORD_FACTOR * classic_record_limit(gs);
}

static enum err estimate_request_growth(const struct groups *gs, const struct group *g,
                                        const struct step_request *r, size_t *bytes)
{
    if (r->api == API_SyncGroup && g)
        *bytes = sync_growth(g, r->in);
    if (r->api != API_JoinGroup)
        return E_OK;
    *bytes = join_growth(g, r);
    return exceeds_record_limit(gs, g, *bytes) ? E_GROUP_MAX_SIZE_REACHED : E_OK;
}

/* ---- The group type ---- */

static void on_records_appended(struct step *s, enum err err)
{
    if (s->gs->unfinished.assigned)
        classic_on_assignments_appended(s, s->gs->unfinished.assigned, err);
}

void classic_init(const struct groups *gs, struct group *g)
{
    struct classic_group *classic = &g->classic;

    g->type = &classic_type;
    *classic = (struct classic_group){
        .state = GROUP_EMPTY, .state_since_ms = -1, .join_due = NEVER, .sync_due = NEVER};
    map_init(&classic->members, g->heap, gs->seed);
    map_init(&classic->static_members, g->heap, gs->seed);
    map_init(&classic->joining, g->heap, gs->seed);
    map_init(&classic->votes.protocols, g->heap, gs->seed);
}

static void drop_classic_state(struct groups *gs, struct group *g)
{
    struct classic_group *classic = &g->classic;

    map_each (struct member, m, &classic->members)
        group_member_remove(g, m);
    map_each (struct joining, j, &classic->joining)
        heap_free(g->heap, j);
    ASSERT(classic->votes.protocols.count == 0 && classic->waiting_to_join == 0);
    map_drop(&classic->members);
    map_drop(&classic->static_members);
    map_drop(&classic->joining);
    map_drop(&classic->votes.protocols);
    heap_free(g->heap, classic->protocol_type.p);
    heap_free(g->heap, classic->protocol.p);
    heap_free(g->heap, classic->reserve.p);
}

const struct group_type classic_type = {
    .name = "classic",
    .states = states,
    .state = state_name,
    .protocol_type = protocol_type,
    .is_empty = is_empty,

    .join = classic_join,
    .sync = classic_sync,
    .heartbeat = classic_heartbeat,
    .leave = classic_leave,

    .check_commit = check_commit,
    .read_subscription = read_subscription,

    .loaded = classic_loaded,
    .tick = classic_tick,

    .records = RECORD_BIT(GROUP_METADATA_RECORD),
    .replay = classic_replay,
    .appended = on_records_appended,
    .record_end = classic_record_end,

    .admit = estimate_request_growth,

    .refuse_waiting = classic_refuse_waiting,
    .drop = drop_classic_state,
};
