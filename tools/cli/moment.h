/* Converts ISO 8601 dates (2026-11-21T10:15Z) and durations (PT1H30M) from the command line into
 * milliseconds.
 * Loop: any. Memory: allocates nothing. */
#pragma once
#include "base/text/duration.h"
#include <stdint.h>

/* Parses a date such as 2026-11-21T10:15:02.123Z, 2026-11-21T10:15 or 2026-11-21 (midnight) into ms since
 * 1970. The time is in UTC unless a zone such as +02:00 follows it. A date before 1970 gives a negative
 * number. */
bool moment_parse_date(const char *text, int64_t *ms);
/* Parses a point in time into ms since 1970. The text is a date as for moment_parse_date(), a timestamp
 * (1795272593869ms), or a time before `now_ms` (15m or -15m; also s, h and d). */
bool moment_parse(const char *text, int64_t now_ms, int64_t *ms);
#define MOMENT_EXAMPLES "15m (ago; also s, h, d), 2026-11-21T10:15:02.123Z (UTC), 2026-11-21, 1795272593869ms"

enum { MOMENT_TEXT_LEN = 24 };
/* Formats a timestamp as 2026-11-21T10:15:02.123Z, or as "-" if it is out of range. */
const char *moment_format(int64_t ms, char text[MOMENT_TEXT_LEN + 1]);
