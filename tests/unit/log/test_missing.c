/* What a log's files have lost is in log_damage() once the log is opened, and a healthy log has nothing there. */
#include "log/damage/scrub.h"
#include "log/log_internal.h"
#include "log/read.h"
#include "log/sync.h"
#include "tests/unit/log/log_world.h"
#include <inttypes.h>
#include <stdlib.h>

#define DIR WORLD_DIR "/" WORLD_LOG
enum { BATCHES = 34, EPOCH_BATCHES = 8, FILE_MAX = 4096, LAST_EPOCH_BYTE = 15 };
enum ending { STOP, KILL, POWER_CUT, ENDINGS };

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    void (*fn)(struct run *r);
    enum ending ending;
    bool skips_checkpoint;
    bool loses_manifest;      /* before each start */
    int64_t segment[BATCHES]; /* the base offset of each batch's segment */
    int64_t at[BATCHES];      /* and its position there */
    struct offset_range lost; /* what log_damage() must have */
    char path[96];
};

static void run_on_loop(struct loop *loop, void *arg)
{
    ((struct run *)arg)->fn(arg);
}

static void step(struct run *r, void (*fn)(struct run *r))
{
    r->fn = fn;
    CHECK(sim_call(r->sim, r->io, LOOP_DISK, run_on_loop, r));
}

static const char *path_of(struct run *r, int batch, const char *suffix)
{
    (void)snprintf(r->path, sizeof(r->path), DIR "/%020" PRId64 "%s", r->segment[batch], suffix);
    return r->path;
}

static void end_process(struct run *r)
{
    if (r->ending == STOP) {
        CHECK_OK(world_stop(&r->w));
        return;
    }
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    if (!r->skips_checkpoint)
        CHECK_OK(world_checkpoint(&r->w));
    world_drop(&r->w);
}

static void reboot(struct run *r)
{
    if (r->ending == STOP)
        return;
    sim_crash(r->sim, 1, r->ending == KILL ? SIM_PROCESS : SIM_POWER);
    r->io = sim_node(r->sim, 1);
}

static void fill(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 0; i < BATCHES; i++) {
        r->w.terms = i / EPOCH_BATCHES;
        CHECK_OK(world_append(&r->w));
        r->segment[i] = log_active(r->w.log)->base;
        r->at[i] = r->segment[i] == r->w.base[i] ? 0 : r->at[i];
        if (i + 1 < BATCHES)
            r->at[i + 1] = log_active(r->w.log)->size;
    }
}

static struct run *run_new(enum ending ending)
{
    struct run *r = calloc(1, sizeof(*r));

    r->sim = sim_new(1);
    r->io = sim_node(r->sim, 1);
    r->ending = ending;
    world_config(&r->w);
    return r;
}

static struct run *run_filled(enum ending ending, bool skips_checkpoint)
{
    struct run *r = run_new(ending);

    r->skips_checkpoint = skips_checkpoint;
    step(r, fill);
    step(r, end_process);
    reboot(r);
    return r;
}

static void open_and_check(struct run *r)
{
    struct log_world *w = &r->w;

    if (r->loses_manifest)
        world_remove_manifest(w);
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_is_verified(w->log), !r->loses_manifest);
    CHECK_EQ(log_damage(w->log)->n, r->lost.first < r->lost.end);
    CHECK(r->lost.first == r->lost.end || memcmp(log_damage(w->log)->v, &r->lost, sizeof(r->lost)) == 0);
    CHECK_EQ(log_end(w->log), w->base[w->n]);
    for (int i = 0; i < w->n; i++) {
        struct log_range range;
        enum err err =
            world_read(w->log, w->base[i], &(struct log_limits){INT64_MAX, .min_one = true}, &range);

        CHECK_EQ(err, ranges_contain(log_damage(w->log), w->base[i]) ? E_CORRUPT_MESSAGE : E_OK);
        CHECK(err || range.base_offset == w->base[i]);
        CHECK(epochs_at(log_epochs(w->log), w->base[i]) == w->epoch[i]);
        log_range_drop(&range);
    }
    end_process(r);
}

/* The second start shows that the damage is still known when its signs are gone. */
static void check_and_end(struct run *r)
{
    for (int i = 0; i < 2; i++) {
        step(r, open_and_check);
        reboot(r);
    }
    sim_drop(r->sim);
    free(r);
}

/* ---- lost files ---- */

static void remove_path(struct run *r)
{
    CHECK_OK(path_remove(r->io, r->path));
    CHECK_OK(dir_sync(r->io, DIR));
}

static void cut_file(struct run *r, int64_t len)
{
    uint8_t bytes[FILE_MAX];
    size_t got;

    CHECK_OK(sim_file_read(r->sim, 1, r->path, 0, bytes, sizeof(bytes), &got));
    CHECK_OK(sim_file_put(r->sim, 1, r->path, bytes, (size_t)len));
}

enum loss { LOG_FILE, ALL_FILES, ALL_BYTES, LAST_BATCH, LAST_BYTES, LOSSES };

static void lose(struct run *r, int batch, enum loss loss)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".snapshot"};
    int last = batch;

    while (last + 1 < BATCHES && r->segment[last + 1] == r->segment[batch])
        last++;
    r->lost =
        (struct offset_range){loss < LAST_BATCH ? r->segment[batch] : r->w.base[last], r->w.base[last + 1]};
    for (int i = 0; i < (loss == ALL_FILES ? 4 : 1); i++) {
        if (sim_file_size(r->sim, 1, path_of(r, batch, suffixes[i])) < 0)
            continue;
        if (loss <= ALL_FILES)
            step(r, remove_path);
        else
            cut_file(r, loss == ALL_BYTES ? 0 : r->at[last] + (loss == LAST_BYTES ? BATCH_HEAD + 1 : 0));
    }
}

static const int batches[] = {0, BATCHES / 2, BATCHES - 1};

/* Whichever segment is missing or cut short, and however the process has ended, exactly its lost offsets are damaged. The log keeps its
 * start, its end and its leader epochs. */
TEST_EACH(missing, lost_offsets_are_damage, batches)
{
    for (int i = 0; i < ENDINGS * LOSSES; i++) {
        struct run *r = run_filled(i % ENDINGS, false);

        lose(r, *row, i / ENDINGS);
        check_and_end(r);
    }
}

/* The bits that flip in an index row: four bytes of offset, and four of position. */
static const struct {
    uint8_t masks[8];
} wrong_rows[] = {{{[5] = 1}}, {{[0] = 4, [5] = 1}}, {{[2] = 1, [4] = 1}}};

/* After kill -9 a wrong last index row isn't taken for a cut file, if the log has its offset or if no append could have written it. */
TEST_EACH(missing, wrong_last_index_row_is_no_loss, wrong_rows)
{
    struct run *r = run_new(KILL);
    const char *index;

    r->skips_checkpoint = true;
    r->w.config.segment_bytes = 1 << 30;
    r->w.config.index_interval_bytes = 1;
    step(r, fill);
    step(r, end_process);
    reboot(r);
    index = path_of(r, BATCHES - 1, ".index");
    for (int i = 0; i < 8; i++)
        CHECK_OK(sim_file_flip(r->sim, 1, index, sim_file_size(r->sim, 1, index) - 8 + i, row->masks[i]));
    check_and_end(r);
}

static void open_and_retain(struct run *r)
{
    int removed;

    CHECK_OK(world_start(&r->w, r->io));
    CHECK_OK(log_apply_retention(r->w.log, world_time(BATCHES), log_end(r->w.log), &removed));
    CHECK_EQ(removed, 0);
    end_process(r);
}

/* Retention doesn't delete the empty segment that stands for a lost first one. */
TEST(missing, retention_keeps_a_lost_first_segment)
{
    struct run *r = run_filled(STOP, false);

    lose(r, 0, ALL_FILES);
    step(r, open_and_retain);
    check_and_end(r);
}

/* ---- leader epochs ---- */

/* Without a manifest, a wrong digit in leader-epoch-checkpoint damages no batch, and the log gets its epochs back. */
TEST(missing, wrong_epochs_file_is_rebuilt)
{
    struct run *r = run_filled(STOP, false);
    uint8_t text[FILE_MAX];
    size_t len;

    r->loses_manifest = true;
    CHECK_OK(sim_file_read(r->sim, 1, DIR "/" EPOCHS_FILE, 0, text, sizeof(text), &len));
    for (size_t i = 0; i < 4 * len; i++) {
        text[i / 4] ^= (uint8_t)(1 << i % 4);
        CHECK_OK(sim_file_put(r->sim, 1, DIR "/" EPOCHS_FILE, text, len));
        text[i / 4] ^= (uint8_t)(1 << i % 4);
        step(r, open_and_check);
    }
    check_and_end(r);
}

static void open_and_check_readable_epochs(struct run *r)
{
    world_remove_manifest(&r->w);
    CHECK_OK(world_start(&r->w, r->io));
    CHECK(ranges_contain(log_damage(r->w.log), r->w.base[BATCHES - 1]));
    for (int i = 0; i < BATCHES; i++)
        if (!ranges_contain(log_damage(r->w.log), r->w.base[i]))
            CHECK_EQ(epochs_at(log_epochs(r->w.log), r->w.base[i]), r->w.epoch[i]);
    end_process(r);
}

/* Without a manifest, an outdated leader-epoch-checkpoint is noticed even if the log's last batch is lost. */
TEST(missing, outdated_epochs_file_is_rebuilt_without_the_last_batch)
{
    static const char *const outdated[] = {"0\n0\n", "0\n1\n0 0\n"};

    for (int i = 0; i < 2; i++) {
        struct run *r = run_filled(STOP, false);

        lose(r, BATCHES - 1, ALL_FILES);
        CHECK_OK(sim_file_put(r->sim, 1, DIR "/" EPOCHS_FILE, outdated[i], strlen(outdated[i])));
        step(r, open_and_check_readable_epochs);
        sim_drop(r->sim);
        free(r);
    }
}

static void open_and_check_oldest_epoch(struct run *r)
{
    world_remove_manifest(&r->w);
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(epochs_at(log_epochs(r->w.log), 0), r->w.epoch[0]);
    end_process(r);
}

/* A repair can give a log older batches just before a power cut. The file then lacks its first rows. That is noticed even if the batch before the
 * file's first row is lost. */
TEST(missing, epochs_file_without_its_first_rows_is_rebuilt)
{
    struct run *r = run_filled(STOP, false);
    char text[64];
    const int first = BATCHES / EPOCH_BATCHES * EPOCH_BATCHES; /* of the last epoch */

    snprintf(text, sizeof(text), "0\n1\n%d %lld\n", r->w.epoch[first], (long long)r->w.base[first]);
    lose(r, first - 1, ALL_BYTES);
    CHECK_OK(sim_file_put(r->sim, 1, DIR "/" EPOCHS_FILE, text, strlen(text)));
    step(r, open_and_check_oldest_epoch);
    sim_drop(r->sim);
    free(r);
}

static void append_three_records(struct run *r)
{
    struct log_append a = {.origin = LOG_FROM_LEADER};
    struct bytes b;

    CHECK_OK(world_start(&r->w, r->io));
    world_batch(io_heap(r->io), 2, 0, &b);
    a.bytes = bytes_slice(&b);
    CHECK_OK(log_append(r->w.log, &a));
    bytes_drop(&b);
    end_process(r);
}

static void open_and_check_first_epoch(struct run *r)
{
    world_remove_manifest(&r->w);
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(epochs_at(log_epochs(r->w.log), 0), 0);
    end_process(r);
}

/* The first leader epoch begins at the log's start, even if a wrong digit moves it only within the first batch. */
TEST(missing, first_epoch_begins_at_the_start)
{
    struct run *r = run_new(STOP);

    step(r, append_three_records);
    CHECK_OK(sim_file_flip(r->sim, 1, DIR "/" EPOCHS_FILE, strlen("0\n1\n0 "), 1));
    step(r, open_and_check_first_epoch);
    sim_drop(r->sim);
    free(r);
}

/* Gives the batch r->w.damaged the leader epoch of the term r->w.terms while the log is open, and scrubs the log. */
static void falsify_epoch_and_scrub(struct run *r)
{
    int i = r->w.damaged;
    struct log_scrub s = {0};

    CHECK_OK(world_start(&r->w, r->io));
    CHECK_OK(sim_file_flip(r->sim, 1, path_of(r, i, ".log"), r->at[i] + LAST_EPOCH_BYTE - 1,
                           (uint8_t)((r->w.epoch[r->w.terms * EPOCH_BATCHES] ^ r->w.epoch[i]) >> 8)));
    while (s.next < log_end(r->w.log)) {
        log_scrub_init(&s, r->w.log, s.next, INT32_MAX);
        CHECK_OK(log_task_run(&s.task, WORLD_T0));
        vector_drop(io_heap(r->io), &s.damage);
    }
    CHECK_EQ(log_damage(r->w.log)->n, 1);
    CHECK(log_damage(r->w.log)->v[0].first == r->w.base[i] &&
          log_damage(r->w.log)->v[0].end == r->w.base[i + 1]);
    end_process(r);
}

/* In an open log a batch with another of the log's leader epochs is found, also at either end of a segment. Only a neighbour's epoch passes. */
TEST(missing, scrub_finds_a_plausible_leader_epoch)
{
    for (int i = 1; i < BATCHES - 1; i++) {
        for (int epoch = 0; epoch <= BATCHES / EPOCH_BATCHES; epoch++) {
            struct run *r;

            if (epoch == (i - 1) / EPOCH_BATCHES || epoch == (i + 1) / EPOCH_BATCHES)
                continue;
            r = run_filled(STOP, false);
            r->w.damaged = i;
            r->w.terms = epoch;
            step(r, falsify_epoch_and_scrub);
            sim_drop(r->sim);
            free(r);
        }
    }
}

/* ---- gaps that are no loss ---- */

static void append_after_gap(struct run *r, int64_t base)
{
    struct log_append a = {.origin = LOG_FROM_LEADER};
    struct bytes b;

    world_batch(io_heap(r->io), 0, base, &b);
    a.bytes = bytes_slice(&b);
    CHECK_OK(log_append(r->w.log, &a));
    bytes_drop(&b);
    r->w.base[r->w.n++] = base;
    r->w.base[r->w.n] = base + 1;
}

static void skip_twice(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    append_after_gap(r, 1LL << 32);
    append_after_gap(r, 1LL << 34);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_DATA));
    world_drop(&r->w);
}

/* Synced records after a gap that no segment can span survive a power cut before the next checkpoint. */
TEST(missing, skipped_offsets_are_not_lost_files)
{
    struct run *r = run_new(POWER_CUT);

    step(r, skip_twice);
    reboot(r);
    check_and_end(r);
}

static void truncate_in_gap(struct run *r)
{
    r->w.config.cleanup_compact = true;
    CHECK_OK(world_start(&r->w, r->io));
    append_after_gap(r, 0);
    append_after_gap(r, 100);
    CHECK_OK(log_truncate(r->w.log, 50));
    r->w.base[--r->w.n] = 1;
    end_process(r);
}

/* A compacted log that is truncated within a gap ends with its last batch, so the next start misses nothing. */
TEST(missing, truncation_leaves_no_gap_at_the_end)
{
    struct run *r = run_new(STOP);

    step(r, truncate_in_gap);
    check_and_end(r);
}
