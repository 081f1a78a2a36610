/* Converts between days since 1970 and dates of the Gregorian calendar, from the year 1 on. libc's functions would read the time zone from
 * the environment. Years are counted from March here, which puts the leap day last; 400 of them have 146,097 days. */
#pragma once
#include <stdint.h>

static inline void days_to_date(int64_t days, int *year, int *month, int *day)
{
    int64_t z = days + 719468, era = z / 146097, doe = z - era * 146097;
    int64_t yoe = (doe - doe / 1460 + doe / 36524 - doe / 146096) / 365;
    int64_t doy = doe - (365 * yoe + yoe / 4 - yoe / 100), mp = (5 * doy + 2) / 153;

    *day = (int)(doy - (153 * mp + 2) / 5 + 1);
    *month = (int)(mp < 10 ? mp + 3 : mp - 9);
    *year = (int)(yoe + era * 400 + (*month <= 2));
}

static inline int64_t date_to_days(int year, int month, int day)
{
    const int64_t years = year - (month <= 2), months = (month + 9) % 12;

    return years * 365 + years / 4 - years / 100 + years / 400 + (153 * months + 2) / 5 + day - 1 - 719468;
}
