/* Counts bytes by flow and zone (cluster/cost.h) over the last one to two days, for `weir cost`. A shorter
 * time would show only a peak or a lull, and a longer one would show yesterday's remedy too late. This code
 * does no I/O and reads no clock.
 *
 * All counters of an event loop share one calendar. A counter notices a new day only when it is used, so
 * that a new day costs nothing, however many counters there are. */
#pragma once
#include "cluster/cost.h"

enum { COST_DAY_MS = 24 * 3600 * 1000 };

struct cost_calendar {
    int64_t day;      /* the number of the present day */
    int64_t since_ms; /* the counters have the bytes from this time on */
    int64_t day_end_ms;
};

struct cost_counter {
    int64_t day;
    uint64_t today[COST_RATES], yesterday[COST_RATES];
};

/* Makes all counters of the calendar begin at 0. */
void cost_calendar_restart(struct cost_calendar *calendar, int64_t now_ms);
/* Begins the day that has `now_ms`. Call it when day_end_ms has come, before any other use of the counters. */
void cost_calendar_advance(struct cost_calendar *calendar, int64_t now_ms);
/* Forgets the counter's bytes from before calendar->since_ms. */
void cost_counter_advance(struct cost_counter *c, const struct cost_calendar *calendar);

/* `index` comes from cost_index(). */
static inline void cost_counter_add(struct cost_counter *c, const struct cost_calendar *calendar, int index,
                                    size_t bytes)
{
    if (c->day != calendar->day)
        cost_counter_advance(c, calendar);
    c->today[index] += bytes;
}

/* Sets row->rates to the counter's bytes per second since calendar->since_ms. */
void cost_counter_rates(const struct cost_counter *c, const struct cost_calendar *calendar, int64_t now_ms,
                        struct cost_row *row);
