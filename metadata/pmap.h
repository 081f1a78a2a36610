/* An ordered map from byte strings to values: a copy-on-write B-tree. Metadata images consist of such maps. A
 * copy of a map costs nothing, because it shares all nodes with the original. A change of one map doesn't
 * change the other.
 *
 * Loop:   pmap_ref(), changes and free lists count references, so only one thread at a time may use them. Reading
 *         writes nothing: any thread may read a map while somebody holds a reference for it.
 * Memory: a struct pmap is small and is copied with pmap_ref(). Values have a reference count and belong to
 *         the maps that contain them. A value's key lies inside it and never changes. Nodes without
 *         references go to a deferred free list, which is freed in steps.
 * Edits:  pmap_put(), pmap_edit() and pmap_remove() change *m. Nodes that only *m holds are changed in place,
 *         others are copied first. So many edits of one map copy each node at most once.
 * Always: keys rise strictly in slice_cmp() order; all leaves are equally deep; no node is empty (an empty
 *         map has no root). */
#pragma once
#include "base/mem.h"

enum { PMAP_FANOUT = 32, PMAP_DEPTH_MAX = 20 };

/* The first member of every value in a map. */
struct pval {
    uint32_t refs;
};

struct pnode;
struct free_list;

/* What a map must know of its values. */
struct pmap_kind {
    struct slice (*key)(const struct pval *v);
    /* Frees a value whose refs is 0; maps inside go to the free list. NULL: the value is one block of the heap. */
    void (*drop)(struct free_list *fl, struct pval *v);
    /* Only for pmap_edit(); refs of the copy is 1. */
    struct pval *(*copy)(struct free_list *fl, const struct pval *v);
    size_t (*size)(const struct pval *v); /* its memory, which never changes; NULL: not counted */
};

struct pmap {
    const struct pmap_kind *kind;
    struct pnode *root; /* NULL: empty */
    uint32_t count;
    size_t bytes; /* the sum of kind->size() */
};

/* A deferred free list: freeing a large map at once would stall the loop. It also carries the heap that maps and values come from. */
struct free_list {
    struct heap *heap;
    struct pnode *first; /* nodes without references */
};

void free_list_init(struct free_list *fl, struct heap *h);
/* Frees at most `max` nodes with their values, fewer if they have many values: 1,000 take about 1 ms. true:
 * more are left. */
bool free_list_free_some(struct free_list *fl, int max);
void free_list_drain(struct free_list *fl); /* all at once, which may take long */

/* A copy of the map. Each copy must be dropped. */
struct pmap pmap_ref(const struct pmap *m);
/* Releases the map; *m is empty afterwards. Nodes without references go to the free list. */
void pmap_drop(struct pmap *m, struct free_list *fl);

const struct pval *pmap_get(const struct pmap *m, struct slice key); /* NULL: not there */
/* Adds v or replaces the value of the same key; takes over one reference (refs is 1 for a new value). */
void pmap_put(struct pmap *m, struct free_list *fl, struct pval *v);
/* A value that *m alone holds and that may be changed in place (its key excepted); NULL: not there. */
struct pval *pmap_edit(struct pmap *m, struct free_list *fl, struct slice key);
bool pmap_remove(struct pmap *m, struct free_list *fl, struct slice key); /* false: it wasn't there */
void pval_unref(const struct pmap_kind *kind, struct free_list *fl, struct pval *v);

/* Walks a map in the order of its keys. The map must be held and mustn't change meanwhile. */
struct pmap_iter {
    const struct pnode *node[PMAP_DEPTH_MAX];
    uint16_t at[PMAP_DEPTH_MAX];
    int depth;
};
struct pmap_iter pmap_first(const struct pmap *m);
struct pmap_iter pmap_from(const struct pmap *m, struct slice key); /* the first key that isn't smaller */
const struct pval *pmap_next(struct pmap_iter *it);                 /* NULL: the end */
/* Moves on to the first key that isn't smaller. Cheaper than pmap_from() if it is near. Never moves back. */
void pmap_skip_to(struct pmap_iter *it, struct slice key);

/* Calls `each` for every difference, in the order of keys: before is NULL if the key is new, after if it is
 * gone. Subtrees that both maps share are skipped. Values are compared by identity, so one that was replaced
 * by an equal one counts as a change. */
typedef void (*pmap_diff_fn)(void *arg, const struct pval *before, const struct pval *after);
void pmap_diff(const struct pmap *before, const struct pmap *after, pmap_diff_fn each, void *arg);

size_t pmap_count_nodes(const struct pmap *m); /* counts the tree's nodes; for tests */
bool pmap_is_valid(const struct pmap *m);      /* checks the invariants listed under "Always"; for tests */
