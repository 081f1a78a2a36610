/* Compacts the partitions of one DISK loop, one log at a time. Every log.cleaner.backoff.ms it looks for logs
 * that are due, and cleans the dirtiest.
 * Loop:   the partitions' own. No timer runs before the loop has a compacted partition.
 * Memory: the map of one cleaning: this loop's share of log.cleaner.dedupe.buffer.size. */
#pragma once
#include "broker/replica/partitions.h"

struct cleaner *cleaner_new(struct partitions *ps);
void cleaner_run(struct cleaner *c);
/* The partition was loaded, got other settings, or lost the end of its log. It may be a compacted one. */
void cleaner_met(struct partitions *ps, struct partition *p);
/* The partition is about to be deleted: a cleaning of it ends now. */
void cleaner_forget(struct partitions *ps, const struct stored_partition *r);
/* Adds the rows for one directory's cleaner-offset-checkpoint. */
void cleaner_checkpoint(const struct cleaner *c, int dir, struct checkpoint *cleaned);
void cleaner_found(struct cleaner *c, struct slice name, int64_t offset); /* a row that the start has read */
void cleaner_stop(struct cleaner *c);
bool cleaner_stopped(const struct cleaner *c);
void cleaner_drop(struct cleaner *c);
