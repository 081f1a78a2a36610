/* What the cores get for ListOwned and RemoveOwned, the requests by which an administrator sees and frees one user's state.
 *
 * Always: 1. a step is short and takes little memory, however many items there are and however long their names
 *         2. the step that removes an item checks its owner and its last use, so a listing may be out of date
 *         3. neither request adds state, so both work at the memory limit */
#pragma once
#include "broker/services/step/step.h"
#include "proto/owned_codes.h"
#include "proto/schema/ListOwned.h"

enum { OWNED_PAGE_BYTES = 128 * 1024, OWNED_PAGE_VISITS = 20000 };

/* ListOwned has no `in`, and this `out`. */
struct owned_page {
    struct slice user; /* null: the common account */
    uint32_t at;       /* the place in the core's map; the core advances it */
    int16_t error_code;
    VECTOR(struct ListOwnedResponse_Item) items;
    size_t bytes;
    size_t visits; /* of items, anybody's, and of their offsets or partitions */
};

/* A page that isn't full is the last. */
static inline bool owned_page_is_full(const struct owned_page *page)
{
    return page->bytes >= OWNED_PAGE_BYTES || page->visits >= OWNED_PAGE_VISITS;
}

/* Copies the item's name. Its detail must last as long as the arena. */
static inline void owned_page_add(struct owned_page *page, struct arena *a,
                                  struct ListOwnedResponse_Item item)
{
    item.name = arena_copy(a, item.name);
    *vector_add(a, &page->items) = item;
    page->bytes += sizeof(item) + item.name.len + item.detail.len;
}

/* `in` of RemoveOwned. Its `out` is an int16_t for the error code, which is one of a coordinator's, or:
 * RESOURCE_NOT_FOUND   the user has no such idle item
 * REQUEST_TIMED_OUT    some of the group's offsets are removed; send the request again for the rest */
struct owned_removal {
    struct slice user;
    struct slice name;
    int64_t idle_since_ms;
    size_t tombstone_bytes; /* about so many may be written */
};

/* Puts an error into `out`. false: the request has neither of the two APIs. */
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
