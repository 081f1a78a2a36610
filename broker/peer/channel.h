/* Calls to other nodes. A channel has one connection to each node that it calls. It finds the address, connects, logs in, and
 * chooses the version. Responses leave a connection in order, so calls that must not wait behind each other use separate channels.
 *
 *     s->channel = channel_new(&options, "broker-%d-example", node->id);
 *     job->call = (struct node_call){.to = to_node(leader), .api_key = API_…, .in = in, .arena = &job->arena, .done = job_done};
 *     channel_send(s->channel, &job->call);
 *
 * A call is sent once. A caller that tries again waits as backoff.h says. controller_channel.h does that for calls to the active
 * controller, whichever node that is.
 *
 * Loop:   all functions but channel_new() are called on the `home` loop, and `done` runs there. The connections live on `net`. If
 *         these are the same loop, a call stays on one thread.
 * Memory: a call is lent, with all that it points to, until `done`. The response is in its arena, which must have no limit. client.h
 *         has the limits of a response.
 * Order:  calls to one node leave in the order given. `done` runs once for each call, never inside a function of this header.
 * Self:   a call to this node as a broker takes no socket and has no login. So a call that may go there sets either
 *         `as_user` or `as_broker`. Otherwise it fails with E_CLUSTER_AUTHORIZATION_FAILED, even without ACLs.
 * Errors: `err` is E_OK if a response came, whatever it says. E_BROKER_NOT_AVAILABLE: the node's address is unknown, or another node has it.
 *         E_INVALID_REQUEST: the given address is malformed. E_CANCELED: channel_cancel(), channel_stop() or
 *         channels_disconnect_broker(). client.h has the others. */
#pragma once
#include "broker/peer/dial.h"
#include "proto/schema/ApiVersions.h"

struct channel;

struct channel_options {
    struct loop *home;
    struct net_loop *net;
    enum dial_to to;    /* selects the listener, and with it the certificates and the login */
    int64_t timeout_ms; /* of a call without its own, including the connection setup */
    bool transient;     /* the connections close whenever no call is in progress */
    /* Optional callbacks, run on `net`. ready: a connection is ready for calls. ended: a connection that was ready has closed, and its
     * calls have ended. */
    void (*ready)(void *arg, int32_t node, const struct ApiVersionsResponse *has);
    void *ready_arg;
    void (*ended)(void *arg, int32_t node);
    void *ended_arg;
};

/* The node that a call goes to. */
struct target {
    int32_t node;        /* negative: whichever node listens at the address */
    const char *address; /* host:port or [v6]:port; NULL: from the settings or the image */
};

static inline struct target to_node(int32_t id)
{
    return (struct target){.node = id};
}

static inline struct target to_address(const char *address)
{
    return (struct target){.node = -1, .address = address};
}

/* The node's connection is used if it has one. Otherwise that address is dialled. */
static inline struct target to_node_at(int32_t id, const char *address)
{
    return (struct target){.node = id, .address = address};
}

struct node_call {
    /* filled by the caller */
    struct target to;
    int16_t api_key;
    int16_t version_min;  /* the highest version that both nodes support is used, if it is at least this */
    bool only_to_weir;    /* Kafka doesn't get the request: E_UNSUPPORTED_VERSION */
    struct slice as_user; /* the principal of a call to this node itself: that user, */
    bool as_broker;       /* or the broker, which may do everything */
    const void *in;
    struct arena *arena;
    int64_t timeout_ms;                /* 0: the channel's */
    size_t response_more, records_max; /* raise the limits of the response */
    struct response_buffer *buffer;    /* may be NULL; used on `net` */
    /* Optional hooks, run on `net`, for work that must not wait for `home` or slow it down. prepare() runs before the request is encoded
     * and may change the fields above; an error from it ends the call. inspect() runs when the result is known, and may change it. */
    enum err (*prepare)(struct node_call *call);
    void (*inspect)(struct node_call *call);
    void (*done)(struct node_call *call);
    /* the result */
    enum err err;
    void *out; /* NULL if no response came */
    int16_t version;
    /* private */
    struct channel *channel;
    struct msg msg;
    struct client_call client_call;
};

/* `format` builds the client id. A broker charges requests whose client id starts with "broker-" and a number to the memory reserved for
 * cluster traffic. */
struct channel *channel_new(const struct channel_options *options, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The usual channel to brokers: its home is `net`, and its timeout request.timeout.ms. `purpose` is a part of its client id. */
struct channel *channel_to_brokers(struct net_loop *net, const char *purpose);
void channel_send(struct channel *ch, struct node_call *call);
/* Closes the connection to a node, and so ends the calls on it. */
void channel_cancel(struct channel *ch, int32_t node);
/* See client_bytes_received(). Only if `home` is the loop of `net`. */
uint64_t channel_bytes_received(const struct channel *ch, int32_t node);
/* Ends all calls and frees the channel, which must not be used from now on. Returns `call` after the last `done`; `net` must run
 * until then. `ch` may be NULL. */
void channel_stop(struct channel *ch, struct msg *call);

/* Closes that loop's connections to a broker, in all channels. Call it on that loop when the broker is fenced or has restarted: a machine
 * that vanishes closes no connections, so calls to it would wait for their timeouts, even after it is back. */
void channels_disconnect_broker(struct serving_loop *loop, int32_t broker);

/* These are for inspect(), or for done() if `home` is the loop of `net`. Their results are lent for that callback.
 * The first two need a response that came from another node. */
const struct ApiVersionsResponse *node_call_versions(const struct node_call *call);
/* Closes the connection, so that the next call looks up the name again. For a call by address that has reached the wrong node. */
void node_call_disconnect(const struct node_call *call);
/* Returns the reason for E_TLS or for an error of SASL. */
const char *node_call_error_text(const struct node_call *call);
