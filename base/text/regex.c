#include "base/text/regex.h"
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    TEXT_MAX = 8192,    /* bytes; PCRE2 itself limits the compiled form to 64 KB */
    GROUPS_MAX = 250,   /* PCRE2's compiler follows back-references from group to group on the stack */
    NESTED_MAX = 50,    /* groups within groups; each takes 700 bytes of the loop's stack */
    REPEAT_MAX = 1000,  /* as in RE2 */
    HEAP_KB_MAX = 1024, /* for backtracking; this also limits the depth of a match */
    GROUPS_KEPT = 10,
};

/* The unit of work is about a nanosecond. */
enum {
    WORK_MAX = 4000000,    /* a matcher's initial and maximum credit */
    WORK_PER_NAME = 20000, /* each name adds this to the credit */
    WORK_PER_STEP = 2000000,
    /* A repeated class can't be interrupted, so it doesn't begin if it may take more than this. */
    RUN_WORK_MAX = 200000000,
    ITEM_WORK = 12, /* an item of the expression: a character, a class, a parenthesis … */
    BYTE_WORK = 3,  /* a byte of the name */
    SEARCHED_BYTES_PER_WORK = 256,
    BRANCH_WORK = 4, /* an alternative that is skipped */
};

struct regex {
    struct heap *heap;
    pcre2_code *code;
    uint32_t groups;
    uint32_t behind_max; /* the characters of the longest look-behind */
    uint32_t n_bars;
    int64_t item_work; /* grows with the groups, because each step copies their offsets */
    uint8_t *text;
    uint16_t bars[]; /* for each position in the text, the number of | before it */
};

struct regex_matcher {
    struct heap *heap;
    pcre2_match_context *limits;
    pcre2_general_context *memory;
    pcre2_match_data *data; /* NULL: before the first match of a step */
    int64_t work_left;      /* below 0: it has given up */
    int64_t work_done;      /* in this step */
    /* The state of the latest match: */
    const struct regex *regex;
    struct slice name;
    size_t position;   /* position in the name before the previous item of the expression */
    int64_t byte_work; /* cost per byte of the previous item */
    uint16_t bars;     /* number of | before the previous item */
};

/* ---- the part of PCRE2's syntax that means the same in RE2 or Java ---- */

struct scan {
    struct slice s;
    bool java;
    int groups;
    bool caseless;   /* a flag i occurs */
    bool wide_range; /* a range of characters ends beyond ASCII */
};

/* Returns 0 beyond the end. */
static uint8_t byte_at(const struct scan *c, size_t at)
{
    return at < c->s.len ? c->s.p[at] : 0;
}

static bool is_one_of(uint8_t c, const char *set)
{
    return c && strchr(set, c);
}

static bool is_letter(uint8_t c)
{
    return (c | 32) >= 'a' && (c | 32) <= 'z';
}

/* Each of these functions returns the end of what begins at `at`, or 0 if it is refused. */

static size_t escape_end(const struct scan *c, size_t at)
{
    uint8_t next = byte_at(c, at + 1);
    bool special = is_letter(next) || is_one_of(next, "123456789");

    if (!special)
        return next ? at + 2 : 0;
    return is_one_of(next, "aftnrvxAbBzdDsSwWpP") || (c->java && is_one_of(next, "ehHkRVZ123456789")) ? at + 2
                                                                                                      : 0;
}

/* \Q…\E, or \Q and all that follows. */
static size_t quote_end(const struct scan *c, size_t at)
{
    const uint8_t *end = memmem(c->s.p + at + 2, c->s.len - at - 2, "\\E", 2);

    return end ? (size_t)(end - c->s.p) + 2 : c->s.len;
}

/* [:alpha:] within a class, or a bracket that stands for itself. */
static size_t named_class_end(const struct scan *c, size_t at)
{
    size_t i = at + 2;

    if (byte_at(c, at + 1) != ':')
        return at + 1;
    while (is_letter(byte_at(c, i)) || byte_at(c, i) == '^')
        i++;
    return byte_at(c, i) == ':' && byte_at(c, i + 1) == ']' ? i + 2 : at + 1;
}

static size_t class_end(struct scan *c, size_t at)
{
    at += byte_at(c, at + 1) == '^' ? 2 : 1;
    for (size_t first = at; at && at < c->s.len && (c->s.p[at] != ']' || at == first);) {
        uint8_t here = c->s.p[at], next = byte_at(c, at + 1);

        if (c->java &&
            (here == '[' || (here == '&' && next == '&'))) /* unions and intersections of classes */
            return 0;
        c->wide_range |=
            here == '-' &&
            (next >= 0x80 || (next == '\\' && (byte_at(c, at + 2) >= 0x80 || byte_at(c, at + 3) == '{')));
        at = here == '[' ? named_class_end(c, at) : here == '\\' ? escape_end(c, at) : at + 1;
    }
    return at ? at + 1 : 0;
}

/* Only the opening of the group: ( (?: (?<name> or flags, and in Java (?= (?! (?<= (?<! (?> */
static size_t group_opening_end(struct scan *c, size_t at)
{
    uint8_t kind = byte_at(c, at + 2), next = byte_at(c, at + 3);
    size_t i = at + 2;

    if (++c->groups > GROUPS_MAX || byte_at(c, at + 1) == '*')
        return 0;
    if (byte_at(c, at + 1) != '?')
        return at + 1;
    if (is_one_of(kind, "=!>") || (kind == '<' && is_one_of(next, "=!")))
        return c->java ? at + 3 : 0;
    if ((kind == '<' && next != '*') || (kind == 'P' && next == '<'))
        return at + 3;
    for (; is_one_of(byte_at(c, i), c->java ? "ims-" : "imsU-"); i++)
        c->caseless |= c->s.p[i] == 'i';
    return byte_at(c, i) == ':' || (byte_at(c, i) == ')' && i > at + 2) ? i + 1 : 0;
}

/* Returns `at` if there is no quantifier. */
static size_t quantifier_end(const struct scan *c, size_t at)
{
    size_t i = at + 1;
    uint32_t n = 0;
    int commas = 0;

    if (is_one_of(byte_at(c, at), "*+?"))
        return at + 1;
    if (byte_at(c, at) != '{' || !is_one_of(byte_at(c, i), "0123456789"))
        return at;
    for (; is_one_of(byte_at(c, i), "0123456789") || (byte_at(c, i) == ',' && commas++ == 0); i++) {
        n = c->s.p[i] == ',' ? 0 : 10 * n + (uint32_t)(c->s.p[i] - '0');
        if (n > REPEAT_MAX)
            return 0;
    }
    return byte_at(c, i) == '}' ? i + 1 : at;
}

/* A character, an escape or a class, with its quantifier. */
static size_t item_end(struct scan *c, size_t at)
{
    size_t end = c->s.p[at] == '['           ? class_end(c, at)
                 : c->s.p[at] != '\\'        ? at + 1
                 : byte_at(c, at + 1) == 'Q' ? quote_end(c, at)
                                             : escape_end(c, at);
    size_t quantified = end ? quantifier_end(c, end) : 0;

    if (quantified <= end)
        return quantified;
    end = quantified + is_one_of(byte_at(c, quantified), c->java ? "?+" : "?");
    return quantifier_end(c, end) == end ? end : 0;
}

static bool is_supported(struct slice text, enum regex_syntax syntax)
{
    struct scan c = {.s = text, .java = syntax == REGEX_JAVA};

    for (size_t at = 0; at < text.len;) {
        at = text.p[at] == '(' ? group_opening_end(&c, at) : item_end(&c, at);
        if (at == 0)
            return false;
    }
    /* PCRE2's compiler would look up the other case of each character in the range, which takes milliseconds
     * for each range. */
    return !(c.caseless && c.wide_range);
}

/* ---- compiling ---- */

static void *memory_alloc(size_t len, void *heap)
{
    return heap_alloc(heap, len);
}

static void memory_free(void *p, void *heap)
{
    heap_free(heap, p);
}

static pcre2_code *compile_pattern(struct heap *heap, struct slice text, enum regex_syntax syntax)
{
    /* The search for quantifiers that could be possessive takes quadratic time, and much of the stack. */
    const uint32_t options = PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS;
    pcre2_general_context *memory = pcre2_general_context_create(memory_alloc, memory_free, heap);
    pcre2_compile_context *how = pcre2_compile_context_create(memory);
    pcre2_code *code;
    PCRE2_SIZE at;
    int why;

    pcre2_set_parens_nest_limit(how, NESTED_MAX);
    pcre2_set_newline(how, syntax == REGEX_JAVA ? PCRE2_NEWLINE_ANYCRLF : PCRE2_NEWLINE_LF);
    code = pcre2_compile(text.len ? text.p : (PCRE2_SPTR) "", text.len, options, &why, &at, how);
    pcre2_compile_context_free(how);
    pcre2_general_context_free(memory);
    return code;
}

enum err regex_new(struct heap *heap, struct slice text, enum regex_syntax syntax, struct regex **out)
{
    pcre2_code *code =
        text.len <= TEXT_MAX && is_supported(text, syntax) ? compile_pattern(heap, text, syntax) : NULL;
    struct regex *r;

    *out = NULL;
    if (!code)
        return E_INVALID_REGULAR_EXPRESSION;
    *out = r = heap_alloc(heap, sizeof(*r) + (text.len + 1) * sizeof(r->bars[0]) + text.len);
    r->heap = heap;
    r->code = code;
    (void)pcre2_pattern_info(code, PCRE2_INFO_CAPTURECOUNT, &r->groups);
    (void)pcre2_pattern_info(code, PCRE2_INFO_MAXLOOKBEHIND, &r->behind_max);
    r->item_work = ITEM_WORK + 2 * r->groups;
    r->text = (uint8_t *)&r->bars[text.len + 1];
    for (size_t i = 0; i < text.len; i++) {
        r->text[i] = text.p[i];
        r->bars[i + 1] = r->bars[i] + (text.p[i] == '|');
    }
    r->n_bars = r->bars[text.len];
    return E_OK;
}

void regex_drop(struct regex *r)
{
    if (!r)
        return;
    pcre2_code_free(r->code);
    heap_free(r->heap, r);
}

unsigned regex_group_count(const struct regex *r)
{
    return r->groups;
}

bool regex_is_valid(struct heap *heap, struct slice text, enum regex_syntax syntax)
{
    struct regex *r;
    enum err err = regex_new(heap, text, syntax, &r);

    regex_drop(r);
    return !err;
}

/* ---- matching ---- */

/* A back-reference or a look-behind may walk far and then fail, which no later position shows. */
static int64_t hidden_work(const struct regex *r, const pcre2_callout_block *b)
{
    const uint8_t *item = r->text + b->pattern_position;
    const size_t len = b->next_item_length, at = b->current_position;
    size_t longest = 0;

    if (len >= 4 && memcmp(item, "(?<", 3) == 0 && is_one_of(item[3], "=!")) /* each alternative walks back */
        return (int64_t)min(at, r->behind_max) * (1 + r->n_bars);
    if (len < 2 || item[0] != '\\' || !is_one_of(item[1], "k123456789"))
        return 0;
    for (size_t i = 2; i < 2 * b->capture_top; i += 2)
        if (b->offset_vector[i + 1] - b->offset_vector[i] > longest)
            longest = b->offset_vector[i + 1] - b->offset_vector[i];
    return (int64_t)longest * BYTE_WORK;
}

/* PCRE2 calls this before each item of the expression. PCRE2's own limit isn't enough: it restarts for each
 * name, and counts an item as one step even if it runs over the whole name. */
static int count_work(pcre2_callout_block *b, void *arg)
{
    struct regex_matcher *m = arg;
    const struct regex *r = m->regex;
    size_t len = b->next_item_length, at = b->current_position;
    uint16_t bars = r->bars[b->pattern_position];

    m->work_left -= r->item_work + (at > m->position ? (int64_t)(at - m->position) * m->byte_work : 0) +
                    (bars > m->bars ? (bars - m->bars) * BRANCH_WORK : 0);
    m->work_left -= hidden_work(r, b);
    m->position = at;
    m->bars = bars;
    m->byte_work = BYTE_WORK;
    if (len > 2) {
        /* PCRE2 may scan a whole class for each character. It doesn't report how far a failed x{1000} got, so
         * assume the worst. */
        m->byte_work += (int64_t)(len + len / 2);
        m->work_left -=
            m->byte_work *
            (memchr(r->text + b->pattern_position, '{', len) ? (int64_t)(m->name.len - at) + 1 : 1);
        if (m->byte_work * (int64_t)(m->name.len - at) > RUN_WORK_MAX)
            m->work_left = -1;
    }
    return m->work_left < 0 ? PCRE2_ERROR_CALLOUT : 0;
}

struct regex_matcher *regex_matcher_new(struct heap *heap)
{
    struct regex_matcher *m = heap_alloc(heap, sizeof(*m));

    m->heap = heap;
    m->work_left = WORK_MAX;
    m->memory = pcre2_general_context_create(memory_alloc, memory_free, heap);
    m->limits = pcre2_match_context_create(m->memory);
    pcre2_set_heap_limit(m->limits, HEAP_KB_MAX);
    pcre2_set_match_limit(m->limits, WORK_MAX / ITEM_WORK);
    pcre2_set_callout(m->limits, count_work, m);
    return m;
}

void regex_matcher_drop(struct regex_matcher *m)
{
    pcre2_match_data_free(m->data);
    pcre2_match_context_free(m->limits);
    pcre2_general_context_free(m->memory);
    heap_free(m->heap, m);
}

static bool match_from(struct regex_matcher *m, size_t from, uint32_t options)
{
    int got;

    if (!m->data)
        m->data = pcre2_match_data_create(GROUPS_KEPT, m->memory);
    m->position = from;
    got = pcre2_match(m->regex->code, m->name.p, m->name.len, from, options, m->data, m->limits);
    if (got == PCRE2_ERROR_MATCHLIMIT || got == PCRE2_ERROR_DEPTHLIMIT || got == PCRE2_ERROR_HEAPLIMIT)
        m->work_left = -1;
    return got >= 0 && !regex_gave_up(m);
}

static bool match_within_work_limit(struct regex_matcher *m, const struct regex *r, struct slice name,
                                    size_t from, uint32_t options)
{
    int64_t granted = m->work_left < WORK_MAX - WORK_PER_NAME ? m->work_left + WORK_PER_NAME : WORK_MAX;
    bool found;

    if (regex_gave_up(m))
        return false;
    m->work_left = granted - r->item_work - (int64_t)name.len * BYTE_WORK; /* PCRE2 first checks the UTF-8 */
    m->regex = r;
    m->name = name.p ? name : SLICE("");
    found = match_from(m, from, options);
    m->work_done += granted - m->work_left;
    return found;
}

void regex_scan_begin(struct regex_matcher *m, const struct regex *r, struct slice text)
{
    m->work_left = RUN_WORK_MAX;
    m->regex = r;
    m->name = text.p ? text : SLICE("");
}

bool regex_scan(struct regex_matcher *m, size_t from, size_t *work)
{
    const int64_t granted = m->work_left;
    bool found;

    /* PCRE2 may search the rest of the text for a first letter in its other case, without calling back. */
    m->work_left -= (int64_t)(m->name.len - from) / SEARCHED_BYTES_PER_WORK;
    found = match_from(m, from, PCRE2_NO_UTF_CHECK);
    *work += granted > m->work_left ? (size_t)(granted - m->work_left) : 0;
    return found;
}

bool regex_matches(struct regex_matcher *m, const struct regex *r, struct slice name)
{
    return match_within_work_limit(m, r, name, 0, PCRE2_ANCHORED | PCRE2_ENDANCHORED);
}

bool regex_find(struct regex_matcher *m, const struct regex *r, struct slice name, size_t from)
{
    return match_within_work_limit(m, r, name, from, 0);
}

struct slice regex_group(const struct regex_matcher *m, unsigned group)
{
    const PCRE2_SIZE *at = pcre2_get_ovector_pointer(m->data);

    if (group > m->regex->groups || group >= GROUPS_KEPT)
        return SLICE_NULL;
    if (at[2 * group] == PCRE2_UNSET)
        return SLICE("");
    return slice_of(m->name.p + at[2 * group], at[2 * group + 1] - at[2 * group]);
}

bool regex_group_has_matched(const struct regex_matcher *m, unsigned group)
{
    return regex_group(m, group).p && pcre2_get_ovector_pointer(m->data)[2 * group] != PCRE2_UNSET;
}

bool regex_gave_up(const struct regex_matcher *m)
{
    return m->work_left < 0;
}

bool regex_should_pause(struct regex_matcher *m)
{
    if (m->work_done < WORK_PER_STEP)
        return false;
    m->work_done = 0;
    pcre2_match_data_free(m->data);
    m->data = NULL;
    return true;
}
