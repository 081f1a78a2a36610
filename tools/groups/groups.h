/* What the commands for groups and the command `transactions` share: listing groups, finding their
 * coordinators, and reading their members and committed offsets.
 *
 * Loop:   the main thread, in a session with the cluster.
 * Memory: from session_arena().
 * Errors: a function returns false or NULL after printing an error, or after session_schedule_retry() if a
 *         coordinator is moving. So callers loop with session_should_repeat(). */
#pragma once
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/GroupLag.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/NodeLoad.h"
#include "proto/schema/StreamsGroupDescribe.h"
#include "tools/client/positions.h"

struct group_member {
    struct slice id, instance, client, host; /* `instance` is null unless the member is static */
    int32_t epoch;                           /* -1 in the classic protocol, which has no member epoch */
    /* 1 if the member uses the consumer protocol (KIP-848), 0 if the classic one; -1 if the whole group is
     * classic. */
    int8_t upgraded;
    struct positions assigned, target; /* sorted */
};

struct group {
    struct slice id;
    const struct FindCoordinatorResponse_Coordinator *coordinator;
    bool exists;
    struct slice state, assignor;
    int32_t epoch, target_epoch; /* -1 in the classic protocol, which has no such epochs */
    struct group_member *members;
    int n_members;
    /* The committed offsets, sorted. For a share group, the start offsets, with -1 where there is none
     * yet. */
    struct positions committed;
    /* The coordinator's diagnosis of the group's lag (lag_causes.h); NULL if there is none. */
    const struct GroupLagResponse_Group *verdict;
    /* A member that a quota slows down; NULL if none is known. */
    const struct NodeLoadResponse_Row *throttled;
    /* A member that an ACL keeps from reading a topic; NULL if none is known. */
    const struct NodeLoadResponse_Row *denied;
    /* The partition that has most of the lag of a consumer group with several partitions, and its share of
     * that lag. `percent` is 0 if there is no such partition. */
    struct hot_partition {
        struct slice topic;
        int32_t partition;
        int percent;
        const struct group_member *member;
    } hot;

    /* These three fields are only for streams groups, which don't use the assignor, the epochs or the members
     * above. */
    const struct StreamsGroupDescribeResponse_DescribedGroup *streams; /* NULL if the group doesn't exist */
    /* The partitions that the group's active tasks read, with their end offsets and lag. */
    struct positions active;
    struct positions topics_to_delete;
};

struct coordinator {
    int32_t node;
    VECTOR(struct slice) ids; /* the ids of the groups that this broker coordinates */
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
/* True for a consumer group, including one that only commits offsets. False for other protocols, such as
 * Kafka Connect's. */
bool is_consumers_group(const listed_group *l);

/* What differs between the commands `consumer-groups`, `share-groups` and `streams-groups`, which run the
 * same actions, each on its own kind of group. */
struct group_kind {
    const char *name, *title;
    const char *topic_flag, *all_topics_flag;
    const char *separator; /* is printed between the names of deleted groups */
    const char *states[8]; /* the states of such a group, spelled as in Kafka's tools; NULL after the last */
};
const struct group_kind *group_kind(const struct tool *t);
bool is_consumer_command(const struct tool *t);
bool is_share_command(const struct tool *t);
bool is_streams_command(const struct tool *t);
bool is_group_of_command(const struct tool *t, const listed_group *l);

/* Finds the coordinators of the groups that --group names, or else of all groups of the command's kind. */
bool groups_find_coordinators(struct tool *t, struct groups *out);
/* Like groups_find_coordinators(), and also reads the members and committed offsets of these groups. */
bool groups_read_details(struct tool *t, struct groups *out);
/* Returns the group with this id, or NULL if the list has no such group. */
struct group *group_named(const struct groups *g, struct slice id);
/* Finds the group that a response names. Calls tool_fail() and returns NULL if that group wasn't
 * requested. */
struct group *group_in_response(struct tool *t, const struct groups *g, const struct client_call *call,
                                struct slice id);

/* Like tool_error_text(), with advice if an ACL for the group is missing. */
const char *group_error_text(struct tool *t, int16_t code, struct slice message);

/* Calls session_schedule_retry() if the error says that the coordinator is moving or loading, and returns its
 * result. */
bool coordinator_retry_if_unavailable(struct tool *t, int16_t code);
/* Like tool_response_or_fail(), but schedules a retry if the coordinator has just stopped: another broker
 * will soon take over. */
const void *coordinator_response(struct tool *t, const struct client_call *call);

/* Adds a member's assigned partitions `p` as the field `key` to the output row that the caller has begun in
 * t->rows. In JSON, the field is a list of topics and partitions. In text, the field appears only where a
 * template names it, and is `none` if `p` is empty. */
void group_add_assignment_field(struct tool *t, const char *key, const struct positions *p, const char *none);
/* Prints a table with one line for the group, with these `columns`. The cells come from the output row that
 * the caller has begun in t->rows. The function adds the fields {address}, of the group's coordinator, and
 * {count}, of its members. */
void group_print_state_table(struct tool *t, const struct group *group, const struct column *columns);

/* share_group_print() prints one share group for --describe. share_group_delete_offsets() runs
 * --delete-offsets for whole topics of a share group. Both are in cmd_share_groups.c. */
void share_group_print(struct tool *t, const struct group *group);
void share_group_delete_offsets(struct tool *t, const char *group, const struct positions *topics);

/* The flags that say where --reset-offsets moves the committed offsets to. */
/* clang-format off */
#define FLAGS_RESET_COMMITTED \
    {"to-earliest", 0, FLAG_BOOL, NULL, NULL, NULL, "reset to the first record"}, \
    {"to-latest", 0, FLAG_BOOL, NULL, NULL, NULL, "reset to the end of the log"}, \
    {"to-current", 0, FLAG_BOOL, NULL, NULL, NULL, "reset to the committed offset; to the end of the log where there is none"}, \
    {"to-offset", 0, FLAG_NUMBER, "OFFSET", NULL, NULL, "reset to this offset"}, \
    {"shift-by", 0, FLAG_NUMBER, "N", NULL, NULL, "move forward by N offsets; backward if N is negative"}, \
    {"to-datetime", 0, FLAG_TEXT, "YYYY-MM-DDThh:mm:ss.sss", NULL, NULL, "reset to the first record from this time on; UTC, unless a zone such as +02:00 follows"}, \
    {"by-duration", 0, FLAG_TEXT, "PnDTnHnMnS", NULL, NULL, "reset to the first record that isn't older than this: PT1H30M"}, \
    {"from-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "reset to the offsets in a file that --export has written"}
/* clang-format on */

/* The actions of the commands for groups, such as --list and --describe. */
void groups_run_action(struct tool *t);   /* runs the action that the flags name; in cmd_consumer_groups.c */
void groups_run_list(struct tool *t);     /* runs --list; in cmd_groups.c */
void groups_run_describe(struct tool *t); /* runs --describe; in cmd_groups_describe.c */
void groups_run_reset(struct tool *t);    /* runs --reset-offsets; in cmd_groups_reset.c */
