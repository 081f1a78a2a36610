/* The markers of several users, from a sender of the test's own on node 0, which also leads the topic t. */
#include "base/call.h"
#include "broker/services/transaction/marker_sender.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { FLOOD = 6000 };

struct world {
    struct three_nodes nodes;
    struct serving_loop *owner;
    struct marker_sender *sender;
    struct msg msg;
    bool has_stopped;
    int n_written;
    int32_t last_partition; /* of the last ending; all others have partition 0 */
    struct test_ending {
        struct ending ending;
        struct world *world;
        int place;
    } endings[FLOOD + 1]; /* the last one is another user's */
};

static void on_written(struct ending *e)
{
    struct test_ending *t = container_of(e, struct test_ending, ending);

    t->place = t->world->n_written++;
    ending_drop(e);
}

static void begin_endings(struct msg *msg)
{
    struct world *w = container_of(msg, struct world, msg);
    const struct transaction_topic topic = {SLICE("t"), &(int32_t){0}, 1};
    const struct transaction_topic last = {SLICE("t"), &w->last_partition, 1};

    w->sender = marker_sender_new(w->owner, on_written);
    for (int i = 0; i <= FLOOD; i++) {
        const struct transaction_end end = {.owner = i < FLOOD ? SLICE("eve") : SLICE("bob"),
                                            .producer_id = i,
                                            .commit = true,
                                            .topics = i < FLOOD ? &topic : &last,
                                            .topics_n = 1};

        w->endings[i].world = w;
        ending_init(&w->endings[i].ending, w->owner->node->heap, &end, 0);
        ending_begin(w->sender, &w->endings[i].ending);
    }
}

static void on_sender_stopped(struct msg *msg)
{
    struct world *w = container_of(msg, struct world, msg);

    marker_sender_drop(w->sender);
    w->has_stopped = true;
}

static void stop_sender(struct msg *msg)
{
    struct world *w = container_of(msg, struct world, msg);

    marker_sender_stop(w->sender, call_begin(w->owner->loop, msg, on_sender_stopped));
}

static void world_init(struct world *w)
{
    struct uuid t;

    three_nodes_init(&w->nodes, 1);
    t = three_nodes_topic(&w->nodes, 2, N, "min.insync.replicas", "3");
    three_nodes_run(&w->nodes, 500);
    three_nodes_produce(&w->nodes, 0, t, 0, 1); /* or the first markers would wait for its files */
    w->owner = w->nodes.v[0]->node->serving->v[0];
}

static bool are_all_written(void *arg)
{
    return ((struct world *)arg)->n_written == FLOOD + 1;
}

static void finish_and_drop(struct world *w)
{
    CHECK(sim_run(w->nodes.sim, are_all_written, w, 30 * NS_PER_S));
    loop_post(w->owner->loop, &w->msg, stop_sender);
    CHECK(sim_run(w->nodes.sim, three_nodes_has_response, &w->has_stopped, NS_PER_S));
    three_nodes_drop(&w->nodes);
}

/* A user's marker overtakes the backlog of another user, even in the same partition. */
TEST(marker_sender, users_take_turns)
{
    static struct world w;

    world_init(&w);
    loop_post(w.owner->loop, &w.msg, begin_endings);
    finish_and_drop(&w);
    CHECK(w.endings[FLOOD].place < FLOOD / 3);
}

struct memory_limit {
    const struct heap *heap;
    size_t bytes;
};

static bool is_exceeded(void *arg)
{
    const struct memory_limit *limit = arg;

    return heap_used(limit->heap) > limit->bytes;
}

/* Markers that wait for min.insync.replicas cause no large requests, and are written when the replica is back. */
TEST(marker_sender, waiting_markers_are_not_all_retried)
{
    static struct world w;
    struct memory_limit limit;

    world_init(&w);
    sim_pause(w.nodes.sim, N, true);
    loop_post(w.owner->loop, &w.msg, begin_endings);
    three_nodes_run(&w.nodes, 15000);
    limit = (struct memory_limit){w.owner->node->heap, heap_used(w.owner->node->heap) + (200 << 10)};
    CHECK(!sim_run(w.nodes.sim, is_exceeded, &limit, 10 * NS_PER_S));
    CHECK_EQ(w.n_written, 0);
    sim_pause(w.nodes.sim, N, false);
    finish_and_drop(&w);
}

/* Markers that wait for a follower don't hold up another user's marker to the same broker. */
TEST(marker_sender, a_slow_partition_delays_only_its_user)
{
    static struct world w = {.last_partition = 1};

    world_init(&w);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 1, (struct ids){&(int32_t){1}, 1}), 0);
    three_nodes_wait_reassigned(&w.nodes, 1);
    w.owner = w.nodes.v[1]->node->serving->v[0];
    sim_pause(w.nodes.sim, N, true);
    loop_post(w.owner->loop, &w.msg, begin_endings);
    three_nodes_run(&w.nodes, 300);
    CHECK_EQ(w.n_written, 1);
    sim_pause(w.nodes.sim, N, false);
    finish_and_drop(&w);
}
