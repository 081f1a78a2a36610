/* The core's `out` for a StreamsGroupHeartbeat. The core can't create topics, so it leaves that to the handler. */
#pragma once
#include "proto/schema/CreateTopics.h"
#include "proto/schema/StreamsGroupHeartbeat.h"

struct streams_heartbeat_result {
    struct StreamsGroupHeartbeatResponse response; /* first, so that group_refuse() can fill it */
    /* These begin as zeros, and are void if the response has an error. */
    struct CreateTopicsRequest missing; /* the internal topics that the topology lacks */
    struct slice *missing_detail;       /* the text in the response that names them */
};
