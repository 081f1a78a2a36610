/* A disk that is too slow slows its own producers, and nobody else. The tests judge by the sizes of the files and by what clients see. */
#include "base/trace.h"
#include "broker/data/storage/back_pressure.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/Produce.h"
#include "tests/check.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/node/weir_node.h"
#include <stdlib.h>

#define FAST "/data/0" /* has the metadata log too */
#define SLOW "/data/1"
enum { NODES_MAX = 3, OTHER_USER = 8, CLIENTS = 9, PRODUCERS_MAX = 128 };
enum { MB = 1 << 20, RATE = MB, MEMORY = 128 * MB, LARGE = 128 << 10, SMALL = 100 };
/* The kernel blocks writers at 15 % of the memory, and the other directory may need its half. */
enum { DIRTY_MAX = MEMORY / 100 * 15 / 2 };
static const int64_t PROMPT_NS = 50 * NS_PER_MS;

struct producer {
    struct caller caller;
    const struct world *w;
    const char *topic;
    int size;
    int32_t partition;
    int64_t timeout_ns; /* 0: the caller's */
    int64_t left, bytes, errors, throttled, longest_ns;
};

struct world {
    struct sim *sim;
    int n, partitions;
    const char *settings; /* of the topics */
    struct weir_node *nodes[NODES_MAX + 1];
    struct io *io;
    struct loop *loop;
    struct caller admin;
    int leader; /* of the first partition of "flood"; 0: the topics aren't ready */
    struct producer producers[PRODUCERS_MAX];
    int n_producers;
};

static void produce(struct producer *p)
{
    static const uint8_t zeros[LARGE];
    struct caller *c = &p->caller;
    const int64_t began = sim_now(c->s);
    struct ProduceRequest *in = wire_produce_in(&c->ask, -1, 30000);

    wire_produce_add(&c->ask, in, SLICE(p->topic), p->partition++ % p->w->partitions,
                     caller_batch(c, -1, -1, slice_of(zeros, (size_t)p->size / 2)));
    const struct ProduceResponse *out = caller_request(c, p->w->leader, 9, in);
    if (out && !out->responses.v[0].partition_responses.v[0].error_code)
        p->bytes += p->size;
    else
        p->errors++;
    p->throttled += out && out->throttle_time_ms > 0;
    if (p->longest_ns < sim_now(c->s) - began)
        p->longest_ns = sim_now(c->s) - began;
}

/* It ignores the throttle time, as a hostile client would. */
static void run_producer(struct caller *c)
{
    struct producer *p = container_of(c, struct producer, caller);

    if (p->timeout_ns)
        c->wires[p->w->leader].timeout = p->timeout_ns;
    for (; p->left > 0; p->left--) {
        produce(p);
        caller_sleep(c, (strcmp(p->topic, "flood") == 0 ? 5 : 200) * NS_PER_MS);
    }
}

static const struct producer *add_producer(struct world *w, const char *topic, int size, int64_t batches)
{
    struct producer *p = &w->producers[w->n_producers++];

    *p = (struct producer){.w = w, .topic = topic, .size = size, .left = batches};
    caller_start(&p->caller, w->sim, w->io, w->loop, w->n, run_producer);
    return p;
}

static void create_in(struct world *w, const char *topic, const char *dir)
{
    for (int i = 0; i < w->n * w->partitions; i++) {
        struct AlterReplicaLogDirsRequest *in = caller_in(&w->admin, API_AlterReplicaLogDirs);
        int32_t partition = i / w->n;
        struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic of_topic = {SLICE(topic), {&partition, 1}};
        struct AlterReplicaLogDirsRequest_AlterReplicaLogDir of_dir = {SLICE(dir), {&of_topic, 1}};

        in->dirs.v = &of_dir;
        in->dirs.n = 1;
        CHECK(caller_request(&w->admin, 1 + i % w->n, 2, in));
    }
    caller_create_topic(&w->admin, topic, w->partitions, w->n, w->settings);
}

static void create_topics(struct caller *c)
{
    struct world *w = container_of(c, struct world, admin);

    create_in(w, "flood", SLOW);
    create_in(w, "neighbour", SLOW);
    create_in(w, "other", FAST);
    caller_sleep(c, NS_PER_S);
    w->leader = caller_leader(c, "flood", 0);
}

static bool has_topics(void *arg)
{
    return ((const struct world *)arg)->leader > 0;
}

static struct world *world_new_with(int n, int partitions, int64_t memory, const char *settings)
{
    const char *const voters = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093";
    struct sim_options options = sim_plain(1);
    struct world *w = calloc(1, sizeof(*w));

    options.memory_max = memory;
    w->sim = sim_new_with(&options);
    w->n = n;
    w->settings = settings;
    w->partitions = partitions;
    for (int i = 1; i <= n; i++)
        weir_node_start(w->nodes[i] = weir_node_new(w->sim, i, 2, &voters, n > 1));
    for (int i = 1; i <= n; i++)
        CHECK(sim_run(w->sim, weir_node_ready, w->nodes[i], 30 * NS_PER_S));
    w->io = sim_node(w->sim, CLIENTS);
    w->loop = loop_start(w->io, LOOP_NET, "clients");
    caller_start(&w->admin, w->sim, w->io, w->loop, n, create_topics);
    CHECK(sim_run(w->sim, has_topics, w, 30 * NS_PER_S));
    return w;
}

static struct world *world_new(int n, int partitions, int64_t memory)
{
    return world_new_with(n, partitions, memory, "segment.bytes=2000000");
}

static void world_drop(struct world *w)
{
    sim_crash(w->sim, CLIENTS, SIM_PROCESS);
    caller_drop(&w->admin);
    for (int i = 0; i < w->n_producers; i++)
        caller_drop(&w->producers[i].caller);
    for (int i = 1; i <= w->n; i++)
        weir_node_drop(w->nodes[i]);
    sim_drop(w->sim);
    free(w);
}

static void add_size(void *sum, const char *path, bool is_dir, int64_t size)
{
    *(int64_t *)sum += strstr(path, "/flood-") && !is_dir ? size : 0;
}

/* Lets the node's disk be slow for so long. Returns how much more its files have than the disk can have written. */
static int64_t backlog_after(struct world *w, int node, int seconds)
{
    int64_t bytes = 0;

    sim_disk_rate(w->sim, node, SLOW, RATE);
    (void)sim_run(w->sim, NULL, NULL, seconds * NS_PER_S);
    sim_files(w->sim, node, SLOW, add_size, &bytes);
    return bytes - (int64_t)seconds * RATE;
}

static void check_between(int64_t least, int64_t bytes, int64_t most)
{
    if (bytes < least || bytes > most)
        test_fail(__FILE__, __LINE__, "the backlog is %lld bytes", (long long)bytes);
}

static bool was_served_promptly(const struct producer *p)
{
    return p->left == 0 && p->errors == 0 && p->longest_ns <= PROMPT_NS;
}

static uint64_t count_lines(const struct world *w, int node, enum trace_id line)
{
    return trace_count(io_trace(w->nodes[node]->io), line);
}

/* However much memory there is, a producer stays only seconds ahead of its disk, and gets no error. Others don't wait, and the operator is
 * told once. */
TEST(back_pressure, a_producer_gets_the_speed_of_its_disk)
{
    struct world *w = world_new(1, 4, 64LL << 30);
    const struct producer *flood = add_producer(w, "flood", LARGE, 500);
    const struct producer *neighbour = add_producer(w, "neighbour", SMALL, 90),
                          *other = add_producer(w, "other", LARGE, 90);

    check_between(0, backlog_after(w, 1, 20), 6 * RATE);
    CHECK(flood->errors == 0 && flood->throttled > 0);
    CHECK(was_served_promptly(neighbour) && was_served_promptly(other) && other->throttled == 0);
    CHECK(count_lines(w, 1, TR_log_dir_too_slow) == 1 && count_lines(w, 1, TR_log_dir_gives_way) == 0);
    world_drop(w);
}

/* A disk that keeps up slows nobody, even if it takes far more than the memory may hold, in partitions that each get little. */
TEST(back_pressure, a_fast_disk_slows_nobody)
{
    for (int partitions = 1; partitions <= 100; partitions *= 100) {
        struct world *w = world_new(1, partitions, MEMORY);
        const struct producer *flood = add_producer(w, "flood", LARGE, 150);

        sim_disk_rate(w->sim, 1, SLOW, 40 * RATE);
        (void)sim_run(w->sim, NULL, NULL, 5 * NS_PER_S);
        CHECK(was_served_promptly(flood) && flood->throttled == 0);
        world_drop(w);
    }
}

/* Partitions that fill evenly become worth a write at the same moment. That doesn't make their disk look slow. */
TEST(back_pressure, evenly_filled_logs_slow_nobody)
{
    struct world *w = world_new(1, 200, 64LL << 30);
    const struct producer *flood = add_producer(w, "flood", LARGE / 4, 200 * 9);

    sim_disk_rate(w->sim, 1, SLOW, 10 * RATE);
    (void)sim_run(w->sim, NULL, NULL, 20 * NS_PER_S);
    CHECK_EQ(flood->throttled, 0);
    CHECK(was_served_promptly(flood));
    world_drop(w);
}

/* Many partitions that each get little can't fill a small memory with dirty pages. */
TEST(back_pressure, small_logs_count_too)
{
    struct world *w = world_new(1, 200, MEMORY);

    (void)add_producer(w, "flood", LARGE, 200);
    check_between(0, backlog_after(w, 1, 5), DIRTY_MAX);
    world_drop(w);
}

/* They have the default of request.timeout.ms, because the disk needs 12 s for their batches. */
static void add_connections(struct world *w, int64_t batches)
{
    while (w->n_producers < 100) {
        (void)add_producer(w, "flood", LARGE, batches);
        w->producers[w->n_producers - 1].timeout_ns = 30 * NS_PER_S;
    }
}

/* Nor can a client that has a new connection for each batch. Its batches wait, and those of a neighbour on the same disk don't. */
TEST(back_pressure, new_connections_wait_before_they_append)
{
    struct world *w = world_new(1, 1, MEMORY);
    const struct producer *neighbour = add_producer(w, "neighbour", SMALL, 30);

    add_connections(w, 1);
    check_between(0, backlog_after(w, 1, 1), DIRTY_MAX);
    (void)backlog_after(w, 1, 12); /* the time that the disk needs for all batches */
    CHECK(was_served_promptly(neighbour));
    for (int i = 1; i < w->n_producers; i++)
        CHECK_EQ(w->producers[i].bytes, LARGE);
    world_drop(w);
}

/* The same holds if each batch waits for its sync, because such a request has already given its memory back. */
TEST(back_pressure, durable_logs_count_too)
{
    struct world *w = world_new_with(1, 1, MEMORY, "log.durable=true");

    (void)add_producer(w, "flood", SMALL, 1);
    (void)backlog_after(w, 1, 1);
    sim_disk_slow(w->sim, 1, SLOW "/flood-0/0", 2 * NS_PER_S, SIM_FOREVER);
    add_connections(w, 1);
    check_between(0, backlog_after(w, 1, 1), DIRTY_MAX);
    world_drop(w);
}

static void run_committer(struct caller *c)
{
    enum { PARTITIONS = 32 };
    static const uint8_t metadata[LARGE / PARTITIONS];
    struct producer *p = container_of(c, struct producer, caller);
    const int node = caller_coordinator(c, 0, "group");

    for (; p->bytes < 3 * DIRTY_MAX; caller_sleep(c, 5 * NS_PER_MS)) {
        const void *in =
            WIRE_BUILD(&c->ask, OffsetCommit, .group = "group", .topic = "flood", .partitions = PARTITIONS,
                       .metadata = slice_of(metadata, sizeof(metadata)));
        const int64_t began = sim_now(c->s);
        const struct OffsetCommitResponse *out = caller_request(c, node, 8, in);
        p->bytes += out && !out->topics.v[0].partitions.v[0].error_code ? LARGE : 0;
        if (p->bytes > LARGE && p->longest_ns < sim_now(c->s) - began)
            p->longest_ns = sim_now(c->s) - began;
    }
}

/* The metadata of committed offsets is no way around back-pressure. But no commit waits in the broker, where a later one could overtake it. */
TEST(back_pressure, a_flood_of_offset_commits_is_refused)
{
    struct world *w = world_new(1, 32, MEMORY);
    struct producer *p = &w->producers[w->n_producers++];

    caller_start(&p->caller, w->sim, w->io, w->loop, w->n, run_committer);
    sim_disk_rate(w->sim, 1, "/data", RATE);
    (void)sim_run(w->sim, NULL, NULL, 4 * NS_PER_S);
    check_between(0, p->bytes - 4 * RATE, DIRTY_MAX);
    CHECK(p->longest_ns <= PROMPT_NS);
    world_drop(w);
}

/* Keeps the backlog at its highest, with connections that time out while their batches wait.
 * Producers that are added afterwards belong to another user. */
static struct world *flooded_world_new(void)
{
    struct world *w = world_new(1, 1, MEMORY);

    while (w->n_producers < 120)
        (void)add_producer(w, "flood", LARGE, 100);
    (void)backlog_after(w, 1, 10);
    w->io = sim_node(w->sim, OTHER_USER);
    w->loop = loop_start(w->io, LOOP_NET, "other user");
    return w;
}

/* A neighbour who uses a small part of the disk's speed doesn't pause for the backlog of others. */
TEST(back_pressure, a_flood_does_not_pause_a_modest_neighbour)
{
    struct world *w = flooded_world_new();
    const struct producer *neighbour = add_producer(w, "neighbour", LARGE / 8, 40);

    (void)backlog_after(w, 1, 10);
    CHECK_EQ(neighbour->throttled, 0);
    CHECK(was_served_promptly(neighbour));
    sim_crash(w->sim, OTHER_USER, SIM_PROCESS);
    world_drop(w);
}

/* Even in the flooded partition, a user's batches don't wait behind all those of another. */
TEST(back_pressure, users_take_turns)
{
    struct world *w = flooded_world_new();
    const int first = w->n_producers;

    for (int i = 0; i < 4; i++)
        (void)add_producer(w, "flood", LARGE, 1);
    (void)backlog_after(w, 1, 2);
    for (int i = first; i < w->n_producers; i++)
        CHECK_EQ(w->producers[i].bytes, LARGE);
    sim_crash(w->sim, OTHER_USER, SIM_PROCESS);
    world_drop(w);
}

/* Syncs and waiting batches go on only between steps, so even a backlog of minutes is written in short ones. */
TEST(back_pressure, a_step_is_short_whatever_the_backlog)
{
    struct backlog b = {.speed = disk_speed_initial(), .due_bytes = 1000 * MB, .max_bytes = 1000 * MB};

    for (int second = 0; second < 10; second++)
        b.speed = disk_speed_after(b.speed, RATE, NS_PER_S);
    CHECK(backlog_step_bytes(&b) < RATE / 2);
}

/* However much memory there is, connections that outrun the disk despite their pauses stay only seconds ahead of it. */
TEST(back_pressure, many_connections_get_the_speed_of_their_disk)
{
    struct world *w = world_new(1, 1, 64LL << 30);

    while (w->n_producers < 100)
        (void)add_producer(w, "flood", LARGE, 100);
    /* The disk first has to write the 43 MB that get in before its speed is known. */
    check_between(0, backlog_after(w, 1, 45), 10 * RATE);
    world_drop(w);
}

/* The connections of a flood leave their user enough memory for large requests to other disks. */
TEST(back_pressure, a_flood_does_not_delay_its_users_other_disks)
{
    struct world *w = world_new(1, 1, MEMORY / 4);

    add_connections(w, 100);
    (void)backlog_after(w, 1, 20);
    const struct producer *other = add_producer(w, "other", LARGE, 80);

    (void)backlog_after(w, 1, 20);
    CHECK(was_served_promptly(other));
    for (int i = 0; i < w->n_producers; i++)
        CHECK(w->producers[i].bytes >= 2 * LARGE && w->producers[i].errors == 0);
    world_drop(w);
}

/* A node stops cleanly while batches wait for its disk. */
TEST(back_pressure, a_node_stops_while_batches_wait)
{
    struct world *w = world_new(1, 1, MEMORY);

    add_connections(w, 1);
    (void)backlog_after(w, 1, 1);
    weir_node_stop(w->nodes[1]);
    CHECK(sim_run(w->sim, weir_node_over, w->nodes[1], 30 * NS_PER_S));
    CHECK_OK(w->nodes[1]->why);
    world_drop(w);
}

/* A failed write-back takes the directory offline before any sync, and the batches that wait get their responses. */
TEST(back_pressure, a_failed_write_back_ends_the_waits)
{
    struct world *w = world_new(1, 1, MEMORY);

    sim_disk_slow(w->sim, 1, SLOW "/flood-0/0", 2 * NS_PER_S, SIM_FOREVER);
    add_connections(w, 1);
    (void)backlog_after(w, 1, 1);
    sim_disk_break(w->sim, 1, SLOW "/flood-0/00000000000000000000.log");
    (void)backlog_after(w, 1, 3);
    CHECK_EQ(count_lines(w, 1, TR_log_dir_failed), 1);
    for (int i = 0; i < w->n_producers; i++)
        CHECK_EQ(w->producers[i].left, 0);
    world_drop(w);
}

/* A follower copies no faster than its disk writes. It stays in sync, so producers with acks=all get that speed. */
TEST(back_pressure, a_follower_copies_at_the_speed_of_its_disk)
{
    struct world *w = world_new(NODES_MAX, 1, MEMORY);
    const struct producer *flood = add_producer(w, "flood", LARGE, 300);

    check_between(0, backlog_after(w, w->leader % NODES_MAX + 1, 8), 5 * RATE);
    CHECK(flood->errors == 0 && flood->bytes < (8 + 5) * RATE);
    world_drop(w);
}
