/* Finds the columns and fields that names mean. */
#include "base/text/text.h"
#include "sql/expression/compiled.h"
#include "sql/syntax/parse.h"
#include <ctype.h>
#include <strings.h>

enum { SUGGESTED_LEN_MAX = 64, LISTED_MAX = 12 };

static struct slice to_upper(uint8_t to[SUGGESTED_LEN_MAX], const char *name)
{
    size_t len = 0;

    for (; len < SUGGESTED_LEN_MAX && name[len]; len++)
        to[len] = (uint8_t)toupper((uint8_t)name[len]);
    return slice_of(to, len);
}

void sql_suggest(struct sql_suggestion *s, const char *candidate)
{
    uint8_t buffers[2][SUGGESTED_LEN_MAX];
    const struct slice name = to_upper(buffers[0], s->name);
    const int distance = slice_edit_distance(name, to_upper(buffers[1], candidate));

    /* A suggestion may differ in about a third of the name's letters. */
    if (s->best ? distance < s->distance : distance <= ((int)name.len + 1) / 3) {
        s->best = candidate;
        s->distance = distance;
    }
}

static const char *as_written(struct sql_name name)
{
    return name.written ?: name.text;
}

/* Fails for an unknown column or field. The message suggests a similar one of `fields`, or else lists
 * them. */
static bool fail_unknown(struct arena *a, const char *what, struct sql_name name,
                         const struct sql_fields *fields, struct sql_error *e)
{
    struct sql_suggestion s = {.name = name.text};

    each (field, *fields)
        sql_suggest(&s, field->name);
    sql_fail_at(e, name.place, "there is no %s %s", what, as_written(name));
    if (s.best)
        return sql_fail_at(e, name.place, "%s; did you mean %s?", e->message, sql_quote_name(a, s.best));
    for (int i = 0; i < fields->n && i <= LISTED_MAX; i++)
        sql_fail_at(e, name.place, "%s%s%s", e->message, i ? ", " : "; there are ",
                    i < LISTED_MAX ? fields->v[i].name : "…");
    if (name.place.len && name.place.p[0] == '"')
        sql_fail_at(e, name.place, "%s. A string needs single quotes", e->message);
    return false;
}

/* ---- columns ---- */

bool sql_qualifier_fits(struct sql_name qualifier, const struct sql_scope_column *column)
{
    if (!qualifier.text)
        return true;
    if (!column->qualifier)
        return false;
    if (qualifier.written) /* It has no quotes. */
        return strcasecmp(qualifier.text, column->qualifier) == 0;
    return strcmp(qualifier.text, column->qualifier) == 0;
}

/* Returns how well the node's name fits the column: 0 for not at all, and more for better. Among equal fits,
 * a column of the query itself wins over those of its sources, and then a pseudo column over a sampled
 * field. */
static int rank_column(const struct sql_node *node, const struct sql_scope_column *column)
{
    const int fit =
        sql_qualifier_fits(node->qualifier, column) ? sql_name_fit(node->name, &column->field) : SQL_FIT_NONE;
    const bool is_pseudo = !column->field.keeps_case && (column->is_hidden || column->is_time);

    return fit == SQL_FIT_NONE ? 0 : 4 * fit + 2 * !column->qualifier + is_pseudo;
}

/* Returns the column that fits best, in the innermost scope where any fits, or NULL. Sets *rival if another
 * column fits equally well, which makes the name ambiguous. */
static const struct sql_scope_column *look_up(const struct sql_scope *scope, const struct sql_node *node,
                                              const struct sql_scope_column **rival)
{
    const struct sql_scope_column *best = NULL;

    *rival = NULL;
    for (int best_rank = 0; scope && !best; scope = scope->outer) {
        each (column, scope->columns) {
            const int rank = rank_column(node, column);

            if (rank > best_rank) {
                best_rank = rank;
                best = column;
                *rival = NULL;
            } else if (best && rank == best_rank && column->slot != best->slot) {
                *rival = column;
            }
        }
    }
    return best;
}

/* Returns the column that the node names, or NULL if there is none, or the name is ambiguous. */
static const struct sql_scope_column *find_column(const struct sql_scope *scope, const struct sql_node *node)
{
    const struct sql_scope_column *rival;
    const struct sql_scope_column *column = look_up(scope, node, &rival);

    return rival ? NULL : column;
}

static bool fail_unknown_column(const struct sql_scope *scope, const struct sql_node *node,
                                struct sql_error *e)
{
    const char *qualifier = as_written(node->qualifier);
    const char *empty_topic = NULL;
    struct arena *a = scope->context->arena;
    struct sql_fields fields = {0};

    for (const struct sql_scope *s = scope; s; s = s->outer)
        each (column, s->columns)
            if (sql_qualifier_fits(node->qualifier, column)) {
                *vector_add(scope->context->heap, &fields) = column->field;
                empty_topic = empty_topic ?: column->empty_topic;
            }
    if (empty_topic)
        sql_fail_at(e, node->name.place,
                    "there is no column %s; the topic %s has no records from which to infer columns. Write a "
                    "record first, or declare the columns with CREATE STREAM",
                    as_written(node->name), empty_topic);
    else if (fields.n || !qualifier)
        fail_unknown(a, "column", node->name, &fields, e);
    else if (find_column(scope, &(struct sql_node){.name = node->qualifier}))
        sql_fail_at(e, node->place, "%s is a column; for a field in it, write %s->%s", qualifier, qualifier,
                    as_written(node->name));
    else
        sql_fail_at(e, node->qualifier.place, "FROM has no source or alias %s", qualifier);
    vector_drop(scope->context->heap, &fields);
    return false;
}

static const char *full_name(struct arena *a, const struct sql_scope_column *column)
{
    const char *name = sql_quote_name(a, column->field.name);

    return column->qualifier ? arena_printf(a, "%s.%s", sql_quote_name(a, column->qualifier), name) : name;
}

const struct sql_scope_column *sql_scope_find(const struct sql_scope *scope, const struct sql_node *column,
                                              struct sql_error *e)
{
    const struct sql_scope_column *rival;
    const struct sql_scope_column *found = look_up(scope, column, &rival);
    struct arena *a = scope->context->arena;

    if (!found)
        fail_unknown_column(scope, column, e);
    else if (rival)
        sql_fail_at(e, column->place, "%s is ambiguous: it may be %s or %s", as_written(column->name),
                    full_name(a, found), full_name(a, rival));
    return rival ? NULL : found;
}

bool sql_node_is_time(const struct sql_scope *scope, const struct sql_node *node)
{
    const struct sql_node *const *operands = node->operands.v;
    const struct sql_scope_column *column;

    switch (node->kind) {
    case SQL_NODE_COLUMN:
        column = find_column(scope, node);
        return column && column->is_time;
    case SQL_NODE_ADD:
    case SQL_NODE_SUBTRACT:
        return sql_node_is_time(scope, operands[0]) && !sql_node_is_time(scope, operands[1]);
    case SQL_NODE_CALL:
        return (strcmp(node->name.text, "MIN") == 0 || strcmp(node->name.text, "MAX") == 0) &&
               node->operands.n == 1 && sql_node_is_time(scope, operands[0]);
    default:
        return false;
    }
}

/* ---- fields ---- */

enum { MISSING = -1, AMBIGUOUS = -2 };

/* Returns the index of the field with exactly this name, or else of the only field that fits in another
 * case. */
static int look_up_field(const struct sql_fields *fields, struct sql_name name)
{
    int found = MISSING;

    for (int i = 0; i < fields->n; i++) {
        const enum sql_fit fit = sql_name_fit(name, &fields->v[i]);

        if (fit == SQL_FIT_EXACT)
            return i;
        if (fit != SQL_FIT_NONE)
            found = found == MISSING ? i : AMBIGUOUS;
    }
    return found;
}

int sql_find_field(struct arena *a, const struct sql_type *type, const struct sql_node *node,
                   struct sql_error *e)
{
    static const char *const advice[SQL_KINDS] = {
        [SQL_STRING] = "; for JSON in it, use EXTRACTJSONFIELD(x, '$.name')",
        [SQL_ARRAY] = "; its first element is x[1]",
        [SQL_MAP] = "; write x['key']",
    };
    const int found = look_up_field(&type->fields, node->name);

    if (type->kind != SQL_STRUCT)
        sql_fail_at(e, node->operands.v[0]->place, "-> needs a STRUCT, but this is %s%s",
                    sql_kind_name(type->kind), advice[type->kind] ?: "");
    else if (found == AMBIGUOUS)
        sql_fail_at(e, node->name.place, "%s is ambiguous: write it in the case of the field that you mean",
                    as_written(node->name));
    else if (found == MISSING)
        fail_unknown(a, "field", node->name, &type->fields, e);
    return found < 0 ? -1 : found;
}

struct sql_field sql_resolve_path(const struct sql_scope *scope, const struct sql_node *node)
{
    const struct sql_field none = {0};

    if (node->kind == SQL_NODE_COLUMN) {
        const struct sql_scope_column *column = find_column(scope, node);

        return column ? column->field : none;
    }
    if (node->kind != SQL_NODE_FIELD && node->kind != SQL_NODE_INDEX)
        return none;

    const struct sql_type *type = sql_resolve_path(scope, node->operands.v[0]).type;

    if (!type || node->kind == SQL_NODE_INDEX)
        return (struct sql_field){.type = type ? type->element : NULL};

    const int at = look_up_field(&type->fields, node->name);

    return at < 0 ? none : type->fields.v[at];
}

/* ---- equal expressions ---- */

static bool same_text(const char *x, const char *y)
{
    return x == y || (x && y && strcmp(x, y) == 0);
}

/* Returns true if two nodes of the same kind name the same thing. Columns and fields are resolved first, so
 * `o.id` may equal `ID`. */
static bool same_name(const struct sql_scope *scope, const struct sql_node *x, const struct sql_node *y)
{
    if (x->name.text && strcasecmp(x->name.text, y->name.text) != 0)
        return false;
    if (x->kind == SQL_NODE_FIELD)
        return same_text(sql_resolve_path(scope, x).name ?: x->name.text,
                         sql_resolve_path(scope, y).name ?: y->name.text);
    if (x->kind == SQL_NODE_COLUMN) {
        const struct sql_scope_column *first = find_column(scope, x), *second = find_column(scope, y);

        if (first || second)
            return first && second && first->slot == second->slot;
    }
    return same_text(x->name.text, y->name.text) && same_text(x->qualifier.text, y->qualifier.text);
}

bool sql_nodes_equal(const struct sql_scope *scope, const struct sql_node *x, const struct sql_node *y)
{
    if (x->kind != y->kind || x->operands.n != y->operands.n || x->names.n != y->names.n ||
        x->is_distinct != y->is_distinct || !slice_eq(x->literal, y->literal) ||
        !sql_type_equal(x->type, y->type))
        return false;
    /* Windows and subqueries aren't compared part by part; their texts must be the same. */
    if (x->over || y->over || x->query)
        return slice_eq(x->place, y->place);
    for (int i = 0; i < x->names.n; i++)
        if (!same_text(x->names.v[i].text, y->names.v[i].text))
            return false;
    for (int i = 0; i < x->operands.n; i++)
        if (!sql_nodes_equal(scope, x->operands.v[i], y->operands.v[i]))
            return false;
    return same_name(scope, x, y);
}
