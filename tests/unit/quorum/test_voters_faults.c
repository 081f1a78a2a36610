/* Injects a process crash, a power cut or EIO at the file calls of each node while a voter is added or removed, and then restarts all
 * nodes. Acknowledged entries must survive, and a retry must complete the change. */
#include "base/trace.h"
#include "tests/unit/quorum/voters_world.h"

struct sweep_row {
    enum quorum_change_kind kind;
    int node; /* the node that gets the fault */
    enum sim_fault fault;
    int min_calls; /* the minimum number of file calls that the node makes */
};

struct pending_change {
    struct quorum_change change;
    struct vnode *node;
    bool done;
};

static void pending_change_done(struct quorum_change *c, enum err err)
{
    container_of(c, struct pending_change, change)->done = true;
}

static void change_run(struct loop *loop, void *arg)
{
    struct pending_change *u = arg;

    u->change.done = pending_change_done;
    quorum_change(u->node->quorum, &u->change);
}

static bool is_over(struct vworld *w, void *arg)
{
    const struct pending_change *u = arg;
    const struct vnode *other = &w->nodes[2];
    struct quorum_view v;

    if (!sim_up(w->sim, 1) || !sim_up(w->sim, 2) || w->nodes[1].failed || other->failed)
        return true;
    if (!u->done || !other->quorum)
        return false;
    v = quorum_view(other->quorum); /* node 2 must have taken on its new role */
    return v.observes == (u->change.kind == QUORUM_REMOVE) && v.leader > 0;
}

static void restart_and_retry(struct vworld *w, const struct sweep_row *row)
{
    bool add = row->kind == QUORUM_ADD;
    enum err err;

    for (int i = 1; i <= 2; i++)
        vworld_crash(w, i, SIM_PROCESS);
    for (int i = 1; i <= 2; i++)
        vworld_start(w, i);
    err = vworld_change(w, row->kind, 2, 8, NULL);
    CHECK(!err || err == (add ? E_DUPLICATE_VOTER : E_VOTER_NOT_FOUND));
    vworld_agree(w);
    CHECK_EQ(vworld_voters(w), add ? 1 << 1 | 1 << 2 : 1 << 1);
    vworld_write(w, 5);
    vworld_restart_all(w);
    vworld_agree(w);
}

/* Injects the fault at the nth file call. Returns false if the change made fewer calls. */
static bool run_with_fault(const struct sweep_row *row, int64_t nth)
{
    struct pending_change u = {.change = {.kind = row->kind, .node = 2}};
    struct vworld w;
    int64_t calls;
    bool injected;

    vworld_init(&w, 1, (uint64_t)nth * 5 + row->node);
    vworld_write(&w, 10);
    vworld_start(&w, 2);
    if (row->kind == QUORUM_REMOVE) {
        CHECK_OK(vworld_change(&w, QUORUM_ADD, 2, 1, NULL));
        vworld_agree(&w);
        for (int i = 0; i < 10 && vworld_leader(&w)->id != 1;
             i++) { /* node 2 will be removed, so it must not lead */
            vworld_restart_all(&w);
            vworld_agree(&w);
        }
        if (vworld_leader(&w)->id != 1) {
            vworld_drop(&w);
            return true;
        }
    }
    vworld_agree(&w);
    u.node = &w.nodes[1];
    u.change.directory_id = w.nodes[2].settings.directory_id;
    calls = sim_file_calls(w.sim, row->node);
    sim_fail_at(w.sim, row->node, nth, row->fault);
    (void)sim_call(w.sim, w.nodes[1].io, LOOP_DISK, change_run, &u);
    (void)vworld_until(&w, is_over, &u);
    injected = sim_file_calls(w.sim, row->node) - calls >= nth;
    sim_fail_at(w.sim, row->node, 0, row->fault);
    restart_and_retry(&w, row);
    vworld_drop(&w);
    return injected;
}

static const struct sweep_row rows[] = {
#define FAULTS(kind, node, min_calls)                                                                        \
    {kind, node, SIM_CRASH_PROCESS, min_calls}, {kind, node, SIM_CRASH_POWER, min_calls},                    \
    {                                                                                                        \
        kind, node, SIM_EIO, min_calls                                                                       \
    }
    FAULTS(QUORUM_ADD, 1, 4),
    FAULTS(QUORUM_ADD, 2, 20),
    FAULTS(QUORUM_REMOVE, 1, 2),
    FAULTS(QUORUM_REMOVE, 2, 20),
};

/* No single fault during a change of the voters loses acknowledged entries or leaves the voters inconsistent. */
TEST_LONG_EACH(voters_faults, a_change_survives, rows)
{
    int64_t nth = 1;

    while (run_with_fault(row, nth))
        nth += nth < 12 ? 1 : 3;
    CHECK(nth > row->min_calls);
}

/* A voter can be stopped at any moment of its start. */
TEST(voters_faults, a_stop_during_a_start)
{
    enum { STEP_NS = 10000, STEPS = 400 };
    struct vworld w;
    int running = 0;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 3);
    for (int i = 0; i < STEPS; i++) {
        vworld_stop(&w, 1);
        vworld_start(&w, 1);
        (void)sim_run(w.sim, NULL, NULL, (int64_t)i * STEP_NS);
        running += w.nodes[1].committed != NULL;
    }
    CHECK(running > 0 && running < STEPS);
    vworld_write(&w, 3);
    vworld_drop(&w);
}

struct reading {
    struct quorum_read read;
    struct vnode *node;
    enum err err;
    bool done;
};

static void read_done(struct msg *call)
{
    struct quorum_read *r = container_of(call, struct quorum_read, call);
    struct reading *x = container_of(r, struct reading, read);

    x->err = r->err;
    x->done = true;
    if (!r->err)
        bytes_drop(&r->batches);
}

static void read_run(struct loop *loop, void *arg)
{
    struct reading *x = arg;

    x->read = (struct quorum_read){.offset = 3, .last_epoch = -1, .max_bytes = 1000};
    call_begin(loop, &x->read.call, read_done);
    quorum_read(x->node->quorum, &x->read);
}

static bool was_read(struct vworld *w, void *arg)
{
    return ((struct reading *)arg)->done;
}

/* A read error while serving a fetch stops the quorum, even if nothing is being written. Otherwise the node would keep leading with a
 * log that no other node can copy. */
TEST(voters_faults, a_log_that_cannot_be_read_has_failed)
{
    struct reading x = {0};
    struct vworld w;

    vworld_init(&w, 1, 1);
    vworld_write(&w, 3);
    vworld_stop(&w, 1);
    vworld_start(&w, 1); /* now no segment is open for reading */
    x.node = vworld_leader(&w);
    sim_disk_errors(w.sim, 1000000);
    CHECK(sim_call(w.sim, x.node->io, LOOP_DISK, read_run, &x));
    CHECK(vworld_until(&w, was_read, &x));
    sim_disk_errors(w.sim, 0);
    vworld_run(&w, 1000000);
    CHECK_EQ(x.err, E_KAFKA_STORAGE_ERROR);
    CHECK_EQ(x.node->failed, E_IO);
    vworld_crash(&w, 1, SIM_PROCESS);
    vworld_drop(&w);
}

/* A voter on a full disk still votes, even if there is no room for the file that closes the epoch to Kafka. */
TEST(voters_faults, a_voter_on_a_full_disk_votes)
{
    struct vworld w;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 3);

    const int old_leader = vworld_leader(&w)->id;

    for (int i = 1; i <= 3; i++) {
        CHECK_OK(sim_file_remove(w.sim, i, VOTERS_DIR "/__cluster_metadata-0/weir-kafka-state.next"));
        sim_disk_limit(w.sim, i, sim_disk_used(w.sim, i));
    }
    vworld_crash(&w, old_leader, SIM_PROCESS);
    CHECK(vworld_leader(&w)->id != old_leader);
    for (int i = 1; i <= 3; i++)
        sim_disk_limit(w.sim, i, -1);
    vworld_drop(&w);
}

/* Reads from the node at `offset` again and again, until the node's log begins later. */
struct reader {
    struct reading reading;
    struct timer timer;
    int64_t offset;
    bool behind;
};

enum { READER_PAUSE_NS = 20000 };

static void reader_done(struct msg *call)
{
    struct quorum_read *r = container_of(call, struct quorum_read, call);
    struct reader *x = container_of(r, struct reader, reading.read);

    read_done(call);
    x->behind = r->err == E_OFFSET_OUT_OF_RANGE && r->offset < r->log_start;
    if (x->behind)
        CHECK(r->newest.offset > r->offset);
    else
        timer_set(x->reading.node->control, &x->timer, loop_now(x->reading.node->control) + READER_PAUSE_NS);
}

static void reader_fired(struct timer *timer)
{
    struct reader *x = container_of(timer, struct reader, timer);

    x->reading.read = (struct quorum_read){.offset = x->offset, .last_epoch = -1, .max_bytes = 1000};
    call_begin(x->reading.node->control, &x->reading.read.call, reader_done);
    quorum_read(x->reading.node->quorum, &x->reading.read);
}

static void reader_start(struct loop *loop, void *arg)
{
    struct reader *x = arg;

    x->timer.fire = reader_fired;
    timer_set(x->reading.node->control, &x->timer, 0);
}

static bool is_behind(struct vworld *w, void *arg)
{
    return ((struct reader *)arg)->behind;
}

/* Stops voter 3 until it needs the leader's snapshot. Returns the offset of its own. */
static int64_t leave_a_voter_behind(struct vworld *w, uint64_t seed)
{
    int64_t snapshot;

    vworld_init(w, 3, seed);
    for (int i = 1; i <= 3; i++) {
        w->nodes[i].settings.snapshot_bytes = 2000;
        w->nodes[i].settings.retention_bytes = w->nodes[i].settings.segment_bytes = 1000;
        w->nodes[i].settings.trailing_entries = 10;
    }
    vworld_restart_all(w);
    vworld_write(w, 200);
    snapshot = quorum_view(w->nodes[3].quorum).snapshot;
    vworld_stop(w, 3);
    vworld_write(w, 200);
    return snapshot;
}

static void read_during_an_installation(uint64_t seed)
{
    struct vworld w;
    struct reader x = {.offset = leave_a_voter_behind(&w, seed)};

    vworld_start(&w, 3);
    x.reading.node = &w.nodes[3];
    CHECK(sim_call(w.sim, w.nodes[3].io, LOOP_DISK, reader_start, &x));
    CHECK(vworld_until(&w, is_behind, &x));
    vworld_agree(&w);
    vworld_drop(&w);
}

/* If an observer fetches from a voter just while that voter replaces its log with the leader's snapshot, the observer is offered the
 * snapshot. Otherwise it would conclude that its own log has diverged. */
TEST(voters_faults, a_reader_behind_the_log_is_offered_a_snapshot)
{
    for (uint64_t seed = 1; seed <= 10; seed++)
        read_during_an_installation(seed);
}

static bool fetches_a_snapshot(struct vworld *w, void *arg)
{
    return w->nodes[3].piece.offset > 0;
}

static const int SYNC_MS[] = {0, 5, 50, 500};

/* A removed voter truncates its log to what has committed. That also works if it is just replacing the log with the leader's snapshot. */
TEST_LONG_EACH(voters_faults, a_voter_is_removed_while_it_installs_a_snapshot, SYNC_MS)
{
    struct vworld w;

    (void)leave_a_voter_behind(&w, 1);
    vworld_start(&w, 3);
    CHECK(vworld_until(&w, fetches_a_snapshot, NULL));
    sim_disk_slow(w.sim, 3, VOTERS_DIR, *row * NS_PER_MS, SIM_FOREVER);
    CHECK_OK(vworld_change(&w, QUORUM_REMOVE, 3, 5, NULL));
    vworld_agree(&w);
    CHECK(quorum_view(w.nodes[3].quorum).removed);
    CHECK(trace_count(io_trace(w.nodes[3].io), TR_quorum_installed) > 0);
    vworld_drop(&w);
}

/* A leader that sends entries all the time stays the leader while its followers' syncs take longer than an election timeout. */
TEST(voters_faults, a_busy_leader_waits_for_slow_followers)
{
    struct vworld w;

    vworld_init_fixed(&w, 3, 1);
    for (int i = 1; i <= 3; i++) {
        w.nodes[i].settings.heartbeat_ms = 100;
        vworld_start(&w, i);
    }
    vworld_write(&w, 3);
    struct vnode *leader = vworld_leader(&w);
    const int32_t epoch = leader->epoch;

    for (int i = 1; i <= 3; i++)
        if (i != leader->id)
            sim_disk_speed(w.sim, i, &(struct sim_range){NS_PER_S, NS_PER_S});
    for (int i = 0; i < VWORLD_FLIGHT; i++) {
        vworld_submit(&w, leader, 1);
        vworld_run(&w, 80 * NS_PER_MS);
        CHECK(leader->leads);
    }
    for (int i = 1; i <= 3; i++)
        sim_disk_speed(w.sim, i, NULL);
    vworld_agree(&w);
    CHECK_EQ(vworld_leader(&w)->epoch, epoch);
    vworld_drop(&w);
}
