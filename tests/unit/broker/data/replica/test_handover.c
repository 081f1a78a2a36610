/* Tests on whole nodes that a planned change of leader loses no record, and fails no record that is stored. */
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/ElectLeaders.h"
#include "tests/sim/bottlenecks.h"
#include "tests/sim/clients/produce_request.h"
#include "tests/unit/broker/support/replicated_topic.h"

/* The nodes' indexes. The client's connection PRODUCER leads to the old leader, because the one with that node's index is
 * busy with the operator's requests. The third node has no replica. */
enum { OLD = 0, NEW = 1, PRODUCER = 2, OLD_ID = OLD + 1, NEW_ID = NEW + 1 };
enum { ACKS_ALL = -1, LAG_MS = 300 };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
};

static void dial_old_leader(struct loop *loop, void *arg)
{
    const struct addr to = sim_addr(OLD_ID, WEIR_NODE_PORT);

    wire_dial(arg, &to);
}

/* The old leader leads, and the new one is the preferred leader. */
static void begin(struct world *w)
{
    static const int32_t preferred_first[] = {NEW_ID, OLD_ID};

    three_nodes_init(&w->nodes, 1);
    w->topic = three_nodes_topic(&w->nodes, 1, 2, "min.insync.replicas", "1");
    CHECK_EQ(three_nodes_reassign(&w->nodes, 0, (struct ids){preferred_first, 2}), 0);
    sim_reset(w->nodes.sim, CLIENT, PRODUCER + 1);
    three_nodes_run(&w->nodes, 100);
    CHECK(sim_call(w->nodes.sim, w->nodes.client, LOOP_NET, dial_old_leader, &w->nodes.wires[PRODUCER]));
    three_nodes_run(&w->nodes, 1000);
    three_nodes_produce(&w->nodes, OLD, w->topic, 0, 1);
    three_nodes_run(&w->nodes, 1000);
}

static const int32_t THREE_REPLICAS[] = {NEW_ID, OLD_ID, N};

static void begin_with_three_replicas(struct world *w)
{
    begin(w);
    CHECK_EQ(three_nodes_reassign(&w->nodes, 0, (struct ids){THREE_REPLICAS, 3}), 0);
    three_nodes_run(&w->nodes, 2000);
}

static void end(struct world *w)
{
    sim_heal(w->nodes.sim);
    if (weir_node_over(w->nodes.v[OLD]))
        weir_node_start(w->nodes.v[OLD]);
    three_nodes_run(&w->nodes, 3000);
    three_nodes_drop(&w->nodes);
}

static void hold_replication(struct world *w, bool is_held)
{
    sim_partition_port(w->nodes.sim, OLD_ID, NEW_ID, is_held ? WEIR_NODE_PORT : 0);
}

static void send_record(struct world *w, int connection, int16_t acks)
{
    struct ProduceRequest *in = three_nodes_produce_in(&w->nodes, connection, w->topic, 0, acks, 1);

    in->timeout_ms = 30000;
    three_nodes_send(&w->nodes, connection, in);
}

static void check_response(struct world *w, int connection, int64_t ms, enum err expected)
{
    CHECK(sim_run(w->nodes.sim, three_nodes_has_response, &w->nodes.responded[connection], ms * NS_PER_MS));
    CHECK_EQ(three_nodes_produce_error(&w->nodes, connection), expected);
}

/* Checks that the new leader acknowledges the last record in time, at that offset. */
static void check_next_offset(struct world *w, int64_t ms, int64_t offset)
{
    const struct ProduceResponse *out;

    check_response(w, NEW, ms, E_OK);
    out = w->nodes.requests[NEW].out;
    CHECK_EQ(out->responses.v->partition_responses.v->base_offset, offset);
}

/* Leaves two records on the old leader alone. The first may be on its way to the follower, in the response to a fetch. */
static void write_ahead_of_follower(struct world *w, int16_t acks)
{
    hold_replication(w, true);
    three_nodes_produce(&w->nodes, OLD, w->topic, 0, 1);
    three_nodes_run(&w->nodes, 10);
    send_record(w, PRODUCER, acks);
    three_nodes_run(&w->nodes, 10);
}

static void elect_preferred_leader_at(struct world *w, int node)
{
    const struct ElectLeadersResponse *out = three_nodes_request(
        &w->nodes, node, WIRE_BUILD(&w->nodes.requests[node], ElectLeaders, .topic = NULL));

    CHECK_EQ(out->replica_election_results.v->partition_result.v->error_code, 0);
}

static void elect_preferred_leader(struct world *w)
{
    elect_preferred_leader_at(w, NEW);
}

static void reassign_old_leader_away(struct world *w)
{
    CHECK_EQ(three_nodes_reassign(&w->nodes, 0, (struct ids){&(int32_t){NEW_ID}, 1}), 0);
}

static void stop_old_leader(struct world *w)
{
    weir_node_stop(w->nodes.v[OLD]);
}

static const struct planned_change {
    void (*begin)(struct world *w);
    int16_t acks;
} CHANGES[] = {{elect_preferred_leader, 1},   {elect_preferred_leader, ACKS_ALL},
               {reassign_old_leader_away, 1}, {reassign_old_leader_away, ACKS_ALL},
               {stop_old_leader, 1},          {stop_old_leader, ACKS_ALL}};

/* A follower that is a moment behind gets all records before it leads, and their producer gets a success. */
TEST_EACH(handover, the_new_leader_has_every_record, CHANGES)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, row->acks);
    row->begin(&w);
    three_nodes_run(&w.nodes, LAG_MS);
    hold_replication(&w, false);
    check_response(&w, PRODUCER, 500, E_OK);
    three_nodes_run(&w.nodes, 100);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 3);
    end(&w);
}

/* A follower that doesn't catch up delays the change of leader by three seconds at most. */
TEST_EACH(handover, the_wait_is_bounded, CHANGES)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, row->acks);
    row->begin(&w);
    three_nodes_run(&w.nodes, 3050);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 1);
    check_response(&w, PRODUCER, 0, row->acks == 1 ? E_OK : E_NOT_LEADER_OR_FOLLOWER);
    end(&w);
}

/* During the handover, the old leader refuses records, and the new leader holds them until it can append them. */
TEST(handover, records_wait_at_the_new_leader)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, 1);
    elect_preferred_leader(&w);
    three_nodes_run(&w.nodes, 10);
    send_record(&w, OLD, 1);
    check_response(&w, OLD, 50, E_NOT_LEADER_OR_FOLLOWER);
    send_record(&w, NEW, 1);
    three_nodes_run(&w.nodes, 30);
    hold_replication(&w, false);
    check_next_offset(&w, 100, 3);
    end(&w);
}

/* If the handover takes long, the new leader refuses records, because a held request holds up its producer's other partitions. */
TEST(handover, records_do_not_wait_for_long)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, 1);
    elect_preferred_leader(&w);
    send_record(&w, NEW, 1);
    check_response(&w, NEW, 150, E_NOT_LEADER_OR_FOLLOWER);
    end(&w);
}

/* If the old leader learns of the change late, it goes on taking records, and the new leader gets those records too. */
TEST(handover, the_old_leader_may_learn_of_it_late)
{
    struct world w;

    begin(&w);
    CHECK(three_nodes_leader(&w.nodes) != OLD);
    sim_partition_port(w.nodes.sim, OLD_ID, N, WEIR_NODE_CONTROL_PORT);
    elect_preferred_leader(&w);
    three_nodes_run(&w.nodes, LAG_MS);
    send_record(&w, PRODUCER, 1);
    check_response(&w, PRODUCER, 50, E_OK);
    sim_partition_port(w.nodes.sim, OLD_ID, N, 0);
    three_nodes_run(&w.nodes, LAG_MS);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 2);
    end(&w);
}

/* The end of a move raises the leader epoch, and a change of leader often follows at once. If the old leader learns of both changes
 * late, its followers go on fetching, so it commits records, and the new leader has them. */
TEST(handover, the_old_leader_may_miss_an_epoch_of_its_own)
{
    struct world w;

    begin_with_three_replicas(&w);
    CHECK(three_nodes_leader(&w.nodes) != OLD);
    sim_partition_port(w.nodes.sim, OLD_ID, N, WEIR_NODE_CONTROL_PORT);
    CHECK_EQ(three_nodes_reassign_at(&w.nodes, NEW, 0, (struct ids){THREE_REPLICAS, 2}), 0);
    three_nodes_run(&w.nodes, 20);
    elect_preferred_leader(&w);
    three_nodes_run(&w.nodes, LAG_MS);
    send_record(&w, PRODUCER, ACKS_ALL);
    check_response(&w, PRODUCER, 50, E_OK);
    sim_partition_port(w.nodes.sim, OLD_ID, N, 0);
    three_nodes_run(&w.nodes, LAG_MS);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 2);
    end(&w);
}

/* The same two changes, but the new leader fetches nothing between them. The new leader still gets the records of the epoch in between. */
TEST(handover, the_new_leader_may_miss_an_epoch_of_the_old_one)
{
    struct world w;

    begin_with_three_replicas(&w);
    hold_replication(&w, true);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){THREE_REPLICAS, 2}), 0);
    three_nodes_run(&w.nodes, 20);
    send_record(&w, PRODUCER, 1);
    three_nodes_run(&w.nodes, 20);
    elect_preferred_leader_at(&w, OLD);
    three_nodes_run(&w.nodes, 20);
    hold_replication(&w, false);
    check_response(&w, PRODUCER, LAG_MS, E_OK);
    three_nodes_run(&w.nodes, LAG_MS);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 2);
    end(&w);
}

/* A follower that hasn't fetched in a new epoch may be the next leader. So acks=1 waits for that follower, but for three seconds at most. */
TEST(handover, a_new_epoch_waits_for_its_followers)
{
    struct world w;

    begin_with_three_replicas(&w);
    hold_replication(&w, true);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){THREE_REPLICAS, 2}), 0);
    three_nodes_run(&w.nodes, 20);
    send_record(&w, PRODUCER, 1);
    CHECK(!sim_run(w.nodes.sim, three_nodes_has_response, &w.nodes.responded[PRODUCER], 2500 * NS_PER_MS));
    check_response(&w, PRODUCER, 600, E_OK);
    hold_replication(&w, false);
    end(&w);
}

/* A new leader that stalls, but too briefly to be fenced, still gets every record. */
TEST(handover, the_new_leader_may_stall)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, 1);
    sim_pause(w.nodes.sim, NEW_ID, true);
    elect_preferred_leader_at(&w, OLD);
    hold_replication(&w, false);
    three_nodes_run(&w.nodes, 1100);
    sim_pause(w.nodes.sim, NEW_ID, false);
    check_response(&w, PRODUCER, 0, E_OK);
    three_nodes_run(&w.nodes, LAG_MS);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 3);
    end(&w);
}

/* A follower whose connection is reset during the handover connects again, and gets the last records. */
TEST(handover, a_reset_connection_does_not_end_it)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, 1);
    elect_preferred_leader(&w);
    three_nodes_run(&w.nodes, 20);
    sim_reset(w.nodes.sim, OLD_ID, NEW_ID);
    hold_replication(&w, false);
    three_nodes_run(&w.nodes, LAG_MS);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 3);
    end(&w);
}

/* A leader that was silent for seconds, and has just answered again, is awaited like any other. */
TEST(handover, a_leader_that_answers_again_is_awaited)
{
    struct world w;

    begin(&w);
    sim_processor(w.nodes.sim, OLD_ID, 1);
    sim_processor_add_work(w.nodes.sim, OLD_ID, 5 * NS_PER_S);
    three_nodes_run(&w.nodes, 1000);
    send_record(&w, PRODUCER, ACKS_ALL);
    check_response(&w, PRODUCER, 6000, E_OK);
    write_ahead_of_follower(&w, 1);
    elect_preferred_leader(&w);
    three_nodes_run(&w.nodes, 20);
    hold_replication(&w, false);
    three_nodes_run(&w.nodes, LAG_MS);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 4);
    end(&w);
}

/* Nobody waits for a follower that has died. */
TEST(handover, a_dead_follower_is_not_awaited)
{
    struct world w;

    begin_with_three_replicas(&w);
    sim_partition_port(w.nodes.sim, N, N, WEIR_NODE_PORT);
    three_nodes_produce(&w.nodes, OLD, w.topic, 0, 1);
    elect_preferred_leader(&w);
    weir_node_crash(w.nodes.v[N - 1], SIM_PROCESS);
    sim_partition_port(w.nodes.sim, N, N, 0);
    three_nodes_run(&w.nodes, 1000);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 2);
    weir_node_start(w.nodes.v[N - 1]);
    end(&w);
}

/* With followers that keep up, the partition takes records again within milliseconds. */
TEST(handover, an_idle_partition_changes_at_once)
{
    struct world w;

    begin(&w);
    elect_preferred_leader(&w);
    send_record(&w, NEW, 1);
    check_next_offset(&w, 50, 1);
    end(&w);
}

/* Nobody waits for a leader that dies during its handover. */
TEST(handover, a_dead_leader_is_not_awaited)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, 1);
    elect_preferred_leader(&w);
    send_record(&w, NEW, 1);
    weir_node_crash(w.nodes.v[OLD], SIM_PROCESS);
    hold_replication(&w, false);
    check_response(&w, NEW, LAG_MS, E_OK);
    end(&w);
}

/* A replica that was reassigned away is deleted when its handover has ended. */
TEST(handover, the_reassigned_leader_is_deleted_afterwards)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, 1);
    reassign_old_leader_away(&w);
    three_nodes_run(&w.nodes, LAG_MS);
    CHECK(three_nodes_replica_size(&w.nodes, OLD, 0) > 0);
    hold_replication(&w, false);
    three_nodes_run(&w.nodes, LAG_MS);
    CHECK_EQ(three_nodes_replica_size(&w.nodes, OLD, 0), -1);
    end(&w);
}

/* A request with log.durable waits for the syncs of all its partitions. If one partition is reassigned away meanwhile, its record still
 * gets a success. */
TEST(handover, a_reassigned_leader_awaits_the_syncs_of_a_request)
{
    const char *const settings[] = {"num.serving.threads=1", "log.durable=true"};
    const struct batch_record record = {.value = SLICE("v")};
    struct world w;

    three_nodes_init_with(&w.nodes, 1, settings, 2);
    three_nodes_stop(&w.nodes, OLD);
    weir_node_dir(w.nodes.v[OLD], "/data/1", 0x30);
    weir_node_set(w.nodes.v[OLD], "log.dirs=/data/0,/data/1");
    weir_node_start(w.nodes.v[OLD]);
    three_nodes_run(&w.nodes, 3000);
    three_nodes_dial(&w.nodes);
    w.topic = three_nodes_topic(&w.nodes, 2, 2, "min.insync.replicas", "1");
    three_nodes_produce(&w.nodes, OLD, w.topic, 0, 1);
    three_nodes_produce(&w.nodes, OLD, w.topic, 1, 1);
    CHECK(three_nodes_replica_size(&w.nodes, OLD, 0) > 0); /* so t-0 is in /data/0, and t-1 in /data/1 */
    sim_disk_slow(w.nodes.sim, OLD_ID, "/data/1", LAG_MS * NS_PER_MS, SIM_FOREVER);
    struct wire_request *request = &w.nodes.requests[OLD];
    struct ProduceRequest *in = three_nodes_produce_in(&w.nodes, OLD, w.topic, 0, ACKS_ALL, 1);

    wire_produce_add(request, in, SLICE(""), 1, wire_batch(&request->arena, NULL, &record, 1));
    in->timeout_ms = 30000;
    three_nodes_send(&w.nodes, OLD, in);
    three_nodes_run(&w.nodes, 20);
    CHECK_EQ(three_nodes_reassign_at(&w.nodes, NEW, 0, (struct ids){&(int32_t){NEW_ID}, 1}), 0);
    check_response(&w, OLD, 3 * LAG_MS, E_OK);
    end(&w);
}

/* The end of a move raises the leader epoch, though the leader stays. A record that is being synced meanwhile gets a success. */
TEST(handover, a_new_epoch_of_the_same_leader_fails_no_durable_record)
{
    struct world w;

    begin_with_three_replicas(&w);
    three_nodes_set(&w.nodes, "log.durable", "true");
    three_nodes_run(&w.nodes, 1000);
    sim_disk_slow(w.nodes.sim, OLD_ID, "/data/0", LAG_MS * NS_PER_MS, SIM_FOREVER);
    send_record(&w, PRODUCER, ACKS_ALL);
    three_nodes_run(&w.nodes, 10);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){THREE_REPLICAS, 2}), 0);
    check_response(&w, PRODUCER, 3 * LAG_MS, E_OK);
    end(&w);
}

/* With log.durable, a follower syncs before each fetch. If its disk needs four seconds for that, the follower still gets every record. */
TEST(handover, the_wait_outlasts_a_followers_slow_syncs)
{
    struct world w;

    begin(&w);
    three_nodes_set(&w.nodes, "log.durable", "true");
    three_nodes_run(&w.nodes, 1000);
    sim_disk_slow(w.nodes.sim, NEW_ID, "/data/0", 2 * NS_PER_S, SIM_FOREVER);
    three_nodes_produce(&w.nodes, OLD, w.topic, 0, 1);
    three_nodes_run(&w.nodes, 10);
    send_record(&w, PRODUCER, ACKS_ALL);
    three_nodes_run(&w.nodes, 10);
    elect_preferred_leader(&w);
    check_response(&w, PRODUCER, 5000, E_OK);
    sim_disk_slow(w.nodes.sim, NEW_ID, NULL, 0, 0);
    end(&w);
}

/* A handover goes on if the next reassignment adds the old leader again. */
TEST(handover, the_reassigned_leader_may_be_added_again_meanwhile)
{
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, ACKS_ALL);
    reassign_old_leader_away(&w);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){THREE_REPLICAS, 2}), 0);
    three_nodes_run(&w.nodes, LAG_MS);
    hold_replication(&w, false);
    check_response(&w, PRODUCER, 500, E_OK);
    end(&w);
}

/* A topic can be deleted in the middle of a handover. */
TEST(handover, the_topic_may_be_deleted_meanwhile)
{
    const struct DeleteTopicsResponse *out;
    struct world w;

    begin(&w);
    write_ahead_of_follower(&w, ACKS_ALL);
    elect_preferred_leader(&w);
    out = three_nodes_request(
        &w.nodes, NEW, WIRE_BUILD(&w.nodes.requests[NEW], DeleteTopics, .topic = "t", .timeout_ms = 1000));
    CHECK_EQ(out->responses.v->error_code, 0);
    check_response(&w, PRODUCER, 100, E_UNKNOWN_TOPIC_OR_PARTITION);
    end(&w);
}
