#include "proto/batch.h"
#include "proto/bigend.h"
#include "tests/check.h"
#include <limits.h>

enum { RECORDS = 30000, IDS = 7 };
static const enum codec CODECS[] = {CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD};

/* Returns a field that is null, too short, without the zero byte, or has an id from 0 to 15. The odd ids up to 13 are valid. */
static struct slice random_field(struct test_random *r, struct arena *a, bool *is_valid)
{
    const uint32_t kind = (uint32_t)test_random_below(r, 40),
                   id = (uint32_t)test_random_below(r, 16) | (kind > 5);
    uint8_t *p = arena_alloc(a, 8);

    if (kind == 0)
        return SLICE_NULL;
    p[0] = kind == 1;
    put_be32(p + 1, id);
    *is_valid &= kind > 2 && id % 2 == 1 && id < 2 * IDS;
    return slice_of(p, kind == 2 ? test_random_below(r, 5) : 5 + test_random_below(r, 4));
}

/* Exactly the records with an invalid schema id are refused, also with headers, and where a piece of a compressed batch ends in an id. */
TEST_EACH(batch, finds_each_invalid_schema_id, CODECS)
{
    const struct schema_ids ids = {"s", (const int32_t[IDS]){1, 3, 5, 7, 9, 11, 13}, IDS};
    const struct batch_rules rules = {
        .produce_version = 9, .max_message_bytes = INT32_MAX, .schemas = {&ids, &ids}};
    const struct batch_header header = {SLICE("header"), SLICE("its value")};
    struct heap *heap = heap_new(false);
    struct codec_cache *codecs = codec_cache_new(heap);
    struct batch_record *records = heap_alloc(heap, RECORDS * sizeof(*records));
    struct bytes batch = {.heap = heap};
    struct batch_checked checked;
    struct batch_spec spec;
    struct test_random r;
    struct arena a;
    int n_invalid = 0;

    test_random_init(&r, *row);
    arena_init(&a, heap, SIZE_MAX);
    for (int i = 0; i < RECORDS; i++) {
        bool is_valid = true;

        records[i] = (struct batch_record){.headers = &header, .headers_n = i % 4 == 0};
        records[i].key = random_field(&r, &a, &is_valid);
        records[i].value = random_field(&r, &a, &is_valid);
        n_invalid += !is_valid;
    }
    batch_spec_init(&spec);
    spec.v = records;
    spec.n = RECORDS;
    spec.codec = *row;
    spec.level = INT_MIN;
    batch_build(codecs, &spec, &batch);
    CHECK_EQ(batch_check(&rules, codecs, bytes_slice(&batch), &checked), E_INVALID_RECORD);
    CHECK_EQ(checked.faults_n, n_invalid);
    bytes_drop(&batch);
    arena_drop(&a);
    heap_free(heap, records);
    codec_cache_drop(codecs);
    heap_drop(heap);
}
