/* controller_channel: requests to the active controller on another node. The node of net_world stands for all
 * controllers. */
#include "base/call.h"
#include "broker/api/handlers.h"
#include "broker/peer/controller_channel.h"
#include "broker/peer/leader_apis.h"
#include "broker/request/net.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/Metadata.h"
#include "tests/unit/broker/support/net_world.h"
#include "tests/unit/config/config_world.h"
#include "tests/wire/requests.h"

enum { SELF = 3, LEADER = 5, OTHER = 6, DEAD = 7, SILENT = 8, ACCEPTED = 41 };

struct caller {
    struct net_world *w;
    struct io *io;
    struct node node;
    struct net_loop net;
    struct net_loop *nets[1];
    struct loop *control;
    struct controller_channel *channel;
    struct free_list free_list;
    struct image *image;
    struct small_world settings;
    struct controller_call call, other;
    struct arena arena;
    struct MetadataRequest in;
    struct msg ended_msg;
    int32_t leader, epoch; /* for leader_run() */
    int64_t timeout_ms;
    int32_t left_ms;
    bool done, ended;
};

static void on_net(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    c->net = (struct net_loop){.node = &c->node, .loop = loop, .image = c->image};
    pool_queue_init(&c->net.dialing, pool_start(c->io), DIALING_JOBS);
    c->nets[0] = &c->net;
}

static void controller_add(struct caller *c, int32_t id, const char *host, uint16_t port)
{
    const struct endpoint at = {.name = SLICE("CONTROLLER"), .host = SLICE(host), .port = port};
    const struct meta_record r = {.type = RECORD_REGISTER_CONTROLLER,
                                  .register_controller = {.id = id, .endpoints = &at, .n_endpoints = 1}};

    image_replay(c->image, &c->free_list, &r);
}

static void begin(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    c->control = loop;
    c->node.io = c->io;
    c->node.heap = io_heap(c->io);
    c->node.id = SELF;
    free_list_init(&c->free_list, c->node.heap);
    c->image = image_new(&c->free_list);
    controller_add(c, LEADER, "10.0.0.1", NET_WORLD_PORT);
    controller_add(c, OTHER, "10.0.0.1", NET_WORLD_PORT);
    controller_add(c, DEAD, "10.0.0.1", NET_WORLD_PORT + 1);
    controller_add(c, SILENT, "10.0.0.1", NET_WORLD_PORT);
    image_seal(c->image);
    arena_init(&c->arena, c->node.heap, SIZE_MAX);
    c->node.net_shared = net_shared_new(&c->node, &c->w->limits, handler_find);
    c->node.leader_apis = leader_apis_new(&c->node, loop);
    c->channel = controller_channel_new(&c->node, loop);
}

static void open_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    c->node.net = c->nets;
    c->node.n_net = 1;
    controller_channel_open(c->channel, &c->net);
}

static void caller_init(struct caller *c, uint64_t seed, void (*handler)(struct request *r))
{
    *c = (struct caller){.w = net_world_new(seed)};
    c->w->run = handler;
    c->io = sim_node(c->w->sim, 2);
    c->node.config = small_config(
        &c->settings, "controller.listener.names=CONTROLLER\ncontroller.socket.timeout.ms=3000\n");
    CHECK(sim_call(c->w->sim, c->io, LOOP_DISK, begin, c));
    CHECK(sim_call(c->w->sim, c->io, LOOP_NET, on_net, c));
    CHECK(sim_call(c->w->sim, c->io, LOOP_DISK, open_run, c));
}

static void leader_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;
    controller_channel_set_leader(c->channel, c->leader, c->epoch);
}

static void set_leader(struct caller *c, int32_t id)
{
    c->leader = id;
    CHECK(sim_call(c->w->sim, c->io, LOOP_DISK, leader_run, c));
}

static enum err read_response(struct controller_call *call)
{
    const struct MetadataResponse *out = call->out;

    return out->controller_id == ACCEPTED ? E_OK : E_NOT_CONTROLLER;
}

static void call_done(struct controller_call *call)
{
    ((struct caller *)call->arg)->done = true;
}

static void send_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    proto_defaults(&MetadataRequest_type, &c->in);
    c->done = false;
    c->call = (struct controller_call){.api_key = API_Metadata,
                                       .in = &c->in,
                                       .arena = &c->arena,
                                       .timeout_ms = c->timeout_ms,
                                       .left_ms = &c->left_ms,
                                       .read = read_response,
                                       .done = call_done,
                                       .arg = c};
    controller_channel_send(c->channel, &c->call);
    CHECK(!c->done);
}

static void send_call(struct caller *c, int64_t timeout_ms)
{
    c->timeout_ms = timeout_ms;
    CHECK(sim_call(c->w->sim, c->io, LOOP_DISK, send_run, c));
}

static bool is_done(void *arg)
{
    return ((struct caller *)arg)->done;
}

static bool done_within(struct caller *c, int64_t ms)
{
    return sim_run(c->w->sim, is_done, c, ms * 1000000);
}

static void on_stopped(struct msg *msg)
{
    container_of(msg, struct caller, ended_msg)->ended = true;
}

static void end_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    leader_apis_end(c->node.leader_apis);
    controller_channel_stop(c->channel, call_begin(loop, &c->ended_msg, on_stopped));
}

static bool is_ended(void *arg)
{
    return ((struct caller *)arg)->ended;
}

static void drop_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    controller_channel_drop(c->channel);
    leader_apis_drop(c->node.leader_apis);
    net_shared_drop(c->node.net_shared);
    image_unref(c->image, &c->free_list);
    free_list_drain(&c->free_list);
    arena_drop(&c->arena);
}

static void caller_end(struct caller *c)
{
    CHECK(sim_call(c->w->sim, c->io, LOOP_DISK, end_run, c));
    CHECK(sim_run(c->w->sim, is_ended, c, INT64_C(1000000000)));
}

static void caller_drop(struct caller *c)
{
    if (!c->ended)
        caller_end(c);
    CHECK(sim_call(c->w->sim, c->io, LOOP_DISK, drop_run, c));
    net_world_drop(c->w);
    heap_drop(c->settings.heap);
}

static void accept_request(struct request *r)
{
    ((struct MetadataResponse *)r->out)->controller_id = ACCEPTED;
    request_respond(r);
}

static void refuse_request(struct request *r)
{
    ((struct MetadataResponse *)r->out)->controller_id = -1;
    request_respond(r);
}

/* If a broker knows no active controller, its request to the controller waits until there is one. */
TEST(controller_channel, a_request_waits_for_an_active_controller)
{
    struct caller c;

    caller_init(&c, 1, accept_request);
    send_call(&c, 5000);
    CHECK(!done_within(&c, 1000) && c.w->n_ran == 0);
    set_leader(&c, LEADER);
    CHECK(done_within(&c, 100));
    CHECK_OK(c.call.err);
    CHECK(c.w->n_ran == 1 && c.call.to == LEADER);
    caller_drop(&c);
}

/* If the controller quorum has no leader, a broker's request to the controller fails exactly at its timeout. */
TEST(controller_channel, a_request_without_an_active_controller_times_out)
{
    struct caller c;

    caller_init(&c, 2, accept_request);
    send_call(&c, 300);
    CHECK(!done_within(&c, 299));
    CHECK(done_within(&c, 2));
    CHECK(c.call.err == E_REQUEST_TIMED_OUT);
    caller_drop(&c);
}

/* After NOT_CONTROLLER, a broker retries its request on the same controller with a back-off, or at once on a newly elected one. */
TEST(controller_channel, not_controller_is_retried_with_a_delay)
{
    struct caller c;

    caller_init(&c, 3, refuse_request);
    set_leader(&c, LEADER);
    send_call(&c, 60000);
    CHECK(!done_within(&c, 5000));
    CHECK(c.w->n_ran >= 8 && c.w->n_ran <= 20);
    c.w->run = accept_request;
    set_leader(&c, OTHER);
    CHECK(done_within(&c, 100));
    CHECK(!c.call.err && c.call.to == OTHER);
    CHECK(c.left_ms <= 55000 && c.left_ms > 54000); /* the time that is left, not the whole again */
    caller_drop(&c);
}

/* If the active controller is dead, a broker retries its request until the next active controller handles it. */
TEST(controller_channel, a_request_to_a_dead_controller_reaches_its_successor)
{
    struct caller c;

    caller_init(&c, 4, accept_request);
    set_leader(&c, DEAD);
    send_call(&c, 60000);
    CHECK(!done_within(&c, 2000));
    set_leader(&c, LEADER);
    CHECK(done_within(&c, 100));
    CHECK_OK(c.call.err);
    caller_drop(&c);
}

/* If another controller becomes active while the former one doesn't respond, a broker sends its pending request to the new one after a
 * short wait. */
TEST(controller_channel, a_silent_former_leader_is_disconnected)
{
    struct caller c;

    caller_init(&c, 5, net_world_hold);
    set_leader(&c, SILENT);
    send_call(&c, 60000);
    CHECK(!done_within(&c, 1000) && c.w->n_held == 1);
    c.w->run = accept_request;
    set_leader(&c, LEADER);
    CHECK(!done_within(&c, FORMER_LEADER_WAIT_MS - 10));
    CHECK(done_within(&c, 100));
    CHECK(!c.call.err && c.call.to == LEADER);
    caller_drop(&c);
}

/* A request of an earlier epoch is sent again even if the same controller leads. It may have lost power in between. */
TEST(controller_channel, a_reelected_leader_gets_a_request_again)
{
    struct caller c;

    caller_init(&c, 5, net_world_hold);
    set_leader(&c, SILENT);
    send_call(&c, 60000);
    set_leader(&c, SILENT);
    CHECK(!done_within(&c, 1000) && c.w->n_held == 1);
    c.w->run = accept_request;
    c.epoch++;
    set_leader(&c, SILENT);
    CHECK(done_within(&c, 2 * FORMER_LEADER_WAIT_MS));
    CHECK_OK(c.call.err);
    caller_drop(&c);
}

/* If the active controller doesn't respond, a broker sends its request again after controller.socket.timeout.ms. */
TEST(controller_channel, a_request_to_a_silent_controller_is_retried)
{
    struct caller c;

    caller_init(&c, 8, net_world_hold);
    set_leader(&c, SILENT);
    send_call(&c, 60000);
    CHECK(!done_within(&c, 2990) && c.w->n_held == 1);
    c.w->run = accept_request;
    CHECK(done_within(&c, 1000));
    CHECK(!c.call.err && c.w->n_ran == 2 && c.left_ms <= 57000 && c.left_ms > 56000);
    caller_drop(&c);
}

static void send_for_another_user(struct loop *loop, void *arg)
{
    struct caller *c = arg;

    c->other = c->call;
    c->other.user = 1;
    controller_channel_send(c->channel, &c->other);
}

/* A request that takes long doesn't hold up the response to another user. */
TEST(controller_channel, users_do_not_wait_for_each_other)
{
    struct caller c;

    caller_init(&c, 8, net_world_hold);
    set_leader(&c, LEADER);
    send_call(&c, 60000);
    CHECK(!done_within(&c, 100));
    c.w->run = accept_request;
    CHECK(sim_call(c.w->sim, c.io, LOOP_DISK, send_for_another_user, &c));
    CHECK(done_within(&c, 100) && c.other.out && !c.call.out);
    caller_drop(&c);
}

/* If a node becomes the active controller while its own request waits for one, the request is returned unsent, to be handled locally. */
TEST(controller_channel, the_active_controller_handles_its_own_requests_locally)
{
    struct caller c;

    caller_init(&c, 6, accept_request);
    send_call(&c, 60000);
    set_leader(&c, SELF);
    CHECK(done_within(&c, 10));
    CHECK(c.call.here && c.call.err == E_NOT_CONTROLLER && c.w->n_ran == 0);
    caller_drop(&c);
}

/* When a broker stops its channel to the controller, a pending request fails with NOT_CONTROLLER, whether or not it was already sent. */
TEST(controller_channel, stopping_fails_pending_requests)
{
    for (int under_way = 0; under_way < 2; under_way++) {
        struct caller c;

        caller_init(&c, 7, net_world_hold);
        if (under_way)
            set_leader(&c, SILENT);
        send_call(&c, 60000);
        CHECK(!done_within(&c, 100));
        caller_end(&c);
        CHECK(c.done && c.call.err == E_NOT_CONTROLLER && !c.call.here);
        caller_drop(&c);
    }
}

/* ---- API versions of the active controller ---- */

struct client_response {
    struct heap *heap;
    struct arena arena;
    void *out;
};

static void copy_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;
    c->w->loops[0].controller = c->net.controller;
}

static void forget_run(struct loop *loop, void *arg)
{
    struct caller *c = arg;
    c->w->loops[0].controller = (struct api_ranges){.known = false};
}

/* Sends a request to the broker as a client, and returns the decoded response. */
static void *request_as_client(struct caller *c, struct client_response *t, int16_t key, int16_t version,
                               const void *in)
{
    void (*versions)(struct request * r) = c->w->versions;
    const struct proto_api *api = proto_api(key);
    struct bytes b;
    struct raw *r;

    net_world_run(c->w, 1); /* what is on its way to the caller's loop arrives */
    c->w->versions = NULL;
    CHECK(sim_call(c->w->sim, c->w->io, LOOP_NET, copy_run, c));
    t->heap = heap_new(false);
    arena_init(&t->arena, t->heap, SIZE_MAX);
    bytes_init(&b, t->heap);
    r = raw_dial(c->w, 4);
    frame_add(&b, key, version, 1, in);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
    net_world_run(c->w, 10);
    t->out = proto_new(api->response, &t->arena, 1);
    CHECK_OK(proto_response_body(
        api, version, slice_of(arena_copy(&t->arena, raw_response(r, 0)).p, raw_response(r, 0).len),
        &t->arena, t->out));
    raw_free(r);
    CHECK(sim_call(c->w->sim, c->w->io, LOOP_NET, forget_run, c));
    c->w->versions = versions;
    return t->out;
}

static void client_response_drop(struct client_response *t)
{
    arena_drop(&t->arena);
    heap_drop(t->heap);
}

/* Is that API announced with exactly these versions? max -1: is it missing? */
static bool announces(struct caller *c, int16_t key, int min, int max)
{
    bool is = max < 0;
    const struct ApiVersionsResponse *out;
    struct ApiVersionsRequest in;
    struct client_response t;

    proto_defaults(&ApiVersionsRequest_type, &in);
    in.client_software_name = in.client_software_version = SLICE("t");
    out = request_as_client(c, &t, API_ApiVersions, 4, &in);
    CHECK(out->api_keys.n > 10);
    for (int i = 0; i < out->api_keys.n; i++)
        if (out->api_keys.v[i].api_key == key)
            is = out->api_keys.v[i].min_version == min && out->api_keys.v[i].max_version == max;
    client_response_drop(&t);
    return is;
}

static bool announces_own(struct caller *c, int16_t key)
{
    return announces(c, key, proto_api(key)->version_min, proto_api(key)->stable_max);
}

/* Responds to ApiVersions like a controller with newer DeleteTopics, older CreateTopics, no DescribeQuorum, and no common version of
 * AlterConfigs. */
static void announce_less(struct request *r)
{
    struct ApiVersionsResponse *out = r->out;

    net_world_of(r)->n_held++; /* counts the ApiVersions requests */
    PROTO_ARRAY_NEW(&r->arena, ApiVersionsResponse_ApiVersion, out->api_keys, 5);
    out->api_keys.v[0] = (struct ApiVersionsResponse_ApiVersion){.api_key = API_Metadata, .max_version = 13};
    out->api_keys.v[1] = (struct ApiVersionsResponse_ApiVersion){
        .api_key = API_CreateTopics, .min_version = 0, .max_version = 5};
    out->api_keys.v[2] = (struct ApiVersionsResponse_ApiVersion){
        .api_key = API_DeleteTopics, .min_version = 4, .max_version = 99};
    out->api_keys.v[3] = (struct ApiVersionsResponse_ApiVersion){
        .api_key = API_AlterConfigs, .min_version = 50, .max_version = 51};
    out->api_keys.v[4] =
        (struct ApiVersionsResponse_ApiVersion){.api_key = API_Produce, .min_version = 5, .max_version = 6};
    request_respond(r);
}

static void call_and_wait(struct caller *c)
{
    send_call(c, 5000);
    CHECK(done_within(c, 1000));
    CHECK_OK(c->call.err);
}

/* For an API that it forwards, a broker advertises only the versions that the active controller also supports, and hides the API if there
 * are none. Its other APIs are unaffected. */
TEST(controller_channel, forwarded_apis_have_shared_versions)
{
    struct caller c;

    caller_init(&c, 9, accept_request);
    c.w->versions = announce_less;
    set_leader(&c, LEADER);
    CHECK(announces_own(&c, API_CreateTopics) && announces_own(&c, API_DescribeQuorum));
    call_and_wait(&c);
    call_and_wait(&c);
    CHECK_EQ(c.w->n_held, 1);
    CHECK(announces(&c, API_CreateTopics, proto_api(API_CreateTopics)->version_min, 5));
    CHECK(announces(&c, API_DeleteTopics, 4, proto_api(API_DeleteTopics)->stable_max));
    CHECK(announces(&c, API_AlterConfigs, 0, -1) && announces(&c, API_DescribeQuorum, 0, -1));
    CHECK(announces(&c, API_Produce, 0, proto_api(API_Produce)->stable_max) &&
          announces_own(&c, API_Metadata));
    caller_drop(&c);
}

/* If a broker must forward a request in a version that the active controller doesn't support, it responds with UNSUPPORTED_VERSION. */
TEST(controller_channel, a_version_the_controller_lacks_is_refused)
{
    const struct DescribeQuorumResponse *quorum;
    const struct CreateTopicsResponse *created;
    struct DescribeQuorumRequest describe;
    struct caller c;
    struct client_response t;

    caller_init(&c, 11, accept_request);
    c.w->versions = announce_less;
    set_leader(&c, LEADER);
    call_and_wait(&c);
    proto_defaults(&DescribeQuorumRequest_type, &describe);
    const void *create = BUILD_REQUEST(&c.arena, CreateTopics, .topic = "t", .timeout_ms = 1000);
    for (int16_t version = 6; version <= 7; version++) {
        created = request_as_client(&c, &t, API_CreateTopics, version, create);
        CHECK_EQ(created->topics.n, 1);
        CHECK(slice_eq(created->topics.v[0].name, SLICE("t")));
        CHECK_EQ(created->topics.v[0].error_code, err_wire(E_UNSUPPORTED_VERSION));
        client_response_drop(&t);
    }
    quorum = request_as_client(&c, &t, API_DescribeQuorum, 2, &describe);
    CHECK_EQ(quorum->error_code, err_wire(E_UNSUPPORTED_VERSION));
    client_response_drop(&t);
    caller_drop(&c);
}

static bool announces_less(struct caller *c)
{
    return announces(c, API_CreateTopics, proto_api(API_CreateTopics)->version_min, 5);
}

/* The versions that a broker advertises for forwarded APIs follow the active controller, which may be the node itself. While there is no
 * active controller, they stay as they were. */
TEST(controller_channel, advertised_versions_follow_the_active_controller)
{
    struct caller c;

    caller_init(&c, 10, accept_request);
    c.w->versions = announce_less;
    set_leader(&c, LEADER);
    call_and_wait(&c);
    CHECK(announces_less(&c));
    set_leader(&c, -1);
    CHECK(announces_less(&c));
    c.w->versions = NULL;
    set_leader(&c, OTHER);
    CHECK(announces_less(&c));
    call_and_wait(&c);
    CHECK(announces_own(&c, API_CreateTopics) && announces_own(&c, API_DescribeQuorum));
    set_leader(&c, LEADER);
    CHECK(announces_less(&c));
    set_leader(&c, SELF);
    CHECK(announces_own(&c, API_CreateTopics) && announces_own(&c, API_DescribeQuorum));
    caller_drop(&c);
}
