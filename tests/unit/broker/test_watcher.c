#include "broker/partition/partitions.h"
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
    partition_tell_consumers(&p, READS_REPLICATED, 100);
    CHECK_EQ(w.need, 900);
    watcher_clear(&w);
    CHECK(list_empty(&p.watchers));
}
