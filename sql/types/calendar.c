#include "sql/types/calendar.h"
#include <stdlib.h>

enum { SECOND_MS = 1000, MINUTE_MS = 60 * SECOND_MS, HOUR_MS = 60 * MINUTE_MS };

int64_t sql_timestamp_days(int64_t ms)
{
    return ms / SQL_DAY_MS - (ms % SQL_DAY_MS < 0);
}

int64_t sql_timestamp_time(int64_t ms)
{
    return (ms % SQL_DAY_MS + SQL_DAY_MS) % SQL_DAY_MS;
}

bool sql_date_parse(struct slice text, int64_t *days)
{
    return date_parse(text, TIME_SYNTAX_PARTIAL, days);
}

bool sql_time_parse(struct slice text, int64_t *ms)
{
    struct parsed_time time;

    if (text.len < strlen("00:00") || !time_of_day_parse(text, TIME_SYNTAX_PARTIAL, &time))
        return false;
    *ms = parsed_time_ms(time);
    return true;
}

bool sql_timestamp_parse(struct slice text, int64_t *ms)
{
    struct parsed_time time;

    if (!timestamp_parse(text, TIME_SYNTAX_PARTIAL, &time))
        return false;
    *ms = parsed_time_ms(time);
    return true;
}

void sql_date_print(struct bytes *out, int64_t days)
{
    const struct date date = date_of_days(days);

    /* ISO 8601 wants a sign before a year that doesn't have exactly four digits. */
    if (date.year < 0 || date.year > 9999)
        bytes_add(out, date.year < 0 ? "-" : "+", 1);
    bytes_printf(out, "%04lld-%02d-%02d", llabs(date.year), date.month, date.day);
}

static void print_whole_time(struct bytes *out, int64_t timestamp)
{
    const int ms = (int)sql_timestamp_time(timestamp);

    bytes_printf(out, "%02d:%02d:%02d.%03d", ms / HOUR_MS, ms / MINUTE_MS % 60, ms / SECOND_MS % 60,
                 ms % SECOND_MS);
}

void sql_time_print(struct bytes *out, int64_t ms)
{
    print_whole_time(out, ms);
    if (ms % SECOND_MS == 0)
        out->len -= strlen(ms % MINUTE_MS == 0 ? ":00.000" : ".000");
}

void sql_timestamp_print(struct bytes *out, int64_t ms)
{
    sql_date_print(out, sql_timestamp_days(ms));
    bytes_add(out, "T", 1);
    print_whole_time(out, ms);
}
