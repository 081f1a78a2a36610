/* The control loop: decides changes of the metadata and publishes images of the cluster.
 * Loop:     control_decide() and control_start_call() are called on the request's loop, and `done` runs there. Everything
 *           else belongs to the control loop.
 * Forward:  if another node is the active controller, the request goes there (controller/forward.h). During an
 *           election the request waits, at most until its timeout. A request whose response was lost is sent and
 *           decided again, so a CreateTopics may get TOPIC_ALREADY_EXISTS, as in Kafka.
 * Versions: a request in a version that the active controller lacks gets E_UNSUPPORTED_VERSION in its response.
 *           (Kafka's broker closes the connection instead, so that the client asks for the versions again.)
 * Timeouts: a request that can't be decided in time, for example because the metadata disk is full, ends with
 *           E_REQUEST_TIMED_OUT. When a broker stops, its clients get no response: the connection closes and
 *           they ask another broker.
 * DiskFull: while the metadata log uses its reserve (log/dir/reserve.h), only these requests are decided:
 *           deletions of topics, changes of settings, registrations and heartbeats of brokers, changes of ISRs, and
 *           the controller's own tasks. The rest waits in order.
 * Order:    a user's requests are decided in order of arrival, on the newest state, committed or not. A request is
 *           completed when all of the state that it was decided on has committed. The image is in every
 *           loop's mailbox before the response is, so a client that has created a topic can use it.
 * Visible:  once this broker has acknowledged a change, the change is visible on all its connections
 *           (control_visible.c). */
#pragma once
#include "broker/node/node.h"
#include "broker/peer/controller_channel.h"
#include "broker/request/request.h"
#include "metadata/controller.h"
#include "quorum/formatted.h"
#include "quorum/quorum.h"

/* Lets the active controller run `decide` on the request, fills r->out and responds on the request's loop once the records have committed. If
 * no controller could decide it, `failed` fills r->out instead. */
void control_decide(struct request *r, ctl_decide_fn decide, void (*failed)(struct request *r, enum err err));
/* Like control_decide(), but `decide` gets `in`, which is allocated from r's arena. For decisions that need more than the request. */
void control_decide_with_input(struct request *r, ctl_decide_fn decide, const void *in,
                               void (*failed)(struct request *r, enum err err));

/* A call to the active controller that ends with `done` instead of a response to a client. For decisions inside larger requests
 * (automatic topic creation, producer id blocks). in, out and arena are lent until `done`. */
struct control_call {
    struct msg msg;
    struct node *node;
    struct loop *back;
    struct request *request; /* the client's request; NULL: the broker's own call */
    int16_t api_key;
    const struct handler *handler; /* its row of api/handlers.def; set by control_start_call() */
    ctl_decide_fn decide;
    const void *in;
    const void *sent; /* the message to forward; NULL: `in` */
    void *out;
    int16_t version;
    int32_t timeout_ms; /* 0 or less: 30 s */
    struct arena *arena;
    struct ctl_request ctl;
    struct controller_call forwarded;
    struct addr peer; /* the client's address; its connection may end meanwhile */
    struct principal principal;
    struct quota_client quota_client;
    struct ctl_user user;
    struct timer timer;
    int64_t deadline;
    struct quorum_confirm confirm;
    /* An extra step on the active controller's control loop, between the decision and the response; may be NULL. It must end with
     * control_call_end(), where E_NOT_CONTROLLER forwards the call to another node. */
    void (*here)(struct control_call *c);
    bool (*wants)(const struct control_call *c); /* is `here` needed? NULL: always */
    bool held;                                   /* waits for free space on the metadata disk */
    int64_t visible_from; /* the first metadata offset that reflects the response, as in struct request */
    /* For a change that images don't record: returns true once the change is visible on this node. NULL for all other changes. */
    bool (*is_visible)(const struct control_call *c);
    bool repeated; /* it was sent more than once, so an earlier copy may still reach a controller */
    enum err err;  /* E_REQUEST_TIMED_OUT: it may still happen; E_NOT_CONTROLLER; E_UNSUPPORTED_VERSION */
    void (*done)(struct control_call *c);
    void *arg;
};
void control_start_call(struct control_call *c);
void control_call_end(struct control_call *c, enum err err);
/* Builds a call for a client's request. The result is written to r->out, and `done` runs on r's loop. */
struct control_call control_call_for_request(struct request *r, ctl_decide_fn decide, const void *in,
                                             void (*done)(struct control_call *c), void *arg);

struct controller_tasks;
struct observers;
struct raft_transport;

struct control_settings {
    struct loop *loop;
    struct uuid metadata_dir_id;
    struct initial_features features; /* of a new cluster */
    struct initial_users users;       /* of a new cluster; lent */
    /* voters named by `weir format`, if controller.quorum.voters is empty; lent */
    const struct formatted *formatted;
    const struct config *config; /* the settings at the start */
};
struct control_ops {
    void (*topic_deleted)(void *arg, const struct image_topic *topic); /* see quorum_ops */
    /* The metadata has been loaded from the log. Nothing has been published yet. */
    void (*loaded)(void *arg, const struct image *image);
    void (*leader)(void *arg, bool self); /* the leader has changed; self: it is this node */
    /* Called with true when too many voters are dead to elect a leader, and with false when an election is possible again. A node
     * without the controller role learns this from its own connections (liveness/liveness_client.h). */
    void (*quorum_lost)(void *arg, bool is);
    /* every loop has been sent this image; lent for the call */
    void (*published)(void *arg, const struct image *image);
    /* an error of the metadata log; `what` names the file */
    void (*failed)(void *arg, enum err err, const char *what);
    /* The quorum can continue only after the node has restarted. */
    void (*restart)(void *arg, const char *why);
    void *arg;
};
/* Called on the control loop; the callbacks run there. */
struct control *control_start(struct node *node, const struct control_settings *settings,
                              const struct control_ops *ops);
/* Registers a loop for images. A loop that registers late gets
 * the newest one at once. */
void control_add_image_slot(struct control *c, struct image_slot *slot, struct loop *loop,
                            bool serves_requests,
                            void (*adopted)(struct image_slot *, const struct published *,
                                            const struct published *));
/* After `loaded`: sends the first image to all loops. */
void control_start_publishing(struct control *c);
/* Sends no more images. Call it before the first of these loops stops. */
void control_stop_publishing(struct control *c);
const struct image *control_image(const struct control *c); /* the newest committed one */
/* This broker's settings including dynamic ones. Valid from `loaded` until the next change. */
const struct config *control_config(const struct control *c);
struct quorum_view control_quorum_view(const struct control *c);
/* True if this node has known no active controller for QUORUM_MISSING_MS, which is much longer than an election takes.
 * Any loop may ask, and passes itself. */
enum { QUORUM_MISSING_MS = 5000 };
bool control_lacks_quorum(const struct control *c, struct loop *loop);
/* True if the cluster counts on this node as a voter, but it doesn't vote, as with a new disk. Spare controllers and those that an
 * operator has removed lack nothing. */
bool control_lacks_vote(const struct control *c);
/* control_quorum_view() for a request handler: `done` runs on the request's loop and gets the query's `call`. */
struct control_query {
    struct msg call;
    struct request *request;
    struct quorum_view view;
};
void control_query_quorum(struct request *r, msg_fn done);
/* Returns kraft.version from the newest voter set, or 0 if c is NULL (the node has no cluster yet). Any loop may call it. */
int16_t control_kraft_version(const struct control *c);
/* quorum_change(), on the control loop. */
void control_change_voters(struct control *c, struct quorum_change *change);
/* quorum_read() from any loop. */
void control_read_log(struct control *c, struct quorum_read *r);
/* Parts of the control loop, for messages that other loops send to them. */
struct controller_tasks *control_tasks(const struct control *c);
struct balancer *control_balancer(const struct control *c);
struct observers *control_observers(const struct control *c);
/* NULL: this node has no connections to other voters, or c is NULL. */
struct raft_transport *control_transport(const struct control *c);
struct loop *control_loop(const struct control *c);
/* The broker in this process has registered with that epoch. */
void control_set_broker_epoch(struct control *c, int64_t epoch);
/* The stop has three steps. Each returns `call` when it has finished.
 * 1. Ends all requests that wait for disk space or for another node. Afterwards they need no other loop any more. */
void control_end_calls(struct control *c, struct msg *call);
/* 2. Closes the connections to the other voters; nothing commits from then on. No request from a voter may be in progress, and net[0]
 * must still run. */
void control_disconnect(struct control *c, struct msg *call);
/* 3. Closes the log. A single voter first commits what was submitted. Every loop with a slot must have stopped before. Afterwards,
 * heap_free() frees c. */
void control_stop(struct control *c, struct msg *call);
