#include "base/check.h"
#include "broker/services/group/group_internal.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"
#include "proto/schema/SyncGroup.h"

/* A group of the classic protocol. One of its members, the leader, assigns the partitions to all members.
 *
 *              JoinGroup                 all have joined, or time is up      the leader's SyncGroup is in the log
 *     EMPTY ─────────────► PREPARING ──────────────────────► COMPLETING ─────────────────────────────► STABLE
 *       ▲                  │      ▲                              │                                        │
 *       └──────────────────┘      └──────────────────────────────┴────────────────────────────────────────┘
 *        nobody has joined          a member joins, leaves, changes its protocols, or is silent for too long
 *
 * prepare_rebalance() begins a rebalance. From then on, member.join holds the JoinGroup request of each
 * member that has joined. complete_join() responds to these requests. After that, member.sync holds each
 * member's SyncGroup request until the leader's assignments are in the log.
 *
 * Always: 1. a group is EMPTY only without members, and has a leader if it has members
 *         2. a group that is COMPLETING or STABLE has members and a protocol that each of them supports
 *         3. member.join waits only while the group is PREPARING, member.sync only while it is COMPLETING */

enum {
    /* Replaces the session timeout while a new member waits for its first JoinGroup response. The member
     * can't send heartbeats before that response. */
    NEW_MEMBER_TIMEOUT_MS = 5 * 60 * 1000,
    MEMBER_ID_SUFFIX = 37, /* -xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx */
    CLIENT_ID_MAX = 255,   /* bytes; a member id doesn't contain a longer client id */
    JOINING_MAX = 5000,    /* ids that were issued and haven't joined yet */
    JOIN_RETRY_MS = 1000   /* minimum wait if no member has rejoined that could be the leader */
};

static void prepare_rebalance(struct step *s, struct group *g);

/* Asserts the group's invariants from its counters only. Scanning all members on each heartbeat would be too
 * slow. */
static void assert_invariants(const struct group *g)
{
    bool settled = g->classic.state == GROUP_COMPLETING_REBALANCE || g->classic.state == GROUP_STABLE;

    ASSERT((g->classic.members.count > 0) == (g->classic.leader != NULL));
    ASSERT(g->classic.state != GROUP_EMPTY || g->classic.members.count == 0);
    ASSERT(!settled || (g->classic.members.count > 0 && g->classic.protocol.p));
    ASSERT(g->classic.waiting_to_join <= g->classic.members.count);
    ASSERT(g->classic.waiting_to_join == 0 || g->classic.state == GROUP_PREPARING_REBALANCE);
    ASSERT(g->classic.sync_pending == 0 || settled);
}

/* ---- Responses ---- */

void classic_join_refuse(struct step *s, struct step_request *r, struct slice member_id, enum err err)
{
    struct JoinGroupResponse *out = r->out;

    out->error_code = err_wire(err);
    out->member_id = arena_copy(r->arena, member_id);
    if (r->version >= 7)
        out->protocol_name = SLICE_NULL;
    group_respond(s, r);
}

/* Fills a JoinGroup response with the current generation. `with_members` adds the list of members, which the
 * leader needs to assign the partitions. */
static void fill_join_response(const struct group *g, const struct member *m, bool with_members,
                               struct step_request *r)
{
    struct JoinGroupResponse *out = r->out;
    int32_t n = 0;

    out->generation_id = g->classic.generation;
    out->protocol_type = arena_copy(r->arena, g->classic.protocol_type);
    out->protocol_name = arena_copy(r->arena, g->classic.protocol);
    out->leader = arena_copy(r->arena, g->classic.leader->id);
    out->member_id = arena_copy(r->arena, m->id);
    if (!with_members)
        return;
    PROTO_ARRAY_NEW(r->arena, JoinGroupResponse_JoinGroupResponseMember, out->members,
                    (int32_t)g->classic.members.count);
    map_each (struct member, other, &g->classic.members) {
        struct JoinGroupResponse_JoinGroupResponseMember *to = &out->members.v[n++];
        to->member_id = arena_copy(r->arena, other->id);
        to->group_instance_id = arena_copy(r->arena, other->instance_id);
        to->metadata = arena_copy(r->arena, group_member_metadata(other, g->classic.protocol));
    }
}

static void join_respond(struct step *s, const struct group *g, const struct member *m,
                         struct step_request *r)
{
    fill_join_response(g, m, m == g->classic.leader, r);
    group_respond(s, r);
}

static void sync_refuse(struct step *s, struct step_request *r, enum err err)
{
    ((struct SyncGroupResponse *)r->out)->error_code = err_wire(err);
    group_respond(s, r);
}

static void sync_respond(struct step *s, const struct group *g, const struct member *m,
                         struct step_request *r)
{
    struct SyncGroupResponse *out = r->out;

    out->protocol_type = arena_copy(r->arena, g->classic.protocol_type);
    out->protocol_name = arena_copy(r->arena, g->classic.protocol);
    out->assignment = arena_copy(r->arena, m->assignment);
    group_respond_committed(s, r);
}

/* ---- Members ---- */

/* Detaches the member's waiting JoinGroup, so that the caller can respond to it. Returns NULL if none waits.
 * take_sync() does the same for SyncGroup. */
static struct step_request *take_join(struct group *g, struct member *m)
{
    struct step_request *r = m->join;

    if (r)
        g->classic.waiting_to_join--;
    m->join = NULL;
    return r;
}

static struct step_request *take_sync(struct member *m)
{
    struct step_request *r = m->sync;

    m->sync = NULL;
    return r;
}

/* Refuses the member's waiting JoinGroup and SyncGroup. A removed member gets UNKNOWN_MEMBER_ID, so that it
 * rejoins if it is still alive. */
static void refuse_waiting(struct step *s, struct group *g, struct member *m, struct slice id, enum err err)
{
    struct step_request *join = take_join(g, m);
    struct step_request *sync = take_sync(m);

    if (join)
        classic_join_refuse(s, join, id, err);
    if (sync)
        sync_refuse(s, sync, err);
}

static struct rebalance_reason reason_of_member(const struct member *m, enum rebalance_cause cause)
{
    return (struct rebalance_reason){.cause = cause,
                                     .client_id = m->client_id,
                                     .client_host = m->client_host,
                                     .timeout_ms = cause == REBALANCE_SILENT ? m->session_timeout_ms
                                                                             : m->rebalance_timeout_ms};
}

static void remove_member(struct step *s, struct group *g, struct member *m)
{
    refuse_waiting(s, g, m, SLICE(""), E_UNKNOWN_MEMBER_ID);
    group_member_remove(g, m);
}

/* Removes a member id that was issued and hasn't joined yet. Returns false if there is no such id. */
static bool remove_joining(struct group *g, struct slice id)
{
    struct joining *j = map_remove(&g->classic.joining, id);

    heap_free(g->heap, j);
    return j != NULL;
}

static void set_deadline(struct step *s, struct group *g, struct member *m, int32_t timeout_ms)
{
    m->deadline = s->now.ms + timeout_ms;
    group_wake_no_later_than(s->gs, g, m->deadline);
}

void classic_renew_session(struct step *s, struct group *g, struct member *m)
{
    set_deadline(s, g, m, m->session_timeout_ms);
}

enum err classic_member_find(const struct group *g, struct slice id, struct slice instance_id,
                             struct member **out)
{
    if (instance_id.p)
        *out = map_get(&g->classic.static_members, instance_id);
    else
        *out = map_get(&g->classic.members, id);
    if (!*out)
        return E_UNKNOWN_MEMBER_ID;
    return slice_eq((*out)->id, id) ? E_OK : E_FENCED_INSTANCE_ID;
}

/* ---- Rebalance ---- */

static void set_state(struct step *s, struct group *g, enum group_state state)
{
    g->classic.state = state;
    g->classic.state_since_ms = s->now.wall_ms;
}

static void set_protocol(struct group *g, struct slice protocol)
{
    heap_free(g->heap, g->classic.protocol.p);
    g->classic.protocol = heap_copy(g->heap, protocol);
}

static void set_join_deadline(struct step *s, struct group *g, int32_t ms)
{
    g->classic.join_due = s->now.ms + ms;
    group_wake_no_later_than(s->gs, g, g->classic.join_due);
}

static bool have_all_joined(const struct group *g)
{
    return g->classic.members.count == g->classic.waiting_to_join && g->classic.joining.count == 0;
}

/* Makes sure that the group's leader is a member that has rejoined, because only such a member gets the
 * JoinGroup response with the list of members. Returns false if no member has rejoined. */
static bool elect_leader(struct group *g)
{
    if (!g->classic.leader)
        return false;
    if (g->classic.leader->join)
        return true;
    map_each (struct member, m, &g->classic.members) {
        if (m->join) {
            g->classic.leader = m;
            return true;
        }
    }
    return false;
}

/* Starts the next generation with the members that have rejoined, and with static members, which may still
 * return. */
static void complete_join(struct step *s, struct group *g)
{
    g->classic.join_due = NEVER;
    g->classic.initial_left_ms = 0;
    map_each (struct member, m, &g->classic.members)
        if (!m->join && !m->instance_id.p) {
            rebalance_note(s, reason_of_member(m, REBALANCE_TOO_SLOW));
            rebalance_tell(s, g);
            remove_member(s, g, m);
        }
    if (!elect_leader(g) && g->classic.members.count > 0) {
        /* Only static members are left, and none has rejoined. Wait for one, but not in a busy loop: the
         * rebalance timeout may be 0. */
        set_join_deadline(s, g, max(group_rebalance_timeout(g), JOIN_RETRY_MS));
        return;
    }
    g->classic.generation = group_next_epoch(g->classic.generation);
    if (g->classic.members.count == 0) {
        set_protocol(g, SLICE_NULL);
        set_state(s, g, GROUP_EMPTY);
        classic_record_group(s, g, true);
        return;
    }
    set_protocol(g, group_choose_protocol(g));
    set_state(s, g, GROUP_COMPLETING_REBALANCE);
    map_each (struct member, m, &g->classic.members) {
        struct step_request *r = take_join(g, m);
        if (r)
            join_respond(s, g, m, r);
        classic_renew_session(s, g, m);
        m->is_new = false;
        m->sync_pending = true;
    }
    g->classic.sync_pending = g->classic.members.count;
    g->classic.sync_due = s->now.ms + group_rebalance_timeout(g);
    group_wake_no_later_than(s->gs, g, g->classic.sync_due);
}

/* Discards the assignments of a generation that won't become stable, and refuses the waiting SyncGroup
 * requests with `err`. */
static void clear_assignments(struct step *s, struct group *g, enum err err)
{
    map_each (struct member, m, &g->classic.members) {
        struct step_request *r = take_sync(m);
        group_member_assign(g, m, SLICE(""));
        if (r) {
            sync_refuse(s, r, err);
            classic_renew_session(s, g, m);
        }
    }
}

/* Begins a rebalance, in which all members must join again. A group that was empty first waits for
 * group.initial.rebalance.delay.ms, so that consumers that start together share one rebalance. */
static void prepare_rebalance(struct step *s, struct group *g)
{
    rebalance_begins(s, g);
    if (g->classic.state == GROUP_COMPLETING_REBALANCE)
        clear_assignments(s, g, E_REBALANCE_IN_PROGRESS);
    map_each (struct member, m, &g->classic.members)
        m->sync_pending = false;
    g->classic.sync_pending = 0;
    g->classic.sync_due = NEVER;
    g->classic.initial = g->classic.state == GROUP_EMPTY;
    set_state(s, g, GROUP_PREPARING_REBALANCE);
    if (g->classic.initial) {
        const int32_t delay = s->gs->config.initial_rebalance_delay_ms;
        const int32_t timeout = group_rebalance_timeout(g);

        g->classic.initial_delay_ms = delay;
        g->classic.initial_left_ms = timeout > delay ? timeout - delay : 0;
        set_join_deadline(s, g, delay);
    } else if (have_all_joined(g)) {
        complete_join(s, g);
    } else {
        set_join_deadline(s, g, group_rebalance_timeout(g));
    }
}

/* Begins a rebalance, or completes the running one if it waits for no further member. Call this after members
 * have joined, left or changed their protocols. */
void classic_rebalance(struct step *s, struct group *g)
{
    if (g->classic.state != GROUP_PREPARING_REBALANCE)
        prepare_rebalance(s, g);
    else if (!g->classic.initial && have_all_joined(g))
        complete_join(s, g);
}

/* Ends the wait for JoinGroup requests. The initial delay of a new group is repeated instead if members have
 * arrived during the delay, until the rebalance timeout is used up. */
static void on_join_deadline(struct step *s, struct group *g)
{
    const int32_t delay = g->classic.initial_delay_ms;
    const int32_t left = g->classic.initial_left_ms;
    const bool expects_more_members = g->classic.initial && g->classic.member_added;

    if (!expects_more_members || left == 0) {
        complete_join(s, g);
        return;
    }
    g->classic.member_added = false;
    g->classic.initial_delay_ms = min(s->gs->config.initial_rebalance_delay_ms, left);
    g->classic.initial_left_ms = left > delay ? left - delay : 0;
    set_join_deadline(s, g, g->classic.initial_delay_ms);
}

/* ---- JoinGroup ---- */

/* Keeps the member's JoinGroup until complete_join() responds to it. */
static void wait_to_join(struct step *s, struct group *g, struct member *m, struct step_request *r)
{
    struct step_request *earlier = take_join(g, m);

    if (earlier) /* the client has abandoned the earlier request */
        classic_join_refuse(s, earlier, m->id, E_REBALANCE_IN_PROGRESS);
    m->join = r;
    g->classic.waiting_to_join++;
}

/* JoinGroup version 0 has no rebalance timeout, so the session timeout serves as one. */
static int32_t join_rebalance_timeout(const struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;

    return r->version == 0 ? in->session_timeout_ms : in->rebalance_timeout_ms;
}

static void add_member(struct step *s, struct group *g, struct slice id, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    struct member *m = group_member_new(g, id, in->group_instance_id, r->client_id, r->client_host);

    group_member_protocols_set(g, m, in->protocols.v, in->protocols.n);
    m->rebalance_timeout_ms = join_rebalance_timeout(r);
    m->session_timeout_ms = in->session_timeout_ms;
    m->is_new = true;
    if (g->classic.members.count == 0) {
        heap_free(g->heap, g->classic.protocol_type.p);
        g->classic.protocol_type = heap_copy(g->heap, in->protocol_type);
    }
    if (g->classic.state == GROUP_PREPARING_REBALANCE && g->classic.initial)
        g->classic.member_added = true;
    (void)remove_joining(g, id);
    group_member_add(g, m);
    wait_to_join(s, g, m, r);
    set_deadline(s, g, m, NEW_MEMBER_TIMEOUT_MS);
    rebalance_note_join(s, g);
    classic_rebalance(s, g);
}

static void update_member(struct step *s, struct group *g, struct member *m, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;

    rebalance_note_if_first(s, REBALANCE_ASKED);
    group_member_protocols_set(g, m, in->protocols.v, in->protocols.n);
    m->rebalance_timeout_ms = join_rebalance_timeout(r);
    m->session_timeout_ms = in->session_timeout_ms;
    wait_to_join(s, g, m, r);
}

/* A static member has restarted. A process that still uses its old member id is fenced. Other members notice
 * nothing if the group is stable and its protocol stays the same. */
static void replace_static_member(struct step *s, struct group *g, struct member *m, struct slice id,
                                  struct step_request *r)
{
    const struct slice old_leader_id = arena_copy(r->arena, g->classic.leader->id);
    const bool is_leader = g->classic.leader == m;
    struct JoinGroupResponse *out = r->out;

    refuse_waiting(s, g, m, m->id, E_FENCED_INSTANCE_ID);
    group_member_rename(g, m, id);
    m->is_new = false;
    classic_renew_session(s, g, m);
    update_member(s, g, m, r);
    if (g->classic.state == GROUP_COMPLETING_REBALANCE) { /* the leader may assign to the old id */
        prepare_rebalance(s, g);
    } else if (g->classic.state != GROUP_STABLE || !slice_eq(g->classic.protocol, group_choose_protocol(g))) {
        classic_rebalance(s, g);
    } else {
        /* No rebalance is needed, so the member gets the current generation. A leader must not compute a new
         * assignment. Version 9 can tell it so; an older client gets the leader's old id, and so believes
         * that another member leads. */
        const bool skips_assignment = is_leader && r->version >= 9;

        (void)take_join(g, m);
        fill_join_response(g, m, skips_assignment, r);
        out->skip_assignment = skips_assignment;
        if (r->version < 9)
            out->leader = old_leader_id;
        classic_record_group(s, g, true);
        group_respond_committed(s, r);
    }
}

/* Responds to a first JoinGroup with a member id, which the client must send in its next one. If it became a
 * member at once, a client that lost the response and retried would be a member twice. */
static void issue_member_id(struct step *s, struct group *g, struct slice id, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    struct joining *j = heap_alloc(g->heap, sizeof(*j) + id.len);

    j->id = slice_of(memcpy(j->text, id.p, id.len), id.len);
    j->deadline = s->now.ms + in->session_timeout_ms;
    ASSERT(!map_put(&g->classic.joining, j->id, j));
    group_wake_no_later_than(s->gs, g, j->deadline);
    classic_join_refuse(s, r, id, E_MEMBER_ID_REQUIRED);
}

/* Makes a member id as Kafka does: the group.instance.id, or else the client id, followed by a hyphen and a
 * random UUID. */
static struct slice new_member_id(const struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    struct slice client = r->client_id.len <= CLIENT_ID_MAX ? r->client_id : SLICE("");
    struct slice name = in->group_instance_id.p ? in->group_instance_id : client;
    char *id = arena_alloc(r->arena, name.len + MEMBER_ID_SUFFIX);
    char *to = id + name.len;

    if (name.len > 0)
        memcpy(id, name.p, name.len);
    for (int i = 0; i < 16; i++) {
        if (i == 0 || i == 4 || i == 6 || i == 8 || i == 10)
            *to++ = '-';
        *to++ = "0123456789abcdef"[r->random.b[i] >> 4];
        *to++ = "0123456789abcdef"[r->random.b[i] & 15];
    }
    return slice_of(id, (size_t)(to - id));
}

/* Handles a client's first JoinGroup. A static member joins at once, because its instance id identifies a
 * retry. So does a client before version 4, which doesn't know MEMBER_ID_REQUIRED. */
static void join_without_member_id(struct step *s, struct group *g, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    struct slice id = new_member_id(r);
    struct member *known =
        in->group_instance_id.p ? map_get(&g->classic.static_members, in->group_instance_id) : NULL;

    if (known)
        replace_static_member(s, g, known, id, r);
    else if (in->group_instance_id.p || r->version < 4)
        add_member(s, g, id, r);
    else if (g->classic.joining.count < JOINING_MAX)
        issue_member_id(s, g, id, r);
    else
        classic_join_refuse(s, r, SLICE(""), E_COORDINATOR_NOT_AVAILABLE); /* the client tries again */
}

/* Handles the JoinGroup of a client that returns with the id from issue_member_id(), or of a member that
 * rejoins. */
static void join_with_member_id(struct step *s, struct group *g, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    struct member *m;

    if (map_get(&g->classic.joining, in->member_id) && !in->group_instance_id.p) {
        add_member(s, g, in->member_id, r);
        return;
    }
    const enum err err = classic_member_find(g, in->member_id, in->group_instance_id, &m);
    if (err) {
        classic_join_refuse(s, r, in->member_id, err);
        return;
    }
    /* The leader rejoins to trigger a new assignment. Any other member whose protocols are unchanged has only
     * missed a response. */
    const bool leader_asks_for_rebalance = g->classic.state == GROUP_STABLE && m == g->classic.leader;
    if (g->classic.state == GROUP_PREPARING_REBALANCE || leader_asks_for_rebalance ||
        !member_protocols_same(m->protocols, in->protocols.v, in->protocols.n)) {
        update_member(s, g, m, r);
        classic_rebalance(s, g);
    } else {
        join_respond(s, g, m, r);
    }
}

/* Checks group.max.size. During a rebalance, the members that rejoin first are admitted, even if the group
 * was larger before. */
static bool has_capacity(const struct groups *gs, const struct group *g, struct slice id)
{
    const struct member *m = map_get(&g->classic.members, id);
    uint32_t most = (uint32_t)gs->config.max_size;

    if (g->classic.state == GROUP_EMPTY)
        return true;
    if (g->classic.state == GROUP_PREPARING_REBALANCE)
        return (m && m->join) || g->classic.waiting_to_join < most;
    return m || g->classic.members.count < most;
}

enum err classic_join_check(const struct groups *gs, const struct JoinGroupRequest *in)
{
    if (in->group_id.len == 0)
        return E_INVALID_GROUP_ID;
    if (in->session_timeout_ms < gs->config.min_session_timeout_ms ||
        in->session_timeout_ms > gs->config.max_session_timeout_ms)
        return E_INVALID_SESSION_TIMEOUT;
    /* A static member's id begins with its instance id, and must fit a string of the protocol. */
    return in->group_instance_id.len + MEMBER_ID_SUFFIX > INT16_MAX ? E_INVALID_REQUEST : E_OK;
}

void classic_join(struct step *s, struct group *g, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;

    if (!has_capacity(s->gs, g, in->member_id)) {
        struct member *m = map_get(&g->classic.members, in->member_id);
        if (m)
            remove_member(s, g, m);
        (void)remove_joining(g, in->member_id);
        classic_join_refuse(s, r, SLICE(""), E_GROUP_MAX_SIZE_REACHED);
    } else if (!group_supports_protocols(g, in->protocol_type, in->protocols.v, in->protocols.n)) {
        classic_join_refuse(s, r, in->member_id, E_INCONSISTENT_GROUP_PROTOCOL);
    } else if (in->member_id.len == 0) {
        join_without_member_id(s, g, r);
    } else {
        join_with_member_id(s, g, r);
    }
    assert_invariants(g);
}

/* ---- SyncGroup ---- */

static bool both_set_and_differ(struct slice requested, struct slice have)
{
    return requested.p && have.p && !slice_eq(requested, have);
}

static enum err sync_check(const struct group *g, const struct step_request *r, struct member **out)
{
    const struct SyncGroupRequest *in = r->in;

    if (r->version >= 5 && (!in->protocol_type.p || !in->protocol_name.p))
        return E_INCONSISTENT_GROUP_PROTOCOL;
    if (in->group_id.len == 0)
        return E_INVALID_GROUP_ID;
    if (!g || g->classic.state == GROUP_EMPTY)
        return E_UNKNOWN_MEMBER_ID;
    const enum err err = classic_member_find(g, in->member_id, in->group_instance_id, out);
    if (err)
        return err;
    if (in->generation_id != g->classic.generation)
        return E_ILLEGAL_GENERATION;
    if (both_set_and_differ(in->protocol_type, g->classic.protocol_type) ||
        both_set_and_differ(in->protocol_name, g->classic.protocol))
        return E_INCONSISTENT_GROUP_PROTOCOL;
    return g->classic.state == GROUP_PREPARING_REBALANCE ? E_REBALANCE_IN_PROGRESS : E_OK;
}

/* Gives each member the assignment that the leader's SyncGroup has for it, or else an empty one, and adds the
 * group's record. The members get their responses in classic_on_assignments_appended(). */
static void store_leader_assignments(struct step *s, struct group *g, const struct SyncGroupRequest *in)
{
    size_t bytes = 0;

    each (assignment, in->assignments)
        if (map_get(&g->classic.members, assignment->member_id))
            bytes += assignment->assignment.len;
    if (bytes > classic_record_limit(s->gs)) { /* too large to be stored, so they aren't copied */
        classic_on_assignments_appended(s, g, E_UNKNOWN_SERVER_ERROR);
        return;
    }
    map_each (struct member, m, &g->classic.members)
        group_member_assign(g, m, SLICE(""));
    each (assignment, in->assignments) {
        struct member *m = map_get(&g->classic.members, assignment->member_id);
        if (m)
            group_member_assign(g, m, assignment->assignment);
    }
    classic_record_group(s, g, true);
    s->gs->unfinished.assigned = g;
}

void classic_sync(struct step *s, struct group *g, struct step_request *r)
{
    const struct SyncGroupRequest *in = r->in;
    struct member *m;
    const enum err err = sync_check(g, r, &m);

    if (err) {
        sync_refuse(s, r, err);
        return;
    }
    if (m->sync_pending && --g->classic.sync_pending == 0)
        g->classic.sync_due = NEVER;
    m->sync_pending = false;
    if (g->classic.state == GROUP_STABLE) {
        sync_respond(s, g, m, r);
        return;
    }
    struct step_request *earlier = take_sync(m);
    if (earlier) /* the client has abandoned the earlier request */
        sync_refuse(s, earlier, E_REBALANCE_IN_PROGRESS);
    m->sync = r;
    if (m == g->classic.leader)
        store_leader_assignments(s, g, in);
}

void classic_on_assignments_appended(struct step *s, struct group *g, enum err err)
{
    ASSERT(g->classic.state == GROUP_COMPLETING_REBALANCE);
    if (err) {
        clear_assignments(s, g, err);
        rebalance_note(s, (struct rebalance_reason){.cause = REBALANCE_NOT_STORED});
        prepare_rebalance(s, g);
        return;
    }
    set_state(s, g, GROUP_STABLE);
    map_each (struct member, m, &g->classic.members) {
        struct step_request *r = take_sync(m);
        if (r) {
            sync_respond(s, g, m, r);
            classic_renew_session(s, g, m);
        }
    }
}

/* ---- Heartbeat ---- */

/* Renews the member's session, and returns the heartbeat's error code. REBALANCE_IN_PROGRESS is how a member
 * learns that it must join again. */
static enum err accept_heartbeat(struct step *s, struct group *g, const struct HeartbeatRequest *in)
{
    struct member *m;

    if (in->group_id.len == 0)
        return E_INVALID_GROUP_ID;
    if (!g)
        return E_UNKNOWN_MEMBER_ID;
    const enum err err = classic_member_find(g, in->member_id, in->group_instance_id, &m);
    if (err)
        return err;
    if (in->generation_id != g->classic.generation)
        return E_ILLEGAL_GENERATION;
    classic_renew_session(s, g, m);
    return g->classic.state == GROUP_PREPARING_REBALANCE ? E_REBALANCE_IN_PROGRESS : E_OK;
}

void classic_heartbeat(struct step *s, struct group *g, struct step_request *r)
{
    struct HeartbeatResponse *out = r->out;

    out->error_code = err_wire(accept_heartbeat(s, g, r->in));
    group_respond(s, r);
}

/* ---- LeaveGroup ---- */

/* Removes one member that a LeaveGroup names. `id` is empty if an admin removes a static member by its
 * instance id alone. `told` is the reason that the client gave. */
static enum err remove_leaving_member(struct step *s, struct group *g, struct slice id,
                                      struct slice instance_id, struct slice told)
{
    struct member *m;
    enum err err;

    if (!g)
        return E_UNKNOWN_MEMBER_ID;
    if (id.len == 0) {
        m = instance_id.p ? map_get(&g->classic.static_members, instance_id) : NULL;
        err = m ? E_OK : E_UNKNOWN_MEMBER_ID;
    } else if (remove_joining(g, id)) {
        return E_OK;
    } else {
        err = classic_member_find(g, id, instance_id, &m);
    }
    if (err)
        return err;
    struct rebalance_reason reason = reason_of_member(m, REBALANCE_LEFT);
    reason.told = told;
    rebalance_note_leave(s, g, reason);
    remove_member(s, g, m);
    return E_OK;
}

void classic_leave(struct step *s, struct group *g, struct step_request *r)
{
    const struct LeaveGroupRequest *in = r->in;
    struct LeaveGroupResponse *out = r->out;
    bool left = false;

    if (in->group_id.len == 0) {
        out->error_code = err_wire(E_INVALID_GROUP_ID);
    } else if (r->version < 3) {
        enum err err = remove_leaving_member(s, g, in->member_id, SLICE_NULL, SLICE_NULL);
        out->error_code = err_wire(err);
        left = !err;
    } else {
        PROTO_ARRAY_NEW(r->arena, LeaveGroupResponse_MemberResponse, out->members, in->members.n);
        for (int32_t i = 0; i < in->members.n; i++) {
            enum err err = remove_leaving_member(s, g, in->members.v[i].member_id,
                                                 in->members.v[i].group_instance_id, in->members.v[i].reason);
            out->members.v[i].member_id = in->members.v[i].member_id;
            out->members.v[i].group_instance_id = in->members.v[i].group_instance_id;
            out->members.v[i].error_code = err_wire(err);
            left = left || !err;
        }
    }
    if (left && g->classic.state != GROUP_EMPTY) {
        classic_rebalance(s, g);
        assert_invariants(g);
    }
    group_respond(s, r);
}

/* ---- Time ---- */

/* After a session has expired: starts a rebalance, or completes the one that waited only for that member.
 * Unlike LeaveGroup, this also ends the initial delay. */
static void after_session_expiry(struct step *s, struct group *g)
{
    if (g->classic.state == GROUP_STABLE || g->classic.state == GROUP_COMPLETING_REBALANCE)
        prepare_rebalance(s, g);
    else if (g->classic.state == GROUP_PREPARING_REBALANCE && have_all_joined(g))
        complete_join(s, g);
}

/* Removes the issued ids and the members whose session has expired. A member whose JoinGroup or SyncGroup
 * waits here can't send heartbeats, so it stays, unless it is new and has used up NEW_MEMBER_TIMEOUT_MS. */
static void remove_expired(struct step *s, struct group *g)
{
    map_each (struct joining, j, &g->classic.joining) {
        if (j->deadline <= s->now.ms) {
            (void)remove_joining(g, j->id);
            if (g->classic.state == GROUP_PREPARING_REBALANCE)
                after_session_expiry(s, g);
        }
    }
    map_each (struct member, m, &g->classic.members) {
        if (m->deadline > s->now.ms)
            continue;
        const bool waits_for_response = m->join || m->sync;
        if (m->is_new || !waits_for_response) {
            rebalance_note(s, reason_of_member(m, REBALANCE_SILENT));
            if (g->classic.state == GROUP_PREPARING_REBALANCE)
                rebalance_tell(s, g);
            remove_member(s, g, m);
            after_session_expiry(s, g);
        } else {
            m->deadline = NEVER; /* restarted when its waiting request gets a response */
        }
    }
}

/* Removes members that haven't sent SyncGroup within the rebalance timeout. */
static void on_sync_deadline(struct step *s, struct group *g)
{
    g->classic.sync_due = NEVER;
    if (g->classic.sync_pending == 0)
        return;
    map_each (struct member, m, &g->classic.members)
        if (m->sync_pending) {
            rebalance_note(s, reason_of_member(m, REBALANCE_TOO_SLOW));
            remove_member(s, g, m);
        }
    prepare_rebalance(s, g);
}

void classic_tick(struct step *s, struct group *g)
{
    remove_expired(s, g);
    if (g->classic.join_due <= s->now.ms)
        on_join_deadline(s, g);
    if (g->classic.sync_due <= s->now.ms)
        on_sync_deadline(s, g);
    group_wake_no_later_than(s->gs, g, g->classic.join_due);
    group_wake_no_later_than(s->gs, g, g->classic.sync_due);
    map_each (struct joining, j, &g->classic.joining)
        group_wake_no_later_than(s->gs, g, j->deadline);
    map_each (struct member, m, &g->classic.members)
        group_wake_no_later_than(s->gs, g, m->deadline);
    assert_invariants(g);
}

/* ---- Loading and unloading ---- */

void classic_loaded(struct step *s, struct group *g)
{
    map_each (struct member, m, &g->classic.members) {
        m->commit_order = commit_order_unknown(s);
        classic_renew_session(s, g, m);
    }
    /* group.max.size may have been lowered. A rebalance drops the surplus members, and lets them commit their
     * offsets first. */
    if (g->classic.members.count > (uint32_t)s->gs->config.max_size)
        prepare_rebalance(s, g);
}

void classic_refuse_waiting(struct step *s, struct group *g, enum err err)
{
    map_each (struct member, m, &g->classic.members)
        refuse_waiting(s, g, m, m->id, err);
}
