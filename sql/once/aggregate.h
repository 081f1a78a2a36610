/* One aggregate over the rows of one group, or of one frame.
 *
 * Memory: an ordinary aggregate has the state of functions/function.h. A percentile keeps its values: up to 1 MiB of them in memory, and
 *         all of a larger group in a table, which SQLite sorts in files.
 * Errors: they fail the query. */
#pragma once
#include "sql/once/step.h"

struct once_aggregate {
    struct once_query *query;
    struct once_call call;
    struct sql_value *arguments; /* the caller sets them before it adds or retracts a row */
    struct bytes state;

    /* Of a percentile. Its values are packed, so they sort as bytes. */
    int64_t count;
    struct arena arena; /* has `values` */
    VECTOR(struct slice) values;
    bool is_in_table;
    sqlite3_stmt *insert, *clear, *sorted;
    bool has_result; /* `state` has it, packed; frames often stay the same from row to row */
};

void once_aggregate_init(struct once_aggregate *a, struct once_query *q, const struct once_call *call);
void once_aggregate_drop(struct once_aggregate *a); /* it may be cleared and used again */
void once_aggregate_clear(struct once_aggregate *a);
void once_aggregate_add(struct once_aggregate *a, int64_t sequence);
void once_aggregate_retract(struct once_aggregate *a);            /* only with `can_retract` */
struct sql_value once_aggregate_result(struct once_aggregate *a); /* it lies in the context's scratch arena */

static inline size_t once_aggregate_size(const struct once_aggregate *a)
{
    return a->state.capacity + a->arena.used;
}
