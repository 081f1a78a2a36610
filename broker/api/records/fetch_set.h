/* Reads the partitions of a Fetch request or of a fetch session, which different serving loops own, and waits
 * for their changes.
 *
 * A "part" is one partition of the fetch (fetch_part.h). A "shard" is the parts that one loop owns, and that
 * loop is the shard's "owner". "Home" is the request's loop. A "sweep" calls the owners that have something
 * to read, and ends when all have returned. A sweep reads only the parts that are unread or have changed.
 *
 *     home (the request's loop)                          a shard's owner
 *       fetch_set_read() ──────────── the sweep ─────────► reads the parts, and watches them
 *       on_event() ◄────────────────────────────────────────┘
 *       on_event() ◄───────────────── the wake ──────────── a watched partition changes
 *
 * Loop:   all functions run at home. The watches on partitions belong to the owners. The parts and the reader
 *         belong to the owners during a sweep, and to home otherwise. The callback on_event() is never called
 *         during a sweep, so it may use the parts and the reader.
 * Wakes:  each shard has one "wake" message. A sweep takes the message to the owner, and the owner sends it
 *         home at the first change of a watched partition. So only a shard whose wake is at home needs a
 *         sweep, and the other owners aren't disturbed. This holds between a session's requests, too.
 * Disk:   the thread pool reads records that aren't in the page cache. A part has at most one such job, and
 *         the job may outlive its request.
 * Memory: a part must stay valid until fetch_set_forget() frees it, or until the set has closed. */
#pragma once
#include "broker/api/records/fetch_part.h"

struct fetch_set {
    struct heap *heap;
    /* True if the set belongs to a fetch session, and so lasts for several requests. Its partitions are then
     * always watched for changes. */
    bool is_session;
    /* The partitions that may go into the next response, in the response's order. They are linked by
     * fetch_part.active. */
    struct list active;
    int n_active;
    int jobs; /* the jobs that are reading records in the thread pool */
    /* The bytes of memory for the shards, which group the fetch's partitions by the event loop that owns
     * them. */
    size_t shard_bytes;

    /* Only fetch_set.c uses the remaining fields. */
    struct loop *home;
    struct fetch_shard *shards;
    /* The groups of partitions ("shards"), by the index of the event loop that owns them. NULL while there is
     * at most one shard. */
    struct fetch_shard **by_loop;
    const struct fetch_reader *reader; /* the sender of the current request */
    /* How many sweeps the current request has begun. */
    int sweeps;
    /* How many calls to the partitions' event loops haven't returned yet. While there are any, a sweep
     * is running. */
    int calls;
    /* The thread pool's disk reads that have ended while the partitions' event loops were reading, and that
     * wait to be handled. */
    struct list finished_jobs;
    /* If true, the thread pool skips the set's queued jobs. This is the only field that the pool reads. */
    atomic_bool is_abandoned;
    struct msg begin;
    void (*on_event)(void *arg);
    void *arg;
    void (*on_closed)(struct fetch_set *set);
};

void fetch_set_init(struct fetch_set *set, struct heap *heap, bool is_session);
/* Releases all partitions of the set. `closed` is called when the other event loops and the thread pool no
 * longer use the set's partitions, which may be inside this call. */
void fetch_set_close(struct fetch_set *set, void (*closed)(struct fetch_set *set));

/* ---- parts ---- */

/* Adds a partition of the fetch (`part`) to those that may go into the next response (set->active), unless it
 * is there already. */
void fetch_set_activate(struct fetch_set *set, struct fetch_part *part);
void fetch_set_deactivate(struct fetch_set *set, struct fetch_part *part);
/* Takes a partition of the fetch (`part`) out of the set, and frees `part`, now or later. `part` must point
 * to the start of a heap allocation. */
void fetch_set_forget(struct fetch_set *set, struct fetch_part *part);
void fetch_set_place(struct fetch_set *set, struct fetch_part *part, struct serving_loop *owner);
/* Marks a partition of the fetch (`part`), so that the next fetch_set_read() reads it. fetch_set_place() must
 * have assigned the partition to its event loop before. */
void fetch_set_mark_unread(struct fetch_part *part);

/* ---- a request ---- */

/* Begins a Fetch request, and asks the event loops that own the partitions to read them for the first time.
 * Until fetch_set_end(), `on_event` is called whenever such a sweep has ended, a disk read in the
 * thread pool has ended, or a watched partition has changed. */
void fetch_set_begin(struct fetch_set *set, struct loop *home, const struct fetch_reader *reader,
                     void (*on_event)(void *arg), void *arg);
/* Ends the Fetch request, and drops the records that were found for all its partitions. */
void fetch_set_end(struct fetch_set *set);
/* Asks the event loops that own the fetch's partitions to read those partitions that are unread or have
 * changed. Adds the partitions that have changed to set->active, from which the response is built. */
void fetch_set_read(struct fetch_set *set);
bool fetch_set_is_reading(const struct fetch_set *set);
bool fetch_set_has_unread(const struct fetch_set *set);
struct fetch_found fetch_set_found(const struct fetch_set *set);
/* Asks the thread pool to load a partition's records into the page cache: the first `len` bytes of the file
 * range in part->records. Does nothing if the pool is already doing that. When the pool has finished,
 * part->warmed or part->err is set. If the bytes were only needed to search for the records
 * (fetch_records.is_search), the partition is marked to be read again. */
void fetch_set_warm(struct fetch_set *set, struct fetch_part *part, size_t len);
/* Makes the thread pool skip the set's queued reads, because nobody needs these records any more. */
void fetch_set_abandon_jobs(struct fetch_set *set);
