#include "broker/node/health_problem.h"
#include "base/words.h"

/* Returns the hold time for a problem that begins now. The time doubles if the previous problem has ended
 * only recently. */
static int64_t next_hold_ms(const struct health_problem *a, int64_t now_ms)
{
    if (a->hold_ms == 0 || now_ms - a->since_ms > PROBLEM_RELAPSE_MS)
        return PROBLEM_HOLD_FIRST_MS;
    return min(2 * a->hold_ms, PROBLEM_HOLD_MAX_MS);
}

bool health_problem_observe(struct health_problem *a, bool symptom, int64_t now_ms)
{
    bool was_present = a->present;

    if (symptom && !was_present)
        a->hold_ms = next_hold_ms(a, now_ms);
    a->present = symptom || (was_present && now_ms - a->since_ms < a->hold_ms);
    if (symptom || a->present != was_present)
        a->since_ms = now_ms;
    return a->present != was_present;
}
