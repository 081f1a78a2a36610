#include "node_world.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tests/sim/clients/produce_request.h"
#include <stdio.h>
#include <stdlib.h>

static const int64_t START_MS = 20000;

static void request_done(struct wire_request *a)
{
    struct node_world *w = a->arg;

    w->end = a->err;
    w->responded[a - w->requests] = true;
}

static void client_begin(struct loop *loop, void *arg)
{
    struct node_world *w = arg;

    w->loop = loop;
    for (int i = 0; i < NODE_WIRES; i++) {
        wire_init(&w->wires[i], w->client, loop);
        wire_request_init(&w->requests[i], w->client);
        w->requests[i].done = request_done;
        w->requests[i].arg = w;
    }
}

static void client_dial(struct loop *loop, void *arg)
{
    struct node_world *w = arg;
    struct addr to = sim_addr(1, WEIR_NODE_PORT);

    for (int i = 0; i < NODE_WIRES; i++)
        if (!w->wires[i].dialled)
            wire_dial(&w->wires[i], &to);
}

static bool client_open(void *arg)
{
    const struct node_world *w = arg;

    for (int i = 0; i < NODE_WIRES; i++)
        if (!w->wires[i].open)
            return false;
    return true;
}

static bool client_closed(void *arg)
{
    const struct node_world *w = arg;

    for (int i = 0; i < NODE_WIRES; i++)
        if (w->wires[i].dialled)
            return false;
    return true;
}

static void client_cut(struct loop *loop, void *arg)
{
    struct node_world *w = arg;

    for (int i = 0; i < NODE_WIRES; i++)
        wire_cut(&w->wires[i]);
}

void node_run(struct node_world *w, int64_t ms)
{
    (void)sim_run(w->sim, NULL, NULL, ms * 1000000);
}

bool node_world_try(struct node_world *w)
{
    weir_node_start(w->whole);
    CHECK(sim_run(w->sim, weir_node_up, w->whole, START_MS * 1000000));
    if (!w->whole->ready) {
        CHECK(sim_run(w->sim, weir_node_over, w->whole, START_MS * 1000000));
        return false;
    }
    CHECK(sim_call(w->sim, w->client, LOOP_NET, client_dial, w));
    CHECK(sim_run(w->sim, client_open, w, START_MS * 1000000));
    return true;
}

void node_world_start(struct node_world *w)
{
    if (!node_world_try(w))
        test_fail(__FILE__, __LINE__, "the node did not start: %s", w->whole->text);
}

struct node_world *node_world_with(const struct sim_options *o, int n_dirs, const char *const *sets,
                                   int n_sets)
{
    struct node_world *w = calloc(1, sizeof(*w));

    w->sim = sim_new_with(o);
    w->whole = weir_node_new(w->sim, 1, n_dirs, sets, n_sets);
    w->client = sim_node(w->sim, NODE_CLIENT);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, client_begin, w));
    node_world_start(w);
    return w;
}

struct node_world *node_world_new(uint64_t seed, int n_dirs, const char *const *sets, int n_sets)
{
    struct sim_options o = sim_plain(seed);

    return node_world_with(&o, n_dirs, sets, n_sets);
}

void node_world_stop(struct node_world *w)
{
    weir_node_stop(w->whole);
    CHECK(sim_run(w->sim, weir_node_over, w->whole, START_MS * 1000000));
    if (w->whole->why)
        test_fail(__FILE__, __LINE__, "the stop says: %s", w->whole->text);
    CHECK(sim_run(w->sim, client_closed, w, START_MS * 1000000));
}

void node_world_crash(struct node_world *w, enum sim_crash how)
{
    weir_node_crash(w->whole, how);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, client_cut, w));
    CHECK(sim_run(w->sim, client_closed, w, START_MS * 1000000));
}

void node_world_drop(struct node_world *w)
{
    if (w->whole->io)
        node_world_stop(w);
    weir_node_drop(w->whole);
    sim_crash(w->sim, NODE_CLIENT, SIM_PROCESS);
    sim_drop(w->sim);
    free(w);
}

/* ---- sending requests ---- */

void *node_in(struct node_world *w, int i, int16_t key)
{
    return wire_in(&w->requests[i], key);
}

struct sending {
    struct node_world *w;
    int i, version;
    const void *in;
};

static void send_run(struct loop *loop, void *arg)
{
    struct sending *s = arg;

    CHECK(wire_send(&s->w->wires[s->i], &s->w->requests[s->i], s->version, s->in));
}

void node_send(struct node_world *w, int i, int version, const void *in)
{
    struct sending s = {.w = w, .i = i, .version = version, .in = in};

    w->responded[i] = false;
    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_run, &s));
}

bool node_has_response(const struct node_world *w, int i)
{
    return w->responded[i];
}

struct waiting {
    const struct node_world *w;
    int i;
};

static bool has_response(void *arg)
{
    const struct waiting *x = arg;

    return x->w->responded[x->i];
}

void *node_wait(struct node_world *w, int i, int64_t ms)
{
    struct waiting x = {w, i};

    CHECK(sim_run(w->sim, has_response, &x, ms * 1000000));
    CHECK_OK(w->end);
    return w->requests[i].out;
}

void *node_request(struct node_world *w, int i, int version, const void *in)
{
    node_send(w, i, version, in);
    return node_wait(w, i, 5000);
}

/* ---- common requests ---- */

int16_t node_topic(struct node_world *w, const char *name, int partitions, const struct node_setting *v,
                   int n)
{
    struct CreateTopicsRequest *in =
        WIRE_BUILD(&w->requests[0], CreateTopics, .topic = name, .partitions = partitions);
    const struct CreateTopicsResponse *out;

    for (int i = 0; i < n; i++)
        add_topic_setting(&w->requests[0].arena, in, v[i].name, v[i].value);
    out = node_request(w, 0, -1, in);
    CHECK_EQ(out->topics.n, 1);
    return out->topics.v[0].error_code;
}

int16_t node_delete_topic(struct node_world *w, const char *name)
{
    const struct DeleteTopicsResponse *out =
        node_request(w, 0, -1, WIRE_BUILD(&w->requests[0], DeleteTopics, .topic = name));

    return out->responses.v[0].error_code;
}

int16_t node_alter(struct node_world *w, int wire, enum config_resource type, const char *resource,
                   const char *name, const char *value)
{
    const void *in = WIRE_BUILD(&w->requests[wire], IncrementalAlterConfigs, .type = type,
                                .resource = resource, .name = name, .value = value);
    const struct IncrementalAlterConfigsResponse *out = node_request(w, wire, -1, in);

    return out->responses.v[0].error_code;
}

const struct DeleteRecordsResponse_DeleteRecordsPartitionResult *node_delete_records(struct node_world *w,
                                                                                     const char *topic,
                                                                                     int partition,
                                                                                     int64_t before)
{
    const void *in = WIRE_BUILD(&w->requests[0], DeleteRecords, .topic = topic, .partition = partition,
                                .before = before, .timeout_ms = 1000);
    const struct DeleteRecordsResponse *out = node_request(w, 0, -1, in);

    return &out->topics.v[0].partitions.v[0];
}

static void batch_bytes(struct arena *a, const struct node_batch *b, int64_t now_ms, struct bytes *out)
{
    struct batch_record *v = arena_array(a, struct batch_record, b->n);
    struct batch_spec spec;

    batch_spec_init(&spec);
    for (int i = 0; i < b->n; i++) {
        char *text = arena_alloc(a, 16 + b->fill);
        int len = snprintf(text, 16, "v%d", b->first + i);
        memset(text + len, '.', b->fill);
        v[i].timestamp = now_ms;
        v[i].key = b->key ? SLICE(b->key) : SLICE_NULL;
        v[i].value = slice_of(text, (size_t)len + b->fill);
    }
    spec.v = v;
    spec.n = b->n;
    spec.producer_id = b->producer_id;
    spec.producer_epoch = b->producer_id < 0 ? -1 : b->epoch;
    spec.base_sequence = b->producer_id < 0 ? -1 : b->sequence;
    spec.attributes = b->transactional_id ? BATCH_TRANSACTIONAL : 0;
    batch_build(NULL, &spec, out);
}

void node_produce_make(struct node_world *w, int i, const char *topic, int partition, int16_t acks,
                       const struct node_batch *b, const void **in_out)
{
    struct ProduceRequest *in = wire_produce_in(&w->requests[i], acks, 1000);
    struct arena *a = &w->requests[i].arena;
    struct bytes bytes;

    in->transactional_id = b->transactional_id ? SLICE(b->transactional_id) : SLICE_NULL;
    bytes_init(&bytes, io_heap(w->client));
    batch_bytes(a, b, io_wall_ms(w->client), &bytes);
    wire_produce_add(&w->requests[i], in, SLICE(topic), partition, arena_copy(a, bytes_slice(&bytes)));
    bytes_drop(&bytes);
    *in_out = in;
}

struct ProduceResponse_PartitionProduceResponse *node_produce(struct node_world *w, const char *topic,
                                                              int partition, const struct node_batch *b)
{
    struct ProduceResponse *out;
    const void *in;

    node_produce_make(w, 0, topic, partition, -1, b, &in);
    out = node_request(w, 0, 9, in);
    CHECK_EQ(out->responses.n, 1);
    CHECK_EQ(out->responses.v[0].partition_responses.n, 1);
    return &out->responses.v[0].partition_responses.v[0];
}

void *node_fetch_in(struct node_world *w, int i, const char *topic, int partition, int64_t offset,
                    int wait_ms, int min_bytes)
{
    return WIRE_BUILD(&w->requests[i], Fetch, .topic = topic, .partition = partition, .offset = offset,
                      .max_wait_ms = wait_ms, .min_bytes = min_bytes, .max_bytes = 1 << 20);
}

struct FetchResponse_PartitionData *node_fetched(const void *fetch_response)
{
    const struct FetchResponse *out = fetch_response;

    CHECK_EQ(out->error_code, 0);
    CHECK_EQ(out->responses.n, 1);
    CHECK_EQ(out->responses.v[0].partitions.n, 1);
    return &out->responses.v[0].partitions.v[0];
}

int node_records(struct node_world *w, const struct FetchResponse_PartitionData *p, int64_t offset, int first)
{
    struct slice rest = p->records;
    struct batch_view v;
    int n = 0;

    CHECK_EQ(p->error_code, 0);
    while (batch_next(&rest, &v) == E_OK) {
        struct record_iter it;
        struct record r;
        CHECK(batch_crc_ok(&v));
        record_iter_open(&it, io_heap(w->client), NULL, &v, 1 << 20);
        while (record_next(&it, &r) == E_OK) {
            char want[16];
            int len = snprintf(want, sizeof(want), "v%d", first + n);
            if (r.offset < offset)
                continue;
            CHECK_EQ(r.offset, offset + n);
            CHECK(r.value.len >= (size_t)len && memcmp(r.value.p, want, (size_t)len) == 0);
            n++;
        }
        record_iter_close(&it);
    }
    return n;
}

int64_t node_offset(struct node_world *w, const char *topic, int partition, int64_t timestamp)
{
    const void *in = WIRE_BUILD(&w->requests[0], ListOffsets, .topic = topic, .partition = partition,
                                .timestamp = timestamp);
    const struct ListOffsetsResponse *out = node_request(w, 0, 9, in);

    CHECK_EQ(out->topics.n, 1);
    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
    return out->topics.v[0].partitions.v[0].offset;
}

void node_skip_damage(struct node_world *w, const char *topic)
{
    struct ScrubRequest *in = node_in(w, 0, API_Scrub);

    in->action = SCRUB_SKIP;
    in->topic = SLICE(topic);
    in->partition = 0;
    in->last_offset = INT32_MAX;
    CHECK_EQ(((const struct ScrubResponse *)node_request(w, 0, -1, in))->error_code, 0);
}

void node_pose_as_kafka(struct node_world *w)
{
    const struct node *node = w->whole->node;

    ((struct image_broker *)image_broker(node->serving->v[0]->image, node->id))->reg.n_features = 0;
}
