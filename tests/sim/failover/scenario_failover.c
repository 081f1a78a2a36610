/* Simulates many brokers with many partitions of three replicas. The first three brokers are controllers too. One broker is killed and
 * returns, and then the active controller. After each kill every partition must get a leader, and after each return all its replicas must
 * be in sync again. In between, a client adds one record to every partition, and reads all records back.
 *
 * There are no other faults: `replicas` has those. This scenario shows what depends on the size of a cluster. */
#include "broker/control/controller/control.h"
#include "failover.h"
#include "proto/batch.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/Metadata.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/scenario.h"
#include <stdio.h>
#include <stdlib.h>

enum { VOTERS = 3, REPLICAS = 3, EACH = FAILOVER_TOPIC_PARTITIONS, CLIENT = SIM_NODES_MAX - 1, WORDS = 32 };
static const int64_t POLL_NS = 50 * NS_PER_MS, STEP_NS = 120 * NS_PER_S, IDLE_NS = 3 * NS_PER_S;

/* What nodes have sent to each other. */
struct traffic {
    int64_t since, requests, bytes;
};

/* Where the next request begins on a connection. */
struct frame_reader {
    uint32_t left; /* bytes of the current request; while `have` isn't 0, a part of the next one's size */
    uint32_t have; /* bytes of that size */
};

struct partition_view {
    int leader, in_sync;
    bool done; /* with the current step */
};

struct world {
    struct sim *s;
    int brokers, partitions;
    struct weir_node *nodes[SIM_NODES_MAX];
    int killed; /* 0: all are up */

    struct caller client;
    void (*step)(struct world *w); /* what the client is doing; NULL: nothing */
    struct partition_view *views;  /* partition i is partition i % EACH of topic i / EACH */
    int64_t producer_id;
    int records; /* acknowledged in each partition */

    struct traffic traffic;
    struct frame_reader *readers; /* by connection */
    size_t n_readers;
};

/* ---- the client's steps ---- */

static struct slice topic_name(struct world *w, int topic)
{
    char name[WORDS];

    snprintf(name, sizeof(name), "t%d", topic);
    return arena_copy(&w->client.ask.arena, SLICE(name));
}

static struct partition_view *view_of(struct world *w, struct slice topic, int32_t partition)
{
    int number = 0;

    for (size_t i = 1; i < topic.len; i++)
        number = number * 10 + topic.p[i] - '0';
    return &w->views[number * EACH + partition];
}

/* Asks the last broker, which is never killed. */
static void read_metadata(struct world *w)
{
    const struct MetadataResponse *out = NULL;

    while (!out) {
        struct MetadataRequest *in = caller_in(&w->client, API_Metadata);

        in->topics.n = -1;
        out = caller_request(&w->client, w->brokers, 9, in);
    }
    for (int t = 0; t < out->topics.n; t++) {
        for (int i = 0; i < out->topics.v[t].partitions.n; i++) {
            const struct MetadataResponse_MetadataResponsePartition *p = &out->topics.v[t].partitions.v[i];
            struct partition_view *view = view_of(w, out->topics.v[t].name, p->partition_index);

            view->leader = p->leader_id;
            view->in_sync = p->isr_nodes.n;
        }
    }
}

/* Waits until every partition has a leader that is up, and while all brokers are up, a full ISR. */
static void await_partitions(struct world *w)
{
    for (int i;; caller_sleep(&w->client, POLL_NS)) {
        read_metadata(w);
        for (i = 0; i < w->partitions; i++) {
            const struct partition_view *view = &w->views[i];

            if (view->leader < 1 || view->leader == w->killed || (!w->killed && view->in_sync < REPLICAS))
                break;
        }
        if (i == w->partitions)
            return;
    }
}

static void create_topics(struct world *w)
{
    char name[WORDS];

    for (int t = 0; t < w->partitions / EACH; t++) {
        snprintf(name, sizeof(name), "t%d", t);
        caller_create_topic(&w->client, name, EACH, REPLICAS, "min.insync.replicas=2");
    }
    while (w->producer_id < 0) {
        struct InitProducerIdRequest *in = caller_in(&w->client, API_InitProducerId);

        in->transactional_id = SLICE_NULL;
        const struct InitProducerIdResponse *out = caller_request(&w->client, w->brokers, 4, in);
        if (out && !out->error_code)
            w->producer_id = out->producer_id;
    }
}

static bool is_due(const struct world *w, int i, int broker)
{
    return !w->views[i].done && w->views[i].leader == broker;
}

/* Calls ask() for each broker that leads partitions which aren't done, until all are. */
static void ask_leaders(struct world *w, void (*ask)(struct world *w, int broker))
{
    for (int i = 0; i < w->partitions; i++)
        w->views[i].done = false;
    for (int i = 0; i < w->partitions; i++) {
        while (!w->views[i].done) {
            if (w->views[i].leader > 0)
                ask(w, w->views[i].leader);
            if (w->views[i].done)
                break;
            caller_sleep(&w->client, POLL_NS);
            read_metadata(w);
        }
    }
}

static struct slice value_of(char text[WORDS], int partition, int64_t offset)
{
    return slice_of(text, (size_t)snprintf(text, WORDS, "%d at %lld", partition, (long long)offset));
}

static void produce_to(struct world *w, int broker)
{
    struct ProduceRequest *in = wire_produce_in(&w->client.ask, -1, 5000);
    char text[WORDS];

    for (int i = 0; i < w->partitions; i++)
        if (is_due(w, i, broker))
            wire_produce_add(
                &w->client.ask, in, topic_name(w, i / EACH), i % EACH,
                caller_batch(&w->client, w->producer_id, w->records, value_of(text, i, w->records)));
    const struct ProduceResponse *out = caller_request(&w->client, broker, 9, in);
    for (int t = 0; out && t < out->responses.n; t++) {
        for (int i = 0; i < out->responses.v[t].partition_responses.n; i++) {
            const struct ProduceResponse_PartitionProduceResponse *p =
                &out->responses.v[t].partition_responses.v[i];

            SIM_CHECK(p->error_code || p->base_offset == w->records, "record %d is at offset %lld",
                      w->records, (long long)p->base_offset);
            view_of(w, out->responses.v[t].name, p->index)->done =
                react(w->s, IN_PRODUCE, p->error_code) == REACT_NONE;
        }
    }
}

static void produce(struct world *w)
{
    ask_leaders(w, produce_to);
    w->records++;
}

/* Returns how many records there are. */
static int check_records(int partition, struct slice records)
{
    struct batch_view batch;
    char text[WORDS];
    int n = 0;

    for (; batch_next(&records, &batch) == E_OK; n++) {
        struct record_iter it;
        struct record r;

        record_iter_open(&it, NULL, NULL, &batch, batch.len);
        SIM_CHECK(record_next(&it, &r) == E_OK && r.offset == n &&
                      slice_eq(r.value, value_of(text, partition, n)),
                  "partition %d has a wrong record at offset %d", partition, n);
        record_iter_close(&it);
    }
    return n;
}

static void fetch_from(struct world *w, int broker)
{
    struct FetchRequest *in = caller_in(&w->client, API_Fetch);
    struct arena *a = &w->client.ask.arena;

    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, w->partitions / EACH);
    for (int t = 0; t < in->topics.n; t++) {
        struct FetchRequest_FetchTopic *topic = &in->topics.v[t];

        topic->topic = topic_name(w, t);
        PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, topic->partitions, EACH);
        topic->partitions.n = 0;
        for (int i = t * EACH; i < (t + 1) * EACH; i++) {
            if (!is_due(w, i, broker))
                continue;
            topic->partitions.v[topic->partitions.n].partition = i % EACH;
            topic->partitions.v[topic->partitions.n++].partition_max_bytes = 1 << 20;
        }
    }
    const struct FetchResponse *out = caller_request(&w->client, broker, 12, in);
    for (int t = 0; out && t < out->responses.n; t++) {
        for (int i = 0; i < out->responses.v[t].partitions.n; i++) {
            const struct FetchResponse_PartitionData *p = &out->responses.v[t].partitions.v[i];
            struct partition_view *view = view_of(w, out->responses.v[t].topic, p->partition_index);

            view->done = !p->error_code && check_records((int)(view - w->views), p->records) == w->records;
        }
    }
}

static void consume(struct world *w)
{
    ask_leaders(w, fetch_from);
}

static void run_client(struct caller *c)
{
    struct world *w = container_of(c, struct world, client);

    for (;; caller_sleep(c, NS_PER_MS)) {
        if (w->step)
            w->step(w);
        w->step = NULL;
    }
}

static bool step_ended(void *arg)
{
    return !((const struct world *)arg)->step;
}

static void run_step(struct world *w, void (*step)(struct world *w), const char *promise)
{
    w->step = step;
    SIM_CHECK(sim_run(w->s, step_ended, w, STEP_NS), "not in time: %s", promise);
}

/* ---- figures ---- */

static void count_traffic(void *arg, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                          struct slice bytes)
{
    struct world *w = arg;

    if (from == CLIENT || to == CLIENT)
        return;
    w->traffic.bytes += (int64_t)bytes.len;
    if (conn >= w->n_readers) {
        w->readers = realloc(w->readers, 2 * (conn + 1) * sizeof(*w->readers));
        while (w->n_readers < 2 * (conn + 1))
            w->readers[w->n_readers++] = (struct frame_reader){0};
    }
    struct frame_reader *r = &w->readers[conn];
    for (size_t i = 0; dialler && i < bytes.len; i++) {
        if (r->left > 0 && r->have == 0) {
            r->left--;
            continue;
        }
        r->left = r->left << 8 | bytes.p[i];
        r->have = (r->have + 1) % 4;
        w->traffic.requests += r->have == 0;
    }
}

/* Returns the traffic of one second, on average since the last call. */
static struct traffic take_traffic(struct world *w)
{
    struct traffic t = w->traffic;
    int64_t ms = (sim_now(w->s) - t.since) / NS_PER_MS;

    w->traffic = (struct traffic){.since = sim_now(w->s)};
    return (struct traffic){.requests = t.requests * 1000 / ms, .bytes = t.bytes * 1000 / ms};
}

static int active_controller(const struct world *w)
{
    return control_quorum_view(weir_node_control(w->nodes[1])).leader;
}

struct figures {
    int connections, controller_connections; /* of the broker that has most, and of the active controller */
    size_t heap_bytes;                       /* of the broker that has most */
    struct traffic idle, failover;
};

static void measure_idle(struct world *w, struct figures *f)
{
    (void)sim_run(w->s, NULL, NULL, IDLE_NS);
    (void)take_traffic(w);
    (void)sim_run(w->s, NULL, NULL, IDLE_NS);
    f->idle = take_traffic(w);
    f->controller_connections = sim_connections(w->s, active_controller(w));
    for (int i = VOTERS + 1; i <= w->brokers; i++) {
        int connections = sim_connections(w->s, i);
        size_t heap_bytes = heap_used(io_heap(w->nodes[i]->io));

        f->connections = max(connections, f->connections);
        f->heap_bytes = max(heap_bytes, f->heap_bytes);
    }
}

/* ---- the scenario ---- */

/* Returns the traffic in the second after the kill, or until all partitions have leaders if that takes longer. */
static struct traffic fail_over(struct world *w, int victim)
{
    int64_t second_later = sim_now(w->s) + NS_PER_S;

    w->traffic = (struct traffic){.since = sim_now(w->s)};
    w->killed = victim;
    weir_node_crash(w->nodes[victim], SIM_PROCESS);
    run_step(w, await_partitions, "every partition gets a new leader");
    if (sim_now(w->s) < second_later)
        (void)sim_run(w->s, NULL, NULL, second_later - sim_now(w->s));
    struct traffic traffic = take_traffic(w);
    run_step(w, consume, "the new leaders have all records");
    run_step(w, produce, "the new leaders accept records");
    w->killed = 0;
    weir_node_start(w->nodes[victim]);
    run_step(w, await_partitions, "every ISR is full again");
    run_step(w, consume, "all records are there");
    return traffic;
}

static struct figures run(struct sim *s, int brokers, int partitions)
{
    static const char *const sets[] = {
        "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093"};
    struct world w = {.s = s, .brokers = brokers, .partitions = partitions, .producer_id = -1};
    struct io *io = sim_node(s, CLIENT);
    struct figures f = {0};

    w.views = calloc((size_t)partitions, sizeof(*w.views));
    sim_calm(s);
    sim_tap_set(s, count_traffic, &w);
    for (int i = 1; i <= brokers; i++) {
        w.nodes[i] = weir_node_new_as(s, i, i <= VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER, 1, sets, 1);
        weir_node_start(w.nodes[i]);
    }
    for (int i = 1; i <= brokers; i++)
        SIM_CHECK(sim_run(s, weir_node_ready, w.nodes[i], STEP_NS), "node %d doesn't become ready", i);
    caller_start(&w.client, s, io, loop_start(io, LOOP_NET, "client"), brokers, run_client);
    run_step(&w, create_topics, "the topics are created");
    run_step(&w, await_partitions, "every partition has a leader and a full ISR");
    run_step(&w, produce, "every partition accepts a record");
    run_step(&w, consume, "all records are there");
    measure_idle(&w, &f);
    f.failover = fail_over(&w, VOTERS + 1);
    (void)fail_over(&w, active_controller(&w));
    sim_tap_set(s, NULL, NULL);
    sim_crash(s, CLIENT, SIM_PROCESS);
    caller_drop(&w.client);
    for (int i = 1; i <= brokers; i++)
        weir_node_drop(w.nodes[i]);
    free(w.views);
    free(w.readers);
    return f;
}

void failover_measure(struct sim *s, int brokers, int partitions)
{
    struct figures f = run(s, brokers, partitions);

    printf("connections of a broker         %d\n", f.connections);
    printf("  of the active controller      %d\n", f.controller_connections);
    printf("requests a second, idle         %lld (%lld KB)\n", (long long)f.idle.requests,
           (long long)f.idle.bytes / 1000);
    printf("  after a broker is killed      %lld (%lld KB)\n", (long long)f.failover.requests,
           (long long)f.failover.bytes / 1000);
    printf("heap of a broker                %.1f MiB\n", (double)f.heap_bytes / (1 << 20));
}

void scenario_failover(struct sim *s)
{
    int brokers = FAILOVER_BROKERS_MIN + (int)sim_below(s, 8);

    (void)run(s, brokers, (1 + (int)sim_below(s, 3)) * EACH);
}
