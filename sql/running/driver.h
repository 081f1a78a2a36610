/* What push queries and persistent queries share: it takes rows from a merge to a flow, and counts what goes wrong. */
#pragma once
#include "sql/running/merge.h"
#include "sql/running/run.h"

/* The first four numbers are those of ksqlDB's processing log. */
enum sql_problem {
    SQL_PROBLEM_DECODING,
    SQL_PROBLEM_EXPRESSION,
    SQL_PROBLEM_WRITING,
    SQL_PROBLEM_ENCODING,
    SQL_PROBLEM_TIME, /* a row is late, or a result's time was changed; it counts as neither skipped nor failed */
    SQL_PROBLEM_GAP, /* gap.h; only the processing log gets it */
    SQL_PROBLEM_UNKNOWN_FIELD, /* the current record gives a row, but has a field that no column has; the reason is its place */
};

static inline bool sql_problem_is_warning(enum sql_problem problem)
{
    return problem >= SQL_PROBLEM_TIME;
}

struct sql_driver {
    /* The caller sets `output.change` and the next four fields, may set the flags of `output`, and zeroes the others. */
    struct sql_flow_output output;
    void (*problem)(struct sql_driver *d, enum sql_problem problem, const char *reason);
    const struct sql_runner *runner;
    const struct sql_plan *plan;
    bool works_in_parts; /* a step or a flush may leave the flow with unfinished work (flow.h) */

    struct sql_merge *merge;
    struct sql_flow *flow;
    /* The record that is in the flow, or has caused its unfinished work. NULL: none. */
    const struct sql_merged *current;
    /* That record, if an earlier run has read it. It has no key, value or row. */
    struct sql_merged stored_cause;
    struct sql_counts counts;
    int64_t refresh_due_ms, pause_due_ms;
    int64_t finish_due_ms; /* 0: it has seen no interruption */
    bool needs_flush;      /* the flow has worked since the last sql_driver_flush() */
    bool flow_has_failed;  /* then even a retriable error is final */
};

bool sql_driver_open(struct sql_driver *d, struct sql_cache *rows, const struct sql_positions *starts,
                     const struct properties *settings, struct sql_error *e);
void sql_driver_close(struct sql_driver *d); /* a closed one is fine */
/* Processes rows for a short time, or else continues unfinished work. The result is that of the last sql_merge_next(), or RECORD. */
enum sql_read sql_driver_step(struct sql_driver *d, struct sql_error *e);
bool sql_driver_flush(struct sql_driver *d, struct sql_error *e);
/* Counts it, and calls `problem`. */
void sql_driver_add_problem(struct sql_driver *d, enum sql_problem problem, const char *reason);
