#include "tests/unit/log/clean_world.h"
#include "log/log_internal.h"
#include "log/read.h"
#include "log/sync.h"
#include <limits.h>
#include <stdio.h>

enum { BATCH_RECORDS_MAX = 8 };

void clean_world_init(struct clean_world *w, struct clean_world_record *records, uint64_t seed)
{
    *w = (struct clean_world){.records = records, .now_ms = 1000000, .checkpoint = -1};
    test_random_init(&w->random, seed);
    log_config_init(&w->config);
    w->config.segment_bytes = 1500;
    w->config.index_interval_bytes = 200;
    w->config.cleanup_compact = true;
    w->config.cleanup_delete = false;
    w->config.min_cleanable_dirty_ratio = 0;
    w->config.delete_retention_ms = 5000;
    w->config.file_delete_delay_ms = 1000;
}

enum err clean_world_open(struct clean_world *w, struct io *io)
{
    const struct uuid id = {.b = {1, 2, 3}};
    struct log_start from = {
        .recovery_point = w->recovery, .start = -1, .past = {.broker_epoch = -1, .same_boot = w->same_boot}};
    struct log_env_config config = {
        .io = io, .files_max = 4, .index_pages_max = 4, .producer_expiration_ms = INT64_MAX};

    w->io = io;
    w->log = NULL;
    w->codecs = config.codecs = codec_cache_new(io_heap(io));
    w->env = log_env_new(&config);
    enum err err = dir_make(io, "d");
    if (err == E_EXISTS)
        err = E_OK;
    if (!err)
        err = dir_sync(io, ".");
    return err ? err : log_open(w->env, log_env_dir(w->env, "d"), "t-0", &id, &w->config, &from, &w->log);
}

void clean_world_reopen(struct clean_world *w)
{
    CHECK_OK(clean_world_open(w, w->io));
    CHECK(log_end(w->log) >= (w->same_boot ? w->n : w->synced) && log_end(w->log) <= w->n);
    w->n = log_end(w->log);
    if (w->checkpoint > w->n) /* as the cleaner does (clean/choose.h) */
        w->checkpoint = -1;
}

void clean_world_maintenance(struct clean_world *w)
{
    switch (test_random_below(&w->random, 3)) {
    case 0:
        CHECK_OK(log_sync(&w->log, 1, LOG_SYNC_DATA));
        w->synced = log_synced(w->log);
        break;
    case 1:
        CHECK_OK(log_sync(&w->log, 1, LOG_SYNC_ALL));
        w->synced = log_synced(w->log);
        w->recovery = log_recovery_point(w->log);
        break;
    default:
        w->now_ms += (int64_t)test_random_below(&w->random, 6000);
        (void)log_env_run_due(w->env, w->now_ms);
    }
}

void clean_world_abandon(struct clean_world *w)
{
    if (w->log)
        log_abandon(w->log);
    log_env_drop(w->env);
    codec_cache_drop(w->codecs);
}

enum err clean_world_close(struct clean_world *w)
{
    enum err err = log_close(w->log);

    w->log = NULL;
    w->recovery = err ? w->recovery : w->n;
    clean_world_abandon(w);
    return err;
}

static void generate_records(struct clean_world *w, int n, int keys, struct batch_record *v, char text[][32])
{
    for (int i = 0; i < n; i++) {
        struct clean_world_record *r = &w->records[w->n + i];
        *r = (struct clean_world_record){.key = (int)test_random_below(&w->random, (uint64_t)keys),
                                         .value = test_random_below(&w->random, 5) ? w->n + i : -1,
                                         .timestamp = w->now_ms + i};
        (void)snprintf(text[2 * i], 32, "key-%d", r->key);
        (void)snprintf(text[2 * i + 1], 32, "value-%lld", (long long)r->value);
        v[i] = (struct batch_record){.timestamp = r->timestamp,
                                     .key = SLICE(text[2 * i]),
                                     .value = r->value < 0 ? SLICE_NULL : SLICE(text[2 * i + 1])};
    }
}

enum err clean_world_append(struct clean_world *w, int n, int keys)
{
    struct batch_record v[BATCH_RECORDS_MAX];
    char text[2 * BATCH_RECORDS_MAX][32];
    struct batch_spec spec;
    struct bytes out;

    CHECK(n <= BATCH_RECORDS_MAX && w->n + n <= CLEAN_WORLD_RECORDS);
    generate_records(w, n, keys, v, text);
    batch_spec_init(&spec);
    /* One batch in four comes from an idempotent producer. Compaction must keep that producer's last batch. */
    if (test_random_below(&w->random, 4) == 0 && !w->has_no_producer) {
        spec.producer_id = 77;
        spec.producer_epoch = 0;
        spec.base_sequence = w->sequence;
    }
    spec.codec = w->codec;
    spec.v = v;
    spec.n = n;
    bytes_init(&out, io_heap(w->io));
    batch_build(w->codecs, &spec, &out);
    struct log_append a = {.bytes = bytes_slice(&out), .origin = LOG_FROM_CLIENT, .now_ms = w->now_ms};
    enum err err = log_append(w->log, &a);
    bytes_drop(&out);
    if (err)
        return err;
    CHECK(!a.duplicate && a.base_offset == w->n);
    w->n += n;
    w->sequence += spec.producer_id >= 0 ? n : 0;
    w->now_ms += 10;
    return E_OK;
}

enum err clean_world_fill(struct clean_world *w, int batches, int keys)
{
    enum err err = E_OK;

    for (int i = 0; i < batches && !err; i++)
        err = clean_world_append(w, 1 + (int)test_random_below(&w->random, BATCH_RECORDS_MAX), keys);
    return err;
}

enum err clean_world_find_range(struct clean_world *w, int64_t stable_end, struct clean_range *range)
{
    struct log_task timestamps;
    enum err err = clean_find_range(w->log, w->checkpoint, stable_end, w->now_ms, range);

    if (err != E_COLD)
        return err;
    clean_load_timestamps(&timestamps, w->log);
    err = log_task_run(&timestamps, w->now_ms);
    return err ? err : clean_find_range(w->log, w->checkpoint, stable_end, w->now_ms, range);
}

enum err clean_world_step(struct clean_world *w, struct clean *c)
{
    enum err err = log_task_advance(clean_task(c), w->now_ms);

    if (err == E_PENDING)
        log_task_work(clean_task(c));
    return err;
}

enum err clean_world_clean(struct clean_world *w, uint64_t map_bytes)
{
    struct clean_range range;
    enum err err = clean_world_find_range(w, log_end(w->log), &range);

    if (err || !range.due)
        return err;
    struct clean *c = clean_new(w->log, &range, map_bytes, w->now_ms);
    err = log_task_run(clean_task(c), w->now_ms);
    if (!err)
        w->checkpoint = clean_reached_offset(c);
    clean_drop(c);
    return err;
}

/* ---- checks ---- */

struct seen {
    int64_t last[CLEAN_WORLD_KEYS]; /* offset of the last record of each key that was read; -1: none */
    int64_t next;                   /* lowest offset that the next record may have */
};

static void check_record(struct clean_world *w, const struct record *r, struct seen *seen)
{
    char text[32];

    CHECK(r->offset >= seen->next && r->offset < w->n);
    seen->next = r->offset + 1;
    const struct clean_world_record *m = &w->records[r->offset];
    (void)snprintf(text, sizeof(text), "key-%d", m->key);
    CHECK(slice_eq(r->key, SLICE(text)));
    (void)snprintf(text, sizeof(text), "value-%lld", (long long)m->value);
    CHECK(m->value < 0 ? !r->value.p : slice_eq(r->value, SLICE(text)));
    CHECK_EQ(r->timestamp, m->timestamp);
    seen->last[m->key] = r->offset;
}

/* True if no later record below `end` has the same key as the record at `offset`. */
static bool is_last(const struct clean_world *w, int64_t offset, int64_t end)
{
    for (int64_t o = offset + 1; o < end; o++)
        if (w->records[o].key == w->records[offset].key)
            return false;
    return true;
}

static void check_batch(struct clean_world *w, const struct batch_view *v, struct seen *seen,
                        int64_t clean_to, bool *present)
{
    struct record_iter it;
    struct record r;
    enum err err;

    CHECK(batch_crc_ok(v) && v->base_offset >= seen->next);
    record_iter_open(&it, io_heap(w->io), w->codecs, v, 1 << 20);
    while (!(err = record_next(&it, &r))) {
        check_record(w, &r, seen);
        present[r.offset] = true;
        CHECK(r.offset >= clean_to || is_last(w, r.offset, clean_to));
    }
    record_iter_close(&it);
    CHECK_EQ(err, E_EOF);
    seen->next = v->last_offset + 1;
}

static void check_range(struct clean_world *w, const struct log_range *range, struct seen *seen,
                        int64_t clean_to, bool *present)
{
    struct batch_view v;
    struct bytes all;
    size_t got;

    bytes_init(&all, io_heap(w->io));
    CHECK_OK(file_read(range->file, range->at, bytes_more(&all, range->len), range->len, &got));
    CHECK_EQ(got, range->len);
    struct slice rest = bytes_slice(&all);
    while (rest.len > 0) {
        CHECK_OK(batch_next(&rest, &v));
        check_batch(w, &v, seen, clean_to, present);
    }
    bytes_drop(&all);
}

/* Checks that the batches of segment i lie between its base offset and the next segment's, and that its index points to them. */
static void check_segment(struct clean_world *w, uint32_t i)
{
    struct segment *s = w->log->segments[i];
    struct segment_walk walk;
    struct batch_view v;
    struct index_row row;
    int64_t next = s->base;
    enum err err;

    CHECK_OK(segment_walk_open(&walk, s, 4096));
    for (int64_t at = 0; !(err = segment_walk_head(&walk, &v)); at = walk.at) {
        CHECK(v.base_offset >= next && v.last_offset < log_segment_end(w->log, i));
        next = v.last_offset + 1;
        CHECK_OK(index_floor(s, v.last_offset, &row));
        CHECK(row.at <= at && row.offset <= v.last_offset && (row.offset < v.last_offset || row.at == at));
    }
    segment_walk_close(&walk);
    CHECK_EQ(err, E_EOF);
}

void clean_world_check(struct clean_world *w, int64_t clean_to, int64_t whole_from)
{
    static bool present[CLEAN_WORLD_RECORDS];
    struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1 << 20, .min_one = true};
    struct seen seen = {.next = 0};
    struct log_range range;

    memset(present, 0, sizeof(present));
    for (int key = 0; key < CLEAN_WORLD_KEYS; key++)
        seen.last[key] = -1;
    CHECK_EQ(log_end(w->log), w->n);
    for (uint32_t i = 0; i < w->log->segments_n; i++)
        check_segment(w, i);
    for (int64_t at = log_start(w->log); at < w->n; at = seen.next) {
        CHECK_OK(log_read(w->log, at, &limits, &range));
        if (range.len == 0)
            break; /* no records remain after `at` */
        check_range(w, &range, &seen, clean_to, present);
        log_range_drop(&range);
        CHECK(seen.next > at);
    }
    for (int64_t o = log_start(w->log); o < w->n; o++) {
        bool last = is_last(w, o, w->n);
        CHECK(present[o] || (!last && o < whole_from) || (last && w->records[o].value < 0 && o < whole_from));
    }
    for (int key = 0; key < CLEAN_WORLD_KEYS; key++)
        CHECK(seen.last[key] < 0 || is_last(w, seen.last[key], w->n)); /* no old value reappears */
}
