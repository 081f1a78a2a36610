/* Short runs in which several nodes or all of them go down again and again, while disks suffer what bad_disks.h allows. Each seed draws its
 * settings, its topics and its kinds of faults. ledger.h has the checks. When the faults have ended, the cluster must become whole by
 * itself; an operator may give up records only where one of the ledger's exceptions applies. */
#include "tests/sim/node/faults.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "workload.h"
#include <stdio.h>

enum {
    ROUNDS = 5,
    STEP_MS = 250,
    GLANCE_MS = 20,
    ELECTION_TIMEOUT_MS = 4000,
    RESCUE_MS = 8000,
    HEAL_MS = 100000
};
enum ending { KILL, POWER_CUT, CLEAN_STOP, ENDINGS };

struct world {
    struct sim *s;
    int n;
    struct weir_node *nodes[VIEW_NODES_MAX + 1];
    uint32_t held_down; /* the other nodes are started again when they end */
    uint32_t endings;   /* a bit for each that this seed has */
    bool damages_running, damages_stopped, cuts_links, keeps_machines_away;
    bool is_biased; /* to lost manifests and a new or emptied disk */
    struct bad_disks *disks;
    struct cluster_watch *view;
    struct ledger *ledger;
    struct workload *workload;
};

static int below(const struct world *w, int n)
{
    return (int)sim_below(w->s, (uint64_t)n);
}

/* ---- nodes ---- */

static bool is_down(struct world *w, int node)
{
    struct weir_node *n = w->nodes[node];

    if (n->io && !sim_up(w->s, node)) /* sim_fail_at() has ended it */
        weir_node_crash(n, sim_crashed(w->s, node));
    if (n->stopped && n->why != E_OK && !(bad_disks_nodes(w->disks) & NODE_BIT(node))) {
        ledger_print_story(w->ledger, "");
        SIM_CHECK(false, "node %d is intact, and has failed: %s", node, n->text);
    }
    return weir_node_over(n);
}

static void run_for(struct world *w, int ms)
{
    do {
        for (int node = 1; node <= w->n; node++)
            if (is_down(w, node) && !(w->held_down & NODE_BIT(node))) {
                sim_note(w->s, "OPERATOR on node %d: starts it", node);
                weir_node_start(w->nodes[node]);
            }
        (void)sim_run(w->s, NULL, NULL, min(ms, STEP_MS) * NS_PER_MS);
        ms -= STEP_MS;
    } while (ms > 0);
}

/* Runs until find() returns NULL. Returns its last result. */
static const char *run_until_none(struct world *w, const char *(*find)(struct world *w), int ms)
{
    const char *found;

    for (; (found = find(w)) && ms > 0; ms -= 2 * STEP_MS)
        run_for(w, 2 * STEP_MS);
    return found;
}

static void check_none(struct world *w, const char *found, const char *when)
{
    if (found)
        ledger_print_story(w->ledger, found);
    SIM_CHECK(!found, "%d s after %s, %s", HEAL_MS / 1000, when, found);
}

static void demand_none(struct world *w, const char *(*find)(struct world *w), const char *when)
{
    check_none(w, run_until_none(w, find, HEAL_MS), when);
}

static enum ending draw_ending(const struct world *w)
{
    for (;;) {
        enum ending how = (enum ending)below(w, ENDINGS);

        if (w->endings >> how & 1)
            return how;
    }
}

static void take_down(struct world *w, int node, enum ending how)
{
    static const char *const names[] = {"killed", "loses power", "stopped"};

    sim_note(w->s, "FAULT on node %d: %s", node, names[how]);
    w->held_down |= NODE_BIT(node);
    if (is_down(w, node))
        return;
    ledger_note_stop(w->ledger, node);
    if (how == CLEAN_STOP)
        weir_node_stop(w->nodes[node]);
    else
        weir_node_crash(w->nodes[node], how == KILL ? SIM_PROCESS : SIM_POWER);
}

static int draw_node(const struct world *w, uint32_t among)
{
    for (;;) {
        int node = 1 + below(w, w->n);

        if (among & NODE_BIT(node))
            return node;
    }
}

/* ---- what the scenario waits for ---- */

static const char *find_stopping(struct world *w)
{
    for (int node = 1; node <= w->n; node++)
        if (w->held_down & NODE_BIT(node) && !is_down(w, node))
            return "a node doesn't stop";
    return NULL;
}

static const char *find_leaderless(struct world *w)
{
    for (int i = 0; i < w->view->n_partitions; i++) {
        int leader = w->view->partitions[i].state.leader;

        if (leader <= 0 || !w->nodes[leader]->ready)
            return w->view->partitions[i].folder + 1;
    }
    return NULL;
}

static const char *find_flaw(struct world *w)
{
    return bad_disks_find_flaw(w->disks) ?: ledger_find_missing(w->ledger);
}

static const char *find_bad_disk(struct world *w)
{
    return bad_disks_nodes(w->disks) ? find_flaw(w) ?: "the cluster doesn't stay whole" : NULL;
}

static const char *find_unfinished(struct world *w)
{
    return workload_find_unfinished(w->workload);
}

/* ---- faults ---- */

static void cut_links(struct world *w)
{
    int leader = w->view->partitions[below(w, w->view->n_partitions)].state.leader;
    int node = leader > 0 && below(w, 2) ? leader : draw_node(w, UINT32_MAX);

    sim_note(w->s, "FAULT on node %d: cut off", node);
    ledger_note_unreachable(w->ledger, UINT32_MAX); /* the controller may be on either side */
    if (below(w, 2))
        (void)fault_cut(w->s, node, w->n);
    else
        sim_partition_port(w->s, node, w->n, WEIR_NODE_PORT);
    run_for(w, below(w, 2500));
    if (w->damages_running && below(w, 4) == 0)
        bad_disks_damage(w->disks); /* perhaps of batches that a follower has yet to fetch */
}

static void mend_links(struct world *w)
{
    sim_heal(w->s);
    for (int node = 1; node <= w->n; node++)
        sim_partition_port(w->s, node, 0, 0);
    ledger_note_unreachable(w->ledger, 0);
}

/* A waiting fetch gets a new batch at once. So half of the time, the followers have just lost their connections. */
static void damage_during_a_change(struct world *w)
{
    for (int node = 1, is_cut = below(w, 2); is_cut && node <= w->n; node++) {
        sim_partition_port(w->s, node, w->n, WEIR_NODE_PORT);
        fault_resets(w->s, node, w->n);
    }
    bad_disks_damage_during_a_change(w->disks, 2 * NS_PER_S);
    mend_links(w);
}

/* Starts the nodes that are held down, except those in `away`. Some crash again while they recover. */
static void bring_back(struct world *w, uint32_t away)
{
    for (int gap_ms = below(w, 2) ? 20 : 1500; w->held_down & ~away;) {
        int node = draw_node(w, w->held_down & ~away);

        w->held_down &= ~NODE_BIT(node);
        if (below(w, 6) == 0)
            sim_fail_at(w->s, node, 1 + below(w, 600),
                        draw_ending(w) == POWER_CUT ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        run_for(w, below(w, gap_ms));
    }
}

static void run_outage(struct world *w)
{
    int count = below(w, 3) ? w->n : 1 + below(w, w->n - 1);
    bool at_once = below(w, 2), is_cut = w->cuts_links && below(w, 2);
    enum ending how = draw_ending(w);
    /* If a whole cluster crashes, it must go on without any one machine. */
    bool must_go_on = at_once && count == w->n && how != CLEAN_STOP && !is_cut &&
                      !bad_disks_nodes(w->disks) && w->keeps_machines_away && !bad_disks_find_flaw(w->disks);

    tally_add(TALLY_outages_of_all_nodes, count == w->n);
    if (is_cut)
        cut_links(w);
    for (int i = 0; i < count; i++) {
        take_down(w, draw_node(w, ~w->held_down), at_once ? how : draw_ending(w));
        if (!at_once)
            run_for(w, below(w, 2000));
    }
    mend_links(w);
    (void)run_until_none(w, find_stopping, 6000);
    for (int node = 1; node <= w->n; node++)
        if (w->held_down & NODE_BIT(node) && !is_down(w, node))
            take_down(w, node, KILL);
    if (w->damages_stopped && below(w, 4))
        bad_disks_damage(w->disks);
    if (w->keeps_machines_away && below(w, 2)) {
        tally_add(TALLY_outages_with_a_machine_away, 1);
        bring_back(w, NODE_BIT(draw_node(w, w->held_down)));
        run_for(w, below(w, 2 * ELECTION_TIMEOUT_MS));
        if (must_go_on && !(bad_disks_nodes(w->disks) & ~w->held_down))
            demand_none(w, find_leaderless,
                        "a crash from which one machine hasn't returned, this has no leader");
        run_for(w, below(w, 1000));
    }
    bring_back(w, 0);
}

/* No replica has a manifest, and one may have been damaged before. */
static void run_upgrade(struct world *w)
{
    const int leader = w->view->partitions[0].state.leader;

    for (int node = 1; node <= w->n; node++)
        take_down(w, node, CLEAN_STOP);
    demand_none(w, find_stopping, "the stop for an upgrade");
    if (!bad_disks_has_misdirected_batches(w->disks))
        bad_disks_remove_all_manifests(w->disks);
    if (w->is_biased) /* mostly of the preferred replica, which wins an election among equally long logs */
        bad_disks_lose_disk(w->disks, leader > 0 && below(w, 4) ? leader : draw_node(w, UINT32_MAX));
    if (!w->is_biased || below(w, 4) == 0)
        bad_disks_damage(w->disks);
    bring_back(w, 0);
}

/* Most of the time, all nodes then crash when the emptied replica has caught up, and before a checkpoint has saved the new manifests. */
static void run_biased_upgrade(struct world *w)
{
    const struct viewed_partition *first = &w->view->partitions[0];
    const enum ending how = below(w, 2) ? KILL : POWER_CUT;

    run_upgrade(w);
    if (below(w, 4) == 0)
        return;
    for (int ms = 0; ms < 5000 && (find_leaderless(w) || first->state.isr != first->state.replicas);
         ms += GLANCE_MS)
        run_for(w, GLANCE_MS);
    run_for(w, below(w, 100));
    for (int node = 1; node <= w->n; node++)
        take_down(w, node, how);
    bring_back(w, 0);
}

static void run_round(struct world *w)
{
    if (below(w, 4))
        (void)run_until_none(w, below(w, 3) ? find_leaderless : find_bad_disk, 5000);
    run_for(w, below(w, 2000));
    if (w->damages_running && below(w, 2)) {
        if (below(w, 2))
            bad_disks_damage(w->disks);
        else
            damage_during_a_change(w);
        run_for(w, below(w, 2000));
    }
    if (w->cuts_links && below(w, 3) == 0) { /* a leader may be replaced, and have to truncate */
        cut_links(w);
        run_for(w, below(w, 3000));
        mend_links(w);
        run_for(w, below(w, 2000));
    }
    run_outage(w);
}

static void await_healing(struct world *w)
{
    const char *flaw;

    sim_note(w->s, "FAULTS end");
    sim_calm(w->s);
    for (int node = 1; node <= w->n; node++)
        fault_over(w->s, node);
    workload_set_phase(w->workload, WORKLOAD_RESTS);
    (void)run_until_none(w, find_flaw, RESCUE_MS);
    workload_set_phase(w->workload, WORKLOAD_RESCUES);
    flaw = run_until_none(w, find_flaw, HEAL_MS);
    if (flaw && ledger_awaits_backup(w->ledger))
        return;
    check_none(w, flaw, "the last fault");
    if (run_until_none(w, find_bad_disk, 1000)) { /* its turn lasts until it has read its files again */
        take_down(w, draw_node(w, bad_disks_nodes(w->disks)), KILL);
        w->held_down = 0;
        demand_none(w, find_bad_disk, "the last restart");
    }
    workload_set_phase(w->workload, WORKLOAD_ENDS);
    demand_none(w, find_unfinished, "the cluster became whole");
    demand_none(w, find_flaw, "the last write");
}

/* ---- what a seed draws ---- */

static void make_nodes(struct world *w, const struct ledger_rules *rules, int n_dirs)
{
    const struct {
        const char *name;
        int min, max;
    } numbers[] = {
        {"min.insync.replicas", rules->min_isr, rules->min_isr},
        {"transaction.state.log.min.isr", rules->min_isr, rules->min_isr},
        {"transaction.state.log.replication.factor", 3, 3},
        {"transaction.state.log.num.partitions", 1, 1},
        {"leader.election.timeout.ms", ELECTION_TIMEOUT_MS, ELECTION_TIMEOUT_MS},
        {"replica.lag.time.max.ms", 1000, 3000},
        {"replica.fetch.backoff.ms", 100, 1000},
        {"replica.fetch.max.bytes", 200, 8000},
        {"replica.alter.log.dirs.io.max.bytes.per.second", 5000, 50000},
        {"leader.imbalance.check.interval.seconds", 2, 20},
        {"log.flush.offset.checkpoint.interval.ms", 500, 4000},
        {"log.roll.ms", 1000, w->is_biased ? 3000 : 8000},
        {"log.index.interval.bytes", 0, 1500},
        {"log.segment.delete.delay.ms", 0, 2000},
        {"log.retention.check.interval.ms", 1000, 5000},
        {"log.cleaner.backoff.ms", 500, 3000},
        {"log.cleaner.dedupe.buffer.size", 1 << 20, 1 << 20},
        {"log.scrub.interval.ms", 3000, 12000},
    };
    enum { NUMBERS = sizeof(numbers) / sizeof(numbers[0]), OTHERS = 3 };
    char text[NUMBERS][80];
    const char *sets[OTHERS + NUMBERS] = {
        "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093",
        rules->durable ? "log.durable=true" : "log.durable=false",
        rules->allows_unclean ? "unclean.leader.election.enable=true"
                              : "unclean.leader.election.enable=false"};

    for (int i = 0; i < NUMBERS; i++) {
        snprintf(text[i], sizeof(text[i]), "%s=%d", numbers[i].name,
                 numbers[i].min + below(w, numbers[i].max - numbers[i].min + 1));
        sets[OTHERS + i] = text[i];
    }
    for (int node = 1; node <= w->n; node++)
        w->nodes[node] = weir_node_new_as(w->s, node, node <= VIEW_VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER,
                                          n_dirs, sets, OTHERS + NUMBERS);
}

static void add_topics(struct world *w, struct workload_plan *plan)
{
    int topics = 1 + below(w, 6);

    if (w->is_biased && below(w, 3)) /* only in a compacted log can a lost segment pass unnoticed */
        topics = 2;
    if (topics & 1)
        cluster_watch_add_topic(w->view, "plain", 1, 0);
    if (topics & 2)
        cluster_watch_add_topic(w->view, "compacted", 1, TOPIC_COMPACTED);
    if (topics & 4)
        cluster_watch_add_topic(w->view, "trimmed", 1, TOPIC_TRIMMED);
    plan->partitions = w->view->n_partitions;
    plan->expired_until_ns = below(w, 20) * NS_PER_S;
    plan->transactions = below(w, 3) == 0;
    if (plan->transactions)
        cluster_watch_add_topic(w->view, "__transaction_state", 1, TOPIC_COMPACTED);
}

static void make_world(struct world *w)
{
    struct ledger_rules rules = {.election_timeout_ns = ELECTION_TIMEOUT_MS * NS_PER_MS,
                                 .return_ns = 3 * NS_PER_S};
    struct workload_plan plan = {0};
    int n_dirs = 1 + below(w, 2);

    sim_disk_errors(w->s, 0);
    if (below(w, 4)) {
        sim_calm(w->s);
        rules.return_ns = NS_PER_S;
    }
    rules.min_isr = below(w, 3) ? 2 : 1;
    rules.durable = below(w, 2);
    rules.allows_unclean = below(w, 16) == 0;
    plan.pause_ms = below(w, 5) ? 400 : 3000;
    plan.forced_elections = below(w, 6) == 0;
    plan.broker_moves = below(w, 4) == 0;
    plan.directory_moves = n_dirs > 1 && below(w, 2);
    w->n = VIEW_VOTERS + (plan.broker_moves ? 1 + below(w, 2) : below(w, 6) == 0);
    w->endings = 1 + (uint32_t)below(w, (1 << ENDINGS) - 1);
    w->damages_running = below(w, 2);
    w->damages_stopped = below(w, 4);
    w->cuts_links = below(w, 3) == 0;
    w->keeps_machines_away = below(w, 3) == 0 || plan.forced_elections;
    make_nodes(w, &rules, n_dirs);
    w->disks = bad_disks_new(w->s, w->nodes, w->n, 0);
    bad_disks_draw_misdirected_batches(w->disks);
    if (w->is_biased)
        bad_disks_hit_one_node(w->disks);
    w->view = bad_disks_view(w->disks);
    for (int node = 1, apart = below(w, w->is_biased ? 8 : 2); apart && node <= w->n; node++)
        bad_disks_separate_metadata(w->disks, node);
    add_topics(w, &plan);
    w->ledger = ledger_new(w->disks, rules);
    w->workload = workload_new(w->view, w->ledger, plan);
}

void scenario_outages(struct sim *s)
{
    /* The seed's lowest bit chooses the clients' library, so the bias takes the next bit. */
    struct world w = {.s = s, .is_biased = sim_seed(s) % 4 < 2};

    make_world(&w);
    run_for(&w, 0);
    SIM_CHECK(sim_run(s, workload_has_begun, w.workload, HEAL_MS * NS_PER_MS),
              "the new cluster takes no writes");
    demand_none(&w, find_flaw, "the first start");
    run_for(&w, below(&w, 6000) + (w.is_biased ? 2000 : 0)); /* the bias needs closed segments */
    if (w.is_biased)
        run_biased_upgrade(&w);
    else if (below(&w, 10) == 0)
        run_upgrade(&w);
    for (int rounds = 2 + below(&w, ROUNDS - 1); rounds > 0; rounds--) {
        /* Without the manifests, damage that isn't repaired yet could become invisible. */
        if (w.is_biased && below(&w, 4) == 0 && !run_until_none(&w, find_bad_disk, 5000))
            run_biased_upgrade(&w);
        else
            run_round(&w);
    }
    if (w.damages_running && below(&w, 3) == 0 && !run_until_none(&w, find_leaderless, 5000))
        bad_disks_damage(w.disks); /* no restart helps to find this */
    await_healing(&w);
    tally_add(TALLY_outages_virtual_seconds, (uint64_t)(sim_now(s) / NS_PER_S));
    ledger_drop(w.ledger);
    workload_drop(w.workload);
    bad_disks_drop(w.disks);
    for (int node = 1; node <= w.n; node++)
        weir_node_drop(w.nodes[node]);
}
