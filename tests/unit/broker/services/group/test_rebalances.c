/* Each rebalance has an event with its reason. */
#include "group_world.h"

enum { MINUTE = 60000 };

static struct walked_group facts(const struct group_world *w)
{
    struct partition_offset buffer[1];
    struct walked_offsets got = {.v = buffer, .capacity = 1};
    struct offsets_walk walk = {0};

    while (!got.ends_group)
        CHECK(groups_walk_offsets(w->groups, &walk, w->now.ms, &got));
    return got.facts;
}

static const char *keeps_rebalancing(const struct group_world *w)
{
    return facts(w).keeps_rebalancing;
}

static void leave(struct group_world *w, const char *member, const char *reason)
{
    struct LeaveGroupRequest *in = proto_new(&LeaveGroupRequest_type, &w->arena, 1);

    in->group_id = SLICE("g");
    PROTO_ARRAY_NEW(&w->arena, LeaveGroupRequest_MemberIdentity, in->members, 1);
    in->members.v[0].member_id = SLICE(member);
    in->members.v[0].reason = reason ? SLICE(reason) : SLICE_NULL;
    (void)group_world_send(w, API_LeaveGroup, 5, in);
}

static void join_and_leave(struct group_world *w, const char *reason)
{
    struct group_request *joined;

    if (group_world_committed(w, "g", "t", 0) <
        0) /* a group without offsets expires as soon as it is empty */
        CHECK_EQ(group_world_commit(w, "g", "t", 0, 1), 0);
    group_world_stable(w, "g", &joined, 1);
    leave(w, joined_member_id(joined), reason);
}

/* Java says that it has polled too late. Three such rebalances make a group keep rebalancing, until it has been quiet for 15 minutes. */
TEST(rebalances, a_late_poll_is_named)
{
    struct group_world w;

    group_world_init(&w);
    for (int i = 0; i < 3; i++) {
        CHECK(i == 0 || !keeps_rebalancing(&w));
        join_and_leave(&w, "consumer poll timeout has expired.");
        CHECK(strstr(w.last_event, "because a member missed max.poll.interval.ms (30000 ms)"));
        group_world_run(&w, 5 * MINUTE);
    }
    CHECK_STR(keeps_rebalancing(&w), "a member missed max.poll.interval.ms");
    group_world_run(&w, 11 * MINUTE);
    CHECK(!keeps_rebalancing(&w));
    group_world_drop(&w);
}

/* A member that comes back on the same connection hasn't been restarted. One on a new connection has. */
TEST(rebalances, a_restart_is_no_late_poll)
{
    struct group_request *joined;
    struct group_world w;

    group_world_init(&w);
    w.connected_ns = 1;
    join_and_leave(&w, NULL);
    w.connected_ns = 2;
    group_world_stable(&w, "g", &joined, 1);
    CHECK_STR(w.last_event, "group g rebalances, because a member joined");
    leave(&w, joined_member_id(joined), NULL);
    group_world_stable(&w, "g", &joined, 1);
    CHECK(strstr(w.last_event, "came back without a restart"));
    group_world_drop(&w);
}

/* Many members that fall silent together are one trouble. */
TEST(rebalances, members_that_fail_together_count_once)
{
    struct group_request *joined[5];
    struct group_world w;

    group_world_init(&w);
    group_world_stable(&w, "g", joined, 5);
    group_world_run(&w, MINUTE);
    CHECK(strstr(w.last_event, "sent no heartbeat within session.timeout.ms (10000 ms)"));
    CHECK(!keeps_rebalancing(&w));
    group_world_drop(&w);
}

/* A rolling restart of ten minutes is no trouble. A member that restarts for ever is. */
TEST(rebalances, only_endless_restarts_are_a_trouble)
{
    struct group_world w;

    group_world_init(&w);
    for (int minute = 0; minute < 20; minute++) {
        join_and_leave(&w, "the consumer is being closed");
        CHECK(minute > 10 || !keeps_rebalancing(&w));
        group_world_run(&w, MINUTE);
    }
    CHECK(keeps_rebalancing(&w));
    group_world_drop(&w);
}

/* Consumers keep restarting from their third end on, whether they leave or are killed, and until ten minutes after their last end.
 * Members that end together count once. */
TEST(rebalances, restarts_are_counted)
{
    struct group_request *joined[5];
    struct group_world w;

    group_world_init(&w);
    join_and_leave(&w, "the consumer is being closed");
    for (int run = 2; run <= 3; run++) {
        group_world_run(&w, MINUTE);
        CHECK_EQ(facts(&w).restarting_ms, 0);
        group_world_stable(&w, "g", joined, 5);
        group_world_run(&w, MINUTE);
    }
    CHECK(facts(&w).restarting_ms >= 4 * MINUTE);
    group_world_run(&w, 8 * MINUTE);
    CHECK(facts(&w).restarting_ms >= 12 * MINUTE);
    group_world_run(&w, 2 * MINUTE);
    CHECK_EQ(facts(&w).restarting_ms, 0);
    group_world_drop(&w);
}

/* A member that leaves because it has polled too late, and comes back on its connection, doesn't restart. */
TEST(rebalances, late_polls_are_no_restarts)
{
    struct group_world w;

    group_world_init(&w);
    w.connected_ns = 1;
    for (int i = 0; i < 5; i++) {
        join_and_leave(&w, NULL);
        group_world_run(&w, MINUTE);
        CHECK_EQ(facts(&w).restarting_ms, 0);
    }
    group_world_drop(&w);
}

static struct group_request *beat(struct group_world *w, int32_t epoch)
{
    struct ConsumerGroupHeartbeatRequest *in = proto_new(&ConsumerGroupHeartbeatRequest_type, &w->arena, 1);
    static struct slice topic = {(uint8_t *)"t", 1};

    in->group_id = SLICE("g");
    in->member_id = SLICE("m");
    in->member_epoch = epoch;
    in->rebalance_timeout_ms = 300000;
    in->subscribed_topic_names.v = &topic;
    in->subscribed_topic_names.n = 1;
    in->topic_partitions.n = epoch == 0 ? 0 : -1;
    return group_world_send(w, API_ConsumerGroupHeartbeat, 1, in);
}

/* The protocol of KIP-848 has the same reasons. A rebalance whose records aren't stored has no event. */
TEST(rebalances, the_new_protocol_has_its_reasons)
{
    struct group_world w;

    group_world_init(&w);
    group_world_topic(&w, "t", 1);
    w.connected_ns = 1;
    w.append = E_NOT_COORDINATOR;
    (void)beat(&w, 0);
    CHECK_STR(w.last_event, "");
    w.append = E_OK;
    const int32_t epoch = GROUP_OUT(beat(&w, 0), ConsumerGroupHeartbeat)->member_epoch;
    CHECK_STR(w.last_event, "group g rebalances, because a member joined");
    group_world_topic(&w, "t", 2);
    (void)beat(&w, epoch);
    CHECK(strstr(w.last_event, "a subscription or a subscribed topic changed"));
    (void)beat(&w, -1);
    CHECK_STR(w.last_event, "group g has no members any more, because a member left");
    (void)beat(&w, 0);
    CHECK(strstr(w.last_event, "probably missed max.poll.interval.ms (300000 ms)"));
    group_world_run(&w, MINUTE);
    CHECK(strstr(w.last_event, "sent no heartbeat within session.timeout.ms (45000 ms)"));
    group_world_drop(&w);
}

/* Kafka Streams stops without a LeaveGroup. A rolling restart of it is no trouble. */
TEST(rebalances, a_replaced_member_is_no_trouble)
{
    struct group_request *joined;
    struct group_world w;

    group_world_init(&w);
    group_world_stable(&w, "g", &joined, 1);
    for (int i = 0; i < 4; i++) {
        group_world_run(&w, 2000);
        joined = group_world_join_new(&w, "g");
        group_world_run(&w, 8500);
        CHECK(strstr(w.last_event, "a new member has taken its place"));
        (void)group_world_sync(&w, "g", joined, "a");
    }
    CHECK(!keeps_rebalancing(&w));
    group_world_drop(&w);
}
