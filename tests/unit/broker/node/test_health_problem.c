#include "broker/node/health_problem.h"
#include "tests/check.h"

/* Shows one symptom at *now, and returns how long the problem lasts. */
static int64_t duration_after_symptom(struct health_problem *a, int64_t *now)
{
    const int64_t began = *now;

    CHECK(health_problem_observe(a, true, *now) && a->present);
    while (!health_problem_observe(a, false, *now))
        *now += 100;
    CHECK(!a->present);
    return *now - began;
}

/* Each further symptom starts the wait for the end again. */
TEST(health_problem, ends_some_time_after_its_last_symptom)
{
    struct health_problem a = {0};

    CHECK(!health_problem_observe(&a, false, 0));
    CHECK(health_problem_observe(&a, true, 1000));
    CHECK(!health_problem_observe(&a, true, 3000));
    CHECK(!health_problem_observe(&a, false, 3000 + PROBLEM_HOLD_FIRST_MS - 1));
    CHECK(health_problem_observe(&a, false, 3000 + PROBLEM_HOLD_FIRST_MS));
}

/* A health problem that keeps returning is held longer each time, up to a limit. A healthy time resets that. */
TEST(health_problem, is_held_longer_after_each_relapse)
{
    struct health_problem a = {0};
    int64_t now = 0;

    for (int64_t ms = PROBLEM_HOLD_FIRST_MS; ms <= PROBLEM_HOLD_MAX_MS; ms *= 2)
        CHECK_EQ(duration_after_symptom(&a, &now), ms);
    CHECK_EQ(duration_after_symptom(&a, &now), PROBLEM_HOLD_MAX_MS);
    now += PROBLEM_RELAPSE_MS + 1;
    CHECK_EQ(duration_after_symptom(&a, &now), PROBLEM_HOLD_FIRST_MS);
}
