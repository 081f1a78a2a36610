/* Where the results of statements go: a terminal, the page of `weir ui`, a topic, or a test.
 *
 * Order:  for each statement with a result: `begin`, any number of `row`, then `end`, even if the statement fails after `begin`.
 *         `progress` and `notice` may come at any time.
 * Memory: the columns are valid until `end`; all else only during the call. */
#pragma once
#include "base/mem.h"

struct sql_value {
    enum sql_type {
        SQL_NULL,
        SQL_INTEGER,
        SQL_REAL,
        SQL_TEXT,
        SQL_BLOB,
        SQL_BOOLEAN, /* an integer that stands for JSON's true or false */
        SQL_JSON,    /* text that is a valid JSON object or array */
    } type;
    union {
        int64_t integer;
        double real;
        struct slice bytes;
    };
};

struct sql_result {
    const struct sql_result_column {
        const char *name;
        bool is_time; /* milliseconds since 1970: people see it as a date */
        bool is_key;  /* it is a term of the GROUP BY of a continuous query */
    } * columns;
    int n_columns;
    bool is_continuous; /* EMIT CHANGES */
};

struct sql_row {
    const struct sql_value *values; /* one for each column */
    /* In a continuous aggregation, text that names the group: the row replaces that group's last row. Else null. */
    struct slice group;
    bool is_deleted; /* the group no longer satisfies HAVING */
};

struct sql_progress {
    int64_t records; /* read so far */
    int64_t total;   /* an estimate; -1: a continuous query has caught up */
};

struct sql_output {
    void (*begin)(struct sql_output *o, const struct sql_result *result);
    void (*row)(struct sql_output *o, const struct sql_row *row);
    void (*end)(struct sql_output *o);
    /* Comes several times a second, and after each step of a continuous query. This is the time to flush rows. */
    void (*progress)(struct sql_output *o, const struct sql_progress *progress);
    /* A sentence for the user, such as "3 values of orders aren't JSON". */
    void (*notice)(struct sql_output *o, const char *text);
};
