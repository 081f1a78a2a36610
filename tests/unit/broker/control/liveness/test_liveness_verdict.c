/* When a broker counts as dead. */
#include "broker/control/liveness/liveness_verdict.h"
#include "tests/check.h"

struct verdict_row {
    struct liveness_evidence evidence;
    int64_t now;
    enum liveness_verdict verdict;
    int64_t check_at;
};
static const struct verdict_row VERDICTS[] = {
    {{1000, -1, -1, 1000, 0, 0}, 2000, LIVENESS_ALIVE, 10000}, /* connected */
    {{1000, -1, -1, 1000, 0, 0},
     9999,
     LIVENESS_ALIVE,
     10000}, /* silent, but its session lasts: a paused process */
    {{1000, -1, -1, 1000, 0, 0}, 10000, LIVENESS_DEAD, 0},          /* timed out */
    {{1000, 2000, -1, 1000, 0, 0}, 2000, LIVENESS_SUSPECTED, 2050}, /* closed: probe its port */
    {{1000, 2000, -1, 1000, 0, 0}, 2200, LIVENESS_SUSPECTED, 2250}, /* the port accepts or is silent */
    {{1000, 2000, -1, 1000, 0, 0}, 2250, LIVENESS_ALIVE, 10000},    /* grace is over: its session decides */
    {{1000, 2000, 2000, 1000, 0, 0}, 2000, LIVENESS_DEAD, 0},       /* refused in the same step */
    {{1000, 2000, 2100, 1000, 0, 0}, 2100, LIVENESS_DEAD, 0},       /* refused at a later probe */
    {{1000, 2000, 1500, 1000, 0, 0},
     2000,
     LIVENESS_SUSPECTED,
     2050}, /* a refusal from before the disconnect is ignored */
    {{2010, 2000, 2005, 2010, 0, 0}, 2010, LIVENESS_ALIVE, 11010}, /* a heartbeat arrived afterwards */
    {{1000, 9990, -1, 1000, 0, 0}, 9990, LIVENESS_SUSPECTED, 10000},
    {{5000, -1, -1, 1000, 200, 0}, 6199, LIVENESS_ALIVE, 6200}, /* fast heartbeats: the shortest session */
    {{5000, -1, -1, 1000, 200, 0}, 6200, LIVENESS_DEAD, 0},
    {{5000, -1, -1, 5000, 500, 0}, 5000, LIVENESS_ALIVE, 7500},        /* five intervals */
    {{5000, -1, -1, 5000, INT32_MAX, 0}, 5000, LIVENESS_ALIVE, 14000}, /* never longer than the setting */
    {{9900, -1, -1, 1000, 200, 0}, 9999, LIVENESS_ALIVE, 11100},       /* only fast heartbeats arrive */
    {{9900, -1, -1, 1000, 200, 0}, 10000, LIVENESS_DEAD, 0},
};

/* A disconnected broker whose port refuses connections is dead at once. A paused broker counts as alive until its session expires. */
TEST_EACH(liveness_verdict, verdict_follows_the_evidence, VERDICTS)
{
    const struct liveness_rules rules = {.grace_ms = 250, .session_ms = 9000, .session_min_ms = 1200};
    struct liveness_result j = liveness_evaluate(&row->evidence, &rules, row->now);

    CHECK_EQ(j.verdict, row->verdict);
    CHECK_EQ(j.check_at_ms, row->check_at);
    CHECK((j.why != NULL) == (j.verdict == LIVENESS_DEAD));
}

/* After a late heartbeat, a broker may be silent for two sessions. Ten seconds of punctual heartbeats end that. */
TEST(liveness_verdict, a_lossy_link_doubles_the_session_for_a_while)
{
    const struct liveness_rules rules = {.grace_ms = 250, .session_ms = 9000, .session_min_ms = 1200};
    struct liveness_evidence evidence = {.closed_ms = -1, .refused_ms = -1};

    liveness_note_fast_heartbeat(&evidence, 200, 1000);
    CHECK_EQ(liveness_evaluate(&evidence, &rules, 1000).check_at_ms, 2200);
    liveness_note_fast_heartbeat(&evidence, 200, 1600);
    CHECK_EQ(liveness_evaluate(&evidence, &rules, 1600).check_at_ms, 4000);
    for (int64_t ms = 1800; ms <= 11600; ms += 200)
        liveness_note_fast_heartbeat(&evidence, 200, evidence.full_ms = ms);
    CHECK_EQ(liveness_evaluate(&evidence, &rules, 11600).check_at_ms, 12800);
}

/* A broker whose other messages still arrive while its heartbeats are late gets two sessions. A message from just before a machine
 * has vanished doesn't delay the fencing. */
TEST(liveness_verdict, other_messages_show_that_heartbeats_are_only_late)
{
    const struct liveness_rules rules = {.grace_ms = 250, .session_ms = 9000, .session_min_ms = 1200};
    struct liveness_evidence evidence = {.closed_ms = -1, .refused_ms = -1};

    liveness_note_fast_heartbeat(&evidence, 200, 1000);
    liveness_note_message(&evidence, 1200);
    CHECK_EQ(liveness_evaluate(&evidence, &rules, 1200).check_at_ms, 2200);
    liveness_note_message(&evidence, 2100);
    CHECK_EQ(liveness_evaluate(&evidence, &rules, 2200).check_at_ms, 3400);
}

/* Only the end of a shortened session names the setting that makes it longer. */
TEST(liveness_verdict, says_that_a_session_was_shortened)
{
    const struct liveness_evidence silent = {.closed_ms = -1, .refused_ms = -1, .interval_ms = 200};
    struct liveness_rules limits = {.session_ms = 9000, .session_min_ms = 1200};

    CHECK(strstr(liveness_evaluate(&silent, &limits, 1200).why, "broker.session.timeout.ms"));
    limits.session_min_ms = limits.session_ms;
    CHECK_STR(liveness_evaluate(&silent, &limits, 9000).why, "its session has timed out");
}
