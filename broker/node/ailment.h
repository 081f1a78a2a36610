/* An ailment of this broker, such as a full disk, as it is reported to the controller. It begins with its first symptom, and ends when there
 * has been none for a while. That time doubles whenever the ailment returns soon, so that partitions don't move back and forth.
 * A pure core. A zeroed struct is absent. Times are milliseconds of one monotonic clock. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum {
    AILMENT_HOLD_FIRST_MS = 5000,
    AILMENT_HOLD_MAX_MS = 80000,
    AILMENT_RELAPSE_MS = 60000, /* an ailment that returns within this time is held longer */
};

struct ailment {
    bool present;
    int64_t hold_ms;  /* how long it stays without a symptom; 0: it has never been present */
    int64_t since_ms; /* while present: the last symptom. Else: its end */
};

/* Takes the result of a check. Returns true if `present` has changed. */
bool ailment_observe(struct ailment *a, bool symptom, int64_t now_ms);
