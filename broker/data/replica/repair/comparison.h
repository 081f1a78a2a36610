/* The part of a round (repair_round.h) that compares a log with the other replicas. It carries out what comparison_rules.h decides:
 *
 *     an unproven start: each replica in turn votes on it ──► damaged, or go on
 *     the records:       each replica in turn: ask what it has ──► compare headers ──► compare batches or keys ──► it votes
 *                        then: look for a gap ──► verified, damaged, or the round is repeated
 *
 * It reads at the rate of repairs, unless readers wait for it.
 *
 * Loop:   the partitions'.
 * Order:  exactly one read, task, job or pause is under way. */
#pragma once
#include "broker/data/replica/repair/comparison_rules.h"
#include "broker/data/replica/replication.h"
#include "log/damage/gaps.h"

struct repair_round;

struct comparison {
    struct comparison_case known;
    struct opinion opinions[REPLICAS_MAX]; /* the last one is of the replica that is being asked */
    bool is_start_right;
    int64_t began_ms;
    int64_t asked_offset;
    struct log_compare compare;
    int64_t generation, rewrites; /* of that replica's log and of this one, when `compare` began */
    struct gap_search search;
    struct refutation refutation;
    struct timer pause;
    int n_busy_pauses;
};

void comparison_begin(struct repair_round *r);
