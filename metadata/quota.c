#include "metadata/quota.h"
#include "base/containers/map.h"
#include "base/text/ip.h"
#include <math.h>

bool quota_of_client(const struct image *i, const struct quota_client *c, const char *name,
                     struct quota_limit *out)
{
    static const struct {
        uint8_t user, client_id;
    } order[] = {{QUOTA_NAMED, QUOTA_NAMED},   {QUOTA_NAMED, QUOTA_DEFAULT},   {QUOTA_NAMED, QUOTA_ANY},
                 {QUOTA_DEFAULT, QUOTA_NAMED}, {QUOTA_DEFAULT, QUOTA_DEFAULT}, {QUOTA_DEFAULT, QUOTA_ANY},
                 {QUOTA_ANY, QUOTA_NAMED},     {QUOTA_ANY, QUOTA_DEFAULT}};

    for (size_t n = 0; i->quotas.count > 0 && n < sizeof(order) / sizeof(order[0]); n++) {
        struct quota_part of[QUOTA_ENTITIES] = {{0}};
        const struct image_quota *q;

        of[QUOTA_USER].how = order[n].user;
        if (order[n].user == QUOTA_NAMED)
            of[QUOTA_USER].name = c->user;
        of[QUOTA_CLIENT].how = order[n].client_id;
        if (order[n].client_id == QUOTA_NAMED)
            of[QUOTA_CLIENT].name = c->client_id;
        q = image_quota(i, of, SLICE(name));
        if (!q)
            continue;
        *out = (struct quota_limit){.per_second = q->quota.value,
                                    .of_user = order[n].user != QUOTA_ANY,
                                    .of_client_id = order[n].client_id != QUOTA_ANY};
        return true;
    }
    return false;
}

/* Kafka's controllers store an address as the operator has written it, such as "2001:db8::1". The quotas of
 * addresses come first in an image, because they name no user and no client id. */
static const struct image_quota *find_other_ipv6_notation(const struct image *i, struct slice ip,
                                                          const char *name)
{
    struct image_quotas all = image_quotas_all(i);
    uint8_t wanted[IP_BYTES], stored[IP_BYTES];
    const struct image_quota *q;

    if (!ip_parse(ip, wanted) || ip_is_v4(wanted))
        return NULL;
    while ((q = image_quotas_next(&all)) && q->quota.of[QUOTA_USER].how == QUOTA_ANY &&
           q->quota.of[QUOTA_CLIENT].how == QUOTA_ANY)
        if (q->quota.of[QUOTA_IP].how == QUOTA_NAMED && slice_eq(q->quota.name, SLICE(name)) &&
            ip_parse(q->quota.of[QUOTA_IP].name, stored) && memcmp(stored, wanted, IP_BYTES) == 0)
            return q;
    return NULL;
}

bool quota_of_ip(const struct image *i, struct slice ip, const char *name, struct quota_limit *out)
{
    struct quota_part of[QUOTA_ENTITIES] = {[QUOTA_IP] = {.how = QUOTA_NAMED, .name = ip}};
    const struct image_quota *q = i->quotas.count > 0 ? image_quota(i, of, SLICE(name)) : NULL;

    if (!q)
        q = find_other_ipv6_notation(i, ip, name);
    of[QUOTA_IP] = (struct quota_part){.how = QUOTA_DEFAULT};
    if (!q && i->quotas.count > 0)
        q = image_quota(i, of, SLICE(name));
    if (q)
        *out = (struct quota_limit){.per_second = q->quota.value};
    return q != NULL;
}

/* Rounds a delay up to whole milliseconds. NaN, which an infinite quota produces, becomes 0. */
static int32_t whole_ms(double ms)
{
    return !(ms > 0) ? 0 : ms >= INT32_MAX ? INT32_MAX : (int32_t)ceil(ms);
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

struct quota_bucket *quota_bucket_of(struct quota_buckets *all, const struct quota_client *c,
                                     const struct quota_limit *limit, double burst_s, int64_t now_ms)
{
    enum { PROBES = 16 };
    uint64_t parts[2] = {limit->of_user ? map_hash(1, c->user) : 0,
                         limit->of_client_id ? map_hash(2, c->client_id) : 0};
    uint64_t key = map_hash(3, slice_of(parts, sizeof(parts))) | 1;
    struct quota_slot *free = NULL;

    for (uint64_t i = 0; i < PROBES; i++) {
        struct quota_slot *slot = &all->v[(key + i) % QUOTA_BUCKETS];

        if (slot->key != key && slot->key != 0) {
            quota_bucket_fill(&slot->bucket, slot->per_second, burst_s, now_ms);
            if (slot->bucket.tokens < slot->per_second * burst_s)
                continue;
        }
        if (slot->key == key || !free)
            free = slot;
        if (slot->key == key)
            break;
    }
    if (!free)
        free = &all->v[QUOTA_BUCKETS];
    if (free->key != key && free != &all->v[QUOTA_BUCKETS])
        *free = (struct quota_slot){.key = key};
    free->per_second = limit->per_second;
    quota_bucket_fill(&free->bucket, limit->per_second, burst_s, now_ms);
    return &free->bucket;
}
