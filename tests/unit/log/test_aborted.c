/* Tests of the aborted-transaction index (.txnindex), and of the last stable offset across restarts. */
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/read.h"
#include "log/segment/aborted.h"
#include "log/sync.h"
#include "tests/unit/log/log_world.h"
#include <stdio.h>
#include <stdlib.h>

#define FIRST_SEGMENT WORLD_DIR "/" WORLD_LOG "/00000000000000000000"

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    void (*fn)(struct run *r);
};

static void run_one(struct loop *loop, void *arg)
{
    struct run *r = arg;

    (void)loop;
    r->fn(r);
}

/* Makes a fixture that writes transactions. Its log isn't open yet. */
static struct run *run_new(void)
{
    struct run *r = calloc(1, sizeof *r);

    r->sim = sim_new(1);
    r->io = sim_node(r->sim, 1);
    world_config(&r->w);
    r->w.transactions = true;
    return r;
}

static void run_on(struct run *r, enum loop_kind kind, void (*fn)(struct run *r))
{
    r->fn = fn;
    CHECK(sim_call(r->sim, r->io, kind, run_one, r));
}

static void run_drop(struct run *r)
{
    sim_drop(r->sim);
    free(r);
}

static void run(void (*fn)(struct run *r))
{
    struct run *r = run_new();

    run_on(r, LOOP_DISK, fn);
    run_drop(r);
}

static void start_and_fill(struct run *r, int batches)
{
    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 0; i < batches; i++)
        CHECK_OK(world_append(&r->w));
}

/* A .txnindex entry is encoded as in Kafka: version, producer id, first offset, marker offset, last stable offset. */
TEST(aborted, txnindex_entry_has_kafkas_format)
{
    const struct aborted a = {.producer_id = 5, .first = 1000, .last = 2000, .stable = 1500};
    uint8_t row[ABORTED_ROW];
    char hex[2 * ABORTED_ROW + 1];

    aborted_encode(&a, row);
    for (int i = 0; i < ABORTED_ROW; i++)
        snprintf(hex + (size_t)2 * i, 3, "%02x", row[i]);
    CHECK_STR(hex, "0000"
                   "0000000000000005"
                   "00000000000003e8"
                   "00000000000007d0"
                   "00000000000005dc");
}

static void restart_with(struct run *r, const char *ending, bool put)
{
    char path[100];

    CHECK_OK(world_stop(&r->w));
    snprintf(path, sizeof path, FIRST_SEGMENT "%s", ending);
    if (put)
        CHECK_OK(sim_file_put(
            r->sim, 1, path, "\0\0no rows of transactions, but long enough to be two of them, as it is", 68));
    else
        CHECK_OK(path_remove(r->io, path));
    CHECK_OK(world_start(&r->w, r->io));
    CHECK(sim_file_size(r->sim, 1, FIRST_SEGMENT ".txnindex") > 0);
    world_verify(&r->w);
}

static void wrong_or_missing(struct run *r)
{
    start_and_fill(r, 150);
    CHECK_EQ(sim_file_size(r->sim, 1, FIRST_SEGMENT ".txnindex") % ABORTED_ROW, 0);
    restart_with(r, ".txnindex", true);
    CHECK_OK(world_stop(&r->w));
    CHECK_OK(path_remove(r->io, FIRST_SEGMENT ".txnindex"));
    CHECK_OK(world_start(&r->w, r->io));
    restart_with(r, ".index", false); /* a missing .index makes startup rebuild all indexes */
    CHECK_OK(world_stop(&r->w));
}

/* Startup rebuilds a .txnindex that is corrupt, or that is missing together with the offset index. */
TEST(aborted, wrong_or_missing_index_is_rebuilt)
{
    run(wrong_or_missing);
}

static void damaged_later(struct run *r)
{
    start_and_fill(r, 150);
    CHECK_OK(log_release_files(r->w.log));
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".txnindex", 0, 1));
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* If a read finds a corrupt entry in a segment's .txnindex (the index of aborted transactions), the file is rebuilt. */
TEST(aborted, corrupt_index_is_rebuilt_on_read)
{
    run(damaged_later);
}

static void truncated_after_damage(struct run *r)
{
    int kept = 0;

    start_and_fill(r, 150);
    while (r->w.base[kept + 1] < r->w.log->segments[1]->base)
        kept++;
    CHECK_OK(log_release_files(r->w.log));
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".txnindex", 9, 1)); /* the first entry's producer id */
    CHECK_OK(log_truncate(r->w.log, r->w.base[kept]));
    world_adopt_end(&r->w);
    world_verify(&r->w);
    CHECK_EQ(r->w.reindexed, 0);
    CHECK_OK(world_stop(&r->w));
}

/* A truncation that ends in a segment with a corrupt .txnindex rebuilds that file, and keeps all aborted transactions before the new end. */
TEST(aborted, corrupt_index_is_rebuilt_by_a_truncation)
{
    run(truncated_after_damage);
}

static void start_for_a_serving_loop(struct run *r)
{
    r->w.never_wait = true;
    start_and_fill(r, 1);
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL)); /* from now on it may roll */
}

/* Each append is repeated, and each time a later file call finds the disk full. */
static void append_to_a_full_disk(struct run *r)
{
    while (r->w.n < 150) {
        enum err err = E_FULL;

        for (int nth = 1; err == E_FULL; nth++) {
            sim_fail_at(r->sim, 1, nth, SIM_FULL);
            err = world_append(&r->w);
            r->w.dir->full = false;
        }
        CHECK_OK(err);
    }
    sim_fail_at(r->sim, 1, 0, SIM_FULL);
}

static void verify_and_stop(struct run *r)
{
    CHECK(sim_file_size(r->sim, 1, FIRST_SEGMENT ".txnindex") > ABORTED_ROW);
    CHECK(r->w.log->segments_n > 1);
    CHECK_OK(aborted_truncate(r->w.log->segments[0], INT64_MAX));
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* A serving loop undoes a failed append without waiting for the disk, also the row of an abort marker. */
TEST(aborted, failed_append_is_undone_without_a_read)
{
    struct run *r = run_new();

    run_on(r, LOOP_DISK, start_for_a_serving_loop);
    run_on(r, LOOP_SERVING, append_to_a_full_disk);
    run_on(r, LOOP_DISK, verify_and_stop);
    run_drop(r);
}

/* Two transactions begin with batches 0 and 1. Their markers are batches 8 and 5. */
static void unreplicated(struct run *r)
{
    struct log_world *w = &r->w;
    int64_t end;

    start_and_fill(r, 10);
    end = log_end(w->log);
    CHECK_EQ(log_last_stable(w->log, w->base[5]), 0);
    CHECK_EQ(log_last_stable(w->log, w->base[6]), 0);
    CHECK_EQ(log_last_stable(w->log, w->base[8]), 0);
    w->hw = w->base[8];
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_last_stable(w->log, w->base[8]), 0);
    CHECK_EQ(log_last_stable(w->log, w->base[9]), w->base[9]);
    CHECK_EQ(log_last_stable(w->log, end), end);
    CHECK_OK(world_stop(w));
}

/* A transaction holds back the last stable offset until its marker is replicated, even across a restart. */
TEST(aborted, a_transaction_ends_when_its_marker_is_replicated)
{
    run(unreplicated);
}

/* Copies `from` to `to` as a follower would, several batches at a time. */
static void copy(struct run *r, struct log *from, struct log *to)
{
    struct log_range range;

    while (log_end(to) < log_end(from)) {
        struct log_limits limits = {.up_to = log_end(from), .max_bytes = 3000, .min_one = true};
        struct log_append a = {.origin = LOG_FROM_LEADER, .now_ms = 1};
        struct batch_view v;
        struct slice rest;
        struct bytes all;
        size_t got;

        CHECK_OK(log_read(from, log_end(to), &limits, &range));
        bytes_init(&all, io_heap(r->io));
        CHECK_OK(file_read(range.file, range.at, bytes_more(&all, range.len), range.len, &got));
        for (rest = bytes_slice(&all); rest.len > 0 && batch_next(&rest, &v) == E_OK;)
            ;
        a.bytes = slice_of(all.p, all.len - rest.len);
        CHECK_OK(log_append(to, &a));
        bytes_drop(&all);
        log_range_drop(&range);
    }
}

static void replicate_to_follower(struct run *r)
{
    const struct log_start from = {.start = -1};
    const struct uuid id = {{1, 2, 3}};
    struct log *leader, *follower;

    start_and_fill(r, 150);
    leader = r->w.log;
    CHECK_OK(log_open(r->w.env, r->w.dir, "events-1", &id, &r->w.config, &from, &follower));
    copy(r, leader, follower);
    for (int64_t hw = 0; hw <= log_end(leader); hw++)
        CHECK_EQ(log_last_stable(follower, hw), log_last_stable(leader, hw));
    r->w.log = follower;
    world_verify(&r->w);
    r->w.log = leader;
    CHECK_OK(log_close(follower));
    CHECK_OK(world_stop(&r->w));
}

/* A follower has the same last stable offset and aborted transactions as its leader, so it can take over at once. */
TEST(aborted, follower_has_the_same_transaction_state)
{
    run(replicate_to_follower);
}
