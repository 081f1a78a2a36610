#include "tools/metadata/point.h"
#include "base/text/text.h"
#include "tools/cli/moment.h"
#include <stdio.h>
#include <string.h>
#include <time.h>

bool meta_point_parse(const char *text, int64_t now_ms, struct meta_point *out)
{
    *out = META_END;
    if (strcmp(text, "end") == 0 || slice_int(SLICE(text), 0, INT64_MAX, &out->value))
        return true;
    out->kind = META_TIME;
    return moment_parse(text, now_ms, &out->value);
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
