/* Assignors decide which member of a group consumes which partitions. The coordinator uses them for groups of
 * the new protocol.
 * Memory: all that a task names is lent; results come from its arena. */
#pragma once
#include "base/mem.h"
#include "proto/uuid.h"

/* Assigned partitions are sorted by topic id and index, without duplicates or negative indices. Some of them may not exist. */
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
    struct slice instance_id; /* null: a dynamic member */
    const int32_t *topics;    /* topics that it subscribes to: indices in assignor_task.topics, ascending */
    int32_t topics_n;
    struct assignment before;
    struct assignment after; /* the result */
};

struct assignor_task {
    struct assignor_topic *topics; /* sorted by id */
    int32_t topics_n;
    struct assignor_member *members;
    int32_t members_n;
    struct arena *arena;
};

/* Kafka's range assignor: each topic is split into ranges, one for each member, and the first members get the longer ones. */
void assign_range(struct assignor_task *t);
/* Like Kafka's uniform assignor: members keep as many of their partitions as possible, and no member has two
 * more than another that could take one of them. */
void assign_uniform(struct assignor_task *t);
/* For share groups: balanced and sticky, too, but it may give a partition to several members. It assigns only those in `ready`. */
void assign_simple(struct assignor_task *t, struct assignment ready);

int assigned_cmp(const struct assigned *a, const struct assigned *b);
