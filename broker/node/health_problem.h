/* A health problem of this broker, such as a full disk, as it is reported to the controller. It begins with its first symptom, and ends when there
 * has been none for a while. That time doubles whenever the problem returns soon, so that partitions don't move back and forth.
 * A pure core. A zeroed struct is absent. Times are milliseconds of one monotonic clock. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum {
    PROBLEM_HOLD_FIRST_MS = 5000,
    PROBLEM_HOLD_MAX_MS = 80000,
    PROBLEM_RELAPSE_MS = 60000, /* a health problem that returns within this time is held longer */
};

struct health_problem {
    bool present;
    int64_t hold_ms;  /* how long it stays without a symptom; 0: it has never been present */
    int64_t since_ms; /* while present: the last symptom. Else: its end */
};

/* Takes the result of a check. Returns true if `present` has changed. */
bool health_problem_observe(struct health_problem *a, bool symptom, int64_t now_ms);
