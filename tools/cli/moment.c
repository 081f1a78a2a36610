#include "tools/cli/moment.h"
#include "base/text/calendar.h"
#include <stdlib.h>
#include <string.h>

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
    return moment_parse_date(text, ms) && *ms >= 0;
}
