/* Splits the input lines of `weir produce` into headers, key and value, as Kafka's console producer does.
 * This module does no I/O.
 * Loop: any. Memory: the parts point into the line; the headers come from the arena. */
#pragma once
#include "base/mem.h"

struct line_rules {
    bool parse_key, parse_headers, ignore_error;
    const char *key_separator, *headers_delimiter, *headers_separator, *headers_key_separator;
    const char *null_marker; /* the text that stands for null; NULL if there is no such text */
};
struct line_header {
    struct slice key, value;
};
struct line_parts {
    struct slice key, value; /* `p` is NULL for a null key or value */
    struct line_header *headers;
    int n_headers;
};

void line_rules_init(struct line_rules *r);
/* Sets one of the reader properties of Kafka's console producer. `value` isn't copied, and must stay valid.
 * Returns NULL, or a message that says what is wrong. */
const char *line_rules_set(struct line_rules *r, const char *name, const char *value);
const char *line_rules_check(const struct line_rules *r);
/* Splits a line into its parts. Returns NULL, or an error message. */
const char *line_split(const struct line_rules *r, struct slice line, struct arena *a,
                       struct line_parts *out);
