/* The partitions of a fetch or of a fetch session, spread over the loops that own them. A shard is one loop's share. A pass calls the
 * shards that have something to read, and ends when all have returned. It reads only unread parts, and parts that have changed.
 *
 *   home (the request's loop)                          a shard's owner
 *     fetch_set_read() ──────────── the pass ──────────► reads the parts, and watches them
 *     on_event() ◄────────────────────────────────────────┘
 *     on_event() ◄───────────────── the wake ──────────── a watched partition changes
 *
 * Loop:   all functions run at home. The watches belong to the owners. The parts and the reader belong to the owners during a pass, and
 *         to home otherwise. on_event() is never called during a pass, so its code may use them.
 * Wakes:  a shard has one wake message. A pass takes it to the owner if it is at home, and the owner returns it at the first change.
 *         So a shard whose wake is at home needs a pass, and any other isn't disturbed. This holds between a session's requests, too.
 * Disk:   the pool reads cold ranges into memory. A part has at most one such job, which may outlive its request.
 * Memory: the parts are lent until they are forgotten, or the set has closed. */
#pragma once
#include "broker/api/records/fetch_part.h"

struct fetch_set {
    struct heap *heap;
    bool is_session;    /* it lasts for several requests, so its parts are always watched */
    struct list active; /* struct fetch_part.active: those that the next response may have, in its order */
    int n_active;
    int jobs;           /* of the pool */
    size_t shard_bytes; /* the memory of the shards */

    /* Only fetch_set.c uses these. */
    struct loop *home;
    struct fetch_shard *shards;
    struct fetch_shard **by_loop;      /* by the owner's index; NULL while there is at most one shard */
    const struct fetch_reader *reader; /* of the current request */
    int passes;                        /* that the current request has begun */
    int calls;                         /* that haven't returned; a pass is running if there are any */
    struct list finished_jobs;         /* those that have ended during a pass */
    atomic_bool is_abandoned;          /* queued jobs are skipped; the one field that the pool reads */
    struct msg begin;
    void (*on_event)(void *arg);
    void *arg;
    void (*on_closed)(struct fetch_set *set);
};

void fetch_set_init(struct fetch_set *set, struct heap *heap, bool is_session);
/* Lets go of all parts. `closed` is called when the owners and the pool have done so, perhaps inside this call. */
void fetch_set_close(struct fetch_set *set, void (*closed)(struct fetch_set *set));

/* ---- parts ---- */

void fetch_set_activate(struct fetch_set *set, struct fetch_part *part); /* if it isn't active */
void fetch_set_deactivate(struct fetch_set *set, struct fetch_part *part);
/* Takes the part out of the set and frees it, now or later. It must be the start of a block of the heap. */
void fetch_set_forget(struct fetch_set *set, struct fetch_part *part);
void fetch_set_place(struct fetch_set *set, struct fetch_part *part, struct serving_loop *owner);
void fetch_set_mark_unread(struct fetch_part *part); /* a placed part: the next pass reads it */

/* ---- a request ---- */

/* Makes the request's first pass. Until fetch_set_end(), `on_event` is called whenever a pass or a job has ended, or a wake has come. */
void fetch_set_begin(struct fetch_set *set, struct loop *home, const struct fetch_reader *reader,
                     void (*on_event)(void *arg), void *arg);
void fetch_set_end(struct fetch_set *set); /* drops the records of all parts */
/* Makes another pass if a part is unread or a wake has come. It activates the parts that have changed. */
void fetch_set_read(struct fetch_set *set);
bool fetch_set_is_reading(const struct fetch_set *set);
bool fetch_set_has_unread(const struct fetch_set *set);
struct fetch_found fetch_set_found(const struct fetch_set *set);
/* Has the pool read the first `len` bytes of the part's range, unless it is at it already. Afterwards the part has `warmed` or `err`
 * set. If the range was a search's, the part is unread. */
void fetch_set_warm(struct fetch_set *set, struct fetch_part *part, size_t len);
void fetch_set_abandon_jobs(struct fetch_set *set); /* nobody needs their ranges any more */
