#include "broker/node/state_users.h"

/* The limit that applies to each kind of a user's stored state. */
static const enum state_kind LIMITS[STORED_KINDS] = {[ACCOUNT_GROUPS] = STATE_GROUPS,
                                                     [ACCOUNT_TRANSACTIONS] = STATE_TRANSACTIONS,
                                                     [ACCOUNT_SHARE_FETCHES] = STATE_SHARE_FETCHES,
                                                     [ACCOUNT_METADATA] = STATE_METADATA,
                                                     [ACCOUNT_SCHEMAS] = STATE_SCHEMAS};

struct collection {
    struct arena *arena;
    struct state_entries entries;
};

static void add_entry(struct collection *c, struct slice user, enum account_kind kind, size_t bytes)
{
    if (bytes > 0)
        *vector_add(c->arena, &c->entries) = (struct state_entry){arena_copy(c->arena, user), kind, bytes};
}

static void add_account(const struct account *a, void *arg)
{
    for (enum account_kind kind = 0; kind < (enum account_kind)STORED_KINDS; kind++)
        if (kind != ACCOUNT_METADATA) /* state_entries() takes the metadata's bytes from the image */
            add_entry(arg, account_user(a), kind, account_used(a, kind));
}

struct state_entries state_entries(const struct node *node, const struct image *image, struct arena *a)
{
    struct collection c = {.arena = a};
    const struct image_owner *o;

    accounts_each(node->accounts, add_account, &c);
    if (!image)
        return c.entries;
    add_entry(&c, SLICE_NULL, ACCOUNT_METADATA, image_memory_of(image, SLICE_NULL));
    for (struct image_owners w = image_owners_all(image); (o = image_owners_next(&w));)
        if (o->user.len > 0)
            add_entry(&c, o->user, ACCOUNT_METADATA, image_memory_for(image, o->amount));
    return c.entries;
}

void state_use_read(const struct node *node, const struct image *image, struct arena *a,
                    struct state_use out[STORED_KINDS])
{
    const struct state_entries entries = state_entries(node, image, a);

    for (int kind = 0; kind < STORED_KINDS; kind++)
        out[kind] = (struct state_use){.max = state_memory_max(node->io, LIMITS[kind])};
    /* The controller enforces the limit on the metadata, so this broker's own memory doesn't determine that
     * limit. */
    if (!config_is_controller(node->config))
        out[ACCOUNT_METADATA].max = node->state_memory.metadata_max;
    each (e, entries) {
        out[e->kind].used += e->bytes;
        if (e->user.p && e->bytes > out[e->kind].largest.bytes)
            out[e->kind].largest = *e;
    }
}
