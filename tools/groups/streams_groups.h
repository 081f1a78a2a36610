/* What the command `streams-groups` (KIP-1071) does differently from `consumer-groups`. Loop, memory and
 * errors are as in groups.h. */
#pragma once
#include "tools/groups/groups.h"

/* Reads a coordinator's response to StreamsGroupDescribe, and sets `exists`, `state` and `streams` of the
 * groups in `g` that it describes. */
void streams_groups_read_response(struct tool *t, const struct groups *g, const struct client_call *call);
/* Fills `active` of each group: the partitions that its active tasks read, with their end offsets and lag. */
bool streams_groups_read_lags(struct tool *t, const struct groups *g);
/* Prints one streams group for --describe; in cmd_streams_groups.c. */
void streams_group_print(struct tool *t, const struct group *group);

/* Returns the group's committed offsets in the application's input topics, without those in its repartition
 * topics. */
struct positions streams_group_input_offsets(struct tool *t, const struct group *group);

/* For each group without members, fills `topics_to_delete` as --delete-all-internal-topics or
 * --delete-internal-topic say. */
bool streams_groups_choose_internal_topics(struct tool *t, const struct groups *g);
/* Deletes the topics in group->topics_to_delete. Returns false if there are none, or after printing an
 * error. */
bool streams_group_delete_internal_topics(struct tool *t, const struct group *group);
