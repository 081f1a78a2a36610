#include "group_world.h"

/* ---- Joining ---- */

/* A dynamic member gets an id first, and joins with it: a retry of a lost request leaves no member behind. */
TEST(group, member_id_comes_before_joining)
{
    struct group_world w;
    struct group_ask *first;

    group_world_init(&w);
    first = JOIN(&w, .group = "g");
    CHECK_EQ(GROUP_OUT(first, JoinGroup)->error_code, err_wire(E_MEMBER_ID_REQUIRED));
    CHECK_STR(ask_member(first), "client-00000001-0000-0000-0000-000000000000");
    CHECK(!JOIN(&w, .id = ask_member(first))->answered);
    CHECK(!JOIN(&w, .version = 3)->answered); /* which knows no such error */
    group_world_drop(&w);
}

/* Members that join meanwhile prolong the initial delay, so that a group of many begins with one rebalance. */
TEST(group, joining_members_prolong_the_initial_delay)
{
    struct group_world w;
    struct group_ask *a[3];

    group_world_init(&w);
    for (int i = 0; i < 3; i++) {
        a[i] = group_world_enter(&w, "g");
        group_world_run(&w, 2000);
    }
    CHECK(!a[0]->answered);
    group_world_run(&w, 6000);
    for (int i = 0; i < 3; i++) {
        CHECK(a[i]->answered);
        CHECK_EQ(GROUP_OUT(a[i], JoinGroup)->generation_id, 1);
        CHECK_EQ(GROUP_OUT(a[i], JoinGroup)->members.n, i == 0 ? 3 : 0); /* the leader assigns */
    }
    group_world_drop(&w);
}

/* The initial delay ends with the rebalance timeout at the latest. */
TEST(group, initial_delay_has_an_end)
{
    struct group_world w;
    struct group_ask *first;

    group_world_init(&w);
    first = group_world_enter(&w, "g");
    for (int i = 0; i < 29; i++) {
        group_world_run(&w, 1000);
        CHECK(!first->answered);
        (void)group_world_enter(&w, "g");
    }
    group_world_run(&w, 1000);
    CHECK_EQ(GROUP_OUT(first, JoinGroup)->members.n, 30);
    group_world_drop(&w);
}

/* Of the protocols that all members know, the one with most votes is chosen. */
TEST(group, protocol_is_chosen_by_votes)
{
    struct group_world w;
    struct group_ask *a;

    group_world_init(&w);
    a = JOIN(&w, .instance = "1", .protocols = {"sticky", "range", "roundrobin"});
    (void)JOIN(&w, .instance = "2", .protocols = {"roundrobin", "range"});
    (void)JOIN(&w, .instance = "3", .protocols = {"roundrobin", "range"});
    group_world_run(&w, 6000);
    CHECK(slice_eq(GROUP_OUT(a, JoinGroup)->protocol_name, SLICE("roundrobin")));
    group_world_drop(&w);
}

/* Where protocols have as many votes, the choice is Kafka's. */
static const struct {
    const char *first, *second, *chosen;
} ties[] = {
    {"range", "roundrobin", "range"},
    {"range", "cooperative-sticky", "range"},
    {"sticky", "roundrobin", "sticky"},
};
TEST_EACH(group, tie_of_votes_is_decided_as_by_kafka, ties)
{
    for (int turn = 0; turn < 2; turn++) {
        const char *x = turn ? row->first : row->second, *y = turn ? row->second : row->first;
        struct group_world w;
        struct group_ask *a;
        group_world_init(&w);
        a = JOIN(&w, .instance = "1", .protocols = {x, y});
        (void)JOIN(&w, .instance = "2", .protocols = {y, x});
        group_world_run(&w, 6000);
        CHECK(slice_eq(GROUP_OUT(a, JoinGroup)->protocol_name, SLICE(row->chosen)));
        group_world_drop(&w);
    }
}

/* Each wrong JoinGroup gets the error that Kafka has for it, and disturbs nobody. */
static const struct {
    const char *what;
    struct group_member member;
    enum err err;
} refused[] = {
    {"short session", {.session_ms = 5999}, E_INVALID_SESSION_TIMEOUT},
    {"long session", {.session_ms = 1800001}, E_INVALID_SESSION_TIMEOUT},
    {"id that nobody gave out", {.id = "stranger"}, E_UNKNOWN_MEMBER_ID},
    {"id of a group that isn't there", {.group = "other", .id = "stranger"}, E_UNKNOWN_MEMBER_ID},
    {"another protocol", {.protocols = {"sticky"}}, E_INCONSISTENT_GROUP_PROTOCOL},
    {"another type", {.type = "connect"}, E_INCONSISTENT_GROUP_PROTOCOL},
    {"no type", {.group = "other", .type = ""}, E_INCONSISTENT_GROUP_PROTOCOL},
    {"stranger that claims an instance", {.id = "stranger", .instance = "i"}, E_FENCED_INSTANCE_ID},
    {"unknown instance with an id", {.id = "stranger", .instance = "j"}, E_UNKNOWN_MEMBER_ID},
};
TEST_EACH(group, wrong_join_is_refused, refused)
{
    struct group_world w;
    struct group_ask *a, *b;

    group_world_init(&w);
    a = JOIN(&w, .instance = "i");
    group_world_run(&w, 3000);
    (void)group_world_sync(&w, "g", a, "all");
    b = group_world_join_as(&w, row->member);
    CHECK(b->answered);
    CHECK_EQ(GROUP_OUT(b, JoinGroup)->error_code, err_wire(row->err));
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_drop(&w);
}

/* A full group refuses new members and keeps the ones it has. */
TEST(group, size_is_limited)
{
    struct group_world w;
    struct group_ask *a[2], *c;

    group_world_init(&w);
    w.config.max_size = 2;
    groups_configure(w.groups, &w.config);
    group_world_stable(&w, "g", a, 2);
    c = JOIN(&w, .group = "g");
    CHECK_EQ(GROUP_OUT(c, JoinGroup)->error_code, err_wire(E_GROUP_MAX_SIZE_REACHED));
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[1]), 1), 0);
    group_world_drop(&w);
}

/* Each version of JoinGroup gets a response that it can carry, whether it joins or is refused. */
static const int16_t versions[] = {1, 2, 3, 4, 5, 6, 7, 8, 9};
TEST_EACH(group, join_is_answered_in_each_version, versions)
{
    struct group_world w; /* encodes all responses */
    struct group_ask *a, *b;

    group_world_init(&w);
    a = JOIN(&w, .instance = *row >= 5 ? "i" : NULL, .version = *row);
    if (*row == 4)
        a = JOIN(&w, .id = ask_member(a), .version = *row);
    b = JOIN(&w, .id = "stranger", .version = *row);
    CHECK_EQ(GROUP_OUT(b, JoinGroup)->error_code, err_wire(E_UNKNOWN_MEMBER_ID));
    group_world_run(&w, 3000);
    CHECK_EQ(GROUP_OUT(a, JoinGroup)->members.n, 1);
    group_world_drop(&w);
}

/* ---- Assignments ---- */

/* Followers wait for the leader's assignment, and each gets its own when it is in the log. */
TEST(group, followers_wait_for_the_leader)
{
    struct group_world w;
    struct group_ask *a[2], *follower, *leader;

    group_world_init(&w);
    a[0] = group_world_enter(&w, "g");
    a[1] = group_world_enter(&w, "g");
    group_world_run(&w, 6000);
    follower = group_world_sync(&w, "g", a[1], NULL);
    CHECK(!follower->answered);
    leader = group_world_sync(&w, "g", a[0], "p0");
    CHECK(follower->answered && leader->answered);
    CHECK(slice_eq(GROUP_OUT(follower, SyncGroup)->assignment, SLICE("p0")));
    CHECK(slice_eq(GROUP_OUT(follower, SyncGroup)->protocol_name, SLICE("range")));
    group_world_drop(&w);
}

/* Assignments that couldn't be stored are given to nobody; all members get an error, and the group becomes stable when the disk has space again. */
TEST(group, unstored_assignment_is_given_to_nobody)
{
    struct group_world w;
    struct group_ask *a[2], *b[2], *follower, *leader;

    group_world_init(&w);
    a[0] = group_world_enter(&w, "g");
    a[1] = group_world_enter(&w, "g");
    group_world_run(&w, 6000);
    follower = group_world_sync(&w, "g", a[1], NULL);
    w.append = E_COORDINATOR_NOT_AVAILABLE;
    leader = group_world_sync(&w, "g", a[0], "p0");
    CHECK_EQ(GROUP_OUT(leader, SyncGroup)->error_code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(GROUP_OUT(follower, SyncGroup)->error_code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(GROUP_OUT(follower, SyncGroup)->assignment.len, 0);
    w.append = E_OK;
    for (int i = 0; i < 2; i++)
        b[i] = JOIN(&w, .id = ask_member(a[i]));
    for (int i = 0; i < 2; i++)
        CHECK_EQ(GROUP_OUT(group_world_sync(&w, "g", b[i], "p0"), SyncGroup)->error_code, 0);
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_drop(&w);
}

/* A member that never asks for its assignment is removed after the rebalance timeout, and the others go on. */
TEST(group, member_that_never_syncs_is_removed)
{
    struct group_world w;
    struct group_ask *a[2];

    group_world_init(&w);
    a[0] = group_world_enter(&w, "g");
    a[1] = group_world_enter(&w, "g");
    group_world_run(&w, 9000);
    (void)group_world_sync(&w, "g", a[0], "p0");
    for (int i = 0; i < 6; i++) {
        CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[0]), 1), 0);
        CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[1]), 1), 0);
        group_world_run(&w, 4500);
    }
    group_world_run(&w, 3000);
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[0]), 1), err_wire(E_REBALANCE_IN_PROGRESS));
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[1]), 1), err_wire(E_UNKNOWN_MEMBER_ID));
    group_world_drop(&w);
}

/* ---- Rebalances of a stable group ---- */

/* A silent member loses its place after its session timeout, and the others hear of it by their heartbeats. */
TEST(group, silent_member_is_removed)
{
    struct group_world w;
    struct group_ask *a[2], *again;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    group_world_run(&w, 6000);
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[0]), 1), 0);
    group_world_run(&w, 3999);
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[0]), 1), 0);
    group_world_run(&w, 1);
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[0]), 1), err_wire(E_REBALANCE_IN_PROGRESS));
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[1]), 1), err_wire(E_UNKNOWN_MEMBER_ID));
    again = JOIN(&w, .id = ask_member(a[0]));
    CHECK(again->answered); /* nobody else is waited for */
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->generation_id, 2);
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->members.n, 1);
    group_world_drop(&w);
}

/* A member that doesn't join again within the rebalance timeout loses its place, though it sends heartbeats. */
TEST(group, rebalance_waits_for_its_timeout_only)
{
    struct group_world w;
    struct group_ask *a[2], *again;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    again = JOIN(&w, .id = ask_member(a[0])); /* the leader */
    for (int i = 0; i < 6; i++) {
        CHECK(!again->answered);
        CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[1]), 1), err_wire(E_REBALANCE_IN_PROGRESS));
        group_world_run(&w, 5000);
    }
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->members.n, 1);
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[1]), 1), err_wire(E_UNKNOWN_MEMBER_ID));
    group_world_drop(&w);
}

/* A follower that joins again with nothing new only missed a response; with a new subscription it starts a rebalance. */
TEST(group, follower_without_news_starts_no_rebalance)
{
    struct group_world w;
    struct group_ask *a[2], *again;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    again = JOIN(&w, .id = ask_member(a[1]));
    CHECK(again->answered);
    CHECK_EQ(GROUP_OUT(again, JoinGroup)->generation_id, 1);
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    CHECK(!JOIN(&w, .id = ask_member(a[1]), .topic = "other")->answered);
    CHECK_STR(group_world_state(&w, "g"), "PreparingRebalance");
    group_world_drop(&w);
}

/* Members that leave are gone at once, each with its own response, and a group without members is empty. */
TEST(group, members_leave_in_one_request)
{
    struct group_world w;
    struct group_ask *a[2], *left;
    struct LeaveGroupRequest *in;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    in = proto_new(&LeaveGroupRequest_type, &w.arena, 1);
    in->group_id = SLICE("g");
    PROTO_ARRAY_NEW(&w.arena, LeaveGroupRequest_MemberIdentity, in->members, 3);
    in->members.v[0].member_id = SLICE(ask_member(a[0]));
    in->members.v[1].member_id = SLICE("stranger");
    in->members.v[2].member_id = SLICE(ask_member(a[1]));
    left = group_world_ask(&w, API_LeaveGroup, 5, in);
    CHECK_EQ(GROUP_OUT(left, LeaveGroup)->error_code, 0);
    CHECK_EQ(GROUP_OUT(left, LeaveGroup)->members.v[0].error_code, 0);
    CHECK_EQ(GROUP_OUT(left, LeaveGroup)->members.v[1].error_code, err_wire(E_UNKNOWN_MEMBER_ID));
    CHECK_EQ(GROUP_OUT(left, LeaveGroup)->members.v[2].error_code, 0);
    CHECK_STR(group_world_state(&w, "g"), "Empty");
    group_world_drop(&w);
}

/* ---- Static members ---- */

/* A static member that starts again gets its old assignment without a rebalance; the process before it is fenced. */
TEST(group, static_member_comes_back_without_a_rebalance)
{
    struct group_world w;
    struct group_ask *a, *b, *again, *sync;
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
    CHECK_EQ(GROUP_OUT(group_world_ask(&w, API_Heartbeat, 4, &old), Heartbeat)->error_code,
             err_wire(E_FENCED_INSTANCE_ID));
    group_world_failover(&w); /* the new id is in the log */
    CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(again), 1), 0);
    group_world_drop(&w);
}

/* A static leader that comes back skips the assignment, or, if its version can't skip it, doesn't learn that it is the leader. */
TEST(group, static_leader_comes_back_without_assigning)
{
    struct group_world w;
    struct group_ask *a, *again, *older;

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

/* ---- Coordinators that die ---- */

/* A stable group outlives its coordinator: nobody joins again, and session timeouts start anew. */
TEST(group, stable_group_outlives_its_coordinator)
{
    struct group_world w;
    struct group_ask *a[2], *sync;

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    group_world_run(&w, 9000);
    group_world_failover(&w);
    group_world_run(&w, 9000);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(group_world_heartbeat(&w, "g", ask_member(a[i]), 1), 0);
    sync = group_world_sync(&w, "g", a[1], NULL);
    CHECK(slice_eq(GROUP_OUT(sync, SyncGroup)->assignment, SLICE("some partitions")));
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_run(&w, 10000);
    CHECK_STR(group_world_state(&w, "g"), "Empty"); /* they are silent now */
    group_world_drop(&w);
}

/* A group that became empty goes on with the next generation, whichever broker has it then. */
TEST(group, generation_never_goes_back)
{
    struct group_world w;
    struct group_ask *a[2];

    group_world_init(&w);
    group_world_stable(&w, "g", a, 2);
    group_world_run(&w, 10000);
    CHECK_STR(group_world_state(&w, "g"), "Empty");
    group_world_failover(&w);
    a[0] = group_world_enter(&w, "g");
    group_world_run(&w, 3000);
    CHECK_EQ(GROUP_OUT(a[0], JoinGroup)->generation_id, 3);
    group_world_drop(&w);
}

/* Whoever waits when the partition moves away is sent to the new coordinator. */
TEST(group, waiting_members_are_sent_to_the_new_coordinator)
{
    struct group_world w;
    struct group_ask *a, *b, *sync;

    group_world_init(&w);
    a = group_world_enter(&w, "g");
    b = group_world_enter(&w, "g");
    group_world_run(&w, 6000);
    sync = group_world_sync(&w, "g", b, NULL);
    a = group_world_enter(&w, "h");
    group_world_failover(&w);
    CHECK_EQ(GROUP_OUT(a, JoinGroup)->error_code, err_wire(E_NOT_COORDINATOR));
    CHECK_EQ(GROUP_OUT(sync, SyncGroup)->error_code, err_wire(E_NOT_COORDINATOR));
    group_world_drop(&w);
}

/* ---- Size ---- */

/* 1,000 members that join at once are one generation when the initial delay has ended. */
TEST(group, thousand_members_settle_at_once)
{
    enum { N = 1000 };
    struct group_world w;
    struct group_ask *a[N];

    group_world_init(&w);
    for (int i = 0; i < N; i++)
        a[i] = group_world_enter(&w, "g");
    group_world_run(&w, 6000);
    for (int i = N - 1; i >= 0; i--)
        (void)group_world_sync(&w, "g", a[i], "p");
    CHECK_EQ(GROUP_OUT(a[0], JoinGroup)->members.n, N);
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    group_world_drop(&w);
}

/* A group of one member costs less than 4 KiB. */
TEST(group, small_group_is_small)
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
        struct group_ask *a;
        snprintf(names[i], sizeof(names[i]), "group-%d", i);
        a = JOIN(&w, .group = names[i], .instance = "one", .protocols = {"range", "cooperative-sticky"});
        group_world_run(&w, 3000);
        (void)group_world_sync(&w, names[i], a, "a topic and some of its partitions");
        for (int p = 0; p < 4; p++)
            (void)group_world_commit(&w, names[i], "t", p, 5);
    }
    loaded = groups_new(heap, 1, &config);
    for (int i = 0; i < w.log_n; i++)
        CHECK_OK(groups_replay(loaded, w.log[i].key, w.log[i].value));
    CHECK(heap_used(heap) / N < 4096);
    step_effects_reset(&w.fx);
    groups_close(loaded, E_NOT_COORDINATOR, &w.fx);
    heap_drop(heap);
    group_world_drop(&w);
}

/* ---- All at once ---- */

enum { CLIENTS = 8 };

/* One client as libraries write them: joins, syncs, and joins again when the coordinator says so. */
struct client {
    struct group_ask *join, *sync;
    const char *id;
    int32_t generation;
    bool member;
    int assigned; /* how often */
};

static void client_step(struct group_world *w, struct client *c, struct test_random *random)
{
    if (c->join && c->join->answered) {
        const struct JoinGroupResponse *out = GROUP_OUT(c->join, JoinGroup);
        c->sync = out->error_code ? NULL : group_world_sync(w, "g", c->join, "p");
        c->id =
            out->error_code && out->error_code != err_wire(E_MEMBER_ID_REQUIRED) ? NULL : ask_member(c->join);
        c->generation = out->generation_id;
        c->join = NULL;
    } else if (c->sync && c->sync->answered) {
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

/* Whatever members, the disk and the time do, every request gets one response, and the group becomes stable once the faults stop. */
static const uint64_t seeds[] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10};
TEST_EACH(group, any_order_of_events_is_survived, seeds)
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

/* Clients that ask for a member id and never join take only a limited amount of memory. */
TEST(group, ids_that_never_join_are_limited)
{
    enum { LIMIT = 5000 };
    struct group_world w;
    struct group_ask *a;

    group_world_init(&w);
    for (int i = 0; i < LIMIT; i++)
        CHECK_EQ(GROUP_OUT(JOIN(&w), JoinGroup)->error_code, err_wire(E_MEMBER_ID_REQUIRED));
    CHECK_EQ(GROUP_OUT(JOIN(&w), JoinGroup)->error_code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    group_world_run(&w, 10000);
    a = JOIN(&w);
    CHECK_EQ(GROUP_OUT(a, JoinGroup)->error_code, err_wire(E_MEMBER_ID_REQUIRED));
    group_world_drop(&w);
}

/* A silent static member without a rebalance timeout doesn't keep the coordinator busy until its session ends. */
TEST(group, without_a_leader_the_coordinator_waits)
{
    struct group_world w;
    struct group_ask *a, *b;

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
