/* Runs the queries of a file in turns, on one thread. After a retriable error, all of them start again.
 *
 * A query that reads the results of another query waits until that query has caught up once. Otherwise a
 * join would take a table that is still being built for a complete one. */
#include "sql/running/task.h"
#include <stdio.h>

struct query {
    const struct sql_definition *definition;
    struct sql_task *task;
    bool has_caught_up;
    int64_t step_due_ms;
};

struct file {
    const struct sql_runner *runner;
    struct query *v;
    int n;
};

static bool has_complete_inputs(const struct file *f, const struct query *q)
{
    for (const struct query *earlier = f->v; earlier < q; earlier++)
        if (!earlier->has_caught_up && sql_definition_feeds(earlier->definition, q->definition))
            return false;
    return true;
}

/* Gives the query one turn, unless it still waits for an earlier query. When the query has caught up for the
 * first time, its results are made visible to the later queries, which start on them. */
static bool step_query(const struct file *f, struct query *q, struct sql_error *e)
{
    enum sql_step step = SQL_STEP_IDLE;

    if (!has_complete_inputs(f, q)) {
        sql_task_report(q->task, SQL_QUERY_RUNNING, NULL);
    } else {
        step = sql_task_step(q->task, e);
        if (step == SQL_STEP_IDLE && !q->has_caught_up) {
            const bool is_last = q == &f->v[f->n - 1];

            q->has_caught_up = true;
            return is_last || sql_task_publish(q->task, e);
        }
    }
    if (step == SQL_STEP_IDLE)
        q->step_due_ms = sql_cluster_monotonic_ms(f->runner->cluster) + SQL_TASK_PACE_MS;
    return step != SQL_STEP_FAILED;
}

/* Starts all queries, and runs them until one fails or the process is interrupted. Returns the failed query,
 * or any query after an interruption. */
static struct query *run_queries(const struct file *f, struct sql_error *e)
{
    struct sql_cluster *c = f->runner->cluster;
    int64_t due_ms;

    each (q, *f) {
        q->has_caught_up = false;
        if (!sql_task_start(q->task, e))
            return q;
    }
    do {
        due_ms = INT64_MAX;
        each (q, *f) {
            if (sql_cluster_monotonic_ms(c) >= q->step_due_ms && !step_query(f, q, e))
                return q;
            due_ms = min(q->step_due_ms, due_ms);
        }
    } while (sql_cluster_sleep_until(c, due_ms));
    sql_fail_interrupted(e);
    return f->v;
}

/* Stops all queries, and reports their states, unless another process has taken over and now reports them.
 * Puts the id of the failed query in front of the error's message. */
static void stop_queries(const struct file *f, const struct query *failed, struct sql_error *e)
{
    const struct sql_error cause = *e;

    each (q, *f) {
        const bool has_error = q == failed && !e->interrupted;

        sql_task_stop(q->task);
        if (sql_task_has_successor(failed->task))
            continue;
        if (has_error)
            sql_task_report(q->task, SQL_QUERY_ERROR, e->message);
        else
            sql_task_report(q->task, SQL_QUERY_WAITING, NULL);
    }
    if (!e->interrupted)
        snprintf(e->message, sizeof(e->message), "%.200s: %.800s", failed->definition->id, cause.message);
}

static bool wait_to_retry(const struct sql_runner *r, int delay_ms, struct sql_error *e)
{
    char notice[sizeof(e->message) + 40];

    snprintf(notice, sizeof(notice), "%s; trying again in %d s", e->message, delay_ms / 1000);
    r->output->notice(r->output, notice);
    return sql_cluster_sleep_until(r->cluster, sql_cluster_monotonic_ms(r->cluster) + delay_ms) ||
           sql_fail_interrupted(e);
}

bool sql_tasks_run(const struct sql_runner *r, const struct sql_definition *const *definitions, int n,
                   struct sql_error *e)
{
    if (n < 1)
        return true;

    const struct file f = {r, heap_array(r->heap, *f.v, n), n};
    const struct sql_task_options options = {.owner = sql_owner_new(r->cluster),
                                             .reporter = sql_reporter_new(r->heap, r->cluster, r->service_id),
                                             .needs_empty_sink = true};
    int delay_ms = 0;

    for (int i = 0; i < n; i++)
        f.v[i] =
            (struct query){.definition = definitions[i], .task = sql_task_new(r, definitions[i], &options)};
    do {
        const int64_t began_ms = sql_cluster_monotonic_ms(r->cluster);

        stop_queries(&f, run_queries(&f, e), e);
        delay_ms = sql_task_next_delay(delay_ms, sql_cluster_monotonic_ms(r->cluster) - began_ms);
    } while (e->retriable && wait_to_retry(r, delay_ms, e));
    for (int i = 0; i < n; i++)
        sql_task_close(f.v[i].task);
    sql_reporter_drop(options.reporter);
    heap_free(r->heap, f.v);
    return false;
}
