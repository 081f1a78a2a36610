/* The client of brokers and tools: sends generated request structs to the right node, negotiates versions and
 * pipelines.
 *
 * Loop:   a NET or SERVING loop; every call and callback runs there.
 * Memory: a call is lent, with `in` and `arena`, until `done`. The response and the frame that it points into
 *         come from `arena`, which must have no limit.
 * Limits: a response may take RESPONSE_USUAL_MAX, plus 16 times the size of its request (for a result of each element), plus
 *         `response_more` of the call and of the client. That holds for its frame, and again for what is decoded from it.
 *         The frame may also have the call's `records_max`.
 * Order:  calls to one node leave in the order given. `done` runs once for each, never inside client_send().
 * Names:  between nodes, a host name may lead to an address that its node has left. So the other end must confirm its node id and
 *         cluster id before the login, if it has version 5 of ApiVersions; else E_BROKER_NOT_AVAILABLE. If the name fails, or is silent
 *         for a moment, the address at which the node was last seen is tried. TLS checks the name there too, the confirmation is
 *         required, and a failure there proves nothing: calls get the name's error.
 * Errors: call->err is E_OK if a response came, whatever it says. Else E_REFUSED, E_RESET, E_EOF or E_TIMEOUT;
 *         E_TLS, or an error of SASL (client_error_text() has the reason); E_NOENT (no such host); E_UNSUPPORTED_VERSION (no
 *         common version, or none that can express the request); E_UNKNOWN_TOPIC_OR_PARTITION or
 *         E_BROKER_NOT_AVAILABLE (no such target); E_CANCELED (client_close()); E_MESSAGE_TOO_LARGE (the
 *         response exceeds its limit; it is dropped, and the connection goes on). */
#pragma once
#include "base/io.h"
#include "net/client/connect_error.h"
#include "net/client/local_request.h"
#include "net/host_lookup.h"
#include "proto/wire.h"

struct ApiVersionsResponse;
struct client;
struct client_security;
struct local_call;
struct peer;
struct seen_addresses;

enum { RESPONSE_SMALL_MAX = 16 * 1024, RESPONSE_USUAL_MAX = 256 * 1024, CLIENT_PORTION = 5000 };

struct client_options {
    struct io *io;
    struct loop *net;           /* of the client */
    struct pool_queue *dialing; /* that loop's queue for lookups, TLS handshakes and logins */
    /* host:port, separated by commas; [v6]:port. The first that responds is used. NULL: client_set_address() gives all addresses */
    const char *bootstrap;
    const char *client_id;
    const char *software_version; /* sent in ApiVersions with the name weir */
    int64_t timeout_ns;           /* of a call without its own timeout, including the connection setup */
    /* socket.connection.setup.timeout.ms: how long one address may take to accept before the next is tried.
     * It doubles with each silent address, up to the second value. 0: as long as the calls wait. */
    int64_t setup_ns, setup_max_ns;
    size_t response_more;             /* for all calls, once the connection is ready */
    struct client_security *security; /* NULL: plain text. The client takes a reference of its own */
    /* A connection is ready. Gives the node's API versions, lent for the callback, which must not call the
     * client. The node id is -1 for the bootstrap connection. May be NULL. */
    void (*ready)(void *arg, int32_t node, const struct ApiVersionsResponse *has);
    void *ready_arg;
    /* A connection that was ready has ended, and so have its calls. May be NULL. */
    void (*ended)(void *arg, int32_t node);
    void *ended_arg;
    struct local_server local; /* in a broker: calls to its own node id take no socket */
    /* In a node, for "Names" above; both are lent. Otherwise NULL. */
    const char *cluster_id;
    const struct seen_addresses *seen;
};

enum client_target { CLIENT_ANY, CLIENT_NODE, CLIENT_ADDRESS, CLIENT_LEADER };

struct client_route {
    enum client_target target;
    int32_t node;
    struct slice topic, host; /* lent until the call ends */
    int32_t partition;
    uint16_t port;
};

static inline struct client_route client_any(void)
{
    return (struct client_route){.target = CLIENT_ANY};
}
static inline struct client_route client_node(int32_t id)
{
    return (struct client_route){.target = CLIENT_NODE, .node = id};
}
static inline struct client_route client_address(struct slice host, uint16_t port)
{
    return (struct client_route){.target = CLIENT_ADDRESS, .host = host, .port = port};
}
static inline struct client_route client_leader(struct slice topic, int32_t partition)
{
    return (struct client_route){.target = CLIENT_LEADER, .topic = topic, .partition = partition};
}

enum client_stage {
    CALL_FRESH,
    CALL_UNROUTED,
    CALL_BOOTSTRAP,
    CALL_WAITING,
    CALL_SENT,
    CALL_LOCAL,
    CALL_FINISHED
};

/* Memory for the frames of responses, which the caller reuses and limits. */
struct response_buffer {
    struct bytes bytes; /* the client makes it as large as needed */
    /* A frame of that size begins. False: the connection reads only its first RESPONSE_SMALL_MAX bytes, until response_buffer_resume().
     * So only larger frames may be refused. The call's timeout goes on. */
    bool (*reserve)(struct response_buffer *b, size_t size);
    struct peer *paused; /* private */
};
void response_buffer_resume(struct response_buffer *b); /* runs no callback */

struct client_call {
    /* filled by client_call_init(); the caller may narrow the versions afterwards */
    const struct proto_api *api;
    int16_t version_min, version_max; /* the highest of these versions that the node supports is used */
    bool only_to_weir;                /* Kafka doesn't get the request: E_UNSUPPORTED_VERSION */
    struct slice as_user;             /* the principal of a call to this node itself: that user, */
    bool as_broker;                   /* or the broker, which may do everything */
    struct client_route route;
    const void *in;
    struct arena *arena;
    int64_t timeout_ns; /* 0: the client's */
    size_t response_more, records_max;
    /* Takes the response's frame instead of the arena. May be NULL. A call to this node itself doesn't use it. */
    struct response_buffer *buffer;
    void (*done)(struct client_call *call);
    void *arg;
    /* the response */
    enum err err;
    /* If `err` is that of a connection, this says more; else NULL. It is valid only inside `done`. */
    const struct connect_error *connect_error;
    void *out;
    int16_t version;
    /* private */
    struct client *client;
    struct peer *peer;        /* NULL until it has been routed */
    struct local_call *local; /* while it is CALL_LOCAL */
    struct list link;         /* in a list of the client or of its connection */
    struct list all;          /* in client.all */
    int64_t deadline;
    int32_t correlation;
    int metadata_request; /* number of the Metadata request that will name the target */
    enum client_stage stage;
    bool has_metadata; /* that request has its response */
    bool sending;      /* the socket still uses the request's bytes */
    struct bytes frame;
    struct part part;
    struct out sent;
};

/* E_INVALID_REQUEST: the bootstrap list is malformed. */
enum err client_new(const struct client_options *options, struct client **out);
/* Ends all calls and frees the client. */
void client_close(struct client *c, void (*closed)(void *arg), void *arg);

void client_call_init(struct client_call *call, int16_t api_key, struct client_route route, const void *in,
                      struct arena *arena);
void client_send(struct client *c, struct client_call *call);
/* Like client_send(), but splits a request about many groups, topics or partitions into portions that stay within the node's request
 * limits, and sends them one after the other. `out` gets the results of all portions. The timeout applies to each, and the first error
 * ends the call. A topic's entry is never split: give it at most CLIENT_PORTION partitions, and repeat the topic for the rest. */
void client_send_portions(struct client *c, struct client_call *call);
/* Decodes a response (without its length) into `out`, in at most `max` bytes of the arena. After an error `out` has its defaults.
 * E_MESSAGE_TOO_LARGE, or the errors of proto_decode(). */
enum err client_decode(const struct proto_api *api, int version, struct slice frame, size_t max,
                       struct arena *a, void *out);
/* Sets the address of a node for later calls. An existing connection is used until it ends. A negative id is
 * ignored: calls to it end with E_BROKER_NOT_AVAILABLE. */
void client_set_address(struct client *c, int32_t node, struct slice host, uint16_t port);
/* Closes the connection to a node; its calls end with E_CANCELED. */
void client_disconnect(struct client *c, int32_t node);
/* In `done`, after a response: closes the connection on which it came. */
void client_call_disconnect(const struct client_call *call);
void client_disconnect_all(struct client *c);
/* True if a call to that node needs no address: a connection is open or being opened, or it is this node. */
bool client_has_connection(struct client *c, int32_t node);
/* True while a host name is being looked up. That can't be interrupted, so client_close() waits for it. */
bool client_is_resolving(struct client *c);
/* The bytes of all responses from that node, without those of the connection setup. Shows whether a long response makes progress. */
uint64_t client_bytes_received(struct client *c, int32_t node);
/* Parses host:port or [v6]:port. `host` points into the text. */
bool client_parse_address(struct slice text, struct slice *host, uint16_t *port);
/* Returns the API versions that the node supports. Call it only in `done`, after a response on a connection; the result is lent for that
 * callback. */
const struct ApiVersionsResponse *client_call_versions(const struct client_call *call);
/* Forgets the leaders, after NOT_LEADER_OR_FOLLOWER and the like. The next calls request Metadata again. */
void client_forget_leaders(struct client *c);

const char *client_bootstrap(const struct client *c); /* for messages */
/* After E_TLS or an error of SASL: the reason why the last connection failed, for an error message. */
const char *client_error_text(const struct client *c);
