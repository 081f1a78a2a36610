#include "cluster/stop_guard.h"
#include "base/reason.h"
#include "base/text/text.h"

struct entry {
    struct slice text;
    int64_t id, epoch, time_ms;
    bool is_late;
};

struct guard {
    const struct view *v;
    int32_t node;
    /* The other nodes in the queue, in its order. The first `n_ahead` are ahead of `node`. */
    int32_t queued[ROLL_NODES_MAX];
    int n_queued, n_ahead;
    int n_stopping;  /* how many of these nodes run, and haven't waited in vain */
    int32_t awaited; /* the node that `why` names, or -1 */
    char *why;
};

/* ---- the queue ---- */

static bool cut_number(struct slice *text, int64_t limit, int64_t *out)
{
    struct slice number;

    return slice_cut(text, ':', &number) && slice_int(number, 0, limit, out);
}

/* Takes the next entry off the queue, and skips any text that is no entry. Returns false at the end. */
static bool next_entry(struct slice *queue, struct entry *out)
{
    for (struct slice text; slice_cut(queue, ',', &text);) {
        out->text = text = slice_trim(text);
        if (cut_number(&text, INT32_MAX, &out->id) && cut_number(&text, INT64_MAX, &out->epoch) &&
            cut_number(&text, INT64_MAX, &out->time_ms)) {
            out->is_late = slice_is(text, "late");
            return true;
        }
    }
    return false;
}

/* Finds the last entry of this process of the broker. Returns false if there is none, or it has expired. */
static bool find_valid_entry(const struct view *v, struct slice queue, const struct view_broker *b,
                             struct entry *out)
{
    bool is_found = false;

    for (struct entry e; next_entry(&queue, &e);)
        if (e.id == b->id && e.epoch == b->epoch) {
            *out = e;
            is_found = true;
        }
    /* An entry from the future was made under a controller whose clock was wrong, and must end too. */
    return is_found && max(v->now_ms, out->time_ms) - min(v->now_ms, out->time_ms) <= STOP_ENTRY_LIFETIME_MS;
}

bool stop_queue_has(const struct view *v, struct slice queue, const struct view_broker *b)
{
    return find_valid_entry(v, queue, b, &(struct entry){0});
}

const char *stop_queue_entry(struct arena *a, const struct view *v, const struct view_broker *b, bool is_late)
{
    return arena_printf(a, "%d:%lld:%lld%s", b->id, (long long)b->epoch, (long long)v->now_ms,
                        is_late ? ":late" : "");
}

const char *stop_queue_old_entries(struct arena *a, struct slice queue, const struct view_broker *b,
                                   bool keeps_place)
{
    const char *old = "";

    for (struct entry e; next_entry(&queue, &e);) {
        if (e.id != b->id)
            continue;
        if (!keeps_place)
            old = arena_printf(a, "%s%s%.*s", old, *old ? "," : "", STR(e.text));
        keeps_place = false;
    }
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
    struct slice rest = queue;

    for (struct entry e; next_entry(&rest, &e) && g->n_queued < ROLL_NODES_MAX;) {
        const struct view_broker *b = view_broker(g->v, (int32_t)e.id);
        struct entry last = {0};

        if (!b || b->epoch != e.epoch || !find_valid_entry(g->v, queue, b, &last))
            continue;
        if (b->id == g->node) {
            is_ahead = false;
        } else if (!ids_has((struct ids){g->queued, g->n_queued}, b->id)) {
            g->queued[g->n_queued++] = b->id;
            g->n_ahead += is_ahead;
            g->n_stopping += is_running(g->v, b->id) && !last.is_late;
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
    return ids_has((struct ids){g->queued, g->n_ahead}, id) ? "stops first" : NULL;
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
    g->awaited = awaited;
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
    g->awaited = awaited;
    return fail_because(g->why, ROLL_WHY_MAX,
                        "node %d, which %s: partition %.*s-%d has too few in-sync replicas without both",
                        awaited, find_absence(g, awaited) ?: "isn't in sync yet", STR(p->topic), p->id);
}

enum stop_verdict stop_guard_decide(const struct view *v, struct slice queue, int32_t node,
                                    struct stop_obstacle *out)
{
    struct guard g = {.v = v, .node = node, .awaited = -1, .why = out->why};

    read_queue(&g, queue);

    bool is_harmless = can_quorum_spare_node(&g);

    for (int i = 0; is_harmless && i < v->n_partitions; i++)
        is_harmless = can_partition_spare_node(&g, &v->partitions[i]);
    if (is_harmless)
        return STOP_IS_HARMLESS;

    const struct ids behind = {g.queued + g.n_ahead, g.n_queued - g.n_ahead};

    out->node_behind = ids_has(behind, g.awaited) ? g.awaited : -1;
    return are_most_nodes_stopping(&g) ? STOP_IS_OF_WHOLE_CLUSTER : STOP_SHOULD_WAIT;
}
