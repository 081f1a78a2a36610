/* Turns a continuous query into statements that SQLite runs on its new records, or refuses it. It reads no records itself.
 *
 * A continuous query is one SELECT. Its FROM clause has a stream, and then inner or left joins with tables, hop(), json_each() and
 * json_tree(). Without aggregates and GROUP BY, it runs as it is written. An aggregation has two statements, and groups.h between them:
 *
 *   query    SELECT status, round(avg(total)) FROM orders WHERE total > 0 GROUP BY status HAVING count(*) > 9
 *   input    SELECT status, total, 1 FROM orders WHERE total > 0                 for the new records
 *   output   SELECT key0, round(aggregate0), aggregate1 > 9 FROM group           for each group that has changed
 *
 * Always: the stream is the outermost loop of `input`, so each row comes while its record is the current one. */
#pragma once
#include "tools/sql/groups.h"
#include "tools/sql/rewrite.h"
#include "tools/sql/row_source.h"
#include "tools/sql/statement.h"

struct sql_plan {
    /* Its columns are the query's. In an aggregation: the keys, an argument for each aggregate and, if there is a window, the end of
     * the row's window and the row's time. */
    sqlite3_stmt *input;

    /* These fields are zero unless the query is an aggregation. */
    sqlite3_stmt *output; /* the query's columns, and then 1 if the group satisfies HAVING */
    struct sql_grouping grouping;
    bool *is_key;    /* for each column of the query: it is a term of GROUP BY */
    bool has_window; /* a term of GROUP BY is a time window of fixed size, so groups can close */
};

/* Refuses the clauses and joins that no continuous query may have. */
bool sql_plan_check(const struct sql_statement *statement, struct sql_error *e);

/* SQLite must have accepted the query, with the replacements that `r` has for its tables. The plan is in the arena of `r`.
 * For an aggregation, this function adds the table `group`. Its callbacks must give one row: the keys, and then the aggregates.
 * The caller finalizes the statements, also after an error. */
bool sql_plan_make(sqlite3 *db, struct sql_rewrite *r, const struct sql_statement *statement,
                   struct sql_row_source *group, struct sql_plan *plan, struct sql_error *e);
