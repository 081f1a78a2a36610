/* Lets the log of a tiered partition (KIP-405) open, lead and follow without access to the bucket.
 *
 * A tiered log "offloads" its oldest records: they leave the local disk, but stay in the bucket and still
 * belong to the partition. The log must still know two things about the offloaded records, which together are
 * called the log's "past": their leader epochs, and the producer state at the log's local start offset.
 *
 *     deleted │ offloaded                    │ on this disk
 *             ▲ the first of log_epochs()    ▲ log_start(), and a snapshot of the producers
 *
 * Retention offloads records (retention.h). log_start_set() deletes records, and when its offset reaches the
 * local start offset, the log has no past any more.
 *
 * Loop:   the functions that return an `enum err` wait for the disk.
 * Always: 1. The manifest stores the past_state, the epochs and the snapshot's CRC. So after any crash, the
 *            past is either right or known to be missing.
 *         2. Only log_adopt_past() brings a missing past back. */
#pragma once
#include "log/log.h"

enum past_state {
    PAST_NONE, /* no earlier records exist in the bucket: the records before log_start() were deleted */
    PAST_KEPT,
    /* Records before log_start() were offloaded to the bucket, but the log doesn't know their leader epochs
     * or their producer state. */
    PAST_MISSING
};
enum past_state log_past_state(const struct log *log);
/* Notes that the log has earlier records in the bucket, but doesn't know their leader epochs or producer
 * state (PAST_MISSING). Don't call it while the log is handed to another thread (lend.h). */
void log_note_past_missing(struct log *log);

/* What a tiered log must know about its records before the offset `end`, which only the bucket has. */
struct log_past {
    int64_t end;
    struct epochs epochs;   /* the leader epochs of the records before `end` */
    struct bytes producers; /* the producer snapshot at `end`; empty if there are no producers */
};
void log_past_init(struct log_past *past, struct heap *heap, int64_t end);
void log_past_drop(struct log_past *past);

/* Empties the log, so that the next append is at `offset`. Unlike with log_restart_at(), the records before
 * `offset` don't count as deleted, but as existing only in the bucket. The log doesn't know their leader
 * epochs and producers, so log_past_state() becomes PAST_MISSING. */
enum err log_restart_offloaded(struct log *log, int64_t offset, int64_t now_ms);
/* Raises the log's local start offset to past->end, and takes the earlier leader epochs and the producer
 * snapshot from `past`. All records before past->end count as offloaded to the bucket, even damaged ones. The
 * producer state is rebuilt from that offset on. Errors:
 *   E_OFFSET_OUT_OF_RANGE  past->end is outside the log
 *   E_MALFORMED            the snapshot is invalid, and nothing has changed */
enum err log_adopt_past(struct log *log, const struct log_past *past);

/* Captures the leader epochs and the producer state of the records that the tiered log `original` has only in
 * the bucket. Another thread can then give that state to a copy of the log, with past_transfer_apply().
 * Returns NULL if `original` has no such records. */
struct past_transfer *past_transfer_new(const struct log *original);
/* Empties `copy`, and restarts it at the original log's local start offset. From `t`, the copy gets the
 * leader epochs and the producer state of the earlier records, which only the bucket has. If the original's
 * producer snapshot can't be read any more, the copy's state is PAST_MISSING. */
enum err past_transfer_apply(struct past_transfer *t, struct log *copy, int64_t now_ms);
void past_transfer_drop(struct past_transfer *t); /* `t` may be NULL */
