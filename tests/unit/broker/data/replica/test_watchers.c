#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/watchers.h"
#include "tests/check.h"

/* A waiting fetch that names a partition many times registers for its new records only once, so that it doesn't slow down each append. */
TEST(watcher, a_repeated_partition_is_watched_once)
{
    struct partition p = {0};
    struct watcher w;
    struct watch watches[3] = {0};

    watchers_init_partition(&p);
    watcher_init(&w);
    for (int i = 0; i < 3; i++)
        watcher_add(&w, &watches[i], &p, WATCH_CONSUMER);
    CHECK(p.watchers.watches[WATCH_CONSUMER].next == &watches[0].of_partition &&
          p.watchers.watches[WATCH_CONSUMER].prev == &watches[0].of_partition);
    watcher_clear(&w);
    CHECK(list_empty(&p.watchers.watches[WATCH_CONSUMER]));
}

/* Produce requests that wait for a partition's high watermark are queued in order of arrival, not by offset. Sorting would be slow if a
 * request retries thousands of old batches. */
TEST(watcher, waits_for_the_high_watermark_stay_in_order_of_arrival)
{
    struct partitions ps = {0};
    struct partition p = {.rep.role = ROLE_LEADER};
    struct hw_wait fresh = {.last_offset = 9, .deadline = INT64_MAX},
                   retry = {.last_offset = 3, .deadline = INT64_MAX};

    waits_init(&ps);
    waits_init_partition(&p);
    partition_wait_for_hw(&ps, &p, &fresh);
    partition_wait_for_hw(&ps, &p, &retry);
    CHECK(p.waits.for_hw.prev == &retry.link);
}
