/* The server side of Kafka's protocol on a node: opens the listeners, accepts connections, reads requests and
 * sends responses, within limits on connections and memory. The "acceptor" is the event loop that accepts
 * connections and spreads them over the other loops.
 *
 *     acceptor                     loop i
 *     listener ──conn──► spread ──msg──► conn: head → admit  → frame → dispatch → handler
 *        ▲                                 │                                        │
 *        └────────────── closed ◄──────────┴──── one send ◄─ response, in order ◄───┘
 *
 * Loop:   the acceptor is a NET loop (node.h), which owns the listeners and counts the connections. The
 *         acceptor also serves a connection to the controller listener, until the connection turns out to
 *         come from another node (nodes.c). Each loop has its own `struct net`. The loops share the memory
 *         budgets through atomics, and exchange everything else by message.
 * Memory: an idle connection needs only its struct, because a loop reads the first bytes of every request
 *         into one scratch buffer. All memory of a request counts in its user's share of a budget, from
 *         before the request is read until the response has been sent (budget.h, admission.c). While other
 *         requests wait for memory, a connection is closed if it transfers a request or response too slowly,
 *         or if it holds much memory behind a request that waits.
 * Always: requests between nodes never wait for memory that clients hold. A connection has at most
 *         CONN_REQUESTS_MAX requests in progress, and at most CONN_UNSENT_MAX bytes of unsent responses plus
 *         one response. At either limit, the connection isn't read. */
#pragma once
#include "broker/node/node.h"
#include "broker/request/request.h"

struct net;        /* the connections and requests of one loop */
struct net_shared; /* the listeners, limits and memory budgets of the whole node */
struct listener_security;
struct tls_context;

/* One entry of max.connections.per.ip.overrides, with its host name resolved to an address. */
struct ip_limit {
    uint8_t ip[16];
    int32_t max;
};

enum { NET_LISTENERS_MAX = 16 };

/* The limits on a node's connections and requests. The comment of each field names the field's setting. A *
 * marks the limits that may change while the node runs. */
struct net_limits {
    int32_t request_bytes_max; /* socket.request.max.bytes */
    int64_t queued_bytes_max; /* queued.max.request.bytes; if that is -1, derived from the machine's memory */
    int64_t idle_ns;          /* connections.max.idle.ms; 0 if idle connections are never closed */
    int32_t backlog;          /* socket.listen.backlog.size: connections that may wait */
    int32_t connections_max;  /* * max.connections */
    int32_t per_ip_max;       /* * max.connections.per.ip */
    int32_t creation_rate;    /* * max.connection.creation.rate, per second */
    struct listener_limit {
        int32_t connections_max;
        int32_t creation_rate;
        /* * max.connections and max.connection.creation.rate of each listener, in the order in which the
         * listeners were opened: controller listeners come first. */
    } listeners[NET_LISTENERS_MAX];
    /* * max.connections.per.ip.overrides: the limits for single addresses. The array must stay valid until
     * net_limits_set() replaces it. */
    const struct ip_limit *per_ip;
    int n_per_ip;
};

typedef const struct handler *(*handler_lookup)(int16_t api_key); /* finds an API's row in api/handlers.def */

/* The description of one listener, for listeners_add(). */
struct listener_open {
    const struct config_listener *config; /* not copied: the listener's requests point to this config */
    struct addr at;                       /* port 0 is replaced by the port in use */
    /* NULL for plain text without SASL. listeners_add() takes over the reference. */
    struct listener_security *security;
    /* Finds the handler of an API on this listener (api/handlers.h). Returns NULL if the listener doesn't
     * serve that API. */
    handler_lookup serve;
    bool between_brokers; /* other brokers connect to this listener */
    /* On the controller listener, the loop that serves other nodes; NULL on other listeners. */
    struct net_loop *cluster;
    int32_t send_bytes;    /* socket.send.buffer.bytes; with -1 the kernel chooses the size */
    int32_t receive_bytes; /* socket.receive.buffer.bytes; with -1 the kernel chooses the size */
};

/* Reads the limits from a broker's settings. This resolves host names and may block, so call it on the
 * control loop or in the pool. Unknown host names are logged and ignored.
 * Memory: the caller frees out->per_ip when net_limits_set() has replaced it, or after net_shared_drop(). */
void net_limits_from_config(struct io *io, struct heap *h, const struct config *c, struct net_limits *out);

/* Creates the network state that all loops of the node share. Call it on any thread, before the loops start.
 * Copies `limits`, but not the array limits->per_ip. */
struct net_shared *net_shared_new(struct node *n, const struct net_limits *limits, handler_lookup find);
/* Returns the API's handler, on whichever listener the API is served. Returns NULL if the API has no
 * handler. */
const struct handler *net_handler(const struct net_shared *s, int16_t api_key);
/* Frees the network state that the event loops share. Call it after every struct net has stopped and the
 * listeners are closed. */
void net_shared_drop(struct net_shared *s);
struct net *net_new(struct net_shared *s, struct net_loop *loop);
void net_free(struct net *net); /* call it after net_stop() has finished */

/* Shuts down the connections of one event loop, and must be called on that loop. No more requests are read,
 * and each request that waits gets its `on_shutdown` callback. Each connection closes when its responses have
 * been sent, or after grace_ns. Completes `call` (base/call.h) when no connection and no request is left. */
void net_stop(struct net *net, int64_t grace_ns, struct msg *call);
int net_connections(const struct net *net);
/* Returns how many connections have a request that waits for memory before it is read. */
int net_queued_requests(const struct net *net);
struct net_counts *net_counts(struct net *net); /* returns the loop's request metrics (net_counts.h) */
/* Drops the event loop's cached response, which is out of date. Call it when the loop has a new metadata
 * image or new settings. */
void net_on_new_image(struct net *net);

/* Call the following functions on the event loop that accepts connections. */
/* Opens one more listener. The controller listener accepts connections at once. Other listeners accept
 * connections only after listeners_set_net_loops(). */
enum err listeners_add(struct net_shared *s, struct net_loop *acceptor, struct listener_open *v);
void listeners_close(struct net_shared *s); /* refuses new connections and keeps the open ones */
/* From now on, spreads new connections evenly over the `n` loops in `v`. */
void listeners_set_net_loops(struct net_shared *s, struct net_loop *const *v, int n);
/* Replaces the TLS and SASL settings of listener `l` with `to`, for new connections only. Takes over the
 * caller's reference to `to`. */
void listener_security_set(struct net_shared *s, const struct config_listener *l,
                           struct listener_security *to);
/* Gets the name of open listener number i, and the TLS context that its new connections use. *tls is NULL for
 * plain text. Returns false if there is no listener number i. */
bool listener_tls(const struct net_shared *s, int i, const char **name, const struct tls_context **tls);
/* Gets the name of open listener number i, and how many connections count towards its limit. Returns false if
 * there is no listener number i. */
bool listener_connections(const struct net_shared *s, int i, const char **name, int *n);
/* Applies new values of the limits that may change while the node runs. Those limits are marked * in struct
 * net_limits. */
void net_limits_set(struct net_shared *s, const struct net_limits *limits);

/* Returns the bytes that the requests and responses in progress hold. This function and net_memory() may be
 * called on any thread. */
int64_t net_budget_used(const struct net_shared *s);
struct net_memory {
    int64_t request_max; /* the limit for a single request */
    /* waited_at and exceeded_at are values of loop_now(), or 0 if the event has never happened. */
    int64_t waited_at;   /* when a request last had to wait for memory */
    int64_t exceeded_at; /* when a request was last refused as too large */
};
struct net_memory net_memory(const struct net_shared *s);
