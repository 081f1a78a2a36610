/* Tests of building and reading record batches, and of validating a client's batch as Kafka does. */
#include "base/mem.h"
#include "proto/batch.h"
#include "proto/bigend.h"
#include "tests/check.h"
#include <stdlib.h>

enum { NOW = 1000000 };

struct fixture {
    struct heap *h;
    struct codec_cache *codecs;
    struct batch_rules rules;
    struct batch_record r[40];
    struct batch_spec spec;
    struct bytes b;
    struct batch_checked out;
};

static void fixture_open(struct fixture *t)
{
    *t = (struct fixture){.h = heap_new(true),
                          .rules = {.produce_version = 11,
                                    .max_message_bytes = 1 << 20,
                                    .before_max_ms = INT64_MAX,
                                    .after_max_ms = 3600000,
                                    .now_ms = NOW}};
    t->codecs = codec_cache_new(t->h);
    batch_spec_init(&t->spec);
    for (int i = 0; i < 40; i++)
        t->r[i] =
            (struct batch_record){.timestamp = NOW + i % 7, .key = SLICE("key"), .value = SLICE("a value")};
    t->spec.v = t->r;
    t->spec.n = 40;
    bytes_init(&t->b, t->h);
}

static void fixture_close(struct fixture *t)
{
    bytes_drop(&t->b);
    codec_cache_drop(t->codecs);
    heap_drop(t->h);
}

static enum err check(struct fixture *t)
{
    return batch_check(&t->rules, t->codecs, bytes_slice(&t->b), &t->out);
}

static enum err build_and_check(struct fixture *t)
{
    t->b.len = 0;
    batch_build(t->codecs, &t->spec, &t->b);
    return check(t);
}

/* Overwrites bytes of the batch and recomputes its CRC. */
static void patch(struct fixture *t, size_t at, uint64_t v, int bytes)
{
    for (int i = bytes - 1; i >= 0; i--, v >>= 8)
        t->b.p[at + (size_t)i] = (uint8_t)v;
    put_be32(t->b.p + 17, crc32c(0, t->b.p + BATCH_CRC_FROM, t->b.len - BATCH_CRC_FROM));
}

static const enum codec codecs[] = {CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD};

/* With every codec, records are read back as they were built, including null keys, null values and headers. */
TEST_EACH(batch, round_trip, codecs)
{
    struct batch_header h[2] = {{SLICE("a"), SLICE_NULL}, {SLICE("bb"), SLICE("")}};
    struct record_iter it;
    struct batch_view v;
    struct slice rest, key, value;
    struct record r;
    struct fixture t;
    enum err err;
    bool bad;
    int n = 0;

    fixture_open(&t);
    uint8_t *large = heap_alloc(t.h, 300000);
    t.r[3] = (struct batch_record){
        .timestamp = NOW, .value = slice_of(large, 300000), .headers = h, .headers_n = 2};
    t.r[4].value = SLICE_NULL;
    t.spec.codec = *row;
    t.spec.base_offset = 0;
    CHECK_OK(build_and_check(&t));
    rest = bytes_slice(&t.b);
    CHECK_OK(batch_next(&rest, &v));
    CHECK(batch_crc_ok(&v) && v.count == 40 && v.max_timestamp == NOW + 6);
    record_iter_open(&it, t.h, t.codecs, &v, 1 << 20);
    for (; !(err = record_next(&it, &r)); n++) {
        CHECK_EQ(r.offset, n);
        CHECK_EQ(r.timestamp, t.r[n].timestamp);
        CHECK(slice_eq(r.key, t.r[n].key) && !r.key.p == !t.r[n].key.p);
        CHECK(slice_eq(r.value, t.r[n].value) && !r.value.p == !t.r[n].value.p);
        CHECK_EQ(r.headers_n, t.r[n].headers_n);
        for (int i = 0; i < r.headers_n; i++) {
            CHECK(record_header_next(&r.headers, &key, &value, &bad) && !bad);
            CHECK(slice_eq(key, h[i].key) && !value.p == !h[i].value.p);
        }
    }
    CHECK_EQ(err, E_EOF);
    CHECK_EQ(n, 40);
    record_iter_close(&it);
    record_iter_open(&it, t.h, t.codecs, &v, 1000);
    while (!(err = record_next(&it, &r)))
        ;
    CHECK_EQ(err, *row == CODEC_NONE ? E_EOF : E_NOMEM);
    record_iter_close(&it);
    heap_free(t.h, large);
    fixture_close(&t);
}

/* batch_check() corrects a wrong max timestamp, and sets LogAppendTime if the topic uses it. The CRC stays valid. */
TEST_EACH(batch, timestamps_are_set, codecs)
{
    struct batch_view v;
    struct fixture t;

    fixture_open(&t);
    t.spec.codec = *row;
    CHECK_OK(build_and_check(&t));
    patch(&t, 35, 5, 8);
    CHECK_OK(check(&t));
    CHECK_OK(batch_view(bytes_slice(&t.b), &v));
    CHECK(v.max_timestamp == NOW + 6 && batch_crc_ok(&v));
    t.rules.append_time = true;
    t.rules.now_ms = NOW + 99;
    CHECK_OK(check(&t));
    CHECK_OK(batch_view(bytes_slice(&t.b), &v));
    CHECK(v.max_timestamp == NOW + 99 && batch_crc_ok(&v) && v.attributes & BATCH_APPEND_TIME);
    CHECK_EQ(check(&t), E_INVALID_TIMESTAMP); /* a client must not set LogAppendTime */
    CHECK_EQ(t.out.faults_n, 40);
    fixture_close(&t);
}

struct bad_row {
    size_t at;
    uint64_t value;
    int bytes;
    enum err want;
};

static const struct bad_row bad_rows[] = {
    {0, 5, 8, E_INVALID_RECORD},                    /* base offset */
    {8, 48, 4, E_CORRUPT_MESSAGE},                  /* shorter than a header */
    {8, 1 << 30, 4, E_INVALID_RECORD},              /* no whole batch */
    {16, 1, 1, E_INVALID_RECORD},                   /* magic */
    {16, 9, 1, E_CORRUPT_MESSAGE},                  /* unknown magic */
    {21, BATCH_CONTROL, 2, E_INVALID_RECORD},       /* control batch */
    {21, BATCH_TRANSACTIONAL, 2, E_INVALID_RECORD}, /* without a producer */
    {21, 5, 2, E_UNKNOWN_SERVER_ERROR},             /* no such codec */
    {0, 1ull << 63, 8, E_INVALID_RECORD},           /* a negative base offset */
    {57, UINT32_MAX, 4, E_INVALID_RECORD},          /* a negative count */
    {23, 38, 4, E_INVALID_RECORD},                  /* last offset delta */
    {57, 0, 4, E_INVALID_RECORD},                   /* count */
    {57, 39, 4, E_INVALID_RECORD},                  /* a count that disagrees with the last offset delta */
    {43, 7, 8, E_INVALID_RECORD},                   /* a producer without a sequence */
    {61, 0x7f, 1, E_INVALID_RECORD},                /* a record's length */
};

/* A batch with an invalid header field or record is rejected with the error code that Kafka uses. */
TEST_EACH(batch, bad_batches_are_refused, bad_rows)
{
    struct fixture t;

    fixture_open(&t);
    CHECK_OK(build_and_check(&t));
    patch(&t, row->at, row->value, row->bytes);
    CHECK_EQ(check(&t), row->want);
    fixture_close(&t);
}

/* A batch is rejected if it breaks a rule of the topic (size, keys, timestamps) or of the Produce version. */
TEST(batch, topic_and_version_limits_are_enforced)
{
    struct fixture t;

    fixture_open(&t);
    CHECK_OK(build_and_check(&t));
    t.b.p[70] ^= 1;
    CHECK_EQ(check(&t), E_CORRUPT_MESSAGE);
    t.rules.max_message_bytes = (int32_t)t.b.len - 1;
    CHECK_EQ(build_and_check(&t), E_MESSAGE_TOO_LARGE);
    t.rules.max_message_bytes++;
    CHECK_OK(build_and_check(&t));
    t.rules.max_message_bytes = 1 << 20;
    batch_build(t.codecs, &t.spec, &t.b); /* appends a second batch */
    CHECK_EQ(check(&t), E_INVALID_RECORD);
    t.spec.codec = CODEC_ZSTD;
    t.rules.produce_version = 6;
    CHECK_EQ(build_and_check(&t), E_UNSUPPORTED_COMPRESSION_TYPE);
    t.spec.codec = CODEC_NONE;
    t.r[5].key = SLICE_NULL;
    CHECK_OK(build_and_check(&t));
    t.rules.compacted = true;
    CHECK_EQ(build_and_check(&t), E_INVALID_RECORD);
    CHECK(t.out.faults_n == 1 && t.out.faults[0].index == 5 && t.out.faults[0].what == FAULT_KEY);
    t.rules.compacted = false;
    t.r[7].timestamp = NOW + 3600001;
    t.r[9].timestamp = -1;
    CHECK_EQ(build_and_check(&t), E_INVALID_TIMESTAMP);
    CHECK(t.out.faults_n == 1 && t.out.faults[0].index == 7);
    t.r[7].timestamp = NOW - 5001;
    t.rules.before_max_ms = 5000;
    CHECK_EQ(build_and_check(&t), E_INVALID_TIMESTAMP);
    t.b.len = 0;
    CHECK_EQ(check(&t), E_INVALID_RECORD);
    fixture_close(&t);
}

/* A small batch that decompresses to more than 128 MiB is rejected with MESSAGE_TOO_LARGE. */
TEST(batch, uncompressed_size_is_limited)
{
    enum { HUGE_VALUE = 129 << 20 };
    struct fixture t;

    fixture_open(&t);
    t.spec.codec = CODEC_ZSTD;
    t.spec.n = 1;
    t.r[0].value = slice_of(calloc(1, HUGE_VALUE), HUGE_VALUE);
    CHECK_EQ(build_and_check(&t), E_MESSAGE_TOO_LARGE);
    CHECK(t.b.len < 1 << 20);
    free(t.r[0].value.p);
    fixture_close(&t);
}

/* With every codec, a batch is rejected unless its offset deltas count up from 0. */
TEST_EACH(batch, offset_deltas_must_be_consecutive, codecs)
{
    struct fixture t;

    fixture_open(&t);
    t.spec.codec = *row;
    t.spec.sparse = true;
    t.spec.last_offset_delta = 39;
    for (int i = 0; i < 40; i++)
        t.r[i].offset_delta = i == 11 ? 12 : i;
    CHECK_EQ(build_and_check(&t), E_INVALID_RECORD);
    CHECK(t.out.faults_n == 1 && t.out.faults[0].index == 11 && t.out.faults[0].what == FAULT_OFFSET);
    fixture_close(&t);
}

/* A randomly corrupted batch with a valid CRC is accepted or rejected, and never causes an out-of-bounds read. */
TEST_EACH(batch, random_corruption_is_handled_safely, codecs)
{
    struct test_random rnd;
    struct fixture t;

    fixture_open(&t);
    test_random_init(&rnd, 7);
    t.spec.codec = *row;
    for (int round = 0; round < 3000; round++) {
        struct record_iter it;
        struct batch_view v;
        struct record r;

        t.b.len = 0;
        batch_build(t.codecs, &t.spec, &t.b);
        uint8_t *copy = heap_alloc(t.h, t.b.len); /* exact size, so that the sanitizer detects overreads */
        memcpy(copy, t.b.p, t.b.len);
        for (uint64_t n = 1 + test_random_below(&rnd, 4); n > 0; n--)
            copy[21 + test_random_below(&rnd, t.b.len - 21)] = (uint8_t)test_random_next(&rnd);
        put_be32(copy + 17, crc32c(0, copy + BATCH_CRC_FROM, t.b.len - BATCH_CRC_FROM));
        enum err err = batch_check(&t.rules, t.codecs, slice_of(copy, t.b.len), &t.out);

        CHECK(err == E_OK || err == E_INVALID_RECORD || err == E_CORRUPT_MESSAGE ||
              err == E_INVALID_TIMESTAMP || err == E_UNKNOWN_SERVER_ERROR);
        if (!batch_view(slice_of(copy, t.b.len), &v)) {
            record_iter_open(&it, t.h, t.codecs, &v, 100000);
            while (!record_next(&it, &r))
                ;
            record_iter_close(&it);
        }
        heap_free(t.h, copy);
    }
    fixture_close(&t);
}

/* The reference for batch_check(): returns true if record_next() can parse every record, including all headers. */
static bool parses_completely(struct fixture *t, struct slice bytes, bool *consecutive,
                              int64_t *max_timestamp)
{
    struct record_iter it;
    struct batch_view v;
    struct record r;
    enum err err = batch_view(bytes, &v);
    int32_t i = 0;

    *consecutive = true;
    *max_timestamp = -1;
    CHECK(err == E_OK);
    record_iter_open(&it, t->h, t->codecs, &v, 100000);
    while (!(err = record_next(&it, &r))) {
        struct slice key, value;
        int32_t n = 0;
        bool bad = false;

        *consecutive &= r.offset_delta == i++;
        if (r.timestamp > *max_timestamp)
            *max_timestamp = r.timestamp;
        while (n < r.headers_n && record_header_next(&r.headers, &key, &value, &bad))
            n++;
        if (bad || n != r.headers_n || r.headers.len > 0)
            break;
    }
    record_iter_close(&it);
    return err == E_EOF;
}

/* For random and corrupted batches, the optimized validation in batch_check() accepts the same records as the ordinary parser,
 * record_next(). */
TEST(batch, fast_paths_agree_with_the_record_reader)
{
    struct fixture t;
    struct test_random rnd;
    static const uint8_t pad[8192];

    fixture_open(&t);
    test_random_init(&rnd, 99);
    t.rules.after_max_ms = INT64_MAX;
    for (int round = 0; round < 20000; round++) {
        static const size_t sizes[] = {0, 1, 49, 63, 64, 100, 8191, 8192};
        bool consecutive;
        int64_t max;

        t.spec.n = 1 + (int32_t)test_random_below(&rnd, 3);
        for (int i = 0; i < t.spec.n; i++) {
            t.r[i].key =
                test_random_below(&rnd, 2) ? SLICE_NULL : slice_of(pad, sizes[test_random_below(&rnd, 8)]);
            t.r[i].value = slice_of(pad, sizes[test_random_below(&rnd, 8)]);
            t.r[i].timestamp = NOW + (int64_t)test_random_below(&rnd, 1u << test_random_below(&rnd, 30));
        }
        t.b.len = 0;
        batch_build(t.codecs, &t.spec, &t.b);
        /* Corrupt the first 24 bytes of the records, where the varints are. */
        for (uint64_t n = test_random_below(&rnd, 3); n > 0; n--)
            t.b.p[BATCH_HEAD + test_random_below(&rnd, min(24, t.b.len - BATCH_HEAD))] =
                (uint8_t)test_random_next(&rnd);
        put_be32(t.b.p + 17, crc32c(0, t.b.p + BATCH_CRC_FROM, t.b.len - BATCH_CRC_FROM));
        bool whole = parses_completely(&t, bytes_slice(&t.b), &consecutive, &max);
        enum err err = check(&t);

        if (!whole)
            CHECK(err == E_INVALID_RECORD);
        else if (!consecutive)
            CHECK(err != E_OK && t.out.faults_n > 0);
        else
            CHECK((err == E_OK && t.out.max_timestamp == max) || t.out.faults_n > 0);
    }
    fixture_close(&t);
}

static const struct {
    size_t value, record;
} RECORD_SIZES[] = {{40, 49}, {600000, 600011}}; /* the second is decompressed in several pieces */

/* max.decompressed.message.bytes limits each record of a compressed batch, with any codec. */
TEST_EACH(batch, decompressed_record_is_limited, RECORD_SIZES)
{
    static uint8_t zeros[600000];
    struct fixture t;

    fixture_open(&t);
    t.r[5].value = slice_of(zeros, row->value);
    for (t.spec.codec = CODEC_NONE; t.spec.codec <= CODEC_ZSTD; t.spec.codec++) {
        t.rules.max_record_bytes = (int32_t)row->record;
        CHECK_OK(build_and_check(&t));
        t.rules.max_record_bytes--;
        CHECK_EQ(check(&t), t.spec.codec == CODEC_NONE ? E_OK : E_INVALID_RECORD);
    }
    fixture_close(&t);
}
