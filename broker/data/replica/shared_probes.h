/* Lets the serving loops of a broker share their probes of other brokers (leader_watch.h). The first loop
 * that needs a probe sends it, and the other loops read the result. No loop waits for another: if the sending
 * loop is blocked, another loop takes over when the probe's timeout has passed.
 *
 * Loop:   any. Times are milliseconds of the loops' clock.
 * Memory: a fixed table. Brokers whose ids differ by a multiple of 256 share an entry. If both are probed at
 *         once, loops may send probes of their own, so a loop must also keep the result of its own probe. */
#pragma once
#include "broker/node/node.h"

enum {
    PROBE_TIMEOUT_MS = 1500, /* enough for TCP to send a lost SYN again */
    PROBE_INTERVAL_MS = 500  /* the least time from a response to the next probe */
};

struct shared_probes *shared_probes_new(struct node *node);
void shared_probes_drop(struct shared_probes *s);
/* Returns true if the caller is to probe the broker now. Returns false if the timeout of the last probe
 * hasn't passed yet, or if the broker has just responded. */
bool shared_probes_begin(struct shared_probes *s, int32_t broker, int64_t now_ms);
void shared_probes_note_answer(struct shared_probes *s, int32_t broker, int64_t now_ms);
/* Returns true if the broker has responded to a probe at the time `since_ms` or later. */
bool shared_probes_answered_since(struct shared_probes *s, int32_t broker, int64_t since_ms);
