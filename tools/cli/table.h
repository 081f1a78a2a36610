/* Aligned columns of text. Commands use them through rows.h, and `weir sql` through tools/console/sql_format.h.
 *
 * Loop:   any.
 * Memory: a table copies its cells. It keeps the headings until table_drop(), and the other rows until table_print().
 * Always: no control character of a cell is printed */
#pragma once
#include "base/containers/vector.h"
#include "base/text/json.h"
#include <stdio.h>

/* How a table is laid out. Its first row has the headings. */
enum padding {
    PAD_BLANKS, /* two blanks between columns */
    PAD_LIST,   /* the same, for a table without headings */
    /* The formats of Kafka's tools. A screen gets PAD_BLANKS instead. */
    PAD_WIDTHS, /* one blank; each column has a minimum width, and 0 means no padding */
    PAD_TABS,   /* a tab after each cell */
    PAD_EVEN,   /* all columns are equally wide, with the minimum width of the first */
    /* For the results of queries, which may be printed in any number of batches. */
    PAD_RULED, /* two blanks, and a rule below the headings. A screen gets the headings again if a batch needs other widths */
    PAD_VERTICAL, /* one line for each heading and its value */
};

enum cell_kind {
    CELL_TEXT,
    CELL_WHOLE,  /* is never shortened, such as a time */
    CELL_NUMBER, /* the same, and it aligns its column to the right */
};

struct table {
    struct heap *heap;
    enum padding padding;
    int n_columns;
    struct table_column {
        int least;             /* the minimum width; the caller may set it */
        int narrowest, widest; /* the widths that its cells so far need, and could use */
        int width;             /* as it was last printed */
        bool has_numbers;
    } * columns;
    VECTOR(struct table_cell) cells; /* row by row */
    struct bytes text;               /* of the cells */
    const char *mark;
    bool has_printed, has_shortened;
};
void table_init(struct table *t, struct heap *h, int n_columns, enum padding padding);
void table_drop(struct table *t);

void table_add(struct table *t, struct slice text, enum cell_kind kind);
static inline void table_cell(struct table *t, const char *text)
{
    table_add(t, SLICE(text), CELL_TEXT);
}
/* Puts a word such as "(deleted)" beside the last row. All marked rows of a table have the same word, which is borrowed. */
void table_mark_row(struct table *t, const char *mark);
int table_rows(const struct table *t);      /* that wait for table_print(), without the headings */
size_t table_memory(const struct table *t); /* the bytes that they take */

/* Prints the rows, and forgets them. screen_width INT_MAX: plain output. A table that is wider than the screen is made to fit:
 * 1. PAD_RULED shortens the text of its widest columns, which then ends with "…". Other tables wrap their last column.
 * 2. If that isn't enough, PAD_LIST prints its last column on the next line. Other tables print one line for each heading and its value. */
void table_print(struct table *t, int screen_width, struct bytes *out);

/* Wraps text into lines of at most `columns`. The first line begins at the column `indent`; the others are indented to it. */
void text_print_wrapped(const char *text, int indent, int columns, struct bytes *out);
/* In a locale of UTF-8, a Chinese character takes two columns, and an accent none. Only weir-console has such a locale. Without one, each
 * character takes one column, as in Kafka's tools. */
int text_screen_width(struct slice printable);

/* Writes text. If it isn't valid UTF-8, a second field, nameBase64, has the original bytes. */
void json_bytes(struct json *j, const char *name, struct slice bytes);
