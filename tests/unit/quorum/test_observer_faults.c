/* Injects a process crash, a power cut, EIO or a full disk at each file call of each operation of an observer, and then restarts it. The
 * log before its last fetch offset must be on disk and must match the voter's, and the observer must catch up. */
#include "tests/unit/quorum/observer_world.h"

enum op { OP_EMPTY, OP_START, OP_APPEND, OP_SNAPSHOT, OP_EMPTY_INSTALL, OP_INSTALL, OP_STOP };

struct sweep_row {
    enum op op;
    enum sim_fault fault;
    int min_calls; /* the minimum number of file calls that the operation makes */
};

static void snapshots(struct observer_world *w, int n)
{
    for (int i = 0; i < n; i++) {
        oworld_write(w, 50);
        CHECK(qworld_snapshot(&w->voter));
    }
}

static void prepare(struct observer_world *w, enum op op)
{
    w->fetch_bytes = 700;
    w->piece_bytes = 3000;
    oworld_write(w, 20);
    if (op == OP_EMPTY_INSTALL)
        snapshots(w, 3);
    if (op == OP_EMPTY || op == OP_EMPTY_INSTALL)
        return;
    CHECK(oworld_start(w) && oworld_follow(w));
    if (op == OP_START)
        oworld_begin(w);
    if (op == OP_INSTALL)
        snapshots(w, 3);
    else
        oworld_write(w, 20);
}

static void snapshot_run(struct loop *loop, void *arg)
{
    quorum_snapshot(((struct observer_world *)arg)->quorum);
}

/* Runs the operation. Returns false if the node crashed or failed during it. */
static bool run_operation(struct observer_world *w, enum op op)
{
    switch (op) {
    case OP_EMPTY:
    case OP_EMPTY_INSTALL:
    case OP_START:
        return oworld_start(w) && oworld_follow(w);
    case OP_APPEND:
    case OP_INSTALL:
        return oworld_follow(w);
    case OP_SNAPSHOT:
        return oworld_follow(w) && sim_call(w->voter.sim, w->io, LOOP_DISK, snapshot_run, w) &&
               oworld_await_snapshot(w);
    case OP_STOP:
        return oworld_stop(w);
    }
    return false;
}

/* Injects the fault at the nth file call. Returns false if the operation made fewer calls. */
static bool run_with_fault(const struct sweep_row *row, int64_t nth)
{
    struct observer_world w;
    struct sim *sim;
    int64_t calls;
    bool injected;

    oworld_init(&w, (uint64_t)nth * 7 + row->op);
    sim = w.voter.sim;
    prepare(&w, row->op);
    calls = sim_file_calls(sim, OBSERVER_NODE);
    sim_fail_at(sim, OBSERVER_NODE, nth, row->fault);
    injected = !run_operation(&w, row->op) || sim_file_calls(sim, OBSERVER_NODE) - calls >= nth;
    sim_fail_at(sim, OBSERVER_NODE, 0, row->fault);
    oworld_restart(&w);
    CHECK(w.fetch_pending && w.offset >= w.fetched_max);
    CHECK(oworld_follow(&w));
    CHECK_EQ(oworld_topics(&w), w.voter.acknowledged);
    oworld_write(&w, 5);
    CHECK(oworld_follow(&w));
    oworld_restart(&w);
    CHECK(oworld_follow(&w));
    CHECK_EQ(oworld_topics(&w), w.voter.acknowledged);
    oworld_drop(&w);
    return injected;
}

static const struct sweep_row rows[] = {
#define FAULTS(op, min_calls)                                                                                \
    {op, SIM_CRASH_PROCESS, min_calls}, {op, SIM_CRASH_POWER, min_calls}, {op, SIM_EIO, min_calls},          \
    {                                                                                                        \
        op, SIM_FULL, min_calls                                                                              \
    }
    FAULTS(OP_EMPTY, 10),         FAULTS(OP_START, 10),   FAULTS(OP_APPEND, 10), FAULTS(OP_SNAPSHOT, 10),
    FAULTS(OP_EMPTY_INSTALL, 15), FAULTS(OP_INSTALL, 15), FAULTS(OP_STOP, 2),
};

/* Whichever single file operation of an observer is hit by a fault, no metadata entry that it has passed to its broker is lost. */
TEST_LONG_EACH(observer_faults, committed_entries_survive, rows)
{
    int64_t nth = 1;

    while (run_with_fault(row, nth))
        nth++;
    CHECK(nth > row->min_calls);
}
