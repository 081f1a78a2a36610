/* Compaction purges a tombstone or a transaction marker at its delete horizon, after delete.retention.ms. A copy of the log that has the
 * earlier records, and passes that offset only afterwards, would keep the deleted key or the open transaction. Copies are the other
 * replicas, the backup, and the target of a move to another directory.
 *
 * Each log has a purge offset, log_purged_below(). From there on, the log lacks no tombstone or marker. Each purge raises the purge
 * offset, at least by one, so an unchanged purge offset shows that nothing was purged meanwhile. If Kafka has compacted the log, or a
 * repair has replaced it, the purge offset is higher than it need be.
 *
 * 1. A purge waits until all copies have reached the purge offset that would result. The rest of the compaction goes on, and a later
 *    compaction does the purge. The wait ends log.cleaner.purge.max.wait.ms after the delete horizon. That is stored in the batch, so no
 *    restart prolongs the wait. The wait for a move has no limit, because the move would start over.
 * 2. A copy misses nothing if it has reached its source's purge offset, or if that offset is the same as when the copy was empty. For
 *    that comparison, an empty copy takes the source's purge offset as its own. A follower drops that offset when it sees another leader,
 *    who may have the same offset after other purges. It also drops the offset after its own restart.
 * 3. Otherwise a move starts over, and a follower that gets a gap below its leader's purge offset copies the log anew.
 * 4. No gap survives a crash without a manifest that has the purge offset and the missed purges (manifest.h, rule 7).
 *
 * For example, a new replica begins while its leader's purge offset is 500. The replica gets neither the purged tombstones nor the values
 * that they have deleted. The leader keeps a tombstone at offset 700 until the replica has synced that offset.
 *
 * Loop: the log's. */
#pragma once
#include "log/log.h"

/* Rule 1. */
struct purge_wait {
    int64_t copied_below; /* all copies have the records before this offset */
    int64_t max_ms;       /* after the delete horizon; 0: Kafka's rule */
};
struct held_purge {
    int64_t awaited_offset; /* which all copies must reach; 0: no purge is held */
    int64_t horizon_ms;
};

int64_t log_purged_below(const struct log *log);
/* The log gets batches from a source with this purge offset. A purge offset beyond the log's end was the previous source's, and is dropped. */
void log_note_purges(struct log *log, int64_t below);
/* Rule 2. */
bool log_may_miss_purges(const struct log *copy, int64_t source_purged_below);

/* Rule 3. The offset is 0 if it has missed none, and again once the log is verified. */
int64_t log_missed_purges_below(const struct log *log);
void log_note_missed_purges(struct log *log, int64_t below);

/* Before each piece of a move: the copy notes the original's purges and repairs. */
void log_note_original(struct log *copy, const struct log *original);
/* False if the copy has to start over. A repair may have changed what was copied. */
bool log_may_continue_copy(const struct log *copy, const struct log *original);
