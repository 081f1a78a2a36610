/* Limits the rate of replication, in bytes per second, for leader.replication.throttled.rate and similar settings.
 *
 * Copied bytes are paid for with time: at 1 MB/s, each MB costs a second. Nothing more is copied until all copied bytes
 * are paid for. So the average rate is right, whatever the size of a response.
 *
 * Loop:   any. The loops of a node share its throttles without a lock.
 * Always: 1. After a pause that is shorter than a window, copying may catch up. After a longer pause it may not, so that
 *            a copy doesn't begin with a burst.
 *         2. A pause lasts no longer than the configured number of windows. So a batch that is larger than the rate delays
 *            the next one by no more than that, and a raised rate takes effect soon. */
#pragma once
#include "config/config.h"
#include <stdatomic.h>

struct throttle {
    _Atomic int64_t paid_ns; /* loop time at which all copied bytes will be paid for */
};

/* The memory that all loops share for oversized responses: see replica/fetch_memory.h. */
struct fetch_reserve {
    _Atomic size_t used;
    _Atomic int n_waiting;
};

/* The throttles of a broker. */
struct throttles {
    struct throttle leader;                  /* for followers that copy from this broker */
    struct throttle follower;                /* for copying from leaders */
    struct throttle backlog_out, backlog_in; /* the same two for the balancer's moves */
    struct throttle directories;             /* for copying between log directories */
    struct throttle cleaner;                 /* for compaction */
    struct throttle scrubber;                /* for the search for damage */
    struct throttle repairs;                 /* for replacing damaged segments */
    struct throttle uploads;                 /* for tiered storage */
    struct fetch_reserve fetch_reserve;
};

struct throttle_rate {
    int64_t bytes; /* per second; INT64_MAX: no limit */
    int64_t window_ns;
    int windows;
};
/* The rate as it is configured now, with replication.quota.window.* */
struct throttle_rate throttle_rate(const struct config *c, enum config_id rate);

void throttle_add(struct throttle *t, const struct throttle_rate *rate, int64_t bytes, int64_t now_ns);
/* For the leader's throttle. A follower that gets no records fetches again only after replica.fetch.wait.max.ms. So the leader
 * refuses only when followers are ahead of the rate by more than half a window. */
bool throttle_exceeded(struct throttle *t, const struct throttle_rate *rate, int64_t now_ns);
/* How long until all bytes are paid for; 0: more may be copied. */
int64_t throttle_wait(struct throttle *t, const struct throttle_rate *rate, int64_t now_ns);
