/* A client of HTTP/2. The system's nghttp2 isn't instrumented, so the fuzzer can't learn frames from it. Instead, the input is a list of
 * steps: requests, frames with any type, flags and bytes, pauses, and new connections by prior knowledge or by an upgrade.
 * FUZZ_CANARY: a failure when a body has reached its route. */
#include "base/text/text.h"
#include "fuzz.h"
#include "tests/sim/clients/http2_frames.h"
#include "tests/sim/clients/http_echo.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const char *const targets[] = {":method POST\n:path /echo\n", ":method POST\n:path /stream\n",
                                      ":method POST\n:path /hold\n", ":method GET\n:path /pieces?a=%\n",
                                      ":method GET\n:path /live\n",  ":method HEAD\n:path /\n",
                                      ":method OPTIONS\n:path *\n",  ":method CONNECT\n"};
/* A bit of the input chooses each. */
static const char *const headers[] = {
    "slow 1\n",
    "refuse 1\n",
    "content-length 3\n",
    "expect 100-continue\n",
    "host a\n",
    "host [\n",
    "connection close\n",
    "cookie "
    "0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789\n"
    "cookie "
    "0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789\n"};
static const int64_t pauses_ms[] = {0, 1, 10, ECHO_SLOW_MS, HTTP_REQUEST_MS, HTTP_PIECE_MS, HTTP_IDLE_MS};

struct client {
    struct http_world w;
    struct slice input;
    struct bytes out, text;
    uint32_t next_stream;
};

static struct slice take_bytes(struct client *c, size_t len)
{
    const struct slice bytes = slice_head(c->input, len);

    c->input = slice_of(c->input.p + bytes.len, c->input.len - bytes.len);
    return bytes;
}

static uint8_t take_byte(struct client *c)
{
    return c->input.len > 0 ? *take_bytes(c, 1).p : 0;
}

/* Mostly one of the latest. */
static uint32_t take_stream(struct client *c)
{
    const uint32_t back = take_byte(c);

    return back >= 240 ? back - 240 : c->next_stream - 2 * (1 + back % 4);
}

static void send_frames(struct client *c, int64_t pause_ms)
{
    (void)http_world_send(&c->w, bytes_slice(&c->out), pause_ms);
    c->out.len = 0;
#ifdef FUZZ_CANARY
    ASSERT(!memmem(c->w.received.p, c->w.received.len, "[abc]", 5));
#endif
}

static void connect_client(struct client *c)
{
    const uint8_t how = take_byte(c);

    http_world_disconnect(&c->w);
    c->w.is_deaf = false;
    c->out.len = 0;
    c->next_stream = 1;
    if (how & 1) {
        const struct slice settings = how & 2 ? take_bytes(c, 8) : SLICE("AAMAAABk");

        bytes_printf(&c->out,
                     "%s HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n%sHTTP2-Settings: %.*s\r\n\r\n",
                     how & 4    ? "GET /live"
                     : how & 32 ? "POST /stream"
                                : "POST /echo",
                     how & 64 ? "Slow: 1\r\n" : "", (int)settings.len, settings.p);
        send_frames(c, 2 * ECHO_SLOW_MS);
        c->next_stream = 3;
    }
    bytes_printf(&c->out, HTTP2_PREFACE);
    /* The setting is a first window of 3 bytes. */
    http2_add_frame(
        &c->out, (struct http2_frame){FRAME_SETTINGS, .payload = slice_of("\0\4\0\0\0\3", how & 8 ? 6 : 0)});
    if (how & 16)
        return;
    send_frames(c, 10);
    http2_add_frame(&c->out, (struct http2_frame){FRAME_SETTINGS, .flags = FLAG_ACK});
}

static void add_request(struct client *c, uint8_t flags)
{
    const uint8_t target = take_byte(c), chosen = take_byte(c);

    c->text.len = 0;
    bytes_printf(&c->text, "%s:scheme http\n:authority a\n", targets[target % COUNT(targets)]);
    for (size_t i = 0; i < COUNT(headers); i++)
        bytes_printf(&c->text, "%s", chosen >> i & 1 ? headers[i] : "");
    bytes_add(&c->text, "", 1);
    http2_add_headers(&c->out, FRAME_HEADERS, flags, c->next_stream, (const char *)c->text.p);
    c->next_stream += 2;
}

static void add_any_frame(struct client *c)
{
    struct http2_frame frame = {.type = take_byte(c) % (FRAME_TYPES + 1)};

    frame.flags = take_byte(c);
    frame.stream = take_stream(c);
    frame.payload = take_bytes(c, take_byte(c) % 32);
    http2_add_frame(&c->out, frame);
}

static void take_step(struct client *c)
{
    static const uint8_t zeros[5000];
    const uint8_t step = take_byte(c), end = step >> 4 & FLAG_END_STREAM, variant = step >> 5;

    switch (step % 16) {
    case 0 ... 3:
        add_request(c, end | (variant < 7 ? FLAG_END_HEADERS : 0));
        break;
    case 4 ... 6:
        http2_add_frame(&c->out, (struct http2_frame){FRAME_DATA, end, take_stream(c),
                                                      variant == 7   ? slice_of(zeros, sizeof(zeros))
                                                      : variant == 6 ? SLICE("a\n\nb")
                                                                     : slice_head(SLICE("abc"), variant)});
        break;
    case 7:
        http2_add_headers(&c->out, variant & 1 ? FRAME_HEADERS : FRAME_CONTINUATION,
                          end | (variant & 2 ? FLAG_END_HEADERS : 0), take_stream(c),
                          headers[take_byte(c) % COUNT(headers)]);
        break;
    case 8:
        http2_add_number(&c->out, FRAME_RESET, take_stream(c), variant);
        break;
    case 9:
        http2_add_number(&c->out, FRAME_WINDOW, take_stream(c), 1u << 4 * variant);
        break;
    case 10:
        add_any_frame(c);
        break;
    case 11:
        c->w.is_deaf |= variant == 7;
        c->out.len -= variant == 6 && c->out.len > 0;
        break;
    case 12:
        connect_client(c);
        break;
    default:
        send_frames(c, pauses_ms[variant % COUNT(pauses_ms)]);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct client c = {.input = slice_of(data, len)};
    const int places = take_byte(&c) % 2 ? 3 : 200;

    http_echo_init_http2(&c.w, &http2_protocol, places);
    c.out = c.text = (struct bytes){.heap = io_heap(c.w.client)};
    connect_client(&c);
    while (c.input.len > 0) {
        take_step(&c);
        ASSERT(http_count_busy(c.w.http) <= places);
        ASSERT(heap_used(io_heap(c.w.server)) <
               (256 << 10) + len * 8192); /* two bytes of input can send 5,000 */
    }
    send_frames(&c, 10);
    http_world_drop(&c.w);
    return 0;
}
