/* The marker that ends a transaction in a partition: a control batch of its producer with one record.
 *
 *     key    int16 version 0, int16 type: 0 abort, 1 commit
 *     value  int16 version 0, int32 epoch of the transaction's coordinator
 *
 * The leader appends it with log_append() and the origin LOG_FROM_COORDINATOR. */
#pragma once
#include "log/producers/producers.h"
#include "proto/batch.h"

struct marker {
    int64_t producer_id;
    int16_t producer_epoch;
    bool commit;
    int32_t coordinator_epoch;
};

/* Appends a control batch with this marker to `out`. */
void marker_build(const struct marker *m, int64_t now_ms, struct bytes *out);
/* Parses a transaction marker into *m. Returns false if the batch isn't a marker, or if compaction has
 * removed its record. The whole batch must be in memory. */
bool marker_read(const struct batch_view *v, struct marker *m);
/* Fills *b with the fields of the batch `v` that the producer state needs. A control batch must be completely
 * in memory, because its transaction marker is read. */
void producer_batch_from_view(const struct batch_view *v, struct producer_batch *b);
