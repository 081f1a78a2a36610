/* Computes one aggregate of a one-time query, over the rows of one GROUP BY group or of one OVER frame.
 *
 * Memory: an ordinary aggregate has only the state that functions/function.h describes. A percentile keeps
 *         all its values: in memory up to 1 MiB, and otherwise all in a table, which SQLite sorts in files.
 * Errors: any error fails the query. */
#pragma once
#include "sql/once/step.h"

struct once_aggregate {
    struct once_query *query;
    struct once_call call;
    /* One row's values for the aggregate's arguments. The caller fills this array before it adds or retracts
     * that row. */
    struct sql_value *arguments;
    struct bytes state;

    /* The following fields are for a percentile. Its values are encoded by sql_value_pack(), so they sort
     * bytewise. */
    int64_t count;
    struct arena arena; /* holds the bytes of `values` */
    VECTOR(struct slice) values;
    bool is_in_table;
    sqlite3_stmt *insert, *clear, *sorted;
    /* `state` holds the percentile's encoded result; this saves work, because frames often stay the same from
     * row to row. */
    bool has_result;
};

void once_aggregate_init(struct once_aggregate *a, struct once_query *q, const struct once_call *call);
/* Frees the aggregate's memory. The aggregate may be cleared and used again afterwards. */
void once_aggregate_drop(struct once_aggregate *a);
void once_aggregate_clear(struct once_aggregate *a);
/* Adds one row to the aggregate. The caller first puts the row's argument values into a->arguments.
 * `sequence` must rise from row to row. */
void once_aggregate_add(struct once_aggregate *a, int64_t sequence);
/* Takes a row that was added earlier out of the aggregate's value again; for SUM, that subtracts the row's
 * value. The caller first puts that row's argument values into a->arguments. Allowed only if
 * a->call.bound->can_retract is true. */
void once_aggregate_retract(struct once_aggregate *a);
/* Returns the aggregate's value for the rows that it has now. The value is allocated in the scratch arena of
 * the query's context. */
struct sql_value once_aggregate_result(struct once_aggregate *a);

static inline size_t once_aggregate_size(const struct once_aggregate *a)
{
    return a->state.capacity + a->arena.used;
}
