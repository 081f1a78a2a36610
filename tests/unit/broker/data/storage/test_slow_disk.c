/* A slow disk delays only the requests that need it. Each node has two log directories, and one of them is slow. Clients send requests that
 * need no sync and no read from that disk, and every one of them must get its response within 50 ms. */
#include "base/trace.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/Produce.h"
#include "tests/check.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/node/weir_node.h"
#include <stdio.h>
#include <stdlib.h>

#define HEALTHY "/data/0" /* has the metadata log too */
#define SLOW    "/data/1"
enum {
    NODES_MAX = 3,
    CLIENTS = 9,
    CLIENTS_MAX = 16,
    PARTITIONS = 2 /* one for each serving loop */,
    WORDS = 64
};
static const int64_t DISK_NS = 2 * NS_PER_S, LIMIT_NS = 50 * NS_PER_MS, PAUSE_NS = 100 * NS_PER_MS,
                     RUN_NS = 60 * NS_PER_S;

struct topic {
    const char *name, *dir, *settings;
};

static const struct topic plain = {"plain", SLOW,
                                   "segment.ms=5000,retention.ms=10000,file.delete.delay.ms=0"},
                          compacted = {"compacted", SLOW, "segment.ms=5000,cleanup.policy=compact"},
                          durable = {"durable", SLOW, "log.durable=true"}, old = {"old", SLOW, ""},
                          older = {"older", SLOW, ""}, healthy = {"healthy", HEALTHY, "log.durable=true"},
                          offsets = {"__consumer_offsets", SLOW, NULL};

/* A client repeats one action. */
struct client {
    struct caller caller;
    struct world *w;
    const char *what;
    void (*act)(struct client *c);
    const struct topic *topic;
    int64_t actions, longest_ns;
};

struct world {
    struct sim *sim;
    int n;
    struct weir_node *nodes[NODES_MAX + 1];
    struct io *io;
    struct loop *loop;
    struct client clients[CLIENTS_MAX];
    int n_clients;
    bool is_set_up;
    int64_t plain_offset[PARTITIONS],
        plain_start; /* of the newest records of `plain`, and its log start offset */
    int32_t member_epoch;
};

/* ---- actions ---- */

/* A client takes the partitions in turns. One that drops pages from the cache stays with its own, from which no response is being sent. */
static int32_t partition_of(const struct client *c)
{
    bool drops_pages = c->topic == &old || c->topic == &older;

    return (int32_t)((drops_pages ? c - c->w->clients : c->actions) % PARTITIONS);
}

/* Sends one record with acks=all. Returns NULL if that failed. */
static const struct ProduceResponse_PartitionProduceResponse *try_produce(struct caller *c, const char *topic,
                                                                          int32_t partition)
{
    int leader = caller_leader(c, topic, partition);
    struct ProduceRequest *in = wire_produce_in(&c->ask, -1, 30000);

    wire_produce_add(&c->ask, in, SLICE(topic), partition, caller_batch(c, -1, -1, SLICE("value")));
    const struct ProduceResponse_PartitionProduceResponse *p =
        wire_produce_result(caller_request(c, leader, 9, in));
    return p->error_code ? NULL : p;
}

static void produce(struct client *c)
{
    const struct ProduceResponse_PartitionProduceResponse *p =
        try_produce(&c->caller, c->topic->name, partition_of(c));

    CHECK(p || c->topic == &durable); /* with a queue of syncs, the client may give up */
    if (c->topic == &plain) {
        c->w->plain_offset[p->index] = p->base_offset;
        c->w->plain_start = p->log_start_offset;
    }
}

static void fetch(struct client *c)
{
    int leader = caller_leader(&c->caller, c->topic->name, partition_of(c));
    const int64_t offset = c->topic == &plain ? c->w->plain_offset[partition_of(c)] : 0;
    const void *in = WIRE_BUILD(&c->caller.ask, Fetch, .topic = c->topic->name, .partition = partition_of(c),
                                .offset = offset, .max_wait_ms = 30000, .min_bytes = 1);
    const struct FetchResponse *out = caller_request(&c->caller, leader, 12, in);

    CHECK(out && out->responses.v[0].partitions.v[0].records.len > 0);
}

static void read_metadata(struct client *c)
{
    struct MetadataRequest *in = caller_in(&c->caller, API_Metadata);

    in->topics.n = -1;
    CHECK(caller_request(&c->caller, 1 + (int)(c->actions % c->w->n), 9, in));
}

static bool try_heartbeat(struct client *c)
{
    int coordinator = caller_coordinator(&c->caller, 0, "members");
    struct ConsumerGroupHeartbeatRequest *in = caller_in(&c->caller, API_ConsumerGroupHeartbeat);
    struct slice topic = SLICE(plain.name);

    in->group_id = SLICE("members");
    in->member_id = SLICE("member");
    in->member_epoch = c->w->member_epoch;
    in->rebalance_timeout_ms = 60000;
    in->subscribed_topic_names.v = &topic;
    in->subscribed_topic_names.n = 1;
    in->topic_partitions.n = 0;
    const struct ConsumerGroupHeartbeatResponse *out = caller_request(&c->caller, coordinator, 1, in);
    if (!out || out->error_code)
        return false;
    c->w->member_epoch = out->member_epoch;
    return true;
}

static void heartbeat(struct client *c)
{
    CHECK(try_heartbeat(c));
}

static void commit(struct client *c)
{
    int coordinator = caller_coordinator(&c->caller, 0, "commits");
    const void *in = WIRE_BUILD(&c->caller.ask, OffsetCommit, .group = "commits", .topic = plain.name,
                                .offset = c->actions);
    const struct OffsetCommitResponse *out = caller_request(&c->caller, coordinator, 9, in);

    CHECK(out);
    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
}

/* Asks every node to keep the topic in that directory. */
static void place_topic(struct caller *c, const char *topic, const char *dir)
{
    for (int node = 1; node <= c->n; node++) {
        struct AlterReplicaLogDirsRequest *in = caller_in(c, API_AlterReplicaLogDirs);
        int32_t partitions[PARTITIONS] = {0, 1};
        struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic of_topic = {SLICE(topic),
                                                                              {partitions, PARTITIONS}};
        struct AlterReplicaLogDirsRequest_AlterReplicaLogDir of_dir = {SLICE(dir), {&of_topic, 1}};

        in->dirs.v = &of_dir;
        in->dirs.n = 1;
        (void)caller_request(c, node, 2, in);
    }
}

static void create_and_delete_topic(struct client *c)
{
    char name[WORDS];

    snprintf(name, sizeof(name), "brief%lld", (long long)c->actions);
    caller_create_topic(&c->caller, name, PARTITIONS, c->w->n, "");
    place_topic(&c->caller, name, SLOW);
    for (int32_t i = 0; i < PARTITIONS; i++)
        (void)try_produce(&c->caller, name, i);
    (void)caller_request(&c->caller, 1, -1,
                         WIRE_BUILD(&c->caller.ask, DeleteTopics, .topic = name, .timeout_ms = 30000));
}

/* ---- the world ---- */

static void run_client(struct caller *caller)
{
    struct client *c = container_of(caller, struct client, caller);

    for (;; caller_sleep(caller, PAUSE_NS)) {
        int64_t began = sim_now(caller->s);

        c->act(c);
        c->actions++;
        if (c->longest_ns < sim_now(caller->s) - began)
            c->longest_ns = sim_now(caller->s) - began;
    }
}

static struct client *add_client(struct world *w, const char *what, void (*act)(struct client *c),
                                 const struct topic *topic)
{
    struct client *c = &w->clients[w->n_clients++];

    CHECK(w->n_clients <= CLIENTS_MAX);
    *c = (struct client){.w = w, .what = what, .act = act, .topic = topic};
    caller_start(&c->caller, w->sim, w->io, w->loop, w->n, run_client);
    return c;
}

static void check_placement(const struct world *w, const struct topic *t)
{
    char path[2 * WORDS];

    for (int node = 1; node <= w->n; node++) {
        for (int i = 0; i < PARTITIONS; i++) {
            snprintf(path, sizeof(path), "%s/%s-%d/partition.metadata", t->dir, t->name, i);
            CHECK(!t->settings || sim_file_size(w->sim, node, path) > 0);
        }
    }
}

/* Creates the topics in their directories, each partition with one record, and a group with one member. */
static void set_up(struct client *c)
{
    static const struct topic *const topics[] = {&plain, &compacted, &durable, &old,
                                                 &older, &healthy,   &offsets, NULL};
    struct caller *caller = &c->caller;

    for (const struct topic *const *t = topics; (*t)->settings; t++) {
        caller_create_topic(caller, (*t)->name, PARTITIONS, c->w->n, (*t)->settings);
        for (int32_t i = 0; i < PARTITIONS; i++)
            while (!try_produce(caller, (*t)->name, i))
                caller_sleep(caller, PAUSE_NS);
    }
    while (!try_heartbeat(c))
        caller_sleep(caller, PAUSE_NS);
    caller_sleep(caller, NS_PER_S);
    commit(c);
    for (const struct topic *const *t = topics; *t; t++)
        place_topic(caller, (*t)->name, (*t)->dir);
    caller_sleep(caller, RUN_NS / 2); /* after which no record counts as just written, and so as cached */
    for (const struct topic *const *t = topics; *t; t++)
        check_placement(c->w, *t);
    for (; c->actions < PARTITIONS; c->actions++) /* retention has deleted the first records of `plain` */
        produce(c);
    c->w->is_set_up = true;
    caller_sleep(caller, 2 * RUN_NS);
}

static bool is_set_up(void *arg)
{
    return ((const struct world *)arg)->is_set_up;
}

/* Starts n nodes, and slows down their disks below that path. */
static struct world *world_new(int n, const char *slow)
{
    const char *const sets[] = {"offsets.topic.num.partitions=2",
                                "log.flush.offset.checkpoint.interval.ms=3000",
                                "log.retention.check.interval.ms=1000",
                                "log.cleaner.backoff.ms=1000",
                                "log.cleaner.dedupe.buffer.size=1048576",
                                "offsets.topic.replication.factor=3",
                                "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093"};
    struct world *w = calloc(1, sizeof(*w));

    w->sim = sim_new(1);
    w->n = n;
    for (int i = 1; i <= n; i++) {
        w->nodes[i] = weir_node_new(w->sim, i, 2, sets, n == 1 ? 5 : 7);
        weir_node_start(w->nodes[i]);
    }
    w->io = sim_node(w->sim, CLIENTS);
    w->loop = loop_start(w->io, LOOP_NET, "clients");
    (void)add_client(w, NULL, set_up, &plain);
    CHECK(sim_run(w->sim, is_set_up, w, RUN_NS));
    for (int i = 1; i <= n; i++)
        sim_disk_slow(w->sim, i, slow, DISK_NS, SIM_FOREVER);
    return w;
}

static void add_clients_that_need_no_disk(struct world *w)
{
    (void)add_client(w, "Metadata", read_metadata, NULL);
    (void)add_client(w, "a Produce", produce, &plain);
    (void)add_client(w, "a Produce to a compacted topic", produce, &compacted);
    (void)add_client(w, "a Fetch of the newest record", fetch, &plain);
    (void)add_client(w, "a heartbeat", heartbeat, NULL);
    (void)add_client(w, "an OffsetCommit", commit, NULL);
}

/* Runs the clients, and checks the latency of those that have a name. */
static void run_and_check(struct world *w)
{
    (void)sim_run(w->sim, NULL, NULL, RUN_NS);
    for (const struct client *c = w->clients; c < w->clients + w->n_clients; c++)
        if (c->what && (c->longest_ns > LIMIT_NS || c->actions < RUN_NS / (PAUSE_NS + LIMIT_NS)))
            test_fail(__FILE__, __LINE__, "%s took up to %lld ms, and succeeded %lld times", c->what,
                      (long long)(c->longest_ns / NS_PER_MS), (long long)c->actions);
}

static void world_drop(struct world *w)
{
    sim_crash(w->sim, CLIENTS, SIM_PROCESS);
    for (int i = 0; i < w->n_clients; i++)
        caller_drop(&w->clients[i].caller);
    for (int i = 1; i <= w->n; i++)
        weir_node_drop(w->nodes[i]);
    sim_drop(w->sim);
    free(w);
}

/* ---- tests ---- */

static void check_beside_slow_syncs(int nodes, const char *slow)
{
    struct world *w = world_new(nodes, slow);
    const struct client *syncs = add_client(w, NULL, produce, &durable);
    const struct client *topics = add_client(w, NULL, create_and_delete_topic, NULL);

    add_clients_that_need_no_disk(w);
    if (strcmp(slow, SLOW) == 0)
        (void)add_client(w, "a durable Produce to the healthy directory", produce, &healthy);
    run_and_check(w);
    if (trace_count(io_trace(w->nodes[1]->io), TR_log_compacted) == 0) /* a swap takes seven syncs */
        run_and_check(w);
    CHECK(syncs->longest_ns >= DISK_NS && topics->actions > 0); /* the slow work has gone on */
    CHECK(w->plain_start > 0 && trace_count(io_trace(w->nodes[1]->io), TR_log_compacted) > 0);
    world_drop(w);
}

/* While each sync of a node takes 2 s, requests that need no sync are answered within 50 ms. Durable produces, checkpoints, rolls,
 * retention, compaction, and the creation and deletion of topics go on meanwhile. */
TEST(slow_disk, slow_syncs_delay_no_other_requests)
{
    check_beside_slow_syncs(1, "/");
}

/* While each sync in one log directory takes 2 s, even durable produces to another directory are answered within 50 ms. */
TEST(slow_disk, a_slow_directory_delays_no_other_directory)
{
    check_beside_slow_syncs(1, SLOW);
}

/* While each sync in one log directory of every node takes 2 s, replicated requests that need no sync there are answered within 50 ms. */
TEST_LONG(slow_disk, a_slow_directory_delays_no_replication)
{
    check_beside_slow_syncs(NODES_MAX, SLOW);
}

static void fetch_from_disk(struct client *c)
{
    char dir[WORDS];

    snprintf(dir, sizeof(dir), "%s/%s-%d", c->topic->dir, c->topic->name, partition_of(c));
    for (int node = 1; node <= c->w->n; node++)
        sim_cache_drop(c->w->sim, node, dir);
    fetch(c);
}

/* While four consumers read from a disk that takes 2 s for each read, other requests are answered within 50 ms, on one node and on three. */
TEST_LONG(slow_disk, cold_reads_delay_no_other_requests)
{
    for (int nodes = 1; nodes <= NODES_MAX; nodes += 2) {
        struct world *w = world_new(nodes, SLOW);
        const struct client *cold = NULL;

        for (int i = 0; i < 4; i++)
            cold = add_client(w, NULL, fetch_from_disk, i < PARTITIONS ? &old : &older);
        add_clients_that_need_no_disk(w);
        (void)add_client(w, "a durable Produce to the healthy directory", produce, &healthy);
        run_and_check(w);
        CHECK(cold->actions > 1 && cold->longest_ns >= DISK_NS);
        world_drop(w);
    }
}
