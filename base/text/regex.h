/* Regular expressions, for the node and the tools. PCRE2 compiles and matches them, within limits on time, memory and stack,
 * because clients choose them.
 *
 * A `struct regex` is a compiled expression. A `struct regex_matcher` does the matching for one request and counts its work. One name
 * may take a few milliseconds, but the average must stay below about 20 microseconds; otherwise the matcher gives up. So the work is
 * linear in the number of names. A caller with many names divides it into steps with regex_should_pause().
 *
 * Check the client's rights first, and match only the names that it may see. Otherwise it could infer the hidden names from how
 * long matching takes, or from whether the matcher gives up.
 *
 * Loop: a regex never changes, so any thread may use it. A matcher belongs to one thread at a time. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

enum regex_syntax {
    REGEX_RE2, /* as in Kafka's subscriptions and ListTransactions */
    REGEX_JAVA, /* as in Kafka's settings and tools: also back-references, look-around and possessive quantifiers */
};

struct regex;
/* E_INVALID_REGULAR_EXPRESSION: the expression has a syntax error, would mean something else in PCRE2 than in Kafka, or is too large:
 * more than 8,192 bytes, 250 groups, 50 nested groups, or 1,000 repetitions. */
enum err regex_new(struct heap *heap, struct slice text, enum regex_syntax syntax, struct regex **out);
void regex_drop(struct regex *r); /* NULL is fine */
unsigned regex_group_count(const struct regex *r);
bool regex_is_valid(struct heap *heap, struct slice text, enum regex_syntax syntax);

struct regex_matcher;
struct regex_matcher *regex_matcher_new(struct heap *heap);
void regex_matcher_drop(struct regex_matcher *m);
/* True if the whole name matches. A name that isn't UTF-8 never does. */
bool regex_matches(struct regex_matcher *m, const struct regex *r, struct slice name);
/* True if the name contains a match that begins at or after the byte `from`. */
bool regex_find(struct regex_matcher *m, const struct regex *r, struct slice name, size_t from);
/* After a match: the part of the name that the group 0 to 9 has matched; 0 is the whole match. It is empty if the group had no part
 * in the match, and null if the expression has no such group. */
struct slice regex_group(const struct regex_matcher *m, unsigned group);
bool regex_group_has_matched(const struct regex_matcher *m, unsigned group);
/* For tools that look for all matches in a long text, which must be valid UTF-8. Each scan may take a few tenths of a second in all,
 * whatever the matcher has done before. `from` must be the start of a character. The nanoseconds, roughly, are added to *work. */
void regex_scan_begin(struct regex_matcher *m, const struct regex *r, struct slice text);
bool regex_scan(struct regex_matcher *m, size_t from, size_t *work);
/* True if matching took too much work. Every match fails from then on, so the caller must not use the result. */
bool regex_gave_up(const struct regex_matcher *m);
/* True if a few milliseconds of work were done since it last returned true. The caller should then let its loop do other work.
 * A result of true also frees the data of the last match. */
bool regex_should_pause(struct regex_matcher *m);
