/* The pure parts of the balancer: its sense of time, and the plan of a round. */
#include "broker/control/balancer/round.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/NodeStatus.h"
#include "tests/unit/config/config_world.h"
#include "tests/unit/metadata/cluster_world.h"

enum { SETTLE_MS = 10, REPLACE_MS = 100 };

static enum broker_phase phase_at(struct cluster *c, struct broker_watch *w, int64_t now_ms)
{
    (void)watch_set_image(w, c->w.heap, ctl_image(c->w.c), now_ms);
    return watch_phase(&w->v[0], SETTLE_MS, REPLACE_MS, now_ms);
}

/* A broker is gone when this controller has seen it down for long. A start that fails doesn't begin that time anew. */
TEST(balancer_round, a_broker_is_gone_by_the_controllers_own_time)
{
    struct broker_watch w = {0};
    struct cluster c;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    CHECK_EQ(phase_at(&c, &w, 1000), PHASE_UNSETTLED);
    CHECK_EQ(phase_at(&c, &w, 1010), PHASE_RUNNING);
    CHECK(cluster_fence(&c, 1));
    CHECK_EQ(phase_at(&c, &w, 2000), PHASE_JUST_DOWN);
    CHECK_OK(cluster_register(&c, 1, NULL, false));
    CHECK_EQ(phase_at(&c, &w, 2050), PHASE_JUST_DOWN);
    CHECK_EQ(phase_at(&c, &w, 2099), PHASE_DOWN);
    CHECK_EQ(phase_at(&c, &w, 2100), PHASE_GONE);
    CHECK_OK(cluster_register(&c, 1, NULL, false));
    CHECK_EQ(phase_at(&c, &w, 2101), PHASE_GONE);
    CHECK_EQ(watch_phase(&w.v[0], SETTLE_MS, -1, INT32_MAX), PHASE_DOWN);
    watch_clear(&w, c.w.heap);
    CHECK_EQ(phase_at(&c, &w, 3000), PHASE_JUST_DOWN);
    watch_clear(&w, c.w.heap);
    cluster_stop(&c);
}

/* Only a broker that has been down for a whole day is overdue. */
TEST(balancer_round, a_broker_is_overdue_after_a_day)
{
    enum { DAY_MS = 86400000 };
    struct broker_watch w = {0};
    struct cluster c;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    (void)phase_at(&c, &w, 0);
    CHECK(!watch_is_overdue(&w.v[0], DAY_MS));
    CHECK(cluster_fence(&c, 1));
    (void)phase_at(&c, &w, DAY_MS);
    CHECK(!watch_is_overdue(&w.v[0], 2 * DAY_MS - 1));
    CHECK(watch_is_overdue(&w.v[0], 2 * DAY_MS));
    watch_clear(&w, c.w.heap);
    cluster_stop(&c);
}

/* After a long outage of several brokers, the first one back doesn't make the others count as gone. */
TEST(balancer_round, a_shared_outage_does_not_count)
{
    struct broker_watch w = {0};
    struct cluster c;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    cluster_join(&c, 2, NULL);
    CHECK(cluster_fence(&c, 1));
    (void)phase_at(&c, &w, 1000);
    CHECK(cluster_fence(&c, 2));
    (void)phase_at(&c, &w, 1030);
    cluster_join(&c, 2, NULL);
    CHECK_EQ(phase_at(&c, &w, 5000), PHASE_DOWN);
    CHECK_EQ(phase_at(&c, &w, 5070), PHASE_GONE);
    watch_clear(&w, c.w.heap);
    cluster_stop(&c);
}

/* The brokers 1 to 3 have all replicas, and 4 is new. */
static void start(struct cluster *c, int32_t kafka_broker)
{
    cluster_start(c);
    c->kafka_broker = kafka_broker;
    for (int i = 1; i <= 3; i++)
        cluster_join(c, i, NULL);
    CHECK_EQ(cluster_create(c, "t", 24, 3), 0);
    cluster_join(c, 4, NULL);
}

static const struct config *default_config(void)
{
    static struct small_world w;
    static const struct config *config;

    if (!config)
        config = small_config(&w, "");
    return config;
}

static struct round_input input_of(struct cluster *c)
{
    static struct DescribeLogDirsResponse_DescribeLogDirsResult dir = {.total_bytes = 1LL << 40,
                                                                       .usable_bytes = 1LL << 40};
    static const struct DescribeLogDirsResponse DIRS = {.results = {&dir, 1}};
    static const struct NodeStatusResponse STATUS;
    struct round_input in = {
        .image = ctl_image(c->w.c), .config = default_config(), .mode = BALANCER_ON, .moves_max = 1};

    for (int id = 1; id <= 4; id++)
        *vector_add(&c->w.arena, &in.brokers) =
            (struct round_broker){.id = id, .dirs = &DIRS, .status = &STATUS};
    return in;
}

static const struct {
    enum balancer_mode mode;
    const char *setting, *value;
    int32_t kafka_broker;
    bool is_damaged;
    int steps, proposals;
    const char *pause;
} BEGINNINGS[] = {{BALANCER_ON, .steps = 1},
                  {BALANCER_PROPOSE, .proposals = 1},
                  {.mode = BALANCER_OFF},
                  {BALANCER_ON, .setting = "balancer.enable", .value = "false"},
                  {BALANCER_ON, .setting = SETTING_MIN_ISR, .value = "4", .steps = 1},
                  {BALANCER_ON, .is_damaged = true, .pause = "repaired"},
                  {BALANCER_ON, .kafka_broker = 2, .pause = "broker 2 runs Kafka"}};

/* A new broker is filled only if the mode, the topic and the other brokers allow it. */
TEST_EACH(balancer_round, steps_begin_only_where_they_may, BEGINNINGS)
{
    struct cluster c;

    start(&c, row->kafka_broker);
    if (row->setting)
        cluster_set(&c, CONFIG_TOPIC, "t", row->setting, row->value);
    const struct listed_replica damaged = {cluster_part(&c, "t", 5)->topic, 5, HEALTH_DAMAGED};
    struct round_input in = input_of(&c);
    in.mode = row->mode;
    in.brokers.v[0].damaged = (struct listed_replicas){&damaged, row->is_damaged};
    const struct round_plan plan = round_plan(&c.w.arena, &in);
    CHECK_EQ(plan.decision.steps.n, row->steps);
    CHECK_EQ(plan.state.proposals.n, row->proposals);
    CHECK(row->pause ? plan.state.pause && strstr(plan.state.pause, row->pause) : !plan.state.pause);
    cluster_stop(&c);
}

static const struct {
    enum { TARGET, SOURCE, OTHER } who;
    enum broker_phase phase;
    bool is_leaving, is_full, is_cancelled;
} ENDINGS[] = {{TARGET, .phase = PHASE_RUNNING},
               {TARGET, .phase = PHASE_DOWN},
               {TARGET, PHASE_GONE, .is_cancelled = true},
               {TARGET, .is_leaving = true, .is_cancelled = true},
               {TARGET, .is_full = true, .is_cancelled = true},
               {SOURCE, .phase = PHASE_GONE},
               {OTHER, .phase = PHASE_DOWN},
               {OTHER, PHASE_GONE, .is_cancelled = true}};

/* A move is cancelled only if it can't end, or is in the way of a replacement. */
TEST_EACH(balancer_round, only_a_stuck_or_obstructing_move_is_cancelled, ENDINGS)
{
    const struct NodeStatusResponse status = {.full_log_dirs = {&SLICE("/data"), row->is_full}};
    struct balancing_done done = {0};
    struct cluster c;

    start(&c, 0);
    struct round_input in = input_of(&c);
    struct round_plan plan = round_plan(&c.w.arena, &in);
    cluster_call(&c, decide_balancing, &plan.decision, &done, 0);
    const int32_t from = done.begun.v[0].from, id = row->who == TARGET   ? 4
                                                    : row->who == SOURCE ? from
                                                                         : from % 3 + 1;
    if (row->phase >= PHASE_DOWN)
        CHECK(cluster_fence(&c, id));
    if (row->is_leaving)
        cluster_set(&c, CONFIG_BROKER, "", SETTING_BALANCER_LEAVING, "4");
    in = input_of(&c);
    in.brokers.v[id - 1].phase = row->phase;
    in.brokers.v[id - 1].status = &status;
    plan = round_plan(&c.w.arena, &in);
    cluster_call(&c, decide_balancing, &plan.decision, &done, 0);
    CHECK(done.begun.n == 1 && done.cancelled.n == row->is_cancelled);
    cluster_stop(&c);
}

static struct round_plan run_round(struct cluster *c, int32_t gone)
{
    struct round_input in = input_of(c);

    if (gone)
        in.brokers.v[gone - 1].phase = PHASE_GONE;
    const struct round_plan plan = round_plan(&c->w.arena, &in);
    cluster_call(c, decide_balancing, &plan.decision, &(struct balancing_done){0}, 0);
    return plan;
}

static void start_empty(struct cluster *c)
{
    cluster_start(c);
    for (int i = 1; i <= 4; i++)
        cluster_join(c, i, NULL);
}

static const int FACTORS[] = {1, 2};

/* Begins to move the first replica of topic t. The broker of its last replica then dies, so the move can't end. */
static void start_endless_move(struct cluster *c, int factor)
{
    start_empty(c);
    cluster_place(c, "t", factor, (int32_t[]){1, 2});
    cluster_set(c, CONFIG_TOPIC, "t", SETTING_MIN_ISR, "2");
    cluster_set(c, CONFIG_BROKER, "", SETTING_BALANCER_LEAVING, "1");
    const int32_t to = run_round(c, 0).state.moves.v[0].to;
    CHECK(cluster_fence(c, factor));
    if (factor == 2)
        CHECK_OK(cluster_propose(c, arena_printf(&c->w.arena, "1%d", to)));
}

/* The operator hears of a move that can't end. */
TEST_EACH(balancer_round, a_move_that_cannot_end_is_an_obstacle, FACTORS)
{
    struct cluster c;

    start_endless_move(&c, *row);
    const char *obstacle = run_round(&c, *row).state.obstacle;
    CHECK(obstacle && strstr(obstacle, "t-0 can't end"));
    cluster_stop(&c);
}

/* A move that can't end doesn't keep the dead broker's other replicas from being replaced. */
TEST_EACH(balancer_round, a_move_that_copies_nothing_takes_no_place, FACTORS)
{
    struct cluster c;

    start_endless_move(&c, *row);
    cluster_set(&c, CONFIG_BROKER, "", SETTING_BALANCER_LEAVING, "");
    cluster_place(&c, "u", 2, (int32_t[]){3, *row});
    cluster_place(&c, "v", 2, (int32_t[]){3, *row});
    for (int i = 0; i < 2; i++)
        CHECK_EQ(run_round(&c, *row).state.moves.n, 2);
    CHECK_EQ(cluster_part(&c, "u", 0)->adding.n + cluster_part(&c, "v", 0)->adding.n, 1);
    cluster_stop(&c);
}

/* A move that resumes between the plan and the decision gets its place back. */
TEST(balancer_round, a_resumed_move_takes_its_place_again)
{
    struct balancing_done done = {0};
    struct cluster c;

    start_endless_move(&c, 1);
    cluster_set(&c, CONFIG_BROKER, "", SETTING_BALANCER_LEAVING, "");
    cluster_place(&c, "u", 2, (int32_t[]){3, 1});
    struct round_input in = input_of(&c);
    in.brokers.v[0].phase = PHASE_GONE;
    const struct round_plan plan = round_plan(&c.w.arena, &in);
    cluster_join(&c, 1, NULL);
    CHECK_EQ(cluster_part(&c, "t", 0)->leader, 1);
    cluster_call(&c, decide_balancing, &plan.decision, &done, 0);
    CHECK(plan.decision.steps.n == 1 && done.begun.n == 0);
    cluster_stop(&c);
}

/* The new broker dies while all moves go to it. They don't keep the replicas of a dead broker that is to leave from being replaced. */
TEST(balancer_round, a_stalled_move_gives_way_to_an_urgent_one)
{
    struct cluster c;

    start_empty(&c);
    cluster_place(&c, "t", 3, (int32_t[]){1, 2, 3});
    cluster_place(&c, "u", 2, (int32_t[]){2, 1});
    cluster_set(&c, CONFIG_BROKER, "", SETTING_BALANCER_LEAVING, "1");
    CHECK(slice_eq(run_round(&c, 0).state.moves.v[0].topic, SLICE("t")) && cluster_fence(&c, 4));
    CHECK_EQ(run_round(&c, 0).decision.steps.n, 0);
    CHECK(cluster_fence(&c, 1));
    for (int i = 0; i < 2; i++)
        (void)run_round(&c, 0);
    CHECK(ids_has(cluster_part(&c, "u", 0)->adding, 3));
    cluster_stop(&c);
}

/* A move that only evens out doesn't keep a broker from being emptied. */
TEST(balancer_round, the_most_urgent_step_goes_first)
{
    struct cluster c;

    start(&c, 0);
    CHECK_EQ(run_round(&c, 0).state.moves.v[0].reason, BALANCE_SPREAD);
    cluster_set(&c, CONFIG_BROKER, "", SETTING_BALANCER_LEAVING, "3");
    (void)run_round(&c, 0);
    CHECK_EQ(run_round(&c, 0).state.moves.v[0].reason, BALANCE_LEAVING);
    CHECK_EQ(run_round(&c, 0).decision.steps.n, 0);
    cluster_stop(&c);
}

/* New leaders don't lower the threshold for copies. */
TEST(balancer_round, a_reorder_leaves_the_cluster_at_rest)
{
    struct cluster c;

    start_empty(&c);
    cluster_place(&c, "t", 3, (int32_t[]){1, 2, 3});
    cluster_place(&c, "u", 3, (int32_t[]){1, 2, 4});
    const struct round_plan plan = run_round(&c, 0);
    CHECK(plan.decision.steps.n == 1 && !plan.is_under_way);
    cluster_stop(&c);
}

/* A new broker gets no tiered partitions until it can use the bucket. */
TEST(balancer_round, tiered_topics_wait_for_the_bucket)
{
    struct cluster c;

    start(&c, 0);
    CHECK_EQ(cluster_feature(&c, FEATURE_WEIR, WEIR_VERSION_TIERS, 1), 0);
    cluster_set(&c, CONFIG_TOPIC, "t", "remote.storage.enable", "true");
    struct round_input in = input_of(&c);
    CHECK_EQ(round_plan(&c.w.arena, &in).decision.steps.n, 1);
    in.brokers.v[3].status = &(struct NodeStatusResponse){.bucket.failure = SLICE("it has no bucket.url")};
    CHECK_EQ(round_plan(&c.w.arena, &in).decision.steps.n, 0);
    cluster_stop(&c);
}
