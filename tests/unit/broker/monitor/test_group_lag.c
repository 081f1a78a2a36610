/* A group's lag in partitions that other brokers lead is exact, or marked as a lower bound. */
#include "broker/monitor/lag_watch.h"
#include "proto/schema/FindCoordinator.h"
#include "tests/unit/broker/monitor/monitor_world.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include <stdio.h>
#include <stdlib.h>

/* Three nodes. Node 1 coordinates a group that has read nothing of the topic t. Node 1 leads t-0 with 5 records, and node 2 leads t-1. */
struct spread_group {
    struct three_nodes nodes;
    struct node_world http; /* has only what get() needs */
    struct uuid topic;
    char id[8];
};

static void spread_group_init(struct spread_group *s, int records_on_node_2)
{
    static const char *const more[] = {"metrics.listener=:9404", "offsets.topic.num.partitions=3",
                                       "broker.session.timeout.ms=600000", "balancer.mode=off"};
    struct three_nodes *w = &s->nodes;

    three_nodes_init_with(w, 3, more, 4);
    s->http = (struct node_world){.sim = w->sim, .client = w->client};
    s->topic = three_nodes_topic(w, 2, 1, "retention.ms", "-1");
    CHECK_EQ(three_nodes_reassign(w, 1, (struct ids){(int32_t[]){2}, 1}), 0);
    three_nodes_wait_reassigned(w, 1);
    three_nodes_run(w, 1000);
    three_nodes_produce(w, 0, s->topic, 0, 5);
    three_nodes_produce(w, 1, s->topic, 1, records_on_node_2);
    for (int i = 0;; i++) {
        struct FindCoordinatorRequest *find = wire_in(&w->requests[0], API_FindCoordinator);

        CHECK(i < 50);
        snprintf(s->id, sizeof(s->id), "g%d", i);
        find->coordinator_keys.v = &(struct slice){(uint8_t *)s->id, strlen(s->id)};
        find->coordinator_keys.n = 1;
        (void)three_nodes_request(w, 0, find);
        three_nodes_run(w, 200);

        const struct OffsetCommitResponse *out =
            three_nodes_request(w, 0,
                                WIRE_BUILD(&w->requests[0], OffsetCommit, .group = s->id, .topic = "t",
                                           .topic_id = s->topic, .partitions = 2));

        if (out->topics.v[0].partitions.v[0].error_code == 0)
            return;
    }
}

/* Returns the value of the group's series of that metric on node 1, or -1 if the series is missing. */
static int64_t scrape_group(struct spread_group *s, const char *metric)
{
    struct getter *g = get(&s->http, GET("/metrics"));
    char series[128];

    snprintf(series, sizeof(series), "\n%s{group=\"%s\",topic=\"t\"} ", metric, s->id);
    const char *found = strstr((const char *)g->got.p, series);
    const int64_t value = found ? atoll(found + strlen(series)) : -1;

    get_end(g);
    return value;
}

/* While a leader is silent, the lag is computed from its last known end offset, and the metrics and the page mark the lag as a lower bound. */
TEST(group_lag, a_silent_leader_makes_the_lag_a_lower_bound)
{
    struct spread_group s;
    char group_page[128];

    spread_group_init(&s, 7);
    CHECK_EQ(scrape_group(&s, "weir_group_lag_records"), 12);
    CHECK_EQ(scrape_group(&s, "weir_group_lag_unmeasured_partitions"), -1);
    three_nodes_produce(&s.nodes, 1, s.topic, 1, 100);
    sim_pause(s.nodes.sim, 2, true);
    three_nodes_run(&s.nodes, 1000);
    CHECK_EQ(scrape_group(&s, "weir_group_lag_records"), 12);
    CHECK_EQ(scrape_group(&s, "weir_group_lag_unmeasured_partitions"), 1);
    check_response(&s.http, GET("/status.json"), "HTTP/1.1 200 ", "\"lag\":12,\"isLowerBound\":true");
    snprintf(group_page, sizeof(group_page), GET("/status.json?group=%s"), s.id);
    check_response(&s.http, group_page, "HTTP/1.1 200 ", "\"isLowerBound\":true,\"partitionCount\"");
    sim_pause(s.nodes.sim, 2, false);
    three_nodes_run(&s.nodes, 1000);
    CHECK_EQ(scrape_group(&s, "weir_group_lag_records"), 112);
    CHECK_EQ(scrape_group(&s, "weir_group_lag_unmeasured_partitions"), -1);
    three_nodes_drop(&s.nodes);
}

/* The warning of a group that falls further behind stays while a leader is silent, and says that the lag is a lower bound. */
TEST(group_lag, a_silent_leader_ends_no_warning)
{
    struct spread_group s;

    spread_group_init(&s, 500);
    for (int i = 1; i < 40; i++)
        three_nodes_produce(&s.nodes, 1, s.topic, 1, 500);
    for (int round = 0; round <= LAG_SAMPLES; round++) {
        three_nodes_produce(&s.nodes, 1, s.topic, 1, 1);
        three_nodes_run(&s.nodes, LAG_SAMPLE_MS);
    }
    check_response(&s.http, GET("/status.json"), "HTTP/1.1 200 ", "and has 20011 records to read");
    sim_pause(s.nodes.sim, 2, true);
    three_nodes_run(&s.nodes, LAG_SAMPLE_MS);
    check_response(&s.http, GET("/status.json"), "HTTP/1.1 200 ", "and has at least 20011 records to read");
    sim_pause(s.nodes.sim, 2, false);
    three_nodes_drop(&s.nodes);
}

/* A leader is measured even if a new connection to it takes longer than GROUP_LAG_MS. Later scrapes use that connection again, and so
 * take one round trip for the end offsets and one for the ages. */
TEST(group_lag, a_distant_leader_is_measured_over_one_connection)
{
    enum { ROUND_TRIP_MS = 300 };
    const struct sim_link far = {.net = {ROUND_TRIP_MS / 2 * NS_PER_MS, ROUND_TRIP_MS / 2 * NS_PER_MS}};
    struct spread_group s;

    spread_group_init(&s, 7);
    sim_link(s.nodes.sim, 1, 2, &far);
    sim_link(s.nodes.sim, 2, 1, &far);
    sim_reset(s.nodes.sim, 1, 2);
    three_nodes_run(&s.nodes, 1000);
    CHECK_EQ(scrape_group(&s, "weir_group_lag_unmeasured_partitions"), -1);
    CHECK_EQ(scrape_group(&s, "weir_group_lag_records"), 12);
    three_nodes_run(&s.nodes, 1000);

    const int64_t began = sim_now(s.nodes.sim);

    CHECK_EQ(scrape_group(&s, "weir_group_lag_records"), 12);
    CHECK(sim_now(s.nodes.sim) - began < 3 * ROUND_TRIP_MS * NS_PER_MS);
    three_nodes_drop(&s.nodes);
}
