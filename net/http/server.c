/* Manages the HTTP server's connections and exchanges, whatever their protocol. protocol.h has the states of
 * an exchange, and server.h explains the "places". */
#include "base/check.h"
#include "base/text/ip.h"
#include "base/text/text.h"
#include "net/http/protocol.h"

/* An IP address from which clients are connected. */
struct client_address {
    uint8_t ip[IP_BYTES];
    int n_places; /* the places that the address's open connections hold */
};

static struct exchange *exchange_of(const struct http_request *r)
{
    return container_of(r, struct exchange, request);
}

static void set_deadline(struct http_conn *c, struct timer *deadline, int64_t ms)
{
    timer_set(c->http->loop, deadline, loop_now(c->http->loop) + ms * NS_PER_MS);
}

/* ---- Connections ---- */

static void add_places(struct http_conn *c, int n)
{
    c->http->n_places += n;
    if (c->address)
        c->address->n_places += n;
}

static void join_address(struct http_conn *c)
{
    struct http *h = c->http;
    const struct slice ip = slice_of(c->peer.ip, IP_BYTES);

    c->address = map_get(&h->addresses, ip);
    if (!c->address) {
        c->address = heap_alloc(h->heap, sizeof(*c->address));
        map_put(&h->addresses, slice_copy_to(c->address->ip, ip), c->address);
    }
}

/* Marks the connection and its exchanges as aborted. Its places no longer count for its address, but still
 * count for the server until they are freed. */
static void stop_using_conn(struct http_conn *c)
{
    if (c->client != CLIENT_OPEN)
        return;
    c->client = CLIENT_ABORTED;
    c->address->n_places -= max(c->n_exchanges, 1);
    if (c->address->n_places == 0)
        heap_free(c->http->heap, map_remove(&c->http->addresses, slice_of(c->address->ip, IP_BYTES)));
    c->address = NULL;
    list_each (it, &c->exchanges) {
        struct exchange *x = container_of(it, struct exchange, link);

        timer_stop(&x->deadline);
        if (x->client == CLIENT_OPEN)
            x->client = CLIENT_ABORTED;
    }
}

void http_conn_abort(struct http_conn *c)
{
    if (c->client != CLIENT_OPEN)
        return;
    stop_using_conn(c);
    stream_close(&c->stream);
    stream_close(&c->stream); /* the second call discards what is queued */
}

static void on_conn_deadline(struct timer *timer)
{
    http_conn_abort(container_of(timer, struct http_conn, deadline));
}

void http_conn_set_idle(struct http_conn *c)
{
    if (c->n_exchanges == 0)
        set_deadline(c, &c->deadline, c->protocol->idle_ms);
}

static void free_conn_if_unused(struct http_conn *c)
{
    struct http *h = c->http;

    if (c->client != CLIENT_CLOSED || c->n_exchanges > 0)
        return;
    if (c->protocol)
        c->protocol->close(c);
    add_places(c, -1);
    timer_stop(&c->deadline);
    list_remove(&c->link);
    bytes_drop(&c->output);
    heap_free(h->heap, c);
    ASSERT((h->n_places == 0) == list_empty(&h->conns));
    if (h->n_places == 0 && h->stopped)
        loop_return(h->stopped);
}

/* ---- The end of an exchange ---- */

/* Returns true while admit() or a route is working on the request, which must then stay valid. */
static bool is_with_owner(const struct exchange *x)
{
    return x->state == ADMITTING || x->state == SERVING;
}

static void end_body(struct exchange *x)
{
    struct http_body *body = x->body;

    x->body = NULL;
    if (body)
        body->end(body);
}

static void end_request(struct exchange *x)
{
    x->state = ENDING;
    end_body(x);
    if (x->request.on_end)
        x->request.on_end(&x->request);
    x->request.on_end = NULL;
    bytes_drop(&x->piece);
    bytes_drop(&x->received);
    arena_drop(&x->request.arena);
}

void exchange_free(struct exchange *x)
{
    struct http_conn *c = x->conn;

    ASSERT(!is_with_owner(x));
    end_request(x);
    timer_stop(&x->deadline);
    list_remove(&x->link);
    heap_free(c->http->heap, x);
    if (--c->n_exchanges > 0)
        add_places(c, -1);
    http_conn_set_idle(c);
    free_conn_if_unused(c);
}

/* Frees an aborted exchange. If the owner still has the request, the exchange is freed only when the owner
 * gives it back, in end_if_gone(). */
static void close_exchange(struct exchange *x)
{
    ASSERT(x->client == CLIENT_ABORTED);
    x->client = CLIENT_CLOSED;
    timer_stop(&x->deadline);
    if (!is_with_owner(x))
        exchange_free(x);
    else if (x->on_gone)
        x->on_gone(&x->request);
}

void exchange_detach(struct exchange *x)
{
    ASSERT(x->client == CLIENT_OPEN);
    x->client = CLIENT_ABORTED;
    set_deadline(x->conn, &x->deadline, 0); /* on_exchange_deadline() closes the exchange. */
}

void http_abort(struct http_request *r)
{
    struct exchange *x = exchange_of(r);

    if (x->client == CLIENT_OPEN)
        x->conn->protocol->abort(x);
}

static void on_exchange_deadline(struct timer *timer)
{
    struct exchange *x = container_of(timer, struct exchange, deadline);

    if (x->client == CLIENT_OPEN)
        http_abort(&x->request);
    else
        close_exchange(x);
}

/* Call this when the owner gives an exchange back. Returns true if the client has gone meanwhile. The
 * exchange has then ended, and `x` must not be used. */
static bool end_if_gone(struct exchange *x)
{
    if (x->client == CLIENT_OPEN)
        return false;
    x->state = ENDING;
    if (x->client == CLIENT_CLOSED)
        exchange_free(x);
    return true;
}

/* ---- Places ---- */

/* Returns true if the request counts in http_count_busy(), and so keeps its place. A client can keep the
 * server waiting for the body of a GET, or with HTTP/2 for the end of a request whose route takes no body.
 * admit() doesn't limit such requests, so they don't count as busy. */
static bool is_busy(const struct exchange *x)
{
    if (x->state == READING_BODY)
        return x->request.route->body_max > 0 && strcmp(x->request.method, "GET") != 0;
    if (x->state == RESPONDING)
        return x->is_live;
    return is_with_owner(x);
}

/* Returns the connection's oldest exchange that may lose its place, or NULL. */
static struct exchange *find_spare_exchange(const struct http_conn *c)
{
    list_each (it, &c->exchanges) {
        struct exchange *x = container_of(it, struct exchange, link);

        if (x->client == CLIENT_OPEN && !is_busy(x))
            return x;
    }
    return NULL;
}

static bool is_responding(const struct exchange *x)
{
    return x && x->state == RESPONDING;
}

/* Takes a place for a new connection or request. If the server has too few places, this aborts a victim by
 * rule 1 of server.h. So neither idle clients nor slow readers can keep a new client out, and a flood
 * displaces only its own connections and requests. */
static void take_place(struct http_conn *newcomer)
{
    struct http *h = newcomer->http;
    struct http_conn *chosen = NULL;
    struct exchange *chosen_spare = NULL;

    add_places(newcomer, 1);
    if (h->n_places <= h->options.conns_max)
        return;
    list_each (it, &h->conns) {
        struct http_conn *c = container_of(it, struct http_conn, link);
        struct exchange *spare = find_spare_exchange(c);

        if (c->client != CLIENT_OPEN || (c->n_exchanges > 0 && !spare))
            continue;

        /* The address with more places loses. Among equals, a connection that waits for a request loses
         * before one that is getting a response, but the newcomer doesn't. */
        const int lead = chosen ? c->address->n_places - chosen->address->n_places : 1;
        const bool is_idler = is_responding(chosen_spare) && !is_responding(spare) && c != newcomer;

        if (lead > 0 || (lead == 0 && is_idler)) {
            chosen = c;
            chosen_spare = spare;
        }
    }
    ASSERT(chosen); /* the newcomer isn't busy yet */
    if (chosen->n_exchanges > 1)
        http_abort(&chosen_spare->request);
    else
        http_conn_abort(chosen);
}

int http_count_busy(const struct http *h)
{
    int n = 0;

    list_each (conn, &h->conns)
        list_each (it, &container_of(conn, struct http_conn, link)->exchanges)
            n += is_busy(container_of(it, struct exchange, link));
    return n;
}

/* ---- Routes ---- */

/* Returns the first route for this method and path, or NULL. A null path matches every route. */
static const struct http_route *find_route(const struct http *h, const char *method, struct slice path)
{
    for (const struct http_route *route = h->options.routes; route->method; route++)
        if (strcmp(route->method, method) == 0 && (!path.p || http_path_matches(route->path, path)))
            return route;
    return NULL;
}

/* Writes the header Allow, with each method that some route has, once. */
static void add_allow_header(const struct http *h, struct bytes *to)
{
    for (const struct http_route *route = h->options.routes; route->method; route++)
        if (route == find_route(h, route->method, SLICE_NULL))
            bytes_printf(to, "%s%s", route == h->options.routes ? "Allow: " : ", ", route->method);
    bytes_printf(to, "\r\n");
}

/* ---- The response ---- */

/* Ends a request whose response is sent. Its connection moves to the end of the server's list, as the one
 * that has waited least for a request. */
static void finish_response(struct exchange *x)
{
    struct http_conn *c = x->conn;

    set_deadline(c, &x->deadline, HTTP_REQUEST_MS);
    end_request(x); /* the owner may abort the connection */
    list_remove(&c->link);
    list_add(&c->http->conns, &c->link);
    if (x->client == CLIENT_OPEN)
        c->protocol->finish(x);
}

/* Sends what x->piece has, or else the next piece of the body. */
static void send_piece(struct exchange *x)
{
    ASSERT(x->state == RESPONDING && x->client == CLIENT_OPEN && !x->is_sending);
    while (x->body) {
        if (!x->body->more(x->body, &x->piece))
            end_body(x);
        if (x->piece.len > 0 || x->is_live)
            break;
    }
    if (x->client != CLIENT_OPEN)
        return;
    x->is_sending = x->conn->protocol->send(x);
    if (x->is_sending && !x->is_live)
        set_deadline(x->conn, &x->deadline, HTTP_PIECE_MS);
    else if (!x->is_sending && !x->body)
        finish_response(x);
}

void exchange_on_sent(struct exchange *x)
{
    ASSERT(x->is_sending && x->client == CLIENT_OPEN);
    x->is_sending = false;
    x->piece.len = x->piece_at = 0;
    if (x->body)
        send_piece(x);
    else
        finish_response(x);
}

/* Begins the response, unless the client has gone. `text` is the whole body, unless x->body produces the
 * body. */
static void respond(struct exchange *x, int status, const char *type, struct slice text)
{
    const struct http *h = x->conn->http;
    struct bytes headers = {.heap = h->heap};

    ASSERT(x->state < RESPONDING);
    if (end_if_gone(x))
        return;
    bytes_printf(&headers,
                 "Content-Type: %s\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n%s", type,
                 h->options.headers);
    if (status == 405)
        add_allow_header(h, &headers);
    if (!x->body)
        bytes_printf(&headers, "Content-Length: %zu\r\n", text.len);
    x->conn->protocol->write_head(x, status, bytes_slice(&headers));
    bytes_drop(&headers);
    if (strcmp(x->request.method, "HEAD") != 0)
        bytes_add(&x->piece, text.p, text.len);
    x->state = RESPONDING;
    send_piece(x);
}

void http_respond(struct http_request *r, int status, const char *type, struct slice text)
{
    respond(exchange_of(r), status, type, text);
}

void http_respond_text(struct http_request *r, int status, const char *text)
{
    const struct http_options *o = &exchange_of(r)->conn->http->options;

    if (o->respond_text)
        o->respond_text(r, status, text);
    else
        http_respond(r, status, HTTP_TEXT, SLICE(text));
}

void http_respond_in_pieces(struct http_request *r, const char *type, struct http_body *body)
{
    struct exchange *x = exchange_of(r);

    ASSERT(x->state == SERVING);
    x->body = body;
    x->is_live = body->is_live;
    respond(x, 200, type, SLICE_NULL);
}

void http_resume(struct http_request *r)
{
    struct exchange *x = exchange_of(r);

    ASSERT(x->is_live && x->body);
    if (x->client == CLIENT_OPEN && !x->is_sending)
        send_piece(x);
}

/* ---- The request ---- */

struct exchange *exchange_new(struct http_conn *c, int32_t stream_id)
{
    struct http *h = c->http;
    struct exchange *x = heap_alloc(h->heap, sizeof(*x));

    ASSERT(c->client == CLIENT_OPEN);
    *x = (struct exchange){.request = {.method = "", .peer = c->peer, .arg = h->options.arg},
                           .conn = c,
                           .deadline.fire = on_exchange_deadline,
                           .stream_id = stream_id,
                           .received.heap = h->heap,
                           .piece.heap = h->heap};
    arena_init(&x->request.arena, h->heap, SIZE_MAX);
    list_add(&c->exchanges, &x->link);
    timer_stop(&c->deadline);
    set_deadline(c, &x->deadline, HTTP_REQUEST_MS);
    if (++c->n_exchanges > 1)
        take_place(c);
    return x;
}

void exchange_on_malformed(struct exchange *x)
{
    if (x->state == READING_HEAD || x->state == READING_BODY)
        http_respond_text(&x->request, 400, "This isn't an HTTP request.\n");
    else
        http_abort(&x->request);
}

void exchange_on_long_head(struct exchange *x)
{
    ASSERT(x->state == READING_HEAD);
    http_respond_text(&x->request, 400, "The headers of the request are too long.\n");
}

void exchange_on_head(struct exchange *x)
{
    const struct http *h = x->conn->http;
    struct http_request *r = &x->request;

    ASSERT(x->state == READING_HEAD && x->client == CLIENT_OPEN);
    timer_stop(&x->deadline);
    x->state = ADMITTING;
    r->route = find_route(h, r->method, r->path);
    h->options.admit(r);
}

static void refuse_long_body(struct http_request *r)
{
    http_respond_text(r, 413,
                      arena_printf(&r->arena, "The body of this request may have at most %zu bytes.\n",
                                   r->route->body_max));
}

void http_admit(struct http_request *r)
{
    struct exchange *x = exchange_of(r);
    const struct http *h = x->conn->http;

    ASSERT(x->state == ADMITTING);
    if (!find_route(h, r->method, SLICE_NULL)) {
        http_respond_text(r, 405, "This method isn't supported here.\n");
    } else if (!r->route) {
        http_respond_text(r, 404, h->options.not_found);
    } else if (x->body_min > r->route->body_max) {
        refuse_long_body(r);
    } else if (!end_if_gone(x)) {
        x->state = READING_BODY;
        set_deadline(x->conn, &x->deadline, HTTP_PIECE_MS);
        x->conn->protocol->begin_body(x);
    }
}

bool exchange_is_streamed(const struct exchange *x)
{
    return x->request.route && x->request.route->body_max == HTTP_STREAMED;
}

/* Once a response that isn't live has begun, no more of a streamed body is needed. */
bool exchange_wants_body(const struct exchange *x)
{
    if (x->is_complete)
        return false;
    if (x->state == RESPONDING)
        return x->is_live;
    return x->state == READING_BODY || x->state == SERVING;
}

bool exchange_has_backlog(const struct exchange *x)
{
    return x->received.len > HTTP_UNTAKEN_MAX && x->client == CLIENT_OPEN && exchange_is_streamed(x) &&
           exchange_wants_body(x);
}

static void serve(struct exchange *x)
{
    struct http_request *r = &x->request;

    timer_stop(&x->deadline);
    x->state = SERVING;
    if (!exchange_is_streamed(x))
        r->body = x->received.len > 0 ? bytes_slice(&x->received) : SLICE("");
    r->route->serve(r);
}

void exchange_on_body(struct exchange *x)
{
    void (*on_more)(struct http_request * r) = x->on_more;

    ASSERT(x->state != READING_HEAD && x->client == CLIENT_OPEN);
    if (x->state != READING_BODY) { /* Only a route with a streamed body may be waiting for the bytes. */
        x->on_more = NULL;
        if (on_more && x->state != ENDING)
            on_more(&x->request);
    } else if (x->received.len > x->request.route->body_max) {
        refuse_long_body(&x->request);
    } else if (x->is_complete || exchange_is_streamed(x)) {
        serve(x);
    } else if (x->received.len / HTTP_PIECE > x->pieces_received) { /* Each whole piece earns more time. */
        x->pieces_received = x->received.len / HTTP_PIECE;
        set_deadline(x->conn, &x->deadline, HTTP_PIECE_MS);
    }
}

bool http_take_body(struct http_request *r, struct bytes *to, void (*on_more)(struct http_request *r))
{
    struct exchange *x = exchange_of(r);
    const size_t len = x->received.len;

    ASSERT(exchange_is_streamed(x) && x->state >= SERVING);
    bytes_add(to, x->received.p, len);
    bytes_drop(&x->received);
    x->on_more = x->is_complete ? NULL : on_more;
    if (x->client == CLIENT_OPEN && len > 0)
        x->conn->protocol->body_taken(x, len);
    return !x->is_complete;
}

bool http_peer_name(const struct http_request *r, struct bytes *to)
{
    return stream_peer_name(&exchange_of(r)->conn->stream, to);
}

uint8_t *http_connection_proof(const struct http_request *r)
{
    return exchange_of(r)->conn->proof;
}

bool http_waits_for_client(const struct http_request *r)
{
    const struct exchange *x = exchange_of(r);

    return x->state == READING_BODY || (x->state == SERVING && x->on_more) || x->is_sending;
}

void http_watch_client(struct http_request *r, void (*on_gone)(struct http_request *r))
{
    struct exchange *x = exchange_of(r);

    ASSERT(x->state == SERVING);
    x->on_gone = on_gone;
    stream_resume_reading(&x->conn->stream);
}

/* ---- The socket ---- */

static void on_open(struct sock *s)
{
    /* The client sends first. */
}

/* Returns how many bytes at the start of c->in must be kept. The first bytes stay there until they are enough
 * to tell the protocol. */
static size_t count_kept_bytes(const struct http_conn *c)
{
    return c->protocol ? 0 : c->unread.len;
}

static struct slice get_buffer(struct sock *s)
{
    struct http_conn *c = container_of(s, struct http_conn, stream.sock);
    const size_t kept = count_kept_bytes(c);

    if (c->protocol && !c->protocol->wants_input(c))
        return SLICE_NULL;
    return slice_of(c->in + kept, sizeof(c->in) - kept);
}

/* Returns the connection's protocol, or NULL if too few bytes have arrived to tell. A client of HTTP/2 begins
 * with the method PRI, with or without TLS. */
static const struct http_protocol *detect_protocol(const struct http *h, struct slice first_bytes)
{
    const struct slice method = SLICE("PRI ");
    const struct slice start = slice_head(first_bytes, method.len);

    if (!h->options.http2 || !slice_eq(start, slice_head(method, start.len)))
        return &http1_protocol;
    return start.len == method.len ? h->options.http2 : NULL;
}

static void on_received(struct sock *s, size_t len)
{
    struct http_conn *c = container_of(s, struct http_conn, stream.sock);

    c->unread = slice_of(c->in, count_kept_bytes(c) + len);
    if (!c->protocol) {
        c->protocol = detect_protocol(c->http, c->unread);
        if (!c->protocol)
            return;
        c->protocol->open(c);
    }
    if (c->client == CLIENT_OPEN)
        c->protocol->read(c);
}

static struct exchange *find_aborted_exchange(const struct http_conn *c)
{
    list_each (it, &c->exchanges)
        if (container_of(it, struct exchange, link)->client == CLIENT_ABORTED)
            return container_of(it, struct exchange, link);
    return NULL;
}

static void on_closed(struct sock *s, enum err why)
{
    struct http_conn *c = container_of(s, struct http_conn, stream.sock);

    stop_using_conn(c);
    /* The search begins anew each time, because a callback of the owner may end other exchanges. */
    for (struct exchange *x; (x = find_aborted_exchange(c));)
        close_exchange(x);
    c->client = CLIENT_CLOSED;
    free_conn_if_unused(c);
}

static const struct sock_ops conn_ops = {
    .open = on_open, .get_buffer = get_buffer, .received = on_received, .closed = on_closed};

static void on_conn_arrived(struct listener *l, int ticket, const struct addr *peer)
{
    struct http *h = container_of(l, struct http, listener);
    struct http_conn *c = heap_alloc(h->heap, sizeof(*c));

    c->http = h;
    c->peer = *peer;
    c->deadline.fire = on_conn_deadline;
    join_address(c);
    bytes_init(&c->output, h->heap);
    list_init(&c->exchanges);
    list_init(&c->deadline.link);
    list_add(&h->conns, &c->link);
    stream_adopt(&c->stream, h->loop, &conn_ops, ticket, &h->tls);
    set_deadline(c, &c->deadline, HTTP_REQUEST_MS);
    take_place(c);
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
                       .tls = {.io = io, .handshakes = &h->handshakes}};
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
    if (tls && h->options.http2)
        tls_context_offer_http2(tls);
}

enum err http_listen(struct http *h, struct addr *at)
{
    enum err err = sock_listen(h->loop, &h->listener, at);

    h->listens = err == E_OK;
    return err;
}

void http_close_connections(struct http *h)
{
    list_each (it, &h->conns)
        http_conn_abort(container_of(it, struct http_conn, link));
}

void http_stop(struct http *h, struct msg *call)
{
    if (h->listens)
        listener_close(&h->listener);
    h->listens = false;
    http_close_connections(h);
    h->stopped = call;
    if (h->n_places == 0)
        loop_return(call);
}

void http_drop(struct http *h)
{
    ASSERT(h->n_places == 0);
    map_drop(&h->addresses);
    heap_free(h->heap, h);
}
