/* Builds the Produce requests of all simulated clients, and reads their responses.
 * Memory: a request borrows its topic names and its batches until it is sent. */
#pragma once
#include "connection.h"
#include "proto/batch.h"
#include "proto/schema/Produce.h"

/* What a batch says of its idempotent producer. */
struct batch_sender {
    int64_t id;
    int16_t epoch;
    int32_t sequence;
    bool transactional;
};

/* Encodes a batch into the arena. from NULL: the producer isn't idempotent. */
struct slice wire_batch(struct arena *a, const struct batch_sender *from, const struct batch_record *v,
                        int n);
/* Like wire_in(): returns a request without batches. */
struct ProduceRequest *wire_produce_in(struct wire_request *a, int16_t acks, int32_t timeout_ms);
/* Adds a batch. Add all batches of one topic in a row. */
void wire_produce_add(struct wire_request *a, struct ProduceRequest *in, struct slice topic,
                      int32_t partition, struct slice batch);
/* Returns the result of a request with one batch. Without a response, its error is NETWORK_EXCEPTION. */
const struct ProduceResponse_PartitionProduceResponse *wire_produce_result(const struct ProduceResponse *out);
