/* Takes a row through the steps of its plan, and carries out the simple ones: WHERE, PARTITION BY, table functions and SELECT. */
#include "sql/flow/operators.h"
#include "sql/types/result_size.h"
#include <sys/param.h>

enum { TABLE_FUNCTION_BYTES_MAX = 256 << 20 };

/* ---- for all operators ---- */

void sql_flow_report(struct sql_flow *f, struct slice place, const char *problem)
{
    struct sql_error why;

    sql_fail_at(&why, place, "%s", problem);
    f->output->problem(f->output, &why);
}

bool sql_flow_goes_on(struct sql_flow *f)
{
    if (!f->state.has_failed && f->output->goes_on)
        f->state.has_failed = !f->output->goes_on(f->output, &f->state.error);
    return !f->state.has_failed;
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
    for (int i = 0; i < slots->n; i++)
        sql_value_pack(out, &row[slots->v[i]]);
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
    sql_state_put(&f->state, bytes_slice(&f->key), value);
    if (value.len)
        t->first_ms = MIN(t->first_ms, time);
}

void sql_timeline_expire(struct sql_flow *f, struct sql_timeline *t, int64_t before, sql_expire_fn *expire)
{
    if (t->first_ms >= before)
        return;
    sql_key_begin(&f->key, t->space, t->join);
    struct sql_state_scan scan = sql_state_scan_begin(&f->state, bytes_slice(&f->key), SQL_PREFIX_BYTES);
    t->first_ms = INT64_MAX;
    while (sql_state_scan_next(&scan)) {
        struct slice rest = scan.key;
        sql_state_take(&f->state, &rest, SQL_PREFIX_BYTES);
        int64_t time = sql_state_take_time(&f->state, &rest);
        if (time >= before) {
            t->first_ms = time;
            break;
        }
        expire(f, t->join, &scan, rest);
        sql_state_put(&f->state, scan.key, SLICE_NULL);
    }
    sql_state_scan_end(&scan);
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
    if (!f->state.has_failed)
        f->state.has_failed = !f->output->change(f->output, &result, &f->state.error);
}

static struct sql_value run_table_function(struct sql_flow *f, const struct sql_compiled_call *compiled,
                                           const struct sql_value *row)
{
    struct sql_value *arguments =
        arena_alloc(&f->context->scratch, compiled->call.n_arguments * sizeof *arguments);
    struct sql_value rows, none = SQL_ITEMS_VALUE(SQL_ARRAY, NULL, 0);
    struct sql_error why;

    for (int i = 0; i < compiled->call.n_arguments; i++)
        sql_flow_evaluate(f, compiled->arguments[i], row, &arguments[i]);
    if (sql_call_run(&compiled->call, arguments, &rows, &why))
        return rows.kind == SQL_NULL ? none : rows;
    f->output->problem(f->output, &why);
    return none;
}

/* Result n has row n of each table function, or NULL if that has fewer. */
static void emit_table_functions(struct sql_flow *f, struct sql_change c)
{
    const struct sql_planned_calls *calls = &f->steps->table_functions;
    struct sql_value *lists = arena_alloc(&f->context->scratch, calls->n * sizeof *lists);
    struct sql_value *row = sql_flow_new_row(f, c.values);
    int longest = 0;

    for (int i = 0; i < calls->n; i++) {
        lists[i] = run_table_function(f, calls->v[i].compiled, row);
        longest = MAX(longest, lists[i].items.n);
        if (f->context->scratch.used > TABLE_FUNCTION_BYTES_MAX) {
            sql_flow_report(f, calls->v[i].node->place,
                            "the row is left out, because the results of its table functions are too large");
            return;
        }
    }
    c.values = row;
    struct arena outer = sql_scratch_enter(f->context);
    for (int n = 0; n < longest && !f->state.has_failed; n++) {
        for (int i = 0; i < calls->n; i++)
            row[calls->v[i].slot] = n < lists[i].items.n ? lists[i].items.v[n] : SQL_NULL_VALUE;
        sql_flow_emit(f, &c);
        arena_reset(&f->context->scratch);
    }
    sql_scratch_leave(f->context, outer);
}

static void emit_to_stream(struct sql_flow *f, struct sql_change c)
{
    const struct sql_steps *s = f->steps;

    /* A record without a value passes only from topic to topic, and only where nothing asks for its value. */
    if (c.is_tombstone && (s->where || s->table_functions.n || s->purpose == SQL_FOR_CLIENT))
        return;
    if (s->partition_by.n) {
        struct sql_value *row = sql_flow_new_row(f, c.values);
        for (const struct sql_term *term = s->partition_by.v; term < s->partition_by.v + s->partition_by.n;
             term++)
            if (!c.is_tombstone || !term->reads_value)
                sql_flow_evaluate(f, term->value, c.values, &row[term->slot]);
        c.values = row;
        c.has_no_key = false;
    }
    c.has_no_key |= s->drops_key;
    if (s->table_functions.n)
        emit_table_functions(f, c);
    else
        sql_flow_emit(f, &c);
}

/* With WHERE, only a row that the result has gets a tombstone. A persistent query may be replaced by one with WHERE, so it always keeps
 * track of its rows. */
static void emit_to_table(struct sql_flow *f, const struct sql_change *c)
{
    struct sql_change named = *c;

    sql_key_begin(&f->key, SQL_SPACE_SHOWN, 0);
    sql_flow_pack_slots(&f->key, &f->steps->input_key, c->values);
    sql_flow_pack_window(f, &f->key, c);
    named.group = arena_copy(&f->context->scratch, bytes_slice(&f->key));
    if (f->steps->where || f->steps->purpose == SQL_FOR_TOPIC) {
        if (!sql_flow_check_size(f, f->key.len + SQL_MARK.len))
            return;
        struct sql_entry *shown = sql_state_get(&f->state, bytes_slice(&f->key));
        if (c->is_tombstone == (shown->len > 0))
            sql_state_set(&f->state, shown, c->is_tombstone ? SLICE_NULL : SQL_MARK);
        else if (c->is_tombstone && f->steps->where)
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
    filtered.is_tombstone = c->is_tombstone || !sql_flow_holds(f, s->where, c->values);
    if (s->is_grouped)
        sql_grouping_push(f, &filtered);
    else if (s->reads_table)
        emit_to_table(f, &filtered);
    else
        emit_to_stream(f, filtered);
}

/* ---- the flow ---- */

static bool check_flow(const struct sql_flow *f, struct sql_error *e)
{
    if (f->state.has_failed)
        *e = f->state.error;
    return !f->state.has_failed;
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

    if (source->window.kind != SQL_WINDOW_NONE) {
        c.window_start = pseudo[SQL_WINDOWSTART].integer;
        c.window_end = pseudo[SQL_WINDOWEND].integer;
    }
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
    return check_flow(f, e);
}

bool sql_flow_flush(struct sql_flow *f, struct sql_error *e)
{
    for (int i = 0; i < f->steps->joins.n; i++) {
        sql_clock_advance(&f->joins[i].clock);
        sql_join_expire(f, &f->steps->joins.v[i]);
        sql_clock_save(&f->joins[i].clock);
    }
    sql_clock_advance(&f->clock);
    sql_grouping_expire(f);
    sql_clock_save(&f->clock);
    if (f->sequence != f->saved_sequence) {
        sql_key_begin(&f->key, SQL_SPACE_SEQUENCE, 0);
        f->value.len = 0;
        sql_number_add(&f->value, f->sequence);
        sql_state_put(&f->state, bytes_slice(&f->key), bytes_slice(&f->value));
        f->saved_sequence = f->sequence;
    }
    sql_state_flush(&f->state);
    return check_flow(f, e);
}

void sql_flow_expect_partitions(struct sql_flow *f, int32_t partitions)
{
    for (int i = 0; i < f->steps->joins.n; i++)
        sql_clock_expect(&f->joins[i].clock, partitions);
    sql_clock_expect(&f->clock, partitions);
}

static void report_inner_problem(struct sql_context *c, const struct sql_error *why)
{
    struct sql_flow_output *output = c->reporter;

    output->problem(output, why);
}

struct sql_flow *sql_flow_new(const struct sql_plan *plan, sqlite3 *db, struct sql_flow_output *output,
                              struct sql_error *e)
{
    struct heap *heap = plan->context->heap;
    struct sql_flow *f = heap_alloc(heap, sizeof *f);

    *f = (struct sql_flow){.plan = plan, .steps = plan->steps, .context = plan->context, .output = output};
    f->context->report = report_inner_problem;
    f->context->reporter = output;
    bytes_init(&f->key, heap);
    bytes_init(&f->value, heap);
    f->result = heap_alloc(heap, f->steps->columns.n * sizeof *f->result);
    sql_state_init(&f->state, f->context, db);
    sql_key_begin(&f->key, SQL_SPACE_SEQUENCE, 0);
    struct slice sequence = sql_state_copy(&f->state, bytes_slice(&f->key));
    if (sequence.len)
        f->sequence = f->saved_sequence = sql_state_take_time(&f->state, &sequence);
    for (int i = 0; i < f->steps->joins.n; i++)
        sql_join_init(f, &f->steps->joins.v[i]);
    sql_grouping_init(f);
    if (check_flow(f, e))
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
    sql_state_drop(&f->state);
    bytes_drop(&f->key);
    bytes_drop(&f->value);
    heap_free(f->context->heap, f->result);
    heap_free(f->context->heap, f);
}
