/* Publishes images and settings from the control loop to the other loops (node.h, Images).
 * Loop:   the control loop. Only a slot's `adopted` runs on the slot's loop.
 * Memory: one `struct published` for each loop and image. A loop posts it back after it has adopted a newer one.
 *         Only the control loop counts references to images and settings. */
#pragma once
#include "broker/node/node.h"

struct publisher;
struct publisher *publisher_new(struct node *node, struct loop *control, struct free_list *free_list,
                                const struct config *base);
/* Registers a loop's slot. It gets the newest image at once if there is one. */
void publisher_add_slot(struct publisher *p, struct image_slot *slot, struct loop *loop, bool serves_requests,
                        void (*adopted)(struct image_slot *, const struct published *,
                                        const struct published *));
/* Wakes the loops that serve requests at once instead of within WAKE_MS (publisher.c), because a response waits for them. */
void publisher_wake_now(struct publisher *p);
/* The lowest offset that any of them has adopted. */
int64_t publisher_adopted_offset(const struct publisher *p);
/* `on_adopted` runs whenever one of them has adopted an image. */
void publisher_on_adopted(struct publisher *p, void (*on_adopted)(void *arg), void *arg);
/* Computes the settings under the loaded image, before anything is published. */
void publisher_load_config(struct publisher *p, const struct image *image);
/* Call it before you publish a snapshot that has come from the leader. */
void publisher_note_snapshot(struct publisher *p, const struct image *snapshot);
/* Does nothing if the image is the last one. */
void publisher_publish(struct publisher *p, struct image *image);
const struct config *publisher_config(const struct publisher *p); /* in force on the control loop */
/* Publishes nothing more; the loops may stop. */
void publisher_stop(struct publisher *p);
/* All loops with slots must have stopped. */
void publisher_drop(struct publisher *p);
