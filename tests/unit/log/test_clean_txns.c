/* Compaction of a log that is written in transactions, as __consumer_offsets is. */
#include "log/clean/clean.h"
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/read.h"
#include "tests/unit/log/clean_world.h"
#include <stdlib.h>

enum { KEYS = 8, MAP_BYTES = 1 << 20 };

struct txn_world {
    struct clean_world w;
    int value[KEYS]; /* last committed value of each key; 0: none */
    int n;           /* transactions so far; transaction i writes i */
    int16_t epoch;
};

static void append(struct txn_world *t, struct bytes *batch)
{
    struct log_append a = {
        .bytes = bytes_slice(batch), .origin = LOG_FROM_COORDINATOR, .now_ms = t->w.now_ms};

    CHECK_OK(log_append(t->w.log, &a));
    bytes_drop(batch);
}

static void append_record(struct txn_world *t, int key, int value)
{
    struct batch_record r = {
        .timestamp = t->w.now_ms, .key = slice_of(&key, sizeof key), .value = slice_of(&value, sizeof value)};
    struct batch_spec s;
    struct bytes b;

    batch_spec_init(&s);
    s.producer_id = 9;
    s.producer_epoch = t->epoch;
    s.attributes = BATCH_TRANSACTIONAL;
    s.v = &r;
    s.n = 1;
    bytes_init(&b, io_heap(t->w.io));
    batch_build(NULL, &s, &b);
    append(t, &b);
}

/* Appends a transaction that writes two keys. Its marker bumps the producer epoch. */
static void append_transaction(struct txn_world *t, bool commit)
{
    struct marker m = {.producer_id = 9, .commit = commit};
    struct bytes b;

    t->n++;
    t->w.now_ms += 10;
    for (int i = 0; i < 2; i++) {
        int key = (t->n * 3 + i) % KEYS;

        append_record(t, key, t->n);
        if (commit)
            t->value[key] = t->n;
    }
    m.producer_epoch = ++t->epoch;
    bytes_init(&b, io_heap(t->w.io));
    marker_build(&m, t->w.now_ms, &b);
    append(t, &b);
}

struct found {
    int value[KEYS];
    int records, markers;
};

/* Reads the log as a read_committed consumer does, and counts the records and markers before `end`. */
static struct found read_all(struct txn_world *t, int64_t end)
{
    struct found f = {0};
    struct log *log = t->w.log;

    for (int64_t next = log_start(log); next < log_end(log);) {
        struct aborted_list aborted = {.heap = io_heap(t->w.io)};
        struct log_limits limits = {
            .up_to = log_end(log), .max_bytes = 1 << 20, .min_one = true, .aborted = &aborted};
        struct log_range range;
        struct bytes all;
        struct batch_view v;
        size_t got;

        CHECK_OK(log_read(log, next, &limits, &range));
        if (range.len == 0)
            break;
        bytes_init(&all, io_heap(t->w.io));
        CHECK_OK(file_read(range.file, range.at, bytes_more(&all, range.len), range.len, &got));
        for (struct slice rest = bytes_slice(&all); rest.len > 0; next = v.last_offset + 1) {
            struct record_iter it;
            struct record r;
            bool dropped = false;

            CHECK_OK(batch_next(&rest, &v));
            f.markers += v.attributes & BATCH_CONTROL && v.last_offset < end;
            for (int i = 0; i < aborted.n; i++)
                dropped |= aborted.v[i].first <= v.base_offset && aborted.v[i].last > v.base_offset;
            if (v.attributes & BATCH_CONTROL || dropped)
                continue;
            record_iter_open(&it, NULL, NULL, &v, v.len);
            while (!record_next(&it, &r)) {
                int key;

                memcpy(&key, r.key.p, sizeof key);
                memcpy(&f.value[key], r.value.p, sizeof f.value[key]);
                f.records += v.last_offset < end;
            }
        }
        bytes_drop(&all);
        log_range_drop(&range);
        heap_free(aborted.heap, aborted.v);
    }
    return f;
}

static void clean_all(struct txn_world *t)
{
    t->w.checkpoint = -1;
    CHECK_OK(clean_world_clean(&t->w, MAP_BYTES));
    CHECK(memcmp(read_all(t, 0).value, t->value, sizeof t->value) == 0);
}

static void in_sim(void (*fn)(struct loop *loop, void *arg))
{
    struct txn_world *t = calloc(1, sizeof *t);
    struct sim *s = sim_new(1);

    clean_world_init(&t->w, NULL, 1);
    t->w.io = sim_node(s, 1);
    CHECK(sim_call(s, t->w.io, LOOP_DISK, fn, t));
    sim_drop(s);
    free(t);
}

static void compact_repeatedly(struct loop *loop, void *arg)
{
    struct txn_world *t = arg;
    int64_t size = 0;

    (void)loop;
    CHECK_OK(clean_world_open(&t->w, t->w.io));
    for (int round = 0; round < 12; round++) {
        for (int i = 0; i < 100; i++)
            append_transaction(t, i % 3 != 0);
        t->w.now_ms += 2 * t->w.config.delete_retention_ms;
        clean_all(t);
        if (round == 3)
            size = log_size(t->w.log);
    }
    CHECK(log_size(t->w.log) < size + size / 10);
    CHECK_OK(clean_world_close(&t->w));
    CHECK_OK(clean_world_open(&t->w, t->w.io));
    clean_all(t);
    CHECK_OK(clean_world_close(&t->w));
}

/* When a log with transactions is compacted, readers get the last committed value of each key and never an aborted one. The log doesn't
 * grow with the number of transactions. */
TEST(clean_txns, transactions_leave_only_the_last_committed_values)
{
    in_sim(compact_repeatedly);
}

static void markers_stay(struct loop *loop, void *arg)
{
    struct txn_world *t = arg;
    struct found f[4];

    (void)loop;
    CHECK_OK(clean_world_open(&t->w, t->w.io));
    for (int i = 0; i < 100; i++)
        append_transaction(t, i % 2);
    for (int i = 0; i < 4; i++) {
        if (i == 3)
            t->w.now_ms += t->w.config.delete_retention_ms;
        clean_all(t);
        f[i] = read_all(t, t->w.checkpoint);
    }
    CHECK(f[0].markers > 80 && f[0].records <= KEYS);
    CHECK_EQ(f[1].markers, f[0].markers); /* their transactions are empty now: the delete horizon is set */
    CHECK_EQ(f[2].markers, f[0].markers);
    CHECK(f[3].markers <=
          KEYS + (int)t->w.log->segments_n); /* the last batch of each segment is kept, and may be a marker */
    CHECK_EQ(f[3].records, f[0].records);
    CHECK_OK(clean_world_close(&t->w));
}

/* Compaction keeps a marker for delete.retention.ms after it removed the last record of its transaction, and then removes the marker. */
TEST(clean_txns, markers_are_kept_for_delete_retention_ms)
{
    in_sim(markers_stay);
}

static void damaged_txn_index(struct loop *loop, void *arg)
{
    struct txn_world *t = arg;

    CHECK_OK(clean_world_open(&t->w, t->w.io));
    for (int i = 0; i < 40; i++)
        append_transaction(t, i % 2);
    CHECK_OK(sim_file_flip(sim_of(t->w.io), 1, "d/t-0/00000000000000000000.txnindex", 0, 1));
    CHECK_EQ(clean_world_clean(&t->w, MAP_BYTES), E_CANCELED);
    clean_all(t);
    CHECK(t->w.checkpoint > 0);
    CHECK_OK(clean_world_close(&t->w));
}

/* A compaction that meets a damaged .txnindex gives up and has it rebuilt, so the next one succeeds. */
TEST(clean_txns, damaged_txn_index_is_rebuilt)
{
    in_sim(damaged_txn_index);
}

static void abort_last_batch(struct loop *loop, void *arg)
{
    struct txn_world *t = arg;
    struct bytes b;

    CHECK_OK(clean_world_open(&t->w, t->w.io));
    append_transaction(t, false);
    append_record(t, 1, 1);
    bytes_init(&b, io_heap(t->w.io));
    marker_build(&(struct marker){.producer_id = 9, .producer_epoch = t->epoch}, t->w.now_ms, &b);
    append(t, &b);
    CHECK_OK(log_roll_durably(t->w.log));
    for (int i = 0; i < 2; i++) {
        clean_all(t);
        CHECK_EQ(t->w.log->segments[0]->aborted_n, 1);
    }
    CHECK_OK(clean_world_close(&t->w));
}

/* An aborted transaction keeps its row in .txnindex while it has its producer's last batch. Otherwise Kafka would remove the marker. */
TEST(clean_txns, the_last_aborted_batch_keeps_its_row)
{
    in_sim(abort_last_batch);
}
