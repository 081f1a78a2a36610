#include "base/text/text.h"
#include "broker/services/share/leader/shares_internal.h"

enum { CLIENT_ID_MAX = 255 }; /* limits a group's copy of a client id, which counts in no user's account */

/* ---- groups ---- */

void group_settings_refresh(struct shares *all, struct group_settings *g)
{
    if (g->image_offset == all->owner->image->offset)
        return;
    g->image_offset = all->owner->image->offset;
    g->settings = share_settings_of(all->owner, g->id);
}

struct group_settings *group_settings_open(struct shares *all, struct slice group_id)
{
    struct group_settings *g = map_get(&all->groups, group_id);

    if (!g) {
        g = heap_alloc(all->heap, sizeof(*g));
        g->id = heap_copy(all->heap, group_id);
        g->image_offset = INT64_MIN;
        map_put(&all->groups, g->id, g);
    }
    g->refs++;
    group_settings_refresh(all, g);
    return g;
}

static void forget_client(struct shares *all, struct group_settings *g)
{
    heap_free(all->heap, g->client.quota.user.p);
    heap_free(all->heap, g->client.quota.client_id.p);
    g->client = (struct share_client){0};
}

/* Remembers the client of the group's latest request. Its names are copied only if the group has a
 * dead-letter topic, because they serve only to charge the letters to that client's quota. */
void group_settings_set_client(struct shares *all, struct group_settings *g, const struct share_client *c)
{
    forget_client(all, g);
    g->client.user = c->user;
    if (g->settings.rules.has_dead_letters)
        g->client.quota =
            (struct quota_client){heap_copy(all->heap, c->quota.user),
                                  heap_copy(all->heap, slice_head(c->quota.client_id, CLIENT_ID_MAX))};
}

void group_settings_close(struct shares *all, struct group_settings *g)
{
    if (--g->refs > 0)
        return;
    forget_client(all, g);
    map_remove(&all->groups, g->id);
    heap_free(all->heap, g->id.p);
    heap_free(all->heap, g);
}

/* ---- memory and numbers ---- */

struct heap *shares_heap_new(struct shares *all, struct account *user)
{
    struct heap *heap = heap_part(all->owner->node->heap);

    account_charge_heap(account_ref(user), ACCOUNT_SHARE_FETCHES, heap);
    return heap;
}

void shares_heap_drop(struct heap *heap, struct account *user)
{
    heap_drop(heap);
    account_unref(user);
}

bool shares_may_grow(struct shares *all, const struct account *user, bool is_new, struct slice group_id)
{
    struct node *node = all->owner->node;
    struct growth growth = {
        .bytes = 1, .is_new = is_new, .user = account_growth_user(user, ACCOUNT_SHARE_FETCHES)};

    if (growth_fits(growth, accounts_used(node->accounts, ACCOUNT_SHARE_FETCHES), all->memory_max))
        return true;
    state_memory_report_refusal(&node->state_memory, node->io, all->owner->loop, STATE_SHARE_FETCHES,
                                group_id);
    return false;
}

bool shares_next_numbers(const struct shares *all, uint32_t *at, struct share_numbers *out)
{
    const struct share_partition *sp = map_next(&all->partitions, at);

    if (sp)
        *out = (struct share_numbers){.group_id = sp->key.group->id,
                                      .id = sp->key.id,
                                      .counts = sp->in_flight.counts,
                                      .dead_letter_err = sp->letters.err,
                                      .dead_letters_waiting =
                                          in_flight_count(&sp->in_flight, DELIVERY_ARCHIVING)};
    return sp != NULL;
}

int shares_session_count(const struct shares *all)
{
    return (int)all->sessions.count;
}

/* ---- start and stop ---- */

struct shares *shares_new(struct serving_loop *owner)
{
    struct node *node = owner->node;
    struct shares *all = heap_alloc(node->heap, sizeof(*all));
    uint64_t seed;

    io_random(node->io, &seed, sizeof(seed));
    all->owner = owner;
    all->common = account_open(node->accounts, SLICE_NULL);
    all->heap = shares_heap_new(all, all->common);
    all->memory_max = state_memory_max(node->io, STATE_SHARE_FETCHES);
    all->n_holds = 1; /* released by shares_stop() */
    all->dead_letters = dead_letters_new(owner);
    map_init(&all->groups, all->heap, seed);
    map_init(&all->partitions, all->heap, seed);
    map_init(&all->sessions, all->heap, seed);
    return all;
}

void shares_hold(struct shares *all)
{
    all->n_holds++;
}

void shares_release(struct shares *all)
{
    if (--all->n_holds == 0)
        dead_letters_stop(all->dead_letters, all->stop);
}

void shares_stop(struct shares *all, struct msg *call)
{
    all->stop = call;
    map_each (struct share_partition, sp, &all->partitions)
        share_partition_unload(sp, E_NOT_LEADER_OR_FOLLOWER);
    shares_release(all);
}

void shares_drop(struct shares *all)
{
    ASSERT(all->groups.count == 0 && all->sessions.count == 0);
    dead_letters_drop(all->dead_letters);
    map_drop(&all->groups);
    map_drop(&all->partitions);
    map_drop(&all->sessions);
    shares_heap_drop(all->heap, all->common);
    account_unref(all->common);
    heap_free(all->owner->node->heap, all);
}
