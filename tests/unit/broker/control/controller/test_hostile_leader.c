/* The quorum's leader writes records that a correct controller would never write. Its followers must stop with a message or keep
 * working. */
#include "metadata/batches.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/FindCoordinator.h"
#include "tests/unit/broker/support/replicated_topic.h"

struct forged {
    struct msg msg;
    struct quorum_entry entry;
    struct control *control;
    struct bytes batch;
};

static void forged_done(struct quorum_entry *e, enum err err)
{
}

static void forged_submit(struct msg *msg)
{
    struct forged *f = container_of(msg, struct forged, msg);

    quorum_submit(f->control->quorum, &f->entry);
    ctl_skip_control_batch(f->control->ctl, f->entry.last_offset + 1);
}

/* Appends a batch to the log of the leader, node i, bypassing its controller. The memory is freed when that node crashes. */
static void forge(struct three_nodes *w, int i, int64_t offset, const struct meta_record *v, int n)
{
    struct control *c = (struct control *)weir_node_control(w->v[i]);
    struct forged *f = heap_alloc(c->node->heap, sizeof(*f));
    struct batch_place at = {.base_offset = offset, .epoch = control_quorum_view(c).epoch};
    struct bytes values;
    struct arena a;
    size_t ends[8];

    arena_init(&a, c->node->heap, SIZE_MAX);
    bytes_init(&values, c->node->heap);
    bytes_init(&f->batch, c->node->heap);
    for (int k = 0; k < n; k++) {
        record_encode(&v[k], &values);
        ends[k] = values.len;
    }
    batches_write_data(&at, bytes_slice(&values), ends, n, &a, &f->batch);
    f->control = c;
    f->entry = (struct quorum_entry){.bytes = bytes_slice(&f->batch),
                                     .base_offset = offset,
                                     .last_offset = offset + n - 1,
                                     .done = forged_done};
    loop_post(control_loop(c), &f->msg, forged_submit);
}

static bool has_stopped(void *arg)
{
    return ((const struct weir_node *)arg)->stopped;
}

static bool has_stopped_node(void *arg)
{
    const struct three_nodes *w = arg;

    for (int i = 0; i < N; i++)
        if (w->v[i]->io && w->v[i]->stopped)
            return true;
    return false;
}

static void check_stops_with(struct three_nodes *w, int i, const char *text)
{
    CHECK(sim_run(w->sim, has_stopped, w->v[i], 20000 * NS_PER_MS));
    if (!strstr(w->v[i]->text, text))
        test_fail(__FILE__, __LINE__, "node %d stops with: %s", i + 1, w->v[i]->text);
}

static void three_nodes_crash_all(struct three_nodes *w)
{
    for (int i = 0; i < N; i++) {
        weir_node_crash(w->v[i], SIM_PROCESS);
        weir_node_drop(w->v[i]);
    }
    sim_drop(w->sim);
}

/* A follower stops at an invalid record and names it. It applies no later record, and stops there again after a restart. */
TEST(hostile_leader, an_invalid_record_stops_a_follower)
{
    static uint8_t value[30000]; /* enough of them make a node write a snapshot when it stops */
    struct meta_record bad = {.type = RECORD_PARTITION, .partition.leader = 1}, later[3];
    struct three_nodes w;
    char text[200];
    int64_t offset;
    int leader, follower;

    three_nodes_init(&w, 1);
    bad.partition.topic = three_nodes_topic(&w, 1, 3, "retention.ms", "-1");
    CHECK(sim_run(w.sim, three_nodes_all_equal, &w, 5000 * NS_PER_MS));
    leader = three_nodes_leader(&w);
    follower = (leader + 1) % N;
    offset = three_nodes_offset(&w, leader) + 1;
    for (int i = 0; i < 3; i++)
        later[i] = (struct meta_record){.type = RECORD_CONFIG,
                                        .config = {CONFIG_GROUP, SLICE("g"), SLICE("x"),
                                                   slice_of(value, sizeof(value)), .owner = SLICE_NULL}};
    forge(&w, leader, offset, &bad, 1);
    forge(&w, leader, offset + 1, later, 3);
    snprintf(text, sizeof(text), "the PARTITION record at offset %lld is invalid: t-0 breaks rule 1",
             (long long)offset);
    check_stops_with(&w, follower, text);
    check_stops_with(&w, (leader + 2) % N, text);
    for (int i = 0; i < N; i++) {
        weir_node_crash(w.v[i], SIM_PROCESS);
        w.v[i]->text[0] = 0;
        if (i != leader)
            weir_node_start(w.v[i]);
    }
    /* The one that is elected stops. The other one may never learn that the record has committed. */
    CHECK(sim_run(w.sim, has_stopped_node, &w, 20000 * NS_PER_MS));
    check_stops_with(&w, w.v[follower]->stopped ? follower : (leader + 2) % N, text);
    three_nodes_crash_all(&w);
}

struct takeover {
    struct three_nodes *w;
    int former;
};

static bool has_next_leader(void *arg)
{
    const struct takeover *t = arg;
    int leader = three_nodes_leader(t->w);

    return leader >= 0 && leader != t->former && weir_node_control(t->w->v[leader])->leads;
}

struct offset_target {
    struct three_nodes *w;
    int node;
    int64_t offset;
};

static bool has_reached(void *arg)
{
    const struct offset_target *r = arg;

    return three_nodes_offset(r->w, r->node) >= r->offset;
}

/* The leader writes the records and crashes. Returns the next leader, whose controller must work with them. */
static int forge_and_crash(struct three_nodes *w, const struct meta_record *v, int n)
{
    struct takeover t = {w, three_nodes_leader(w)};
    struct offset_target r = {w, (t.former + 1) % N, 0};

    CHECK(sim_run(w->sim, three_nodes_all_equal, w, 5000 * NS_PER_MS));
    r.offset = three_nodes_offset(w, t.former) + n;
    forge(w, t.former, r.offset - n + 1, v, n);
    CHECK(sim_run(w->sim, has_reached, &r, 5000 * NS_PER_MS));
    weir_node_crash(w->v[t.former], SIM_PROCESS);
    CHECK(sim_run(w->sim, has_next_leader, &t, 20000 * NS_PER_MS));
    return three_nodes_leader(w);
}

/* If __consumer_offsets has no partitions, FindCoordinator and CreatePartitions return errors instead of crashing the node. */
TEST(hostile_leader, a_topic_without_partitions_is_served)
{
    const struct meta_record empty = {.type = RECORD_TOPIC,
                                      .topic = {SLICE("__consumer_offsets"), {{7}}, .owner = SLICE_NULL}};
    struct slice group = SLICE("g");
    struct FindCoordinatorRequest *find;
    const struct FindCoordinatorResponse *found;
    const struct CreatePartitionsResponse *created;
    struct three_nodes w;
    int i;

    three_nodes_init(&w, 2);
    i = forge_and_crash(&w, &empty, 1);
    find = wire_in(&w.requests[i], API_FindCoordinator);
    find->coordinator_keys.v = &group;
    find->coordinator_keys.n = 1;
    found = three_nodes_request(&w, i, find);
    CHECK_EQ(found->coordinators.v[0].error_code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    created = three_nodes_request(
        &w, i, WIRE_BUILD(&w.requests[i], CreatePartitions, .topic = "__consumer_offsets", .partitions = 2));
    CHECK_EQ(created->results.v[0].error_code, err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    three_nodes_crash_all(&w);
}

/* If one metadata batch deletes a topic, recreates it under the same id without partitions, and changes a broker setting, the broker
 * still deletes the old replica. */
TEST(hostile_leader, a_topic_that_shrinks_loses_its_replicas)
{
    struct meta_record v[] = {
        {.type = RECORD_REMOVE_TOPIC},
        {.type = RECORD_TOPIC, .topic.name = SLICE("t")},
        {.type = RECORD_CONFIG,
         .config = {CONFIG_BROKER, SLICE(""), SLICE("log.retention.ms"), SLICE("9"), .owner = SLICE_NULL}}};
    struct three_nodes w;
    int i;

    three_nodes_init(&w, 3);
    v[0].remove_topic.topic_id = v[1].topic.topic_id = three_nodes_topic(&w, 1, 3, "retention.ms", "-1");
    three_nodes_produce(&w, 0, v[1].topic.topic_id, 0, 1);
    i = forge_and_crash(&w, v, 3);
    three_nodes_create_begin(&w, i);
    three_nodes_wait_created(&w, i, 20000);
    three_nodes_run(&w, 100); /* no response waits for the pool to delete the replica */
    CHECK_EQ(three_nodes_replica_size(&w, i, 0), -1);
    three_nodes_crash_all(&w);
}

/* If a partition record has the largest valid epochs, the next controller can still change that partition. */
TEST(hostile_leader, maximum_epochs_dont_break_the_next_controller)
{
    static const int32_t brokers[] = {1, 2, 3};
    static const struct uuid dirs[3];
    struct meta_record v[] = {{.type = RECORD_TOPIC, .topic = {SLICE("t"), {{7}}, .owner = SLICE_NULL}},
                              {.type = RECORD_PARTITION,
                               .partition = {.topic = {{7}},
                                             .leader = 1,
                                             .leader_epoch = PARTITION_EPOCH_MAX,
                                             .partition_epoch = PARTITION_EPOCH_MAX,
                                             .replicas = {brokers, 3},
                                             .isr = {brokers, 3},
                                             .dirs = {dirs, 3}}}};
    struct three_nodes w;
    int leader, follower;

    three_nodes_init(&w, 4);
    leader = forge_and_crash(&w, v, 2);
    follower = w.v[(leader + 1) % N]->io ? (leader + 1) % N : (leader + 2) % N;
    for (int n = 0; n < 3; n++) {
        three_nodes_run(&w, 5000); /* the former leader is fenced */
        three_nodes_create_begin(&w, follower);
        three_nodes_wait_created(&w, follower, 20000);
    }
    CHECK_EQ(
        image_partition(image_topic_by_name(control_image(weir_node_control(w.v[follower])), SLICE("t")), 0)
            ->n_isr,
        2);
    three_nodes_crash_all(&w);
}

static bool has_snapshot(void *arg)
{
    return control_quorum_view(weir_node_control(arg)).snapshot > 0;
}

/* A node writes a snapshot after an aborted transaction, because Kafka would apply it when it starts on that log. */
TEST(way_back, a_snapshot_hides_an_aborted_transaction)
{
    const struct meta_record v[] = {
        {.type = RECORD_BEGIN_TRANSACTION},
        {.type = RECORD_TOPIC, .topic = {SLICE("aborted"), {{1}}, .owner = SLICE_NULL}},
        {.type = RECORD_ABORT_TRANSACTION}};
    struct three_nodes w;
    struct weir_node *follower;
    int64_t offset;
    int leader;

    three_nodes_init(&w, 1);
    (void)three_nodes_topic(&w, 1, 3, "retention.ms", "-1");
    CHECK(sim_run(w.sim, three_nodes_all_equal, &w, 5000 * NS_PER_MS));
    leader = three_nodes_leader(&w);
    follower = w.v[(leader + 1) % N];
    offset = three_nodes_offset(&w, leader) + 1;
    forge(&w, leader, offset, v, 3);
    CHECK(sim_run(w.sim, has_snapshot, follower, 5000 * NS_PER_MS));
    CHECK_EQ(control_quorum_view(weir_node_control(follower)).snapshot, offset + 3);
    three_nodes_crash_all(&w);
}
