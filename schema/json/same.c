#include "schema/json/same.h"

enum { PAIR_STEPS = 4 };

/* Two nodes that are being compared, or were compared earlier. */
struct js_pair {
    const struct js_node *nodes[2];
    struct js_pair *parent; /* the pair through which the latest search has reached this pair */
    enum { UNKNOWN, SAME, DIFFERENT } verdict;
};

/* Compares the keywords of two rules and the names of their entries, but not the entries' nodes. Either rule
 * may be NULL. */
static bool look_alike(struct schema_work *w, const struct js_rule *a, const struct js_rule *b)
{
    if (!a || !b)
        return a == b;
    if (a->keyword != b->keyword || a->n != b->n)
        return false;
    for (int i = 0; i < a->n; i++)
        if (!js_pay_for(w, a->v[i].name) || !slice_eq(a->v[i].name, b->v[i].name))
            return false;
    return true;
}

/* Adds two nodes to the queue of pairs to compare. Returns false if they are already known to differ.
 * Otherwise they count as the same until their turn comes, which ends the search in recursive schemas. */
static bool enqueue(struct js_sameness *s, const struct js_node *a, const struct js_node *b,
                    struct js_pair *parent)
{
    const struct js_pair key = {.nodes = {a, b}};

    if (a->types != b->types || !schema_step(s->work, PAIR_STEPS) || !look_alike(s->work, a->rules, b->rules))
        return false;
    if (!a->rules)
        return true;
    struct js_pair *pair = map_get(&s->pairs, slice_of(key.nodes, sizeof(key.nodes)));

    if (!pair) {
        pair = arena_alloc(s->work->arena, sizeof(*pair));
        *pair = key;
        map_put(&s->pairs, slice_of(pair->nodes, sizeof(pair->nodes)), pair);
    }
    if (pair->verdict == UNKNOWN) {
        pair->verdict = SAME;
        pair->parent = parent;
        *vector_add(s->work->arena, &s->queue) = pair;
    }
    return pair->verdict == SAME;
}

static bool enqueue_entries(struct js_sameness *s, const struct js_rule *a, const struct js_rule *b,
                            struct js_pair *parent)
{
    bool same = look_alike(s->work, a, b);

    for (int i = 0; same && a && i < a->n && a->v[i].node; i++)
        same = enqueue(s, a->v[i].node, b->v[i].node, parent);
    return same;
}

/* Compares the rules of the two nodes, which are sorted by keyword, and adds their subschemas to the
 * queue. */
static bool compare_pair(struct js_sameness *s, struct js_pair *pair)
{
    const struct js_rule *a = pair->nodes[0]->rules;
    const struct js_rule *b = pair->nodes[1]->rules;

    for (; a && b; a = a->next, b = b->next)
        if (!enqueue_entries(s, a, b, pair))
            return false;
    if (a || b)
        return false;
    return !s->is_dynamic ||
           enqueue_entries(s, pair->nodes[0]->dynamic_anchors, pair->nodes[1]->dynamic_anchors, pair);
}

/* Compares the pairs in the queue, which grows meanwhile, until it ends or a pair differs. `same` is false if
 * the caller has found a difference already. */
static bool finish_search(struct js_sameness *s, bool same)
{
    struct js_pair *last = NULL;

    for (int i = 0; same && i < s->queue.n; i++) {
        last = s->queue.v[i];
        same = compare_pair(s, last);
    }
    if (!same) {
        /* The pairs of this search only counted as the same. The pair that differs makes all pairs on the way
         * to it differ, and nothing is known about the others. */
        each_value (pair, s->queue)
            pair->verdict = UNKNOWN;
        for (; last; last = last->parent)
            last->verdict = DIFFERENT;
    }
    s->queue.n = 0;
    return same;
}

bool js_same_node(struct js_sameness *s, const struct js_node *a, const struct js_node *b)
{
    return finish_search(s, enqueue(s, a, b, NULL));
}

bool js_same_rule(struct js_sameness *s, const struct js_rule *a, const struct js_rule *b)
{
    return finish_search(s, enqueue_entries(s, a, b, NULL));
}
