/* Tests AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter on three simulated nodes. Node 1 starts as the only voter. */
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "broker/control/voters/raft_transport.h"
#include "proto/schema/AddRaftVoter.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/RemoveRaftVoter.h"
#include "proto/schema/UpdateFeatures.h"
#include "proto/schema/UpdateRaftVoter.h"
#include "quorum/formatted.h"
#include "tests/check.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"
#include "tests/unit/quorum/saved_files.h"
#include <stdio.h>

enum { N = 3, CLIENT = 9 };

struct voting {
    struct sim *sim;
    struct weir_node *v[N];
    const char *extra; /* a setting for all nodes; controller.quorum.voters is set only on node 1 */
    struct io *client;
    struct wire wire;
    struct wire_request request;
    struct addr to;
    const void *in;
    bool responded;
};

static struct uuid directory_of(int id)
{
    struct uuid u;

    memset(u.b, 0x11, sizeof(u.b)); /* weir_node_dir() */
    u.b[0] = (uint8_t)(u.b[0] + id - 1);
    return u;
}

static void format_standalone(struct loop *loop, void *arg)
{
    struct voting *w = arg;
    struct formatted f = {.n = 1};

    f.v[0].node = 1;
    f.v[0].directory_id = directory_of(1);
    snprintf(f.v[0].host, sizeof(f.v[0].host), "10.0.0.1");
    f.v[0].port = WEIR_NODE_CONTROL_PORT;
    CHECK_OK(formatted_write(w->client, "/data/0", "CONTROLLER", &f));
}

static void voting_init_at(struct voting *w, uint64_t seed, const char *servers, const char *extra)
{
    *w = (struct voting){.sim = sim_new(seed), .extra = extra};
    for (int i = 0; i < N; i++) {
        char listeners[100];
        const char *sets[] = {"controller.quorum.voters=", servers, listeners,
                              extra && (i == 0 || !strstr(extra, "voters=")) ? extra
                                                                             : "num.serving.threads=2"};

        snprintf(listeners, sizeof(listeners), "listeners=PLAINTEXT://:9092,CONTROLLER://10.0.0.%d:9093",
                 i + 1);
        w->v[i] = weir_node_new(w->sim, i + 1, 1, sets, 4);
    }
    w->client = sim_node(w->sim, 1);
    CHECK(sim_call(w->sim, w->client, LOOP_DISK, format_standalone, w));
    sim_exit(w->sim, 1);
    w->client = sim_node(w->sim, CLIENT);
}

static void voting_init(struct voting *w, uint64_t seed, const char *extra)
{
    voting_init_at(w, seed, "controller.quorum.bootstrap.servers=10.0.0.1:9093", extra);
}

static void start(struct voting *w, int id)
{
    weir_node_start(w->v[id - 1]);
    CHECK(sim_run(w->sim, weir_node_ready, w->v[id - 1], 20000 * NS_PER_MS));
}

static void voting_drop(struct voting *w)
{
    for (int i = 0; i < N; i++)
        weir_node_crash(w->v[i], SIM_PROCESS);
    for (int i = 0; i < N; i++)
        weir_node_drop(w->v[i]);
    sim_crash(w->sim, CLIENT, SIM_PROCESS);
    sim_drop(w->sim);
}

static int64_t log_count(const struct weir_node *w, enum trace_id id)
{
    return (int64_t)trace_count(io_trace(w->io), id);
}

/* ---- requests to a node ---- */

static void request_done(struct wire_request *a)
{
    ((struct voting *)a->arg)->responded = true;
}

static void client_begin(struct loop *loop, void *arg)
{
    struct voting *w = arg;

    wire_init(&w->wire, w->client, loop);
    wire_request_init(&w->request, w->client);
    w->wire.timeout = w->request.timeout = 60000 * NS_PER_MS;
    w->request.done = request_done;
    w->request.arg = w;
    wire_dial(&w->wire, &w->to);
}

static bool client_is_open(void *arg)
{
    return ((struct voting *)arg)->wire.open;
}

static void dial(struct voting *w, int id, uint16_t port)
{
    if (sim_up(w->sim, CLIENT))
        sim_crash(w->sim, CLIENT, SIM_PROCESS);
    w->client = sim_node(w->sim, CLIENT);
    w->to = sim_addr(id, port);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, client_begin, w));
    CHECK(sim_run(w->sim, client_is_open, w, 1000 * NS_PER_MS));
}

static void send_run(struct loop *loop, void *arg)
{
    struct voting *w = arg;

    CHECK(wire_send(&w->wire, &w->request, -1, w->in));
}

static bool has_response(void *arg)
{
    return ((struct voting *)arg)->responded;
}

static const void *send_and_wait(struct voting *w, const void *in)
{
    w->responded = false;
    w->in = in;
    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_run, w));
    CHECK(sim_run(w->sim, has_response, w, 60000 * NS_PER_MS));
    CHECK_OK(w->request.err);
    return w->request.out;
}

static struct AddRaftVoterRequest *add_in(struct voting *w, int id)
{
    struct AddRaftVoterRequest *in = wire_in(&w->request, API_AddRaftVoter);

    in->cluster_id = SLICE("sim-cluster");
    in->voter_id = id;
    in->voter_directory_id = directory_of(id);
    PROTO_ARRAY_NEW(&w->request.arena, AddRaftVoterRequest_Listener, in->listeners, 1);
    in->listeners.v[0].name = SLICE("CONTROLLER");
    in->listeners.v[0].host = SLICE(arena_printf(&w->request.arena, "10.0.0.%d", id));
    in->listeners.v[0].port = WEIR_NODE_CONTROL_PORT;
    return in;
}

static int add_voter(struct voting *w, const struct AddRaftVoterRequest *in)
{
    const struct AddRaftVoterResponse *out = send_and_wait(w, in);

    CHECK(out->error_message.len > 0 ? out->error_code != 0 : out->error_code != err_wire(E_INVALID_REQUEST));
    return out->error_code;
}

static int remove_voter(struct voting *w, int id, struct uuid directory_id)
{
    struct RemoveRaftVoterRequest *in = wire_in(&w->request, API_RemoveRaftVoter);
    const struct RemoveRaftVoterResponse *out;

    in->cluster_id = SLICE("sim-cluster");
    in->voter_id = id;
    in->voter_directory_id = directory_id;
    out = send_and_wait(w, in);
    CHECK(out->error_message.len > 0 ? out->error_code != 0 : out->error_code != err_wire(E_INVALID_REQUEST));
    return out->error_code;
}

/* ---- the voters as a node sees them ---- */

struct expected_quorum {
    struct voting *w;
    int at, n_voters;
    bool observes;
};

static bool as_expected(void *arg)
{
    const struct expected_quorum *e = arg;
    const struct control *c = weir_node_control(e->w->v[e->at - 1]);
    struct quorum_view v;

    if (!c)
        return false;
    v = control_quorum_view(c);
    for (int i = 0; i < v.n_voters; i++)
        if (!v.progress[i].votes) /* it is being added */
            return false;
    return v.committed == v.end && v.n_voters == e->n_voters && v.observes == e->observes && v.leader > 0;
}

static bool wait_for_quorum(struct voting *w, int at, int n_voters, bool observes)
{
    struct expected_quorum e = {w, at, n_voters, observes};

    return sim_run(w->sim, as_expected, &e, 20000 * NS_PER_MS);
}

/* Requests to any broker grow the quorum from one controller to three. If the active controller is then removed, it still responds to
 * its client, and it remains an observer after a restart. */
TEST(raft_voters, a_quorum_grows_and_its_leader_is_removed)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct voting w;

        voting_init(&w, seed, NULL);
        start(&w, 1);
        start(&w, 2);
        start(&w, 3);
        CHECK(wait_for_quorum(&w, 2, 1, true));
        dial(&w, 1, WEIR_NODE_PORT);
        CHECK_EQ(add_voter(&w, add_in(&w, 2)), 0);
        CHECK_EQ(add_voter(&w, add_in(&w, 2)), err_wire(E_DUPLICATE_VOTER));
        CHECK(wait_for_quorum(&w, 2, 2, false));
        dial(&w, 2, WEIR_NODE_PORT);
        CHECK_EQ(add_voter(&w, add_in(&w, 3)), 0);
        for (int id = 1; id <= N; id++)
            CHECK(wait_for_quorum(&w, id, 3, false));
        CHECK_EQ(remove_voter(&w, 1, directory_of(2)), err_wire(E_VOTER_NOT_FOUND));
        CHECK_EQ(remove_voter(&w, 1, directory_of(1)), 0);
        CHECK(wait_for_quorum(&w, 1, 2, true) && wait_for_quorum(&w, 3, 2, false));
        CHECK_EQ(log_count(w.v[0], TR_quorum_removed), 1);
        CHECK(sim_run(w.sim, weir_node_ready, w.v[0], 5000 * NS_PER_MS));
        weir_node_crash(w.v[0], SIM_POWER);
        start(&w, 1);
        CHECK(wait_for_quorum(&w, 1, 2, true));
        voting_drop(&w);
    }
}

static void set_sync_ms(struct voting *w, int id, int64_t ms)
{
    sim_disk_speed(w->sim, id, &(struct sim_range){ms * NS_PER_MS, ms * NS_PER_MS});
}

static int64_t count_on_all_nodes(const struct voting *w, enum trace_id id)
{
    return log_count(w->v[0], id) + log_count(w->v[1], id) + log_count(w->v[2], id);
}

static const int slow_syncs_ms[] = {300, 500};

/* With slow disks, voters are added and removed at the first attempt, nothing is logged as failed, and no broker is fenced. */
TEST_EACH(raft_voters, voters_change_while_syncs_are_slow, slow_syncs_ms)
{
    struct voting w;

    voting_init(&w, 60, NULL);
    for (int id = 1; id <= N; id++)
        start(&w, id);
    for (int id = 1; id <= N; id++)
        set_sync_ms(&w, id, *row);
    dial(&w, 1, WEIR_NODE_PORT);
    for (int id = 2; id <= N; id++)
        CHECK_EQ(add_voter(&w, add_in(&w, id)), 0);
    CHECK(wait_for_quorum(&w, 3, 3, false));
    CHECK_EQ(remove_voter(&w, 3, directory_of(3)), 0);
    CHECK(wait_for_quorum(&w, 3, 2, true));
    CHECK_EQ(remove_voter(&w, 1, directory_of(1)), 0);
    CHECK(wait_for_quorum(&w, 1, 1, true));
    CHECK_EQ(count_on_all_nodes(&w, TR_broker_fenced), 0);
    CHECK_EQ(count_on_all_nodes(&w, TR_quorum_change_failed), 0);
    voting_drop(&w);
}

static void start_three_voters(struct voting *w, uint64_t seed)
{
    voting_init(w, seed, NULL);
    for (int id = 1; id <= N; id++)
        start(w, id);
    dial(w, 1, WEIR_NODE_PORT);
    for (int id = 2; id <= N; id++)
        CHECK_EQ(add_voter(w, add_in(w, id)), 0);
    for (int id = 1; id <= N; id++)
        CHECK(wait_for_quorum(w, id, N, false));
}

/* The broker of a removed voter goes on with its heartbeats, however long its disk needs to make the node an observer. */
TEST(raft_voters, the_broker_of_a_removed_voter_is_not_fenced)
{
    struct voting w;

    start_three_voters(&w, 61);
    set_sync_ms(&w, 3, 1500);
    CHECK_EQ(remove_voter(&w, 3, directory_of(3)), 0);
    (void)sim_run(w.sim, NULL, NULL, 30 * NS_PER_S);
    CHECK(wait_for_quorum(&w, 3, 2, true));
    CHECK_EQ(count_on_all_nodes(&w, TR_broker_fenced), 0);
    voting_drop(&w);
}

/* A broker responds to the addition and the removal of its own node, so a client needs the address of no other broker. */
TEST(raft_voters, a_broker_responds_to_changes_of_its_own_vote)
{
    struct voting w;

    voting_init(&w, 50, NULL);
    start(&w, 1);
    start(&w, 2);
    dial(&w, 2, WEIR_NODE_PORT);
    CHECK_EQ(add_voter(&w, add_in(&w, 2)), 0);
    CHECK(wait_for_quorum(&w, 1, 2, false));
    dial(&w, 1, WEIR_NODE_PORT);
    CHECK_EQ(remove_voter(&w, 1, directory_of(1)), 0);
    CHECK(wait_for_quorum(&w, 1, 1, true));
    voting_drop(&w);
}

static bool has_no_leader(void *node)
{
    return control_quorum_view(weir_node_control(node)).leader < 0;
}

/* When the active controller refuses its own removal, it can already name its successor, even if the election is slow. Kafka's admin
 * client asks only once. */
TEST(raft_voters, a_leader_that_is_to_be_removed_names_its_successor)
{
    for (uint64_t seed = 51; seed <= 54; seed++) {
        struct voting w;

        start_three_voters(&w, seed);
        dial(&w, 1, WEIR_NODE_CONTROL_PORT);
        for (int id = 2; id <= N; id++)
            sim_disk_stall(w.sim, id, sim_now(w.sim) + (int64_t)(seed - 51) * 300 * NS_PER_MS);
        CHECK_EQ(remove_voter(&w, 1, directory_of(1)), err_wire(E_NOT_LEADER_OR_FOLLOWER));
        CHECK(!has_no_leader(w.v[0]));
        voting_drop(&w);
    }
}

/* Asks as Kafka's admin client does with bootstrap.controllers. */
static int ask_for_active_controller(struct voting *w)
{
    enum { CONTROLLER_ENDPOINTS = 2 };
    struct DescribeClusterRequest *in = wire_in(&w->request, API_DescribeCluster);

    in->endpoint_type = CONTROLLER_ENDPOINTS;
    return ((const struct DescribeClusterResponse *)send_and_wait(w, in))->controller_id;
}

/* A controller that has lost its leader names that leader for 5 s, so that Kafka's admin client asks again. Then it names none. */
TEST(raft_voters, a_controller_names_its_last_leader_during_an_election)
{
    struct voting w;

    start_three_voters(&w, 57);
    dial(&w, 3, WEIR_NODE_CONTROL_PORT);
    for (int id = 1; id <= 2; id++)
        weir_node_crash(w.v[id - 1], SIM_PROCESS);
    CHECK(sim_run(w.sim, has_no_leader, w.v[2], 5 * NS_PER_S));
    CHECK_EQ(ask_for_active_controller(&w), 1);
    (void)sim_run(w.sim, NULL, NULL, QUORUM_MISSING_MS * NS_PER_MS);
    CHECK_EQ(ask_for_active_controller(&w), -1);
    voting_drop(&w);
}

/* Asks node 1 to remove itself, and lets it hear nothing from the other voters as soon as it hands over its leadership. */
static void remove_leader_without_successor(struct voting *w)
{
    struct RemoveRaftVoterRequest *in;

    start_three_voters(w, 55);
    dial(w, 1, WEIR_NODE_CONTROL_PORT);
    in = wire_in(&w->request, API_RemoveRaftVoter);
    in->cluster_id = SLICE_NULL;
    in->voter_id = 1;
    in->voter_directory_id = directory_of(1);
    w->in = in;
    w->responded = false;
    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_run, w));
    CHECK(sim_run(w->sim, has_no_leader, w->v[0], NS_PER_S));
    for (int id = 2; id <= N; id++)
        sim_partition(w->sim, id, 1, true);
}

/* The wait for a successor ends with the request's timeout of 30 s. */
TEST(raft_voters, a_removal_waits_for_a_successor_until_its_timeout)
{
    struct voting w;

    remove_leader_without_successor(&w);
    CHECK(!sim_run(w.sim, has_response, &w, 29 * NS_PER_S));
    CHECK(sim_run(w.sim, has_response, &w, 2 * NS_PER_S));
    CHECK_OK(w.request.err);
    CHECK_EQ(((const struct RemoveRaftVoterResponse *)w.request.out)->error_code,
             err_wire(E_NOT_LEADER_OR_FOLLOWER));
    voting_drop(&w);
}

/* The wait for a successor doesn't hold up the node's stop. */
TEST(raft_voters, a_node_stops_while_a_removal_waits)
{
    struct voting w;

    remove_leader_without_successor(&w);
    CHECK(!sim_run(w.sim, has_response, &w, 2 * NS_PER_S));
    weir_node_stop(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_over, w.v[0], 20 * NS_PER_S));
    voting_drop(&w);
}

/* If a voter is removed while it is down, it becomes an observer after its restart, and it can be added again. */
TEST(raft_voters, a_voter_that_is_down_is_removed)
{
    for (uint64_t seed = 21; seed <= 24; seed++) {
        struct voting w;
        int id = seed % 2 ? 3 : 1;

        voting_init(&w, seed, NULL);
        for (int i = 1; i <= N; i++)
            start(&w, i);
        dial(&w, 1, WEIR_NODE_PORT);
        CHECK_EQ(add_voter(&w, add_in(&w, 2)), 0);
        CHECK_EQ(add_voter(&w, add_in(&w, 3)), 0);
        CHECK(wait_for_quorum(&w, 3, 3, false));
        weir_node_crash(w.v[id - 1], SIM_PROCESS);
        dial(&w, 2, WEIR_NODE_PORT);
        CHECK_EQ(remove_voter(&w, id, directory_of(id)), 0);
        CHECK(wait_for_quorum(&w, 2, 2, false));
        start(&w, id);
        CHECK(wait_for_quorum(&w, id, 2, true));
        CHECK_EQ(add_voter(&w, add_in(&w, id)), 0);
        CHECK(wait_for_quorum(&w, id, 3, false));
        voting_drop(&w);
    }
}

/* Invalid AddRaftVoter and RemoveRaftVoter requests get their specific error codes. A controller that isn't the leader returns
 * NOT_LEADER_OR_FOLLOWER. */
TEST(raft_voters, invalid_requests_have_error_codes)
{
    struct voting w;
    struct AddRaftVoterRequest *in;

    voting_init(&w, 5, NULL);
    start(&w, 1);
    dial(&w, 1, WEIR_NODE_CONTROL_PORT);
    in = add_in(&w, 2);
    in->cluster_id = SLICE("another");
    CHECK_EQ(add_voter(&w, in), err_wire(E_INCONSISTENT_CLUSTER_ID));
    in = add_in(&w, 2);
    in->voter_directory_id = (struct uuid){{0}};
    CHECK_EQ(add_voter(&w, in), err_wire(E_INVALID_REQUEST));
    in = add_in(&w, 2);
    in->listeners.v[0].name = SLICE("OTHER");
    CHECK_EQ(add_voter(&w, in), err_wire(E_INVALID_REQUEST));
    CHECK_EQ(remove_voter(&w, 1, directory_of(1)), err_wire(E_INVALID_REQUEST)); /* it is the last voter */
    CHECK_EQ(remove_voter(&w, 2, directory_of(2)), err_wire(E_VOTER_NOT_FOUND));
    in = add_in(&w, 2); /* node 2 isn't running, so it can't catch up */
    CHECK_EQ(add_voter(&w, in), err_wire(E_REQUEST_TIMED_OUT));
    CHECK(wait_for_quorum(&w, 1, 1, false));
    start(&w, 2);
    dial(&w, 2, WEIR_NODE_CONTROL_PORT);
    CHECK_EQ(add_voter(&w, add_in(&w, 2)), err_wire(E_NOT_LEADER_OR_FOLLOWER));
    dial(&w, 2, WEIR_NODE_PORT);
    in = add_in(&w, 2);
    in->ack_when_committed = false; /* respond as soon as the change has begun */
    CHECK_EQ(add_voter(&w, in), 0);
    CHECK(wait_for_quorum(&w, 2, 2, false));
    voting_drop(&w);
}

/* With controller.quorum.auto.join.enable, a controller adds itself to the voters, also after its disk was replaced. It doesn't rejoin
 * after an operator removed it. */
TEST(raft_voters, auto_join)
{
    struct voting w;

    voting_init(&w, 7, "controller.quorum.auto.join.enable=true");
    start(&w, 1);
    start(&w, 2);
    CHECK(wait_for_quorum(&w, 2, 2, false));
    start(&w, 3);
    CHECK(wait_for_quorum(&w, 3, 3, false));
    weir_node_crash(w.v[2], SIM_POWER);
    weir_node_new_disk(w.v[2]);
    start(&w, 3);
    CHECK(wait_for_quorum(&w, 3, 3, false));
    CHECK(log_count(w.v[2], TR_quorum_joins) >= 2);
    dial(&w, 1, WEIR_NODE_PORT);
    CHECK_EQ(remove_voter(&w, 2, directory_of(2)), 0);
    CHECK(wait_for_quorum(&w, 2, 2, true));
    weir_node_crash(w.v[1], SIM_PROCESS);
    start(&w, 2);
    (void)sim_run(w.sim, NULL, NULL, 10000 * NS_PER_MS);
    CHECK(wait_for_quorum(&w, 2, 2, true) && log_count(w.v[1], TR_quorum_joins) == 0);
    CHECK_EQ(add_voter(&w, add_in(&w, 2)), 0);
    CHECK(wait_for_quorum(&w, 2, 3, false));
    voting_drop(&w);
}

/* A controller runs once without its disk, and its empty directory becomes the voter. When the disk is back, it votes from there again. */
TEST(raft_voters, a_disk_that_returns_gets_its_vote_back)
{
    struct voting w;
    struct arena a;

    voting_init(&w, 8, "controller.quorum.auto.join.enable=true");
    arena_init(&a, w.v[2]->heap, SIZE_MAX);
    for (int id = 1; id <= N; id++) {
        start(&w, id);
        CHECK(wait_for_quorum(&w, id, id, false));
    }
    weir_node_crash(w.v[2], SIM_PROCESS);
    const struct saved_files *disk = saved_files_new(&a, w.sim, 3, "/data/0");

    weir_node_new_disk(w.v[2]);
    start(&w, 3);
    CHECK(wait_for_quorum(&w, 3, 3, false));
    weir_node_crash(w.v[2], SIM_PROCESS);
    saved_files_restore(disk, w.sim, 3);
    start(&w, 3);
    CHECK(wait_for_quorum(&w, 3, 3, false) && wait_for_quorum(&w, 2, 3, false));
    weir_node_crash(w.v[0], SIM_PROCESS);
    dial(&w, 2, WEIR_NODE_PORT);
    CHECK_EQ(remove_voter(&w, 1, directory_of(1)), 0); /* that needs the vote of node 3 */
    arena_drop(&a);
    voting_drop(&w);
}

static bool has_removed_old_disk(void *arg)
{
    const struct voting *w = arg;

    return log_count(w->v[0], TR_voter_disk_removed) + log_count(w->v[1], TR_voter_disk_removed) > 0;
}

static bool has_given_up_new_disk(void *arg)
{
    const struct voting *w = arg;

    return log_count(w->v[0], TR_voter_late) + log_count(w->v[1], TR_voter_late) > 0;
}

/* A fixed voter with a new disk gets its vote back, even if all others restart, and so forget that disk, while it is only an observer. */
TEST(raft_voters, a_replacement_survives_a_restart_of_all_other_voters)
{
    const char *voters = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093";
    struct voting w = {.sim = sim_new(1)};

    w.client = sim_node(w.sim, CLIENT);
    for (int i = 0; i < N; i++) {
        w.v[i] = weir_node_new(w.sim, i + 1, 1, &voters, 1);
        weir_node_start(w.v[i]);
    }
    CHECK(sim_run(w.sim, weir_node_ready, w.v[2], 20000 * NS_PER_MS));
    weir_node_crash(w.v[2], SIM_PROCESS);
    weir_node_new_disk(w.v[2]);
    weir_node_start(w.v[2]);
    CHECK(sim_run(w.sim, has_removed_old_disk, &w, 20000 * NS_PER_MS));
    for (int id = 1; id <= 2; id++)
        sim_partition(w.sim, id, 3, true);
    CHECK(sim_run(w.sim, has_given_up_new_disk, &w, 120000 * NS_PER_MS));
    CHECK(wait_for_quorum(&w, 1, 2, false) && wait_for_quorum(&w, 2, 2, false));
    for (int i = 0; i < 2; i++) {
        weir_node_crash(w.v[i], SIM_PROCESS);
        weir_node_start(w.v[i]);
    }
    sim_heal(w.sim);
    CHECK(wait_for_quorum(&w, 3, 3, false));
    voting_drop(&w);
}

/* ---- when a controller says that it is ready ---- */

static bool has_said_ready(void *node)
{
    return log_count(node, TR_server_started) > 0;
}

static void start_fixed_voters(struct voting *w)
{
    const char *voters = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093";

    *w = (struct voting){.sim = sim_new(1)};
    w->client = sim_node(w->sim, CLIENT);
    for (int i = 0; i < N; i++) {
        w->v[i] = weir_node_new(w->sim, i + 1, 1, &voters, 1);
        weir_node_start(w->v[i]);
    }
    for (int i = 0; i < N; i++)
        CHECK(sim_run(w->sim, has_said_ready, w->v[i], 5 * NS_PER_S));
}

static void start_voters_that_join(struct voting *w)
{
    voting_init(w, 7, "controller.quorum.auto.join.enable=true");
    for (int i = 0; i < N; i++) {
        weir_node_start(w->v[i]);
        CHECK(sim_run(w->sim, has_said_ready, w->v[i], 5 * NS_PER_S));
    }
}

/* Returns when the node serves clients. */
static void restart_with_new_disk(struct voting *w, int id)
{
    weir_node_crash(w->v[id - 1], SIM_PROCESS);
    weir_node_new_disk(w->v[id - 1]);
    start(w, id);
}

static void (*const SELF_HEALING_QUORUMS[])(struct voting *) = {start_fixed_voters, start_voters_that_join};

/* The quorum survives if each voter's disk is replaced as soon as the voter before it has said that it is ready. */
TEST_EACH(raft_voters, disks_can_be_replaced_one_by_one, SELF_HEALING_QUORUMS)
{
    struct voting w;

    (*row)(&w);
    for (int id = N; id >= 2; id--) {
        restart_with_new_disk(&w, id);
        CHECK(sim_run(w.sim, has_said_ready, w.v[id - 1], 20 * NS_PER_S));
        CHECK(!control_lacks_vote(weir_node_control(w.v[id - 1])));
    }
    CHECK(wait_for_quorum(&w, 1, N, false));
    voting_drop(&w);
}

/* A controller whose vote doesn't come says after 30 s that it is ready, with a warning. */
TEST_EACH(raft_voters, ready_waits_at_most_30_s_for_a_vote, SELF_HEALING_QUORUMS)
{
    struct voting w;

    (*row)(&w);
    restart_with_new_disk(&w, 3);
    for (int id = 1; id <= 2; id++)
        weir_node_crash(w.v[id - 1], SIM_PROCESS);
    CHECK(!sim_run(w.sim, has_said_ready, w.v[2], 29 * NS_PER_S));
    CHECK(sim_run(w.sim, has_said_ready, w.v[2], 2 * NS_PER_S));
    CHECK_EQ(log_count(w.v[2], TR_vote_awaited_in_vain), 1);
    voting_drop(&w);
}

/* A controller that only add-controller can make a voter says at once that it is ready. */
TEST(raft_voters, ready_does_not_wait_for_an_operator)
{
    struct voting w;

    start_three_voters(&w, 56);
    restart_with_new_disk(&w, 3);
    CHECK(sim_run(w.sim, has_said_ready, w.v[2], 10 * NS_PER_MS));
    CHECK(control_lacks_vote(weir_node_control(w.v[2])));
    voting_drop(&w);
}

static bool has_stopped(void *node)
{
    return log_count(node, TR_server_stopped) > 0;
}

/* A controller that is stopped while it waits for its vote stops, and never says that it is ready. */
TEST(raft_voters, a_node_stops_while_it_waits_for_its_vote)
{
    struct voting w;

    start_fixed_voters(&w);
    restart_with_new_disk(&w, 3);
    weir_node_stop(w.v[2]);
    CHECK(sim_run(w.sim, has_stopped, w.v[2], 20 * NS_PER_S));
    CHECK(!has_said_ready(w.v[2]));
    voting_drop(&w);
}

static bool has_said_that_it_waits(void *node)
{
    return log_count(node, TR_metadata_awaited) > 0;
}

/* A node that gets no metadata at its start logs what it waits for, and can still be stopped. */
TEST(raft_voters, a_start_that_waits_says_so)
{
    struct voting w;

    voting_init(&w, 10, NULL);
    weir_node_start(w.v[1]);
    CHECK(sim_run(w.sim, has_said_that_it_waits, w.v[1], 20000 * NS_PER_MS));
    weir_node_stop(w.v[1]);
    CHECK(sim_run(w.sim, weir_node_over, w.v[1], 20000 * NS_PER_MS));
    voting_drop(&w);
}

/* With controller.quorum.voters, kraft.version is 0 and voters can't be added or removed. */
TEST(raft_voters, static_voters_cannot_be_changed)
{
    struct voting w;

    voting_init(&w, 9, "controller.quorum.voters=1@10.0.0.1:9093");
    start(&w, 1);
    dial(&w, 1, WEIR_NODE_PORT);
    CHECK_EQ(add_voter(&w, add_in(&w, 2)), err_wire(E_UNSUPPORTED_VERSION));
    CHECK_EQ(remove_voter(&w, 1, directory_of(1)), err_wire(E_UNSUPPORTED_VERSION));
    CHECK(wait_for_quorum(&w, 1, 1, false));
    voting_drop(&w);
}

/* ---- kraft.version, with other features in one request ---- */

static struct UpdateFeaturesRequest *update_features_in(struct voting *w)
{
    struct UpdateFeaturesRequest *in = wire_in(&w->request, API_UpdateFeatures);

    in->timeout_ms = 10000;
    PROTO_ARRAY_NEW(&w->request.arena, UpdateFeaturesRequest_FeatureUpdateKey, in->feature_updates, 2);
    in->feature_updates.v[0].feature = SLICE(FEATURE_KRAFT);
    in->feature_updates.v[1].feature = SLICE(FEATURE_ELR);
    in->feature_updates.v[0].max_version_level = 1;
    in->feature_updates.v[0].upgrade_type = 1;
    in->feature_updates.v[1].max_version_level = 0; /* new clusters have it */
    in->feature_updates.v[1].upgrade_type = 2;
    return in;
}

static bool kraft_raised(const struct voting *w)
{
    return control_quorum_view(w->v[0]->node->control).kraft_version > 0;
}

static bool elr_removed(const struct voting *w)
{
    return image_feature(control_image(w->v[0]->node->control), FEATURE_ELR) == 0;
}

static bool both_or_none(void *arg)
{
    return kraft_raised(arg) == elr_removed(arg);
}

/* If the controller crashes during an UpdateFeatures request for two features, then soon after its restart either both have changed or
 * neither has. */
TEST(raft_voters, features_change_atomically)
{
    int none = 0, both = 0;

    for (int at = 0; at < 200 && !both; at++) {
        struct voting w;

        voting_init(&w, 40, "controller.quorum.voters=1@10.0.0.1:9093");
        start(&w, 1);
        dial(&w, 1, WEIR_NODE_PORT);
        w.responded = false;
        w.in = update_features_in(&w);
        CHECK(sim_call(w.sim, w.client, LOOP_NET, send_run, &w));
        (void)sim_run(w.sim, NULL, NULL, at * NS_PER_MS / 10);
        CHECK(!w.responded || (kraft_raised(&w) && elr_removed(&w)));
        both += w.responded;
        none += !elr_removed(&w) && !kraft_raised(&w);
        weir_node_crash(w.v[0], SIM_POWER);
        start(&w, 1);
        CHECK(sim_run(w.sim, both_or_none, &w, 1000 * NS_PER_MS));
        (void)sim_run(w.sim, NULL, NULL, 1000 * NS_PER_MS);
        CHECK(both_or_none(&w) && (!both || kraft_raised(&w)));
        voting_drop(&w);
    }
    CHECK(none > 0 && both > 0);
}

static bool image_raised(void *arg)
{
    const struct voting *w = arg;

    return image_feature(control_image(w->v[1]->node->control), FEATURE_KRAFT) > 0;
}

/* A broker responds to an upgrade of kraft.version only once it advertises the new version itself, even if it is an observer and its
 * disk hangs. */
TEST(raft_voters, a_raised_kraft_version_is_visible)
{
    for (uint64_t seed = 41; seed <= 44; seed++) {
        struct UpdateFeaturesRequest *in;
        struct voting w;

        voting_init(&w, seed, "controller.quorum.voters=1@10.0.0.1:9093");
        start(&w, 1);
        start(&w, 2);
        CHECK(wait_for_quorum(&w, 2, 1, true));
        dial(&w, 2, WEIR_NODE_PORT);
        in = update_features_in(&w);
        in->feature_updates.n = 1;
        w.responded = false;
        w.in = in;
        CHECK(sim_call(w.sim, w.client, LOOP_NET, send_run, &w));
        CHECK(sim_run(w.sim, image_raised, &w, 1000 * NS_PER_MS));
        CHECK(!w.responded && control_kraft_version(w.v[1]->node->control) == 0);
        sim_disk_stall(w.sim, 2, sim_now(w.sim) + 400 * NS_PER_MS);
        (void)sim_run(w.sim, NULL, NULL, 390 * NS_PER_MS);
        CHECK(!w.responded && kraft_raised(&w));
        CHECK(sim_run(w.sim, has_response, &w, 100 * NS_PER_MS));
        CHECK_EQ(((const struct UpdateFeaturesResponse *)w.request.out)->error_code, 0);
        CHECK_EQ(control_kraft_version(w.v[1]->node->control), 1);
        CHECK(log_count(w.v[1], TR_response_before_image) == 0);
        voting_drop(&w);
    }
}

/* ---- invalid voters ---- */

/* The end of the quorum's log, to see that no change has begun. */
static int64_t quorum_end(const struct voting *w)
{
    return control_quorum_view(w->v[0]->node->control).end;
}

static enum err check_add_refused(struct voting *w, const struct AddRaftVoterRequest *in, const char *words)
{
    int64_t end = quorum_end(w);
    const struct AddRaftVoterResponse *out = send_and_wait(w, in);

    CHECK_EQ(quorum_end(w), end);
    if (!strstr(arena_str(&w->request.arena, out->error_message), words))
        CHECK_STR(arena_str(&w->request.arena, out->error_message), words);
    return err_of_wire(out->error_code);
}

/* Adding an unreachable voter fails: at once if its port refuses connections, otherwise at the request's timeout. The quorum doesn't
 * change. */
TEST(raft_voters, an_unreachable_voter_is_refused)
{
    struct voting w;
    struct AddRaftVoterRequest *in;
    int64_t began;

    voting_init(&w, 11, NULL);
    start(&w, 1);
    for (int by = 0; by < 2; by++) {
        sim_partition(w.sim, 2, 1, by == 1); /* node 2 isn't running; the partition drops the refusal */
        dial(&w, 1, by ? WEIR_NODE_PORT : WEIR_NODE_CONTROL_PORT);
        in = add_in(&w, 2);
        in->timeout_ms = 1000;
        began = sim_now(w.sim);
        CHECK_EQ(check_add_refused(&w, in, "node 2 can't be reached at 10.0.0.2:9093"), E_REQUEST_TIMED_OUT);
        CHECK((by == 0 || sim_now(w.sim) - began >= 990 * NS_PER_MS) &&
              sim_now(w.sim) - began < (by ? 1500 : 500) * NS_PER_MS);
        CHECK(wait_for_quorum(&w, 1, 1, false));
    }
    sim_partition(w.sim, 2, 1, false);
    in = add_in(&w, 2);
    in->listeners.v[0].host = SLICE("nowhere.invalid");
    CHECK_EQ(check_add_refused(&w, in, "nowhere.invalid"), E_REQUEST_TIMED_OUT);
    in = add_in(&w, 2);
    in->listeners.v[0].host = SLICE("");
    CHECK_EQ(check_add_refused(&w, in, "invalid address"), E_INVALID_REQUEST);
    voting_drop(&w);
}

/* AddRaftVoter fails if the given address leads to another node id, another directory id or no controller, and the error says which. The
 * right voter can still be added afterwards. */
TEST(raft_voters, adding_a_voter_with_a_wrong_address_is_refused)
{
    struct voting w;
    struct AddRaftVoterRequest *in;

    voting_init(&w, 12, NULL);
    start(&w, 1);
    start(&w, 2);
    dial(&w, 1, WEIR_NODE_PORT);
    in = add_in(&w, 2);
    in->listeners.v[0].host = SLICE("10.0.0.1");
    CHECK_EQ(check_add_refused(&w, in, "is node 1"), E_INVALID_REQUEST);
    in = add_in(&w, 3);
    in->listeners.v[0].host = SLICE("10.0.0.2");
    CHECK_EQ(check_add_refused(&w, in, "is node 2"), E_INVALID_REQUEST);
    in = add_in(&w, 2);
    in->voter_directory_id = directory_of(3);
    CHECK_EQ(check_add_refused(&w, in, "has directory"), E_INVALID_REQUEST);
    in = add_in(&w, 2);
    in->listeners.v[0].port = WEIR_NODE_PORT;
    CHECK_EQ(check_add_refused(&w, in, "no weir controller"), E_INVALID_REQUEST);
    CHECK_EQ(add_voter(&w, add_in(&w, 2)), 0);
    CHECK(wait_for_quorum(&w, 2, 2, false));
    voting_drop(&w);
}

static bool is_known(const struct voting *w, int id)
{
    struct slice host;
    uint16_t port;

    return raft_transport_find_address(control_transport(w->v[0]->node->control), id, &host, &port);
}

/* The leader stores a new voter's address only after the quorum has accepted the change. */
TEST(raft_voters, a_refused_voter_is_forgotten)
{
    struct voting w;
    struct AddRaftVoterRequest *in;
    const struct AddRaftVoterResponse *out;

    voting_init_at(&w, 14, "controller.quorum.bootstrap.servers=10.0.0.1:9999",
                   "advertised.listeners=PLAINTEXT://10.0.0.1:9092,CONTROLLER://10.0.0.1:9999");
    start(&w, 1);
    weir_node_start(w.v[1]);
    weir_node_start(w.v[2]);
    (void)sim_run(w.sim, NULL, NULL, 1000 * NS_PER_MS);
    CHECK(!is_known(&w, 2) && !is_known(&w, 3));
    dial(&w, 1, WEIR_NODE_PORT);
    in = add_in(&w, 2);
    in->ack_when_committed = false;
    CHECK_EQ(add_voter(&w, in), 0);
    out = send_and_wait(&w, add_in(&w, 3));
    CHECK_EQ(out->error_code, err_wire(E_REQUEST_TIMED_OUT));
    CHECK(slice_eq(out->error_message, SLICE("another change of the voters is under way")));
    (void)sim_run(w.sim, NULL, NULL, 100 * NS_PER_MS);
    CHECK(is_known(&w, 2) && !is_known(&w, 3));
    voting_drop(&w);
}

static struct UpdateRaftVoterRequest *update_in(struct voting *w, int id, int32_t epoch)
{
    struct UpdateRaftVoterRequest *in = wire_in(&w->request, API_UpdateRaftVoter);

    in->cluster_id = SLICE("sim-cluster");
    in->current_leader_epoch = epoch;
    in->voter_id = id;
    in->voter_directory_id = directory_of(id);
    PROTO_ARRAY_NEW(&w->request.arena, UpdateRaftVoterRequest_Listener, in->listeners, 1);
    in->listeners.v[0].name = SLICE("CONTROLLER");
    in->listeners.v[0].host = SLICE("10.0.0.2");
    in->listeners.v[0].port = WEIR_NODE_CONTROL_PORT;
    in->kraft_version_feature.max_supported_version = 1;
    return in;
}

/* Returns the error code. Checks that the response names the leader and its address, unless the cluster id was wrong. */
static enum err update_voter(struct voting *w, const struct UpdateRaftVoterRequest *in)
{
    const struct UpdateRaftVoterResponse *out = send_and_wait(w, in);
    enum err err = err_of_wire(out->error_code);

    if (err == E_INCONSISTENT_CLUSTER_ID)
        return err;
    CHECK_EQ(out->current_leader.leader_id, 1);
    CHECK(slice_eq(out->current_leader.host, SLICE("10.0.0.1")));
    CHECK_EQ(out->current_leader.port, WEIR_NODE_CONTROL_PORT);
    return err;
}

/* UpdateRaftVoter returns a specific error code for each kind of invalid request, and its responses name the leader. */
TEST(raft_voters, a_voter_updates_its_address)
{
    struct voting w;
    struct UpdateRaftVoterRequest *in;
    int32_t epoch;

    voting_init(&w, 13, NULL);
    start(&w, 1);
    start(&w, 2);
    dial(&w, 1, WEIR_NODE_PORT);
    CHECK_EQ(add_voter(&w, add_in(&w, 2)), 0);
    CHECK(wait_for_quorum(&w, 2, 2, false));
    epoch = control_quorum_view(w.v[0]->node->control).epoch;
    dial(&w, 2, WEIR_NODE_CONTROL_PORT);
    CHECK_EQ(update_voter(&w, update_in(&w, 2, epoch)), E_NOT_LEADER_OR_FOLLOWER);
    CHECK_EQ(update_voter(&w, update_in(&w, 2, epoch - 1)), E_FENCED_LEADER_EPOCH);
    dial(&w, 1, WEIR_NODE_CONTROL_PORT);
    CHECK_EQ(update_voter(&w, update_in(&w, 2, epoch)), E_OK);
    CHECK_EQ(update_voter(&w, update_in(&w, 1, epoch)), E_OK);
    CHECK_EQ(update_voter(&w, update_in(&w, 2, epoch - 1)), E_FENCED_LEADER_EPOCH);
    CHECK_EQ(update_voter(&w, update_in(&w, 2, epoch + 1)), E_UNKNOWN_LEADER_EPOCH);
    CHECK_EQ(update_voter(&w, update_in(&w, 3, epoch)), E_VOTER_NOT_FOUND);
    in = update_in(&w, 2, epoch);
    in->cluster_id = SLICE("another");
    CHECK_EQ(update_voter(&w, in), E_INCONSISTENT_CLUSTER_ID);
    in = update_in(&w, 2, epoch);
    in->voter_directory_id = directory_of(3);
    CHECK_EQ(update_voter(&w, in), E_VOTER_NOT_FOUND);
    in = update_in(&w, 2, epoch);
    in->voter_directory_id = (struct uuid){{0}};
    CHECK_EQ(update_voter(&w, in), E_INVALID_REQUEST);
    in = update_in(&w, 3, epoch);
    in->listeners.v[0].name = SLICE("OTHER");
    CHECK_EQ(update_voter(&w, in), E_INVALID_REQUEST);
    in = update_in(&w, 2, epoch);
    in->kraft_version_feature.max_supported_version = 0;
    CHECK_EQ(update_voter(&w, in), E_INVALID_REQUEST);
    voting_drop(&w);
}
