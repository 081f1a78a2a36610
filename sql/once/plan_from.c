/* Plans FROM and WHERE. Each condition is placed as near to the sources as possible, where it can narrow a
 * scan or give a join a key. */
#include "base/check.h"
#include "sql/once/plan.h"
#include "sql/once/scan.h"
#include <strings.h>

/* One operand of the ANDs in a WHERE or ON clause. */
struct condition {
    const struct sql_node *node;
    struct sql_scope scope; /* as it was when the condition was compiled */
    struct once_term term;
    bool is_volatile; /* The condition calls a function such as RANDOM(), so it must not be moved. */
    bool is_equality; /* The two `sides` can be the keys of a join. */
    struct once_term sides[2];
};
struct conditions {
    VECTOR(struct condition);
};

/* An item of FROM. */
struct member {
    const char *qualifier;
    struct once_step *step;
    struct once_slots times;
};
struct members {
    VECTOR(struct member);
};

/* ---- conditions ---- */

/* Fills c->sides if the condition is "x = y" or "x IS NOT DISTINCT FROM y". Only in the second form does NULL
 * match NULL. */
static void find_sides(struct once_block *b, struct condition *c)
{
    const struct sql_expression *x = c->term.expression;
    bool is_not_distinct = c->node->kind == SQL_NODE_NOT && c->node->operands.v[0]->kind == SQL_NODE_DISTINCT;

    if (c->is_volatile || (c->node->kind != SQL_NODE_EQUAL && !is_not_distinct))
        return;

    const struct sql_expression *comparison = is_not_distinct ? sql_expression_operand(x, 0) : x;
    for (int i = 0; i < 2; i++) {
        c->sides[i] = once_make_term(&b->at, sql_expression_operand(comparison, i));
        c->sides[i].rejects_null = !is_not_distinct;
        c->sides[i].rejects_failure = true;
    }
    c->is_equality = once_unify(&b->at, &c->sides[0], &c->sides[1], c->node->place);
}

/* Compiles each operand of the ANDs in `node` on its own, so that each can be placed on its own. `node` may
 * be NULL. */
static bool split_conditions(struct once_block *b, const struct sql_node *node, struct conditions *out)
{
    if (!node)
        return true;
    if (node->kind == SQL_NODE_AND) {
        each_value (operand, node->operands)
            if (!split_conditions(b, operand, out))
                return false;
        return true;
    }
    struct condition *c = vector_add(b->at.query->arena, out);
    *c = (struct condition){.node = node, .scope = b->scope};
    if (!once_compile_condition(b, node, &c->term))
        return false;
    c->is_volatile = sql_expression_is_volatile(c->term.expression);
    find_sides(b, c);
    return true;
}

/* Checks whether the condition can serve as the key for joining `left` and `right`. Returns the index of the
 * equality's side that reads `right`, whose rows are stored, or -1 if the condition can't serve. */
static int find_stored_side(const struct condition *c, const struct once_step *left,
                            const struct once_step *right)
{
    for (int i = 0; c->is_equality && i < 2; i++) {
        const struct once_term *stored = &c->sides[i], *sought = &c->sides[1 - i];

        if (stored->reads.n > 0 && !stored->is_correlated && (sought->reads.n > 0 || sought->is_correlated) &&
            once_provides(right, stored) && once_provides(left, sought))
            return i;
    }
    return -1;
}

/* Gives the condition to the join, as a pair of keys if possible, and else as a term to evaluate. Keys of
 * type DOUBLE need both, because two NaNs have the same key but aren't equal. */
static void add_to_join(struct once_step *join, const struct condition *c)
{
    int stored = find_stored_side(c, join->left.step, join->right.step);

    if (stored >= 0) {
        once_add_term(join, &join->right.keys, &c->sides[stored]);
        once_add_term(join, &join->left.keys, &c->sides[1 - stored]);
    }
    if (stored < 0 || once_term_type(&c->sides[0])->kind == SQL_DOUBLE)
        once_add_term(join, &join->terms, &c->term);
}

static bool can_move(const struct condition *c, const struct once_step *to)
{
    return !c->is_volatile && once_provides(to, &c->term);
}

/* Returns true if the condition may move into the join's right input. A correlated condition may not, because
 * the join would then have to store that input again at each start. */
static bool can_move_right(const struct condition *c, const struct once_step *join)
{
    return can_move(c, join->right.step) && !c->term.is_correlated;
}

/* Pushes the condition down the tree of steps at *at, as far as it can go. The condition ends as part of an
 * inner join, or in a filter. It doesn't move to a side that an outer join fills with NULLs, where it would
 * miss those rows. */
static void place_condition(struct once_step **at, const struct condition *c)
{
    /* A correlated subquery runs many times, so its uncorrelated part is stored, and runs only once. */
    if (c->term.is_correlated && !once_is_correlated(*at) && (*at)->kind != &once_single_row)
        *at = once_store_new(*at);

    struct once_step *s = (*at)->kind == &once_filter ? (*at)->left.step : *at;
    const struct once_pairing *join = s->kind == &once_join ? once_join_pairing(s) : NULL;
    if ((s->kind == &once_compute || (join && !join->keeps_right)) && can_move(c, s->left.step)) {
        place_condition(&s->left.step, c);
    } else if (join && !join->keeps_left && can_move_right(c, s)) {
        place_condition(&s->right.step, c);
    } else if (join && !join->keeps_left && !join->keeps_right) {
        add_to_join(s, c);
    } else {
        if (s->kind == &once_scan)
            once_scan_narrow(s, &c->scope, c->node);
        if ((*at)->kind != &once_filter)
            *at = once_step_new(s->query, &once_filter, *at);
        once_add_term(*at, &(*at)->terms, &c->term);
    }
}

/* ---- sources ---- */

/* Returns true if the expression may read a column other than a pseudo column or a lambda's parameter.
 * `lambda` is the innermost lambda around the node, or NULL. */
static bool may_read_fields(const struct sql_node *node, const struct sql_node *lambda)
{
    if (!node)
        return false;
    bool may = node->kind == SQL_NODE_COLUMN || node->kind == SQL_NODE_STAR || node->query || node->over;

    if (node->kind == SQL_NODE_COLUMN) {
        for (int i = 0; i < SQL_PSEUDO_COLUMNS; i++)
            may &= strcmp(node->name.text, sql_pseudo_field(i)->name) != 0;
        for (int i = 0; lambda && !node->qualifier.text && i < lambda->names.n; i++)
            may &= strcmp(node->name.text, lambda->names.v[i].text) != 0;
    }
    for (int i = 0; !may && i < node->operands.n; i++)
        may = may_read_fields(node->operands.v[i], node->kind == SQL_NODE_LAMBDA ? node : lambda);
    return may;
}

bool sql_select_needs_sample(const struct sql_select *s)
{
    bool needs = s->from.n > 1 || s->partition_by.n > 0 || may_read_fields(s->where, NULL) ||
                 may_read_fields(s->having, NULL);

    for (int i = 0; !needs && i < s->items.n; i++)
        needs = may_read_fields(s->items.v[i].value, NULL);
    for (int i = 0; !needs && i < s->group_by.n; i++)
        needs = may_read_fields(s->group_by.v[i], NULL);
    for (int i = 0; !needs && i < s->order_by.n; i++)
        needs = may_read_fields(s->order_by.v[i].value, NULL);
    return needs;
}

/* Plans a subquery or a query of WITH as the item `m` of FROM, and adds its columns to the scope. A column
 * named ROWTIME gives the rows their time, for WINDOW and WITHIN. */
static bool add_query(struct once_block *b, struct once_setting at, const struct sql_select *select,
                      struct member *m)
{
    struct once_relation result;

    if (!once_plan(at, select, &result))
        return false;
    m->step = result.step;
    each_value (column, result.columns) {
        enum sql_kind kind = column.field.type->kind;

        column.qualifier = m->qualifier;
        *vector_add(at.query->arena, &b->scope.columns) = column;
        if (strcmp(column.field.name, "ROWTIME") == 0 && !column.field.keeps_case &&
            (kind == SQL_BIGINT || kind == SQL_TIMESTAMP))
            *vector_add(at.query->arena, &m->times) = column.slot;
    }
    return true;
}

/* Plans one item of FROM, and appends it to `members`. A name means a query of WITH if there is one, and
 * otherwise a stream, a table or a topic. */
static bool add_member(struct once_block *b, const struct sql_from *from, struct members *members)
{
    struct once_query *q = b->at.query;
    struct member *m = vector_add(q->arena, members);

    m->qualifier = from->alias.text ?: from->name.text;
    if (!m->qualifier)
        m->qualifier = arena_printf(q->arena, "QUERY%d", members->n);
    for (struct member *other = members->v; other < m; other++)
        if (strcasecmp(other->qualifier, m->qualifier) == 0)
            return sql_fail_at(b->at.error, from->place, "FROM has %s twice; give each its own alias",
                               m->qualifier);
    if (from->kind == SQL_FROM_QUERY)
        return add_query(b, b->at, from->query, m);
    for (const struct once_with *with = b->at.with; with && from->kind == SQL_FROM_NAME;
         with = with->previous) {
        struct once_setting at = b->at;

        ASSERT(from->name.text);
        at.outer = with->outer;
        at.with = with->previous;
        at.depth += with->named->query->depth;
        if (strcmp(with->named->name.text, from->name.text) == 0)
            return add_query(b, at, with->named->query, m);
    }
    q->o->resolver->needs_no_sample = !sql_select_needs_sample(b->select);
    const struct sql_source *source = q->o->resolver->resolve(q->o->resolver, from, b->at.error);
    q->o->resolver->needs_no_sample = false;
    if (!source)
        return false;
    m->step = once_scan_new(q, source, m->qualifier, &b->scope);
    if (!source->is_table)
        *vector_add(q->arena, &m->times) = once_scan_slot(m->step, SQL_ROWTIME);
    return once_check_limits(&b->at, from->place);
}

/* ---- joins ---- */

/* Returns the index of the first waiting item that an equality connects with the `joined` ones, or 0 if there
 * is none. */
static int find_connected(const struct once_step *joined, const struct members *waiting,
                          const struct conditions *conditions)
{
    for (int i = 0; waiting->n > 1 && i < waiting->n; i++)
        each (condition, *conditions)
            if (find_stored_side(condition, joined, waiting->v[i].step) >= 0)
                return i;
    return 0;
}

/* Joins the waiting items to b->step, places the conditions, and empties both lists. Inner joins may have any
 * order, so items that an equality connects go first; that avoids pairing each row with each. */
static bool join_inner(struct once_block *b, struct members *waiting, struct conditions *conditions)
{
    while (waiting->n > 0 && once_check_limits(&b->at, b->select->place)) {
        int next = find_connected(b->step, waiting, conditions);

        b->step = once_join_new(b->step, waiting->v[next].step, &(struct once_pairing){0});
        vector_remove(waiting, next, 1);
    }
    /* Uncorrelated conditions go first, so that they reduce the rows which are stored for the correlated
     * ones. */
    for (int is_correlated = 0; is_correlated <= 1; is_correlated++)
        for (int i = 0; i < conditions->n && once_check_limits(&b->at, b->select->place); i++)
            if (conditions->v[i].term.is_correlated == is_correlated)
                place_condition(&b->step, &conditions->v[i]);
    conditions->n = 0;
    return once_check_limits(&b->at, b->select->place);
}

/* Joins the item `m` at its place in FROM, as an outer join or a join with WITHIN requires. A condition of ON
 * may filter a side beforehand, unless the join keeps all rows of that side. */
static bool join_in_order(struct once_block *b, const struct sql_from *from, const struct member *m)
{
    struct once_pairing pairing = {.keeps_left = from->join == SQL_JOIN_LEFT || from->join == SQL_JOIN_FULL,
                                   .keeps_right =
                                       from->join == SQL_JOIN_RIGHT || from->join == SQL_JOIN_FULL};
    struct conditions on = {0};

    if (from->within.place.p) {
        if (b->times.n == 0 || m->times.n == 0)
            return sql_fail_at(b->at.error, from->within.place,
                               "WITHIN needs on each side a stream, or a subquery that selects ROWTIME");
        pairing.within = from->within;
        pairing.left_times = once_need_slots(b->at.query, b->times);
        pairing.right_times = once_need_slots(b->at.query, m->times);
    }
    if (!split_conditions(b, from->on, &on))
        return false;
    b->step = once_join_new(b->step, m->step, &pairing);
    each (condition, on) {
        if (!pairing.keeps_right && can_move_right(condition, b->step))
            place_condition(&b->step->right.step, condition);
        else if (!pairing.keeps_left && can_move(condition, b->step->left.step))
            place_condition(&b->step->left.step, condition);
        else
            add_to_join(b->step, condition);
    }
    return true;
}

bool once_plan_from(struct once_block *b)
{
    struct once_query *q = b->at.query;
    struct members all = {0}, waiting = {0};
    struct conditions conditions = {0};

    for (int i = 0; i < b->select->from.n; i++) {
        const struct sql_from *from = &b->select->from.v[i];

        if (!add_member(b, from, &all))
            return false;
        if (i == 0) {
            b->step = all.v[i].step;
        } else if ((from->join == SQL_JOIN_INNER || from->join == SQL_JOIN_CROSS) && !from->within.place.p) {
            *vector_add(q->arena, &waiting) = all.v[i];
            if (!split_conditions(b, from->on, &conditions))
                return false;
        } else if (!join_inner(b, &waiting, &conditions) || !join_in_order(b, from, &all.v[i])) {
            return false;
        }
        if (all.v[i].times.n > 0)
            *vector_add(q->arena, &b->times) = all.v[i].times.v[0];
    }
    if (!b->step)
        b->step = once_step_new(q, &once_single_row, NULL);
    return split_conditions(b, b->select->where, &conditions) && join_inner(b, &waiting, &conditions);
}
