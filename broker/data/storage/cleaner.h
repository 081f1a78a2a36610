/* The log cleaner: compacts the logs of one serving loop, one log at a time, in the thread pool. Of the logs
 * that are due for compaction, the cleaner chooses the dirtiest. If no log is due, the cleaner looks again
 * after log.cleaner.backoff.ms.
 *
 * The loops take turns, so that a node runs at most log.cleaner.threads compactions at a time. As in Kafka, a
 * compaction in a directory that hangs keeps its turn, so the other directories may have to wait.
 *
 * Loop:   the store's serving loop. No timer runs until the loop has a compacted partition.
 * Memory: during a compaction, one map of keys. Its size is log.cleaner.dedupe.buffer.size, divided by the
 *         number of compactions that may run at a time. */
#pragma once
#include "broker/data/storage/store.h"
#include "log/dir/checkpoint.h"

struct cleaner;
struct stored_partition;

struct cleaner *cleaner_new(struct store *st);
/* Sets the offset up to which the partition `name` is compacted, as read from cleaner-offset-checkpoint at
 * the start. */
void cleaner_set_cleaned(struct cleaner *c, struct slice name, int64_t offset);
void cleaner_start(struct cleaner *c);
/* Applies a changed log.cleaner.backoff.ms to the back-off that is running now. */
void cleaner_configure(struct cleaner *c);
/* Checks whether the log needs compaction. Call it after the log was opened, reconfigured or truncated. */
void cleaner_track_log(struct cleaner *c, const struct open_log *o);
/* Cancels a running compaction of the partition. Call it before the partition's log is deleted. */
void cleaner_forget(struct cleaner *c, const struct stored_partition *s);
/* Adds to `cleaned` the lines for the file cleaner-offset-checkpoint of log.dirs[dir]. The lines say how far
 * each partition of this event loop is compacted. */
void cleaner_add_rows(const struct cleaner *c, int dir, struct checkpoint *cleaned);
void cleaner_stop(struct cleaner *c, struct msg *call);
void cleaner_drop(struct cleaner *c);
