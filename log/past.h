/* A log of a tiered partition offloads its oldest records: they leave the disk, but not the partition. What the log must still know of them
 * is its past: their leader epochs, and the producers' state at its start. So it needs no bucket to open, to lead or to follow.
 *
 *     deleted │ offloaded                    │ on this disk
 *             ▲ the first of log_epochs()    ▲ log_start(), and a snapshot of the producers
 *
 * Retention offloads (retention.h). log_start_set() deletes, and ends the past when it reaches the log's start.
 *
 * Loop:   functions that return an error wait for the disk.
 * Always: 1. The manifest has the state, the epochs and the snapshot's CRC. So after any crash a past is right, or known to be missing.
 *         2. Only log_adopt_past() brings a missing past back. */
#pragma once
#include "log/log.h"

enum past_state {
    PAST_NONE, /* the records before the start were deleted */
    PAST_KEPT,
    PAST_MISSING /* they were offloaded, but their epochs or producers aren't known */
};
enum past_state log_past_state(const struct log *log);
void log_note_past_missing(struct log *log); /* it must not be lent */

struct log_past {
    int64_t end;
    struct epochs epochs;   /* of the records before it */
    struct bytes producers; /* their snapshot at `end`; empty: there are none */
};
void log_past_init(struct log_past *past, struct heap *heap, int64_t end);
void log_past_drop(struct log_past *past);

/* Like log_restart_at(), but the records before `offset` count as offloaded. The past is missing then. */
enum err log_restart_offloaded(struct log *log, int64_t offset, int64_t now_ms);
/* Offloads all before past->end, also damaged records, and rebuilds the producers from there on.
 * E_OFFSET_OUT_OF_RANGE  that offset is outside the log
 * E_MALFORMED            the snapshot is invalid; nothing has changed */
enum err log_adopt_past(struct log *log, const struct log_past *past);

/* Takes a log's past to a copy on another thread. NULL: it has none. */
struct past_transfer *past_transfer_new(const struct log *original);
/* Restarts the copy at the original's start. If the original's snapshot can't be read any more, the copy's past is missing. */
enum err past_transfer_apply(struct past_transfer *t, struct log *copy, int64_t now_ms);
void past_transfer_drop(struct past_transfer *t); /* may be NULL */
