/* One function for each kind of SQL statement. Each function fills r->outcome if the statement succeeds, and
 * otherwise r->e. */
#pragma once
#include "sql/statements/session.h"

/* ---- sources.c ---- */

bool sql_run_create(struct sql_run *r);
bool sql_run_alter(struct sql_run *r);
bool sql_run_drop(struct sql_run *r);
bool sql_run_create_type(struct sql_run *r);
bool sql_run_drop_type(struct sql_run *r);

/* Begins a CREATE: sets *old to the stream or table that the statement replaces, or to NULL. If
 * r->outcome->is_warning is set afterwards, IF NOT EXISTS has applied, and the statement is done. */
bool sql_begin_create(struct sql_run *r, const struct sql_source **old);
/* Checks that `source` can replace `old` without breaking the readers of `old`. The only change allowed is
 * new columns at the end of the value. */
bool sql_check_upgrade(struct sql_run *r, const struct sql_source *old, const struct sql_source *source);
/* Creates the topic and the schemas of a new stream or table, and adds its declaration to r->edits, for the
 * next sql_commit(). For a query's result, the new topic is modelled on the topic of `input`. For a plain
 * declaration, `input` is NULL. */
bool sql_add_source(struct sql_run *r, const struct sql_source *source, const struct sql_source *input);
struct sql_columns sql_columns_in(struct arena *a, const struct sql_source *source,
                                  enum sql_column_part part);

/* ---- queries.c: persistent queries ---- */

bool sql_run_create_as(struct sql_run *r);
bool sql_run_insert_query(struct sql_run *r);
bool sql_run_control(struct sql_run *r); /* Runs PAUSE, RESUME or TERMINATE. */

/* Checks and plans a CREATE … AS or an INSERT INTO … SELECT, and changes nothing. Fills
 * r->outcome->explanation. */
bool sql_explain_persistent(struct sql_run *r);
bool sql_explain_plan(struct sql_run *r, const struct sql_plan *plan, const struct sql_source *sink);
/* Returns the persistent query that the statement names. */
const struct sql_stored_query *sql_find_query(struct sql_run *r);
/* Writes r->edits to the catalog, as sql_commit() does, and then deletes the state topics of the persistent
 * queries that these edits remove. */
bool sql_commit_removals(struct sql_run *r, const char *message);

/* ---- insert.c: inserts that run once ---- */

bool sql_run_insert_values(struct sql_run *r);
/* Runs an INSERT INTO … SELECT whose target is a topic without a declaration. */
bool sql_copy_to_topic(struct sql_run *r);
bool sql_check_insertable(struct sql_run *r, const struct sql_source *target);

/* ---- assert.c, inspect.c, print.c, present.c ---- */

bool sql_run_assert(struct sql_run *r);
bool sql_run_show(struct sql_run *r);
bool sql_run_describe(struct sql_run *r);
bool sql_run_describe_function(struct sql_run *r);
bool sql_run_explain(struct sql_run *r);
bool sql_run_print(struct sql_run *r);
/* Shows the outcome of a successful statement to a person, as rows and notices on r->output. */
bool sql_present(struct sql_run *r);
