/* Counts how much each client uses of this broker, and how long it must wait if it exceeds its quota (metadata/quota.h).
 *
 *   A meter counts the use of one user, one client id, or one pair of both, over all connections, in windows of
 *   quota.window.size.seconds. It is opened when it is needed. It may be given to another client when its own client has
 *   used nothing for quota.window.num windows.
 *
 * Loop:   any; all loops share the meters by atomics.
 * Memory: constant. If all METERS are in use, the further clients of a user share a spare one, which a hash of the user selects.
 * Always: a client may use up the quota of quota.window.num - 1 windows at once. After that, it gets its quota on average. */
#pragma once
#include "config/config.h"
#include "metadata/quota.h"

/* What a marker, or a call to a share coordinator, counts against QUOTA_REQUESTS for each partition. That work is done later and on other
 * brokers, so the request that causes it pays a fixed price. */
#define QUOTA_CALL_NS INT64_C(10000)

struct quotas;

struct quotas *quotas_new(struct heap *h, const struct config *c, uint64_t seed);
void quotas_free(struct quotas *q, struct heap *h);

enum quota_use {
    QUOTA_COUNT,   /* the amount has been used already: it is always counted */
    QUOTA_IF_FITS, /* the amount is counted only if the client doesn't have to wait */
};
/* Counts `amount` against the client's quota `name`: bytes, or for QUOTA_REQUESTS ns. Returns how long the client must wait,
 * in ms; 0: it has no quota, or hasn't exceeded it. now_ns: loop_now(). */
int32_t quotas_use(struct quotas *q, const struct image *i, const struct quota_client *c, const char *name,
                   double amount, enum quota_use how, int64_t now_ns);
/* Counts bytes that a user has the schema registry write against its producer_byte_rate, and returns how long the user must wait. They
 * have a meter of their own, as on another broker, so that a user whose producers run at the quota can still register a schema. */
int32_t quotas_charge_schemas(struct quotas *q, const struct image *i, struct slice user, size_t bytes,
                              int64_t now_ns);
/* Counts a new connection against the quota of its address. */
int32_t quotas_charge_connection(struct quotas *q, const struct image *i, const uint8_t ip[16],
                                 int64_t now_ns);
/* The largest amount that the quota can allow at once. A larger fetch would wait forever. INT64_MAX: there is no limit. */
int64_t quotas_max_amount(const struct quotas *q, const struct image *i, const struct quota_client *c,
                          const char *name);
