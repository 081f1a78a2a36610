/* The work that a flow has still to do: a stack of jobs.
 *
 * A job is a loop whose length depends on the data, such as that over the partners of a row. A step of the job is one turn of the loop. A
 * step may add further jobs, and the newest job always runs first. So results come in the order of nested loops. But no loop is on C's
 * stack between two steps, and so the flow can pause there, store its jobs, and continue in another process.
 *
 * Always: a job has all that its next step needs, beside the state.
 * Memory: during a step, the context's scratch arena is the job's own. It is reset before the job's next step, when all jobs that the step
 *         has added are done. */
#pragma once
#include "sql/flow/state.h"
#include "sql/formats/codec.h"

enum { SQL_JOB_BYTES_MAX = 256 << 20 }; /* of the values that a job computes and must store */

/* These numbers are stored. */
enum sql_job_kind {
    SQL_JOB_CLOCKS,
    SQL_JOB_CLOSE_WINDOWS,
    SQL_JOB_EXPIRE_UNMATCHED,
    SQL_JOB_EXPIRE_ROWS,
    SQL_JOB_KEEP_ROW, /* has one step, which must wait for the jobs of expiry */
    SQL_JOB_MATCH_STREAM,
    SQL_JOB_MATCH_INDEX,
    SQL_JOB_TABLE_FUNCTIONS,
    SQL_JOB_FILL_WINDOWS,
    SQL_JOB_KINDS,
};

struct sql_job {
    enum sql_job_kind kind;
    int join, side;
    struct sql_change change;      /* the row that it works on, if its kind has one */
    const struct sql_value *lists; /* the results of the table functions */
    int64_t number;                /* each kind says what it means */
    int64_t fan_out;               /* the flow's, when the job was added */
    bool is_matched;
    struct bytes cursor; /* the key after which it continues */
    size_t prefix;       /* the bytes of the cursor that all its rows share */

    /* ---- work.c's own ---- */
    bool is_done; /* but jobs that it has added aren't */
    struct arena scratch;
};

struct sql_work {
    VECTOR(struct sql_job *) jobs; /* those from `depth` on are spare */
    int depth;
    int stored_pieces;
    struct arena loaded; /* has what the jobs of an earlier flow point to */
    struct slice stored_cause;
};

struct sql_flow;
typedef bool sql_step_fn(struct sql_flow *f, struct sql_job *job); /* false: this was the last step */

/* The caller sets the other fields. The change may be NULL. Its values must last until the caller's own next step. */
struct sql_job *sql_work_add(struct sql_flow *f, enum sql_job_kind kind, int join,
                             const struct sql_change *c);
/* Moves the cursor to the next row, and copies its value into the scratch arena. */
bool sql_job_next_row(struct sql_flow *f, struct sql_job *job, struct slice *value);
void sql_work_run(struct sql_flow *f); /* until all is done, the flow fails, or its output wants a pause */

void sql_work_save(struct sql_flow *f);
void sql_work_load(struct sql_flow *f);
void sql_work_drop(struct sql_flow *f);
