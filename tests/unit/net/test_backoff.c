#include "net/backoff.h"
#include "tests/check.h"

/* The delay before a retry doubles with each failure, and stays at its maximum however many failures follow. */
TEST(backoff, doubles_up_to_the_maximum)
{
    CHECK(backoff_ms(0, 2, 500) == 2 && backoff_ms(1, 2, 500) == 4 && backoff_ms(7, 2, 500) == 256);
    CHECK(backoff_ms(8, 2, 500) == 500 && backoff_ms(INT32_MAX, 2, 500) == 500);
}

/* If the maximum retry delay is configured below the initial delay, even as zero, the maximum applies. */
TEST(backoff, the_maximum_also_limits_the_first_delay)
{
    CHECK(backoff_ms(0, 2, 1) == 1 && backoff_ms(3, 2, 0) == 0);
}
