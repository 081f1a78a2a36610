/* Reads a partition's records, by offset or by time, whether they are on the broker's disk or in tiered
 * storage (sources/source.h). Code outside broker/data reads records only through this header.
 *
 * A function that takes a struct record_reader either has its result at once, or returns E_PENDING and calls
 * the reader's resume() later. By then the reason for the wait is over: the thread pool has given the log
 * back, an index is rebuilt, the bytes are in the page cache, or the bucket has had up to a second. Anything
 * else may have changed too. So the caller looks up its partition again, and begins anew:
 *
 *     partition_find() ─► records_find() ─► records_copy(), records_walk() or records_process()
 *            ▲                  │                 │
 *            └──── resume() ◄───┴─── E_PENDING ───┘
 *
 * Loop:   the partition's serving loop. No function here blocks on a disk or on the bucket.
 * Memory: a reader must stay valid while it is pending. A range that was found keeps its file open until the
 *         range is passed on, or dropped.
 * Always: 1. a reader does one thing at a time
 *         2. damage that a reader finds is noted for repair, unless the log may have been truncated since */
#pragma once
#include "base/compression/unpacker.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/storage/jobs.h"
#include "log/read.h"

struct record_reader;
/* The callback of records_process(), which runs in the thread pool. `batches` are whole and intact, and valid
 * only during the call. `codecs` is NULL unless the reader's field `decompresses` is set. */
typedef void (*records_fn)(struct record_reader *r, struct slice batches, struct codec_cache *codecs);

struct record_reader {
    /* The caller sets the fields from `owner` to `is_canceled`, and zeroes all other fields. */
    struct serving_loop *owner;
    void (*resume)(struct record_reader *r);
    /* The user for whom the records are read; users take turns at decompressing and at downloading. */
    uint64_t user;
    /* Set this if other work waits behind this reader. records_find() then returns E_LENT, instead of
     * waiting, while a job of the thread pool has the log, because that may take long. */
    bool has_others_waiting;
    /* If true, records_process() runs in the pool's queue for decompression, and its callback gets codecs. */
    bool decompresses;
    /* The time, by the loop's clock, after which a search or a wait for the bucket gives up. With 0 the
     * reader never gives up, not even if the bucket fails. */
    int64_t deadline;
    atomic_bool is_canceled; /* any loop may set this flag, to cancel the reader */

    /* Results. */
    struct log_range range;
    /* Tells resume() how the reader's wait for the disk or the bucket has ended: E_OK, E_KAFKA_STORAGE_ERROR,
     * or E_REQUEST_TIMED_OUT if the reader was canceled or has passed its deadline. */
    enum err err;

    /* ---- records.c's own ---- */
    bool is_pending;
    struct read_job job;
    struct unpack_job unpack;
    const struct record_source *source; /* the source that `range` comes from */
    struct log_search search;
    /* How many of the places with records (tiered storage, the local log) the search has finished. */
    int n_searched;
    int64_t local_start; /* the local log's start offset when the search began */
    struct log_at best;  /* the best result so far of the search by timestamp */
    struct partition_id id;
    uint32_t truncations; /* the log's count of truncations when records_process() began */
    records_fn process;
    void (*processed)(struct record_reader *r);
};

bool records_are_pending(const struct record_reader *r);
/* Returns E_OK if the partition's log can be read now. If the partition is still being loaded, or a job of
 * the thread pool has exclusive use of its log, returns E_PENDING, and calls r->resume() when that is
 * over. */
enum err records_await_partition(struct record_reader *r, const struct partition_id *id);

/* Sets r->range to the batches from `offset` on. The range has no file if there are no such batches. The
 * errors are E_PENDING, those of log_read() except E_COLD, and those listed at record_reader.err. */
enum err records_find(struct record_reader *r, const struct partition *p, int64_t offset,
                      const struct log_limits *limits);

/* records_copy() and records_walk() read the batches that records_find() has put into r->range, and then
 * release that range. The range must have a file. Both functions return E_CORRUPT_MESSAGE if they meet a
 * damaged batch. */
/* Replaces the content of `to` by the whole batches in r->range. Checks only the CRC of the first batch, so
 * that the call is short. */
enum err records_copy(struct record_reader *r, const struct partition *p, struct bytes *to);
enum err records_walk(struct record_reader *r, const struct partition *p, log_header_fn visit, void *arg);

/* Processes the batches of r->range in the thread pool. The pool shortens the range to the intact batches at
 * its beginning, and passes these to `process`. Then `done` runs, and r->range is still set. After a failure
 * the range is dropped instead, and r->err says why: E_CORRUPT_MESSAGE if the first batch is damaged,
 * E_OFFSET_NOT_AVAILABLE if the log may have been truncated meanwhile, or an error listed at
 * record_reader.err. */
void records_process(struct record_reader *r, const struct partition *p, records_fn process,
                     void (*done)(struct record_reader *r));

/* Asks for the record with the largest timestamp; the same number as in ListOffsets. */
enum { LARGEST_TIMESTAMP = -3 };
/* Finds the first record whose timestamp is at least `timestamp`, among the records before the offset
 * `up_to`. Sets at->offset to -1 if there is no such record. After E_PENDING, the same call continues the
 * search. The other errors are those listed at record_reader.err. */
enum err records_search(struct record_reader *r, const struct partition *p, int64_t timestamp, int64_t up_to,
                        struct log_at *at);
/* Resets the reader's search by timestamp, so that the next records_search() begins a new search instead of
 * continuing the old search. */
void records_end_search(struct record_reader *r);

/* Finds the batches from `offset` on, and sets *out to their range in a file. Unlike records_find(), this
 * function leaves any waiting to the caller. A Fetch needs that, because it must respond for its other
 * partitions meanwhile, and on another event loop. Three errors say what to wait for:
 * - E_COLD: the bytes aren't in the page cache. Start a read job for *out first.
 * - E_PENDING: call partition_prepare() first.
 * - E_REMOTE: the records are being downloaded. Watch the partition (watchers.h), and also ask again from
 *   time to time. */
enum err records_try_find(const struct partition *p, uint64_t user, int64_t offset,
                          const struct log_limits *limits, struct log_range *out);
/* Returns false if a read at `offset` would probably have to wait, and return E_PENDING. */
bool records_are_ready(const struct partition *p, int64_t offset);
/* Returns how near retention is to deleting the record at `offset`, in thousandths: at 1000 the record is due
 * for deletion (log_retention_used()). Call it just after records_find() has found records. `age_ms` is the
 * age of the first record from `offset` on that is on this broker's disk. */
int partition_retention_used(const struct partition *p, int64_t offset, int64_t age_ms, int64_t now_ms);
/* Returns true if a reader must not skip a gap in the offsets at `offset`, because the records there may have
 * gone missing from the disk, and not have been removed by compaction (log/damage/gaps.h). */
bool records_may_be_lost(const struct partition *p, int64_t offset, bool is_for_consumer);
