/* Compares two persistent maps in the order of their keys. It walks through both trees at once and skips the
 * subtrees that they share. */
#include "base/check.h"
#include "metadata/pmap.h"
#include "metadata/pmap_node.h"

/* A position in one tree: the path of nodes from the root, and the current item of each node. The items of a
 * node alternate: item 2i is child i, and item 2i + 1 is value i. */
struct walker {
    const struct pnode *node[PMAP_DEPTH_MAX];
    uint16_t at[PMAP_DEPTH_MAX];
    int depth;
};

/* What comes next in a tree: a whole subtree, or one value. At the end of the tree, both are NULL. */
struct item {
    const struct pnode *tree;
    const struct pval *value;
};

/* Returns the item at the walker's position. Unlike pmap_next(), the function doesn't enter a subtree, so
 * that the caller can skip that subtree as a whole. */
static struct item current_item(struct walker *w)
{
    while (w->depth > 0) {
        const struct pnode *node = w->node[w->depth - 1];
        int at = w->at[w->depth - 1];

        if (at > 2 * node->n) { /* the node is done: go on in its parent */
            w->depth--;
            if (w->depth > 0)
                w->at[w->depth - 1]++;
            continue;
        }
        if (at % 2)
            return (struct item){.value = node->val[at / 2]};
        if (node->height)
            return (struct item){.tree = pnode_children(node)[at / 2]};
        w->at[w->depth - 1]++; /* a leaf has no children */
    }
    return (struct item){0};
}

static void skip_item(struct walker *w)
{
    w->at[w->depth - 1]++;
}

static void enter_subtree(struct walker *w, const struct pnode *tree)
{
    ASSERT(w->depth < PMAP_DEPTH_MAX);
    w->node[w->depth] = tree;
    w->at[w->depth++] = 0;
}

/* Compares the keys of two values, like slice_cmp(). NULL stands for the end of a map, which comes after
 * every key. */
static int compare_keys(const struct pmap_kind *kind, const struct pval *x, const struct pval *y)
{
    if (!y)
        return -1;
    if (!x)
        return 1;
    if (x == y)
        return 0;
    return slice_cmp(kind->key(x), kind->key(y));
}

/* Reports the one of the two maps' next values that has the lower key, and moves past that value. Values with
 * the same key are reported together, unless they are the very same value. One of the values may be NULL, at
 * the end of its map. */
static void compare_values(const struct pmap_kind *kind, struct walker *in_before, struct walker *in_after,
                           const struct pval *old, const struct pval *now, pmap_diff_fn visit, void *arg)
{
    const int order = compare_keys(kind, old, now);

    if (order < 0)
        visit(arg, old, NULL);
    else if (order > 0)
        visit(arg, NULL, now);
    else if (old != now)
        visit(arg, old, now);
    if (order <= 0)
        skip_item(in_before);
    if (order >= 0)
        skip_item(in_after);
}

/* Returns the height of the item's subtree, or -1 if the item is a value or the end. */
static int item_height(struct item item)
{
    return item.tree ? item.tree->height : -1;
}

void pmap_diff(const struct pmap *before, const struct pmap *after, pmap_diff_fn visit, void *arg)
{
    struct walker in_before = {.depth = 0};
    struct walker in_after = {.depth = 0};
    const struct pmap_kind *kind = after->kind ? after->kind : before->kind; /* one map may be all zeros */

    if (before->root == after->root)
        return;
    if (before->root)
        enter_subtree(&in_before, before->root);
    if (after->root)
        enter_subtree(&in_after, after->root);
    for (;;) {
        const struct item old = current_item(&in_before);
        const struct item now = current_item(&in_after);

        /* Of two different subtrees, the higher one is entered first, because it may contain the other one,
         * which can then be skipped. */
        if (old.tree && old.tree == now.tree) {
            skip_item(&in_before);
            skip_item(&in_after);
        } else if (old.tree && item_height(old) >= item_height(now)) {
            enter_subtree(&in_before, old.tree);
        } else if (now.tree) {
            enter_subtree(&in_after, now.tree);
        } else if (old.value || now.value) {
            compare_values(kind, &in_before, &in_after, old.value, now.value, visit, arg);
        } else {
            return;
        }
    }
}
