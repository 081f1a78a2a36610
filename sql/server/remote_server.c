/* The server's end of remote.h. */
#include "base/crypto/crypto.h"
#include "sql/server/remote.h"
#include "sql/server/rest.h"
#include "sql/syntax/parse.h"

struct sender {
    struct sql_output output;
    struct sql_job *job;
    struct arena arena; /* of one statement */
    struct json line;
    struct bytes packed;
    int n_columns;
};

static struct json *begin_line(struct sender *s)
{
    s->line = (struct json){.out = &s->job->out};
    json_open(&s->line, NULL, '{');
    return &s->line;
}

static void end_line(struct sender *s)
{
    bytes_printf(&s->job->out, "}\n");
    if (s->job->out.len >= HTTP_PIECE)
        sql_job_flush(s->job);
}

static void write_base64(struct json *j, const char *name, struct slice bytes)
{
    json_raw(j, name, SLICE("\""));
    base64_add(j->out, bytes);
    bytes_printf(j->out, "\"");
}

/* The language has no name for the type of the literal NULL, and any other type takes its one value. */
static const struct sql_type *nameable_type(struct arena *a, const struct sql_type *type)
{
    struct sql_fields fields = {0};

    switch (type->kind) {
    case SQL_NULL:
        return sql_type_of(SQL_STRING);
    case SQL_ARRAY:
        return sql_type_array(a, nameable_type(a, type->element));
    case SQL_MAP:
        return sql_type_map(a, nameable_type(a, type->key), nameable_type(a, type->element));
    case SQL_STRUCT:
        for (int i = 0; i < type->fields.n; i++)
            *vector_add(a, &fields) =
                (struct sql_field){type->fields.v[i].name, .type = nameable_type(a, type->fields.v[i].type)};
        return sql_type_struct(a, fields);
    default:
        return type;
    }
}

static void send_begin(struct sql_output *o, const struct sql_result *result)
{
    struct sender *s = container_of(o, struct sender, output);
    struct json *j = begin_line(s);

    s->n_columns = result->n_columns;
    json_open(j, "begin", '[');
    for (const struct sql_result_column *c = result->columns; c < result->columns + result->n_columns; c++) {
        json_open(j, NULL, '[');
        json_str(j, NULL, c->name);
        json_str(j, NULL, sql_type_text(&s->arena, nameable_type(&s->arena, c->type)));
        json_bool(j, NULL, c->is_time);
        json_bool(j, NULL, c->is_key);
        json_close(j, ']');
    }
    json_close(j, ']');
    json_bool(j, "isContinuous", result->is_continuous);
    json_bool(j, "isTable", result->is_table);
    end_line(s);
}

static void send_row(struct sql_output *o, const struct sql_row *row)
{
    struct sender *s = container_of(o, struct sender, output);
    struct json *j = begin_line(s);

    s->packed.len = 0;
    for (int i = 0; i < s->n_columns; i++)
        sql_value_pack(&s->packed, &row->values[i]);
    write_base64(j, "row", bytes_slice(&s->packed));
    if (row->group.p)
        write_base64(j, "group", row->group);
    if (row->is_deleted)
        json_bool(j, "isDeleted", true);
    end_line(s);
}

static void send_end(struct sql_output *o)
{
    struct sender *s = container_of(o, struct sender, output);

    json_bool(begin_line(s), "end", true);
    end_line(s);
}

static void send_progress(struct sql_output *o, const struct sql_progress *progress)
{
    struct sender *s = container_of(o, struct sender, output);
    struct json *j = begin_line(s);

    json_open(j, "progress", '[');
    json_int(j, NULL, progress->records);
    json_int(j, NULL, progress->total);
    json_close(j, ']');
    end_line(s);
    sql_job_flush(s->job);
}

static void send_notice(struct sql_output *o, const char *text)
{
    struct sender *s = container_of(o, struct sender, output);

    json_str(begin_line(s), "notice", text);
    end_line(s);
}

static void send_error(struct sender *s, struct sql_error *e, struct slice text)
{
    struct json *j = begin_line(s);

    sql_job_explain_error(s->job, e);
    const size_t start = (uintptr_t)e->place.p - (uintptr_t)text.p;

    json_str(j, "error", e->message);
    if (start <= text.len) {
        json_int(j, "start", (int64_t)start);
        json_int(j, "length", (int64_t)e->place.len);
    }
    json_bool(j, "isRetriable", e->retriable);
    end_line(s);
}

static bool is_setting(const struct sql_statement *statement)
{
    return statement->kind == SQL_STATEMENT_SET || statement->kind == SQL_STATEMENT_DEFINE;
}

static void ignore_notice(struct sql_output *o, const char *text)
{
}

static bool restore_setting(struct sender *s, const struct sql_statement *statement, struct slice text,
                            struct sql_error *e)
{
    struct sql_outcome outcome;

    if (!is_setting(statement))
        return sql_fail(e, "only SET and DEFINE are kept");
    return sql_engine_execute(s->job->engine, &s->arena, statement,
                              &(struct sql_output){.notice = ignore_notice}, &outcome, e);
}

static bool run_statement(struct sender *s, const struct sql_statement *statement, struct slice text,
                          struct sql_error *e)
{
    if (!sql_job_allow_statement(s->job, statement, e) ||
        !sql_engine_run(s->job->engine, text, &s->output, e))
        return false;
    if (is_setting(statement)) {
        json_text(begin_line(s), "keep", text);
        end_line(s);
    }
    sql_job_flush(s->job);
    return true;
}

static bool run_each(struct sender *s, struct slice rest, typeof(run_statement) *run, struct sql_error *e)
{
    for (struct slice text; (text = sql_take_statement(&rest)).p; arena_reset(&s->arena)) {
        const struct sql_statement *statement = sql_engine_parse(s->job->engine, &s->arena, text, e);

        if (!statement || !run(s, statement, text, e))
            return false;
    }
    return true;
}

void sql_remote_serve(struct sql_job *job)
{
    struct sender s = {.output = {send_begin, send_row, send_end, send_progress, send_notice},
                       .job = job,
                       .packed.heap = job->arena.heap};
    struct sql_rest_arguments arguments;
    struct sql_error e;

    if (!sql_rest_read_arguments(job, &arguments))
        return;
    job->type = "application/x-ndjson";
    arena_init(&s.arena, job->arena.heap, SIZE_MAX);
    sql_engine_set_read_only(job->engine, arguments.read_only);
    if (!run_each(&s, arguments.kept, restore_setting, &e) ||
        !run_each(&s, arguments.text, run_statement, &e))
        send_error(&s, &e, arguments.text);
    else
        bytes_printf(&job->out, "{\"done\":true}\n");
    sql_engine_set_read_only(job->engine, false);
    arena_drop(&s.arena);
    bytes_drop(&s.packed);
}
