/* Long responses, on a node that has only its network layer. Each request gets as many topics in its response as its topic name has
 * bytes. */
#include "broker/api/handlers.h"
#include "proto/bigend.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/Metadata.h"
#include "tests/unit/broker/support/net_world.h"

enum { TOPIC_BYTES = 500 };

static int n_steps, n_begun;
static bool is_shared, is_nested;

static bool add_one_element(struct long_response *to, struct request *r, void *state)
{
    static const char name[TOPIC_BYTES] = "topic";
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse_MetadataResponseTopic topic;
    int *left = state;

    if (*left == 0) {
        if (is_nested)
            long_close(to);
        return false;
    }
    n_steps++;
    proto_defaults(&MetadataResponse_MetadataResponseTopic_type, &topic);
    topic.name = slice_of(name, sizeof(name));
    if (is_nested && (size_t)*left == in->topics.v[0].name.len) {
        topic.partitions.v = (void *)PROTO_ELSEWHERE;
        topic.partitions.n = *left - 1;
        long_open(to, &MetadataResponse_MetadataResponseTopic_type, &topic);
    } else if (is_nested) {
        struct MetadataResponse_MetadataResponsePartition p;
        proto_defaults(&MetadataResponse_MetadataResponsePartition_type, &p);
        p.partition_index = *left;
        long_add(to, &MetadataResponse_MetadataResponsePartition_type, &p);
    } else {
        long_add(to, &MetadataResponse_MetadataResponseTopic_type, &topic);
    }
    --*left;
    return true;
}

static void begin(struct request *r, struct long_plan *plan)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;
    int *left = arena_alloc(&r->arena, sizeof(*left));

    n_begun++;
    *left = (int)in->topics.v[0].name.len;
    out->controller_id = 77;
    *plan = (struct long_plan){.array = &out->topics,
                               .step = add_one_element,
                               .state = left,
                               .shared = is_shared,
                               .flags = (uint32_t)*left};
}

static void respond_long(struct request *r)
{
    request_respond_long(r, begin);
}

static struct net_world *world(uint64_t seed, int64_t budget)
{
    struct net_world *w = net_world_make(seed);

    n_steps = n_begun = 0;
    is_shared = is_nested = false;
    w->run = respond_long;
    w->limits.queued_bytes_max = budget;
    net_world_start(w);
    return w;
}

static void send_request(struct raw *r, int32_t correlation, size_t topics)
{
    struct bytes b;

    bytes_init(&b, r->heap);
    frame_metadata(&b, correlation, topics);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
}

/* Checks that the i-th response has that many topics. */
static void check_response(const struct raw *r, int i, int topics)
{
    const struct proto_api *api = proto_api(API_Metadata);
    struct MetadataResponse m;
    struct arena a;

    arena_init(&a, r->heap, SIZE_MAX);
    CHECK_EQ(proto_response_body(api, 4, raw_response(r, i), &a, &m), E_OK);
    CHECK_EQ(m.controller_id, 77);
    CHECK_EQ(m.topics.n, topics);
    arena_drop(&a);
}

/* The broker encodes a long response piece by piece. The client decodes it as one ordinary message, even if it has nested arrays. */
TEST(long_response, decodes_as_one_message)
{
    struct net_world *w = world(1, 64 << 20);
    struct raw *r = raw_dial(w, 2);

    for (int i = 0; i < 8; i++) {
        int n = 1 << (2 * i);
        is_nested = i % 2 == 1;
        send_request(r, i, (size_t)n);
        net_world_run(w, 2000);
        CHECK_EQ(raw_response_count(r), i + 1);
        check_response(r, i, is_nested ? 1 : n);
    }
    CHECK_EQ(net_budget_used(w->shared), 0);
    raw_free(r);
    net_world_drop(w);
}

static bool is_begun(void *arg)
{
    (void)arg;
    return n_steps > 0;
}

static bool has_response(void *arg)
{
    return raw_response_count(arg) > 0;
}

static int steps_at_versions;

static void note_steps(struct request *r)
{
    steps_at_versions = n_steps;
    handler_find(API_ApiVersions)->run(r);
}

/* The broker encodes a long response piece by piece, and serves other requests between the pieces. */
TEST(long_response, does_not_block_other_requests)
{
    struct net_world *w = world(2, 64 << 20);
    struct raw *long_one = raw_dial(w, 2), *skip = raw_dial(w, 3), *short_one = raw_dial(w, 4);
    struct ApiVersionsRequest m;
    struct bytes b;

    bytes_init(&b, short_one->heap);
    proto_defaults(&ApiVersionsRequest_type, &m);
    w->versions = note_steps;
    frame_add(&b, API_ApiVersions, 0, 1, &m);
    send_request(long_one, 1, 20000);
    CHECK(sim_run(w->sim, is_begun, NULL, INT64_C(1000000000)));
    CHECK(n_steps < 1000);
    raw_send(short_one, b.p, b.len);
    net_world_run(w, 10000);
    CHECK(steps_at_versions > 0 && steps_at_versions < 20000);
    check_response(long_one, 0, 20000);
    bytes_drop(&b);
    raw_free(long_one);
    raw_free(skip);
    raw_free(short_one);
    net_world_drop(w);
}

/* While the broker encodes a long response piece by piece, a short response for another connection doesn't wait for it, even if it uses the
 * same incremental encoder. */
TEST(long_response, does_not_delay_short_ones)
{
    struct net_world *w = world(11, 64 << 20);
    struct raw *long_one = raw_dial(w, 2), *short_one = raw_dial(w, 4);
    int steps;

    send_request(long_one, 1, 30000);
    CHECK(sim_run(w->sim, is_begun, NULL, INT64_C(1000000000)));
    send_request(short_one, 1, 3);
    CHECK(sim_run(w->sim, has_response, short_one, INT64_C(1000000000)));
    steps = n_steps;
    CHECK(sim_run(w->sim, has_response, long_one, INT64_C(60000000000)));
    CHECK(steps < n_steps);
    raw_free(long_one);
    raw_free(short_one);
    net_world_drop(w);
}

/* Responses are sent in the order of their requests, even if long and short ones are mixed. */
TEST(long_response, keeps_the_order_of_requests)
{
    struct net_world *w = world(3, 8 << 20);
    struct raw *r = raw_dial(w, 2);

    for (int i = 0; i < 20; i++)
        send_request(r, i, i % 3 == 0 ? 700 : 1);
    net_world_run(w, 5000);
    CHECK_EQ(raw_response_count(r), 20);
    for (int i = 0; i < 20; i++) {
        CHECK_EQ(raw_correlation(r, i), i);
        check_response(r, i, i % 3 == 0 ? 700 : 1);
    }
    raw_free(r);
    net_world_drop(w);
}

static void respond_large_or_long(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;

    if (in->topics.v[0].name.len > 1) {
        respond_long(r);
        return;
    }
    out->cluster_id = slice_of(arena_alloc(&r->arena, CONN_UNSENT_MAX / 3), CONN_UNSENT_MAX / 3);
    request_respond(r);
}

/* Large finished responses don't block an earlier long response on the same connection. */
TEST(long_response, is_not_blocked_by_later_large_ones)
{
    struct net_world *w = world(8, 8 << 20);
    struct raw *r = raw_dial(w, 2);

    w->run = respond_large_or_long;
    for (int i = 0; i < 20; i++)
        send_request(r, i, i % 5 == 0 ? 700 : 1);
    net_world_run(w, 5000);
    CHECK_EQ(raw_response_count(r), 20);
    raw_free(r);
    net_world_drop(w);
}

/* Sending a response may take longer than connections.max.idle.ms while the client keeps reading. A client that reads nothing is
 * disconnected as idle. */
TEST(long_response, may_be_read_slowly)
{
    struct net_world *w = net_world_make(9);
    struct sim_link narrow;

    n_steps = n_begun = 0;
    is_shared = is_nested = false;
    w->run = respond_long;
    w->limits.idle_ns = INT64_C(2000000000);
    net_world_start(w);
    struct raw *slow = raw_dial(w, 2), *stalled = raw_dial(w, 3);

    narrow = sim_link_plain(w->sim);
    narrow.bytes_per_s = 200000;
    sim_link(w->sim, NET_WORLD_NODE, 2, &narrow);
    stalled->reads_nothing = true;
    send_request(slow, 1, 4000);
    send_request(stalled, 1, 4000);
    net_world_run(w, 6000);
    CHECK(!slow->closed && raw_response_count(slow) == 0);
    CHECK_EQ(net_connections(w->loops[0].net), 1);
    net_world_run(w, 6000);
    check_response(slow, 0, 4000);
    raw_free(slow);
    raw_free(stalled);
    net_world_drop(w);
}

/* Clients that send the same request share one response: it is encoded once and held in memory once. */
TEST(long_response, is_shared_by_identical_requests)
{
    enum { CLIENTS = 12, TOPICS = 2000 };
    struct net_world *w = world(4, 64 << 20);
    struct raw *r[CLIENTS];

    is_shared = true;
    for (int i = 0; i < CLIENTS; i++) {
        r[i] = raw_dial(w, 2 + i % 4);
        r[i]->reads_nothing = true;
        send_request(r[i], i, TOPICS);
    }
    net_world_run(w, 3000);
    CHECK_EQ(n_begun, CLIENTS);
    CHECK(n_steps < 2 * TOPICS); /* only the first page is encoded for each client */
    CHECK(net_budget_used(w->shared) > TOPICS * TOPIC_BYTES);
    CHECK(net_budget_used(w->shared) < 2 * NET_WORLD_LOOPS * TOPICS * TOPIC_BYTES);
    for (int i = 0; i < CLIENTS; i++)
        raw_resume_reading(r[i]);
    net_world_run(w, 5000);
    for (int i = 0; i < CLIENTS; i++)
        check_response(r[i], 0, TOPICS);
    CHECK_EQ(net_budget_used(w->shared), 0);
    for (int i = 0; i < CLIENTS; i++)
        raw_free(r[i]);
    net_world_drop(w);
}

/* If many clients request long responses, these never use more memory than the broker's budget, and each client gets its response. */
TEST(long_response, stays_within_the_memory_budget_and_every_client_is_served)
{
    enum { CLIENTS = 16, TOPICS = 1000, MAX = 6 << 20 };
    struct net_world *w = world(5, MAX);
    struct raw *r[CLIENTS];

    for (int i = 0; i < CLIENTS; i++) {
        r[i] = raw_dial(w, 2 + i % 4);
        send_request(r[i], i, TOPICS);
    }
    for (int i = 0; i < 400; i++) {
        net_world_run(w, 5);
        CHECK(net_budget_used(w->shared) <= MAX);
    }
    net_world_run(w, 10000);
    for (int i = 0; i < CLIENTS; i++) {
        check_response(r[i], 0, TOPICS);
        raw_free(r[i]);
    }
    CHECK_EQ(net_budget_used(w->shared), 0);
    net_world_drop(w);
}

/* If many long responses are begun at once and their first buffers take much of the memory budget, every client still gets its response. */
TEST(long_response, many_partly_encoded_responses_do_not_deadlock)
{
    enum { CLIENTS = 48, TOPICS = 600 };
    struct net_world *w = world(12, 8 << 20);
    struct raw *r[CLIENTS];

    for (int i = 0; i < CLIENTS; i++) {
        r[i] = raw_dial(w, 2 + i % 6);
        send_request(r[i], i, TOPICS);
    }
    net_world_run(w, 20000);
    for (int i = 0; i < CLIENTS; i++) {
        check_response(r[i], 0, TOPICS);
        raw_free(r[i]);
    }
    CHECK_EQ(net_budget_used(w->shared), 0);
    net_world_drop(w);
}

/* Sends a large request whose response has that many topics. */
static void send_large_request(struct raw *r, size_t topics)
{
    enum { NAMES = 10000 };
    struct MetadataRequest m;
    struct bytes b;
    struct arena a;

    arena_init(&a, r->heap, SIZE_MAX);
    bytes_init(&b, r->heap);
    proto_defaults(&MetadataRequest_type, &m);
    PROTO_ARRAY_NEW(&a, MetadataRequest_MetadataRequestTopic, m.topics, NAMES);
    for (int i = 0; i < NAMES; i++)
        m.topics.v[i].name = SLICE("t");
    m.topics.v[0].name = slice_of(arena_alloc(&a, topics), topics);
    frame_add(&b, API_Metadata, 4, 1, &m);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
    arena_drop(&a);
}

/* Large requests with long responses may wait for each other's memory, but they don't deadlock. */
TEST(long_response, large_requests_with_long_responses_do_not_deadlock)
{
    enum { CLIENTS = 6, TOPICS = 2000 };
    struct net_world *w = world(13, 16 << 20);
    struct raw *r[CLIENTS];

    for (int i = 0; i < CLIENTS; i++) {
        r[i] = raw_dial(w, 2 + i);
        if (i % 2)
            send_request(r[i], 0, TOPICS); /* the response to the large request comes after this one */
        send_large_request(r[i], TOPICS);
    }
    net_world_run(w, 20000);
    for (int i = 0; i < CLIENTS; i++) {
        for (int k = 0; k <= i % 2; k++)
            check_response(r[i], k, TOPICS);
        raw_free(r[i]);
    }
    CHECK_EQ(net_budget_used(w->shared), 0);
    net_world_drop(w);
}

/* A client that doesn't read its long response is disconnected only when other clients wait for the memory. */
TEST(long_response, stalled_readers_are_closed_when_memory_is_needed)
{
    enum { STALLED = 12, TOPICS = 2000, MAX = 8 << 20 };
    struct net_world *w = world(6, MAX);
    struct raw *stalled[STALLED], *good;

    for (int i = 0; i < STALLED; i++) {
        stalled[i] = raw_dial(w, 2 + i % 3);
        stalled[i]->reads_nothing = true;
        send_request(stalled[i], i, TOPICS);
        net_world_run(w, 1000);
        CHECK(i > 0 || !stalled[i]->closed);
    }
    good = raw_dial(w, 2);
    send_request(good, 1, TOPICS);
    net_world_run(w, 200000);
    CHECK_EQ(raw_response_count(good), 1);
    check_response(good, 0, TOPICS);
    for (int i = 0; i < STALLED; i++)
        raw_free(stalled[i]);
    raw_free(good);
    net_world_drop(w);
}

static bool has_response_within(struct raw *r, int64_t ms)
{
    return sim_run(r->w->sim, has_response, r, ms * 1000000);
}

/* While some clients don't read their huge responses, another client gets a long response within seconds, and a short one at once. */
TEST(long_response, stalled_readers_do_not_block_others)
{
    enum { STALLED = 4, TOPICS = 32000 };
    struct net_world *w = world(10, 96 << 20);
    struct raw *stalled[STALLED], *waits, *is_short;

    for (int i = 0; i < STALLED; i++) {
        stalled[i] = raw_dial(w, 2 + i % 3);
        stalled[i]->reads_nothing = true;
        send_request(stalled[i], i, TOPICS);
    }
    waits = raw_dial(w, 5);
    is_short = raw_dial(w, 6);
    net_world_run(w, 1000);
    send_request(waits, 1, 2000);
    send_request(is_short, 1, 20);
    CHECK(has_response_within(is_short, 100));
    CHECK(has_response_within(waits, 4000));
    check_response(waits, 0, 2000);
    for (int i = 0; i < STALLED; i++)
        raw_free(stalled[i]);
    raw_free(waits);
    raw_free(is_short);
    net_world_drop(w);
}

/* If a connection closes while its response is queued, encoded or sent, its memory is freed and other connections are still served. */
TEST(long_response, ends_with_its_connection)
{
    for (int delay = 0; delay < 40; delay += 3) {
        struct net_world *w = world(100 + (uint64_t)delay, 16 << 20);
        struct raw *r[6];

        is_shared = delay % 2;
        for (int i = 0; i < 6; i++) {
            r[i] = raw_dial(w, 2 + i % 3);
            for (int k = 0; k < 3; k++)
                send_request(r[i], k, 3000);
        }
        net_world_run(w, delay);
        for (int i = 1; i < 6; i++)
            raw_close(r[i]);
        net_world_run(w, 20000);
        CHECK_EQ(raw_response_count(r[0]), 3);
        CHECK_EQ(net_budget_used(w->shared), 0);
        for (int i = 0; i < 6; i++)
            raw_free(r[i]);
        net_world_drop(w);
    }
}

static void respond_many(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;

    out->controller_id = 77;
    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseTopic, out->topics,
                    (int32_t)in->topics.v[0].name.len);
    for (int32_t i = 0; i < out->topics.n; i++)
        out->topics.v[i].name = SLICE("t");
    request_respond(r);
}

/* If a handler builds a large response as one struct, the broker encodes it piece by piece, and the client receives all of it. */
TEST(long_response, encodes_a_prebuilt_response)
{
    struct net_world *w = world(7, 8 << 20);
    struct raw *r = raw_dial(w, 2);

    w->run = respond_many;
    for (int i = 0; i < 3; i++)
        send_request(r, i, i == 1 ? 30000 : 3);
    net_world_run(w, 5000);
    CHECK_EQ(raw_response_count(r), 3);
    for (int i = 0; i < 3; i++)
        check_response(r, i, i == 1 ? 30000 : 3);
    raw_free(r);
    net_world_drop(w);
}

static bool has_run(void *w)
{
    return ((struct net_world *)w)->n_ran > 0;
}

static void count_wakeup(struct request *r)
{
    net_world_of(r)->n_closed++;
}

static void respond_after_waiting(struct request *r)
{
    static const char name[TOPIC_BYTES] = "topic";
    struct MetadataResponse *out = r->out;

    r->on_close = r->on_shutdown = count_wakeup;
    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseTopic, out->topics, 10000);
    for (int i = 0; i < out->topics.n; i++)
        out->topics.v[i].name = slice_of(name, sizeof(name));
    request_respond(r);
}

/* A handler that has responded isn't called again by a stop, although its response is still being encoded. */
TEST(long_response, a_stop_wakes_no_handler_that_has_responded)
{
    struct net_world *w = world(1, 64 << 20);
    struct raw *r = raw_dial(w, 2);

    w->run = respond_after_waiting;
    r->reads_nothing = true;
    send_request(r, 0, 1);
    CHECK(sim_run(w->sim, has_run, w, NS_PER_S));
    net_world_stop(w);
    CHECK_EQ(w->n_closed, 0);
    raw_free(r);
    net_world_drop(w);
}
