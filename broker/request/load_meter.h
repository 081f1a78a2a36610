/* Measures the recent request and byte rates of each client, or of each partition, on one event loop. This
 * code does no I/O and reads no clock.
 *
 * A meter has one "counter" for each key, and the caller chooses the keys. A counter counts in windows of 5
 * s, and keeps the current window and the one before. So the rates are those of the last 5 to 10 s. A counter
 * that has been idle in both windows is freed.
 *
 * Clients choose their own names, so the number of counters is limited. A key has two parts: the "owner",
 * such as a user at an address, and the rest, such as a client id. When there are LOAD_COUNTERS_MAX counters,
 * the load of a new key is counted under the key's owner alone. When there are twice as many counters, the
 * load is counted under the empty key. After a window in which that has happened, the counters with less load
 * than the average are freed. So a busy client gets its own counter within 5 s, however many names other
 * clients make up.
 *
 * Memory: about 250 bytes for each counter.
 * Always: a counter stays valid while its `pins` is above 0, and otherwise as long as the meter's
 *         `generation` stays the same. */
#pragma once
#include "base/containers/map.h"

enum { LOAD_WINDOW_MS = 5000, LOAD_COUNTERS_MAX = 2048, LOAD_SOFTWARE_MAX = 64 };

struct load_counts {
    int64_t requests, bytes_in, bytes_out, errors, throttle_ms;
};

struct load_counter {
    struct load_counts now, before;
    int64_t throttled_until_ms;
    int32_t pins; /* references that the caller holds and counts; a pinned counter isn't freed */
    int16_t last_error;
    /* True if a quota caused the last throttling, false if a slow disk did. */
    bool is_over_quota;
    /* The name of the client's library, if this counter measures a client. */
    char software[LOAD_SOFTWARE_MAX];
    /* The bytes of the client's user for `weir cost`, if this counter measures a client. NULL until needed. */
    struct cost_counter *user_cost;
    struct slice key;
    uint8_t key_bytes[];
};

struct load_meter {
    struct map counters;
    int64_t window_end_ms;
    uint64_t generation;
};

void load_meter_init(struct load_meter *m, struct heap *heap, uint64_t seed);
void load_meter_drop(struct load_meter *m);

/* Starts a new 5-second window in which the meter counts load. Don't call this directly: call
 * load_meter_advance(), which starts a window if the current window has ended. Do so before any other use of
 * the meter or its counters at `now_ms`. */
void load_meter_begin_window(struct load_meter *m, int64_t now_ms);
static inline void load_meter_advance(struct load_meter *m, int64_t now_ms)
{
    if (now_ms >= m->window_end_ms)
        load_meter_begin_window(m, now_ms);
}

/* Returns the counter of `key`, and creates the counter if needed. If the meter has too many counters,
 * returns instead the counter of the key's first `owner_len` bytes, or of the empty key. */
struct load_counter *load_meter_find(struct load_meter *m, struct slice key, size_t owner_len);
/* Counts that the client is throttled for pause_ms from now. A pause that is longer than the meter's 5-second
 * window counts in each window that the pause covers. */
void load_counter_add_pause(const struct load_meter *m, struct load_counter *c, int64_t now_ms,
                            int32_t pause_ms);

/* A counter's amounts per second. `throttled` is the fraction of the time during which the client was
 * throttled. */
struct load_rates {
    double requests, bytes_in, bytes_out, errors, throttled;
};
struct load_rates load_counter_rates(const struct load_meter *m, const struct load_counter *c,
                                     int64_t now_ms);
