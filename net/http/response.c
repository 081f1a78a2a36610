#include "net/http/response.h"
#include "base/text.h"
#include <stdio.h>
#include <stdlib.h>

enum { READ_BYTES = 64 * 1024 };

/* ---- The request ---- */

static bool port_parse(struct slice text, uint16_t *port)
{
    uint32_t n = 0;

    for (size_t i = 0; i < text.len; i++) {
        if (text.p[i] < '0' || text.p[i] > '9')
            return false;
        n = n * 10 + (uint32_t)(text.p[i] - '0');
        if (n > UINT16_MAX)
            return false;
    }
    if (text.len) /* "host:" means the usual port */
        *port = (uint16_t)n;
    return *port > 0;
}

bool http_url_parse(const char *text, struct http_url *out)
{
    size_t skip = strncasecmp(text, "https://", 8) == 0 ? 8 : strncasecmp(text, "http://", 7) == 0 ? 7 : 0;
    const char *at = text + skip, *host = at, *end;
    size_t len = strcspn(at, "/?#"), host_len;

    *out = (struct http_url){.tls = skip == 8, .port = skip == 8 ? 443 : 80};
    for (const char *c = text; *c; c++)
        if (*c <= ' ' || *c == 0x7f)
            return false;
    out->authority = slice_of(at, len);
    out->path = slice_of(at + len, strcspn(at + len, "#"));
    if (!skip || memchr(at, '@', len))
        return false;
    if (*at == '[') {
        host++;
        end = memchr(at, ']', len);
        host_len = end ? (size_t)(end - host) : 0;
        end = end ? end + 1 : at;
    } else {
        end = memchr(at, ':', len);
        end = end ? end : at + len;
        host_len = (size_t)(end - host);
    }
    if (host_len == 0 || host_len > HTTP_HOST_MAX || (end < at + len && *end != ':'))
        return false;
    memcpy(out->host, host, host_len);
    return end == at + len || port_parse(slice_of(end + 1, len - (size_t)(end + 1 - at)), &out->port);
}

void http_write_get_request(const struct http_url *url, const char *accept, struct bytes *to)
{
    const char *root = url->path.len && url->path.p[0] == '/' ? "" : "/";

    bytes_printf(to, "GET %s%.*s HTTP/1.1\r\nHost: %.*s\r\n", root, (int)url->path.len,
                 (const char *)url->path.p, (int)url->authority.len, (const char *)url->authority.p);
    bytes_printf(to, "Accept: %s\r\nConnection: close\r\n\r\n", accept);
}

/* ---- The response ---- */

/* Takes a line off the text, without its end. False: it isn't complete. */
static bool line_take(struct slice *rest, struct slice *line)
{
    uint8_t *end = rest->len ? memchr(rest->p, '\n', rest->len) : NULL;

    if (!end)
        return false;
    *line = slice_of(rest->p, (size_t)(end - rest->p));
    *rest = slice_of(end + 1, rest->len - line->len - 1);
    if (line->len && line->p[line->len - 1] == '\r')
        line->len--;
    return true;
}

/* The value of a header line if it has this name. */
static bool match_header(struct slice line, const char *name, struct slice *value)
{
    size_t len = strlen(name);

    if (line.len <= len || line.p[len] != ':' || strncasecmp((const char *)line.p, name, len) != 0)
        return false;
    *value = slice_of(line.p + len + 1, line.len - len - 1);
    while (value->len && (value->p[0] == ' ' || value->p[0] == '\t'))
        *value = slice_of(value->p + 1, value->len - 1);
    while (value->len && value->p[value->len - 1] <= ' ')
        value->len--;
    return true;
}

/* Reads a number at the start of the text. False: there is none, or it is too large. */
static bool size_parse(struct slice text, int base, size_t *out)
{
    char digits[12] = "", *end;

    memcpy(digits, text.p, text.len < sizeof(digits) ? text.len : sizeof(digits) - 1);
    if (strspn(digits, base == 16 ? "0123456789abcdefABCDEF" : "0123456789") == 0)
        return false;
    *out = strtoul(digits, &end, base);
    return *end == 0 || *end == ';' || *end == ' ';
}

/* body NULL: only checks whether all chunks have arrived. */
static enum http_state chunks_read(struct slice rest, struct bytes *body)
{
    struct slice line;
    size_t size;

    while (line_take(&rest, &line)) {
        if (!size_parse(line, 16, &size))
            return HTTP_BAD;
        if (size == 0)
            return HTTP_DONE; /* only headers may follow */
        if (rest.len < size)
            return HTTP_MORE;
        if (body)
            bytes_add(body, rest.p, size);
        rest = slice_of(rest.p + size, rest.len - size);
        if (!line_take(&rest, &line))
            return HTTP_MORE;
        if (line.len)
            return HTTP_BAD;
    }
    return HTTP_MORE;
}

static enum http_state response_read(struct slice in, bool ended, struct bytes *body, struct slice *status)
{
    struct slice line, value;
    bool chunked = false, sized = false;
    size_t size = 0;

    if (!line_take(&in, status))
        return HTTP_MORE;
    if (status->len < 12 || memcmp(status->p, "HTTP/1.", 7) != 0 || memcmp(status->p + 8, " 200", 4) != 0)
        return HTTP_BAD;
    do {
        if (!line_take(&in, &line))
            return HTTP_MORE;
        if (match_header(line, "Content-Length", &value)) {
            sized = size_parse(value, 10, &size);
            if (!sized)
                return HTTP_BAD;
        } else if (match_header(line, "Transfer-Encoding", &value)) {
            chunked = true;
            if (!slice_is_caseless(value, "chunked"))
                return HTTP_BAD;
        }
    } while (line.len);
    if (chunked) {
        enum http_state state = chunks_read(in, NULL);

        return state == HTTP_DONE ? chunks_read(in, body) : state;
    }
    if (sized ? in.len < size : !ended)
        return HTTP_MORE;
    bytes_add(body, in.p, sized ? size : in.len);
    return HTTP_DONE;
}

enum http_state http_response_parse(struct slice in, bool ended, struct bytes *body, char *why,
                                    size_t why_size)
{
    struct slice status = SLICE("");
    enum http_state state;

    body->len = 0;
    state = response_read(in, ended, body, &status);
    if (state == HTTP_MORE && ended) {
        (void)snprintf(why, why_size, "the response ends too early");
        return HTTP_BAD;
    }
    if (state == HTTP_BAD) {
        for (size_t i = 0; i < status.len; i++)
            if (status.p[i] < ' ' || status.p[i] > '~')
                status.len = i;
        if (status.len >= 12 && memcmp(status.p + 8, " 200", 4) == 0)
            status = SLICE("bytes that don't follow HTTP/1.1");
        (void)snprintf(why, why_size, "the server responded with %.*s",
                       status.len < 100 ? (int)status.len : 100, (const char *)status.p);
    }
    return state;
}

void http_response_init(struct http_response *r, struct heap *heap, size_t max)
{
    *r = (struct http_response){.state = HTTP_MORE, .max = max};
    bytes_init(&r->in, heap);
    bytes_init(&r->body, heap);
}

void http_response_reset(struct http_response *r)
{
    struct heap *heap = r->in.heap;

    bytes_drop(&r->in);
    bytes_drop(&r->body);
    http_response_init(r, heap, r->max);
}

struct slice http_response_buffer(struct http_response *r)
{
    size_t left = r->max - r->in.len, len = left < READ_BYTES ? left : READ_BYTES;
    uint8_t *free_space = bytes_more(&r->in, len);

    r->in.len -= len;
    return slice_of(free_space, len);
}

void http_response_received(struct http_response *r, size_t len)
{
    if (r->state != HTTP_MORE)
        return;
    r->in.len += len;
    r->state = http_response_parse(bytes_slice(&r->in), false, &r->body, r->why, sizeof(r->why));
    if (r->state == HTTP_MORE && r->in.len == r->max) {
        r->state = HTTP_BAD;
        (void)snprintf(r->why, sizeof(r->why), "the response is larger than %zu bytes", r->max);
    }
}

void http_response_ended(struct http_response *r)
{
    if (r->state == HTTP_MORE)
        r->state = http_response_parse(bytes_slice(&r->in), true, &r->body, r->why, sizeof(r->why));
}
