/* Regular expressions, for the node and the tools. PCRE2 compiles and matches them, within limits on time, memory and stack,
 * because clients choose them.
 *
 * A `struct regex` is a compiled expression. A `struct regex_matcher` does the matching for one request and counts its work. One name
 * may take a few milliseconds, and all names together about 20 microseconds each; beyond that the matcher gives up. So the work is
 * linear in the number of names, and a caller with many names divides it into steps with regex_should_pause().
 *
 * Match only names that the client may see. Otherwise the time of the answer, or that the matcher gave up, tells about the others.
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
/* E_INVALID_REGULAR_EXPRESSION: a syntax error, something that PCRE2 would read in another way than Kafka, or too large an
 * expression: more than about 8,000 characters, 250 groups, 50 groups within each other, or 1,000 repetitions. */
enum err regex_new(struct heap *heap, struct slice text, enum regex_syntax syntax, struct regex **out);
void regex_drop(struct regex *r); /* NULL is fine */
bool regex_is_valid(struct heap *heap, struct slice text, enum regex_syntax syntax);

struct regex_matcher;
struct regex_matcher *regex_matcher_new(struct heap *heap);
void regex_matcher_drop(struct regex_matcher *m);
/* True if the whole name matches. A name that isn't UTF-8 never does. */
bool regex_matches(struct regex_matcher *m, const struct regex *r, struct slice name);
/* True if a part of the name matches that begins at or after the byte `from`. */
bool regex_find(struct regex_matcher *m, const struct regex *r, struct slice name, size_t from);
/* After a match: the part of the name that the group 0 to 9 has matched; 0 is the whole match. It is empty if the group had no part
 * in the match, and null if the expression has no such group. */
struct slice regex_group(const struct regex_matcher *m, unsigned group);
/* True if matching took too much work. From then on no name has matched, so the caller must not use the result. */
bool regex_gave_up(const struct regex_matcher *m);
/* True if a few milliseconds of work were done since it last returned true: the loop's other work should have a turn. The matcher
 * then frees the memory of its matches. */
bool regex_should_pause(struct regex_matcher *m);
