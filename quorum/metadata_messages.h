/* Builds Fetch and FetchSnapshot requests for the metadata log, and reads their responses. On the controller
 * listeners the metadata log is a topic with a fixed id. Observers and tools send both requests. A voter that
 * fell behind sends FetchSnapshot. */
#pragma once
#include "base/err.h"
#include "base/mem.h"
#include "metadata/topic_name.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FetchSnapshot.h"
#include "proto/uuid.h"
#include "quorum/quorum.h"

struct FetchRequest;
struct FetchResponse;
struct FetchResponse_PartitionData;
struct FetchSnapshotRequest;
struct FetchSnapshotResponse;

#define METADATA_TOPIC_ID                                                                                    \
    {                                                                                                        \
        .b = { [15] = 1 }                                                                                    \
    } /* AAAAAAAAAAAAAAAAAAAAAQ */

enum {
    METADATA_FETCH_BYTES =
        64 << 10,                  /* the size of one response, which a follower processes in one callback */
    SNAPSHOT_PIECE_BYTES = 1 << 20 /* the size of one FetchSnapshot response */
};

struct metadata_reader {
    struct slice cluster_id; /* null: any */
    int32_t node;            /* -1: a tool */
    struct uuid directory_id;
};

/* Asks for the log from `offset` on. epoch: that of the record before `offset`. */
struct FetchRequest *metadata_fetch_request(struct arena *a, const struct metadata_reader *reader,
                                            int64_t offset, int32_t epoch, int32_t max_bytes);
/* Finds the response's only partition, and returns its error. *p is NULL after E_MALFORMED and after an error
 * of the whole response. */
enum err metadata_fetch_read(const struct FetchResponse *out, const struct FetchResponse_PartitionData **p);

struct FetchSnapshotRequest *snapshot_fetch_request(struct arena *a, const struct metadata_reader *reader,
                                                    struct snapshot_id id, int64_t at, int32_t max_bytes);
/* Returns the node's error, or E_MALFORMED if the response is about something else. */
enum err snapshot_piece_read(const struct FetchSnapshotResponse *out, struct snapshot_id id, int64_t at,
                             int64_t *size, struct slice *piece);
/* The records without the batches at or above the high watermark. Kafka sends those too, and a later leader may replace them. */
struct slice metadata_fetch_committed(const struct FetchResponse_PartitionData *p);
