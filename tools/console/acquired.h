/* Goes through the records that a ShareFetch has acquired in one partition, and builds their acknowledgements. The response has whole
 * batches, so it may have records that belong to other members, and it lacks acquired offsets that compaction has removed.
 *
 * Loop:   any; it sends nothing.
 * Memory: the acknowledgements come from the arena.
 * Always: 1. deliver() gets only acquired records, each at most once, in the order of their offsets.
 *         2. A record is acknowledged with `type` only if deliver() has returned true for it.
 *         3. An acquired offset without a record is acknowledged as a gap. Whatever is left after an error or a refusal is released. */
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
    bool rejects_damaged; /* a batch that can't be read is rejected, and isn't an error */
    /* Returns false to refuse this record and the rest. */
    bool (*deliver)(void *arg, const struct acquired_record *r);
    void *arg;
};

struct acknowledgements {
    VECTOR(struct ShareAcknowledgeRequest_AcknowledgementBatch); /* each has one type */
    enum err err;         /* why a batch couldn't be read, even if it was rejected */
    int64_t error_offset; /* the first offset that wasn't read then */
};

/* Returns false, and delivers nothing, unless the acquired ranges are valid and ascend. */
bool acquired_read(const struct acquired_reader *reader, const struct ShareFetchResponse_PartitionData *p,
                   struct arena *a, struct acknowledgements *out);
