/* The rules for the backup of one partition. These functions do no I/O.
 *
 * The backup is incremental. Each upload adds a "run", a range of the log's batches. A "chain" is the runs
 * that were copied from one log, one after the other without a gap. When the chain can't be continued, the
 * backup uploads the partition from its start again. That is a new "base", and it begins a new chain with a
 * new id.
 *
 * Always:
 * 1. start <= runs_from <= end (in `saved`), and the chain has runs exactly if runs_from < end.
 * 2. The chain grows, and goes into a restore point, only after the current leader has shown, in its current
 *    epoch, that its log has the chain's last batch.
 * 3. No id is used for two chains, so the runs of an old chain never count for a new one. */
#pragma once
#include "broker/data/replica/log_status.h"
#include "bucket/format/point.h"
#include "log/log.h"
#include "metadata/kinds/tiers.h"

/* The offsets that a restore point must have of one partition: from `start` to log.end. */
struct chain_goal {
    struct log_status log;
    /* Tiered storage has the offsets from `start` up to `runs_from`. The backup uploads the offsets from
     * `runs_from` on. */
    int64_t start, runs_from;
};

struct chain {
    struct point_partition saved;
    struct chain_goal goal;
    /* The leader epoch in which the leader has shown that its log still has the last uploaded batch, so that
     * the uploads can continue from there (rule 2). -1 if no leader has shown that. */
    int32_t proven_epoch;
    /* How often compaction or a repair had replaced segments of the leader's log (log_status.rewrites), at
     * the last upload in the leader epoch `proven_epoch`. -1 if that count is unknown. */
    int32_t rewrites;
    /* The uploads have reached the end offset of a `goal` at least once since the chain began. */
    bool has_caught_up;
};

/* Supplies the id and the start time whenever a partition's backup starts over, and so begins a new
 * chain. */
struct chain_source {
    uint64_t last_id;
    int64_t now_ms;
};

struct chain chain_from_point(const struct point_partition *saved, int64_t last_complete_point_ms);
bool chain_has_runs(const struct chain *chain);
bool chain_is_proven(const struct chain *chain);
bool chain_is_complete(const struct chain *chain);
/* Estimates how many bytes of the partition still have to be uploaded to reach the end offset in
 * chain->goal. */
int64_t chain_backlog_bytes(const struct chain *chain);

/* Sets the offsets that the partition's backup (the chain) must cover, and advances the backup's start
 * offset to the log's start. Returns false if the log has lost or changed records that are already uploaded.
 * The chain then starts over, and uploads the partition from its start. */
bool chain_set_goal(struct chain *chain, const struct chain_goal *goal, struct chain_source *source);
void chain_begin_base(struct chain *chain, struct chain_source *source);
/* Appends an uploaded run (a range of batches) to the partition's backup `chain`. Returns false, and adds
 * nothing, if the run has another chain id, doesn't continue the uploaded offsets, or goes beyond
 * chain->goal. */
bool chain_add_run(struct chain *chain, const struct run *run);
/* Returns false if the partition's backup `chain` no longer needs the run (an uploaded range of batches),
 * because the run ends at or before chain->saved.runs_from, the first offset that the backup needs. */
bool chain_needs_run(const struct chain *chain, const struct run *run);
/* If the partition's backup `chain` no longer needs the run (an uploaded range of batches), subtracts the run
 * from the backup's counts of bytes and runs, and returns true. Otherwise returns false. */
bool chain_drop_run(struct chain *chain, const struct run *run);
/* Builds the restore point's entry for a partition whose leader hasn't reported its offsets. The entry covers
 * the partition's records in tiered storage (`tier`), followed by the records that the backup `chain` has
 * already uploaded. `tier` may be NULL. */
struct point_partition chain_join_tier(const struct chain *chain, const struct image_tier *tier);

/* ---- what is uploaded again, only to save space ----
 *
 * An object in the bucket (a pack) has runs of many partitions, and must stay as long as any of those runs is
 * needed. So partitions whose records have similar lifetimes share packs. Such packs then expire as a whole,
 * and a topic that keeps its records for a week never has to be uploaded again. */

/* Classes of topics by how long they keep their records. The values 0 to 5 stand for up to 3 hours, 12 hours,
 * 2 days, 8 days, 32 days and 128 days. A leader uploads the classes in this order, into separate objects
 * (packs), so that each object expires as a whole. Only a remainder of less than 1 MiB shares an object with
 * the next class. So long-lived records keep at most 1 MiB of expired records per object in the bucket. */
enum lifetime { LIFETIME_SHORTEST, LIFETIME_COMPACTED = 6, LIFETIME_UNLIMITED };
enum lifetime lifetime_of(const struct log_config *settings, bool is_tiered);

/* Whether a partition should be uploaded again from its start (a "renewal"), because that frees enough space
 * in the bucket, or shortens the lists of runs enough, to be worth the upload. */
enum renewal {
    RENEWAL_NONE,
    /* Upload the partition again if the budget (renewal_credit_after()) allows it. Restore points go on using
     * the old upload until the new upload has caught up. */
    RENEWAL_DUE,
    /* Uploading the partition again while keeping the old upload hasn't worked. So the partition's backup
     * starts over, and no restore point is complete until the new upload has caught up. */
    RENEWAL_OVERDUE
};
enum renewal chain_renewal(const struct chain *chain, enum lifetime lifetime, int64_t now_ms,
                           int64_t retention_ms);

/* Returns the new budget, in bytes, for uploading partitions again only to save space (renewals). Each byte
 * of new records earns a quarter of a byte of credit, and each restore point earns 1 MiB. A renewal begins
 * only while there is credit, but may overdraw it. For example, after a renewal of 100 GB, the next renewal
 * waits until 400 GB of new records are uploaded. */
int64_t renewal_credit_after(int64_t credit, int64_t new_bytes, int64_t renewed_bytes, bool is_point);
