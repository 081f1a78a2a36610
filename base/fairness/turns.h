/* A queue that serves its users round-robin. However many items one user has queued, the first item of
 * another user waits for only one of those items. This makes the work fair only if the caller limits how many
 * items it has taken and not yet finished.
 *
 * Loop:   only one event loop at a time may use a queue.
 * Memory: an item embeds a struct list. list_remove() takes an item out of the queue at any time.
 * Order:  1. The items of one user leave in the order in which they were added.
 *         2. Between two items of one user, each other user that has waited all that time has had a turn. */
#pragma once
#include "base/containers/list.h"
#include "base/containers/map.h"

struct turns {
    struct map users; /* the users with queued items, in the order of their next turns */
};

void turns_init(struct turns *t, struct heap *heap);
/* Frees the queue's memory. The queue must be empty. */
void turns_drop(struct turns *t);
/* Queues an item for a user. `user` is a hash of the user's name. */
void turns_add(struct turns *t, uint64_t user, struct list *item);
/* Removes and returns the oldest item of the user whose turn it is. Returns NULL if the queue is empty. */
struct list *turns_take(struct turns *t);
/* Like turns_take(), but skips the users for which `may_go` returns false. The skipped users keep their
 * places in the queue. */
struct list *turns_take_if(struct turns *t, bool (*may_go)(uint64_t user, void *arg), void *arg);
bool turns_empty(const struct turns *t);
