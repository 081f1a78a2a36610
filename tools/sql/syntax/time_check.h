/* Refuses the mistakes with times for which SQLite would silently return no rows, or all of them:
 *
 *   timestamp > '2026-12-28'      to SQLite, every number is less than every text
 *   date(timestamp)               SQLite's date functions don't take milliseconds, and return NULL
 *   millis('2026-13-28')          while the query runs, an invalid time gives NULL, because it may come from a record
 *
 * The check sees only tokens, so it doesn't know what a JSON field contains. */
#pragma once
#include "tools/sql/common/error.h"

/* The caller has limited the depth of the parentheses. */
bool sql_check_times(struct arena *a, struct slice query, struct sql_error *e);
