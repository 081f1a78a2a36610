/* Disks, links and processors become slow, and stay slow. Meanwhile nodes die, stall and stop, and leaders move. judge.h has the demands. */
#include "judge.h"
#include "workload.h"
#include <stdio.h>

enum { TICK_MS = 20, CHANGES_MAX = 3 };

static bool one_in(struct world *w, int n)
{
    return slow_draw(w, 1, n) == 1;
}

/* ---- letting time pass ---- */

static void tick(struct world *w)
{
    (void)sim_run(w->s, NULL, NULL, TICK_MS * NS_PER_MS);
    slow_judge_check_progress(w->judge);
}

static void run_for(struct world *w, int64_t ms)
{
    for (int64_t passed = 0; passed < ms; passed += TICK_MS)
        tick(w);
}

static void await(struct world *w, bool (*holds)(void *arg), void *arg, const char *what)
{
    const int64_t from = sim_now(w->s);

    for (; !holds(arg); tick(w))
        SIM_CHECK(sim_now(w->s) - from <= slow_judge_rest_ns(w),
                  "from %lld ms on, the scenario waits in vain until %s", (long long)(from / NS_PER_MS),
                  what);
}

static bool is_order_done(void *arg)
{
    return slow_workload_is_order_done(((struct world *)arg)->workload);
}

static bool are_all_ready(void *arg)
{
    const struct world *w = arg;

    for (int i = 1; i <= w->n; i++)
        if (!w->nodes[i]->ready)
            return false;
    return true;
}

static bool is_whole(void *arg)
{
    struct world *w = arg;

    return are_all_ready(w) && slow_judge_is_whole(w->judge);
}

static void give_order(struct world *w, enum order order, const char *what)
{
    sim_note(w->s, "CHANGE: %s", what);
    slow_workload_order(w->workload, order);
    await(w, is_order_done, w, "the operator has a response");
    slow_judge_note_change(w->judge);
}

/* ---- the slowness ---- */

/* Returns one node, or all. A backlog fills the links of several nodes, so these seeds prefer all. */
static uint32_t draw_slow_nodes(struct world *w)
{
    const bool all = w->ballast_bytes > 0 ? !one_in(w, 4) : one_in(w, 2);

    tally_add(TALLY_slow_all_nodes_slow, all);
    return all ? UINT32_MAX : NODE_BIT(slow_draw(w, 1, w->n));
}

/* The extremes are as likely as all values between them. */
static int64_t draw_up_to(struct world *w, int64_t min, int64_t max)
{
    return one_in(w, 2) ? max : slow_draw(w, min, max);
}

static void draw_slowness(struct world *w)
{
    const uint32_t disks = w->slow_kinds & SLOW_DISK ? draw_slow_nodes(w) : 0;
    const uint32_t links = w->slow_kinds & SLOW_LINK ? draw_slow_nodes(w) : 0;
    const uint32_t processors = w->slow_kinds & SLOW_PROCESSOR ? draw_slow_nodes(w) : 0;

    w->worst.sync_ns = disks ? draw_up_to(w, 50, 500) * NS_PER_MS : 0;
    if (links) {
        w->worst.link.bytes_per_s = slow_draw(w, 1000, 5000) * 1000;
        w->worst.link.queue_ns = draw_up_to(w, 50, 250) * NS_PER_MS;
        w->worst.link.standing_ns = one_in(w, 2) ? slow_draw(w, 0, w->worst.link.queue_ns / 2) : 0;
    }
    w->worst.slowdown = processors ? (int)draw_up_to(w, 3, 10) : 1;
    w->change_all_ns =
        (processors && one_in(w, 2) ? draw_up_to(w, 100, 800) : slow_draw(w, 1, 50)) * NS_PER_MS;
    for (int i = 1; i <= w->n; i++) {
        w->of_node[i].sync_ns = disks & NODE_BIT(i) ? w->worst.sync_ns : 0;
        w->of_node[i].link = links & NODE_BIT(i) ? w->worst.link : (struct sim_access_link){0};
        w->of_node[i].slowdown = processors & NODE_BIT(i) ? w->worst.slowdown : 1;
    }
    tally_add(TALLY_slow_slow_disks, disks != 0);
    tally_add(TALLY_slow_slow_links, links != 0);
    tally_add(TALLY_slow_slow_processors, processors != 0);
}

static void begin_slowness(struct world *w)
{
    const bool do_syncs_vary = one_in(w, 2);

    w->is_slow = true;
    slow_judge_note_change(w->judge);
    for (int i = 1; i <= w->n; i++) {
        const struct slowness *n = &w->of_node[i];
        const struct sim_range syncs = {do_syncs_vary ? n->sync_ns / 10 : n->sync_ns, n->sync_ns};

        sim_note(w->s,
                 "CHANGE: node %d has syncs of %lld to %lld ms, %lld bytes/s behind %lld to %lld ms, 1/%d of "
                 "a core",
                 i, (long long)(syncs.min / NS_PER_MS), (long long)(syncs.max / NS_PER_MS),
                 (long long)n->link.bytes_per_s, (long long)(n->link.standing_ns / NS_PER_MS),
                 (long long)(n->link.queue_ns / NS_PER_MS), n->slowdown);
        sim_disk_speed(w->s, i, &syncs);
        sim_processor(w->s, i, n->slowdown);
        if (n->link.bytes_per_s > 0)
            sim_access_link(w->s, i, &n->link);
    }
}

/* ---- the changes ---- */

/* With min.insync.replicas=2, writes can go on only if a node leaves a whole cluster. */
static int take_node_away(struct world *w, enum absence_kind kind)
{
    static const char *const verbs[] = {
        [ABSENCE_KILL] = "dies", [ABSENCE_STALL] = "stalls", [ABSENCE_STOP] = "stops"};

    await(w, is_whole, w, "the cluster is whole");
    const int node = one_in(w, 3) ? slow_judge_controller(w->judge) : (int)slow_draw(w, 1, w->n);

    tally_add(TALLY_slow_controllers_taken_away, node == slow_judge_controller(w->judge));
    if (kind == ABSENCE_STOP) {
        slow_workload_hurry(w->workload, node);
        run_for(w, 100);
    }
    sim_note(w->s, "CHANGE: node %d %s", node, verbs[kind]);
    slow_judge_begin_absence(w->judge, node, kind);
    return node;
}

static void start_again(struct world *w, int node)
{
    sim_note(w->s, "CHANGE: node %d starts", node);
    sim_reset(w->s, CLIENTS, node); /* a writer would otherwise wait for its timeout after a power cut */
    weir_node_start(w->nodes[node]);
    slow_judge_end_absence(w->judge, node);
}

static bool has_handed_on_all(void *arg)
{
    const struct world *w = arg;

    for (int p = 0; p < PARTITIONS; p++) {
        const int leader = w->view.partitions[p].state.leader;

        if (leader <= 0 || !sim_up(w->s, leader))
            return false;
    }
    return true;
}

/* Without log.durable, a second power cut may take the last copy of a record. */
static void kill_node(struct world *w)
{
    const int node = take_node_away(w, ABSENCE_KILL);
    const bool loses_power = one_in(w, 2) && (w->is_durable || !w->has_lost_power);

    tally_add(TALLY_slow_kills, 1);
    w->has_lost_power |= loses_power;
    weir_node_crash(w->nodes[node], loses_power ? SIM_POWER : SIM_PROCESS);
    if (!one_in(w, 4)) /* the node's return must not be what lets the writes go on */
        await(w, has_handed_on_all, w, "the dead node leads nothing");
    run_for(w, slow_draw(w, 0, 3000));
    start_again(w, node);
}

static void stall_node(struct world *w)
{
    const int node = take_node_away(w, ABSENCE_STALL);

    tally_add(TALLY_slow_stalls, 1);
    sim_pause(w->s, node, true);
    run_for(w, slow_draw(w, 500, 6000));
    sim_note(w->s, "CHANGE: node %d wakes", node);
    sim_pause(w->s, node, false);
    slow_judge_end_absence(w->judge, node);
    slow_workload_hurry(w->workload, node);
}

static void restart_node(struct world *w)
{
    const int node = take_node_away(w, ABSENCE_STOP);

    tally_add(TALLY_slow_clean_stops, 1);
    weir_node_stop(w->nodes[node]);
    await(w, weir_node_over, w->nodes[node], "the node has stopped");
    run_for(w, slow_draw(w, 0, 2000));
    start_again(w, node);
}

static void elect_preferred_leaders(struct world *w)
{
    await(w, is_whole, w, "the cluster is whole");
    tally_add(TALLY_slow_preferred_elections, 1);
    slow_workload_hurry(w->workload, w->view.partitions[slow_draw(w, 0, PARTITIONS - 1)].state.leader);
    give_order(w, ORDER_ELECT_PREFERRED, "preferred leaders are elected");
}

static void move_leaders(struct world *w)
{
    if (w->has_balancer && w->n > REPLICAS && !w->leaving) {
        tally_add(TALLY_slow_drains, 1);
        w->leaving = (int)slow_draw(w, 1, w->n);
        give_order(w, ORDER_DRAIN, "a broker is drained");
    } else {
        tally_add(TALLY_slow_reassignments, 1);
        give_order(w, ORDER_REASSIGN, "a partition is reassigned");
    }
}

static void make_change(struct world *w)
{
    static void (*const changes[])(struct world *) = {kill_node, stall_node, restart_node, move_leaders};

    changes[slow_draw(w, 0, sizeof(changes) / sizeof(changes[0]) - 1)](w);
    if (!w->elects_preferred && one_in(w, 2))
        elect_preferred_leaders(w);
    run_for(w, slow_draw(w, 0, 3000));
}

/* A broker misses the ballast, and has to copy it over the slow link. */
static void return_with_backlog(struct world *w)
{
    const int node = take_node_away(w, ABSENCE_KILL);

    tally_add(TALLY_slow_backlogs, 1);
    weir_node_crash(w->nodes[node], SIM_PROCESS);
    give_order(w, ORDER_WRITE_BALLAST, "the ballast is written");
    run_for(w, 1000);
    begin_slowness(w);
    start_again(w, node);
}

/* ---- the cluster ---- */

/* Only the bottlenecks are slow: there are no random faults, and the sockets' buffers are as large as a kernel lets them grow. */
static void set_options(struct world *w)
{
    struct sim_options o = sim_plain(0);

    o.net.max = slow_draw(w, o.net.max, 2 * NS_PER_MS);
    o.net.min = o.net.max / 3;
    o.disk.max = slow_draw(w, o.disk.max, 5 * NS_PER_MS);
    o.buffer_min = 1 << 20;
    o.buffer_max = 4 << 20;
    sim_options_replace(w->s, &o);
}

/* Many loops and a backlog cost the simulator most, so few seeds have them, and those have few nodes. */
static void draw_cluster(struct world *w)
{
    enum { LOOPS_MAX = 16, BACKLOG_BYTES = 20 << 20 };
    const bool has_backlog = w->slow_kinds & SLOW_LINK && one_in(w, 4);
    const bool has_many_loops = one_in(w, has_backlog ? 2 : 16);

    w->n = has_many_loops || has_backlog ? VOTERS + one_in(w, 4) : (int)slow_draw(w, VOTERS, BROKERS_MAX);
    w->loops = has_many_loops ? LOOPS_MAX : (int)slow_draw(w, 1, 2);
    w->ballast_partitions = has_many_loops ? BALLAST_PARTITIONS_MAX : 2 * w->n;
    w->ballast_bytes = has_backlog ? BACKLOG_BYTES : 0;
    w->is_durable = one_in(w, 4);
    w->has_balancer = one_in(w, 4);
    w->elects_preferred = one_in(w, 2);
}

static void create_nodes(struct world *w)
{
    char threads[40];
    const char *const sets[] = {"controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093",
                                threads,
                                w->is_durable ? "log.durable=true" : "log.durable=false",
                                w->has_balancer ? "balancer.mode=on" : "balancer.mode=off",
                                "balancer.interval.ms=2000",
                                w->elects_preferred ? "auto.leader.rebalance.enable=true"
                                                    : "auto.leader.rebalance.enable=false",
                                "leader.imbalance.check.interval.seconds=3"};

    snprintf(threads, sizeof(threads), "num.serving.threads=%d", w->loops);
    sim_note(
        w->s,
        "SETTING %d nodes, %s, %s, %s, %s; a change of all replicas costs %lld ms; a gap may last %lld ms",
        w->n, sets[1], sets[2], sets[3], sets[5], (long long)(w->change_all_ns / NS_PER_MS),
        (long long)(slow_judge_gap_ns(w) / NS_PER_MS));
    for (int i = 1; i <= w->n; i++) {
        w->nodes[i] = weir_node_new_as(w->s, i, i <= VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER, 1, sets,
                                       sizeof(sets) / sizeof(sets[0]));
        sim_processor(w->s, i, 1);
    }
    cluster_watch_init(&w->view, w->s, w->nodes, w->n);
    cluster_watch_add_topic(&w->view, TOPIC, PARTITIONS, 0);
}

static void form_cluster(struct world *w)
{
    for (int i = 1; i <= w->n; i++)
        weir_node_start(w->nodes[i]);
    SIM_CHECK(sim_run(w->s, are_all_ready, w, slow_judge_rest_ns(w)), "the cluster doesn't form");
    w->workload = slow_workload_start(w);
    slow_workload_order(w->workload, ORDER_CREATE_TOPICS);
    SIM_CHECK(sim_run(w->s, is_order_done, w, slow_judge_rest_ns(w)), "the topics aren't created");
    slow_judge_note_change(w->judge);
    run_for(w, slow_draw(w, 1000, 2000));
}

/* ---- the end ---- */

static bool have_writers_stopped(void *arg)
{
    return slow_workload_have_writers_stopped(((struct world *)arg)->workload);
}

static const char *find_flaw(struct world *w, struct arena *a)
{
    const char *flaw = NULL;

    for (int p = 0; p < PARTITIONS && !flaw; p++)
        flaw = cluster_watch_find_flaw(&w->view, &w->view.partitions[p], a);
    return flaw;
}

static void check_records(struct world *w)
{
    struct arena a;

    slow_workload_stop_writers(w->workload);
    SIM_CHECK(sim_run(w->s, have_writers_stopped, w, slow_judge_gap_ns(w)), "a writer gets no response");
    (void)sim_run(w->s, NULL, NULL, NS_PER_S + 4 * slow_judge_step_ns(w));
    arena_init(&a, w->heap, SIZE_MAX);
    const char *flaw = find_flaw(w, &a);

    SIM_CHECK(!flaw, "the cluster is at rest, but %s", flaw);
    arena_drop(&a);
    slow_judge_check_records(w->judge);
}

static void drop_world(struct world *w)
{
    slow_workload_drop(w->workload);
    slow_judge_drop(w->judge);
    cluster_watch_drop(&w->view);
    for (int i = 1; i <= w->n; i++)
        weir_node_drop(w->nodes[i]);
    heap_drop(w->heap);
}

void scenario_slow(struct sim *s)
{
    struct heap *heap = heap_new(true);
    struct world *w = heap_alloc(heap, sizeof(*w));

    *w = (struct world){.s = s, .heap = heap};
    set_options(w);
    w->slow_kinds =
        one_in(w, 3) ? (int)slow_draw(w, 1, SLOW_DISK | SLOW_LINK | SLOW_PROCESSOR) : 1 << slow_draw(w, 0, 2);
    draw_cluster(w);
    draw_slowness(w);
    create_nodes(w);
    w->judge = slow_judge_new(w);
    if (w->ballast_bytes == 0 && one_in(w, 3)) {
        tally_add(TALLY_slow_slow_first_starts, 1);
        begin_slowness(w);
    }
    form_cluster(w);
    if (w->ballast_bytes > 0)
        return_with_backlog(w);
    else if (!w->is_slow)
        begin_slowness(w);
    run_for(w, slow_draw(w, 0, 2000));
    for (int64_t n = w->ballast_bytes > 0 ? slow_draw(w, 0, 1) : slow_draw(w, 1, CHANGES_MAX); n > 0; n--)
        make_change(w);
    while (!slow_judge_check_rest(w->judge))
        tick(w);
    check_records(w);
    tally_add(TALLY_slow_seeds, 1);
    tally_add(TALLY_slow_virtual_seconds, (uint64_t)(sim_now(s) / NS_PER_S));
    drop_world(w);
}
