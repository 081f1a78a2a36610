/* How long the disks will last. */
#include "broker/data/storage/space_forecast.h"
#include "tests/check.h"

static void write_for(struct space_forecast *f, int seconds, int64_t bytes_a_second)
{
    for (int i = 0; i < seconds; i++)
        space_forecast_add(f, (struct space_sample){f->last.ms + 1000, f->last.free_bytes - bytes_a_second});
}

/* An idle hour doesn't make a disk that has begun to fill look safe. */
TEST(space_forecast, follows_the_recent_rate)
{
    struct space_forecast f = {0};

    space_forecast_add(&f, (struct space_sample){1, 720 * 1024});
    write_for(&f, 3600, 0);
    CHECK_EQ(space_forecast_seconds(&f), 0);
    write_for(&f, 120, 1024);
    CHECK_EQ(space_forecast_seconds(&f), 600);
}

/* Space that was freed once doesn't count as a rate. */
TEST(space_forecast, a_deletion_hides_no_growth)
{
    struct space_forecast f = {0};

    space_forecast_add(&f, (struct space_sample){1, 1000});
    write_for(&f, 1, -100000);
    write_for(&f, 1, 1000);
    CHECK_EQ(space_forecast_seconds(&f), 100);
}
