/* The counters behind `weir cost`. */
#include "broker/request/cost_meter.h"
#include "tests/check.h"

enum { HOUR_MS = 3600 * 1000 };

static double rate_at(const struct cost_counter *c, struct cost_calendar *calendar, int64_t now_ms)
{
    struct cost_row row;

    cost_calendar_advance(calendar, now_ms);
    cost_counter_rates(c, calendar, now_ms, &row);
    return row.rates[0];
}

/* A steady rate is the same at any hour. It rests on one to two days, and is forgotten two days after its end. */
TEST(cost_meter, a_rate_is_that_of_the_last_one_to_two_days)
{
    struct cost_calendar calendar = {0};
    struct cost_counter c = {0};
    int64_t now_ms = 5000;

    cost_calendar_restart(&calendar, now_ms);
    for (int hour = 1; hour <= 100; hour++) {
        cost_counter_add(&c, &calendar, 0, 3600 * 7);
        now_ms += HOUR_MS;
        CHECK(rate_at(&c, &calendar, now_ms) == 7);
        CHECK(now_ms - calendar.since_ms >= min(hour, 24) * HOUR_MS);
        CHECK(now_ms - calendar.since_ms <= 2 * COST_DAY_MS);
    }
    CHECK(rate_at(&c, &calendar, now_ms + 2 * COST_DAY_MS) == 0);
}

/* After a restart of the calendar, no earlier byte counts. */
TEST(cost_meter, a_restart_forgets_all_bytes)
{
    struct cost_calendar calendar = {0};
    struct cost_counter c = {0};

    cost_calendar_restart(&calendar, 0);
    cost_counter_add(&c, &calendar, 0, 1000000);
    cost_calendar_restart(&calendar, 1000);
    cost_counter_add(&c, &calendar, 0, 50);
    CHECK(rate_at(&c, &calendar, 2000) == 50);
}
