/* What the controller does about the health problems that brokers report (metadata/broker_health.h, metadata/decide/change.h). */
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "tests/unit/metadata/cluster_world.h"

static const int32_t ONE_TWO_THREE[] = {1, 2, 3};

/* Brokers 1 to 4, and topic "t" on the first three of them. */
static void start(struct cluster *c, const char *min_isr)
{
    cluster_start(c);
    for (int i = 1; i <= 4; i++)
        cluster_join(c, i, NULL);
    cluster_place(c, "t", 3, ONE_TWO_THREE);
    CHECK_EQ(cluster_feature(c, FEATURE_ELR, 1, 1), 0);
    cluster_set(c, CONFIG_BROKER, "", SETTING_MIN_ISR, min_isr);
}

/* A heartbeat with a report of one letter for each problem: Full, Hanging, Damaged (t-0), Blocks a follower (of t-0), Unverified,
 * Overworked (busy). A digit is an unreachable leader. */
static void report(struct cluster *c, int32_t id, const char *what)
{
    struct uuid dir = image_broker(ctl_image(c->w.c), id)->reg.dirs.v[0];
    struct BrokerHeartbeatRequest_DamagedReplica damaged = {.topic_id = cluster_part(c, "t", 0)->topic,
                                                            .blocks_follower = strchr(what, 'B')};
    struct BrokerHeartbeatRequest beat;
    int32_t leaders[9];

    proto_defaults(&BrokerHeartbeatRequest_type, &beat);
    beat.full_log_dirs.v = beat.hanging_log_dirs.v = &dir;
    beat.damaged_replicas.v = &damaged;
    beat.unverified_replicas.v = &(struct BrokerHeartbeatRequest_Replica){.topic_id = damaged.topic_id};
    beat.unreachable_leaders.v = leaders;
    for (; *what; what++) {
        beat.full_log_dirs.n += *what == 'F';
        beat.hanging_log_dirs.n += *what == 'H';
        beat.damaged_replicas.n += *what == 'D' || *what == 'B';
        beat.unverified_replicas.n += *what == 'U';
        beat.busy |= *what == 'O';
        if (*what >= '1' && *what <= '9')
            leaders[beat.unreachable_leaders.n++] = *what - '0';
    }
    (void)cluster_beat(c, id, &beat);
}

/* Returns partition t-0 after the controller has acted, and the leader has gone on without those that have left the ISR. */
static const char *give_way(struct cluster *c)
{
    const struct record_partition *p;
    char isr[9] = "";

    (void)cluster_give_way(c);
    p = cluster_part(c, "t", 0);
    for (int i = 0; i < p->isr.n; i++)
        isr[i] = (char)('0' + p->isr.v[i]);
    if (p->leader != NOBODY && p->last_elr.n > 0)
        CHECK_OK(cluster_propose(c, isr));
    return cluster_text(c, "t", 0);
}

static int elect_preferred_leaders(struct cluster *c)
{
    struct balance_done done = {0};

    cluster_call(c, decide_balance_leaders, &(struct balance){.max = 10}, &done, 0);
    return done.elected;
}

static const struct {
    const char *min_isr;
    const char *reports[4]; /* of brokers 1 to 4 */
    const char *want;
} CASES[] = {
    /* one is unhealthy */
    {"2", {"F", "", "", ""}, "1 2 3/2 3 L2 E1"},
    {"2", {"H", "", "", ""}, "1 2 3/2 3 L2 E1"},
    {"2", {"D", "", "", ""}, "1 2 3/2 3 L2 E1"},
    {"2", {"", "F", "", ""}, "1 2 3/1 3 L1 E0"},
    {"2", {"", "", "D", ""}, "1 2 3/1 2 L1 E0"},
    {"3", {"F", "", "", ""}, "1 2 3/1 2 3 L2 E1"},
    /* two are unhealthy */
    {"1", {"F", "H", "", ""}, "1 2 3/3 L3 E1"},
    {"2", {"F", "H", "", ""}, "1 2 3/2 3 L3 E1"},
    {"2", {"", "D", "F", ""}, "1 2 3/1 2 L1 E0"},
    /* all are unhealthy */
    {"1", {"F", "F", "F", ""}, "1 2 3/1 2 3 L1 E0"},
    {"1", {"H", "F", "H", ""}, "1 2 3/1 2 3 L1 E0"},
    {"1", {"D", "D", "D", ""}, "1 2 3/1 2 3 L1 E0"},
    {"1", {"F", "D", "D", ""}, "1 2 3/2 3 L2 E1"},
    /* the leader is cut off, one way or both ways */
    {"2", {"", "1", "1", ""}, "1 2 3/2 3 L2 E1"},
    {"2", {"23", "1", "1", ""}, "1 2 3/2 3 L2 E1"},
    {"1", {"", "1", "F", "1"}, "1 2 3/2 L2 E1"},
    /* a follower is cut off from all, or only from the leader */
    {"2", {"2", "134", "2", ""}, "1 2 3/1 3 L1 E0"},
    {"2", {"", "134", "", ""}, "1 2 3/1 3 L1 E0"},
    {"2", {"", "1", "", ""}, "1 2 3/1 3 L1 E0"},
    {"2", {"2", "1", "", ""}, "1 2 3/1 3 L1 E0"},
    /* both followers are cut off from all */
    {"1", {"", "134", "124", "23"}, "1 2 3/1 L1 E0"},
    /* a broker that names a leader several times counts once */
    {"1", {"", "14", "", "111"}, "1 2 3/1 3 L1 E0"},
    /* a cut that doesn't concern the partition */
    {"2", {"4", "", "", "1"}, "1 2 3/1 2 3 L1 E0"},
    /* a new leader is one that the others can reach */
    {"1", {"F", "4", "", ""}, "1 2 3/2 3 L3 E1"},
};

/* The healthiest replica leads, and less healthy ones leave the ISR down to min.insync.replicas. After that nothing moves, not even in an
 * election of preferred leaders. */
TEST_EACH(give_way, the_healthiest_replicas_lead_and_stay, CASES)
{
    struct cluster c;

    start(&c, row->min_isr);
    for (int i = 0; i < 4; i++)
        report(&c, i + 1, row->reports[i]);
    CHECK_STR(give_way(&c), row->want);
    CHECK_EQ(elect_preferred_leaders(&c), 0);
    CHECK_STR(give_way(&c), row->want);
    cluster_stop(&c);
}

/* A preferred replica doesn't get its partition back while it is unhealthy, even if the others are no better. */
TEST(give_way, an_unhealthy_replica_is_not_preferred)
{
    struct cluster c;

    start(&c, "3");
    report(&c, 1, "H");
    CHECK_STR(give_way(&c), "1 2 3/1 2 3 L2 E1");
    report(&c, 2, "H");
    report(&c, 3, "H");
    CHECK_EQ(elect_preferred_leaders(&c), 0);
    cluster_stop(&c);
}

/* An unhealthy follower can't join the ISR until it reports that it is well. Then it may lead again. */
TEST(give_way, a_follower_is_refused_while_it_is_unhealthy)
{
    struct cluster c;

    start(&c, "2");
    report(&c, 1, "F");
    CHECK_STR(give_way(&c), "1 2 3/2 3 L2 E1");
    CHECK_EQ(cluster_propose(&c, "231"), E_INELIGIBLE_REPLICA);
    report(&c, 1, "");
    CHECK_OK(cluster_propose(&c, "231"));
    CHECK_EQ(elect_preferred_leaders(&c), 1);
    cluster_stop(&c);
}

/* A new controller adds no replica to an ISR before its broker has reported: a hanging disk may keep it from that. */
TEST(give_way, a_new_controller_waits_for_the_report_of_a_follower)
{
    struct cluster c;

    start(&c, "2");
    health_clear(c.health);
    (void)health_set_image(c.health, ctl_image(c.w.c));
    CHECK_OK(cluster_propose(&c, "12"));
    CHECK_EQ(cluster_propose(&c, "123"), E_INELIGIBLE_REPLICA);
    report(&c, 3, "");
    CHECK_OK(cluster_propose(&c, "123"));
    cluster_stop(&c);
}

/* A broker whose first report is overdue gives way, until it reports. */
TEST(give_way, a_broker_that_does_not_report_to_a_new_controller_gives_way)
{
    struct cluster c;

    start(&c, "2");
    health_clear(c.health);
    (void)health_set_image(c.health, ctl_image(c.w.c));
    for (int i = 2; i <= 4; i++)
        report(&c, i, "");
    CHECK_STR(give_way(&c), "1 2 3/1 2 3 L1 E0");
    health_set_overdue(c.health);
    CHECK_STR(give_way(&c), "1 2 3/2 3 L2 E1");
    report(&c, 1, "");
    CHECK(!health_has_problems(c.health));
    cluster_stop(&c);
}

/* An unhealthy follower in a proposal doesn't keep a healthy one out of the ISR. */
TEST(give_way, the_rest_of_a_proposal_is_accepted)
{
    struct cluster c;

    start(&c, "1");
    CHECK_OK(cluster_propose(&c, "1"));
    report(&c, 2, "H");
    CHECK_OK(cluster_propose(&c, "123"));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 3 L1 E0");
    cluster_stop(&c);
}

/* A damaged follower stays in the ISR only while min.insync.replicas needs it. Another damaged follower can't take its place. */
TEST(give_way, min_isr_may_need_a_damaged_follower)
{
    struct cluster c;

    start(&c, "2");
    CHECK_OK(cluster_propose(&c, "1"));
    report(&c, 2, "D");
    report(&c, 3, "D");
    CHECK_OK(cluster_propose(&c, "12"));
    CHECK_EQ(cluster_propose(&c, "123"), E_INELIGIBLE_REPLICA);
    report(&c, 3, "");
    CHECK_OK(cluster_propose(&c, "123"));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 3 L1 E0");
    cluster_stop(&c);
}

/* An unhealthy leader stays while no other replica is in sync, and hands over right after the change that adds one. */
TEST(give_way, a_healthy_replica_leads_as_soon_as_it_joins)
{
    struct cluster c;

    start(&c, "1");
    CHECK_OK(cluster_propose(&c, "1"));
    report(&c, 1, "D");
    CHECK_STR(give_way(&c), "1 2 3/1 L1 E0");
    CHECK_EQ(cluster_propose(&c, "13"), E_NEW_LEADER_ELECTED);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/3 L3 E1 last 3 1");
    CHECK_EQ(cluster_part(&c, "t", 0)->partition_epoch, 3);
    cluster_stop(&c);
}

/* A failover passes over an unhealthy replica, but elects it rather than none. */
TEST(give_way, a_failover_prefers_a_healthy_replica)
{
    struct cluster c;

    start(&c, "3");
    report(&c, 2, "F");
    CHECK(cluster_fence(&c, 1));
    CHECK_EQ(cluster_part(&c, "t", 0)->leader, 3);
    CHECK(cluster_fence(&c, 3));
    CHECK_EQ(cluster_part(&c, "t", 0)->leader, 2);
    cluster_stop(&c);
}

/* A new partition begins without its unhealthy replicas, unless it has no others. */
TEST(give_way, a_new_partition_begins_on_healthy_replicas)
{
    struct cluster c;

    start(&c, "2");
    report(&c, 1, "F");
    cluster_place(&c, "u", 3, ONE_TWO_THREE);
    CHECK_STR(cluster_text(&c, "u", 0), "1 2 3/2 3 L2 E0");
    cluster_place(&c, "v", 1, ONE_TWO_THREE);
    CHECK_STR(cluster_text(&c, "v", 0), "1/1 L1 E0");
    cluster_stop(&c);
}

static bool has_replica_on(struct cluster *c, const char *topic, int partitions, int32_t broker)
{
    for (int i = 0; i < partitions; i++)
        if (ids_has(cluster_part(c, topic, i)->replicas, broker))
            return true;
    return false;
}

/* A broker that can't write gets new replicas only if there are too few others. */
TEST(give_way, new_replicas_avoid_a_broker_that_cannot_write)
{
    struct cluster c;

    start(&c, "2");
    report(&c, 4, "F");
    CHECK_EQ(cluster_create(&c, "three", 8, 3), 0);
    CHECK(!has_replica_on(&c, "three", 8, 4));
    CHECK_EQ(cluster_create(&c, "four", 1, 4), 0);
    for (int i = 1; i <= 3; i++)
        report(&c, i, "H");
    CHECK_EQ(cluster_create(&c, "any", 8, 1), 0);
    cluster_stop(&c);
}

/* A damaged leader hands over to a healthy member of the ELR only if its damage blocks a follower. It stays eligible itself. */
TEST(give_way, a_leader_that_blocks_a_follower_hands_over_to_the_elr)
{
    struct cluster c;

    start(&c, "2");
    CHECK_OK(cluster_propose(&c, "13"));
    CHECK_OK(cluster_propose(&c, "1"));
    report(&c, 1, "D");
    CHECK_STR(give_way(&c), "1 2 3/1 L1 E0 elr 3");
    report(&c, 1, "B");
    report(&c, 3, "D");
    CHECK_STR(give_way(&c), "1 2 3/1 L1 E0 elr 3");
    report(&c, 3, "");
    CHECK_STR(give_way(&c), "1 2 3/ L-1 E1 elr 1 3 last 1");
    cluster_report_logs(&c, 3, (struct log_summary){.was_in_sync = true});
    CHECK_STR(give_way(&c), "1 2 3/3 L3 E2 elr 1");
    cluster_stop(&c);
}

/* A witness that returns as a Kafka broker is still listed, but Kafka's election can't choose it. So the leader stays. */
TEST(give_way, a_blocking_leader_stays_if_no_other_can_be_elected)
{
    struct cluster c;

    start(&c, "2");
    CHECK_OK(cluster_propose(&c, "13"));
    c.kafka_broker = 3;
    CHECK_OK(cluster_register(&c, 3, NULL, false));
    report(&c, 3, "");
    report(&c, 1, "B");
    CHECK_STR(give_way(&c), "1 2 3/1 L1 E0");
    cluster_stop(&c);
}

/* An unverified replica keeps its role. But when a leader has to be chosen, a verified one goes first. */
TEST(give_way, verified_replicas_are_elected_first)
{
    struct cluster c;

    start(&c, "2");
    report(&c, 1, "U");
    report(&c, 2, "U");
    CHECK_STR(give_way(&c), "1 2 3/1 2 3 L1 E0");
    CHECK(cluster_fence(&c, 1));
    CHECK_EQ(cluster_part(&c, "t", 0)->leader, 3);
    cluster_stop(&c);
}

/* Kafka's brokers never report a replica as unverified. So that they don't get all leaderships during a migration, the order of the
 * replicas decides there. */
TEST(give_way, a_replica_on_kafka_is_not_preferred_to_an_unverified_one)
{
    struct cluster c;

    cluster_start(&c);
    c.kafka_broker = 3;
    for (int i = 1; i <= 3; i++)
        cluster_join(&c, i, NULL);
    cluster_place(&c, "t", 3, ONE_TWO_THREE);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    report(&c, 2, "U");
    CHECK(cluster_fence(&c, 1));
    CHECK_EQ(cluster_part(&c, "t", 0)->leader, 2);
    cluster_stop(&c);
}

static const char *const NOT_WHOLE[] = {"D", "U"};

static void reassign(struct cluster *c, int32_t *replicas, int n)
{
    const void *req =
        BUILD_REQUEST(&c->w.arena, AlterPartitionReassignments, .topic = "t", .brokers = {replicas, n});

    cluster_call(c, decide_alter_reassignments, req, &(struct AlterPartitionReassignmentsResponse){0}, 1);
}

/* A reassignment removes no replica while one of the two that stay is damaged or unverified. It ends when that is over. */
TEST_EACH(give_way, a_move_waits_for_whole_replicas, NOT_WHOLE)
{
    struct cluster c;

    start(&c, "3");
    report(&c, 2, *row);
    reassign(&c, (int32_t[]){1, 2}, 2);
    CHECK_STR(give_way(&c), "1 2 3/1 2 3 L1 E0 removing 3");
    report(&c, 2, "");
    CHECK_STR(give_way(&c), "1 2/1 2 L1 E1");
    cluster_stop(&c);
}

/* If two whole replicas stay, a third one that is unverified holds up no reassignment. */
TEST(give_way, two_whole_replicas_are_enough_for_a_move)
{
    struct cluster c;

    start(&c, "2");
    reassign(&c, (int32_t[]){1, 2, 4}, 3);
    report(&c, 2, "U");
    CHECK_OK(cluster_propose(&c, "1234"));
    CHECK(!ids_has(cluster_part(&c, "t", 0)->replicas, 3));
    cluster_stop(&c);
}

/* A reassignment waits for an unverified new replica, even if the two others that stay report nothing. */
TEST(give_way, a_move_waits_until_the_new_replica_is_verified)
{
    struct cluster c;

    start(&c, "2");
    reassign(&c, (int32_t[]){1, 2, 4}, 3);
    report(&c, 4, "U");
    CHECK_OK(cluster_propose(&c, "1234"));
    CHECK(strstr(give_way(&c), "removing 3"));
    report(&c, 4, "");
    CHECK_STR(give_way(&c), "1 2 4/1 2 4 L1 E1");
    cluster_stop(&c);
}

/* While a remaining replica is unverified, a reassignment keeps even a lagging replica, unless its broker is fenced. */
TEST(give_way, a_lagging_replica_stays_for_unverified_ones)
{
    struct cluster c;

    start(&c, "2");
    CHECK_OK(cluster_propose(&c, "12"));
    report(&c, 2, "U");
    reassign(&c, (int32_t[]){1, 2}, 2);
    CHECK(strstr(give_way(&c), "removing 3"));
    CHECK(cluster_fence(&c, 3));
    CHECK(!strstr(give_way(&c), "removing"));
    cluster_stop(&c);
}

/* A full directory concerns only the replicas in it. One whose directory isn't known yet may be in another. */
TEST(give_way, other_directories_of_the_broker_are_not_affected)
{
    struct cluster c;

    start(&c, "2");
    c.dirs = 2;
    cluster_join(&c, 5, NULL);
    cluster_place(&c, "u", 3, (const int32_t[]){5, 1, 2});
    report(&c, 5, "FH");
    CHECK_EQ(cluster_give_way(&c).leaders, 0);
    cluster_stop(&c);
}

/* A report ends when its broker registers again. Cuts don't count while the broker at one end is fenced. */
TEST(give_way, reports_end_with_their_brokers)
{
    struct cluster c;

    start(&c, "2");
    report(&c, 1, "F");
    CHECK(health_has_problems(c.health));
    CHECK_OK(cluster_register(&c, 1, NULL, true));
    CHECK(!health_has_problems(c.health));
    report(&c, 4, "2");
    CHECK(health_has_problems(c.health));
    CHECK(cluster_fence(&c, 4));
    CHECK(!health_has_problems(c.health));
    cluster_stop(&c);
}

/* A heartbeat that repeats the last report, or has none, is no reason to look at the partitions. */
TEST(give_way, only_a_changed_report_is_news)
{
    int32_t leaders[] = {2, 3, 2};
    struct BrokerHeartbeatRequest beat = {.broker_id = 1, .unreachable_leaders = {leaders, 2}};
    struct cluster c;

    start(&c, "2");
    CHECK_EQ(health_note(c.health, &beat, 0), NEWS_NONE); /* another epoch */
    beat.broker_epoch = image_broker(ctl_image(c.w.c), 1)->reg.epoch;
    CHECK_EQ(health_note(c.health, &beat, 0), NEWS_OF_CUTS);
    beat.unreachable_leaders.v++;
    CHECK_EQ(health_note(c.health, &beat, 0), NEWS_NONE);
    beat.unreachable_leaders.n = 0;
    beat.current_metadata_offset = -1;
    CHECK_EQ(health_note(c.health, &beat, 0), NEWS_NONE);
    cluster_stop(&c);
}

/* The decision reaches all partitions, in several steps, and says what it has done and why. */
TEST(give_way, thousands_of_partitions_give_way)
{
    struct gave_way done;
    struct cluster c;

    start(&c, "2");
    CHECK_EQ(cluster_create(&c, "many", 2000, 4), 0);
    report(&c, 4, "F");
    done = cluster_give_way(&c);
    CHECK(done.leaders == 500 && done.isrs == 2000 && done.broker == 4 && done.health == HEALTH_UNWRITABLE);
    cluster_stop(&c);
}

/* ---- the budget for moves because of cuts ---- */

enum { MANY = 5000, OF_ONE_BROKER = MANY * 3 / 6, PAID_MS = OF_ONE_BROKER * 10 };

/* Six brokers, each of which has about 2,500 replicas and leads about 830 of them. */
static void start_six(struct cluster *c)
{
    start(c, "2");
    cluster_join(c, 5, NULL);
    cluster_join(c, 6, NULL);
    CHECK_EQ(cluster_create(c, "many", MANY, 3), 0);
}

/* All brokers that `silent` doesn't name report those that it names, as digits. */
static void accuse(struct cluster *c, const char *silent)
{
    for (int32_t id = 1; id <= 6; id++)
        report(c, id, strchr(silent, '0' + id) ? "" : silent);
}

static int count_led_by(struct cluster *c, int32_t broker)
{
    int n = 0;

    for (int i = 0; i < MANY; i++)
        n += cluster_part(c, "many", i)->leader == broker;
    return n;
}

static bool moves_nothing(struct cluster *c)
{
    const int64_t offset = ctl_image(c->w.c)->offset;

    (void)cluster_give_way(c);
    return ctl_image(c->w.c)->offset == offset;
}

/* Broker 4 is cut off, and loses all its leaderships in one decision. It is reachable again 4 s later. */
static void spend_budget(struct cluster *c)
{
    accuse(c, "4");
    CHECK(cluster_give_way(c).leaders > 800);
    CHECK_EQ(count_led_by(c, 4), 0);
    c->now_ms += 4000;
    accuse(c, "");
}

/* The first cut-off broker gives way at once. The next one waits 10 ms for each partition that has changed. */
TEST(give_way, the_next_cut_off_broker_waits_for_the_budget)
{
    struct cluster c;

    start_six(&c);
    spend_budget(&c);
    c.now_ms = PAID_MS - 1000;
    accuse(&c, "5");
    CHECK(moves_nothing(&c));
    CHECK_EQ(health_cut_wait(c.health, 1), CUT_WAIT_BUDGET);
    c.now_ms = PAID_MS + 1000;
    report(&c, 5, "");
    CHECK_EQ(health_cut_wait(c.health, 1), CUT_WAIT_NONE);
    CHECK(cluster_give_way(&c).leaders > 0);
    cluster_stop(&c);
}

/* While cuts wait for the budget, a full disk and a fenced broker lose their leaderships, and the accused broker isn't preferred for them. */
TEST(give_way, other_faults_do_not_wait_for_the_budget)
{
    struct cluster c;

    start_six(&c);
    spend_budget(&c);
    accuse(&c, "2");
    report(&c, 1, "F2");
    CHECK_STR(give_way(&c), "1 2 3/2 3 L3 E1");
    CHECK(cluster_fence(&c, 6));
    CHECK_EQ(count_led_by(&c, 6), 0);
    CHECK_EQ(health_cut_wait(c.health, 1), CUT_WAIT_BUDGET);
    cluster_stop(&c);
}

/* A late report about the broker that is blamed already doesn't wait. A report about the broker that reported first does. */
TEST(give_way, late_reports_of_the_same_fault_do_not_wait)
{
    struct cluster c;

    start_six(&c);
    report(&c, 1, "4");
    report(&c, 2, "4");
    (void)cluster_give_way(&c);
    c.now_ms += 4000;
    accuse(&c, "4");
    (void)cluster_give_way(&c);
    CHECK_EQ(count_led_by(&c, 4), 0);
    accuse(&c, "41");
    CHECK(moves_nothing(&c));
    cluster_stop(&c);
}

/* Two brokers that are cut off by the same fault, such as those of one zone, give way together. */
TEST(give_way, brokers_that_are_cut_off_together_give_way_together)
{
    struct cluster c;

    start_six(&c);
    accuse(&c, "4");
    (void)cluster_give_way(&c);
    c.now_ms += 2000;
    accuse(&c, "45");
    CHECK_EQ(health_cut_wait(c.health, 1), CUT_WAIT_NONE);
    CHECK(cluster_give_way(&c).leaders > 0);
    cluster_stop(&c);
}

static const struct {
    const char *reports[6];
    bool is_paused;
} ACCUSATIONS[] = {
    {{"23456", "13456", "12456", "12356", "12346", "12345"}, true}, /* all accuse all */
    {{"2", "3", "4", "1", "12", "34"}, true},                       /* four are blamed */
    {{"23456", "1", "1", "1", "1", "1"}, false},                    /* one broker is cut off */
    {{"3456", "3456", "12", "12", "12", "12"}, false},              /* one zone is cut off */
    {{"34", "34", "12", "12", "", ""}, false},                      /* the link between two zones is cut */
};

/* Nothing moves while most brokers are accused. A fault of one broker, one zone or one link doesn't count as that. */
TEST_EACH(give_way, moves_pause_while_most_brokers_are_accused, ACCUSATIONS)
{
    struct cluster c;

    start_six(&c);
    for (int i = 0; i < 6; i++)
        report(&c, i + 1, row->reports[i]);
    CHECK_EQ(moves_nothing(&c), row->is_paused);
    CHECK_EQ(health_cut_wait(c.health, 1), row->is_paused ? CUT_WAIT_MOST_ACCUSED : CUT_WAIT_NONE);
    cluster_stop(&c);
}

/* When a fault of all brokers ends, the reports that are withdrawn last move nothing. Those that stay for 10 s do. */
TEST(give_way, the_pause_outlasts_the_accusations)
{
    struct cluster c;

    start_six(&c);
    for (int i = 0; i < 6; i++)
        report(&c, i + 1, ACCUSATIONS[0].reports[i]);
    c.now_ms += 60000;
    accuse(&c, "4");
    CHECK(moves_nothing(&c));
    c.now_ms += 10000;
    accuse(&c, "4");
    CHECK(cluster_give_way(&c).leaders > 800);
    cluster_stop(&c);
}

/* A busy broker would leave its partitions without a leader that answers, so it gets them back only when it is no longer busy. */
TEST(give_way, a_busy_broker_gets_its_partitions_back_later)
{
    struct cluster c;

    start(&c, "2");
    report(&c, 1, "F");
    CHECK_STR(give_way(&c), "1 2 3/2 3 L2 E1");
    report(&c, 1, "O");
    CHECK_OK(cluster_propose(&c, "231"));
    CHECK_EQ(elect_preferred_leaders(&c), 0);
    report(&c, 1, "");
    CHECK_EQ(elect_preferred_leaders(&c), 1);
    cluster_stop(&c);
}

/* Records may wait for a follower that has just left the ISR. The leader stays until it can commit them without that follower. */
TEST(give_way, a_preferred_election_waits_until_the_leader_can_commit)
{
    struct cluster c;

    start(&c, "2");
    report(&c, 1, "F");
    CHECK_STR(give_way(&c), "1 2 3/2 3 L2 E1");
    report(&c, 1, "");
    CHECK_OK(cluster_propose(&c, "231"));
    report(&c, 3, "F");
    (void)cluster_give_way(&c);
    CHECK_EQ(elect_preferred_leaders(&c), 0);
    CHECK_OK(cluster_propose(&c, "21"));
    CHECK_EQ(elect_preferred_leaders(&c), 1);
    cluster_stop(&c);
}
