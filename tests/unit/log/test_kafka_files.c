/* A partition's files as Kafka leaves them, and as Kafka needs them. tests/migration/test_data.py has the real Kafka. */
#include "base/whole_file.h"
#include "log/damage/scrub.h"
#include "log/dir/old_format.h"
#include "log/log_internal.h"
#include "log/sync.h"
#include "proto/bigend.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

#define DIR WORLD_DIR "/" WORLD_LOG
enum { INDEX_BYTES = 4096 };

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    void (*fn)(struct run *r);
    char path[96];
};

static void run_one(struct loop *loop, void *arg)
{
    ((struct run *)arg)->fn(arg);
}

static void on_disk_loop(void (*fn)(struct run *r))
{
    struct run *r = calloc(1, sizeof(*r));

    r->fn = fn;
    r->sim = sim_new(1);
    r->io = sim_node(r->sim, 1);
    world_config(&r->w);
    r->w.config.segment_index_bytes = INDEX_BYTES;
    CHECK(sim_call(r->sim, r->io, LOOP_DISK, run_one, r));
    sim_drop(r->sim);
    free(r);
}

static const char *path_of(struct run *r, int64_t base, const char *suffix)
{
    (void)snprintf(r->path, sizeof(r->path), DIR "/%020lld%s", (long long)base, suffix);
    return r->path;
}

static void resize(struct run *r, const char *path, int64_t size)
{
    struct file *file;

    CHECK_OK(file_open(r->io, path, FILE_WRITE | FILE_CREATE, &file));
    CHECK_OK(file_resize(file, size));
    file_unref(file);
}

static void start_and_fill(struct run *r, int batches)
{
    CHECK_OK(world_start(&r->w, r->io));
    while (r->w.n < batches)
        CHECK_OK(world_append(&r->w));
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
}

/* Ends the process, and leaves the active segment's indexes as a killed Kafka does. */
static void end_like_kafka(struct run *r)
{
    int64_t base = log_active(r->w.log)->base;

    world_drop(&r->w);
    world_remove_manifest(&r->w);
    resize(r, path_of(r, base, ".index"), INDEX_BYTES);
    resize(r, path_of(r, base, ".timeindex"), INDEX_BYTES - INDEX_BYTES % TIME_ROW);
}

static void open_with_coarse_index(struct run *r)
{
    struct log_world *w = &r->w;
    uint8_t rows[INDEX_BYTES];
    struct log_scrub scrub;
    size_t len;
    enum err err;

    w->config.segment_bytes = 1 << 20;
    start_and_fill(r, 100);
    CHECK_OK(world_stop(w));
    CHECK_OK(sim_file_read(r->sim, 1, path_of(r, 0, ".index"), 0, rows, sizeof(rows), &len));
    len = len / INDEX_ROW / 4 * INDEX_ROW;
    for (size_t at = 0; at < len; at += INDEX_ROW) { /* one row for four */
        put_be32(rows + at, get_be32(rows + 4 * at + 3 * (size_t)INDEX_ROW));
        put_be32(rows + at + 4, get_be32(rows + 4 * at + 4));
    }
    CHECK_OK(whole_file_write(r->io, r->path, slice_of(rows, len), false));
    world_remove_manifest(w);
    CHECK_OK(log_dir_take_from_kafka(r->io, WORLD_DIR));
    CHECK_OK(world_start(w, r->io));
    world_verify(w);
    log_scrub_init(&scrub, w->log, 0, INT32_MAX);
    err = log_task_run(&scrub.task, WORLD_T0);
    CHECK(!err && !scrub.wrong_index && scrub.next == log_end(w->log));
    CHECK_EQ(log_env_counters(w->env)->recovered_bytes, 0);
    CHECK_OK(world_stop(w));
}

/* An index with one row for several batches is used as it is: no start, read or scrub rebuilds it. */
TEST(kafka_files, coarse_indexes_are_used_as_they_are)
{
    on_disk_loop(open_with_coarse_index);
}

static void open_with_gap(struct run *r)
{
    struct log_world *w = &r->w;
    int64_t base;

    w->config.cleanup_compact = true;
    start_and_fill(r, 50);
    base = w->log->segments[1]->base;
    end_like_kafka(r);
    resize(r, path_of(r, base, ".log"), 0);
    CHECK_OK(path_remove(r->io, WORLD_DIR "/weir-boot-id"));
    for (int i = 0; i < 2; i++) {
        CHECK_OK(world_start(w, r->io));
        CHECK(log_end(w->log) == w->base[w->n] && log_damage(w->log)->n == 0);
        world_drop(w);
    }
}

/* Kafka may compact beyond its recovery point. After it was killed, such a gap neither ends the log nor is damage. */
TEST(kafka_files, a_gap_after_the_recovery_point_loses_nothing)
{
    on_disk_loop(open_with_gap);
}

static void open_after_interrupted_work(struct run *r)
{
    struct log_world *w = &r->w;
    int64_t size;

    w->transactions = true;
    w->config.segment_bytes = 1 << 20;
    start_and_fill(r, 60);
    size = log_size(w->log);
    CHECK_OK(world_append(w));
    CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    CHECK_OK(world_checkpoint(w));
    end_like_kafka(r);
    resize(r, path_of(r, 0, ".log"), size);
    resize(r, path_of(r, 0, ".txnindex"), 0);
    w->n--;
    for (int i = 0; i < 2; i++) {
        CHECK_OK(world_start(w, r->io));
        CHECK(log_end(w->log) == w->base[w->n] && log_damage(w->log)->n == 0);
        CHECK(sim_file_size(r->sim, 1, path_of(r, 0, ".txnindex")) > 0);
        world_verify_aborted(w, 0, 1 << 20);
        world_drop(w);
    }
}

/* Kafka may be killed after it has truncated a log or emptied a .txnindex, and before any checkpoint. No aborted record shows then, and no
 * offset counts as lost. */
TEST(kafka_files, the_recovery_point_of_a_killed_kafka_proves_nothing)
{
    on_disk_loop(open_after_interrupted_work);
}

static void recover_half_a_split(struct run *r)
{
    start_and_fill(r, 5);
    CHECK_OK(world_stop(&r->w));
    resize(r, path_of(r, 0, ".log.cleaned"), 0);
    resize(r, path_of(r, 3, ".log.swap"), 0);
    world_remove_manifest(&r->w);
    CHECK_OK(world_start(&r->w, r->io));
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* If Kafka was replacing a segment by several and hadn't finished them all, the old one stays. */
TEST(kafka_files, an_unfinished_split_is_undone)
{
    on_disk_loop(recover_half_a_split);
}

static void roll_in_new_epoch(struct run *r)
{
    start_and_fill(r, 1);
    r->w.terms++;
    while (r->w.log->segments_n == 1)
        CHECK_OK(world_append(&r->w));
    CHECK(sim_file_size(r->sim, 1, path_of(r, log_active(r->w.log)->base, ".index")) >= 0);
    world_drop(&r->w);
}

/* While leader epochs are unsaved, a new segment has an index at once, so that Kafka would recover the segments in their order. */
TEST(kafka_files, a_segment_after_unsaved_epochs_has_an_index)
{
    on_disk_loop(roll_in_new_epoch);
}

static void roll_while_epochs_are_saved(struct run *r)
{
    struct log_world *w = &r->w;

    start_and_fill(r, 1);
    w->terms++;
    CHECK_OK(world_append(w));

    struct log_sync *sync = log_sync_begin(r->io, LOG_SYNC_ALL);

    log_sync_add(sync, w->log);
    CHECK_OK(log_roll(w->log, log_end(w->log), WORLD_T0));
    CHECK_EQ(sim_file_size(r->sim, 1, path_of(r, log_end(w->log), ".index")), 0);
    log_sync_run(sync);
    CHECK_OK(log_sync_end(sync));
    world_drop(w);
}

/* A segment that begins while leader-epoch-checkpoint is still being synced gets an index, as if that sync hadn't begun. */
TEST(kafka_files, a_segment_during_the_saving_of_epochs_has_an_index)
{
    on_disk_loop(roll_while_epochs_are_saved);
}

static void roll_where_kafka_has_run(struct run *r)
{
    struct log_world *w = &r->w;

    start_and_fill(r, 3);
    CHECK_OK(world_stop(w));
    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/weir-from-kafka", "", 0));
    CHECK_OK(world_start(w, r->io));
    CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    CHECK_OK(log_roll(w->log, log_end(w->log), WORLD_T0));
    CHECK_EQ(sim_file_size(r->sim, 1, path_of(r, log_end(w->log), ".index")), 0);
    world_drop(w);
}

/* Where Kafka has run, every new segment has an index at once. Otherwise Kafka wouldn't start if a power cut tore the segment before it. */
TEST(kafka_files, a_new_segment_has_an_index_where_kafka_has_run)
{
    on_disk_loop(roll_where_kafka_has_run);
}

static void end_transactions_where_kafka_has_run(struct run *r)
{
    struct log_world *w = &r->w;

    w->transactions = true;
    w->config.segment_bytes = 4096;
    start_and_fill(r, 3);
    CHECK_OK(world_stop(w));
    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/weir-from-kafka", "", 0));
    start_and_fill(r, WORLD_BATCHES_MAX / 2);
    for (uint32_t i = 0; i < w->log->segments_n; i++)
        CHECK(w->log->segments[i]->size <= w->config.segment_bytes);
    world_drop(w);
}

/* Where Kafka has run, a marker rolls a full segment. Kafka may send a larger one whole, and its follower would then stop. */
TEST(kafka_files, a_marker_overfills_no_segment_where_kafka_has_run)
{
    on_disk_loop(end_transactions_where_kafka_has_run);
}

static void flip_magic_bytes(struct run *r)
{
    for (int i = 0; i < 200; i++) {
        struct bytes batch;

        bytes_init(&batch, io_heap(r->io));
        world_batch(io_heap(r->io), i, 0, &batch);
        batch.p[BATCH_MAGIC_AT] = (uint8_t)(i % 2);
        CHECK(!is_old_format(bytes_slice(&batch)));
        bytes_drop(&batch);
    }
}

/* A batch with a damaged magic byte doesn't count as a message in an old format. */
TEST(kafka_files, damage_is_no_old_format)
{
    on_disk_loop(flip_magic_bytes);
}

/* A producer chooses most bytes of its batch. It can't make the batch pass for a message in an old format, which would keep followers
 * from copying the batch. */
TEST(kafka_files, a_batch_of_the_current_format_is_never_an_old_message)
{
    enum { LENGTH_AT = 8, KEY_LENGTH_AT = BATCH_MAGIC_AT + 2, VALUE_AT = KEY_LENGTH_AT + 8 };
    uint8_t bytes[100] = {0};

    put_be32(bytes + LENGTH_AT, sizeof(bytes) - LENGTH_AT - 4);
    put_be32(bytes + VALUE_AT - 4, sizeof(bytes) - VALUE_AT);
    CHECK(is_old_format(slice_of(bytes, sizeof(bytes))));
    bytes[BATCH_MAGIC_AT] = 2;
    CHECK(!is_old_format(slice_of(bytes, sizeof(bytes))));
}

static void delete_both_partitions(void *arg, const char *partition, int format)
{
    const struct run *r = arg;

    CHECK_OK(sim_file_remove(r->sim, 1, WORLD_DIR "/t-0"));
    CHECK_OK(sim_file_remove(r->sim, 1, WORLD_DIR "/t-1"));
}

static void search_while_topic_is_deleted(struct run *r)
{
    enum { LENGTH_AT = 8, VALUE_AT = BATCH_MAGIC_AT + 10 };
    uint8_t old[100] = {0};

    put_be32(old + LENGTH_AT, sizeof(old) - LENGTH_AT - 4);
    put_be32(old + VALUE_AT - 4, sizeof(old) - VALUE_AT);
    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/t-0/00000000000000000000.log", old, sizeof(old)));
    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/t-1/00000000000000000000.log", old, sizeof(old)));
    CHECK_OK(log_dir_find_old_formats(r->io, WORLD_DIR, delete_both_partitions, r));
    CHECK_EQ(sim_file_size(r->sim, 1, WORLD_DIR "/t-1/00000000000000000000.log"), -1);
}

/* The check before a migration runs beside Kafka. It doesn't fail if Kafka deletes a topic during the search for old messages. */
TEST(kafka_files, a_deletion_does_not_fail_the_search_for_old_messages)
{
    on_disk_loop(search_while_topic_is_deleted);
}

static void read_with_each_call_failing(struct run *r)
{
    struct log_world *w = &r->w;
    bool has_failed = true;

    w->config.segment_bytes = 1 << 20;
    start_and_fill(r, 20);
    CHECK_OK(world_stop(w));
    for (int nth = 1; has_failed; nth++) {
        struct log_range range;

        world_remove_manifest(w);
        CHECK_OK(world_start(w, r->io));

        const struct log_limits all = {
            .up_to = log_end(w->log), .max_bytes = INT32_MAX, .checks_header = true};
        const int64_t calls = sim_file_calls(r->sim, 1);
        sim_fail_at(r->sim, 1, nth, SIM_EIO);
        const enum err err = log_read(w->log, 0, &all, &range);
        sim_fail_at(r->sim, 1, 0, SIM_EIO);
        has_failed = sim_file_calls(r->sim, 1) - calls >= nth;
        CHECK(err ? has_failed : range.base_offset == 0 && range.first_len > 0);
        CHECK(err || log_damage(w->log)->n == 0);
        log_range_drop(&range);
        world_drop(w);
    }

    struct log_range range;
    world_remove_manifest(w);
    CHECK_OK(world_start(w, r->io));
    sim_disk_break(r->sim, 1, WORLD_DIR);
    CHECK_EQ(log_read(w->log, 0, &(struct log_limits){.up_to = 1, .checks_header = true}, &range),
             E_KAFKA_STORAGE_ERROR);
    world_drop(w);
}

/* If a file call fails, a read from a log without a manifest either fails, or gets its batches at a second try and records no damage. On a
 * dead disk the read fails, and doesn't try for ever. */
TEST(kafka_files, a_read_before_the_scan_ends_after_each_disk_error)
{
    on_disk_loop(read_with_each_call_failing);
}
