/* The functions with regular expressions. base/text/regex.h limits their work. */
#include "base/text/regex.h"
#include "base/text/utf8.h"
#include "sql/functions/builtin.h"
#include <ctype.h>

enum { COMPILING_WORK = 256 }; /* what compiling costs for each byte of a regular expression */

/* The search for all matches in a text. `before` is the text between the previous match and this one, and
 * `after` is all the rest. */
struct scan {
    struct slice text;
    struct slice before, match, after;
    size_t from; /* where the search for the next match begins */
};

bool sql_read_regex(struct sql_computation *c, struct slice text)
{
    struct sql_bound *bound = c->bound;

    if (bound->regex && slice_eq(text, bound->source))
        return true;
    c->cache->work += text.len * COMPILING_WORK;
    regex_drop(bound->regex);
    arena_reset(&bound->compiled);
    if (regex_new(c->arena->heap, text, REGEX_JAVA, &bound->regex))
        sql_give_error(c,
                       "the regular expression is wrong, too large, or has a construct that isn't supported");
    else
        bound->source = arena_copy(&bound->compiled, text);
    return !c->failed;
}

static struct scan begin_scan(struct sql_computation *c, struct slice regex, struct slice text)
{
    text = text.p ? text : SLICE("");
    if (!c->cache->matcher)
        c->cache->matcher = regex_matcher_new(c->arena->heap);
    if (!utf8_ok(text))
        sql_give_error(c, "the text isn't UTF-8");
    else if (sql_read_regex(c, regex))
        regex_scan_begin(c->cache->matcher, c->bound->regex, text);
    return (struct scan){.text = text, .after = text};
}

static bool next_match(struct sql_computation *c, struct scan *s)
{
    if (c->failed || s->from > s->text.len || !regex_scan(c->cache->matcher, s->from, &c->cache->work)) {
        if (regex_gave_up(c->cache->matcher))
            sql_give_error(c, "the regular expression takes too much work for this text");
        return false;
    }
    s->match = regex_group(c->cache->matcher, 0);
    s->before = slice_head(s->after, (size_t)(s->match.p - s->after.p));
    s->after = sql_slice_from(s->after, s->before.len + s->match.len);
    /* After an empty match, the search moves on by one whole character, or it would find that match again. */
    s->from = s->text.len - s->after.len + (s->match.len == 0);
    while (s->from < s->text.len && (s->text.p[s->from] & 0xc0) == 0x80)
        s->from++;
    return true;
}

static struct sql_value read_group(struct sql_computation *c, unsigned group)
{
    const struct slice text = regex_group(c->cache->matcher, group);

    if (!text.p)
        return sql_give_error(c, "a group must be 0 to 9, and occur in the regular expression");
    return regex_group_has_matched(c->cache->matcher, group) ? SQL_BYTES_VALUE(SQL_STRING, text)
                                                             : SQL_NULL_VALUE;
}

struct sql_value sql_scalar_regexp_extract(struct sql_computation *c)
{
    const int64_t group = c->n == 3 ? c->v[2].integer : 0;
    struct scan s = begin_scan(c, c->v[0].bytes, c->v[1].bytes);

    if (c->failed || group > regex_group_count(c->bound->regex))
        return SQL_NULL_VALUE;
    if (c->call->type->kind == SQL_STRING)
        return next_match(c, &s) ? read_group(c, (unsigned)group) : SQL_NULL_VALUE;
    while (next_match(c, &s))
        sql_add_item(c, read_group(c, (unsigned)group));
    return sql_give_items(c);
}

/* Appends the replacement for the current match: $1 stands for a group, and a backslash escapes the next
 * character. As in Java, further digits belong to a group's number as long as there is such a group. */
static void add_replacement(struct sql_computation *c, struct slice new)
{
    for (size_t i = 0; i < new.len && !c->failed; i++) {
        if (new.p[i] == '$' && i + 1 < new.len && isdigit(new.p[i + 1])) {
            unsigned group = new.p[++i] - '0';

            while (i + 1 < new.len && isdigit(new.p[i + 1]) &&
                   group * 10 + new.p[i + 1] - '0' <= regex_group_count(c->bound->regex))
                group = group * 10 + new.p[++i] - '0';
            const struct sql_value text = read_group(c, group);

            sql_add_bytes(c, text.kind == SQL_NULL ? SLICE("") : text.bytes);
        } else if (new.p[i] == '$' || (new.p[i] == '\\' && ++i == new.len)) {
            sql_give_error(
                c, "in the new text, write $1 for a group, \\$ for a dollar sign, and \\\\ for a backslash");
        } else {
            sql_add_bytes(c, slice_of(&new.p[i], 1));
        }
    }
}

struct sql_value sql_scalar_regexp_replace(struct sql_computation *c)
{
    struct scan s = begin_scan(c, c->v[1].bytes, c->v[0].bytes);

    /* References to empty groups take time without adding to the result, so the replacement's own length is
     * limited too, summed over all matches. */
    for (size_t work = 0; sql_check_size(c, work) && next_match(c, &s); work += c->v[2].bytes.len) {
        sql_add_bytes(c, s.before);
        add_replacement(c, c->v[2].bytes);
    }
    sql_add_bytes(c, s.after);
    return sql_give_text(c);
}

/* An empty match at either end separates nothing. If the expression matches the empty text, no empty parts
 * remain at the end. */
struct sql_value sql_scalar_regexp_split(struct sql_computation *c)
{
    struct scan s = begin_scan(c, c->v[1].bytes, SLICE(""));
    const bool trims = next_match(c, &s) && c->v[0].bytes.len > 0;

    s = begin_scan(c, c->v[1].bytes, c->v[0].bytes);
    while (next_match(c, &s)) {
        if (s.match.len == 0 && s.after.len == 0)
            s.after = s.before;
        else if (s.after.len < s.text.len)
            sql_add_item(c, SQL_BYTES_VALUE(SQL_STRING, s.before));
    }
    sql_add_item(c, SQL_BYTES_VALUE(SQL_STRING, s.after));
    while (trims && c->items.n > 0 && c->items.v[c->items.n - 1].bytes.len == 0)
        c->items.n--;
    return sql_give_items(c);
}
