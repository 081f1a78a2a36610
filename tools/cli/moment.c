#include "tools/cli/moment.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static bool is_in_range(int v, int low, int high)
{
    return v >= low && v <= high;
}

/* Parses a time zone (Z, +02, +0200 or +02:00) into minutes east of UTC. */
static bool zone_parse(const char *text, int *minutes)
{
    int hour, minute = 0, used = 0, more = 0;

    if (strcmp(text, "Z") == 0)
        return true;
    if ((*text != '+' && *text != '-') || sscanf(text + 1, "%2d%n", &hour, &used) != 1 || used != 2)
        return false;
    const char *rest = text + 3 + (text[3] == ':');
    if (*rest && (sscanf(rest, "%2d%n", &minute, &more) != 1 || more != 2 || rest[2]))
        return false;
    *minutes = (*text == '-' ? -1 : 1) * (hour * 60 + minute);
    return is_in_range(hour, 0, 18) && is_in_range(minute, 0, 59);
}

bool date_parse(const char *text, int64_t *out)
{
    int year, month, day, hour = 0, minute = 0, second = 0, ms = 0, used = 0, zone = 0;
    struct tm tm = {0};

    if (sscanf(text, "%4d-%2d-%2d%n", &year, &month, &day, &used) != 3)
        return false;
    text += used;
    if ((*text == 'T' || *text == ' ') && sscanf(text + 1, "%2d:%2d%n", &hour, &minute, &used) == 2)
        text += 1 + used;
    if (*text == ':' && sscanf(text + 1, "%2d%n", &second, &used) == 1)
        text += 1 + used;
    if (*text == '.' && is_in_range(text[1], '0', '9'))
        for (int weight = 100; is_in_range(*++text, '0', '9'); weight /= 10)
            ms += (*text - '0') * weight;
    if (text[0] && !zone_parse(text, &zone))
        return false;
    if (!is_in_range(year, 0, 9999) || !is_in_range(month, 1, 12) || !is_in_range(day, 1, 31) ||
        !is_in_range(hour, 0, 23) || !is_in_range(minute, 0, 59) || !is_in_range(second, 0, 60))
        return false;
    tm.tm_year = year - 1900;
    tm.tm_mon = month - 1;
    tm.tm_mday = day;
    tm.tm_hour = hour;
    tm.tm_min = minute;
    *out = ((int64_t)timegm(&tm) + second - zone * 60) * 1000 + ms;
    return tm.tm_mday == day; /* timegm() turns February 30 into a day of March */
}

bool moment_parse(const char *text, int64_t now_ms, int64_t *ms)
{
    static const struct {
        const char *unit;
        int64_t ms;
    } units[] = {{"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
    const char *digits = text + (*text == '-');
    char *unit;

    if (*digits < '0' || *digits > '9')
        return false;
    long long n = strtoll(digits, &unit, 10);
    if (digits == text && strcmp(unit, "ms") == 0) {
        *ms = n;
        return true;
    }
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
        if (strcmp(unit, units[i].unit) == 0 && n <= now_ms / units[i].ms) {
            *ms = now_ms - n * units[i].ms;
            return true;
        }
    return date_parse(text, ms) && *ms >= 0;
}
