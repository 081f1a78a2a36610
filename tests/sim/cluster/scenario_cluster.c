/* Simulates complete nodes with a fixed quorum of three or five voters. Brokers are combined with the voters, separate, or both. Clients
 * send administrative requests to any of them. Meanwhile processes are killed, machines lose power, nodes pause and restart, brokers get
 * an empty disk, links are cut, slowed and reset, disks slow down, stall, fill and fail, and clocks jump.
 *
 * Checks: check_images.h compares the nodes' log lines with all disks, committed_metadata.h checks the committed records, and
 *         admin_client.h compares responses with them. After each phase of faults, all brokers must be unfenced, have equal images and
 *         serve requests within a time limit. At the end one broker is killed, and must be fenced within a few hundred ms. */
#include "cluster_world.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>

enum { ACTS = 2, GOAL = 2 };
static const int64_t ACT_NS = 18000000000, LAST_ACT_NS = 50000000000, ROUND_NS = 2000000000,
                     LIVENESS_NS = 90000000000, STOP_NS = 90000000000, REVIVE_NS = 3000000000,
                     SEED_NS = 60000000000, SETTLE_NS = 3000000000, KILLED_NS = 400000000,
                     KILLED_LEADER_NS = 800000000;

static void run_faults(struct world *w, int64_t least)
{
    int64_t end = sim_now(w->s) + ACT_NS;

    end = max(end, least);
    while (sim_now(w->s) < end) {
        cworld_calm_some(w);
        (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, (uint64_t)ROUND_NS));
        cworld_random_fault(w);
    }
}

/* ---- progress ---- */

/* False while the producers and consumers can't be expected to progress: a failed directory stays failed until the final restart. */
static bool records_must_progress(const struct world *w)
{
    return w->records && (w->calm || !w->errors);
}

static bool all_healthy(void *arg)
{
    struct world *w = arg;

    if (!admin_clients_reached(w->clients) || (records_must_progress(w) && !clients_reached(w->records)) ||
        !metadata_check_agree(w->history) || !model_unfenced(metadata_check_model(w->history), w->brokers) ||
        sim_now(w->s) < w->settled_ns)
        return false;
    for (int i = 1; i <= w->n; i++)
        if (!w->nodes[i]->ready)
            return false;
    return true;
}

static void report_failure(struct world *w)
{
    const struct model *t = metadata_check_model(w->history);

    admin_clients_print_progress(w->clients);
    if (w->records)
        clients_print_progress(w->records);
    for (int i = 1; i <= w->n; i++)
        fprintf(stderr, "node %d: %s%s, image %lld of %lld, broker %s\n", i, w->nodes[i]->io ? "up" : "down",
                w->nodes[i]->ready ? ", ready" : "", (long long)metadata_check_image(w->history, i),
                (long long)t->offset,
                !(w->brokers >> i & 1)      ? "is none"
                : !t->brokers[i].registered ? "unknown"
                : t->brokers[i].fenced      ? "fenced"
                                            : "unfenced");
    SIM_CHECK(false, "the %d nodes didn't recover within %lld s after the faults", w->n,
              (long long)(LIVENESS_NS / 1000 / NS_PER_MS));
}

/* Waits until the cluster is healthy, and restarts nodes that random faults stop meanwhile. These faults end halfway through, because a
 * network that often stalls for longer than the election timeout can depose every leader. */
static void await_recovery(struct world *w)
{
    int64_t began = sim_now(w->s), end = began + LIVENESS_NS;

    admin_clients_goal(w->clients);
    if (records_must_progress(w))
        clients_goal(w->records, GOAL);
    while (!sim_run(w->s, all_healthy, w, REVIVE_NS)) {
        if (sim_now(w->s) > end)
            report_failure(w);
        if (sim_now(w->s) > end - LIVENESS_NS / 2)
            sim_calm(w->s);
        for (int i = 1; i <= w->n && !w->calm; i++)
            cworld_start(w, i);
    }
    metadata_check_majority(w->history);
    tally_add(TALLY_cluster_seconds_to_heal, (uint64_t)((sim_now(w->s) - began) / NS_PER_MS / 1000));
    admin_clients_clear_goal(w->clients);
    if (w->records)
        clients_clear_goal(w->records);
}

/* ---- a broker's process is killed ---- */

struct kill {
    struct world *w;
    int i;
    int64_t offset; /* metadata offset at which it was fenced; -1: it isn't yet */
};

/* Returns true if the images of all other brokers include that offset. */
static bool all_brokers_know(void *arg)
{
    struct kill *k = arg;
    const struct model *t = metadata_check_model(k->w->history);
    const struct model_broker *b = &t->brokers[k->i];

    if (k->offset < 0 && (!b->registered || b->fenced))
        k->offset = t->offset;
    if (k->offset < 0)
        return false;
    for (int i = 1; i <= k->w->n; i++)
        if (i != k->i && k->w->brokers >> i & 1 && metadata_check_image(k->w->history, i) < k->offset)
            return false;
    return true;
}

/* Kills a broker while nothing else is broken. The controller must notice it by its closed connections and its port, long
 * before its session ends (3 s or more). The bound leaves some milliseconds for each disk and link, and time for an election
 * if the broker led the quorum.
 *
 * The fencing has to commit, so the bound only holds if all other voters respond in time. That isn't true right after random
 * faults have ended: a TCP segment that was lost before arrives up to 2 s later, and all data after it. So all_healthy() and calm()
 * wait for that. */
static void kill_one(struct world *w)
{
    struct kill k = {.w = w, .i = 1 + (int)sim_below(w->s, (uint64_t)w->n), .offset = -1};
    int64_t began = sim_now(w->s);
    bool led = metadata_check_leader(w->history) == k.i;
    int64_t bound = led ? KILLED_LEADER_NS : KILLED_NS;

    if (!(w->brokers >> k.i & 1))
        return;
    cworld_crash(w, k.i, SIM_PROCESS);
    SIM_CHECK(sim_run(w->s, all_brokers_know, &k, bound), "%d brokers don't know that node %d%s is dead",
              __builtin_popcount(w->brokers), k.i, led ? ", which led," : "");
    tally_add(TALLY_cluster_kills_known, 1);
    tally_add(TALLY_cluster_kills_known_in_ms, (uint64_t)((sim_now(w->s) - began) / NS_PER_MS));
    cworld_start(w, k.i);
}

static bool all_down(void *arg)
{
    struct world *w = arg;
    bool down = true;

    for (int i = 1; i <= w->n; i++)
        down &= cworld_down(w, i);
    return down;
}

/* Ends random faults for good. At settled_ns their effects are over, too: delayed data has arrived, and closed
 * connections are open again. A broker reconnects after 2 s at most (broker/control/liveness/liveness_client.h), and a
 * kernel retries after 1 s. */
static void calm(struct world *w)
{
    w->calm = true;
    sim_calm(w->s);
    cworld_heal(w);
    w->settled_ns = sim_delayed_until(w->s) + SETTLE_NS;
}

/* All nodes must stop cleanly, and recover all their state after a restart. */
static void stop_and_restart_all(struct world *w)
{
    calm(w);
    if (w->errors) /* a directory that failed stays failed */
        for (int i = 1; i <= w->n; i++) {
            cworld_crash(w, i, SIM_PROCESS);
            cworld_start(w, i);
        }
    await_recovery(w);
    kill_one(w);
    for (int i = 1; i <= w->n; i++)
        cworld_stop(w, i);
    SIM_CHECK(sim_run(w->s, all_down, w, STOP_NS) || all_down(w), "not all nodes stop");
    for (int i = 1; i <= w->n; i++)
        SIM_CHECK(w->nodes[i]->why == E_OK, "node %d: its stop failed: %s", i, w->nodes[i]->text);
    cworld_heal(w);
    await_recovery(w);
}

/* ---- the scenario ---- */

static void report_tallies(const struct world *w)
{
    const struct admin_clients_tally *t = admin_clients_tally(w->clients);
    const struct metadata_check_seen *seen = metadata_check_seen(w->history);
    const struct model *model = metadata_check_model(w->history);
    const struct traffic_check_seen *wire = traffic_check_seen(w->wire);

    for (int i = 1; i <= w->n; i++) {
        const struct model_broker *b = &model->brokers[i];

        tally_add(TALLY_cluster_registrations, b->registrations);
        tally_add(TALLY_cluster_fencings, b->fencings);
        tally_add(TALLY_cluster_unfencings, b->unfencings);
        tally_add(TALLY_cluster_controlled_shutdowns, b->leavings);
    }
    tally_add(TALLY_cluster_seeds, 1);
    if (w->records) {
        tally_add(TALLY_cluster_seeds_with_records, 1);
        tally_add(TALLY_cluster_batches_answered, clients_tally(w->records)->answered);
        tally_add(TALLY_cluster_batches_refused, clients_tally(w->records)->refused);
        tally_add(TALLY_cluster_records_read, clients_tally(w->records)->records);
    }
    tally_add(TALLY_cluster_virtual_seconds, (uint64_t)(sim_now(w->s) / NS_PER_MS / 1000));
    tally_add(TALLY_cluster_elections, (uint64_t)seen->elections);
    tally_add(TALLY_cluster_images, (uint64_t)seen->images);
    tally_add(TALLY_cluster_snapshots_written, (uint64_t)seen->snapshots);
    tally_add(TALLY_cluster_truncations, (uint64_t)seen->truncations);
    tally_add(TALLY_cluster_deaths_reported, (uint64_t)seen->dead);
    tally_add(TALLY_cluster_snapshots_fetched, (uint64_t)seen->installs);
    tally_add(TALLY_cluster_snapshots_fetched_outside, (uint64_t)seen->copies);
    tally_add(TALLY_cluster_forwarded, wire->forwarded);
    tally_add(TALLY_cluster_forwarded_again, t->repeated);
    tally_add(TALLY_cluster_heartbeats, wire->heartbeats);
    tally_add(TALLY_cluster_fenced_by_evidence, wire->fenced_by_evidence);
    tally_add(TALLY_cluster_fenced_by_session, wire->fenced_by_session);
    tally_add(TALLY_cluster_requests, t->asked);
    tally_add(TALLY_cluster_requests_unanswered, t->unanswered);
    tally_add(TALLY_cluster_requests_too_late, t->late);
    tally_add(TALLY_cluster_requests_refused, t->refused);
    tally_add(TALLY_cluster_topics_made, t->made);
    tally_add(TALLY_cluster_topics_deleted, t->deleted);
    tally_add(TALLY_cluster_topics_grown, t->grown);
    tally_add(TALLY_cluster_settings_changed, t->settings);
    tally_add(TALLY_cluster_settings_described, t->described);
    tally_add(TALLY_cluster_leaders_elected, t->elections);
    tally_add(TALLY_cluster_reassignments, t->moves);
    tally_add(TALLY_cluster_feature_levels, t->levels);
    tally_add(TALLY_cluster_brokers_unregistered, t->removals);
    tally_add(TALLY_cluster_isrs_reported, t->isrs);
    tally_add(TALLY_cluster_stale_heartbeats, t->stale_beats);
    tally_add(TALLY_cluster_not_the_controller, t->not_controller);
    tally_add(TALLY_cluster_metadata_checked, t->metadata);
    tally_add(TALLY_cluster_metadata_stale, t->stale);
    tally_add(TALLY_cluster_changes_to_be_shown, t->shown);
    tally_add(TALLY_cluster_made_stays_made, t->made_checks);
    tally_add(TALLY_cluster_gone_stays_gone, t->gone_checks);
}

static void on_log_line(void *world, int node, struct slice line)
{
    struct world *w = world;

    metadata_check_line(w->history, node, line);
    traffic_check_line(w->wire, node, line);
}

void scenario_cluster(struct sim *s)
{
    struct world w = {.s = s};

    w.errors = sim_below(s, 4) == 0;
    if (!w.errors)
        sim_disk_errors(s, 0);
    cworld_shape(&w);
    w.history = metadata_check_new(s, w.voters, w.n);
    w.wire = traffic_check_new(s, CLIENTS, w.session_ms, metadata_check_model(w.history));
    sim_log_hook_set(s, on_log_line, &w);
    sim_tap_set(s, traffic_check_tap, w.wire);
    w.clients = admin_clients_new(s, CLIENTS, w.voters, w.brokers, w.history);
    admin_clients_start(w.clients);
    cworld_records(&w);
    for (int i = 1; i <= w.n; i++)
        cworld_start(&w, i);
    for (int act = 1; act <= ACTS; act++) {
        run_faults(&w, act == ACTS ? LAST_ACT_NS : 0);
        cworld_heal(&w);
        await_recovery(&w);
    }
    stop_and_restart_all(&w);
    (void)sim_run(s, NULL, NULL, sim_now(s) < SEED_NS ? SEED_NS - sim_now(s) : 0);
    report_tallies(&w);
    admin_clients_drop(w.clients);
    if (w.records)
        clients_drop(w.records);
    for (int i = 1; i <= w.n; i++)
        weir_node_drop(w.nodes[i]);
    traffic_check_drop(w.wire);
    metadata_check_drop(w.history);
}
