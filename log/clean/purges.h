/* Keeps compaction from removing a tombstone that another copy of the log still needs. Copies are the other
 * replicas, the backup, and the target of a move to another directory.
 *
 * Compaction "purges" (removes) a tombstone or a transaction marker at its delete horizon, after
 * delete.retention.ms. Suppose that a copy has a key's old value, and reaches the tombstone's offset only
 * after the purge. That copy would keep the deleted key for ever. Likewise, a copy that misses a marker would
 * keep an open transaction.
 *
 * Each log has a "purge offset", log_purged_below(). From that offset on, the log lacks no tombstone or
 * marker. Each purge raises the purge offset by at least one, so an unchanged purge offset shows that nothing
 * was purged meanwhile. If Kafka has compacted the log, or a repair has replaced it, the purge offset is
 * higher than it need be.
 *
 * 1. A purge waits until all copies have reached the purge offset that would result. The rest of the
 *    compaction goes on, and a later compaction does the purge. The wait ends log.cleaner.purge.max.wait.ms
 *    after the delete horizon. The horizon is stored in the batch, so no restart prolongs the wait. The wait
 *    for a move has no limit, because the move would have to start over.
 * 2. A copy misses nothing if it has reached its source's purge offset, or if the source's purge offset
 *    hasn't changed since the copy was empty. For that comparison, an empty copy takes the source's purge
 *    offset as its own. A follower forgets that offset when it sees another leader, who may have the same
 *    purge offset after different purges. A follower also forgets the offset when it restarts.
 * 3. If rule 2 doesn't hold, a move starts over. A follower copies the whole log anew if it then fetches a
 *    gap below its leader's purge offset.
 * 4. A gap survives a crash only together with a manifest that has the purge offset and the missed purges
 *    (manifest.h, rule 7).
 *
 * For example, a new replica begins while its leader's purge offset is 500. The replica gets neither the
 * purged tombstones nor the values that they have deleted. The leader keeps a tombstone at offset 700 until
 * the replica has synced that offset.
 *
 * Loop: that of the log. */
#pragma once
#include "log/log.h"

/* Tells compaction which expired tombstones and markers it must keep, because some copy of the log doesn't
 * have them yet (rule 1). */
struct purge_wait {
    /* All copies of the log, such as replicas and the backup, have the records before this offset. */
    int64_t copied_below;
    /* For how long compaction keeps an expired tombstone or marker that a copy of the log lacks, counted from
     * the record's delete horizon. With 0, compaction doesn't wait, as in Kafka. */
    int64_t max_ms;
};
struct held_purge {
    /* The offset that all copies of the log must reach before compaction may remove a tombstone or marker
     * that it has kept; 0 if it has kept none. */
    int64_t awaited_offset;
    int64_t horizon_ms;
};

int64_t log_purged_below(const struct log *log);
/* Tells a log that the log it copies from (its source, such as the leader) has removed tombstones or markers
 * below the offset `below`. The log will lack those records too, so its own log_purged_below() rises to
 * `below`. If log_purged_below() was beyond the log's end, that value came from the previous source, and is
 * first lowered to the log's end. */
void log_note_purges(struct log *log, int64_t below);
/* True if `copy` may miss a tombstone or marker because compaction has removed it from the source, the log
 * that is being copied (rule 2). `source_purged_below` is the source's log_purged_below(). The result is true
 * if the copy isn't empty, ends before that offset, and has another log_purged_below() itself. */
bool log_may_miss_purges(const struct log *copy, int64_t source_purged_below);

/* Returns the offset below which the log may have missed tombstones or markers, because the log that it
 * copied from had already removed them (rule 3). Returns 0 if the log has missed none, and again once the log
 * is verified (manifest.h). */
int64_t log_missed_purges_below(const struct log *log);
void log_note_missed_purges(struct log *log, int64_t below);

/* Stores in `copy`, the target of a move to another directory, the original log's log_purged_below() and its
 * number of repairs. log_may_continue_copy() later compares those values. Call this function before each step
 * that copies batches. */
void log_note_original(struct log *copy, const struct log *original);
/* Returns false if a move to another directory has to start over. For example, `copy` may have missed a
 * tombstone that `original` has removed, or a repair of `original` may have changed batches that were already
 * copied. */
bool log_may_continue_copy(const struct log *copy, const struct log *original);
