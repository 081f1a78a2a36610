#include "cluster/stop_guard.h"
#include "base/reason.h"
#include "base/text/text.h"

struct entry {
    int64_t id, epoch;
};

struct guard {
    const struct view *v;
    int32_t node;
    /* The other running nodes in the queue, in its order. The first `n_ahead` are ahead of `node`. */
    int32_t stopping[ROLL_NODES_MAX];
    int n_stopping, n_ahead;
    char *why;
};

/* ---- the queue ---- */

/* Takes the next entry off the queue, and skips any text that is no entry. Returns false at the end. */
static bool next_entry(struct slice *queue, struct entry *out)
{
    for (struct slice text, id; slice_cut(queue, ',', &text);) {
        const bool has_id = slice_cut(&text, ':', &id) && slice_int(slice_trim(id), 0, INT32_MAX, &out->id);

        if (has_id && slice_int(text, 0, INT64_MAX, &out->epoch))
            return true;
    }
    return false;
}

const char *stop_queue_entry(struct arena *a, const struct view_broker *b)
{
    return arena_printf(a, "%d:%lld", b->id, (long long)b->epoch);
}

const char *stop_queue_old_entries(struct arena *a, struct slice queue, const struct view_broker *b)
{
    const char *old = "";

    for (struct entry e; next_entry(&queue, &e);)
        if (e.id == b->id && e.epoch != b->epoch)
            old = arena_printf(a, "%s%s%d:%lld", old, *old ? "," : "", b->id, (long long)e.epoch);
    return old;
}

/* Only the controller's word counts, and not whether the broker has responded to the caller. A broker that has
 * just restarted with another password of admin refuses the caller, and yet serves its clients. */
static bool is_running(const struct view *v, int32_t id)
{
    return (view_broker(v, id) || view_voter(v, id)) && !roll_is_node_down(v, id);
}

static void read_queue(struct guard *g, struct slice queue)
{
    const struct view_broker *self = view_broker(g->v, g->node);
    /* The nodes in the queue don't rely on a fenced broker, and may be waiting for its restart. So such a
     * broker goes before all of them. */
    bool is_ahead = !self || !self->fenced;

    for (struct entry e; next_entry(&queue, &e) && g->n_stopping < ROLL_NODES_MAX;) {
        const struct view_broker *b = view_broker(g->v, (int32_t)e.id);

        if (!b || b->epoch != e.epoch)
            continue;
        if (b->id == g->node) {
            is_ahead = false;
        } else if (is_running(g->v, b->id) && !ids_has((struct ids){g->stopping, g->n_stopping}, b->id)) {
            g->stopping[g->n_stopping++] = b->id;
            g->n_ahead += is_ahead;
        }
    }
}

/* ---- the decision ---- */

static bool are_most_nodes_stopping(const struct guard *g)
{
    int running = 1; /* the node itself, which is stopping too */

    for (const struct view_broker *b = g->v->brokers; b < g->v->brokers + g->v->n_brokers; b++)
        running += b->id != g->node && is_running(g->v, b->id);
    /* One node alone is no majority, even if it is the last broker beside separate controllers. */
    return g->n_stopping > 0 && g->n_stopping + 1 > running / 2;
}

/* Returns why another node can't stand in for the stopping node, or NULL if it can. */
static const char *find_absence(struct guard *g, int32_t id)
{
    if (!is_running(g->v, id))
        return "is down";
    return ids_has((struct ids){g->stopping, g->n_ahead}, id) ? "stops first" : NULL;
}

static bool can_quorum_spare_node(struct guard *g)
{
    const struct view *v = g->v;
    int32_t awaited = -1;
    int others = 0;

    if (!view_voter(v, g->node) || v->n_voters == 1)
        return true;
    /* A voter with a new disk leaves the quorum for a while. In a cluster of two, no third voter will come. */
    if (v->n_voters == 2)
        return v->n_brokers <= 2 ||
               fail_because(g->why, ROLL_WHY_MAX, "a third voter: the quorum has no majority without node %d",
                            g->node);
    for (const struct view_voter *voter = v->voters; voter < v->voters + v->n_voters; voter++) {
        if (voter->id == g->node)
            continue;
        if (find_absence(g, voter->id))
            awaited = voter->id;
        else
            others++;
    }
    if (others > v->n_voters / 2)
        return true;
    return fail_because(g->why, ROLL_WHY_MAX, "node %d, which %s: the quorum has no majority without both",
                        awaited, find_absence(g, awaited));
}

static bool can_partition_spare_node(struct guard *g, const struct view_partition *p)
{
    const struct view_replica *own = view_replica(p, g->node);
    int32_t awaited = -1;
    int others = 0;

    if (!own || !own->in_sync || roll_makes_unavailable(p, g->node))
        return true;
    for (const struct view_replica *r = p->v; r < p->v + p->n; r++) {
        if (r == own)
            continue;
        if (r->in_sync && !find_absence(g, r->broker))
            others++;
        else if (awaited < 0 || !r->adding)
            awaited = r->broker;
    }
    if (others >= view_needed_replicas(p) || awaited < 0)
        return true;
    return fail_because(g->why, ROLL_WHY_MAX,
                        "node %d, which %s: partition %.*s-%d has too few in-sync replicas without both",
                        awaited, find_absence(g, awaited) ?: "isn't in sync yet", STR(p->topic), p->id);
}

enum stop_verdict stop_guard_decide(const struct view *v, struct slice queue, int32_t node,
                                    char why[ROLL_WHY_MAX])
{
    struct guard g = {.v = v, .node = node, .why = why};

    read_queue(&g, queue);

    bool is_harmless = can_quorum_spare_node(&g);

    for (int i = 0; is_harmless && i < v->n_partitions; i++)
        is_harmless = can_partition_spare_node(&g, &v->partitions[i]);
    if (is_harmless)
        return STOP_IS_HARMLESS;
    return are_most_nodes_stopping(&g) ? STOP_IS_OF_WHOLE_CLUSTER : STOP_SHOULD_WAIT;
}
