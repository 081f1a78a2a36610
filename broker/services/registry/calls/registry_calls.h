/* Sends requests, here named "calls", to the schema registry's coordinator, on whichever broker that runs.
 * The first call creates the registry's topic.
 *
 * Loop:   a serving loop. A call's `done` runs once, and never inside registry_call().
 * Memory: a call, with all that it points to, must stay valid until `done`. The response is allocated in the
 *         call's arena.
 * Always: 1. a deletion that may have taken effect isn't sent again
 *         2. `out` gets either a result or an error status. The schema types in the result's entries are
 *            valid */
#pragma once
#include "broker/peer/sender.h"
#include "broker/services/registry/state/registry.h"
#include "proto/schema/Registry.h"

struct registry_call {
    struct RegistryRequest in;
    struct arena *arena;
    uint64_t user; /* identifies the user; users take turns at sending calls */
    /* How long the call is retried while there is no coordinator; with 0 it is tried once. */
    int64_t retry_ms;
    /* For GET_ID and GET_VERSION: the call ends after this time, even if its request is still in flight. 0
     * for no such limit. */
    int64_t wait_max_ms;
    int64_t quota_wait_ms; /* how long the call is retried while its user is over its quota */
    void (*done)(struct registry_call *call);
    struct RegistryResponse out;
    bool is_in_doubt; /* one attempt has failed, but may have taken effect all the same */
    /* ---- registry_calls.c's own ---- */
    struct send_item item;
    struct send_request *request; /* the request that is in flight; NULL if there is none */
    struct timer timer;
    int64_t began_at;
};

void registry_call(struct net_loop *net, struct registry_call *call);
/* Returns true if a request to the registry's coordinator has failed because there was no coordinator, or has
 * timed out. `out` is the request's result. As far as is known, no coordinator has then decided the
 * request. */
bool registry_gave_no_decision(const struct RegistryResponse *out);

struct sender *registry_calls_new(struct net_loop *net);
void registry_calls_drop(struct sender *calls);
