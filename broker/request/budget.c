#include "broker/request/budget.h"
#include "base/check.h"
#include "base/containers/map.h"
#include "base/time.h"

enum { WANTED_NS = NS_PER_S }; /* how long a user who was refused memory counts as waiting */

/* The slots of clients come first, then those of nodes, and last the one for connections without a login. */
static struct budget *budget_of_slot(struct budgets *b, int slot)
{
    if (slot < CLIENT_SLOTS)
        return &b->clients;
    return slot < BUDGET_SLOTS - 1 ? &b->cluster : &b->unauthenticated;
}

void budgets_init(struct budgets *b, int64_t max, uint64_t seed)
{
    b->clients.max = b->cluster.max = max;
    b->unauthenticated.max = INT64_MAX / 8;
    b->seed = seed;
    for (int i = 0; i < BUDGET_SLOTS; i++)
        b->slots[i].requests.budget = b->slots[i].responses.budget = budget_of_slot(b, i);
}

int64_t budgets_used(const struct budgets *b)
{
    return atomic_load(&b->clients.used) + atomic_load(&b->cluster.used);
}

int64_t budget_request_max(const struct budget *b)
{
    return b->max / 3;
}

struct budget_slot *budget_slot_of_client(struct budgets *b, struct slice user)
{
    return &b->slots[map_hash(b->seed, user) % CLIENT_SLOTS];
}

struct budget_slot *budget_slot_of_node(struct budgets *b)
{
    return &b->slots[CLIENT_SLOTS + atomic_fetch_add(&b->next, 1) % CLUSTER_SLOTS];
}

struct budget_slot *budget_slot_of_unauthenticated(struct budgets *b)
{
    return &b->slots[BUDGET_SLOTS - 1];
}

static int64_t budget_bytes_left(const struct budget *b)
{
    return b->max - atomic_load(&b->used);
}

bool share_charge(struct share *s, int64_t bytes)
{
    int64_t held = atomic_fetch_add(&s->used, bytes) + bytes;
    int64_t used = atomic_fetch_add(&s->budget->used, bytes) + bytes;

    ASSERT(held >= 0);
    return held / 2 <= s->budget->max - used;
}

bool share_try_reserve(struct share *s, int64_t bytes, int64_t now)
{
    const int64_t held = atomic_load(&s->used);
    const int64_t free = budget_bytes_left(s->budget);

    if (held <= free / 2 && held + bytes <= free - bytes) {
        if (share_charge(s, bytes))
            return true;
        (void)share_charge(s, -bytes); /* another loop was faster */
    }
    atomic_store(&s->wanted_until, now + WANTED_NS);
    /* A user who waits although it holds little is waiting for the memory of other users. */
    if (held < s->budget->max / 8)
        atomic_store(&s->budget->wanted_until, now + WANTED_NS);
    return false;
}

bool share_try_reserve_small(struct share *s, int64_t bytes)
{
    if (atomic_load(&s->used) + bytes > budget_bytes_left(s->budget) / 2 * 3)
        return false;
    (void)share_charge(s, bytes);
    return true;
}

bool share_may_wait(const struct share *s)
{
    return atomic_load(&s->used) <= budget_bytes_left(s->budget) / 4;
}

bool share_is_wanted(const struct share *s, int64_t now)
{
    return now < atomic_load(&s->wanted_until) || now < atomic_load(&s->budget->wanted_until);
}
