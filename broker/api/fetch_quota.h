/* Applies a consumer's quota consumer_byte_rate to its fetches. Loop: the NET loop of the request. */
#pragma once
#include "broker/net/request.h"

/* Returns the most bytes that one response may have: `limit`, or less if the quota allows less at once. */
int64_t fetch_quota_max_bytes(const struct request *r, int64_t limit);
/* Counts a response's bytes against the quota. Returns false if the
 * client must get no records now, and wait for r->throttle_ms. */
bool fetch_quota_take(struct request *r, int64_t bytes);
