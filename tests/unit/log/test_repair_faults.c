/* Tests repairs with a fault at each of their file calls. */
#include "log/damage/scrub.h"
#include "log/log_internal.h"
#include "log/read.h"
#include "tests/unit/log/fault_sweep.h"
#include "tests/unit/log/repair_world.h"

static struct repair_world world;

static const struct {
    enum sim_fault fault;
    bool compacted;
} faults[] = {{SIM_CRASH_PROCESS, false}, {SIM_CRASH_POWER, false}, {SIM_FULL, false},
              {SIM_EIO, false},           {SIM_CRASH_POWER, true},  {SIM_FULL, true}};
static bool sweeps_compacted;

static void prepare_damage(struct sweep *s)
{
    struct repair_world *w = &world;

    repair_world_init(w, s->sim, 12, sweeps_compacted);
    CHECK_OK(repair_world_open(w, s->io, false));
    for (int round = 0; round < 2; round++) {
        repair_world_fill(w, 12);
        if (sweeps_compacted)
            repair_world_compact(w, 0);
    }
    repair_world_roll(w);
    repair_world_transact(w, (int[]){1}, 1, false); /* its row in .txnindex has to survive the swap */
    repair_world_put(w, (int[]){2}, 1);
    repair_world_put(w, (int[]){3}, 1);
    (void)repair_world_damage(w, 0, sweeps_compacted ? 0 : w->base[w->n - 1]);
    (void)repair_world_damage(w, 0, w->base[w->n - 2]);
    repair_world_close(w);
}

static void open_and_repair(struct sweep *s)
{
    s->err = repair_world_open(&world, s->io, true);
    if (!s->err)
        s->err = repair_world_repair(&world, 0);
    repair_world_abandon(&world);
}

/* A log whose manifest couldn't be read has forgotten its damage. The scrubber finds it again. */
static void scan_if_unverified(struct log *log)
{
    while (!log_is_scanned(log)) {
        struct log_scrub scrub;

        log_scrub_init(&scrub, log, log_scrub_urgent_offset(log), INT32_MAX);
        CHECK_OK(log_task_run(&scrub.task, world.now_ms));
        vector_drop(io_heap(world.io), &scrub.damage);
    }
}

static void repair_again(struct sweep *s)
{
    CHECK_OK(repair_world_open(&world, s->io, false));
    scan_if_unverified(world.logs[0]);
    if (log_damage(world.logs[0])->n > 0)
        CHECK_OK(repair_world_repair(&world, 0));
    repair_world_check(&world, 0);
    if (!sweeps_compacted)
        repair_world_check_equal(&world);
    repair_world_close(&world);
}

/* After a crash or an error at any file call of a repair, the log is whole, or knows its damage and is whole after the next pass. */
TEST_LONG_EACH(repair, survives_a_fault_at_every_file_call, faults)
{
    sweeps_compacted = row->compacted;
    CHECK(sweep_run(&(struct sweep_case){prepare_damage, open_and_repair, repair_again, NULL}, row->fault,
                    1) > 50);
}

static void prepare_unknown_damage(struct sweep *s)
{
    struct repair_world *w = &world;

    repair_world_init(w, s->sim, 13, false);
    CHECK_OK(repair_world_open(w, s->io, false));
    for (int b = 0; b < 5; b++)
        repair_world_put(w, (int[]){1}, 1);
    (void)repair_world_damage(w, 0, 1);
    (void)repair_world_flip(w, 0, 3);
    (void)repair_world_damage(w, 1, 3);
    w->skip = (struct offset_range){1, 2};
    repair_world_close(w);
}

static void read_lost_offset(struct sweep *s)
{
    struct log_range range;
    enum err err;

    CHECK_OK(repair_world_open(&world, s->io, false));
    err = log_read(world.logs[0], 3, &(struct log_limits){.up_to = INT64_MAX}, &range);
    CHECK(err == E_CORRUPT_MESSAGE || range.base_offset == 3);
    repair_world_close(&world);
}

/* A pass comes across further damage, which the source has too. Whenever the node is killed, readers don't pass over those offsets. */
TEST(repair, damage_that_a_pass_finds_is_never_skipped)
{
    const struct sweep_case c = {prepare_unknown_damage, open_and_repair, read_lost_offset, NULL};

    CHECK(sweep_run(&c, SIM_CRASH_PROCESS, 1) > 50);
}

static void prepare_lost_batch(struct sweep *s)
{
    struct repair_world *w = &world;

    repair_world_init(w, s->sim, 14, false);
    CHECK_OK(repair_world_open(w, s->io, false));
    for (int key = 1; key <= 3; key++)
        repair_world_put(w, &key, 1);
    for (int i = 0; i < 2; i++)
        w->skip = repair_world_damage(w, i, 1);
    w->values[2] = -1;
    repair_world_close(w);
}

static void finish_skip(struct sweep *s)
{
    CHECK_OK(repair_world_open(&world, s->io, false));
    scan_if_unverified(world.logs[0]);
    CHECK_OK(repair_world_repair(&world, 0));
    repair_world_check(&world, 0);
    repair_world_close(&world);
}

/* The operator gives up one batch. Whichever file call of that repair fails, all other records stay. */
TEST(repair, a_failed_file_call_gives_up_no_further_records)
{
    const struct sweep_case c = {prepare_lost_batch, open_and_repair, finish_skip, NULL};

    CHECK(sweep_run(&c, SIM_EIO, 1) > 50);
}
