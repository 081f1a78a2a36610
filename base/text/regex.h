/* Regular expressions, for the broker and the tools. PCRE2 compiles and matches them. Clients choose the
 * expressions, so time, memory and stack are limited.
 *
 * A `struct regex` is a compiled expression. A `struct regex_matcher` does the matching for one request, such
 * as against all topic names, and counts its work. One name may take a few milliseconds, but the average per
 * name must stay below about 20 microseconds. Otherwise the matcher gives up (regex_gave_up()). So the work
 * is at most linear in the number of names. A caller with many names divides the work into steps with
 * regex_should_pause().
 *
 * Check the client's ACLs first, and match only the names that the client may see. Otherwise the client could
 * infer the hidden names from how long matching takes, or from whether the matcher gives up.
 *
 * Loop: a regex never changes, so any thread may use it. A matcher belongs to one thread at a time. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

enum regex_syntax {
    REGEX_RE2, /* RE2's syntax, as in Kafka's regex subscriptions and ListTransactions */
    /* Java's syntax, as in Kafka's settings and tools. Unlike RE2, it has back-references, look-around and
     * possessive quantifiers. */
    REGEX_JAVA,
};

struct regex;
/* Compiles an expression. Returns E_INVALID_REGULAR_EXPRESSION if the expression has a syntax error, would
 * mean something else in PCRE2 than in Kafka, or is too large. Too large means more than 8,192 bytes, 250
 * groups, 50 nested groups, or 1,000 repetitions. */
enum err regex_new(struct heap *heap, struct slice text, enum regex_syntax syntax, struct regex **out);
void regex_drop(struct regex *r); /* `r` may be NULL */
unsigned regex_group_count(const struct regex *r);
bool regex_is_valid(struct heap *heap, struct slice text, enum regex_syntax syntax);

struct regex_matcher;
struct regex_matcher *regex_matcher_new(struct heap *heap);
void regex_matcher_drop(struct regex_matcher *m);
/* Returns true if the whole name matches the expression. A name that isn't valid UTF-8 never matches. */
bool regex_matches(struct regex_matcher *m, const struct regex *r, struct slice name);
/* Returns true if `name` contains a match that begins at or after the byte offset `from`. */
bool regex_find(struct regex_matcher *m, const struct regex *r, struct slice name, size_t from);
/* After a successful match, returns the text that a capturing group has matched. `group` is 0 to 9, and 0 is
 * the whole match. The result is empty if the group took no part in the match, and a null slice if the
 * expression has no such group. */
struct slice regex_group(const struct regex_matcher *m, unsigned group);
bool regex_group_has_matched(const struct regex_matcher *m, unsigned group);
/* regex_scan_begin() and regex_scan() find all matches in a long text, which must be valid UTF-8. They are
 * meant for the command-line tools. regex_scan_begin() sets the text, and allows a few tenths of a second for
 * searching it, whatever the matcher has done before. regex_scan() returns true if there is a match at or
 * after the byte offset `from`, which must be the start of a character. regex_scan() adds its cost, roughly
 * in nanoseconds, to *work. */
void regex_scan_begin(struct regex_matcher *m, const struct regex *r, struct slice text);
bool regex_scan(struct regex_matcher *m, size_t from, size_t *work);
/* Returns true if the matcher has exceeded its limit on work. Every match fails from then on, so the caller
 * must discard the results of this matcher. */
bool regex_gave_up(const struct regex_matcher *m);
/* Returns true if the matcher has done a few milliseconds of work since this function last returned true. The
 * caller should then let its event loop do other work. When the function returns true, it also frees the data
 * of the last match. */
bool regex_should_pause(struct regex_matcher *m);
