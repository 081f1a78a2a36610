/* For a consumer in a share group (KIP-932): delivers the records that a ShareFetch has acquired in one
 * partition, and builds their acknowledgements. The response has whole batches, so it may also have records
 * that belong to other members. And it lacks acquired offsets that compaction has removed.
 *
 * Loop:   any; this module sends nothing.
 * Memory: the acknowledgements come from the arena.
 * Always: 1. deliver() gets only acquired records, each at most once, in the order of their offsets.
 *         2. A record is acknowledged with `type` only if deliver() has returned true for it.
 *         3. An acquired offset without a record is acknowledged as a gap. The records that are left after an
 *            error, or after deliver() has returned false, are released. */
#pragma once
#include "base/containers/vector.h"
#include "proto/batch.h"
#include "proto/schema/ShareAcknowledge.h"
#include "proto/schema/ShareFetch.h"

enum acknowledge_type { ACKNOWLEDGE_GAP, ACKNOWLEDGE_ACCEPT, ACKNOWLEDGE_RELEASE, ACKNOWLEDGE_REJECT };

struct acquired_record {
    int32_t partition;
    int delivery_count;
    const struct batch_view *batch;
    struct record record;
};

struct acquired_reader {
    struct codec_cache *codecs;
    enum acknowledge_type type;
    /* A batch that can't be read is acknowledged as rejected, and doesn't count as an error. */
    bool rejects_damaged;
    /* Gets each acquired record. Returning false refuses this record and all later ones, which are then
     * released. */
    bool (*deliver)(void *arg, const struct acquired_record *r);
    void *arg;
};

struct acknowledgements {
    /* Ranges of offsets. All offsets of one range are acknowledged with the same type, such as accept or
     * release. */
    VECTOR(struct ShareAcknowledgeRequest_AcknowledgementBatch);
    enum err err;         /* why a batch couldn't be read, even if it was rejected */
    int64_t error_offset; /* with `err`: the first offset that couldn't be read */
};

/* Delivers the partition's acquired records, and fills `out` with their acknowledgements. Returns false, and
 * delivers nothing, unless the response's acquired ranges are valid and ascending. */
bool acquired_read(const struct acquired_reader *reader, const struct ShareFetchResponse_PartitionData *p,
                   struct arena *a, struct acknowledgements *out);
