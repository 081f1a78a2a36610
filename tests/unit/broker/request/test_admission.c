/* When requests start, and how much memory they may take (broker/request/admission.c). Clients on different nodes of the simulator
 * have different addresses, so they are different users. */
#include "proto/schema/ListGroups.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/SaslAuthenticate.h"
#include "proto/schema/SaslHandshake.h"
#include "tests/unit/broker/support/net_world.h"

enum { BUDGET = 300000, FRAME = 25000 };

static struct net_world *world(uint64_t seed)
{
    struct net_world *w = net_world_make(seed);

    w->limits.queued_bytes_max = BUDGET;
    return w;
}

/* Sends a Metadata request with that many topics, whose names have that many bytes. */
static void send_topics(struct raw *r, const char *client_id, int topics, size_t name_bytes)
{
    struct MetadataRequest m;
    struct bytes b;
    struct arena a;
    struct slice name;

    bytes_init(&b, r->heap);
    arena_init(&a, r->heap, SIZE_MAX);
    name = slice_of(arena_alloc(&a, name_bytes), name_bytes);
    proto_defaults(&MetadataRequest_type, &m);
    PROTO_ARRAY_NEW(&a, MetadataRequest_MetadataRequestTopic, m.topics, topics);
    for (int i = 0; i < topics; i++)
        m.topics.v[i].name = name;
    CHECK_OK(proto_request_frame(proto_api(API_Metadata), 4, 1, SLICE(client_id), &m, &b, NULL));
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
    arena_drop(&a);
}

static void send_frame(struct raw *r, size_t bytes)
{
    send_topics(r, "test", 1, bytes);
}

/* Sends requests that get no response, until the user's share of memory is full. Returns how many of them have started. */
static int fill_share(struct net_world *w, struct raw **r, int n)
{
    int before = w->n_held;

    for (int i = 0; i < n; i++) {
        send_frame(r[i], FRAME);
        net_world_run(w, 20);
    }
    CHECK(w->n_held > before && w->n_held < before + n);
    return w->n_held - before;
}

static void dial_all(struct net_world *w, struct raw **r, int n, int node)
{
    for (int i = 0; i < n; i++)
        r[i] = raw_dial(w, node);
}

static void free_all(struct raw **r, int n)
{
    for (int i = 0; i < n; i++)
        raw_free(r[i]);
}

static void log_in(struct raw *r, const char *user)
{
    char text[64];
    struct SaslHandshakeRequest hello = {.mechanism = SLICE("PLAIN")};
    struct SaslAuthenticateRequest token = {
        .auth_bytes = slice_of(text, (size_t)snprintf(text, sizeof(text), "%c%s%csecret", 0, user, 0))};
    struct bytes b;

    bytes_init(&b, r->heap);
    frame_add(&b, API_SaslHandshake, 1, 1, &hello);
    frame_add(&b, API_SaslAuthenticate, 1, 2, &token);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
    net_world_run(r->w, 20);
    CHECK_EQ(raw_response_count(r), 2);
}

static const char with_logins[] = "listeners=SASL_PLAINTEXT://10.0.0.1:9092,CONTROLLER://:9093\n"
                                  "sasl.enabled.mechanisms=PLAIN\n"
                                  "listener.name.sasl_plaintext.plain.sasl.jaas.config="
                                  "org.apache.kafka.common.security.plain.PlainLoginModule required "
                                  "user_alice=\"secret\" user_bob=\"secret\" user_node=\"secret\";\n";

/* The requests in flight never hold more memory than the broker's budget for them, and every request is eventually served. */
TEST(admission, requests_stay_within_the_memory_budget_and_all_are_served)
{
    enum { CONNS = 24 };
    struct net_world *w = world(8);
    struct raw *r[CONNS];
    int done = 0;

    net_world_start(w);
    for (int i = 0; i < CONNS; i++) {
        r[i] = raw_dial(w, 2 + i % 3);
        send_frame(r[i], FRAME);
        send_frame(r[i], FRAME);
    }
    for (int turn = 0; turn < 300 && done < 2 * CONNS; turn++) {
        net_world_run(w, 5);
        CHECK(net_budget_used(w->shared) <= BUDGET);
        if (done < w->n_held)
            net_world_respond(w, done++);
    }
    net_world_run(w, 10);
    for (int i = 0; i < CONNS; i++)
        CHECK_EQ(raw_response_count(r[i]), 2);
    free_all(r, CONNS);
    net_world_drop(w);
}

/* A user whose requests wait for memory delays no other user, not even one with the same address. */
TEST(admission, one_user_does_not_delay_another)
{
    enum { CONNS = 10 };
    struct net_world *w = world(44);
    struct raw *alice[CONNS], *bob;
    int held;

    w->properties = with_logins;
    net_world_start(w);
    for (int i = 0; i < CONNS; i++)
        log_in(alice[i] = raw_dial(w, 2 + i % 3), "alice");
    held = fill_share(w, alice, CONNS);
    CHECK(net_memory(w->shared).waited_at > 0);
    log_in(bob = raw_dial(w, 2), "bob");
    send_frame(bob, FRAME);
    net_world_run(w, 20);
    CHECK_EQ(w->n_held, held + 1);
    CHECK(slice_eq(w->held[held]->principal->name, SLICE("bob")));
    free_all(alice, CONNS);
    raw_free(bob);
    net_world_drop(w);
}

/* While a user's large requests wait for memory, the broker still serves that user's small requests. */
TEST(admission, small_requests_overtake_large_ones)
{
    enum { CONNS = 10 };
    struct net_world *w = world(52);
    struct raw *large[CONNS], *small;
    int held;

    net_world_start(w);
    dial_all(w, large, CONNS, 2);
    held = fill_share(w, large, CONNS);
    small = raw_dial(w, 2);
    for (int i = 0; i < 3; i++)
        send_frame(small, 2000);
    net_world_run(w, 20);
    CHECK_EQ(w->n_held, held + 3);
    free_all(large, CONNS);
    raw_free(small);
    net_world_drop(w);
}

/* Clients that use up their memory don't delay a broker's request, even if they share its address and the listener has no
 * authentication. */
TEST(admission, a_broker_does_not_wait_for_clients)
{
    enum { CONNS = 10 };
    struct net_world *w = world(45);
    struct raw *clients[CONNS], *broker;
    int held;

    net_world_start(w);
    dial_all(w, clients, CONNS, 2);
    held = fill_share(w, clients, CONNS);
    broker = raw_dial(w, 2);
    send_topics(broker, "broker-2-fetcher-0", 1, 1);
    send_topics(broker, "broker-2-fetcher-0", 1, FRAME);
    net_world_run(w, 20);
    CHECK_EQ(w->n_held, held + 2);
    free_all(clients, CONNS);
    raw_free(broker);
    net_world_drop(w);
}

static const struct {
    const char *user;
    bool of_cluster;
} claims[] = {{"node", true}, {"alice", false}};

/* A broker's client id alone doesn't let a connection use the memory reserved for brokers: it also needs the CLUSTER_ACTION permission. */
TEST_EACH(admission, cluster_memory_needs_cluster_action, claims)
{
    static const struct authorizer only_node = {.super_users = "User:node"};
    struct net_world *w = world(46);
    struct raw *r;

    w->properties = with_logins;
    w->node.authorizer = &only_node;
    net_world_start(w);
    log_in(r = raw_dial(w, 2), row->user);
    send_topics(r, "broker-2", 1, 1);
    send_topics(r, "broker-2", 1, FRAME);
    net_world_run(w, 20);
    CHECK_EQ(w->n_held, 2);
    CHECK_EQ(atomic_load(&w->shared->budgets.cluster.used) > 0, row->of_cluster);
    raw_free(r);
    net_world_drop(w);
}

/* If one user opens many connections and sends one request on each, the broker still has memory for another user's request. */
TEST(admission, many_connections_of_one_user_leave_memory_for_others)
{
    enum { CONNS = 120 };
    struct net_world *w = world(51);
    struct raw *r[CONNS], *other;
    int held;

    net_world_start(w);
    dial_all(w, r, CONNS, 2);
    for (int i = 0; i < CONNS; i++)
        send_frame(r[i], 900);
    net_world_run(w, 100);
    held = w->n_held;
    send_frame(other = raw_dial(w, 3), FRAME);
    net_world_run(w, 20);
    CHECK_EQ(w->n_held, held + 1);
    free_all(r, CONNS);
    raw_free(other);
    net_world_drop(w);
}

/* One connection can't take all the request memory that its user is allowed: the user's other connection is still served. */
TEST(admission, one_connection_leaves_memory_for_the_users_others)
{
    struct net_world *w = world(47);
    struct raw *greedy, *other;

    net_world_start(w);
    greedy = raw_dial(w, 2);
    send_frame(greedy, FRAME);
    send_frame(greedy, FRAME);
    net_world_run(w, 100);
    CHECK_EQ(w->n_held, 1);
    other = raw_dial(w, 2);
    send_frame(other, FRAME);
    net_world_run(w, 20);
    CHECK_EQ(w->n_held, 2);
    net_world_respond(w, 0);
    net_world_run(w, 20);
    CHECK_EQ(w->n_held, 3);
    raw_free(greedy);
    raw_free(other);
    net_world_drop(w);
}

static const struct {
    int64_t budget;
    int topics;
    size_t name_bytes;
} too_large[] = {
    {BUDGET, 4, 30000},     /* the frame is too large */
    {BUDGET, 10000, 1},     /* too large once it is decoded */
    {384 << 20, 50001, 1},  /* too many elements */
    {384 << 20, 500, 30000} /* too much text */
};

/* A request that is too large closes its connection before its handler runs. */
TEST_EACH(admission, a_request_that_is_too_large_is_refused, too_large)
{
    struct net_world *w = net_world_make(43);
    struct raw *r;

    w->limits.request_bytes_max = 100 << 20;
    w->limits.queued_bytes_max = row->budget;
    net_world_start(w);
    r = raw_dial(w, 2);
    send_topics(r, "test", row->topics, row->name_bytes);
    net_world_run(w, 5000);
    CHECK(r->closed);
    CHECK_EQ(w->n_ran, 0);
    CHECK(net_memory(w->shared).exceeded_at > 0);
    raw_free(r);
    net_world_drop(w);
}

/* If an array in a ListGroups request has more elements than the broker allows, the response has the error INVALID_REQUEST. */
TEST(admission, an_array_with_too_many_elements_gets_invalid_request)
{
    struct net_world *w = net_world_new(50);
    struct raw *r = raw_dial(w, 2);
    struct ListGroupsRequest in;
    struct ListGroupsResponse out;
    struct bytes b;
    struct arena a;

    bytes_init(&b, r->heap);
    arena_init(&a, r->heap, SIZE_MAX);
    proto_defaults(&ListGroupsRequest_type, &in);
    in.states_filter.n = CLIENT_ELEMENTS_MAX + 1;
    in.states_filter.v = arena_array(&a, *in.states_filter.v, in.states_filter.n);
    for (int i = 0; i < in.states_filter.n; i++)
        in.states_filter.v[i] = SLICE("");
    frame_add(&b, API_ListGroups, 4, 1, &in);
    raw_send(r, b.p, b.len);
    net_world_run(w, 100);
    CHECK_OK(proto_response_body(proto_api(API_ListGroups), 4, raw_response(r, 0), &a, &out));
    CHECK_EQ(out.error_code, err_wire(E_INVALID_REQUEST));
    bytes_drop(&b);
    arena_drop(&a);
    raw_free(r);
    net_world_drop(w);
}

static const uint8_t long_text[30000];

static void respond_copies(struct request *r)
{
    struct MetadataResponse *out = r->out;

    for (int i = 0; i < 1000; i++)
        out->cluster_id = arena_copy(&r->arena, slice_of(long_text, sizeof(long_text)));
    CHECK(net_budget_used(net_world_of(r)->shared) < BUDGET);
    request_respond(r);
}

static void respond_repeats(struct request *r, int n)
{
    struct MetadataResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseBroker, out->brokers, n);
    for (int i = 0; i < n; i++)
        out->brokers.v[i].host = slice_of(long_text, sizeof(long_text));
    request_respond(r);
}

static void respond_repeats_at_once(struct request *r)
{
    respond_repeats(r, 50);
}

static void respond_repeats_in_steps(struct request *r)
{
    respond_repeats(r, 500);
}

static void (*const greedy_handlers[])(struct request *r) = {respond_copies, respond_repeats_at_once,
                                                             respond_repeats_in_steps};

/* If a handler allocates more memory than its request may use, that request fails and others are unaffected. */
TEST_EACH(admission, a_request_that_grows_too_much_fails_alone, greedy_handlers)
{
    struct net_world *w = world(48);
    struct raw *waits, *greedy;

    net_world_start(w);
    send_frame(waits = raw_dial(w, 2), FRAME);
    net_world_run(w, 20);
    w->run = *row;
    send_frame(greedy = raw_dial(w, 2), 1);
    net_world_run(w, 100);
    CHECK(greedy->closed);
    CHECK_EQ(raw_response_count(greedy), 0);
    net_world_respond(w, 0);
    net_world_run(w, 20);
    CHECK_EQ(raw_response_count(waits), 1);
    raw_free(waits);
    raw_free(greedy);
    net_world_drop(w);
}

static void hold_if_allowed(struct request *r)
{
    if (request_may_wait(r))
        net_world_hold(r);
    else
        request_respond(r);
}

/* Requests that wait for an event, such as long polls, never hold so much memory that the same user's next request must wait. */
TEST(admission, waiting_requests_leave_memory_for_others)
{
    enum { CONNS = 40 };
    struct net_world *w = world(49);
    struct raw *r[CONNS];

    w->run = hold_if_allowed;
    net_world_start(w);
    dial_all(w, r, CONNS, 2);
    for (int i = 0; i < CONNS; i++) {
        send_frame(r[i], 5000);
        net_world_run(w, 20);
        CHECK_EQ(w->n_ran, i + 1);
    }
    CHECK(w->n_held > 0 && w->n_held < CONNS);
    CHECK_EQ(net_memory(w->shared).waited_at, 0);
    free_all(r, CONNS);
    net_world_drop(w);
}

/* A client that sends a frame's length but not its body keeps the reserved memory only until another client needs it. */
TEST(admission, stalled_frames_release_memory_for_others)
{
    struct net_world *w = world(14);
    struct raw *slow[2], *good;

    net_world_start(w);
    dial_all(w, slow, 2, 2);
    for (int i = 0; i < 2; i++)
        raw_send(slow[i], "\x00\x01\x00\x00\x00\x03", 6);
    net_world_run(w, 10000);
    CHECK(!slow[0]->closed && !slow[1]->closed);
    send_frame(good = raw_dial(w, 2), FRAME);
    net_world_run(w, 2000);
    CHECK_EQ(w->n_held, 1);
    free_all(slow, 2);
    raw_free(good);
    net_world_drop(w);
}

/* Finished responses that are queued behind a waiting request keep their memory only until another client needs it. */
TEST(admission, queued_responses_release_memory_for_others)
{
    struct net_world *w = world(51);
    struct raw *hoarder, *good;

    net_world_start(w);
    send_frame(hoarder = raw_dial(w, 2), 1);
    send_topics(hoarder, "test", 3, FRAME);
    net_world_run(w, 20);
    net_world_respond(w, 1);
    net_world_run(w, 10000);
    CHECK(!hoarder->closed);
    send_topics(good = raw_dial(w, 2), "test", 3, FRAME + 1000);
    net_world_run(w, 20);
    CHECK_EQ(w->n_held, 2);
    net_world_run(w, 2100);
    CHECK_EQ(w->n_held, 3);
    raw_free(hoarder);
    raw_free(good);
    net_world_drop(w);
}

/* If the broker throttles a client whose next request is only partly read, it doesn't close that connection as stalled, even if memory for
 * requests is short. */
TEST(admission, a_throttled_client_is_not_closed_as_stalled)
{
    enum { CONNS = 8 };
    struct net_world *w = world(44);
    struct raw *throttled, *others[CONNS];
    struct bytes b;
    int held;

    net_world_start(w);
    throttled = raw_dial(w, 2);
    bytes_init(&b, throttled->heap);
    frame_metadata(&b, 1, 3);
    frame_metadata(&b, 2, 30000);
    raw_send(throttled, b.p, b.len - 20000);
    net_world_run(w, 10);
    w->held[0]->throttle_ms = 10000;
    net_world_respond(w, 0);
    raw_send(throttled, b.p + b.len - 20000, 20000);
    dial_all(w, others, CONNS, 2);
    held = 1 + fill_share(w, others, CONNS);
    net_world_run(w, 9000);
    CHECK(!throttled->closed);
    CHECK_EQ(w->n_held, held);
    net_world_run(w, 2000);
    CHECK_EQ(w->n_held, held + 1);
    net_world_respond(w, held);
    net_world_run(w, 10);
    CHECK_EQ(raw_response_count(throttled), 2);
    bytes_drop(&b);
    raw_free(throttled);
    free_all(others, CONNS);
    net_world_drop(w);
}

/* A connection that closes while it waits for memory doesn't block the connections queued behind it. */
TEST(admission, a_connection_may_close_while_it_waits)
{
    enum { CONNS = 10 };
    struct net_world *w = world(10);
    struct raw *r[CONNS];
    int held;

    net_world_start(w);
    dial_all(w, r, CONNS, 2);
    held = fill_share(w, r, CONNS);
    free_all(r + held, CONNS - held - 1);
    net_world_respond(w, 0);
    net_world_run(w, 100);
    CHECK_EQ(w->n_held, CONNS);
    net_world_respond(w, CONNS - 1);
    net_world_run(w, 10);
    CHECK_EQ(raw_response_count(r[CONNS - 1]), 1);
    free_all(r, held);
    raw_free(r[CONNS - 1]);
    net_world_drop(w);
}
