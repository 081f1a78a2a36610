/* Reads text as Java does, so that a setting means the same here as in Kafka. */
#pragma once
#include "base/mem.h"

struct slice slice_trim(struct slice s); /* without blanks and control characters at both ends */
/* Moves the text before the first separator `at`, or all text if there is none, from `rest` to `head`. False: nothing is left. */
bool slice_cut(struct slice *rest, uint8_t at, struct slice *head);
struct slice slice_head(struct slice s, size_t max); /* its first bytes, at most `max` */
bool slice_is(struct slice s, const char *text);
bool slice_is_caseless(struct slice s, const char *text);
bool slice_starts_with(struct slice s, const char *prefix);
bool slice_is_true(struct slice s); /* "true" in any case, with or without blanks around it */
/* True if a shell takes the text as one word without quotes, and a command doesn't take it as a flag. */
bool slice_is_shell_word(struct slice s);
/* Decimal digits, with or without a sign. */
bool slice_int(struct slice s, int64_t min, int64_t max, int64_t *out);
int hex_digit(uint8_t c); /* its value; -1: it is no such digit */
/* How many letters have to be inserted, deleted or replaced. INT32_MAX if a text is longer than a topic's name can be. */
int slice_edit_distance(struct slice a, struct slice b);
/* Returns the candidate with the most similar spelling, or NULL if none is similar. */
const char *closest_spelling(const char *word, const char *const *candidates, int n);
/* As Java's Double.toString(): 0.5, 100.0, 1.0E7. `d` isn't NaN. */
const char *text_of_double(struct arena *a, double d);
