#include "base/text/regex.h"
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    TEXT_MAX = 8192,    /* bytes; PCRE2 itself limits the compiled form to 64 KB */
    GROUPS_MAX = 250,   /* PCRE2's compiler follows back-references from group to group on the stack */
    NESTED_MAX = 50,    /* groups within groups; each takes 700 bytes of the loop's stack */
    REPEAT_MAX = 1000,  /* the largest number in x{n,m}, as in RE2 */
    HEAP_KB_MAX = 1024, /* for backtracking; this also limits the depth of a match */
    GROUPS_KEPT = 10,   /* regex_group() returns the groups 0 to 9 */
};

/* The unit of work is about a nanosecond. */
enum {
    WORK_MAX = 4000000,      /* a matcher's initial and maximum credit */
    WORK_PER_NAME = 20000,   /* each name adds this to the credit */
    WORK_PER_STEP = 2000000, /* regex_should_pause() asks for a pause after this much */
    /* PCRE2 can't be interrupted while it matches a repeated class, such as [a-z]*. So the matcher gives up
     * beforehand if that may take more than this. */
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
    uint32_t n_bars;     /* the number of | in the expression */
    /* The cost of an item. It grows with the groups, because PCRE2 copies their offsets at each item. */
    int64_t item_work;
    uint8_t *text;   /* a copy of the expression, behind `bars` */
    uint16_t bars[]; /* for each position in the text, the number of | before that position */
};

struct regex_matcher {
    struct heap *heap;
    pcre2_match_context *limits;
    pcre2_general_context *memory;
    pcre2_match_data *data; /* NULL before the first match, and after a pause */
    int64_t work_left;      /* negative once the matcher has given up */
    int64_t work_done;      /* since the last pause */
    /* The state of the latest match: */
    const struct regex *regex;
    struct slice name;
    size_t position;   /* position in the name before the previous item of the expression */
    int64_t byte_work; /* cost per byte of the previous item */
    uint16_t bars;     /* number of | before the previous item */
};

/* ---- the part of PCRE2's syntax that means the same in RE2 or Java ---- */

/* The state of is_supported(), which scans an expression before PCRE2 sees it. */
struct scan {
    struct slice s; /* the expression */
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

/* Each of the following functions named x_end() skips the x that begins at the position `at`. It returns the
 * position behind the x, or 0 if the x is refused. */

/* A letter or digit behind a backslash is accepted only if it means the same in PCRE2 as in RE2 or Java. */
static size_t escape_end(const struct scan *c, size_t at)
{
    const uint8_t next = byte_at(c, at + 1);
    const bool is_special = is_letter(next) || is_one_of(next, "123456789");

    if (!is_special)
        return next ? at + 2 : 0;
    if (is_one_of(next, "aftnrvxAbBzdDsSwWpP"))
        return at + 2;
    return c->java && is_one_of(next, "ehHkRVZ123456789") ? at + 2 : 0;
}

/* Skips \Q…\E. Without \E, the quote lasts to the end of the expression. */
static size_t quote_end(const struct scan *c, size_t at)
{
    const uint8_t *end = memmem(c->s.p + at + 2, c->s.len - at - 2, "\\E", 2);

    return end ? (size_t)(end - c->s.p) + 2 : c->s.len;
}

/* Skips a name such as [:alpha:] within a class. Any other bracket there stands for itself. */
static size_t named_class_end(const struct scan *c, size_t at)
{
    size_t i = at + 2;

    if (byte_at(c, at + 1) != ':')
        return at + 1;
    while (is_letter(byte_at(c, i)) || byte_at(c, i) == '^')
        i++;
    return byte_at(c, i) == ':' && byte_at(c, i + 1) == ']' ? i + 2 : at + 1;
}

/* Returns true if the byte at `at` is a dash, and the range that the dash forms may end beyond ASCII, as in
 * a-é or a-\x{100}. */
static bool is_dash_of_wide_range(const struct scan *c, size_t at)
{
    if (byte_at(c, at) != '-')
        return false;
    if (byte_at(c, at + 1) == '\\')
        return byte_at(c, at + 2) >= 0x80 || byte_at(c, at + 3) == '{';
    return byte_at(c, at + 1) >= 0x80;
}

/* Skips a class such as [^a-z]. A ] that is the class's first character stands for itself. */
static size_t class_end(struct scan *c, size_t at)
{
    at += byte_at(c, at + 1) == '^' ? 2 : 1;
    for (size_t first = at; at && at < c->s.len && (c->s.p[at] != ']' || at == first);) {
        const uint8_t here = c->s.p[at];
        const bool is_set_operation = here == '[' || (here == '&' && byte_at(c, at + 1) == '&');

        if (c->java && is_set_operation) /* PCRE2 lacks Java's unions and intersections of classes. */
            return 0;
        c->wide_range |= is_dash_of_wide_range(c, at);
        if (here == '[')
            at = named_class_end(c, at);
        else if (here == '\\')
            at = escape_end(c, at);
        else
            at++;
    }
    return at ? at + 1 : 0;
}

/* Skips only the opening of a group. Both syntaxes have ( and (?: and (?<name> and flags such as (?i). Only
 * Java has (?= (?! (?<= (?<! and (?>. PCRE2's own (* is refused. */
static size_t group_opening_end(struct scan *c, size_t at)
{
    const uint8_t kind = byte_at(c, at + 2);
    const uint8_t next = byte_at(c, at + 3);
    const bool is_only_in_java = is_one_of(kind, "=!>") || (kind == '<' && is_one_of(next, "=!"));
    const bool is_named = (kind == '<' && next != '*') || (kind == 'P' && next == '<');
    size_t i = at + 2;

    if (++c->groups > GROUPS_MAX || byte_at(c, at + 1) == '*')
        return 0;
    if (byte_at(c, at + 1) != '?')
        return at + 1;
    if (is_only_in_java)
        return c->java ? at + 3 : 0;
    if (is_named)
        return at + 3;
    for (; is_one_of(byte_at(c, i), c->java ? "ims-" : "imsU-"); i++)
        c->caseless |= c->s.p[i] == 'i';

    const bool has_flags = i > at + 2;

    return byte_at(c, i) == ':' || (byte_at(c, i) == ')' && has_flags) ? i + 1 : 0;
}

/* Skips * + ? {n} {n,} or {n,m}. Returns `at` if there is no such quantifier. */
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

/* Skips a class, a quote, an escape or a character. */
static size_t atom_end(struct scan *c, size_t at)
{
    if (c->s.p[at] == '[')
        return class_end(c, at);
    if (c->s.p[at] != '\\')
        return at + 1;
    if (byte_at(c, at + 1) == 'Q')
        return quote_end(c, at);
    return escape_end(c, at);
}

/* Skips an atom with its quantifier. A ? may make the quantifier lazy, and in Java a + may make it
 * possessive. A second quantifier, as in a**, is refused. */
static size_t item_end(struct scan *c, size_t at)
{
    const size_t atom = atom_end(c, at);

    if (atom == 0)
        return 0;

    const size_t quantified = quantifier_end(c, atom);

    if (quantified == 0 || quantified == atom)
        return quantified;

    const size_t end = quantified + is_one_of(byte_at(c, quantified), c->java ? "?+" : "?");

    return quantifier_end(c, end) == end ? end : 0;
}

/* Returns false if the expression uses syntax that PCRE2 would read differently from Kafka, or that is too
 * costly to compile. PCRE2 finds the remaining syntax errors. */
static bool is_supported(struct slice text, enum regex_syntax syntax)
{
    struct scan c = {.s = text, .java = syntax == REGEX_JAVA};

    for (size_t at = 0; at < text.len;) {
        if (text.p[at] == '(')
            at = group_opening_end(&c, at);
        else
            at = item_end(&c, at);
        if (at == 0)
            return false;
    }
    /* With the flag i, PCRE2's compiler would look up the other case of each character in a wide range, which
     * takes milliseconds for each range. */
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
    /* AUTO_CALLOUT makes PCRE2 call count_work(). NO_AUTO_POSSESS turns off the search for quantifiers that
     * could be possessive, which takes quadratic time and much of the stack. */
    const uint32_t options = PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS;
    pcre2_general_context *memory = pcre2_general_context_create(memory_alloc, memory_free, heap);
    pcre2_compile_context *how = pcre2_compile_context_create(memory);
    PCRE2_SIZE at;
    int why;

    pcre2_set_parens_nest_limit(how, NESTED_MAX);
    pcre2_set_newline(how, syntax == REGEX_JAVA ? PCRE2_NEWLINE_ANYCRLF : PCRE2_NEWLINE_LF);
    pcre2_code *code = pcre2_compile(text.len ? text.p : (PCRE2_SPTR) "", text.len, options, &why, &at, how);
    pcre2_compile_context_free(how);
    pcre2_general_context_free(memory);
    return code;
}

enum err regex_new(struct heap *heap, struct slice text, enum regex_syntax syntax, struct regex **out)
{
    *out = NULL;
    if (text.len > TEXT_MAX || !is_supported(text, syntax))
        return E_INVALID_REGULAR_EXPRESSION;

    pcre2_code *code = compile_pattern(heap, text, syntax);

    if (!code)
        return E_INVALID_REGULAR_EXPRESSION;

    struct regex *r = heap_alloc(heap, sizeof(*r) + (text.len + 1) * sizeof(r->bars[0]) + text.len);

    *out = r;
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

/* Returns the most work that the next item can take if it is a look-behind or a back-reference, and otherwise
 * 0. Such an item may walk far and then fail, and count_work() can't see that from the next position in the
 * name. */
static int64_t hidden_work(const struct regex *r, const pcre2_callout_block *b)
{
    const uint8_t *item = r->text + b->pattern_position;
    const size_t len = b->next_item_length;
    const bool is_look_behind = len >= 4 && memcmp(item, "(?<", 3) == 0 && is_one_of(item[3], "=!");
    const bool is_back_reference = len >= 2 && item[0] == '\\' && is_one_of(item[1], "k123456789");
    size_t longest = 0; /* the length of the longest group so far */

    if (is_look_behind) /* Each alternative walks back by itself. */
        return (int64_t)min(b->current_position, r->behind_max) * (1 + r->n_bars);
    if (!is_back_reference)
        return 0;
    for (size_t i = 2; i < 2 * b->capture_top; i += 2)
        longest = max(longest, b->offset_vector[i + 1] - b->offset_vector[i]);
    return (int64_t)longest * BYTE_WORK;
}

/* Charges the matcher for the item that PCRE2 has just matched and for the next item, and ends the match when
 * the credit is used up. PCRE2 calls this before each item of the expression. PCRE2's own limit isn't enough:
 * that limit restarts for each name, and counts an item as one step even if the item runs over the whole
 * name. */
static int count_work(pcre2_callout_block *b, void *arg)
{
    struct regex_matcher *m = arg;
    const struct regex *r = m->regex;
    const size_t len = b->next_item_length;
    const size_t at = b->current_position;
    const uint16_t bars = r->bars[b->pattern_position];
    const int64_t bytes_walked = at > m->position ? (int64_t)(at - m->position) : 0;
    const int branches_skipped = max(bars - m->bars, 0);

    m->work_left -= r->item_work + bytes_walked * m->byte_work + branches_skipped * BRANCH_WORK;
    m->work_left -= hidden_work(r, b);
    m->position = at;
    m->bars = bars;
    m->byte_work = BYTE_WORK;
    if (len > 2) {
        /* The item may be a class, all of which PCRE2 may scan for each character. PCRE2 doesn't report how
         * far a failed x{1000} got, so such an item is charged for the whole rest of the name. */
        const int64_t bytes_left = (int64_t)(m->name.len - at);
        const bool has_count = memchr(r->text + b->pattern_position, '{', len);

        m->byte_work += (int64_t)(len + len / 2);
        m->work_left -= m->byte_work * (has_count ? bytes_left + 1 : 1);
        if (m->byte_work * bytes_left > RUN_WORK_MAX)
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
    if (!m->data)
        m->data = pcre2_match_data_create(GROUPS_KEPT, m->memory);
    m->position = from;

    const int got = pcre2_match(m->regex->code, m->name.p, m->name.len, from, options, m->data, m->limits);

    if (got == PCRE2_ERROR_MATCHLIMIT || got == PCRE2_ERROR_DEPTHLIMIT || got == PCRE2_ERROR_HEAPLIMIT)
        m->work_left = -1;
    return got >= 0 && !regex_gave_up(m);
}

/* Matches one name. Each name adds WORK_PER_NAME to the matcher's credit, which limits the average work. */
static bool match_within_work_limit(struct regex_matcher *m, const struct regex *r, struct slice name,
                                    size_t from, uint32_t options)
{
    if (regex_gave_up(m))
        return false;

    const int64_t granted = min(m->work_left + WORK_PER_NAME, WORK_MAX);

    /* PCRE2 reads the whole name once beforehand, to check its UTF-8. */
    m->work_left = granted - r->item_work - (int64_t)name.len * BYTE_WORK;
    m->regex = r;
    m->name = name.p ? name : SLICE("");
    const bool found = match_from(m, from, options);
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

    /* PCRE2 may search the rest of the text for a first letter in its other case, without calling back. */
    m->work_left -= (int64_t)(m->name.len - from) / SEARCHED_BYTES_PER_WORK;
    const bool found = match_from(m, from, PCRE2_NO_UTF_CHECK);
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
