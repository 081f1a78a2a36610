/* Takes rows from a merge to a flow. */
#include "sql/running/driver.h"
#include "base/check.h"

enum { STEP_MS = 20, CLOCK_RECORDS = 32, REFRESH_MS = 2000, FINISH_MS = 2000 };

void sql_driver_add_problem(struct sql_driver *d, enum sql_problem problem, const char *reason)
{
    if (problem == SQL_PROBLEM_EXPRESSION)
        d->counts.failed++;
    else
        d->counts.skipped++;
    d->problem(d, problem, reason);
}

static void on_problem(struct sql_flow_output *o, const struct sql_error *why)
{
    sql_driver_add_problem((struct sql_driver *)o, SQL_PROBLEM_EXPRESSION, why->message);
}

static void on_late(struct sql_flow_output *o)
{
    struct sql_driver *d = (struct sql_driver *)o;

    d->counts.late++;
    d->problem(d, SQL_PROBLEM_TIME, "a row came too late for a window whose grace period had ended");
}

/* An interrupted query gets a little time to finish its rows, so that it can commit them. */
static bool goes_on(struct sql_flow_output *o, struct sql_error *e)
{
    struct sql_driver *d = (struct sql_driver *)o;

    if (!sql_cluster_is_interrupted(d->runner->cluster)) {
        d->finish_due_ms = 0;
        return true;
    }
    const int64_t now_ms = sql_cluster_monotonic_ms(d->runner->cluster);

    d->finish_due_ms = d->finish_due_ms ?: now_ms + FINISH_MS;
    return now_ms < d->finish_due_ms || sql_fail_interrupted(e);
}

bool sql_driver_open(struct sql_driver *d, sqlite3 *db, const struct sql_positions *starts,
                     const struct properties *settings, struct sql_error *e)
{
    const char *cache = properties_get(settings, "statestore.cache.max.bytes")
                            ?: properties_get(settings, "cache.max.bytes.buffering");

    d->output.problem = on_problem;
    d->output.late = on_late;
    d->output.goes_on = goes_on;
    d->output.wants_every_change = d->runner->wants_every_change || (cache && strcmp(cache, "0") == 0);
    return (d->flow = sql_flow_new(d->plan, db, &d->output, e)) &&
           (d->merge = sql_merge_open(d->runner->cluster, d->plan, starts, e));
}

void sql_driver_close(struct sql_driver *d)
{
    sql_merge_close(d->merge);
    sql_flow_drop(d->flow);
    d->merge = NULL;
    d->flow = NULL;
}

static enum sql_read process_record(struct sql_driver *d, struct sql_error *e)
{
    const enum sql_read read = sql_merge_next(d->merge, &d->current, e);

    if (read != SQL_READ_RECORD)
        return read;
    ASSERT(!d->flow_has_failed); /* flow.h: it must be dropped then */
    d->needs_flush = true;
    d->counts.read++;
    if (d->current->misfit)
        sql_driver_add_problem(d, SQL_PROBLEM_DECODING, d->current->misfit);
    else
        d->flow_has_failed = !sql_flow_push(d->flow, &d->current->arrival, e);
    d->current = NULL;
    arena_reset(&d->plan->context->scratch);
    return d->flow_has_failed ? SQL_READ_FAILED : read;
}

enum sql_read sql_driver_step(struct sql_driver *d, struct sql_error *e)
{
    struct sql_cluster *c = d->runner->cluster;
    const int64_t began_ms = sql_cluster_monotonic_ms(c);
    enum sql_read read = SQL_READ_RECORD;

    if (sql_cluster_is_interrupted(c)) {
        sql_fail_interrupted(e);
        return SQL_READ_FAILED;
    }
    if (began_ms >= d->refresh_due_ms) {
        if (!sql_merge_refresh(d->merge, e))
            return SQL_READ_FAILED;
        for (int i = 0; i < d->plan->inputs.n; i++)
            if (!d->plan->inputs.v[i].source->is_table)
                sql_flow_expect_partitions(d->flow,
                                           sql_merge_positions(d->merge, &d->plan->context->scratch, i).n);
        d->refresh_due_ms = sql_cluster_monotonic_ms(c) + REFRESH_MS;
    }
    do {
        d->plan->context->now_ms = sql_cluster_wall_ms(c);
        for (int i = 0; i < CLOCK_RECORDS && read == SQL_READ_RECORD; i++)
            read = process_record(d, e);
    } while (read == SQL_READ_RECORD && sql_cluster_monotonic_ms(c) - began_ms < STEP_MS);
    return read;
}

bool sql_driver_flush(struct sql_driver *d, struct sql_error *e)
{
    ASSERT(!d->flow_has_failed);
    d->flow_has_failed = !sql_flow_flush(d->flow, e);
    d->needs_flush = false;
    arena_reset(&d->plan->context->scratch);
    return !d->flow_has_failed;
}
