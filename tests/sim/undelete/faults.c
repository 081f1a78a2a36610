/* The faults of the scenario `undelete`. All are within the fault model of docs/guarantees.md. */
#include "log/dir/reserve.h"
#include "tests/sim/damage/stored_files.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "world.h"

enum { STEP_MS = 50, PATIENCE_S = 90 };
static const uint32_t ALL_NODES = ~UINT32_C(0);

/* ---- running ---- */

static void note_crash(struct undelete_world *w, int node, enum sim_crash how)
{
    undelete_ledger_note_crash(&w->ledger, node, how, w->is_durable);
    w->absent |= NODE_BIT(node);
}

static void start_nodes(struct undelete_world *w)
{
    for (int id = 1; id <= w->n; id++) {
        struct weir_node *node = w->nodes[id];

        if (node->io && !sim_up(w->s, id)) { /* sim_fail_at() has ended it */
            weir_node_crash(node, sim_crashed(w->s, id));
            note_crash(w, id, sim_crashed(w->s, id));
        }
        if (sim_paused(w->s, id) || !weir_node_over(node))
            continue;
        w->absent |= NODE_BIT(id);
        if (!(w->held_down & NODE_BIT(id)) && id != w->away_node) {
            sim_note(w->s, "FAULT node %d starts", id);
            weir_node_start(node);
            w->absent &= ~NODE_BIT(id);
        }
    }
}

void undelete_run(struct undelete_world *w, int64_t ns)
{
    for (; ns > 0; ns -= STEP_MS * NS_PER_MS) {
        start_nodes(w);
        (void)sim_run(w->s, NULL, NULL, min(ns, STEP_MS * NS_PER_MS));
    }
}

void undelete_run_a_moment(struct undelete_world *w)
{
    undelete_run(w, 1 + undelete_below(w, NS_PER_S >> undelete_below(w, 13)));
}

void undelete_await(struct undelete_world *w, const char *(*find)(struct undelete_world *w))
{
    const int64_t deadline = sim_now(w->s) + PATIENCE_S * NS_PER_S;

    for (const char *found; (found = find(w)); undelete_run(w, 2 * STEP_MS * NS_PER_MS))
        SIM_CHECK(sim_now(w->s) < deadline, "after %d s without faults, %s", PATIENCE_S, found);
}

static const char *find_unsettled_node(struct undelete_world *w)
{
    for (int id = 1; id <= w->n; id++) {
        const bool is_unfenced = w->ledger.unfenced & NODE_BIT(id);
        const bool serves = w->nodes[id]->ready && window_open(&w->ledger, 0, id).from == w->ledger.offset;

        if (id == w->away_node ? is_unfenced || w->nodes[id]->io : !is_unfenced || !serves)
            return arena_printf(&w->ledger.arena, "node %d hasn't settled", id);
    }
    return NULL;
}

void undelete_calm(struct undelete_world *w)
{
    const uint32_t away = w->away_node ? NODE_BIT(w->away_node) : 0;

    sim_note(w->s, "FAULT all faults end; node %d stays away", w->away_node);
    sim_heal(w->s);
    for (int id = 1; id <= w->n; id++)
        fault_over(w->s, id);
    w->held_down = 0;
    /* A node that was told to stop, or that has lost the controller, shows that only after a while. */
    if (w->ledger.troubled & ~away)
        undelete_run(w, max(sim_delayed_until(w->s) - sim_now(w->s), 0) + 2 * NS_PER_S);
    undelete_await(w, find_unsettled_node);
    w->ledger.troubled = away;
    w->ledger.short_of_space = 0;
}

/* ---- faults ---- */

static bool is_running(struct undelete_world *w, int id)
{
    return w->nodes[id]->io && sim_up(w->s, id) && !w->nodes[id]->stopped;
}

/* Returns true if the node has the only replica of some partition. The scenario creates no such partition on the weak node. But if all
 * logs of a partition are gone, `undelete --accept-loss` creates the partition anew on any node. */
static bool has_only_replica(const struct undelete_world *w, int id)
{
    for (const struct incarnation *t = w->ledger.all; t < w->ledger.all + w->ledger.n; t++)
        for (int i = 0; i < t->n_partitions && (t->gone_by == STILL || t->is_remembered); i++)
            if (t->partitions[i].replicas == NODE_BIT(id))
                return true;
    return false;
}

/* Without log.durable, weir promises nothing if a partition's only replica loses its power. */
static bool draw_power_cut(struct undelete_world *w, int id)
{
    const bool is_weak = id == w->weak_node && !has_only_replica(w, id);

    return (w->is_durable || is_weak) && undelete_below(w, 2);
}

static void crash(struct undelete_world *w, int id)
{
    const enum sim_crash how = draw_power_cut(w, id) ? SIM_POWER : SIM_PROCESS;

    if (!is_running(w, id))
        return;
    sim_note(w->s, "FAULT node %d %s", id, how == SIM_POWER ? "loses its power" : "is killed");
    weir_node_crash(w->nodes[id], how);
    note_crash(w, id, how);
    tally_add(how == SIM_POWER ? TALLY_undelete_power_cuts : TALLY_undelete_kills, 1);
}

static void stop(struct undelete_world *w, int id)
{
    if (!is_running(w, id) || sim_paused(w->s, id))
        return;
    sim_note(w->s, "FAULT node %d is stopped", id);
    undelete_ledger_note_fault(&w->ledger, NODE_BIT(id));
    weir_node_stop(w->nodes[id]);
    tally_add(TALLY_undelete_clean_stops, 1);
}

static void run_short_of_space(struct undelete_world *w, int id)
{
    sim_note(w->s, "FAULT node %d runs short of space", id);
    if (undelete_below(w, 2))
        fault_disk_fill(w->s, id);
    else /* no write is refused yet */
        sim_disk_limit(w->s, id, sim_disk_used(w->s, id) + LOG_KEEP_FREE_BYTES * 3 / 2);
    w->ledger.short_of_space |= NODE_BIT(id);
    undelete_ledger_note_harm(&w->ledger, id);
    tally_add(TALLY_undelete_short_disks, 1);
}

void undelete_fault(struct undelete_world *w)
{
    const int id = 1 + undelete_below(w, w->n);
    const int kind = undelete_below(w, 11);

    sim_note(w->s, "FAULT of kind %d at node %d", kind, id);
    undelete_ledger_note_fault(&w->ledger, NODE_BIT(id));
    if (undelete_below(w, 2))
        w->held_down ^= NODE_BIT(id);
    if (kind < 3) {
        crash(w, id);
    } else if (kind == 3) {
        stop(w, id);
    } else if (kind == 4 && is_running(w, id)) {
        sim_fail_at(w->s, id, 1 + undelete_below(w, 60),
                    draw_power_cut(w, id) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
    } else if (kind == 5) {
        (void)fault_cut(w->s, id, w->n);
        undelete_ledger_note_fault(&w->ledger, ALL_NODES);
    } else if (kind == 6 && is_running(w, id)) {
        sim_pause(w->s, id, !sim_paused(w->s, id));
    } else if (kind == 7) {
        fault_resets(w->s, id, UNDELETE_COMMAND_NODE);
    } else if (kind == 8 && w->has_little_space) {
        run_short_of_space(w, id);
    } else if (kind == 9) {
        fault_directory_slow(w->s, id, w->n_dirs);
    } else {
        sim_heal(w->s);
        fault_over(w->s, id);
    }
}

void undelete_take_node_away(struct undelete_world *w)
{
    if (w->away_node)
        return;
    const int id = 1 + undelete_below(w, w->n);

    sim_note(w->s, "FAULT node %d stays away", id);
    w->away_node = id;
    if (undelete_below(w, 3) || sim_paused(w->s, id))
        crash(w, id);
    else
        stop(w, id);
}

void undelete_restart_all(struct undelete_world *w)
{
    const bool is_clean = undelete_below(w, 3) == 0;

    for (int id = 1; id <= w->n; id++)
        (is_clean ? stop : crash)(w, id);
    tally_add(TALLY_undelete_restarts_of_all, 1);
}

/* Damages one file of a deleted topic, or all files of one of its logs. A consumer would get a batch with a
 * wrong offset before the broker notices, so a flipped bit hits only the end of a segment. */
void undelete_damage_kept_log(struct undelete_world *w)
{
    const int id = w->weak_node;
    const struct stored_files files = stored_files_list(w->s, &w->ledger.arena, id, DISKS_ROOT, "-delete/");

    if (files.n == 0)
        return;
    const char *path = files.v[undelete_below(w, files.n)].path;
    const char *dir = arena_str(&w->ledger.arena, slice_of(path, (size_t)(strrchr(path, '/') + 1 - path)));
    const int kind = undelete_below(w, 3);
    const int extent = undelete_below(w, 3); /* the file, all segments, or all files */

    each (file, files) {
        const int64_t size = sim_file_size(w->s, id, file->path);
        const bool is_segment = path_ends_with(file->path, ".log");
        const bool is_neighbour = strstr(file->path, dir) && (extent == 2 || (extent == 1 && is_segment));

        if (file->is_dir || (file->path != path && !is_neighbour))
            continue;
        sim_note(w->s, "FAULT damage of kind %d to %s on node %d", kind, file->path, id);
        if (kind == 0)
            (void)sim_file_remove(w->s, id, file->path);
        else if (kind == 1 && size > 0)
            (void)sim_file_cut(w->s, id, file->path, undelete_below(w, size));
        else if (size > 0)
            (void)sim_file_flip(w->s, id, file->path, is_segment ? size - 1 : undelete_below(w, size), 4);
    }
    undelete_ledger_note_harm(&w->ledger, id);
    tally_add(TALLY_undelete_damaged_logs, 1);
}
