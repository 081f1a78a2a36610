#include "proto/schema/Metadata.h"
#include "tests/unit/broker/support/three_nodes_world.h"

static int brokers_listed_with_topics(struct three_nodes *w, int i)
{
    struct MetadataRequest *in = wire_in(&w->requests[i], API_Metadata);
    const struct MetadataResponse *out;

    in->topics.n = -1;
    out = three_nodes_request(w, i, in);
    return out->brokers.n;
}

/* A running node lists a killed broker for a few seconds after it was fenced, and then no more. */
TEST(fenced_brokers, a_killed_broker_stays_listed_for_a_moment)
{
    struct three_nodes w;

    three_nodes_init(&w, 1);
    three_nodes_run(&w, 2000);
    weir_node_crash(w.v[2], SIM_PROCESS);
    three_nodes_run(&w, 1000);
    CHECK(image_broker(control_image(weir_node_control(w.v[0])), 3)->reg.fenced);
    CHECK_EQ(brokers_listed_with_topics(&w, 0), N);
    three_nodes_run(&w, FENCED_RECENTLY_MS);
    CHECK_EQ(brokers_listed_with_topics(&w, 0), N - 1);
    weir_node_start(w.v[2]);
    three_nodes_drop(&w);
}
