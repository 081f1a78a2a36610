#include "proto/batch.h"
#include "proto/bigend.h"
#include "tests/check.h"
#include <limits.h>

enum { RECORDS = 30000, IDS = 7 };
static const enum codec CODECS[] = {CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD};

static const struct uuid GUIDS[IDS] = {{{1}}, {{3}}, {{5}}, {{7}}, {{9}}, {{11}}, {{13}}};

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

/* Returns a header that names a schema by its id or by its GUID, or that is too short, or null. Only a null leaves *is_valid as it is. */
static struct batch_header random_header(struct test_random *r, struct arena *a, enum record_field field,
                                         bool *is_valid)
{
    const uint8_t kind = (uint8_t)test_random_below(r, 8), id = (uint8_t)test_random_below(r, 16);
    const struct slice name = field == RECORD_KEY ? SLICE("__key_schema_id") : SLICE("__value_schema_id");
    uint8_t *p = arena_alloc(a, 20);

    if (kind == 0)
        return (struct batch_header){name, SLICE_NULL};
    p[0] = kind != 1;
    p[kind == 1 ? 4 : 1] = id;
    *is_valid = kind != 2 && id % 2 == 1 && id < 2 * IDS;
    return (struct batch_header){name, slice_of(p, kind == 2 ? 16 : 17 + test_random_below(r, 3))};
}

/* Of several headers with the same name, the last counts. */
static bool fill_record(struct test_random *r, struct arena *a, struct batch_record *record)
{
    struct batch_header *headers = arena_array(a, struct batch_header, 4);
    bool in_front[RECORD_FIELDS] = {true, true}, is_valid[RECORD_FIELDS];

    *record = (struct batch_record){
        .headers = headers, .headers_n = test_random_below(r, 2) ? 0 : (int32_t)test_random_below(r, 5)};
    record->key = random_field(r, a, &in_front[RECORD_KEY]);
    record->value = random_field(r, a, &in_front[RECORD_VALUE]);
    memcpy(is_valid, in_front, sizeof(is_valid));
    for (int i = 0; i < record->headers_n; i++) {
        const enum record_field field = test_random_below(r, RECORD_FIELDS + 1);

        headers[i] = (struct batch_header){SLICE("__value_schema_id2"), SLICE("its value")};
        if (field == RECORD_FIELDS)
            continue;
        is_valid[field] = in_front[field];
        headers[i] = random_header(r, a, field, &is_valid[field]);
    }
    return (!record->key.p || is_valid[RECORD_KEY]) && (!record->value.p || is_valid[RECORD_VALUE]);
}

/* Exactly the records with an invalid schema id are refused, in front or in a header, also where a piece of a compressed batch ends in an id. */
TEST_EACH(batch, finds_each_invalid_schema_id, CODECS)
{
    const struct schema_ids ids = {"s", (const int32_t[IDS]){1, 3, 5, 7, 9, 11, 13}, IDS, GUIDS};
    const struct batch_rules rules = {
        .produce_version = 9, .max_message_bytes = INT32_MAX, .schemas = {&ids, &ids}};
    struct heap *heap = heap_new(false);
    struct codec_cache *codecs = codec_cache_new(heap);
    struct batch_record *records = heap_array(heap, struct batch_record, RECORDS);
    struct bytes batch = {.heap = heap};
    struct batch_checked checked;
    struct batch_spec spec;
    struct test_random r;
    struct arena a;
    int n_invalid = 0;

    test_random_init(&r, *row);
    arena_init(&a, heap, SIZE_MAX);
    for (int i = 0; i < RECORDS; i++)
        n_invalid += !fill_record(&r, &a, &records[i]);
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
