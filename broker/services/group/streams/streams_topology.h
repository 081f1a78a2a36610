/* The topology of a Kafka Streams application, and its tasks (KIP-1071).
 *
 * A topology consists of subtopologies. Each reads source topics and repartition topics, may write repartition topics for
 * others, and keeps its state in changelog topics. Task n of a subtopology processes partition n of all topics that it reads.
 *
 * Memory: a topology lives in the arena of topology_new(), and points into no other memory.
 * Always: any input is checked, from a client or from the log. The limits below bound the work of each function. */
#pragma once
#include "broker/services/group/assignor.h"
#include "proto/bigend.h"
#include "proto/records/StreamsGroupTopology.h"
#include "proto/schema/CreateTopics.h"

struct image;

enum {
    TOPOLOGY_ENTRIES_MAX = 20000, /* subtopologies, co-partition groups, and each mention of a topic */
    TOPOLOGY_TASKS_MAX = 50000,
    TOPOLOGY_INPUTS_MAX = 1000000, /* the topics that a task reads, summed over all tasks */
    TOPOLOGY_DETAIL_MAX = 1024,
};

/* What a heartbeat's response may tell a member. Numbers as in the protocol. */
enum streams_status {
    STREAMS_READY = -1,
    STREAMS_STALE_TOPOLOGY,
    STREAMS_MISSING_SOURCE_TOPICS,
    STREAMS_INCORRECTLY_PARTITIONED,
    STREAMS_MISSING_INTERNAL_TOPICS,
    STREAMS_SHUTDOWN_APPLICATION,
    STREAMS_ASSIGNMENT_DELAYED,
    STREAMS_MISSING_CLIENT_TAGS,
};

/* ---- Tasks ---- */

/* A standby task only keeps a copy of the state. As in Kafka, nobody is assigned a warm-up task. */
enum task_role { TASK_ACTIVE, TASK_STANDBY, TASK_WARMUP };

/* A task is a struct assigned, so that tasks move between members by the same code as partitions. Its role and the index of its
 * subtopology take the place of the topic's id. */
static inline struct assigned task_of(enum task_role role, int32_t subtopology, int32_t partition)
{
    struct assigned task = {.topic_id.b[0] = (uint8_t)role, .partition = partition};

    put_be32(task.topic_id.b + 1, (uint32_t)subtopology);
    return task;
}

static inline enum task_role task_role(const struct assigned *task)
{
    return (enum task_role)task->topic_id.b[0];
}

static inline int32_t task_subtopology(const struct assigned *task)
{
    return (int32_t)get_be32(task->topic_id.b + 1);
}

static inline struct assigned task_as(const struct assigned *task, enum task_role role)
{
    return task_of(role, task_subtopology(task), task->partition);
}

struct assignment tasks_with_role(struct assignment tasks, enum task_role role); /* a part of `tasks` */

/* ---- Topologies ---- */

typedef struct StreamsGroupTopologyValue_Subtopology stored_subtopology;
typedef struct StreamsGroupTopologyValue_TopicInfo internal_topic;

struct topology_topic {
    struct slice name;
    const internal_topic *internal; /* how the broker creates it; NULL: it doesn't */
    bool is_source;                 /* the user must create it */
    int32_t reader;                 /* the subtopology that reads it; -1: none */
    /* Numbers of partitions, set by topology_resolve(). 0: the topic doesn't exist, or nothing is required. */
    int32_t existing, required;
};

struct topology_topics {
    struct topology_topic **v;
    int32_t n;
};

struct subtopology {
    const stored_subtopology *stored;
    struct topology_topics inputs; /* its source topics, then the repartition topics that it reads */
    struct topology_topics sinks, changelogs;
    int32_t tasks; /* set by topology_resolve() */
};

struct topology {
    struct StreamsGroupTopologyValue stored; /* with its subtopologies sorted by id */
    struct subtopology *subtopologies;       /* in the same order */
    int32_t subtopologies_n;
    struct topology_topic *topics; /* sorted by name */
    int32_t topics_n;

    /* Set by topology_resolve(). */
    const char *invalid; /* why the topology can't be used; NULL: it can, once `status` is STREAMS_READY */
    enum streams_status status;
    char detail[TOPOLOGY_DETAIL_MAX]; /* of the status, for the user */
};

/* Makes a deep copy of a message, as a message of another type with the same encoding in version 0. */
enum err message_copy(struct arena *a, const struct proto_type *from_type, const void *from,
                      const struct proto_type *to_type, void *to);
/* Copies and checks a topology. `type` is that of the heartbeat's Topology, or StreamsGroupTopologyValue. Returns NULL, and sets
 * *why, if the topology is invalid. */
struct topology *topology_new(struct arena *a, const struct proto_type *type, const void *from,
                              const char **why);
/* Compares the topology with the cluster's topics, and derives the numbers of partitions and of tasks. */
void topology_resolve(struct topology *t, const struct image *image);
bool topology_is_ready(const struct topology *t);
int32_t topology_find_subtopology(const struct topology *t, struct slice id);            /* -1: none */
struct topology_topic *topology_find_topic(const struct topology *t, struct slice name); /* NULL: none */
struct slice topology_copy_id(const struct topology *t, int32_t subtopology, struct arena *a);
/* Fills in the missing internal topics, or as many of them as one request may create. */
void topology_missing_topics(const struct topology *t, struct arena *a, struct CreateTopicsRequest *out);

/* ---- The assignor ---- */

/* How far a member's copy of a task's state has come: the sum of its offsets in the changelogs. */
struct task_offset {
    int32_t subtopology, partition;
    int64_t offset;
};
struct task_offsets {
    struct task_offset *v;
    int32_t n;
};

struct sticky_member {
    struct slice process_id;     /* the threads of one instance of the application share it */
    struct task_offsets on_disk; /* the state that it has reported */
    struct assignment before;
    struct assignment after; /* the result, from the arena */
};

/* Assigns the tasks of a ready topology to n > 0 members.
 *  1. Each task is active on one member, and no member has two more active tasks than another.
 *  2. A task with a changelog has `standbys` more copies, if there are enough processes. No process has two copies of a task.
 *  3. As far as the balance allows, a task goes to a member that has its state. */
void assign_sticky(const struct topology *t, int32_t standbys, struct sticky_member *members, int32_t n,
                   struct arena *a);
