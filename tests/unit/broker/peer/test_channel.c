/* Tests channels on net_world's node. The node calls itself by its id, or by its address as if it were another node. The caller runs on
 * a DISK loop. */
#include "base/call.h"
#include "broker/peer/channel.h"
#include "net/seen_addresses.h"
#include "proto/schema/Metadata.h"
#include "tests/unit/broker/support/net_world.h"

enum { SELF = 1, UNKNOWN = 9, TIMEOUT_MS = 1000, ALLOWED = 41 };
static const char ADDRESS[] = "10.0.0.1:9092";

struct caller {
    struct net_world *w;
    struct small_world settings;
    struct channel_options options;
    struct channel *channel;
    struct node_call call;
    struct MetadataRequest in;
    struct arena arena;
    struct msg stop;
    struct slice as_user;
    bool as_broker;
    int n_done;
    int n_done_at_stop; /* -1: the channel hasn't stopped */
};

static void respond(struct request *r)
{
    bool allowed = may(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);

    ((struct MetadataResponse *)r->out)->controller_id = allowed ? ALLOWED : -1;
    request_respond(r);
}

static void caller_init(struct caller *c, void (*handler)(struct request *r))
{
    struct net_world *w = net_world_new(1);

    *c = (struct caller){.w = w,
                         .options = {.net = &w->loops[0], .to = DIAL_BROKERS, .timeout_ms = TIMEOUT_MS},
                         .as_broker = true,
                         .n_done_at_stop = -1};
    w->run = handler;
    w->node.id = SELF;
    w->node.config = small_config(&c->settings, "");
    arena_init(&c->arena, c->settings.heap, SIZE_MAX);
    proto_defaults(&MetadataRequest_type, &c->in);
}

static void call_done(struct node_call *call)
{
    struct caller *c = container_of(call, struct caller, call);

    (void)loop_now(c->options.home); /* asserts that this is the home loop */
    c->n_done++;
}

static void send_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    c->options.home = loop;
    if (!c->channel)
        c->channel = channel_new(&c->options, "test-%d", SELF);
    c->n_done = 0;
    channel_send(c->channel, &c->call);
    CHECK(c->n_done == 0);
}

/* Sends a call, and lets a tenth of its timeout pass. */
static void send_from(struct caller *c, enum loop_kind home, struct target to)
{
    c->call = (struct node_call){.to = to,
                                 .api_key = API_Metadata,
                                 .as_user = c->as_user,
                                 .as_broker = c->as_broker,
                                 .in = &c->in,
                                 .arena = &c->arena,
                                 .done = call_done};
    CHECK(sim_call(c->w->sim, c->w->io, home, send_run, c));
    net_world_run(c->w, TIMEOUT_MS / 10);
}

static void send_to(struct caller *c, struct target to)
{
    send_from(c, LOOP_DISK, to);
}

static bool was_allowed(const struct caller *c)
{
    CHECK(c->n_done == 1 && c->call.err == E_OK);
    return ((const struct MetadataResponse *)c->call.out)->controller_id == ALLOWED;
}

static void stopped(struct msg *call)
{
    struct caller *c = container_of(call, struct caller, stop);

    c->n_done_at_stop = c->n_done;
}

static void stop_run(struct msg *msg)
{
    struct caller *c = container_of(msg, struct caller, stop);

    channel_stop(c->channel, call_begin(c->options.home, msg, stopped));
}

static void stop_post(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    loop_post(c->options.home, &c->stop, stop_run);
}

static void caller_stop(struct caller *c)
{
    CHECK(sim_call(c->w->sim, c->w->io, LOOP_NET, stop_post, c));
    net_world_run(c->w, 100);
    CHECK(c->n_done_at_stop >= 0);
}

static void caller_drop(struct caller *c)
{
    if (c->n_done_at_stop < 0)
        caller_stop(c);
    net_world_drop(c->w); /* checks that no memory is left */
    arena_drop(&c->arena);
    heap_drop(c->settings.heap);
}

/* If a node sends a request to a host and port, the response is delivered on the sending thread, and the connection stays open for the next
 * request. */
TEST(channel, a_request_to_an_address_keeps_its_connection)
{
    struct caller c;

    caller_init(&c, respond);
    send_to(&c, to_address(ADDRESS));
    CHECK(was_allowed(&c));
    send_to(&c, to_address(ADDRESS));
    CHECK(was_allowed(&c) && net_counts(c.w->loops[0].net)->connections == 1);
    caller_drop(&c);
}

/* If a channel for requests to other nodes has the option `transient`, it closes its connection once the response has arrived. */
TEST(channel, a_transient_channel_keeps_no_connection)
{
    struct caller c;

    caller_init(&c, respond);
    c.options.transient = true;
    send_to(&c, to_address(ADDRESS));
    CHECK(was_allowed(&c) && net_connections(c.w->loops[0].net) == 0);
    caller_drop(&c);
}

/* A request to an unknown node or a malformed address fails. The error is never delivered from inside channel_send(), even if the sender
 * runs on the network thread. */
TEST(channel, a_request_without_an_address_fails_asynchronously)
{
    struct caller c;

    caller_init(&c, respond);
    send_from(&c, LOOP_NET, to_node(UNKNOWN));
    CHECK(c.n_done == 1 && c.call.err == E_BROKER_NOT_AVAILABLE && !c.call.out);
    send_from(&c, LOOP_NET, to_address("no-port"));
    CHECK(c.n_done == 1 && c.call.err == E_INVALID_REQUEST);
    caller_drop(&c);
}

/* A request that a broker sends to itself reaches the handler without a connection. */
TEST(channel, a_request_to_itself_needs_no_socket)
{
    struct caller c;

    caller_init(&c, respond);
    send_to(&c, to_node(SELF));
    CHECK(was_allowed(&c) && net_counts(c.w->loops[0].net)->connections == 0);
    caller_drop(&c);
}

/* A request that a node sends to itself in-process needs no ACL, but the same request over a connection does. */
TEST(channel, only_an_in_process_request_needs_no_acl)
{
    const struct authorizer denies_all = {0};
    struct caller c;

    caller_init(&c, respond);
    c.w->node.authorizer = &denies_all;
    send_to(&c, to_node(SELF));
    CHECK(was_allowed(&c));
    send_to(&c, to_address(ADDRESS));
    CHECK(!was_allowed(&c));
    caller_drop(&c);
}

/* A request to the node itself gets no rights from being local: a user has its own, and a request without a principal is refused. */
TEST(channel, a_request_to_itself_needs_a_principal)
{
    const struct authorizer only_ann = {.super_users = "User:ann"};
    struct caller c;

    caller_init(&c, respond);
    c.as_broker = false;
    send_to(&c, to_node(SELF));
    CHECK(c.n_done == 1 && c.call.err == E_CLUSTER_AUTHORIZATION_FAILED);
    c.w->node.authorizer = &only_ann;
    c.as_user = SLICE("ann");
    send_to(&c, to_node(SELF));
    CHECK(was_allowed(&c));
    c.as_user = principal_broker.name;
    send_to(&c, to_node(SELF));
    CHECK(!was_allowed(&c));
    caller_drop(&c);
}

/* A broker's requests to itself fail until it accepts connections, because until then its metadata may be that of a previous run. */
TEST(channel, a_request_to_itself_fails_until_the_broker_accepts_connections)
{
    struct caller c;

    caller_init(&c, respond);
    c.w->shared->serves = false;
    send_to(&c, to_node(SELF));
    CHECK(c.n_done == 1 && c.call.err == E_BROKER_NOT_AVAILABLE);
    caller_drop(&c);
}

/* A request that a node sends to itself times out like any other, and a late response is dropped. */
TEST(channel, a_request_to_itself_times_out)
{
    struct caller c;

    caller_init(&c, net_world_hold);
    send_to(&c, to_node(SELF));
    CHECK(c.n_done == 0);
    net_world_run(c.w, TIMEOUT_MS);
    CHECK(c.n_done == 1 && c.call.err == E_TIMEOUT);
    net_world_respond(c.w, 0);
    net_world_run(c.w, 10);
    CHECK(c.n_done == 1);
    caller_drop(&c);
}

/* If the handler aborts a request that the node sent to itself, the sender gets E_RESET, as it would over a connection. */
TEST(channel, an_aborted_request_to_itself_fails_like_a_connection_reset)
{
    struct caller c;

    caller_init(&c, request_abort);
    send_to(&c, to_node(SELF));
    CHECK(c.n_done == 1 && c.call.err == E_RESET);
    caller_drop(&c);
}

static void cancel_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    channel_cancel(c->channel, c->call.to.node);
}

/* channel_cancel() fails a request that waits for its response with E_CANCELED, whether it went to another node or to the node itself. */
TEST(channel, cancel_fails_the_pending_request_to_a_node)
{
    for (int local = 0; local < 2; local++) {
        struct caller c;

        caller_init(&c, net_world_hold);
        send_to(&c, local ? to_node(SELF) : to_node_at(UNKNOWN, ADDRESS));
        CHECK(c.w->n_held == 1 && sim_call(c.w->sim, c.w->io, LOOP_DISK, cancel_run, &c));
        net_world_run(c.w, 100);
        CHECK(c.n_done == 1 && c.call.err == E_CANCELED);
        if (local)
            net_world_respond(c.w, 0);
        caller_drop(&c);
    }
}

/* When a node stops its channel for outgoing requests, a pending request fails with E_CANCELED before the stop completes, even if the
 * receiver never responds. */
TEST(channel, stopping_cancels_pending_requests_first)
{
    for (int local = 0; local < 2; local++) {
        struct caller c;

        caller_init(&c, net_world_hold);
        send_to(&c, local ? to_node(SELF) : to_address(ADDRESS));
        caller_stop(&c);
        CHECK(c.n_done_at_stop == 1 && c.call.err == E_CANCELED);
        if (local)
            net_world_respond(c.w, 0);
        caller_drop(&c);
    }
}

static const struct stale_name {
    const char *address; /* this node listens at node1; node2 refuses, and node3 is silent */
    int32_t node;
    int seen_at;
    enum err err;
} STALE_NAMES[] = {
    {"node2:9092", SELF, 1, E_OK},
    {"node3:9092", SELF, 1, E_OK},
    {"unknown:9092", SELF, 1, E_OK},
    {"node1:9092", SELF, 3, E_OK}, /* behind NAT */
    {"node2:9092", SELF, 3, E_REFUSED},
    {"node3:9092", SELF, 2, E_TIMEOUT}, /* a gateway's refusal isn't the node's death */
    {"node1:9092", UNKNOWN, 1, E_BROKER_NOT_AVAILABLE},
    {"node2:9092", UNKNOWN, 1, E_REFUSED},
    {"10.0.0.2:9092", SELF, 1, E_REFUSED},
};

/* If a host name fails, a call goes to where its node was last seen. It reaches no other node, and otherwise has the name's error. */
TEST_EACH(channel, a_failing_name_gives_way_to_the_seen_address, STALE_NAMES)
{
    struct caller c;
    struct seen_addresses seen = {0};
    const struct addr at = sim_addr(row->seen_at, 0);

    caller_init(&c, respond);
    (void)sim_node(c.w->sim, 2);
    struct seen_address a = {.node = row->node, .at = io_clock(c.w->io)};
    memcpy(a.ip, at.ip, IP_BYTES);
    seen_addresses_add(&seen, &a);
    c.w->node.seen_addresses = &seen;
    c.options.to = DIAL_CONTROLLERS;
    send_to(&c, to_node_at(row->node, row->address));
    net_world_run(c.w, TIMEOUT_MS);
    CHECK_EQ(c.n_done, 1);
    CHECK_EQ(c.call.err, row->err);
    caller_drop(&c);
}
