/* Tests of one log on the simulator, without disk faults. */
#include "log/read.h"
#include "log/sync.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    void (*fn)(struct run *r);
};

static void run_one(struct loop *loop, void *arg)
{
    struct run *r = arg;

    (void)loop;
    r->fn(r);
}

static void on_disk_loop(void (*fn)(struct run *r), void (*config)(struct log_world *w))
{
    struct run *r = calloc(1, sizeof *r);

    r->fn = fn;
    r->sim = sim_new(1);
    r->io = sim_node(r->sim, 1);
    world_config(&r->w);
    if (config)
        config(&r->w);
    CHECK(sim_call(r->sim, r->io, LOOP_DISK, run_one, r));
    sim_drop(r->sim);
    free(r);
}

static void append_n(struct log_world *w, int n)
{
    for (int i = 0; i < n; i++)
        CHECK_OK(world_append(w));
}

static void appends_read_back(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    append_n(&r->w, 120);
    world_verify(&r->w);
    CHECK(log_env_counters(r->w.env)->rolls > 5);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* Every batch can be read from each of its offsets and found by its timestamp, even if the log has more segments than file descriptors. */
TEST(log, batches_are_readable_from_every_offset)
{
    on_disk_loop(appends_read_back, NULL);
}

static void directory_on_first_append(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(log_end(r->w.log), 0);
    CHECK_EQ(sim_file_size(r->sim, 1, WORLD_DIR "/" WORLD_LOG), -1);
    CHECK_OK(world_append(&r->w));
    CHECK(sim_file_size(r->sim, 1, WORLD_DIR "/" WORLD_LOG "/partition.metadata") > 0);
    CHECK_OK(world_stop(&r->w));
}

/* A partition's directory is only created by its first append. */
TEST(log, an_empty_log_has_no_directory)
{
    on_disk_loop(directory_on_first_append, NULL);
}

static void clean_restart(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    append_n(&r->w, 60);
    CHECK_OK(world_stop(&r->w));
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(log_env_counters(r->w.env)->recovered_bytes, 0);
    CHECK_EQ(log_end(r->w.log), r->w.base[60]);
    world_verify(&r->w);
    append_n(&r->w, 10);
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* After a clean shutdown, startup scans nothing and the log continues at the same offset. */
TEST(log, a_clean_restart_scans_nothing)
{
    on_disk_loop(clean_restart, NULL);
}

static void rebuild_missing_indexes(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    append_n(&r->w, 60);
    CHECK_OK(world_stop(&r->w));
    CHECK_OK(path_remove(r->io, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.index"));
    CHECK_OK(path_remove(r->io, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.timeindex"));
    CHECK_OK(world_start(&r->w, r->io));
    CHECK(sim_file_size(r->sim, 1, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.index") > 0);
    CHECK(sim_file_size(r->sim, 1, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.timeindex") > 0);
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* Missing indexes are rebuilt when the log is opened. */
TEST(log, missing_indexes_are_rebuilt)
{
    on_disk_loop(rebuild_missing_indexes, NULL);
}

static void truncates(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    append_n(w, 80);
    CHECK_OK(log_truncate(w->log, w->base[45]));
    CHECK_EQ(log_end(w->log), w->base[45]);
    w->n = 45;
    world_verify(w);
    append_n(w, 30);
    world_verify(w);
    CHECK_EQ(log_epoch_end(w->log, 0).end, w->base[50]);
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, r->io));
    world_verify(w);
    CHECK_OK(world_stop(w));
}

/* After a truncation the log ends at the given batch boundary, and appends continue from there. */
TEST(log, appends_continue_after_a_truncation)
{
    on_disk_loop(truncates, NULL);
}

static void short_retention(struct log_world *w)
{
    w->config.retention_bytes = 4000;
}

static void retains(struct run *r)
{
    struct log_world *w = &r->w;
    int removed;

    CHECK_OK(world_start(w, r->io));
    append_n(w, 100);
    CHECK_OK(log_apply_retention(w->log, 5000, log_end(w->log), &removed));
    CHECK(removed > 2);
    CHECK(log_size(w->log) >= 4000 && log_size(w->log) < 6000);
    CHECK(log_start(w->log) > 0);
    world_verify(w);
    CHECK_OK(log_start_set(w->log, log_end(w->log), log_end(w->log)));
    CHECK_OK(log_apply_retention(w->log, 5000, log_end(w->log), &removed));
    world_verify(w);
    w->config.retention_bytes = -1;
    w->config.retention_ms = 1000;
    append_n(w, 20);
    CHECK_OK(log_apply_retention(w->log, world_time(w->n) + 5000, log_end(w->log), &removed));
    CHECK_EQ(log_start(w->log), log_end(w->log));
    CHECK_EQ(log_size(w->log), 0);
    (void)log_env_run_due(w->env, INT64_MAX - 100000);
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), w->base[w->n]);
    append_n(w, 5);
    world_verify(w);
    CHECK_OK(world_stop(w));
}

/* Retention deletes old segments by size, by log start offset and by time. The end offset is kept even if all records are deleted. */
TEST(log, retention_removes_whole_segments)
{
    on_disk_loop(retains, short_retention);
}

static void close_when_idle(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    append_n(&r->w, 40);
    CHECK(log_env_files_open(r->w.env) > 0);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    (void)log_env_run_due(r->w.env, io_wall_ms(r->io) + 120000);
    CHECK_EQ(log_env_files_open(r->w.env), 0);
    world_verify(&r->w);
    append_n(&r->w, 10);
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* An idle log closes all its file descriptors, and reopens them when it is used again. */
TEST(log, idle_log_has_no_file_descriptor)
{
    on_disk_loop(close_when_idle, NULL);
}

enum { MANY = 1000 };

static void many_idle_logs(struct run *r)
{
    struct log_start from = {.start = -1, .past = {.same_boot = true}};
    struct uuid id = {{9}};
    struct log *logs[MANY];
    struct bytes b;
    size_t before;

    CHECK_OK(world_start(&r->w, r->io));
    log_config_init(&r->w.config);
    world_batch(io_heap(r->io), 1, 0, &b);
    before = heap_used(io_heap(r->io));
    for (int i = 0; i < MANY; i++) {
        struct log_append a = {.bytes = bytes_slice(&b), .now_ms = 1};
        char name[32];

        snprintf(name, sizeof name, "topic-%d", i);
        CHECK_OK(log_open(r->w.env, r->w.dir, name, &id, &r->w.config, &from, &logs[i]));
        CHECK_OK(log_append(logs[i], &a));
    }
    (void)log_env_run_due(r->w.env, INT64_MAX - 100000);
    CHECK((heap_used(io_heap(r->io)) - before) / MANY <= 768);
    for (int i = 0; i < MANY; i++)
        log_abandon(logs[i]);
    bytes_drop(&b);
    CHECK_OK(world_stop(&r->w));
}

/* An idle log uses only a few hundred bytes of memory. */
TEST(log, idle_log_uses_little_memory)
{
    on_disk_loop(many_idle_logs, NULL);
}

static void up_to_is_kept(struct run *r)
{
    struct log_world *w = &r->w;
    struct log_range range;

    CHECK_OK(world_start(w, r->io));
    append_n(w, 30);
    for (int i = 1; i < 30; i++) {
        struct log_limits limits = {.up_to = w->base[i], .max_bytes = 1 << 20, .min_one = true};

        for (int64_t at = 0; at < w->base[i];) {
            CHECK_OK(log_read(w->log, at, &limits, &range));
            CHECK(range.len > 0);
            for (int64_t left = (int64_t)range.len; left > 0;) {
                struct bytes b;
                int n = 0;

                while (w->base[n] < at)
                    n++;
                world_batch(io_heap(r->io), n, 0, &b);
                left -= (int64_t)b.len;
                bytes_drop(&b);
                CHECK(left >= 0);
                at = w->base[n + 1];
            }
            log_range_drop(&range);
        }
        CHECK_OK(log_read(w->log, w->base[i], &limits, &range));
        CHECK_EQ(range.len, 0);
    }
    CHECK_OK(world_stop(w));
}

/* A log read returns only whole batches below the limit that the caller passes, normally the high watermark. */
TEST(log, reads_stop_at_the_high_watermark)
{
    on_disk_loop(up_to_is_kept, NULL);
}

static void replicas_append(struct run *r)
{
    struct log_world *w = &r->w;
    struct log_append a = {.origin = LOG_FROM_LEADER, .now_ms = 5};
    struct bytes all, one;

    CHECK_OK(world_start(w, r->io));
    bytes_init(&all, io_heap(r->io));
    for (int i = 0; i < 90; i++) {
        w->base[i + 1] = w->base[i] + 1 + i % 3;
        w->epoch[i] = i / 50;
        world_batch(io_heap(r->io), i, w->base[i], &one);
        bytes_add(&all, one.p, one.len);
        bytes_drop(&one);
    }
    w->n = 90;
    a.bytes = bytes_slice(&all);
    CHECK_OK(log_append(w->log, &a));
    CHECK_EQ(log_end(w->log), w->base[90]);
    world_verify(w);
    CHECK_EQ(log_append(w->log, &a), E_OFFSET_OUT_OF_RANGE);
    all.p[30] ^= 1;
    CHECK_OK(log_restart_at(w->log, 0, 6));
    CHECK_EQ(log_append(w->log, &a), E_CORRUPT_MESSAGE);
    CHECK_EQ(log_end(w->log), 0);
    bytes_drop(&all);
    CHECK_OK(world_stop(w));
}

/* A follower's append keeps the leader's offsets and epochs, and rolls segments as needed. It rejects overlapping or corrupt batches. */
TEST(log, follower_appends_batches_unchanged)
{
    on_disk_loop(replicas_append, NULL);
}

static void idempotent(struct run *r)
{
    struct log_world *w = &r->w;
    struct batch_record rec[2] = {{.timestamp = 5, .value = SLICE("a")},
                                  {.timestamp = 6, .value = SLICE("b")}};
    struct batch_spec s;
    struct bytes b[7];

    CHECK_OK(world_start(w, r->io));
    for (int i = 0; i < 7; i++) {
        struct log_append a = {.now_ms = 10};

        batch_spec_init(&s);
        s.producer_id = 77;
        s.producer_epoch = 0;
        s.base_sequence = 2 * i;
        s.v = rec;
        s.n = 2;
        bytes_init(&b[i], io_heap(r->io));
        batch_build(NULL, &s, &b[i]);
        a.bytes = bytes_slice(&b[i]);
        CHECK_OK(log_append(w->log, &a));
        CHECK_EQ(a.base_offset, 2 * i);
    }
    for (int i = 2; i < 7; i++) {
        struct log_append a = {.now_ms = 10, .bytes = bytes_slice(&b[i])};

        CHECK_OK(log_append(w->log, &a));
        CHECK(a.duplicate && a.base_offset == 2 * i && a.last_offset == 2 * i + 1);
    }
    struct log_append old = {.now_ms = 10, .bytes = bytes_slice(&b[0])};

    CHECK_EQ(log_append(w->log, &old), E_OUT_OF_ORDER_SEQUENCE_NUMBER);
    CHECK_EQ(log_end(w->log), 14);
    /* after an unclean shutdown, the producer's last batches are recovered from the log */
    world_drop(w);
    CHECK_OK(world_start(w, r->io));
    struct log_append again = {.now_ms = 10, .bytes = bytes_slice(&b[3])};

    CHECK_OK(log_append(w->log, &again));
    CHECK(again.duplicate && again.base_offset == 6);
    for (int i = 0; i < 7; i++)
        bytes_drop(&b[i]);
    CHECK_OK(world_stop(w));
}

/* If an idempotent producer resends a batch, the append returns the original offsets, even after a crash. */
TEST(log, duplicates_keep_their_offsets)
{
    on_disk_loop(idempotent, NULL);
}

static enum err append_txn(struct log_world *w, uint16_t attributes, int32_t sequence)
{
    static const char key[4] = {0, 0, 0, 1}, value[6] = {0, 0, 0, 0, 0, 9}; /* commit, coordinator epoch 9 */
    bool control = attributes & BATCH_CONTROL;
    struct batch_record r = {.timestamp = 5,
                             .key = control ? slice_of(key, sizeof key) : SLICE("k"),
                             .value = control ? slice_of(value, sizeof value) : SLICE("v")};
    struct log_append a = {.origin = control ? LOG_FROM_COORDINATOR : LOG_FROM_CLIENT, .now_ms = 5};
    struct batch_spec s;
    struct bytes b;
    enum err err;

    batch_spec_init(&s);
    s.attributes = attributes;
    s.producer_id = 5;
    s.producer_epoch = 0;
    s.base_sequence = sequence;
    s.v = &r;
    s.n = 1;
    bytes_init(&b, io_heap(w->io));
    batch_build(NULL, &s, &b);
    a.bytes = bytes_slice(&b);
    err = log_append(w->log, &a);
    bytes_drop(&b);
    return err;
}

static void transactions(struct run *r)
{
    struct log_world *w = &r->w;
    const struct producer *p;

    CHECK_OK(world_start(w, r->io));
    CHECK_OK(append_txn(w, BATCH_TRANSACTIONAL, 0));
    CHECK_OK(append_txn(w, BATCH_TRANSACTIONAL, 1));
    CHECK_EQ(log_last_stable(w->log, log_end(w->log)), 0);
    world_drop(w);
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_last_stable(w->log, log_end(w->log)), 0);
    CHECK_OK(append_txn(w, BATCH_TRANSACTIONAL | BATCH_CONTROL, -1));
    CHECK_EQ(log_last_stable(w->log, log_end(w->log)), 3);
    world_drop(w);
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_last_stable(w->log, log_end(w->log)), 3);
    p = producers_get(log_producers(w->log), 5);
    CHECK(p && p->coordinator_epoch == 9);
    CHECK_OK(world_stop(w));
}

/* An open transaction holds back the last stable offset until its marker is appended, even after a crash. */
TEST(log, markers_end_transactions)
{
    on_disk_loop(transactions, NULL);
}

static void by_time(struct log_world *w)
{
    w->config.segment_bytes = 1 << 20;
    w->config.segment_ms = 95; /* ten batches */
    w->config.preallocate = true;
}

static void rolls_by_time(struct run *r)
{
    struct log_world *w = &r->w;
    struct log_at at;

    CHECK_OK(world_start(w, r->io));
    append_n(w, 45);
    CHECK_EQ(log_env_counters(w->env)->rolls, 5);
    CHECK_EQ(sim_file_size(r->sim, 1, WORLD_DIR "/" WORLD_LOG "/00000000000000000079.log"), 1 << 20);
    CHECK(sim_file_size(r->sim, 1, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.log") < 8000);
    at = world_search(w->log, WORLD_LARGEST, log_end(w->log));
    CHECK(at.timestamp == world_time(44) && at.offset == w->base[44]);
    at = world_search(w->log, WORLD_LARGEST, w->base[20]);
    CHECK(at.timestamp == world_time(19) && at.offset == w->base[19]);
    world_drop(w);
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), w->base[45]);
    world_verify(w);
    CHECK_OK(world_stop(w));
}

/* A segment rolls when its record timestamps span segment.ms. Its unused preallocated space is trimmed when it rolls or is recovered. */
TEST(log, segments_roll_by_time)
{
    on_disk_loop(rolls_by_time, by_time);
}

enum { GROUP = 30 };

static void group_commit(struct run *r)
{
    struct log_start from = {.start = -1, .past = {.same_boot = true}};
    struct uuid id = {{9}};
    struct log *logs[GROUP];
    struct bytes b;

    CHECK_OK(world_start(&r->w, r->io));
    r->w.config.durable = true;
    world_batch(io_heap(r->io), 1, 0, &b);
    for (int i = 0; i < GROUP; i++) {
        struct log_append a = {.bytes = bytes_slice(&b), .now_ms = 1};
        char name[32];

        snprintf(name, sizeof name, "topic-%d", i);
        CHECK_OK(log_open(r->w.env, r->w.dir, name, &id, &r->w.config, &from, &logs[i]));
        CHECK_OK(log_append(logs[i], &a));
        CHECK(a.flush_due);
    }
    CHECK(log_env_files_open(r->w.env) >= GROUP); /* unsynced files of durable topics stay open */
    CHECK_OK(log_sync(logs, GROUP, LOG_SYNC_DATA));
    for (int i = 0; i < GROUP; i++)
        CHECK(log_synced(logs[i]) == log_end(logs[i]) && log_recovery_point(logs[i]) == 0);
    for (int i = 0; i < GROUP; i++)
        CHECK_OK(log_close(logs[i]));
    bytes_drop(&b);
    CHECK_OK(world_stop(&r->w));
}

/* One log_sync() call flushes the logs of many partitions to disk. If their topics set log.durable, the unsynced files stay open until that
 * call. */
TEST(log, one_call_syncs_many_logs)
{
    on_disk_loop(group_commit, NULL);
}
