/* All that decides what a persistent query computes: its text, the time of now(), the columns of its sources, and whether it
 * decodes records. The first run stores this as JSON, and every later run uses it.
 *
 * Memory: from d->arena. */
#pragma once
#include "tools/sql/tables/catalog.h"

/* Describes a query that has been opened on `d`. */
const char *sql_definition_format(struct sql_database *d, const struct sql_statement *statement);
/* Before the query is opened, gives the database the time and the sources of a definition. */
bool sql_definition_apply(struct sql_database *d, const char *definition, struct sql_error *e);
/* Sets *matches if the statement, and the declarations that a new database finds for it, are still those of the definition. Blanks
 * and comments may differ. */
bool sql_definition_compare(struct sql_database *d, const struct sql_statement *statement,
                            const char *definition, bool *matches, struct sql_error *e);
