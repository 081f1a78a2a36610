/* Requests to the HTTP port of node 1, for the tests of the monitor. */
#pragma once
#include "tests/unit/broker/support/node_world.h"

enum { PORT = 9404, WAIT_MS = 10000 };

#define GET(path) "GET " path " HTTP/1.0\r\nHost: localhost\r\n\r\n"

/* An HTTP client that sends one text and reads until the connection is closed. */
struct getter {
    struct sock sock;
    struct node_world *w;
    const char *text;
    struct part part;
    struct out out;
    struct bytes got;
    uint8_t buffer[4096];
    bool reads_nothing;
    bool closed;
};

struct getter *get_begin(struct node_world *w, const char *text);
void get_end(struct getter *g);
/* Waits until the node has closed the connection, and returns the whole response as text. It lives until get_end(). */
const char *get_wait(struct getter *g, int64_t ms);
struct getter *get(struct node_world *w, const char *text);
void check_response(struct node_world *w, const char *text, const char *status, const char *part);
