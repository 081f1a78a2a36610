/* Takes statements from a text, and sends a request for each. */
#include "sql/client/client.h"
#include "base/text/utf8.h"
#include "sql/client/response.h"
#include "sql/statements/settings.h"
#include "sql/syntax/parse.h"
#include "sql/syntax/token.h"

#define MEDIA_TYPE "application/vnd.ksql.v1+json"

enum { PENDING_BYTES_MAX = 8 * SQL_VALUE_BYTES_MAX }; /* one row, or a whole response of /ksql */

struct request {
    struct http_call call;
    struct sql_client *client;
    struct sql_response response;
    bool is_query;
};

/* ---- a request ---- */

static void write_properties(struct json *j, const struct properties *list)
{
    each (property, *list)
        json_str(j, property->name, property->value);
}

static void write_request(struct json *j, const struct sql_client *client, struct slice text)
{
    struct bytes statement = {.heap = client->heap};

    bytes_add(&statement, text.p, text.len);
    bytes_add(&statement, ";", 1);
    json_open(j, NULL, '{');
    json_text(j, "ksql", bytes_slice(&statement));
    json_open(j, "streamsProperties", '{');
    write_properties(j, &client->settings);
    if (!properties_get(&client->settings, SQL_OFFSET_RESET))
        json_str(j, SQL_OFFSET_RESET, "earliest"); /* as without a server */
    json_close(j, '}');
    json_open(j, "sessionVariables", '{');
    write_properties(j, &client->variables);
    json_close(j, '}');
    json_close(j, '}');
    bytes_drop(&statement);
}

/* Passes on a query's rows as they arrive. Cancels the call after an error or an interruption; that closes
 * the connection, which ends the query on the server. */
static void consume_body(struct http_call *call, struct bytes *body)
{
    struct request *q = container_of(call, struct request, call);
    struct sql_response *r = &q->response;

    if (q->is_query)
        sql_response_read_rows(r, body, false);
    r->output->progress(
        r->output, &(struct sql_progress){.records = -1, .total = r->has_begun && r->is_continuous ? -1 : 0});
    call->canceled = r->has_failed || q->client->is_interrupted();
}

/* Sends the statement, and passes the response to the output. The call has no timeout, because a query may
 * rightly be silent for hours. */
static bool send_statement(struct request *q)
{
    struct sql_client *client = q->client;
    struct sql_response *r = &q->response;
    struct bytes content = {.heap = client->heap};
    struct bytes body = {.heap = client->heap};

    write_request(&(struct json){.out = &content}, client, r->text);
    q->call.url = arena_printf(r->arena, "%s/%s", client->access.url, q->is_query ? "query" : "ksql");
    q->call.content_type = q->call.accept = MEDIA_TYPE;
    q->call.content = bytes_slice(&content);
    q->call.body_max = PENDING_BYTES_MAX;
    q->call.consume = consume_body;
    if (http_call(client->io, &q->call, &body)) {
        if (q->call.status != 200 && !r->has_failed)
            sql_response_read_error(r, sql_response_parse(r->arena, bytes_slice(&body)));
        else if (q->is_query)
            sql_response_read_rows(r, &body, true);
        else
            sql_response_read_entities(r, bytes_slice(&body));
    } else if (!r->has_failed && client->is_interrupted()) {
        sql_fail_interrupted(r->e);
        r->has_failed = true;
        client->stopped_normally = r->has_begun && r->is_continuous;
    } else if (!r->has_failed) {
        sql_fail(r->e, "the SQL server gave no complete response: %s", q->call.why);
        r->has_failed = true;
        r->e->retriable = true;
    }
    sql_response_end(r);
    bytes_drop(&content);
    bytes_drop(&body);
    return !r->has_failed;
}

/* ---- statements ---- */

static bool has_word(struct slice text, const char *word)
{
    for (struct sql_token t; (t = sql_token_next(&text)).kind != SQL_TOKEN_END;)
        if (sql_token_is(t, word))
            return true;
    return false;
}

/* Runs SET and DEFINE here, and sends any other statement to the server. A statement that the client can't
 * parse is sent all the same, and its first word chooses the endpoint. Such a statement may name a type of
 * CREATE TYPE, or be one that only a newer server knows. */
static bool run_statement(struct sql_client *client, struct arena *a, struct slice text,
                          struct sql_output *output, struct sql_error *e)
{
    const struct slice plain = sql_variables_replace(a, text, &client->settings, &client->variables, e);

    if (!plain.p)
        return false;

    const struct sql_statement *s = sql_parse(a, plain, NULL, e);
    const struct sql_token first = sql_token_peek(plain);
    struct slice rest = plain;
    const bool is_query = s ? s->kind == SQL_STATEMENT_QUERY || s->kind == SQL_STATEMENT_PRINT
                            : sql_token_is(first, "SELECT WITH ( PRINT");
    const bool only_reads = is_query || sql_token_is(first, "SHOW LIST DESCRIBE EXPLAIN ASSERT");

    sql_take_statement(&rest);
    if (sql_take_statement(&rest).p) /* a variable has added a statement, and sql_parse() has set the error */
        return false;
    if (s && (s->kind == SQL_STATEMENT_SET || s->kind == SQL_STATEMENT_DEFINE))
        return sql_run_assignment(client->heap, &client->settings, &client->variables, s, e);
    if (client->read_only && !only_reads) {
        if (s || sql_token_is(first, "CREATE ALTER INSERT")) /* Otherwise the parser's error stays. */
            sql_fail_at(e, first.text, "this statement changes the cluster, which --read-only forbids");
        return false;
    }

    const bool is_continuous =
        s ? s->kind == SQL_STATEMENT_PRINT || (is_query && s->query->emit) : has_word(plain, "EMIT");

    *e = (struct sql_error){0};
    return send_statement(&(struct request){.call = client->access,
                                            .client = client,
                                            .is_query = is_query,
                                            .response = {.arena = a,
                                                         .text = text,
                                                         .statement = s,
                                                         .output = output,
                                                         .e = e,
                                                         .is_continuous = is_continuous}});
}

bool sql_client_run(struct sql_client *client, struct slice text, struct sql_output *output,
                    struct sql_error *e)
{
    struct arena arena;
    bool ok = utf8_ok(text) || sql_fail(e, "the statements aren't UTF-8");

    client->stopped_normally = false;
    arena_init(&arena, client->heap, SIZE_MAX);
    for (struct slice next, rest = text; ok && (next = sql_take_statement(&rest)).p; arena_reset(&arena)) {
        if (client->is_interrupted())
            ok = sql_fail_interrupted(e);
        else
            ok = run_statement(client, &arena, next, output, e);
        /* The place may point into a copy with replaced variables, which doesn't outlive the arena. */
        if (!ok && e->place.p && (uintptr_t)e->place.p - (uintptr_t)next.p > next.len)
            e->place = next;
    }
    arena_drop(&arena);
    return ok;
}

bool sql_client_define(struct sql_client *client, const char *name, const char *value, struct sql_error *e)
{
    /* JSON can't carry other bytes, so the server would get another text, and run another statement. */
    if (!utf8_ok(SLICE(name)) || !utf8_ok(SLICE(value)))
        return sql_fail(e, "the name and the value of a variable must be UTF-8");
    return sql_variables_put(client->heap, &client->variables, name, value, e);
}

void sql_client_drop(struct sql_client *client)
{
    sql_list_clear(client->heap, &client->settings);
    sql_list_clear(client->heap, &client->variables);
}
