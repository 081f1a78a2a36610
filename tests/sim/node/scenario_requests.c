/* Simulates one node and clients that send requests of every kind and size without waiting for responses. pipeline.h checks that each
 * request ends. The node must stay ready and stop cleanly. */
#include "base/check.h"
#include "proto/batch.h"
#include "proto/schema/DescribeConfigs.h"
#include "tests/sim/clients/pipeline.h"
#include "tests/sim/clients/produce_request.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "weir_node.h"
#include <stdio.h>

enum { NODE = 1, CLIENTS = 9, SENDERS = 4, BURSTS = 12, WIDE = 1500, VALUE_MAX = 60000 };
static const int64_t PAUSE_NS = 100000000, START_NS = 60000000000, ALL_NS = 3600000000000;

struct sender {
    struct sim *s;
    struct pipeline pipeline;
    struct timer again;
    struct test_random random;
    int bursts;
};

struct world {
    struct sender senders[SENDERS];
    struct msg start;
    struct loop *loop;
};

/* ---- requests ---- */

static const char *topic_any(struct sender *c)
{
    static const char *const names[] = {"records", "records", "records", "a", "b", "c", "d", "e"};

    return names[sim_below(c->s, sizeof(names) / sizeof(*names))];
}

/* Builds a Metadata request for all topics, or for one topic, which the broker then creates if it is missing. */
static void *metadata(struct sender *c, struct wire_request *a)
{
    return WIRE_BUILD(a, Metadata, .topic = sim_below(c->s, 2) ? NULL : topic_any(c), .may_create = true);
}

static void *produce(struct sender *c, struct wire_request *a)
{
    struct ProduceRequest *in = wire_produce_in(a, (int16_t)((int)sim_below(c->s, 3) - 1), 1000);
    size_t len = sim_below(c->s, VALUE_MAX);
    struct batch_record record = {.value = slice_of(arena_alloc(&a->arena, len + 1), len)};

    wire_produce_add(a, in, SLICE("records"), 0, wire_batch(&a->arena, NULL, &record, 1));
    return in;
}

static void *fetch(struct sender *c, struct wire_request *a)
{
    const int max_wait_ms = (int)sim_below(c->s, 500);
    const int bytes = 1 << sim_below(c->s, 20);

    return WIRE_BUILD(a, Fetch, .topic = "records", .max_wait_ms = max_wait_ms, .min_bytes = 1,
                      .partition_max_bytes = bytes);
}

static void *describe_configs(struct wire_request *a)
{
    struct DescribeConfigsRequest *in = wire_in(a, API_DescribeConfigs);

    PROTO_ARRAY_NEW(&a->arena, DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = 4; /* the broker */
    in->resources.v[0].resource_name = SLICE("1");
    in->resources.v[0].configuration_keys.n = -1;
    in->include_synonyms = in->include_documentation = true;
    return in;
}

/* Sends any request that a broker serves, in any version. */
static bool send_any(struct sender *c, struct wire_request *a)
{
    int version;
    const struct proto_api *api = request_choose(sim_random(c->s), sim_random(c->s), &version);
    void *in = wire_in(a, api->key);
    const char *topic = topic_any(c);

    request_random(api->request, version, &c->random, SLICE(topic), &a->arena, in);
    return pipeline_send(&c->pipeline, a, version, in);
}

static bool send_one(struct sender *c, struct wire_request *a)
{
    struct pipeline *p = &c->pipeline;

    switch (sim_below(c->s, 12)) {
    case 0:
    case 1:
        return pipeline_send(p, a, 12, metadata(c, a));
    case 2:
        return pipeline_send(p, a, 7, WIRE_BUILD(a, CreateTopics, .topic = "wide", .partitions = WIDE));
    case 3:
    case 4:
        return pipeline_send(p, a, 9, produce(c, a));
    case 5:
    case 6:
        return pipeline_send(p, a, 12, fetch(c, a));
    case 7:
        return pipeline_send(p, a, 4, describe_configs(a));
    default:
        return send_any(c, a);
    }
}

/* ---- senders ---- */

static void soon(struct sender *c)
{
    timer_set(c->pipeline.wire.loop, &c->again, sim_now(c->s) + (int64_t)sim_below(c->s, (uint64_t)PAUSE_NS));
}

/* Sends a burst of requests, or connects first. */
static void again(struct timer *t)
{
    struct sender *c = container_of(t, struct sender, again);
    struct wire *w = &c->pipeline.wire;
    struct addr to = sim_addr(NODE, WEIR_NODE_PORT);

    if (!w->dialled) {
        wire_dial(w, &to);
        return;
    }
    if (!w->open || c->pipeline.in_flight > 0)
        return;
    c->bursts++;
    for (uint64_t n = 1 + sim_below(c->s, PIPELINE_MAX); n > 0; n--)
        if (!send_one(c, pipeline_next(&c->pipeline)))
            return;
}

static void on_empty(struct pipeline *p)
{
    soon(p->arg);
}

static void on_opened(struct wire *w)
{
    soon(w->arg);
}

static void on_lost(struct wire *w, enum err why)
{
    soon(w->arg);
}

static void start(struct msg *msg)
{
    struct world *w = container_of(msg, struct world, start);

    for (int i = 0; i < SENDERS; i++)
        soon(&w->senders[i]);
}

static bool have_sent(void *arg)
{
    const struct world *w = arg;

    for (int i = 0; i < SENDERS; i++)
        if (w->senders[i].bursts <= BURSTS)
            return false;
    return true;
}

void scenario_requests(struct sim *s)
{
    struct weir_node *node = weir_node_new(s, NODE, 1, NULL, 0);
    struct io *io = sim_node(s, CLIENTS);
    struct world *w = heap_alloc(io_heap(io), sizeof(*w));

    sim_disk_errors(s, 0);
    weir_node_start(node);
    SIM_CHECK(sim_run(s, weir_node_ready, node, START_NS), "not ready: %s", node->text);
    w->loop = loop_start(io, LOOP_NET, "clients");
    for (int i = 0; i < SENDERS; i++) {
        struct sender *c = &w->senders[i];

        c->s = s;
        c->again.fire = again;
        list_init(&c->again.link);
        test_random_init(&c->random, sim_random(s));
        pipeline_init(&c->pipeline, io, w->loop);
        c->pipeline.empty = on_empty;
        c->pipeline.wire.opened = on_opened;
        c->pipeline.wire.lost = on_lost;
        c->pipeline.arg = c->pipeline.wire.arg = c;
    }
    loop_post(w->loop, &w->start, start);
    SIM_CHECK(sim_run(s, have_sent, w, ALL_NS), "no progress");
    SIM_CHECK(node->ready, "the node has stopped: %s", node->text);
    tally_add(TALLY_requests_seeds, 1);
    for (int i = 0; i < SENDERS; i++) {
        const struct pipeline *p = &w->senders[i].pipeline;

        tally_add(TALLY_requests_sent, p->sent);
        tally_add(TALLY_requests_answered, p->answered);
        tally_add(TALLY_requests_answered_at_length, p->long_responses);
        tally_add(TALLY_requests_ended_by_a_close, p->sent - p->answered - (uint64_t)p->in_flight);
    }
    sim_crash(s, CLIENTS, SIM_PROCESS);
    weir_node_stop(node);
    SIM_CHECK(sim_run(s, weir_node_over, node, START_NS) && node->why == E_OK, "the stop failed: %s",
              node->text);
    weir_node_drop(node);
}
