/* POST /ksql: runs statements in order, and responds with an entity for each that has a result. */
#include "sql/server/commands.h"
#include "sql/server/entities.h"
#include "sql/server/rest.h"
#include "sql/service/status.h"
#include "sql/syntax/parse.h"

enum { RESPONSE_MAX = 16 << 20 };

/* A statement that has neither a writer nor an action has no entity. */
static const struct kind {
    void (*write)(const struct sql_entity *x);
    /* Parts of a change's id, such as type/MONEY/create. Without an object, "stream" or "table" is used. */
    const char *action, *object;
} kinds[SQL_STATEMENT_KINDS] = {
    [SQL_STATEMENT_CREATE] = {.action = "create"},
    [SQL_STATEMENT_CREATE_AS] = {.action = "create"},
    [SQL_STATEMENT_INSERT_QUERY] = {.action = "create"},
    [SQL_STATEMENT_ALTER] = {.action = "alter"},
    [SQL_STATEMENT_DROP] = {.action = "drop"},
    [SQL_STATEMENT_CREATE_TYPE] = {.action = "create", .object = "type"},
    [SQL_STATEMENT_DROP_TYPE] = {.action = "drop", .object = "type"},
    [SQL_STATEMENT_PAUSE] = {.action = "execute", .object = "pause"},
    [SQL_STATEMENT_RESUME] = {.action = "execute", .object = "resume"},
    [SQL_STATEMENT_TERMINATE] = {.action = "execute", .object = "terminate"},
    [SQL_STATEMENT_SHOW] = {.write = sql_entity_write_list},
    [SQL_STATEMENT_DESCRIBE] = {.write = sql_entity_write_source},
    [SQL_STATEMENT_DESCRIBE_FUNCTION] = {.write = sql_entity_write_function},
    [SQL_STATEMENT_EXPLAIN] = {.write = sql_entity_write_explanation},
    [SQL_STATEMENT_ASSERT_TOPIC] = {.write = sql_entity_write_assertion},
    [SQL_STATEMENT_ASSERT_SCHEMA] = {.write = sql_entity_write_assertion},
};

/* The state of one request, which may have several statements. */
struct script {
    struct sql_output output;
    struct sql_job *job;
    struct json entities;
    struct arena arena; /* of one statement */
    VECTOR(const char *) warnings;
    enum sql_rest_code code; /* of the failed statement; 0 if its sql_error decides */
};

static void add_warning(struct sql_output *o, const char *text)
{
    struct script *s = container_of(o, struct script, output);

    *vector_add(&s->job->arena, &s->warnings) = arena_str(&s->arena, SLICE(text));
}

/* An INSERT may run a long query. The flush sends nothing yet, but lets the server notice a long request or a
 * lost client. */
static void on_progress(struct sql_output *o, const struct sql_progress *progress)
{
    sql_job_flush(container_of(o, struct script, output)->job);
}

static const char *command_id(const struct sql_entity *x)
{
    const struct kind *kind = &kinds[x->statement->kind];
    const char *name = x->statement->name.text ?: "ALL";

    if (kind->object)
        return arena_printf(x->arena, "%s/%s/%s", kind->object, name, kind->action);
    return arena_printf(x->arena, "%s/`%s`/%s", x->statement->is_table ? "table" : "stream", name,
                        kind->action);
}

/* Writes the entity for a statement that changes the catalog, and remembers the change for /status.
 *
 * A statement that has nothing to do because of IF [NOT] EXISTS counts as a change too, unless it would have
 * created a stream or a table. ksqlDB's Java client throws at any warning but that one, which it recognizes
 * by the words "Cannot add". */
static void write_change(struct sql_job *job, const struct sql_entity *x)
{
    const struct sql_command command = {.principal = job->principal,
                                        .id = command_id(x),
                                        .message = x->outcome->message ?: "",
                                        .query_id = x->outcome->query_id};
    const enum sql_statement_kind kind = x->statement->kind;
    const bool creates_source = kind == SQL_STATEMENT_CREATE || kind == SQL_STATEMENT_CREATE_AS;

    if (x->outcome->is_warning && creates_source) {
        json_str(x->json, "@type", "warning_entity");
        json_str(x->json, "message",
                 arena_printf(x->arena, "Cannot add %s `%s`: %s", x->statement->is_table ? "table" : "stream",
                              x->statement->name.text, command.message));
        return;
    }
    json_str(x->json, "@type", "currentStatus");
    json_str(x->json, "commandId", command.id);
    sql_command_write_status(x->json, "commandStatus", &command);
    json_int(x->json, "commandSequenceNumber", x->outcome->version);
    sql_commands_add(job->shared->commands, &command);
}

static void write_entity(struct script *s, const struct sql_entity *x)
{
    const struct kind *kind = &kinds[x->statement->kind];
    struct json *j = x->json;

    if (!kind->write && !kind->action)
        return;
    json_open(j, NULL, '{');
    if (kind->write)
        kind->write(x);
    else
        write_change(s->job, x);
    json_str(j, "statementText", sql_rest_statement_text(x->arena, x->statement->text));
    json_open(j, "warnings", '[');
    each_value (warning, s->warnings) {
        json_open(j, NULL, '{');
        json_str(j, "message", warning);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

/* Returns true if the entity will show persistent queries, and so needs their status reports. */
static bool names_queries(const struct sql_outcome *outcome)
{
    each (source, outcome->sources)
        if (source->readers.n + source->writers.n > 0)
            return true;
    return outcome->queries.n > 0;
}

static bool run_statement(struct script *s, struct slice text, struct sql_error *e)
{
    struct sql_job *job = s->job;
    struct sql_outcome outcome = {0};
    struct sql_entity x = {.json = &s->entities, .arena = &s->arena, .outcome = &outcome};

    arena_reset(&s->arena);
    s->warnings.n = 0;
    if (s->entities.out->len > RESPONSE_MAX)
        return sql_fail(e, "the response is full; send this statement and the rest in another request");
    x.statement = sql_engine_parse(job->engine, x.arena, text, e);
    if (!x.statement)
        return false;
    if (x.statement->kind == SQL_STATEMENT_QUERY || x.statement->kind == SQL_STATEMENT_PRINT) {
        s->code = SQL_REST_WRONG_ENDPOINT;
        return sql_fail(e, "send SELECT and PRINT to /query or /query-stream");
    }
    if (!sql_job_allow_statement(job, x.statement, e) ||
        !sql_engine_execute(job->engine, x.arena, x.statement, &s->output, &outcome, e)) {
        if (outcome.is_assertion_false)
            s->code = SQL_REST_ASSERTION_FAILED;
        return false;
    }
    if (names_queries(&outcome) &&
        !sql_status_read(job->cluster, x.arena, job->shared->engine.service_id, &x.reports, e))
        return false;
    write_entity(s, &x);
    return true;
}

void sql_rest_ksql(struct sql_job *job)
{
    struct bytes entities = {.heap = job->arena.heap};
    struct script s = {
        .output = {.progress = on_progress, .notice = add_warning}, .job = job, .entities.out = &entities};
    struct slice statements;
    struct slice text;
    struct sql_error e;

    if (!sql_rest_read_arguments(job, &statements))
        return;
    arena_init(&s.arena, entities.heap, SIZE_MAX);
    do
        text = sql_take_statement(&statements);
    while (text.p && run_statement(&s, text, &e));
    if (text.p) {
        struct sql_rest_error error = sql_rest_describe_error(job, &e, text);

        if (s.code)
            error.code = s.code;
        error.entities = bytes_slice(&entities);
        sql_rest_fail(job, error);
    } else {
        bytes_printf(&job->out, "[%.*s]", (int)entities.len, (const char *)entities.p ?: "");
    }
    arena_drop(&s.arena);
    bytes_drop(&entities);
}
