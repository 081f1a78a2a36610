#include "broker/api/fetch_quota.h"
#include "broker/node/node.h"
#include "broker/security/quotas.h"

static bool has_quotas(const struct request *r)
{
    return r->net->node->quotas && r->net->image->quotas.count > 0;
}

int64_t fetch_quota_max_bytes(const struct request *r, int64_t limit)
{
    const struct quota_client c = {r->principal->name, r->client_id};
    int64_t max =
        has_quotas(r) ? quotas_max_amount(r->net->node->quotas, r->net->image, &c, QUOTA_FETCH) : limit;

    return max < limit ? max : limit;
}

/* Charges `bytes` to the client's quota. Returns false if the client is throttled, and must get no records. */
bool fetch_quota_take(struct request *r, int64_t bytes)
{
    const struct quota_client c = {r->principal->name, r->client_id};
    int32_t ms = 0;

    if (r->throttle_ms == 0 && has_quotas(r) && bytes > 0) /* a throttled response has no records to count */
        ms = quotas_use(r->net->node->quotas, r->net->image, &c, QUOTA_FETCH, (double)bytes, QUOTA_IF_FITS,
                        loop_now(r->net->loop));
    if (ms > r->throttle_ms)
        r->throttle_ms = ms;
    return r->throttle_ms == 0;
}
