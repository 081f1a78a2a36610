/* A client of the HTTP server. The system's parser isn't instrumented, so the fuzzer can't learn HTTP from it. Instead, the bytes of the input
 * from 128 on stand for parts of requests, for pauses, and for a new connection.
 * FUZZ_CANARY: a failure when a body has reached its route. */
#include "fuzz.h"
#include "tests/sim/clients/http_echo.h"

static const char *const parts[] = {
    "POST /echo HTTP/1.1\r\n",
    "POST /echo HTTP/1.1\r\nContent-Length: 3\r\n",
    "POST /echo HTTP/1.1\r\nTransfer-Encoding: chunked\r\n",
    "POST /stream HTTP/1.1\r\n",
    "GET /pieces HTTP/1.1\r\n",
    "GET /live HTTP/1.1\r\n",
    "GET /pieces?a=%",
    " HTTP/1.0\r\n",
    "Content-Length: ",
    "Content-Length: 1\r\n\r\n",
    "Transfer-Encoding: chunked\r\n",
    "Expect: 100-continue\r\n",
    "Connection: close\r\n",
    "Connection: upgrade\r\nUpgrade: h2c\r\n",
    "Host: [",
    "Slow:\r\n",
    "Refuse:\r\n",
    "\r\n",
    "8\r\n01234567\r\n",
    "0\r\n\r\n",
    "\xff",
};
enum { PARTS = sizeof(parts) / sizeof(parts[0]), PAUSE = PARTS, LONG_PAUSE, DISCONNECT, CODES };

static void send_text(struct http_world *w, struct bytes *text, int64_t pause_ms)
{
    const char *got = http_world_send(w, bytes_slice(text), pause_ms);

    ASSERT(strlen(got) < 9 || strncmp(got, "HTTP/1.1 ", 9) == 0);
#ifdef FUZZ_CANARY
    ASSERT(!strchr(got, '[') || strstr(got, "[]"));
#endif
    text->len = 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct http_world w;
    struct bytes text;

    http_echo_init(&w);
    bytes_init(&text, io_heap(w.client));
    for (size_t i = 0; i < len; i++) {
        const int code = data[i] % CODES;

        if (data[i] < 128)
            bytes_add(&text, data + i, 1);
        else if (code < PARTS)
            bytes_printf(&text, "%s", parts[code]);
        else if (code == DISCONNECT)
            http_world_disconnect(&w);
        else
            send_text(&w, &text, code == PAUSE ? 1 : HTTP_REQUEST_MS);
        ASSERT(heap_used(io_heap(w.server)) < 256 * 1024);
    }
    send_text(&w, &text, 10);
    http_world_drop(&w);
    return 0;
}
