/* A queue in which users take turns. However much work one user has queued, the first item of another waits for only one item of it.
 * That helps only if the caller limits how much it has taken and not yet finished.
 *
 * Loop:   one at a time.
 * Memory: an item embeds a struct list. list_remove() takes it out of the queue at any time.
 * Order:  1. the items of one user leave in the order in which they came
 *         2. between two items of one user, each other user that waited all the time has had a turn */
#pragma once
#include "base/containers/list.h"
#include "base/containers/map.h"

struct turns {
    struct map users; /* in the order of their next turns */
};

void turns_init(struct turns *t, struct heap *heap);
void turns_drop(struct turns *t);                                  /* it must be empty */
void turns_add(struct turns *t, uint64_t user, struct list *item); /* `user` is a hash of the name */
struct list *turns_take(struct turns *t);                          /* NULL: it is empty */
/* The same, but skips the users for which `may_go` returns false. They keep their places. */
struct list *turns_take_if(struct turns *t, bool (*may_go)(uint64_t user, void *arg), void *arg);
bool turns_empty(const struct turns *t);
