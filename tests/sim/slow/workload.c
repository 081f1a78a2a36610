#include "workload.h"
#include "judge.h"
#include "tests/sim/clients/caller.h"
#include <stdio.h>

enum { HURRIED_REQUESTS = 40, BALLAST_BATCH_BYTES = 100000, PRODUCE_TIMEOUT_MS = 30000, POLL_MS = 50 };
static const int64_t REQUEST_TIMEOUT_NS = 35 * NS_PER_S; /* of the client; the broker's timeout ends first */

struct writer {
    struct caller caller;
    struct workload *k;
    int node;
    int16_t acks;
    int hurried_requests; /* that are still to come */
    bool has_stopped;
};

struct workload {
    struct world *w;
    struct writer writers[2 * BROKERS_MAX];
    struct caller operator;
    enum order order;
    bool is_stopping;
};

/* ---- the writers ---- */

static void write_to_all_partitions(struct writer *x)
{
    struct caller *c = &x->caller;
    struct judge *j = x->k->w->judge;
    struct ProduceRequest *in = wire_produce_in(&c->ask, x->acks, PRODUCE_TIMEOUT_MS);
    const int32_t number = slow_judge_begin_request(j, x->node, x->acks);

    for (int p = 0; p < PARTITIONS; p++)
        wire_produce_add(&c->ask, in, SLICE(TOPIC), p,
                         caller_batch(c, -1, -1, slice_of(&number, sizeof(number))));
    const struct ProduceResponse *out = caller_request(c, x->node, 9, in);

    for (int i = 0; out && i < out->responses.v[0].partition_responses.n; i++) {
        const struct ProduceResponse_PartitionProduceResponse *p =
            &out->responses.v[0].partition_responses.v[i];

        if (react(c->s, IN_PRODUCE, p->error_code) == REACT_NONE)
            slow_judge_acknowledged(j, number, p->index, p->base_offset);
        else
            sim_note(c->s, "WRITE %d: node %d answers %d for partition %d", number, x->node, p->error_code,
                     p->index);
    }
    slow_judge_end_request(j, number);
}

/* A hurry ends the pause, and lasts for about as long as the controller needs to decide and commit a change. */
static void pause_writer(struct writer *x)
{
    struct world *w = x->k->w;
    const int64_t hurry_ns = 200 * NS_PER_MS + 3 * slow_judge_step_ns(w);
    const int64_t pause_ms = slow_draw(w, WRITER_PAUSE_MS_MAX / 2, WRITER_PAUSE_MS_MAX);

    for (int ms = POLL_MS; ms <= pause_ms && x->hurried_requests == 0; ms += POLL_MS)
        caller_sleep(&x->caller, POLL_MS * NS_PER_MS);
    if (x->hurried_requests > 0) {
        x->hurried_requests--;
        caller_sleep(&x->caller, slow_draw(w, 0, 2 * hurry_ns / HURRIED_REQUESTS));
    }
}

static void write_records(struct caller *c)
{
    struct writer *x = container_of(c, struct writer, caller);

    c->wires[x->node].timeout = REQUEST_TIMEOUT_NS;
    for (; !x->k->is_stopping; pause_writer(x))
        write_to_all_partitions(x);
    x->has_stopped = true;
}

/* ---- the operator ---- */

static bool ask_any_broker(struct world *w, struct caller *c, int version, const void *in)
{
    const int node = (int)slow_draw(w, 1, w->n);

    return w->nodes[node]->ready && !sim_paused(w->s, node) && caller_request(c, node, version, in);
}

static void write_ballast(struct world *w, struct caller *c)
{
    static const uint8_t filler[BALLAST_BATCH_BYTES];
    const struct batch_record record = {.timestamp = io_wall_ms(c->io),
                                        .value = slice_of(filler, sizeof(filler))};

    for (int partition = 0; partition < w->ballast_partitions; partition++) {
        int leader = caller_leader(c, BALLAST_TOPIC, partition);

        for (int64_t left = w->ballast_bytes / w->ballast_partitions; left >= BALLAST_BATCH_BYTES;) {
            struct ProduceRequest *in = wire_produce_in(&c->ask, 1, PRODUCE_TIMEOUT_MS);

            wire_produce_add(&c->ask, in, SLICE(BALLAST_TOPIC), partition,
                             wire_batch(&c->ask.arena, NULL, &record, 1));
            if (caller_produce(c, leader, 9, in) >= 0)
                left -= BALLAST_BATCH_BYTES;
            else
                leader = caller_leader(c, BALLAST_TOPIC, partition);
        }
    }
}

static bool elect_preferred(struct world *w, struct caller *c)
{
    return ask_any_broker(w, c, -1, WIRE_BUILD(&c->ask, ElectLeaders, .topic = NULL));
}

static bool reassign(struct world *w, struct caller *c)
{
    const int partition = (int)slow_draw(w, 0, PARTITIONS - 1);
    const int leader = w->view.partitions[partition].state.leader;
    int32_t replicas[REPLICAS];

    if (leader <= 0)
        return false;
    for (int i = 0; i < REPLICAS; i++)
        replicas[i] = 1 + (leader + i) % w->n;
    slow_workload_hurry(w->workload, leader);
    return ask_any_broker(w, c, -1,
                          WIRE_BUILD(&c->ask, AlterPartitionReassignments, .topic = TOPIC,
                                     .partition = partition, .brokers = {replicas, REPLICAS}));
}

static bool drain(struct world *w, struct caller *c)
{
    char id[16];

    snprintf(id, sizeof(id), "%d", w->leaving);
    return ask_any_broker(w, c, 1,
                          WIRE_BUILD(&c->ask, IncrementalAlterConfigs, .type = CONFIG_BROKER,
                                     .name = "balancer.leaving.brokers", .value = id));
}

/* Returns false if the order has to be tried again. */
static bool carry_out(struct world *w, struct caller *c, enum order order)
{
    switch (order) {
    case ORDER_NONE:
        return false;
    case ORDER_CREATE_TOPICS:
        caller_create_topic(c, TOPIC, PARTITIONS, REPLICAS, "min.insync.replicas=2");
        caller_create_topic(c, BALLAST_TOPIC, w->ballast_partitions, REPLICAS, "min.insync.replicas=2");
        return true;
    case ORDER_WRITE_BALLAST:
        write_ballast(w, c);
        return true;
    case ORDER_ELECT_PREFERRED:
        return elect_preferred(w, c);
    case ORDER_REASSIGN:
        return reassign(w, c);
    case ORDER_DRAIN:
        return drain(w, c);
    }
    return false;
}

static void operate(struct caller *c)
{
    struct workload *k = container_of(c, struct workload, operator);

    for (int i = 1; i <= k->w->n; i++)
        c->wires[i].timeout = REQUEST_TIMEOUT_NS;
    for (;; caller_sleep(c, POLL_MS * NS_PER_MS))
        if (carry_out(k->w, c, k->order))
            k->order = ORDER_NONE;
}

/* ---- workload.h ---- */

struct workload *slow_workload_start(struct world *w)
{
    struct workload *k = heap_alloc(w->heap, sizeof(*k));
    struct io *io = sim_node(w->s, CLIENTS);
    struct loop *loop = loop_start(io, LOOP_NET, "clients");

    k->w = w;
    for (int i = 0; i < 2 * w->n; i++) {
        k->writers[i] = (struct writer){.k = k, .node = 1 + i / 2, .acks = i % 2 ? -1 : 1};
        caller_start(&k->writers[i].caller, w->s, io, loop, w->n, write_records);
    }
    caller_start(&k->operator, w->s, io, loop, w->n, operate);
    return k;
}

void slow_workload_drop(struct workload *k)
{
    sim_crash(k->w->s, CLIENTS, SIM_PROCESS);
    for (int i = 0; i < 2 * k->w->n; i++)
        caller_drop(&k->writers[i].caller);
    caller_drop(&k->operator);
}

void slow_workload_order(struct workload *k, enum order order)
{
    k->order = order;
}

bool slow_workload_is_order_done(const struct workload *k)
{
    return k->order == ORDER_NONE;
}

void slow_workload_hurry(struct workload *k, int node)
{
    for (int i = 0; i < 2 * k->w->n; i++)
        if (k->writers[i].node == node)
            k->writers[i].hurried_requests = HURRIED_REQUESTS;
}

void slow_workload_stop_writers(struct workload *k)
{
    k->is_stopping = true;
}

bool slow_workload_have_writers_stopped(const struct workload *k)
{
    for (int i = 0; i < 2 * k->w->n; i++)
        if (!k->writers[i].has_stopped)
            return false;
    return true;
}
