/* The Kafka client that weir's brokers and command-line tools use. It sends a request to the right node,
 * connects and logs in if necessary, negotiates the API version, and pipelines requests. A "call" (struct
 * client_call) is one request together with its response.
 *
 * Loop:   a client belongs to one NET or SERVING loop. All its functions and callbacks run on that loop.
 * Memory: a call, its request `in` and its `arena` must stay valid until `done`. The decoded response, and
 *         the raw bytes (the "frame") into which it points, are allocated from `arena`, which must have no
 *         limit.
 * Order:  calls to one node are sent in the order of client_send(). `done` runs once for each call, and never
 *         inside client_send().
 *
 * The size of a response is limited to the sum of RESPONSE_USUAL_MAX, 16 times the request's size (which
 * allows a result for each element of the request), and the `response_more` of the call and of the client.
 * This limit applies to the frame, and separately to the decoded structs. The frame may be larger by the
 * call's `records_max`.
 *
 * Names: when a node calls another node, DNS may still return an old address, which now belongs to a
 * different node. So before the login, the other end must confirm its node id and cluster id, if it supports
 * version 5 of ApiVersions. Otherwise the call fails with E_BROKER_NOT_AVAILABLE. If connecting by the host
 * name fails, or gets no response for a moment, the client tries the address from which the node was last
 * seen (seen_addresses.h). At that address, TLS still checks the host name, and the confirmation is
 * mandatory. That address is only a guess, so if it fails too, the calls get the error of the host name.
 *
 * call->err is E_OK if a response has arrived, whatever error codes the response contains. Otherwise
 * call->err is:
 * - E_REFUSED, E_RESET, E_EOF or E_TIMEOUT.
 * - E_TLS or an error of SASL. client_error_text() has the reason.
 * - E_NOENT: there is no such host.
 * - E_UNSUPPORTED_VERSION: there is no common API version, or none that can express the request.
 * - E_UNKNOWN_TOPIC_OR_PARTITION or E_BROKER_NOT_AVAILABLE: the call's target doesn't exist.
 * - E_CANCELED: client_close() was called.
 * - E_MESSAGE_TOO_LARGE: the response exceeds its limit. The response is dropped, and the connection stays
 *   open. */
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
    struct loop *net; /* the event loop on which the client runs */
    /* The queue in the thread pool for this loop's DNS lookups, TLS handshakes and logins. */
    struct pool_queue *dialing;
    /* The bootstrap servers: a comma-separated list of host:port, or [address]:port for IPv6. The first
     * server that responds is used. NULL if the caller supplies the addresses of all nodes with
     * client_set_address(). */
    const char *bootstrap;
    const char *client_id;
    const char *software_version; /* the version that ApiVersions reports, beside the software name "weir" */
    /* The timeout of each call that has no timeout of its own. It includes the time for setting up the
     * connection. */
    int64_t timeout_ns;
    /* Like Kafka's socket.connection.setup.timeout.ms and its maximum. `setup_ns` is how long one address may
     * take to accept a connection before the next address is tried. That time doubles with each address that
     * doesn't respond, up to `setup_max_ns`. With 0, the client waits until the calls time out. */
    int64_t setup_ns, setup_max_ns;
    /* Extra bytes that the response of any call may have beyond the usual size limit, once the connection is
     * ready. */
    size_t response_more;
    /* The TLS and SASL configuration, or NULL for plain text. The client takes its own reference. */
    struct client_security *security;
    /* An optional callback, which runs when a connection has become ready for calls. `has` lists the node's
     * API versions, and is valid only during the callback. `node` is -1 for a connection to a bootstrap
     * server. The callback must not call the client. */
    void (*ready)(void *arg, int32_t node, const struct ApiVersionsResponse *has);
    void *ready_arg;
    /* An optional callback, which runs when a connection that was ready has closed, and all calls on that
     * connection have ended. */
    void (*ended)(void *arg, int32_t node);
    void *ended_arg;
    /* Set this if the client is part of a broker. Calls to the broker's own node id then use no socket. */
    struct local_server local;
    /* A broker or controller sets `cluster_id`, so that the client can verify which node it has reached. It
     * sets `seen`, so that the client can try a node's last seen IP address if DNS is out of date (see
     * "Names" at the top of this file). Both must outlive the client. In a command-line tool, both are
     * NULL. */
    const char *cluster_id;
    const struct seen_addresses *seen;
};

enum client_target { CLIENT_ANY, CLIENT_NODE, CLIENT_ADDRESS, CLIENT_LEADER };

struct client_route {
    enum client_target target;
    int32_t node;
    struct slice topic, host; /* the bytes of both must stay valid until the call ends */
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

/* A buffer for the raw bytes of responses, which the caller supplies in order to reuse the memory and to
 * limit it. */
struct response_buffer {
    struct bytes bytes; /* the client enlarges this buffer as needed */
    /* Runs when a response of `size` bytes begins to arrive, and returns true to accept the response now. If
     * it returns false, the connection reads only the response's first RESPONSE_SMALL_MAX bytes, and then
     * pauses until response_buffer_resume(). So it may return false only for a larger response. The call's
     * timeout keeps running during the pause. */
    bool (*reserve)(struct response_buffer *b, size_t size);
    struct peer *paused; /* private to the client */
};
/* Resumes reading a response for which reserve() has returned false. No callback runs inside this
 * function. */
void response_buffer_resume(struct response_buffer *b);

struct client_call {
    /* client_call_init() fills in the fields from here to `arena`. The caller may narrow the range of
     * versions afterwards. */
    const struct proto_api *api;
    /* The client uses the highest version in this range that the node supports. */
    int16_t version_min, version_max;
    /* If true, the request is sent only to a weir node. If the node runs Apache Kafka, the call fails with
     * E_UNSUPPORTED_VERSION. */
    bool only_to_weir;
    /* For a broker's call to itself: the user with whose permissions the request is handled. */
    struct slice as_user;
    /* For a broker's call to itself: true to handle the request as the broker, which may do everything,
     * instead of as `as_user`. */
    bool as_broker;
    struct client_route route;
    const void *in;
    struct arena *arena;
    int64_t timeout_ns; /* 0 to use the client's default timeout */
    /* Only silence ends a patient call: its timeout begins again when the connection opens, and whenever
     * bytes arrive on the connection. A timeout closes the connection, so on a slow link each retry would
     * otherwise fail at the same point. A call with records_max is always patient. */
    bool is_patient;
    size_t response_more, records_max;
    /* An optional buffer that receives the response's raw bytes in place of the arena. A broker's call to
     * itself doesn't use this buffer. */
    struct response_buffer *buffer;
    void (*done)(struct client_call *call);
    void *arg;
    /* The following fields have the result when `done` runs. */
    enum err err;
    /* The details if `err` is a failure of the connection, and NULL otherwise. The pointer is valid only
     * inside `done`. */
    const struct connect_error *connect_error;
    void *out;
    int16_t version;
    /* The remaining fields are private to the client. */
    struct client *client;
    struct peer *peer;        /* the connection to the call's target; NULL until the target is known */
    struct local_call *local; /* the broker's request to itself, while the stage is CALL_LOCAL */
    struct list link;         /* the node in one of the lists of the client or of the connection */
    struct list all;          /* the node in the list client.all */
    int64_t deadline;
    int32_t correlation;
    /* The sequence number of the Metadata request from which the client will learn the call's target. */
    int metadata_request;
    enum client_stage stage;
    bool has_metadata; /* true once the Metadata request that the call waits for has its response */
    bool sending;      /* true while the socket still uses the request's bytes */
    struct bytes frame;
    struct part part;
    struct out sent;
};

/* Creates a client. Returns E_INVALID_REQUEST if the list of bootstrap servers is malformed. */
enum err client_new(const struct client_options *options, struct client **out);
/* Ends all pending calls with E_CANCELED, frees the client, and calls closed(arg) when that has finished. */
void client_close(struct client *c, void (*closed)(void *arg), void *arg);

void client_call_init(struct client_call *call, int16_t api_key, struct client_route route, const void *in,
                      struct arena *arena);
void client_send(struct client *c, struct client_call *call);
/* Like client_send(), but for a request about many groups, topics or partitions. Splits the request into
 * several smaller requests that stay within the node's limits, and sends them one after the other. call->out
 * gets the combined results. The timeout applies to each of the smaller requests, and the first error ends
 * the call. One topic's entry is never split. So put at most CLIENT_PORTION partitions into an entry, and
 * repeat the topic for further partitions. */
void client_send_portions(struct client *c, struct client_call *call);
/* Decodes a response, given without its length prefix, into `out`. Uses at most `max` bytes of the arena, and
 * returns E_MESSAGE_TOO_LARGE if that isn't enough. The other errors are those of proto_decode(). After an
 * error, `out` has its default values. */
enum err client_decode(const struct proto_api *api, int version, struct slice frame, size_t max,
                       struct arena *a, void *out);
/* Sets the address at which later calls connect to the node. An existing connection to the node stays in use
 * until it closes. A negative node id is ignored, and calls to such an id fail with
 * E_BROKER_NOT_AVAILABLE. */
void client_set_address(struct client *c, int32_t node, struct slice host, uint16_t port);
/* Closes the connection to the node. The pending calls on that connection end with E_CANCELED. */
void client_disconnect(struct client *c, int32_t node);
/* Closes the connection on which the call's response has arrived. Call this only inside the call's `done`,
 * and only if there was a response. */
void client_call_disconnect(const struct client_call *call);
void client_disconnect_all(struct client *c);
/* Returns true if the client can call the node without being given its address: a connection to the node is
 * open or being opened, or the node is this broker itself. */
bool client_has_connection(struct client *c, int32_t node);
/* Returns true while a DNS lookup is running. A lookup can't be interrupted, so client_close() would have to
 * wait for it. */
bool client_is_resolving(struct client *c);
/* Returns the bytes of all responses that have arrived from the node, not counting the connection setup. This
 * shows whether a long response makes progress. */
uint64_t client_bytes_received(struct client *c, int32_t node);
/* Parses host:port, or [address]:port for IPv6. *host points into `text`. */
bool client_parse_address(struct slice text, struct slice *host, uint16_t *port);
/* Returns the API versions that the responding node supports. Call this only inside the call's `done`, and
 * only if a response has arrived over a connection. The result is valid only during that callback. */
const struct ApiVersionsResponse *client_call_versions(const struct client_call *call);
/* Discards the cached partition leaders, so that the next calls request Metadata again. Call this after
 * errors such as NOT_LEADER_OR_FOLLOWER. */
void client_forget_leaders(struct client *c);

/* Returns the list of bootstrap servers, for use in messages. */
const char *client_bootstrap(const struct client *c);
/* Returns the reason why the last connection failed, for an error message. Call this after a call has failed
 * with E_TLS or an error of SASL. */
const char *client_error_text(const struct client *c);
