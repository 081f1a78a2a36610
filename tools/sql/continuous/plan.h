/* Turns a continuous query into statements that SQLite runs on its new records, or refuses it. It reads only samples.
 *
 * A continuous query is one SELECT. Its FROM clause has a stream, and then inner or left joins with tables, hop(), json_each() and
 * json_tree(). Without aggregates and GROUP BY, it runs as it is written. An aggregation has two statements, and groups.h between them:
 *
 *   query    SELECT status, round(avg(total)) FROM orders WHERE total > 0 GROUP BY status HAVING count(*) > 9
 *   input    SELECT status, total, 1 FROM orders WHERE total > 0                 for the new records
 *   output   SELECT key0, round(aggregate0), aggregate1 > 9 FROM group           for each group that has changed
 *
 * Always: the stream is the outermost loop of `input`, so each row comes while its record is the current one. Rows of a joined
 *         table are looked up in an index. */
#pragma once
#include "tools/sql/continuous/groups.h"
#include "tools/sql/tables/table.h"

struct sql_plan {
    struct sql_table *stream; /* all other tables of the database are joined to it */
    struct sql_result result;
    const struct sql_column *columns; /* of the result, as in result.h */

    /* Its columns are the query's. In an aggregation: the keys, an argument for each aggregate and, if there is a window, the end of
     * the row's window and the row's time. */
    sqlite3_stmt *input;

    /* These fields are zero unless the query is an aggregation. */
    sqlite3_stmt *output; /* the query's columns, and then 1 if the group satisfies HAVING */
    struct sql_grouping grouping;
    struct sql_value *group; /* what `output` reads: the keys, and then the aggregates */
    bool has_window;         /* a term of GROUP BY is a time window of fixed size, so groups can close */
    int window_key;          /* the index of that term */
};

/* The stream takes its records from `next`, which must have none during this call. The plan is in d->arena. Drop it even if this fails. */
bool sql_plan_make(struct sql_plan *plan, struct sql_database *d, const struct sql_statement *statement,
                   const struct sql_record *(*next)(void *arg), void *arg, struct sql_error *e);
void sql_plan_drop(struct sql_plan *plan);
