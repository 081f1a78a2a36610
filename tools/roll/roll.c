#include "tools/roll/roll.h"
#include "base/check.h"
#include <stdio.h>

const struct roll_node *roll_node(const struct roll_view *v, int32_t id)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].id == id)
            return &v->nodes[i];
    return NULL;
}

static bool has(struct ids ids, int32_t id)
{
    for (int32_t i = 0; i < ids.n; i++)
        if (ids.v[i] == id)
            return true;
    return false;
}

static int32_t needed(const struct roll_partition *p)
{
    return p->min_isr > 1 ? p->min_isr : 1;
}

bool roll_unavailable(const struct roll_partition *p, int32_t node)
{
    return has(p->replicas, node) && p->replicas.n - 1 < needed(p);
}

/* The next node to restart: the one with the lowest id, but the active controller last. -1: no node is left. */
static int32_t choose(const struct roll *r, const struct roll_view *v)
{
    int32_t best = -1;

    for (int i = 0; i < r->n_left; i++) {
        int32_t id = r->left[i];

        if (id != v->controller && (best < 0 || id < best))
            best = id;
    }
    return best < 0 && r->n_left > 0 ? v->controller : best;
}

static void restarted(struct roll *r, int32_t id)
{
    for (int i = 0; i < r->n_left; i++)
        if (r->left[i] == id)
            r->left[i--] = r->left[--r->n_left];
}

int roll_order(const struct roll *r, const struct roll_view *v, int32_t order[ROLL_NODES_MAX])
{
    struct roll rest = *r;
    int n = 0;

    while (rest.n_left > 0) {
        order[n] = choose(&rest, v);
        restarted(&rest, order[n++]);
    }
    return n;
}

/* ---- may the node restart? ---- */

static bool quorum_spares(const struct roll_view *v, int32_t id, struct roll_step *out)
{
    const struct roll_node *self = roll_node(v, id);
    int voters = 0, well = 0;

    if (!self || !self->votes)
        return true;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct roll_node *n = &v->nodes[i];

        voters += n->votes;
        well += n->votes && n->id != id && v->now_ms - n->caught_up_ms <= ROLL_SILENCE_MS;
    }
    if (voters < 3 ||
        well > voters / 2) /* a quorum of one or two needs all its voters, so waiting is in vain */
        return true;
    snprintf(out->why, sizeof(out->why),
             "only %d of the %d other controllers have all metadata, and the quorum needs %d without node %d",
             well, voters - 1, voters / 2 + 1, id);
    return false;
}

static bool partitions_spare(const struct roll_view *v, int32_t id, struct roll_step *out)
{
    for (int i = 0; i < v->n_partitions; i++) {
        const struct roll_partition *p = &v->partitions[i];
        int32_t others = p->isr.n - has(p->isr, id);

        if (!has(p->replicas, id) || roll_unavailable(p, id) || others >= needed(p))
            continue;
        snprintf(out->why, sizeof(out->why),
                 "partition %.*s-%d has %d in-sync replicas without node %d, and needs %d", (int)p->topic.len,
                 p->topic.p, p->index, others, id, needed(p));
        return false;
    }
    return true;
}

/* ---- is the node back? ---- */

static bool is_back(const struct roll *r, const struct roll_view *v, struct roll_step *out)
{
    const struct roll_node *n = roll_node(v, r->away);

    if (r->epoch >= 0 && (!n || n->broker_epoch == r->epoch || n->broker_epoch < 0)) {
        snprintf(out->why, sizeof(out->why), "node %d hasn't registered again", r->away);
        return false;
    }
    if (!n || (n->votes && n->caught_up_ms < r->since_ms)) {
        snprintf(out->why, sizeof(out->why), "node %d hasn't caught up with the metadata", r->away);
        return false;
    }
    if (n->fenced) {
        snprintf(out->why, sizeof(out->why), "node %d has registered, but is fenced", r->away);
        return false;
    }
    for (int i = 0; i < v->n_partitions; i++) {
        const struct roll_partition *p = &v->partitions[i];

        if (!has(p->replicas, r->away) || has(p->isr, r->away))
            continue;
        snprintf(out->why, sizeof(out->why), "the replica of %.*s-%d on node %d isn't in the ISR yet",
                 (int)p->topic.len, p->topic.p, p->index, r->away);
        return false;
    }
    return true;
}

void roll_next(struct roll *r, const struct roll_view *v, struct roll_step *out)
{
    const struct roll_node *n;

    *out = (struct roll_step){.action = ROLL_WAIT, .node = -1};
    if (r->away >= 0) {
        if (r->since_ms < 0)
            r->since_ms = v->now_ms;
        if (!is_back(r, v, out))
            return;
        restarted(r, r->away);
        r->away = -1;
    }
    if (r->n_left == 0) {
        out->action = ROLL_FINISHED;
        return;
    }
    out->node = choose(r, v);
    if (!quorum_spares(v, out->node, out) || !partitions_spare(v, out->node, out))
        return;
    n = roll_node(v, out->node);
    r->away = out->node;
    r->epoch = n ? n->broker_epoch : -1;
    r->since_ms = -1;
    out->action = ROLL_RESTART;
}
