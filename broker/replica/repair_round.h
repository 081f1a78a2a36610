/* One attempt to make a replica whole and verified. It carries out what repair_rules.h decides:
 *
 *     each damaged segment:   ask the others ──► choose a pass ──► prepare ──► write and swap ──► finish
 *                                   ▲                  ▲──────── it has failed ───────┘
 *                                   └── records are missing ──┐
 *     an unverified log:      take samples ──► ask the others about each ──► verified, or damaged
 *                             and then the same with the samples of all headers
 *     a doubted tail:         likewise, with its last batch and its headers
 *     an unscanned log:       only its start
 *
 * Loop:   the partitions'.
 * Order:  exactly one read, job or task is under way, but a task may wait for a read. A new leader epoch ends the round.
 * Memory: embedded in its owner, who runs one round at a time. */
#pragma once
#include "broker/replica/comparison_rules.h"
#include "broker/replica/replica_reader.h"
#include "broker/replica/replication.h"
#include "broker/storage/tasks.h"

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

struct round_options {
    struct offset_range skip; /* the operator's; empty: none */
    int64_t tail;             /* where the doubted one begins */
    bool doubts_tail;         /* repair_check_loaded() */
    bool is_copy;             /* the whole log was copied from a verified one */
    int n_failed;             /* rounds since anything has changed */
    bool is_retry;            /* one of them wasn't interrupted */
    bool alerts_leader;       /* repair_alert_leader() */
    bool has_timed_out;       /* log.verification.timeout.ms */
};

struct round_result {
    bool may_succeed_later;
    bool was_interrupted;
    bool has_progressed;
    bool was_costly; /* a pass has failed, or all headers were compared in vain */
    bool has_copied_log;
    bool is_confirmed;  /* all samples are right */
    bool has_objection; /* a replica is against a sample that isn't right */
    bool was_compared;  /* the running replicas have had time to answer, and none is against a batch */
    enum repair_obstacle obstacle;
    int64_t contested_end; /* below it, another replica has records in a gap of this log */
};

struct repair_round {
    struct round_result result;
    /* ---- repair_round.c's own ---- */
    struct partitions *ps;
    void (*done)(struct repair_round *r);
    struct replica_reader reader;
    struct partition *partition; /* NULL: it is gone */
    struct round_options options;
    int32_t leader_epoch;
    uint32_t truncations;
    struct msg step;
    struct log_job job;
    struct store_task task;
    bool is_task_running;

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

    /* The verification. */
    struct log_samples samples;
    enum { STAGE_START, STAGE_SAMPLES, STAGE_HEADERS } stage;
    int64_t sampled_start;
    int n_judged; /* samples */
    int n_right;
    bool has_contested_batch;
    struct offset_range difference; /* one of a compacted log; empty: none */
    uint64_t silent; /* a bit for each replica that hasn't answered, and isn't asked again in this round */
    int n_voted;     /* replicas, on the next sample */
    int64_t asked_offset;
    struct sample_votes votes;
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
void round_begin_repair(struct repair_round *r, struct offset_range offsets, int64_t wanted);
void comparison_begin(struct repair_round *r, struct partition *p);
