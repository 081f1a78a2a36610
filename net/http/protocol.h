/* What server.c shares with the two protocols, http1.c and http2.c. An exchange is a request together with its response. server.c decides
 * what becomes of an exchange, and has the limits. A protocol only turns bytes into exchanges, and responses into bytes.
 *
 *   READING_HEAD ──► ADMITTING ──► READING_BODY ──► SERVING ──► RESPONDING ──► ENDING
 *     └──────────────────┴── a refusal ──┴────────────────────────────┘
 *
 * Always: 1. In ADMITTING and SERVING the server's owner has the request. So the exchange has no deadline, and isn't freed.
 *         2. A connection is freed after its last exchange.
 *         3. ENDING drops what the client may still send. Closing at once could make the client lose the response. */
#pragma once
#include "base/containers/map.h"
#include "net/http/server.h"
#include "net/stream.h"

enum { HTTP_READ_BYTES = 8192 };

/* From ABORTED on, nothing is read or written. CLOSED follows in a callback of its own. */
enum client_state { CLIENT_OPEN, CLIENT_ABORTED, CLIENT_CLOSED };

struct exchange {
    struct http_request request;
    struct http_conn *conn;
    struct list link;
    struct timer deadline;
    enum exchange_state { READING_HEAD, ADMITTING, READING_BODY, SERVING, RESPONDING, ENDING } state;
    enum client_state client;
    int32_t stream_id; /* of HTTP/2 */
    void (*on_gone)(struct http_request *r), (*on_more)(struct http_request *r);

    /* The request's body. The protocol sets the first three. */
    uint64_t body_min; /* what the head has announced */
    struct bytes received;
    bool is_complete;
    size_t pieces_received;

    /* The response. */
    struct http_body *body; /* NULL: no piece follows */
    bool is_live, is_sending;
    struct bytes piece;
    size_t piece_at; /* how much of it the protocol has taken */
};

struct http_conn {
    struct stream stream;
    struct http *http;
    struct list link;
    struct timer deadline; /* while it has no exchange */
    enum client_state client;
    struct addr peer;
    struct client_address *address; /* while it is open */
    struct list exchanges;          /* the oldest first */
    int n_exchanges;

    const struct http_protocol *protocol; /* NULL: too few bytes have arrived to tell */
    void *session;                        /* the protocol's */
    struct slice unread;                  /* of `in` */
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
    struct stream_buffers tls_buffers;
    struct pool_queue handshakes;
    struct list conns; /* in the order in which they began to wait for their current request */
    int n_places;
    struct map addresses;
    struct msg *stopped;
};

struct http_protocol {
    int idle_ms;
    void (*open)(struct http_conn *c);
    /* Takes over the complete request of a connection of HTTP/1.1. False: `settings` is malformed, and nothing has changed. */
    bool (*upgrade)(struct exchange *x, struct slice settings);
    void (*close)(struct http_conn *c);
    bool (*wants_input)(const struct http_conn *c);
    void (*read)(struct http_conn *c); /* c->unread */

    void (*begin_body)(struct exchange *x); /* the request is admitted; ends with exchange_on_body() */
    void (*body_taken)(struct exchange *x, size_t len);
    /* `headers` has lines, each with its \r\n. send() follows. */
    void (*write_head)(struct exchange *x, int status, struct slice headers);
    /* Sends x->piece, which is the last one if x->body is NULL. Later it calls exchange_on_sent(). False: there is nothing to send. */
    bool (*send)(struct exchange *x);
    void (*finish)(struct exchange *x); /* it is ENDING; may free it */
    void (*abort)(struct exchange *x);  /* calls http_conn_abort() or exchange_detach() */
};
extern const struct http_protocol http1_protocol;

/* ---- For the protocols. Each exchange_on_*() may free the exchange ---- */

void http_conn_abort(struct http_conn *c);
/* Starts the time limit for the next request, if there is none now. */
void http_conn_set_idle(struct http_conn *c);
/* The result may be aborted already, for lack of a place. */
struct exchange *exchange_new(struct http_conn *c, int32_t stream_id);
void exchange_on_head(struct exchange *x);
void exchange_on_malformed(struct exchange *x);
void exchange_on_long_head(struct exchange *x);
bool exchange_wants_body(const struct exchange *x); /* it is admitted, and has a use for more of its body */
bool exchange_is_streamed(const struct exchange *x);
bool exchange_has_backlog(const struct exchange *x); /* read no more until its route has taken the body */
void exchange_on_body(struct exchange *x);           /* `received` or `is_complete` may have changed */
void exchange_on_sent(struct exchange *x);
void exchange_detach(struct exchange *x); /* it has lost its client, although the connection goes on */
void exchange_free(struct exchange *x);
