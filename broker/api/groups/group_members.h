/* Helpers that the handlers of consumer groups, streams groups and share groups have in common. */
#pragma once
#include "broker/request/request.h"

/* Returns true if the new consumer group protocol (KIP-848) is enabled. The feature level group.version and
 * the setting group.coordinator.rebalance.protocols decide that. */
bool is_consumer_protocol_enabled(const struct request *r);
/* Returns true if streams groups (KIP-1071) are enabled. The feature level streams.version and the setting
 * group.coordinator.rebalance.protocols decide that. */
bool is_streams_protocol_enabled(const struct request *r);
/* Returns true if the feature level share.version enables share groups (KIP-932). */
bool is_share_protocol_enabled(const struct request *r);

/* Passes the whole request to the coordinator of `group`, and then sends the response. If `err` isn't E_OK,
 * responds with that error instead. */
void call_group_coordinator(struct request *r, struct slice group, enum err err);
