/* Takes a row through the steps of its plan, and carries out the simple ones: WHERE, PARTITION BY, table
 * functions and SELECT. */
#include "base/check.h"
#include "sql/flow/operators.h"
#include "sql/types/result_size.h"

/* ---- for all operators ---- */

void sql_flow_report(struct sql_flow *f, struct slice place, const char *problem)
{
    struct sql_error why;

    sql_fail_at(&why, place, "%s", problem);
    f->output->problem(f->output, &why);
}

bool sql_flow_goes_on(struct sql_flow *f)
{
    if (!f->state.rows->has_failed && f->output->goes_on)
        f->state.rows->has_failed = !f->output->goes_on(f->output, &f->state.rows->error);
    return !f->state.rows->has_failed;
}

bool sql_flow_should_pause(struct sql_flow *f)
{
    return f->output->should_pause && f->output->should_pause(f->output);
}

bool sql_flow_evaluate(struct sql_flow *f, const struct sql_expression *x, const struct sql_value *row,
                       struct sql_value *out)
{
    struct sql_error why;

    if (!sql_flow_goes_on(f)) {
        *out = SQL_NULL_VALUE;
        return false;
    }
    if (sql_evaluate(x, row, out, &why))
        return true;
    *out = SQL_NULL_VALUE;
    f->output->problem(f->output, &why);
    return false;
}

bool sql_flow_holds(struct sql_flow *f, const struct sql_expression *condition, const struct sql_value *row)
{
    struct sql_value value;

    return !condition ||
           (sql_flow_evaluate(f, condition, row, &value) && value.kind != SQL_NULL && value.integer);
}

bool sql_flow_check_size(struct sql_flow *f, size_t stored_bytes)
{
    if (stored_bytes > SQL_STATE_BYTES_MAX)
        sql_flow_report(
            f, SLICE_NULL,
            "the row is left out, because it or its group would be too large for the query's state");
    return stored_bytes <= SQL_STATE_BYTES_MAX;
}

bool sql_flow_check_time(struct sql_flow *f, int64_t timestamp)
{
    bool is_valid = timestamp >= 0 && timestamp <= SQL_TIME_MAX;

    if (!is_valid)
        sql_flow_report(f, SLICE_NULL, "the row is left out, because its timestamp is negative or too large");
    return is_valid;
}

struct sql_value *sql_flow_new_row(struct sql_flow *f, const struct sql_value *from)
{
    size_t size = f->steps->slots.n * sizeof *from;
    struct sql_value *row = arena_alloc(&f->context->scratch, size);

    return from ? memcpy(row, from, size) : row;
}

void sql_flow_pack_slots(struct bytes *out, const struct sql_slots *slots, const struct sql_value *row)
{
    each_value (slot, *slots)
        sql_value_pack(out, &row[slot]);
}

void sql_flow_pack_window(const struct sql_flow *f, struct bytes *out, const struct sql_change *c)
{
    if (f->steps->input_window != SQL_WINDOW_NONE)
        sql_number_add(out, c->window_start);
    if (f->steps->input_window == SQL_WINDOW_SESSION)
        sql_number_add(out, c->window_end);
}

void sql_timeline_put(struct sql_flow *f, struct sql_timeline *t, int64_t time, struct slice rest,
                      struct slice value)
{
    sql_key_begin(&f->key, t->space, t->join);
    sql_number_add(&f->key, time);
    bytes_add(&f->key, rest.p, rest.len);
    sql_cache_put(f->state.rows, bytes_slice(&f->key), value);
    if (value.len)
        t->first_ms = min(t->first_ms, time);
}

void sql_timeline_expire(struct sql_flow *f, const struct sql_timeline *t, int64_t before,
                         enum sql_job_kind kind)
{
    if (t->first_ms >= before)
        return;
    struct sql_job *job = sql_work_add(f, kind, t->join, NULL);

    job->number = before;
    job->side = t->space == SQL_SPACE_RIGHT_TIME ? SQL_RIGHT : SQL_LEFT;
    sql_key_begin(&job->cursor, t->space, t->join);
    job->prefix = SQL_PREFIX_BYTES;
}

bool sql_timeline_take(struct sql_flow *f, struct sql_timeline *t, struct sql_job *job, struct slice *rest,
                       struct slice *value)
{
    t->first_ms = INT64_MAX;
    if (!sql_job_next_row(f, job, value))
        return false;
    *rest = bytes_slice(&job->cursor);
    sql_state_take(&f->state, rest, SQL_PREFIX_BYTES);
    t->first_ms = sql_state_take_time(&f->state, rest);
    if (t->first_ms >= job->number)
        return false;
    sql_cache_put(f->state.rows, bytes_slice(&job->cursor), SLICE_NULL);
    return true;
}

/* ---- the steps after the joins ---- */

void sql_flow_emit(struct sql_flow *f, const struct sql_change *c)
{
    struct sql_change result = *c;
    struct sql_error why;
    size_t size = 0;

    for (int i = 0; i < f->steps->columns.n; i++) {
        const struct sql_projection *column = &f->steps->columns.v[i];
        if (c->is_tombstone && !column->key)
            f->result[i] = SQL_NULL_VALUE;
        else
            sql_flow_evaluate(f, c->is_tombstone ? column->key : column->value, c->values, &f->result[i]);
        if (!sql_row_size_add(&size, &f->result[i], sql_expression_type(column->value), &why)) {
            f->output->problem(f->output, &why);
            return;
        }
    }
    result.values = f->result;
    if (!f->state.rows->has_failed)
        f->state.rows->has_failed = !f->output->change(f->output, &result, &f->state.rows->error);
}

/* Returns the function's results for the row, as an array. A failure is reported, and gives an empty array,
 * as NULL does. */
static struct sql_value run_table_function(struct sql_flow *f, const struct sql_compiled_call *compiled,
                                           const struct sql_value *row)
{
    struct sql_value *arguments = arena_array(&f->context->scratch, *arguments, compiled->call.n_arguments);
    const struct sql_value none = SQL_ITEMS_VALUE(SQL_ARRAY, NULL, 0);
    struct sql_value rows;
    struct sql_error why;

    for (int i = 0; i < compiled->call.n_arguments; i++)
        sql_flow_evaluate(f, compiled->arguments[i], row, &arguments[i]);
    if (sql_call_run(&compiled->call, arguments, &rows, &why))
        return rows.kind == SQL_NULL ? none : rows;
    f->output->problem(f->output, &why);
    return none;
}

/* Emits the next row of the table functions. Row number job->number has that item of each function's results,
 * or NULL if a function has fewer items. */
bool sql_flow_step_table_functions(struct sql_flow *f, struct sql_job *job)
{
    const struct sql_planned_calls *calls = &f->steps->table_functions;
    struct sql_value *row = sql_flow_new_row(f, job->change.values);
    struct sql_change c = job->change;
    bool has_row = false;

    for (int i = 0; i < calls->n; i++) {
        const bool is_in_list = job->number < job->lists[i].items.n;
        row[calls->v[i].slot] = is_in_list ? job->lists[i].items.v[job->number] : SQL_NULL_VALUE;
        has_row |= is_in_list;
    }
    job->number++;
    c.values = row;
    if (has_row)
        sql_flow_emit(f, &c);
    return has_row;
}

/* Computes the results of all table functions for the row, and adds the job that emits them one by one. */
static void run_table_functions(struct sql_flow *f, const struct sql_change *c)
{
    const struct sql_planned_calls *calls = &f->steps->table_functions;
    struct sql_value *lists = arena_array(&f->context->scratch, *lists, calls->n);
    /* What a paused job would store. That can exceed the memory in use, because the lists may share
     * values. */
    size_t stored_bytes = 0;

    for (int i = 0; i < calls->n; i++) {
        lists[i] = run_table_function(f, calls->v[i].compiled, c->values);
        stored_bytes += sql_value_size(&lists[i]);
        if (max(f->context->scratch.used, stored_bytes) > SQL_JOB_BYTES_MAX) {
            sql_flow_report(f, calls->v[i].node->place,
                            "the row is left out, because the results of its table functions are too large");
            return;
        }
    }
    sql_work_add(f, SQL_JOB_TABLE_FUNCTIONS, 0, c)->lists = lists;
}

/* Applies PARTITION BY and the table functions to a stream's row, and emits the results. A row that WHERE has
 * refused arrives as a tombstone. */
static void emit_to_stream(struct sql_flow *f, struct sql_change c)
{
    const struct sql_steps *s = f->steps;

    /* A record without a value passes only from topic to topic, and only where nothing asks for its value. */
    if (c.is_tombstone && (s->where || s->table_functions.n || s->purpose == SQL_FOR_CLIENT))
        return;
    if (s->partition_by.n) {
        struct sql_value *row = sql_flow_new_row(f, c.values);
        each (term, s->partition_by)
            if (!c.is_tombstone || !term->reads_value)
                sql_flow_evaluate(f, term->value, c.values, &row[term->slot]);
        c.values = row;
        c.has_no_key = false;
    }
    c.has_no_key |= s->drops_key;
    if (s->table_functions.n)
        run_table_functions(f, &c);
    else
        sql_flow_emit(f, &c);
}

/* Emits a table's changed row. With WHERE, a key gets a tombstone only if the result has a row for that key,
 * so the state notes which keys are shown. A persistent query always notes that, because it may be replaced
 * by one with WHERE. */
static void emit_to_table(struct sql_flow *f, const struct sql_change *c)
{
    struct sql_change named = *c;

    sql_key_begin(&f->key, SQL_SPACE_SHOWN, 0);
    sql_flow_pack_slots(&f->key, &f->steps->input_key, c->values);
    sql_flow_pack_window(f, &f->key, c);
    named.group = arena_copy(&f->context->scratch, bytes_slice(&f->key));
    if (f->steps->where || f->steps->purpose == SQL_FOR_TOPIC) {
        if (!sql_flow_check_size(f, f->key.len + SQL_PRESENT.len))
            return;
        struct sql_entry *shown = sql_cache_get(f->state.rows, bytes_slice(&f->key));
        const bool was_shown = shown->len > 0;
        const bool is_shown = !c->is_tombstone;

        if (is_shown != was_shown)
            sql_cache_set(f->state.rows, shown, is_shown ? SQL_PRESENT : SLICE_NULL);
        else if (!is_shown && f->steps->where)
            return;
    }
    sql_flow_emit(f, &named);
}

void sql_flow_forward(struct sql_flow *f, int join, const struct sql_change *c)
{
    const struct sql_steps *s = f->steps;

    if (join < s->joins.n) {
        sql_join_push(f, &s->joins.v[join], SQL_LEFT, c);
        return;
    }
    struct sql_change filtered = *c;
    /* A row that WHERE refuses becomes a tombstone, because in a table it removes the key's earlier row. */
    filtered.is_tombstone = c->is_tombstone || !sql_flow_holds(f, s->where, c->values);
    if (s->is_grouped)
        sql_grouping_push(f, &filtered);
    else if (s->reads_table)
        emit_to_table(f, &filtered);
    else
        emit_to_stream(f, filtered);
}

/* ---- the flow ---- */

bool sql_flow_has_work(const struct sql_flow *f)
{
    return f->work.depth > 0;
}

bool sql_flow_resume(struct sql_flow *f, struct sql_error *e)
{
    sql_work_run(f);
    return sql_cache_check(f->state.rows, e);
}

struct slice sql_flow_stored_cause(const struct sql_flow *f)
{
    return f->work.stored_cause;
}

bool sql_flow_push(struct sql_flow *f, const struct sql_arrival *arrival, struct sql_error *e)
{
    const struct sql_source *source = f->plan->inputs.v[arrival->input].source;
    const struct sql_value *pseudo = arrival->row + source->columns.n;
    struct sql_change c = {
        .values = arrival->row,
        .timestamp = pseudo[SQL_ROWTIME].integer,
        .is_tombstone = arrival->is_tombstone && !source->shows_tombstones,
        .has_no_key = arrival->has_no_key,
    };

    ASSERT(!sql_flow_has_work(f));
    if (source->window.kind != SQL_WINDOW_NONE) {
        c.window_start = pseudo[SQL_WINDOWSTART].integer;
        c.window_end = pseudo[SQL_WINDOWEND].integer;
    }
    /* If the query has more slots than this input, the input's values move into a row of the full width. */
    if (f->steps->slots.n > sql_source_slots(source)) {
        struct sql_value *row = sql_flow_new_row(f, NULL);
        memcpy(row + f->steps->first_slots[arrival->input], arrival->row,
               sql_source_slots(source) * sizeof *row);
        c.values = row;
    }
    f->fan_out = 0;
    f->partition = (int32_t)pseudo[SQL_ROWPARTITION].integer;
    if (source->is_table && c.has_no_key)
        sql_flow_report(f, SLICE_NULL, "the record is left out of the table, because it has no key");
    else if (arrival->input == 0)
        sql_flow_forward(f, 0, &c);
    else
        sql_join_push(f, &f->steps->joins.v[arrival->input - 1], SQL_RIGHT, &c);
    return sql_flow_resume(f, e);
}

/* Each step advances the clock of the join number job->number, and expires what has closed by then. The last
 * step does the same for the grouping. */
bool sql_flow_step_clocks(struct sql_flow *f, struct sql_job *job)
{
    if (job->number >= f->steps->joins.n) {
        sql_clock_advance(&f->clock);
        sql_grouping_expire(f);
        return false;
    }
    sql_clock_advance(&f->joins[job->number].clock);
    sql_join_expire(f, &f->steps->joins.v[job->number++]);
    return true;
}

bool sql_flow_flush(struct sql_flow *f, struct sql_error *e)
{
    if (!sql_flow_has_work(f)) {
        sql_work_add(f, SQL_JOB_CLOCKS, 0, NULL);
        sql_work_run(f);
    }
    sql_work_save(f);
    for (int i = 0; i < f->steps->joins.n; i++)
        sql_clock_save(&f->joins[i].clock);
    sql_clock_save(&f->clock);
    if (f->sequence != f->saved_sequence) {
        sql_key_begin(&f->key, SQL_SPACE_SEQUENCE, 0);
        f->value.len = 0;
        sql_number_add(&f->value, f->sequence);
        sql_cache_put(f->state.rows, bytes_slice(&f->key), bytes_slice(&f->value));
        f->saved_sequence = f->sequence;
    }
    sql_cache_send(f->state.rows);
    return sql_cache_check(f->state.rows, e);
}

void sql_flow_expect_partitions(struct sql_flow *f, int32_t partitions)
{
    for (int i = 0; i < f->steps->joins.n; i++)
        sql_clock_expect(&f->joins[i].clock, partitions);
    sql_clock_expect(&f->clock, partitions);
}

/* Passes on a problem that occurs inside an expression without failing the whole expression. */
static void report_inner_problem(struct sql_context *c, const struct sql_error *why)
{
    struct sql_flow_output *output = c->reporter;

    output->problem(output, why);
}

struct sql_flow *sql_flow_new(const struct sql_plan *plan, struct sql_cache *rows,
                              struct sql_flow_output *output, struct sql_error *e)
{
    struct heap *heap = plan->context->heap;
    struct sql_flow *f = heap_alloc(heap, sizeof *f);

    *f = (struct sql_flow){.plan = plan, .steps = plan->steps, .context = plan->context, .output = output};
    f->context->report = report_inner_problem;
    f->context->reporter = output;
    bytes_init(&f->key, heap);
    bytes_init(&f->value, heap);
    f->result = heap_array(heap, *f->result, f->steps->columns.n);
    f->state = (struct sql_state){f->context, rows};
    sql_key_begin(&f->key, SQL_SPACE_SEQUENCE, 0);
    struct slice sequence = sql_state_copy(&f->state, bytes_slice(&f->key));
    if (sequence.len)
        f->sequence = f->saved_sequence = sql_state_take_time(&f->state, &sequence);
    for (int i = 0; i < f->steps->joins.n; i++)
        sql_join_init(f, &f->steps->joins.v[i]);
    sql_grouping_init(f);
    sql_work_load(f);
    if (sql_cache_check(rows, e))
        return f;
    sql_flow_drop(f);
    return NULL;
}

void sql_flow_drop(struct sql_flow *f)
{
    if (!f)
        return;
    f->context->report = NULL;
    sql_grouping_drop(f);
    for (int i = 0; i < f->steps->joins.n; i++)
        sql_clock_drop(&f->joins[i].clock);
    sql_work_drop(f);
    bytes_drop(&f->key);
    bytes_drop(&f->value);
    heap_free(f->context->heap, f->result);
    heap_free(f->context->heap, f);
}
