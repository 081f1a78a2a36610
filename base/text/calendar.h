/* The Gregorian calendar, for all years, and the parser of dates and times in the forms of ISO 8601. libc's functions would read the time
 * zone from the environment.
 *
 * Loop: any. Memory: allocates nothing. */
#pragma once
#include "base/mem.h"

struct date {
    int year, month, day; /* months and days begin at 1 */
};
/* Days count from 1970-01-01. */
struct date date_of_days(int64_t days);
bool date_to_days(struct date date, int64_t *days); /* false: there is no such date */

/* Every syntax accepts 2020-05-26T23:59:58, with a blank in place of the T, with a fraction such as .25, and with Z or +02:00. */
enum time_syntax {
    /* Also t and z. A fraction has at most nine digits, and an offset at most 23 hours. */
    TIME_SYNTAX_RFC_3339,
    /* As people type a time: also without the seconds or the whole time, 2020-5-6 1:02, the leap second :60, +02 and +0200. */
    TIME_SYNTAX_TYPED,
    /* Any beginning that has whole numbers: also 2020, 2020-05, 2020-05-26T, 2020-05-26T23, +02 and +0200. */
    TIME_SYNTAX_PARTIAL,
};

struct parsed_time {
    int64_t seconds; /* since 1970, or since midnight. A text without a zone counts as UTC */
    int32_t nanos;   /* further digits are dropped */
    bool has_zone;
};

/* Each of these parses the whole text. Years have four digits, and a time of day has no zone. */
bool date_parse(struct slice text, enum time_syntax syntax, int64_t *days);
bool time_of_day_parse(struct slice text, enum time_syntax syntax, struct parsed_time *out);
bool timestamp_parse(struct slice text, enum time_syntax syntax, struct parsed_time *out);

static inline int64_t parsed_time_ms(struct parsed_time time)
{
    return time.seconds * 1000 + time.nanos / 1000000;
}
