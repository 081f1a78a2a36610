/* Plans the clauses of a SELECT. The steps come in this order: FROM and WHERE, WINDOW, GROUP BY, HAVING,
 * OVER, table functions, the items, DISTINCT, ORDER BY, LIMIT. */
#include "sql/once/plan.h"
#include "base/text/text.h"

enum {
    STEPS_MAX = 1000,
    SLOTS_MAX = 20000,
    DEPTH_MAX = 3 * SQL_DEPTH_MAX,
    PLAN_BYTES_MAX = 128 << 20,
    WINDOWS_PER_ROW_MAX = 10000
};

bool once_check_limits(const struct once_setting *at, struct slice place)
{
    struct once_query *q = at->query;

    if (q->steps.n > STEPS_MAX || q->slots.n > SLOTS_MAX || at->depth > DEPTH_MAX ||
        q->arena->used > PLAN_BYTES_MAX)
        return sql_fail_at(at->error, place,
                           "this query is too large; use fewer sources, subqueries or columns");
    return !sql_cluster_is_interrupted(q->o->cluster) || sql_fail_interrupted(at->error);
}

/* Sets *index to the column of the result that a term of GROUP BY or ORDER BY names or repeats, or to -1. */
static bool find_item(struct once_block *b, const struct sql_node *node, int n_columns, int *index)
{
    int64_t number;

    if (node->kind == SQL_NODE_NUMBER) {
        if (!slice_int(node->literal, 1, n_columns, &number))
            return sql_fail_at(b->at.error, node->place,
                               "a number here means a column of the result, from 1 to %d", n_columns);
        *index = (int)number - 1;
        return true;
    }
    if (!once_check_limits(&b->at, node->place) || !once_find_alias(b, node, index))
        return false;
    for (int i = 0; *index < 0 && i < b->items.n; i++)
        if (sql_nodes_equal(&b->scope, node, b->items.v[i].value))
            *index = i;
    return true;
}

/* ---- WINDOW, GROUP BY and HAVING ---- */

/* Plans the WINDOW clause, and adds WINDOWSTART and WINDOWEND to the scope. A session's bounds are known only
 * after the grouping, so plan_groups() replaces their slots. */
static bool plan_window(struct once_block *b)
{
    const struct sql_window *window = &b->select->window;
    struct once_query *q = b->at.query;
    bool is_session = window->kind == SQL_WINDOW_SESSION;

    if (window->kind == SQL_WINDOW_NONE)
        return true;
    if (b->times.n == 0)
        return sql_fail_at(b->at.error, window->place,
                           "WINDOW needs a stream, or a subquery that selects ROWTIME");
    if (window->size_ms / window->advance_ms > WINDOWS_PER_ROW_MAX)
        return sql_fail_at(b->at.error, window->place,
                           "a row would be in more than %d windows; use a larger ADVANCE BY",
                           WINDOWS_PER_ROW_MAX);
    once_need_slots(q, b->times);
    if (!is_session)
        b->step = once_windows_new(b->step, window, b->times);
    for (int i = 0; i < 2; i++)
        *vector_add(q->arena, &b->scope.columns) = (struct sql_scope_column){
            .field = {.name = i == 0 ? "WINDOWSTART" : "WINDOWEND", .type = sql_type_of(SQL_BIGINT)},
            .slot = is_session ? once_slot_new(q, NULL, sql_type_of(SQL_BIGINT)) : b->step->slots.v[i],
            .is_time = true};
    return true;
}

/* Returns true if the SELECT needs a step for grouping, as it does for an aggregate even without GROUP BY. */
static bool is_grouped(const struct sql_select *select)
{
    bool found = select->group_by.n > 0 || select->having || select->window.kind != SQL_WINDOW_NONE;

    for (int i = 0; !found && i < select->items.n; i++)
        found = sql_find_call(select->items.v[i].value, SQL_FUNCTION_AGGREGATE);
    for (int i = 0; !found && i < select->order_by.n; i++)
        found = sql_find_call(select->order_by.v[i].value, SQL_FUNCTION_AGGREGATE);
    return found;
}

/* Compiles a term of GROUP BY into `keys`. The term may name an item of SELECT, by its number or its
 * alias. */
static bool add_group_key(struct once_block *b, const struct sql_node *node, struct once_terms *keys)
{
    struct once_term *key = vector_add(b->at.query->arena, keys);
    int item = -1;

    if (!find_item(b, node, b->items.n, &item))
        return false;
    /* GROUP BY 1 beside an aggregate is ksqlDB's way to have one group. */
    if (item >= 0 && !(node->kind == SQL_NODE_NUMBER && b->select->group_by.n == 1 &&
                       sql_find_call(b->items.v[item].value, SQL_FUNCTION_AGGREGATE)))
        node = b->items.v[item].value;
    if (!once_compile(b, node, key))
        return false;
    key->rejects_failure = true;
    *vector_add(b->at.query->arena, &b->known) = (struct once_known){.node = node};
    return once_provides(b->step, key) ||
           sql_fail_at(b->at.error, node->place, "GROUP BY can't use the bounds of its session");
}

/* Plans GROUP BY and HAVING. The aggregates are added later, as the compiler meets them. */
static bool plan_groups(struct once_block *b)
{
    const struct sql_window *window = &b->select->window;
    struct once_query *q = b->at.query;
    int64_t gap_ms = window->kind == SQL_WINDOW_SESSION ? window->size_ms : 0;
    struct once_terms keys = {0};
    struct once_term having;

    for (int i = 0; i < b->select->group_by.n; i++)
        if (!add_group_key(b, b->select->group_by.v[i], &keys))
            return false;
    /* The start and the end of a tumbling or hopping window are two more keys. */
    for (int i = 0; window->kind != SQL_WINDOW_NONE && gap_ms == 0 && i < 2; i++)
        *vector_add(q->arena, &keys) = once_slot_term(q, b->step->slots.v[i]);
    b->first_grouped_slot = q->slots.n;
    b->step = b->group = once_group_new(b->step, &keys, gap_ms, b->times);
    /* Later clauses read a key from its slot. A constant key is forgotten, so that the same constant
     * elsewhere stays a constant. */
    for (int i = b->select->group_by.n; i-- > 0;) {
        b->known.v[i].slot = b->group->slots.v[i];
        if (sql_expression_constant(keys.v[i].expression))
            vector_remove(&b->known, i, 1);
    }
    /* The scope's last two columns are the session's bounds, which the grouping computes. */
    for (int i = 0; gap_ms > 0 && i < 2; i++)
        b->scope.columns.v[b->scope.columns.n - 2 + i].slot = b->group->slots.v[keys.n + i];
    if (!b->select->having)
        return true;
    b->clause = (struct once_clause){.is_grouped = true, .has_aliases = true};
    if (!once_compile_condition(b, b->select->having, &having))
        return false;
    b->step = once_step_new(q, &once_filter, b->step);
    once_add_term(b->step, &b->step->terms, &having);
    return true;
}

/* ---- the result ---- */

/* Compiles the items of SELECT into the columns of `out`. An item that is just a column keeps its slot, so
 * that the conditions of an outer SELECT can reach the scan. Any other item gets a new slot in `compute`. */
static bool plan_items(struct once_block *b, struct once_step *compute, struct once_relation *out)
{
    struct once_query *q = b->at.query;
    struct once_term term;

    b->clause = (struct once_clause){.is_grouped = b->group, .has_over = true, .has_table_functions = true};
    each (item, b->items) {
        if (!once_compile(b, item->value, &term))
            return false;
        const struct sql_type *type = once_term_type(&term);
        int slot = term.slot;

        if (slot < 0) {
            once_add_term(compute, &compute->terms, &term);
            slot = once_slot_new(q, compute, type);
        }
        *vector_add(q->arena, &out->columns) = (struct sql_scope_column){
            .field = {item->alias.text, type, item->keeps_case},
            .slot = slot,
            .is_time = type->kind == SQL_BIGINT && sql_node_is_time(&b->scope, item->value)};
    }
    return true;
}

/* Makes `term` a key of the step `s` for DISTINCT, UNION, INTERSECT or EXCEPT, and moves the result's column
 * to a new slot of that step. */
static void combine_column(struct once_step *s, const struct once_term *term, struct sql_scope_column *column)
{
    once_add_term(s, &s->left.keys, term);
    column->field.type = once_term_type(term);
    column->slot = once_slot_new(s->query, s, column->field.type);
}

/* Compiles ORDER BY into `keys`. A term that names or repeats a column of the result just reads that column's
 * slot. */
static bool compile_order(struct once_block *b, const struct once_relation *result, struct once_terms *keys)
{
    b->clause.has_aliases = true;
    each (order, b->select->order_by) {
        struct once_term *key = vector_add(b->at.query->arena, keys);
        int item = -1;

        if (!find_item(b, order->value, result->columns.n, &item))
            return false;
        if (item >= 0)
            *key = once_slot_term(b->at.query, result->columns.v[item].slot);
        else if (b->select->is_distinct)
            return sql_fail_at(b->at.error, order->value->place,
                               "with DISTINCT, ORDER BY can only have items of SELECT");
        else if (!once_compile(b, order->value, key))
            return false;
        once_set_order(key, order);
    }
    return true;
}

static void append_step(struct once_block *b, struct once_step *s)
{
    s->left.step = b->step;
    b->step = s;
}

/* Plans a SELECT without UNION, INTERSECT or EXCEPT, except for its sort and LIMIT. The last steps are
 * appended only at the end, because compiling the items and ORDER BY may add steps for OVER, which must run
 * before them. */
static bool plan_single(struct once_block *b, struct once_relation *out, struct once_terms *order)
{
    struct once_query *q = b->at.query;
    struct once_step *compute = once_step_new(q, &once_compute, NULL);
    struct once_step *distinct = b->select->is_distinct ? once_combine_new(compute, NULL, SQL_SINGLE) : NULL;

    if (!once_plan_from(b) || !plan_window(b) ||
        !sql_expand_items(&b->scope, &b->select->items, &b->items, b->at.error) ||
        (is_grouped(b->select) && !plan_groups(b)) || !plan_items(b, compute, out))
        return false;
    for (int i = 0; distinct && i < out->columns.n; i++) {
        struct once_term term = once_slot_term(q, out->columns.v[i].slot);

        combine_column(distinct, &term, &out->columns.v[i]);
    }
    if (!compile_order(b, out, order))
        return false;
    if (b->explode)
        append_step(b, b->explode);
    if (compute->terms.n > 0)
        append_step(b, compute);
    if (distinct)
        append_step(b, distinct);
    return true;
}

/* Plans UNION, INTERSECT or EXCEPT. Each column gets the left query's name, and a type that fits both
 * queries. */
static bool plan_combination(struct once_block *b, struct once_relation *out, struct once_terms *order)
{
    struct once_query *q = b->at.query;
    struct slice place = b->select->right->place;
    struct once_relation right;

    if (!once_plan(b->at, b->select->left, out) || !once_plan(b->at, b->select->right, &right))
        return false;
    if (out->columns.n != right.columns.n)
        return sql_fail_at(b->at.error, place,
                           "both queries need the same number of columns, but they have %d and %d",
                           out->columns.n, right.columns.n);
    b->step = once_combine_new(out->step, right.step, b->select->combination);
    for (int i = 0; i < out->columns.n; i++) {
        struct sql_scope_column *column = &out->columns.v[i];
        struct once_term first = once_slot_term(q, column->slot);
        struct once_term second = once_slot_term(q, right.columns.v[i].slot);

        if (!once_unify(&b->at, &first, &second, place))
            return sql_fail_at(b->at.error, place, "in column %d, %s", i + 1, b->at.error->message);
        combine_column(b->step, &first, column);
        once_add_term(b->step, &b->step->right.keys, &second);
        column->is_time &= right.columns.v[i].is_time;
        *vector_add(q->arena, &b->scope.columns) = *column;
    }
    return compile_order(b, out, order);
}

static void plan_order_and_limit(struct once_block *b, const struct once_terms *order)
{
    const int64_t limit = b->select->limit;
    const int64_t offset = b->select->offset;

    if (order->n > 0) {
        /* With LIMIT, the sort needs to keep only its first rows. */
        const bool keeps_all = limit == SQL_UNSET || offset > INT64_MAX - limit;

        b->step = once_sort_new(b->step, keeps_all ? SQL_UNSET : limit + offset);
    }
    each (key, *order)
        once_add_term(b->step, &b->step->left.keys, key);
    if (limit != SQL_UNSET || offset > 0)
        b->step = once_limit_new(b->step, offset, limit);
}

/* Makes the queries of a WITH clause known by their names. They aren't planned here, but at each use. */
static bool declare_named_queries(struct once_setting *at, const struct sql_named_queries *queries)
{
    for (int i = 0; i < queries->n; i++) {
        struct once_with *with = arena_alloc(at->query->arena, sizeof(*with));

        for (int k = 0; k < i; k++)
            if (strcmp(queries->v[k].name.text, queries->v[i].name.text) == 0)
                return sql_fail_at(at->error, queries->v[i].name.place, "WITH has this name twice");
        if (!once_check_limits(at, queries->v[i].name.place))
            return false;
        *with = (struct once_with){&queries->v[i], at->outer, at->with};
        at->with = with;
    }
    return true;
}

bool once_plan(struct once_setting at, const struct sql_select *select, struct once_relation *out)
{
    struct once_block b = {.scope = {.context = &at.query->context, .outer = at.outer, .supply = once_supply},
                           .at = at,
                           .select = select,
                           .first_slot = at.query->slots.n};
    struct once_terms order = {0};

    *out = (struct once_relation){0};
    if (select->emit != SQL_EMIT_NONE)
        return sql_fail_at(at.error, select->place, "a subquery can't have EMIT");
    if (select->partition_by.n > 0)
        return sql_fail_at(at.error, select->partition_by.v[0]->place,
                           "PARTITION BY needs EMIT CHANGES, or a query that writes to a stream");
    if (!once_check_limits(&b.at, select->place) || !declare_named_queries(&b.at, &select->with))
        return false;
    if (select->combination == SQL_SINGLE) {
        if (!plan_single(&b, out, &order))
            return false;
    } else if (!plan_combination(&b, out, &order)) {
        return false;
    }
    plan_order_and_limit(&b, &order);
    out->step = b.step;
    return true;
}
