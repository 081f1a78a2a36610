/* Runs statements on a cluster. An engine is one session: it has the settings of SET, the variables, and a view of the catalog.
 *
 * Loop:   one thread, which blocks.
 * Always: no statement can name a file or load an extension. The engine stays usable after any error. */
#pragma once
#include "sql/statements/request.h"

struct sql_engine;
struct sql_engine *sql_engine_new(struct heap *heap, struct sql_cluster *cluster,
                                  const struct sql_options *options);
void sql_engine_drop(struct sql_engine *engine);

/* Runs the statements of `text` in order, and stops at the first error. A headless engine then runs its persistent queries, until they are
 * interrupted or one fails; a server's leaves them in the catalog's image, as private ones. e->place points into `text`, or is null. */
bool sql_engine_run(struct sql_engine *engine, struct slice text, struct sql_output *output,
                    struct sql_error *e);
/* True if the last run was interrupted while it had a push query or a persistent one, and no INSERT or one-time result was left undone. */
bool sql_engine_stopped_normally(const struct sql_engine *engine);
struct sql_catalog *sql_engine_catalog(struct sql_engine *engine);

/* With `flink_brokers`: runs all statements but the last, and returns that one as Flink SQL. */
const char *sql_engine_export(struct sql_engine *engine, struct arena *a, struct slice text,
                              struct sql_output *output, struct sql_error *e);

/* As SET and DEFINE. A value of NULL removes the name. */
bool sql_engine_set(struct sql_engine *engine, const char *name, const char *value, struct sql_error *e);
bool sql_engine_define(struct sql_engine *engine, const char *name, const char *value, struct sql_error *e);

/* ---- one statement at a time, for a server ---- */

/* Forgets all settings and variables. The next statements are the caller's. NULL: only the cluster checks rights. */
void sql_engine_reset(struct sql_engine *engine, struct sql_caller *caller);
/* Parses a result of sql_take_statement() with the variables and the types of CREATE TYPE. If it has variables, places point into a copy. */
const struct sql_statement *sql_engine_parse(struct sql_engine *engine, struct arena *a, struct slice text,
                                             struct sql_error *e);
/* Only SELECT and PRINT give rows to the output; PRINT's are ROWTIME, ROWPARTITION, ROWOFFSET, KEY and VALUE, the last two as STRING.
 * Others may call its `notice` and `progress`. The outcome is valid until the next call of the engine. */
bool sql_engine_execute(struct sql_engine *engine, struct arena *a, const struct sql_statement *statement,
                        struct sql_output *output, struct sql_outcome *outcome, struct sql_error *e);
/* As INSERT … VALUES into a declared stream or table, but the rows before a wrong one are written. Without rows, it only checks the target
 * and the caller's rights. */
bool sql_engine_insert_json(struct sql_engine *engine, struct arena *a, struct slice target,
                            struct sql_json_rows *rows, struct sql_error *e);
