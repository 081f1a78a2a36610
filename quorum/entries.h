/* The entries of the metadata log that a node keeps in memory. A voter keeps the entries after its snapshot, and some earlier ones for
 * lagging voters. An observer keeps the entries that its broker hasn't received yet. One entry is one record batch. Raft counts entries
 * (`index`), the log counts records (`offset`).
 *
 * Loop:   the control loop.
 * Memory: each entry owns its batch, in `heap`.
 * Always: indexes and offsets have no gaps, and epochs never decrease. */
#pragma once
#include "base/containers/vector.h"
#include "metadata/voters.h"

enum entry_kind { ENTRY_DATA, ENTRY_BARRIER, ENTRY_VOTERS };

struct entry {
    int64_t last_offset;
    int32_t epoch;
    enum entry_kind kind;
    struct slice batch;
    uint64_t write; /* the write that stores it (core.h) */
};

struct voters entry_voters(const struct entry *e, struct heap *h); /* decodes an entry of kind ENTRY_VOTERS */
/* Decodes the voters from a control batch that Kafka has written. Returns false for any other entry, also for weir's ENTRY_VOTERS. */
bool entry_kafka_voters(const struct entry *e, struct heap *h, struct voters *out);

struct entries {
    struct heap *heap;
    VECTOR(struct entry);
    uint64_t first; /* index of the first entry */
    int64_t base;   /* its first offset */
};

void entries_init(struct entries *b, struct heap *h);
void entries_drop(struct entries *b);
/* Removes all entries. The next entry will have this index and begin at this offset. */
void entries_restart(struct entries *b, uint64_t index, int64_t offset);
void entries_add(struct entries *b, const struct entry *e); /* takes ownership of the entry's batch */
/* Appends copies of the batches, and stops at the first that is incomplete, corrupt or out of sequence. `epoch` is the epoch of the
 * preceding entry. Returns E_EOF if all were appended. */
enum err entries_read(struct entries *b, struct slice batches, int32_t epoch);
void entries_truncate(struct entries *b, uint64_t index); /* removes this entry and those after it */
void entries_forget(struct entries *b, uint64_t index);   /* removes this entry and those before it */

uint64_t entries_next(const struct entries *b);                          /* index of the next entry */
int64_t entries_end(const struct entries *b);                            /* first offset of the next entry */
const struct entry *entries_at(const struct entries *b, uint64_t index); /* NULL: it isn't in memory */
/* The first offset of an entry in memory, or of the next entry. */
int64_t entries_offset(const struct entries *b, uint64_t index);

/* The newest configuration of voters in a log, and the previous one, with the indexes of their entries. At most one is uncommitted. If
 * that one is truncated, the previous one applies again. */
struct voters_log {
    struct voters now, before;
    uint64_t index, before_index;
};
void voters_log_add(struct voters_log *l, const struct voters *v, uint64_t index);
/* Replaces both configurations with one that is known to be committed, such as a snapshot's. */
void voters_log_restart(struct voters_log *l, const struct voters *v, uint64_t index);
/* Truncates the log from this entry on. Returns false if that would remove two configurations, because one of them has committed. */
bool voters_log_truncate(struct voters_log *l, uint64_t index);
/* The newest configuration at or before entry `index`. */
const struct voters *voters_log_at(const struct voters_log *l, uint64_t index, uint64_t *at);
