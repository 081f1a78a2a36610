/* A healthy cluster with the default timeouts takes records with acks=all, and each broker leads a partition. Then one broker's disk fills or
 * hangs, or the other brokers can't reach it. It must give way in time, and stay out of the way until the fault ends. In other seeds all
 * disks fill or become slow, and no partition may go back and forth. In yet others, several brokers get a fault each, and the metadata log
 * must stand still while those faults last. */
#include "broker/node/reports.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/damage/newest_metadata.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdlib.h>

enum { VOTERS = 3, BROKERS_MAX = 5, CLIENTS = 20, REPLICAS = 3 };
enum { WRITE_EVERY_MS = 100, WATCHED_MS = 8000, HEALED_S = 40, NOTICED_MS = 10000 };
/* With several faults, leaders must drop lagging followers themselves. A short replica.lag.time.max.ms keeps those seeds short. */
enum { SHORT_LAG_MS = 4000, SETTLED_MS = NOTICED_MS + 3 * SHORT_LAG_MS };
static const char TOPIC[] = "orders", METADATA_DIR[] = "/data/3";

/* The longest time without an acknowledgement. A hang counts after log.dir.hang.timeout.ms, which is 3 s. */
static const int64_t GAP_MS_MAX[LASTING_KINDS] = {
    [LASTING_FULL] = 1500, [LASTING_DIRECTORY_HANG] = 5000, [LASTING_DISK_HANG] = 5000, [LASTING_CUT] = 6000};
/* If the active controller's metadata log hangs too, it takes 2 s more to hand over. */
static const int64_t CONTROLLER_HANG_GAP_MS_MAX = 8000;

/* Writes to one partition at one broker, whether that leads or not. So no gap comes from a client's timeouts or its old metadata. */
struct writer {
    struct caller caller;
    struct world *w;
    int node, partition;
};

struct world {
    struct sim *s;
    int n;                 /* brokers, and partitions */
    bool has_metadata_dir; /* apart from the log directory */
    bool has_short_lag;    /* SHORT_LAG_MS */
    int controller;        /* the active one */
    struct weir_node *nodes[BROKERS_MAX + 1];
    struct writer writers[BROKERS_MAX * BROKERS_MAX];
    int64_t acknowledged_ns[BROKERS_MAX]; /* the last time, by partition */
    int64_t longest_gap_ns;               /* since mark() */
    int64_t marked_ns;
    int64_t marked_offset; /* in the metadata log */
};

/* ---- the clients ---- */

static void note_gap(struct world *w, int partition)
{
    int64_t since = max(w->acknowledged_ns[partition], w->marked_ns);

    if (sim_now(w->s) - since <= w->longest_gap_ns)
        return;
    w->longest_gap_ns = sim_now(w->s) - since;
    sim_note(w->s, "partition %d: no acknowledgement for %lld ms", partition,
             (long long)(w->longest_gap_ns / NS_PER_MS));
}

static void write_records(struct caller *c)
{
    const struct writer *x = container_of(c, struct writer, caller);

    if (x == x->w->writers)
        caller_create_topic(c, TOPIC, x->w->n, REPLICAS, "min.insync.replicas=2");
    for (;; caller_sleep(c, WRITE_EVERY_MS * NS_PER_MS)) {
        struct ProduceRequest *in = wire_produce_in(&c->ask, -1, 5000);

        wire_produce_add(&c->ask, in, SLICE(TOPIC), x->partition, caller_batch(c, -1, -1, SLICE("an order")));
        if (caller_produce(c, x->node, 9, in) >= 0) {
            note_gap(x->w, x->partition);
            x->w->acknowledged_ns[x->partition] = sim_now(c->s);
        }
    }
}

static void start_writers(struct world *w)
{
    struct io *io = sim_node(w->s, CLIENTS);
    struct loop *loop = loop_start(io, LOOP_NET, "clients");

    for (int i = 0; i < w->n * w->n; i++) {
        w->writers[i] = (struct writer){.w = w, .node = 1 + i / w->n, .partition = i % w->n};
        caller_start(&w->writers[i].caller, w->s, io, loop, w->n, write_records);
    }
}

/* ---- the checks ---- */

static void run_for(struct world *w, int64_t ms)
{
    (void)sim_run(w->s, NULL, NULL, ms * NS_PER_MS);
}

/* The checks below look at what has happened since this call. */
static void mark(struct world *w)
{
    struct newest_metadata m = newest_metadata_read(w->s);

    w->marked_offset = m.model.offset;
    w->marked_ns = sim_now(w->s);
    w->longest_gap_ns = 0;
    newest_metadata_drop(&m);
}

static int64_t longest_gap_ms(struct world *w)
{
    for (int p = 0; p < w->n; p++)
        note_gap(w, p);
    return w->longest_gap_ns / NS_PER_MS;
}

/* What has happened to one partition. */
struct changes {
    int leaders;     /* how often it got another leader */
    uint32_t joined; /* the brokers that joined its ISR */
    struct model_part now;
};

static struct changes changes_of(const struct world *w, const struct newest_metadata *m, int partition)
{
    const struct model_topic *t = model_topic(&m->model, TOPIC);
    const struct model_part *states = t->part[partition];
    struct changes c = {.now = *newest_partition(m, TOPIC, partition)};

    for (int i = 1; i < t->n_part[partition]; i++) {
        if (states[i].from <= w->marked_offset)
            continue;
        c.leaders += states[i].leader != states[i - 1].leader;
        c.joined |= states[i].isr & ~states[i - 1].isr;
    }
    return c;
}

static void check_gave_way(struct world *w, int unhealthy)
{
    struct newest_metadata m = newest_metadata_read(w->s);

    for (int p = 0; p < w->n; p++) {
        struct changes c = changes_of(w, &m, p);

        SIM_CHECK(c.now.leader != unhealthy, "partition %d: broker %d is unhealthy, but still leads", p,
                  unhealthy);
        SIM_CHECK(!has_node(c.joined, unhealthy), "partition %d: broker %d is unhealthy, but was taken back",
                  p, unhealthy);
        SIM_CHECK(c.now.isr == (c.now.replicas & ~(1u << unhealthy)),
                  "partition %d: broker %d is unhealthy, the replicas are %x and the ISR is %x", p, unhealthy,
                  c.now.replicas, c.now.isr);
        SIM_CHECK(c.leaders <= (c.now.preferred == unhealthy), "partition %d has changed its leader %d times",
                  p, c.leaders);
        tally_add(TALLY_health_leaders_moved, (uint64_t)c.leaders);
    }
    newest_metadata_drop(&m);
}

static void check_moves(struct world *w, int moves_max)
{
    struct newest_metadata m = newest_metadata_read(w->s);

    for (int p = 0; p < w->n; p++)
        SIM_CHECK(changes_of(w, &m, p).leaders <= moves_max,
                  "all brokers are equally unhealthy, but partition %d has changed its leader %d times", p,
                  changes_of(w, &m, p).leaders);
    newest_metadata_drop(&m);
}

static void check_metadata_stands_still(struct world *w)
{
    int64_t before;

    mark(w);
    before = w->marked_offset;
    run_for(w, WATCHED_MS);
    mark(w);
    SIM_CHECK(w->marked_offset == before,
              "the faults stay the same, but the metadata log grows by %lld records",
              (long long)(w->marked_offset - before));
}

static bool is_healthy(struct world *w)
{
    struct newest_metadata m = newest_metadata_read(w->s);
    bool healthy = true;

    for (int p = 0; p < w->n && healthy; p++) {
        const struct model_part *now = newest_partition(&m, TOPIC, p);

        healthy = now && now->isr == now->replicas && now->leader == now->preferred &&
                  w->acknowledged_ns[p] > sim_now(w->s) - NS_PER_S / 2;
    }
    newest_metadata_drop(&m);
    return healthy;
}

static void await_health(struct world *w)
{
    for (int second = 0; run_for(w, 1000), !is_healthy(w); second++)
        SIM_CHECK(second < HEALED_S, "no fault is left, but a partition lacks its leader or its full ISR");
}

/* ---- the faults ---- */

static void one_broker_is_unhealthy(struct world *w, enum lasting_kind kind)
{
    int unhealthy = 1 + (int)sim_below(w->s, (uint64_t)w->n);
    bool stops_metadata_log =
        kind == LASTING_DISK_HANG || (kind == LASTING_DIRECTORY_HANG && !w->has_metadata_dir);
    bool needs_new_controller = stops_metadata_log && unhealthy == w->controller;
    int64_t gap_ms_max = needs_new_controller ? CONTROLLER_HANG_GAP_MS_MAX : GAP_MS_MAX[kind];
    struct lasting_fault fault = lasting_fault_begin(w->s, kind, unhealthy, w->n);

    tally_add(TALLY_health_full_disks + kind, 1);
    run_for(w, gap_ms_max);
    if (kind == LASTING_FULL && sim_below(w->s, 2)) {
        tally_add(TALLY_health_restarts, 1);
        weir_node_crash(w->nodes[unhealthy], SIM_PROCESS);
        weir_node_start(w->nodes[unhealthy]);
    }
    run_for(w, WATCHED_MS);
    check_gave_way(w, unhealthy);
    SIM_CHECK(longest_gap_ms(w) <= gap_ms_max, "broker %d has fault %d, and writes stood still for %lld ms",
              unhealthy, kind, (long long)longest_gap_ms(w));
    lasting_fault_end(w->s, &fault);
    if (weir_node_over(w->nodes[unhealthy])) /* it had no space to start */
        weir_node_start(w->nodes[unhealthy]);
}

/* The brokers notice at different times that they are unhealthy. Until then each may seem better than the leader. */
static void check_settles(struct world *w)
{
    run_for(w, NOTICED_MS);
    check_moves(w, REPLICAS);
    mark(w);
    run_for(w, WATCHED_MS);
    check_moves(w, 0);
}

static void all_disks_fill(struct world *w)
{
    struct lasting_fault faults[BROKERS_MAX + 1];

    tally_add(TALLY_health_all_full, 1);
    for (int i = 1; i <= w->n; i++)
        faults[i] = lasting_fault_begin(w->s, LASTING_FULL, i, w->n);
    check_settles(w);
    for (int i = 1; i <= w->n; i++)
        lasting_fault_end(w->s, &faults[i]);
}

static void all_disks_slow_down(struct world *w)
{
    bool hang = sim_below(w->s, 2);
    int64_t takes_ms = (hang ? 5000 : 100) + (int64_t)sim_below(w->s, 2000);

    tally_add(TALLY_health_all_slow, 1);
    for (int i = 1; i <= w->n; i++)
        sim_disk_slow(w->s, i, "/data/0", takes_ms * NS_PER_MS, SIM_FOREVER);
    if (hang)
        check_settles(w);
    run_for(w, WATCHED_MS);
    check_moves(w, 0);
    for (int i = 1; i <= w->n; i++)
        fault_over(w->s, i);
}

static void report_damage(struct world *w, int broker, enum replica_damage damage)
{
    struct newest_metadata m = newest_metadata_read(w->s);
    const struct uuid topic = model_topic(&m.model, TOPIC)->id;

    for (int p = 0; p < w->n; p++)
        if (has_node(newest_partition(&m, TOPIC, p)->replicas, broker))
            report_replica_damage(w->nodes[broker]->node, (struct partition_id){topic, p}, damage);
    newest_metadata_drop(&m);
}

/* Two or more brokers get a lasting fault or damaged replicas, so min.insync.replicas keeps unhealthy replicas in some ISRs. The metadata
 * directories go on working, or else the metadata log would stand still for lack of a quorum. */
static void several_brokers_are_unhealthy(struct world *w)
{
    static const enum lasting_kind kinds[] = {LASTING_FULL, LASTING_DIRECTORY_HANG, LASTING_CUT};
    const int n_unhealthy = 2 + (int)sim_below(w->s, (uint64_t)w->n - 1);
    const int first = (int)sim_below(w->s, (uint64_t)w->n);
    struct lasting_fault faults[BROKERS_MAX] = {0};

    tally_add(TALLY_health_several_faults, 1);
    for (int i = 0; i < n_unhealthy; i++) {
        const int broker = 1 + (first + i) % w->n;

        if (sim_below(w->s, 4) == 0)
            report_damage(w, broker, REPLICA_DAMAGED);
        else
            faults[i] = lasting_fault_begin(w->s, kinds[sim_below(w->s, 3)], broker, w->n);
        run_for(w, (int64_t)sim_below(w->s, 2000));
    }
    run_for(w, SETTLED_MS);
    check_metadata_stands_still(w);
    for (int i = 0; i < n_unhealthy; i++) {
        report_damage(w, 1 + (first + i) % w->n, REPLICA_WHOLE);
        lasting_fault_end(w->s, &faults[i]);
    }
}

/* ---- the scenario ---- */

static void on_log_line(void *arg, int node, struct slice line)
{
    static const char leads[] = "this node leads the metadata";
    struct world *w = arg;

    if (memmem(line.p, line.len, leads, strlen(leads)))
        w->controller = node;
}

static bool are_all_ready(void *arg)
{
    const struct world *w = arg;

    for (int i = 1; i <= w->n; i++)
        if (!w->nodes[i]->ready)
            return false;
    return true;
}

static void start_nodes(struct world *w)
{
    const char *const sets[] = {"controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093",
                                "leader.imbalance.check.interval.seconds=2",
                                "log.flush.offset.checkpoint.interval.ms=1000",
                                w->has_short_lag ? "replica.lag.time.max.ms=4000"
                                                 : "replica.lag.time.max.ms=30000",
                                sim_below(w->s, 2) ? "log.durable=true" : "log.durable=false",
                                "metadata.log.dir=/data/3"};

    for (int i = 1; i <= w->n; i++) {
        w->nodes[i] = weir_node_new_as(w->s, i, i <= VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER, 1, sets,
                                       sizeof(sets) / sizeof(sets[0]) - !w->has_metadata_dir);
        if (w->has_metadata_dir)
            weir_node_dir(w->nodes[i], METADATA_DIR, 0x80);
        weir_node_start(w->nodes[i]);
    }
    SIM_CHECK(sim_run(w->s, are_all_ready, w, HEALED_S * NS_PER_S), "the cluster doesn't start");
}

void scenario_health(struct sim *s)
{
    enum { ALL_FULL = LASTING_KINDS, ALL_SLOW, SEVERAL, TRIALS = SEVERAL + 2 };
    struct world *w = calloc(1, sizeof(*w));
    int trial = (int)sim_below(s, TRIALS);

    w->s = s;
    w->n = VOTERS + (int)sim_below(s, BROKERS_MAX - VOTERS + 1);
    sim_calm(s);
    sim_log_hook_set(s, on_log_line, w);
    w->has_metadata_dir = trial >= ALL_SLOW || sim_below(s, 2);
    w->has_short_lag = trial >= SEVERAL;
    start_nodes(w);
    start_writers(w);
    await_health(w);
    run_for(w, (int64_t)sim_below(s, 1000));
    mark(w);
    if (trial == ALL_FULL)
        all_disks_fill(w);
    else if (trial == ALL_SLOW)
        all_disks_slow_down(w);
    else if (trial >= SEVERAL)
        several_brokers_are_unhealthy(w);
    else
        one_broker_is_unhealthy(w, (enum lasting_kind)trial);
    await_health(w);
    sim_crash(s, CLIENTS, SIM_PROCESS);
    for (int i = 0; i < w->n * w->n; i++)
        caller_drop(&w->writers[i].caller);
    for (int i = 1; i <= w->n; i++)
        weir_node_drop(w->nodes[i]);
    free(w);
}
