/* Validates the batches of a Produce request, and recompresses a batch if its topic demands another codec.
 * The request's loop does this itself if it is little work (base/compression/codec.h). Otherwise the
 * "unpacker" does it, in the thread pool. The connection isn't read meanwhile, so that the connection's
 * batches keep their order.
 *
 * In the unpacker, a request has limits on bytes, time and memory. Once the request exceeds a limit, its
 * remaining batches get REQUEST_TIMED_OUT, and the producer sends them again. The first batch is always
 * validated, so each request makes progress.
 *
 * A topic may require valid schema ids in its records. If a batch has a schema id that isn't cached, the
 * broker asks the schema registry, and validates the batch a second time. The connection isn't read meanwhile
 * either.
 *
 * Loop:   the request's loop, except for produce_batch_drop().
 * Memory: from the request's arena. Recompressed batches are on the heap, and count against the unpacker's
 *         memory for results until they are dropped.
 * Order:  the callback `done` is called once: inside produce_batches_check(), or later. That call doesn't end
 *         the request. */
#pragma once
#include "base/compression/unpacker.h"
#include "broker/request/request.h"
#include "metadata/image.h"
#include "proto/batch.h"
#include "proto/schema/Produce.h"

struct produce_batch {
    struct produce_batch *next;
    struct batch_rules rules;
    int level; /* compression level for rules.codec */
    /* The bytes that the client has sent; after the validation, exactly the batch. */
    struct slice bytes;
    /* The batch in the topic's codec; a null slice if `bytes` is to be appended as it is. */
    struct slice recompressed;
    /* The schemas that the topic accepts; NULL if the topic requires no schemas. */
    struct topic_subjects *subjects;
    bool checked;
    bool awaits_registry; /* true while the batch waits for the schema registry, so that `err` isn't final */
    enum err err;
    struct ProduceResponse_PartitionProduceResponse *out; /* receives the error messages */
};

struct produce_batches {
    struct request *request;
    void (*done)(struct produce_batches *b);
    struct produce_batch *first, *last;
    struct topic_subjects *subjects; /* the accepted schemas of all the request's topics */
    struct msg refreshed;
    struct unpack_job job;
    bool has_paused; /* true if reading from the connection has been paused */
    int64_t unpacker_ns;
    atomic_bool gone; /* true if the connection has closed */
};

void produce_batches_add(struct produce_batches *b, struct produce_batch *batch);
void produce_batch_require_schemas(struct produce_batches *b, struct produce_batch *batch,
                                   const struct image_topic *topic, const bool fields[RECORD_FIELDS]);
void produce_batches_check(struct produce_batches *b);
/* Frees the recompressed copy of a batch, once the batch has been appended or refused. This function may be
 * called on any event loop, and more than once. */
void produce_batch_drop(const struct request *r, struct produce_batch *batch);
