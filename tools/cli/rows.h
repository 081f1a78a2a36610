/* The output of a command. The command builds lists of rows, and this module prints them as Kafka's text, as
 * a table that fits the terminal, or as JSON.
 *
 *     static const struct layout layout = {.line = "{topic}:{partition}:{offset|none}\n"};
 *
 *     rows_begin(r, NULL, &layout);
 *     for (…) {
 *         row_begin(r, NULL);
 *         row_text(r, "topic", p->topic);
 *         row_int(r, "partition", p->partition);
 *         row_optional(r, "offset", p->offset >= 0, p->offset);
 *         row_end(r);
 *     }
 *     rows_end(r);
 *
 * JSON:   a list is an array and a row is an object; they nest. `key` is NULL inside a list and at the top. Each value at the
 *         top takes one line, so a stream is a sequence of rows outside any list.
 * Text:   a field appears only where a template names it. A template sees the fields of the open row and of
 *         the rows around it; the newest field of a name wins.
 *             {key}       the field; nothing if it is null      {key:15}   padded with blanks to 15 characters
 *             {key|none}  "none" if the field is null           {{         a brace
 *         A field without a key, directly in a list, counts as a row. Its template is {}.
 * Loop:   any. Memory: values are copied. Keys are borrowed until their row ends, and a layout until its list
 *         ends. */
#pragma once
#include "base/containers/vector.h"
#include "tools/cli/table.h"

enum rows_format { ROWS_PLAIN, ROWS_TERMINAL, ROWS_JSON };

struct column {
    const char *heading;
    const char *cell; /* the template for the column's cells, such as "{topic}" */
    int width;        /* the column's minimum width; see enum padding */
    bool hidden;
};
/* For example COLUMN("TOPIC", "{topic}"), or COLUMN("EPOCH", "{epoch|-}", 15, .hidden = !verbose). */
#define COLUMN(title, template, ...)                                                                         \
    {                                                                                                        \
        .heading = title, .cell = template, __VA_ARGS__                                                      \
    }

/* Says how a list of rows is printed as text. If both `line` and `columns` are set, a terminal gets the
 * table, and plain output gets the lines. */
struct layout {
    const char *line;             /* a template, printed at the end of each row */
    const struct column *columns; /* ends with {0}; the table is printed at the end of the list */
    enum padding padding;
    /* The text to print if the list has no rows; if NULL, an empty table still prints its headings. */
    const char *empty;
};

/* Only tools/cli reads these fields. */
struct rows {
    struct bytes *out;
    enum rows_format format;
    int width; /* the terminal's width */
    struct json json;
    VECTOR(struct rows_level) levels; /* the lists and rows that have been begun, but not ended yet */
    VECTOR(struct rows_field) fields; /* the fields of the rows that have been begun, but not ended yet */
    struct bytes values;              /* the text of all values in `fields` */
    struct bytes scratch;
};
void rows_init(struct rows *r, struct bytes *out, enum rows_format format, int width);
void rows_drop(struct rows *r); /* Frees `r`, even if lists or rows haven't been ended. */

/* Begins a list of output rows, which rows_end() ends. `layout` says how the rows are printed as text. If
 * `layout` is NULL, the list prints no text by itself, and its rows may call row_print(). */
void rows_begin(struct rows *r, const char *key, const struct layout *layout);
void rows_end(struct rows *r);
void row_begin(struct rows *r, const char *key);
void row_end(struct rows *r);

/* Adds a text field to the current row. A null slice gives a null field. */
void row_text(struct rows *r, const char *key, struct slice text);
/* Adds a text field to the current row. NULL gives a null field. */
void row_str(struct rows *r, const char *key, const char *text);
/* Adds a field whose bytes needn't be UTF-8 to the current row; json_bytes() describes its JSON. */
void row_binary(struct rows *r, const char *key, struct slice bytes);
void row_int(struct rows *r, const char *key, int64_t number);
/* Adds a number to the current output row, or a null field if `present` is false. */
void row_optional(struct rows *r, const char *key, bool present, int64_t number);
void row_number(struct rows *r, const char *key, double number, int digits);
void row_bool(struct rows *r, const char *key, bool yes);
/* Adds a list of numbers to the current output row: an array in JSON, and 1,2,3 in text. If n < 0, the field
 * is null. */
void row_ids(struct rows *r, const char *key, const int32_t *v, int n);
/* Adds to the current output row a field whose value is JSON text already. */
void row_json(struct rows *r, const char *key, struct slice json);
/* Adds a field to the current output row for text output only; JSON omits the field. If an earlier field has
 * the same key, templates print this text instead. */
void row_label(struct rows *r, const char *key, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* Returns false with --json. Use it only for text that isn't built from rows, such as a screen that is
 * redrawn. */
static inline bool rows_are_text(const struct rows *r)
{
    return r->format != ROWS_JSON;
}

/* Prints the template at once, with each {key} replaced by that field of the current output row, or of a row
 * around it. With JSON output, prints nothing. */
void row_print(struct rows *r, const char *template);
/* Prints the current output row, which row_begin() has begun, as a table with one row. With JSON output,
 * prints nothing. */
void row_print_table(struct rows *r, const struct layout *layout);
void rows_printf(struct rows *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Returns the buffer to which the caller may append text that JSON output leaves out. */
struct bytes *rows_text_buffer(struct rows *r);
