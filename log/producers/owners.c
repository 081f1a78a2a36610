/* Divides the memory for the producers of a loop's logs: first among the users who own the logs, then among
 * the logs of each. So many partitions give a user no more room, and a log is also protected where one
 * administrator has created all topics.
 *
 * 1. When there are too many producers, the largest logs of the largest owners forget some.
 * 2. A producer with an open transaction can't be forgotten. So open transactions are limited by
 *    base/fairness/growth.h, and what that reserves for existing items goes to the logs that have few.
 * 3. Every log may have LOG_TRANSACTIONS_FEW. */
#include "base/check.h"
#include "base/fairness/growth.h"
#include "log/log_internal.h"

struct log_owner {
    struct slice name;
    size_t logs;
    struct usage transactions; /* open ones */
    int64_t producers;         /* when they were last counted */
};

/* ---- owners ---- */

void log_join_owner(struct log *log, struct slice name)
{
    struct log_env *env = log->env;
    struct log_owner *o = map_get(&env->owners, name);

    if (!o) {
        o = heap_alloc(env->heap, sizeof(*o));
        o->name = heap_copy(env->heap, name);
        o->transactions.total = &env->transactions;
        (void)map_put(&env->owners, o->name, o);
    }
    o->logs++;
    log->owner = o;
    log_count_transactions(log);
}

void log_leave_owner(struct log *log)
{
    struct log_owner *o = log->owner;

    if (--o->logs > 0)
        return;
    ASSERT(o->transactions.amount == 0);
    map_remove(&log->env->owners, o->name);
    heap_free(log->env->heap, o->name.p);
    heap_free(log->env->heap, o);
}

void log_count_transactions(struct log *log)
{
    struct producers *p = &log->producers;

    usage_add(p->open_sum, -(int64_t)p->open_n);
    p->open_sum = &log->owner->transactions;
    usage_add(p->open_sum, p->open_n);
}

void log_set_owner(struct log *log, struct slice name)
{
    ASSERT(!log_is_loaded(log));
    log->producers.open_sum = NULL;
    log_leave_owner(log);
    log_join_owner(log, name);
}

struct log *log_new_like(const struct log *log, struct log_dir *dir, const char *name,
                         const struct log_config *config)
{
    struct log *made = log_new(log->env, dir, name, &log->topic_id, config);

    log_set_owner(made, log->owner->name);
    return made;
}

/* ---- limits ---- */

/* The limit on producers for all logs of the loop; 0: no limit. */
static int64_t producers_max(const struct log_env *env)
{
    enum { PRODUCER_BYTES = sizeof(struct producer) * 3 / 2 + 16 }; /* includes a table's spare capacity */

    return env->config.producers_bytes_max / PRODUCER_BYTES;
}

bool log_may_open_transaction(const struct log *log)
{
    const size_t max = (size_t)producers_max(log->env) * 2 / 3, open = log->producers.open_n;
    const struct growth g = {.bytes = 1,
                             .is_new = open >= max / 4 / log->owner->logs,
                             .user = {USER_ORDINARY, usage_amount(&log->owner->transactions)}};

    return open < LOG_TRANSACTIONS_FEW ||
           (open < LOG_TRANSACTIONS_MAX && growth_fits(g, usage_amount(&log->env->transactions), max));
}

/* How many producers some logs or owners would lose by halving, by the highest bit of their size. */
struct halves {
    int64_t by_bit[63];
};

static void halves_add(struct halves *h, int64_t size)
{
    h->by_bit[63 - __builtin_clzll((uint64_t)size | 1)] += size / 2;
}

/* Returns a size such that halving all larger ones evicts at least `excess` producers, if that is
 * possible. */
static int64_t halves_threshold(const struct halves *h, int64_t excess)
{
    int bit = 62;

    while (bit > 1 && (excess -= h->by_bit[bit]) > 0)
        bit--;
    return ((int64_t)1 << bit) - 1;
}

static int64_t count_producers(struct log_env *env)
{
    int64_t all = 0;

    map_each (struct log_owner, o, &env->owners)
        o->producers = 0;
    list_each (it, &env->logs) {
        struct log *log = container_of(it, struct log, link);

        log->owner->producers += log->producers.n;
        all += log->producers.n;
    }
    return all;
}

static void evict_producers(struct log_env *env, int64_t excess)
{
    struct halves owners = {0}, logs = {0};
    int64_t owner_keeps, log_keeps;

    map_each (struct log_owner, o, &env->owners)
        halves_add(&owners, o->producers);
    owner_keeps = halves_threshold(&owners, excess);
    list_each (it, &env->logs) {
        const struct log *log = container_of(it, struct log, link);

        if (log->owner->producers > owner_keeps)
            halves_add(&logs, log->producers.n);
    }
    log_keeps = halves_threshold(&logs, excess);
    list_each (it, &env->logs) {
        struct log *log = container_of(it, struct log, link);

        if (excess <= 0 || log->owner->producers <= owner_keeps || log->producers.n <= log_keeps)
            continue;
        excess -= log->producers.n;
        producers_evict_older_half(&log->producers);
        excess += log->producers.n;
    }
    TRACE(env->io, log_producers_forgotten, (long long)log_keeps);
}

void log_evict_excess_producers(struct log_env *env)
{
    enum { ADDED_MAX = 16384 }; /* between two counts */
    int64_t max = producers_max(env), excess;

    if (max == 0 || ++env->producers_added <= min(max / 16, ADDED_MAX))
        return;
    env->producers_added = 0;
    excess = count_producers(env) - max;
    if (excess > 0)
        evict_producers(env, excess);
}
