/* Nodes with one role: a controller without a broker, the metadata log that it serves, and brokers outside
 * the quorum. */
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "broker/control/voters/metadata_fetch_server.h"
#include "broker/server/server_internal.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "quorum/metadata_messages.h"
#include "tests/check.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"
#include <stdio.h>

enum { CLIENT = 9, CONTROLLER_PORT = 9093, WAIT_MS = 20000 };

struct roles_world {
    struct sim *sim;
    struct weir_node *controller, *broker;
    struct io *client;
    struct wire wires[2];
    struct wire_request requests[2];
    bool responded[2];
};

#define VOTERS "controller.quorum.voters=1@10.0.0.1:9093"
static const char *const of_controller[] = {"process.roles=controller", "listeners=CONTROLLER://:9093",
                                            "advertised.listeners=CONTROLLER://10.0.0.1:9093", VOTERS};
static const char *const of_broker[] = {"process.roles=broker", "listeners=PLAINTEXT://:9092", VOTERS};

static void request_done(struct wire_request *a)
{
    struct roles_world *w = a->arg;

    CHECK_OK(a->err);
    w->responded[a - w->requests] = true;
}

static void client_begin(struct loop *loop, void *arg)
{
    struct roles_world *w = arg;
    struct addr to = sim_addr(1, CONTROLLER_PORT);

    for (int i = 0; i < 2; i++) {
        wire_init(&w->wires[i], w->client, loop);
        wire_request_init(&w->requests[i], w->client);
        w->requests[i].timeout = 10 * INT64_C(1000000000);
        w->requests[i].done = request_done;
        w->requests[i].arg = w;
        wire_dial(&w->wires[i], &to);
    }
}

static void client_end(struct loop *loop, void *arg)
{
    struct roles_world *w = arg;

    for (int i = 0; i < 2; i++)
        wire_cut(&w->wires[i]);
}

static bool client_open(void *arg)
{
    const struct roles_world *w = arg;
    return w->wires[0].open && w->wires[1].open;
}

static void run(struct roles_world *w, int64_t ms)
{
    (void)sim_run(w->sim, NULL, NULL, ms * 1000000);
}

/* A controller that is ready, and two connections to it. */
static void world_init(struct roles_world *w, uint64_t seed)
{
    *w = (struct roles_world){.sim = sim_new(seed)};
    w->controller = weir_node_new(w->sim, 1, 1, of_controller, 4);
    w->broker = weir_node_new(w->sim, 2, 1, of_broker, 3);
    weir_node_start(w->controller);
    CHECK(sim_run(w->sim, weir_node_up, w->controller, WAIT_MS * INT64_C(1000000)));
    if (!w->controller->ready)
        test_fail(__FILE__, __LINE__, "the controller did not start: %s", w->controller->text);
    w->client = sim_node(w->sim, CLIENT);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, client_begin, w));
    CHECK(sim_run(w->sim, client_open, w, WAIT_MS * INT64_C(1000000)));
}

static void stop(struct roles_world *w, struct weir_node *node)
{
    if (!node->io)
        return;
    weir_node_stop(node);
    CHECK(sim_run(w->sim, weir_node_over, node, WAIT_MS * INT64_C(1000000)));
    if (node->why)
        test_fail(__FILE__, __LINE__, "the stop says: %s", node->text);
}

static void world_drop(struct roles_world *w)
{
    stop(w, w->broker);
    stop(w, w->controller);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, client_end, w));
    run(w, 100);
    for (int i = 0; i < 2; i++)
        wire_request_drop(&w->requests[i]);
    weir_node_drop(w->broker);
    weir_node_drop(w->controller);
    sim_drop(w->sim);
}

/* ---- requests ---- */

struct sending {
    struct roles_world *w;
    int i;
    const void *in;
};

static void send_run(struct loop *loop, void *arg)
{
    struct sending *s = arg;

    s->w->responded[s->i] = false;
    CHECK(wire_send(&s->w->wires[s->i], &s->w->requests[s->i], -1, s->in));
}

static void send_request(struct roles_world *w, int i, const void *in)
{
    struct sending s = {w, i, in};

    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_run, &s));
}

static bool has_response(void *arg)
{
    return *(bool *)arg;
}

static const void *wait_for(struct roles_world *w, int i)
{
    CHECK(sim_run(w->sim, has_response, &w->responded[i], WAIT_MS * INT64_C(1000000)));
    return w->requests[i].out;
}

static struct FetchRequest_FetchPartition *fetch_in(struct roles_world *w, int i, struct FetchRequest **out)
{
    *out = WIRE_BUILD(&w->requests[i], Fetch, .topic_id = METADATA_TOPIC_ID, .follower = 7,
                      .follower_epoch = -1);
    return &(*out)->topics.v[0].partitions.v[0];
}

static const struct FetchResponse_PartitionData *fetched(const struct FetchResponse *out)
{
    CHECK_EQ(out->error_code, 0);
    CHECK(out->responses.n == 1 && out->responses.v[0].partitions.n == 1);
    return &out->responses.v[0].partitions.v[0];
}

/* Fetches all committed records, from the first offset on. */
static const struct FetchResponse_PartitionData *fetch_all(struct roles_world *w, int i)
{
    struct FetchRequest *in;

    (void)fetch_in(w, i, &in);
    send_request(w, i, in);
    return fetched(wait_for(w, i));
}

/* Writes one metadata record by changing a setting of all brokers. */
static void write_one(struct roles_world *w, int i, const char *value)
{
    const struct IncrementalAlterConfigsResponse *out;

    send_request(w, i,
                 WIRE_BUILD(&w->requests[i], IncrementalAlterConfigs, .type = CONFIG_BROKER,
                            .name = "log.retention.ms", .value = value));
    out = wait_for(w, i);
    CHECK(out->responses.n == 1);
    CHECK_EQ(out->responses.v[0].error_code, 0);
}

/* ---- the controller ---- */

/* A controller without the broker role starts, changes metadata and restarts. It starts no disk threads for partitions. */
TEST(roles, a_controller_runs_without_a_broker)
{
    struct roles_world w;

    world_init(&w, 1);
    CHECK(!w.controller->node->serving);
    write_one(&w, 0, "1000000");
    CHECK(fetch_all(&w, 1)->high_watermark > 3);
    stop(&w, w.controller);
    weir_node_start(w.controller);
    CHECK(sim_run(w.sim, weir_node_up, w.controller, WAIT_MS * INT64_C(1000000)));
    CHECK(w.controller->ready);
    world_drop(&w);
}

static const struct refusal_row {
    int32_t leader_epoch;
    int64_t offset;
    int16_t error;
} refusals[] = {
    {0, 0, 74},       /* FENCED_LEADER_EPOCH */
    {99, 0, 75},      /* UNKNOWN_LEADER_EPOCH */
    {-1, 1000000, 1}, /* OFFSET_OUT_OF_RANGE: it leads, and has no such offset */
    {-1, -1, 1},
};

/* A metadata fetch with a wrong epoch or offset gets Kafka's error code, and the response names the leader. */
TEST_EACH(roles, invalid_fetches, refusals)
{
    struct FetchRequest *in;
    struct roles_world w;
    struct FetchRequest_FetchPartition *p;
    const struct FetchResponse_PartitionData *out;

    world_init(&w, 2);
    p = fetch_in(&w, 0, &in);
    p->current_leader_epoch = row->leader_epoch;
    p->fetch_offset = row->offset;
    send_request(&w, 0, in);
    out = fetched(wait_for(&w, 0));
    CHECK_EQ(out->error_code, row->error);
    if (row->offset >= 0)
        CHECK_EQ(out->current_leader.leader_id, 1);
    if (row->leader_epoch >= 0) /* a Kafka broker needs the leader's address too */
        CHECK_EQ(((const struct FetchResponse *)wait_for(&w, 0))->node_endpoints.n, 1);
    CHECK_EQ(out->records.len, 0);
    world_drop(&w);
}

/* A fetch on the controller listener gets an error if it is for a topic other than the metadata log, or comes from another cluster's
 * broker. */
TEST(roles, fetches_of_other_topics)
{
    const struct FetchResponse *out;
    struct FetchRequest *in;
    struct roles_world w;

    world_init(&w, 3);
    (void)fetch_in(&w, 0, &in);
    in->topics.v[0].topic_id.b[0] = 5;
    send_request(&w, 0, in);
    CHECK_EQ(fetched(wait_for(&w, 0))->error_code, 100);
    (void)fetch_in(&w, 0, &in);
    in->cluster_id = SLICE("another");
    send_request(&w, 0, in);
    out = wait_for(&w, 0);
    CHECK_EQ(out->error_code, 104);
    world_drop(&w);
}

/* If a fetcher's metadata log has diverged, the response says where the fetcher's last epoch ends in the leader's log. */
TEST(roles, a_fetch_that_diverges)
{
    const struct FetchResponse_PartitionData *out;
    struct FetchRequest_FetchPartition *p;
    struct FetchRequest *in;
    struct roles_world w;

    world_init(&w, 4);
    write_one(&w, 0, "1000000");
    p = fetch_in(&w, 0, &in);
    p->fetch_offset = 4;
    p->last_fetched_epoch = 1; /* it is 2 */
    send_request(&w, 0, in);
    out = fetched(wait_for(&w, 0));
    CHECK_EQ(out->error_code, 0);
    CHECK_EQ(out->diverging_epoch.epoch, 1);
    CHECK_EQ(out->diverging_epoch.end_offset, 1);
    CHECK_EQ(out->records.len, 0);
    world_drop(&w);
}

/* A fetch at the end of the metadata log waits until an entry commits or the fetch times out. */
TEST(roles, a_fetch_at_the_end_waits_for_a_commit)
{
    const struct FetchResponse_PartitionData *out;
    struct FetchRequest_FetchPartition *p;
    struct FetchRequest *in;
    struct roles_world w;
    int64_t end, began;

    world_init(&w, 5);
    (void)fetch_all(&w, 1); /* an unused connection would be closed */
    run(&w, 1000);          /* the controller's own registration is a record too */
    end = fetch_all(&w, 0)->high_watermark;
    for (int i = 0; i < 2; i++) {
        p = fetch_in(&w, 0, &in);
        p->fetch_offset = end;
        in->max_wait_ms = 3000;
        began = sim_now(w.sim);
        send_request(&w, 0, in);
        run(&w, 2900);
        CHECK(!w.responded[0]);
        if (i == 1)
            write_one(&w, 1, "2000000");
        out = fetched(wait_for(&w, 0));
        CHECK(sim_now(w.sim) - began < 3050 * INT64_C(1000000));
        CHECK_EQ(out->records.len > 0, i == 1);
        CHECK_EQ(out->high_watermark, end + i);
    }
    world_drop(&w);
}

/* A controller shuts down without waiting for pending fetches of the metadata log to time out. */
TEST(roles, a_stop_ends_fetches_that_wait)
{
    struct FetchRequest_FetchPartition *p;
    struct FetchRequest *in;
    struct roles_world w;
    int64_t end, began;

    world_init(&w, 6);
    run(&w, 1000);
    end = fetch_all(&w, 0)->high_watermark;
    p = fetch_in(&w, 0, &in);
    p->fetch_offset = end;
    in->max_wait_ms = 9000;
    send_request(&w, 0, in);
    run(&w, 100);
    began = sim_now(w.sim);
    stop(&w, w.controller);
    CHECK(w.responded[0]);
    CHECK(sim_now(w.sim) - began < 1000 * INT64_C(1000000));
    world_drop(&w);
}

/* The controller tracks how far each observer has fetched the metadata log. */
TEST(roles, observers_are_remembered)
{
    const struct observers *f;
    struct roles_world w;
    int64_t end;

    world_init(&w, 7);
    f = control_observers(w.controller->node->control);
    CHECK_EQ(observers_count(f), 0);
    end = fetch_all(&w, 0)->high_watermark;
    CHECK_EQ(observers_count(f), 1);
    CHECK_EQ(observers_at(f, 0)->replica, 7);
    CHECK_EQ(observers_at(f, 0)->end, 0);
    CHECK_EQ(observers_at(f, 0)->caught_up_ms, -1);
    weir_node_start(w.broker);
    run(&w, 1000);
    CHECK_EQ(observers_count(f), 2);
    CHECK_EQ(observers_at(f, 1)->replica, 2);
    CHECK(observers_at(f, 1)->end >= end);
    CHECK(observers_at(f, 1)->caught_up_ms > 0);
    world_drop(&w);
}

/* DescribeQuorum lists observers, and omits those that were silent for five minutes. */
TEST(roles, observers_are_described)
{
    const struct DescribeQuorumResponse *out;
    const struct DescribeQuorumResponse_PartitionData *p = NULL;
    struct roles_world w;

    world_init(&w, 11);
    weir_node_start(w.broker);
    CHECK(sim_run(w.sim, weir_node_up, w.broker, WAIT_MS * INT64_C(1000000)));
    for (int round = 0; round < 2; round++) {
        struct DescribeQuorumRequest *in = wire_in(&w.requests[0], API_DescribeQuorum);

        PROTO_ARRAY_NEW(&w.requests[0].arena, DescribeQuorumRequest_TopicData, in->topics, 1);
        in->topics.v[0].topic_name = SLICE(METADATA_TOPIC);
        PROTO_ARRAY_NEW(&w.requests[0].arena, DescribeQuorumRequest_PartitionData, in->topics.v[0].partitions,
                        1);
        run(&w, 100);
        send_request(&w, 0, in);
        out = wait_for(&w, 0);
        CHECK_EQ(out->error_code, 0);
        p = &out->topics.v[0].partitions.v[0];
        CHECK_EQ(p->current_voters.n, 1);
        CHECK_EQ(p->observers.n, round == 0);
        if (round == 0) {
            CHECK_EQ(p->observers.v[0].replica_id, 2);
            CHECK_EQ(p->observers.v[0].log_end_offset, p->high_watermark);
            CHECK(p->observers.v[0].last_caught_up_timestamp > 0);
            weir_node_crash(w.broker, SIM_PROCESS);
            run(&w, 301000);
        }
    }
    world_drop(&w);
}

/* ---- the broker ---- */

#define LOG_FILE "/data/0/__cluster_metadata-0/00000000000000000000.log"

static void check_same_log(struct roles_world *w)
{
    uint8_t ours[1 << 14], theirs[1 << 14];
    size_t n = 0, m = 0;

    CHECK_OK(sim_file_read(w->sim, 2, LOG_FILE, 0, ours, sizeof(ours), &n));
    CHECK_OK(sim_file_read(w->sim, 1, LOG_FILE, 0, theirs, sizeof(theirs), &m));
    CHECK(n > 200 && n == m && memcmp(ours, theirs, n) == 0);
}

/* A broker outside the quorum starts, and its copy of the metadata log follows every commit at once. */
TEST(roles, a_broker_copies_the_log)
{
    struct roles_world w;

    world_init(&w, 8);
    weir_node_start(w.broker);
    CHECK(sim_run(w.sim, weir_node_up, w.broker, WAIT_MS * INT64_C(1000000)));
    CHECK(w.broker->ready);
    run(&w, 20);
    check_same_log(&w);
    write_one(&w, 0, "3000000");
    run(&w, 20);
    check_same_log(&w);
    stop(&w, w.controller);
    run(&w, 3000);
    weir_node_start(w.controller);
    run(&w, 3000);
    check_same_log(&w);
    world_drop(&w);
}

/* A broker can be stopped while it waits for a controller that never responds. */
TEST(roles, a_broker_stops_while_it_waits)
{
    struct roles_world w;

    world_init(&w, 9);
    weir_node_crash(w.controller, SIM_POWER);
    weir_node_start(w.broker);
    run(&w, 5000);
    CHECK(!w.broker->ready && !w.broker->stopped);
    stop(&w, w.broker);
    world_drop(&w);
}

/* ---- three controllers ---- */

#define THREE "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093"
enum { N_THREE = 3, FOLLOWER = 4 };

struct three_world {
    struct sim *sim;
    struct weir_node *nodes[N_THREE + 1]; /* the last is the broker */
};

static struct weir_node *three_new(struct sim *s, int id)
{
    char advertised[64];
    const char *controller[] = {"process.roles=controller", "listeners=CONTROLLER://:9093", advertised,
                                THREE};
    const char *broker[] = {"process.roles=broker", "listeners=PLAINTEXT://:9092", THREE};

    (void)snprintf(advertised, sizeof(advertised), "advertised.listeners=CONTROLLER://10.0.0.%d:9093", id);
    return id == FOLLOWER ? weir_node_new(s, id, 1, broker, 3) : weir_node_new(s, id, 1, controller, 4);
}

static void three_ready(struct three_world *w)
{
    for (int i = 0; i <= N_THREE; i++) {
        if (!w->nodes[i]->io)
            continue;
        CHECK(sim_run(w->sim, weir_node_up, w->nodes[i], WAIT_MS * INT64_C(1000000)));
        if (!w->nodes[i]->ready)
            test_fail(__FILE__, __LINE__, "node %d did not start: %s", i + 1, w->nodes[i]->text);
    }
}

/* NULL: no leader. */
static struct weir_node *three_leader(struct three_world *w)
{
    for (int i = 0; i < N_THREE; i++)
        if (w->nodes[i]->io && w->nodes[i]->node->control &&
            control_quorum_view(w->nodes[i]->node->control).leader == i + 1)
            return w->nodes[i];
    return NULL;
}

static bool follows_newer(void *arg)
{
    struct three_world *w = arg;
    struct weir_node *leader = three_leader(w);
    const struct control *c = w->nodes[N_THREE]->node->control;
    struct quorum_view v;

    if (!c)
        return false;
    v = control_quorum_view(c);
    return leader && v.leader == leader->id &&
           v.committed == control_quorum_view(leader->node->control).committed;
}

static void three_begin(struct three_world *w, uint64_t seed)
{
    *w = (struct three_world){.sim = sim_new(seed)};
    for (int i = 0; i <= N_THREE; i++)
        w->nodes[i] = three_new(w->sim, i + 1);
    for (int i = 0; i < N_THREE; i++)
        weir_node_start(w->nodes[i]);
}

static void three_end(struct three_world *w)
{
    for (int i = N_THREE; i >= 0; i--) {
        weir_node_stop(w->nodes[i]);
        CHECK(sim_run(w->sim, weir_node_over, w->nodes[i], WAIT_MS * INT64_C(1000000)));
        if (w->nodes[i]->why)
            test_fail(__FILE__, __LINE__, "node %d stops: %s", i + 1, w->nodes[i]->text);
        weir_node_drop(w->nodes[i]);
    }
    sim_drop(w->sim);
}

/* If metadata records are corrupt on one voter's disk, a broker fetches them from another voter. */
TEST(roles, damaged_records_come_from_another_voter)
{
    struct three_world w;
    struct weir_node *broker;

    three_begin(&w, 12);
    three_ready(&w);
    (void)sim_run(w.sim, NULL, NULL, 2000000000);
    broker = w.nodes[N_THREE];
    CHECK_OK(sim_file_flip(w.sim, 1, LOG_FILE, 100, 4));
    weir_node_start(broker);
    three_ready(&w);
    CHECK(trace_count(io_trace(broker->io), TR_quorum_fetch_bad) > 0);
    CHECK(trace_count(io_trace(broker->io), TR_metadata_fetch_from) > 1);
    three_end(&w);
}

/* If a voter is partitioned from the others and knows no leader, a starting broker fetches from another voter. */
TEST(roles, a_voter_without_a_leader_is_skipped)
{
    struct three_world w;

    three_begin(&w, 13);
    (void)sim_run(w.sim, NULL, NULL, 3000000000);
    for (int i = 2; i <= N_THREE; i++) {
        sim_partition(w.sim, 1, i, true);
        sim_partition(w.sim, i, 1, true);
    }
    (void)sim_run(w.sim, NULL, NULL, 3000000000);
    weir_node_start(w.nodes[N_THREE]);
    CHECK(sim_run(w.sim, weir_node_up, w.nodes[N_THREE], 15 * INT64_C(1000000000)));
    CHECK(w.nodes[N_THREE]->ready);
    sim_heal(w.sim);
    (void)sim_run(w.sim, NULL, NULL, 3000000000);
    three_end(&w);
}

/* When the leader dies, a broker finds the next one through another voter, soon after the election. Restarted nodes keep their log. */
TEST(roles, a_broker_finds_the_next_leader)
{
    struct three_world w;
    int64_t began;

    three_begin(&w, 10);
    weir_node_start(w.nodes[N_THREE]);
    three_ready(&w);
    for (int round = 0; round < 4; round++) {
        struct weir_node *leader = three_leader(&w);
        int32_t epoch = control_quorum_view(w.nodes[N_THREE]->node->control).epoch;

        CHECK(leader);
        began = sim_now(w.sim);
        weir_node_crash(leader, round % 2 ? SIM_POWER : SIM_PROCESS);
        CHECK(sim_run(w.sim, follows_newer, &w, 10 * INT64_C(1000000000)));
        CHECK(control_quorum_view(w.nodes[N_THREE]->node->control).epoch > epoch);
        if (round == 0) /* its port refuses: found at once */
            CHECK(sim_now(w.sim) - began < 500 * INT64_C(1000000));
        CHECK(sim_now(w.sim) - began < 3000 * INT64_C(1000000));
        weir_node_start(leader);
        three_ready(&w);
    }
    weir_node_crash(w.nodes[N_THREE], SIM_POWER);
    weir_node_start(w.nodes[N_THREE]);
    CHECK(sim_run(w.sim, follows_newer, &w, 10 * INT64_C(1000000000)));
    three_end(&w);
}

/* Starts the controllers, and returns their leader. The broker's bootstrap servers are the leader, if `lists_leader`, and one follower. */
static int three_begin_with_bootstrap(struct three_world *w, char servers[static 128], bool lists_leader)
{
    const char *sets[] = {"process.roles=broker", "listeners=PLAINTEXT://:9092",
                          "controller.quorum.voters=", servers};
    char first[32];

    three_begin(w, 10);
    three_ready(w);
    (void)sim_run(w->sim, NULL, NULL, 2 * NS_PER_S);
    const int leader = three_leader(w)->id;
    (void)snprintf(first, sizeof(first), "10.0.0.%d:9093,", leader);
    (void)snprintf(servers, 128, "controller.quorum.bootstrap.servers=%s10.0.0.%d:9093",
                   lists_leader ? first : "", leader % N_THREE + 1);
    weir_node_drop(w->nodes[N_THREE]);
    w->nodes[N_THREE] = weir_node_new(w->sim, FOLLOWER, 1, sets, 4);
    return leader;
}

/* A broker finds the new leader, although it knows the vanished one twice: by its id, and as its first bootstrap server. */
TEST(roles, a_broker_gets_past_a_vanished_leader_that_it_knows_twice)
{
    char servers[128];
    struct three_world w;
    const int leader = three_begin_with_bootstrap(&w, servers, true);

    sim_partition(w.sim, FOLLOWER, leader, true); /* only another voter names the leader's address */
    weir_node_start(w.nodes[N_THREE]);
    CHECK(sim_run(w.sim, follows_newer, &w, 5 * NS_PER_S));
    sim_heal(w.sim);
    three_ready(&w);
    (void)sim_run(w.sim, NULL, NULL, 3 * NS_PER_S);
    weir_node_crash(w.nodes[leader - 1], SIM_POWER);
    CHECK(sim_run(w.sim, follows_newer, &w, 5 * NS_PER_S));
    weir_node_start(w.nodes[leader - 1]);
    three_ready(&w);
    three_end(&w);
}

/* If the leader and the only bootstrap server are silent, a broker asks a voter that it knows from the metadata. */
TEST(roles, a_broker_gets_past_two_silent_voters)
{
    char servers[128];
    struct three_world w;
    const int leader = three_begin_with_bootstrap(&w, servers, false);

    weir_node_start(w.nodes[N_THREE]);
    three_ready(&w);
    sim_partition(w.sim, FOLLOWER, leader % N_THREE + 1, true);
    weir_node_crash(w.nodes[leader - 1], SIM_POWER);
    CHECK(sim_run(w.sim, follows_newer, &w, 15 * NS_PER_S));
    sim_heal(w.sim);
    weir_node_start(w.nodes[leader - 1]);
    three_ready(&w);
    three_end(&w);
}
