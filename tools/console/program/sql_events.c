#include "tools/console/program/sql_events.h"
#include "base/containers/list.h"
#include "tools/console/sql_format.h"
#include <inttypes.h>

#define SAFE_INTEGER_MAX ((INT64_C(1) << 53) - 1) /* JavaScript rounds larger numbers */
enum { FLUSH_BYTES = 64 << 10 };

struct events {
    struct sql_output output;
    struct console *console;
    struct json line;
    struct sql_result result;
    struct bytes text;
};

static struct events *events_of(struct sql_output *o)
{
    return container_of(o, struct events, output);
}

static struct json *begin_line(struct sql_output *o)
{
    struct events *events = events_of(o);

    events->line = (struct json){.out = &events->console->out};
    json_open(&events->line, NULL, '{');
    return &events->line;
}

static void end_line(struct json *j)
{
    json_close(j, '}');
    bytes_printf(j->out, "\n");
}

static void send_line(struct sql_output *o)
{
    end_line(&events_of(o)->line);
    console_flush(events_of(o)->console);
}

static void print_begin(struct sql_output *o, const struct sql_result *result)
{
    struct json *j = begin_line(o);

    events_of(o)->result = *result;
    json_open(j, "begin", '{');
    json_open(j, "columns", '[');
    for (int i = 0; i < result->n_columns; i++) {
        json_open(j, NULL, '{');
        json_str(j, "name", result->columns[i].name);
        json_str(j, "type", sql_type_text(&events_of(o)->console->arena, result->columns[i].type));
        json_bool(j, "isTime", result->columns[i].is_time);
        json_bool(j, "isKey", result->columns[i].is_key);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_bool(j, "isContinuous", result->is_continuous);
    json_bool(j, "isTable", result->is_table);
    json_close(j, '}');
    send_line(o);
}

static void print_hex(struct json *j, const char *name, struct slice bytes)
{
    static const char digits[] = "0123456789abcdef";

    json_raw(j, name, SLICE("\""));
    for (size_t i = 0; i < bytes.len; i++)
        bytes_add(j->out, (char[]){digits[bytes.p[i] >> 4], digits[bytes.p[i] & 15]}, 2);
    bytes_add(j->out, "\"", 1);
}

/* Prints a value so that JavaScript reads it exactly: bytes as {"hex":…}, and a very large integer as
 * {"integer":…}. A decimal or a nested value becomes a string, so that its numbers stay exact and it can't be
 * mistaken for one of those two objects. */
static void print_value(struct events *events, struct sql_value value, const struct sql_type *type)
{
    struct json *j = &events->line;

    if (value.kind == SQL_DECIMAL || value.kind >= SQL_ARRAY) {
        events->text.len = 0;
        sql_print_cell(&events->text, &value, type);
        json_text(j, NULL, bytes_slice(&events->text));
    } else if (value.kind == SQL_BYTES) {
        json_open(j, NULL, '{');
        print_hex(j, "hex", value.bytes);
        json_close(j, '}');
    } else if (value.kind == SQL_BIGINT &&
               (value.integer > SAFE_INTEGER_MAX || value.integer < -SAFE_INTEGER_MAX)) {
        char digits[24];

        snprintf(digits, sizeof(digits), "%" PRId64, value.integer);
        json_open(j, NULL, '{');
        json_str(j, "integer", digits);
        json_close(j, '}');
    } else {
        sql_value_print_json(j, NULL, &value, type);
    }
}

static void print_row(struct sql_output *o, const struct sql_row *row)
{
    struct json *j = begin_line(o);

    json_open(j, "row", '[');
    for (int i = 0; i < events_of(o)->result.n_columns; i++)
        print_value(events_of(o), row->values[i], events_of(o)->result.columns[i].type);
    json_close(j, ']');
    if (row->group.p) {
        print_hex(j, "group", row->group);
        json_bool(j, "isDeleted", row->is_deleted);
    }
    end_line(j);
    if (j->out->len >= FLUSH_BYTES)
        console_flush(events_of(o)->console);
}

static void print_end(struct sql_output *o)
{
    json_bool(begin_line(o), "end", true);
    send_line(o);
}

static void print_progress(struct sql_output *o, const struct sql_progress *progress)
{
    struct json *j = begin_line(o);

    json_open(j, "progress", '{');
    json_int(j, "records", progress->records);
    json_int(j, "total", progress->total);
    json_close(j, '}');
    send_line(o);
}

static void print_notice(struct sql_output *o, const char *text)
{
    json_str(begin_line(o), "notice", text);
    send_line(o);
}

static void print_error(struct sql_output *o, const struct sql_error *e, struct slice text)
{
    struct json *j = begin_line(o);

    json_open(j, "error", '{');
    json_str(j, "message", e->message);
    if (e->place.p) {
        json_int(j, "start", e->place.p - text.p);
        json_int(j, "length", (int64_t)e->place.len);
    }
    json_close(j, '}');
    send_line(o);
}

int sql_events_run(struct sql_shell *shell, struct slice text)
{
    struct console *c = shell->console;
    struct events events = {
        .output = {print_begin, print_row, print_end, print_progress, print_notice, .hint = NULL},
        .console = c,
        .text.heap = c->heap};
    struct sql_error e;

    bool ok = sql_shell_execute(shell, text, &events.output, &e);
    if (!ok)
        print_error(&events.output, &e, text);
    bytes_drop(&events.text);
    return ok ? EXIT_OK : EXIT_FAILED;
}
