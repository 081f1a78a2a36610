/* Which protocols the members of groups may use. */
#pragma once
#include "broker/net/request.h"

/* True if the new group protocol (KIP-848) is on. group.version and group.coordinator.rebalance.protocols decide that. */
bool is_consumer_protocol_enabled(const struct request *r);
/* The same for streams groups (KIP-1071), with streams.version. */
bool is_streams_protocol_enabled(const struct request *r);
