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

static void group_join(struct pending_conns *all, struct pending_conn *pending, bool begun)
{
    struct group_key key = {.begun = begun};

    memcpy(key.ip, pending->conn->peer.ip, sizeof(key.ip));
    struct pending_group *group = map_get(&all->groups, slice_of(&key, sizeof(key)));

    if (!group) {
        group = heap_alloc(all->groups.heap, sizeof(*group));
        *group = (struct pending_group){.key = key, .all = all};
        list_init(&group->conns);
        (void)map_put(&all->groups, slice_of(&group->key, sizeof(key)), group);
    }
    pending->group = group;
    list_add(&group->conns, &pending->link);
    group->slots += pending->slots;
    group->bytes += pending->bytes;
    all->slots += pending->slots;
    all->bytes += pending->bytes;
}

void pending_conn_remove(struct pending_conn *pending)
{
    struct pending_group *group = pending->group;

    if (!group)
        return;
    struct pending_conns *all = group->all;

    pending->group = NULL;
    list_remove(&pending->link);
    group->slots -= pending->slots;
    group->bytes -= pending->bytes;
    all->slots -= pending->slots;
    all->bytes -= pending->bytes;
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
        struct pending_conn *pending = container_of(it, struct pending_conn, link);

        if (!largest || pending->bytes > largest->bytes)
            largest = pending;
    }
    ASSERT(largest);
    return largest;
}

static void limits_enforce(struct pending_conns *all)
{
    while (all->slots > all->slots_max || all->bytes > all->bytes_max) {
        struct pending_conn *pending =
            all->slots > all->slots_max ? oldest_in_fullest_group(all) : largest_in_heaviest_group(all);

        TRACE_CLIENT(pending->conn->net, &pending->conn->peer, net_unauthenticated_closed,
                     pending->conn->net_listener->config->name);
        pending_conn_remove(pending);
        conn_close(pending->conn);
    }
}

void pending_conn_add(struct pending_conns *all, struct pending_conn *pending, struct conn *c, int slots)
{
    *pending = (struct pending_conn){.conn = c, .slots = slots};
    group_join(all, pending, false);
    limits_enforce(all);
}

void pending_conn_set_begun(struct pending_conn *pending)
{
    if (!pending->group || pending->group->key.begun)
        return;
    struct pending_conns *all = pending->group->all;

    pending_conn_remove(pending);
    group_join(all, pending, true);
}

void pending_conn_set_bytes(struct pending_conn *pending, size_t bytes)
{
    struct pending_group *group = pending->group;

    if (!group)
        return;
    group->bytes = group->bytes - pending->bytes + bytes;
    group->all->bytes = group->all->bytes - pending->bytes + bytes;
    pending->bytes = bytes;
    limits_enforce(group->all);
}
