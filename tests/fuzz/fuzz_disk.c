/* Fuzzes a log directory by corrupting its files: segments, indexes, producer snapshots, leader epochs, the manifest, checkpoints and the
 * small files at its top. Opening the log must succeed or return an error. An opened log is read, searched by time, scrubbed, appended to,
 * truncated and closed, and all that twice. The disk itself works, so the directory must stay online.
 *
 * The input is a byte of flags, followed by edits (files.h).
 *
 * FUZZ_CANARY: a reader of producer snapshots that trusts their count. */
#include "files.h"
#include "fuzz.h"
#include "log/damage/scrub.h"
#include "log/dir/checkpoint.h"
#include "log/manifest_file.h"
#include "log/read.h"
#include "log/set_aside.h"
#include "log/sync.h"
#include "quorum/quorum_state.h"
#include <stdio.h>
#include <stdlib.h>

enum { NODE = 1, BATCHES = 14 };
enum { CLEAN = 1, SAME_BOOT = 2, REPAIR = 4, NO_POINT = 8, NO_MANIFEST = 16 };
#define DIR "/d"
#define LOG "t-0"

struct disk_fuzz {
    struct io *io;
    uint8_t flags;
    bool making;
};

/* ---- the log ---- */

static void batch_make(struct heap *h, int i, struct bytes *out)
{
    uint8_t value[100] = {(uint8_t)i};
    struct batch_record v[3];
    struct batch_spec spec;

    batch_spec_init(&spec);
    for (int k = 0; k < 3; k++)
        v[k] = (struct batch_record){.timestamp = 1000 + i * 10 + k, .value = slice_of(value, sizeof(value))};
    spec.v = v;
    spec.n = 3;
    spec.producer_id = 7 + i % 2;
    spec.producer_epoch = 0;
    spec.base_sequence = i / 2 * 3;
    bytes_init(out, h);
    batch_build(NULL, &spec, out);
}

static enum err append(struct log *log, struct heap *h, int i)
{
    struct bytes b;
    struct log_append a = {.origin = LOG_FROM_CLIENT, .leader_epoch = i / 5, .now_ms = 2000 + i};
    enum err err;

    batch_make(h, i, &b);
    a.bytes = bytes_slice(&b);
    err = log_append(log, &a);
    bytes_drop(&b);
    return err;
}

static void read_all(struct log *log)
{
    const struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1000, .min_one = true};

    for (int64_t offset = log_start(log), n = 0; offset < log_end(log) && n < 200; n++) {
        struct log_range r;
        uint8_t head[BATCH_HEAD];
        struct batch_view v;
        size_t got;
        enum err err = log_read(log, offset, &limits, &r);
        ASSERT(!err || err == E_CORRUPT_MESSAGE);
        if (err) {
            offset++;
            continue;
        }
        if (r.len == 0) {
            log_range_drop(&r);
            return;
        }
        ASSERT(r.base_offset >= log_start(log) || n == 0);
        if (file_read(r.file, r.at, head, sizeof(head), &got) == E_OK &&
            batch_head(slice_of(head, got), &v) == E_OK && v.last_offset >= offset)
            offset = v.last_offset + 1;
        else
            offset = log_end(log);
        log_range_drop(&r);
    }
    (void)(log_search(log, &(struct log_search){.timestamp = 1050, .up_to = INT64_MAX}) == E_OK);
    (void)(log_search(log, &(struct log_search){.largest = true, .up_to = INT64_MAX}) == E_OK);
}

static void scrub_all(struct log *log, struct heap *h)
{
    struct log_scrub scrub = {0};
    enum err err = E_OK;

    while (!err && (scrub.is_partial || scrub.next < log_end(log))) {
        log_scrub_init(&scrub, log, scrub.next, 1000);
        err = log_task_run(&scrub.task, 2000);
        vector_drop(h, &scrub.damage);
    }
}

static void use(struct log *log, struct heap *h)
{
    int removed;

    ASSERT(log_start(log) <= log_end(log));
    read_all(log);
    scrub_all(log, h);
    for (int i = BATCHES; i < BATCHES + 3; i++)
        (void)(append(log, h, i) == E_OK);
    (void)(log_sync(&log, 1, LOG_SYNC_ALL) == E_OK);
    read_all(log);
    (void)(log_truncate(log, log_start(log) + (log_end(log) - log_start(log)) / 2) == E_OK);
    (void)(log_apply_retention(log, 3000, log_end(log), &removed) == E_OK);
    ASSERT(log_start(log) <= log_end(log));
    ASSERT(!log_directory(log)->offline);
}

static void take_tip(void *out, struct uuid topic_id, int32_t partition, const struct manifest_tip *tip)
{
    *(struct manifest_tip *)out = *tip;
}

static void save_tip(struct io *io, struct log *log, struct uuid id)
{
    struct bytes rows;

    ASSERT(log_finish(&log, 1) == E_OK);
    bytes_init(&rows, io_heap(io));
    manifest_checkpoint_add(&rows, id, 0, log_manifest_tip(log));
    ASSERT(manifest_checkpoint_save(io, DIR, bytes_slice(&rows)) == E_OK);
    bytes_drop(&rows);
}

static void small_files(struct io *io, struct log_start *from)
{
    struct quorum_state state;
    struct log_meta meta;
    struct checkpoint c;

    (void)(quorum_state_read(io, DIR, &state) == E_OK);
    (void)(log_meta_read(io, DIR, &meta) == E_OK);
    (void)(log_dir_last_run_read(io, DIR, &from->past) == E_OK);
    (void)(manifest_checkpoint_load(io, DIR, take_tip, &from->tip) == E_OK);
    checkpoint_init(&c, io_heap(io), 1);
    (void)(checkpoint_load(&c, io, DIR, CHECKPOINT_RECOVERY) == E_OK);
    from->recovery_point = checkpoint_get(&c, SLICE("t"), 0);
    if (from->recovery_point < 0)
        from->recovery_point = 0;
    checkpoint_drop(&c);
}

static void make_small_files(struct io *io)
{
    const struct quorum_state state = {.epoch = 5, .voted_id = 2};
    struct log_meta meta = {.cluster_id = "c", .node_id = 1};
    struct checkpoint c;

    ASSERT(quorum_state_write(io, DIR, &state) == E_OK && log_meta_write(io, DIR, &meta) == E_OK);
    ASSERT(log_dir_mark_clean(io, DIR, 3, (struct uuid){{0}}, true) == E_OK);
    checkpoint_init(&c, io_heap(io), 1);
    checkpoint_set(&c, SLICE("t"), 0, BATCHES * 3);
    ASSERT(checkpoint_save(&c, io, DIR, CHECKPOINT_RECOVERY) == E_OK);
    checkpoint_drop(&c);
}

static void run(struct loop *loop, void *arg)
{
    struct disk_fuzz *f = arg;
    struct heap *h = io_heap(f->io);
    struct codec_cache *codecs = codec_cache_new(h);
    const struct log_env_config config = {.io = f->io,
                                          .codecs = codecs,
                                          .files_max = 6,
                                          .index_pages_max = 4,
                                          .producer_expiration_ms = 86400000};
    struct log_env *env = log_env_new(&config);
    struct log_config settings;
    struct log_start from = {.start = -1};
    struct uuid id = {{1, 2, 3}};
    struct log *log = NULL;

    log_config_init(&settings);
    settings.segment_bytes = 2000;
    settings.index_interval_bytes = 300;
    settings.retention_ms = 1500;
    settings.file_delete_delay_ms = 0;
    if (f->making)
        ASSERT(dir_make(f->io, DIR) == E_OK);
    else
        small_files(f->io, &from);
    from.past = (struct log_dir_last_run){
        .clean = f->flags & CLEAN, .same_boot = f->flags & SAME_BOOT, .broker_epoch = -1};
    if (f->flags & NO_POINT)
        from.recovery_point = 0;
    if (log_open(env, log_env_dir(env, DIR), LOG, &id, &settings, &from, &log) == E_OK) {
        for (int i = 0; i < BATCHES && f->making; i++)
            ASSERT(append(log, h, i) == E_OK);
        if (f->making)
            save_tip(f->io, log, id);
        else
            use(log, h);
        (void)(log_close(log) == E_OK);
    }
    if (f->making)
        make_small_files(f->io);
    (void)log_env_run_due(env, INT64_MAX / 2);
    log_env_drop(env);
    codec_cache_drop(codecs);
}

/* ---- the files before the edits ---- */

static const struct stored *whole(int *n)
{
    static struct stored_files all;

    if (all.n == 0) {
        struct disk_fuzz f = {.making = true, .flags = CLEAN};
        struct sim *s = sim_new(1);

        f.io = sim_node(s, NODE);
        ASSERT(sim_call(s, f.io, LOOP_DISK, run, &f));
        stored_keep(&all, s, NODE);
        sim_drop(s);
    }
    *n = all.n;
    return all.v;
}

#ifdef FUZZ_CANARY
static void planted_bug(const char *path, const uint8_t *p, size_t len)
{
    volatile uint8_t sum = 0;
    uint8_t *own;

    if (!strstr(path, ".snapshot") || len < 10)
        return;
    own = malloc(len);
    memcpy(own, p, len);
    for (uint32_t i = 0; i < get_be32(own + 6) && i < 100; i++)
        sum = (uint8_t)(sum + own[10 + i * 46]);
    free(own);
}
#else
static void planted_bug(const char *path, const uint8_t *p, size_t len)
{
}
#endif

/* The input is also the rest of a file's name. */
static void parse_names(const uint8_t *data, size_t len)
{
    char rest[200] = {0}, name[256];

    memcpy(rest, data, len < sizeof(rest) ? len : sizeof(rest) - 1);
    (void)snprintf(name, sizeof(name), MANIFEST_PREFIX "%s", rest);
    ASSERT(manifest_parse_name(name) >= 0);
    (void)snprintf(name, sizeof(name), "weir-set-aside.committed.%s", rest);
    (void)set_aside_parse(name, &(struct set_aside_file){0});
}

static void repair_checksums(const char *path, uint8_t *p, size_t len)
{
    if (strstr(path, ".log"))
        fuzz_batches_repair(p, len, 4);
    else if ((strstr(path, MANIFEST_PREFIX) || strstr(path, MANIFEST_CHECKPOINT)) && len >= 4)
        put_be32(p + len - 4, crc32c(0, p, len - 4));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct disk_fuzz f = {0};
    const struct stored *files;
    struct sim *sim;
    int n;

    if (len < 1)
        return 0;
    parse_names(data, len);
    files = whole(&n);
    sim = sim_new(1);
    f.flags = data[0];
    f.io = sim_node(sim, NODE);
    for (int i = 0; i < n; i++) {
        size_t size;
        uint8_t *p = stored_edited(files, i, n, slice_of(data + 1, len - 1), &size);
        if (f.flags & REPAIR)
            repair_checksums(files[i].path, p, size);
        planted_bug(files[i].path, p, size);
        if (!(f.flags & NO_MANIFEST && strstr(files[i].path, MANIFEST_PREFIX)))
            ASSERT(sim_file_put(sim, NODE, files[i].path, p, size) == E_OK);
        free(p);
    }
    for (int i = 0; i < 2; i++)
        ASSERT(sim_call(sim, f.io, LOOP_DISK, run, &f));
    sim_drop(sim);
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    return max > 0 && seed % 2 == 0 ? generate_edits(data, max, seed) : LLVMFuzzerMutate(data, len, max);
}
