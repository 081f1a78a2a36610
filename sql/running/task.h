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
    bool is_in_catalog; /* the query is stored in the catalog, so its state topic exists already */
    /* A query without stored state may start only if its output topic is empty. Otherwise a query whose state
     * was deleted would write its results twice. */
    bool needs_empty_sink;
};

/* Returns a stopped task. sql_task_close() frees it. */
struct sql_task *sql_task_new(const struct sql_runner *r, const struct sql_definition *d,
                              const struct sql_task_options *options);
/* After a failure, too, the caller must call sql_task_stop(). */
bool sql_task_start(struct sql_task *t, struct sql_error *e);
void sql_task_stop(struct sql_task *t); /* discards what isn't committed */
/* Call it instead of sql_task_step() while the task must wait. The function commits, and reads no input. A
 * long wait is reported as a pause, with the message "it waits for <awaited>". */
enum sql_step sql_task_hold(struct sql_task *t, const char *awaited, struct sql_error *e);
/* Call it after SQL_STEP_IDLE. When the call returns, consumers can see all results of the query. */
bool sql_task_publish(struct sql_task *t, struct sql_error *e);
/* Sends a status report if the state has changed, or a report is due. sql_task_step() does so by itself.
 * `error` may be NULL. */
void sql_task_report(struct sql_task *t, enum sql_query_state state, const char *error);
/* Returns true if the task has failed because another process now runs the query. */
bool sql_task_has_successor(const struct sql_task *t);

/* Returns the back-off in milliseconds before the next start, after an attempt that ran for `ran_ms`.
 * `last_ms` is the previous back-off, or 0. */
int sql_task_next_delay(int last_ms, int64_t ran_ms);
