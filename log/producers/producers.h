/* The idempotent and transactional producers of a partition: finds duplicates and gaps, and knows the open
 * transactions and the last stable offset. Pure; snapshot_files.h keeps the state on disk.
 *
 * The rules are Kafka 4's (ProducerAppendInfo, ProducerStateEntry):
 *
 *  - A batch with the first and last sequence of one of the producer's last five batches is a duplicate.
 *  - An epoch lower than the known one is refused.
 *  - A new epoch of a known producer begins at sequence 0. An unknown producer may begin anywhere, since its
 *    earlier records may have been deleted.
 *  - Otherwise the first sequence follows the last one; after 2^31-1 comes 0.
 *  - Batches from the leader are applied without checks. Batches of our own coordinators have no sequences.
 *  - Transaction version 2 gives a producer a new epoch with each marker. So a marker's epoch is greater than
 *    the epoch of the transaction that it ends, and an unknown producer begins its transaction at sequence 0.
 *    A marker that arrives again is appended again. It is refused if the next transaction has begun, which it
 *    would end.
 *  - In older versions a marker has the epoch of its transaction, or a greater one.
 *
 * One rule is weir's own: an undeleted topic forgets its producers' sequences (proto/undelete_codes.h).
 *
 * Loop:   the log's own.
 * Memory: 152 bytes and about 10 of index for each producer seen within producer.id.expiration.ms. Clients
 *         can invent ids, so a table of PRODUCERS_MAX or more evicts its older half instead of growing. No
 *         batch is refused for that.
 * Order:  producers_check(), write the batch, producers_apply(). producers_check() changes nothing, and
 *         producers_apply() can't fail.
 * Always: producer ids are distinct. The stored batches of a producer have its current epoch and are sorted
 *         by offset; there are at most five. `unstable` is sorted by `first` and has each open transaction
 *         once. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

enum { PRODUCER_BATCHES_MAX = 5, PRODUCERS_MAX = 100000 };

/* What producers_check() and producers_apply() need to know of a batch. producers_check() uses only the
 * difference between the two offsets. */
struct producer_batch {
    int64_t producer_id; /* must not be -1 */
    int64_t base_offset;
    int64_t last_offset;
    int64_t max_timestamp;
    int64_t appended_ms;   /* when it was appended, by this node's clock; 0 if it is read from the log */
    int32_t base_sequence; /* -1 if the batch has no sequence number */
    int16_t epoch;
    bool transactional;
    bool control;              /* an end-of-transaction marker */
    bool aborts;               /* the marker aborts the transaction */
    int32_t coordinator_epoch; /* only for a marker */
    /* The version of the transaction protocol (KIP-890), as in struct log_append; only for
     * producers_check(). */
    int8_t transaction_version;
    /* The producer's batches before this offset are from before an undeletion, and don't count for its
     * sequence numbers; only for producers_check(). */
    int64_t sequences_from;
};

/* One of a producer's last five batches, which is remembered in order to recognize a retry. */
struct producer_past {
    int64_t last_offset;
    int64_t timestamp;
    int32_t last_sequence;
    int32_t offset_delta; /* last offset - base offset, which is also last sequence - first sequence */
};

struct producer {
    int64_t id;
    int64_t last_timestamp;
    int64_t txn_first;         /* the first offset of its open transaction; -1 if none is open */
    int32_t coordinator_epoch; /* from its last marker; -1 if it has had no marker yet */
    int16_t epoch;
    uint16_t n; /* entries in `past`, oldest first */
    struct producer_past past[PRODUCER_BATCHES_MAX];
};

/* A transaction that holds back the last stable offset: it is open, or its marker isn't known to be
 * replicated. */
struct unstable {
    int64_t first;    /* the transaction's first offset */
    int64_t marker;   /* the offset of its marker; -1 while it is open */
    int64_t began_ms; /* when the transaction began; see producers_oldest_open_ms() */
};

/* An aborted transaction, as an entry of a .txnindex file stores it (segment/aborted.h). */
struct aborted {
    int64_t producer_id;
    int64_t first;
    int64_t last; /* the offset of the transaction's abort marker */
    /* The last stable offset after the marker. No transaction that was aborted later begins below it. */
    int64_t stable;
};

struct producers {
    struct heap *heap;
    uint64_t seed;
    struct producer *rows; /* the producers, in the order of their first appearance */
    /* A hash table by producer id, with open addressing; a slot has the index in `rows` + 1. */
    uint32_t *index;
    uint32_t n;
    uint32_t capacity;
    uint32_t index_mask;
    uint32_t open_n;        /* how many producers have an open transaction */
    struct usage *open_sum; /* the sum of open_n over all logs of the same user; may be NULL */
    struct unstable *unstable;
    uint32_t unstable_from; /* the entries of `unstable` before this index have a replicated marker */
    uint32_t unstable_n;
    uint32_t unstable_capacity;
    int64_t replicated;    /* the last known high watermark */
    int64_t end;           /* the state reflects the log below this offset */
    int64_t snapshot;      /* offset of the newest snapshot file; 0 if there is none */
    uint32_t snapshot_crc; /* the CRC in the newest snapshot file */
    bool snapshot_dirty;   /* the newest snapshot file may not be synced yet */
};

/* Where an append came from. That decides how much is checked. */
enum producer_origin { FROM_CLIENT, FROM_COORDINATOR, FROM_LEADER };

/* Adds `n` to a sequence number. After 2^31-1 comes 0, as in Kafka. A sequence of -1 stays -1. */
int32_t producer_sequence_add(int32_t sequence, int32_t n);
int32_t producer_sequence_sub(int32_t sequence, int32_t n);
static inline int32_t producer_last_sequence(const struct producer *r)
{
    return r->n ? r->past[r->n - 1].last_sequence : -1;
}
static inline int64_t producer_last_offset(const struct producer *r)
{
    return r->n ? r->past[r->n - 1].last_offset : -1;
}

/* True if `b` is the newest batch that the state of the producer `r` remembers. Always false for a marker. */
bool producer_ends_with(const struct producer *r, const struct producer_batch *b);

/* `seed` is a random number for the hash table, from io_random(). */
void producers_init(struct producers *p, struct heap *h, uint64_t seed);
void producers_drop(struct producers *p);
void producers_clear(struct producers *p, int64_t end); /* removes all producers; sets p->end */

/* Returns NULL for an unknown producer. The result is valid until the next change. */
const struct producer *producers_get(const struct producers *p, int64_t id);
/* Checks whether the batch `b` may be appended. b->last_offset - b->base_offset must be right, but the
 * offsets themselves needn't be. Returns E_OK, or:
 * - E_DUPLICATE_SEQUENCE_NUMBER: a client has sent the batch before. Respond with success, and with the
 *   offsets in *past.
 * - E_OUT_OF_ORDER_SEQUENCE_NUMBER: the sequence leaves a gap, repeats a batch older than the last five, or
 *   isn't 0 in a new epoch.
 * - E_INVALID_PRODUCER_EPOCH: the producer has a newer epoch.
 * - E_INVALID_TXN_STATE: the batch isn't transactional, but its producer has an open transaction.
 * - E_TRANSACTION_COORDINATOR_FENCED: the batch is a marker from an older coordinator. */
enum err producers_check(const struct producers *p, const struct producer_batch *b,
                         enum producer_origin origin, struct producer_past *past);
/* Updates the producer state for a batch that has been appended to the log, and moves p->end past the
 * batch. */
void producers_apply(struct producers *p, const struct producer_batch *b);
/* Raises p->end, the offset up to which the state reflects the log, to `end`. It is for batches that have no
 * producer id. */
void producers_advance(struct producers *p, int64_t end);
/* Adds a producer from a snapshot. If the same producer id is added twice, the later `row` counts. */
void producers_put(struct producers *p, const struct producer *row);
/* Returns the last stable offset for the high watermark `hw`: the first offset of the oldest transaction that
 * is open or has its marker at or above `hw`, or else `hw`. Once `hw` has passed a marker, later calls must
 * not pass a lower one. */
int64_t producers_last_stable_offset(struct producers *p, int64_t hw);
/* Returns true, and describes the transaction in *out, if the batch is a marker that aborts a transaction
 * with records in this partition. Call this before producers_apply(). */
bool producers_describe_abort(const struct producers *p, const struct producer_batch *b, struct aborted *out);
/* Adds a transaction to those that hold back the last stable offset, because its marker may not be replicated
 * yet. Does nothing if a transaction with the same first offset is already known. */
void producers_unstable_put(struct producers *p, struct unstable u);
/* Returns for how many ms the oldest open transaction has been open, or -1 if none is open. The log's files
 * don't say when a batch was appended. So for a transaction that was loaded from the disk, the producer's
 * timestamp counts as its beginning, or the time of the first call if that is earlier. */
int64_t producers_oldest_open_ms(struct producers *p, int64_t now_ms);
/* Removes the producers whose last batch is at least `expiration_ms` old and that have no open transaction.
 * Returns their number. */
uint32_t producers_expire(struct producers *p, int64_t now_ms, int64_t expiration_ms);
/* Evicts about half of the producers, those with the oldest last batches. Producers with an open transaction
 * are kept. */
void producers_evict_older_half(struct producers *p);
/* Returns true if compaction must keep this batch's header even without records, because no other batch has
 * the last sequence number or the epoch of a producer that hasn't expired. */
bool producers_need_batch(const struct producers *p, int64_t producer_id, int16_t epoch, int64_t last_offset,
                          bool control);
