/* The SQL engine parses KSQL statements and runs them against a Kafka cluster. An engine is one user's
 * session: it holds the settings of SET, the variables of DEFINE, and a view of the catalog of streams,
 * tables and queries.
 *
 * Loop:   one thread, which blocks.
 * Always: no statement can name a file or load an extension. The engine stays usable after any error. */
#pragma once
#include "sql/statements/request.h"

struct sql_engine;
struct sql_engine *sql_engine_new(struct heap *heap, struct sql_cluster *cluster,
                                  const struct sql_options *options);
void sql_engine_drop(struct sql_engine *engine);

/* Runs the statements of `text` in order, and stops at the first error. After an error, e->place points into
 * `text`, or is null.
 * An engine with the option `is_headless` then runs the persistent queries that the statements have created,
 * until they are interrupted or one fails. If that engine belongs to a server, it instead leaves the queries
 * in its catalog in memory, as private entries. */
bool sql_engine_run(struct sql_engine *engine, struct slice text, struct sql_output *output,
                    struct sql_error *e);
/* Returns true if an interruption was the normal end of the last sql_engine_run(). That is so if the run had
 * a push query or a persistent query, which never end by themselves, and no INSERT or one-time query was left
 * unfinished. */
bool sql_engine_stopped_normally(const struct sql_engine *engine);
struct sql_catalog *sql_engine_catalog(struct sql_engine *engine);

/* Runs all statements of `text` but the last, and returns the last statement translated into Flink SQL. The
 * engine needs the option `flink_brokers`. */
const char *sql_engine_export(struct sql_engine *engine, struct arena *a, struct slice text,
                              struct sql_output *output, struct sql_error *e);

/* sql_engine_set() changes a setting of the session, like the statement SET. sql_engine_define() sets a
 * variable, like DEFINE. A NULL `value` removes the setting or variable. */
bool sql_engine_set(struct sql_engine *engine, const char *name, const char *value, struct sql_error *e);
bool sql_engine_define(struct sql_engine *engine, const char *name, const char *value, struct sql_error *e);

/* ---- one statement at a time, for a server ---- */

/* Forgets all settings and variables, and runs the following statements with the permissions of `caller`. If
 * `caller` is NULL, only the brokers check permissions. */
void sql_engine_reset(struct sql_engine *engine, struct sql_caller *caller);
/* Parses one statement, as returned by sql_take_statement(), using the session's variables and the types of
 * CREATE TYPE. If the text has variables, the `place` fields point into a copy of the text in which the
 * variables are replaced. */
const struct sql_statement *sql_engine_parse(struct sql_engine *engine, struct arena *a, struct slice text,
                                             struct sql_error *e);
/* Runs one parsed statement. Only SELECT and PRINT give rows to `output`; other statements may call its
 * `notice` and `progress`. The columns of PRINT are ROWTIME, ROWPARTITION, ROWOFFSET, KEY and VALUE, the last
 * two as STRING. `outcome` is valid until the next call of the engine. */
bool sql_engine_execute(struct sql_engine *engine, struct arena *a, const struct sql_statement *statement,
                        struct sql_output *output, struct sql_outcome *outcome, struct sql_error *e);
/* Inserts rows that are given as JSON into the declared stream or table `target`. Unlike with INSERT …
 * VALUES, the rows before an invalid row are still written. If there are no rows, the function only checks
 * the target and the caller's permissions. */
bool sql_engine_insert_json(struct sql_engine *engine, struct arena *a, struct slice target,
                            struct sql_json_rows *rows, struct sql_error *e);
