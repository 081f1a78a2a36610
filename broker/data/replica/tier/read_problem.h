/* A serving loop's last failure to read tiered records. If failures go on, the operator is told (node/bucket_health.h), until those records
 * are read or deleted, or nobody asks for them any more.
 *
 * Loop: its owner's. */
#pragma once
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/tier/span.h"

struct read_problem {
    /* Set by the caller, who zeroes the rest. */
    struct serving_loop *owner;
    atomic_int *loops_reporting; /* the node's */

    bool exists, is_reported;
    int64_t since_ms, last_ms;
    struct partition_id id;
    struct span span;
};

void read_problem_note_failure(struct read_problem *problem, const struct partition_id *id,
                               const struct span *span, const char *why);
void read_problem_note_success(struct read_problem *problem, const struct partition_id *id,
                               const struct span *span);
void read_problem_expire(struct read_problem *problem); /* from time to time, while it exists */
