/* Copies, measures and compares values. */
#include "sql/types/value.h"
#include "sql/types/decimal.h"
#include <math.h>
#include <stdlib.h>

#define COMPARE(x, y) (((x) > (y)) - ((x) < (y)))

struct sql_value sql_value_copy(struct arena *a, const struct sql_value *value)
{
    if (value->kind == SQL_STRING || value->kind == SQL_BYTES)
        return SQL_BYTES_VALUE(value->kind, value->bytes.len ? arena_copy(a, value->bytes) : SLICE(""));
    if (value->kind < SQL_ARRAY)
        return *value;

    struct sql_value *items = arena_array(a, struct sql_value, value->items.n);

    for (int i = 0; i < value->items.n; i++)
        items[i] = sql_value_copy(a, &value->items.v[i]);
    return SQL_ITEMS_VALUE(value->kind, items, value->items.n);
}

/* Returns `size` plus the value's size. With a `type`, it also counts what only the text has: the names of
 * fields, and the zeros of decimals. */
static size_t add_size(size_t size, const struct sql_value *value, const struct sql_type *type)
{
    if (value->kind == SQL_STRING || value->kind == SQL_BYTES)
        return size + value->bytes.len;
    if (value->kind < SQL_ARRAY)
        return size + (type ? (size_t)type->scale : 0);
    for (int i = 0; i < value->items.n && size <= SQL_VALUE_BYTES_MAX; i++) {
        if (type && type->kind == SQL_STRUCT)
            size += strlen(type->fields.v[i].name);
        size = add_size(size + sizeof(*value), &value->items.v[i], type ? sql_type_of_item(type, i) : NULL);
    }
    return size;
}

size_t sql_value_size(const struct sql_value *value)
{
    return add_size(0, value, NULL);
}

size_t sql_value_text_size(const struct sql_value *value, const struct sql_type *type)
{
    return add_size(0, value, type);
}

/* Compares the packed forms, in which the entries are sorted, so that their order doesn't matter. */
static int compare_maps(const struct sql_value *x, const struct sql_value *y)
{
    struct heap *heap = heap_new(false);
    struct bytes both;

    bytes_init(&both, heap);
    sql_value_pack(&both, x);

    const size_t len = both.len;

    sql_value_pack(&both, y);

    const int order = slice_cmp(slice_of(both.p, len), slice_of(both.p + len, both.len - len));

    bytes_drop(&both);
    heap_drop(heap);
    return order;
}

int sql_value_compare(const struct sql_value *x, const struct sql_value *y)
{
    if (x->kind == SQL_NULL || y->kind == SQL_NULL)
        return COMPARE(x->kind, y->kind);
    switch (max(x->kind, y->kind)) {
    case SQL_DECIMAL:
        return sql_decimal_compare(x, y);
    case SQL_DOUBLE:
        if (isunordered(x->real, y->real)) /* NaN comes last, and equals itself. */
            return !isnan(y->real) - !isnan(x->real);
        return COMPARE(x->real, y->real);
    case SQL_STRING:
    case SQL_BYTES:
        return slice_cmp(x->bytes, y->bytes);
    case SQL_MAP:
        return compare_maps(x, y);
    case SQL_ARRAY:
    case SQL_STRUCT:
        for (int i = 0; i < x->items.n && i < y->items.n; i++) {
            const int order = sql_value_compare(&x->items.v[i], &y->items.v[i]);

            if (order)
                return order;
        }
        return COMPARE(x->items.n, y->items.n);
    default:
        return COMPARE(x->integer, y->integer);
    }
}

static int compare_keys_and_places(const void *left, const void *right)
{
    const struct sql_value *const *x = left, *const *y = right;

    return sql_value_compare(*x, *y) ?: COMPARE(*x, *y);
}

struct sql_value sql_value_map(struct heap *heap, struct sql_value *items, int n)
{
    const enum sql_kind removed = SQL_KINDS;
    const size_t n_entries = (size_t)n / 2;
    int n_kept = 0;

    if (n_entries < 2)
        return SQL_ITEMS_VALUE(SQL_MAP, items, n);

    struct sql_value **entries = heap_array(heap, struct sql_value *, n_entries);

    for (size_t i = 0; i < n_entries; i++)
        entries[i] = &items[2 * i];
    qsort(entries, n_entries, sizeof(*entries), compare_keys_and_places);
    /* Equal keys are now adjacent, in their original order. Going backwards hands the last value on to the
     * first key. */
    for (size_t i = n_entries - 1; i > 0; i--) {
        if (sql_value_compare(entries[i - 1], entries[i]) == 0) {
            entries[i - 1][1] = entries[i][1];
            entries[i][0].kind = entries[i][1].kind = removed;
        }
    }
    heap_free(heap, entries);
    for (int i = 0; i < n; i++)
        if (items[i].kind != removed)
            items[n_kept++] = items[i];
    return SQL_ITEMS_VALUE(SQL_MAP, items, n_kept);
}
