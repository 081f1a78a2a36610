/* Compares a log with its model over random appends, syncs, checkpoints, truncations, idle periods, shutdowns and crashes. Also checks the
 * file formats byte for byte. */
#include "log/sync.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

struct history {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    struct test_random rnd;
    int64_t start;   /* log start offset before the last restart */
    int64_t min_end; /* the log must reach this offset after the last crash */
};

static void do_truncate(struct log_world *w, struct test_random *rnd)
{
    int first = 0, i;

    while (first < w->n && w->base[first] < log_start(w->log))
        first++;
    if (first >= w->n)
        return;
    i = first + (int)test_random_below(rnd, (uint64_t)(w->n - first));
    if (w->base[i] < log_start(w->log))
        return;
    CHECK_OK(log_truncate(w->log, w->base[i]));
    CHECK_EQ(log_end(w->log), w->base[i]);
    w->n = i;
    w->terms++;
    if (w->idempotent)
        world_verify_producers(w);
    w->written = w->attempted = w->base[i];
    w->hw = min(w->hw, w->base[i]);
    if (w->promised > w->base[i])
        w->promised = w->base[i];
}

static void do_step(struct history *h)
{
    struct log_world *w = &h->w;
    int removed;

    switch (test_random_below(&h->rnd, w->transactions ? 13 : 12)) {
    default:
        for (uint64_t n = test_random_below(&h->rnd, 20); n > 0 && w->n < WORLD_BATCHES_MAX - 1; n--)
            CHECK_OK(world_append(w));
        break;
    case 0:
        CHECK_OK(world_sync(w, LOG_SYNC_DATA));
        break;
    case 1:
        CHECK_OK(world_sync(w, LOG_SYNC_ALL));
        CHECK_OK(world_checkpoint(w));
        break;
    case 2:
        do_truncate(w, &h->rnd);
        break;
    case 3:
        CHECK_OK(log_release_files(w->log));
        break;
    case 4:
        w->config.retention_bytes = 8000;
        CHECK_OK(log_apply_retention(w->log, 5000, log_end(w->log), &removed));
        break;
    case 12:
        world_replicated(w, w->hw +
                                (int64_t)test_random_below(&h->rnd, (uint64_t)(log_end(w->log) - w->hw) + 1));
        break;
    case 5:
        (void)log_env_run_due(w->env, io_wall_ms(h->io) + (int64_t)test_random_below(&h->rnd, 200000));
        break;
    }
}

static void run_until_crash(struct loop *loop, void *arg)
{
    struct history *h = arg;

    (void)loop;
    CHECK_OK(world_start(&h->w, h->io));
    CHECK(log_end(h->w.log) >= h->min_end && log_end(h->w.log) <= h->w.attempted);
    CHECK(log_start(h->w.log) == h->start && log_is_verified(h->w.log) && log_damage(h->w.log)->n == 0);
    h->w.terms++;
    world_adopt_end(&h->w);
    world_verify(&h->w);
    if (h->w.idempotent)
        world_verify_producers(&h->w);
    h->w.hw = h->w.hw < log_end(h->w.log) ? h->w.hw : log_end(h->w.log);
    for (uint64_t n = 5 + test_random_below(&h->rnd, 25); n > 0; n--)
        do_step(h);
    h->start = log_start(h->w.log);
    if (test_random_below(&h->rnd, 3) == 0)
        CHECK_OK(world_stop(&h->w));
}

static void run_history(uint64_t seed, bool transactions, bool idempotent, bool compacted)
{
    struct history *h = calloc(1, sizeof *h);

    test_random_init(&h->rnd, seed);
    h->sim = sim_new(seed);
    world_config(&h->w);
    h->w.transactions = transactions;
    h->w.idempotent = idempotent;
    h->w.config.cleanup_compact = compacted;
    for (int run = 0; run < 20; run++) {
        bool power = test_random_below(&h->rnd, 2);

        h->io = sim_node(h->sim, 1);
        CHECK(sim_call(h->sim, h->io, LOOP_DISK, run_until_crash, h));
        h->min_end = power ? h->w.promised : h->w.written;
        sim_crash(h->sim, 1, power ? SIM_POWER : SIM_PROCESS);
    }
    sim_drop(h->sim);
    free(h);
}

/* The seeds above 8 once found bugs in recovery. */
static const uint64_t seeds[] = {1, 2, 3, 4, 5, 6, 7, 8, 62, 1271, 1925, 2067};

/* Through random operations and twenty process crashes and power cuts, a partition's log matches an in-memory model of what it should
 * contain. */
TEST_EACH(log_model, log_survives_random_crashes, seeds)
{
    run_history(*row, false, false, false);
}

/* Across random crashes, read_committed consumers see no open transaction and skip exactly the aborted ones. */
TEST_LONG_EACH(log_model, transactions_survive_random_crashes, seeds)
{
    run_history(*row, true, false, false);
}

/* Across random crashes, a batch that an idempotent producer resends is never appended twice. */
TEST_LONG_EACH(log_model, resent_batches_are_deduplicated_across_crashes, seeds)
{
    run_history(*row, false, true, false);
}

/* Although a compacted log may have offset gaps, a power cut loses only its last records, never any in the middle. */
TEST_LONG_EACH(log_model, compacted_log_loses_only_its_tail_in_a_crash, seeds)
{
    run_history(*row, false, false, true);
}

/* The expected .log file: two single-record batches with offsets 0 and 1, epoch 3, no producer, and timestamps 1000 and 2000.
 * index.interval.bytes is 0, so the second batch is indexed: offset 1 at position 70, timestamp 2000 at offset 1. */
static const char golden_log[] =
    "00000000000000000000003a0000000302716a618900000000000000000000000003e800000000000003e8ffffffffffffff"
    "ffffffffffffff0000000110000000026b0276000000000000000001"
    "0000003a000000030293cd8e1a00000000000000000000000007d000000000000007d0ffffffffffffffffffffffffffff00"
    "00000110000000026b027600";

static void hex_of(struct log_world *w, struct sim *sim, const char *path, char *out)
{
    uint8_t b[512];
    size_t n = 0;

    (void)w;
    CHECK_OK(sim_file_read(sim, 1, path, 0, b, sizeof b, &n));
    for (size_t i = 0; i < n; i++)
        snprintf(out + 2 * i, 3, "%02x", b[i]);
    out[2 * n] = 0;
}

static void golden_append(struct history *h, int64_t timestamp)
{
    struct batch_record r = {.timestamp = timestamp, .key = SLICE("k"), .value = SLICE("v")};
    struct log_append a = {.leader_epoch = 3, .now_ms = 1};
    struct batch_spec s;
    struct bytes b;

    batch_spec_init(&s);
    s.v = &r;
    s.n = 1;
    bytes_init(&b, io_heap(h->io));
    batch_build(NULL, &s, &b);
    a.bytes = bytes_slice(&b);
    CHECK_OK(log_append(h->w.log, &a));
    bytes_drop(&b);
}

static void golden_write(struct loop *loop, void *arg)
{
    struct history *h = arg;

    (void)loop;
    CHECK_OK(world_start(&h->w, h->io));
    golden_append(h, 1000);
    golden_append(h, 2000);
    CHECK_OK(world_stop(&h->w));
}

/* Appending two fixed records produces exactly the expected .log, .index, .timeindex and leader-epoch-checkpoint files. */
TEST(log_model, files_have_the_expected_bytes)
{
    struct history *h = calloc(1, sizeof *h);
    char hex[1100];

    h->sim = sim_new(1);
    h->io = sim_node(h->sim, 1);
    world_config(&h->w);
    h->w.config.index_interval_bytes = 0;
    CHECK(sim_call(h->sim, h->io, LOOP_DISK, golden_write, h));
    hex_of(&h->w, h->sim, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.log", hex);
    CHECK_STR(hex, golden_log);
    hex_of(&h->w, h->sim, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.index", hex);
    CHECK_STR(hex, "0000000100000046");
    hex_of(&h->w, h->sim, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.timeindex", hex);
    CHECK_STR(hex, "00000000000007d000000001");
    hex_of(&h->w, h->sim, WORLD_DIR "/" WORLD_LOG "/leader-epoch-checkpoint", hex);
    CHECK_STR(hex, "300a310a3320300a");
    sim_drop(h->sim);
    free(h);
}
