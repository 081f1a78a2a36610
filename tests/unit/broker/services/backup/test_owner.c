/* The owner of the restore points (broker/services/backup/owner.h), on whole nodes. Node 0 is the owner at first. */
#include "broker/services/backup/cut.h"
#include "bucket/format/point.h"
#include "proto/bigend.h"
#include "proto/schema/AddOffsetsToTxn.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include <stdio.h>

#define SEGMENT "/data/0/t-0/00000000000000000000.log"
enum { OWNER = 1, OTHER = 2 }; /* node ids */
enum { SETTLE_MS = 3000, WAIT_MS = 20000 };

struct world {
    struct three_nodes nodes;
    struct s3_server *server;
    struct object_id points[N + 1]; /* the last one of each node id */
    int steps_left;                 /* until await_step() ends */
};

static void note_point(void *arg, int node, enum s3_action action, const char *key, struct slice content)
{
    struct world *w = arg;
    struct object_id id;

    if (action == S3_PUT && object_name_parse(strchr(key, '/') + 1, &id) && id.kind == OBJECT_POINT)
        w->points[node] = id;
}

static void note_step(void *arg, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                      struct slice bytes)
{
    struct world *w = arg;

    if (from == OWNER && to == OTHER && dialler && bytes.len >= 6 &&
        (bytes.p[4] << 8 | bytes.p[5]) == API_BackupCut)
        w->steps_left--;
}

static void begin(struct world *w, const char *setting)
{
    const char *const settings[] = {S3_SERVER_SETTINGS, "backup.interval.ms=1000",
                                    "transaction.state.log.num.partitions=3",
                                    "transaction.state.log.min.isr=1", setting};

    *w = (struct world){0};
    three_nodes_init_with(&w->nodes, 1, settings, sizeof(settings) / sizeof(*settings) - !setting);
    w->server = s3_server_new(w->nodes.sim);
    s3_server_watch(w->server, note_point, w);
    sim_tap_set(w->nodes.sim, note_step, w);
}

static void end(struct world *w)
{
    three_nodes_drop(&w->nodes);
    s3_server_drop(w->server);
}

static bool is_point(void *arg)
{
    return ((const struct object_id *)arg)->kind == OBJECT_POINT;
}

static const struct object_id *await_point(struct world *w, int node)
{
    w->points[node].kind = 0;
    CHECK(sim_run(w->nodes.sim, is_point, &w->points[node], WAIT_MS * NS_PER_MS));
    return &w->points[node];
}

static bool is_zero(void *arg)
{
    return *(const int *)arg == 0;
}

/* Runs until the owner sends that step of a new cut. */
static void await_step(struct world *w, enum cut_step step)
{
    await_point(w, OWNER);
    w->steps_left = 1 + (int)step + 1; /* the last attempt has yet to send CUT_REPORT */
    CHECK(sim_run(w->nodes.sim, is_zero, &w->steps_left, WAIT_MS * NS_PER_MS));
}

static void pause_owner(struct world *w, int64_t ms)
{
    sim_pause(w->nodes.sim, OWNER, true);
    three_nodes_run(&w->nodes, ms);
    sim_pause(w->nodes.sim, OWNER, false);
}

static const bool IS_DURING_SURVEY[] = {false, true};

/* An owner that comes back from a pause numbers its later cuts above those of its stand-in. */
TEST_EACH(backup_owner, continues_after_its_stand_in, IS_DURING_SURVEY)
{
    struct world w;

    begin(&w, NULL);
    await_step(&w, CUT_SURVEY);
    if (!*row)
        three_nodes_run(&w.nodes, 500);
    pause_owner(&w, WAIT_MS);
    const struct object_id theirs = w.points[OTHER];
    CHECK(point_number(&theirs) > point_number(&w.points[OWNER]));
    const struct object_id *ours = await_point(&w, OWNER);
    CHECK(ours->stamp.ms > theirs.stamp.ms);
    CHECK(point_number(ours) > point_number(&theirs));
    end(&w);
}

/* If the broker with the lowest id has no bucket, the next broker writes the points. */
TEST(backup_owner, is_a_broker_with_a_bucket)
{
    struct world w;

    begin(&w, NULL);
    await_point(&w, OWNER);
    weir_node_crash(w.nodes.v[0], SIM_PROCESS);
    weir_node_set(w.nodes.v[0], "bucket.url=");
    weir_node_start(w.nodes.v[0]);
    three_nodes_run(&w.nodes, WAIT_MS);
    CHECK(w.nodes.v[0]->ready);
    await_point(&w, OTHER);
    end(&w);
}

/* A new owner numbers its points above one that the bucket doesn't list. Otherwise a restore would take that one for the newest. */
TEST(backup_owner, numbers_rise_above_an_unlisted_point)
{
    char name[BUCKET_NAME_MAX], key[2 * BUCKET_NAME_MAX];
    struct world w;

    begin(&w, NULL);
    for (int i = 0; i < 3; i++) {
        snprintf(key, sizeof(key), WEIR_NODE_CLUSTER_ID "/%s", object_name(await_point(&w, OWNER), name));
        s3_server_hide(w.server, key, i > 0 ? SIM_FOREVER : 0);
        three_nodes_run(&w.nodes, 200); /* for the receipt */
    }
    sim_pause(w.nodes.sim, OWNER, true);
    CHECK(point_number(await_point(&w, OTHER)) > point_number(&w.points[OWNER]));
    sim_pause(w.nodes.sim, OWNER, false);
    end(&w);
}

/* Partial points name the last complete point even if their owner can't read it. Otherwise that point would expire. */
TEST(backup_owner, unreadable_point_stays_the_last_complete)
{
    char name[BUCKET_NAME_MAX], key[2 * BUCKET_NAME_MAX];
    uint8_t complete[sizeof(uint64_t)];
    struct world w;

    begin(&w, NULL);
    (void)three_nodes_topic(&w.nodes, 1, 1, "retention.ms", "-1");
    await_point(&w, OWNER);
    snprintf(key, sizeof(key), WEIR_NODE_CLUSTER_ID "/%s", object_name(await_point(&w, OWNER), name));
    put_be64(complete, w.points[OWNER].random);
    three_nodes_run(&w.nodes, 200); /* for the receipt */
    s3_server_archive(w.server, key, true);
    sim_pause(w.nodes.sim, OWNER, true); /* so the topic has no leader */
    await_point(&w, OTHER);              /* this one also names it as the previous point */
    snprintf(key, sizeof(key), WEIR_NODE_CLUSTER_ID "/%s", object_name(await_point(&w, OTHER), name));
    const struct slice partial = s3_server_find(w.server, key)->content;
    CHECK(memmem(partial.p, partial.len, complete, sizeof(complete)));
    sim_pause(w.nodes.sim, OWNER, false);
    end(&w);
}

static const struct {
    int64_t ms;
    bool is_written;
} DELAYS[] = {{1900, true}, {2100, false}};

/* A cut becomes no point if its owner is held up for more than half of the grace period. A later one does. */
TEST_EACH(backup_owner, writes_no_late_point, DELAYS)
{
    struct world w;

    begin(&w, "bucket.grace.ms=4000");
    await_step(&w, CUT_END);
    const int64_t cut_ms = sim_wall_ms(w.nodes.sim, OWNER);
    pause_owner(&w, row->ms);
    CHECK_EQ(await_point(&w, OWNER)->stamp.ms <= cut_ms, row->is_written);
    end(&w);
}

/* Returns a transactional id whose coordinator is node 1. */
static struct slice find_transactional_id(struct world *w)
{
    for (const char *id = "abcdefgh";; id++) {
        struct FindCoordinatorRequest *in = wire_in(&w->nodes.requests[1], API_FindCoordinator);
        struct slice key = slice_of(id, 1);

        CHECK(*id);
        in->key_type = 1;
        in->coordinator_keys.v = &key;
        in->coordinator_keys.n = 1;
        const struct FindCoordinatorResponse *out = three_nodes_request(&w->nodes, 1, in);
        if (out->coordinators.v[0].node_id == OTHER)
            return key;
        three_nodes_run(&w->nodes, 500);
    }
}

/* Begins a transaction at node 1, and returns the request that commits it. */
static const struct EndTxnRequest *begin_transaction(struct world *w)
{
    struct wire_request *request = &w->nodes.requests[1];
    const struct slice id = find_transactional_id(w);
    struct InitProducerIdRequest *init = wire_in(request, API_InitProducerId);

    init->transactional_id = id;
    init->transaction_timeout_ms = WAIT_MS;
    const struct InitProducerIdResponse p =
        *(const struct InitProducerIdResponse *)three_nodes_request(&w->nodes, 1, init);
    CHECK_EQ(p.error_code, 0);

    struct AddOffsetsToTxnRequest *add = wire_in(request, API_AddOffsetsToTxn);
    *add = (struct AddOffsetsToTxnRequest){id, p.producer_id, p.producer_epoch, SLICE("g")};
    CHECK_EQ(((const struct AddOffsetsToTxnResponse *)three_nodes_request(&w->nodes, 1, add))->error_code, 0);

    struct EndTxnRequest *commit = wire_in(request, API_EndTxn);
    *commit = (struct EndTxnRequest){id, p.producer_id, p.producer_epoch, .committed = true};
    return commit;
}

/* An owner that is killed during its hold delays a commit on another broker by at most a second. It has no replica that the commit needs. */
TEST(backup_owner, dead_owner_holds_commits_briefly)
{
    struct world w;

    begin(&w, "transaction.state.log.replication.factor=1");
    const struct EndTxnRequest *commit = begin_transaction(&w);
    await_step(&w, CUT_GROUPS);
    weir_node_crash(w.nodes.v[0], SIM_POWER);
    three_nodes_send(&w.nodes, 1, commit);
    CHECK(!sim_run(w.nodes.sim, three_nodes_has_response, &w.nodes.responded[1], 100 * NS_PER_MS));
    CHECK(sim_run(w.nodes.sim, three_nodes_has_response, &w.nodes.responded[1], 900 * NS_PER_MS));
    CHECK_OK(w.nodes.requests[1].err);
    CHECK_EQ(((const struct EndTxnResponse *)w.nodes.requests[1].out)->error_code, 0);
    weir_node_start(w.nodes.v[0]);
    await_point(&w, OWNER);
    end(&w);
}

/* A hold delays only commits. A producer that starts meanwhile gets its response at once. */
TEST(backup_owner, a_hold_delays_no_other_request)
{
    struct world w;

    begin(&w, "transaction.state.log.replication.factor=1");

    const char *id = arena_str(&w.nodes.requests[0].arena, begin_transaction(&w)->transactional_id);
    struct InitProducerIdRequest *in = wire_in(&w.nodes.requests[1], API_InitProducerId);

    in->transactional_id = SLICE(id);
    in->transaction_timeout_ms = 60000;
    await_step(&w, CUT_GROUPS);
    sim_pause(w.nodes.sim, OWNER, true);
    three_nodes_run(&w.nodes, 10);
    three_nodes_send(&w.nodes, 1, in);
    CHECK(sim_run(w.nodes.sim, three_nodes_has_response, &w.nodes.responded[1], 300 * NS_PER_MS));
    sim_pause(w.nodes.sim, OWNER, false);
    end(&w);
}

/* A point uploads only the records that are new since the last point, also after a change of the leader and the owner. */
TEST(backup_owner, a_point_continues_the_chain)
{
    struct world w;

    begin(&w, NULL);

    const struct uuid topic = three_nodes_topic(&w.nodes, 1, N, "retention.ms", "-1");

    for (int i = 0; i < 3; i++) {
        three_nodes_produce(&w.nodes, 0, topic, 0, 1);
        three_nodes_run(&w.nodes, SETTLE_MS);
        await_point(&w, OWNER);
    }
    CHECK_EQ(three_nodes_log_count(&w.nodes, 0, TR_backup_new_base), 0);
    three_nodes_stop(&w.nodes, 0);
    await_point(&w, OTHER);
    await_point(&w, OTHER);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 1, TR_backup_new_base), 0);
    weir_node_start(w.nodes.v[0]);
    await_point(&w, OWNER);
    end(&w);
}

/* The owner's last point has the same bytes as the only segment. */
static void compare_point_with_log(struct loop *loop, void *arg)
{
    struct world *w = arg;
    const struct object_id id = w->points[OWNER];
    struct bucket_call call = {.heap = io_heap(w->nodes.client)};
    struct bytes pack = {.heap = call.heap};
    struct restore_point point;
    struct runs *runs;
    struct arena a;
    uint8_t log[4096];
    size_t len, at = 0;

    arena_init(&a, call.heap, SIZE_MAX);
    call.bucket = bucket_open(w->nodes.client, w->nodes.v[0]->config, WEIR_NODE_CLUSTER_ID, call.why);
    CHECK_OK(sim_file_read(w->nodes.sim, OWNER, SEGMENT, 0, log, sizeof(log), &len));
    CHECK_OK(point_read(&call, &id, &a, &point));
    CHECK_OK(point_read_runs(&call, &point, NULL, 0, &a, &runs));
    for (int i = 0; i < runs->n; i++) {
        struct slice batches;

        CHECK_OK(runs_read(&call, &runs->v[i], 1, &pack, &batches));
        CHECK(at + batches.len <= len && slice_eq(batches, slice_of(log + at, batches.len)));
        at += batches.len;
    }
    CHECK_EQ(at, len);
    bucket_close(call.bucket);
    bytes_drop(&pack);
    arena_drop(&a);
}

static void scrub(struct world *w, int8_t action, int64_t last)
{
    struct ScrubRequest *in = wire_in(&w->nodes.requests[0], API_Scrub);

    *in = (struct ScrubRequest){.action = action, .topic = SLICE("t"), .last_offset = last};
    CHECK_EQ(((const struct ScrubResponse *)three_nodes_request(&w->nodes, 0, in))->error_code, 0);
}

/* After `weir scrub --skip` the next point lacks the skipped batch too, although the backup had it. */
TEST(backup_owner, point_follows_a_skip)
{
    struct world w;

    begin(&w, "log.flush.offset.checkpoint.interval.ms=300");
    const struct uuid topic = three_nodes_topic(&w.nodes, 1, 1, "retention.ms", "-1");
    for (int i = 0; i < 3; i++)
        three_nodes_produce(&w.nodes, 0, topic, 0, 1);
    three_nodes_run(&w.nodes, SETTLE_MS);
    CHECK(sim_call(w.nodes.sim, w.nodes.client, LOOP_DISK, compare_point_with_log, &w));

    const int64_t size = three_nodes_replica_size(&w.nodes, 0, 0);
    CHECK_OK(sim_file_flip(w.nodes.sim, OWNER, SEGMENT, size / 3 * 2 - 2, 1));
    scrub(&w, SCRUB_START, -1);
    three_nodes_run(&w.nodes, SETTLE_MS);
    scrub(&w, SCRUB_SKIP, 1);
    for (int ms = 0; three_nodes_replica_size(&w.nodes, 0, 0) == size; ms++) {
        CHECK(ms < WAIT_MS);
        three_nodes_run(&w.nodes, 1);
    }
    await_point(&w, OWNER);
    CHECK(sim_call(w.nodes.sim, w.nodes.client, LOOP_DISK, compare_point_with_log, &w));
    end(&w);
}
