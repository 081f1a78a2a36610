/* Aligned columns of text. Commands use them through rows.h.
 * Loop: any. Memory: a table copies its cells and frees them in table_drop(). */
#pragma once
#include "base/containers/vector.h"
#include "base/text/json.h"
#include <stdio.h>

enum { TABLE_COLUMNS_MAX = 16 };

/* How a table is padded in plain output. The last three are formats of Kafka's tools. */
enum padding {
    PAD_BLANKS, /* two blanks between columns */
    PAD_LIST,   /* the same, for a table without headings */
    PAD_WIDTHS, /* one blank; each column has a minimum width, and 0 means no padding */
    PAD_TABS,   /* a tab after each cell */
    PAD_EVEN,   /* all columns are equally wide, with the minimum width of the first */
};

struct table {
    struct heap *heap;
    int columns;
    enum padding padding;
    int least[TABLE_COLUMNS_MAX];  /* the minimum widths; the caller may set them */
    int widest[TABLE_COLUMNS_MAX]; /* the width of each column's widest cell */
    VECTOR(char *) cells;          /* row by row */
};
void table_init(struct table *t, struct heap *h, int columns, enum padding padding);
void table_cell(struct table *t, const char *text);
/* screen_width INT_MAX: plain output. A screen gets two blanks between columns, and the last column is wrapped. If too little space is
 * left for it, PAD_LIST prints it on the next line. Other tables then print one line for each heading and its value. */
void table_print(const struct table *t, int screen_width, struct bytes *out);
/* Wraps text into lines of at most `columns`. The first line begins at the column `indent`; the others are indented to it. */
void text_print_wrapped(const char *text, int indent, int columns, struct bytes *out);
void table_drop(struct table *t);

/* Writes text. If it isn't valid UTF-8, a second field, nameBase64, has the original bytes. */
void json_bytes(struct json *j, const char *name, struct slice bytes);
