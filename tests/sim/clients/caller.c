#include "caller.h"
#include "base/check.h"
#include "proto/batch.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/Metadata.h"
#include <stdlib.h>
#include <string.h>

static const int64_t PAUSE_NS = 300000000, TIMEOUT_NS = 8000000000;

static void resume(struct caller *c)
{
    fiber_enter(&c->fibers, c->fiber);
}

static void answered(struct wire_request *a)
{
    resume(a->arg);
}

static void timer_fires(struct timer *t)
{
    resume(container_of(t, struct caller, timer));
}

static void opened(struct wire *w)
{
    struct caller *c = w->arg;

    if (c->dials == w)
        resume(c);
}

static void lost(struct wire *w, enum err why)
{
    struct caller *c = w->arg;

    (void)why;
    if (c->dials == w)
        resume(c);
}

static void body(void *arg)
{
    struct caller *c = arg;

    c->run(c);
    for (;;)
        fiber_leave(&c->fibers);
}

static void begin(struct msg *msg)
{
    struct caller *c = container_of(msg, struct caller, start);

    for (int i = 1; i <= c->n; i++) {
        wire_init(&c->wires[i], c->io, c->loop);
        c->wires[i].timeout = TIMEOUT_NS;
        c->wires[i].opened = opened;
        c->wires[i].lost = lost;
        c->wires[i].arg = c;
    }
    wire_request_init(&c->ask, c->io);
    c->ask.done = answered;
    c->ask.arg = c;
    list_init(&c->timer.link);
    c->timer.fire = timer_fires;
    c->fiber = fiber_new(&c->fibers, body, c);
    resume(c);
}

void caller_start(struct caller *c, struct sim *s, struct io *io, struct loop *loop, int nodes,
                  void (*run)(struct caller *c))
{
    c->wires = calloc((size_t)nodes + 1, sizeof(*c->wires));
    c->s = s;
    c->io = io;
    c->loop = loop;
    c->n = nodes;
    c->run = run;
    loop_post(loop, &c->start, begin);
}

void caller_drop(struct caller *c)
{
    if (c->fiber)
        fiber_drop(&c->fibers, c->fiber);
    fibers_drop(&c->fibers);
    free(c->wires);
}

void caller_sleep(struct caller *c, int64_t ns)
{
    timer_set(c->loop, &c->timer, loop_now(c->loop) + ns);
    fiber_leave(&c->fibers);
}

static void pause_a_moment(struct caller *c)
{
    caller_sleep(c, 1 + (int64_t)sim_below(c->s, (uint64_t)PAUSE_NS));
}

void *caller_in(struct caller *c, int16_t key)
{
    return wire_in(&c->ask, key);
}

void *caller_request(struct caller *c, int node, int version, const void *in)
{
    struct wire *w = &c->wires[node];

    ASSERT(node >= 1 && node <= c->n);
    if (!w->open) {
        struct addr to = sim_addr(node, c->port ? c->port : 9092);

        c->dials = w;
        if (!w->dialled)
            wire_dial(w, &to);
        fiber_leave(&c->fibers);
        c->dials = NULL;
    }
    if (w->open && wire_send(w, &c->ask, version, in)) {
        fiber_leave(&c->fibers);
        if (!c->ask.err)
            return c->ask.out;
    }
    pause_a_moment(c);
    return NULL;
}

/* Like Kafka's clients, a caller doesn't keep asking a removed broker, which would cost a timeout each time. */
static int any_node(struct caller *c)
{
    for (;;) {
        const int node = 1 + (int)sim_below(c->s, (uint64_t)c->n);

        if (!c->absent || !(*c->absent >> node & 1))
            return node;
    }
}

static const struct MetadataResponse *request_metadata(struct caller *c, const char *topic, int version)
{
    return caller_request(c, any_node(c), version, WIRE_BUILD(&c->ask, Metadata, .topic = topic));
}

struct uuid caller_topic_id(struct caller *c, const char *topic)
{
    for (;; pause_a_moment(c)) {
        const struct MetadataResponse *out = request_metadata(c, topic, 12);

        if (out && out->topics.n == 1 && !out->topics.v[0].error_code)
            return out->topics.v[0].topic_id;
    }
}

int caller_leader(struct caller *c, const char *topic, int32_t partition)
{
    for (;;) {
        const struct MetadataResponse *out = request_metadata(c, topic, 9);

        for (int32_t i = 0; out && out->topics.n == 1 && i < out->topics.v[0].partitions.n; i++)
            if (out->topics.v[0].partitions.v[i].partition_index == partition &&
                out->topics.v[0].partitions.v[i].leader_id > 0)
                return out->topics.v[0].partitions.v[i].leader_id;
        if (out)
            pause_a_moment(c);
    }
}

int caller_coordinator(struct caller *c, int8_t key_type, const char *key)
{
    for (;;) {
        struct FindCoordinatorRequest *in = caller_in(c, API_FindCoordinator);
        const struct FindCoordinatorResponse *out;

        in->key = SLICE(key);
        in->key_type = key_type;
        out = caller_request(c, any_node(c), 3, in);
        if (out && react(c->s, IN_FIND_COORDINATOR, out->error_code) == REACT_NONE)
            return out->node_id;
        if (out)
            pause_a_moment(c);
    }
}

void caller_create_topic(struct caller *c, const char *name, int partitions, int replicas,
                         const char *settings)
{
    for (;; pause_a_moment(c)) {
        const void *in = WIRE_BUILD(&c->ask, CreateTopics, .topic = name, .partitions = partitions,
                                    .replicas = replicas, .settings = settings);
        const struct CreateTopicsResponse *out = caller_request(c, any_node(c), 7, in);

        if (out &&
            (!out->topics.v[0].error_code || out->topics.v[0].error_code == err_wire(E_TOPIC_ALREADY_EXISTS)))
            return;
    }
}

struct slice caller_batch(struct caller *c, int64_t producer_id, int32_t sequence, struct slice value)
{
    const struct batch_record record = {.timestamp = io_wall_ms(c->io), .key = value, .value = value};
    const struct batch_sender from = {.id = producer_id, .sequence = sequence};

    return wire_batch(&c->ask.arena, producer_id < 0 ? NULL : &from, &record, 1);
}

int64_t caller_produce(struct caller *c, int node, int version, const struct ProduceRequest *in)
{
    const struct ProduceResponse_PartitionProduceResponse *p =
        wire_produce_result(caller_request(c, node, version, in));

    return react(c->s, IN_PRODUCE, p->error_code) == REACT_NONE ? p->base_offset : -1;
}
