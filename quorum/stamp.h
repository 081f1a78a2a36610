/* A stamp says where a batch of the metadata belongs. Nothing else in a batch names its cluster, and its CRC covers neither its offset nor
 * its epoch. So a bad disk could show another cluster's batch, or win an election with a raised epoch.
 *
 * 1. The node that creates a batch stamps it, and all others copy its bytes.
 * 2. A node doesn't start with a batch whose stamp is wrong, and doesn't take one from its leader.
 * 3. The stamp is in the base sequence, which the CRC covers, and which means nothing without a producer id. Kafka
 *    ignores it. Its own batches have -1 there, and fit anywhere.
 *
 * If `cluster_id` is NULL, nothing is stamped and everything fits.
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

/* The batches begin at byte `position` of the snapshot's file. */
void stamp_snapshot_batches(struct slice batches, const char *cluster_id, struct snapshot_id id,
                            int64_t position);
bool stamps_fit_snapshot(struct slice batches, const char *cluster_id, struct snapshot_id id,
                         int64_t position);
