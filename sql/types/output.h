/* Where the results of statements go: a terminal, the page of `weir ui`, an HTTP response, or a test.
 *
 * Order:  for each statement with a result: `begin`, any number of `row`, then `end`, even if the statement fails after `begin`.
 *         `progress` and `notice` may come at any time.
 * Memory: the columns are valid until `end`; all else only during the call. */
#pragma once
#include "sql/types/value.h"

struct sql_result {
    const struct sql_result_column {
        const char *name;
        const struct sql_type *type;
        bool is_time; /* a BIGINT such as ROWTIME or WINDOWSTART, which people want to see as a date */
        bool is_key;
    } * columns;
    int n_columns;
    bool is_continuous; /* a push query */
    bool is_table;      /* a push query whose rows replace each other */
};

struct sql_row {
    const struct sql_value *values; /* one for each column */
    /* With `is_table`: bytes that name the row that this one replaces. Else null, and also in rows from a server. */
    struct slice group;
    bool is_deleted; /* a tombstone: only the columns of the key have values */
};

struct sql_progress {
    int64_t records; /* read so far; -1: a server doesn't tell */
    int64_t total;   /* an estimate; -1: a push query has caught up */
};

struct sql_output {
    void (*begin)(struct sql_output *o, const struct sql_result *result);
    void (*row)(struct sql_output *o, const struct sql_row *row);
    void (*end)(struct sql_output *o);
    /* Comes several times a second, and after each step of a push query. This is the time to flush rows. */
    void (*progress)(struct sql_output *o, const struct sql_progress *progress);
    /* A sentence for the user, such as "3 records of orders didn't fit". */
    void (*notice)(struct sql_output *o, const char *text);
    /* The same, but the result is complete, so the sentence may be dropped where it would look like an error. NULL: it is a notice. */
    void (*hint)(struct sql_output *o, const char *text);
};

static inline void sql_output_hint(struct sql_output *o, const char *text)
{
    (o->hint ?: o->notice)(o, text);
}
