/* `weir metadata` reads from simulated controllers. The tests choose the leader, the size of the responses, and the errors. */
#include "metadata/batches.h"
#include "metadata/snapshot.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FetchSnapshot.h"
#include "quorum/metadata_messages.h"
#include "tests/sim/io/sim_impl.h"
#include "tests/unit/tools/hostile_broker.h"
#include "tools/metadata/live.h"
#include "tools/metadata/state.h"
#include "tools/metadata/walk.h"

enum { BATCHES = 20, RECORDS = 10, SNAPSHOT_AT = 100 };

enum { CONTROLLERS = 3, FIRST_PORT = 9092, TOOL_NODE = 2, TIMEOUT_MS = 1000 };

struct controller {
    struct hostile_broker server;
    struct cluster *cluster;
    int32_t id;
};

/* The tool knows the address of controller 1. It has to learn those of 2 and 3 from a response. */
struct cluster {
    struct sim *sim;
    struct controller controllers[CONTROLLERS];
    struct tool_world tool_world;
    struct tool t;
    struct bytes log, snapshot;
    size_t at[BATCHES + 1]; /* where each batch begins */
    int64_t log_start, committed;
    bool strict;           /* like Apache Kafka: a fetch at the log start must have the right last epoch */
    int32_t leader, epoch; /* leader -1: none */
    bool has_snapshot;
    size_t max_bytes;          /* the maximum size of a response, in bytes */
    int32_t share;             /* a response has at most 1/share of the requested bytes */
    enum err drops, refuses;   /* drops: E_EOF or E_TIMEOUT in place of a response */
    int requests, misdirected; /* misdirected: requests to a controller that isn't the leader */
    int switches,
        pauses; /* requests that went to another controller than the one before, or came LIVE_PAUSE_MS later */
    int32_t last_id;
    int64_t last_ns;
};

static void log_and_snapshot_build(struct cluster *c)
{
    struct image *i;
    struct free_list g;
    struct snapshot_writer w;
    struct arena a;

    arena_init(&a, c->t.heap, SIZE_MAX);
    for (int b = 0; b < BATCHES; b++, arena_reset(&a)) {
        struct batch_place at = {.base_offset = RECORDS * b, .epoch = 1 + b / 10, .now_ms = 1000 + b};
        size_t ends[RECORDS];

        for (int k = 0; k < RECORDS; k++)
            ends[k] = 3 * (size_t)(k + 1);
        c->at[b] = c->log.len;
        batches_write_data(&at, slice_of("thirty bytes, ten records' own", 30), ends, RECORDS, &a, &c->log);
    }
    c->at[BATCHES] = c->log.len;
    arena_drop(&a);
    free_list_init(&g, c->t.heap);
    i = image_new(&g);
    image_seal(i);
    snapshot_start(&w, c->t.heap, i, NULL);
    while (snapshot_write_batch(&w, 1, &c->snapshot))
        ;
    snapshot_end(&w);
    image_unref(i, &g);
    free_list_drain(&g);
}

static void log_respond(struct cluster *c, const struct FetchRequest *in,
                        struct FetchResponse_PartitionData *p, struct arena *a)
{
    const struct FetchRequest_FetchPartition *requested = &in->topics.v[0].partitions.v[0];
    int64_t offset = requested->fetch_offset;
    size_t len = (size_t)(requested->partition_max_bytes / c->share), left;

    p->high_watermark = c->committed;
    p->log_start_offset = c->log_start;
    if (offset < c->log_start ||
        (c->strict && c->has_snapshot && offset == c->log_start && requested->last_fetched_epoch != 1)) {
        p->snapshot_id.end_offset = SNAPSHOT_AT;
        p->snapshot_id.epoch = 1;
        return;
    }
    if (offset > c->log_start && requested->last_fetched_epoch != 1 + (offset - 1) / SNAPSHOT_AT) {
        p->diverging_epoch.epoch = 1;
        p->diverging_epoch.end_offset = SNAPSHOT_AT;
        return;
    }
    left = c->log.len - c->at[offset / RECORDS];
    len = min(len, c->max_bytes);
    p->records = arena_copy(a, slice_of(c->log.p + c->at[offset / RECORDS], min(len, left)));
}

static enum err leader_check(struct cluster *c, int32_t node, int32_t epoch)
{
    if (node != c->leader) {
        c->misdirected++;
        return E_NOT_LEADER_OR_FOLLOWER;
    }
    if (c->refuses)
        return c->refuses;
    return epoch < c->epoch ? E_FENCED_LEADER_EPOCH : E_OK;
}

static void fetch_respond(struct cluster *c, int32_t node, const struct FetchRequest *in,
                          struct FetchResponse *out, struct arena *a)
{
    const struct uuid id = METADATA_TOPIC_ID;
    struct FetchResponse_PartitionData *p;
    enum err err;

    CHECK(uuid_eq(in->topics.v[0].topic_id, id));
    PROTO_ARRAY_NEW(a, FetchResponse_FetchableTopicResponse, out->responses, 1);
    PROTO_ARRAY_NEW(a, FetchResponse_PartitionData, out->responses.v[0].partitions, 1);
    p = &out->responses.v[0].partitions.v[0];
    err = leader_check(c, node, in->topics.v[0].partitions.v[0].current_leader_epoch);
    p->error_code = err_wire(err);
    p->current_leader.leader_id = c->leader;
    p->current_leader.leader_epoch = c->epoch;
    if (err && c->leader >= 0) {
        PROTO_ARRAY_NEW(a, FetchResponse_NodeEndpoint, out->node_endpoints, 1);
        out->node_endpoints.v[0].node_id = c->leader;
        out->node_endpoints.v[0].host = SLICE("10.0.0.1");
        out->node_endpoints.v[0].port = FIRST_PORT + c->leader - 1;
    }
    if (!err)
        log_respond(c, in, p, a);
    c->committed += RECORDS; /* the high watermark advances while the tool reads */
}

static void piece_respond(struct cluster *c, int32_t node, const struct FetchSnapshotRequest *in,
                          struct FetchSnapshotResponse *out, struct arena *a)
{
    const struct FetchSnapshotRequest_PartitionSnapshot *requested = &in->topics.v[0].partitions.v[0];
    struct FetchSnapshotResponse_PartitionSnapshot *p;
    size_t left = c->snapshot.len - (size_t)requested->position;

    PROTO_ARRAY_NEW(a, FetchSnapshotResponse_TopicSnapshot, out->topics, 1);
    PROTO_ARRAY_NEW(a, FetchSnapshotResponse_PartitionSnapshot, out->topics.v[0].partitions, 1);
    p = &out->topics.v[0].partitions.v[0];
    p->error_code = err_wire(c->has_snapshot ? leader_check(c, node, requested->current_leader_epoch)
                                             : E_SNAPSHOT_NOT_FOUND);
    p->snapshot_id = (struct FetchSnapshotResponse_SnapshotId){requested->snapshot_id.end_offset,
                                                               requested->snapshot_id.epoch};
    p->size = (int64_t)c->snapshot.len;
    p->position = requested->position;
    CHECK_EQ(requested->snapshot_id.end_offset, SNAPSHOT_AT);
    p->unaligned_records =
        arena_copy(a, slice_of(c->snapshot.p + requested->position, min(left, c->max_bytes)));
}

static enum err respond(struct hostile_broker *b, int16_t key, const void *in, void *out, struct arena *a)
{
    const struct controller *self = container_of(b, struct controller, server);
    struct cluster *c = self->cluster;

    c->pauses += c->requests++ > 0 && sim_now(c->sim) - c->last_ns >= LIVE_PAUSE_MS * NS_PER_MS;
    c->switches += self->id != c->last_id;
    c->last_ns = sim_now(c->sim);
    c->last_id = self->id;
    if (key == API_Fetch)
        fetch_respond(c, self->id, in, out, a);
    else
        piece_respond(c, self->id, in, out, a);
    return c->drops;
}

static void interruptible(void *arg)
{
}

/* The test is the tool's main thread. The simulation runs while it waits. */
static void yield(void *arg)
{
    struct cluster *c = arg;

    CHECK(sim_now(c->sim) < 600 * NS_PER_S);
    sim_run(c->sim, NULL, NULL, NS_PER_MS);
}

static void cluster_start_at(struct cluster *c, const char *bootstrap)
{
    *c = (struct cluster){.sim = sim_new(1),
                          .tool_world = {.interruptible = interruptible, .yield = yield, .arg = c},
                          .committed = RECORDS * (BATCHES - 5),
                          .leader = 1,
                          .epoch = 3,
                          .max_bytes = SIZE_MAX,
                          .share = 1,
                          .last_id = 1};
    for (int i = 0; i < CONTROLLERS; i++) {
        c->controllers[i] =
            (struct controller){{.respond = respond, .port = (uint16_t)(FIRST_PORT + i)}, c, i + 1};
        if (i == 0)
            hostile_broker_start(&c->controllers[i].server, c->sim);
        else
            hostile_broker_add(&c->controllers[i].server, c->sim, &c->controllers[0].server);
    }
    tool_init(&c->t, sim_node(c->sim, TOOL_NODE), &c->tool_world);
    c->t.timeout_ms = TIMEOUT_MS;
    tool_init_client_options(&c->t, bootstrap);
    c->t.to_controllers = true;
    CHECK(session_open(&c->t));
    bytes_init(&c->log, c->t.heap);
    bytes_init(&c->snapshot, c->t.heap);
    log_and_snapshot_build(c);
}

static void cluster_start(struct cluster *c)
{
    cluster_start_at(c, HOSTILE_ADDRESS);
}

static void cluster_end(struct cluster *c)
{
    bytes_drop(&c->log);
    bytes_drop(&c->snapshot);
    c->t.cleanup(&c->t);
    sim_run(c->sim, NULL, NULL, NS_PER_S);
    tool_end(&c->t);
    sim_exit(c->sim, TOOL_NODE); /* checks that the heap is empty */
    sim_drop(c->sim);
}

/* Reads the whole log, and checks that its batches cover exactly the offsets from `first` to `end` (exclusive). */
static void read_log(struct cluster *c, const struct meta_location *p, int64_t first, int64_t end)
{
    struct meta_source *s = meta_open_files(&c->t, p->logs, p->n_logs, 0);
    struct meta_batch b = {0};
    enum err err;

    while (!(err = s->next(s, &b))) {
        CHECK_EQ(b.view.base_offset, first);
        CHECK(batch_crc_ok(&b.view));
        CHECK_STR(b.where, "here");
        first = b.view.last_offset + 1;
    }
    CHECK_EQ(err, E_EOF);
    CHECK_EQ(first, end);
    s->close(s);
}

static const struct {
    size_t max_bytes;
    int32_t share;
} PIECES[] = {{SIZE_MAX, 1}, {200, 1}, {400, 1}, {SIZE_MAX, LIVE_FETCH_BYTES / 60}};

/* `weir metadata` fetches each batch of a running controller's metadata log exactly once, whatever the size of the Fetch responses. It
 * stops at the high watermark that it saw first. */
TEST_EACH(meta_live, reads_each_batch_once_up_to_the_high_watermark, PIECES)
{
    struct cluster c;
    struct meta_live l;
    struct meta_location p;
    int64_t end;

    cluster_start(&c);
    c.max_bytes = row->max_bytes;
    c.share = row->share;
    end = c.committed + RECORDS; /* the first response has only the epoch, the second the high watermark */
    CHECK(meta_live_begin(&l, &c.t, "here", &p));
    CHECK(p.n_logs == 1 && p.n_checkpoints == 0 && p.logs[0].offset == 0);
    read_log(&c, &p, 0, end);
    CHECK_EQ(c.pauses, 0);
    cluster_end(&c);
}

/* When `weir metadata` reads a running controller's log from a given offset, it begins with the batch that contains that offset. */
TEST(meta_live, reading_may_begin_inside_the_log)
{
    struct cluster c;
    struct meta_live l;
    struct meta_location p;
    struct meta_source *s;
    struct meta_batch b;

    cluster_start(&c);
    CHECK(meta_live_begin(&l, &c.t, "here", &p));
    s = meta_open_files(&c.t, p.logs, 1, 55);
    CHECK_OK(s->next(s, &b));
    CHECK_EQ(b.view.base_offset, 50);
    s->close(s);
    cluster_end(&c);
}

/* If the start of a controller's metadata log was deleted, `weir metadata` first fetches the snapshot and then reads the log. This works
 * with both weir and Apache Kafka controllers. */
TEST_EACH(meta_live, reads_the_snapshot_if_the_log_start_was_deleted, PIECES)
{
    for (int strict = 0; strict < 2; strict++) {
        struct cluster c;
        struct meta_live l;
        struct meta_location p;
        struct meta_state s;

        cluster_start(&c);
        c.has_snapshot = true;
        c.strict = strict;
        c.log_start = 50;
        CHECK(meta_live_begin(&l, &c.t, "here", &p));
        CHECK(p.n_checkpoints == 1 && p.checkpoints[0].offset == SNAPSHOT_AT);
        CHECK_EQ(p.logs[0].offset, strict ? SNAPSHOT_AT : 50);
        c.max_bytes = row->max_bytes < SIZE_MAX ? row->max_bytes / 50 : SIZE_MAX;
        meta_state_init(&s, c.t.heap);
        CHECK(!meta_load_checkpoint(&c.t, &p.checkpoints[0], &s));
        CHECK_EQ(s.draft->offset, SNAPSHOT_AT - 1);
        meta_state_drop(&s);
        c.max_bytes = row->max_bytes;
        read_log(&c, &p, p.logs[0].offset, l.end);
        cluster_end(&c);
    }
}

/* If a controller responds that another controller is the quorum leader, `weir metadata` sends its next requests to that leader. */
TEST(meta_live, follows_the_leader)
{
    struct cluster c;
    struct meta_live l;
    struct meta_location p;

    cluster_start(&c);
    c.leader = 2;
    CHECK(meta_live_begin(&l, &c.t, "here", &p));
    CHECK_EQ(c.switches, 1);
    c.leader = 3;
    c.epoch++;
    read_log(&c, &p, 0, l.end);
    CHECK_EQ(c.switches, 2);
    CHECK_EQ(c.misdirected, 2);
    cluster_end(&c);
}

static const struct {
    enum err drops, refuses;
    const char *bootstrap; /* NULL: controller 1 */
    int32_t leader;
    const char *words;
} REFUSALS[] = {
    {.leader = -1, .words = "no leader yet: the controllers at here have elected none"},
    {.leader = 1,
     .refuses = E_UNKNOWN_TOPIC_ID,
     .words = "here isn't a controller's listener: a broker responded"},
    {.leader = 1, .refuses = E_UNKNOWN_TOPIC_OR_PARTITION, .words = "here isn't a controller's listener"},
    {.leader = 1, .refuses = E_CLUSTER_AUTHORIZATION_FAILED, .words = "refuses to show its metadata"},
    {.leader = 1, .refuses = E_INVALID_REQUEST, .words = "here refuses: "},
    {.leader = 1, .bootstrap = "10.0.0.1:1", .words = "no controller listens at 10.0.0.1:1"},
    {.leader = 1, .bootstrap = "nowhere:9092", .words = "the host name in nowhere:9092 can't be resolved"},
    {.leader = 1, .drops = E_EOF, .words = HOSTILE_ADDRESS " closed the connection"},
    {.leader = 1, .drops = E_TIMEOUT, .words = HOSTILE_ADDRESS " didn't respond in time"},
};

/* If `weir metadata` can't read from the controllers, its error message explains why. It retries only temporary errors. */
TEST_EACH(meta_live, errors_are_explained, REFUSALS)
{
    struct cluster c;
    struct meta_live l;
    struct meta_location p;

    cluster_start_at(&c, row->bootstrap ? row->bootstrap : HOSTILE_ADDRESS);
    int64_t start = sim_now(c.sim);
    c.drops = row->drops;
    c.refuses = row->refuses;
    c.leader = row->leader;
    CHECK(!meta_live_begin(&l, &c.t, "here", &p));
    CHECK(strstr(l.why, row->words));
    CHECK_EQ(c.requests, row->leader < 0 ? LIVE_TRIES : !row->bootstrap);
    CHECK(!row->bootstrap || sim_now(c.sim) - start < LIVE_PAUSE_MS * NS_PER_MS);
    cluster_end(&c);
}

/* Checks that reading the file fails, and that the reader passes on the source's error message, which contains `words`. */
static void read_fails(struct cluster *c, const struct meta_file *f, const char *words)
{
    struct meta_reader r;
    struct meta_item i;

    meta_reader_open(&r, &c->t, meta_open_files(&c->t, f, 1, 0));
    CHECK(!meta_reader_next(&r, &i));
    CHECK(r.why && strstr(r.why, words) && !r.torn);
    meta_reader_close(&r);
}

/* If a controller keeps sending an incomplete batch, `weir metadata` reports an error instead of waiting for the rest. */
TEST(meta_live, incomplete_batch_is_an_error)
{
    struct cluster c;
    struct meta_live l;
    struct meta_location p;

    cluster_start(&c);
    CHECK(meta_live_begin(&l, &c.t, "here", &p));
    c.max_bytes = 100;
    read_fails(&c, &p.logs[0], "here sent no complete batch from offset 0 on");
    c.max_bytes = 0;
    read_fails(&c, &p.logs[0], "here sent no complete batch from offset 0 on");
    CHECK(c.pauses > 0);
    cluster_end(&c);
}

/* If a controller deletes a snapshot or records while `weir metadata` is fetching them, the tool reports an error instead of skipping
 * them. */
TEST(meta_live, deleted_data_is_reported)
{
    struct cluster c;
    struct meta_live l;
    struct meta_location p;

    cluster_start(&c);
    c.log_start = 50;
    c.has_snapshot = true;
    CHECK(meta_live_begin(&l, &c.t, "here", &p));
    c.has_snapshot = false;
    read_fails(&c, &p.checkpoints[0], "a newer snapshot has replaced this one");
    c.log_start = 150;
    read_fails(&c, &p.logs[0], "the records from offset 50 on were deleted meanwhile");
    c.log_start = 0;
    read_fails(&c, &p.logs[0], "the logs have diverged");
    cluster_end(&c);
}
