/* Dates, times and timestamps in UTC, and their texts by ISO 8601.
 *
 * Always: the Gregorian calendar holds for all years, and any 64-bit number of milliseconds or 32-bit number of days prints. */
#pragma once
#include "base/text/calendar.h"

#define SQL_DAY_MS INT64_C(86400000)

/* The millisecond in which a time in finer units lies. With 0 units, the time is in milliseconds already. */
static inline int64_t sql_time_in_ms(int64_t time, int32_t units_per_ms)
{
    return units_per_ms > 1 ? time / units_per_ms - (time % units_per_ms < 0) : time;
}

int64_t sql_timestamp_days(int64_t ms); /* its DATE, also before 1970 */
int64_t sql_timestamp_time(int64_t ms); /* its TIME */

/* 2020-05-26, 2020-05 or 2020. */
bool sql_date_parse(struct slice text, int64_t *days);
/* 23:59, 23:59:58 or 23:59:58.123. Digits after the milliseconds are dropped. */
bool sql_time_parse(struct slice text, int64_t *ms);
/* A date. A whole one may go on with T or a blank, a time or just its hour, and Z, +02, +0200 or +02:00. */
bool sql_timestamp_parse(struct slice text, int64_t *ms);

void sql_date_print(struct bytes *out, int64_t days); /* 2020-05-26 */
void sql_time_print(struct bytes *out, int64_t ms);   /* the shortest of 23:59, 23:59:58 and 23:59:58.123 */
void sql_timestamp_print(struct bytes *out, int64_t ms); /* 2020-05-26T23:59:58.000 */
