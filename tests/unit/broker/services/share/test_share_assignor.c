/* The assignor `simple` of share groups. */
#include "broker/services/group/group_internal.h"
#include "tests/check.h"

enum { TOPICS = 3, MEMBERS_MAX = 1000 };

struct sharing {
    struct heap *heap;
    struct arena arena;
    struct assignor_topic topics[TOPICS];
    struct assignor_member *members;
    struct assignment ready;
};

/* All members subscribe to all topics. */
static void sharing_init(struct sharing *s, int32_t partitions)
{
    static const int32_t all[TOPICS] = {0, 1, 2};

    *s = (struct sharing){.heap = heap_new(false)};
    arena_init(&s->arena, s->heap, SIZE_MAX);
    s->ready = assignment_alloc(&s->arena, partitions);
    for (int i = 0; i < TOPICS; i++) {
        s->topics[i] =
            (struct assignor_topic){.id = {{(uint8_t)(i + 1)}}, .partitions = (partitions + i) / TOPICS};
        for (int32_t j = 0; j < s->topics[i].partitions; j++)
            s->ready.v[s->ready.n++] = (struct assigned){.topic_id = s->topics[i].id, .partition = j};
    }
    s->members = arena_array(&s->arena, s->members[0], MEMBERS_MAX);
    for (int i = 0; i < MEMBERS_MAX; i++)
        s->members[i] = (struct assignor_member){.topics = all, .topics_n = TOPICS};
}

static void sharing_drop(struct sharing *s)
{
    arena_drop(&s->arena);
    heap_drop(s->heap);
}

/* Assigns to the first n members. Returns how many partitions they have lost. */
static int32_t assign(struct sharing *s, int32_t n)
{
    struct assignor_task task = {s->topics, TOPICS, s->members, n, &s->arena};
    int32_t lost = 0;

    assign_simple(&task, s->ready);
    for (struct assignor_member *m = s->members; m < s->members + n; m++) {
        lost += assignment_union(&s->arena, m->before, m->after).n - m->after.n;
        m->before = m->after;
    }
    return lost;
}

/* Whatever the members had before, every partition has a member, no member is idle, and none has two more than another. A second run
 * takes nothing away. */
TEST(share_assignor, assignments_are_complete_balanced_and_stable)
{
    struct test_random random = {1};

    for (int32_t partitions = 1; partitions <= 20; partitions++) {
        struct sharing s;

        sharing_init(&s, partitions);
        for (int round = 0; round < 100; round++) {
            int32_t n = 1 + (int32_t)(test_random_next(&random) % 30);
            int32_t least = n < partitions ? partitions / n : 1;
            struct assignment all = {0};

            (void)assign(&s, n);
            for (int32_t i = 0; i < n; i++) {
                CHECK(s.members[i].after.n == least || s.members[i].after.n == least + 1);
                all = assignment_union(&s.arena, all, s.members[i].after);
            }
            CHECK_EQ(all.n, partitions);
            CHECK_EQ(assign(&s, n), 0);
        }
        sharing_drop(&s);
    }
}

/* The others lose only what a new member needs, and nothing when a member leaves. */
TEST(share_assignor, few_partitions_move)
{
    struct sharing s;

    sharing_init(&s, 12);
    (void)assign(&s, 3);
    CHECK_EQ(assign(&s, 4), 3);
    CHECK_EQ(assign(&s, 3), 0);
    sharing_drop(&s);
}

/* A topic is divided among its own subscribers. A member loses the topics that it has given up. */
TEST(share_assignor, members_get_only_their_topics)
{
    struct sharing s;

    sharing_init(&s, 12);
    (void)assign(&s, 2);
    s.members[1].topics_n = 1;
    (void)assign(&s, 2);
    CHECK(s.members[0].after.n == 10 && s.members[1].after.n == 2);
    CHECK(uuid_eq(s.members[1].after.v[1].topic_id, s.topics[0].id));
    sharing_drop(&s);
}

static clock_t time_assignments(int members)
{
    struct sharing s;
    clock_t began = clock();

    sharing_init(&s, 100 * members);
    (void)assign(&s, members / 2);
    (void)assign(&s, members);
    sharing_drop(&s);
    return clock() - began;
}

/* The time grows with members plus partitions, and not with their product. */
TEST(share_assignor, large_groups_take_linear_time)
{
    test_check_linear(time_assignments, MEMBERS_MAX, 20);
}
