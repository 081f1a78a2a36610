/* A server for HTTP/1.1 and HTTP/2, with a table of routes. A route's code is the same for both versions.
 * README.md has the recipe for a new route.
 *
 * The "head" of a request is the request line and the headers. When the head has arrived, the callback
 * admit() decides whether to accept the request. Only then does the server read the body:
 *
 *   the head arrives ──► admit() ──http_admit()──► the body arrives ──► the route's serve() ──► http_respond()
 *                           └── a refusal ──────────────────────────────────────────────────────────┘
 *
 * Loop:   one NET loop. Another loop may set the server up before http_listen(), and may drop the server.
 * Order:  a connection has one request at a time, or with HTTP/2 up to HTTP2_STREAMS_MAX. admit() and serve()
 *         may finish their work in a later callback. The request stays valid until then, even if the client
 *         has disconnected. If the body never arrives, serve() isn't called. So admit() must keep its results
 *         in the request's arena, which is freed with the request.
 * Memory: the server has `conns_max` "places", each with memory for one head and one piece of a response. A
 *         connection takes one place, and one more place for each concurrent request beyond its first. Until
 *         a request is admitted, the server holds only the few kilobytes of its body that came with the head.
 *
 * 1. If the server needs one more place than it has, the IP address that holds the most places loses one. The
 *    victim is that address's connection that has waited longest for a request, or else its oldest connection
 *    that is getting a response, or else the newcomer. A request that is being handled keeps its place: see
 *    http_count_busy().
 * 2. A client has HTTP_REQUEST_MS to send a head, HTTP_PIECE_MS for each piece of a body in either direction,
 *    and HTTP_IDLE_MS between two requests. With HTTP/2 the client has HTTP2_IDLE_MS between two requests,
 *    because some HTTP/2 clients never reconnect.
 * 3. While more than half of the places are in use, a server without HTTP/2 closes each connection after its
 *    response. */
#pragma once
#include "net/http/request.h"

#define HTTP_TEXT "text/plain; charset=utf-8"

enum { HTTP_PIECE = 64 * 1024, HTTP_REQUEST_MS = 5000, HTTP_PIECE_MS = 20000, HTTP_IDLE_MS = 75000 };
enum { HTTP2_STREAMS_MAX = 100, HTTP2_IDLE_MS = 24 * 3600 * 1000 };

/* Use this as the `body_max` of a route whose request body may be endless. The route's serve() then runs
 * before the body has arrived, and reads the body with http_take_body(). Such a body has no time limit, so
 * allow it only for trusted clients. */
#define HTTP_STREAMED SIZE_MAX
/* The server stops reading a streamed request body while about this many bytes wait for http_take_body(). */
enum { HTTP_UNTAKEN_MAX = 4 << 20 };

struct http_route {
    const char *method;
    /* The pattern for the URL's path. A segment such as {subject} matches any one segment. A star at the
     * pattern's end matches any rest of the path. A request's path may have an extra slash at the end. */
    const char *path;
    void (*serve)(struct http_request *r);
    size_t body_max;
    const void *data; /* arbitrary data about the route, for admit() and serve() to read */
};

/* The implementation of HTTP/2, for http_options.http2. Only a program that refers to this symbol has to link
 * nghttp2. */
extern const struct http_protocol http2_protocol;

struct pool;
/* The options of an HTTP server. Whatever they point to must outlive the server. */
struct http_options {
    /* The routes, ending with a zeroed element. The first matching route is used. */
    const struct http_route *routes;
    /* Runs for every request when its headers have arrived, even if no route matches. It must either accept
     * the request with http_admit(), or refuse the request by responding. */
    void (*admit)(struct http_request *r);
    /* An optional function that formats the responses of http_respond_text(), and the server's own error
     * responses. If it is NULL, those responses are plain text. */
    void (*respond_text)(struct http_request *r, int status, const char *text);
    void *arg;
    const char *headers;   /* header lines that are added to every response, each with its \r\n */
    const char *not_found; /* the text of a 404 response */
    int conns_max;
    size_t head_max;
    /* True to accept a connection only when its first bytes have arrived, so that a flood of new connections
     * can't push it out before its request is read. */
    bool waits_for_data;
    /* The thread pool for TLS handshakes. NULL if the server never uses TLS. */
    struct pool *pool;
    const struct http_protocol *http2; /* &http2_protocol to enable HTTP/2, or NULL for only HTTP/1.1 */
};

struct http;
struct tls_context;
struct http *http_new(struct io *io, struct loop *loop, const struct http_options *options);
/* Sets the TLS context for new connections, or NULL for plain text. The server only borrows the context. */
void http_set_tls(struct http *h, struct tls_context *tls);
/* Begins to listen. If at->port is 0, it is replaced by the port that the kernel has assigned. */
enum err http_listen(struct http *h, struct addr *at);
/* Returns how many requests are being handled: those that have reached the callback admit() and have no
 * response yet, and those whose response is an open-ended stream (http_body.is_live). admit() must refuse
 * requests so as to keep this number below `conns_max`. That also limits the memory for request bodies. */
int http_count_busy(const struct http *h);
void http_close_connections(struct http *h);
/* Closes the listener and all connections. Completes `call` (base/call.h) when every connection has ended and
 * every request has its response. */
void http_stop(struct http *h, struct msg *call);
void http_drop(struct http *h);

/* Writes the subject of the client's TLS certificate to `to`. Returns false if the client has sent no
 * certificate. Call this inside the callback http_options.admit(). */
bool http_peer_name(const struct http_request *r, struct bytes *to);
/* Returns HTTP_PROOF_BYTES of memory that all requests of this connection share. The bytes are zero at first.
 * login.h notes there which credentials the connection has proven. */
enum { HTTP_PROOF_BYTES = 32 };
uint8_t *http_connection_proof(const struct http_request *r);
/* Returns true if the request is waiting for its client: for more of the request's body before the response
 * has begun, or for the client to read the response. */
bool http_waits_for_client(const struct http_request *r);
/* Closes the request's connection, or with HTTP/2 the request's stream. The request ends in a later
 * callback. */
void http_abort(struct http_request *r);
/* Registers the callback `on_gone`, so that a route that is slow to respond learns that its client has left.
 * `on_gone` runs if the client closes its half of the connection, or resets the HTTP/2 stream, before the
 * response begins. `on_gone` must not respond to the request. */
void http_watch_client(struct http_request *r, void (*on_gone)(struct http_request *r));
/* Reads the body of a request whose route has HTTP_STREAMED. Appends the bytes that have arrived to `to`.
 * Returns false if the body is now complete, and true if more may come. In that case `on_more` runs once when
 * more has arrived, unless the request ends first. */
bool http_take_body(struct http_request *r, struct bytes *to, void (*on_more)(struct http_request *r));
/* Accepts a request that the server has passed to the callback http_options.admit(). The server then reads
 * the body and calls the route. The server still refuses the request if no route matches, or if the body is
 * too long. */
void http_admit(struct http_request *r);
/* Responds with `text`, which is copied. `type` is the media type. The request must not be used
 * afterwards. */
void http_respond(struct http_request *r, int status, const char *type, struct slice text);
void http_respond_text(struct http_request *r, int status, const char *text);

/* A response body that is produced piece by piece while it is sent, so that the whole body is never in
 * memory. */
struct http_body {
    /* Appends the body's next piece, of about HTTP_PIECE bytes, to `to`. Returns false if no further piece
     * follows. */
    bool (*more)(struct http_body *body, struct bytes *to);
    /* Runs exactly once when the response has ended, even if the client has disconnected. It may free `body`.
     * The request ends with this callback. */
    void (*end)(struct http_body *body);
    /* True for an open-ended response, whose data appears over time. more() may then append nothing, and the
     * server waits for http_resume() before it calls more() again. Such a response has no time limit, so
     * allow it only for trusted clients. */
    bool is_live;
    /* True to use HTTP/1.1's chunked encoding even if `is_live` is set, so that the client can tell a
     * complete response from one that was cut off. Without that, the connection closes when the response
     * ends. */
    bool marks_end;
};
/* Responds with the status 200, and with a body that is produced piece by piece. */
void http_respond_in_pieces(struct http_request *r, const char *type, struct http_body *body);
/* Tells the server that an open-ended response (http_body.is_live) has more data. The body's more() and end()
 * may run inside this call. */
void http_resume(struct http_request *r);
