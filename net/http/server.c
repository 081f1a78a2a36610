/*     ┌───────────────────────── keep-alive ──────────────────────────┐
 *     ▼                                                               │
 *   READING_HEAD ──► ADMITTING ──► READING_BODY ──► SERVING ──► RESPONDING ──► ENDING
 *     └──────────────────┴── a refusal ──┴────────────────────────────┘
 *
 * 1. In ADMITTING and SERVING the server's owner has the request. So the connection has no deadline, and isn't freed.
 * 2. Nothing is read between a request and the end of its response, because a client may close its half of the connection and still
 *    wait. Only a live body and http_watch_client() need to notice that the client has gone.
 * 3. Only a complete request is followed by another one. So no part of a refused request is ever taken for a new one.
 * 4. ENDING drops what the client may still send. Closing at once would reset the connection, and lose the response. */
#include "net/http/server.h"
#include "base/check.h"
#include "base/containers/map.h"
#include "base/text/ip.h"
#include "base/text/text.h"
#include "net/http/reader.h"
#include "net/stream.h"
#include <stdio.h>

enum { READ_BYTES = 8192 };

enum state { READING_HEAD, ADMITTING, READING_BODY, SERVING, RESPONDING, ENDING };
enum after_response { KEEP_ALIVE, CLOSE, DRAIN };

struct client_address {
    uint8_t ip[IP_BYTES];
    int n_open;
};

struct conn {
    struct stream stream;
    struct http *http;
    struct list link;
    struct timer deadline;
    enum state state;
    enum socket_state { OPEN, ABORTED, CLOSED } socket;
    struct client_address *address; /* while it is open */

    struct http_request request;
    void (*on_gone)(struct http_request *r);
    struct http_reader *reader; /* NULL: no byte of a request has arrived */
    struct slice unread;        /* of `in` */
    uint8_t in[READ_BYTES];

    enum after_response after_response;
    struct http_body *body; /* NULL: no piece follows */
    bool is_live, is_chunked;
    struct bytes piece; /* empty: nothing is being sent */
    struct part part;
    struct out out, interim;
};

struct http {
    struct http_options options;
    struct loop *loop;
    struct heap *heap;
    struct listener listener;
    bool listens;
    struct stream_tls tls;
    struct stream_buffers tls_buffers;
    struct pool_queue handshakes;
    struct list conns; /* in the order in which they began to wait for their current request */
    int n_conns;
    struct map addresses;
    struct msg *stopped;
};

/* ---- Connections ---- */

static void set_deadline(struct conn *c, int64_t ms)
{
    timer_set(c->http->loop, &c->deadline, loop_now(c->http->loop) + ms * NS_PER_MS);
}

static void count_for_address(struct conn *c)
{
    struct http *h = c->http;
    const struct slice ip = slice_of(c->request.peer.ip, IP_BYTES);

    c->address = map_get(&h->addresses, ip);
    if (!c->address) {
        c->address = heap_alloc(h->heap, sizeof(*c->address));
        map_put(&h->addresses, slice_copy_to(c->address->ip, ip), c->address);
    }
    c->address->n_open++;
}

static void end_socket(struct conn *c, enum socket_state state)
{
    if (c->socket == OPEN && --c->address->n_open == 0)
        heap_free(c->http->heap, map_remove(&c->http->addresses, slice_of(c->address->ip, IP_BYTES)));
    c->socket = state;
}

static void abort_conn(struct conn *c)
{
    if (c->socket != OPEN)
        return;
    end_socket(c, ABORTED);
    stream_close(&c->stream);
    stream_close(&c->stream); /* the second call discards what is queued */
}

static void on_deadline(struct timer *timer)
{
    abort_conn(container_of(timer, struct conn, deadline));
}

static bool is_with_owner(const struct conn *c)
{
    return c->state == ADMITTING || c->state == SERVING;
}

static bool is_busy(const struct conn *c)
{
    return is_with_owner(c) || c->state == READING_BODY || c->is_live;
}

static void end_body(struct conn *c)
{
    struct http_body *body = c->body;

    c->body = NULL;
    if (body)
        body->end(body);
}

static void end_request(struct conn *c)
{
    end_body(c);
    if (c->request.on_end)
        c->request.on_end(&c->request);
    c->request.on_end = NULL;
    bytes_drop(&c->piece);
    arena_drop(&c->request.arena);
    http_reader_drop(c->reader);
    c->reader = NULL;
    c->on_gone = NULL;
    c->is_live = false;
}

static void free_conn(struct conn *c)
{
    struct http *h = c->http;

    ASSERT(c->socket == CLOSED && !is_with_owner(c));
    end_request(c);
    timer_stop(&c->deadline);
    list_remove(&c->link);
    heap_free(h->heap, c);
    if (--h->n_conns > 0)
        return;
    stream_buffers_drop(&h->tls_buffers);
    if (h->stopped)
        loop_return(h->stopped);
}

/* Takes the request back from the owner. False: the client has gone, and `c` must not be used. */
static bool enter_state(struct conn *c, enum state state)
{
    const bool is_open = c->socket == OPEN;

    c->state = is_open ? state : ENDING;
    if (c->socket == CLOSED)
        free_conn(c);
    return is_open;
}

/* ---- Routes ---- */

/* A null path matches every route. */
static const struct http_route *find_route(const struct http *h, const char *method, struct slice path)
{
    for (const struct http_route *route = h->options.routes; route->method; route++)
        if (strcmp(route->method, method) == 0 && (!path.p || http_path_matches(route->path, path)))
            return route;
    return NULL;
}

static void add_allow_header(const struct http *h, struct bytes *to)
{
    for (const struct http_route *route = h->options.routes; route->method; route++)
        if (route == find_route(h, route->method, SLICE_NULL))
            bytes_printf(to, "%s%s", route == h->options.routes ? "Allow: " : ", ", route->method);
    bytes_printf(to, "\r\n");
}

/* ---- The response ---- */

static void read_request(struct conn *c);
static void on_piece_sent(struct out *out, enum err err);

static void finish_response(struct conn *c)
{
    end_request(c);
    c->state = c->after_response == KEEP_ALIVE ? READING_HEAD : ENDING;
    set_deadline(c, c->state == READING_HEAD ? HTTP_IDLE_MS : HTTP_REQUEST_MS);
    list_remove(&c->link);
    list_add(&c->http->conns, &c->link);
    if (c->after_response == CLOSE) {
        stream_close(&c->stream);
        return;
    }
    stream_resume_reading(&c->stream);
    if (c->state == READING_HEAD && c->unread.len > 0)
        read_request(c);
}

static bool add_chunk(struct http_body *body, struct bytes *to)
{
    char size[sizeof("00000000\r\n")];
    const size_t size_at = to->len, size_len = sizeof(size) - 1;

    (void)bytes_more(to, size_len);
    const bool has_more = body->more(body, to);
    const size_t len = to->len - size_at - size_len;

    (void)snprintf(size, sizeof(size), "%08x\r\n", (unsigned)len);
    memcpy(to->p + size_at, size, size_len);
    bytes_printf(to, "\r\n");
    if (len == 0) /* an empty chunk would end the body */
        to->len = size_at;
    if (!has_more)
        bytes_printf(to, "0\r\n\r\n");
    return has_more;
}

/* Sends what c->piece has, together with the next piece of the body. */
static void send_piece(struct conn *c)
{
    ASSERT(c->state == RESPONDING && c->socket == OPEN);
    while (c->body) {
        if (!(c->is_chunked ? add_chunk(c->body, &c->piece) : c->body->more(c->body, &c->piece)))
            end_body(c);
        if (c->piece.len > 0 || c->is_live)
            break;
    }
    if (c->piece.len > 0) {
        c->part = (struct part){.mem = bytes_slice(&c->piece), .len = c->piece.len};
        c->out = (struct out){.v = &c->part, .n = 1, .done = on_piece_sent};
        if (!c->is_live)
            set_deadline(c, HTTP_PIECE_MS);
        stream_send(&c->stream, &c->out);
    } else if (!c->body) {
        finish_response(c);
    }
}

static void on_piece_sent(struct out *out, enum err err)
{
    struct conn *c = container_of(out, struct conn, out);

    if (err || c->socket != OPEN)
        return; /* on_closed() follows */
    c->piece.len = 0;
    send_piece(c);
}

static const char *reason_phrase(int status)
{
    static const struct {
        int status;
        const char *phrase;
    } phrases[] = {{200, "OK"},
                   {400, "Bad Request"},
                   {401, "Unauthorized"},
                   {403, "Forbidden"},
                   {404, "Not Found"},
                   {405, "Method Not Allowed"},
                   {406, "Not Acceptable"},
                   {409, "Conflict"},
                   {413, "Content Too Large"},
                   {415, "Unsupported Media Type"},
                   {422, "Unprocessable Content"},
                   {500, "Internal Server Error"},
                   {503, "Service Unavailable"}};

    for (size_t i = 0; i < sizeof(phrases) / sizeof(phrases[0]); i++)
        if (phrases[i].status == status)
            return phrases[i].phrase;
    return "";
}

static enum after_response decide_after_response(const struct conn *c)
{
    const struct http_framing framing = http_reader_framing(c->reader);
    const bool has_sent_all = c->state == SERVING || (c->state == ADMITTING && framing.body_min == 0);
    /* With keep-alive, clients that send requests without a pause could keep all connections busy. */
    const bool is_crowded = c->http->n_conns > c->http->options.conns_max / 2;

    if (c->is_live || (has_sent_all && !framing.keep_alive))
        return CLOSE;
    return c->state == SERVING && !is_crowded ? KEEP_ALIVE : DRAIN;
}

/* Writes the head, except for the body's length and the empty line. Returns false like enter_state(). */
static bool begin_response(struct conn *c, int status, const char *type)
{
    ASSERT(c->state < RESPONDING && c->piece.len == 0);
    c->after_response = decide_after_response(c);
    bytes_printf(&c->piece,
                 "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nCache-Control: no-store\r\n"
                 "X-Content-Type-Options: nosniff\r\n%s",
                 status, reason_phrase(status), type, c->http->options.headers);
    if (c->after_response != KEEP_ALIVE)
        bytes_printf(&c->piece, "Connection: close\r\n");
    if (status == 405)
        add_allow_header(c->http, &c->piece);
    return enter_state(c, RESPONDING);
}

void http_respond(struct http_request *r, int status, const char *type, struct slice text)
{
    struct conn *c = container_of(r, struct conn, request);

    if (!begin_response(c, status, type))
        return;
    bytes_printf(&c->piece, "Content-Length: %zu\r\n\r\n", text.len);
    bytes_add(&c->piece, text.p, text.len);
    send_piece(c);
}

void http_respond_text(struct http_request *r, int status, const char *text)
{
    const struct http_options *o = &container_of(r, struct conn, request)->http->options;

    if (o->respond_text)
        o->respond_text(r, status, text);
    else
        http_respond(r, status, HTTP_TEXT, SLICE(text));
}

void http_respond_in_pieces(struct http_request *r, const char *type, struct http_body *body)
{
    struct conn *c = container_of(r, struct conn, request);

    ASSERT(c->state == SERVING);
    c->body = body;
    c->is_live = body->is_live;
    c->is_chunked = http_reader_framing(c->reader).is_http_1_1 && (!c->is_live || body->marks_end);
    if (!begin_response(c, 200, type))
        return;
    bytes_printf(&c->piece, "%s\r\n", c->is_chunked ? "Transfer-Encoding: chunked\r\n" : "");
    if (c->is_live)
        stream_resume_reading(&c->stream);
    send_piece(c);
}

void http_resume(struct http_request *r)
{
    struct conn *c = container_of(r, struct conn, request);

    ASSERT(c->is_live && c->body);
    if (c->socket == OPEN && c->piece.len == 0)
        send_piece(c);
}

/* ---- The request ---- */

static void begin_request(struct conn *c)
{
    struct http *h = c->http;

    c->request = (struct http_request){.peer = c->request.peer, .arg = h->options.arg};
    arena_init(&c->request.arena, h->heap, SIZE_MAX);
    c->reader = http_reader_new(h->heap, &c->request);
    set_deadline(c, HTTP_REQUEST_MS);
}

static void refuse_long_body(struct http_request *r)
{
    http_respond_text(r, 413,
                      arena_printf(&r->arena, "The body of this request may have at most %zu bytes.\n",
                                   r->route->body_max));
}

static void read_request(struct conn *c)
{
    const struct http_options *o = &c->http->options;
    struct http_request *r = &c->request;

    ASSERT(c->state == READING_HEAD || c->state == READING_BODY);
    if (!c->reader)
        begin_request(c);
    const size_t pieces = http_reader_body_bytes(c->reader) / HTTP_PIECE;

    switch (http_read(c->reader, &c->unread, c->state == READING_HEAD ? o->head_max : r->route->body_max)) {
    case READ_NEEDS_MORE:
        ASSERT(c->unread.len == 0);
        if (http_reader_body_bytes(c->reader) / HTTP_PIECE > pieces)
            set_deadline(c, HTTP_PIECE_MS);
        break;
    case READ_HEAD:
        timer_stop(&c->deadline);
        c->state = ADMITTING;
        r->route = find_route(c->http, r->method, r->path);
        o->admit(r);
        break;
    case READ_COMPLETE:
        ASSERT(c->state == READING_BODY);
        timer_stop(&c->deadline);
        c->state = SERVING;
        r->route->serve(r);
        break;
    case READ_MALFORMED:
        http_respond_text(r, 400, "This isn't an HTTP request.\n");
        break;
    case READ_TOO_LONG:
        if (c->state == READING_HEAD)
            http_respond_text(r, 400, "The headers of the request are too long.\n");
        else
            refuse_long_body(r);
        break;
    }
}

static void on_interim_sent(struct out *out, enum err err)
{
    (void)err; /* on_closed() gets it too */
}

static void begin_body(struct conn *c)
{
    static const char text[] = "HTTP/1.1 100 Continue\r\n\r\n";
    static const struct part interim = {.mem = {(uint8_t *)text, sizeof(text) - 1}, .len = sizeof(text) - 1};

    if (http_reader_framing(c->reader).is_http_1_1 &&
        slice_is_caseless(http_header(&c->request, "Expect"), "100-continue")) {
        c->interim = (struct out){.v = &interim, .n = 1, .done = on_interim_sent};
        stream_send(&c->stream, &c->interim);
    }
    set_deadline(c, HTTP_PIECE_MS);
    stream_resume_reading(&c->stream);
    read_request(c);
}

bool http_peer_name(const struct http_request *r, struct bytes *to)
{
    return stream_peer_name(&container_of(r, struct conn, request)->stream, to);
}

bool http_waits_for_client(const struct http_request *r)
{
    const struct conn *c = container_of(r, struct conn, request);

    return c->state == READING_BODY || c->piece.len > 0;
}

void http_abort(struct http_request *r)
{
    abort_conn(container_of(r, struct conn, request));
}

void http_watch_client(struct http_request *r, void (*on_gone)(struct http_request *r))
{
    struct conn *c = container_of(r, struct conn, request);

    ASSERT(c->state == SERVING);
    c->on_gone = on_gone;
    stream_resume_reading(&c->stream);
}

void http_admit(struct http_request *r)
{
    struct conn *c = container_of(r, struct conn, request);

    ASSERT(c->state == ADMITTING);
    if (!find_route(c->http, r->method, SLICE_NULL))
        http_respond_text(r, 405, "This method isn't supported here.\n");
    else if (!r->route)
        http_respond_text(r, 404, c->http->options.not_found);
    else if (http_reader_framing(c->reader).body_min > r->route->body_max)
        refuse_long_body(r);
    else if (enter_state(c, READING_BODY))
        begin_body(c);
}

/* ---- The socket ---- */

static bool is_reading(const struct conn *c)
{
    return c->state == READING_HEAD || c->state == READING_BODY;
}

static bool is_watched(const struct conn *c)
{
    return c->state == SERVING && c->on_gone;
}

static void on_open(struct sock *s)
{
    (void)s; /* the client speaks first */
}

static struct slice get_buffer(struct sock *s)
{
    struct conn *c = container_of(s, struct conn, stream.sock);
    const bool reads =
        is_reading(c) || c->is_live || c->state == ENDING || (is_watched(c) && c->unread.len == 0);

    return reads ? slice_of(c->in, sizeof(c->in)) : SLICE_NULL;
}

static void on_received(struct sock *s, size_t len)
{
    struct conn *c = container_of(s, struct conn, stream.sock);

    if (!is_reading(c) && !is_watched(c))
        return;
    ASSERT(c->unread.len == 0);
    c->unread = slice_of(c->in, len);
    if (is_reading(c))
        read_request(c);
}

static void on_closed(struct sock *s, enum err why)
{
    struct conn *c = container_of(s, struct conn, stream.sock);

    end_socket(c, CLOSED);
    if (is_watched(c))
        c->on_gone(&c->request);
    else if (!is_with_owner(c))
        free_conn(c);
}

static const struct sock_ops conn_ops = {
    .open = on_open, .get_buffer = get_buffer, .received = on_received, .closed = on_closed};

/* Neither idle clients nor slow readers can keep a new client out, and a flood displaces only its own connections. */
static struct conn *choose_conn_to_close(struct http *h, struct conn *newest)
{
    struct conn *chosen = newest;
    int most = 0;

    list_each (it, &h->conns) {
        struct conn *c = container_of(it, struct conn, link);

        if (c->socket != OPEN || is_busy(c))
            continue;
        const int n = c->address->n_open;
        const bool is_idler = chosen->state == RESPONDING && c->state != RESPONDING && c != newest;

        if (n > most || (n == most && is_idler)) {
            chosen = c;
            most = n;
        }
    }
    return chosen;
}

static void on_conn_arrived(struct listener *l, int ticket, const struct addr *peer)
{
    struct http *h = container_of(l, struct http, listener);
    struct conn *c = heap_alloc(h->heap, sizeof(*c));

    c->http = h;
    c->request.peer = *peer;
    count_for_address(c);
    bytes_init(&c->piece, h->heap);
    list_add(&h->conns, &c->link);
    list_init(&c->deadline.link);
    c->deadline.fire = on_deadline;
    stream_adopt(&c->stream, h->loop, &conn_ops, ticket, &h->tls);
    set_deadline(c, HTTP_REQUEST_MS);
    if (++h->n_conns > h->options.conns_max)
        abort_conn(choose_conn_to_close(h, c));
}

/* ---- The server ---- */

struct http *http_new(struct io *io, struct loop *loop, const struct http_options *options)
{
    struct http *h = heap_alloc(io_heap(io), sizeof(*h));
    uint64_t seed;

    *h = (struct http){.options = *options,
                       .loop = loop,
                       .heap = io_heap(io),
                       .listener = {.arrived = on_conn_arrived, .waits_for_data = options->waits_for_data},
                       .tls = {.io = io, .buffers = &h->tls_buffers, .handshakes = &h->handshakes},
                       .tls_buffers = {.heap = io_heap(io)}};
    if (options->pool)
        pool_queue_init(&h->handshakes, options->pool, 1);
    list_init(&h->conns);
    io_random(io, &seed, sizeof(seed));
    map_init(&h->addresses, h->heap, seed);
    return h;
}

void http_set_tls(struct http *h, struct tls_context *tls)
{
    ASSERT(h->options.pool);
    h->tls.context = tls;
}

enum err http_listen(struct http *h, struct addr *at)
{
    enum err err = sock_listen(h->loop, &h->listener, at);

    h->listens = err == E_OK;
    return err;
}

int http_count_busy(const struct http *h)
{
    int n = 0;

    list_each (it, &h->conns)
        n += is_busy(container_of(it, struct conn, link));
    return n;
}

void http_close_connections(struct http *h)
{
    list_each (it, &h->conns)
        abort_conn(container_of(it, struct conn, link));
}

void http_stop(struct http *h, struct msg *call)
{
    if (h->listens)
        listener_close(&h->listener);
    h->listens = false;
    http_close_connections(h);
    h->stopped = call;
    if (h->n_conns == 0)
        loop_return(call);
}

void http_drop(struct http *h)
{
    ASSERT(h->n_conns == 0);
    map_drop(&h->addresses);
    heap_free(h->heap, h);
}
