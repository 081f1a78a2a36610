/* Sends requests to other nodes. A call is one request with its response. A channel has one connection to
 * each node that it calls: the channel finds the address, connects, logs in, and chooses the API version.
 * Responses leave a connection in order, so calls that must not wait behind each other need separate
 * channels.
 *
 *     s->channel = channel_new(&options, "broker-%d-example", node->id);
 *     job->call = (struct node_call){.to = to_node(leader), .api_key = API_…, .in = in,
 *                                    .arena = &job->arena, .done = job_done};
 *     channel_send(s->channel, &job->call);
 *
 * A channel sends a call once. A caller that tries again waits first, as net/backoff.h says.
 * controller_channel.h does such retries for calls to the active controller, whichever node that is.
 *
 * Loop:   call all functions but channel_new() on the loop channel_options.home. The callback `done` runs
 *         there too. The connections live on the loop channel_options.net. If these are the same loop, a call
 *         stays on one thread.
 * Memory: a call, and all that it points to, must stay valid until `done`. The response is in the call's
 *         arena, which must have no limit. client.h has the limits on the size of a response.
 * Order:  calls to one node leave in the order given. `done` runs once for each call, and never inside a
 *         function of this header.
 * Self:   a call to this node itself, as a broker, uses no socket and has no login. So a call that may go to
 *         this node must set either `as_user` or `as_broker`. Otherwise the call fails with
 *         E_CLUSTER_AUTHORIZATION_FAILED, even without ACLs.
 * Errors: `err` is E_OK if a response came, whatever the response says. E_BROKER_NOT_AVAILABLE means that the
 *         node's address is unknown, or that another node has that address. E_INVALID_REQUEST means that the
 *         given address is malformed. E_CANCELED comes from channel_cancel(), channel_stop() or
 *         channels_disconnect_broker(). client.h has the other errors. */
#pragma once
#include "broker/peer/dial.h"
#include "proto/schema/ApiVersions.h"

struct channel;

struct channel_options {
    struct loop *home;
    struct net_loop *net;
    /* Whether the channel connects to brokers or to controllers. That selects the listener, and with it the
     * certificates and the login. */
    enum dial_to to;
    int64_t timeout_ms; /* the timeout for calls that set none; it includes the connection setup */
    bool transient;     /* if true, the connections close whenever no call is in progress */
    /* Optional callbacks, which run on the loop `net`. ready() is called when a connection becomes ready for
     * calls. ended() is called when a connection that was ready has closed, and its calls have ended. */
    void (*ready)(void *arg, int32_t node, const struct ApiVersionsResponse *has);
    void *ready_arg;
    void (*ended)(void *arg, int32_t node);
    void *ended_arg;
};

/* The node that a call goes to. */
struct target {
    int32_t node; /* the node's id; negative for whichever node listens at `address` */
    /* host:port or [v6]:port; if NULL, the address comes from the settings or the metadata. */
    const char *address;
};

static inline struct target to_node(int32_t id)
{
    return (struct target){.node = id};
}

static inline struct target to_address(const char *address)
{
    return (struct target){.node = -1, .address = address};
}

/* Returns a target that uses the channel's connection to the node `id` if there is one, and otherwise
 * connects to `address`. */
static inline struct target to_node_at(int32_t id, const char *address)
{
    return (struct target){.node = id, .address = address};
}

struct node_call {
    /* The caller fills in the fields from here to `done`. */
    struct target to;
    int16_t api_key;
    /* The lowest acceptable API version. The call uses the highest version that both nodes support. */
    int16_t version_min;
    /* If true, a node that runs Kafka doesn't get the request, and the call fails with
     * E_UNSUPPORTED_VERSION. */
    bool only_to_weir;
    struct slice as_user; /* if the call goes to this node itself, it is authorized as this user */
    /* If true, a call to this node itself is authorized as the broker, which may do everything. */
    bool as_broker;
    const void *in;
    struct arena *arena;
    int64_t timeout_ms; /* 0 for the channel's timeout */
    /* If true, only silence counts towards the timeout (client_call.is_patient). Set this for a call that is
     * repeated until it succeeds, and whose timeout is only some seconds. */
    bool is_patient;
    /* Bytes by which the response may exceed the usual size limit (net/client/client.h). */
    size_t response_more, records_max;
    /* An optional buffer that receives the response's raw bytes in place of the arena. The buffer is used on
     * the event loop that has the connection (channel_options.net). */
    struct response_buffer *buffer;
    /* Optional hooks, which run on the connection's loop (`net`), for work that must not wait for the
     * caller's loop (`home`) or slow it down. prepare() runs before the request is encoded, and may change
     * the fields above; an error from prepare() ends the call. inspect() runs when the result is known, and
     * may change the result. */
    enum err (*prepare)(struct node_call *call);
    void (*inspect)(struct node_call *call);
    void (*done)(struct node_call *call);
    /* The fields from here to `version` have the result when `done` runs. */
    enum err err;
    void *out; /* The decoded response, or NULL if no response came. */
    int16_t version;
    /* private */
    struct channel *channel;
    struct msg msg;
    struct client_call client_call;
};

/* Creates a channel. `format` and its arguments make the client id. If a client id starts with "broker-" and
 * a number, the receiving broker charges the requests to the memory that is reserved for traffic between
 * nodes. */
struct channel *channel_new(const struct channel_options *options, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Creates the usual channel for requests to other brokers. The channel is used on the event loop `net`, which
 * also has the channel's connections. The timeout is request.timeout.ms. `purpose` becomes a part of the
 * client id. */
struct channel *channel_to_brokers(struct net_loop *net, const char *purpose);
void channel_send(struct channel *ch, struct node_call *call);
/* Closes the channel's connection to a node, and so ends the calls on that connection. */
void channel_cancel(struct channel *ch, int32_t node);
/* Returns the bytes of all responses from that node so far, which shows whether a long response makes
 * progress. Call this only if the channel is used on the same event loop that has its connections
 * (channel_options.home and .net). */
uint64_t channel_bytes_received(const struct channel *ch, int32_t node);
/* Ends all pending requests and frees the channel, which must not be used from now on. Completes the
 * asynchronous call `call` after the last request's `done` has run. The event loop that has the connections
 * must run until then. `ch` may be NULL. */
void channel_stop(struct channel *ch, struct msg *call);

/* Closes all connections that this event loop has to a broker, in all channels. Call it on that loop when the
 * broker is fenced or has restarted. A machine that vanishes closes no connections, so calls to that broker
 * would otherwise wait for their timeouts, even after the broker is back. */
void channels_disconnect_broker(struct serving_loop *loop, int32_t broker);

/* Returns true if TLS or the login has failed on a connection to another node in the last seconds. The log has
 * the reason. `now` is from loop_now() of any loop. */
bool channels_are_untrusted(const struct node *node, int64_t now);

/* Returns the API versions of the node that has responded to the call.
 *
 * This function, node_call_disconnect() and node_call_error_text() may be called in a call's inspect(). They
 * may also be called in the call's done(), if the channel's `home` and `net` are the same event loop. Their
 * results are valid only during that callback. This function and node_call_disconnect() need a response that
 * came from another node. */
const struct ApiVersionsResponse *node_call_versions(const struct node_call *call);
/* Closes the call's connection, so that the next call looks up the host name again. Use it if a call by
 * address has reached the wrong node. */
void node_call_disconnect(const struct node_call *call);
/* Returns the reason, as a text, why the call has failed with E_TLS or with an error of SASL. */
const char *node_call_error_text(const struct node_call *call);
