/* Implements HTTP/1.1, in which a connection has one exchange at a time.
 *
 * 1. Nothing is read between a request and the end of its response, because a client may close its half of
 *    the connection and still wait. Only a live body and http_watch_client() need to notice that the client
 *    has gone.
 * 2. The connection is kept for another request only after a complete request. So no part of a refused
 *    request is ever taken for a new request.
 * 3. A live response keeps its connection like any other, because some clients take a closed connection for
 *    the end of the response, and drop the bytes that they haven't processed yet. But what a client sends
 *    during a live response is discarded, and then the connection closes after the response. */
#include "base/check.h"
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "net/http/protocol.h"
#include "net/http/reader.h"

struct session {
    struct http_reader *reader; /* NULL while no request is being read or served */
    bool keeps_alive, is_chunked;
    bool has_sent_all; /* The client sends nothing more, so closing the connection can't cause a reset. */
};

static struct exchange *current_exchange(const struct http_conn *c)
{
    return list_first(&c->exchanges, struct exchange, link);
}

static void open_session(struct http_conn *c)
{
    c->session = heap_alloc(c->http->heap, sizeof(struct session));
}

static void drop_session(struct heap *heap, struct session *s)
{
    http_reader_drop(s->reader);
    heap_free(heap, s);
}

static void close_session(struct http_conn *c)
{
    drop_session(c->http->heap, c->session);
}

static void abort_exchange(struct exchange *x)
{
    http_conn_abort(x->conn);
}

/* ---- The request ---- */

/* Returns true if the next bytes belong to a request. `x` is NULL between requests. */
static bool is_reading(const struct exchange *x)
{
    return !x || x->state == READING_HEAD || exchange_wants_body(x);
}

/* Returns true if the client's further bytes are read only to be discarded, or to notice that the client has
 * gone. While the last piece of a live response is being sent, the next request may already arrive. */
static bool drops_input(const struct exchange *x)
{
    const struct session *s = x->conn->session;

    return x->state == ENDING || (x->is_live && (x->body || !s->keeps_alive));
}

static bool wants_input(const struct http_conn *c)
{
    const struct exchange *x = current_exchange(c);

    if (is_reading(x))
        return !x || !exchange_has_backlog(x);

    const bool watches_client = x->state == SERVING && x->on_gone && c->unread.len == 0;

    return drops_input(x) || watches_client;
}

/* Switches to HTTP/2 if the request offers that (RFC 7540, 3.2), and returns true after a switch. A server
 * may ignore the offer. This server accepts it once the request is admitted and complete. */
static bool upgrade_if_offered(struct exchange *x)
{
    struct http_conn *c = x->conn;
    struct http_request *r = &x->request;
    struct session *s = c->session;
    const struct http_protocol *http2 = c->http->options.http2;

    if (!http2 || c->stream.tls) /* With TLS, the client chooses HTTP/2 by ALPN. */
        return false;
    if (x->state != READING_BODY || c->unread.len > 0 || !http_reader_framing(s->reader).keep_alive)
        return false;
    if (!slice_is(http_header(r, "Upgrade"), "h2c") || http_count_headers(r, "HTTP2-Settings") != 1)
        return false;

    const struct slice settings = base64_read(&r->arena, http_header(r, "HTTP2-Settings"));

    return settings.p && http2->upgrade(x, settings);
}

/* Parses c->unread as the beginning or the continuation of a request, and tells the server how far the
 * request is. */
static void read_request(struct http_conn *c)
{
    struct session *s = c->session;
    struct exchange *x = current_exchange(c);

    if (!is_reading(x)) {
        if (drops_input(x))
            s->keeps_alive = false;
        return; /* Unless they are dropped, the bytes wait for the end of the response. */
    }
    if (!x) {
        x = exchange_new(c, 0);
        s->reader = http_reader_new(&x->request, &x->received);
    }
    switch (http_read(s->reader, &c->unread, c->http->options.head_max)) {
    case READ_NEEDS_MORE:
        ASSERT(c->unread.len == 0);
        if (x->state != READING_HEAD)
            exchange_on_body(x);
        break;
    case READ_HEAD:
        x->body_min = http_reader_framing(s->reader).body_min;
        exchange_on_head(x);
        break;
    case READ_COMPLETE:
        x->is_complete = true;
        if (upgrade_if_offered(x))
            drop_session(c->http->heap, s);
        exchange_on_body(x);
        break;
    case READ_MALFORMED:
        exchange_on_malformed(x);
        break;
    case READ_TOO_LONG:
        exchange_on_long_head(x);
        break;
    }
}

static void on_interim_sent(struct out *out, enum err err)
{
    /* After an error, the connection's closed() follows. */
}

/* A client that has sent "Expect: 100-continue" waits for that status before it sends the body. */
static void begin_body(struct exchange *x)
{
    static const char text[] = "HTTP/1.1 100 Continue\r\n\r\n";
    static const struct part interim = {.mem = {(uint8_t *)text, sizeof(text) - 1}, .len = sizeof(text) - 1};
    struct http_conn *c = x->conn;
    const struct session *s = c->session;

    if (http_reader_framing(s->reader).is_http_1_1 &&
        slice_is_caseless(http_header(&x->request, "Expect"), "100-continue")) {
        c->interim = (struct out){.v = &interim, .n = 1, .done = on_interim_sent};
        stream_send(&c->stream, &c->interim);
    }
    stream_resume_reading(&c->stream);
    read_request(c);
}

static void on_body_taken(struct exchange *x, size_t len)
{
    stream_resume_reading(&x->conn->stream);
}

/* ---- The response ---- */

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

static void write_head(struct exchange *x, int status, struct slice headers)
{
    struct http_conn *c = x->conn;
    struct session *s = c->session;
    const struct http_framing framing = http_reader_framing(s->reader);
    /* With keep-alive, clients that send requests without a pause could keep all connections busy. Closing
     * is no remedy in a server with HTTP/2, because such clients could use that protocol instead. */
    const bool is_crowded = !c->http->options.http2 && c->http->n_places > c->http->options.conns_max / 2;
    const bool is_served_whole = x->state == SERVING && x->is_complete;
    const bool is_refused_without_body = x->state == ADMITTING && x->body_min == 0;

    /* Without chunks, a body of unknown length ends when the connection closes. */
    s->is_chunked = x->body && framing.is_http_1_1 && (!x->is_live || x->body->marks_end);
    s->has_sent_all = !framing.keep_alive && (x->is_complete || is_refused_without_body);
    s->keeps_alive = framing.keep_alive && is_served_whole && !is_crowded;
    if (x->is_live && (!s->is_chunked || c->unread.len > 0))
        s->keeps_alive = false;
    bytes_printf(&c->output, "HTTP/1.1 %d %s\r\n%s%.*s%s\r\n", status, reason_phrase(status),
                 s->keeps_alive ? "" : "Connection: close\r\n", STR(headers),
                 s->is_chunked ? "Transfer-Encoding: chunked\r\n" : "");
    if (x->is_live)
        stream_resume_reading(&c->stream);
}

static void on_piece_sent(struct out *out, enum err err)
{
    struct http_conn *c = container_of(out, struct http_conn, out);

    if (err || c->client != CLIENT_OPEN)
        return; /* The connection's closed() follows. */
    c->output.len = 0;
    exchange_on_sent(current_exchange(c));
}

static void add_part(struct http_conn *c, struct slice bytes)
{
    if (bytes.len > 0)
        c->parts[c->out.n++] = (struct part){.mem = bytes, .len = bytes.len};
}

/* Sends the response's head if that is still waiting, and x->piece. An empty piece gets no chunk, because an
 * empty chunk would end the body. */
static bool send_piece(struct exchange *x)
{
    struct http_conn *c = x->conn;
    const struct session *s = c->session;
    const bool has_chunk = s->is_chunked && x->piece.len > 0;
    const bool ends_chunks = s->is_chunked && !x->body;

    if (has_chunk)
        bytes_printf(&c->output, "%08zx\r\n", x->piece.len);
    c->out = (struct out){.v = c->parts, .done = on_piece_sent};
    add_part(c, bytes_slice(&c->output));
    add_part(c, bytes_slice(&x->piece));
    if (has_chunk)
        add_part(c, SLICE(ends_chunks ? "\r\n0\r\n\r\n" : "\r\n"));
    else if (ends_chunks)
        add_part(c, SLICE("0\r\n\r\n"));
    if (c->out.n == 0)
        return false;
    stream_send(&c->stream, &c->out);
    return true;
}

/* After a response, closes the connection or goes on with the next request. If neither is safe, because the
 * client may still be sending, the exchange stays and discards those bytes, until the client closes the
 * connection or the exchange's deadline passes. */
static void finish_exchange(struct exchange *x)
{
    struct http_conn *c = x->conn;
    struct session *s = c->session;

    http_reader_drop(s->reader);
    s->reader = NULL;
    if (s->has_sent_all || (x->is_live && x->is_complete && !s->keeps_alive)) {
        stream_close(&c->stream);
        return;
    }
    if (s->keeps_alive)
        exchange_free(x);
    stream_resume_reading(&c->stream);
    if (s->keeps_alive && c->unread.len > 0)
        read_request(c);
}

const struct http_protocol http1_protocol = {.idle_ms = HTTP_IDLE_MS,
                                             .open = open_session,
                                             .close = close_session,
                                             .wants_input = wants_input,
                                             .read = read_request,
                                             .begin_body = begin_body,
                                             .body_taken = on_body_taken,
                                             .write_head = write_head,
                                             .send = send_piece,
                                             .finish = finish_exchange,
                                             .abort = abort_exchange};
