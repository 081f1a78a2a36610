/* Topics that insist on schemas. One node has the topic t and three serving loops, and another one has the only replica of _schemas. */
#include "base/text/text.h"
#include "broker/services/registry/state/registry.h"
#include "broker/services/registry/validation/subject_cache.h"
#include "proto/bigend.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/Produce.h"
#include "proto/schema/Registry.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include <limits.h>
#include <stdlib.h>

enum { BROKER, REGISTRY }; /* indexes of nodes */
enum { LOOPS = 3, PRODUCERS = 12, UNKNOWN_ID = 999, FOR_THE_POOL = 3 << 20 };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
    struct arena arena;
    struct wire wires[PRODUCERS];
    struct wire_request requests[PRODUCERS];
    int n_pending;
    int n_schemas;
    int n_questions; /* of the broker, about t-value */
    int32_t id;      /* of version 1 of t-value */
};

/* A batch of two records. The first has neither a key nor a value. */
struct sending {
    struct slice key, value;
    enum codec codec;
    int connection, request, partition;
    int nth; /* batch of an idempotent producer; 0: it is none */
    struct world *w;
};

typedef const struct ProduceResponse_PartitionProduceResponse result;

static struct RegistryRequest *registry_in(struct world *w, enum registry_op op, const char *subject)
{
    struct RegistryRequest *in = wire_in(&w->nodes.requests[REGISTRY], API_Registry);

    in->operation = (int8_t)op;
    in->subject = SLICE(subject);
    return in;
}

static const struct RegistryResponse *ask_registry(struct world *w, const struct RegistryRequest *in)
{
    const struct RegistryResponse *out = three_nodes_request(&w->nodes, REGISTRY, in);

    CHECK_EQ(out->error_code, 0);
    CHECK_EQ(out->status, 0);
    return out;
}

static int32_t register_schema(struct world *w, const char *subject)
{
    const char *text =
        arena_printf(&w->arena, "{\"type\":\"fixed\",\"name\":\"f\",\"size\":%d}", ++w->n_schemas);
    const struct RegistryResponse *out;
    int64_t fingerprint = 0;

    for (int i = 0; i < 2; i++, fingerprint = out->fingerprint) {
        struct RegistryRequest *in = registry_in(w, REGISTRY_REGISTER, subject);

        in->text = in->normalized_text = SLICE(text);
        in->fingerprint = fingerprint;
        out = ask_registry(w, in);
    }
    CHECK(out->may_have_written);
    return out->entries.v[0].id;
}

static void create_registry_topic(struct three_nodes *w)
{
    const void *in =
        WIRE_BUILD(&w->requests[0], CreateTopics, .topic = REGISTRY_TOPIC,
                   .brokers = {(int32_t[]){REGISTRY + 1}, 1}, .settings = "cleanup.policy=compact");

    CHECK_EQ(((const struct CreateTopicsResponse *)three_nodes_request(w, 0, in))->topics.v[0].error_code, 0);
}

static void on_response(struct wire_request *r)
{
    ((struct world *)r->arg)->n_pending--;
}

static void connect_producers(struct loop *loop, void *arg)
{
    const struct addr to = sim_addr(BROKER + 1, WEIR_NODE_PORT);
    struct world *w = arg;

    for (int i = 0; i < PRODUCERS; i++) {
        wire_init(&w->wires[i], w->nodes.client, loop);
        wire_dial(&w->wires[i], &to);
        wire_request_init(&w->requests[i], w->nodes.client);
        w->requests[i].done = on_response;
        w->requests[i].arg = w;
    }
}

static void cut_producers(struct loop *loop, void *arg)
{
    for (int i = 0; i < PRODUCERS; i++)
        wire_cut(&((struct world *)arg)->wires[i]);
}

static void count_questions(void *arg, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                            struct slice bytes)
{
    for (size_t i = 0; from == BROKER + 1 && to == REGISTRY + 1 && i + 7 <= bytes.len; i++)
        ((struct world *)arg)->n_questions += memcmp(bytes.p + i, "t-value", 7) == 0;
}

static struct world *world_new(void)
{
    static const char *const settings[] = {"num.serving.threads=3", "schema.registry.listener=:8081"};
    struct world *w = calloc(1, sizeof(*w));

    three_nodes_init_with(&w->nodes, 1, settings, 2);
    arena_init(&w->arena, io_heap(w->nodes.client), SIZE_MAX);
    create_registry_topic(&w->nodes);
    w->topic = three_nodes_topic(&w->nodes, LOOPS, 1, "confluent.value.schema.validation", "true");
    CHECK(sim_call(w->nodes.sim, w->nodes.client, LOOP_NET, connect_producers, w));
    three_nodes_run(&w->nodes, 500);
    w->id = register_schema(w, "t-value");
    sim_tap_set(w->nodes.sim, count_questions, w);
    return w;
}

/* The broker's clean stop shows that nothing has leaked. */
static void world_drop(struct world *w)
{
    three_nodes_stop(&w->nodes, BROKER);
    CHECK_OK(w->nodes.v[BROKER]->why);
    three_nodes_run(&w->nodes, 100);
    for (int i = 0; i < PRODUCERS; i++)
        wire_request_drop(&w->requests[i]);
    arena_drop(&w->arena);
    three_nodes_drop(&w->nodes);
    free(w);
}

static struct slice with_id(struct world *w, int32_t id, size_t more)
{
    uint8_t *p = arena_alloc(&w->arena, 5 + more);

    put_be32(p + 1, (uint32_t)id);
    return slice_of(p, 5 + more);
}

static struct ProduceRequest_PartitionProduceData partition_data(struct world *w, struct sending s)
{
    const struct batch_record records[] = {{.timestamp = -1},
                                           {.timestamp = -1, .key = s.key, .value = s.value}};
    struct codec_cache *codecs = codec_cache_new(w->arena.heap);
    struct ProduceRequest_PartitionProduceData data = {.index = s.partition};
    struct bytes batch = {.heap = w->arena.heap};
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.v = records;
    spec.n = 2;
    spec.codec = s.codec;
    spec.level = INT_MIN;
    if (s.nth > 0) {
        spec.producer_id = spec.producer_epoch = 1;
        spec.base_sequence = (s.nth - 1) * spec.n;
    }
    batch_build(codecs, &spec, &batch);
    data.records = arena_copy(&w->arena, bytes_slice(&batch));
    bytes_drop(&batch);
    codec_cache_drop(codecs);
    return data;
}

static void send_on_loop(struct loop *loop, void *arg)
{
    const struct sending *s = arg;
    struct ProduceRequest *in = wire_in(&s->w->requests[s->request], API_Produce);
    struct ProduceRequest_PartitionProduceData data = partition_data(s->w, *s);
    struct ProduceRequest_TopicProduceData topic = {.topic_id = s->w->topic,
                                                    .partition_data = {.v = &data, .n = 1}};

    in->acks = 1;
    in->topic_data.v = &topic;
    in->topic_data.n = 1;
    CHECK(wire_send(&s->w->wires[s->connection], &s->w->requests[s->request], -1, in));
}

static void send_batch(struct world *w, struct sending s)
{
    s.w = w;
    w->n_pending++;
    CHECK(sim_call(w->nodes.sim, w->nodes.client, LOOP_NET, send_on_loop, &s));
}

static bool has_all_responses(void *arg)
{
    return ((struct world *)arg)->n_pending == 0;
}

static result *await_result(struct world *w, int request)
{
    CHECK(sim_run(w->nodes.sim, has_all_responses, w, 2500 * NS_PER_MS));
    CHECK_OK(w->requests[request].err);
    return ((struct ProduceResponse *)w->requests[request].out)->responses.v[0].partition_responses.v;
}

static result *produce_batch(struct world *w, struct sending s)
{
    send_batch(w, s);
    return await_result(w, s.request);
}

static enum err produce_id(struct world *w, int32_t id)
{
    return err_of_wire(produce_batch(w, (struct sending){.value = with_id(w, id, 0)})->error_code);
}

static void send_from_all(struct world *w, int32_t id)
{
    for (int i = 0; i < PRODUCERS; i++)
        send_batch(w, (struct sending){
                          .value = with_id(w, id, 0), .connection = i, .request = i, .partition = i % LOOPS});
}

static void check_all_get(struct world *w, int32_t id, enum err err)
{
    send_from_all(w, id);
    for (int i = 0; i < PRODUCERS; i++)
        CHECK_EQ(await_result(w, i)->error_code, err_wire(err));
}

static void check_refused(struct world *w, struct sending s, const char *message)
{
    result *r = produce_batch(w, s);

    CHECK_EQ(r->error_code, err_wire(E_INVALID_RECORD));
    CHECK_STR(arena_str(&w->arena, r->error_message), message);
    CHECK(r->record_errors.n == 1 && r->record_errors.v[0].batch_index == 1);
}

static const struct {
    enum codec codec;
    size_t bytes;
} BATCHES[] = {{CODEC_NONE, 0}, {CODEC_GZIP, 100}, {CODEC_ZSTD, FOR_THE_POOL}};

/* A batch is stored only if each value is null or has an id of the topic's subject. A refusal names the record and the reason. */
TEST_EACH(schema_validation, only_ids_of_the_subject_pass, BATCHES)
{
    struct world *w = world_new();
    struct sending s = {.key = SLICE("any"), .codec = row->codec};

    s.value = with_id(w, register_schema(w, "other-value"), row->bytes);
    check_refused(w, s, "The value of record 1 has the id 2, which isn't a schema of the subject 't-value'");
    s.value = SLICE("plain text");
    check_refused(w, s,
                  "The value of record 1 doesn't begin with a schema id; the topic requires one of the "
                  "subject 't-value'");
    s.value = with_id(w, register_schema(w, "t-value"), row->bytes);
    CHECK_EQ(produce_batch(w, s)->base_offset, 0);
    world_drop(w);
}

/* Keys and values each have their own setting and their own subject. */
TEST(schema_validation, keys_and_values_are_separate)
{
    struct world *w = world_new();
    const struct slice key = with_id(w, register_schema(w, "t-key"), 0), value = with_id(w, w->id, 0);

    three_nodes_set(&w->nodes, "confluent.key.schema.validation", "TRUE");
    CHECK_EQ(produce_batch(w, (struct sending){.key = key, .value = value})->error_code, 0);
    check_refused(w, (struct sending){.key = value, .value = value},
                  "The key of record 1 has the id 1, which isn't a schema of the subject 't-key'");
    three_nodes_set(&w->nodes, "confluent.value.schema.validation", "false");
    w->n_questions = 0;
    CHECK_EQ(produce_batch(w, (struct sending){.key = key, .value = key})->error_code, 0);
    CHECK_EQ(w->n_questions, 0);
    world_drop(w);
}

/* Each batch of a request gets its own verdict, also if the topic compresses them anew. */
TEST(schema_validation, batches_of_a_request_are_independent)
{
    struct world *w = world_new();
    const struct slice values[] = {SLICE_NULL, SLICE("text"), with_id(w, UNKNOWN_ID, 0),
                                   with_id(w, w->id, 0)};
    const int64_t offsets[] = {0, -1, -1, 2};
    struct ProduceRequest_PartitionProduceData data[4];
    const struct ProduceResponse *out;
    struct ProduceRequest *in;

    three_nodes_set(&w->nodes, "compression.type", "lz4");
    for (int i = 0; i < 4; i++)
        data[i] = partition_data(w, (struct sending){.value = values[i]});
    in = three_nodes_produce_in(&w->nodes, BROKER, w->topic, 0, 1, 1);
    in->topic_data.v[0].partition_data.v = data;
    in->topic_data.v[0].partition_data.n = 4;
    out = three_nodes_request(&w->nodes, BROKER, in);
    for (int i = 0; i < 4; i++)
        CHECK_EQ(out->responses.v[0].partition_responses.v[i].base_offset, offsets[i]);
    world_drop(w);
}

/* An id that has just been refused passes on every loop as soon as it is registered. */
TEST(schema_validation, a_new_schema_passes_at_once)
{
    struct world *w = world_new();

    check_all_get(w, w->id + 1, E_INVALID_RECORD);
    CHECK_EQ(register_schema(w, "t-value"), w->id + 1);
    check_all_get(w, w->id + 1, E_OK);
    world_drop(w);
}

/* An answer that the registry gave before a schema was registered doesn't refuse that schema. */
TEST(schema_validation, a_late_answer_refuses_no_newer_schema)
{
    struct world *w = world_new();

    CHECK_OK(produce_id(w, w->id));
    three_nodes_run(&w->nodes, 1500);
    sim_link(w->nodes.sim, REGISTRY + 1, BROKER + 1,
             &(struct sim_link){.net = {200 * NS_PER_MS, 200 * NS_PER_MS}});
    CHECK_OK(produce_id(w, w->id));
    three_nodes_run(&w->nodes, 20);
    CHECK_EQ(w->n_questions, 2);
    CHECK_OK(produce_id(w, register_schema(w, "t-value")));
    world_drop(w);
}

/* A batch that waits for the registry isn't overtaken by the later ones of its connection. */
TEST_EACH(schema_validation, batches_keep_their_order, BATCHES)
{
    struct world *w = world_new();

    CHECK_OK(produce_id(w, w->id));
    send_batch(w, (struct sending){.value = with_id(w, register_schema(w, "t-value"), row->bytes),
                                   .codec = row->codec});
    send_batch(w, (struct sending){.value = with_id(w, w->id, 0), .request = 1});
    CHECK_EQ(await_result(w, 0)->base_offset, 2);
    CHECK_EQ(await_result(w, 1)->base_offset, 4);
    world_drop(w);
}

static const bool BOTH[] = {false, true};

/* A deleted schema is refused after three seconds, whether or not it was used meanwhile. */
TEST_EACH(schema_validation, a_deletion_takes_effect, BOTH)
{
    struct world *w = world_new();

    check_all_get(w, w->id, E_OK);
    ask_registry(w, registry_in(w, REGISTRY_DELETE, "t-value"));
    for (int i = 0; i < 10; i++) {
        if (*row)
            send_from_all(w, w->id);
        three_nodes_run(&w->nodes, 300);
    }
    check_all_get(w, w->id, E_INVALID_RECORD);
    world_drop(w);
}

/* While the registry is dead or hangs, known ids pass, and others get an error that producers retry. */
TEST_EACH(schema_validation, known_ids_outlast_the_registry, BOTH)
{
    struct world *w = world_new();
    int32_t unseen;

    check_all_get(w, w->id, E_OK);
    unseen = register_schema(w, "t-value");
    three_nodes_run(&w->nodes, 5000);
    if (*row)
        sim_pause(w->nodes.sim, REGISTRY + 1, true);
    else
        weir_node_crash(w->nodes.v[REGISTRY], SIM_PROCESS);
    for (int seconds = 0; seconds < 6; seconds++) {
        three_nodes_run(&w->nodes, 1000 * seconds);
        check_all_get(w, w->id, E_OK);
        check_all_get(w, unseen, E_NOT_ENOUGH_REPLICAS);
    }
    CHECK(slice_starts_with(await_result(w, 0)->error_message,
                            "The schema id 2 can't be checked now. The registry isn't available"));
    if (*row)
        sim_pause(w->nodes.sim, REGISTRY + 1, false);
    else
        weir_node_start(w->nodes.v[REGISTRY]);
    three_nodes_run(&w->nodes, 15000);
    check_all_get(w, unseen, E_OK);
    world_drop(w);
}

/* The log would take a new producer's second batch, and then refuse its first. */
TEST(schema_validation, no_batch_overtakes_a_postponed_first_one)
{
    struct world *w = world_new();
    const struct sending first = {.value = with_id(w, w->id, 0), .nth = 1},
                         second = {.value = first.value, .nth = 2};

    sim_pause(w->nodes.sim, REGISTRY + 1, true);
    CHECK_EQ(produce_batch(w, first)->error_code, err_wire(E_NOT_ENOUGH_REPLICAS));
    sim_pause(w->nodes.sim, REGISTRY + 1, false);
    three_nodes_run(&w->nodes, 15000);
    CHECK_EQ(produce_batch(w, second)->error_code, err_wire(E_NOT_ENOUGH_REPLICAS));
    CHECK_EQ(produce_batch(w, first)->error_code, 0);
    CHECK_EQ(produce_batch(w, second)->error_code, 0);
    world_drop(w);
}

/* A steady producer never waits for the registry, not even if that hangs. */
TEST(schema_validation, a_steady_producer_never_waits)
{
    struct world *w = world_new();

    CHECK_OK(produce_id(w, w->id));
    for (int i = 0; i < 40; i++) {
        const int64_t sent_at = sim_now(w->nodes.sim);

        CHECK_OK(produce_id(w, w->id));
        CHECK(sim_now(w->nodes.sim) - sent_at < 50 * NS_PER_MS);
        if (i == 5)
            sim_pause(w->nodes.sim, REGISTRY + 1, true);
        three_nodes_run(&w->nodes, 400);
    }
    sim_pause(w->nodes.sim, REGISTRY + 1, false);
    world_drop(w);
}

/* However many unknown ids come, each loop asks the registry at most 20 times a second. */
TEST(schema_validation, unknown_ids_dont_flood_the_registry)
{
    struct world *w = world_new();
    const int64_t end = sim_now(w->nodes.sim) + NS_PER_S;

    for (int32_t id = UNKNOWN_ID; sim_now(w->nodes.sim) < end; id++)
        check_all_get(w, id, E_INVALID_RECORD);
    CHECK(w->n_questions > 0 && w->n_questions <= LOOPS * 22);
    world_drop(w);
}

struct filling {
    struct msg msg;
    struct net_loop *net;
};

static void use_many_subjects(struct msg *msg)
{
    struct net_loop *net = container_of(msg, struct filling, msg)->net;
    struct arena a;

    arena_init(&a, net->node->heap, SIZE_MAX);
    for (int i = 0; i < 40000; i++, arena_reset(&a)) {
        const char *topic = arena_printf(&a, "%0200d", i);

        subject_use_end(subject_use_begin(net->subjects, SLICE(topic), RECORD_VALUE, 0, &a));
    }
    arena_drop(&a);
}

static void fill_cache(struct loop *loop, void *arg)
{
    struct filling *f = arg;

    loop_post(f->net->loop, &f->msg, use_many_subjects);
}

/* One user's subjects fill the cache only up to its limit, and evict no ids of another user. */
TEST(schema_validation, the_cache_is_bounded)
{
    struct world *w = world_new();
    const struct node *node = w->nodes.v[BROKER]->node;
    struct filling f = {.net = node->serving->v[0]->net};

    check_all_get(w, w->id, E_OK);
    const size_t before = heap_used(node->heap);
    CHECK(sim_call(w->nodes.sim, node->io, LOOP_NET, fill_cache, &f));
    three_nodes_stop(&w->nodes, REGISTRY);
    check_all_get(w, w->id, E_OK);
    CHECK(heap_used(node->heap) > before + (6 << 20) && heap_used(node->heap) < before + (10 << 20));
    world_drop(w);
}

/* A broker stops cleanly while batches wait for the registry, whether or not their producers have left. */
TEST_EACH(schema_validation, a_stop_ends_the_waits, BOTH)
{
    struct world *w = world_new();

    sim_link(w->nodes.sim, REGISTRY + 1, BROKER + 1,
             &(struct sim_link){.net = {400 * NS_PER_MS, 400 * NS_PER_MS}});
    send_from_all(w, w->id);
    three_nodes_run(&w->nodes, 10);
    CHECK_EQ(w->n_pending, PRODUCERS);
    if (*row)
        CHECK(sim_call(w->nodes.sim, w->nodes.client, LOOP_NET, cut_producers, w));
    world_drop(w);
}
