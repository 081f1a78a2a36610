#include "base/text/properties.h"
#include "base/text/text.h"
#include "base/text/utf8.h"

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\f';
}

static struct slice skip_blanks(struct slice s)
{
    while (s.len > 0 && is_blank(s.p[0]))
        s = slice_of(s.p + 1, s.len - 1);
    return s;
}

/* Takes the next physical line from `rest`, without its line terminator, which is \n, \r or \r\n. */
static bool next_line(struct slice *rest, struct slice *line)
{
    size_t len = 0;

    if (rest->len == 0)
        return false;
    while (len < rest->len && rest->p[len] != '\n' && rest->p[len] != '\r')
        len++;
    *line = slice_of(rest->p, len);
    if (len + 1 < rest->len && rest->p[len] == '\r' && rest->p[len + 1] == '\n')
        len += 2;
    else if (len < rest->len)
        len++;
    *rest = slice_of(rest->p + len, rest->len - len);
    return true;
}

static bool continues_on_next_line(struct slice line)
{
    size_t n = 0;

    while (n < line.len && line.p[line.len - 1 - n] == '\\')
        n++;
    return n % 2 == 1;
}

enum { UNICODE_ESCAPE_LEN = 6 }; /* as in \u00e9 */

/* Returns the UTF-16 code unit of the escape \uXXXX that begins at `at`, or -1 if there is no such escape. */
static int code_unit_at(struct slice s, size_t at)
{
    int unit = 0;

    if (s.len - at < UNICODE_ESCAPE_LEN || s.p[at] != '\\' || s.p[at + 1] != 'u')
        return -1;
    for (size_t i = at + 2; i < at + UNICODE_ESCAPE_LEN; i++) {
        const int digit = hex_digit(s.p[i]);

        if (digit < 0)
            return -1;
        unit = unit * 16 + digit;
    }
    return unit;
}

/* Takes the escape \uXXXX at *at, or two such escapes that are a surrogate pair. Returns the code point, or
 * -1 if the escape is invalid. */
static int take_code_point(struct slice s, size_t *at)
{
    const int first = code_unit_at(s, *at);

    if (first < 0)
        return -1;
    *at += UNICODE_ESCAPE_LEN;

    const int second = code_unit_at(s, *at);
    const bool is_high_surrogate = first >= 0xd800 && first < 0xdc00;
    const bool is_low_surrogate = second >= 0xdc00 && second < 0xe000;

    if (!is_high_surrogate || !is_low_surrogate)
        return first;
    *at += UNICODE_ESCAPE_LEN;
    return 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00);
}

/* Returns the byte that a backslash followed by `c` stands for. */
static uint8_t escaped_byte(uint8_t c)
{
    switch (c) {
    case 't':
        return '\t';
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case 'f':
        return '\f';
    default:
        return c;
    }
}

/* Decodes the escapes of `s`, in place, because the result is never longer. Returns false if a \u escape is
 * invalid. */
static bool unescape(struct slice *s)
{
    size_t to = 0;

    for (size_t at = 0; at < s->len;) {
        if (s->p[at] != '\\') {
            s->p[to++] = s->p[at++];
        } else if (at + 1 == s->len) {
            at++; /* A backslash at the end is dropped. */
        } else if (s->p[at + 1] != 'u') {
            s->p[to++] = escaped_byte(s->p[at + 1]);
            at += 2;
        } else {
            const int c = take_code_point(*s, &at);

            if (c < 0)
                return false;
            to += utf8_encode(s->p + to, (uint32_t)c);
        }
    }
    s->len = to;
    return true;
}

static void split_name_and_value(struct slice line, struct slice *name, struct slice *value)
{
    size_t at = 0;

    while (at < line.len && line.p[at] != '=' && line.p[at] != ':' && !is_blank(line.p[at])) {
        const bool is_escape = line.p[at] == '\\' && at + 1 < line.len;

        at += is_escape ? 2 : 1;
    }
    *name = slice_of(line.p, at);
    *value = skip_blanks(slice_of(line.p + at, line.len - at));
    if (value->len > 0 && (value->p[0] == '=' || value->p[0] == ':'))
        *value = skip_blanks(slice_of(value->p + 1, value->len - 1));
}

/* Returns a copy of `line` that is joined with the lines of `rest` in which it continues. Counts those lines
 * in *line_number. */
static struct slice join_continued_lines(struct arena *a, struct slice line, struct slice *rest,
                                         int *line_number)
{
    struct bytes whole;

    bytes_init(&whole, a->heap);
    while (continues_on_next_line(line)) {
        bytes_add(&whole, line.p, line.len - 1);
        if (!next_line(rest, &line)) {
            line = SLICE("");
            break;
        }
        ++*line_number;
        line = skip_blanks(line);
    }
    bytes_add(&whole, line.p, line.len);

    const struct slice joined = arena_copy(a, bytes_slice(&whole));

    bytes_drop(&whole);
    return joined;
}

const char *properties_parse(struct arena *a, struct slice text, struct properties *out)
{
    static const char bom[] = "\xef\xbb\xbf"; /* Unicode's byte order mark, which some editors write */
    struct slice rest = text;
    struct slice line;
    int line_number = 0;

    if (slice_starts_with(text, bom))
        rest = slice_of(text.p + strlen(bom), text.len - strlen(bom));
    *out = (struct properties){0};
    while (next_line(&rest, &line)) {
        const int first_line = ++line_number;
        struct slice name, value;

        line = skip_blanks(line);
        if (line.len == 0 || line.p[0] == '#' || line.p[0] == '!')
            continue;
        split_name_and_value(join_continued_lines(a, line, &rest, &line_number), &name, &value);
        if (!unescape(&name) || !unescape(&value))
            return arena_printf(a, "line %d: \\u must be followed by four hexadecimal digits", first_line);
        *vector_add(a, out) = (struct property){arena_str(a, name), arena_str(a, value), first_line};
    }
    return NULL;
}

const char *properties_get(const struct properties *p, const char *name)
{
    for (int i = p->n - 1; i >= 0; i--)
        if (strcmp(p->v[i].name, name) == 0)
            return p->v[i].value;
    return NULL;
}

bool property_split(struct arena *a, const char *text, struct property *out)
{
    const char *equals = strchr(text, '=');

    if (equals)
        *out = (struct property){.name = arena_str(a, slice_trim(slice_of(text, (size_t)(equals - text)))),
                                 .value = arena_str(a, SLICE(equals + 1))};
    return equals != NULL;
}
