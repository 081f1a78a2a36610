/* max.connections.per.ip: how many connections an address may have. */
#include "broker/api/handlers.h"
#include "tests/unit/broker/support/net_world.h"

/* max.connections.per.ip and its overrides limit the connections of each address; further connections are closed. */
TEST(listener, connections_of_an_address_are_bounded)
{
    struct net_world *w = net_world_make(19);
    struct ip_limit more = {.max = 3};
    struct addr three = sim_addr(3, 0);
    struct raw *r[8];
    int open[2] = {0, 0};

    memcpy(more.ip, three.ip, sizeof(more.ip));
    w->limits.per_ip_max = 1;
    w->limits.per_ip = &more;
    w->limits.n_per_ip = 1;
    net_world_start(w);
    for (int i = 0; i < 8; i++)
        r[i] = raw_dial(w, 2 + i % 2);
    net_world_run(w, 50);
    for (int i = 0; i < 8; i++)
        open[i % 2] += !r[i]->closed;
    CHECK_EQ(open[0], 1);
    CHECK_EQ(open[1], 3);
    for (int i = 0; i < 8; i++)
        raw_free(r[i]);
    net_world_drop(w);
}

static void controllers_open(struct loop *loop, void *arg)
{
    static const struct config_listener controllers = {.name = "CONTROLLER", .controller = true};
    struct net_world *w = arg;
    struct listener_open at = {
        .config = &controllers, .at = sim_addr(NET_WORLD_NODE, 9093), .serve = handler_find_broker};

    (void)loop;
    CHECK_OK(listeners_add(w->shared, &w->loops[0], &at));
}

/* Clients that use up max.connections.per.ip don't keep a controller with the same address out. */
TEST(listener, controller_connections_are_counted_separately)
{
    struct net_world *w = net_world_make(45);
    struct raw *r[4];

    w->limits.per_ip_max = 1;
    net_world_start(w);
    CHECK(sim_call(w->sim, w->io, LOOP_NET, controllers_open, w));
    for (int i = 0; i < 4; i++) {
        r[i] = raw_dial_port(w, 2, i < 2 ? NET_WORLD_PORT : 9093);
        net_world_run(w, 10);
    }
    for (int i = 0; i < 4; i++)
        CHECK_EQ(r[i]->closed, i % 2);
    for (int i = 0; i < 4; i++)
        raw_free(r[i]);
    net_world_drop(w);
}
