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
};

struct sql_driver {
    /* The caller sets `output.change` and the next three fields, and zeroes the others. */
    struct sql_flow_output output;
    void (*problem)(struct sql_driver *d, enum sql_problem problem, const char *reason);
    const struct sql_runner *runner;
    const struct sql_plan *plan;

    struct sql_merge *merge;
    struct sql_flow *flow;
    const struct sql_merged *current; /* the record that is in the flow; NULL: none */
    struct sql_counts counts;
    int64_t refresh_due_ms;
    int64_t finish_due_ms; /* 0: it has seen no interruption */
    bool needs_flush;      /* a record has come since the last sql_driver_flush() */
    bool flow_has_failed;  /* then even a retriable error is final */
};

bool sql_driver_open(struct sql_driver *d, sqlite3 *db, const struct sql_positions *starts,
                     const struct properties *settings, struct sql_error *e);
void sql_driver_close(struct sql_driver *d); /* a closed one is fine */
/* Processes rows for a short time. The result is that of the last sql_merge_next(). */
enum sql_read sql_driver_step(struct sql_driver *d, struct sql_error *e);
bool sql_driver_flush(struct sql_driver *d, struct sql_error *e);
/* Counts it, and calls `problem`. */
void sql_driver_add_problem(struct sql_driver *d, enum sql_problem problem, const char *reason);
