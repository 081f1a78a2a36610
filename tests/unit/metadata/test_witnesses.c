/* Who is a witness (metadata/election/witnesses.h), and which reports of logs the controller uses (metadata/election/reported_logs.h). */
#include "metadata/election/witnesses.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/UnregisterBroker.h"
#include "tests/unit/metadata/cluster_world.h"

static void start(struct cluster *c, const char *min_isr)
{
    cluster_start(c);
    for (int i = 1; i <= 3; i++)
        cluster_join(c, i, NULL);
    cluster_place(c, "t", 3, (const int32_t[]){1, 2, 3});
    CHECK_EQ(cluster_feature(c, FEATURE_ELR, 1, 1), 0);
    cluster_set(c, CONFIG_BROKER, "", SETTING_MIN_ISR, min_isr);
}

static void report(struct cluster *c, int32_t id, int64_t end)
{
    cluster_report_logs(c, id, (struct log_summary){.verified = true, .end = end, .n_epochs = end > 0});
}

static void return_with(struct cluster *c, int32_t id, int64_t end)
{
    cluster_join(c, id, NULL);
    report(c, id, end);
}

static int32_t leader(struct cluster *c)
{
    return cluster_part(c, "t", 0)->leader;
}

/* The leader goes on without broker 3. Then the two others fail, and 1 and 3 return. */
static void wait_for_broker_2(struct cluster *c)
{
    CHECK(cluster_fence(c, 3));
    CHECK_OK(cluster_propose(c, "12"));
    CHECK(cluster_fence(c, 2) && cluster_fence(c, 1));
    return_with(c, 1, 5);
    return_with(c, 3, 7);
    cluster_time_out(c);
    CHECK_STR(cluster_text(c, "t", 0), "1 2 3/ L-1 E1 elr 1 2 last 1");
}

static const char *const MIN_ISRS[] = {"1", "2", "3"};

/* After a power cut, two replicas go on without the third, although that one was the last in the ISR. Neither joins the ELR. */
TEST_EACH(witnesses, replicas_that_fail_together_all_stay_witnesses, MIN_ISRS)
{
    struct cluster c;

    start(&c, *row);
    CHECK_OK(cluster_register(&c, 1, NULL, false));
    CHECK_OK(cluster_register(&c, 2, NULL, false));
    CHECK(cluster_fence(&c, 3));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E3 elr 3 last 3 1 2");
    return_with(&c, 1, 0);
    cluster_time_out(&c);
    return_with(&c, 2, 9);
    CHECK_EQ(leader(&c), NOBODY);
    cluster_time_out(&c);
    CHECK(leader(&c) == 2 && !cluster_part(&c, "t", 0)->recovering);
    cluster_stop(&c);
}

/* A broker that runs but never reports its log is awaited longer than one that is down, but not for ever. */
TEST(witnesses, two_witnesses_go_on_without_a_log_that_never_loads)
{
    struct cluster c;

    start(&c, "2");
    CHECK(cluster_fence(&c, 3) && cluster_fence(&c, 2) && cluster_fence(&c, 1));
    cluster_join(&c, 1, NULL);
    return_with(&c, 2, 5);
    return_with(&c, 3, 7);
    for (int i = 0; i < LOADING_TIMEOUTS; i++) {
        CHECK_EQ(leader(&c), NOBODY);
        cluster_time_out(&c);
    }
    CHECK(leader(&c) == 3 && !cluster_part(&c, "t", 0)->recovering);
    cluster_stop(&c);
}

static const bool RETURNS_IN_TIME[] = {true, false};

/* A broker that has returned and fails again has a whole timeout of its own, although that of the others is over. */
TEST_EACH(witnesses, a_broker_that_fails_again_is_awaited_again, RETURNS_IN_TIME)
{
    struct BrokerHeartbeatRequest beat = {.broker_id = 1};
    struct cluster c;

    start(&c, "2");
    CHECK(cluster_fence(&c, 3) && cluster_fence(&c, 2) && cluster_fence(&c, 1));
    cluster_join(&c, 1, NULL);
    return_with(&c, 2, 5);
    return_with(&c, 3, 7);
    cluster_time_out(&c);
    beat.broker_epoch = image_broker(ctl_image(c.w.c), 1)->reg.epoch;
    CHECK(!reported_logs_note(c.logs, ctl_image(c.w.c), &beat, c.now_ms));
    CHECK(cluster_fence(&c, 1));
    report(&c, 3, 7);
    CHECK_EQ(leader(&c), NOBODY);
    if (*row)
        return_with(&c, 1, 9);
    else
        cluster_time_out(&c);
    CHECK_EQ(leader(&c), *row ? 1 : 3);
    cluster_stop(&c);
}

/* A partition that was created while only its leader ran, and has committed nothing, goes on without that leader. */
TEST(witnesses, a_new_partition_does_not_depend_on_one_disk)
{
    struct cluster c;

    start(&c, "2");
    CHECK(cluster_fence(&c, 3) && cluster_fence(&c, 1));
    cluster_place(&c, "new", 3, (const int32_t[]){1, 2, 3});
    CHECK(cluster_fence(&c, 2));
    return_with(&c, 1, 0);
    return_with(&c, 3, 0);
    cluster_time_out(&c);
    CHECK(cluster_part(&c, "new", 0)->leader == 1 && !cluster_part(&c, "new", 0)->recovering);
    cluster_stop(&c);
}

/* A replica without which the leader has gone on is no second witness. A new min.insync.replicas doesn't change that. */
TEST(witnesses, a_replica_that_was_left_behind_is_no_witness)
{
    struct cluster c;

    start(&c, "2");
    wait_for_broker_2(&c);
    cluster_set(&c, CONFIG_TOPIC, "t", SETTING_MIN_ISR, "1");
    cluster_time_out(&c);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 last 1 2");
    return_with(&c, 2, 9);
    CHECK_EQ(leader(&c), 2);
    cluster_stop(&c);
}

/* Broker 3 is elected for its longer log. If it fails before it has proposed an ISR, it can't stand in for a second witness. */
TEST(witnesses, an_elected_replica_becomes_a_witness_by_its_first_proposal)
{
    struct cluster c;

    start(&c, "2");
    wait_for_broker_2(&c);
    return_with(&c, 2, 5);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/3 L3 E2 elr 1 2 last 1 2");
    CHECK(cluster_fence(&c, 2) && cluster_fence(&c, 3));
    return_with(&c, 1, 5);
    return_with(&c, 3, 7);
    cluster_time_out(&c);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E3 elr 1 2");
    return_with(&c, 2, 5);
    CHECK_OK(cluster_propose(&c, "3"));
    CHECK_EQ(witnesses_of(&c.w.arena, cluster_part(&c, "t", 0)).n, 3);
    cluster_stop(&c);
}

/* A reassignment keeps the witnesses until the leader is one itself. */
TEST(witnesses, a_move_leaves_a_witness)
{
    struct cluster c;

    start(&c, "2");
    wait_for_broker_2(&c);
    return_with(&c, 2, 5);
    cluster_call(
        &c, decide_alter_reassignments,
        BUILD_REQUEST(&c.w.arena, AlterPartitionReassignments, .topic = "t", .brokers = {&(int32_t){3}, 1}),
        &(struct AlterPartitionReassignmentsResponse){0}, 1);
    CHECK_EQ(cluster_part(&c, "t", 0)->replicas.n, 3);
    CHECK_OK(cluster_propose(&c, "3"));
    CHECK_EQ(cluster_part(&c, "t", 0)->replicas.n, 1);
    cluster_stop(&c);
}

/* A new min.insync.replicas empties the ELR of its topic, but its members stay witnesses until the leader goes on without them. */
TEST(witnesses, a_new_min_isr_forgets_no_witness)
{
    struct cluster c;

    start(&c, "2");
    CHECK_EQ(cluster_create(&c, "many", 2 * CTL_STEP_MAX, 3), 0);
    CHECK_OK(cluster_propose(&c, "12"));
    CHECK(cluster_fence(&c, 3) && cluster_fence(&c, 2));
    cluster_set(&c, CONFIG_TOPIC, "many", SETTING_MIN_ISR, "1");
    for (int i = 0; i < 2 * CTL_STEP_MAX; i++)
        CHECK(cluster_part(&c, "many", i)->elr.n == 0 && cluster_part(&c, "many", i)->last_elr.n == 3);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 L1 E0 elr 2");
    cluster_set(&c, CONFIG_BROKER, "", SETTING_MIN_ISR, "1");
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 L1 E0 last 1 2");
    CHECK_OK(cluster_propose(&c, "1"));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 L1 E0");
    cluster_stop(&c);
}

/* A single replica leads again, although min.insync.replicas was set while its broker was down. */
TEST(witnesses, a_new_min_isr_strands_no_single_replica)
{
    struct cluster c;

    start(&c, "2");
    cluster_place(&c, "single", 1, (const int32_t[]){3});
    CHECK(cluster_fence(&c, 3));
    cluster_set(&c, CONFIG_BROKER, "", SETTING_MIN_ISR, "1");
    cluster_join(&c, 3, NULL);
    CHECK_EQ(cluster_part(&c, "single", 0)->leader, 3);
    cluster_stop(&c);
}

/* Unregistering a witness ends the wait for it, also with log.durable. */
TEST(witnesses, an_unregistered_broker_is_not_awaited)
{
    struct cluster c;

    start(&c, "2");
    cluster_set(&c, CONFIG_TOPIC, "t", "log.durable", "true");
    wait_for_broker_2(&c);
    cluster_call(&c, decide_unregister_broker, &(struct UnregisterBrokerRequest){.broker_id = 2},
                 &(struct UnregisterBrokerResponse){0}, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/3 L3 E2 elr 1 last 1");
    cluster_stop(&c);
}

/* With log.durable a replica stays eligible after a power cut, but not with a new disk. */
TEST(witnesses, a_new_disk_leaves_the_elr_of_a_durable_topic)
{
    struct cluster c;

    start(&c, "2");
    cluster_set(&c, CONFIG_TOPIC, "t", "log.durable", "true");
    wait_for_broker_2(&c);
    for (c.dirs_gone = 0; c.dirs_gone < 2; c.dirs_gone++) {
        CHECK_OK(cluster_register(&c, 2, NULL, false));
        CHECK_EQ(ids_has(cluster_part(&c, "t", 0)->elr, 2), c.dirs_gone == 0);
    }
    cluster_stop(&c);
}

/* What a replica truncates after a witness was given up may have been acknowledged. */
TEST(witnesses, giving_one_up_is_remembered)
{
    struct cluster c;

    start(&c, "2");
    wait_for_broker_2(&c);
    CHECK_EQ(cluster_part(&c, "t", 0)->unclean_epoch, 0);
    cluster_call(&c, decide_unregister_broker, &(struct UnregisterBrokerRequest){.broker_id = 2},
                 &(struct UnregisterBrokerResponse){0}, 0);
    CHECK_EQ(cluster_part(&c, "t", 0)->unclean_epoch, 1);
    cluster_stop(&c);
}

/* An unclean election on request takes the best log, and leaves no other witness. */
TEST(witnesses, an_unclean_election_takes_the_best_log)
{
    struct cluster c;

    start(&c, "2");
    wait_for_broker_2(&c);
    cluster_call(&c, decide_elect_leaders, BUILD_REQUEST(&c.w.arena, ElectLeaders, .is_unclean = true),
                 &(struct ElectLeadersResponse){0}, 2);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/3 L3 E2 recovering");
    cluster_stop(&c);
}

/* A report counts neither after its broker has restarted, nor after the partition has had a leader. */
TEST(witnesses, a_report_ends_with_its_epochs)
{
    struct cluster c;

    start(&c, "2");
    wait_for_broker_2(&c);
    cluster_join(&c, 3, NULL);
    return_with(&c, 2, 6);
    CHECK_EQ(leader(&c), NOBODY);
    report(&c, 3, 0);
    CHECK_EQ(leader(&c), 2);
    return_with(&c, 2, 6);
    CHECK_EQ(leader(&c), NOBODY);
    cluster_stop(&c);
}

/* If a replica goes back to Kafka during an outage, a member of the ELR leads without any report, and no witness stays listed. */
TEST(witnesses, a_replica_on_kafka_brings_back_its_election)
{
    struct cluster c;

    start(&c, "2");
    CHECK(cluster_fence(&c, 3) && cluster_fence(&c, 2) && cluster_fence(&c, 1));
    c.kafka_broker = 3;
    cluster_join(&c, 3, NULL);
    CHECK_EQ(leader(&c), NOBODY);
    cluster_join(&c, 2, NULL);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/2 L2 E2 elr 1");
    cluster_stop(&c);
}

/* A recovery of the quorum gives up the lost brokers, but never the last witness. */
TEST(witnesses, lost_brokers_are_given_up_if_a_witness_is_left)
{
    struct record_partition p;
    struct cluster c;

    start(&c, "2");
    CHECK(cluster_fence(&c, 3));
    p = *cluster_part(&c, "t", 0);
    witnesses_give_up(&c.w.arena, &p, p.replicas);
    CHECK_EQ(witnesses_of(&c.w.arena, &p).n, 3);
    witnesses_give_up(&c.w.arena, &p, p.isr);
    CHECK(partition_is_valid(&p) && ids_equal(witnesses_of(&c.w.arena, &p), (struct ids){&(int32_t){3}, 1}));
    cluster_stop(&c);
}
