/* Tests what a log keeps of the records that it has offloaded. */
#include "log/follow.h"
#include "log/log_internal.h"
#include "log/past.h"
#include "log/producers/snapshot_files.h"
#include "log/retention.h"
#include "tests/unit/log/fault_sweep.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

enum { TIERED = 31, BATCHES = 40, PRODUCERS = 8 };

/* A log's producers and epochs at one offset, in memory that survives a crash. */
struct state {
    int64_t end;
    uint8_t snapshot[2048];
    size_t len;
    struct producer producers[PRODUCERS];
    uint32_t n_producers;
    struct epoch_row epochs[BATCHES];
    int n_epochs;
};

enum op { OFFLOAD_SOME, OFFLOAD_ALL, ADOPT, RESTART_SHORTER, RESTART_LONGER, TRUNCATE_TO_START, OPS };

struct past_run {
    struct log_world w;
    enum op op;
    enum sim_fault fault;
    struct state tiered, last;
};

static void note_state(struct log_world *w, struct state *s)
{
    const struct producers *p = log_producers(w->log);
    struct bytes b = {.heap = io_heap(w->io)};

    snapshot_encode(p, &b);
    CHECK(p->n > 0 && p->n <= PRODUCERS && log_epochs(w->log)->n > 1);
    *s = (struct state){
        .end = log_end(w->log), .len = b.len, .n_producers = p->n, .n_epochs = log_epochs(w->log)->n};
    memcpy(s->snapshot, b.p, b.len);
    memcpy(s->producers, p->rows, p->n * sizeof(*p->rows));
    memcpy(s->epochs, log_epochs(w->log)->v, (size_t)s->n_epochs * sizeof(*s->epochs));
    bytes_drop(&b);
}

static void check_state(const struct log *log, struct state *s)
{
    CHECK_EQ(log_end(log), s->end);
    CHECK(epochs_are_equal(log_epochs(log), &(struct epochs){.v = s->epochs, .n = s->n_epochs}));
    for (const struct producer *want = s->producers; want < s->producers + s->n_producers; want++) {
        const struct producer *got = producers_get(log_producers(log), want->id);

        CHECK(got);
        CHECK_EQ(got->txn_first, want->txn_first);
        CHECK_EQ(producer_last_sequence(got), producer_last_sequence(want));
        CHECK_EQ(got->n, want->n);
        for (int i = 0; i < want->n; i++)
            CHECK_EQ(got->past[i].last_offset, want->past[i].last_offset);
    }
}

static enum err adopt(struct log *log, struct state *s)
{
    return log_adopt_past(log, &(struct log_past){.end = s->end,
                                                  .epochs = {.v = s->epochs, .n = s->n_epochs},
                                                  .producers = {.p = s->snapshot, .len = s->len}});
}

static enum err offload(struct log_world *w, int64_t up_to)
{
    int removed;

    return log_apply_retention(w->log, 5000, up_to, &removed);
}

static void fill_log(struct past_run *r, struct io *io)
{
    struct log_world *w = &r->w;

    *w = (struct log_world){.transactions = true};
    world_config(w);
    w->config.tiered = true;
    w->config.local_retention_ms = -1;
    w->config.local_retention_bytes = 0;
    CHECK_OK(world_start(w, io));
    for (int i = 1; i <= BATCHES; i++) {
        CHECK_OK(world_append(w));
        w->terms += i % 12 == 0;
        if (i == TIERED)
            note_state(w, &r->tiered);
    }
    note_state(w, &r->last);
}

static void restart(struct log_world *w)
{
    world_drop(w);
    CHECK_OK(world_start(w, w->io));
}

/* ---- faults ---- */

static void prepare(struct sweep *s)
{
    struct past_run *r = s->arg;

    fill_log(r, s->io);
    if (r->op == RESTART_SHORTER)
        CHECK_OK(log_truncate(r->w.log, r->w.base[TIERED / 2]));
    if (r->op == TRUNCATE_TO_START)
        CHECK_OK(adopt(r->w.log, &r->tiered));
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_OK(world_checkpoint(&r->w));
}

static void act(struct sweep *s)
{
    struct past_run *r = s->arg;

    if (r->op == OFFLOAD_SOME || r->op == OFFLOAD_ALL)
        s->err = offload(&r->w, r->op == OFFLOAD_ALL ? r->last.end : r->tiered.end);
    else if (r->op == TRUNCATE_TO_START)
        s->err = log_truncate(r->w.log, r->tiered.end);
    else if (r->op == ADOPT || !(s->err = log_restart_offloaded(r->w.log, r->tiered.end, 5000)))
        s->err = adopt(r->w.log, &r->tiered);
}

static void check_outcome(struct past_run *r, bool has_succeeded)
{
    struct log *log = r->w.log;
    const bool restarts = r->op == RESTART_SHORTER || r->op == RESTART_LONGER;

    CHECK_EQ(log_damage(log)->n, 0);
    CHECK_EQ(log_past_state(log) == PAST_NONE, log_start(log) == 0);
    CHECK(!has_succeeded || log_past_state(log) == PAST_KEPT);
    if (log_past_state(log) == PAST_MISSING) {
        CHECK(restarts);
        CHECK_OK(adopt(log, &r->tiered));
    }
    if (r->op <= ADOPT) {
        check_state(log, &r->last);
        for (int i = TIERED; i < BATCHES && r->op != OFFLOAD_ALL; i++)
            world_verify_aborted(&r->w, i, 1000);
    } else if (restarts ? log_start(log) > 0 : log_end(log) == r->tiered.end) {
        check_state(log, &r->tiered);
    }
}

static void reopen_and_check(struct sweep *s)
{
    struct past_run *r = s->arg;

    if (s->acted)
        world_drop(&r->w);
    CHECK_OK(world_start(&r->w, s->io));
    if (log_is_verified(r->w.log))
        check_outcome(r, s->acted && !s->err);
    else
        CHECK_EQ(r->fault, SIM_FULL); /* manifest.h, 6 */
    CHECK_OK(world_stop(&r->w));
}

static const enum sim_fault FAULTS[] = {SIM_CRASH_PROCESS, SIM_CRASH_POWER, SIM_EIO, SIM_FULL};

/* Whichever file call fails, a log's epochs and producers are right afterwards, or it knows that they are missing. */
TEST_LONG_EACH(log_past, survives_a_fault_at_every_file_call, FAULTS)
{
    struct past_run *r = calloc(1, sizeof(*r));
    const struct sweep_case c = {.before = prepare, .act = act, .after = reopen_and_check, .arg = r};

    r->fault = *row;
    for (r->op = 0; r->op < OPS; r->op++)
        CHECK(sweep_run(&c, *row, 1) >= 4);
    free(r);
}

/* ---- rules ---- */

struct rule_test {
    struct past_run run;
    void (*check)(struct past_run *r, struct log_world *w);
};

static void run_rule(struct sweep *s)
{
    struct rule_test *t = s->arg;

    fill_log(&t->run, s->io);
    t->check(&t->run, &t->run.w);
    world_drop(&t->run.w);
}

static void do_nothing(struct sweep *s)
{
}

static void with_log(void (*check)(struct past_run *r, struct log_world *w))
{
    struct rule_test *t = calloc(1, sizeof(*t));

    t->check = check;
    CHECK_EQ(sweep_run(&(struct sweep_case){run_rule, do_nothing, do_nothing, t}, SIM_EIO, 1), 0);
    free(t);
}

static void expire_in_total(struct past_run *r, struct log_world *w)
{
    w->config.retention_bytes = 0;
    w->config.local_retention_bytes = -1;
    CHECK_OK(offload(w, r->last.end));
    CHECK_EQ(log_start(w->log), 0);
}

/* retention.bytes removes nothing from a tiered log, because the tier's start has to rise first. */
TEST(log_past, total_retention_is_left_to_the_tier)
{
    with_log(expire_in_total);
}

static void turn_tiering_on_during_retention(struct past_run *r, struct log_world *w)
{
    struct log_retention retention;

    w->config.tiered = false;
    CHECK_OK(log_start_set(w->log, w->base[TIERED], log_end(w->log)));
    log_retention_init(&retention, w->log, 5000, log_end(w->log));
    CHECK_EQ(log_task_advance(&retention.task, 5000), E_PENDING);
    log_task_work(&retention.task);
    w->config.tiered = true;
    CHECK_OK(log_task_run(&retention.task, 5000));
    CHECK_EQ(log_start(w->log), w->base[TIERED]);
}

/* If tiering is turned on while retention runs, local.retention.bytes deletes nothing, because the bucket has nothing yet. */
TEST(log_past, retention_that_began_without_tiering_offloads_nothing)
{
    with_log(turn_tiering_on_during_retention);
}

static void lose_snapshot(struct past_run *r, struct log_world *w)
{
    CHECK_OK(offload(w, r->last.end));
    CHECK_OK(snapshot_remove(w->io, WORLD_DIR "/" WORLD_LOG, r->last.end));
    restart(w);
    CHECK_EQ(log_past_state(w->log), PAST_MISSING);
    CHECK_OK(world_append(w));
    CHECK_OK(offload(w, log_end(w->log)));
    restart(w);
    CHECK_EQ(log_past_state(w->log), PAST_MISSING);
}

/* A log notices that the disk has lost its producers, and a later snapshot doesn't hide that. */
TEST(log_past, lost_snapshot_leaves_the_past_missing)
{
    with_log(lose_snapshot);
}

static void adopt_after_damage(struct past_run *r, struct log_world *w)
{
    const struct segment *s = log_segment_at(w->log, r->tiered.end);
    char path[100];

    CHECK(s->base < r->tiered.end);
    snprintf(path, sizeof(path), WORLD_DIR "/" WORLD_LOG "/%020lld.txnindex", (long long)s->base);
    CHECK_OK(log_release_files(w->log));
    CHECK_OK(sim_file_flip(sim_of(w->io), 1, path, 9, 1)); /* the first entry's producer id */
    CHECK_OK(adopt(w->log, &r->tiered));
    check_state(w->log, &r->last);
    for (int i = TIERED; i < BATCHES; i++)
        world_verify_aborted(w, i, 1000);
    CHECK_EQ(w->reindexed, 0);
}

/* A log takes its past from the bucket while the segment at the tiered end has a corrupt .txnindex. The log rebuilds that file, and aborted
 * transactions stay aborted. */
TEST(log_past, adoption_rebuilds_a_corrupt_txnindex)
{
    with_log(adopt_after_damage);
}

static void delete_offloaded(struct past_run *r, struct log_world *w)
{
    CHECK_OK(adopt(w->log, &r->tiered));
    CHECK_OK(log_start_set(w->log, 5, r->last.end));
    CHECK_EQ(log_past_state(w->log), PAST_KEPT);
    CHECK_EQ(log_epochs(w->log)->v[0].start, 5);
    CHECK_OK(log_start_set(w->log, r->tiered.end, r->last.end));
    CHECK_EQ(log_past_state(w->log), PAST_NONE);
    CHECK_EQ(log_epochs(w->log)->v[0].start, r->tiered.end);
}

/* A deletion shortens the past, and ends it at the log's start. */
TEST(log_past, deletion_ends_the_past)
{
    with_log(delete_offloaded);
}

static void adopt_later_producers(struct past_run *r, struct log_world *w)
{
    r->last.end = r->tiered.end;
    CHECK_EQ(adopt(w->log, &r->last), E_MALFORMED);
    CHECK_EQ(log_start(w->log), 0);
}

/* A snapshot that names offsets after its own changes nothing. */
TEST(log_past, invalid_snapshot_is_refused)
{
    with_log(adopt_later_producers);
}

static void transfer(struct past_run *r, struct log_world *w)
{
    struct log *copy = log_new_like(w->log, w->dir, "copy-0", &w->config);
    struct past_transfer *t;

    CHECK_OK(adopt(w->log, &r->tiered));
    t = past_transfer_new(w->log);
    CHECK_OK(log_load(copy, &(struct log_start){.start = -1}));
    CHECK_OK(past_transfer_apply(t, copy, 5000));
    CHECK_EQ(log_past_state(copy), PAST_KEPT);
    check_state(copy, &r->tiered);
    past_transfer_drop(t);
    log_abandon(copy);
}

/* The copy of a move begins with its original's epochs and producers. */
TEST(log_past, copy_gets_the_past)
{
    with_log(transfer);
}

/* ---- following ---- */

/* A source's local start is no reason to delete, and only a source that knows the earlier epochs lets a replica continue there. */
TEST(log_past, source_tells_offloaded_from_deleted)
{
    struct epoch_row rows[] = {{1, 10}, {3, 50}};
    struct epochs epochs = {.v = rows, .n = 2};
    const struct follow_source s = {.log = {50, 90, &epochs},
                                    .leader_epoch = 3,
                                    .confirmed_start = 50,
                                    .unverified_end = -1,
                                    .offloaded = {10, 50},
                                    .epoch_at_start = 3};

    CHECK_EQ(follow_answer(&s, 60, 3).start, 10);
    CHECK_EQ(follow_answer(&s, 5, -1).verdict, FOLLOW_OUT_OF_RANGE);
    CHECK_EQ(follow_answer(&s, 20, 1).verdict, FOLLOW_OFFLOADED);
    CHECK_EQ(follow_answer(&s, 20, 1).start, 50);
    CHECK_EQ(follow_answer(&s, 50, 1).verdict, FOLLOW_MATCHES);
    CHECK_EQ(follow_answer(&s, 50, 2).verdict, FOLLOW_DIVERGES);
    epochs = (struct epochs){.v = rows + 1, .n = 1};
    CHECK_EQ(follow_answer(&s, 50, 2).verdict, FOLLOW_OFFLOADED);
}

/* A restart at the tiered end sets aside exactly the records that the bucket doesn't have. */
TEST(log_past, restart_sets_aside_only_a_fork)
{
    struct epoch_row rows[] = {{1, 0}, {3, 50}};
    const struct log_past past = {.end = 80, .epochs = {.v = rows, .n = 2}};
    struct follow_replica r = {.log = {0, 50, &(struct epochs){.v = rows, .n = 1}}};

    CHECK(!follow_decide_for_past(&r, &past).sets_aside);
    r.log.end = 100;
    CHECK(follow_decide_for_past(&r, &past).sets_aside);
    CHECK_EQ(follow_decide_for_past(&r, &past).saved_end, 50);
}
