/* What the backup needs of a leader's log besides its batches: how far it reaches at one moment, whether it has changed since, and
 * some time to copy it.
 *
 * Loop: the partition's. Nothing here waits, or reads a file. */
#pragma once
#include "broker/data/replica/partitions.h"

struct log_mark {
    int64_t start; /* of the local log */
    int64_t end;   /* the high watermark */
    int64_t bytes;
    int32_t leader_epoch;
    /* These count while the log is open, so they can be compared within one leader epoch. None is negative. */
    int32_t compactions; /* that have begun */
    int32_t rewrites;    /* of segments, by compaction or by a repair */
    int32_t amendments;  /* repairs that may have changed which records there are */
    bool is_trusted;     /* it is verified */
};

struct log_mark partition_mark(const struct partition *p);
/* Marks a partition that this broker leads by `ip`. One that has never had a record needn't be loaded for that.
 * E_LEADER_NOT_AVAILABLE   it is being loaded in the background
 * E_OFFSET_NOT_AVAILABLE   the high watermark may be lower than the previous leader's
 * E_REPLICA_NOT_AVAILABLE  the log may have lost its first segments, and the other replicas haven't said yet
 * Other errors are those of partition_find(). */
enum err partitions_mark(struct partitions *ps, const struct image_topic *topic,
                         const struct image_partition *ip, struct log_mark *out);

/* While this is on, no retention, compaction or DeleteRecords begins on this loop. The caller limits the time. */
void partitions_hold_removals(struct serving_loop *owner, bool is_on);
void partition_delay_compaction(struct partition *p, int64_t ms);
/* The backup has the records before `end`, so their purges no longer wait for it (purge_wait.c). */
void partition_note_backup(struct partition *p, int64_t end);
/* The bucket lacks a tiered object of the partition. This replica soon checks all objects whose records it still has, and uploads the missing
 * ones again. Calls that follow each other closely cost one check. */
void partition_recheck_tier(struct partition *p);
/* False if the log lacks no tombstone or marker from `offset` on. */
bool partition_may_have_purged_from(const struct partition *p, int64_t offset);
