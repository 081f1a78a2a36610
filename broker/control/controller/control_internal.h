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
    /* The nodes whose processes have ended. `transport` reports them, or `liveness` does if this node has no
     * transport. */
    int32_t dead[RAFT_PEERS_MAX];
    int n_dead;
    bool quorum_lost;  /* too many voters are dead to elect a leader, as last reported */
    bool knows_leader; /* the quorum's last report has named a leader */
    /* On a voter: when this node lost its leader. On an observer: when a voter last named a leader. */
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
    /* A commit is being handled, so responses wait in `decided` until the image with their records is
     * published. */
    bool committing;
    struct list decided; /* calls that wait while `committing`; linked by control_call.ctl.link */
    /* The calls whose response waits until their change is visible on this broker. They are linked by
     * control_call.ctl.link. */
    struct list waiting_for_image;
    bool responded_before_image; /* a response was sent before its change was visible here */
    bool on_reserve;             /* the metadata disk is full, so the log uses its reserved space */
    struct list held;            /* calls that wait for disk space; linked by control_call.ctl.link */
    bool leads;                  /* this node leads the quorum */
    bool publishing;             /* control_start_publishing() was called */
    bool ending;                 /* control_end_calls() was called */
    struct msg *stopped;
    struct msg quorum_stopped;
};

/* ---- control.c ---- */
/* Has the control loop decide the waiting requests in one of its next turns. */
void control_schedule_turn(struct control *c);
void control_submit(struct control *c, struct ctl_request *r);
/* Call control_on_image_changed() when there is a new committed image. control_publish_image() sends that
 * image to all loops. */
void control_on_image_changed(struct control *c);
void control_publish_image(struct control *c);
/* Writes the first records of a new cluster, if the metadata log has none. Call it when this node has become
 * the active controller. */
void control_bootstrap(struct control *c);

/* ---- control_calls.c ---- */
/* Ends the calls that wait for disk space with the error `err`. If `err` is E_OK, submits those calls for a
 * decision instead, in their order. */
void control_release_held(struct control *c, enum err err);
/* Sends the responses that waited until the image with their changes was published. */
void control_send_responses(struct control *c);

/* ---- control_visible.c ---- */
/* Queues the call's response if its change isn't yet visible on all loops of this broker. Returns true if the
 * response was queued. */
bool wait_for_image(struct control_call *call);
void send_visible_responses(struct control *c); /* sends the queued responses whose change is visible now */
/* Sends all queued responses, even if their change isn't visible. */
void send_waiting_responses(struct control *c);

/* ---- control_quorum.c ---- */
void control_quorum_start(struct control *c);
void control_propose(void *arg, struct ctl_batch *b);
/* Notes whether a voter's process is dead. This is the callback liveness_client_ops.voter_dead. */
void control_set_voter_dead(void *arg, int32_t node, bool is);
