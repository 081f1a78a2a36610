/* Tests a leader's ISR changes in a cluster of three. test_replication.c tests the rules. */
#include "tests/unit/broker/support/replicated_topic.h"

/* When a restarted broker rejoins the ISRs of many partitions at once, their leader logs only the first few ISR changes and then one
 * summary line. */
TEST(isr, many_changes_do_not_flood_the_log)
{
    enum { PARTITIONS = 50 };
    static const char *const sets[] = {"num.serving.threads=1"};
    struct three_nodes w;

    three_nodes_init_with(&w, 1, sets, 1);
    three_nodes_topic(&w, PARTITIONS, 2, "min.insync.replicas", "1");
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_run(&w, 1000);
    weir_node_start(w.v[1]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[1], 20 * NS_PER_S));
    three_nodes_run(&w, 20000);
    CHECK(three_nodes_log_count(&w, 0, TR_isr_proposed) > 0 &&
          three_nodes_log_count(&w, 0, TR_isr_proposed) < PARTITIONS);
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_isr_proposed_many), 1);
    three_nodes_drop(&w);
}
