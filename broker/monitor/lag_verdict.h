/* Judges a consumer group from measurements of its lag. The "verdict" says how far the group is behind,
 * whether that gets better, and why the group is behind. This code does no I/O.
 *
 * A group's "lag in time" is the age of the oldest record that the group hasn't committed. A group is
 * "behind" if that age is at least BEHIND_MS.
 *
 * The broker sees only commits, and a slow consumer commits rarely. For example, with Java's 500 records in a
 * poll and 200 ms for each record, it commits every 100 s. So a partition's "pace" is the longest of the
 * recent times between two changes of its committed offset. A partition that is behind is "overdue" when its
 * offset hasn't changed for three times the pace. That time is at least BEHIND_MS and at most STUCK_MS. If
 * the pace is unknown, the time is STUCK_MS.
 *
 * A consumer that crashes at one record is gone most of the time, so the number of members at one moment says
 * little. A group "keeps restarting" if its consumers have ended three times while the offset of its oldest
 * record stayed the same (services/group/rebalances.h). Such a group counts as having members.
 *
 * The verdict's cause is the first of these that applies:
 *
 *     rebalances        the group keeps rebalancing (services/group/rebalances.h). This is reported even if the group isn't behind yet,
 *                       but not if the group keeps restarting and is stuck
 *     no-members        the group has no members. Consumers that assign partitions to themselves are never members, so their group
 *                       gets this cause only if it is also stuck
 *     open-transaction  the committed offset has stayed for BEHIND_MS at the first record of an open transaction
 *     stuck-partition   all partitions that are behind are overdue. Or the consumer has passed over the partition with the oldest record:
 *                       a slow consumer reads its partitions in turns, but this partition has waited for STUCK_MS and for three times the
 *                       pace of each other partition, and most of the other partitions aren't overdue
 *     too-slow          the group's offsets have changed twice since the group fell behind
 *     undecided         none of these
 *
 * The speed of a group is measured from one change of its offsets to a later change.
 *
 * A group has "lost" the records between its committed offset and the start of the log. A loss is reported
 * only from the second measurement that shows it, because Kafka Streams deletes records just after committing
 * them, perhaps in the middle of a measurement.
 *
 * A topic to which no member subscribes any more doesn't count. If a partition can't be measured, and the
 * group isn't behind in another partition, the group's lag is unknown. Otherwise the lag is a lower bound. For
 * VERDICT_KEPT_MS, such a measurement doesn't replace the verdict of a group that was further behind.
 *
 * Memory: from the arena. All times are those of the wall clock, as in commits. */
#pragma once
#include "broker/monitor/numbers.h"
#include "proto/schema/GroupLag.h"

struct partition_offset;
struct record_age;

enum { STUCK_MS = 600000, VERDICT_KEPT_MS = 60000, LAG_SAMPLES = 5 };
/* For this long, `weir status` warns of a group without members whose unread records have been deleted. After
 * that time, the group counts as abandoned. */
enum { LOSS_WARNING_MS = 3600000 };

/* One measurement of a group, over all its topics. */
struct lag_sample {
    int64_t at_ms;
    int64_t age_ms;   /* age of the oldest uncommitted record; -1 if unknown */
    int64_t moved_ms; /* when a committed offset has last changed */
    /* The sums of the committed offsets and of the end offsets; they may wrap around. */
    uint64_t committed, end;
    int32_t partitions;
};

/* How fast a group has been reading since it fell behind, and how fast its topics have been written. */
struct lag_speed {
    /* The two ends of the time span over which the speed is being measured. Each end is the first measurement
     * after a change of the committed offsets. */
    struct lag_sample first, last;
    int64_t longest_pause_ms; /* the longest time between two changes of the committed offsets in the span */
    bool has_moved_twice;
    bool is_known;
    /* Records per second that the group read and that producers wrote, in the last span that was long
     * enough. */
    double read, written;
};

struct lag_verdict {
    struct GroupLagResponse_Group row;
    const char *keeps_rebalancing; /* why the group keeps rebalancing; NULL if it doesn't */
    /* For `weir status`: how near retention is to deleting the group's unread records. This is
     * row.retention_used, or RETENTION_EXCEEDED if such records are deleted already, or 0 if there is nothing
     * to warn of. */
    int16_t retention_warning;
    struct new_loss {
        /* A text such as "lost 500 unread records of orders-0", about records that were deleted before the
         * group read them. NULL unless this verdict is the first that reports the loss. */
        const char *text;
        struct slice topic;
    } new_loss;
    /* The remaining fields are kept for the next call of lag_judge() for this group. */
    struct lag_sample samples[LAG_SAMPLES]; /* the newest first */
    int n_samples;
    struct lag_speed speed;
    int32_t n_behind;      /* partitions in which the group is behind */
    int64_t due_ms;        /* before this time, the group doesn't count as stuck in all its partitions */
    int64_t lost_since_ms; /* since when a committed offset is before the start of its log; 0 if none is */
    bool has_told_loss;
};

/* Adds to `g` a partition in which the group has records left to read. `age` is the age of the first unread
 * record, or NULL if that is unknown. */
void lag_add_partition(struct group_numbers *g, const struct partition_offset *c,
                       const struct record_age *age, int64_t now_ms);
/* Judges from a new measurement how far the group is behind, whether that gets better, and why. The result is
 * called a verdict. `before` is the group's previous verdict, or NULL. */
struct lag_verdict lag_judge(struct arena *a, const struct group_activity *group,
                             const struct group_numbers *topics, const struct lag_verdict *before,
                             int64_t now_ms);
