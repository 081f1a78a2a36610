#include "broker/data/replica/traffic_meter.h"
#include "tests/check.h"

static const int64_t HOUR_MS = 3600000, DAY_MS = 24 * HOUR_MS;

/* The log grows by all that it receives. */
static struct traffic receive(struct traffic_meter *m, int64_t now_ms, int64_t bytes)
{
    traffic_meter_advance(m, now_ms, DAY_MS, m->received);
    m->received += bytes;
    return traffic_meter_read(m, now_ms);
}

/* A daily peak doesn't show: from the second day on, the average and the growth are the same at every hour. */
TEST(traffic_meter, a_daily_peak_does_not_show)
{
    struct traffic_meter m = {0};

    for (int hour = 0; hour < 100; hour++) {
        const struct traffic t = receive(&m, hour * HOUR_MS, hour % 24 == 13 ? 86400000 : 0);

        CHECK_EQ(t.measured, hour < 48 ? hour * 1000 / 24 : 2000);
        CHECK(hour < 24 || (t.bytes_per_s == 1000 && t.growth == 86400000));
    }
}

/* A burst just after the start counts as the traffic of ten minutes, and not yet as growth. */
TEST(traffic_meter, a_first_burst_is_damped)
{
    struct traffic_meter m = {0};
    const struct traffic t = receive(&m, 5, 600000);

    CHECK(t.bytes_per_s == 1000 && t.growth == 0 && t.measured == 0);
}

/* After a restart, the growth of the first hours is carried on to a whole day. */
TEST(traffic_meter, growth_is_that_of_a_whole_window)
{
    struct traffic_meter m = {0};

    (void)receive(&m, 0, 1000);
    CHECK_EQ(receive(&m, 9 * HOUR_MS, 0).growth, 3000);
}

/* A replica that nobody has touched for a year has no traffic. Another window begins a new measurement. */
TEST(traffic_meter, old_traffic_is_forgotten)
{
    struct traffic_meter m = {0};

    (void)receive(&m, 0, 600000);
    const struct traffic t = receive(&m, 365 * DAY_MS, 0);
    CHECK(t.bytes_per_s == 0 && t.growth == 0 && t.measured == 2000);
    traffic_meter_advance(&m, 365 * DAY_MS, 7 * DAY_MS, 0);
    CHECK_EQ(traffic_meter_read(&m, 365 * DAY_MS).measured, 0);
}
