/* Client quotas in a whole node: each client keeps to its rate, and the others aren't slowed down. */
#include "broker/security/quotas.h"
#include "metadata/quota.h"
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ShareFetch.h"
#include "proto/schema/WriteTxnMarkers.h"
#include "tests/unit/broker/services/share/share_world.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdlib.h>

/* A client may use the quota of ten windows at once, and again when these windows are over. The rate is the average over eleven. */
enum { QUOTA = 100000, FILL = 9000, WARM_S = 22, MEASURED_S = 66 };

static void quota_set_for(struct node_world *w, const char *type, const char *entity, const char *name,
                          double value)
{
    struct AlterClientQuotasRequest *in = node_in(w, 0, API_AlterClientQuotas);
    struct arena *a = &w->requests[0].arena;
    const struct AlterClientQuotasResponse *out;

    PROTO_ARRAY_NEW(a, AlterClientQuotasRequest_EntryData, in->entries, 1);
    PROTO_ARRAY_NEW(a, AlterClientQuotasRequest_EntityData, in->entries.v[0].entity, 1);
    in->entries.v[0].entity.v[0].entity_type = SLICE(type);
    in->entries.v[0].entity.v[0].entity_name = entity ? SLICE(entity) : SLICE_NULL;
    PROTO_ARRAY_NEW(a, AlterClientQuotasRequest_OpData, in->entries.v[0].ops, 1);
    in->entries.v[0].ops.v[0].key = SLICE(name);
    in->entries.v[0].ops.v[0].value = value;
    out = node_request(w, 0, 1, in);
    CHECK_EQ(out->entries.v[0].error_code, 0);
}

static void quota_set(struct node_world *w, const char *client, const char *name, double value)
{
    quota_set_for(w, "client-id", client, name, value);
}

/* The bytes of requests or responses that a connection has transferred. */
struct load {
    int wire;
    bool fetches;
    int64_t bytes, responses;
};

static void load_send(struct node_world *w, const struct load *l)
{
    const struct node_batch b = {.producer_id = -1, .n = 1, .fill = FILL};
    const void *in;

    if (l->fetches) {
        node_send(w, l->wire, 12, node_fetch_in(w, l->wire, "t", 0, 0, 0, 1));
        return;
    }
    node_produce_make(w, l->wire, "t", l->wire, 1, &b, &in);
    node_send(w, l->wire, 9, in);
}

/* Each connection sends its next request as soon as it has a response. */
static void loads_run(struct node_world *w, struct load *v, int n, int64_t seconds)
{
    for (int64_t ms = 0; ms < seconds * 1000; ms += 5) {
        node_run(w, 5);
        for (int i = 0; i < n; i++) {
            if (!node_has_response(w, v[i].wire))
                continue;
            v[i].bytes += v[i].fetches ? (int64_t)node_fetched(w->requests[v[i].wire].out)->records.len
                                       : (int64_t)w->requests[v[i].wire].frame.len - 4;
            v[i].responses++;
            load_send(w, &v[i]);
        }
    }
}

static void check_rate(int64_t bytes)
{
    int64_t rate = bytes / MEASURED_S;

    if (rate < QUOTA * 95 / 100 || rate > QUOTA * 105 / 100)
        test_fail(__FILE__, __LINE__, "%lld bytes a second, the quota is %d", (long long)rate, QUOTA);
}

/* Three connections of one client on different network threads together keep to its produce quota within 5 %. A client without a quota
 * isn't throttled. */
TEST(quotas, the_produce_quota_holds_across_network_threads)
{
    const char *const sets[] = {"num.serving.threads=3"};
    struct node_world *w = node_world_new(1, 1, sets, 1);
    struct load v[] = {{.wire = 1}, {.wire = 2}, {.wire = 3}}, free = {.wire = 0};

    CHECK_EQ(node_topic(w, "t", 4, NULL, 0), 0);
    quota_set(w, "greedy", QUOTA_PRODUCE, QUOTA);
    for (int i = 0; i < 3; i++) {
        w->wires[v[i].wire].client_id = "greedy";
        load_send(w, &v[i]);
    }
    loads_run(w, v, 3, WARM_S);
    v[0].bytes = v[1].bytes = v[2].bytes = 0;
    loads_run(w, v, 3, MEASURED_S);
    check_rate(v[0].bytes + v[1].bytes + v[2].bytes);
    load_send(w, &free);
    loads_run(w, &free, 1, 1);
    CHECK(free.responses >= 150); /* nearly one in each turn */
    node_world_drop(w);
}

/* Consumers keep to their quota within 5 %. A throttled Fetch gets no records and a throttle time. */
TEST(quotas, fetch_rate_holds)
{
    const struct node_batch b = {.producer_id = -1, .n = 1, .fill = FILL};
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    struct load v[] = {{.wire = 1, .fetches = true}, {.wire = 2, .fetches = true}};
    const struct FetchResponse *out;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "t", 0, &b)->error_code, 0);
    quota_set(w, "greedy", QUOTA_FETCH, QUOTA);
    for (int i = 0; i < 2; i++) {
        w->wires[v[i].wire].client_id = "greedy";
        load_send(w, &v[i]);
    }
    loads_run(w, v, 2, WARM_S);
    v[0].bytes = v[1].bytes = 0;
    loads_run(w, v, 2, MEASURED_S);
    check_rate(v[0].bytes + v[1].bytes);
    while ((out = node_wait(w, 1, 20000))->throttle_time_ms == 0)
        load_send(w, &v[0]);
    CHECK_EQ(node_fetched(out)->records.len, 0);
    node_world_drop(w);
}

static const struct CreateTopicsResponse *create(struct node_world *w, int wire, const char *name)
{
    node_send(w, wire, 7, WIRE_BUILD(&w->requests[wire], CreateTopics, .topic = name, .partitions = 5));
    return node_wait(w, wire, 60000);
}

/* A client that has created more partitions than its quota allows is refused, and succeeds after the throttle time. */
TEST(quotas, controller_mutations_are_refused_for_a_while)
{
    const char *const sets[] = {"controller.quota.window.num=2"};
    struct node_world *w = node_world_new(1, 1, sets, 1);
    const struct CreateTopicsResponse *out;

    quota_set(w, "greedy", QUOTA_MUTATIONS, 1);
    w->wires[1].client_id = w->wires[2].client_id = "greedy";
    out = create(w, 1, "a");
    CHECK_EQ(out->topics.v[0].error_code, 0);
    CHECK(out->throttle_time_ms > 2000 && out->throttle_time_ms <= 3000);
    out = create(w, 2, "b");
    CHECK_EQ(out->topics.v[0].error_code, err_wire(E_THROTTLING_QUOTA_EXCEEDED));
    CHECK(out->throttle_time_ms > 0);
    out = create(w, 2, "b"); /* handled when that time is over */
    CHECK_EQ(out->topics.v[0].error_code, 0);
    node_world_drop(w);
}

/* A topic stays if its deletion is refused because the client has exceeded controller_mutation_rate. */
TEST(quotas, a_throttled_deletion_deletes_nothing)
{
    struct node_world *w = node_world_new(1, 1, (const char *[]){"controller.quota.window.num=2"}, 1);
    const struct DeleteTopicsResponse *out;

    quota_set(w, "greedy", QUOTA_MUTATIONS, 1);
    w->wires[1].client_id = w->wires[2].client_id = "greedy";
    CHECK_EQ(create(w, 1, "a")->topics.v[0].error_code, 0);
    out = node_request(
        w, 2, 5, WIRE_BUILD(&w->requests[2], DeleteTopics, .topic = "a", .timeout_ms = 1000, .version = 5));
    CHECK_EQ(out->responses.n, 1);
    CHECK_EQ(out->responses.v[0].error_code, err_wire(E_THROTTLING_QUOTA_EXCEEDED));
    CHECK_EQ(node_offset(w, "a", 0, -1), 0);
    node_world_drop(w);
}

/* A client whose quota is 1 % of a thread's time can send 200 requests per second, because each takes 50 us in the simulator. */
TEST(quotas, the_request_time_quota_holds)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    struct load v[] = {{.wire = 1, .fetches = true}};
    const int64_t expected = 200 * MEASURED_S;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    quota_set(w, "greedy", QUOTA_REQUESTS, 0.5);
    w->wires[1].client_id = "greedy";
    load_send(w, &v[0]);
    loads_run(w, v, 1, WARM_S);
    v[0].responses = 0;
    loads_run(w, v, 1, MEASURED_S);
    CHECK(v[0].responses > expected / 2 * 90 / 100 && v[0].responses < expected / 2 * 110 / 100);
    node_world_drop(w);
}

static void markers_send(struct node_world *w, int wire)
{
    struct WriteTxnMarkersRequest *in = node_in(w, wire, API_WriteTxnMarkers);
    struct arena *a = &w->requests[wire].arena;

    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarker, in->markers, 1);
    in->markers.v[0].producer_id = 1;
    node_send(w, wire, 1, in);
}

/* Brokers and clients may share a quota, such as that of ANONYMOUS. Requests between brokers are neither throttled by it nor counted
 * against it. */
TEST(quotas, requests_between_brokers_are_exempt)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    struct load client = {.wire = 1, .fetches = true};
    struct FetchRequest *in;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    quota_set(w, "shared", QUOTA_REQUESTS, 0.5);
    w->wires[1].client_id = w->wires[2].client_id = "shared";
    for (int i = 0; i < 5000; i++) { /* much more than clients may send */
        in = node_fetch_in(w, 2, "t", 0, 0, 0, 1);
        in->replica_id = 2;
        node_send(w, 2, 12, in);
        (void)node_wait(w, 2, 100);
    }
    load_send(w, &client);
    loads_run(w, &client, 1, 1);
    CHECK(client.responses >= 150); /* the account is unused */
    loads_run(w, &client, 1, 30);
    CHECK(client.responses < 150 * 30);
    for (int i = 0; i < 20; i++) {
        markers_send(w, 2);
        (void)node_wait(w, 2, 100);
    }
    node_world_drop(w);
}

static void connect_again(struct loop *loop, void *arg)
{
    struct wire *wire = &((struct node_world *)arg)->wires[1];
    const struct addr to = sim_addr(1, WEIR_NODE_PORT);

    (void)loop;
    if (wire->dialled)
        wire_cut(wire);
    else
        wire_dial(wire, &to);
}

/* Connects as often as it can. Returns the number of connections that the node accepted. */
static int connections_make(struct node_world *w, int64_t seconds)
{
    int n = 0;

    for (int64_t ms = 0; ms < seconds * 1000; ms += 20) {
        CHECK(sim_call(w->sim, w->client, LOOP_NET, connect_again, w));
        node_run(w, 20);
        n += w->wires[1].dialled && w->wires[1].open;
    }
    return n;
}

/* An address may open as many connections as its quota allows, within 5 %. Those above it are closed at once. */
TEST(quotas, connection_rate_of_an_address_holds)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    int n;

    CHECK(connections_make(w, 2) >= 40);
    quota_set_for(w, "ip", "10.0.0.9", QUOTA_CONNECTS, 5);
    (void)connections_make(w, WARM_S);
    n = connections_make(w, MEASURED_S);
    if (n < 5 * MEASURED_S * 95 / 100 || n > 5 * MEASURED_S * 105 / 100)
        test_fail(__FILE__, __LINE__, "%d connections in %d s, the quota is 5 a second", n, MEASURED_S);
    node_world_drop(w);
}

/* A user who takes all meters with its client ids doesn't make another user wait. */
TEST(quotas, many_client_ids_slow_only_their_user)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    const struct node *n = w->whole->node;
    struct quota_client c = {.user = SLICE("eve")};
    int32_t delay_ms = 0;

    quota_set(w, NULL, QUOTA_MUTATIONS, 1);
    for (int i = 0; i < 20000; i++) {
        c.client_id = slice_of(&i, sizeof(i));
        delay_ms = quotas_use(n->quotas, n->serving->v[0]->image, &c, QUOTA_MUTATIONS, 1, QUOTA_COUNT, 0);
    }
    CHECK(delay_ms > 0);
    c = (struct quota_client){SLICE("bob"), SLICE("app")};
    CHECK_EQ(quotas_use(n->quotas, n->serving->v[0]->image, &c, QUOTA_MUTATIONS, 1, QUOTA_COUNT, 0), 0);
    node_world_drop(w);
}

/* Dead letters keep to the produce quota of the member that has rejected their records, and none is lost. */
TEST(quotas, dead_letters_count_as_produced)
{
    enum { RECORDS = 1500 };
    struct share_world w = share_world_new(1, "errors.deadletterqueue.auto.create.topics.enable=true", 0);

    share_set(&w, "errors.deadletterqueue.topic.name", "dlq.t");
    quota_set(w.node, "greedy", QUOTA_PRODUCE, 7000);
    w.node->wires[1].client_id = "greedy";
    share_produce(&w, 0, RECORDS);
    (void)share_fetch_next(&w, 1);
    CHECK_EQ(share_ack(&w, 1, 0, RECORDS - 1, ACK_REJECT), 0);
    node_run(w.node, 5000);
    CHECK(node_offset(w.node, "dlq.t", 0, -1) < RECORDS);
    node_run(w.node, 30000);
    CHECK_EQ(node_offset(w.node, "dlq.t", 0, -1), RECORDS);
    node_world_drop(w.node);
}

/* A ShareFetch pays for the calls to the share coordinator that it causes. */
TEST(quotas, share_state_calls_count_as_request_time)
{
    struct share_world w = share_world_new(200, NULL, 0);
    const struct ShareFetchResponse *out;

    quota_set(w.node, "greedy", QUOTA_REQUESTS, 0.01);
    w.node->wires[1].client_id = "greedy";
    out = node_request(w.node, 1, -1, share_fetch_in(&w, 1));
    CHECK(out->throttle_time_ms > 0);
    node_world_drop(w.node);
}
