/* Divides the memory for requests among users. Any thread.
 *
 * Clients have one budget and the cluster's own traffic has another, each of queued.max.request.bytes. Within a budget, each
 * user has a share: the memory that the user's requests hold. What a request may do depends on how its share compares with
 * the free part of the budget:
 *
 *     wait for an event        share <= free / 4
 *     start                    share <= free / 2, and share <= free once it has started
 *     start, if it is small    share <= free * 1.5
 *     grow                     share <= free * 2
 *
 * So a single user starts requests up to a third of the budget, and two users up to a quarter each. Many busy users leave little
 * free. One request takes at most a third of the budget.
 *
 * A user's long responses have a separate share. A response may wait for memory while its request holds some, so with one share it could
 * wait for its own request. */
#pragma once
#include "base/io.h"

enum { CLIENT_SLOTS = 256, CLUSTER_SLOTS = 64, BUDGET_SLOTS = CLIENT_SLOTS + CLUSTER_SLOTS + 1 };

struct budget {
    int64_t max;
    _Atomic int64_t used;
    _Atomic int64_t wanted_until; /* until then a user who holds little counts as waiting for memory */
};

struct share {
    struct budget *budget;
    _Atomic int64_t used;
    _Atomic int64_t wanted_until; /* until then its user counts as waiting for memory */
};

struct budget_slot {
    struct share requests, responses;
};

struct budgets {
    struct budget clients, cluster;
    /* Without a limit: connections that haven't logged in have limits of their own. */
    struct budget unauthenticated;
    uint64_t seed;
    _Atomic unsigned next; /* of the cluster's slots */
    struct budget_slot slots[BUDGET_SLOTS];
};

void budgets_init(struct budgets *b, int64_t max, uint64_t seed);
int64_t budgets_used(const struct budgets *b);
int64_t budget_request_max(const struct budget *b);

/* `user` is a principal's name or an address. Slots are found by a hash, so different users may share one. */
struct budget_slot *budget_slot_of_client(struct budgets *b, struct slice user);
struct budget_slot *budget_slot_of_node(struct budgets *b); /* for one connection of another node */
struct budget_slot *budget_slot_of_unauthenticated(struct budgets *b);

/* Reserves memory for a new request or response. False: there isn't enough; the share then counts as waiting for the next second. */
bool share_try_reserve(struct share *s, int64_t bytes, int64_t now);
/* The same for a small request. Heartbeats and requests for metadata go on while a user's large requests wait. */
bool share_try_reserve_small(struct share *s, int64_t bytes);
/* Adds `bytes` to the share, even beyond its limit; a negative number returns memory. False: the share exceeds the limit for growth. */
bool share_charge(struct share *s, int64_t bytes);
bool share_may_wait(const struct share *s);
/* True if something waits for the memory that this share holds. */
bool share_is_wanted(const struct share *s, int64_t now);
