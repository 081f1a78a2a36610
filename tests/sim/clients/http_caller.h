/* Lets the sequential code of a caller (caller.h) send HTTP requests. It keeps one connection, as long as the node stays the same.
 * Memory: a response's body is valid until the next request. */
#pragma once
#include "caller.h"

struct http_caller {
    struct caller caller;
    uint16_t port;
    int connections; /* so far */
    struct slice body;
    /* private */
    int node; /* 0: there is no connection */
    bool is_waiting;
    struct sock sock;
    struct timer timeout;
    struct part part;
    struct out out;
    struct bytes request, response;
    uint8_t buffer[16384];
};

/* `target` is a method and a path. Returns the status; 0: the connection has failed or timed out. */
int http_caller_request(struct http_caller *c, int node, const char *target, const char *json);
