/* The balancer in three simulated nodes. Broker 1 leads the topic t. */
#include "broker/data/replica/follower.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/repair/repair.h"
#include "log/log_internal.h"
#include "metadata/balancing.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { RATE = 100000, BATCH_RECORDS = 100, BATCHES_AT_RATE = 9 };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
    struct msg damage;
};

static int16_t set_for(struct world *w, const char *broker, const char *name, const char *value)
{
    const void *in = WIRE_BUILD(&w->nodes.requests[0], IncrementalAlterConfigs, .type = CONFIG_BROKER,
                                .resource = broker, .name = name, .value = value);
    const struct IncrementalAlterConfigsResponse *out = three_nodes_request(&w->nodes, 0, in);

    return out->responses.v[0].error_code;
}

static void produce(struct world *w, int batches)
{
    for (int i = 0; i < batches; i++)
        three_nodes_produce(&w->nodes, 0, w->topic, 0, BATCH_RECORDS);
}

/* t has 40 seconds' worth of records. Only one node has the low rate. */
static void start(struct world *w, int replicas, int slow_node)
{
    const char *own[N] = {"balancer.mode=auto", "balancer.mode=auto", "balancer.mode=auto"};

    own[slow_node] = "balancer.bytes.per.second=100000";
    three_nodes_init_each(&w->nodes, 1, own);
    w->topic = three_nodes_topic(&w->nodes, 1, replicas, SETTING_MIN_ISR, "2");
    three_nodes_set(&w->nodes, "retention.ms", "-1");
    produce(w, 40 * BATCHES_AT_RATE);
    CHECK_EQ(set_for(w, "", "balancer.interval.ms", "500"), 0);
    CHECK_EQ(set_for(w, "", "balancer.mode", "on"), 0);
}

static const struct image *image_of(const struct world *w)
{
    return control_image(weir_node_control(w->nodes.v[0]));
}

static bool is_moving(void *arg)
{
    const struct world *w = arg;

    return image_partition(image_topic_by_id(image_of(w), w->topic), 0)->n_adding > 0;
}

static bool has_moved(void *arg)
{
    return !is_moving(arg);
}

static void begin_to_empty(struct world *w, const char *brokers)
{
    CHECK_EQ(set_for(w, "", SETTING_BALANCER_LEAVING, brokers), 0);
    CHECK(sim_run(w->nodes.sim, is_moving, w, 5 * NS_PER_S));
}

static const int SLOW_NODES[] = {0, 2};

/* The sender and the receiver each keep the rate. The move ends although producers write twice as much, and they never wait for it. */
TEST_LONG_EACH(balancer, a_busy_partition_is_throttled_and_arrives, SLOW_NODES)
{
    struct world w;
    int seconds = 0;

    start(&w, 2, *row);
    begin_to_empty(&w, "2");
    for (; is_moving(&w) && seconds < 100; seconds++) {
        const int64_t began_ms = io_wall_ms(w.nodes.client);

        produce(&w, 2 * BATCHES_AT_RATE);
        const int64_t took_ms = io_wall_ms(w.nodes.client) - began_ms;
        CHECK(took_ms < 500);
        three_nodes_run(&w.nodes, 1000 - took_ms);
    }
    CHECK(seconds > 28 && seconds < 50);
    three_nodes_drop(&w.nodes);
}

/* The rate doesn't apply to the operator's move. */
TEST(balancer, the_operators_move_is_not_throttled)
{
    struct world w;

    start(&w, 2, 2);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(int32_t[]){1, 3}, 2}), 0);
    CHECK(sim_run(w.nodes.sim, has_moved, &w, 3 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

/* A power cut just after the move of a single replica loses nothing: the copy was synced before the original went. */
TEST(balancer, a_copy_is_on_disk_when_its_move_ends)
{
    struct world w;

    start(&w, 1, 1);
    const int64_t bytes = three_nodes_replica_size(&w.nodes, 0, 0);
    begin_to_empty(&w, "1,2");
    CHECK(sim_run(w.nodes.sim, has_moved, &w, 3 * NS_PER_S));
    weir_node_crash(w.nodes.v[2], SIM_POWER);
    weir_node_start(w.nodes.v[2]);
    three_nodes_run(&w.nodes, 10000);
    CHECK_EQ(three_nodes_replica_size(&w.nodes, 2, 0), bytes);
    three_nodes_drop(&w.nodes);
}

static bool has_copied_all(void *arg)
{
    return three_nodes_replica_size(arg, 2, 0) == three_nodes_replica_size(arg, 0, 0);
}

static void cut_target_from_voters(struct world *w, int64_t ms)
{
    sim_partition_port(w->nodes.sim, 3, N, WEIR_NODE_CONTROL_PORT);
    three_nodes_run(&w->nodes, ms);
    sim_partition_port(w->nodes.sim, 3, N, 0);
    three_nodes_run(&w->nodes, 10000);
}

static struct serving_loop *owner_of_copy(const struct world *w)
{
    return partition_loop(w->nodes.v[2]->node, SLICE("t"), 0);
}

static void unverify_copy(struct msg *msg)
{
    const struct world *w = container_of(msg, struct world, damage);
    struct partitions *ps = owner_of_copy(w)->partitions;
    struct partition *p = partition_find_loaded(ps, &(struct partition_id){.topic_id = w->topic});

    log_raise_doubt(p->log, DOUBT_NO_MANIFEST);
    log_active(p->log)->unscanned = true;
    repair_check(p, false);
}

static void post_unverify(struct loop *loop, void *arg)
{
    struct world *w = arg;

    loop_post(owner_of_copy(w)->loop, &w->damage, unverify_copy);
}

static void restart_target(struct world *w)
{
    sim_partition_port(w->nodes.sim, 2, N, 0);
    three_nodes_stop(&w->nodes, 2);
    weir_node_start(w->nodes.v[2]);
}

/* The copy on broker 3 becomes unverified with its last fetch. It stays so until a restart has it scanned. */
static void prepare_unverified_copy(struct world *w, bool by_operator)
{
    /* After its first batch, the copy waits for all windows. */
    const char *sets[] = {"balancer.interval.ms=500", "balancer.mode=on", "replication.quota.window.num=99"};

    three_nodes_init_with(&w->nodes, 1, sets, 3);
    w->topic = three_nodes_topic(&w->nodes, 1, 2, SETTING_MIN_ISR, "1");
    three_nodes_set(&w->nodes, "retention.ms", "-1");
    produce(w, 3);
    CHECK_EQ(set_for(w, "", "balancer.bytes.per.second", "1"), 0);
    if (!by_operator)
        begin_to_empty(w, "1");
    sim_partition_port(w->nodes.sim, 2, N, WEIR_NODE_PORT);
    three_nodes_run(&w->nodes, 10000);
    produce(w, 1);
    weir_node_crash(w->nodes.v[0], SIM_PROCESS);
    weir_node_start(w->nodes.v[0]);
    three_nodes_run(&w->nodes, 5000);
    three_nodes_dial(&w->nodes);
    if (three_nodes_leader(&w->nodes) == 2)
        cut_target_from_voters(w, 3000);
    CHECK(!has_copied_all(&w->nodes));
    CHECK_EQ(set_for(w, "", "balancer.bytes.per.second", "9223372036854775807"), 0);
    if (by_operator)
        CHECK_EQ(three_nodes_reassign(&w->nodes, 0, (struct ids){(int32_t[]){3, 2}, 2}), 0);
    CHECK(sim_run(w->nodes.sim, has_copied_all, &w->nodes, 20 * NS_PER_S));
    sim_partition_port(w->nodes.sim, 3, N, WEIR_NODE_CONTROL_PORT);
    w->damage = (struct msg){0};
    CHECK(sim_call(w->nodes.sim, w->nodes.v[2]->io, LOOP_NET, post_unverify, w));
}

static const bool BY_OPERATOR[] = {false, true};

/* A copy becomes unverified with its last fetch, and the heartbeat that says so is late. The old replica stays until the copy is confirmed. */
TEST_EACH(balancer, a_late_report_does_not_cost_the_old_replica, BY_OPERATOR)
{
    struct world w;

    prepare_unverified_copy(&w, *row);
    cut_target_from_voters(&w, 300);
    CHECK(is_moving(&w));
    CHECK(ids_has(partition_isr(image_partition(image_topic_by_id(image_of(&w), w.topic), 0)), 3));
    restart_target(&w);
    CHECK(sim_run(w.nodes.sim, has_moved, &w, 60 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

static void damage_copy_and_end_wait(struct msg *msg)
{
    const struct world *w = container_of(msg, struct world, damage);
    struct partitions *ps = owner_of_copy(w)->partitions;
    struct partition *p = partition_find_loaded(ps, &(struct partition_id){.topic_id = w->topic});

    CHECK(p->following.job && !follower_must_flush(p) && follower_must_report(p));
    log_note_damage(p->log, (struct offset_range){0, BATCH_RECORDS});
    CHECK_OK(follower_work_end(ps, p, &(struct follower_work){.kind = WORK_REPORT}));
    CHECK(follower_must_report(p));
}

static void post_damage(struct loop *loop, void *arg)
{
    struct world *w = arg;

    loop_post(owner_of_copy(w)->loop, &w->damage, damage_copy_and_end_wait);
}

/* A copy finds damage while it waits for its report that it is unverified. It then waits for the new report too, and the move still ends. */
TEST(balancer, a_wait_does_not_count_for_a_newer_report)
{
    struct world w = {0};

    prepare_unverified_copy(&w, false);
    three_nodes_run(&w.nodes, 200);
    CHECK(sim_call(w.nodes.sim, w.nodes.v[2]->io, LOOP_NET, post_damage, &w));
    cut_target_from_voters(&w, 100);
    CHECK(is_moving(&w));
    restart_target(&w);
    CHECK(sim_run(w.nodes.sim, has_moved, &w, 60 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

/* A broker stops although its copy waits for a controller that it can't reach. */
TEST(balancer, a_late_report_does_not_hold_up_a_stop)
{
    struct world w;

    prepare_unverified_copy(&w, false);
    three_nodes_stop(&w.nodes, 2);
    CHECK(is_moving(&w));
    three_nodes_drop(&w.nodes);
}

/* A topic with fewer replicas than min.insync.replicas takes writes with acks=all during its throttled move, and they arrive. */
TEST(balancer, a_single_replica_takes_writes_while_it_moves)
{
    struct world w;

    start(&w, 1, 2);
    begin_to_empty(&w, "1,2");
    three_nodes_run(&w.nodes, 10000);
    const struct ProduceResponse *out =
        three_nodes_request(&w.nodes, 0, three_nodes_produce_in(&w.nodes, 0, w.topic, 0, -1, 1));
    CHECK(out->responses.v[0].partition_responses.v[0].error_code == 0 && is_moving(&w));
    const int64_t bytes = three_nodes_replica_size(&w.nodes, 0, 0);
    CHECK(sim_run(w.nodes.sim, has_moved, &w, 60 * NS_PER_S));
    CHECK_EQ(three_nodes_replica_size(&w.nodes, 2, 0), bytes);
    three_nodes_drop(&w.nodes);
}

/* The old replica's space is free at once on a nearly full disk. Otherwise the next rounds would move more and more off it. */
TEST(balancer, a_relieved_disk_shows_its_space_at_once)
{
    enum { OTHER_BYTES = 40 << 20 };
    struct world w;

    start(&w, 2, 1);
    (void)sim_file_put(w.nodes.sim, 2, "/data/other", arena_alloc(&w.nodes.requests[0].arena, OTHER_BYTES),
                       OTHER_BYTES);
    three_nodes_run(&w.nodes, 1000);
    const int64_t used = sim_disk_used(w.nodes.sim, 2), bytes = three_nodes_replica_size(&w.nodes, 1, 0);
    sim_disk_limit(w.nodes.sim, 2, used * 100 / 86);
    three_nodes_run(&w.nodes, 5000);
    CHECK(three_nodes_replica_size(&w.nodes, 1, 0) < 0 && sim_disk_used(w.nodes.sim, 2) < used - bytes / 2);
    three_nodes_drop(&w.nodes);
}

/* Every node shows a move, and the active controller its progress. Its entry gives no node new settings. */
TEST(balancer, a_move_is_shown_and_reconfigures_nothing)
{
    struct world w;

    start(&w, 2, 2);
    begin_to_empty(&w, "2");
    three_nodes_run(&w.nodes, 3000);
    for (int i = 0; i < N; i++) {
        const struct control *c = weir_node_control(w.nodes.v[i]);
        const struct balancer_state s = balancer_state(control_balancer(c), &w.nodes.requests[0].arena);

        CHECK(s.moves.n == 1 && s.moves.v[0].to == 3 && s.moves.v[0].reason == BALANCE_LEAVING);
        CHECK_EQ(s.moves.v[0].copied > RATE && s.bytes_left > RATE, i == three_nodes_leader(&w.nodes));
    }
    const struct config *before = control_config(weir_node_control(w.nodes.v[0]));
    three_nodes_run(&w.nodes, 50000);
    CHECK(!own_moves_text(image_of(&w)).p && control_config(weir_node_control(w.nodes.v[0])) == before);
    three_nodes_drop(&w.nodes);
}

/* A setting is refused if it names no brokers, or if its effect would depend on which controller is active. */
TEST(balancer, senseless_settings_are_refused)
{
    struct world w;

    three_nodes_init(&w.nodes, 1);
    CHECK(set_for(&w, "", SETTING_BALANCER_LEAVING, "4,five") &&
          set_for(&w, "", SETTING_BALANCER_LEAVING, "-1"));
    CHECK(set_for(&w, "1", "balancer.mode", "on") && set_for(&w, "1", SETTING_BALANCER_MOVES, "v1"));
    CHECK_EQ(set_for(&w, "1", "balancer.bytes.per.second", "1"), 0);
    three_nodes_drop(&w.nodes);
}
