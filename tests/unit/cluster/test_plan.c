#include "cluster/plan.h"
#include "tests/check.h"
#include "tools/reassign/assignment_text.h"

/* A made-up view of a cluster. In world_new(), racks[i] is the rack of broker i + 1; NULL: no racks. */
struct world {
    struct heap *heap;
    struct arena arena;
    struct view view;
};

static struct world *world_new(int brokers, const char *racks)
{
    struct heap *heap = heap_new(true);
    struct world *w = heap_alloc(heap, sizeof(*w));

    w->heap = heap;
    arena_init(&w->arena, heap, SIZE_MAX);
    w->view.brokers = arena_array(&w->arena, *w->view.brokers, brokers);
    w->view.partitions = arena_array(&w->arena, *w->view.partitions, 1000);
    for (int i = 0; i < brokers; i++) {
        struct view_broker *b = &w->view.brokers[w->view.n_brokers++];

        *b = (struct view_broker){.id = i + 1, .n_dirs = 1};
        if (racks)
            b->rack = slice_of(racks + i, 1);
        b->dirs = arena_alloc(&w->arena, sizeof(*b->dirs));
        b->dirs[0] = (struct view_dir){.total = 1000000, .usable = 500000};
    }
    return w;
}

static void world_drop(struct world *w)
{
    heap_drop(w->heap);
}

/* Partitions must be added in the order of their numbers. */
static struct view_partition *world_add(struct world *w, int64_t size, int n, const int32_t *brokers)
{
    struct view_partition *p = &w->view.partitions[w->view.n_partitions];

    *p = (struct view_partition){
        .topic = SLICE("t"), .id = w->view.n_partitions++, .leader = brokers[0], .n = n};
    p->v = arena_array(&w->arena, *p->v, n);
    for (int i = 0; i < n; i++)
        p->v[i] = (struct view_replica){.broker = brokers[i], .in_sync = true, .size = size};
    return p;
}
#define ADD(w, size, ...)                                                                                    \
    world_add(w, size, (int)(sizeof((int32_t[]){__VA_ARGS__}) / sizeof(int32_t)), (int32_t[]){__VA_ARGS__})

static const struct load *load_of(struct world *w, const struct plan *plan, int32_t broker)
{
    int n;
    const struct load *v = plan_loads(&w->arena, &w->view, &plan->moves, &n);

    for (int i = 0; i < n; i++)
        if (v[i].broker == broker)
            return &v[i];
    CHECK(!"a broker of the view");
    return NULL;
}

/* When an empty third broker joins, the rebalancing plan gives it a third of the bytes, replicas and leaders, and moves no other data. */
TEST(plan, balance_moves_a_third_to_a_new_third_broker)
{
    struct world *w = world_new(3, NULL);

    for (int i = 0; i < 12; i++)
        ADD(w, 100, 1 + i % 2, 2 - i % 2);
    struct plan plan = plan_balance(&w->arena, &w->view);
    CHECK_EQ(load_of(w, &plan, 3)->bytes, 800);
    CHECK_EQ(load_of(w, &plan, 3)->replicas, 8);
    CHECK_EQ(load_of(w, &plan, 3)->leaders, 4);
    CHECK_EQ(plan.bytes, 800);
    world_drop(w);
}

/* The rebalancing plan for a cluster that is already balanced changes no partition. */
TEST(plan, balance_leaves_an_even_cluster_alone)
{
    struct world *w = world_new(3, "aab");

    for (int i = 0; i < 9; i++)
        ADD(w, 100, 1 + i % 3);
    CHECK_EQ(plan_balance(&w->arena, &w->view).moves.n, 0);
    world_drop(w);
}

/* The rebalancing plan evens out partition leadership by reordering replica lists, so no data is copied. */
TEST(plan, balance_of_leaders_copies_nothing)
{
    struct world *w = world_new(2, NULL);

    for (int i = 0; i < 10; i++)
        ADD(w, 100, 1, 2);
    struct plan plan = plan_balance(&w->arena, &w->view);
    CHECK_EQ(plan.bytes, 0);
    CHECK_EQ(load_of(w, &plan, 1)->leaders, 5);
    CHECK_EQ(plan.moves.n, 5);
    CHECK_EQ(plan.before.v[0].replicas[0], 1);
    world_drop(w);
}

/* Balancing spreads the replicas of each partition over different racks. */
TEST(plan, balance_spreads_a_partition_over_the_racks)
{
    struct world *w = world_new(4, "aabb");

    for (int i = 0; i < 8; i++)
        ADD(w, 100, 1, 2);
    struct plan plan = plan_balance(&w->arena, &w->view);
    CHECK_EQ(plan.moves.n, 8);
    for (int i = 0; i < plan.moves.n; i++)
        CHECK((plan.moves.v[i].replicas[0] <= 2) != (plan.moves.v[i].replicas[1] <= 2));
    world_drop(w);
}

/* A reassignment plan puts no replicas on a broker that is fenced or whose log directories are cordoned. */
TEST(plan, no_replica_goes_to_a_fenced_or_cordoned_broker)
{
    struct world *w = world_new(4, NULL);

    w->view.brokers[2].fenced = true;
    w->view.brokers[3].dirs[0].cordoned = true;
    for (int i = 0; i < 10; i++)
        ADD(w, 100, 1);
    struct plan plan = plan_balance(&w->arena, &w->view);
    CHECK_EQ(load_of(w, &plan, 2)->replicas, 5);
    CHECK_EQ(load_of(w, &plan, 3)->replicas + load_of(w, &plan, 4)->replicas, 0);
    world_drop(w);
}

/* A drained broker keeps no replica and leads no partition. */
TEST(plan, drain_leaves_nothing_on_the_broker)
{
    struct world *w = world_new(4, "aabb");

    for (int i = 0; i < 12; i++)
        ADD(w, 10, 1 + i % 4, 1 + (i + 2) % 4);
    struct plan plan = plan_drain(&w->arena, &w->view, (struct ids){(int32_t[]){3}, 1});
    CHECK(!plan.why);
    CHECK_EQ(plan.moves.n, 6);
    CHECK_EQ(load_of(w, &plan, 3)->replicas, 0);
    CHECK_EQ(load_of(w, &plan, 4)->replicas, 12); /* the only other broker in that rack */
    world_drop(w);
}

/* If draining a broker is started again while its reassignments are still in progress, the new plan waits for them and doesn't move a
 * replica twice. */
TEST(plan, drain_resumes_moves_in_progress)
{
    struct world *w = world_new(3, NULL);
    struct view_partition *p = ADD(w, 10, 1, 3);

    p->v[0].removing = p->v[1].adding = true;
    struct plan plan = plan_drain(&w->arena, &w->view, (struct ids){(int32_t[]){1}, 1});
    CHECK_EQ(plan.moves.n, 1);
    CHECK_EQ(plan.moves.v[0].n, 1);
    CHECK_EQ(plan.moves.v[0].replicas[0], 3);
    world_drop(w);
}

/* Draining a broker (moving all its replicas away) is refused if there are too few other brokers, or if their disks are too small. */
TEST(plan, impossible_drain_is_refused)
{
    struct world *w = world_new(2, NULL);

    ADD(w, 10, 1, 2);
    CHECK(strstr(plan_drain(&w->arena, &w->view, (struct ids){(int32_t[]){1}, 1}).why,
                 "needs 2 replicas, and only 1 other broker can take one"));
    w->view.n_partitions = 0;
    ADD(w, 600000, 1);
    CHECK(strstr(plan_drain(&w->arena, &w->view, (struct ids){(int32_t[]){1}, 1}).why,
                 "600 KB, and with the other moves, no broker can take it"));
    w->view.brokers[0].fenced = true;
    CHECK(strstr(plan_drain(&w->arena, &w->view, (struct ids){(int32_t[]){1}, 1}).why,
                 "has the only replica in sync of t-0: start it first"));
    world_drop(w);
}

/* Raising the replication factor from 1 to 3 on three brokers gives each broker a replica of every partition and a third of the
 * leaders. */
TEST(plan, higher_replication_factor_spreads_replicas_and_leaders)
{
    struct world *w = world_new(3, NULL);

    for (int i = 0; i < 9; i++)
        ADD(w, 10, 1);
    struct plan plan = plan_replicas(&w->arena, &w->view, 3, NULL, 0);
    CHECK_EQ(plan.moves.n, 9);
    CHECK_EQ(plan.copies, 18);
    for (int i = 1; i <= 3; i++)
        CHECK(load_of(w, &plan, i)->replicas == 9 && load_of(w, &plan, i)->leaders == 3);
    world_drop(w);
}

/* Lowering the replication factor removes out-of-sync replicas first, and keeps the remaining replicas in different racks. */
TEST(plan, lower_replication_factor_keeps_in_sync_replicas_and_racks)
{
    struct world *w = world_new(4, "aabb");
    struct view_partition *p = ADD(w, 10, 1, 2, 3);

    ADD(w, 10, 4, 1, 2);
    p->v[0].in_sync = false;
    struct plan plan = plan_replicas(&w->arena, &w->view, 2, NULL, 0);
    CHECK_EQ(plan.bytes, 0);
    CHECK(!replicas_contain(plan.moves.v[0].replicas, 2, 1));
    CHECK(replicas_contain(plan.moves.v[1].replicas, 2, 4));
    world_drop(w);
}

/* Changing the replication factor affects only the named topics, and only their partitions with a different number of replicas. */
TEST(plan, other_topics_keep_their_replicas)
{
    struct world *w = world_new(3, NULL);
    const char *const u = "u";

    ADD(w, 10, 1);
    ADD(w, 10, 1)->topic = SLICE(u);
    ADD(w, 10, 1, 2)->topic = SLICE(u);
    struct plan plan = plan_replicas(&w->arena, &w->view, 2, &u, 1);
    CHECK_EQ(plan.moves.n, 1);
    CHECK_EQ(plan.moves.v[0].partition, 1);
    CHECK(strstr(plan_replicas(&w->arena, &w->view, 4, &u, 1).why,
                 "needs 4 replicas, and only 3 brokers can take one"));
    world_drop(w);
}

/* The reassignment tool's --generate assigns replicas only to the listed brokers, and puts the replicas of a partition into different
 * racks. */
TEST(plan, generate_spreads_replicas_over_racks)
{
    struct world *w = world_new(6, "aaabbc");
    const int32_t brokers[] = {1, 2, 3, 4, 6};
    const struct slice topic = SLICE("t");

    for (int i = 0; i < 20; i++)
        ADD(w, 10, 5, 1, 2);
    struct assignments out = plan_generate(&w->arena, &w->view, &topic, 1, brokers, 5, true, 7);
    CHECK_EQ(out.n, 20);
    for (int i = 0; i < out.n; i++) {
        int racks[3] = {0};

        for (int k = 0; k < 3; k++) {
            CHECK(out.v[i].replicas[k] != 5);
            racks[out.v[i].replicas[k] <= 3 ? 0 : out.v[i].replicas[k] == 4 ? 1 : 2]++;
        }
        CHECK(racks[0] == 1 && racks[1] == 1 && racks[2] == 1);
    }
    world_drop(w);
}

/* A reassignment file that is parsed and printed again is unchanged. */
TEST(plan, assignment_json_round_trip)
{
    struct world *w = world_new(1, NULL);
    const char *text = "{\"version\":1,\"partitions\":[{\"topic\":\"a\",\"partition\":1,\"replicas\":[3,1],"
                       "\"log_dirs\":[\"any\",\"/d\"]}]}",
               *why;
    struct assignments s;
    struct bytes out;

    bytes_init(&out, w->heap);
    CHECK(assignments_parse(&w->arena, SLICE(text), &s, &why));
    assignments_write_json(&s, &out);
    CHECK(slice_eq(bytes_slice(&out), SLICE(text)));
    world_drop(w);
}

static const struct {
    const char *text, *why;
} BAD[] = {
    {"{", "invalid JSON"},
    {"{\"version\":2,\"partitions\":[]}", "version"},
    {"{\"partitions\":[]}", "empty"},
    {"{\"partitions\":[{\"topic\":\"a\"}]}", "needs a topic and a partition"},
    {"{\"partitions\":[{\"topic\":\"a\",\"partition\":0,\"replicas\":[]}]}", "no \"replicas\""},
    {"{\"partitions\":[{\"topic\":\"a\",\"partition\":0,\"replicas\":[1,1]}]}", "broker 1 twice"},
    {"{\"partitions\":[{\"topic\":\"a\",\"partition\":0,\"replicas\":[-1]}]}", "ids of brokers"},
    {"{\"partitions\":[{\"topic\":\"a\",\"partition\":0,\"replicas\":[1],\"log_dirs\":[]}]}", "0 log_dirs"},
    {"{\"partitions\":[{\"topic\":\"a\",\"partition\":0,\"replicas\":[1]},{\"topic\":\"a\",\"partition\":0,"
     "\"replicas\":[2]}]}",
     "is listed twice"},
};

/* An invalid reassignment file is rejected with a message that says what is wrong. */
TEST_EACH(plan, a_bad_file_is_refused, BAD)
{
    struct world *w = world_new(1, NULL);
    struct assignments s;
    const char *why;

    CHECK(!assignments_parse(&w->arena, SLICE(row->text), &s, &why));
    CHECK(strstr(why, row->why));
    world_drop(w);
}

/* As in Kafka, leader.replication.throttled.replicas lists the source replicas of a move, and
 * follower.replication.throttled.replicas lists the new ones. */
TEST(plan, throttles_list_source_and_target_replicas)
{
    struct world *w = world_new(1, NULL);
    int32_t one[] = {1, 2}, two[] = {3};
    const struct copy v[] = {
        {SLICE("a"), 10, one, two, 2, 1}, {SLICE("b"), 0, one, two, 2, 1}, {SLICE("a"), 2, one, two, 1, 1}};

    CHECK_STR(throttled_replicas_text(&w->arena, v, 3, SLICE("a"), false), "10:1,10:2,2:1");
    CHECK_STR(throttled_replicas_text(&w->arena, v, 3, SLICE("a"), true), "10:3,2:3");
    world_drop(w);
}
