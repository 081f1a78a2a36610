/* The rate of throttled replication (broker/data/storage/throttle.h). */
#include "broker/data/storage/throttle.h"
#include "tests/check.h"

static const int64_t MB = 1000000;
static const struct throttle_rate RATE = {.bytes = 10 * 1000000, .window_ns = 1000 * 1000000, .windows = 11};

/* Copies `size` bytes at a time for ten seconds, and sleeps whenever the throttle says so. Returns the number of copied bytes. */
static int64_t copied(struct throttle *t, int64_t from, int64_t size, int64_t takes_ms)
{
    int64_t now = from, bytes = 0;

    while (now < from + 10000 * NS_PER_MS) {
        int64_t wait = throttle_wait(t, &RATE, now);

        if (wait > 0) {
            now += wait;
            continue;
        }
        now += takes_ms * NS_PER_MS;
        throttle_add(t, &RATE, size, now);
        bytes += size;
    }
    return bytes;
}

struct response_size {
    int64_t bytes, takes_ms;
};
static const struct response_size SIZES[] = {{1000, 0}, {100000, 5}, {1000000, 20}, {4000000, 100}};

/* The replication throttle keeps the average copy rate within 10 % of the configured rate, whatever the size and the duration of each fetch
 * response. */
TEST_EACH(throttle, holds_its_rate, SIZES)
{
    struct throttle t = {0};
    int64_t bytes = copied(&t, 12345 * NS_PER_MS, row->bytes, row->takes_ms), want = 10 * RATE.bytes;

    CHECK(bytes > want * 9 / 10 && bytes < want * 11 / 10);
}

/* A follower that sleeps for half a second whenever it exceeds the replication throttle still copies at the configured rate, within 10
 * %. */
TEST(throttle, sleeping_followers_still_reach_the_rate)
{
    struct throttle t = {0};
    int64_t bytes = 0;

    for (int64_t now = 0; now < 20000 * NS_PER_MS;) {
        if (throttle_exceeded(&t, &RATE, now)) {
            now += 500 * NS_PER_MS;
            continue;
        }
        throttle_add(&t, &RATE, MB, now);
        bytes += MB;
        now += 2 * NS_PER_MS;
    }
    CHECK(bytes > 20 * RATE.bytes * 9 / 10 && bytes < 20 * RATE.bytes * 11 / 10);
}

/* The replication throttle saves up no credit: after an idle hour, a follower can't copy an hour's worth of bytes at once. */
TEST(throttle, a_pause_allows_no_burst)
{
    struct throttle t = {0};

    throttle_add(&t, &RATE, MB, 0);
    throttle_add(&t, &RATE, 5 * MB, 3600 * 1000 * NS_PER_MS);
    CHECK_EQ(throttle_wait(&t, &RATE, 3600 * 1000 * NS_PER_MS), 500 * NS_PER_MS);
}

/* A batch that far exceeds the replication throttle's rate delays the next one by at most replication.quota.window.num windows. Without a
 * throttle, there is no delay. */
TEST(throttle, the_delay_is_limited)
{
    struct throttle_rate tiny = RATE, none = RATE;
    struct throttle t = {0};

    tiny.bytes = 0;
    none.bytes = INT64_MAX;
    throttle_add(&t, &tiny, 100 * MB, 0);
    CHECK_EQ(throttle_wait(&t, &tiny, 0), 11000 * NS_PER_MS);
    CHECK_EQ(throttle_wait(&t, &none, 0), 0);
}
