/* An HTTP request, as a route sees it. All its slices are valid until its response has ended. */
#pragma once
#include "base/io.h"

struct http_request {
    const char *method;
    struct slice path;    /* not decoded, and without what follows a '?' */
    struct slice query;   /* what follows the '?' */
    struct slice headers; /* lines of name:value, for http_header() */
    struct slice body;    /* null until the request is complete, and if it is streamed */
    struct arena arena;   /* for whoever serves the request */
    void *state;          /* the same */
    /* If set, it runs when the response has left, or the client has gone. */
    void (*on_end)(struct http_request *r);
    void *on_end_state;
    /* The server sets these. */
    struct addr peer;
    const struct http_route *route; /* NULL: none matches */
    void *arg;                      /* of the server's options */
};

/* Copies the head into the request's arena. False: it is malformed. */
bool http_set_head(struct http_request *r, struct slice method, struct slice target, struct slice headers);
struct slice http_header(const struct http_request *r, const char *name); /* null: there is none */
int http_count_headers(const struct http_request *r, const char *name);
/* The header Host, without the port and without brackets. Null: there is none. */
struct slice http_host(const struct http_request *r);
bool http_is_from_browser(const struct http_request *r);
/* The decoded value of a parameter in the query. Null: there is no such parameter. */
struct slice http_parameter(struct http_request *r, const char *name);
/* Takes the next parameter off `rest`, which begins as the query. False: none is left. */
bool http_next_parameter(struct http_request *r, struct slice *rest, struct slice *name, struct slice *value);
bool http_path_matches(const char *pattern, struct slice path); /* see struct http_route */
/* The decoded part of the path that stands where `pattern` has `name`, such as "{subject}". Null: the pattern has no such part. */
struct slice http_path_part(struct http_request *r, const char *pattern, const char *name);
