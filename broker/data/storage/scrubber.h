/* Finds damaged records before a client needs them: reads the logs of one serving loop in the background, one
 * short stretch at a time, and checks the batches (log/damage/scrub.h). This is called scrubbing. The
 * partitions wait in four queues, which are served in this order:
 *
 *     starts     logs whose first segments may have been removed. The scrubber reads one batch of each
 *                segment, and stops at the first segment that has more than that batch
 *     requests   the partitions that `weir scrub` has asked for, without pauses
 *     urgent     logs that were never scanned (log/manifest.h), and the active segments after a crash,
 *                without pauses
 *     the tour   all partitions, by name, once in log.scrub.interval.ms. Pauses spread the stretches evenly
 *                over that time
 *
 * All loops together read at most log.scrub.io.max.bytes.per.second.
 *
 * The first log directory that works has a file weir-scrub-checkpoint-LOOP, from which the next process
 * continues the tour. The file is written at most every few minutes, and Kafka ignores it. The file is text:
 *
 *     0                                version
 *     2 1767225600000 1767139200000    the number of loops; when the last tour began; when a tour last ended,
 *                                      or 0
 *     orders-7 1470                    during a tour: the next partition and offset
 *
 * Loop:   the store's serving loop.
 * Memory: a partition is in each queue at most once. The result of a request is kept only if the scrub has
 *         found a problem. */
#pragma once
#include "broker/data/storage/store.h"

struct scrubber;
struct stored_partition;
enum scrub_queue { SCRUB_TOUR, SCRUB_STARTS, SCRUB_REQUESTS, SCRUB_URGENT, SCRUB_QUEUES };

struct scrubber *scrubber_new(struct store *st);
/* Reads from the file weir-scrub-checkpoint-LOOP how far the check of all logs had come before the broker's
 * restart. Call it on the control loop, before scrubber_start(). */
void scrubber_load(struct scrubber *sc);
void scrubber_start(struct scrubber *sc);
/* Applies a changed log.scrub.interval.ms. Call it when the settings may have changed. */
void scrubber_configure(struct scrubber *sc);
/* Queues an urgent check of the log for damage, if the log was never scanned, or if the broker has just
 * restarted after a crash. Call it when the log was loaded, or has come back from a job in the thread pool.
 * Once the log is scanned, the callback store_ops.log_synced runs. */
void scrubber_check_log(struct scrubber *sc, struct stored_partition *s, bool after_crash);
void scrubber_forget(struct scrubber *sc, struct stored_partition *s);
void scrubber_stop(struct scrubber *sc, struct msg *call);
void scrubber_drop(struct scrubber *sc);

/* ---- requests of `weir scrub`; the partition must be one that store_next() lists ---- */

/* Scrubs the partition soon, and forgets the result of its last scrub. Does nothing if the partition already
 * waits for a requested scrub. */
void store_scrub(struct store *st, struct slice topic, int32_t index);
void store_check_start(struct store *st, struct slice topic, int32_t index);

struct scrub_result {
    struct ranges damage; /* the offsets that the scrub found damaged; they may have been repaired since */
    bool wrong_index;     /* true if an index was wrong; rebuilding the index was left to log_reindex() */
    enum err err;         /* not E_OK if the log couldn't be read, although its directory works */
};
struct scrub_status {
    bool pending;
    /* True while the check for missing first segments, which store_check_start() has asked for, isn't
     * done. */
    bool is_start_pending;
    int64_t bytes_left;
    /* The damaged offsets before the log's first readable batch (log_missing_start()). */
    struct offset_range missing_start;
    /* NULL if the scrub has found nothing. Valid until the loop's current callback returns. */
    const struct scrub_result *result;
};
struct scrub_status store_scrub_status(const struct store *st, struct slice topic, int32_t index);

/* ---- for the monitor ---- */

struct scrub_numbers {
    uint64_t bytes; /* bytes that this process has checked */
    /* How many pieces of segments were damaged on the disk, and were repaired by the scrubber from the page
     * cache. */
    uint64_t restored;
    int64_t completed_ms; /* when the scrubber last finished checking all logs; 0 if it never has */
};
struct scrub_numbers store_scrub_numbers(const struct store *st);

/* ---- the speed of the tour over all logs, as a pure function ---- */

struct scrub_pace {
    int64_t interval_ms;
    int64_t time_left_ms; /* the time until the current check of all logs should end */
    int64_t bytes;        /* the size of all logs together */
    int64_t bytes_left;   /* the bytes that the current check of all logs still has to read */
};
/* Returns how long to pause after scrubbing `bytes`, so that the tour over all logs ends on time. A tour that
 * is late, because the node was down, goes at most twice as fast as usual. */
int64_t scrub_pause_ns(const struct scrub_pace *pace, int64_t bytes);
