/* The part of the metadata log that a node keeps in memory. An *entry* is one record batch. Raft numbers
 * entries (`index`), whereas Kafka's log numbers records (`offset`), so an entry of three records takes one
 * index and three offsets.
 *
 * A voter keeps the entries after its snapshot, and some earlier entries for voters that lag. An observer
 * keeps the entries that it hasn't yet delivered to its broker.
 *
 * Loop:   the control loop.
 * Memory: each entry owns its batch, which is allocated from `heap`.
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
    uint64_t write; /* the number of the disk write that stores this entry (CORE_STORED in core.h) */
};

/* Decodes the list of voters from an entry of the kind ENTRY_VOTERS. */
struct voters entry_voters(const struct entry *e, struct heap *h);
/* Decodes the list of voters from an entry that is a control batch written by Kafka. Returns false for any
 * other entry, even for an ENTRY_VOTERS that weir has written. */
bool entry_kafka_voters(const struct entry *e, struct heap *h, struct voters *out);

struct entries {
    struct heap *heap;
    VECTOR(struct entry);
    uint64_t first; /* the Raft index of the first entry */
    int64_t base;   /* the first offset of the first entry */
};

void entries_init(struct entries *b, struct heap *h);
void entries_drop(struct entries *b);
/* Removes all entries. The next entry will have this index and begin at this offset. */
void entries_restart(struct entries *b, uint64_t index, int64_t offset);
void entries_add(struct entries *b, const struct entry *e); /* takes ownership of the entry's batch */
/* Appends a copy of each batch in `batches` as an entry, and stops at the first batch that is incomplete,
 * corrupt or out of sequence. `epoch` is the epoch of the entry before these batches. Returns E_EOF if all
 * batches were appended. */
enum err entries_read(struct entries *b, struct slice batches, int32_t epoch);
void entries_truncate(struct entries *b, uint64_t index); /* removes entry `index` and all later ones */
void entries_forget(struct entries *b, uint64_t index);   /* removes entry `index` and all earlier ones */

/* Returns the index that the next entry will get. */
uint64_t entries_next(const struct entries *b);
/* Returns the offset at which the next entry will begin. */
int64_t entries_end(const struct entries *b);
/* Returns the entry with this Raft index, or NULL if that entry isn't in memory. */
const struct entry *entries_at(const struct entries *b, uint64_t index);
/* Returns the offset at which entry `index` begins. The entry must be in memory, or be the next entry to be
 * added. */
int64_t entries_offset(const struct entries *b, uint64_t index);

/* The newest configuration (list of voters) in a log, and the previous configuration, with the Raft indexes
 * of their entries. At most the newest is uncommitted. If its entry is truncated, the previous configuration
 * applies again. */
struct voters_log {
    struct voters now, before;
    uint64_t index, before_index;
};
void voters_log_add(struct voters_log *l, const struct voters *v, uint64_t index);
/* Sets both the newest and the previous list of voters in `l` to `v`, whose entry has the Raft index `index`.
 * `v` must be known to be committed, as the list from a snapshot is. */
void voters_log_restart(struct voters_log *l, const struct voters *v, uint64_t index);
/* Forgets a list of voters whose entry has the Raft index `index` or a later one, because the log is
 * truncated there. The previous list then applies again. Returns false if both the newest and the previous
 * list would be forgotten. That is impossible in a correct log, because the previous list has committed. */
bool voters_log_truncate(struct voters_log *l, uint64_t index);
/* Returns the newest list of voters at or before entry `index`, and sets *at to the index of that list's
 * entry. */
const struct voters *voters_log_at(const struct voters_log *l, uint64_t index, uint64_t *at);
