/* Tests on whole nodes that a leader which may have been replaced acknowledges no record with acks=1 alone. */
#include "base/trace.h"
#include "broker/control/controller/controller_tasks.h"
#include "metadata/broker_health.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { LEADER = 0, LEADER_ID = LEADER + 1, PAUSE_MS = 3000, PROMPT_MS = 50 };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
};

/* The leader's node is the active controller or not, as `controls` says. The two get their lease in different ways. */
static void begin(struct world *w, bool controls)
{
    const char *const as_by_default[] = {"broker.session.timeout.ms=1200"};

    for (uint64_t seed = 1;; seed++) {
        three_nodes_init_with(&w->nodes, seed, as_by_default, 1);
        if ((three_nodes_leader(&w->nodes) == LEADER) == controls)
            break;
        three_nodes_drop(&w->nodes);
    }
    w->topic = three_nodes_topic(&w->nodes, 1, N, "min.insync.replicas", "2");
    three_nodes_run(&w->nodes, 1000);
    three_nodes_produce(&w->nodes, LEADER, w->topic, 0, 1);
}

static void send_record(struct world *w)
{
    three_nodes_send(&w->nodes, LEADER, three_nodes_produce_in(&w->nodes, LEADER, w->topic, 0, 1, 1));
}

static bool responds_within(struct world *w, int64_t ms)
{
    return sim_run(w->nodes.sim, three_nodes_has_response, &w->nodes.responded[LEADER], ms * NS_PER_MS);
}

static void check_response(struct world *w, int64_t ms, enum err expected)
{
    CHECK(responds_within(w, ms));
    CHECK_EQ(three_nodes_produce_error(&w->nodes, LEADER), expected);
}

static void pause_with_a_waiting_record(struct world *w)
{
    sim_pause(w->nodes.sim, LEADER_ID, true);
    send_record(w);
    three_nodes_run(&w->nodes, PAUSE_MS);
}

static void cut_off_from_other_nodes(struct world *w, bool is_cut)
{
    for (int other = LEADER_ID + 1; other <= N; other++) {
        sim_partition(w->nodes.sim, LEADER_ID, other, is_cut);
        sim_partition(w->nodes.sim, other, LEADER_ID, is_cut);
    }
}

static const bool CONTROLS[] = {false, true};

/* A leader that was replaced during a pause refuses the record that has waited in its socket. */
TEST_EACH(lease, a_paused_leader_refuses_what_has_waited, CONTROLS)
{
    struct world w;

    begin(&w, *row);
    pause_with_a_waiting_record(&w);
    sim_pause(w.nodes.sim, LEADER_ID, false);
    check_response(&w, 2000, E_NOT_LEADER_OR_FOLLOWER);
    three_nodes_drop(&w.nodes);
}

/* The same holds after the leader's network was down, however long that has lasted. */
TEST_EACH(lease, a_leader_without_a_network_refuses_what_has_waited, CONTROLS)
{
    struct world w;

    begin(&w, *row);
    cut_off_from_other_nodes(&w, true);
    three_nodes_run(&w.nodes, 2 * LEASE_PATIENCE_MS);
    send_record(&w); /* the client's connection is the first to work again */
    three_nodes_run(&w.nodes, 100);
    cut_off_from_other_nodes(&w, false);
    check_response(&w, LEASE_PATIENCE_MS, E_NOT_LEADER_OR_FOLLOWER);
    three_nodes_drop(&w.nodes);
}

/* With a slow disk, a replaced leader may need long to learn of its successor. It doesn't go on alone while the controller answers,
 * whether the controller refuses the lease or grants a lease that needs newer metadata. */
static const bool GRANTS[] = {false, true};

TEST_EACH(lease, a_broker_that_the_controller_answers_stays_patient, GRANTS)
{
    struct lease lease;

    lease_init(&lease);
    lease_renew(&lease, &(struct lease_grant){.asked_ms = 0, .length_ms = 1200, .metadata_offset = 10}, 1);
    for (int64_t ms = PAUSE_MS; ms < PAUSE_MS + 2 * LEASE_PATIENCE_MS; ms += 200) {
        CHECK(!lease_holds(&lease, 10, ms));
        CHECK(!lease_tick(&lease, ms));
        if (*row)
            lease_renew(&lease,
                        &(struct lease_grant){.asked_ms = ms, .length_ms = 1200, .metadata_offset = 20}, ms);
        else
            lease_refuse(&lease);
    }
}

/* A leader whose metadata lags may have been replaced by plan, so it waits for its followers. */
TEST(lease, a_lease_needs_metadata_that_is_a_second_old_at_most)
{
    struct lease lease;

    lease_init(&lease);
    lease_renew(&lease, &(struct lease_grant){.asked_ms = 0, .length_ms = 1200, .metadata_offset = 10}, 1);
    for (int64_t ms = 200; ms <= 1200; ms += 200) {
        CHECK(lease_holds(&lease, 10, ms));
        lease_renew(&lease, &(struct lease_grant){.asked_ms = ms, .length_ms = 1200, .metadata_offset = 11},
                    ms);
    }
    CHECK(!lease_holds(&lease, 10, 1200));
    CHECK(lease_holds(&lease, 11, 1200));
}

/* While the controller answers, acks=1 doesn't wait for the followers. */
TEST_EACH(lease, a_confirmed_leader_acknowledges_alone, CONTROLS)
{
    struct world w;

    begin(&w, *row);
    three_nodes_run(&w.nodes, 10000);
    sim_partition_port(w.nodes.sim, LEADER_ID, N, WEIR_NODE_PORT);
    for (int i = 0; i < 20; i++) {
        send_record(&w);
        check_response(&w, PROMPT_MS, E_OK);
        three_nodes_run(&w.nodes, 100);
    }
    three_nodes_drop(&w.nodes);
}

/* If nobody has replaced the leader, a heartbeat ends the wait, even though no follower fetches. */
TEST_EACH(lease, a_heartbeat_confirms_the_leader, CONTROLS)
{
    struct world w;

    begin(&w, *row);
    sim_partition_port(w.nodes.sim, LEADER_ID, N, WEIR_NODE_PORT);
    for (int id = LEADER_ID + 1; id <= N; id++)
        sim_pause(w.nodes.sim, id, true);
    three_nodes_run(&w.nodes, 1500);
    send_record(&w);
    CHECK(!responds_within(&w, 100));
    for (int id = LEADER_ID + 1; id <= N; id++)
        sim_pause(w.nodes.sim, id, false);
    check_response(&w, 1500, E_OK);
    three_nodes_drop(&w.nodes);
}

/* Without any controller, the followers confirm the leader, so acks=1 is no slower than acks=all. */
TEST(lease, the_followers_confirm_the_leader)
{
    struct world w;

    begin(&w, false);
    sim_partition(w.nodes.sim, 2, 3, true);
    sim_partition(w.nodes.sim, 3, 2, true);
    sim_partition_port(w.nodes.sim, LEADER_ID, N, WEIR_NODE_CONTROL_PORT);
    three_nodes_run(&w.nodes, PAUSE_MS);
    send_record(&w);
    check_response(&w, PROMPT_MS, E_OK);
    three_nodes_drop(&w.nodes);
}

/* A leader that was replaced, and whose hanging disk keeps it from learning that, can't confirm a record. The producer's request then times out. */
TEST(lease, the_wait_for_a_lease_ends_with_the_request_timeout)
{
    enum { TIMEOUT_MS = 15000 };
    struct world w;

    begin(&w, false);
    three_nodes_run(&w.nodes, 1000);
    sim_disk_hang(w.nodes.sim, LEADER_ID, "/meta", true);
    CHECK_EQ(three_nodes_reassign_at(&w.nodes, LEADER + 1, 0, (struct ids){(int32_t[]){2, 3}, 2}), 0);
    three_nodes_run(&w.nodes, 5000);
    struct ProduceRequest *in = three_nodes_produce_in(&w.nodes, LEADER, w.topic, 0, 1, 1);

    in->timeout_ms = TIMEOUT_MS;
    three_nodes_send(&w.nodes, LEADER, in);
    CHECK(!responds_within(&w, TIMEOUT_MS - 100));
    check_response(&w, 200, E_REQUEST_TIMED_OUT);
    sim_disk_hang(w.nodes.sim, LEADER_ID, NULL, false);
    three_nodes_drop(&w.nodes);
}

static bool is_leader_blamed(void *arg)
{
    struct world *w = arg;
    struct control *active = w->nodes.v[three_nodes_leader(&w->nodes)]->node->control;

    return health_is_blamed(controller_tasks_health(control_tasks(active)), LEADER_ID);
}

/* A leader that the controller is about to replace as cut off gets no lease, however long slow disks delay that change. */
TEST(lease, a_leader_that_seems_cut_off_acknowledges_nothing_alone)
{
    const struct sim_range slow_syncs = {1500 * NS_PER_MS, 1500 * NS_PER_MS};
    struct world w;

    begin(&w, false);
    for (int id = 1; id <= N; id++)
        sim_disk_speed(w.nodes.sim, id, &slow_syncs);
    sim_partition_port(w.nodes.sim, LEADER_ID, N, WEIR_NODE_PORT);
    CHECK(sim_run(w.nodes.sim, is_leader_blamed, &w, 10 * NS_PER_S));
    three_nodes_run(&w.nodes, 1300);
    send_record(&w);
    CHECK(!responds_within(&w, 1000));
    for (int id = 1; id <= N; id++)
        sim_disk_speed(w.nodes.sim, id, &(struct sim_range){0});
    CHECK(responds_within(&w, 30000));
    three_nodes_drop(&w.nodes);
}

/* Sends one batch after the other for that long, or until the leader has refused one. Raises *end to the end of those that it has
 * acknowledged. */
static void produce_for(struct world *w, int64_t ms, int64_t *end)
{
    enum { RECORDS = 100, EVERY_MS = 10 };

    for (int64_t passed = 0; passed < ms; passed += EVERY_MS) {
        if (w->nodes.responded[LEADER]) {
            const struct ProduceResponse *out = w->nodes.requests[LEADER].out;

            if (three_nodes_produce_error(&w->nodes, LEADER) != E_OK)
                break;
            *end = out->responses.v->partition_responses.v->base_offset + RECORDS;
            three_nodes_send(&w->nodes, LEADER,
                             three_nodes_produce_in(&w->nodes, LEADER, w->topic, 0, 1, RECORDS));
        }
        three_nodes_run(&w->nodes, EVERY_MS);
    }
}

static const struct {
    int64_t ms;
    bool of_all_calls; /* also of writes into the page cache, which block the serving loop */
} DISK_STALLS[] = {{4000, false}, {8000, false}, {3700, true}, {4500, true}};

/* A leader whose only disk stalls is replaced without a handover, and learns of that late. Its successor has all that it has acknowledged. */
TEST_EACH(lease, a_leader_whose_disk_stalls_loses_no_record, DISK_STALLS)
{
    struct world w;
    int64_t acknowledged_end = 0;

    begin(&w, false);
    produce_for(&w, 1000, &acknowledged_end);
    sim_disk_hang(w.nodes.sim, LEADER_ID, "/", row->of_all_calls);
    produce_for(&w, row->ms, &acknowledged_end);
    sim_disk_hang(w.nodes.sim, LEADER_ID, NULL, false);
    produce_for(&w, 4000, &acknowledged_end);
    CHECK(responds_within(&w, 1000));
    const struct image *image = control_image(weir_node_control(w.nodes.v[LEADER + 1]));
    const int successor = image_partition(image_topic_by_id(image, w.topic), 0)->leader - 1;

    CHECK(successor != LEADER);
    three_nodes_produce(&w.nodes, successor, w.topic, 0, 1);
    const struct ProduceResponse *out = w.nodes.requests[successor].out;

    CHECK(out->responses.v->partition_responses.v->base_offset >= acknowledged_end);
    three_nodes_drop(&w.nodes);
}

/* The controller fences a broker at once if it reports no state, although its lease still runs. */
TEST(lease, a_refusal_ends_a_running_lease)
{
    struct lease lease;

    lease_init(&lease);
    lease_renew(&lease, &(struct lease_grant){.asked_ms = 0, .length_ms = 1200, .metadata_offset = 10}, 1);
    lease_refuse(&lease);
    CHECK(!lease_holds(&lease, 10, 200));
}

static void lose_the_other_nodes(struct world *w)
{
    for (int i = LEADER + 1; i < N; i++)
        weir_node_crash(w->nodes.v[i], SIM_POWER);
    three_nodes_run(&w->nodes, PAUSE_MS);
}

static void restart_the_other_nodes_and_end(struct world *w)
{
    for (int i = LEADER + 1; i < N; i++)
        weir_node_start(w->nodes.v[i]);
    three_nodes_run(&w->nodes, PAUSE_MS);
    three_nodes_drop(&w->nodes);
}

/* A broker that has lost both the quorum and its followers goes on after five seconds, as in Kafka, and logs that once. */
TEST_EACH(lease, a_lone_broker_goes_on_after_five_seconds, CONTROLS)
{
    struct world w;

    begin(&w, *row);
    lose_the_other_nodes(&w);
    send_record(&w);
    CHECK(!responds_within(&w, LEASE_PATIENCE_MS - 300));
    check_response(&w, 600, E_OK);
    three_nodes_run(&w.nodes, 60000);
    send_record(&w);
    check_response(&w, PROMPT_MS, E_OK);
    CHECK_EQ(three_nodes_log_count(&w.nodes, LEADER, TR_lease_not_renewed), 1);
    restart_the_other_nodes_and_end(&w);
}

/* The quorum may have returned during a pause, so a broker that went on alone waits again afterwards. */
TEST(lease, a_lone_broker_waits_again_after_a_pause)
{
    struct world w;

    begin(&w, false);
    lose_the_other_nodes(&w);
    send_record(&w);
    check_response(&w, LEASE_PATIENCE_MS + 300, E_OK);
    pause_with_a_waiting_record(&w);
    sim_pause(w.nodes.sim, LEADER_ID, false);
    CHECK(!responds_within(&w, LEASE_PATIENCE_MS - 300));
    check_response(&w, 600, E_OK);
    restart_the_other_nodes_and_end(&w);
}

/* A broker that was fenced and unfenced gets a lease again. That lease doesn't count before the broker knows its successors. */
TEST(lease, a_new_lease_needs_the_controllers_metadata)
{
    struct lease lease;

    lease_init(&lease);
    lease_renew(&lease, &(struct lease_grant){.asked_ms = 0, .length_ms = 1200, .metadata_offset = 10}, 1);
    lease_renew(&lease, &(struct lease_grant){.asked_ms = 200, .length_ms = 1200, .metadata_offset = 20},
                201);
    CHECK(lease_holds(&lease, 10, 1399));
    CHECK(!lease_holds(&lease, 20, 1400));
    lease_renew(&lease, &(struct lease_grant){.asked_ms = 400, .length_ms = 1200, .metadata_offset = 20},
                4000);
    CHECK(!lease_holds(&lease, 20, 4000));
    lease_renew(&lease, &(struct lease_grant){.asked_ms = 4000, .length_ms = 1200, .metadata_offset = 30},
                4001);
    CHECK(!lease_holds(&lease, 29, 4002));
    CHECK(lease_holds(&lease, 30, 4002));
}
