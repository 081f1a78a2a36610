/* Sends requests to the active controller, whichever node that is, over its controller listener.
 *
 *   caller ── controller_channel_send ──► waits for a leader ──► NET loop: make, send ──► the active controller
 *     ▲                                        ▲                                             │
 *     └── done ◄── read ◄── response ◄─────────┴── no response, or NOT_CONTROLLER: again ◄───┘
 *
 * Loop:    called on the control loop. `done` runs there too, but never before the function that was called has
 *          returned. `make` and `read` run on a NET loop.
 * Memory:  the caller keeps a call, with all it points to, until `done`. Callers limit how many calls there are.
 * Timeout: a call without a response ends with E_REQUEST_TIMED_OUT. A call that has been sent may take
 *          CHANNEL_GRACE_MS longer: the controller has the same time limit, and its response says more than this
 *          error. One attempt takes controller.socket.timeout.ms at most.
 * Retry:   a call whose response was lost is sent again with the remaining time. A new leader gets it at once,
 *          the same leader after the back-off. The controller then decides it again. */
#pragma once
#include "broker/peer/channel.h"
#include "metadata/program.h"

enum {
    CHANNEL_GRACE_MS = 2000,
    FORMER_LEADER_WAIT_MS =
        500, /* how long to wait for a former leader's responses once there is a new leader */
};

struct controller_channel;

struct controller_call {
    /* filled by the caller */
    uint64_t user; /* for user_channels.h */
    int16_t api_key;
    const void *in;
    struct arena *arena; /* without a limit */
    int64_t timeout_ms;
    size_t response_more; /* as in struct node_call */
    /* fills `in` before the first attempt; NULL: it is filled already */
    enum err (*make)(struct controller_call *c);
    int32_t *left_ms; /* a field of `in` that gets the remaining time before each attempt; NULL: none */
    /* Returns the error in the response. E_NOT_CONTROLLER: the call is sent again. */
    enum err (*read)(struct controller_call *c);
    void (*done)(struct controller_call *c);
    void *arg;
    /* the response */
    enum err err;              /* E_NOT_CONTROLLER: `here` is set, or this node stops */
    bool here;                 /* this node is the active controller: decide it locally */
    enum node_program program; /* of the other node whose controller has responded */
    int failures;              /* attempts that got no response, or NOT_CONTROLLER */
    void *out;
    /* private */
    struct controller_channel *channel;
    struct list link; /* in `waiting` or `sent` */
    struct msg msg;
    struct timer timer;
    struct node_call attempt;
    int64_t deadline, retry_at;
    int32_t to, epoch;
    bool made;
};

struct controller_channel *controller_channel_new(struct node *node, struct loop *control);
/* Gives the channel the NET loop for its connections. Calls wait until then. */
void controller_channel_open(struct controller_channel *u, struct net_loop *net);
/* The leader according to the quorum; -1: unknown. Also informs node->leader_apis. */
void controller_channel_set_leader(struct controller_channel *u, int32_t leader, int32_t epoch);
void controller_channel_send(struct controller_channel *u, struct controller_call *c);
/* Ends all calls, also later ones, with E_NOT_CONTROLLER. Returns `call` when the NET loop isn't used any more. */
void controller_channel_stop(struct controller_channel *u, struct msg *call);
void controller_channel_drop(struct controller_channel *u);
