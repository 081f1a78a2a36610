#include "tools/sql/tables/json_fields.h"
#include "base/text.h"
#include "base/utf8.h"
#include <ctype.h>
#include <endian.h>
#include <stdlib.h>

/* The letters that may follow a backslash, besides u, and what they stand for. */
static const char escape_letters[] = "\"\\/bfnrt", escaped_bytes[] = "\"\\/\b\f\n\r\t";

/* ---- tokens: each skip_ function returns the end of its token, or NULL if the token is invalid ---- */

static inline const uint8_t *skip_space(const uint8_t *p, const uint8_t *end)
{
    while (p < end && *p <= ' ' && (*p == ' ' || *p == '\n' || *p == '\t' || *p == '\r'))
        p++;
    return p;
}

static const uint8_t *skip_digits(const uint8_t *p, const uint8_t *end)
{
    const uint8_t *start = p;

    while (p < end && *p >= '0' && *p <= '9')
        p++;
    return p > start ? p : NULL;
}

static const uint8_t *skip_number(const uint8_t *p, const uint8_t *end)
{
    p += *p == '-';
    p = p < end && *p == '0' ? p + 1 : skip_digits(p, end);
    if (p && p < end && *p == '.')
        p = skip_digits(p + 1, end);
    if (p && p < end && (*p == 'e' || *p == 'E')) {
        p++;
        p = skip_digits(p + (p < end && (*p == '+' || *p == '-')), end);
    }
    return p;
}

static const uint8_t *skip_word(const uint8_t *p, const uint8_t *end, struct slice word)
{
    return (size_t)(end - p) >= word.len && memcmp(p, word.p, word.len) == 0 ? p + word.len : NULL;
}

/* Stops at a quote, a backslash, a control character or a byte that isn't ASCII. It tests eight bytes at once: the first such byte is
 * the first to get its top bit from one of the subtractions, or to have it already. */
static inline const uint8_t *skip_plain_text(const uint8_t *p, const uint8_t *end)
{
    const uint64_t each = 0x0101010101010101;

    for (uint64_t w; end - p >= 8; p += 8) {
        memcpy(&w, p, 8);
        w = le64toh(w);
        w |= ((w ^ each * '"') - each) | ((w ^ each * '\\') - each) | (w - each * ' ');
        if (w & each * 0x80)
            return p + __builtin_ctzll(w & each * 0x80) / 8;
    }
    while (p < end && *p >= ' ' && *p < 0x80 && *p != '"' && *p != '\\')
        p++;
    return p;
}

static const uint8_t *skip_escape(const uint8_t *p, const uint8_t *end)
{
    if (end - p >= 6 && p[1] == 'u')
        return isxdigit(p[2]) && isxdigit(p[3]) && isxdigit(p[4]) && isxdigit(p[5]) ? p + 6 : NULL;
    return end - p >= 2 && p[1] && strchr(escape_letters, p[1]) ? p + 2 : NULL;
}

static const uint8_t *skip_non_ascii(const uint8_t *p, const uint8_t *end)
{
    const uint8_t *start = p;

    while (p < end && *p >= 0x80)
        p++;
    return p > start && utf8_ok(slice_of(start, (size_t)(p - start))) ? p : NULL;
}

static inline const uint8_t *skip_string(const uint8_t *p, const uint8_t *end)
{
    for (p++; p && (p = skip_plain_text(p, end)) < end;) {
        if (*p == '"')
            return p + 1;
        p = *p == '\\' ? skip_escape(p, end) : skip_non_ascii(p, end);
    }
    return NULL;
}

static const uint8_t *skip_scalar(const uint8_t *p, const uint8_t *end)
{
    switch (*p) {
    case '"':
        return skip_string(p, end);
    case 't':
        return skip_word(p, end, SLICE("true"));
    case 'f':
        return skip_word(p, end, SLICE("false"));
    case 'n':
        return skip_word(p, end, SLICE("null"));
    default:
        return skip_number(p, end);
    }
}

/* Skips a name, its colon and the space after that. *name keeps its quotes. */
static const uint8_t *skip_name(const uint8_t *p, const uint8_t *end, struct slice *name)
{
    const uint8_t *start = p;

    if (p == end || *p != '"' || !(p = skip_string(p, end)))
        return NULL;
    *name = slice_of(start, (size_t)(p - start));
    p = skip_space(p, end);
    return p < end && *p == ':' ? skip_space(p + 1, end) : NULL;
}

/* ---- decoding of valid text ---- */

static uint32_t read_code_unit(const uint8_t *escape)
{
    char digits[5] = "";

    memcpy(digits, escape + 2, 4);
    return (uint32_t)strtoul(digits, NULL, 16);
}

/* As in SQLite, half of a surrogate pair is encoded like a character, so that different strings stay different. */
static struct slice decode_string(struct arena *a, struct slice quoted)
{
    const uint8_t *p = quoted.p + 1, *end = quoted.p + quoted.len - 1;

    if (!memchr(p, '\\', quoted.len - 2))
        return slice_of(p, quoted.len - 2);
    struct slice out = {.p = arena_alloc(a, quoted.len)};
    while (p < end) {
        if (*p != '\\') {
            out.p[out.len++] = *p++;
        } else if (p[1] != 'u') {
            out.p[out.len++] = (uint8_t)escaped_bytes[strchr(escape_letters, p[1]) - escape_letters];
            p += 2;
        } else {
            uint32_t c = read_code_unit(p);

            p += 6;
            const uint32_t low = p[0] == '\\' && p[1] == 'u' ? read_code_unit(p) : 0;
            if ((c & 0xfc00) == 0xd800 && (low & 0xfc00) == 0xdc00) {
                c = 0x10000 + ((c & 0x3ff) << 10) + (low & 0x3ff);
                p += 6;
            }
            out.len += utf8_encode(out.p + out.len, c);
        }
    }
    return out;
}

static struct slice remove_space(struct arena *a, struct slice text)
{
    struct slice out = {.p = arena_alloc(a, text.len)};

    for (const uint8_t *p = text.p, *end = p + text.len; p < end; p = skip_space(p, end))
        for (const uint8_t *next = *p == '"' ? skip_string(p, end) : p + 1; p < next; p++)
            out.p[out.len++] = *p;
    return out;
}

struct sql_value sql_number_parse(struct arena *a, struct slice text)
{
    struct sql_value v = {.type = SQL_INTEGER};

    if (slice_int(text, INT64_MIN, INT64_MAX, &v.integer))
        return v;
    char *copy = arena_str(a, text), *end;
    v.real = strtod(copy, &end);
    const bool is_decimal = text.len > 0 && strspn(copy, "0123456789+-.eE") == text.len;
    v.type = is_decimal && !*end ? SQL_REAL : SQL_NULL;
    return v;
}

struct sql_value sql_json_decode(struct arena *a, struct slice text)
{
    switch (text.p[0]) {
    case '"':
        return (struct sql_value){SQL_TEXT, .bytes = decode_string(a, text)};
    case '{':
    case '[':
        return (struct sql_value){SQL_JSON, .bytes = remove_space(a, text)};
    case 't':
    case 'f':
        return (struct sql_value){SQL_BOOLEAN, .integer = text.p[0] == 't'};
    case 'n':
        return (struct sql_value){.type = SQL_NULL};
    default:
        return sql_number_parse(a, text);
    }
}

/* ---- structure ---- */

/* Each turn of the loop reads a scalar or an opening bracket with its name, and then all brackets that close there. */
static bool scan(struct arena *a, const uint8_t *p, const uint8_t *end, struct sql_fields *fields)
{
    uint8_t closers[SQL_JSON_DEPTH_MAX + 1]; /* the bracket that ends each depth */
    struct sql_field *field = NULL;
    struct slice name = SLICE_NULL;

    closers[0] = 0;
    for (int depth = 0;;) {
        p = skip_space(p, end);
        if (closers[depth] == '}')
            p = skip_name(p, end, &name);
        if (!p || p == end)
            return false;
        if (depth == 1 && closers[1] == '}') {
            field = vector_add(a->heap, fields);
            *field = (struct sql_field){decode_string(a, name), slice_of(p, 0)};
        }
        if (*p == '{' || *p == '[') {
            if (depth == SQL_JSON_DEPTH_MAX)
                return false;
            closers[++depth] = *p == '{' ? '}' : ']';
            p = skip_space(p + 1, end);
            if (p == end || *p != closers[depth])
                continue;
        } else if (!(p = skip_scalar(p, end))) {
            return false;
        }
        for (;; depth--, p++) {
            if (depth == 1 && field)
                field->text.len = (size_t)(p - field->text.p);
            p = skip_space(p, end);
            if (depth == 0 || p == end)
                return depth == 0 && p == end;
            if (*p != closers[depth])
                break;
        }
        if (*p++ != ',')
            return false;
    }
}

bool sql_json_split(struct arena *a, struct slice text, struct sql_fields *fields)
{
    fields->n = 0;
    if (text.len > 0 && scan(a, text.p, text.p + text.len, fields))
        return true;
    fields->n = 0;
    return false;
}
