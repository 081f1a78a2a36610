/* Limits the size of a result's header and of each row. Columns may share one type or one value in memory, so
 * a result that is small in memory can be huge when it is written out.
 *
 * Order: set `total` to 0, and call the function for each column. A call fails when the total gets too
 *        large. */
#pragma once
#include "sql/types/value.h"

bool sql_header_size_add(size_t *total, const struct sql_type *type, struct sql_error *e);
bool sql_row_size_add(size_t *total, const struct sql_value *value, const struct sql_type *type,
                      struct sql_error *e);
