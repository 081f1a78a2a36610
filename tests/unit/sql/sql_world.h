/* Test fixture: runs SQL on a cluster in memory, and returns the results as text. */
#pragma once
#include "sql/engine.h"
#include "tests/unit/sql/memory_cluster.h"

struct sql_world {
    struct sql_output output;
    struct sql_cluster *cluster;
    struct sql_engine *engine;
    /* These are about the last sql_world_run(). Each text ends in a NUL. */
    struct bytes columns; /* "id|timestamp@": a time has an @ */
    struct bytes types;   /* "INTEGER|BIGINT" */
    struct bytes rows, notices;
    struct sql_error error;
    const struct sql_result_column *result;
    int n_columns;
};

struct sql_world *sql_world_new(struct heap *heap, uint64_t seed);
void sql_world_restart(struct sql_world *w,
                       const struct sql_options *options); /* a new engine on the same cluster */
void sql_world_drop(struct sql_world *w);
/* Returns the rows, as in "1|paid; 2|NULL", or "error: " and the message. An interruption is no error. A deleted row begins with
 * "deleted ", and a value is as CAST(… AS STRING) gives it. Before the run, it clears the cluster's `interrupted` and `records_read`. */
const char *sql_world_run(struct sql_world *w, const char *sql);
