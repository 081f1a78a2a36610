/* A report's key is the name of the query's state topic. Its value is JSON (version 1), or null once the
 * query is gone:
 *
 *   {"version":1, "id":…, "server":…, "headless":…, "state":…, "time":…, "lag":…, "read":…, "written":…,
 *   "skipped":…, "failed":…, "late":…,
 *    "incomplete":…, "error":…, "errorTime":…, "inputs":[{"topic":…, "position":…}], "acceptedGaps":…}
 *
 * "incomplete" and "acceptedGaps" may be missing. */
#include "sql/common/report.h"
#include "base/text/json_doc.h"

enum { VERSION = 1 };
/* These bound the memory of a reader, whatever the topic holds: the size of a report, and their number. */
enum { BYTES_MAX = 16 * 1024, QUERIES_MAX = 10000 };

const char *sql_query_state_name(enum sql_query_state state)
{
    static const char *const names[SQL_QUERY_STATES] = {"WAITING", "RUNNING", "PAUSED", "ERROR"};

    return names[state];
}

const char *sql_report_topic(struct arena *a, const char *service_id)
{
    return arena_printf(a, SQL_INTERNAL_PREFIX "%s" SQL_STATUS_SUFFIX, service_id);
}

void sql_report_save(struct bytes *out, const struct sql_report *r)
{
    struct json j = {.out = out};

    json_open(&j, NULL, '{');
    json_int(&j, "version", VERSION);
    json_str(&j, "id", r->id);
    json_str(&j, "server", r->server);
    json_bool(&j, "headless", r->is_headless);
    json_str(&j, "state", sql_query_state_name(r->state));
    json_int(&j, "time", r->time_ms);
    json_int(&j, "lag", r->lag);
    json_int(&j, "read", r->counts.read);
    json_int(&j, "written", r->counts.written);
    json_int(&j, "skipped", r->counts.skipped);
    json_int(&j, "failed", r->counts.failed);
    json_int(&j, "late", r->counts.late);
    json_int(&j, "incomplete", r->counts.incomplete);
    json_str(&j, "error", r->error);
    json_int(&j, "errorTime", r->error_ms);
    json_open(&j, "inputs", '[');
    each (input, r->inputs) {
        json_open(&j, NULL, '{');
        json_str(&j, "topic", input->topic);
        json_int(&j, "position", input->position);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    if (r->accepted_gaps)
        json_str(&j, "acceptedGaps", r->accepted_gaps);
    json_close(&j, '}');
}

static int64_t get_number(const struct doc *object, const char *name)
{
    return doc_int_or_zero(doc_get(object, name));
}

static const char *get_text(struct arena *a, const struct doc *object, const char *name)
{
    const char *text = doc_str(doc_get(object, name));

    return text ? arena_str(a, SLICE(text)) : NULL;
}

/* Fills *out from a record of the status topic. Returns false if the record is no report of this version. */
static bool load_report(struct arena *a, struct slice key, const struct doc *saved, int64_t now_ms,
                        struct sql_report *out)
{
    const struct doc *input;
    const char *state = get_text(a, saved, "state") ?: "";
    const bool is_known = get_number(saved, "version") == VERSION;

    *out = (struct sql_report){
        .state_topic = arena_str(a, key),
        .id = get_text(a, saved, "id"),
        .server = get_text(a, saved, "server"),
        .is_headless = doc_is(doc_get(saved, "headless"), DOC_TRUE),
        .time_ms = get_number(saved, "time"),
        .lag = get_number(saved, "lag"),
        .counts = {get_number(saved, "read"), get_number(saved, "written"), get_number(saved, "skipped"),
                   get_number(saved, "failed"), get_number(saved, "late"), get_number(saved, "incomplete")},
        .error = get_text(a, saved, "error"),
        .error_ms = get_number(saved, "errorTime"),
        .accepted_gaps = get_text(a, saved, "acceptedGaps"),
    };
    for (int i = 0; (input = doc_at(doc_get(saved, "inputs"), i)); i++)
        *vector_add(a, &out->inputs) =
            (struct sql_report_input){get_text(a, input, "topic") ?: "", get_number(input, "position")};
    while (out->state < SQL_QUERY_STATES && strcmp(state, sql_query_state_name(out->state)) != 0)
        out->state++;
    /* A running query reports regularly, so an old report means that its process is gone. */
    if (out->state == SQL_QUERY_RUNNING && out->time_ms < now_ms - SQL_REPORT_STALE_MS)
        out->state = SQL_QUERY_WAITING;
    if (out->state == SQL_QUERY_WAITING)
        out->server = NULL;
    return is_known && out->id && out->state < SQL_QUERY_STATES;
}

/* ---- the latest of each query ---- */

struct latest {
    struct slice key, value;
};

static void free_latest(struct heap *heap, struct latest *l)
{
    if (!l)
        return;
    heap_free(heap, l->key.p);
    heap_free(heap, l->value.p);
    heap_free(heap, l);
}

void sql_reports_add(struct map *latest, struct slice key, struct slice value)
{
    if (key.len == 0 || key.len + value.len > BYTES_MAX)
        return;
    if (!value.p) {
        free_latest(latest->heap, map_remove(latest, key));
    } else if (latest->count < QUERIES_MAX || map_get(latest, key)) {
        struct latest *l = heap_alloc(latest->heap, sizeof(*l));

        *l = (struct latest){heap_copy(latest->heap, key), heap_copy(latest->heap, value)};
        free_latest(latest->heap, map_put(latest, l->key, l));
    }
}

struct sql_reports sql_reports_finish(struct map *latest, struct arena *a, int64_t now_ms)
{
    struct sql_reports reports = {0};
    struct sql_report report;
    struct arena scratch;

    arena_init(&scratch, latest->heap, SIZE_MAX);
    map_each (struct latest, l, latest) {
        if (load_report(a, l->key, doc_parse(&scratch, l->value, NULL, NULL), now_ms, &report))
            *vector_add(a, &reports) = report;
        arena_reset(&scratch);
        free_latest(latest->heap, l);
    }
    arena_drop(&scratch);
    map_drop(latest);
    return reports;
}

const struct sql_report *sql_status_find(const struct sql_reports *reports, const char *state_topic)
{
    static const struct sql_report none = {
        .state_topic = "", .id = "", .state = SQL_QUERY_WAITING, .lag = -1};

    each (report, *reports)
        if (strcmp(report->state_topic, state_topic) == 0)
            return report;
    return &none;
}
