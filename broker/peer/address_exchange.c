#include "broker/peer/address_exchange.h"
#include "broker/peer/channel.h"
#include "net/seen_addresses.h"
#include "proto/schema/NodeAddresses.h"

enum { EVERY_MS = 500, CALL_MS = 2000, JUST_STARTED_MS = 120000, QUERIES_MAX = 16 };

struct address_query {
    struct address_exchange *exchange; /* NULL while the query isn't in progress */
    struct node_call call;
    struct arena arena;
    int64_t sent_at;
};

struct address_exchange {
    struct net_loop *net;
    struct channel *channel;
    struct msg begin;
    struct timer repeat;
    int64_t started_at;
    struct NodeAddressesRequest in;
    struct address_query queries[QUERIES_MAX];
};

/* Adds the controller's table to this node's table. An entry's age counts from the time of the request, so
 * that the entry never seems newer than it is. */
static void on_response(struct node_call *call)
{
    struct address_query *q = container_of(call, struct address_query, call);
    const struct NodeAddressesResponse *out = call->out;

    if (out && out->error_code)
        node_call_disconnect(call);
    for (int i = 0; out && i < out->nodes.n; i++) {
        const struct NodeAddressesResponse_Node *n = &out->nodes.v[i];
        struct seen_address a = {.node = n->node_id, .at = q->sent_at - (int64_t)n->age_ms * NS_PER_MS};

        if (n->ip.len != IP_BYTES || n->age_ms < 0)
            continue;
        memcpy(a.ip, n->ip.p, IP_BYTES);
        seen_addresses_add(q->exchange->net->node->seen_addresses, &a);
    }
    arena_drop(&q->arena);
    q->exchange = NULL;
}

/* Sends a request to one controller, unless the previous request to that controller is still under way. */
static void ask_controller(struct address_exchange *x, int index, struct target to)
{
    if (index >= QUERIES_MAX || x->queries[index].exchange || to.node == x->net->node->id)
        return;
    struct address_query *q = &x->queries[index];

    q->exchange = x;
    q->sent_at = loop_now(x->net->loop);
    arena_init(&q->arena, x->net->node->heap, SIZE_MAX);
    q->call = (struct node_call){.to = to,
                                 .api_key = API_NodeAddresses,
                                 .only_to_weir = true,
                                 .in = &x->in,
                                 .arena = &q->arena,
                                 .done = on_response};
    channel_send(x->channel, &q->call);
}

/* Asks the controllers of controller.quorum.voters. Without that setting, asks the controllers that are
 * registered in the metadata, or, as long as none is known, controller.quorum.bootstrap.servers. */
static void ask_controllers(struct timer *timer)
{
    struct address_exchange *x = container_of(timer, struct address_exchange, repeat);
    const struct config *c = x->net->node->config;
    const struct config_list servers = config_list(c, C_controller_quorum_bootstrap_servers);
    const int64_t now = loop_now(x->net->loop), age_ms = (now - x->started_at) / NS_PER_MS;
    const struct image_controller *k;
    int n;
    const struct config_voter *voters = config_voters(c, &n);

    x->in.just_started = age_ms < JUST_STARTED_MS || age_ms < config_int(c, C_dns_cache_ms);
    for (int i = 0; i < n; i++)
        ask_controller(x, i, to_node(voters[i].id));
    if (n == 0 && x->net->image)
        for (struct image_controllers all = image_controllers_all(x->net->image);
             (k = image_controllers_next(&all));)
            ask_controller(x, n++, to_node(k->reg.id));
    for (int i = 0; n == 0 && i < servers.n; i++)
        ask_controller(x, i, to_address(servers.v[i]));
    timer_set(x->net->loop, timer, now + (int64_t)EVERY_MS * NS_PER_MS);
}

static void begin_exchange(struct msg *msg)
{
    struct address_exchange *x = container_of(msg, struct address_exchange, begin);

    x->started_at = loop_now(x->net->loop);
    ask_controllers(&x->repeat);
}

/* Returns true if the settings name another controller by a host name. An IP address can't change, so then no
 * exchange is needed. */
static bool has_named_controller(const struct node *node)
{
    const struct config_list servers = config_list(node->config, C_controller_quorum_bootstrap_servers);
    struct slice host;
    uint16_t port;
    int n;
    const struct config_voter *voters = config_voters(node->config, &n);

    for (int i = 0; i < n; i++)
        if (voters[i].id != node->id && host_may_move(SLICE(voters[i].host)))
            return true;
    for (int i = 0; n == 0 && i < servers.n; i++)
        if (client_parse_address(SLICE(servers.v[i]), &host, &port) && host_may_move(host))
            return true;
    return false;
}

struct address_exchange *address_exchange_new(struct net_loop *net)
{
    const struct node *node = net->node;
    const struct channel_options o = {
        .home = net->loop, .net = net, .to = DIAL_CONTROLLERS, .timeout_ms = CALL_MS};
    struct address_exchange *x;

    if (net->index != CLUSTER_LOOP || !has_named_controller(node))
        return NULL;
    x = heap_alloc(node->heap, sizeof(*x));
    x->net = net;
    x->channel = channel_new(&o, "broker-%d-addresses", node->id);
    x->in = (struct NodeAddressesRequest){.cluster_id = SLICE(node->cluster_id), .node_id = node->id};
    x->repeat.fire = ask_controllers;
    loop_post(net->loop, &x->begin, begin_exchange);
    return x;
}

void address_exchange_stop(struct address_exchange *x, struct msg *call)
{
    timer_stop(&x->repeat);
    channel_stop(x->channel, call);
}

void address_exchange_drop(struct address_exchange *x)
{
    heap_free(x->net->node->heap, x);
}
