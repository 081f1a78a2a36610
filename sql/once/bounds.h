/* Derives from a query's conditions which values one column can have, so that a scan can skip records and
 * keys. For example, ROWOFFSET >= 100 gives a minimum of 100.
 *
 * Always: the bounds may allow more values than the conditions do, but never fewer. The conditions are still
 *         evaluated for each row. */
#pragma once
#include "sql/expression/expression.h"

struct once_bounds {
    int64_t min, max; /* the range of an integer column; both ends are included */
    bool has_list;
    VECTOR(struct sql_value) list; /* with `has_list`: the only possible values, in the column's type */
};
#define ONCE_NO_BOUNDS ((struct once_bounds){.min = INT64_MIN, .max = INT64_MAX})

/* Narrows `b`, the possible values of the column at index `slot` of the row, by what the condition says about
 * that column. The condition must already have been compiled in this scope without an error. */
void once_bounds_narrow(struct once_bounds *b, int slot, const struct sql_scope *scope,
                        const struct sql_node *condition);
