#include "base/text/units.h"
#include <inttypes.h>

const char *text_of_bytes(struct arena *a, int64_t bytes)
{
    static const char *const units[] = {"KB", "MB", "GB", "TB", "PB"};
    double n = (double)bytes / 1000;
    int unit = 0;

    if (bytes < 1000)
        return arena_printf(a, "%" PRId64 " B", bytes);
    for (; n >= 999.5 && unit < 4; unit++) /* 999.5 would be printed as 1000. */
        n /= 1000;
    return arena_printf(a, n < 9.95 ? "%.1f %s" : "%.0f %s", n, units[unit]);
}

const char *text_of_duration(struct arena *a, int64_t seconds)
{
    if (seconds < 120)
        return arena_printf(a, "%" PRId64 " s", seconds);
    if (seconds < 7200)
        return arena_printf(a, "%" PRId64 " min", (seconds + 30) / 60);
    if (seconds < 48 * 3600)
        return arena_printf(a, "%" PRId64 " h %" PRId64 " min", seconds / 3600, seconds % 3600 / 60);
    return arena_printf(a, "%" PRId64 " days", seconds / 86400);
}
