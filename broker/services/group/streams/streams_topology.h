/* The topology of a Kafka Streams application, and its tasks (KIP-1071).
 *
 * A topology consists of subtopologies. Each subtopology reads source topics and repartition topics, may
 * write repartition topics for other subtopologies, and keeps its state in changelog topics. Task n of a
 * subtopology processes partition n of all topics that the subtopology reads.
 *
 * Memory: a topology lives in the arena of topology_new(), and points into no other memory.
 * Always: any input is checked, whether it comes from a client or from the log. The TOPOLOGY_*_MAX limits
 *         bound the work of each function. */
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

/* The status codes that a StreamsGroupHeartbeat response can have. The numbers are those of the protocol. */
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

/* The role in which a member has a task. An active task processes records, and a standby task only keeps a
 * copy of the state. As in Kafka, nobody is assigned a warm-up task. */
enum task_role { TASK_ACTIVE, TASK_STANDBY, TASK_WARMUP };

/* Returns a task in the form of a struct assigned, so that the code that moves partitions between members
 * also moves tasks. The task's role and the index of its subtopology are packed into the field for the
 * topic's id. */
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

/* Returns the part of `tasks` that has this role, without copying. */
struct assignment tasks_with_role(struct assignment tasks, enum task_role role);

/* ---- Topologies ---- */

typedef struct StreamsGroupTopologyValue_Subtopology stored_subtopology;
typedef struct StreamsGroupTopologyValue_TopicInfo internal_topic;

struct topology_topic {
    struct slice name;
    /* How the broker creates the topic; NULL if the broker doesn't create it. */
    const internal_topic *internal;
    bool is_source; /* the user must create the topic */
    int32_t reader; /* index of the subtopology that reads the topic; -1 if none does */
    /* How many partitions the topic has, and how many the topology requires. topology_resolve() sets both.
     * `existing` is 0 if the topic doesn't exist, and `required` is 0 if any number will do. */
    int32_t existing, required;
};

struct topology_topics {
    struct topology_topic **v;
    int32_t n;
};

struct subtopology {
    const stored_subtopology *stored;
    /* The source topics, then the repartition topics that the subtopology reads. */
    struct topology_topics inputs;
    struct topology_topics sinks, changelogs;
    int32_t tasks; /* the number of tasks; set by topology_resolve() */
};

struct topology {
    struct StreamsGroupTopologyValue stored; /* with its subtopologies sorted by id */
    struct subtopology *subtopologies;       /* in the order of stored.subtopologies */
    int32_t subtopologies_n;
    struct topology_topic *topics; /* sorted by name */
    int32_t topics_n;

    /* topology_resolve() sets the remaining fields. */
    /* Why the topology can't be used; if NULL, it can be used once `status` is STREAMS_READY. */
    const char *invalid;
    enum streams_status status;
    char detail[TOPOLOGY_DETAIL_MAX]; /* a text for the user that explains `status` */
};

/* Makes a deep copy of a message, and converts it to another type. Both types must have the same encoding in
 * version 0. */
enum err message_copy(struct arena *a, const struct proto_type *from_type, const void *from,
                      const struct proto_type *to_type, void *to);
/* Copies and checks a topology. `type` is the type of `from`: the heartbeat's Topology, or
 * StreamsGroupTopologyValue. Returns NULL, and sets *why, if the topology is invalid. */
struct topology *topology_new(struct arena *a, const struct proto_type *type, const void *from,
                              const char **why);
/* Compares the topology with the cluster's topics, and derives the numbers of partitions and of tasks. */
void topology_resolve(struct topology *t, const struct image *image);
bool topology_is_ready(const struct topology *t);
/* Returns the subtopology's index, or -1 if there is none with that id. */
int32_t topology_find_subtopology(const struct topology *t, struct slice id);
/* Returns the topology's entry for the topic `name`, or NULL if the topology doesn't use that topic. */
struct topology_topic *topology_find_topic(const struct topology *t, struct slice name);
struct slice topology_copy_id(const struct topology *t, int32_t subtopology, struct arena *a);
/* Fills a CreateTopics request with the topology's missing internal topics, or with as many of them as one
 * request may create. */
void topology_missing_topics(const struct topology *t, struct arena *a, struct CreateTopicsRequest *out);

/* ---- The assignor ---- */

/* How up to date a member's copy of a task's state is: the sum of the copy's offsets in the task's changelog
 * topics. */
struct task_offset {
    int32_t subtopology, partition;
    int64_t offset;
};
struct task_offsets {
    struct task_offset *v;
    int32_t n;
};

struct sticky_member {
    struct slice process_id;     /* the same for all threads of one instance of the application */
    struct task_offsets on_disk; /* the tasks whose state the member has reported to have */
    struct assignment before;
    struct assignment after; /* the member's new tasks, which assign_sticky() allocates from its arena */
};

/* Assigns the tasks of a ready topology to n > 0 members.
 * 1. Each task is active on one member, and no member has two active tasks more than another member.
 * 2. A task with a changelog also gets `standbys` standby copies, if there are enough processes. No process
 *    has two copies of a task.
 * 3. As far as the balance allows, a task goes to a member that already has the task's state. */
void assign_sticky(const struct topology *t, int32_t standbys, struct sticky_member *members, int32_t n,
                   struct arena *a);
