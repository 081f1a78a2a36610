/* A "view" is the state of a cluster at one moment: the controllers, the brokers with their log directories,
 * the partitions with their replicas, and the reassignments in progress. The diagnosis, the planner and the
 * rolling restart all work from a view. The command-line tools fill a view by sending requests
 * (tools/client/view_reader.h). The status page builds a view from the node's metadata (page_view.h).
 *
 * Loop:   any.
 * Memory: a view is allocated from the arena of the code that fills it.
 * Always: the brokers are sorted by id, and the partitions by topic and partition number. */
#pragma once
#include "base/containers/vector.h"
#include "metadata/program.h"
#include "metadata/record.h"
#include "proto/schema/BalancerStatus.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/NodeStatus.h"

struct BalancerStatus;
struct DescribeLogDirsResponse;
struct NodeStatusResponse;
struct NodeStatusResponse_BucketStatus;
struct NodeStatusResponse_StateUse;

struct view_dir {
    struct slice path;
    int16_t error;
    int64_t total, usable; /* the disk's total and free bytes, or -1 if they are unknown */
    bool cordoned;
};

struct view_names {
    const struct slice *v;
    int n;
};

struct view_broker {
    int32_t id;
    struct slice host;
    int32_t port;
    /* The broker epoch of the registration. -1 if it is unknown, as with Apache Kafka, which doesn't report
     * it. */
    int64_t epoch;
    struct slice rack; /* a null slice if the broker has no rack */
    bool fenced;       /* the broker is registered, but doesn't serve clients */
    bool silent;       /* the broker didn't respond to the request for its log directories */
    /* The node is a controller and no broker. Only the status page lists such nodes. */
    bool controller_only;
    /* Whether the broker runs weir or Kafka. Unknown if the broker is fenced, or didn't respond. */
    enum node_program program;
    /* The names of the replication throttles that are set on this broker, in the form for --delete-config.
     * NULL if there are none, or they weren't read. */
    const char *throttles;
    struct view_dir *dirs;
    int n_dirs;

    /* view_add_status() fills in the remaining fields, from the broker's NodeStatus response. */

    /* The broker's version of weir. Null if that is unknown, or the broker runs Kafka. */
    struct slice version;
    /* The numbers of partition directories on the broker's disks that aren't in use: directories of
     * partitions that the metadata doesn't know, and directories whose names end in -stray. */
    int unknown_partitions, stray_partitions;
    /* The limits that the broker has reached recently, as bits of enum node_limit. */
    int32_t limits_reached;
    const struct NodeStatusResponse_StateUse *state;
    int n_state;
    /* The broker's report about the S3 bucket, or NULL if the broker hasn't reported. */
    const struct NodeStatusResponse_BucketStatus *bucket;
    bool lacks_bucket;
    /* The number of topics that are being restored from a backup, which are those with the setting
     * restore.point. */
    int restoring_topics;
    struct slice first_restoring_topic;
    /* In how many of the partitions that this broker leads compaction can't remove tombstones yet, because
     * the backup (first field) or a follower (second field) has yet to copy the tombstones.
     * `awaited_follower` is the id of one such follower. */
    int32_t purges_awaiting_backup, purges_awaiting_followers, awaited_follower;
    /* The topics that cause most of the growth of one of the broker's disks. */
    const struct NodeStatusResponse_Flood *floods;
    int n_floods;
    struct view_names full_dirs, hanging_dirs, late_threads;
    struct ids unreachable_leaders;
    /* Why the controller doesn't act on these yet: an enum cut_wait (metadata/broker_health.h). */
    int8_t cut_wait;
    /* True if the broker's list of its logs of leaderless partitions has reached the size limit of a
     * NodeStatus response, so that the list may be incomplete. */
    bool omits_logs;
    /* `committed_set_aside` lists the partitions in which the broker has truncated committed records and
     * saved them in a file (log/set_aside.h). `offline_replicas` lists the partitions whose replica on this
     * broker is offline. */
    struct view_names committed_set_aside, offline_replicas;
    bool metadata_damaged, unconfirmed_set_aside;
    int unverified_replicas;
    /* The number of the broker's damaged replicas that are being repaired, apart from those that have
     * view_replica.in_repair set. */
    int replicas_in_repair;
    /* The listener whose certificate expires first, or an empty name, and the seconds until then. */
    struct slice certificate_listener;
    int64_t certificate_left_s;
    /* How far the broker is in a replacement of the certificate authority: an enum authority_step
     * (base/crypto/authorities.h). */
    int8_t authority_step;
    /* For how long the oldest transaction has been open, and the oldest compaction has been due. */
    int64_t transaction_age_ms, compaction_delay_ms;
    /* Why the broker has refused to report its status, or why TLS or the login has failed. Otherwise NULL. */
    const char *status_error;
};

struct view_replica {
    int32_t broker;
    bool in_sync, adding, removing;
    /* True if the partition has no leader, and this replica is an eligible leader replica, which had all
     * committed records. Only view_read_all() fills this in. */
    bool eligible;
    /* True if the replica is damaged, and is being repaired or waits for another replica to repair from. */
    bool in_repair;
    int64_t size;     /* the replica's bytes on the disk, or -1 if that is unknown */
    struct slice dir; /* the replica's log directory, or a null slice if that is unknown */
    /* The log directory to which the replica is moving, or a null slice if it isn't moving. */
    struct slice next;
    /* If the partition has no leader, describes which offsets this replica has, for a message. NULL if that
     * is unknown. */
    const char *holds;
};

/* A struct view_traffic has the bytes per second that are produced to a partition, and the bytes by which the
 * partition's log grows in one measuring window (balancer.window.ms). The numbers come from the replica that
 * has measured for the longest time (broker/data/replica/traffic_meter.h). `measured` is that time in
 * thousandths of the window, so VIEW_WHOLE_WINDOW means one whole window. */
enum { VIEW_WHOLE_WINDOW = 1000 };
struct view_traffic {
    int64_t bytes_per_s, growth;
    int32_t measured;
};

struct view_partition {
    struct slice topic;
    int32_t id;
    int32_t leader; /* the leader's broker id, or -1 if there is no leader */
    struct view_replica *v;
    int n;
    int min_isr; /* the topic's min.insync.replicas, or 0 if that wasn't read */
    /* True if the partition uses tiered storage. Only the balancer's view has this field filled in. */
    bool is_tiered;
    struct view_traffic traffic;
};

/* A range of a partition's offsets whose records are lost, because no replica has them. */
struct view_loss {
    struct slice topic;
    int32_t partition;
    int64_t first, last;
};

/* A consumer group whose lag keeps growing (lag_watch.h). */
struct view_lagging_group {
    struct slice id;
    int64_t lag;
    bool is_lower_bound; /* the lag may be higher, because some partition couldn't be measured */
};

/* A consumer group that keeps rebalancing, or is about to lose unread records to retention. */
struct view_troubled_group {
    struct slice id;
    struct slice rebalance_reason; /* why the group rebalances, or empty if it doesn't keep rebalancing */
    /* How near the group's oldest unread record is to being deleted by retention, in thousandths.
     * RETENTION_EXCEEDED if unread records were already deleted, and 0 if no record is in danger. */
    int retention_used;
};

/* A struct view_share_group sums up what all brokers report about one share group. A view has at most this
 * many share groups. */
enum { VIEW_SHARE_GROUPS_MAX = 10000 };
struct view_share_group {
    struct slice id;
    int64_t lag;         /* -1 if the lag is unknown */
    bool is_lower_bound; /* as in view_lagging_group */
    bool falls_behind;
    /* Counts of records that were delivered again, that consumers rejected, and that were given up at the
     * delivery limit. See share_counts.h. */
    int64_t redelivered, rejected, exhausted;
    /* The number of records that can't be written to the dead-letter topic. */
    int64_t stuck;
    struct slice stuck_reason;
};

/* A persistent query of `weir sql` that should be running, but isn't. */
struct view_stopped_query {
    struct slice id;
    const char *error; /* The query's error, or NULL if no process tries to run the query. */
};

struct view_voter {
    int32_t id;
    struct slice host; /* a null slice if the host is unknown */
    uint16_t port;
    /* When the voter last had the whole metadata log, by the active controller's clock. -1 if it never
     * had. */
    int64_t caught_up_ms;
};

struct view {
    struct slice cluster_id;
    int32_t controller; /* The id of the active controller. -1 if there is none, or it wasn't read. */
    int64_t now_ms;     /* the current time by the active controller's clock */
    /* True if `controller` is -1 only because no controller has responded in time. */
    bool is_controller_unknown;
    /* Whether the controllers run weir or Kafka. All voters of a quorum run the same program. The tools learn
     * this from a voter that is also a broker, or from any broker that runs weir. */
    enum node_program controllers_program;
    struct view_voter *voters;
    int n_voters;
    /* How many voters the quorum should have: the highest number that any node expects. 0 if that is
     * unknown. */
    int expected_voters;
    struct view_broker *brokers;
    int n_brokers;
    struct view_partition *partitions;
    int n_partitions;
    /* The balancer's status. NULL if it wasn't read, or the controllers have no balancer. */
    const struct BalancerStatus *balancer;
    int moving; /* the number of partitions that are being reassigned */
    /* True if the user lacks the permission to describe the cluster, so that most fields of this struct are
     * empty. */
    bool forbidden;
    /* The number of replicas on the brokers' disks whose partitions the view lacks. Those partitions are new,
     * deleted, or hidden from the user. */
    int unlisted_replicas;
    /* True if a replica on a broker's disk belongs to a topic that the user may not describe. */
    bool has_hidden_topics;
    /* The ranges of offsets whose records no replica has any more. This list, `lagging`, `troubled` and
     * `share_groups` are empty unless the caller has asked for them when it read the cluster's state. */
    VECTOR(struct view_loss) lost;
    VECTOR(struct view_lagging_group) lagging;
    VECTOR(struct view_troubled_group) troubled;
    VECTOR(struct view_share_group) share_groups; /* sorted by group id */
    VECTOR(struct view_stopped_query) stopped_queries;
    VECTOR(struct NodeStatusResponse_GivenUp) given_up;
    VECTOR(struct NodeStatusResponse_LateGroup) late_groups;
};

/* Sorts the view's brokers and partitions. */
void view_sort(struct view *v);
/* Returns the broker with this id, or NULL if the view has no such broker. */
const struct view_broker *view_broker(const struct view *v, int32_t id);
const struct view_voter *view_voter(const struct view *v, int32_t id);
struct view_partition *view_partition(const struct view *v, struct slice topic, int32_t id);
/* Returns the bytes of the partition's largest replica, or 0 if the sizes are unknown. */
int64_t view_partition_size(const struct view_partition *p);
const struct view_replica *view_replica(const struct view_partition *p, int32_t broker);
/* Returns true if `broker` reports an error in the files of its replica of the partition. That is known only
 * after view_add_status() for the broker. */
bool view_replica_is_offline(const struct view *v, const struct view_partition *p, int32_t broker);
/* Counts the partition's replicas, without the replicas that a reassignment is still adding. */
int view_count_settled(const struct view_partition *p);
/* Returns the size of the partition's ISR. */
int view_count_in_sync(const struct view_partition *p);
/* Returns how many in-sync replicas the partition needs for a write with acks=all. */
static inline int view_needed_replicas(const struct view_partition *p)
{
    return max(p->min_isr, 1);
}
/* Returns a rack whose loss would leave the partition with fewer than min.insync.replicas replicas. Returns a
 * null slice if there is no such rack, or if the partition wouldn't survive the loss of a single broker
 * either. */
struct slice view_partition_vital_rack(const struct view *v, const struct view_partition *p);
/* Returns a rack whose loss would leave the quorum without a majority of its voters. Returns a null slice if
 * there is no such rack, or if the quorum wouldn't survive the loss of a single voter either. */
struct slice view_quorum_vital_rack(const struct view *v);
int view_count_racks(const struct view *v);
int view_count_topics(const struct view *v);
/* Adds a broker's DescribeLogDirs response to the view: the broker's directories, and the sizes and the
 * traffic of its replicas. The view points into `out` afterwards. Pass NULL as `out` if the broker didn't
 * respond. */
void view_add_dirs(struct arena *a, struct view *v, struct view_broker *b,
                   const struct DescribeLogDirsResponse *out);
/* Adds what a node has reported about itself to the view. The view points into `status` afterwards. */
void view_add_status(struct arena *a, struct view *v, struct view_broker *b,
                     const struct NodeStatusResponse *status);
/* Returns the bucket status of the broker that writes the backup's restore points (the states to which the
 * cluster can be restored). Returns NULL if no broker writes them. */
const struct NodeStatusResponse_BucketStatus *view_backup(const struct view *v);
/* Returns a text such as "1200" or "at least 1200". */
const char *view_lag_text(struct arena *a, int64_t lag, bool is_lower_bound);
