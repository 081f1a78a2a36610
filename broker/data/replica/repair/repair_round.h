/* One attempt to make a replica whole and verified. It carries out what repair_rules.h decides:
 *
 *     each damaged segment:   ask the others ──► choose a pass ──► prepare ──► write and swap ──► finish
 *                                                      ▲──────── it has failed ───────┘
 *     a log without damage:   unverified.h
 *
 * Loop:   the partitions'.
 * Order:  exactly one read, job or task is under way, but a task may wait for a read. A new leader epoch ends the round.
 * Memory: embedded in its owner, who runs one round at a time. */
#pragma once
#include "broker/data/replica/repair/replica_reader.h"
#include "broker/data/replica/repair/unverified.h"
#include "broker/data/replica/replication.h"
#include "broker/data/storage/tasks.h"

/* About 3 s. A replica that hasn't agreed with the leader by then may be waiting for this verification. */
enum { AGREEMENT_ROUNDS = 6 };
enum { PIECE_BYTES = 1 << 20 }; /* of one read from another replica */

/* What the operator should know about a round that hasn't succeeded. */
enum repair_obstacle { OBSTACLE_NONE, OBSTACLE_NO_SPACE, OBSTACLE_NO_SOURCE };

struct round_options {
    struct offset_range skip; /* the operator's; empty: none */
    int n_failed;             /* rounds since anything has changed */
    bool is_retry;            /* one of them wasn't interrupted */
    bool is_reelected;        /* as in struct repair_case */
    bool alerts_leader;       /* repair_alert_leader() */
    /* For an unverified log. */
    int64_t scanned_end;     /* its end when its scan had ended; -1: it hasn't */
    int64_t checked_below;   /* as in struct unverified_case */
    int64_t set_aside_below; /* by earlier rounds */
    bool may_copy;           /* this round may take hours */
    bool has_timed_out;      /* log.verification.timeout.ms */
    int n_silent;            /* the replicas that haven't answered during that time */
};

struct round_result {
    bool may_succeed_later;
    bool has_repairing_source; /* for a segment that stays damaged */
    bool was_interrupted;
    bool has_progressed;
    bool was_costly; /* a pass has failed */
    enum repair_obstacle obstacle;
    /* For an unverified log. */
    int64_t checked_below, set_aside_below; /* 0: they haven't changed */
    bool wants_copy;
    bool may_be_followed; /* it is scanned, and the running replicas have had time to show a hole in it */
    bool has_asked;       /* the other replicas, so the next two are set */
    int n_silent;
    struct better_logs better;
};

struct repair_round {
    struct round_result result;
    /* For repair_round.c and unverified.c. */
    struct partitions *ps;
    struct replica_reader reader;
    struct partition *partition; /* NULL: it is gone */
    struct round_options options;
    uint32_t truncations;
    int64_t set_aside_room; /* for the job */
    struct exclusive_job job;
    bool is_task_running;
    struct unverified_round unverified;
    struct repair_case repair;
    /* The next pass. */
    struct repair_order order;
    int32_t sources[REPLICAS_MAX];
    bool sets_aside;    /* the segments that it replaces */
    int64_t generation; /* of the source's log; -1: not known yet */

    /* ---- repair_round.c's own ---- */
    void (*done)(struct repair_round *r);
    int32_t leader_epoch;
    struct msg step;
    struct store_task task;
    int64_t wanted; /* the offset that the other replicas are asked for */
    struct replica_facts others[REPLICAS_MAX];
    struct repair_attempts attempts;
    struct repair *pass;
    int32_t supplier; /* the last source that has sent batches */
    int64_t throttled_bytes;
};

void repair_round_init(struct repair_round *r, struct partitions *ps, void (*done)(struct repair_round *r));
/* `done` may run inside this call. */
void repair_round_begin(struct repair_round *r, struct partition *p, const struct round_options *options);
void repair_round_forget_partition(struct repair_round *r);       /* the round ends soon */
void repair_round_stop(struct repair_round *r, struct msg *call); /* after that */

/* ---- between repair_round.c and unverified.c ---- */

struct partition *round_partition(const struct repair_round *r); /* NULL: the round has to end */
void round_postpone(struct repair_round *r);
void round_start_task(struct repair_round *r, struct store_task task);
/* Fills in r->repair. For a log without damage, unverified_on_replicas_asked() follows. */
void round_ask_replicas(struct repair_round *r, struct offset_range offsets, int64_t wanted);
void round_start_pass(struct repair_round *r);
/* After a read for r->order: false if the source no longer qualifies, or has been compacted since the read before. */
bool round_accept_source(struct repair_round *r);
/* Counts bytes towards log.repair.io.max.bytes.per.second. Returns for how many nanoseconds the round has to pause. */
int64_t round_charge_throttle(struct repair_round *r, int64_t bytes);
