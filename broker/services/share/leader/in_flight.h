/* The delivery states of one partition's records, for one share group. A pure core: time arrives as an argument, and the changes that
 * have to be stored leave through in_flight_begin_write().
 *
 *                ┌── release, expired lock ──┐    ┌─ accept ─────────────────────────────────► ACKNOWLEDGED
 *                ▼                           │    │
 *            AVAILABLE ───── acquire ─────► ACQUIRED ─ reject, delivery limit ─► (ARCHIVING) ─► ARCHIVED
 *                └───────────────────────────── skip ──────────────────────────────────────────────▲
 *
 * A record that is ACKNOWLEDGED or ARCHIVED is finished, and so are all before `start`. Those from `end` on were never delivered.
 * An acquisition has two steps, because its response may have to wait: in_flight_acquire() reserves records, and in_flight_deliver()
 * starts their locks. Records that were only reserved return without using up an attempt.
 *
 * Memory: one range for each run of records with the same state.
 * Always: 1. the ranges aren't empty, and cover the offsets from `start` to `end` in order
 *         2. the record at `start` isn't finished
 *         3. a range has a holder if and only if it is ACQUIRED, and its delivery count is then at least 1
 *         4. `start` never moves back, and a finished record stays finished */
#pragma once
#include "base/containers/vector.h"
#include "base/err.h"
#include "broker/services/share/leader/share_counts.h"
#include "broker/services/share/state/share_batch.h"

/* A fetch of whole batches may exceed max_locks to finish its last batch, but by no more records than this. */
enum { EXTRA_LOCKS_MAX = 10000 };

struct delivery_rules {
    int64_t lock_ms;
    int64_t max_locks; /* no record is delivered for the first time if it is this far from `start` */
    int16_t delivery_limit;
    bool may_renew;
    bool has_dead_letters; /* records that are given up become ARCHIVING */
};

enum range_storage { RANGE_STORED, RANGE_CHANGED, RANGE_WRITING };

struct record_range {
    int64_t first, end;
    uint64_t holder;      /* the session that has acquired it */
    uint64_t reservation; /* 0 once it is delivered */
    int64_t lock_ends_ms; /* 0 until it is delivered */
    int32_t failed_with;  /* AVAILABLE: how many records its last delivery had */
    int16_t delivery_count;
    uint8_t state;    /* enum delivery_state */
    uint8_t storage;  /* enum range_storage */
    bool is_rejected; /* ARCHIVING: by a member, and not by the delivery limit */
};
struct record_ranges {
    VECTOR(struct record_range);
};

/* Others may read the fields. */
struct in_flight {
    struct heap *heap;
    const struct delivery_rules *rules; /* may change between calls */
    int64_t start, end;
    struct record_ranges ranges;
    bool has_changes; /* since in_flight_begin_write() */
    uint64_t last_reservation;
    struct share_counts counts;
};

void in_flight_init(struct in_flight *f, struct heap *heap, const struct delivery_rules *rules);
/* Takes over the stored state. What it says of offsets from log_end on is ignored: new records will get those offsets. */
void in_flight_load(struct in_flight *f, int64_t start, const struct share_batch *batches, int n,
                    int64_t log_end);
void in_flight_drop(struct in_flight *f);

/* ---- delivering ---- */

struct acquired_range {
    int64_t first, end;
    int16_t delivery_count;
};

/* What one fetch gets. The caller sets the first five fields and zeroes the rest. */
struct acquisition {
    struct arena *arena;
    uint64_t holder;
    int64_t max_records; /* the core lowers it near the delivery limit */
    int32_t batch_size;  /* once a range of new records is this long, the next batch begins another */
    bool is_exact;       /* stop at max_records, even inside a batch */

    uint64_t reservation;
    int64_t n_records;
    VECTOR(struct acquired_range) ranges;
};

/* The first offset from `from` on that can be acquired if the log has it. INT64_MAX: there is none, because of max_locks. */
int64_t in_flight_next_available(const struct in_flight *f, int64_t from);
/* Reserves the available records of one batch, and returns their number. first <= f->end. The calls for one acquisition ascend. */
int64_t in_flight_acquire(struct in_flight *f, struct acquisition *a, int64_t first, int64_t end);
/* Starts the locks. Returns false if the records have been released meanwhile. */
bool in_flight_deliver(struct in_flight *f, const struct acquisition *a, int64_t now_ms);
void in_flight_cancel(struct in_flight *f, const struct acquisition *a); /* instead of in_flight_deliver() */
/* Archives the available ones among offsets that have nothing to deliver. first <= f->end. */
void in_flight_skip(struct in_flight *f, int64_t first, int64_t end);

/* ---- acknowledging ---- */

enum ack_type { ACK_GAP, ACK_ACCEPT, ACK_RELEASE, ACK_REJECT, ACK_RENEW };

struct ack_batch {
    int64_t first, last;
    const int8_t *types; /* one for all records, or one for each */
    int32_t n_types;
};
struct acks {
    VECTOR(struct ack_batch);
};

/* True if the batches ascend without overlap, and have the right number of types, none above max_type. */
bool acks_are_valid(const struct acks *acks, enum ack_type max_type);
/* Applies all of the valid `acks`, or none. After an error, *why is a message for the client.
 * E_INVALID_RECORD_STATE: `holder` doesn't hold a record, or may not renew. E_INVALID_REQUEST: a record lies after those in flight. */
enum err in_flight_acknowledge(struct in_flight *f, uint64_t holder, const struct acks *acks, int64_t now_ms,
                               const char **why);
void in_flight_release_all(struct in_flight *f, uint64_t holder);
/* Releases the records whose locks have ended. Returns when the next one ends; INT64_MAX: there is none. */
int64_t in_flight_expire(struct in_flight *f, int64_t now_ms);

/* ---- storing; one write at a time ---- */

struct in_flight_write {
    VECTOR(struct share_batch); /* those that have changed; the caller drops them, with f->heap */
    int32_t n_finished;         /* records from `start` on */
};
struct in_flight_write in_flight_begin_write(struct in_flight *f);
void in_flight_end_write(struct in_flight *f);   /* it has committed */
void in_flight_write_again(struct in_flight *f); /* the coordinator has forgotten all batches */

/* ---- dead letters ---- */

/* The next range that is stored as ARCHIVING, or NULL. Begin with after = NULL. It is valid until the next change. */
const struct record_range *in_flight_next_dead_letters(const struct in_flight *f,
                                                       const struct record_range *after);
/* Archives the ARCHIVING records among these offsets. */
void in_flight_end_archiving(struct in_flight *f, int64_t first, int64_t end, bool letters_written);
/* Counts among the records from `start` to `end`. */
int64_t in_flight_count(const struct in_flight *f, enum delivery_state state);
