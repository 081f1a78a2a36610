/* What streams groups (KIP-1071) add to membership.h. Their members are assigned tasks in place of partitions.
 *
 * Always: 1. Each task in a member's assignments and offsets belongs to a subtopology of the group's topology.
 *         2. A task is active on one member at a time.
 *         3. A member gets no copy of a task while another member of its process has one: they share a state directory. */
#pragma once
#include "broker/services/group/membership.h"
#include "broker/services/group/streams/streams_topology.h"
#include "proto/records/StreamsGroupMemberMetadata.h"

enum {
    STREAMS_GROUP_RECORD = 17,
    STREAMS_MEMBER_RECORD = 19,
    STREAMS_TARGET_EPOCH_RECORD = 20,
    STREAMS_TARGET_RECORD = 21,
    STREAMS_CURRENT_RECORD = 22,
    STREAMS_TOPOLOGY_RECORD = 23,
};

/* What an assignment depends on, apart from the members. If it changes, the group gets a new epoch. */
struct streams_basis {
    int64_t topics_hash;
    int32_t ready_topology; /* the topology's epoch if it is ready; else -1 */
    int32_t standbys;
};

struct streams_group {
    struct arena arena;        /* of the topology */
    struct topology *topology; /* NULL: the log lacks its record */
    uint32_t images;           /* groups.images when the topology was last resolved */
    struct streams_basis basis;

    /* These aren't stored, as in Kafka. */
    int64_t delayed_until;    /* no assignment is computed before this time */
    int32_t endpoints_epoch;  /* changes with the members' endpoints and their tasks */
    bool endpoint_removed;    /* the next heartbeat raises endpoints_epoch */
    struct slice shutdown_by; /* the member that asked the application to shut down; null: none */
};

struct streams_member {
    struct arena arena; /* of `stored` */
    struct StreamsGroupMemberMetadataValue stored;
    struct task_offsets offsets, end_offsets; /* as it last reported them; not stored */
};

/* Each message and record has its own type for a list of tasks. This fills such an array with the tasks that have one role. */
#define TASKS_TO_IDS(arena, topology, tasks, role, Type, array)                                              \
    do {                                                                                                     \
        struct assignment rest_ = tasks_with_role(tasks, role);                                              \
        PROTO_ARRAY_NEW(arena, Type, array, assignment_count_topics(rest_));                                 \
        for (int32_t i_ = 0; i_ < (array).n; i_++) {                                                         \
            struct assignment some_ = assignment_next_topic(&rest_);                                         \
            (array).v[i_].subtopology_id = topology_copy_id(topology, task_subtopology(some_.v), arena);     \
            (array).v[i_].partitions.v = partition_numbers(arena, some_);                                    \
            (array).v[i_].partitions.n = some_.n;                                                            \
        }                                                                                                    \
    } while (0)

/* ---- streams_records.c ---- */

void streams_record_topology(struct step *s, struct slice group);
void streams_record_group(struct step *s, struct slice group, int32_t epoch, struct streams_basis basis);
void streams_record_end(struct step *s, const struct group *g);
/* Returns the group's topology, resolved with the current image, or NULL. */
const struct topology *streams_topology_of(const struct groups *gs, const struct modern_group *mg);
extern const struct membership_type streams_membership;

/* ---- streams.c ---- */

void streams_appended(struct step *s, enum err err);

/* ---- streams_describe.c ---- */

/* Tells a member which endpoint serves which partitions, for interactive queries. */
void streams_put_endpoints(const struct topology *t, struct modern_member *const *members, int32_t n,
                           struct step_request *r);
