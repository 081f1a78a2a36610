#include "three_nodes.h"
#include "faults.h"

enum { ROUNDS = 15 };
static const int64_t ROUND_NS = 3000000000;

void three_init(struct three *t, struct sim *s, int clients, const char *const *sets, int n_sets)
{
    static const char *const common[] = {
        "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093",
        "replica.lag.time.max.ms=3000"};
    enum { COMMON = sizeof(common) / sizeof(common[0]), SETS_MAX = 32 };
    const char *all[SETS_MAX];
    int n = 0;

    for (int i = 0; i < COMMON; i++)
        all[n++] = common[i];
    if (sim_below(s, 2))
        all[n++] = "broker.session.timeout.ms=4000";
    for (int i = 0; i < n_sets; i++)
        all[n++] = sets[i];
    *t = (struct three){.s = s, .clients = clients};
    for (int i = 1; i <= THREE; i++) {
        t->nodes[i] = weir_node_new_as(s, i, WEIR_NODE_BOTH, 1, all, n);
        weir_node_start(t->nodes[i]);
    }
}

struct bad_disks *three_new_bad_disks(struct three *t)
{
    t->weak = t->durable ? 0 : 1 + (int)sim_below(t->s, THREE);
    return bad_disks_new(t->s, t->nodes, THREE, t->weak);
}

void three_drop(struct three *t)
{
    for (int i = 1; i <= THREE; i++)
        weir_node_drop(t->nodes[i]);
}

static bool is_down(const struct three *t, int i)
{
    return !t->nodes[i]->io || (!sim_paused(t->s, i) && weir_node_over(t->nodes[i]));
}

void three_crash(struct three *t, int i)
{
    bool power = (t->durable || i == t->weak) && sim_below(t->s, 2);

    if (is_down(t, i))
        return;
    t->crashes++;
    weir_node_crash(t->nodes[i], power ? SIM_POWER : SIM_PROCESS);
}

void three_random_fault(struct three *t, int i)
{
    switch (sim_below(t->s, 8)) {
    case 0:
    case 1:
    case 2:
        three_crash(t, i);
        break;
    case 3:
        t->cuts++;
        (void)fault_cut(t->s, i, THREE);
        break;
    case 4:
        fault_link_slow(t->s, i, THREE);
        break;
    case 5:
        fault_resets(t->s, i, t->clients);
        break;
    case 6:
        if (is_down(t, i) || t->nodes[i]->stopped)
            break;
        t->pauses++;
        sim_pause(t->s, i, true);
        break;
    default:
        if (!is_down(t, i) && !sim_paused(t->s, i))
            weir_node_stop(t->nodes[i]);
    }
}

void three_heal(struct three *t, bool all)
{
    if (all || sim_below(t->s, 2))
        sim_heal(t->s);
    for (int i = 1; i <= THREE; i++) {
        if (all || sim_below(t->s, 2))
            fault_over(t->s, i);
        if ((all || sim_below(t->s, 3)) && is_down(t, i))
            weir_node_start(t->nodes[i]);
    }
}

void three_run_faults(struct three *t, struct bad_disks *injector)
{
    int lasting_from = (int)sim_below(t->s, 2 * ROUNDS);
    struct lasting_fault lasting = {0};

    for (int round = 0; round < ROUNDS; round++) {
        three_heal(t, false);
        lasting_fault_renew(t->s, &lasting);
        if (round == lasting_from)
            lasting = lasting_fault_begin_random(t->s, THREE);
        (void)sim_run(t->s, NULL, NULL, (int64_t)sim_below(t->s, (uint64_t)ROUND_NS));
        if (injector && sim_below(t->s, 2))
            bad_disks_damage(injector);
        three_random_fault(t, 1 + (int)sim_below(t->s, THREE));
    }
    t->lasting_faults += lasting.node != 0;
    lasting_fault_end(t->s, &lasting);
}

bool three_run_healed(struct three *t, bool (*reached)(void *arg), void *arg, int64_t seconds)
{
    for (int64_t end = sim_now(t->s) + seconds * NS_PER_S; sim_now(t->s) <= end;) {
        three_heal(t, true);
        if (sim_run(t->s, reached, arg, ROUND_NS))
            return true;
    }
    return false;
}
