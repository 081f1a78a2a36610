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
 *  - Transaction version 2 gives a producer a new epoch with each marker. So a marker's epoch is greater than the
 *    epoch of the transaction that it ends, and an unknown producer begins its transaction at sequence 0. A
 *    marker that arrives again is appended again. It is refused if the next transaction has begun, which it would
 *    end.
 *  - In older versions a marker has the epoch of its transaction, or a greater one.
 *
 * Loop:   the log's own.
 * Memory: 152 bytes and about 10 of index for each producer seen within producer.id.expiration.ms. Clients can invent
 *         ids, so a table of PRODUCERS_MAX or more evicts its older half instead of growing. No batch is refused for that.
 * Order:  producers_check(), write the batch, producers_apply(). producers_check() changes nothing, and
 *         producers_apply() can't fail.
 * Always: producer ids are distinct. The stored batches of a producer have its current epoch and are sorted by
 *         offset; there are at most five. `unstable` is sorted by `first` and has each open transaction once. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

enum { PRODUCER_BATCHES_MAX = 5, PRODUCERS_MAX = 100000 };

/* What producers_check() and producers_apply() need to know of a batch; only the latter uses the offsets. */
struct producer_batch {
    int64_t producer_id; /* not -1 */
    int64_t base_offset;
    int64_t last_offset;
    int64_t max_timestamp;
    int64_t appended_ms;   /* by this node's clock; 0: the batch is read from the log */
    int32_t base_sequence; /* -1: has none */
    int16_t epoch;
    bool transactional;
    bool control;               /* an end-of-transaction marker */
    bool aborts;                /* the marker aborts the transaction */
    int32_t coordinator_epoch;  /* of a marker */
    int8_t transaction_version; /* see struct log_append; only producers_check() uses it */
};

struct producer_past {
    int64_t last_offset;
    int64_t timestamp;
    int32_t last_sequence;
    int32_t offset_delta; /* last offset - base offset, and the same between sequences */
};

struct producer {
    int64_t id;
    int64_t last_timestamp;
    int64_t txn_first;         /* first offset of its open transaction; -1: none */
    int32_t coordinator_epoch; /* -1: no marker yet */
    int16_t epoch;
    uint16_t n; /* entries in `past`, oldest first */
    struct producer_past past[PRODUCER_BATCHES_MAX];
};

/* A transaction that is open, or whose marker isn't known to be replicated. */
struct unstable {
    int64_t first;    /* its first offset */
    int64_t marker;   /* -1: it is open */
    int64_t began_ms; /* when it began; see producers_oldest_open_ms() */
};

/* A row of .txnindex (aborted.h). */
struct aborted {
    int64_t producer_id;
    int64_t first;
    int64_t last;   /* offset of its marker */
    int64_t stable; /* no transaction that was aborted later begins below it */
};

struct producers {
    struct heap *heap;
    uint64_t seed;
    struct producer *rows; /* in order of first appearance */
    uint32_t *index;       /* open addressing: row + 1 */
    uint32_t n;
    uint32_t capacity;
    uint32_t index_mask;
    uint32_t open_n;        /* rows with an open transaction */
    struct usage *open_sum; /* the owner's sum of open_n over many tables; may be NULL */
    struct unstable *unstable;
    uint32_t unstable_from; /* the entries before this index are replicated */
    uint32_t unstable_n;
    uint32_t unstable_capacity;
    int64_t replicated;    /* the last known high watermark */
    int64_t end;           /* the state reflects the log below this offset */
    int64_t snapshot;      /* offset of the newest snapshot file; 0: none */
    uint32_t snapshot_crc; /* the CRC in that file */
    bool snapshot_dirty;   /* that file may not be synced */
};

/* Where an append came from. That decides how much is checked. */
enum producer_origin { FROM_CLIENT, FROM_COORDINATOR, FROM_LEADER };

int32_t producer_sequence_add(int32_t sequence, int32_t n); /* wraps to 0 as in Kafka; -1 stays -1 */
int32_t producer_sequence_sub(int32_t sequence, int32_t n);
static inline int32_t producer_last_sequence(const struct producer *r)
{
    return r->n ? r->past[r->n - 1].last_sequence : -1;
}
static inline int64_t producer_last_offset(const struct producer *r)
{
    return r->n ? r->past[r->n - 1].last_offset : -1;
}

/* True if this is the last batch with records that `r` remembers. */
bool producer_ends_with(const struct producer *r, const struct producer_batch *b);

void producers_init(struct producers *p, struct heap *h, uint64_t seed); /* seed: from io_random */
void producers_drop(struct producers *p);
void producers_clear(struct producers *p, int64_t end); /* removes all producers; sets p->end */

/* Returns NULL for an unknown producer. The result is valid until the next change. */
const struct producer *producers_get(const struct producers *p, int64_t id);
/* May this batch be appended? b->last_offset - b->base_offset must be right, the offsets themselves needn't be.
 * E_DUPLICATE_SEQUENCE_NUMBER        a client resent it; respond with success and the offsets in *past
 * E_OUT_OF_ORDER_SEQUENCE_NUMBER     a gap, a repetition older than five batches, or a new epoch not at 0
 * E_INVALID_PRODUCER_EPOCH           the producer has a newer epoch
 * E_INVALID_TXN_STATE                a non-transactional batch while a transaction is open
 * E_TRANSACTION_COORDINATOR_FENCED   a marker from an older coordinator */
enum err producers_check(const struct producers *p, const struct producer_batch *b,
                         enum producer_origin origin, struct producer_past *past);
/* Applies a batch that is in the log, and moves p->end past it. */
void producers_apply(struct producers *p, const struct producer_batch *b);
/* Moves p->end past batches that have no producer. */
void producers_advance(struct producers *p, int64_t end);
/* Adds a producer from a snapshot. If an id occurs twice, the later row counts. */
void producers_put(struct producers *p, const struct producer *row);
/* Returns the last stable offset for the high watermark `hw`: the first offset of the oldest transaction that is open or has its marker at
 * or above `hw`, or else `hw`. Once `hw` has passed a marker, later calls must not pass a lower one. */
int64_t producers_last_stable_offset(struct producers *p, int64_t hw);
/* Call this before producers_apply(). True if the batch aborts a transaction that has records in this
 * partition, which *out describes. */
bool producers_describe_abort(const struct producers *p, const struct producer_batch *b, struct aborted *out);
/* Records a transaction whose marker may not be replicated. Does nothing if a transaction with the same first offset is known. */
void producers_unstable_put(struct producers *p, struct unstable u);
/* For how long the first open transaction has been open; -1: there is none. Files don't say when a batch was appended. So after a load
 * the producer's timestamp counts, but at the latest the time of the first call. */
int64_t producers_oldest_open_ms(struct producers *p, int64_t now_ms);
/* Removes the producers whose last batch is at least `expiration_ms` old and that have no open transaction. Returns their number. */
uint32_t producers_expire(struct producers *p, int64_t now_ms, int64_t expiration_ms);
/* Evicts about half of the producers, those with the oldest last batches. Producers with an open transaction are kept. */
void producers_evict_older_half(struct producers *p);
/* Returns true if compaction must keep this batch, even without records: only this batch has a live producer's last
 * sequence or epoch. */
bool producers_need_batch(const struct producers *p, int64_t producer_id, int16_t epoch, int64_t last_offset,
                          bool control);
