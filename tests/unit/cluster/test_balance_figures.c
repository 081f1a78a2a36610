/* Measures the planner alone: rounds of balance_next() on a made-up cluster, whose steps succeed at once. All arithmetic is this file's own. */
#include "cluster/balance.h"
#include "tests/check.h"
#include <stdlib.h>

enum { BROKERS_MAX = 50, REPLICAS = 3, TOPIC_PARTITIONS = 100 };
static const int64_t DISK_BYTES = INT64_C(1) << 46;

enum start {
    GROWTH,  /* the last fifth of the brokers is empty */
    DRAIN,   /* it is to leave */
    LOPSIDED /* the first brokers have several times as much as the last */
};
static const char *const start_names[] = {"growth", "drain", "lopsided"};

struct trial {
    enum start start;
    int racks; /* 0: none */
};

struct cluster {
    struct trial trial;
    struct arena arena;
    struct test_random random;
    struct view view;
    int staying; /* the brokers from 0 up to here */
    int64_t bytes[BROKERS_MAX];
};

/* Without racks, each broker counts as one. */
static int rack_of(const struct cluster *c, int broker)
{
    return c->trial.racks ? broker % c->trial.racks : broker;
}

static bool shares_a_rack(const struct cluster *c, const struct view_partition *p, int replica)
{
    for (int i = 0; i < replica; i++)
        if (rack_of(c, p->v[i].broker) == rack_of(c, p->v[replica].broker))
            return true;
    return false;
}

static int below(struct cluster *c, int n)
{
    return (int)test_random_below(&c->random, (uint64_t)n);
}

static int draw_broker(struct cluster *c)
{
    const int n = c->view.n_brokers, one = below(c, c->trial.start == GROWTH ? n * 4 / 5 : n),
              other = below(c, n);

    return c->trial.start == LOPSIDED ? min(one, other) : one;
}

/* The topics' sizes differ by a factor of 4,000, and those of a topic's partitions by 4. */
static void add_topic(struct cluster *c)
{
    const char *name = arena_printf(&c->arena, "topic%06d", c->view.n_partitions);
    const int64_t unit = INT64_C(10000) << below(c, 13);

    for (int id = 0; id < TOPIC_PARTITIONS; id++) {
        struct view_partition *p = &c->view.partitions[c->view.n_partitions++];
        const int64_t size = unit * (100 + below(c, 300));

        *p = (struct view_partition){.topic = SLICE(name), .id = id, .n = REPLICAS, .min_isr = 2};
        p->v = arena_array(&c->arena, *p->v, REPLICAS);
        for (int i = 0; i < REPLICAS; i++) {
            do
                p->v[i] = (struct view_replica){
                    .broker = draw_broker(c), .in_sync = true, .size = size, .dir = SLICE("/data")};
            while (shares_a_rack(c, p, i));
            c->bytes[p->v[i].broker] += size;
        }
        p->leader = p->v[0].broker;
    }
}

static void fill_view(struct cluster *c, int brokers, int partitions)
{
    c->view.brokers = arena_array(&c->arena, *c->view.brokers, brokers);
    c->view.partitions = arena_array(&c->arena, *c->view.partitions, partitions);
    for (int id = 0; id < brokers; id++) {
        struct view_broker *b = &c->view.brokers[c->view.n_brokers++];

        *b = (struct view_broker){.id = id, .dirs = arena_alloc(&c->arena, sizeof(*b->dirs)), .n_dirs = 1};
        b->rack = c->trial.racks ? slice_of(&"abcde"[rack_of(c, id)], 1) : SLICE_NULL;
    }
    while (c->view.n_partitions < partitions)
        add_topic(c);
}

/* Returns the bytes that it copies. */
static int64_t take_step(struct cluster *c, const struct balance_step *step)
{
    struct view_partition *p = &c->view.partitions[step->partition - c->view.partitions];
    int copies = 0;

    for (int i = 0; i < REPLICAS; i++)
        copies += !view_replica(p, step->replicas[i]);
    CHECK(copies <= 1);
    for (int i = 0; i < REPLICAS; i++) {
        c->bytes[p->v[i].broker] -= p->v[i].size;
        p->v[i].broker = step->replicas[i];
        c->bytes[p->v[i].broker] += p->v[i].size;
        CHECK(!shares_a_rack(c, p, i));
    }
    p->leader = p->v[0].broker;
    return copies * p->v[0].size;
}

struct effort {
    int rounds, steps;
    int64_t bytes;
    clock_t longest_round;
};

static struct effort run_to_rest(struct cluster *c, int copies_max)
{
    int32_t leaving[BROKERS_MAX];
    struct balance_input in = {.view = &c->view, .leaving.v = leaving, .copies_max = copies_max};
    struct effort e = {0};
    struct arena a;

    for (int id = c->staying; id < c->view.n_brokers; id++)
        leaving[in.leaving.n++] = id;
    arena_init(&a, c->arena.heap, SIZE_MAX);
    do {
        for (int id = 0; id < c->view.n_brokers; id++)
            c->view.brokers[id].dirs[0] = (struct view_dir){
                .path = SLICE("/data"), .total = DISK_BYTES, .usable = DISK_BYTES - c->bytes[id]};
        const clock_t began = clock();
        const struct balance_round round = balance_next(&a, &in);
        const clock_t took = clock() - began;

        CHECK(!round.pause && !round.obstacle && ++e.rounds < c->view.n_partitions);
        e.longest_round = max(e.longest_round, took);
        e.steps += round.steps.n;
        for (int i = 0; i < round.steps.n; i++)
            e.bytes += take_step(c, &round.steps.v[i]);
        in.is_under_way = round.steps.n > 0;
        arena_reset(&a);
    } while (in.is_under_way);
    return e;
}

/* No plan that brings each staying broker within `slack` of the mean can copy less: what brokers have too much must go, and what they lack
 * must come. */
static int64_t find_lower_bound(const struct cluster *start, int64_t mean, int64_t slack)
{
    int64_t surplus = 0, lack = 0;

    for (int id = 0; id < start->view.n_brokers; id++) {
        surplus += id < start->staying ? max(start->bytes[id] - mean - slack, 0) : start->bytes[id];
        lack += id < start->staying ? max(mean - slack - start->bytes[id], 0) : 0;
    }
    return max(surplus, lack);
}

static void measure(const struct trial *trial, int brokers, int partitions, int copies_max)
{
    struct cluster c = {.trial = *trial, .staying = trial->start == DRAIN ? brokers * 4 / 5 : brokers};
    int64_t mean = 0, furthest = 0;

    arena_init(&c.arena, heap_new(true), SIZE_MAX);
    fill_view(&c, brokers, partitions);
    for (int id = 0; id < brokers; id++)
        mean += c.bytes[id] / c.staying;
    const int64_t necessary = find_lower_bound(&c, mean, mean / 10);
    const struct effort e = run_to_rest(&c, copies_max);

    for (int id = 0; id < c.staying; id++)
        furthest = max(furthest, llabs(c.bytes[id] - mean));
    printf("%s, %d brokers, %d racks, %d partitions: within %.1f %% of the mean, %.2f times the necessary "
           "bytes, "
           "%d steps in %d rounds of at most %.0f ms\n",
           start_names[trial->start], brokers, trial->racks, partitions,
           100 * (double)furthest / (double)mean, (double)e.bytes / (double)necessary, e.steps, e.rounds,
           1000 * (double)e.longest_round / CLOCKS_PER_SEC);
    fflush(stdout);
    CHECK(furthest <= mean / 10);
    CHECK(e.bytes <= necessary / 10 * 13);
    for (int id = c.staying; id < brokers; id++)
        CHECK_EQ(c.bytes[id], 0);
    CHECK_EQ(run_to_rest(&c, copies_max).steps, 0);
    heap_drop(c.arena.heap);
}

static const struct trial trials[] = {{GROWTH, 0}, {GROWTH, 3},   {GROWTH, 5},   {DRAIN, 0},   {DRAIN, 3},
                                      {DRAIN, 5},  {LOPSIDED, 0}, {LOPSIDED, 3}, {LOPSIDED, 5}};

/* Rounds come to rest with every broker within a tenth of the mean, and copy at most 1.3 times the bytes that are necessary for that.
 * FULL_SIZE in the environment chooses 50 brokers and 50,000 partitions, as `make soak` does. */
TEST_LONG_EACH(balance_figures, ends_near_the_mean_and_copies_little, trials)
{
    if (getenv("FULL_SIZE"))
        measure(row, BROKERS_MAX, 50000, 256);
    else
        measure(row, 15, 1500, 8);
}
