#include "base/text/json_scan.h"
#include "base/text/json_tokens.h"
#include "base/text/text.h"

enum { UNICODE_ESCAPE_LEN = 6 };

/* Returns the UTF-16 code unit of a valid escape such as \u00e9. */
static uint32_t read_code_unit(const uint8_t *escape)
{
    uint32_t unit = 0;

    for (int i = 2; i < UNICODE_ESCAPE_LEN; i++)
        unit = unit << 4 | (uint32_t)hex_digit(escape[i]);
    return unit;
}

/* Takes one escape such as \u00e9, or two escapes that are a surrogate pair, and returns the code point. */
static uint32_t take_code_point(const uint8_t **p, const uint8_t *end)
{
    const uint32_t first = read_code_unit(*p);

    *p += UNICODE_ESCAPE_LEN;

    const uint8_t *next = *p;
    const bool has_next_escape = next < end && next[0] == '\\' && next[1] == 'u';
    const uint32_t second = has_next_escape ? read_code_unit(next) : 0;
    const bool is_pair = (first & 0xfc00) == 0xd800 && (second & 0xfc00) == 0xdc00;

    if (!is_pair)
        return first;
    *p += UNICODE_ESCAPE_LEN;
    return 0x10000 + ((first & 0x3ff) << 10) + (second & 0x3ff);
}

struct slice json_unescape(uint8_t *to, struct slice characters, bool *has_half_pair)
{
    size_t len = 0;

    for (const uint8_t *p = characters.p, *end = p + characters.len; p < end;) {
        if (*p != '\\') {
            to[len++] = *p++;
        } else if (p[1] != 'u') {
            to[len++] = json_escaped_byte(p[1]);
            p += 2;
        } else {
            const uint32_t c = take_code_point(&p, end);
            const bool is_half_pair = c >= 0xd800 && c <= 0xdfff;

            *has_half_pair |= is_half_pair;
            len += utf8_encode(to + len, is_half_pair ? 0xfffd : c);
        }
    }
    return slice_of(to, len);
}

struct slice json_unquote(struct arena *a, struct slice quoted)
{
    const struct slice characters = slice_of(quoted.p + 1, quoted.len - 2);
    bool has_half_pair = false;

    if (!memchr(characters.p, '\\', characters.len))
        return characters;
    return json_unescape(arena_alloc(a, characters.len), characters, &has_half_pair);
}

struct slice json_compact(struct arena *a, struct slice text)
{
    struct slice out = {.p = arena_alloc(a, text.len)};

    for (const uint8_t *p = text.p, *end = p + text.len; p < end; p = json_skip_space(p, end)) {
        /* A string is copied as a whole, because the white space inside a string must stay. */
        const uint8_t *next = *p == '"' ? json_skip_string(p, end) : p + 1;

        while (p < next)
            out.p[out.len++] = *p++;
    }
    return out;
}

struct slice json_first(struct slice text)
{
    const uint8_t *end = text.p + text.len;
    const uint8_t *start = json_skip_space(text.p, end);
    const uint8_t *after = start < end ? json_skip_value(start, end) : NULL;

    return after ? slice_of(start, (size_t)(after - start)) : SLICE_NULL;
}

struct slice json_check(struct slice text)
{
    const struct slice first = json_first(text);
    const uint8_t *end = text.p + text.len;

    return first.p && json_skip_space(first.p + first.len, end) == end ? first : SLICE_NULL;
}

bool json_next(struct arena *a, struct slice *rest, struct slice *name, struct slice *value)
{
    const uint8_t *end = rest->p + rest->len;
    const uint8_t *p = json_skip_space(rest->p, end);

    /* `p` is at the opening bracket or at a comma, and json_find_first() skips either. */
    if (!json_find_first(&p, end, end[-1]))
        return false;
    if (name)
        p = json_take_name(a, p, end, name);
    if (!p)
        return false;
    *value = slice_of(p, (size_t)(json_skip_value(p, end) - p));
    *rest = slice_of(p + value->len, (size_t)(end - p) - value->len);
    return true;
}
