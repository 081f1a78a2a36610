/* The work that the active controller does by itself, without a request:
 *
 * - It fences dead brokers (liveness/broker_liveness.h).
 * - It moves leaderships off unhealthy replicas, and takes unhealthy replicas out of ISRs (give_way.h).
 * - It elects leaders for partitions whose ISR is empty, by comparing the replicas' logs (log_elections.h).
 * - It elects preferred leaders (auto.leader.rebalance.enable).
 * - It elects leaders outside the ISR where unclean.leader.election.enable allows that.
 * - Shortly after it has become active, it elects the leaders that the previous controller didn't get to
 *   elect.
 *
 * Loop:   the control loop, except that the last two functions run on the connection's loop. The callback
 *         `submit` may run inside the other functions.
 * Memory: an image must stay valid until the next image is set. */
#pragma once
#include "broker/control/controller/control.h"

struct controller_tasks;

struct controller_tasks_ops {
    void (*submit)(void *arg, struct ctl_request *r);
    void *arg;
};

struct controller_tasks *controller_tasks_new(struct node *node, struct loop *control,
                                              const struct controller_tasks_ops *ops);
/* Call this once the loop `net`, which has the connections between nodes, runs. From then on, the controller
 * can test whether a broker's port accepts connections. */
void controller_tasks_open(struct controller_tasks *o, struct net_loop *net);
void controller_tasks_set_image(struct controller_tasks *o, const struct image *image);
void controller_tasks_set_active(struct controller_tasks *o, bool leads);
const struct broker_health *controller_tasks_health(const struct controller_tasks *o);
const struct reported_logs *controller_tasks_logs(const struct controller_tasks *o);
/* Tells the tasks that the broker in this process has registered with this broker epoch. */
void controller_tasks_set_own_epoch(struct controller_tasks *o, int64_t epoch);
/* Call this before a request is decided. It adds to the decision's input what the metadata doesn't have: what
 * this controller knows about the requesting broker, or the index of the delegation tokens. */
void controller_tasks_before_decision(struct controller_tasks *o, const struct control_call *call);
/* Call this after a request was decided. It notes whether a heartbeat has begun a controlled shutdown, and
 * whether settings have changed. */
void controller_tasks_after_decision(struct controller_tasks *o, const struct control_call *call);
/* Starts no new task from now on. Posts the message `ended` once the tasks no longer use any other loop. */
void controller_tasks_stop(struct controller_tasks *o, struct msg *ended);
void controller_tasks_drop(struct controller_tasks *o);

/* Handles a fast heartbeat, which only says that a broker's process still runs (liveness/liveness_client.h).
 * Notes the heartbeat and responds to it, without changing any metadata. Call it on the request's loop. */
void handle_fast_heartbeat(struct request *r);
/* Call this, on the connection's loop, when a broker's heartbeat has arrived on the connection of `r`. Until
 * the connection closes, it counts as a sign that this broker is alive. `dedicated` is true if the connection
 * exists only for that purpose, so that the controller may close it to see whether the broker reconnects. */
void track_broker_connection(struct request *r, int32_t broker, int64_t epoch, bool dedicated);
