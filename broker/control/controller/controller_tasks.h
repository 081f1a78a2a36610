/* The background tasks of the active controller:
 *
 *   - it fences dead brokers (liveness/broker_liveness.h)
 *   - it moves leaders off unhealthy replicas, and takes those out of ISRs (give_way.h)
 *   - it compares the logs of partitions whose ISR is empty (log_elections.h)
 *   - it elects preferred leaders (auto.leader.rebalance.enable)
 *   - it elects leaders outside the ISR where unclean.leader.election.enable allows it
 *   - shortly after it became active, it elects the leaders that the previous controller didn't get to elect
 *
 * Loop:   the control loop, but the last two functions run on the connection's loop. `submit` may run inside the
 *         other functions.
 * Memory: the image is lent until the next one. */
#pragma once
#include "broker/control/controller/control.h"

struct controller_tasks;

struct controller_tasks_ops {
    void (*submit)(void *arg, struct ctl_request *r);
    void *arg;
};

struct controller_tasks *controller_tasks_new(struct node *node, struct loop *control,
                                              const struct controller_tasks_ops *ops);
/* Call it once the cluster's loop runs. Brokers' ports can be probed from then on. */
void controller_tasks_open(struct controller_tasks *o, struct net_loop *net);
void controller_tasks_set_image(struct controller_tasks *o, const struct image *image);
void controller_tasks_set_active(struct controller_tasks *o, bool leads);
const struct broker_health *controller_tasks_health(const struct controller_tasks *o);
const struct reported_logs *controller_tasks_logs(const struct controller_tasks *o);
/* The broker in this process has registered with that epoch. */
void controller_tasks_set_own_epoch(struct controller_tasks *o, int64_t epoch);
/* Call it before a decision: adds to its input what is known about the broker, or the index of the tokens. */
void controller_tasks_before_decision(struct controller_tasks *o, const struct control_call *call);
/* Call it after a decision: notes when a heartbeat has begun a controlled shutdown, and when settings have changed. */
void controller_tasks_after_decision(struct controller_tasks *o, const struct control_call *call);
/* Starts no new task. Posts `ended` once the tasks no longer use any other loop. */
void controller_tasks_stop(struct controller_tasks *o, struct msg *ended);
void controller_tasks_drop(struct controller_tasks *o);

/* Notes a fast heartbeat (liveness/liveness_client.h) and responds to it. Nothing is decided. Call it on the request's loop. */
void handle_fast_heartbeat(struct request *r);
/* A heartbeat arrived on this connection, on its loop. The connection counts for that broker until it
 * closes. dedicated: it exists only for liveness, so the controller may close it to see whether the broker
 * reconnects. */
void track_broker_connection(struct request *r, int32_t broker, int64_t epoch, bool dedicated);
