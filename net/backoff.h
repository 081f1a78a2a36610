/* The back-off before a node is called again: BACKOFF_FIRST_MS after the first failure, then twice as long after each further one,
 * up to BACKOFF_MAX_MS. The first delays are short, because most failures end when a new image has reached the other node.
 *
 * Loop: that of the timer. */
#pragma once
#include "base/io.h"

enum {
    BACKOFF_FIRST_MS = 2,
    BACKOFF_MAX_MS = 500,
    BACKOFF_BACKGROUND_MAX_MS = 2000,
    /* the limit for calls that no request waits for, and that may fail for days */
};

/* Returns the delay after a failure. `failures` counts the earlier consecutive ones. */
int64_t backoff_ms(int failures, int64_t first_ms, int64_t max_ms);

/* A retry timer whose delay grows as in backoff_ms(). */
struct backoff {
    struct timer timer;
    int failures;
    int64_t first_ms, max_ms; /* may be overridden after backoff_init() */
};

void backoff_init(struct backoff *b, void (*retry)(struct timer *timer));
void backoff_wait(struct backoff *b, struct loop *loop); /* counts a failure; retry() runs after the delay */
bool backoff_is_waiting(const struct backoff *b);
void backoff_reset(struct backoff *b); /* stops the timer and forgets the failures */
