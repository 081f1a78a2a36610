/* weir's controllers take over from Kafka's (kafka.h), which come back, on some machines or all, and are replaced again.
 *
 * World:  one, three or five controllers, with fixed or dynamic voters, and a weir broker that follows whoever leads. One client stores
 *         markers through the controllers, and another reads them from the broker.
 * Faults: kills and power cuts, also inside file calls; full, slow and failing disks; partitions, resets, slow links and pauses; and an
 *         operator who replaces the programs in any order, at any moment, and forgets the permission.
 * Checks: judge.h and log_tree.h. Without the permission weir refuses, and changes no file. Once the faults end the takeover finishes, also
 *         without one voter, and every node reaches the newest metadata. */
#include "base/trace.h"
#include "judge.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/ListConfigResources.h"
#include "quorum/takeover.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/tally.h"
#include <stdio.h>

enum { CLIENTS = CONTROLLERS_MAX + 2, FINISH_SECONDS = 60 };

struct world {
    struct sim *s;
    int n, broker; /* the controllers are the nodes 1 .. n */
    struct weir_node *nodes[CONTROLLERS_MAX + 2];
    bool needs_permission[CONTROLLERS_MAX + 2];
    struct log_tree tree;
    struct kafka kafka;
    struct judge judge;
    struct caller writer, reader;
    int markers_sent, marker_stored;
    int64_t read_end;   /* the reader has checked the broker's metadata up to here */
    int absent;         /* the voter that the operator doesn't wait for; 0: none */
    bool had_empty_log; /* on a fixed voter, which then votes only some time after the takeover */
    int64_t goal;       /* of the current sim_run() */
};

static bool one_in(const struct world *w, int n)
{
    return sim_below(w->s, (uint64_t)n) == 0;
}

/* Returns one of 1 .. n. */
static int random_up_to(const struct world *w, int n)
{
    return 1 + (int)sim_below(w->s, (uint64_t)n);
}

/* ---- clients ---- */

static void write_markers(struct caller *c)
{
    struct world *w = container_of(c, struct world, writer);

    for (int node = 1;; caller_sleep(c, (int64_t)sim_below(c->s, 100 * NS_PER_MS))) {
        char name[32];
        const struct IncrementalAlterConfigsResponse *out;

        snprintf(name, sizeof(name), "weir-%06d", ++w->markers_sent);
        const void *in =
            WIRE_BUILD(&c->ask, IncrementalAlterConfigs, .type = (enum config_resource)MARKER_RESOURCE,
                       .resource = name, .name = "interval.ms", .value = "1000");

        c->ask.timeout = NS_PER_S;
        out = w->nodes[node]->ready ? caller_request(c, node, 1, in) : NULL;
        if (out && out->responses.v[0].error_code == 0) {
            judge_check_stored(&w->judge, name);
            w->marker_stored = w->markers_sent;
        } else {
            node = node % w->n + 1;
        }
    }
}

static void read_markers(struct caller *c)
{
    struct world *w = container_of(c, struct world, reader);

    for (;;) {
        const struct weir_node *broker = w->nodes[w->broker];
        const struct ListConfigResourcesResponse *out = NULL;
        uint64_t markers = 0;

        caller_sleep(c, 200 * NS_PER_MS);
        if (broker->ready)
            out = caller_request(c, w->broker, 0, caller_in(c, API_ListConfigResources));
        if (!out || out->error_code)
            continue;
        for (int i = 0; i < out->config_resources.n; i++)
            markers += sim_hash(out->config_resources.v[i].resource_name);
        w->read_end = judge_check_read(&w->judge, markers);
    }
}

/* ---- the operator ---- */

static bool is_weir_down(void *node)
{
    struct weir_node *n = node;

    if (n->io && !sim_up(n->s, n->id)) {
        tally_add(TALLY_takeover_crashes_in_a_file_call, 1);
        weir_node_crash(n, SIM_PROCESS);
    }
    return !n->io || (!sim_paused(n->s, n->id) && weir_node_over(n));
}

/* Kills whichever program runs. */
static void kill_program(struct world *w, int i)
{
    judge_check_disks(&w->judge);
    fault_over(w->s, i);
    if (i <= w->n)
        kafka_stop(&w->kafka.v[i]);
    weir_node_crash(w->nodes[i], one_in(w, 2) ? SIM_POWER : SIM_PROCESS);
}

static void switch_to_kafka(struct world *w, int i)
{
    kill_program(w, i);
    judge_on_start(&w->judge, i);
    kafka_start(&w->kafka.v[i]);
    w->needs_permission[i] = true;
}

struct machine {
    struct world *w;
    int id;
    struct io *io;
    enum err err;
    uint64_t files_hash;
};

static void hash_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct machine *m = arg;
    struct log_tree *t = &m->w->tree;

    m->files_hash +=
        sim_hash(SLICE(path)) ^ (is_dir ? 0 : sim_hash(log_tree_read_file(t, &t->arena, m->id, path)));
}

static void start_without_permission(struct world *w, int i)
{
    struct machine before = {.w = w, .id = i}, after = before;
    struct weir_node *n = w->nodes[i];

    sim_files(w->s, i, METADATA_LOG, hash_file, &before);
    weir_node_start(n);
    SIM_CHECK(sim_run(w->s, is_weir_down, n, FINISH_SECONDS * NS_PER_S),
              "node %d runs without the permission", i);
    sim_files(w->s, i, METADATA_LOG, hash_file, &after);
    SIM_CHECK(before.files_hash == after.files_hash, "node %d changes Kafka's files without the permission",
              i);
    tally_add(TALLY_takeover_refusals, strstr(n->text, "weir migrate take-over") != NULL);
}

static void run_take_over_command(struct loop *loop, void *arg)
{
    struct machine *m = arg;
    struct quorum_settings settings = {.dir = METADATA_DIR,
                                       .node_id = m->id,
                                       .fixed = !m->w->tree.is_dynamic,
                                       .joins = !(m->w->tree.root.voters >> m->id & 1),
                                       .directory_id = m->w->kafka.v[m->id].directory_id,
                                       .segment_bytes = 1 << 20,
                                       .segment_ms = INT32_MAX};
    const struct takeover_permission permission = {.n_without = m->w->absent > 0, .without = {m->w->absent}};
    struct takeover_report report;

    for (int i = 1; i <= m->w->n && settings.fixed; i++)
        settings.voters[settings.n_voters++] = i;
    m->err = takeover_permit(m->io, &settings, &permission, &report);
}

/* Returns false if the command fails or is killed. */
static bool give_permission(struct world *w, int i)
{
    struct machine m = {.w = w, .id = i, .io = sim_node(w->s, i)};

    w->judge.excused |= 1u << w->absent;
    if (!sim_call(w->s, m.io, LOOP_DISK, run_take_over_command, &m))
        return false;
    sim_note(w->s, "node %d: weir migrate take-over, without %d: %s", i, w->absent, err_text(m.err));
    sim_crash(w->s, i, one_in(w, 4) ? SIM_POWER : SIM_PROCESS);
    return m.err == E_OK || m.err == E_EXISTS;
}

static void fail_a_file_call(struct world *w, int i, int within)
{
    enum sim_fault fault = one_in(w, 2) ? SIM_CRASH_PROCESS : SIM_CRASH_POWER;

    if (one_in(w, 6))
        fault = one_in(w, 2) ? SIM_FULL : SIM_EIO;
    sim_fail_at(w->s, i, random_up_to(w, within), fault);
}

static void switch_to_weir(struct world *w, int i, bool with_faults)
{
    if (!is_weir_down(w->nodes[i]))
        return;
    if (i <= w->n && w->kafka.v[i].io) {
        kill_program(w, i);
        if (with_faults && one_in(w, 8))
            start_without_permission(w, i);
    }
    if (with_faults && one_in(w, 4))
        fail_a_file_call(w, i, 300);
    if (i <= w->n && (w->needs_permission[i] || one_in(w, 8)) && !give_permission(w, i))
        return;
    w->needs_permission[i] = false;
    judge_on_start(&w->judge, i);
    weir_node_start(w->nodes[i]);
    for (int k = 0; k < trace_logger_count(); k++)
        if (strcmp(trace_logger_name(k), "metadata") == 0) /* for the lines about images */
            trace_logger_set(io_trace(w->nodes[i]->io), k, TRACE_TRACE);
}

/* ---- phases ---- */

static void cause_fault(struct world *w, int i)
{
    bool runs_weir = !is_weir_down(w->nodes[i]);

    switch (sim_below(w->s, 12)) {
    case 0:
    case 1:
        (void)fault_cut(w->s, i, w->broker);
        break;
    case 2:
        fault_link_slow(w->s, i, w->broker);
        break;
    case 3:
        fault_resets(w->s, i, w->broker);
        break;
    case 4:
        if (sim_up(w->s, i) && !sim_paused(w->s, i) && !(runs_weir && w->nodes[i]->stopped))
            sim_pause(w->s, i, true);
        break;
    case 5:
        if (runs_weir && !sim_paused(w->s, i))
            weir_node_stop(w->nodes[i]);
        break;
    case 6:
        if (runs_weir)
            (one_in(w, 2) ? fault_disk_fill : fault_disk_slow)(w->s, i);
        break;
    case 7:
    case 8:
        if (runs_weir)
            fail_a_file_call(w, i, 40);
        break;
    default:
        kill_program(w, i);
    }
}

static int64_t count_file_calls(const struct world *w)
{
    int64_t calls = 0;

    for (int i = 1; i <= w->n; i++)
        calls += sim_file_calls(w->s, i);
    return calls;
}

static bool has_made_file_calls(void *arg)
{
    const struct world *w = arg;

    return count_file_calls(w) >= w->goal;
}

/* A round ends after some file calls, so that most faults hit a node in the middle of its work. The `late` machine keeps Kafka, or stays
 * down. The phase may end at any step of the takeover. */
static void move_to_weir(struct world *w)
{
    int late = one_in(w, 3) ? random_up_to(w, w->n) : 0, fault_rarity = random_up_to(w, 5);

    w->absent = one_in(w, 2) ? late : 0;
    if (late && w->kafka.v[late].io && !sim_paused(w->s, late) && one_in(w, 2))
        sim_pause(w->s, late, true);
    for (int rounds = random_up_to(w, 24); rounds > 0; rounds--) {
        if (one_in(w, 3))
            sim_heal(w->s);
        for (int i = 1; i <= w->broker; i++) {
            if (one_in(w, i == late ? 20 : 4))
                fault_over(w->s, i);
            if (i != late && !one_in(w, 3))
                switch_to_weir(w, i, true);
        }
        kafka_run(&w->kafka, 10);
        w->goal = count_file_calls(w) + random_up_to(w, 50 * w->n);
        (void)sim_run(w->s, has_made_file_calls, w, NS_PER_S);
        judge_check_disks(&w->judge);
        if (one_in(w, fault_rarity))
            cause_fault(w, random_up_to(w, w->broker));
    }
}

/* On the other machines weir goes on, or is killed. */
static void move_to_kafka(struct world *w, bool everywhere)
{
    sim_heal(w->s);
    for (int i = 1; i <= w->n; i++) {
        if (everywhere || !one_in(w, 3))
            switch_to_kafka(w, i);
        else if (one_in(w, 2))
            kill_program(w, i);
    }
    for (int rounds = (int)sim_below(w->s, 12); rounds > 0 || !w->tree.committed->metadata_version;
         rounds--) {
        switch_to_weir(w, w->broker, false);
        kafka_run(&w->kafka, random_up_to(w, 20 * w->n));
        (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, 400 * NS_PER_MS));
    }
    judge_check_disks(&w->judge);
    for (int i = 1; i <= w->n; i++)
        w->had_empty_log |= !w->tree.is_dynamic && w->judge.logs[i].last->end == 0;
}

static bool has_stored_a_marker(void *arg)
{
    const struct world *w = arg;

    return w->marker_stored > w->goal;
}

static bool have_all_caught_up(void *arg)
{
    const struct world *w = arg;

    for (int i = 1; i <= w->n; i++)
        if (i != w->absent && (!w->nodes[i]->ready || w->judge.image_ends[i] < w->goal))
            return false;
    return w->read_end >= w->goal;
}

/* Nodes that stop are started again, as by systemd. */
static void run_without_faults(struct world *w, bool (*is_reached)(void *arg), const char *failure)
{
    sim_heal(w->s);
    for (int seconds = 0; seconds < FINISH_SECONDS; seconds++) {
        for (int i = 1; i <= w->broker; i++) {
            fault_over(w->s, i);
            if (i != w->absent)
                switch_to_weir(w, i, false);
        }
        if (sim_run(w->s, is_reached, w, NS_PER_S))
            return;
    }
    for (int i = 1; i <= w->broker; i++)
        fprintf(stderr, "node %d: %s, image before offset %lld; last stop: %s\n", i,
                w->nodes[i]->ready ? "ready" : "not ready", (long long)w->judge.image_ends[i],
                w->nodes[i]->text);
    SIM_CHECK(false, "%s, without node %d", failure, w->absent);
}

/* With `without_one`, one machine stays down, if every log has enough voters for that. */
static void finish_takeover(struct world *w, bool without_one)
{
    sim_calm(w->s);
    judge_check_disks(&w->judge);
    for (int i = 1; i <= w->n; i++)
        without_one &= __builtin_popcount(w->judge.logs[i].last->voters) >= 3 && !w->had_empty_log;
    w->absent = without_one ? random_up_to(w, w->n) : 0;
    sim_note(w->s, "the faults end; absent: %d", w->absent);
    for (int i = 1; i <= w->n && without_one; i++) {
        kill_program(w, i);
        w->needs_permission[i] = true;
    }
    w->goal = w->markers_sent;
    run_without_faults(w, has_stored_a_marker, "weir's controllers store nothing");
    w->goal = w->tree.committed->end;
    run_without_faults(w, have_all_caught_up, "a node doesn't catch up");
    tally_add(TALLY_takeover_finished_without_a_voter, without_one);
}

/* ---- the world ---- */

static void create_nodes(struct world *w)
{
    struct arena *a = &w->tree.arena;
    bool is_dynamic = w->tree.is_dynamic, is_combined = one_in(w, 6);
    const char *quorum = is_dynamic ? "controller.quorum.bootstrap.servers=" : "controller.quorum.voters=";
    const char *sets[8] = {"controller.quorum.voters=", "controller.quorum.bootstrap.servers="};
    int n = 2;

    for (int i = 1; i <= w->n; i++)
        quorum = arena_printf(a, "%s%s%s10.0.0.%d:%d", quorum, i > 1 ? "," : "",
                              is_dynamic ? "" : arena_printf(a, "%d@", i), i, WEIR_NODE_CONTROL_PORT);
    sets[is_dynamic] = quorum;
    sets[n++] =
        arena_printf(a, "metadata.log.max.record.bytes.between.snapshots=%d", 500 + random_up_to(w, 5000));
    sets[n++] = arena_printf(a, "metadata.log.segment.ms=%d", 500 + random_up_to(w, 10000));
    sets[n++] = arena_printf(a, "metadata.max.retention.bytes=%d", one_in(w, 2) ? -1 : random_up_to(w, 2000));
    for (int i = 1; i <= w->n; i++) {
        sets[n] = arena_printf(a, "advertised.listeners=PLAINTEXT://10.0.0.%d:%d,CONTROLLER://10.0.0.%d:%d",
                               i, WEIR_NODE_PORT, i, WEIR_NODE_CONTROL_PORT);
        w->nodes[i] = weir_node_new_as(w->s, i, is_combined ? WEIR_NODE_BOTH : WEIR_NODE_CONTROLLER, 1, sets,
                                       n + is_combined);
    }
    w->nodes[w->broker] = weir_node_new_as(w->s, w->broker, WEIR_NODE_BROKER, 1, sets, n);
}

void scenario_takeover(struct sim *s)
{
    static const int sizes[] = {1, 3, 3, 3, 3, 3, 5, 5};
    int n = sizes[sim_below(s, sizeof(sizes) / sizeof(sizes[0]))];
    struct world world = {.s = s,
                          .n = n,
                          .broker = n + 1,
                          .judge.kafka = &world.kafka,
                          .writer.port = WEIR_NODE_CONTROL_PORT},
                 *w = &world;
    bool is_dynamic = one_in(w, 2), is_standalone = is_dynamic && one_in(w, 3);
    struct io *clients = sim_node(s, CLIENTS);
    struct loop *loop = loop_start(clients, LOOP_NET, "clients");

    log_tree_init(&w->tree, s, is_standalone ? 2 : (2u << n) - 2, is_dynamic);
    create_nodes(w);
    kafka_format(&w->kafka, &w->tree, n);
    sim_log_hook_set(s, judge_on_line, &w->judge);
    sim_path_hook_set(s, judge_on_path, &w->judge);
    caller_start(&w->writer, s, clients, loop, n, write_markers);
    caller_start(&w->reader, s, clients, loop, w->broker, read_markers);
    for (int trip = 0, trips = random_up_to(w, 3); trip < trips; trip++) {
        move_to_kafka(w, trip == 0 || one_in(w, 3));
        move_to_weir(w);
        if (one_in(w, 3))
            finish_takeover(w, one_in(w, 2));
    }
    finish_takeover(w, false);
    if (one_in(w, 4)) /* every voter must really vote now */
        finish_takeover(w, true);
    for (int i = 1; i <= w->broker; i++)
        weir_node_crash(w->nodes[i], SIM_POWER);
    judge_check_disks(&w->judge);

    sim_crash(s, CLIENTS, SIM_PROCESS);
    caller_drop(&w->writer);
    caller_drop(&w->reader);
    for (int i = 1; i <= w->broker; i++)
        weir_node_drop(w->nodes[i]);
    log_tree_drop(&w->tree);
}
