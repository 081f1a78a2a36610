/* Fuzzes a voter's metadata directory by corrupting its files: segments, indexes, a snapshot and weir-quorum-state. Recovering and
 * opening it must succeed or return an error. An opened log is replayed, truncated, appended to and closed.
 *
 * The input is a byte of flags, followed by edits (files.h).
 *
 * FUZZ_CANARY: a reader of weir-quorum-state that searches for the closing brace without a bound. */
#include "files.h"
#include "fuzz.h"
#include "metadata/batches.h"
#include "metadata/image_check.h"
#include "quorum/quorum_files.h"
#include "quorum/recover.h"
#include <stdio.h>

enum { NODE = 1, BATCHES = 12, SNAPSHOT_AT = 6 };
enum { REPAIR = 1, REWRITE = 2, REPAIR_STATE = 4 };
#define DIR "/m"
#define CRC ",\"crc32c\":\""

static const struct quorum_settings settings = {.dir = DIR,
                                                .node_id = 1,
                                                .directory_id = {{1}},
                                                .election_ms = 400,
                                                .heartbeat_ms = 50,
                                                .snapshot_bytes = 1 << 20,
                                                .segment_bytes = 1500,
                                                .segment_ms = INT64_MAX,
                                                .retention_bytes = -1,
                                                .retention_ms = -1};

struct quorum_fuzz {
    struct io *io;
    uint8_t flags;
};

/* ---- the log ---- */

static void record_make(int i, struct meta_record *r)
{
    *r = (struct meta_record){0};
    switch (i % 4) {
    case 0:
    case 1:
        r->type = RECORD_TOPIC;
        r->topic =
            (struct TopicRecord){.name = i % 4 ? SLICE("a") : SLICE("b.c"), .topic_id = {{(uint8_t)(i + 1)}}};
        break;
    case 2:
        r->type = RECORD_CONFIG;
        r->config = (struct ConfigRecord){CONFIG_GROUP, SLICE("g"), SLICE("name"), SLICE("value")};
        break;
    default:
        r->type = RECORD_CONFIG;
        r->config = (struct ConfigRecord){CONFIG_GROUP, SLICE("g"), SLICE("name"), SLICE_NULL};
    }
}

/* Appends batch i. The first two create topics, and the others alternately set and remove a setting. */
static enum err append(struct quorum_files *d, int i)
{
    struct batch_place at = {.base_offset = log_end(d->log), .epoch = 1 + i / 5, .now_ms = 1000 + i};
    struct bytes out, values;
    struct meta_record r;
    struct arena a;
    size_t end;
    enum err err;

    bytes_init(&out, io_heap(d->io));
    bytes_init(&values, io_heap(d->io));
    arena_init(&a, io_heap(d->io), SIZE_MAX);
    record_make(i > 1 ? 2 + i % 2 : i, &r);
    record_encode(&r, &values);
    end = values.len;
    batches_write_data(&at, bytes_slice(&values), &end, 1, &a, &out);
    err = quorum_files_append(d, bytes_slice(&out));
    arena_drop(&a);
    bytes_drop(&values);
    bytes_drop(&out);
    return err;
}

static void image_end(struct quorum_files *d, struct image *image)
{
    if (image)
        image_unref(image, &d->free_list);
    free_list_drain(&d->free_list);
}

static enum err replay_batch(struct quorum_files *d, struct image *draft, struct slice batch)
{
    char why[REFUSAL_TEXT_MAX];
    struct arena a;
    enum err err;

    arena_init(&a, io_heap(d->io), SIZE_MAX);
    err = image_replay_batch(draft, &d->free_list, batch, &a, why);
    arena_drop(&a);
    return err;
}

/* Applies the log to *image, which may be NULL. */
static enum err replay(struct quorum_files *d, struct image **image)
{
    struct image *base = *image, *draft = base ? image_draft(base, &d->free_list) : image_new(&d->free_list);
    struct entries log;
    enum err err;

    entries_init(&log, io_heap(d->io));
    entries_restart(&log, 1, d->newest.offset);
    err = quorum_files_read_entries(d, d->newest.epoch, &log);
    for (int i = 0; i < log.n && !err; i++)
        err = replay_batch(d, draft, log.v[i].batch);
    entries_drop(&log);
    if (base)
        image_unref(base, &d->free_list);
    image_seal(draft);
    *image = draft;
    return err;
}

static void snapshot(struct quorum_files *d)
{
    struct image *image = NULL;
    bool more = true;

    ASSERT(quorum_files_sync(d) == E_OK && replay(d, &image) == E_OK);
    while (more)
        ASSERT(quorum_files_snapshot_step(d, (struct snapshot_id){log_end(d->log), 1 + SNAPSHOT_AT / 5},
                                          image, &d->voters, &more) == E_OK);
    image_end(d, image);
}

static void make(struct loop *loop, void *arg)
{
    const struct voters first = {.n = 3,
                                 .kraft_version = 1,
                                 .v = {{.server_id = 1, .node = 1, .directory_id = {{1}}},
                                       {.server_id = 2, .node = 2, .directory_id = {{2}}},
                                       {.server_id = 3, .node = 3, .directory_id = {{3}}}}};
    const struct quorum_state now = {.epoch = 3, .voted_id = 2};
    struct quorum_fuzz *f = arg;
    struct quorum_state state;
    struct quorum_files d;
    struct image *image;

    ASSERT(dir_make(f->io, DIR) == E_OK);
    quorum_files_init(&d, f->io, &settings);
    ASSERT(quorum_files_load(&d, &first, &image, &state) == E_OK);
    ASSERT(quorum_state_write(f->io, d.path, &now) == E_OK);
    for (int i = 0; i < BATCHES; i++) {
        ASSERT(append(&d, i) == E_OK);
        if (i == SNAPSHOT_AT)
            snapshot(&d);
    }
    ASSERT(quorum_files_close(&d) == E_OK);
}

static const struct stored *whole(int *n)
{
    static struct stored_files all;

    if (all.n == 0) {
        struct sim *s = sim_new(1);
        struct quorum_fuzz f = {.io = sim_node(s, NODE)};

        ASSERT(sim_call(s, f.io, LOOP_DISK, make, &f));
        stored_keep(&all, s, NODE);
        sim_drop(s);
    }
    *n = all.n;
    return all.v;
}

/* ---- using the files as a start does ---- */

static void use(struct quorum_files *d, struct image **image)
{
    int64_t from = d->newest.offset;

    if (replay(d, image))
        return;
    (void)(quorum_files_truncate(d, (from + log_end(d->log)) / 2) == E_OK);
    for (int i = BATCHES; i < BATCHES + 2 && !d->err; i++)
        (void)(append(d, i) == E_OK);
    (void)(quorum_files_sync(d) == E_OK);
}

static void run(struct loop *loop, void *arg)
{
    static const struct voters no_voters;
    struct quorum_fuzz *f = arg;
    struct quorum_state state;
    struct recovery result;
    struct quorum_files d;
    struct image *image = NULL;

    (void)(recover(f->io, &settings, false, &result) == E_OK);
    if (f->flags & REWRITE)
        (void)(recover(f->io, &settings, true, &result) == E_OK);
    quorum_files_init(&d, f->io, &settings);
    if (!quorum_files_load(&d, &no_voters, &image, &state) && log_end(d.log) > 0)
        use(&d, &image);
    image_end(&d, image);
    (void)(quorum_files_close(&d) == E_OK);
}

/* ---- edits ---- */

/* Recomputes the checksum in weir-quorum-state. */
static void repair_state_checksum(uint8_t *p, size_t len)
{
    uint8_t *at = memmem(p, len, CRC, strlen(CRC));
    char crc[9];

    if (!at || (size_t)(at - p) + strlen(CRC) + 8 > len)
        return;
    (void)snprintf(crc, sizeof(crc), "%08x", crc32c(0, p, (size_t)(at - p)));
    memcpy(at + strlen(CRC), crc, 8);
}

#ifdef FUZZ_CANARY
static void planted_bug(const char *path, const uint8_t *p, size_t len)
{
    volatile size_t n = 0;
    uint8_t *own;

    if (!strstr(path, "weir-quorum-state") || len == 0)
        return;
    own = malloc(len);
    memcpy(own, p, len);
    while (own[n] != '}')
        n++;
    free(own);
}
#else
static void planted_bug(const char *path, const uint8_t *p, size_t len)
{
}
#endif

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    const struct stored *files;
    struct quorum_fuzz f;
    struct sim *sim;
    int n;

    if (len < 1)
        return 0;
    files = whole(&n);
    sim = sim_new(1);
    f = (struct quorum_fuzz){.io = sim_node(sim, NODE), .flags = data[0]};
    for (int i = 0; i < n; i++) {
        size_t size;
        uint8_t *p = stored_edited(files, i, n, slice_of(data + 1, len - 1), &size);
        if ((data[0] & REPAIR) && (strstr(files[i].path, ".log") || strstr(files[i].path, ".checkpoint")))
            fuzz_batches_repair(p, size, 4);
        if ((data[0] & REPAIR_STATE) && strstr(files[i].path, "weir-quorum-state"))
            repair_state_checksum(p, size);
        planted_bug(files[i].path, p, size);
        ASSERT(sim_file_put(sim, NODE, files[i].path, p, size) == E_OK);
        free(p);
    }
    ASSERT(sim_call(sim, f.io, LOOP_DISK, run, &f));
    sim_drop(sim);
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    return max > 0 && seed % 2 == 0 ? generate_edits(data, max, seed) : LLVMFuzzerMutate(data, len, max);
}
