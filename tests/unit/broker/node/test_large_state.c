/* Clients can build large groups and transactions with many cheap requests. The step that follows must not take quadratic time. */
#include "base/containers/map.h"
#include "broker/services/group/assignor.h"
#include "broker/services/group/topic_search.h"
#include "broker/services/transaction/marker_sender.h"
#include "broker/services/transaction/transaction_internal.h"
#include "proto/bigend.h"
#include "proto/records/TransactionLog.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"
#include "proto/schema/OffsetCommit.h"
#include "tests/unit/broker/services/group/group_world.h"
#include <time.h>

static struct slice name_of(struct arena *a, const char *prefix, int i)
{
    return SLICE(arena_printf(a, "%s%06d", prefix, i));
}

/* ---- Maps ---- */

static clock_t put_and_remove_one_key_again_and_again(int n)
{
    struct heap *heap = heap_new(true);
    int *keys = heap_array(heap, int, n);
    struct map m;
    clock_t from;

    map_init(&m, heap, 1);
    for (int i = 0; i < n; i++) {
        keys[i] = i;
        (void)map_put(&m, slice_of(&keys[i], sizeof(*keys)), &m);
    }
    from = clock();
    for (int i = 0; i < n; i++) {
        CHECK(!map_put(&m, SLICE("again"), &m));
        CHECK(map_remove(&m, SLICE("again")));
    }
    from = clock() - from;
    heap_drop(heap);
    return from;
}

/* A classic group does this when its leader leaves. */
static clock_t remove_the_first_key_again_and_again(int n)
{
    struct heap *heap = heap_new(true);
    int *keys = heap_array(heap, int, n);
    struct map m;
    clock_t from;

    map_init(&m, heap, 1);
    for (int i = 0; i < n; i++) {
        keys[i] = i;
        (void)map_put(&m, slice_of(&keys[i], sizeof(*keys)), &keys[i]);
    }
    from = clock();
    for (int i = 0; i < n; i++) {
        uint32_t first = 0;

        CHECK(map_next(&m, &first) == &keys[i]);
        (void)map_remove(&m, slice_of(&keys[i], sizeof(*keys)));
    }
    from = clock() - from;
    heap_drop(heap);
    return from;
}

/* ---- Groups ---- */

static enum err matches_nothing(void *arg, const struct image *image, struct slice regex,
                                const struct step_request *by, struct arena *a, struct slice **topics,
                                int32_t *n)
{
    (void)arg, (void)regex, (void)by, (void)a;
    if (image) {
        *topics = NULL;
        *n = 0;
    }
    return E_OK;
}

/* Its groups compute one target assignment, and no more. */
static void world_init(struct group_world *w)
{
    group_world_init(w);
    w->config.timing[PROTOCOL_CONSUMER].assignment_interval_ms = INT32_MAX;
    w->config.topics_matching = matches_nothing;
    groups_configure(w->groups, &w->config);
}

static void join_consumer(struct group_world *w, int member, int topics, bool by_regex)
{
    struct ConsumerGroupHeartbeatRequest *in = proto_new(&ConsumerGroupHeartbeatRequest_type, &w->arena, 1);

    in->group_id = SLICE("g");
    in->member_id = name_of(&w->arena, "m", member);
    in->rebalance_timeout_ms = 30000;
    in->topic_partitions.n = 0;
    in->subscribed_topic_names.v = arena_array(&w->arena, struct slice, topics);
    in->subscribed_topic_names.n = topics;
    for (int i = 0; i < topics; i++)
        in->subscribed_topic_names.v[i] = name_of(&w->arena, "t", member * topics + i);
    if (by_regex)
        in->subscribed_topic_regex = in->member_id;
    CHECK_EQ(
        GROUP_OUT(group_world_send(w, API_ConsumerGroupHeartbeat, 1, in), ConsumerGroupHeartbeat)->error_code,
        0);
}

/* Removes the first n consumers with one request, and drops the world. */
static clock_t leave_and_drop(struct group_world *w, int n)
{
    struct LeaveGroupRequest *in = proto_new(&LeaveGroupRequest_type, &w->arena, 1);
    clock_t from;

    in->group_id = SLICE("g");
    PROTO_ARRAY_NEW(&w->arena, LeaveGroupRequest_MemberIdentity, in->members, n);
    for (int i = 0; i < n; i++)
        in->members.v[i].member_id = name_of(&w->arena, "m", i);
    from = clock();
    CHECK_EQ(GROUP_OUT(group_world_send(w, API_LeaveGroup, 5, in), LeaveGroup)->members.v[n - 1].error_code,
             0);
    from = clock() - from;
    group_world_drop(w);
    return from;
}

static clock_t remove_members_with_topics_of_their_own(int n)
{
    struct group_world w;

    world_init(&w);
    for (int i = 0; i < n; i++)
        join_consumer(&w, i, 1, false);
    return leave_and_drop(&w, n);
}

static clock_t remove_one_of_many_members_with_expressions(int n)
{
    struct group_world w;

    world_init(&w);
    for (int i = 0; i < n; i++)
        join_consumer(&w, i, 0, true);
    return leave_and_drop(&w, 1);
}

static clock_t load_members_with_expressions(int n)
{
    struct group_world w;
    clock_t from;

    world_init(&w);
    for (int i = 0; i < n; i++)
        join_consumer(&w, i, 0, true);
    from = clock();
    group_world_failover(&w);
    from = clock() - from;
    group_world_drop(&w);
    return from;
}

/* A subscription of version 0 that names the topic "" so many times. */
static struct slice subscription_of(struct arena *a, int topics)
{
    size_t len = 2 + 4 + 2 * (size_t)topics + 4;
    uint8_t *p = arena_alloc(a, len);

    put_be32(p + 2, (uint32_t)topics);
    return slice_of(p, len);
}

static int16_t join_classic(struct group_world *w, const char *prefix, int protocols, int topics)
{
    struct JoinGroupRequest *in = proto_new(&JoinGroupRequest_type, &w->arena, 1);

    in->group_id = SLICE("g");
    in->protocol_type = SLICE("consumer");
    in->session_timeout_ms = in->rebalance_timeout_ms = 10000;
    PROTO_ARRAY_NEW(&w->arena, JoinGroupRequest_JoinGroupRequestProtocol, in->protocols, protocols);
    for (int i = 0; i < protocols; i++)
        in->protocols.v[i].name = name_of(&w->arena, prefix, i);
    in->protocols.v[0].metadata = subscription_of(&w->arena, topics);
    return GROUP_OUT(group_world_send(w, API_JoinGroup, 3, in), JoinGroup)->error_code;
}

static clock_t join_a_consumer_group_with_other_protocols(int n)
{
    struct group_world w;
    clock_t from;

    world_init(&w);
    w.config.upgrade = true;
    groups_configure(w.groups, &w.config);
    join_consumer(&w, 0, 1, false);
    CHECK_EQ(join_classic(&w, "a", n, 1), 0);
    from = clock();
    CHECK_EQ(join_classic(&w, "b", n, 1), err_wire(E_INCONSISTENT_GROUP_PROTOCOL));
    from = clock() - from;
    group_world_drop(&w);
    return from;
}

static void commit_in_transaction(struct group_world *w, int64_t producer, int times)
{
    struct OffsetCommitRequest *in =
        BUILD_REQUEST(&w->arena, OffsetCommit, .group = "g", .topic = "t", .partitions = times);

    each (partition, in->topics.v[0].partitions)
        partition->partition_index = 0;
    w->producer = &(struct step_producer){.id = producer};
    CHECK_EQ(GROUP_OUT(group_world_send(w, API_OffsetCommit, 8, in), OffsetCommit)
                 ->topics.v[0]
                 .partitions.v[0]
                 .error_code,
             0);
    w->producer = NULL;
}

static clock_t commit_a_partition_that_many_transactions_commit(int n)
{
    struct group_world w;
    clock_t from;

    world_init(&w);
    for (int i = 0; i < n; i++)
        commit_in_transaction(&w, i, 1);
    from = clock();
    commit_in_transaction(&w, 0, 4 * n);
    from = clock() - from;
    group_world_drop(&w);
    return from;
}

/* ---- The uniform assignor ---- */

static clock_t assign(struct assignor_task *t, int members, const int32_t *topics, int32_t topics_n)
{
    clock_t from;

    for (int i = 0; i < t->members_n; i++)
        t->members[i].before = t->members[i].after;
    for (int i = 0; i < members; i++)
        t->members[t->members_n++] = (struct assignor_member){.topics = topics, .topics_n = topics_n};
    for (int i = 0; i < topics_n; i++)
        t->topics[topics[i]].subscribers += members;
    from = clock();
    assign_uniform(t);
    return clock() - from;
}

static clock_t take_over_one_of_two_topics(int n)
{
    static const int32_t both[] = {0, 1};
    struct assignor_topic topics[] = {{.id = {{1}}, .partitions = n}, {.id = {{2}}, .partitions = n}};
    struct assignor_member members[2];
    struct heap *heap = heap_new(true);
    struct arena arena;
    struct assignor_task t = {.topics = topics, .topics_n = 2, .members = members, .arena = &arena};
    clock_t took;

    arena_init(&arena, heap, SIZE_MAX);
    (void)assign(&t, 1, both, 2);
    took = assign(&t, 1, both, 1);
    CHECK(members[0].after.n == n && members[1].after.n == n);
    heap_drop(heap);
    return took;
}

/* No partition can reach the last member, but the assignor looks for a way from each of the others. */
static clock_t balance_beside_a_member_without_topics(int n)
{
    enum { PARTITIONS_PER_MEMBER = 100 };
    static const int32_t first[] = {0};
    struct assignor_topic topic = {.id = {{1}}, .partitions = n};
    struct heap *heap = heap_new(true);
    struct arena arena;
    struct assignor_task t = {.topics = &topic, .topics_n = 1, .arena = &arena};
    clock_t took;

    arena_init(&arena, heap, SIZE_MAX);
    t.members = arena_array(&arena, t.members[0], n);
    (void)assign(&t, n / PARTITIONS_PER_MEMBER, first, 1);
    took = assign(&t, 1, first, 0);
    heap_drop(heap);
    return took;
}

/* The new members get all their partitions from the first member, or from the unassigned ones if members_before is 0. */
static clock_t add_many_members(int n, int members_before)
{
    static const int32_t first[] = {0};
    struct assignor_topic topic = {.id = {{1}}, .partitions = n};
    struct heap *heap = heap_new(true);
    struct arena arena;
    struct assignor_task t = {.topics = &topic, .topics_n = 1, .arena = &arena};
    clock_t took;

    arena_init(&arena, heap, SIZE_MAX);
    t.members = arena_array(&arena, t.members[0], n);
    (void)assign(&t, members_before, first, 1);
    took = assign(&t, n / 5 - members_before, first, 1);
    for (int i = 0; i < t.members_n; i++)
        CHECK_EQ(t.members[i].after.n, 5);
    heap_drop(heap);
    return took;
}

static clock_t share_the_partitions_of_one_member_among_many(int n)
{
    return add_many_members(n, 1);
}

static clock_t share_free_partitions_among_many(int n)
{
    return add_many_members(n, 0);
}

/* ---- Transactions ---- */

/* Each entry of the request has one partition. */
static clock_t add_to_transaction(int n, int topics)
{
    struct heap *heap = heap_new(true);
    struct TransactionLogValue v = {0};
    added_topic *added = heap_array(heap, added_topic, n);
    int32_t *partitions = heap_array(heap, int32_t, n);
    struct arena arena;
    clock_t from;

    arena_init(&arena, heap, SIZE_MAX);
    for (int i = 0; i < n; i++) {
        partitions[i] = n - i;
        added[i] = (added_topic){.name = name_of(&arena, "t", i % topics), .partitions = {&partitions[i], 1}};
    }
    from = clock();
    CHECK(transaction_add(&arena, &v, added, n));
    from = clock() - from;
    CHECK_EQ(v.transaction_partitions.n, topics);
    for (int i = 0; i < n; i++)
        CHECK(transaction_has_partition(&v, added[i].name, partitions[i]));
    CHECK(!transaction_add(&arena, &v, added, n));
    heap_drop(heap);
    return from;
}

static clock_t add_many_topics_to_a_transaction(int n)
{
    return add_to_transaction(n, n);
}

static clock_t add_one_topic_in_many_entries(int n)
{
    return add_to_transaction(n, 1);
}

static const struct {
    clock_t (*step)(int n); /* returns its processor time */
    int n;
} steps[] = {
    {put_and_remove_one_key_again_and_again, 40000},
    {remove_the_first_key_again_and_again, 40000},
    {remove_members_with_topics_of_their_own, 3200},
    {remove_one_of_many_members_with_expressions, 4000},
    {load_members_with_expressions, 12800},
    {join_a_consumer_group_with_other_protocols, 16000},
    {commit_a_partition_that_many_transactions_commit, 6400},
    {take_over_one_of_two_topics, 16000},
    {balance_beside_a_member_without_topics, 80000},
    {share_the_partitions_of_one_member_among_many, 40000},
    {share_free_partitions_among_many, 40000},
    {add_many_topics_to_a_transaction, 4000},
    {add_one_topic_in_many_entries, 4000},
};

/* Operations on large hash maps, groups and transactions take linear time: 16 times the state takes about 16 times as long, not 256
 * times. */
TEST_LONG_EACH(large_state, operations_take_linear_time, steps)
{
    test_check_linear(row->step, row->n, 20);
}

/* A classic member can't join a consumer protocol group if its subscription names too many topics: 40,000 are accepted, 60,000 aren't. */
TEST(large_state, a_subscription_with_too_many_topics_is_refused)
{
    struct group_world w;

    world_init(&w);
    w.config.upgrade = true;
    groups_configure(w.groups, &w.config);
    join_consumer(&w, 0, 1, false);
    CHECK_EQ(join_classic(&w, "a", 1, 40000), 0);
    CHECK_EQ(join_classic(&w, "a", 1, 60000), err_wire(E_INCONSISTENT_GROUP_PROTOCOL));
    group_world_drop(&w);
}

/* Each partition in a transaction reserves memory for its end marker, because all transactions may time out together. */
TEST(large_state, partitions_of_a_transaction_reserve_memory_for_their_markers)
{
    enum { PARTITIONS = 1000 };
    static int32_t partitions[PARTITIONS];
    struct TransactionLogValue_PartitionsSchema topic = {.topic = SLICE("t"),
                                                         .partition_ids = {partitions, PARTITIONS}};
    struct TransactionLogValue v = {.transaction_partitions = {&topic, 1}};
    struct transaction_topic ended = {.name = topic.topic, .partitions = partitions, .n = PARTITIONS};
    struct heap *state = heap_new(true), *markers = heap_new(true);
    struct ending e;

    (void)transaction_copy_partitions(state, &v);
    ending_init(&e, markers, &(struct transaction_end){.topics = &ended, .topics_n = 1}, 0);
    CHECK(heap_used(markers) < 2 * heap_used(state));
    heap_drop(state);
    heap_drop(markers);
}

/* With 10,000 groups, the coordinator spreads its scan for expired offsets over several timer ticks, even if it finds none. */
TEST(large_state, offset_expiry_scans_groups_in_batches)
{
    struct group_world w;
    int steps_n = 0;

    group_world_init(&w);
    for (int i = 0; i < 10000; i++)
        CHECK_EQ(group_world_commit(&w, arena_printf(&w.arena, "g%d", i), "t", 0, 1), 0);
    for (w.now.ms = groups_due(w.groups); groups_due(w.groups) <= w.now.ms; steps_n++) {
        step_effects_reset(&w.fx);
        groups_tick(w.groups, w.now, &w.fx);
        CHECK(w.fx.records.n == 0 && steps_n < 100);
    }
    CHECK(steps_n > 2);
    group_world_drop(&w);
}

static bool is_visible(const void *arg, struct slice topic)
{
    (void)arg, (void)topic;
    return true;
}

static bool deny_memory(struct allowance *a, size_t bytes)
{
    (void)a, (void)bytes;
    return false;
}

/* The topic names that a regex subscription matches count toward the memory limit of the heartbeat request. Matching fails when that limit
 * is reached. */
TEST(large_state, regex_matching_fails_at_the_request_memory_limit)
{
    struct allowance allowance = {.count = deny_memory};
    struct topic_search search;
    struct group_world w;

    group_world_init(&w);
    group_world_topic(&w, "a", 1);
    topic_search_init(&search, w.heap, &allowance, SLICE(".*"), w.image);
    CHECK(topic_search_step(&search, w.image, is_visible, NULL));
    CHECK_EQ(search.err, E_NOMEM);
    topic_search_drop(&search);
    group_world_drop(&w);
}
