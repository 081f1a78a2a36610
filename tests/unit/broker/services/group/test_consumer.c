#include "group_client.h"
#include "proto/schema/ConsumerGroupDescribe.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"

/* ---- Assignments ---- */

/* The first member of a group gets all partitions with its first heartbeat. A second member gets some of them only after the first has
 * revoked them. */
TEST(consumer_group, partitions_are_revoked_before_reassignment)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 1}, {.id = "two", .topics = 1}};

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0);
    CHECK_EQ(group_client_owned(&c[0]), 6);
    CHECK_EQ(c[0].epoch, 2);
    CHECK_EQ(group_client_heartbeat(&w, &c[1]), 0);
    CHECK_EQ(group_client_owned(&c[1]), 0);
    CHECK_STR(group_client_state(&w), "Reconciling");
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0); /* must revoke three partitions */
    CHECK_EQ(group_client_owned(&c[0]), 3);
    CHECK_EQ(group_client_heartbeat(&w, &c[1]), 0);
    CHECK_EQ(group_client_owned(&c[1]), 0);
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0); /* confirms the revocation */
    CHECK_EQ(group_client_heartbeat(&w, &c[1]), 0);
    CHECK_EQ(group_client_owned(&c[1]), 3);
    CHECK_STR(group_client_state(&w), "Stable");
    group_world_drop(&w);
}

/* Partitions of a new or expanded topic are assigned to its subscribers with their next heartbeats. */
TEST(consumer_group, new_partitions_are_assigned)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 3}, {.id = "two", .topics = 3}};

    group_world_init(&w);
    group_world_topic(&w, "a", 2);
    group_clients_run(&w, c, 2, 4);
    CHECK_EQ(group_client_owned(&c[0]) + group_client_owned(&c[1]), 2);
    group_world_topic(&w, "a", 4);
    group_world_topic(&w, "b", 2);
    group_clients_run(&w, c, 2, 2);
    CHECK_EQ(group_client_owned(&c[0]), 3);
    CHECK_EQ(group_client_owned(&c[1]), 3);
    group_world_drop(&w);
}

/* When a member unsubscribes from a topic, its partitions of that topic move to other members. */
TEST(consumer_group, subscription_may_change)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 3}, {.id = "two", .topics = 3}};

    group_world_init(&w);
    group_world_topic(&w, "a", 4);
    group_world_topic(&w, "b", 4);
    group_clients_run(&w, c, 2, 4);
    c[0].topics = 1;
    group_clients_run(&w, c, 2, 4);
    for (int p = 0; p < 4; p++)
        CHECK(c[1].has[1][p] && c[0].has[0][p]);
    group_world_drop(&w);
}

/* Stands in for the broker's regex matching. Here an expression is a set of letters, and matches topics that begin with one of them. */
static enum err matching(void *arg, const struct image *image, struct slice regex,
                         const struct step_request *by, struct arena *a, struct slice **topics, int32_t *n)
{
    struct image_topics walk;
    const struct image_topic *t;

    if (memchr(regex.p, '(', regex.len))
        return E_INVALID_REGULAR_EXPRESSION;
    if (!image)
        return E_OK;
    *topics = arena_array(a, struct slice, TOPICS);
    *n = 0;
    for (walk = image_topics_from(image, SLICE_NULL); (t = image_topics_next(&walk));)
        if (memchr(regex.p, t->name.p[0], regex.len))
            (*topics)[(*n)++] = t->name;
    if (*n == 0)
        *topics = NULL; /* as the broker returns it */
    ++*(int *)arg;
    return E_OK;
}

/* Members that subscribe by regular expression share the matching topics, including topics created later. The expression is resolved
 * once for the group, not for each member. */
TEST(consumer_group, topics_are_found_by_regular_expression)
{
    struct group_world w;
    struct group_client c[3] = {
        {.id = "one", .regex = "bc"}, {.id = "two", .regex = "bc"}, {.id = "three", .topics = 1}};
    struct group_client wrong = {.id = "four", .regex = "("};
    int searches = 0;

    group_world_init(&w);
    w.config.topics_matching = matching;
    w.config.arg = &searches;
    w.config.regex_refresh_ms = 600000;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 2);
    group_world_topic(&w, "b", 4);
    group_clients_run(&w, c, 3, 4);
    CHECK_EQ(searches, 1);
    CHECK_EQ(group_client_owned(&c[0]), 2);
    CHECK_EQ(group_client_owned(&c[1]), 2);
    CHECK_EQ(group_client_owned(&c[2]), 2);
    CHECK_EQ(group_client_heartbeat(&w, &wrong), err_wire(E_INVALID_REGULAR_EXPRESSION));
    group_world_topic(&w, "c", 4);
    group_world_failover(&w);
    group_clients_run(&w, c, 3, 5);
    CHECK_EQ(group_client_owned(&c[0]), 4);
    CHECK_EQ(group_client_owned(&c[1]), 4);
    CHECK_EQ(group_client_owned(&c[2]), 2);
    c[0].epoch = c[1].epoch = -1;
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0);
    CHECK_EQ(group_client_heartbeat(&w, &c[1]), 0);
    CHECK_EQ(w.log[w.log_n - 2].value.len, 0); /* a tombstone for the unused expression */
    group_clients_run(&w, &c[2], 1, 2);
    CHECK_EQ(group_client_owned(&c[2]), 2);
    group_world_drop(&w);
}

/* Members with the same regular expression may also name different topics. When the expression matches a new topic, no member gets a topic
 * that only another one has named. */
TEST(consumer_group, a_shared_expression_mixes_no_subscriptions)
{
    struct group_client c[3] = {{.id = "one", .regex = "c"},
                                {.id = "two", .regex = "c", .topics = 1},
                                {.id = "three", .regex = "c", .topics = 2}};
    struct group_world w;
    int searches = 0;

    group_world_init(&w);
    w.config.topics_matching = matching;
    w.config.arg = &searches;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 1);
    group_world_topic(&w, "b", 1);
    group_clients_run(&w, c, 3, 4);
    group_world_topic(&w, "c", 3);
    group_clients_run(&w, c, 3, 5);
    CHECK(c[1].has[0][0]);
    CHECK(c[2].has[1][0]);
    group_world_drop(&w);
}

/* A member may subscribe with a regular expression that matches no topic. It gets no partitions. */
TEST(consumer_group, an_expression_may_match_no_topic)
{
    struct group_world w;
    struct group_client c = {.id = "one", .regex = "b"};
    int searches = 0;

    group_world_init(&w);
    w.config.topics_matching = matching;
    w.config.arg = &searches;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 2);
    group_clients_run(&w, &c, 1, 2);
    CHECK_EQ(group_client_owned(&c), 0);
    group_world_drop(&w);
}

/* ---- Members that fail ---- */

/* If a member stops sending heartbeats, its partitions move to the other members after its session timeout. */
TEST(consumer_group, silent_member_is_removed)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 1}, {.id = "two", .topics = 1}};

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    group_clients_run(&w, c, 2, 4);
    c[1].id = NULL;
    group_clients_run(&w, c, 2, 8);
    CHECK_EQ(group_client_owned(&c[0]), 3);
    group_clients_run(&w, c, 2, 2);
    CHECK_EQ(group_client_owned(&c[0]), 6);
    group_world_drop(&w);
}

/* A member that doesn't revoke its partitions within its rebalance timeout is fenced, even if it sends heartbeats. */
TEST(consumer_group, member_that_keeps_partitions_is_fenced)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 1}, {.id = "two", .topics = 1}}, stuck;

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0);
    CHECK_EQ(group_client_heartbeat(&w, &c[1]), 0);
    for (int i = 0; i < 6; i++) {
        stuck = c[0];
        CHECK_EQ(group_client_heartbeat(&w, &stuck), 0);
        CHECK_EQ(group_client_heartbeat(&w, &c[1]), 0);
        CHECK_EQ(group_client_owned(&c[1]), 0);
        group_world_run(&w, 5000);
    }
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), err_wire(E_UNKNOWN_MEMBER_ID));
    CHECK_EQ(group_client_heartbeat(&w, &c[1]), 0);
    CHECK_EQ(group_client_owned(&c[1]), 6);
    group_world_drop(&w);
}

/* A member that missed a heartbeat response may use its previous epoch, unless it claims partitions that it no longer owns. */
TEST(consumer_group, old_epoch_is_accepted_after_a_lost_response)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 1}, {.id = "two", .topics = 1}}, before;

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    group_clients_run(&w, c, 1, 1);
    before = c[0];
    group_clients_run(&w, c, 2, 3);
    c[0].epoch = before.epoch; /* with the partitions that it has now */
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0);
    CHECK_EQ(c[0].epoch, before.epoch + 1);
    CHECK_EQ(group_client_heartbeat(&w, &before), err_wire(E_FENCED_MEMBER_EPOCH));
    CHECK_EQ(group_client_heartbeat(&w, &before), 0); /* joins again */
    group_world_drop(&w);
}

/* A static member that leaves temporarily gets the same partitions back, even with a new member id. */
TEST(consumer_group, static_member_keeps_its_partitions)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 1, .instance = "i"},
                                {.id = "two", .topics = 1, .instance = "j"}};
    struct group_client again = {.id = "three", .topics = 1, .instance = "i"}, old;

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    group_clients_run(&w, c, 2, 4);
    CHECK_EQ(group_client_heartbeat(&w, &again), err_wire(E_UNRELEASED_INSTANCE_ID));
    old = c[0];
    c[0].epoch = -2;
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0);
    group_clients_run(&w, &c[1], 1, 1);
    CHECK_EQ(group_client_owned(&c[1]), 3);
    CHECK_EQ(group_client_heartbeat(&w, &again), 0);
    CHECK(memcmp(again.has, old.has, sizeof(old.has)) == 0);
    CHECK_EQ(group_client_heartbeat(&w, &old), err_wire(E_FENCED_INSTANCE_ID));
    group_world_drop(&w);
}

/* After a coordinator failover, members keep their epochs and assignments. */
TEST(consumer_group, group_survives_failover)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 1}, {.id = "two", .topics = 1}}, before[2];

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    group_clients_run(&w, c, 2, 4);
    memcpy(before, c, sizeof(c));
    group_world_run(&w, 30000);
    group_world_failover(&w);
    group_world_run(&w, 30000); /* session timeouts restart */
    group_clients_run(&w, c, 2, 2);
    CHECK(memcmp(before, c, sizeof(c)) == 0);
    group_world_drop(&w);
}

/* Even if a ConsumerGroupHeartbeat writes no record, its response waits until the coordinator's earlier records are replicated. So a member
 * never sees an epoch that a failover could lose. */
TEST(consumer_group, heartbeat_response_waits_for_the_high_watermark)
{
    struct group_world w;
    struct group_client c = {.id = "one", .topics = 1};
    struct ConsumerGroupHeartbeatRequest in = {.group_id = SLICE("g"),
                                               .member_id = SLICE("one"),
                                               .rebalance_timeout_ms = -1,
                                               .subscribed_topic_names = {NULL, -1},
                                               .topic_partitions = {NULL, -1}};
    int appends;

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    in.member_epoch = c.epoch;
    appends = w.appends;
    CHECK(group_world_send(&w, API_ConsumerGroupHeartbeat, 1, &in)->committed);
    CHECK_EQ(w.appends, appends);
    group_world_drop(&w);
}

/* For a member that doesn't subscribe by regular expression, ConsumerGroupDescribe reports "" instead of null, because Kafka's tools don't
 * check for null. */
TEST(consumer_group, missing_regex_is_described_as_empty)
{
    struct slice id = SLICE("g");
    struct ConsumerGroupDescribeRequest in = {.group_ids = {&id, 1}};
    struct group_client c = {.id = "one", .topics = 1};
    const struct ConsumerGroupDescribeResponse *out;
    struct group_world w;

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    out = GROUP_OUT(group_world_send(&w, API_ConsumerGroupDescribe, 1, &in), ConsumerGroupDescribe);
    CHECK(out->groups.v[0].members.v[0].subscribed_topic_regex.p != NULL);
    group_world_drop(&w);
}

/* ---- Invalid requests ---- */

static const struct {
    const char *what;
    struct ConsumerGroupHeartbeatRequest in;
    enum err err;
} refused[] = {
    {"no member id", {.member_epoch = 1}, E_INVALID_REQUEST},
    {"no subscription", {.member_id = {(uint8_t *)"x", 1}, .rebalance_timeout_ms = 5}, E_INVALID_REQUEST},
    {"unknown member", {.member_id = {(uint8_t *)"x", 1}, .member_epoch = 1}, E_UNKNOWN_MEMBER_ID},
    {"unknown member leaves", {.member_id = {(uint8_t *)"x", 1}, .member_epoch = -1}, E_UNKNOWN_MEMBER_ID},
    {"future epoch", {.member_id = {(uint8_t *)"one", 3}, .member_epoch = 9}, E_FENCED_MEMBER_EPOCH},
    {"unknown assignor",
     {.member_id = {(uint8_t *)"one", 3}, .member_epoch = 2, .server_assignor = {(uint8_t *)"x", 1}},
     E_UNSUPPORTED_ASSIGNOR},
    {"another group",
     {.group_id = {(uint8_t *)"h", 1}, .member_id = {(uint8_t *)"x", 1}, .member_epoch = 1},
     E_GROUP_ID_NOT_FOUND},
};
/* An invalid ConsumerGroupHeartbeat gets the matching error and doesn't affect the group's member. */
TEST_EACH(consumer_group, invalid_heartbeat_is_refused, refused)
{
    struct group_world w;
    struct group_client c = {.id = "one", .topics = 1};
    struct ConsumerGroupHeartbeatRequest in = row->in;

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    if (!in.group_id.p)
        in.group_id = SLICE("g");
    if (!in.member_id.p)
        in.member_id = SLICE("");
    in.subscribed_topic_names.n = -1;
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_ConsumerGroupHeartbeat, 1, &in), ConsumerGroupHeartbeat)
                 ->error_code,
             err_wire(row->err));
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    group_world_drop(&w);
}

/* A client of version 0 joins without a member id, and gets one from the coordinator. Later versions must bring their own. */
TEST(consumer_group, only_version_0_joins_without_a_member_id)
{
    struct slice topic = SLICE("a");
    const struct ConsumerGroupHeartbeatRequest in = {.group_id = SLICE("g"),
                                                     .member_id = SLICE(""),
                                                     .rebalance_timeout_ms = 10000,
                                                     .subscribed_topic_names = {&topic, 1}};
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_ConsumerGroupHeartbeat, 1, &in), ConsumerGroupHeartbeat)
                 ->error_code,
             err_wire(E_INVALID_REQUEST));

    const struct ConsumerGroupHeartbeatResponse *out =
        GROUP_OUT(group_world_send(&w, API_ConsumerGroupHeartbeat, 0, &in), ConsumerGroupHeartbeat);

    CHECK_EQ(out->error_code, 0);
    CHECK(out->member_id.len > 0);
    group_world_drop(&w);
}

/* ---- Offsets ---- */

static int16_t commit(struct group_world *w, const char *member, int32_t epoch, int32_t partition)
{
    const void *in = BUILD_REQUEST(&w->arena, OffsetCommit, .group = "g", .member = member,
                                   .generation = epoch, .topic = "a", .partition = partition);

    return GROUP_OUT(group_world_send(w, API_OffsetCommit, 9, in), OffsetCommit)
        ->topics.v[0]
        .partitions.v[0]
        .error_code;
}

/* An OffsetCommit with an older member epoch is accepted for partitions that the member already owned in that epoch. */
TEST(consumer_group, stale_epoch_may_commit_retained_partitions)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 1}, {.id = "two", .topics = 1}};
    int kept = 0, given = 0;
    int32_t first;

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    group_clients_run(&w, c, 1, 1);
    first = c[0].epoch;
    group_clients_run(&w, c, 2, 4);
    CHECK_EQ(c[0].epoch, first + 1);
    for (int p = 0; p < 6; p++) {
        int16_t code = commit(&w, "one", first, p);
        kept += code == 0 && c[0].has[0][p];
        given += code == err_wire(E_STALE_MEMBER_EPOCH) && c[1].has[0][p];
        CHECK(!c[1].has[0][p] || commit(&w, "two", first, p) == err_wire(E_STALE_MEMBER_EPOCH));
    }
    CHECK_EQ(kept, 3);
    CHECK_EQ(given, 3);
    CHECK_EQ(commit(&w, "one", first + 2, 0), err_wire(E_STALE_MEMBER_EPOCH));
    CHECK_EQ(commit(&w, "three", first + 1, 0), err_wire(E_UNKNOWN_MEMBER_ID));
    group_world_drop(&w);
}

/* An empty group can switch between the classic and the consumer protocol, and keeps its offsets. */
TEST(consumer_group, empty_group_changes_its_protocol)
{
    struct group_world w;
    struct group_client c = {.id = "one", .topics = 1};
    struct group_request *a[1];

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    group_world_stable(&w, "g", a, 1);
    CHECK_EQ(group_client_heartbeat(&w, &c), err_wire(E_GROUP_ID_NOT_FOUND));
    group_world_run(&w, 10000);
    CHECK_EQ(group_world_commit(&w, "g", "a", 0, 5), 0);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    CHECK_STR(group_client_state(&w), "Stable");
    CHECK_EQ(GROUP_OUT(JOIN(&w, .group = "g"), JoinGroup)->error_code,
             err_wire(E_INCONSISTENT_GROUP_PROTOCOL));
    group_world_failover(&w);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    CHECK_EQ(group_world_committed(&w, "g", "a", 0), 5);
    c.epoch = -1;
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    CHECK_STR(group_client_state(&w), "Empty");
    group_world_stable(&w, "g", a, 1);
    group_world_failover(&w);
    CHECK_STR(group_world_state(&w, "g"), "Stable");
    CHECK_EQ(group_world_committed(&w, "g", "a", 0), 5);
    group_world_drop(&w);
}

/* A group with one member uses less than 4 KiB of memory. */
TEST(consumer_group, small_group_uses_little_memory)
{
    enum { N = 100 };
    struct group_world w;
    struct heap *heap = heap_new(false);
    struct groups *loaded;
    char names[N][20];

    group_world_init(&w);
    group_world_topic(&w, "a", 6);
    for (int i = 0; i < N; i++) {
        struct group_client c = {.id = "a-uuid-in-base64-is-22", .group = names[i], .topics = 1};
        snprintf(names[i], sizeof(names[i]), "group-%d", i);
        CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    }
    loaded = groups_new(heap, 1, &w.config);
    for (int i = 0; i < w.log_n; i++)
        CHECK_OK(groups_replay(loaded, w.log[i].key, w.log[i].value, SLICE_NULL));
    groups_adopt_image(loaded, w.image);
    groups_loaded(loaded, w.now, &w.fx);
    CHECK(heap_used(heap) / N < 4096);
    step_effects_reset(&w.fx);
    groups_close(loaded, E_NOT_COORDINATOR, &w.fx);
    heap_drop(heap);
    group_world_drop(&w);
}

/* If 1,000 members join at the same time, the group is stable after 2 s and two more heartbeats of each member. */
TEST(consumer_group, thousand_members_stabilize_quickly)
{
    enum { N = 1000 };
    static struct group_client c[N];
    static char ids[N][16];
    struct group_world w;
    int sum = 0;

    group_world_init(&w);
    w.config.timing[PROTOCOL_CONSUMER].assignment_interval_ms = 1000;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", PARTITIONS_MAX);
    for (int i = 0; i < N; i++) {
        snprintf(ids[i], sizeof(ids[i]), "m%d", i);
        c[i] = (struct group_client){.id = ids[i], .topics = 1};
        CHECK_EQ(group_client_heartbeat(&w, &c[i]), 0);
    }
    group_world_run(&w, 2000);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < N; i++)
            CHECK_EQ(group_client_heartbeat(&w, &c[i]), 0);
        group_world_run(&w, 5000);
    }
    for (int i = 0; i < N; i++) {
        CHECK(group_client_owned(&c[i]) <= 1);
        sum += group_client_owned(&c[i]);
    }
    CHECK_EQ(sum, PARTITIONS_MAX);
    CHECK_STR(group_client_state(&w), "Stable");
    group_world_drop(&w);
}

/* ---- Random events ---- */

enum { CLIENTS = 8 };

static const uint64_t seeds[] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10};
/* Under random member crashes, failovers and failed appends, a partition never has two owners. Once the faults stop, every partition has
 * an owner. */
TEST_EACH(consumer_group, no_partition_has_two_owners_under_random_faults, seeds)
{
    struct group_world w;
    struct group_client c[CLIENTS] = {{0}};
    struct test_random random;
    char ids[4000][16];
    int next = 0, sizes[TOPICS] = {5, 7, 3};

    test_random_init(&random, *row);
    group_world_init(&w);
    for (int t = 0; t < TOPICS; t++)
        group_world_topic(&w, group_client_topics[t], sizes[t]);
    for (int i = 0; i < 4000; i++) {
        struct group_client *one = &c[test_random_below(&random, CLIENTS)];
        uint64_t what = test_random_below(&random, 200);
        w.append = test_random_below(&random, 20) ? E_OK : E_COORDINATOR_NOT_AVAILABLE;
        if (what == 0) {
            group_world_failover(&w);
        } else if (what == 1) {
            int t = (int)test_random_below(&random, TOPICS);
            sizes[t] += sizes[t] < 20;
            group_world_topic(&w, group_client_topics[t], sizes[t]);
        } else if (what == 2 && one->id) {
            memset(one, 0, sizeof(*one)); /* crashes without leaving the group */
        } else if (what == 3 && one->id) {
            one->topics = 1 + (int)test_random_below(&random, 7);
        } else if (what < 20 && !one->id) {
            snprintf(ids[next], sizeof(ids[next]), "m%d", next);
            *one = (struct group_client){.id = ids[next++], .topics = 1 + (int)test_random_below(&random, 7)};
        } else if (what < 60) {
            group_world_run(&w, (int64_t)test_random_below(&random, 1000));
        } else if (one->id) {
            (void)group_client_heartbeat(&w, one);
        }
        group_clients_check_owners(c, CLIENTS);
    }
    w.append = E_OK;
    for (int i = 0; i < CLIENTS; i++)
        c[i].topics = 7;
    for (int i = 0; i < 30; i++) {
        for (int j = 0; j < CLIENTS; j++)
            if (c[j].id)
                (void)group_client_heartbeat(&w, &c[j]);
        group_world_run(&w, 5000);
    }
    group_clients_run(&w, c, CLIENTS, 3);
    next = 0;
    for (int i = 0; i < CLIENTS; i++)
        next += c[i].id ? group_client_owned(&c[i]) : 0;
    CHECK_EQ(next, sizes[0] + sizes[1] + sizes[2]);
    CHECK_STR(group_client_state(&w), "Stable");
    group_world_drop(&w);
}

/* The coordinator still computes assignments after the wall clock has jumped back, as it can in a failover. */
TEST(consumer_group, clock_jump_does_not_delay_assignment)
{
    struct group_world w;
    struct group_client c[2] = {{.id = "one", .topics = 1}, {.id = "two", .topics = 1}};

    group_world_init(&w);
    w.config.timing[PROTOCOL_CONSUMER].assignment_interval_ms = 1000;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 4);
    group_clients_run(&w, c, 1, 1);
    w.now.wall_ms -= 3600000;
    group_clients_run(&w, c, 2, 3);
    CHECK_EQ(group_client_owned(&c[1]), 2);
    group_world_drop(&w);
}
