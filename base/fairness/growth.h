/* Limits what requests make a node keep: groups, transactional ids, metadata. Each kind may use a fixed amount, which binds all users.
 * A request that would add to it is refused unless growth_fits(). Stored state is always loaded, even if it exceeds the limit.
 *
 * Always: 1. a request whose estimate is 0 is never refused
 * Within what one user has, whatever the others have:
 *         2. the last quarter of the limit is reserved for its existing groups, ids and partitions
 *         3. an item, such as a group, grows only while three times its size is left. So one item gets at most a quarter, and large
 *            items stop growing before small ones
 * Among users:
 *         4. a user creates items only while a third of its size stays free, and enlarges them only while a sixth does. So the largest
 *            user stops first, and leaves room for all smaller ones
 *         5. the last 1/32 is reserved for super users. They may enlarge items whatever their size */
#pragma once
#include <stdbool.h>
#include <stddef.h>

enum user_rank {
    USER_SOLE, /* nobody logs in: all that is used counts as this user's, and rules 4 and 5 don't apply */
    USER_ORDINARY,
    USER_SUPER
};

/* The user who pays (account.h). */
struct growth_user {
    enum user_rank rank;
    size_t bytes; /* its size before the request */
};

struct growth {
    size_t bytes;      /* an estimate of what the request would add */
    size_t item_bytes; /* the item's size after the request; 0: rule 3 doesn't apply */
    bool is_new;       /* the request creates a group, a transactional id, or partitions */
    struct growth_user user;
};

/* used: by all users. max == 0: there is no limit. */
static inline bool growth_fits(struct growth g, size_t used, size_t max)
{
    size_t own = (g.user.rank == USER_SOLE ? used : g.user.bytes) + g.bytes;
    size_t for_others = g.is_new ? own / 3 : g.user.rank == USER_ORDINARY ? own / 6 : 0;
    size_t for_super_users = g.user.rank == USER_ORDINARY ? max / 32 : 0;

    if (g.bytes == 0 || max == 0)
        return true;
    return own + 3 * g.item_bytes + (g.is_new ? max / 4 : 0) <= max &&
           (g.user.rank == USER_SOLE || used + g.bytes + for_others + for_super_users <= max);
}

static inline size_t growth_between(size_t before, size_t after)
{
    return after > before ? after - before : 0;
}
