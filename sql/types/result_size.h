/* Limits the size of a result. Columns may share a type or a value, so a result that is small in memory can be huge when it is written.
 *
 * Order: `total` begins at 0. Add each column, until a call fails. */
#pragma once
#include "sql/types/value.h"

bool sql_header_size_add(size_t *total, const struct sql_type *type, struct sql_error *e);
bool sql_row_size_add(size_t *total, const struct sql_value *value, const struct sql_type *type,
                      struct sql_error *e);
