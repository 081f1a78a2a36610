/* The functions that weir sql adds to SQLite's.
 *
 *   now(), ago(interval)        the time at which the query began, and a time before it
 *   millis(time), iso(time)     a time as a number, and as text in UTC
 *   tumble(time, size)          the start of the window that contains the time
 *   hop(time, size, advance)    a table of all windows that contain the time: window_start, window_end
 *   text REGEXP pattern         true if the text contains a match; Java's syntax
 *
 * A time is a number of milliseconds since 1970, or a date of ISO 8601. Windows start at multiples of their advance, and exclude their
 * end. A time that is NULL gives NULL, or no window. So does an invalid time, because one bad record must not end a
 * query. An invalid interval or pattern is an error. */
#pragma once
#include "base/mem.h"
#include <sqlite3.h>

/* now() returns *now_ms, which the caller sets before each query. It must outlive the database. */
void sql_functions_register(sqlite3 *db, struct heap *heap, const int64_t *now_ms);

/* Parses an interval without quotes: "90 seconds", "1 hour 30 minutes", "5m" or "PT5M". It is between 0 and 10,000 years. */
bool sql_interval_parse(struct slice text, int64_t *ms);
#define SQL_INTERVAL_ADVICE                                                                                  \
    "such as '5 minutes', in whole milliseconds, seconds, minutes, hours, days or weeks"
/* Parses a date such as 2026-12-28, "2026-12-28 10:00" or 2026-12-28T10:00:00.123456+01:00. */
bool sql_date_parse(struct slice text, int64_t *ms);
