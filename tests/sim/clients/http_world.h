/* An HTTP server on a simulated node, and a client that sends it any bytes. For unit tests and fuzz_http. */
#pragma once
#include "net/http/server.h"
#include "tests/sim/sim.h"

struct http_world {
    struct sim *sim;
    struct io *server, *client;
    struct loop *loop; /* the server's */
    struct http_options options;
    struct http *http;
    struct msg stop;
    struct sock sock;
    bool is_connected;
    bool is_deaf; /* the client stops reading, for good */
    struct slice sending;
    struct bytes received; /* on the current connection */
    uint8_t buffer[4096];
};

void http_world_init(struct http_world *w, const struct http_options *options);
/* Connects if there is no connection, sends a copy of the bytes, and lets `ms` pass. Returns all that the connection has received. */
const char *http_world_send(struct http_world *w, struct slice bytes, int64_t ms);
void http_world_disconnect(struct http_world *w);
void http_world_drop(struct http_world *w); /* asserts that the server stops, and has freed everything */
