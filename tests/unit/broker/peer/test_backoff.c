#include "broker/peer/backoff.h"
#include "tests/check.h"

/* The delay doubles with each failure, and stays at its maximum however many follow. */
TEST(backoff, doubles_up_to_the_maximum)
{
    CHECK(backoff_ms(0, 2, 500) == 2 && backoff_ms(1, 2, 500) == 4 && backoff_ms(7, 2, 500) == 256);
    CHECK(backoff_ms(8, 2, 500) == 500 && backoff_ms(INT32_MAX, 2, 500) == 500);
}

/* A setting may put the maximum below the first delay, even at zero. */
TEST(backoff, a_small_maximum_wins)
{
    CHECK(backoff_ms(0, 2, 1) == 1 && backoff_ms(3, 2, 0) == 0);
}
