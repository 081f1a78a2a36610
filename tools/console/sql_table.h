/* Lays out a table of any length. Unlike tools/cli/table.h it prints its rows in batches, and shortens text instead of wrapping it.
 *
 * 1. Only text is shortened, only to fit a screen, and it then ends with "…". Numbers and times stay whole.
 * 2. If a later batch needs other widths, a screen gets the headings again. A file has them once.
 * 3. If the columns can't fit side by side, each value gets a line of its own.
 * 4. No control character of a name or value is printed.
 *
 * Memory: copies one batch. The widths of characters are those of the locale, which must be one of UTF-8. */
#pragma once
#include "sql/types/output.h"

struct sql_table;
/* screen_width 0: the table goes to a file. `vertical`: each value gets a line of its own, and none is shortened. */
struct sql_table *sql_table_new(struct bytes *out, const struct sql_result *result, int screen_width,
                                bool vertical);
void sql_table_add(struct sql_table *t, const struct sql_row *row); /* prints the batch when it is full */
void sql_table_flush(struct sql_table *t);
/* Prints the rest and frees the table; true if any text was shortened. */
bool sql_table_end(struct sql_table *t);

/* Appends a value as CAST(… AS STRING) gives it, but an ARRAY, MAP or STRUCT as JSON, and NULL as nothing. */
void sql_print_cell(struct bytes *out, const struct sql_value *value, const struct sql_type *type);
int text_screen_width(struct slice printable); /* a Chinese character takes two columns, an accent none */
