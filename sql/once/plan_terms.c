/* Compiles the expressions of a SELECT, and gives a slot to each aggregate, table function, call with OVER
 * and subquery in them. */
#include "sql/once/plan.h"

/* Notes that the term reads `slot`. A slot of an outer query becomes a parameter of the surrounding subquery
 * instead, and makes the term correlated. */
static void add_read(const struct once_setting *at, struct once_term *term, int slot)
{
    struct once_slots *slots = slot < at->outer_slots ? &at->subquery->parameters : &term->reads;

    term->is_correlated |= slot < at->outer_slots;
    if (!once_slots_have(slots, slot))
        *vector_add(at->query->arena, slots) = slot;
}

/* Notes that the term needs the result of the subquery `s`, and so reads all that the subquery reads from
 * outside. */
static void add_subquery(const struct once_setting *at, struct once_term *term, struct once_subquery *s)
{
    *vector_add(at->query->arena, &term->subqueries) = s;
    term->is_correlated |= s->sought.is_correlated;
    each_value (slot, s->sought.reads)
        add_read(at, term, slot);
    each_value (parameter, s->parameters)
        add_read(at, term, parameter);
}

struct once_term once_make_term(const struct once_setting *at, const struct sql_expression *x)
{
    struct once_query *q = at->query;
    struct once_term term = {.expression = x};
    bool *is_read = heap_alloc(q->o->heap, (size_t)q->slots.n + 1);

    sql_expression_mark_slots(x, is_read);
    for (int slot = 0; slot < q->slots.n; slot++) {
        if (is_read[slot] && q->slots.v[slot].subquery)
            add_subquery(at, &term, q->slots.v[slot].subquery);
        else if (is_read[slot])
            add_read(at, &term, slot);
    }
    heap_free(q->o->heap, is_read);
    term.slot = term.is_correlated || term.subqueries.n > 0 ? -1 : sql_expression_as_slot(x);
    return term;
}

bool once_compile(struct once_block *b, const struct sql_node *node, struct once_term *out)
{
    const struct sql_expression *x = sql_compile(&b->scope, node, b->at.error);

    if (x)
        *out = once_make_term(&b->at, x);
    return x;
}

bool once_compile_condition(struct once_block *b, const struct sql_node *node, struct once_term *out)
{
    if (!once_compile(b, node, out))
        return false;
    enum sql_kind kind = once_term_type(out)->kind;
    return kind == SQL_BOOLEAN || kind == SQL_NULL ||
           sql_fail_at(b->at.error, node->place, "a condition must be BOOLEAN, but this is %s",
                       sql_kind_name(kind));
}

void once_set_order(struct once_term *key, const struct sql_order_term *order)
{
    key->is_descending = order->is_descending;
    key->null_is_largest = order->nulls == (order->is_descending ? SQL_NULLS_FIRST : SQL_NULLS_LAST);
}

bool once_unify(const struct once_setting *at, struct once_term *x, struct once_term *y, struct slice place)
{
    struct arena *a = at->query->arena;
    const struct sql_type *first = once_term_type(x);
    const struct sql_type *second = once_term_type(y);
    const struct sql_type *common = sql_type_common(a, first, second);

    if (!common)
        return sql_fail_at(at->error, place, "%s and %s don't mix; use CAST", sql_type_text(a, first),
                           sql_type_text(a, second));
    x->cast = sql_type_equal(first, common) ? NULL : common;
    y->cast = sql_type_equal(second, common) ? NULL : common;
    return true;
}

/* ---- names ---- */

/* An alias that the user has given wins over a column of the same name, but a generated alias doesn't. */
bool once_find_alias(const struct once_block *b, const struct sql_node *node, int *index)
{
    int best = 0;  /* how well the item at *index fits the name */
    int rival = 0; /* the best fit that two different items have shared */

    *index = -1;
    for (int i = 0; node->kind == SQL_NODE_COLUMN && !node->qualifier.text && i < b->items.n; i++) {
        const struct sql_item *item = &b->items.v[i];
        bool is_given = item->alias.place.p != item->value->place.p;
        int fit =
            sql_name_fit(node->name, &(struct sql_field){item->alias.text, .keeps_case = item->keeps_case});

        if (fit == SQL_FIT_NONE || (!is_given && sql_scope_find(&b->scope, node, &(struct sql_error){0})))
            continue;
        if (is_given) /* Any given alias beats all generated ones. */
            fit += SQL_FIT_EXACT;
        if (fit == best && !sql_nodes_equal(&b->scope, item->value, b->items.v[*index].value))
            rival = fit;
        if (fit > best) {
            best = fit;
            *index = i;
        }
    }
    return best == 0 || rival < best ||
           sql_fail_at(b->at.error, node->place, "%s is ambiguous: two items of SELECT have this name",
                       node->name.text);
}

/* Fails if an expression after the grouping reads a column of this SELECT that isn't a key, because a group
 * has no single value for that column. */
static bool check_grouped(const struct once_block *b, int slot, struct slice place)
{
    if (!b->clause.is_grouped || slot < b->first_slot || slot >= b->first_grouped_slot ||
        once_slots_have(&b->group->slots, slot))
        return true;
    const struct sql_scope_column *column = b->scope.columns.v;
    while (column->slot != slot)
        column++;
    return sql_fail_at(b->at.error, place,
                       "%s must be in GROUP BY, or in an aggregate such as LATEST_BY_OFFSET()",
                       column->field.name);
}

/* ---- subqueries and calls: each returns its slot, or -1 ---- */

/* Plans EXISTS (SELECT …), x IN (SELECT …), or a subquery that gives one value. */
static int plan_subquery(struct once_block *b, const struct sql_node *node)
{
    struct once_query *q = b->at.query;
    struct once_subquery *s = arena_alloc(q->arena, sizeof(*s));
    struct once_setting inside = b->at;
    struct once_relation result;

    inside.outer = &b->scope;
    inside.subquery = s;
    inside.outer_slots = q->slots.n;
    if (!once_plan(inside, node->query, &result))
        return -1;
    if (node->kind != SQL_NODE_EXISTS && result.columns.n != 1) {
        sql_fail_at(b->at.error, node->query->place, "this subquery must have one column, but has %d",
                    result.columns.n);
        return -1;
    }
    s->node = node;
    s->step = result.step;
    if (node->kind != SQL_NODE_EXISTS)
        s->column = once_slot_term(q, result.columns.v[0].slot);
    if (node->kind == SQL_NODE_IN_QUERY && (!once_compile(b, node->operands.v[0], &s->sought) ||
                                            !once_unify(&b->at, &s->sought, &s->column, node->place)))
        return -1;
    each_value (parameter, s->parameters)
        if (!check_grouped(b, parameter, node->place))
            return -1;
    /* The expressions that read the parameters may all have been left out of the plan. */
    if (!once_is_correlated(s->step))
        s->parameters.n = 0;
    s->slot = once_slot_new(
        q, NULL, node->kind == SQL_NODE_QUERY ? once_term_type(&s->column) : sql_type_of(SQL_BOOLEAN));
    q->slots.v[s->slot].subquery = s;
    return s->slot;
}

static bool compile_all(struct once_block *b, const struct sql_nodes *nodes, struct once_terms *out)
{
    each_value (node, *nodes)
        if (!once_compile(b, node, vector_add(b->at.query->arena, out)))
            return false;
    return true;
}

/* Resolves the function of an aggregate or table function call, and compiles its arguments into `call`. The
 * compiler sees the call without DISTINCT and OVER, which the steps handle. */
static bool bind_call(struct once_block *b, const struct sql_node *node, struct once_call *call)
{
    struct sql_node plain = *node;

    plain.is_distinct = false;
    plain.over = NULL;
    /* COUNT_DISTINCT(x) runs as COUNT(DISTINCT x), which keeps its values in a file, and so has no limit on
     * their number. */
    if (!node->over && node->operands.n == 1 && strcmp(node->name.text, "COUNT_DISTINCT") == 0) {
        plain.name.text = "COUNT";
        call->is_distinct = true;
    }
    const struct sql_compiled_call *compiled = sql_compile_call(&b->scope, &plain, b->at.error);
    if (!compiled)
        return false;
    call->bound = &compiled->call;
    for (int i = 0; i < compiled->call.n_arguments; i++)
        *vector_add(b->at.query->arena, &call->arguments) = once_make_term(&b->at, compiled->arguments[i]);
    return true;
}

static bool check_argument(struct once_block *b, const struct once_term *argument, struct slice place)
{
    if (argument->is_correlated && argument->reads.n == 0)
        return sql_fail_at(b->at.error, place,
                           "this aggregate has only columns of an outer query; compute it there");
    return once_provides(b->group->left.step, argument) ||
           sql_fail_at(b->at.error, place, "an aggregate can't use the bounds of its session");
}

static int plan_aggregate(struct once_block *b, const struct sql_node *node, struct once_call *call)
{
    b->clause = (struct once_clause){0};
    if (!bind_call(b, node, call))
        return -1;
    each (argument, call->arguments)
        if (!check_argument(b, argument, node->place))
            return -1;
    return once_group_add(b->group, call);
}

static int plan_table_function(struct once_block *b, const struct sql_node *node, struct once_call *call)
{
    b->clause.has_table_functions = b->clause.has_aliases = false;
    if (!bind_call(b, node, call))
        return -1;
    if (!b->explode)
        b->explode = once_explode_new(b->at.query);
    return once_explode_add(b->explode, call);
}

/* Appends the step for a call with OVER, which is an aggregate or a window function such as RANK. */
static int plan_over(struct once_block *b, const struct sql_node *node, bool is_aggregate,
                     struct once_call *call)
{
    struct once_terms partition = {0}, order = {0};

    b->clause = (struct once_clause){.is_grouped = b->clause.is_grouped};
    if (is_aggregate && !bind_call(b, node, call))
        return -1;
    if (!is_aggregate && !compile_all(b, &node->operands, &call->arguments))
        return -1;
    if (!compile_all(b, &node->over->partition_by, &partition))
        return -1;
    for (int i = 0; i < node->over->order_by.n; i++) {
        if (!once_compile(b, node->over->order_by.v[i].value, vector_add(b->at.query->arena, &order)))
            return -1;
        once_set_order(&order.v[i], &node->over->order_by.v[i]);
    }
    b->step = once_over_new(b->step, node, call, &partition, &order, b->at.error);
    return b->step ? b->step->slots.v[0] : -1;
}

/* ---- the callback of the compiler ---- */

/* Sets *out to an expression that reads `slot`. Returns false if `slot` is -1. */
static bool supply_slot(struct once_block *b, int slot, const struct sql_expression **out)
{
    if (slot >= 0)
        *out = sql_expression_slot(b->scope.context, slot, b->at.query->slots.v[slot].type);
    return slot >= 0;
}

/* Returns the slot in which a step already stores the value of this expression, or -1. */
static int find_known(const struct once_block *b, const struct sql_node *node)
{
    each (known, b->known)
        if (sql_nodes_equal(&b->scope, node, known->node))
            return known->slot;
    return -1;
}

/* Supplies an aggregate, a table function or a call with OVER from a slot, which equal calls share. If the
 * clause doesn't allow the call, *out stays unset; the compiler then refuses the call, as it does any that
 * isn't scalar. */
static bool supply_call(struct once_block *b, const struct sql_node *node, enum sql_function_kind kind,
                        const struct sql_expression **out)
{
    struct once_call call = {.is_distinct = node->is_distinct, .place = node->place};
    bool is_aggregate = kind == SQL_FUNCTION_AGGREGATE;

    if (node->over && !b->clause.has_over)
        return sql_fail_at(b->at.error, node->place,
                           "OVER can only be in SELECT and ORDER BY, outside aggregates and other calls with "
                           "OVER; use a subquery");

    const bool is_allowed =
        is_aggregate ? b->clause.is_grouped : b->clause.has_table_functions && !node->is_distinct;
    if (!node->over && !is_allowed)
        return true;

    int slot = find_known(b, node);
    if (slot < 0) {
        if (node->over)
            slot = plan_over(b, node, is_aggregate, &call);
        else if (is_aggregate)
            slot = plan_aggregate(b, node, &call);
        else
            slot = plan_table_function(b, node, &call);
        *vector_add(b->at.query->arena, &b->known) = (struct once_known){node, slot};
    }
    return supply_slot(b, slot, out);
}

/* Sets *out for the nodes that the compiler can't handle alone: aliases of items, calls whose value an
 * earlier step of the query computes (such as aggregates), keys of GROUP BY, and subqueries. Leaves *out
 * unset for any other node. Returns false after an error. May change b->clause, which once_supply()
 * restores. */
static bool supply_node(struct once_block *b, const struct sql_node *node, const struct sql_expression **out)
{
    const struct sql_function *function =
        node->kind == SQL_NODE_CALL ? sql_function_find(node->name.text) : NULL;
    int item = -1;

    if (b->clause.has_aliases && !once_find_alias(b, node, &item))
        return false;
    if (item >= 0) {
        b->clause.has_aliases = false; /* in `a + 1 AS a`, the inner `a` is the column */
        *out = sql_compile(&b->scope, b->items.v[item].value, b->at.error);
        return *out;
    }
    if (function &&
        (node->over || function->kind == SQL_FUNCTION_AGGREGATE || function->kind == SQL_FUNCTION_TABLE))
        return supply_call(b, node, function->kind, out);
    if (b->clause.is_grouped && supply_slot(b, find_known(b, node), out))
        return true; /* the node is a key of GROUP BY */
    if (b->clause.is_grouped && node->kind == SQL_NODE_COLUMN) {
        const struct sql_scope_column *column = sql_scope_find(&b->scope, node, b->at.error);

        return column && check_grouped(b, column->slot, node->place);
    }
    return !node->query || supply_slot(b, plan_subquery(b, node), out);
}

bool once_supply(struct sql_scope *scope, const struct sql_node *node, const struct sql_expression **out,
                 struct sql_error *e)
{
    struct once_block *b = (struct once_block *)scope;
    struct once_clause clause = b->clause;
    bool ok = once_check_limits(&b->at, node->place) && supply_node(b, node, out);

    b->clause = clause;
    return ok;
}
