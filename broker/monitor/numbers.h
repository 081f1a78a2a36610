/* All monitoring numbers of one node at one moment, collected from the node's loops. metrics.def turns the
 * numbers into metrics, and status.c turns them into the status page.
 * Memory: everything here, names included, belongs to the struct collection (collect.h). */
#pragma once
#include "broker/control/registration/health_reports.h"
#include "broker/events/event.h"
#include "broker/monitor/backlog.h"
#include "broker/monitor/bucket_numbers.h"
#include "broker/monitor/certificates.h"
#include "broker/monitor/damage.h"
#include "broker/node/state_users.h"
#include "broker/request/net_counts.h"
#include "broker/services/share/leader/share_counts.h"
#include "broker/services/telemetry/telemetry.h"
#include "metadata/image.h"
#include "proto/schema/BalancerStatus.h"
#include "quorum/quorum.h"

/* The numbers of one replica on this broker. */
struct partition_numbers {
    struct slice topic;
    int32_t index;
    bool leads;  /* True if this broker leads the partition; only then are `isr`, `n`, `min` and `lag` set. */
    uint8_t isr; /* how many replicas are in sync */
    uint8_t n;   /* how many replicas the partition has */
    uint8_t min; /* min.insync.replicas, at most n */
    /* Records that the slowest follower lacks; a follower that hasn't fetched yet lacks all records. */
    int64_t lag;
    int64_t start; /* the log's start offset; `hw` and `end` are its high watermark and end offset */
    int64_t hw;
    int64_t end;
    int64_t size;    /* bytes on disk; 0 unless `is_loaded` */
    bool is_loaded;  /* the log has been used since the broker's start */
    bool is_offline; /* the replica's files, or its whole directory, can't be used */
    uint64_t received_bytes;
    int32_t next; /* index in numbers.partitions of the topic's next partition; -1 after the last */
};

/* The sums over those partitions of a topic that have a replica on this broker. */
struct topic_numbers {
    struct slice name;
    struct uuid id;
    int32_t first; /* index in numbers.partitions of the topic's first partition */
    int32_t replicas;
    int32_t led;
    int32_t under_replicated; /* under-replicated partitions among those that this broker leads */
    int64_t size;
    int64_t lag; /* the largest lag of a follower in any of the topic's partitions, in records */
    struct topic_counts counts;
};

/* The lag of one follower, over all partitions that this broker leads. */
struct follower_numbers {
    int32_t broker;
    int32_t partitions;
    int32_t out_of_sync;
    int64_t lag;     /* the sum over the partitions, in records */
    int64_t max_lag; /* the largest lag in one partition */
};

struct dir_numbers {
    const char *path;
    bool offline, full, hanging;
    int64_t backlog_bytes, back_pressure_ns;
    int64_t bytes;
    int64_t free;
};

struct loop_numbers {
    char name[24];
    bool late;          /* true if this event loop hasn't reported its numbers in time */
    int64_t waited_ns;  /* how long the monitor's message waited before this event loop ran it */
    double cpu_seconds; /* negative if not known */
};

struct process_numbers {
    double cpu_seconds;
    double start_time; /* seconds since 1970; 0 if not known */
    int64_t resident_bytes;
    int64_t virtual_bytes;
    int files;
    int files_max;
    double disk_read_bytes, disk_written_bytes; /* NAN if the kernel doesn't tell */
};

struct listener_numbers {
    const char *name;
    int connections;
};

struct event_numbers {
    const char *name;
    uint64_t n;
};

/* A group is "behind" in a partition if the first record that the group hasn't committed is at least this
 * old. */
enum { BEHIND_MS = 30000 };

/* The lag of one group in one topic: the records that the group hasn't read yet. */
struct group_numbers {
    struct slice group;
    struct slice topic;
    struct slice state; /* the group's state, such as Stable or Empty */
    int32_t partitions; /* the topic's partitions for which the group has committed offsets */
    /* How many partitions couldn't be measured, because their leaders haven't responded. Unless this is 0, the
     * lag is only a lower bound. */
    int32_t unmeasured;
    int64_t lag;
    /* The sum of the end offsets of the partitions for which the group has committed offsets; it may wrap
     * around. */
    uint64_t end;
    /* The fields from `oldest` on aren't set for share groups. */
    struct oldest_record {
        int64_t age_ms; /* age of the oldest uncommitted record; 0 if no such record is known */
        int32_t partition;
        int64_t offset;
        int64_t unmoved_ms; /* how long the committed offset has stayed unchanged while this record existed */
        bool is_unstable;   /* the record begins an open transaction */
    } oldest;
    /* The age is unknown in some partition, so a record older than `oldest` may be unread. */
    bool has_unknown_age;
    bool is_left_over; /* the group has members, and none of them subscribes to the topic any more */
    int64_t moved_ms;  /* wall clock: when a committed offset has last changed */
    /* Records that were deleted from the log before the group had committed them. */
    struct lost_records {
        int64_t n;
        int32_t partitions, first_partition;
    } lost;
    /* A summary of the partitions in which the group is behind. A partition's "pace" is the longest recent
     * time between two changes of its committed offset. The partition is "overdue" when its offset has stayed
     * unchanged for several times that long (lag_verdict.h). */
    struct partitions_behind {
        int32_t n, n_overdue;
        /* The wall-clock time at which the group counts as stuck in all partitions in which it is behind,
         * unless their committed offsets change before. */
        int64_t due_ms;
        /* The longest recent time between two changes of the committed offset, in any partition in which the
         * group is behind. */
        int64_t pace_ms;
        /* How near retention is to deleting unread records, in thousandths, in the worst partition
         * (log/retention.h). */
        int16_t retention_used;
    } behind;
};

/* Returns false if all that is known about the group's lag is the lower bound 0, which would look healthy. */
static inline bool is_lag_known(const struct group_numbers *g)
{
    return g->lag > 0 || g->unmeasured == 0;
}

/* A group of any type that this broker coordinates. */
struct group_activity {
    struct slice group;
    /* The index of the group's first entry in numbers.groups, and the number of its entries, one for each
     * topic. */
    int first_topic, n_topics;
    /* The number of the group's members. This field and the following ones
     * are copied from struct walked_group (services/group/group.h), which explains
     * them. */
    int32_t members;
    bool chooses_partitions;
    uint64_t rebalances;
    const char *keeps_rebalancing;
    int64_t restarting_ms;
};

/* What has happened to the records of a topic in a share group, in the partitions that this broker leads. */
struct delivery_numbers {
    struct slice group;
    struct slice topic;
    struct share_counts counts;
    int64_t stuck;      /* dead letters that are still waiting to be written, because a write has failed */
    enum err stuck_err; /* the error with which the write of a dead letter has failed */
};

/* The numbers of share groups. In both lists, the rows of one group are adjacent. */
struct share_group_numbers {
    VECTOR(struct group_numbers) lags; /* the lag of the share groups that this broker coordinates */
    VECTOR(struct delivery_numbers) deliveries;
};

enum { LOOPS_MAX = 256, FOLLOWERS_MAX = 128, DIRS_MAX = 65, EVENTS_MAX = 256 };

struct numbers {
    int32_t node_id;
    const char *cluster_id;
    const struct image *image; /* NULL if the metadata isn't loaded yet */
    bool serves;               /* the node is a broker */
    bool is_controller;
    const struct config *config; /* the settings in force with `image` */
    struct quorum_view quorum;
    /* The node has known no active controller for a while; see control_lacks_quorum(). */
    bool lacks_quorum;
    /* False if the cluster counts on this node as a voter of the quorum, but the node doesn't vote
     * (control_lacks_vote()). Also false if the control loop didn't respond in time. */
    bool vote_is_settled;
    int64_t wall_ms;
    struct process_numbers process;
    size_t heap_bytes;
    struct state_use state[STORED_KINDS];
    size_t request_bytes; /* memory of the requests and long responses in progress */
    int64_t collected_ns; /* how long it took to collect all this */

    struct loop_numbers loops[LOOPS_MAX];
    int n_loops;
    int n_serving_loops;
    double serving_cpu_seconds; /* the sum over the serving loops */
    struct dir_numbers dirs[DIRS_MAX];
    int n_dirs;
    struct dir_syncs *syncs; /* the sync statistics of each directory, in the order of `dirs` */
    struct certificates certificates;
    struct event_numbers events[EVENTS_MAX];
    int n_events;
    const struct trace *trace; /* has the count of each kind of log line */
    struct given_up_list given_up;

    /* The network: sums over all loops. */
    struct api_counts *apis;
    int n_apis;
    struct error_counts *errors;
    int n_errors;
    int64_t connections;
    uint64_t connections_made;
    uint64_t received_bytes;
    uint64_t sent_bytes;
    uint64_t zone_bytes[COST_TOTALS];
    VECTOR(struct listener_numbers) listeners;
    int queued_requests; /* requests that wait for memory */
    int produces_in_progress, fetches_in_progress;
    int fetch_sessions;
    uint64_t fetch_sessions_evicted;
    struct topic_counts all_topics;
    struct telemetry_numbers telemetry;

    /* Partitions, sorted by topic and number. */
    struct partition_numbers *partitions;
    int n_partitions;
    struct topic_numbers *topics;
    int n_topics;
    struct follower_numbers followers[FOLLOWERS_MAX];
    int n_followers;
    uint64_t replicated_bytes;     /* bytes that this broker has copied from leaders */
    int64_t max_lag_behind_leader; /* in records, of the replica that is furthest behind */
    uint64_t scrubbed_bytes;
    /* Each event loop checks (scrubs) all its logs for damage from time to time. This is the oldest of the
     * times at which the loops last finished that check; 0 if some loop has never finished it. */
    int64_t scrub_completed_ms;
    int led, under_replicated, under_min_isr, at_min_isr, offline_replicas;
    struct damage_numbers damage;
    struct backlog_numbers backlog;
    int64_t set_aside_bytes, set_aside_committed_bytes;
    struct health_summary health;
    /* An encoded BalancerStatus (balancer_report.h); empty if the control loop didn't respond in time. */
    struct slice balancer_report;
    const struct BalancerStatus *balancer; /* balancer_report, decoded; may be NULL */
    const struct bucket_numbers *bucket;   /* NULL if the node has no bucket */

    struct group_numbers *groups;
    int n_groups;
    struct group_activity *activities;
    int n_activities;
    struct share_group_numbers share_groups;
};

/* Returns how many metadata records voter `i` has yet to store, as far as the active controller knows. */
static inline int64_t voter_lag(const struct numbers *n, int i)
{
    const struct quorum_view *q = &n->quorum;

    return q->voters[i] == n->node_id || q->progress[i].end >= q->end ? 0 : q->end - q->progress[i].end;
}
