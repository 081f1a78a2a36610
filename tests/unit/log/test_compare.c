/* Tests the comparison of two logs. */
#include "log/damage/compare.h"
#include "log/producers/marker.h"
#include "log/read.h"
#include "proto/bigend.h"
#include "tests/unit/log/repair_world.h"

enum { PIECE_BYTES = 500, SEEDS = 20, KEYS = 200 };

static struct repair_world world;

static void supply_piece(struct log_compare *c, struct log *own, struct log *other, uint8_t *bytes)
{
    const struct log_limits limits = {.up_to = log_end(other), .max_bytes = PIECE_BYTES};
    struct repair_piece piece = {.end = log_end(other), .batches = slice_of(bytes, 0)};
    struct log_range range;
    struct batch_view v;

    CHECK_OK(log_read(other, c->offset, &limits, &range));
    CHECK_OK(file_read(range.file, range.at, bytes, range.len, &piece.batches.len));
    log_range_drop(&range);
    piece.batches = batches_trim_partial(piece.batches);
    for (struct slice rest = piece.batches; !batch_next(&rest, &v);)
        piece.end = v.last_offset + 1;
    log_compare_supply(c, own, &piece);
}

static struct log_compare compare_in_order(struct repair_world *w, int i, struct compare_order order,
                                           int64_t outdated_by_end)
{
    uint8_t bytes[PIECE_BYTES];
    struct log_compare c;

    log_compare_init(&c, w->logs[i], &order);
    c.outdated_by_end = outdated_by_end;
    while (c.result == COMPARE_RUNNING)
        if (log_compare_needs_piece(&c))
            supply_piece(&c, w->logs[i], w->logs[!i], bytes);
        else
            CHECK_OK(log_task_run(log_compare_step(&c, w->logs[i]), w->now_ms));
    log_compare_drop(&c);
    return c;
}

static bool equals_in_order(struct repair_world *w, int i, struct compare_order order,
                            int64_t outdated_by_end)
{
    return compare_in_order(w, i, order, outdated_by_end).result == COMPARE_EQUAL;
}

static bool equals_other(struct repair_world *w, int i, enum compare_depth depth, int64_t compacted_below)
{
    const struct compare_order order = {
        .depth = depth, .offsets = {0, w->base[w->n]}, .compacted_below = compacted_below};

    return equals_in_order(w, i, order, 0);
}

static void run_in_world(uint64_t seed, void (*run)(struct loop *loop, void *arg))
{
    struct sim *s = sim_new(seed);

    repair_world_init(&world, s, seed, true);
    world.io = sim_node(s, 1);
    CHECK(sim_call(s, world.io, LOOP_DISK, run, &world));
    sim_drop(s);
}

static void compact_in_turns(struct loop *loop, void *arg)
{
    struct repair_world *w = arg;

    CHECK_OK(repair_world_open(w, w->io, false));
    for (int round = 0; round < 6; round++) {
        const int i = (int)test_random_below(&w->random, 2);

        repair_world_fill(w, 20);
        repair_world_roll(w);
        CHECK_EQ(equals_other(w, i, COMPARE_BATCHES, 0), round == 0);
        repair_world_compact(w, i);
        CHECK(equals_other(w, i, COMPARE_KEYS, w->compacted_below[i]));
        CHECK(equals_other(w, !i, COMPARE_KEYS, w->compacted_below[!i]));
        CHECK(equals_other(w, i, COMPARE_KEYS, 0));
        w->config.min_compaction_lag_ms = INT64_MAX;
        CHECK(!equals_other(w, i, COMPARE_KEYS, 0));
        w->config.min_compaction_lag_ms = 0;
    }
    repair_world_close(w);
}

/* Replicas are equal however each was compacted, but a log may lack batches only where it can have been. */
TEST_LONG(log_compare, compaction_makes_no_difference)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run_in_world(seed, compact_in_turns);
}

static void compact_beyond_the_order(struct loop *loop, void *arg)
{
    struct repair_world *w = arg;
    struct compare_order order = {.depth = COMPARE_KEYS};

    CHECK_OK(repair_world_open(w, w->io, false));
    repair_world_fill(w, 20);
    order.offsets.end = w->base[w->n];
    repair_world_fill(w, 20);
    repair_world_roll(w);
    repair_world_compact(w, 1);
    CHECK(!equals_in_order(w, 0, order, 0));
    CHECK(equals_in_order(w, 0, order, w->base[w->n]));
    repair_world_close(w);
}

/* Kafka compacts while it is read, and doesn't tell. Records that arrive during the comparison explain what it lacks then. */
TEST(log_compare, later_records_explain_what_the_other_log_lacks)
{
    run_in_world(1, compact_beyond_the_order);
}

static void compare_past_a_gap(struct loop *loop, void *arg)
{
    struct repair_world *w = arg;
    struct compare_order order = {.depth = COMPARE_KEYS};

    CHECK_OK(repair_world_open(w, w->io, false));
    for (int i = 0; i < 3; i++)
        repair_world_put(w, (const int[]){2}, 1);
    order.offsets.end = w->base[w->n];
    repair_world_roll(w);
    repair_world_compact(w, 0);
    w->config.min_compaction_lag_ms = INT64_MAX;
    CHECK(compare_in_order(w, 0, order, 0).lacks_batch);
    order.ends_early = true;
    CHECK_EQ(compare_in_order(w, 0, order, 0).offset, order.offsets.end);
    repair_world_close(w);
}

/* A gap proves nothing in a comparison that ends early. So that goes on to the later batches, which may prove the log wrong. */
TEST(log_compare, a_gap_does_not_stop_a_comparison_that_ends_early)
{
    run_in_world(1, compare_past_a_gap);
}

static void remove_a_tombstone(struct loop *loop, void *arg)
{
    struct repair_world *w = arg;

    CHECK_OK(repair_world_open(w, w->io, false));
    repair_world_put(w, (const int[]){-1}, 1);
    for (int i = 0; i < 3; i++) {
        repair_world_put(w, (const int[]){2}, 1);
        repair_world_roll(w);
        repair_world_compact(w, 0);
    }
    w->config.delete_retention_ms = INT64_MAX;
    CHECK(equals_other(w, 0, COMPARE_KEYS, w->compacted_below[0]));
    CHECK(!equals_other(w, 0, COMPARE_KEYS, 0));
    repair_world_close(w);
}

/* A young tombstone that is missing beyond the last compaction was lost. */
TEST(log_compare, an_interrupted_compaction_explains_no_missing_tombstone)
{
    run_in_world(1, remove_a_tombstone);
}

/* Each key gets a value, and then the odd ones get a tombstone, and the even ones a new value. */
static void add_record(struct live_keys *k, int offset, bool is_own)
{
    uint8_t key = (uint8_t)(offset % KEYS);
    struct batch_spec spec;
    struct batch_view v;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.base_offset = offset;
    spec.v = &(struct batch_record){.key = slice_of(&key, 1),
                                    .value = offset >= KEYS && key % 2 ? SLICE_NULL : SLICE("v")};
    spec.n = 1;
    bytes_init(&batch, k->heap);
    batch_build(NULL, &spec, &batch);
    CHECK_OK(batch_view(bytes_slice(&batch), &v));
    live_keys_add(k, NULL, &v, is_own ? KEYS_OWN : KEYS_OTHER);
    bytes_drop(&batch);
}

/* A lost value is found, and so is a lost tombstone that the other log has removed, also if the keys don't fit into memory. */
TEST_LONG(log_compare, a_lost_record_counts_unless_it_was_outdated)
{
    struct heap *heap = heap_new(false);

    for (int lost = 0; lost < 2 * KEYS; lost += 13) {
        enum live_keys_result result;
        struct live_keys k;

        live_keys_init(&k, heap, 0, (const uint64_t[]){1, 2});
        do {
            for (int offset = 0; offset < 2 * KEYS; offset++) {
                if (offset != lost)
                    add_record(&k, offset, true);
                if (offset >= KEYS && offset % 2 == 0)
                    add_record(&k, offset, false);
            }
            CHECK(k.committed.capacity < KEYS / 2);
        } while ((result = live_keys_end_pass(&k, 0)) == KEYS_NEED_PASS);
        CHECK_EQ(result, lost < KEYS ? KEYS_EQUAL : KEYS_DIFFER);
    }
    heap_drop(heap);
}

/* A log that has lost the marker of an aborted transaction has the same live records, but would stop its consumers there for ever. */
TEST(log_compare, a_lost_marker_counts)
{
    struct heap *heap = heap_new(false);
    struct batch_view records, marker;
    struct batch_spec spec;
    struct bytes batches[2];

    for (int i = 0; i < 2; i++)
        bytes_init(&batches[i], heap);
    batch_spec_init(&spec);
    spec.attributes = BATCH_TRANSACTIONAL;
    spec.producer_id = 1;
    spec.v = &(struct batch_record){.key = SLICE("k"), .value = SLICE("v")};
    spec.n = 1;
    batch_build(NULL, &spec, &batches[0]);
    marker_build(&(struct marker){.producer_id = 1}, 0, &batches[1]);
    CHECK_OK(batch_view(bytes_slice(&batches[0]), &records));
    CHECK_OK(batch_view(bytes_slice(&batches[1]), &marker));
    for (int is_lost = 0; is_lost < 2; is_lost++) {
        struct live_keys k;

        live_keys_init(&k, heap, 0, (const uint64_t[]){1, 2});
        live_keys_add(&k, NULL, &records, KEYS_OWN);
        live_keys_add(&k, NULL, &records, KEYS_OTHER);
        if (is_lost)
            live_keys_add(&k, NULL, &marker, KEYS_OTHER);
        CHECK_EQ(live_keys_end_pass(&k, 0), is_lost ? KEYS_DIFFER : KEYS_EQUAL);
    }
    for (int i = 0; i < 2; i++)
        bytes_drop(&batches[i]);
    heap_drop(heap);
}

/* One letter for each offset. t: a record of a transaction, always with the same key and producer; a: abort; c: commit; -: a gap. */
static void append_letters(struct repair_world *w, int i, const char *letters)
{
    struct batch_spec spec;
    struct bytes batch;

    bytes_init(&batch, io_heap(w->io));
    batch_spec_init(&spec);
    spec.attributes = BATCH_TRANSACTIONAL;
    spec.producer_id = 1;
    spec.producer_epoch = 0;
    spec.v = &(struct batch_record){.key = SLICE("k"), .value = SLICE("v")};
    spec.n = 1;
    for (int offset = 0; letters[offset]; offset++) {
        batch.len = 0;
        spec.base_sequence = offset;
        if (letters[offset] == 't')
            batch_build(NULL, &spec, &batch);
        else
            marker_build(&(struct marker){.producer_id = 1, .commit = letters[offset] == 'c'}, 0, &batch);
        put_be64(batch.p, (uint64_t)offset);
        if (letters[offset] != '-')
            CHECK_OK(log_append(w->logs[i], &(struct log_append){.bytes = bytes_slice(&batch),
                                                                 .origin = LOG_FROM_LEADER,
                                                                 .now_ms = w->now_ms}));
    }
    bytes_drop(&batch);
}

static const struct {
    const char *own, *other;
    bool is_explained;
    enum live_keys_result result;
} transactions[] = {{"t-t", "--t", false, KEYS_SUSPECTED},   {"tct-tc", "----tc", false, KEYS_SUSPECTED},
                    {"tct-tc", "---atc", true, KEYS_DIFFER}, {"tct-tc", "----tc", true, KEYS_EQUAL},
                    {"tct-tc", "--t-tc", false, KEYS_EQUAL}, {"t-a-tc", "----tc", false, KEYS_EQUAL},
                    {"tc-ttc", "----tc", false, KEYS_EQUAL}, {"t-t-tc", "tc--tc", false, KEYS_DIFFER}};

static const typeof(*transactions) *tested;

static void compare_transactions(struct loop *loop, void *arg)
{
    const int64_t end = (int64_t)strlen(tested->own);
    const struct compare_order order = {.depth = COMPARE_KEYS,
                                        .offsets = {0, end},
                                        .compacted_below = end,
                                        .unexplained = {0, tested->is_explained ? 0 : end}};
    struct repair_world *w = arg;

    CHECK_OK(repair_world_open(w, w->io, false));
    append_letters(w, 0, tested->own);
    append_letters(w, 1, tested->other);
    CHECK_EQ(equals_in_order(w, 0, order, 0), tested->result == KEYS_EQUAL);
    CHECK_EQ(compare_in_order(w, 0, order, 0).is_only_suspected, tested->result == KEYS_SUSPECTED);
    repair_world_close(w);
}

/* A log that may lack an abort marker differs, even if later records have replaced the aborted ones. */
TEST_EACH(log_compare, no_aborted_record_passes_for_committed, transactions)
{
    tested = row;
    run_in_world(1, compare_transactions);
}
