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
/* Lets the controller test whether a broker's port accepts connections, which is how it finds dead brokers.
 * The tests run on the event loop `net`, which has the connections between nodes. Call this once that loop
 * runs. */
void controller_tasks_open(struct controller_tasks *o, struct net_loop *net);
void controller_tasks_set_image(struct controller_tasks *o, const struct image *image);
void controller_tasks_set_active(struct controller_tasks *o, bool leads);
const struct broker_health *controller_tasks_health(const struct controller_tasks *o);
const struct reported_logs *controller_tasks_logs(const struct controller_tasks *o);
/* Stores the broker epoch with which the broker in this same process has registered, so that the controller
 * doesn't check whether that broker is alive. */
void controller_tasks_set_own_epoch(struct controller_tasks *o, int64_t epoch);
/* Notes that a Raft message or a fetch of the metadata has come from `node`. That node is alive, so if its
 * broker's heartbeats are late, the controller waits twice as long before it fences the broker. */
void controller_tasks_note_message(struct controller_tasks *o, int32_t node);
/* Completes call->in with data that the metadata doesn't have, just before the controller decides the
 * request. A broker's registration or heartbeat gets what this controller knows of that broker's connections
 * and session. A request about a delegation token gets the index of the tokens. The function also stores the
 * reports of health and of logs that a heartbeat carries. */
void controller_tasks_before_decision(struct controller_tasks *o, const struct control_call *call);
/* Reacts to a request that the controller has just decided. After a broker's heartbeat, it notes whether a
 * controlled shutdown has begun. After a change of settings, it checks again whether unhealthy replicas can
 * leave their ISRs. */
void controller_tasks_after_decision(struct controller_tasks *o, const struct control_call *call);
/* Starts no new task from now on. Posts the message `ended` once the tasks no longer use any other loop. */
void controller_tasks_stop(struct controller_tasks *o, struct msg *ended);
void controller_tasks_drop(struct controller_tasks *o);

/* Handles a fast heartbeat, which only says that a broker's process still runs (liveness/liveness_client.h).
 * Notes the heartbeat and responds to it, without changing any metadata. Call it on the request's loop. */
void handle_fast_heartbeat(struct request *r);
/* Marks the connection of `r` as belonging to this broker. Until the connection closes, the controller takes
 * it as a sign that the broker is alive. Call this on the connection's event loop, when the broker's
 * heartbeat `r` has arrived. `dedicated` is true if the connection exists only to show that the broker is
 * alive. The controller may close such a connection to see whether the broker reconnects. */
void track_broker_connection(struct request *r, int32_t broker, int64_t epoch, bool dedicated);
