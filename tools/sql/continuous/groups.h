/* The groups of a continuous query and their aggregates, in the table `state` (continuous.h).
 *
 * Memory: a group is in memory from sql_groups_get() until the next sql_groups_flush(). All other groups are only in the table.
 * Always: values are grouped, compared and added by SQLite's rules. */
#pragma once
#include "base/vector.h"
#include "tools/sql/common/error.h"
#include "tools/sql/common/output.h"
#include <sqlite3.h>

enum sql_collation { SQL_BINARY, SQL_NOCASE, SQL_RTRIM };

struct sql_aggregate {
    enum sql_aggregate_function { SQL_COUNT, SQL_SUM, SQL_MIN, SQL_MAX, SQL_AVG } function;
    enum sql_collation collation;
    struct slice place;
};

struct sql_grouping {
    VECTOR(enum sql_collation) keys;
    VECTOR(struct sql_aggregate) aggregates;
};

#define SQL_NEVER INT64_MAX

struct sql_group {
    struct slice name;      /* valid UTF-8; the same for all keys that GROUP BY finds equal */
    struct sql_value *keys; /* those of its first row */
    struct sql_accumulator {
        int64_t count;          /* of the arguments that weren't NULL */
        struct sql_value value; /* their sum, minimum or maximum */
    } * accumulators;

    /* The caller sets these fields. */
    int64_t closes_at; /* the end of its window, or SQL_NEVER */
    int64_t timestamp; /* the highest of its records; -1: none */
    bool is_visible;   /* it is in the query's result */
};

/* Both times are INT64_MIN at first, and only rise. */
struct sql_stream_time {
    int64_t highest;      /* the highest time that was put into a window */
    int64_t closed_until; /* the windows that end at this time or earlier are closed */
};

struct sql_groups;
struct sql_groups *sql_groups_open(struct heap *heap, sqlite3 *state, const struct sql_grouping *grouping,
                                   struct sql_error *e);
void sql_groups_close(struct sql_groups *g); /* NULL is fine */

/* The caller may change the times. The next flush stores them. */
struct sql_stream_time *sql_groups_time(struct sql_groups *g);

/* Finds a group, or creates it. */
struct sql_group *sql_groups_get(struct sql_groups *g, const struct sql_value *keys, struct sql_error *e);
/* Adds a row: one argument for each aggregate. Those of sum() and avg() must be INTEGER, REAL or NULL. */
bool sql_groups_add(struct sql_groups *g, struct sql_group *group, const struct sql_value *arguments,
                    struct sql_error *e);
struct sql_value sql_aggregate_result(const struct sql_aggregate *aggregate, const struct sql_accumulator *a);

bool sql_groups_should_flush(const struct sql_groups *g); /* true if the groups in memory take several MiB */
/* Calls `visit` for each group in memory, in the order of their first sql_groups_get(), and then stores that group. */
bool sql_groups_flush(struct sql_groups *g,
                      bool (*visit)(void *arg, struct sql_group *group, struct sql_error *e), void *arg,
                      struct sql_error *e);
/* After a flush: deletes a limited number of the groups of closed windows. */
bool sql_groups_delete_closed(struct sql_groups *g, bool *has_more, struct sql_error *e);
