#include "broker/net/guests.h"
#include "broker/net/internal.h"

struct group_key {
    uint8_t ip[16];
    bool begun;
};

/* The pending connections of one address that have begun to log in, or those that haven't. */
struct guest_group {
    struct group_key key;
    struct guests *all;
    struct list guests;
    int places;
    size_t bytes;
};

void guests_init(struct guests *all, struct io *io, int places_max, size_t bytes_max)
{
    uint64_t seed;

    io_random(io, &seed, sizeof(seed));
    *all = (struct guests){.places_max = places_max, .bytes_max = bytes_max};
    map_init(&all->groups, io_heap(io), seed);
}

void guests_drop(struct guests *all)
{
    ASSERT(all->places == 0 && all->bytes == 0);
    map_drop(&all->groups);
}

static void group_join(struct guests *all, struct guest *g, bool begun)
{
    struct group_key key = {.begun = begun};
    struct guest_group *group;

    memcpy(key.ip, g->conn->peer.ip, sizeof(key.ip));
    group = map_get(&all->groups, slice_of(&key, sizeof(key)));
    if (!group) {
        group = heap_alloc(all->groups.heap, sizeof(*group));
        *group = (struct guest_group){.key = key, .all = all};
        list_init(&group->guests);
        (void)map_put(&all->groups, slice_of(&group->key, sizeof(key)), group);
    }
    g->group = group;
    list_add(&group->guests, &g->link);
    group->places += g->places;
    group->bytes += g->bytes;
    all->places += g->places;
    all->bytes += g->bytes;
}

void guest_remove(struct guest *g)
{
    struct guest_group *group = g->group;
    struct guests *all;

    if (!group)
        return;
    all = group->all;
    g->group = NULL;
    list_remove(&g->link);
    group->places -= g->places;
    group->bytes -= g->bytes;
    all->places -= g->places;
    all->bytes -= g->bytes;
    if (list_empty(&group->guests)) {
        (void)map_remove(&all->groups, slice_of(&group->key, sizeof(group->key)));
        heap_free(all->groups.heap, group);
    }
}

/* The oldest connection of the group that uses the most slots. */
static struct guest *oldest_of_most(const struct guests *all)
{
    struct guest_group *most = NULL;

    map_each (struct guest_group, group, &all->groups)
        if (!most || group->places > most->places)
            most = group;
    ASSERT(most);
    return container_of(most->guests.next, struct guest, link);
}

/* The largest connection of the group with the most bytes. */
static struct guest *largest_of_most(const struct guests *all)
{
    struct guest_group *most = NULL;
    struct guest *largest = NULL;

    map_each (struct guest_group, group, &all->groups)
        if (!most || group->bytes > most->bytes)
            most = group;
    ASSERT(most);
    list_each (it, &most->guests) {
        struct guest *g = container_of(it, struct guest, link);

        if (!largest || g->bytes > largest->bytes)
            largest = g;
    }
    ASSERT(largest);
    return largest;
}

static void guests_limit(struct guests *all)
{
    while (all->places > all->places_max || all->bytes > all->bytes_max) {
        struct guest *g = all->places > all->places_max ? oldest_of_most(all) : largest_of_most(all);

        TRACE_CLIENT(g->conn->net, &g->conn->peer, net_guest_dropped, g->conn->net_listener->config->name);
        guest_remove(g);
        conn_close(g->conn);
    }
}

void guest_add(struct guests *all, struct guest *g, struct conn *c, int places)
{
    *g = (struct guest){.conn = c, .places = places};
    group_join(all, g, false);
    guests_limit(all);
}

void guest_set_begun(struct guest *g)
{
    struct guests *all;

    if (!g->group || g->group->key.begun)
        return;
    all = g->group->all;
    guest_remove(g);
    group_join(all, g, true);
}

void guest_set_bytes(struct guest *g, size_t bytes)
{
    struct guest_group *group = g->group;

    if (!group)
        return;
    group->bytes = group->bytes - g->bytes + bytes;
    group->all->bytes = group->all->bytes - g->bytes + bytes;
    g->bytes = bytes;
    guests_limit(group->all);
}
