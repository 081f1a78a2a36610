/* The messages with which the data plane (the code that serves partitions) tells the control plane what the
 * controller must know: ISR changes, changes in tiered storage, log directories, and health problems. A
 * report goes to an inbox in struct node, so neither plane includes the other's headers.
 * control/registration/ receives the reports and takes them to the controller. The controller's decision
 * comes back with a later metadata image.
 * Loop: any. The inboxes are set before the first serving loop starts. */
#pragma once
#include "base/containers/list.h"
#include "base/containers/vector.h"
#include "broker/node/partition_id.h"
#include "metadata/election/election.h"
#include "metadata/topic_name.h"
#include "proto/schema/AlterTier.h"

/* The common header of all reports. */
struct report {
    struct msg call;
    struct list link; /* for the receiver's own lists */
    void *receiver;   /* the object that handles the report, copied from the node's struct report_inbox */
};

/* ---- a leader proposes another ISR ---- */

struct isr_member {
    int32_t id;
    int64_t epoch; /* the broker epoch from the follower's fetch; -1 if this member is the leader itself */
};

struct isr_change {
    struct report report;
    struct serving_loop *sender;
    struct partition_id partition;
    int32_t leader_epoch, partition_epoch;
    int32_t n_before; /* the size of the ISR that the proposal would replace */
    /* The result. */
    /* How the controller has responded. Kafka's controller sets both flags if the ISR is unchanged. */
    bool accepted, refused;
    /* True if the proposal was sent more than once. The controller may then accept a delayed copy although it
     * has refused another copy. */
    bool repeated;
    int32_t n;
    struct isr_member isr[];
};

/* Proposes the ISR change to the controller. `done` runs on the sender's loop when the controller has
 * responded, or when this broker stops. `change` must stay valid until then. */
void report_isr_change(struct isr_change *change, msg_fn done);

/* ---- a leader changes what partitions have in tiered storage ---- */

struct tier_changes {
    struct report report;
    struct arena *arena;
    struct AlterTierRequest in;
    struct AlterTierResponse out;
    /* With E_OK, `out` has a result for each change. After an error, the controller may still make the
     * changes. */
    enum err err;
};

/* Sends changes->in to the controller as an AlterTier request. `done` is called with changes->report.call on
 * the loop `here`: when the controller has responded, after 30 s, or when this broker stops. */
void report_tier_changes(struct node *node, struct loop *here, struct tier_changes *changes, msg_fn done);

/* ---- log directories ---- */

/* Under Kafka's controllers, a replica needs several requests to leave the ISR by its own wish
 * (report_resignation()). This is the step that comes next; see control/registration/directory_reports.h. */
enum resignation_step { RESIGNATION_NONE, RESIGNATION_ELECT, RESIGNATION_RESTORE_DIR, RESIGNATION_LOSE_DIR };

/* A report about a log directory, which gets no response. The receiver frees the report. */
struct directory_report {
    struct report report;
    struct uuid dir;
    bool failed; /* true if the directory has gone offline */
    /* Unless `failed` is set: the partition whose replica this broker keeps in the directory. */
    struct partition_id partition;
    enum resignation_step step;
};

void report_directory_chosen(struct node *node, struct partition_id partition, struct uuid dir);
/* Tells the controller that the log directory `dir` has gone offline. May be called again for the same
 * directory. */
void report_directory_failed(struct node *node, struct uuid dir);
/* Asks the controller to take this broker's replica, which lies in `dir`, out of the ISR. Only Kafka's
 * controllers are asked. weir's controllers make that decision themselves, from the health problems that the
 * broker reports. */
void report_resignation(struct node *node, struct partition_id partition, struct uuid dir);

/* ---- the log of a partition without a leader ---- */

/* Describes this broker's log of a partition without a leader, so that the controller can elect the replica
 * with the best log. The receiver frees the report. */
struct log_report {
    struct report report;
    struct partition_id partition;
    bool is_withdrawn;
    struct log_summary log;
};

/* Sends the controller a summary of this broker's log of a partition without a leader, for the election. The
 * summary replaces the partition's last report. If `log` is NULL, withdraws the last report. */
void report_log(struct node *node, struct partition_id partition, const struct log_summary *log);

/* ---- health problems: each report says that a problem has begun, changed or ended ---- */

struct directory_health {
    struct uuid dir;
    const char *path; /* as in log.dirs; lives as long as the node */
    bool full, hanging;
    /* True if an event loop with partitions hangs, or the writes of the epoch journal
     * (data/storage/epoch_writer.h) are stuck. Either may stop this directory's partitions too. */
    bool blocked;
    /* The directory of the epoch journal if writes of that file are stuck, else NULL; lives as long as the
     * node. */
    const char *blocked_journal_dir;
};
void report_directory_health(struct node *node, struct directory_health health);

/* Says whether a serving loop has recently been silent because it had much work. That is no health problem,
 * but explains why followers have had no response (data/storage/dir_watch.h). */
void report_busy(struct node *node, bool is_busy);

struct leader_health {
    int32_t id;
    /* True if the reporting event loop's fetches can't reach the leader `id`. One loop's reports about one
     * leader alternate, beginning with true. */
    bool unreachable;
};
void report_leader_health(struct node *node, struct leader_health health);

enum replica_damage {
    REPLICA_WHOLE, /* the replica is intact again, or this broker no longer has it */
    /* No damage is known, but no manifest proves the log complete, and it isn't checked or copied yet. */
    REPLICA_UNVERIFIED,
    REPLICA_DAMAGED, /* the replica takes appends, but can't serve some of its records */
    /* The replica leads, and a follower can't catch up, because that follower needs records that are damaged
     * and not committed. */
    REPLICA_BLOCKS_FOLLOWER
};
void report_replica_damage(struct node *node, struct partition_id partition, enum replica_damage damage);

struct damage_report {
    struct partition_id partition;
    enum replica_damage damage;
};

/* Reports a replica whose log has failed, although its directory works. A null `name` means that this broker
 * no longer has the replica. */
struct offline_report {
    struct partition_id partition;
    struct slice name; /* the name of the partition's directory; the receiver frees it */
};
void report_offline_replica(struct node *node, struct partition_id partition, struct slice name);

/* Lists the partitions for which a log directory holds committed records that were set aside, which means
 * truncated from the log and saved in a separate file. */
struct set_aside_report {
    const char *dir;  /* lives as long as the node */
    char *partitions; /* the partitions' names, each followed by a slash; the receiver frees the string */
};
void report_set_aside(struct node *node, const char *dir, struct slice partitions);

/* A topic that causes most of the growth of a log directory's disk (data/storage/disk_growth.h). */
struct flood {
    const char *dir; /* lives as long as the node */
    char topic[TOPIC_NAME_MAX + 1];
    char user[264]; /* who writes most, as a printable text; empty if this broker hasn't led the topic */
    int64_t bytes_per_s;
    int64_t seconds_left; /* until the disk is full */
    bool is_refused;
};
/* Replaces the last report about the directory `dir`. The receiver frees `floods`. */
struct flood_report {
    const char *dir;
    VECTOR(struct flood) floods;
};
void report_floods(struct node *node, struct flood_report report);

struct health_wait {
    struct msg *call;
    enum err *result;
};
/* Completes `call` when the controller has received all reports of health problems that the calling event
 * loop has made so far. If this broker stops first, *result is E_REPLICA_NOT_AVAILABLE. */
void report_await_health(struct node *node, enum err *result, struct msg *call);

/* The message that carries any of the health reports above. The receiver frees the message. */
struct health_report {
    struct report report;
    enum {
        ABOUT_DIRECTORY,
        ABOUT_BUSY,
        ABOUT_LEADER,
        ABOUT_REPLICA,
        ABOUT_OFFLINE,
        ABOUT_SET_ASIDE,
        ABOUT_FLOODS,
        ABOUT_WAIT
    } about;
    union {
        struct directory_health directory;
        bool is_busy;
        struct leader_health leader;
        struct damage_report replica;
        struct offline_report offline;
        struct set_aside_report set_aside;
        struct flood_report floods;
        struct health_wait wait;
    };
};
