#include "broker/request/cost_meter.h"

void cost_calendar_restart(struct cost_calendar *calendar, int64_t now_ms)
{
    calendar->day += 2; /* no counter has bytes of the new day or of the day before */
    calendar->since_ms = now_ms;
    calendar->day_end_ms = now_ms + COST_DAY_MS;
}

void cost_calendar_advance(struct cost_calendar *calendar, int64_t now_ms)
{
    while (now_ms >= calendar->day_end_ms) {
        calendar->day++;
        calendar->since_ms = calendar->day_end_ms - COST_DAY_MS;
        calendar->day_end_ms += COST_DAY_MS;
    }
}

void cost_counter_advance(struct cost_counter *c, const struct cost_calendar *calendar)
{
    if (c->day == calendar->day)
        return;
    for (int i = 0; i < COST_RATES; i++) {
        c->yesterday[i] = c->day + 1 == calendar->day ? c->today[i] : 0;
        c->today[i] = 0;
    }
    c->day = calendar->day;
}

void cost_counter_rates(const struct cost_counter *c, const struct cost_calendar *calendar, int64_t now_ms,
                        struct cost_row *row)
{
    const double seconds = (double)max(now_ms - calendar->since_ms, 1) / 1000;
    struct cost_counter recent = *c;

    cost_counter_advance(&recent, calendar);
    for (int i = 0; i < COST_RATES; i++)
        row->rates[i] = (double)(recent.yesterday[i] + recent.today[i]) / seconds;
}
