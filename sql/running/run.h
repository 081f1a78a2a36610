/* Runs push queries and persistent queries. This module reads a query's input topics, merged by time, feeds
 * the rows to the query's operators, and delivers the results to a client or a topic.
 *
 * Loop:   the thread that uses the `struct sql_cluster`.
 * Always: a persistent query commits its results, its state, its input offsets and its entries of the
 *         processing log in one transaction (store.h). */
#pragma once
#include "sql/common/report.h"
#include "sql/running/definition.h"
#include "sql/types/output.h"

struct sql_runner {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_output *output; /* a persistent query sends only notices to this output, and no rows */
    const char *service_id;    /* decides the name of the processing log's topic */
    const char *state_dir;     /* the directory for the state's files; NULL for temporary files */
    /* Emit a result for each input row, and don't combine several updates of a GROUP BY group into one
     * result. The setting 'cache.max.bytes.buffering' = '0' has the same effect. */
    bool wants_every_change;
    bool hides_old_rows; /* a push query of tables shows only the changes that come after its start */
};

/* Runs a push query until it reaches its LIMIT, is interrupted, or fails. `settings` has the values of the
 * session's SET statements. */
bool sql_push_run(const struct sql_runner *r, const struct sql_select *select, struct sql_resolver *resolver,
                  const struct properties *settings, struct sql_error *e);

/* A task runs one persistent query. The query's definition must outlive the task, and the topic for the
 * query's results must exist. */
struct sql_task;
struct sql_task *sql_task_open(const struct sql_runner *r, const struct sql_definition *d,
                               struct sql_error *e);
enum sql_step {
    SQL_STEP_BUSY,
    /* All input that has arrived is processed and committed; the caller should sleep a little. */
    SQL_STEP_IDLE,
    SQL_STEP_FAILED, /* the caller must close the task; after a retriable error, it may open the task again */
};
enum sql_step sql_task_step(struct sql_task *t, struct sql_error *e);
void sql_task_close(struct sql_task *t); /* Stops the query's task, and frees it. `t` may be NULL. */

/* Finds the definition with which a query from a file (a headless query) first ran, so that the columns of
 * its inputs needn't be inferred again. Sets *out to NULL if the query has never run. The call doesn't
 * disturb a process that is running the query. */
bool sql_task_recall(struct sql_cluster *c, struct arena *a, const char *state_topic, const char *sink_topic,
                     const struct sql_definition **out, struct sql_error *e);

/* Runs the persistent queries of a file until they are interrupted, or until one of them can't go on. Each
 * query may read the results of the queries before it. */
bool sql_tasks_run(const struct sql_runner *r, const struct sql_definition *const *definitions, int n,
                   struct sql_error *e);
