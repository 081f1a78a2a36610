/* The active controller stops while it has work. */
#include "tests/unit/broker/support/three_nodes_world.h"

/* It doesn't wait for a change that can no longer commit, because the others replace it only once it is gone. */
TEST(stopping_controller, an_uncommitted_change_does_not_delay_the_stop)
{
    static const char *const sets[] = {"controlled.shutdown.enable=false", "quorum.election.ms=2000"};
    struct three_nodes w;

    three_nodes_init_with(&w, 1, sets, 2);
    const int leader = three_nodes_leader(&w);
    for (int i = 1; i < N; i++)
        sim_partition(w.sim, (leader + i) % N + 1, leader + 1, true);
    three_nodes_create_begin(&w, leader);
    three_nodes_run(&w, 50);
    const int64_t began = sim_now(w.sim);
    three_nodes_stop(&w, leader);
    CHECK(sim_now(w.sim) - began < 500 * NS_PER_MS);
    weir_node_start(w.v[leader]);
    three_nodes_drop(&w);
}
