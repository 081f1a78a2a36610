/* Runs consumer groups of both protocols while their coordinators are killed, lose power, are paused, stopped and cut off, and their disks
 * fill, hang and are damaged. members.h lists the checks. After the faults, every partition must get an owner in time, and a stable group must survive the
 * death of its coordinator. */
#include "members.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>

enum { NODES = 3, CLIENTS = 20, PARTITIONS = 4, ACTS = 2, ROUNDS = 15 };
static const int64_t ROUND_NS = 3000000000, SETTLED_S = 150, HEARD_NS = 12000000000;

struct world {
    struct sim *s;
    bool durable; /* log.durable: any node may lose its power; otherwise only `weak` does */
    int weak;
    bool damages;
    struct bad_disks *injector;
    struct weir_node *nodes[NODES + 1];
    struct clients *clients;
    struct members *members;
};

static void nodes_make(struct world *w)
{
    const char *const sets[] = {"controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093",
                                "broker.session.timeout.ms=4000",
                                "broker.heartbeat.interval.ms=500",
                                "replica.lag.time.max.ms=3000",
                                "min.insync.replicas=2",
                                w->durable ? "log.durable=true" : "log.durable=false",
                                "offsets.topic.replication.factor=3",
                                "offsets.topic.num.partitions=3",
                                "offsets.commit.timeout.ms=2000",
                                "group.initial.rebalance.delay.ms=300",
                                "group.consumer.min.session.timeout.ms=15000",
                                "group.consumer.session.timeout.ms=15000",
                                BAD_DISKS_SETTINGS};
    int n = sizeof(sets) / sizeof(sets[0]) - (w->damages ? 0 : BAD_DISKS_SETTINGS_N);

    for (int i = 1; i <= NODES; i++)
        w->nodes[i] = weir_node_new_as(w->s, i, WEIR_NODE_BOTH, 1, sets, n);
}

static bool is_down(struct world *w, int i)
{
    return !w->nodes[i]->io || (!sim_paused(w->s, i) && weir_node_over(w->nodes[i]));
}

static void start(struct world *w, int i)
{
    if (is_down(w, i))
        weir_node_start(w->nodes[i]);
}

static void crash(struct world *w, int i)
{
    bool power = (w->durable || i == w->weak) && sim_below(w->s, 2);

    if (is_down(w, i))
        return;
    tally_add(power ? TALLY_groups_crashes_of_power : TALLY_groups_crashes_of_process, 1);
    weir_node_crash(w->nodes[i], power ? SIM_POWER : SIM_PROCESS);
}

static void random_fault(struct world *w)
{
    int i = sim_below(w->s, 2) ? members_coordinator(w->members, (int)sim_below(w->s, 2))
                               : 1 + (int)sim_below(w->s, NODES);

    switch (sim_below(w->s, 9)) {
    case 0:
    case 1:
    case 2:
        crash(w, i);
        break;
    case 3:
        tally_add(TALLY_groups_cuts, 1);
        (void)fault_cut(w->s, i, NODES);
        break;
    case 4:
        fault_link_slow(w->s, i, NODES);
        break;
    case 5:
        fault_resets(w->s, i, CLIENTS);
        break;
    case 6:
        if (is_down(w, i) || w->nodes[i]->stopped)
            break;
        tally_add(TALLY_groups_pauses, 1);
        sim_pause(w->s, i, true);
        break;
    case 7:
        tally_add(TALLY_groups_full_disks, 1);
        fault_disk_fill(w->s, i);
        break;
    default:
        if (!is_down(w, i) && !sim_paused(w->s, i))
            weir_node_stop(w->nodes[i]);
    }
}

static void heal(struct world *w, bool all)
{
    if (all || sim_below(w->s, 2))
        sim_heal(w->s);
    for (int i = 1; i <= NODES; i++) {
        if (all || sim_below(w->s, 2))
            fault_over(w->s, i);
        if (all || sim_below(w->s, 3))
            start(w, i);
    }
}

static void run_faults(struct world *w)
{
    int lasting_from = (int)sim_below(w->s, 2 * ROUNDS);
    struct lasting_fault lasting = {0};

    for (int round = 0; round < ROUNDS; round++) {
        heal(w, false);
        lasting_fault_renew(w->s, &lasting);
        if (round == lasting_from)
            lasting = lasting_fault_begin_random(w->s, NODES);
        (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, (uint64_t)ROUND_NS));
        if (w->damages && sim_below(w->s, 2))
            bad_disks_damage(w->injector);
        random_fault(w);
    }
    tally_add(TALLY_groups_lasting_faults, lasting.node != 0);
    lasting_fault_end(w->s, &lasting);
}

static void start_nodes(void *w)
{
    heal(w, true);
}

static void settle(struct world *w)
{
    int64_t end = sim_now(w->s) + SETTLED_S * NS_PER_S;

    members_stop_leaving(w->members, true);
    do {
        heal(w, true);
        if (sim_now(w->s) > end) {
            members_print_progress(w->members);
            SIM_CHECK(false, "the faults have ended, but the groups don't become stable");
        }
    } while (!sim_run(w->s, members_settled, w->members, 3 * NS_PER_S));
}

/* Kills a group's coordinator. Another broker must take over without a rebalance. */
static void kill_coordinator(struct world *w, int group)
{
    int i;

    for (int second = 0; second < 20;
         second++) { /* lets the replicas catch up, also on a node that was stopping */
        start_nodes(w);
        (void)sim_run(w->s, NULL, NULL, NS_PER_S);
    }
    settle(w);
    i = members_coordinator(w->members, group);
    members_note_generations(w->members);
    weir_node_crash(w->nodes[i], SIM_PROCESS);
    if (!sim_run(w->s, members_all_got_response, w->members, HEARD_NS)) {
        members_print_progress(w->members);
        SIM_CHECK(false, "the coordinator died, and no other coordinator responds to the members");
    }
    (void)sim_run(w->s, NULL, NULL, 20 * NS_PER_S);
    members_check_generations(w->members);
    start(w, i);
}

void scenario_groups(struct sim *s)
{
    struct world w = {.s = s};
    const struct members_tally *t;

    w.durable = sim_below(s, 3) == 0;
    w.weak = 1 + (int)sim_below(s, NODES);
    w.damages = sim_below(s, 3) > 0;
    sim_disk_errors(s, 0);
    nodes_make(&w);
    w.injector = bad_disks_new(s, w.nodes, NODES, w.durable ? 0 : w.weak);
    cluster_watch_add_topic(bad_disks_view(w.injector), "__consumer_offsets", 3, TOPIC_COMPACTED);
    for (int i = 1; i <= NODES; i++)
        start(&w, i);
    w.clients = clients_new(s, CLIENTS, 1);
    clients_of_cluster(w.clients, NODES, NODES);
    clients_add_topic(w.clients, "read", PARTITIONS, "min.insync.replicas=1");
    clients_add_admin(w.clients);
    clients_start(w.clients);
    w.members = members_new(w.clients, "read", PARTITIONS);
    settle(&w);
    for (int act = 1; act <= ACTS; act++) {
        members_stop_leaving(w.members, false);
        run_faults(&w);
        if (act == ACTS)
            sim_calm(s);
        settle(&w);
    }
    tally_add(TALLY_groups_repaired_faults, bad_disks_await_repair(w.injector, 0, start_nodes, &w));
    kill_coordinator(&w, (int)sim_below(s, 2));
    t = members_tally(w.members);
    tally_add(TALLY_groups_commits, t->commits);
    tally_add(TALLY_groups_offsets_read, t->fetches);
    tally_add(TALLY_groups_joined, t->joined);
    tally_add(TALLY_groups_left, t->left);
    bad_disks_drop(w.injector);
    clients_drop(w.clients);
    members_drop(w.members);
    for (int i = 1; i <= NODES; i++)
        weir_node_drop(w.nodes[i]);
}
