/* num.io.threads and num.network.threads are read at the start; a change waits for the next one. */
#include "base/trace.h"
#include "broker/config/config.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdio.h>

enum { PARTITIONS = 24 };

static void threads_set(struct node_world *w, const char *name, const char *n)
{
    struct IncrementalAlterConfigsRequest *in = node_in(w, 0, API_IncrementalAlterConfigs);
    struct arena *a = &w->requests[0].arena;
    const struct IncrementalAlterConfigsResponse *out;

    PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = CONFIG_BROKER;
    in->resources.v[0].resource_name = SLICE("1");
    PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterableConfig, in->resources.v[0].configs, 1);
    in->resources.v[0].configs.v[0].name = SLICE(name);
    in->resources.v[0].configs.v[0].value = SLICE(n);
    out = node_request(w, 0, 1, in);
    CHECK_EQ(out->responses.v[0].error_code, 0);
}

static bool is_reported_pending(struct node_world *w, const char *name)
{
    struct DescribeConfigsRequest *in = node_in(w, 0, API_DescribeConfigs);
    struct arena *a = &w->requests[0].arena;
    const struct DescribeConfigsResponse *out;
    struct slice doc;

    PROTO_ARRAY_NEW(a, DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = CONFIG_BROKER;
    in->resources.v[0].resource_name = SLICE("1");
    in->resources.v[0].configuration_keys.v = arena_alloc(a, sizeof(struct slice));
    in->resources.v[0].configuration_keys.v[0] = SLICE(name);
    in->resources.v[0].configuration_keys.n = 1;
    in->include_documentation = true;
    out = node_request(w, 0, 4, in);
    CHECK_EQ(out->results.v[0].configs.n, 1);
    doc = out->results.v[0].configs.v[0].documentation;
    return memmem(doc.p, doc.len, CONFIG_WAITS, strlen(CONFIG_WAITS)) != NULL;
}

/* After a thread count is changed, DescribeConfigs reports that the change needs a restart. After the restart it no longer does. */
TEST(threads, a_change_is_reported_as_pending_until_restart)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    static const char *const names[] = {"num.io.threads", "num.network.threads"};

    for (int i = 0; i < 2; i++) {
        CHECK(!is_reported_pending(w, names[i]));
        threads_set(w, names[i], "4");
        CHECK(is_reported_pending(w, names[i]));
    }
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_threads_change_deferred), 2);
    node_world_stop(w);
    node_world_start(w);
    CHECK(!is_reported_pending(w, names[0]) && !is_reported_pending(w, names[1]));
    node_world_drop(w);
}

/* After a restart with a different num.io.threads, partitions move to other threads and keep all their records, whether the node stopped
 * cleanly or crashed. */
TEST(threads, partitions_survive_a_change_of_io_threads)
{
    static const char *const threads[] = {"4", "2", "1", "2", "3"};
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    struct node_batch b = {.producer_id = -1, .n = 3};

    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    for (size_t i = 0; i < sizeof(threads) / sizeof(threads[0]); i++) {
        for (int p = 0; p < PARTITIONS; p++)
            CHECK_EQ(node_produce(w, "t", p, &b)->base_offset, 3 * (int)i);
        threads_set(w, "num.io.threads", threads[i]);
        if (i % 2)
            node_world_crash(w, SIM_PROCESS);
        else
            node_world_stop(w);
        node_world_start(w);
    }
    for (int p = 0; p < PARTITIONS; p++)
        CHECK_EQ(node_offset(w, "t", p, -1), 15);
    node_world_drop(w);
}
