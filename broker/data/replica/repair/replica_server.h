/* Responds to the request ReadReplica, with which another broker reads this replica to repair or to verify
 * its own (replica_reader.h). The batches needn't be committed. The response describes the offsets from
 * Offset to EndOffset, in these fields:
 *
 *     IsLacking        this replica doesn't have these offsets: they are damaged, deleted or beyond its end
 *     Records          otherwise, all batches that this replica has there. Their CRCs and headers were
 *                      checked just now, and a wrong batch is noted as damage. Only a compacted log with
 *                      IsDamaged set can't guarantee that the headers are right
 *     Generation       changes when a segment is rewritten. The request's HoldCompaction asks that this
 *                      doesn't happen for a while
 *     HeadersCrc       comes in place of Records, if the request's HeadersEnd is after Offset: a CRC of the
 *                      headers of the batches that begin before HeadersEnd. This CRC continues the
 *                      request's HeadersCrc
 *     the other tags   see struct replica_facts
 *
 * Loop: the partition's serving loop. */
#pragma once
#include "broker/data/replica/records.h"
#include "broker/data/replica/scatter.h"
#include "proto/schema/ReadReplica.h"

struct served_read {
    struct scatter_item item;
    const struct ReadReplicaRequest *in;
    struct ReadReplicaResponse *out;
    /* At the end, reader.range has the response's records, and belongs to the caller. */
    struct record_reader reader;
    /* ---- replica_server.c's own ---- */
    struct shard *shard;
    bool has_prepared;
};

/* Serves a ReadReplica request, with which another broker reads this replica to repair or verify its own.
 * Runs on the partition's event loop. shard->scatter->state must point to a struct served_read, which has the
 * request and gets the response. */
void replica_serve_read(struct shard *shard);
