#include "base/fairness/fair_cache.h"
#include "base/check.h"

/* A user of the cache. A holder exists only while the user holds an entry. */
struct holder {
    uint64_t user;
    size_t bytes;
    struct list holds; /* the least recently used first */
};

/* Records that one user holds one entry. */
struct hold {
    struct hold_key {
        struct holder *holder;
        struct cache_entry *entry;
    } key;
    struct list of_holder, of_entry;
};

/* The memory for the bookkeeping of one hold. It includes a holder, because each hold may be its user's only
 * one. */
enum { HOLD_BYTES = sizeof(struct hold) + sizeof(struct holder) + 4 * sizeof(struct map_row) };

void fair_cache_init(struct fair_cache *c, struct heap *heap, uint64_t seed)
{
    *c = (struct fair_cache){0};
    map_init(&c->users, heap, seed);
    map_init(&c->holds, heap, seed);
}

void fair_cache_drop(struct fair_cache *c)
{
    ASSERT(c->bytes == 0 && c->users.count == 0 && c->holds.count == 0);
    map_drop(&c->users);
    map_drop(&c->holds);
}

void cache_entry_init(struct cache_entry *e)
{
    e->bytes = 0;
    list_init(&e->holds);
}

static struct holder *find_or_add_holder(struct fair_cache *c, uint64_t user)
{
    struct holder *u = map_get(&c->users, slice_of(&user, sizeof(user)));

    if (u)
        return u;
    u = heap_alloc(c->users.heap, sizeof(*u));
    u->user = user;
    list_init(&u->holds);
    map_put(&c->users, slice_of(&u->user, sizeof(u->user)), u);
    return u;
}

/* The cache counts an entry's bytes once, however many users hold the entry. Each holder counts them in
 * full. */
static struct hold *add_hold(struct fair_cache *c, struct hold_key key)
{
    struct hold *h = heap_alloc(c->holds.heap, sizeof(*h));

    h->key = key;
    c->bytes += HOLD_BYTES + (cache_entry_is_held(key.entry) ? 0 : key.entry->bytes);
    key.holder->bytes += HOLD_BYTES + key.entry->bytes;
    list_add(&key.entry->holds, &h->of_entry);
    list_init(&h->of_holder);
    map_put(&c->holds, slice_of(&h->key, sizeof(h->key)), h);
    return h;
}

static void remove_hold(struct fair_cache *c, struct hold *h)
{
    struct holder *u = h->key.holder;
    const struct cache_entry *e = h->key.entry;

    list_remove(&h->of_holder);
    list_remove(&h->of_entry);
    heap_free(c->holds.heap, map_remove(&c->holds, slice_of(&h->key, sizeof(h->key))));
    c->bytes -= HOLD_BYTES + (cache_entry_is_held(e) ? 0 : e->bytes);
    u->bytes -= HOLD_BYTES + e->bytes;
    ASSERT((u->bytes == 0) == list_empty(&u->holds));
    if (u->bytes == 0)
        heap_free(c->users.heap, map_remove(&c->users, slice_of(&u->user, sizeof(u->user))));
}

void fair_cache_use(struct fair_cache *c, struct cache_entry *e, uint64_t user)
{
    const struct hold_key key = {find_or_add_holder(c, user), e};
    struct hold *h = map_get(&c->holds, slice_of(&key, sizeof(key)));

    if (!h)
        h = add_hold(c, key);
    list_remove(&h->of_holder);
    list_add(&key.holder->holds, &h->of_holder);
}

void fair_cache_resize(struct fair_cache *c, struct cache_entry *e, size_t bytes)
{
    list_each (it, &e->holds) {
        struct holder *u = container_of(it, struct hold, of_entry)->key.holder;

        u->bytes = u->bytes - e->bytes + bytes;
    }
    if (cache_entry_is_held(e))
        c->bytes = c->bytes - e->bytes + bytes;
    e->bytes = bytes;
}

void fair_cache_remove(struct fair_cache *c, struct cache_entry *e)
{
    for (struct hold *h; (h = list_first(&e->holds, struct hold, of_entry));)
        remove_hold(c, h);
}

static struct holder *find_largest_holder(const struct fair_cache *c)
{
    struct holder *largest = NULL;

    map_each (struct holder, u, &c->users)
        if (!largest || u->bytes > largest->bytes)
            largest = u;
    ASSERT(largest);
    return largest;
}

struct cache_entry *fair_cache_evict(struct fair_cache *c, size_t bytes_max)
{
    while (c->bytes > bytes_max) {
        struct hold *oldest = container_of(find_largest_holder(c)->holds.next, struct hold, of_holder);
        struct cache_entry *e = oldest->key.entry;

        remove_hold(c, oldest);
        if (!cache_entry_is_held(e))
            return e;
    }
    return NULL;
}
