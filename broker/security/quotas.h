/* Enforces Kafka's client quotas (metadata/quota.h): counts how much each client uses of this broker, and
 * computes the throttle time of a client that exceeds its quota.
 *
 * A "meter" counts the use of one user, one client id, or one pair of both, over all connections, in windows
 * of quota.window.size.seconds. A client gets a meter when it first needs one. The meter may be given to
 * another client when its own client has used nothing for quota.window.num windows.
 *
 * Loop:   any loop; all loops share the meters through atomics.
 * Memory: constant. If all METERS are in use, the further clients of a user share a spare meter, which a hash
 *         of the user selects.
 * Always: a client may use the quota of quota.window.num - 1 windows in one burst. After that, the client
 *         gets its quota on average. */
#pragma once
#include "config/config.h"
#include "metadata/quota.h"

/* The time that counts against a client's request time quota (QUOTA_REQUESTS) for each partition that needs a
 * transaction marker, or a call to a share coordinator. That work is done later and on other brokers, so the
 * request that causes the work pays this fixed price. */
#define QUOTA_CALL_NS INT64_C(10000)

struct quotas;

struct quotas *quotas_new(struct heap *h, const struct config *c, uint64_t seed);
void quotas_free(struct quotas *q, struct heap *h);

enum quota_use {
    QUOTA_COUNT,   /* the amount has been used already: it is always counted */
    QUOTA_IF_FITS, /* the amount is counted only if the client doesn't have to wait */
};
/* Counts `amount` against the client's quota `name`. The amount is in bytes, or in ns for QUOTA_REQUESTS.
 * Returns the throttle time in ms, or 0 if the client has no quota or hasn't exceeded it. now_ns is
 * loop_now(). */
int32_t quotas_use(struct quotas *q, const struct image *i, const struct quota_client *c, const char *name,
                   double amount, enum quota_use how, int64_t now_ns);
/* Counts the bytes that the schema registry writes for a user against the user's producer_byte_rate, and
 * returns how long the user must wait. These bytes have a separate meter, as if they went to another broker.
 * So a user whose producers use up the quota can still register a schema. */
int32_t quotas_charge_schemas(struct quotas *q, const struct image *i, struct slice user, size_t bytes,
                              int64_t now_ns);
/* Counts a new connection against the quota of the client's address `ip`. Returns the throttle time in ms, or
 * 0 if the address has no quota or hasn't exceeded it. */
int32_t quotas_charge_connection(struct quotas *q, const struct image *i, const uint8_t ip[16],
                                 int64_t now_ns);
/* Returns the largest amount that the client's quota `name` can allow at once. A larger fetch would be
 * throttled forever. Returns INT64_MAX if there is no limit. */
int64_t quotas_max_amount(const struct quotas *q, const struct image *i, const struct quota_client *c,
                          const char *name);
