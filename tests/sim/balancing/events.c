/* What happens to the cluster of the scenario `balancing`: brokers come and go, and there are faults. */
#include "judge.h"
#include "tests/sim/replicas/copies.h"

enum { ROUNDS = 5 };
static const uint32_t VOTERS = NODE_BIT(VIEW_VOTERS + 1) - NODE_BIT(1);

/* ---- brokers come and go ---- */

bool events_add_broker(struct world *w)
{
    if (w->joined == w->n)
        return false;
    w->view->absent &= ~NODE_BIT(++w->joined);
    sim_note(w->s, "OPERATOR adds broker %d", w->joined);
    tally_add(TALLY_balancing_brokers_added, 1);
    weir_node_start(w->nodes[w->joined]);
    return true;
}

/* The brokers without which enough brokers, and all racks, would stay. */
static uint32_t find_dispensable(const struct world *w)
{
    const uint32_t staying = balancing_staying(w);
    uint32_t nodes = 0;

    for (int i = 1; i <= w->n && count_nodes(staying) > REPLICAS; i++)
        if (staying & ~NODE_BIT(i) & balancing_rack(w, w->rack[i]))
            nodes |= NODE_BIT(i);
    return nodes & staying;
}

bool events_mark_leaving(struct world *w)
{
    const int node = w->lost && draw(w, 0, 1) ? w->lost : balancing_draw_node(w, find_dispensable(w));

    w->leaving |= node ? NODE_BIT(node) : 0;
    return node;
}

static void remove_machine(struct world *w, int node)
{
    w->view->absent |= NODE_BIT(node);
    weir_node_crash(w->nodes[node], SIM_POWER);
    sim_disk_new(w->s, node);
}

void events_retire_empty_brokers(struct world *w)
{
    const int node = balancing_draw_node(w, w->leaving & balancing_present(w) & ~VOTERS &
                                                ~balancing_holders(w) & ~bad_disks_nodes(w->injector));

    if (!node || !judge_is_leaving(w->judge, node))
        return;
    sim_note(w->s, "OPERATOR stops broker %d, which is empty", node);
    balancing_stop(w, node);
    if (!(balancing_holders(w) & NODE_BIT(node)))
        remove_machine(w, node);
}

/* The brokers that are in an ISR of at most that size. */
static uint32_t find_isr_members(struct world *w, int size)
{
    const struct placement all = balancing_partitions(w, &w->arena);
    uint32_t nodes = 0;

    for (int i = 0; i < all.n; i++)
        if (all.v[i].state.isr.n <= size)
            nodes |= all.v[i].state.isr.n < 2 ? all.v[i].replicas : all.v[i].isr;
    return nodes;
}

/* Returns true if the metadata still counts the broker's disk as a copy of some partition's committed records. */
static bool is_counted_as_copy(struct world *w, int broker)
{
    const struct placement all = balancing_partitions(w, &w->arena);

    for (int i = 0; i < all.n; i++)
        if (ids_has(all.v[i].state.last_elr, broker))
            return true;
    return find_isr_members(w, w->n) & NODE_BIT(broker);
}

/* That is a bad disk too, so it waits for its turn. The turn ends when no partition counts on that disk. */
bool events_lose_broker(struct world *w)
{
    const uint32_t fit = (find_dispensable(w) | w->leaving) & balancing_present(w) & ~VOTERS;

    if (w->lost || bad_disks_nodes(w->injector) || (w->weak && !w->nodes[w->weak]->ready) ||
        !(w->lost = balancing_draw_node(w, fit & ~find_isr_members(w, 2))))
        return false;
    sim_note(w->s, "FAULT: broker %d is lost for good", w->lost);
    tally_add(TALLY_balancing_brokers_lost, 1);
    events_heal(w);
    remove_machine(w, w->lost);
    /* Its last heartbeat and fetch may still be on their way, and bring it back into an ISR. */
    for (int i = 0; i == 0 || broker_is_unfenced(w->image, w->lost) || is_counted_as_copy(w, w->lost); i++) {
        SIM_CHECK(i < 400, "the partitions don't get over the loss of broker %d", w->lost);
        balancing_start_nodes(w);
        balancing_run(w, 250);
    }
    return true;
}

/* It stays down for longer than a broker may. Without racks, all brokers but two voters go. */
static void lose_zone(struct world *w)
{
    w->held =
        w->racks ? balancing_rack(w, draw(w, 1, w->racks)) : ~VOTERS | NODE_BIT(draw(w, 1, VIEW_VOTERS));
    sim_note(w->s, "FAULT: a zone is lost");
    tally_add(TALLY_balancing_zones_lost, 1);
    for (int i = 1; i <= w->n; i++)
        if (w->held & NODE_BIT(i))
            balancing_kill(w, i);
    balancing_run(w, (int)(w->replace_after_ns / NS_PER_MS) + 4000);
    w->held = 0;
}

/* Gives the balancer something to do. */
static void change_cluster(struct world *w)
{
    w->mode = draw(w, 0, 5) ? "on" : draw(w, 0, 1) ? "off" : "propose";
    if (draw(w, 0, 2) == 0)
        events_retire_empty_brokers(w);
    if ((draw(w, 0, 3) == 0 && events_add_broker(w)) || (draw(w, 0, 2) && events_mark_leaving(w)))
        return;
    if (w->leaving & balancing_present(w))
        w->leaving &= w->view->absent;
    else
        (void)events_add_broker(w);
}

/* ---- faults ---- */

static void roll(struct world *w)
{
    tally_add(TALLY_balancing_rolls, 1);
    for (int i = 1; i <= w->joined; i++) {
        balancing_stop(w, i);
        balancing_start_nodes(w);
        (void)sim_run(w->s, weir_node_up, w->nodes[i], 2 * NS_PER_S);
    }
}

/* The active controller and the brokers of a move are hit more often. */
static int draw_victim(struct world *w)
{
    const struct placement all = balancing_partitions(w, &w->arena);
    uint32_t nodes = NODE_BIT(judge_controller(w->judge));

    for (int i = 0; i < all.n; i++)
        nodes |= node_set_of(all.v[i].state.adding) | node_set_of(all.v[i].state.removing);
    return balancing_draw_node(w, balancing_present(w) & (draw(w, 0, 2) ? nodes : UINT32_MAX));
}

static void cause_fault(struct world *w)
{
    const int i = draw_victim(w), kind = draw(w, 0, 17);

    if (balancing_is_down(w, i) || w->nodes[i]->stopped)
        return;
    sim_note(w->s, "FAULT %d on node %d", kind, i);
    switch (kind) {
    case 0:
        sim_fail_at(w->s, i, draw(w, 1, 50), !w->weak || i == w->weak ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        break;
    case 1:
    case 2:
        (void)fault_cut(w->s, i, w->n);
        break;
    case 3:
        fault_link_slow(w->s, i, w->n);
        fault_resets(w->s, i, w->n);
        break;
    case 4:
        fault_disk_slow(w->s, i);
        break;
    case 5:
        sim_pause(w->s, i, true);
        break;
    case 6:
        fault_wall_jump(w->s, i);
        w->clock_jump_ns = sim_now(w->s);
        break;
    case 7:
        lasting_fault_end(w->s, &w->lasting);
        w->lasting =
            lasting_fault_begin(w->s, draw(w, 0, 1) ? LASTING_FULL : draw(w, 1, LASTING_KINDS - 1), i, w->n);
        w->filled |= w->lasting.kind == LASTING_FULL ? NODE_BIT(i) : 0;
        break;
    case 8:
        roll(w);
        break;
    case 9:
        lose_zone(w);
        break;
    case 10:
    case 11:
        (void)events_lose_broker(w);
        break;
    case 12:
        balancing_stop(w, i);
        break;
    default:
        tally_add(TALLY_balancing_controllers_killed_in_a_move,
                  i == judge_controller(w->judge) && judge_count_moves(w->judge));
        balancing_kill(w, i);
    }
}

static void end_short_faults(struct world *w)
{
    sim_heal(w->s);
    for (int i = 1; i <= w->n; i++)
        fault_over(w->s, i);
    lasting_fault_renew(w->s, &w->lasting);
    balancing_start_nodes(w);
}

/* A broker whose clock is an hour behind refuses records. */
void events_heal(struct world *w)
{
    lasting_fault_end(w->s, &w->lasting);
    end_short_faults(w);
    w->clock_jump_ns = sim_now(w->s);
    for (int i = 1; i <= w->n; i++)
        if (sim_up(w->s, i))
            sim_wall_jump(w->s, i, sim_wall_ms(w->s, CLIENTS_NODE) - sim_wall_ms(w->s, i));
}

/* The balancer pauses under most faults. So a round lets it begin first. */
void events_run(struct world *w)
{
    for (int round = 0; round < ROUNDS; round++) {
        change_cluster(w);
        for (int i = 0; i < 75 && judge_count_moves(w->judge) == 0; i++)
            balancing_run(w, 40);
        copies_note_tombstones(w->copies);
        for (int faults = draw(w, 1, 2); faults > 0; faults--) {
            balancing_run(w, draw(w, 0, 300));
            if (w->damages && draw(w, 0, 3) == 0)
                bad_disks_damage(w->injector);
            else if (w->damages && draw(w, 0, 5) == 0)
                bad_disks_damage_during_a_change(w->injector, NS_PER_S);
            cause_fault(w);
        }
        balancing_run(w, draw(w, 0, 2500));
        if (draw(w, 0, 4))
            end_short_faults(w);
    }
}
