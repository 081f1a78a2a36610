/* Assignors decide which member of a group consumes which partitions. The coordinator runs them for consumer
 * groups (KIP-848) and share groups.
 * Memory: an assignor doesn't keep or free anything that its struct assignor_task points to. The results come
 *         from the task's arena. */
#pragma once
#include "base/mem.h"
#include "proto/uuid.h"

/* One partition in a member's assignment. An assignment is sorted by topic id and partition, and has no
 * duplicates or negative partitions. Some of its partitions may not exist. */
struct assigned {
    struct uuid topic_id;
    int32_t partition;
    int32_t epoch; /* the member's epoch when it got the partition; assignors leave it 0 */
};
struct assignment {
    struct assigned *v;
    int32_t n;
};

struct assignor_topic {
    struct uuid id;
    int32_t partitions;
    int32_t subscribers;
};

struct assignor_member {
    struct slice id;
    struct slice instance_id; /* group.instance.id; null for a dynamic member */
    /* The topics that the member subscribes to, as ascending indices into assignor_task.topics. */
    const int32_t *topics;
    int32_t topics_n;
    struct assignment before;
    struct assignment after; /* the member's new assignment, which the assignor sets */
};

struct assignor_task {
    struct assignor_topic *topics; /* sorted by id */
    int32_t topics_n;
    struct assignor_member *members;
    int32_t members_n;
    struct arena *arena;
};

/* Kafka's range assignor: each topic is split into ranges, one for each member, and the first members get the
 * longer ones. */
void assign_range(struct assignor_task *t);
/* Like Kafka's uniform assignor. Members keep as many of their partitions as possible. No member has two
 * partitions more than another member that could take one of them. */
void assign_uniform(struct assignor_task *t);
/* The assignor of share groups. It balances the load and keeps existing assignments, as assign_uniform()
 * does, but may give one partition to several members. It assigns only the partitions in `ready`. */
void assign_simple(struct assignor_task *t, struct assignment ready);

int assigned_cmp(const struct assigned *a, const struct assigned *b);
