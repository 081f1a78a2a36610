/* Rounds of balance_next() on made-up clusters. Every step of every test is checked against the invariants of balance.h. */
#include "cluster/balance.h"
#include "cluster/findings.h"
#include "cluster/plan.h"
#include "tests/check.h"
#include <stdlib.h>

enum { BROKERS_MAX = 12, PARTITIONS_MAX = 600, REPLICAS_MAX = 4 };
#define MB       INT64_C(1000000)
#define GB       (1000 * MB)
#define IDS(...) ((struct ids){(int32_t[]){__VA_ARGS__}, sizeof((int32_t[]){__VA_ARGS__}) / sizeof(int32_t)})

/* A broker's id is its index. */
struct world {
    struct arena arena;
    struct test_random random;
    const char *racks;
    struct view view;
    struct balance_input in;
    struct view_broker brokers[BROKERS_MAX];
    struct view_dir dirs[BROKERS_MAX][2];
    struct view_partition partitions[PARTITIONS_MAX];
    struct view_replica replicas[PARTITIONS_MAX][REPLICAS_MAX];
    int copies;
};

/* One letter for each broker's rack; '-': none. */
static struct world *world_new(const char *racks, int64_t disk)
{
    struct heap *heap = heap_new(true);
    struct world *w = heap_alloc(heap, sizeof(*w));

    arena_init(&w->arena, heap, SIZE_MAX);
    w->racks = racks;
    w->view =
        (struct view){.brokers = w->brokers, .n_brokers = (int)strlen(racks), .partitions = w->partitions};
    w->in = (struct balance_input){.view = &w->view, .copies_max = 4};
    for (int i = 0; racks[i]; i++) {
        w->brokers[i] = (struct view_broker){
            .id = i, .rack = slice_of(racks + i, racks[i] != '-'), .dirs = w->dirs[i], .n_dirs = 1};
        w->dirs[i][0] = (struct view_dir){.path = SLICE("/a"), .total = disk, .usable = disk};
        w->dirs[i][1] = (struct view_dir){.path = SLICE("/b"), .total = disk, .usable = disk};
    }
    return w;
}

static void world_drop(struct world *w)
{
    heap_drop(w->arena.heap);
}

static int below(struct world *w, int n)
{
    return (int)test_random_below(&w->random, (uint64_t)n);
}

static void resize(struct world *w, struct view_partition *p, int64_t size)
{
    for (int i = 0; i < p->n; i++) {
        w->dirs[p->v[i].broker][0].usable -= size - p->v[i].size;
        p->v[i].size = size;
    }
}

/* Adds partitions to a topic. Topics are the letters from 'a' to 'z', and come in their order. */
static void add(struct world *w, int topic, int count, int64_t size, struct ids brokers)
{
    while (count-- > 0) {
        const int id = w->view.n_partitions++;

        w->partitions[id] =
            (struct view_partition){.topic = slice_of(&"abcdefghijklmnopqrstuvwxyz"[topic - 'a'], 1),
                                    .id = id,
                                    .leader = brokers.v[0],
                                    .v = w->replicas[id],
                                    .n = brokers.n};
        for (int i = 0; i < brokers.n; i++)
            w->replicas[id][i] =
                (struct view_replica){.broker = brokers.v[i], .in_sync = true, .dir = SLICE("/a")};
        resize(w, &w->partitions[id], size);
    }
}

static void stop(struct world *w, int32_t broker)
{
    w->brokers[broker].fenced = true;
    for (struct view_partition *p = w->partitions; p < w->partitions + w->view.n_partitions; p++) {
        p->leader = -1;
        for (int i = p->n - 1; i >= 0; i--) {
            p->v[i].in_sync &= p->v[i].broker != broker;
            p->leader = p->v[i].in_sync ? p->v[i].broker : p->leader;
        }
    }
}

/* Topic 0: of all topics. */
static struct load load_of(const struct world *w, int32_t broker, int topic)
{
    struct load load = {0};

    for (const struct view_partition *p = w->partitions; p < w->partitions + w->view.n_partitions; p++)
        if ((!topic || p->topic.p[0] == topic) && view_replica(p, broker)) {
            load.bytes += p->v[0].size;
            load.replicas++;
            load.leaders += p->v[0].broker == broker;
        }
    return load;
}

static int64_t count_growth(const struct world *w, int32_t broker)
{
    int64_t sum = 0;

    for (const struct view_partition *p = w->partitions; p < w->partitions + w->view.n_partitions; p++)
        sum += view_replica(p, broker) ? p->traffic.growth : 0;
    return sum;
}

/* As measured over a whole day. */
static void set_traffic(struct world *w, int topic, int64_t bytes_per_s, int64_t growth)
{
    for (struct view_partition *p = w->partitions; p < w->partitions + w->view.n_partitions; p++)
        if (p->topic.p[0] == topic)
            p->traffic = (struct view_traffic){bytes_per_s, growth, VIEW_WHOLE_WINDOW};
}

static int count_racks(const struct world *w, const struct view_partition *p)
{
    unsigned bits = 0;

    for (int i = 0; i < p->n; i++)
        bits |= 1u << (w->racks[p->v[i].broker] == '-' ? 8 + p->v[i].broker : w->racks[p->v[i].broker] - 'a');
    return __builtin_popcount(bits);
}

static void take_step(struct world *w, const struct balance_step *s)
{
    struct view_partition *p = &w->partitions[s->partition->id];
    const int racks = count_racks(w, p);
    const int64_t size = p->v[0].size;
    struct view_replica after[REPLICAS_MAX];

    CHECK(p->leader >= 0 && !view_replica(p, s->to));
    resize(w, p, 0);
    for (int i = 0; i < p->n; i++) {
        const struct view_replica *r = &p->v[i], *kept = view_replica(p, s->replicas[i]);

        CHECK(!r->adding && !r->removing && !r->in_repair);
        CHECK(replicas_contain(s->replicas, p->n, r->broker) == (r->broker != s->from));
        CHECK(kept || s->replicas[i] == s->to);
        if (w->brokers[r->broker].fenced && !ids_has(w->in.gone, r->broker) &&
            !ids_has(w->in.leaving, r->broker))
            CHECK_EQ(s->replicas[i], r->broker);
        after[i] = kept ? *kept : (struct view_replica){.broker = s->to, .in_sync = true, .dir = SLICE("/a")};
    }
    memcpy(p->v, after, (size_t)p->n * sizeof(*after));
    resize(w, p, size);
    for (int i = p->n - 1; i >= 0; i--)
        p->leader = p->v[i].in_sync ? p->v[i].broker : p->leader;
    CHECK(count_racks(w, p) >= racks - ids_has(w->in.overdue, s->from));
    if (s->to < 0)
        return;
    w->copies++;
    CHECK(!w->brokers[s->to].fenced && !ids_has(w->in.leaving, s->to));
    const struct view_dir *disk = w->dirs[s->to];
    if (w->in.leaving.n > 0 &&
        (s->reason == BALANCE_LEAVING || s->reason == BALANCE_GONE)) /* these two come in any order */
        CHECK(disk->usable >= disk->total / 10);
    else
        CHECK(disk_percent_used(disk->total, disk->usable - count_growth(w, s->to)) <
              finding_kinds[FINDING_DISK_ALMOST_FULL].limit);
}

static struct balance_round next(struct world *w)
{
    arena_reset(&w->arena);
    return balance_next(&w->arena, &w->in);
}

static struct balance_round run_round(struct world *w)
{
    const struct balance_round round = next(w);
    const int before = w->copies;

    for (int i = 0; i < round.steps.n; i++)
        take_step(w, &round.steps.v[i]);
    CHECK(w->copies - before <= w->in.copies_max);
    CHECK((round.steps.n > 0) == (round.steps_left > 0));
    w->in.is_under_way = round.steps_left > 0;
    return round;
}

static struct balance_round settle(struct world *w)
{
    for (int rounds = 0; run_round(w).steps.n > 0; rounds++)
        CHECK(rounds < 10 + 6 * w->view.n_partitions);
    const struct balance_round round = next(w);
    CHECK_EQ(round.steps.n, 0);
    return round;
}

static const int64_t UNITS[] = {0, 1000, GB};

/* New brokers get their share of each topic's replicas and leaders, whatever the sizes, and nothing is copied twice. */
TEST_EACH(balance, new_brokers_get_a_share_of_each_topic, UNITS)
{
    struct world *w = world_new("-----", 10000 * GB);

    for (int i = 0; i < 4; i++)
        add(w, 'a' + i, 10, *row << i, IDS(0, 1, 2));
    settle(w);
    CHECK(w->copies <= 48);
    for (int broker = 0; broker < 5; broker++)
        for (int topic = 'a'; topic <= 'd'; topic++) {
            CHECK(abs(load_of(w, broker, topic).replicas - 6) <= 1);
            CHECK_EQ(load_of(w, broker, topic).leaders, 2);
        }
    world_drop(w);
}

/* A small topic is spread over new brokers too, although one large topic has nearly all bytes, and another nearly all replicas. */
TEST(balance, a_small_topic_is_spread_too)
{
    struct world *w = world_new("------", 10000 * GB);

    add(w, 'a', 12, 30 * GB, IDS(0, 1, 2));
    add(w, 'b', 12, 600 * MB, IDS(0, 1, 2));
    add(w, 'c', 500, 0, IDS(0, 1, 2));
    settle(w);
    for (int broker = 0; broker < 6; broker++)
        CHECK(load_of(w, broker, 'b').replicas == 6 && load_of(w, broker, 'b').leaders == 2);
    world_drop(w);
}

/* Topics with one partition are spread like the partitions of one topic, and so are their leaders. */
TEST(balance, single_partitions_are_spread_together)
{
    struct world *w = world_new("abcabca", 1000 * GB);

    for (int topic = 'a'; topic < 'z'; topic++)
        add(w, topic, 1, 0, IDS(0, 1, 2));
    add(w, 'z', 320, 0, IDS(0, 1, 2));
    settle(w);
    for (int broker = 0; broker < 7; broker++) {
        CHECK(abs(load_of(w, broker, 0).replicas - load_of(w, broker, 'z').replicas -
                  (broker % 3 ? 12 : 8)) <= 1);
        CHECK(load_of(w, broker, 0).leaders - load_of(w, broker, 'z').leaders <= 4);
    }
    world_drop(w);
}

/* Brokers with equal bytes and replicas share a busy topic, but only once its traffic has been measured for a whole day. */
TEST(balance, traffic_counts_after_a_day)
{
    struct world *w = world_new("--", 1000 * GB);

    add(w, 'a', 10, 10 * GB, IDS(0));
    add(w, 'b', 10, 10 * GB, IDS(1));
    set_traffic(w, 'a', MB, 0);
    for (int i = 0; i < 10; i++)
        w->partitions[i].traffic.measured--;
    CHECK_EQ(next(w).steps_left, 0);
    set_traffic(w, 'a', MB, 0);
    settle(w);
    CHECK(load_of(w, 1, 'a').replicas == 5 && load_of(w, 1, 'b').replicas == 5 && w->copies == 10);
    world_drop(w);
}

/* A partition with most of its topic's traffic gets a leader of its own, although the numbers of leaders become uneven. */
TEST(balance, traffic_comes_before_the_numbers_of_leaders)
{
    struct world *w = world_new("--", 1000 * GB);

    add(w, 'a', 3, GB, IDS(0, 1));
    add(w, 'a', 3, GB, IDS(1, 0));
    set_traffic(w, 'a', MB, 0);
    w->partitions[0].traffic.bytes_per_s = 5 * MB;
    settle(w);
    CHECK(load_of(w, 0, 0).leaders == 1 && w->partitions[0].leader == 0 && w->copies == 0);
    world_drop(w);
}

/* Traffic that no broker would notice moves nothing. */
TEST(balance, little_traffic_moves_nothing)
{
    struct world *w = world_new("--", 1000 * GB);

    add(w, 'a', 10, GB, IDS(0));
    add(w, 'b', 10, GB, IDS(1));
    set_traffic(w, 'a', 50000, 0);
    CHECK_EQ(next(w).steps_left, 0);
    world_drop(w);
}

/* What an operator has placed isn't evened out, but a dead broker's replicas are replaced all the same. */
TEST(balance, holds_stop_only_the_evening_out)
{
    struct world *w = world_new("----", 1000 * GB);

    add(w, 'a', 12, GB, IDS(0, 1));
    add(w, 'b', 12, GB, IDS(1, 0, 3));
    w->in.held_topics = (struct view_names){&w->partitions[0].topic, 1};
    w->in.held_brokers = IDS(3);
    settle(w);
    CHECK(load_of(w, 0, 'a').leaders == 12 && load_of(w, 1, 'a').replicas == 12);
    CHECK(load_of(w, 2, 'b').replicas > 0 && load_of(w, 3, 0).leaders == 0);
    w->in.gone = IDS(1);
    stop(w, 1);
    settle(w);
    CHECK_EQ(load_of(w, 1, 0).replicas, 0);
    world_drop(w);
}

/* A broker that is held takes a dead leader's replica if it must, but not its leadership. */
TEST(balance, a_held_broker_inherits_no_leadership)
{
    struct world *w = world_new("---", 1000 * GB);

    add(w, 'a', 4, GB, IDS(0, 1));
    w->in.held_brokers = IDS(2);
    w->in.gone = IDS(0);
    stop(w, 0);
    settle(w);
    CHECK(load_of(w, 2, 0).replicas == 4 && load_of(w, 2, 0).leaders == 0);
    world_drop(w);
}

static const struct {
    int replicas; /* of 1 % of a disk, on each of the zone's two brokers */
    int64_t growth;
    int result;
} ZONE_DISKS[] = {{42, 0, 84}, {43, 0, 75}, {40, 50 * MB, 80}, {40, 100 * MB, 75}, {40, 400 * MB, 60}};

/* The last broker of a zone takes the replicas of its dead neighbour if they stay below the alarm with a day's growth. Otherwise it keeps
 * more room, and the operator is told. */
TEST_EACH(balance, a_dead_broker_fills_no_disk, ZONE_DISKS)
{
    struct world *w = world_new("aabb", 100 * GB);

    add(w, 'a', row->replicas, GB, IDS(2, 0));
    add(w, 'a', row->replicas, GB, IDS(3, 1));
    set_traffic(w, 'a', 0, row->growth);
    w->in.gone = IDS(1);
    stop(w, 1);
    const char *obstacle = settle(w).obstacle ?: "";
    CHECK_EQ(load_of(w, 0, 0).replicas, row->result);
    CHECK((strstr(obstacle, "would fill the other disks of its rack beyond 84 %") != NULL) ==
          (row->result < 2 * row->replicas));
    world_drop(w);
}

static int count_in_fewer_racks(const struct world *w)
{
    int n = 0;

    for (const struct view_partition *p = w->partitions; p < w->partitions + w->view.n_partitions; p++)
        n += count_racks(w, p) < p->n;
    return n;
}

/* Returns three zones with two brokers each, whose disks are `percent` full. Broker 1 is gone, and the balancer is at rest. */
static struct world *lose_one_of_six(int percent)
{
    struct world *w = world_new("aabbcc", 100 * GB);

    add(w, 'a', percent, GB, IDS(2, 0, 4));
    add(w, 'a', percent, GB, IDS(3, 1, 5));
    w->in.gone = (struct ids){&w->brokers[1].id, 1};
    stop(w, 1);
    settle(w);
    return w;
}

/* After a day, the replicas for which a dead broker's zone has no room go to other zones, and the operator is told. They return when
 * the broker does. */
TEST(balance, a_full_zone_lends_its_replicas_to_other_zones)
{
    struct world *w = lose_one_of_six(60);

    CHECK(load_of(w, 1, 0).replicas == 45 && count_in_fewer_racks(w) == 0);
    CHECK(strstr(next(w).obstacle, "down for a day, they go to other racks"));

    w->in.overdue = w->in.gone;
    CHECK(strstr(settle(w).obstacle ?: "", "moves to the rack of broker 0 when that rack has room"));
    CHECK(load_of(w, 1, 0).replicas == 0 && load_of(w, 0, 0).replicas == 84);
    CHECK_EQ(count_in_fewer_racks(w), 120 - 84);

    w->brokers[1].fenced = false;
    w->in.gone = w->in.overdue = (struct ids){0};
    CHECK(!settle(w).obstacle);
    CHECK_EQ(count_in_fewer_racks(w), 0);
    world_drop(w);
}

/* If the other zones have no room for all replicas either, their disks keep room for more than a day. */
TEST(balance, other_zones_are_not_filled_for_a_dead_broker)
{
    struct world *w = lose_one_of_six(72);

    w->in.overdue = w->in.gone;
    CHECK(strstr(settle(w).obstacle ?: "", "would fill the other disks beyond 84 %"));
    CHECK(load_of(w, 2, 0).replicas == 75 && load_of(w, 4, 0).replicas == 75);
    world_drop(w);
}

/* Only replicas that are in sync take over from a broker that is to lead nothing. */
TEST(balance, a_demoted_broker_becomes_the_last_replica)
{
    struct world *w = world_new("---", 1000 * GB);

    add(w, 'a', 2, GB, IDS(0, 1, 2));
    add(w, 'b', 1, GB, IDS(0, 1));
    add(w, 'c', 1, GB, IDS(1, 0, 2));
    w->replicas[2][1].in_sync = false;
    const struct plan plan = plan_demotion(&w->arena, &w->view, 0, (struct ids){0});
    CHECK(plan.moves.n == 3 && plan.copies == 0);
    CHECK(ids_equal((struct ids){plan.moves.v[0].replicas, 3}, IDS(2, 1, 0)));
    CHECK(ids_equal((struct ids){plan.moves.v[1].replicas, 3}, IDS(1, 2, 0)));
    CHECK(ids_equal((struct ids){plan.moves.v[2].replicas, 3}, IDS(1, 2, 0)));
    CHECK_EQ(plan_demotion(&w->arena, &w->view, 0, IDS(2)).moves.v[0].replicas[0], 1);
    world_drop(w);
}

static const struct {
    int fewer, more;
    bool moves;
} FEW_REPLICAS[] = {{6, 10, true}, {11, 16, true}, {7, 10, false}};

/* Chance doesn't excuse a wide gap between brokers with few replicas. */
TEST_EACH(balance, few_replicas_are_evened_out_too, FEW_REPLICAS)
{
    struct world *w = world_new("--", 1000 * GB);

    add(w, 'a', row->fewer, 0, IDS(0));
    add(w, 'a', row->more, 0, IDS(1));
    CHECK_EQ(balance_next(&w->arena, &w->in).steps.n > 0, row->moves);
    world_drop(w);
}

/* Racks come before even bytes: the only broker of a rack gets every partition, and the others share the rest. */
TEST(balance, unequal_racks_are_mended)
{
    struct world *w = world_new("aaab", 1000 * GB);

    add(w, 'a', 12, GB, IDS(0, 1));
    CHECK_EQ(next(w).steps.v[0].reason, BALANCE_RACKS);
    settle(w);
    for (int i = 0; i < 4; i++)
        CHECK_EQ(load_of(w, i, 0).replicas, i < 3 ? 4 : 12);
    world_drop(w);
}

/* The balancer doesn't empty the last broker of a rack, and says why. `weir drain` does. */
TEST(balance, only_a_drain_gives_up_a_rack)
{
    struct world *w = world_new("aab", 1000 * GB);

    add(w, 'a', 1, GB, IDS(0, 2));
    w->in.leaving = IDS(2);
    CHECK(strstr(settle(w).obstacle, "fewer racks"));
    CHECK_EQ(plan_drain(&w->arena, &w->view, IDS(2)).fewer_racks, 1);
    world_drop(w);
}

/* Brokers that could each be drained alone can't be drained together if the rest lacks the space. */
TEST(balance, a_drain_of_several_brokers_counts_them_all)
{
    struct world *w = world_new("---", 100 * GB);

    add(w, 'a', 5, 10 * GB, IDS(1));
    add(w, 'a', 5, 10 * GB, IDS(2));
    CHECK(!plan_drain(&w->arena, &w->view, IDS(2)).why);
    CHECK(strstr(plan_drain(&w->arena, &w->view, IDS(1, 2)).why, "keep 10 % of its disk free"));
    world_drop(w);
}

/* Even an uneven cluster waits while a broker is down, has just started, and catches up. */
TEST(balance, a_restart_pauses)
{
    struct world *w = world_new("----", 1000 * GB);

    add(w, 'a', 1, GB, IDS(0, 1));
    add(w, 'b', 20, GB, IDS(2));
    stop(w, 0);
    CHECK_STR(settle(w).pause, "broker 0 is down");
    w->brokers[0].fenced = false;
    w->in.unsettled = IDS(0);
    CHECK(strstr(settle(w).pause, "just started"));
    w->in.unsettled.n = 0;
    CHECK_STR(settle(w).pause, "broker 0 catches up");
    CHECK_EQ(w->copies, 0);
    w->replicas[0][0].in_sync = true;
    CHECK(!settle(w).pause && w->copies > 0);
    world_drop(w);
}

static const struct {
    const char *racks;
    int down; /* the first so many */
    const char *pause;
} OUTAGES[] = {
    {"----", 1, NULL},
    {"abca", 1, NULL},
    {"abcd", 1, NULL},
    {"abcc", 1, "all brokers of rack a are down"},
    {"aabcd", 2, "all brokers of rack a are down"},
    {"----", 2, "2 of 4 brokers are down"},
};

/* Brokers that are gone are replaced, unless a rack or half of the cluster is missing. */
TEST_EACH(balance, gone_brokers_are_replaced_unless_too_many_are, OUTAGES)
{
    struct world *w = world_new(row->racks, 1000 * GB);

    add(w, 'a', 6, GB, IDS(0, 1, 2));
    w->in.gone = (struct ids){IDS(0, 1).v, row->down};
    for (int i = 0; i < row->down; i++)
        stop(w, i);
    const char *pause = settle(w).pause;
    CHECK_STR(pause ? pause : "", row->pause ? row->pause : "");
    CHECK_EQ(load_of(w, 0, 0).replicas, pause ? 6 : 0);
    world_drop(w);
}

/* An outage stops neither the emptying of a dead broker that is to leave, nor the relief of a disk that refuses writes. */
TEST(balance, a_pause_does_not_prolong_its_cause)
{
    struct world *w = world_new("-----", 100 * GB);

    add(w, 'a', 1, GB, IDS(0, 1, 3));
    add(w, 'b', 10, 10 * GB, IDS(2));
    stop(w, 0);
    stop(w, 1);
    w->in.leaving = IDS(0);
    w->brokers[2].full_dirs = (struct view_names){&w->dirs[2][0].path, 1};
    CHECK_STR(settle(w).pause, "broker 1 is down");
    CHECK_EQ(load_of(w, 0, 0).replicas, 0);
    CHECK_EQ(load_of(w, 2, 0).replicas, 8);
    world_drop(w);
}

/* A broker that is down causes a pause until its last replica has left. */
TEST(balance, a_broker_is_missed_while_its_replicas_move_away)
{
    struct world *w = world_new("-----", 100 * GB);

    add(w, 'a', 1, GB, IDS(3, 0, 1));
    add(w, 'b', 20, GB, IDS(2));
    w->replicas[0][2].removing = true;
    stop(w, 1);
    CHECK(settle(w).pause && w->copies == 0);
    world_drop(w);
}

/* A broker that is to leave isn't dead just because it hasn't responded, so it waits for the end of an outage. */
TEST(balance, a_silent_broker_is_not_emptied_in_a_pause)
{
    struct world *w = world_new("-----", 100 * GB);

    add(w, 'a', 1, GB, IDS(3, 0, 1));
    stop(w, 1);
    w->in.leaving = IDS(0);
    w->brokers[0].silent = true;
    CHECK(settle(w).pause && w->copies == 0);
    world_drop(w);
}

/* Partitions without a leader, in repair, in a move, or with too many replicas don't keep the others on a broker that leaves. */
TEST(balance, stuck_partitions_do_not_stop_urgent_work)
{
    struct world *w = world_new("---", 1000 * GB);

    add(w, 'a', 1, GB, IDS(0, 1, 2));
    add(w, 'b', 10, GB, IDS(0, 1));
    w->partitions[1].leader = -1;
    w->replicas[2][1].in_repair = true;
    w->replicas[3][1].adding = true;
    w->in.leaving = IDS(0);
    const struct balance_round round = settle(w);
    CHECK_STR(round.pause, "b-2 is being repaired");
    CHECK(strstr(round.obstacle, "a-0 needs 3 replicas"));
    CHECK_EQ(load_of(w, 0, 0).replicas, 4);
    world_drop(w);
}

/* A pinned topic stays where it is until its broker leaves. */
TEST(balance, a_pinned_topic_moves_only_if_it_must)
{
    struct world *w = world_new("--", 1000 * GB);

    add(w, 'a', 5, GB, IDS(0));
    w->in.pinned = (struct view_names){&w->partitions[0].topic, 1};
    CHECK_EQ(next(w).steps_left, 0);
    w->in.leaving = IDS(0);
    CHECK_EQ(next(w).bytes_left, 5 * GB);
    world_drop(w);
}

/* A small disk is relieved although its broker has the fewest bytes, and isn't filled again. */
TEST(balance, a_small_disk_is_relieved)
{
    struct world *w = world_new("--", 1000 * GB);

    w->dirs[0][0].total = w->dirs[0][0].usable = 100 * GB;
    add(w, 'a', 45, 2 * GB, IDS(0));
    add(w, 'a', 100, 2 * GB, IDS(1));
    CHECK(!settle(w).obstacle);
    CHECK_EQ(load_of(w, 0, 0).bytes, 80 * GB);
    CHECK_EQ(w->copies, 5);
    world_drop(w);
}

/* Two directories, or two brokers, on one disk have its free space only once. */
TEST(balance, a_shared_disk_counts_once)
{
    struct world *w = world_new("---", 100 * GB);

    w->dirs[0][0].total = w->dirs[0][0].usable = 1000 * GB;
    add(w, 'a', 12, 10 * GB, IDS(0));
    CHECK(!plan_drain(&w->arena, &w->view, IDS(0)).why);
    w->brokers[1].host = w->brokers[2].host = SLICE("host");
    CHECK(plan_drain(&w->arena, &w->view, IDS(0)).why);
    w->brokers[1].n_dirs = 2;
    CHECK(plan_drain(&w->arena, &w->view, IDS(0, 2)).why);
    w->dirs[1][1].total += GB;
    CHECK(!plan_drain(&w->arena, &w->view, IDS(0, 2)).why);
    world_drop(w);
}

/* Brokers on one disk become even although a disk of its own would be too full to take more. */
TEST(balance, a_move_within_a_disk_needs_less_room)
{
    struct world *w = world_new("--", 100 * GB);

    add(w, 'a', 4, GB, IDS(0));
    w->dirs[0][0].usable = w->dirs[1][0].usable = 9 * GB;
    CHECK_EQ(next(w).steps_left, 0);
    w->brokers[0].host = w->brokers[1].host = SLICE("host");
    CHECK_EQ(next(w).steps.n, 2);
    CHECK(!plan_drain(&w->arena, &w->view, IDS(0)).why);
    world_drop(w);
}

/* Other files keep a broker from its share only if its disk would become the fuller one. The operator then hears of them. */
TEST(balance, other_files_are_no_silent_obstacle)
{
    struct world *w = world_new("--", 100 * GB);

    add(w, 'a', 10, MB, IDS(0));
    w->dirs[1][0].usable = 17 * GB;
    CHECK(strstr(settle(w).obstacle, "broker 1 has no room") && w->copies == 0);
    w->dirs[0][0].usable = 17 * GB;
    CHECK(!settle(w).obstacle && w->copies == 5);
    world_drop(w);
}

/* The space that a move in progress has yet to fill isn't given away again. */
TEST(balance, moves_in_progress_take_space)
{
    struct world *w = world_new("--", 100 * GB);

    add(w, 'a', 2, 48 * GB, IDS(0));
    w->replicas[0][0].removing = true;
    w->replicas[0][w->partitions[0].n++] = (struct view_replica){.broker = 1, .adding = true, .size = -1};
    w->in.leaving = IDS(0);
    CHECK_EQ(next(w).steps.n, 0);
    world_drop(w);
}

/* The copies of a round have different senders and receivers. */
TEST(balance, copies_are_spread_over_brokers)
{
    struct world *w = world_new("--------", 1000 * GB);
    unsigned busy = 0;

    for (int i = 0; i < 4; i++)
        add(w, 'a', 8, GB, IDS(i));
    w->in.leaving = IDS(0, 1, 2, 3);
    const struct balance_round round = next(w);
    for (int i = 0; i < round.steps.n; i++)
        busy |= 1u << round.steps.v[i].from | 1u << round.steps.v[i].to;
    CHECK_EQ(busy, 0xff);
    world_drop(w);
}

/* Leaders become even in total, also if that takes a chain of brokers. */
TEST(balance, leaders_pass_along_a_chain)
{
    struct world *w = world_new("---", 1000 * GB);

    add(w, 'a', 1, 0, IDS(0, 1));
    add(w, 'b', 1, 0, IDS(0, 1));
    add(w, 'c', 1, 0, IDS(1, 2));
    run_round(w);
    for (int i = 0; i < 3; i++)
        CHECK_EQ(load_of(w, i, 0).leaders, 1);
    world_drop(w);
}

/* The brokers of the preferred rack share all leaders, and nothing is copied for that. */
TEST(balance, leaders_prefer_a_rack)
{
    struct world *w = world_new("abb", 1000 * GB);

    add(w, 'a', 10, GB, IDS(0, 1, 2));
    w->in.leader_rack = SLICE("b");
    settle(w);
    CHECK(load_of(w, 1, 0).leaders == 5 && load_of(w, 2, 0).leaders == 5 && w->copies == 0);
    world_drop(w);
}

/* A preferred rack that no broker has is reported, but stops nothing, and hides no obstacle of a move. */
TEST(balance, an_unknown_leader_rack_is_reported)
{
    struct world *w = world_new("abb", 1000 * GB);

    add(w, 'a', 9, GB, IDS(0, 1, 2));
    w->in.leader_rack = SLICE("c");
    CHECK(strstr(settle(w).obstacle ?: "", "no broker is in rack c"));
    CHECK_EQ(load_of(w, 0, 0).leaders, 3);
    w->view.moving = 1;
    CHECK(!settle(w).obstacle);
    w->view.moving = 0;
    w->in.leader_rack = SLICE("b");
    CHECK(!settle(w).obstacle);
    world_drop(w);
}

static const struct {
    int partitions;
    int64_t least, swing, giant;
} SWINGS[] = {{12, 0, 20 * MB, 0},  {12, GB, GB, 0},        {60, GB, GB, 0},
              {300, 5 * GB, GB, 0}, {40, GB, GB, 100 * GB}, {40, GB, GB, 2000 * GB}};

/* Sizes that go up and down all the time soon move nothing any more. */
TEST_EACH(balance, changing_sizes_come_to_rest, SWINGS)
{
    struct world *w = world_new("-----", 10000 * GB);

    add(w, 'a', 1, row->giant, IDS(0, 1));
    add(w, 'b', row->partitions, 0, IDS(0, 1));
    for (int round = 0; round < 600; round++) {
        for (int i = 1; i <= row->partitions; i++)
            resize(w, &w->partitions[i], row->least + row->swing / 100 * below(w, 100));
        CHECK(run_round(w).steps.n == 0 || round < 200);
    }
    CHECK(load_of(w, 4, 0).replicas > 0);
    world_drop(w);
}

/* A tiered partition is small after its move, and then grows again. The new broker gets just its share all the same. */
TEST(balance, single_tiered_replicas_come_to_rest)
{
    struct world *w = world_new("--", 1000 * GB);

    add(w, 'a', 20, 10 * GB, IDS(0));
    for (int round = 0; round < 40; round++) {
        for (int i = 0; i < 20; i++) {
            w->partitions[i].is_tiered = true;
            resize(w, &w->partitions[i], round < 20 && w->replicas[i][0].broker == 1 ? GB : 10 * GB);
        }
        run_round(w);
    }
    CHECK_EQ(w->copies, 10);
    world_drop(w);
}

/* Absurd sizes from a broker overflow nothing. */
TEST(balance, absurd_sizes_are_limited)
{
    const int64_t sizes[] = {INT64_MIN, -1, 0, 1, INT64_MAX - 1, INT64_MAX};
    struct world *w = world_new("----", 0);

    add(w, 'a', 300, 0, IDS(0, 1));
    w->in.leaving = IDS(0);
    for (int round = 0; round < 100; round++) {
        for (int i = 0; i < 300; i++)
            w->replicas[i][round % 2].size = sizes[below(w, 6)];
        for (int i = round % 2; i < 300; i += 2)
            w->partitions[i].traffic =
                (struct view_traffic){sizes[below(w, 6)], sizes[below(w, 6)], INT32_MAX};
        w->dirs[round % 4][0] = (struct view_dir){.total = sizes[below(w, 6)], .usable = sizes[below(w, 6)]};
        CHECK(next(w).bytes_left >= 0 && plan_balance(&w->arena, &w->view).bytes >= 0);
    }
    world_drop(w);
}

static void add_random_topic(struct world *w, int topic, int brokers)
{
    const int64_t unit = below(w, 4) ? MB << below(w, 12) : 0;
    const int64_t rate = below(w, 2) ? 1000 << below(w, 12) : 0;
    const int replicas = 1 + below(w, 3);
    int32_t ids[REPLICAS_MAX];

    for (int left = 1 + below(w, 20); left > 0; left--) {
        for (int i = 0; i < replicas; i += !replicas_contain(ids, i, ids[i]))
            ids[i] = below(w, brokers);
        add(w, topic, 1, unit * (1 + below(w, 8)), (struct ids){ids, replicas});
        w->partitions[w->view.n_partitions - 1].traffic =
            (struct view_traffic){rate * below(w, 8), below(w, 4) ? 0 : unit, VIEW_WHOLE_WINDOW};
    }
}

/* Whatever the racks, disks, topics and traffic are, rounds keep the invariants and come to rest. A broker that leaves is empty then, or they
 * say why not. Goals that take turns for ever are rare, so `make soak` draws more clusters, with FULL_SIZE in the environment. */
TEST(balance, random_clusters_come_to_rest)
{
    const char *const racks[] = {"----", "--------", "abcabc", "aaaabbc", "ab-ab-", "aabb", "abcdeabcdeaa"};
    struct test_random random = {0};

    for (int trial = 0; trial < (getenv("FULL_SIZE") ? 20000 : 300); trial++) {
        struct world *w = world_new(racks[trial % 7], 10000 * GB);
        const int n = w->view.n_brokers;

        w->random = random;
        const int32_t leaving = below(w, n), gone = below(w, n), old = 3 + below(w, n - 2);
        for (int topic = 'a', last = 'a' + below(w, 12); topic <= last; topic++)
            add_random_topic(w, topic, old);
        for (int i = 0; i < n; i += 1 + below(w, n)) {
            w->dirs[i][0].usable = GB << below(w, 10);
            w->dirs[i][0].total = w->dirs[i][0].usable + load_of(w, i, 0).bytes;
        }
        w->in.copies_max = 1 + below(w, 8);
        w->in.leader_rack = slice_of("a", (size_t)below(w, 2));
        w->in.leaving = (struct ids){&leaving, below(w, 2)};
        w->in.gone = (struct ids){&gone, below(w, 4) == 0};
        if (w->in.gone.n)
            stop(w, gone);
        const struct balance_round end = settle(w);
        const bool is_blocked = end.obstacle && !strstr(end.obstacle, "balancer.leader.rack");
        CHECK(end.pause || is_blocked || !w->in.leaving.n || load_of(w, leaving, 0).replicas == 0);
        random = w->random;
        world_drop(w);
    }
}
