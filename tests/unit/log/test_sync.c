/* Tests syncs that run while the log is in use, and what a power cut leaves of appends that never wait for a sync. */
#include "log/read.h"
#include "log/sync.h"
#include "log/unwritten.h"
#include "tests/unit/log/log_world.h"

enum { NODE = 1, SEEDS = 40 };

struct run {
    struct sim *sim;
    struct io *io;
    struct log_world w;
    void (*act)(struct run *r);
};

static void start_and_act(struct loop *loop, void *arg)
{
    struct run *r = arg;

    CHECK_OK(world_start(&r->w, r->io));
    r->act(r);
    r->w.promised = log_synced(r->w.log);
}

static void check_after_power_cut(struct loop *loop, void *arg)
{
    struct run *r = arg;
    struct log_world *w = &r->w;
    int64_t size = 0;

    CHECK_OK(world_start(w, r->io));
    CHECK(log_start(w->log) == 0 && log_end(w->log) >= w->promised);
    world_adopt_end(w);
    world_verify(w);
    for (int i = 0; i < w->n; i++) {
        struct bytes batch;

        world_batch(io_heap(r->io), i, w->base[i], &batch);
        size += (int64_t)batch.len;
        bytes_drop(&batch);
    }
    CHECK_EQ(log_size(w->log), size);
    world_drop(w);
}

/* Cuts the power after `act`. The log must have its beginning, all that it called synced, and nothing but its batches. */
static void act_and_cut_power(void (*act)(struct run *r))
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct run r = {.sim = sim_new(seed), .w.never_wait = true, .act = act};

        world_config(&r.w);
        r.io = sim_node(r.sim, NODE);
        CHECK(sim_call(r.sim, r.io, LOOP_DISK, start_and_act, &r));
        sim_crash(r.sim, NODE, SIM_POWER);
        r.io = sim_node(r.sim, NODE);
        CHECK(sim_call(r.sim, r.io, LOOP_DISK, check_after_power_cut, &r));
        sim_drop(r.sim);
    }
}

static void append(struct run *r, int n)
{
    while (n-- > 0)
        CHECK_OK(world_append(&r->w));
}

static struct log_sync *begin(struct run *r, enum log_sync_how how)
{
    struct log_sync *sync = log_sync_begin(r->io, how);

    log_sync_add(sync, r->w.log);
    return sync;
}

static void append_during_a_sync(struct run *r)
{
    struct log *log = r->w.log;

    append(r, 1);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_DATA));
    append(r, 3);
    int64_t covered = log_end(log);
    struct log_sync *sync = begin(r, LOG_SYNC_ALL);
    log_sync_run(sync);
    append(r, 30);
    CHECK_OK(log_sync_end(sync));
    CHECK(log_synced(log) == covered && log_recovery_point(log) == covered);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_DATA));
}

/* A sync doesn't cover the appends and rolls that come while it runs. The next one does. */
TEST(log_sync, covers_only_what_the_log_had_at_its_beginning)
{
    act_and_cut_power(append_during_a_sync);
}

static void overtake_a_sync(struct run *r)
{
    append(r, 3);
    (void)begin(r, LOG_SYNC_ALL);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_DATA));
    CHECK_EQ(log_synced(r->w.log), log_end(r->w.log));
}

/* A flush that overtakes a checkpoint's sync syncs the same records and names itself. */
TEST(log_sync, does_not_rely_on_a_sync_that_is_still_running)
{
    act_and_cut_power(overtake_a_sync);
}

static void append_many_segments(struct run *r)
{
    append(r, 40);
    CHECK_EQ(log_sync_due(r->w.log), 0);
}

/* A new log asks for a sync before its first roll. If the power is cut first, it may lose its end, but not only its beginning. */
TEST(log_sync, new_log_never_loses_only_its_first_segment)
{
    act_and_cut_power(append_many_segments);
}

static void roll_after_a_failed_write(struct run *r)
{
    struct log_world *w = &r->w;
    struct bytes batch;

    append(r, 3);
    CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    CHECK_OK(world_checkpoint(w));
    world_batch(io_heap(r->io), w->n, 0, &batch);
    sim_fail_at(r->sim, NODE, 1, SIM_FULL);
    CHECK_EQ(log_append(w->log, &(struct log_append){.bytes = bytes_slice(&batch)}), E_FULL);
    bytes_drop(&batch);
    w->config.segment_index_bytes = 4; /* each append rolls */
    append(r, 1);
}

/* The bytes of a failed write don't come back, even if their segment ends at the recovery point. */
TEST(log_sync, failed_write_stays_undone_after_a_power_cut)
{
    act_and_cut_power(roll_after_a_failed_write);
}

static void fail_to_make_the_directory(struct loop *loop, void *arg)
{
    struct run *r = arg;

    CHECK_OK(world_start(&r->w, r->io));
    sim_fail_at(r->sim, NODE, 1, SIM_FULL);
    CHECK_EQ(log_prepare_appends(r->w.log), E_FULL);
    CHECK_OK(log_sync(&r->w.log, 1, LOG_SYNC_ALL));
    CHECK_EQ(r->w.offline, 0);
    world_drop(&r->w);
}

static void run_init(struct run *r, uint64_t seed)
{
    *r = (struct run){.sim = sim_new(seed)};
    world_config(&r->w);
}

/* If a full disk has no room for a partition's directory, the next sync doesn't take the missing directory for a disk failure. */
TEST(log_sync, a_directory_that_was_never_made_is_no_disk_failure)
{
    struct run r;

    run_init(&r, 1);
    r.io = sim_node(r.sim, NODE);
    CHECK(sim_call(r.sim, r.io, LOOP_DISK, fail_to_make_the_directory, &r));
    sim_drop(r.sim);
}

static void run_act(struct run *r, void (*act)(struct run *r))
{
    r->act = act;
    r->io = sim_node(r->sim, NODE);
    CHECK(sim_call(r->sim, r->io, LOOP_DISK, start_and_act, r));
}

static void restart_and_keep_old_epochs_file(struct run *r)
{
    const char *path = WORLD_DIR "/" WORLD_LOG "/" EPOCHS_FILE;
    char text[64];
    size_t got;

    append(r, 3);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_OK(sim_file_read(r->sim, NODE, path, 0, text, sizeof(text), &got));
    CHECK_OK(log_restart_at(r->w.log, 1000, WORLD_T0));
    CHECK_OK(sim_file_put(r->sim, NODE, path, text, got));
}

static void check_empty_without_epochs(struct run *r)
{
    CHECK_EQ(log_end(r->w.log), 1000);
    CHECK_EQ(epochs_latest(log_epochs(r->w.log)), -1);
}

/* A log that crashes before the sync of its restart has no old epoch. Its leader would ask it again and again to truncate that epoch. */
TEST(log_sync, restarted_log_keeps_no_old_epoch)
{
    struct run r;

    run_init(&r, 1);
    run_act(&r, restart_and_keep_old_epochs_file);
    sim_crash(r.sim, NODE, SIM_PROCESS);
    run_act(&r, check_empty_without_epochs);
    sim_drop(r.sim);
}

static void roll_with_unsynced_records(struct run *r)
{
    const struct log_counters *counters = log_env_counters(r->w.env);
    uint64_t opened;
    struct log_range range;

    r->w.config.durable = true;
    append(r, 1);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_DATA));
    while (counters->rolls < 2)
        append(r, 1);
    opened = counters->files_opened;
    CHECK_OK(log_read(r->w.log, 0, &(struct log_limits){.up_to = INT64_MAX, .min_one = true}, &range));
    log_range_drop(&range);
    CHECK_EQ(counters->files_opened, opened);
}

/* With log.durable, a roll leaves the old segment open for its sync. A new descriptor misses a write error that another sync has seen. */
TEST(log_sync, roll_keeps_the_descriptor_of_durable_records)
{
    act_and_cut_power(roll_with_unsynced_records);
}

static void sync_on_a_full_disk(struct run *r)
{
    append(r, 1);
    sim_disk_limit(r->sim, NODE, 0);
    CHECK_EQ(log_sync(&r->w.log, 1, LOG_SYNC_ALL), E_FULL);
    CHECK_EQ(log_recovery_point(r->w.log), 0);
    sim_disk_limit(r->sim, NODE, -1);
}

static void check_nothing_is_lost(struct run *r)
{
    CHECK_EQ(log_end(r->w.log), r->w.written);
}

/* If a full disk has no room for the leader epochs, a checkpoint or a stop still syncs the records. */
TEST(log_sync, covers_the_records_if_the_epochs_do_not_fit)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct run r;

        run_init(&r, seed);
        run_act(&r, sync_on_a_full_disk);
        sim_crash(r.sim, NODE, SIM_POWER);
        run_act(&r, check_nothing_is_lost);
        sim_drop(r.sim);
    }
}

static void sync_after_a_failed_write_back(struct run *r)
{
    int64_t written;

    append(r, 1);
    CHECK_OK(world_checkpoint(&r->w));
    while (log_unwritten_bytes(r->w.log) == 0)
        append(r, 1);
    CHECK_OK(log_release_files(r->w.log));
    const struct log_piece piece = log_take_piece(r->w.log, PIECE_UNIT);
    sim_fail_at(r->sim, NODE, 2, SIM_EIO); /* the call after the open */
    CHECK_EQ(log_pieces_write_back(r->io, &piece, 1, &written), E_IO);
    CHECK_EQ(sim_files_open(r->sim, NODE), 0);
    CHECK_EQ(log_sync(&r->w.log, 1, LOG_SYNC_ALL), E_KAFKA_STORAGE_ERROR);
}

/* No sync vouches for records whose write-back has failed, even if their file was closed and nobody has told the log. */
TEST(log_sync, a_failed_write_back_fails_the_next_sync)
{
    act_and_cut_power(sync_after_a_failed_write_back);
}

static void sync_unwritten_records(struct run *r)
{
    while (log_unwritten_bytes(r->w.log) == 0)
        append(r, 1);
    CHECK_OK(log_sync(&r->w.log, 1, LOG_SYNC_ALL));
    CHECK_EQ(log_unwritten_bytes(r->w.log), 0);
}

/* Synced records aren't written back, which would take no time and so make a slow disk look fast. */
TEST(log_sync, leaves_nothing_to_write_back)
{
    act_and_cut_power(sync_unwritten_records);
}
