/* Checks the batches of a Produce request, and recompresses those whose topic has another codec. The request's loop does this if it is
 * little work (base/codec.h). Otherwise the unpacker does it. The connection isn't read meanwhile, so that its batches keep their order.
 *
 * On the unpacker, a request has limits on bytes, time and memory. Once it exceeds one, its remaining batches get REQUEST_TIMED_OUT,
 * and the producer sends them again. The first batch is always checked, so each request makes progress.
 *
 * Loop:   the request's, except for produce_batch_drop().
 * Memory: from the request's arena. Recompressed batches are on the heap, and count as the unpacker's results until they are dropped.
 * Order:  `done` is called once: inside produce_batches_check(), or later. It doesn't end the request. */
#pragma once
#include "base/unpacker.h"
#include "broker/request/request.h"
#include "proto/batch.h"

struct produce_batch {
    struct produce_batch *next;
    struct batch_rules rules;
    int level;                 /* compression level for rules.codec */
    struct slice bytes;        /* the client's; once it is checked, the batch alone */
    struct slice recompressed; /* null: `bytes` is to be appended */
    bool checked;
    enum err err;
    struct ProduceResponse_PartitionProduceResponse *out; /* receives the error messages */
};

struct produce_batches {
    struct request *request;
    void (*done)(struct produce_batches *b);
    struct produce_batch *first, *last;
    struct unpack_job job;
    atomic_bool gone; /* the connection has closed */
};

void produce_batches_add(struct produce_batches *b, struct produce_batch *batch);
void produce_batches_check(struct produce_batches *b);
/* Any loop: the batch has been appended or refused. May be repeated. */
void produce_batch_drop(const struct request *r, struct produce_batch *batch);
