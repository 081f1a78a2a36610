/* The state that streams groups (KIP-1071) have in addition to that of membership.h. The members of a streams
 * group are assigned tasks in place of partitions.
 *
 * Always: 1. Each task in a member's assignments and offsets belongs to a subtopology of the group's
 *            topology.
 *         2. A task is active on one member at a time.
 *         3. A member gets no copy of a task while another member of the same process has a copy, because
 *            both use one state directory. */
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

/* The inputs of a streams group's assignment, apart from the members. If any of them changes, the group gets
 * a new epoch. */
struct streams_basis {
    int64_t topics_hash;
    int32_t ready_topology; /* the topology's epoch if the topology is ready; otherwise -1 */
    int32_t standbys;
};

struct streams_group {
    struct arena arena;        /* memory of the topology */
    struct topology *topology; /* NULL if the log lacks the topology's record */
    /* The number of the metadata image (groups.images) with whose topics the topology was last compared. */
    uint32_t images;
    struct streams_basis basis;

    /* The remaining fields aren't stored in the log, and Kafka doesn't store them either. */
    int64_t delayed_until;    /* no assignment is computed before this time */
    int32_t endpoints_epoch;  /* changes whenever the members' endpoints or their tasks change */
    bool endpoint_removed;    /* a member's endpoint has gone, so the next heartbeat raises endpoints_epoch */
    struct slice shutdown_by; /* the member that asked the application to shut down; null if none did */
};

struct streams_member {
    struct arena arena; /* memory of `stored` */
    struct StreamsGroupMemberMetadataValue stored;
    /* The tasks' offsets as the member last reported them; not stored in the log. */
    struct task_offsets offsets, end_offsets;
};

/* Fills `array`, a list of tasks in a message or record, with those of `tasks` that have the given role. It
 * is a macro because each message and record has its own type for such a list. */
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
/* Returns the group's topology, with its numbers of partitions and tasks derived from the current metadata.
 * Returns NULL if the group has no topology. */
const struct topology *streams_topology_of(const struct groups *gs, const struct modern_group *mg);
extern const struct membership_type streams_membership;

/* ---- streams.c ---- */

void streams_appended(struct step *s, enum err err);

/* ---- streams_describe.c ---- */

/* Puts into the heartbeat's response which member's endpoint serves which partitions. Kafka Streams needs
 * that for interactive queries. */
void streams_put_endpoints(const struct topology *t, struct modern_member *const *members, int32_t n,
                           struct step_request *r);
