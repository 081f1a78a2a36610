/* The functions on arrays and maps, and those that choose among their arguments. */
#include "sql/functions/builtin.h"
#include <stdlib.h>

static int count_items(const struct sql_value *collection)
{
    return collection->kind == SQL_NULL ? 0 : collection->items.n;
}

static void add_items(struct sql_computation *c, const struct sql_value *collection)
{
    for (int i = 0; i < count_items(collection); i++)
        sql_add_item(c, collection->items.v[i]);
}

/* Returns the position of x in the array, counted from 1, or 0 if the array lacks x. */
static int position_of(const struct sql_value *x, struct sql_value array)
{
    for (int i = 0; i < count_items(&array); i++)
        if (sql_value_compare(&array.items.v[i], x) == 0)
            return i + 1;
    return 0;
}

/* Compares for an ascending order if `direction` is 1, and a descending one if it is -1. NULL comes last in
 * both. */
static int compare_in_direction(const struct sql_value *x, const struct sql_value *y, int direction)
{
    if (x->kind == SQL_NULL || y->kind == SQL_NULL)
        return (x->kind == SQL_NULL) - (y->kind == SQL_NULL);
    return direction * sql_value_compare(x, y);
}

/* Returns the SQL_SMALLEST or SQL_LARGEST value that isn't NULL, or NULL if there is none. */
static struct sql_value find_extreme(const struct sql_value *values, int n, int which)
{
    struct sql_value best = SQL_NULL_VALUE;

    for (int i = 0; i < n; i++)
        if (compare_in_direction(&values[i], &best, -which) < 0)
            best = values[i];
    return best;
}

/* ---- choices ---- */

struct sql_value sql_scalar_coalesce(struct sql_computation *c)
{
    for (int i = 0; i < c->n; i++)
        if (c->v[i].kind != SQL_NULL)
            return c->v[i];
    return SQL_NULL_VALUE;
}

struct sql_value sql_scalar_nullif(struct sql_computation *c)
{
    return sql_value_compare(&c->v[0], &c->v[1]) == 0 ? SQL_NULL_VALUE : c->v[0];
}

struct sql_value sql_scalar_extreme(struct sql_computation *c)
{
    return find_extreme(c->v, c->n, c->variant);
}

struct sql_value sql_later_arguments(const struct sql_computation *c)
{
    return c->n == 2 && c->v[1].kind == SQL_ARRAY ? c->v[1] : SQL_ITEMS_VALUE(SQL_ARRAY, c->v + 1, c->n - 1);
}

struct sql_value sql_scalar_elt(struct sql_computation *c)
{
    const struct sql_value choices = sql_later_arguments(c);
    const int64_t n = c->v[0].integer;

    return n >= 1 && n <= choices.items.n ? choices.items.v[n - 1] : SQL_NULL_VALUE;
}

struct sql_value sql_scalar_field(struct sql_computation *c)
{
    return sql_give_exact(c, c->v[0].kind == SQL_NULL ? 0 : position_of(&c->v[0], sql_later_arguments(c)));
}

/* ---- arrays ---- */

/* A NULL counts as an empty array, unless both arguments are NULL. */
struct sql_value sql_scalar_array_concat(struct sql_computation *c)
{
    add_items(c, &c->v[0]);
    add_items(c, &c->v[1]);
    return c->v[0].kind == SQL_NULL ? c->v[1] : sql_give_items(c);
}

struct sql_value sql_scalar_array_contains(struct sql_computation *c)
{
    return sql_give_exact(c, position_of(&c->v[1], c->v[0]) > 0);
}

/* Returns bytes that are equal for equal values, as a key for a hash map. */
static struct slice key_of(struct sql_computation *c, const struct sql_value *value)
{
    sql_value_pack(c->text, value);
    return sql_finish_text(c);
}

struct sql_value sql_scalar_array_union(struct sql_computation *c)
{
    struct map seen;

    map_init(&seen, c->arena->heap, c->call->context->seed);
    for (const struct sql_value *array = c->v; array < c->v + c->n; array++)
        for (int i = 0; i < array->items.n; i++)
            if (!map_put(&seen, key_of(c, &array->items.v[i]), c))
                sql_add_item(c, array->items.v[i]);
    map_drop(&seen);
    return sql_give_items(c);
}

/* ARRAY_INTERSECT (SQL_KEEP) and ARRAY_EXCEPT: the first array's elements that the second has, or lacks. An
 * element that is taken leaves or joins the set `other`, so that it isn't taken twice. */
struct sql_value sql_scalar_array_select(struct sql_computation *c)
{
    struct map other;

    map_init(&other, c->arena->heap, c->call->context->seed);
    each (item, c->v[1].items)
        map_put(&other, key_of(c, item), c);
    each (item, c->v[0].items) {
        const struct slice key = key_of(c, item);
        bool is_taken;

        if (c->variant == SQL_KEEP)
            is_taken = map_remove(&other, key) != NULL;
        else
            is_taken = map_put(&other, key, c) == NULL;
        if (is_taken)
            sql_add_item(c, *item);
    }
    map_drop(&other);
    return sql_give_items(c);
}

struct sql_value sql_scalar_array_join(struct sql_computation *c)
{
    struct slice separator = SLICE(",");

    if (c->n > 1)
        separator = c->v[1].kind == SQL_NULL ? SLICE("") : c->v[1].bytes;
    sql_check_size(c, sql_value_text_size(c->v, c->call->arguments[0].type));
    for (int i = 0; i < c->v->items.n && !c->failed; i++) {
        if (i > 0)
            sql_add_bytes(c, separator);
        sql_value_print(c->text, &c->v->items.v[i], c->call->arguments[0].type->element);
    }
    return sql_give_text(c);
}

struct sql_value sql_scalar_array_length(struct sql_computation *c)
{
    return sql_give_exact(c, c->v->items.n);
}

struct sql_value sql_scalar_array_extreme(struct sql_computation *c)
{
    return find_extreme(c->v->items.v, c->v->items.n, c->variant);
}

struct sql_value sql_scalar_array_remove(struct sql_computation *c)
{
    each (item, c->v->items)
        if (sql_value_compare(item, &c->v[1]) != 0)
            sql_add_item(c, *item);
    return sql_give_items(c);
}

static int compare_ascending(const void *x, const void *y)
{
    return compare_in_direction(x, y, 1);
}

static int compare_descending(const void *x, const void *y)
{
    return compare_in_direction(x, y, -1);
}

static void sort_items(struct sql_computation *c, int direction)
{
    /* Sorting costs about n * log2(n) comparisons. */
    for (int n = c->items.n; n > 1; n /= 2)
        c->cache->work += (size_t)c->items.n * SQL_STEP_WORK;
    if (c->items.n > 1)
        qsort(c->items.v, (size_t)c->items.n, sizeof(*c->items.v),
              direction > 0 ? compare_ascending : compare_descending);
}

struct sql_value sql_scalar_array_sort(struct sql_computation *c)
{
    const int order = c->n == 2 ? sql_word_index(c->v[1].bytes, "asc desc ascending descending") : 0;

    if (order < 0)
        return sql_give_error(c, "the order must be 'ASC' or 'DESC'");
    add_items(c, c->v);
    sort_items(c, order % 2 ? -1 : 1);
    return sql_give_items(c);
}

struct sql_value sql_scalar_slice(struct sql_computation *c)
{
    const int64_t first = c->v[1].kind == SQL_NULL ? 1 : c->v[1].integer;
    const int64_t last = c->v[2].kind == SQL_NULL ? c->v->items.n : c->v[2].integer;
    const int64_t n = last - first + 1;

    if (first < 1 || last > c->v->items.n || n < 0)
        return SQL_NULL_VALUE;
    return SQL_ITEMS_VALUE(SQL_ARRAY, n ? &c->v->items.v[first - 1] : NULL, (int)n);
}

struct sql_value sql_scalar_generate_series(struct sql_computation *c)
{
    const __int128 first = c->v[0].integer;
    const __int128 distance = c->v[1].integer - first;
    const int default_step = distance < 0 ? -1 : 1;
    const __int128 step = c->n == 3 ? c->v[2].integer : default_step;

    if (step == 0 || distance * step < 0)
        return sql_give_error(c, "the step doesn't lead from the first number to the last");
    if (distance / step >= SQL_ITEMS_MAX)
        return sql_give_error(c, "an array has at most %d elements", SQL_ITEMS_MAX);
    for (int i = 0, steps = (int)(distance / step); i <= steps; i++)
        sql_add_item(c, SQL_INTEGER_VALUE(c->v[0].kind, (int64_t)(first + i * step)));
    return sql_give_items(c);
}

/* CUBE_EXPLODE: all arrays in which each element is either kept or NULL. The loop counts in binary: each
 * element that isn't NULL is a digit, and the last one changes fastest. It ends when the number has a digit
 * too many. */
struct sql_value sql_scalar_cube(struct sql_computation *c)
{
    const int n = c->v->items.n;

    for (unsigned number = 0; !c->failed; number++) {
        struct sql_value *row = arena_array(c->arena, struct sql_value, n);
        unsigned digits = number;

        for (int i = n - 1; i >= 0; i--) {
            row[i] = digits & 1 ? c->v->items.v[i] : SQL_NULL_VALUE;
            digits >>= c->v->items.v[i].kind != SQL_NULL;
        }
        if (digits)
            break;
        sql_add_item(c, SQL_ITEMS_VALUE(SQL_ARRAY, row, n));
    }
    return sql_give_items(c);
}

/* ---- maps ---- */

struct sql_value sql_scalar_as_map(struct sql_computation *c)
{
    for (int i = 0; i < c->v[0].items.n; i++) {
        sql_add_item(c, c->v[0].items.v[i]);
        sql_add_item(c, i < c->v[1].items.n ? c->v[1].items.v[i] : SQL_NULL_VALUE);
    }
    return sql_give_map(c);
}

bool sql_prepare_entries(struct sql_call *call, struct sql_error *e)
{
    struct arena *a = call->context->arena;
    struct sql_fields fields = {0};

    *vector_add(a, &fields) = (struct sql_field){.name = "K", .type = call->arguments[0].type->key};
    *vector_add(a, &fields) = (struct sql_field){.name = "V", .type = call->arguments[0].type->element};
    call->type = sql_type_array(a, sql_type_struct(a, fields));
    return true;
}

struct sql_value sql_scalar_entries(struct sql_computation *c)
{
    for (int i = 0; i < c->v->items.n; i += 2)
        sql_add_item(c, SQL_ITEMS_VALUE(SQL_STRUCT, &c->v->items.v[i], 2));
    if (c->v[1].integer)
        sort_items(c, 1);
    return sql_give_items(c);
}

/* MAP_KEYS, or with SQL_RIGHT, MAP_VALUES. */
struct sql_value sql_scalar_map_side(struct sql_computation *c)
{
    for (int i = c->variant == SQL_RIGHT; i < c->v->items.n; i += 2)
        sql_add_item(c, c->v->items.v[i]);
    return sql_give_items(c);
}

/* Appends the entries of both maps, as for arrays. For a key that both have, the second map's value
 * counts. */
struct sql_value sql_scalar_map_union(struct sql_computation *c)
{
    return sql_scalar_array_concat(c).kind == SQL_NULL ? SQL_NULL_VALUE : sql_give_map(c);
}
