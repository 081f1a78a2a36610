#include "schema/json/pattern.h"
#include "base/text/regex.h"
#include "base/text/utf8.h"
#include "schema/json/value.h"
#include <stdio.h>

enum {
    COMPILE_STEPS = 200,
    MATCH_STEPS = 3,
    /* charged each time that the matcher has worked long enough to ask for a pause */
    STEPS_PER_PAUSE = 80000,
    UNICODE_ESCAPE_LEN = 6
};

/* Rewrites what ECMAScript's patterns allow and base/text/regex.h refuses: an escape like \u0041, and a plain
 * [ or && within a class of characters. */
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

/* Returns the compiled pattern, from the cache if possible. Returns NULL if the pattern is invalid, or the
 * work has exceeded a limit. */
static const struct regex *compile_once(struct js_patterns *p, struct slice pattern)
{
    struct bytes text = {.heap = p->work->arena->heap};

    if (!js_pay_for(p->work, pattern))
        return NULL;
    if (!p->heap) {
        p->heap = heap_part(text.heap);
        p->matcher = regex_matcher_new(text.heap);
        map_init(&p->compiled, text.heap, p->work->seed);
    }
    struct regex *r = map_get(&p->compiled, pattern);

    if (r)
        return r;
    const size_t used_before = heap_used(p->heap);

    translate_pattern(pattern, &text);
    if (regex_new(p->heap, bytes_slice(&text), REGEX_JAVA, &r) == E_OK)
        map_put(&p->compiled, pattern, r);
    bytes_drop(&text);
    /* The compiled pattern isn't in the work's arena. Charging a step for each of its bytes limits that
     * memory too. */
    const size_t steps = COMPILE_STEPS + pattern.len + heap_used(p->heap) - used_before;

    return schema_step(p->work, (int64_t)steps) ? r : NULL;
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

/* Returns the characters with which every matching text begins, such as "id_" for ^id_[0-9]+. The result is
 * empty where that isn't obvious. */
static struct slice literal_prefix(struct slice pattern)
{
    if (pattern.p[0] != '^' || memchr(pattern.p, '|', pattern.len))
        return SLICE("");
    const char *text = (const char *)pattern.p + 1;
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-");

    if (len > 0 && strspn(text + len, "?*{\\") > 0) /* the last character may be optional, as in ^ids? */
        len--;
    return slice_of(text, len);
}

bool js_patterns_are_disjoint(struct js_patterns *p, struct slice a, struct slice b)
{
    if (!js_pay_for(p->work, a) || !js_pay_for(p->work, b))
        return false;
    a = literal_prefix(a);
    b = literal_prefix(b);
    return memcmp(a.p, b.p, min(a.len, b.len)) != 0;
}
