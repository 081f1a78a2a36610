/* Runs transactional clients while coordinators and leaders are killed, paused, stopped and cut off, and their disks fill, hang and are damaged.
 * clients.h lists the checks. After the faults, every transaction must end in time. */
#include "clients.h"
#include "tests/sim/node/three_nodes.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

enum { CLIENTS = 20, ACTS = 2 };
static const int64_t SETTLED_S = 35, CHECKED_S = 120;

struct world {
    struct sim *s;
    struct three nodes;
    struct txn_clients *clients;
    struct bad_disks *injector;
};

static void reach(struct world *w, bool (*reached)(void *arg), int64_t seconds, const char *what)
{
    if (three_run_healed(&w->nodes, reached, w->clients, seconds))
        return;
    txn_clients_print_progress(w->clients);
    SIM_CHECK(false, "the faults have ended, but %s", what);
}

static void start_nodes(void *nodes)
{
    three_heal(nodes, true);
}

static void report_tallies(const struct world *w)
{
    const struct txn_clients_tally *t = txn_clients_tally(w->clients);

    tally_add(TALLY_transactions_crashes, w->nodes.crashes);
    tally_add(TALLY_transactions_cuts, w->nodes.cuts);
    tally_add(TALLY_transactions_pauses, w->nodes.pauses);
    tally_add(TALLY_transactions_lasting_faults, w->nodes.lasting_faults);
    tally_add(TALLY_transactions_committed, t->committed);
    tally_add(TALLY_transactions_aborted, t->aborted);
    tally_add(TALLY_transactions_left_open, t->left_open);
    tally_add(TALLY_transactions_unknown, t->unknown);
    tally_add(TALLY_transactions_fenced, t->fenced);
    tally_add(TALLY_transactions_records_copied, t->copied);
    tally_add(TALLY_transactions_records_read, t->read);
}

void scenario_transactions(struct sim *s)
{
    const bool durable = sim_below(s, 3) == 0;
    const char *const sets[] = {durable ? "log.durable=true" : "log.durable=false",
                                "offsets.topic.replication.factor=3",
                                "offsets.topic.num.partitions=2",
                                "offsets.commit.timeout.ms=2000",
                                "transaction.state.log.replication.factor=3",
                                "transaction.state.log.num.partitions=3",
                                "transaction.state.log.min.isr=2",
                                "min.insync.replicas=2",
                                BAD_DISKS_SETTINGS};
    struct world w = {.s = s};
    bool damages = sim_below(s, 3) > 0;

    sim_disk_errors(s, 0);
    three_init(&w.nodes, s, CLIENTS, sets,
               sizeof(sets) / sizeof(sets[0]) - (damages ? 0 : BAD_DISKS_SETTINGS_N));
    w.nodes.durable = durable;
    w.injector = three_new_bad_disks(&w.nodes);
    for (int i = 0; i < TOPICS; i++)
        cluster_watch_add_topic(bad_disks_view(w.injector), topic_names[i], PARTS, 0);
    cluster_watch_add_topic(bad_disks_view(w.injector), "__consumer_offsets", 2, TOPIC_COMPACTED);
    cluster_watch_add_topic(bad_disks_view(w.injector), "__transaction_state", 3, TOPIC_COMPACTED);
    w.clients = txn_clients_new(s, CLIENTS, THREE, w.injector);
    for (int act = 1; act <= ACTS; act++) {
        txn_clients_set_idle(w.clients, false);
        three_run_faults(&w.nodes, damages ? w.injector : NULL);
        if (act == ACTS)
            sim_calm(s);
        txn_clients_set_idle(w.clients, true);
        reach(&w, txn_clients_settled, SETTLED_S, "transactions don't end");
    }
    tally_add(TALLY_transactions_repaired_faults,
              bad_disks_await_repair(w.injector, 0, start_nodes, &w.nodes));
    txn_clients_check(w.clients);
    reach(&w, txn_clients_checked, CHECKED_S, "topics can't be read to their end");
    report_tallies(&w);
    txn_clients_drop(w.clients);
    bad_disks_drop(w.injector);
    three_drop(&w.nodes);
}
