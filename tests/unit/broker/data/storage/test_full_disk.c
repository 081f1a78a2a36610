/* Tests a node whose only disk is full. Requests that need no space succeed, and others get a retriable error. Once there is space,
 * everything works again without a restart. */
#include "base/trace.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/Metadata.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdio.h>
#include <stdlib.h>

enum { DISK_SLACK = 4096 };

static const struct node_setting durable[] = {{"log.durable", "true"}};

static const void *create_in(struct node_world *w, int i, const char *name, int timeout_ms)
{
    return WIRE_BUILD(&w->requests[i], CreateTopics, .topic = name, .timeout_ms = timeout_ms);
}

static int16_t create_error(const void *response)
{
    const struct CreateTopicsResponse *out = response;

    CHECK_EQ(out->topics.n, 1);
    return out->topics.v[0].error_code;
}

static int16_t delete_topic(struct node_world *w, const char *name)
{
    const struct DeleteTopicsResponse *out =
        node_request(w, 0, -1, WIRE_BUILD(&w->requests[0], DeleteTopics, .topic = name, .timeout_ms = 700));

    CHECK_EQ(out->responses.n, 1);
    return out->responses.v[0].error_code;
}

static int16_t grow(struct node_world *w, const char *name, int count)
{
    const void *in =
        WIRE_BUILD(&w->requests[0], CreatePartitions, .topic = name, .partitions = count, .timeout_ms = 700);
    const struct CreatePartitionsResponse *out = node_request(w, 0, -1, in);

    CHECK_EQ(out->results.n, 1);
    return out->results.v[0].error_code;
}

static int16_t produce_error(struct node_world *w, int first)
{
    const struct node_batch b = {.producer_id = -1, .n = 5, .first = first};
    return node_produce(w, "t", 0, &b)->error_code;
}

/* Fills partly used blocks first, also those of the metadata log. Returns the number of records in the topic. */
static int fill(struct node_world *w)
{
    int16_t code;
    char name[32];
    int n = 0, made = 0;

    CHECK_EQ(node_topic(w, "t", 1, durable, 1), 0);
    while ((code = produce_error(w, n)) == 0) {
        n += 5;
        sim_disk_limit(w->sim, 1, 0);
    }
    CHECK(n > 0);
    CHECK_EQ(code, err_wire(E_KAFKA_STORAGE_ERROR));
    do {
        (void)snprintf(name, sizeof(name), "fill-%d", made++);
        code = create_error(node_request(w, 0, -1, create_in(w, 0, name, 700)));
    } while (!code);
    CHECK_EQ(code, err_wire(E_REQUEST_TIMED_OUT));
    return n;
}

static int topics(struct node_world *w, int i)
{
    struct MetadataRequest *in = node_in(w, i, API_Metadata);

    in->topics.n = -1;
    return ((struct MetadataResponse *)node_request(w, i, 9, in))->topics.n;
}

/* Checks that read-only requests get their responses at once. */
static void check_reads_work(struct node_world *w, int n_records)
{
    int64_t before = sim_now(w->sim);

    CHECK(topics(w, 2) >= 1);
    (void)node_request(w, 3, 3, node_in(w, 3, API_ApiVersions));
    CHECK_EQ(
        node_records(w, node_fetched(node_request(w, 3, 12, node_fetch_in(w, 3, "t", 0, 0, 0, 1))), 0, 0),
        n_records);
    CHECK(sim_now(w->sim) - before < 50000000);
}

/* While the metadata log's disk is full, requests to create, delete or expand a topic wait until there is space or they time out. */
TEST(full_disk, metadata_changes_wait_or_time_out)
{
    const int16_t timed_out = err_wire(E_REQUEST_TIMED_OUT);

    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct node_world *w = node_world_new(seed, 1, NULL, 0);
        int n = fill(w);
        int64_t before = sim_now(w->sim);

        node_send(w, 1, -1, create_in(w, 1, "waits", 60000));
        CHECK_EQ(create_error(node_request(w, 0, -1, create_in(w, 0, "late", 1500))), timed_out);
        CHECK(sim_now(w->sim) - before >= 1500000000 && sim_now(w->sim) - before < 1600000000);
        CHECK_EQ(delete_topic(w, "t"), timed_out);
        CHECK_EQ(grow(w, "t", 3), timed_out);
        check_reads_work(w, n);
        CHECK(!node_has_response(w, 1));
        CHECK_EQ(produce_error(w, n), err_wire(E_KAFKA_STORAGE_ERROR));
        CHECK_EQ(trace_count(io_trace(w->whole->io), TR_metadata_disk_full), 1);

        sim_disk_limit(w->sim, 1, -1);
        CHECK_EQ(create_error(node_wait(w, 1, 2000)), 0);
        CHECK_EQ(trace_count(io_trace(w->whole->io), TR_metadata_disk_has_space), 1);
        CHECK_EQ(node_topic(w, "later", 1, durable, 1), 0);
        CHECK(topics(w, 2) >= 3);
        node_world_drop(w);
    }
}

/* A node with a full disk stops at once; waiting requests get an error. */
TEST(full_disk, a_shutdown_ends_waiting_requests)
{
    struct node_world *w = node_world_new(7, 1, NULL, 0);
    int n = fill(w);
    int64_t before;

    node_send(w, 1, -1, create_in(w, 1, "waits", 60000));
    node_send(w, 2, -1, create_in(w, 2, "too", 60000));
    node_run(w, 1000);
    before = sim_now(w->sim);
    node_world_stop(w);
    CHECK(sim_now(w->sim) - before < 1000000000);
    sim_disk_limit(w->sim, 1, -1);
    node_world_start(w);
    check_reads_work(w, n);
    CHECK_EQ(produce_error(w, n), 0);
    node_world_drop(w);
}

static int16_t produce_bytes(struct node_world *w, const char *topic, size_t bytes)
{
    const struct node_batch b = {.producer_id = -1, .n = 1, .fill = bytes};
    return node_produce(w, topic, 0, &b)->error_code;
}

/* Leaves six free megabytes on the disk and fills them with records. */
static void fill_with_records(struct node_world *w)
{
    int16_t code;
    int n = 0;

    CHECK_EQ(node_alter(w, 0, CONFIG_BROKER, "", "log.flood.protection.enable", "false"), 0);
    CHECK_EQ(node_topic(w, "big", 1, durable, 1), 0);
    CHECK_EQ(node_topic(w, "small", 1, NULL, 0), 0);
    sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1) + (6 << 20));
    while ((code = produce_bytes(w, "big", 200000)) == 0)
        n++;
    CHECK_EQ(code, err_wire(E_KAFKA_STORAGE_ERROR));
    CHECK(n > 15 && n < 25);
}

/* Another program uses the rest of the disk. */
static void fill_with_unrelated_file(struct node_world *w, int64_t limit)
{
    size_t n = (size_t)(limit - sim_disk_used(w->sim, 1));
    void *p = calloc(1, n + DISK_SLACK);

    sim_disk_limit(w->sim, 1, -1);
    CHECK_OK(sim_file_put(w->sim, 1, "others", p, n + DISK_SLACK));
    sim_disk_limit(w->sim, 1, limit);
    free(p);
}

static bool has_reserve(struct node_world *w)
{
    return sim_file_size(w->sim, 1, "/data/0/weir-reserve") >= 0;
}

/* If records have filled the disk, topics can still be created and deleted. Deleting a topic frees its space at once, without waiting for
 * file.delete.delay.ms. */
TEST(full_disk, topic_deletion_frees_space)
{
    struct node_world *w = node_world_new(11, 1, NULL, 0);

    fill_with_records(w);
    CHECK_EQ(produce_bytes(w, "small", 200000), err_wire(E_KAFKA_STORAGE_ERROR));
    CHECK_EQ(node_topic(w, "more", 1, NULL, 0), 0);
    CHECK_EQ(delete_topic(w, "big"), 0);
    node_run(w, 1000);
    CHECK_EQ(produce_bytes(w, "small", 100000), 0);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_reserve_used), 0);
    node_world_drop(w);
}

/* A node can start on a full disk by releasing a file that it keeps as reserve space. Once a topic is deleted, the node works normally and
 * restores the reserve, without a restart. */
TEST(full_disk, a_node_starts_on_a_full_disk)
{
    for (uint64_t seed = 12; seed < 18; seed++) {
        struct node_world *w = node_world_new(seed, 1, NULL, 0);
        int64_t limit;

        fill_with_records(w);
        limit = sim_disk_used(w->sim, 1) + (2 << 20);
        if (seed % 2)
            node_world_stop(w);
        else
            node_world_crash(w, seed % 4 ? SIM_POWER : SIM_PROCESS);
        fill_with_unrelated_file(w, limit);
        node_world_start(w);
        CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_reserve_used), 1);
        CHECK(!has_reserve(w));
        CHECK_EQ(create_error(node_request(w, 0, -1, create_in(w, 0, "late", 700))),
                 err_wire(E_REQUEST_TIMED_OUT));
        node_send(w, 1, -1, create_in(w, 1, "waits", 60000));
        CHECK_EQ(produce_bytes(w, "small", 100), err_wire(E_KAFKA_STORAGE_ERROR));
        CHECK_EQ(delete_topic(w, "big"), 0);
        CHECK_EQ(create_error(node_wait(w, 1, 2000)), 0);
        CHECK(has_reserve(w));
        node_run(w, 1000);
        CHECK_EQ(produce_bytes(w, "small", 100000), 0);
        CHECK_EQ(trace_count(io_trace(w->whole->io), TR_metadata_off_reserve), 1);
        node_world_drop(w);
    }
}

/* On a full disk, automatic topic creation and InitProducerId fail with an error instead of hanging. */
TEST(full_disk, no_request_waits_for_ever)
{
    struct node_world *w = node_world_new(8, 1, NULL, 0);
    struct MetadataRequest *in;
    int64_t before;

    (void)fill(w);
    in = WIRE_BUILD(&w->requests[0], Metadata, .topic = "new", .may_create = true);
    before = sim_now(w->sim);
    CHECK_EQ(((struct MetadataResponse *)node_request(w, 0, 9, in))->topics.v[0].error_code,
             err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    CHECK(sim_now(w->sim) - before < 1100000000);
    for (int i = 1; i < NODE_WIRES; i++) {
        struct InitProducerIdRequest *init = node_in(w, i, API_InitProducerId);

        w->wires[i].timeout = 60000000000;
        init->transactional_id = SLICE_NULL;
        node_send(w, i, 4, init);
    }
    for (int i = 1; i < NODE_WIRES; i++)
        CHECK_EQ(((struct InitProducerIdResponse *)node_wait(w, i, 31000))->error_code,
                 err_wire(E_COORDINATOR_NOT_AVAILABLE));
    node_world_drop(w);
}

/* A directory goes offline when its checkpoints can't be written or synced. */
TEST(failing_disk, a_failed_checkpoint_takes_the_directory_offline)
{
    const char *sets[] = {"log.flush.offset.checkpoint.interval.ms=1000"};
    int failed = 0;

    for (int64_t nth = 1; nth <= 32; nth++) { /* some of these calls save the node's events */
        struct node_world *w = node_world_new((uint64_t)nth, 1, sets, 1);

        CHECK_EQ(node_topic(w, "t", 1, durable, 1), 0);
        CHECK_EQ(produce_bytes(w, "t", 10), 0);
        sim_fail_at(w->sim, 1, nth, SIM_EIO);
        node_run(w, 1500);
        sim_fail_at(w->sim, 1, 0, SIM_EIO);
        CHECK_EQ(trace_count(io_trace(w->whole->io), TR_checkpoint_failed), 0);
        if (trace_count(io_trace(w->whole->io), TR_log_dir_failed) > 0) {
            CHECK_EQ(produce_bytes(w, "t", 10), err_wire(E_KAFKA_STORAGE_ERROR));
            failed++;
        }
        node_world_drop(w);
    }
    CHECK(failed >= 16);
}
