/* Runs statements on a cluster. An engine is one session: it has the settings of SET, the variables, and a view of the catalog.
 *
 * Loop:   one thread, which blocks.
 * Always: no statement can name a file or load an extension. The engine stays usable after any error. */
#pragma once
#include "tools/sql/catalog/catalog.h"
#include "tools/sql/once/query.h"

struct sql_options {
    const char *service_id; /* NULL: the default */
    bool read_only;         /* refuse statements that change the cluster */
    bool is_headless;       /* its declarations are its own, and it runs its persistent queries itself */
    const char *state_dir;  /* for the SQLite files of those queries; NULL: temporary files */
    struct sql_table_cache *table_cache; /* NULL: none */
};

struct sql_engine;
struct sql_engine *sql_engine_new(struct heap *heap, struct sql_cluster *cluster,
                                  const struct sql_options *options);
void sql_engine_drop(struct sql_engine *engine);

/* Runs the statements of `text` in order, and stops at the first error. A headless engine then runs its persistent queries, until they are
 * interrupted or one fails. e->place points into `text`, or is null. */
bool sql_engine_run(struct sql_engine *engine, struct slice text, struct sql_output *output,
                    struct sql_error *e);
/* True if the last run was interrupted while it had a push query or a persistent one, and no INSERT or one-time result was left undone. */
bool sql_engine_stopped_normally(const struct sql_engine *engine);
struct sql_catalog *sql_engine_catalog(struct sql_engine *engine);
