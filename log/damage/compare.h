/* Compares a range of a log with another replica, which sends it in pieces.
 *
 * A scan proves that each batch has the right CRC, and follows the one before it. It can't see that files are missing, or come from another
 * log. This can, wherever the other replica has rolled, and also if Kafka runs it.
 *
 *     while (c.result == COMPARE_RUNNING)
 *         if log_compare_needs_piece(): log_compare_supply() the piece at c.offset; otherwise run the task of log_compare_step()
 *
 * Always: 1. Empty batches don't count. Compaction and repairs leave different ones in each replica.
 *         2. Each step is a short task (task.h), so retention goes on. The caller begins anew if either log was rewritten.
 *         3. A compaction notes how far it came only when it ends. So beyond that offset too, a log may lack what is old enough for it.
 *
 * Loop:   the log's, but never during log_task_work().
 * Memory: one batch, and for COMPARE_KEYS `key_bytes`. */
#pragma once
#include "log/damage/live_keys.h"
#include "log/damage/repair.h"

/* Each costs more than the one before it. */
enum compare_depth {
    COMPARE_HEADERS, /* both have the same batches. A piece may be just a CRC of their headers */
    COMPARE_BATCHES, /* the same with the batches themselves, which shows where they differ */
    COMPARE_KEYS     /* they differ only in what compaction removes */
};

struct compare_order {
    enum compare_depth depth;
    struct offset_range offsets;
    /* For COMPARE_KEYS. */
    int64_t compacted_below;         /* as this log has noted it */
    struct offset_range unexplained; /* a gap there may have had an abort marker (live_keys.h) */
    int64_t key_bytes;
    /* Compaction may have used later records, so gaps and keys mean nothing. Only two batches that don't fit do. */
    bool ends_early;
};

struct log_compare {
    struct compare_order order;
    enum { COMPARE_RUNNING, COMPARE_EQUAL, COMPARE_DIFFERS } result;
    int64_t offset; /* of the next piece. Unless keys are compared, the logs are equal below it */
    struct offset_range difference; /* COMPARE_DIFFERS: what this log has to replace if it is wrong */
    struct offset_range cause;      /* the part of that which has a batch that differs */
    bool differs_in_keys;           /* and in no batch, so records after the order's end may explain it */
    bool is_only_suspected;         /* of that: KEYS_SUSPECTED */
    bool lacks_batch;               /* this log has a gap at `cause` */
    bool lacks_recent_batch;        /* and no purged tombstone can explain that yet */
    int64_t bytes_read;             /* of both logs; the caller may reset it */
    /* Keys that this log has between the order's end and this offset don't count. The caller raises it if it wouldn't notice that the
     * other log is compacted meanwhile. */
    int64_t outdated_by_end;
    /* ---- compare.c's own ---- */
    int64_t cleanable_below, cleanable_ms; /* no compaction has reached later offsets or timestamps */
    int64_t deletable_ms;                  /* nor has it removed later tombstones */
    struct log_task task;
    struct repair_piece piece;
    int64_t own_offset; /* within the piece */
    uint32_t own_crc;
    struct live_keys keys;
};

void log_compare_init(struct log_compare *c, const struct log *log, const struct compare_order *order);
bool log_compare_needs_piece(const struct log_compare *c);
/* Up to where the next piece may be a CRC of headers; 0: it must have batches. */
int64_t log_compare_headers_end(const struct log_compare *c, const struct log *log);
void log_compare_supply(struct log_compare *c, const struct log *log, const struct repair_piece *piece);
/* The task ends with E_CORRUPT_MESSAGE if it has found damage. */
struct log_task *log_compare_step(struct log_compare *c, struct log *log);
void log_compare_drop(struct log_compare *c); /* also if it is zeroed, or was dropped */

/* ---- for the other replica ---- */

uint32_t batches_headers_crc(struct slice batches, int64_t end); /* of those that begin before `end` */
/* True if a row of the manifest has that CRC for exactly these offsets, so that nothing has to be read. */
bool log_knows_headers_crc(const struct log *log, struct offset_range offsets, uint32_t *crc);

/* ---- the result ---- */

/* On a lent log: the other replicas have refuted these offsets. So they are damaged, and the log is unverified. The start falls to the
 * first of them. */
void log_note_difference(struct log *log, struct offset_range offsets);
