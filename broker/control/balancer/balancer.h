/* The balancer moves replicas and leaders so that the brokers have an even load, as Cruise Control does for
 * Kafka. It works in *rounds*: each round asks the brokers for their state, makes a plan, and begins a few
 * reassignments. This module runs the rounds while this node is the active controller. README.md has the
 * picture.
 *
 * Loop:   the control loop. The callback `submit` never runs inside these functions.
 * Memory: the balancer holds a reference to the newest image. The settings must stay valid until the next
 *         settings are passed in.
 * Always:
 * 1. One round runs at a time.
 * 2. A plan is dropped if a broker, a broker setting or the active controller has changed while the plan was
 *    being made.
 * 3. If the balancer is off or the cluster has a single broker, and none of the balancer's own reassignments
 *    is running, the balancer sets no timer and sends no request. */
#pragma once
#include "broker/control/balancer/state.h"
#include "broker/node/node.h"
#include "metadata/controller.h"

struct balancer_options {
    struct node *node;
    struct loop *loop;
    struct free_list *free_list; /* where old metadata images wait to be freed */
    const struct broker_health *health;
    void (*submit)(void *arg, struct ctl_request *r);
    void *arg;
};

struct balancer *balancer_new(const struct balancer_options *options);
/* Gives the balancer the newest metadata and settings. Call it with each metadata image that has been
 * published to the node's event loops. */
void balancer_set_image(struct balancer *b, struct image *image, const struct config *config);
/* Returns for how many milliseconds the balancer doesn't undo an operator's reassignment (balancer.hold.ms).
 * Returns 0 if the cluster doesn't use the balancer. The caller stores the result in ctl_rules.hold_ms. Call
 * it only after balancer_set_image(). */
int64_t balancer_hold_ms(const struct balancer *b);
void balancer_set_active(struct balancer *b, bool leads);
/* Stops the balancer. Completes the asynchronous `call` (base/call.h) when the balancer has no work left on
 * any other event loop. */
void balancer_stop(struct balancer *b, struct msg *call);
/* Frees the balancer. Allowed only after the balancer's last request to the controller has ended. */
void balancer_drop(struct balancer *b);
