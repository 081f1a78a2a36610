/* The client sends long requests in portions, so that tools work with a large cluster. */
#include "net/client/client.h"
#include "proto/field.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdlib.h>

enum { NAMES = 60000 }; /* more than one request may have */

static const struct split_api {
    int16_t key;
} APIS[] = {{API_ConsumerGroupDescribe}, {API_DeleteGroups}, {API_DescribeConfigs}, {API_DescribeGroups},
            {API_FindCoordinator},       {API_ListOffsets},  {API_Metadata},        {API_OffsetFetch}};

struct caller {
    struct io *io;
    struct pool_queue dialing;
    struct client *client;
    int16_t key;
    struct arena arena;
    struct client_call call;
    bool done;
};

static void set_done(void *arg)
{
    ((struct caller *)arg)->done = true;
}

static bool is_done(void *arg)
{
    return ((struct caller *)arg)->done;
}

/* The first array of a request or response that is about groups or topics. */
static const struct proto_field *items_of(const struct proto_type *t)
{
    static const char *const names[] = {"groups",          "groupIds",     "groupsNames", "resources",
                                        "coordinatorKeys", "coordinators", "results",     "topics"};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (proto_field_find(t, names[i]))
            return proto_field_find(t, names[i]);
    return NULL;
}

/* An item is a name, or its first string is. */
static struct slice *name_of(const struct proto_field *f, const void *message, int i)
{
    const struct proto_array *items = (const void *)((const char *)message + f->offset);
    char *item = (char *)items->v + (size_t)i * proto_item_size(f);
    const struct proto_field *name = f->sub ? f->sub->fields : NULL;

    CHECK_EQ(items->n, NAMES);
    while (name && (name->kind != PROTO_STRING || strcmp(name->name, "errorMessage") == 0))
        name++;
    return (void *)(item + (name ? name->offset : 0));
}

static void call_done(struct client_call *call)
{
    set_done(call->arg);
}

static void send_request(struct loop *loop, void *arg)
{
    struct caller *a = arg;
    const struct client_options o = {.io = a->io,
                                     .net = loop,
                                     .dialing = &a->dialing,
                                     .bootstrap = "10.0.0.1:9092",
                                     .client_id = "tool",
                                     .software_version = "1.0",
                                     .timeout_ns = INT64_C(10000000000),
                                     .response_more = 1 << 26};
    const struct proto_field *f = items_of(proto_api(a->key)->request);
    struct arena *arena = &a->arena;
    char *in;

    pool_queue_init(&a->dialing, pool_start(a->io), DIALING_JOBS);
    CHECK_OK(client_new(&o, &a->client));
    arena_init(arena, io_heap(a->io), SIZE_MAX);
    in = proto_new(proto_api(a->key)->request, arena, 1);
    *(struct proto_array *)(void *)(in + f->offset) = (struct proto_array){
        f->sub ? proto_new(f->sub, arena, NAMES) : arena_array(arena, struct slice, NAMES), NAMES};
    for (int i = 0; i < NAMES; i++)
        *name_of(f, in, i) = SLICE(arena_printf(arena, "n%05d", i));
    client_call_init(&a->call, a->key, client_any(), in, arena);
    a->call.done = call_done;
    a->call.arg = a;
    client_send_portions(a->client, &a->call);
}

static void end(struct loop *loop, void *arg)
{
    struct caller *a = arg;

    a->done = false;
    arena_drop(&a->arena);
    client_close(a->client, set_done, a);
}

/* If a request names more items than a broker accepts at once, the client splits it into several requests and returns a result for every
 * item. */
TEST_EACH(client_portions, a_long_request_gets_all_results, APIS)
{
    static const char *const sets[] = {"auto.create.topics.enable=false"};
    struct node_world *w = node_world_new(1, 1, sets, 1);
    struct caller a = {.io = w->client, .key = row->key};
    const struct proto_field *results = items_of(proto_api(row->key)->response);
    int64_t sum = 0;

    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_request, &a));
    CHECK(sim_run(w->sim, is_done, &a, INT64_C(60000000000)));
    CHECK_OK(a.call.err);
    for (int i = 0; i < NAMES; i++)
        sum += atoi(arena_str(&a.arena, *name_of(results, a.call.out, i)) + 1);
    CHECK_EQ(sum, (int64_t)NAMES * (NAMES - 1) / 2);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, end, &a));
    CHECK(sim_run(w->sim, is_done, &a, INT64_C(1000000000)));
    node_world_drop(w);
}
