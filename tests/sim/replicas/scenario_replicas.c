/* Simulates three to five brokers that keep topics with three replicas, while clients produce and read. Meanwhile processes are killed,
 * machines lose power, nodes pause, links are cut in one or both directions, and disks are slow, stall, hang, fill and are
 * damaged. Replicas move between brokers and between log directories, with throttles.
 *
 * clients/ checks the responses against each partition's history. A record that was acknowledged by acks=all, or read, must
 * be read by every later reader, exactly once and at the same offset. When the faults have ended, every partition must get a leader
 * in time, and all replicas must have the same batches. */
#include "base/trace.h"
#include "copies.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/damage/newest_metadata.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    VOTERS = 3,
    BROKERS_MAX = 5,
    CLIENTS = 20,
    REPLICAS = 3,
    ROUNDS = 25,
    ACTS = 2,
    GOAL = 5,
    POWER_CUTS = 6,
    SETS = 20,
    WORDS = 128
};
static const int64_t ROUND_NS = 2500000000, LIVENESS_NS = 90000000000, STOP_NS = 60000000000, EQUAL_S = 240,
                     FLUSHED_NS = 10000000000, ABSENCE_NS = 15000000000;

struct world {
    struct sim *s;
    int n;
    bool durable; /* log.durable: any node may lose its power; otherwise only `weak` does */
    int weak;
    int lowest_throttle; /* bytes a second */
    bool moves;          /* true: replicas are reassigned; false: the run ends with power cuts */
    struct weir_node *nodes[BROKERS_MAX + 1];
    bool damages;
    struct lasting_fault lasting;
    char compacted_settings[2 * WORDS];
    struct clients *clients;
    struct bad_disks *injector;
    struct copies *copies;
};

/* ---- nodes ---- */

static int draw_throttle(struct world *w)
{
    int rate = 20000 + (int)sim_below(w->s, 1000000);

    if (w->lowest_throttle == 0 || rate < w->lowest_throttle)
        w->lowest_throttle = rate;
    return rate;
}

static void nodes_make(struct world *w)
{
    char text[SETS][WORDS];
    const char *sets[SETS];
    int n = 0;

    snprintf(text[n++], WORDS, "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093");
    snprintf(text[n++], WORDS, "quorum.election.ms=%d", 200 + (int)sim_below(w->s, 500));
    if (sim_below(w->s, 2))
        snprintf(text[n++], WORDS, "broker.session.timeout.ms=%d", 3000 + (int)sim_below(w->s, 3000));
    if (w->damages) /* for the administrator's topics: with an ISR of one, a lost disk needs an operator */
        snprintf(text[n++], WORDS, "min.insync.replicas=2");
    snprintf(text[n++], WORDS, "replica.lag.time.max.ms=%d", 1000 + (int)sim_below(w->s, 5000));
    snprintf(text[n++], WORDS, "replica.fetch.max.bytes=%d", 1000 + (int)sim_below(w->s, 100000));
    snprintf(text[n++], WORDS, "replica.fetch.response.max.bytes=%d", 1000 + (int)sim_below(w->s, 200000));
    snprintf(text[n++], WORDS, "leader.imbalance.check.interval.seconds=%d", 1 + (int)sim_below(w->s, 15));
    snprintf(text[n++], WORDS, "replica.fetch.wait.max.ms=%d", 100 + (int)sim_below(w->s, 900));
    snprintf(text[n++], WORDS, "log.flush.offset.checkpoint.interval.ms=%d",
             300 + (int)sim_below(w->s, 3000));
    snprintf(text[n++], WORDS, "log.durable=%s", w->durable ? "true" : "false");
    snprintf(text[n++], WORDS, "log.cleaner.backoff.ms=%d", 500 + (int)sim_below(w->s, 5000));
    snprintf(text[n++], WORDS, "log.scrub.interval.ms=%d", 4000 + (int)sim_below(w->s, 12000));
    snprintf(text[n++], WORDS, "log.cleaner.dedupe.buffer.size=1048576");
    if (sim_below(w->s, 2)) /* so that replicas miss purges */
        snprintf(text[n++], WORDS, "log.cleaner.purge.max.wait.ms=%d", (int)sim_below(w->s, 2000));
    snprintf(text[n++], WORDS, "leader.replication.throttled.rate=%d", draw_throttle(w));
    snprintf(text[n++], WORDS, "follower.replication.throttled.rate=%d", draw_throttle(w));
    snprintf(text[n++], WORDS, "replica.alter.log.dirs.io.max.bytes.per.second=%d",
             20000 + (int)sim_below(w->s, 1000000));
    for (int i = 0; i < n; i++)
        sets[i] = text[i];
    for (int i = 1; i <= w->n; i++)
        w->nodes[i] = weir_node_new_as(w->s, i, i <= VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER,
                                       1 + (int)sim_below(w->s, 2), sets, n);
}

static bool is_down(struct world *w, int i)
{
    struct weir_node *n = w->nodes[i];

    if (!n->io)
        return true;
    if (!sim_up(w->s, i)) { /* sim_fail_at() has ended it */
        weir_node_crash(n, sim_crashed(w->s, i));
        return true;
    }
    return !sim_paused(w->s, i) && weir_node_over(n);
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
    tally_add(power ? TALLY_replicas_crashes_of_power : TALLY_replicas_crashes_of_process, 1);
    weir_node_crash(w->nodes[i], power ? SIM_POWER : SIM_PROCESS);
}

struct one {
    struct world *w;
    int i;
};

static bool one_down(void *arg)
{
    const struct one *x = arg;
    return is_down(x->w, x->i);
}

static bool one_up(void *arg)
{
    const struct one *x = arg;
    return weir_node_up(x->w->nodes[x->i]);
}

static void stop(struct world *w, int i)
{
    struct one x = {w, i};

    if (is_down(w, i) || sim_paused(w->s, i))
        return;
    tally_add(TALLY_replicas_clean_stops, 1);
    weir_node_stop(w->nodes[i]);
    if (!sim_run(w->s, one_down, &x, (int64_t)sim_below(w->s, (uint64_t)STOP_NS)) && !is_down(w, i))
        weir_node_crash(w->nodes[i], SIM_PROCESS);
}

/* ---- faults ---- */

static void run_up_to(struct world *w, int64_t ns)
{
    (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, (uint64_t)ns));
}

static void rolling_restart(struct world *w)
{
    tally_add(TALLY_replicas_rolls, 1);
    for (int i = 1; i <= w->n; i++) {
        struct one x = {w, i};

        stop(w, i);
        start(w, i);
        (void)sim_run(w->s, one_up, &x, 4 * NS_PER_S);
    }
}

/* Kills all brokers one after the other, and starts them in another order. */
static void crash_all(struct world *w)
{
    tally_add(TALLY_replicas_crashes_of_all, 1);
    for (int i = 1 + (int)sim_below(w->s, 3), k = 0; k < w->n; k++, i = 1 + i % w->n) {
        crash(w, i);
        run_up_to(w, NS_PER_S);
    }
    for (int i = 1 + (int)sim_below(w->s, 3), k = 0, by = 1 + (int)sim_below(w->s, 2); k < w->n;
         k++, i = 1 + (i + by - 1) % w->n) {
        start(w, i);
        run_up_to(w, 3 * NS_PER_S);
    }
}

static void random_fault(struct world *w)
{
    int i = 1 + (int)sim_below(w->s, (uint64_t)w->n);

    switch (sim_below(w->s, 17)) {
    case 0:
    case 1:
    case 2:
    case 3:
        crash(w, i);
        break;
    case 4:
        if (!is_down(w, i))
            sim_fail_at(w->s, i, 1 + (int64_t)sim_below(w->s, 200),
                        w->durable || i == w->weak ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        break;
    case 5:
    case 6:
        tally_add(TALLY_replicas_cuts, 1);
        (void)fault_cut(w->s, i, w->n);
        break;
    case 7:
        tally_add(TALLY_replicas_slow_links, 1);
        fault_link_slow(w->s, i, w->n);
        break;
    case 8:
        fault_resets(w->s, i, w->n);
        break;
    case 9:
        tally_add(TALLY_replicas_slow_disks, 1);
        fault_disk_slow(w->s, i);
        break;
    case 10:
        tally_add(TALLY_replicas_stalls, 1);
        fault_disk_stall(w->s, i);
        break;
    case 11:
        tally_add(TALLY_replicas_full_disks, 1);
        fault_disk_fill(w->s, i);
        break;
    case 12:
    case 13:
        if (!is_down(w, i) && !w->nodes[i]->stopped) {
            tally_add(TALLY_replicas_pauses, 1);
            sim_pause(w->s, i, true);
        }
        break;
    case 14:
        stop(w, i);
        break;
    case 15:
        tally_add(TALLY_replicas_slow_directories, 1);
        fault_directory_slow(w->s, i, w->nodes[i]->n_dirs);
        break;
    default:
        if (sim_below(w->s, 2))
            rolling_restart(w);
        else
            crash_all(w);
    }
}

static void begin_lasting_fault(struct world *w)
{
    w->lasting = lasting_fault_begin_random(w->s, w->n);
    tally_add(TALLY_replicas_lasting_full_disks + w->lasting.kind, 1);
}

/* While the node stays down, the others may remove the tombstones that it has lost. */
static void damage_absent_node(struct world *w)
{
    int i = 1 + (int)sim_below(w->s, (uint64_t)w->n);

    if (sim_below(w->s, 2))
        stop(w, i);
    else
        crash(w, i);
    copies_note_tombstones(w->copies);
    run_up_to(w, 2 * ROUND_NS);
    bad_disks_damage(w->injector);
    if (!w->moves)
        run_up_to(w, ABSENCE_NS);
}

/* The nodes start in the order in which they stopped. So a damaged replica may have to lead, because the last leader isn't back yet. */
static void damage_stopped_cluster(struct world *w)
{
    int first = (int)sim_below(w->s, (uint64_t)w->n);

    tally_add(TALLY_replicas_stops_of_all, 1);
    for (int k = 0; k < w->n; k++)
        stop(w, 1 + (first + k) % w->n);
    bad_disks_damage(w->injector);
    for (int k = 0; k < w->n; k++) {
        start(w, 1 + (first + k) % w->n);
        run_up_to(w, 2 * ROUND_NS);
    }
}

static void damage(struct world *w)
{
    uint64_t choice = sim_below(w->s, 15);

    if (choice == 0)
        damage_stopped_cluster(w);
    else if (choice <= 3)
        damage_absent_node(w);
    else
        bad_disks_damage(w->injector);
}

static void end_some_faults(struct world *w)
{
    if (sim_below(w->s, 2))
        sim_heal(w->s);
    for (int i = 1; i <= w->n; i++) {
        if (sim_below(w->s, 2))
            fault_over(w->s, i);
        lasting_fault_renew(w->s, &w->lasting);
        if (sim_below(w->s, 3) > 0)
            start(w, i);
    }
}

static void run_faults(struct world *w)
{
    int lasting_from = (int)sim_below(w->s, 2 * ROUNDS);

    for (int round = 0; round < ROUNDS; round++) {
        end_some_faults(w);
        if (round == lasting_from)
            begin_lasting_fault(w);
        run_up_to(w, ROUND_NS);
        copies_note_tombstones(w->copies);
        if (w->damages && sim_below(w->s, 3) == 0)
            damage(w);
        random_fault(w);
    }
}

static void heal(struct world *w)
{
    lasting_fault_end(w->s, &w->lasting);
    sim_heal(w->s);
    for (int i = 1; i <= w->n; i++) {
        fault_over(w->s, i);
        start(w, i);
    }
}

/* ---- progress ---- */

static void start_nodes(void *arg)
{
    struct world *w = arg;

    for (int i = 1; i <= w->n; i++)
        start(w, i);
}

static bool reached(void *arg)
{
    const struct world *w = arg;

    return clients_reached(w->clients);
}

/* A replica may lack all that was ever produced, and a throttle limits how fast it gets that. */
static int64_t longest_throttled_copy_ns(const struct world *w)
{
    enum { PRODUCED_BYTES_PER_S = 35000 };

    return w->moves ? sim_now(w->s) / w->lowest_throttle * PRODUCED_BYTES_PER_S : 0;
}

static void await_recovery(struct world *w)
{
    const int64_t began = sim_now(w->s), throttled_ns = longest_throttled_copy_ns(w);

    heal(w);
    clients_goal(w->clients, GOAL);
    while (!sim_run(w->s, reached, w, 3 * NS_PER_S)) {
        if (sim_now(w->s) > began + LIVENESS_NS + throttled_ns) {
            clients_print_progress(w->clients);
            for (int i = 1; i <= w->n; i++)
                fprintf(stderr, "node %d: %s%s\n", i, w->nodes[i]->io ? "up" : "down",
                        w->nodes[i]->ready ? ", ready" : "");
            SIM_CHECK(false, "the faults have ended, but the clients make no progress");
        }
        start_nodes(w);
    }
    tally_add(TALLY_replicas_seconds_to_heal, (uint64_t)((sim_now(w->s) - began) / NS_PER_S));
}

/* ---- the end ---- */

static void await_equal_copies(struct world *w)
{
    char why[COPIES_WHY];

    /* A follower that has missed a purge copies the log anew only when it has caught up (log/clean/purges.h). */
    (void)sim_run(w->s, NULL, NULL, 5 * NS_PER_S);
    for (int second = 0; !copies_agree(w->copies, why); second++) {
        SIM_CHECK(second < EQUAL_S, "replicas don't become equal: %s", why);
        (void)sim_run(w->s, NULL, NULL, NS_PER_S);
    }
}

/* All machines lose power, again several times while they start, and one never returns. The others must still have everything that was
 * flushed, even if the lost machine was the leader. */
static void all_lose_power(struct world *w)
{
    int gone = 1 + (int)sim_below(w->s, (uint64_t)w->n);

    (void)sim_run(w->s, NULL, NULL, FLUSHED_NS);
    for (int cut = 0; cut < POWER_CUTS; cut++) {
        for (int i = 1; i <= w->n; i++)
            if (!is_down(w, i))
                weir_node_crash(w->nodes[i], SIM_POWER);
        for (int i = 1; i <= w->n; i++)
            if (i != gone)
                start(w, i);
        (void)sim_run(w->s, NULL, NULL,
                      cut == POWER_CUTS - 1 ? FLUSHED_NS : (int64_t)sim_below(w->s, 2 * (uint64_t)NS_PER_S));
    }
    copies_check_survivors(w->copies, gone);
}

/* Runs the checks of committed_metadata.h. */
static void check_metadata(struct world *w)
{
    struct newest_metadata m = newest_metadata_read(w->s);

    newest_metadata_drop(&m);
}

/* ---- the scenario ---- */

static void clients_make(struct world *w)
{
    static const char *const topics[] = {"exact", "plain", "fast", "latest"};
    struct clients *c = w->clients = clients_new(w->s, CLIENTS, 1);
    int retention_ms = 500 + (int)sim_below(w->s, 4000);

    snprintf(w->compacted_settings, sizeof(w->compacted_settings),
             "min.insync.replicas=2,segment.ms=900,cleanup.policy=compact,min.cleanable.dirty.ratio=0.01,"
             "delete.retention.ms=%d",
             retention_ms);
    clients_expect_damage(c, w->injector);
    clients_of_cluster(c, w->n, REPLICAS);
    if (w->moves)
        clients_move_replicas(c);
    clients_add_topic(c, "exact", 2, "min.insync.replicas=2,segment.ms=1900");
    clients_add_topic(c, "plain", 1, "min.insync.replicas=2");
    clients_add_topic(c, "fast", 1, "min.insync.replicas=2,segment.ms=2500");
    clients_add_topic(c, "latest", 1, w->compacted_settings);
    clients_add_producer(c, clients_history(c, "exact", 0), -1, true);
    clients_add_producer(c, clients_history(c, "exact", 1), -1, true);
    clients_add_producer(c, clients_history(c, "latest", 0), -1, true);
    clients_add_producer(c, clients_history(c, "plain", 0), -1, false);
    clients_add_producer(c, clients_history(c, "fast", 0), 1, false);
    clients_add_producer(c, clients_history(c, "fast", 0), -1, true);
    for (int i = 0; i < 4; i++)
        clients_add_reader(c, topics[i]);
    clients_add_admin(c);
    clients_start(c);
}

static void injector_make(struct world *w)
{
    w->injector = bad_disks_new(w->s, w->nodes, w->n, w->durable ? 0 : w->weak);
    cluster_watch_add_topic(bad_disks_view(w->injector), "exact", 2, 0);
    cluster_watch_add_topic(bad_disks_view(w->injector), "plain", 1, 0);
    cluster_watch_add_topic(bad_disks_view(w->injector), "fast", 1, 0);
    cluster_watch_add_topic(bad_disks_view(w->injector), "latest", 1, TOPIC_COMPACTED);
}

static void report_tallies(const struct world *w)
{
    const struct clients_tally *t = clients_tally(w->clients);

    tally_add(TALLY_replicas_seeds, 1);
    tally_add(TALLY_replicas_virtual_seconds, (uint64_t)(sim_now(w->s) / NS_PER_S));
    tally_add(TALLY_replicas_batches_answered, t->answered);
    tally_add(TALLY_replicas_batches_refused, t->refused);
    tally_add(TALLY_replicas_batches_retried, t->retried);
    tally_add(TALLY_replicas_records_read, t->records);
}

static void on_log_line(void *arg, int node, struct slice line)
{
    struct world *w = arg;
    char text[256];

    snprintf(text, sizeof(text), "%.*s", (int)min(line.len, 250), (const char *)line.p);
    tally_add(TALLY_replicas_truncations, strstr(text, "truncating to offset") != NULL);
    tally_add(TALLY_replicas_directory_moves, strstr(text, "moved to the log directory") != NULL);
    tally_add(TALLY_replicas_deletions, strstr(text, "is deleted") != NULL);
    tally_add(TALLY_replicas_isr_changes, strstr(text, "requesting an ISR") != NULL);
    if (strstr(text, "is damaged") && !bad_disks_was_bad(w->injector, node, INT64_MAX))
        copies_check_crcs(w->copies, node, text);
}

void scenario_replicas(struct sim *s)
{
    struct world w = {.s = s, .n = VOTERS + (int)sim_below(s, 3)};

    w.durable = sim_below(s, 3) == 0;
    w.weak = 1 + (int)sim_below(s, (uint64_t)w.n);
    w.moves = sim_below(s, 3) > 0;
    w.damages = sim_below(s, 4) > 0;
    sim_disk_errors(s, 0);
    sim_log_hook_set(s, on_log_line, &w);
    nodes_make(&w);
    injector_make(&w);
    clients_make(&w);
    w.copies = copies_new(s, w.n, w.clients);
    heal(&w);
    for (int act = 1; act <= ACTS; act++) {
        run_faults(&w);
        if (act == ACTS)
            sim_calm(s);
        await_recovery(&w);
        if (act < ACTS)
            clients_clear_goal(w.clients);
    }
    tally_add(TALLY_replicas_repaired_faults,
              bad_disks_await_repair(w.injector, longest_throttled_copy_ns(&w), start_nodes, &w));
    await_equal_copies(&w);
    if (!w.moves)
        all_lose_power(&w);
    check_metadata(&w);
    report_tallies(&w);
    copies_drop(w.copies);
    clients_drop(w.clients);
    bad_disks_drop(w.injector);
    for (int i = 1; i <= w.n; i++)
        weir_node_drop(w.nodes[i]);
}
