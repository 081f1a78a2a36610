#include "base/compression/codec.h"
#include "log/producers/snapshot_files.h"
#include "proto/bigend.h"
#include "tests/unit/log/fault_sweep.h"

static struct producer_batch batch_at(int64_t id, int64_t base, int32_t sequence, int32_t n)
{
    return (struct producer_batch){.producer_id = id,
                                   .epoch = 3,
                                   .base_sequence = sequence,
                                   .base_offset = base,
                                   .last_offset = base + n - 1,
                                   .max_timestamp = 0x0102030405,
                                   .coordinator_epoch = -1};
}

/* Creates producers 0 to n-1, each with one batch of ten records. */
static struct producers make_producers(struct io *io, int n)
{
    struct producers p;

    producers_init(&p, io_heap(io), 1);
    for (int i = 0; i < n; i++) {
        struct producer_batch b = batch_at(i, i * 10, 5, 10);
        producers_apply(&p, &b);
    }
    return p;
}

static bool has_producers(const struct producers *p, int n)
{
    bool ok = p->n == (uint32_t)n;

    for (int i = 0; i < n && ok; i++) {
        const struct producer *r = producers_get(p, i);
        ok = r && r->n == 1 && r->epoch == 3 && r->txn_first == -1 && producer_last_sequence(r) == 14 &&
             producer_last_offset(r) == i * 10 + 9 && r->past[0].offset_delta == 9;
    }
    return ok;
}

/* A producer snapshot is encoded in Kafka's format and decodes to the same producers. A corrupt or truncated one is rejected. */
TEST(snapshot_files, golden_bytes)
{
    static const uint8_t golden[] = {
        0,    1,    0xd4, 0x33, 0xcf, 0x87, 0,    0,    0,    1, /* version, CRC, count */
        0,    0,    0,    0,    0,    0,    0,    77,   0,    3,    0,    0,    0,
        14,                                                                     /* id, epoch, last sequence */
        0,    0,    0,    0,    0,    0,    1,    9,    0,    0,    0,    9,    /* last offset, its delta */
        0,    0,    0,    1,    2,    3,    4,    5,    0xff, 0xff, 0xff, 0xff, /* timestamp, coordinator
                                                                                   epoch */
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,                         /* open transaction */
    };
    struct heap *h = heap_new(true);
    struct producers p, q;
    struct bytes out;
    struct producer_batch b = batch_at(77, 256, 5, 10);

    producers_init(&p, h, 1);
    producers_init(&q, h, 1);
    bytes_init(&out, h);
    producers_apply(&p, &b);
    snapshot_encode(&p, &out);
    CHECK_EQ(out.len, sizeof(golden));
    for (size_t at = 0; at < sizeof(golden); at++)
        CHECK_EQ(out.p[at], golden[at]);
    CHECK_OK(snapshot_decode(&q, bytes_slice(&out)));
    CHECK(memcmp(producers_get(&p, 77), producers_get(&q, 77), sizeof(struct producer)) == 0);
    for (size_t at = 0; at < out.len; at++) { /* corrupt each byte, and truncate at each length */
        out.p[at] ^= 4;
        CHECK(snapshot_decode(&q, bytes_slice(&out)) != E_OK);
        out.p[at] ^= 4;
        CHECK(snapshot_decode(&q, slice_of(out.p, at)) != E_OK);
    }
    bytes_drop(&out);
    producers_drop(&p);
    producers_drop(&q);
    heap_drop(h);
}

enum { HEAD = 10, ROW = 46, TIMESTAMP_AT = 26 };

/* Encodes producer 77, with a batch of ten records for each timestamp. */
static struct bytes encode_batches(struct heap *h, const int64_t *timestamps, int n)
{
    struct bytes out = {.heap = h};
    struct producers p;

    producers_init(&p, h, 1);
    for (int i = 0; i < n; i++) {
        struct producer_batch b = batch_at(77, 256 + 10 * i, 10 * i, 10);

        b.max_timestamp = timestamps[i];
        producers_apply(&p, &b);
    }
    snapshot_encode(&p, &out);
    producers_drop(&p);
    return out;
}

/* Each batch has a row of Kafka's format. The newest comes last, because Kafka keeps a producer's last row. */
TEST(snapshot_files, golden_bytes_of_two_batches)
{
    static const char golden[] = "\0\0\0\2"                         /* count */
                                 "\0\0\0\0\0\0\0\x4d\0\3\0\0\0\x09" /* id, epoch, last sequence */
                                 "\0\0\0\0\0\0\1\x09\0\0\0\x09"     /* last offset, its delta */
                                 "\0\0\0\0\0\0\0\6\xff\xff\xff\xff" /* timestamp, coordinator epoch */
                                 "\xff\xff\xff\xff\xff\xff\xff\xff" /* open transaction */
                                 "\0\0\0\0\0\0\0\x4d\0\3\0\0\0\x13"
                                 "\0\0\0\0\0\0\1\x13\0\0\0\x09"
                                 "\0\0\0\0\0\0\0\7\xff\xff\xff\xff"
                                 "\xff\xff\xff\xff\xff\xff\xff\xff";
    struct heap *h = heap_new(true);
    struct bytes out = encode_batches(h, (int64_t[]){6, 7}, 2);

    CHECK_EQ(out.len, HEAD + 2 * ROW);
    CHECK(memcmp(out.p + 6, golden, sizeof(golden) - 1) == 0);
    bytes_drop(&out);
    heap_drop(h);
}

/* Kafka expires each row by its timestamp. No earlier row outlives the last one, even if the producer's timestamps fall. */
TEST(snapshot_files, the_last_row_expires_last)
{
    struct heap *h = heap_new(true);
    struct bytes out = encode_batches(h, (int64_t[]){9, 7}, 2);

    CHECK_EQ(get_be64(out.p + HEAD + TIMESTAMP_AT), 7);
    bytes_drop(&out);
    heap_drop(h);
}

static const struct {
    int n_before;
    int16_t epoch;
    int64_t last_offset;
} STRAY_ROWS[] = {{PRODUCER_BATCHES_MAX, 3, 1000}, {2, 4, 1000}, {2, 3, 275}, {2, 3, -1}};

/* A sixth row, or one with another epoch or without a higher offset, replaces the producer's earlier rows, as in Kafka. */
TEST_EACH(snapshot_files, a_row_that_does_not_continue_replaces, STRAY_ROWS)
{
    struct heap *h = heap_new(true);
    struct bytes out = encode_batches(h, (int64_t[PRODUCER_BATCHES_MAX]){0}, row->n_before);
    uint8_t *stray = bytes_more(&out, ROW);
    struct producers p;

    memcpy(stray, stray - ROW, ROW);
    put_be16(stray + 8, (uint16_t)row->epoch);
    put_be64(stray + 14, (uint64_t)row->last_offset);
    put_be32(out.p + 6, (uint32_t)row->n_before + 1);
    put_be32(out.p + 2, crc32c(0, out.p + 6, out.len - 6));
    producers_init(&p, h, 1);
    CHECK_OK(snapshot_decode(&p, bytes_slice(&out)));
    CHECK_EQ(producers_get(&p, 77)->n, row->last_offset >= 0);
    CHECK_EQ(producer_last_offset(producers_get(&p, 77)), row->last_offset);
    producers_drop(&p);
    bytes_drop(&out);
    heap_drop(h);
}

static enum err write_durably(struct producers *p, struct io *io)
{
    struct file *file;
    enum err err = snapshot_write(p, io, "t-0");

    CHECK_EQ(p->snapshot, err ? 0 : p->end);
    if (!err)
        err = snapshot_open(p, io, "t-0", &file);
    if (err)
        return err;
    err = file_sync(&file, 1);
    file_unref(file);
    return err ? err : dir_sync(io, "t-0");
}

static void write_first(struct sweep *w)
{
    struct producers p = make_producers(w->io, 3);

    CHECK_OK(dir_make(w->io, "t-0"));
    CHECK_OK(dir_sync(w->io, "."));
    CHECK_OK(write_durably(&p, w->io));
    producers_drop(&p);
}

static void write_second(struct sweep *w)
{
    struct producers p = make_producers(w->io, 5);

    w->err = write_durably(&p, w->io);
    producers_drop(&p);
}

static void check_first_or_second(struct sweep *w)
{
    struct producers p;

    producers_init(&p, io_heap(w->io), 1);
    CHECK_OK(snapshot_reload(&p, w->io, "t-0", 0, 1000, 0, 1000));
    CHECK(p.end == 50 || (p.end == 30 && (!w->acted || w->err)));
    CHECK(has_producers(&p, (int)p.end / 10));
    producers_drop(&p);
    write_second(w);
    CHECK_OK(w->err);
}

static const enum sim_fault faults[] = {SIM_CRASH_PROCESS, SIM_CRASH_POWER, SIM_EIO, SIM_FULL};
/* If a crash or disk error interrupts the write of a producer snapshot, the newest complete snapshot is loaded, and the write can be
 * repeated. After a successful write, the new one is loaded. */
TEST_EACH(snapshot_files, torn_snapshot_falls_back_to_the_previous_one, faults)
{
    const struct sweep_case c = {.before = write_first, .act = write_second, .after = check_first_or_second};

    for (uint64_t seed = 0; seed < 20; seed++)
        CHECK(sweep_run(&c, *row, seed * 100) >= 3);
}

static void in_sim(void (*fn)(struct loop *loop, void *arg))
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);
    CHECK(sim_call(s, io, LOOP_DISK, fn, io));
    sim_drop(s);
}

static void write_at(struct io *io, int n)
{
    struct producers p = make_producers(io, n);
    CHECK_OK(snapshot_write(&p, io, "t-0"));
    CHECK_OK(snapshot_write(&p, io, "t-0"));
    producers_drop(&p);
}

static void check_list(struct io *io, int n, const int64_t *offsets)
{
    struct snapshot_list l;

    CHECK_OK(snapshot_list_read(&l, io, "t-0"));
    CHECK_EQ(l.n, n);
    for (int i = 0; i < n; i++)
        CHECK_EQ(l.v[i], offsets[i]);
    snapshot_list_drop(&l);
}
#define OFFSETS(...)                                                                                         \
    (int)(sizeof((int64_t[]){__VA_ARGS__}) / sizeof(int64_t)), (int64_t[])                                   \
    {                                                                                                        \
        __VA_ARGS__                                                                                          \
    }

static void reload_after_truncations(struct loop *loop, void *arg)
{
    struct io *io = arg;
    struct producers p;

    (void)loop;
    CHECK_OK(dir_make(io, "t-0"));
    producers_init(&p, io_heap(io), 1);
    for (int n = 1; n <= 5; n++)
        write_at(io, n);
    check_list(io, OFFSETS(10, 20, 30, 40, 50));
    CHECK_OK(snapshot_reload(&p, io, "t-0", 10, 45, 0, 1000)); /* the log spans offsets 10 to 45 */
    CHECK(p.end == 40 && p.snapshot == 40 && has_producers(&p, 4));
    check_list(io, OFFSETS(20, 30, 40));
    CHECK_OK(snapshot_reload(&p, io, "t-0", 10, 20, 0x0102030405 + 500, 500));
    CHECK(p.end == 20 && p.n == 0); /* all expired */
    CHECK_OK(snapshot_reload(&p, io, "t-0", 20, 30, 0, 1000));
    CHECK(p.end == 20 && p.n == 0 && p.snapshot == 0); /* no snapshot is left: replay from the log's start */
    check_list(io, 0, NULL);
    producers_drop(&p);
}

/* When producer state is reloaded after a truncation, the producer snapshots outside the log's offset range are deleted and the newest
 * remaining one is loaded. */
TEST(snapshot_files, reload_deletes_snapshots_outside_the_log)
{
    in_sim(reload_after_truncations);
}

static void delete_by_offset(struct loop *loop, void *arg)
{
    struct io *io = arg;

    (void)loop;
    CHECK_OK(dir_make(io, "t-0"));
    for (int n = 1; n <= 6; n++)
        write_at(io, n);
    CHECK_OK(snapshot_remove_before(io, "t-0", 40));
    check_list(io, OFFSETS(40, 50, 60));
    CHECK_OK(snapshot_remove(io, "t-0", 40));
    CHECK_OK(snapshot_remove(io, "t-0", 40));
    check_list(io, OFFSETS(50, 60));
}

/* Producer snapshot files can be deleted singly or all below a given offset. Deleting one that doesn't exist is not an error. */
TEST(snapshot_files, snapshots_are_deleted_by_offset)
{
    in_sim(delete_by_offset);
}

static void decode_future_transaction(struct loop *loop, void *arg)
{
    struct producers p = make_producers(arg, 1), back = make_producers(arg, 0);
    struct bytes file = {.heap = io_heap(arg)};

    p.rows[0].txn_first = p.end;
    snapshot_encode(&p, &file);
    CHECK_EQ(snapshot_decode_at(&back, bytes_slice(&file), p.end), E_MALFORMED);
    CHECK_EQ(back.n, 0);
    bytes_drop(&file);
    producers_drop(&p);
    producers_drop(&back);
}

/* A snapshot whose open transaction begins beyond the snapshot's offset belongs to another log. No marker would end that transaction. */
TEST(snapshot_files, a_transaction_beyond_the_snapshot_is_refused)
{
    in_sim(decode_future_transaction);
}
