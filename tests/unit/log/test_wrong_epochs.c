/* Flips each low bit of a leader epoch, in a batch or in leader-epoch-checkpoint, for all short histories of elections. No checksum covers
 * either, so opening the log has to find out which of the two is wrong. */
#include "log/log_internal.h"
#include "tests/unit/log/repair_world.h"
#include <stdio.h>

enum { BATCHES = 5, HISTORIES = 1 << (BATCHES - 1), BITS = 3 };

struct run {
    struct repair_world w;
    int32_t epochs[BATCHES];
    int roll_at; /* the first batch of the second segment; BATCHES: there is none */
    int batch;   /* to be damaged */
    uint8_t mask;
    int recovery_point; /* at a crash; 0: the stop is clean */
};

/* Each bit of `history` says whether an election lies between two batches. */
static void set_history(struct run *r, int history)
{
    for (int i = 1; i < BATCHES; i++)
        r->epochs[i] = r->epochs[i - 1] + (history >> (i - 1) & 1);
}

/* Returns the size of each batch. */
static int64_t write_replicas(struct run *r)
{
    int64_t size;

    CHECK_OK(repair_world_open(&r->w, r->w.io, false));
    for (int i = 0; i < BATCHES; i++) {
        if (i == r->roll_at)
            repair_world_roll(&r->w);
        r->w.epoch = r->epochs[i];
        repair_world_put(&r->w, (const int[]){1}, 1);
    }
    size = log_size(r->w.logs[0]) / BATCHES;
    repair_world_close(&r->w);
    return size;
}

static void open_and_read(struct run *r)
{
    struct repair_world *w = &r->w;

    if (r->recovery_point > 0)
        w->recovery_point[0] = r->recovery_point;
    CHECK_OK(repair_world_open(w, w->io, r->recovery_point == 0));
    for (int64_t offset = 0; offset < BATCHES; offset++) {
        struct log_range range;

        (void)log_read(w->logs[0], offset, &(struct log_limits){INT64_MAX, .min_one = true}, &range);
        log_range_drop(&range);
    }
}

static void simulate(struct run *r, void (*fn)(struct loop *loop, void *run))
{
    struct sim *s = sim_new(1);

    repair_world_init(&r->w, s, 1, false);
    r->w.io = sim_node(s, 1);
    CHECK(sim_call(s, r->w.io, LOOP_DISK, fn, r));
    sim_drop(s);
}

static void flip_batch_and_repair(struct loop *loop, void *arg)
{
    struct run *r = arg;
    const int base = r->batch < r->roll_at ? 0 : r->roll_at;
    const int64_t at = write_replicas(r) * (r->batch - base);
    const struct ranges *damage;
    char path[64];

    (void)snprintf(path, sizeof(path), "data/events-0/%020d.log", base);
    CHECK_OK(sim_file_flip(r->w.sim, 1, path, at + BATCH_MAGIC_AT - 1, r->mask));
    open_and_read(r);
    damage = log_damage(r->w.logs[0]);
    CHECK(damage->n == 1 && damage->v[0].first == r->batch && damage->v[0].end == r->batch + 1);
    CHECK_OK(repair_world_repair(&r->w, 0));
    repair_world_check_equal(&r->w);
    repair_world_close(&r->w);
}

static bool breaks_order(const struct run *r)
{
    const int i = r->batch;
    const int32_t epoch = r->epochs[i] ^ r->mask;

    return (i > 0 && epoch < r->epochs[i - 1]) || (i + 1 < BATCHES && epoch > r->epochs[i + 1]);
}

static const int recovery_points[] = {0, 3, 4, BATCHES};

/* If a synced batch's epoch is out of order, exactly that batch counts as damaged, and it is repaired. That also holds after a crash. */
TEST_EACH(wrong_epochs, a_batch_out_of_order_is_repaired, recovery_points)
{
    const int synced = *row > 0 ? *row : BATCHES;
    struct run r = {.recovery_point = *row};

    for (int history = 0; history < HISTORIES; history++) {
        set_history(&r, history);
        for (r.roll_at = 1; r.roll_at <= BATCHES; r.roll_at++) {
            for (int flip = 0; flip < synced * BITS; flip++) {
                r.batch = flip / BITS;
                r.mask = (uint8_t)(1 << flip % BITS);
                if (breaks_order(&r))
                    simulate(&r, flip_batch_and_repair);
            }
        }
    }
}

static void flip_each_digit(struct loop *loop, void *arg)
{
    static const char path[] = "data/events-0/" EPOCHS_FILE;
    struct run *r = arg;
    uint8_t text[64];
    size_t len;

    (void)write_replicas(r);
    CHECK_OK(sim_file_read(r->w.sim, 1, path, 0, text, sizeof(text), &len));
    for (int flip = 0; flip < (int)len / 2 * BITS; flip++) { /* every other byte is a digit */
        CHECK_OK(sim_file_put(r->w.sim, 1, path, text, len));
        CHECK_OK(sim_file_flip(r->w.sim, 1, path, flip / BITS * 2, (uint8_t)(1 << flip % BITS)));
        open_and_read(r);
        CHECK_EQ(log_damage(r->w.logs[0])->n, 0);
        repair_world_check_equal(&r->w);
        repair_world_close(&r->w);
    }
}

/* If the file has a wrong digit, no batch counts as damaged, and the epochs are rebuilt. */
TEST(wrong_epochs, a_wrong_digit_damages_no_batch)
{
    struct run r = {0};

    for (int history = 0; history < HISTORIES; history++) {
        set_history(&r, history);
        for (r.roll_at = 1; r.roll_at <= BATCHES; r.roll_at++)
            simulate(&r, flip_each_digit);
    }
}
