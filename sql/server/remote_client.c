/* The client's end of remote.h. It checks each line, so that no server can break the order or the types that an output relies on. */
#include "base/crypto/crypto.h"
#include "base/text/utf8.h"
#include "sql/server/remote.h"
#include "sql/syntax/parse.h"
#include <jansson.h>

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

static bool begin_result(struct receiver *r, json_t *line)
{
    const json_t *list = json_object_get(line, "begin");
    const size_t n = json_array_size(list);
    struct sql_result_column *columns = arena_alloc(&r->result_arena, n * sizeof(*columns));

    for (size_t i = 0; i < n; i++) {
        const char *name, *type;
        int is_time, is_key;

        if (json_unpack(json_array_get(list, i), "[ssbb]", &name, &type, &is_time, &is_key) != 0)
            return false;
        columns[i] = (struct sql_result_column){arena_str(&r->result_arena, SLICE(name)),
                                                sql_parse_type(&r->result_arena, SLICE(type), r->error),
                                                is_time, is_key};
        if (!columns[i].type)
            return false;
    }
    if (n == 0 || r->result.columns)
        return false;
    r->result = (struct sql_result){.columns = columns,
                                    .n_columns = (int)n,
                                    .is_continuous = json_is_true(json_object_get(line, "isContinuous")),
                                    .is_table = json_is_true(json_object_get(line, "isTable"))};
    r->output->begin(r->output, &r->result);
    return true;
}

static struct slice read_base64(struct arena *a, const json_t *line, const char *name)
{
    const char *text = json_string_value(json_object_get(line, name));

    return text ? base64_read(a, SLICE(text)) : SLICE_NULL;
}

static bool add_row(struct receiver *r, json_t *line)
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
                                                json_is_true(json_object_get(line, "isDeleted"))});
    arena_reset(a);
    return true;
}

static void end_result(struct receiver *r)
{
    if (r->result.columns)
        r->output->end(r->output);
    r->result = (struct sql_result){0};
    arena_reset(&r->result_arena);
}

static void read_error(struct receiver *r, json_t *line, const char *message)
{
    json_int_t start, length;

    r->state = FAILED;
    sql_fail(r->error, "%s", message);
    r->error->retriable = json_is_true(json_object_get(line, "isRetriable"));
    if (json_unpack(line, "{sI sI}", "start", &start, "length", &length) == 0 &&
        (size_t)start <= r->text.len && (size_t)length <= r->text.len - (size_t)start)
        r->error->place = slice_of(r->text.p + start, (size_t)length);
}

static bool read_line(struct receiver *r, json_t *line)
{
    const char *text;
    json_int_t records, total;

    if (json_object_get(line, "row"))
        return add_row(r, line);
    if (json_object_get(line, "begin"))
        return begin_result(r, line);
    if (json_object_get(line, "end"))
        end_result(r);
    else if (json_object_get(line, "done"))
        r->state = DONE;
    else if (json_unpack(line, "{s[II]}", "progress", &records, &total) == 0)
        r->output->progress(r->output, &(struct sql_progress){records, total});
    else if (json_unpack(line, "{ss}", "notice", &text) == 0)
        r->output->notice(r->output, text);
    else if (json_unpack(line, "{ss}", "keep", &text) == 0)
        bytes_printf(&r->remote->kept, "%s;", text);
    else if (json_unpack(line, "{ss}", "error", &text) == 0 ||
             json_unpack(line, "{ss}", "message", &text) == 0)
        read_error(r, line, text);
    return json_is_object(line);
}

static void consume_lines(struct http_call *call, struct bytes *body)
{
    struct receiver *r = container_of(call, struct receiver, call);
    size_t start = 0;

    for (size_t at = r->searched; at < body->len && r->state == RUNNING; at++) {
        if (body->p[at] != '\n')
            continue;
        json_t *line = json_loadb((const char *)body->p + start, at - start, 0, NULL);

        if (!read_line(r, line))
            read_error(r, NULL, "the response isn't that of `weir sql server`; check the URL of --server");
        json_decref(line);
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
