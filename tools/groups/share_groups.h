/* The requests about share groups, for `weir share-groups`. Loop, memory and errors are those of groups.h. */
#pragma once
#include "tools/groups/groups.h"

/* Reads the members and start offsets of groups whose coordinators have been found. */
bool share_groups_read_details(struct tool *t, struct groups *g);
/* Sets start offsets of a group that has no members, and creates the group if necessary. `offsets` is
 * sorted. */
bool share_group_alter_offsets(struct tool *t, const struct group *group, const struct positions *offsets);

/* Like tool_error_text(), with advice if share groups are disabled or an ACL is missing. */
const char *share_error_text(struct tool *t, int16_t code, struct slice message);
/* Like coordinator_response(), with advice if the broker is too old for share groups. */
const void *share_response(struct tool *t, const struct client_call *call);
