/* Tracks a serving loop's last failure to read tiered records. If the failures go on, the operator is told
 * (node/bucket_health.h). The problem ends when those records have been read or deleted, or when nobody asks
 * for them any more.
 *
 * Loop: the serving loop `owner`. */
#pragma once
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/tier/span.h"

struct read_problem {
    /* The caller sets `owner` and `loops_reporting`, and zeroes the other fields. */
    struct serving_loop *owner;
    /* Counts the node's event loops that report failing reads of tiered records. */
    atomic_int *loops_reporting;

    bool exists, is_reported;
    int64_t since_ms, last_ms;
    struct partition_id id;
    struct span span;
};

void read_problem_note_failure(struct read_problem *problem, const struct partition_id *id,
                               const struct span *span, const char *why);
void read_problem_note_success(struct read_problem *problem, const struct partition_id *id,
                               const struct span *span);
/* Clears the remembered failure to read tiered records, if these records were deleted, or if nobody asks for
 * them any more. Call it from time to time while problem->exists is set. */
void read_problem_expire(struct read_problem *problem);
