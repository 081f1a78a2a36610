/* Keeps time for the balancer: how long each broker has been up or down, and when the balancer's next round
 * is due. A broker that has been down for long enough counts as *gone*, and the balancer replaces its
 * replicas. The code is pure. The times are those of the loop's monotonic clock, so a jump of the wall clock
 * can't make a broker count as gone.
 *
 * Always:
 * 1. Time counts from watch_clear(). So for a new controller, each broker has only just started or stopped.
 * 2. A broker is down until it is unfenced, however often it registers.
 * 3. After a round, the balancer rests for at least as long as that round's planning took, unless the
 *    configured interval is shorter.
 * 4. When a broker returns, the time during which it was down no longer counts against the other brokers that
 *    are down. So after a long outage of a zone, the first broker that returns doesn't make the rest count as
 *    gone. */
#pragma once
#include "base/containers/vector.h"
#include "metadata/image.h"

enum { ROUND_SOON_MS = 100, ROUND_POLL_MS = 2000 };

struct watched_broker {
    int32_t id;
    int64_t epoch;
    bool fenced, stopping;
    int64_t changed_ms; /* when `epoch`, `fenced` or `stopping` last changed */
    int64_t fenced_ms;
};

struct broker_watch {
    VECTOR(struct watched_broker); /* the registered brokers, in the order of their ids */
};

void watch_clear(struct broker_watch *w, struct heap *heap);
/* Updates the list of watched brokers from the newest metadata. Returns true if a broker has been added or
 * removed, or has changed its state. */
bool watch_set_image(struct broker_watch *w, struct heap *heap, const struct image *image, int64_t now_ms);

enum broker_phase {
    PHASE_RUNNING,
    PHASE_UNSETTLED, /* the broker has only just started, or is stopping */
    PHASE_JUST_DOWN, /* the broker has only just been fenced, or is starting */
    PHASE_DOWN,
    PHASE_GONE
};
/* Classifies a broker by how long it has been up or down. For `settle_ms` after a change of its state, the
 * broker is PHASE_UNSETTLED or PHASE_JUST_DOWN. A broker that has been fenced for `replace_after_ms` is
 * PHASE_GONE, which means that the balancer replaces its replicas. If `replace_after_ms` is -1, no broker is
 * ever PHASE_GONE. */
enum broker_phase watch_phase(const struct watched_broker *b, int64_t settle_ms, int64_t replace_after_ms,
                              int64_t now_ms);

/* Returns true if the broker has been down for a day. If that broker is gone too, and its rack has no room for
 * its replicas, the balancer puts them into other racks. */
bool watch_is_overdue(const struct watched_broker *b, int64_t now_ms);

enum round_urgency {
    ROUND_IDLE,
    ROUND_POLL, /* a replica is being moved, or the balancer waits for something */
    ROUND_SOON  /* the last round's plan is outdated */
};
/* Returns how many milliseconds the balancer waits between the end of one round and the start of the next. */
int64_t watch_rest_ms(enum round_urgency urgency, int64_t interval_ms, int64_t planning_ms);
