/* Injects a process crash, a power cut, EIO or a full disk at each file call of each operation of a single voter, and then restarts it.
 * All entries reported as committed must exist, no others than those submitted may exist, and offsets must continue. */
#include "tests/unit/quorum/quorum_world.h"

enum op { OP_FIRST_START, OP_START, OP_APPEND, OP_SNAPSHOT, OP_STOP };

struct sweep_row {
    enum op op;
    enum sim_fault fault;
    int min_calls; /* the minimum number of file calls that the operation makes */
};

static void prepare(struct quorum_world *w, enum op op)
{
    w->settings.retention_bytes = 1000;
    w->settings.segment_bytes = 1500;
    if (op == OP_FIRST_START)
        return;
    CHECK(qworld_start(w) && qworld_up(w));
    for (int i = 0; i < 3; i++) {
        qworld_submit(w, 20);
        CHECK(qworld_settle(w));
        CHECK(qworld_snapshot(w));
    }
    qworld_submit(w, 20);
    CHECK(qworld_settle(w));
    if (op == OP_START)
        qworld_begin(w);
}

/* Runs the operation. Returns false if the node crashed during it. */
static bool run_operation(struct quorum_world *w, enum op op)
{
    switch (op) {
    case OP_FIRST_START:
    case OP_START:
        return qworld_start(w);
    case OP_APPEND:
        for (int i = 0; i < 4; i++) {
            qworld_submit(w, 7);
            if (!qworld_settle(w))
                return false;
        }
        return true;
    case OP_SNAPSHOT:
        qworld_snapshot_begin(w);
        qworld_submit(w, 3);
        return qworld_settle(w);
    case OP_STOP:
        qworld_submit(w, 3);
        return qworld_stop(w);
    }
    return false;
}

/* Injects the fault at the nth file call. Returns false if the operation made fewer calls. */
static bool run_with_fault(const struct sweep_row *row, int64_t nth)
{
    struct quorum_world w;
    int64_t calls;
    bool injected;

    qworld_init(&w, (uint64_t)nth * 7 + row->op);
    prepare(&w, row->op);
    calls = sim_file_calls(w.sim, WORLD_NODE);
    sim_fail_at(w.sim, WORLD_NODE, nth, row->fault);
    injected = !run_operation(&w, row->op) || sim_file_calls(w.sim, WORLD_NODE) - calls >= nth;
    if (sim_up(w.sim, WORLD_NODE)) {
        (void)sim_run(w.sim, NULL, NULL, 1000000); /* `failed` is called after the commits are reported */
        CHECK(w.errors == 0 || w.failures == 1);
    }
    sim_fail_at(w.sim, WORLD_NODE, 0, row->fault);
    qworld_restart(&w);
    qworld_verify(&w);
    qworld_submit(&w, 5);
    CHECK(qworld_settle(&w));
    qworld_restart(&w);
    qworld_verify(&w);
    CHECK(qworld_stop(&w));
    qworld_drop(&w);
    return injected;
}

static const struct sweep_row rows[] = {
    {OP_FIRST_START, SIM_CRASH_PROCESS, 20},
    {OP_FIRST_START, SIM_CRASH_POWER, 20},
    {OP_FIRST_START, SIM_EIO, 20},
    {OP_FIRST_START, SIM_FULL, 20},
    {OP_START, SIM_CRASH_PROCESS, 20},
    {OP_START, SIM_CRASH_POWER, 20},
    {OP_START, SIM_EIO, 20},
    {OP_START, SIM_FULL, 20},
    {OP_APPEND, SIM_CRASH_PROCESS, 30},
    {OP_APPEND, SIM_CRASH_POWER, 30},
    {OP_APPEND, SIM_EIO, 30},
    {OP_APPEND, SIM_FULL, 30},
    {OP_SNAPSHOT, SIM_CRASH_PROCESS, 15},
    {OP_SNAPSHOT, SIM_CRASH_POWER, 15},
    {OP_SNAPSHOT, SIM_EIO, 15},
    {OP_SNAPSHOT, SIM_FULL, 15},
    {OP_STOP, SIM_CRASH_PROCESS, 5},
    {OP_STOP, SIM_CRASH_POWER, 5},
    {OP_STOP, SIM_EIO, 5},
    {OP_STOP, SIM_FULL, 5},
};

/* Whichever single file operation of a lone voter is hit by a fault, no entry that was reported as committed is lost. */
TEST_LONG_EACH(single_voter_faults, committed_entries_survive, rows)
{
    int64_t nth = 1;

    while (run_with_fault(row, nth))
        nth++;
    CHECK(nth > row->min_calls);
}
