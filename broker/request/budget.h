/* Divides the memory for requests among users, so that one user can't take all of it. Any thread may call
 * these functions.
 *
 * A "budget" is queued.max.request.bytes of memory. Clients have one budget, and requests between nodes have
 * another. A user's "share" is the memory that the user's requests hold now. What a request may do depends on
 * how its user's share compares with the free part of the budget:
 *
 *       wait for an event        share <= free / 4
 *       start                    share <= free / 2, and share <= free once it has started
 *       start, if it is small    share <= free * 1.5
 *       grow                     share <= free * 2
 *
 * So a single user can start requests until it holds a third of the budget, and two users until they hold a
 * quarter each. Many busy users leave little free. One request takes at most a third of the budget.
 *
 * A user's long responses (long_response.h) count in a second share. The reason is that a response may wait
 * for memory while its request holds some. With only one share, the response could wait forever for its own
 * request. */
#pragma once
#include "base/io.h"

enum { CLIENT_SLOTS = 256, CLUSTER_SLOTS = 64, BUDGET_SLOTS = CLIENT_SLOTS + CLUSTER_SLOTS + 1 };

struct budget {
    int64_t max;
    _Atomic int64_t used;
    /* Until this time, some user who holds little memory counts as waiting for memory of this budget. */
    _Atomic int64_t wanted_until;
};

struct share {
    struct budget *budget;
    _Atomic int64_t used;
    _Atomic int64_t wanted_until; /* Until this time, the share's user counts as waiting for memory. */
};

struct budget_slot {
    struct share requests, responses;
};

struct budgets {
    struct budget clients, cluster;
    /* The budget of connections that haven't logged in. It is unlimited, because those connections have
     * limits of their own. */
    struct budget unauthenticated;
    uint64_t seed;
    _Atomic unsigned next; /* chooses the slot for the next connection of another node, round-robin */
    struct budget_slot slots[BUDGET_SLOTS];
};

void budgets_init(struct budgets *b, int64_t max, uint64_t seed);
int64_t budgets_used(const struct budgets *b);
int64_t budget_request_max(const struct budget *b);

/* Returns the slot, a pair of counters, in which the memory of a client's requests and responses counts.
 * `user` is a principal's name or an address. Slots are found by a hash, so different users may get the same
 * slot. */
struct budget_slot *budget_slot_of_client(struct budgets *b, struct slice user);
/* Returns the slot (a pair of memory counters) for one connection of another node. The slot belongs to the
 * memory budget for requests between nodes. */
struct budget_slot *budget_slot_of_node(struct budgets *b);
struct budget_slot *budget_slot_of_unauthenticated(struct budgets *b);

/* Reserves memory for a new request or response, in one user's share of the memory for requests. Returns
 * false if the user may not take that much now. The user then counts as waiting for memory during the next
 * second. */
bool share_try_reserve(struct share *s, int64_t bytes, int64_t now);
/* Like share_try_reserve(), but with the higher limit for small requests. So heartbeats and Metadata requests
 * go on while the same user's large requests wait. */
bool share_try_reserve_small(struct share *s, int64_t bytes);
/* Adds `bytes` to the memory that one user's requests hold (the user's share), even beyond the share's limit.
 * A negative number releases memory. Returns false if the share is now more than twice the free part of the
 * budget, so that the user's requests may not grow. */
bool share_charge(struct share *s, int64_t bytes);
bool share_may_wait(const struct share *s);
/* Returns true if some request or response waits for the memory that this share holds. */
bool share_is_wanted(const struct share *s, int64_t now);
