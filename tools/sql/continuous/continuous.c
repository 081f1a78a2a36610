/* A step applies the new records of the joined tables, runs the plan's `input` on the new records of the stream, and emits each group
 * that has changed once. So a query works in large batches while it is behind, and answers at once when a single record arrives.
 *
 * 1. No record of the stream is read before the tables have reached the ends that refresh() found last.
 * 2. A window closes in two phases. refresh() sees that the stream's time has passed the window's end and grace period, and then finds
 *    the ends of all partitions. finish_groups() closes the window when those ends are reached. So a record can only be late if it was
 *    committed after the query had seen that time. The order in which partitions are read doesn't matter, and idle ones delay nothing.
 * 3. The stream's time never passes the clock, and ignores a record that is dated far in the future.
 * 4. A row for a closed window is dropped and counted. It never creates its group again. */
#include "tools/sql/continuous/continuous.h"
#include "tools/sql/continuous/plan.h"
#include "tools/sql/tables/result.h"
#include <inttypes.h>
#include <stdio.h>

enum {
    DAY_MS = 24 * 60 * 60 * 1000,
    DEFAULT_GRACE_MS = DAY_MS,   /* as in KSQL. Rows don't wait for it, so it only costs space */
    CLOCK_ERROR_MS_MAX = DAY_MS, /* of a producer, which may be in the wrong time zone */
    STEP_RECORDS_MAX = 20000,
    STEP_BYTES_MAX = 8 << 20,
    REFRESH_MS = 1000,
    REPORT_MS = 10000,
    WAIT_MS = 200,
};

struct joined_table {
    struct sql_table *latest;
    struct sql_tail tail;
};

struct step {
    enum sql_read read; /* the result of the last read; RECORD allows another one */
    int records;
    size_t bytes;
    int64_t wall_ms;
    struct sql_error *error;
};

struct sql_continuous {
    struct sql_database *database;
    struct heap *heap;
    struct sql_cluster *cluster;
    const struct sql_statement *statement;
    struct sql_plan plan;
    struct sql_continuous_info info;
    struct sql_continuous_options options;
    struct sql_tail stream;
    VECTOR(struct joined_table) tables;

    struct step step;
    struct sql_record stored, record; /* the last one that was read: as the topic has it, and decoded */
    struct sql_value *values;         /* room for a row of either statement */
    int64_t records, rows;            /* read and emitted */
    bool is_live;                     /* the query has caught up once */
    int64_t refresh_at_ms, report_at_ms;

    struct sql_groups *groups; /* NULL: the query is no aggregation */
    bool has_temporary_state;  /* it needn't agree with the positions after each step */
    bool needs_first_row;      /* without GROUP BY, the result has a row even if there are no records */
    int64_t closing_until;     /* becomes `closed_until` when the stream has reached its ends */
    bool has_closed_groups;    /* the state may still have closed windows */
    bool record_is_late;       /* it has been counted; it may be late for several windows of hop() */
    int64_t late_records;      /* since the last report */
};

/* ---- a step ---- */

static bool is_done(const struct sql_continuous *q)
{
    return q->rows == q->statement->limit;
}

/* Reads the next record of the stream or a table, and takes it from the step's budget. False: there is none for this step. */
static bool read_record(struct sql_continuous *q, struct sql_tail *tail)
{
    if (q->step.read != SQL_READ_RECORD || q->step.records >= STEP_RECORDS_MAX ||
        q->step.bytes >= STEP_BYTES_MAX)
        return false;
    q->step.read = sql_tail_next(tail, &q->stored, &q->record, q->step.error);
    if (q->step.read != SQL_READ_RECORD)
        return false;
    q->records++;
    q->step.records++;
    q->step.bytes += q->record.key.len + q->record.value.len;
    return true;
}

static const struct sql_record *next_record(void *arg)
{
    struct sql_continuous *q = arg;

    q->record_is_late = false;
    return read_record(q, &q->stream) ? &q->record : NULL;
}

static struct sql_value column_value(sqlite3_stmt *statement, int column)
{
    return sql_value_of(sqlite3_column_value(statement, column));
}

/* Emits the statement's current row. */
static bool emit(struct sql_continuous *q, sqlite3_stmt *statement, struct sql_change change,
                 struct sql_error *e)
{
    if (is_done(q))
        return true;
    for (int i = 0; i < q->info.result.n_columns; i++)
        q->values[i] = sql_result_value(q->heap, column_value(statement, i), q->plan.columns[i].type);
    change.row.values = q->values;
    q->rows++;
    return q->options.emit(q->options.arg, &change, e);
}

static bool emit_group(void *arg, struct sql_group *group, struct sql_error *e)
{
    struct sql_continuous *q = arg;
    sqlite3_stmt *output = q->plan.output;
    const struct sql_grouping *grouping = &q->plan.grouping;
    struct sql_value *value = q->plan.group;
    bool was_visible = group->is_visible;

    for (int i = 0; i < grouping->keys.n; i++)
        *value++ = group->keys[i];
    for (int i = 0; i < grouping->aggregates.n; i++)
        *value++ = sql_aggregate_result(&grouping->aggregates.v[i], &group->accumulators[i]);
    if (sqlite3_step(output) != SQLITE_ROW)
        return sql_database_fail(q->database, e);
    group->is_visible = sqlite3_column_int(output, q->info.result.n_columns);

    struct sql_change change = {.row = {.group = group->name, .is_deleted = !group->is_visible},
                                .keys = group->keys,
                                .timestamp = group->timestamp};
    if ((group->is_visible || was_visible) && !emit(q, output, change, e))
        return false;
    sqlite3_reset(output);
    return true;
}

/* Converts a column as sum() does: '5' is 5, and 'five' is 0.0. */
static struct sql_value column_as_number(sqlite3_stmt *statement, int column)
{
    sqlite3_value *value = sqlite3_column_value(statement, column);

    switch (sqlite3_value_numeric_type(value)) {
    case SQLITE_NULL:
        return (struct sql_value){.type = SQL_NULL};
    case SQLITE_INTEGER:
        return (struct sql_value){.type = SQL_INTEGER, .integer = sqlite3_value_int64(value)};
    default:
        return (struct sql_value){.type = SQL_REAL, .real = sqlite3_value_double(value)};
    }
}

/* Rule 3. */
static void advance_time(struct sql_continuous *q, int64_t time_ms)
{
    struct sql_stream_time *time = sql_groups_time(q->groups);

    if (time_ms > q->step.wall_ms + CLOCK_ERROR_MS_MAX)
        return;
    if (time_ms > q->step.wall_ms)
        time_ms = q->step.wall_ms;
    if (time_ms > time->highest)
        time->highest = time_ms;
}

/* Adds the current row of `input` to its group. */
static bool aggregate_row(struct sql_continuous *q, struct sql_error *e)
{
    const struct sql_grouping *grouping = &q->plan.grouping;
    sqlite3_stmt *input = q->plan.input;
    int n_keys = grouping->keys.n, window = n_keys + grouping->aggregates.n;
    int64_t closes_at = SQL_NEVER;

    if (q->plan.has_window && sqlite3_column_type(input, q->plan.window_key) != SQLITE_NULL) {
        closes_at = sqlite3_column_int64(input, window);
        advance_time(q, sqlite3_column_int64(input, window + 1));
    }
    if (closes_at <= sql_groups_time(q->groups)->closed_until) {
        q->late_records += !q->record_is_late;
        q->record_is_late = true;
        return true;
    }
    for (int i = 0; i < n_keys; i++)
        q->values[i] = column_value(input, i);
    for (int i = n_keys; i < window; i++) {
        enum sql_aggregate_function function = grouping->aggregates.v[i - n_keys].function;

        q->values[i] =
            function == SQL_SUM || function == SQL_AVG ? column_as_number(input, i) : column_value(input, i);
    }
    struct sql_group *group = sql_groups_get(q->groups, q->values, e);

    if (!group || !sql_groups_add(q->groups, group, q->values + n_keys, e))
        return false;
    group->closes_at = closes_at;
    if (q->record.timestamp > group->timestamp)
        group->timestamp = q->record.timestamp;
    q->needs_first_row = false;
    return !sql_groups_should_flush(q->groups) || sql_groups_flush(q->groups, emit_group, q, e);
}

static bool read_stream(struct sql_continuous *q, struct sql_error *e)
{
    sqlite3_stmt *input = q->plan.input;

    q->step.read = SQL_READ_RECORD;
    while (!is_done(q) && sqlite3_step(input) == SQLITE_ROW) {
        struct sql_change change = {.record = &q->stored, .timestamp = q->record.timestamp};

        if (!(q->groups ? aggregate_row(q, e) : emit(q, input, change, e)))
            return false;
    }
    if (sqlite3_reset(input) != SQLITE_OK)
        return sql_database_fail(q->database, e);
    while (!is_done(q) && read_record(q, &q->stream))
        continue; /* SQLite hasn't asked for records, because WHERE is false for all */
    return q->step.read != SQL_READ_FAILED;
}

static bool read_tables(struct sql_continuous *q, struct sql_error *e)
{
    for (int i = 0; i < q->tables.n; i++) {
        struct joined_table *table = &q->tables.v[i];

        for (q->step.read = SQL_READ_RECORD; read_record(q, &table->tail);) {
            if (!sql_table_apply(table->latest, &q->record, e))
                return false;
        }
        if (q->step.read == SQL_READ_FAILED)
            return false;
    }
    return true;
}

static int64_t lag_of_tables(const struct sql_continuous *q)
{
    int64_t lag = 0;

    for (int i = 0; i < q->tables.n; i++)
        lag += sql_tail_lag(&q->tables.v[i].tail);
    return lag;
}

/* Looks for new partitions, and chooses the windows that will close next (rule 2). */
static bool refresh(struct sql_continuous *q, bool keep_windows_open, struct sql_error *e)
{
    int64_t grace_ms = q->statement->grace_ms >= 0 ? q->statement->grace_ms : DEFAULT_GRACE_MS;
    int64_t highest = q->groups ? sql_groups_time(q->groups)->highest : INT64_MIN;
    bool tables_are_current = lag_of_tables(q) == 0;
    bool closes_more =
        !keep_windows_open && sql_tail_lag(&q->stream) == 0 && highest > q->closing_until + grace_ms;

    if (!sql_tail_refresh(&q->stream, closes_more, e))
        return false;
    if (closes_more)
        q->closing_until = highest - grace_ms;
    for (int i = 0; i < q->tables.n; i++) {
        struct sql_tail *tail = &q->tables.v[i].tail;

        if (!sql_tail_refresh(tail, tables_are_current, e))
            return false;
    }
    return true;
}

/* Emits and stores the groups that the step has changed, and closes windows. */
static bool finish_groups(struct sql_continuous *q, struct sql_error *e)
{
    struct sql_stream_time *time = sql_groups_time(q->groups);
    bool has_caught_up = sql_tail_lag(&q->stream) == 0;

    if (q->has_temporary_state && !q->is_live && !has_caught_up)
        return true; /* the first row of a group shall have all of its history */
    if (has_caught_up && q->needs_first_row) {
        q->needs_first_row = false;
        if (!sql_groups_get(q->groups, NULL, e))
            return false;
    }
    if (has_caught_up && q->closing_until > time->closed_until) {
        time->closed_until = q->closing_until;
        q->has_closed_groups = true;
    }
    return sql_groups_flush(q->groups, emit_group, q, e) &&
           (!q->has_closed_groups || sql_groups_delete_closed(q->groups, &q->has_closed_groups, e));
}

enum sql_step sql_continuous_step(struct sql_continuous *q, bool keep_windows_open, struct sql_error *e)
{
    if (sql_cluster_monotonic_ms(q->cluster) >= q->refresh_at_ms) {
        if (!refresh(q, keep_windows_open, e) && !e->retriable)
            return SQL_STEP_FAILED;
        q->refresh_at_ms = sql_cluster_monotonic_ms(q->cluster) + REFRESH_MS;
    }
    q->step = (struct step){.wall_ms = sql_cluster_wall_ms(q->cluster), .error = e};
    if (!read_tables(q, e) || (lag_of_tables(q) == 0 && !read_stream(q, e)) ||
        (q->groups && !finish_groups(q, e)))
        return SQL_STEP_FAILED;
    q->is_live |= sql_tail_lag(&q->stream) + lag_of_tables(q) == 0;
    if (is_done(q))
        return SQL_STEP_DONE;
    return q->step.read == SQL_READ_RECORD || q->has_closed_groups ? SQL_STEP_MORE : SQL_STEP_WAIT;
}

/* ---- what the query has done ---- */

const struct sql_continuous_info *sql_continuous_info(const struct sql_continuous *q)
{
    return &q->info;
}

const struct sql_positions *sql_continuous_positions(const struct sql_continuous *q)
{
    return &q->stream.positions;
}

struct sql_progress sql_continuous_progress(const struct sql_continuous *q)
{
    return (struct sql_progress){
        .records = q->records,
        .total = q->is_live ? -1 : q->records + sql_tail_lag(&q->stream) + lag_of_tables(q)};
}

void sql_continuous_report(struct sql_continuous *q, struct sql_output *output, bool is_last)
{
    int64_t now_ms = sql_cluster_monotonic_ms(q->cluster);
    char text[512];

    if (!is_last && (!q->is_live || now_ms < q->report_at_ms))
        return;
    q->report_at_ms = now_ms + REPORT_MS;
    sql_tables_report(q->database, output);
    if (q->late_records == 0)
        return;
    snprintf(text, sizeof(text),
             "%" PRId64
             " late %s of %s didn't count in windows that had closed; a longer GRACE PERIOD keeps them open",
             q->late_records, q->late_records == 1 ? "record" : "records", q->info.topic);
    output->notice(output, text);
    q->late_records = 0;
}

/* ---- start and end ---- */

static void add_joined_table(struct sql_continuous *q, struct sql_table *table)
{
    for (int i = 0; i < q->tables.n; i++) {
        if (q->tables.v[i].latest == table)
            return;
    }
    *vector_add(&q->database->arena, &q->tables) = (struct joined_table){
        .latest = table,
        .tail = {.database = q->database, .topic = table->source->topic, .bounds = SQL_NO_BOUNDS}};
}

struct sql_continuous *sql_continuous_open(struct sql_database *d, const struct sql_statement *statement,
                                           struct sql_error *e)
{
    struct sql_continuous *q = arena_alloc(&d->arena, sizeof(*q));
    struct sql_plan *plan = &q->plan;

    *q = (struct sql_continuous){.database = d,
                                 .heap = d->heap,
                                 .cluster = d->cluster,
                                 .statement = statement,
                                 .step.read = SQL_READ_WAIT};
    if (!sql_plan_make(plan, d, statement, next_record, q, e)) {
        sql_plan_drop(plan);
        return NULL;
    }
    q->info = (struct sql_continuous_info){.topic = plan->stream->source->topic,
                                           .result = plan->result,
                                           .columns = plan->columns,
                                           .has_groups = plan->output != NULL,
                                           .n_keys = plan->grouping.keys.n};
    q->values = arena_alloc(&d->arena, (size_t)(sqlite3_column_count(plan->input) + plan->result.n_columns) *
                                           sizeof(*q->values));
    q->stream = (struct sql_tail){.database = d, .topic = q->info.topic};
    for (int i = 1; i < d->tables.n; i++)
        add_joined_table(q, d->tables.v[i]);
    return q;
}

bool sql_continuous_start(struct sql_continuous *q, const struct sql_continuous_options *options,
                          struct sql_error *e)
{
    /* A run without records evaluates the conditions that restrict what is read. */
    sqlite3_step(q->plan.input);
    if (sqlite3_reset(q->plan.input) != SQLITE_OK)
        return sql_database_fail(q->database, e);
    q->options = *options;
    q->stream.bounds = q->plan.stream->bounds;
    q->stream.from_end = options->from_end;
    for (int i = 0; i < options->positions.n; i++)
        *vector_add(q->heap, &q->stream.positions) = options->positions.v[i];
    if (q->info.has_groups && !(q->groups = sql_groups_open(q->heap, options->state, &q->plan.grouping, e)))
        return false;
    q->needs_first_row = q->info.has_groups && q->info.n_keys == 0;
    q->has_closed_groups = q->groups && sql_groups_time(q->groups)->closed_until > INT64_MIN;
    q->closing_until = INT64_MIN;
    q->refresh_at_ms = sql_cluster_monotonic_ms(q->cluster) + REFRESH_MS;
    return refresh(q, true, e);
}

void sql_continuous_close(struct sql_continuous *q)
{
    if (!q)
        return;
    sql_plan_drop(&q->plan);
    sql_groups_close(q->groups);
    sql_tail_close(&q->stream);
    for (int i = 0; i < q->tables.n; i++)
        sql_tail_close(&q->tables.v[i].tail);
}

/* ---- SELECT … EMIT CHANGES ---- */

static bool output_row(void *arg, const struct sql_change *change, struct sql_error *e)
{
    struct sql_output *output = arg;

    output->row(output, &change->row);
    return true;
}

static bool run_steps(struct sql_continuous *q, struct sql_output *output, struct sql_error *e)
{
    while (!sql_cluster_is_interrupted(q->cluster)) {
        enum sql_step step = sql_continuous_step(q, false, e);
        struct sql_progress progress = sql_continuous_progress(q);

        if (step == SQL_STEP_DONE || step == SQL_STEP_FAILED)
            return step == SQL_STEP_DONE;
        output->progress(output, &progress);
        sql_continuous_report(q, output, false);
        if (step == SQL_STEP_WAIT)
            sql_cluster_wait(q->cluster, WAIT_MS);
    }
    return sql_fail_interrupted(e);
}

bool sql_continuous_run(struct sql_database *d, const struct sql_statement *statement, bool from_end,
                        struct sql_output *output, struct sql_error *e)
{
    struct sql_continuous_options options = {.from_end = from_end, .emit = output_row, .arg = output};
    struct sql_continuous *q = sql_continuous_open(d, statement, e);
    bool ok = q && (options.state = sql_connection_open(d, e)) &&
              sql_connection_run(options.state, SQL_STATE_SCHEMA "BEGIN", e) &&
              sql_continuous_start(q, &options, e);

    if (ok) {
        q->has_temporary_state = true;
        output->begin(output, &q->info.result);
        ok = run_steps(q, output, e);
        output->end(output);
        sql_continuous_report(q, output, true);
    }
    sql_continuous_close(q);
    sqlite3_close(options.state);
    return ok;
}
