/* Whole nodes in the simulator, and a few clients that send them a sequence of valid requests (valid.h). The clients also act as
 * brokers and as a voter that have logged in. Between the requests, the active controller is made to write records that no correct
 * controller would (leader.h). Compaction and a restart follow each sequence.
 *
 * A finding is a report of a sanitizer, an assertion, a response that can't be decoded, a stack deeper than a loop's, an allocation
 * above 24 MB, a heap above HEAP_MAX, or a single node that can't start again.
 *
 *     input   steps of 32 bytes (struct step). The first one only chooses the cluster.
 *
 * FUZZ_REQUESTS=1 in the environment prints each request and response. With ASAN_OPTIONS=malloc_context_size=20, a
 * report says where the memory was allocated.
 * FUZZ_CANARY: fails when a member of a classic group gets an assignment. */
#include "broker/api/handlers.h"
#include "broker/control/controller/control_internal.h"
#include "leader.h"
#include "metadata/image_check.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/Produce.h"
#include "proto/schema/SyncGroup.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"
#include "voter_message.h"
#include <stdlib.h>

enum { NODE = 1, VOTERS_N = 3, CLIENTS_MACHINE = 9, REQUESTS_MAX = 32, HEAP_MAX = 256 << 20 };

/* Steps that aren't requests, numbered below the APIs' keys. */
enum { WAIT = -1, RESTART = -2, RECORDS = -3, DISCONNECT = -4, ANY_API = -5, END = -6 };

struct step {
    uint8_t kind; /* a row of the table of handlers; higher numbers stand for WAIT to DISCONNECT */
    uint8_t version;
    /* From the lowest bits on: the client, its group, and whether it prefers the controller port. */
    uint8_t client;
    uint8_t seed[5];
    uint8_t odd[ODD_BYTES];
};

struct client_request {
    struct wire_request request;
    struct client_state *client;
};

struct world {
    struct sim *s;
    struct weir_node *nodes[VOTERS_N];
    int nodes_n;
    struct io *io; /* of the clients */
    struct codec_cache *codecs;
    struct known known;
    struct wire wires[CLIENTS + 1]; /* the last one is to the controller port */
    int hello_opens;                /* wire.opens of the controller connection when it sent RaftHello */
    struct client_request requests[REQUESTS_MAX];
    bool print;
    bool has_odd_records; /* a node may refuse to start with them */

    /* The request that is being sent. */
    const struct step *step;
    const struct handler *handler;
    struct wire *wire;
    struct wire_request *request;
};

const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
    return "max_allocation_size_mb=24:quarantine_size_mb=32:malloc_context_size=0";
}

/* libFuzzer looks for the operands of comparisons in the input. They aren't there, and looking takes a third of the time. So the
 * linker sends those calls here. */
void ignore_comparison(void);
__attribute__((used)) void ignore_comparison(void)
{
}

static int handlers_n(void)
{
    int n = 0;

    for (const struct handler *h = handler_next(NULL); h; h = handler_next(h))
        n++;
    return n;
}

/* ---- Clients ---- */

static void print_message(struct wire_request *a, const struct proto_type *t, const void *msg)
{
    struct bytes b;

    bytes_init(&b, a->arena.heap);
    proto_json(t, a->version, msg, &b);
    printf("%s v%d %.*s\n", t->name, a->version, b.len < 1000 ? (int)b.len : 1000, (const char *)b.p);
    fflush(stdout);
    bytes_drop(&b);
}

static void on_response(struct wire_request *a)
{
    struct world *w = a->arg;

    if (a->err || a->silent)
        return;
    if (w->print)
        print_message(a, a->api->response, a->out);
    learn(&w->known, container_of(a, struct client_request, request)->client, a->api->response, a->out);
#ifdef FUZZ_CANARY
    ASSERT(a->api->key != API_SyncGroup || ((struct SyncGroupResponse *)a->out)->assignment.len == 0);
#endif
}

static void clients_init(struct loop *loop, void *arg)
{
    struct world *w = arg;

    w->codecs = codec_cache_new(io_heap(w->io));
    for (int i = 0; i <= CLIENTS; i++) {
        wire_init(&w->wires[i], w->io, loop);
        w->wires[i].client_id = "__admin_client"; /* may produce to the internal topics */
    }
    for (int i = 0; i < CLIENTS; i++)
        w->known.clients[i] = (struct client_state){
            .generation = -1, .producer_id = -1, .producer_epoch = -1, .broker_epoch = -1};
    for (int i = 0; i < REQUESTS_MAX; i++) {
        wire_request_init(&w->requests[i].request, w->io);
        w->requests[i].request.done = on_response;
        w->requests[i].request.arg = w;
    }
}

static void dial(struct loop *loop, void *arg)
{
    struct world *w = arg;
    struct addr to = sim_addr(NODE, w->wire == &w->wires[CLIENTS] ? WEIR_NODE_CONTROL_PORT : WEIR_NODE_PORT);

    if (!w->wire->dialled)
        wire_dial(w->wire, &to);
}

static bool dial_ended(void *arg)
{
    const struct wire *wire = arg;

    return wire->open || !wire->dialled;
}

static void disconnect(struct loop *loop, void *arg)
{
    wire_cut(arg);
}

/* Returns a request with defaults, and sets w->request. Returns NULL if too many requests are in flight. */
static void *request_new(struct world *w, int16_t key, int client)
{
    for (int i = 0; i < REQUESTS_MAX; i++)
        if (!w->requests[i].request.wire) {
            w->requests[i].client = &w->known.clients[client];
            w->request = &w->requests[i].request;
            w->request->silent = false;
            return wire_in(w->request, key);
        }
    return NULL;
}

static void send_step(struct loop *loop, void *arg)
{
    struct world *w = arg;
    const struct handler *h = w->handler;
    const struct proto_api *api = proto_api(h->key);
    int n_versions = api->stable_max - api->version_min + 1;
    int version = w->step->version < 96 ? api->stable_max : api->version_min + w->step->version % n_versions;
    struct maker m = {.known = &w->known,
                      .client = w->step->client % CLIENTS,
                      .odd = w->step->odd,
                      .now_ms = sim_wall_ms(w->s, CLIENTS_MACHINE),
                      .codecs = w->codecs,
                      .api = h->key,
                      .resource = CONFIG_TOPIC};
    struct client_state *c = &w->known.clients[m.client];
    int group = w->step->client / CLIENTS % (int)COUNT(group_names);
    void *in = request_new(w, h->key, m.client);

    if (!in)
        return;
    if (c->group != group)
        forget_membership(c);
    c->group = group;
    m.arena = &w->request->arena;
    memcpy(&m.random.state, w->step->seed, sizeof(w->step->seed));
    make_struct(&m, api->request, version, in);
    w->request->silent = h->key == API_Produce && ((struct ProduceRequest *)in)->acks == 0;
    if (wire_send(w->wire, w->request, version, in) && w->print)
        print_message(w->request, api->request, in);
}

/* Creates all topics of the pool except "c", and learns their ids. */
static void send_metadata(struct loop *loop, void *arg)
{
    struct world *w = arg;
    struct MetadataRequest *in = request_new(w, API_Metadata, 0);

    if (!in)
        return;
    PROTO_ARRAY_NEW(&w->request->arena, MetadataRequest_MetadataRequestTopic, in->topics, TOPICS - 1);
    for (int i = 0; i < in->topics.n; i++)
        in->topics.v[i].name = SLICE(topic_names[i < 2 ? i : i + 1]);
    (void)wire_send(w->wire, w->request, -1, in);
}

static bool has_response(void *arg)
{
    const struct world *w = arg;

    return !w->request || !w->request->wire;
}

/* A request that takes long, such as JoinGroup, stays under way while the next steps run. */
static void exchange(struct world *w, struct wire *wire, void (*send)(struct loop *loop, void *arg))
{
    w->wire = wire;
    w->request = NULL;
    ASSERT(sim_call(w->s, w->io, LOOP_NET, dial, w));
    (void)sim_run(w->s, dial_ended, wire, 100 * NS_PER_MS);
    ASSERT(sim_call(w->s, w->io, LOOP_NET, send, w));
    (void)sim_run(w->s, has_response, w, 100 * NS_PER_MS);
}

static void request(struct world *w, const struct handler *h, const struct step *step)
{
    bool to_controller = !(h->on & ON_BROKER) || (h->on & ON_CONTROLLER && step->client >= 224);

    w->handler = h;
    w->step = step;
    exchange(w, &w->wires[to_controller ? CLIENTS : step->client % CLIENTS], send_step);
}

/* ---- Records of a broken leader ---- */

struct odd_records {
    struct msg msg;
    struct control *control;
    struct ctl_request request;
    struct step step;
    struct maker maker;
    struct arena arena;
    int left;
    bool print;
};

/* Emits one record per step, because each record must be valid for the newest image. */
static void decide_odd_records(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct odd_records *x = out;
    struct meta_record r;

    make_record(&x->maker, tip, &r);
    o->more = --x->left > 0;
    if (image_check_record(tip, &r, o->work))
        return;
    if (x->print)
        printf("record %s\n", record_name(r.type));
    *ctl_emit(o, r.type, false) = r;
}

static void odd_records_done(struct ctl_request *r, enum err err)
{
    struct odd_records *x = r->out;
    struct heap *heap = x->arena.heap;

    arena_drop(&x->arena);
    heap_free(heap, x);
}

static void odd_records_submit(struct msg *msg)
{
    struct odd_records *x = container_of(msg, struct odd_records, msg);

    x->request = (struct ctl_request){
        .decide = decide_odd_records, .out = x, .arena = &x->arena, .done = odd_records_done};
    control_submit(x->control, &x->request);
}

static void write_odd_records(struct world *w, const struct step *step)
{
    for (int i = 0; i < w->nodes_n; i++) {
        struct control *c = (struct control *)weir_node_control(w->nodes[i]);
        struct odd_records *x;

        if (!c || !c->leads)
            continue;
        x = heap_alloc(c->node->heap, sizeof(*x));
        *x = (struct odd_records){
            .control = c, .step = *step, .left = 1 + step->version % 16, .print = w->print};
        arena_init(&x->arena, c->node->heap, SIZE_MAX);
        x->maker = (struct maker){.known = &w->known,
                                  .client = step->client % CLIENTS,
                                  .odd = x->step.odd,
                                  .arena = &x->arena,
                                  .codecs = w->codecs,
                                  .resource = CONFIG_TOPIC};
        memcpy(&x->maker.random.state, step->seed, sizeof(step->seed));
        loop_post(control_loop(c), &x->msg, odd_records_submit);
        w->has_odd_records = true;
    }
    (void)sim_run(w->s, NULL, NULL, 50 * NS_PER_MS);
}

/* ---- Nodes ---- */

static void restart(struct world *w, uint8_t how)
{
    struct weir_node *node = w->nodes[0];

    if (w->print)
        printf("restart\n");
    if (how % 3 == 0 && node->io) {
        weir_node_stop(node);
        (void)sim_run(w->s, weir_node_over, node, 5000 * NS_PER_MS);
    }
    weir_node_crash(node, how % 3 == 1 ? SIM_POWER : SIM_PROCESS);
    weir_node_start(node);
    (void)sim_run(w->s, weir_node_up, node, 15000 * NS_PER_MS);
    if (node->stopped && !w->has_odd_records &&
        w->nodes_n == 1) /* in a cluster, the faulty voter may leave a log that the node refuses */
        check_failed(__FILE__, __LINE__, node->text);
    (void)sim_run(w->s, NULL, NULL, 50 * NS_PER_MS);
}

/* One input in eight has three voters. The clients take the place of the third. */
static void world_start(struct world *w, const struct step *first)
{
    const char *sets[20] = {"num.partitions=2",
                            "offsets.topic.num.partitions=1",
                            "transaction.state.log.num.partitions=1",
                            "share.coordinator.state.topic.num.partitions=1",
                            "share.coordinator.state.topic.replication.factor=1",
                            "share.coordinator.state.topic.min.isr=1",
                            "group.initial.rebalance.delay.ms=0",
                            "group.consumer.assignment.interval.ms=0",
                            "log.cleanup.policy=compact,delete",
                            "log.roll.ms=500",
                            "log.cleaner.backoff.ms=500",
                            "log.cleaner.max.compaction.lag.ms=500",
                            "log.retention.check.interval.ms=2000",
                            "offsets.retention.check.interval.ms=2000",
                            "allow.everyone.if.no.acl.found=true"};
    int n = 15;

    w->s = sim_new(first->seed[0]);
    w->nodes_n = first->version % 8 == 7 ? VOTERS_N : 1;
    if (w->nodes_n > 1)
        sets[n++] = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093";
    else if (first->client % 4 == 3)
        sets[n++] = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    for (int i = 0; i < w->nodes_n; i++)
        weir_node_start(w->nodes[i] = weir_node_new(w->s, NODE + i, 2, sets, n));
    for (int i = 0; i < w->nodes_n; i++)
        ASSERT(sim_run(w->s, weir_node_ready, w->nodes[i], 60000 * NS_PER_MS));
    w->io = sim_node(w->s, CLIENTS_MACHINE);
    ASSERT(sim_call(w->s, w->io, LOOP_NET, clients_init, w));
    for (int i = 0; i < 2; i++) {
        exchange(w, &w->wires[0], send_metadata);
        (void)sim_run(w->s, NULL, NULL, 50 * NS_PER_MS);
    }
    if (w->nodes_n > 1)
        weir_node_crash(w->nodes[FAKE_VOTER - 1], SIM_PROCESS);
}

static void run_step(struct world *w, const struct step *step)
{
    static const struct step usual;
    int row = step->kind % (handlers_n() - DISCONNECT), kind = handlers_n() - 1 - row;
    const struct handler *h = handler_next(NULL);
    struct wire *controller = &w->wires[CLIENTS];

    if (kind == WAIT) {
        (void)sim_run(w->s, NULL, NULL, (step->version < 240 ? step->version * 4 : 11000) * NS_PER_MS);
    } else if (kind == RESTART) {
        restart(w, step->version);
    } else if (kind == RECORDS) {
        write_odd_records(w, step);
    } else if (kind == DISCONNECT) {
        ASSERT(sim_call(w->s, w->io, LOOP_NET, disconnect, &w->wires[step->client % (CLIENTS + 1)]));
    } else {
        while (row-- > 0)
            h = handler_next(h);
        if (h->key == API_Raft && (!controller->open || w->hello_opens != controller->opens)) {
            request(w, handler_find(API_RaftHello), &usual);
            w->hello_opens = controller->opens;
        }
        request(w, h, step);
    }
    ASSERT(!w->nodes[0]->io || heap_used(io_heap(w->nodes[0]->io)) < HEAP_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    const struct step *steps = (const struct step *)data;
    struct world *w;

    if (len < 2 * sizeof(*steps))
        return 0;
    w = calloc(1, sizeof(*w));
    w->print = getenv("FUZZ_REQUESTS") != NULL;
    world_start(w, &steps[0]);
    for (size_t i = 1; i < len / sizeof(*steps); i++)
        run_step(w, &steps[i]);
    (void)sim_run(w->s, NULL, NULL, 2000 * NS_PER_MS); /* compaction */
    restart(w, steps[0].kind);
    (void)sim_run(w->s, NULL, NULL, 600 * NS_PER_MS);
    for (int i = 0; i < w->nodes_n; i++)
        weir_node_drop(w->nodes[i]);
    codec_cache_drop(w->codecs);
    sim_drop(w->s);
    free(w);
    return 0;
}

/* ---- Mutations ---- */

/* Steps that belong together, in the order in which a client would take them. */
static const int16_t themes[][16] = {
    {API_JoinGroup, API_JoinGroup, API_SyncGroup, API_Heartbeat, API_OffsetCommit, API_ConsumerGroupHeartbeat,
     API_ConsumerGroupHeartbeat, API_DescribeGroups, API_ConsumerGroupDescribe, API_LeaveGroup, WAIT, END},
    {API_InitProducerId, API_AddPartitionsToTxn, API_Produce, API_AddOffsetsToTxn, API_TxnOffsetCommit,
     API_EndTxn, API_WriteTxnMarkers, API_OffsetFetch, API_ListTransactions, API_DescribeTransactions, WAIT,
     END},
    {API_ShareGroupHeartbeat, API_InitializeShareGroupState, API_Produce, API_ShareFetch, API_ShareFetch,
     API_ShareAcknowledge, API_ShareFetch, WAIT, END},
    {API_StreamsGroupHeartbeat, API_StreamsGroupHeartbeat, WAIT, API_StreamsGroupHeartbeat, API_OffsetCommit,
     RESTART, API_StreamsGroupDescribe, END},
    {API_ShareGroupHeartbeat, API_ShareGroupHeartbeat, WAIT, API_ShareGroupDescribe,
     API_AlterShareGroupOffsets, API_DescribeShareGroupOffsets, API_DeleteShareGroupOffsets, API_DeleteGroups,
     END},
    {API_Produce, API_Produce, API_Produce, WAIT, API_Fetch, API_ListOffsets, API_DeleteRecords, END},
    {API_Produce, API_Produce, API_Produce, API_Produce, RESTART, API_ConsumerGroupHeartbeat, API_JoinGroup,
     API_LeaveGroup, API_InitProducerId, API_EndTxn, API_ConsumerGroupDescribe, END},
    {API_InitializeShareGroupState, API_ReadShareGroupState, API_WriteShareGroupState,
     API_WriteShareGroupState, API_ReadShareGroupStateSummary, API_DeleteShareGroupState, END},
    {API_CreateTopics, API_IncrementalAlterConfigs, API_IncrementalAlterConfigs, API_AlterConfigs,
     API_DescribeConfigs, API_Produce, END},
    {API_BrokerRegistration, API_BrokerHeartbeat, API_CreateTopics, API_AlterPartitionReassignments,
     API_Metadata, API_Fetch, API_AlterPartition, API_AssignReplicasToDirs, API_ElectLeaders, API_Envelope,
     API_Raft, API_Raft, END},
    {RECORDS, ANY_API, API_Produce, API_Fetch, API_FindCoordinator, RECORDS, ANY_API, API_InitProducerId,
     API_CreatePartitions, API_AlterPartitionReassignments, API_ElectLeaders, API_OffsetCommit, WAIT, END},
    {ANY_API, END},
};

static uint8_t kind_of(int16_t key, struct test_random *r)
{
    uint8_t row = 0;

    if (key == ANY_API)
        return (uint8_t)test_random_below(r, (uint64_t)(handlers_n() - DISCONNECT));
    if (key < 0)
        return (uint8_t)(handlers_n() - 1 - key);
    for (const struct handler *h = handler_next(NULL); h->key != key; h = handler_next(h))
        row++;
    return row;
}

/* Makes only a few values odd, because a request is refused at its first invalid value. */
static void step_randomize(struct step *step, struct test_random *r)
{
    step->version = (uint8_t)test_random_next(r);
    for (size_t i = 0; i < sizeof(step->seed); i++)
        step->seed[i] = (uint8_t)test_random_next(r);
    memset(step->odd, 0, sizeof(step->odd));
    while (test_random_below(r, 2))
        step->odd[test_random_below(r, ODD_BYTES)] = (uint8_t)test_random_next(r) | ODD_FROM;
}

/* Fills the steps from one theme. Usually the same client takes the theme's next step. Sometimes a random client jumps to a random step. */
static void steps_fill(struct step *steps, size_t n, struct test_random *r)
{
    const int16_t *theme = themes[test_random_below(r, COUNT(themes))];
    uint8_t client = (uint8_t)test_random_next(r);
    size_t len = 0, at = 0;

    while (theme[len] != END)
        len++;
    for (size_t i = 0; i < n; i++, at = (at + 1) % len) {
        if (test_random_below(r, 6) == 0) {
            at = test_random_below(r, len);
            client ^= (uint8_t)test_random_below(r, CLIENTS);
        }
        steps[i] = (struct step){.kind = kind_of(theme[at], r), .client = client};
        step_randomize(&steps[i], r);
    }
}

/* Makes many changes at once, because starting a node takes longer than handling many requests. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    struct step *steps = (struct step *)data;
    size_t n = len / sizeof(*steps), capacity = max / sizeof(*steps), at, more;
    struct test_random r;

    test_random_init(&r, seed);
    if (n > 1 && test_random_below(&r, 2)) {
        for (uint64_t i = 1 + test_random_below(&r, n); i > 0; i--) {
            struct step *step = &steps[test_random_below(&r, n)];

            if (test_random_below(&r, 4) == 0)
                step_randomize(step, &r);
            else
                step->odd[test_random_below(&r, ODD_BYTES)] = (uint8_t)test_random_next(&r);
        }
        return n * sizeof(*steps);
    }
    if (capacity < 2)
        return len;
    /* Inserts new steps at a random position. Later steps are kept as far as they fit. */
    at = test_random_below(&r, 4) == 0 ? 0 : test_random_below(&r, n < capacity ? n + 1 : capacity);
    more = 1 + test_random_below(&r, capacity - at < 64 ? capacity - at : 64);
    n = n + more > capacity ? capacity : n + more;
    memmove(steps + at + more, steps + at, (n - at - more) * sizeof(*steps));
    steps_fill(steps + at, more, &r);
    return n * sizeof(*steps);
}
