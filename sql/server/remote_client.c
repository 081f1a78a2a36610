/* The client's end of remote.h. It checks each line, so that no server can break the order or the types that an output relies on. */
#include "base/crypto/crypto.h"
#include "base/text/json_doc.h"
#include "base/text/utf8.h"
#include "sql/server/remote.h"
#include "sql/syntax/parse.h"

enum { SILENCE_MS = 120000, LINE_MAX_BYTES = 8 * SQL_VALUE_BYTES_MAX };

struct receiver {
    struct http_call call;
    struct sql_remote *remote;
    struct slice text;
    struct sql_output *output;
    struct sql_error *error;
    enum { RUNNING, DONE, FAILED } state;
    struct sql_result result; /* no columns: none has begun */
    struct arena result_arena, row_arena;
    size_t searched; /* bytes of the body that have no line break */
};

static bool begin_result(struct receiver *r, const struct doc *line)
{
    const struct doc *list = doc_get(line, "begin");
    const int n = doc_length(list);
    struct sql_result_column *columns = arena_alloc(&r->result_arena, (size_t)n * sizeof(*columns));

    for (int i = 0; i < n; i++) {
        const struct doc *column = &list->v[i];
        const struct slice name = doc_string(doc_at(column, 0)), type = doc_string(doc_at(column, 1));

        if (doc_length(column) != 4 || !name.p || !type.p)
            return false;
        columns[i] = (struct sql_result_column){
            arena_str(&r->result_arena, name), sql_parse_type(&r->result_arena, type, r->error),
            doc_is(&column->v[2], DOC_TRUE), doc_is(&column->v[3], DOC_TRUE)};
        if (!columns[i].type)
            return false;
    }
    if (n == 0 || r->result.columns)
        return false;
    r->result = (struct sql_result){.columns = columns,
                                    .n_columns = n,
                                    .is_continuous = doc_is(doc_get(line, "isContinuous"), DOC_TRUE),
                                    .is_table = doc_is(doc_get(line, "isTable"), DOC_TRUE)};
    r->output->begin(r->output, &r->result);
    return true;
}

static struct slice read_base64(struct arena *a, const struct doc *line, const char *name)
{
    const char *text = doc_str(doc_get(line, name));

    return text ? base64_read(a, SLICE(text)) : SLICE_NULL;
}

static bool add_row(struct receiver *r, const struct doc *line)
{
    struct arena *a = &r->row_arena;
    struct sql_value *values = arena_alloc(a, (size_t)r->result.n_columns * sizeof(*values));
    struct slice rest = read_base64(a, line, "row");

    if (!r->result.columns)
        return false;
    for (int i = 0; i < r->result.n_columns; i++)
        if (!sql_value_unpack(a, &rest, r->result.columns[i].type, &values[i]))
            return false;
    r->output->row(r->output, &(struct sql_row){values, read_base64(a, line, "group"),
                                                doc_is(doc_get(line, "isDeleted"), DOC_TRUE)});
    return true;
}

static void end_result(struct receiver *r)
{
    if (r->result.columns)
        r->output->end(r->output);
    r->result = (struct sql_result){0};
    arena_reset(&r->result_arena);
}

static void read_error(struct receiver *r, const struct doc *line, const char *message)
{
    int64_t start, length;

    r->state = FAILED;
    sql_fail(r->error, "%s", message);
    r->error->retriable = doc_is(doc_get(line, "isRetriable"), DOC_TRUE);
    if (doc_int(doc_get(line, "start"), 0, (int64_t)r->text.len, &start) &&
        doc_int(doc_get(line, "length"), 0, (int64_t)r->text.len - start, &length))
        r->error->place = slice_of(r->text.p + start, (size_t)length);
}

static bool read_line(struct receiver *r, const struct doc *line)
{
    const struct doc *progress = doc_get(line, "progress");
    const char *text;

    if (doc_get(line, "row"))
        return add_row(r, line);
    if (doc_get(line, "begin"))
        return begin_result(r, line);
    if (doc_get(line, "end"))
        end_result(r);
    else if (doc_get(line, "done"))
        r->state = DONE;
    else if (doc_length(progress) == 2)
        r->output->progress(r->output, &(struct sql_progress){doc_int_or_zero(&progress->v[0]),
                                                              doc_int_or_zero(&progress->v[1])});
    else if ((text = doc_str(doc_get(line, "notice"))))
        r->output->notice(r->output, text);
    else if ((text = doc_str(doc_get(line, "keep"))))
        bytes_printf(&r->remote->kept, "%s;", text);
    else if ((text = doc_str(doc_get(line, "error"))) || (text = doc_str(doc_get(line, "message"))))
        read_error(r, line, text);
    return doc_is(line, DOC_OBJECT);
}

static void consume_lines(struct http_call *call, struct bytes *body)
{
    struct receiver *r = container_of(call, struct receiver, call);
    size_t start = 0;

    for (size_t at = r->searched; at < body->len && r->state == RUNNING; at++) {
        if (body->p[at] != '\n')
            continue;
        const struct doc *line = doc_parse(&r->row_arena, slice_of(body->p + start, at - start), NULL, NULL);

        if (!read_line(r, line))
            read_error(r, NULL, "the response isn't that of `weir sql server`; check the URL of --server");
        arena_reset(&r->row_arena);
        start = at + 1;
    }
    if (start > 0)
        memmove(body->p, body->p + start, body->len - start);
    r->searched = body->len -= start;
    call->canceled = r->state != RUNNING || r->remote->is_interrupted();
}

static void write_request(struct json *j, const struct sql_remote *remote, struct slice text)
{
    json_open(j, NULL, '{');
    json_text(j, "ksql", text);
    json_text(j, "kept", bytes_slice(&remote->kept));
    json_raw(j, "properties", SLICE("{\"auto.offset.reset\":\"earliest\"}"));
    json_open(j, "sessionVariables", '{');
    for (int i = 0; i < remote->variables.n; i++)
        json_str(j, remote->variables.v[i].name, remote->variables.v[i].value);
    json_close(j, '}');
    json_bool(j, "readOnly", remote->read_only);
    json_close(j, '}');
}

bool sql_remote_run(struct sql_remote *remote, struct slice text, struct sql_output *output,
                    struct sql_error *e)
{
    struct heap *heap = remote->kept.heap;
    struct bytes request = {.heap = heap}, body = {.heap = heap};
    struct receiver r = {
        .call = remote->access, .remote = remote, .text = text, .output = output, .error = e};

    remote->stopped_normally = false;
    if (!utf8_ok(text))
        return sql_fail(e, "the statements aren't UTF-8");
    arena_init(&r.result_arena, heap, SIZE_MAX);
    arena_init(&r.row_arena, heap, SIZE_MAX);
    write_request(&(struct json){.out = &request}, remote, text);
    r.call.content_type = "application/json";
    r.call.content = bytes_slice(&request);
    r.call.timeout_ms = SILENCE_MS;
    r.call.body_max = LINE_MAX_BYTES;
    r.call.consume = consume_lines;
    if (http_call(remote->io, &r.call, &body)) {
        bytes_printf(&body, "\n"); /* a refusal has none */
        consume_lines(&r.call, &body);
    }
    if (r.state == RUNNING && remote->is_interrupted()) {
        sql_fail_interrupted(e);
        remote->stopped_normally = r.result.is_continuous;
    } else if (r.state == RUNNING) {
        sql_fail(e, "the SQL server gave no complete response: %s", r.call.why);
        e->retriable = true;
    }
    end_result(&r);
    arena_drop(&r.result_arena);
    arena_drop(&r.row_arena);
    bytes_drop(&request);
    bytes_drop(&body);
    return r.state == DONE;
}
