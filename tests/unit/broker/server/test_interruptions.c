/* One node of three is interrupted in the middle of a start or of a request. */
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/replicated_topic.h"

static const int64_t WAIT_NS = 30000000000;

/* A start that a log directory refuses ends cleanly, although it has locked the metadata directory already. */
TEST(interruptions, a_refused_start_releases_its_locks)
{
    static const char of_node_2[] =
        "version=1\ncluster.id=sim-cluster\nnode.id=2\ndirectory.id=ERERERERERERERERERERAQ\n";
    struct three_nodes w;

    three_nodes_init(&w, 1);
    weir_node_crash(w.v[0], SIM_PROCESS);
    CHECK_OK(sim_file_put(w.sim, 1, "/data/0/meta.properties", of_node_2, strlen(of_node_2)));
    weir_node_start(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_over, w.v[0], WAIT_NS));
    CHECK(w.v[0]->why != E_OK);
    weir_node_dir(w.v[0], "/data/0", 0x20);
    weir_node_start(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_ready, w.v[0], WAIT_NS));
    three_nodes_drop(&w);
}

static uint64_t hash_boot_id(const struct three_nodes *w)
{
    char text[128];
    size_t len;

    CHECK_OK(sim_file_read(w->sim, 1, "/data/0/weir-boot-id", 0, text, sizeof(text), &len));
    return sim_hash(slice_of(text, len));
}

/* The disk shows a power cut until the broker has registered. A kill before that mustn't hide it from the controller. */
TEST(interruptions, a_power_cut_is_remembered_until_the_controller_knows)
{
    struct three_nodes w;

    three_nodes_init(&w, 2);
    three_nodes_run(&w, 1000);
    uint64_t before = hash_boot_id(&w);

    weir_node_crash(w.v[0], SIM_POWER);
    weir_node_start(w.v[0]);
    const struct image *image;

    do {
        CHECK(hash_boot_id(&w) == before && sim_now(w.sim) < WAIT_NS);
        (void)sim_run(w.sim, NULL, NULL, NS_PER_MS / 10);
        image = ctl_tip(weir_node_control(w.v[three_nodes_leader(&w) == 2 ? 2 : 1])->ctl);
    } while (!uuid_eq(image_broker(image, 1)->reg.incarnation, w.v[0]->node->incarnation));
    three_nodes_run(&w, 5000);
    CHECK(hash_boot_id(&w) != before);
    three_nodes_drop(&w);
}

/* A leader that is replaced while it syncs a batch doesn't acknowledge it: the new leader may have other records at its offsets. */
TEST(interruptions, a_leader_that_is_replaced_during_a_sync_acknowledges_nothing)
{
    struct three_nodes w;

    three_nodes_init(&w, 3);
    struct uuid topic = three_nodes_topic(&w, 1, 3, "log.durable", "true");

    three_nodes_produce(&w, 0, topic, 0, 1);
    sim_partition_port(w.sim, 1, N, WEIR_NODE_PORT);
    sim_disk_hang(w.sim, 1, "/data/0", false);
    three_nodes_send(&w, 0, three_nodes_produce_in(&w, 0, topic, 0, 1, 1));
    three_nodes_run(&w, 8000);
    CHECK(!w.responded[0]);
    sim_disk_hang(w.sim, 1, NULL, false);
    CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[0], WAIT_NS));
    const struct ProduceResponse *out = w.requests[0].out;

    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, err_wire(E_NOT_LEADER_OR_FOLLOWER));
    sim_partition_port(w.sim, 1, 0, 0);
    three_nodes_drop(&w);
}
