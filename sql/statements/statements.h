/* A function for each kind of statement. Each fills the run's outcome, or else its error. */
#pragma once
#include "sql/statements/session.h"

/* ---- sources.c ---- */

bool sql_run_create(struct sql_run *r);
bool sql_run_alter(struct sql_run *r);
bool sql_run_drop(struct sql_run *r);
bool sql_run_create_type(struct sql_run *r);
bool sql_run_drop_type(struct sql_run *r);

/* Finds the source that a CREATE replaces, or NULL. If the outcome is a warning afterwards, the statement is done. */
bool sql_begin_create(struct sql_run *r, const struct sql_source **old);
/* Checks that readers of `old` can go on: only columns at the end of the value are new. */
bool sql_check_upgrade(struct sql_run *r, const struct sql_source *old, const struct sql_source *source);
/* Creates its topic and schemas, and adds its edit. A query's topic resembles that of `input`, which is NULL for a declaration. */
bool sql_add_source(struct sql_run *r, const struct sql_source *source, const struct sql_source *input);
struct sql_columns sql_columns_in(struct arena *a, const struct sql_source *source,
                                  enum sql_column_part part);

/* ---- queries.c: persistent queries ---- */

bool sql_run_create_as(struct sql_run *r);
bool sql_run_insert_query(struct sql_run *r);
bool sql_run_control(struct sql_run *r); /* PAUSE, RESUME and TERMINATE */

/* Checks and plans a CREATE … AS or an INSERT INTO … SELECT, and changes nothing. It fills the outcome's explanation. */
bool sql_explain_persistent(struct sql_run *r);
bool sql_explain_plan(struct sql_run *r, const struct sql_plan *plan, const struct sql_source *sink);
const struct sql_stored_query *sql_find_query(struct sql_run *r); /* the one that the statement names */
/* As sql_commit(), and then deletes the state of the queries that the edits remove. */
bool sql_commit_removals(struct sql_run *r, const char *message);

/* ---- insert.c: writing once ---- */

bool sql_run_insert_values(struct sql_run *r);
bool sql_copy_to_topic(struct sql_run *r); /* INSERT INTO an undeclared topic … SELECT */
bool sql_check_insertable(struct sql_run *r, const struct sql_source *target);

/* ---- inspect.c, print.c, present.c ---- */

bool sql_run_show(struct sql_run *r);
bool sql_run_describe(struct sql_run *r);
bool sql_run_describe_function(struct sql_run *r);
bool sql_run_explain(struct sql_run *r);
bool sql_run_print(struct sql_run *r);
/* Gives the outcome of a statement that has succeeded to the output, as rows and notices for a person. */
bool sql_present(struct sql_run *r);
