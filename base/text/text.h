/* Helpers that trim, split and compare text, and read and write numbers. They follow Java's rules, so that a
 * setting means the same in weir as in Kafka. */
#pragma once
#include "base/mem.h"

/* Returns `s` without the blanks and control characters at both ends. */
struct slice slice_trim(struct slice s);
/* Splits *rest at the first separator byte `at`. *head gets the text before the separator, and *rest the text
 * after it. Without a separator, *head gets all the text. Returns false if *rest was already used up. */
bool slice_cut(struct slice *rest, uint8_t at, struct slice *head);
/* Returns the first `max` bytes of `s`, or all of `s` if it is shorter. */
struct slice slice_head(struct slice s, size_t max);
bool slice_is(struct slice s, const char *text);
bool slice_is_caseless(struct slice s, const char *text);
bool slice_starts_with(struct slice s, const char *prefix);
/* Returns true if `s` is "true", in upper or lower case, with or without blanks around it. */
bool slice_is_true(struct slice s);
/* Returns true if `s` can be put on a command line without quotes: a shell takes it as one word, and a
 * command doesn't take it as a flag. */
bool slice_is_shell_word(struct slice s);
/* Return the text as one word for a shell: shell_quote() always in single quotes, and shell_word() only if
 * the text needs them. */
const char *shell_quote(struct arena *a, const char *text);
const char *shell_word(struct arena *a, const char *text);
/* Parses a decimal integer, with or without a sign. Returns false if `s` is no such integer, or is outside
 * min..max. */
bool slice_int(struct slice s, int64_t min, int64_t max, int64_t *out);
int hex_digit(uint8_t c); /* Returns the value of a hexadecimal digit, or -1 if `c` is no such digit. */
/* Returns how many letters have to be inserted, deleted or replaced to turn `a` into `b`. Returns INT32_MAX
 * if either text is longer than the longest possible topic name. */
int slice_edit_distance(struct slice a, struct slice b);
/* Returns the candidate with the most similar spelling, or NULL if none is similar. */
const char *closest_spelling(const char *word, const char *const *candidates, int n);
/* Formats `d` like Java's Double.toString(), for example as 0.5, 100.0 or 1.0E7. `d` must not be NaN. */
const char *text_of_double(struct arena *a, double d);
