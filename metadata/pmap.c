#include "metadata/pmap.h"
#include "base/check.h"
#include "base/cover.h"
#include "metadata/pmap_node.h"
#include "proto/bigend.h"

/* A node is *exclusive* if it has one reference, and so have all nodes above it. No other map can see such a
 * node, so only such a node may be changed. Every change therefore calls make_exclusive() for each node on
 * its way down from the root.
 *
 * A leaf begins with room for CAPACITY_MIN values, and that room is doubled as needed, up to VALUES_MAX. */
enum { VALUES_MAX = PNODE_VALUES_MAX, VALUES_MIN = VALUES_MAX / 2, CAPACITY_MIN = 3 };

/* ---- nodes ---- */

static size_t node_size(int height, int capacity)
{
    size_t slots = height ? VALUES_MAX + PMAP_FANOUT : (size_t)capacity;

    return sizeof(struct pnode) + slots * sizeof(void *);
}

/* Allocates an empty node with room for at least `n` values. A node that isn't a leaf always has the full
 * size. */
static struct pnode *node_new(struct free_list *fl, const struct pmap_kind *kind, int height, int n)
{
    int capacity = height ? VALUES_MAX : CAPACITY_MIN;

    ASSERT(n <= VALUES_MAX);
    while (capacity < n)
        capacity = min(capacity * 2 + 1, VALUES_MAX);
    struct pnode *node = heap_alloc(fl->heap, node_size(height, capacity));

    node->refs = 1;
    node->capacity = (uint8_t)capacity;
    node->height = (uint8_t)height;
    node->kind = kind;
    return node;
}

static void copy_slots(struct pnode *to, const struct pnode *from)
{
    to->n = from->n;
    memcpy(to->val, from->val, from->n * sizeof(to->val[0]));
    if (from->height)
        memcpy(pnode_children(to), pnode_children(from), (from->n + 1u) * sizeof(struct pnode *));
}

/* Returns the node *at, ready to be changed, and with room for `more` further values unless that exceeds
 * VALUES_MAX. If the node is shared or too small, a copy replaces it in *at. The node's parent must already
 * be exclusive. */
static struct pnode *make_exclusive(struct free_list *fl, struct pnode **at, int more)
{
    struct pnode *old = *at;
    const int want = min(old->n + more, VALUES_MAX);

    if (old->refs == 1 && old->capacity >= want)
        return old;
    struct pnode *node = node_new(fl, old->kind, old->height, want);

    copy_slots(node, old);
    *at = node;
    if (old->refs == 1) { /* the node has only grown, and the copy takes over its references */
        heap_free(fl->heap, old);
        return node;
    }
    /* Another map keeps the old node, so the values and children now have one more holder each. */
    old->refs--;
    for (int i = 0; i < node->n; i++)
        node->val[i]->refs++;
    for (int i = 0; node->height && i <= node->n; i++)
        pnode_children(node)[i]->refs++;
    return node;
}

/* Drops a reference to the node. A node without references goes to the free list. */
static void node_unref(struct free_list *fl, struct pnode *node)
{
    ASSERT(node->refs > 0);
    if (--node->refs > 0)
        return;
    node->next = fl->first;
    fl->first = node;
}

/* Drops a reference to the value. Returns true if that was the last reference, so that the value was
 * freed. */
static bool release_value(const struct pmap_kind *kind, struct free_list *fl, struct pval *v)
{
    ASSERT(v->refs > 0);
    if (--v->refs > 0)
        return false;
    if (kind->drop)
        kind->drop(fl, v);
    else
        heap_free(fl->heap, v);
    return true;
}

void pval_unref(const struct pmap_kind *kind, struct free_list *fl, struct pval *v)
{
    (void)release_value(kind, fl, v);
}

enum {
    TIDY_NODES = 32,          /* consolidate_heap() runs each time that this many nodes were freed */
    TIDY_BYTES = 2048,        /* an allocation that the C library counts as large */
    VALUES_PER_NODE_COST = 8, /* freeing this many values costs as much as freeing a node */
    DRAIN_STEP = 1000
};

void free_list_init(struct free_list *fl, struct heap *h)
{
    *fl = (struct free_list){.heap = h};
}

/* The C library sorts all freed memory at the next large allocation, which takes 5 ms after 250,000
 * partitions were freed. Making such an allocation here spreads that work over the steps of freeing. */
static void consolidate_heap(struct heap *h)
{
    heap_free(h, heap_alloc(h, TIDY_BYTES));
}

bool free_list_free_some(struct free_list *fl, int max)
{
    int freed_nodes = 0;

    for (int cost = 0; fl->first && cost < max; cost++) {
        struct pnode *node = fl->first;
        int freed_values = 0;

        fl->first = node->next;
        for (int i = 0; i < node->n; i++)
            freed_values += release_value(node->kind, fl, node->val[i]);
        cost += freed_values / VALUES_PER_NODE_COST;
        /* The children only join the list, so that a large tree too is freed in short steps. */
        for (int i = 0; node->height && i <= node->n; i++)
            node_unref(fl, pnode_children(node)[i]);
        heap_free(fl->heap, node);
        freed_nodes++;
        if (freed_nodes % TIDY_NODES == 0)
            consolidate_heap(fl->heap);
    }
    return fl->first != NULL;
}

void free_list_drain(struct free_list *fl)
{
    while (free_list_free_some(fl, DRAIN_STEP))
        ;
}

struct pmap pmap_ref(const struct pmap *m)
{
    if (m->root)
        m->root->refs++;
    return *m;
}

void pmap_drop(struct pmap *m, struct free_list *fl)
{
    if (m->root)
        node_unref(fl, m->root);
    m->root = NULL;
    m->count = 0;
    m->bytes = 0;
}

/* ---- search ---- */

/* Compares like slice_cmp(), but faster: most keys differ in their first 8 bytes, which are compared without
 * a call. */
static int key_cmp(struct slice a, struct slice b)
{
    if (a.len >= 8 && b.len >= 8 && get_be64(a.p) != get_be64(b.p))
        return get_be64(a.p) < get_be64(b.p) ? -1 : 1;
    return slice_cmp(a, b);
}

/* Returns the index of the node's first value whose key isn't smaller than `key`. Sets *found if that value
 * has exactly this key. Otherwise the key can only be in the child with that index. */
static int search_node(const struct pnode *node, struct slice key, bool *found)
{
    int low = 0;
    int high = node->n;

    *found = false;
    while (low < high) {
        int mid = (low + high) / 2;
        int order = key_cmp(node->kind->key(node->val[mid]), key);

        if (order == 0) {
            *found = true;
            return mid;
        }
        if (order < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

const struct pval *pmap_get(const struct pmap *m, struct slice key)
{
    const struct pnode *node = m->root;

    while (node) {
        bool found;
        int i = search_node(node, key, &found);

        if (found)
            return node->val[i];
        node = node->height ? pnode_children(node)[i] : NULL;
    }
    return NULL;
}

/* ---- put ---- */

/* Makes room for a value at index i, and for a child to the right of that value. */
static void open_slot(struct pnode *node, int i)
{
    ASSERT(node->refs == 1 && node->n < node->capacity);
    memmove(&node->val[i + 1], &node->val[i], (size_t)(node->n - i) * sizeof(node->val[0]));
    if (node->height)
        memmove(&pnode_children(node)[i + 2], &pnode_children(node)[i + 1],
                (size_t)(node->n - i) * sizeof(struct pnode *));
    node->n++;
}

/* Removes value i, and the child to the right of that value. Releases neither. */
static void close_slot(struct pnode *node, int i)
{
    node->n--;
    memmove(&node->val[i], &node->val[i + 1], (size_t)(node->n - i) * sizeof(node->val[0]));
    if (node->height)
        memmove(&pnode_children(node)[i + 1], &pnode_children(node)[i + 2],
                (size_t)(node->n - i) * sizeof(struct pnode *));
}

/* Splits the full child i of `parent` in two, and moves the value between the two parts up into `parent`.
 * Both nodes must be exclusive. `at_end` says that the new key is higher than all of the child's keys. The
 * child then stays nearly full, so that keys which arrive in rising order don't leave half-empty nodes
 * behind. */
static void split_child(struct free_list *fl, struct pnode *parent, int i, bool at_end)
{
    struct pnode *left = pnode_children(parent)[i];
    int keep = at_end ? VALUES_MAX - 2 : VALUES_MAX / 2;
    int moved = left->n - keep - 1;
    struct pnode *right = node_new(fl, left->kind, left->height, moved);

    ASSERT(left->n == VALUES_MAX && parent->n < VALUES_MAX && left->refs == 1);
    memcpy(right->val, &left->val[keep + 1], (size_t)moved * sizeof(right->val[0]));
    if (left->height)
        memcpy(pnode_children(right), &pnode_children(left)[keep + 1],
               ((size_t)moved + 1) * sizeof(struct pnode *));
    right->n = (uint8_t)moved;
    open_slot(parent, i);
    parent->val[i] = left->val[keep];
    pnode_children(parent)[i + 1] = right;
    left->n = (uint8_t)keep;
}

/* Splits the full child i of the exclusive node `parent`, to make room for `key`. */
static void split_child_for_key(struct free_list *fl, struct pnode *parent, int i, struct slice key)
{
    const struct pnode *child = make_exclusive(fl, &pnode_children(parent)[i], 0);
    bool found;

    split_child(fl, parent, i, search_node(child, key, &found) == VALUES_MAX);
}

/* Creates the root, or splits a full root, so that every later split finds a free slot in the parent. */
static void make_root_insertable(struct pmap *m, struct free_list *fl, struct slice key)
{
    if (!m->root)
        m->root = node_new(fl, m->kind, 0, 1);
    if (m->root->n < VALUES_MAX)
        return;
    struct pnode *top = node_new(fl, m->kind, m->root->height + 1, 1);

    pnode_children(top)[0] = m->root;
    m->root = top;
    split_child_for_key(fl, top, 0, key);
}

static size_t value_size(const struct pmap *m, const struct pval *v)
{
    return m->kind->size ? m->kind->size(v) : 0;
}

void pmap_put(struct pmap *m, struct free_list *fl, struct pval *v)
{
    struct slice key = m->kind->key(v);
    struct pnode **at = &m->root;

    ASSERT(v->refs > 0); /* the map takes over one of the references */
    m->bytes += value_size(m, v);
    make_root_insertable(m, fl, key);
    for (;;) {
        struct pnode *node = make_exclusive(fl, at, 1);
        bool found;
        int i = search_node(node, key, &found);

        /* A full node is split before it is entered, so that no split ever has to go back up. */
        if (!found && node->height && pnode_children(node)[i]->n == VALUES_MAX) {
            split_child_for_key(fl, node, i, key);
            i = search_node(node, key, &found); /* the value that has moved up may have the key */
        }
        if (found) {
            m->bytes -= value_size(m, node->val[i]);
            pval_unref(m->kind, fl, node->val[i]);
            node->val[i] = v;
            return;
        }
        if (!node->height) {
            open_slot(node, i);
            node->val[i] = v;
            m->count++;
            return;
        }
        at = &pnode_children(node)[i];
    }
}

struct pval *pmap_edit(struct pmap *m, struct free_list *fl, struct slice key)
{
    struct pnode **at = &m->root;

    if (!pmap_get(m, key)) /* copy no nodes for a key that isn't there */
        return NULL;
    for (;;) {
        struct pnode *node = make_exclusive(fl, at, 0);
        bool found;
        int i = search_node(node, key, &found);

        if (!found) {
            at = &pnode_children(node)[i];
            continue;
        }
        if (node->val[i]->refs > 1) { /* another map shares the value, and must not see the change */
            struct pval *copy = m->kind->copy(fl, node->val[i]);

            pval_unref(m->kind, fl, node->val[i]);
            node->val[i] = copy;
        }
        return node->val[i];
    }
}

/* ---- remove ---- */

/* Merges children i and i + 1 of `node` and the value between them. */
static void merge_children(struct free_list *fl, struct pnode *node, int i)
{
    int total = pnode_children(node)[i]->n + 1 + pnode_children(node)[i + 1]->n;
    struct pnode *right = make_exclusive(fl, &pnode_children(node)[i + 1], 0);
    struct pnode *left = make_exclusive(fl, &pnode_children(node)[i], total - pnode_children(node)[i]->n);

    left->val[left->n] = node->val[i];
    memcpy(&left->val[left->n + 1], right->val, right->n * sizeof(right->val[0]));
    if (left->height)
        memcpy(&pnode_children(left)[left->n + 1], pnode_children(right),
               (right->n + 1u) * sizeof(struct pnode *));
    left->n = (uint8_t)total;
    close_slot(node, i);
    heap_free(fl->heap, right);
}

/* Gives child i one more value: value i of `node` moves down into that child, and the first value of child i
 * + 1 moves up in its place. */
static void rotate_left(struct free_list *fl, struct pnode *node, int i)
{
    struct pnode *left = make_exclusive(fl, &pnode_children(node)[i], 1);
    struct pnode *right = make_exclusive(fl, &pnode_children(node)[i + 1], 0);

    left->val[left->n] = node->val[i];
    node->val[i] = right->val[0];
    if (left->height)
        pnode_children(left)[left->n + 1] = pnode_children(right)[0];
    left->n++;
    right->n--;
    memmove(right->val, &right->val[1], right->n * sizeof(right->val[0]));
    if (right->height)
        memmove(pnode_children(right), &pnode_children(right)[1], (right->n + 1u) * sizeof(struct pnode *));
}

/* Gives child i + 1 one more value: value i of `node` moves down into that child, and the last value of child
 * i moves up in its place. */
static void rotate_right(struct free_list *fl, struct pnode *node, int i)
{
    struct pnode *left = make_exclusive(fl, &pnode_children(node)[i], 0);
    struct pnode *right = make_exclusive(fl, &pnode_children(node)[i + 1], 1);

    memmove(&right->val[1], right->val, right->n * sizeof(right->val[0]));
    if (right->height) {
        memmove(&pnode_children(right)[1], pnode_children(right), (right->n + 1u) * sizeof(struct pnode *));
        pnode_children(right)[0] = pnode_children(left)[left->n];
    }
    right->n++;
    right->val[0] = node->val[i];
    node->val[i] = left->val[--left->n];
}

/* Rebalances child i of `node` after that child has lost a value. A child that is too small merges with a
 * sibling if both fit into one node, and otherwise takes a value from a sibling. */
static void rebalance(struct free_list *fl, struct pnode *node, int i)
{
    struct pnode **children = pnode_children(node);

    if (children[i]->n >= VALUES_MIN)
        return;
    if (i > 0 && children[i - 1]->n + 1 + children[i]->n <= VALUES_MAX)
        merge_children(fl, node, i - 1);
    else if (i < node->n && children[i]->n + 1 + children[i + 1]->n <= VALUES_MAX)
        merge_children(fl, node, i);
    else if (i > 0)
        rotate_right(fl, node, i - 1);
    else
        rotate_left(fl, node, i);
}

/* Takes the value with the highest key out of the subtree. The caller gets the subtree's reference to that
 * value. */
static struct pval *take_last(struct free_list *fl, struct pnode **at)
{
    struct pnode *node = make_exclusive(fl, at, 0);

    if (!node->height)
        return node->val[--node->n];
    struct pval *v = take_last(fl, &pnode_children(node)[node->n]);

    rebalance(fl, node, node->n);
    return v;
}

/* Removes the value with this key, which the subtree must have, and rebalances the nodes on the way back
 * up. */
static void remove_from_subtree(struct free_list *fl, struct pnode **at, struct slice key)
{
    struct pnode *node = make_exclusive(fl, at, 0);
    bool found;
    int i = search_node(node, key, &found);

    if (!node->height) {
        ASSERT(found);
        pval_unref(node->kind, fl, node->val[i]);
        close_slot(node, i);
        return;
    }
    if (found) { /* the value separates two children, so the next lower value takes its place */
        pval_unref(node->kind, fl, node->val[i]);
        node->val[i] = take_last(fl, &pnode_children(node)[i]);
    } else {
        remove_from_subtree(fl, &pnode_children(node)[i], key);
    }
    rebalance(fl, node, i);
}

bool pmap_remove(struct pmap *m, struct free_list *fl, struct slice key)
{
    const struct pval *v = pmap_get(m, key);

    if (!v)
        return false;
    m->bytes -= value_size(m, v);
    remove_from_subtree(fl, &m->root, key);
    m->count--;

    /* A root without values gives way to its only child. remove_from_subtree() has made the root exclusive,
     * so it can be freed at once. */
    struct pnode *root = m->root;

    if (root->n == 0) {
        m->root = root->height ? pnode_children(root)[0] : NULL;
        heap_free(fl->heap, root);
    }
    return true;
}

/* ---- walk ---- */

static void iter_push(struct pmap_iter *it, const struct pnode *node, int at)
{
    ASSERT(it->depth < PMAP_DEPTH_MAX);
    it->node[it->depth] = node;
    it->at[it->depth++] = (uint16_t)at;
}

static void descend_leftmost(struct pmap_iter *it, const struct pnode *node)
{
    for (; node; node = node->height ? pnode_children(node)[0] : NULL)
        iter_push(it, node, 0);
}

struct pmap_iter pmap_first(const struct pmap *m)
{
    struct pmap_iter it;

    it.depth = 0; /* as in pmap_from() */
    descend_leftmost(&it, m->root);
    return it;
}

/* Extends the iterator's path from `node` down to the first key that isn't smaller than `key`. */
static void descend_to_key(struct pmap_iter *it, const struct pnode *node, struct slice key)
{
    while (node) {
        bool found;
        int i = search_node(node, key, &found);

        iter_push(it, node, i);
        node = !found && node->height ? pnode_children(node)[i] : NULL;
    }
}

struct pmap_iter pmap_from(const struct pmap *m, struct slice key)
{
    struct pmap_iter it;

    it.depth = 0; /* clearing all of it would take longer than most searches */
    descend_to_key(&it, m->root, key);
    return it;
}

void pmap_skip_to(struct pmap_iter *it, struct slice key)
{
    /* The search starts again only from the highest node of the path whose next value is still below
     * `key`. */
    for (int depth = 0; depth < it->depth; depth++) {
        const struct pnode *node = it->node[depth];
        int i = it->at[depth];

        if (i < node->n && slice_cmp(node->kind->key(node->val[i]), key) < 0) {
            it->depth = depth;
            descend_to_key(it, node, key);
            return;
        }
    }
}

/* For each node of the iterator's path, it->at has the index of the next value. The child to the left of that
 * value is done, or is the next node of the path. */
const struct pval *pmap_next(struct pmap_iter *it)
{
    while (it->depth > 0) {
        const struct pnode *node = it->node[it->depth - 1];
        int i = it->at[it->depth - 1]++;

        if (i >= node->n) {
            it->depth--;
            continue;
        }
        if (node->height)
            descend_leftmost(it, pnode_children(node)[i + 1]);
        COVER(metadata_is_visited); /* tests count this mark, to find work that grows with the cluster */
        return node->val[i];
    }
    return NULL;
}

static size_t count_nodes(const struct pnode *node)
{
    size_t n = 1;

    for (int i = 0; node->height && i <= node->n; i++)
        n += count_nodes(pnode_children(node)[i]);
    return n;
}

size_t pmap_count_nodes(const struct pmap *m)
{
    return m->root ? count_nodes(m->root) : 0;
}

static bool is_subtree_valid(const struct pnode *node)
{
    const bool is_size_valid = node->n > 0 && node->n <= node->capacity && node->capacity <= VALUES_MAX;

    if (node->refs == 0 || !is_size_valid)
        return false;
    for (int i = 0; node->height && i <= node->n; i++) {
        const struct pnode *child = pnode_children(node)[i];

        if (child->height + 1 != node->height || !is_subtree_valid(child))
            return false;
    }
    return true;
}

bool pmap_is_valid(const struct pmap *m)
{
    struct pmap_iter it = pmap_first(m);
    struct slice before = SLICE_NULL;
    const struct pval *v;
    uint32_t n = 0;

    if (m->root && !is_subtree_valid(m->root))
        return false;
    for (; (v = pmap_next(&it)); n++) {
        if (n > 0 && slice_cmp(before, m->kind->key(v)) >= 0)
            return false;
        before = m->kind->key(v);
    }
    return n == m->count;
}
