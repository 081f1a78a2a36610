/* One request, many partitions, several DISK loops: takes a request's partitions to the loops that own them, and comes back to its
 * NET loop when all have finished. A shard is the part of a request that one DISK loop gets. A pass is one trip there and back.
 *
 *   NET: scatter_add() per partition → scatter_send() ─► DISK: each(item) …, pass(shard) ─► shard_return() ─► NET: done()
 *
 * Loop:   scatter_*() on the request's NET loop; each(), pass() and shard_return() on the shard's DISK loop.
 * Steps:  a shard with many items takes several callbacks, so that its loop serves others in between.
 * Memory: all from the request's arena; on a DISK loop, from the shard's. Items are embedded in the handler's own structs and
 *         lent until done().
 * Limit:  once the request has exceeded its memory, the remaining items get E_NOMEM instead of each(), and the request fails
 *         without done(), unless must_finish is set.
 * Order:  two scatters of one connection reach a partition in the order of their scatter_send(). The items of a shard keep the order
 *         in which they were added. done() runs once for each scatter_send(), and never inside it. */
#pragma once
#include "broker/net/request.h"
#include "broker/node/partition_id.h"

struct scatter_item {
    struct scatter_item *next; /* of its shard */
    struct partition_id id;
    enum err err;           /* the result for this partition */
    struct disk_loop *disk; /* the loop that owns the partition */
};

struct shard {
    struct msg call;
    struct scatter *scatter;
    struct disk_loop *disk;
    struct scatter_item *first;
    struct scatter_item *last;
    bool wanted;                  /* it takes part in a pass, even without items */
    void *state;                  /* the handler's own */
    struct arena arena;           /* allocations last as long as the request */
    int holds;                    /* shard_hold() */
    struct scatter_item *current; /* the next one for each() */
    struct list link;             /* in disk_loop.long_shards */
};

struct scatter {
    struct request *request;
    const void *sender; /* the request's connection; only compared */
    void (*each)(struct shard *shard, struct scatter_item *item); /* may be NULL */
    void (*pass)(
        struct shard *shard); /* after all items; must lead to one shard_return(), at once or later */
    void (*done)(struct scatter *s);
    /* Run pass() and done() even if the request has exceeded its memory, because they free other resources. */
    bool must_finish;
    struct shard *shards; /* one for each DISK loop */
    int n_shards;
    int pending;      /* shards that haven't returned */
    struct msg empty; /* calls done() if there were no items */
    void *state;      /* the handler's own */
};

struct scatter *scatter_new(struct request *r, void (*each)(struct shard *, struct scatter_item *),
                            void (*pass)(struct shard *), void (*done)(struct scatter *));
/* Sets the item's topic id and loop. item->id.index is set already. */
void scatter_set_destination(const struct request *r, struct scatter_item *item,
                             const struct image_topic *topic);
void scatter_add(struct scatter *s, struct scatter_item *item); /* after scatter_set_destination() */
void shard_add(struct shard *shard, struct scatter_item *item); /* the same, when the shard is known */
/* Calls the loops that have items or are wanted. May be called again once done() has run. */
void scatter_send(struct scatter *s);
void scatter_send_to_all(struct scatter *s); /* to every loop, items or not */
void shard_return(struct shard *shard);
/* The same, but doesn't wake the NET loop (loop_return_quietly()). For a request that has one shard, and nothing to do before
 * another message comes. */
void shard_return_quietly(struct shard *shard);
/* For items that wait for an event. A shard begins with one hold, which pass() releases. The last release returns the shard. */
void shard_hold(struct shard *shard);
void shard_release(struct shard *shard);
