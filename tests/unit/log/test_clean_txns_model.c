/* Random histories of a compacted log that is written in transactions, while the process and the machine crash. */
#include "log/clean/clean.h"
#include "log/producers/marker.h"
#include "log/read.h"
#include "tests/unit/log/clean_world.h"
#include <stdlib.h>

enum { RUNS = 12, OPS_MAX = 4000, KEYS = 12, PRODUCERS = 3, MAP_BYTES = 1 << 20, SMALL_MAP = 24 * 12 };

/* The model's entry for one offset. Each batch has one record. */
struct op {
    int producer; /* 0: written without a transaction */
    int key;      /* -1: a marker */
    bool commit;
};

struct history {
    struct clean_world w;
    struct op ops[OPS_MAX];
    int cleanings;
};

/* ---- the model ---- */

/* Returns the offset of the marker that ends the transaction of the record at `o`, or -1 if the transaction is open. */
static int64_t marker_of(const struct history *h, int64_t o)
{
    for (int64_t i = o + 1; i < h->w.n; i++)
        if (h->ops[i].producer == h->ops[o].producer && h->ops[i].key < 0)
            return i;
    return -1;
}

static bool is_open(const struct history *h, int64_t o)
{
    return h->ops[o].producer > 0 && h->ops[o].key >= 0 && marker_of(h, o) < 0;
}

static int64_t first_open(const struct history *h)
{
    int64_t o = 0;

    while (o < h->w.n && !is_open(h, o))
        o++;
    return o;
}

static bool committed(const struct history *h, int64_t o)
{
    return h->ops[o].key >= 0 && (h->ops[o].producer == 0 || h->ops[marker_of(h, o)].commit);
}

/* ---- the log ---- */

static void append(struct history *h, struct bytes *batch, struct op op)
{
    struct log_append a = {
        .bytes = bytes_slice(batch), .origin = LOG_FROM_COORDINATOR, .now_ms = h->w.now_ms};

    CHECK_OK(log_append(h->w.log, &a));
    CHECK_EQ(a.base_offset, h->w.n);
    h->ops[h->w.n++] = op;
    bytes_drop(batch);
}

static void record_write(struct history *h, int producer, int key)
{
    struct batch_record r = {.timestamp = h->w.now_ms,
                             .key = slice_of(&key, sizeof(key)),
                             .value = slice_of(&h->w.n, sizeof(h->w.n))};
    struct batch_spec s;
    struct bytes b;

    batch_spec_init(&s);
    if (producer > 0) {
        s.producer_id = producer;
        s.producer_epoch = 0;
        s.attributes = BATCH_TRANSACTIONAL;
    }
    s.v = &r;
    s.n = 1;
    bytes_init(&b, io_heap(h->w.io));
    batch_build(NULL, &s, &b);
    append(h, &b, (struct op){.producer = producer, .key = key});
}

static void marker_write(struct history *h, int producer)
{
    struct marker m = {.producer_id = producer, .commit = test_random_below(&h->w.random, 2)};
    struct bytes b;

    bytes_init(&b, io_heap(h->w.io));
    marker_build(&m, h->w.now_ms, &b);
    append(h, &b, (struct op){.producer = producer, .key = -1, .commit = m.commit});
}

static void write_some(struct history *h)
{
    for (uint64_t n = test_random_below(&h->w.random, 40); n > 0; n--) {
        int producer = (int)test_random_below(&h->w.random, PRODUCERS + 1);

        h->w.now_ms += 10;
        if (producer > 0 && test_random_below(&h->w.random, 3) == 0)
            marker_write(h, producer);
        else
            record_write(h, producer, (int)test_random_below(&h->w.random, KEYS));
    }
}

static void collect_committed(const struct batch_view *v, const struct aborted_list *aborted,
                              int64_t newest[KEYS])
{
    struct record_iter it;
    struct record r;

    for (int i = 0; i < aborted->n; i++)
        if (aborted->v[i].producer_id == v->producer_id && aborted->v[i].first <= v->base_offset &&
            aborted->v[i].last > v->base_offset)
            return;
    if (v->attributes & BATCH_CONTROL)
        return;
    record_iter_open(&it, NULL, NULL, v, v->len);
    while (!record_next(&it, &r)) {
        int key;

        memcpy(&key, r.key.p, sizeof(key));
        memcpy(&newest[key], r.value.p, sizeof(newest[key]));
        CHECK_EQ(newest[key], r.offset);
    }
}

/* Reads the log as a read_committed consumer does, and stores the offset of each key's last record in `newest`. */
static void read_all(struct history *h, int64_t stable, int64_t newest[KEYS])
{
    struct heap *heap = io_heap(h->w.io);
    int64_t next = 0;

    while (next < stable) {
        struct aborted_list aborted = {.heap = heap};
        struct log_limits limits = {.up_to = stable,
                                    .max_bytes = test_random_below(&h->w.random, 2000),
                                    .min_one = true,
                                    .aborted = &aborted};
        struct log_range range;
        struct batch_view v;
        struct bytes all;
        size_t got;

        CHECK_OK(log_read(h->w.log, next, &limits, &range));
        if (range.len == 0)
            break;
        bytes_init(&all, heap);
        CHECK_OK(file_read(range.file, range.at, bytes_more(&all, range.len), range.len, &all.len));
        got = all.len;
        CHECK_EQ(got, range.len);
        for (struct slice rest = bytes_slice(&all); !batch_next(&rest, &v); next = v.last_offset + 1)
            collect_committed(&v, &aborted, newest);
        bytes_drop(&all);
        log_range_drop(&range);
        heap_free(heap, aborted.v);
    }
}

static void check(struct history *h)
{
    int64_t stable = log_last_stable(h->w.log, log_end(h->w.log)), newest[KEYS], expected[KEYS];

    CHECK_EQ(stable, first_open(h));
    memset(newest, -1, sizeof(newest));
    memset(expected, -1, sizeof(expected));
    for (int64_t o = 0; o < stable; o++)
        if (committed(h, o))
            expected[h->ops[o].key] = o;
    read_all(h, stable, newest);
    for (int key = 0; key < KEYS; key++)
        CHECK_EQ(newest[key], expected[key]);
}

/* ---- runs between crashes ---- */

static void open_again(struct history *h)
{
    struct clean_world *w = &h->w;

    clean_world_reopen(w);
    check(h);
}

/* Runs at most `steps` steps of a compaction. If it doesn't finish, the next crash interrupts it. */
static void clean(struct history *h, uint64_t steps)
{
    struct clean_world *w = &h->w;
    struct clean_range range;
    struct clean *c;
    enum err err = E_PENDING;

    CHECK_OK(clean_find_range(w->log, w->checkpoint, log_last_stable(w->log, w->n), w->now_ms, &range));
    if (!range.due)
        return;
    c = clean_new(w->log, &range, test_random_below(&w->random, 2) ? SMALL_MAP : MAP_BYTES, w->now_ms);
    clean_set_limits(c, 0.9, 1);
    for (; steps > 0 && err == E_PENDING; steps--)
        err = clean_world_step(w, c);
    if (err)
        return;
    w->checkpoint = clean_reached_offset(c);
    clean_drop(c);
    h->cleanings++;
    check(h);
}

static void step(struct history *h)
{
    struct clean_world *w = &h->w;

    switch (test_random_below(&w->random, 8)) {
    case 0:
        clean(h, UINT64_MAX);
        break;
    case 1:
    case 2:
    case 3:
        clean_world_maintenance(w);
        break;
    default:
        write_some(h);
    }
}

static void run_until_crash(struct loop *loop, void *arg)
{
    struct history *h = arg;

    (void)loop;
    open_again(h);
    for (uint64_t n = 5 + test_random_below(&h->w.random, 30); n > 0 && h->w.n < OPS_MAX - 50; n--)
        step(h);
    clean(h, test_random_below(&h->w.random, 20));
}

static const uint64_t seeds[] = {1, 2, 3, 4, 5, 6, 7, 8};
/* A compacted log with transactions is crashed at random moments. After every crash, a read_committed consumer finds the last committed
 * value of each key and no aborted value. */
TEST_LONG_EACH(clean_txns_model, committed_values_survive_random_crashes, seeds)
{
    struct history *h = calloc(1, sizeof(*h));
    struct sim *sim = sim_new(*row);

    clean_world_init(&h->w, NULL, *row);
    for (int run = 0; run < RUNS; run++) {
        h->w.io = sim_node(sim, 1);
        CHECK(sim_call(sim, h->w.io, LOOP_DISK, run_until_crash, h));
        h->w.same_boot = test_random_below(&h->w.random, 2);
        sim_crash(sim, 1, h->w.same_boot ? SIM_PROCESS : SIM_POWER);
    }
    CHECK(h->cleanings > 0);
    sim_drop(sim);
    free(h);
}
