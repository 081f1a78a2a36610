/* Remembers at which offset each leader epoch of a partition began (KIP-101), so that replicas can find where
 * their logs diverge. In memory, that is a small sorted array with one row for each epoch. On disk, it is the
 * file `leader-epoch-checkpoint`, in Kafka's text format:
 *
 *     0                   version
 *     2                   how many lines follow
 *     0 0                 epoch, start offset
 *     4 1200
 *
 * The file is replaced by each sync that advances the recovery point (sync.c). The log's manifest
 * (manifest.h) has the same rows with a checksum. So the file matters only to Kafka, and for a log that has
 * no manifest (recovery/recover_epochs.c).
 *
 * Loop:   that of the log.
 * Memory: 16 bytes for each row. A log without epochs allocates nothing.
 * Always: epochs and start offsets rise strictly from row to row, and none is negative. */
#pragma once
#include "base/containers/vector.h"
#include "base/io.h"

#define EPOCHS_FILE "leader-epoch-checkpoint"

struct epoch_row {
    int32_t epoch;
    int64_t start;
};

struct epochs {
    struct heap *heap;
    VECTOR(struct epoch_row);
};

/* A leader epoch and the offset at which it ends. Both fields are -1 if the epoch is unknown. */
struct epoch_end {
    int32_t epoch;
    int64_t end;
};

void epochs_init(struct epochs *e, struct heap *h);
void epochs_drop(struct epochs *e);

/* Records that `epoch` begins at the offset `start`, and removes the stored epochs that contradict that.
 * Returns false if nothing changed. */
bool epochs_assign(struct epochs *e, int32_t epoch, int64_t start);
/* Removes the epochs that start at or after `end`, the log's end after a truncation. Returns false if nothing
 * changed. */
bool epochs_truncate_end(struct epochs *e, int64_t end);
/* Removes the epochs that end at or before the new log start offset `start`. The first remaining epoch then
 * begins there. */
bool epochs_truncate_start(struct epochs *e, int64_t start);
/* Adds the epochs of `more` to `e`. If two entries contradict each other, the entry with the lower start
 * offset stays. */
void epochs_merge(struct epochs *e, const struct epochs *more);

bool epochs_are_equal(const struct epochs *a, const struct epochs *b);
int32_t epochs_latest(const struct epochs *e); /* the newest epoch, or -1 if `e` is empty */
/* Returns the leader epoch of the batch at `offset`, or -1 if the offset is before the first known epoch. */
int32_t epochs_at(const struct epochs *e, int64_t offset);
/* The result of OffsetForLeaderEpoch: the largest known epoch <= `epoch`, and its end offset. The latest
 * epoch ends at `log_end`. An epoch older than all known ones is returned as it is, with the start of the
 * first known one. A newer epoch is unknown. */
struct epoch_end epochs_end_of(const struct epochs *e, int32_t epoch, int64_t log_end);

/* Loads the file leader-epoch-checkpoint from the partition directory `dir` into `e`. Returns E_NOENT if the
 * file is missing, and E_MALFORMED if it can't be parsed. `e` is empty after any error. */
enum err epochs_load(struct epochs *e, struct io *io, const char *dir);
/* Writes the text of leader-epoch-checkpoint to `out`. */
void epochs_encode(const struct epochs *e, struct bytes *out);
