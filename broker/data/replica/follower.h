/* Applies a leader's Fetch responses to one follower replica: appends, truncations, the high watermark and
 * the log start offset. log/follow.h decides what a response demands. fetcher.h brings the responses, and
 * decides when the partition is fetched again.
 *
 * Loop:  the partition's serving loop. No function here waits for the disk. Instead, follower_apply()
 *        describes such work in a struct follower_work, and the caller starts the work.
 * Order: between follower_work_start() and follower_work_end(), the partition isn't fetched, and no response
 *        is applied to it. */
#pragma once
#include "log/follow.h"
#include "proto/schema/Fetch.h"

struct FetchResponse_PartitionData;
struct channel;
struct partition;
struct partitions;

struct follower_work {
    enum {
        WORK_NONE,
        WORK_PREPARE,
        WORK_FLUSH,
        WORK_PAUSE,
        WORK_STORE_EPOCH,
        WORK_REPORT,
        WORK_TRUNCATE,
        WORK_ASK_START
    } kind;
    /* With WORK_TRUNCATE, says where to truncate the log, or to restart it at another offset. */
    struct follow_step step;
    /* The leader's log start offset: an argument of WORK_TRUNCATE, and the result of WORK_ASK_START. */
    int64_t start;
    enum err err; /* the result of WORK_TRUNCATE, WORK_ASK_START or WORK_REPORT */
    /* With WORK_PAUSE, how long to pause because the disk is behind (storage/back_pressure.h). */
    int32_t pause_ms;
    /* True if the response's records aren't appended yet. After the work, the caller applies the response
     * again, or fetches the records again. */
    bool precedes_append;
};

void follower_begin_epoch(struct partition *p);
int64_t follower_fetch_offset(const struct partition *p);
/* Returns the leader epoch of the record before follower_fetch_offset(). */
int32_t follower_last_epoch(const struct partition *p);
/* Returns the partition's start offset. For a tiered partition that is the start from the leader's last
 * response if it is higher, because the leader may learn of a new start before this broker does. */
int64_t follower_start(const struct partition *p);
struct follow_replica follower_describe(const struct partitions *ps, const struct partition *p);
/* Returns the offset up to which all replicas and the backup have copied this compacted log, as the leader
 * has reported it (partition_copied_below()). Compaction delays the removal of tombstones from that offset
 * on. Returns INT64_MAX if the leader runs Kafka, whose compaction doesn't wait for copies. */
int64_t follower_copied_below(const struct partition *p);
/* Returns false if the leader's last response showed that this replica has all committed records. */
bool follower_lags(const struct partition *p);
/* Returns true if the leader should refuse the topic's producers because of this replica's disk (floods.h). */
bool follower_lacks_space(const struct partition *p);

/* Applies the leader's Fetch response `in` to the follower's log: appends or truncates, and updates the high
 * watermark. The Fetch must have asked for the offset follower_fetch_offset(). If a step has to wait, for
 * example for the disk, the function stops there and describes that step in `work`. */
enum err follower_apply(struct partitions *ps, struct partition *p,
                        const struct FetchResponse_PartitionData *in, struct follower_work *work);
/* Logs why the partition's response or slow step has failed, unless such an error is usual. `is_refusal` is true
 * if the leader has sent the error, and false if the error is this broker's own. */
void follower_log_failure(struct partitions *ps, const struct partition *p, enum err err, bool is_refusal);
/* Starts the slow step, such as a sync or a truncation, that follower_apply() has described in `work`.
 * Completes `call` when the step has ended. `work` must stay valid until then. */
void follower_work_start(struct partitions *ps, struct partition *p, struct follower_work *work,
                         struct channel *to_leader, struct msg *call);
/* Finishes the slow step, such as a sync or a truncation, that follower_work_start() has begun, and returns
 * the step's result. Call it when the `call` of follower_work_start() has completed, but only if the
 * partition still exists and has the same leader epoch. */
enum err follower_work_end(struct partitions *ps, struct partition *p, const struct follower_work *work);
/* Returns true if the log must be synced before the partition's next fetch. */
bool follower_must_flush(const struct partition *p);
/* Returns true if the controller must learn of this replica's problem, such as damage, before the partition's
 * next fetch. */
bool follower_must_report(const struct partition *p);
