/* HTTP/2 has the routes and the limits of HTTP/1.1. tests/sql/test_http2.py has real clients. */
#include "base/text/text.h"
#include "tests/check.h"
#include "tests/sim/clients/http2_frames.h"
#include "tests/sim/clients/http_echo.h"

#define HEAD(method, path) ":method " method "\n:scheme http\n:authority a\n:path " path "\n"
#define ECHO               HEAD("POST", "/echo")
#define TEN                "0123456789"
#define LONG_HEADER        "cookie " TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN "\n"

enum { END = FLAG_END_STREAM, PLACES = 1000, FRAME_BYTES = 16384, FIRST_WINDOW = 8192 };

struct client {
    struct http_world w;
    struct bytes out, text;
    size_t skipped; /* bytes of HTTP/1.1 before the frames */
};

static void send_frames(struct client *c, int64_t ms)
{
    (void)http_world_send(&c->w, bytes_slice(&c->out), ms);
    c->out.len = 0;
}

static void start_server(struct client *c, int places)
{
    http_echo_init_http2(&c->w, &http2_protocol, places);
    c->out = c->text = (struct bytes){.heap = io_heap(c->w.client)};
    c->skipped = 0;
}

static void add_preface(struct client *c, struct slice settings)
{
    bytes_printf(&c->out, HTTP2_PREFACE);
    http2_add_frame(&c->out, (struct http2_frame){FRAME_SETTINGS, .payload = settings});
}

static void connect_client(struct client *c, int places)
{
    start_server(c, places);
    add_preface(c, SLICE_NULL);
    send_frames(c, 10);
    http2_add_frame(&c->out, (struct http2_frame){FRAME_SETTINGS, .flags = FLAG_ACK});
}

static void add_request(struct client *c, uint32_t stream, uint8_t flags, const char *headers)
{
    http2_add_headers(&c->out, FRAME_HEADERS, FLAG_END_HEADERS | flags, stream, headers);
}

static void add_data(struct client *c, uint32_t stream, uint8_t flags, const char *text)
{
    http2_add_frame(&c->out, (struct http2_frame){FRAME_DATA, flags, stream, SLICE(text)});
}

static void add_zeros(struct client *c, uint32_t stream, size_t len)
{
    static const uint8_t zeros[FRAME_BYTES];

    for (size_t at = 0; at < len; at += FRAME_BYTES)
        http2_add_frame(&c->out, (struct http2_frame){FRAME_DATA, 0, stream,
                                                      slice_head(slice_of(zeros, FRAME_BYTES), len - at)});
}

/* All that a stream has received: H for headers, W for a larger window, <DATA>, $ for its end, and R with the code of a reset. */
static const char *received(struct client *c, uint32_t stream)
{
    struct slice rest = slice_of(c->w.received.p + c->skipped, c->w.received.len - c->skipped);

    c->text.len = 0;
    for (struct http2_frame f; http2_take_frame(&rest, &f);) {
        if (f.stream != stream)
            continue;
        if (f.type == FRAME_HEADERS || f.type == FRAME_WINDOW)
            bytes_printf(&c->text, f.type == FRAME_HEADERS ? "H" : "W");
        if (f.type == FRAME_RESET)
            bytes_printf(&c->text, "R%d", f.payload.p[3]);
        if (f.type == FRAME_DATA && f.payload.len > 0)
            bytes_printf(&c->text, "<%.*s>", STR(f.payload));
        if (f.type == FRAME_DATA && f.flags & END)
            bytes_printf(&c->text, "$");
    }
    bytes_add(&c->text, "", 1);
    return (const char *)c->text.p;
}

static size_t server_bytes(const struct client *c)
{
    return heap_used(io_heap(c->w.server));
}

#define TOO_LONG  "H<The body of this request may have at most 20 bytes.\n>$"
#define MALFORMED "H<This isn't an HTTP request.\n>$"

static const struct {
    const char *headers, *body, *response;
} exchanges[] = {
    {ECHO, NULL, "H<[]>$"},
    {ECHO, TEN TEN, "H<[" TEN TEN "]>$"},
    {ECHO "slow 1\n", "ab", "H<[ab]>$"},
    {ECHO "host a\n", "ab", "H<[ab]>$"},
    {ECHO "host b\n", "ab", MALFORMED},
    {ECHO "refuse 1\n", "ab", "H<refused>$"},
    {ECHO, TEN TEN "a", TOO_LONG},
    {ECHO "slow 1\n", TEN TEN "a", TOO_LONG},
    {ECHO "content-length 21\n", TEN TEN "a", TOO_LONG},
    {ECHO "content-length 1\n", "ab", "R1"},
    {ECHO "transfer-encoding chunked\n", "ab", "R1"},
    {ECHO "x a\rrefuse:1\n", "ab", "R1"},
    {ECHO LONG_HEADER LONG_HEADER LONG_HEADER, NULL, "H<The headers of the request are too long.\n>$"},
    {HEAD("GET", "/pieces?a=b"), NULL, "H<piece><piece><piece>$"},
    {HEAD("GET", "/piece"), NULL, "H<none>$"},
    {HEAD("HEAD", "/pieces"), NULL, "H$"},
    {HEAD("OPTIONS", "*"), NULL, MALFORMED},
    {":method CONNECT\n:authority a:1\n", NULL, MALFORMED},
    {HEAD("POST", "/stream"), "a\nb\nc", "H<a\n><b\n><c>$"},
};

static const char *without_windows(const char *events)
{
    return events + strspn(events, "W");
}

/* A request gets the response that HTTP/1.1 would give, and the connection goes on. */
TEST_EACH(http2, responds_like_http1, exchanges)
{
    struct client c;

    connect_client(&c, PLACES);
    add_request(&c, 1, row->body ? 0 : END, row->headers);
    if (row->body)
        add_data(&c, 1, END, row->body);
    add_request(&c, 3, END, ECHO);
    send_frames(&c, 100);
    CHECK_STR(without_windows(received(&c, 1)), row->response);
    CHECK_STR(received(&c, 3), "H<[]>$");
    CHECK_EQ(http_count_busy(c.w.http), 0);
    http_world_drop(&c.w);
}

/* The version is told from the first bytes, however they are split. */
TEST(http2, shares_its_port_with_http1)
{
    struct client c;

    start_server(&c, PLACES);
    (void)http_world_send(&c.w, SLICE("P"), 10);
    CHECK(strstr(http_world_send(&c.w, SLICE("OST /echo HTTP/1.1\r\n\r\n"), 10), "[]"));
    http_world_disconnect(&c.w);
    add_preface(&c, SLICE_NULL);
    add_request(&c, 1, END, ECHO);
    for (size_t i = 0; i < c.out.len; i++)
        (void)http_world_send(&c.w, slice_of(c.out.p + i, 1), 10);
    CHECK_STR(received(&c, 1), "H<[]>$");
    http_world_drop(&c.w);
}

#define OFFER(headers)                                                                                       \
    "POST /echo HTTP/1.1\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nContent-Length: "         \
    "2\r\n" headers "\r\nab"

/* The request that offers HTTP/2 gets its response as stream 1. If it is refused, or its offer is malformed, it stays HTTP/1.1. */
TEST(http2, upgrades_an_admitted_request)
{
    struct client c;

    start_server(&c, PLACES);
    CHECK(strstr(http_world_send(&c.w, SLICE(OFFER("HTTP2-Settings: AAAA\r\n")), 10), "[ab]"));
    CHECK(
        strstr(http_world_send(&c.w, SLICE(OFFER("HTTP2-Settings: AAMAAABk\r\nRefuse:\r\n")), 10), " 403 "));
    http_world_disconnect(&c.w);
    CHECK(strstr(http_world_send(&c.w, SLICE(OFFER("HTTP2-Settings: AAMAAABk\r\n")), 10), "HTTP/1.1 101 "));
    c.skipped = c.w.received.len;
    add_preface(&c, SLICE_NULL);
    add_request(&c, 3, END, ECHO);
    send_frames(&c, 10);
    CHECK_STR(received(&c, 1), "H<[ab]>$");
    CHECK_STR(received(&c, 3), "H<[]>$");
    http_world_drop(&c.w);
}

/* The window for a body opens only when its request is admitted. A client that sends more loses the stream, and the server keeps nothing. */
TEST(http2, only_an_admitted_request_has_a_body)
{
    struct client c;

    connect_client(&c, PLACES);
    add_request(&c, 1, 0, HEAD("POST", "/hold") "slow 1\n");
    add_zeros(&c, 1, FIRST_WINDOW);
    send_frames(&c, ECHO_SLOW_MS / 2);
    CHECK_STR(received(&c, 1), "");
    send_frames(&c, ECHO_SLOW_MS);
    CHECK_STR(received(&c, 1), "WH");
    add_request(&c, 3, 0, HEAD("POST", "/hold") "slow 1\n");
    add_zeros(&c, 3, 1 << 20);
    send_frames(&c, 1000);
    CHECK(!strchr(received(&c, 3), 'H'));
    CHECK(server_bytes(&c) < 128 << 10);
    http_world_drop(&c.w);
}

/* A client can't keep the larger first window of the protocol for each stream by never confirming the server's settings. */
TEST(http2, an_unconfirmed_window_is_granted_once)
{
    struct client c;

    start_server(&c, PLACES);
    add_preface(&c, SLICE_NULL);
    for (uint32_t stream = 1; stream < 10; stream += 2) {
        add_request(&c, stream, 0, ECHO "slow 1\n");
        add_zeros(&c, stream, 40000);
        send_frames(&c, ECHO_SLOW_MS / 5);
        if (!c.w.is_connected)
            break;
    }
    CHECK(!c.w.is_connected);
    http_world_drop(&c.w);
}

/* The client of a streamed body gets no more window than the route has taken. */
TEST(http2, a_streamed_body_waits_for_its_route)
{
    struct client c;

    connect_client(&c, PLACES);
    add_request(&c, 1, 0, HEAD("POST", "/hold"));
    add_request(&c, 3, 0, HEAD("POST", "/stream"));
    http2_add_number(&c.out, FRAME_WINDOW, 0, 1 << 30);
    http2_add_number(&c.out, FRAME_WINDOW, 3, 1 << 30);
    add_zeros(&c, 1, HTTP_UNTAKEN_MAX);
    add_zeros(&c, 3, HTTP_UNTAKEN_MAX);
    send_frames(&c, 2 * HTTP_IDLE_MS);
    CHECK_STR(received(&c, 1), "WH");
    CHECK(strchr(received(&c, 3) + 1, 'W'));
    http_world_drop(&c.w);
}

/* A client that ignores the window of a streamed body keeps its stream. The server stops reading instead, until the route takes the body. */
TEST(http2, slows_a_client_that_ignores_its_window)
{
    struct client c;

    connect_client(&c, PLACES);
    add_request(&c, 1, 0, HEAD("POST", "/hold"));
    add_zeros(&c, 1, 4 * HTTP_UNTAKEN_MAX);
    add_request(&c, 3, END, ECHO);
    send_frames(&c, HTTP_IDLE_MS);
    CHECK(c.w.is_connected && !strchr(received(&c, 1), 'R'));
    CHECK_STR(received(&c, 3), "");
    CHECK(server_bytes(&c) < 3 * HTTP_UNTAKEN_MAX);
    http_world_drop(&c.w);
}

static const struct {
    const char *headers;
    uint8_t flags;
    int limit_ms;
    const char *reset;
} slow_clients[] = {
    {ECHO, 0, HTTP_REQUEST_MS, "R7"},
    {ECHO, FLAG_END_HEADERS, HTTP_PIECE_MS, "R2"},
    {ECHO, FLAG_END_HEADERS | END, HTTP_PIECE_MS, "R2"}, /* its window stays closed */
    {HEAD("HEAD", "/echo"), FLAG_END_HEADERS, HTTP_PIECE_MS, "R2"},
};

/* Each stream has the time limits of a connection of HTTP/1.1: for its head, its body, and for reading the response. */
TEST_EACH(http2, resets_a_slow_stream, slow_clients)
{
    struct client c;

    start_server(&c, PLACES);
    add_preface(&c, slice_of("\0\4\0\0\0\0", 6));
    http2_add_headers(&c.out, FRAME_HEADERS, row->flags, 1, row->headers);
    send_frames(&c, row->limit_ms - 100);
    CHECK(!strchr(received(&c, 1), 'R'));
    send_frames(&c, 200);
    CHECK(strstr(received(&c, 1), row->reset));
    http_world_drop(&c.w);
}

/* A refused client may finish its body, so that it reads the refusal. */
TEST(http2, drops_the_body_of_a_refused_request)
{
    struct client c;

    connect_client(&c, PLACES);
    add_request(&c, 1, 0, ECHO "refuse 1\n");
    send_frames(&c, 10);
    add_zeros(&c, 1, 1 << 20);
    send_frames(&c, HTTP_REQUEST_MS - 100);
    CHECK_STR(received(&c, 1), "H<refused>$W");
    CHECK(server_bytes(&c) < 128 << 10);
    send_frames(&c, 200);
    CHECK_STR(received(&c, 1), "H<refused>$WR0");
    http_world_drop(&c.w);
}

TEST(http2, closes_an_unfinished_preface_soon_and_an_idle_connection_late)
{
    struct client c;

    start_server(&c, PLACES);
    (void)http_world_send(&c.w, SLICE(HTTP2_PREFACE), HTTP_REQUEST_MS + 100);
    CHECK(!c.w.is_connected);
    add_preface(&c, SLICE_NULL);
    send_frames(&c, HTTP2_IDLE_MS - 100);
    CHECK(c.w.is_connected);
    send_frames(&c, 200);
    CHECK(!c.w.is_connected);
    http_world_drop(&c.w);
}

/* Streams take places as connections do. One too many displaces a request that isn't busy, or else itself. */
TEST(http2, streams_count_as_connections)
{
    struct client c;

    connect_client(&c, 3);
    add_request(&c, 1, END, HEAD("GET", "/live"));
    add_request(&c, 3, 0, HEAD("GET", "/pieces")); /* it never ends, and so can't count as busy */
    for (uint32_t stream = 5; stream <= 9; stream += 2) {
        send_frames(&c, 10);
        add_request(&c, stream, END, HEAD("GET", "/live"));
    }
    send_frames(&c, 10);
    CHECK_STR(received(&c, 3), "WR2");
    CHECK_STR(received(&c, 7), "H<piece>");
    CHECK_STR(received(&c, 9), "R7");
    CHECK_EQ(http_count_busy(c.w.http), 3);
    http2_add_number(&c.out, FRAME_RESET, 1, 8);
    send_frames(&c, 10);
    CHECK_EQ(http_count_busy(c.w.http), 2);
    http_world_drop(&c.w);
}

/* Resetting each request at once gives the server's owner no more of them than waiting would, and soon ends the connection. */
TEST(http2, survives_rapid_resets)
{
    struct client c;
    uint32_t stream = 1;

    connect_client(&c, PLACES);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 3 * HTTP2_STREAMS_MAX; i++, stream += 2) {
            add_request(&c, stream, END, ECHO "slow 1\n");
            http2_add_number(&c.out, FRAME_RESET, stream, 8);
        }
        send_frames(&c, ECHO_SLOW_MS / 3);
        CHECK_EQ(http_count_busy(c.w.http), HTTP2_STREAMS_MAX);
        CHECK_EQ(c.w.is_connected, round == 0);
    }
    http_world_drop(&c.w);
}

/* Neither a few long CONTINUATION frames, nor one-byte references to a long header, can make a block of headers endless. */
TEST(http2, ends_a_flood_of_headers)
{
    static const char indexed_header[] = "\x40\1x\x1e" TEN TEN TEN;
    char references[200];
    struct client c;

    connect_client(&c, PLACES);
    http2_add_headers(&c.out, FRAME_HEADERS, 0, 1, ECHO);
    for (int i = 0; i < 5; i++)
        http2_add_headers(&c.out, FRAME_CONTINUATION, 0, 1, LONG_HEADER LONG_HEADER LONG_HEADER);
    send_frames(&c, 10);
    CHECK(!c.w.is_connected);
    add_preface(&c, SLICE_NULL);
    http2_add_headers(&c.out, FRAME_HEADERS, 0, 1, ECHO);
    http2_add_frame(&c.out, (struct http2_frame){FRAME_CONTINUATION, 0, 1, SLICE(indexed_header)});
    send_frames(&c, 10);
    CHECK(c.w.is_connected);
    memset(references, 0xbe, sizeof(references));
    http2_add_frame(&c.out,
                    (struct http2_frame){FRAME_CONTINUATION, 0, 1, slice_of(references, sizeof(references))});
    send_frames(&c, 10);
    CHECK(!c.w.is_connected);
    http_world_drop(&c.w);
}

/* A client that asks for frames and never reads them takes little of the server's heap, and loses its connection. */
TEST(http2, stops_reading_from_a_client_that_does_not_read)
{
    struct client c;

    start_server(&c, PLACES);
    const size_t unused = server_bytes(&c);

    add_preface(&c, SLICE_NULL);
    send_frames(&c, 10);
    CHECK(server_bytes(&c) > unused + (24 << 10)); /* the library's buffer for a frame counts too */
    c.w.is_deaf = true;
    for (int i = 0; i < 200000; i++)
        http2_add_frame(&c.out, (struct http2_frame){FRAME_PING, .payload = SLICE("01234567")});
    send_frames(&c, HTTP_IDLE_MS - 100);
    CHECK(server_bytes(&c) > unused + (24 << 10) && server_bytes(&c) < 512 << 10);
    send_frames(&c, 1000);
    CHECK(server_bytes(&c) < unused + 1024);
    http_world_drop(&c.w);
}
