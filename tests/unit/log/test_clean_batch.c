#include "log/clean/batch.h"
#include "tests/check.h"
#include <limits.h>
#include <stdio.h>

struct fixture {
    struct heap *heap;
    struct codec_cache *codecs;
    struct clean_map map;
    struct producers producers;
    struct bytes in, out;
    struct epochs epochs;
    struct clean_rules rules;
    bool obsolete; /* stands in for the result of clean_txns_visit() */
};

static void fixture_open(struct fixture *b)
{
    static const uint64_t key[2] = {1, 2};

    b->heap = heap_new(true);
    b->obsolete = false;
    b->codecs = codec_cache_new(b->heap);
    clean_map_open(&b->map, b->heap, 0, 0, 1 << 20, key);
    producers_init(&b->producers, b->heap, 1);
    epochs_init(&b->epochs, b->heap);
    (void)epochs_assign(&b->epochs, 4, 0);
    bytes_init(&b->in, b->heap);
    bytes_init(&b->out, b->heap);
    b->rules = (struct clean_rules){.heap = b->heap,
                                    .codecs = b->codecs,
                                    .map = &b->map,
                                    .producers = &b->producers,
                                    .epochs = &b->epochs,
                                    .map_end = 1000,
                                    .upto = 1000,
                                    .now_ms = 50000,
                                    .delete_retention_ms = 100,
                                    .record_max = 1 << 20};
}

static void fixture_close(struct fixture *b)
{
    clean_map_drop(&b->map);
    producers_drop(&b->producers);
    epochs_drop(&b->epochs);
    bytes_drop(&b->in);
    bytes_drop(&b->out);
    codec_cache_drop(b->codecs);
    CHECK_EQ(heap_used(b->heap), 0);
    heap_drop(b->heap);
}

/* Builds a batch from strings: "key=value", "key" for a tombstone, "=value" for a null key. Timestamps count up from 2000. */
static struct batch_view make_batch(struct fixture *b, int64_t base, int64_t producer, enum codec codec,
                                    int n, const char *const *words)
{
    static const struct batch_header header = {.key = {(uint8_t *)"h", 1}, .value = {(uint8_t *)"", 0}};
    struct batch_record v[16];
    struct batch_spec spec;
    struct batch_view view;

    for (int i = 0; i < n; i++) {
        const char *eq = strchr(words[i], '=');
        size_t key = eq ? (size_t)(eq - words[i]) : strlen(words[i]);
        v[i] = (struct batch_record){.timestamp = 2000 + i, .headers = &header, .headers_n = i & 1};
        v[i].key = key ? slice_of(words[i], key) : SLICE_NULL;
        v[i].value = eq ? SLICE(eq + 1) : SLICE_NULL;
    }
    batch_spec_init(&spec);
    spec.base_offset = base;
    spec.leader_epoch = 4;
    spec.producer_id = producer;
    spec.producer_epoch = producer < 0 ? -1 : 3;
    spec.base_sequence = producer < 0 ? -1 : 70;
    spec.codec = codec;
    spec.v = v;
    spec.n = n;
    b->in.len = 0;
    batch_build(b->codecs, &spec, &b->in);
    CHECK_OK(batch_view(bytes_slice(&b->in), &view));
    return view;
}
#define WORDS(...)                                                                                           \
    (int)(sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *)), (const char *[])                          \
    {                                                                                                        \
        __VA_ARGS__                                                                                          \
    }

static void map_put(struct fixture *b, const char *key, int64_t offset)
{
    CHECK(clean_map_put(&b->map, SLICE(key), offset));
}

/* Compacts `in` into `out`. Returns false if the whole batch was removed. */
static bool compact_batch(struct fixture *b, const struct batch_view *in, struct batch_view *out)
{
    int32_t kept;

    b->out.len = 0;
    CHECK_OK(clean_batch(&b->rules, in, b->obsolete, &b->out, &kept));
    if (b->out.len == 0)
        return false;
    CHECK_OK(batch_view(bytes_slice(&b->out), out));
    CHECK(out->len == b->out.len && batch_crc_ok(out) && out->count == kept);
    CHECK(out->base_offset == in->base_offset && out->last_offset == in->last_offset);
    CHECK(out->leader_epoch == 4 && out->producer_id == in->producer_id);
    CHECK(out->producer_epoch == in->producer_epoch && out->base_sequence == in->base_sequence);
    return true;
}

/* Compares the records of `v` with `want`, which lists each as "offset:key=value@timestamp+header_count". */
static void check_records(struct fixture *b, const struct batch_view *v, const char *want)
{
    struct record_iter it;
    struct record r;
    char text[512] = "";
    size_t at = 0;
    enum err err;

    record_iter_open(&it, b->heap, b->codecs, v, 1 << 20);
    while (!(err = record_next(&it, &r)))
        at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%lld:%.*s%s%.*s@%lld+%d", at ? " " : "",
                               (long long)r.offset, STR(r.key), r.value.p ? "=" : "", STR(r.value),
                               (long long)r.timestamp, r.headers_n);
    record_iter_close(&it);
    CHECK_EQ(err, E_EOF);
    CHECK_STR(text, want);
}

/* If empty batches aren't allowed, the last batch of a segment keeps a tombstone, even after the tombstone's delete horizon. */
TEST(clean_batch, a_tombstone_stays_instead_of_an_empty_batch)
{
    struct fixture b;
    struct batch_view v;
    int32_t kept;

    fixture_open(&b);
    b.rules.no_empty_batches = true;
    b.rules.upto = 12;
    map_put(&b, "a", 500);
    v = make_batch(&b, 10, -1, CODEC_NONE, WORDS("a=0", "a=1"));
    for (int round = 0; round < 4; round++, b.rules.now_ms += 1000) {
        b.out.len = 0;
        CHECK_OK(clean_batch(&b.rules, &v, false, &b.out, &kept));
        b.in.len = 0;
        bytes_add(&b.in, b.out.p, b.out.len);
        CHECK_OK(batch_view(bytes_slice(&b.in), &v));
        CHECK(v.base_offset == 10 && v.last_offset == 11 && batch_crc_ok(&v));
        check_records(&b, &v, "10:a@2000+0");
        clean_map_drop(&b.map); /* the later record is no longer in the dirty part */
        clean_map_open(&b.map, b.heap, 0, 0, 1 << 20, (const uint64_t[2]){1, 2});
    }
    fixture_close(&b);
}

static const enum codec codecs[] = {CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD};
/* Compaction removes superseded records and records without a key. The others keep their offset, timestamp and headers, and the batch keeps
 * its codec. */
TEST_EACH(clean_batch, superseded_records_are_removed, codecs)
{
    struct fixture b;
    struct batch_view in, out;

    fixture_open(&b);
    map_put(&b, "a", 12);
    map_put(&b, "b", 500);
    map_put(&b, "c", 13);
    in = make_batch(&b, 10, 7, *row, WORDS("a=0", "b=1", "a=2", "c=3", "=4", "d=5"));
    CHECK(compact_batch(&b, &in, &out));
    CHECK_EQ(batch_codec(&out), *row);
    check_records(&b, &out, "12:a=2@2002+0 13:c=3@2003+1 15:d=5@2005+1");
    CHECK_EQ(out.max_timestamp, 2005);
    fixture_close(&b);
}

/* Compaction copies a batch byte for byte if it removes none of its records, or if the batch lies beyond the offsets being compacted. */
TEST(clean_batch, untouched_batches_stay_byte_for_byte)
{
    struct fixture b;
    struct batch_view in, out;

    fixture_open(&b);
    in = make_batch(&b, 10, -1, CODEC_NONE, WORDS("a=0", "b=1"));
    CHECK(compact_batch(&b, &in, &out));
    CHECK(slice_eq(bytes_slice(&b.in), bytes_slice(&b.out)));
    map_put(&b, "a", 999);
    in = make_batch(&b, 1000, -1, CODEC_NONE, WORDS("a=0", "=1", "a"));
    CHECK(compact_batch(&b, &in, &out));
    CHECK(slice_eq(bytes_slice(&b.in), bytes_slice(&b.out)));
    fixture_close(&b);
}

/* The first compaction of a tombstone sets its delete horizon. Later compactions keep that horizon, and remove the tombstone once it has
 * passed. */
TEST(clean_batch, tombstone_is_removed_at_its_delete_horizon)
{
    struct fixture b;
    struct batch_view in, once, twice;

    fixture_open(&b);
    in = make_batch(&b, 10, -1, CODEC_NONE, WORDS("a", "b=1"));
    CHECK(compact_batch(&b, &in, &once));
    CHECK(once.attributes & BATCH_DELETE_HORIZON);
    CHECK_EQ(once.base_timestamp, 50100);
    check_records(&b, &once, "10:a@2000+0 11:b=1@2001+1");
    b.in.len = 0;
    bytes_add(&b.in, once.p, once.len);
    CHECK_OK(batch_view(bytes_slice(&b.in), &in));
    b.rules.now_ms = 50099;
    CHECK(compact_batch(&b, &in, &twice));
    CHECK(slice_eq(bytes_slice(&b.in), bytes_slice(&b.out)));
    b.rules.now_ms = 50100;
    CHECK(compact_batch(&b, &in, &twice));
    check_records(&b, &twice, "11:b=1@2001+1");
    CHECK_EQ(twice.base_timestamp, 50100);
    fixture_close(&b);
}

/* Compaction drops a batch whose records are all superseded. It keeps the empty header if the batch holds an active producer's last
 * sequence or the last offset being compacted. */
TEST(clean_batch, empty_batch_keeps_its_header_if_needed)
{
    struct fixture b;
    struct batch_view in, out;

    fixture_open(&b);
    map_put(&b, "a", 500);
    in = make_batch(&b, 10, 7, CODEC_ZSTD, WORDS("a=0", "a=1"));
    CHECK(!compact_batch(&b, &in, &out));
    struct producer_batch last = {.producer_id = 7,
                                  .epoch = 3,
                                  .base_sequence = 70,
                                  .base_offset = 10,
                                  .last_offset = 11,
                                  .max_timestamp = 2001,
                                  .coordinator_epoch = -1};
    producers_apply(&b.producers, &last);
    CHECK(compact_batch(&b, &in, &out));
    CHECK(out.len == BATCH_HEAD && out.count == 0 && out.max_timestamp == 2001);
    CHECK(out.base_timestamp == -1 && batch_codec(&out) == CODEC_NONE && out.last_offset_delta == 1);
    in = make_batch(&b, 20, -1, CODEC_NONE, WORDS("a=0", "a=1"));
    CHECK(!compact_batch(&b, &in, &out));
    b.rules.upto = 22;
    CHECK(compact_batch(&b, &in, &out));
    CHECK_EQ(out.count, 0);
    fixture_close(&b);
}

/* The first batch of a leader epoch keeps its header, so that the log still shows where the epoch begins. */
TEST(clean_batch, first_batch_of_an_epoch_keeps_its_header)
{
    struct fixture b;
    struct batch_view in, out;

    fixture_open(&b);
    (void)epochs_assign(&b.epochs, 3, 0);
    (void)epochs_assign(&b.epochs, 4, 10);
    map_put(&b, "a", 500);
    in = make_batch(&b, 10, -1, CODEC_NONE, WORDS("a=0", "a=1"));
    CHECK(compact_batch(&b, &in, &out));
    CHECK_EQ(out.count, 0);
    in = make_batch(&b, 12, -1, CODEC_NONE, WORDS("a=2"));
    CHECK(!compact_batch(&b, &in, &out));
    fixture_close(&b);
}

/* Compaction maps each key to its latest offset, ignoring records before the first dirty offset. If the map fills up, it reports the offset
 * where it stopped. */
TEST(clean_batch, offset_map_is_built_from_the_dirty_offsets)
{
    struct fixture b;
    struct batch_view in;
    int64_t end;

    fixture_open(&b);
    in = make_batch(&b, 10, -1, CODEC_NONE, WORDS("a=0", "b=1", "=2", "b", "c=4"));
    CHECK_OK(clean_batch_map(&b.map, b.heap, b.codecs, &in, 11, 1 << 20, &end));
    CHECK_EQ(end, 15);
    CHECK_EQ(clean_map_get(&b.map, SLICE("a")), -1);
    CHECK_EQ(clean_map_get(&b.map, SLICE("b")), 13);
    CHECK_EQ(clean_map_get(&b.map, SLICE("c")), 14);
    b.map.n_max = 2;
    in = make_batch(&b, 20, -1, CODEC_NONE, WORDS("b=0", "d=1"));
    CHECK_OK(clean_batch_map(&b.map, b.heap, b.codecs, &in, 11, 1 << 20, &end));
    CHECK_EQ(end, 21);
    fixture_close(&b);
}

/* Runs the first pass over the batch, with a map that has a bitmap. */
static void map_as_dirty(struct fixture *b, const struct batch_view *v)
{
    int64_t end;

    clean_map_drop(&b->map);
    clean_map_open(&b->map, b->heap, 0, 1000, 1 << 20, (const uint64_t[2]){1, 2});
    CHECK_OK(clean_batch_map(&b->map, b->heap, b->codecs, v, 0, 1 << 20, &end));
}

/* The second pass doesn't unpack a dirty batch whose records are all outdated. */
TEST(clean_batch, outdated_batch_is_not_unpacked_again)
{
    struct fixture b;
    struct batch_view in, out;

    fixture_open(&b);
    in = make_batch(&b, 10, -1, CODEC_ZSTD, WORDS("a=0", "b=1"));
    map_as_dirty(&b, &in);
    map_put(&b, "a", 500);
    CHECK(compact_batch(&b, &in, &out));
    check_records(&b, &out, "11:b=1@2001+1");
    map_put(&b, "b", 501);
    memset(in.p + BATCH_HEAD, 0, in.len - BATCH_HEAD); /* unpacking would fail */
    CHECK(!compact_batch(&b, &in, &out));
    fixture_close(&b);
}

/* If two records claim the same offset, a later value of one key doesn't delete the other key. */
TEST(clean_batch, record_with_a_wrong_offset_deletes_no_other_key)
{
    const struct batch_record twins[] = {{.key = SLICE("a"), .value = SLICE("0")},
                                         {.key = SLICE("b"), .value = SLICE("1")}};
    struct fixture b;
    struct batch_spec spec;
    struct batch_view in, out;

    fixture_open(&b);
    batch_spec_init(&spec);
    spec.leader_epoch = 4;
    spec.sparse = true;
    spec.last_offset_delta = 1;
    spec.v = twins;
    spec.n = 2;
    batch_build(NULL, &spec, &b.in);
    CHECK_OK(batch_view(bytes_slice(&b.in), &in));
    map_as_dirty(&b, &in);
    map_put(&b, "a", 500);
    CHECK(compact_batch(&b, &in, &out));
    check_records(&b, &out, "0:b=1@0+0");
    fixture_close(&b);
}

/* Compaction copies headers as bytes, so it allocates no memory for each header. */
TEST(clean_batch, headers_are_copied_as_bytes)
{
    enum { HEADERS = 1000 };
    uint8_t headers[2 * HEADERS] = {0};
    struct record r = {
        .key = SLICE("k"), .headers = slice_of(headers, sizeof(headers)), .headers_n = HEADERS};
    struct batch_builder builder;
    struct batch_spec spec;
    struct batch_view in, out;
    struct fixture b;

    memset(headers, 0xff, sizeof(headers)); /* invalid headers: parsing them would fail */
    fixture_open(&b);
    batch_spec_init(&spec);
    spec.leader_epoch = 4;
    spec.sparse = true;
    batch_builder_open(&builder, &spec, &b.in);
    batch_builder_copy(&builder, &r);
    batch_builder_close(&builder, NULL);
    CHECK_OK(batch_view(bytes_slice(&b.in), &in));
    b.rules.delete_retention_ms = INT64_MAX;
    CHECK(compact_batch(&b, &in, &out) && out.base_timestamp == INT64_MAX);
    CHECK(memcmp(out.p + out.len - sizeof(headers), headers, sizeof(headers)) == 0);
    fixture_close(&b);
}
