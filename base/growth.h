/* Limits the state that requests create: groups, transactional ids, metadata. Each kind of state may use a fixed number of bytes.
 * A request that would add to it is refused unless growth_fits(). Stored state is always loaded, even if it exceeds the limit.
 *
 * Always: 1. a request whose estimate is 0 bytes is never refused
 *         2. the last quarter is reserved for existing groups, ids and partitions
 *         3. an owner, such as a group, grows only while three times its size stays free. So one owner gets at most a quarter, and
 *            when memory is short, large owners stop growing before small ones */
#pragma once
#include <stdbool.h>
#include <stddef.h>

struct growth {
    size_t bytes;       /* an estimate of what the request would add */
    size_t owner_bytes; /* the owner's size after the request; 0: rule 3 doesn't apply */
    bool is_new;        /* the request creates a group, a transactional id, or partitions */
};

/* max == 0: there is no limit. */
static inline bool growth_fits(struct growth g, size_t used, size_t max)
{
    return g.bytes == 0 || max == 0 || used + g.bytes + 3 * g.owner_bytes + (g.is_new ? max / 4 : 0) <= max;
}

static inline size_t growth_between(size_t before, size_t after)
{
    return after > before ? after - before : 0;
}
