/* Replica assignments, as in a partition reassignment: which brokers and log directories should have each
 * partition's replicas. */
#pragma once
#include "base/mem.h"

struct assignment {
    struct slice topic;
    int32_t partition;
    int32_t *replicas;  /* the ids of the brokers, with the preferred leader first */
    struct slice *dirs; /* the log directory of each replica; a null slice means any directory */
    int n;
};

struct assignments {
    struct assignment *v;
    int n;
};

/* Compares two struct assignment by topic and partition, for qsort(). */
int assignment_order(const void *a, const void *b);
void assignments_sort(struct assignments *s);
const struct assignment *assignments_find(const struct assignments *sorted, struct slice topic,
                                          int32_t partition);
bool replicas_contain(const int32_t *v, int n, int32_t broker);
