/* What a leader's fetch responses do to one follower replica: appends, truncations, the high watermark and the log's start.
 * log/follow.h decides them. fetcher.h brings the responses, and decides when the partition is fetched again.
 *
 * Loop:  the partition's serving loop. Nothing here waits for the disk: such work is described to the caller, which starts it.
 * Order: between follower_work_start() and follower_work_end(), the partition isn't fetched, and no response is applied to it. */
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
    struct follow_step step; /* WORK_TRUNCATE: a truncation or a restart */
    int64_t start;           /* the leader's: for WORK_TRUNCATE, and the result of WORK_ASK_START */
    enum err err;            /* of these two, and of WORK_REPORT */
    int32_t pause_ms;        /* WORK_PAUSE: the disk is behind (storage/back_pressure.h) */
    /* The response's records aren't appended yet. After the work, apply the response again or fetch them again. */
    bool precedes_append;
};

void follower_begin_epoch(struct partition *p);
int64_t follower_fetch_offset(const struct partition *p);
int32_t follower_last_epoch(const struct partition *p); /* before that offset */
/* The partition's start, also if the leader has learned of a tier's new start before this broker. */
int64_t follower_start(const struct partition *p);
struct follow_replica follower_describe(const struct partitions *ps, const struct partition *p);
/* What the leader has said of partition_copied_below(). INT64_MAX: it runs Kafka or weir 0.3.0, where no purge waits. */
int64_t follower_copied_below(const struct partition *p);
/* False: the last response showed that no committed records are missing. */
bool follower_lags(const struct partition *p);
bool follower_agrees_with_leader(const struct partition *p); /* as far as its log reaches */

/* Applies the response to a request with follower_fetch_offset(), as far as that needs no `work`. */
enum err follower_apply(struct partitions *ps, struct partition *p,
                        const struct FetchResponse_PartitionData *in, struct follower_work *work);
/* `work` is lent until `call` returns. */
void follower_work_start(struct partitions *ps, struct partition *p, struct follower_work *work,
                         struct channel *to_leader, struct msg *call);
/* Call it when `call` has returned, if the partition is still there and has the same leader epoch. Returns the work's result. */
enum err follower_work_end(struct partitions *ps, struct partition *p, const struct follower_work *work);
bool follower_must_flush(const struct partition *p);  /* before its next fetch */
bool follower_must_report(const struct partition *p); /* likewise */
