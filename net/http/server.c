#include "net/http/server.h"
#include "base/call.h"
#include "base/check.h"
#include "base/list.h"
#include "base/text.h"

enum { CHUNK_HEAD = 10 /* eight digits and the end of the line */ };

enum state {
    READING,   /* the request */
    HANDLING,  /* the handler has it */
    SENDING,   /* the response */
    FINISHING, /* all of it is sent or the client has gone */
};

struct conn {
    struct sock sock;
    struct http *http;
    struct list link;
    struct http_request request;
    struct timer deadline;
    enum state state;
    bool closed;  /* the socket has ended */
    bool chunked; /* the client speaks HTTP/1.1 */
    bool last;    /* the piece under way is the last one */
    struct http_body *body;
    struct http_body static_body;
    struct slice static_text;
    struct bytes piece;
    struct part part;
    struct out out;
    size_t len;
    char in[HTTP_REQUEST_MAX];
};

struct http {
    struct io *io;
    struct loop *loop;
    struct heap *heap;
    http_handler handler;
    void *arg;
    struct listener listener;
    bool listens;
    struct list conns;
    int n_conns;
    struct msg *stopped;
};

static void set_deadline(struct conn *c, int64_t ms)
{
    timer_set(c->http->loop, &c->deadline, loop_now(c->http->loop) + ms * NS_PER_MS);
}

static void conn_abort(struct conn *c)
{
    sock_close(&c->sock);
    sock_close(&c->sock);
}

static void on_conn_deadline(struct timer *timer)
{
    conn_abort(container_of(timer, struct conn, deadline));
}

static void body_end(struct conn *c)
{
    struct http_body *body = c->body;

    c->body = NULL;
    if (body && body->end)
        body->end(body);
}

/* Frees the connection once neither the socket nor the handler needs it. */
static void conn_free(struct conn *c)
{
    struct http *h = c->http;

    if (!c->closed || c->state == HANDLING)
        return;
    body_end(c);
    timer_stop(&c->deadline);
    list_remove(&c->link);
    bytes_drop(&c->piece);
    heap_free(h->heap, c);
    h->n_conns--;
    if (h->n_conns == 0 && h->stopped)
        loop_return(h->stopped);
}

/* ---- the response ---- */

static void on_piece_sent(struct out *out, enum err err);

static void piece_send(struct conn *c)
{
    c->part = (struct part){.mem = bytes_slice(&c->piece), .len = c->piece.len};
    c->out = (struct out){.v = &c->part, .n = 1, .done = on_piece_sent};
    set_deadline(c, HTTP_SEND_MS);
    sock_send(&c->sock, &c->out);
}

/* Adds the next piece of the body, with chunked encoding if the client supports it. */
static void piece_add(struct conn *c)
{
    size_t head = c->piece.len, len;
    char size[CHUNK_HEAD + 1];

    if (c->chunked)
        memset(bytes_more(&c->piece, CHUNK_HEAD), '0', CHUNK_HEAD);
    c->last = !c->body->more(c->body, &c->piece);
    if (!c->chunked)
        return;
    len = c->piece.len - head - CHUNK_HEAD;
    if (len == 0) {
        c->piece.len = head;
    } else {
        struct bytes text;
        bytes_init(&text, c->http->heap);
        bytes_printf(&text, "%08zx\r\n", len);
        memcpy(size, text.p, CHUNK_HEAD);
        bytes_drop(&text);
        memcpy(c->piece.p + head, size, CHUNK_HEAD);
        bytes_add(&c->piece, "\r\n", 2);
    }
    if (c->last)
        bytes_add(&c->piece, "0\r\n\r\n", 5);
}

static void on_piece_sent(struct out *out, enum err err)
{
    struct conn *c = container_of(out, struct conn, out);

    if (err || c->last) {
        c->state = FINISHING;
        body_end(c);
        sock_close(&c->sock);
        return;
    }
    c->piece.len = 0;
    piece_add(c);
    if (c->piece.len > 0)
        piece_send(c);
    else
        on_piece_sent(out, E_OK);
}

const char *http_reason_phrase(int status)
{
    switch (status) {
    case 200:
        return "OK";
    case 400:
        return "Bad Request";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 405:
        return "Method Not Allowed";
    case 413:
        return "Content Too Large";
    default:
        return "Service Unavailable";
    }
}

void http_respond(struct http_request *r, int status, const char *type, struct http_body *body)
{
    struct conn *c = container_of(r, struct conn, request);

    ASSERT(c->state == HANDLING);
    c->body = body;
    if (c->closed) {
        c->state = FINISHING;
        conn_free(c);
        return;
    }
    c->state = SENDING;
    /* The security headers keep the page from loading foreign content, and from running names in the cluster as scripts. */
    bytes_printf(
        &c->piece,
        "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nConnection: close\r\nCache-Control: no-store\r\n"
        "Content-Security-Policy: default-src 'self'; img-src 'self' data:; frame-ancestors 'none'\r\n"
        "X-Content-Type-Options: nosniff\r\n%s%s\r\n",
        status, http_reason_phrase(status), type, status == 405 ? "Allow: GET\r\n" : "",
        c->chunked ? "Transfer-Encoding: chunked\r\n" : "");
    piece_add(c);
    piece_send(c);
}

/* Writes the whole text at once. Returns false: no piece follows. */
static bool write_static_body(struct http_body *body, struct bytes *to)
{
    const struct conn *c = container_of(body, struct conn, static_body);

    bytes_add(to, c->static_text.p, c->static_text.len);
    return false;
}

void http_respond_static(struct http_request *r, int status, const char *type, struct slice text)
{
    struct conn *c = container_of(r, struct conn, request);

    c->static_text = text;
    c->static_body = (struct http_body){.more = write_static_body};
    http_respond(r, status, type, &c->static_body);
}

/* ---- the request ---- */

#define TEXT_PLAIN "text/plain; charset=utf-8"

struct slice http_header(const struct http_request *r, const char *name)
{
    struct slice rest = r->headers, value, key;

    while (slice_cut(&rest, '\n', &value))
        if (slice_cut(&value, ':', &key) && value.p && slice_is_caseless(key, name))
            return slice_trim(value);
    return SLICE_NULL;
}

static void headers_read(struct http_request *r)
{
    struct slice host = http_header(r, "Host"), agent = http_header(r, "User-Agent");
    bool brackets = host.len > 0 && host.p[0] == '[';
    const uint8_t *stop = host.len ? memchr(host.p, brackets ? ']' : ':', host.len) : NULL;

    r->host = stop ? slice_of(host.p + brackets, (size_t)(stop - host.p) - brackets) : host;
    /* In some browsers a page may replace User-Agent, but it can't remove Accept-Language. */
    r->from_browser = slice_is(slice_head(agent, 8), "Mozilla/") || http_header(r, "Accept-Language").p;
}

static int hex_digit(uint8_t c)
{
    return c >= '0' && c <= '9'                     ? c - '0'
           : (c | 0x20) >= 'a' && (c | 0x20) <= 'f' ? (c | 0x20) - 'a' + 10
                                                    : -1;
}

/* As in browsers, a '%' without two hexadecimal digits stands for itself. */
static struct slice query_decode(struct slice text, struct arena *a)
{
    uint8_t *out = arena_alloc(a, text.len + 1);
    size_t n = 0;

    for (size_t i = 0; i < text.len; i++) {
        if (text.p[i] == '%' && i + 2 < text.len && hex_digit(text.p[i + 1]) >= 0 &&
            hex_digit(text.p[i + 2]) >= 0) {
            out[n++] = (uint8_t)(hex_digit(text.p[i + 1]) * 16 + hex_digit(text.p[i + 2]));
            i += 2;
        } else {
            out[n++] = text.p[i] == '+' ? ' ' : text.p[i];
        }
    }
    return slice_of(out, n);
}

struct slice http_parameter(const struct http_request *r, const char *name, struct arena *a)
{
    struct slice rest = r->query, value, key;

    while (slice_cut(&rest, '&', &value))
        if (slice_cut(&value, '=', &key) && slice_is(key, name))
            return query_decode(value, a);
    return SLICE_NULL;
}

size_t http_head_length(struct slice received)
{
    const uint8_t *end = memmem(received.p, received.len, "\r\n\r\n", 4);

    return end ? (size_t)(end - received.p) + 4 : 0;
}

bool http_request_parse(struct slice head, struct http_request *r)
{
    struct slice line, target;

    *r = (struct http_request){0};
    if (!slice_cut(&head, '\r', &line) || !slice_cut(&line, ' ', &r->method) ||
        !slice_cut(&line, ' ', &target) || !line.p || !slice_is(slice_head(target, 1), "/"))
        return false;
    slice_cut(&target, '?', &r->path);
    r->query = target;
    r->version = line;
    r->headers = head;
    headers_read(r);
    return true;
}

static void request_read(struct conn *c)
{
    const size_t len = http_head_length(slice_of(c->in, c->len));

    if (!len && c->len == sizeof(c->in))
        conn_abort(c);
    if (!len)
        return;
    c->state = HANDLING;
    timer_stop(&c->deadline);
    if (!http_request_parse(slice_of(c->in, len), &c->request)) {
        http_respond_static(&c->request, 400, TEXT_PLAIN, SLICE("This isn't an HTTP request.\n"));
        return;
    }
    c->chunked = slice_is(c->request.version, "HTTP/1.1");
    if (!slice_is(c->request.method, "GET")) {
        http_respond_static(&c->request, 405, TEXT_PLAIN,
                            SLICE("Only GET is supported. Nothing can be changed here.\n"));
        return;
    }
    c->http->handler(c->http->arg, &c->request);
}

static void on_conn_open(struct sock *s)
{
    (void)s;
}

static struct slice conn_get_buffer(struct sock *s)
{
    struct conn *c = container_of(s, struct conn, sock);

    return c->state == READING ? slice_of(c->in + c->len, sizeof(c->in) - c->len) : SLICE_NULL;
}

static void on_conn_received(struct sock *s, size_t len)
{
    struct conn *c = container_of(s, struct conn, sock);

    c->len += len;
    request_read(c);
}

static void on_conn_closed(struct sock *s, enum err why)
{
    struct conn *c = container_of(s, struct conn, sock);

    (void)why;
    c->closed = true;
    conn_free(c);
}

static const struct sock_ops conn_ops = {.open = on_conn_open,
                                         .get_buffer = conn_get_buffer,
                                         .received = on_conn_received,
                                         .closed = on_conn_closed};

static struct conn *oldest_conn_in_state(struct http *h, enum state state)
{
    list_each (it, &h->conns)
        if (container_of(it, struct conn, link)->state == state)
            return container_of(it, struct conn, link);
    return NULL;
}

/* Closes one connection in favor of a new one, so that neither idle clients nor slow readers block health checks. */
static void surplus_close(struct http *h, struct conn *newest)
{
    struct conn *c = oldest_conn_in_state(h, READING), *slow = oldest_conn_in_state(h, SENDING);

    if (c == newest && slow)
        c = slow;
    if (!c)
        return;
    c->state = FINISHING;
    conn_abort(c);
}

static void on_conn_arrived(struct listener *l, int ticket, const struct addr *peer)
{
    struct http *h = container_of(l, struct http, listener);
    struct conn *c = heap_alloc(h->heap, sizeof(*c));

    (void)peer;
    c->http = h;
    bytes_init(&c->piece, h->heap);
    list_add(&h->conns, &c->link);
    list_init(&c->deadline.link);
    c->deadline.fire = on_conn_deadline;
    h->n_conns++;
    sock_adopt(h->loop, &c->sock, &conn_ops, ticket);
    set_deadline(c, HTTP_REQUEST_MS);
    if (h->n_conns > HTTP_CONNS_MAX)
        surplus_close(h, c);
}

/* ---- the server ---- */

struct http *http_new(struct io *io, struct loop *loop, http_handler handler, void *arg)
{
    struct http *h = heap_alloc(io_heap(io), sizeof(*h));

    *h = (struct http){.io = io, .loop = loop, .heap = io_heap(io), .handler = handler, .arg = arg};
    h->listener.arrived = on_conn_arrived;
    list_init(&h->conns);
    return h;
}

enum err http_listen(struct http *h, struct addr *at)
{
    enum err err = sock_listen(h->loop, &h->listener, at);

    h->listens = err == E_OK;
    return err;
}

bool http_is_busy(const struct http *h)
{
    int handling = 0;

    list_each (it, &h->conns)
        handling += container_of(it, struct conn, link)->state == HANDLING;
    return handling > HTTP_CONNS_MAX * 3 / 4;
}

void http_stop(struct http *h, struct msg *call)
{
    if (h->listens)
        listener_close(&h->listener);
    h->listens = false;
    list_each_safe (it, &h->conns)
        conn_abort(container_of(it, struct conn, link));
    h->stopped = call;
    if (h->n_conns == 0)
        loop_return(call);
}

void http_drop(struct http *h)
{
    ASSERT(h->n_conns == 0);
    heap_free(h->heap, h);
}
