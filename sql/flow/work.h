/* Lets a continuous query (a *flow*, see flow.h) pause in the middle of a long loop. The work that the flow
 * has still to do is a stack of jobs.
 *
 * A *job* is a loop whose length depends on the data, such as the loop over all rows that match one row in a
 * join. A *step* is one iteration of that loop. A step may add further jobs, and the newest job always runs
 * first. So results come in the order of nested loops. But between two steps, no loop is on C's stack. So the
 * flow can pause there, store its jobs, and continue in another process.
 *
 * Always: a job and the query's state together have all that the job's next step needs.
 * Memory: during a step, the context's scratch arena is the job's own arena. That arena is reset before the
 *         job's next step, when all jobs that the step has added are done. */
#pragma once
#include "sql/flow/state.h"
#include "sql/formats/codec.h"

/* The limit on the size of the values that one job (a loop that can pause) computes and must store. */
enum { SQL_JOB_BYTES_MAX = 256 << 20 };

/* The kinds of jobs, which are the loops in which a query can pause. These numbers are stored in a query's
 * state, so they must not change. */
enum sql_job_kind {
    SQL_JOB_CLOCKS,
    SQL_JOB_CLOSE_WINDOWS,
    SQL_JOB_EXPIRE_UNMATCHED,
    SQL_JOB_EXPIRE_ROWS,
    /* Stores a stream's row in a join's state, and starts the search for the row's matches. That is no loop,
     * and is a job only so that it runs after the jobs that expire old rows. */
    SQL_JOB_KEEP_ROW,
    SQL_JOB_MATCH_STREAM,
    SQL_JOB_MATCH_INDEX,
    SQL_JOB_TABLE_FUNCTIONS,
    SQL_JOB_FILL_WINDOWS,
    SQL_JOB_KINDS,
};

struct sql_job {
    enum sql_job_kind kind;
    int join, side;
    struct sql_change change;      /* the row that the job works on, if this kind of job has one */
    const struct sql_value *lists; /* the results of the table functions */
    int64_t number;                /* a counter or a time, whose meaning depends on the job's kind */
    /* How many join matches and window updates the current input row had caused when this job was added. */
    int64_t fan_out;
    bool is_matched;
    struct bytes cursor; /* the key in the state after which the job's scan continues */
    size_t prefix;       /* how many leading bytes of `cursor` all keys of the job's scan share */

    /* ---- work.c's own ---- */
    bool is_done; /* the job has had its last step, but jobs that it has added are still running */
    struct arena scratch;
};

struct sql_work {
    /* The stack of jobs; the elements from index `depth` on are unused, and kept for reuse. */
    VECTOR(struct sql_job *) jobs;
    int depth;
    int stored_pieces;
    struct arena loaded; /* holds the data of the jobs that were loaded from the stored state */
    struct slice stored_cause;
};

struct sql_flow;
/* Does one step of a job, which is one iteration of a loop that can pause. Returns false if that was the last
 * iteration. */
typedef bool sql_step_fn(struct sql_flow *f, struct sql_job *job);

/* Adds a job (a loop that can pause) on top of the query's stack of jobs, so that it runs next. Returns the
 * job, so that the caller can set its other fields. `c` is the row that the job works on, or NULL for a kind
 * of job without a row. The values of `c` must stay valid until the next step of the calling job. */
struct sql_job *sql_work_add(struct sql_flow *f, enum sql_job_kind kind, int join,
                             const struct sql_change *c);
/* Continues the job's scan of the query's state: moves job->cursor to the next key, and copies that row's
 * value into the scratch arena. Returns false if no further key begins with the scan's prefix. */
bool sql_job_next_row(struct sql_flow *f, struct sql_job *job, struct slice *value);
/* Runs the query's pending jobs (loops that can pause), one iteration at a time. Returns when all jobs are
 * done, the query has failed, or the callback `should_pause` asks for a pause. */
void sql_work_run(struct sql_flow *f);

void sql_work_save(struct sql_flow *f);
void sql_work_load(struct sql_flow *f);
void sql_work_drop(struct sql_flow *f);
