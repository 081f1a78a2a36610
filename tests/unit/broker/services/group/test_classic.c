#include "group_world.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"

/* ---- Joining ---- */

/* A dynamic member must first get a member id and then join with it, so that a retried JoinGroup leaves no orphaned member. */
TEST(group, member_needs_an_id_before_joining)
{
    struct group_world w;
    struct group_request *first;

    group_world_init(&w);
    first = JOIN(&w, .group = "g");
    CHECK_EQ(GROUP_OUT(first, JoinGroup)->error_code, err_wire(E_MEMBER_ID_REQUIRED));
    CHECK_STR(joined_member_id(first), "client-00000001-0000-0000-0000-000000000000");
    CHECK(!JOIN(&w, .id = joined_member_id(first))->responded);
    CHECK(!JOIN(&w, .version = 3)->responded); /* version 3 has no MEMBER_ID_REQUIRED */
    group_world_drop(&w);
}

/* Members that join during the initial rebalance delay extend it, so that a large group starts with a single rebalance. */
TEST(group, joining_members_prolong_the_initial_delay)
{
    struct group_world w;
    struct group_request *a[3];

    group_world_init(&w);
    for (int i = 0; i < 3; i++) {
        a[i] = group_world_join_new(&w, "g");
        group_world_run(&w, 2000);
    }
    CHECK(!a[0]->responded);
    group_world_run(&w, 6000);
    for (int i = 0; i < 3; i++) {
        CHECK(a[i]->responded);
        CHECK_EQ(GROUP_OUT(a[i], JoinGroup)->generation_id, 1);
        CHECK_EQ(GROUP_OUT(a[i], JoinGroup)->members.n, i == 0 ? 3 : 0); /* the leader assigns */
    }
    group_world_drop(&w);
}

/* The initial rebalance delay never lasts longer than the rebalance timeout. */
TEST(group, initial_delay_is_bounded)
{
    struct group_world w;
    struct group_request *first;

    group_world_init(&w);
    first = group_world_join_new(&w, "g");
    for (int i = 0; i < 29; i++) {
        group_world_run(&w, 1000);
        CHECK(!first->responded);
        (void)group_world_join_new(&w, "g");
    }
    group_world_run(&w, 1000);
    CHECK_EQ(GROUP_OUT(first, JoinGroup)->members.n, 30);
    group_world_drop(&w);
}

/* Among the protocols that all members support, the coordinator chooses the one that most members prefer. */
TEST(group, protocol_is_chosen_by_votes)
{
    struct group_world w;
    struct group_request *a;

    group_world_init(&w);
    a = JOIN(&w, .instance = "1", .protocols = {"sticky", "range", "roundrobin"});
    (void)JOIN(&w, .instance = "2", .protocols = {"roundrobin", "range"});
    (void)JOIN(&w, .instance = "3", .protocols = {"roundrobin", "range"});
    group_world_run(&w, 6000);
    CHECK(slice_eq(GROUP_OUT(a, JoinGroup)->protocol_name, SLICE("roundrobin")));
    group_world_drop(&w);
}

static const struct {
    const char *first, *second, *chosen;
} ties[] = {
    {"range", "roundrobin", "range"},
    {"range", "cooperative-sticky", "range"},
    {"sticky", "roundrobin", "sticky"},
};
/* If two protocols get the same number of votes, the coordinator chooses the same one as Kafka. */
TEST_EACH(group, protocol_tie_is_broken_as_in_kafka, ties)
{
    for (int turn = 0; turn < 2; turn++) {
        const char *x = turn ? row->first : row->second, *y = turn ? row->second : row->first;
        struct group_world w;
        struct group_request *a;
        group_world_init(&w);
        a = JOIN(&w, .instance = "1", .protocols = {x, y});
        (void)JOIN(&w, .instance = "2", .protocols = {y, x});
        group_world_run(&w, 6000);
        CHECK(slice_eq(GROUP_OUT(a, JoinGroup)->protocol_name, SLICE(row->chosen)));
        group_world_drop(&w);
    }
}

static const struct {
    const char *what;
    struct group_member member;
    enum err err;
} refused[] = {
    {"short session", {.session_ms = 5999}, E_INVALID_SESSION_TIMEOUT},
    {"long session", {.session_ms = 1800001}, E_INVALID_SESSION_TIMEOUT},
    {"unknown member id", {.id = "stranger"}, E_UNKNOWN_MEMBER_ID},
    {"member id for an unknown group", {.group = "other", .id = "stranger"}, E_UNKNOWN_MEMBER_ID},
    {"another protocol", {.protocols = {"sticky"}}, E_INCONSISTENT_GROUP_PROTOCOL},
    {"another type", {.type = "connect"}, E_INCONSISTENT_GROUP_PROTOCOL},
    {"no type", {.group = "other", .type = ""}, E_INCONSISTENT_GROUP_PROTOCOL},
    {"wrong member id for an instance", {.id = "stranger", .instance = "i"}, E_FENCED_INSTANCE_ID},
    {"unknown instance with an id", {.id = "stranger", .instance = "j"}, E_UNKNOWN_MEMBER_ID},
};
/* An invalid JoinGroup gets the same error as in Kafka and causes no rebalance. */
TEST_EACH(group, invalid_join_is_refused, refused)
{
    struct group_world w;
    struct group_request *a, *b;

    group_world_init(&w);
    a = JOIN(&w, .instance = "i");
    group_world_run(&w, 3000);
    (void)group_world_sync(&w, "g", a, "all");
    b = group_world_join_as(&w, row->member);
    CHECK(b->responded);
    CHECK_EQ(GROUP_OUT(b, JoinGroup)->error_code, err_wire(row->err));
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_drop(&w);
}

/* A member without any protocol can't found a group, because the group could never choose one. */
TEST(group, join_without_protocols_is_refused)
{
    const struct JoinGroupRequest in = {.group_id = SLICE("g"),
                                        .member_id = SLICE(""),
                                        .protocol_type = SLICE("consumer"),
                                        .session_timeout_ms = 10000,
                                        .rebalance_timeout_ms = 10000};
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_JoinGroup, 9, &in), JoinGroup)->error_code,
             err_wire(E_INCONSISTENT_GROUP_PROTOCOL));
    group_world_drop(&w);
}

/* A full group refuses new members and keeps the ones it has. */
TEST(group, size_is_limited)
{
    struct group_world w;
    struct group_request *a[2], *c;

    group_world_init(&w);
    w.config.max_size = 2;
    groups_configure(w.groups, &w.config);
    group_world_stable(&w, "g", a, 2);
    c = JOIN(&w, .group = "g");
    CHECK_EQ(GROUP_OUT(c, JoinGroup)->error_code, err_wire(E_GROUP_MAX_SIZE_REACHED));
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[1]), 1), 0);
    group_world_drop(&w);
}

static const int16_t versions[] = {1, 2, 3, 4, 5, 6, 7, 8, 9};
/* The response to JoinGroup can be encoded in every version, both on success and on error. */
TEST_EACH(group, join_response_encodes_in_each_version, versions)
{
    struct group_world w; /* encodes all responses */
    struct group_request *a, *b;

    group_world_init(&w);
    a = JOIN(&w, .instance = *row >= 5 ? "i" : NULL, .version = *row);
    if (*row == 4)
        a = JOIN(&w, .id = joined_member_id(a), .version = *row);
    b = JOIN(&w, .id = "stranger", .version = *row);
    CHECK_EQ(GROUP_OUT(b, JoinGroup)->error_code, err_wire(E_UNKNOWN_MEMBER_ID));
    group_world_run(&w, 3000);
    CHECK_EQ(GROUP_OUT(a, JoinGroup)->members.n, 1);
    group_world_drop(&w);
}

/* ---- Assignments ---- */

/* In a classic group, a member's SyncGroup waits until the group leader has sent the assignments and they are stored in
 * __consumer_offsets. */
TEST(group, followers_wait_for_the_leader)
{
    struct group_world w;
    struct group_request *a[2], *follower, *leader;

    group_world_init(&w);
    a[0] = group_world_join_new(&w, "g");
    a[1] = group_world_join_new(&w, "g");
    group_world_run(&w, 6000);
    follower = group_world_sync(&w, "g", a[1], NULL);
    CHECK(!follower->responded);
    leader = group_world_sync(&w, "g", a[0], "p0");
    CHECK(follower->responded && leader->responded);
    CHECK(slice_eq(GROUP_OUT(follower, SyncGroup)->assignment, SLICE("p0")));
    CHECK(slice_eq(GROUP_OUT(follower, SyncGroup)->protocol_name, SLICE("range")));
    group_world_drop(&w);
}

/* If the assignments can't be appended to the log, all members get an error and no assignment. The group becomes stable once appends
 * succeed again. */
TEST(group, failed_append_sends_no_assignment)
{
    struct group_world w;
    struct group_request *a[2], *b[2], *follower, *leader;

    group_world_init(&w);
    a[0] = group_world_join_new(&w, "g");
    a[1] = group_world_join_new(&w, "g");
    group_world_run(&w, 6000);
    follower = group_world_sync(&w, "g", a[1], NULL);
    w.append = E_COORDINATOR_NOT_AVAILABLE;
    leader = group_world_sync(&w, "g", a[0], "p0");
    CHECK_EQ(GROUP_OUT(leader, SyncGroup)->error_code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(GROUP_OUT(follower, SyncGroup)->error_code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(GROUP_OUT(follower, SyncGroup)->assignment.len, 0);
    w.append = E_OK;
    for (int i = 0; i < 2; i++)
        b[i] = JOIN(&w, .id = joined_member_id(a[i]));
    for (int i = 0; i < 2; i++)
        CHECK_EQ(GROUP_OUT(group_world_sync(&w, "g", b[i], "p0"), SyncGroup)->error_code, 0);
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_drop(&w);
}

/* A member that never sends SyncGroup is removed after the rebalance timeout, and the other members rebalance. */
TEST(group, member_that_never_syncs_is_removed)
{
    struct group_world w;
    struct group_request *a[2];

    group_world_init(&w);
    a[0] = group_world_join_new(&w, "g");
    a[1] = group_world_join_new(&w, "g");
    group_world_run(&w, 9000);
    (void)group_world_sync(&w, "g", a[0], "p0");
    for (int i = 0; i < 6; i++) {
        CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[0]), 1), 0);
        CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[1]), 1), 0);
        group_world_run(&w, 4500);
    }
    group_world_run(&w, 3000);
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[0]), 1), err_wire(E_REBALANCE_IN_PROGRESS));
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[1]), 1), err_wire(E_UNKNOWN_MEMBER_ID));
    group_world_drop(&w);
}

/* ---- Rebalances of a stable group ---- */

/* A member that sends no heartbeats is removed after its session timeout. The other members get REBALANCE_IN_PROGRESS. */
TEST(group, silent_member_is_removed)
{
    struct group_world w;
    struct group_request *a[2], *again;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    group_world_run(&w, 6000);
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[0]), 1), 0);
    group_world_run(&w, 3999);
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[0]), 1), 0);
    group_world_run(&w, 1);
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[0]), 1), err_wire(E_REBALANCE_IN_PROGRESS));
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[1]), 1), err_wire(E_UNKNOWN_MEMBER_ID));
    again = JOIN(&w, .id = joined_member_id(a[0]));
    CHECK(again->responded); /* there is no other member to wait for */
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->generation_id, 2);
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->members.n, 1);
    group_world_drop(&w);
}

/* A member that doesn't rejoin within the rebalance timeout is removed, even if it sends heartbeats. */
TEST(group, member_that_does_not_rejoin_is_removed)
{
    struct group_world w;
    struct group_request *a[2], *again;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    again = JOIN(&w, .id = joined_member_id(a[0])); /* the leader */
    for (int i = 0; i < 6; i++) {
        CHECK(!again->responded);
        CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[1]), 1),
                 err_wire(E_REBALANCE_IN_PROGRESS));
        group_world_run(&w, 5000);
    }
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->members.n, 1);
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[1]), 1), err_wire(E_UNKNOWN_MEMBER_ID));
    group_world_drop(&w);
}

/* A member other than the group leader that rejoins with the same subscription gets the current generation, without a rebalance. A changed
 * subscription starts a rebalance. */
TEST(group, unchanged_follower_starts_no_rebalance)
{
    struct group_world w;
    struct group_request *a[2], *again;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    again = JOIN(&w, .id = joined_member_id(a[1]));
    CHECK(again->responded);
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->generation_id, 1);
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    CHECK(!JOIN(&w, .id = joined_member_id(a[1]), .topic = "other")->responded);
    CHECK_STR(group_world_state(&w, "g"), "PreparingRebalance");
    group_world_drop(&w);
}

/* One LeaveGroup request removes several members and has an error code for each. The group is then Empty. */
TEST(group, members_leave_in_one_request)
{
    struct group_world w;
    struct group_request *a[2], *left;
    struct LeaveGroupRequest *in;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    in = proto_new(&LeaveGroupRequest_type, &w.arena, 1);
    in->group_id = SLICE("g");
    PROTO_ARRAY_NEW(&w.arena, LeaveGroupRequest_MemberIdentity, in->members, 3);
    in->members.v[0].member_id = SLICE(joined_member_id(a[0]));
    in->members.v[1].member_id = SLICE("stranger");
    in->members.v[2].member_id = SLICE(joined_member_id(a[1]));
    left = group_world_send(&w, API_LeaveGroup, 5, in);
    CHECK_EQ(GROUP_OUT(left, LeaveGroup)->error_code, 0);
    CHECK_EQ(GROUP_OUT(left, LeaveGroup)->members.v[0].error_code, 0);
    CHECK_EQ(GROUP_OUT(left, LeaveGroup)->members.v[1].error_code, err_wire(E_UNKNOWN_MEMBER_ID));
    CHECK_EQ(GROUP_OUT(left, LeaveGroup)->members.v[2].error_code, 0);
    CHECK_STR(group_world_state(&w, "g"), "Empty");
    group_world_drop(&w);
}

/* ---- Static members ---- */

/* A static member that restarts gets its old assignment without a rebalance. Its old member id is fenced. */
TEST(group, static_member_restarts_without_a_rebalance)
{
    struct group_world w;
    struct group_request *a, *b, *again, *sync;
    struct HeartbeatRequest old = {
        .group_id = SLICE("g"), .generation_id = 1, .group_instance_id = SLICE("two")};

    group_world_init(&w);
    a = JOIN(&w, .instance = "one");
    b = JOIN(&w, .instance = "two");
    group_world_run(&w, 6000);
    (void)group_world_sync(&w, "g", a, "p");
    (void)group_world_sync(&w, "g", b, NULL);
    again = JOIN(&w, .instance = "two");
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->error_code, 0);
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->generation_id, 1);
    sync = group_world_sync(&w, "g", again, NULL);
    CHECK(slice_eq(GROUP_OUT(sync, SyncGroup)->assignment, SLICE("p")));
    old.member_id = GROUP_OUT(b, JoinGroup)->member_id;
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_Heartbeat, 4, &old), Heartbeat)->error_code,
             err_wire(E_FENCED_INSTANCE_ID));
    group_world_failover(&w); /* the new id is in the log */
    CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(again), 1), 0);
    group_world_drop(&w);
}

/* If the group leader is a static member and restarts, its JoinGroup response has skip_assignment set. In versions without that field, the
 * response names its old member id as leader, so it doesn't assign either. */
TEST(group, static_leader_restarts_without_assigning)
{
    struct group_world w;
    struct group_request *a, *again, *older;

    group_world_init(&w);
    a = JOIN(&w, .instance = "one");
    group_world_run(&w, 3000);
    (void)group_world_sync(&w, "g", a, "p");
    again = JOIN(&w, .instance = "one");
    CHECK(GROUP_OUT(again, JoinGroup)->skip_assignment);
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->members.n, 1);
    older = JOIN(&w, .instance = "one", .version = 8);
    CHECK(!GROUP_OUT(older, JoinGroup)->skip_assignment);
    CHECK(slice_eq(GROUP_OUT(older, JoinGroup)->leader, GROUP_OUT(again, JoinGroup)->member_id));
    CHECK_EQ(GROUP_OUT(older, JoinGroup)->members.n, 0);
    group_world_drop(&w);
}

/* ---- Coordinator failover ---- */

/* A stable group survives a coordinator failover: no member has to rejoin, and session timeouts restart. */
TEST(group, stable_group_survives_failover)
{
    struct group_world w;
    struct group_request *a[2], *sync;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    group_world_run(&w, 9000);
    group_world_failover(&w);
    group_world_run(&w, 9000);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(group_world_heartbeat(&w, "g", joined_member_id(a[i]), 1), 0);
    sync = group_world_sync(&w, "g", a[1], NULL);
    CHECK(slice_eq(GROUP_OUT(sync, SyncGroup)->assignment, SLICE("some partitions")));
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_run(&w, 10000);
    CHECK_STR(group_world_state(&w, "g"), "Empty"); /* the sessions have expired */
    group_world_drop(&w);
}

/* An empty group continues with the next generation, even after a coordinator failover. */
TEST(group, generation_never_decreases)
{
    struct group_world w;
    struct group_request *a[2];

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    group_world_run(&w, 10000);
    CHECK_STR(group_world_state(&w, "g"), "Empty");
    group_world_failover(&w);
    a[0] = group_world_join_new(&w, "g");
    group_world_run(&w, 3000);
    CHECK_EQ(GROUP_OUT(a[0], JoinGroup)->generation_id, 3);
    group_world_drop(&w);
}

/* When the coordinator moves, waiting JoinGroup and SyncGroup requests get NOT_COORDINATOR. */
TEST(group, waiting_members_are_sent_to_the_new_coordinator)
{
    struct group_world w;
    struct group_request *a, *b, *sync;

    group_world_init(&w);
    a = group_world_join_new(&w, "g");
    b = group_world_join_new(&w, "g");
    group_world_run(&w, 6000);
    sync = group_world_sync(&w, "g", b, NULL);
    a = group_world_join_new(&w, "h");
    group_world_failover(&w);
    CHECK_EQ(GROUP_OUT(a, JoinGroup)->error_code, err_wire(E_NOT_COORDINATOR));
    CHECK_EQ(GROUP_OUT(sync, SyncGroup)->error_code, err_wire(E_NOT_COORDINATOR));
    group_world_drop(&w);
}

/* ---- Size ---- */

/* 1,000 members that join at the same time form one generation when the initial delay ends. */
TEST(group, thousand_members_need_one_rebalance)
{
    enum { N = 1000 };
    struct group_world w;
    struct group_request *a[N];

    group_world_init(&w);
    for (int i = 0; i < N; i++)
        a[i] = group_world_join_new(&w, "g");
    group_world_run(&w, 6000);
    for (int i = N - 1; i >= 0; i--)
        (void)group_world_sync(&w, "g", a[i], "p");
    CHECK_EQ(GROUP_OUT(a[0], JoinGroup)->members.n, N);
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_drop(&w);
}

/* A group with one member uses less than 4 KiB of memory. */
TEST(group, small_group_uses_little_memory)
{
    enum { N = 200 };
    struct group_world w;
    struct group_config config;
    struct heap *heap = heap_new(false);
    struct groups *loaded;
    char names[N][20];

    group_world_init(&w);
    config = w.config;
    for (int i = 0; i < N; i++) {
        struct group_request *a;
        snprintf(names[i], sizeof(names[i]), "group-%d", i);
        a = JOIN(&w, .group = names[i], .instance = "one", .protocols = {"range", "cooperative-sticky"});
        group_world_run(&w, 3000);
        (void)group_world_sync(&w, names[i], a, "a topic and some of its partitions");
        for (int p = 0; p < 4; p++)
            (void)group_world_commit(&w, names[i], "t", p, 5);
    }
    loaded = groups_new(heap, 1, &config);
    for (int i = 0; i < w.log_n; i++)
        CHECK_OK(groups_replay(loaded, w.log[i].key, w.log[i].value, SLICE_NULL));
    CHECK(heap_used(heap) / N < 4096);
    step_effects_reset(&w.fx);
    groups_close(loaded, E_NOT_COORDINATOR, &w.fx);
    heap_drop(heap);
    group_world_drop(&w);
}

/* ---- Random events ---- */

enum { CLIENTS = 8 };

/* A client that behaves like a client library: it joins, syncs, and rejoins when the coordinator demands it. */
struct client {
    struct group_request *join, *sync;
    const char *id;
    int32_t generation;
    bool member;
    int assigned; /* number of assignments received */
};

static void client_step(struct group_world *w, struct client *c, struct test_random *random)
{
    if (c->join && c->join->responded) {
        const struct JoinGroupResponse *out = GROUP_OUT(c->join, JoinGroup);
        c->sync = out->error_code ? NULL : group_world_sync(w, "g", c->join, "p");
        c->id = out->error_code && out->error_code != err_wire(E_MEMBER_ID_REQUIRED)
                    ? NULL
                    : joined_member_id(c->join);
        c->generation = out->generation_id;
        c->join = NULL;
    } else if (c->sync && c->sync->responded) {
        c->member = GROUP_OUT(c->sync, SyncGroup)->error_code == 0;
        c->assigned += c->member;
        c->sync = NULL;
    } else if (!c->join && !c->sync && (!c->member || test_random_below(random, 100) == 0)) {
        c->join = JOIN(w, .id = c->id, .topic = test_random_below(random, 2) ? "t" : "u");
        c->member = false;
    } else if (c->member) {
        c->member = group_world_heartbeat(w, "g", c->id, c->generation) == 0;
    }
}

static const uint64_t seeds[] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10};
/* Under random joins, failed appends and failovers, every request gets one response. The group becomes Empty once the clients stop. */
TEST_EACH(group, survives_random_events, seeds)
{
    struct group_world w;
    struct client c[CLIENTS] = {{0}};
    struct test_random random;
    int assigned = 0;

    test_random_init(&random, *row);
    group_world_init(&w);
    for (int i = 0; i < 5000; i++) {
        uint64_t what = test_random_below(&random, 100);
        w.append = test_random_below(&random, 10) ? E_OK : E_COORDINATOR_NOT_AVAILABLE;
        if (what < 15)
            group_world_run(&w, (int64_t)test_random_below(&random, 1000));
        else if (what == 15)
            group_world_failover(&w);
        else
            client_step(&w, &c[test_random_below(&random, CLIENTS)], &random);
    }
    for (int i = 0; i < CLIENTS; i++)
        assigned += c[i].assigned;
    CHECK(assigned > 20);
    w.append = E_OK;
    group_world_run(&w, 60000);
    CHECK_STR(group_world_state(&w, "g"), "Empty");
    group_world_drop(&w);
}

/* The coordinator limits the number of member ids that clients have requested but not used to join. */
TEST(group, pending_member_ids_are_limited)
{
    enum { LIMIT = 5000 };
    struct group_world w;
    struct group_request *a;

    group_world_init(&w);
    for (int i = 0; i < LIMIT; i++)
        CHECK_EQ(GROUP_OUT(JOIN(&w), JoinGroup)->error_code, err_wire(E_MEMBER_ID_REQUIRED));
    CHECK_EQ(GROUP_OUT(JOIN(&w), JoinGroup)->error_code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    group_world_run(&w, 10000);
    a = JOIN(&w);
    CHECK_EQ(GROUP_OUT(a, JoinGroup)->error_code, err_wire(E_MEMBER_ID_REQUIRED));
    group_world_drop(&w);
}

/* If a rebalance waits only for a silent static member that has no rebalance timeout, the coordinator's timer doesn't fire in a busy
 * loop. */
TEST(group, rebalance_without_a_leader_does_not_spin)
{
    struct group_world w;
    struct group_request *a, *b;

    group_world_init(&w);
    a = JOIN(&w, .instance = "a", .rebalance_ms = -1, .session_ms = 1800000);
    b = JOIN(&w, .instance = "b", .session_ms = 6000);
    group_world_run(&w, 6000);
    (void)group_world_sync(&w, "g", GROUP_OUT(a, JoinGroup)->members.n > 0 ? a : b, "p");
    (void)group_world_sync(&w, "g", GROUP_OUT(a, JoinGroup)->members.n > 0 ? b : a, "p");
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_run(&w, 7000); /* b is silent, too */
    CHECK_STR(group_world_state(&w, "g"), "PreparingRebalance");
    CHECK(groups_due(w.groups) > w.now.ms);
    group_world_run(&w, 1800000);
    CHECK_STR(group_world_state(&w, "g"), "Empty");
    group_world_drop(&w);
}
