/* Runs one "attempt" to make a replica undamaged and verified. The attempt carries out what repair_rules.h
 * decides. A "rewrite" is one try to replace a segment by one method (log/damage/repair.h), and a "source" is
 * another replica that supplies batches.
 *
 *     each damaged segment:   ask the others ──► choose a method ──► prepare ──► write and swap ──► finish
 *                                                      ▲──────── the rewrite has failed ──┘
 *     a log without damage:   see unverified.h
 *
 * Loop:   the partitions' serving loop.
 * Order:  exactly one read, job or task is under way, but a task may wait for a read. A new leader epoch ends
 *         the attempt.
 * Memory: the struct is embedded in its owner, who runs one attempt at a time. */
#pragma once
#include "broker/data/replica/repair/replica_reader.h"
#include "broker/data/replica/repair/unverified.h"
#include "broker/data/replica/replication.h"
#include "broker/data/storage/tasks.h"

/* For this many failed attempts, about 3 s, a repair waits until the leader has confirmed that the
 * other replicas' logs match the leader's log. After that the repair stops waiting, because a replica that
 * isn't confirmed by then may itself be waiting until this log is verified. */
enum { AGREEMENT_ATTEMPTS = 6 };
enum { PIECE_BYTES = 1 << 20 }; /* the size of one read from another replica */

/* Why an attempt to repair a replica hasn't succeeded, if the operator should know: the disk has no space, or
 * no replica can supply the records. */
enum repair_obstacle { OBSTACLE_NONE, OBSTACLE_NO_SPACE, OBSTACLE_NO_SOURCE };

struct attempt_options {
    struct offset_range skip; /* the offsets that the operator has given up as lost; normally empty */
    int n_failed;             /* how many attempts to repair the replica have failed since anything changed */
    /* True if one of the `n_failed` failed attempts ran to its end without an interruption. */
    bool is_retry;
    /* True if this replica has given up its leadership because of this damage, and leads again. */
    bool is_reelected;
    /* True if this attempt must ask the leader to check a batch that the leader has sent with a wrong CRC
     * (repair_alert_leader()). */
    bool alerts_leader;
    /* The remaining fields apply only to an unverified log, which no manifest proves complete. */
    int64_t scanned_end; /* the log's end offset when its scan ended; -1 if the scan hasn't ended */
    /* The batches before this offset are known to equal those of a verified replica. */
    int64_t checked_below;
    /* Earlier attempts have already saved the records before this offset in a separate file. */
    int64_t set_aside_below;
    /* True if this attempt may copy the whole log from another replica, which may take hours. */
    bool may_copy;
    bool has_timed_out; /* true if log.verification.timeout.ms has passed */
    int n_silent;       /* the number of replicas that haven't answered within log.verification.timeout.ms */
};

struct attempt_result {
    bool may_succeed_later;
    /* True if a segment stays damaged, and a replica that may supply it is still being repaired itself. */
    bool has_repairing_source;
    bool was_interrupted;
    bool has_progressed;
    bool was_costly; /* true if a try to rewrite a segment has failed */
    enum repair_obstacle obstacle;
    /* The end of the longest log among the other replicas that report no damage; 0 if none does. */
    int64_t intact_end;
    /* The remaining fields apply only to an unverified log, which no manifest proves complete. */
    /* New values for the fields of the same names in struct attempt_options, for the next attempt; 0 if they
     * haven't changed. */
    int64_t checked_below, set_aside_below;
    bool wants_copy;
    /* True if followers may rely on this unverified log: the log is scanned, and the running replicas have
     * had time to reveal that records are missing from it. */
    bool may_be_followed;
    /* True if this attempt has asked the other replicas about their logs, so that `n_silent` and `better` are
     * set. */
    bool has_asked;
    int n_silent;
    struct better_logs better;
};

struct repair_attempt {
    struct attempt_result result;
    /* For repair_attempt.c and unverified.c. */
    struct partitions *ps;
    struct replica_reader reader;
    struct partition *partition; /* NULL if the partition was removed */
    struct attempt_options options;
    uint32_t truncations;
    int64_t set_aside_room; /* how many bytes of replaced records `job` may save in a separate file */
    struct exclusive_job job;
    bool is_task_running;
    struct unverified_attempt unverified;
    struct repair_case repair;
    /* `order`, `sources`, `sets_aside` and `generation` describe the next try to rewrite segments. */
    struct repair_order order;
    int32_t sources[REPLICAS_MAX];
    bool sets_aside; /* true if the replaced segments are first saved in a separate file */
    /* How often the replica that supplies the batches has rewritten segments, to notice a compaction there;
     * -1 if not known yet. */
    int64_t generation;

    /* ---- repair_attempt.c's own ---- */
    void (*done)(struct repair_attempt *r);
    int32_t leader_epoch;
    struct msg step;
    struct store_task task;
    int64_t wanted; /* the offset that the other replicas are asked for */
    struct replica_facts others[REPLICAS_MAX];
    struct repair_tries tries;
    struct repair *rewrite;
    int32_t supplier; /* the last replica that has sent batches */
    int64_t throttled_bytes;
};

void repair_attempt_init(struct repair_attempt *r, struct partitions *ps,
                         void (*done)(struct repair_attempt *r));
/* Begins one attempt to repair or verify the replica `p`. The callback `done` may run inside this
 * call. */
void repair_attempt_begin(struct repair_attempt *r, struct partition *p,
                          const struct attempt_options *options);
/* Detaches the running attempt from its partition, and cancels its task. The attempt then ends soon. Call it
 * when the partition is removed. */
void repair_attempt_forget_partition(struct repair_attempt *r);
/* Stops the repair's reads from other replicas for good, and then completes `call`. If an attempt is running,
 * call repair_attempt_forget_partition() first. */
void repair_attempt_stop(struct repair_attempt *r, struct msg *call);

/* ---- between repair_attempt.c and unverified.c ---- */

/* Returns the partition that this attempt repairs. Returns NULL if the attempt has to end: the
 * partition is gone, has a new leader epoch, or its log was truncated or can't be used now. */
struct partition *attempt_partition(const struct repair_attempt *r);
void attempt_postpone(struct repair_attempt *r);
void attempt_start_task(struct repair_attempt *r, struct store_task task);
/* Asks the other replicas about their logs and about the offset `wanted`, and fills in r->repair with the
 * answers. For a log without damage, then calls unverified_on_replicas_asked(). */
void attempt_ask_replicas(struct repair_attempt *r, struct offset_range offsets, int64_t wanted);
void attempt_start_rewrite(struct repair_attempt *r);
/* Returns true if the repair may go on copying from the replica that has just answered a read (r->reader).
 * Returns false if that replica no longer qualifies as a source for r->order, or if whole segments are being
 * copied and that replica has rewritten a segment since the previous read. Call it after each read. */
bool attempt_accept_source(struct repair_attempt *r);
/* Counts `bytes` against log.repair.io.max.bytes.per.second. Returns for how many nanoseconds the attempt has
 * to pause. */
int64_t attempt_charge_throttle(struct repair_attempt *r, int64_t bytes);
