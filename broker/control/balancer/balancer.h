/* Runs the rounds of the balancer while this node is the active controller. README.md has the picture.
 *
 * Loop:   the control loop. `submit` never runs inside these functions.
 * Memory: it holds a reference to the newest image. The settings are lent until the next ones.
 * Always: 1. One round runs at a time.
 *         2. A plan is dropped if a broker, a broker setting or the active controller has changed while it was made.
 *         3. With the mode off or a single broker, and no move of its own, it sets no timer and calls nobody. */
#pragma once
#include "broker/control/balancer/state.h"
#include "broker/node/node.h"
#include "metadata/controller.h"

struct balancer_options {
    struct node *node;
    struct loop *loop;
    struct free_list *free_list; /* of the images */
    const struct broker_health *health;
    void (*submit)(void *arg, struct ctl_request *r);
    void *arg;
};

struct balancer *balancer_new(const struct balancer_options *options);
/* Call it with each image that has been published to the loops. */
void balancer_set_image(struct balancer *b, struct image *image, const struct config *config);
int64_t balancer_hold_ms(const struct balancer *b); /* for struct ctl_rules; it needs an image */
void balancer_set_active(struct balancer *b, bool leads);
/* Returns `call` when it uses no other loop any more. */
void balancer_stop(struct balancer *b, struct msg *call);
void balancer_drop(struct balancer *b); /* after its decision has ended */
