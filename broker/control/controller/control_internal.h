/* The private state of the control loop (control.h). Only four files include this header: control.c runs the
 * controller's decisions and publishes metadata images; control_calls.c handles requests from other loops;
 * control_visible.c delays a response until its change is visible on this broker; control_quorum.c connects
 * the control loop to the metadata log.
 * Loop: the control loop, unless a message's comment names another loop. */
#pragma once
#include "base/call.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/control/balancer/balancer.h"
#include "broker/control/controller/auto_join.h"
#include "broker/control/controller/control.h"
#include "broker/control/controller/controller_tasks.h"
#include "broker/control/controller/decision_events.h"
#include "broker/control/controller/forward.h"
#include "broker/control/liveness/liveness_client.h"
#include "broker/control/voters/metadata_fetch_client.h"
#include "broker/control/voters/metadata_fetch_server.h"
#include "broker/control/voters/raft_transport.h"
#include "broker/node/image_trace.h"
#include "broker/node/publisher.h"

struct flight {
    struct quorum_entry entry;
    struct control *control;
};

struct control {
    struct node *node;
    struct loop *loop;
    struct control_settings settings;
    struct control_ops ops;
    struct ctl_rules rules;
    struct controller *ctl;
    struct quorum *quorum;
    /* There are two connections to the active controller, because responses on a connection arrive in order,
     * and a heartbeat must not wait behind a client's request. */
    struct controller_channel *channel;    /* for this node's own requests */
    struct controller_channel *forwarding; /* for the forwarded requests of clients */
    struct auto_join *auto_join;           /* NULL if controller.quorum.auto.join.enable is off */
    struct controller_tasks *tasks;
    struct balancer *balancer;
    struct liveness_client *liveness;
    struct raft_transport *transport; /* NULL if this node is only a broker */
    struct observers *observers;
    /* NULL until this node first fetches the metadata log or a snapshot. */
    struct metadata_fetch_client *fetch_client;
    /* The call that returns when fetch_client has stopped; `transport` stops next. */
    struct msg disconnect;
    /* The call to complete when fetch_client and `transport` have stopped. */
    struct msg *disconnected;
    /* The ids of the other controllers whose processes are known to have ended. The module in the field
     * `transport` reports them, or the module in `liveness` if this node is only a broker. */
    int32_t dead[RAFT_PEERS_MAX];
    int n_dead;
    bool quorum_lost;    /* too many voters are dead to elect a leader, as last reported */
    bool knows_leader;   /* the quorum's last report has named a leader */
    int32_t last_leader; /* the last leader that the quorum has named; -1 if it has named none yet */
    /* On a voter: when this node last ceased to know a leader of the quorum. On an observer (a node that
     * doesn't vote): when a voter's response last named a leader. */
    int64_t leader_seen_ns;
    /* A copy of leader_seen_ns that other loops can read. It is INT64_MAX while this node is a voter that has
     * a leader. */
    _Atomic int64_t leaderless_since_ns;
    int n_voters;                  /* the number of voters in the newest list of voters */
    _Atomic int16_t kraft_version; /* kraft.version, from the newest list of voters */
    struct publisher *publisher;
    struct image_trace image_trace;
    struct decision_events events;
    struct flight flight[CTL_FLIGHT_MAX];
    struct ctl_request bootstrap_request; /* writes the first records of a new cluster */
    struct bootstrap bootstrap;
    struct arena bootstrap_arena;
    bool bootstrapping;
    struct msg turn;
    bool turn_posted;
    /* True while a commit of the metadata log is being handled. Meanwhile, responses wait in the list
     * `decided` until the metadata image with their records has been published to the other event loops. */
    bool committing;
    /* The calls whose responses wait while `committing` is true; linked by control_call.ctl.link. */
    struct list decided;
    /* The calls whose response waits until their change is visible on this broker. They are linked by
     * control_call.ctl.link. */
    struct list waiting_for_image;
    bool responded_before_image;    /* a response was sent before its change was visible here */
    bool on_reserve;                /* the metadata disk is full, so the log uses its reserved space */
    struct list held;               /* calls that wait for disk space; linked by control_call.ctl.link */
    struct list awaiting_successor; /* see control_call.awaits_successor; linked by control_call.ctl.link */
    bool leads;                     /* this node leads the quorum */
    bool publishing;                /* control_start_publishing() was called */
    bool ending;                    /* control_end_calls() was called */
    struct msg *stopped;
    struct msg quorum_stopped;
};

/* ---- control.c ---- */
/* Schedules the handling of the requests that wait for the controller, for a later iteration of the control
 * loop. */
void control_schedule_turn(struct control *c);
void control_submit(struct control *c, struct ctl_request *r);
/* control_on_image_changed() passes the newest committed metadata image to the modules of the control loop
 * that depend on it: the controller's tasks and the quorum. control_publish_image() does the same, and also
 * sends the image to the other event loops, once control_start_publishing() has been called. */
void control_on_image_changed(struct control *c);
void control_publish_image(struct control *c);
/* Writes the first records of a new cluster, if the metadata log has none. Call it when this node has become
 * the active controller. */
void control_bootstrap(struct control *c);

/* ---- control_calls.c ---- */
/* Releases the requests that wait for free space on the metadata disk. If `err` is E_OK, the requests are
 * submitted to this node's controller, in their order. Otherwise each request is forwarded to the active
 * controller, or ends with the error `err` if it can't be forwarded. */
void control_release_held(struct control *c, enum err err);
/* Sends the responses that waited until the image with their changes was published. */
void control_send_responses(struct control *c);
/* Sends the responses that waited until this node knows the next leader of the quorum. */
void control_end_waits_for_successor(struct control *c);

/* ---- control_visible.c ---- */
/* Delays the call's response if some event loop of this broker doesn't yet have a metadata image with the
 * call's change. Returns true if the response was queued, and false if the caller may send it now. */
bool wait_for_image(struct control_call *call);
void send_visible_responses(struct control *c); /* sends the queued responses whose change is visible now */
/* Sends all responses that wait_for_image() has queued, even if this broker's metadata doesn't show their
 * changes yet. */
void send_waiting_responses(struct control *c);

/* ---- control_quorum.c ---- */
void control_quorum_start(struct control *c);
void control_propose(void *arg, struct ctl_batch *b);
/* Notes whether a voter's process is dead. This is the callback liveness_client_ops.voter_dead. */
void control_set_voter_dead(void *arg, int32_t node, bool is);
