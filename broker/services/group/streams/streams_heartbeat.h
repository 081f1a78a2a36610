/* What the group coordinator returns for a StreamsGroupHeartbeat: the response, and the internal topics that
 * are missing. The coordinator's logic does no I/O and can't create topics, so the request's handler creates
 * them. */
#pragma once
#include "proto/schema/CreateTopics.h"
#include "proto/schema/StreamsGroupHeartbeat.h"

struct streams_heartbeat_result {
    /* Must come first, so that group_refuse() can fill it in. */
    struct StreamsGroupHeartbeatResponse response;
    /* `missing` and `missing_detail` begin zeroed. Ignore both if the response has an error. */
    /* The internal topics that the topology needs, but that don't exist. */
    struct CreateTopicsRequest missing;
    /* Points to the text in the response that names the missing internal topics, so that the handler can add
     * why a topic can't be created. NULL unless the response has the status MISSING_INTERNAL_TOPICS. */
    struct slice *missing_detail;
};
