#include "log/epochs.h"
#include "log/sync.h"
#include "proto/bigend.h"
#include "tests/unit/log/fault_sweep.h"
#include "tests/unit/log/log_world.h"

/* Opens the log t-0, appends a batch for each of the first n epochs that it lacks, and syncs it as a checkpoint does. */
static enum err save_epochs(struct io *io, int n)
{
    struct codec_cache *codecs = codec_cache_new(io_heap(io));
    struct log_env *env = log_env_new(
        &(struct log_env_config){.io = io, .codecs = codecs, .files_max = 8, .index_pages_max = 4});
    struct log_config config;
    struct log *log;
    enum err err;

    log_config_init(&config);
    err = log_open(env, log_env_dir(env, "."), "t-0", &(struct uuid){0}, &config,
                   &(struct log_start){.start = -1}, &log);
    for (int i = err ? n : log_epochs(log)->n; i < n && !err; i++) {
        struct bytes batch;

        bytes_init(&batch, io_heap(io));
        world_batch(io_heap(io), i, i * 100, &batch);
        put_be32(batch.p + 12, (uint32_t)i * 3); /* the leader epoch */
        err = log_append(log, &(struct log_append){.bytes = bytes_slice(&batch), .origin = LOG_FROM_LEADER});
        bytes_drop(&batch);
    }
    if (!err)
        err = log_sync(&log, 1, LOG_SYNC_ALL);
    if (log)
        log_abandon(log);
    log_env_drop(env);
    codec_cache_drop(codecs);
    return err;
}

static void save_two(struct sweep *w)
{
    CHECK_OK(save_epochs(w->io, 2));
}

static void save_three(struct sweep *w)
{
    w->err = save_epochs(w->io, 3);
}

static void check_old_or_new(struct sweep *w)
{
    struct epochs e;

    epochs_init(&e, io_heap(w->io));
    CHECK_OK(epochs_load(&e, w->io, "t-0"));
    CHECK(e.n == 3 || (e.n == 2 && (!w->acted || w->err)));
    for (int i = 0; i < e.n; i++)
        CHECK(e.v[i].epoch == (int32_t)i * 3 && e.v[i].start == (int64_t)i * 100);
    epochs_drop(&e);
    save_three(w);
    CHECK_OK(w->err);
    CHECK_EQ(sim_files_open(w->sim, 1), 0);
}

static const enum sim_fault faults[] = {SIM_CRASH_PROCESS, SIM_CRASH_POWER, SIM_EIO, SIM_FULL};
/* If a crash or disk error interrupts a write of leader-epoch-checkpoint, the file has either the old or the new entries, and can be
 * written again. After a successful write it has the new ones. */
TEST_LONG_EACH(epochs_file, save_is_atomic, faults)
{
    const struct sweep_case c = {.before = save_two, .act = save_three, .after = check_old_or_new};

    for (uint64_t seed = 0; seed < 20; seed++)
        CHECK(sweep_run(&c, *row, seed * 100) >= 4);
}

/* Loads a missing file, then saves three epochs and compares the text. */
static void check_file_format(struct loop *loop, void *arg)
{
    struct io *io = arg;
    struct epochs e;
    char text[100];
    size_t got;
    struct file *f;

    epochs_init(&e, io_heap(io));
    CHECK_EQ(epochs_load(&e, io, "none"), E_NOENT);
    CHECK_EQ(e.n, 0);
    CHECK_OK(save_epochs(io, 3));
    CHECK_OK(file_open(io, "t-0/leader-epoch-checkpoint", 0, &f));
    CHECK_OK(file_read(f, 0, text, sizeof(text), &got));
    file_unref(f);
    CHECK(slice_eq(slice_of(text, got), SLICE("0\n3\n0 0\n3 100\n6 200\n")));
    epochs_drop(&e);
}

/* leader-epoch-checkpoint has Kafka's format: the version, the count, and one line per epoch. */
TEST(epochs_file, file_has_kafkas_format)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);
    CHECK(sim_call(s, io, LOOP_DISK, check_file_format, io));
    sim_drop(s);
}

static const char *const malformed[] = {"",
                                        "1\n0\n",
                                        "0\n",
                                        "0\n1\n",
                                        "0\n2\n0 0\n",
                                        "0\n1\n0 0",
                                        "x",
                                        "0\n-1\n",
                                        "0\n1\n0 0\n1 1\n",
                                        "0\n1\n0  0\n",
                                        "0\n1\n9999999999 0\n",
                                        "0\n1\n1 99999999999999999999\n"};
struct load_result {
    struct io *io;
    enum err err;
    uint32_t n;
};
static void load_malformed(struct loop *loop, void *arg)
{
    struct load_result *c = arg;
    struct epochs e;

    (void)loop;
    epochs_init(&e, io_heap(c->io));
    c->err = epochs_load(&e, c->io, "t-0");
    c->n = e.n;
    epochs_drop(&e);
}

/* Loading a malformed leader-epoch-checkpoint file fails with E_MALFORMED and yields no entries. */
TEST_EACH(epochs_file, malformed_text_is_refused, malformed)
{
    struct sim *s = sim_new(1);
    struct load_result c = {.io = sim_node(s, 1), .err = E_OK};
    CHECK_OK(sim_file_put(s, 1, "t-0/leader-epoch-checkpoint", *row, strlen(*row)));
    CHECK(sim_call(s, c.io, LOOP_DISK, load_malformed, &c));
    CHECK_EQ(c.err, E_MALFORMED);
    CHECK_EQ(c.n, 0);
    sim_drop(s);
}
