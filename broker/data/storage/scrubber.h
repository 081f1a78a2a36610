/* Reads the logs of one serving loop to find damage (log/damage/scrub.h), one short stretch at a time. It has four queues of partitions:
 *
 *     the pass   all partitions, by name, once in log.scrub.interval.ms. Pauses spread the stretches evenly over that time
 *     starts     logs whose first segments may have been removed. They go first. The scrubber reads one batch of each segment, and stops
 *                at the first segment that has more
 *     requests   those that `weir scrub` has asked for. They go second, without pauses
 *     urgent     unscanned logs (log/manifest.h), and the active segments after a crash. They go third, without pauses
 *
 * All loops together read at most log.scrub.io.max.bytes.per.second.
 *
 * The first log directory that works has a file weir-scrub-checkpoint-LOOP, from which the next process continues the pass. It is written
 * at most every few minutes, and Kafka ignores it. It is text:
 *
 *     0                                version
 *     2 1767225600000 1767139200000    the number of loops; when the last pass began; when a pass last ended, or 0
 *     orders-7 1470                    during a pass: the next partition and offset
 *
 * Loop:   the store's.
 * Memory: a partition is in each queue at most once. The result of a request is kept only if it has found something. */
#pragma once
#include "broker/data/storage/store.h"

struct scrubber;
struct stored_partition;
enum scrub_queue { SCRUB_PASS, SCRUB_STARTS, SCRUB_REQUESTS, SCRUB_URGENT, SCRUB_QUEUES };

struct scrubber *scrubber_new(struct store *st);
void scrubber_load(struct scrubber *sc); /* reads the file; on the control loop, before the start */
void scrubber_start(struct scrubber *sc);
void scrubber_configure(struct scrubber *sc); /* the settings may have changed */
/* Call it when a log was loaded or has come back from a job. Its owner's log_synced() follows once it is scanned. */
void scrubber_check_log(struct scrubber *sc, struct stored_partition *s, bool after_crash);
void scrubber_forget(struct scrubber *sc, struct stored_partition *s);
void scrubber_stop(struct scrubber *sc, struct msg *call);
void scrubber_drop(struct scrubber *sc);

/* ---- requests; the partition must be in the store (store_next()) ---- */

/* Forgets the partition's last result, and scrubs it soon. Does nothing if it is waiting for that already. */
void store_scrub(struct store *st, struct slice topic, int32_t index);
void store_check_start(struct store *st, struct slice topic, int32_t index);

struct scrub_result {
    struct ranges damage; /* it may have been repaired since */
    bool wrong_index;     /* it was left to log_reindex() */
    enum err err;         /* the log couldn't be read, although its directory works */
};
struct scrub_status {
    bool pending;
    bool is_start_pending; /* store_check_start() */
    int64_t bytes_left;
    struct offset_range missing_start; /* log_missing_start() */
    const struct scrub_result *result; /* NULL: nothing was found. Valid until the callback returns */
};
struct scrub_status store_scrub_status(const struct store *st, struct slice topic, int32_t index);

/* ---- for the monitor ---- */

struct scrub_numbers {
    uint64_t bytes;       /* checked by this process */
    uint64_t restored;    /* stretches whose damage it has repaired from the page cache */
    int64_t completed_ms; /* when a pass last ended; 0: never */
};
struct scrub_numbers store_scrub_numbers(const struct store *st);

/* ---- the pace; pure ---- */

struct scrub_pace {
    int64_t interval_ms;
    int64_t time_left_ms; /* until the pass should end */
    int64_t bytes;        /* of all logs */
    int64_t bytes_left;   /* in this pass */
};
/* The pause after `bytes` were scrubbed, with which the pass ends in time. A pass that is late, because the node was down, goes at most
 * twice as fast as usual. */
int64_t scrub_pause_ns(const struct scrub_pace *pace, int64_t bytes);
