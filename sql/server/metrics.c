/* GET /metrics: the persistent queries of the whole service, for Prometheus. Every server shows all of them,
 * so that a query which nobody runs shows too. */
#include "base/text/prometheus.h"
#include "sql/server/rest.h"
#include "sql/service/status.h"

#define IN_REPORT(field) offsetof(struct sql_report, field)

static const struct metric {
    const char *name, *type, *help;
    size_t offset; /* of the int64_t in a report; a negative value there is unknown, and isn't shown */
} state = {"state", "gauge", "1 for the state that the query is in.", 0},
  numbers[] = {
      {"lag", "gauge", "Offsets that the query has still to read.", IN_REPORT(lag)},
      {"records_read_total", "counter", "Records that it has read.", IN_REPORT(counts.read)},
      {"records_written_total", "counter", "Results that it has written.", IN_REPORT(counts.written)},
      {"records_skipped_total", "counter", "Records and results that didn't fit.", IN_REPORT(counts.skipped)},
      {"records_late_total", "counter", "Records that came too late.", IN_REPORT(counts.late)},
      {"records_incomplete_total", "counter", "Records with fields that the results lack.",
       IN_REPORT(counts.incomplete)},
      {"expression_errors_total", "counter", "Expressions that have failed.", IN_REPORT(counts.failed)},
};

static void write_help(struct bytes *out, const struct metric *m)
{
    bytes_printf(out, "# HELP weir_sql_query_%s %s\n# TYPE weir_sql_query_%s %s\n", m->name, m->help, m->name,
                 m->type);
}

static void write_line(struct sql_job *job, const struct metric *m, const char *query, const char *state_name,
                       int64_t value)
{
    if (value < 0)
        return;
    bytes_printf(&job->out, "weir_sql_query_%s{", m->name);
    prometheus_write_label(&job->out, "service", SLICE(job->shared->engine.service_id));
    prometheus_write_label(&job->out, "query", SLICE(query));
    if (state_name)
        prometheus_write_label(&job->out, "state", SLICE(state_name));
    bytes_printf(&job->out, "}");
    prometheus_write_value(&job->out, (double)value);
}

/* Returns true if the caller may describe all topics of the query. That includes the output topic, because a
 * query's id names its sink; only the catalog knows that topic. A report without inputs is shown only to
 * admins. */
static bool may_see(struct sql_job *job, const struct sql_report *report)
{
    const struct sql_stored_query *query =
        sql_catalog_find_query(sql_engine_catalog(job->engine), report->id);
    struct sql_error ignored;
    bool may = report->inputs.n > 0 || sql_job_has_right(job, SQL_RIGHT_ADMIN, NULL, &ignored);

    each (input, report->inputs)
        may = may && sql_job_has_right(job, SQL_RIGHT_DESCRIBE, input->topic, &ignored);
    return may &&
           (!query || sql_job_has_right(job, SQL_RIGHT_DESCRIBE, query->definition->sink->topic, &ignored));
}

void sql_rest_metrics(struct sql_job *job)
{
    struct sql_reports all = {0};
    struct sql_error e;

    if (!sql_status_read(job->cluster, &job->arena, job->shared->engine.service_id, &all, &e) ||
        (sql_rights_have_acls(job->shared->rights) &&
         !sql_catalog_refresh(sql_engine_catalog(job->engine), &e) && !e.is_denied)) {
        sql_rest_fail(job, (struct sql_rest_error){SQL_REST_UNAVAILABLE, .message = e.message});
        return;
    }
    for (int i = all.n - 1; i >= 0; i--)
        if (!may_see(job, &all.v[i]))
            vector_remove(&all, i, 1);
    job->type = "text/plain; version=0.0.4; charset=utf-8";
    write_help(&job->out, &state);
    each (report, all)
        for (enum sql_query_state s = 0; s < SQL_QUERY_STATES; s++)
            write_line(job, &state, report->id, sql_query_state_name(s), report->state == s);
    for (const struct metric *m = numbers; m < numbers + sizeof(numbers) / sizeof(numbers[0]); m++) {
        write_help(&job->out, m);
        each (report, all)
            write_line(job, m, report->id, NULL, *(const int64_t *)((const char *)report + m->offset));
    }
}
