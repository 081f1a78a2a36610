/* The history of one partition: everything that clients saw and the disk holds, checked for consistency. Each record's value is a number
 * that is unique in its partition, followed by bytes derived from it. A record is "promised" once it was acknowledged or read.
 * Always: an offset holds one record, and a record has one offset;
 *         a promised record is on the disk after a process crash, and after a power failure if it was promised as durable;
 *         a record keeps its timestamp, and no record contradicts an earlier ListOffsets response (struct claim).
 * A contradiction fails a SIM_CHECK(). */
#pragma once
#include "proto/batch.h"
#include "tests/sim/sim.h"

enum promise { NOT_PROMISED, PROMISED, PROMISED_DURABLE };
enum { CLAIMS_MAX = 64, LEADER_EPOCHS_MAX = 1024 };

/* What a ListOffsets response implies: every record below offset `below` is older than `time`. */
struct claim {
    int64_t time;
    int64_t below;
};

/* The offsets that brokers reported in one leader epoch. */
struct epoch_offsets {
    int64_t committed; /* the largest high watermark */
    int64_t end;       /* 1 + the smallest log end that the leader reported; 0: none */
};

struct history {
    char topic[16];
    int partition;
    /* Not 0: records promised now survive a power failure. It has another number each time that log.durable is set. */
    int durable;
    bool trimmed;     /* records are deleted on purpose: the front may be missing */
    bool stamped;     /* records have the server's time: LogAppendTime */
    bool compacted;   /* only the newest record of each key has to stay */
    bool tombstones;  /* some records of the compacted topic delete keys */
    int power_losses; /* number of power cuts; each may have lost records at the end that weren't promised */
    uint32_t numbers; /* record numbers assigned so far; the first is 1 */
    uint32_t *at;     /* by offset: number, 0 unknown */
    uint8_t *kept;    /* by offset: enum promise */
    int64_t *where;   /* by number: offset + 1 */
    int64_t *when;    /* by offset: timestamp + 1, 0 unknown */
    struct claim claims[CLAIMS_MAX];
    struct epoch_offsets epochs[LEADER_EPOCHS_MAX];
    int n_claims; /* since the last crash; the newest CLAIMS_MAX are kept */
    int64_t offsets_capacity;
    uint32_t numbers_capacity;
    int64_t promised_end; /* the offset after the last promised one */
};

void history_init(struct history *b, const char *topic, int partition);
void history_drop(struct history *b);
uint32_t history_next_number(struct history *b); /* assigns the next record number */
/* Writes the value of a record number: text and filler, from 20 to a few thousand bytes. */
size_t history_value(const struct history *b, uint32_t number, uint8_t *to, size_t capacity);
enum { HISTORY_VALUE_MAX = 4096 };
/* Also verifies every byte of the value. A tombstone has its value in a header. */
uint32_t history_number_of(const struct history *b, const struct record *r);
/* The key of a record in a compacted topic. Some keys recur. The others get one value, and half of those may be deleted later. */
uint32_t history_key(const struct history *b, uint32_t number);
bool history_is_tombstone(const struct history *b, uint32_t number);
/* True if the record is promised, and no other record can have its key. */
bool history_is_permanent(const struct history *b, int64_t offset);
/* Notes that the record with this number was seen at this offset. */
void history_record_seen(struct history *b, int64_t offset, uint32_t number, enum promise how);
void history_timestamp_seen(struct history *b, int64_t offset,
                            int64_t timestamp);                     /* call it after history_record_seen() */
int64_t history_timestamp(const struct history *b, int64_t offset); /* -1: not read yet */
/* Notes that every record below offset `below` is older than `time`. */
void history_add_claim(struct history *b, int64_t time, int64_t below);
/* Notes that a broker reported this high watermark in this leader epoch. */
void history_high_watermark_seen(struct history *b, int32_t leader_epoch, int64_t high_watermark);
/* Notes that the leader of this epoch reported the log end `end`. It must know everything that committed in earlier epochs, but may know
 * nothing of later ones. Only one reader may call this, with one request in flight. */
void history_log_end_seen(struct history *b, int32_t leader_epoch, int64_t end);
/* Checks the history against the partition's segments in every /data/<n>. Call it between a crash and the next start. Returns the log's
 * end. *torn: invalid bytes follow the end. */
int64_t history_check_disk(struct history *b, struct sim *s, int node, int n_dirs, bool power, bool *torn);
