/* Which nodes are away, and whether an election may go on without them: exception 2 of ledger.h. */
#include "ledger_internal.h"

static const int64_t COMMIT_NS = 1000000000; /* from the controller's decision until the ledger sees it */

void ledger_note_unreachable(struct ledger *l, uint32_t nodes)
{
    l->unreachable = nodes;
}

void ledger_note_stop(struct ledger *l, int node)
{
    l->presence[node].stopped_life = l->view->nodes[node]->lives;
}

void ledger_see_absences(struct ledger *l)
{
    const int64_t now = sim_now(l->s), patience = l->rules.election_timeout_ns - l->rules.return_ns;

    l->absent = l->unreachable;
    for (int node = 1; node <= l->view->n; node++) {
        struct presence *p = &l->presence[node];
        const bool is_offline = bad_disks_has_offline_dir(l->disks, node);

        if (!(l->running & NODE_BIT(node)) || is_offline)
            l->absent |= NODE_BIT(node);
        if (l->absent & NODE_BIT(node))
            l->absent_ns[node] = now;
        if (l->absent & NODE_BIT(node) || p->stopped_life == l->view->nodes[node]->lives) {
            if (is_offline || now - p->heard_ns >= patience)
                p->late_ns = now;
        } else if (now - l->absent_ns[node] >= l->rules.return_ns) {
            p->heard_ns = now;
        }
    }
}

uint32_t ledger_find_late_nodes(const struct ledger *l, const struct account *a)
{
    int64_t due = a->leaderless_ns + l->rules.election_timeout_ns;
    uint32_t late = 0;

    if (a->state.leader > 0 || sim_now(l->s) < due - COMMIT_NS)
        return 0;
    for (int node = 1; node <= l->view->n; node++)
        late |= l->presence[node].late_ns + l->rules.return_ns >= due ? NODE_BIT(node) : 0;
    return late;
}
