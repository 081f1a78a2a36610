#include "broker/services/group/assignor.h"
#include "tests/check.h"

enum { MEMBERS_MAX = 1001 };

struct group_spec {
    int partitions[3]; /* of the topics a, b, c; 0: no such topic */
    struct {
        const char *id, *instance;
        int topics; /* bits */
    } members[4];
};

struct task {
    struct heap *heap;
    struct arena arena;
    struct assignor_topic topics[3];
    struct assignor_member members[MEMBERS_MAX];
    int32_t indices[MEMBERS_MAX][3];
    struct assignor_task t;
};

static void task_init(struct task *k, const int partitions[3])
{
    *k = (struct task){.heap = heap_new(true)};
    arena_init(&k->arena, k->heap, SIZE_MAX);
    k->t = (struct assignor_task){.topics = k->topics, .members = k->members, .arena = &k->arena};
    for (; k->t.topics_n < 3 && partitions[k->t.topics_n]; k->t.topics_n++) {
        k->topics[k->t.topics_n].partitions = partitions[k->t.topics_n];
        k->topics[k->t.topics_n].id.b[0] = (uint8_t)('a' + k->t.topics_n);
    }
}

static void add_member(struct task *k, const char *id, const char *instance, int topics)
{
    struct assignor_member *m = &k->members[k->t.members_n];

    m->id = SLICE(id);
    m->instance_id = instance ? SLICE(instance) : SLICE_NULL;
    m->topics = k->indices[k->t.members_n];
    for (int i = 0; i < k->t.topics_n; i++)
        if (topics >> i & 1) {
            k->indices[k->t.members_n][m->topics_n++] = i;
            k->topics[i].subscribers++;
        }
    k->t.members_n++;
}

/* Results of Kafka 4.3.1's RangeAssignor. */
static const struct {
    struct group_spec group;
    const char *result;
} ranges[] = {
    {{{8, 2}, {{"m174", NULL, 3}, {"m273", NULL, 3}, {"m585", NULL, 3}}},
     "m174 a0 a1 a2 b0, m273 a3 a4 a5 b1, m585 a6 a7"},
    {{{5, 4}, {{"m156", NULL, 3}, {"m388", "i40891", 3}, {"new5", NULL, 3}}},
     "m156 a2 a3 b2, m388 a0 a1 b0 b1, new5 a4 b3"},
    {{{5, 7, 6}, {{"m321", "i747", 3}, {"m854", NULL, 6}, {"new0", NULL, 5}}},
     "m321 a0 a1 a2 b0 b1 b2 b3, m854 b4 b5 b6 c0 c1 c2, new0 a3 a4 c3 c4 c5"},
    {{{12, 13}, {{"m576", "i42247", 2}, {"m905", NULL, 3}, {"m908", "i56005", 3}, {"new8", NULL, 3}}},
     "m576 b0 b1 b2 b3, m905 a4 a5 a6 a7 b7 b8 b9, m908 a0 a1 a2 a3 b4 b5 b6, new8 a8 a9 a10 a11 b10 b11 "
     "b12"},
};

/* The range assignor produces the same assignments as Kafka's. */
TEST_EACH(assignor, range_matches_kafka, ranges)
{
    static struct task k;
    struct bytes out;

    task_init(&k, row->group.partitions);
    for (int i = 0; i < 4 && row->group.members[i].id; i++)
        add_member(&k, row->group.members[i].id, row->group.members[i].instance,
                   row->group.members[i].topics);
    assign_range(&k.t);
    bytes_init(&out, k.heap);
    for (int i = 0; i < k.t.members_n; i++) {
        bytes_printf(&out, "%s%s", i ? ", " : "", (const char *)k.members[i].id.p);
        for (int j = 0; j < k.members[i].after.n; j++)
            bytes_printf(&out, " %c%d", k.members[i].after.v[j].topic_id.b[0],
                         k.members[i].after.v[j].partition);
    }
    bytes_add(&out, "", 1);
    CHECK_STR((const char *)out.p, row->result);
    heap_drop(k.heap);
}

static int count_moved(const struct task *k)
{
    int n = 0;

    for (int i = 0; i < k->t.members_n; i++)
        for (int j = 0; j < k->members[i].after.n; j++) {
            bool had = false;
            for (int b = 0; b < k->members[i].before.n; b++)
                had = had || assigned_cmp(&k->members[i].before.v[b], &k->members[i].after.v[j]) == 0;
            n += !had;
        }
    return n;
}

static void reassign(struct task *k)
{
    for (int i = 0; i < k->t.members_n; i++)
        k->members[i].before = k->members[i].after;
    assign_uniform(&k->t);
}

/* When a member joins, the uniform assignor gives it partitions from the members that have the most. No other partition moves. */
TEST(assignor, uniform_moves_partitions_only_to_a_new_member)
{
    static struct task k;

    task_init(&k, (int[3]){30, 10});
    for (int i = 0; i < 4; i++)
        add_member(&k, "old", NULL, 3);
    reassign(&k);
    CHECK_EQ(count_moved(&k), 40);
    add_member(&k, "new", NULL, 3);
    reassign(&k);
    for (int i = 0; i < 5; i++)
        CHECK_EQ(k.members[i].after.n, 8);
    CHECK_EQ(count_moved(&k), 8);
    reassign(&k);
    CHECK_EQ(count_moved(&k), 0);
    heap_drop(k.heap);
}

/* The uniform assignor balances a group even if that takes a chain of moves between members with different subscriptions. */
TEST(assignor, uniform_balances_different_subscriptions)
{
    static struct task k;

    task_init(&k, (int[3]){4, 4, 1});
    add_member(&k, "a", NULL, 1);
    add_member(&k, "ab", NULL, 3);
    add_member(&k, "bc", NULL, 6);
    reassign(&k);
    for (int i = 0; i < 3; i++)
        CHECK_EQ(k.members[i].after.n, 3);
    heap_drop(k.heap);
}

/* The uniform assignor handles 1,000 members and 10,000 partitions quickly. */
TEST(assignor, uniform_is_fast_with_many_members)
{
    static struct task k;

    task_init(&k, (int[3]){10000});
    for (int i = 0; i < MEMBERS_MAX - 1; i++)
        add_member(&k, "one", NULL, 1);
    reassign(&k);
    add_member(&k, "new", NULL, 1);
    reassign(&k);
    CHECK_EQ(count_moved(&k), 9);
    heap_drop(k.heap);
}

/* With random subscriptions and earlier assignments, the uniform assignor assigns every partition. No member has two partitions more than
 * another member that could take one of them. */
TEST(assignor, uniform_balances_random_subscriptions)
{
    static struct task k;
    struct test_random r;

    test_random_init(&r, 1);
    for (int round = 0; round < 300; round++) {
        int partitions[3], all = 0;

        for (int i = 0; i < 3; i++)
            all += partitions[i] = 1 + (int)test_random_below(&r, 60);
        task_init(&k, partitions);
        add_member(&k, "first", NULL, 7);
        while (k.t.members_n < 20) {
            int assigned = 0;

            for (int n = 1 + (int)test_random_below(&r, 6); n > 0; n--)
                add_member(&k, "next", NULL, (int)test_random_below(&r, 8));
            reassign(&k);
            for (const struct assignor_member *a = k.members; a < k.members + k.t.members_n; a++) {
                assigned += a->after.n;
                for (const struct assignor_member *b = k.members; b < k.members + k.t.members_n; b++)
                    for (int i = 0; b->after.n + 2 <= a->after.n && i < b->topics_n * a->after.n; i++)
                        CHECK(a->after.v[i / b->topics_n].topic_id.b[0] != 'a' + b->topics[i % b->topics_n]);
            }
            CHECK_EQ(assigned, all);
        }
        heap_drop(k.heap);
    }
}
