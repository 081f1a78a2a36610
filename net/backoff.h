/* Exponential back-off for retrying a request to another node. The delay is BACKOFF_FIRST_MS after the first
 * failure, and doubles with each further failure, up to BACKOFF_MAX_MS. The first delays are short, because
 * most failures end as soon as the other node has received the newest metadata.
 *
 * Loop: use a struct backoff only on the event loop that runs its timer. */
#pragma once
#include "base/io.h"

enum {
    BACKOFF_FIRST_MS = 2,
    BACKOFF_MAX_MS = 500,
    /* The longest delay for background requests, which no client waits for, and which may fail for days. */
    BACKOFF_BACKGROUND_MAX_MS = 2000,
};

/* Returns the delay before the next retry. `failures` is the number of consecutive failures before the latest
 * failure, so 0 gives `first_ms`. */
int64_t backoff_ms(int failures, int64_t first_ms, int64_t max_ms);

/* A retry timer whose delay grows as in backoff_ms(). */
struct backoff {
    struct timer timer;
    int failures;
    /* The first and the longest delay. The caller may change both after backoff_init(). */
    int64_t first_ms, max_ms;
};

void backoff_init(struct backoff *b, void (*retry)(struct timer *timer));
/* Counts a failure, and sets the timer, so that retry() runs after the next delay. */
void backoff_wait(struct backoff *b, struct loop *loop);
bool backoff_is_waiting(const struct backoff *b);
void backoff_reset(struct backoff *b); /* Stops the timer, and sets the count of failures back to zero. */
