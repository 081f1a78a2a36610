#include "broker/services/group/group_internal.h"
#include <stdlib.h>

/* The assignor `simple` of share groups. Topics with the same subscribers form a pool. If a pool has more
 * members than partitions, each partition goes to several members: to as few as leave no member idle.
 * Always, within a pool: every partition has a member, every member has a partition, and no member has two
 * more than another. */

struct shared_partition {
    const struct assigned *id;
    /* The indices of the members that had the partition. An entry becomes -1 once that member has kept it. */
    VECTOR(int32_t) before;
    int32_t members; /* how many members have got the partition so far */
};

struct shared_topic {
    struct slice subscribers;            /* a bit for each member */
    struct shared_partition *partitions; /* the topic's partitions that may be assigned */
    int32_t n;
    int32_t index; /* in assignor_task.topics */
};

struct sharing_member {
    VECTOR(struct assigned) after;       /* the member's new assignment, from all pools */
    int32_t count;                       /* how many partitions the member has in the current pool */
    const struct shared_partition *last; /* the partition that the member got last */
};

/* The pool that is being assigned. One such struct serves all pools in turn. */
struct assignor_pool {
    struct arena *arena;
    struct sharing_member *all; /* all members of the group, also those outside this pool */
    struct slice subscribers;
    VECTOR(struct sharing_member *) members;
    VECTOR(struct shared_partition *) partitions;
    int32_t sharing; /* how many members each partition gets */
};

static bool has_bit(struct slice bits, int32_t i)
{
    return bits.p[i / 8] & (1 << (i % 8));
}

/* ---- One pool ---- */

static void give(struct assignor_pool *pool, struct sharing_member *m, struct shared_partition *p)
{
    *vector_add(pool->arena, &m->after) = *p->id;
    m->count++;
    m->last = p;
    p->members++;
}

/* Gives members back the partitions that they had, until a member has `quota` partitions. At most `budget`
 * partitions are given in all. */
static void keep_partitions(struct assignor_pool *pool, int32_t quota, int32_t budget)
{
    each_value (p, pool->partitions) {
        for (int32_t j = 0; j < p->before.n && p->members < pool->sharing && budget > 0; j++) {
            int32_t member = p->before.v[j];

            if (member >= 0 && has_bit(pool->subscribers, member) && pool->all[member].count < quota) {
                give(pool, &pool->all[member], p);
                p->before.v[j] = -1;
                budget--;
            }
        }
    }
}

/* Fills each member up to `quota` while partitions lack members. Where partitions are shared, the quota is at
 * most 2. So `last` is enough to keep a member from getting the same partition twice. */
static void fill_members(struct assignor_pool *pool, int32_t quota)
{
    int32_t first_open = 0; /* the partitions before this one have all their members */

    each_value (m, pool->members) {
        for (int32_t j = first_open; j < pool->partitions.n && m->count < quota; j++) {
            struct shared_partition *p = pool->partitions.v[j];

            if (p->members < pool->sharing && p != m->last)
                give(pool, m, p);
            if (p->members == pool->sharing && j == first_open)
                first_open++;
        }
    }
}

/* Assigns one pool. For example, 5 members and 3 partitions give 2 members for each partition, and so 6
 * slots: each member gets 1 partition, and one member gets a second. Members keep their old partitions
 * first. */
static void assign_pool(struct assignor_pool *pool, int32_t all_n)
{
    pool->members.n = 0;
    for (int32_t i = 0; i < all_n; i++) {
        pool->all[i].count = 0;
        if (has_bit(pool->subscribers, i))
            *vector_add(pool->arena, &pool->members) = &pool->all[i];
    }
    if (pool->members.n == 0 || pool->partitions.n == 0)
        return;
    pool->sharing = (pool->members.n + pool->partitions.n - 1) / pool->partitions.n;
    const int32_t slots = pool->sharing * pool->partitions.n;
    const int32_t quota = slots / pool->members.n;
    keep_partitions(pool, quota, slots);
    keep_partitions(pool, quota + 1, slots % pool->members.n);
    fill_members(pool, quota);
    fill_members(pool, quota + 1);
}

/* ---- Finding the pools ---- */

/* Returns an entry for each partition in `ready`, with the members that had that partition before. */
static struct shared_partition *list_partitions(const struct assignor_task *t, struct assignment ready)
{
    struct shared_partition *v = arena_array(t->arena, v[0], ready.n);

    for (int32_t i = 0; i < ready.n; i++)
        v[i].id = &ready.v[i];
    for (int32_t i = 0; i < t->members_n; i++)
        each (had, t->members[i].before) {
            const struct assigned *p = assignment_find(ready, had->topic_id, had->partition);

            if (p)
                *vector_add(t->arena, &v[p - ready.v].before) = i;
        }
    return v;
}

static int pool_order(const void *a, const void *b)
{
    const struct shared_topic *x = a;
    const struct shared_topic *y = b;
    int c = slice_cmp(x->subscribers, y->subscribers);

    return c ? c : x->index - y->index;
}

/* Returns the task's topics, with those of one pool next to each other. */
static struct shared_topic *list_topics(const struct assignor_task *t, struct assignment ready)
{
    struct shared_partition *partitions = list_partitions(t, ready);
    struct shared_topic *v = arena_array(t->arena, v[0], t->topics_n);
    size_t bytes = (size_t)t->members_n / 8 + 1;

    for (int32_t i = 0, at = 0; i < t->topics_n; i++) {
        const struct assigned first = {.topic_id = t->topics[i].id};
        const struct assigned end = {.topic_id = t->topics[i].id, .partition = t->topics[i].partitions};

        while (at < ready.n && assigned_cmp(&ready.v[at], &first) < 0)
            at++;
        v[i] = (struct shared_topic){.subscribers = slice_of(arena_alloc(t->arena, bytes), bytes),
                                     .partitions = partitions + at,
                                     .index = i};
        for (; at < ready.n && assigned_cmp(&ready.v[at], &end) < 0; at++)
            v[i].n++;
    }
    for (int32_t i = 0; i < t->members_n; i++)
        for (int32_t j = 0; j < t->members[i].topics_n; j++)
            v[t->members[i].topics[j]].subscribers.p[i / 8] |= (uint8_t)(1 << i % 8);
    qsort(v, (size_t)t->topics_n, sizeof(v[0]), pool_order);
    return v;
}

void assign_simple(struct assignor_task *t, struct assignment ready)
{
    const struct shared_topic *topics = list_topics(t, ready);
    struct assignor_pool pool = {.arena = t->arena, .all = arena_array(t->arena, pool.all[0], t->members_n)};

    for (int32_t i = 0; i < t->topics_n;) {
        pool.subscribers = topics[i].subscribers;
        pool.partitions.n = 0;
        for (; i < t->topics_n && slice_eq(topics[i].subscribers, pool.subscribers); i++)
            for (int32_t j = 0; j < topics[i].n; j++)
                *vector_add(t->arena, &pool.partitions) = &topics[i].partitions[j];
        assign_pool(&pool, t->members_n);
    }
    for (int32_t i = 0; i < t->members_n; i++)
        t->members[i].after =
            assignment_normalize((struct assignment){pool.all[i].after.v, pool.all[i].after.n});
}
