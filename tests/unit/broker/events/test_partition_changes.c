/* Each decision of the controller that can give up acknowledged records is reported once, and no other decision is. */
#include "base/trace.h"
#include "broker/events/partition_changes.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/UnregisterBroker.h"
#include "tests/sim/sim.h"
#include "tests/unit/metadata/cluster_world.h"

enum { BROKERS = 3 };

static const enum trace_id LOSSES[] = {
#define LOSS(row) TR_##row,
#include "broker/events/losses.def"
#undef LOSS
};

/* Lets each broker look at the last decision. Together they must log `expected` once, and no other loss. TR_COUNT expects none. */
static void check_reported(struct cluster *c, enum trace_id expected)
{
    struct sim *sim = sim_new(1);
    struct node node = {.io = sim_node(sim, 1)};

    for (node.id = 1; node.id <= BROKERS; node.id++)
        partition_changes_report(&node, c->before, ctl_image(c->w.c));
    for (size_t i = 0; i < sizeof(LOSSES) / sizeof(LOSSES[0]); i++)
        CHECK_EQ(trace_count(io_trace(node.io), LOSSES[i]), LOSSES[i] == expected);
    sim_crash(sim, 1, SIM_PROCESS);
    sim_drop(sim);
}

static void start(struct cluster *c)
{
    cluster_start(c);
    for (int i = 1; i <= BROKERS; i++)
        cluster_join(c, i, NULL);
    cluster_place(c, "t", BROKERS, (const int32_t[]){1, 2, 3});
    CHECK_EQ(cluster_feature(c, FEATURE_ELR, 1, 1), 0);
    cluster_set(c, CONFIG_BROKER, "", SETTING_MIN_ISR, "2");
}

/* The broker starts again, and reports its log. */
static void come_back(struct cluster *c, int32_t id, bool has_kept_records)
{
    CHECK_OK(cluster_register(c, id, NULL, has_kept_records));
    (void)cluster_beat(c, id, &(struct BrokerHeartbeatRequest){0});
    cluster_report_logs(c, id, (struct log_summary){.verified = true, .end = 5, .n_epochs = 1});
}

/* Only the brokers 1 and 2 have all records. Both fail, and the partition waits for them although broker 3 runs. */
static void lose_the_isr(struct cluster *c)
{
    CHECK(cluster_fence(c, 3));
    CHECK_OK(cluster_propose(c, "12"));
    CHECK(cluster_fence(c, 1));
    check_reported(c, TR_COUNT);
    CHECK(cluster_fence(c, 2));
    check_reported(c, TR_COUNT);
    come_back(c, 3, true);
}

/* The new leader fails before it has recovered, which raises the partition's unclean epoch again. That is no second loss. */
TEST(partition_changes, an_operators_unclean_election_is_reported_once)
{
    struct cluster c;

    start(&c);
    lose_the_isr(&c);
    cluster_call(&c, decide_elect_leaders, BUILD_REQUEST(&c.w.arena, ElectLeaders, .is_unclean = true),
                 &(struct ElectLeadersResponse){0}, 2);
    check_reported(&c, TR_elected_uncleanly);
    CHECK(cluster_fence(&c, 3));
    check_reported(&c, TR_COUNT);
    cluster_stop(&c);
}

TEST(partition_changes, an_unclean_election_by_the_setting_is_reported)
{
    struct cluster c;

    start(&c);
    cluster_set(&c, CONFIG_TOPIC, "t", "unclean.leader.election.enable", "true");
    lose_the_isr(&c);
    cluster_time_out(&c);
    check_reported(&c, TR_elected_uncleanly);
    cluster_stop(&c);
}

TEST(partition_changes, unregistering_a_broker_that_had_all_records_is_reported)
{
    struct cluster c;

    start(&c);
    lose_the_isr(&c);
    cluster_call(&c, decide_unregister_broker, &(struct UnregisterBrokerRequest){.broker_id = 2},
                 &(struct UnregisterBrokerResponse){0}, 0);
    check_reported(&c, TR_complete_replica_unregistered);
    cluster_stop(&c);
}

static const bool HAVE_KEPT_RECORDS[] = {true, false};

/* All brokers fail, and two return. Only after a power cut can the third have acknowledged records that both lack. */
TEST_EACH(partition_changes, an_election_without_a_replica_is_reported_only_after_a_power_cut,
          HAVE_KEPT_RECORDS)
{
    struct cluster c;

    start(&c);
    CHECK(cluster_fence(&c, 3) && cluster_fence(&c, 2) && cluster_fence(&c, 1));
    come_back(&c, 1, *row);
    come_back(&c, 2, *row);
    cluster_time_out(&c);
    CHECK(cluster_part(&c, "t", 0)->leader > 0);
    check_reported(&c, *row ? TR_COUNT : TR_elected_after_power_cut);
    cluster_stop(&c);
}

static void move_to(struct cluster *c, int n, int32_t *replicas)
{
    struct AlterPartitionReassignmentsRequest_ReassignablePartition p = {.replicas = {replicas, n}};
    struct AlterPartitionReassignmentsRequest_ReassignableTopic t = {.name = SLICE("u"),
                                                                     .partitions = {&p, 1}};
    const struct AlterPartitionReassignmentsRequest in = {.allow_replication_factor_change = true,
                                                          .topics = {&t, 1}};

    cluster_call(c, decide_alter_reassignments, &in, &(struct AlterPartitionReassignmentsResponse){0}, 1);
}

/* Where no logs are compared, a cancellation makes the first original replica the ISR, whatever that replica has. */
TEST(partition_changes, an_unclean_cancellation_of_a_move_is_reported)
{
    struct cluster c;

    start(&c);
    cluster_place(&c, "u", 1, (const int32_t[]){1});
    cluster_set(&c, CONFIG_TOPIC, "u", "unclean.leader.election.enable", "true");
    move_to(&c, 2, (int32_t[]){2, 3});
    CHECK(cluster_fence(&c, 1));
    move_to(&c, -1, NULL);
    CHECK_EQ(cluster_part(&c, "u", 0)->replicas.n, 1);
    check_reported(&c, TR_partition_history_forgotten);
    cluster_stop(&c);
}
