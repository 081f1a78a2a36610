/* Registers this node with the active controller: as a broker, as a controller, or as both. For a broker,
 * this module also sends the *full* heartbeats, which carry the broker's state, at the times that
 * broker_session.h decides. The *fast* heartbeats, which only say that the process runs, are sent by
 * liveness/liveness_client.h.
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
    /* Called when this broker has registered, and has got a new broker epoch. */
    void (*joined)(void *arg, int64_t broker_epoch);
    /* Called once, when the broker is unfenced and every event loop of the node has the metadata that says
     * so. From then on, clients may connect. */
    void (*ready)(void *arg);
    /* Called when the controlled shutdown that registration_leave() began has ended. Either other brokers now
     * lead this broker's partitions, or this broker has stopped waiting for that (broker_session.h says
     * when). */
    void (*left)(void *arg);
    void (*failed)(void *arg, enum err err, const char *what);
    void *arg;
};

struct registration *registration_new(struct node *node, struct loop *control,
                                      const struct registration_ops *ops);
/* Begins to register this node with the active controller. `broker` and `controller` are the requests to
 * send; each is NULL if this node doesn't have that role. The requests aren't copied, and must stay valid
 * until registration_drop(). Call this when the node's listeners are open. */
void registration_start(struct registration *m, const struct BrokerRegistrationRequest *broker,
                        const struct ControllerRegistrationRequest *controller);
/* Gives the module a new metadata image, from which it learns whether this broker is fenced. Call it when
 * every event loop of the node has that image. */
void registration_set_image(struct registration *m, const struct image *image);
void registration_set_leader(struct registration *m, bool local);
/* Reports whether too many voters are dead to elect an active controller. While that is so, a shutdown
 * doesn't wait for other brokers to take over this broker's partitions. */
void registration_set_quorum_lost(struct registration *m, bool quorum_lost);
/* Schedules a heartbeat to the active controller. Call it when the broker's health problems (node.health) or
 * the descriptions of its leaderless logs (node.log_reports) have changed. */
void registration_send_health(struct registration *m);
/* Returns true if this broker has registered, and the controller has confirmed the PreviousBrokerEpoch in the
 * registration request. That means that the broker's last clean shutdown was in the last broker epoch that
 * the controller knew. */
bool registration_continues_last_epoch(const struct registration *m);
void registration_leave(struct registration *m);
/* Stops sending registrations and heartbeats. A request that is already in progress continues until the
 * caller calls control_end_calls(). */
void registration_stop(struct registration *m);
void registration_drop(struct registration *m);
