/* The interface through which SQL statements deliver their results: to a terminal, the page of `weir ui`, an
 * HTTP response, or a test.
 *
 * Order:  for each statement with a result: `begin`, any number of `row`, then `end`, even if the statement
 *         fails after `begin`. `progress` and `notice` may be called at any time.
 * Memory: the columns are valid until `end`. All other arguments are valid only during the call. */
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
    bool is_continuous; /* the result is that of a push query */
    /* The result is that of a push query on a table, so a row replaces the earlier row of its key. */
    bool is_table;
};

struct sql_row {
    const struct sql_value *values; /* one for each column */
    /* If the result has `is_table`: bytes that identify the table's row, so that this row replaces an earlier
     * row with the same bytes. Otherwise null, and also null in rows that come from a remote SQL server. */
    struct slice group;
    bool is_deleted; /* the row is a tombstone: only the key's columns have values */
};

struct sql_progress {
    /* The records read so far; -1 if a remote server runs the query, which doesn't report them. */
    int64_t records;
    int64_t total; /* an estimate of all records to read; -1 if a push query has caught up */
};

struct sql_output {
    void (*begin)(struct sql_output *o, const struct sql_result *result);
    void (*row)(struct sql_output *o, const struct sql_row *row);
    void (*end)(struct sql_output *o);
    /* Is called several times a second, and after each step of a push query. An output that buffers rows
     * should flush them here. */
    void (*progress)(struct sql_output *o, const struct sql_progress *progress);
    /* Gets a sentence for the user, such as "3 records of orders didn't fit". */
    void (*notice)(struct sql_output *o, const char *text);
    /* Gets a sentence for the user, like `notice`, but one that doesn't mean that anything is missing from
     * the query's result. So the output may drop the sentence where it would look like an error. If this
     * callback is NULL, `notice` gets the sentence. */
    void (*hint)(struct sql_output *o, const char *text);
};

static inline void sql_output_hint(struct sql_output *o, const char *text)
{
    (o->hint ?: o->notice)(o, text);
}
