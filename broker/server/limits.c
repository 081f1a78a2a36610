/* Applies changed connection limits while the node runs. The reader, which is a DISK loop, resolves host names.
 * The control loop passes the limits on to the acceptor, which applies them. */
#include "broker/server/server_internal.h"

struct limits_change {
    struct msg msg;
    struct server *server;
    struct net_limits limits;
};

static void change_free(struct limits_change *c)
{
    struct heap *heap = c->server->node.heap;

    heap_free(heap, (void *)c->limits.per_ip);
    heap_free(heap, c);
}

/* Applies the new limits on the acceptor's loop, and frees the previous ones. */
static void limits_set(struct msg *msg)
{
    struct limits_change *c = container_of(msg, struct limits_change, msg);
    struct net_limits old = c->server->limits;

    net_limits_set(c->server->node.net_shared, &c->limits);
    c->server->limits = c->limits;
    c->limits = old;
    change_free(c);
}

static void forward_limits_to_acceptor(struct msg *msg)
{
    struct limits_change *c = container_of(msg, struct limits_change, msg);

    if (c->server->phase == STOPPING) {
        change_free(c);
        return;
    }
    loop_post(c->server->node.net[ACCEPTOR_LOOP]->loop, &c->msg, limits_set);
}

void limits_on_image(struct image_slot *slot, const struct published *old, const struct published *now)
{
    struct server *s = container_of(slot, struct server, limits_slot);
    struct limits_change *c;

    if (!old || old->config != now->config)
        certificates_on_config(s, now->config);
    if ((old ? old->config : s->node.config) == now->config)
        return;
    c = heap_alloc(s->node.heap, sizeof(*c));
    c->server = s;
    net_limits_from_config(s->node.io, s->node.heap, now->config, &c->limits);
    loop_post(s->control_loop, &c->msg, forward_limits_to_acceptor);
}
