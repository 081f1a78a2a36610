/* Tests the simulator's sequential client, whose own delays must not use up a scenario's deadlines. */
#include "tests/check.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/node/weir_node.h"

enum { BROKER = 1, REMOVED, CLIENTS, LOOKUPS = 30 };

struct client {
    struct caller caller;
    int lookups;
};

static void look_up_leaders(struct caller *c)
{
    struct client *client = container_of(c, struct client, caller);

    caller_create_topic(c, "t", 1, 1, "min.insync.replicas=1");
    for (; client->lookups < LOOKUPS; client->lookups++)
        (void)caller_leader(c, "t", 0);
}

/* The simulation's sequential client never waits for metadata from a broker that has been removed for good. */
TEST(caller, asks_no_removed_broker)
{
    const struct sim_options options = sim_plain(1);
    const uint32_t absent = 1u << REMOVED;
    struct client client = {.caller.absent = &absent};
    struct sim *s = sim_new_with(&options);
    struct weir_node *broker = weir_node_new(s, BROKER, 1, NULL, 0);
    struct io *io = sim_node(s, CLIENTS);

    (void)sim_node(s, REMOVED);
    sim_crash(s, REMOVED, SIM_POWER);
    weir_node_start(broker);
    CHECK(sim_run(s, weir_node_ready, broker, 30 * NS_PER_S));
    caller_start(&client.caller, s, io, loop_start(io, LOOP_NET, "clients"), REMOVED, look_up_leaders);
    (void)sim_run(s, NULL, NULL, 5 * NS_PER_S);
    CHECK_EQ(client.lookups, LOOKUPS);

    sim_crash(s, CLIENTS, SIM_PROCESS);
    caller_drop(&client.caller);
    weir_node_drop(broker);
    sim_drop(s);
}
