/* Tests the pure rules for a log without a manifest. */
#include "broker/data/replica/repair/unverified_rules.h"
#include "tests/check.h"

enum { END = 100 };

struct world {
    struct replica_facts others[2]; /* brokers 2 and 3 */
    struct repair_case replicas;
    struct unverified_case c;
};

static struct replica_facts facts(int32_t id, enum log_doubt doubt)
{
    return (struct replica_facts){.id = id,
                                  .is_running = true,
                                  .has_answered = true,
                                  .agrees = true,
                                  .has_offset = true,
                                  .doubt = doubt,
                                  .end = END,
                                  .newest_ms = 1000};
}

/* Broker 1 leads, and has scanned its log. All three logs have the offsets from 0 to END. */
static void init(struct world *w, enum log_doubt own, enum log_doubt second, enum log_doubt third)
{
    *w = (struct world){
        .others = {facts(2, second), facts(3, third)},
        .replicas = {.own = facts(1, own), .others = w->others, .n_others = 2, .leader = 1, .hw = END},
        .c = {.replicas = &w->replicas, .doubted_end = END, .expired_ms = -1}};
}

static int action(const struct world *w)
{
    return unverified_decide(&w->c).action;
}

/* With any doubts, and whoever leads, some replica takes a step. And no log is believed while another one has less doubt, except Kafka's. */
TEST(unverified_rules, replicas_never_wait_for_each_other)
{
    enum { DOUBTS = DOUBT_UNEXPLAINED_GAP + 1 };

    for (int all = 1; all < DOUBTS * DOUBTS * DOUBTS; all++) {
        const enum log_doubt doubts[] = {all % DOUBTS, all / DOUBTS % DOUBTS, all / DOUBTS / DOUBTS};
        int n_steps = 0;

        for (int i = 0; i < 3; i++) {
            struct world w;

            if (doubts[i] == DOUBT_NONE)
                continue;
            init(&w, doubts[i], doubts[(i + 1) % 3], doubts[(i + 2) % 3]);
            w.replicas.leader = 1 + (3 - i) % 3;
            n_steps += action(&w) != UNVERIFIED_WAIT;
            if (action(&w) == UNVERIFIED_BELIEVE && doubts[i] != DOUBT_FROM_KAFKA)
                CHECK(doubts[i] <= w.others[0].doubt && doubts[i] <= w.others[1].doubt);
        }
        CHECK(n_steps > 0);
    }
}

/* A move from Kafka copies nothing, and waits only for the scan: not for a broker that is down. */
TEST(unverified_rules, a_log_from_kafka_is_believed_after_its_scan)
{
    struct world w;

    init(&w, DOUBT_FROM_KAFKA, DOUBT_NONE, DOUBT_NONE);
    w.others[1] = (struct replica_facts){.id = 3};
    CHECK_EQ(action(&w), UNVERIFIED_BELIEVE);
    w.c.doubted_end = -1;
    CHECK_EQ(action(&w), UNVERIFIED_WAIT);
}

/* A leader with an unexplained gap hands over to a follower that isn't verified yet, because weir 0.4.0 verifies no follower before its leader. */
TEST(unverified_rules, a_leader_with_an_unexplained_gap_gives_way_at_once)
{
    struct world w;

    init(&w, DOUBT_UNEXPLAINED_GAP, DOUBT_NO_MANIFEST, DOUBT_UNEXPLAINED_GAP);
    w.others[1].may_take_over = true;
    CHECK(!unverified_find_better_logs(&w.c).may_take_over);
    w.others[0].may_take_over = true;
    CHECK(unverified_find_better_logs(&w.c).may_take_over);
    CHECK_EQ(action(&w), UNVERIFIED_WAIT);
}

/* If all manifests are gone, the followers wait until the leader's log is believed, and then copy it. */
TEST(unverified_rules, among_equals_the_leader_is_believed)
{
    struct world w;

    init(&w, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST);
    CHECK_EQ(action(&w), UNVERIFIED_BELIEVE);
    w.replicas.leader = 3;
    CHECK_EQ(action(&w), UNVERIFIED_WAIT);
    w.others[0].doubt = w.others[1].doubt = DOUBT_NONE;
    CHECK_EQ(unverified_decide(&w.c).source->id, 3);
}

/* A verified follower may have what the leader has lost. The leader waits until that follower has caught up, whatever the timeout says. */
TEST(unverified_rules, a_leader_waits_for_a_verified_follower)
{
    struct world w;

    init(&w, DOUBT_NO_MANIFEST, DOUBT_NONE, DOUBT_NO_MANIFEST);
    w.c.has_timed_out = true;
    w.others[0].end = END - 1;
    CHECK_EQ(action(&w), UNVERIFIED_WAIT);
    CHECK_EQ(unverified_find_better_logs(&w.c).end, END - 1);
    w.others[0].end = END;
    CHECK_EQ(action(&w), UNVERIFIED_COPY);
}

/* A broker that is down is awaited until the timeout, but readers don't wait for it. */
TEST(unverified_rules, a_replica_that_is_down_is_awaited_until_the_timeout)
{
    struct world w;

    init(&w, DOUBT_NO_MANIFEST, DOUBT_NONE, DOUBT_NONE);
    w.others[0] = (struct replica_facts){.id = 2};
    w.others[1] = (struct replica_facts){.id = 3};
    CHECK_EQ(action(&w), UNVERIFIED_WAIT);
    CHECK(unverified_find_better_logs(&w.c).is_known && !unverified_find_better_logs(&w.c).is_at_hand);
    w.c.has_timed_out = true;
    CHECK_EQ(action(&w), UNVERIFIED_BELIEVE);
}

/* An operator has removed the manifests while a machine was down. The backup doesn't wait for that machine. */
TEST(unverified_rules, two_logs_without_manifests_await_no_third)
{
    struct world w;

    init(&w, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST, DOUBT_NONE);
    w.others[1] = (struct replica_facts){.id = 3};
    CHECK_EQ(action(&w), UNVERIFIED_BELIEVE);
}

/* A replica whose repair is stuck may need this log as its source, so it isn't awaited. */
TEST(unverified_rules, lasting_damage_makes_no_better_log)
{
    struct world w;

    init(&w, DOUBT_WRONG_RECORDS, DOUBT_NONE, DOUBT_NO_MANIFEST);
    w.others[0].is_damaged = w.others[0].is_repairing = true;
    CHECK_EQ(action(&w), UNVERIFIED_WAIT);
    w.others[0].is_repairing = false;
    CHECK_EQ(action(&w), UNVERIFIED_BELIEVE);
}

/* A gap is damage, unless another replica has it too. */
TEST(unverified_rules, only_a_shared_gap_is_believed)
{
    struct world w;

    init(&w, DOUBT_FROM_KAFKA, DOUBT_FROM_KAFKA, DOUBT_FROM_KAFKA);
    w.c.gap = (struct offset_range){10, 20};
    CHECK_EQ(action(&w), UNVERIFIED_MARK_MISSING);
    w.others[1].has_gap = true;
    CHECK_EQ(action(&w), UNVERIFIED_ACCEPT_GAPS);
}

/* A log that starts too late gets the records back that no other replica has deleted, unless they have expired. */
TEST(unverified_rules, the_start_falls_to_the_highest_of_the_others)
{
    struct world w;

    init(&w, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST);
    w.c.is_start_unconfirmed = true;
    w.replicas.own.start = 50;
    w.others[1].start = 20;
    CHECK_EQ(unverified_decide(&w.c).missing.first, 20);
    w.c.expired_ms = w.others[0].newest_ms + 1;
    CHECK_EQ(action(&w), UNVERIFIED_ACCEPT_START);
}

/* A replica that was away for so long that all its records have expired brings none of them back. */
TEST(unverified_rules, expired_records_of_a_lagging_replica_stay_deleted)
{
    struct world w;

    init(&w, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST);
    w.c.is_start_unconfirmed = true;
    w.replicas.own.start = 50;
    w.others[0].end = w.others[1].end = 40;
    CHECK_EQ(unverified_decide(&w.c).missing.end, 50);
    w.c.expired_ms = w.others[0].newest_ms + 1;
    CHECK_EQ(action(&w), UNVERIFIED_ACCEPT_START);
}

/* A replica that hasn't answered doesn't show that the records before the start were deleted on purpose. The log waits for it. */
TEST(unverified_rules, a_silent_replica_confirms_no_start)
{
    struct world w;

    init(&w, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST);
    w.c.is_start_unconfirmed = true;
    w.replicas.own.start = 50;
    for (int i = 0; i < 2; i++)
        w.others[i] = (struct replica_facts){.id = 2 + i, .is_running = true, .agrees = true, .start = -1};
    CHECK_EQ(action(&w), UNVERIFIED_WAIT);
}

/* A leader doesn't call the gap at its end missing while the followers' logs are still being compared with its own. */
TEST(unverified_rules, a_final_gap_waits_for_the_followers)
{
    struct world w;

    init(&w, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST, DOUBT_NO_MANIFEST);
    w.c.final_gap = (struct offset_range){90, END};
    w.others[0].end = w.others[1].end = 90;
    CHECK_EQ(unverified_decide(&w.c).missing.first, 90);
    w.replicas.awaits_agreement = true;
    CHECK_EQ(action(&w), UNVERIFIED_WAIT);
}
