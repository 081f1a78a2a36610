#include "tools/metadata/point.h"
#include "tools/cli/moment.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static bool parse_number(const char *text, struct meta_point *out)
{
    char *end;
    long long n = strtoll(text, &end, 10);

    if (text[0] < '0' || text[0] > '9' || (*end && strcmp(end, "ms") != 0))
        return false;
    *out = (struct meta_point){*end ? META_TIME : META_OFFSET, n};
    return true;
}

static bool parse_relative_time(const char *text, int64_t now_ms, struct meta_point *out)
{
    static const struct {
        const char *unit;
        int64_t ms;
    } units[] = {{"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
    char *end;
    long long n;

    if (text[0] != '-' || text[1] < '0' || text[1] > '9')
        return false;
    n = strtoll(text + 1, &end, 10);
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (strcmp(end, units[i].unit) == 0 && n <= now_ms / units[i].ms) {
            *out = (struct meta_point){META_TIME, now_ms - n * units[i].ms};
            return true;
        }
    }
    return false;
}

bool meta_point_parse(const char *text, int64_t now_ms, struct meta_point *out)
{
    if (strcmp(text, "end") == 0) {
        *out = META_END;
        return true;
    }
    if (parse_relative_time(text, now_ms, out) || parse_number(text, out))
        return true;
    out->kind = META_TIME;
    return date_parse(text, &out->value);
}

const char *meta_format_time(int64_t ms, char text[META_TIME_LEN + 1])
{
    time_t s = (time_t)(ms / 1000);
    struct tm tm;

    if (ms < 0 || ms > 253402300799999 || !gmtime_r(&s, &tm))
        return strcpy(text, "-");
    (void)snprintf(text, META_TIME_LEN + 1, "%04u-%02u-%02uT%02u:%02u:%02u.%03uZ",
                   (unsigned)(tm.tm_year + 1900) % 10000, (unsigned)(tm.tm_mon + 1) % 100,
                   (unsigned)tm.tm_mday % 100, (unsigned)tm.tm_hour % 100, (unsigned)tm.tm_min % 100,
                   (unsigned)tm.tm_sec % 100, (unsigned)(ms % 1000));
    return text;
}
