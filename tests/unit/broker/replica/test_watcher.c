#include "broker/replica/partitions.h"
#include "tests/check.h"

/* A fetch that names a partition many times watches it once, so that it doesn't slow down each append. */
TEST(watcher, counts_an_append_once)
{
    struct partition p = {0};
    struct watcher w = {.need = 1000};
    struct watch watches[3];

    list_init(&p.watchers);
    watcher_init(&w, READS_REPLICATED, -1);
    for (int i = 0; i < 3; i++)
        watcher_add(&w, &watches[i], &p);
    partition_notify_consumers(&p, READS_REPLICATED, 100);
    CHECK_EQ(w.need, 900);
    watcher_clear(&w);
    CHECK(list_empty(&p.watchers));
}

/* A request may retry an old batch thousands of times. No wait for the high watermark searches for a place among the others. */
TEST(watcher, waits_for_the_high_watermark_stay_in_order_of_arrival)
{
    struct partitions ps = {0};
    struct partition p = {.rep.role = ROLE_LEADER};
    struct hw_wait fresh = {.last_offset = 9, .deadline = 1}, retry = {.last_offset = 3, .deadline = 1};

    list_init(&ps.waits);
    list_init(&p.waits);
    partition_wait(&ps, &p, &fresh);
    partition_wait(&ps, &p, &retry);
    CHECK(p.waits.prev == &retry.link);
}
