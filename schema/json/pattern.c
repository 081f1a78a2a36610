#include "schema/json/pattern.h"
#include "base/text/regex.h"
#include "base/text/utf8.h"
#include "schema/json/value.h"
#include <stdio.h>

enum { COMPILE_STEPS = 200, MATCH_STEPS = 3, STEPS_PER_PAUSE = 80000, UNICODE_ESCAPE_LEN = 6 };

/* Rewrites what ECMAScript has and base/text/regex.h refuses: \u0041, and a plain [ or && in a class. */
static void translate_pattern(struct slice s, struct bytes *out)
{
    bool in_class = false;

    for (size_t i = 0, len; i < s.len; i += len) {
        char escape[UNICODE_ESCAPE_LEN + 1] = "";
        unsigned code;
        uint8_t utf8[4];

        if (s.p[i] == '\\' && i + UNICODE_ESCAPE_LEN <= s.len)
            memcpy(escape, s.p + i, UNICODE_ESCAPE_LEN);
        if (strspn(escape + 2, "0123456789abcdefABCDEF") == 4 && sscanf(escape, "\\u%x", &code) == 1) {
            len = UNICODE_ESCAPE_LEN;
            if (code < 0x80)
                bytes_printf(out, "\\x%02x", code);
            else
                bytes_add(out, utf8, utf8_encode(utf8, code));
            continue;
        }
        if (in_class && (s.p[i] == '[' || s.p[i] == '&'))
            bytes_add(out, "\\", 1);
        in_class = s.p[i] == '[' || (in_class && s.p[i] != ']');
        len = s.p[i] == '\\' && i + 1 < s.len ? 2 : 1;
        bytes_add(out, s.p + i, len);
    }
}

static const struct regex *compile_once(struct js_patterns *p, struct slice pattern)
{
    struct bytes text = {.heap = p->work->arena->heap};
    struct regex *r;
    size_t used;

    if (!js_pay_for(p->work, pattern))
        return NULL;
    if (!p->heap) {
        p->heap = heap_part(text.heap);
        p->matcher = regex_matcher_new(text.heap);
        map_init(&p->compiled, text.heap, p->work->seed);
    }
    if ((r = map_get(&p->compiled, pattern)))
        return r;
    used = heap_used(p->heap);
    translate_pattern(pattern, &text);
    if (regex_new(p->heap, bytes_slice(&text), REGEX_JAVA, &r) == E_OK)
        map_put(&p->compiled, pattern, r);
    bytes_drop(&text);
    /* A step for each byte bounds the memory too. */
    return schema_step(p->work, (int64_t)(COMPILE_STEPS + pattern.len + heap_used(p->heap) - used)) ? r
                                                                                                    : NULL;
}

void js_patterns_drop(struct js_patterns *p)
{
    if (!p->heap)
        return;
    map_each (struct regex, r, &p->compiled)
        regex_drop(r);
    map_drop(&p->compiled);
    regex_matcher_drop(p->matcher);
    heap_drop(p->heap);
}

bool js_pattern_is_valid(struct js_patterns *p, struct slice pattern)
{
    return compile_once(p, pattern);
}

bool js_pattern_finds(struct js_patterns *p, struct slice pattern, struct slice text)
{
    struct schema_work *w = p->work;
    const struct regex *r = compile_once(p, pattern);
    const bool found = r && regex_find(p->matcher, r, text, 0);

    if (!w->exceeded && (!r || regex_gave_up(p->matcher)))
        w->exceeded = arena_printf(w->arena, "the pattern %.100s %s", pattern.p,
                                   r ? "takes too many steps to match" : "isn't supported");
    return r && schema_step(w, regex_should_pause(p->matcher) ? STEPS_PER_PAUSE : MATCH_STEPS) && found;
}

/* The letters that each matching text begins with. */
static struct slice literal_prefix(struct slice pattern)
{
    const char *text = (const char *)pattern.p;
    size_t len;

    if (text[0] != '^' || memchr(text, '|', pattern.len))
        return SLICE("");
    len = strspn(++text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-");
    return slice_of(text, len - (len > 0 && strspn(text + len, "?*{\\") > 0));
}

bool js_patterns_are_disjoint(struct js_patterns *p, struct slice a, struct slice b)
{
    if (!js_pay_for(p->work, a) || !js_pay_for(p->work, b))
        return false;
    a = literal_prefix(a);
    b = literal_prefix(b);
    return memcmp(a.p, b.p, min(a.len, b.len)) != 0;
}
