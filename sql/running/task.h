/* More functions for a task, which runs one persistent query (run.h). They are for the two loops that restart
 * a query after errors: the loop that runs the queries of a file, and that of a SQL server. */
#pragma once
#include "sql/running/reporter.h"
#include "sql/running/run.h"
#include "sql/running/store.h"

/* How long to sleep after SQL_STEP_IDLE. This is also the shortest time between two commits. */
enum { SQL_TASK_PACE_MS = 100 };

struct sql_task_options {
    struct sql_owner owner;
    struct sql_reporter *reporter; /* NULL if the task sends no status reports */
    /* The SQL server to which the servers' group has assigned the query; NULL if there is none. */
    const char *server;
    /* True if the query is stored in the catalog, so its state topic exists already. False if the query
     * comes from a file; the task then creates the state topic if necessary. */
    bool is_in_catalog;
    /* A query without stored state may start only if its output topic is empty. Otherwise a query whose state
     * was deleted would write its results twice. */
    bool needs_empty_sink;
};

/* Creates a task, which runs one persistent query, without starting it. sql_task_close() frees the task. */
struct sql_task *sql_task_new(const struct sql_runner *r, const struct sql_definition *d,
                              const struct sql_task_options *options);
/* Starts the persistent query: restores its state, and opens its inputs and its output. The caller must call
 * sql_task_stop() later, even if this function fails. */
bool sql_task_start(struct sql_task *t, struct sql_error *e);
void sql_task_stop(struct sql_task *t); /* Stops the query, and discards what isn't committed. */
/* Commits what the query has processed, and reads no further input. Call it instead of sql_task_step() while
 * the query must wait, for example for the query that writes its input. After a long wait, the query's status
 * says that it is paused, with the message "it waits for <awaited>". */
enum sql_step sql_task_hold(struct sql_task *t, const char *awaited, struct sql_error *e);
/* Commits the query's Kafka transaction, so that consumers can see all results of the query. Call it only
 * after sql_task_step() has returned SQL_STEP_IDLE. */
bool sql_task_publish(struct sql_task *t, struct sql_error *e);
/* Writes the query's status report to the status topic, if the state or the error has changed, or a periodic
 * report is due. sql_task_step() does so by itself. `error` may be NULL. */
void sql_task_report(struct sql_task *t, enum sql_query_state state, const char *error);
/* Returns true if the task has failed because another process now runs the query. */
bool sql_task_has_successor(const struct sql_task *t);

/* Returns the back-off in milliseconds before the next start, after an attempt that ran for `ran_ms`.
 * `last_ms` is the previous back-off, or 0. */
int sql_task_next_delay(int last_ms, int64_t ran_ms);
