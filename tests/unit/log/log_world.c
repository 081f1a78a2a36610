#include "tests/unit/log/log_world.h"
#include "log/manifest_file.h"
#include "log/producers/marker.h"
#include "log/read.h"
#include "log/sync.h"

void world_config(struct log_world *w)
{
    log_config_init(&w->config);
    w->config.segment_bytes = 2000;
    w->config.index_interval_bytes = 200;
    w->config.file_delete_delay_ms = 0;
    w->config.retention_ms = -1;
}

static void dir_failed(void *arg, struct log_dir *dir)
{
    (void)dir;
    ((struct log_world *)arg)->offline++;
}

static bool reindex(void *arg, struct log *log)
{
    ((struct log_world *)arg)->reindexed++;
    CHECK_OK(log_reindex(log));
    return true;
}

static void warm(struct log_range *r)
{
    if (r->file)
        CHECK_OK(file_warm(r->file, r->at, r->len));
    log_range_drop(r);
}

enum err world_read(struct log *log, int64_t offset, const struct log_limits *limits, struct log_range *out)
{
    enum err err;

    while ((err = log_read(log, offset, limits, out)) == E_COLD || err == E_PENDING)
        warm(out);
    return err;
}

static void take_tip(void *arg, struct uuid topic_id, int32_t partition, const struct manifest_tip *tip)
{
    ((struct log_start *)arg)->tip = *tip;
}

enum err world_start(struct log_world *w, struct io *io)
{
    struct log_env_config config = {.io = io,
                                    .files_max = 6,
                                    .index_pages_max = 4,
                                    .producer_expiration_ms =
                                        w->transactions || w->idempotent ? INT64_MAX : 86400000,
                                    .never_wait = w->never_wait,
                                    .failed = dir_failed,
                                    .needs_reindex = reindex,
                                    .arg = w};
    struct uuid id = {{1, 2, 3}};
    struct log_start from = {.start = -1, .hw = w->hw, .is_replicated = w->replicated};
    struct checkpoint points;
    enum err err;

    w->io = io;
    w->codecs = codec_cache_new(io_heap(io));
    config.codecs = w->codecs;
    w->env = log_env_new(&config);
    w->dir = log_env_dir(w->env, WORLD_DIR);
    w->log = NULL;
    w->offline = 0;
    err = dir_make(io, WORLD_DIR);
    if (err == E_EXISTS)
        err = E_OK;
    if (!err)
        err = dir_sync(io, ".");
    if (!err)
        err = log_dir_last_run_read(io, WORLD_DIR, &from.past);
    checkpoint_init(&points, io_heap(io), 1);
    if (!err)
        err = checkpoint_load(&points, io, WORLD_DIR, CHECKPOINT_RECOVERY);
    from.recovery_point = checkpoint_get(&points, SLICE("events"), 0);
    checkpoint_drop(&points);
    if (from.recovery_point < 0)
        from.recovery_point = 0;
    if (!err && (err = manifest_checkpoint_load(io, WORLD_DIR, take_tip, &from)) == E_MALFORMED)
        err = E_OK;
    if (!err)
        err = log_dir_mark_running(io, WORLD_DIR, &from.past);
    if (!err)
        err = log_open(w->env, w->dir, WORLD_LOG, &id, &w->config, &from, &w->log);
    return err;
}

enum err world_checkpoint(struct log_world *w)
{
    struct checkpoint points;
    struct bytes tips;
    enum err err;

    bytes_init(&tips, io_heap(w->io));
    manifest_checkpoint_add(&tips, (struct uuid){{1, 2, 3}}, 0, log_manifest_tip(w->log));
    err = manifest_checkpoint_save(w->io, WORLD_DIR, bytes_slice(&tips));
    bytes_drop(&tips);
    checkpoint_init(&points, io_heap(w->io), 1);
    checkpoint_set(&points, SLICE("events"), 0, log_recovery_point(w->log));
    if (!err)
        err = checkpoint_save(&points, w->io, WORLD_DIR, CHECKPOINT_RECOVERY);
    checkpoint_drop(&points);
    return err;
}

void world_remove_manifest(struct log_world *w)
{
    CHECK_OK(manifest_remove_before(w->io, WORLD_DIR "/" WORLD_LOG, INT64_MAX));
    CHECK_OK(dir_sync(w->io, WORLD_DIR "/" WORLD_LOG));
}

void world_drop(struct log_world *w)
{
    if (w->log)
        log_abandon(w->log);
    w->log = NULL;
    log_env_drop(w->env);
    codec_cache_drop(w->codecs);
}

enum err world_stop(struct log_world *w)
{
    enum err err = log_finish(&w->log, 1);

    if (!err)
        err = world_checkpoint(w);
    if (!err)
        err = log_dir_mark_clean(w->io, WORLD_DIR, 7, (struct uuid){{0}}, true);
    world_drop(w);
    return err;
}

/* ---- the model ---- */

int64_t world_time(int i)
{
    return WORLD_T0 + (int64_t)i * 10;
}

void world_batch(struct heap *h, int i, int64_t base, struct bytes *out)
{
    struct batch_record r[3];
    struct batch_spec s;
    uint8_t value[160];

    batch_spec_init(&s);
    for (size_t k = 0; k < sizeof value; k++)
        value[k] = (uint8_t)(i * 7 + (int)k);
    for (int k = 0; k < 3; k++)
        r[k] = (struct batch_record){.timestamp = world_time(i),
                                     .key = slice_of(&i, sizeof i),
                                     .value = slice_of(value, 20 + (size_t)(i * 13 % 140))};
    s.base_offset = base;
    s.leader_epoch = i / 50;
    s.v = r;
    s.n = 1 + i % 3;
    bytes_init(out, h);
    batch_build(NULL, &s, out);
}

/* The role of batch i: plain data, data of a transaction, or a transaction marker. Producer 3 has long transactions. */
struct txn_step {
    int64_t producer; /* -1: none */
    bool marker, commit;
};

static struct txn_step txn_step(int i)
{
    static const int8_t producer[10] = {1, 2, 0, 1, 2, 2, 0, 1, 1, 0};

    if (i % 60 == 12 || i % 60 == 42)
        return (struct txn_step){.producer = 3, .marker = i % 60 == 42, .commit = i / 60 % 2};
    if (producer[i % 10] == 0)
        return (struct txn_step){.producer = -1};
    return (struct txn_step){
        .producer = producer[i % 10], .marker = i % 10 == 5 || i % 10 == 8, .commit = i / 10 % 3 == 1};
}

/* Returns the index of the marker that ended the transaction of batch i, or -1 if the transaction is open. */
static int txn_marker(const struct log_world *w, int i)
{
    int64_t producer = txn_step(i).producer;

    for (; i < w->n; i++)
        if (txn_step(i).producer == producer && txn_step(i).marker)
            return i;
    return -1;
}

static bool txn_aborted(const struct log_world *w, int i)
{
    int marker = txn_step(i).producer >= 0 && !txn_step(i).marker ? txn_marker(w, i) : -1;

    return marker >= 0 && !txn_step(marker).commit;
}

static void txn_batch(struct heap *h, int i, int64_t base, struct bytes *out)
{
    struct txn_step step = txn_step(i);
    struct marker m = {.producer_id = step.producer, .commit = step.commit, .coordinator_epoch = 4};
    struct batch_record r[3];
    struct batch_spec s;
    struct batch_view v;
    uint8_t value[160] = {0};

    bytes_init(out, h);
    if (step.marker) {
        marker_build(&m, world_time(i), out);
    } else {
        batch_spec_init(&s);
        for (int k = 0; k < 3; k++)
            r[k] = (struct batch_record){.timestamp = world_time(i),
                                         .key = slice_of(&i, sizeof i),
                                         .value = slice_of(value, 20 + (size_t)(i * 13 % 140))};
        s.producer_id = step.producer;
        s.producer_epoch = 0;
        s.attributes = step.producer >= 0 ? BATCH_TRANSACTIONAL : 0;
        s.v = r;
        s.n = 1 + i % 3;
        batch_build(NULL, &s, out);
    }
    CHECK_OK(batch_view(bytes_slice(out), &v));
    batch_base_offset_set(&v, base);
}

/* The timestamp of batch i. Idempotent producers have skewed clocks. */
static int64_t time_of(const struct log_world *w, int i)
{
    return world_time(i) + (w->idempotent ? (i % 7 == 3) * 95 - (i % 11 == 5) * 70 : 0);
}

/* The producer id of batch i. Producer 4 writes rarely. */
static int64_t idempotent_producer(int i)
{
    return i % 100 == 7 ? 4 : 1 + i * 7 % 3;
}

static void idempotent_batch(const struct log_world *w, int i, int64_t base, int32_t sequence,
                             struct bytes *out)
{
    struct batch_record r[3];
    struct batch_spec s;

    batch_spec_init(&s);
    for (int k = 0; k < 3; k++)
        r[k] = (struct batch_record){.timestamp = time_of(w, i), .value = slice_of(&i, sizeof i)};
    s.base_offset = base;
    s.producer_id = idempotent_producer(i);
    s.producer_epoch = 0;
    s.base_sequence = sequence;
    s.v = r;
    s.n = 1 + i % 3;
    bytes_init(out, io_heap(w->io));
    batch_build(NULL, &s, out);
}

static void batch_of(const struct log_world *w, struct heap *h, int i, int64_t base, struct bytes *out)
{
    struct batch_view v;

    if (w->transactions)
        txn_batch(h, i, base, out);
    else if (w->idempotent)
        idempotent_batch(w, i, base, w->sequence[i], out);
    else
        world_batch(h, i, base, out);
    CHECK_OK(batch_view(bytes_slice(out), &v));
    batch_leader_epoch_set(&v, w->epoch[i]);
}

static int records_of(const struct log_world *w, int i)
{
    return w->transactions && txn_step(i).marker ? 1 : 1 + i % 3;
}

static int producer_last(const struct log_world *w, int64_t producer)
{
    int i = w->n - 1;

    while (i >= 0 && idempotent_producer(i) != producer)
        i--;
    return i;
}

static int32_t sequence_next(const struct log_world *w, int64_t producer)
{
    int last = producer_last(w, producer);

    return last < 0 ? 0 : w->sequence[last] + records_of(w, last);
}

enum err world_append(struct log_world *w)
{
    struct log_append a = {.origin = w->transactions ? LOG_FROM_COORDINATOR : LOG_FROM_CLIENT,
                           .now_ms = io_wall_ms(w->io)};
    struct bytes b;
    enum err err;
    int i = w->n;

    CHECK(i < WORLD_BATCHES_MAX);
    a.leader_epoch = w->epoch[i] = WORLD_BATCHES_MAX * w->terms + i / 50;
    w->sequence[i] = sequence_next(w, idempotent_producer(i));
    batch_of(w, io_heap(w->io), i, 0, &b);
    a.bytes = bytes_slice(&b);
    w->base[i] = log_end(w->log);
    w->base[i + 1] = w->base[i] + records_of(w, i);
    w->n = i + 1;
    w->attempted = w->base[i + 1];
    err = log_append(w->log, &a);
    bytes_drop(&b);
    if (err) {
        w->n = i;
        return err;
    }
    CHECK_EQ(a.base_offset, w->base[i]);
    CHECK_EQ(a.last_offset, w->base[i + 1] - 1);
    CHECK_EQ(a.max_timestamp, time_of(w, i));
    CHECK_EQ(log_end(w->log), w->base[i + 1]);
    w->written = w->attempted;
    return E_OK;
}

enum err world_sync(struct log_world *w, enum log_sync_how how)
{
    enum err err = log_sync(&w->log, 1, how);

    if (!err && log_synced(w->log) > w->promised)
        w->promised = log_synced(w->log);
    return err;
}

void world_adopt_end(struct log_world *w)
{
    int64_t end = log_end(w->log);

    if (w->attempted == end && w->base[w->n] < end)
        w->n++; /* the append reached the file but never returned success */
    while (w->n > 0 && w->base[w->n] > end)
        w->n--;
    CHECK_EQ(w->n == 0 ? 0 : w->base[w->n], end);
    w->written = w->attempted = end;
}

void world_verify_producers(struct log_world *w)
{
    for (int64_t producer = 1; producer <= 4; producer++) {
        int last = producer_last(w, producer);
        struct log_append a = {.now_ms = io_wall_ms(w->io)};
        struct bytes b;

        if (last < 0 || w->base[last] < log_start(w->log))
            continue;
        for (int i = last, n = 0; i >= 0 && n < PRODUCER_BATCHES_MAX && w->base[i] >= log_start(w->log);
             i--) {
            if (idempotent_producer(i) != producer)
                continue;
            idempotent_batch(w, i, 0, w->sequence[i], &b);
            a.bytes = bytes_slice(&b);
            CHECK_OK(log_append(w->log, &a));
            CHECK(a.duplicate);
            CHECK_EQ(a.base_offset, w->base[i]);
            bytes_drop(&b);
            n++;
        }
        idempotent_batch(w, last, 0, sequence_next(w, producer) + 1, &b);
        a.bytes = bytes_slice(&b);
        CHECK_EQ(log_append(w->log, &a), E_OUT_OF_ORDER_SEQUENCE_NUMBER);
        bytes_drop(&b);
    }
}

static void verify_range(struct log_world *w, const struct log_range *r, int i)
{
    struct heap *h = io_heap(w->io);
    uint8_t *got = heap_alloc(h, r->len);
    struct bytes want;
    size_t n;

    CHECK_OK(file_read(r->file, r->at, got, r->len, &n));
    CHECK_EQ(n, r->len);
    for (size_t at = 0; at < n; i++) {
        CHECK(i < w->n);
        batch_of(w, h, i, w->base[i], &want);
        size_t len = min(want.len, n - at);

        CHECK(memcmp(got + at, want.p, len) == 0);
        at += len;
        bytes_drop(&want);
    }
    heap_free(h, got);
}

void world_verify_aborted(struct log_world *w, int i, size_t max_bytes)
{
    struct aborted_list aborted = {.heap = io_heap(w->io)};
    struct log_limits limits = {
        .up_to = log_end(w->log), .max_bytes = max_bytes, .min_one = true, .aborted = &aborted};
    struct log_range r;
    int64_t len;

    CHECK_OK(world_read(w->log, w->base[i], &limits, &r));
    for (len = (int64_t)r.len; len > 0; i++) {
        struct txn_step step = txn_step(i);
        struct bytes b;
        bool drops = false;

        for (int k = 0; k < aborted.n; k++)
            drops |= aborted.v[k].producer_id == step.producer && aborted.v[k].first <= w->base[i] &&
                     aborted.v[k].last > w->base[i];
        CHECK_EQ(drops, txn_aborted(w, i));
        txn_batch(io_heap(w->io), i, w->base[i], &b);
        len -= (int64_t)b.len;
        bytes_drop(&b);
    }
    heap_free(aborted.heap, aborted.v);
    log_range_drop(&r);
}

void world_replicated(struct log_world *w, int64_t hw)
{
    int64_t first = hw, stable = log_last_stable(w->log, hw);

    CHECK(hw >= w->hw);
    w->hw = hw;
    for (int i = 0; i < w->n && first == hw; i++) {
        int marker = txn_step(i).producer >= 0 && !txn_step(i).marker ? txn_marker(w, i) : i;

        if (w->base[i] < hw && (marker < 0 || w->base[marker] >= hw))
            first = w->base[i];
    }
    first = first < log_start(w->log) ? log_start(w->log) : first;
    if (hw == log_end(w->log) && log_start(w->log) == 0)
        CHECK_EQ(stable, first);
    else /* after a restart the last stable offset may lag for a while */
        CHECK(stable <= first || log_start(w->log) > 0);
}

/* Each epoch ends where the next one begins. */
static void verify_epochs(const struct log_world *w)
{
    for (int i = 0, next; i < w->n; i = next) {
        struct epoch_end e = log_epoch_end(w->log, w->epoch[i]);

        for (next = i + 1; next < w->n && w->epoch[next] == w->epoch[i]; next++)
            ;
        if (w->base[next] <= log_start(w->log))
            continue;
        CHECK_EQ(e.epoch, w->epoch[i]);
        CHECK_EQ(e.end, w->base[next]);
    }
}

/* The first batch in the log that isn't older than batch i. */
static int first_at(const struct log_world *w, int i)
{
    int first = i > 20 ? i - 20 : 0; /* the clock skew spans at most 20 batches */

    while (w->base[first] < log_start(w->log) || time_of(w, first) < time_of(w, i) - 3)
        first++;
    return first;
}

void world_verify(struct log_world *w)
{
    int64_t end = log_end(w->log);
    struct log_range r;

    verify_epochs(w);
    for (int i = 0; i < w->n; i++) {
        if (w->base[i + 1] <= log_start(w->log) || w->base[i] >= end)
            continue;
        for (int64_t o = w->base[i]; o < w->base[i + 1]; o++) {
            struct log_limits limits = {.up_to = end, .max_bytes = (size_t)(o * 97 % 900), .min_one = true};

            if (o < log_start(w->log))
                continue;
            if (w->damaged == i && i > 0) {
                CHECK_EQ(world_read(w->log, o, &limits, &r), E_CORRUPT_MESSAGE);
                continue;
            }
            CHECK_OK(world_read(w->log, o, &limits, &r));
            CHECK(r.len > 0);
            CHECK_EQ(r.base_offset, w->base[i]);
            verify_range(w, &r, i);
            log_range_drop(&r);
        }
        if (w->transactions && w->base[i] >= log_start(w->log))
            world_verify_aborted(w, i, (size_t)(i * 97 % 900));
        if (w->base[i] >= log_start(w->log) && (w->damaged != i || i == 0)) {
            int first = first_at(w, i);
            struct log_at at;

            at = world_search(w->log, time_of(w, i) - 3, end);
            CHECK_EQ(at.offset, w->base[first]);
            CHECK_EQ(at.timestamp, time_of(w, first));
            CHECK_EQ(at.leader_epoch, w->epoch[first]);
        }
    }
    struct log_limits limits = {.up_to = end, .max_bytes = 100, .min_one = true};

    CHECK_OK(world_read(w->log, end, &limits, &r));
    CHECK_EQ(r.len, 0);
    CHECK_EQ(world_read(w->log, end + 1, &limits, &r), E_OFFSET_OUT_OF_RANGE);
}

struct log_at world_search(struct log *log, int64_t timestamp, int64_t up_to)
{
    struct log_search s = {.timestamp = timestamp, .largest = timestamp == WORLD_LARGEST, .up_to = up_to};
    enum err err;

    while ((err = log_search(log, &s)) == E_COLD || err == E_PENDING)
        warm(&s.cold);
    CHECK_OK(err);
    return s.found;
}
