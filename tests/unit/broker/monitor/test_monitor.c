/* The HTTP server for metrics, health checks and the status page, in a complete node. It responds correctly and never blocks the node. */
#include "broker/monitor/collect.h"
#include "broker/monitor/exposition.h"
#include "broker/monitor/group_details.h"
#include "broker/monitor/lag_watch.h"
#include "broker/monitor/port.h"
#include "broker/monitor/status.h"
#include "broker/monitor/system.h"
#include "broker/node/health_problem.h"
#include "cluster/diagnosis.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/NodeStatus.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/ShareFetch.h"
#include "tests/unit/broker/monitor/monitor_world.h"
#include "tests/unit/broker/services/share/share_world.h"
#include "tests/unit/config/settings_world.h"
#include <stdio.h>
#include <stdlib.h>

static const char *const sets[] = {"metrics.listener=:9404", "metrics.partitions=true",
                                   "num.serving.threads=2"};

/* The records of a producer are counted by topic, by partition and by API, and every metric without labels exists. */
TEST(monitor, metrics_count_what_clients_did)
{
    struct node_world *w = node_world_new(1, 1, sets, 3);
    struct getter *g;
    const char *text;

    CHECK_EQ(node_topic(w, "a", 2, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "a", 1, &(struct node_batch){.producer_id = -1, .n = 7})->error_code, 0);
    g = get(w, GET("/metrics"));
    text = (const char *)g->got.p;
    CHECK(strstr(text, "\nweir_topic_received_records_total{topic=\"a\"} 7\n"));
    CHECK(strstr(text, "\nweir_partition_end_offset{topic=\"a\",partition=\"1\"} 7\n"));
    CHECK(strstr(text, "\nweir_partition_end_offset{topic=\"a\",partition=\"0\"} 0\n"));
    CHECK(strstr(text, "\nweir_requests_total{api=\"Produce\"} 1\n"));
    CHECK(strstr(text, "\nweir_request_duration_seconds_bucket{api=\"Produce\",le=\"+Inf\"} 1\n"));
    CHECK(strstr(text, "\nweir_partitions_led 2\n"));
    CHECK(strstr(text, "\nweir_controller_active 1\n"));
    CHECK(!strstr(text, "\nkafka_"));
#define NODE        1
#define BUILD       0
#define CLUSTER     0
#define FINDING     0
#define DECISION    0
#define GIVEN_UP    0
#define API         0
#define PHASE       0
#define LISTENER    0
#define ZONE        0
#define ERROR       0
#define LOOP        0
#define DIR         0
#define EVENT       0
#define STATE       0
#define VOTER       0
#define BUCKET      0
#define FOLLOWER    0
#define LEADER      0
#define LOST        0
#define FLOOD       0
#define TOPIC       0
#define GROUP       0
#define ACTIVITY    0
#define SHARE_GROUP 0
#define BALANCER    0
#define DELIVERY    0
#define PARTITION   0
#define REQUEST     0
#define VERSION     0
#define QUANTILE    0
#define PURGATORY   0
#define FETCHER     0
#define PROCESSOR   0
#define RAFT_STATE  0
#define METRIC(name, type, scope, ...)                                                                       \
    if (scope && !strstr(#name, "kafka_") && !strstr(text, "\n" #name " ") &&                                \
        !strstr(text, "\n" #name "_count "))                                                                 \
        test_fail(__FILE__, __LINE__, "%s is missing", #name);
#include "broker/monitor/metrics.def"
#undef METRIC
    get_end(g);
    node_world_drop(w);
}

/* The metrics and the page's data name the records that no replica has. Their rows are limited, but all partitions are counted. */
TEST(monitor, names_lost_records)
{
    enum { PARTITIONS = LOST_RANGES_MAX + 2 };
    struct node_world *w = node_world_new(1, 1, sets, 3);
    struct getter *g;
    char path[64];
    int rows = 0;

    CHECK_EQ(node_topic(w, "a", PARTITIONS, NULL, 0), 0);
    for (int i = 0; i < PARTITIONS; i++)
        CHECK_EQ(node_produce(w, "a", i, &(struct node_batch){.producer_id = -1, .n = 7})->error_code, 0);
    node_world_stop(w);
    for (int i = 0; i < PARTITIONS; i++) {
        snprintf(path, sizeof(path), "/data/0/a-%d/%020d.log", i, 0);
        CHECK_OK(sim_file_put(w->sim, 1, path, "", 0));
    }
    node_world_start(w);
    CHECK_EQ(node_offset(w, "a", 3, -1), 7);
    check_response(w, GET("/metrics"), "HTTP/1.1 200 ",
                   "\nweir_lost_offsets{topic=\"a\",partition=\"3\",offsets=\"0-6\"} 7\n");
    check_response(w, GET("/status.json"), "HTTP/1.1 200 ",
                   "`weir scrub --topic a --partition 3 --skip 0-6 --bootstrap-server ");
    for (int i = 0; i < PARTITIONS; i++)
        CHECK_EQ(node_offset(w, "a", i, -1), 7);
    node_run(w, 1000);
    g = get(w, GET("/metrics"));
    for (const char *at = (const char *)g->got.p; (at = strstr(at, "\nweir_lost_offsets{")); at++)
        rows++;
    CHECK_EQ(rows, LOST_RANGES_MAX);
    CHECK(strstr((const char *)g->got.p, "\nweir_partitions_with_lost_records 22\n"));
    CHECK(strstr((const char *)g->got.p, "\nweir_damage_found_total 22\n"));
    get_end(g);
    node_world_drop(w);
}

/* The metrics show a full directory, until it has room again. */
TEST(monitor, shows_a_full_directory)
{
    struct node_world *w = node_world_new(1, 1, sets, 3);

    CHECK_EQ(node_topic(w, "a", 1, NULL, 0), 0);
    sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1) + (1 << 20));
    CHECK(node_produce(w, "a", 0, &(struct node_batch){.producer_id = -1, .n = 1})->error_code != 0);
    check_response(w, GET("/metrics"), "HTTP/1.1 200 ", "\nweir_log_dir_full{dir=\"/data/0\"} 1\n");
    sim_disk_limit(w->sim, 1, -1);
    node_run(w, 2 * PROBLEM_HOLD_FIRST_MS);
    check_response(w, GET("/metrics"), "HTTP/1.1 200 ", "\nweir_log_dir_full{dir=\"/data/0\"} 0\n");
    node_world_drop(w);
}

/* The metrics name a topic that fills a disk, and its user, long before the topic is refused. */
TEST(monitor, names_a_topic_that_fills_a_disk)
{
    const struct node_batch batch = {.producer_id = -1, .n = 1, .fill = 100000};
    struct node_world *w = node_world_new(1, 1, sets, 3);

    sim_disk_share(w->sim, 1, 40 << 20, 30 << 20);
    CHECK_EQ(node_topic(w, "a", 1, NULL, 0), 0);
    for (int i = 0; i < 30; i++)
        CHECK_EQ(node_produce(w, "a", 0, &batch)->error_code, 0);
    node_run(w, 3000);
    check_response(w, GET("/metrics"), "HTTP/1.1 200 ",
                   "\nweir_flood_time_left_seconds{dir=\"/data/0\",topic=\"a\",user=\"ANONYMOUS\"} ");
    while (node_produce(w, "a", 0, &batch)->error_code == 0)
        ;
    node_run(w, 3000);
    check_response(w, GET("/metrics"), "HTTP/1.1 200 ",
                   "\nweir_flood_refused{dir=\"/data/0\",topic=\"a\",user=\"ANONYMOUS\"} 1\n");
    node_world_drop(w);
}

/* The status shows a broker that has stopped cleanly as down, and no longer as shutting down. */
TEST(monitor, a_stopped_broker_is_not_leaving)
{
    struct node_world *w = node_world_new(1, 1, sets, 3);
    struct weir_node *other = node_add_broker(w);

    CHECK_EQ(node_topic(w, "a", 2, NULL, 0), 0);
    weir_node_stop(other);
    CHECK(sim_run(w->sim, weir_node_over, other, WAIT_MS * NS_PER_MS));
    node_run(w, 100);
    CHECK(image_broker(w->whole->node->net[0]->image, 2)->reg.in_controlled_shutdown);
    check_response(w, GET("/status.json"), "HTTP/1.1 200 ", "\"down\":true,\"leaving\":false");
    weir_node_drop(other);
    node_world_drop(w);
}

#define GET_AS(path, host, more)                                                                             \
    "GET " path " HTTP/1.1\r\nConnection: close\r\n" more "hOST: " host "\r\n\r\n"

/* To prevent DNS rebinding, the HTTP status port refuses a browser's request with an unknown Host header. Prometheus and health checks may
 * use any host name. */
TEST(monitor, refuses_browser_requests_with_a_foreign_host_header)
{
    struct node_world *w = node_world_new(2, 1, sets, 3);

    check_response(w, GET_AS("/status.json", "evil.example:9404", ""), "HTTP/1.1 403 ", "host name");
    check_response(w, GET_AS("/status.json", "localhost.evil.example", ""), "HTTP/1.1 403 ", "");
    check_response(w, GET_AS("/metrics", "evil.example", "User-Agent: Mozilla/5.0\r\n"), "HTTP/1.1 403 ", "");
    check_response(w, GET_AS("/metrics", "evil.example", "User-Agent: Prometheus\r\nAccept-Language:\r\n"),
                   "HTTP/1.1 403 ", "");
    check_response(w, GET_AS("/metrics", "any.example", "User-Agent: Prometheus/3.0\r\n"), "HTTP/1.1 200 ",
                   "weir_");
    check_response(w, GET_AS("/health/ready", "any.example", "User-Agent: Mozilla/5.0\r\n"), "HTTP/1.1 200 ",
                   "");
    check_response(w, GET_AS("/status.json", "[::1]:9404", "User-Agent: Mozilla/5.0\r\n"), "HTTP/1.1 200 ",
                   "");
    check_response(w, GET_AS("/", "192.0.2.1:9404", "User-Agent: Mozilla/5.0\r\n"), "HTTP/1.1 200 ", "");
    node_world_drop(w);
}

/* The HTTP paths /health/live and /health/ready respond with a status and a reason. An unknown path, a POST and a malformed request get an
 * HTTP error. */
TEST(monitor, serves_health_checks_and_rejects_bad_requests)
{
    static char too_long[PORT_HEAD_MAX + 100];
    struct node_world *w = node_world_new(2, 1, sets, 3);

    check_response(w, GET("/health/live"), "HTTP/1.1 200 ", "works");
    check_response(w, GET("/health/ready?x=1"), "HTTP/1.1 200 ", "ready");
    check_response(w, GET("/none"), "HTTP/1.1 404 ", "/metrics");
    check_response(w, "POST / HTTP/1.1\r\n\r\n", "HTTP/1.1 405 ", "Allow: GET");
    check_response(w, "\r\n\r\n", "HTTP/1.1 400 ", "");
    memset(too_long, 'x', sizeof(too_long) - 1);
    check_response(w, too_long, "", "");
    node_world_drop(w);
}

/* The HTTP status port closes a connection that sends nothing, after HTTP_REQUEST_MS or as soon as PORT_CONNS_MAX newer connections
 * exist. */
TEST(monitor, closes_silent_and_surplus_connections)
{
    struct node_world *w = node_world_new(3, 1, sets, 3);
    struct getter *v[PORT_CONNS_MAX + 1];

    for (int i = 0; i <= PORT_CONNS_MAX; i++) {
        v[i] = get_begin(w, "");
        node_run(w, 10);
    }
    node_run(w, 100);
    for (int i = 0; i <= PORT_CONNS_MAX; i++)
        CHECK_EQ(v[i]->closed, i == 0);
    check_response(w, "GET /health/live HTTP/1.1\r\n\r\n", "HTTP/1.1 200 ", "Connection: close");
    node_run(w, HTTP_REQUEST_MS);
    for (int i = 0; i <= PORT_CONNS_MAX; i++) {
        CHECK(v[i]->closed);
        get_end(v[i]);
    }
    node_world_drop(w);
}

/* Clients that request a long page and don't read it can't block a health check. */
TEST(monitor, closes_a_slow_reader_for_a_new_connection)
{
    struct node_world *w = node_world_new(3, 1, sets, 3);
    struct getter *v[PORT_CONNS_MAX];
    char topic[250] = {0};

    CHECK_EQ(node_topic(w, memset(topic, 't', 240), 1000, NULL, 0), 0);
    for (int i = 0; i < PORT_CONNS_MAX; i++) {
        v[i] = get_begin(w, GET("/metrics"));
        v[i]->reads_nothing = true;
        node_run(w, 20);
    }
    node_run(w, 1000);
    check_response(w, GET("/health/live"), "HTTP/1.1 200 ", "");
    node_world_drop(w);
    for (int i = 0; i < PORT_CONNS_MAX; i++)
        free(v[i]);
}

/* Requests that wait for metrics to be collected can't take all connections and block a health check. */
TEST(monitor, keeps_connections_for_health_checks)
{
    struct node_world *w = node_world_new(3, 1, sets, 3);
    struct getter *v[PORT_CONNS_MAX];

    sim_disk_stall(w->sim, 1, sim_now(w->sim) + (int64_t)COLLECT_MS * NS_PER_MS);
    for (int i = 0; i < PORT_CONNS_MAX; i++)
        v[i] = get_begin(w, i % 2 ? GET("/metrics") : GET("/status.json"));
    node_run(w, 100);
    check_response(w, GET("/health/live"), "HTTP/1.1 200 ", "");
    for (int i = 0; i < PORT_CONNS_MAX; i++) {
        (void)get_wait(v[i], WAIT_MS);
        get_end(v[i]);
    }
    node_world_drop(w);
}

/* A flood of wrong passwords blocks neither a health check nor the node's stop. */
TEST(monitor, wrong_logins_leave_room_for_health_checks)
{
    static const char *const login[] = {"metrics.listener=:9404", "metrics.security.protocol=SASL_PLAINTEXT",
                                        "sasl.enabled.mechanisms=SCRAM-SHA-256",
                                        "connection.failed.authentication.delay.ms=1000"};
    struct node_world *w = node_world_new(3, 1, login, 4);
    struct getter *v[PORT_CONNS_MAX];

    for (int i = 0; i < PORT_CONNS_MAX; i++)
        v[i] = get_begin(w, GET_AS("/metrics", "localhost", "Authorization: Basic YTpi\r\n"));
    node_run(w, 100);
    check_response(w, GET("/health/live"), "HTTP/1.1 200 ", "");
    CHECK_EQ(v[0]->got.len, 0);
    node_world_drop(w);
    for (int i = 0; i < PORT_CONNS_MAX; i++)
        free(v[i]);
}

/* A flood of wrong passwords doesn't keep Prometheus out, even if both have the same address. */
TEST(monitor, wrong_logins_leave_room_for_another_user)
{
    static const char *const login[] = {
        "metrics.listener=:9404", "metrics.security.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
        "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_p=\"q\";",
        "connection.failed.authentication.delay.ms=5000"};
    struct node_world *w = node_world_new(3, 1, login, 5);
    struct getter *v[PORT_CONNS_MAX];

    for (int i = 0; i < PORT_CONNS_MAX; i++)
        v[i] = get_begin(w, GET_AS("/metrics", "localhost", "Authorization: Basic YTpi\r\n"));
    node_run(w, 100);
    check_response(w, GET_AS("/metrics", "localhost", "Authorization: Basic cDpx\r\n"), "HTTP/1.1 200 ",
                   "weir_");
    for (int i = 0; i < PORT_CONNS_MAX; i++)
        CHECK(!memmem(v[i]->got.p ?: (void *)"", v[i]->got.len, " 401 ", 5)); /* the flood still waits */
    node_world_drop(w);
    for (int i = 0; i < PORT_CONNS_MAX; i++)
        free(v[i]);
}

/* Commits the offset for n partitions, and waits for the coordinator if necessary. */
static void commit(struct node_world *w, const char *group, const char *topic, int first, int n,
                   int64_t offset, struct slice metadata)
{
    struct FindCoordinatorRequest *find = node_in(w, 0, API_FindCoordinator);

    find->key = SLICE(group);
    (void)node_request(w, 0, 3, find);
    for (int tries = 0;; tries++) {
        const void *in =
            WIRE_BUILD(&w->requests[0], OffsetCommit, .group = group, .topic = topic, .partition = first,
                       .partitions = n, .offset = offset, .metadata = metadata);
        const struct OffsetCommitResponse *out = node_request(w, 0, 8, in);

        if (out->topics.v[0].partitions.v[0].error_code == 0)
            return;
        CHECK(tries < 50);
        node_run(w, 100);
    }
}

/* The metrics show the lag of all groups, even if one group's offsets are too large for any response. */
TEST(monitor, a_large_group_hides_no_lag)
{
    enum { PARTITIONS = 1100, AT_ONCE = 50 };
    static const char *const small[] = {"metrics.listener=:9404", "queued.max.request.bytes=9000000",
                                        "socket.request.max.bytes=1000000", "offsets.topic.num.partitions=2",
                                        "offsets.topic.replication.factor=1"};
    static const char metadata[4000];
    const struct node_batch seven = {.producer_id = -1, .n = 7};
    struct node_world *w = node_world_new(6, 1, small, 5);
    struct getter *g;

    CHECK_EQ(node_topic(w, "a", PARTITIONS, NULL, 0), 0);
    CHECK_EQ(node_topic(w, "b", 1, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "a", 0, &seven)->error_code, 0);
    CHECK_EQ(node_produce(w, "a", PARTITIONS - 1, &seven)->error_code, 0);
    for (int i = 0; i < PARTITIONS; i += AT_ONCE)
        commit(w, "large", "a", i, AT_ONCE, 2, slice_of(metadata, sizeof(metadata)));
    commit(w, "small", "a", 0, 1, 2, SLICE(""));
    commit(w, "small", "b", 0, 1, 2, SLICE(""));
    g = get(w, GET("/metrics"));
    CHECK(strstr((const char *)g->got.p, "\nweir_group_lag_records{group=\"small\",topic=\"a\"} 5\n"));
    CHECK(strstr((const char *)g->got.p, "\nweir_group_lag_records{group=\"small\",topic=\"b\"} 0\n"));
    CHECK(strstr((const char *)g->got.p, "\nweir_group_lag_records{group=\"large\",topic=\"a\"} 10\n"));
    get_end(g);
    node_world_drop(w);
}

static const char *const with_groups[] = {"metrics.listener=:9404", "offsets.topic.num.partitions=2",
                                          "offsets.topic.replication.factor=1"};

/* `weir status` and the page warn of a group that is stuck or too slow. They don't warn of one that catches up, nor of one whose lag
 * grows only because the topic's traffic does. */
TEST(monitor, warns_of_groups_that_fall_further_behind)
{
    struct node_world *w = node_world_new(7, 1, with_groups, 3);
    int64_t end = 0;

    CHECK_EQ(node_topic(w, "a", 1, NULL, 0), 0);
    for (int round = 0; round <= LAG_SAMPLES; round++) {
        const struct node_batch batch = {.producer_id = -1, .n = round ? 10000 + round : 30000};

        commit(w, "healthy", "a", 0, 1, end, SLICE(""));
        CHECK_EQ(node_produce(w, "a", 0, &batch)->error_code, 0);
        end += batch.n;
        commit(w, "stuck", "a", 0, 1, 0, SLICE(""));
        commit(w, "slow", "a", 0, 1, round * 2000, SLICE(""));
        commit(w, "catches-up", "a", 0, 1, round * 11000, SLICE(""));
        node_run(w, LAG_SAMPLE_MS);
    }
    struct NodeStatusRequest *in = node_in(w, 0, API_NodeStatus);
    in->brief = true;
    const struct NodeStatusResponse *out = node_request(w, 0, -1, in);
    CHECK_EQ(out->lagging_groups.n, 2);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(out->lagging_groups.v[i].lag,
                 slice_eq(out->lagging_groups.v[i].group, SLICE("stuck")) ? end : end - LAG_SAMPLES * 2000);
    check_response(w, GET("/status.json"), "HTTP/1.1 200 ", "fall further behind");
    node_world_drop(w);
}

static int count_in_response(struct node_world *w, const char *request, const char *part)
{
    struct getter *g = get(w, request);
    int n = 0;

    for (const char *at = (const char *)g->got.p; (at = strstr(at, part)); at++)
        n++;
    get_end(g);
    return n;
}

/* A topic's page has its settings, its groups, and its partitions with their ISR and offsets, a limited number at a time. */
TEST(monitor, a_topic_has_a_page)
{
    struct node_world *w = node_world_new(8, 1, with_groups, 3);

    CHECK_EQ(node_topic(w, "a", 250, &(struct node_setting){"retention.ms", "7777777"}, 1), 0);
    CHECK_EQ(node_produce(w, "a", 249, &(struct node_batch){.producer_id = -1, .n = 7})->error_code, 0);
    commit(w, "g", "a", 249, 1, 2, SLICE(""));
    check_response(w, GET("/status.json?topic=a"), "HTTP/1.1 200 ",
                   "{\"name\":\"retention.ms\",\"value\":\"7777777\",\"own\":true}");
    check_response(w, GET("/status.json?topic=a"), "HTTP/1.1 200 ",
                   "{\"name\":\"g\",\"state\":\"Empty\",\"lag\":5,\"isLowerBound\":false}");
    check_response(w, GET("/status.json?from=200&topic=a"), "HTTP/1.1 200 ",
                   "{\"partition\":249,\"start\":0,\"end\":7,");
    CHECK_EQ(count_in_response(w, GET("/status.json?topic=a&from=-1"), "\"isr\":[1]"), STATUS_PARTITIONS_MAX);
    CHECK_EQ(count_in_response(w, GET("/status.json?topic=a&from=200"), "\"isr\":[1]"), 50);
    CHECK_EQ(count_in_response(w, GET("/status.json?topic=a&from=2147483647"), "\"isr\""), 0);
    CHECK_EQ(count_in_response(w, GET("/status.json?topic=%00%&&=&group"), "\"settings\""), 0);
    node_world_drop(w);
}

/* A group's page is found by any name. It has a limited number of partitions, those with the most lag first. */
TEST(monitor, a_group_has_a_page)
{
#define PAGE GET("/status.json?group=%3Cb%3e+%26%22%0A")
    struct node_world *w = node_world_new(9, 1, with_groups, 3);

    CHECK_EQ(node_topic(w, "a", 250, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "a", 249, &(struct node_batch){.producer_id = -1, .n = 7})->error_code, 0);
    commit(w, "<b> &\"\n", "a", 0, 250, 2, SLICE(""));
    commit(w, "other", "a", 249, 1, 1, SLICE(""));
    check_response(w, PAGE, "HTTP/1.1 200 ",
                   "\"lag\":5,\"isLowerBound\":false,\"partitionCount\":250,\"partitions\":[{\"topic\":\"a\","
                   "\"partition\":249,"
                   "\"committed\":2,\"end\":7,");
    CHECK_EQ(count_in_response(w, PAGE, "\"committed\""), GROUP_PARTITIONS_SHOWN);
    check_response(w, GET("/status.json?group=none"), "HTTP/1.1 200 ", "there is no such group");
    node_world_drop(w);
#undef PAGE
}

/* A group's page shows each member with the lag of its partitions, and only the beginning of a long name. */
TEST(monitor, a_groups_page_has_its_members)
{
    struct node_world *w = node_world_new(10, 1, with_groups, 3);
    struct slice topic = SLICE("a");
    char instance[4 * STATUS_TEXT_MAX] = {0};

    CHECK_EQ(node_topic(w, "a", 2, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "a", 1, &(struct node_batch){.producer_id = -1, .n = 7})->error_code, 0);
    commit(w, "g", "a", 0, 2, 2, SLICE(""));
    struct ConsumerGroupHeartbeatRequest *in = node_in(w, 0, API_ConsumerGroupHeartbeat);
    in->group_id = SLICE("g");
    in->member_id = SLICE("m");
    in->instance_id = SLICE(memset(instance, 'i', sizeof(instance) - 1));
    in->rebalance_timeout_ms = 10000;
    in->subscribed_topic_names.v = &topic;
    in->subscribed_topic_names.n = 1;
    in->topic_partitions.n = 0;
    CHECK_EQ(((struct ConsumerGroupHeartbeatResponse *)node_request(w, 0, -1, in))->error_code, 0);
    check_response(w, GET("/status.json?group=g"), "HTTP/1.1 200 ", "\"partitions\":2,\"lag\":5}");
    check_response(w, GET("/status.json?group=g"), "HTTP/1.1 200 ", "\"end\":7,\"lag\":5,\"member\":\"m\"");
    instance[STATUS_TEXT_MAX + 1] = 0;
    CHECK_EQ(count_in_response(w, GET("/status.json?group=g"), instance), 0);
    node_world_drop(w);
}

struct holder {
    struct msg msg;
    struct io *io;
};

/* Keeps its loop waiting while the disk is stalled. */
static void hold_loop(struct msg *msg)
{
    int64_t bytes_free, bytes;

    (void)path_space(container_of(msg, struct holder, msg)->io, "/", &bytes_free, &bytes);
}

/* If one of the broker's threads hangs, /metrics is served without that thread's values and reports it as late. It does no harm if the
 * thread delivers them afterwards. */
TEST(monitor, does_not_wait_for_a_thread_that_hangs)
{
    struct node_world *w = node_world_new(4, 1, sets, 3);
    struct holder holder = {.io = w->whole->io};
    struct getter *g, *live;
    const char *text;

    sim_disk_stall(w->sim, 1, sim_now(w->sim) + (int64_t)(COLLECT_MS + 2000) * NS_PER_MS);
    loop_post(w->whole->node->serving->v[0]->loop, &holder.msg, hold_loop);
    g = get_begin(w, GET("/metrics"));
    live = get_begin(w, GET("/health/live"));
    text = get_wait(g, COLLECT_MS + 500);
    CHECK(strstr(text, "\nweir_loop_late{loop=\"serving-0\"} 1\n"));
    CHECK(strstr(text, "\nweir_loop_late{loop=\"net-acceptor\"} 0\n"));
    CHECK(strstr(get_wait(live, 1), "HTTP/1.1 200 ")); /* a restart wouldn't help against a slow disk */
    node_run(w, 3000);
    get_end(g);
    g = get(w, GET("/metrics"));
    CHECK(strstr((const char *)g->got.p, "\nweir_loop_late{loop=\"serving-0\"} 0\n"));
    get_end(g);
    get_end(live);
    node_world_drop(w);
}

/* Requests for a group's page don't pile up behind a thread that hangs. */
TEST(monitor, limits_the_reads_of_groups)
{
    struct node_world *w = node_world_new(11, 1, with_groups, 3);
    struct holder holder = {.io = w->whole->io};
    struct getter *g[GROUP_READS_MAX + 1];

    CHECK_EQ(node_topic(w, "a", 1, NULL, 0), 0);
    commit(w, "g", "a", 0, 1, 0, SLICE(""));
    sim_disk_stall(w->sim, 1, sim_now(w->sim) + (int64_t)(COLLECT_MS + 1000) * NS_PER_MS);
    loop_post(w->whole->node->serving->v[0]->loop, &holder.msg, hold_loop);
    for (int i = 0; i <= GROUP_READS_MAX; i++) {
        g[i] = get_begin(w, GET("/status.json?group=g"));
        node_run(w, 20);
    }
    CHECK(strstr(get_wait(g[GROUP_READS_MAX], COLLECT_MS + 500), "still busy"));
    node_run(w, 3000);
    for (int i = 0; i <= GROUP_READS_MAX; i++)
        get_end(g[i]);
    check_response(w, GET("/status.json?group=g"), "HTTP/1.1 200 ", "\"partitionCount\":1");
    node_world_drop(w);
}

/* A directory that hangs delays one scrape by SYSTEM_WAIT_MS, and later ones not at all. The pool is reported as late meanwhile. */
TEST(monitor, does_not_wait_for_a_directory_that_hangs)
{
    struct node_world *w = node_world_new(4, 1, sets, 3);
    struct getter *g;

    /* Nothing but the monitor uses this directory. */
    sim_disk_slow(w->sim, 1, "/proc", SIM_FOREVER, sim_now(w->sim) + (COLLECT_MS + 2000) * NS_PER_MS);
    g = get_begin(w, GET("/metrics"));
    (void)get_wait(g, SYSTEM_WAIT_MS + 100);
    get_end(g);
    node_run(w, COLLECT_MS);
    g = get_begin(w, GET("/metrics"));
    CHECK(strstr(get_wait(g, 100), "\nweir_loop_late{loop=\"pool\"} 1\n"));
    get_end(g);
    node_run(w, 3000);
    g = get(w, GET("/metrics"));
    CHECK(strstr((const char *)g->got.p, "\nweir_loop_late{loop=\"pool\"} 0\n"));
    get_end(g);
    node_world_drop(w);
}

/* A node can shut down during a metrics request, even if a slow disk delays the collection. */
TEST(monitor, stops_during_a_request)
{
    for (int ms = 0; ms < 2; ms++) {
        struct node_world *w = node_world_new(5, 1, sets, 3);
        struct getter *g = get_begin(w, GET("/metrics"));

        sim_disk_stall(w->sim, 1, sim_now(w->sim) + (int64_t)ms * 100 * NS_PER_MS);
        node_run(w, ms * 10);
        node_world_drop(w);
        g->got.p = NULL; /* it was freed with the heap of the world */
        free(g);
    }
}

/* The read counters of deleted topics are freed, even if the metrics are never scraped. */
TEST(monitor, forgets_deleted_topics)
{
    struct heap *heap = heap_new(true);
    struct meta_record kept = {.type = RECORD_TOPIC, .topic = {.name = SLICE("kept"), .topic_id = {{255}}}};
    struct uuid id = kept.topic.topic_id;
    struct net_counts counts;
    struct free_list free_list;
    struct image *image;

    free_list_init(&free_list, heap);
    image = image_new(&free_list);
    image_replay(image, &free_list, &kept);
    net_counts_init(&counts, heap, 1);
    for (int i = 0; i < 200; i++) {
        net_counts_add_to_topic(&counts, image, &id, &(struct topic_counts){.read_bytes = 10});
        id = (struct uuid){{(uint8_t)i, 1}};
    }
    CHECK(counts.topics.count < 5);
    CHECK(map_get(&counts.topics, slice_of(&kept.topic.topic_id, sizeof(kept.topic.topic_id))) != NULL);
    net_counts_drop(&counts);
    heap_drop(heap);
}

/* Labels are escaped, so that the name of a topic or group can't add lines to the metrics. */
TEST(monitor, escapes_labels)
{
    struct topic_numbers t = {.name = SLICE("a\"b\\c\nd"), .led = 3};
    struct numbers n = {.topics = &t, .n_topics = 1, .quorum.leader = -1};
    struct exposition e = exposition_begin(&n, false);
    struct heap *heap = heap_new(true);
    struct bytes text;

    bytes_init(&text, heap);
    while (exposition_write_next(&e, &text, 100))
        ;
    bytes_add(&text, "", 1);
    CHECK(strstr((const char *)text.p, "\nweir_topic_partitions_led{topic=\"a\\\"b\\\\c\\nd\"} 3\n"));
    heap_drop(heap);
}

/* ---- where time goes ---- */

static double read_metric(struct node_world *w, const char *series)
{
    char line[160];
    const int len = snprintf(line, sizeof(line), "\n%s ", series);
    struct getter *g;
    const char *at;
    double value;

    node_run(w, 300); /* for a new collection */
    g = get(w, GET("/metrics"));
    at = strstr((const char *)g->got.p, line);
    if (!at)
        test_fail(__FILE__, __LINE__, "%s is missing", series);
    value = strtod(at + len, NULL);
    get_end(g);
    return value;
}

#define TIME_OF(api, phase) "weir_request_phase_seconds_total{api=\"" api "\",phase=\"" phase "\"}"

/* A stall of the disk shows in the time of its syncs. It is local time for a durable Produce, whichever loop owns the partition. */
TEST(monitor, a_slow_sync_is_local_time)
{
    struct node_world *w = node_world_new(1, 1, sets, 3);
    const struct node_batch batch = {.producer_id = -1, .n = 1};

    CHECK_EQ(node_topic(w, "a", 2, &(struct node_setting){"flush.messages", "1"}, 1), 0);
    for (int i = 0; i < 2; i++) {
        CHECK_EQ(node_produce(w, "a", i, &batch)->error_code, 0);
        sim_disk_slow(w->sim, 1, "/data", SIM_FOREVER, sim_now(w->sim) + 1100 * NS_PER_MS);
        CHECK_EQ(node_produce(w, "a", i, &batch)->error_code, 0);
    }
    CHECK_EQ((int)read_metric(w, TIME_OF("Produce", "local")), 2);
    CHECK_EQ((int)read_metric(w, "weir_request_duration_seconds_sum{api=\"Produce\"}"), 2);
    CHECK_EQ((int)read_metric(w, "weir_log_flush_duration_seconds_sum{dir=\"/data/0\"}"), 2);
    CHECK_EQ((int)read_metric(w, "weir_log_flush_duration_seconds_count{dir=\"/data/0\"}"), 4);
    CHECK_EQ((int)read_metric(w, "weir_metadata_sync_duration_seconds_sum"), 0);
    sim_disk_slow(w->sim, 1, "/data", SIM_FOREVER, sim_now(w->sim) + 1100 * NS_PER_MS);
    CHECK_EQ(node_topic(w, "b", 1, NULL, 0), 0);
    CHECK_EQ((int)read_metric(w, "weir_metadata_sync_duration_seconds_sum"), 1);
    CHECK_EQ((int)read_metric(w, TIME_OF("CreateTopics", "remote")), 1);
    node_world_drop(w);
}

/* The time that a ShareFetch waits for records counts as the phase `idle`, also if its partitions are on several loops. */
TEST(monitor, a_share_fetch_that_waits_is_idle)
{
    struct share_world w = share_world_new(3, sets[0], 0);
    struct ShareFetchRequest *in = share_fetch_in(&w, 1);

    in->max_wait_ms = 2500;
    (void)node_request(w.node, 1, -1, in);
    CHECK_EQ((int)read_metric(w.node, TIME_OF("ShareFetch", "idle")), 2);
    CHECK_EQ((int)read_metric(w.node, "weir_request_duration_seconds_sum{api=\"ShareFetch\"}"), 2);
    node_world_drop(w.node);
}

/* A JoinGroup is idle while its group waits for further members. */
TEST(monitor, a_join_that_waits_is_idle)
{
    const char *const delayed[] = {sets[0], sets[2], "group.initial.rebalance.delay.ms=2500"};
    struct node_world *w = node_world_new(1, 1, delayed, 3);
    struct JoinGroupRequest_JoinGroupRequestProtocol protocol = {.name = SLICE("p"), .metadata = SLICE("")};
    struct JoinGroupRequest *in = node_in(w, 1, API_JoinGroup);

    CHECK_EQ(node_topic(w, "__consumer_offsets", 1, NULL, 0), 0);
    node_run(w, 1000);
    in->group_id = in->protocol_type = SLICE("g");
    in->session_timeout_ms = in->rebalance_timeout_ms = 10000;
    in->protocols.v = &protocol;
    in->protocols.n = 1;
    CHECK_EQ(((struct JoinGroupResponse *)node_request(w, 1, 3, in))->error_code, 0);
    CHECK_EQ((int)read_metric(w, TIME_OF("JoinGroup", "idle")), 2);
    CHECK_EQ((int)read_metric(w, "weir_request_duration_seconds_sum{api=\"JoinGroup\"}"), 2);
    node_world_drop(w);
}

/* The backlog of compaction has the bytes that are due and their delay, until the cleaner has done its work. */
TEST(monitor, shows_the_backlog_of_compaction)
{
    const char *const slow[] = {sets[0], "log.cleaner.backoff.ms=60000"};
    const struct node_setting compacted[] = {{"cleanup.policy", "compact"}, {"segment.bytes", "1048576"}};
    const struct node_batch batch = {.producer_id = -1, .n = 1, .fill = 600000, .key = "k"};
    struct node_world *w = node_world_new(1, 1, slow, 2);

    CHECK_EQ(node_topic(w, "a", 1, compacted, 2), 0);
    for (int i = 0; i < 3; i++) {
        CHECK_EQ(node_produce(w, "a", 0, &batch)->error_code, 0);
        CHECK_EQ((int)read_metric(w, "weir_compaction_backlog_bytes") / 1000, i * 600);
    }
    node_run(w, 30000);
    CHECK_EQ((int)read_metric(w, "weir_compaction_delay_seconds") / 10, 3);
    node_run(w, 40000);
    CHECK_EQ((int)read_metric(w, "weir_compaction_backlog_bytes"), 0);
    CHECK_EQ((int)read_metric(w, "weir_compaction_delay_seconds"), 0);
    node_world_drop(w);
}

/* ---- one list of findings ---- */

/* Returns the text of the finding as `weir status` gets it from this node, or "" if the node doesn't have the finding. */
static const char *finding_in_status(struct node_world *w, enum finding_id id)
{
    struct NodeStatusRequest *in = node_in(w, 0, API_NodeStatus);
    struct arena *a = &w->requests[0].arena;
    struct view_broker broker = {.id = 1};
    struct view v = {.brokers = &broker, .n_brokers = 1, .controller = 1};

    in->brief = in->with_times = true;
    view_add_status(a, &v, &broker, node_request(w, 0, -1, in));
    const struct diagnosis d = diagnose(a, &v, "");

    each (f, d)
        if (f->id == id)
            return f->what;
    return "";
}

/* `weir status`, the page and the metric for the alerts all have the finding. `labels` are the metric's further labels. */
static void check_found_everywhere(struct node_world *w, enum finding_id id, const char *text,
                                   const char *labels)
{
    char series[200];

    node_run(w, 300); /* the collectors keep their numbers for a moment */
    const char *shown = finding_in_status(w, id);

    if (!strstr(shown, text))
        test_fail(__FILE__, __LINE__, "status says \"%s\"", shown);
    check_response(w, GET("/status.json"), "HTTP/1.1 200 ", text);
    snprintf(series, sizeof(series), "\nweir_finding{finding=\"%s\"%s} 1\n", finding_kinds[id].name, labels);
    check_response(w, GET("/metrics"), "HTTP/1.1 200 ", series);
}

static struct node_world *world_with_records(void)
{
    struct node_world *w = node_world_new(1, 1, with_groups, 3);

    CHECK_EQ(node_topic(w, "a", 1, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "a", 0, &(struct node_batch){.producer_id = -1, .n = 7})->error_code, 0);
    return w;
}

static void skip_damage(struct node_world *w)
{
    node_world_stop(w);
    CHECK_OK(sim_file_put(w->sim, 1, "/data/0/a-0/00000000000000000000.log", "", 0));
    node_world_start(w);
    CHECK_EQ(node_offset(w, "a", 0, -1), 7);
    node_run(w, 1000);
    node_skip_damage(w, "a");
}

static void remove_manifest(struct node_world *w)
{
    char path[64];

    node_world_stop(w);
    for (int generation = 0; generation < 20; generation++) {
        snprintf(path, sizeof(path), "/data/0/a-0/weir-manifest.%d.deleted", generation);
        (void)sim_file_remove(w->sim, 1, path);
    }
    node_world_start(w);
}

static const struct {
    void (*cause)(struct node_world *w);
    const char *series;
} LOSSES[] = {{skip_damage, "weir_records_given_up_total{decision=\"damage_skipped\"}"},
              {remove_manifest, "weir_records_given_up_total{decision=\"log_believed\"}"}};

/* The counter exists before the first loss, so that Prometheus sees it rise. */
TEST_EACH(monitor, a_decision_that_gives_up_records_is_counted_and_names_its_partition, LOSSES)
{
    struct node_world *w = world_with_records();

    CHECK_EQ((int)read_metric(w, row->series), 0);
    row->cause(w);
    (void)node_offset(w, "a", 0, -1);
    node_run(w, 5000);
    CHECK((int)read_metric(w, row->series) >= 1);
    check_found_everywhere(w, FINDING_RECORDS_GIVEN_UP, "a-0", "");
    check_response(w, GET("/metrics"), "HTTP/1.1 200 ",
                   "\nweir_records_given_up_time_seconds{topic=\"a\",partition=\"0\"} ");
    node_world_drop(w);
}

/* A kill loses nothing, not even of a topic that is new, so it causes no warning. */
TEST(monitor, a_kill_gives_up_no_records)
{
    struct node_world *w = world_with_records();

    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    CHECK_EQ(node_offset(w, "a", 0, -1), 7);
    node_run(w, 5000);
    CHECK_STR(finding_in_status(w, FINDING_RECORDS_GIVEN_UP), "");
    node_world_drop(w);
}

TEST(monitor, a_restart_keeps_the_warning_of_a_loss)
{
    struct node_world *w = world_with_records();

    skip_damage(w);
    node_run(w, 5000);
    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    check_found_everywhere(w, FINDING_RECORDS_GIVEN_UP, "acknowledged records of a-0 may be lost", "");
    node_world_drop(w);
}

/* Lets time pass, while a member of the group "stuck" sends heartbeats and commits nothing. */
static void hang_for_minutes(struct node_world *w, int32_t *member_epoch, int minutes)
{
    struct slice topic = SLICE("a");

    for (int i = 0; i < 2 * minutes; i++) {
        struct ConsumerGroupHeartbeatRequest *in = node_in(w, 0, API_ConsumerGroupHeartbeat);

        in->group_id = SLICE("stuck");
        in->member_id = SLICE("m");
        in->member_epoch = *member_epoch;
        in->rebalance_timeout_ms = 10000;
        in->subscribed_topic_names.v = &topic;
        in->subscribed_topic_names.n = 1;
        in->topic_partitions.n = 0;
        const struct ConsumerGroupHeartbeatResponse *out = node_request(w, 0, -1, in);

        CHECK_EQ(out->error_code, 0);
        *member_epoch = out->member_epoch;
        node_run(w, 30000);
    }
}

/* The groups have five records to read, far below the limit in records. Neither a console's group nor one that keeps up is named. */
TEST_LONG(monitor, a_stuck_group_and_the_lag_in_time_are_findings)
{
    struct node_world *w = world_with_records();
    int32_t member_epoch = 0;

    commit(w, "stuck", "a", 0, 1, 2, SLICE(""));
    commit(w, "gone", "a", 0, 1, 2, SLICE(""));
    commit(w, "console-consumer-1", "a", 0, 1, 2, SLICE(""));
    commit(w, "current", "a", 0, 1, 7, SLICE(""));
    hang_for_minutes(w, &member_epoch, 11);
    check_found_everywhere(w, FINDING_GROUP_STUCK,
                           "group stuck is stuck: its next record, at offset 2 of a-0", ",group=\"stuck\"");
    hang_for_minutes(w, &member_epoch, 20);
    check_found_everywhere(w, FINDING_GROUP_LATE, "consumer group gone is ", ",group=\"gone\"");
    node_world_drop(w);
}

TEST(monitor, status_gets_the_times_without_waiting_for_a_thread_that_hangs)
{
    struct node_world *w = node_world_new(4, 1, sets, 3);
    struct holder holder = {.io = w->whole->io};
    const int64_t began_ns = sim_now(w->sim);

    sim_disk_stall(w->sim, 1, began_ns + 2000 * NS_PER_MS);
    loop_post(w->whole->node->serving->v[1]->loop, &holder.msg, hold_loop);
    (void)finding_in_status(w, FINDING_TRANSACTION_HANGS);
    CHECK(sim_now(w->sim) - began_ns < 1000 * NS_PER_MS);
    node_run(w, 3000);
    node_world_drop(w);
}
