/* Limits the memory that clients can make a node keep for groups, transactional ids and metadata. Each of
 * these kinds has one fixed limit, which all users share. A request that would add to that memory is refused
 * unless growth_fits() returns true. State that is already stored is always loaded, even if it exceeds the
 * limit.
 *
 * An "item" is one thing that takes memory, such as a group. A user's size is the sum of that user's items.
 *
 * 1. A request that is estimated to add 0 bytes is never refused.
 *
 * Rules 2 and 3 compare one user's size with the limit, and ignore the other users:
 * 2. The last quarter of the limit is reserved for the growth of the user's existing groups, ids and
 *    partitions. New items can't use that quarter.
 * 3. An item may grow only while three times the item's size is left. So one item gets at most a quarter of
 *    the limit, and large items stop growing before small items.
 *
 * Rules 4 and 5 share the free memory among the users:
 * 4. A user may create an item only while the free memory is at least a third of the user's size, and enlarge
 *    an item only while it is at least a sixth. For example, a user who holds 240 MiB needs 80 MiB free to
 *    create a group, and a user who holds 3 MiB needs 1 MiB. So the largest user is refused first.
 * 5. The last 1/32 of the limit is reserved for super users. For a super user, rule 4 limits only the
 *    creation of items. */
#pragma once
#include <stddef.h>

enum user_rank {
    /* No client logs in, so there is only one user. All used memory counts as that user's, and no memory is
     * kept free for other users or for super users (rules 4 and 5 above). */
    USER_SOLE,
    USER_ORDINARY,
    USER_SUPER
};

/* The user to whom the new memory would be charged (account.h). */
struct growth_user {
    enum user_rank rank;
    size_t bytes; /* bytes that the user holds before the request */
};

struct growth {
    size_t bytes; /* an estimate of the bytes that the request would add */
    /* The size that the growing item, such as a group, would have after the request. One item may take at
     * most a quarter of the limit (rule 3 above). 0 to skip that check. */
    size_t item_bytes;
    bool is_new; /* true if the request creates a group, a transactional id, or partitions */
    struct growth_user user;
};

/* Returns true if a request may add the memory that `g` describes. `used` is the bytes that all users hold
 * together. `max` is the limit for all users together, or 0 if there is no limit. */
static inline bool growth_fits(struct growth g, size_t used, size_t max)
{
    if (g.bytes == 0 || max == 0) /* rule 1 */
        return true;

    const size_t own = (g.user.rank == USER_SOLE ? used : g.user.bytes) + g.bytes;
    const size_t for_existing_items = g.is_new ? max / 4 : 0;

    if (own + 3 * g.item_bytes + for_existing_items > max) /* rules 2 and 3 */
        return false;
    if (g.user.rank == USER_SOLE)
        return true;

    const bool is_ordinary = g.user.rank == USER_ORDINARY;
    const size_t for_others_if_growing = is_ordinary ? own / 6 : 0;
    const size_t for_others = g.is_new ? own / 3 : for_others_if_growing; /* rule 4 */
    const size_t for_super_users = is_ordinary ? max / 32 : 0;            /* rule 5 */

    return used + g.bytes + for_others + for_super_users <= max;
}

static inline size_t growth_between(size_t before, size_t after)
{
    return after > before ? after - before : 0;
}
