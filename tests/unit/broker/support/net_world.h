/* A simulated node that has only its network layer, and raw connections to it that send and receive plain bytes. */
#pragma once
#include "broker/request/internal.h"
#include "broker/request/net.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include "tests/check.h"
#include "tests/sim/sim.h"
#include "tests/unit/config/config_world.h"
#include <stdlib.h>

enum { NET_WORLD_LOOPS = 2, NET_WORLD_NODE = 1, NET_WORLD_PORT = 9092, NET_WORLD_HELD_MAX = 256 };

struct net_world {
    struct sim *sim;
    struct io *io;
    struct node node;
    struct net_loop loops[NET_WORLD_LOOPS];
    struct net_loop *loop_ptrs[NET_WORLD_LOOPS];
    struct loop *acceptor;
    struct net_limits limits;
    struct net_shared *shared;
    const char *
        properties; /* settings of a listener with TLS or SASL, set before net_world_start(); NULL: plain text */
    /* Set before net_world_start(): the listener is the controller listener, and loops[1] is the cluster's loop. */
    bool for_nodes;
    int n_heartbeats[NET_WORLD_LOOPS]; /* BrokerHeartbeat requests that each loop has handled */
    struct small_world settings;
    struct config_listener listener;
    struct config *config;
    size_t heap_before; /* heap in use before the node started */
    int n_stopped;
    /* Requests that the test's handlers hold until the test finishes them. */
    struct request *held[NET_WORLD_HELD_MAX];
    int n_held;
    int n_closed;
    int n_ran;
    void (*run)(struct request *r);              /* the body of the test's Metadata handler */
    void (*versions)(struct request *r);         /* replaces the ApiVersions handler, if set */
    const struct handler *(*serve)(int16_t key); /* replaces all handlers, if set before net_world_start() */
    struct io *peers[8];
    void *test; /* free for the test's use */
};

/* Creates and starts a node with generous limits. */
struct net_world *net_world_new(uint64_t seed);
struct net_world *net_world_make(uint64_t seed); /* not started yet: set limits, then net_world_start() */
void net_world_start(struct net_world *w);
void net_world_stop(struct net_world *w); /* a clean shutdown, with a grace period of half a second */
/* Stops the node if it still runs, and checks that no memory has leaked. */
void net_world_drop(struct net_world *w);
struct net_world *net_world_of(const struct request *r);

/* The default Metadata handler holds every request. The next three functions finish the i-th held request, in any order. */
void net_world_hold(struct request *r);
void net_world_respond(struct net_world *w, int i);
void net_world_skip(struct net_world *w, int i);
void net_world_abort(struct net_world *w, int i);

/* A raw connection from another node (2 .. 7). */
struct raw {
    struct sock sock;
    struct net_world *w;
    struct io *io;
    struct heap *heap;
    struct bytes got;
    uint8_t buffer[4096];
    bool open, closed;
    bool reads_nothing; /* the client doesn't read from its socket */
    enum err why;
    struct addr to;
};
struct raw *raw_dial(struct net_world *w, int node);
struct raw *raw_dial_port(struct net_world *w, int node, uint16_t port);
void raw_send(struct raw *r, const void *p, size_t len);
void raw_resume_reading(struct raw *r); /* resumes reading */
void raw_close(struct raw *r);
void raw_free(struct raw *r); /* closes the connection first, if it is open */
void net_world_run(struct net_world *w, int64_t ms);
int raw_response_count(const struct raw *r);           /* the number of complete responses received */
struct slice raw_response(const struct raw *r, int i); /* without its length prefix */
int32_t raw_correlation(const struct raw *r, int i);

/* These append a request frame to `to`. */
void frame_add(struct bytes *to, int16_t key, int version, int32_t correlation, const void *msg);
void frame_heartbeat(struct bytes *to, int32_t correlation); /* a BrokerHeartbeat request */
void frame_metadata(struct bytes *to, int32_t correlation,
                    size_t topic_bytes); /* the request has one topic, with a name of that length */
