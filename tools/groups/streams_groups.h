/* What `streams-groups` does differently from `consumer-groups`. The rules of groups.h apply. */
#pragma once
#include "tools/groups/groups.h"

/* Reads a coordinator's response to StreamsGroupDescribe. */
void streams_groups_read_response(struct tool *t, const struct groups *g, const struct client_call *call);
bool streams_groups_read_lags(struct tool *t, const struct groups *g); /* fills group.active */
void streams_group_print(struct tool *t, const struct group *group);   /* cmd_streams_groups.c */

/* The committed offsets in the application's input topics, without those in its repartition topics. */
struct positions streams_group_input_offsets(struct tool *t, const struct group *group);

/* Fills group.topics_to_delete of the groups without members, as --delete-all-internal-topics or --delete-internal-topic say. */
bool streams_groups_choose_internal_topics(struct tool *t, const struct groups *g);
/* Deletes them. False: there are none, or it has reported an error. */
bool streams_group_delete_internal_topics(struct tool *t, const struct group *group);
