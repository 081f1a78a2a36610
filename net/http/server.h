/* A server of HTTP/1.1 and HTTP/2, with a table of routes. Routes can't tell the two apart. README.md has the recipe for a new route.
 *
 *   the head arrives ──► admit() ──http_admit()──► the body arrives ──► the route's serve() ──► http_respond()
 *                           └── a refusal ──────────────────────────────────────────────────────────┘
 *
 * Loop:   one NET loop. Another loop may set the server up before http_listen(), and drop it.
 * Order:  a connection has one request at a time, or with HTTP/2 up to HTTP2_STREAMS_MAX. admit() and serve() may go on later, and the
 *         request stays valid until they do, even if the client has gone. If the body never arrives, serve() isn't called: so admit()
 *         keeps its results in the request's arena.
 * Memory: `conns_max` places, each with a head and a piece of a response. A connection takes one place, and one more for each request
 *         beside its first. Only an admitted request has more of a body than the few kilobytes that came with its head.
 * Always: 1. One place too many is taken from the address that has the most: from the connection that has waited longest for a request,
 *            else from the oldest one that is getting a response, else from the newcomer. A busy request keeps its place: see
 *            http_count_busy().
 *         2. A client has HTTP_REQUEST_MS for a head, HTTP_PIECE_MS for each piece of a body in either direction, and HTTP_IDLE_MS between
 *            two requests. With HTTP/2 it has HTTP2_IDLE_MS between them, because some of those clients never connect again.
 *         3. While more than half of the places are in use, each response of HTTP/1.1 ends its connection. */
#pragma once
#include "net/http/request.h"

#define HTTP_TEXT "text/plain; charset=utf-8"

enum { HTTP_PIECE = 64 * 1024, HTTP_REQUEST_MS = 5000, HTTP_PIECE_MS = 20000, HTTP_IDLE_MS = 75000 };
enum { HTTP2_STREAMS_MAX = 100, HTTP2_IDLE_MS = 24 * 3600 * 1000 };

/* The `body_max` of a route whose body may be endless. Its serve() runs at once, and calls http_take_body(). Such a body has no time
 * limit, so it is for trusted clients. */
#define HTTP_STREAMED SIZE_MAX
enum { HTTP_UNTAKEN_MAX = 4 << 20 }; /* the client must wait while about so many bytes aren't taken */

struct http_route {
    const char *method;
    /* A part such as {subject} matches any one part, and a star at its end any rest. A request may add a slash at the end. */
    const char *path;
    void (*serve)(struct http_request *r);
    size_t body_max;
    const void *data; /* for admit() and serve() */
};

/* Only a program that names it needs nghttp2. */
extern const struct http_protocol http2_protocol;

struct pool;
struct http_options {                /* what it points to must outlive the server */
    const struct http_route *routes; /* the first match counts; a row of zeros ends them */
    /* Gets every request, also one without a route, and calls http_admit() or responds. */
    void (*admit)(struct http_request *r);
    /* Replaces http_respond_text(), also for the server's own refusals. NULL: they are plain text. */
    void (*respond_text)(struct http_request *r, int status, const char *text);
    void *arg;
    const char *headers;   /* lines for every response, each with its \r\n */
    const char *not_found; /* the text of a 404 */
    int conns_max;
    size_t head_max;
    bool waits_for_data;               /* as in struct listener */
    struct pool *pool;                 /* for TLS handshakes; NULL: it never has TLS */
    const struct http_protocol *http2; /* &http2_protocol; NULL: only HTTP/1.1 */
};

struct http;
struct tls_context;
struct http *http_new(struct io *io, struct loop *loop, const struct http_options *options);
void http_set_tls(struct http *h, struct tls_context *tls); /* for new connections; lent; NULL: plain text */
enum err http_listen(struct http *h, struct addr *at);      /* port 0 is filled in */
/* Counts the requests between admit() and their response, and those with a live body. admit() must keep this below `conns_max`. That also
 * bounds the memory of bodies. */
int http_count_busy(const struct http *h);
void http_close_connections(struct http *h);
/* Closes everything. Returns `call` when every connection has ended and every request has its response. */
void http_stop(struct http *h, struct msg *call);
void http_drop(struct http *h);

bool http_peer_name(const struct http_request *r, struct bytes *to); /* stream_peer_name(), inside admit() */
/* For the body, before the response has begun, or for the client to read the response. */
bool http_waits_for_client(const struct http_request *r);
/* Closes its connection or stream; the request ends in a later callback. */
void http_abort(struct http_request *r);
/* For a serve() that takes long: `on_gone` runs if the client closes its half of the connection, or resets the stream, before the
 * response begins. It must not respond. */
void http_watch_client(struct http_request *r, void (*on_gone)(struct http_request *r));
/* For HTTP_STREAMED: appends what has arrived, and returns false once that is all. If more may come, `on_more` runs once when it has, unless
 * the request ends first. */
bool http_take_body(struct http_request *r, struct bytes *to, void (*on_more)(struct http_request *r));
/* Lets a request go on to its route. The server itself refuses it if there is none, or if its body is too long. */
void http_admit(struct http_request *r);
/* Copies `text`. type: the media type. The request must not be used afterwards. */
void http_respond(struct http_request *r, int status, const char *type, struct slice text);
void http_respond_text(struct http_request *r, int status, const char *text);

/* A body that is made while it is sent, so that it never is in memory as a whole. */
struct http_body {
    /* Appends the next piece, about HTTP_PIECE bytes. Returns false after the last one. */
    bool (*more)(struct http_body *body, struct bytes *to);
    /* Runs once, even if the client disconnects, and may free `body`. It ends the request. */
    void (*end)(struct http_body *body);
    /* A live body may have nothing to append, and then waits for http_resume(). It has no time limit, so it is for trusted clients. With
     * HTTP/1.1 it ends together with its connection. */
    bool is_live;
    bool marks_end; /* a live body comes in chunks too, so that its client notices if it is cut off */
};
void http_respond_in_pieces(struct http_request *r, const char *type, struct http_body *body); /* 200 */
void http_resume(struct http_request *r); /* may call `more` and `end` */
