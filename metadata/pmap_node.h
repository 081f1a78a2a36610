/* A node of the B-tree of pmap.h. Private to pmap.c and pmap_diff.c. A node has n values and, unless it is a
 * leaf, n + 1 children. child[i] has the keys between val[i - 1] and val[i]. A leaf is allocated only as
 * large as it needs to be, because most maps are small. */
#pragma once
#include "metadata/pmap.h"

enum { PNODE_VALUES_MAX = PMAP_FANOUT - 1 };

struct pnode {
    uint32_t refs;
    uint8_t n;
    uint8_t capacity;
    uint8_t height; /* 0 for a leaf */
    const struct pmap_kind *kind;
    struct pnode *next; /* the next node in the free list */
    struct pval *val[];
};

static inline struct pnode **pnode_children(const struct pnode *n)
{
    return (struct pnode **)(void *)&n->val[PNODE_VALUES_MAX];
}
