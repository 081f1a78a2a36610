/* INSERT INTO: writes a record for each row of a one-time query (encoder.h).
 *
 * Always: if a row is invalid, nothing is written. There is no transaction, so an error of the cluster may leave some of the records. */
#pragma once
#include "tools/sql/syntax/statement.h"
#include "tools/sql/tables/database.h"

bool sql_insert(struct sql_database *d, const struct sql_statement *statement, struct sql_output *output,
                struct sql_error *e);
