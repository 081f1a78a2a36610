/* The HTTP server by itself. test_monitor.c has the tests of too many connections. */
#include "base/text/text.h"
#include "tests/check.h"
#include "tests/sim/clients/http_echo.h"

#define POST(headers) "POST /echo HTTP/1.1\r\n" headers "\r\n"
#define CHUNKED       "Transfer-Encoding: chunked\r\n"
#define TEN           "0123456789"
#define HUNDRED       TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN
#define NEXT          POST("Content-Length: 4\r\n") "next"

static const struct {
    const char *request, *response;
    bool keeps_alive;
} exchanges[] = {
    {POST(""), "Content-Length: 2\r\n\r\n[]", true},
    {POST("Content-Length: 20\r\n") TEN TEN, "[" TEN TEN "]", true},
    {POST("Slow:\r\nContent-Length: 2\r\n") "ab", "[ab]", true},
    {POST(CHUNKED) "1\r\na\r\n2;x=y\r\nbc\r\n0\r\nRefuse: too late\r\n\r\n", "[abc]", true},
    {POST("Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 2\r\n") "ab", "[ab]", true},
    {"GET /pieces?a=b HTTP/1.1\r\n\r\n", "piece\r\n00000005\r\npiece\r\n0\r\n\r\n", true},
    {"GET /pieces HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "\r\n\r\npiecepiecepiece", false},
    {POST("Connection: close\r\n"), "[]", false},
    {POST("Empty:\r\nRefuse:\r\nContent-Length: 9\r\n"), " 403 ", false},
    {POST("Content-Length: 21\r\n"), " 413 ", false},
    {POST(CHUNKED) "14\r\n" TEN TEN "\r\n1\r\na\r\n0\r\n\r\n", " 413 ", false},
    {"GET /pieces HTTP/1.1\r\n" CHUNKED "\r\n", " 413 ", false},
    {POST("Cookie: " HUNDRED HUNDRED HUNDRED "\r\n"), "too long", false},
    {POST(CHUNKED "Content-Length: 5\r\n") "0\r\n\r\n", " 400 ", false},
    {POST("Content-Length: 0\r\nContent-Length: 1\r\n"), " 400 ", false},
    {POST("Host: a\r\nX-Forwarded-Host: b\r\n"), "[]", true},
    {POST("Host: a\r\nAccept: */*\r\nhost: b\r\n"), " 400 ", false},
    {POST("Host:\r\nHost: a\r\n"), " 400 ", false},
    {POST("Host: a\r\nHost:\r\n"), " 400 ", false},
    {POST("Content-Length : 0\r\n"), " 400 ", false},
    {POST("Transfer-Encoding: gzip, chunked\r\n") "0\r\n\r\n", " 400 ", false},
    {POST(CHUNKED CHUNKED) "0\r\n\r\n", " 400 ", false},
    {"POST /echo HTTP/1.0\r\n" CHUNKED "\r\n0\r\n\r\n", " 400 ", false},
    {POST(CHUNKED) "x\r\n", " 400 ", false},
    {POST(CHUNKED) "1 0\r\na\r\n0\r\n\r\n", " 400 ", false},
    {POST(CHUNKED) "1\r\na\r\n0 1\r\n\r\n", " 400 ", false},
    {POST(CHUNKED) "2\r\nabXX0\r\n\r\n", " 400 ", false},
    {POST(CHUNKED) "2\r\nab\n0\r\n\r\n", " 400 ", false},
    {POST(CHUNKED) "2;a\nb\r\nab\r\n0\r\n\r\n", " 400 ", false},
    {POST(CHUNKED) "2\rXab\r\n0\r\n\r\n", " 400 ", false},
    {POST(CHUNKED) "0\r\n\rZ", " 400 ", false},
    {POST(CHUNKED) "0\r\nA: b\n\r\n", " 400 ", false},
    {POST(CHUNKED) "4\r\n \n\r\t\r\n0\r\n\r\n", "[ \n\r\t]", true},
    {"POST /echo HTTP/1.1\r\nContent-Length: 2\r\n\rZab", " 400 ", false},
    {"POST /echo HTTP/1.1\n\n", " 400 ", false},
    {POST("X: a\nContent-Length: 2\r\n") "ab", " 400 ", false},
    {POST("Transfer-Encoding:\r\n chunked\r\n") "0\r\n\r\n", " 400 ", false},
    {POST("X: a\r\n\tb\r\n"), " 400 ", false},
    {"GET http://a/pieces HTTP/1.1\r\n\r\n", " 400 ", false},
    {"GET /piece HTTP/1.1\r\n\r\n", " 404 ", false},
    {"HEAD /pieces HTTP/1.1\r\n\r\n", "Allow: POST, GET\r\n", false},
};

/* A request gets the same response however it is split. After an incomplete request, the connection serves no other. */
TEST_EACH(http_server, responds_however_a_request_is_split, exchanges)
{
    static const size_t steps[] = {1, 7, 1000};
    char text[1000];
    const size_t len = (size_t)snprintf(text, sizeof(text), "%s" NEXT, row->request);

    for (int i = 0; i < 3; i++) {
        struct http_world w;

        http_echo_init(&w);
        const char *got = http_world_send(&w, SLICE_NULL, 10);

        for (size_t at = 0; at < len && w.is_connected; at += steps[i])
            got = http_world_send(&w, slice_head(SLICE(text + at), steps[i]), 10);
        if (w.is_connected)
            got = http_world_send(&w, SLICE_NULL, 2 * HTTP_REQUEST_MS);
        if (!strstr(got, row->response))
            test_fail(__FILE__, __LINE__, "in steps of %zu, the response is: %s", steps[i], got);
        CHECK_EQ(strstr(got, "[next]") != NULL, row->keeps_alive);
        CHECK_EQ(w.is_connected, row->keeps_alive);
        http_world_drop(&w);
    }
}

/* A client that waits for permission to send its body gets that only if its request is admitted. */
TEST(http_server, asks_only_for_an_admitted_body)
{
#define EXPECT "Expect: 100-continue\r\nContent-Length: 2\r\n"
    struct http_world w;

    http_echo_init(&w);
    const char *got = http_world_send(&w, SLICE(POST(EXPECT)), 10);
    CHECK_STR(got, "HTTP/1.1 100 Continue\r\n\r\n");
    CHECK(strstr(http_world_send(&w, SLICE("ab"), 10), "[ab]"));
    CHECK(strstr(http_world_send(&w, SLICE(POST(EXPECT "Refuse: 1\r\n")), 10), "[ab]HTTP/1.1 403 "));
    http_world_drop(&w);
}

static const struct {
    const char *begin, *trickle;
    int limit_ms;
} slow_clients[] = {
    {"", "", HTTP_REQUEST_MS},
    {"GET /", "a", HTTP_REQUEST_MS},
    {POST("") "GET /", "a", HTTP_REQUEST_MS},
    {POST("Content-Length: 20\r\n"), "a", HTTP_PIECE_MS},
    {POST("Content-Length: 99\r\n"), "a", HTTP_REQUEST_MS},
    {POST(""), "", HTTP_IDLE_MS},
};

/* A byte now and then doesn't extend a time limit. */
TEST_EACH(http_server, closes_a_slow_client, slow_clients)
{
    struct http_world w;

    http_echo_init(&w);
    (void)http_world_send(&w, SLICE(row->begin), row->limit_ms - 100);
    CHECK(w.is_connected);
    (void)http_world_send(&w, SLICE(row->trickle), 200);
    CHECK(!w.is_connected);
    http_world_drop(&w);
}

/* A live body has no time limit, and ends as soon as its client has gone. */
TEST(http_server, a_live_body_ends_with_its_connection)
{
    struct http_world w;

    http_echo_init(&w);
    CHECK(
        strstr(http_world_send(&w, SLICE("GET /live HTTP/1.1\r\n\r\n"), 2 * HTTP_IDLE_MS), "\r\n\r\npiece"));
    CHECK_EQ(http_count_busy(w.http), 1);
    http_world_disconnect(&w);
    CHECK_EQ(http_count_busy(w.http), 0);
    http_world_drop(&w);
}

#define LATE "POST /late HTTP/1.1\r\n\r\n"

/* A live body that ends by itself leaves the connection open for the next request. */
TEST(http_server, a_live_body_keeps_its_connection)
{
    struct http_world w;

    http_echo_init(&w);
    CHECK(strstr(http_world_send(&w, SLICE(LATE), 2 * ECHO_SLOW_MS), "late\r\n0\r\n\r\n"));
    CHECK(w.is_connected);
    const char *got = http_world_send(&w, SLICE(NEXT), 10);

    CHECK(strstr(got, "[next]"));
    CHECK(!strstr(got, "Connection: close"));
    http_world_drop(&w);
}

static const struct {
    const char *with_request, *during_response;
} early_bytes[] = {{LATE NEXT, ""}, {LATE, NEXT}, {LATE "PO", "ST /echo HTTP/1.1\r\n\r\n"}};

/* Bytes that arrive before the end of a live body are no request, and end the connection after that body. */
TEST_EACH(http_server, closes_after_a_live_body_that_has_dropped_bytes, early_bytes)
{
    struct http_world w;

    http_echo_init(&w);
    (void)http_world_send(&w, SLICE(row->with_request), ECHO_SLOW_MS / 2);
    const char *got = http_world_send(&w, SLICE(row->during_response), 2 * ECHO_SLOW_MS);

    CHECK_STR(strstr(got, "late"), "late\r\n0\r\n\r\n");
    CHECK(!w.is_connected);
    http_world_drop(&w);
}

/* Such bytes don't keep the server from noticing that the client has gone. */
TEST_EACH(http_server, a_live_body_ends_with_a_client_that_has_sent_more, early_bytes)
{
    struct http_world w;

    http_echo_init(&w);
    (void)http_world_send(&w, SLICE(row->with_request), 1);
    (void)http_world_send(&w, SLICE(row->during_response), 1);
    CHECK_EQ(http_count_busy(w.http), 1);
    http_world_disconnect(&w);
    CHECK_EQ(http_count_busy(w.http), 0);
    http_world_drop(&w);
}

/* A client that holds back the body of a GET may lose its place to another client. */
TEST(http_server, waiting_for_the_body_of_a_get_is_not_busy)
{
    struct http_world w;

    http_echo_init(&w);
    (void)http_world_send(&w, SLICE("GET /echo HTTP/1.1\r\nContent-Length: 2\r\n\r\n{"), 10);
    CHECK_EQ(http_count_busy(w.http), 0);
    CHECK(strstr(http_world_send(&w, SLICE("}"), 10), "[{}]"));
    http_world_drop(&w);
}

/* Only a server without HTTP/2 closes a connection after its response because most places are in use. */
TEST(http_server, a_crowded_server_with_http2_keeps_its_connections)
{
    for (int has_http2 = 0; has_http2 < 2; has_http2++) {
        struct http_world w;

        http_echo_init_http2(&w, has_http2 ? &http2_protocol : NULL, 1);
        CHECK(strstr(http_world_send(&w, SLICE(NEXT), 2 * HTTP_REQUEST_MS), "[next]"));
        CHECK_EQ(w.is_connected, has_http2);
        http_world_drop(&w);
    }
}

/* A streamed body reaches its route in parts, without a time limit. */
TEST(http_server, streams_a_body)
{
    struct http_world w;

    http_echo_init(&w);
    CHECK(strstr(
        http_world_send(&w, SLICE("POST /stream HTTP/1.1\r\n" CHUNKED "\r\n2\r\nab\r\n"), 2 * HTTP_IDLE_MS),
        "\r\nab\r\n"));
    CHECK(strstr(http_world_send(&w, SLICE("1\r\nc\r\n0\r\n\r\n"), 10), "\r\nc\r\n0\r\n\r\n"));
    CHECK(!w.is_connected);
    http_world_drop(&w);
}

/* The server stops reading while a route doesn't take its streamed body. */
TEST(http_server, a_streamed_body_waits_for_its_route)
{
    struct http_world w;

    http_echo_init(&w);
    (void)http_world_send(&w, SLICE("POST /hold HTTP/1.1\r\nContent-Length: 999999999\r\n\r\n"), 10);
    (void)http_world_send(
        &w, slice_of(heap_alloc(io_heap(w.client), 4 * HTTP_UNTAKEN_MAX), 4 * HTTP_UNTAKEN_MAX), 10000);
    CHECK(heap_used(io_heap(w.server)) > HTTP_UNTAKEN_MAX &&
          heap_used(io_heap(w.server)) < 3 * HTTP_UNTAKEN_MAX);
    http_world_drop(&w);
}

/* A server that stops waits for a request that its owner still has. */
TEST(http_server, stops_during_an_admission)
{
    struct http_world w;

    http_echo_init(&w);
    (void)http_world_send(&w, SLICE(POST("Slow: 1\r\n")), ECHO_SLOW_MS / 2);
    CHECK_EQ(http_count_busy(w.http), 1);
    http_world_drop(&w);
}
