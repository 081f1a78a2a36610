/* Opening a log against its manifest, whatever has become of its files. test_missing.c has lost segments, and test_log_faults.c crashes. */
#include "log/damage/scrub.h"
#include "log/epoch_note.h"
#include "log/log_internal.h"
#include "log/manifest_file.h"
#include "log/set_aside.h"
#include "log/whole_file.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

#define DIR WORLD_DIR "/" WORLD_LOG
enum { BATCHES = 34, FILE_MAX = 4096, LAST_OFFSET_BYTE = 7, EPOCH_AT = 12 };

struct run {
    struct log_world w;
    struct sim *sim;
    void (*fn)(struct run *r, struct log_world *w);
    int variant;
    int64_t segment[2 * BATCHES], at[2 * BATCHES]; /* where each batch is */
    char path[96];
};

static void run_on_loop(struct loop *loop, void *arg)
{
    struct run *r = arg;

    CHECK_OK(world_start(&r->w, r->w.io));
    r->fn(r, &r->w);
    world_drop(&r->w);
}

/* The power is cut at file call `cut_at`; 0: never. Returns false if the process has crashed. */
static bool run_process(struct run *r, void (*fn)(struct run *r, struct log_world *w), int cut_at)
{
    r->fn = fn;
    r->w.io = sim_node(r->sim, 1);
    sim_fail_at(r->sim, 1, cut_at, SIM_CRASH_POWER);
    return sim_call(r->sim, r->w.io, LOOP_DISK, run_on_loop, r);
}

static void run_variants(void (*fn)(struct run *r, struct log_world *w), int n)
{
    for (int i = 0; i < n; i++) {
        struct run *r = calloc(1, sizeof(*r));

        r->variant = i;
        r->sim = sim_new(1);
        world_config(&r->w);
        CHECK(run_process(r, fn, 0));
        sim_drop(r->sim);
        free(r);
    }
}

static void append_until(struct run *r, int n)
{
    for (int i = r->w.n; i < n; i++) {
        const int64_t size = log_size(r->w.log);

        CHECK_OK(world_append(&r->w));
        r->segment[i] = log_active(r->w.log)->base;
        r->at[i] = log_active(r->w.log)->size - (log_size(r->w.log) - size);
    }
}

static void checkpoint_at(struct run *r, int n)
{
    append_until(r, n);
    CHECK_OK(log_finish(&r->w.log, 1));
    CHECK_OK(world_checkpoint(&r->w));
}

static void kill_and_start(struct log_world *w)
{
    world_drop(w);
    CHECK_OK(world_start(w, w->io));
}

static const char *path_of(struct run *r, int64_t base, const char *suffix)
{
    (void)snprintf(r->path, sizeof(r->path), DIR "/%020lld%s", (long long)base, suffix);
    return r->path;
}

static const char *manifest_path(struct run *r)
{
    (void)snprintf(r->path, sizeof(r->path), DIR "/" MANIFEST_PREFIX "%lld.deleted",
                   (long long)log_manifest_tip(r->w.log)->generation);
    return r->path;
}

static void flip(struct run *r, int batch, int byte, uint8_t mask)
{
    CHECK_OK(sim_file_flip(r->sim, 1, path_of(r, r->segment[batch], ".log"), r->at[batch] + byte, mask));
}

static void check_whole(struct log_world *w, bool is_verified)
{
    CHECK_EQ(log_is_verified(w->log), is_verified);
    CHECK_EQ(log_end(w->log), w->base[w->n]);
    world_verify(w);
    CHECK_EQ(log_damage(w->log)->n, 0);
}

static void note_if_set_aside(void *found, const char *name, bool is_dir)
{
    struct set_aside_file file;

    if (set_aside_parse(name, &file))
        ((bool *)found)[file.state] = true;
}

static bool has_set_aside(const struct log_world *w, enum set_aside_state state)
{
    bool found[SET_ASIDE_STATES] = {0};

    CHECK_OK(dir_list(w->io, WORLD_DIR, note_if_set_aside, found));
    return found[state];
}

/* ---- the files ---- */

static void check_hex(const struct bytes *b, const char *expected)
{
    char hex[FILE_MAX];

    for (size_t i = 0; i < b->len; i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", b->p[i]);
    CHECK_STR(hex, expected);
}

static void encode_both(struct run *r, struct log_world *w)
{
    struct heap *heap = io_heap(w->io);
    struct manifest back, m = {.topic_id = {{0xaa}},
                               .partition = 3,
                               .compacted = true,
                               .start = 1,
                               .unconfirmed_from = 2,
                               .reindex_from = 3,
                               .compact_from = 4,
                               .tip = {.generation = 5,
                                       .log_id = 6,
                                       .active = {{10, 20, 7, 8, 9, 10, 11, true}},
                                       .snapshot = 12,
                                       .snapshot_crc = 13,
                                       .followed_epoch = 17,
                                       .has_producers = true},
                               .epochs.heap = heap};
    struct bytes b;

    *vector_add(heap, &m.closed) = (struct manifest_segment){manifest_row_empty(0), true};
    (void)epochs_assign(&m.epochs, 14, 1);
    ranges_add(&m.damage, heap, (struct offset_range){15, 16});
    bytes_init(&b, heap);
    manifest_encode(&m, &b);
    check_hex(&b, "0000aa00000000000000000000000000000000000003"
                  "020000000000000001000000000000000200000000000000030000000000000004"
                  "00000006000000000000000501000000000000000c0000000d00000011"
                  "000000000000000a000000000000001400000000000000070000000000000008000000090000000a0000000b01"
                  "00000001"
                  "000000000000000000000000000000000000000000000000ffffffffffffffff00000000000000000000000002"
                  "000000010000000e0000000000000001"
                  "00000001000000000000000f0000000000000010"
                  "ff2a9c4b");
    for (size_t len = 0; len <= b.len; len++) {
        CHECK_EQ(manifest_decode(heap, slice_of(b.p, len), &back), len == b.len);
        manifest_drop(&back);
    }
    b.len = 0;
    manifest_checkpoint_add(&b, m.topic_id, m.partition, &back.tip);
    CHECK_OK(manifest_checkpoint_save(w->io, WORLD_DIR, bytes_slice(&b)));
    b.len = 0;
    CHECK_OK(whole_file_read(w->io, WORLD_DIR "/" MANIFEST_CHECKPOINT, FILE_MAX, &b));
    check_hex(&b, "0000aa00000000000000000000000000000000000003"
                  "ff2a9c4b"
                  "00000006000000000000000501000000000000000c0000000d00000011"
                  "000000000000000a000000000000001400000000000000070000000000000008000000090000000a0000000b01"
                  "f90c3d71");
    bytes_drop(&b);
    manifest_drop(&m);
}

/* The manifest and the directory's checkpoint have the documented bytes. */
TEST(manifest, files_have_the_expected_bytes)
{
    run_variants(encode_both, 1);
}

static void append_in_one_segment(struct run *r, struct log_world *w)
{
    checkpoint_at(r, 1);
    checkpoint_at(r, 3);
    kill_and_start(w);
    CHECK_EQ(log_env_counters(w->env)->recovered_bytes, 0);
    checkpoint_at(r, 4);
    CHECK_EQ(log_manifest_tip(w->log)->generation, 1);
}

/* Neither appends to the active segment nor a restart make a checkpoint write the manifest again. */
TEST(manifest, appends_do_not_rewrite_it)
{
    run_variants(append_in_one_segment, 1);
}

enum { GONE, FLIPPED, OLDER, OF_ANOTHER_PARTITION, MANIFEST_FAULTS };

static void spoil_manifest(struct run *r, struct log_world *w)
{
    uint8_t old[FILE_MAX];
    size_t len;

    checkpoint_at(r, BATCHES / 2);
    CHECK_OK(sim_file_read(r->sim, 1, manifest_path(r), 0, old, sizeof(old), &len));
    if (r->variant == OF_ANOTHER_PARTITION)
        CHECK_OK(log_rename(w->log, "events-1"));
    checkpoint_at(r, BATCHES);
    if (r->variant == OF_ANOTHER_PARTITION)
        CHECK_OK(log_rename(w->log, WORLD_LOG));
    else if (r->variant == FLIPPED)
        CHECK_OK(sim_file_flip(r->sim, 1, manifest_path(r), 30, 1));
    else
        world_remove_manifest(w);
    if (r->variant == OLDER)
        CHECK_OK(sim_file_put(r->sim, 1, r->path, old, len));
    for (int i = 1; i <= 2; i++) {
        kill_and_start(w);
        check_whole(w, false);
        checkpoint_at(r, BATCHES + i);
    }
}

/* A log whose manifest is missing, damaged, out of date or another partition's keeps all records, and stays unverified across restarts. */
TEST(manifest, a_bad_manifest_leaves_the_log_unverified)
{
    run_variants(spoil_manifest, MANIFEST_FAULTS);
}

static void spoil_small_file(struct run *r, struct log_world *w)
{
    static const char *const files[][2] = {
        {WORLD_DIR "/" MANIFEST_CHECKPOINT, "garbage"},
        {WORLD_DIR "/" CHECKPOINT_RECOVERY, "0\n1\nevents 0 999\n"},
        {DIR "/" EPOCHS_FILE, "0\n1\n7 0\n"},
        {DIR "/" METADATA_FILE, "version: 0\ntopic_id: BBBBBBBBBBBBBBBBBBBBBA"}};
    const char *const *file = files[r->variant];

    checkpoint_at(r, BATCHES - 1);
    append_until(r, BATCHES);
    CHECK_OK(world_stop(w));
    CHECK_OK(sim_file_put(r->sim, 1, file[0], file[1], strlen(file[1])));
    CHECK_OK(world_start(w, w->io));
    check_whole(w, true);
}

/* With its manifest, a log is verified and whole whatever the checkpoints, the epochs file or partition.metadata say. */
TEST(manifest, it_overrules_the_other_files)
{
    run_variants(spoil_small_file, 4);
}

static void lose_txn_index(struct run *r, struct log_world *w)
{
    w->transactions = true;
    checkpoint_at(r, BATCHES);
    if (r->variant == 0)
        CHECK_OK(sim_file_remove(r->sim, 1, path_of(r, 0, ".txnindex")));
    else
        CHECK_OK(sim_file_flip(r->sim, 1, path_of(r, 0, ".txnindex"), 9, 4));
    kill_and_start(w);
    check_whole(w, true);
}

/* A .txnindex that is missing, or names another producer, is rebuilt when the log is opened. */
TEST(manifest, a_wrong_txnindex_is_rebuilt)
{
    run_variants(lose_txn_index, 2);
}

static void lose_snapshot(struct run *r, struct log_world *w)
{
    uint8_t old[FILE_MAX];
    size_t len;

    w->idempotent = true;
    checkpoint_at(r, 2);
    CHECK_OK(sim_file_read(r->sim, 1, path_of(r, w->base[2], ".snapshot"), 0, old, sizeof(old), &len));
    CHECK_OK(sim_file_remove(r->sim, 1, r->path));
    append_until(r, 8);
    CHECK_OK(world_stop(w));
    CHECK_OK(sim_file_remove(r->sim, 1, path_of(r, w->base[8], ".snapshot")));
    if (r->variant == 1)
        CHECK_OK(sim_file_put(r->sim, 1, r->path, old, len));
    CHECK_OK(world_start(w, w->io));
    world_verify_producers(w);
}

/* If the last snapshot is lost or has an older one's content, the producers are read from the batches. */
TEST(manifest, a_wrong_snapshot_loses_no_producer)
{
    run_variants(lose_snapshot, 2);
}

/* ---- beyond the manifest ---- */

static void damage_new_batch(struct run *r, struct log_world *w)
{
    static const int bytes[] = {LAST_OFFSET_BYTE, 10, EPOCH_AT, BATCH_MAGIC_AT, BATCH_HEAD + 1};

    checkpoint_at(r, 10);
    append_until(r, BATCHES);
    flip(r, 12, bytes[r->variant / 2], 0x80);
    w->replicated = r->variant % 2;
    kill_and_start(w);
    w->n = 12;
    check_whole(w, true);
    CHECK_EQ(has_set_aside(w, SET_ASIDE_COMMITTED), !w->replicated);
    CHECK_EQ(has_set_aside(w, SET_ASIDE_UNCONFIRMED), w->replicated);
}

/* Beyond the manifest a log ends before a batch with a wrong offset, length, epoch or CRC, and the rest is set aside. A single
 * replica has committed it. */
TEST(manifest, the_log_ends_at_the_first_bad_batch)
{
    run_variants(damage_new_batch, 10);
}

static void zero_preallocated_header(struct run *r, struct log_world *w)
{
    uint8_t bytes[FILE_MAX] = {0};
    size_t len;

    w->config.preallocate = true;
    checkpoint_at(r, 1);
    append_until(r, 3);
    world_drop(w);
    CHECK_OK(sim_file_read(r->sim, 1, path_of(r, 0, ".log"), 0, bytes, sizeof(bytes), &len));
    if (r->variant)
        memset(bytes + r->at[1], 0, BATCH_HEAD);
    CHECK_OK(sim_file_put(r->sim, 1, r->path, bytes, sizeof(bytes)));
    CHECK_OK(world_start(w, w->io));
    CHECK_EQ(has_set_aside(w, SET_ASIDE_COMMITTED), r->variant);
    CHECK(!has_set_aside(w, SET_ASIDE_UNCONFIRMED));
}

/* The batches after a hole in a preallocated file are set aside. Its unused space isn't. */
TEST(manifest, a_hole_is_not_taken_for_preallocated_space)
{
    run_variants(zero_preallocated_header, 2);
}

/* Any client can set a delete horizon, so only missing records show compaction. */
TEST(manifest, a_delete_horizon_is_no_sign_of_compaction)
{
    struct manifest_row row = manifest_row_empty(0);

    manifest_row_add(&row,
                     &(struct batch_view){.len = BATCH_HEAD, .count = 1, .attributes = BATCH_DELETE_HORIZON});
    CHECK(!row.compacted);
}

static void damage_tail_on_full_disk(struct run *r, struct log_world *w)
{
    checkpoint_at(r, 1);
    append_until(r, 3);
    flip(r, 1, BATCH_HEAD + 1, 1);
    w->replicated = r->variant;
    world_drop(w);
    sim_disk_limit(r->sim, 1, 0);
    CHECK_EQ(world_start(w, w->io), w->replicated ? E_OK : E_FULL);
}

/* If there is no space to set a damaged tail aside, only a log with other replicas opens without it. */
TEST(manifest, a_full_disk_keeps_only_the_last_copy_of_a_tail)
{
    run_variants(damage_tail_on_full_disk, 2);
}

static void lengthen_compressed_batch(struct run *r, struct log_world *w)
{
    enum { LENGTH_BYTE = 9, CODEC_BYTE = 22 };

    checkpoint_at(r, 1);
    append_until(r, 3);
    flip(r, 1, CODEC_BYTE, CODEC_GZIP);
    flip(r, 1, LENGTH_BYTE, 1);
    kill_and_start(w);
    CHECK(has_set_aside(w, SET_ASIDE_UNCONFIRMED));
}

/* A compressed batch with a wrong length looks like a torn append. A single replica still sets the batches after it aside. */
TEST(manifest, a_single_replica_keeps_what_only_looks_torn)
{
    run_variants(lengthen_compressed_batch, 1);
}

static void tear_batch_with_a_batch(struct run *r, struct log_world *w)
{
    struct bytes inner, outer;
    struct batch_spec spec;
    struct file *file;

    (r->variant ? checkpoint_at : append_until)(r, 2);
    world_batch(io_heap(w->io), 0, log_end(w->log) + 1, &inner);
    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.value = bytes_slice(&inner)};
    spec.n = 1;
    bytes_init(&outer, io_heap(w->io));
    batch_build(NULL, &spec, &outer);
    CHECK_OK(log_append(w->log, &(struct log_append){.bytes = bytes_slice(&outer)}));
    CHECK_OK(segment_file(log_active(w->log), SEGMENT_LOG, &file));
    CHECK_OK(file_resize(file, log_size(w->log) - 1));
    w->replicated = true;
    kill_and_start(w);
    check_whole(w, true);
    CHECK(!has_set_aside(w, SET_ASIDE_UNCONFIRMED));
    bytes_drop(&inner);
    bytes_drop(&outer);
}

/* A torn last append is simply truncated, also if one of its values is a valid batch. */
TEST(manifest, a_batch_in_a_torn_value_is_not_taken)
{
    run_variants(tear_batch_with_a_batch, 2);
}

static void append_in_epoch(struct log_world *w, int32_t epoch)
{
    struct batch_spec spec;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.value = SLICE("v")};
    spec.n = 1;
    bytes_init(&batch, io_heap(w->io));
    batch_build(NULL, &spec, &batch);
    CHECK_OK(log_append(w->log, &(struct log_append){.bytes = bytes_slice(&batch), .leader_epoch = epoch}));
    bytes_drop(&batch);
}

static void begin_epoch(struct run *r, struct log_world *w)
{
    (r->variant ? checkpoint_at : append_until)(r, 2);
    append_in_epoch(w, 50);
    kill_and_start(w);
    CHECK_EQ(epochs_latest(log_epochs(w->log)), 50);
    CHECK_EQ(log_vouched_end(w->log), log_end(w->log));
}

/* After a kill, a log vouches for an intact epoch that has a single batch. */
TEST(manifest, the_note_confirms_a_new_epoch)
{
    run_variants(begin_epoch, 2);
}

static void read_golden_note(struct run *r, struct log_world *w)
{
    static const uint8_t NOTE[] = {0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 3, 4};

    append_until(r, 1);
    CHECK_OK(whole_file_replace(w->io, DIR, EPOCH_NOTE_FILE, slice_of(NOTE, sizeof(NOTE))));
    for (int32_t epoch = 6; epoch <= 8; epoch++)
        CHECK_EQ(epoch_note_confirms(
                     w->log, &(struct batch_view){.leader_epoch = epoch, .base_offset = 0x102, .crc = 0x304}),
                 epoch == 7);
}

/* The note of the epoch keeps its format. */
TEST(manifest, the_note_has_golden_bytes)
{
    run_variants(read_golden_note, 1);
}

static void raise_inner_epoch(struct run *r, struct log_world *w)
{
    checkpoint_at(r, 1);
    append_until(r, 3);
    flip(r, 1, EPOCH_AT + 3, 4);
    w->replicated = true;
    kill_and_start(w);
    CHECK_EQ(log_end(w->log), w->base[1]);
}

/* A replica doesn't end with a batch whose epoch the next batch refutes. It would seem newer than the replicas that have the rest. */
TEST(manifest, a_refuted_epoch_is_not_taken)
{
    run_variants(raise_inner_epoch, 1);
}

static void raise_last_epoch(struct run *r, struct log_world *w)
{
    (r->variant ? checkpoint_at : append_until)(r, 2);
    append_until(r, 4);
    flip(r, 3, EPOCH_AT + 3, 4);
    for (int i = 0; i < 2; i++) {
        kill_and_start(w);
        CHECK_EQ(log_vouched_end(w->log), w->base[3]);
        checkpoint_at(r, 4);
    }
}

/* A log doesn't vouch for a leader epoch that only its last batch showed after a crash, even after another checkpoint. */
TEST(manifest, an_epoch_from_the_disk_stays_unconfirmed)
{
    run_variants(raise_last_epoch, 2);
}

static void kill_after_cutting_manifest(struct run *r, struct log_world *w)
{
    struct manifest_segment cut;

    checkpoint_at(r, 2);
    cut = log_manifest_tip(w->log)->active;
    w->terms++;
    append_until(r, 3);
    kill_and_start(w);
    CHECK_OK(log_manifest_save_cut(w->log, 0, cut));
    kill_and_start(w);
    checkpoint_at(r, 3);
    kill_and_start(w);
    check_whole(w, true);
}

/* If a kill undoes the truncation of an unconfirmed leader epoch, the next manifest has that epoch again. */
TEST(manifest, an_interrupted_truncation_loses_no_epoch)
{
    run_variants(kill_after_cutting_manifest, 1);
}

static void begin_epochs_anew(struct run *r, struct log_world *w)
{
    struct log_scrub scrub;

    w->terms = 1;
    append_until(r, 2);
    w->terms = 0;
    checkpoint_at(r, 4);
    world_remove_manifest(w);
    kill_and_start(w);
    log_scrub_init(&scrub, w->log, 0, INT32_MAX);
    CHECK_OK(log_task_run(&scrub.task, WORLD_T0));
    CHECK_EQ(log_damage(w->log)->n, 0);
    CHECK_EQ(epochs_latest(log_epochs(w->log)), 0);
}

/* The leader epochs of a log that was once copied into another cluster begin anew there. That is no damage. */
TEST(manifest, epochs_that_began_anew_are_adopted)
{
    run_variants(begin_epochs_anew, 1);
}

static void append_after_deleting_all(struct run *r, struct log_world *w)
{
    append_until(r, 1);
    CHECK_OK(log_start_set(w->log, w->base[1], w->base[1]));
    checkpoint_at(r, 1);
    checkpoint_at(r, 2);
    kill_and_start(w);
    CHECK_EQ(epochs_at(log_epochs(w->log), w->base[1]), w->epoch[1]);
}

/* If all records were deleted and more follow in the same leader epoch, a restart still knows that epoch. */
TEST(manifest, an_emptied_log_saves_its_epoch_again)
{
    run_variants(append_after_deleting_all, 1);
}

static void restart_unverified(struct run *r, struct log_world *w)
{
    checkpoint_at(r, 2);
    world_remove_manifest(w);
    kill_and_start(w);
    CHECK_OK(log_restart_at(w->log, w->base[1], 0));
    CHECK(!log_is_verified(w->log));
}

/* A log that has lost its files may begin anew at the batch in which it ends. The other replicas still have to confirm that start. */
TEST(manifest, a_log_that_begins_anew_stays_unverified)
{
    run_variants(restart_unverified, 1);
}

static void copy_a_gap(struct run *r, struct log_world *w)
{
    struct log_append a = {.origin = LOG_FROM_LEADER};
    struct bytes b;

    checkpoint_at(r, 1);
    world_batch(io_heap(w->io), 0, 100, &b);
    a.bytes = bytes_slice(&b);
    CHECK_OK(log_append(w->log, &a));
    CHECK(a.flush_due);
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
    kill_and_start(w);
    CHECK(log_end(w->log) == 101 && log_is_verified(w->log) && log_was_compacted(w->log));
    bytes_drop(&b);
}

/* A follower that has copied a gap must flush, and then a kill loses nothing after the gap. */
TEST(manifest, a_copied_gap_is_flushed)
{
    run_variants(copy_a_gap, 1);
}

static void damage_without_manifest(struct run *r, struct log_world *w)
{
    static const int bytes[] = {LAST_OFFSET_BYTE, 9, BATCH_MAGIC_AT, BATCH_HEAD + 1};

    w->config.segment_bytes = r->variant / 4 ? 1 << 20 : w->config.segment_bytes;
    checkpoint_at(r, BATCHES);
    world_remove_manifest(w);
    CHECK_OK(sim_file_remove(r->sim, 1, WORLD_DIR "/" CHECKPOINT_RECOVERY));
    flip(r, 3, bytes[r->variant % 4], 0x40);
    kill_and_start(w);
    CHECK(!log_is_verified(w->log) && log_end(w->log) == w->base[BATCHES]);
    CHECK(!ranges_contain(log_damage(w->log), w->base[8]));
}

/* A log that has lost its manifest and its recovery point keeps what follows a damaged batch. */
TEST(manifest, an_unverified_log_goes_on_after_damage)
{
    run_variants(damage_without_manifest, 8);
}

/* ---- while the log is open ---- */

static void truncate_after_fault(struct run *r, struct log_world *w)
{
    checkpoint_at(r, BATCHES);
    CHECK_OK(log_release_files(w->log));
    if (r->variant == 0)
        CHECK_OK(sim_file_remove(r->sim, 1, path_of(r, 0, ".index")));
    else
        flip(r, 1, BATCH_HEAD - 5, 1);
    CHECK_OK(log_truncate(w->log, w->base[5]));
    kill_and_start(w);
    CHECK_EQ(log_end(w->log), w->base[5]);
    CHECK_EQ(log_is_verified(w->log), r->variant == 0);
}

/* A truncation needs no index, but it never takes a damaged header into the manifest of a verified log. */
TEST(manifest, truncation_checks_what_it_keeps)
{
    run_variants(truncate_after_fault, 2);
}

static void truncate_after_checkpoint(struct run *r, struct log_world *w)
{
    w->config.segment_bytes = 1 << 20;
    checkpoint_at(r, BATCHES);
    append_until(r, BATCHES + 2);
    flip(r, 3, BATCH_HEAD - 5, 1);
    CHECK_OK(log_truncate(w->log, w->base[--w->n]));
    flip(r, 3, BATCH_HEAD - 5, 1);
    check_whole(w, true);
}

/* A truncation after the last checkpoint extends that checkpoint's row, so the headers before it don't matter. */
TEST(manifest, truncation_begins_with_the_checkpointed_row)
{
    run_variants(truncate_after_checkpoint, 1);
}

static void truncate_lost_log(struct run *r, struct log_world *w)
{
    static const char points[] = "0\n1\nevents 0 5000000000\n";

    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/" CHECKPOINT_RECOVERY, points, strlen(points)));
    kill_and_start(w);
    CHECK_OK(log_truncate(w->log, 4000000000));
    append_until(r, 1);
    CHECK_EQ(r->segment[0], 4000000000);
}

/* A log may have lost more offsets than a segment can hold, and be truncated among them. */
TEST(manifest, truncation_within_billions_of_lost_offsets)
{
    run_variants(truncate_lost_log, 1);
}

static void expire_lost_segment(struct run *r, struct log_world *w)
{
    int removed, last = 0;

    checkpoint_at(r, BATCHES);
    while (r->segment[last + 1] == 0)
        last++;
    CHECK_OK(sim_file_remove(r->sim, 1, path_of(r, 0, ".log")));
    kill_and_start(w);
    w->config.retention_ms = 0;
    CHECK_OK(log_apply_retention(w->log, world_time(last) + r->variant, log_end(w->log), &removed));
    CHECK_EQ(removed, r->variant);
}

/* A segment expires by the timestamp in the manifest, whatever its files have. */
TEST(manifest, retention_goes_by_it)
{
    run_variants(expire_lost_segment, 2);
}

static void sync_without_directory(struct run *r, struct log_world *w)
{
    append_until(r, BATCHES);
    CHECK_OK(segment_finish(log_active(w->log)));
    CHECK_OK(path_remove(w->io, DIR));
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
    CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    kill_and_start(w);
    CHECK(log_is_verified(w->log) && log_damage(w->log)->n == 1);
    CHECK(log_damage(w->log)->v[0].first == 0 && log_damage(w->log)->v[0].end == w->base[BATCHES]);
}

/* If a partition's directory vanishes, the next checkpoint still saves what the log should have. */
TEST(manifest, it_outlives_a_vanished_directory)
{
    run_variants(sync_without_directory, 1);
}

static void scrub_without_manifest(struct run *r, struct log_world *w)
{
    struct log_scrub scrub;

    checkpoint_at(r, BATCHES);
    world_remove_manifest(w);
    CHECK_OK(sim_file_put(r->sim, 1, path_of(r, 1, ".log"), "old", 3));
    if (r->variant == 1)
        CHECK_OK(sim_file_put(r->sim, 1, DIR "/" MANIFEST_PREFIX "99.deleted", "old", 3));
    log_scrub_init(&scrub, w->log, 0, INT32_MAX);
    CHECK_OK(log_task_run(&scrub.task, WORLD_T0));
    CHECK_EQ(sim_file_size(r->sim, 1, r->path), -1);
    checkpoint_at(r, BATCHES);
    kill_and_start(w);
    check_whole(w, true);
}

/* If the scrub misses the manifest, the next checkpoint writes it again. Files that have come back from the past are removed. */
TEST(manifest, the_scrub_restores_it)
{
    run_variants(scrub_without_manifest, 2);
}

static bool refuse_reindex(void *arg, struct log *log)
{
    return false;
}

static void stop_before_reindex(struct run *r, struct log_world *w)
{
    struct log_scrub scrub;

    w->transactions = w->never_wait = true;
    checkpoint_at(r, BATCHES);
    world_remove_manifest(w);
    CHECK_OK(sim_file_remove(r->sim, 1, path_of(r, 0, ".txnindex")));
    kill_and_start(w);
    w->env->config.needs_reindex = refuse_reindex;
    log_scrub_init(&scrub, w->log, 0, INT32_MAX);
    CHECK_OK(log_task_run(&scrub.task, WORLD_T0));
    CHECK(scrub.wrong_index);
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, w->io));
    CHECK(w->log->segments[0]->unscanned);
}

/* If the broker stops between finding a wrong .txnindex in an unverified log and rebuilding it, the segment is scanned again. */
TEST(manifest, it_does_not_adopt_a_wrong_txnindex)
{
    run_variants(stop_before_reindex, 1);
}

static void retain_on_full_disk(struct run *r, struct log_world *w)
{
    int removed;

    checkpoint_at(r, BATCHES);
    sim_disk_limit(r->sim, 1, 0);
    w->config.retention_bytes = 3000;
    CHECK_OK(log_apply_retention(w->log, WORLD_T0, log_end(w->log), &removed));
    CHECK(removed > 0);
    sim_disk_limit(r->sim, 1, -1);
    if (r->variant == 1)
        checkpoint_at(r, BATCHES);
    kill_and_start(w);
    check_whole(w, r->variant == 1);
}

/* Retention works without a free byte. A crash before the next checkpoint then leaves the log unverified, but not damaged. */
TEST(manifest, a_full_disk_does_not_stop_retention)
{
    run_variants(retain_on_full_disk, 2);
}

static void expire_all_on_full_disk(struct run *r, struct log_world *w)
{
    int removed;

    w->idempotent = true;
    append_until(r, BATCHES);
    sim_disk_limit(r->sim, 1, 0);
    w->config.retention_bytes = 0;
    (void)!log_apply_retention(w->log, WORLD_T0, log_end(w->log), &removed);
    CHECK_EQ(w->log->segments_n, 1);
}

/* The active segment can't be deleted without space for a new one. That doesn't keep the segments before it. */
TEST(manifest, retention_frees_space_before_it_rolls)
{
    run_variants(expire_all_on_full_disk, 1);
}

static void kill_in_retention(struct run *r, struct log_world *w)
{
    int removed;

    checkpoint_at(r, BATCHES);
    w->config.retention_bytes = 3000;
    sim_fail_at(r->sim, 1, r->variant, SIM_CRASH_PROCESS);
    CHECK_OK(log_apply_retention(w->log, WORLD_T0, log_end(w->log), &removed));
    sim_fail_at(r->sim, 1, 0, SIM_CRASH_PROCESS);
    CHECK(removed > 0);
}

static void check_verified(struct run *r, struct log_world *w)
{
    check_whole(w, true);
}

/* Kills retention at one file call, and cuts the power at another of the next start. Returns false if retention has ended before. */
static bool crash_twice(int kill_at, int cut_at)
{
    struct run *r = calloc(1, sizeof(*r));
    bool was_killed;

    r->variant = kill_at;
    r->sim = sim_new((uint64_t)cut_at);
    world_config(&r->w);
    was_killed = !run_process(r, kill_in_retention, 0);
    if (was_killed && !run_process(r, check_verified, cut_at))
        CHECK(run_process(r, check_verified, 0));
    sim_drop(r->sim);
    free(r);
    return was_killed;
}

/* A killed process leaves renames that aren't synced. The next start removes files on their word, so a power cut must not undo them. */
TEST(manifest, a_power_cut_after_a_killed_retention_is_no_damage)
{
    for (int cut_at = 1; cut_at < 100; cut_at += 4)
        for (int kill_at = 1; crash_twice(kill_at, cut_at);)
            kill_at++;
}
