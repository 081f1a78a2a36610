/* Responds to ReadReplica, which another broker's replica_reader.h sends. The response describes Offset … EndOffset:
 *
 *     IsLacking        this replica doesn't have these offsets: they are damaged, deleted or beyond its end
 *     Records          otherwise, all batches that it has there. Their CRCs and headers were checked just now, and a wrong one is noted
 *                      as damage. Only a compacted log that IsDamaged can't vouch for the headers
 *     Generation       changes when a segment is rewritten. HoldCompaction asks that this doesn't happen for a while
 *     HeadersCrc       in place of Records, if HeadersEnd is after Offset: a CRC of the headers of those batches that begin before HeadersEnd.
 *                      It continues the request's HeadersCrc
 *     the other tags   see struct replica_facts
 *
 * The batches needn't be committed.
 *
 * Loop: the partition's. */
#pragma once
#include "broker/data/replica/records.h"
#include "broker/data/replica/scatter.h"
#include "proto/schema/ReadReplica.h"

struct served_read {
    struct scatter_item item;
    const struct ReadReplicaRequest *in;
    struct ReadReplicaResponse *out;
    struct record_reader reader; /* at the end, its range has the Records, and is the caller's */
    /* ---- replica_server.c's own ---- */
    struct shard *shard;
    bool has_prepared;
};

void replica_serve_read(struct shard *shard); /* for a scatter whose state is a struct served_read */
