#include "broker/node/ailment.h"
#include "tests/check.h"

/* Shows one symptom at *now, and returns how long the ailment lasts. */
static int64_t duration_after_symptom(struct ailment *a, int64_t *now)
{
    const int64_t began = *now;

    CHECK(ailment_observe(a, true, *now) && a->present);
    while (!ailment_observe(a, false, *now))
        *now += 100;
    CHECK(!a->present);
    return *now - began;
}

/* Each further symptom starts the wait for the end again. */
TEST(ailment, ends_some_time_after_its_last_symptom)
{
    struct ailment a = {0};

    CHECK(!ailment_observe(&a, false, 0));
    CHECK(ailment_observe(&a, true, 1000));
    CHECK(!ailment_observe(&a, true, 3000));
    CHECK(!ailment_observe(&a, false, 3000 + AILMENT_HOLD_FIRST_MS - 1));
    CHECK(ailment_observe(&a, false, 3000 + AILMENT_HOLD_FIRST_MS));
}

/* An ailment that keeps returning is held longer each time, up to a limit. A healthy time resets that. */
TEST(ailment, is_held_longer_after_each_relapse)
{
    struct ailment a = {0};
    int64_t now = 0;

    for (int64_t ms = AILMENT_HOLD_FIRST_MS; ms <= AILMENT_HOLD_MAX_MS; ms *= 2)
        CHECK_EQ(duration_after_symptom(&a, &now), ms);
    CHECK_EQ(duration_after_symptom(&a, &now), AILMENT_HOLD_MAX_MS);
    now += AILMENT_RELAPSE_MS + 1;
    CHECK_EQ(duration_after_symptom(&a, &now), AILMENT_HOLD_FIRST_MS);
}
