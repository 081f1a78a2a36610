#include "proto/bigend.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/Metadata.h"
#include "tests/unit/broker/support/net_world.h"

static void hold_frames(struct bytes *to, int n, size_t topic_bytes)
{
    for (int i = 0; i < n; i++)
        frame_metadata(to, 100 + i, topic_bytes);
}

static void send_frames(struct raw *r, int n, size_t topic_bytes)
{
    struct bytes b;

    bytes_init(&b, r->heap);
    hold_frames(&b, n, topic_bytes);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
}

static void versions_frame(struct bytes *to, int version, int32_t correlation)
{
    struct ApiVersionsRequest m;

    proto_defaults(&ApiVersionsRequest_type, &m);
    m.client_software_name = SLICE("kcat");
    m.client_software_version = SLICE("1.7");
    frame_add(to, API_ApiVersions, version, correlation, &m);
}

/* A request is handled even if it arrives one byte at a time. */
TEST(net, one_byte_at_a_time)
{
    struct net_world *w = net_world_new(1);
    struct raw *r = raw_dial(w, 2);
    struct bytes b;

    bytes_init(&b, r->heap);
    for (int version = 0; version <= 2; version++)
        versions_frame(&b, version, 40 + version);
    for (size_t i = 0; i < b.len; i++) {
        raw_send(r, b.p + i, 1);
        net_world_run(w, 1);
    }
    CHECK_EQ(raw_response_count(r), 3);
    for (int i = 0; i < 3; i++)
        CHECK_EQ(raw_correlation(r, i), 40 + i);
    bytes_drop(&b);
    raw_free(r);
    net_world_drop(w);
}

/* Spare bytes at the end of a request are ignored, as in Kafka: librdkafka 2.16 sends three with Metadata. */
TEST(net, spare_bytes_at_the_end_of_a_request_are_ignored)
{
    struct net_world *w = net_world_new(41);
    struct raw *r = raw_dial(w, 2);
    struct bytes b;

    bytes_init(&b, r->heap);
    for (int i = 0; i < 2; i++) {
        size_t begin = b.len;

        frame_metadata(&b, i, 3);
        bytes_add(&b, "\0\1\2", 3);
        put_be32(b.p + begin, (uint32_t)(b.len - begin - 4));
    }
    raw_send(r, b.p, b.len);
    net_world_run(w, 10);
    CHECK_EQ(w->n_held, 2);
    CHECK(!r->closed);
    bytes_drop(&b);
    raw_free(r);
    net_world_drop(w);
}

/* Responses are sent in the order of their requests, whatever order they become ready in. */
TEST(net, responses_keep_the_order_of_requests)
{
    struct net_world *w = net_world_new(2);
    struct raw *r = raw_dial(w, 2);

    send_frames(r, 5, 3);
    net_world_run(w, 10);
    CHECK_EQ(w->n_held, 5);
    for (int i = 4; i > 0; i--)
        net_world_respond(w, i);
    net_world_run(w, 10);
    CHECK_EQ(raw_response_count(r), 0);
    net_world_respond(w, 0);
    net_world_run(w, 10);
    CHECK_EQ(raw_response_count(r), 5);
    for (int i = 0; i < 5; i++)
        CHECK_EQ(raw_correlation(r, i), 100 + i);
    raw_free(r);
    net_world_drop(w);
}

/* A request without a response, such as Produce with acks=0, doesn't block the responses after it. */
TEST(net, a_request_without_a_response_blocks_no_later_response)
{
    struct net_world *w = net_world_new(3);
    struct raw *r = raw_dial(w, 2);

    send_frames(r, 3, 3);
    net_world_run(w, 10);
    net_world_respond(w, 2);
    net_world_respond(w, 0);
    net_world_skip(w, 1);
    net_world_run(w, 10);
    CHECK_EQ(raw_response_count(r), 2);
    CHECK_EQ(raw_correlation(r, 1), 102);
    raw_free(r);
    net_world_drop(w);
}

/* The buffer of a large request is reused for the next one, and is freed when the network thread's last connection closes. */
TEST(net, the_buffer_of_a_large_request_is_reused)
{
    struct net_world *w = net_world_new(40);
    struct raw *r = raw_dial(w, 2);
    size_t used[3];

    for (int i = 0; i < 3; i++) {
        send_frames(r, 1, 30000 - 50 * (size_t)i);
        net_world_run(w, 10);
        CHECK_EQ(w->n_held, i + 1);
        net_world_respond(w, i);
        net_world_run(w, 10);
        used[i] = heap_used(io_heap(w->io));
    }
    CHECK(used[0] > 30000 && used[1] == used[0] && used[2] == used[0]);
    raw_close(r);
    net_world_run(w, 100);
    CHECK(heap_used(io_heap(w->io)) + 30000 < used[0]);
    raw_free(r);
    net_world_drop(w);
}

/* After a burst of large requests, their buffers are freed although the connection stays open. */
TEST(net, unused_buffers_of_large_requests_are_freed)
{
    enum { LARGE = 30000 };
    static const struct {
        int count;
        size_t bytes;
    } steps[] = {{1, 3}, {8, LARGE}, {1, 3}};
    struct net_world *w = net_world_new(41);
    struct raw *r = raw_dial(w, 2);
    size_t used[3];

    for (int i = 0, n = 0; i < 3; i++) {
        send_frames(r, steps[i].count, steps[i].bytes);
        net_world_run(w, 100);
        while (n < w->n_held)
            net_world_respond(w, n++);
        net_world_run(w, 20000);
        used[i] = heap_used(io_heap(w->io));
    }
    CHECK(used[1] > used[0] + 8 * LARGE);
    CHECK(used[2] < used[0] + LARGE);
    raw_free(r);
    net_world_drop(w);
}

/* Requests that have piled up once don't keep their memory. */
TEST(net, unused_requests_are_freed)
{
    static const int counts[] = {1, 40, 1};
    struct net_world *w = net_world_new(17);
    struct raw *r = raw_dial(w, 2);
    size_t used[3];

    for (int i = 0, n = 0; i < 3; i++) {
        send_frames(r, counts[i], 3);
        net_world_run(w, 10);
        while (n < w->n_held)
            net_world_respond(w, n++);
        net_world_run(w, 20000);
        used[i] = heap_used(io_heap(w->io));
    }
    CHECK(used[1] > used[0] + 40000 && used[2] < used[0] + 4000);
    raw_free(r);
    net_world_drop(w);
}

/* Aborting a request closes its connection, and the handlers of its other pending requests are notified. */
TEST(net, abort_closes_the_connection)
{
    struct net_world *w = net_world_new(4);
    struct raw *r = raw_dial(w, 2);

    send_frames(r, 3, 3);
    net_world_run(w, 10);
    net_world_respond(w, 2);
    net_world_abort(w, 1);
    net_world_run(w, 10);
    CHECK(r->closed);
    CHECK_EQ(w->n_closed, 1);
    raw_free(r);
    net_world_drop(w);
}

/* When a connection closes, each waiting handler is notified once, and the memory of its request is released. */
TEST(net, waiting_handlers_are_notified_of_a_close)
{
    struct net_world *w = net_world_new(5);
    struct raw *r = raw_dial(w, 2);

    send_frames(r, 7, 1000);
    net_world_run(w, 10);
    CHECK_EQ(w->n_held, 7);
    CHECK(net_budget_used(w->shared) > 7 * 1000);
    raw_free(r);
    net_world_run(w, 10);
    CHECK_EQ(w->n_closed, 7);
    CHECK_EQ(net_budget_used(w->shared), 0);
    net_world_drop(w);
}

/* A connection has at most CONN_REQUESTS_MAX requests in flight. Further requests wait, and all get their responses in order. */
TEST(net, requests_in_flight_are_bounded)
{
    struct net_world *w = net_world_new(6);
    struct raw *r = raw_dial(w, 2);

    send_frames(r, 200, 3);
    net_world_run(w, 10);
    CHECK_EQ(w->n_held, CONN_REQUESTS_MAX);
    for (int i = 0; i < 200; i++) {
        net_world_respond(w, i);
        net_world_run(w, 1);
        CHECK(w->n_held <= i + 1 + CONN_REQUESTS_MAX);
    }
    net_world_run(w, 10);
    CHECK_EQ(raw_response_count(r), 200);
    for (int i = 0; i < 200; i++)
        CHECK_EQ(raw_correlation(r, i), 100 + i);
    raw_free(r);
    net_world_drop(w);
}

static void respond_large(struct request *r)
{
    struct MetadataResponse *m = r->out;

    m->cluster_id = slice_of(arena_alloc(&r->arena, 30000), 30000);
    memset(m->cluster_id.p, 'c', m->cluster_id.len);
    request_respond(r);
}

/* If a client doesn't read its responses, the broker stops reading its requests, and buffers only a few large responses for it. */
TEST(net, a_client_that_reads_no_responses_gets_backpressure)
{
    struct net_world *w = net_world_new(7);
    struct raw *r = raw_dial(w, 2);

    w->run = respond_large;
    r->reads_nothing = true;
    send_frames(r, 200, 3);
    net_world_run(w, 2000);
    int before = w->n_ran;
    net_world_run(w, 2000);
    CHECK(before < 100 && w->n_ran == before);
    raw_resume_reading(r);
    net_world_run(w, 5000);
    CHECK_EQ(w->n_ran, 200);
    CHECK_EQ(raw_response_count(r), 200);
    raw_free(r);
    net_world_drop(w);
}

static const struct {
    const char *name;
    uint8_t bytes[16];
    size_t len;
} hostile[] = {
    {"negative length", {0xff, 0xff, 0xff, 0xff}, 4},
    {"length above the limit", {0x10, 0, 0, 0}, 4},
    {"empty frame", {0, 0, 0, 0}, 4},
    {"shorter than a header", {0, 0, 0, 4, 0, 18, 0, 0}, 8},
    {"unknown api", {0, 0, 0, 10, 3, 231, 0, 0, 0, 0, 0, 1, 0xff, 0xff}, 14},
    {"negative api", {0, 0, 0, 10, 0x80, 0, 0, 0, 0, 0, 0, 1, 0xff, 0xff}, 14},
    {"unsupported version", {0, 0, 0, 10, 0, 3, 0, 99, 0, 0, 0, 1, 0xff, 0xff}, 14},
    {"client id beyond the end", {0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0x7f, 0xff}, 14},
    {"body cut off", {0, 0, 0, 12, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0, 0}, 16},
};

/* Bytes that aren't a valid request close the connection and leak no memory. */
TEST_EACH(net, hostile_bytes_close_the_connection, hostile)
{
    struct net_world *w = net_world_new(11);
    struct raw *r = raw_dial(w, 2);

    net_world_run(w, 10);
    raw_send(r, row->bytes, row->len);
    net_world_run(w, 50);
    CHECK(r->closed);
    CHECK_EQ(net_budget_used(w->shared), 0);
    CHECK_EQ(w->n_ran, 0);
    raw_free(r);
    net_world_drop(w);
}

static void respond_now(struct request *r)
{
    request_respond(r);
}

/* Random and damaged frames, in random pieces, never do more than close their connection. */
TEST(net, random_bytes_never_crash)
{
    struct net_world *w = net_world_new(12);
    struct test_random rnd;

    w->run = respond_now;
    test_random_init(&rnd, 12);
    for (int round = 0; round < 60; round++) {
        struct raw *r = raw_dial(w, 2 + round % 4);
        struct bytes b;

        bytes_init(&b, r->heap);
        hold_frames(&b, 3, test_random_below(&rnd, 300));
        versions_frame(&b, (int)test_random_below(&rnd, 5), 1);
        for (uint64_t n = test_random_below(&rnd, 6); n > 0; n--)
            b.p[test_random_below(&rnd, b.len)] = (uint8_t)test_random_next(&rnd);
        for (size_t at = 0, n; at < b.len; at += n) {
            n = 1 + test_random_below(&rnd, b.len - at);
            raw_send(r, b.p + at, n);
            net_world_run(w, 2);
        }
        bytes_drop(&b);
        raw_free(r);
    }
    net_world_drop(w);
}

/* If a client sends an unsupported version of ApiVersions, the response has version 0 and lists only the supported versions of
 * ApiVersions. */
TEST(net, unsupported_api_versions_gets_version_0)
{
    struct net_world *w = net_world_new(13);
    struct raw *r = raw_dial(w, 2);
    static const uint8_t request[] = {0, 0, 0, 11, 0, 18, 0, 77, 0, 0, 0, 9, 0xff, 0xff, 0};
    static const uint8_t want[] = {0, 0, 0, 9, 0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 5};

    raw_send(r, request, sizeof(request));
    net_world_run(w, 10);
    CHECK_EQ(raw_response_count(r), 1);
    CHECK(slice_eq(raw_response(r, 0), slice_of(want, sizeof(want))));
    raw_free(r);
    net_world_drop(w);
}

/* A connection without traffic for connections.max.idle.ms is closed, even if it waits for a response, as in Kafka. */
TEST(net, idle_connections_are_closed)
{
    struct net_world *w = net_world_make(14);

    w->limits.idle_ns = INT64_C(1000) * 1000000;
    net_world_start(w);
    struct raw *quiet = raw_dial(w, 2), *waits = raw_dial(w, 3), *speaks = raw_dial(w, 4);

    send_frames(waits, 1, 3);
    for (int i = 0; i < 6; i++) {
        struct bytes b;

        net_world_run(w, 400);
        bytes_init(&b, speaks->heap);
        versions_frame(&b, 0, i);
        raw_send(speaks, b.p, b.len);
        bytes_drop(&b);
    }
    net_world_run(w, 10);
    CHECK(quiet->closed && waits->closed && !speaks->closed);
    CHECK_EQ(w->n_closed, 1);
    CHECK_EQ(raw_response_count(speaks), 6);
    net_world_run(w, 2100);
    CHECK(speaks->closed);
    raw_free(quiet);
    raw_free(waits);
    raw_free(speaks);
    net_world_drop(w);
}

/* An idle connection uses less than 1 KB of memory. */
TEST(net, an_idle_connection_is_small)
{
    struct net_world *w = net_world_new(15);
    struct raw *r[50];
    size_t before = heap_used(io_heap(w->io));

    for (int i = 0; i < 50; i++)
        r[i] = raw_dial(w, 2 + i % 4);
    net_world_run(w, 20);
    CHECK_EQ(net_connections(w->loops[0].net), 50);
    CHECK(heap_used(io_heap(w->io)) - before < 50 * 1024);
    for (int i = 0; i < 50; i++)
        raw_free(r[i]);
    net_world_drop(w);
}

/* A shutdown delivers the responses that are ready. Handlers that still wait after the grace period are notified that their connection
 * has closed. */
TEST(net, stop_delivers_ready_responses)
{
    struct net_world *w = net_world_new(16);
    struct raw *r = raw_dial(w, 2), *waits = raw_dial(w, 3);

    r->reads_nothing = true;
    w->run = respond_large;
    send_frames(r, 2, 3);
    net_world_run(w, 10);
    w->run = net_world_hold;
    send_frames(waits, 1, 3);
    net_world_run(w, 10);
    raw_resume_reading(r);
    net_world_stop(w);
    CHECK_EQ(raw_response_count(r), 2);
    CHECK(r->closed && waits->closed);
    CHECK_EQ(w->n_closed, 1);
    raw_free(r);
    raw_free(waits);
    net_world_drop(w);
}

static void spread_run(struct loop *loop, void *arg)
{
    struct net_world *w = arg;

    (void)loop;
    listeners_set_net_loops(w->shared, w->loop_ptrs, NET_WORLD_LOOPS);
}

/* Connections are spread evenly over the network threads, including threads that were added later. */
TEST(net, connections_are_spread_evenly)
{
    struct net_world *w = net_world_new(17);
    struct raw *r[12];

    for (int i = 0; i < 4; i++)
        r[i] = raw_dial(w, 2);
    net_world_run(w, 10);
    CHECK(sim_call(w->sim, w->io, LOOP_NET, spread_run, w));
    for (int i = 4; i < 12; i++)
        r[i] = raw_dial(w, 3);
    net_world_run(w, 10);
    CHECK_EQ(net_connections(w->loops[0].net), 6);
    CHECK_EQ(net_connections(w->loops[1].net), 6);
    for (int i = 0; i < 12; i++)
        raw_free(r[i]);
    net_world_drop(w);
}

static const bool of_listener_rows[] = {false, true};

/* A connection beyond max.connections (the broker's or a listener's) waits, and is accepted when another one closes. */
TEST_EACH(net, max_connections_makes_others_wait, of_listener_rows)
{
    struct net_world *w = net_world_make(18);
    struct raw *r[3];

    *(*row ? &w->limits.listeners[0].connections_max : &w->limits.connections_max) = 2;
    net_world_start(w);
    for (int i = 0; i < 3; i++) {
        r[i] = raw_dial(w, 2);
        net_world_run(w, 10);
    }
    send_frames(r[2], 1, 3);
    net_world_run(w, 100);
    CHECK_EQ(net_connections(w->loops[0].net), 2);
    CHECK_EQ(w->n_held, 0);
    raw_free(r[0]);
    net_world_run(w, 100);
    CHECK_EQ(w->n_held, 1);
    raw_free(r[1]);
    raw_free(r[2]);
    net_world_drop(w);
}

/* max.connection.creation.rate allows a burst of one second's connections; further ones are accepted at the configured rate. */
TEST_EACH(net, connection_rate_is_bounded, of_listener_rows)
{
    struct net_world *w = net_world_make(20);
    struct raw *r[30];

    *(*row ? &w->limits.listeners[0].creation_rate : &w->limits.creation_rate) = 10;
    net_world_start(w);
    for (int i = 0; i < 30; i++)
        r[i] = raw_dial(w, 2 + i % 4);
    net_world_run(w, 20);
    CHECK(net_connections(w->loops[0].net) >= 10 && net_connections(w->loops[0].net) <= 12);
    net_world_run(w, 1000);
    CHECK(net_connections(w->loops[0].net) >= 19 && net_connections(w->loops[0].net) <= 22);
    net_world_run(w, 1100);
    CHECK_EQ(net_connections(w->loops[0].net), 30);
    for (int i = 0; i < 30; i++)
        raw_free(r[i]);
    net_world_drop(w);
}

/* With network delays, stalls, resets and tiny buffers, responses still arrive in order and no memory leaks. */
TEST(net, survives_a_bad_network)
{
    for (uint64_t seed = 100; seed < 110; seed++) {
        struct net_world *w = net_world_make(seed);
        struct sim_options o = sim_swarm(seed);

        sim_drop(w->sim);
        w->sim = sim_new_with(&o);
        w->run = respond_now;
        net_world_start(w);
        struct raw *r[4];

        for (int i = 0; i < 4; i++)
            r[i] = raw_dial(w, 2 + i);
        net_world_run(w, 1000);
        for (int i = 0; i < 4; i++)
            send_frames(r[i], 40, 2000);
        net_world_run(w, 20000);
        for (int i = 0; i < 4; i++) {
            for (int a = 0; a < raw_response_count(r[i]); a++)
                CHECK_EQ(raw_correlation(r[i], a), 100 + a);
            CHECK(r[i]->closed || raw_response_count(r[i]) == 40);
        }
        sim_calm(w->sim);
        for (int i = 0; i < 4; i++)
            raw_free(r[i]);
        net_world_drop(w);
    }
}
