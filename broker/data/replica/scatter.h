/* A request may name many partitions, which different serving loops own. A "scatter" takes the request's
 * partitions to the loops that own them, and comes back to the request's loop when all these loops have
 * finished.
 *
 * An "item" is one partition of the request. A "shard" is the items that one loop gets, and that loop is the
 * shard's owner. The shard of the request's own loop runs in the
 * same turn, on the same thread.
 *
 *     the request's loop:  scatter_add() for each partition ─► scatter_send()                   done()
 *                                                                 │                               ▲
 *     each owner:          load the partitions ◄──────────────────┘                               │
 *                            └─► visit(item) for all items ─► finish(shard) ─► shard_return() ────┘
 *
 * Loop:   call scatter_*() on the request's loop. visit(), finish() and shard_return() run on the shard's
 *         owner.
 * Steps:  a shard first waits until the thread pool has prepared all its partitions (partition_prepare()). A
 *         shard with many items is processed in several callbacks, so that its loop serves other work in
 *         between.
 * Memory: from the request's arena, or on an owner from the shard's arena. Only the loops that take part have
 *         a shard. Items are embedded in the handler's own structs, and must stay valid until done().
 * Limit:  once the request has exceeded its memory limit, the remaining items get E_NOMEM instead of visit().
 *         The request then fails without done(), unless `must_finish` is set.
 * Order:  two scatters of one connection reach a partition in the order of their scatter_send(). The items of
 *         a shard keep the order in which they were added. done() runs once for each scatter_send(), and
 *         never inside that call. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/request/request.h"

struct scatter_item {
    struct scatter_item *next; /* the request's next partition that goes to the same event loop */
    struct partition_id id;
    enum err err;               /* the result for this partition */
    struct serving_loop *owner; /* the loop that owns the partition */
};

/* One step of a request's long work on a serving loop. See shard_await_turn(). */
struct shard_turn {
    struct list link;
    struct shard *shard;
    void (*run)(struct shard_turn *turn);
};

struct shard {
    struct msg call;
    struct scatter *scatter;
    struct shard *next; /* the same request's part for the next event loop */
    struct serving_loop *owner;
    struct scatter_item *first;
    struct scatter_item *last;
    /* Zeroed memory of scatter.shard_state_bytes, for the handler's own use. */
    void *state;
    /* Memory for use on the shard's loop, which lasts as long as the request. */
    struct arena arena;
    int holds;                       /* shard_hold() calls that shard_release() hasn't matched yet */
    struct scatter_item *current;    /* the next partition for which the callback visit() will run */
    struct scatter_item *unprepared; /* the next item whose partition must be prepared */
    const struct scatter_item *awaited_again;
    int n_waits;      /* how many waits, such as loads of logs, must end before visit() may run */
    struct list link; /* in serving_loop.long_shards */
    int n_items;
    int n_appended;             /* partitions appended to since this shard last waited for file descriptors */
    struct shard_turn turn;     /* the step that processes the shard's next items */
    struct stopwatch stopwatch; /* the shard's copy of the request's stopwatch */
};

struct scatter {
    struct request *request;
    const void *sender; /* the request's connection; only compared, never used */
    /* Called for each partition, on the loop that owns the partition. May be NULL. */
    void (*visit)(struct shard *shard, struct scatter_item *item);
    /* Called once on each event loop that takes part, after visit() has run for all the request's partitions
     * on that loop. The callback must lead to exactly one shard_return(), at once or later. */
    void (*finish)(struct shard *shard);
    void (*done)(struct scatter *s);
    /* If true, finish() and done() run even if the request has exceeded its memory limit, because they free
     * other resources. */
    bool must_finish;
    enum partition_use use; /* what the partitions are prepared for; FOR_READING by default */
    /* If true, the added partitions only select the event loops that are called, and no partition's log is
     * loaded. */
    bool uses_no_logs;
    /* If true, the work on a partition waits while its log has too many bytes that aren't on disk
     * (storage/back_pressure.h), and while this broker is about to lead the partition (handover.c). */
    bool may_hold_appends;
    /* If true, the request deletes records, so it waits while partitions_hold_removals() has paused
     * deletions. */
    bool removes_records;
    size_t shard_state_bytes;
    struct shard *shards;
    /* The request's parts (shards), by the index of the event loop to which each goes; NULL while there is at
     * most one shard. */
    struct shard **by_loop;
    int n_shards;
    int pending;      /* how many event loops haven't finished their part yet */
    struct msg empty; /* the message that calls done() if no partition was added */
    void *state;      /* for the handler's own use */
};

struct scatter *scatter_new(struct request *r, void (*visit)(struct shard *, struct scatter_item *),
                            void (*finish)(struct shard *), void (*done)(struct scatter *));
/* Sets the item's topic id, and the serving loop that owns the item's partition. item->id.index must be set
 * already. */
void scatter_set_destination(const struct request *r, struct scatter_item *item,
                             const struct image_topic *topic);
/* Adds one partition of the request (`item`) to the work for the event loop that owns the partition. Call
 * scatter_set_destination() for the item first. */
void scatter_add(struct scatter *s, struct scatter_item *item);
/* Adds one partition of the request (`item`) to `shard`, the work for one event loop. Unlike scatter_add(),
 * it doesn't look the shard up. */
void shard_add(struct shard *shard, struct scatter_item *item);
/* Returns the request's part (shard) for the event loop `owner`, and creates that shard if there is none. */
struct shard *scatter_shard(struct scatter *s, struct serving_loop *owner);
/* Sends the request's partitions to the event loops that own them. The callback done() runs when all these
 * loops have finished. The function may then be called again. */
void scatter_send(struct scatter *s);
/* Sends the request's partitions to their event loops, as scatter_send() does, but also calls the serving
 * loops that own none of these partitions. */
void scatter_send_to_all(struct scatter *s);
void shard_return(struct shard *shard);
/* shard_hold() keeps the shard (a request's work on one event loop) from counting as finished until a
 * matching shard_release(), for example while a partition waits for its followers. A shard begins with one
 * hold, which the callback finish() releases. The last release calls shard_return(), which hands the shard
 * back to the request's loop. */
void shard_hold(struct shard *shard);
void shard_release(struct shard *shard);
/* Calls shard_release(), and makes the metrics count the time that the shard (a request's work on one event
 * loop) still waits as TIME_REMOTE. The callback finish() uses this function if the shard's remaining waits
 * are for other nodes. */
void shard_await_remote(struct shard *shard);
/* Sets the phase of the request, such as local or remote time, under which the metrics count the time that
 * `shard` spends from now on. A shard arrives on its event loop in TIME_LOCAL. */
void shard_enter_phase(struct shard *shard, enum request_phase phase);
/* Queues one step of a request's long work on the shard's event loop, and calls `run` for the step later. The
 * steps of different users take turns. However many steps are queued, the loop's other work waits for at most
 * one step. */
void shard_await_turn(struct shard *shard, struct shard_turn *turn, void (*run)(struct shard_turn *turn));

#define scatter_each_shard(it, s) for (struct shard *it = (s)->shards; it; it = it->next)
/* Iterates over all partitions (items) that were added to the scatter `s`, whichever event loop owns them. */
#define scatter_each(it, s)                                                                                  \
    scatter_each_shard (it##_shard, s)                                                                       \
        for (struct scatter_item *it = it##_shard->first; it; it = it->next)
