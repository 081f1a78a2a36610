/* The number of serving loops follows the cores, and may differ from one start to the next. */
#include "broker/node/node.h"
#include "broker/request/internal.h"
#include "tests/unit/broker/support/node_world.h"

enum { PARTITIONS = 24 };

static int serving_loops(int cores, const char *setting)
{
    struct sim_options o = sim_plain(1);
    struct node_world *w;
    int n;

    o.cores = (struct sim_range){cores, cores};
    w = node_world_with(&o, 1, &setting, setting ? 1 : 0);
    n = w->whole->node->serving->n;
    node_world_drop(w);
    return n;
}

/* A node has one serving loop for every two cores, and at least one. It has more than four only if each then has eight cores. */
TEST(threads, their_number_follows_the_cores)
{
    CHECK_EQ(serving_loops(1, NULL), 1);
    CHECK_EQ(serving_loops(2, NULL), 1);
    CHECK_EQ(serving_loops(8, NULL), 4);
    CHECK_EQ(serving_loops(32, NULL), 4);
    CHECK_EQ(serving_loops(64, NULL), 8);
}

/* num.serving.threads sets the number of serving loops. Kafka's two settings don't. */
TEST(threads, only_num_serving_threads_overrides_the_number)
{
    CHECK_EQ(serving_loops(4, "num.serving.threads=5"), 5);
    CHECK_EQ(serving_loops(4, "num.io.threads=5"), 2);
    CHECK_EQ(serving_loops(4, "num.network.threads=5"), 2);
}

/* On 32 cores, the four serving loops together take as many logins at a time as 16 loops do. */
TEST(threads, fewer_loops_take_no_fewer_logins)
{
    static const char *const settings[] = {"num.serving.threads=0", "num.serving.threads=16"};
    struct sim_options o = sim_plain(1);

    o.cores = (struct sim_range){32, 32};
    for (int i = 0; i < 2; i++) {
        struct node_world *w = node_world_with(&o, 1, &settings[i], 1);
        const struct serving_loops *loops = w->whole->node->serving;
        const struct net *net = loops->v[0]->net->net;

        CHECK_EQ(loops->n * net->handshakes[0].turns, 16);
        CHECK_EQ(loops->n * net->logins[0].turns, 16);
        CHECK_EQ(loops->n * net->unauthenticated.slots_max, 32000);
        node_world_drop(w);
    }
}

/* After a restart with another number of cores, partitions move to other threads and keep all their records, whether the node stopped
 * cleanly or crashed. */
TEST(threads, partitions_survive_a_change_of_their_number)
{
    enum { STARTS = 8 };
    struct sim_options o = sim_plain(1);
    struct node_batch b = {.producer_id = -1, .n = 3};
    struct node_world *w;
    int changes = 0;

    o.cores = (struct sim_range){2, 12};
    w = node_world_with(&o, 1, NULL, 0);
    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    for (int i = 0; i < STARTS; i++) {
        int before = w->whole->node->serving->n;

        for (int p = 0; p < PARTITIONS; p++)
            CHECK_EQ(node_produce(w, "t", p, &b)->base_offset, 3 * i);
        if (i % 2)
            node_world_crash(w, SIM_PROCESS);
        else
            node_world_stop(w);
        node_world_start(w);
        changes += w->whole->node->serving->n != before;
    }
    CHECK(changes > 0);
    for (int p = 0; p < PARTITIONS; p++)
        CHECK_EQ(node_offset(w, "t", p, -1), 3 * STARTS);
    node_world_drop(w);
}

/* The memory of a durable Produce and of a Fetch for one partition, while both wait. */
static size_t bytes_of_waiting_requests(const char *setting)
{
    struct node_world *w = node_world_new(1, 1, &setting, 1);
    struct node_batch b = {.producer_id = -1, .n = 1};
    const void *produce;
    size_t before, during;

    CHECK_EQ(node_topic(w, "t", 1, &(struct node_setting){"log.durable", "true"}, 1), 0);
    node_produce_make(w, 1, "t", 0, -1, &b,
                      &produce); /* a loop's first request allocates memory that it keeps */
    (void)node_request(w, 1, 9, produce);
    (void)node_request(w, 2, 11, node_fetch_in(w, 2, "t", 0, 0, 0, 1));
    node_run(w, 100);
    before = heap_used(w->whole->node->heap);
    sim_disk_slow(w->sim, 1, "/data/0", NS_PER_S, INT64_MAX);
    node_produce_make(w, 1, "t", 0, -1, &b, &produce);
    node_send(w, 1, 9, produce);
    node_send(w, 2, 11, node_fetch_in(w, 2, "t", 0, 1, 5000, 1));
    node_run(w, 100);
    CHECK(!node_has_response(w, 1) && !node_has_response(w, 2));
    during = heap_used(w->whole->node->heap);
    node_world_crash(w, SIM_PROCESS);
    node_world_drop(w);
    return during - before;
}

/* With 64 serving loops, requests for one partition take at most a tenth more memory than with 2. */
TEST(threads, a_request_does_not_grow_with_their_number)
{
    size_t few = bytes_of_waiting_requests("num.serving.threads=2"),
           many = bytes_of_waiting_requests("num.serving.threads=64");

    CHECK(many <= few + few / 10);
}
