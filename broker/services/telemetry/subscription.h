/* What the operator's subscriptions, the CLIENT_METRICS resources of an image, request from one client. Pure.
 * Nothing is cached: a client asks once in each interval. Matching compiles regular expressions, so it belongs in the pool.
 * Memory: from the arena.
 * Always: a pattern that takes too much work doesn't match. Subscriptions and prefixes beyond the limits are ignored. */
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

/* The union of the subscriptions that match a client. */
struct subscription {
    int32_t id; /* changes with the other fields, and is the same on all brokers */
    int32_t interval_ms;
    struct prefixes metrics; /* sorted; none: the client pushes nothing, and asks again after the interval */
};

bool subscriptions_exist(const struct image *image); /* quick */
/* Returns what a client gets if no subscription matches. It is quick. */
struct subscription subscription_none(struct uuid instance);
struct subscription subscription_match(const struct image *image, const struct config *config,
                                       const struct client_identity *client, struct arena *a);
