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
    struct bytes target, headers, body;
    enum { IN_TARGET, IN_NAME, IN_VALUE, AFTER_HEAD } place;
    size_t bytes_read, max;
    enum http_read_result result;
};

enum { CONTINUE = 0, FAIL = -1 };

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

static int on_head_complete(http_parser *p)
{
    struct http_reader *r = p->data;
    struct http_request *request = r->request;

    request->method = http_method_str(p->method);
    request->headers = bytes_slice(&r->headers);
    request->query = bytes_slice(&r->target);
    slice_cut(&request->query, '?', &request->path);

    const struct slice coding = http_header(request, "Transfer-Encoding");
    if (p->http_major != 1 || !slice_is(slice_head(request->path, 1), "/") ||
        (coding.p && !slice_is_caseless(coding, "chunked")))
        return FAIL;
    if (http_count_headers(request, "Host") > 1) /* a proxy may have read the other one (RFC 9112, 3.2) */
        return FAIL;
    p->upgrade = false; /* a client that offers HTTP/2 goes on with HTTP/1.1 */
    r->framing.is_http_1_1 = p->http_minor > 0;
    r->framing.keep_alive = r->framing.is_http_1_1 && http_should_keep_alive(p);
    r->framing.body_min = coding.p ? 1 : http_header(request, "Content-Length").p ? p->content_length : 0;
    r->place = AFTER_HEAD;
    r->result = READ_HEAD;
    return pause_parser(p);
}

static int on_body(http_parser *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;

    if (r->body.len + len > r->max) {
        r->result = READ_TOO_LONG;
        return FAIL;
    }
    bytes_add(&r->body, at, len);
    return CONTINUE;
}

static int on_request_complete(http_parser *p)
{
    struct http_reader *r = p->data;

    r->request->body = r->body.len ? bytes_slice(&r->body) : SLICE("");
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

struct http_reader *http_reader_new(struct heap *heap, struct http_request *to)
{
    struct http_reader *r = heap_alloc(heap, sizeof(*r));

    init_parser(&r->parser, &callbacks);
    r->parser.data = r;
    r->request = to;
    bytes_init(&r->target, heap);
    bytes_init(&r->headers, heap);
    bytes_init(&r->body, heap);
    return r;
}

void http_reader_drop(struct http_reader *r)
{
    if (!r)
        return;
    bytes_drop(&r->target);
    bytes_drop(&r->headers);
    bytes_drop(&r->body);
    heap_free(r->body.heap, r);
}

enum http_read_result http_read(struct http_reader *r, struct slice *in, size_t max)
{
    const struct slice piece = r->place == AFTER_HEAD ? *in : slice_head(*in, max - r->bytes_read);
    size_t used;

    ASSERT(r->result < READ_COMPLETE);
    if (r->bytes_read == 0 && in->len > 0 &&
        in->p[0] <= ' ') /* the parsers would skip any number of empty lines */
        return r->result = READ_MALFORMED;
    r->max = max;
    r->result = READ_NEEDS_MORE;
    if (!run_parser(&r->parser, &callbacks, piece, &used) && r->result != READ_TOO_LONG)
        return r->result = READ_MALFORMED;
    *in = slice_of(in->p + used, in->len - used);
    r->bytes_read += used;
    if (r->place != AFTER_HEAD && r->bytes_read == max)
        r->result = READ_TOO_LONG;
    return r->result;
}

struct http_framing http_reader_framing(const struct http_reader *r)
{
    return r->framing;
}

size_t http_reader_body_bytes(const struct http_reader *r)
{
    return r->body.len;
}
