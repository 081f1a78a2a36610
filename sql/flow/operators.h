/* What the operators of a continuous query (joins, grouping, projection) share. Each operator passes a
 * `struct sql_change`, with a whole row, to the next operator.
 *
 * Always: - A tombstone's row has the key's columns.
 *         - A change doesn't carry the old row that it replaces. An operator that needs the old row has
 *           stored its own part of that row. So an operator retracts exactly what it once added, even if an
 *           expression would now give another value.
 *         - A loop whose length depends on the data runs as a job (work.h). So passing a change on must be
 *           the last thing that an operator does with the change: the next operator may only have queued a
 *           job for it. */
#pragma once
#include "sql/flow/clock.h"
#include "sql/flow/flow.h"
#include "sql/flow/steps.h"
#include "sql/flow/work.h"

/* The rows of one kind (state.h) in a query's state whose keys begin with a timestamp, so that the rows can
 * be expired in the order of time. */
struct sql_timeline {
    enum sql_space space;
    int join;
    int64_t first_ms; /* no row of the timeline has an earlier timestamp */
};

struct sql_join_times {
    struct sql_clock clock;
    struct sql_timeline rows[SQL_SIDES], unmatched;
};

struct sql_flow {
    const struct sql_plan *plan;
    const struct sql_steps *steps;
    struct sql_context *context;
    struct sql_flow_output *output;
    struct sql_state state;
    struct sql_work work;
    int32_t partition; /* the partition of the latest input row */
    int64_t sequence, saved_sequence;
    int64_t fan_out; /* How many join matches and window updates the current input row has caused so far. */

    struct sql_join_times joins[SQL_INPUTS_MAX];
    struct sql_clock clock; /* the stream time of GROUP BY's windows */
    struct sql_timeline windows;

    struct bytes key, value; /* scratch buffers, which any operator may overwrite */
    struct sql_value *result;
    struct bytes terms, aggregate; /* only group.c uses these two buffers, and all fields below */
    struct sql_value *arguments, *group_row;
    struct arena group_scratch;
    struct bytes refusals; /* the indexes of the aggregates that couldn't include the latest input row */
    /* The range of timestamps of the input rows whose GROUP BY results haven't been emitted yet. */
    int64_t pending_from_ms, pending_to_ms;
    int64_t pending_max;
};

/* flow.c */
/* Passes a changed row to the next operator: to the left side of join number `join`, or to WHERE and the
 * steps after it if the query has no join with that number. */
void sql_flow_forward(struct sql_flow *f, int join, const struct sql_change *c);
/* Computes the SELECT list for a changed row, and passes the result to the callback f->output->change. */
void sql_flow_emit(struct sql_flow *f, const struct sql_change *c);
bool sql_flow_goes_on(struct sql_flow *f); /* Returns false if the query has failed or is interrupted. */
bool sql_flow_should_pause(struct sql_flow *f);
void sql_flow_report(struct sql_flow *f, struct slice place, const char *problem);
/* Returns a new row that is a copy of `from`. If `from` is NULL, all values of the new row are SQL's NULL. */
struct sql_value *sql_flow_new_row(struct sql_flow *f, const struct sql_value *from);
void sql_flow_pack_slots(struct bytes *out, const struct sql_slots *slots, const struct sql_value *row);
/* Appends the change's window to `out`, as a part of a key in the state. */
void sql_flow_pack_window(const struct sql_flow *f, struct bytes *out, const struct sql_change *c);
/* sql_flow_evaluate() evaluates x on the row. sql_flow_check_size() checks that a row of this size may be
 * stored in the query's state. sql_flow_check_time() checks that a timestamp is between 0 and SQL_TIME_MAX.
 * After a failed evaluation or check, each calls f->output->problem and returns false. sql_flow_evaluate()
 * also returns false, without that call, if the query has failed or is interrupted. */
bool sql_flow_evaluate(struct sql_flow *f, const struct sql_expression *x, const struct sql_value *row,
                       struct sql_value *out);
bool sql_flow_check_size(struct sql_flow *f, size_t stored_bytes);
bool sql_flow_check_time(struct sql_flow *f, int64_t timestamp);
/* Returns true if the condition is TRUE for the row, or if `condition` is a NULL pointer. */
bool sql_flow_holds(struct sql_flow *f, const struct sql_expression *condition, const struct sql_value *row);

void sql_timeline_put(struct sql_flow *f, struct sql_timeline *t, int64_t time, struct slice rest,
                      struct slice value);
/* Schedules the deletion of the timeline's rows whose timestamps are less than `before`, as a job (a loop
 * that can pause; see work.h) of this kind. Does nothing if the timeline certainly has no such row. */
void sql_timeline_expire(struct sql_flow *f, const struct sql_timeline *t, int64_t before,
                         enum sql_job_kind kind);
/* Deletes the timeline's oldest row from the query's state if that row has expired, and otherwise returns
 * false. `job` is the job that sql_timeline_expire() has queued, and its cursor moves to the row's key. *rest
 * gets the part of the key after the timestamp, and *value gets the row's value. */
bool sql_timeline_take(struct sql_flow *f, struct sql_timeline *t, struct sql_job *job, struct slice *rest,
                       struct slice *value);
sql_step_fn sql_flow_step_clocks, sql_flow_step_table_functions;

/* join.c */
void sql_join_init(struct sql_flow *f, const struct sql_join *j);
void sql_join_push(struct sql_flow *f, const struct sql_join *j, int side, const struct sql_change *c);
void sql_join_expire(struct sql_flow *f, const struct sql_join *j);
sql_step_fn sql_join_step_index, sql_join_step_keep, sql_join_step_stream, sql_join_step_unmatched,
    sql_join_step_old_rows;

/* group.c */
void sql_grouping_init(struct sql_flow *f);
void sql_grouping_drop(struct sql_flow *f);
void sql_grouping_push(struct sql_flow *f, const struct sql_change *c);
void sql_grouping_expire(struct sql_flow *f);
sql_step_fn sql_grouping_step_windows, sql_grouping_step_hops;
