/* Takes rows from a merge to a flow.
 *
 * With unfinished work, the flow stores what its results and the processing log need of the record that has
 * caused it. These are numbers of 8 bytes: the input, the partition, the offset, whether the headers are
 * unreadable, and their count. Then follow the name and the value of each header, each with its length first,
 * or -1 for null. If a header names a schema, the key and the value follow in the same form. The version is
 * that of the work. */
#include "sql/running/driver.h"
#include "base/check.h"
#include "sql/flow/state.h"

enum { STEP_MS = 20, REFRESH_MS = 2000, FINISH_MS = 2000 };

void sql_driver_add_problem(struct sql_driver *d, enum sql_problem problem, const char *reason)
{
    if (problem == SQL_PROBLEM_EXPRESSION)
        d->counts.failed++;
    else if (problem == SQL_PROBLEM_UNKNOWN_FIELD)
        d->counts.incomplete++;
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

/* ---- unfinished work ---- */

static int64_t monotonic_ms(struct sql_flow_output *o)
{
    return sql_cluster_monotonic_ms(((struct sql_driver *)o)->runner->cluster);
}

static bool should_pause(struct sql_flow_output *o)
{
    return monotonic_ms(o) >= ((struct sql_driver *)o)->pause_due_ms;
}

static void pack_cause(struct sql_flow_output *o, struct bytes *out)
{
    const struct sql_merged *cause = ((struct sql_driver *)o)->current;

    if (!cause)
        return;
    sql_number_add(out, cause->arrival.input);
    sql_number_add(out, cause->record->partition);
    sql_number_add(out, cause->record->offset);
    sql_number_add(out, cause->record->has_unreadable_headers);
    sql_number_add(out, cause->record->n_headers);
    for (int i = 0; i < cause->record->n_headers; i++) {
        sql_slice_add(out, cause->record->headers[i].name);
        sql_slice_add(out, cause->record->headers[i].value);
    }
    if (sql_has_schema_header(cause->record)) {
        sql_slice_add(out, cause->record->key);
        sql_slice_add(out, cause->record->value);
    }
}

static bool load_cause(struct sql_driver *d, struct sql_cache *rows, struct sql_error *e)
{
    struct sql_state s = {d->plan->context, rows};
    struct slice rest = sql_flow_stored_cause(d->flow);

    if (!rest.len)
        return true;

    struct sql_record *record = arena_alloc(s.context->arena, sizeof(*record));
    const int input = sql_state_take_below(&s, &rest, d->plan->inputs.n);

    record->partition = sql_state_take_below(&s, &rest, INT32_MAX);
    record->offset = sql_state_take_number(&s, &rest);
    record->has_unreadable_headers = sql_state_take_number(&s, &rest);
    record->n_headers = sql_state_take_below(&s, &rest, rest.len / SQL_NUMBER_BYTES);

    struct sql_header *headers = arena_array(s.context->arena, struct sql_header, record->n_headers);

    for (int i = 0; i < record->n_headers; i++) {
        headers[i].name = sql_state_take_slice(&s, &rest);
        headers[i].value = sql_state_take_slice(&s, &rest);
    }
    record->headers = headers;
    if (sql_has_schema_header(record)) {
        record->key = sql_state_take_slice(&s, &rest);
        record->value = sql_state_take_slice(&s, &rest);
    }
    d->stored_cause = (struct sql_merged){
        .arrival.input = input, .topic = d->plan->inputs.v[input].source->topic, .record = record};
    d->current = &d->stored_cause;
    return sql_cache_check(rows, e);
}

/* Call it after each call of the flow, with its result. */
static bool end_call(struct sql_driver *d, bool ok)
{
    d->flow_has_failed = !ok;
    if (!sql_flow_has_work(d->flow)) {
        d->current = NULL;
        arena_reset(&d->plan->context->scratch);
    }
    return ok;
}

/* ---- running ---- */

bool sql_driver_open(struct sql_driver *d, struct sql_cache *rows, const struct sql_positions *starts,
                     const struct properties *settings, struct sql_error *e)
{
    const char *cache = properties_get(settings, "statestore.cache.max.bytes")
                            ?: properties_get(settings, "cache.max.bytes.buffering");

    d->output.problem = on_problem;
    d->output.late = on_late;
    d->output.goes_on = goes_on;
    d->output.should_pause = d->works_in_parts ? should_pause : NULL;
    d->output.monotonic_ms = d->works_in_parts ? monotonic_ms : NULL;
    d->output.pack_cause = pack_cause;
    d->output.wants_every_change |= d->runner->wants_every_change || (cache && strcmp(cache, "0") == 0);
    return (d->flow = sql_flow_new(d->plan, rows, &d->output, e)) && load_cause(d, rows, e) &&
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
    else if (d->current->unknown.place)
        sql_driver_add_problem(d, SQL_PROBLEM_UNKNOWN_FIELD, d->current->unknown.place);
    return end_call(d, d->current->misfit || sql_flow_push(d->flow, &d->current->arrival, e))
               ? read
               : SQL_READ_FAILED;
}

enum sql_read sql_driver_step(struct sql_driver *d, struct sql_error *e)
{
    struct sql_cluster *c = d->runner->cluster;
    const int64_t began_ms = sql_cluster_monotonic_ms(c);
    enum sql_read read;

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
    d->pause_due_ms = sql_cluster_monotonic_ms(c) + STEP_MS;
    if (sql_flow_has_work(d->flow)) {
        d->plan->context->now_ms = sql_cluster_wall_ms(c);
        d->needs_flush = true;
        return end_call(d, sql_flow_resume(d->flow, e)) ? SQL_READ_RECORD : SQL_READ_FAILED;
    }
    do {
        d->plan->context->now_ms = sql_cluster_wall_ms(c);
        read = process_record(d, e);
    } while (read == SQL_READ_RECORD && !sql_flow_has_work(d->flow) && !should_pause(&d->output));
    return read;
}

bool sql_driver_flush(struct sql_driver *d, struct sql_error *e)
{
    ASSERT(!d->flow_has_failed);
    d->needs_flush = false;
    d->pause_due_ms = sql_cluster_monotonic_ms(d->runner->cluster) + STEP_MS;
    return end_call(d, sql_flow_flush(d->flow, e));
}
