/* A careless topic fills the disks of three nodes, while nodes crash, stop, pause and are cut off. In half of the seeds a second careless
 * topic begins when the first is refused. Two careful topics write all the time: one writes little, and one writes much, but has a short
 * retention. In a third of the seeds only one node's disk is small, so that leaders must learn of it from their follower. Such a seed
 * begins with a reassignment that takes the small disk into its last space.
 *
 * In a quarter of the seeds the careful topics "breathe": each retention pass removes more than a last space, and nearly all of one topic.
 * These seeds have no faults, because a node that restarts forgets how large its logs have been.
 *
 * The judge demands:
 * 1. No disk gets full, and no careful topic is ever refused or named by a node's status.
 * 2. A careless topic is refused only for a disk that is in its last space, and its status then names the topic.
 * 3. The retry of a stored batch is acknowledged, even while its topic is refused.
 * 4. A restart of all nodes gives a refused topic no more of the last space.
 * 5. When the operator has lowered its retention, a careless topic goes on with its next sequence number.
 * 6. A topic that has grown before a reassignment isn't refused for the space that the copy takes. */
#include "log/dir/reserve.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/NodeStatus.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/node/three_nodes.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdlib.h>

enum { CLIENTS = 20, PARTITIONS = 2, ROUNDS = 8, ROUND_MS = 2500, HEALED_S = 90, GOAL = 3 };
enum { CLOCKS_APART_S = 120 };
/* Other programs have taken most of a disk, so that a seed needs to write only a few last spaces. */
enum {
    DISK_BYTES = 24 << 20,
    LAST_SPACE = DISK_BYTES / 20,
    FREE_BYTES = 3 * LAST_SPACE + 3 * LOG_RESERVE_BYTES
};
/* Batches on their way, the careful topics and the metadata may move a disk's room by this much. */
enum { SLACK_BYTES = LAST_SPACE / 6, VALUE_MAX = 10000 };
/* What a retention pass removes at most from the careful topics that breathe, and how large these topics get. */
enum { PASS_MS = 4000, PASS_BYTES = 2 * LAST_SPACE, BREATHING_BYTES = 3 * LAST_SPACE };

enum topic { ORDERS, STEADY, CARELESS, SECOND, TOPICS };
static const struct kind {
    const char *name, *settings;
    int value_bytes, every_ms; /* a batch has its value twice */
} KINDS[TOPICS] = {
    [ORDERS] = {"orders", "min.insync.replicas=2", 10, 400},
    [STEADY] = {"steady", "min.insync.replicas=2,segment.ms=500,retention.bytes=10000", 1500, 200},
    [CARELESS] = {"careless", "min.insync.replicas=2,segment.ms=3000", VALUE_MAX, 80},
    [SECOND] = {"second", "min.insync.replicas=2,segment.ms=3000", VALUE_MAX, 80}};
static const struct kind BREATHING_KINDS[CARELESS] = {
    [ORDERS] = {"orders", "min.insync.replicas=2,segment.ms=200,retention.bytes=500000", 4000, 80},
    [STEADY] = {"steady", "min.insync.replicas=2,segment.ms=200,retention.bytes=10000", 6000, 80}};

/* An idempotent producer of one partition. */
struct writer {
    struct caller caller;
    struct world *w;
    enum topic topic;
    int partition, leader;
    int64_t id;
    int32_t sequence; /* of the next batch */
    int64_t last_offset;
    bool is_refused; /* since its last new batch was stored */
    int goal;        /* how many more batches must be stored */
};

struct world {
    struct sim *s;
    struct three nodes;
    int small_node; /* 0: all disks are small */
    bool breathes;
    int64_t free_bytes; /* of a small disk, at the start */
    int n_topics;
    struct writer writers[TOPICS * PARTITIONS];
    struct caller operator;
    bool has_moved, flood_has_begun, second_has_begun, is_mended;
    bool is_named[TOPICS];         /* a status has named the topic as refused */
    int64_t least_room[THREE + 1]; /* so far */
};

static bool is_careful(enum topic topic)
{
    return topic < CARELESS;
}

static const struct kind *kind_of(const struct writer *x)
{
    return x->w->breathes && is_careful(x->topic) ? &BREATHING_KINDS[x->topic] : &KINDS[x->topic];
}

/* ---- the disks ---- */

static bool is_small(const struct world *w, int node)
{
    return w->small_node == 0 || w->small_node == node;
}

/* Returns the bytes that appends may still use on a small disk. */
static int64_t room_of(const struct world *w, int node)
{
    return w->free_bytes - LOG_KEEP_FREE_BYTES - sim_disk_used(w->s, node);
}

/* Checks demand 1, and returns the room of the fullest disk. */
static int64_t check_disks(struct world *w)
{
    int64_t least = INT64_MAX;

    for (int i = 1; i <= THREE; i++) {
        const int64_t room = is_small(w, i) ? room_of(w, i) : INT64_MAX;

        SIM_CHECK(room > 2 * VALUE_MAX, "the disk of node %d is full", i);
        w->least_room[i] = min(w->least_room[i], room);
        least = min(least, room);
    }
    return least;
}

/* ---- the producers ---- */

static int64_t get_producer_id(struct caller *c)
{
    for (;; caller_sleep(c, 100 * NS_PER_MS)) {
        struct InitProducerIdRequest *in = caller_in(c, API_InitProducerId);

        in->transactional_id = SLICE_NULL;
        const struct InitProducerIdResponse *out = caller_request(c, 1 + (int)sim_below(c->s, THREE), 4, in);

        if (out && !out->error_code)
            return out->producer_id;
    }
}

/* Sends one batch. Returns its offset, or -1. Sets *full_broker to the broker that the refusal of a flood names, or to 0. */
static int64_t send_batch(struct writer *x, int32_t sequence, int *full_broker)
{
    static const char REASON[] = "a disk of broker ";
    static uint8_t value[VALUE_MAX];
    struct caller *c = &x->caller;
    const char *topic = KINDS[x->topic].name;

    if (x->leader == 0)
        x->leader = caller_leader(c, topic, x->partition);
    struct ProduceRequest *in = wire_produce_in(&c->ask, -1, 2000);

    wire_produce_add(&c->ask, in, SLICE(topic), x->partition,
                     caller_batch(c, x->id, sequence, slice_of(value, (size_t)kind_of(x)->value_bytes)));
    const struct ProduceResponse_PartitionProduceResponse *out =
        wire_produce_result(caller_request(c, x->leader, 9, in));
    const bool has_reason =
        out->error_message.len > strlen(REASON) && memcmp(out->error_message.p, REASON, strlen(REASON)) == 0;

    *full_broker = has_reason ? out->error_message.p[strlen(REASON)] - '0' : 0;
    (void)check_disks(x->w);
    if (react(c->s, IN_PRODUCE, out->error_code) == REACT_NONE)
        return out->base_offset;
    if (!has_reason)
        x->leader = 0;
    return -1;
}

static void check_refusal(struct writer *x, int broker)
{
    const char *topic = KINDS[x->topic].name;

    SIM_CHECK(!is_careful(x->topic), "the careful topic %s is refused for the disk of node %d", topic,
              broker);
    SIM_CHECK(x->w->least_room[broker] < LAST_SPACE + SLACK_BYTES + (x->w->breathes ? PASS_BYTES : 0),
              "%s is refused for the disk of node %d, which has never been in its last space", topic, broker);
    tally_add(broker == x->leader ? TALLY_floods_refused_by_leader : TALLY_floods_refused_by_follower, 1);
    if (!x->is_refused && x->sequence > 0) {
        const int64_t offset = send_batch(x, x->sequence - 1, &broker);

        SIM_CHECK(broker == 0, "the retry of a stored batch of %s is refused", topic);
        SIM_CHECK(offset < 0 || offset == x->last_offset, "the retry of a batch of %s is stored again",
                  topic);
    }
    x->is_refused = x->w->second_has_begun = true;
    caller_sleep(&x->caller, 300 * NS_PER_MS);
}

static void write_batches(struct caller *c)
{
    struct writer *x = container_of(c, struct writer, caller);
    struct world *w = x->w;
    /* Nothing can keep a small disk from filling that has to copy what was written in its absence. */
    const bool needs_all = w->small_node && !is_careful(x->topic);

    caller_create_topic(c, KINDS[x->topic].name, PARTITIONS, THREE,
                        needs_all ? "min.insync.replicas=3,segment.ms=3000" : kind_of(x)->settings);
    x->id = get_producer_id(c);
    for (;; caller_sleep(c, kind_of(x)->every_ms * NS_PER_MS)) {
        const bool has_ended = w->is_mended && x->goal == 0;
        const bool has_begun =
            x->topic == SECOND ? w->second_has_begun : is_careful(x->topic) || w->flood_has_begun;
        int full_broker;

        if (has_ended || !has_begun || !w->has_moved)
            continue;
        const int64_t offset = send_batch(x, x->sequence, &full_broker);

        if (full_broker)
            check_refusal(x, full_broker);
        if (offset < 0)
            continue;
        SIM_CHECK(offset == x->sequence, "%s-%d: batch %d is at offset %lld", KINDS[x->topic].name,
                  x->partition, x->sequence, (long long)offset);
        x->last_offset = offset;
        x->sequence++;
        x->is_refused = false;
        x->goal -= x->goal > 0;
    }
}

/* ---- the operator ---- */

static void check_status(struct world *w, int node)
{
    struct NodeStatusRequest *in = caller_in(&w->operator, API_NodeStatus);

    in->brief = true;
    const struct NodeStatusResponse *out = caller_request(&w->operator, node, 0, in);

    for (int i = 0; out && i < out->floods.n; i++)
        for (enum topic topic = 0; topic < TOPICS; topic++) {
            if (!slice_eq(out->floods.v[i].topic, SLICE(KINDS[topic].name)))
                continue;
            SIM_CHECK(!is_careful(topic), "node %d blames the careful topic %s", node, KINDS[topic].name);
            w->is_named[topic] |= out->floods.v[i].is_refused;
        }
}

static bool lower_retention(struct caller *c, const char *topic)
{
    struct IncrementalAlterConfigsRequest *in = caller_in(c, API_IncrementalAlterConfigs);

    PROTO_ARRAY_NEW(&c->ask.arena, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    PROTO_ARRAY_NEW(&c->ask.arena, IncrementalAlterConfigsRequest_AlterableConfig, in->resources.v[0].configs,
                    1);
    in->resources.v[0].resource_type = CONFIG_TOPIC;
    in->resources.v[0].resource_name = SLICE(topic);
    in->resources.v[0].configs.v[0].name = SLICE("retention.ms");
    in->resources.v[0].configs.v[0].value = SLICE("1000");
    const struct IncrementalAlterConfigsResponse *out = caller_request(c, 1, 1, in);

    return out && out->responses.n == 1 && !out->responses.v[0].error_code;
}

/* Gives the topic `archive` a replica on node `first`, and one on node `second` unless that is 0. */
static void move_archive(struct caller *c, int first, int second)
{
    for (;; caller_sleep(c, 100 * NS_PER_MS)) {
        struct AlterPartitionReassignmentsRequest *in = caller_in(c, API_AlterPartitionReassignments);
        int32_t replicas[] = {first, second};

        PROTO_ARRAY_NEW(&c->ask.arena, AlterPartitionReassignmentsRequest_ReassignableTopic, in->topics, 1);
        PROTO_ARRAY_NEW(&c->ask.arena, AlterPartitionReassignmentsRequest_ReassignablePartition,
                        in->topics.v[0].partitions, 1);
        in->topics.v[0].name = SLICE("archive");
        in->topics.v[0].partitions.v[0].replicas.v = replicas;
        in->topics.v[0].partitions.v[0].replicas.n = second ? 2 : 1;
        const struct AlterPartitionReassignmentsResponse *out = caller_request(c, first, 0, in);

        if (out && !out->error_code && !out->responses.v[0].partitions.v[0].error_code)
            return;
    }
}

/* Writes about this many bytes to the topic's only partition, and checks demand 6. */
static void fill_topic(struct caller *c, const char *topic, int64_t bytes)
{
    static uint8_t value[VALUE_MAX];

    while (bytes > 0) {
        const int leader = caller_leader(c, topic, 0);
        struct ProduceRequest *in = wire_produce_in(&c->ask, -1, 2000);

        wire_produce_add(&c->ask, in, SLICE(topic), 0, caller_batch(c, -1, -1, slice_of(value, VALUE_MAX)));
        const int16_t code = wire_produce_result(caller_request(c, leader, 9, in))->error_code;

        SIM_CHECK(code != err_wire(E_KAFKA_STORAGE_ERROR),
                  "%s is refused for the space that a copy has taken", topic);
        bytes -= code ? 0 : 2 * VALUE_MAX;
    }
}

/* One topic grows alone, and then a copy takes half of the small disk's last space for a while. */
static void copy_into_last_space(struct world *w)
{
    struct caller *c = &w->operator;
    const int small = w->small_node, large = small % THREE + 1;

    caller_create_topic(c, "import", 1, THREE, "min.insync.replicas=2");
    caller_create_topic(c, "archive", 1, 1, "file.delete.delay.ms=0");
    move_archive(c, large, 0);
    while (caller_leader(c, "archive", 0) != large)
        caller_sleep(c, 100 * NS_PER_MS);
    fill_topic(c, "import", LAST_SPACE / 2);
    fill_topic(c, "archive", room_of(w, small) - LAST_SPACE / 2);
    move_archive(c, large, small);
    while (room_of(w, small) > LAST_SPACE * 2 / 3)
        caller_sleep(c, 100 * NS_PER_MS);
    for (int second = 0; second < 4; second++, caller_sleep(c, 1000 * NS_PER_MS))
        fill_topic(c, "import", 1);
    move_archive(c, large, 0);
    while (room_of(w, small) < 2 * LAST_SPACE)
        caller_sleep(c, 100 * NS_PER_MS);
    w->least_room[small] = INT64_MAX;
}

static void operate(struct caller *c)
{
    struct world *w = container_of(c, struct world, operator);

    if (w->small_node)
        copy_into_last_space(w);
    w->has_moved = true;
    if (w->breathes) /* the careful topics really grow until they have reached their retention */
        caller_sleep(c, (int64_t)4 * PASS_MS * NS_PER_MS);
    w->flood_has_begun = true;
    for (; !w->is_mended; caller_sleep(c, 500 * NS_PER_MS))
        check_status(w, 1 + (int)sim_below(c->s, THREE));
    while (!lower_retention(c, KINDS[CARELESS].name))
        caller_sleep(c, 100 * NS_PER_MS);
}

/* ---- the scenario ---- */

static bool has_flood_begun(void *arg)
{
    return ((const struct world *)arg)->flood_has_begun;
}

static void run_faults(struct world *w)
{
    if (w->breathes) {
        (void)sim_run(w->s, NULL, NULL, (int64_t)4 * PASS_MS * NS_PER_MS);
        return;
    }
    for (int round = 0; round < ROUNDS; round++) {
        three_heal(&w->nodes, false);
        (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, ROUND_MS) * NS_PER_MS);
        three_random_fault(&w->nodes, 1 + (int)sim_below(w->s, THREE));
    }
}

static void set_goals(struct world *w)
{
    for (struct writer *x = w->writers; x < w->writers + w->n_topics * PARTITIONS; x++) {
        x->goal = GOAL;
        x->is_refused = false;
    }
    memset(w->is_named, 0, sizeof(w->is_named));
}

/* Until the operator has helped, a careless topic must be refused and named. Any other topic must go on. */
static bool are_goals_reached(void *arg)
{
    const struct world *w = arg;

    for (const struct writer *x = w->writers; x < w->writers + w->n_topics * PARTITIONS; x++) {
        const bool must_write = is_careful(x->topic) || w->is_mended;
        const bool is_stopped = x->is_refused && w->is_named[x->topic];

        if (must_write ? x->goal > 0 : !is_stopped)
            return false;
    }
    return true;
}

static void await_goals(struct world *w, const char *when)
{
    three_heal(&w->nodes, true);
    set_goals(w);
    /* Retention goes by a node's clock, which may be behind the clock that has stamped the records. */
    SIM_CHECK(
        three_run_healed(&w->nodes, are_goals_reached, w, HEALED_S + (w->is_mended ? CLOCKS_APART_S : 0)),
        "%s, a topic that should go on stands still, or a flood isn't refused and named", when);
}

static void restart_all_nodes(struct world *w)
{
    const int64_t before = min(check_disks(w), LAST_SPACE);

    for (int i = 1; i <= THREE; i++)
        three_crash(&w->nodes, i);
    await_goals(w, "after a restart");
    SIM_CHECK(check_disks(w) > before - SLACK_BYTES, "the restart has cost %lld bytes of the last space",
              (long long)(before - check_disks(w)));
}

static void start_cluster(struct world *w)
{
    const bool is_durable = sim_below(w->s, 2);
    const char *const sets[] = {w->breathes ? "log.retention.check.interval.ms=4000"
                                            : "log.retention.check.interval.ms=500",
                                "log.segment.delete.delay.ms=0", "leader.imbalance.check.interval.seconds=2",
                                is_durable ? "log.durable=true" : "log.durable=false"};

    three_init(&w->nodes, w->s, CLIENTS, sets, sizeof(sets) / sizeof(sets[0]));
    w->nodes.durable = is_durable;
    for (int i = 1; i <= THREE; i++) {
        w->least_room[i] = INT64_MAX;
        if (is_small(w, i))
            sim_disk_share(w->s, i, DISK_BYTES, DISK_BYTES - w->free_bytes);
    }
}

static void start_clients(struct world *w)
{
    struct io *io = sim_node(w->s, CLIENTS);
    struct loop *loop = loop_start(io, LOOP_NET, "clients");

    for (int i = 0; i < w->n_topics * PARTITIONS; i++) {
        w->writers[i] =
            (struct writer){.w = w, .topic = (enum topic)(i / PARTITIONS), .partition = i % PARTITIONS};
        caller_start(&w->writers[i].caller, w->s, io, loop, THREE, write_batches);
    }
    caller_start(&w->operator, w->s, io, loop, THREE, operate);
}

void scenario_floods(struct sim *s)
{
    struct world *w = calloc(1, sizeof(*w));

    w->s = s;
    w->small_node = sim_below(s, 3) == 0 ? 1 + (int)sim_below(s, THREE) : 0;
    w->n_topics = sim_below(s, 2) ? TOPICS : SECOND;
    w->breathes = sim_below(s, 4) == 0;
    w->free_bytes = FREE_BYTES + (w->breathes ? BREATHING_BYTES : 0) + (w->small_node ? LAST_SPACE / 2 : 0);
    tally_add(TALLY_floods_second_flooders, w->n_topics == TOPICS);
    sim_calm(s);
    start_cluster(w);
    start_clients(w);
    SIM_CHECK(three_run_healed(&w->nodes, has_flood_begun, w, HEALED_S), "the reassignment doesn't end");
    run_faults(w);
    await_goals(w, "after the first faults");
    if (!w->breathes)
        restart_all_nodes(w);
    run_faults(w);
    await_goals(w, "after the second faults");
    w->is_mended = true;
    await_goals(w, "after the operator has lowered the retention");
    sim_crash(s, CLIENTS, SIM_PROCESS);
    for (int i = 0; i < w->n_topics * PARTITIONS; i++)
        caller_drop(&w->writers[i].caller);
    caller_drop(&w->operator);
    three_drop(&w->nodes);
    free(w);
}
