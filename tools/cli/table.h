/* Aligned columns of text. Commands use them through rows.h.
 * Loop: any. Memory: a table copies its cells and frees them in table_drop(). */
#pragma once
#include "base/json.h"
#include "base/vector.h"
#include <stdio.h>

struct table {
    struct heap *heap;
    int columns;
    VECTOR(char *) cells; /* row by row */
};
void table_init(struct table *t, struct heap *h, int columns);
void table_cell(struct table *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void table_print(const struct table *t,
                 struct bytes *out); /* two blanks between columns; no blanks at a line's end */
/* The format of Kafka's newer tools: one blank between columns, each at least as wide as widths[column]. 0: no padding. */
void table_print_wide(const struct table *t, const int *widths, struct bytes *out);
/* The format of other tools of Kafka: each cell is padded and followed by a tab, also the last one. */
void table_print_tabs(const struct table *t, struct bytes *out);
/* The format of kafka-groups.sh: each column is as wide as the widest cell of the table, and at least `width`.
 * Rows end with a blank; the headings don't. */
void table_print_even(const struct table *t, int width, struct bytes *out);
/* Fits a table with headings to a screen of that many columns. The last column is wrapped. If too little space is left for it,
 * each row is printed as a block, with one line for each heading and value. */
void table_print_fitted(const struct table *t, int columns, struct bytes *out);
/* The same for a table without headings. If the last column has too little space, it is printed below the others. */
void table_print_list(const struct table *t, int columns, struct bytes *out);
/* Wraps text into lines of at most `columns`. The first line begins at the column `indent`; the others are indented to it. */
void text_print_wrapped(const char *text, int indent, int columns, struct bytes *out);
void table_drop(struct table *t);

/* Writes text. If it isn't valid UTF-8, a second field, nameBase64, has the original bytes. */
void json_bytes(struct json *j, const char *name, struct slice bytes);
