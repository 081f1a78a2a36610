/* Random histories of a compacted log whose process and machine crash at any time. */
#include "tests/unit/log/clean_world.h"

enum { RUNS = 12, SMALL_MAP = 24 * 20, MAP_BYTES = 1 << 20 };

static struct clean_world_record model[CLEAN_WORLD_RECORDS];

struct history {
    struct clean_world w;
    int64_t compacted_to; /* no compaction has reached beyond this offset */
    int cleanings;
};

/* Reopens the log after a crash, and checks that only unsynced records at its end were lost. */
static void open_again(struct history *h)
{
    struct clean_world *w = &h->w;
    const struct producer *p;

    clean_world_reopen(w);
    p = producers_get(log_producers(w->log), 77);
    w->sequence = p ? producer_sequence_add(producer_last_sequence(p), 1) : 0;
    clean_world_check(w, w->checkpoint, h->compacted_to);
}

static void clean(struct history *h)
{
    int64_t before = h->w.checkpoint;

    CHECK_OK(clean_world_clean(&h->w, test_random_below(&h->w.random, 2) ? SMALL_MAP : MAP_BYTES));
    h->cleanings += h->w.checkpoint > before;
    h->compacted_to = max(h->compacted_to, h->w.checkpoint);
}

static void step(struct history *h)
{
    struct clean_world *w = &h->w;

    switch (test_random_below(&w->random, 8)) {
    case 0:
        clean(h);
        break;
    case 1:
    case 2:
    case 3:
        clean_world_maintenance(w);
        break;
    default:
        w->codec = (enum codec)test_random_below(&w->random, 5);
        CHECK_OK(clean_world_fill(w, (int)test_random_below(&w->random, 12),
                                  1 + (int)test_random_below(&w->random, CLEAN_WORLD_KEYS)));
    }
}

/* Runs part of a compaction, so that the next crash interrupts it. */
static void clean_partly(struct history *h)
{
    struct clean_world *w = &h->w;
    struct clean_range range;
    struct clean *c;

    CHECK_OK(clean_find_range(w->log, w->checkpoint, log_end(w->log), w->now_ms, &range));
    if (!range.due)
        return;
    h->compacted_to = max(h->compacted_to, range.upto);
    c = clean_new(w->log, &range, MAP_BYTES, w->now_ms);
    clean_set_limits(c, 0.9, 1);
    for (uint64_t n = test_random_below(&w->random, 20); n > 0 && clean_world_step(w, c) == E_PENDING; n--)
        ;
}

static void run_until_crash(struct loop *loop, void *arg)
{
    struct history *h = arg;

    (void)loop;
    open_again(h);
    for (uint64_t n = 5 + test_random_below(&h->w.random, 30); n > 0 && h->w.n < CLEAN_WORLD_RECORDS - 100;
         n--)
        step(h);
    clean_partly(h);
}

static const uint64_t seeds[] = {1, 2, 3, 4, 5, 6, 7, 8};
/* A compacted log is crashed at random moments. After every crash it has the last value of each key, and no superseded record reappears. */
TEST_EACH(clean_model, compacted_log_survives_random_crashes, seeds)
{
    struct sim *sim = sim_new(*row);
    struct history h = {0};

    clean_world_init(&h.w, model, *row);
    for (int run = 0; run < RUNS; run++) {
        h.w.io = sim_node(sim, 1);
        CHECK(sim_call(sim, h.w.io, LOOP_DISK, run_until_crash, &h));
        h.w.same_boot = test_random_below(&h.w.random, 2);
        sim_crash(sim, 1, h.w.same_boot ? SIM_PROCESS : SIM_POWER);
    }
    CHECK(h.cleanings > 3);
    sim_drop(sim);
}
