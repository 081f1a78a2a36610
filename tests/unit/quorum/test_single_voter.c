/* A quorum of one voter: entries that it reported as committed survive every stop and crash. */
#include "base/trace.h"
#include "proto/batch.h"
#include "tests/unit/quorum/quorum_world.h"
#include <stdlib.h>

static void world_one(struct quorum_world *w, uint64_t seed)
{
    qworld_init(w, seed);
    CHECK(qworld_start(w) && qworld_up(w));
}

static void world_end(struct quorum_world *w)
{
    CHECK(qworld_stop(w));
    qworld_drop(w);
}

/* A single voter's first start writes two configuration records in epoch 1. It then leads in epoch 2, which begins with a leader change
 * record. */
TEST(single_voter, the_first_start_begins_a_log_and_leads)
{
    struct quorum_world w;
    struct quorum_view v;

    qworld_init(&w, 1);
    CHECK(qworld_start(&w) && qworld_up(&w));
    CHECK_EQ(w.epoch, 2);
    CHECK_EQ(w.next, 3);
    CHECK_EQ(w.committed->n_partitions, 0);
    v = quorum_view(w.quorum);
    CHECK(v.leader == WORLD_NODE_ID && v.n_voters == 1 && v.voters[0] == WORLD_NODE_ID);
    CHECK(v.log_start == 0 && v.end == 3 && v.committed == 3 && v.snapshot == 0 && !v.failed);
    CHECK(qworld_stop(&w));
    qworld_drop(&w);
}

/* After each restart, the voter leads in a new epoch and has all committed topics. */
TEST(single_voter, restarts_keep_everything)
{
    struct quorum_world w;

    qworld_init(&w, 2);
    CHECK(qworld_start(&w));
    for (int i = 0; i < 5; i++) {
        qworld_submit(&w, 40);
        CHECK(qworld_settle(&w));
        qworld_restart(&w);
        qworld_verify(&w);
        CHECK_EQ(w.acknowledged, 40 * (i + 1));
        CHECK_EQ(w.epoch, 3 + i);
    }
    CHECK(qworld_stop(&w));
    qworld_drop(&w);
}

/* The number of file calls in a start doesn't grow with the number of earlier starts. */
TEST(single_voter, restarts_cost_the_same)
{
    struct quorum_world w;
    int64_t cost[30];

    world_one(&w, 2);
    for (int i = 0; i < 30; i++) {
        CHECK(qworld_stop(&w));
        int64_t before = sim_file_calls(w.sim, WORLD_NODE);
        qworld_restart(&w);
        cost[i] = sim_file_calls(w.sim, WORLD_NODE) - before;
    }
    CHECK_EQ(cost[29], cost[1]);
    world_end(&w);
}

/* Entries that are submitted together are written one by one and share an fsync. */
TEST(single_voter, proposals_share_a_sync)
{
    struct quorum_world w;
    int64_t calls;

    world_one(&w, 3);
    calls = sim_file_calls(w.sim, WORLD_NODE);
    qworld_submit(&w, 60);
    CHECK(qworld_settle(&w));
    CHECK_EQ(w.acknowledged, 60);
    CHECK(sim_file_calls(w.sim, WORLD_NODE) - calls < 60 + 60 / 2);
    world_end(&w);
}

/* ---- snapshots ---- */

struct found {
    int checkpoints, segments, temporary;
    char newest[256], second[256];
};

static void file_found(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct found *f = arg;
    size_t len = strlen(path);

    (void)is_dir;
    (void)size;
    if (len > 11 && strcmp(path + len - 11, ".checkpoint") == 0) {
        f->checkpoints++;
        (void)strcpy(f->second, f->newest);
        (void)snprintf(f->newest, sizeof(f->newest), "%s", path);
    }
    f->segments += len > 4 && strcmp(path + len - 4, ".log") == 0;
    f->temporary += len > 4 && strcmp(path + len - 4, ".tmp") == 0;
}

static struct found files(struct quorum_world *w)
{
    struct found f = {0};

    sim_files(w->sim, WORLD_NODE, WORLD_DIR, file_found, &f);
    return f;
}

static void three_snapshots(struct quorum_world *w)
{
    for (int i = 0; i < 3; i++) {
        qworld_submit(w, 60);
        CHECK(qworld_settle(w));
        CHECK(qworld_snapshot(w));
    }
    CHECK(quorum_view(w->quorum).snapshot > w->committed->offset);
}

/* A restart from a snapshot and the log after it restores all topics. */
TEST(single_voter, snapshot_and_log_restore_all_topics)
{
    struct quorum_world w;

    world_one(&w, 4);
    three_snapshots(&w);
    qworld_submit(&w, 13);
    CHECK(qworld_settle(&w));
    qworld_restart(&w);
    qworld_verify(&w);
    CHECK_EQ(w.acknowledged, 193);
    CHECK_EQ(files(&w).temporary, 0);
    world_end(&w);
}

/* No snapshot is written if nothing has committed since the last one. */
TEST(single_voter, no_snapshot_without_new_entries)
{
    struct quorum_world w;

    world_one(&w, 5);
    three_snapshots(&w);
    int64_t calls = sim_file_calls(w.sim, WORLD_NODE);

    qworld_snapshot_begin(&w);
    (void)sim_run(w.sim, NULL, NULL, 100000000);
    CHECK(qworld_settle(&w));
    CHECK_EQ(sim_file_calls(w.sim, WORLD_NODE), calls);
    world_end(&w);
}

/* A snapshot is written automatically once the log has grown by `snapshot_bytes`. */
TEST(single_voter, a_snapshot_is_due_after_so_many_bytes)
{
    struct quorum_world w;

    qworld_init(&w, 6);
    w.settings.snapshot_bytes = 2000;
    CHECK(qworld_start(&w));
    for (int i = 0; i < 40; i++) {
        qworld_submit(&w, 1);
        CHECK(qworld_settle(&w));
    }
    CHECK(w.held >= 2 && w.held <= 4);
    CHECK_EQ(files(&w).checkpoints, 2);
    qworld_restart(&w);
    qworld_verify(&w);
    CHECK_EQ(w.acknowledged, 40);
    world_end(&w);
}

static bool was_held(void *arg)
{
    struct quorum_world *w = arg;
    return w->held > 0;
}

/* A metadata change is written to a snapshot once metadata.log.max.snapshot.interval.ms has passed. */
TEST(single_voter, a_snapshot_is_due_after_some_time)
{
    struct quorum_world w;

    qworld_init(&w, 7);
    w.settings.snapshot_ms = 500;
    CHECK(qworld_start(&w));
    qworld_submit(&w, 1);
    CHECK(qworld_settle(&w));
    CHECK(!sim_run(w.sim, was_held, &w, 450000000));
    CHECK(sim_run(w.sim, was_held, &w, 100000000));
    CHECK(qworld_settle(&w));
    CHECK_EQ(files(&w).checkpoints, 1);
    CHECK(!sim_run(w.sim, NULL, NULL, 2000000000));
    CHECK_EQ(w.held, 1);
    world_end(&w);
}

/* With a small retention size, the voter keeps two snapshots and only the log that the older one needs. */
TEST(single_voter, old_snapshots_and_segments_are_deleted)
{
    struct quorum_world w;
    struct found f;

    qworld_init(&w, 8);
    w.settings.retention_bytes = 1000;
    w.settings.segment_bytes = 2000;
    CHECK(qworld_start(&w));
    three_snapshots(&w);
    f = files(&w);
    CHECK_EQ(f.checkpoints, 2);
    struct quorum_view v = quorum_view(w.quorum);

    CHECK(v.log_start > 3 && v.log_start <= strtoll(strrchr(f.second, '/') + 1, NULL, 10));
    qworld_restart(&w);
    qworld_verify(&w);
    CHECK_EQ(w.acknowledged, 180);
    world_end(&w);
}

/* Without a size limit, snapshots don't cause the log to be deleted. Segments older than metadata.max.retention.ms are deleted when the
 * next snapshot is written. */
TEST(single_voter, history_stays_as_long_as_retention_says)
{
    struct quorum_world w;

    qworld_init(&w, 43);
    w.settings.retention_bytes = -1;
    w.settings.retention_ms = 60000;
    w.settings.segment_bytes = 2000;
    CHECK(qworld_start(&w));
    three_snapshots(&w);
    CHECK_EQ(quorum_view(w.quorum).log_start, 0);
    (void)sim_run(w.sim, NULL, NULL, 61000000000);
    qworld_submit(&w, 1);
    CHECK(qworld_settle(&w));
    CHECK(qworld_snapshot(&w));
    CHECK(quorum_view(w.quorum).log_start > 60);
    qworld_restart(&w);
    qworld_verify(&w);
    CHECK_EQ(w.acknowledged, 181);
    world_end(&w);
}

/* Raft keeps the log in memory, so a snapshot is written after about 50,000 entries, however small they are. */
TEST_LONG(single_voter, a_snapshot_is_due_after_so_many_entries)
{
    struct quorum_world w;

    world_one(&w, 45);
    for (int i = 0; i < 820; i++) {
        CHECK_EQ(w.held, i < 780 ? 0 : w.held);
        qworld_submit(&w, 62);
        CHECK(qworld_settle(&w));
    }
    CHECK_EQ(w.held, 1);
    CHECK_EQ(files(&w).checkpoints, 1);
    world_end(&w);
}

/* If the newest snapshot is damaged, the voter sets it aside and loads the previous snapshot and the log after it. */
TEST(single_voter, a_damaged_snapshot_is_skipped)
{
    struct quorum_world w;
    struct found f;

    qworld_init(&w, 9);
    w.settings.retention_bytes = 1000;
    w.settings.segment_bytes = 2000;
    CHECK(qworld_start(&w));
    three_snapshots(&w);
    CHECK(qworld_stop(&w));
    f = files(&w);
    CHECK_OK(sim_file_flip(w.sim, WORLD_NODE, f.newest, 700, 4));
    w.io = sim_node(w.sim, WORLD_NODE);
    CHECK(qworld_start(&w) && qworld_up(&w));
    qworld_verify(&w);
    CHECK_EQ(w.acknowledged, 180);
    CHECK_EQ(trace_count(io_trace(w.io), TR_metadata_snapshot_damaged), 1);
    CHECK_EQ(files(&w).checkpoints, 1);
    world_end(&w);
}

static void spoil_magic_byte(struct sim *sim, const char *path)
{
    CHECK_OK(sim_file_flip(sim, WORLD_NODE, path, BATCH_MAGIC_AT, 3));
}

/* As a misdirected write does, this leaves valid batches where they don't belong. */
static void repeat_batches(struct sim *sim, const char *path)
{
    static uint8_t bytes[1 << 17];
    size_t len;

    CHECK_OK(sim_file_read(sim, WORLD_NODE, path, 0, bytes, sizeof(bytes) / 2, &len));
    memcpy(bytes + len, bytes, len);
    CHECK_OK(sim_file_put(sim, WORLD_NODE, path, bytes, 2 * len));
}

static void (*const UNCHECKED_DAMAGE[])(struct sim *sim, const char *path) = {spoil_magic_byte,
                                                                              repeat_batches};

/* The voter also loads the previous snapshot if the newest one has damage that no checksum covers. */
TEST_EACH(single_voter, a_malformed_snapshot_is_skipped, UNCHECKED_DAMAGE)
{
    struct quorum_world w;

    qworld_init(&w, 9);
    w.settings.retention_bytes = 1000;
    w.settings.segment_bytes = 2000;
    CHECK(qworld_start(&w));
    three_snapshots(&w);
    CHECK(qworld_stop(&w));

    const struct found f = files(&w);

    (*row)(w.sim, f.newest);
    w.io = sim_node(w.sim, WORLD_NODE);
    CHECK(qworld_start(&w) && qworld_up(&w));
    qworld_verify(&w);
    CHECK_EQ(trace_count(io_trace(w.io), TR_metadata_snapshot_damaged), 1);
    world_end(&w);
}

/* ---- what it refuses ---- */

static void refused(struct quorum_world *w, enum err err)
{
    CHECK(qworld_start(w) && !qworld_up(w));
    CHECK_EQ(w->failed, err);
    CHECK_EQ(w->loaded, 0);
    CHECK_EQ(quorum_view(w->quorum).failed, err);
    world_end(w);
}

/* The start fails if no intact snapshot covers the deleted part of the log. */
TEST(single_voter, a_gap_is_refused)
{
    struct quorum_world w;
    struct found f;

    qworld_init(&w, 10);
    w.settings.retention_bytes = 1000;
    w.settings.segment_bytes = 2000;
    CHECK(qworld_start(&w));
    three_snapshots(&w);
    CHECK(qworld_stop(&w));
    f = files(&w);
    CHECK_OK(sim_file_flip(w.sim, WORLD_NODE, f.newest, 700, 4));
    CHECK_OK(sim_file_flip(w.sim, WORLD_NODE, f.second, 700, 4));
    w.io = sim_node(w.sim, WORLD_NODE);
    refused(&w, E_OFFSET_OUT_OF_RANGE);
}

/* ---- a corrupt committed batch ---- */

enum { FLIP_FIRST = 700, FLIP_LAST = -30 };
static const struct flip_row {
    int64_t at; /* in the log; from its end if negative */
    uint8_t bits;
} flips[] = {{FLIP_FIRST, 4}, {FLIP_FIRST, 0x80}, {FLIP_LAST, 1}};

/* A corrupt committed batch is never truncated, even if it is the last one. The start fails, logs the file and position, and leaves the
 * file unchanged. */
TEST_EACH(single_voter, a_damaged_committed_batch_stops_it, flips)
{
    static const char path[] = WORLD_LOG "/00000000000000000000.log";

    struct quorum_world w;
    int64_t size;

    qworld_init(&w, 14);
    CHECK(qworld_start(&w));
    qworld_submit(&w, 20);
    CHECK(qworld_settle(&w) && qworld_stop(&w));
    size = sim_file_size(w.sim, WORLD_NODE, path);
    CHECK(size > 1500);
    CHECK_OK(sim_file_flip(w.sim, WORLD_NODE, path, row->at < 0 ? size + row->at : row->at, row->bits));
    w.io = sim_node(w.sim, WORLD_NODE);
    CHECK(qworld_start(&w) && !qworld_up(&w));
    CHECK_EQ(w.failed, E_CORRUPT_MESSAGE);
    CHECK_EQ(trace_count(io_trace(w.io), TR_log_batch_damaged), 1);
    CHECK_EQ(sim_file_size(w.sim, WORLD_NODE, path), size);
    world_end(&w);
}

/* The start fails if weir-quorum-state is corrupt, because a vote must never be guessed. */
TEST(single_voter, a_damaged_quorum_state_is_refused)
{
    struct quorum_world w;

    world_one(&w, 11);
    CHECK(qworld_stop(&w));
    CHECK_OK(sim_file_flip(w.sim, WORLD_NODE, WORLD_LOG "/weir-quorum-state", 30, 1));
    w.io = sim_node(w.sim, WORLD_NODE);
    refused(&w, E_CORRUPT_MESSAGE);
}

/* The start fails if the log belongs to another directory id. */
TEST(single_voter, another_directory_is_refused)
{
    struct quorum_world w;

    world_one(&w, 12);
    qworld_begin(&w);
    w.settings.directory_id.b[0] ^= 1;
    refused(&w, E_INCONSISTENT_VOTER_SET);
}

/* ---- disks ---- */

static void fill_disk(struct quorum_world *w)
{
    sim_disk_limit(w->sim, WORLD_NODE, 0);
    for (int i = 0; i < 3; i++) {
        qworld_submit(w, 20);
        (void)sim_run(w->sim, NULL, NULL, 3000000000);
    }
    CHECK(w->in_flight > 0 && w->in_flight <= 60);
    CHECK_EQ(w->errors + w->failures, 0);
    CHECK_EQ(trace_count(io_trace(w->io), TR_metadata_disk_full), 1);
}

/* On a full disk, submitted entries wait. They commit in order as soon as there is free space. */
TEST(single_voter, a_full_disk_makes_entries_wait)
{
    struct quorum_world w;

    for (uint64_t seed = 13; seed < 18; seed++) {
        world_one(&w, seed);
        fill_disk(&w);
        CHECK_EQ(quorum_view(w.quorum).leader, WORLD_NODE_ID);
        CHECK_EQ(trace_count(io_trace(w.io), TR_metadata_disk_has_space), 0);
        sim_disk_limit(w.sim, WORLD_NODE, -1);
        CHECK(qworld_settle(&w));
        CHECK_EQ(w.acknowledged, 60);
        CHECK_EQ(trace_count(io_trace(w.io), TR_metadata_disk_has_space), 1);
        qworld_submit(&w, 5);
        CHECK(qworld_settle(&w));
        qworld_restart(&w);
        qworld_verify(&w);
        CHECK_EQ(w.acknowledged, 65);
        world_end(&w);
    }
}

/* A crash on a full disk loses only the entries that were waiting for space. */
TEST(single_voter, a_crash_on_a_full_disk_keeps_what_was_reported)
{
    static const enum sim_crash how[] = {SIM_PROCESS, SIM_POWER};

    for (uint64_t seed = 0; seed < 10; seed++) {
        struct quorum_world w;
        int acknowledged;

        world_one(&w, seed + 100);
        qworld_submit(&w, 20);
        CHECK(qworld_settle(&w));
        fill_disk(&w);
        acknowledged = w.acknowledged;
        CHECK(acknowledged >= 20);
        sim_crash(w.sim, WORLD_NODE, how[seed % 2]);
        sim_disk_limit(w.sim, WORLD_NODE, -1);
        qworld_begin(&w);
        CHECK(qworld_start(&w) && qworld_up(&w));
        qworld_verify(&w);
        CHECK(w.acknowledged >= acknowledged);
        world_end(&w);
    }
}

static void end_waits_run(struct loop *loop, void *arg)
{
    struct quorum_world *w = arg;

    quorum_end_waits(w->quorum);
}

/* Metadata entries that wait for disk space fail with E_FULL when the quorum stops, or earlier if quorum_end_waits() is called. */
TEST(single_voter, a_stop_does_not_wait_for_disk_space)
{
    for (int end_waits = 0; end_waits < 2; end_waits++) {
        struct quorum_world w;
        int waiting;

        world_one(&w, 19);
        fill_disk(&w);
        waiting = w.in_flight;
        if (end_waits) {
            CHECK(sim_call(w.sim, w.io, LOOP_DISK, end_waits_run, &w));
            CHECK(qworld_settle(&w));
            (void)sim_run(w.sim, NULL, NULL, 1000000);
            CHECK_EQ(w.failed, E_FULL);
            CHECK_EQ(w.errors, waiting);
            CHECK_EQ(quorum_view(w.quorum).leader, -1);
        }
        CHECK(qworld_stop(&w));
        CHECK_EQ(w.errors, waiting);
        CHECK_EQ(w.failures, 1);
        sim_disk_limit(w.sim, WORLD_NODE, -1);
        w.io = sim_node(w.sim, WORLD_NODE);
        CHECK(qworld_start(&w) && qworld_up(&w));
        qworld_verify(&w);
        world_end(&w);
    }
}

/* A snapshot that doesn't fit on the disk is abandoned. It is written within a minute after space is freed. */
TEST(single_voter, a_postponed_snapshot_is_written_later)
{
    struct quorum_world w;

    world_one(&w, 20);
    qworld_submit(&w, 60);
    CHECK(qworld_settle(&w));
    sim_disk_limit(w.sim, WORLD_NODE, sim_disk_used(w.sim, WORLD_NODE));
    for (int i = 0; i < 20; i++) { /* until entries use the reserved space */
        qworld_submit(&w, 60);
        CHECK(qworld_settle(&w));
    }
    CHECK(qworld_snapshot(&w));
    CHECK_EQ(files(&w).checkpoints + files(&w).temporary, 0);
    CHECK_EQ(trace_count(io_trace(w.io), TR_metadata_snapshot_postponed), 1);
    sim_disk_limit(w.sim, WORLD_NODE, -1);
    (void)sim_run(w.sim, NULL, NULL, 61000000000);
    CHECK_EQ(files(&w).checkpoints, 1);
    CHECK(quorum_view(w.quorum).snapshot > w.committed->offset);
    world_end(&w);
}

/* ---- stopping ---- */

/* Stopping the quorum waits until submitted entries have committed. A snapshot in progress is aborted, and its metadata image is
 * released. */
TEST(single_voter, a_stop_waits_for_submitted_entries)
{
    for (uint64_t seed = 20; seed < 40; seed++) {
        struct quorum_world w;

        world_one(&w, seed);
        qworld_submit(&w, 30);
        CHECK(qworld_settle(&w));
        qworld_snapshot_begin(&w);
        (void)sim_run(w.sim, NULL, NULL, (int64_t)(seed - 20) * 5000);
        qworld_submit(&w, 30);
        CHECK(qworld_stop(&w));
        CHECK_EQ(w.acknowledged, 60);
        CHECK_EQ(w.errors, 0);
        w.io = sim_node(w.sim, WORLD_NODE);
        CHECK(qworld_start(&w) && qworld_up(&w));
        qworld_verify(&w);
        CHECK_EQ(w.acknowledged, 60);
        world_end(&w);
    }
}

/* If the log since the last snapshot is long, a stop writes a snapshot, so that the next start has little to read. */
TEST(single_voter, a_stop_writes_a_snapshot_of_a_long_log)
{
    struct quorum_world w;

    world_one(&w, 41);
    for (int i = 0; i < 15; i++) {
        qworld_submit(&w, 60);
        CHECK(qworld_settle(&w));
    }
    CHECK_EQ(w.held, 0);
    qworld_restart(&w);
    CHECK_EQ(files(&w).checkpoints, 1);
    qworld_verify(&w);
    CHECK_EQ(w.acknowledged, 900);
    CHECK(quorum_view(w.quorum).snapshot >= w.committed->offset);
    qworld_restart(&w);
    CHECK_EQ(files(&w).checkpoints, 1); /* too little was appended for another snapshot */
    world_end(&w);
}
