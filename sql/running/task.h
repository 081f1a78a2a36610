/* What run.h's persistent queries offer to the loops that start them again after errors: that of a file, and that of a server. */
#pragma once
#include "sql/running/reporter.h"
#include "sql/running/run.h"
#include "sql/running/store.h"

enum {
    SQL_TASK_PACE_MS = 100
}; /* how long to sleep after SQL_STEP_IDLE, which is also the least time between two commits */

struct sql_task_options {
    struct sql_owner owner;
    struct sql_reporter *reporter; /* NULL: none */
    const char *server;            /* the member to which a group has assigned it; NULL: none */
    bool is_in_catalog;            /* then its state's topic exists */
    /* Unless it has state: otherwise a query whose state was deleted would write its results twice. */
    bool needs_empty_sink;
};

/* Returns a stopped task. sql_task_close() frees it. */
struct sql_task *sql_task_new(const struct sql_runner *r, const struct sql_definition *d,
                              const struct sql_task_options *options);
bool sql_task_start(struct sql_task *t, struct sql_error *e); /* stop it after an error, too */
void sql_task_stop(struct sql_task *t);                       /* discards what isn't committed */
/* Takes the place of a step while the task must wait. `awaited` completes "it waits for". It commits, and reads nothing. A long wait is reported as a
 * pause. */
enum sql_step sql_task_hold(struct sql_task *t, const char *awaited, struct sql_error *e);
/* Call it after SQL_STEP_IDLE. When it returns, readers can see all results. */
bool sql_task_publish(struct sql_task *t, struct sql_error *e);
/* Reports the state if that is news, or due. A step does so itself. `error` may be NULL. */
void sql_task_report(struct sql_task *t, enum sql_query_state state, const char *error);
/* It has failed because another process runs the query. */
bool sql_task_has_successor(const struct sql_task *t);

/* The back-off after an attempt that took `ran_ms`. `last_ms` is the one before it, or 0. */
int sql_task_next_delay(int last_ms, int64_t ran_ms);
