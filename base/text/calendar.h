/* Date arithmetic in the Gregorian calendar, for all years, and a parser of dates and times in the forms of
 * ISO 8601. weir doesn't use libc's functions for this, because they would read the time zone from the
 * environment.
 *
 * Any thread may call these functions. They allocate nothing. */
#pragma once
#include "base/mem.h"

struct date {
    int year, month, day; /* `month` and `day` begin at 1 */
};
/* Returns the date that is `days` days after 1970-01-01. */
struct date date_of_days(int64_t days);
/* Sets *days to the days from 1970-01-01 to `date`. Returns false if there is no such date. */
bool date_to_days(struct date date, int64_t *days);

/* Selects which forms of a time the parser accepts. Every syntax accepts 2020-05-26T23:59:58, optionally with
 * a blank in place of the T, with a fraction such as .25, and with a zone such as Z or +02:00. */
enum time_syntax {
    /* RFC 3339, which also allows a lowercase t and z. A fraction has at most nine digits, and a zone's
     * offset is at most 23 hours. */
    TIME_SYNTAX_RFC_3339,
    /* A time as people type it. The seconds or the whole time of day may be missing, and so may leading
     * zeros, as in 2020-5-6 1:02. Also accepted are the leap second :60, and the zones +02 and +0200. */
    TIME_SYNTAX_TYPED,
    /* A timestamp that may stop after any complete number, such as 2020, 2020-05, 2020-05-26T or
     * 2020-05-26T23. Also accepted are the zones +02 and +0200. */
    TIME_SYNTAX_PARTIAL,
};

struct parsed_time {
    /* Seconds since 1970 for a timestamp, or since midnight for a time of day. A text without a time zone
     * counts as UTC. */
    int64_t seconds;
    int32_t nanos; /* The fraction of the second. Digits beyond the ninth are dropped. */
    bool has_zone;
};

/* date_parse() parses a date into days since 1970, time_of_day_parse() a time of day, and timestamp_parse() a
 * date with a time. Each returns false unless the whole text is valid. A year must have four digits, and a
 * time of day can't have a time zone. */
bool date_parse(struct slice text, enum time_syntax syntax, int64_t *days);
bool time_of_day_parse(struct slice text, enum time_syntax syntax, struct parsed_time *out);
bool timestamp_parse(struct slice text, enum time_syntax syntax, struct parsed_time *out);

static inline int64_t parsed_time_ms(struct parsed_time time)
{
    return time.seconds * 1000 + time.nanos / 1000000;
}
