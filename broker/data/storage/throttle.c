#include "broker/data/storage/throttle.h"

struct throttle_rate throttle_rate(const struct config *c, enum config_id rate)
{
    enum config_id window_size = C_replication_quota_window_size_seconds;
    enum config_id window_count = C_replication_quota_window_num;

    if (rate == C_replica_alter_log_dirs_io_max_bytes_per_second) {
        window_size = C_alter_log_dirs_replication_quota_window_size_seconds;
        window_count = C_alter_log_dirs_replication_quota_window_num;
    }
    return (struct throttle_rate){.bytes = config_int(c, rate),
                                  .window_ns = NS_PER_S * config_int(c, window_size),
                                  .windows = (int)config_int(c, window_count)};
}

/* Returns the longest wait that the throttle may cause (rule 2). The result is limited, so that adding it to
 * a time can't overflow. */
static int64_t debt_max(const struct throttle_rate *rate)
{
    return rate->window_ns < INT64_MAX / 2 / rate->windows ? rate->window_ns * rate->windows : INT64_MAX / 2;
}

/* Returns the time with which `bytes` are paid for, at most debt_max(). */
static int64_t cost_ns(const struct throttle_rate *rate, int64_t bytes)
{
    const double ns = (double)bytes * (double)NS_PER_S / (double)max(rate->bytes, 1);
    const int64_t most_ns = debt_max(rate);

    return ns < (double)most_ns ? (int64_t)ns : most_ns;
}

void throttle_add(struct throttle *t, const struct throttle_rate *rate, int64_t bytes, int64_t now_ns)
{
    int64_t old = atomic_load(&t->paid_ns);
    int64_t paid;

    if (rate->bytes == INT64_MAX || bytes <= 0)
        return;
    do {
        const bool was_idle_for_long = old < now_ns - rate->window_ns; /* rule 1 */
        const int64_t from_ns = was_idle_for_long ? now_ns : old;

        paid = min(from_ns + cost_ns(rate, bytes), now_ns + debt_max(rate));
    } while (!atomic_compare_exchange_weak(&t->paid_ns, &old, paid));
}

int64_t throttle_wait(struct throttle *t, const struct throttle_rate *rate, int64_t now_ns)
{
    const int64_t paid = atomic_load(&t->paid_ns);

    if (rate->bytes == INT64_MAX || paid <= now_ns)
        return 0;
    return paid - now_ns;
}

bool throttle_exceeded(struct throttle *t, const struct throttle_rate *rate, int64_t now_ns)
{
    return throttle_wait(t, rate, now_ns) > rate->window_ns / 2;
}
