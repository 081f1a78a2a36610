/* Checks that tail_classify() distinguishes a torn write from corruption, at every position in a batch. */
#include "log/recovery/torn.h"
#include "metadata/batches.h"
#include "tests/check.h"
#include "tests/sim/sim.h"
#include <stdlib.h>

enum { BATCHES = 6, SECTOR = 512 };

struct torn_world {
    struct sim *sim;
    struct io *io;
    struct bytes log;
    size_t at[BATCHES + 1]; /* file position of each batch */
    size_t from;            /* index of the batch to examine */
    enum tail tail;
};

static void run_tail_torn(struct loop *loop, void *arg)
{
    struct torn_world *w = arg;
    struct file *f;

    CHECK_OK(file_open(w->io, "log", 0, &f));
    int64_t size;
    CHECK_OK(file_size(f, &size));
    CHECK_OK(tail_classify(io_heap(w->io), f, (int64_t)w->at[w->from], size, &w->tail));
    file_unref(f);
}

/* Writes these bytes to the file, and returns whether tail_classify() considers the batch torn. */
static bool torn(struct torn_world *w, const uint8_t *p, size_t len)
{
    CHECK_OK(sim_file_put(w->sim, 1, "log", p, len));
    CHECK(sim_call(w->sim, w->io, LOOP_DISK, run_tail_torn, w));
    return w->tail != TAIL_DAMAGED;
}

static void world_init(struct torn_world *w)
{
    uint8_t value[700];
    struct arena a;

    *w = (struct torn_world){.sim = sim_new(1), .from = 2};
    w->io = sim_node(w->sim, 1);
    bytes_init(&w->log, io_heap(w->io));
    arena_init(&a, io_heap(w->io), SIZE_MAX);
    for (size_t i = 0; i < sizeof(value); i++)
        value[i] = (uint8_t)(i % 250 + 1);
    for (int i = 0; i < BATCHES; i++) {
        struct batch_place at = {.base_offset = i, .epoch = 3, .now_ms = 1700000000000};
        size_t end = 300 + 60 * (size_t)i;

        w->at[i] = w->log.len;
        batches_write_data(&at, slice_of(value, end), &end, 1, &a, &w->log);
    }
    w->at[BATCHES] = w->log.len;
    arena_drop(&a);
}

static void world_drop(struct torn_world *w)
{
    bytes_drop(&w->log);
    sim_drop(w->sim);
}

/* If a segment file ends in the middle of a batch, crash recovery classifies that batch as a torn (interrupted) write. */
TEST(torn, truncated_batch_is_torn)
{
    struct torn_world w;

    world_init(&w);
    for (size_t len = w.at[w.from] + 1; len < w.at[w.from + 1]; len++)
        CHECK(torn(&w, w.log.p, len));
    world_drop(&w);
}

/* After a power cut, a batch with a zeroed sector counts as a torn write, even if valid batches follow it. */
TEST(torn, batch_with_a_zeroed_sector_is_torn)
{
    struct torn_world w;
    int lost = 0;

    world_init(&w);
    for (size_t from = w.at[w.from] / SECTOR * SECTOR; from < w.at[w.from + 1]; from += SECTOR) {
        uint8_t *p = malloc(w.log.len);
        size_t begin = max(from, w.at[w.from]);
        size_t end = min(from + SECTOR, w.log.len);

        memcpy(p, w.log.p, w.log.len);
        memset(p + begin, 0, end - begin);
        CHECK(torn(&w, p, w.log.len) && w.tail == TAIL_HAS_HOLE);
        free(p);
        lost++;
    }
    CHECK(lost >= 1);
    world_drop(&w);
}

/* A flipped bit in a batch that other batches follow counts as corruption, not as a torn write, even in the length field. */
TEST(torn, flipped_bit_is_not_torn)
{
    struct torn_world w;

    world_init(&w);
    for (size_t i = w.at[w.from] + 8; i < w.at[w.from + 1]; i++)
        for (int bit = 0; bit < 8; bit += 7) {
            w.log.p[i] ^= (uint8_t)(1 << bit);
            CHECK(!torn(&w, w.log.p, w.log.len));
            w.log.p[i] ^= (uint8_t)(1 << bit);
        }
    world_drop(&w);
}

/* A flipped bit in the last batch counts as corruption, not as a torn write, even in the length field. */
TEST(torn, flipped_bit_in_the_last_batch_is_not_torn)
{
    struct torn_world w;

    world_init(&w);
    w.from = BATCHES - 1;
    for (size_t i = w.at[w.from] + 8; i < w.log.len; i++) {
        w.log.p[i] ^= 2;
        CHECK(!torn(&w, w.log.p, w.log.len));
        w.log.p[i] ^= 2;
    }
    world_drop(&w);
}

/* A message in an old format is never truncated, although it may be shorter than the header of a batch. */
TEST(torn, old_message_is_not_torn)
{
    static const uint8_t message[] =
        "\0\0\0\0\0\0\0\0\0\0\0\x0f\xd2\x0c\xbf\xf5\0\0\xff\xff\xff\xff\0\0\0\x01\x76";
    struct torn_world w;

    world_init(&w);
    w.from = 0;
    CHECK(!torn(&w, message, sizeof(message) - 1));
    world_drop(&w);
}
