/* Assignments of replicas to brokers. */
#pragma once
#include "base/mem.h"

struct assignment {
    struct slice topic;
    int32_t partition;
    int32_t *replicas;  /* ids of brokers, the preferred leader first */
    struct slice *dirs; /* the log directory of each replica; null: any */
    int n;
};

struct assignments {
    struct assignment *v;
    int n;
};

int assignment_order(const void *a, const void *b); /* by topic and partition */
void assignments_sort(struct assignments *s);
const struct assignment *assignments_find(const struct assignments *sorted, struct slice topic,
                                          int32_t partition);
bool replicas_contain(const int32_t *v, int n, int32_t broker);
