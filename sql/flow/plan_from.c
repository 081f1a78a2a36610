/* Plans FROM: finds the inputs, chooses the method of each join, and names the key that the joins give. */
#include "sql/flow/planner.h"

static const char *qualifier_of(const struct sql_from *from)
{
    return from->alias.text ? from->alias.text : from->name.text;
}

/* Resolves one item of FROM, gives its columns their slots, and adds them to the scope. Each input but the
 * first also gets a join, which is planned later. */
static bool add_input(struct sql_planner *p, struct sql_resolver *resolver, int input)
{
    const struct sql_from *from = &p->select->from.v[input];
    struct sql_steps *s = p->steps;

    if (input == SQL_INPUTS_MAX)
        return sql_fail_at(p->error, from->place, "a query can join at most %d sources", SQL_INPUTS_MAX);
    for (int i = 0; i < input; i++)
        if (!strcmp(qualifier_of(&p->select->from.v[i]), qualifier_of(from)))
            return sql_fail_at(p->error, from->place,
                               "two sources have the name %s; give one another with AS", qualifier_of(from));
    const struct sql_source *source = resolver->resolve(resolver, from, p->error);
    if (!source)
        return false;
    vector_add(p->arena, &p->plan->inputs)->source = source;
    s->first_slots[input] = s->slots.n;
    for (int i = 0; i < sql_source_slots(source); i++)
        sql_planner_add_slot(p, NULL);
    int first_column = p->inputs.columns.n;
    p->plan->inputs.v[input].demands =
        sql_source_add_to_scope(source, qualifier_of(from), s->first_slots[input], &p->inputs);
    for (int i = first_column; i < p->inputs.columns.n; i++)
        s->slots.v[p->inputs.columns.v[i].slot] = p->inputs.columns.v[i].field;
    if (input > 0)
        *vector_add(p->arena, &s->joins) =
            (struct sql_join){.number = input - 1, .key_slot = sql_planner_add_slot(p, NULL)};
    return true;
}

static struct sql_slots key_of_input(const struct sql_planner *p, int input)
{
    const struct sql_columns *columns = &p->plan->inputs.v[input].source->columns;
    struct sql_slots key = {0};

    for (int i = 0; i < columns->n; i++)
        if (columns->v[i].part == SQL_IN_KEY)
            *vector_add(p->arena, &key) = p->steps->first_slots[input] + i;
    return key;
}

/* Gives each operand of ON to the side whose columns it reads. */
static bool split_condition(struct sql_planner *p, struct sql_join *j, const struct sql_from *from)
{
    int first_right = p->steps->first_slots[j->number + 1];

    if (from->on->kind != SQL_NODE_EQUAL)
        return sql_fail_at(p->error, from->on->place,
                           "ON must be one equality here, such as a.x = b.y; put other conditions into "
                           "WHERE, or use a one-time query");
    for (int i = 0; i < SQL_SIDES; i++) {
        struct sql_term term = {.node = from->on->operands.v[i]};
        term.value = sql_compile(&p->inputs, term.node, p->error);
        if (!term.value)
            return false;
        struct sql_slots read = sql_planner_slots_read(p, term.value);
        int side = read.n && read.v[0] >= first_right ? SQL_RIGHT : SQL_LEFT;
        if (!read.n || read.v[read.n - 1] >= (side == SQL_LEFT ? first_right : j->key_slot) ||
            j->sides[side].on.node)
            return sql_fail_at(
                p->error, term.node->place,
                "one side of ON must use columns of %s, and the other those of the sources before it",
                qualifier_of(from));
        j->sides[side].on = term;
    }
    return true;
}

/* Chooses the join's method from which of its sides are tables, and refuses the combinations that can't run
 * continuously. `is_on_key` says that the left side of ON is the left rows' key. */
static bool choose_method(struct sql_planner *p, struct sql_join *j, const struct sql_from *from,
                          bool is_on_key)
{
    bool joins_table = p->plan->inputs.v[j->number + 1].source->is_table;
    const struct sql_term *right = &j->sides[SQL_RIGHT].on;
    struct sql_error *e = p->error;

    if (!joins_table) {
        j->method = SQL_STREAM_STREAM;
        if (p->steps->reads_table)
            return sql_fail_at(e, from->place,
                               "a table can't be joined with a stream; name the stream first");
        return from->within.place.p ||
               sql_fail_at(e, from->place,
                           "a join of two streams needs a limit such as WITHIN 1 HOUR before ON; to look "
                           "rows up by their key, join a table or LATEST('topic')");
    }
    if (from->within.place.p)
        return sql_fail_at(e, from->within.place,
                           "WITHIN is only for a join of two streams, and %s is a table", qualifier_of(from));
    struct sql_slots key = key_of_input(p, j->number + 1);
    if (key.n != 1 || key.v[0] != sql_expression_as_slot(right->value)) {
        if (p->steps->reads_table || !key.n)
            return sql_fail_at(
                e, right->node->place,
                "here the table %s can be joined only on its primary key, which must be one column",
                qualifier_of(from));
        j->indexed_key = key;
    }
    if (!p->steps->reads_table)
        j->method = SQL_STREAM_TABLE;
    else
        j->method = is_on_key ? SQL_TABLE_TABLE : SQL_FOREIGN_KEY;
    if (j->method != SQL_TABLE_TABLE && j->sides[SQL_RIGHT].is_outer)
        return sql_fail_at(e, from->place,
                           "a RIGHT or FULL join needs two streams, or the primary keys of two tables; use "
                           "JOIN or LEFT JOIN");
    if (j->method == SQL_FOREIGN_KEY && p->steps->input_window != SQL_WINDOW_NONE)
        return sql_fail_at(e, from->place, "tables with windows can be joined only on their primary keys");
    return true;
}

/* Checks that both sides have the same kind of windows, because a window is part of the key. */
static bool check_windows(struct sql_planner *p, const struct sql_join *j, const struct sql_from *from)
{
    static const char *const KINDS[] = {
        [SQL_WINDOW_NONE] = "no windows",
        [SQL_WINDOW_TUMBLING] = "windows of a fixed size",
        [SQL_WINDOW_HOPPING] = "windows of a fixed size",
        [SQL_WINDOW_SESSION] = "session windows",
    };
    const char *left = KINDS[p->steps->input_window];
    const char *right = KINDS[p->plan->inputs.v[j->number + 1].source->window.kind];

    return !strcmp(left, right) ||
           sql_fail_at(p->error, from->place, "the keys can never match: %s has %s, and %s has %s",
                       qualifier_of(&p->select->from.v[0]), left, qualifier_of(from), right);
}

static bool choose_key_type(struct sql_planner *p, const struct sql_join *j, const struct sql_from *from)
{
    const struct sql_type *left = sql_expression_type(j->sides[SQL_LEFT].on.value);
    const struct sql_type *right = sql_expression_type(j->sides[SQL_RIGHT].on.value);
    const struct sql_type *type = sql_type_common(p->arena, left, right);

    /* Only exact numbers widen, so that different keys stay different. */
    if (!type || (!sql_type_equal(left, right) && type->kind != SQL_BIGINT && type->kind != SQL_DECIMAL))
        return sql_fail_at(p->error, from->on->place,
                           "the sides of ON have different types: %s and %s; use CAST",
                           sql_type_text(p->arena, left), sql_type_text(p->arena, right));
    p->steps->slots.v[j->key_slot].type = type;
    return true;
}

static void plan_within(struct sql_join *j, const struct sql_from *from)
{
    j->sides[SQL_LEFT].reach_ms = from->within.after_ms;
    j->sides[SQL_RIGHT].reach_ms = from->within.before_ms;
    j->awaits_partner = from->within.grace_ms != SQL_UNSET;
    j->grace_ms =
        j->awaits_partner ? from->within.grace_ms : sql_default_grace_ms(2 * from->within.before_ms);
}

/* Makes the join's value of ON the key of the rows. SELECT can name that key by any plain column that equals
 * it. After a FULL JOIN no column does, because either side may be NULL. */
static void take_join_key(struct sql_planner *p, const struct sql_join *j, const struct sql_from *from,
                          bool is_on_key)
{
    if (!is_on_key || from->join == SQL_JOIN_FULL)
        p->joined_on.n = 0;
    for (int side = 0; side < SQL_SIDES && from->join != SQL_JOIN_FULL; side++)
        *vector_add(p->arena, &p->joined_on) = j->sides[side].on.node;
    p->key.n = 0;
    sql_planner_add_key(p, j->key_slot, p->steps->slots.v[j->key_slot].type, NULL);
    each_value (node, p->joined_on)
        if (node->kind == SQL_NODE_COLUMN)
            *vector_add(p->arena, &p->key.v[0].names) = node;
}

static bool plan_join(struct sql_planner *p, struct sql_join *j)
{
    const struct sql_from *from = &p->select->from.v[j->number + 1];
    struct sql_term *left = &j->sides[SQL_LEFT].on;

    j->sides[SQL_LEFT].is_outer = from->join == SQL_JOIN_LEFT || from->join == SQL_JOIN_FULL;
    j->sides[SQL_RIGHT].is_outer = from->join == SQL_JOIN_RIGHT || from->join == SQL_JOIN_FULL;
    j->left_key = sql_planner_key_slots(p);
    if (!split_condition(p, j, from))
        return false;
    bool is_on_key = sql_planner_find(p, &p->joined_on, left->node) >= 0;
    if (is_on_key)
        left->value = sql_expression_slot(p->plan->context, p->key.v[0].slot, p->key.v[0].type);
    if (!check_windows(p, j, from) || !choose_method(p, j, from, is_on_key) || !choose_key_type(p, j, from))
        return false;
    if (j->method == SQL_STREAM_STREAM)
        plan_within(j, from);
    if (j->method != SQL_FOREIGN_KEY)
        take_join_key(p, j, from, is_on_key);
    return true;
}

static bool has_column(const struct sql_scope *scope, const char *name)
{
    each (column, scope->columns)
        if (!strcmp(column->field.name, name))
            return true;
    return false;
}

/* A key that equals no column becomes the column ROWKEY, or ROWKEY_1 and so on if a source has that name. */
static void add_synthetic_key(struct sql_planner *p, struct sql_key_column *key)
{
    const char *name = "ROWKEY";

    for (int number = 1; has_column(&p->inputs, name); number++)
        name = arena_printf(p->arena, "ROWKEY_%d", number);
    *vector_insert(p->arena, &p->inputs.columns, 0) =
        (struct sql_scope_column){.field = {.name = name, .type = key->type}, .slot = key->slot};
    *vector_add(p->arena, &key->names) = sql_planner_column(p, NULL, name);
}

bool sql_plan_from(struct sql_planner *p, struct sql_resolver *resolver)
{
    for (int i = 0; i < p->select->from.n; i++)
        if (!add_input(p, resolver, i))
            return false;

    const struct sql_source *first = p->plan->inputs.v[0].source;
    p->plan->result = (struct sql_source){
        .is_table = first->is_table, .key = first->key, .value = first->value, .window = first->window};
    p->steps->reads_table = first->is_table;
    p->steps->input_window = first->window.kind;
    for (int i = 0; i < first->columns.n; i++) {
        const struct sql_field *field = &first->columns.v[i].field;
        if (first->columns.v[i].part == SQL_IN_KEY)
            sql_planner_add_key(p, i, field->type,
                                sql_planner_column(p, qualifier_of(&p->select->from.v[0]), field->name));
    }
    if (p->key.n == 1)
        *vector_add(p->arena, &p->joined_on) = p->key.v[0].names.v[0];

    each (join, p->steps->joins)
        if (!plan_join(p, join))
            return false;
    if (p->key.n == 1 && !p->key.v[0].names.n)
        add_synthetic_key(p, &p->key.v[0]);
    p->steps->input_key = sql_planner_key_slots(p);
    return true;
}
