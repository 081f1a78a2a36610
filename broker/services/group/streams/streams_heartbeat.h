/* What the group coordinator returns for a StreamsGroupHeartbeat: the response, and the internal topics that
 * are missing. The coordinator's logic does no I/O and can't create topics, so the request's handler creates
 * them. */
#pragma once
#include "proto/schema/CreateTopics.h"
#include "proto/schema/StreamsGroupHeartbeat.h"

struct streams_heartbeat_result {
    /* Must come first, so that group_refuse() can fill it in. */
    struct StreamsGroupHeartbeatResponse response;
    /* The next two fields begin zeroed. Ignore them if the response has an error. */
    /* The internal topics that the topology needs, but that don't exist. */
    struct CreateTopicsRequest missing;
    struct slice *missing_detail; /* points to the text in the response that names the missing topics */
};
