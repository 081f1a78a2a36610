/* Converts dates, times and timestamps in UTC to and from ISO 8601 text.
 *
 * Always: the Gregorian calendar applies to all years. Any 64-bit number of milliseconds, and any 32-bit
 *         number of days, can be printed. */
#pragma once
#include "base/text/calendar.h"

#define SQL_DAY_MS INT64_C(86400000)

/* Converts a time in finer units, such as microseconds, to milliseconds, rounding down. If `units_per_ms` is
 * 0, the time is in milliseconds already. */
static inline int64_t sql_time_in_ms(int64_t time, int32_t units_per_ms)
{
    return units_per_ms > 1 ? time / units_per_ms - (time % units_per_ms < 0) : time;
}

/* Returns the timestamp's DATE as days since 1970, also for earlier times. */
int64_t sql_timestamp_days(int64_t ms);
int64_t sql_timestamp_time(int64_t ms); /* Returns the timestamp's TIME as milliseconds since midnight. */

/* Parses a date such as 2020-05-26, 2020-05 or 2020. */
bool sql_date_parse(struct slice text, int64_t *days);
/* Parses a time such as 23:59, 23:59:58 or 23:59:58.123. Digits after the milliseconds are dropped. */
bool sql_time_parse(struct slice text, int64_t *ms);
/* Parses a timestamp, which begins with a date. A full date may be followed by T or a blank, then a time or
 * just an hour, and then a zone: Z, +02, +0200 or +02:00. */
bool sql_timestamp_parse(struct slice text, int64_t *ms);

void sql_date_print(struct bytes *out, int64_t days); /* Appends a date such as 2020-05-26. */
/* Appends the shortest exact form: 23:59, 23:59:58 or 23:59:58.123. */
void sql_time_print(struct bytes *out, int64_t ms);
/* Appends a timestamp such as 2020-05-26T23:59:58.000. */
void sql_timestamp_print(struct bytes *out, int64_t ms);
