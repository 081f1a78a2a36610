#include "base/text/duration.h"
#include <stdlib.h>
#include <string.h>

bool duration_parse(const char *text, int64_t *ms)
{
    static const struct {
        char unit;
        bool time; /* the unit belongs after the T, as in PT1H */
        double ms;
    } units[] = {{'D', false, 86400e3}, {'H', true, 3600e3}, {'M', true, 60e3}, {'S', true, 1e3}};
    double sign = *text == '-' ? -1 : 1, sum = 0;
    size_t next = 0;
    bool time = false, any = false;

    text += *text == '-' || *text == '+';
    if (*text != 'P' && *text != 'p')
        return false;
    for (text++; *text; any = true) {
        char *end;

        if (!time && (*text == 'T' || *text == 't')) {
            time = true;
            text++;
        }
        double n = strtod(text, &end);
        while (next < 4 && (units[next].unit != (*end & ~0x20) || units[next].time != time))
            next++;
        if (end == text || next == 4 || text[strspn(text, "+-.0123456789")] != *end)
            return false;
        sum += n * units[next++].ms;
        text = end + 1;
    }
    if (!any || !(sum < 1e15 && sum > -1e15))
        return false;
    *ms = (int64_t)(sign * sum);
    return true;
}

bool duration_parse_short(const char *text, int64_t *ms)
{
    static const struct {
        const char *unit;
        int64_t ms;
    } units[] = {{"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
    char *unit;

    if (*text < '0' || *text > '9')
        return false;
    const long long n = strtoll(text, &unit, 10);
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
        if (strcmp(unit, units[i].unit) == 0)
            return !__builtin_mul_overflow(n, units[i].ms, ms);
    return false;
}
