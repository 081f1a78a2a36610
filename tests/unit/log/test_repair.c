/* Tests the repair of one log from another. */
#include "log/clean/clean.h"
#include "log/clean/purges.h"
#include "log/damage/gaps.h"
#include "log/damage/scrub.h"
#include "log/log_internal.h"
#include "log/producers/snapshot_files.h"
#include "log/read.h"
#include "log/retention.h"
#include "tests/unit/log/repair_world.h"

static struct repair_world world;

struct story {
    void (*tell)(struct repair_world *w);
};

static void open_and_tell(struct loop *loop, void *arg)
{
    const struct story *story = arg;

    CHECK_OK(repair_world_open(&world, world.io, false));
    story->tell(&world);
    repair_world_close(&world);
}

static void run(void (*tell)(struct repair_world *w), uint64_t seed, bool compacted)
{
    struct sim *s = sim_new(seed);

    repair_world_init(&world, s, seed, compacted);
    world.io = sim_node(s, 1);
    CHECK(sim_call(s, world.io, LOOP_DISK, open_and_tell, &(struct story){tell}));
    sim_drop(s);
}

static void restart(struct repair_world *w)
{
    repair_world_close(w);
    CHECK_OK(repair_world_open(w, w->io, true));
}

static bool is_damaged_exactly(const struct log *log, struct offset_range r)
{
    return log_damage(log)->n == 1 && log_damage(log)->v[0].first == r.first &&
           log_damage(log)->v[0].end == r.end;
}

static void repair_each_batch(struct repair_world *w)
{
    repair_world_fill(w, 40);
    for (int b = 0; b < w->n; b++) {
        (void)repair_world_damage(w, 0, w->base[b]);
        CHECK_OK(repair_world_repair(w, 0));
        CHECK_EQ(w->method, REPAIR_MATCH);
        repair_world_check_equal(w);
    }
    restart(w);
    repair_world_check_equal(w);
}

/* Whichever batch is damaged, in a closed segment or in the active one, the log has the source's batches afterwards. */
TEST(repair, restores_any_batch)
{
    run(repair_each_batch, 1, false);
}

static void forget_nothing(struct repair_world *w)
{
    struct offset_range damaged;

    repair_world_fill(w, 40);
    damaged = repair_world_damage(w, 0, w->base[3]);
    restart(w);
    CHECK(is_damaged_exactly(w->logs[0], damaged));
    CHECK_OK(repair_world_repair(w, 0));
    restart(w);
    repair_world_check_equal(w);
}

/* A restart doesn't forget damage, nor that it was repaired. */
TEST(repair, damage_is_known_after_a_restart)
{
    run(forget_nothing, 2, false);
}

static void repair_a_plausible_first_epoch(struct repair_world *w)
{
    struct log_range range;

    repair_world_put(w, (const int[]){1}, 1);
    repair_world_roll(w);
    repair_world_fill(w, 10);
    repair_world_close(w);
    CHECK_OK(sim_file_flip(w->sim, 1, "data/events-0/00000000000000000000.log", BATCH_MAGIC_AT - 1, 0x40));
    CHECK_OK(repair_world_open(w, w->io, true));
    CHECK_EQ(log_read(w->logs[0], 0, &(struct log_limits){INT64_MAX, .min_one = true}, &range),
             E_CORRUPT_MESSAGE);
    CHECK_OK(repair_world_repair(w, 0));
    repair_world_check_equal(w);
}

/* The log's first batch is alone in its segment, and gets a leader epoch that could exist. The repair replaces it, although its CRC is right. */
TEST(repair, finds_a_wrong_epoch_in_the_first_batch)
{
    run(repair_a_plausible_first_epoch, 2, false);
}

static void plant_a_misdirected_batch(struct repair_world *w)
{
    const char *path = "data/events-0/00000000000000000000.log";
    uint8_t bytes[1000];
    struct batch_view v;
    size_t len;

    for (int key = 1; key <= 3; key++)
        repair_world_put(w, &key, 1);
    log_note_damage(w->logs[0], (struct offset_range){2, 3});
    repair_world_close(w);
    CHECK_OK(sim_file_read(w->sim, 1, path, 0, bytes, sizeof(bytes), &len));
    CHECK_OK(batch_view(slice_of(bytes, len), &v));
    batch_max_timestamp_set(&v, 5);
    CHECK_OK(sim_file_put(w->sim, 1, path, bytes, len));
    CHECK_OK(repair_world_open(w, w->io, true));
    CHECK_OK(repair_world_repair(w, 0));
    CHECK_EQ(w->method, REPAIR_MATCH);
    repair_world_check_equal(w);
}

/* A batch of another log has a right CRC, offset and epoch. The manifest shows that it is wrong, and the source's batch replaces it. */
TEST(repair, installs_only_what_matches_the_manifest)
{
    run(plant_a_misdirected_batch, 3, false);
}

static void damage_both(struct repair_world *w)
{
    for (int key = 1; key <= 6; key++)
        repair_world_put(w, &key, 1);
    for (int b = 0; b < 6; b++)
        (void)repair_world_damage(w, b % 2, b);
    for (int i = 0; i < 2; i++)
        CHECK_OK(repair_world_repair(w, i));
    repair_world_check_equal(w);
}

/* Two replicas that are damaged at different offsets of one segment repair each other. */
TEST(repair, takes_its_own_batches_where_the_source_is_damaged)
{
    run(damage_both, 4, false);
}

static void flip_a_record(struct repair_piece *piece)
{
    struct batch_view v;

    CHECK_OK(batch_view(piece->batches, &v));
    v.p[v.len - 1] ^= 1;
}

static void raise_the_epoch(struct repair_piece *piece)
{
    struct batch_view v;

    CHECK_OK(batch_view(piece->batches, &v));
    batch_leader_epoch_set(&v, v.leader_epoch + 1);
}

static void lower_the_offset(struct repair_piece *piece)
{
    struct batch_view v;

    CHECK_OK(batch_view(piece->batches, &v));
    batch_base_offset_set(&v, v.base_offset - 1);
}

static void raise_the_offset(struct repair_piece *piece)
{
    struct batch_view v;

    CHECK_OK(batch_view(piece->batches, &v));
    batch_base_offset_set(&v, v.base_offset + 1);
}

static void (*const tamperings[])(struct repair_piece *piece) = {flip_a_record, raise_the_epoch,
                                                                 lower_the_offset, raise_the_offset};
static void (*tampering)(struct repair_piece *piece);

static void offer_a_wrong_batch(struct repair_world *w)
{
    struct offset_range damaged;

    for (int b = 0; b < 5; b++)
        repair_world_put(w, (int[]){1, 2, 3}, 3);
    damaged = repair_world_damage(w, 0, w->base[2]);
    w->tamper = tampering;
    CHECK_OK(repair_world_repair(w, 0));
    CHECK(is_damaged_exactly(w->logs[0], damaged));
}

/* A batch with a wrong CRC, leader epoch or offset isn't taken. */
TEST_EACH(repair, refuses_a_batch_that_does_not_fit, tamperings)
{
    tampering = *row;
    run(offer_a_wrong_batch, 5, false);
}

static void damage_across_segments(struct repair_world *w)
{
    int64_t border;

    repair_world_fill(w, 5);
    repair_world_roll(w);
    border = log_end(w->logs[0]);
    repair_world_fill(w, 5);
    (void)repair_world_damage(w, 0, border - 1);
    (void)repair_world_damage(w, 0, border);
    CHECK_OK(repair_world_repair(w, 0));
    repair_world_check_equal(w);
}

/* A pass ends, and restores everything, if the damage goes on from one segment into the next. */
TEST(repair, restores_damage_across_two_segments)
{
    run(damage_across_segments, 12, false);
}

static void lose_segments(struct repair_world *w)
{
    char *paths[3];

    repair_world_fill(w, 70);
    for (uint32_t i = 0; i < 3; i++)
        paths[i] = segment_path(w->logs[0]->segments[w->logs[0]->segments_n - 1 - i], SEGMENT_LOG, "");
    repair_world_close(w);
    for (int i = 0; i < 3; i++) {
        CHECK_OK(path_remove(w->io, paths[i]));
        heap_free(io_heap(w->io), paths[i]);
    }
    CHECK_OK(repair_world_open(w, w->io, true));
}

static void lose_the_end(struct repair_world *w)
{
    lose_segments(w);
    CHECK_OK(repair_world_repair(w, 0));
    repair_world_check_equal(w);
    restart(w);
    repair_world_check_equal(w);
}

/* Missing segments come back, with their leader epochs and aborted transactions. */
TEST(repair, restores_several_missing_segments)
{
    run(lose_the_end, 6, false);
}

static void give_up_a_batch(struct repair_world *w)
{
    for (int key = 1; key <= 3; key++)
        repair_world_put(w, (int[]){key, key}, 2);
    for (int i = 0; i < 2; i++)
        (void)repair_world_damage(w, i, w->base[1]);
    CHECK_OK(repair_world_repair(w, 0));
    CHECK(w->outcome == OUTCOME_LACKING && is_damaged_exactly(w->logs[0], (struct offset_range){2, 4}));
    w->skip = (struct offset_range){2, 4};
    CHECK_OK(repair_world_repair(w, 0));
    w->skip = (struct offset_range){0};
    CHECK_OK(repair_world_repair(w, 1));
    w->values[2] = -1;
    repair_world_check_equal(w);
}

/* An empty batch takes the place of one that the operator gives up, and another replica copies it. */
TEST(repair, an_empty_batch_replaces_what_is_given_up)
{
    run(give_up_a_batch, 7, false);
}

static void truncate_into_damage(struct repair_world *w)
{
    for (int b = 0; b < 6; b++)
        repair_world_put(w, (int[]){1}, 1);
    for (int b = 2; b < 5; b++)
        (void)repair_world_damage(w, 0, w->base[b]);
    for (int i = 0; i < 2; i++)
        CHECK_OK(log_truncate(w->logs[i], 4));
    CHECK_EQ(log_end(w->logs[0]), 4);
    CHECK(is_damaged_exactly(w->logs[0], (struct offset_range){2, 4}));
    w->n = 4;
    repair_world_put(w, (int[]){1}, 1);
    CHECK_OK(repair_world_repair(w, 0));
    repair_world_check_equal(w);
}

/* A truncation within damage keeps the damaged offsets before it, because they may have been committed. */
TEST(repair, a_truncation_keeps_the_damage_below_it)
{
    run(truncate_into_damage, 8, false);
}

static void lose_a_start_within_a_batch(struct repair_world *w)
{
    repair_world_put(w, (int[]){1, 2, 3}, 3);
    repair_world_roll(w);
    repair_world_put(w, (int[]){4}, 1);
    for (int i = 0; i < 2; i++)
        CHECK_OK(log_start_set(w->logs[i], 1, 1));
    repair_world_close(w);
    CHECK_OK(path_remove(w->io, "data/events-0/00000000000000000000.log"));
    w->start = 1;
    CHECK_OK(repair_world_open(w, w->io, true));
    CHECK(is_damaged_exactly(w->logs[0], (struct offset_range){1, 3}));
    CHECK_OK(repair_world_repair(w, 0));
    repair_world_check(w, 0);
    restart(w);
    CHECK_EQ(log_start(w->logs[0]), 1);
    repair_world_check(w, 0);
}

/* A lost first segment comes back although DeleteRecords has left the log's start within a batch. */
TEST(repair, restores_a_batch_that_begins_before_the_start)
{
    run(lose_a_start_within_a_batch, 14, false);
}

static void run_out_of_space(struct repair_world *w)
{
    int64_t all;

    sim_disk_limit(w->sim, 1, 64 << 20);
    lose_segments(w);
    CHECK_OK(path_space(w->io, "data", &w->env->config.keep_free, &all));
    w->env->config.keep_free -= 10;
    CHECK_EQ(repair_world_repair(w, 0), E_FULL);
}

/* Lost segments don't come back into the space that appends leave free. */
TEST(repair, does_not_fill_the_disk)
{
    run(run_out_of_space, 15, false);
}

static void repair_an_old_batch(struct repair_world *w)
{
    repair_world_put(w, (int[]){1}, 1);
    repair_world_roll(w);
    repair_world_fill(w, 60);
    (void)repair_world_damage(w, 0, 0);
    CHECK_OK(snapshot_remove(w->io, "data/events-0", 1)); /* a rebuild would write it again */
    CHECK_OK(repair_world_repair(w, 0));
    CHECK_EQ(sim_file_size(w->sim, 1, "data/events-0/00000000000000000001.snapshot"), -1);
    repair_world_check_equal(w);
}

/* The rest of the log isn't read again for a batch on which no producer depends. */
TEST(repair, rebuilds_producers_only_if_they_need_the_batch)
{
    run(repair_an_old_batch, 16, false);
}

/* ---- transactions ---- */

/* Returns how many bytes a read_committed consumer gets from that offset on, or -1 for E_CORRUPT_MESSAGE. */
static int64_t read_committed(struct repair_world *w, int64_t offset)
{
    struct aborted_list aborted = {.heap = io_heap(w->io)};
    struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1 << 20, .aborted = &aborted};
    struct log_range range;
    enum err err = log_read(w->logs[0], offset, &limits, &range);
    int64_t len = (int64_t)range.len;

    CHECK(!err || err == E_CORRUPT_MESSAGE);
    log_range_drop(&range);
    vector_drop(aborted.heap, &aborted);
    return err ? -1 : len;
}

static void lose_an_abort_marker(struct repair_world *w)
{
    int64_t first_len;

    repair_world_put(w, (int[]){1}, 1);
    first_len = log_size(w->logs[0]);
    repair_world_transact(w, (int[]){2}, 1, false);
    repair_world_transact(w, (int[]){3}, 1, true);
    for (int i = 0; i < 2; i++)
        (void)repair_world_damage(w, i, 2);
    CHECK_OK(repair_world_repair(w, 0));
    CHECK(is_damaged_exactly(w->logs[0], (struct offset_range){2, 3}));
    CHECK_EQ(read_committed(w, 0), first_len);
    CHECK_EQ(read_committed(w, 1), -1);
    CHECK(read_committed(w, 3) > 0);
}

/* While a marker may be damaged, a read_committed consumer stops before the transaction. It can read what follows the damage. */
TEST(repair, aborted_records_stay_hidden_while_their_marker_is_damaged)
{
    run(lose_an_abort_marker, 17, false);
}

static void give_up_a_segment_with_a_marker(struct repair_world *w)
{
    w->rolls_before_marker = true;
    repair_world_transact(w, (int[]){1}, 1, false);
    for (int i = 0; i < 2; i++)
        w->skip = repair_world_damage(w, i, 1);
    CHECK_OK(repair_world_repair(w, 0));
    CHECK_EQ(log_damage(w->logs[0])->n, 0);
    CHECK_EQ(log_last_stable(w->logs[0], log_end(w->logs[0])), 0);
}

/* A transaction whose marker is given up is open again, as on a replica that copies the log. Its records don't pass for committed. */
TEST(repair, a_transaction_is_open_after_its_marker_is_given_up)
{
    run(give_up_a_segment_with_a_marker, 17, false);
}

static void delete_a_damaged_marker(struct repair_world *w)
{
    int n_removed;

    repair_world_transact(w, (int[]){1}, 1, false);
    repair_world_put(w, (int[]){2}, 1);
    repair_world_roll(w);
    repair_world_put(w, (int[]){3}, 1);
    (void)repair_world_damage(w, 0, 1);
    CHECK_OK(log_rebuild_aborted(w->logs[0]->segments[0]));
    CHECK_EQ(log_last_stable(w->logs[0], 4), 0);
    CHECK_OK(log_start_set(w->logs[0], 2, 4));
    CHECK(log_retention_is_due(w->logs[0], w->now_ms, 4));
    CHECK_OK(log_apply_retention(w->logs[0], w->now_ms, 4, &n_removed));
    CHECK_EQ(log_last_stable(w->logs[0], 4), 4);
    CHECK(!log_retention_is_due(w->logs[0], w->now_ms, 4));
}

/* A transaction whose damaged marker is deleted instead of repaired doesn't hold up consumers for ever. */
TEST(repair, deleted_damage_leaves_no_transaction_open)
{
    run(delete_a_damaged_marker, 17, false);
}

/* ---- compacted logs ---- */

/* Key 1 has a value at offset 0 and its tombstone at offset 2. */
static void write_and_delete(struct repair_world *w)
{
    repair_world_put(w, (int[]){1, 2}, 2);
    repair_world_roll(w);
    repair_world_put(w, (int[]){-1, 3}, 2);
    repair_world_roll(w);
}

static void remove_tombstones(struct repair_world *w, int i)
{
    w->config.segment_bytes = 100; /* the segments aren't merged */
    for (int round = 0; round < 2; round++) {
        repair_world_put(w, (int[]){4}, 1);
        repair_world_roll(w);
        repair_world_compact(w, i);
    }
}

static void take_a_deleted_value(struct repair_world *w)
{
    write_and_delete(w);
    remove_tombstones(w, 0);
    (void)repair_world_damage(w, 0, 0);
    CHECK_OK(repair_world_repair(w, 0));
    repair_world_check(w, 0);
    restart(w);
    remove_tombstones(w, 0);
    repair_world_check(w, 0);
}

/* The source still has a value whose tombstone this log has removed. The key stays deleted, also after further compactions. */
TEST(repair, a_restored_value_brings_its_tombstone_along)
{
    run(take_a_deleted_value, 9, true);
}

static void lose_a_tombstone(struct repair_world *w)
{
    write_and_delete(w);
    remove_tombstones(w, 1);
    (void)repair_world_damage(w, 0, 2);
    CHECK_OK(repair_world_repair(w, 0));
    repair_world_check(w, 0);
}

/* The damaged batch had a tombstone that the source has removed. The key's value goes too. */
TEST(repair, a_lost_tombstone_takes_its_value_along)
{
    run(lose_a_tombstone, 10, true);
}

static void lose_a_tombstone_twice(struct repair_world *w)
{
    write_and_delete(w);
    remove_tombstones(w, 0);
    (void)repair_world_damage(w, 0, 0);
    (void)repair_world_damage(w, 1, 2);
    for (int i = 0; i < 2; i++) {
        const int64_t size = log_size(w->logs[i]);

        CHECK_OK(repair_world_repair(w, i));
        CHECK(log_damage(w->logs[i])->n == 1 && log_size(w->logs[i]) == size);
    }
}

/* If one replica has removed a tombstone and the other has lost it, neither takes the other's batches. */
TEST(repair, refuses_if_a_tombstone_may_be_lost_on_both)
{
    run(lose_a_tombstone_twice, 11, true);
}

static void accept_a_deleted_key(struct repair_world *w)
{
    lose_a_tombstone_twice(w);
    w->skip = (struct offset_range){0, 2};
    w->values[1] = 0;
    for (int i = 0; i < 2; i++) {
        CHECK_OK(repair_world_repair(w, i));
        repair_world_check(w, i);
    }
}

/* With the operator's permission both become whole. The deleted key is back, and no live key is lost. */
TEST(repair, the_operator_may_accept_that_a_deleted_key_comes_back)
{
    run(accept_a_deleted_key, 11, true);
}

static void damage_both_compacted_alike(struct repair_world *w)
{
    repair_world_transact(w, (int[]){1}, 1, true);
    repair_world_put(w, (int[]){2, 3}, 2);
    repair_world_put(w, (int[]){2}, 1);
    repair_world_roll(w);
    for (int i = 0; i < 2; i++) {
        repair_world_compact(w, i);
        (void)repair_world_damage(w, i, 2 * i);
    }
    for (int i = 0; i < 2; i++) {
        CHECK_OK(repair_world_repair(w, i));
        repair_world_check(w, i);
    }
}

/* Two replicas that are compacted equally far repair each other, also if a damaged batch belongs to a transaction. */
TEST(repair, replicas_that_are_compacted_alike_repair_each_other)
{
    run(damage_both_compacted_alike, 18, true);
}

static void come_across_a_lost_tombstone(struct repair_world *w)
{
    repair_world_put(w, (int[]){1}, 1);
    repair_world_put(w, (int[]){1, 2}, 2);
    repair_world_put(w, (int[]){-2}, 1);
    repair_world_roll(w);
    remove_tombstones(w, 1);
    (void)repair_world_damage(w, 0, 0);
    (void)repair_world_flip(w, 0, 3);
    CHECK_OK(repair_world_repair(w, 0));
    repair_world_check(w, 0);
}

/* A tombstone is damaged too, and nobody knows. The key stays deleted. */
TEST(repair, a_tombstone_that_is_lost_unnoticed_takes_its_value_along)
{
    run(come_across_a_lost_tombstone, 19, true);
}

static struct offset_range damage_at_random(struct repair_world *w, int i, struct offset_range except)
{
    int64_t offset = w->base[test_random_below(&w->random, (uint64_t)w->n)];
    struct log_range range;

    CHECK_OK(log_read(w->logs[i], offset, &(struct log_limits){.up_to = INT64_MAX}, &range));
    return range.base_offset == except.first ? (struct offset_range){0} : repair_world_damage(w, i, offset);
}

static void compact_and_damage_at_random(struct repair_world *w)
{
    for (int round = 0; round < 30; round++) {
        int i = (int)test_random_below(&w->random, 2);
        struct offset_range damaged;
        bool is_mutual;

        repair_world_fill(w, 1 + (int)test_random_below(&w->random, 12));
        if (test_random_below(&w->random, 3)) {
            repair_world_compact(w, i);
            continue;
        }
        damaged = damage_at_random(w, i, (struct offset_range){-1, -1});
        is_mutual = round > 10 && test_random_below(&w->random, 3) == 0 &&
                    damage_at_random(w, 1 - i, damaged).end > 0;
        for (int pass = 0; pass < 3; pass++, i = 1 - i)
            CHECK_OK(repair_world_repair(w, i));
        if (is_mutual && log_damage(w->logs[0])->n > 0)
            return;
        if (test_random_below(&w->random, 2))
            restart(w);
        for (i = 0; i < 2; i++)
            repair_world_check(w, i);
    }
}

/* However differently two replicas are compacted, a repair loses no live key and brings back no deleted or aborted one. If both are
 * damaged it may refuse. */
TEST_LONG(repair, compacted_replicas_keep_exactly_the_live_keys)
{
    for (uint64_t seed = 1; seed <= 150; seed++)
        run(compact_and_damage_at_random, seed, true);
}

/* ---- leader epochs, crashes and segment borders ---- */

static void diverge_in_a_later_epoch(struct repair_piece *piece)
{
    piece->may_diverge = true;
    raise_the_epoch(piece);
}

static void offer_later_epochs(struct repair_world *w)
{
    struct repair_order order = {
        .method = REPAIR_FILL, .n_sources = 1, .accepts_diverged = true, .loaded_end = 3};

    for (int key = 1; key <= 3; key++) {
        w->epoch = key == 1 ? 0 : 5;
        repair_world_put(w, &key, 1);
        repair_world_roll(w);
    }
    w->tamper = diverge_in_a_later_epoch;
    for (int offset = 0; offset < 3; offset++) {
        order.offsets = repair_world_damage(w, 0, offset);
        order.needs_known_epoch = true;
        CHECK_OK(repair_world_run_pass(w, 0, &order));
        CHECK_EQ(w->outcome, OUTCOME_LACKING);
        order.needs_known_epoch = false;
        CHECK_OK(repair_world_run_pass(w, 0, &order));
        CHECK_EQ(w->outcome, offset == 2 ? OUTCOME_INSTALLED : OUTCOME_LACKING);
    }
}

/* A diverged source offers a batch with an unexpectedly late epoch. It is taken only at the log's lost end, and never with
 * needs_known_epoch. */
TEST(repair, takes_a_later_epoch_only_at_a_lost_end)
{
    run(offer_later_epochs, 1, false);
}

static void crash_in_repair_of_new_segment(struct repair_world *w)
{
    const struct repair_order order = {.method = REPAIR_MATCH, .offsets = {0, 1}};

    for (int key = 1; w->logs[0]->segments_n < 2;)
        repair_world_put(w, &key, 1);
    CHECK_OK(sim_file_flip(w->sim, 1, "data/events-0/00000000000000000000.log", BATCH_HEAD, 1));
    log_note_damage(w->logs[0], order.offsets);
    CHECK_OK(repair_prepare(w->logs[0], &order));
    repair_world_abandon(w);
    CHECK_OK(repair_world_open(w, w->io, false));
    CHECK_EQ(log_end(w->logs[0]), w->base[w->n]);
}

/* A crash during a repair keeps the records after the damage, although no checkpoint has covered them. */
TEST(repair, a_crash_keeps_what_follows_new_damage)
{
    run(crash_in_repair_of_new_segment, 1, false);
}

static void repair_with_outdated_epochs(struct repair_world *w)
{
    for (int key = 1; key <= 3; key++) {
        w->epoch = key > 1;
        repair_world_put(w, &key, 1);
        repair_world_roll(w);
    }
    (void)repair_world_damage(w, 0, 1);
    w->logs[0]->epochs.v[1].start = 2;
    for (int round = 0; round < 2; round++)
        CHECK_OK(repair_world_repair(w, 0));
    CHECK(!log_is_verified(w->logs[0]));
    repair_world_check_equal(w);
}

/* A manifest from before a truncation has the wrong epoch for the damaged offsets. They are repaired, and the log has to be compared. */
TEST(repair, outdated_epochs_prevent_no_repair)
{
    run(repair_with_outdated_epochs, 1, false);
}

static void repair_between_two_pieces(struct repair_world *w)
{
    repair_world_fill(w, 10);
    log_note_original(w->logs[1], w->logs[0]);
    CHECK(log_may_continue_copy(w->logs[1], w->logs[0]));
    (void)repair_world_damage(w, 0, w->base[3]);
    CHECK_OK(repair_world_repair(w, 0));
    CHECK(!log_may_continue_copy(w->logs[1], w->logs[0]));
}

/* A move to another directory starts over after a repair, even if it has never seen the damage. */
TEST(repair, a_copy_from_before_it_is_not_continued)
{
    run(repair_between_two_pieces, 1, false);
}

static void lose_the_first_epochs(struct repair_world *w)
{
    for (int key = 1; key <= 3; key++) {
        repair_world_put(w, &key, 1);
        repair_world_roll(w);
    }
    log_raise_doubt(w->logs[0], DOUBT_NO_MANIFEST);
    log_note_hole(w->logs[0], (struct offset_range){0, 2});
    CHECK_EQ(repair_offsets_to_replace(w->logs[0], 0).end, 1);
    (void)epochs_truncate_start(&w->logs[0]->epochs, 2);
    CHECK_EQ(repair_offsets_to_replace(w->logs[0], 0).end, 2);
}

/* Damaged segments before the first known epoch are replaced together, so that no crash between them leaves a wrong epoch. */
TEST(repair, unknown_epochs_return_in_one_pass)
{
    run(lose_the_first_epochs, 1, false);
}

/* Offsets 1 and 2 get misdirected batches, each in a segment of its own. Only the second is known to be damaged. */
static void plant_segments_and_repair(struct repair_world *w, int32_t epoch)
{
    struct log *log = w->logs[0];
    struct batch_record record = {.timestamp = w->now_ms, .key = SLICE("\1"), .value = SLICE("misdirected")};
    struct batch_spec spec;
    struct bytes batch;

    CHECK_OK(log_truncate(log, 1));
    batch_spec_init(&spec);
    spec.v = &record;
    spec.n = 1;
    spec.leader_epoch = epoch;
    for (spec.base_offset = 1; spec.base_offset < 3; spec.base_offset++) {
        bytes_init(&batch, io_heap(w->io));
        batch_build(NULL, &spec, &batch);
        CHECK_OK(log_append(log, &(struct log_append){.bytes = bytes_slice(&batch),
                                                      .origin = LOG_FROM_LEADER,
                                                      .now_ms = w->now_ms}));
        CHECK_OK(log_roll_durably(log));
        bytes_drop(&batch);
    }
    log_raise_doubt(log, DOUBT_NO_MANIFEST);
    log_note_damage(log, (struct offset_range){2, 3});
    for (int round = 0; round < 2; round++)
        CHECK_OK(repair_world_repair(w, 0));
    repair_world_check_equal(w);
}

static void end_a_segment_within_a_batch(struct repair_world *w)
{
    repair_world_put(w, (int[]){1}, 1);
    repair_world_put(w, (int[]){2, 3}, 2);
    plant_segments_and_repair(w, w->epoch);
}

/* A segment of an unverified log ends with a misdirected batch, within a right one. It is replaced together with the damaged one after it. */
TEST(repair, a_wrong_segment_border_prevents_no_repair)
{
    run(end_a_segment_within_a_batch, 1, false);
}

static void end_a_segment_with_a_later_epoch(struct repair_world *w)
{
    for (int key = 1; key <= 3; key++)
        repair_world_put(w, &key, 1);
    plant_segments_and_repair(w, w->epoch + 1);
}

/* A misdirected batch with a late leader epoch makes the right batches after it look damaged. The repair replaces that batch too. */
TEST(repair, replaces_a_later_epoch_before_the_damage)
{
    run(end_a_segment_with_a_later_epoch, 1, false);
}

static void give_up_what_the_source_misplaces(struct repair_world *w)
{
    for (int key = 1; key <= 3; key++)
        repair_world_put(w, &key, 1);
    w->skip = repair_world_damage(w, 0, 1);
    w->tamper = lower_the_offset;
    CHECK_OK(repair_world_repair(w, 0));
    w->values[2] = -1;
    repair_world_check(w, 0);
}

/* The operator gives up an offset, and the only source answers with a batch that ends before that offset. The repair still succeeds, and
 * keeps all other records. */
TEST(repair, a_lost_offset_is_given_up_despite_an_earlier_batch)
{
    run(give_up_what_the_source_misplaces, 7, false);
}
