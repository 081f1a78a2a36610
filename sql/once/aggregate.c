#include "sql/once/aggregate.h"
#include "base/check.h"
#include <stdlib.h>

enum { VALUES_BYTES_MAX = 1 << 20 };

static bool is_percentile(const struct once_aggregate *a)
{
    return a->call.bound && a->call.bound->function->is_percentile;
}

/* ---- percentiles ---- */

static void forget_values(struct once_aggregate *a)
{
    arena_reset(&a->arena);
    a->values.v = NULL;
    a->values.n = a->values.capacity = 0;
}

static void insert_value(struct once_aggregate *a, struct slice packed)
{
    once_bind(&a->query->database, a->insert, 1, packed);
    once_fetch(&a->query->database, a->insert);
}

/* Moves a percentile's values from memory into a table, where all further values go too. The table is created
 * once, and emptied for each group that needs it. */
static void move_to_table(struct once_aggregate *a)
{
    struct once_database *d = once_database(a->query);

    if (!a->insert) {
        const int t = a->query->n_tables++;

        once_execute(d, "CREATE TABLE t%d(packed)", t);
        a->insert = once_prepare(d, "INSERT INTO t%d VALUES (?)", t);
        a->clear = once_prepare(d, "DELETE FROM t%d", t);
        a->sorted = once_prepare(d, "SELECT packed FROM t%d ORDER BY packed", t);
    }
    once_fetch(d, a->clear);
    each_value (value, a->values)
        insert_value(a, value);
    forget_values(a);
    a->is_in_table = true;
}

/* Keeps the current row's argument for a percentile, which ignores NULL. */
static void add_value(struct once_aggregate *a)
{
    if (a->arguments[0].kind == SQL_NULL)
        return;
    a->count++;
    a->has_result = false;
    a->state.len = 0;
    sql_value_pack(&a->state, &a->arguments[0]);
    if (!a->is_in_table && a->arena.used + a->state.len > VALUES_BYTES_MAX)
        move_to_table(a);
    if (a->is_in_table) {
        insert_value(a, bytes_slice(&a->state));
    } else {
        const struct slice copy = arena_copy(&a->arena, bytes_slice(&a->state));

        *vector_add(&a->arena, &a->values) = copy;
    }
}

static int compare_packed(const void *x, const void *y)
{
    return slice_cmp(*(const struct slice *)x, *(const struct slice *)y);
}

static struct sql_value unpack_value(struct once_aggregate *a, struct slice packed)
{
    struct arena *scratch = &a->query->context.scratch;
    struct sql_value value;

    packed = arena_copy(scratch, packed);
    once_unpack(a->query, scratch, &packed, a->call.bound->type, &value);
    return value;
}

/* Puts into `out` the `n` values that begin at position `index` in the sorted order of all values. */
static void fetch_sorted(struct once_aggregate *a, int64_t index, int n, struct sql_value *out)
{
    ASSERT(index >= 0 && index + n <= a->count);
    if (a->is_in_table) {
        for (int64_t i = 0; i < index + n && once_fetch(&a->query->database, a->sorted); i++)
            if (i >= index)
                out[i - index] = unpack_value(a, once_column(a->sorted, 0));
        sqlite3_reset(a->sorted);
        return;
    }
    ASSERT(a->values.n == a->count);
    qsort(a->values.v, (size_t)a->values.n, sizeof(*a->values.v), compare_packed);
    for (int i = 0; i < n; i++)
        out[i] = unpack_value(a, a->values.v[index + i]);
}

/* Returns the percentile of the values that were added. A rank between two values gives their weighted mean,
 * as the median of 10 and 20 is 15. */
static struct sql_value find_percentile(struct once_aggregate *a)
{
    struct sql_value found[2] = {0};

    if (a->count == 0)
        return SQL_NULL_VALUE;
    if (a->has_result)
        return unpack_value(a, bytes_slice(&a->state));
    const struct sql_rank rank = sql_percentile_rank(a->call.bound, a->count);

    fetch_sorted(a, rank.index, rank.weight > 0 ? 2 : 1, found);
    /* Each value is weighted on its own, because the difference of the two might overflow. */
    if (rank.weight > 0 && found[0].real != found[1].real)
        found[0].real = found[0].real * (1 - rank.weight) + found[1].real * rank.weight;
    a->state.len = 0;
    sql_value_pack(&a->state, &found[0]);
    a->has_result = true;
    return found[0];
}

/* ---- all aggregates ---- */

void once_aggregate_init(struct once_aggregate *a, struct once_query *q, const struct once_call *call)
{
    *a = (struct once_aggregate){.query = q, .call = *call};
    a->arguments = arena_array(q->arena, *a->arguments, call->arguments.n);
    bytes_init(&a->state, q->o->heap);
    arena_init(&a->arena, q->o->heap, SIZE_MAX);
    q->standard.has_aggregates = true;
}

void once_aggregate_drop(struct once_aggregate *a)
{
    once_aggregate_clear(a);
    bytes_drop(&a->state);
    arena_drop(&a->arena);
}

void once_aggregate_clear(struct once_aggregate *a)
{
    if (a->count > 0)
        forget_values(a);
    a->state.len = a->count = 0;
    a->is_in_table = a->has_result = false;
}

void once_aggregate_add(struct once_aggregate *a, int64_t sequence)
{
    struct sql_error e;

    if (is_percentile(a))
        add_value(a);
    else if (!sql_aggregate_add(a->call.bound, &a->state, a->arguments, sequence, &e))
        once_fail(a->query, a->call.place, e.message);
}

void once_aggregate_retract(struct once_aggregate *a)
{
    struct sql_error e;

    ASSERT(a->call.bound->can_retract);
    if (!sql_aggregate_retract(a->call.bound, &a->state, a->arguments, &e))
        once_fail(a->query, a->call.place, e.message);
}

struct sql_value once_aggregate_result(struct once_aggregate *a)
{
    struct sql_value result;
    struct sql_error e;

    if (is_percentile(a))
        return find_percentile(a);
    if (!sql_aggregate_result(a->call.bound, bytes_slice(&a->state), &result, &e))
        once_fail(a->query, a->call.place, e.message);
    return result;
}
