/* Reads batches from another broker's replica, to repair or to verify a replica of this broker. A broker that
 * runs weir is asked with the request ReadReplica (api/records/read_replica.c). Kafka doesn't have that
 * request, so a Kafka broker is read as a consumer would read it, and serves only committed batches.
 *
 * Loop:   the partitions' serving loop.
 * Order:  one read at a time. The callback `done` runs once, never inside replica_reader_send(), and also if
 *         the partition has been removed by then.
 *         A read that copies batches first waits for its turn (copy_window.h).
 * Memory: one response, until the next read or replica_reader_release(). */
#pragma once
#include "broker/data/replica/copy_window.h"
#include "broker/data/replica/repair/repair_rules.h"
#include "broker/peer/channel.h"
#include "proto/schema/ReadReplica.h"

struct partition;
struct partitions;

enum { REPLICA_READ_TIMEOUT_MS = 10000 };

struct replica_query {
    int32_t broker;
    int64_t offset;
    int32_t max_bytes; /* the first batch is sent whole, even if it is larger */
    bool holds_compaction;
    /* If not 0, asks for a CRC of the batches' headers, up to this offset at most, instead of for the
     * batches. Kafka sends the batches anyway. */
    int64_t headers_end;
    uint32_t headers_crc; /* the CRC of the earlier batches' headers, which the requested CRC continues */
};

struct replica_reader {
    bool is_reading;
    /* The result of the last read. A replica that hasn't answered counts as lacking all offsets. */
    struct replica_facts facts;
    struct repair_piece piece;
    uint32_t headers_crc; /* the CRC of the batches' headers up to piece.end, if the query has asked for it */
    int64_t generation;   /* a number that changes whenever the other replica rewrites a segment */
    /* ---- replica_reader.c's own ---- */
    struct partitions *ps;
    struct channel *channel; /* NULL until the first request is sent */
    struct copy_turn turn;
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
