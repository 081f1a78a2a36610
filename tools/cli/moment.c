#include "tools/cli/moment.h"
#include "base/text/calendar.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

bool moment_parse_date(const char *text, int64_t *ms)
{
    struct parsed_time time;

    if (!timestamp_parse(SLICE(text), TIME_SYNTAX_TYPED, &time))
        return false;
    *ms = parsed_time_ms(time);
    return true;
}

bool moment_parse(const char *text, int64_t now_ms, int64_t *ms)
{
    const char *digits = text + (*text == '-');
    int64_t ago_ms;
    char *unit;

    if (*digits < '0' || *digits > '9')
        return false;
    long long n = strtoll(digits, &unit, 10);
    if (digits == text && strcmp(unit, "ms") == 0) {
        *ms = n;
        return true;
    }
    if (duration_parse_short(digits, &ago_ms) && ago_ms <= now_ms) {
        *ms = now_ms - ago_ms;
        return true;
    }
    return moment_parse_date(text, ms) && *ms >= 0;
}

const char *moment_format(int64_t ms, char text[MOMENT_TEXT_LEN + 1])
{
    const int64_t end_of_year_9999_ms = 253402300799999;
    time_t s = (time_t)(ms / 1000);
    struct tm tm;

    if (ms < 0 || ms > end_of_year_9999_ms || !gmtime_r(&s, &tm))
        return strcpy(text, "-");
    /* The remainders only show the compiler that each number fits its place. */
    (void)snprintf(text, MOMENT_TEXT_LEN + 1, "%04u-%02u-%02uT%02u:%02u:%02u.%03uZ",
                   (unsigned)(tm.tm_year + 1900) % 10000, (unsigned)(tm.tm_mon + 1) % 100,
                   (unsigned)tm.tm_mday % 100, (unsigned)tm.tm_hour % 100, (unsigned)tm.tm_min % 100,
                   (unsigned)tm.tm_sec % 100, (unsigned)(ms % 1000));
    return text;
}
