/* Plans a continuous query clause by clause, and tracks what each clause does to the rows' key. */
#include "sql/flow/planner.h"

enum { TERMS_MAX = 100, HOPS_MAX = 20 * 1000, DAY_MS = 24 * 3600 * 1000 };

int sql_planner_add_slot(struct sql_planner *p, const struct sql_type *type)
{
    *vector_add(p->arena, &p->steps->slots) = (struct sql_field){.name = "", .type = type};
    return p->steps->slots.n - 1;
}

void sql_planner_add_key(struct sql_planner *p, int slot, const struct sql_type *type,
                         const struct sql_node *name)
{
    struct sql_key_column *key = vector_add(p->arena, &p->key);

    *key = (struct sql_key_column){.slot = slot, .type = type};
    if (name)
        *vector_add(p->arena, &key->names) = name;
}

struct sql_slots sql_planner_key_slots(const struct sql_planner *p)
{
    struct sql_slots slots = {0};

    each (column, p->key)
        *vector_add(p->arena, &slots) = column->slot;
    return slots;
}

static struct sql_slots marked_slots(struct arena *a, const bool *is_used, int from, int to)
{
    struct sql_slots slots = {0};

    for (int slot = from; slot < to; slot++)
        if (is_used[slot])
            *vector_add(a, &slots) = slot;
    return slots;
}

struct sql_slots sql_planner_slots_read(const struct sql_planner *p, const struct sql_expression *x)
{
    bool *is_used = arena_alloc(p->arena, p->steps->slots.n);

    sql_expression_mark_slots(x, is_used);
    return marked_slots(p->arena, is_used, 0, p->steps->slots.n);
}

const struct sql_node *sql_planner_column(const struct sql_planner *p, const char *qualifier,
                                          const char *name)
{
    struct sql_node *node = arena_alloc(p->arena, sizeof *node);

    *node = (struct sql_node){
        .kind = SQL_NODE_COLUMN, .depth = 1, .name.text = name, .qualifier.text = qualifier};
    return node;
}

int sql_planner_find(const struct sql_planner *p, const struct sql_nodes *nodes, const struct sql_node *node)
{
    for (int i = 0; i < nodes->n; i++)
        if (sql_nodes_equal(&p->inputs, nodes->v[i], node))
            return i;
    return -1;
}

int sql_plan_input_of(const struct sql_plan *plan, int slot)
{
    int input = plan->inputs.n - 1;

    while (plan->steps->first_slots[input] > slot)
        input--;
    return input;
}

int64_t sql_default_grace_ms(int64_t window_ms)
{
    return max(DAY_MS - window_ms, 0);
}

/* ---- what only a one-time query can do ---- */

static bool refuse(struct sql_error *e, struct slice place, const char *feature, const char *advice)
{
    return sql_fail_at(e, place, "%s works only in a one-time query, which is a SELECT without EMIT; %s",
                       feature, advice);
}

static const char CREATE_FIRST[] =
    "make the inner query a stream or table of its own with CREATE, and read or join that";

static bool check_node(const struct sql_node *node, struct sql_error *e)
{
    if (!node)
        return true;
    if (node->query)
        return refuse(e, node->place, "a subquery", CREATE_FIRST);
    if (node->is_distinct)
        return refuse(e, node->place, "DISTINCT", "use COUNT_DISTINCT or COLLECT_SET");
    if (node->over)
        return refuse(e, node->place, "OVER", "use WINDOW and GROUP BY");
    each_value (operand, node->operands)
        if (!check_node(operand, e))
            return false;
    return true;
}

/* Refuses the clauses that a continuous query can't have, each with advice on what to write instead. */
static bool check_clauses(const struct sql_select *s, enum sql_purpose purpose, struct sql_error *e)
{
    if (s->with.n)
        return refuse(e, s->with.v[0].name.place, "WITH", CREATE_FIRST);
    if (s->combination != SQL_SINGLE)
        return refuse(e, s->right->place, "UNION, INTERSECT or EXCEPT", "INSERT INTO merges streams");
    if (s->order_by.n)
        return refuse(e, s->order_by.v[0].value->place, "ORDER BY",
                      "sort the result when you read it, or use TOPK");
    if (s->is_distinct)
        return refuse(e, s->place, "DISTINCT", "use GROUP BY");
    if (s->offset > 0)
        return refuse(e, s->place, "OFFSET", "use a condition on ROWOFFSET or ROWTIME");
    if (!s->from.n)
        return refuse(e, s->place, "SELECT without FROM", "name a stream or a table");
    if (s->limit != SQL_UNSET && purpose == SQL_FOR_TOPIC)
        return sql_fail_at(e, s->place, "a persistent query never ends, so it can't have a LIMIT");
    for (int i = 0; i < s->from.n; i++) {
        if (s->from.v[i].kind == SQL_FROM_QUERY)
            return refuse(e, s->from.v[i].place, "a subquery", CREATE_FIRST);
        if (i > 0 && !s->from.v[i].on)
            return refuse(e, s->from.v[i].place, "a join without ON", "write JOIN b ON a.x = b.y");
    }
    each (item, s->items)
        if (!check_node(item->value, e))
            return false;
    return check_node(s->where, e) && check_node(s->having, e);
}

/* ---- clauses ---- */

static bool plan_where(struct sql_planner *p)
{
    if (!p->select->where)
        return true;
    p->steps->where = sql_compile_as(&p->inputs, p->select->where, sql_type_of(SQL_BOOLEAN), p->error);
    return p->steps->where != NULL;
}

/* Returns true if the expression reads anything but the key columns of the first input. */
static bool reads_value(const struct sql_planner *p, const struct sql_expression *x)
{
    const struct sql_columns *columns = &p->plan->inputs.v[0].source->columns;
    struct sql_slots slots = sql_planner_slots_read(p, x);

    each_value (slot, slots)
        if (slot >= columns->n || columns->v[slot].part != SQL_IN_KEY)
            return true;
    return false;
}

/* Makes the terms of GROUP BY or PARTITION BY the key. */
static bool plan_new_key(struct sql_planner *p, const struct sql_nodes *nodes, struct sql_terms *terms)
{
    if (nodes->n > TERMS_MAX)
        return sql_fail_at(p->error, nodes->v[TERMS_MAX]->place, "a key can have at most %d columns",
                           TERMS_MAX);
    p->key.n = 0;
    for (int i = 0; i < nodes->n; i++) {
        const struct sql_node *node = nodes->v[i];
        const struct sql_expression *value = sql_compile(&p->inputs, node, p->error);
        if (!value)
            return false;
        const struct sql_type *type = sql_expression_type(value);
        if (type->kind == SQL_NULL)
            return sql_fail_at(p->error, node->place, "NULL can't be a column of a key");
        if (sql_planner_find(p, &(struct sql_nodes){.v = nodes->v, .n = i}, node) >= 0)
            return sql_fail_at(p->error, node->place, "the key has this expression twice");
        int slot = p->steps->is_grouped ? SQL_GROUP_TERMS + i : sql_planner_add_slot(p, type);
        *vector_add(p->arena, terms) = (struct sql_term){node, value, slot, reads_value(p, value)};
        sql_planner_add_key(p, slot, type, node);
    }
    return true;
}

static bool plan_partition_by(struct sql_planner *p)
{
    const struct sql_nodes *nodes = &p->select->partition_by;

    if (!nodes->n)
        return true;
    if (p->plan->result.is_table)
        return sql_fail_at(p->error, nodes->v[0]->place,
                           "PARTITION BY works only on a stream; a table gets a new key from GROUP BY");
    p->steps->drops_key = nodes->n == 1 && nodes->v[0]->kind == SQL_NODE_NULL;
    if (!p->steps->drops_key)
        return plan_new_key(p, nodes, &p->steps->partition_by);
    p->key.n = 0;
    p->plan->result.window = (struct sql_window){0};
    return true;
}

/* Returns the window's grace period. If the query names none, EMIT FINAL has no grace. Otherwise a window
 * stays open until a day after its start, but no longer than its RETENTION. */
static int64_t choose_grace_ms(const struct sql_window *w, const struct sql_select *select)
{
    if (w->grace_ms != SQL_UNSET)
        return w->grace_ms;
    if (select->emit == SQL_EMIT_FINAL)
        return 0;
    return min(sql_default_grace_ms(w->size_ms),
               w->retention_ms == SQL_UNSET ? INT64_MAX : max(w->retention_ms - w->size_ms, 0));
}

int64_t sql_window_lifetime_ms(const struct sql_source *result, const struct sql_select *select)
{
    const struct sql_window *w = &result->window;

    return result->is_table && w->kind != SQL_WINDOW_NONE ? w->size_ms + choose_grace_ms(w, select) : 0;
}

static bool plan_window(struct sql_planner *p)
{
    struct sql_window w = p->select->window;
    bool is_final = p->select->emit == SQL_EMIT_FINAL;

    if (w.kind == SQL_WINDOW_NONE)
        return !is_final || sql_fail_at(p->error, p->select->place,
                                        "EMIT FINAL needs a WINDOW; add one, or use EMIT CHANGES");
    if (!p->steps->is_grouped)
        return sql_fail_at(p->error, w.place, "a WINDOW needs GROUP BY or an aggregate");
    if (p->steps->reads_table)
        return sql_fail_at(p->error, w.place,
                           "a WINDOW works only on a stream, and this query reads a table");
    if (w.kind == SQL_WINDOW_HOPPING && (w.size_ms - 1) / w.advance_ms >= HOPS_MAX)
        return sql_fail_at(p->error, w.place, "each row would be in more than %d windows; raise ADVANCE BY",
                           HOPS_MAX);
    int64_t longest_grace = w.retention_ms == SQL_UNSET ? INT64_MAX : w.retention_ms - w.size_ms;
    if (longest_grace < max(w.grace_ms, 0))
        return sql_fail_at(p->error, w.place,
                           "RETENTION must be at least the window's size plus its grace period");
    w.grace_ms = choose_grace_ms(&w, p->select);
    p->steps->window = w;
    return true;
}

static bool plan_group_by(struct sql_planner *p)
{
    const struct sql_select *s = p->select;
    bool is_grouped = s->group_by.n || sql_find_call(s->having, SQL_FUNCTION_AGGREGATE);

    for (int i = 0; i < s->items.n && !is_grouped; i++)
        is_grouped = sql_find_call(s->items.v[i].value, SQL_FUNCTION_AGGREGATE) != NULL;
    if (!is_grouped)
        return !s->having ||
               sql_fail_at(p->error, s->having->place, "HAVING needs GROUP BY or an aggregate; use WHERE");
    p->steps->is_grouped = p->plan->result.is_table = true;
    p->plan->result.window = s->window;
    p->plan->result.window.place = SLICE_NULL;
    return plan_new_key(p, &s->group_by, &p->steps->group_by);
}

/* ---- the slots that must be decoded and stored ---- */

static void mark_calls(const struct sql_planned_calls *calls, bool *is_used)
{
    each (call, *calls)
        for (int k = 0; k < call->compiled->call.n_arguments; k++)
            sql_expression_mark_slots(call->compiled->arguments[k], is_used);
}

static void mark_terms(const struct sql_terms *terms, bool *is_used)
{
    each (term, *terms)
        sql_expression_mark_slots(term->value, is_used);
}

static void mark_slots(const struct sql_slots *slots, bool *is_used)
{
    each_value (slot, *slots)
        is_used[slot] = true;
}

/* Finds the slots that each input must decode, and that each join must store. It goes from the last step to
 * the first, so that a join stores only what later steps need. */
static void find_used_slots(struct sql_planner *p)
{
    struct sql_steps *s = p->steps;
    bool *is_used = arena_alloc(p->arena, s->slots.n);

    for (int i = 0; i < s->columns.n && !s->is_grouped; i++)
        sql_expression_mark_slots(s->columns.v[i].value, is_used);
    mark_calls(&s->aggregates, is_used);
    mark_calls(&s->table_functions, is_used);
    mark_terms(&s->group_by, is_used);
    mark_terms(&s->partition_by, is_used);
    if (s->where)
        sql_expression_mark_slots(s->where, is_used);
    if (s->reads_table)
        mark_slots(&s->input_key, is_used);
    for (int i = s->joins.n - 1; i >= 0; i--) {
        struct sql_join *j = &s->joins.v[i];
        if (j->method == SQL_FOREIGN_KEY)
            mark_slots(&j->left_key, is_used);
        j->sides[SQL_LEFT].stored = marked_slots(p->arena, is_used, 0, s->first_slots[i + 1]);
        j->sides[SQL_RIGHT].stored = marked_slots(p->arena, is_used, s->first_slots[i + 1], j->key_slot);
        mark_slots(&j->indexed_key, is_used);
        for (int side = 0; side < SQL_SIDES; side++)
            sql_expression_mark_slots(j->sides[side].on.value, is_used);
    }
    for (int i = 0; i < p->plan->inputs.n; i++) {
        struct sql_input *input = &p->plan->inputs.v[i];
        bool *pseudo = is_used + s->first_slots[i] + input->source->columns.n;
        pseudo[SQL_ROWTIME] = pseudo[SQL_ROWPARTITION] = true;
        if (s->input_window != SQL_WINDOW_NONE)
            pseudo[SQL_WINDOWSTART] = pseudo[SQL_WINDOWEND] = true;
        input->is_used = is_used + s->first_slots[i];
    }
}

const struct sql_plan *sql_plan_query(struct sql_context *context, const struct sql_select *select,
                                      struct sql_resolver *resolver, enum sql_purpose purpose,
                                      struct sql_error *e)
{
    struct sql_planner p = {.arena = context->arena, .error = e, .select = select, .inputs.context = context};

    context->writes_topic = purpose == SQL_FOR_TOPIC;
    p.steps = arena_alloc(p.arena, sizeof *p.steps);
    *p.steps = (struct sql_steps){.purpose = purpose};
    p.plan = arena_alloc(p.arena, sizeof *p.plan);
    *p.plan = (struct sql_plan){.context = context, .select = select, .steps = p.steps};
    if (!check_clauses(select, purpose, e) || !sql_plan_from(&p, resolver) || !plan_where(&p) ||
        !plan_group_by(&p) || !plan_window(&p) || !plan_partition_by(&p) || !sql_plan_columns(&p))
        return NULL;
    find_used_slots(&p);
    p.plan->state_layout = sql_plan_layout(&p);
    return p.plan;
}
