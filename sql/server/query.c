/* POST /query and /query-stream: run one SELECT or PRINT, and send its rows.
 *
 * A one-time result is held back until it fills a piece. So a short one keeps its connection, and has the
 * status of its error. */
#include "base/text/utf8.h"
#include "sql/server/rest.h"
#include "sql/syntax/parse.h"
#include "sql/types/calendar.h"
#include <inttypes.h>

#define V1 "application/vnd.ksql.v1+json"

enum { NOTICES_MAX = 8192 };

/* One of the forms in which ksqlDB's endpoints send rows. */
struct layout {
    const char *type;
    bool has_envelopes; /* The header and each row are wrapped, as {"header":…} and {"row":…}. */
    /* The text before the header, before each later item, after the header and each row, and at the end. */
    const char *first, *between, *after_each, *last;
};
static const struct layout ENVELOPE_ARRAY = {"application/json", true, "[", ",\n", "", "]"};
/* Clients read a push query line by line, so a row ends its line at once. A final message follows the last
 * comma. */
static const struct layout ENDLESS_ENVELOPE_ARRAY = {"application/json", true, "[", "", ",\n", "]"};
static const struct layout ENVELOPE_LINES = {SQL_REST_DELIMITED, true, "", "", "\n", ""};
static const struct layout ROW_ARRAY = {"application/json", false, "[", ",", "", "]"};
static const struct layout ROW_LINES = {SQL_REST_DELIMITED, false, "", "", "\n", ""};

struct response {
    struct sql_output output;
    struct sql_job *job;
    const struct layout *layout;
    bool is_print;
    struct sql_result result;
    /* The members of the header's object. Empty before the result begins, and once the header is sent. */
    struct bytes header;
    struct bytes rows; /* the rows that aren't passed to the job yet */
    struct bytes notices;
};

/* ---- the header ---- */

/* Writes the columns as one text, such as "`ID` STRING KEY, `TOTAL` INTEGER". */
static void write_schema(struct json *j, struct arena *a, const struct sql_result *result)
{
    struct bytes text = {.heap = a->heap};

    for (int i = 0; i < result->n_columns; i++) {
        const struct sql_result_column *c = &result->columns[i];

        bytes_printf(&text, i > 0 ? ", `" : "`");
        for (const char *at = c->name; *at; at++) {
            if (*at == '`')
                bytes_add(&text, "``", 2);
            else
                bytes_add(&text, at, 1);
        }
        bytes_printf(&text, "` %s%s", sql_type_text(a, c->type),
                     c->is_key && !result->is_continuous ? " KEY" : "");
    }
    json_text(j, "schema", bytes_slice(&text));
    bytes_drop(&text);
}

/* Prepares the response's header, which move_to_job() sends later. */
static void on_begin(struct sql_output *o, const struct sql_result *result)
{
    struct response *r = container_of(o, struct response, output);
    struct json j = {.out = &r->header};

    r->result = *result;
    if (r->is_print) {
        bytes_printf(&r->rows, "\n"); /* lets the response begin */
        return;
    }
    if (r->layout == &ENVELOPE_ARRAY && result->is_continuous)
        r->layout = &ENDLESS_ENVELOPE_ARRAY;
    json_str(&j, "queryId", r->layout->has_envelopes || result->is_continuous ? r->job->id : NULL);
    if (r->layout->has_envelopes) {
        write_schema(&j, &r->job->arena, result);
        if (result->is_table)
            json_bool(&j, "isTable", true);
        return;
    }
    json_open(&j, "columnNames", '[');
    for (int i = 0; i < result->n_columns; i++)
        json_str(&j, NULL, result->columns[i].name);
    json_close(&j, ']');
    json_open(&j, "columnTypes", '[');
    for (int i = 0; i < result->n_columns; i++)
        json_str(&j, NULL, sql_type_text(&r->job->arena, result->columns[i].type));
    json_close(&j, ']');
}

/* Appends the header, if it isn't sent yet, and the waiting rows to the job's response. The header is
 * completed only now, so that it has as many notices as possible. */
static void move_to_job(struct response *r)
{
    struct bytes *out = &r->job->out;

    if (r->header.len > 0) {
        if (r->notices.len > 0)
            json_text(&(struct json){.out = &r->header, .comma = true}, "warning", bytes_slice(&r->notices));
        bytes_printf(out, r->layout->has_envelopes ? "%s{\"header\":{%.*s}}%s" : "%s{%.*s}%s",
                     r->layout->first, STR(r->header), r->layout->after_each);
        r->header.len = r->notices.len = 0;
    }
    bytes_add(out, r->rows.p, r->rows.len);
    r->rows.len = 0;
}

/* ---- rows ---- */

/* Writes a record of PRINT as a line of text, in ksqlDB's form. */
static void print_record(struct response *r, const struct sql_value *values)
{
    enum { TIME, PARTITION, OFFSET, KEY, VALUE };
    const struct date date = date_of_days(sql_timestamp_days(values[TIME].integer));
    const int ms = (int)sql_timestamp_time(values[TIME].integer);

    bytes_printf(&r->rows, "rowtime: %04d/%02d/%02d %02d:%02d:%02d.%03d Z", date.year, date.month, date.day,
                 ms / 3600000, ms / 60000 % 60, ms / 1000 % 60, ms % 1000);
    for (int i = KEY; i <= VALUE; i++) {
        const struct slice text = values[i].kind == SQL_NULL ? SLICE("<null>") : values[i].bytes;

        bytes_printf(&r->rows, i == KEY ? ", key: " : ", value: ");
        bytes_add(&r->rows, text.p, text.len);
    }
    bytes_printf(&r->rows, ", partition: %" PRId64 "\n", values[PARTITION].integer);
}

static void write_row(struct response *r, const struct sql_row *row)
{
    const struct layout *layout = r->layout;
    struct json j = {.out = &r->rows};

    bytes_printf(j.out, "%s%s[", layout->between, layout->has_envelopes ? "{\"row\":{\"columns\":" : "");
    for (int i = 0; i < r->result.n_columns; i++)
        sql_value_print_json(&j, NULL, &row->values[i], r->result.columns[i].type);
    bytes_printf(j.out, "]%s%s%s", row->is_deleted ? ",\"tombstone\":true" : "",
                 layout->has_envelopes ? "}}" : "", layout->after_each);
}

static void on_row(struct sql_output *o, const struct sql_row *row)
{
    struct response *r = container_of(o, struct response, output);

    /* As in ksqlDB, a layout without envelopes can't show a tombstone. */
    if (r->is_print)
        print_record(r, row->values);
    else if (!row->is_deleted || r->layout->has_envelopes)
        write_row(r, row);
    if (r->rows.len >= HTTP_PIECE) {
        move_to_job(r);
        sql_job_flush(r->job);
    }
}

static void on_end(struct sql_output *o)
{
    (void)o; /* finish() ends the response, because it isn't known yet whether the query has failed. */
}

static void on_progress(struct sql_output *o, const struct sql_progress *progress)
{
    struct response *r = container_of(o, struct response, output);

    if (r->result.is_continuous)
        move_to_job(r);
    sql_job_flush(r->job);
}

static void on_notice(struct sql_output *o, const char *text)
{
    struct response *r = container_of(o, struct response, output);

    if (r->notices.len >= NOTICES_MAX)
        return;
    if (r->notices.len > 0)
        bytes_add(&r->notices, "\n", 1);
    utf8_escape(&r->notices, SLICE(text), ""); /* a name in the text must not begin a further notice */
}

/* Treats a hint as a notice, but drops it after the header of a layout without envelopes. There finish()
 * could send it only as an error, and a hint is no error. */
static void on_hint(struct sql_output *o, const char *text)
{
    const struct response *r = container_of(o, struct response, output);

    if (r->header.len > 0 || r->layout->has_envelopes)
        on_notice(o, text);
}

/* ---- the query ---- */

/* Sends the remaining rows, and ends the response: with an error, with a final message, or with just the
 * layout's last text. `error` may be NULL. `was_closed` says that a push query was interrupted, and hasn't
 * reached its LIMIT. */
static void finish(struct response *r, const struct sql_rest_error *error, bool was_closed)
{
    const struct layout *layout = r->layout;
    struct json j = {.out = &r->job->out};

    move_to_job(r);

    /* Without envelopes, only an error can follow the rows. So a late notice becomes an error, because a
     * one-time result that lacks records mustn't look complete. */
    const struct sql_rest_error incomplete = {SQL_REST_BAD_STATEMENT,
                                              .message = arena_str(&r->job->arena, bytes_slice(&r->notices))};

    if (!error && !layout->has_envelopes && !r->result.is_continuous && r->notices.len > 0)
        error = &incomplete;

    const bool has_final_message = layout->has_envelopes && (r->result.is_continuous || r->notices.len > 0);
    if (!error && !has_final_message) {
        bytes_printf(j.out, "%s", layout->last);
        return;
    }
    bytes_printf(j.out, "%s%s", layout->between, layout->has_envelopes ? "{" : "");
    if (error)
        sql_rest_write_error(&j, layout->has_envelopes ? "errorMessage" : NULL, *error);
    else
        json_str(&j, "finalMessage",
                 r->result.is_continuous && !was_closed ? "Limit Reached" : "Query Completed");
    if (layout->has_envelopes && r->notices.len > 0)
        json_text(&j, "warning", bytes_slice(&r->notices));
    bytes_printf(j.out, "%s%s\n", layout->has_envelopes ? "}" : "", layout->last);
}

static void run_query(struct sql_job *job, const struct sql_statement *statement, const struct layout *layout)
{
    struct heap *heap = job->arena.heap;
    const bool is_print = statement->kind == SQL_STATEMENT_PRINT;
    struct response r = {.output = {on_begin, on_row, on_end, on_progress, on_notice, on_hint},
                         .job = job,
                         .layout = is_print ? &ROW_LINES : layout,
                         .is_print = is_print,
                         .header.heap = heap,
                         .rows.heap = heap,
                         .notices.heap = heap};
    struct sql_outcome outcome;
    struct sql_error e;

    job->type = r.layout->type;
    if (sql_engine_execute(job->engine, &job->arena, statement, &r.output, &outcome, &e)) {
        finish(&r, NULL, false);
    } else {
        const struct sql_rest_error error = sql_rest_describe_error(job, &e, statement->text);
        const bool was_closed = e.interrupted && r.result.is_continuous;

        /* Once bytes are sent, the status is 200, and an error can only end the body. */
        if (job->has_flushed)
            finish(&r, was_closed ? NULL : &error, was_closed);
        else
            sql_rest_fail(job, error);
    }
    bytes_drop(&r.header);
    bytes_drop(&r.rows);
    bytes_drop(&r.notices);
}

/* Parses the request's first statement `text`. Fails unless that is a SELECT or PRINT, and `rest` has no
 * further statement. */
static const struct sql_statement *parse_query(struct sql_job *job, struct slice text, struct slice rest,
                                               struct sql_error *e)
{
    const struct sql_statement *s = sql_engine_parse(job->engine, &job->arena, text.p ? text : SLICE(""), e);

    if (s &&
        (sql_take_statement(&rest).p || (s->kind != SQL_STATEMENT_QUERY && s->kind != SQL_STATEMENT_PRINT))) {
        sql_fail(e, "this endpoint takes one SELECT or PRINT; send other statements to /ksql");
        return NULL;
    }
    return s;
}

static void serve_query(struct sql_job *job, const struct layout *layout)
{
    struct slice statements;
    struct sql_error e;

    if (!sql_rest_read_arguments(job, &statements))
        return;
    const struct slice text = sql_take_statement(&statements);
    const struct sql_statement *statement = parse_query(job, text, statements, &e);

    if (!statement)
        sql_rest_fail(job, sql_rest_describe_error(job, &e, text));
    else if (strstr(job->accept, "+protobuf") && !strstr(job->accept, "json"))
        sql_rest_fail(job,
                      (struct sql_rest_error){SQL_REST_NOT_ACCEPTABLE, .message = "rows come only as JSON"});
    else if (!sql_job_allow_statement(job, statement, &e))
        sql_rest_fail(job, (struct sql_rest_error){SQL_REST_TOO_MANY_PUSH_QUERIES, .message = e.message});
    else
        run_query(job, statement, layout);
}

void sql_rest_query(struct sql_job *job)
{
    serve_query(job, strstr(job->accept, SQL_REST_DELIMITED) ? &ENVELOPE_LINES : &ENVELOPE_ARRAY);
}

void sql_rest_query_stream(struct sql_job *job)
{
    if (sql_rest_accepts_lines(job))
        serve_query(job, &ROW_LINES);
    else
        serve_query(job, strstr(job->accept, V1) ? &ENVELOPE_ARRAY : &ROW_ARRAY);
}

void sql_rest_close_query(struct sql_job *job)
{
    const struct doc *body = doc_parse(&job->arena, job->body, NULL, NULL);
    const char *id = doc_str(doc_get(body, "queryId"));

    if (!id || !sql_job_close_query(job, id))
        sql_rest_fail(
            job, (struct sql_rest_error){SQL_REST_BAD_REQUEST,
                                         .message = "queryId names no push query of yours on this server"});
}
