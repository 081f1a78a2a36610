/* What the data plane reports to the control plane. A report is a message to an inbox of the node, so neither plane includes the
 * other. registration/ receives the reports and takes them to the controller; the result comes back with a later image.
 * Loop: any. The inboxes are set before the first serving loop starts. */
#pragma once
#include "base/containers/list.h"
#include "broker/node/partition_id.h"
#include "metadata/election/election.h"
#include "proto/schema/AlterTier.h"

/* The common header of all reports. */
struct report {
    struct msg call;
    struct list link; /* for the receiver */
    void *receiver;   /* copied from the inbox */
};

/* ---- a leader proposes another ISR ---- */

struct isr_member {
    int32_t id;
    int64_t epoch; /* of the broker that fetched; -1: the leader's own */
};

struct isr_change {
    struct report report;
    struct serving_loop *sender;
    struct partition_id partition;
    int32_t leader_epoch, partition_epoch;
    /* The result. */
    bool accepted, refused; /* by the controller. Kafka's does both if the ISR is unchanged */
    bool repeated; /* it was sent more than once, so a late copy may be accepted in spite of a refusal */
    int32_t n;
    struct isr_member isr[];
};

/* Proposes the ISR change to the controller. `done` runs on the sender's loop when the controller has responded or this broker stops.
 * `change` is lent until then. */
void report_isr_change(struct isr_change *change, msg_fn done);

/* ---- a leader changes what partitions have in tiered storage ---- */

struct tier_changes {
    struct report report;
    struct arena *arena;
    struct AlterTierRequest in;
    struct AlterTierResponse out;
    enum err err; /* E_OK: `out` has a result for each change. After an error they may still be made */
};

/* `done` gets changes->report.call on `here`, when the controller has responded, after 30 s, or when this broker stops. */
void report_tier_changes(struct node *node, struct loop *here, struct tier_changes *changes, msg_fn done);

/* ---- log directories ---- */

/* The step that a report of report_resignation() takes next (registration/directory_reports.h). */
enum resignation_step { RESIGNATION_NONE, RESIGNATION_ELECT, RESIGNATION_RESTORE_DIR, RESIGNATION_LOSE_DIR };

/* A one-way report about a log directory. The receiver frees it. */
struct directory_report {
    struct report report;
    struct uuid dir;
    bool failed;                   /* the directory is offline */
    struct partition_id partition; /* unless `failed`: this broker keeps its replica in the directory */
    enum resignation_step step;
};

void report_directory_chosen(struct node *node, struct partition_id partition, struct uuid dir);
void report_directory_failed(struct node *node, struct uuid dir); /* may be repeated */
/* Asks Kafka's controllers to take the replica in `dir` out of the ISR. weir's aren't asked: they decide that from the health problems. */
void report_resignation(struct node *node, struct partition_id partition, struct uuid dir);

/* ---- the log of a partition without a leader ---- */

/* The receiver frees it. */
struct log_report {
    struct report report;
    struct partition_id partition;
    bool is_withdrawn;
    struct log_summary log;
};

/* Replaces the partition's last report. NULL withdraws that. */
void report_log(struct node *node, struct partition_id partition, const struct log_summary *log);

/* ---- health problems: each report says that one has begun, changed or ended ---- */

struct directory_health {
    struct uuid dir;
    const char *path; /* as in log.dirs; lives as long as the node */
    bool full, hanging;
    bool blocked; /* a serving loop or the epoch journal stands still, and so may these partitions */
    const char *blocked_journal_dir; /* NULL unless it is the journal; lives as long as the node */
};
void report_directory_health(struct node *node, struct directory_health health);

struct leader_health {
    int32_t id;
    bool unreachable; /* for the sender's loop. Its reports about one leader alternate, beginning with true */
};
void report_leader_health(struct node *node, struct leader_health health);

enum replica_damage {
    REPLICA_WHOLE,      /* again; or this broker no longer has it */
    REPLICA_UNVERIFIED, /* no damage is known, but its log has yet to be believed or copied */
    REPLICA_DAMAGED,    /* it takes appends, but can't serve some of its records */
    REPLICA_BLOCKS_FOLLOWER /* it leads, and a follower can't catch up because it needs damaged records that aren't committed */
};
void report_replica_damage(struct node *node, struct partition_id partition, enum replica_damage damage);

struct damage_report {
    struct partition_id partition;
    enum replica_damage damage;
};

/* A replica whose log has failed in a directory that works. A null name: this broker no longer has it. */
struct offline_report {
    struct partition_id partition;
    struct slice name; /* the receiver frees it */
};
void report_offline_replica(struct node *node, struct partition_id partition, struct slice name);

/* The partitions of which a log directory has set aside committed records. */
struct set_aside_report {
    const char *dir;  /* lives as long as the node */
    char *partitions; /* a slash follows each name; the receiver frees it */
};
void report_set_aside(struct node *node, const char *dir, struct slice partitions);

struct health_wait {
    struct msg *call;
    enum err *result;
};
/* Returns `call` when the controller has all that this loop has reported so far, or with E_REPLICA_NOT_AVAILABLE when this broker stops. */
void report_await_health(struct node *node, enum err *result, struct msg *call);

/* The message of these functions. The receiver frees it. */
struct health_report {
    struct report report;
    enum { ABOUT_DIRECTORY, ABOUT_LEADER, ABOUT_REPLICA, ABOUT_OFFLINE, ABOUT_SET_ASIDE, ABOUT_WAIT } about;
    union {
        struct directory_health directory;
        struct leader_health leader;
        struct damage_report replica;
        struct offline_report offline;
        struct set_aside_report set_aside;
        struct health_wait wait;
    };
};
