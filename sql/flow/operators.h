/* What the operators of a flow share. Each passes a `struct sql_change` with a whole row to the next one.
 *
 * Always: a tombstone's row has its key. No change has the row that it replaces: an operator that needs that has stored its part of it.
 *         So what is taken back is what was added, even if an expression would now give another value.
 *         A loop whose length depends on the data is a job (work.h). So passing a change on is the last thing that an operator does with it:
 *         the next operator may only have added a job. */
#pragma once
#include "sql/flow/clock.h"
#include "sql/flow/flow.h"
#include "sql/flow/steps.h"
#include "sql/flow/work.h"

/* A space whose keys begin with a time. */
struct sql_timeline {
    enum sql_space space;
    int join;
    int64_t first_ms; /* no row is earlier */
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
    int32_t partition; /* of the last arrival */
    int64_t sequence, saved_sequence;
    int64_t fan_out; /* the matches and changes of windows that the current row has caused */

    struct sql_join_times joins[SQL_INPUTS_MAX];
    struct sql_clock clock; /* of the grouping */
    struct sql_timeline windows;

    struct bytes key, value; /* any operator overwrites them */
    struct sql_value *result;
    struct bytes terms, aggregate; /* the grouping's own, as are the following */
    struct sql_value *arguments, *group_row;
    struct arena group_scratch;
    struct bytes refusals; /* the numbers of the aggregates that have left out the latest row */
    int64_t pending_from_ms, pending_to_ms; /* the times of the rows whose changes are still to be emitted */
    int64_t pending_max;
};

/* flow.c */
/* To that join's left side, or past the last. */
void sql_flow_forward(struct sql_flow *f, int join, const struct sql_change *c);
void sql_flow_emit(struct sql_flow *f, const struct sql_change *c); /* through SELECT to the output */
bool sql_flow_goes_on(struct sql_flow *f); /* false: it has failed, or is interrupted */
bool sql_flow_should_pause(struct sql_flow *f);
void sql_flow_report(struct sql_flow *f, struct slice place, const char *problem);
/* A copy; NULL: a row of NULLs. */
struct sql_value *sql_flow_new_row(struct sql_flow *f, const struct sql_value *from);
void sql_flow_pack_slots(struct bytes *out, const struct sql_slots *slots, const struct sql_value *row);
/* As a part of a key. */
void sql_flow_pack_window(const struct sql_flow *f, struct bytes *out, const struct sql_change *c);
/* These three report a problem when they return false. */
bool sql_flow_evaluate(struct sql_flow *f, const struct sql_expression *x, const struct sql_value *row,
                       struct sql_value *out);
bool sql_flow_check_size(struct sql_flow *f, size_t stored_bytes);
bool sql_flow_check_time(struct sql_flow *f, int64_t timestamp);
/* NULL holds. */
bool sql_flow_holds(struct sql_flow *f, const struct sql_expression *condition, const struct sql_value *row);

void sql_timeline_put(struct sql_flow *f, struct sql_timeline *t, int64_t time, struct slice rest,
                      struct slice value);
/* Adds a job of that kind, if the timeline may have rows before that time. */
void sql_timeline_expire(struct sql_flow *f, const struct sql_timeline *t, int64_t before,
                         enum sql_job_kind kind);
/* For a step of that job: deletes the next such row, whose key is then the job's cursor. `rest` is the part of the key after the time. */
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
