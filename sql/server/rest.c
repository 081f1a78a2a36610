/* Reads the arguments of the REST API's requests, and writes its errors. */
#include "sql/server/rest.h"
#include "base/text/text.h"
#include "sql/statements/settings.h"
#include <inttypes.h>
#include <stdlib.h>

/* ---- errors ---- */

const char *sql_rest_statement_text(struct arena *a, struct slice text)
{
    text = slice_trim(text);
    return arena_printf(a, "%.*s;", STR(text));
}

/* Returns the error's message, after the line and column of its place in `text`, as in "line 2:15: …". */
static const char *message_with_place(struct arena *a, const struct sql_error *e, struct slice text)
{
    const size_t at = (uintptr_t)e->place.p - (uintptr_t)text.p;
    int line = 1;
    int column = 1;

    if (!text.p || at > text.len) /* The error has no place, or one in a copy with replaced variables. */
        return arena_str(a, SLICE(e->message));
    for (size_t i = 0; i < at; i++) {
        if (text.p[i] == '\n') {
            line++;
            column = 1;
        } else if ((text.p[i] & 0xc0) != 0x80) { /* The further bytes of a UTF-8 character don't count. */
            column++;
        }
    }
    return arena_printf(a, "line %d:%d: %s", line, column, e->message);
}

static enum sql_rest_code code_of(const struct sql_error *e, bool has_statement)
{
    if (e->is_denied)
        return SQL_REST_DENIED;
    if (e->retriable || e->interrupted)
        return SQL_REST_UNAVAILABLE;
    return has_statement ? SQL_REST_BAD_STATEMENT : SQL_REST_BAD_REQUEST;
}

struct sql_rest_error sql_rest_describe_error(struct sql_job *job, struct sql_error *e, struct slice text)
{
    sql_job_explain_error(job, e);
    if (e->is_denied)
        sql_job_audit_denial(job, e->message);
    return (struct sql_rest_error){.code = code_of(e, text.p != NULL),
                                   .message = message_with_place(&job->arena, e, text),
                                   .statement = text.p ? sql_rest_statement_text(&job->arena, text) : NULL};
}

void sql_rest_write_error(struct json *j, const char *name, struct sql_rest_error error)
{
    json_open(j, name, '{');
    json_str(j, "@type", error.statement ? "statement_error" : "generic_error");
    json_int(j, "error_code", error.code);
    json_text(j, "message", slice_trim(SLICE(error.message)));
    if (error.statement) {
        json_str(j, "statementText", error.statement);
        json_open(j, "entities", '[');
        bytes_add(j->out, error.entities.p, error.entities.len);
        json_close(j, ']');
    }
    json_close(j, '}');
}

bool sql_rest_fail(struct sql_job *job, struct sql_rest_error error)
{
    job->status = error.code / 100;
    job->type = "application/json";
    job->out.len = 0;
    sql_rest_write_error(&(struct json){.out = &job->out}, NULL, error);
    return false;
}

/* ---- arguments ---- */

/* Returns a JSON value as the text of a setting or variable, or NULL for null, an array or an object. A
 * number with a fraction or an exponent is printed as Java prints a double. */
static const char *scalar_text(struct arena *a, const struct doc *value)
{
    const char *text = (const char *)value->text.p;

    if (value->kind == DOC_NUMBER && strpbrk(text, ".eE"))
        return text_of_double(a, strtod(text, NULL));
    if (value->kind == DOC_TRUE)
        return "true";
    if (value->kind == DOC_FALSE)
        return "false";
    return text;
}

/* Returns true if a property of the body's object `member` is skipped, whatever its value is. ksqlDB refuses
 * an unknown property only at the older endpoints, whose body has "ksql" and "streamsProperties". */
static bool is_skipped(const struct doc *body, const char *member, const char *name)
{
    const enum sql_property_use use = sql_property_use(name);
    const bool refuses_unknown = doc_get(body, "ksql") && strcmp(member, "streamsProperties") == 0;

    return use == SQL_PROPERTY_IGNORED || (use == SQL_PROPERTY_UNKNOWN && !refuses_unknown);
}

/* Calls `set` for each name and value of the object `member` of the body, which may be missing or null. */
static bool apply_map(struct sql_job *job, const struct doc *body, const char *member,
                      typeof(sql_engine_set) *set, struct sql_error *e)
{
    const struct doc *map = doc_get(body, member);

    if (map && !doc_is(map, DOC_NULL) && !doc_is(map, DOC_OBJECT))
        return sql_fail(e, "%s must be an object", member);
    for (int i = 0; map && i < map->n; i++) {
        const char *name = (const char *)map->v[i].name.p;
        const char *value = scalar_text(&job->arena, &map->v[i]);

        if (set == sql_engine_set && is_skipped(body, member, name))
            continue;
        if (!value)
            return sql_fail(e, "%s in %s must be a string, a number or a boolean", name, member);
        if (!set(job->engine, name, value, e))
            return false;
    }
    return true;
}

/* Makes sure that the engine's catalog has at least the version that the client asks for. One refresh is
 * enough, because a client learns of a version only once that change is in the catalog's topic. */
static bool catch_up(struct sql_job *job, int64_t version)
{
    struct sql_catalog *catalog = sql_engine_catalog(job->engine);
    struct sql_error e;

    if (version <= 0 || sql_catalog_image(catalog)->version >= version)
        return true;
    if (!sql_catalog_refresh(catalog, &e))
        return sql_rest_fail(job, sql_rest_describe_error(job, &e, SLICE_NULL));
    return sql_catalog_image(catalog)->version >= version ||
           sql_rest_fail(
               job, (struct sql_rest_error){
                        SQL_REST_CATALOG_BEHIND,
                        .message = arena_printf(
                            &job->arena, "no command has the sequence number %" PRId64 " yet", version)});
}

/* Parses a request's JSON, applies its settings and variables, and sets *out to its target or its statements.
 * The older and the newer endpoints name their arguments differently, and ksqlDB's documents mix the names
 * up, so both names count everywhere. */
static bool read_arguments(struct sql_job *job, struct slice json, bool has_target, struct slice *out)
{
    struct doc_outcome outcome;
    /* A push query keeps the job's arena for long, and the parsed JSON is far larger than its text. */
    struct arena scratch;

    arena_init(&scratch, job->arena.heap, SIZE_MAX);

    const struct doc *body = doc_parse(&scratch, json, NULL, &outcome);
    const struct doc *statements = doc_get(body, "ksql") ?: doc_get(body, "sql");
    const char *text = doc_str(has_target ? doc_get(body, "target") : statements);
    const int64_t version = doc_int_or_zero(doc_get(body, "commandSequenceNumber"));
    struct sql_error e;
    const bool ok =
        (body || sql_fail(&e, "the body isn't JSON: %s", outcome.why)) &&
        (text || sql_fail(&e, has_target ? "the first line must name a stream or a table in \"target\""
                                         : "the body must have the statements in \"ksql\" or \"sql\"")) &&
        apply_map(job, body, "streamsProperties", sql_engine_set, &e) &&
        apply_map(job, body, "properties", sql_engine_set, &e) &&
        apply_map(job, body, "sessionVariables", sql_engine_define, &e);

    *out = arena_copy(&job->arena, SLICE(text ?: ""));
    arena_drop(&scratch);
    if (!ok)
        return sql_rest_fail(job, sql_rest_describe_error(job, &e, SLICE_NULL));
    return catch_up(job, version);
}

bool sql_rest_read_arguments(struct sql_job *job, struct slice *statements)
{
    return read_arguments(job, job->body, false, statements);
}

bool sql_rest_read_target(struct sql_job *job, struct slice line, struct slice *target)
{
    return read_arguments(job, line, true, target);
}

bool sql_rest_accepts_lines(const struct sql_job *job)
{
    return strstr(job->accept, SQL_REST_DELIMITED) || !strstr(job->accept, "json");
}
