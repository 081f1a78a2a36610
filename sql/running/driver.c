/* Takes rows from a merge to a flow.
 *
 * If the flow has unfinished work at a commit, it also stores the work's *cause*: what the results and the
 * processing log need of the record that has caused the work. The cause begins with numbers of 8 bytes: the
 * input, the partition, the offset, whether the headers are unreadable, and the count of headers. Then follow
 * the name and the value of each header, each with its length first, or -1 for null. If a header names a
 * schema, the record's key and value follow in the same form. The format has the version of the work. */
#include "sql/running/driver.h"
#include "base/check.h"
#include "sql/common/disk.h"
#include "sql/flow/state.h"

enum {
    STEP_MS = 20,      /* how long a step works before it returns to its caller */
    REFRESH_MS = 2000, /* how often new partitions and end offsets are looked up */
    FINISH_MS = 2000,  /* how long an interrupted query may go on */
};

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

/* Tells the flow whether it may go on working. An interrupted query gets a little time to finish its rows, so
 * that it can commit them. */
static bool goes_on(struct sql_flow_output *o, struct sql_error *e)
{
    struct sql_driver *d = (struct sql_driver *)o;

    if (!sql_cluster_is_interrupted(d->runner->cluster)) {
        d->finish_due_ms = 0;
        return true;
    }
    const int64_t now_ms = sql_cluster_monotonic_ms(d->runner->cluster);

    if (d->finish_due_ms == 0)
        d->finish_due_ms = now_ms + FINISH_MS;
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

/* Encodes the current record as the cause of unfinished work, in the form that the head of this file
 * describes. */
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

/* If an earlier run has left unfinished work, decodes the work's cause, and makes it the current record. */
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

/* Must follow each call of the flow, whose result is `ok`. Lets go of the current record and the scratch
 * memory, unless unfinished work still needs them. Returns `ok`. */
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
    d->flow = sql_flow_new(d->plan, rows, &d->output, e);
    if (!d->flow || !load_cause(d, rows, e))
        return false;
    d->merge = sql_merge_open(d->runner->cluster, d->plan, starts, e);
    return d->merge != NULL;
}

void sql_driver_close(struct sql_driver *d)
{
    sql_merge_close(d->merge);
    sql_flow_drop(d->flow);
    d->merge = NULL;
    d->flow = NULL;
}

/* Gives the merge's next record to the flow. A record that can't be decoded is only reported. */
static enum sql_read process_record(struct sql_driver *d, struct sql_error *e)
{
    const enum sql_read read = sql_merge_next(d->merge, &d->current, e);

    if (read != SQL_READ_RECORD)
        return read;
    ASSERT(!d->flow_has_failed); /* flow.h demands that a failed flow is dropped. */
    d->needs_flush = true;
    d->counts.read++;
    if (d->current->misfit)
        sql_driver_add_problem(d, SQL_PROBLEM_DECODING, d->current->misfit);
    else if (d->current->unknown.place)
        sql_driver_add_problem(d, SQL_PROBLEM_UNKNOWN_FIELD, d->current->unknown.place);

    const bool ok = d->current->misfit || sql_flow_push(d->flow, &d->current->arrival, e);
    return end_call(d, ok) ? SQL_READ_RECORD : SQL_READ_FAILED;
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
    if (!sql_disk_check(e))
        return SQL_READ_FAILED;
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
