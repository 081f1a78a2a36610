/* Once a client has been told that a change succeeded, that broker shows it on every connection. */
#include "base/trace.h"
#include "broker/node/node.h"
#include "proto/schema/CreateTopics.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/three_nodes_world.h"

enum { SOON_MS = 15, STALL_MS = 400, NEVER_MS = 5000, BUSY = 40 };

/* Does every loop of node i that serves requests have the last topic? */
static bool is_visible(const struct three_nodes *w, int i)
{
    const struct node *n = w->v[i]->node;
    char name[16];
    bool all = true;

    snprintf(name, sizeof(name), "t%d", w->topics - 1);
    for (int l = 0; l < n->n_net; l++)
        all &= image_topic_by_name(n->net[l]->image, SLICE(name)) != NULL;
    return all;
}

static void stall(struct three_nodes *w, int i, int64_t ms)
{
    sim_disk_slow(w->sim, i + 1, "/", SIM_FOREVER, sim_now(w->sim) + ms * NS_PER_MS);
}

static int follower(const struct three_nodes *w)
{
    return (three_nodes_leader(w) + 1) % N;
}

/* A broker responds to CreateTopics only once its own metadata has the topic, even if it lags behind the controller. Commits reach it at
 * once, not with the next heartbeat. */
TEST(visible_changes, acknowledged_changes_are_visible)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct three_nodes w;

        three_nodes_init(&w, seed);
        for (int n = 0; n < 4 * N; n++) {
            three_nodes_create_begin(&w, n % N);
            three_nodes_wait_created(&w, n % N, SOON_MS);
            CHECK(is_visible(&w, n % N));
        }
        stall(&w, follower(&w), STALL_MS);
        three_nodes_create_begin(&w, follower(&w));
        three_nodes_run(&w, STALL_MS - 50);
        CHECK(!w.responded[follower(&w)]);
        three_nodes_wait_created(&w, follower(&w), 200);
        CHECK(is_visible(&w, follower(&w)) &&
              three_nodes_log_count(&w, follower(&w), TR_response_before_image) == 0);
        three_nodes_drop(&w);
    }
}

/* If a broker's metadata doesn't catch up with a change, the broker responds anyway after a second, and logs that once. */
TEST(visible_changes, a_stalled_broker_responds_after_a_second)
{
    struct three_nodes w;
    int f;

    three_nodes_init(&w, 5);
    f = follower(&w);
    stall(&w, f, NEVER_MS);
    for (int n = 0; n < 2; n++) {
        three_nodes_create_begin(&w, f);
        three_nodes_run(&w, 990);
        CHECK(!w.responded[f]);
        three_nodes_wait_created(&w, f, 100);
        CHECK(!is_visible(&w, f));
    }
    CHECK_EQ(three_nodes_log_count(&w, f, TR_response_before_image), 1);
    three_nodes_run(&w, NEVER_MS);
    CHECK(is_visible(&w, f));
    stall(&w, f, 0);
    three_nodes_create_begin(&w, f);
    three_nodes_wait_created(&w, f, 200);
    CHECK(is_visible(&w, f));
    three_nodes_drop(&w);
}

/* A broker returns TOPIC_ALREADY_EXISTS only once its own metadata has the topic, because the request may be a retry of the one that
 * created it. */
TEST(visible_changes, a_topic_that_exists_is_visible)
{
    const struct CreateTopicsResponse *out;
    struct three_nodes w;
    int f;

    three_nodes_init(&w, 6);
    f = follower(&w);
    stall(&w, f, STALL_MS);
    three_nodes_create_begin(&w, (f + 1) % N);
    three_nodes_wait_created(&w, (f + 1) % N, 100);
    w.topics--;
    three_nodes_create_begin(&w, f);
    CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[f], 2 * STALL_MS * NS_PER_MS));
    out = w.requests[f].out;
    CHECK_EQ(out->topics.v[0].error_code, err_wire(E_TOPIC_ALREADY_EXISTS));
    CHECK(is_visible(&w, f));
    three_nodes_drop(&w);
}

static void idle(struct msg *msg)
{
}

/* The response to CreateTopics waits until every network thread, even a busy one, has the new metadata, because any of them may serve
 * the client's next connection. */
TEST(visible_changes, a_change_is_visible_on_busy_network_threads)
{
    static const char *const sets[] = {"num.serving.threads=3"};
    struct sim_options o = sim_plain(7);
    struct node_world *w;
    const struct node *n;
    struct msg work[BUSY];

    o.cost = (struct sim_range){NS_PER_MS, NS_PER_MS};
    w = node_world_with(&o, 1, sets, 1);
    n = w->whole->node;
    for (int l = 0; l < n->n_net; l++) {
        char name[16];

        snprintf(name, sizeof(name), "t%d", l);
        node_send(w, 0, -1, WIRE_BUILD(&w->requests[0], CreateTopics, .topic = name, .timeout_ms = 1000));
        for (int i = 0; i < BUSY; i++) {
            work[i] = (struct msg){.run = idle};
            loop_post(n->net[l]->loop, &work[i], work[i].run);
        }
        (void)node_wait(w, 0, 1000);
        for (int i = 0; i < n->n_net; i++)
            CHECK(image_topic_by_name(n->net[i]->image, SLICE(name)));
        node_run(w, 1000);
    }
    node_world_drop(w);
}
