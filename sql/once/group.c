/* The step for GROUP BY and aggregates. The input is sorted by the keys, and for sessions also by time. So
 * only one group, the *open* one, is in memory, and its rows keep their order. */
#include "sql/once/aggregate.h"

struct aggregate {
    struct once_aggregate own;
    int slot;
};

struct group {
    struct once_step step; /* step.key has the packed key of the open group */
    struct once_slots keys;
    int64_t gap_ms; /* the gap that ends a session window; 0 without sessions */
    int time_slot;
    VECTOR(struct aggregate) aggregates;
    /* These work on a table of the arguments that the open group's aggregates with DISTINCT have seen. */
    sqlite3_stmt *add_seen, *clear_seen;

    bool is_open, is_finished;
    int64_t first_time, last_time, sequence;
};

/* For an aggregate with DISTINCT: returns true if the open group hasn't had the current arguments before. All
 * aggregates share one table, so each entry begins with the aggregate's slot. */
static bool is_first_occurrence(struct group *g, const struct aggregate *a)
{
    struct once_query *q = g->step.query;
    struct once_database *d = once_database(q);

    if (!g->add_seen) {
        int t = q->n_tables++;

        once_execute(d, "CREATE TABLE t%d(key PRIMARY KEY) WITHOUT ROWID", t);
        g->add_seen = once_prepare(d, "INSERT OR IGNORE INTO t%d VALUES (?)", t);
        g->clear_seen = once_prepare(d, "DELETE FROM t%d", t);
    }
    q->packed.len = 0;
    bytes_add(&q->packed, &a->slot, sizeof(a->slot));
    for (int i = 0; i < a->own.call.arguments.n && once_check_size(q, q->packed.len); i++)
        sql_value_pack(&q->packed, &a->own.arguments[i]);
    once_bind(d, g->add_seen, 1, bytes_slice(&q->packed));
    once_fetch(d, g->add_seen);
    return !d->has_failed && sqlite3_changes(d->connection) > 0;
}

static void open_group(struct group *g, struct slice key, int64_t time)
{
    g->is_open = true;
    g->first_time = time;
    g->step.key.len = 0;
    bytes_add(&g->step.key, key.p, key.len);
    each (aggregate, g->aggregates)
        once_aggregate_clear(&aggregate->own);
    if (g->clear_seen)
        once_fetch(&g->step.query->database, g->clear_seen);
}

/* Adds the current row to each aggregate of the open group. Fails the query if the aggregates together grow
 * too large. */
static void add_row(struct group *g, int64_t time)
{
    struct once_query *q = g->step.query;
    size_t bytes = 0;

    g->last_time = time;
    g->sequence++;
    for (int i = 0; i < g->aggregates.n && !q->database.has_failed; i++) {
        struct aggregate *a = &g->aggregates.v[i];

        for (int k = 0; k < a->own.call.arguments.n; k++)
            once_evaluate(q, &a->own.call.arguments.v[k], &g->step.values, &a->own.arguments[k]);
        if (!a->own.call.is_distinct || is_first_occurrence(g, a))
            once_aggregate_add(&a->own, g->sequence);
        bytes += once_aggregate_size(&a->own);
        once_check_size(q, bytes);
        if (q->context.scratch.used > 0)
            arena_reset(&q->context.scratch);
    }
}

/* Puts the open group's aggregates and session bounds into the row, and returns the group's packed key. The
 * caller unpacks that key later, because the key's slots still hold the next group's first row. */
static struct slice close_group(struct group *g)
{
    struct once_step *s = &g->step;
    struct once_query *q = s->query;

    each (aggregate, g->aggregates)
        q->row[aggregate->slot] = once_aggregate_result(&aggregate->own);
    arena_take(&s->values, &q->context.scratch);
    if (g->gap_ms > 0) {
        q->row[s->slots.v[g->keys.n]] = SQL_INTEGER_VALUE(SQL_BIGINT, g->first_time);
        q->row[s->slots.v[g->keys.n + 1]] = SQL_INTEGER_VALUE(SQL_BIGINT, g->last_time);
    }
    g->is_open = false;
    return arena_copy(&s->values, bytes_slice(&s->key));
}

static void start_group(struct once_step *s)
{
    struct group *g = (struct group *)s;

    g->is_open = g->is_finished = false;
    /* Without keys there is exactly one group, even for an empty input: COUNT(*) then gives 0. */
    if (g->keys.n == 0 && g->gap_ms == 0)
        open_group(g, SLICE(""), 0);
    once_start(s->left.step);
}

/* Reads rows until a group is complete, and returns that group's row. A group is known to be complete only
 * when the first row of the next group arrives, or the input ends. */
static bool next_group(struct once_step *s)
{
    struct group *g = (struct group *)s;

    while (!g->is_finished && once_next(s->left.step)) {
        struct slice key = once_pack_slots(s->query, &g->keys);
        int64_t time = g->gap_ms > 0 ? s->query->row[g->time_slot].integer : 0;
        bool closes =
            g->is_open && (!slice_eq(key, bytes_slice(&s->key)) || (__int128)time - g->last_time > g->gap_ms);
        struct slice closed = closes ? close_group(g) : SLICE_NULL;

        if (!g->is_open)
            open_group(g, key, time);
        add_row(g, time);
        if (closes)
            return once_unpack_slots(s, &g->keys, closed);
        arena_reset(&s->values);
    }
    g->is_finished = true;
    return g->is_open && once_goes_on(s->query) && once_unpack_slots(s, &g->keys, close_group(g));
}

static void stop_group(struct once_step *s)
{
    struct group *g = (struct group *)s;

    each (aggregate, g->aggregates)
        once_aggregate_drop(&aggregate->own);
}

struct once_step *once_group_new(struct once_step *input, const struct once_terms *keys, int64_t gap_ms,
                                 struct once_slots times)
{
    static const struct once_kind kind = {"aggregate",          sizeof(struct group), .hides_inputs = true,
                                          .start = start_group, .next = next_group,   .stop = stop_group};
    /* Sessions need each row's time in a slot. A window of 1 ms provides that, as its start. */
    static const struct sql_window instant = {.size_ms = 1, .advance_ms = 1};
    struct once_query *q = input->query;
    struct group *g = once_step_new(q, &kind, input);

    if (keys->n == 0 && gap_ms == 0)
        return &g->step;

    struct once_step *unsorted = input;
    if (gap_ms > 0)
        unsorted = once_windows_new(input, &instant, times);

    struct once_step *sort = once_sort_new(unsorted, SQL_UNSET);
    g->step.left.step = sort;
    for (int i = 0; i < keys->n; i++) {
        once_add_term(sort, &sort->left.keys, &keys->v[i]);
        if (keys->v[i].slot >= 0)
            *vector_add(q->arena, &sort->slots) = keys->v[i].slot;
        else
            once_slot_new(q, sort, once_term_type(&keys->v[i]));
        *vector_add(q->arena, &g->keys) = *vector_add(q->arena, &g->step.slots) = sort->slots.v[i];
    }
    if (gap_ms > 0) {
        struct once_term time = once_slot_term(q, sort->left.step->slots.v[0]);

        g->gap_ms = gap_ms;
        g->time_slot = *vector_add(q->arena, &sort->slots) = time.slot;
        once_add_term(sort, &sort->left.keys, &time);
        for (int i = 0; i < 2; i++) /* the session's start and end */
            once_slot_new(q, &g->step, sql_type_of(SQL_BIGINT));
    }
    once_need_slots(q, sort->slots);
    return &g->step;
}

int once_group_add(struct once_step *s, const struct once_call *call)
{
    struct once_query *q = s->query;
    struct aggregate *a = vector_add(q->arena, &((struct group *)s)->aggregates);

    once_aggregate_init(&a->own, q, call);
    a->slot = once_slot_new(q, s, call->bound->type);
    each (argument, call->arguments)
        once_add_term(s, &s->terms, argument);
    return a->slot;
}
