/* Tracks the delivery state of each record of one partition, for one share group (KIP-932). This code does no
 * I/O: the caller passes the time in, and gets the changes that must be stored from in_flight_begin_write().
 *
 *                  ┌── release, expired lock ──┐    ┌─ accept ─────────────────────────────────► ACKNOWLEDGED
 *                  ▼                           │    │
 *              AVAILABLE ───── acquire ─────► ACQUIRED ─ reject, delivery limit ─► (ARCHIVING) ─► ARCHIVED
 *                  └───────────────────────────── skip ──────────────────────────────────────────────▲
 *
 * A record is "finished" if it is ACKNOWLEDGED or ARCHIVED. All records before the offset `start` are
 * finished. Records from the offset `end` on were never delivered. The "holder" of an acquired record is the
 * share session that has acquired the record.
 *
 * A fetch acquires records in two steps, because its response may have to wait. in_flight_acquire() reserves
 * the records, and in_flight_deliver() starts their locks. Records that were only reserved become available
 * again without using up a delivery attempt.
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

/* A fetch that takes whole batches may exceed delivery_rules.max_locks to finish its last batch, but by at
 * most this many records. */
enum { EXTRA_LOCKS_MAX = 10000 };

struct delivery_rules {
    int64_t lock_ms;
    /* No record is delivered for the first time if its offset is in_flight.start + max_locks or higher.
     * in_flight.start is the first offset that is neither acknowledged nor archived. */
    int64_t max_locks;
    int16_t delivery_limit;
    bool may_renew;
    /* The group has a dead-letter topic, so records that are given up become ARCHIVING first. */
    bool has_dead_letters;
};

enum range_storage { RANGE_STORED, RANGE_CHANGED, RANGE_WRITING };

struct record_range {
    int64_t first, end;
    uint64_t holder;      /* the share session that has acquired these records */
    uint64_t reservation; /* identifies the fetch that has reserved the records; 0 once they are delivered */
    int64_t lock_ends_ms; /* 0 until the records are delivered */
    /* In the state AVAILABLE: how many records were delivered together in the last, failed delivery of these
     * records. Near the delivery limit, the next delivery has half as many. */
    int32_t failed_with;
    int16_t delivery_count;
    uint8_t state;   /* enum delivery_state */
    uint8_t storage; /* enum range_storage */
    /* In the state ARCHIVING: a member rejected the records; false if they reached the delivery limit. */
    bool is_rejected;
};
struct record_ranges {
    VECTOR(struct record_range);
};

/* The delivery states of one partition's records, for one share group. Other files may read the fields, but
 * only in_flight.c changes them. */
struct in_flight {
    struct heap *heap;
    const struct delivery_rules *rules; /* may change between calls */
    int64_t start, end;
    struct record_ranges ranges;
    bool has_changes; /* some state has changed since the last in_flight_begin_write() */
    uint64_t last_reservation;
    struct share_counts counts;
};

void in_flight_init(struct in_flight *f, struct heap *heap, const struct delivery_rules *rules);
/* Loads the state that the share coordinator has stored. Stored state for offsets from log_end on is ignored,
 * because new records will get those offsets. */
void in_flight_load(struct in_flight *f, int64_t start, const struct share_batch *batches, int n,
                    int64_t log_end);
void in_flight_drop(struct in_flight *f);

/* ---- delivering ---- */

struct acquired_range {
    int64_t first, end;
    int16_t delivery_count;
};

/* The records that one fetch acquires from one partition. The caller sets the first five fields, and zeroes
 * the rest. */
struct acquisition {
    struct arena *arena;
    uint64_t holder;
    int64_t max_records; /* in_flight_acquire() lowers this for records that are near the delivery limit */
    /* Once an entry of `ranges` has this many newly acquired records, the records of the log's next batch go
     * into a new entry. */
    int32_t batch_size;
    bool is_exact; /* stop at max_records, even inside a batch */

    uint64_t reservation;
    int64_t n_records;
    VECTOR(struct acquired_range) ranges;
};

/* Returns the first offset, from `from` on, that a fetch could acquire if the log has that offset. Returns
 * INT64_MAX if max_locks allows no such offset. */
int64_t in_flight_next_available(const struct in_flight *f, int64_t from);
/* Reserves for a fetch the available records of one batch, which has the offsets from `first` to before
 * `end`. Returns the number of reserved records. `first` must be at most f->end. The calls for one
 * acquisition must come in the order of their offsets. */
int64_t in_flight_acquire(struct in_flight *f, struct acquisition *a, int64_t first, int64_t end);
/* Starts the acquisition locks of the records that a fetch has reserved in `a`, because the records are now
 * sent to the consumer. Returns false if the records have been released meanwhile. */
bool in_flight_deliver(struct in_flight *f, const struct acquisition *a, int64_t now_ms);
/* Makes reserved records available again. Call it instead of in_flight_deliver(). */
void in_flight_cancel(struct in_flight *f, const struct acquisition *a);
/* Skips offsets that have nothing to deliver, such as transaction markers: the available offsets from `first`
 * to before `end` become ARCHIVED. `first` must be at most f->end. */
void in_flight_skip(struct in_flight *f, int64_t first, int64_t end);

/* ---- acknowledging ---- */

enum ack_type { ACK_GAP, ACK_ACCEPT, ACK_RELEASE, ACK_REJECT, ACK_RENEW };

struct ack_batch {
    int64_t first, last;
    const int8_t *types; /* one enum ack_type for all the records, or one for each record */
    int32_t n_types;
};
struct acks {
    VECTOR(struct ack_batch);
};

/* Returns true if the acknowledgements are well-formed: their batches ascend without overlap, each batch has
 * the right number of types, and no type is above max_type. */
bool acks_are_valid(const struct acks *acks, enum ack_type max_type);
/* Applies the acknowledgements of the session `holder`: either all of them, or none. `acks` must have passed
 * acks_are_valid(). Returns E_INVALID_RECORD_STATE if the session doesn't hold one of the records, or may not
 * renew locks. Returns E_INVALID_REQUEST if a record lies after the records in flight. After an error, *why
 * is a message for the client. */
enum err in_flight_acknowledge(struct in_flight *f, uint64_t holder, const struct acks *acks, int64_t now_ms,
                               const char **why);
void in_flight_release_all(struct in_flight *f, uint64_t holder);
/* Releases the records whose locks have expired. Returns when the next lock expires, or INT64_MAX if there is
 * no lock. */
int64_t in_flight_expire(struct in_flight *f, int64_t now_ms);

/* ---- storing; one write at a time ---- */

struct in_flight_write {
    /* The batches whose state has changed; the caller frees the vector, with f->heap. */
    VECTOR(struct share_batch);
    int32_t n_finished; /* how many records from `start` on are acknowledged or archived */
};
struct in_flight_write in_flight_begin_write(struct in_flight *f);
/* Marks the delivery states that in_flight_begin_write() has returned as stored. Call it when the share
 * coordinator has committed that write. */
void in_flight_end_write(struct in_flight *f);
/* Marks the delivery states of all records as changed, so that the next write to the share coordinator stores
 * them again. Call it when the share coordinator has forgotten all states of the partition. */
void in_flight_write_again(struct in_flight *f);

/* ---- dead letters ---- */

/* Iterates over the ranges of records that need dead letters, which are those stored as ARCHIVING. Begin with
 * after = NULL. Returns NULL at the end. A range is valid until the next change of `f`. */
const struct record_range *in_flight_next_dead_letters(const struct in_flight *f,
                                                       const struct record_range *after);
/* Moves the ARCHIVING records from `first` to before `end` to the state ARCHIVED. */
void in_flight_end_archiving(struct in_flight *f, int64_t first, int64_t end, bool letters_written);
/* Returns how many records between f->start and f->end have this state. */
int64_t in_flight_count(const struct in_flight *f, enum delivery_state state);
