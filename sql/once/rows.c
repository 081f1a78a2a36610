/* The steps of a one-time query that need only one row at a time, and so store nothing in SQLite. */
#include "sql/once/step.h"

/* ---- SELECT without FROM ---- */

struct single_row {
    struct once_step step;
    int calls;
};

static void start_single_row(struct once_step *s)
{
    ((struct single_row *)s)->calls = 0;
}

static bool next_single_row(struct once_step *s)
{
    return ((struct single_row *)s)->calls++ == 0;
}

const struct once_kind once_single_row = {"one row", sizeof(struct single_row), .start = start_single_row,
                                          .next = next_single_row};

/* ---- WHERE and HAVING ---- */

static bool next_filtered(struct once_step *s)
{
    while (once_next(s->left.step)) {
        if (once_terms_hold(s))
            return true;
        arena_reset(&s->values);
    }
    return false;
}

const struct once_kind once_filter = {"filter", sizeof(struct once_step), .next = next_filtered};

/* ---- the items of SELECT ---- */

/* Removes the items that no later step reads, such as the unused columns of a subquery. */
static void remove_unneeded_terms(struct once_step *s)
{
    for (int i = s->slots.n - 1; i >= 0; i--) {
        if (!s->query->slots.v[s->slots.v[i]].is_needed) {
            vector_remove(&s->slots, i, 1);
            vector_remove(&s->terms, i, 1);
        }
    }
}

static bool next_computed(struct once_step *s)
{
    if (!once_next(s->left.step))
        return false;
    for (int i = 0; i < s->terms.n; i++)
        once_evaluate(s->query, &s->terms.v[i], &s->values, &s->query->row[s->slots.v[i]]);
    return true;
}

const struct once_kind once_compute = {"compute", sizeof(struct once_step), .complete = remove_unneeded_terms,
                                       .next = next_computed};

/* ---- table functions ---- */

struct explode {
    struct once_step step;
    VECTOR(struct once_call) calls;
    struct arena arena;       /* lasts for one row of the input */
    struct sql_value *arrays; /* the results of each call for that row */
    int index;                /* the position in the arrays that gives the next row */
    int length;               /* the length of the longest array */
};

/* Returns the call's results for the current row, as an array. A failure or NULL gives an empty array. */
static struct sql_value call_table_function(struct explode *x, const struct once_call *call)
{
    struct once_query *q = x->step.query;
    struct sql_value *arguments = arena_array(&x->arena, struct sql_value, call->arguments.n);
    struct sql_value array;
    struct sql_error e;

    for (int i = 0; i < call->arguments.n; i++)
        once_evaluate(q, &call->arguments.v[i], &x->arena, &arguments[i]);
    if (!once_check_size(q, x->arena.used))
        return SQL_ITEMS_VALUE(SQL_ARRAY, NULL, 0);
    bool ok = sql_call_run(call->bound, arguments, &array, &e);
    arena_take(&x->arena, &q->context.scratch);
    if (!ok)
        once_count_misfit(&q->failed_terms, &e);
    return ok && array.kind != SQL_NULL ? array : SQL_ITEMS_VALUE(SQL_ARRAY, NULL, 0);
}

/* Returns a row with the next result of each call; a call that has run out gives NULL. An input row for which
 * no call has a result is dropped. */
static bool next_exploded(struct once_step *s)
{
    struct explode *x = (struct explode *)s;

    while (x->index == x->length) {
        if (!once_next(s->left.step))
            return false;
        arena_reset(&x->arena);
        x->arrays = arena_array(&x->arena, *x->arrays, x->calls.n);
        x->index = x->length = 0;
        for (int i = 0; i < x->calls.n; i++) {
            x->arrays[i] = call_table_function(x, &x->calls.v[i]);
            x->length = max(x->length, x->arrays[i].items.n);
        }
    }
    for (int i = 0; i < x->calls.n; i++)
        s->query->row[s->slots.v[i]] =
            x->index < x->arrays[i].items.n ? x->arrays[i].items.v[x->index] : SQL_NULL_VALUE;
    x->index++;
    return true;
}

static void stop_explode(struct once_step *s)
{
    struct explode *x = (struct explode *)s;

    x->index = x->length = 0;
    arena_drop(&x->arena);
}

struct once_step *once_explode_new(struct once_query *q)
{
    static const struct once_kind kind = {"call table functions", sizeof(struct explode),
                                          .next = next_exploded, .stop = stop_explode};
    struct explode *x = once_step_new(q, &kind, NULL);

    arena_init(&x->arena, q->o->heap, SIZE_MAX);
    return &x->step;
}

int once_explode_add(struct once_step *s, const struct once_call *call)
{
    *vector_add(s->query->arena, &((struct explode *)s)->calls) = *call;
    each (argument, call->arguments)
        once_add_term(s, &s->terms, argument);
    return once_slot_new(s->query, s, call->bound->type->element);
}

/* ---- tumbling and hopping windows ---- */

struct windows {
    struct once_step step;
    const struct sql_window *window;
    struct once_slots times;
    int64_t time;       /* of the current input row */
    int64_t next_start; /* the start of that row's next window; negative if there is none */
};

static void start_windows(struct once_step *s)
{
    ((struct windows *)s)->next_start = -1;
    once_start(s->left.step);
}

/* Returns the current input row with its next window, from the latest window to the earliest, and then goes
 * on to the next input row. As in Kafka Streams, no window starts before 1970. */
static bool next_window(struct once_step *s)
{
    struct windows *w = (struct windows *)s;
    struct once_query *q = s->query;
    static const struct sql_error no_window = {
        .message = "a row's time is NULL, negative or too large for a window"};

    while (w->next_start < 0 || w->next_start + w->window->size_ms <= w->time) {
        if (!once_next(s->left.step))
            return false;
        w->time = once_row_time(q, &w->times);
        bool has_window = w->time >= 0 && w->time <= INT64_MAX - w->window->size_ms;
        w->next_start = has_window ? w->time - w->time % w->window->advance_ms : -1;
        if (!has_window)
            once_count_misfit(&q->failed_terms, &no_window);
    }
    q->row[s->slots.v[0]] = SQL_INTEGER_VALUE(SQL_BIGINT, w->next_start);
    q->row[s->slots.v[1]] = SQL_INTEGER_VALUE(SQL_BIGINT, w->next_start + w->window->size_ms);
    w->next_start -= w->window->advance_ms;
    return true;
}

struct once_step *once_windows_new(struct once_step *input, const struct sql_window *window,
                                   struct once_slots times)
{
    static const struct once_kind kind = {"assign windows", sizeof(struct windows), .start = start_windows,
                                          .next = next_window};
    struct windows *w = once_step_new(input->query, &kind, input);

    w->window = window;
    w->times = times;
    for (int i = 0; i < 2; i++)
        once_slot_new(input->query, &w->step, sql_type_of(SQL_BIGINT));
    return &w->step;
}

/* ---- LIMIT and OFFSET ---- */

struct limit {
    struct once_step step;
    int64_t offset, limit;
    int64_t skipped, passed;
};

static void start_limit(struct once_step *s)
{
    struct limit *l = (struct limit *)s;

    l->skipped = l->passed = 0;
    if (l->limit != 0)
        once_start(s->left.step);
}

static bool next_limited(struct once_step *s)
{
    struct limit *l = (struct limit *)s;

    if (l->passed++ == l->limit) {
        once_stop(s->left.step);
        return false;
    }
    for (; l->skipped < l->offset; l->skipped++)
        if (!once_next(s->left.step))
            return false;
    return once_next(s->left.step);
}

struct once_step *once_limit_new(struct once_step *input, int64_t offset, int64_t limit)
{
    static const struct once_kind kind = {"limit", sizeof(struct limit), .start = start_limit,
                                          .next = next_limited};
    struct limit *l = once_step_new(input->query, &kind, input);

    l->offset = offset;
    l->limit = limit;
    return &l->step;
}
