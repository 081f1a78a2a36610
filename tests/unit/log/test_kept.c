/* What the files of a deleted topic's log must have when the log is kept for an undeletion. */
#include "log_world.h"

#define KEPT "events-0.de1e0102030000000000000000000000-delete"

struct keeping {
    struct log_world w;
    struct sim *sim;
    struct io *io;
};

static void start_with_records(struct keeping *k)
{
    CHECK_OK(world_start(&k->w, k->io));
    for (int i = 0; i < 3; i++)
        CHECK_OK(world_append(&k->w));
}

static void keep(struct keeping *k)
{
    bool is_kept;

    CHECK_OK(log_keep_unsynced(k->w.log, KEPT, WORLD_T0, &is_kept));
    CHECK(is_kept);
    k->w.log = NULL;
    world_drop(&k->w);
}

static void run(void (*test)(struct loop *loop, void *arg))
{
    static struct keeping k;

    k = (struct keeping){.sim = sim_new(1)};
    k.io = sim_node(k.sim, 1);
    world_config(&k.w);
    k.w.config.segment_bytes = 1 << 20;
    CHECK(sim_call(k.sim, k.io, LOOP_DISK, test, &k));
    sim_drop(k.sim);
}

static void keep_after_a_failed_checkpoint(struct loop *loop, void *arg)
{
    struct keeping *k = arg;

    start_with_records(k);
    CHECK_OK(world_sync(&k->w, LOG_SYNC_ALL));
    CHECK_OK(log_start_set(k->w.log, k->w.base[1], log_end(k->w.log)));
    sim_disk_limit(k->sim, 1, sim_disk_used(k->sim, 1));
    CHECK_EQ(world_sync(&k->w, LOG_SYNC_ALL), E_FULL);
    sim_disk_limit(k->sim, 1, -1);
    keep(k);

    CHECK_OK(path_move(k->io, WORLD_DIR "/" KEPT, WORLD_DIR "/" WORLD_LOG));
    CHECK_OK(world_start(&k->w, k->io));
    CHECK_EQ(log_start(k->w.log), k->w.base[1]);
    world_drop(&k->w);
}

/* Deleted records stay deleted, even if the checkpoint after DeleteRecords has failed on a full disk. */
TEST(kept_log, has_its_start_offset_after_a_failed_checkpoint)
{
    run(keep_after_a_failed_checkpoint);
}

static void keep_unsynced_records(struct loop *loop, void *arg)
{
    struct keeping *k = arg;

    k->w.config.durable = true;
    start_with_records(k);
    keep(k);
    CHECK(sim_file_is_synced(k->sim, 1, WORLD_DIR "/" KEPT "/00000000000000000000.log"));
}

/* An undeletion demands the end offset in the log's name. With log.durable, no power cut may make the log shorter. */
TEST(kept_log, is_synced_with_log_durable)
{
    run(keep_unsynced_records);
}
