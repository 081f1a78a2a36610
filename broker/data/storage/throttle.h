/* Limits the rate at which a broker copies records, in bytes per second, for
 * leader.replication.throttled.rate and similar settings.
 *
 * Copied bytes are paid for with time: at a rate of 1 MB/s, each MB costs one second. Nothing more is copied
 * until all copied bytes are paid for. So the average rate is right, whatever the size of a response. The
 * length and the number of "windows" come from the settings replication.quota.window.*.
 *
 * Loop:   any. The loops of a node share the node's throttles without a lock.
 * Always: 1. If nothing was copied for less than a window, copying may catch up on that time. After a longer
 *            idle time it may not, so that a copy doesn't begin with a burst.
 *         2. A throttle delays copying by at most the configured number of windows. So even a batch that is
 *            larger than the rate delays the next batch by no more than that, and a raised rate takes effect
 *            soon. */
#pragma once
#include "config/config.h"
#include <stdatomic.h>

struct throttle {
    /* The time, by the loops' clock, until which copying must wait to make up for the bytes that were
     * copied. */
    _Atomic int64_t paid_ns;
};

/* Counts the memory that all loops share for oversized fetch responses of leaders. See
 * replica/fetch_memory.h. */
struct fetch_reserve {
    _Atomic size_t used;
    _Atomic int n_waiting;
};

/* The throttles of a broker. */
struct throttles {
    struct throttle leader;   /* for followers that copy from this broker */
    struct throttle follower; /* for copying from leaders */
    /* For the replicas that the balancer moves: `backlog_out` throttles followers that copy from this broker,
     * and `backlog_in` throttles copying from leaders. */
    struct throttle backlog_out, backlog_in;
    struct throttle directories; /* for copying between log directories */
    struct throttle cleaner;     /* for compaction */
    struct throttle scrubber;    /* for the search for damage */
    struct throttle repairs;     /* for replacing damaged segments */
    struct throttle uploads;     /* for uploads to tiered storage */
    struct fetch_reserve fetch_reserve;
    struct copy_window *copy_window; /* see replica/copy_window.h */
};

struct throttle_rate {
    int64_t bytes; /* bytes per second; INT64_MAX if there is no limit */
    int64_t window_ns;
    int windows;
};
/* Returns the current value of the setting `rate`, with the length and the number of windows from
 * replication.quota.window.*. For moves between log directories, the windows come from
 * alter.log.dirs.replication.quota.window.*. */
struct throttle_rate throttle_rate(const struct config *c, enum config_id rate);

void throttle_add(struct throttle *t, const struct throttle_rate *rate, int64_t bytes, int64_t now_ns);
/* Returns true if a leader should send no records to throttled followers now. A follower that gets no records
 * fetches again only after replica.fetch.wait.max.ms. So this is true only when the followers are ahead of
 * the rate by more than half a window. */
bool throttle_exceeded(struct throttle *t, const struct throttle_rate *rate, int64_t now_ns);
/* Returns how many nanoseconds copying must wait to keep to the rate, or 0 if more bytes may be copied
 * now. */
int64_t throttle_wait(struct throttle *t, const struct throttle_rate *rate, int64_t now_ns);
