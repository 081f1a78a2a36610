#include "sql/flink/flink.h"
#include "sql/syntax/parse.h"
#include <inttypes.h>

struct printer {
    const struct sql_flink_query *query;
    const struct sql_select *select;
    struct arena *arena;
    struct sql_scope scope;
    const char **slots; /* each slot's name in Flink SQL; NULL if Flink's tables lack that column */
    struct sql_error *error;
    bool has_failed; /* Printing goes on after an error, but only the first error is kept. */
};
#define TEXT(...) arena_printf(p->arena, __VA_ARGS__)

/* The names of the first and the second input in the printed query. */
static const char *const aliases[] = {"a", "b"};

/* Fails the translation, and returns an empty text, so that callers need no checks. */
static const char *refuse(struct printer *p, struct slice place, const char *what)
{
    if (!p->has_failed)
        sql_fail_at(p->error, place, "%s can't be printed for Flink; see \"Flink\" in docs/sql.md", what);
    p->has_failed = true;
    return "";
}

static const char *quoted_name(struct printer *p, const char *name)
{
    if (strchr(name, '`'))
        return refuse(p, SLICE_NULL, "a name with a backtick");
    return TEXT("`%s`", name);
}

static const char *type_name(struct printer *p, const struct sql_field *field)
{
    enum sql_kind kind = field->type->kind;

    if (kind == SQL_NULL || kind == SQL_DECIMAL || kind > SQL_STRING)
        return refuse(p, SLICE_NULL, TEXT("the %s column %s", sql_kind_name(kind), field->name));
    return sql_kind_name(kind);
}

/* Prints a duration as an INTERVAL, in which Flink allows only two digits for the days. */
static const char *interval(struct printer *p, int64_t ms, struct slice place)
{
    int64_t s = ms / 1000;

    if (ms == SQL_UNSET)
        return refuse(p, place, "a window or join without a GRACE PERIOD");
    if (ms % 1000 != 0 || s / 86400 > 99)
        return refuse(p, place, "a duration with a fraction of a second, or of 100 days or more,");
    return TEXT("INTERVAL '%d %02d:%02d:%02d' DAY TO SECOND", (int)(s / 86400), (int)(s / 3600 % 24),
                (int)(s / 60 % 60), (int)(s % 60));
}

/* ---- expressions ---- */

#define OPERATOR(kind, symbol)                                                                               \
    {                                                                                                        \
        SQL_NODE_##kind, NULL, "(", " " symbol " ", ")"                                                      \
    }
/* In KSQL a comparison with NULL is false, and in Flink it is NULL. */
#define COMPARISON(kind, symbol)                                                                             \
    {                                                                                                        \
        SQL_NODE_##kind, NULL, "((", " " symbol " ", ") IS TRUE)"                                            \
    }

/* How each supported operator and function is printed. */
static const struct form {
    enum sql_node_kind kind;
    const char *function;
    const char *before, *between, *after; /* the text before, between and after the operands */
} forms[] = {
    OPERATOR(ADD, "+"),
    OPERATOR(SUBTRACT, "-"),
    OPERATOR(MULTIPLY, "*"),
    OPERATOR(AND, "AND"),
    OPERATOR(OR, "OR"),
    COMPARISON(EQUAL, "="),
    COMPARISON(NOT_EQUAL, "<>"),
    COMPARISON(LESS, "<"),
    COMPARISON(LESS_EQUAL, "<="),
    COMPARISON(GREATER, ">"),
    COMPARISON(GREATER_EQUAL, ">="),
    {SQL_NODE_NOT, NULL, "(NOT ", "", ")"},
    {SQL_NODE_IS_NULL, NULL, "(", "", " IS NULL)"},
    {SQL_NODE_TRUE, NULL, "TRUE", "", ""},
    {SQL_NODE_FALSE, NULL, "FALSE", "", ""},
    {SQL_NODE_CALL, "COUNT", "COUNT(", "", ")"},
    {SQL_NODE_CALL, "SUM", "COALESCE(SUM(", "", "), 0)"},
    {SQL_NODE_CALL, "MIN", "MIN(", "", ")"},
    {SQL_NODE_CALL, "MAX", "MAX(", "", ")"},
    {SQL_NODE_CALL, "AVG", "COALESCE(AVG(CAST(", "", " AS DOUBLE)), 0)"},
};

/* Prints a column. KSQL has a window's bounds as milliseconds, so Flink's timestamps are converted. */
static const char *column(struct printer *p, const struct sql_node *node)
{
    struct sql_error ignored;

    if (node->kind != SQL_NODE_COLUMN)
        return refuse(p, node->place, "an expression in GROUP BY or ON");
    for (int i = 0; i < 2 && p->select->window.kind != SQL_WINDOW_NONE; i++)
        if (strcmp(node->name.text, i ? "WINDOWEND" : "WINDOWSTART") == 0)
            return TEXT("(UNIX_TIMESTAMP(CAST(window_%s AS STRING)) * 1000)", i ? "end" : "start");

    const struct sql_scope_column *found = sql_scope_find(&p->scope, node, &ignored);
    if (!found || !p->slots[found->slot])
        return refuse(p, node->place, "this column");
    return p->slots[found->slot];
}

static const struct sql_type *type_of(struct printer *p, const struct sql_node *node)
{
    struct sql_error ignored;
    const struct sql_expression *compiled = sql_compile(&p->scope, node, &ignored);

    return compiled ? sql_expression_type(compiled) : sql_type_of(SQL_NULL);
}

static const char *expression(struct printer *p, const struct sql_node *node);

/* Prints a chain of ANDs or ORs in nested halves. Flink would parse a flat chain into a tree as deep as the
 * chain is long. */
static const char *chain(struct printer *p, const struct form *f, const struct sql_node *const *operands,
                         int n)
{
    if (n == 1)
        return expression(p, operands[0]);

    const char *left = chain(p, f, operands, n / 2);
    return TEXT("%s%s%s%s%s", f->before, left, f->between, chain(p, f, operands + n / 2, n - n / 2),
                f->after);
}

static const char *expression(struct printer *p, const struct sql_node *node)
{
    if (node->kind == SQL_NODE_COLUMN)
        return column(p, node);
    if (node->kind == SQL_NODE_NUMBER)
        return arena_str(p->arena, node->literal);
    if (node->kind == SQL_NODE_STRING)
        return sql_quote_string(p->arena, node->literal);
    if (node->is_distinct || (node->kind == SQL_NODE_ADD && type_of(p, node)->kind == SQL_STRING))
        return refuse(p, node->place, "this expression");
    if (node->kind >= SQL_NODE_LESS && node->kind <= SQL_NODE_GREATER_EQUAL &&
        (type_of(p, node->operands.v[0])->holds_times || type_of(p, node->operands.v[1])->holds_times))
        return refuse(p, node->place, "a comparison of times that are written as text");
    for (const struct form *f = forms; f < forms + sizeof(forms) / sizeof(forms[0]); f++) {
        if (f->kind != node->kind || (f->function && strcmp(f->function, node->name.text) != 0))
            continue;
        if (node->kind == SQL_NODE_AND || node->kind == SQL_NODE_OR)
            return chain(p, f, node->operands.v, node->operands.n);

        const char *operands = f->function && node->operands.n == 0 ? "*" : "";
        for (int i = 0; i < node->operands.n; i++)
            operands = TEXT("%s%s%s", operands, i > 0 ? f->between : "", expression(p, node->operands.v[i]));
        return TEXT("%s%s%s", f->before, operands, f->after);
    }
    return refuse(p, node->place, "this expression");
}

/* ---- tables ---- */

static const char *create_table(struct printer *p, const char *topic, const char *columns,
                                const char *options)
{
    return TEXT("CREATE TABLE %s (%s\n) WITH (\n  'connector' = 'kafka',\n  'topic' = %s,\n"
                "  'properties.bootstrap.servers' = %s,\n  'value.format' = 'json'%s\n);\n",
                quoted_name(p, topic), columns, sql_quote_string(p->arena, SLICE(topic)),
                sql_quote_string(p->arena, SLICE(p->query->brokers)), options);
}

/* Returns the field's name as the topic's records spell it, because Flink matches JSON's names exactly, while
 * KSQL ignores their case. */
static const char *spelling(struct printer *p, const struct sql_source *sample, const struct sql_field *field)
{
    const char *name = NULL;
    int found = 0;

    each (column, sample->columns) {
        const bool matches = field->keeps_case ? strcmp(column->field.name, field->name) == 0
                                               : strcasecmp(column->field.name, field->name) == 0;

        if (matches) {
            name = column->field.name;
            found++;
        }
    }
    if (found != 1)
        return refuse(
            p, SLICE_NULL,
            TEXT("%s has %d spellings in a sample of %s, so it", field->name, found, sample->topic));
    return quoted_name(p, name);
}

/* Returns the grace period of the query's window or join, which in Flink is the delay of the watermark. */
static const char *watermark_delay(struct printer *p)
{
    const struct sql_within *within = &p->select->from.v[p->select->from.n - 1].within;

    if (p->select->window.kind != SQL_WINDOW_NONE)
        return interval(p, p->select->window.grace_ms, p->select->window.place);
    return interval(p, within->place.p ? within->grace_ms : 0, within->place);
}

/* Prints CREATE TABLE for one input, with the columns that the query uses. Also adds the input to the scope,
 * and names those columns in p->slots. */
static const char *input_table(struct printer *p, int input, const struct sql_source *sample, int first_slot)
{
    const struct sql_from *from = &p->select->from.v[input];
    const struct sql_source *source = p->query->plan->inputs.v[input].source;
    const char *columns = "";
    const char *key = "";

    if (source->is_table) /* With tombstones, Flink's temporal join gives other rows than weir's join. */
        refuse(p, from->place, "a query that reads a table");
    if (source->value.kind != SQL_SERDE_JSON || source->value.is_unwrapped ||
        source->window.kind != SQL_WINDOW_NONE || source->timestamp_column || source->shows_tombstones)
        refuse(p, from->place,
               "a source with windows, a TIMESTAMP property, or other values than JSON objects");
    sql_source_add_to_scope(source, from->alias.text ? from->alias.text : from->name.text, first_slot,
                            &p->scope);
    for (int i = 0; i < source->columns.n; i++) {
        const struct sql_column *c = &source->columns.v[i];
        bool is_key = c->part == SQL_IN_KEY && source->key.kind == SQL_SERDE_KAFKA;

        if (!p->query->plan->inputs.v[input].is_used[i] || (c->part != SQL_IN_VALUE && !is_key))
            continue;

        const char *name = is_key ? "ROWKEY" : spelling(p, sample, &c->field);
        p->slots[first_slot + i] = TEXT("%s.%s", aliases[input], name);
        columns = TEXT("%s\n  %s %s,", columns, name, type_name(p, &c->field));
        if (is_key)
            key = ",\n  'key.format' = 'raw',\n  'key.fields' = 'ROWKEY',\n  'value.fields-include' = "
                  "'EXCEPT_KEY'";
    }
    columns = TEXT(
        "%s\n  ROWTIME TIMESTAMP_LTZ(3) METADATA FROM 'timestamp',\n  WATERMARK FOR ROWTIME AS ROWTIME - %s",
        columns, watermark_delay(p));
    return create_table(p, source->topic, columns,
                        TEXT(",\n  'properties.isolation.level' = 'read_committed',\n  'scan.startup.mode' = "
                             "'earliest-offset'%s",
                             key));
}

/* Prints the table for the results, and the INSERT INTO. Flink can't write ksqlDB's keys, so it gets a topic
 * of its own, whose values have all columns. */
static const char *insert_clause(struct printer *p, const struct sql_items *items)
{
    const struct sql_columns *result = &p->query->plan->result.columns;
    const char *topic = TEXT("%s-flink", p->query->sink_topic);
    const char *columns = "";

    for (int i = 0; i < items->n; i++)
        each (c, *result)
            if (strcmp(c->field.name, items->v[i].alias.text) == 0)
                columns = TEXT("%s%s\n  %s %s", columns, i > 0 ? "," : "", quoted_name(p, c->field.name),
                               type_name(p, &c->field));
    return TEXT("%sINSERT INTO %s\n", create_table(p, topic, columns, ""), quoted_name(p, topic));
}

/* ---- the query ---- */

static const char *join_clause(struct printer *p)
{
    const struct sql_from *from = &p->select->from.v[1];
    const struct sql_source *right = p->query->plan->inputs.v[1].source;
    const struct sql_within *within = &from->within;

    if ((from->join != SQL_JOIN_INNER && from->join != SQL_JOIN_LEFT) || from->on->kind != SQL_NODE_EQUAL ||
        strcmp(right->topic, p->query->plan->inputs.v[0].source->topic) == 0)
        return refuse(p, from->place,
                      "a join other than INNER or LEFT, with one equality and another topic,");
    return TEXT("\n%s %s AS b ON %s = %s\n  AND b.ROWTIME BETWEEN a.ROWTIME - %s AND a.ROWTIME + %s",
                from->join == SQL_JOIN_LEFT ? "LEFT JOIN" : "JOIN", quoted_name(p, right->topic),
                column(p, from->on->operands.v[0]), column(p, from->on->operands.v[1]),
                interval(p, within->before_ms, within->place), interval(p, within->after_ms, within->place));
}

static const char *from_clause(struct printer *p)
{
    const struct sql_window *w = &p->select->window;
    const char *table = quoted_name(p, p->query->plan->inputs.v[0].source->topic);

    if (w->kind == SQL_WINDOW_NONE)
        return TEXT("%s AS a%s", table, p->select->from.n > 1 ? join_clause(p) : "");
    if (w->kind == SQL_WINDOW_SESSION || w->size_ms % w->advance_ms != 0 || p->select->from.n > 1)
        return refuse(p, w->place,
                      "a session, a window on a join, or a size that is no multiple of the advance");
    if (w->kind == SQL_WINDOW_TUMBLING)
        return TEXT("TABLE(TUMBLE(TABLE %s, DESCRIPTOR(ROWTIME), %s)) AS a", table,
                    interval(p, w->size_ms, w->place));
    return TEXT("TABLE(HOP(TABLE %s, DESCRIPTOR(ROWTIME), %s, %s)) AS a", table,
                interval(p, w->advance_ms, w->place), interval(p, w->size_ms, w->place));
}

static const char *select_statement(struct printer *p, const struct sql_items *items)
{
    const struct sql_select *s = p->select;
    const char *text = "SELECT";
    const char *groups = s->window.kind == SQL_WINDOW_NONE ? "" : "\nGROUP BY window_start, window_end";
    const char *where = s->where ? TEXT("\nWHERE %s", expression(p, s->where)) : "";

    for (int i = 0; i < items->n; i++)
        text = TEXT("%s%s\n  %s AS %s", text, i > 0 ? "," : "", expression(p, items->v[i].value),
                    quoted_name(p, items->v[i].alias.text));
    /* KSQL leaves out a row whose GROUP BY term is NULL, so Flink needs a condition for that. */
    for (int i = 0; i < s->group_by.n; i++) {
        groups = TEXT("%s, %s", groups, column(p, s->group_by.v[i]));
        where =
            TEXT("%s%s %s IS NOT NULL", where, where[0] ? " AND" : "\nWHERE", column(p, s->group_by.v[i]));
    }
    return TEXT("%s\nFROM %s%s%s%s;\n", text, from_clause(p), where, groups,
                s->having ? TEXT("\nHAVING %s", expression(p, s->having)) : "");
}

const char *sql_flink_print(struct sql_cluster *cluster, const struct sql_flink_query *query,
                            struct sql_error *e)
{
    const struct sql_plan *plan = query->plan;
    const struct sql_select *s = plan->select;
    struct printer *p = &(struct printer){.query = query,
                                          .select = s,
                                          .arena = plan->context->arena,
                                          .scope.context = plan->context,
                                          .error = e};
    const char *text =
        "SET 'table.local-time-zone' = 'UTC';\nSET 'table.exec.source.idle-timeout' = '1 min';\n";
    int first_slots = sql_source_slots(plan->inputs.v[0].source);
    struct sql_items items = {0};

    if (s->from.n > 2 || s->partition_by.n > 0 || s->limit != SQL_UNSET)
        refuse(p, SLICE_NULL, "a query with PARTITION BY, LIMIT or several joins");
    if (plan->result.is_table && s->window.kind == SQL_WINDOW_NONE)
        refuse(p, SLICE_NULL, "a result that is a table without windows");
    p->slots = arena_array(p->arena, *p->slots,
                           first_slots + sql_source_slots(plan->inputs.v[s->from.n - 1].source));
    for (int i = 0; i < s->from.n && !p->has_failed; i++) {
        const struct sql_source *sample =
            sql_source_infer(cluster, p->arena, plan->inputs.v[i].source->topic, e);

        if (!sample)
            return NULL;
        text = TEXT("%s%s", text, input_table(p, i, sample, i * first_slots));
    }
    if (p->has_failed || !sql_expand_items(&p->scope, &s->items, &items, e))
        return NULL;
    text =
        TEXT("%s%s%s", text, query->sink_topic ? insert_clause(p, &items) : "", select_statement(p, &items));
    return p->has_failed ? NULL : text;
}
