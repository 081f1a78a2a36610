#include "base/text/properties.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include <ctype.h>

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\f';
}

/* Takes the next physical line from `rest`, without its line terminator. */
static bool next_line(struct slice *rest, struct slice *line)
{
    size_t len = 0;

    if (rest->len == 0)
        return false;
    while (len < rest->len && rest->p[len] != '\n' && rest->p[len] != '\r')
        len++;
    *line = slice_of(rest->p, len);
    if (len < rest->len && rest->p[len] == '\r' && len + 1 < rest->len && rest->p[len + 1] == '\n')
        len++;
    len += len < rest->len;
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

static int parse_4_hex_digits(const uint8_t *p, size_t len)
{
    int n = 0;

    if (len < 4)
        return -1;
    for (int i = 0; i < 4; i++) {
        if (!isxdigit(p[i]))
            return -1;
        n = n * 16 + (isdigit(p[i]) ? p[i] - '0' : (p[i] | 32) - 'a' + 10);
    }
    return n;
}

/* Works in place, because the result is never longer. Surrogate pairs become one character. */
static bool unescape(struct slice *s)
{
    size_t to = 0;

    for (size_t i = 0; i < s->len; i++) {
        uint8_t c = s->p[i];
        if (c != '\\' || i + 1 == s->len) {
            if (c != '\\')
                s->p[to++] = c;
            continue;
        }
        c = s->p[++i];
        if (c == 'u') {
            int high = parse_4_hex_digits(s->p + i + 1, s->len - i - 1), low = -1;
            if (high < 0)
                return false;
            i += 4;
            if (high >= 0xd800 && high < 0xdc00 && s->len - i > 6 && s->p[i + 1] == '\\' &&
                s->p[i + 2] == 'u')
                low = parse_4_hex_digits(s->p + i + 3, s->len - i - 3);
            if (low >= 0xdc00 && low < 0xe000)
                i += 6;
            to += utf8_encode(s->p + to,
                              low >= 0xdc00 && low < 0xe000
                                  ? 0x10000u + ((uint32_t)(high - 0xd800) << 10) + (uint32_t)(low - 0xdc00)
                                  : (uint32_t)high);
            continue;
        }
        s->p[to++] = c == 't' ? '\t' : c == 'n' ? '\n' : c == 'r' ? '\r' : c == 'f' ? '\f' : c;
    }
    s->len = to;
    return true;
}

static void split_name_and_value(struct slice line, struct slice *name, struct slice *value)
{
    size_t at = 0, from;

    while (at < line.len && line.p[at] != '=' && line.p[at] != ':' && !is_blank(line.p[at]))
        at += line.p[at] == '\\' && at + 1 < line.len ? 2 : 1;
    *name = slice_of(line.p, at);
    for (from = at; from < line.len && is_blank(line.p[from]);)
        from++;
    if (from < line.len && (line.p[from] == '=' || line.p[from] == ':'))
        from++;
    while (from < line.len && is_blank(line.p[from]))
        from++;
    *value = slice_of(line.p + from, line.len - from);
}

const char *properties_parse(struct arena *a, struct slice text, struct properties *out)
{
    static const char mark[] = "\xef\xbb\xbf"; /* a byte order mark, which some editors write */
    bool marked = text.len >= 3 && memcmp(text.p, mark, 3) == 0;
    struct slice rest = marked ? slice_of(text.p + 3, text.len - 3) : text, line, name, value;
    int number = 0;

    *out = (struct properties){0};
    while (next_line(&rest, &line)) {
        int first = ++number;
        struct bytes whole;

        while (line.len > 0 && is_blank(line.p[0]))
            line = slice_of(line.p + 1, line.len - 1);
        if (line.len == 0 || line.p[0] == '#' || line.p[0] == '!')
            continue;
        bytes_init(&whole, a->heap);
        while (continues_on_next_line(line)) {
            bytes_add(&whole, line.p, line.len - 1);
            if (!next_line(&rest, &line)) {
                line = SLICE("");
                break;
            }
            number++;
            while (line.len > 0 && is_blank(line.p[0]))
                line = slice_of(line.p + 1, line.len - 1);
        }
        bytes_add(&whole, line.p, line.len);
        line = arena_copy(a, bytes_slice(&whole));
        bytes_drop(&whole);
        split_name_and_value(line, &name, &value);
        if (!unescape(&name) || !unescape(&value))
            return arena_printf(a, "line %d: \\u must be followed by four hexadecimal digits", first);
        *vector_add(a, out) = (struct property){arena_str(a, name), arena_str(a, value), first};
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
