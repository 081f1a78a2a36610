/* A Kafka broker as the source of a repair (repair.h). It has no ReadReplica, so its replica is read as a consumer would read it, up to its
 * high watermark. These functions translate between the two APIs. Their results are in the arena, and point into their arguments. */
#pragma once
#include "proto_gen.h"

enum { KAFKA_SOURCE_VERSION_MIN = 13 }; /* of Fetch: topics by id */

struct FetchRequest *kafka_source_request(struct arena *a, const struct ReadReplicaRequest *read);
/* Returns NULL unless the response has a batch. */
struct ReadReplicaResponse *kafka_source_response(struct arena *a, const struct FetchResponse *fetched);
