/* The step for a call with OVER. The rows are stored in their sorted order, so a row's id is its position.
 * SQLite finds the ranks, and the positions at which frames begin and end. Values and aggregates then come
 * from the arguments that are stored at those positions. */
#include "sql/once/aggregate.h"
#include <stdlib.h>

static const struct window_function {
    const char *name;
    const char *sql; /* SQLite's expression, in which ?1 is the argument number `count` */
    /* The kind of the result. With SQL_NULL, `sql` gives the position of the row whose first argument is the
     * result. */
    enum sql_kind kind;
    int arguments_min, arguments_max;
    int count;     /* which argument must be a constant number, counted from 1; 0 if none */
    int count_min; /* the smallest value of that argument */
} functions[] = {
    {"ROW_NUMBER", "row_number() OVER w", SQL_BIGINT, 0, 0, 0, 0},
    {"RANK", "rank() OVER w", SQL_BIGINT, 0, 0, 0, 0},
    {"DENSE_RANK", "dense_rank() OVER w", SQL_BIGINT, 0, 0, 0, 0},
    {"PERCENT_RANK", "percent_rank() OVER w", SQL_DOUBLE, 0, 0, 0, 0},
    {"CUME_DIST", "cume_dist() OVER w", SQL_DOUBLE, 0, 0, 0, 0},
    {"NTILE", "ntile(?1) OVER w", SQL_BIGINT, 1, 1, 1, 1},
    {"LAG", "lag(id, ?1) OVER w", SQL_NULL, 1, 3, 2, 0},
    {"LEAD", "lead(id, ?1) OVER w", SQL_NULL, 1, 3, 2, 0},
    {"FIRST_VALUE", "first_value(id) OVER w", SQL_NULL, 1, 1, 0, 0},
    {"LAST_VALUE", "last_value(id) OVER w", SQL_NULL, 1, 1, 0, 0},
    {"NTH_VALUE", "nth_value(id, ?1) OVER w", SQL_NULL, 2, 2, 2, 1},
};
enum { N_FUNCTIONS = sizeof(functions) / sizeof(functions[0]) };
enum { DEFAULT_ARGUMENT = 2 }; /* the index of the default value among the arguments of LAG and LEAD */
enum { COLUMN_CARRIED, COLUMN_ID, COLUMN_RESULT, COLUMN_FRAME_SIZE };

struct over {
    struct once_step step;
    const struct window_function *function; /* NULL if the call is an aggregate */
    struct once_call call;
    struct once_terms partition, order;
    struct sql_frame frame;
    int64_t count;
    sqlite3_stmt *insert, *clear, *rows, *find;

    /* The aggregate of the rows at the positions from `start` to before `end`. A window function uses only
     * the aggregate's array of arguments. */
    struct once_aggregate aggregate;
    int64_t start, end;
};

/* ---- storing ---- */

/* Returns true if a frame's bound is "n PRECEDING" or "n FOLLOWING", and not CURRENT ROW or UNBOUNDED. */
static bool is_distance(int64_t bound)
{
    return bound != 0 && bound != INT64_MIN && bound != INT64_MAX;
}

/* Returns true for a frame such as RANGE 5 PRECEDING, for which SQLite must compute with the ORDER BY
 * value. */
static bool measures_distance(const struct sql_frame *frame)
{
    return frame->kind == SQL_FRAME_RANGE && (is_distance(frame->start) || is_distance(frame->end));
}

static const char *bound_text(struct arena *a, int64_t bound)
{
    if (is_distance(bound))
        return arena_printf(a, "%lld %s", llabs(bound), bound < 0 ? "PRECEDING" : "FOLLOWING");
    if (bound == 0)
        return "CURRENT ROW";
    return bound < 0 ? "UNBOUNDED PRECEDING" : "UNBOUNDED FOLLOWING";
}

/* Creates the table of the rows, and the statement that applies the window to them. With the index, SQLite
 * needs no further sort, and so keeps rows of equal rank in the order of their ids. */
static void create_table(struct over *o)
{
    struct once_query *q = o->step.query;
    struct once_database *d = once_database(q);
    int t = q->n_tables++;

    once_execute(d,
                 "CREATE TABLE t%d(id INTEGER PRIMARY KEY, part, peer, arguments, carried); CREATE INDEX i%d "
                 "ON t%d(part, peer)",
                 t, t, t);
    o->insert = once_prepare(d, "INSERT INTO t%d VALUES (NULL, ?, ?, ?, ?)", t);
    o->clear = once_prepare(d, "DELETE FROM t%d", t);
    o->find = once_prepare(d, "SELECT arguments FROM t%d WHERE id = ?", t);
    o->rows = once_prepare(d,
                           "SELECT carried, id, %s FROM t%d INDEXED BY i%d WINDOW w AS (PARTITION BY part "
                           "ORDER BY peer %s BETWEEN %s AND %s)",
                           o->function ? o->function->sql : "last_value(id) OVER w, count(*) OVER w", t, t,
                           o->frame.kind == SQL_FRAME_ROWS ? "ROWS" : "RANGE",
                           bound_text(q->arena, o->frame.start), bound_text(q->arena, o->frame.end));
    if (o->function && o->function->count)
        sqlite3_bind_int64(o->rows, 1, o->count);
}

static void bind_terms(struct over *o, int index, const struct once_terms *terms)
{
    once_pack_key(&o->step, terms);
    once_bind(&o->step.query->database, o->insert, index, bytes_slice(&o->step.key));
}

/* Gives SQLite the row's ORDER BY value as a number that rises in the sort order. SQLite sorts NULL before
 * all numbers, and a blob after them. */
static void bind_measure(struct over *o, int index)
{
    const struct once_term *term = &o->order.v[0];
    const struct sql_value *value = &o->step.query->row[term->slot];

    if (value->kind == SQL_NULL && term->null_is_largest == term->is_descending)
        sqlite3_bind_null(o->insert, index);
    else if (value->kind == SQL_NULL)
        sqlite3_bind_zeroblob(o->insert, index, 0);
    else
        sqlite3_bind_int64(o->insert, index, term->is_descending ? ~value->integer : value->integer);
}

/* Stores all rows of the input, because a frame may reach forward to any later row. */
static void start_over(struct once_step *s)
{
    struct over *o = (struct over *)s;
    struct once_database *d = &s->query->database;

    if (!o->rows)
        create_table(o);
    once_fetch(d, o->clear);
    for (once_start(s->left.step); once_next(s->left.step); arena_reset(&s->values)) {
        bind_terms(o, 1, &o->partition);
        if (measures_distance(&o->frame))
            bind_measure(o, 2);
        else
            bind_terms(o, 2, &o->order);
        bind_terms(o, 3, &o->call.arguments);
        once_bind(d, o->insert, 4, once_pack_slots(s->query, &s->left.carried));
        once_fetch(d, o->insert);
    }
    o->start = o->end = 0;
}

/* ---- results ---- */

/* Loads the arguments of the stored row at `position` into o->aggregate.arguments. Returns false if there is
 * no such row, or if the query has failed. */
static bool load_arguments(struct over *o, int64_t position)
{
    struct once_query *q = o->step.query;

    arena_reset(&o->step.values);
    arena_reset(&q->context.scratch);
    sqlite3_reset(o->find);
    sqlite3_bind_int64(o->find, 1, position);
    if (!once_fetch(&q->database, o->find))
        return false;
    struct slice rest = once_column(o->find, 0);
    for (int i = 0; i < o->call.arguments.n; i++)
        once_unpack(q, &o->step.values, &rest, once_term_type(&o->call.arguments.v[i]),
                    &o->aggregate.arguments[i]);
    return once_check_size(q, once_aggregate_size(&o->aggregate)) && once_goes_on(q);
}

/* Returns the aggregate of the rows from `start` to before `end`. If the frame has only slid forward, the
 * previous row's aggregate is updated; otherwise it is computed anew. Only exact numbers are retracted,
 * because the rounding errors of doubles would add up. */
static struct sql_value aggregate_frame(struct over *o, int64_t start, int64_t end)
{
    const struct sql_call *call = o->call.bound;
    bool retracts =
        call->can_retract && sql_kind_is_number(call->type->kind) && call->type->kind != SQL_DOUBLE;

    if (start < o->start || start >= o->end || end < o->end || (start > o->start && !retracts)) {
        once_aggregate_clear(&o->aggregate);
        o->start = o->end = start;
    }
    for (; o->start < start && load_arguments(o, o->start); o->start++)
        once_aggregate_retract(&o->aggregate);
    for (; o->end < end && load_arguments(o, o->end); o->end++)
        once_aggregate_add(&o->aggregate, o->end);
    const struct sql_value result = once_aggregate_result(&o->aggregate);
    arena_take(&o->step.values, &call->context->scratch);
    return result;
}

/* Returns the call's result for the current row. SQLite has computed a rank, the last position and the size
 * of an aggregate's frame, or the position of the row that has the value. */
static struct sql_value find_result(struct over *o)
{
    int64_t number = sqlite3_column_int64(o->rows, COLUMN_RESULT);

    if (!o->function)
        return aggregate_frame(o, number + 1 - sqlite3_column_int64(o->rows, COLUMN_FRAME_SIZE), number + 1);
    if (o->function->kind == SQL_BIGINT)
        return SQL_INTEGER_VALUE(SQL_BIGINT, number);
    if (o->function->kind == SQL_DOUBLE)
        return SQL_DOUBLE_VALUE(sqlite3_column_double(o->rows, COLUMN_RESULT));
    if (load_arguments(o, number))
        return o->aggregate.arguments[0];
    /* There is no such row. LAG and LEAD may have a default, which is evaluated on the current row. */
    if (o->call.arguments.n > DEFAULT_ARGUMENT && load_arguments(o, sqlite3_column_int64(o->rows, COLUMN_ID)))
        return o->aggregate.arguments[DEFAULT_ARGUMENT];
    return SQL_NULL_VALUE;
}

static bool next_over(struct once_step *s)
{
    struct over *o = (struct over *)s;

    if (!once_fetch(&s->query->database, o->rows))
        return false;
    s->query->row[s->slots.v[0]] = find_result(o);
    return once_unpack_slots(s, &s->left.carried, once_column(o->rows, COLUMN_CARRIED));
}

static void stop_over(struct once_step *s)
{
    struct over *o = (struct over *)s;

    sqlite3_reset(o->rows);
    sqlite3_reset(o->find);
    once_aggregate_drop(&o->aggregate);
}

/* ---- planning ---- */

/* Looks up the window function `name`, and checks the call's arguments. */
static bool bind_function(struct over *o, const char *name, struct sql_error *e)
{
    const struct window_function *f = functions;
    struct once_term *arguments = o->call.arguments.v;
    int n = o->call.arguments.n;

    while (f < functions + N_FUNCTIONS && strcmp(f->name, name) != 0)
        f++;
    if (f == functions + N_FUNCTIONS)
        return sql_fail_at(e, o->call.place,
                           "%s can't have OVER: it is neither an aggregate nor a window function", name);
    if (n < f->arguments_min || n > f->arguments_max)
        return sql_fail_at(e, o->call.place, "%s has too %s arguments", name,
                           n < f->arguments_min ? "few" : "many");
    o->function = f;
    o->count = 1;
    if (f->count && n >= f->count) {
        const struct sql_value *count = sql_expression_constant(arguments[f->count - 1].expression);

        if (!count || count->kind != SQL_INTEGER || count->integer < f->count_min)
            return sql_fail_at(e, o->call.place,
                               "argument %d of %s must be a constant INTEGER of at least %d", f->count, name,
                               f->count_min);
        o->count = count->integer;
    }
    if (n <= DEFAULT_ARGUMENT)
        return true;
    /* The result is either the value or the default, so both are cast to a common type. */
    arguments[0].cast = arguments[DEFAULT_ARGUMENT].cast = sql_type_common(
        o->step.query->arena, once_term_type(&arguments[0]), once_term_type(&arguments[DEFAULT_ARGUMENT]));
    return arguments[0].cast ||
           sql_fail_at(e, o->call.place, "the value and the default of %s have different types; use CAST",
                       name);
}

static bool check_frame(const struct over *o, const struct once_terms *order, struct sql_error *e)
{
    enum sql_kind kind = order->n == 1 ? once_term_type(&order->v[0])->kind : SQL_NULL;

    if (o->call.is_distinct)
        return sql_fail_at(e, o->call.place, "a call with OVER can't have DISTINCT");
    if (o->frame.start > o->frame.end || o->frame.start == INT64_MAX || o->frame.end == INT64_MIN)
        return sql_fail_at(e, o->call.place, "this frame ends before it begins");
    if (measures_distance(&o->frame) && kind != SQL_INTEGER && kind != SQL_BIGINT &&
        (kind < SQL_DATE || kind > SQL_TIMESTAMP))
        return sql_fail_at(e, o->call.place,
                           "RANGE with a distance needs ORDER BY one integer, date or time");
    return true;
}

/* Adds the terms of PARTITION BY or ORDER BY as keys of the sort below this step, and appends to `out` terms
 * that read their values. So each term is computed only once, before the sort. */
static void add_sort_keys(struct over *o, const struct once_terms *terms, struct once_terms *out)
{
    struct once_query *q = o->step.query;
    struct once_step *sort = o->step.left.step, *compute = sort->left.step;

    each (term, *terms) {
        struct once_term key = once_slot_term(q, once_slot_new(q, compute, once_term_type(term)));

        key.is_descending = term->is_descending;
        key.null_is_largest = term->null_is_largest;
        once_add_term(compute, &compute->terms, term);
        once_add_term(sort, &sort->left.keys, &key);
        once_add_term(&o->step, &o->step.left.keys, &key);
        *vector_add(q->arena, out) = key;
    }
}

static const struct sql_type *result_type(const struct over *o)
{
    if (o->call.bound)
        return o->call.bound->type;
    if (o->function->kind == SQL_NULL)
        return once_term_type(&o->call.arguments.v[0]);
    return sql_type_of(o->function->kind);
}

struct once_step *once_over_new(struct once_step *input, const struct sql_node *node,
                                const struct once_call *call, const struct once_terms *partition,
                                const struct once_terms *order, struct sql_error *e)
{
    static const struct once_kind kind = {"call a window function", sizeof(struct over), .start = start_over,
                                          .next = next_over, .stop = stop_over};
    struct once_query *q = input->query;
    struct over *o = once_step_new(q, &kind, input);

    o->call = *call;
    o->frame = node->over->frame;
    if (o->frame.kind == SQL_FRAME_DEFAULT) /* RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW */
        o->frame = (struct sql_frame){SQL_FRAME_RANGE, INT64_MIN, 0};
    once_aggregate_init(&o->aggregate, q, call);
    if (!check_frame(o, order, e) || (!call->bound && !bind_function(o, node->name.text, e)))
        return NULL;
    if (partition->n + order->n > 0) {
        o->step.left.step = once_sort_new(once_step_new(q, &once_compute, input), SQL_UNSET);
        add_sort_keys(o, partition, &o->partition);
        add_sort_keys(o, order, &o->order);
    }
    each (argument, call->arguments)
        once_add_term(&o->step, &o->step.left.keys, argument);
    once_slot_new(q, &o->step, result_type(o));
    return &o->step;
}
