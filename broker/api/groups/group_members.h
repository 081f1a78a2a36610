/* What the handlers of groups have in common. */
#pragma once
#include "broker/request/request.h"

/* True if the new group protocol (KIP-848) is on. group.version and group.coordinator.rebalance.protocols decide that. */
bool is_consumer_protocol_enabled(const struct request *r);
/* The same for streams groups (KIP-1071), with streams.version. */
bool is_streams_protocol_enabled(const struct request *r);
bool is_share_protocol_enabled(const struct request *r); /* share.version decides that */

/* Sends the whole request to the group's coordinator and responds, or refuses it with `err`. */
void call_group_coordinator(struct request *r, struct slice group, enum err err);
