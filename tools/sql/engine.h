/* Runs SQL on the topics of a cluster. An engine remembers the streams and tables that its statements have declared.
 *
 * Loop:   one thread, which blocks.
 * Always: no statement can name a file or load an extension. */
#pragma once
#include "tools/sql/common/cluster.h"
#include "tools/sql/common/output.h"

struct sql_options {
    bool read_only;        /* refuse statements that change the cluster */
    bool is_raw;           /* keys and values aren't decoded */
    const char *state_dir; /* for the SQLite files of queries that write; NULL: temporary files */
};

struct sql_engine;
struct sql_engine *sql_engine_new(struct heap *heap, struct sql_cluster *cluster,
                                  const struct sql_options *options);
void sql_engine_drop(struct sql_engine *engine);

/* Runs the statements of `text` in order, and stops at the first error. The queries that write then run together, until they are
 * interrupted or one fails. e->place points into `text`. The engine stays usable after any error. */
bool sql_engine_run(struct sql_engine *engine, struct slice text, struct sql_output *output,
                    struct sql_error *e);
/* True if the last run was interrupted while it had a continuous or persistent query, and no INSERT or one-time result was left undone. */
bool sql_engine_stopped_normally(const struct sql_engine *engine);
