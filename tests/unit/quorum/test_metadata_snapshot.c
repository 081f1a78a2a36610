#include "quorum/metadata_snapshot.h"
#include "tests/sim/sim.h"
#include "tests/unit/metadata/meta_world.h"

struct file_world {
    struct heap *heap;
    struct free_list free_list;
    struct image *image;
    struct bytes bytes; /* the contents of a snapshot file */
};

static void world_start(struct file_world *w)
{
    struct voters voters = {
        .n = 1, .kraft_version = 1, .v = {{.server_id = 4, .node = 3}}, .index = 1, .configuration_index = 1};
    struct test_random r;
    struct snapshot_writer s;
    struct arena a;

    *w = (struct file_world){.heap = heap_new(false)};
    test_random_init(&r, 7);
    free_list_init(&w->free_list, w->heap);
    arena_init(&a, w->heap, SIZE_MAX);
    bytes_init(&w->bytes, w->heap);
    w->image = image_new(&w->free_list);
    for (int i = 0; i < 200; i++) {
        struct meta_record record;

        random_record(&r, w->image, &a, &record);
        image_replay(w->image, &w->free_list, &record);
    }
    image_seal(w->image);
    snapshot_start(&s, w->heap, w->image, &voters);
    while (snapshot_write_batch(&s, 20, &w->bytes))
        ;
    snapshot_end(&s);
    arena_drop(&a);
}

static void world_end(struct file_world *w)
{
    image_unref(w->image, &w->free_list);
    bytes_drop(&w->bytes);
    free_list_drain(&w->free_list);
    CHECK_EQ(heap_used(w->heap), 0);
    heap_drop(w->heap);
}

struct loading {
    struct io *io;
    struct image *image;
    struct voters voters;
    enum err err;
    const struct file_world *w;
};

static void load_run(struct loop *loop, void *arg)
{
    struct loading *l = arg;
    struct free_list g;

    free_list_init(&g, io_heap(l->io));
    l->err = metadata_snapshot_load(l->io, "meta", "ours", (struct snapshot_id){100, 5}, false, &g, &l->image,
                                    &l->voters);
    CHECK(!l->err == (l->image != NULL));
    if (l->image) {
        CHECK(image_equal(l->image, l->w->image, l->w->heap));
        CHECK(l->image->offset == 99 && l->image->epoch == 5);
        image_unref(l->image, &g);
    }
    free_list_drain(&g);
}

/* Loads a snapshot file that has only the first `len` bytes. */
static struct loading load(struct sim *s, const struct file_world *w, size_t len)
{
    struct loading l = {.io = sim_node(s, 1), .w = w};

    CHECK_OK(sim_file_put(s, 1, "meta/00000000000000000100-0000000005.checkpoint", w->bytes.p, len));
    CHECK(sim_call(s, l.io, LOOP_DISK, load_run, &l));
    sim_crash(s, 1, SIM_PROCESS);
    return l;
}

/* Loading a snapshot returns the image and the voters that were written. A truncated or corrupt file yields no image and leaks no
 * memory. */
TEST(metadata_snapshot, a_damaged_file_is_refused)
{
    struct sim *s = sim_new(1);
    struct file_world w;
    struct loading l;

    world_start(&w);
    l = load(s, &w, w.bytes.len);
    CHECK_OK(l.err);
    CHECK(l.voters.n == 1 && l.voters.v[0].server_id == 4 && l.voters.v[0].node == 3);
    for (size_t len = 0; len < w.bytes.len; len += 130)
        CHECK(load(s, &w, len).err);
    for (size_t at = 0; at < w.bytes.len; at += 50) {
        w.bytes.p[at] ^= 0x10;
        (void)load(s, &w, w.bytes.len); /* succeeds only if no checksum covers the byte (offset, epoch) */
        w.bytes.p[at] ^= 0x10;
    }
    world_end(&w);
    sim_drop(s);
}

/* Kafka refuses a batch that is shorter than one of its records. So weir compresses many short records, but not a single long one. */
TEST(metadata_snapshot, no_batch_is_shorter_than_one_of_its_records)
{
    static const uint8_t zeros[10000];
    struct slice values = slice_of(zeros, sizeof(zeros));
    struct heap *h = heap_new(false);
    struct codec_cache *codecs = codec_cache_new(h);
    struct batch_place at = {0};
    size_t ends[200];
    struct bytes out;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    bytes_init(&out, h);
    for (size_t i = 0; i < 200; i++)
        ends[i] = (i + 1) * 50;
    batches_write_data_packed(&at, values, ends, 200, codecs, &a, &out);
    CHECK(out.len < values.len / 2);
    out.len = 0;
    batches_write_data_packed(&at, values, &values.len, 1, codecs, &a, &out);
    CHECK(out.len > values.len);
    bytes_drop(&out);
    arena_drop(&a);
    codec_cache_drop(codecs);
    heap_drop(h);
}
