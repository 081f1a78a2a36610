#include "metadata/quota.h"
#include "base/containers/map.h"
#include "base/text/ip.h"
#include <math.h>

bool quota_of_client(const struct image *i, const struct quota_client *c, const char *name,
                     struct quota_limit *out)
{
    /* The eight kinds of quota, in the order of quota.h. */
    static const struct {
        uint8_t user, client_id;
    } order[] = {{QUOTA_NAMED, QUOTA_NAMED},   {QUOTA_NAMED, QUOTA_DEFAULT},   {QUOTA_NAMED, QUOTA_ANY},
                 {QUOTA_DEFAULT, QUOTA_NAMED}, {QUOTA_DEFAULT, QUOTA_DEFAULT}, {QUOTA_DEFAULT, QUOTA_ANY},
                 {QUOTA_ANY, QUOTA_NAMED},     {QUOTA_ANY, QUOTA_DEFAULT}};

    if (i->quotas.count == 0)
        return false;
    for (size_t n = 0; n < sizeof(order) / sizeof(order[0]); n++) {
        struct quota_part of[QUOTA_ENTITIES] = {{0}};

        of[QUOTA_USER].how = order[n].user;
        if (order[n].user == QUOTA_NAMED)
            of[QUOTA_USER].name = c->user;
        of[QUOTA_CLIENT].how = order[n].client_id;
        if (order[n].client_id == QUOTA_NAMED)
            of[QUOTA_CLIENT].name = c->client_id;
        const struct image_quota *q = image_quota(i, of, SLICE(name));

        if (!q)
            continue;
        *out = (struct quota_limit){.per_second = q->quota.value,
                                    .of_user = order[n].user != QUOTA_ANY,
                                    .of_client_id = order[n].client_id != QUOTA_ANY};
        return true;
    }
    return false;
}

/* Returns the quota `name` of the IPv6 address `ip` if that quota is stored under another notation of the
 * address, or else NULL. Kafka's controllers store an address as the operator has written it, such as
 * "2001:db8::1". */
static const struct image_quota *find_other_ipv6_notation(const struct image *i, struct slice ip,
                                                          const char *name)
{
    struct image_quotas all = image_quotas_all(i);
    uint8_t wanted[IP_BYTES];

    if (!ip_parse(ip, wanted) || ip_is_v4(wanted))
        return NULL;
    for (const struct image_quota *q; (q = image_quotas_next(&all));) {
        const struct quota_part *of = q->quota.of;
        uint8_t stored[IP_BYTES];

        /* The quotas of addresses come first in an image, because they name no user and no client id. */
        if (of[QUOTA_USER].how != QUOTA_ANY || of[QUOTA_CLIENT].how != QUOTA_ANY)
            break;
        if (of[QUOTA_IP].how != QUOTA_NAMED || !slice_eq(q->quota.name, SLICE(name)))
            continue;
        if (ip_parse(of[QUOTA_IP].name, stored) && memcmp(stored, wanted, IP_BYTES) == 0)
            return q;
    }
    return NULL;
}

bool quota_of_ip(const struct image *i, struct slice ip, const char *name, struct quota_limit *out)
{
    if (i->quotas.count == 0)
        return false;
    const struct quota_part this_ip[QUOTA_ENTITIES] = {[QUOTA_IP] = {.how = QUOTA_NAMED, .name = ip}};
    const struct quota_part default_ip[QUOTA_ENTITIES] = {[QUOTA_IP] = {.how = QUOTA_DEFAULT}};
    const struct image_quota *q = image_quota(i, this_ip, SLICE(name));

    if (!q)
        q = find_other_ipv6_notation(i, ip, name);
    if (!q)
        q = image_quota(i, default_ip, SLICE(name));
    if (q)
        *out = (struct quota_limit){.per_second = q->quota.value};
    return q != NULL;
}

/* Rounds a delay up to whole milliseconds. NaN, which an infinite quota produces, becomes 0. */
static int32_t whole_ms(double ms)
{
    if (isnan(ms) || ms <= 0)
        return 0;
    return ms >= INT32_MAX ? INT32_MAX : (int32_t)ceil(ms);
}

int32_t quota_delay_ms(double used, double per_second, int64_t elapsed_ms)
{
    return whole_ms(used / per_second * 1000 - (double)elapsed_ms);
}

void quota_bucket_fill(struct quota_bucket *b, double per_second, double burst_s, int64_t now_ms)
{
    double most = per_second * burst_s;

    if (b->at_ms == 0)
        b->tokens = most;
    else if (now_ms > b->at_ms)
        b->tokens += per_second * (double)(now_ms - b->at_ms) / 1000;
    if (b->tokens > most)
        b->tokens = most;
    b->at_ms = now_ms;
}

int32_t quota_bucket_delay_ms(const struct quota_bucket *b, double per_second)
{
    return whole_ms(-b->tokens / per_second * 1000);
}

/* Returns the key that identifies the clients which share a token bucket. The key is never 0, which stands
 * for a free slot. */
static uint64_t bucket_key(const struct quota_client *c, const struct quota_limit *limit)
{
    uint64_t parts[2] = {0, 0};

    if (limit->of_user)
        parts[0] = map_hash(1, c->user);
    if (limit->of_client_id)
        parts[1] = map_hash(2, c->client_id);
    return map_hash(3, slice_of(parts, sizeof(parts))) | 1;
}

/* Returns the slot of the bucket with this key. If no slot has the key, a new bucket takes the first slot
 * that is free or whose bucket is full again. If there is no such slot nearby, the client gets the last slot,
 * which it shares with others. */
static struct quota_slot *find_or_take_slot(struct quota_buckets *all, uint64_t key, double burst_s,
                                            int64_t now_ms)
{
    enum { PROBES = 16 }; /* a key is in one of this many neighbouring slots */
    struct quota_slot *available = NULL;

    for (uint64_t i = 0; i < PROBES; i++) {
        struct quota_slot *slot = &all->v[(key + i) % QUOTA_BUCKETS];

        if (slot->key == key)
            return slot;
        if (slot->key != 0) {
            quota_bucket_fill(&slot->bucket, slot->per_second, burst_s, now_ms);
            if (slot->bucket.tokens < slot->per_second * burst_s)
                continue;
        }
        if (!available)
            available = slot;
    }
    if (!available)
        return &all->v[QUOTA_BUCKETS];
    *available = (struct quota_slot){.key = key};
    return available;
}

struct quota_bucket *quota_bucket_of(struct quota_buckets *all, const struct quota_client *c,
                                     const struct quota_limit *limit, double burst_s, int64_t now_ms)
{
    struct quota_slot *slot = find_or_take_slot(all, bucket_key(c, limit), burst_s, now_ms);

    slot->per_second = limit->per_second;
    quota_bucket_fill(&slot->bucket, limit->per_second, burst_s, now_ms);
    return &slot->bucket;
}
