/* Divides the memory for the producers of a loop's logs: first among the users who own the logs, then among
 * the logs of each user. So many partitions give a user no more room, and a log is also protected where one
 * administrator has created all topics.
 *
 * 1. When there are too many producers, the largest logs of the largest owners forget some.
 * 2. A producer with an open transaction can't be forgotten. So open transactions are limited, by the rules
 *    of base/fairness/growth.h. The room that those rules reserve for existing items goes to the logs that
 *    have few open transactions.
 * 3. Every log may have LOG_TRANSACTIONS_FEW open transactions. */
#include "base/check.h"
#include "base/fairness/growth.h"
#include "log/log_internal.h"

/* A user who owns logs of this environment. */
struct log_owner {
    struct slice name;
    size_t logs;               /* how many logs the user owns */
    struct usage transactions; /* the open transactions of those logs */
    int64_t producers;         /* the producers of those logs, as count_producers() has last found them */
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
    log->producers.open_sum = NULL; /* it points into the old owner, who may be freed now */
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

/* Returns the most producers that all logs of the loop may have together, or 0 if there is no limit. */
static int64_t producers_max(const struct log_env *env)
{
    enum { PRODUCER_BYTES = sizeof(struct producer) * 3 / 2 + 16 }; /* includes a table's spare capacity */

    return env->config.producers_bytes_max / PRODUCER_BYTES;
}

bool log_may_open_transaction(const struct log *log)
{
    /* Open transactions may take two thirds of the room, so that evicting other producers still frees
     * some. */
    const size_t open_max = (size_t)producers_max(log->env) * 2 / 3;
    const size_t n_open = log->producers.open_n;

    if (n_open < LOG_TRANSACTIONS_FEW)
        return true;
    if (n_open >= LOG_TRANSACTIONS_MAX)
        return false;

    /* A log has few open transactions if it stays within its share of a quarter of the limit (rule 2). */
    const bool has_few = n_open < open_max / 4 / log->owner->logs;
    const struct growth g = {
        .bytes = 1, .is_new = !has_few, .user = {USER_ORDINARY, usage_amount(&log->owner->transactions)}};
    return growth_fits(g, usage_amount(&log->env->transactions), open_max);
}

/* A histogram of logs or of owners, which finds the largest ones without sorting. by_bit[k] is how many
 * producers would go if all those with 2^k to 2^(k+1)-1 producers lost half of them. */
struct halves {
    int64_t by_bit[63];
};

static void halves_add(struct halves *h, int64_t n_producers)
{
    const int highest_bit = 63 - __builtin_clzll((uint64_t)n_producers | 1);

    h->by_bit[highest_bit] += n_producers / 2;
}

/* Returns a number of producers such that halving all logs or owners with more evicts at least `excess`
 * producers, if that is possible. For example, with logs of 100, 40 and 5 producers and an excess of 60, the
 * result is 31: the two larger logs lose 70 producers. */
static int64_t halves_threshold(const struct halves *h, int64_t excess)
{
    int bit = 62;

    for (; bit > 1; bit--) {
        excess -= h->by_bit[bit];
        if (excess <= 0)
            break;
    }
    return ((int64_t)1 << bit) - 1;
}

/* Updates each owner's count of producers, and returns the total. */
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

/* Evicts about `excess` producers (rule 1). It first finds the largest owners, and then the largest logs
 * among theirs. Those logs each forget their older half, until enough producers are gone. */
static void evict_producers(struct log_env *env, int64_t excess)
{
    struct halves owners = {0};
    struct halves logs = {0};

    map_each (struct log_owner, o, &env->owners)
        halves_add(&owners, o->producers);

    const int64_t owner_keeps = halves_threshold(&owners, excess);
    list_each (it, &env->logs) {
        const struct log *log = container_of(it, struct log, link);

        if (log->owner->producers > owner_keeps)
            halves_add(&logs, log->producers.n);
    }

    const int64_t log_keeps = halves_threshold(&logs, excess);
    list_each (it, &env->logs) {
        struct log *log = container_of(it, struct log, link);
        const uint32_t n_before = log->producers.n;

        if (excess <= 0 || log->owner->producers <= owner_keeps || n_before <= log_keeps)
            continue;
        producers_evict_older_half(&log->producers);
        excess -= n_before - log->producers.n;
    }
    TRACE(env->io, log_producers_forgotten, (long long)log_keeps);
}

void log_evict_excess_producers(struct log_env *env)
{
    enum { ADDED_MAX = 16384 }; /* the most new producers between two counts */
    const int64_t limit = producers_max(env);

    if (limit == 0)
        return;
    /* Counting visits all logs, so it waits until a sixteenth of the limit has been added. */
    env->producers_added++;
    if (env->producers_added <= min(limit / 16, ADDED_MAX))
        return;
    env->producers_added = 0;

    const int64_t excess = count_producers(env) - limit;
    if (excess > 0)
        evict_producers(env, excess);
}
