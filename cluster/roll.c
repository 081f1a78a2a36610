#include "cluster/roll.h"
#include "base/check.h"
#include "base/reason.h"

enum {
    USUAL_WAIT_MS = 5000,
    /* Kafka's controllers admit a broker only when its old session has timed out, after 9 s. On the way back,
     * a JVM has to start too. */
    USUAL_REPLACEMENT_MS = 30000
};

/* Returns true for a new replica that a reassignment is still copying. The roll doesn't wait for such a
 * replica: nothing depends on it yet, and a throttled copy may take hours. */
static bool is_being_copied(const struct view_replica *r)
{
    return r->adding && !r->in_sync;
}

bool roll_makes_unavailable(const struct view_partition *p, int32_t node)
{
    const struct view_replica *own = view_replica(p, node);

    return own && !own->adding && view_count_settled(p) - 1 < view_needed_replicas(p);
}

/* Returns true if the roll replaces the program, and the broker is fenced. An interrupted roll has then
 * probably stopped this broker (rule 5 of roll.h). */
static bool is_half_replaced(const struct roll *r, const struct view *v, int32_t id)
{
    const struct view_broker *b = view_broker(v, id);

    return r->program && b && b->fenced;
}

/* Returns the next node to restart, or -1 if no node is left. That is the node with the lowest id, but the
 * active controller comes last, so that the roll causes only one election. */
static int32_t choose_next_node(const struct roll *r, const struct view *v)
{
    int32_t best = -1;

    for (int i = 0; i < r->n_left; i++) {
        int32_t id = r->left[i];

        if (is_half_replaced(r, v, id))
            return id;
        if (id != v->controller && (best < 0 || id < best))
            best = id;
    }
    return best < 0 && r->n_left > 0 ? v->controller : best;
}

static void mark_restarted(struct roll *r, int32_t id)
{
    for (int i = 0; i < r->n_left; i++)
        if (r->left[i] == id)
            r->left[i--] = r->left[--r->n_left];
}

int roll_order(const struct roll *r, const struct view *v, int32_t order[ROLL_NODES_MAX])
{
    struct roll rest = *r;
    int n = 0;

    while (rest.n_left > 0) {
        order[n] = choose_next_node(&rest, v);
        mark_restarted(&rest, order[n++]);
    }
    return n;
}

/* ---- may the node restart? ---- */

static bool is_voter_current(const struct view *v, const struct view_voter *voter)
{
    return v->now_ms - voter->caught_up_ms <= ROLL_SILENCE_MS;
}

bool roll_is_node_down(const struct view *v, int32_t node)
{
    const struct view_broker *b = view_broker(v, node);
    const struct view_voter *voter = view_voter(v, node);

    return (b && !b->controller_only && b->fenced) || (voter && !is_voter_current(v, voter));
}

/* Returns true if the quorum keeps a majority without this node, or if an exception of rule 2 of roll.h
 * applies. */
static bool quorum_allows_restart(const struct roll *r, const struct view *v, int32_t id,
                                  struct roll_step *out)
{
    const int voters = v->n_voters;
    int current = 0; /* the other voters that have all metadata */

    if (!view_voter(v, id))
        return true;
    for (int i = 0; i < voters; i++)
        current += v->voters[i].id != id && is_voter_current(v, &v->voters[i]);
    if (voters == 1 || (voters == 2 && r->allows_unavailable) || current > voters / 2)
        return true;
    if (voters == 2)
        return fail_because(
            out->why, sizeof(out->why),
            "the quorum has only two voters, and no majority without node %d (--allow-unavailable "
            "accepts that)",
            id);
    return fail_because(
        out->why, sizeof(out->why),
        "only %d of the %d other controllers have all metadata, and the quorum needs %d without node %d",
        current, voters - 1, voters / 2 + 1, id);
}

/* Returns true if each of the node's partitions keeps min.insync.replicas without the node. */
static bool partitions_allow_restart(const struct view *v, int32_t id, struct roll_step *out)
{
    for (int i = 0; i < v->n_partitions; i++) {
        const struct view_partition *p = &v->partitions[i];
        const struct view_replica *own = view_replica(p, id);

        if (!own || is_being_copied(own) || roll_makes_unavailable(p, id))
            continue;
        const int32_t others = view_count_in_sync(p) - own->in_sync;

        if (others >= view_needed_replicas(p))
            continue;
        return fail_because(out->why, sizeof(out->why),
                            "partition %.*s-%d has %d in-sync replicas without node %d, and needs %d",
                            STR(p->topic), p->id, others, id, view_needed_replicas(p));
    }
    return true;
}

/* While a roll replaces the program, the node waits for two kinds of brokers with which it shares a
 * partition. A broker that was already replaced must be back in the ISR. And a broker in the ISR must
 * respond, because it may have been killed a moment ago. */
static bool replaced_brokers_allow_restart(const struct roll *r, const struct view *v, int32_t id,
                                           struct roll_step *out)
{
    for (const struct view_partition *p = v->partitions; r->program && p < v->partitions + v->n_partitions;
         p++) {
        if (!view_replica(p, id))
            continue;
        for (const struct view_replica *other = p->v; other < p->v + p->n; other++) {
            const struct view_broker *b = view_broker(v, other->broker);

            if (!b || b->id == id)
                continue;
            const bool may_be_dead = other->in_sync && b->program == PROGRAM_UNKNOWN;
            const bool is_catching_up = !other->in_sync && b->program == r->program;

            if (!may_be_dead && !is_catching_up)
                continue;
            return fail_because(out->why, sizeof(out->why), "node %d, which has a replica of %.*s-%d too, %s",
                                b->id, STR(p->topic), p->id,
                                other->in_sync ? "doesn't respond" : "isn't in its ISR yet");
        }
    }
    return true;
}

/* ---- is the node back? ---- */

/* Returns true if the restarted broker's new process has registered (rules 3 to 5 of roll.h). */
static bool has_new_process(const struct roll *r, const struct view_broker *b, struct roll_step *out)
{
    const bool has_epochs = r->epoch >= 0 && b->epoch >= 0;

    if (r->program && b->program != r->program) {
        if (b->program)
            return fail_because(out->why, sizeof(out->why),
                                "node %d still runs %s, although --exec has ended", b->id,
                                node_program_name(b->program));
        return fail_because(out->why, sizeof(out->why), "node %d hasn't come back as %s", b->id,
                            node_program_name(r->program));
    }
    /* Kafka reports no broker epochs, so a roll that replaces the program can't compare them. */
    const bool can_compare_epochs = has_epochs && !r->program;

    if (can_compare_epochs ? b->epoch != r->epoch : r->from_new_process)
        return true;
    const bool is_old_process_alive = !r->program && !b->fenced && (has_epochs || b->program);

    return fail_because(out->why, sizeof(out->why), "node %d hasn't registered again%s", b->id,
                        is_old_process_alive ? ", and its old process still runs" : "");
}

/* Returns true if the node is back, as rule 3 of roll.h defines that. Otherwise out->why says what is
 * missing. */
static bool is_restarted_node_ready(const struct roll *r, const struct view *v, struct roll_step *out)
{
    const struct view_broker *b = view_broker(v, r->restarting);
    const struct view_voter *voter = view_voter(v, r->restarting);
    const struct view_broker unlisted = {.id = r->restarting, .epoch = -1, .fenced = true};

    if (r->is_broker && !has_new_process(r, b ? b : &unlisted, out))
        return false;
    if (r->is_voter && !voter)
        return fail_because(out->why, sizeof(out->why), "node %d hasn't become a voter again", r->restarting);
    const bool has_metadata = voter ? voter->caught_up_ms >= r->since_ms : b != NULL;

    if (!has_metadata)
        return fail_because(out->why, sizeof(out->why), "node %d hasn't caught up with the metadata",
                            r->restarting);
    if (b && b->fenced)
        return fail_because(out->why, sizeof(out->why), "node %d has registered, but is fenced",
                            r->restarting);
    for (int i = 0; i < v->n_partitions; i++) {
        const struct view_partition *p = &v->partitions[i];
        const struct view_replica *own = view_replica(p, r->restarting);

        if (!own || own->in_sync || is_being_copied(own))
            continue;
        return fail_because(out->why, sizeof(out->why),
                            "the replica of %.*s-%d on node %d isn't in the ISR yet", STR(p->topic), p->id,
                            r->restarting);
    }
    return true;
}

static bool may_restart(const struct roll *r, const struct view *v, int32_t id, struct roll_step *out)
{
    if (is_half_replaced(r, v, id))
        return true;
    return quorum_allows_restart(r, v, id, out) && partitions_allow_restart(v, id, out) &&
           replaced_brokers_allow_restart(r, v, id, out);
}

void roll_next(struct roll *r, const struct view *v, struct roll_step *out)
{
    *out = (struct roll_step){.action = ROLL_WAIT, .node = -1};
    if (r->restarting >= 0) {
        if (r->since_ms < 0)
            r->since_ms = v->now_ms;
        if (!is_restarted_node_ready(r, v, out))
            return;
        mark_restarted(r, r->restarting);
        r->restarting = -1;
    }
    if (r->n_left == 0) {
        out->action = ROLL_FINISHED;
        return;
    }
    out->node = choose_next_node(r, v);
    if (!may_restart(r, v, out->node, out))
        return;
    const struct view_broker *b = view_broker(v, out->node);

    r->restarting = out->node;
    r->epoch = b ? b->epoch : -1;
    r->since_ms = -1;
    r->is_broker = b != NULL;
    r->is_voter = view_voter(v, out->node) != NULL;
    r->from_new_process = false;
    out->action = ROLL_RESTART;
}

int roll_usual_wait_ms(const struct roll *r)
{
    return r->program && r->restarting >= 0 ? USUAL_REPLACEMENT_MS : USUAL_WAIT_MS;
}
