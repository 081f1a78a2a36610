/* Runs a share group while leaders and coordinators are killed, lose power, are paused, stopped and cut off, and their disks fill, hang
 * and are damaged. judge.h lists the checks. After the faults, the group must finish every record in time. */
#include "clients.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

enum { CLIENTS = 20, DEPOSED_S = 6, PRUNED_S = 130, QUIET_S = 6, WAIT_S = 120 };

static void run_client(struct caller *c)
{
    struct share_client *client = container_of(c, struct share_client, caller);

    client->run(client->all, c, client->arg);
}

void share_client_start(struct share_clients *all,
                        void (*run)(struct share_clients *all, struct caller *c, void *arg), void *arg)
{
    struct share_client *client = heap_alloc(all->heap, sizeof(*client));

    *client = (struct share_client){.all = all, .run = run, .arg = arg};
    *vector_add(all->heap, &all->started) = client;
    caller_start(&client->caller, all->s, all->io, all->loop, THREE, run_client);
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

/* Ends the faults, and runs until the group has finished every record. */
static void drain(struct share_clients *all, struct three *nodes)
{
    const struct debt *debt = &all->debt;

    all->draining = true;
    all->drained = false;
    all->debt = (struct debt){0};
    if (three_run_healed(nodes, is_set, &all->drained, WAIT_S))
        return;
    SIM_CHECK(all->busy_writers == 0, "the faults have ended, but a writer is stuck");
    SIM_CHECK(debt->why, "the faults have ended, but the topics can't be read");
    judge_print_history(debt->ledger, debt->offset);
    SIM_CHECK(false, "the faults have ended, but offset %lld of %s %s", (long long)debt->offset, debt->topic,
              debt->why);
}

/* Cuts the node off from the controllers only. It loses its partitions unawares, and still reaches members and share coordinators. */
static void depose_unnoticed(struct sim *s, int node)
{
    sim_partition_port(s, node, THREE, WEIR_NODE_CONTROL_PORT);
    (void)sim_run(s, NULL, NULL, DEPOSED_S * NS_PER_S);
    sim_partition_port(s, node, 0, 0);
}

/* Returns true if the share coordinator has deleted old records. */
static bool await_pruning(struct sim *s)
{
    (void)sim_run(s, NULL, NULL, PRUNED_S * NS_PER_S);
    return sim_file_size(s, 1, "/data/0/__share_group_state-0/00000000000000000000.log") < 0;
}

static void start_nodes(void *nodes)
{
    three_heal(nodes, true);
}

static void make_nodes(struct three *nodes, struct sim *s, bool damages)
{
    bool durable = sim_below(s, 3) == 0;
    const char *const sets[] = {durable ? "log.durable=true" : "log.durable=false",
                                "min.insync.replicas=2",
                                "offsets.topic.replication.factor=3",
                                "offsets.topic.num.partitions=1",
                                "transaction.state.log.replication.factor=3",
                                "transaction.state.log.num.partitions=1",
                                "transaction.state.log.min.isr=2",
                                "share.coordinator.state.topic.replication.factor=3",
                                "share.coordinator.state.topic.num.partitions=2",
                                "share.coordinator.state.topic.min.isr=2",
                                "share.coordinator.snapshot.update.records.per.snapshot=10",
                                "group.share.min.record.lock.duration.ms=1000",
                                "group.share.min.session.timeout.ms=6000",
                                "group.share.session.timeout.ms=6000",
                                "log.retention.check.interval.ms=2000",
                                "log.cleaner.backoff.ms=1000",
                                "log.cleaner.dedupe.buffer.size=1048576",
                                BAD_DISKS_SETTINGS};

    three_init(nodes, s, CLIENTS, sets,
               sizeof(sets) / sizeof(sets[0]) - (damages ? 0 : BAD_DISKS_SETTINGS_N));
    nodes->durable = durable;
}

static void watch_topics(struct cluster_watch *view)
{
    static const int flags[QUEUES] = {[QUEUE_COMPACTED] = TOPIC_COMPACTED, [QUEUE_TRIMMED] = TOPIC_PRUNED};

    for (int i = 0; i < QUEUES; i++)
        cluster_watch_add_topic(view, queue_specs[i].name, queue_specs[i].partitions, flags[i]);
    cluster_watch_add_topic(view, DEAD_LETTER_TOPIC, 1, 0);
    cluster_watch_add_topic(view, "__consumer_offsets", 1, TOPIC_COMPACTED);
    cluster_watch_add_topic(view, "__transaction_state", 1, TOPIC_COMPACTED);
    cluster_watch_add_topic(view, "__share_group_state", 2, TOPIC_PRUNED);
}

void scenario_shares(struct sim *s)
{
    struct share_clients all = {.s = s, .io = sim_node(s, CLIENTS), .heap = heap_new(true)};
    struct bad_disks *injector;
    bool damages = sim_below(s, 3) == 0;
    struct three nodes;

    sim_disk_errors(s, 0);
    make_nodes(&nodes, s, damages);
    all.injector = injector = three_new_bad_disks(&nodes);
    watch_topics(bad_disks_view(injector));
    all.rules.read_committed = sim_below(s, 3) > 0;
    all.rules.dead_letters = sim_below(s, 4) > 0;
    all.rules.delivery_limit = 2 + (int)sim_below(s, 6);
    all.judge = judge_new(s, all.rules);
    all.loop = loop_start(all.io, LOOP_NET, "clients");
    share_writers_start(&all);
    SIM_CHECK(three_run_healed(&nodes, is_set, &all.topics_exist, WAIT_S), "the topics can't be created");
    share_members_start(&all);
    share_auditor_start(&all);

    /* Before the faults hardly a fetch is lost, so the judge knows how often each record was delivered. */
    (void)sim_run(s, NULL, NULL, QUIET_S * NS_PER_S);
    drain(&all, &nodes);
    all.draining = false;
    three_run_faults(&nodes, damages ? injector : NULL);
    drain(&all, &nodes);
    /* The injector's settings close segments, which pruning can delete. */
    if (damages)
        tally_add(TALLY_shares_repaired_faults, bad_disks_await_repair(injector, 0, start_nodes, &nodes));
    if (damages && sim_below(s, 4) == 0)
        tally_add(TALLY_shares_state_logs_pruned, await_pruning(s));
    all.draining = false;
    depose_unnoticed(s, 1 + (int)sim_below(s, THREE));
    three_run_faults(&nodes, NULL);
    sim_calm(s);
    drain(&all, &nodes);

    tally_add(TALLY_shares_crashes, nodes.crashes);
    tally_add(TALLY_shares_cuts, nodes.cuts);
    tally_add(TALLY_shares_pauses, nodes.pauses);
    tally_add(TALLY_shares_lasting_faults, nodes.lasting_faults);
    sim_crash(s, CLIENTS, SIM_PROCESS);
    for (int i = 0; i < all.started.n; i++)
        caller_drop(&all.started.v[i]->caller);
    heap_drop(all.heap);
    judge_drop(all.judge);
    bad_disks_drop(injector);
    three_drop(&nodes);
}
