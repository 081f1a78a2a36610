#include "tests/unit/log/repair_world.h"
#include "broker/data/replica/repair/repair_rules.h"
#include "log/clean/clean.h"
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/read.h"
#include "log/sync.h"

enum { PIECE_BYTES = 700, PRODUCER = 7, RECORDS_MAX = 4 };

static const char *const names[] = {"events-0", "events-1"};

void repair_world_init(struct repair_world *w, struct sim *s, uint64_t seed, bool compacted)
{
    *w = (struct repair_world){.sim = s, .now_ms = 1000000, .compacted_below = {-1, -1}};
    test_random_init(&w->random, seed);
    log_config_init(&w->config);
    w->config.segment_bytes = 1500;
    w->config.index_interval_bytes = 200;
    w->config.delete_retention_ms = 0;
    w->config.cleanup_compact = compacted;
    w->config.cleanup_delete = !compacted;
    for (int key = 0; key < REPAIR_KEYS; key++)
        w->values[key] = -1;
}

enum err repair_world_open(struct repair_world *w, struct io *io, bool clean)
{
    const struct uuid id = {{1}};
    enum err err = log_dir_make(io, "data");

    if (!err)
        err = dir_sync(io, ".");
    w->io = io;
    w->codecs = codec_cache_new(io_heap(io));
    w->env = log_env_new(&(struct log_env_config){.io = io,
                                                  .codecs = w->codecs,
                                                  .files_max = 8,
                                                  .index_pages_max = 4,
                                                  .producer_expiration_ms = INT64_MAX});
    w->logs[0] = w->logs[1] = NULL;
    for (int i = 0; i < 2 && !err; i++) {
        const struct log_start from = {.start = w->start,
                                       .recovery_point = w->recovery_point[i],
                                       .tip = w->tips[i],
                                       .hw = w->base[w->n],
                                       .past.clean = clean};

        err = log_open(w->env, log_env_dir(w->env, "data"), names[i], &id, &w->config, &from, &w->logs[i]);
    }
    return err;
}

void repair_world_abandon(struct repair_world *w)
{
    for (int i = 0; i < 2; i++)
        if (w->logs[i])
            log_abandon(w->logs[i]);
    log_env_drop(w->env);
    codec_cache_drop(w->codecs);
}

void repair_world_close(struct repair_world *w)
{
    for (int i = 0; i < 2; i++) {
        CHECK_OK(log_finish(&w->logs[i], 1));
        w->recovery_point[i] = log_end(w->logs[i]);
        w->tips[i] = *log_manifest_tip(w->logs[i]);
    }
    repair_world_abandon(w);
}

/* ---- writing ---- */

static void append_to_both(struct repair_world *w, struct bytes *batch)
{
    struct batch_view v;

    CHECK_OK(batch_view(bytes_slice(batch), &v));
    batch_base_offset_set(&v, w->base[w->n]);
    batch_leader_epoch_set(&v, w->epoch);
    for (int i = 0; i < 2; i++)
        CHECK_OK(log_append(w->logs[i], &(struct log_append){.bytes = bytes_slice(batch),
                                                             .origin = LOG_FROM_LEADER,
                                                             .now_ms = w->now_ms}));
    CHECK(w->n < REPAIR_BATCHES_MAX);
    w->base[++w->n] = v.last_offset + 1;
    bytes_drop(batch);
}

static void append_records(struct repair_world *w, const int *keys, int n, bool transactional, bool counts)
{
    static uint8_t key_bytes[REPAIR_KEYS] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11};
    struct batch_record records[RECORDS_MAX];
    struct batch_spec spec;
    struct bytes batch;

    for (int i = 0; i < n; i++) {
        int key = keys[i] < 0 ? -keys[i] : keys[i];

        records[i] =
            (struct batch_record){.timestamp = w->now_ms++,
                                  .key = slice_of(&key_bytes[key], 1),
                                  .value = keys[i] < 0 ? SLICE_NULL : SLICE("a value of some length")};
        if (counts)
            w->values[key] = keys[i] < 0 ? -1 : w->base[w->n] + i;
    }
    batch_spec_init(&spec);
    spec.v = records;
    spec.n = n;
    spec.codec = w->codec;
    if (transactional) {
        spec.attributes = BATCH_TRANSACTIONAL;
        spec.producer_id = PRODUCER;
        spec.producer_epoch = 0;
        spec.base_sequence = w->sequence;
        w->sequence += n;
    }
    bytes_init(&batch, io_heap(w->io));
    batch_build(w->codecs, &spec, &batch);
    append_to_both(w, &batch);
}

void repair_world_put(struct repair_world *w, const int *keys, int n)
{
    append_records(w, keys, n, false, true);
}

static void append_random_records(struct repair_world *w, bool transactional, bool counts)
{
    int keys[RECORDS_MAX], n = 1 + (int)test_random_below(&w->random, RECORDS_MAX);
    int keys_n = test_random_below(&w->random, 4) ? 3 : REPAIR_KEYS - 1; /* some keys are seldom written */

    for (int i = 0; i < n; i++)
        keys[i] = (1 + (int)test_random_below(&w->random, (uint64_t)keys_n)) *
                  (test_random_below(&w->random, 3) ? 1 : -1);
    w->codec = test_random_below(&w->random, 4) ? CODEC_NONE : CODEC_LZ4;
    append_records(w, keys, n, transactional, counts);
}

static void append_marker(struct repair_world *w, bool commit)
{
    struct bytes batch;

    bytes_init(&batch, io_heap(w->io));
    marker_build(&(struct marker){.producer_id = PRODUCER, .commit = commit}, w->now_ms, &batch);
    append_to_both(w, &batch);
}

void repair_world_transact(struct repair_world *w, const int *keys, int n, bool commit)
{
    append_records(w, keys, n, true, commit);
    if (w->rolls_before_marker)
        repair_world_roll(w);
    append_marker(w, commit);
}

void repair_world_fill(struct repair_world *w, int n)
{
    while (n-- > 0) {
        bool commit = test_random_below(&w->random, 2);

        w->epoch += test_random_below(&w->random, 10) == 0;
        if (test_random_below(&w->random, 4)) {
            append_random_records(w, false, true);
            continue;
        }
        for (uint64_t i = 1 + test_random_below(&w->random, 3); i > 0; i--)
            append_random_records(w, true, commit);
        append_marker(w, commit);
    }
}

void repair_world_roll(struct repair_world *w)
{
    for (int i = 0; i < 2; i++)
        CHECK_OK(log_roll_durably(w->logs[i]));
}

void repair_world_compact(struct repair_world *w, int i)
{
    struct log *log = w->logs[i];
    struct clean_range range;
    struct clean *c;

    w->now_ms++;
    CHECK_OK(
        clean_find_range(log, w->compacted_below[i], log_last_stable(log, log_end(log)), w->now_ms, &range));
    if (range.from == range.upto)
        return;
    c = clean_new(log, &range, 1 << 16, w->now_ms);
    CHECK_OK(log_task_run(clean_task(c), w->now_ms));
    w->compacted_below[i] = clean_reached_offset(c);
    clean_drop(c);
}

/* ---- reading ---- */

/* Replaces `out` by whole batches from `offset` on. */
static enum err read_batches(struct log *log, int64_t offset, struct log_limits limits, struct bytes *out)
{
    struct log_range range;
    enum err err;

    limits.up_to = log_end(log);
    limits.min_one = true;
    out->len = 0;
    if ((err = log_read(log, offset, &limits, &range)) || !range.file)
        return err;
    err = file_read(range.file, range.at, bytes_more(out, range.len), range.len, &out->len);
    out->len = err ? 0 : batches_trim_partial(bytes_slice(out)).len;
    log_range_drop(&range);
    return err;
}

struct offset_range repair_world_flip(struct repair_world *w, int i, int64_t offset)
{
    struct log *log = w->logs[i];
    struct offset_range damaged;
    struct log_range range;
    struct batch_view v;
    struct bytes batch;
    char *path;

    bytes_init(&batch, io_heap(w->io));
    CHECK_OK(read_batches(log, offset, (struct log_limits){0}, &batch));
    CHECK_OK(batch_view(bytes_slice(&batch), &v));
    CHECK_OK(log_read(log, offset, &(struct log_limits){.up_to = log_end(log), .min_one = true}, &range));
    CHECK_OK(log_sync(&log, 1, LOG_SYNC_ALL));
    path = segment_path(log_segment_at(log, v.base_offset), SEGMENT_LOG, "");
    CHECK_OK(sim_file_flip(w->sim, 1, path, range.at + BATCH_CRC_FROM - 1, 1));
    damaged = (struct offset_range){v.base_offset, v.last_offset + 1};
    heap_free(io_heap(w->io), path);
    log_range_drop(&range);
    bytes_drop(&batch);
    return damaged;
}

struct offset_range repair_world_damage(struct repair_world *w, int i, int64_t offset)
{
    struct offset_range damaged = repair_world_flip(w, i, offset);

    log_note_damage(w->logs[i], damaged);
    return damaged;
}

/* ---- repairing ---- */

static enum err read_piece(struct repair_world *w, int source, int64_t offset, struct bytes *buffer,
                           struct repair_piece *out)
{
    struct log *log = w->logs[source];
    struct offset_range damage = ranges_next(log_damage(log), offset);
    struct slice rest;
    struct batch_view v;
    enum err err;

    *out = (struct repair_piece){.is_lacking = true,
                                 .end = offset < log_start(log) ? log_start(log) : damage.end};
    if (damage.first <= offset || offset < log_start(log))
        return E_OK;
    err = read_batches(log, offset, (struct log_limits){.max_bytes = PIECE_BYTES}, buffer);
    out->is_lacking = false;
    out->end = damage.first < log_end(log) ? damage.first : log_end(log);
    for (rest = out->batches = bytes_slice(buffer); !batch_next(&rest, &v);)
        out->end = v.last_offset + 1;
    if (w->tamper)
        w->tamper(out);
    return err == E_CORRUPT_MESSAGE ? E_OK : err;
}

enum err repair_world_run_pass(struct repair_world *w, int i, const struct repair_order *order)
{
    struct log *log = w->logs[i];
    struct bytes buffer;
    struct repair *r;
    enum err err = repair_prepare(log, order);

    if (err)
        return err;
    bytes_init(&buffer, io_heap(w->io));
    r = repair_new(log, order);
    while ((err = log_task_advance(repair_task(r), w->now_ms)) == E_PENDING) {
        struct repair_piece piece;
        int64_t offset;
        int source;

        if (repair_needs(r, &source, &offset) && read_piece(w, 1 - i, offset, &buffer, &piece))
            log_task_cancel(repair_task(r));
        else if (repair_needs(r, &source, &offset))
            repair_supply(r, &piece);
        log_task_work(repair_task(r));
    }
    w->method = order->method;
    w->outcome = repair_outcome(r);
    if (w->outcome == OUTCOME_INSTALLED)
        err = repair_finish(r, log);
    repair_drop(r);
    bytes_drop(&buffer);
    return err == E_CANCELED ? E_OK : err;
}

static struct replica_facts describe_replica(const struct repair_world *w, int i, int64_t offset)
{
    const struct log *log = w->logs[i];

    return (struct replica_facts){.id = i,
                                  .has_answered = true,
                                  .agrees = true,
                                  .doubt = log_doubt(log),
                                  .is_damaged = log_damage(log)->n > 0,
                                  .may_be_compacted = log_was_compacted(log),
                                  .has_offset = !ranges_contain(log_damage(log), offset),
                                  .start = log_start(log),
                                  .end = log_end(log)};
}

static enum err repair_segment(struct repair_world *w, int i, struct offset_range offsets)
{
    const int64_t first = ranges_next(log_damage(w->logs[i]), offsets.first).first;
    const struct replica_facts other = describe_replica(w, 1 - i, first);
    const struct repair_case c = {.own = describe_replica(w, i, first),
                                  .others = &other,
                                  .n_others = 1,
                                  .leader = i,
                                  .offsets = offsets,
                                  .skip = w->skip};
    struct repair_tries attempts = {0};
    struct repair_order order;
    int32_t source;

    while (first < offsets.end && repair_choose(&c, &attempts, &order, &source)) {
        enum err err = repair_world_run_pass(w, i, &order);

        if (err || w->outcome == OUTCOME_INSTALLED)
            return err;
        repair_note_failure(&attempts, w->outcome);
    }
    return E_OK;
}

enum err repair_world_repair(struct repair_world *w, int i)
{
    struct offset_range offsets = {.end = log_start(w->logs[i])};
    enum err err = E_OK;

    while (!err && offsets.end < log_end(w->logs[i])) {
        offsets = repair_segment_offsets(w->logs[i], offsets.end);
        err = repair_segment(w, i, offsets);
    }
    return err;
}

/* ---- checking ---- */

static bool is_aborted(const struct aborted_list *list, const struct batch_view *v)
{
    for (int i = 0; i < list->n; i++)
        if (v->attributes & BATCH_TRANSACTIONAL && list->v[i].first <= v->base_offset &&
            v->base_offset < list->v[i].last)
            return true;
    return false;
}

static void consume_batch(struct repair_world *w, const struct batch_view *v, int64_t values[REPAIR_KEYS])
{
    struct record_iter it;
    struct record r;
    enum err err;

    record_iter_open(&it, io_heap(w->io), w->codecs, v, 1 << 20);
    while (!(err = record_next(&it, &r)))
        values[r.key.p[0]] = r.value.p ? r.offset : -1;
    record_iter_close(&it);
    CHECK(err == E_EOF);
}

void repair_world_check(struct repair_world *w, int i)
{
    struct log *log = w->logs[i];
    struct aborted_list aborted = {.heap = io_heap(w->io)};
    int64_t values[REPAIR_KEYS];
    struct batch_view v;
    struct bytes batch;

    CHECK_EQ(log_damage(log)->n, 0);
    CHECK_EQ(log_end(log), w->base[w->n]);
    CHECK_EQ(log_last_stable(log, log_end(log)), log_end(log));
    for (int key = 0; key < REPAIR_KEYS; key++)
        values[key] = -1;
    bytes_init(&batch, io_heap(w->io));
    for (int64_t offset = w->start; offset < log_end(log); offset = v.last_offset + 1) {
        aborted.n = 0;
        CHECK_OK(read_batches(log, offset, (struct log_limits){.aborted = &aborted}, &batch));
        CHECK_OK(batch_view(bytes_slice(&batch), &v));
        CHECK(batch_crc_ok(&v) && (v.base_offset <= offset || w->config.cleanup_compact));
        CHECK_EQ(v.leader_epoch, epochs_at(log_epochs(log), v.last_offset));
        if (!(v.attributes & BATCH_CONTROL) && !is_aborted(&aborted, &v))
            consume_batch(w, &v, values);
    }
    for (int key = 0; key < REPAIR_KEYS; key++)
        CHECK_EQ(values[key], w->values[key]);
    vector_drop(aborted.heap, &aborted);
    bytes_drop(&batch);
}

void repair_world_check_equal(struct repair_world *w)
{
    struct bytes batches[2];

    for (int i = 0; i < 2; i++) {
        repair_world_check(w, i);
        bytes_init(&batches[i], io_heap(w->io));
    }
    for (int b = 0; b < w->n; b++) {
        for (int i = 0; i < 2; i++)
            CHECK_OK(read_batches(w->logs[i], w->base[b], (struct log_limits){0}, &batches[i]));
        CHECK(slice_eq(bytes_slice(&batches[0]), bytes_slice(&batches[1])));
    }
    for (int i = 0; i < 2; i++)
        bytes_drop(&batches[i]);
}
