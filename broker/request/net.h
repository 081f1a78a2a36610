/* The network side of a node: listeners, connections and their limits.
 *
 *   acceptor                     loop i
 *   listener ──conn──► spread ──msg──► conn: head → admit  → frame → dispatch → handler
 *      ▲                                 │                                        │
 *      └────────────── closed ◄──────────┴──── one send ◄─ response, in order ◄───┘
 *
 * Loop:   the acceptor is a NET loop (node.h). It owns the listeners, counts connections, and serves the
 *         controller listener until a connection turns out to be a node's (nodes.c). Each loop has
 *         its own `struct net`. The loops share the budgets by atomics and exchange everything else by
 *         message.
 * Memory: an idle connection is only its struct; all first reads of a loop use one scratch buffer. All memory of a
 *         request counts in its user's share of a budget, from before its frame is read until its response has been sent
 *         (budget.h, admission.c). While others wait for memory, a connection is closed if it transfers its frame or response too slowly,
 *         or if it holds much memory behind a request that waits.
 * Always: requests between nodes never wait for memory that clients hold. A connection has at
 *         most CONN_REQUESTS_MAX requests in progress and CONN_UNSENT_MAX bytes of unsent responses plus one
 *         response; then it isn't read. */
#pragma once
#include "broker/node/node.h"
#include "broker/request/request.h"

struct net;        /* one loop's */
struct net_shared; /* the node's */
struct listener_security;
struct tls_context;

/* max.connections.per.ip.overrides, resolved. */
struct ip_limit {
    uint8_t ip[16];
    int32_t max;
};

enum { NET_LISTENERS_MAX = 16 };

/* Limits, from the settings named beside them. Those marked * may change while the node runs. */
struct net_limits {
    int32_t request_bytes_max; /* socket.request.max.bytes */
    int64_t queued_bytes_max; /* queued.max.request.bytes; if that is -1, derived from the machine's memory */
    int64_t idle_ns;          /* connections.max.idle.ms; 0: never */
    int32_t backlog;          /* socket.listen.backlog.size: connections that may wait */
    int32_t connections_max;  /* * max.connections */
    int32_t per_ip_max;       /* * max.connections.per.ip */
    int32_t creation_rate;    /* * max.connection.creation.rate, per second */
    struct listener_limit {
        int32_t connections_max;
        int32_t creation_rate;
    } listeners[NET_LISTENERS_MAX]; /* * in the order of opening: controller listeners come first */
    const struct ip_limit *per_ip;  /* * must stay valid until net_limits_set() replaces it */
    int n_per_ip;
};

typedef const struct handler *(*handler_lookup)(int16_t api_key); /* finds a row of api/handlers.def */

/* One listener to open. */
struct listener_open {
    const struct config_listener *config; /* lent; requests from this listener point to it */
    struct addr at;                       /* port 0 is replaced by the port in use */
    struct listener_security *security;   /* NULL: plain text without SASL. listeners_add() takes it over */
    /* The APIs of this listener, from api/handlers.h. NULL: it doesn't serve that API. */
    handler_lookup serve;
    bool between_brokers;     /* other brokers connect to it */
    struct net_loop *cluster; /* the controller listener: the loop that serves other nodes; else NULL */
    int32_t send_bytes;       /* socket.send.buffer.bytes; -1: the kernel sizes it */
    int32_t receive_bytes;    /* socket.receive.buffer.bytes; -1 */
};

/* Reads the limits from a broker's settings. Call it on the control loop or in the pool, because host names are resolved; unknown
 * ones are logged and ignored.
 * Memory: free per_ip when net_limits_set() has replaced it, or after net_shared_drop(). */
void net_limits_from_config(struct io *io, struct heap *h, const struct config *c, struct net_limits *out);

/* Any thread, before the loops start. Copies `limits`, but not what it points to. */
struct net_shared *net_shared_new(struct node *n, const struct net_limits *limits, handler_lookup find);
/* Finds the API's handler, whatever listener it is for. Returns NULL if there is none. */
const struct handler *net_handler(const struct net_shared *s, int16_t api_key);
void net_shared_drop(struct net_shared *s); /* after every net has stopped and the listeners are closed */
struct net *net_new(struct net_shared *s, struct net_loop *loop);
void net_free(struct net *net); /* after it has stopped */

/* Call it on net's loop. Stops reading requests, and calls `on_shutdown` of those that wait. Each connection closes when its
 * responses have been sent, or after grace_ns. `call` is returned when no connection and no request is left. */
void net_stop(struct net *net, int64_t grace_ns, struct msg *call);
int net_connections(const struct net *net);
struct net_counts *net_counts(struct net *net); /* request/net_counts.h */
void net_on_new_image(struct net *net);         /* call it when the loop has a new image or new settings */

/* On the acceptor's loop. */
/* Opens one more listener. The controller listener accepts connections at once; the others wait
 * for listeners_set_net_loops(). */
enum err listeners_add(struct net_shared *s, struct net_loop *acceptor, struct listener_open *v);
void listeners_close(struct net_shared *s); /* refuses new connections and keeps the open ones */
/* New connections go to these loops from now on, evenly. */
void listeners_set_net_loops(struct net_shared *s, struct net_loop *const *v, int n);
/* New connections to the listener use `to` from now on. Takes over the caller's reference. */
void listener_security_set(struct net_shared *s, const struct config_listener *l,
                           struct listener_security *to);
/* The name of open listener number i, and what its new connections use; NULL: plain text. False: there are fewer listeners. */
bool listener_tls(const struct net_shared *s, int i, const char **name, const struct tls_context **tls);
/* changes the limits that are marked * above */
void net_limits_set(struct net_shared *s, const struct net_limits *limits);

/* Any thread. */
int64_t net_budget_used(const struct net_shared *s);
struct net_memory {
    int64_t request_max; /* the limit for a single request */
    /* Times of loop_now(); 0: never. */
    int64_t waited_at;   /* a request last had to wait for memory */
    int64_t exceeded_at; /* a request was last refused as too large */
};
struct net_memory net_memory(const struct net_shared *s);
