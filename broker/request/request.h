/* One Kafka request, and the functions that the handler of an API uses to authorize the request and to
 * respond. A request's "frame" is its bytes as they arrived from the socket.
 *
 *     conn reads the frame ──► dispatch decodes it into `in`, prepares `out` ──► the handler of its API
 *          ▲                                                                       │ at once, or after
 *          └─────────── request_respond() ◄──── back on its own loop ◄── messages ─┘ messages to other loops
 *
 * Loop:   a request belongs to the event loop of its connection. The handler and all request_*() functions
 *         run on that loop. A handler that needs another loop calls that loop (base/call.h), with a message
 *         that is allocated from the request's arena. Until the other loop returns the call, it may read the
 *         request, and write to the memory that the handler has passed to it.
 * Memory: `in` points into the frame. The frame, `in`, and everything from `arena` are valid until the
 *         request ends.
 * Limit:  each request has a memory limit, called its allowance. All memory of a request must come from
 *         `arena`, or from another arena that counts against the same allowance, such as a shard's. So a
 *         handler needs no limits of its own. Once a request has exceeded its allowance, a scatter (the
 *         spreading of a request's items over several loops) skips the remaining items, coordinators and the
 *         controller write no records for the request, and request_respond() closes the connection. Two
 *         exceptions have limits of their own: batches that Produce compresses anew, and the lists of aborted
 *         transactions in a Fetch.
 * Order:  a connection's responses are sent in the order of its requests. Each request is ended by exactly
 *         one call of request_respond(), request_end_without_response() or request_abort().
 * Ends:   when a connection closes, its requests live on until their handlers end them, and the responses are
 *         dropped. A handler that waits for an event sets `on_close`, which is called once if the connection
 *         closes.
 * Always: a handler calls authorize() for each resource before it shows or changes anything of that
 *         resource. */
#pragma once
#include "base/containers/vector.h"
#include "base/fairness/account.h"
#include "base/io.h"
#include "broker/request/net_counts.h"
#include "broker/security/authorize.h"
#include "proto/wire.h"

struct conn;
struct net_loop;
struct config_listener;

struct request {
    struct net_loop *net; /* the event loop that runs the request, and that loop's state (node.h) */
    struct conn *conn;    /* NULL once the connection has closed */
    const struct handler *handler;
    /* The listener on which the request arrived. A Metadata response has the addresses of that listener. */
    const struct config_listener *listener;
    const struct principal *principal;
    const struct addr *peer;
    int16_t version;
    int32_t correlation;
    struct slice client_id; /* may be null */
    /* The user who is charged for the request in place of the logged-in user (metadata/payer.h); null if the
     * logged-in user is charged. */
    struct slice payer;
    struct slice frame;   /* the request's bytes, header included */
    int64_t connected_at; /* loop_now() when the connection arrived; 0 if the request has no connection */
    int64_t received_at;  /* loop_now() when the last byte arrived */
    struct stopwatch stopwatch;
    enum fetch_origin fetch_origin; /* set by the handler of Fetch */
    struct arena arena;
    const void *in; /* the decoded request; NULL for an ApiVersions request of an unknown version */
    void *out;      /* the response, filled with defaults */
    /* The response's ThrottleTimeMs. After the response, the connection isn't read for that long
     * (KIP-219). */
    int32_t throttle_ms;
    /* The throttle time for `payer`, the user on whose behalf a service has sent the request, if that user
     * has exceeded its produce quota. The response's ThrottleTimeMs is the larger of this time and
     * throttle_ms. Unlike throttle_ms, this time doesn't pause the connection: the service does the waiting
     * (metadata/payer.h). */
    int32_t payer_wait_ms;
    void (*on_close)(struct request *r); /* called if the connection closes while the handler waits */
    /* Called if the node stops while the handler waits. The handler must then stop waiting, and respond from
     * a later callback. */
    void (*on_shutdown)(struct request *r);
    void *state; /* free for the handler's own use */

    /* File ranges that are sent as `records` fields; see request_attach_range(). */
    VECTOR(struct part) ranges;

    struct list link; /* in the connection's list of requests */
    struct out sent;  /* the response that is being sent */
    bool ended;
    /* For a request that another broker has forwarded: the time until the request times out, according to
     * that broker; 0 if unknown. */
    int32_t time_left_ms;
    /* The offset in the metadata log that a node must have applied to show the change that this request has
     * made; 0 if there is nothing to wait for. */
    int64_t visible_from;
    bool not_controller; /* the response is NOT_CONTROLLER */
    bool abandoned; /* this node is stopping: close the connection, so that the client tries another broker */
};

/* The kinds of listener on which an API is served. Each API has a row in api/handlers.def, and ApiVersions
 * announces exactly those APIs. */
enum served_on {
    ON_BROKER = 1,
    ON_CONTROLLER = 2,
    ON_BOTH = 3,
    /* The controller listener serves the API even before this node has loaded the metadata. So r->net->image
     * may be NULL in the handler. */
    ON_EARLY = 4
};
/* Flags that say how the requests of an API are treated. */
enum handler_trait {
    FORWARDED = 1, /* any broker forwards a client's request to the active controller, in an Envelope */
    /* The request is handled even while the metadata disk is full, because the request frees space or keeps a
     * broker alive. */
    ON_FULL_DISK = 2,
    AUDITED =
        /* The API changes something, and so writes to the audit log. Its requests wait while their user has
         * too many audit lines that aren't written yet. */
    4
};
enum { OWN_API_FIRST = 0x7000 }; /* API keys from this number on are weir's own; Kafka lacks them */
struct handler {
    int16_t key;
    uint8_t on;     /* enum served_on */
    uint8_t traits; /* enum handler_trait */
    const struct proto_type *in;
    const struct proto_type *out;
    void (*run)(struct request *r);
};
/* Returns true if `version` is one of the stable versions in the API's schema. */
bool handler_serves_version(const struct handler *h, int version);

/* The handlers of SaslHandshake and SaslAuthenticate. They are in this folder (authenticate.c), because they
 * change the state of the connection. */
void sasl_handshake(struct request *r);
void sasl_authenticate(struct request *r);

void request_respond(struct request *r); /* ends the request, and sends r->out as the response */
/* Notes `why` as the error message for the error code `err`, and returns `err`. The message is used wherever
 * the response has that code and the handler has set no message (refusal.h). `why` must be a static text. If
 * several reasons are noted for one code, the first is used. */
enum err request_explain(const struct request *r, enum err err, const char *why);
/* Returns the value for an ErrorMessage field of a response, which is `why` unless `why` is NULL. Without
 * `why` the result is null, so that the encoder fills in a message (refusal.h). But an error that only weir
 * has gets its own text, because the Kafka error code that is sent for it says less: for example, it doesn't
 * tell a full disk from a failed disk. Any loop may call this function. */
struct slice refusal_message(enum err err, const char *why);
/* For the latency metrics: counts the request's time from now on as `phase` (stopwatch.h). A handler begins
 * in TIME_LOCAL. The code that spreads a request over several loops, or calls the controller, changes the
 * phase by itself. */
void request_enter_phase(struct request *r, enum request_phase phase);
/* request_release_frame() frees the request's received bytes early, and with them `in` and `client_id`. The
 * function is for a handler that may wait for minutes. This struct is the message that the function posts to
 * the request's event loop. Any loop may call the function, but must do so before posting the message that
 * ends the request. If at_once is false, the release may be delayed until the request's loop has other
 * work. */
struct frame_release {
    struct msg msg;
    struct request *request;
};
void request_release_frame(struct request *r, struct frame_release *m, bool at_once);
/* Returns true if the handler may keep the request waiting for an event, such as new records. Returns false
 * if the user's requests hold too much memory; the handler must then respond at once. */
bool request_may_wait(struct request *r);
/* Throttles a producer that writes to slow disks: its connection pauses for at least `ms`. Call it for each
 * Produce request before the response, with 0 if no disk asks for a pause. */
void request_throttle_for_disk(struct request *r, int32_t ms);
/* Stops reading the connection's further requests until request_resume_connection(). This is for a handler
 * that continues later, and that later requests must not overtake. A handler may pause the connection only in
 * its first call. On resuming, busy_ns counts against the client's request time quota. */
void request_pause_connection(struct request *r);
void request_resume_connection(struct request *r, int64_t busy_ns);
/* Calls `run` for a request that has paused its connection, and then resumes the connection. `run` may end
 * the request, or pause the connection again. r->conn must exist. */
void request_continue(struct request *r, void (*run)(struct request *r));
/* request_for_each() works through a long list of a request without blocking the loop. It calls visit() for
 * the indexes 0 to n - 1, and then done(). A handler may use it only before the handler has waited for
 * anything.
 * Loop:   after every ELEMENTS_PER_STEP calls there is a pause, in which the loop serves other connections. A
 *         request without a connection runs without such pauses.
 * Memory: r->net->image can change in a pause, so visit() must keep no pointer into the image. What visit()
 *         keeps must come from r->arena.
 * Order:  the connection's next request isn't read until done() has returned.
 * Ends:   if the connection closes or the request exceeds its memory limit, the request ends and done() isn't
 *         called. */
enum { ELEMENTS_PER_STEP = 512 };
typedef void (*element_fn)(struct request *r, int32_t index, void *state);
void request_for_each(struct request *r, int32_t n, void *state, element_fn visit, void (*done)(void *state));
/* Returns the name of the user who is charged for the request's memory, quotas and CPU time. That is the
 * logged-in user, unless the request names another payer (metadata/payer.h). */
static inline struct slice request_payer(const struct request *r)
{
    return r->payer.p ? r->payer : r->principal->name;
}
/* Returns the account that counts the memory held for request_payer() (base/fairness/account.h). A request of
 * the broker to itself gets the common account. The account is valid until the request ends, also on other
 * loops. */
struct account *request_account(const struct request *r);
/* Returns a hash that identifies the request's user for fair queueing. It is the hash of the name of the user
 * who is charged for the request, or of the client's IP address if the client has no login
 * (user_or_address()). */
uint64_t request_user_hash(const struct request *r);
/* Ends the request and sends nothing, as for a Produce request with acks=0. */
void request_end_without_response(struct request *r);
void request_abort(struct request *r); /* closes the connection, as Kafka does after an error with acks=0 */

/* request_run_embedded() runs the request `frame`, which a broker has forwarded inside the Envelope request
 * `outer`. This struct describes the client that has sent the inner request. The inner request has no
 * connection.
 *
 * `done` gets the whole inner response, header and body, which is valid only during that call. `outer` and
 * the fields of `origin` must stay valid until then. `done` isn't called if the function returns an error:
 * E_INVALID_REQUEST (the API isn't served there), E_UNSUPPORTED_VERSION, E_THROTTLING_QUOTA_EXCEEDED
 * (audit_backlog.h), or a decoding error. */
struct request_origin {
    int32_t time_left_ms;
    const struct principal *principal;
    const struct addr *peer;
    const struct handler *(*serves)(int16_t api_key); /* returns NULL if the API isn't served */
};
typedef void (*request_embedded_done)(struct request *outer, const struct request *inner, enum err err,
                                      struct slice response);
enum err request_run_embedded(struct request *outer, struct slice frame, const struct request_origin *origin,
                              request_embedded_done done);
/* True if another broker has forwarded the request for a client, in an Envelope. */
bool request_is_embedded(const struct request *r);

/* Runs a request that this node sends to itself. `call` is a field of a struct local_request
 * (net/client/local_request.h), whose `server` is the struct net_loop of the current event loop. The request
 * has no connection, and its listener has no name. The request's memory counts in the budget for requests
 * between nodes (budget.h). */
void request_run_local(struct msg *call);

/* The name and version of the client's library, from the first ApiVersions request of the connection. Long
 * texts are truncated. Both are "unknown" until that request has arrived. */
struct client_software {
    char name[64], version[64];
};
void request_set_software(struct request *r, struct slice name, struct slice version);
struct client_software request_software(const struct request *r);

/* Ties a connection to an object, such as a broker or a peer, that must learn when the connection closes. A
 * connection can be bound only once. `cut` runs on the request's loop when the connection has closed. After
 * that, the owner may free the binding. */
struct conn_binding {
    void (*cut)(struct conn_binding *binding);
    struct conn *conn; /* set by request_bind_connection() */
};
/* Ties the request's connection to `binding`, so that binding->cut runs when the connection has closed.
 * r->conn must exist, and must have no binding yet. */
void request_bind_connection(struct request *r, struct conn_binding *binding);
/* Closes the connection that is tied to `binding`. The binding's callback `cut`, which reports the close,
 * runs later, not inside this call. */
void conn_binding_close(struct conn_binding *binding);
bool request_is_bound(const struct request *r);
/* Returns the object that request_bind_connection() has tied to the request's connection, if that object's
 * `cut` callback is the function `kind`. Otherwise returns NULL. */
struct conn_binding *request_binding(const struct request *r, void (*kind)(struct conn_binding *binding));

/* Arranges that `part`, a range of a file, is sent as the value of a `records` field of the response. Store
 * the returned slice in that field. The request takes over the reference to the file. For several ranges in
 * one field, attach each range, and add up the lengths. */
struct slice request_attach_range(struct request *r, const struct part *part);

/* Returns true if the client may do `op` to the resource. Every handler calls this for each resource before
 * showing or changing the resource. Each denial is written to the audit log (audit.c), and so is each
 * permission to create, delete or alter. After a denial, the error message in the response names the denied
 * operation (refusal.h). */
bool authorize(const struct request *r, enum acl_operation op, enum acl_resource type, struct slice name);
/* Like authorize(), for creating or deleting a topic: an ACL for either the topic or the whole cluster is
 * enough. */
bool authorize_topic_or_cluster(const struct request *r, enum acl_operation op, struct slice topic);
/* Returns false if the request's user has too many lines waiting to be written to the audit log, so that
 * authorize() would refuse any change. Always returns true for an API with the trait AUDITED, whose requests
 * wait for the audit log instead. */
bool request_may_change(const struct request *r);
/* Like authorize(), but writes nothing to the audit log. Use it where a denial only leaves something out of
 * the response, or where another permission would also be enough. */
bool may(const struct request *r, enum acl_operation op, enum acl_resource type, struct slice name);
/* Counts `amount` against the client's quota `name`. If the quota is exceeded, this sets r->throttle_ms, and
 * the client must wait. */
void request_use_quota(struct request *r, const char *name, int64_t amount);
/* Marks the request as one between brokers, to which client quotas don't apply: its time isn't counted, and
 * it isn't throttled. The handler calls this once the request is authorized. */
void request_exempt_from_quota(struct request *r);
/* Returns true if the client may do `op` to at least one resource of the type. */
bool may_some(const struct request *r, enum acl_operation op, enum acl_resource type);
