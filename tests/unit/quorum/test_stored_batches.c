/* The file that lists the batches of the metadata log. */
#include "base/whole_file.h"
#include "quorum/stored_batches.h"
#include "tests/unit/quorum/quorum_world.h"

static void run(void (*fn)(struct loop *loop, void *io))
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);

    CHECK(sim_call(s, io, LOOP_DISK, fn, io));
    sim_crash(s, 1, SIM_PROCESS);
    sim_drop(s);
}

static void save_two_rows(struct loop *loop, void *io)
{
    static char golden[] =
        "\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x02\x00\x00\x00\x03\xaa\xbb\xcc\xdd\x62\x17\xb3\xbe"
        "\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x01\x00\x00\x00\x04\x11\x22\x33\x44\x91\x1a\x10\xdb";
    struct stored_batches s = {.io = io};
    struct bytes file;

    CHECK_OK(dir_make(io, "/meta"));
    *vector_add(io_heap(io), &s) =
        (struct stored_batches_row){.offsets = {5, 7}, .epoch = 3, .crc = 0xaabbccdd};
    CHECK_OK(stored_batches_save(&s, "/meta", false));
    *vector_add(io_heap(io), &s) =
        (struct stored_batches_row){.offsets = {7, 8}, .epoch = 4, .crc = 0x11223344};
    CHECK_OK(stored_batches_save(&s, "/meta", true));
    bytes_init(&file, io_heap(io));
    CHECK_OK(whole_file_read(io, "/meta/" STORED_BATCHES_FILE, sizeof(golden), &file));
    CHECK(slice_eq(bytes_slice(&file), slice_of(golden, sizeof(golden) - 1)));
}

/* The file has the documented bytes. */
TEST(stored_batches, the_format_stays)
{
    run(save_two_rows);
}

static void forget_old_rows(struct loop *loop, void *io)
{
    enum { SNAPSHOT = 2 * OLD_BATCHES_KEPT + 1 };
    struct stored_batches s = {.io = io};

    for (int i = 0; i <= SNAPSHOT; i++)
        *vector_add(io_heap(io), &s) = (struct stored_batches_row){.offsets = {i, i + 1}};
    stored_batches_forget_old(&s, 1);
    CHECK(stored_batches_has(&s, 0));
    stored_batches_forget_old(&s, SNAPSHOT);
    CHECK_EQ(s.n, OLD_BATCHES_KEPT + 1);
    CHECK(stored_batches_has(&s, SNAPSHOT));
}

/* The list keeps all batches after the snapshot, and a limited number before it. */
TEST(stored_batches, old_batches_are_forgotten)
{
    run(forget_old_rows);
}

static void forget_deleted_rows(struct loop *loop, void *io)
{
    enum { BATCHES = 1000, IN_LOG = 10 };
    struct stored_batches s = {.io = io};

    CHECK_OK(dir_make(io, "/meta"));
    for (int i = 0; i < BATCHES; i++) {
        const int start = i < IN_LOG ? 0 : i + 1 - IN_LOG;

        *vector_add(io_heap(io), &s) = (struct stored_batches_row){.offsets = {i, i + 1}};
        stored_batches_forget_deleted(&s, start);
        CHECK(stored_batches_has(&s, start) && stored_batches_has(&s, i));
        CHECK(s.n <= 2 * IN_LOG);
        CHECK_OK(stored_batches_save(&s, "/meta", false));
        CHECK_EQ(s.n_saved, s.n);
    }
}

/* The list doesn't grow while retention keeps the log short, and still has all batches of the log. */
TEST(stored_batches, deleted_batches_are_forgotten)
{
    run(forget_deleted_rows);
}
