/* Formats the results and errors of `weir sql` as text.
 *
 * Tables: see PAD_RULED in tools/cli/table.h. Only text is shortened, and only to fit a screen; numbers and
 *         times stay whole.
 * JSON:   one object for each row, each on its own line. A repeated column name gets the column's number, as
 *         in "key:2". A deleted row has "_deleted":true.
 * CSV:    RFC 4180 with headings, and LF between lines. A push query on a table has a last column _deleted.
 * Always: control characters are escaped, except in CSV that goes to a file. */
#pragma once
#include "sql/common/error.h"
#include "sql/types/output.h"

enum sql_format { SQL_FORMAT_TABLE, SQL_FORMAT_VERTICAL, SQL_FORMAT_JSON, SQL_FORMAT_CSV, SQL_FORMAT_COUNT };
extern const char *const sql_format_names[SQL_FORMAT_COUNT];

/* A formatter appends the rows of one result to `out`. The result's columns must outlive the formatter. A
 * `screen_width` of 0 means that the text goes to a file or a program. */
struct sql_formatter;
struct sql_formatter *sql_formatter_new(struct bytes *out, const struct sql_result *result,
                                        enum sql_format format, int screen_width);
void sql_formatter_add(struct sql_formatter *f, const struct sql_row *row);
/* Prints the rows that the table format has held back in order to choose the columns' widths. */
void sql_formatter_flush(struct sql_formatter *f);
/* Frees the formatter. Returns true if any text was shortened. */
bool sql_formatter_end(struct sql_formatter *f);

/* Appends a value as CAST(… AS STRING) gives it, but an ARRAY, MAP or STRUCT as JSON, and NULL as nothing. */
void sql_print_cell(struct bytes *out, const struct sql_value *value, const struct sql_type *type);

/* Appends the error's message, and the line of `text` that has the error, with carets below the wrong part.
 * `path` is the file that `text` came from, or NULL. */
void sql_format_error(struct bytes *out, const struct sql_error *e, struct slice text, const char *path);
