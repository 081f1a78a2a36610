/* A continuous query: it reads one topic without end, and turns each new record into rows. plan.h says which queries can do that.
 *
 * Order:  open, start, any number of steps, close. After an error the query can only be closed.
 * State:  between two steps, the positions and the rows of the table `state` are all that a query needs to continue in a new process.
 * Memory: the statement and the database must outlive the query. A database serves one query. */
#pragma once
#include "tools/sql/common/output.h"
#include "tools/sql/continuous/tail.h"
#include "tools/sql/syntax/statement.h"
#include <sqlite3.h>

/* Runs `SELECT … EMIT CHANGES` until it reaches its LIMIT, fails or is interrupted. Its state is in a temporary file. */
bool sql_continuous_run(struct sql_database *d, const struct sql_statement *statement, bool from_end,
                        struct sql_output *output, struct sql_error *e);

/* ---- step by step ---- */

/* Checks the query, and reads no more than the samples of its topics. */
struct sql_continuous;
struct sql_continuous *sql_continuous_open(struct sql_database *d, const struct sql_statement *statement,
                                           struct sql_error *e);
void sql_continuous_close(struct sql_continuous *q); /* NULL is fine */

struct sql_continuous_info {
    const char *topic;
    struct sql_result result;
    const struct sql_column *columns; /* of the result, with their types (schema.h) */
    bool has_groups;                  /* each row replaces the last row of its group */
    int n_keys;                       /* the number of terms of GROUP BY */
};
const struct sql_continuous_info *sql_continuous_info(const struct sql_continuous *q);

struct sql_change {
    struct sql_row row;
    const struct sql_record *record; /* the row's input, not decoded; NULL if the query has groups */
    const struct sql_value *keys;    /* the values of GROUP BY; they never change for a group */
    int64_t timestamp;               /* of the record, or the highest of the group; -1: none */
};

#define SQL_STATE_SCHEMA                                                                                     \
    "CREATE TABLE state(key BLOB PRIMARY KEY, closes_at INTEGER, value BLOB) WITHOUT ROWID;"                 \
    "CREATE INDEX state_by_time ON state(closes_at) WHERE closes_at IS NOT NULL;"

struct sql_continuous_options {
    /* A database with SQL_STATE_SCHEMA, in which the caller has begun a transaction before each step. No key begins with '#'. */
    sqlite3 *state;
    struct sql_positions positions; /* of an earlier run, or none; copied */
    bool from_end;                  /* skip the records that the topic has now */
    /* The change is valid during the call. False fails the step. */
    bool (*emit)(void *arg, const struct sql_change *change, struct sql_error *e);
    void *arg;
};
bool sql_continuous_start(struct sql_continuous *q, const struct sql_continuous_options *options,
                          struct sql_error *e);

enum sql_step {
    SQL_STEP_MORE, /* step again */
    SQL_STEP_WAIT, /* all that has arrived is done: call sql_cluster_wait() */
    SQL_STEP_DONE, /* the query has reached its LIMIT */
    SQL_STEP_FAILED,
};
/* Processes a limited number of the records that have arrived, and waits for none. Once a second it asks the cluster about its topics.
 * Set `keep_windows_open` while a query that writes this query's topic is catching up, because its results aren't in the order of time. */
enum sql_step sql_continuous_step(struct sql_continuous *q, bool keep_windows_open, struct sql_error *e);

const struct sql_positions *sql_continuous_positions(const struct sql_continuous *q);
struct sql_progress sql_continuous_progress(const struct sql_continuous *q);
/* Gives notice of late records and of values that aren't JSON, if there are new ones: at most every 10 s, unless `is_last`. */
void sql_continuous_report(struct sql_continuous *q, struct sql_output *output, bool is_last);
