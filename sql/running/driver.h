/* The main loop that push queries and persistent queries share. The driver takes input rows from a merge
 * (merge.h), gives them to the query's operators (the *flow*, flow/flow.h), and counts the problems that
 * occur. */
#pragma once
#include "sql/running/merge.h"
#include "sql/running/run.h"

/* What can go wrong with a record. The first four values are the message types of ksqlDB's processing log. */
enum sql_problem {
    SQL_PROBLEM_DECODING,
    SQL_PROBLEM_EXPRESSION,
    SQL_PROBLEM_WRITING,
    SQL_PROBLEM_ENCODING,
    /* A row is late, or a result's timestamp had to be changed; this counts as neither skipped nor failed. */
    SQL_PROBLEM_TIME,
    /* Input records were gone before the query read them (gap.h). Only the processing log gets this
     * problem. */
    SQL_PROBLEM_GAP,
    /* The current record gives a row, but has a field without a column; the problem's reason says where that
     * field is. */
    SQL_PROBLEM_UNKNOWN_FIELD,
};

static inline bool sql_problem_is_warning(enum sql_problem problem)
{
    return problem >= SQL_PROBLEM_TIME;
}

struct sql_driver {
    /* The caller sets `output.change` and the next four fields, may set the flags in `output`, and zeroes all
     * other fields. */
    struct sql_flow_output output;
    void (*problem)(struct sql_driver *d, enum sql_problem problem, const char *reason);
    const struct sql_runner *runner;
    const struct sql_plan *plan;
    /* sql_driver_step() and sql_driver_flush() may return in the middle of a long loop, such as a join of one
     * row with millions of rows. A later sql_driver_step() continues the loop. */
    bool works_in_parts;

    struct sql_merge *merge;
    struct sql_flow *flow;
    /* The input record that the query is processing, or in the middle of which it has paused. NULL if there
     * is none. */
    const struct sql_merged *current;
    /* Stands in for the input record in the middle of which an earlier run of the query has paused, and which
     * this run finishes. The stand-in has no key, value or row. */
    struct sql_merged stored_cause;
    struct sql_counts counts;
    int64_t refresh_due_ms, pause_due_ms;
    /* After an interruption, the monotonic time until which the query may go on working; 0 until the driver
     * has noticed an interruption. */
    int64_t finish_due_ms;
    bool needs_flush; /* the query's operators have done work since the last sql_driver_flush() */
    /* The query's operators (`flow`) have failed and are unusable, even if the error was retriable. */
    bool flow_has_failed;
};

bool sql_driver_open(struct sql_driver *d, struct sql_cache *rows, const struct sql_positions *starts,
                     const struct properties *settings, struct sql_error *e);
void sql_driver_close(struct sql_driver *d); /* Closes the driver, which may be closed already. */
/* Runs the query for a short time. If the query has paused in the middle of a long loop, continues that loop,
 * and otherwise processes new input rows. Returns the result of the last sql_merge_next(), or
 * SQL_READ_RECORD. */
enum sql_read sql_driver_step(struct sql_driver *d, struct sql_error *e);
bool sql_driver_flush(struct sql_driver *d, struct sql_error *e);
/* Counts the problem in d->counts, and calls the callback d->problem. */
void sql_driver_add_problem(struct sql_driver *d, enum sql_problem problem, const char *reason);
