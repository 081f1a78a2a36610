/* The balancer's sense of time: how long each broker has been as it is, and when the next round is due. Pure. Times are those of the
 * loop, so no wall clock makes a broker count as gone.
 *
 * Always: 1. Time counts from watch_clear(). So for a new controller, each broker has only just started or stopped.
 *         2. A broker is down until it is unfenced, however often it registers.
 *         3. Unless the interval is shorter, a round is followed by a rest that is at least as long as its planning.
 *         4. When a broker returns, the time for which it was down no longer counts against the others. So after a long outage of
 *            a zone, the first one back doesn't make the rest count as gone. */
#pragma once
#include "base/containers/vector.h"
#include "metadata/image.h"

enum { ROUND_SOON_MS = 100, ROUND_POLL_MS = 2000 };

struct watched_broker {
    int32_t id;
    int64_t epoch;
    bool fenced, stopping;
    int64_t changed_ms; /* any of these */
    int64_t fenced_ms;
};

struct broker_watch {
    VECTOR(struct watched_broker); /* the registered ones, by id */
};

void watch_clear(struct broker_watch *w, struct heap *heap);
/* Returns true if a broker has come, gone or changed its state. */
bool watch_set_image(struct broker_watch *w, struct heap *heap, const struct image *image, int64_t now_ms);

enum broker_phase {
    PHASE_RUNNING,
    PHASE_UNSETTLED, /* it has only just started, or is stopping */
    PHASE_JUST_DOWN, /* or it is starting */
    PHASE_DOWN,
    PHASE_GONE
};
/* replace_after_ms -1: no broker is ever gone. */
enum broker_phase watch_phase(const struct watched_broker *b, int64_t settle_ms, int64_t replace_after_ms,
                              int64_t now_ms);

enum round_urgency {
    ROUND_IDLE,
    ROUND_POLL, /* something moves, or is awaited */
    ROUND_SOON  /* the last round is outdated */
};
/* From the end of a round to the next one. */
int64_t watch_rest_ms(enum round_urgency urgency, int64_t interval_ms, int64_t planning_ms);
