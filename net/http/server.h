/* A small HTTP server for the status page, metrics and health checks: GET only, one request per connection.
 * Loop:   one NET loop.
 * Memory: HTTP_CONNS_MAX connections, each with a request of HTTP_REQUEST_MAX bytes and a piece of a response. One more
 *         closes the oldest one whose request isn't complete, else the oldest one whose response is being sent, else itself.
 *         Responses are made piece by piece while they are sent, so a long response never is in memory as a whole.
 * Always: a connection is closed if its request is longer, if the request isn't complete after HTTP_REQUEST_MS, or if the
 *         client reads nothing of the response for HTTP_SEND_MS. */
#pragma once
#include "base/io.h"

enum {
    HTTP_CONNS_MAX = 32,
    HTTP_REQUEST_MAX = 8192,
    HTTP_PIECE = 64 * 1024,
    HTTP_REQUEST_MS = 5000,
    HTTP_SEND_MS = 20000
};

/* A response's body. `more` appends the next piece, about HTTP_PIECE bytes, and returns false after the last one. `end` runs once, even if
 * the client disconnects, and may free `body`. `end` may be NULL. */
struct http_body {
    bool (*more)(struct http_body *body, struct bytes *to);
    void (*end)(struct http_body *body);
};

struct http_request {
    struct slice method, version, headers;
    struct slice path;  /* without what follows a '?' */
    struct slice query; /* what follows the '?' */
    struct slice host;  /* of the header Host, without the port and without brackets; null: there is none */
    bool from_browser;  /* it has a header that browsers send and monitoring programs don't */
};

/* These five functions are pure. `weir ui` uses them, too. */
size_t http_head_length(struct slice received); /* including the empty line; 0: the head isn't complete */
/* Reads "GET /path?query HTTP/1.1" and the header lines. `r` points into `head`. False: it is no request. */
bool http_request_parse(struct slice head, struct http_request *r);
struct slice http_header(const struct http_request *r, const char *name); /* null: there is none */
const char *http_reason_phrase(int status);
/* Returns the decoded value of a parameter in the query, allocated from `a`. Null: there is no such parameter. */
struct slice http_parameter(const struct http_request *r, const char *name, struct arena *a);

struct http;
/* Calls http_respond() once for each request, at once or later. */
typedef void (*http_handler)(void *arg, struct http_request *r);
struct http *http_new(struct io *io, struct loop *loop, http_handler handler, void *arg);
enum err http_listen(struct http *h, struct addr *at); /* port 0 is filled in */
/* True if most connections wait for http_respond(). They can't be closed for new ones, so slow requests should be refused now. */
bool http_is_busy(const struct http *h);
/* type: the media type. */
void http_respond(struct http_request *r, int status, const char *type, struct http_body *body);
/* The same for bytes that outlive the server. */
void http_respond_static(struct http_request *r, int status, const char *type, struct slice text);
/* Closes everything. Returns `call` when every connection has ended and every request has its response. */
void http_stop(struct http *h, struct msg *call);
void http_drop(struct http *h);
