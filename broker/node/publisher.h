/* Publishes each new metadata image, with the settings that result from it, from the control loop to the
 * other loops. Each loop has a slot through which it receives images, and "adopts" an image when it switches
 * to that image (see "Images" in node.h).
 * Loop:   the control loop. Only a slot's callback `adopted` runs on the slot's loop.
 * Memory: one `struct published` for each loop and image. A loop posts that struct back after it has adopted
 *         a newer image. Only the control loop counts references to images and settings. */
#pragma once
#include "broker/node/node.h"

struct publisher;
struct publisher *publisher_new(struct node *node, struct loop *control, struct free_list *free_list,
                                const struct config *base);
/* Registers the slot through which `loop` receives images. If an image has been published already, the loop
 * gets the newest image at once. */
void publisher_add_slot(struct publisher *p, struct image_slot *slot, struct loop *loop, bool serves_requests,
                        void (*adopted)(struct image_slot *, const struct published *,
                                        const struct published *));
/* Wakes the event loops that serve requests at once, so that they switch to the newest metadata image. Call
 * it when a response waits for that switch. Without this call, the loops are woken within WAKE_MS
 * (publisher.c). */
void publisher_wake_now(struct publisher *p);
/* Returns the lowest metadata offset among the current images of the loops that serve requests. */
int64_t publisher_adopted_offset(const struct publisher *p);
/* Sets a callback that runs whenever a loop that serves requests has switched to a new image. */
void publisher_on_adopted(struct publisher *p, void (*on_adopted)(void *arg), void *arg);
/* Computes the settings that result from the image that was loaded at the start. Call it before anything is
 * published. */
void publisher_load_config(struct publisher *p, const struct image *image);
/* Notes whether a metadata snapshot from the quorum's leader may come from a restored backup, and if so
 * counts it in published.possible_restores. Call it before you publish the snapshot. */
void publisher_note_snapshot(struct publisher *p, const struct image *snapshot);
/* Sends the metadata image to all event loops. Does nothing if this image was also the last to be
 * published. */
void publisher_publish(struct publisher *p, struct image *image);
/* Returns the image that was published last, or NULL. */
const struct image *publisher_image(const struct publisher *p);
/* Returns the settings that are in force on the control loop. */
const struct config *publisher_config(const struct publisher *p);
/* Stops publishing metadata images, so that the event loops that receive them may stop. */
void publisher_stop(struct publisher *p);
/* Frees the publisher, and releases the metadata images that it holds. Call it only after all event loops
 * that receive images have stopped. */
void publisher_drop(struct publisher *p);
