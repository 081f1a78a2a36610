#include "base/crypto/siphash.h"
#include "log/clean/map.h"
#include "tests/check.h"

static const uint64_t KEY[2] = {0x0706050403020100u, 0x0f0e0d0c0b0a0908u};

/* siphash_128() matches the published SipHash-2-4-128 test vectors for inputs of 0, 1 and 15 bytes. */
TEST(clean_map, hash_has_the_published_values)
{
    uint8_t in[15];
    uint64_t out[2];

    for (uint8_t i = 0; i < sizeof(in); i++)
        in[i] = i;
    siphash_128(KEY, slice_of(in, 0), out);
    CHECK(out[0] == 0xe6a825ba047f81a3u && out[1] == 0x930255c71472f66du);
    siphash_128(KEY, slice_of(in, 1), out);
    CHECK(out[0] == 0x44af996bd8c187dau && out[1] == 0x45fc229b11597634u);
    siphash_128(KEY, slice_of(in, 15), out);
    CHECK(out[0] == 0x11a8b03399e99354u && out[1] == 0xd9c3cf970fec087eu);
}

/* Compaction's offset map stores the latest offset of each key within a fixed memory limit. When it is full it rejects new keys, but still
 * updates existing ones. */
TEST(clean_map, keeps_last_offsets_within_its_memory)
{
    struct heap *h = heap_new(true);
    struct clean_map m;
    int put = 0;

    clean_map_open(&m, h, 0, 1 << 20, 2480, KEY); /* 100 slots, and the bitmap */
    for (int key = 0; key < 200; key++)
        put += clean_map_put(&m, slice_of(&key, sizeof(key)), key);
    CHECK_EQ(put, 90);
    CHECK(heap_used(h) <= 2480);
    for (int key = 0; key < 200; key++) {
        CHECK_EQ(clean_map_get(&m, slice_of(&key, sizeof(key))), key < 90 ? key : -1);
        CHECK_EQ(clean_map_put(&m, slice_of(&key, sizeof(key)), 1000 + key), key < 90);
    }
    int first = 0;
    CHECK_EQ(clean_map_get(&m, slice_of(&first, sizeof(first))), 1000);
    clean_map_drop(&m);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}

/* A few keys take little memory, however many records they have. */
TEST(clean_map, memory_is_proportional_to_the_keys)
{
    enum { RECORDS = 8000 };
    struct heap *h = heap_new(true);
    struct clean_map m;

    for (uint64_t keys = 1; keys < 300; keys += 7) {
        clean_map_open(&m, h, 0, RECORDS, 128 << 20, KEY);
        for (int64_t offset = 0; offset < RECORDS; offset++) {
            uint64_t key = (uint64_t)offset % keys;

            CHECK(clean_map_put(&m, slice_of(&key, sizeof(key)), offset));
        }
        CHECK(heap_used(h) <= 4 * 24 * keys + RECORDS / 8);
        clean_map_drop(&m);
    }
    heap_drop(h);
}

/* With any size of memory, the table has the last offset of each key that it took, and the bitmap has exactly the earlier ones. */
TEST(clean_map, agrees_with_a_list_of_all_records)
{
    enum { FROM = 77, UPTO = 3000, KEYS = 500 };
    struct heap *h = heap_new(true);
    struct test_random random;
    struct clean_map m;

    test_random_init(&random, 1);
    for (uint64_t bytes = 0; bytes < 30000; bytes += 101) {
        int64_t last[KEYS];
        bool outdated[UPTO] = {false};

        memset(last, -1, sizeof(last));
        clean_map_open(&m, h, FROM, UPTO, bytes, (const uint64_t[2]){bytes, 1});
        for (int64_t offset = FROM; offset < UPTO; offset++) {
            int key = (int)test_random_below(&random, KEYS);
            bool is_taken = clean_map_put(&m, slice_of(&key, sizeof(key)), offset);

            CHECK(is_taken || last[key] < 0);
            if (last[key] >= 0)
                outdated[last[key]] = true;
            if (is_taken)
                last[key] = offset;
        }
        for (int64_t offset = 0; offset < UPTO; offset++)
            CHECK_EQ(clean_map_count_outdated(&m, offset, offset),
                     offset >= FROM && offset < m.bitmap_upto ? outdated[offset] : -1);
        for (int key = 0; key < KEYS; key++)
            CHECK_EQ(clean_map_get(&m, slice_of(&key, sizeof(key))), last[key]);
        clean_map_drop(&m);
    }
    heap_drop(h);
}
