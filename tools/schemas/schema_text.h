/* A schema as lines for a person, and the differences between two such texts.
 * Loop: any. Pure. Memory: from the arena; the lines of a difference point into its texts. */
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

/* Returns all lines of both texts. A comma at the end of a line is no change. The changes are as few as possible, unless the first
 * and the last one are thousands of lines apart. */
struct diff_lines schema_text_diff(struct arena *a, struct slice from, struct slice to);
