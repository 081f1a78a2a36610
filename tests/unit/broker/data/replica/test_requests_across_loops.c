/* Requests that go to several serving loops (broker/data/replica/scatter.h), on whole nodes. */
#include "broker/request/net.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/replicated_topic.h"

/* A Produce request with acks=all frees the memory of its records while it waits for the followers. */
TEST(scatter, a_produce_waiting_for_followers_frees_its_records)
{
    enum { RECORDS = 5000, BYTES = RECORDS * 100 };
    struct three_nodes w;
    struct ProduceRequest *in;
    const struct ProduceResponse *out;
    struct uuid topic;

    three_nodes_init(&w, 3);
    topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "2");
    three_nodes_produce(&w, 0, topic, 0, 1);
    sim_pause(w.sim, 2, true);
    in = three_nodes_produce_in(&w, 0, topic, 0, -1, RECORDS);
    in->timeout_ms = 10000;
    three_nodes_send(&w, 0, in);
    three_nodes_run(&w, 700);
    CHECK(!w.responded[0]);
    CHECK(net_budget_used(w.v[0]->node->net_shared) < BYTES / 4);
    sim_pause(w.sim, 2, false);
    CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[0], 5000 * NS_PER_MS));
    out = w.requests[0].out;
    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
    three_nodes_drop(&w);
}

struct two_requests {
    struct three_nodes *w;
    const void *in[2];
};

/* Sends the requests in requests[0] and requests[1] on the connection to node 0. */
static void send_both(struct loop *loop, void *arg)
{
    struct two_requests *two = arg;

    for (int i = 0; i < 2; i++) {
        two->w->responded[i] = false;
        CHECK(wire_send(&two->w->wires[0], &two->w->requests[i], -1, two->in[i]));
    }
}

/* A Produce request with many batches isn't overtaken by the next request of its connection. */
TEST(scatter, a_long_request_is_not_overtaken)
{
    enum { BATCHES = 1000 };
    struct three_nodes w;
    struct two_requests two = {.w = &w};
    struct ProduceRequest_PartitionProduceData batch;
    struct ProduceRequest *first;
    const struct ProduceResponse *second;
    struct uuid topic;

    three_nodes_init(&w, 4);
    topic = three_nodes_topic(&w, 1, 1, "min.insync.replicas", "1");
    two.in[0] = first = three_nodes_produce_in(&w, 0, topic, 0, 1, 1);
    two.in[1] = three_nodes_produce_in(&w, 1, topic, 0, 1, 1);
    batch = first->topic_data.v[0].partition_data.v[0];
    PROTO_ARRAY_NEW(&w.requests[0].arena, ProduceRequest_PartitionProduceData,
                    first->topic_data.v[0].partition_data, BATCHES);
    for (int i = 0; i < BATCHES; i++)
        first->topic_data.v[0].partition_data.v[i] = batch;
    CHECK(sim_call(w.sim, w.client, LOOP_NET, send_both, &two));
    CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[1], 5000 * NS_PER_MS));
    second = w.requests[1].out;
    CHECK_EQ(second->responses.v[0].partition_responses.v[0].base_offset, BATCHES);
    three_nodes_drop(&w);
}
