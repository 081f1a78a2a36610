/* Reads from another replica, to repair or to verify one of ours. weir is asked with ReadReplica (api/records/read_replica.c). Kafka
 * doesn't have that request, so it is read as a consumer would read it, and serves only committed batches.
 *
 * Loop:   the partitions'.
 * Order:  one read at a time. `done` runs once, never inside replica_reader_send(), and also if the partition is gone by then.
 * Memory: one response, until the next read or replica_reader_release(). */
#pragma once
#include "broker/data/replica/repair/repair_rules.h"
#include "broker/peer/channel.h"
#include "proto/schema/ReadReplica.h"

struct partition;
struct partitions;

enum { REPLICA_READ_TIMEOUT_MS = 10000 };

struct replica_query {
    int32_t broker;
    int64_t offset;
    int32_t max_bytes; /* the first batch comes whole */
    bool holds_compaction;
    /* Asks for a CRC of headers, at most up to that offset; 0: asks for batches. Kafka sends batches anyway. */
    int64_t headers_end;
    uint32_t headers_crc; /* of the earlier batches, which that CRC continues */
};

struct replica_reader {
    bool is_reading;
    /* The result. A replica that hasn't answered lacks everything. */
    struct replica_facts facts;
    struct repair_piece piece;
    uint32_t headers_crc; /* up to the piece's end, if the query has asked for it */
    int64_t generation;   /* changes when that replica rewrites a segment */
    /* ---- replica_reader.c's own ---- */
    struct partitions *ps;
    struct channel *channel; /* NULL: nothing was sent yet */
    struct node_call call;
    struct arena arena;
    const struct ReadReplicaRequest *in;
    bool is_eligible, is_topic_compacted;
    void (*done)(struct replica_reader *r);
};

void replica_reader_init(struct replica_reader *r, struct partitions *ps);
void replica_reader_send(struct replica_reader *r, const struct partition *p, struct replica_query query,
                         void (*done)(struct replica_reader *r));
void replica_reader_release(struct replica_reader *r);
void replica_reader_stop(struct replica_reader *r, struct msg *call);
