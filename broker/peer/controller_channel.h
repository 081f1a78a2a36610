/* Sends requests to the active controller, whichever node that is, over its controller listener, and retries
 * them until their timeout. "Leader" here means the leader of the metadata quorum, which is the active
 * controller.
 *
 *     caller ── controller_channel_send ──► waits for a leader ──► NET loop: make, send ──► the active controller
 *       ▲                                        ▲                                             │
 *       └── done ◄── read ◄── response ◄─────────┴── no response, or NOT_CONTROLLER: again ◄───┘
 *
 * Loop:    call the functions on the control loop. The callback `done` runs there too, but never inside a
 *          function of this header. The callbacks `make` and `read` run on the NET loop that has the
 *          connections.
 * Memory:  the caller keeps a call, with all that it points to, until `done`. Callers limit how many calls
 *          there are.
 * Timeout: a call without a response ends with E_REQUEST_TIMED_OUT. A call that has been sent may take
 *          CHANNEL_GRACE_MS longer than its timeout, because the controller has the same time limit, and the
 *          controller's response says more than this error. One attempt takes at most
 *          controller.socket.timeout.ms.
 * Retry:   a call whose response was lost is sent again, with the remaining time. A new leader gets the call
 *          at once, and the same leader gets it after a back-off. The controller then decides the request a
 *          second time. */
#pragma once
#include "broker/peer/channel.h"
#include "metadata/program.h"

enum {
    CHANNEL_GRACE_MS = 2000,
    FORMER_LEADER_WAIT_MS =
        500, /* how long to wait for the responses of the former active controller, once there is a new one */
};

struct controller_channel;

struct controller_call {
    /* The caller fills in the fields from here to `arg`. */
    uint64_t user; /* the user for whom the call is made, which selects the connection (user_channels.h) */
    int16_t api_key;
    const void *in;
    struct arena *arena; /* The memory for the response. The arena must have no limit. */
    int64_t timeout_ms;
    size_t response_more; /* bytes by which the response may exceed the usual size limit */
    /* Fills the request `in` before the first attempt. NULL if `in` is filled already. */
    enum err (*make)(struct controller_call *c);
    /* Points to the timeout field of the request `in`, which is set to the remaining time before each
     * attempt. May be NULL. */
    int32_t *left_ms;
    /* Returns the error that the response contains. If that is E_NOT_CONTROLLER, the call is sent again. */
    enum err (*read)(struct controller_call *c);
    void (*done)(struct controller_call *c);
    void *arg;
    /* The fields from here to `out` have the result when `done` runs. */
    /* The call's result. It is E_NOT_CONTROLLER if this node is itself the active controller (`here`), or is
     * stopping. */
    enum err err;
    /* True if this node is the active controller, so that the caller must decide the request locally. */
    bool here;
    enum node_program program; /* whether the node that has responded runs weir or Kafka */
    int failures;              /* attempts that got no response, or NOT_CONTROLLER */
    void *out;
    /* private */
    struct controller_channel *channel;
    struct list link; /* in the channel's list `waiting` or `sent` */
    struct msg msg;
    struct timer timer;
    struct node_call attempt;
    int64_t deadline, retry_at;
    int32_t to, epoch;
    bool made;
};

struct controller_channel *controller_channel_new(struct node *node, struct loop *control);
/* Sets the event loop on which the channel's connections to the controllers will live. Until then, calls
 * wait. */
void controller_channel_open(struct controller_channel *u, struct net_loop *net);
/* Tells the channel which node is the active controller; `leader` is -1 if that is unknown. Also passes the
 * leader on to node->leader_apis, which tracks the active controller's API versions. */
void controller_channel_set_leader(struct controller_channel *u, int32_t leader, int32_t epoch);
void controller_channel_send(struct controller_channel *u, struct controller_call *c);
/* Ends all requests to the controller with E_NOT_CONTROLLER, including those that are sent later. Completes
 * the asynchronous call `call` when the channel no longer uses the event loop of its connections. */
void controller_channel_stop(struct controller_channel *u, struct msg *call);
void controller_channel_drop(struct controller_channel *u);
