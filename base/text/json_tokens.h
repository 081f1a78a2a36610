/* The tokenizer for JSON (RFC 8259), on which all JSON parsers of weir are built. Most code should use
 * json_doc.h or json_scan.h instead.
 *
 * The functions are inline because they are the inner loop of most SQL queries. They never read a byte at or
 * after `end`. A function that is named after a token, such as json_skip_number(), expects the token's first
 * byte at `p`. It returns a pointer past the token's last byte, or NULL if the token is invalid. */
#pragma once
#include "base/libc.h"
#include "base/text/json_scan.h"
#include "base/text/utf8.h"
#include <ctype.h>

static inline const uint8_t *json_skip_space(const uint8_t *p, const uint8_t *end)
{
    while (p < end && *p <= ' ' && (*p == ' ' || *p == '\n' || *p == '\t' || *p == '\r'))
        p++;
    return p;
}

static inline const uint8_t *json_skip_digits(const uint8_t *p, const uint8_t *end)
{
    const uint8_t *start = p;

    while (p < end && *p >= '0' && *p <= '9')
        p++;
    return p > start ? p : NULL;
}

static inline const uint8_t *json_skip_number(const uint8_t *p, const uint8_t *end)
{
    p += *p == '-';
    p = p < end && *p == '0' ? p + 1 : json_skip_digits(p, end);
    if (p && p < end && *p == '.')
        p = json_skip_digits(p + 1, end);
    if (p && p < end && (*p == 'e' || *p == 'E')) {
        p++;
        p = json_skip_digits(p + (p < end && (*p == '+' || *p == '-')), end);
    }
    return p;
}

static inline const uint8_t *json_skip_word(const uint8_t *p, const uint8_t *end, struct slice word)
{
    return (size_t)(end - p) >= word.len && memcmp(p, word.p, word.len) == 0 ? p + word.len : NULL;
}

/* Skips the plain ASCII characters of a JSON string. Returns a pointer to the first quote, backslash, control
 * character or non-ASCII byte, or `end` if there is none. For speed, the first loop tests eight bytes at
 * once: its subtractions set the top bit of a quote, a backslash or a control character, and a non-ASCII byte
 * has that bit already. */
static inline const uint8_t *json_skip_plain_text(const uint8_t *p, const uint8_t *end)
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

/* Returns the byte that the escape of a backslash and `letter` stands for, such as a newline for 'n'. Returns
 * 0 if there is no such escape. */
static inline uint8_t json_escaped_byte(uint8_t letter)
{
    static const uint8_t bytes[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                       ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};

    return bytes[letter];
}

static inline const uint8_t *json_skip_escape(const uint8_t *p, const uint8_t *end)
{
    if (end - p >= 6 && p[1] == 'u')
        return isxdigit(p[2]) && isxdigit(p[3]) && isxdigit(p[4]) && isxdigit(p[5]) ? p + 6 : NULL;
    return end - p >= 2 && json_escaped_byte(p[1]) ? p + 2 : NULL;
}

static inline const uint8_t *json_skip_non_ascii(const uint8_t *p, const uint8_t *end)
{
    const uint8_t *start = p;

    while (p < end && *p >= 0x80)
        p++;
    return p > start && utf8_ok(slice_of(start, (size_t)(p - start))) ? p : NULL;
}

/* Skips the valid characters inside a JSON string. Returns a pointer to the closing quote, to the first
 * invalid character, or `end`. */
static inline const uint8_t *json_skip_characters(const uint8_t *p, const uint8_t *end)
{
    while ((p = json_skip_plain_text(p, end)) < end && *p != '"') {
        const uint8_t *next = *p == '\\' ? json_skip_escape(p, end) : json_skip_non_ascii(p, end);

        if (!next)
            break;
        p = next;
    }
    return p;
}

static inline const uint8_t *json_skip_string(const uint8_t *p, const uint8_t *end)
{
    p = json_skip_characters(p + 1, end);
    return p < end && *p == '"' ? p + 1 : NULL;
}

static inline const uint8_t *json_skip_scalar(const uint8_t *p, const uint8_t *end)
{
    switch (*p) {
    case '"':
        return json_skip_string(p, end);
    case 't':
        return json_skip_word(p, end, SLICE("true"));
    case 'f':
        return json_skip_word(p, end, SLICE("false"));
    case 'n':
        return json_skip_word(p, end, SLICE("null"));
    default:
        return json_skip_number(p, end);
    }
}

/* Skips the colon after a member's name, and the white space around the colon. Returns NULL if `p` is NULL,
 * if there is no colon, or if the text ends after the colon. */
static inline const uint8_t *json_skip_colon(const uint8_t *p, const uint8_t *end)
{
    if (!p || (p = json_skip_space(p, end)) == end || *p != ':')
        return NULL;
    p = json_skip_space(p + 1, end);
    return p < end ? p : NULL;
}

/* Skips a whole object or array, without recursion. Each iteration skips a member's name if there is one,
 * then a scalar or an opening bracket, and then all closing brackets that follow. */
static inline const uint8_t *json_skip_container(const uint8_t *p, const uint8_t *end)
{
    uint8_t closers[JSON_DEPTH_MAX + 1]; /* The closing bracket that is expected at each nesting depth. */

    closers[0] = 0;
    for (int depth = 0; (p = json_skip_space(p, end)) < end;) {
        if (closers[depth] == '}' && (*p != '"' || !(p = json_skip_colon(json_skip_string(p, end), end))))
            return NULL;
        if (*p == '{' || *p == '[') {
            if (depth == JSON_DEPTH_MAX)
                return NULL;
            closers[++depth] = *p == '{' ? '}' : ']';
            p = json_skip_space(p + 1, end);
            if (p == end || *p != closers[depth])
                continue;
        } else if (!(p = json_skip_scalar(p, end))) {
            return NULL;
        }
        for (; (p = json_skip_space(p, end)) < end && *p == closers[depth]; p++)
            if (--depth == 0)
                return p + 1;
        if (p == end || *p++ != ',')
            return NULL;
    }
    return NULL;
}

static inline const uint8_t *json_skip_value(const uint8_t *p, const uint8_t *end)
{
    return *p == '{' || *p == '[' ? json_skip_container(p, end) : json_skip_scalar(p, end);
}

/* json_find_first() and json_find_next() iterate over a JSON object or array that ends with the bracket
 * `closer`. json_find_first() expects *p at the opening bracket, and json_find_next() expects *p just after
 * an item. If another item follows, they move *p to that item and return true. Otherwise they return false,
 * and set *p past the closing bracket, or to NULL if the JSON is invalid. */
static inline bool json_find_first(const uint8_t **p, const uint8_t *end, uint8_t closer)
{
    *p = json_skip_space(*p + 1, end);
    if (*p < end && **p != closer)
        return true;
    *p = *p < end ? *p + 1 : NULL;
    return false;
}

static inline bool json_find_next(const uint8_t **p, const uint8_t *end, uint8_t closer)
{
    const uint8_t *at = *p ? json_skip_space(*p, end) : end;

    if (at < end && *at == ',' && (*p = json_skip_space(at + 1, end)) < end)
        return true;
    *p = at < end && *at == closer ? at + 1 : NULL;
    return false;
}

/* ---- strings ---- */

/* Decodes the escapes in `characters`, which is the valid content of a JSON string without the quotes. Writes
 * the result to `to`, which needs characters.len bytes. An unpaired surrogate becomes U+FFFD, and sets
 * *has_half_pair. */
struct slice json_unescape(uint8_t *to, struct slice characters, bool *has_half_pair);

static inline const uint8_t *json_take_string(struct arena *a, const uint8_t *p, const uint8_t *end,
                                              struct slice *out)
{
    const uint8_t *after = json_skip_plain_text(p + 1, end);

    *out = slice_of(p + 1, (size_t)(after - p - 1));
    if (after < end && *after == '"')
        return after + 1;
    if ((after = json_skip_string(p, end)))
        *out = json_unquote(a, slice_of(p, (size_t)(after - p)));
    return after;
}

static inline const uint8_t *json_take_name(struct arena *a, const uint8_t *p, const uint8_t *end,
                                            struct slice *out)
{
    return *p == '"' ? json_skip_colon(json_take_string(a, p, end, out), end) : NULL;
}
