/* Checks the batches of a Produce request, and recompresses those whose topic has another codec. The request's loop does this if it is
 * little work (base/compression/codec.h). Otherwise the unpacker does it. The connection isn't read meanwhile, so that its batches keep their order.
 *
 * On the unpacker, a request has limits on bytes, time and memory. Once it exceeds one, its remaining batches get REQUEST_TIMED_OUT,
 * and the producer sends them again. The first batch is always checked, so each request makes progress.
 *
 * A topic may require schema ids. If a batch has one that isn't cached, the registry is asked, and the batch is checked a second time.
 * The connection isn't read meanwhile either.
 *
 * Loop:   the request's, except for produce_batch_drop().
 * Memory: from the request's arena. Recompressed batches are on the heap, and count as the unpacker's results until they are dropped.
 * Order:  `done` is called once: inside produce_batches_check(), or later. It doesn't end the request. */
#pragma once
#include "base/compression/unpacker.h"
#include "broker/request/request.h"
#include "metadata/image.h"
#include "proto/batch.h"
#include "proto/schema/Produce.h"

struct produce_batch {
    struct produce_batch *next;
    struct batch_rules rules;
    int level;                       /* compression level for rules.codec */
    struct slice bytes;              /* the client's; once it is checked, the batch alone */
    struct slice recompressed;       /* null: `bytes` is to be appended */
    struct topic_subjects *subjects; /* NULL: its topic requires no schemas */
    bool checked;
    bool awaits_registry; /* its error isn't final */
    enum err err;
    struct ProduceResponse_PartitionProduceResponse *out; /* receives the error messages */
};

struct produce_batches {
    struct request *request;
    void (*done)(struct produce_batches *b);
    struct produce_batch *first, *last;
    struct topic_subjects *subjects; /* of all its topics */
    struct msg refreshed;
    struct unpack_job job;
    bool has_paused; /* the connection */
    int64_t unpacker_ns;
    atomic_bool gone; /* the connection has closed */
};

void produce_batches_add(struct produce_batches *b, struct produce_batch *batch);
void produce_batch_require_schemas(struct produce_batches *b, struct produce_batch *batch,
                                   const struct image_topic *topic, const bool fields[RECORD_FIELDS]);
void produce_batches_check(struct produce_batches *b);
/* Any loop: the batch has been appended or refused. May be repeated. */
void produce_batch_drop(const struct request *r, struct produce_batch *batch);
