/* One request, many partitions, several serving loops: takes a request's partitions to the loops that own them, and comes back to the
 * request's loop when all have finished. A shard is the part of a request that one loop gets. A pass is one trip there and back. The
 * shard of the request's own loop runs in the same turn, on the same thread.
 *
 *   scatter_add() per partition → scatter_send() ─► owner: prepare, each(item) …, pass(shard) ─► shard_return() ─► done()
 *
 * Loop:   scatter_*() on the request's loop; each(), pass() and shard_return() on the shard's owner.
 * Steps:  a shard first waits until the pool has prepared all its partitions (partition_prepare()). One with many items takes several
 *         callbacks, so that its loop serves others in between.
 * Memory: all from the request's arena; on its owner, from the shard's. Only loops that take part have a shard. Items are embedded in the
 *         handler's own structs and lent until done().
 * Limit:  once the request has exceeded its memory, the remaining items get E_NOMEM instead of each(), and the request fails
 *         without done(), unless must_finish is set.
 * Order:  two scatters of one connection reach a partition in the order of their scatter_send(). The items of a shard keep the order
 *         in which they were added. done() runs once for each scatter_send(), and never inside it. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/request/request.h"

struct scatter_item {
    struct scatter_item *next; /* of its shard */
    struct partition_id id;
    enum err err;               /* the result for this partition */
    struct serving_loop *owner; /* the loop that owns the partition */
};

/* A step of long work for a shard. */
struct shard_turn {
    struct list link;
    struct shard *shard;
    void (*run)(struct shard_turn *turn);
};

struct shard {
    struct msg call;
    struct scatter *scatter;
    struct shard *next; /* of its scatter */
    struct serving_loop *owner;
    struct scatter_item *first;
    struct scatter_item *last;
    void *state;                     /* the handler's own: scatter.shard_state_bytes, zeroed */
    struct arena arena;              /* allocations last as long as the request */
    int holds;                       /* shard_hold() */
    struct scatter_item *current;    /* the next one for each() */
    struct scatter_item *unprepared; /* the next one to prepare */
    const struct scatter_item *awaited_again;
    int n_waits;      /* before each() may begin */
    struct list link; /* in serving_loop.long_shards */
    int n_items;
    int n_appended;             /* since it last waited for descriptors */
    struct shard_turn turn;     /* for its next items */
    struct stopwatch stopwatch; /* its copy of the request's */
};

struct scatter {
    struct request *request;
    const void *sender; /* the request's connection; only compared */
    void (*each)(struct shard *shard, struct scatter_item *item); /* may be NULL */
    /* Runs after all items. It must lead to one shard_return(), at once or later. */
    void (*pass)(struct shard *shard);
    void (*done)(struct scatter *s);
    /* Run pass() and done() even if the request has exceeded its memory, because they free other resources. */
    bool must_finish;
    enum partition_use use; /* for which the partitions are prepared; FOR_READING unless it is set */
    bool uses_no_logs;      /* the items only say which loops take part, so nothing is prepared */
    bool yields_to_disk;    /* an item waits while its log has too much backlog (storage/back_pressure.h) */
    bool removes_records;   /* its items wait while partitions_hold_removals() is on */
    size_t shard_state_bytes;
    struct shard *shards;
    struct shard **by_loop; /* by the owner's index; NULL while there is at most one shard */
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
struct shard *scatter_shard(struct scatter *s, struct serving_loop *owner); /* makes it if there is none */
/* Calls the owners of all shards. May be called again once done() has run. */
void scatter_send(struct scatter *s);
void scatter_send_to_all(struct scatter *s); /* to every loop, items or not */
void shard_return(struct shard *shard);
/* For items that wait for an event. A shard begins with one hold, which pass() releases. The last release returns the shard. */
void shard_hold(struct shard *shard);
void shard_release(struct shard *shard);
/* The release of a pass() whose other holds wait for other nodes. The metrics count that time as TIME_REMOTE. */
void shard_await_remote(struct shard *shard);
void shard_enter_phase(struct shard *shard, enum request_phase phase); /* it arrives in TIME_LOCAL */
/* Calls `run` later. Users take turns, and the loop's other work waits for one step, however many are queued. */
void shard_await_turn(struct shard *shard, struct shard_turn *turn, void (*run)(struct shard_turn *turn));

#define scatter_each_shard(it, s) for (struct shard *it = (s)->shards; it; it = it->next)
/* Iterates over all items of all shards. */
#define scatter_each(it, s)                                                                                  \
    scatter_each_shard (it##_shard, s)                                                                       \
        for (struct scatter_item *it = it##_shard->first; it; it = it->next)
