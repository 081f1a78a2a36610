/* What the backup needs from a leader's log besides the batches. A log's "status" says how far the log
 * reaches at one moment, and has counters that show later whether the log's segments have changed since. The
 * backup can also delay retention and compaction, to get time for copying.
 *
 * Loop: the partition's serving loop. No function here waits, or reads a file. */
#pragma once
#include "broker/data/replica/partitions.h"

struct log_status {
    int64_t start; /* the start of the log on this broker's disk */
    int64_t end;   /* the high watermark */
    int64_t bytes;
    int32_t leader_epoch;
    /* `compactions`, `rewrites` and `amendments` count while the log is open. So comparing two of these
     * structs from the same leader epoch shows whether the log's segments have changed in between. No counter
     * is negative. */
    int32_t compactions; /* compactions that have begun */
    int32_t rewrites;    /* how often compaction or a repair has replaced segments */
    int32_t amendments;  /* repairs that may have changed which records the log has */
    bool is_trusted;     /* true if a manifest proves the log to be complete (log/manifest.h) */
};

struct log_status partition_log_status(const struct partition *p);
/* Fills `out` with the log's current offsets and its counters of changes, for the backup. The partition's
 * metadata `ip` must name this broker as the leader. A partition that has never had a record needn't be
 * loaded for that. The errors:
 * - E_LEADER_NOT_AVAILABLE: the partition is being loaded in the background.
 * - E_OFFSET_NOT_AVAILABLE: the high watermark may still be lower than the previous leader's.
 * - E_REPLICA_NOT_AVAILABLE: the log may have lost its first segments, and the other replicas haven't said
 *   yet whether it has.
 * Other errors are those of partition_find(). */
enum err partitions_log_status(struct partitions *ps, const struct image_topic *topic,
                               const struct image_partition *ip, struct log_status *out);

/* Returns true if, by its metadata `ip`, the partition has a leader and enough in-sync replicas for
 * `min_isr`, the topic's min.insync.replicas. Any thread may call this function. */
bool partition_can_commit(const struct image_topic *topic, const struct image_partition *ip, int32_t min_isr);

/* Pauses the removal of records, so that the backup has time to copy them. While `is_on` is set, no
 * retention, compaction or DeleteRecords begins for the partitions of the event loop `owner`. The caller must
 * limit how long that lasts. */
void partitions_hold_removals(struct serving_loop *owner, bool is_on);
void partition_delay_compaction(struct partition *p, int64_t ms);
/* Notes that the backup has the records before `end`. Compaction then no longer waits for the backup before
 * it removes tombstones and markers among these records (purge_wait.c). */
void partition_note_backup(struct partition *p, int64_t end);
/* Returns true if compaction may have removed a tombstone or a transaction marker at or after `offset`. */
bool partition_may_have_purged_from(const struct partition *p, int64_t offset);
