/* A week in the life of a large cluster: three zones, 5,000 partitions, 33 MB/s on average with daily peaks. A few small topics have most
 * of the traffic, and 300 topics have one partition. The replicas measure with the product's meter, and the balancer's steps succeed at
 * once. The judge's arithmetic is this file's own, and it counts consumers, of which the balancer knows nothing. */
#include "broker/data/replica/traffic_meter.h"
#include "cluster/balance.h"
#include "tests/check.h"
#include <stdlib.h>

enum { BROKERS_MAX = 9, ZONES = 3, PARTITIONS = 5000, SINGLE_TOPICS = 300, BUSY_TOPICS = 5, DAY_HOURS = 24 };
static const int64_t HOUR_MS = 3600000, DISK_BYTES = INT64_C(40) << 40;

struct flow {
    double bytes_per_s; /* on average */
    int peak_hour, consumers, retention_hours;
    struct traffic_meter meters[ZONES]; /* of the replica in each zone */
};

struct cluster {
    struct arena arena;
    struct test_random random;
    struct view view;
    struct view_broker brokers[BROKERS_MAX];
    struct view_dir dirs[BROKERS_MAX];
    struct view_partition partitions[PARTITIONS];
    struct view_replica replicas[PARTITIONS][ZONES];
    struct flow flows[PARTITIONS];
    bool is_under_way;
    int hour, steps;
    int64_t copied;
};

struct trial {
    int old, brokers; /* the replicas begin on the first `old` brokers */
};

static int below(struct cluster *c, int n)
{
    return (int)test_random_below(&c->random, (uint64_t)n);
}

/* A broker's zone is its id modulo 3. The partitions' traffic differs by a factor of up to 3. */
static void add_topic(struct cluster *c, int old, int partitions, double bytes_per_s, int retention_hours)
{
    const char *name = arena_printf(&c->arena, "topic%05d", c->view.n_partitions);
    const int peak_hour = below(c, DAY_HOURS), consumers = 1 + below(c, 3);

    for (int id = 0; id < partitions && c->view.n_partitions < PARTITIONS; id++) {
        const int i = c->view.n_partitions++, first_zone = below(c, ZONES);

        c->flows[i] = (struct flow){bytes_per_s / partitions * (50 + below(c, 100)) / 100,
                                    peak_hour,
                                    consumers,
                                    retention_hours,
                                    {{0}}};
        c->partitions[i] =
            (struct view_partition){.topic = SLICE(name), .id = id, .v = c->replicas[i], .n = ZONES};
        for (int k = 0; k < ZONES; k++)
            c->replicas[i][k] =
                (struct view_replica){.broker = (first_zone + k) % ZONES + ZONES * below(c, old / ZONES),
                                      .in_sync = true,
                                      .dir = SLICE("/data")};
        c->partitions[i].leader = c->replicas[i][0].broker;
    }
}

static struct cluster *cluster_new(const struct trial *trial, struct test_random random)
{
    struct heap *heap = heap_new(true);
    struct cluster *c = heap_alloc(heap, sizeof(*c));

    arena_init(&c->arena, heap, SIZE_MAX);
    c->random = random;
    c->view = (struct view){.brokers = c->brokers, .n_brokers = trial->brokers, .partitions = c->partitions};
    for (int id = 0; id < trial->brokers; id++)
        c->brokers[id] = (struct view_broker){
            .id = id, .rack = slice_of(&"abc"[id % ZONES], 1), .dirs = &c->dirs[id], .n_dirs = 1};
    for (int i = 0; i < BUSY_TOPICS; i++)
        add_topic(c, trial->old, 4 + below(c, 21), 4.8e6, i % 2 ? 6 : 168);
    for (int i = 0; i < SINGLE_TOPICS; i++)
        add_topic(c, trial->old, 1, i < 4 ? 5e5 : 10 << below(c, 12), 168);
    while (c->view.n_partitions < PARTITIONS)
        add_topic(c, trial->old, 2 + below(c, 48), 100 << below(c, 12), 168 << below(c, 3));
    return c;
}

/* One hour of the day has ten times the average. */
static double bytes_in_hour(const struct flow *f, int hour)
{
    const bool is_peak = (hour + 10 * DAY_HOURS) % DAY_HOURS == f->peak_hour;

    return 3600 * f->bytes_per_s * (is_peak ? 10 : 14.0 / 23);
}

static int64_t size_now(const struct cluster *c, const struct flow *f)
{
    const int whole_days = f->retention_hours / DAY_HOURS;
    double bytes = 3600 * f->bytes_per_s * DAY_HOURS * whole_days;

    for (int ago = 1; ago <= f->retention_hours % DAY_HOURS; ago++)
        bytes += bytes_in_hour(f, c->hour - ago);
    return (int64_t)bytes;
}

/* As the brokers would report it now. */
static void report(struct cluster *c)
{
    for (int id = 0; id < c->view.n_brokers; id++)
        c->dirs[id] = (struct view_dir){.path = SLICE("/data"), .total = DISK_BYTES, .usable = DISK_BYTES};
    for (int i = 0; i < PARTITIONS; i++) {
        struct view_partition *p = &c->partitions[i];
        const int64_t size = size_now(c, &c->flows[i]);

        p->traffic = (struct view_traffic){.measured = -1};
        for (int k = 0; k < ZONES; k++) {
            traffic_meter_advance(&c->flows[i].meters[k], c->hour * HOUR_MS, DAY_HOURS * HOUR_MS, size);
            const struct traffic t = traffic_meter_read(&c->flows[i].meters[k], c->hour * HOUR_MS);

            if (t.measured > p->traffic.measured)
                p->traffic = (struct view_traffic){t.bytes_per_s, t.growth, t.measured};
            p->v[k].size = size;
            c->dirs[p->v[k].broker].usable -= size;
        }
    }
}

static void take_step(struct cluster *c, const struct balance_step *step)
{
    const ptrdiff_t i = step->partition - c->partitions;

    for (int k = 0; k < ZONES; k++)
        c->replicas[i][k].broker = step->replicas[k];
    c->partitions[i].leader = step->replicas[0];
    if (step->to >= 0) {
        CHECK_EQ(step->to % ZONES, step->from % ZONES);
        c->flows[i].meters[step->to % ZONES] = (struct traffic_meter){0};
    }
    c->copied += step->bytes;
    c->steps++;
}

static void run_to_rest(struct cluster *c)
{
    struct arena a;

    arena_init(&a, c->arena.heap, SIZE_MAX);
    for (int rounds = 0, steps = 1; steps > 0; rounds++) {
        report(c);
        const struct balance_round round = balance_next(
            &a,
            &(struct balance_input){.view = &c->view, .copies_max = 256, .is_under_way = c->is_under_way});

        CHECK(rounds < 500 && !round.pause && !round.obstacle);
        steps = round.steps.n;
        c->is_under_way &= steps > 0;
        for (int i = 0; i < steps; i++) {
            c->is_under_way |= round.steps.v[i].to >= 0;
            take_step(c, &round.steps.v[i]);
        }
        arena_reset(&a);
    }
    arena_drop(&a);
}

/* No day is quite like the other: each hour of each partition is up to a fifth above or below its usual traffic. */
static void pass_hour(struct cluster *c)
{
    for (struct flow *f = c->flows; f < c->flows + PARTITIONS; f++) {
        const int64_t bytes = (int64_t)(bytes_in_hour(f, c->hour) * (80 + below(c, 41)) / 100);

        for (int k = 0; k < ZONES; k++)
            f->meters[k].received += bytes;
    }
    c->hour++;
}

static void run_until(struct cluster *c, int hour)
{
    for (run_to_rest(c); c->hour < hour; run_to_rest(c))
        pass_hour(c);
}

/* Of the broker that is furthest from the mean, in percent. */
static double find_deviation(const struct cluster *c, bool of_bytes)
{
    double load[BROKERS_MAX] = {0}, mean = 0, furthest = 0;

    for (int i = 0; i < PARTITIONS; i++)
        for (int k = 0; k < ZONES; k++) {
            const struct flow *f = &c->flows[i];
            const int copies = k == 0 ? 1 + (ZONES - 1) + f->consumers : 1;
            const double amount = of_bytes ? (double)size_now(c, f) : copies * f->bytes_per_s;

            load[c->replicas[i][k].broker] += amount;
            mean += amount / c->view.n_brokers;
        }
    for (int id = 0; id < c->view.n_brokers; id++)
        if (__builtin_fabs(load[id] - mean) > furthest)
            furthest = __builtin_fabs(load[id] - mean);
    return 100 * furthest / mean;
}

static const struct trial TRIALS[] = {{3, 6}, {6, 6}, {6, 9}};

/* After a day, each broker's traffic is within a fifth of the mean. The rest of the week moves nothing, and neither does the day after a
 * rolling restart, while the brokers measure anew. FULL_SIZE in the environment draws more clusters, as `make soak` does. */
TEST_LONG_EACH(balance_traffic, a_week_moves_nothing_after_its_first_day, TRIALS)
{
    struct test_random random = {0};

    for (int drawn = 0; drawn < (getenv("FULL_SIZE") ? 20 : 3); drawn++) {
        struct cluster *c = cluster_new(row, random);
        const double before = find_deviation(c, false);

        run_until(c, DAY_HOURS);
        printf("%d to %d brokers: traffic from %.0f %% to %.0f %% off the mean, bytes %.0f %%; %d steps, "
               "%.1f TB\n",
               row->old, row->brokers, before, find_deviation(c, false), find_deviation(c, true), c->steps,
               (double)c->copied / 1e12);
        fflush(stdout);
        CHECK(find_deviation(c, false) <= 20);
        c->steps = 0;
        run_until(c, 7 * DAY_HOURS);
        CHECK_EQ(c->steps, 0);
        for (struct flow *f = c->flows; f < c->flows + PARTITIONS; f++)
            memset(f->meters, 0, sizeof(f->meters));
        report(c);
        pass_hour(c);
        run_until(c, 8 * DAY_HOURS - 1);
        CHECK_EQ(c->steps, 0);
        random = c->random;
        heap_drop(c->arena.heap);
    }
}
