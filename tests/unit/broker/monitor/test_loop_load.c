/* A broker says when a serving loop is nearly out of processor time. */
#include "cluster/findings.h"
#include "proto/schema/NodeStatus.h"
#include "tests/sim/bottlenecks.h"
#include "tests/unit/broker/monitor/monitor_world.h"

static bool reports_overload(struct node_world *w)
{
    struct NodeStatusRequest *in = node_in(w, 0, API_NodeStatus);

    in->brief = true;
    const struct NodeStatusResponse *out = node_request(w, 0, -1, in);
    return out->limits_reached & LIMIT_SERVING_LOOP;
}

static struct node_world *world_new(void)
{
    static const char *const sets[] = {"metrics.listener=:9404", "num.serving.threads=1"};
    struct node_world *w = node_world_new(1, 1, sets, 2);

    sim_processor(w->sim, 1, 1);
    CHECK(!reports_overload(w));
    return w;
}

/* Keeps the serving loop busy for that part of each tenth of a second. */
static void work(struct node_world *w, int seconds, int percent)
{
    for (int i = 0; i < 10 * seconds; i++) {
        sim_processor_add_work(w->sim, 1, percent * NS_PER_MS);
        node_run(w, 100);
    }
}

/* A loop that is 85 % busy shows in the status and on the page, until some minutes after the load has gone. */
TEST(loop_load, a_lasting_overload_is_reported_while_it_is_recent)
{
    struct node_world *w = world_new();

    work(w, 125, 85);
    CHECK(reports_overload(w));
    check_response(w, GET("/status.json"), "HTTP/1.1 200 ", "raise num.serving.threads");
    node_run(w, (LIMITS_RECENT_MINUTES + 1) * 60000);
    CHECK(!reports_overload(w));
    node_world_drop(w);
}

/* Neither a loop that is half busy nor a burst of 15 s is reported. */
TEST(loop_load, a_moderate_load_and_a_burst_are_not_reported)
{
    struct node_world *w = world_new();

    work(w, 70, 50);
    work(w, 15, 90);
    work(w, 60, 50);
    CHECK(!reports_overload(w));
    node_world_drop(w);
}
