/* What a condition says about one column, so that a scan can skip records and keys.
 *
 * Always: bounds may allow more than their conditions, but never less. The conditions are still evaluated for each row. */
#pragma once
#include "sql/expression/expression.h"

struct once_bounds {
    int64_t min, max; /* of an integer; both are included */
    bool has_list;
    VECTOR(struct sql_value) list; /* the only possible values, in the column's type */
};
#define ONCE_NO_BOUNDS ((struct once_bounds){.min = INT64_MIN, .max = INT64_MAX})

/* The condition must have compiled in this scope. */
void once_bounds_narrow(struct once_bounds *b, int slot, const struct sql_scope *scope,
                        const struct sql_node *condition);
