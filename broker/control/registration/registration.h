/* Registers this node with the active controller: as a broker, as a controller, or as both. For a broker it
 * also sends the full heartbeats (broker_session.h); liveness/liveness_client.h sends the fast ones.
 * Loop:   the control loop, for all functions and callbacks. No callback runs inside a call of control.h.
 * Order:  new → start → ready → [leave → left] → stop → drop. */
#pragma once
#include "broker/control/controller/control.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/ControllerRegistration.h"

struct BrokerRegistrationRequest;
struct ControllerRegistrationRequest;
struct registration;

struct registration_ops {
    /* This broker has registered with a new epoch. */
    void (*joined)(void *arg, int64_t broker_epoch);
    /* Runs once: the broker is unfenced and every loop has the image that says so. Clients may connect. */
    void (*ready)(void *arg);
    /* After registration_leave(): other brokers lead its partitions now, or the broker has given up waiting for that
     * (broker_session.h says when). */
    void (*left)(void *arg);
    void (*failed)(void *arg, enum err err, const char *what);
    void *arg;
};

struct registration *registration_new(struct node *node, struct loop *control,
                                      const struct registration_ops *ops);
/* Call it when the listeners are open. The requests are lent until the end. NULL: this node doesn't have that
 * role. */
void registration_start(struct registration *m, const struct BrokerRegistrationRequest *broker,
                        const struct ControllerRegistrationRequest *controller);
/* call it when every loop has the image */
void registration_set_image(struct registration *m, const struct image *image);
void registration_set_leader(struct registration *m, bool local);
/* quorum_lost: too many voters are dead to elect a leader, so a shutdown doesn't wait for a hand-over. */
void registration_set_quorum_lost(struct registration *m, bool quorum_lost);
/* node.health or node.log_reports has changed, so the next heartbeat is due. */
void registration_send_health(struct registration *m);
/* True if this broker has registered, and named the epoch that the controller knew. */
bool registration_continues_last_epoch(const struct registration *m);
void registration_leave(struct registration *m);
/* Sends no more requests. One in progress ends with control_end_calls(). */
void registration_stop(struct registration *m);
void registration_drop(struct registration *m);
