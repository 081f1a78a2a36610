/* Runs push queries. A push query keeps its state in a temporary file, which ends with the query. While the
 * cluster is unavailable, the query waits. */
#include "sql/flow/steps.h"
#include "sql/running/driver.h"
#include <inttypes.h>

#define STATE_PAGES_MAX "2097152" /* 8 GiB */

enum { WAIT_MS = 100, PACE_MS = 2, FLUSH_MS = 250, RETRY_MS = 500, NOTICE_MS = 10000 };

struct push {
    struct sql_driver driver;
    struct sql_cluster *cluster;
    struct sql_output *output;
    struct arena arena;
    struct sql_context context;
    sqlite3 *db;
    struct sql_cache rows;
    int64_t limit;
    /* For each input, the end offsets at the query's start. Earlier records only build the state, and their
     * results aren't shown. NULL if all results are shown. */
    struct sql_offsets *old_ends;
    bool is_live; /* The query has caught up at least once. */
    int64_t flush_due_ms, notice_due_ms;
    struct sql_counts noticed;
    struct sql_error first_misfit, first_failure, first_incomplete; /* since the last notices */
};

static bool has_reached_limit(const struct push *p)
{
    return p->driver.counts.written == p->limit;
}

/* Returns true if the current record is from before the query's start, and its results are to be hidden. */
static bool is_about_old_record(const struct push *p)
{
    const struct sql_merged *cause = p->driver.current;
    const struct sql_offsets *ends = p->old_ends && cause ? &p->old_ends[cause->arrival.input] : NULL;

    return ends && cause->record->partition < ends->n &&
           cause->record->offset < ends->v[cause->record->partition];
}

static bool on_change(struct sql_flow_output *o, const struct sql_change *change, struct sql_error *e)
{
    struct push *p = (struct push *)o;

    if (!has_reached_limit(p) && !is_about_old_record(p)) {
        p->driver.counts.written++;
        p->output->row(p->output, &(struct sql_row){change->values, change->group, change->is_tombstone});
    }
    return !sql_cluster_is_interrupted(p->cluster) || has_reached_limit(p) || sql_fail_interrupted(e);
}

/* ---- notices ---- */

static struct sql_error *first_error_of(struct push *p, enum sql_problem problem)
{
    switch (problem) {
    case SQL_PROBLEM_EXPRESSION:
        return &p->first_failure;
    case SQL_PROBLEM_UNKNOWN_FIELD:
        return &p->first_incomplete;
    default:
        return &p->first_misfit;
    }
}

/* Keeps the first problem of each kind as an example for the next notice. The driver counts them all. */
static void on_problem(struct sql_driver *d, enum sql_problem problem, const char *reason)
{
    struct push *p = (struct push *)d;
    struct sql_error *first = first_error_of(p, problem);

    if (problem == SQL_PROBLEM_TIME || first->message[0])
        return;
    if (problem == SQL_PROBLEM_UNKNOWN_FIELD)
        reason = arena_printf(&p->context.scratch, "the field %s in %s; " SQL_UNKNOWN_FIELD_ADVICE,
                              d->current->unknown.name, reason);
    if (d->current)
        sql_fail(first, "the first at offset %" PRId64 " of %s-%d: %s", d->current->record->offset,
                 d->current->topic, d->current->record->partition, reason);
    else
        sql_fail(first, "the first: %s", reason);
}

static void give_count(struct push *p, int64_t count, const char *noun, const char *verb, const char *detail)
{
    if (count > 0)
        p->output->notice(p->output, arena_printf(&p->context.scratch, "%" PRId64 " %s%s %s; %s", count, noun,
                                                  count == 1 ? "" : "s", verb, detail));
}

/* Tells the user how many problems of each kind there were since the last notices. */
static void give_notices(struct push *p)
{
    const struct sql_counts *now = &p->driver.counts;
    const int64_t skipped = now->skipped - p->noticed.skipped;
    const int64_t failed = now->failed - p->noticed.failed;
    const int64_t late = now->late - p->noticed.late;
    const int64_t incomplete = now->incomplete - p->noticed.incomplete;

    give_count(p, skipped, "record", "didn't fit", p->first_misfit.message);
    give_count(p, incomplete, "record", "had fields that the result lacks", p->first_incomplete.message);
    give_count(p, failed, "expression", "failed", p->first_failure.message);
    give_count(p, late, "late record", "didn't count in windows that had closed",
               "a longer GRACE PERIOD keeps them open");
    if (skipped + failed + late + incomplete > 0)
        p->notice_due_ms = sql_cluster_monotonic_ms(p->cluster) + NOTICE_MS;
    p->noticed = *now;
    p->first_misfit.message[0] = p->first_failure.message[0] = p->first_incomplete.message[0] = '\0';
}

/* ---- running ---- */

/* Flushes the results that the flow holds back, if that is due, and reports the progress. Once the query is
 * live, it has no total any more, and gives notices as it runs. */
static bool show_progress(struct push *p, bool has_caught_up, struct sql_error *e)
{
    const int64_t read = p->driver.counts.read;

    if (has_caught_up || sql_cluster_monotonic_ms(p->cluster) >= p->flush_due_ms) {
        if (!sql_driver_flush(&p->driver, e))
            return false;
        p->flush_due_ms = sql_cluster_monotonic_ms(p->cluster) + FLUSH_MS;
    }
    p->is_live |= has_caught_up;
    p->output->progress(
        p->output, &(struct sql_progress){read, p->is_live ? -1 : read + sql_merge_lag(p->driver.merge)});
    if (p->is_live && sql_cluster_monotonic_ms(p->cluster) >= p->notice_due_ms)
        give_notices(p);
    return true;
}

/* Runs the query until its LIMIT, and returns true then. A retriable error of the cluster gives one notice
 * and further tries. Any other error or an interruption returns false. */
static bool run_steps(struct push *p, struct sql_error *e)
{
    enum sql_read read = SQL_READ_RECORD;

    p->flush_due_ms = sql_cluster_monotonic_ms(p->cluster) + FLUSH_MS;
    while (!has_reached_limit(p)) {
        const int64_t began_ms = sql_cluster_monotonic_ms(p->cluster);
        const int64_t read_before = p->driver.counts.read;
        const bool was_failing = read == SQL_READ_FAILED;

        read = sql_driver_step(&p->driver, e);
        if (read == SQL_READ_FAILED && (!e->retriable || p->driver.flow_has_failed))
            return has_reached_limit(p);
        if (read == SQL_READ_FAILED && !was_failing)
            p->output->notice(p->output, arena_printf(&p->context.scratch, "%s; trying again", e->message));
        if (!show_progress(p, read == SQL_READ_CAUGHT_UP, e))
            return false;
        if (read == SQL_READ_RECORD || has_reached_limit(p))
            continue;
        if (read == SQL_READ_FAILED)
            sql_cluster_sleep_until(p->cluster, began_ms + RETRY_MS);
        else if (read == SQL_READ_CAUGHT_UP && p->driver.counts.read > read_before)
            sql_cluster_sleep_until(p->cluster, began_ms + PACE_MS);
        else
            sql_cluster_wait(p->cluster, WAIT_MS);
    }
    return true;
}

/* Finds the offsets at which the query starts. With 'auto.offset.reset' = 'latest', it skips the old records
 * of streams. A table's old records are skipped only if their results are hidden anyway, and no join, group
 * or condition needs the old rows. */
static bool find_starts(struct push *p, const struct properties *settings, struct sql_positions *starts,
                        struct sql_error *e)
{
    const struct sql_plan *plan = p->driver.plan;
    const struct sql_steps *steps = plan->steps;
    const bool hides_old_rows = steps->reads_table && p->driver.runner->hides_old_rows;
    const bool skips_table = hides_old_rows && steps->joins.n == 0 && !steps->is_grouped && !steps->where;
    struct sql_offsets *ends = arena_array(&p->arena, struct sql_offsets, plan->inputs.n);

    for (int i = 0; i < plan->inputs.n; i++) {
        const struct sql_source *source = plan->inputs.v[i].source;
        const bool skips = source->is_table ? skips_table : sql_starts_at_end(settings);

        if ((skips || hides_old_rows) &&
            !sql_cluster_list_offsets(p->cluster, &p->arena, source->topic, SQL_LAST_STABLE, &ends[i], e))
            return false;
        for (int k = 0; skips && k < ends[i].n; k++)
            *vector_add(&p->arena, &starts[i]) =
                (struct sql_position){.next_offset = ends[i].v[k], .last_offset = -1};
    }
    p->old_ends = hides_old_rows ? ends : NULL;
    /* To hide the changes that old records cause, each change must have a single record as its cause. */
    p->driver.output.wants_every_change = hides_old_rows;
    return true;
}

static bool open_push(struct push *p, const struct properties *settings, struct sql_error *e)
{
    struct sql_positions *starts = arena_array(&p->arena, struct sql_positions, p->driver.plan->inputs.n);

    if (!find_starts(p, settings, starts, e))
        return false;
    if (sqlite3_open_v2("", &p->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL) ||
        sqlite3_exec(p->db,
                     "PRAGMA journal_mode = OFF; PRAGMA max_page_count = " STATE_PAGES_MAX
                     ";" SQL_STATE_SCHEMA "; BEGIN",
                     NULL, NULL, NULL))
        return sql_fail(e, "can't keep the state in a temporary file: %s", sqlite3_errmsg(p->db));
    sql_cache_open(&p->rows, p->db, p->context.seed);
    sql_cache_load(&p->rows); /* An error stays in the cache, and the flow reports it. */
    return sql_driver_open(&p->driver, &p->rows, starts, settings, e);
}

bool sql_push_run(const struct sql_runner *r, const struct sql_select *select, struct sql_resolver *resolver,
                  const struct properties *settings, struct sql_error *e)
{
    struct push p = {.driver = {.output.change = on_change, .problem = on_problem, .runner = r},
                     .cluster = r->cluster,
                     .output = r->output,
                     .limit = select->limit};

    arena_init(&p.arena, r->heap, SIZE_MAX);
    sql_context_init(&p.context, &p.arena, sql_cluster_wall_ms(r->cluster), sql_cluster_random(r->cluster));
    p.driver.plan = sql_plan_query(&p.context, select, resolver, SQL_FOR_CLIENT, e);

    bool ok = p.driver.plan && open_push(&p, settings, e);

    if (ok) {
        const struct sql_plan *plan = p.driver.plan;
        const struct sql_result result = {plan->shown.v, plan->shown.n, .is_continuous = true,
                                          .is_table = plan->result.is_table};

        r->output->begin(r->output, &result);
        ok = run_steps(&p, e);
        r->output->end(r->output);
        give_notices(&p);
    }
    sql_driver_close(&p.driver);
    sql_cache_close(&p.rows);
    sqlite3_close_v2(p.db);
    sql_context_drop(&p.context);
    arena_drop(&p.arena);
    return ok;
}
