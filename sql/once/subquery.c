/* Runs the subqueries in expressions. An uncorrelated subquery runs once. A correlated one runs once for each
 * set of parameters, which are the values that it reads from outer queries. */
#include "sql/once/step.h"

struct once_results {
    /* The result of a subquery without parameters. For IN, the result for a value that isn't in the table. */
    struct sql_value constant;
    /* These work on a table of the known results. Its key is the parameters, and the value that IN seeks. */
    sqlite3_stmt *put, *get;
};

#define BOOLEAN(is_true) SQL_INTEGER_VALUE(SQL_BOOLEAN, is_true)

static void create_table(struct once_query *q, struct once_results *r)
{
    struct once_database *d = once_database(q);
    int t = q->n_tables++;

    once_execute(d, "CREATE TABLE t%d(key PRIMARY KEY, result) WITHOUT ROWID", t);
    r->put = once_prepare(d, "INSERT OR IGNORE INTO t%d VALUES (?, ?)", t);
    r->get = once_prepare(d, "SELECT result FROM t%d WHERE key = ?", t);
}

static void bind_key(struct once_subquery *s, sqlite3_stmt *statement, const struct sql_value *sought)
{
    struct once_query *q = s->step->query;

    once_pack_slots(q, &s->parameters);
    sql_value_pack(&q->packed, sought);
    once_bind(&q->database, statement, 1, bytes_slice(&q->packed));
}

static void remember(struct once_subquery *s, const struct sql_value *sought, const struct sql_value *result)
{
    struct once_query *q = s->step->query;

    bind_key(s, s->results->put, sought);
    q->packed.len = 0;
    sql_value_pack(&q->packed, result);
    once_bind(&q->database, s->results->put, 2, bytes_slice(&q->packed));
    once_fetch(&q->database, s->results->put);
}

/* Looks up the result for the current parameters and `sought`. Returns false if no result is stored. */
static bool recall(struct once_subquery *s, const struct sql_value *sought, struct arena *a,
                   struct sql_value *result)
{
    struct once_query *q = s->step->query;

    bind_key(s, s->results->get, sought);
    if (!once_fetch(&q->database, s->results->get))
        return false;
    struct slice packed = arena_copy(a, once_column(s->results->get, 0));
    sqlite3_reset(s->results->get);
    return once_unpack(q, a, &packed, q->slots.v[s->slot].type, result);
}

static bool next_value(struct once_subquery *s, struct sql_value *out)
{
    if (!once_next(s->step))
        return false;
    once_evaluate(s->step->query, &s->column, &s->step->values, out);
    return true;
}

/* Runs IN (SELECT …), and returns true if a row equals `sought`. As with a list, the result is never NULL. A
 * subquery without parameters instead stores all its values for later searches, and returns false. */
static bool find_value(struct once_subquery *s, const struct sql_value *sought)
{
    struct sql_value value;

    while (next_value(s, &value)) {
        if (value.kind != SQL_NULL && s->parameters.n == 0)
            remember(s, &value, &BOOLEAN(true));
        else if (value.kind != SQL_NULL && sql_value_compare(&value, sought) == 0)
            return true;
    }
    return false;
}

/* Runs the subquery's steps for the current parameters, and returns the result, which is allocated in `a`. */
static struct sql_value run(struct once_subquery *s, const struct sql_value *sought, struct arena *a)
{
    struct sql_value result = SQL_NULL_VALUE;

    once_start(s->step);
    if (s->node->kind == SQL_NODE_EXISTS) {
        result = BOOLEAN(once_next(s->step));
    } else if (s->node->kind == SQL_NODE_IN_QUERY) {
        result = BOOLEAN(find_value(s, sought));
    } else if (next_value(s, &result) && once_check_size(s->step->query, sql_value_size(&result))) {
        result = sql_value_copy(a, &result);
        if (once_next(s->step))
            once_fail(s->step->query, s->node->place,
                      "this subquery has more than one row; use an aggregate, LIMIT 1 or IN");
    }
    once_stop(s->step);
    return result;
}

void once_subquery_run(struct once_subquery *s, struct arena *a)
{
    struct once_query *q = s->step->query;
    struct sql_value sought = SQL_NULL_VALUE;
    struct sql_value *result = &q->row[s->slot];
    const bool is_in = s->node->kind == SQL_NODE_IN_QUERY;
    const bool has_table = is_in || s->parameters.n > 0;

    if (!s->results) {
        s->results = arena_alloc(q->arena, sizeof(*s->results));
        if (has_table)
            create_table(q, s->results);
        if (s->parameters.n == 0)
            s->results->constant = run(s, &sought, q->arena);
    }
    if (is_in)
        once_evaluate(q, &s->sought, a, &sought);
    if (q->database.has_failed || (has_table && recall(s, &sought, a, result)))
        return;
    if (s->parameters.n > 0) {
        *result = run(s, &sought, a);
        remember(s, &sought, result);
    } else {
        *result = s->results->constant;
    }
}
