/* A whole broker under a scripted controller that behaves like Apache Kafka's. tests/migration has the real one. */
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "broker/data/replica/partitions.h"
#include "broker/node/reports.h"
#include "metadata/decide/change.h"
#include "proto/batch.h"
#include "proto/records/ConfigRecord.h"
#include "proto/schema/AllocateProducerIds.h"
#include "proto/schema/AlterPartition.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/AssignReplicasToDirs.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FetchSnapshot.h"
#include "tests/sim/node/weir_node.h"
#include "tests/unit/broker/support/net_world.h"
#include "tests/wire/kafka_metadata.h"

#define BYTES_OF(text) slice_of(text, sizeof(text) - 1)
enum { BROKER = 2, CONTROLLER = 3, FIRST_END = 7, HEARTBEAT_MS = 500, PIECE_BYTES = 100 };
enum { FOLLOWER_PORT = 9093, CLOSED_PORT = 10000 };

/* On this listener the controller plays another voter, which only names the leader. */
static const struct config_listener FOLLOWER = {.name = "FOLLOWER"};

struct kafka {
    struct net_world *net;
    struct weir_node *broker;
    struct heap *heap;
    struct bytes log;
    struct slice snapshot; /* if set, it stands for the log before FIRST_END */
    int64_t end, high_watermark;
    int32_t epoch;
    bool is_weir;
    const char *voters;  /* the broker's setting that names them; NULL: only the leader, by its id */
    int wrong_addresses; /* how many responses give the leader a new, closed port */
    int duplicates;      /* how many registrations to refuse */
    int failures;        /* how many requests about partitions to fail */
    int fetches, heartbeats, fast_heartbeats, shutdowns, id_blocks;
    char assignments[16]; /* a letter for each accepted request: L if it names the directory LOST, else d */
    struct msg write;
    struct timer idle;
    struct request *waiting;
};

/* ---- the controller ---- */

static void append(struct kafka *k, const struct meta_record *r)
{
    const struct batch_place at = {.base_offset = k->end++, .epoch = k->epoch};
    struct bytes value;
    struct arena a;

    arena_init(&a, k->heap, SIZE_MAX);
    bytes_init(&value, k->heap);
    record_encode(r, &value);
    batches_write_data(&at, bytes_slice(&value), &value.len, 1, &a, &k->log);
    bytes_drop(&value);
    arena_drop(&a);
}

static void on_idle_fetch_ended(struct timer *timer)
{
    struct kafka *k = container_of(timer, struct kafka, idle);
    struct request *r = k->waiting;

    k->waiting = NULL;
    if (r)
        request_respond(r);
}

static void name_leader_address(struct kafka *k, struct FetchResponse *out, struct arena *a)
{
    PROTO_ARRAY_NEW(a, FetchResponse_NodeEndpoint, out->node_endpoints, 1);
    out->node_endpoints.v->node_id = CONTROLLER;
    out->node_endpoints.v->host = SLICE("10.0.0.1");
    out->node_endpoints.v->port =
        k->wrong_addresses > 0 ? CLOSED_PORT + k->wrong_addresses-- : NET_WORLD_PORT;
}

static void serve_fetch(struct kafka *k, struct request *r)
{
    const struct FetchRequest_FetchPartition *in =
        ((const struct FetchRequest *)r->in)->topics.v->partitions.v;
    struct FetchResponse *out = r->out;
    struct FetchResponse_PartitionData *p;
    struct batch_view v;

    k->fetches++;
    PROTO_ARRAY_NEW(&r->arena, FetchResponse_FetchableTopicResponse, out->responses, 1);
    PROTO_ARRAY_NEW(&r->arena, FetchResponse_PartitionData, out->responses.v->partitions, 1);
    p = out->responses.v->partitions.v;
    p->current_leader.leader_id = CONTROLLER;
    p->current_leader.leader_epoch = k->epoch;
    p->high_watermark = k->high_watermark;
    name_leader_address(k, out, &r->arena);
    if (!k->is_weir && (in->last_fetched_epoch < 0 || in->current_leader_epoch != k->epoch)) {
        p->error_code = err_wire(in->current_leader_epoch < 0 ? E_INVALID_REQUEST : E_FENCED_LEADER_EPOCH);
    } else if (r->listener == &FOLLOWER) {
        p->error_code = err_wire(E_NOT_LEADER_OR_FOLLOWER);
    } else if (k->snapshot.p && in->fetch_offset < FIRST_END) {
        p->snapshot_id.end_offset = FIRST_END;
        p->snapshot_id.epoch = 1;
    } else if (in->fetch_offset < k->end) {
        struct slice rest = bytes_slice(&k->log);

        while (!batch_view(rest, &v) && v.last_offset < in->fetch_offset)
            CHECK_OK(batch_next(&rest, &v));
        p->records = arena_copy(&r->arena, rest);
    } else {
        on_idle_fetch_ended(&k->idle);
        k->waiting = r;
        timer_set(r->net->loop, &k->idle, loop_now(r->net->loop) + 50 * NS_PER_MS);
        return;
    }
    request_respond(r);
}

static void fill_snapshot_piece(struct kafka *k, const struct FetchSnapshotRequest *in,
                                struct FetchSnapshotResponse *out, struct arena *a)
{
    const size_t at = (size_t)in->topics.v->partitions.v->position, left = k->snapshot.len - at;
    struct FetchSnapshotResponse_PartitionSnapshot *p;

    CHECK_EQ(in->topics.v->partitions.v->current_leader_epoch, k->epoch);
    PROTO_ARRAY_NEW(a, FetchSnapshotResponse_TopicSnapshot, out->topics, 1);
    PROTO_ARRAY_NEW(a, FetchSnapshotResponse_PartitionSnapshot, out->topics.v->partitions, 1);
    p = out->topics.v->partitions.v;
    p->snapshot_id.end_offset = FIRST_END;
    p->snapshot_id.epoch = 1;
    p->size = (int64_t)k->snapshot.len;
    p->position = (int64_t)at;
    p->unaligned_records = slice_of(k->snapshot.p + at, min(left, PIECE_BYTES));
}

static void register_broker(struct kafka *k, const struct BrokerRegistrationRequest *in,
                            struct BrokerRegistrationResponse *out)
{
    if (k->duplicates-- > 0) {
        out->error_code = err_wire(E_DUPLICATE_BROKER_REGISTRATION);
        return;
    }
    out->broker_epoch = k->end;
    append(k, &(struct meta_record){
                  .type = RECORD_REGISTER_BROKER,
                  .register_broker = {
                      .id = BROKER, .incarnation = in->incarnation_id, .epoch = k->end, .fenced = true}});
    k->high_watermark = k->end;
}

static void count_heartbeat(struct kafka *k, const struct BrokerHeartbeatRequest *in,
                            struct BrokerHeartbeatResponse *out)
{
    k->fast_heartbeats += in->current_metadata_offset < 0;
    k->heartbeats += in->current_metadata_offset >= 0;
    k->shutdowns += in->want_shut_down;
    out->is_fenced = false;
    out->should_shut_down = in->want_shut_down;
    if (in->current_metadata_offset != in->broker_epoch)
        return;
    append(k, &(struct meta_record){.type = RECORD_REGISTER_BROKER,
                                    .register_broker = {.id = BROKER, .epoch = in->broker_epoch}});
    k->high_watermark = k->end;
}

/* The partition epoch stays 0. */
static void accept_unchanged_isr(struct kafka *k, struct AlterPartitionResponse *out, struct arena *a)
{
    PROTO_ARRAY_NEW(a, AlterPartitionResponse_TopicData, out->topics, 1);
    PROTO_ARRAY_NEW(a, AlterPartitionResponse_PartitionData, out->topics.v->partitions, 1);
    out->topics.v->partitions.v->error_code = err_wire(k->failures-- > 0 ? E_NOT_CONTROLLER : E_OK);
}

static void note_assignment(struct kafka *k, const struct AssignReplicasToDirsRequest *in,
                            struct AssignReplicasToDirsResponse *out)
{
    out->error_code = err_wire(k->failures-- > 0 ? E_REQUEST_TIMED_OUT : E_OK);
    if (!out->error_code && strlen(k->assignments) + 1 < sizeof(k->assignments))
        strcat(k->assignments, uuid_eq(in->directories.v->id, DIR_LOST) ? "L" : "d");
}

static void allocate_ids(struct kafka *k, struct AllocateProducerIdsResponse *out)
{
    out->producer_id_start = k->id_blocks++;
    out->producer_id_len = 1;
}

static void serve(struct request *r);

#define ROW(Name, max)                                                                                       \
    {                                                                                                        \
        {API_##Name, ON_EARLY, 0, &Name##Request_type, &Name##Response_type, serve}, max                     \
    }
static const struct kafka_api {
    struct handler handler;
    int16_t version_max;
} handlers[] = {ROW(ApiVersions, 4),          ROW(Fetch, 17),
                ROW(FetchSnapshot, 1),        ROW(BrokerRegistration, 4),
                ROW(BrokerHeartbeat, 1),      ROW(AlterPartition, 3),
                ROW(AssignReplicasToDirs, 0), ROW(AllocateProducerIds, 0)};
enum { HANDLERS = sizeof(handlers) / sizeof(handlers[0]) };

static void list_versions(const struct kafka *k, struct ApiVersionsResponse *out, struct arena *a)
{
    PROTO_ARRAY_NEW(a, ApiVersionsResponse_ApiVersion, out->api_keys, HANDLERS);
    for (int i = 0; i < HANDLERS; i++)
        out->api_keys.v[i] = (struct ApiVersionsResponse_ApiVersion){.api_key = handlers[i].handler.key,
                                                                     .max_version = handlers[i].version_max};
    PROTO_ARRAY_NEW(a, ApiVersionsResponse_SupportedFeatureKey, out->supported_features, 1);
    out->supported_features.v->name = SLICE(k->is_weir ? FEATURE_WEIR : FEATURE_METADATA);
}

static void serve(struct request *r)
{
    struct kafka *k = net_world_of(r)->test;
    const int key = r->handler->key;

    CHECK(r->version <= container_of(r->handler, const struct kafka_api, handler)->version_max);
    if (key == API_Fetch) {
        serve_fetch(k, r);
        return;
    }
    if (key == API_ApiVersions)
        list_versions(k, r->out, &r->arena);
    else if (key == API_FetchSnapshot)
        fill_snapshot_piece(k, r->in, r->out, &r->arena);
    else if (key == API_BrokerRegistration)
        register_broker(k, r->in, r->out);
    else if (key == API_BrokerHeartbeat)
        count_heartbeat(k, r->in, r->out);
    else if (key == API_AlterPartition)
        accept_unchanged_isr(k, r->out, &r->arena);
    else if (key == API_AllocateProducerIds)
        allocate_ids(k, r->out);
    else
        note_assignment(k, r->in, r->out);
    request_respond(r);
}

static const struct handler *find_handler(int16_t key)
{
    for (int i = 0; i < HANDLERS; i++)
        if (handlers[i].handler.key == key)
            return &handlers[i].handler;
    return NULL;
}

/* ---- the world ---- */

static void start_broker(struct kafka *k)
{
    weir_node_start(k->broker);
    CHECK(sim_run(k->net->sim, weir_node_ready, k->broker, 20 * NS_PER_S));
}

static void stop_broker(struct kafka *k)
{
    weir_node_stop(k->broker);
    CHECK(sim_run(k->net->sim, weir_node_over, k->broker, 20 * NS_PER_S));
}

static void open_follower(struct loop *loop, void *arg)
{
    struct net_world *net = arg;
    struct listener_open at = {
        .config = &FOLLOWER, .at = sim_addr(NET_WORLD_NODE, FOLLOWER_PORT), .serve = find_handler};

    CHECK_OK(listeners_add(net->shared, &net->loops[0], &at));
}

static void start_controller(struct kafka *k)
{
    net_world_start(k->net);
    CHECK(sim_call(k->net->sim, k->net->io, LOOP_NET, open_follower, k->net));
}

static void kill_controller(struct kafka *k)
{
    sim_crash(k->net->sim, NET_WORLD_NODE, SIM_PROCESS);
    k->waiting = NULL;
    k->idle = (struct timer){.fire = on_idle_fetch_ended};
}

static void start_without_broker(struct kafka *k)
{
    const char *const sets[] = {k->voters ? k->voters : "controller.quorum.voters=3@10.0.0.1:9092",
                                "broker.heartbeat.interval.ms=500",
                                "initial.broker.registration.timeout.ms=200000",
                                "metadata.log.max.record.bytes.between.snapshots=1"};

    k->net = net_world_make(1);
    k->net->serve = find_handler;
    k->net->test = k;
    k->net->limits.listeners[1] = k->net->limits.listeners[0];
    k->broker = weir_node_new_as(k->net->sim, BROKER, WEIR_NODE_BROKER, 1, sets, 4);
    k->heap = k->broker->heap;
    k->epoch = 1;
    k->end = k->high_watermark = FIRST_END;
    k->idle.fire = on_idle_fetch_ended;
    bytes_init(&k->log, k->heap);
    bytes_add(&k->log, KAFKA_3_LOG, sizeof(KAFKA_3_LOG) - 1);
    start_controller(k);
}

static void start(struct kafka *k)
{
    start_without_broker(k);
    start_broker(k);
}

static void finish(struct kafka *k)
{
    stop_broker(k);
    net_world_run(k->net, 100);
    bytes_drop(&k->log);
    weir_node_drop(k->broker);
    net_world_drop(k->net);
}

static void append_setting(struct kafka *k, const char *name)
{
    append(k, &(struct meta_record){
                  .type = RECORD_CONFIG,
                  .config = {CONFIG_BROKER, SLICE(""), SLICE(name), SLICE("1"), .owner = SLICE_NULL}});
}

static bool has_setting(const struct kafka *k, const char *name)
{
    return image_config(control_image(weir_node_control(k->broker)), CONFIG_BROKER, SLICE(""), name).p;
}

static int64_t log_count(const struct kafka *k, enum trace_id id)
{
    return (int64_t)trace_count(io_trace(k->broker->io), id);
}

/* ---- the tests ---- */

/* A broker begins from Kafka's log or from one of its snapshots. After a restart from its own snapshot it still knows Kafka's voters. */
TEST(kafka_controller, a_broker_starts_from_what_kafka_wrote)
{
    const struct slice snapshots[] = {SLICE_NULL, BYTES_OF(KAFKA_3_CHECKPOINT), BYTES_OF(KAFKA_4_CHECKPOINT)};

    for (int i = 0; i < 3; i++) {
        struct kafka k = {.snapshot = snapshots[i]};

        start(&k);
        net_world_run(k.net, 1000);
        CHECK(log_count(&k, TR_metadata_snapshot_written) > 0);
        stop_broker(&k);
        start_broker(&k);
        CHECK_EQ(log_count(&k, TR_metadata_snapshot_damaged), 0);
        CHECK_EQ(control_kraft_version(weir_node_control(k.broker)), i < 2);
        finish(&k);
    }
}

/* A broker applies only batches below the high watermark, so the next leader may replace the others. It neither spins nor sleeps meanwhile. */
TEST(kafka_controller, only_committed_batches_are_applied)
{
    struct kafka k = {0};
    size_t committed_bytes;

    start(&k);
    append_setting(&k, "committed");
    k.high_watermark = k.end;
    committed_bytes = k.log.len;
    append_setting(&k, "replaced");
    k.fetches = 0;
    net_world_run(k.net, 2000);
    CHECK(has_setting(&k, "committed") && !has_setting(&k, "replaced"));
    CHECK(k.fetches < 40);
    k.log.len = committed_bytes;
    k.end--;
    k.epoch++;
    k.high_watermark = -1; /* a new leader doesn't know it yet */
    append_setting(&k, "replacement");
    net_world_run(k.net, 2000);
    CHECK(!has_setting(&k, "replacement"));
    k.high_watermark = k.end;
    net_world_run(k.net, 250);
    CHECK(has_setting(&k, "replacement") && !has_setting(&k, "replaced"));
    CHECK_EQ(log_count(&k, TR_metadata_fetch_lost), 0);
    finish(&k);
}

/* Kafka gets full heartbeats at the configured interval, and weir gets fast ones. That follows each change of the controller's program. */
TEST(kafka_controller, heartbeats_follow_the_controllers_program)
{
    struct kafka k = {0};

    start(&k);
    for (int round = 0; round < 3; round++) {
        k.heartbeats = k.fast_heartbeats = 0;
        net_world_run(k.net, 20 * HEARTBEAT_MS);
        CHECK(k.is_weir ? k.heartbeats <= 6 && k.fast_heartbeats >= 18
                        : k.heartbeats >= 18 && k.fast_heartbeats == 0);
        kill_controller(&k);
        net_world_run(k.net, 120000);
        k.is_weir = !k.is_weir;
        start_controller(&k);
        net_world_run(k.net, 3000);
    }
    CHECK(log_count(&k, TR_metadata_fetch_lost) <= 3);
    finish(&k);
}

static void append_controller(struct kafka *k)
{
    const struct endpoint at = {
        .name = SLICE("CONTROLLER"), .host = SLICE("10.0.0.1"), .port = NET_WORLD_PORT};

    append(k, &(struct meta_record){
                  .type = RECORD_REGISTER_CONTROLLER,
                  .register_controller = {.id = CONTROLLER, .endpoints = &at, .n_endpoints = 1}});
    k->high_watermark = k->end;
}

static const char *const VOTER_SETTINGS[] = {"controller.quorum.bootstrap.servers=10.0.0.1:9093",
                                             "controller.quorum.voters=3@10.0.0.1:9092,4@10.0.0.1:9093"};

/* A broker finds the leader and registers there, however often the leader's address has changed within one epoch. */
TEST(kafka_controller, a_broker_learns_each_new_address_of_the_leader)
{
    struct kafka k = {.voters = VOTER_SETTINGS[0], .wrong_addresses = 100};

    start_without_broker(&k);
    append_controller(&k);
    weir_node_start(k.broker);
    CHECK(sim_run(k.net->sim, weir_node_ready, k.broker, 200 * NS_PER_S));
    finish(&k);
}

/* If responses name addresses that a broker can't reach, it still returns to the registered or configured one after a failure. */
TEST_EACH(kafka_controller, a_broker_keeps_the_address_that_it_can_reach, VOTER_SETTINGS)
{
    struct kafka k = {.voters = *row};

    start_without_broker(&k);
    append_controller(&k);
    start_broker(&k);
    k.wrong_addresses = 10000;
    sim_partition_port(k.net->sim, BROKER, NET_WORLD_NODE, NET_WORLD_PORT);
    net_world_run(k.net, 10000);
    append_setting(&k, "later");
    k.high_watermark = k.end;
    net_world_run(k.net, 10000);
    CHECK(!has_setting(&k, "later"));
    sim_partition_port(k.net->sim, BROKER, NET_WORLD_NODE, 0);
    net_world_run(k.net, 10000);
    CHECK(has_setting(&k, "later"));
    finish(&k);
}

/* Kafka refuses a restarted broker until its old session has ended. The broker retries its registration, and logs the wait once. */
TEST(kafka_controller, a_broker_waits_for_its_old_session_to_end)
{
    struct kafka k = {.duplicates = 8};

    start(&k);
    CHECK_EQ(log_count(&k, TR_registration_waits), 1);
    finish(&k);
}

/* Even the only broker tells Kafka's controller that it shuts down. */
TEST(kafka_controller, the_only_broker_announces_its_shutdown)
{
    struct kafka k = {0};

    start(&k);
    finish(&k);
    CHECK_EQ(k.shutdowns, 1);
}

/* Each serving loop has producer ids before a producer asks, so that it needs no controller during a takeover. */
TEST(kafka_controller, producer_ids_are_fetched_at_the_start)
{
    struct kafka k = {0};

    start(&k);
    net_world_run(k.net, 1000);
    CHECK_EQ(k.id_blocks, k.broker->node->serving->n);
    stop_broker(&k);
    start_broker(&k);
    finish(&k); /* while the requests are in progress */
}

static void move_replica_and_back(struct loop *loop, void *arg)
{
    for (int i = 0; i < 2; i++)
        report_directory_chosen(arg, (struct partition_id){0}, (struct uuid){{(uint8_t)(i + 1)}});
}

/* Directories of replicas are reported again after an error, and two moves of one replica never share a request. */
TEST(kafka_controller, each_move_of_a_replica_is_reported)
{
    struct kafka k = {.failures = 2};

    start(&k);
    CHECK(sim_call(k.net->sim, k.broker->io, LOOP_NET, move_replica_and_back, k.broker->node));
    net_world_run(k.net, 2000);
    CHECK_STR(k.assignments, "dd");
    finish(&k);
}

static void on_proposal_ended(struct msg *call)
{
}

static void propose_isr(struct msg *msg)
{
    report_isr_change(container_of(msg, struct isr_change, report.call), on_proposal_ended);
}

static void post_proposal(struct loop *loop, void *arg)
{
    struct isr_change *c = arg;

    loop_post(c->sender->net->loop, &c->report.call, propose_isr);
}

/* If Kafka accepts an ISR without raising the partition epoch, the leader doesn't wait for an image with it. */
TEST(kafka_controller, a_proposal_ends_without_a_new_epoch)
{
    struct kafka k = {.failures = 1};
    struct isr_change change = {0};

    start(&k);
    change.sender = k.broker->node->serving->v[0];
    CHECK(sim_call(k.net->sim, k.broker->io, LOOP_NET, post_proposal, &change));
    net_world_run(k.net, 2000);
    CHECK(change.refused && !change.repeated);
    finish(&k);
}

static const struct partition_id PARTITION = {.topic_id = {{7}}};

static void append_partition(struct kafka *k, int isr_size, int32_t epoch)
{
    static const int32_t replicas[] = {BROKER, 5};

    append(k, &(struct meta_record){.type = RECORD_PARTITION,
                                    .partition = {.topic = PARTITION.topic_id,
                                                  .leader = BROKER,
                                                  .partition_epoch = epoch,
                                                  .replicas = {replicas, 2},
                                                  .isr = {replicas, isr_size}}});
    k->high_watermark = k->end;
    net_world_run(k->net, 500);
}

static struct serving_loop *owner_of_partition(const struct kafka *k)
{
    return partition_loop(k->broker->node, SLICE("t"), 0);
}

/* The log can't create its first segment, so the records don't matter. */
static void try_append(struct msg *msg)
{
    struct partitions *ps = owner_of_partition(container_of(msg, struct kafka, write))->partitions;
    struct partition *p;

    CHECK(!partition_is_ready(ps, &PARTITION, FOR_APPENDING));
    CHECK_OK(partition_find(ps, &PARTITION, &p));
    CHECK_EQ(partition_append(ps, p, &(struct log_append){0}), E_FULL);
}

static void post_append(struct loop *loop, void *arg)
{
    struct kafka *k = arg;

    loop_post(owner_of_partition(k)->loop, &k->write, try_append);
}

static const struct {
    bool is_weir;
    int isr_size;
    const char *assignments;
} full_disks[] = {{false, 2, "Ldd"}, {false, 1, ""}, {true, 2, ""}};

/* A leader on a full disk resigns, but only under Kafka's controllers, only if it has a successor, and not again soon. */
TEST_EACH(kafka_controller, a_leader_on_a_full_disk_resigns, full_disks)
{
    struct kafka k = {.is_weir = row->is_weir, .failures = 1};

    start(&k);
    append(&k, &(struct meta_record){.type = RECORD_TOPIC,
                                     .topic = {SLICE("t"), PARTITION.topic_id, .owner = SLICE_NULL}});
    for (int32_t epoch = 0; epoch < 4; epoch++) {
        append_partition(&k, row->isr_size, epoch);
        sim_disk_limit(k.net->sim, BROKER, 0);
        CHECK(sim_call(k.net->sim, k.broker->io, LOOP_NET, post_append, &k));
        net_world_run(k.net, 1000);
        sim_disk_limit(k.net->sim, BROKER, -1);
    }
    CHECK(k.assignments[0] == 'd'); /* the directory that it chose for the new replica */
    CHECK_STR(k.assignments + 1, row->assignments);
    finish(&k);
}

static void append_directory(struct kafka *k, struct uuid dir)
{
    struct record_partition_change change = partition_unchanged(PARTITION.topic_id, 0);
    const struct uuid dirs[] = {dir, DIR_UNASSIGNED};

    change.dirs = (struct uuids){dirs, 2};
    append(k, &(struct meta_record){.type = RECORD_PARTITION_CHANGE, .partition_change = change});
    k->high_watermark = k->end;
}

/* If a kill interrupts a resignation, the next start names the real directory. Otherwise the replica could never lead again. */
TEST(kafka_controller, a_start_restores_a_directory_that_was_reported_lost)
{
    struct kafka k = {0};
    struct uuid real;

    memset(real.b, 0x11, sizeof(real.b)); /* as in weir_node_dir() */
    real.b[0] += BROKER - 1;
    start(&k);
    append(&k, &(struct meta_record){.type = RECORD_TOPIC,
                                     .topic = {SLICE("t"), PARTITION.topic_id, .owner = SLICE_NULL}});
    append_partition(&k, 2, 0);
    append_directory(&k, real);
    net_world_run(k.net, 500);
    weir_node_crash(k.broker, SIM_PROCESS);
    CHECK_OK(sim_file_put(k.net->sim, BROKER, "/data/0/t-0/00000000000000000000.log", "", 0));
    append_directory(&k, DIR_LOST);
    memset(k.assignments, 0, sizeof(k.assignments));
    start_broker(&k);
    net_world_run(k.net, 500);
    CHECK_STR(k.assignments, "d");
    finish(&k);
}

/* A broker doesn't start in a cluster that has records in Kafka's tiered storage, whatever its own settings say. */
TEST(kafka_controller, a_topic_that_kafka_has_tiered_stops_the_start)
{
    struct ConfigRecord tiered = {.resource_type = CONFIG_TOPIC,
                                  .resource_name = SLICE("t"),
                                  .name = SLICE("remote.storage.enable"),
                                  .value = SLICE("true")};
    struct kafka k = {0};

    start(&k);
    weir_node_crash(k.broker, SIM_PROCESS);
    append(&k, &(struct meta_record){.type = RECORD_TOPIC,
                                     .topic = {SLICE("t"), PARTITION.topic_id, .owner = SLICE_NULL}});
    append(&k, &(struct meta_record){.type = RECORD_CONFIG, .config = tiered});
    k.high_watermark = k.end;
    weir_node_start(k.broker);
    CHECK(sim_run(k.net->sim, weir_node_over, k.broker, 30 * NS_PER_S));
    CHECK_EQ(k.broker->why, E_INVALID_CONFIG);
    tiered.value = SLICE("false");
    append(&k, &(struct meta_record){.type = RECORD_CONFIG, .config = tiered});
    k.high_watermark = k.end;
    start_broker(&k);
    finish(&k);
}
