#include "broker/request/pending_conns.h"
#include "broker/request/internal.h"

struct group_key {
    uint8_t ip[16];
    bool begun;
};

/* The pending connections of one address that have begun to log in, or those that haven't. */
struct pending_group {
    struct group_key key;
    struct pending_conns *all;
    struct list conns;
    int slots;
    size_t bytes;
};

void pending_conns_init(struct pending_conns *all, struct io *io, int slots_max, size_t bytes_max)
{
    uint64_t seed;

    io_random(io, &seed, sizeof(seed));
    *all = (struct pending_conns){.slots_max = slots_max, .bytes_max = bytes_max};
    map_init(&all->groups, io_heap(io), seed);
}

void pending_conns_drop(struct pending_conns *all)
{
    ASSERT(all->slots == 0 && all->bytes == 0);
    map_drop(&all->groups);
}

static void group_join(struct pending_conns *all, struct pending_conn *g, bool begun)
{
    struct group_key key = {.begun = begun};
    struct pending_group *group;

    memcpy(key.ip, g->conn->peer.ip, sizeof(key.ip));
    group = map_get(&all->groups, slice_of(&key, sizeof(key)));
    if (!group) {
        group = heap_alloc(all->groups.heap, sizeof(*group));
        *group = (struct pending_group){.key = key, .all = all};
        list_init(&group->conns);
        (void)map_put(&all->groups, slice_of(&group->key, sizeof(key)), group);
    }
    g->group = group;
    list_add(&group->conns, &g->link);
    group->slots += g->slots;
    group->bytes += g->bytes;
    all->slots += g->slots;
    all->bytes += g->bytes;
}

void pending_conn_remove(struct pending_conn *g)
{
    struct pending_group *group = g->group;
    struct pending_conns *all;

    if (!group)
        return;
    all = group->all;
    g->group = NULL;
    list_remove(&g->link);
    group->slots -= g->slots;
    group->bytes -= g->bytes;
    all->slots -= g->slots;
    all->bytes -= g->bytes;
    if (list_empty(&group->conns)) {
        (void)map_remove(&all->groups, slice_of(&group->key, sizeof(group->key)));
        heap_free(all->groups.heap, group);
    }
}

/* The oldest connection of the group that uses the most slots. */
static struct pending_conn *oldest_in_fullest_group(const struct pending_conns *all)
{
    struct pending_group *most = NULL;

    map_each (struct pending_group, group, &all->groups)
        if (!most || group->slots > most->slots)
            most = group;
    ASSERT(most);
    return container_of(most->conns.next, struct pending_conn, link);
}

/* The largest connection of the group with the most bytes. */
static struct pending_conn *largest_in_heaviest_group(const struct pending_conns *all)
{
    struct pending_group *most = NULL;
    struct pending_conn *largest = NULL;

    map_each (struct pending_group, group, &all->groups)
        if (!most || group->bytes > most->bytes)
            most = group;
    ASSERT(most);
    list_each (it, &most->conns) {
        struct pending_conn *g = container_of(it, struct pending_conn, link);

        if (!largest || g->bytes > largest->bytes)
            largest = g;
    }
    ASSERT(largest);
    return largest;
}

static void limits_enforce(struct pending_conns *all)
{
    while (all->slots > all->slots_max || all->bytes > all->bytes_max) {
        struct pending_conn *g =
            all->slots > all->slots_max ? oldest_in_fullest_group(all) : largest_in_heaviest_group(all);

        TRACE_CLIENT(g->conn->net, &g->conn->peer, net_unauthenticated_closed,
                     g->conn->net_listener->config->name);
        pending_conn_remove(g);
        conn_close(g->conn);
    }
}

void pending_conn_add(struct pending_conns *all, struct pending_conn *g, struct conn *c, int slots)
{
    *g = (struct pending_conn){.conn = c, .slots = slots};
    group_join(all, g, false);
    limits_enforce(all);
}

void pending_conn_set_begun(struct pending_conn *g)
{
    struct pending_conns *all;

    if (!g->group || g->group->key.begun)
        return;
    all = g->group->all;
    pending_conn_remove(g);
    group_join(all, g, true);
}

void pending_conn_set_bytes(struct pending_conn *g, size_t bytes)
{
    struct pending_group *group = g->group;

    if (!group)
        return;
    group->bytes = group->bytes - g->bytes + bytes;
    group->all->bytes = group->all->bytes - g->bytes + bytes;
    g->bytes = bytes;
    limits_enforce(group->all);
}
