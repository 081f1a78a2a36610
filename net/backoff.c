#include "net/backoff.h"

int64_t backoff_ms(int failures, int64_t first_ms, int64_t max_ms)
{
    int64_t ms = first_ms;

    for (int i = 0; i < failures && ms < max_ms; i++)
        ms *= 2;
    return min(ms, max_ms);
}

void backoff_init(struct backoff *b, void (*retry)(struct timer *timer))
{
    *b = (struct backoff){.timer.fire = retry, .first_ms = BACKOFF_FIRST_MS, .max_ms = BACKOFF_MAX_MS};
    list_init(&b->timer.link);
}

void backoff_wait(struct backoff *b, struct loop *loop)
{
    int64_t ms = backoff_ms(b->failures, b->first_ms, b->max_ms);

    if (b->failures < INT32_MAX)
        b->failures++;
    timer_set(loop, &b->timer, loop_now(loop) + ms * NS_PER_MS);
}

bool backoff_is_waiting(const struct backoff *b)
{
    return !list_empty(&b->timer.link);
}

void backoff_reset(struct backoff *b)
{
    timer_stop(&b->timer);
    b->failures = 0;
}
