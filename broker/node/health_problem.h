/* Decides how long this broker reports a health problem, such as a full disk, to the controller. A problem
 * begins with its first symptom, and ends when there has been no symptom for the hold time. The hold time is
 * 5 s at first. It doubles whenever the problem returns soon, so that partitions don't move back and forth
 * between brokers.
 *
 * The function is pure. In a zeroed struct, the problem is absent. Times are milliseconds of one monotonic
 * clock. */
#pragma once
#include <stdint.h>

enum {
    PROBLEM_HOLD_FIRST_MS = 5000,
    PROBLEM_HOLD_MAX_MS = 80000,
    /* If a problem returns within this time after its end, its hold time doubles. */
    PROBLEM_RELAPSE_MS = 60000,
};

struct health_problem {
    bool present;
    /* How long the problem stays present without a symptom; 0 if it has never been present. */
    int64_t hold_ms;
    /* While the problem is present, the time of its last symptom; otherwise the time at which it ended. */
    int64_t since_ms;
};

/* Updates the problem with the result of one check: `symptom` is true if the check has seen the problem.
 * Returns true if the field `present` has changed. */
bool health_problem_observe(struct health_problem *a, bool symptom, int64_t now_ms);
