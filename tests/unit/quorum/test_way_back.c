/* What Kafka needs of weir's voters: files on which its controllers can start, and responses for its brokers. */
#include "base/call.h"
#include "quorum/quorum_files.h"
#include "quorum/quorum_state.h"
#include "tests/unit/quorum/voters_world.h"
#include <stdio.h>

#define KAFKA_STATE VOTERS_DIR "/__cluster_metadata-0/" KAFKA_STATE_FILE

static bool loses_appends(struct vworld *w, int from, int to, struct slice bytes)
{
    return vworld_read(w, bytes)->kind_case == QUORUM__MESSAGE__KIND_APPEND;
}

static bool has_kafka_state(struct vworld *w, int node)
{
    return sim_file_size(w->sim, node, KAFKA_STATE) > 0;
}

/* A voter whose log lacks the epoch of its vote keeps Kafka out of that epoch, also after a power cut. Once the log has caught up, the
 * file is gone. */
TEST(way_back, kafka_does_not_vote_again_in_the_epoch_of_a_vote)
{
    char text[200] = "", expected[200];
    struct vworld w;
    int old, voter = 0;
    size_t got;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 3);
    vworld_agree(&w);
    old = vworld_leader(&w)->id;
    vworld_crash(&w, old, SIM_POWER);
    w.loses = loses_appends;
    for (int ms = 0; !voter; ms++) {
        CHECK(ms < 30000);
        vworld_run(&w, NS_PER_MS);
        for (int i = 1; i <= 3; i++)
            if (i != old && quorum_view(w.nodes[i].quorum).end > quorum_view(w.nodes[i].quorum).committed)
                voter = 1 + 2 + 3 - old - i; /* node i has won */
    }
    (void)snprintf(expected, sizeof(expected),
                   "{\"writtenBy\":\"weir\",\"leaderId\":-1,\"leaderEpoch\":%d,\"votedId\":-1,"
                   "\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}",
                   quorum_view(w.nodes[voter].quorum).epoch + 1);
    vworld_crash(&w, voter, SIM_POWER);
    CHECK_OK(sim_file_read(w.sim, voter, KAFKA_STATE, 0, text, sizeof(text) - 1, &got));
    CHECK_STR(text, expected);

    w.loses = NULL;
    vworld_start(&w, voter);
    vworld_start(&w, old);
    vworld_write(&w, 1);
    vworld_agree(&w);
    CHECK(!has_kafka_state(&w, 1) && !has_kafka_state(&w, 2) && !has_kafka_state(&w, 3));
    vworld_drop(&w);
}

static void vote_on_a_full_disk(struct loop *loop, void *arg)
{
    const struct vnode *n = arg;

    for (int32_t epoch = 8; epoch <= 11; epoch++) {
        CHECK_OK(quorum_state_write(n->io, VOTERS_DIR "/" METADATA_LOG_NAME,
                                    &(struct quorum_state){.epoch = epoch}));
        CHECK_OK(kafka_state_write(n->io, VOTERS_DIR "/" METADATA_LOG_NAME, epoch));
    }
}

/* A voter has reserved the space to store its votes for Kafka too, in any number of elections. */
TEST(way_back, votes_are_stored_for_kafka_on_a_full_disk)
{
    struct vworld w;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 1);
    vworld_stop(&w, 1);
    w.nodes[1].io = sim_node(w.sim, 1);
    sim_disk_limit(w.sim, 1, sim_disk_used(w.sim, 1));
    CHECK(sim_call(w.sim, w.nodes[1].io, LOOP_DISK, vote_on_a_full_disk, &w.nodes[1]));
    vworld_crash(&w, 1, SIM_POWER);
    CHECK(has_kafka_state(&w, 1));
    vworld_drop(&w);
}

struct reading {
    struct quorum_read read;
    struct vnode *node;
    bool done;
};

static void on_read(struct msg *call)
{
    struct reading *x = container_of(call, struct reading, read.call);

    bytes_drop(&x->read.batches);
    x->done = true;
}

static void begin_read(struct loop *loop, void *arg)
{
    struct reading *x = arg;

    call_begin(loop, &x->read.call, on_read);
    quorum_read(x->node->quorum, &x->read);
}

static bool was_read(struct vworld *w, void *arg)
{
    return ((struct reading *)arg)->done;
}

static struct quorum_read read_as_kafka(struct vworld *w, int64_t offset, int32_t last_epoch)
{
    struct reading x = {
        .read = {.offset = offset, .last_epoch = last_epoch, .max_bytes = 1, .truncates = true},
        .node = vworld_leader(w)};

    CHECK(sim_call(w->sim, x.node->io, LOOP_DISK, begin_read, &x));
    CHECK(vworld_until(w, was_read, &x));
    return x.read;
}

/* A Kafka broker is told where to truncate its uncommitted batches, even if its log is longer than the leader's. */
TEST(way_back, a_kafka_broker_is_told_where_its_log_diverges)
{
    struct vworld w;
    struct quorum_view old;
    struct quorum_read r;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 3);
    old = quorum_view(vworld_leader(&w)->quorum);
    vworld_restart_all(&w);
    r = read_as_kafka(&w, old.end + 100, old.epoch);
    CHECK(!r.err && r.diverges && !r.needs_snapshot && r.ours_epoch == old.epoch && r.ours_end == old.end);
    r = read_as_kafka(&w, old.end, old.epoch);
    CHECK(!r.err && !r.diverges);
    r = read_as_kafka(&w, old.end, old.epoch + 100);
    CHECK(r.diverges && r.ours_end == r.end && r.ours_epoch == quorum_view(vworld_leader(&w)->quorum).epoch);
    vworld_drop(&w);
}

/* If the leader no longer has the epoch in which a Kafka broker's log ends, the broker gets a snapshot, however long its log is. */
TEST(way_back, a_kafka_broker_that_diverges_before_the_log_gets_a_snapshot)
{
    struct vworld w;
    int32_t old_epoch;

    vworld_init(&w, 1, 1);
    old_epoch = vworld_leader(&w)->epoch;
    w.nodes[1].settings.snapshot_bytes = w.nodes[1].settings.segment_bytes =
        w.nodes[1].settings.retention_bytes = 1000;
    vworld_restart_all(&w);
    while (quorum_view(vworld_leader(&w)->quorum).log_start == 0) {
        CHECK(w.acknowledged < 1000);
        vworld_write(&w, 5);
    }
    CHECK(read_as_kafka(&w, 10000, old_epoch).needs_snapshot);
    vworld_drop(&w);
}

/* Appends two batches without a sync. Their timestamps put them into two segments. */
static void append_across_a_roll(struct loop *loop, void *io)
{
    const struct quorum_settings settings = {.dir = "/meta", .segment_bytes = 1 << 20, .segment_ms = 1000};
    const struct voters voters = {.n = 1, .v[0] = {.server_id = 2, .node = 1}};
    struct quorum_files files;
    struct quorum_state state;
    struct image *image;
    struct bytes batches;
    struct arena a;

    arena_init(&a, io_heap(io), SIZE_MAX);
    bytes_init(&batches, io_heap(io));
    barrier_write_batch(&(struct batch_place){1, 2, 1}, 2, &voters, &a, &batches);
    barrier_write_batch(&(struct batch_place){2, 3, io_wall_ms(io) + 5000}, 2, &voters, &a, &batches);
    CHECK_OK(dir_make(io, settings.dir));
    CHECK_OK(dir_sync(io, "/"));
    quorum_files_init(&files, io, &settings);
    CHECK_OK(quorum_files_load(&files, &voters, &image, &state));
    CHECK_OK(quorum_files_append(&files, bytes_slice(&batches)));
}

/* A power cut never shortens a segment that has a successor, because Kafka would start on the log with that gap. */
TEST(way_back, a_power_cut_leaves_no_gap_between_segments)
{
    static const char first[] = "/meta/" METADATA_LOG_NAME "/00000000000000000000.log";

    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim *s = sim_new(seed);
        struct io *io = sim_node(s, 1);
        int64_t size;

        CHECK(sim_call(s, io, LOOP_DISK, append_across_a_roll, io));
        CHECK(sim_file_size(s, 1, "/meta/" METADATA_LOG_NAME "/00000000000000000002.log") > 0);
        size = sim_file_size(s, 1, first);
        sim_crash(s, 1, SIM_POWER);
        CHECK_EQ(sim_file_size(s, 1, first), size);
        sim_drop(s);
    }
}
