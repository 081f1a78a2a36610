/* Feeds a flow from topics, merged by time, and takes its changes to a client or a topic.
 *
 * Loop:   the thread of the cluster's handle.
 * Always: a persistent query commits its results, state, positions and lines of the processing log in one transaction (store.h). */
#pragma once
#include "sql/common/report.h"
#include "sql/running/definition.h"
#include "sql/types/output.h"

struct sql_runner {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_output *output; /* a persistent query gives it only notices */
    const char *service_id;    /* names the processing log */
    const char *state_dir;     /* NULL: temporary files */
    bool wants_every_change;   /* as in flow.h; so does the setting 'cache.max.bytes.buffering' = '0' */
    bool hides_old_rows;       /* a push query of tables shows only the changes that come after its start */
};

/* Runs a push query until its LIMIT, an interruption or an error. `settings` are those of SET. */
bool sql_push_run(const struct sql_runner *r, const struct sql_select *select, struct sql_resolver *resolver,
                  const struct properties *settings, struct sql_error *e);

/* A persistent query. The definition must outlive it, and its sink's topic must exist. */
struct sql_task;
struct sql_task *sql_task_open(const struct sql_runner *r, const struct sql_definition *d,
                               struct sql_error *e);
enum sql_step {
    SQL_STEP_BUSY,
    SQL_STEP_IDLE,   /* all that has arrived is committed: sleep a little */
    SQL_STEP_FAILED, /* close it; after a retriable error it may be opened again */
};
enum sql_step sql_task_step(struct sql_task *t, struct sql_error *e);
void sql_task_close(struct sql_task *t); /* NULL is fine */

/* Finds the definition with which a headless query first ran, so that its inputs needn't be inferred again. *out NULL: it has never run.
 * It doesn't disturb a process that runs the query. */
bool sql_task_recall(struct sql_cluster *c, struct arena *a, const char *state_topic, const char *sink_topic,
                     const struct sql_definition **out, struct sql_error *e);

/* Runs the queries of a file until an interruption, or until one of them can't go on. Each may read the results of those before it. */
bool sql_tasks_run(const struct sql_runner *r, const struct sql_definition *const *definitions, int n,
                   struct sql_error *e);
