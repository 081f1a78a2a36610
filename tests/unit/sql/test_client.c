/* Tests how `weir sql --server` reads responses (sql/client/response.h). tests/sql/test_server.py has it talk to a real server. */
#include "base/containers/list.h"
#include "sql/client/response.h"
#include "tests/check.h"

#define STATEMENT "SELECT 'é',\n  'é', missing FROM t"
#define HEADER    "[{\"header\":{\"queryId\":\"q\",\"schema\":\"`K` STRING KEY, `V` ARRAY<INTEGER>\"}},\n"
#define ROW       "{\"row\":{\"columns\":[\"a\",[1,null]]}}"
#define ERROR     "{\"error_code\":40001,\"message\":\"line 2:8: unknown\"}"

/* Writes the calls that it gets, such as "(K V: a [1, null];)". */
struct recorder {
    struct sql_output output;
    struct sql_result result;
    struct bytes text;
};

static void on_begin(struct sql_output *o, const struct sql_result *result)
{
    struct recorder *r = container_of(o, struct recorder, output);

    r->result = *result;
    for (int i = 0; i < result->n_columns; i++)
        bytes_printf(&r->text, "%s%s", i > 0 ? " " : "(", result->columns[i].name);
    bytes_printf(&r->text, ":");
}

static void on_row(struct sql_output *o, const struct sql_row *row)
{
    struct recorder *r = container_of(o, struct recorder, output);

    for (int i = 0; i < r->result.n_columns; i++) {
        CHECK(row->values[i].kind == SQL_NULL || row->values[i].kind == r->result.columns[i].type->kind);
        bytes_printf(&r->text, " ");
        sql_value_print(&r->text, &row->values[i], r->result.columns[i].type);
    }
    bytes_printf(&r->text, "%s;", row->is_deleted ? " deleted" : "");
}

static void on_end(struct sql_output *o)
{
    bytes_printf(&container_of(o, struct recorder, output)->text, ")");
}

static void on_notice(struct sql_output *o, const char *text)
{
    bytes_printf(&container_of(o, struct recorder, output)->text, "<%s>", text);
}

static const struct response_row {
    enum sql_statement_kind kind;
    const char *body;
    const char *calls; /* and then the error's place, or "!" if it has none */
} responses[] = {
    {SQL_STATEMENT_QUERY, HEADER ROW "]", "(K V: a [1, null];)"},
    {SQL_STATEMENT_QUERY,
     HEADER "\n\n" ROW ",\n{\"finalMessage\":\"Limit Reached\",\"warning\":\"x\\ny\"}]\n",
     "(K V: a [1, null];<x><y>)"},
    {SQL_STATEMENT_QUERY, HEADER "{\"row\":{\"columns\":[\"a\",null],\"tombstone\":true}}]",
     "(K V: a null deleted;)"},
    {SQL_STATEMENT_QUERY, HEADER "{\"row\":null,\"errorMessage\":" ERROR "}]", "(K V:)missing"},
    {SQL_STATEMENT_QUERY, HEADER ROW ",\n", "(K V: a [1, null];)!"},
    {SQL_STATEMENT_QUERY, HEADER HEADER "]", "(K V:)!"},
    {SQL_STATEMENT_QUERY, HEADER "{\"row\":{\"columns\":[\"a\"]}}]", "(K V:)!"},
    {SQL_STATEMENT_QUERY, HEADER "{\"row\":{\"columns\":[\"a\",[],1]}}]", "(K V:)!"},
    {SQL_STATEMENT_QUERY, HEADER "{\"row\":{\"columns\":[\"a\",1]}}]", "(K V:)!"},
    {SQL_STATEMENT_QUERY, HEADER "{\"row\":{\"columns\":[\"a\",[3000000000]]}}]", "(K V:)!"},
    {SQL_STATEMENT_QUERY, "[" ROW "]", "!"},
    {SQL_STATEMENT_QUERY, "<html>", "!"},
    {SQL_STATEMENT_PRINT, "\nvalue: \n" ERROR "\n, partition: 0\n",
     "(record: value: ; " ERROR "; , partition: 0;)"},
    {SQL_STATEMENT_PRINT, "\none\n" ERROR "\n", "(record: one;)missing"},
    {SQL_STATEMENT_SHOW,
     "[{\"@type\":\"kafka_topics\",\"topics\":[{\"name\":\"t\",\"replicaInfo\":[3,3]},7]}]",
     "(topic partitions replicas: t 2 3; null 0 null;)"},
    {SQL_STATEMENT_SHOW, "[{\"@type\":\"connector_list\",\"warnings\":[{\"message\":\"x\"}]}]",
     "<x>(entity: {\"@type\":\"connector_list\",\"warnings\":[{\"message\":\"x\"}]};)"},
    {SQL_STATEMENT_DESCRIBE, "[{\"@type\":\"sourceDescription\"}]", "(column type part:)"},
    {SQL_STATEMENT_SHOW, "{}", "!"},
};

static void check_response(const struct response_row *row, size_t piece)
{
    struct heap *heap = heap_new(true);
    struct recorder recorder = {.output = {on_begin, on_row, on_end, NULL, on_notice, .hint = NULL},
                                .text.heap = heap};
    struct bytes body = {.heap = heap};
    struct arena arena;
    struct sql_error e = {0};
    struct sql_response r = {.arena = &arena,
                             .text = SLICE(STATEMENT),
                             .statement = &(struct sql_statement){.kind = row->kind},
                             .output = &recorder.output,
                             .e = &e};

    arena_init(&arena, heap, SIZE_MAX);
    if (row->kind == SQL_STATEMENT_QUERY || row->kind == SQL_STATEMENT_PRINT) {
        for (const char *at = row->body; *at; at += strnlen(at, piece)) {
            bytes_add(&body, at, strnlen(at, piece));
            sql_response_read_rows(&r, &body, false);
        }
        sql_response_read_rows(&r, &body, true);
    } else {
        sql_response_read_entities(&r, SLICE(row->body));
    }
    sql_response_end(&r);
    if (r.has_failed)
        bytes_printf(&recorder.text, "%.*s", e.place.p ? (int)e.place.len : 1,
                     (const char *)e.place.p ?: "!");
    bytes_add(&recorder.text, "", 1);
    CHECK_STR((const char *)recorder.text.p, row->calls);
    heap_drop(heap);
}

/* A response gives the same calls in whatever pieces it arrives, and a wrong or incomplete one gives an error. */
TEST_EACH(sql_client, reads_a_response_or_refuses_it, responses)
{
    check_response(row, 1);
    check_response(row, 1000);
}

/* A push query may run for days, so no line that isn't a row may leave memory behind. */
TEST(sql_client, keeps_nothing_of_unknown_lines)
{
    struct heap *heap = heap_new(true);
    struct bytes body = {.heap = heap};
    struct arena arena;
    struct sql_error e = {0};
    struct sql_response r = {.arena = &arena, .text = SLICE(STATEMENT), .e = &e};

    arena_init(&arena, heap, SIZE_MAX);
    for (int i = 0; i < 1000; i++) {
        bytes_printf(&body, "{\"unknown\":[1,2,3]},\n");
        sql_response_read_rows(&r, &body, false);
    }
    CHECK(!r.has_failed && heap_used(heap) < 10000);
    heap_drop(heap);
}
