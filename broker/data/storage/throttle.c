#include "broker/data/storage/throttle.h"

struct throttle_rate throttle_rate(const struct config *c, enum config_id rate)
{
    bool directories = rate == C_replica_alter_log_dirs_io_max_bytes_per_second;

    return (struct throttle_rate){
        .bytes = config_int(c, rate),
        .window_ns =
            NS_PER_S * config_int(c, directories ? C_alter_log_dirs_replication_quota_window_size_seconds
                                                 : C_replication_quota_window_size_seconds),
        .windows = (int)config_int(c, directories ? C_alter_log_dirs_replication_quota_window_num
                                                  : C_replication_quota_window_num)};
}

static int64_t debt_max(const struct throttle_rate *rate)
{
    return rate->window_ns < INT64_MAX / 2 / rate->windows ? rate->window_ns * rate->windows : INT64_MAX / 2;
}

static int64_t cost_ns(const struct throttle_rate *rate, int64_t bytes)
{
    double ns = (double)bytes * (double)NS_PER_S / (double)(rate->bytes > 0 ? rate->bytes : 1);
    int64_t max = debt_max(rate);

    return ns < (double)max ? (int64_t)ns : max;
}

void throttle_add(struct throttle *t, const struct throttle_rate *rate, int64_t bytes, int64_t now_ns)
{
    int64_t old = atomic_load(&t->paid_ns), paid;

    if (rate->bytes == INT64_MAX || bytes <= 0)
        return;
    do {
        paid = (old < now_ns - rate->window_ns ? now_ns : old) + cost_ns(rate, bytes);
        if (paid > now_ns + debt_max(rate))
            paid = now_ns + debt_max(rate);
    } while (!atomic_compare_exchange_weak(&t->paid_ns, &old, paid));
}

int64_t throttle_wait(struct throttle *t, const struct throttle_rate *rate, int64_t now_ns)
{
    int64_t paid = atomic_load(&t->paid_ns);

    return rate->bytes == INT64_MAX || paid <= now_ns ? 0 : paid - now_ns;
}

bool throttle_exceeded(struct throttle *t, const struct throttle_rate *rate, int64_t now_ns)
{
    return throttle_wait(t, rate, now_ns) > rate->window_ns / 2;
}
