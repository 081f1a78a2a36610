/* Fuzzes a voter's metadata directory by corrupting its files: segments, indexes, a snapshot and weir-quorum-state. Recovering and
 * opening it must succeed or return an error. An opened log is replayed, truncated, appended to and closed. With TAKE_OVER the
 * directory is Kafka's: it also has a quorum-state, and the takeover runs on it, with messages that are generated from the input.
 *
 * The input is a byte of flags, followed by edits (files.h).
 *
 * FUZZ_CANARY: a reader of weir-quorum-state that searches for the closing brace without a bound. */
#include "files.h"
#include "fuzz.h"
#include "metadata/batches.h"
#include "metadata/image_check.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/TopicRecord.h"
#include "quorum/quorum_files.h"
#include "quorum/recover.h"
#include "quorum/takeover.h"
#include <stdio.h>

enum { NODE = 1, BATCHES = 12, SNAPSHOT_AT = 6, MESSAGES = 12 };
enum { REPAIR = 1, REWRITE = 2, REPAIR_STATE = 4, TAKE_OVER = 8 };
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
    struct test_random random;
    struct slice snapshot; /* the edited file */
    struct takeover takeover;
    bool ended;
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
        r->config = (struct ConfigRecord){CONFIG_GROUP, SLICE("g"), SLICE("name"), SLICE("value"),
                                          .owner = SLICE_NULL};
        break;
    default:
        r->type = RECORD_CONFIG;
        r->config =
            (struct ConfigRecord){CONFIG_GROUP, SLICE("g"), SLICE("name"), SLICE_NULL, .owner = SLICE_NULL};
    }
}

/* Encodes batch i. The first two create topics, and the others alternately set and remove a setting. */
static struct bytes make_batch(struct io *io, int i, struct batch_place at)
{
    struct bytes out, values;
    struct meta_record r;
    struct arena a;
    size_t end;

    bytes_init(&out, io_heap(io));
    bytes_init(&values, io_heap(io));
    arena_init(&a, io_heap(io), SIZE_MAX);
    record_make(i > 1 ? 2 + i % 2 : i, &r);
    record_encode(&r, &values);
    end = values.len;
    batches_write_data(&at, bytes_slice(&values), &end, 1, &a, &out);
    arena_drop(&a);
    bytes_drop(&values);
    return out;
}

static enum err append(struct quorum_files *d, int i)
{
    struct bytes out = make_batch(d->io, i, (struct batch_place){log_end(d->log), 1 + i / 5, 1000 + i});
    enum err err = quorum_files_append(d, bytes_slice(&out));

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
    d->voters.configuration_index = 1;
    d->voters.index = SNAPSHOT_AT + 2;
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
    ASSERT(kafka_state_permit(f->io, d.path, now.epoch,
                              &(struct takeover_permission){2, {2, 3}, 3, {1, 2, 3}}) == E_OK);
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

/* ---- the takeover ---- */

static bool one_in(struct quorum_fuzz *f, int n)
{
    return test_random_below(&f->random, (uint64_t)n) == 0;
}

static int64_t usual_or_odd(struct quorum_fuzz *f, int64_t usual)
{
    const int64_t odd[] = {-1, 0, 1, usual - 1, usual + 1, usual / 2, INT32_MAX, INT64_MAX / 2, INT64_MAX};

    return one_in(f, 6) ? odd[test_random_below(&f->random, sizeof(odd) / sizeof(odd[0]))] : usual;
}

static void deliver_message(struct quorum_fuzz *f)
{
    const struct takeover_status *own = &f->takeover.election.own;
    const int64_t end = usual_or_odd(f, own->end.offset), size = (int64_t)f->snapshot.len;
    const int32_t last = (int32_t)usual_or_odd(f, own->end.epoch), node = 2 + one_in(f, 2);
    struct bytes batch = make_batch(f->io, one_in(f, 8) ? 0 : 2,
                                    (struct batch_place){own->end.offset, own->epoch, 1}),
                 bytes;
    const Quorum__Message kinds[] = {
        MESSAGE_TAKEOVER_STATUS(.end_offset = end, .last_epoch = last, .has_voted = true,
                                .voted = one_in(f, 4) ? node : NODE, .leads = one_in(f, 8),
                                .snapshot_source = NODE, .snapshot_offset = usual_or_odd(f, SNAPSHOT_AT + 3),
                                .snapshot_position = usual_or_odd(f, 0)),
        MESSAGE_TAKEOVER_LOG(.end_offset = end, .last_epoch = last,
                             .batches = {one_in(f, 2) ? 0 : batch.len - one_in(f, 8), batch.p},
                             .diverging_epoch = (int32_t)usual_or_odd(f, own->end.epoch),
                             .diverging_offset = usual_or_odd(f, own->end.offset - 1)),
        MESSAGE_TAKEOVER_SNAPSHOT(.end_offset = end, .last_epoch = last, .position = usual_or_odd(f, 0),
                                  .size = usual_or_odd(f, size), .piece = {f->snapshot.len, f->snapshot.p},
                                  .ends_takeover = one_in(f, 4))};
    Quorum__Message message = kinds[one_in(f, 2) ? 0 : 1 + one_in(f, 2)];

    message.epoch = (int32_t)usual_or_odd(f, own->epoch);
    bytes_init(&bytes, batch.heap);
    protobuf_encode(&message.base, &bytes);
    (void)takeover_deliver(&f->takeover, node, bytes_slice(&bytes));
    bytes_drop(&bytes);
    bytes_drop(&batch);
}

static bool drop_message(void *arg, int32_t node, struct slice bytes)
{
    return false;
}

static void on_takeover_ended(struct takeover *t, enum err err, const char *what)
{
    container_of(t, struct quorum_fuzz, takeover)->ended = true;
}

static void take_over(struct loop *loop, struct quorum_fuzz *f)
{
    struct quorum_env env = {
        .io = f->io, .heap = io_heap(f->io), .control = loop, .settings = settings, .ops.send = drop_message};
    const struct peers peers = {
        .env = &env, .nodes = {{.id = 2, .directory_id = {{2}}}, {.id = 3, .directory_id = {{3}}}}};

    env.settings.election_ms =
        one_in(f, 2) ? 1 : settings.election_ms; /* 1: this node stands for election at once */
    f->takeover = (struct takeover){.env = &env, .peers = &peers, .ended = on_takeover_ended};
    takeover_start(&f->takeover);
    for (int i = 0; i < MESSAGES && !f->ended; i++)
        deliver_message(f);
    takeover_stop(&f->takeover);
}

/* ---- using the files as a start does ---- */

static void use(struct quorum_files *d, struct image **image)
{
    int64_t from = d->newest.offset;

    if (replay(d, image))
        return;
    (void)(quorum_files_truncate(d, from + (log_end(d->log) - from) / 2) == E_OK);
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

    if (f->flags & TAKE_OVER)
        take_over(loop, f);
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
    test_random_init(&f.random, crc32c(0, data, len));
    for (int i = 0; i < n; i++) {
        size_t size;
        uint8_t *p = stored_edited(files, i, n, slice_of(data + 1, len - 1), &size);
        if ((data[0] & REPAIR) && strstr(files[i].path, STORED_BATCHES_FILE))
            size = 0; /* it would keep the changed batches from being decoded */
        if ((data[0] & REPAIR) && (strstr(files[i].path, ".log") || strstr(files[i].path, ".checkpoint")))
            fuzz_batches_repair(p, size, 4);
        if ((data[0] & REPAIR_STATE) && strstr(files[i].path, "weir-quorum-state"))
            repair_state_checksum(p, size);
        planted_bug(files[i].path, p, size);
        if ((data[0] & TAKE_OVER) || !strstr(files[i].path, "/" KAFKA_STATE_FILE))
            ASSERT(sim_file_put(sim, NODE, files[i].path, p, size) == E_OK);
        if (strstr(files[i].path, ".checkpoint"))
            f.snapshot = slice_of(p, size);
        else
            free(p);
    }
    ASSERT(sim_call(sim, f.io, LOOP_DISK, run, &f));
    sim_drop(sim);
    free(f.snapshot.p);
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    return max > 0 && seed % 2 == 0 ? generate_edits(data, max, seed) : LLVMFuzzerMutate(data, len, max);
}
