/* Plans SELECT and HAVING: collects their aggregates and table functions, and finds the columns that are the
 * result's key. */
#include "base/containers/list.h"
#include "sql/flow/planner.h"
#include "sql/types/result_size.h"

enum { CALLS_MAX = 1000 };

static const char *const BOUNDS[] = {[SQL_GROUP_START] = "WINDOWSTART", [SQL_GROUP_END] = "WINDOWEND"};

/* Returns the slot that this bound of a window has in a group's row, or -1. */
static int bound_of(const struct sql_node *node)
{
    for (int slot = 0; slot < SQL_GROUP_TERMS && node->kind == SQL_NODE_COLUMN; slot++)
        if (!strcmp(node->name.text, BOUNDS[slot]))
            return slot;
    return -1;
}

/* ---- what the steps before SELECT supply ---- */

static bool is_call_of(const struct sql_node *node, enum sql_function_kind kind)
{
    const struct sql_function *function =
        node->kind == SQL_NODE_CALL ? sql_function_find(node->name.text) : NULL;

    return function && function->kind == kind;
}

/* Gives an aggregate or a table function a slot for its result. Equal calls share one slot. */
static const struct sql_planned_call *add_call(struct sql_planner *p, const struct sql_node *node,
                                               struct sql_error *e)
{
    struct sql_steps *s = p->steps;
    struct sql_planned_calls *calls = s->is_grouped ? &s->aggregates : &s->table_functions;

    each (earlier, *calls)
        if (sql_nodes_equal(&p->inputs, earlier->node, node))
            return earlier;
    if (calls->n == CALLS_MAX) {
        sql_fail_at(e, node->place, "a query can have at most %d aggregates or table functions", CALLS_MAX);
        return NULL;
    }
    struct sql_planned_call call = {.node = node, .compiled = sql_compile_call(&p->inputs, node, e)};
    if (!call.compiled)
        return NULL;
    if (s->is_grouped) {
        call.slot = SQL_GROUP_TERMS + s->group_by.n + calls->n;
        s->n_arguments += call.compiled->call.n_arguments;
    } else {
        call.slot = sql_planner_add_slot(p, call.compiled->call.type->element);
    }
    *vector_add(p->arena, calls) = call;
    return &calls->v[calls->n - 1];
}

/* In a grouped query, sets *out to read a term of GROUP BY or an aggregate from the group's row. Refuses any
 * other column, except for the window's bounds. */
static bool supply_from_group(struct sql_planner *p, const struct sql_node *node,
                              const struct sql_expression **out, struct sql_error *e)
{
    struct sql_context *c = p->plan->context;
    int term = sql_planner_find(p, &p->select->group_by, node);

    if (term >= 0) {
        *out = sql_expression_slot(c, p->key.v[term].slot, p->key.v[term].type);
    } else if (is_call_of(node, SQL_FUNCTION_AGGREGATE)) {
        const struct sql_planned_call *call = add_call(p, node, e);
        if (!call)
            return false;
        if (p->steps->reads_table && !call->compiled->call.can_retract)
            return sql_fail_at(e, node->place,
                               "%s can't take back a row that has changed, so it can't follow a table; use "
                               "it on a stream, or in a one-time query",
                               node->name.text);
        *out = sql_expression_slot(c, call->slot, call->compiled->call.type);
    } else if (node->kind == SQL_NODE_COLUMN &&
               (p->steps->window.kind == SQL_WINDOW_NONE || bound_of(node) < 0)) {
        return sql_scope_find(&p->inputs, node, e) &&
               sql_fail_at(e, node->place,
                           "%s may differ within a group; add it to GROUP BY, or use an aggregate such as "
                           "LATEST_BY_OFFSET",
                           node->name.text);
    }
    return true;
}

/* The compiler's callback for SELECT and HAVING. Sets *out for a node whose value an earlier step computes,
 * and leaves any other node to the compiler. */
static bool supply(struct sql_scope *scope, const struct sql_node *node, const struct sql_expression **out,
                   struct sql_error *e)
{
    struct sql_planner *p = container_of(scope, struct sql_planner, results);

    if (!is_call_of(node, SQL_FUNCTION_TABLE))
        return !p->steps->is_grouped || supply_from_group(p, node, out, e);
    if (p->plan->result.is_table)
        return sql_fail_at(
            e, node->place,
            "%s gives several rows for one key, so it works only on a stream, and without aggregates",
            node->name.text);
    const struct sql_planned_call *call = add_call(p, node, e);
    if (call)
        *out = sql_expression_slot(scope->context, call->slot, call->compiled->call.type->element);
    return call != NULL;
}

/* ---- the scope of SELECT ---- */

/* Adds WINDOWSTART and WINDOWEND of the query's own window to the scope, where they replace those of the
 * inputs. */
static void add_bounds(struct sql_planner *p)
{
    const char *qualifier = p->steps->joins.n ? NULL : p->inputs.columns.v[0].qualifier;

    for (int slot = 0; slot < SQL_GROUP_TERMS; slot++) {
        for (int i = p->results.columns.n - 1; i >= 0; i--)
            if (!strcmp(p->results.columns.v[i].field.name, BOUNDS[slot]))
                vector_remove(&p->results.columns, i, 1);
        *vector_add(p->arena, &p->results.columns) =
            (struct sql_scope_column){.qualifier = qualifier,
                                      .field = {.name = BOUNDS[slot], .type = sql_type_of(SQL_BIGINT)},
                                      .slot = slot,
                                      .is_hidden = true,
                                      .is_time = true};
    }
}

/* Returns the column's rank in the expansion of a star after PARTITION BY, in ksqlDB's order: the new key
 * comes first, and each input's columns end with its old key. After a join, ksqlDB also shows the first three
 * pseudo columns, so this function unhides them. */
static int rank_in_star(const struct sql_planner *p, struct sql_scope_column *column)
{
    const struct sql_steps *s = p->steps;
    int input = sql_plan_input_of(p->plan, column->slot);
    const struct sql_columns *own = &p->plan->inputs.v[input].source->columns;
    int at = column->slot - s->first_slots[input];
    bool is_old_key = at < own->n ? own->v[at].part == SQL_IN_KEY : !column->qualifier;

    if (s->joins.n && at >= own->n && at <= own->n + SQL_ROWOFFSET)
        column->is_hidden = false;
    for (int i = 0; i < s->partition_by.n; i++)
        if (sql_expression_as_slot(s->partition_by.v[i].value) == column->slot)
            return i;
    return s->partition_by.n + 2 * input + is_old_key;
}

/* Builds the scope of SELECT and HAVING from the inputs' columns, in the order in which a star shows them. */
static void make_scope(struct sql_planner *p)
{
    p->results = (struct sql_scope){.context = p->plan->context, .supply = supply};
    for (int rank = 0; p->results.columns.n < p->inputs.columns.n; rank++)
        each_value (column, p->inputs.columns)
            if (!p->select->partition_by.n || rank_in_star(p, &column) == rank)
                *vector_add(p->arena, &p->results.columns) = column;
    if (p->steps->window.kind != SQL_WINDOW_NONE)
        add_bounds(p);
}

/* Returns the first of the items from `from` on that is this expression, or -1. */
static int find_item(const struct sql_planner *p, const struct sql_items *items, int from,
                     const struct sql_node *node)
{
    for (int i = from; i < items->n; i++)
        if (items->v[i].value->kind != SQL_NODE_STAR && sql_nodes_equal(&p->inputs, items->v[i].value, node))
            return i;
    return -1;
}

/* Expands the stars of SELECT. The first star also stands for the values that PARTITION BY computes, unless
 * SELECT lists them itself. */
static bool expand_items(struct sql_planner *p, struct sql_items *out)
{
    const struct sql_items *written = &p->select->items;
    struct sql_items items = {0};
    int term = 0;

    each (item, *written) {
        const struct sql_node *node = item->value;
        while (node->kind == SQL_NODE_STAR && !node->operands.n && term < p->steps->partition_by.n) {
            const struct sql_node *key = p->steps->partition_by.v[term++].node;
            if (key->kind != SQL_NODE_COLUMN && find_item(p, written, 0, key) < 0)
                vector_add(p->arena, &items)->value = key;
        }
        *vector_add(p->arena, &items) = *item;
    }
    return sql_expand_items(&p->results, &items, out, p->error);
}

/* ---- the result's columns ---- */

static void add_column(struct sql_planner *p, struct sql_field field, const struct sql_expression *value,
                       const struct sql_expression *key)
{
    field.type = sql_expression_type(value);
    *vector_add(p->arena, &p->plan->result.columns) =
        (struct sql_column){.field = field, .part = key ? SQL_IN_KEY : SQL_IN_VALUE};
    *vector_add(p->arena, &p->steps->columns) = (struct sql_projection){value, key};
}

static struct sql_field field_of(const struct sql_item *item)
{
    return (struct sql_field){.name = item->alias.text, .keeps_case = item->keeps_case};
}

static void add_rowkey(struct sql_planner *p, const struct sql_expression *value)
{
    add_column(p, (struct sql_field){.name = "ROWKEY"}, value, value);
}

/* Handles a key column that a persistent query doesn't select. That is an error, except for a query on an
 * undeclared topic that makes no new key; its key becomes the column ROWKEY. */
static bool add_unselected_key(struct sql_planner *p, const struct sql_key_column *key)
{
    const struct sql_source *first = p->plan->inputs.v[0].source;
    const struct sql_node *node = key->names.v[0];
    const struct sql_steps *s = p->steps;

    if (!first->is_undeclared || s->is_grouped || s->partition_by.n) {
        const bool is_written = node->place.p != NULL;
        const struct slice name = is_written ? node->place : SLICE(node->name.text);
        const struct slice place = is_written ? node->place : p->select->place;

        return sql_fail_at(p->error, place,
                           "the result's key is missing from its columns; add %.*s to SELECT", STR(name));
    }
    /* A stream keeps its own key if all its joins only look up rows of tables. */
    int slot = s->joins.n && s->joins.v[0].left_key.n ? s->joins.v[0].left_key.v[0] : key->slot;
    each (join, s->joins)
        if (join->method != SQL_STREAM_TABLE)
            slot = key->slot;
    add_rowkey(p, sql_expression_slot(p->plan->context, slot, s->slots.v[slot].type));
    return true;
}

/* Finds the item of SELECT that names this key column, and sets that item's element of `keys`. If the result
 * goes to a topic, also adds the column to the result, so that the key's columns come first. */
static bool select_key(struct sql_planner *p, const struct sql_key_column *key, const struct sql_items *items,
                       const struct sql_expression **keys)
{
    int at = -1;

    for (int i = 0; i < key->names.n && at < 0; i++)
        at = find_item(p, items, 0, key->names.v[i]);
    if (at >= 0)
        keys[at] = sql_expression_slot(p->plan->context, key->slot, key->type);
    if (p->steps->purpose == SQL_FOR_CLIENT)
        return true;
    if (at < 0)
        return add_unselected_key(p, key);
    int again = find_item(p, items, at + 1, items->v[at].value);
    if (again >= 0)
        return sql_fail_at(p->error, items->v[again].value->place,
                           "SELECT has the key column %s twice; AS_VALUE() copies it into the value",
                           items->v[at].alias.text);
    add_column(p, field_of(&items->v[at]), keys[at], keys[at]);
    return true;
}

/* Adds an item of SELECT to the result's columns. `key` is the item's key expression from select_key(), or
 * NULL. */
static bool select_item(struct sql_planner *p, const struct sql_item *item, const struct sql_expression *key)
{
    const struct sql_expression *value;

    if (key)
        value = sql_compile_as(&p->results, item->value, sql_expression_type(key), p->error);
    else
        value = sql_compile(&p->results, item->value, p->error);

    const int bound = p->plan->result.window.kind == SQL_WINDOW_NONE ? -1 : bound_of(item->value);

    if (!value)
        return false;
    if (p->steps->purpose == SQL_FOR_TOPIC) {
        if (key || (bound >= 0 && !strcmp(item->alias.text, BOUNDS[bound])))
            return true; /* The record's key already has this value. */
        if (sql_expression_type(value)->kind == SQL_NULL)
            return sql_fail_at(p->error, item->value->place,
                               "a stored column needs a type; write CAST(NULL AS STRING), for example");
    }
    add_column(p, field_of(item), value, key);
    *vector_add(p->arena, &p->plan->shown) =
        (struct sql_result_column){item->alias.text, sql_expression_type(value),
                                   bound >= 0 || sql_node_is_time(&p->inputs, item->value), key != NULL};
    /* A client needs the window's bounds in a tombstone too, to know which row it deletes. */
    if (bound >= 0 && p->steps->purpose == SQL_FOR_CLIENT)
        p->steps->columns.v[p->steps->columns.n - 1].key = value;
    return true;
}

bool sql_plan_columns(struct sql_planner *p)
{
    struct sql_steps *s = p->steps;
    struct sql_items items = {0};

    make_scope(p);
    if (!expand_items(p, &items))
        return false;
    const struct sql_expression **keys = arena_array(p->arena, *keys, items.n);
    each (key, p->key)
        if (!select_key(p, key, &items, keys))
            return false;
    if (s->is_grouped && !p->key.n && s->purpose == SQL_FOR_TOPIC) { /* even a table of one row needs a key */
        const struct sql_node all = {.kind = SQL_NODE_STRING, .literal = SLICE("all")};
        const struct sql_expression *key = sql_compile(&p->inputs, &all, p->error);
        if (!key)
            return false;
        add_rowkey(p, key);
    }
    int n_keys = s->columns.n;
    for (int i = 0; i < items.n; i++)
        if (!select_item(p, &items.v[i], keys[i]))
            return false;
    size_t size = 0;
    each (column, s->columns)
        if (!sql_header_size_add(&size, sql_expression_type(column->value), p->error))
            return false;
    if (s->columns.n == n_keys)
        return sql_fail_at(
            p->error, p->select->place,
            "the result has only its key; select another column, or copy the key with AS_VALUE()");
    if (p->select->having)
        s->having = sql_compile_as(&p->results, p->select->having, sql_type_of(SQL_BOOLEAN), p->error);
    return s->having || !p->select->having;
}
