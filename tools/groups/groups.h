/* What `groups`, `consumer-groups` and `transactions` share: lists groups, finds their coordinators, and reads their members and
 * committed offsets.
 *
 * Loop:   the main thread, with a session.
 * Memory: from session_arena().
 * Errors: false or NULL if it has reported an error, or after session_schedule_retry() if a coordinator is moving. So callers loop with
 *         session_should_repeat(). */
#pragma once
#include "tools/client/positions.h"

struct group_member {
    struct slice id, instance, client, host; /* instance: null unless the member is static */
    int32_t epoch;                           /* -1: the classic protocol has none */
    int8_t upgraded; /* 1: uses the new protocol; 0: the classic one; -1: the whole group is classic */
    struct positions assigned, target; /* sorted */
};

struct group {
    struct slice id;
    const struct FindCoordinatorResponse_Coordinator *coordinator;
    bool exists;
    struct slice state, assignor;
    int32_t epoch, target_epoch; /* -1: the classic protocol has none */
    struct group_member *members;
    int n_members;
    struct positions committed; /* sorted */
};

struct coordinator {
    int32_t node;
    VECTOR(struct slice) ids; /* of its groups */
};

struct groups {
    struct group *v; /* a vector, sorted by id */
    int n, capacity;
    VECTOR(struct coordinator) coordinators;
};

struct group_filter {
    struct slice *states, *types; /* an empty list matches all */
    int32_t n_states, n_types;
};

typedef struct ListGroupsResponse_ListedGroup listed_group;
typedef VECTOR(listed_group) listed_groups;

/* Lists the groups of all brokers, sorted by id. */
bool groups_read_list(struct tool *t, const struct group_filter *filter, listed_groups *out);
/* True for a consumer group, including one that only commits offsets. False for other protocols, such as Kafka Connect's. */
bool is_consumers_group(const listed_group *l);

/* Finds the coordinators of the groups that --group names, or else of all consumer groups. */
bool groups_find_coordinators(struct tool *t, struct groups *out);
/* Like groups_find_coordinators(), and also reads the members and committed offsets of these groups. */
bool groups_read_details(struct tool *t, struct groups *out);
struct group *group_named(const struct groups *g, struct slice id); /* NULL: not found */

/* Requests the metadata of all brokers, without topics. */
const struct MetadataResponse *coordinator_list_brokers(struct tool *t);
/* Calls session_schedule_retry() if the error says that the coordinator is moving or loading, and returns its result. */
bool coordinator_retry_if_unavailable(struct tool *t, int16_t code);

/* Actions of consumer-groups. */
void consumer_groups_list(struct tool *t);     /* cmd_groups.c */
void consumer_groups_describe(struct tool *t); /* cmd_groups_describe.c */
void consumer_groups_reset(struct tool *t);    /* cmd_groups_reset.c */
