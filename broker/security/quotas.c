#include "broker/security/quotas.h"
#include "base/containers/map.h"
#include "base/text/ip.h"
#include <stdatomic.h>

enum { METERS = 8192, SPARE_METERS = 1024, PROBES = 16, WINDOWS_MAX = 1000, NS_A_PERCENT = 10000000 };

/* A sample has the number of its window and the amount used in it in one word, so that both change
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
    uint8_t *meters; /* METERS of them, and then the spare ones */
};

struct quotas *quotas_new(struct heap *h, const struct config *c, uint64_t seed)
{
    struct quotas *q = heap_alloc(h, sizeof(*q));
    int64_t windows = config_int(c, C_quota_window_num);

    q->window_ms = config_int(c, C_quota_window_size_seconds) * 1000;
    q->windows = windows < WINDOWS_MAX ? (int)windows : WINDOWS_MAX;
    q->seed = seed;
    q->stride = sizeof(struct meter) + (size_t)q->windows * sizeof(_Atomic uint64_t);
    q->meters =
        heap_alloc(h, (METERS + SPARE_METERS) * q->stride); /* pages that are never used take no RAM */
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
        uint64_t s = atomic_load_explicit(&a->samples[i], memory_order_relaxed);

        if ((((uint64_t)window - (s >> AMOUNT_BITS)) & WINDOW_MASK) < (uint64_t)q->windows)
            sum += s & AMOUNT_MAX;
    }
    return sum;
}

static void add_to_window(const struct quotas *q, struct meter *a, int64_t window, uint64_t amount)
{
    _Atomic uint64_t *at = &a->samples[window % q->windows];
    uint64_t is = atomic_load_explicit(at, memory_order_relaxed), sum, then;

    do {
        sum = is >> AMOUNT_BITS == ((uint64_t)window & WINDOW_MASK) ? is & AMOUNT_MAX : 0;
        sum = amount < AMOUNT_MAX - sum ? sum + amount : AMOUNT_MAX;
        then = ((uint64_t)window & WINDOW_MASK) << AMOUNT_BITS | sum;
    } while (!atomic_compare_exchange_weak(at, &is, then));
}

/* ---- meters ---- */

/* If two loops open the same meter at once, one of them succeeds and the other finds it. If a meter is given
 * to a new client while a loop still adds to it, that amount counts for the new client. It is too small to
 * matter. */
static struct meter *find_or_claim_meter(const struct quotas *q, uint64_t key, struct slice user,
                                         int64_t window)
{
    for (int round = 0; round < 4; round++) {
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

static uint64_t meter_key(const struct quotas *q, const char *name, struct slice user, struct slice client_id)
{
    uint64_t parts[3] = {map_hash(q->seed, SLICE(name)), map_hash(q->seed + 1, user),
                         map_hash(q->seed + 2, client_id)};

    return map_hash(q->seed, slice_of(parts, sizeof(parts))) | 1;
}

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
    int32_t delay;
    uint64_t key;

    if (!quota_of_client(i, c, name, &limit))
        return 0;
    key = meter_key(q, name, limit.of_user ? c->user : SLICE_NULL,
                    limit.of_client_id ? c->client_id : SLICE_NULL);
    delay = charge_and_get_delay_ms(q, key, c->user, limit.per_second * (is_time ? NS_A_PERCENT : 1), amount,
                                    how, now_ns);
    return is_time && delay > q->window_ms ? (int32_t)q->window_ms : delay; /* as in Kafka */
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
    int windows = q->windows > 1 ? q->windows - 1 : 1;
    struct quota_limit limit;
    double most;

    if (!quota_of_client(i, c, name, &limit))
        return INT64_MAX;
    most = limit.per_second * (double)(windows * q->window_ms) / 1000;
    return most < 0 ? 0 : most < 9e18 ? (int64_t)most : INT64_MAX;
}
