/* Describes a plan: for EXPLAIN, and as the layout of its state.
 *
 * The layout has all that gives the stored rows and the result's keys their meaning: the inputs, the joins
 * with the columns that they store, the window, the terms of the key, and the aggregates. So WHERE, HAVING,
 * the rest of SELECT, aliases and spelling may change without changing the layout. The layout begins with the
 * version of the format in state.h. */
#include "sql/flow/planner.h"
#include <inttypes.h>

/* These words are part of the stored layout, so they must not change. */
static const char *const METHODS[] = {[SQL_STREAM_TABLE] = "stream-table",
                                      [SQL_STREAM_STREAM] = "stream-stream",
                                      [SQL_TABLE_TABLE] = "table-table",
                                      [SQL_FOREIGN_KEY] = "foreign-key"};
static const char *const JOINS[2][2] = {{"inner", "right"}, {"left", "full"}};
static const char *const WINDOWS[] = {
    [SQL_WINDOW_TUMBLING] = "tumbling", [SQL_WINDOW_HOPPING] = "hopping", [SQL_WINDOW_SESSION] = "session"};
static const char *const NODES[] = {
    [SQL_NODE_NULL] = "null",
    [SQL_NODE_TRUE] = "true",
    [SQL_NODE_FALSE] = "false",
    [SQL_NODE_NUMBER] = "number",
    [SQL_NODE_STRING] = "string",
    [SQL_NODE_COLUMN] = "name",
    [SQL_NODE_STAR] = "star",
    [SQL_NODE_FIELD] = "field",
    [SQL_NODE_INDEX] = "index",
    [SQL_NODE_CALL] = "call",
    [SQL_NODE_LAMBDA] = "lambda",
    [SQL_NODE_CAST] = "cast",
    [SQL_NODE_ARRAY] = "array",
    [SQL_NODE_MAP] = "map",
    [SQL_NODE_STRUCT] = "struct",
    [SQL_NODE_CASE] = "case",
    [SQL_NODE_CASE_OF] = "case-of",
    [SQL_NODE_NEGATE] = "negate",
    [SQL_NODE_ADD] = "+",
    [SQL_NODE_SUBTRACT] = "-",
    [SQL_NODE_MULTIPLY] = "*",
    [SQL_NODE_DIVIDE] = "/",
    [SQL_NODE_MODULO] = "%",
    [SQL_NODE_CONCAT] = "||",
    [SQL_NODE_EQUAL] = "=",
    [SQL_NODE_NOT_EQUAL] = "<>",
    [SQL_NODE_LESS] = "<",
    [SQL_NODE_LESS_EQUAL] = "<=",
    [SQL_NODE_GREATER] = ">",
    [SQL_NODE_GREATER_EQUAL] = ">=",
    [SQL_NODE_DISTINCT] = "distinct",
    [SQL_NODE_IS_NULL] = "is-null",
    [SQL_NODE_BETWEEN] = "between",
    [SQL_NODE_LIKE] = "like",
    [SQL_NODE_IN] = "in",
    [SQL_NODE_NOT] = "not",
    [SQL_NODE_AND] = "and",
    [SQL_NODE_OR] = "or",
};

struct description {
    struct bytes text;
    struct arena types; /* holds the text of a type while it is printed */
    const struct sql_plan *plan;
    /* Resolves the names for a layout. NULL for EXPLAIN, which shows expressions as they are written. */
    const struct sql_scope *scope;
};

static void add_type(struct description *d, const struct sql_type *type)
{
    bytes_printf(&d->text, " %s", sql_type_text(&d->types, type));
    arena_reset(&d->types);
}

static void add_slot(struct description *d, int slot)
{
    bytes_printf(&d->text, " %d.`%s`", sql_plan_input_of(d->plan, slot) + 1,
                 d->plan->steps->slots.v[slot].name);
}

/* Adds a line with these columns and their types to a layout. EXPLAIN doesn't show such lines. */
static void add_slots(struct description *d, const char *title, const struct sql_slots *slots)
{
    if (!d->scope)
        return;
    bytes_printf(&d->text, "\n%s", title);
    each_value (slot, *slots) {
        add_slot(d, slot);
        add_type(d, d->plan->steps->slots.v[slot].type);
    }
}

static bool add_if_column(struct description *d, const struct sql_node *node)
{
    struct sql_error unknown; /* A name that is no column is a unit of time, or a lambda's parameter. */
    const struct sql_scope_column *column =
        node->kind == SQL_NODE_COLUMN ? sql_scope_find(d->scope, node, &unknown) : NULL;

    if (column)
        add_slot(d, column->slot);
    return column != NULL;
}

/* Adds an expression. A layout gets a canonical form, such as (+ 1.`X` (number 1:2)) for x + 2, which doesn't
 * depend on spelling or aliases. */
static void add_node(struct description *d, const struct sql_node *node)
{
    if (!d->scope) {
        bytes_printf(&d->text, " %.*s", STR(node->place));
        return;
    }
    if (add_if_column(d, node))
        return;
    bytes_printf(&d->text, " (%s%s", NODES[node->kind], node->is_distinct ? " distinct" : "");
    if (node->name.text)
        bytes_printf(&d->text, " `%s`", node->name.text);
    each (name, node->names)
        bytes_printf(&d->text, " `%s`", name->text);
    if (node->literal.len)
        bytes_printf(&d->text, " %zu:%.*s", node->literal.len, STR(node->literal));
    if (node->type)
        add_type(d, node->type);
    each_value (operand, node->operands)
        add_node(d, operand);
    bytes_printf(&d->text, ")");
}

static void add_step(struct description *d, const char *title, const struct sql_node *node)
{
    bytes_printf(&d->text, "\n%s", title);
    add_node(d, node);
}

static void add_terms(struct description *d, const char *title, const struct sql_terms *terms)
{
    each (term, *terms) {
        add_step(d, title, term->node);
        if (d->scope)
            add_type(d, sql_expression_type(term->value));
    }
}

static void add_calls(struct description *d, const char *title, const struct sql_planned_calls *calls)
{
    each (planned, *calls) {
        const struct sql_call *call = &planned->compiled->call;
        add_step(d, title, planned->node);
        for (int k = 0; k < call->n_arguments && d->scope; k++)
            add_type(d, call->arguments[k].type);
    }
}

static void add_join(struct description *d, const struct sql_join *j)
{
    const struct sql_join_side *left = &j->sides[SQL_LEFT];
    const struct sql_join_side *right = &j->sides[SQL_RIGHT];

    bytes_printf(&d->text, "\n%s %s join on", JOINS[left->is_outer][right->is_outer], METHODS[j->method]);
    add_node(d, left->on.node);
    bytes_printf(&d->text, " =");
    add_node(d, right->on.node);
    if (d->scope)
        add_type(d, d->plan->steps->slots.v[j->key_slot].type);
    if (j->method == SQL_STREAM_STREAM)
        bytes_printf(&d->text, ", from %" PRId64 " ms before to %" PRId64 " ms after, %sgrace %" PRId64 " ms",
                     right->reach_ms, left->reach_ms, j->awaits_partner ? "" : "default ", j->grace_ms);
    if (j->indexed_key.n) {
        bytes_printf(&d->text, ", by an index");
        add_slots(d, "right key", &j->indexed_key);
    }
    if (j->method != SQL_STREAM_TABLE)
        add_slots(d, "store left", &left->stored);
    add_slots(d, "store right", &right->stored);
}

static void add_window(struct description *d, const struct sql_window *w)
{
    bytes_printf(&d->text, "\n%s window of %" PRId64 " ms", WINDOWS[w->kind], w->size_ms);
    if (w->kind == SQL_WINDOW_HOPPING)
        bytes_printf(&d->text, " every %" PRId64 " ms", w->advance_ms);
    bytes_printf(&d->text, ", grace %" PRId64 " ms%s", w->grace_ms,
                 d->plan->select->emit == SQL_EMIT_FINAL ? ", final" : "");
}

/* Returns the layout of the plan's state, or the text for EXPLAIN if `scope` is NULL. */
static const char *describe(struct arena *a, const struct sql_plan *plan, const struct sql_scope *scope)
{
    struct description d = {.plan = plan, .scope = scope};
    const struct sql_steps *s = plan->steps;

    bytes_init(&d.text, a->heap);
    arena_init(&d.types, a->heap, SIZE_MAX);
    if (scope)
        bytes_printf(&d.text, "version 1");
    for (int i = 0; i < plan->inputs.n; i++) {
        const struct sql_source *source = plan->inputs.v[i].source;
        bytes_printf(&d.text, "%sread topic %s as a %s", d.text.len ? "\n" : "", source->topic,
                     source->is_table ? "table" : "stream");
        if (i > 0)
            add_join(&d, &s->joins.v[i - 1]);
    }
    if (s->reads_table)
        add_slots(&d, "key", &s->input_key);
    if (s->where && !scope)
        add_step(&d, "keep rows where", plan->select->where);
    if (s->drops_key)
        bytes_printf(&d.text, "\ndrop the key");
    add_terms(&d, "partition by", &s->partition_by);
    if (s->window.kind != SQL_WINDOW_NONE)
        add_window(&d, &s->window);
    add_terms(&d, "group by", &s->group_by);
    add_calls(&d, "aggregate", &s->aggregates);
    if (!scope) {
        add_calls(&d, "make rows of", &s->table_functions);
        if (s->having)
            add_step(&d, "keep groups where", plan->select->having);
        for (int i = 0; i < plan->result.columns.n; i++)
            bytes_printf(&d.text, "%s %s", i ? "," : "\nselect", plan->result.columns.v[i].field.name);
    }
    bytes_printf(&d.text, "\n");
    const char *text = arena_str(a, bytes_slice(&d.text));
    bytes_drop(&d.text);
    arena_drop(&d.types);
    return text;
}

const char *sql_plan_layout(const struct sql_planner *p)
{
    return describe(p->arena, p->plan, &p->inputs);
}

const char *sql_plan_explain(struct arena *a, const struct sql_plan *plan)
{
    return describe(a, plan, NULL);
}
