#include "net/client/client.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/Metadata.h"
#include "tests/unit/broker/support/net_world.h"

/* A tool on node 2 that talks to the node of net_world. */
struct tool {
    struct net_world *w;
    struct io *io;
    struct pool_queue dialing;
    struct client *client;
    const char *bootstrap;
    int64_t timeout_ns, setup_ns;
    struct client_call *calls[4];
    struct arena arena;
    int pending;   /* calls */
    int completed; /* how often the last pending call has ended */
    bool closed;
    void (*first)(struct tool *t);
    enum err new_err;
};

static void tool_begin(struct loop *loop, void *arg)
{
    struct tool *t = arg;
    struct client_options o = {.io = t->io,
                               .net = loop,
                               .dialing = &t->dialing,
                               .bootstrap = t->bootstrap,
                               .client_id = "tool",
                               .software_version = "1.0",
                               .timeout_ns = t->timeout_ns,
                               .setup_ns = t->setup_ns,
                               .setup_max_ns = 2 * t->setup_ns};

    pool_queue_init(&t->dialing, pool_start(t->io), DIALING_JOBS);
    arena_init(&t->arena, io_heap(t->io), SIZE_MAX);
    t->new_err = client_new(&o, &t->client);
    if (!t->new_err)
        t->first(t);
}

static void tool_start(struct tool *t, struct net_world *w, const char *bootstrap,
                       void (*first)(struct tool *t))
{
    *t = (struct tool){.w = w,
                       .bootstrap = bootstrap,
                       .timeout_ns = INT64_C(2) * 1000000000,
                       .setup_ns = INT64_C(100) * 1000000,
                       .first = first};
    t->io = sim_node(w->sim, 2);
    CHECK(sim_call(w->sim, t->io, LOOP_NET, tool_begin, t));
}

static void tool_closed(void *arg)
{
    struct tool *t = arg;

    arena_drop(&t->arena);
    t->closed = true;
}

static void tool_end(struct loop *loop, void *arg)
{
    struct tool *t = arg;

    (void)loop;
    client_close(t->client, tool_closed, t);
}

static void tool_stop(struct tool *t)
{
    CHECK(sim_call(t->w->sim, t->io, LOOP_NET, tool_end, t));
    net_world_run(t->w, 100);
    CHECK(t->closed);
}

static void call_done(struct client_call *call)
{
    struct tool *t = call->arg;

    t->completed += --t->pending == 0;
}

static void *default_request(struct tool *t, int16_t api_key)
{
    return proto_new(proto_api(api_key)->request, &t->arena, 1);
}

static struct client_call *send_call(struct tool *t, struct client_route route, int16_t api_key,
                                     const void *in)
{
    struct client_call *call = arena_alloc(&t->arena, sizeof(*call));

    client_call_init(call, api_key, route, in, &t->arena);
    call->done = call_done;
    call->arg = t;
    t->pending++;
    client_send(t->client, call);
    return call;
}

static void send_api_versions_thrice(struct tool *t)
{
    struct ApiVersionsRequest *in = default_request(t, API_ApiVersions);

    in->client_software_name = SLICE("tool");
    in->client_software_version = SLICE("1");
    for (int i = 0; i < 3; i++)
        t->calls[i] = send_call(t, client_any(), API_ApiVersions, in);
}

static bool announces(const struct ApiVersionsResponse *out, int16_t key)
{
    for (int i = 0; i < out->api_keys.n; i++)
        if (out->api_keys.v[i].api_key == key)
            return true;
    return false;
}

/* The client may have several requests in flight. Each gets its response, in the highest API version that both sides support. */
TEST(client, parallel_calls_get_their_responses)
{
    struct net_world *w = net_world_new(1);
    struct tool t;

    tool_start(&t, w, "10.0.0.1:9092", send_api_versions_thrice);
    net_world_run(w, 100);
    CHECK_EQ(t.completed, 1);
    for (int i = 0; i < 3; i++) {
        const struct ApiVersionsResponse *out = t.calls[i]->out;

        CHECK_OK(t.calls[i]->err);
        CHECK_EQ(t.calls[i]->version, 5);
        CHECK_EQ(out->error_code, 0);
        CHECK(announces(out, API_ApiVersions) && !announces(out, API_Vote));
    }
    tool_stop(&t);
    net_world_drop(w);
}

/* If a bootstrap address refuses the connection, the client tries the next one. */
TEST(client, tries_every_bootstrap_address)
{
    struct net_world *w = net_world_new(2);
    struct tool t;

    tool_start(&t, w, "10.0.0.1:1, 10.0.0.1:9092", send_api_versions_thrice);
    net_world_run(w, 500);
    CHECK_EQ(t.completed, 1);
    CHECK_OK(t.calls[2]->err);
    tool_stop(&t);
    net_world_drop(w);
}

static const struct {
    const char *bootstrap;
} hanging_servers[] = {
    {"10.0.0.3:1, 10.0.0.1:9092"}, /* its packets are dropped */
    {"node3:9092, 10.0.0.1:9092"}, /* the name server doesn't answer */
    {"node3:1, 10.0.0.3:1, 10.0.0.3:2, 10.0.0.3:5, 10.0.0.1:1, 10.0.0.3:3, 10.0.0.1:9092, 10.0.0.3:4"},
};

static void send_again(struct loop *loop, void *arg)
{
    struct tool *t = arg;

    t->first(t);
}

/* However many bootstrap servers hang, calls get their response soon if one server responds. */
TEST_EACH(client, hanging_bootstrap_servers_delay_calls_only_briefly, hanging_servers)
{
    struct net_world *w = net_world_new(3);
    struct tool t;

    sim_node(w->sim, 3);
    sim_partition(w->sim, 2, 3, true);
    sim_name(w->sim, 3, E_TIMEOUT, NS_PER_S);
    tool_start(&t, w, row->bootstrap, send_api_versions_thrice);
    net_world_run(w, 400);
    CHECK_EQ(t.completed, 1);
    CHECK_OK(t.calls[2]->err);
    net_world_run(w, 1000);
    tool_stop(&t);
    net_world_drop(w);
}

/* If the first address of a bootstrap name is silent, the second one gets its turn after a second. */
TEST(client, skips_a_silent_address_of_a_name)
{
    struct net_world *w = net_world_new(3);
    struct tool t = {.w = w,
                     .io = sim_node(w->sim, 2),
                     .bootstrap = "node3-and-1:9092",
                     .timeout_ns = 60 * NS_PER_S,
                     .first = send_api_versions_thrice};

    sim_node(w->sim, 3);
    sim_partition(w->sim, 2, 3, true);
    CHECK(sim_call(w->sim, t.io, LOOP_NET, tool_begin, &t));
    net_world_run(w, 1200);
    CHECK_EQ(t.completed, 1);
    CHECK_OK(t.calls[2]->err);
    tool_stop(&t);
    net_world_drop(w);
}

static void send_to_a_name(struct tool *t)
{
    t->calls[0] = send_call(t, client_address(SLICE("node3-and-1"), 9092), API_ApiVersions,
                            default_request(t, API_ApiVersions));
}

/* If a call expires while one address of a name is silent, the next call begins with the next address. */
TEST(client, the_next_call_tries_the_next_address)
{
    struct net_world *w = net_world_new(3);
    struct tool t = {.w = w,
                     .io = sim_node(w->sim, 2),
                     .bootstrap = "10.0.0.1:9092",
                     .timeout_ns = NS_PER_S / 2,
                     .first = send_to_a_name};

    sim_node(w->sim, 3);
    sim_partition(w->sim, 2, 3, true);
    CHECK(sim_call(w->sim, t.io, LOOP_NET, tool_begin, &t));
    net_world_run(w, 600);
    CHECK_EQ(t.calls[0]->err, E_TIMEOUT);
    CHECK(sim_call(w->sim, t.io, LOOP_NET, send_again, &t));
    net_world_run(w, 600);
    CHECK_OK(t.calls[0]->err);
    tool_stop(&t);
    net_world_drop(w);
}

/* If an address is silent, the client gives it up after the setup timeout. That timeout doubles with each failure, up to a maximum. */
TEST(client, the_setup_timeout_doubles)
{
    static const int timeouts_ms[] = {100, 200, 200};
    struct net_world *w = net_world_new(3);
    struct tool t;

    sim_node(w->sim, 3);
    sim_partition(w->sim, 2, 3, true);
    tool_start(&t, w, "10.0.0.3:1", send_api_versions_thrice);
    for (int i = 0; i < 3; i++) {
        net_world_run(w, timeouts_ms[i] - 20);
        CHECK_EQ(t.completed, i);
        net_world_run(w, 40);
        CHECK(t.completed == i + 1 && t.calls[0]->err == E_TIMEOUT);
        CHECK(sim_call(w->sim, t.io, LOOP_NET, send_again, &t));
    }
    tool_stop(&t);
    net_world_drop(w);
}

/* If all bootstrap servers fail, the calls get the error that tells the most, with the address that it belongs to. */
TEST(client, the_most_telling_error_is_reported)
{
    struct net_world *w = net_world_new(3);
    struct tool t;

    tool_start(&t, w, "10.0.0.1:1,nowhere:2,10.0.0.1:3", send_api_versions_thrice);
    net_world_run(w, 500);
    CHECK_EQ(t.completed, 1);
    CHECK_EQ(t.calls[0]->connect_error->problem, CONNECT_NO_HOST);
    CHECK_STR(t.calls[0]->connect_error->address, "nowhere:2");
    tool_stop(&t);
    net_world_drop(w);
}

/* If all bootstrap addresses refuse the connection, each request fails with E_REFUSED. */
TEST(client, requests_fail_if_all_addresses_refuse)
{
    struct net_world *w = net_world_new(3);
    struct tool t;

    tool_start(&t, w, "10.0.0.1:1,10.0.0.1:2", send_api_versions_thrice);
    net_world_run(w, 500);
    CHECK_EQ(t.completed, 1);
    CHECK_EQ(t.calls[0]->err, E_REFUSED);
    CHECK(t.calls[0]->out == NULL);
    tool_stop(&t);
    net_world_drop(w);
}

static const struct {
    const char *text;
} bad_lists[] = {{""}, {"host"}, {":9092"}, {"host:"}, {"host:0"}, {"host:99999"}, {"a:1,b"}, {"host:12x"}};

/* client_new() rejects a malformed bootstrap list. */
TEST_EACH(client, bad_bootstrap_lists, bad_lists)
{
    struct net_world *w = net_world_new(4);
    struct tool t;

    tool_start(&t, w, row->text, send_api_versions_thrice);
    CHECK_EQ(t.new_err, E_INVALID_REQUEST);
    net_world_drop(w);
}

static void send_vote(struct tool *t)
{
    t->calls[0] = send_call(t, client_any(), API_Vote, default_request(t, API_Vote));
}

/* A call fails with UNSUPPORTED_VERSION if the client and the node share no version of its API. */
TEST(client, no_version_in_common)
{
    struct net_world *w = net_world_new(5);
    struct tool t;

    tool_start(&t, w, "10.0.0.1:9092", send_vote);
    net_world_run(w, 100);
    CHECK_EQ(t.completed, 1);
    CHECK_EQ(t.calls[0]->err, E_UNSUPPORTED_VERSION);
    tool_stop(&t);
    net_world_drop(w);
}

/* ---- Routing: the node supports Metadata, and reports one broker and one topic ---- */

static void announce_metadata(struct request *r)
{
    struct ApiVersionsResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, ApiVersionsResponse_ApiVersion, out->api_keys, 2);
    out->api_keys.v[0] = (struct ApiVersionsResponse_ApiVersion){.api_key = API_Metadata, .max_version = 9};
    out->api_keys.v[1] =
        (struct ApiVersionsResponse_ApiVersion){.api_key = API_ApiVersions, .max_version = 4};
    request_respond(r);
}

static void respond_metadata(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseBroker, out->brokers, 1);
    out->brokers.v[0].node_id = 7;
    out->brokers.v[0].host = SLICE("10.0.0.1");
    out->brokers.v[0].port = NET_WORLD_PORT;
    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseTopic, out->topics, max(in->topics.n, 0));
    for (int i = 0; i < out->topics.n; i++) {
        struct MetadataResponse_MetadataResponseTopic *t = &out->topics.v[i];

        t->name = in->topics.v[i].name;
        if (slice_eq(t->name, SLICE("damaged"))) {
            PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponsePartition, t->partitions, 1);
            t->partitions.v[0].partition_index = INT32_MAX;
            continue;
        }
        if (!slice_eq(t->name, SLICE("here"))) {
            t->error_code = err_wire(E_UNKNOWN_TOPIC_OR_PARTITION);
            continue;
        }
        PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponsePartition, t->partitions, 2);
        t->partitions.v[0].leader_id = 7;
        t->partitions.v[1].partition_index = 1;
        t->partitions.v[1].leader_id = net_world_of(r)->n_ran < 4 ? -1 : 7; /* elected after a while */
    }
    request_respond(r);
}

static void send_to_leaders(struct tool *t)
{
    struct ApiVersionsRequest *in = default_request(t, API_ApiVersions);

    in->client_software_name = in->client_software_version = SLICE("1");
    t->calls[0] = send_call(t, client_leader(SLICE("here"), 0), API_ApiVersions, in);
    t->calls[1] = send_call(t, client_leader(SLICE("gone"), 0), API_ApiVersions, in);
    t->calls[2] = send_call(t, client_leader(SLICE("here"), 1), API_ApiVersions, in);
    t->calls[3] = send_call(t, client_node(7), API_ApiVersions, in);
}

/* The client routes calls to a partition's leader or to a broker by its id. A call waits while its partition has no leader, and fails if the
 * topic doesn't exist. */
TEST(client, finds_leaders_and_brokers)
{
    struct net_world *w = net_world_new(6);
    struct tool t;

    w->versions = announce_metadata;
    w->run = respond_metadata;
    tool_start(&t, w, "10.0.0.1:9092", send_to_leaders);
    net_world_run(w, 100);
    CHECK_EQ(w->n_ran, 1); /* one Metadata request for all calls */
    CHECK_EQ(t.completed, 0);
    CHECK_OK(t.calls[0]->err);
    CHECK(t.calls[0]->out && t.calls[3]->out);
    CHECK_EQ(t.calls[1]->err, E_UNKNOWN_TOPIC_OR_PARTITION);
    net_world_run(w, 1000);
    CHECK_EQ(t.completed, 1);
    CHECK(t.calls[2]->out != NULL);
    CHECK_EQ(w->n_ran, 4);
    tool_stop(&t);
    net_world_drop(w);
}

static void send_to_damaged_topic(struct tool *t)
{
    struct ApiVersionsRequest *in = default_request(t, API_ApiVersions);

    in->client_software_name = in->client_software_version = SLICE("1");
    t->calls[0] = send_call(t, client_leader(SLICE("damaged"), 0), API_ApiVersions, in);
}

/* If a Metadata response has an impossible partition index, the client ignores that partition, and a request to its leader fails. */
TEST(client, ignores_a_partition_with_an_impossible_index)
{
    struct net_world *w = net_world_new(8);
    struct tool t;

    w->versions = announce_metadata;
    w->run = respond_metadata;
    tool_start(&t, w, "10.0.0.1:9092", send_to_damaged_topic);
    net_world_run(w, 60000);
    CHECK_EQ(t.completed, 1);
    CHECK(t.calls[0]->err != E_OK);
    tool_stop(&t);
    net_world_drop(w);
}

/* The first response has a long frame, the second has a short frame that decodes to a large structure, and the third is small. */
static void respond_oversized(struct request *r)
{
    struct MetadataResponse *out = r->out;
    int turn = (net_world_of(r)->n_ran - 1) % 3;

    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseTopic, out->topics,
                    turn == 0   ? 20
                    : turn == 1 ? 10000
                                : 1);
    for (int i = 0; i < out->topics.n; i++)
        out->topics.v[i].name = turn == 0 ? slice_of(arena_alloc(&r->arena, 30000), 30000) : SLICE("t");
    request_respond(r);
}

static void request_oversized(struct tool *t)
{
    for (int i = 0; i < 4; i++)
        t->calls[i] = send_call(t, client_any(), API_Metadata, default_request(t, API_Metadata));
    t->calls[3]->response_more = 1 << 20;
}

/* If a response exceeds its call's size limit, on the wire or decoded, only that call fails. */
TEST(client, a_response_above_its_limit_is_dropped)
{
    struct net_world *w = net_world_new(10);
    struct tool t;

    w->versions = announce_metadata;
    w->run = respond_oversized;
    tool_start(&t, w, "10.0.0.1:9092", request_oversized);
    net_world_run(w, 1000);
    CHECK_EQ(t.completed, 1);
    CHECK_EQ(t.calls[0]->err, E_MESSAGE_TOO_LARGE);
    CHECK_EQ(t.calls[1]->err, E_MESSAGE_TOO_LARGE);
    CHECK_OK(t.calls[2]->err);
    CHECK_OK(t.calls[3]->err);
    CHECK(arena_size(&t.arena) < 900000); /* the last frame and the second */
    tool_stop(&t);
    net_world_drop(w);
}

static void send_metadata(struct tool *t)
{
    t->calls[0] = send_call(t, client_any(), API_Metadata, default_request(t, API_Metadata));
    t->calls[1] = send_call(t, client_node(7), API_Metadata, default_request(t, API_Metadata));
}

/* If the node doesn't respond, a call fails with E_TIMEOUT when its timeout expires. */
TEST(client, silence_is_a_timeout)
{
    struct net_world *w = net_world_new(7);
    struct tool t;

    w->versions = announce_metadata;
    tool_start(&t, w, "10.0.0.1:9092", send_metadata);
    net_world_run(w, 1900);
    CHECK_EQ(t.completed, 0);
    net_world_run(w, 300);
    CHECK_EQ(t.completed, 1);
    CHECK_EQ(t.calls[0]->err, E_TIMEOUT);
    CHECK_EQ(t.calls[1]->err, E_TIMEOUT);
    tool_stop(&t);
    net_world_drop(w);
}

static void send_long_request(struct loop *loop, void *arg)
{
    enum { TOPICS = 50, NAME = 30000 };
    struct tool *t = arg;
    struct MetadataRequest *in = default_request(t, API_Metadata);
    void *name = arena_alloc(&t->arena, NAME);

    (void)loop;
    PROTO_ARRAY_NEW(&t->arena, MetadataRequest_MetadataRequestTopic, in->topics, TOPICS);
    for (int i = 0; i < TOPICS; i++)
        in->topics.v[i].name = slice_of(name, NAME);
    t->calls[0] = send_call(t, client_any(), API_Metadata, in);
}

/* If a paused node stops reading, a partly sent call times out too, and the client can still be closed. */
TEST(client, a_blocked_send_times_out)
{
    struct net_world *w = net_world_new(9);
    struct tool t;

    w->versions = announce_metadata;
    tool_start(&t, w, "10.0.0.1:9092", send_api_versions_thrice);
    net_world_run(w, 1000);
    CHECK_EQ(t.completed, 1);
    sim_pause(w->sim, NET_WORLD_NODE, true);
    CHECK(sim_call(w->sim, t.io, LOOP_NET, send_long_request, &t));
    net_world_run(w, 2200);
    CHECK_EQ(t.completed, 2);
    CHECK_EQ(t.calls[0]->err, E_TIMEOUT);
    tool_stop(&t);
    sim_pause(w->sim, NET_WORLD_NODE, false);
    net_world_drop(w);
}

/* Closing the client completes even while requests are queued or waiting for a response. */
TEST(client, closing_does_not_wait_for_pending_requests)
{
    struct net_world *w = net_world_new(8);
    struct tool t;

    w->versions = announce_metadata;
    tool_start(&t, w, "10.0.0.1:9092", send_metadata);
    net_world_run(w, 100);
    tool_stop(&t);
    net_world_drop(w);
}
