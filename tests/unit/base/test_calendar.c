/* Tests the calendar and the parser of times (base/text/calendar.h). */
#include "base/text/calendar.h"
#include "tests/check.h"
#include <time.h>

/* From the year -1000 to the year 3000, each day has the date that libc gives it, and that date gives the day again. */
TEST(calendar, agrees_with_libc)
{
    for (int64_t day = -1085000, again; day < 377000; day += 13) {
        const struct date date = date_of_days(day);
        struct tm expected;

        CHECK(gmtime_r(&(time_t){day * 86400}, &expected));
        CHECK(date.year == expected.tm_year + 1900 && date.month == expected.tm_mon + 1 &&
              date.day == expected.tm_mday);
        CHECK(date_to_days(date, &again) && again == day);
    }
}

enum { RFC = 1 << TIME_SYNTAX_RFC_3339, TYPED = 1 << TIME_SYNTAX_TYPED, PARTIAL = 1 << TIME_SYNTAX_PARTIAL };

static const struct {
    const char *text;
    int accepted_by;
    int64_t ms;
} timestamps[] = {
    {"1970-01-02T00:00:01.25", RFC | TYPED | PARTIAL, 86401250},
    {"1970-01-01 02:30:00+02:30", RFC | TYPED | PARTIAL, 0},
    {"1969-12-31T23:59:59.9999Z", RFC | TYPED | PARTIAL, -1},
    {"1970-01-01t00:00:01z", RFC, 1000},
    {"1970-01-01T23:00:00+23:00", RFC, 0},
    {"1970-01-01T00:00:00.0010000009", TYPED | PARTIAL, 1},
    {"1970-01-02", TYPED | PARTIAL, 86400000},
    {"1970-01-01T00:01", TYPED | PARTIAL, 60000},
    {"1970-01-01T00:00:00-01", TYPED | PARTIAL, 3600000},
    {"1970-01-01T00:00:00-0001", TYPED | PARTIAL, 60000},
    {"1970-1-1 0:0:1", TYPED, 1000},
    {"1970-01-01T00:00:60Z", TYPED, 60000},
    {"1970-01-01-01:00", TYPED, 3600000},
    {"1970", PARTIAL, 0},
    {"1970-01-01T", PARTIAL, 0},
    {"1970-01-01T01Z", PARTIAL, 3600000},
    {"1970-01-01T00:00:01.", PARTIAL, 1000},
    {"", 0, 0},
    {"1970-01T10", 0, 0},
    {"1900-02-29T00:00:00", 0, 0},
    {"1970-01-01T24:00:00", 0, 0},
    {"1970-01-01T00:00:00+2", 0, 0},
    {"1970-01-01T00:00:00Z ", 0, 0},
};

/* A syntax accepts only its own forms, and all syntaxes that accept a text read the same time. */
TEST_EACH(calendar, each_syntax_accepts_its_forms, timestamps)
{
    for (enum time_syntax syntax = 0; syntax <= TIME_SYNTAX_PARTIAL; syntax++) {
        struct parsed_time time;
        const bool ok = timestamp_parse(SLICE(row->text), syntax, &time);

        CHECK_EQ(ok, row->accepted_by >> syntax & 1);
        CHECK(!ok || parsed_time_ms(time) == row->ms);
    }
}
