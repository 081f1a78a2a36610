/* One attempt to make a replica whole and verified. It carries out what repair_rules.h decides:
 *
 *     each damaged segment:   ask the others ──► choose a pass ──► prepare ──► write and swap ──► finish
 *                                                      ▲──────── it has failed ───────┘
 *     a log without damage:   comparison.h
 *
 * Loop:   the partitions'.
 * Order:  exactly one read, job or task is under way, but a task may wait for a read. A new leader epoch ends the round.
 * Memory: embedded in its owner, who runs one round at a time. */
#pragma once
#include "broker/data/replica/repair/comparison.h"
#include "broker/data/replica/repair/replica_reader.h"
#include "broker/data/replica/replication.h"
#include "broker/data/storage/tasks.h"

/* About 3 s. A replica that hasn't agreed with the leader by then may be waiting for this verification. */
enum { AGREEMENT_ROUNDS = 6 };

/* What the operator should know about a round that hasn't succeeded. */
enum repair_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_NO_SPACE,
    OBSTACLE_NO_SOURCE,
    OBSTACLE_DISPUTED,
    OBSTACLE_UNDECIDED
};

/* What the comparisons have shown about an unverified log's records. */
enum standing {
    STANDING_OPEN,  /* readers wait */
    STANDING_STUCK, /* comparison_is_stuck() */
    STANDING_RIGHT
};

struct round_options {
    struct offset_range skip; /* the operator's; empty: none */
    int64_t scanned_end;      /* of an unverified log when its scan had ended; -1: it hasn't */
    bool compares_records;    /* and not only the start */
    bool is_hurried;          /* it ends when partition_is_hurried() does */
    bool holds_compaction;    /* of the logs that it compares, for log.verification.timeout.ms */
    int64_t equal_below;      /* each batch before it equals that of some replica */
    int64_t copied_below;     /* as in struct comparison_case */
    int n_failed;             /* rounds since anything has changed */
    bool needs_all_replicas;  /* as in struct verdict, of one of them */
    bool is_retry;            /* one of them wasn't interrupted */
    bool is_reelected;        /* as in struct repair_case */
    bool alerts_leader;       /* repair_alert_leader() */
    bool has_timed_out;       /* log.verification.timeout.ms */
};

struct round_result {
    bool may_succeed_later;
    bool has_repairing_source; /* for a segment that stays damaged */
    bool was_interrupted;
    bool has_progressed;
    bool was_costly;    /* a pass has failed, or the records were compared in vain */
    bool is_confirmed;  /* the start and the records are right */
    bool was_rewritten; /* a log, while it was compared */
    bool needs_all_replicas;
    bool was_judged, is_contradicted; /* its records; by a replica, and nothing has decided between them */
    int64_t equal_below, copied_below;
    bool was_compared; /* the running replicas have had time to answer, and none is against a batch */
    enum standing standing;
    enum repair_obstacle obstacle;
    int64_t contested_end; /* below it, another replica may have records in a gap of this log */
};

struct repair_round {
    struct round_result result;
    /* For repair_round.c and comparison.c. */
    struct partitions *ps;
    struct replica_reader reader;
    struct partition *partition; /* NULL: it is gone */
    struct round_options options;
    uint32_t truncations;
    int64_t set_aside_room; /* for the job */
    struct exclusive_job job;
    bool is_task_running;
    struct comparison comparison;
    /* ---- repair_round.c's own ---- */
    void (*done)(struct repair_round *r);
    int32_t leader_epoch;
    struct msg step;
    struct store_task task;

    /* The offsets that are being repaired. */
    struct repair_case repair;
    int64_t wanted; /* the first of them that the log lacks */
    struct replica_facts others[REPLICAS_MAX];
    struct repair_attempts attempts;

    /* The pass. */
    struct repair *pass;
    struct repair_order order;
    int32_t sources[REPLICAS_MAX];
    int32_t supplier;   /* the last source that has sent batches */
    int64_t generation; /* of the source's log; -1: not known yet */
    int64_t throttled_bytes;
};

void repair_round_init(struct repair_round *r, struct partitions *ps, void (*done)(struct repair_round *r));
/* `done` may run inside this call. */
void repair_round_begin(struct repair_round *r, struct partition *p, const struct round_options *options);
void repair_round_forget_partition(struct repair_round *r);       /* the round ends soon */
void repair_round_stop(struct repair_round *r, struct msg *call); /* after that */

/* ---- between repair_round.c and comparison.c ---- */

struct partition *round_partition(const struct repair_round *r); /* NULL: the round has to end */
void round_postpone(struct repair_round *r);
void round_start_task(struct repair_round *r, struct store_task task);
