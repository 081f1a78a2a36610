/* Checks JSON, and takes valid JSON apart. */
#include "sql/types/json_text.h"
#include "sql/types/json_tokens.h"
#include <stdlib.h>

static uint32_t read_code_unit(const uint8_t *escape)
{
    char digits[5] = "";

    memcpy(digits, escape + 2, 4);
    return (uint32_t)strtoul(digits, NULL, 16);
}

/* Half of a surrogate pair becomes U+FFFD. */
struct slice sql_json_unquote(struct arena *a, struct slice quoted)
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
            out.len += utf8_encode(out.p + out.len, (c & ~0x7ffu) == 0xd800 ? 0xfffd : c);
        }
    }
    return out;
}

struct slice sql_json_compact(struct arena *a, struct slice text)
{
    struct slice out = {.p = arena_alloc(a, text.len)};

    for (const uint8_t *p = text.p, *end = p + text.len; p < end; p = skip_space(p, end))
        for (const uint8_t *next = *p == '"' ? skip_string(p, end) : p + 1; p < next; p++)
            out.p[out.len++] = *p;
    return out;
}

struct slice sql_json_first(struct slice text)
{
    const uint8_t *end = text.p + text.len, *start = skip_space(text.p, end);
    const uint8_t *after = start < end ? skip_value(start, end) : NULL;

    return after ? slice_of(start, (size_t)(after - start)) : SLICE_NULL;
}

struct slice sql_json_check(struct slice text)
{
    const struct slice first = sql_json_first(text);
    const uint8_t *end = text.p + text.len;

    return first.p && skip_space(first.p + first.len, end) == end ? first : SLICE_NULL;
}

bool sql_json_next(struct arena *a, struct slice *rest, struct slice *name, struct slice *value)
{
    const uint8_t *end = rest->p + rest->len, *p = skip_space(rest->p, end);

    if (!find_first(&p, end, end[-1]) || (name && !(p = take_name(a, p, end, name))))
        return false;
    *value = slice_of(p, (size_t)(skip_value(p, end) - p));
    *rest = slice_of(p + value->len, (size_t)(end - p) - value->len);
    return true;
}
