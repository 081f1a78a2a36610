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
