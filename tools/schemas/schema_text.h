/* Formats a schema as lines for a person to read, and computes the differences between two such texts.
 * Loop: any; this module does no I/O.
 * Memory: from the arena. The lines of a diff point into the two texts. */
#pragma once
#include "schema/schema.h"

/* Indents JSON, and leaves other text as it is. The result doesn't end with a line feed. */
struct slice schema_text_indent(struct arena *a, struct slice text);

struct diff_lines {
    VECTOR(struct diff_line {
        char change; /* '-', '+', or a blank */
        struct slice text;
    });
};

/* Returns a diff that has all lines of both texts. Lines that differ only by a comma at the end count as
 * equal. The diff has as few changes as possible, unless the first and the last change are thousands of lines
 * apart. */
struct diff_lines schema_text_diff(struct arena *a, struct slice from, struct slice to);
