/* The arguments and results that a coordinator gets for ListOwned and RemoveOwned. With these two requests of
 * weir's own, an administrator lists and removes the "items" that one user owns, such as groups and
 * transactional ids.
 *
 * Always: 1. one step of a coordinator is short and takes little memory, however many items there are and
 *            however long their names
 *         2. the step that removes an item checks the item's owner and last use again, so the listing may
 *            safely be out of date
 *         3. neither request adds state, so both work at the memory limit */
#pragma once
#include "broker/services/step/step.h"
#include "proto/owned_codes.h"
#include "proto/schema/ListOwned.h"

enum { OWNED_PAGE_BYTES = 128 * 1024, OWNED_PAGE_VISITS = 20000 };

/* One page (one part of a long listing) of the groups or transactional ids that a user owns. This is the
 * `out` of a coordinator's ListOwned request, which has no `in`. */
struct owned_page {
    /* Whose items to list; null for the common account, which has the items without an owner. */
    struct slice user;
    uint32_t at; /* the cursor in the coordinator's map of items; the coordinator advances it */
    int16_t error_code;
    VECTOR(struct ListOwnedResponse_Item) items;
    size_t bytes;
    /* The work so far: how many items of any user, and offsets or partitions of items, were looked at. */
    size_t visits;
};

/* Returns true if this page (one part of a long listing) has reached its limit of bytes or of work. A page
 * that isn't full is the last page of the listing. */
static inline bool owned_page_is_full(const struct owned_page *page)
{
    return page->bytes >= OWNED_PAGE_BYTES || page->visits >= OWNED_PAGE_VISITS;
}

/* Adds an item, such as a group, to one page of a ListOwned listing, and copies the item's name. item.detail
 * isn't copied, so it must last as long as the arena. */
static inline void owned_page_add(struct owned_page *page, struct arena *a,
                                  struct ListOwnedResponse_Item item)
{
    item.name = arena_copy(a, item.name);
    *vector_add(a, &page->items) = item;
    page->bytes += sizeof(item) + item.name.len + item.detail.len;
}

/* Names the item, such as a group, that a RemoveOwned request shall remove. This is the request's `in`. Its
 * `out` is an int16_t for the error code, which is one of a coordinator's usual codes, or:
 *   RESOURCE_NOT_FOUND   the user has no such idle item
 *   REQUEST_TIMED_OUT    some of the group's offsets are removed; send the request again for the rest */
struct owned_removal {
    struct slice user;
    struct slice name;
    int64_t idle_since_ms;
    size_t tombstone_bytes; /* the approximate limit on the bytes of tombstones that the request may write */
};

/* Puts the error code into the `out` of a ListOwned or RemoveOwned request. Returns false, and does nothing,
 * for any other API. */
static inline bool owned_refuse(struct step_request *r, int16_t code)
{
    if (r->api == API_ListOwned)
        ((struct owned_page *)r->out)->error_code = code;
    else if (r->api == API_RemoveOwned)
        *(int16_t *)r->out = code;
    else
        return false;
    return true;
}
