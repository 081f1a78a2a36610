/* A session's two lists of names and values: the settings of SET, and the variables of DEFINE.
 *
 * Memory: a list and its strings are allocated on the given heap.
 * Always: a list of settings has only names from the table in settings.c, with validated values. So the list
 *         has no secrets, and may be stored. */
#pragma once
#include "base/text/properties.h"
#include "sql/common/error.h"
#include "sql/syntax/tree.h"

#define SQL_OFFSET_RESET "auto.offset.reset"

/* What weir does with one of ksqlDB's properties. */
enum sql_property_use {
    /* The property matters for results or for security. sql_settings_put() stores it if it has an effect in
     * weir, and refuses it if weir can't do what it asks for. */
    SQL_PROPERTY_CHECKED,
    SQL_PROPERTY_IGNORED, /* The property only tunes ksqlDB, so it may have any value. */
    /* The property says where a server connects, and as whom. In weir, flags say that. SET refuses it. */
    SQL_PROPERTY_OF_SERVER,
    SQL_PROPERTY_UNKNOWN, /* SET refuses the property, as in ksqlDB, because its name may be misspelled. */
};
enum sql_property_use sql_property_use(const char *name);

/* sql_settings_put() stores a setting of SET in the list `settings`, and sql_variables_put() stores a
 * variable of DEFINE in `variables`. A NULL `value` removes the name from the list. */
bool sql_settings_put(struct heap *heap, struct properties *settings, const char *name, const char *value,
                      struct sql_error *e);
bool sql_variables_put(struct heap *heap, struct properties *variables, const char *name, const char *value,
                       struct sql_error *e);
/* Runs a SET or a DEFINE. */
bool sql_run_assignment(struct heap *heap, struct properties *settings, struct properties *variables,
                        const struct sql_statement *s, struct sql_error *e);
void sql_list_clear(struct heap *heap, struct properties *list);

/* Replaces the variables in `text`, as sql_substitute() does, unless the settings turn substitution off.
 * Returns a null slice on failure. */
struct slice sql_variables_replace(struct arena *a, struct slice text, const struct properties *settings,
                                   const struct properties *variables, struct sql_error *e);

/* Returns all settings that have an effect, with their defaults where `settings` has no value. */
struct properties sql_settings_with_defaults(struct arena *a, const struct properties *settings);
