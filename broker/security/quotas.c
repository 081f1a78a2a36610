#include "broker/security/quotas.h"
#include "base/containers/map.h"
#include "base/text/ip.h"
#include <stdatomic.h>

enum { METERS = 8192, SPARE_METERS = 1024, WINDOWS_MAX = 1000 };
enum { PROBES = 16 };             /* A client's meter is one of this many, from its hash on. */
enum { CLAIM_ATTEMPTS = 4 };      /* An attempt fails only if another loop claims the same meter meanwhile. */
enum { NS_A_PERCENT = 10000000 }; /* 1 % of request_percentage, in nanoseconds per second */

/* A sample is one word with the number of a window and the amount used in that window, so that both change
 * atomically. */
#define AMOUNT_BITS 40
#define AMOUNT_MAX  (((uint64_t)1 << AMOUNT_BITS) - 1)
#define WINDOW_MASK (((uint64_t)1 << (64 - AMOUNT_BITS)) - 1)

/* samples[n % windows] holds the usage of window n, or of an older window. */
struct meter {
    _Atomic uint64_t key; /* 0: free */
    _Atomic uint64_t samples[];
};

struct quotas {
    int64_t window_ms;
    int windows;
    uint64_t seed;
    size_t stride;
    uint8_t *meters; /* METERS meters, and then the spare meters, `stride` bytes apart */
};

struct quotas *quotas_new(struct heap *h, const struct config *c, uint64_t seed)
{
    struct quotas *q = heap_alloc(h, sizeof(*q));
    int64_t windows = config_int(c, C_quota_window_num);

    q->window_ms = config_int(c, C_quota_window_size_seconds) * 1000;
    q->windows = (int)min(windows, WINDOWS_MAX);
    q->seed = seed;
    q->stride = sizeof(struct meter) + (size_t)q->windows * sizeof(_Atomic uint64_t);
    /* Pages that are never used take no RAM. */
    q->meters = heap_alloc(h, (METERS + SPARE_METERS) * q->stride);
    return q;
}

void quotas_free(struct quotas *q, struct heap *h)
{
    heap_free(h, q->meters);
    heap_free(h, q);
}

static struct meter *meter_at(const struct quotas *q, size_t i)
{
    return (struct meter *)(void *)(q->meters + i * q->stride);
}

/* ---- samples ---- */

static uint64_t amount_in_recent_windows(const struct quotas *q, const struct meter *a, int64_t window)
{
    uint64_t sum = 0;

    for (int i = 0; i < q->windows; i++) {
        const uint64_t sample = atomic_load_explicit(&a->samples[i], memory_order_relaxed);
        const uint64_t windows_ago = ((uint64_t)window - (sample >> AMOUNT_BITS)) & WINDOW_MASK;

        if (windows_ago < (uint64_t)q->windows)
            sum += sample & AMOUNT_MAX;
    }
    return sum;
}

/* Adds `amount` to the window's sample, without overflow. If the sample still belongs to an older window, the
 * count starts at 0. */
static void add_to_window(const struct quotas *q, struct meter *a, int64_t window, uint64_t amount)
{
    _Atomic uint64_t *sample = &a->samples[window % q->windows];
    const uint64_t number = (uint64_t)window & WINDOW_MASK;
    uint64_t before = atomic_load_explicit(sample, memory_order_relaxed);
    uint64_t after;

    do {
        const uint64_t used = before >> AMOUNT_BITS == number ? before & AMOUNT_MAX : 0;

        after = number << AMOUNT_BITS | (used + min(amount, AMOUNT_MAX - used));
    } while (!atomic_compare_exchange_weak(sample, &before, after));
}

/* ---- meters ---- */

/* Returns the meter for `key`. A client without a meter gets one that is free or idle, or else its user's
 * spare meter. If two loops claim a meter for the same key at once, one loop succeeds, and the other finds
 * that meter. If a meter is given to a new client while a loop still adds to it, that amount counts for the
 * new client, but is too small to matter. */
static struct meter *find_or_claim_meter(const struct quotas *q, uint64_t key, struct slice user,
                                         int64_t window)
{
    for (int attempt = 0; attempt < CLAIM_ATTEMPTS; attempt++) {
        struct meter *free = NULL;
        uint64_t was = 0;

        for (uint64_t i = 0; i < PROBES; i++) {
            struct meter *a = meter_at(q, (key + i) % METERS);
            uint64_t is = atomic_load(&a->key);

            if (is == key)
                return a;
            if (!free && (is == 0 || amount_in_recent_windows(q, a, window) == 0)) {
                free = a;
                was = is;
            }
        }
        if (free && atomic_compare_exchange_strong(&free->key, &was, key))
            return free;
        if (!free)
            break;
    }
    return meter_at(q, METERS + map_hash(q->seed, user) % SPARE_METERS);
}

/* Returns a hash of the quota's name and its client. The hash is never 0, which marks a free meter. */
static uint64_t meter_key(const struct quotas *q, const char *name, struct slice user, struct slice client_id)
{
    uint64_t parts[3] = {map_hash(q->seed, SLICE(name)), map_hash(q->seed + 1, user),
                         map_hash(q->seed + 2, client_id)};

    return map_hash(q->seed, slice_of(parts, sizeof(parts))) | 1;
}

/* Counts `amount` in the client's meter, and returns the throttle time that brings the client back to its
 * quota. With QUOTA_IF_FITS, an amount that would exceed the quota isn't counted. */
static int32_t charge_and_get_delay_ms(struct quotas *q, uint64_t key, struct slice user, double per_second,
                                       double amount, enum quota_use how, int64_t now_ns)
{
    int64_t now_ms = now_ns / NS_PER_MS, window = now_ms / q->window_ms;
    int64_t elapsed_ms = (q->windows - 1) * q->window_ms + now_ms % q->window_ms;
    struct meter *a = find_or_claim_meter(q, key, user, window);
    double before = (double)amount_in_recent_windows(q, a, window);
    int32_t delay = quota_delay_ms(before + amount, per_second, elapsed_ms);

    if (how == QUOTA_IF_FITS && before == 0)
        delay = 0; /* a single batch may be larger than all windows together */

    if (how == QUOTA_COUNT || delay == 0)
        add_to_window(q, a, window, (uint64_t)amount);
    return delay;
}

int32_t quotas_use(struct quotas *q, const struct image *i, const struct quota_client *c, const char *name,
                   double amount, enum quota_use how, int64_t now_ns)
{
    bool is_time = strcmp(name, QUOTA_REQUESTS) == 0;
    struct quota_limit limit;

    if (!quota_of_client(i, c, name, &limit))
        return 0;
    const uint64_t key = meter_key(q, name, limit.of_user ? c->user : SLICE_NULL,
                                   limit.of_client_id ? c->client_id : SLICE_NULL);
    const double per_second = limit.per_second * (is_time ? NS_A_PERCENT : 1);
    const int32_t delay = charge_and_get_delay_ms(q, key, c->user, per_second, amount, how, now_ns);

    /* As in Kafka, request_percentage throttles for at most one window. */
    return is_time ? (int32_t)min(delay, q->window_ms) : delay;
}

int32_t quotas_charge_schemas(struct quotas *q, const struct image *i, struct slice user, size_t bytes,
                              int64_t now_ns)
{
    struct quota_limit limit;

    if (!quota_of_client(i, &(struct quota_client){user, SLICE("")}, QUOTA_PRODUCE, &limit))
        return 0;
    return charge_and_get_delay_ms(q, meter_key(q, "schemas", user, SLICE_NULL), user, limit.per_second,
                                   (double)bytes, QUOTA_COUNT, now_ns);
}

int32_t quotas_charge_connection(struct quotas *q, const struct image *i, const uint8_t ip[16],
                                 int64_t now_ns)
{
    struct quota_limit limit;
    char text[IP_TEXT_MAX];

    if (i->quotas.count == 0)
        return 0;
    ip_text(ip, text);
    if (!quota_of_ip(i, SLICE(text), QUOTA_CONNECTS, &limit))
        return 0;
    return charge_and_get_delay_ms(q, meter_key(q, QUOTA_CONNECTS, SLICE(text), SLICE_NULL), SLICE_NULL,
                                   limit.per_second, 1, QUOTA_IF_FITS, now_ns);
}

int64_t quotas_max_amount(const struct quotas *q, const struct image *i, const struct quota_client *c,
                          const char *name)
{
    const int windows = max(q->windows - 1, 1);
    struct quota_limit limit;

    if (!quota_of_client(i, c, name, &limit))
        return INT64_MAX;
    const double most = limit.per_second * (double)(windows * q->window_ms) / 1000;

    if (most < 0)
        return 0;
    return most < 9e18 ? (int64_t)most : INT64_MAX; /* a larger number wouldn't fit */
}
