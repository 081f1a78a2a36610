/* Tests of how often a log syncs, and of what it does when a sync fails. */
#include "log/read.h"
#include "log/sync.h"
#include "tests/unit/log/kafka_rules.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

enum { SYNC_NS = 100000000 };

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    void (*fn)(struct run *r);
    int64_t *calls;
    int64_t latest; /* offset of the record with the largest timestamp */
    int more;       /* per-test parameter: a number of batches, or the file call to fail */
};

static void run_one(struct loop *loop, void *arg)
{
    struct run *r = arg;

    (void)loop;
    r->fn(r);
}

/* Creates a simulator in which a sync takes SYNC_NS and all other calls take almost no time. */
static struct run *run_new(uint64_t seed)
{
    struct sim_options o = sim_plain(seed);
    struct run *r = calloc(1, sizeof *r);

    o.disk = (struct sim_range){SYNC_NS, SYNC_NS};
    r->sim = sim_new_with(&o);
    r->io = sim_node(r->sim, 1);
    world_config(&r->w);
    return r;
}

static void run_step(struct run *r, void (*fn)(struct run *r))
{
    r->fn = fn;
    CHECK(sim_call(r->sim, r->io, LOOP_DISK, run_one, r));
}

static void run_end(struct run *r)
{
    sim_drop(r->sim);
    free(r);
}

static int64_t syncs(const struct run *r, int64_t since)
{
    return (sim_now(r->sim) - since) / SYNC_NS;
}

static void first_append(struct run *r)
{
    int64_t before;

    CHECK_OK(world_start(&r->w, r->io));
    before = sim_now(r->sim);
    CHECK_OK(world_append(&r->w));
    CHECK_EQ(syncs(r, before), 0);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_DATA));
    CHECK_EQ(syncs(r, before), 3); /* the files, the partition directory, its parent */
    before = sim_now(r->sim);
    CHECK_OK(world_append(&r->w));
    CHECK_OK(world_sync(&r->w, LOG_SYNC_DATA));
    CHECK_EQ(syncs(r, before), 1);
    world_drop(&r->w);
}

static void check_id_and_epochs(struct run *r)
{
    struct uuid id;

    CHECK_OK(log_dir_topic_id(r->io, WORLD_DIR, WORLD_LOG, &id));
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(log_end(r->w.log), r->w.base[2]);
    CHECK_EQ(log_epochs(r->w.log)->n, 1);
    CHECK_OK(world_stop(&r->w));
}

static void append_where_kafka_has_run(struct run *r)
{
    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/weir-from-kafka", "", 0));
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_OK(world_append(&r->w));
    CHECK_OK(dir_sync(r->io, WORLD_DIR "/" WORLD_LOG)); /* a file system may write names before contents */
    CHECK_OK(dir_sync(r->io, WORLD_DIR));
}

static void check_for_kafka(struct run *r)
{
    check_kafka_rules(r->io, true);
}

static void cut_power_between(void (*before)(struct run *r), void (*after)(struct run *r))
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct run *r = run_new(seed);

        run_step(r, before);
        sim_crash(r->sim, 1, SIM_POWER);
        r->io = sim_node(r->sim, 1);
        run_step(r, after);
        run_end(r);
    }
}

/* In a directory that Kafka has used, a power cut never leaves an incomplete partition.metadata. */
TEST(log_disk, partition_metadata_is_whole_for_kafka)
{
    cut_power_between(append_where_kafka_has_run, check_for_kafka);
}

/* The first append to a partition doesn't sync. The first sync also makes partition.metadata and the leader epochs survive a power cut. */
TEST(log_disk, first_append_does_not_sync)
{
    cut_power_between(first_append, check_id_and_epochs);
}

static void many_epochs(struct run *r)
{
    struct log_world *w = &r->w;
    struct bytes b;

    w->config.segment_bytes = 1 << 20;
    CHECK_OK(world_start(w, r->io));
    for (int i = 0; i < 60; i++) {
        struct log_append a = {.leader_epoch = i, .now_ms = 1};

        world_batch(io_heap(r->io), i, 0, &b);
        a.bytes = bytes_slice(&b);
        CHECK_OK(log_append(w->log, &a));
        bytes_drop(&b);
    }
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
    world_drop(w);
}

static void recover_without_syncs(struct run *r)
{
    int64_t before = sim_now(r->sim);

    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(log_epochs(r->w.log)->n, 60);
    CHECK(syncs(r, before) <= 2); /* world_start() itself syncs directories */
    CHECK_OK(world_stop(&r->w));
}

static void without_epochs(struct run *r)
{
    run_step(r, many_epochs);
    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/" WORLD_LOG "/" EPOCHS_FILE, "0\n0\n", 4));
    run_step(r, recover_without_syncs);
}

/* If crash recovery finds many leader epochs in a log, it writes leader-epoch-checkpoint at most once and doesn't fsync it. */
TEST(log_disk, epochs_are_written_once_by_a_recovery)
{
    struct run *r = run_new(1);

    run_step(r, many_epochs);
    run_step(r, recover_without_syncs);
    run_end(r);
    r = run_new(2);
    without_epochs(r);
    run_end(r);
}

static void no_epoch(struct run *r)
{
    struct log_world *w = &r->w;
    struct log_append a = {.origin = LOG_FROM_LEADER, .now_ms = 5};
    struct bytes b;

    CHECK_OK(world_start(w, r->io));
    world_batch(io_heap(r->io), 0, 0, &b);
    memset(b.p + 12, 0xff, 4); /* outside the CRC */
    a.bytes = bytes_slice(&b);
    CHECK_OK(log_append(w->log, &a));
    bytes_drop(&b);
    world_drop(w);
    CHECK_OK(world_start(w, r->io));
    CHECK(log_end(w->log) > 0 && log_epochs(w->log)->n == 0);
    CHECK_OK(world_stop(w));
}

/* A batch whose leader epoch is -1 is stored and recovered like any other. */
TEST(log_disk, a_batch_without_an_epoch_is_recovered)
{
    struct run *r = run_new(1);

    run_step(r, no_epoch);
    run_end(r);
}

static enum err append_from_leader(struct run *r, int64_t base)
{
    struct log_append a = {.origin = LOG_FROM_LEADER, .now_ms = 5};
    struct bytes b;
    enum err err;

    world_batch(io_heap(r->io), 0, base, &b);
    a.bytes = bytes_slice(&b);
    err = log_append(r->w.log, &a);
    bytes_drop(&b);
    return err;
}

static void wide_gaps(struct run *r)
{
    const int64_t gap = INT64_C(1) << 33;
    struct log_world *w = &r->w;
    int64_t end;

    CHECK_OK(world_start(w, r->io));
    CHECK_OK(append_from_leader(r, gap));
    CHECK_OK(append_from_leader(r, 2 * gap));
    end = log_end(w->log);
    CHECK(end > 2 * gap);
    CHECK_EQ(append_from_leader(r, INT64_MAX - 1000), E_OFFSET_OUT_OF_RANGE);
    CHECK_EQ(log_restart_at(w->log, INT64_MAX, 5), E_OFFSET_OUT_OF_RANGE);
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), end);
    CHECK_OK(world_stop(w));
}

/* A follower accepts batches from its leader whose offsets jump by more than 2^32, but rejects offsets close to INT64_MAX, where later ones
 * would overflow. */
TEST(log_disk, follower_accepts_large_offset_gaps)
{
    struct run *r = run_new(1);

    run_step(r, wide_gaps);
    run_end(r);
}

enum { IDEMPOTENT = 8 };

/* Appends single-record batches of one idempotent producer, and stores their file positions in `at`. */
static void idempotent(struct run *r, int64_t at[IDEMPOTENT])
{
    struct log_world *w = &r->w;
    struct batch_record one = {.value = SLICE("v")};
    int64_t size = 0;

    CHECK_OK(world_start(w, r->io));
    for (int i = 0; i < IDEMPOTENT; i++) {
        struct log_append a = {.now_ms = 1};
        struct batch_spec s;
        struct bytes b;

        batch_spec_init(&s);
        s.v = &one;
        s.n = 1;
        s.producer_id = 7;
        s.producer_epoch = 0;
        s.base_sequence = i;
        bytes_init(&b, io_heap(r->io));
        batch_build(NULL, &s, &b);
        a.bytes = bytes_slice(&b);
        CHECK_OK(log_append(w->log, &a));
        at[i] = size;
        size += (int64_t)b.len;
        bytes_drop(&b);
    }
    CHECK_OK(world_stop(w));
}

static void truncate_damaged(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(log_end(r->w.log), IDEMPOTENT);
    CHECK_OK(log_truncate(r->w.log, IDEMPOTENT - 1));
    CHECK_EQ(log_end(r->w.log), IDEMPOTENT - 1);
    CHECK_OK(world_stop(&r->w));
}

static void make_idempotent(struct run *r)
{
    idempotent(r, r->calls);
}

/* A truncation rebuilds the producer state from the log. It skips old batches with corrupt headers, and succeeds. */
TEST(log_disk, producer_rebuild_skips_corrupt_headers)
{
    const char *segment = WORLD_DIR "/" WORLD_LOG "/00000000000000000000.log";
    struct run *r = run_new(1);
    int64_t at[IDEMPOTENT];

    r->calls = at;
    run_step(r, make_idempotent);
    CHECK_OK(sim_file_flip(r->sim, 1, segment, at[4] + 7, 4)); /* the base offset becomes 0 */
    CHECK_OK(sim_file_flip(r->sim, 1, segment, at[2], 0x40));  /* the base offset exceeds 2^62 */
    run_step(r, truncate_damaged);
    run_end(r);
}

static int rolls(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 0; i < 45; i++)
        CHECK_OK(world_append(&r->w));
    world_verify(&r->w);
    int n = (int)log_env_counters(r->w.env)->rolls;
    CHECK_OK(world_stop(&r->w));
    return n;
}

static void rolls_for_compaction(struct run *r)
{
    CHECK_EQ(rolls(r), 5);
}

static void rolls_never(struct run *r)
{
    CHECK_EQ(rolls(r), 1);
}

/* On a compacted topic, segments roll after max.compaction.lag.ms if that is less than segment.ms, with or without jitter. Other topics
 * ignore that setting. */
TEST(log_disk, compacted_segments_roll_after_max_compaction_lag)
{
    for (int i = 0; i < 3; i++) {
        struct run *r = run_new(1);

        r->w.config.segment_bytes = 1 << 20;
        r->w.config.max_compaction_lag_ms = 95; /* ten batches */
        r->w.config.cleanup_compact = i > 0;
        r->w.config.segment_jitter_ms = i == 2 ? 1 : 0;
        run_step(r, i > 0 ? rolls_for_compaction : rolls_never);
        run_end(r);
    }
}

/* ---- a sync that fails ---- */

static void sync_fails_once(struct run *r, int nth, bool truncates)
{
    struct log_world *w = &r->w;
    struct log_append a = {.now_ms = 1};
    int64_t calls;

    CHECK_OK(world_start(w, r->io));
    for (int i = 0; i < 6; i++)
        CHECK_OK(world_append(w));
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
    for (int i = 0; i < 6; i++)
        CHECK_OK(world_append(w));
    sim_fail_at(r->sim, 1, nth, SIM_EIO);
    CHECK_EQ(world_sync(w, LOG_SYNC_DATA), E_KAFKA_STORAGE_ERROR);
    CHECK(w->dir->offline);
    CHECK_EQ(w->offline, 1);
    calls = sim_file_calls(r->sim, 1);
    CHECK_EQ(world_sync(w, LOG_SYNC_DATA), E_KAFKA_STORAGE_ERROR);
    CHECK_EQ(world_sync(w, LOG_SYNC_ALL), E_KAFKA_STORAGE_ERROR);
    CHECK_EQ(log_append(w->log, &a), E_KAFKA_STORAGE_ERROR);
    CHECK_EQ(log_truncate(w->log, 0), E_KAFKA_STORAGE_ERROR);
    CHECK_EQ(sim_file_calls(r->sim, 1), calls); /* no further file calls */
    CHECK(log_synced(w->log) == w->base[6]);
    if (truncates)
        log_truncate_unsynced(w->log);
    calls = sim_file_calls(r->sim, 1);
    CHECK_EQ(log_close(w->log), E_OK); /* only frees the log; the next startup recovers it */
    CHECK_EQ(sim_file_calls(r->sim, 1), calls);
    w->log = NULL;
    world_drop(w);
}

static void first_call_fails(struct run *r)
{
    sync_fails_once(r, 1, false);
}

static void second_call_fails(struct run *r)
{
    sync_fails_once(r, 2, false);
}

static void after_the_failure(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    CHECK(log_end(w->log) >= w->base[6] && log_end(w->log) <= w->base[12]);
    world_adopt_end(w);
    world_verify(w);
    CHECK_OK(world_append(w));
    CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    CHECK_OK(world_stop(w));
}

/* After a failed fsync the kernel may have dropped data, so the broker process never writes to that log directory again. Records that were
 * synced earlier survive, even a power cut. */
TEST(log_disk, no_writes_after_a_failed_sync)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct run *r = run_new(seed);

        run_step(r, seed % 3 ? first_call_fails : second_call_fails);
        sim_crash(r->sim, 1, seed % 2 ? SIM_POWER : SIM_PROCESS);
        r->io = sim_node(r->sim, 1);
        run_step(r, after_the_failure);
        run_end(r);
    }
}

static void fail_and_truncate(struct run *r)
{
    sync_fails_once(r, 1, true);
}

static void restart_and_append(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), w->base[6]);
    world_adopt_end(w);
    world_verify(w);
    CHECK_OK(world_append(w));
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
}

static void check_all_batches(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(log_end(r->w.log), r->w.base[7]);
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* After a failed fsync, the broker truncates the unsynced records, which may exist only in the page cache. Everything that it syncs after a
 * restart therefore survives a power cut. */
TEST(log_disk, unsynced_records_are_truncated_after_a_failed_sync)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct run *r = run_new(seed);

        run_step(r, fail_and_truncate);
        sim_crash(r->sim, 1, SIM_PROCESS);
        r->io = sim_node(r->sim, 1);
        run_step(r, restart_and_append);
        sim_crash(r->sim, 1, SIM_POWER);
        r->io = sim_node(r->sim, 1);
        run_step(r, check_all_batches);
        run_end(r);
    }
}

enum { MANY = 40 };

/* Syncs more logs than there are descriptors. *calls is the file call to fail (0: none), and returns the number of calls made. */
static void few_descriptors(struct run *r, int64_t *calls)
{
    struct log_start from = {.start = -1, .past = {.same_boot = true}};
    struct log_world *w = &r->w;
    struct uuid id = {{9}};
    struct log *logs[MANY];
    struct bytes b;

    CHECK_OK(world_start(w, r->io));
    world_batch(io_heap(r->io), 1, 0, &b);
    for (int i = 0; i < MANY; i++) {
        struct log_append a = {.bytes = bytes_slice(&b), .now_ms = 1};
        char name[32];

        (void)snprintf(name, sizeof name, "topic-%d", i);
        CHECK_OK(log_open(w->env, w->dir, name, &id, &w->config, &from, &logs[i]));
        CHECK_OK(log_append(logs[i], &a));
    }
    CHECK(log_env_files_open(w->env) < MANY);
    int64_t before = sim_file_calls(r->sim, 1);
    sim_fail_at(r->sim, 1, *calls, SIM_EIO);
    CHECK_EQ(log_sync(logs, MANY, LOG_SYNC_DATA), *calls ? E_KAFKA_STORAGE_ERROR : E_OK);
    CHECK_EQ(w->dir->offline, *calls > 0);
    *calls = sim_file_calls(r->sim, 1) - before;
    for (int i = 0; i < MANY; i++)
        log_abandon(logs[i]);
    bytes_drop(&b);
    world_drop(w);
}

static void many_step(struct run *r)
{
    few_descriptors(r, r->calls);
}

static void sync_many(int64_t *calls)
{
    struct run *r = run_new(1);

    r->calls = calls;
    run_step(r, many_step);
    run_end(r);
}

/* When more logs are synced than there are file descriptors, files must be reopened. If any file operation fails meanwhile, log_sync()
 * reports the error and the log directory goes offline. */
TEST(log_disk, sync_error_is_not_lost_when_files_are_reopened)
{
    int64_t calls = 0;

    sync_many(&calls);
    for (int64_t nth = 1, all = calls; nth <= all; nth++) {
        calls = nth;
        sync_many(&calls);
    }
}

static void append_batch(struct run *r, int number)
{
    struct log_append a = {.leader_epoch = 0, .now_ms = 1};
    struct bytes b;

    world_batch(io_heap(r->io), number, 0, &b);
    a.bytes = bytes_slice(&b);
    CHECK_OK(log_append(r->w.log, &a));
    bytes_drop(&b);
}

enum { LATEST_BATCH = 100 };

static void latest_time_first(struct run *r)
{
    r->w.config.segment_bytes = 1 << 20;
    r->w.config.index_interval_bytes = 1000; /* so that only the shutdown writes the last time index entry */
    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 41; i < 60 + r->more; i++)
        append_batch(r, i);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL)); /* creates the index files */
    r->latest = log_end(r->w.log);
    append_batch(r, LATEST_BATCH);
    CHECK_OK(world_stop(&r->w));
}

static void append_earlier_times(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 0; i < 40; i++)
        append_batch(r, i);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_OK(world_checkpoint(&r->w));
    world_drop(&r->w);
}

static void latest_time_found(struct run *r)
{
    struct log_at at;

    CHECK_OK(world_start(&r->w, r->io));
    at = world_search(r->w.log, world_time(LATEST_BATCH), log_end(r->w.log));
    CHECK_EQ(at.offset, r->latest);
    CHECK_OK(world_stop(&r->w));
}

/* A segment's largest timestamp is still found after a clean shutdown, appends with earlier timestamps, and a power cut. */
TEST(log_disk, time_index_entry_written_at_shutdown_is_durable)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct run *r = run_new(seed);

        r->more = (int)seed;
        run_step(r, latest_time_first);
        run_step(r, append_earlier_times);
        sim_crash(r->sim, 1, SIM_POWER);
        r->io = sim_node(r->sim, 1);
        run_step(r, latest_time_found);
        run_end(r);
    }
}

static void latest_time_in_a_row(struct run *r)
{
    r->w.config.segment_bytes = 1 << 20;
    r->w.config.index_interval_bytes = 1000;
    CHECK_OK(world_start(&r->w, r->io));
    r->latest = log_end(r->w.log);
    append_batch(r, LATEST_BATCH);
    for (int i = 0; i < r->more; i++) /* enough for one or two index entries */
        append_batch(r, i);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_OK(world_checkpoint(&r->w));
    world_drop(&r->w);
}

static void start_without_writing(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    world_drop(&r->w);
}

/* If a process crash and then a power cut lose a .timeindex entry but keep the matching .index entry, the segment's largest timestamp is
 * still found from the batch headers. */
TEST(log_disk, largest_timestamp_survives_a_lost_time_index_entry)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct run *r = run_new(seed);

        r->more = 4 + (int)(seed % 8);
        run_step(r, latest_time_in_a_row);
        sim_crash(r->sim, 1, SIM_PROCESS);
        r->io = sim_node(r->sim, 1);
        run_step(r, start_without_writing);
        sim_crash(r->sim, 1, SIM_POWER);
        r->io = sim_node(r->sim, 1);
        run_step(r, latest_time_found);
        run_end(r);
    }
}

/* ---- a full disk ---- */

enum { KEPT = 90, BATCHES = 100 };

/* Deletes old segments, while the file call number `more` fails. */
static void retain_on_full_disk(struct run *r)
{
    struct log_world *w = &r->w;
    int removed;
    enum err err;

    CHECK_OK(world_start(w, r->io));
    for (int i = 0; i < BATCHES; i++)
        CHECK_OK(world_append(w));
    CHECK_OK(log_start_set(w->log, w->base[KEPT], log_end(w->log)));
    sim_fail_at(r->sim, 1, r->more, SIM_FULL);
    err = log_apply_retention(w->log, io_wall_ms(r->io), log_end(w->log), &removed);
    sim_fail_at(r->sim, 1, 0, SIM_FULL);
    CHECK(err == E_OK || err == E_FULL || err == E_KAFKA_STORAGE_ERROR);
    CHECK_OK(log_sync(&w->log, 1, LOG_SYNC_ALL));
}

static void find_all(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(log_end(r->w.log), r->w.base[BATCHES]);
    CHECK_OK(world_stop(&r->w));
}

/* If the disk fills up while retention deletes old segments, no partly deleted segment remains. Otherwise the next startup would see an
 * offset gap and drop all newer records. */
TEST(log_disk, retention_on_a_full_disk_leaves_no_gap)
{
    for (int nth = 1; nth < 40; nth++) {
        struct run *r = run_new(30);

        r->more = nth;
        run_step(r, retain_on_full_disk);
        sim_crash(r->sim, 1, SIM_POWER);
        r->io = sim_node(r->sim, 1);
        run_step(r, find_all);
        run_end(r);
    }
}

/* Appends the first batch while the file call number `more` fails, and deletes the log. */
static void create_on_full_disk(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    sim_fail_at(r->sim, 1, r->more, SIM_FULL);
    CHECK(world_append(w) != E_OK);
    CHECK_OK(log_sync(&w->log, 1, LOG_SYNC_ALL));
    CHECK_OK(log_delete(w->log, io_wall_ms(r->io)));
    w->log = NULL;
    CHECK_OK(dir_make(r->io, WORLD_DIR "/" WORLD_LOG));
    world_drop(w);
}

/* A directory that a full disk has left incomplete doesn't outlive its log. Otherwise the partition could come back to another log
 * directory, and then be in two of them. */
TEST(log_disk, a_deleted_log_leaves_no_incomplete_directory)
{
    for (int nth = 1; nth <= 3; nth++) {
        struct run *r = run_new(31);

        r->more = nth;
        run_step(r, create_on_full_disk);
        run_end(r);
    }
}
