#include "members.h"
#include "base/check.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetFetch.h"
#include "proto/schema/SyncGroup.h"
#include "tests/sim/clients/clients_internal.h"
#include <stdio.h>
#include <stdlib.h>

enum { GROUPS = 2, MEMBERS = 3, EPOCHS_MAX = 4096, ID_MAX = 96, SESSION_MS = 15000, REBALANCE_MS = 6000 };
enum { CLASSIC, CONSUMER }; /* the groups, by their protocols */
static const int64_t TICK_NS = 400000000, STALE_NS = 20000000000, QUIET_NS = 25000000000,
                     JOIN_TIMEOUT_NS = 20000000000, SILENT_NS = 5000000000;
static const char *const names[GROUPS] = {"classic", "consumer"};

/* What is known about a partition's committed offset. A commit whose connection ended before the response may still take effect, but it
 * never undoes a later one. */
struct committed {
    int32_t since; /* the generation or epoch in which the owner was assigned the partition */
    int64_t confirmed, tried;
};

struct member {
    struct link link;
    struct members *all;
    int group;
    int who; /* a number that changes with each new member id */
    char id[ID_MAX];
    int32_t epoch; /* member epoch or generation */
    bool found;    /* it is connected to the coordinator */
    bool joined;
    bool leaving;
    bool has[PARTS_MAX];
    int32_t since[PARTS_MAX];
    int64_t at[PARTS_MAX];        /* the committed offset; -1: must be fetched */
    int64_t low_since[PARTS_MAX]; /* since when OffsetFetch has returned stale offsets, in ns; 0: it hasn't */
    int64_t floor[PARTS_MAX];     /* the lowest valid offset when OffsetFetch was sent */
    bool wants_stable;            /* that OffsetFetch has require_stable */
    int64_t responded_at;         /* time of the last successful response, in ns */
    int64_t heartbeat_at;         /* time of the last heartbeat response, which can revoke partitions */
    int64_t settled;              /* time of the last heartbeat response that revoked nothing */
    int commits;                  /* commits since its assignment last changed */
    int32_t noted_epoch;
    int noted_who;
    struct wire_request ask;
};

struct members {
    struct clients *c;
    const char *topic;
    int partitions;
    bool rest;
    int next_who;
    struct uuid topic_id;
    struct member v[GROUPS * MEMBERS];
    struct committed histories[GROUPS][PARTS_MAX];
    int owners[GROUPS][EPOCHS_MAX][PARTS_MAX];
    int64_t changed[GROUPS]; /* ns: the last change of a member's epoch or partitions */
    int64_t noted_at;
    struct members_tally tally;
    struct msg start;
};

#define IS(code, err) ((code) == err_wire(err))

static void id_copy(char to[ID_MAX], struct slice id)
{
    snprintf(to, ID_MAX, "%.*s", STR(id));
}

static void changed(struct member *m)
{
    m->all->changed[m->group] = loop_now(m->link.c->loop);
    m->commits = 0;
}

/* ---- checks ---- */

/* In the consumer protocol, a member gets a partition only if the previous owner has released it, has been silent for too long, or has
 * missed the rebalance timeout. Members that talk to different brokers aren't compared, because one broker may not know yet that it is
 * no longer the coordinator. */
static void check_released(const struct member *m, int p)
{
    for (int i = CONSUMER; i < GROUPS * MEMBERS; i += GROUPS) {
        const struct member *other = &m->all->v[i];
        int64_t now = loop_now(m->link.c->loop);

        SIM_CHECK(other == m || !other->has[p] || other->link.server != m->link.server ||
                      now - other->heartbeat_at > SILENT_NS ||
                      now - other->settled > (int64_t)REBALANCE_MS * 1000000,
                  "group %s: member %d gets partition %d, which member %d hasn't given up", names[m->group],
                  m->who, p, other->who);
    }
}

static void owns(struct member *m, int p, int32_t since)
{
    int *owner;

    SIM_CHECK(m->epoch >= 0 && m->epoch < EPOCHS_MAX && p >= 0 && p < m->all->partitions,
              "epoch %d, partition %d", m->epoch, p);
    owner = &m->all->owners[m->group][m->epoch][p];
    SIM_CHECK(!*owner || *owner == m->who, "group %s, epoch %d: members %d and %d both own partition %d",
              names[m->group], m->epoch, *owner, m->who, p);
    *owner = m->who;
    if (m->has[p] && m->since[p] == since)
        return;
    if (m->group == CONSUMER && !m->has[p])
        check_released(m, p);
    m->has[p] = true;
    m->since[p] = since;
    m->at[p] = -1;
    m->low_since[p] = 0;
    changed(m);
}

static void gives_up(struct member *m, int p)
{
    if (m->has[p])
        changed(m);
    m->has[p] = false;
}

static void confirmed(struct member *m, int p, int64_t offset)
{
    struct committed *b = &m->all->histories[m->group][p];

    m->at[p] = offset;
    m->commits++;
    m->all->tally.commits++;
    if (m->since[p] < b->since) /* a delayed response to a previous owner */
        return;
    b->confirmed = m->since[p] > b->since || offset > b->confirmed ? offset : b->confirmed;
    b->since = m->since[p];
}

/* A paused coordinator may return old offsets until it learns that it isn't the coordinator any more, unless the member
 * asks for stable ones. If they stay old, a commit was lost. */
static void check_fetched_offset(struct member *m, int p, int64_t offset)
{
    struct committed *b = &m->all->histories[m->group][p];
    int64_t now = loop_now(m->link.c->loop);

    SIM_CHECK(offset <= b->tried,
              "group %s, partition %d: %lld is committed, nobody committed more than %lld", names[m->group],
              p, (long long)offset, (long long)b->tried);
    if (m->since[p] >= b->since && offset < m->floor[p]) {
        sim_note(m->link.c->s, "group %s, partition %d: node %d tells member %d offset %lld, not %lld",
                 names[m->group], p, m->link.server, m->who, (long long)offset, (long long)m->floor[p]);
        m->low_since[p] = m->low_since[p] ? m->low_since[p] : now;
        SIM_CHECK(!m->wants_stable && now - m->low_since[p] < STALE_NS,
                  "group %s, partition %d: %lld was committed, now it is %lld", names[m->group], p,
                  (long long)m->floor[p], (long long)offset);
        m->at[p] = -1;
        return;
    }
    m->low_since[p] = 0;
    m->at[p] = offset;
}

/* ---- joining, owning partitions, leaving ---- */

static void leave_assignment(struct member *m)
{
    for (int p = 0; p < PARTS_MAX; p++)
        gives_up(m, p);
    m->joined = m->leaving = false;
    if (m->group == CONSUMER)
        m->epoch = 0;
}

static void new_id(struct member *m)
{
    leave_assignment(m);
    m->who = ++m->all->next_who;
    m->id[0] = 0;
    if (m->group == CONSUMER)
        snprintf(m->id, sizeof(m->id), "member-%d", m->who);
}

/* Returns true if the response can be used. Otherwise handles the error. */
static bool handle_error_code(struct member *m, enum error_place place, int16_t code)
{
    const enum reaction reaction = react(m->link.c->s, place, code);

    if (reaction == REACT_NONE)
        m->responded_at = loop_now(m->link.c->loop);
    else if (reaction == REACT_FIND_NODE)
        m->found = false;
    else if (reaction == REACT_NEW_MEMBER)
        new_id(m);
    else if (reaction == REACT_REJOIN)
        leave_assignment(m);
    return reaction == REACT_NONE;
}

/* ---- requests ---- */

static void ask(struct member *m, int version, const void *in)
{
    (void)wire_send(&m->link.wire, &m->ask, version, in);
}

static void send_find_request(struct member *m)
{
    struct FindCoordinatorRequest *in = wire_in(&m->ask, API_FindCoordinator);

    in->key = SLICE(names[m->group]);
    ask(m, 3, in);
}

static void send_join_request(struct member *m)
{
    struct JoinGroupRequest *in = wire_in(&m->ask, API_JoinGroup);

    in->group_id = SLICE(names[m->group]);
    in->member_id = SLICE(m->id);
    in->session_timeout_ms = SESSION_MS;
    in->rebalance_timeout_ms = REBALANCE_MS;
    in->protocol_type = SLICE("sim");
    PROTO_ARRAY_NEW(&m->ask.arena, JoinGroupRequest_JoinGroupRequestProtocol, in->protocols, 1);
    in->protocols.v[0].name = SLICE("turns");
    in->protocols.v[0].metadata = SLICE("");
    m->ask.timeout = JOIN_TIMEOUT_NS;
    ask(m, 9, in);
}

/* Sends SyncGroup. The group's leader assigns the partitions round-robin. */
static void send_sync_request(struct member *m, const struct JoinGroupResponse *joined)
{
    int32_t n = slice_eq(joined->leader, joined->member_id) ? joined->members.n : 0;
    uint8_t parts[MEMBERS * 8][PARTS_MAX];
    char ids[MEMBERS * 8][ID_MAX];
    struct SyncGroupRequest *in;

    SIM_CHECK(n <= MEMBERS * 8, "%d members", n);
    for (int32_t i = 0; i < n; i++)
        id_copy(ids[i], joined->members.v[i].member_id);
    in = wire_in(&m->ask, API_SyncGroup);
    in->group_id = SLICE(names[m->group]);
    in->generation_id = m->epoch;
    in->member_id = SLICE(m->id);
    in->protocol_type = SLICE("sim");
    in->protocol_name = SLICE("turns");
    PROTO_ARRAY_NEW(&m->ask.arena, SyncGroupRequest_SyncGroupRequestAssignment, in->assignments, n);
    for (int32_t i = 0; i < n; i++) {
        size_t len = 0;
        for (int p = 0; p < m->all->partitions; p++)
            if (p % n == i)
                parts[i][len++] = (uint8_t)p;
        in->assignments.v[i].member_id = arena_copy(&m->ask.arena, SLICE(ids[i]));
        in->assignments.v[i].assignment = arena_copy(&m->ask.arena, slice_of(parts[i], len));
    }
    m->ask.timeout = JOIN_TIMEOUT_NS;
    ask(m, 5, in);
}

static void send_heartbeat_request(struct member *m)
{
    struct HeartbeatRequest *in = wire_in(&m->ask, API_Heartbeat);

    in->group_id = SLICE(names[m->group]);
    in->generation_id = m->epoch;
    in->member_id = SLICE(m->id);
    ask(m, 4, in);
}

static void send_leave_request(struct member *m)
{
    struct LeaveGroupRequest *in = wire_in(&m->ask, API_LeaveGroup);

    in->group_id = SLICE(names[m->group]);
    PROTO_ARRAY_NEW(&m->ask.arena, LeaveGroupRequest_MemberIdentity, in->members, 1);
    in->members.v[0].member_id = SLICE(m->id);
    ask(m, 5, in);
}

/* Sends all fields each time, as after a lost response. */
static void send_consumer_request(struct member *m)
{
    struct ConsumerGroupHeartbeatRequest *in = wire_in(&m->ask, API_ConsumerGroupHeartbeat);
    struct arena *a = &m->ask.arena;
    int n = 0;

    in->group_id = SLICE(names[m->group]);
    in->member_id = SLICE(m->id);
    in->member_epoch = m->leaving ? -1 : m->epoch;
    in->rebalance_timeout_ms = REBALANCE_MS;
    in->subscribed_topic_names.v = arena_alloc(a, sizeof(struct slice));
    in->subscribed_topic_names.n = 1;
    in->subscribed_topic_names.v[0] = SLICE(m->all->topic);
    PROTO_ARRAY_NEW(a, ConsumerGroupHeartbeatRequest_TopicPartitions, in->topic_partitions, 1);
    in->topic_partitions.v[0].topic_id = m->all->topic_id;
    in->topic_partitions.v[0].partitions.v = arena_array(a, int32_t, PARTS_MAX);
    for (int p = 0; p < m->all->partitions; p++)
        if (m->has[p])
            in->topic_partitions.v[0].partitions.v[n++] = p;
    in->topic_partitions.v[0].partitions.n = n;
    in->topic_partitions.n = n > 0;
    ask(m, 1, in);
}

static void send_commit_request(struct member *m)
{
    struct OffsetCommitRequest *in =
        WIRE_BUILD(&m->ask, OffsetCommit, .group = names[m->group], .member = m->id, .generation = m->epoch,
                   .topic = m->all->topic, .partitions = m->all->partitions);
    int n = 0;

    for (int p = 0; p < m->all->partitions; p++) {
        struct OffsetCommitRequest_OffsetCommitRequestPartition *to = &in->topics.v[0].partitions.v[n];
        struct committed *b = &m->all->histories[m->group][p];
        if (!m->has[p])
            continue;
        to->partition_index = p;
        to->committed_offset = m->at[p] + 1;
        b->tried = max(m->at[p] + 1, b->tried);
        n++;
    }
    in->topics.v[0].partitions.n = n;
    ask(m, 9, in);
}

static void send_fetch_request(struct member *m)
{
    struct OffsetFetchRequest *in = wire_in(&m->ask, API_OffsetFetch);

    PROTO_ARRAY_NEW(&m->ask.arena, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
    in->groups.v[0].group_id = SLICE(names[m->group]);
    in->groups.v[0].topics.n = -1; /* all topics */
    in->require_stable = m->wants_stable = sim_below(m->link.c->s, 2);
    for (int p = 0; p < m->all->partitions; p++)
        m->floor[p] = m->all->histories[m->group][p].confirmed;
    ask(m, 8, in);
}

static void ticked(struct link *l)
{
    struct member *m = container_of(l, struct member, link);
    struct sim *s = l->c->s;
    bool owner = false, unknown = false;

    if (m->ask.wire)
        return;
    for (int p = 0; p < m->all->partitions; p++) {
        owner |= m->has[p];
        unknown |= m->has[p] && m->at[p] < 0;
    }
    if (!topics_ready(l->c)) {
        link_tick(l, TICK_NS);
    } else if (!m->found) {
        send_find_request(m);
    } else if (!m->joined) {
        m->group == CLASSIC ? send_join_request(m) : send_consumer_request(m);
    } else if (m->leaving || (!m->all->rest && sim_below(s, 150) == 0)) {
        m->leaving = true;
        for (int p = 0; p < PARTS_MAX; p++)
            gives_up(m, p);
        m->group == CLASSIC ? send_leave_request(m) : send_consumer_request(m);
    } else if (unknown || (owner && sim_below(s, 6) == 0)) {
        sim_below(s, 4)       ? send_fetch_request(m)
        : m->group == CLASSIC ? send_heartbeat_request(m)
                              : send_consumer_request(m);
    } else if (owner && sim_below(s, 2)) {
        send_commit_request(m);
    } else {
        m->group == CLASSIC ? send_heartbeat_request(m) : send_consumer_request(m);
    }
}

/* ---- responses ---- */

static void found(struct member *m, const struct FindCoordinatorResponse *r)
{
    if (react(m->link.c->s, IN_FIND_COORDINATOR, r->error_code) != REACT_NONE)
        return;
    m->found = r->node_id == m->link.server;
    if (!m->found)
        link_move(&m->link, r->node_id);
}

static void joined(struct member *m, const struct JoinGroupResponse *r)
{
    bool given = r->error_code == 0 || IS(r->error_code, E_MEMBER_ID_REQUIRED);

    if (given && !slice_eq(r->member_id, SLICE(m->id))) {
        m->who = ++m->all->next_who;
        id_copy(m->id, r->member_id);
    }
    if (!handle_error_code(m, IN_JOIN_GROUP, r->error_code))
        return;
    if (m->epoch != r->generation_id)
        changed(m);
    m->epoch = r->generation_id;
    send_sync_request(m, r);
}

static void synced(struct member *m, const struct SyncGroupResponse *r)
{
    if (!handle_error_code(m, IN_SYNC_GROUP, r->error_code))
        return;
    m->joined = true;
    m->all->tally.joined++;
    for (size_t i = 0; i < r->assignment.len; i++)
        owns(m, r->assignment.p[i], m->epoch);
}

static void consumer_answered(struct member *m, const struct ConsumerGroupHeartbeatResponse *r)
{
    bool now[PARTS_MAX], loses = false;

    if (!handle_error_code(m, IN_GROUP_HEARTBEAT, r->error_code))
        return;
    m->heartbeat_at = m->responded_at;
    if (m->leaving) {
        m->all->tally.left++;
        new_id(m);
        return;
    }
    m->all->tally.joined += !m->joined;
    m->joined = true;
    if (m->epoch != r->member_epoch)
        changed(m);
    m->epoch = r->member_epoch;
    memcpy(now, m->has, sizeof(now));
    if (r->assignment) {
        memset(now, 0, sizeof(now));
        for (int32_t t = 0; t < r->assignment->topic_partitions.n; t++) {
            const struct ConsumerGroupHeartbeatResponse_TopicPartitions *tp =
                &r->assignment->topic_partitions.v[t];
            m->all->topic_id = tp->topic_id;
            for (int32_t i = 0; i < tp->partitions.n; i++)
                now[tp->partitions.v[i] % PARTS_MAX] = true;
        }
    }
    for (int p = 0; p < m->all->partitions; p++)
        loses |= m->has[p] && !now[p];
    m->settled = loses ? m->settled : m->responded_at;
    for (int p = 0; p < m->all->partitions; p++)
        if (now[p])
            owns(m, p, m->has[p] ? m->since[p] : m->epoch);
        else
            gives_up(m, p);
}

static void committed(struct member *m, const struct OffsetCommitResponse *r)
{
    for (int32_t i = 0; r->topics.n == 1 && i < r->topics.v[0].partitions.n; i++) {
        int p = r->topics.v[0].partitions.v[i].partition_index;
        int16_t code = r->topics.v[0].partitions.v[i].error_code;
        if (code) {
            (void)handle_error_code(m, m->group == CLASSIC ? IN_CLASSIC_COMMIT : IN_CONSUMER_COMMIT, code);
            return;
        }
        confirmed(m, p, m->at[p] + 1);
    }
}

static void fetched(struct member *m, const struct OffsetFetchResponse *r)
{
    int64_t returned[PARTS_MAX] = {0}; /* 0 if no offset is committed */
    const struct OffsetFetchResponse_OffsetFetchResponseGroup *g = &r->groups.v[0];

    if (!handle_error_code(m, IN_OFFSET_FETCH, g->error_code))
        return;
    m->all->tally.fetches++;
    for (int32_t i = 0; g->topics.n == 1 && i < g->topics.v[0].partitions.n; i++)
        returned[g->topics.v[0].partitions.v[i].partition_index] =
            g->topics.v[0].partitions.v[i].committed_offset;
    for (int p = 0; p < m->all->partitions; p++)
        if (m->has[p])
            check_fetched_offset(m, p, returned[p]);
}

static void answered(struct wire_request *a)
{
    struct member *m = a->arg;

    if (a->err)
        return;
    switch (a->api->key) {
    case API_FindCoordinator:
        found(m, a->out);
        break;
    case API_JoinGroup:
        joined(m, a->out);
        break;
    case API_SyncGroup:
        synced(m, a->out);
        break;
    case API_Heartbeat:
        (void)handle_error_code(m, IN_HEARTBEAT, ((const struct HeartbeatResponse *)a->out)->error_code);
        break;
    case API_LeaveGroup:
        if (handle_error_code(m, IN_HEARTBEAT, ((const struct LeaveGroupResponse *)a->out)->error_code)) {
            m->all->tally.left++;
            new_id(m);
        }
        break;
    case API_ConsumerGroupHeartbeat:
        consumer_answered(m, a->out);
        break;
    case API_OffsetCommit:
        committed(m, a->out);
        break;
    default:
        fetched(m, a->out);
    }
    link_tick(&m->link, TICK_NS);
}

static void fresh(struct link *l)
{
    container_of(l, struct member, link)->found = false;
}

/* ---- the set of members ---- */

static void start(struct msg *msg)
{
    struct members *ms = container_of(msg, struct members, start);

    for (int i = 0; i < GROUPS * MEMBERS; i++) {
        struct member *m = &ms->v[i];
        m->all = ms;
        m->group = i % GROUPS;
        link_init(&m->link, ms->c);
        m->link.ticked = ticked;
        m->link.fresh = fresh;
        wire_request_init(&m->ask, ms->c->io);
        m->ask.done = answered;
        m->ask.arg = m;
        new_id(m);
        link_dial(&m->link);
    }
}

struct members *members_new(struct clients *c, const char *topic, int partitions)
{
    struct members *ms = calloc(1, sizeof(*ms));

    ms->c = c;
    ms->topic = topic;
    ms->partitions = partitions;
    loop_post(c->loop, &ms->start, start);
    return ms;
}

void members_stop_leaving(struct members *ms, bool rest)
{
    ms->rest = rest;
}

bool members_settled(void *members)
{
    const struct members *ms = members;
    int owned[GROUPS] = {0};

    for (int i = 0; i < GROUPS * MEMBERS; i++) {
        const struct member *m = &ms->v[i];
        int n = 0;
        for (int p = 0; p < ms->partitions; p++)
            n += m->has[p];
        owned[m->group] += n;
        if (!m->joined || (n > 0 && m->commits < 3 * n))
            return false;
    }
    for (int g = 0; g < GROUPS; g++)
        if (owned[g] != ms->partitions || sim_now(ms->c->s) - ms->changed[g] < QUIET_NS)
            return false;
    return true;
}

void members_print_progress(const struct members *ms)
{
    for (int i = 0; i < GROUPS * MEMBERS; i++) {
        const struct member *m = &ms->v[i];
        fprintf(stderr, "member %d of %s at node %d%s%s: %s, epoch %d, %d commits, heard %lld s ago, owns",
                m->who, names[m->group], m->link.server, m->link.wire.open ? "" : ", not connected",
                m->found ? "" : ", looks for its coordinator", m->joined ? "joined" : "out", m->epoch,
                m->commits, (long long)((sim_now(ms->c->s) - m->responded_at) / 1000000000));
        for (int p = 0; p < ms->partitions; p++)
            if (m->has[p])
                fprintf(stderr, " %d", p);
        fprintf(stderr, "\n");
    }
}

int members_coordinator(const struct members *ms, int group)
{
    return ms->v[group].link.server;
}

void members_note_generations(struct members *ms)
{
    ms->noted_at = sim_now(ms->c->s);
    for (int i = 0; i < GROUPS * MEMBERS; i++) {
        ms->v[i].noted_epoch = ms->v[i].epoch;
        ms->v[i].noted_who = ms->v[i].who;
    }
}

void members_check_generations(const struct members *ms)
{
    for (int i = 0; i < GROUPS * MEMBERS; i++) {
        const struct member *m = &ms->v[i];
        SIM_CHECK(
            m->joined && m->epoch == m->noted_epoch && m->who == m->noted_who,
            "group %s: member %d was in epoch %d, then its coordinator died, and it is member %d in epoch %d",
            names[m->group], m->noted_who, m->noted_epoch, m->who, m->epoch);
    }
}

bool members_all_got_response(void *members)
{
    const struct members *ms = members;

    for (int i = 0; i < GROUPS * MEMBERS; i++)
        if (ms->v[i].responded_at <= ms->noted_at || !ms->v[i].found)
            return false;
    return true;
}

const struct members_tally *members_tally(const struct members *ms)
{
    return &ms->tally;
}

void members_drop(struct members *ms)
{
    free(ms);
}
