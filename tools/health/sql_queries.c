/* Reads the topics of sql/common/report.h with weir's own client. */
#include "tools/health/sql_queries.h"
#include "base/text/text.h"
#include "tools/cli/screen.h"
#include "tools/client/positions.h"
#include "tools/client/record_log.h"
#include <stdlib.h>

enum { FETCHES_MAX = 64, RECORD_BYTES_MAX = 1 << 20, QUERIES_SHOWN = 5 };

/* ---- reading ---- */

static bool is_readable(const struct view *v, const struct view_partition *p)
{
    const struct view_broker *leader = view_broker(v, p->leader);

    return leader && !leader->fenced && !leader->silent;
}

static void add_partitions(struct tool *t, const struct view *v, struct slice topic, struct positions *list)
{
    const struct view_partition *p;

    for (int32_t i = 0; (p = view_partition(v, topic, i)); i++)
        *vector_add(session_arena(t), list) = (struct position){
            .topic = topic, .partition = i, .leader = is_readable(v, p) ? p->leader : NO_LEADER};
}

/* Adds the reports in the batches to `latest`. Returns the offset after the batches, or -1 if there are
 * none. */
static int64_t add_batches(struct slice batches, struct map *latest)
{
    struct codec_cache *codecs = codec_cache_new(latest->heap);
    struct batch_view batch;
    int64_t next = -1;

    while (batch_next(&batches, &batch) == E_OK) {
        struct record_iter records;
        struct record record;

        record_iter_open(&records, latest->heap, codecs, &batch, RECORD_BYTES_MAX);
        while (record_next(&records, &record) == E_OK)
            sql_reports_add(latest, record.key, record.value);
        record_iter_close(&records);
        next = batch.last_offset + 1;
    }
    codec_cache_drop(codecs);
    return next;
}

/* Reads a status topic from its start to its end, and returns the latest report of each query. If the end
 * isn't reached, the reports may be outdated, so the function returns none. */
static struct sql_reports read_reports(struct tool *t, const struct position *start, int64_t now_ms)
{
    int64_t offset = start->offset;
    int64_t end = INT64_MAX;
    struct slice batches;
    struct map latest;

    map_init(&latest, t->heap, (uint64_t)session_now(t));
    for (int i = 0; i < FETCHES_MAX && offset >= 0 && offset < end; i++) {
        const struct client_call *call = record_log_fetch(t, start->topic, 0, offset, 0);

        session_wait(t);
        if (record_log_fetch_result(call, &batches, &end) == E_OK)
            offset = add_batches(batches, &latest);
        else
            offset = -1;
    }

    const struct sql_reports reports = sql_reports_finish(&latest, session_arena(t), now_ms);

    return offset >= end ? reports : (struct sql_reports){0};
}

static bool is_status_topic(struct slice name)
{
    const size_t len = strlen(SQL_STATUS_SUFFIX);

    return slice_starts_with(name, SQL_INTERNAL_PREFIX) &&
           slice_is(slice_of(name.p + name.len - len, len), SQL_STATUS_SUFFIX);
}

/* ---- lag ---- */

/* Returns a query's lag behind the end offsets `ends` of its input topics, or -1 if an end offset is
 * unknown. */
static int64_t find_lag(const struct sql_report *r, const struct positions *ends)
{
    int64_t lag = r->inputs.n > 0 ? 0 : -1;

    each (input, r->inputs) {
        const struct position *p;
        int64_t end = 0;

        if (!positions_find(ends, SLICE(input->topic), 0))
            return -1;
        for (int32_t k = 0; (p = positions_find(ends, SLICE(input->topic), k)); k++) {
            if (p->offset < 0)
                return -1;
            end += p->offset;
        }
        lag += sql_report_input_lag(input, end);
    }
    return lag;
}

/* Computes the lag of the queries that don't run. Only a running query reports its own lag. */
static void measure_lags(struct tool *t, const struct view *v, struct sql_reports *reports)
{
    struct positions inputs = {0};

    each (report, *reports) {
        if (report->state == SQL_QUERY_RUNNING)
            continue;
        each (input, report->inputs) {
            const struct slice topic = SLICE(input->topic);

            if (view_partition(v, topic, 0) && !positions_find(&inputs, topic, 0)) {
                add_partitions(t, v, topic, &inputs);
                positions_sort(&inputs);
            }
        }
    }

    const struct positions ends = positions_try_offsets(t, &inputs, POSITION_LAST_STABLE);

    each (report, *reports)
        if (report->state != SQL_QUERY_RUNNING)
            report->lag = find_lag(report, &ends);
}

static int largest_lag_first(const void *a, const void *b)
{
    const struct sql_report *x = a, *y = b;

    return x->lag != y->lag ? (x->lag < y->lag) - (x->lag > y->lag) : strcmp(x->id, y->id);
}

struct sql_reports sql_queries_survey(struct tool *t, struct view *v)
{
    struct arena *a = session_arena(t);
    struct positions topics = {0};
    struct sql_reports all = {0};

    /* A status topic has exactly one partition. */
    for (int i = 0; i < v->n_partitions; i++)
        if (v->partitions[i].id == 0 && is_status_topic(v->partitions[i].topic) &&
            !view_partition(v, v->partitions[i].topic, 1))
            add_partitions(t, v, v->partitions[i].topic, &topics);
    if (topics.n > 0)
        topics = positions_try_offsets(t, &topics, POSITION_EARLIEST);
    each (start, topics) {
        const struct sql_reports reports = read_reports(t, start, v->now_ms);

        /* A query whose state topic is gone has been dropped, unless a server still tries to run that
         * query. */
        each (report, reports)
            if (view_partition(v, SLICE(report->state_topic), 0) ||
                (report->state == SQL_QUERY_ERROR && !report->is_headless))
                *vector_add(a, &all) = *report;
    }
    if (all.n == 0)
        return all;
    measure_lags(t, v, &all);
    qsort(all.v, (size_t)all.n, sizeof(*all.v), largest_lag_first);
    each (r, all)
        if (r->state == SQL_QUERY_WAITING && (!r->is_headless || r->lag != 0))
            *vector_add(a, &v->stopped_queries) = (struct view_stopped_query){SLICE(r->id), NULL};
        else if ((r->state == SQL_QUERY_ERROR || r->state == SQL_QUERY_PAUSED) && r->error)
            *vector_add(a, &v->stopped_queries) = (struct view_stopped_query){SLICE(r->id), r->error};
    return all;
}

/* ---- printing ---- */

static const char *describe_query(struct arena *a, const struct sql_report *q)
{
    const char *server = q->server ? arena_printf(a, " on %s", q->server) : "";
    const char *lag = q->lag < 0 ? "unknown" : arena_printf(a, "%lld", (long long)q->lag);
    const char *incomplete =
        q->counts.incomplete ? arena_printf(a, ", %lld incomplete", (long long)q->counts.incomplete) : "";

    return arena_printf(a, "SQL query %s: %s%s; lag %s; %lld skipped, %lld failed, %lld late%s", q->id,
                        sql_query_state_name(q->state), server, lag, (long long)q->counts.skipped,
                        (long long)q->counts.failed, (long long)q->counts.late, incomplete);
}

void sql_queries_print(struct tool *t, const struct sql_reports *reports)
{
    struct rows *r = &t->rows;
    bool has_hidden_one = false;

    if (reports->n == 0)
        return;
    rows_begin(r, "sqlQueries", NULL);
    for (int i = 0; i < reports->n; i++) {
        const struct sql_report *q = &reports->v[i];

        row_begin(r, NULL);
        row_str(r, "id", q->id);
        row_str(r, "stateTopic", q->state_topic);
        row_str(r, "state", sql_query_state_name(q->state));
        row_str(r, "server", q->server);
        row_optional(r, "lag", q->lag >= 0, q->lag);
        row_int(r, "skipped", q->counts.skipped);
        row_int(r, "failed", q->counts.failed);
        row_int(r, "late", q->counts.late);
        row_int(r, "incomplete", q->counts.incomplete);
        row_str(r, "lastError", q->error);
        row_end(r);
        const bool has_problems =
            q->counts.skipped || q->counts.failed || q->counts.late || q->counts.incomplete;
        if (i >= QUERIES_SHOWN && !has_problems)
            has_hidden_one = true;
        else
            screen_print_labeled(t, "", 0, describe_query(session_arena(t), q));
    }
    rows_end(r);
    if (has_hidden_one)
        rows_printf(r, "--json shows all %d SQL queries\n", reports->n);
}
