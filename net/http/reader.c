#include "net/http/reader.h"
#include "base/check.h"
#include "base/text/text.h"

/* ---- What differs between the two libraries ---- */

#ifdef HAVE_LLHTTP
#include <llhttp.h>

typedef llhttp_t http_parser;
typedef llhttp_settings_t http_parser_settings;
#define http_method_str        llhttp_method_name
#define http_should_keep_alive llhttp_should_keep_alive

static void init_parser(http_parser *p, const http_parser_settings *callbacks)
{
    llhttp_init(p, HTTP_REQUEST, callbacks);
}

static int pause_parser(http_parser *p)
{
    return HPE_PAUSED;
}

static bool run_parser(http_parser *p, const http_parser_settings *callbacks, struct slice in, size_t *used)
{
    llhttp_resume(p);
    const llhttp_errno_t error = llhttp_execute(p, (const char *)in.p, in.len);

    *used = error == HPE_PAUSED ? (size_t)(llhttp_get_error_pos(p) - (const char *)in.p) : in.len;
    return error == HPE_OK || error == HPE_PAUSED;
}
#else
#include <http_parser.h>

static void init_parser(http_parser *p, const http_parser_settings *callbacks)
{
    http_parser_init(p, HTTP_REQUEST);
}

static int pause_parser(http_parser *p)
{
    http_parser_pause(p, true);
    return 0;
}

/* The library would take an empty input for the end of the connection. */
static bool run_parser(http_parser *p, const http_parser_settings *callbacks, struct slice in, size_t *used)
{
    http_parser_pause(p, false);
    *used = in.len ? http_parser_execute(p, callbacks, (const char *)in.p, in.len) : 0;
    return p->http_errno == HPE_OK || p->http_errno == HPE_PAUSED;
}
#endif

/* ---- The parser's callbacks. Each text may come in several pieces ---- */

struct http_reader {
    http_parser parser;
    struct http_request *request;
    struct http_framing framing;
    struct bytes target, headers, *body;
    enum { IN_TARGET, IN_NAME, IN_VALUE, AFTER_HEAD } place;
    size_t bytes_read;
    const uint8_t *unchecked; /* the first byte of the input that check_lines() hasn't seen */
    enum { IN_LINE, AFTER_CR, AFTER_LF, AFTER_DATA } line; /* what the byte before `unchecked` was */
    /* True while the bytes must be a chunk's size. That lasts up to a ';', or to the end of the next line
     * that isn't empty. */
    bool expects_size;
    enum http_read_result result;
};

enum { CONTINUE = 0, FAIL = -1 };

/* Returns true if the byte `c` may follow the bytes before it. */
static bool fits_line(const struct http_reader *r, uint8_t c)
{
    switch (r->line) {
    case AFTER_CR:
        return c == '\n';
    case AFTER_DATA:
        return c == '\r';
    case AFTER_LF:
        return c != '\n' && c != ' ' && c != '\t';
    case IN_LINE:
        break;
    }
    return c != '\n';
}

/* Checks the bytes up to `end` more strictly than the parsers do. Except for its body's data, a request
 * consists of lines. A line ends with CR LF, has neither byte elsewhere, and doesn't begin with a blank. The
 * size of a chunk has only digits, and the chunk's data is followed by CR LF. A proxy that reads any other
 * bytes in its own way could see other requests than this server does (RFC 9112, 11.2). */
static bool check_lines(struct http_reader *r, const uint8_t *end)
{
    for (; r->unchecked < end; r->unchecked++) {
        const uint8_t c = *r->unchecked;

        if (!fits_line(r, c))
            return false;
        if (c == ';' || (c == '\r' && r->line == IN_LINE))
            r->expects_size = false;
        if (c == '\r')
            r->line = AFTER_CR;
        else if (c == '\n')
            r->line = AFTER_LF;
        else if (r->expects_size && hex_digit(c) < 0)
            return false;
        else
            r->line = IN_LINE;
    }
    return true;
}

static int on_target(http_parser *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;

    bytes_add(&r->target, at, len);
    return CONTINUE;
}

/* Headers that follow a body in chunks are dropped: the request was admitted without them. */
static int on_header_name(http_parser *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;

    if (r->place == AFTER_HEAD || len == 0)
        return CONTINUE;
    if (r->place == IN_VALUE)
        bytes_add(&r->headers, "\n", 1);
    r->place = IN_NAME;
    bytes_add(&r->headers, at, len);
    return memchr(at, ' ', len) ? FAIL : CONTINUE; /* http-parser allows "Content-Length : 5" */
}

static int on_header_value(http_parser *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;

    if (r->place == AFTER_HEAD)
        return CONTINUE;
    if (r->place == IN_NAME)
        bytes_add(&r->headers, ":", 1);
    r->place = IN_VALUE;
    bytes_add(&r->headers, at, len);
    return CONTINUE;
}

/* Stores the head in the request, works out how the body is framed, and pauses the parser before the body. */
static int on_head_complete(http_parser *p)
{
    struct http_reader *r = p->data;
    struct http_request *request = r->request;

    if (p->http_major != 1 || !http_set_head(request, SLICE(http_method_str(p->method)),
                                             bytes_slice(&r->target), bytes_slice(&r->headers)))
        return FAIL;
    bytes_drop(&r->target);
    bytes_drop(&r->headers);

    const struct slice coding = http_header(request, "Transfer-Encoding");

    /* The only coding allowed is one plain "chunked" in HTTP/1.1, on which every proxy agrees. */
    if (coding.p && (!slice_is_caseless(coding, "chunked") || p->http_minor == 0 ||
                     http_count_headers(request, "Transfer-Encoding") > 1))
        return FAIL;
    p->upgrade = false; /* The body of a request that offers HTTP/2 is still HTTP/1.1. */
    r->framing.is_http_1_1 = p->http_minor > 0;
    r->framing.keep_alive = r->framing.is_http_1_1 && http_should_keep_alive(p);
    if (coding.p)
        r->framing.body_min = 1;
    else
        r->framing.body_min = http_header(request, "Content-Length").p ? p->content_length : 0;
    r->place = AFTER_HEAD;
    r->result = READ_HEAD;
    return pause_parser(p);
}

static int on_body(http_parser *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;

    if (!check_lines(r, (const uint8_t *)at))
        return FAIL;
    r->unchecked += len; /* The body's data may have any bytes. */
    if (len > 0) {
        r->line = AFTER_DATA;
        r->expects_size = true;
    }
    bytes_add(r->body, at, len);
    return CONTINUE;
}

static int on_request_complete(http_parser *p)
{
    struct http_reader *r = p->data;

    r->result = READ_COMPLETE;
    return pause_parser(p);
}

static const http_parser_settings callbacks = {.on_url = on_target,
                                               .on_header_field = on_header_name,
                                               .on_header_value = on_header_value,
                                               .on_headers_complete = on_head_complete,
                                               .on_body = on_body,
                                               .on_message_complete = on_request_complete};

/* ---- The reader ---- */

struct http_reader *http_reader_new(struct http_request *to, struct bytes *body)
{
    struct heap *heap = body->heap;
    struct http_reader *r = heap_alloc(heap, sizeof(*r));

    init_parser(&r->parser, &callbacks);
    r->parser.data = r;
    r->request = to;
    bytes_init(&r->target, heap);
    bytes_init(&r->headers, heap);
    r->body = body;
    return r;
}

void http_reader_drop(struct http_reader *r)
{
    if (!r)
        return;
    bytes_drop(&r->target);
    bytes_drop(&r->headers);
    heap_free(r->target.heap, r);
}

enum http_read_result http_read(struct http_reader *r, struct slice *in, size_t head_max)
{
    const struct slice piece = r->place == AFTER_HEAD ? *in : slice_head(*in, head_max - r->bytes_read);
    size_t used;

    ASSERT(r->result < READ_COMPLETE);
    /* The parsers would skip any number of empty lines before a request. */
    if (r->bytes_read == 0 && in->len > 0 && in->p[0] <= ' ')
        return r->result = READ_MALFORMED;
    r->unchecked = piece.p;
    r->result = READ_NEEDS_MORE;
    if (!run_parser(&r->parser, &callbacks, piece, &used) || !check_lines(r, piece.p + used))
        return r->result = READ_MALFORMED;
    *in = slice_of(in->p + used, in->len - used);
    r->bytes_read += used;
    r->expects_size |= r->result == READ_HEAD;
    if (r->place != AFTER_HEAD && r->bytes_read == head_max)
        r->result = READ_TOO_LONG;
    return r->result;
}

struct http_framing http_reader_framing(const struct http_reader *r)
{
    return r->framing;
}
