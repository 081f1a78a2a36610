/* Reads and prints times. base/text/calendar.h begins at the year 1, so dates are moved there by whole eras of 400 years. */
#include "sql/types/calendar.h"
#include "base/text/calendar.h"
#include <ctype.h>
#include <stdlib.h>

enum {
    ERA_YEARS = 400,
    ERA_DAYS = 146097,
    SECOND_MS = 1000,
    MINUTE_MS = 60 * SECOND_MS,
    HOUR_MS = 60 * MINUTE_MS
};

struct sql_date sql_date_of_days(int64_t days)
{
    struct sql_date date;

    days_to_date(days % ERA_DAYS, &date.year, &date.month, &date.day);
    date.year = (int)(date.year + days / ERA_DAYS * ERA_YEARS);
    return date;
}

bool sql_date_to_days(struct sql_date date, int64_t *days)
{
    const int64_t eras = date.year / ERA_YEARS - 1;

    if (date.month < 1 || date.month > 12 || date.day < 1 || date.day > 31)
        return false;
    *days = date_to_days((int)(date.year - eras * ERA_YEARS), date.month, date.day) + eras * ERA_DAYS;
    return date.day <= 28 || sql_date_of_days(*days).day == date.day;
}

int64_t sql_timestamp_days(int64_t ms)
{
    return ms / SQL_DAY_MS - (ms % SQL_DAY_MS < 0);
}

int64_t sql_timestamp_time(int64_t ms)
{
    return (ms % SQL_DAY_MS + SQL_DAY_MS) % SQL_DAY_MS;
}

static bool take_character(struct slice *rest, char c)
{
    if (rest->len == 0 || rest->p[0] != c)
        return false;
    *rest = slice_of(rest->p + 1, rest->len - 1);
    return true;
}

/* If it fails, it changes nothing. */
static bool take_number(struct slice *rest, size_t n_digits, int max, int *out)
{
    int number = 0;

    for (size_t i = 0; i < n_digits; i++) {
        if (i >= rest->len || !isdigit(rest->p[i]))
            return false;
        number = number * 10 + (rest->p[i] - '0');
    }
    if (number > max)
        return false;
    *rest = slice_of(rest->p + n_digits, rest->len - n_digits);
    *out = number;
    return true;
}

/* The month and the day may be missing only at the end of the text. */
static bool take_date(struct slice *rest, int64_t *days)
{
    struct sql_date date = {.month = 1, .day = 1};

    return take_number(rest, 4, 9999, &date.year) &&
           (rest->len == 0 || (take_character(rest, '-') && take_number(rest, 2, 12, &date.month))) &&
           (rest->len == 0 || (take_character(rest, '-') && take_number(rest, 2, 31, &date.day))) &&
           sql_date_to_days(date, days);
}

/* Takes as much of a time as there is. */
static int64_t take_time(struct slice *rest)
{
    int hour = 0, minute = 0, second = 0, ms = 0, digit;

    if (take_number(rest, 2, 23, &hour) && take_character(rest, ':') && take_number(rest, 2, 59, &minute) &&
        take_character(rest, ':') && take_number(rest, 2, 59, &second) && take_character(rest, '.'))
        for (int unit = 100; take_number(rest, 1, 9, &digit); unit /= 10)
            ms += digit * unit;
    return hour * HOUR_MS + minute * MINUTE_MS + second * SECOND_MS + ms;
}

bool sql_date_parse(struct slice text, int64_t *days)
{
    return take_date(&text, days) && text.len == 0;
}

bool sql_time_parse(struct slice text, int64_t *ms)
{
    if (text.len < strlen("00:00"))
        return false;
    *ms = take_time(&text);
    return text.len == 0;
}

static bool parse_offset(struct slice text, int64_t *ms)
{
    const int sign = take_character(&text, '-') ? -1 : take_character(&text, '+');
    int hours = 0, minutes = 0;

    if (!(sign ? take_number(&text, 2, 18, &hours) : take_character(&text, 'Z')))
        return false;
    if (sign && (take_character(&text, ':') || text.len) && !take_number(&text, 2, 59, &minutes))
        return false;
    *ms = sign * (hours * HOUR_MS + minutes * MINUTE_MS);
    return text.len == 0;
}

bool sql_timestamp_parse(struct slice text, int64_t *ms)
{
    int64_t days, offset = 0;

    if (!take_date(&text, &days) || (text.len && !take_character(&text, 'T') && !take_character(&text, ' ')))
        return false;

    const int64_t time = take_time(&text);

    if (text.len && !parse_offset(text, &offset))
        return false;
    *ms = days * SQL_DAY_MS + time - offset;
    return true;
}

void sql_date_print(struct bytes *out, int64_t days)
{
    const struct sql_date date = sql_date_of_days(days);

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
