/* Tests the share coordinator on three nodes, through the calls that leaders and the group coordinator make. */
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/share/state/share_state_calls.h"
#include "broker/services/share/state/share_states.h"
#include "tests/unit/broker/support/three_nodes_world.h"

enum { BATCHES_MAX = 4 };

struct test_call {
    struct share_state_call c;
    struct serving_loop *from;
    struct msg msg;
    bool done;
    struct share_batch batches[BATCHES_MAX];
};

struct world {
    struct three_nodes nodes;
    struct uuid topic_id;
    struct test_call last;
};

static void on_done(struct share_state_call *c)
{
    struct test_call *t = container_of(c, struct test_call, c);

    CHECK(!t->done);
    t->done = true;
    for (int i = 0; i < c->batches_n && i < BATCHES_MAX; i++)
        t->batches[i] = c->batches[i];
}

static void start_on_loop(struct msg *msg)
{
    struct test_call *t = container_of(msg, struct test_call, msg);

    share_state_call_start(t->from, &t->c);
}

static void cancel_on_loop(struct msg *msg)
{
    share_state_call_cancel(&container_of(msg, struct test_call, msg)->c);
}

static struct serving_loop *first_loop(struct world *w, int node)
{
    return w->nodes.v[node]->node->serving->v[0];
}

static void start(struct world *w, int node, struct test_call *t, struct share_state_call c)
{
    *t = (struct test_call){.c = c, .from = first_loop(w, node)};
    t->c.group_id = c.group_id.p ? c.group_id : SLICE("g");
    t->c.topic_id = w->topic_id;
    t->c.done = on_done;
    loop_post(t->from->loop, &t->msg, start_on_loop);
}

static enum err await(struct world *w, struct test_call *t)
{
    CHECK(sim_run(w->nodes.sim, three_nodes_has_response, &t->done, 40 * NS_PER_S));
    return t->c.err;
}

#define CALL(w, node, kind, ...)                                                                             \
    (start(w, node, &(w)->last, (struct share_state_call){.type = SHARE_STATE_##kind, __VA_ARGS__}),         \
     await(w, &(w)->last))
#define BATCH(first, last, state, count)                                                                     \
    .batches = &(struct share_batch){first, last, DELIVERY_##state, count}, .batches_n = 1

/* The group "g" has a state with the start offset 0, which a leader of epoch 0 has read. */
static void world_init(struct world *w, uint64_t seed)
{
    static const char *const settings[] = {
        "share.coordinator.state.topic.num.partitions=1", "num.serving.threads=1",
        "share.coordinator.snapshot.update.records.per.snapshot=3", "deleted.topic.retention.ms=10000"};

    three_nodes_init_with(&w->nodes, seed, settings, 4);
    three_nodes_create_begin(&w->nodes, 0);
    three_nodes_wait_created(&w->nodes, 0, 5000);
    w->topic_id = image_topic_by_name(first_loop(w, 0)->image, SLICE("t0"))->id;
    CHECK_OK(CALL(w, 0, INITIALIZE));
    CHECK_OK(CALL(w, 1, READ));
}

static int coordinator_node(struct world *w)
{
    return coordinator_partition(first_loop(w, 0)->image, &share_coordinator, SLICE(""))->leader - 1;
}

static const struct log *state_log(struct world *w, int node)
{
    struct serving_loop *loop = first_loop(w, node);
    struct partition_id id = partition_id_of(image_topic_by_name(loop->image, SLICE(SHARE_STATE_TOPIC)), 0);

    return partition_log(partition_find_loaded(loop->partitions, &id));
}

static void restart(struct world *w, int node)
{
    weir_node_start(w->nodes.v[node]);
    CHECK(sim_run(w->nodes.sim, weir_node_ready, w->nodes.v[node], 30 * NS_PER_S));
}

static void isolate(struct world *w, int node, bool on)
{
    for (int other = 0; other < N; other++) {
        sim_partition(w->nodes.sim, node + 1, other + 1, on && other != node);
        sim_partition(w->nodes.sim, other + 1, node + 1, on && other != node);
    }
}

/* A call waits for the next coordinator, which has all confirmed writes and still fences the old leader. */
TEST(share_coordinator, state_survives_the_crash_of_its_coordinator)
{
    struct world w;
    int old;

    world_init(&w, 1);
    CHECK_OK(CALL(&w, 0, READ, .leader_epoch = 1));
    for (int i = 0; i < 9; i++)
        CHECK_OK(CALL(&w, i % N, WRITE, .leader_epoch = 1, .start_offset = i,
                      BATCH(20 + i, 20 + i, ACKNOWLEDGED, 1)));
    old = coordinator_node(&w);
    weir_node_crash(w.nodes.v[old], SIM_POWER);
    CHECK_EQ(CALL(&w, (old + 1) % N, WRITE), E_FENCED_LEADER_EPOCH);
    CHECK_OK(CALL(&w, (old + 1) % N, READ, .leader_epoch = 1));
    CHECK(w.last.c.start_offset == 8 && w.last.c.batches_n == 1);
    CHECK(w.last.batches[0].first_offset == 20 && w.last.batches[0].last_offset == 28);
    restart(&w, old);
    three_nodes_drop(&w.nodes);
}

/* A coordinator that is cut off confirms nothing, not even a read or a write that changes nothing. */
TEST(share_coordinator, isolated_coordinator_confirms_nothing)
{
    struct world w;
    int old;

    world_init(&w, 2);
    old = coordinator_node(&w);
    isolate(&w, old, true);
    CHECK_EQ(CALL(&w, old, WRITE, .start_offset = -1, .timeout_ms = 100), E_COORDINATOR_NOT_AVAILABLE);
    CHECK_EQ(CALL(&w, old, READ, .timeout_ms = 100), E_COORDINATOR_NOT_AVAILABLE);
    CHECK_OK(CALL(&w, (old + 1) % N, READ, .leader_epoch = 1));
    isolate(&w, old, false);
    CHECK_EQ(CALL(&w, old, WRITE, .start_offset = -1), E_FENCED_LEADER_EPOCH);
    three_nodes_drop(&w.nodes);
}

/* A write or an initialization that arrives late revives no record, and doesn't move the start offset back. */
TEST(share_coordinator, late_requests_undo_nothing)
{
    struct world w;

    world_init(&w, 3);
    CHECK_OK(
        CALL(&w, 0, WRITE, .start_offset = 5, .delivery_complete_count = 3, BATCH(7, 9, ACKNOWLEDGED, 1)));
    CHECK_OK(CALL(&w, 0, WRITE, .start_offset = 2, .delivery_complete_count = 4, BATCH(2, 9, AVAILABLE, 2)));
    CHECK_OK(CALL(&w, 0, INITIALIZE));
    CHECK_OK(CALL(&w, 0, SUMMARY));
    CHECK(w.last.c.start_offset == 5 && w.last.c.delivery_complete_count == 3);
    CHECK_OK(CALL(&w, 0, READ));
    CHECK(w.last.c.batches_n == 2 && w.last.batches[0].first_offset == 5 &&
          w.last.batches[1].first_offset == 7);
    CHECK_EQ(w.last.batches[1].delivery_state, DELIVERY_ACKNOWLEDGED);
    three_nodes_drop(&w.nodes);
}

/* A leader can't write what it knew of a deleted group into a new group of that name, even if their state epochs are equal. */
TEST(share_coordinator, recreated_state_must_be_read_before_it_is_written)
{
    struct world w;

    world_init(&w, 4);
    CHECK_OK(CALL(&w, 0, DELETE));
    CHECK_EQ(CALL(&w, 0, WRITE, .start_offset = 9), E_INVALID_REQUEST);
    CHECK_OK(CALL(&w, 0, INITIALIZE));
    CHECK_EQ(CALL(&w, 0, WRITE, .start_offset = 9), E_FENCED_STATE_EPOCH);
    three_nodes_drop(&w.nodes);
}

/* The log is pruned on all replicas and then stays quiet. A group that was idle all the time keeps its state. */
TEST(share_coordinator, pruning_keeps_idle_groups)
{
    struct world w;
    int64_t end;
    int old;

    world_init(&w, 5);
    old = coordinator_node(&w);
    CHECK_OK(CALL(&w, 0, INITIALIZE, .group_id = SLICE("idle"), .start_offset = 42));
    for (int i = 0; i < 10; i++)
        CHECK_OK(CALL(&w, 0, WRITE, .start_offset = i));
    end = log_end(state_log(&w, old));
    three_nodes_run(&w.nodes, SHARE_PRUNE_INTERVAL_MS + 5000);
    CHECK_EQ(log_start(state_log(&w, old)), 0);
    three_nodes_run(&w.nodes, SHARE_PRUNE_INTERVAL_MS + 5000); /* an idle partition is fetched every 7.5 s */
    for (int i = 0; i < N; i++)
        CHECK(log_start(state_log(&w, i)) == end && log_end(state_log(&w, i)) == end + 2);
    weir_node_crash(w.nodes.v[old], SIM_PROCESS);
    CHECK_OK(CALL(&w, (old + 1) % N, SUMMARY, .group_id = SLICE("idle")));
    CHECK_EQ(w.last.c.start_offset, 42);
    restart(&w, old);
    three_nodes_drop(&w.nodes);
}

/* While a deleted topic can be undeleted, only the summary of its state can be read. Then the state gets a tombstone, and all calls for it
 * fail at once. */
TEST(share_coordinator, deleted_topic_is_forgotten)
{
    struct world w;
    int64_t end;

    world_init(&w, 6);
    end = log_end(state_log(&w, coordinator_node(&w)));
    three_nodes_delete_topic(&w.nodes, 0, 0);
    three_nodes_run(&w.nodes, 500);
    CHECK_OK(CALL(&w, 0, SUMMARY));
    CHECK_EQ(w.last.c.start_offset, 0);
    CHECK_EQ(CALL(&w, 0, READ, .timeout_ms = 100), E_UNKNOWN_TOPIC_OR_PARTITION);
    three_nodes_run(&w.nodes, 30000);
    CHECK_EQ(log_end(state_log(&w, coordinator_node(&w))), end + 1);
    CHECK_EQ(CALL(&w, 0, SUMMARY, .timeout_ms = 100), E_UNKNOWN_TOPIC_OR_PARTITION);
    three_nodes_drop(&w.nodes);
}

/* More calls than may be in flight at once all get their own results. */
TEST(share_coordinator, many_calls_get_their_own_results)
{
    enum { CALLS = 12000 };
    static struct test_call calls[CALLS];
    struct world w;

    world_init(&w, 7);
    for (int i = 0; i < CALLS; i++)
        start(&w, (coordinator_node(&w) + 1) % N, &calls[i],
              (struct share_state_call){
                  .type = SHARE_STATE_SUMMARY, .group_id = SLICE(i % 2 ? "h" : "g"), .partition = i % 3});
    for (int i = 0; i < CALLS; i++) {
        CHECK_EQ(calls[i].done ? calls[i].c.err : await(&w, &calls[i]),
                 i % 3 ? E_UNKNOWN_TOPIC_OR_PARTITION : E_OK);
        CHECK(calls[i].c.err || calls[i].c.start_offset == -(i % 2));
    }
    three_nodes_drop(&w.nodes);
}

/* The largest state that a leader may have travels to another broker and back. */
TEST(share_coordinator, largest_state_is_written_and_read)
{
    static struct share_batch batches[SHARE_BATCHES_MAX];
    struct world w;
    int from;

    world_init(&w, 8);
    from = (coordinator_node(&w) + 1) % N;
    for (int64_t i = 0; i < SHARE_BATCHES_MAX; i++)
        batches[i] = (struct share_batch){2 * i, 2 * i, DELIVERY_AVAILABLE, 1};
    CHECK_OK(CALL(&w, from, WRITE, .batches = batches, .batches_n = SHARE_BATCHES_MAX));
    CHECK_OK(CALL(&w, from, WRITE));
    CHECK_OK(CALL(&w, from, READ)); /* its record is a snapshot */
    CHECK_EQ(w.last.c.batches_n, SHARE_BATCHES_MAX);
    three_nodes_drop(&w.nodes);
}

/* A broker that stops fails the calls that wait, and frees everything. A cancelled call never completes. */
TEST(share_coordinator, calls_end_with_their_broker)
{
    const struct share_state_call write = {.type = SHARE_STATE_WRITE, .timeout_ms = INT32_MAX};
    struct test_call waiting, cancelled;
    struct world w;
    int from;

    world_init(&w, 9);
    from = (coordinator_node(&w) + 1) % N;
    isolate(&w, from, true);
    start(&w, from, &waiting, write);
    start(&w, from, &cancelled, write);
    three_nodes_run(&w.nodes, 10);
    loop_post(cancelled.from->loop, &cancelled.msg, cancel_on_loop);
    weir_node_stop(w.nodes.v[from]);
    CHECK(sim_run(w.nodes.sim, weir_node_over, w.nodes.v[from], 60 * NS_PER_S));
    CHECK(waiting.done && waiting.c.err == E_COORDINATOR_NOT_AVAILABLE && !cancelled.done);
    isolate(&w, from, false);
    restart(&w, from);
    three_nodes_drop(&w.nodes);
}

/* A user's call overtakes the backlog of another user. */
TEST(share_coordinator, users_take_turns)
{
    enum { FLOOD = 8000 };
    static struct test_call flood[FLOOD];
    struct world w;

    world_init(&w, 1);
    for (int i = 0; i < FLOOD; i++)
        start(&w, 0, &flood[i], (struct share_state_call){.type = SHARE_STATE_READ, .user = 1});
    CHECK_OK(CALL(&w, 0, READ, .user = 2));
    CHECK(!flood[FLOOD / 2].done);
    for (int i = 0; i < FLOOD; i++)
        CHECK_OK(await(&w, &flood[i]));
    three_nodes_drop(&w.nodes);
}
