/* Builds Fetch and FetchSnapshot requests for the metadata log, and reads their responses. On the controller
 * listeners, the metadata log is a topic with a fixed id. Observers and tools send both requests. A voter
 * that has fallen behind sends only FetchSnapshot. */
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
    /* The size of one Fetch response. The receiver processes a whole response in one callback. */
    METADATA_FETCH_BYTES = 64 << 10,
    SNAPSHOT_PIECE_BYTES = 1 << 20 /* the size of one FetchSnapshot response */
};

struct metadata_reader {
    struct slice cluster_id; /* null if any cluster will do */
    int32_t node;            /* the reader's node id; -1 for a tool */
    struct uuid directory_id;
};

/* Builds a Fetch request for the metadata log from `offset` on. `epoch` is the leader epoch of the record
 * before `offset`. */
struct FetchRequest *metadata_fetch_request(struct arena *a, const struct metadata_reader *reader,
                                            int64_t offset, int32_t epoch, int32_t max_bytes);
/* Sets *p to the only partition of a Fetch response, and returns that partition's error. *p is NULL after
 * E_MALFORMED, and after an error of the whole response. */
enum err metadata_fetch_read(const struct FetchResponse *out, const struct FetchResponse_PartitionData **p);

struct FetchSnapshotRequest *snapshot_fetch_request(struct arena *a, const struct metadata_reader *reader,
                                                    struct snapshot_id id, int64_t at, int32_t max_bytes);
/* Reads a FetchSnapshot response: `piece` gets the bytes, and *size the size of the whole snapshot. Returns
 * the error that the responding node has sent, or E_MALFORMED if the response isn't about the snapshot `id`
 * and the position `at`. */
enum err snapshot_piece_read(const struct FetchSnapshotResponse *out, struct snapshot_id id, int64_t at,
                             int64_t *size, struct slice *piece);
/* Returns the committed batches of a Fetch response, which are those below the high watermark. Kafka also
 * sends uncommitted batches, which a later leader may replace. */
struct slice metadata_fetch_committed(const struct FetchResponse_PartitionData *p);
