#include "base/text/duration.h"
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

bool duration_parse(const char *text, int64_t *ms)
{
    static const struct {
        char unit;
        bool time; /* the unit belongs after the T, as in PT1H */
        double ms;
    } units[] = {{'D', false, 86400e3}, {'H', true, 3600e3}, {'M', true, 60e3}, {'S', true, 1e3}};
    const size_t n_units = sizeof(units) / sizeof(units[0]);
    const double sign = *text == '-' ? -1 : 1;
    double sum = 0;
    size_t next = 0;   /* The units must come in the table's order, each at most once. */
    bool time = false; /* The T has been read. */
    bool any = false;

    text += *text == '-' || *text == '+';
    if (*text != 'P' && *text != 'p')
        return false;
    for (text++; *text; any = true) {
        char *end;

        if (!time && (*text == 'T' || *text == 't')) {
            time = true;
            text++;
        }
        const double n = strtod(text, &end);
        const int unit = *end & ~0x20; /* in upper case */
        /* strtod() also reads exponents, hexadecimal numbers and "inf". */
        const bool is_decimal = end != text && text[strspn(text, "+-.0123456789")] == *end;

        while (next < n_units && (units[next].unit != unit || units[next].time != time))
            next++;
        if (!is_decimal || next == n_units)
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
            return !ckd_mul(ms, n, units[i].ms);
    return false;
}
