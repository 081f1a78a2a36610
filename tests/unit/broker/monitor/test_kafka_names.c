/* The metrics with Kafka's names. tests/interop/test_kafka_metrics.py compares them with Kafka's. */
#include "broker/monitor/recent.h"
#include "broker/node/health_problem.h"
#include "proto/schema/DeleteTopics.h"
#include "tests/unit/broker/monitor/monitor_world.h"

static const char *const sets[] = {"metrics.listener=:9404", "metrics.kafka.names=true",
                                   "num.serving.threads=2"};

static void check_metric(struct node_world *w, const char *line)
{
    node_run(w, 1000); /* a scrape gets the numbers of the one just before it */
    check_response(w, GET("/metrics"), "HTTP/1.1 200 ", line);
}

/* Prometheus takes a counter that falls for a restart, and shows the counter's whole value as a spike. So the sum of all topics keeps
 * the records of a deleted topic. */
TEST(kafka_names, the_sum_of_all_topics_never_falls)
{
    struct node_world *w = node_world_new(1, 1, sets, 3);
    struct DeleteTopicsRequest *delete;

    CHECK_EQ(node_topic(w, "a", 1, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "a", 0, &(struct node_batch){.producer_id = -1, .n = 7})->error_code, 0);
    check_metric(w, "\nkafka_server_brokertopicmetrics_messagesin_total{topic=\"a\"} 7\n");
    delete = node_in(w, 0, API_DeleteTopics);
    delete->topic_names.v = &SLICE("a");
    delete->topic_names.n = 1;
    delete->timeout_ms = WAIT_MS;
    (void)node_request(w, 0, 5, delete);
    CHECK_EQ(node_topic(w, "b", 4, NULL, 0), 0);
    for (int i = 0; i < 4; i++)
        CHECK_EQ(node_produce(w, "b", i, &(struct node_batch){.producer_id = -1, .n = 1})->error_code, 0);
    check_metric(w, "\nkafka_server_brokertopicmetrics_messagesin_total 11\n");
    check_metric(w, "\nkafka_cluster_partition_replicascount{topic=\"b\",partition=\"3\"} 1\n");
    check_metric(w,
                 "\nkafka_server_delayedoperationpurgatory_purgatorysize{delayedOperation=\"Produce\"} 0\n");
    node_world_drop(w);
}

/* A client that writes to topics that don't exist adds nothing to the counts, so it can't fill the memory with their rows. */
TEST(kafka_names, an_unknown_topic_is_not_counted)
{
    struct node_world *w = node_world_new(1, 1, sets, 3);

    CHECK(node_produce(w, "none", 0, &(struct node_batch){.producer_id = -1, .n = 1})->error_code != 0);
    check_metric(w, "\nkafka_server_brokertopicmetrics_totalproducerequests_total 0\n");
    node_world_drop(w);
}

/* Kafka takes a full directory offline, so that count is how an alert for Kafka learns of a full disk. */
TEST(kafka_names, a_full_directory_counts_as_offline_until_it_has_room)
{
    struct node_world *w = node_world_new(1, 1, sets, 3);

    CHECK_EQ(node_topic(w, "a", 1, NULL, 0), 0);
    sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1) + (1 << 20));
    CHECK(node_produce(w, "a", 0, &(struct node_batch){.producer_id = -1, .n = 1})->error_code != 0);
    check_metric(w, "\nkafka_log_logmanager_offlinelogdirectorycount 1\n");
    sim_disk_limit(w->sim, 1, -1);
    node_run(w, 2 * PROBLEM_HOLD_FIRST_MS);
    check_metric(w, "\nkafka_log_logmanager_offlinelogdirectorycount 0\n");
    node_world_drop(w);
}

/* The percentiles, the idle ratio and the rate of metadata records forget a busy start. */
TEST(kafka_names, recent_numbers_forget_the_past)
{
    const int64_t period_ns = (int64_t)RECENT_MS * NS_PER_MS;
    struct heap *heap = heap_new(false);
    struct api_counts produce = {0};
    struct numbers n = {.apis = &produce, .n_apis = 1, .n_serving_loops = 2, .quorum.end = 1000};
    struct recent recent;
    struct recent_numbers now;
    struct arena arena;

    arena_init(&arena, heap, SIZE_MAX);
    recent_init(&recent, heap, 0);
    histogram_add(&produce.total, 20 * NS_PER_S);
    n.serving_cpu_seconds = 2 * RECENT_MS / 1000;
    now = recent_update(&recent, &n, period_ns, &arena);
    CHECK_EQ((int)(now.idle_ratio * 100), 0);
    CHECK_EQ((int)now.metadata_records_per_second, 0);
    CHECK_EQ((int)recent_quantile_ms(now.request_times, 0.99), 10000);

    for (int i = 0; i < 10; i++)
        histogram_add(&produce.total, 70 * NS_PER_MS); /* in the bucket from 50 to 100 ms */
    n.serving_cpu_seconds += RECENT_MS / 1000 / 2;
    n.quorum.end += 3 * RECENT_MS / 1000;
    now = recent_update(&recent, &n, 2 * period_ns, &arena);
    CHECK_EQ((int)(now.idle_ratio * 100), 75);
    CHECK_EQ((int)now.metadata_records_per_second, 3);
    CHECK_EQ((int)recent_quantile_ms(now.request_times, 0.5), 75);
    CHECK_EQ((int)recent_quantile_ms(now.request_times, 0.99), 99);

    now = recent_update(&recent, &n, 3 * period_ns, &arena);
    CHECK_EQ((int)recent_quantile_ms(now.request_times, 0.99), 0);
    recent_drop(&recent);
    arena_drop(&arena);
    heap_drop(heap);
}
