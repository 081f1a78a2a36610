/* Compacts the logs of one serving loop, one at a time, in the pool. It cleans the dirtiest log that is due. If there is none, it looks
 * again after log.cleaner.backoff.ms. The loops take turns, so a node runs at most log.cleaner.threads compactions at a time.
 * As in Kafka, a compaction in a directory that hangs keeps its turn, so the other directories may have to wait.
 * Loop:   the store's. No timer runs before the loop has a compacted partition.
 * Memory: during its turn, one map: log.cleaner.dedupe.buffer.size, divided by the number of turns. */
#pragma once
#include "broker/data/storage/store.h"
#include "log/dir/checkpoint.h"

struct cleaner;
struct stored_partition;

struct cleaner *cleaner_new(struct store *st);
void cleaner_set_cleaned(struct cleaner *c, struct slice name, int64_t offset); /* from the checkpoint */
void cleaner_start(struct cleaner *c);
void cleaner_configure(struct cleaner *c); /* applies log.cleaner.backoff.ms to the current back-off */
/* Checks whether the log needs compaction, after it was opened, reconfigured or truncated. */
void cleaner_track_log(struct cleaner *c, const struct open_log *o);
/* Cancels a running compaction of the partition, before its log is deleted. */
void cleaner_forget(struct cleaner *c, const struct stored_partition *s);
/* Adds the rows for one directory's cleaner-offset-checkpoint. */
void cleaner_add_rows(const struct cleaner *c, int dir, struct checkpoint *cleaned);
void cleaner_stop(struct cleaner *c, struct msg *call);
void cleaner_drop(struct cleaner *c);
