/* The epoch journal's files, through crashes, damage and a full disk. */
#include "log/dir/dir.h"
#include "log/dir/epoch_journal.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

#define DIR        "/data"
#define FIRST_FILE DIR "/" EPOCH_JOURNAL_FILE ".0"

enum { PARTITIONS = 40 };
static const struct uuid TOPIC = {{0xaa}};

struct world {
    struct sim *sim;
    struct io *io;
    struct epoch_journal *journal;
    struct epoch_journal_filter filter;
    int32_t stored[PARTITIONS];
    void (*step)(struct world *w);
};

static void open_and_step(struct loop *loop, void *arg)
{
    struct world *w = arg;

    CHECK_OK(log_dir_make(w->io, DIR));
    CHECK_OK(dir_sync(w->io, "/"));
    CHECK_OK(epoch_journal_open(w->io, DIR, SLICE(""), &w->journal));
    w->step(w);
    epoch_journal_drop(w->journal);
}

/* One process, which ends in a power cut unless it crashes before. */
static void run(struct world *w, void (*step)(struct world *w))
{
    w->io = sim_node(w->sim, 1);
    w->step = step;
    if (sim_call(w->sim, w->io, LOOP_DISK, open_and_step, w))
        sim_crash(w->sim, 1, SIM_POWER);
}

static void run_two(void (*write)(struct world *w), void (*check)(struct world *w))
{
    struct world w = {.sim = sim_new(1)};

    run(&w, write);
    run(&w, check);
    sim_drop(w.sim);
}

static enum err store(struct world *w, int first, int n, int32_t epoch)
{
    struct bytes entries;
    enum err err;

    bytes_init(&entries, io_heap(w->io));
    for (int i = first; i < first + n; i++)
        epoch_journal_encode(&entries, TOPIC, i,
                             &(struct epochs){.v = &(struct epoch_row){epoch, 70}, .n = 1});
    err = epoch_journal_append(w->journal, bytes_slice(&entries), w->filter);
    for (int i = first; i < first + n && !err; i++)
        w->stored[i] = epoch;
    bytes_drop(&entries);
    return err;
}

static int32_t found_epoch(const struct world *w, int partition)
{
    struct epochs found = {.heap = io_heap(w->io)};
    int32_t epoch;

    epoch_journal_find(w->journal, TOPIC, partition, &found);
    epoch = found.n > 0 ? epochs_at(&found, 70) : 0;
    epochs_drop(&found);
    return epoch;
}

static void check_nothing_is_lost(struct world *w)
{
    for (int i = 0; i < PARTITIONS; i++)
        CHECK(found_epoch(w, i) >= w->stored[i]);
}

static void write_golden_bytes(struct world *w)
{
    static const char GOLDEN[] = "\0\0\0\0\0\0\0\0\0\1\0\0\0\x24"
                                 "\xaa\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\3\0\0\0\1"
                                 "\0\0\0\7\0\0\0\0\0\0\0\x46\x2a\x22\x1c\x6a";
    uint8_t file[100];
    size_t len;

    CHECK_OK(store(w, 3, 1, 7));
    CHECK_OK(sim_file_read(w->sim, 1, FIRST_FILE, 0, file, sizeof(file), &len));
    CHECK(slice_eq(slice_of(file, len), slice_of(GOLDEN, sizeof(GOLDEN) - 1)));
}

/* The journal has the documented bytes. */
TEST(epoch_journal, has_golden_bytes)
{
    run_two(write_golden_bytes, check_nothing_is_lost);
}

static void store_through_a_fault(struct world *w)
{
    check_nothing_is_lost(w);
    sim_fail_at(w->sim, 1, 1 + (int64_t)sim_below(w->sim, 30),
                (enum sim_fault)sim_below(w->sim, SIM_FULL + 1));
    for (int i = 0; i < 10; i++) {
        (void)store(w, (int)sim_below(w->sim, PARTITIONS / 2), PARTITIONS / 2,
                    w->stored[PARTITIONS / 2 - 1] + 1);
        if (sim_below(w->sim, 10) == 0)
            (void)epoch_journal_maintain(w->journal, PARTITIONS);
    }
    sim_fail_at(w->sim, 1, 0, SIM_EIO);
}

/* A stored entry survives kills, power cuts and failed calls at any time. */
TEST(epoch_journal, keeps_what_it_has_stored)
{
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct world w = {.sim = sim_new(seed)};

        for (int i = 0; i < 20; i++)
            run(&w, store_through_a_fault);
        sim_drop(w.sim);
    }
}

static void store_on_a_full_disk(struct world *w)
{
    CHECK_OK(epoch_journal_maintain(w->journal, PARTITIONS));
    sim_disk_limit(w->sim, 1, sim_disk_used(w->sim, 1));
    for (int32_t epoch = 1; epoch < 50; epoch++)
        CHECK_OK(store(w, 0, PARTITIONS, epoch));
}

/* Any number of failovers needs no free space. */
TEST(epoch_journal, works_on_a_full_disk)
{
    run_two(store_on_a_full_disk, check_nothing_is_lost);
}

static void damage_and_maintain(struct world *w)
{
    CHECK_OK(store(w, 0, PARTITIONS, 1));
    CHECK_OK(sim_file_flip(w->sim, 1, FIRST_FILE, 100, 1));
    CHECK_OK(epoch_journal_maintain(w->journal, PARTITIONS));
}

/* A running node writes again what the disk has lost. */
TEST(epoch_journal, heals)
{
    run_two(damage_and_maintain, check_nothing_is_lost);
}

static bool is_first(const void *arg, struct uuid topic_id, int32_t partition)
{
    return partition == 0;
}

static void delete_first(struct world *w)
{
    CHECK_OK(store(w, 0, 2, 1));
    w->filter.is_gone = is_first;
    for (int32_t epoch = 1; epoch < 10; epoch++)
        CHECK_OK(store(w, 2, PARTITIONS - 2, epoch));
}

static void check_first_is_gone(struct world *w)
{
    CHECK_EQ(found_epoch(w, 0), 0);
    CHECK_EQ(found_epoch(w, 1), 1);
}

/* The entries of deleted partitions don't pile up. */
TEST(epoch_journal, forgets_deleted_partitions)
{
    run_two(delete_first, check_first_is_gone);
}

static void check_first_is_from_kafka(struct world *w)
{
    struct epochs found = {.heap = io_heap(w->io)};

    epoch_journal_find(w->journal, TOPIC, 0, &found);
    CHECK(found.n == 1 && found.v[0].epoch == 6 && found.v[0].start == EPOCH_START_UNKNOWN);
    epochs_drop(&found);
}

static void open_after_kafka(struct world *w)
{
    struct bytes entry;

    CHECK_OK(store(w, 0, 1, 5));
    epoch_journal_drop(w->journal);
    bytes_init(&entry, io_heap(w->io));
    epoch_journal_encode(&entry, TOPIC, 0,
                         &(struct epochs){.v = &(struct epoch_row){6, EPOCH_START_UNKNOWN}, .n = 1});
    CHECK_OK(epoch_journal_open(w->io, DIR, bytes_slice(&entry), &w->journal));
    bytes_drop(&entry);
    check_first_is_from_kafka(w);
}

/* The entry that says that Kafka has run replaces the older one for good. */
TEST(epoch_journal, remembers_that_kafka_has_run)
{
    run_two(open_after_kafka, check_first_is_from_kafka);
}
