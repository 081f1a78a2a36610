#include "sql/once/plan.h"
#include "sql/once/scan.h"
#include "sql/once/standard.h"
#include "sql/types/result_size.h"

static void count_failure(struct sql_context *c, const struct sql_error *e)
{
    once_count_misfit(&((struct once_query *)c)->failed_terms, e);
}

/* Plans the query, and describes its columns in `result`. The caller calls close_query() afterwards, even
 * after a failure. */
static bool open_query(struct once_query *q, const struct sql_select *select, struct once_relation *plan,
                       struct sql_result *result, struct sql_error *e)
{
    sql_context_init(&q->context, q->arena, sql_cluster_wall_ms(q->o->cluster),
                     sql_cluster_random(q->o->cluster));
    q->context.runs_once = true;
    q->context.report = count_failure;
    bytes_init(&q->packed, q->o->heap);
    if (!once_plan((struct once_setting){.query = q, .error = e}, select, plan))
        return false;

    struct sql_result_column *columns = arena_array(q->arena, struct sql_result_column, plan->columns.n);
    size_t size = 0;
    for (int i = 0; i < plan->columns.n; i++) {
        const struct sql_scope_column *column = &plan->columns.v[i];
        struct once_slot *slot = &q->slots.v[column->slot];

        if (!sql_header_size_add(&size, column->field.type, e))
            return false;
        columns[i] =
            (struct sql_result_column){column->field.name, column->field.type, column->is_time, slot->is_key};
        slot->is_needed = true;
    }
    *result = (struct sql_result){.columns = columns, .n_columns = plan->columns.n};
    once_complete(plan->step);
    return true;
}

static void close_query(struct once_query *q)
{
    each_value (s, q->steps) {
        if (s->kind->stop)
            s->kind->stop(s);
        arena_drop(&s->values);
        bytes_drop(&s->key);
    }
    once_scans_end(q);
    once_database_close(&q->database);
    bytes_drop(&q->packed);
    sql_context_drop(&q->context);
}

/* Tells the user in one notice how often an expression has failed, and where and why it first did. */
static void report_failed_terms(struct once_query *q)
{
    const struct once_misfits *m = &q->failed_terms;
    struct slice place = m->first.place;

    if (m->count == 0)
        return;

    const char *how_often = "once";
    if (m->count > 1)
        how_often = arena_printf(q->arena, "%lld times", (long long)m->count);

    const char *where = place.p ? arena_str(q->arena, place) : "";
    const char *text =
        arena_printf(q->arena, "an expression failed %s, and gave NULL or dropped its row: %s%s%s", how_often,
                     where, place.p ? ": " : "", m->first.message);
    q->o->output->notice(q->o->output, text);
}

/* Copies the result's columns from the query's row into `values`. Fails the query if the row is too large to
 * send. */
static bool gather_row(struct once_query *q, const struct once_relation *plan, struct sql_value *values)
{
    struct sql_error e;
    size_t size = 0;

    for (int i = 0; i < plan->columns.n; i++) {
        values[i] = q->row[plan->columns.v[i].slot];
        once_check_value(q, &values[i]);
        if (!sql_row_size_add(&size, &values[i], plan->columns.v[i].field.type, &e))
            return once_database_fail(&q->database, &e);
    }
    return true;
}

static void send_rows(struct once_query *q, const struct once_relation *plan, const struct sql_result *result)
{
    struct sql_value *values = arena_array(q->arena, struct sql_value, plan->columns.n);
    struct sql_output *output = q->o->output;

    q->row = arena_array(q->arena, *q->row, q->slots.n);
    output->begin(output, result);
    once_start(plan->step);
    while (once_next(plan->step) && once_goes_on(q) && gather_row(q, plan, values))
        output->row(output, &(struct sql_row){.values = values});
    output->end(output);
    report_failed_terms(q);
    once_report_rules(q);
}

bool sql_once_run(const struct sql_once *o, const struct sql_select *select, struct sql_error *e)
{
    struct arena arena;
    struct once_query q = {.o = o, .arena = &arena};
    struct once_relation plan;
    struct sql_result result;

    arena_init(&arena, o->heap, SIZE_MAX);
    bool ok = open_query(&q, select, &plan, &result, e);
    if (ok && once_scans_begin(&q))
        send_rows(&q, &plan, &result);
    if (q.database.has_failed) {
        *e = q.database.error;
        ok = false;
    }
    close_query(&q);
    arena_drop(&arena);
    return ok;
}

/* ---- EXPLAIN ---- */

static void explain_step(struct bytes *out, const struct once_step *s, int indent)
{
    if (!s)
        return;
    bytes_printf(out, "%*s%s", indent, "", s->kind->name);
    if (s->kind->describe)
        s->kind->describe(s, out);
    bytes_printf(out, "\n");
    explain_step(out, s->left.step, indent + 2);
    explain_step(out, s->right.step, indent + 2);
}

const char *sql_once_explain(const struct sql_once *o, struct arena *a, const struct sql_select *select,
                             struct sql_result *result, struct sql_error *e)
{
    struct once_query q = {.o = o, .arena = a};
    struct once_relation plan;
    struct bytes text;

    bytes_init(&text, o->heap);
    bool ok = open_query(&q, select, &plan, result, e);
    if (ok)
        explain_step(&text, plan.step, 0);
    for (int i = 0; ok && i < q.slots.n; i++) {
        const struct once_subquery *s = q.slots.v[i].subquery;

        if (s && s->is_complete) {
            bytes_printf(&text, "%ssubquery\n", s->parameters.n > 0 ? "correlated " : "");
            explain_step(&text, s->step, 2);
        }
    }
    const char *steps = ok ? arena_str(a, bytes_slice(&text)) : NULL;
    bytes_drop(&text);
    close_query(&q);
    return steps;
}
