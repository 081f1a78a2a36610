/* An HTTP request, as the handler of a route sees it. All slices of a request are valid until its response
 * has ended. */
#pragma once
#include "base/io.h"

struct http_request {
    const char *method;
    struct slice path;    /* the URL's path, not percent-decoded, and without the query */
    struct slice query;   /* the part of the URL after the '?' */
    struct slice headers; /* the header lines, each as name:value; read them with http_header() */
    /* Null until the whole request has arrived. Always null if the route streams the body (HTTP_STREAMED). */
    struct slice body;
    struct arena arena; /* memory for the code that handles the request */
    void *state;        /* free for use by the code that handles the request */
    /* An optional callback, which runs when the response has been sent, or the client has disconnected. */
    void (*on_end)(struct http_request *r);
    void *on_end_state;
    /* The server sets the following fields. */
    struct addr peer;
    const struct http_route *route; /* the matching route, or NULL if no route matches */
    void *arg;                      /* the `arg` of the server's http_options */
};

/* Copies the request's method, target and headers into the request's arena. Returns false if they are
 * malformed. */
bool http_set_head(struct http_request *r, struct slice method, struct slice target, struct slice headers);
/* Returns the value of the header `name`, or a null slice if the request has no such header. */
struct slice http_header(const struct http_request *r, const char *name);
int http_count_headers(const struct http_request *r, const char *name);
/* Returns the value of the Host header, without the port and without the brackets of an IPv6 address. Returns
 * a null slice if there is no Host header. */
struct slice http_host(const struct http_request *r);
bool http_is_from_browser(const struct http_request *r);
/* Returns the decoded value of a parameter in the URL's query, or a null slice if there is no such
 * parameter. */
struct slice http_parameter(struct http_request *r, const char *name);
/* Iterates over the parameters in the URL's query. Set *rest to r->query before the first call. Each call
 * sets *name and *value, and advances *rest. Returns false if no parameter is left. */
bool http_next_parameter(struct http_request *r, struct slice *rest, struct slice *name, struct slice *value);
/* Returns true if `path` matches the pattern, which has the syntax of http_route.path. */
bool http_path_matches(const char *pattern, struct slice path);
/* Returns the decoded segment of the request's path that corresponds to the placeholder `name` in `pattern`,
 * such as "{subject}". Returns a null slice if the pattern has no such placeholder. */
struct slice http_path_part(struct http_request *r, const char *pattern, const char *name);
