/* A *stamp* is a number in each batch of the metadata log that says where the batch belongs: to which
 * cluster, offset and epoch. Nothing else in a Kafka batch names its cluster, and the batch's CRC covers
 * neither its offset nor its epoch. Without stamps, a bad disk could show another cluster's batch, or win an
 * election with a raised epoch.
 *
 * 1. The node that creates a batch stamps it, and all other nodes copy the batch's bytes.
 * 2. A node doesn't start if one of its batches has a wrong stamp, and doesn't accept such a batch from its
 *    leader.
 * 3. The stamp is in the batch's base sequence. The CRC covers that field, and the field means nothing
 *    without a producer id, so Kafka ignores the stamp. Kafka's own batches have -1 there, and are accepted
 *    anywhere.
 *
 * If `cluster_id` is NULL, no batch is stamped, and every batch is accepted.
 *
 * Loop: any. */
#pragma once
#include "metadata/snapshot.h"
#include "proto/batch.h"

static inline bool has_stamp(const struct batch_view *v)
{
    return v->base_sequence >= 0;
}

void stamp_log_batches(struct slice batches, const char *cluster_id);
bool stamps_fit_log(struct slice batches, const char *cluster_id);

/* stamp_snapshot_batches() writes a stamp into each batch of the snapshot `id`. The stamp is a number that
 * ties the batch to this cluster and to its position in this snapshot. stamps_fit_snapshot() returns false if
 * a batch has a wrong stamp. `batches` begins at byte `position` of the snapshot's file. */
void stamp_snapshot_batches(struct slice batches, const char *cluster_id, struct snapshot_id id,
                            int64_t position);
bool stamps_fit_snapshot(struct slice batches, const char *cluster_id, struct snapshot_id id,
                         int64_t position);
