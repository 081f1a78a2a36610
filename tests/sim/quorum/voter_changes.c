#include "voter_changes.h"
#include "base/check.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

struct change {
    struct quorum_change change;
    struct qnode *n;
    enum qchange what;
    int64_t pending_number; /* the number of the pending change; 0: a one-off request */
    bool leads, was_up;     /* the state of the affected node when the change was requested */
};

/* ---- pending changes ---- */

void voter_changes_add(struct qcluster *c, enum qchange what, int node, const struct uuid *directory)
{
    ASSERT(c->n_pending < PENDING_CHANGES_MAX);
    c->pending[c->n_pending++] = (struct pending_change){
        .number = ++c->last_change_number, .what = what, .node = node, .directory = *directory};
}

bool voter_changes_done(const struct qcluster *c)
{
    return c->n_pending == 0;
}

static void pending_remove_first(struct qcluster *c)
{
    c->n_pending--;
    memmove(c->pending, c->pending + 1, (size_t)c->n_pending * sizeof(c->pending[0]));
}

/* True if the change is made, perhaps by an earlier request that returned an error. */
static bool change_is_made(const struct change *x, enum err err)
{
    if (!err)
        return true;
    if (x->what == QCHANGE_REMOVE)
        return err == E_VOTER_NOT_FOUND;
    return err == E_DUPLICATE_VOTER && qvoters_votes(quorum_history_voters(x->n->history), x->change.node);
}

/* ---- results ---- */

static void count(const struct change *x, enum err err)
{
    const struct quorum_change *c = &x->change;
    struct qnode_tally *t = &x->n->cluster->tally;

    t->additions_late += c->kind == QUORUM_ADD && strstr(c->why, "catch up");
    t->transfers += c->kind == QUORUM_REMOVE && err == E_NOT_CONTROLLER && c->node == x->n->node;
    t->changes_refused += strstr(c->why, "under way") != NULL;
    t->removals_refused += strstr(c->why, "majority") != NULL;
    t->changes_at_0 += err == E_UNSUPPORTED_VERSION && x->what != QCHANGE_UPGRADE;
    if (err)
        return;
    t->additions += x->what == QCHANGE_ADD;
    t->removals += x->what == QCHANGE_REMOVE;
    t->removals_of_down += x->what == QCHANGE_REMOVE && !x->was_up;
    t->upgrades += x->what == QCHANGE_UPGRADE;
}

static void changed(struct quorum_change *c, enum err err)
{
    struct change *x = container_of(c, struct change, change);
    struct qnode *n = x->n;
    struct qcluster *cluster = n->cluster;

    n->changing--;
    sim_note(n->sim, "node %d: change %d of node %d: %s, %s", n->node, (int)x->what, c->node, err_text(err),
             c->why);
    if (!err)
        qvoters_acknowledged(quorum_history_voters(n->history), x->what, c->node, &c->directory_id);
    count(x, err);
    if (x->pending_number && cluster->n_pending > 0 && cluster->pending[0].number == x->pending_number &&
        change_is_made(x, err)) {
        cluster->tally.removals_of_leaders += cluster->pending[0].led && !err;
        cluster->tally.additions_of_new_disks += x->what == QCHANGE_ADD && !err;
        pending_remove_first(cluster);
    } else if (x->pending_number && cluster->n_pending > 0 &&
               cluster->pending[0].number == x->pending_number && cluster->pending[0].led &&
               err != E_NOT_CONTROLLER && err != E_REQUEST_TIMED_OUT) {
        pending_remove_first(cluster); /* the next leader has refused it */
    }
    /* The leader has handed over its leadership instead of removing itself, so ask the next leader. */
    if (x->what == QCHANGE_REMOVE && err == E_NOT_CONTROLLER && c->node == n->node && cluster->moves &&
        !x->pending_number && cluster->n_pending == 0) {
        voter_changes_add(cluster, x->what, c->node, &c->directory_id);
        cluster->pending[0].led = true;
    }
    heap_free(io_heap(n->io), x);
}

static void ask(struct qnode *n, enum qchange what, int node, const struct uuid *directory,
                int64_t pending_number)
{
    static const enum quorum_change_kind kinds[] = {
        [QCHANGE_ADD] = QUORUM_ADD, [QCHANGE_REMOVE] = QUORUM_REMOVE, [QCHANGE_UPGRADE] = QUORUM_UPGRADE};
    struct change *x = heap_alloc(io_heap(n->io), sizeof(*x));

    *x = (struct change){
        .change = {.kind = kinds[what], .node = node, .directory_id = *directory, .done = changed},
        .n = n,
        .what = what,
        .pending_number = pending_number,
        .was_up = node > n->cluster->n || sim_up(n->sim, node)};
    qvoters_asked(quorum_history_voters(n->history), what, node, directory, n->epoch);
    n->changing++;
    quorum_change(n->quorum, &x->change);
}

/* ---- random requests ---- */

/* Asks to add a node that doesn't exist. */
static void request_nonexistent_voter(struct qnode *n)
{
    struct uuid directory = n->settings.directory_id;

    directory.b[1] = (uint8_t)(1 + sim_below(n->sim, 200));
    ask(n, QCHANGE_ADD, n->cluster->n + 1, &directory, 0);
}

static void request_random_change(struct qnode *n)
{
    struct qcluster *c = n->cluster;
    struct quorum_view view = quorum_view(n->quorum);
    int node = 1 + (int)sim_below(n->sim, (uint64_t)c->n), at;

    switch (sim_below(n->sim, 8)) {
    case 0:
        request_nonexistent_voter(n);
        return;
    case 1: /* rarely while a lost disk is replaced: after the upgrade the leader doesn't do that by itself */
        if (!qvoters_all_vote(quorum_history_voters(n->history)) && sim_below(n->sim, 8))
            return;
        ask(n, QCHANGE_UPGRADE, n->node, &n->settings.directory_id, 0);
        return;
    case 2:
    case 3:
    case 4:
        if (c->nodes[node].settings.observes || qvoters_votes(quorum_history_voters(n->history), node))
            return; /* it is only a broker, or votes already */
        ask(n, QCHANGE_ADD, node, &c->nodes[node].settings.directory_id, 0);
        return;
    default:
        at = (int)sim_below(n->sim, (uint64_t)view.n_voters);
        if (view.n_voters > 1)
            ask(n, QCHANGE_REMOVE, view.voters[at], &view.progress[at].directory_id, 0);
    }
}

static void yield_run(struct msg *msg)
{
    struct qnode *n = container_of(msg, struct qnode, yield);

    n->yielding = false;
    if (n->leads && !n->stopping)
        ask(n, QCHANGE_REMOVE, n->node, &n->settings.directory_id, 0);
}

void voter_changes_hand_over(struct qnode *n)
{
    if (!n->io || !sim_up(n->sim, n->node) || n->yielding)
        return;
    n->yielding = true;
    loop_post(n->control, &n->yield, yield_run);
}

void voter_changes_tick(struct qnode *n)
{
    struct qcluster *c = n->cluster;
    const struct pending_change *w = &c->pending[0];

    if (!n->leads || c->quiet)
        return;
    if (c->n_pending > 0) {
        if (sim_below(n->sim, 4) == 0)
            ask(n, w->what, w->node, &w->directory, w->number);
    } else if (!c->moves) {
        if (sim_below(n->sim, 40))
            return;
        if (sim_below(n->sim, 3))
            request_nonexistent_voter(n);
        else /* the leader hands over its leadership, and the request isn't repeated */
            ask(n, QCHANGE_REMOVE, n->node, &n->settings.directory_id, 0);
    } else if (!c->still && sim_below(n->sim, 15) == 0) {
        request_random_change(n);
    }
}
