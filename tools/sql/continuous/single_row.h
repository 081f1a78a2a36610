/* A virtual table with one row. It does what parameters of a statement do, except that its values have an affinity in comparisons.
 * An ordinary table would also convert the values when it stores them. */
#pragma once
#include "tools/sql/tables/database.h"

/* `columns` is as in CREATE TABLE, without the parentheses. Returns the row, which the caller sets before each scan. It is in d->arena. */
struct sql_value *sql_single_row_add(struct sql_database *d, const char *name, const char *columns,
                                     int n_columns);
