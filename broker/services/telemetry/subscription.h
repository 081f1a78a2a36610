/* Finds which metrics a client shall push, and how often (KIP-714). The operator's subscriptions, which are
 * the CLIENT_METRICS resources in the metadata, are matched against the client's identity. This code does no
 * I/O.
 * Nothing is cached, because a client asks only once in each interval. Matching compiles regular expressions,
 * so run it in the thread pool.
 * Memory: from the arena.
 * Always: a pattern that takes too much work doesn't match. Subscriptions beyond SUBSCRIPTIONS_MAX and
 *         prefixes beyond PREFIXES_MAX are ignored. */
#pragma once
#include "broker/services/telemetry/payload.h"
#include "config/config.h"

enum { SUBSCRIPTIONS_MAX = 256, PREFIXES_MAX = 1024 /* for one client */ };

struct client_identity {
    struct uuid instance;
    struct slice user;
    struct slice client_id, software_name, software_version;
    struct addr source;
};

/* Which metrics one client shall push, and how often: the union of the operator's subscriptions that match
 * the client. */
struct subscription {
    /* The SubscriptionId; it changes when the other fields change, and is the same on all brokers. */
    int32_t id;
    int32_t interval_ms;
    /* Prefixes of the requested metrics' names, sorted. If there are none, the client pushes nothing, and
     * asks again after the interval. */
    struct prefixes metrics;
};

/* Returns true if the operator has created any subscription. This is quick. */
bool subscriptions_exist(const struct image *image);
/* Returns the empty subscription, which a client gets if none of the operator's subscriptions matches. This
 * is quick. */
struct subscription subscription_none(struct uuid instance);
struct subscription subscription_match(const struct image *image, const struct config *config,
                                       const struct client_identity *client, struct arena *a);
