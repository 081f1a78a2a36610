/* What leaves a cache that users share. */
#include "base/fairness/fair_cache.h"
#include "tests/check.h"

enum {
    ENTRIES = 100,
    ENTRY_BYTES = 10000,
    CACHE_BYTES = 10 * ENTRY_BYTES + ENTRY_BYTES / 2,
    BOB = 1,
    EVE = 2
};

struct world {
    struct heap *heap;
    struct fair_cache cache;
    struct cache_entry entries[ENTRIES];
};

static void world_init(struct world *w)
{
    w->heap = heap_new(true);
    fair_cache_init(&w->cache, w->heap, 1);
    for (int i = 0; i < ENTRIES; i++) {
        cache_entry_init(&w->entries[i]);
        fair_cache_resize(&w->cache, &w->entries[i], ENTRY_BYTES);
    }
}

static void world_drop(struct world *w)
{
    while (fair_cache_evict(&w->cache, 0))
        continue;
    fair_cache_drop(&w->cache);
    heap_drop(w->heap);
}

static void use(struct world *w, uint64_t user, int from, int to)
{
    for (int i = from; i < to; i++) {
        fair_cache_use(&w->cache, &w->entries[i], user);
        while (fair_cache_evict(&w->cache, CACHE_BYTES))
            continue;
    }
}

static int count_held(const struct world *w, int from, int to)
{
    int n = 0;

    for (int i = from; i < to; i++)
        n += cache_entry_is_held(&w->entries[i]);
    return n;
}

/* A single user has the whole cache, and loses what it has used least recently. */
TEST(fair_cache, one_user_has_all_of_it)
{
    struct world w;

    world_init(&w);
    use(&w, BOB, 0, 10);
    use(&w, BOB, 0, 1);
    use(&w, BOB, 10, 11);
    CHECK(count_held(&w, 0, ENTRIES) == 10 && count_held(&w, 1, 2) == 0);
    world_drop(&w);
}

/* A flood takes nothing from a smaller user, even if the flooding user has used the same entries before and after it. */
TEST(fair_cache, a_flood_evicts_only_its_own_entries)
{
    struct world w;

    world_init(&w);
    use(&w, EVE, 0, 2);
    use(&w, BOB, 0, 4);
    use(&w, EVE, 0, ENTRIES);
    CHECK(count_held(&w, 0, 4) == 4 && count_held(&w, 4, ENTRIES) == 6);
    world_drop(&w);
}

/* An entry that grows counts with its new size for each user who holds it. */
TEST(fair_cache, a_grown_entry_counts_for_its_holders)
{
    struct world w;

    world_init(&w);
    use(&w, BOB, 0, 4);
    use(&w, EVE, 4, 6);
    fair_cache_resize(&w.cache, &w.entries[4], 6 * ENTRY_BYTES);
    CHECK(fair_cache_evict(&w.cache, CACHE_BYTES) == &w.entries[4]);
    CHECK(!fair_cache_evict(&w.cache, CACHE_BYTES));
    world_drop(&w);
}
