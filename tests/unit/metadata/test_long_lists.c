/* Requests with very many entries, and settings whose values are lists. */
#include "metadata/list_value.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "tests/unit/metadata/meta_world.h"
#include <time.h>

struct list_case {
    const char *list; /* NULL: null */
    const char *items;
    bool add;
    const char *want;
};
static const struct list_case LISTS[] = {
    {"a,b", "c", true, "a,b,c"},
    {"a,b", "b,c,c", true, "a,b,c"},
    {NULL, "a", true, "a"},
    {"", "a,b", true, "a,b"},
    {",a,,b,", "c", true, "a,b,c"},
    {"a", "b,,", true, "a,b"},
    {"a", "", true, "a,"},
    {"a", ",", true, "a"},
    {"ab", "a", true, "ab,a"},
    {"a,b,c", "b", false, "a,c"},
    {"a,b,c", "c,a", false, "b"},
    {"a", "a", false, ""},
    {"ab,a,abc", "a", false, "ab,abc"},
    {NULL, "a", false, ""},
    {"a,b,c", "x,b,,", false, "a,c"},
};

/* APPEND and SUBTRACT in IncrementalAlterConfigs change a list-valued setting as in Kafka, even if the list has empty elements. */
TEST_EACH(long_lists, append_and_subtract_on_list_settings, LISTS)
{
    struct heap *h = heap_new(false);
    struct slice got;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    got = list_value_change(&a, 7, row->list ? SLICE(row->list) : SLICE_NULL, SLICE(row->items), row->add);
    CHECK_STR(arena_str(&a, got), row->want);
    arena_drop(&a);
    heap_drop(h);
}

static void create_many(struct ctl_world *w, int n)
{
    struct CreateTopicsRequest req;
    struct CreateTopicsResponse resp;

    proto_defaults(&CreateTopicsRequest_type, &req);
    proto_defaults(&CreateTopicsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w->arena, CreateTopicsRequest_CreatableTopic, req.topics, 1);
    req.topics.v[0].name = SLICE("new");
    PROTO_ARRAY_NEW(&w->arena, CreateTopicsRequest_CreatableTopicConfig, req.topics.v[0].configs, n);
    for (int i = 0; i < n; i++) {
        req.topics.v[0].configs.v[i].name =
            SLICE(arena_printf(&w->arena, "%s%07d", i == n - 1 ? "bad" : "it", i));
        req.topics.v[0].configs.v[i].value = SLICE("1");
    }
    ctl_world_call(w, decide_create_topics, &req, &resp, 7);
    CHECK_EQ(resp.topics.v[0].error_code, err_wire(E_INVALID_CONFIG));
}

static void set_many(struct ctl_world *w, int n)
{
    struct IncrementalAlterConfigsRequest req;
    struct IncrementalAlterConfigsResponse resp;

    proto_defaults(&IncrementalAlterConfigsRequest_type, &req);
    proto_defaults(&IncrementalAlterConfigsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w->arena, IncrementalAlterConfigsRequest_AlterConfigsResource, req.resources, 1);
    req.resources.v[0].resource_type = CONFIG_TOPIC;
    req.resources.v[0].resource_name = SLICE("t");
    PROTO_ARRAY_NEW(&w->arena, IncrementalAlterConfigsRequest_AlterableConfig, req.resources.v[0].configs, n);
    for (int i = 0; i < n; i++) {
        req.resources.v[0].configs.v[i].name = SLICE(arena_printf(&w->arena, "it%07d", i));
        req.resources.v[0].configs.v[i].value = SLICE("1");
    }
    ctl_world_call(w, decide_incremental_alter_configs, &req, &resp, 1);
    CHECK_EQ(resp.responses.v[0].error_code, 0);
}

/* Sets n settings, then replaces them with n others through AlterConfigs. */
static void replace_many(struct ctl_world *w, int n)
{
    struct AlterConfigsRequest req;
    struct AlterConfigsResponse resp;

    set_many(w, n);
    proto_defaults(&AlterConfigsRequest_type, &req);
    proto_defaults(&AlterConfigsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w->arena, AlterConfigsRequest_AlterConfigsResource, req.resources, 1);
    req.resources.v[0].resource_type = CONFIG_TOPIC;
    req.resources.v[0].resource_name = SLICE("t");
    PROTO_ARRAY_NEW(&w->arena, AlterConfigsRequest_AlterableConfig, req.resources.v[0].configs, n);
    for (int i = 0; i < n; i++) {
        req.resources.v[0].configs.v[i].name = SLICE(arena_printf(&w->arena, "to%07d", i));
        req.resources.v[0].configs.v[i].value = SLICE("1");
    }
    ctl_world_call(w, decide_alter_configs, &req, &resp, 1);
    CHECK_EQ(resp.responses.v[0].error_code, 0);
}

static enum err accept_all(const void *arg, enum config_resource type, struct slice resource,
                           const struct slice *names, const struct slice *values, int n, char *why,
                           size_t room)
{
    return E_OK;
}

static void (*work)(struct ctl_world *w, int n);

static clock_t time_of_work(int n)
{
    struct ctl_world w;
    clock_t from;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    w.rules.check_all = accept_all;
    (void)ctl_world_topic(&w, "t", -1, -1);
    from = clock();
    work(&w, n);
    from = clock() - from;
    ctl_world_stop(&w);
    return from;
}

struct work {
    void (*work)(struct ctl_world *w, int n);
};
static const struct work WORKS[] = {{create_many}, {set_many}, {replace_many}};

/* The time that the controller needs for a request grows only linearly with the number of entries in the request. */
TEST_LONG_EACH(long_lists, request_time_is_linear_in_its_entries, WORKS)
{
    work = row->work;
    test_check_linear(time_of_work, 100000, 100);
}
