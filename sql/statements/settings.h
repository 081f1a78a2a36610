/* The settings of SET and the variables of DEFINE.
 *
 * Memory: a list and its texts lie in the heap.
 * Always: a list of settings has only names from the table in settings.c, with checked values. So it has no secrets, and may be stored. */
#pragma once
#include "base/text/properties.h"
#include "sql/common/error.h"
#include "sql/syntax/tree.h"

#define SQL_OFFSET_RESET "auto.offset.reset"

/* A value of NULL removes the name. */
bool sql_settings_put(struct heap *heap, struct properties *settings, const char *name, const char *value,
                      struct sql_error *e);
bool sql_variables_put(struct heap *heap, struct properties *variables, const char *name, const char *value,
                       struct sql_error *e);
/* Runs a SET or a DEFINE. */
bool sql_run_assignment(struct heap *heap, struct properties *settings, struct properties *variables,
                        const struct sql_statement *s, struct sql_error *e);
void sql_list_clear(struct heap *heap, struct properties *list);

/* As sql_substitute(), unless the settings turn that off. Null: it has failed. */
struct slice sql_variables_replace(struct arena *a, struct slice text, const struct properties *settings,
                                   const struct properties *variables, struct sql_error *e);

/* All settings that have an effect, with their defaults where `settings` has no value. */
struct properties sql_settings_with_defaults(struct arena *a, const struct properties *settings);
