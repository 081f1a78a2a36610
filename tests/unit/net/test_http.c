/* The HTTP client that fetches JSON Web Key Sets. */
#include "net/http/response.h"
#include "tests/check.h"

static const struct url {
    const char *text, *host, *authority, *path; /* host NULL: refused */
    int port;
} urls[] = {
    {"http://keys.example/a?b=1#c", "keys.example", "keys.example", "/a?b=1", 80},
    {"HTTPS://keys.example:8443", "keys.example", "keys.example:8443", "", 8443},
    {"https://[2001:db8::1]/keys", "2001:db8::1", "[2001:db8::1]", "/keys", 443},
    {"http://[::1]:81/", "::1", "[::1]:81", "/", 81},
    {"http://[::1/", NULL, NULL, NULL, 0},
    {"http://[::1]81/", NULL, NULL, NULL, 0},
    {"http:///keys", NULL, NULL, NULL, 0},
    {"http://a:65536/", NULL, NULL, NULL, 0},
    {"http://a:b/", NULL, NULL, NULL, 0},
    {"http://user:password@a/", NULL, NULL, NULL, 0},
    {"http://a/b\r\nHost: c", NULL, NULL, NULL, 0},
    {"ftp://a/", NULL, NULL, NULL, 0},
};

/* A URL is split into host, port and path, and the host may be an IPv6 address. Malformed URLs are refused. */
TEST_EACH(http, urls_are_parsed, urls)
{
    struct http_url url;

    CHECK_EQ(http_url_parse(row->text, &url), row->host != NULL);
    if (!row->host)
        return;
    CHECK(strcmp(url.host, row->host) == 0);
    CHECK(slice_eq(url.authority, SLICE(row->authority)));
    CHECK(slice_eq(url.path, SLICE(row->path)));
    CHECK_EQ(url.port, row->port);
}

#define OK "HTTP/1.1 200 OK\r\n"

static const struct response {
    const char *text;
    const char *body; /* NULL: it is refused */
    bool until_end;   /* it is complete only when the server closes the connection */
} responses[] = {
    {OK "Content-Length: 5\r\n\r\nhello", "hello", false},
    {OK "content-length:0\r\n\r\n", "", false},
    {OK "\r\nhello", "hello", true},
    {"HTTP/1.0 200\r\n\r\nhello", "hello", true},
    {OK "Transfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3;x=y\r\nllo\r\n0\r\n\r\n", "hello", false},
    {OK "Transfer-Encoding: chunked\r\n\r\n2\r\nhel\r\n0\r\n\r\n", NULL, false},
    {OK "Transfer-Encoding: chunked\r\n\r\nx\r\n", NULL, false},
    {OK "Transfer-Encoding: gzip\r\n\r\n", NULL, false},
    {OK "Content-Length: -5\r\n\r\nhello", NULL, false},
    {OK "Content-Length: 6\r\n\r\nhello", NULL, true},
    {OK "Content-Length: 99999999999999999999\r\n\r\nhello", NULL, true},
    {"HTTP/1.1 404 Not Found\r\n\r\n", NULL, false},
    {"SSH-2.0-server\r\n", NULL, false},
};

/* An HTTP response that arrives byte by byte is complete at its last byte, and not before. */
TEST_EACH(http, responses_are_read_in_pieces, responses)
{
    struct heap *h = heap_new(true);
    enum http_state state = HTTP_MORE;
    size_t len = strlen(row->text), at = 0;
    struct bytes body;
    char why[200];

    bytes_init(&body, h);
    while (state == HTTP_MORE && at < len) {
        uint8_t *copy = heap_alloc(h, ++at); /* so that the sanitizer sees a read past the end */

        memcpy(copy, row->text, at);
        state = http_response_parse(slice_of(copy, at), false, &body, why, sizeof(why));
        heap_free(h, copy);
    }
    CHECK_EQ(state == HTTP_MORE, row->until_end);
    if (state == HTTP_MORE)
        state = http_response_parse(slice_of(row->text, len), true, &body, why, sizeof(why));
    CHECK_EQ(state, row->body ? HTTP_DONE : HTTP_BAD);
    CHECK(!row->body || slice_eq(bytes_slice(&body), SLICE(row->body)));
    heap_drop(h);
}

/* An HTTP response may be exactly as large as the limit. One byte more is an error, and no more memory is allocated. */
TEST(http, response_has_a_limit)
{
    const struct slice text = SLICE("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nab");
    struct heap *heap = heap_new(true);

    for (size_t max = text.len - 1; max <= text.len; max++) {
        struct http_response r;

        http_response_init(&r, heap, max);
        struct slice buffer = http_response_buffer(&r);
        CHECK_EQ(buffer.len, max);
        memcpy(buffer.p, text.p, max);
        http_response_received(&r, max);
        CHECK_EQ(r.state, max == text.len ? HTTP_DONE : HTTP_BAD);
        CHECK(max == text.len ? slice_eq(bytes_slice(&r.body), SLICE("ab")) : !!strstr(r.why, "larger than"));
        http_response_reset(&r);
    }
    CHECK_EQ(heap_used(heap), 0);
    heap_drop(heap);
}
