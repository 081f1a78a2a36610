/* Tests how weir serves logs that Kafka has written, and that have no manifest yet, on whole nodes. */
#include "broker/data/replica/partitions.h"
#include "log/manifest.h"
#include "proto/schema/Fetch.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { STEP_MS = 2000, SEGMENTS = 4, RECORDS = 15 /* in each */ };

/* A consumer reads across a gap that Kafka's compaction has left, without waiting for the scan of the log or for a replica that
 * runs but can't be reached. */
TEST(logs_from_kafka, a_consumer_does_not_wait_at_a_gap)
{
    const char *const settings[] = {"log.scrub.io.max.bytes.per.second=1",
                                    "log.verification.max.wait.ms=600000"};
    struct three_nodes w;

    three_nodes_init_with(&w, 1, settings, 2);
    const struct uuid topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "1");

    three_nodes_set(&w, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    three_nodes_set(&w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(&w, "cleanup.policy", "compact");
    for (int i = 0; i < SEGMENTS; i++) {
        three_nodes_produce(&w, 0, topic, 0, RECORDS);
        three_nodes_run(&w, STEP_MS);
    }
    three_nodes_stop(&w, 0);
    three_nodes_start_as_kafka(&w, 0);
    three_nodes_stop(&w, 1);
    three_nodes_stop(&w, 0);
    three_nodes_remove_files(&w, 0, "t-0/00000000000000000015.");
    three_nodes_remove_files(&w, 0, "weir-manifest");
    sim_partition_port(w.sim, 2, 1, WEIR_NODE_PORT);
    weir_node_start(w.v[0]);
    three_nodes_run(&w, 5 * STEP_MS); /* node 0 is elected */
    weir_node_start(w.v[1]);
    three_nodes_run(&w, 20 * STEP_MS);
    CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_dial, &w));
    three_nodes_run(&w, STEP_MS);

    const struct FetchResponse *fetched =
        three_nodes_request(&w, 0, WIRE_BUILD(&w.requests[0], Fetch, .topic_id = topic, .offset = RECORDS));

    CHECK_EQ(fetched->responses.v->partitions.v->error_code, 0);
    CHECK(fetched->responses.v->partitions.v->records.len > 0);

    const struct partition *p = partition_find_loaded(partition_loop(w.v[0]->node, SLICE("t"), 0)->partitions,
                                                      &(struct partition_id){topic, 0});

    CHECK_EQ(log_doubt(partition_log(p)), DOUBT_FROM_KAFKA); /* the scan hasn't ended */
    three_nodes_drop(&w);
}
