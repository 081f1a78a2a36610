#include "workload.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/NodeStatus.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/scenario.h"
#include <stdio.h>

enum {
    CLIENTS = 20,
    PARTITIONS_MAX = 3,

    RECORDS_MAX = 3,
    KEYS = 6,
    TIMEOUT_MS = 1500
};

/* The two clients of a partition. */
struct pair {
    struct workload *all;
    int partition;
    struct caller producer, consumer;
    int leader;          /* as the producer knows it; 0: unknown */
    int64_t end;         /* after the last acknowledged record */
    int64_t producer_id; /* for transactions; -1: it needs InitProducerId */
    int16_t producer_epoch;
    int32_t sequence;
    bool has_written_last, has_read_all;
};

struct workload {
    struct sim *s;
    struct io *io;
    struct arena arena;
    const struct cluster_watch *view;
    struct ledger *ledger;
    struct workload_plan plan;
    enum workload_phase phase;
    struct pair pairs[PARTITIONS_MAX];
    struct caller admin;
    int records;  /* sent so far */
    int statuses; /* of the nodes, checked so far */
};

static int below(const struct workload *w, int64_t n)
{
    return (int)sim_below(w->s, (uint64_t)n);
}

static void sleep_up_to(struct caller *c, uint64_t ms)
{
    caller_sleep(c, (int64_t)(1 + sim_below(c->s, ms)) * NS_PER_MS);
}

static const struct viewed_partition *partition_of(const struct pair *p)
{
    return &p->all->view->partitions[p->partition];
}

static int await_leader(struct caller *c, const struct viewed_partition *p)
{
    while (p->state.leader <= 0 || !sim_up(c->s, p->state.leader))
        sleep_up_to(c, 100);
    return p->state.leader;
}

static void *request(struct caller *c, int node, int version, const void *in)
{
    c->wires[node].timeout = TIMEOUT_MS * NS_PER_MS;
    return caller_request(c, node, version, in);
}

/* ---- producers ---- */

/* Adds a batch that would fit into the log near the record whose value it is. */
static void add_smuggled_batch(const struct pair *p, struct bytes *value)
{
    struct batch_record record = {
        .timestamp = io_wall_ms(p->all->io), .key = SLICE(SMUGGLED_KEY), .value = SLICE("")};
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.base_offset = p->end + below(p->all, RECORDS_MAX + 1);
    spec.leader_epoch = partition_of(p)->state.leader_epoch;
    spec.v = &record;
    spec.n = 1;
    batch_build(NULL, &spec, value);
}

static struct batch_record draw_record(const struct pair *p, struct arena *a)
{
    struct workload *w = p->all;
    bool is_expired = partition_of(p)->name.trimmed && sim_now(w->s) < w->plan.expired_until_ns;
    struct batch_record r = {.timestamp = is_expired ? sim_now(w->s) / NS_PER_MS : io_wall_ms(w->io)};
    const char *key = arena_printf(a, "key %d", below(w, 3) ? below(w, KEYS) : w->records);
    struct bytes value;

    bytes_init(&value, io_heap(w->io));
    bytes_printf(&value, "record %-*d", below(w, below(w, 8) ? 40 : 900), w->records++);
    if (below(w, 5) == 0)
        add_smuggled_batch(p, &value);
    r.key = SLICE(key);
    r.value = arena_copy(a, bytes_slice(&value));
    bytes_drop(&value);
    return r;
}

/* The producer is Java's, because librdkafka lacks transaction.version 2. An error may be fatal to a transaction whose state the faults
 * have destroyed (docs/guarantees.md, "Records can be lost"). */
static bool has_failed(const struct pair *p, enum error_place place, int16_t code)
{
    if (code && place != IN_PRODUCE && ledger_has_lost_transaction(p->all->ledger, p->partition))
        return true;
    return react_as(LIBRARY_JAVA, place, code) != REACT_NONE;
}

/* Sends one batch, once. commit: of its transaction, or NULL. Returns true if it was acknowledged. */
static bool produce(struct pair *p, const enum commit *commit)
{
    struct caller *c = &p->producer;
    int leader = p->leader ? p->leader : await_leader(c, partition_of(p));
    struct ProduceRequest *in = wire_produce_in(&c->ask, -1, TIMEOUT_MS);
    const struct batch_sender from = {p->producer_id, p->producer_epoch, p->sequence, .transactional = true};
    const struct slice topic = SLICE(partition_of(p)->name.topic);
    const int n = 1 + below(p->all, RECORDS_MAX);
    struct batch_record records[RECORDS_MAX];

    for (int i = 0; i < n; i++)
        records[i] = draw_record(p, &p->all->arena);
    if (commit) {
        in->transactional_id = topic;
        p->sequence += n;
    }
    wire_produce_add(&c->ask, in, topic, 0, wire_batch(&c->ask.arena, commit ? &from : NULL, records, n));
    const struct ProduceResponse_PartitionProduceResponse *out =
        wire_produce_result(request(c, leader, 12, in));

    p->leader = has_failed(p, commit ? IN_TXN_PRODUCE : IN_PRODUCE, out->error_code) ? 0 : leader;
    if (!p->leader)
        return false;
    p->end = out->base_offset;
    for (int i = 0; i < n; i++)
        ledger_note_acknowledged(p->all->ledger, p->partition, leader,
                                 &(struct record){.offset = p->end++, .value = records[i].value}, commit);
    return true;
}

/* __transaction_state has one partition, which follows those of the clients. */
static int await_coordinator(struct pair *p)
{
    return await_leader(&p->producer, &p->all->view->partitions[p->all->plan.partitions]);
}

/* Also aborts an open transaction. */
static bool init_producer(struct pair *p)
{
    int node = await_coordinator(p);
    struct InitProducerIdRequest *in = caller_in(&p->producer, API_InitProducerId);
    const struct InitProducerIdResponse *out;

    in->transactional_id = SLICE(partition_of(p)->name.topic);
    in->transaction_timeout_ms = 5000;
    out = request(&p->producer, node, 5, in);
    if (!out || has_failed(p, IN_INIT_PRODUCER_ID, out->error_code))
        return false;
    p->producer_id = out->producer_id;
    p->producer_epoch = out->producer_epoch;
    return true;
}

static bool write_transaction(struct pair *p)
{
    enum commit *commit = arena_alloc(&p->all->arena, sizeof(*commit));

    p->sequence = 0;
    for (int batches = 1 + below(p->all, 2); batches > 0; batches--) {
        if (!produce(p, commit))
            return false;
        sleep_up_to(&p->producer, 200);
    }
    int node = await_coordinator(p);
    struct EndTxnRequest *in = caller_in(&p->producer, API_EndTxn);
    const struct EndTxnResponse *out;

    *commit = below(p->all, 2) ? COMMIT_REQUESTED : COMMIT_NOT_REQUESTED;
    in->transactional_id = SLICE(partition_of(p)->name.topic);
    in->producer_id = p->producer_id;
    in->producer_epoch = p->producer_epoch;
    in->committed = *commit == COMMIT_REQUESTED;
    out = request(&p->producer, node, 5, in);
    if (!out || has_failed(p, IN_END_TXN, out->error_code))
        return false;
    if (*commit == COMMIT_REQUESTED)
        *commit = COMMIT_ACKNOWLEDGED;
    p->producer_id = out->producer_id;
    p->producer_epoch = out->producer_epoch;
    return true;
}

static void run_producer(struct caller *c)
{
    struct pair *p = container_of(c, struct pair, producer);
    struct workload *w = p->all;
    const struct partition_name *name = &partition_of(p)->name;

    caller_create_topic(c, name->topic, 1, REPLICAS,
                        name->compacted ? "cleanup.policy=compact,min.cleanable.dirty.ratio=0.01"
                                        : "cleanup.policy=delete");
    if (w->plan.transactions)
        (void)caller_coordinator(c, 1, name->topic); /* creates __transaction_state */
    for (; w->phase != WORKLOAD_ENDS; sleep_up_to(c, w->plan.pause_ms)) {
        if (w->phase != WORKLOAD_RUNS)
            continue;
        if (!w->plan.transactions || below(w, 2))
            (void)produce(p, NULL);
        else if ((p->producer_id >= 0 || init_producer(p)) && !write_transaction(p))
            p->producer_id = -1;
    }
    /* A timeout would do too, but a coordinator's clock may have gone back by minutes. */
    while (w->plan.transactions && !ledger_has_lost_transaction(w->ledger, p->partition) && !init_producer(p))
        sleep_up_to(c, 400);
    while (!produce(p, NULL))
        sleep_up_to(c, 400);
    p->has_written_last = true;
}

/* ---- consumers ---- */

static int64_t find_log_start(struct pair *p)
{
    for (struct caller *c = &p->consumer;; sleep_up_to(c, 500)) {
        int leader = await_leader(c, partition_of(p));
        const struct ListOffsetsResponse *out =
            request(c, leader, 7,
                    WIRE_BUILD(&c->ask, ListOffsets, .topic = partition_of(p)->name.topic,
                               .timestamp = TIMESTAMP_OF_EARLIEST));

        if (out && react(c->s, IN_LIST_OFFSETS, out->topics.v[0].partitions.v[0].error_code) == REACT_NONE)
            return out->topics.v[0].partitions.v[0].offset;
    }
}

/* Returns the next offset, or -1 if this one is out of range. */
static int64_t consume(struct pair *p, int64_t offset, bool read_committed)
{
    struct caller *c = &p->consumer;
    struct fetched f = {
        .node = await_leader(c, partition_of(p)), .offset = offset, .read_committed = read_committed};
    const void *in =
        WIRE_BUILD(&c->ask, Fetch, .topic = partition_of(p)->name.topic, .offset = offset,
                   .partition_max_bytes = 1 + below(p->all, 10000), .read_committed = read_committed);
    const struct FetchResponse *out;

    f.asked_ns = sim_now(c->s);
    out = request(c, f.node, 12, in);
    if (!out)
        return offset;
    f.data = &out->responses.v[0].partitions.v[0];
    if (!f.data->error_code)
        return ledger_check_fetched(p->all->ledger, p->partition, &f);
    sim_note(c->s, "%s: a fetch at %lld from node %d fails with error %d", partition_of(p)->folder + 1,
             (long long)offset, f.node, f.data->error_code);
    /* Consumers stop at records that no replica has (docs/guarantees.md, "Files are damaged"). The ledger judges that loss. */
    if (f.data->error_code == err_wire(E_CORRUPT_MESSAGE))
        return offset;
    return react(c->s, IN_FETCH, f.data->error_code) == REACT_RESET ? -1 : offset;
}

static void run_consumer(struct caller *c)
{
    struct pair *p = container_of(c, struct pair, consumer);
    struct workload *w = p->all;
    bool reads_meanwhile = below(w, 2); /* otherwise only the brokers can find damage */
    int64_t offset = -1, next;

    for (; !p->has_written_last; sleep_up_to(c, 400))
        if (reads_meanwhile && w->phase == WORKLOAD_RUNS)
            offset = offset < 0 || below(w, 20) == 0 ? find_log_start(p) : consume(p, offset, below(w, 2));
    for (offset = -1; offset < p->end; offset = next) {
        next = offset < 0 ? find_log_start(p) : consume(p, offset, true);
        if (next == offset && ledger_has_lost_transaction(w->ledger, p->partition))
            next = consume(p, offset, false);
        if (offset < 0)
            ledger_check_range(w->ledger, p->partition, next, p->end);
        if (next <= offset)
            sleep_up_to(c, 400);
    }
    p->has_read_all = true;
}

/* ---- the administrator ---- */

static int any_node(const struct workload *w)
{
    return 1 + below(w, w->view->n);
}

static const char *topic_of(const struct workload *w, int partition)
{
    return w->view->partitions[partition].name.topic;
}

static void move_to_brokers(struct workload *w, int partition)
{
    int32_t replicas[REPLICAS] = {any_node(w)};

    for (int i = 1; i < REPLICAS; i++)
        replicas[i] = 1 + replicas[i - 1] % w->view->n;
    const bool cancels = below(w, 5) == 0;
    const void *in = WIRE_BUILD(&w->admin.ask, AlterPartitionReassignments, .topic = topic_of(w, partition),
                                .brokers = {replicas, cancels ? 0 : REPLICAS});

    (void)request(&w->admin, any_node(w), -1, in);
}

static void move_to_directory(struct workload *w, int partition)
{
    struct AlterReplicaLogDirsRequest *in = caller_in(&w->admin, API_AlterReplicaLogDirs);
    const char *path = below(w, 2) ? "/data/0" : "/data/1";

    PROTO_ARRAY_NEW(&w->admin.ask.arena, AlterReplicaLogDirsRequest_AlterReplicaLogDir, in->dirs, 1);
    in->dirs.v[0].path = SLICE(path);
    PROTO_ARRAY_NEW(&w->admin.ask.arena, AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic,
                    in->dirs.v[0].topics, 1);
    in->dirs.v[0].topics.v[0].name = SLICE(topic_of(w, partition));
    in->dirs.v[0].topics.v[0].partitions.v = &(int32_t){0};
    in->dirs.v[0].topics.v[0].partitions.n = 1;
    (void)request(&w->admin, any_node(w), -1, in);
}

static void delete_records(struct workload *w, int partition, int leader)
{
    int64_t offset = below(w, w->pairs[partition].end + 1);
    const void *in =
        WIRE_BUILD(&w->admin.ask, DeleteRecords, .topic = topic_of(w, partition), .before = offset);

    ledger_note_deletion(w->ledger, partition, offset);
    (void)request(&w->admin, leader, -1, in);
}

static void force_election(struct workload *w, int partition)
{
    const void *in =
        WIRE_BUILD(&w->admin.ask, ElectLeaders, .topic = topic_of(w, partition), .is_unclean = true);
    const struct ElectLeadersResponse *out;
    int node = any_node(w);
    int excuses =
        w->phase == WORKLOAD_RUNS; /* later all replicas are there, so nothing that survives may be lost */

    if (!w->view->nodes[node]->ready)
        return;
    sim_note(w->s, "OPERATOR forces an election for %s", w->view->partitions[partition].folder + 1);
    ledger_note_forced_election(w->ledger, partition, excuses);
    out = request(&w->admin, node, -1, in);
    if (out && !out->error_code)
        ledger_note_forced_election(w->ledger, partition, -excuses);
}

static const struct ScrubResponse *scrub(struct workload *w, int partition, int leader,
                                         enum scrub_action action, int64_t first, int64_t last)
{
    struct ScrubRequest *in = caller_in(&w->admin, API_Scrub);

    *in = (struct ScrubRequest){
        .action = action, .topic = SLICE(topic_of(w, partition)), .first_offset = first, .last_offset = last};
    return request(&w->admin, leader, 0, in);
}

/* Runs `weir scrub --skip` for offsets of which the leader says that no replica has them. */
static void give_up_lost_records(struct workload *w, int partition, int leader)
{
    const struct ScrubResponse *out = scrub(w, partition, leader, SCRUB_STATUS, 0, -1);

    for (int i = 0; out && i < out->findings.n; i++) {
        const struct ScrubResponse_Finding *f = &out->findings.v[i];

        if (f->outcome == SCRUB_LOST &&
            ledger_give_up(w->ledger, partition, f->first_offset, f->last_offset)) {
            (void)scrub(w, partition, leader, SCRUB_SKIP, f->first_offset, f->last_offset);
            return;
        }
    }
}

/* Asks a node as `weir status` does. Returns false if it hasn't responded. */
static bool check_status(struct workload *w, int node)
{
    struct NodeStatusRequest *in = caller_in(&w->admin, API_NodeStatus);
    const struct NodeStatusResponse *out;

    in->node_id = node;
    in->brief = true;
    out = request(&w->admin, node, 0, in);
    if (!out || out->error_code)
        return false;
    ledger_check_reports(w->ledger, node,
                         out->committed_set_aside.n > 0 ? ALARM_CRITICAL
                         : out->unconfirmed_set_aside   ? ALARM_NOTE
                                                        : ALARM_NONE);
    return true;
}

static void run_admin(struct caller *c)
{
    for (struct workload *w = container_of(c, struct workload, admin);; sleep_up_to(c, 600)) {
        int partition = below(w, w->view->n_partitions), choice = below(w, 8);
        int leader = w->view->partitions[partition].state.leader;

        while (w->phase == WORKLOAD_ENDS && w->statuses < w->view->n && check_status(w, w->statuses + 1))
            w->statuses++;
        if (w->phase >= WORKLOAD_RESCUES && leader > 0)
            give_up_lost_records(w, partition, leader);
        else if (w->phase >= WORKLOAD_RESCUES && leader <= 0 && ledger_awaits_lost_disk(w->ledger, partition))
            force_election(w, partition);
        else if (w->phase != WORKLOAD_RUNS || !workload_has_begun(w))
            continue;
        else if (w->plan.forced_elections && leader <= 0)
            force_election(w, partition);
        else if (choice < 2 && w->plan.broker_moves)
            move_to_brokers(w, partition);
        else if (choice > 4 && w->plan.directory_moves)
            move_to_directory(w, partition);
        else if (choice == 2 && w->view->partitions[partition].name.trimmed && leader > 0)
            delete_records(w, partition, leader);
    }
}

/* ---- the workload ---- */

struct workload *workload_new(const struct cluster_watch *view, struct ledger *ledger,
                              struct workload_plan plan)
{
    struct heap *heap = heap_new(true);
    struct workload *w = heap_alloc(heap, sizeof(*w));

    *w = (struct workload){
        .s = view->s, .io = sim_node(view->s, CLIENTS), .view = view, .ledger = ledger, .plan = plan};
    struct loop *loop = loop_start(w->io, LOOP_NET, "clients");

    arena_init(&w->arena, heap, SIZE_MAX);
    for (int i = 0; i < plan.partitions; i++) {
        w->pairs[i] = (struct pair){.all = w, .partition = i, .producer_id = -1};
        caller_start(&w->pairs[i].producer, w->s, w->io, loop, view->n, run_producer);
        caller_start(&w->pairs[i].consumer, w->s, w->io, loop, view->n, run_consumer);
    }
    caller_start(&w->admin, w->s, w->io, loop, view->n, run_admin);
    return w;
}

void workload_drop(struct workload *w)
{
    sim_crash(w->s, CLIENTS, SIM_PROCESS);
    for (int i = 0; i < w->plan.partitions; i++) {
        caller_drop(&w->pairs[i].producer);
        caller_drop(&w->pairs[i].consumer);
    }
    caller_drop(&w->admin);
    heap_drop(w->arena.heap);
}

void workload_set_phase(struct workload *w, enum workload_phase phase)
{
    w->phase = phase;
}

bool workload_has_begun(void *workload)
{
    const struct workload *w = workload;

    for (int i = 0; i < w->plan.partitions; i++)
        if (w->pairs[i].end == 0)
            return false;
    return true;
}

const char *workload_find_unfinished(struct workload *w)
{
    for (const struct pair *p = w->pairs; p < w->pairs + w->plan.partitions; p++)
        if (!p->has_read_all)
            return arena_printf(&w->arena, "%s %s", partition_of(p)->folder + 1,
                                p->has_written_last ? "can't be read to its end" : "takes no writes");
    return w->statuses < w->view->n ? "a node doesn't tell its status" : NULL;
}
