/* The private interface between the HTTP server (server.c) and its two protocols (http1.c and http2.c). An
 * "exchange" is one request together with its response. server.c decides what happens to an exchange, and
 * enforces the limits. A protocol only turns bytes into exchanges, and responses into bytes. The "owner" is
 * the code that uses the server, with its admit() and its routes.
 *
 * An exchange goes through these states:
 *
 *     READING_HEAD ──► ADMITTING ──► READING_BODY ──► SERVING ──► RESPONDING ──► ENDING
 *       └──────────────────┴── a refusal ──┴────────────────────────────┘
 *
 * 1. In ADMITTING and SERVING, the owner is working on the request. So in these states the exchange has no
 *    deadline, and isn't freed.
 * 2. A connection is freed only after its last exchange.
 * 3. In ENDING, the server reads and discards whatever the client still sends. Closing the connection at once
 *    could make the client lose the response. */
#pragma once
#include "base/containers/map.h"
#include "net/http/server.h"
#include "net/stream.h"

enum { HTTP_READ_BYTES = 8192 };

/* Whether the client can still be reached. In CLIENT_ABORTED and CLIENT_CLOSED, nothing is read or written
 * any more. CLIENT_CLOSED follows CLIENT_ABORTED in a later callback. */
enum client_state { CLIENT_OPEN, CLIENT_ABORTED, CLIENT_CLOSED };

struct exchange {
    struct http_request request;
    struct http_conn *conn;
    struct list link;
    struct timer deadline;
    enum exchange_state { READING_HEAD, ADMITTING, READING_BODY, SERVING, RESPONDING, ENDING } state;
    enum client_state client;
    int32_t stream_id; /* the id of the HTTP/2 stream */
    void (*on_gone)(struct http_request *r), (*on_more)(struct http_request *r);

    /* The request's body. The protocol's code sets body_min, received and is_complete. */
    uint64_t body_min; /* the body's length as the request's headers announce it */
    struct bytes received;
    bool is_complete;
    size_t pieces_received;

    /* The response. */

    /* Produces the further pieces of the response's body. NULL if no piece follows. */
    struct http_body *body;
    bool is_live, is_sending;
    struct bytes piece;
    size_t piece_at; /* how many bytes of `piece` the protocol has taken for sending */
};

struct http_conn {
    struct stream stream;
    struct http *http;
    struct list link;
    struct timer deadline; /* the idle timeout, which runs while the connection has no request */
    enum client_state client;
    struct addr peer;
    /* The server's entry for the client's IP address. Valid while the connection is open. */
    struct client_address *address;
    struct list exchanges; /* the connection's requests in progress, oldest first */
    int n_exchanges;
    uint8_t proof[HTTP_PROOF_BYTES]; /* for http_connection_proof() */

    /* HTTP/1.1 or HTTP/2. NULL while too few bytes have arrived to tell. */
    const struct http_protocol *protocol;
    void *session;       /* the protocol's own state for this connection */
    struct slice unread; /* the bytes of `in` that the protocol hasn't parsed yet */
    uint8_t in[HTTP_READ_BYTES];
    struct bytes output;
    struct part parts[3];
    struct out out, interim;
};

struct http {
    struct http_options options;
    struct loop *loop;
    struct heap *heap;
    struct listener listener;
    bool listens;
    struct stream_tls tls;
    struct pool_queue handshakes;
    /* All connections, in the order in which they began to wait for their current request. */
    struct list conns;
    int n_places;
    struct map addresses;
    struct msg *stopped;
};

struct http_protocol {
    int idle_ms;
    void (*open)(struct http_conn *c);
    /* Switches an HTTP/1.1 connection to this protocol (HTTP/2), and takes over the request `x`, which has
     * asked for the upgrade and has arrived completely. `settings` is the request's HTTP2-Settings header.
     * Returns false, and changes nothing, if `settings` is malformed. */
    bool (*upgrade)(struct exchange *x, struct slice settings);
    void (*close)(struct http_conn *c);
    bool (*wants_input)(const struct http_conn *c);
    void (*read)(struct http_conn *c); /* parses the received bytes in c->unread */

    /* Begins to read the body of a request that was admitted. It ends by calling exchange_on_body(). */
    void (*begin_body)(struct exchange *x);
    void (*body_taken)(struct exchange *x, size_t len);
    /* Writes the response's status and headers. `headers` has whole lines, each with its \r\n. The server
     * calls send() next. */
    void (*write_head)(struct exchange *x, int status, struct slice headers);
    /* Sends x->piece, which is the response's last piece if x->body is NULL. Calls exchange_on_sent() later,
     * when the piece is sent. Returns false if there is nothing to send. */
    bool (*send)(struct exchange *x);
    /* Finishes an exchange (a request with its response) that has reached its last state, ENDING. This may
     * free the exchange. */
    void (*finish)(struct exchange *x);
    /* Aborts one request and its response, either by closing the whole connection (http_conn_abort()) or by
     * abandoning only this request (exchange_detach()). */
    void (*abort)(struct exchange *x);
};
extern const struct http_protocol http1_protocol;

/* ---- Functions that the protocols call. Each exchange_on_*() may free the exchange ---- */

void http_conn_abort(struct http_conn *c);
/* Starts the time limit for the connection's next request, if the connection has no request at present. */
void http_conn_set_idle(struct http_conn *c);
/* Creates the exchange (the state of one request and its response) for a new request on the connection. If
 * the server has reached its limit on connections and requests, the returned exchange may already be
 * aborted. */
struct exchange *exchange_new(struct http_conn *c, int32_t stream_id);
void exchange_on_head(struct exchange *x);
void exchange_on_malformed(struct exchange *x);
void exchange_on_long_head(struct exchange *x);
/* Returns true if the request is admitted, and more of its body is needed. */
bool exchange_wants_body(const struct exchange *x);
bool exchange_is_streamed(const struct exchange *x);
/* Returns true if so much of a streamed body is buffered that the protocol must stop reading until the route
 * has taken the body. */
bool exchange_has_backlog(const struct exchange *x);
/* Tells the server that more of the request's body may have arrived in x->received, or that x->is_complete
 * may have been set. */
void exchange_on_body(struct exchange *x);
void exchange_on_sent(struct exchange *x);
/* Tells the server that the client has abandoned this one request, for example by resetting its HTTP/2
 * stream, although the connection stays open. */
void exchange_detach(struct exchange *x);
void exchange_free(struct exchange *x);
