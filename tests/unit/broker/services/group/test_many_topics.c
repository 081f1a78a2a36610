/* Groups with very many topics: the work of one step stays bounded. */
#include "broker/services/group/group_internal.h"
#include "group_world.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/ConsumerProtocolSubscription.h"
#include "proto/schema/JoinGroup.h"

static struct slice name_of(struct arena *a, const char *prefix, int i)
{
    return SLICE(arena_printf(a, "%s%06d", prefix, i));
}

/* The member subscribes to n topics, from number `first` on. With n == 0 it leaves. */
static const struct ConsumerGroupHeartbeatResponse *send_subscription(struct group_world *w, int member,
                                                                      int first, int n)
{
    struct ConsumerGroupHeartbeatRequest *in = proto_new(&ConsumerGroupHeartbeatRequest_type, &w->arena, 1);

    in->group_id = SLICE("g");
    in->member_id = name_of(&w->arena, "m", member);
    in->member_epoch = n > 0 ? 0 : CONSUMER_LEFT;
    in->rebalance_timeout_ms = 30000;
    in->topic_partitions.n = 0;
    in->subscribed_topic_names.v = arena_array(&w->arena, struct slice, n);
    in->subscribed_topic_names.n = n;
    for (int i = 0; i < n; i++)
        in->subscribed_topic_names.v[i] = name_of(&w->arena, "t", first + i);
    return GROUP_OUT(group_world_send(w, API_ConsumerGroupHeartbeat, 1, in), ConsumerGroupHeartbeat);
}

static int16_t subscribe(struct group_world *w, int member, int first, int n)
{
    return send_subscription(w, member, first, n)->error_code;
}

/* The total size of a group's distinct subscriptions is limited. Members with identical subscriptions count once. */
TEST(group_topics, distinct_subscriptions_are_limited)
{
    enum { N = 40000 };
    const int16_t full = err_wire(E_GROUP_MAX_SIZE_REACHED);
    struct group_world w;

    group_world_init(&w);
    for (int i = 0; i < 4; i++)
        CHECK_EQ(subscribe(&w, i, i * N, N), 0);
    CHECK_EQ(subscribe(&w, 4, 4 * N, N), full);
    CHECK_EQ(subscribe(&w, 4, 0, N), 0);
    CHECK_EQ(subscribe(&w, 4, 1, N), full); /* member 0 still has the old ones */
    CHECK_EQ(subscribe(&w, 3, 4 * N, N), 0);
    CHECK_EQ(subscribe(&w, 3, 0, 0), 0);
    CHECK_EQ(subscribe(&w, 4, 1, N), 0);
    group_world_drop(&w);
}

/* A new member of the classic protocol joins with n topics, from number `first` on. */
static void join_classic(struct group_world *w, int first, int n)
{
    struct JoinGroupRequest *in = proto_new(&JoinGroupRequest_type, &w->arena, 1);
    struct ConsumerProtocolSubscription subscription;
    struct bytes b;

    proto_defaults(&ConsumerProtocolSubscription_type, &subscription);
    subscription.topics.v = arena_array(&w->arena, struct slice, n);
    subscription.topics.n = n;
    for (int i = 0; i < n; i++)
        subscription.topics.v[i] = name_of(&w->arena, "t", first + i);
    bytes_init(&b, w->heap);
    bytes_add(&b, "\0\0", 2); /* the subscription's version */
    CHECK_OK(proto_encode(&ConsumerProtocolSubscription_type, 0, &subscription, &b, NULL));
    in->group_id = SLICE("g");
    in->protocol_type = SLICE("consumer");
    in->session_timeout_ms = in->rebalance_timeout_ms = 10000;
    PROTO_ARRAY_NEW(&w->arena, JoinGroupRequest_JoinGroupRequestProtocol, in->protocols, 1);
    in->protocols.v[0].name = SLICE("range");
    in->protocols.v[0].metadata = arena_copy(&w->arena, bytes_slice(&b));
    bytes_drop(&b);
    (void)group_world_send(w, API_JoinGroup, 3, in);
}

/* If a classic group has too many topics for the new protocol, the refusal of its upgrade says so, and doesn't blame the assignor. */
TEST(group_topics, a_refused_upgrade_names_the_limit_on_topics)
{
    enum { N = 40000, MEMBERS = 5 };
    struct group_world w;

    group_world_init(&w);
    w.config.upgrade = true;
    groups_configure(w.groups, &w.config);
    for (int i = 0; i < MEMBERS; i++)
        join_classic(&w, i * N, N);
    const struct ConsumerGroupHeartbeatResponse *out = send_subscription(&w, MEMBERS, 0, 1);
    CHECK_EQ(out->error_code, err_wire(E_GROUP_ID_NOT_FOUND));
    CHECK(strstr(arena_str(&w.arena, out->error_message), "subscribe to more topics"));
    CHECK_EQ(group_find(w.groups, SLICE("g"))->classic.members.count, MEMBERS);
    group_world_drop(&w);
}

/* A stored group is loaded even if it exceeds the limit on subscriptions, and new members can join with an existing subscription. */
TEST(group_topics, a_stored_group_may_have_more_subscriptions)
{
    enum { N = 40000, MEMBERS = 6 };
    struct group_world w;
    struct step s = {.fx = &w.fx};

    group_world_init(&w);
    s.gs = w.groups;
    step_effects_reset(&w.fx);
    for (int i = 0; i < MEMBERS; i++) {
        struct modern_member m = {.id = name_of(&w.arena, "m", i),
                                  .client_id = SLICE(""),
                                  .client_host = SLICE(""),
                                  .own = {arena_array(&w.arena, struct slice, N), N}};

        for (int j = 0; j < N; j++)
            m.own.v[j] = name_of(&w.arena, "t", i * N + j);
        consumer_record_member(&s, SLICE("g"), &m);
        CHECK_OK(groups_replay(w.groups, w.fx.records.v[i].key, w.fx.records.v[i].value, SLICE_NULL));
    }
    CHECK_EQ(subscribe(&w, MEMBERS, 0, N), 0);
    CHECK_EQ(subscribe(&w, 1, 1, N - 1), 0);
    CHECK_EQ(subscribe(&w, MEMBERS + 1, 0, 1), err_wire(E_GROUP_MAX_SIZE_REACHED));
    group_world_drop(&w);
}

/* A regex matcher that returns *arg topics. */
static enum err matches_many(void *arg, const struct image *image, struct slice regex,
                             const struct step_request *by, struct arena *a, struct slice **topics,
                             int32_t *n)
{
    if (!image)
        return E_OK;
    *n = *(int *)arg;
    *topics = arena_alloc(a, (size_t)*n * sizeof(**topics));
    for (int i = 0; i < *n; i++)
        (*topics)[i] = name_of(a, "r", i);
    return E_OK;
}

/* If a subscribed regular expression begins to match so many topics that the group would exceed its limit on the size of subscriptions, the
 * group keeps the expression's old matches. */
TEST(group_topics, regex_matches_respect_the_subscription_limit)
{
    enum { MEMBERS = 300 };
    struct group_world w;
    int matches = 0;

    group_world_init(&w);
    w.config.topics_matching = matches_many;
    w.config.regex_refresh_ms = 0;
    w.config.arg = &matches;
    groups_configure(w.groups, &w.config);
    for (int i = 0; i <= MEMBERS; i++) {
        struct ConsumerGroupHeartbeatRequest *in =
            proto_new(&ConsumerGroupHeartbeatRequest_type, &w.arena, 1);
        struct slice own = name_of(&w.arena, "t", i);

        matches = i < MEMBERS ? 1 : 1000;
        in->group_id = SLICE("g");
        in->member_id = own;
        in->rebalance_timeout_ms = 30000;
        in->topic_partitions.n = 0;
        in->subscribed_topic_names.v = &in->member_id;
        in->subscribed_topic_names.n = 1;
        in->subscribed_topic_regex = SLICE("r.*");
        CHECK_EQ(GROUP_OUT(group_world_send(&w, API_ConsumerGroupHeartbeat, 1, in), ConsumerGroupHeartbeat)
                     ->error_code,
                 0);
    }
    CHECK_EQ(group_find(w.groups, SLICE("g"))->modern->topics.count, MEMBERS + 2);
    group_world_drop(&w);
}

/* The coordinator deletes the committed offsets of a deleted topic without scanning all groups, because one request may delete thousands of
 * topics. The test hides the map of groups to prove it. */
TEST(group_topics, offsets_of_a_deleted_topic_are_found_without_a_scan)
{
    static const char *const groups[] = {"a", "b", "c"};
    struct group_world w;
    struct map all;

    group_world_init(&w);
    for (int i = 0; i < 3; i++) {
        CHECK_EQ(group_world_commit(&w, groups[i], "t", 0, 1), 0);
        CHECK_EQ(group_world_commit(&w, groups[i], "u", 0, 1), 0);
    }
    group_drop(w.groups, group_find(w.groups, SLICE("a")));
    all = w.groups->by_id;
    map_init(&w.groups->by_id, w.heap, 1);
    step_effects_reset(&w.fx);
    groups_topic_deleted(w.groups, SLICE("t"), (struct uuid){0});
    groups_tick(w.groups, w.now, &w.fx);
    w.groups->by_id = all;
    CHECK_EQ(w.fx.records.n, 2);
    groups_appended(w.groups, &w.fx, E_OK, w.now);
    CHECK_EQ(group_world_committed(&w, "b", "t", 0), -1);
    CHECK_EQ(group_world_committed(&w, "c", "t", 0), -1);
    CHECK_EQ(group_world_committed(&w, "c", "u", 0), 1);
    group_world_drop(&w);
}

/* A group may have been stored with more subscriptions than the limit allows. Its members can still change their subscriptions, unless they
 * add topics. Millions of real subscriptions would take seconds, so the test only raises their count. */
TEST(group_topics, a_group_above_the_limit_may_shrink)
{
    enum { OF_OTHER_MEMBERS = 10000000 };
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(subscribe(&w, 0, 0, 3), 0);

    struct modern_group *mg = group_find(w.groups, SLICE("g"))->modern;
    mg->subscriptions += OF_OTHER_MEMBERS;
    CHECK_EQ(subscribe(&w, 0, 0, 4), err_wire(E_GROUP_MAX_SIZE_REACHED));
    CHECK_EQ(subscribe(&w, 0, 1, 3), 0);
    CHECK_EQ(subscribe(&w, 0, 1, 2), 0);
    mg->subscriptions -= OF_OTHER_MEMBERS;
    group_world_drop(&w);
}
