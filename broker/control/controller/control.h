/* The control loop is the event loop that handles a node's metadata. It passes requests that change the
 * metadata, such as CreateTopics, to the active controller, which may be this node or another. It also
 * publishes each new image (the whole metadata at one moment) to the node's other loops. To *decide* a
 * request means to turn it into metadata records and a response (metadata/controller.h).
 *
 * Loop:     control_decide() and control_start_call() are called on the request's loop, and `done` runs
 *           there. Everything else belongs to the control loop.
 * Forward:  if another node is the active controller, the request is forwarded there (controller/forward.h).
 *           During an election the request waits, at most until its timeout. A request whose response was
 *           lost is sent and decided again, so a CreateTopics may get TOPIC_ALREADY_EXISTS, as in Kafka.
 * Versions: a request in a version that the active controller lacks gets E_UNSUPPORTED_VERSION in its
 *           response. (Kafka's broker closes the connection instead, so that the client asks for the versions
 *           again.)
 * Timeouts: a request that can't be decided in time, for example because the metadata disk is full, ends with
 *           E_REQUEST_TIMED_OUT. When a broker stops, its waiting clients get no response: the connection
 *           closes, and the clients ask another broker.
 * DiskFull: while the metadata disk is full, and the log uses its reserved space (log/dir/reserve.h), only
 *           these requests are decided: deletions of topics, changes of settings, registrations and
 *           heartbeats of brokers, changes of ISRs, and the controller's own tasks. All other requests wait,
 *           in order.
 * Order:    a user's requests are decided in the order of their arrival, on the newest metadata, committed or
 *           not. A request gets its response when all of the metadata that its decision saw has committed.
 *           The new image is in every loop's mailbox before the response is, so a client that has created a
 *           topic can use that topic.
 * Visible:  once this broker has acknowledged a change, the change is visible on all connections of this
 *           broker (control_visible.c). */
#pragma once
#include "broker/node/node.h"
#include "broker/peer/controller_channel.h"
#include "broker/request/request.h"
#include "metadata/controller.h"
#include "quorum/formatted.h"
#include "quorum/quorum.h"

/* Handles a client's request that changes the metadata. The active controller runs the function `decide`,
 * which turns the request into metadata records and fills the response r->out. Once those records have
 * committed, the response is sent on the request's event loop. If no controller could handle the request, the
 * function `failed` fills r->out instead. */
void control_decide(struct request *r, ctl_decide_fn decide, void (*failed)(struct request *r, enum err err));
/* Has the active controller run the function `decide` for a client's request, and sends the response, like
 * control_decide(). But `decide` gets `in` as its input, instead of the decoded request. This is for a
 * `decide` that needs more data than the request has. Allocate `in` from the arena of `r`. */
void control_decide_with_input(struct request *r, ctl_decide_fn decide, const void *in,
                               void (*failed)(struct request *r, enum err err));

/* A request to the active controller that ends with the callback `done`, instead of with a response to a
 * client. It is for changes that are one step of a larger request, such as the automatic creation of a topic,
 * or the allocation of a block of producer ids. `in`, `out` and `arena` must stay valid until `done`. */
struct control_call {
    struct msg msg;
    struct node *node;
    struct loop *back;
    struct request *request; /* the client's request; NULL if the broker makes the call for itself */
    int16_t api_key;
    const struct handler *handler; /* the API's row of api/handlers.def; control_start_call() sets it */
    ctl_decide_fn decide;
    const void *in;
    const void *sent; /* the message to forward to another node; if NULL, `in` is forwarded */
    void *out;
    int16_t version;
    int32_t timeout_ms; /* 0 or less means 30 s */
    struct arena *arena;
    struct ctl_request ctl;
    struct controller_call forwarded;
    struct addr peer; /* a copy of the client's address, because its connection may end meanwhile */
    struct principal principal;
    struct quota_client quota_client;
    struct ctl_user user;
    struct timer timer;
    int64_t deadline;
    struct quorum_confirm confirm;
    /* An optional callback that runs on the active controller's control loop, after the controller has
     * decided the request and before the response is sent. May be NULL. The callback's work must end with
     * control_call_end(). If it passes E_NOT_CONTROLLER to that function, the request is forwarded to another
     * node. */
    void (*here)(struct control_call *c);
    /* Returns true if the optional callback in the field `here` must run for this call. If `wants` is NULL,
     * that callback always runs. */
    bool (*wants)(const struct control_call *c);
    bool held; /* the call waits for free space on the metadata disk */
    /* The call makes this node give up the leadership of the quorum. If the call can't be forwarded, its
     * E_NOT_CONTROLLER waits until this node knows the next leader, or until the call's timeout. */
    bool awaits_successor;
    /* The offset that this node's copy of the metadata must reach before it shows the change that the
     * response reports. struct request has the same field. */
    int64_t visible_from;
    /* For a change that metadata images don't record: returns true once that change is visible on this node.
     * NULL for all other changes. */
    bool (*is_visible)(const struct control_call *c);
    bool repeated; /* The request was sent more than once, so an earlier copy may still reach a controller. */
    /* The result: E_OK, E_NOT_CONTROLLER, E_UNSUPPORTED_VERSION, or E_REQUEST_TIMED_OUT, after which the
     * change may still happen. */
    enum err err;
    void (*done)(struct control_call *c);
    void *arg;
};
void control_start_call(struct control_call *c);
void control_call_end(struct control_call *c, enum err err);
/* Builds a control_call with which the active controller runs `decide` on the input `in`, on behalf of the
 * client's request `r`. Start the call with control_start_call(). The result is written to r->out, and `done`
 * runs on the request's event loop. */
struct control_call control_call_for_request(struct request *r, ctl_decide_fn decide, const void *in,
                                             void (*done)(struct control_call *c), void *arg);

struct controller_tasks;
struct observers;
struct raft_transport;

struct control_settings {
    struct loop *loop;
    struct uuid metadata_dir_id;
    struct initial_features features; /* the feature levels, if the cluster is new */
    struct initial_users users;       /* the SCRAM users, if the cluster is new; not copied */
    /* The voters that `weir format` has named, which apply if controller.quorum.voters is empty. They aren't
     * copied. */
    const struct formatted *formatted;
    const struct config *config; /* the settings at the start */
};
struct control_ops {
    /* Called while the node starts, once for each topic that the committed metadata log has deleted. All
     * these calls come before the callback `loaded`. See topic_deleted in struct quorum_ops. */
    void (*topic_deleted)(void *arg, const struct image_topic *topic);
    /* Called when the metadata has been loaded from the log. No image has been published to the other loops
     * yet. */
    void (*loaded)(void *arg, const struct image *image);
    /* Called when the active controller has changed. `self` is true if it is this node. */
    void (*leader)(void *arg, bool self);
    /* Called with true when so many voters are dead that no leader can be elected, and with false when an
     * election is possible again. A node without the controller role learns this from its own connections to
     * the voters (liveness/liveness_client.h). */
    void (*quorum_lost)(void *arg, bool is);
    /* Called when this metadata image has been sent to every event loop of the node. The image is valid only
     * during the call. */
    void (*published)(void *arg, const struct image *image);
    /* Called after an error of the metadata log. `what` names the file. */
    void (*failed)(void *arg, enum err err, const char *what);
    /* Called when the quorum can continue only after this node has restarted. */
    void (*restart)(void *arg, const char *why);
    void *arg;
};
/* Starts the control plane. Call it on the control loop; the callbacks in `ops` run there too. */
struct control *control_start(struct node *node, const struct control_settings *settings,
                              const struct control_ops *ops);
/* Registers an event loop that is to receive each new metadata image in `slot`. `adopted` is called when that
 * loop has switched to a new image. If `serves_requests` is true, the response to a change of the metadata
 * waits until that loop has an image with the change. A loop that registers late gets the newest image at
 * once. */
void control_add_image_slot(struct control *c, struct image_slot *slot, struct loop *loop,
                            bool serves_requests,
                            void (*adopted)(struct image_slot *, const struct published *,
                                            const struct published *));
/* Sends the first metadata image to all event loops that have registered for images. Later images follow by
 * themselves. Call it after the callback control_ops.loaded has run. */
void control_start_publishing(struct control *c);
/* Stops sending metadata images to the other loops. Call it before the first of those loops stops. */
void control_stop_publishing(struct control *c);
const struct image *control_image(const struct control *c); /* returns the newest committed metadata */
/* Returns this broker's settings, including the dynamic ones. Call it only after the callback `loaded`. The
 * result is valid until the settings next change. */
const struct config *control_config(const struct control *c);
struct quorum_view control_quorum_view(const struct control *c);
/* control_lacks_quorum() returns true if this node has known no active controller for QUORUM_MISSING_MS,
 * which is much longer than an election takes. It may be called on any loop, and `loop` is the caller's own
 * loop. */
enum { QUORUM_MISSING_MS = 5000 };
bool control_lacks_quorum(const struct control *c, struct loop *loop);
/* Returns true if the cluster counts on this node as a voter, but the node can't vote, for example because
 * its metadata disk was replaced. Returns false for a spare controller that isn't meant to vote, and for a
 * controller that an operator has removed from the voters. */
bool control_lacks_vote(const struct control *c);
/* Returns true if this node lacks its vote, and will get the vote without an operator: the leader replaces
 * the directory of a fixed voter, or the node asks to join (auto_join.h). */
bool control_expects_vote(const struct control *c);
/* control_query_quorum() lets a request handler on another event loop read the quorum's state (leader,
 * voters, offsets) from the control loop. This struct holds the result in `view`. The callback `done` runs on
 * the request's loop, and its argument points to the field `call` of this struct. */
struct control_query {
    struct msg call;
    struct request *request;
    struct quorum_view view;
    /* view.leader, or else the last leader that this node knew, until control_lacks_quorum(). -1 if there is
     * none. */
    int32_t recent_leader;
};
void control_query_quorum(struct request *r, msg_fn done);
/* Returns kraft.version from the newest list of voters. Returns 0 if `c` is NULL, which means that the node
 * has no cluster yet. Any loop may call it. */
int16_t control_kraft_version(const struct control *c);
/* Adds or removes a voter, with quorum_change(). Call it on the control loop. */
void control_change_voters(struct control *c, struct quorum_change *change);
/* Reads the metadata log or a snapshot, with quorum_read(). Any loop may call it. */
void control_read_log(struct control *c, struct quorum_read *r);
/* control_tasks(), control_balancer() and control_observers() each return one module of the control plane, so
 * that other event loops can send messages to that module. */
struct controller_tasks *control_tasks(const struct control *c);
struct balancer *control_balancer(const struct control *c);
struct observers *control_observers(const struct control *c);
/* Returns the transport for Raft messages. Returns NULL if this node has no connections to other voters, or
 * if `c` is NULL. */
struct raft_transport *control_transport(const struct control *c);
struct loop *control_loop(const struct control *c);
/* Tells the control plane that the broker in this process has registered with this broker epoch. */
void control_set_broker_epoch(struct control *c, int64_t epoch);
/* The control plane stops in three steps: control_end_calls(), control_disconnect() and control_stop(). Each
 * step completes the asynchronous `call` (base/call.h) when it has finished.
 *
 * control_end_calls() ends all requests to the controller that wait for disk space or for another node.
 * Afterwards, those requests use no other event loop any more. */
void control_end_calls(struct control *c, struct msg *call);
/* Closes the connections to the other voters, so that no more metadata commits. This is the second of the
 * three steps that stop the control plane. No request from another voter may be in progress, and the event
 * loop net[0], which has these connections, must still run. */
void control_disconnect(struct control *c, struct msg *call);
/* Closes the metadata log. If this node is the only voter, the submitted records are committed first. This is
 * the last of the three steps that stop the control plane. Every event loop that receives metadata images
 * must have stopped before. Afterwards, the caller frees `c` with heap_free(). */
void control_stop(struct control *c, struct msg *call);
