/* The structs of connections and listeners, and the functions that the files of broker/request share. No
 * other folder includes this header. */
#pragma once
#include "base/check.h"
#include "base/containers/map.h"
#include "base/trace.h"
#include "broker/request/audit_backlog.h"
#include "broker/request/budget.h"
#include "broker/request/caller.h"
#include "broker/request/change_events.h"
#include "broker/request/held_files.h"
#include "broker/request/listener_security.h"
#include "broker/request/load_meter.h"
#include "broker/request/long_response.h"
#include "broker/request/net.h"
#include "broker/request/net_counts.h"
#include "broker/request/pending_conns.h"
#include "broker/request/refusal.h"
#include "broker/security/authentication.h"
#include "net/client/local_request.h"
#include "net/stream.h"
#include <stdatomic.h>

enum {
    CONN_REQUESTS_MAX = 64,      /* requests in progress on one connection */
    CONN_UNSENT_MAX = 64 * 1024, /* bytes of encoded responses after which a connection isn't read any more */
    /* Size of a loop's buffer for the first read of a request; the rest of a larger request is read into its
     * own buffer. */
    SCRATCH_BYTES = 16 * 1024,
    POOL_MAX = 256,         /* how many finished requests a loop keeps for reuse */
    POOL_UNUSED_MS = 10000, /* a kept request or frame buffer is freed if it isn't reused for this long */
    POOL_BYTES_MAX = 4096,  /* the largest frame and response buffers that a kept request retains */
    /* How many buffers of large frames a loop keeps for reuse while it has connections. */
    KEPT_MAX = 32,
    KEPT_BYTES_MAX = 12 << 20, /* the limit on the total size of a loop's kept frame buffers */
    LONG_KEPT_BYTES = 4 << 20, /* the largest long response that is cached for identical requests */
    MEMORY_RETRY_NS = 2000000, /* how often a loop retries requests and responses that wait for memory */
    SLOW_CHECK_NS = NS_PER_S,  /* how often slow connections are looked for */
    /* While other requests wait for memory, a connection must transfer this many bytes of its request or
     * response in each period of SLOW_NS, or the connection is closed. */
    SLOW_BYTES = 128 * 1024,
    SLOW_NS = 2 * NS_PER_S, /* a connection that transfers less than SLOW_BYTES in this time is closed */
    /* A connection's oldest request may wait, as a Fetch does, and so hold back the responses to later
     * requests. If those later requests hold more than this many bytes for SLOW_NS, while other requests wait
     * for memory, the connection is closed. */
    BLOCKED_BYTES = 32 * 1024,
    /* How many disk reads a loop runs at a time for TLS connections, to get records that left the page cache
     * before they were encrypted. */
    TLS_FILE_READS = 4,
    /* Until the client has logged in, a request's buffer starts with at most this size, and doubles whenever
     * the buffer is full. */
    LOGIN_FRAME_FIRST = 512,
    /* How many connections beyond a listener's limit each loop keeps, to see whether they come from nodes
     * (nodes.c). */
    TRIAL_SLOTS = 16,
    FRAME_MIN = 10, /* bytes of the shortest header: key, version, correlation id, client id */
    PARTS_INLINE = 4,
};

/* The limits on the number of array elements in one request, from a client and from another node. A handler's
 * work is linear in that number, so these limits bound how long a handler keeps its loop busy. The limit for
 * nodes is higher, because a follower's Fetch names all partitions that the follower shares with the
 * leader. */
enum { CLIENT_ELEMENTS_MAX = 50000, CLUSTER_ELEMENTS_MAX = 200000 };

struct net_request;

/* ---- Admission: when a request starts, and how its memory is counted (admission.c) ---- */

/* Counts the connection for its user, once the user is known. Returns false if that user has too many
 * connections; the caller must then close this connection. */
bool admission_admit_user(struct conn *c);
/* Reserves memory for the connection's next request, and starts to read that request. Call it when the
 * request's length prefix has arrived in c->head. Returns false if the connection has to wait for memory, or
 * is closed because the request is too large. */
bool admission_admit_frame(struct conn *c);
/* Tries again to reserve memory for each connection whose next request waits for memory. This is the callback
 * of the timer net.retry. */
void admission_retry(struct timer *timer);
/* Sets c->has_broker_client_id if `client_id` has the form that brokers use, such as "broker-1", and clears
 * the field otherwise. Call it for each request. */
void admission_note_client_id(struct conn *c, struct slice client_id);
bool budget_slot_is_cluster(const struct net *net, const struct budget_slot *a);
/* Sets r->payer if the request's client id names another user who shall be charged for the request, and the
 * logged-in user has the permission for that (metadata/payer.h). Call it once the request has its principal,
 * address and client id. */
void request_find_payer(struct request *r);
/* Counts the memory of `q`, a request inside the Envelope `outer`, for the client that sent `q`. From now on,
 * the Envelope's own memory counts for that client too. */
void request_start_charging_embedded(struct net_request *q, struct net_request *outer);
/* Starts to count the memory of a request that this node sends to itself. The memory counts in the budget for
 * requests between nodes (budget.h). */
void request_start_charging_local(struct net_request *q);
/* Gives all the request's memory back to its budget. */
void request_end_charging(struct net_request *q);
/* Counts `bytes` of memory that the request already uses outside its arenas against the memory budget of the
 * request's user. A negative number releases memory. */
void request_charge(struct net_request *q, int64_t bytes);
/* Counts all the request's memory against the memory limit of its connection. */
void request_charge_to_conn(struct net_request *q);
/* Returns how many more bytes the request may allocate. */
size_t request_growth_left(const struct net_request *q);
void memory_exceeded_log(struct net *net, const struct addr *peer, const char *request);

/* ---- Long responses (long_response.c) ---- */

struct response_queue {
    struct net *net;
    /* Responses that so far fit into one page (a buffer of encoded elements); linked by net_request.turn. */
    struct list small;
    struct list waiting;        /* responses that wait for memory for more buffers of encoded elements */
    struct list large;          /* responses that may allocate more buffers of encoded elements */
    struct long_response *kept; /* the newest response that equal requests may reuse */
    struct timer retry;         /* runs while responses are waiting */
    struct msg msg;
    bool posted, running;
};

void response_queue_init(struct response_queue *l, struct net *net);
/* If the connection's oldest request needs a long response (one that is encoded in steps, see
 * long_response.h), queues the building of that response. Call it when the connection isn't sending. */
void long_start_if_first(struct conn *c);
/* Frees the response that the event loop has cached for identical requests. */
void long_drop_cached(struct net *net);
void long_response_unref(struct long_response *a);
/* If r->out has an array with many elements, begins to encode the response in steps and returns true.
 * Otherwise returns false. */
bool request_respond_if_long_array(struct request *r);
int16_t long_first_error(const struct long_response *a);
int long_page_count(const struct long_response *a);
size_t long_get_page(const struct long_response *a, int i, struct part *out);

/* ---- Connections (conn.c) ---- */

/* One loop's bytes for `weir cost` (cost.h). Those of the topics are in net.counts. */
struct net_cost {
    struct cost_calendar calendar;
    bool has_started;
    int64_t started_ms;
    uint64_t ranges_hash; /* of the value of client.rack.ranges with which the bytes were counted */
    struct map users;
    struct cost_counter brokers; /* requests between nodes, which count for no user */
};

struct net {
    struct net_shared *shared;
    struct net_loop *owner;
    struct loop *loop;
    struct io *io;
    struct heap *heap;
    struct list waiting; /* connections whose next request waits for memory, linked by conn.wait */
    struct timer retry;  /* runs while connections wait for memory */
    /* For each budget slot, which counts one user's memory (budget.h): true if a connection of that slot
     * waits for memory. */
    bool slot_waits[BUDGET_SLOTS];
    /* For each budget slot, which counts one user's memory (budget.h): the bytes of the requests in progress
     * that come from producers that a slow disk has throttled. */
    int64_t slot_throttled[BUDGET_SLOTS];
    struct list conns; /* all connections of this loop, the longest idle first */
    /* Requests that are being read, or whose responses are being sent; linked by net_request.turn. */
    struct list transfers;
    int n_conns;
    /* How many connections the accepting event loop has assigned to this event loop. The number also changes
     * when a connection moves to another loop (nodes.c). */
    _Atomic int n_admitted;
    int n_leaving;    /* connections on their way to another loop */
    int n_requests;   /* requests in progress, including those whose connection has closed */
    int n_fetches;    /* fetches of OAUTHBEARER's verification keys that are in progress (key_fetch.c) */
    int n_http_ports; /* open HTTP ports on this loop, whose requests may still add to the audit log */
    struct timer idle;
    struct timer grace;
    /* Looks for connections that transfer too slowly; runs while `transfers` has entries. */
    struct timer slow;
    struct client_log log;
    struct audit_backlog audit;
    struct response_queue response_queue;
    struct list pool; /* finished requests for reuse, the last one freed first */
    int n_pool;
    struct kept_frame {
        struct bytes buf;
        int64_t kept_at;
    } kept[KEPT_MAX]; /* unused buffers of large frames, in the order of kept_at */
    int n_kept;
    size_t kept_bytes;
    struct net_counts counts;
    /* The load of each client and partition, for `weir top` (load.h). */
    struct load_meter client_load, partition_load;
    struct net_cost cost;
    bool stopping;
    struct msg *stopped;
    struct pending_conns unauthenticated; /* connections that haven't logged in yet */
    /* Connections beyond a listener's limit, which stay only if they come from nodes (nodes.c). */
    struct pending_conns trials;
    /* The thread pool's queues for TLS handshakes, and for slow SASL mechanisms (authenticate.c). Index 1 is
     * for the inter-broker listener, and index 0 for the other listeners. */
    struct pool_queue handshakes[2], logins[2];
    size_t login_bytes; /* memory of the SASL steps that are queued in `logins` */
    struct pool_queue tls_file_reads;
    uint8_t scratch[SCRATCH_BYTES];
};

/* A request with the fields that only this folder uses. */
struct net_request {
    struct request r;
    struct net *net;
    /* Holds the request's bytes as they arrived; kept for reuse while the buffer is small. */
    struct bytes buf;
    struct arena decoded; /* holds r.in */
    /* The encoded response, without its record batches, and without the array of a long response
     * (long_response.h). The batches and that array are sent from where they are, without a copy. */
    struct bytes encoded;
    struct part inline_parts[PARTS_INLINE];
    struct part *parts;
    int n_parts;
    /* The bytes of the whole response, including the record batches and a separately encoded array
     * (long_response.h). */
    size_t response_bytes;
    /* Starts to build a response that is encoded in steps (long_response.h). */
    void (*begin)(struct request *r, struct long_plan *plan);
    struct long_plan plan;
    struct element_steps *steps; /* the progress of request_for_each() */
    /* Runs when the request no longer has to wait for the audit log. */
    void (*on_admitted)(struct request *r);
    struct list turn; /* in net.transfers, or in the loop's response_queue or audit_backlog */
    /* How many bytes of the request had been read, or of the response had been sent, at the time
     * transferred_at. */
    int64_t transferred;
    int64_t transferred_at;
    /* The encoded array, if the response is encoded in steps (long_response.h). */
    struct long_response *response;
    struct published *held; /* keeps the image and settings alive while the long response is built */
    int16_t error;          /* the first error code in the response; 0 if there is no error */
    /* How many ms this request's throttle time has added to the time during which the connection isn't
     * read. */
    int32_t paused_ms;
    bool waits_for_disk;   /* true if a slow disk has caused paused_ms, false if a quota has */
    bool is_between_nodes; /* set by request_exempt_from_quota() */
    /* The client's counter for `weir top`; NULL if the request isn't counted. */
    struct load_counter *load;
    enum cost_flow flow; /* `flow` and `zone` say where the request counts for `weir cost` */
    enum cost_zone zone;
    bool is_movable; /* the request's records also count in FLOW_MOVABLE */
    /* The size of the request as it arrived. The size is kept here because the request's bytes may be freed
     * early. */
    size_t request_bytes;
    struct budget_slot *slot; /* the per-user counters in which the request's memory counts (budget.h) */
    /* The memory that counts against the user's budget for the received bytes, the encoded response and the
     * request's initial buffers. */
    int64_t charged;
    /* Bytes that the request's arenas have allocated since the request started, on any loop. */
    _Atomic int64_t grown;
    int64_t growth_max;
    struct allowance allowance; /* limits how much the request's arenas may allocate */
    /* How many bytes this request adds to conn.held, the memory of the connection's requests. */
    int64_t conn_charged;
    /* How many bytes this request adds to net.slot_throttled, the memory of throttled producers. */
    int64_t throttled;
    /* The account of the user who is charged; NULL until request_account() is called. */
    struct account *account;
    struct held_files files;
    /* The request's user, copied from the connection, or from `local` for a request of this node to
     * itself. */
    struct principal principal;
    struct addr peer;
    /* The Envelope that contained this request, if any; such a request has no connection. */
    struct request *outer_request;
    request_embedded_done inside_done;
    struct local_request *local; /* set if this node has sent the request to itself, without a connection */
    /* The client for the audit log, as in "User:ann from 192.0.2.8"; NULL until the request's first audit
     * line. */
    char *who;
    /* The audit log has room for this request's lines: request_may_change() has returned true. */
    bool may_change;
    bool details_logged;  /* the request's fields have been written to the audit log */
    uint64_t last_logged; /* a hash of the last change that was written to the audit log */
    struct refusals refusals;
    int64_t pooled_at; /* when the request was put into net.pool for reuse */
};

enum conn_state { CONN_OPEN, CONN_DRAINING, CONN_CLOSING };

struct conn {
    struct stream stream;
    struct listener_security *security; /* NULL: plain text without SASL */
    struct authentication authentication;
    struct account *account;  /* the account of the connection's user; NULL until conn_account() is called */
    struct timer login_timer; /* closes the connection after a late or failed authentication */
    /* Limits the connection until it has authenticated (pending_conns.h). */
    struct pending_conn unauthenticated;
    size_t login_frame_bytes; /* the memory of the connection's largest request before the login */
    struct request *refused;  /* the failed SaslAuthenticate, whose response is delayed */
    struct net *net;
    struct net_listener *net_listener;
    struct addr peer;
    int64_t arrived_at; /* loop_now() on the acceptor's loop, when the connection was accepted */
    /* When the broker last resumed reading the connection, after a pause because of a quota or of the
     * connection's own earlier requests. */
    int64_t held_back_until;
    /* The message that hands the new connection from the accepting event loop to the loop that serves it, and
     * hands the connection back when it has closed. */
    struct msg msg;
    int ticket;
    /* The listener was full, so the connection doesn't count towards the listener's limit. */
    bool beyond_limits;
    /* The connection is beyond the listener's limit on connections, and stays only if it turns out to come
     * from another node. That isn't known yet (nodes.c). */
    bool on_trial;
    int32_t connections_max; /* the node's max.connections when this connection was accepted */
    bool is_counted;         /* the connection counts in its user's account */
    struct pending_conn trial;
    struct client_software software; /* the client's library; empty if not known */
    /* The counter for `weir top` in which the connection's last request was counted. The pointer is valid
     * while net.client_load.generation equals load_generation. */
    struct load_counter *load;
    uint64_t load_generation;
    /* The peer's zone, which is looked up whenever `load` is. The first Fetch after that may know better. */
    enum cost_zone zone;
    bool has_fetched, is_movable;
    /* The connection's last OffsetCommit from a client that isn't a member of the group: the last that was
     * allowed, for the audit log, and the last that took effect, for the events. */
    struct last_commit allowed_commit, effective_commit;
    /* Set while the connection waits to move to another loop; it isn't read meanwhile. */
    struct conn_move *move;
    bool placed; /* the connection's final loop is chosen, so it won't move again */
    enum conn_state state;
    bool has_started;          /* a request has started on this connection */
    bool was_served;           /* the connection has had a response other than ApiVersions */
    bool has_broker_client_id; /* the client id is that of a broker */
    bool was_throttled;        /* a slow disk has throttled the connection's last Produce */
    /* No further requests are read, because a handler has called request_pause_connection(). */
    bool paused;
    /* Several received requests are being parsed; their responses are then sent together. */
    bool corked;
    bool sending;
    uint8_t got; /* how many bytes of `head`, the length prefix, have arrived */
    uint8_t head[4];
    int n_requests;
    struct list link; /* in net.conns; before that, in the listener's queue */
    struct list wait; /* in net.waiting */
    /* The per-user counters for the memory of the connection's requests (budget.h); NULL if not known yet. */
    struct budget_slot *slot;
    /* The memory of the connection's requests, in bytes: the received bytes of all requests, plus all other
     * memory of the requests that wait or have finished. */
    int64_t held;
    struct list requests; /* in order of arrival */
    struct list in_send;  /* requests whose responses the socket is sending */
    struct net_request *reading;
    size_t read;    /* bytes of the current frame that have arrived */
    uint8_t *stash; /* bytes that arrived before they could be parsed */
    size_t stash_at, stash_len;
    size_t unsent;
    int64_t touched;
    /* How many bytes the socket had sent at the time `touched`, the connection's last activity. */
    int64_t touched_sent;
    /* The object that is told when the connection closes; NULL unless request_bind_connection() has set
     * it. */
    struct conn_binding *binding;
    /* The time that the event loop has spent on this connection's requests, and that hasn't been counted
     * against the client's request time quota yet. */
    int64_t busy_ns;
    /* The connection's last request was a request between brokers, so client quotas don't apply; see
     * request_exempt_from_quota(). */
    bool exempt;
    struct timer throttle; /* runs while the connection isn't read, because a client quota is used up */
    /* Runs while the connection's oldest request holds back the responses to later requests. */
    struct timer blocked;
};

/* Starts to serve a newly accepted connection. Runs on the connection's own loop. */
void conn_adopt(struct msg *msg);
/* Takes a connection off its loop, so that it can move to another loop. Appends the bytes that have arrived
 * but aren't parsed to `unread`. Returns false if requests or sends are still in progress; try again
 * later. */
bool conn_leave_loop(struct conn *c, struct bytes *unread);
/* After conn_leave_loop(), puts the connection on the loop of `net`. Call it on that loop. */
void conn_enter_loop(struct conn *c, struct net *net, struct slice unread);

/* Starts to read the request `q`, whose memory has been reserved. */
void conn_read_frame(struct conn *c, struct net_request *q);
void conn_close(struct conn *c);  /* closes at once and drops pending responses */
void conn_flush(struct conn *c);  /* sends the responses that are ready and next in order */
void conn_resume(struct conn *c); /* resumes reading, if that is allowed */
bool conn_is_unauthenticated(const struct conn *c);
/* Stops reading the connection for `ms` from now. Returns by how many ms that prolongs the current pause. The
 * result can be less than `ms`, because the pauses of pipelined requests overlap. */
int32_t conn_throttle(struct conn *c, int32_t ms);
void net_finish_stop_if_idle(struct net *net);

/* ---- Clients that haven't authenticated yet (authenticate.c) ---- */

void logins_init(struct net *net);
void logins_drop(struct net *net);
void login_wait_begin(struct conn *c);
/* Ends the timeout and the limits for a connection that hasn't logged in. Call it when the connection has
 * authenticated, or closes. */
void login_wait_end(struct conn *c);
/* Returns true if the connection may send a request of this size in its state of authentication. After false,
 * the caller must close the connection. */
bool login_frame_is_allowed(struct conn *c, size_t size);
/* Enlarges the buffer of the request that is being read (c->reading), when that buffer is full and the client
 * hasn't logged in yet. May close the connection. */
void login_frame_grow(struct conn *c);
bool request_is_allowed(const struct conn *c, int16_t key);
void token_dispatch(struct net_request *q);
/* Takes the client's principal from its certificate, when the TLS handshake is complete. After false, the
 * caller must close the connection. */
bool identity_set_from_certificate(struct conn *c);
/* Returns the account of the connection's user. The connection must have authenticated. */
struct account *conn_account(struct conn *c);
void identity_copy(const struct conn *c, struct net_request *q); /* copies the principal and address into q */

/* ---- Connections of other nodes (nodes.c) ---- */

enum request_route {
    ROUTE_HERE,
    /* The connection moves to another loop, which reads the request again; drop the request here. */
    ROUTE_MOVES,
    ROUTE_REFUSED /* close the connection: the listener is full */
};
/* Decides whether this event loop handles the decoded request `r`, or the request's connection moves to
 * another loop, or the connection is refused. */
enum request_route request_route(struct request *r);
void trial_begin(struct conn *c);
void nodes_conn_closed(struct conn *c);

/* ---- The audit log (audit.c) ---- */

/* Writes an authorization decision to the audit log, if the decision is a denial or allows a change. Returns
 * `allowed`, except that it returns false for a change that can't be logged. */
bool audit(const struct request *r, bool allowed, enum acl_operation op, enum acl_resource type,
           struct slice name);
bool audit_caller(const struct caller_identity *c, bool allowed, enum acl_operation op,
                  enum acl_resource type, struct slice name);
struct caller_identity request_caller(const struct request *r);
struct account *open_account_of(const struct node *node, const struct principal *who);

/* ---- The load of clients (load.c) ---- */

/* Begins to count the request in its client's load, for `weir top`: sets q->load to the client's counter,
 * unless the request isn't counted. Call it before the request's handler runs. */
void load_begin_request(struct net_request *q);
void load_end_request(struct net_request *q);

/* ---- Bytes by zone (cost.c) ---- */

void cost_init(struct net *net, uint64_t seed);
void cost_drop(struct net *net);
/* Begins the count anew if client.rack.ranges has changed, because earlier bytes have other zones. */
void cost_on_new_image(struct net *net);
void cost_find_zone(struct conn *c); /* sets c->zone from the peer's address */
/* Counts the bytes of a request that q->load counts, and of its response. `user` is that counter's user. */
void cost_end_request(struct net_request *q, struct slice user, int64_t now_ms);

/* ---- Requests (dispatch.c, response.c) ---- */

struct net_request *request_new(struct net *net, size_t frame_bytes);
/* Frees the request, but may keep its struct for reuse by a later request. */
void request_free(struct net_request *q);
void request_drop(struct net_request *q); /* frees the request without keeping it for reuse */
/* Frees the large receive buffers that the event loop has kept for reuse. */
void net_forget_frames(struct net *net);
/* Stops the request's stopwatch, and adds the request to the metrics. */
void request_count(struct net_request *q);
/* Decodes the body of a request whose API is known, and prepares `out` for the handler. Returns E_NOMEM if
 * the request is too large. */
enum err request_decode_body(struct net_request *q, struct proto_request *head);
void request_respond_embedded(struct net_request *q); /* responds to a request that came in an Envelope */
void request_respond_local(struct net_request *q);
/* Adds a request that this node has sent to itself to the metrics, and frees the request. Call it after
 * q->local has got its response. */
void request_end_local(struct net_request *q, int16_t first_error);
/* Decodes a request that has arrived completely, and passes it to its handler. After false, the request has
 * been freed, and the caller must close the connection. */
bool dispatch(struct net_request *q);
/* Encodes the fields of a long response (long_response.h) that come before and after its array. The array,
 * with `n` elements in `bytes` bytes, is encoded already in q->response. Call request_finish_encoded()
 * afterwards. */
enum err request_encode_long(struct net_request *q, int32_t n, size_t bytes);
void request_finish_encoded(struct net_request *q, enum err err);

/* ---- Listeners (listener.c) ---- */

/* Limits the rate of new connections. A burst of one second's worth may come at once. */
struct rate {
    int32_t per_second;
    int64_t next; /* ns: when the next connection is allowed; at most a second in the past */
};

struct net_listener {
    struct listener listener;
    struct net_shared *shared;
    const struct config_listener *config;
    const struct handler *(*serve)(int16_t key);
    struct listener_security *security; /* for new connections; NULL: plain text without SASL */
    /* Fetches the keys that verify OAUTHBEARER tokens; NULL if no keys need fetching. */
    struct key_fetch *keys;
    /* True for the controller listener, which serves connections from the node's start, on the event loop
     * that accepts them. */
    bool early;
    bool between_brokers;
    /* On the controller listener, the loop that serves other nodes; otherwise NULL. */
    struct net_loop *cluster;
    int32_t connections_max;
    int n_conns;
    /* How many connections beyond the listener's limit are kept to see whether they come from other nodes
     * (conn.on_trial). Atomic, because the connections' event loops also lower the number. */
    _Atomic int n_on_trial;
    struct rate rate;
    struct list waiting;
    int n_waiting;
    bool open;
};

struct ip_count {
    uint8_t ip[16];
    int32_t n;
};

struct net_shared {
    struct node *node;
    handler_lookup find_handler;
    struct io *io;
    struct heap *heap;
    struct net_limits limits;
    struct budgets budgets;
    /* When a request last waited for memory, and when a request last needed too much memory. 0 if that has
     * never happened. */
    _Atomic int64_t waited_at, exceeded_at;
    /* True once listeners_set_net_loops() has named the event loops that serve new connections. */
    atomic_bool serves;
    /* Only the event loop that accepts connections uses the following fields. */
    struct loop *loop;
    struct net *acceptor;
    struct net_listener *net_listeners; /* allocated for NET_LISTENERS_MAX */
    int n_net_listeners;
    struct net **targets;
    int n_targets;
    struct map ips[2]; /* counts the connections of each address; index 1 is for the controller listener */
    int n_conns;       /* connections that count towards max.connections */
    struct rate rate;
    struct timer again; /* fires when the next waiting connection may be accepted */
};

/* Stops counting a closed connection, and frees the connection. Runs on the event loop that accepts
 * connections. */
void listener_conn_closed(struct msg *msg);
