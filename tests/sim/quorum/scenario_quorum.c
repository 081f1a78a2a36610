/* Simulates one to five voters of the metadata quorum, while processes are killed, machines lose power, links are cut, slow and reset,
 * disks stall, fill and fail, nodes pause and clocks jump. Many faults hit candidates and newly elected leaders, where the
 * protocol is most fragile. For half of the seeds, up to three more nodes follow the quorum, and the voters change: nodes are
 * added and removed, the leader too; disks are lost, and their nodes added again; kraft.version is raised. With fixed voters
 * disks are lost with any seed, and the leader replaces them by itself.
 *
 * check_messages.h checks every message, check_history.h the commits, and check_voters.h the set of voters. All of them
 * check the disks after each crash. After each phase of faults, all nodes must agree in time. */
#include "base/check.h"
#include "faults.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "voter_changes.h"

enum { ACTS = 3, GOAL = 10 };
static const int64_t ACT_NS = 20000000000, ROUND_NS = 2000000000, LIVENESS_NS = 60000000000,
                     STOP_NS = 60000000000, REVIVE_NS = 3000000000,
                     BEGUN_NS = 13000000000; /* longer than the longest consecutive stalls of a disk */

static int n_of(const struct qworld *w)
{
    return w->cluster.n;
}

/* ---- faults ---- */

static void run_faults(struct qworld *w)
{
    int64_t end = sim_now(w->s) + ACT_NS;
    bool targeted;

    while (sim_now(w->s) < end) {
        if (sim_below(w->s, 2))
            qschedule_any(w);
        targeted = sim_below(w->s, 2);
        for (int k = 0; k < 4; k++) {
            qfault_calm_some(w);
            if (targeted) {
                qfault_hit_new_leader(w);
            } else {
                (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, (uint64_t)ROUND_NS));
                qfault_any(w);
            }
        }
    }
}

/* ---- progress ---- */

static bool makes_progress(void *arg)
{
    struct qworld *w = arg;

    return quorum_history_rows(w->cluster.history) >= w->goal && voter_changes_done(&w->cluster) &&
           qfault_all_follow(w);
}

static bool agrees(void *arg)
{
    struct qworld *w = arg;
    const struct qvoters *v = quorum_history_voters(w->cluster.history);

    if (!qfault_all_follow(w) || !qvoters_all_vote(v))
        return false;
    for (int i = 1; i <= n_of(w); i++)
        if (w->nodes[i].in_flight > 0 || w->nodes[i].changing > 0 ||
            quorum_history_known(w->cluster.history, i) != quorum_history_end(w->cluster.history) ||
            quorum_view(w->nodes[i].quorum).observes == qvoters_votes(v, i))
            return false;
    return true;
}

static void report_failure(struct qworld *w, const char *what)
{
    for (int i = 1; i <= n_of(w); i++) {
        const struct qnode *n = &w->nodes[i];

        sim_note(w->s, "node %d: %s%s%s%s leader %d epoch %d known %lld of %lld in flight %d", i,
                 n->io ? "up" : "down", n->failed ? ", failed" : "", n->committed ? "" : ", not loaded",
                 qvoters_votes(quorum_history_voters(w->cluster.history), i) ? "" : ", outside", n->leader,
                 n->epoch, (long long)quorum_history_known(w->cluster.history, i),
                 (long long)quorum_history_end(w->cluster.history), n->in_flight);
    }
    SIM_CHECK(false, "the faults of %d nodes ended %lld s ago, but they don't %s", n_of(w),
              (long long)(LIVENESS_NS / 1000 / NS_PER_MS), what);
}

/* Runs until the condition holds, and restarts the nodes that random faults stop meanwhile. */
static void reach(struct qworld *w, bool (*until)(void *arg), const char *what)
{
    int64_t end = sim_now(w->s) + LIVENESS_NS, began = sim_now(w->s);

    while (!sim_run(w->s, until, w, REVIVE_NS)) {
        if (sim_now(w->s) > end)
            report_failure(w, what);
        for (int i = 1; i <= n_of(w) && !w->calm; i++)
            qfault_restart(w, i);
    }
    tally_add(TALLY_quorum_seconds_to_heal, (uint64_t)((sim_now(w->s) - began) / NS_PER_MS / 1000));
}

static void await_recovery(struct qworld *w)
{
    w->goal = quorum_history_rows(w->cluster.history) + GOAL;
    reach(w, makes_progress, "commit");
    w->cluster.quiet = true;
    reach(w, agrees, "agree");
    for (int i = 1; i <= n_of(w); i++)
        quorum_history_check_end(w->cluster.history, i, w->nodes[i].committed, io_heap(w->nodes[i].io));
    w->cluster.quiet = false;
}

static bool all_down(void *arg)
{
    struct qworld *w = arg;
    bool down = true;

    for (int i = 1; i <= n_of(w); i++)
        down &= qfault_is_down(w, i);
    return down;
}

/* Ends random faults for good. A file call that began before may still fail, as late as a stalled disk lets it. So
 * nodes are healed once more after that time. */
static void calm(struct qworld *w)
{
    w->calm = true;
    sim_calm(w->s);
    qfault_heal(w);
    if (!w->errors)
        return;
    (void)sim_run(w->s, NULL, NULL, BEGUN_NS);
    qfault_heal(w);
}

/* All nodes must stop cleanly, and recover all their state after a restart. */
static void stop_and_restart_all(struct qworld *w)
{
    calm(w);
    await_recovery(w);
    for (int i = 1; i <= n_of(w); i++)
        qfault_stop(w, i);
    SIM_CHECK(sim_run(w->s, all_down, w, STOP_NS) || all_down(w),
              "not all nodes stop"); /* the last exit schedules no event */
    qfault_heal(w);
    await_recovery(w);
    for (int i = 1; i <= n_of(w); i++)
        qfault_crash(w, i, SIM_PROCESS);
}

static void tally_changes(const struct qnode_tally *t)
{
    tally_add(TALLY_quorum_additions, t->additions);
    tally_add(TALLY_quorum_additions_late, t->additions_late);
    tally_add(TALLY_quorum_additions_of_new_disks, t->additions_of_new_disks);
    tally_add(TALLY_quorum_removals, t->removals);
    tally_add(TALLY_quorum_removals_of_leaders, t->removals_of_leaders);
    tally_add(TALLY_quorum_removals_of_down, t->removals_of_down);
    tally_add(TALLY_quorum_removals_refused, t->removals_refused);
    tally_add(TALLY_quorum_upgrades, t->upgrades);
    tally_add(TALLY_quorum_changes_at_0, t->changes_at_0);
    tally_add(TALLY_quorum_transfers, t->transfers);
    tally_add(TALLY_quorum_changes_refused, t->changes_refused);
    tally_add(TALLY_quorum_became_voters, t->became_voters);
    tally_add(TALLY_quorum_became_observers, t->became_observers);
    tally_add(TALLY_quorum_observers_installs, t->observers_installs);
}

static void report_tallies(const struct qworld *w)
{
    const struct qnode_tally *t = &w->cluster.tally;
    const struct raft_check_seen *seen = raft_check_seen(quorum_history_wire(w->cluster.history));

    tally_add(TALLY_quorum_seeds, 1);
    tally_add(TALLY_quorum_virtual_seconds, (uint64_t)(sim_now(w->s) / NS_PER_MS / 1000));
    tally_add(TALLY_quorum_elections, (uint64_t)quorum_history_elections(w->cluster.history));
    tally_add(TALLY_quorum_leaders_that_fell_early,
              (uint64_t)(seen->led - quorum_history_elections(w->cluster.history)));
    tally_add(TALLY_quorum_candidates, (uint64_t)seen->stood);
    tally_add(TALLY_quorum_votes_granted, (uint64_t)seen->granted);
    tally_add(TALLY_quorum_votes_refused, (uint64_t)seen->refused);
    tally_add(TALLY_quorum_batches_proposed, t->proposed);
    tally_add(TALLY_quorum_batches_acknowledged, t->committed);
    tally_add(TALLY_quorum_batches_lost_leadership, t->lost);
    tally_add(TALLY_quorum_batches_committed, (uint64_t)quorum_history_rows(w->cluster.history));
    tally_add(TALLY_quorum_truncations, t->truncations);
    tally_add(TALLY_quorum_snapshots_written, t->snapshots);
    tally_add(TALLY_quorum_snapshots_installed, t->installs);
    tally_add(TALLY_quorum_confirms, t->confirms);
    tally_add(TALLY_quorum_confirms_refused, t->confirms_refused);
    tally_add(TALLY_quorum_deaths_reported, t->deaths);
    tally_changes(t);
    tally_add(TALLY_quorum_waits_for_disk_space, t->full);
    tally_add(TALLY_quorum_hand_overs_for_disks, t->hand_overs);
    tally_add(TALLY_quorum_failures, t->failed);
}

/* Each voter has log settings of its own. So a leader that keeps its whole log may have followers that keep almost
 * nothing. */
static void log_settings_draw(struct qworld *w, struct quorum_settings *q)
{
    bool keeps = sim_below(w->s, 4) == 0;

    q->snapshot_bytes = keeps ? INT64_MAX : 2000 + (int64_t)sim_below(w->s, 60000);
    q->snapshot_ms = !keeps && sim_below(w->s, 2) ? 500 + (int64_t)sim_below(w->s, 10000) : 0;
    q->trailing_entries = 1 + (int32_t)sim_below(w->s, sim_below(w->s, 2) ? 5 : 100);
    q->segment_bytes = 4096 + (int64_t)sim_below(w->s, 100000);
    q->segment_ms = 3600000;
    q->retention_ms = -1;
    q->retention_bytes = sim_below(w->s, 2) ? -1 : (int64_t)sim_below(w->s, 50000);
}

static void node_make(struct qworld *w, int i, const struct quorum_settings *all)
{
    struct qnode *n = &w->nodes[i];
    bool begins_log = i <= w->founders;

    *n = (struct qnode){.sim = w->s, .cluster = &w->cluster, .node = i, .settings = *all};
    log_settings_draw(w, &n->settings);
    n->settings.node_id = i;
    n->settings.directory_id.b[0] = (uint8_t)i;
    n->settings.observes = !begins_log && sim_below(w->s, 3) == 0;
    n->settings.joins = !begins_log && !n->settings.observes;
    (void)sim_node(w->s, i); /* starting the machine once creates its disk */
    ASSERT(sim_file_put(w->s, i, QUORUM_DIR "/here", "", 0) == E_OK);
    sim_exit(w->s, i);
    quorum_history_disk(w->cluster.history, i, &n->settings.directory_id, begins_log);
}

static void nodes_make(struct qworld *w)
{
    struct quorum_settings all = {.dir = QUORUM_DIR, .cluster_id = "quorum", .fixed = w->fixed};

    all.election_ms = 200 + (int32_t)sim_below(w->s, 800);
    all.heartbeat_ms = all.election_ms / (4 + (int32_t)sim_below(w->s, 6));
    for (int i = 1; i <= w->founders; i++) {
        if (!w->fixed)
            all.voter_directories[all.n_voters].b[0] = (uint8_t)i;
        all.voters[all.n_voters++] = i;
    }
    for (int i = 1; i <= n_of(w); i++)
        node_make(w, i, &all);
    for (int i = 1; i <= n_of(w) && w->young; i++) {
        w->nodes[i].settings.snapshot_bytes = INT64_MAX;
        w->nodes[i].settings.snapshot_ms = 0;
    }
    for (int i = 1; i <= n_of(w); i++)
        qnode_start(&w->nodes[i]);
}

static void world_draw(struct qworld *w)
{
    static const int sizes[] = {3, 3, 3, 3, 5, 5, 5, 1, 2, 4};
    int capacity;

    w->founders = sizes[sim_below(w->s, 10)];
    capacity = QVOTERS_CAPACITY - 1 - w->founders;
    w->cluster.moves = sim_below(w->s, 2);
    w->cluster.n = w->founders +
                   (w->cluster.moves ? 1 + (int)sim_below(w->s, capacity < 3 ? (uint64_t)capacity : 3) : 0);
    w->cluster.nodes = w->nodes;
    w->fixed = sim_below(w->s, 3) == 0;
    w->young = !w->cluster.moves && w->founders >= 3 && sim_below(w->s, 3) == 0;
    w->errors = sim_below(w->s, 4) == 0;
}

void scenario_quorum(struct sim *s)
{
    struct qworld w = {.s = s};

    w.cluster = (struct qcluster){.sim = s, .history = quorum_history_new(s)};
    world_draw(&w);
    if (!w.errors)
        sim_disk_errors(s, 0);
    nodes_make(&w);
    if (w.young)
        qschedule_first(&w);
    for (int act = 0; act < ACTS; act++) {
        run_faults(&w);
        qfault_heal(&w);
        await_recovery(&w);
    }
    stop_and_restart_all(&w);
    report_tallies(&w);
    quorum_history_drop(w.cluster.history);
}
