/* Compaction purges a tombstone or a transaction marker after delete.retention.ms. A copy that has got the earlier records, and passes that
 * offset only afterwards, would keep the deleted key or the open transaction.
 *
 * 1. Each log knows an offset from which it lacks no such record. If others have compacted its batches, that offset may be too high.
 * 2. A follower that copies a gap below its leader's offset may have missed one. It becomes unverified, so its keys are compared when it
 *    has caught up. It is replaced only if they differ, and its leader's compaction never waits for it.
 * 3. A log that is being moved to another directory purges nothing. A copy that may have missed a purge all the same starts over.
 * 4. No gap survives a crash without a manifest that has both offsets (manifest.h, rule 7).
 *
 * Loop: the log's. */
#pragma once
#include "log/log.h"

int64_t log_purged_below(const struct log *log);
void log_note_purges(struct log *log, int64_t below);

/* Rule 2. The offset is 0 if it has missed none, and again once the log is verified. */
int64_t log_missed_purges_below(const struct log *log);
void log_note_missed_purges(struct log *log, int64_t below);

/* Before each piece of a move: the copy notes the original's purges, repairs and suspicion. */
void log_note_original(struct log *copy, const struct log *original);
/* False if the copy has to start over. A repair may have changed what was copied. */
bool log_may_continue_copy(const struct log *copy, const struct log *original);
