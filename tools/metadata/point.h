/* Parses the point in the metadata log that a user has typed: an offset, a time, or `end`.
 * Loop: any. Memory: plain structs, nothing to free. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum meta_point_kind { META_OFFSET, META_TIME };
struct meta_point {
    enum meta_point_kind kind;
    int64_t value; /* the last offset, or the last millisecond, to include */
};
#define META_END ((struct meta_point){META_OFFSET, INT64_MAX})

/* Accepts an offset (123), `end`, or a time as moment_parse() does. Returns false for anything else. */
bool meta_point_parse(const char *text, int64_t now_ms, struct meta_point *out);

enum { META_TIME_LEN = 24 };
/* Formats a timestamp as 2026-11-21T10:15:02.123Z, or as "-" if it is out of range. */
const char *meta_format_time(int64_t ms, char text[META_TIME_LEN + 1]);
