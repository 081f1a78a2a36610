#include "base/text/json.h"
#include "base/text/utf8.h"
#include <inttypes.h>

static void escape_control_character(struct bytes *out, uint8_t c)
{
    if (c == '\n')
        bytes_add(out, "\\n", 2);
    else if (c == '\t')
        bytes_add(out, "\\t", 2);
    else
        bytes_printf(out, "\\u%04x", c);
}

void json_quote(struct bytes *out, struct slice text)
{
    if (!utf8_ok(text)) {
        struct bytes valid;

        bytes_init(&valid, out->heap);
        utf8_add(&valid, text);
        json_quote(out, bytes_slice(&valid));
        bytes_drop(&valid);
        return;
    }
    bytes_add(out, "\"", 1);
    for (size_t i = 0; i < text.len;) {
        /* The text is collected in pieces, because a schema has too many quotes to append each by itself. */
        uint8_t piece[256];
        size_t n = 0;

        for (; i < text.len && text.p[i] >= ' ' && n + 2 <= sizeof(piece); i++) {
            if (text.p[i] == '"' || text.p[i] == '\\')
                piece[n++] = '\\';
            piece[n++] = text.p[i];
        }
        bytes_add(out, piece, n);
        if (i < text.len && text.p[i] < ' ')
            escape_control_character(out, text.p[i++]);
    }
    bytes_add(out, "\"", 1);
}

static void write_comma_and_name(struct json *j, const char *name)
{
    if (j->comma)
        bytes_add(j->out, ",", 1);
    j->comma = true;
    if (name) {
        json_quote(j->out, SLICE(name));
        bytes_add(j->out, ":", 1);
    }
}

void json_open(struct json *j, const char *name, char bracket)
{
    write_comma_and_name(j, name);
    bytes_add(j->out, &bracket, 1);
    j->comma = false;
}

void json_close(struct json *j, char bracket)
{
    bytes_add(j->out, &bracket, 1);
    j->comma = true;
}

void json_text(struct json *j, const char *name, struct slice text)
{
    write_comma_and_name(j, name);
    if (text.p)
        json_quote(j->out, text);
    else
        bytes_add(j->out, "null", 4);
}

void json_str(struct json *j, const char *name, const char *text)
{
    json_text(j, name, text ? SLICE(text) : SLICE_NULL);
}

void json_int(struct json *j, const char *name, int64_t number)
{
    write_comma_and_name(j, name);
    bytes_printf(j->out, "%" PRId64, number);
}

void json_number(struct json *j, const char *name, double number, int digits)
{
    write_comma_and_name(j, name);
    bytes_printf(j->out, "%.*f", digits, number);
}

void json_raw(struct json *j, const char *name, struct slice value)
{
    write_comma_and_name(j, name);
    bytes_add(j->out, value.p, value.len);
}

void json_bool(struct json *j, const char *name, bool yes)
{
    write_comma_and_name(j, name);
    bytes_printf(j->out, "%s", yes ? "true" : "false");
}
