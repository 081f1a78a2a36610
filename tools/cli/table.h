/* Prints text in aligned columns. Commands use these tables through rows.h, and `weir sql` through
 * tools/console/sql_format.h.
 *
 * Loop:   any.
 * Memory: a table copies its cells. It keeps the headings until table_drop(), and the other rows until
 *         table_print().
 * Always: a control character in a cell is never printed as it is. */
#pragma once
#include "base/containers/vector.h"
#include "base/text/json.h"
#include <stdio.h>

/* How a table is laid out. The table's first row has the headings. */
enum padding {
    PAD_BLANKS, /* two blanks between columns */
    PAD_LIST,   /* two blanks between columns, for a table without headings */
    /* PAD_WIDTHS, PAD_TABS and PAD_EVEN are the formats of Kafka's tools. On a terminal, PAD_BLANKS is used
     * instead. */
    PAD_WIDTHS, /* one blank between columns; each column has a minimum width, and 0 means no padding */
    PAD_TABS,   /* a tab after each cell */
    PAD_EVEN,   /* all columns are equally wide, and at least as wide as the first column's minimum */
    /* PAD_RULED and PAD_VERTICAL are for the results of SQL queries, which may be printed in any number of
     * batches. */
    /* Two blanks between columns, and a line below the headings. On a terminal, the headings are repeated if
     * a batch needs other widths. */
    PAD_RULED,
    PAD_VERTICAL, /* one line for each heading and its value */
};

enum cell_kind {
    CELL_TEXT,
    CELL_WHOLE,  /* text that is never shortened, such as a time */
    CELL_NUMBER, /* is never shortened either, and aligns its column to the right */
};

struct table {
    struct heap *heap;
    enum padding padding;
    int n_columns;
    struct table_column {
        int least; /* the minimum width; the caller may set it */
        /* The least width that the column's cells so far need, and the most that they could use. */
        int narrowest, widest;
        int width; /* the width with which the column was last printed */
        bool has_numbers;
    } * columns;
    VECTOR(struct table_cell) cells; /* row by row */
    struct bytes text;               /* the text of all cells */
    const char *remark;
    bool has_printed, has_shortened;
};
void table_init(struct table *t, struct heap *h, int n_columns, enum padding padding);
void table_drop(struct table *t);

void table_add(struct table *t, struct slice text, enum cell_kind kind);
static inline void table_cell(struct table *t, const char *text)
{
    table_add(t, SLICE(text), CELL_TEXT);
}
/* Puts a word such as "(deleted)" beside the last row. All marked rows of a table must have the same word.
 * The table keeps the pointer, and doesn't copy the word. */
void table_mark_row(struct table *t, const char *remark);
/* Returns the number of rows that wait for table_print(), without the headings. */
int table_rows(const struct table *t);
size_t table_memory(const struct table *t); /* Returns the memory that the waiting rows take. */

/* Prints the rows, and removes them from the table. A `screen_width` of INT_MAX means plain output of any
 * width. A table that is wider than the screen is made to fit:
 * 1. PAD_RULED shortens the text of its widest columns, which then ends with "…". Other tables wrap their
 *    last column.
 * 2. If that isn't enough, PAD_LIST prints its last column on the next line. Other tables print one line for
 *    each heading and its value. */
void table_print(struct table *t, int screen_width, struct bytes *out);

/* Wraps text into lines that are at most `columns` wide. The first line is assumed to begin at the column
 * `indent`, and the other lines are indented to that column. */
void text_print_wrapped(const char *text, int indent, int columns, struct bytes *out);
/* Returns how many columns of a terminal the text takes. In a UTF-8 locale, a Chinese character takes two
 * columns, and a combining accent none. Only weir-console sets such a locale. Otherwise each character takes
 * one column, as in Kafka's tools. */
int text_screen_width(struct slice printable);

/* Writes the bytes as a JSON string. If they aren't valid UTF-8, a second field, whose name is `name` plus
 * "Base64", has the original bytes. */
void json_bytes(struct json *j, const char *name, struct slice bytes);
