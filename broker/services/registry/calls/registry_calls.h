/* Takes requests to the registry's coordinator, on whichever broker that is. The first one creates the registry's topic.
 *
 * Loop:   a serving loop. `done` runs once, and never inside registry_call().
 * Memory: a call is lent until `done`, with all that it points to. The response lies in its arena.
 * Always: 1. a deletion that may have taken effect isn't sent again
 *         2. `out` has a result or a status. The types of its entries are valid */
#pragma once
#include "broker/peer/sender.h"
#include "broker/services/registry/state/registry.h"
#include "proto/schema/Registry.h"

struct registry_call {
    struct RegistryRequest in;
    struct arena *arena;
    uint64_t user;    /* whose turns it takes */
    int64_t retry_ms; /* how long it tries again while there is no coordinator; 0: it tries once */
    /* For GET_ID and GET_VERSION: it ends after this time, even if its request is still on the way. 0: no such limit */
    int64_t wait_max_ms;
    int64_t quota_wait_ms; /* how long it tries again while its user is over its quota */
    void (*done)(struct registry_call *call);
    struct RegistryResponse out;
    bool is_in_doubt; /* one of its tries has failed, and may have taken effect all the same */
    /* ---- registry_calls.c's own ---- */
    struct send_item item;
    struct send_request *request; /* NULL: none is on the way */
    struct timer timer;
    int64_t began_at;
};

void registry_call(struct net_loop *net, struct registry_call *call);
/* No coordinator has decided it, as far as is known. */
bool registry_gave_no_decision(const struct RegistryResponse *out);

struct sender *registry_calls_new(struct net_loop *net);
void registry_calls_drop(struct sender *calls);
