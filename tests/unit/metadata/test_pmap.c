#include "base/check.h"
#include "metadata/pmap.h"
#include "tests/check.h"

enum { KEYS = 4000 };

struct number {
    struct pval ref;
    uint8_t key[2];
    uint32_t value;
};

static struct slice number_key(const struct pval *v)
{
    return slice_of(((const struct number *)v)->key, 2);
}

static void number_drop(struct free_list *g, struct pval *v)
{
    heap_free(g->heap, v);
}

static struct pval *number_copy(struct free_list *g, const struct pval *v)
{
    struct number *n = heap_alloc(g->heap, sizeof(*n));

    *n = *(const struct number *)v;
    n->ref.refs = 1;
    return &n->ref;
}

static const struct pmap_kind NUMBERS = {.key = number_key, .drop = number_drop, .copy = number_copy};

/* A map, and an array with its expected contents. */
struct pair {
    struct pmap map;
    uint32_t want[KEYS]; /* 0: absent */
};

static struct slice key_of(uint8_t to[2], int k)
{
    to[0] = (uint8_t)(k >> 8);
    to[1] = (uint8_t)k;
    return slice_of(to, 2);
}

static void put(struct free_list *g, struct pair *p, int k, uint32_t value)
{
    struct number *n = heap_alloc(g->heap, sizeof(*n));

    n->ref.refs = 1;
    n->value = value;
    (void)key_of(n->key, k);
    pmap_put(&p->map, g, &n->ref);
    p->want[k] = value;
}

static void check_pair(const struct pair *p)
{
    struct pmap_iter it = pmap_first(&p->map);
    uint8_t b[2];

    CHECK(pmap_is_valid(&p->map));
    for (int k = 0; k < KEYS; k++) {
        const struct number *n = (const struct number *)pmap_get(&p->map, key_of(b, k));

        CHECK_EQ(n ? n->value : 0, p->want[k]);
        if (n)
            CHECK((const struct number *)pmap_next(&it) == n);
    }
    CHECK(pmap_next(&it) == NULL);
}

static void change(struct free_list *g, struct pair *p, struct test_random *r, uint32_t value)
{
    int k = (int)test_random_below(r, KEYS);
    uint8_t b[2];
    struct pval *v;

    switch (test_random_below(r, 4)) {
    case 0:
        v = pmap_edit(&p->map, g, key_of(b, k));
        CHECK((v != NULL) == (p->want[k] != 0));
        if (v)
            ((struct number *)v)->value = p->want[k] = value;
        break;
    case 1:
        CHECK(pmap_remove(&p->map, g, key_of(b, k)) == (p->want[k] != 0));
        p->want[k] = 0;
        break;
    default:
        put(g, p, k, value);
    }
}

static void pair_copy(struct pair *to, const struct pair *from)
{
    memcpy(to->want, from->want, sizeof(to->want));
    to->map = pmap_ref(&from->map);
}

/* Putting, editing and removing values in a copy of a persistent map never changes the original. No memory leaks. */
TEST(pmap, copies_are_independent)
{
    enum { OLD = 6 };
    struct heap *h = heap_new(false);
    struct free_list g;
    struct pair *pairs = heap_array(h, struct pair, OLD);
    struct test_random r;

    free_list_init(&g, h);
    test_random_init(&r, 7);
    for (int i = 0; i < OLD; i++)
        pairs[i].map.kind = &NUMBERS;
    for (int round = 1; round < 60; round++) {
        int from = (int)test_random_below(&r, OLD), to = (int)test_random_below(&r, OLD);

        if (from != to) {
            pmap_drop(&pairs[to].map, &g);
            pair_copy(&pairs[to], &pairs[from]);
        }
        for (uint64_t n = test_random_below(&r, 700); n > 0; n--)
            change(&g, &pairs[to], &r, (uint32_t)round);
        for (int i = 0; i < OLD; i++)
            check_pair(&pairs[i]);
        (void)free_list_free_some(&g, 10);
    }
    for (int i = 0; i < OLD; i++)
        pmap_drop(&pairs[i].map, &g);
    free_list_drain(&g);
    heap_free(h, pairs);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}

/* Removing all keys in random order keeps the tree valid and frees every node. */
TEST(pmap, emptied_map_has_no_nodes)
{
    struct heap *h = heap_new(false);
    struct free_list g;
    struct pair *p = heap_alloc(h, sizeof(*p));
    struct test_random r;

    free_list_init(&g, h);
    test_random_init(&r, 11);
    p->map.kind = &NUMBERS;
    for (int k = 0; k < KEYS; k++)
        put(&g, p, k, 1);
    check_pair(p);
    while (p->map.count > 0) {
        int k = (int)test_random_below(&r, KEYS);
        uint8_t b[2];

        CHECK(pmap_remove(&p->map, &g, key_of(b, k)) == (p->want[k] != 0));
        p->want[k] = 0;
        if (p->map.count % 97 == 0)
            check_pair(p);
    }
    CHECK_EQ(pmap_count_nodes(&p->map), 0);
    heap_free(h, p);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}

/* Inserting keys in ascending order fills the tree nodes of a persistent map almost completely, so large metadata needs little memory. */
TEST(pmap, keys_in_order_fill_nodes)
{
    struct heap *h = heap_new(true);
    struct free_list g;
    struct pair *p = heap_alloc(h, sizeof(*p));

    free_list_init(&g, h);
    p->map.kind = &NUMBERS;
    for (int k = 0; k < KEYS; k++)
        put(&g, p, k, 1);
    CHECK(pmap_count_nodes(&p->map) < KEYS / 28);
    heap_drop(h);
}

struct diffed {
    uint32_t want[KEYS];
    int calls;
};

static void diff_each(void *arg, const struct pval *before, const struct pval *after)
{
    struct diffed *d = arg;
    const struct number *n = (const struct number *)(after ? after : before);
    int k = n->key[0] << 8 | n->key[1];

    CHECK_EQ(d->want[k], before ? ((const struct number *)before)->value : 0);
    d->want[k] = after ? n->value : 0;
    d->calls++;
}

/* Applying the diff between two maps to one of them gives the other. */
TEST(pmap, diff_applied_gives_the_other)
{
    struct heap *h = heap_new(true);
    struct free_list g;
    struct pair *a = heap_alloc(h, sizeof(*a)), *b = heap_alloc(h, sizeof(*b));
    struct diffed *d = heap_alloc(h, sizeof(*d));
    struct test_random r;

    free_list_init(&g, h);
    test_random_init(&r, 3);
    a->map.kind = &NUMBERS;
    for (int round = 1; round < 100; round++) {
        int changes = (int)test_random_below(&r, 300);

        pair_copy(b, a);
        for (int i = 0; i < changes; i++)
            change(&g, b, &r, (uint32_t)round);
        memcpy(d->want, a->want, sizeof(d->want));
        d->calls = 0;
        pmap_diff(&a->map, &b->map, diff_each, d);
        CHECK(memcmp(d->want, b->want, sizeof(d->want)) == 0);
        CHECK(d->calls <= changes);
        pmap_diff(&b->map, &a->map, diff_each, d);
        CHECK(memcmp(d->want, a->want, sizeof(d->want)) == 0);
        pmap_drop(&a->map, &g);
        *a = *b;
    }
    heap_drop(h);
}

/* pmap_from() starts at the first key that is equal to or greater than the given one. */
TEST(pmap, walk_from_key)
{
    struct heap *h = heap_new(true);
    struct free_list g;
    struct pair *p = heap_alloc(h, sizeof(*p));
    uint8_t b[2];

    free_list_init(&g, h);
    p->map.kind = &NUMBERS;
    for (int k = 0; k < KEYS; k += 3)
        put(&g, p, k, (uint32_t)k + 1);
    for (int k = 0; k + 3 < KEYS; k++) {
        struct pmap_iter it = pmap_from(&p->map, key_of(b, k));

        CHECK_EQ(((const struct number *)pmap_next(&it))->value, (k + 2) / 3 * 3 + 1);
        CHECK_EQ(((const struct number *)pmap_next(&it))->value, (k + 2) / 3 * 3 + 4);
    }
    heap_drop(h);
}

/* After pmap_skip_to(), an iterator continues as if it had started at that key. It never moves backwards. */
TEST(pmap, walk_skips_to_key)
{
    struct heap *h = heap_new(true);
    struct free_list g;
    struct pair *p = heap_alloc(h, sizeof(*p));
    uint8_t b[2];

    free_list_init(&g, h);
    p->map.kind = &NUMBERS;
    for (int k = 0; k < KEYS; k += 3)
        put(&g, p, k, (uint32_t)k + 1);
    for (int from = 0; from + 6 < KEYS; from += 3 * 13)
        for (int to = 0; to + 6 < KEYS; to += 11) {
            struct pmap_iter it = pmap_from(&p->map, key_of(b, from));
            int next = to <= from ? from + 3 : (to + 2) / 3 * 3;

            CHECK_EQ(((const struct number *)pmap_next(&it))->value, from + 1);
            pmap_skip_to(&it, key_of(b, to));
            CHECK_EQ(((const struct number *)pmap_next(&it))->value, next + 1);
            CHECK_EQ(((const struct number *)pmap_next(&it))->value, next + 4);
        }
    heap_drop(h);
}

/* A large map is freed a limited amount at a time. The limit counts the map's values as well as its tree nodes. */
TEST(pmap, a_large_map_is_freed_incrementally)
{
    enum { VALUES = 60000, STEP = 1000, VALUES_MAX = 8 * STEP };
    struct heap *h = heap_new(false);
    struct pmap m = {.kind = &NUMBERS};
    struct free_list g;
    int steps = 1;

    free_list_init(&g, h);
    for (int k = 0; k < VALUES; k++) {
        struct number *n = heap_alloc(h, sizeof(*n));

        n->ref.refs = 1;
        (void)key_of(n->key, k);
        pmap_put(&m, &g, &n->ref);
    }
    pmap_drop(&m, &g);
    for (; free_list_free_some(&g, STEP); steps++)
        ;
    CHECK(steps >= VALUES / VALUES_MAX);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}
