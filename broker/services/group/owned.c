/* Decides ListOwned and RemoveOwned for groups. With these requests of weir, an operator lists the groups
 * that count in one user's memory, and removes the idle ones. */
#include "broker/services/group/group_internal.h"
#include "broker/services/step/owned_items.h"
#include "proto/schema/ListOwned.h"

static bool is_owned_by(const struct group *g, struct slice user)
{
    return slice_eq(account_user(g->owner), user);
}

/* Returns when the group was last used, by the wall clock, or OWNED_IN_USE if it has members or an open
 * transaction. Consumers that assign their partitions themselves are no members, so commits count as use
 * too. */
static int64_t last_used_ms(const struct groups *gs, const struct group *g)
{
    if (!g->type->is_empty(g))
        return OWNED_IN_USE;
    int64_t last = g->type->membership ? g->modern->changed_ms : group_empty_since_ms(gs, g);
    map_each (struct topic_offsets, t, &g->topics)
        map_each (struct committed, c, &t->partitions) {
            if (c->pending)
                return OWNED_IN_USE;
            last = max(last, c->commit_ms);
        }
    return last;
}

void groups_list_owned(struct step *s, struct step_request *r)
{
    struct owned_page *page = r->out;
    const struct group *g;

    while (!owned_page_is_full(page) && (g = map_next(&s->gs->by_id, &page->at))) {
        page->visits++;
        if (!is_owned_by(g, page->user))
            continue;
        /* last_used_ms() reads all the group's offsets, so they count towards the work of this page. */
        page->visits += heap_used(g->offsets_heap) / sizeof(struct committed);
        owned_page_add(
            page, r->arena,
            (struct ListOwnedResponse_Item){
                .name = g->id,
                .detail = SLICE(g->type->name),
                .bytes = (int64_t)(sizeof(*g) + g->id.len + heap_used(g->heap) + heap_used(g->offsets_heap)),
                .last_used_ms = last_used_ms(s->gs, g)});
    }
    group_respond(s, r);
}

void groups_remove_owned(struct step *s, struct step_request *r)
{
    const struct owned_removal *in = r->in;
    const struct group *g = group_find(s->gs, in->name);

    if (!g || !is_owned_by(g, in->user) || !owned_is_idle(last_used_ms(s->gs, g), in->idle_since_ms))
        group_refuse(r, E_RESOURCE_NOT_FOUND);
    else if (g->type->defer_deletion && g->type->defer_deletion(s, g, r))
        return; /* the group's type responds later */
    else if (!group_record_deletion(s, g, in->tombstone_bytes))
        group_refuse(r, E_REQUEST_TIMED_OUT); /* only some offsets are deleted; a retry deletes more */
    group_respond_committed(s, r);
}
