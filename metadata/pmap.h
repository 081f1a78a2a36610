/* An ordered map from byte strings to values, built as a copy-on-write B-tree. Metadata images consist of
 * such maps. A copy of a map costs nothing, because the copy shares all nodes with the original. A change of
 * the copy doesn't change the original, and the other way round.
 *
 * Loop:   pmap_ref(), all changes and the free list update reference counts, so only one thread at a time may
 *         use them. Reading writes nothing, so any thread may read a map while somebody holds a reference to
 *         that map.
 * Memory: a struct pmap is small, and is copied with pmap_ref(). A value has a reference count, and belongs
 *         to the maps that contain it. A value's key lies inside the value, and never changes. Nodes without
 *         references go to a free list, which frees them later, in steps.
 * Edits:  pmap_put(), pmap_edit() and pmap_remove() change the map *m. Nodes that only *m uses are changed in
 *         place, and shared nodes are copied first. So many edits of one map copy each node at most once.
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

/* The functions with which a map handles its type of value. */
struct pmap_kind {
    struct slice (*key)(const struct pval *v);
    /* Frees a value that has no references left. Maps inside the value go to the free list. If this callback
     * is NULL, the value is freed as one block of the heap. */
    void (*drop)(struct free_list *fl, struct pval *v);
    /* Returns a copy of the value, with `refs` set to 1. Only pmap_edit() needs this callback. */
    struct pval *(*copy)(struct free_list *fl, const struct pval *v);
    /* Returns the bytes of memory that the value takes, which must never change. If this callback is NULL,
     * the map doesn't count its memory. */
    size_t (*size)(const struct pval *v);
};

struct pmap {
    const struct pmap_kind *kind;
    struct pnode *root; /* NULL if the map is empty */
    uint32_t count;
    size_t bytes; /* the sum of kind->size() over all values */
};

/* A list of tree nodes that are to be freed later, because freeing a large map at once would stall the event
 * loop. The struct also has the heap from which maps and values are allocated. */
struct free_list {
    struct heap *heap;
    struct pnode *first; /* nodes without references */
};

void free_list_init(struct free_list *fl, struct heap *h);
/* Frees at most `max` of the tree nodes that wait in the list, together with their values. Frees fewer nodes
 * if they have many values. A `max` of 1,000 takes about 1 ms. Returns true if more nodes are left. */
bool free_list_free_some(struct free_list *fl, int max);
void free_list_drain(struct free_list *fl); /* frees all nodes at once, which may take long */

/* Returns a copy of the map, which shares its nodes with `m`. Each copy must be released with pmap_drop(). */
struct pmap pmap_ref(const struct pmap *m);
/* Releases the map; *m is empty afterwards. Nodes without references go to the free list. */
void pmap_drop(struct pmap *m, struct free_list *fl);

/* Returns the value with this key, or NULL if the map has no such key. */
const struct pval *pmap_get(const struct pmap *m, struct slice key);
/* Adds `v` to the map, in place of any value with the same key. The map takes over one reference to `v`, so a
 * new value must have `refs` 1. */
void pmap_put(struct pmap *m, struct free_list *fl, struct pval *v);
/* Returns the value with this key, for the caller to change in place. The value is copied first if another
 * map shares it. The caller must not change the key. Returns NULL if the map has no such key. */
struct pval *pmap_edit(struct pmap *m, struct free_list *fl, struct slice key);
/* Removes the value with this key. Returns false if the map had no such key. */
bool pmap_remove(struct pmap *m, struct free_list *fl, struct slice key);
void pval_unref(const struct pmap_kind *kind, struct free_list *fl, struct pval *v);

/* An iterator over a map, in the order of the keys. While it is in use, somebody must hold a reference to the
 * map, and the map must not change. */
struct pmap_iter {
    const struct pnode *node[PMAP_DEPTH_MAX];
    uint16_t at[PMAP_DEPTH_MAX];
    int depth;
};
struct pmap_iter pmap_first(const struct pmap *m);
/* Returns an iterator that begins at the first key that is equal to or greater than `key`. */
struct pmap_iter pmap_from(const struct pmap *m, struct slice key);
const struct pval *pmap_next(struct pmap_iter *it); /* returns NULL at the end */
/* Advances the iterator to the first key that is equal to or greater than `key`. That is cheaper than
 * pmap_from() if the key is near. The iterator never moves back. */
void pmap_skip_to(struct pmap_iter *it, struct slice key);

/* pmap_diff() calls `visit` for every difference between two maps, in the order of the keys. In the callback,
 * `before` is NULL if the key is new, and `after` is NULL if the key was removed. Subtrees that both maps
 * share are skipped. Values are compared by their addresses, so a value that was replaced by an equal value
 * counts as changed. */
typedef void (*pmap_diff_fn)(void *arg, const struct pval *before, const struct pval *after);
void pmap_diff(const struct pmap *before, const struct pmap *after, pmap_diff_fn visit, void *arg);

size_t pmap_count_nodes(const struct pmap *m); /* counts the tree's nodes; for tests */
bool pmap_is_valid(const struct pmap *m);      /* checks the invariants listed under "Always"; for tests */
