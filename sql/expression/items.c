/* The columns of a SELECT. An item without an alias gets the name that ksqlDB gives it:
 *   a column     its own. In a join it gets its source as a prefix, if it comes from a star or another source has that name too
 *   x->field     the first free one of FIELD, FIELD_1, FIELD_2…
 *   all else     the first free one of KSQL_COL_0, KSQL_COL_1… */
#include "base/containers/map.h"
#include "sql/expression/compiled.h"
#include <ctype.h>
#include <strings.h>

struct expansion {
    const struct sql_scope *scope;
    struct arena *arena;
    struct sql_error *e;
    struct sql_items items;
    struct map taken;   /* the names of the sources' columns, and the generated ones */
    struct map numbers; /* for each stem, the next number to try */
};

static bool add_item(struct expansion *x, const struct sql_node *value, const char *name, bool keeps_case)
{
    if (x->items.n >= SQL_ITEMS_MAX)
        return sql_fail_at(x->e, value->place, "a query can have at most %d columns", SQL_ITEMS_MAX);
    *vector_add(x->arena, &x->items) = (struct sql_item){
        .value = value, .alias = {.text = name, .place = value->place}, .keeps_case = keeps_case};
    return true;
}

/* A name from sample records equals any spelling of that name. */
static bool have_same_name(const struct sql_field *x, const struct sql_field *y)
{
    if (x->keeps_case || y->keeps_case)
        return strcasecmp(x->name, y->name) == 0;
    return strcmp(x->name, y->name) == 0;
}

/* Adds an item for a column. In a join, the item's name may get the column's source as a prefix. */
static bool add_column(struct expansion *x, const struct sql_node *value,
                       const struct sql_scope_column *column, bool is_from_star)
{
    const struct sql_field *field = &column->field;
    bool needs_prefix = false;

    for (int i = 0; column->qualifier && !needs_prefix && i < x->scope->columns.n; i++) {
        const struct sql_scope_column *other = &x->scope->columns.v[i];
        const bool is_of_other_source = other->qualifier && strcmp(other->qualifier, column->qualifier) != 0;

        needs_prefix = is_of_other_source && (is_from_star || have_same_name(&other->field, field));
    }
    return add_item(x, value,
                    needs_prefix ? arena_printf(x->arena, "%s_%s", column->qualifier, field->name)
                                 : field->name,
                    field->keeps_case);
}

/* Makes the node of a column or field that a star stands for. */
static struct sql_node *replace_star(struct expansion *x, const struct sql_node *star,
                                     enum sql_node_kind kind, const char *name)
{
    struct sql_node *node = arena_alloc(x->arena, sizeof(*node));

    *node = *star;
    node->kind = kind;
    node->name = (struct sql_name){.text = name, .place = star->place};
    return node;
}

/* Expands * or source.* into the columns that aren't hidden. */
static bool expand_columns(struct expansion *x, const struct sql_node *star)
{
    bool has_source = false;

    each (column, x->scope->columns) {
        if (!sql_qualifier_fits(star->qualifier, column))
            continue;
        has_source = true;
        if (column->is_hidden)
            continue;
        if (column->demand)
            column->demand->is_in_star = true;

        struct sql_node *node = replace_star(x, star, SQL_NODE_COLUMN, column->field.name);

        node->qualifier = (struct sql_name){.text = column->qualifier, .place = star->place};
        if (!add_column(x, node, column, true))
            return false;
    }
    if (!has_source && star->qualifier.text)
        return sql_fail_at(x->e, star->place,
                           "FROM has no source or alias %s; for the fields of a STRUCT, write x->*",
                           star->qualifier.text);
    return has_source || sql_fail_at(x->e, star->place, "SELECT * needs FROM");
}

/* Expands x->* into the fields of the STRUCT. x is compiled only for its type, so in a scope without the
 * `supply` hook. */
static bool expand_fields(struct expansion *x, const struct sql_node *star)
{
    struct sql_scope plain = {.context = x->scope->context, .outer = x->scope};
    const struct sql_expression *whole = sql_compile(&plain, star->operands.v[0], x->e);

    if (!whole)
        return false;
    if (whole->type->fields.n == 0)
        return sql_fail_at(x->e, whole->place, "->* needs a STRUCT with fields, but this is %s",
                           sql_type_text(x->arena, whole->type));
    each (field, whole->type->fields)
        if (!add_item(x, replace_star(x, star, SQL_NODE_FIELD, field->name), field->name, field->keeps_case))
            return false;
    return true;
}

/* Returns the first free name of stem_0, stem_1 and so on, and takes it. Without `shows_zero`, the first is
 * the plain stem. */
static const char *generate_name(struct expansion *x, const char *stem, bool shows_zero)
{
    int *number = map_get(&x->numbers, SLICE(stem)) ?: arena_alloc(x->arena, sizeof(*number));
    const char *name;

    map_put(&x->numbers, SLICE(stem), number);
    do {
        name = *number || shows_zero ? arena_printf(x->arena, "%s_%d", stem, *number) : stem;
        ++*number;
    } while (map_put(&x->taken, SLICE(name), x));
    return name;
}

/* Returns LINE for LINE_2. ksqlDB takes such an ending for a number that it has generated, and drops it. */
static const char *without_number(struct arena *a, const char *name)
{
    const char *end = strrchr(name, '_');

    if (!end || end == name || !isdigit((uint8_t)end[1]) || end[1 + strspn(end + 1, "0123456789")])
        return name;
    return arena_str(a, slice_of(name, (size_t)(end - name)));
}

static bool expand_item(struct expansion *x, const struct sql_item *item)
{
    const struct sql_node *value = item->value;

    if (value->kind == SQL_NODE_STAR && value->operands.n > 0)
        return expand_fields(x, value);
    if (value->kind == SQL_NODE_STAR)
        return expand_columns(x, value);
    if (item->alias.text) {
        if (!add_item(x, value, item->alias.text, item->keeps_case))
            return false;
        x->items.v[x->items.n - 1].alias = item->alias;
        return true;
    }
    if (value->kind == SQL_NODE_COLUMN) {
        const struct sql_scope_column *column = sql_scope_find(x->scope, value, x->e);

        return column && add_column(x, value, column, false);
    }
    if (value->kind != SQL_NODE_FIELD)
        return add_item(x, value, generate_name(x, "KSQL_COL", true), false);

    const struct sql_field field = sql_resolve_path(x->scope, value);
    const char *stem = field.keeps_case ? field.name : without_number(x->arena, value->name.text);

    return add_item(x, value, generate_name(x, stem, false), field.keeps_case);
}

bool sql_expand_items(const struct sql_scope *scope, const struct sql_items *items, struct sql_items *out,
                      struct sql_error *e)
{
    struct expansion x = {.scope = scope, .arena = scope->context->arena, .e = e};
    bool ok = true;

    map_init(&x.taken, scope->context->heap, scope->context->seed);
    map_init(&x.numbers, scope->context->heap, scope->context->seed);
    each (column, scope->columns)
        map_put(&x.taken, SLICE(column->field.name), &x);
    for (int i = 0; ok && i < items->n; i++)
        ok = expand_item(&x, &items->v[i]);
    map_drop(&x.taken);
    map_drop(&x.numbers);
    *out = x.items;
    return ok;
}
