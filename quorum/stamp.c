/* A stamp is the low 31 bits of the CRC-32C of the cluster id's text and three big-endian numbers:
 *
 *                       in the log         in a snapshot
 *     int64 offset      the batch's first  the snapshot's
 *     int32 epoch       the batch's        the snapshot's
 *     int64 position    -1                 of the batch in the file
 *
 * A negative base sequence is no stamp, so a later format can use those values. */
#include "quorum/stamp.h"
#include "proto/bigend.h"

enum { EPOCH_AT = 8, POSITION_AT = 12, PLACE_BYTES = 20, IN_LOG = -1 };

static int32_t stamp_of(const char *cluster_id, int64_t offset, int32_t epoch, int64_t position)
{
    uint8_t place[PLACE_BYTES];

    put_be64(place, (uint64_t)offset);
    put_be32(place + EPOCH_AT, (uint32_t)epoch);
    put_be64(place + POSITION_AT, (uint64_t)position);
    return (int32_t)(crc32c(crc32c(0, cluster_id, strlen(cluster_id)), place, sizeof(place)) & INT32_MAX);
}

void stamp_log_batches(struct slice batches, const char *cluster_id)
{
    struct batch_view v;

    while (cluster_id && !batch_next(&batches, &v))
        batch_base_sequence_set(&v, stamp_of(cluster_id, v.base_offset, v.leader_epoch, IN_LOG));
}

bool stamps_fit_log(struct slice batches, const char *cluster_id)
{
    struct batch_view v;

    while (cluster_id && !batch_next(&batches, &v))
        if (has_stamp(&v) && v.base_sequence != stamp_of(cluster_id, v.base_offset, v.leader_epoch, IN_LOG))
            return false;
    return true;
}

void stamp_snapshot_batches(struct slice batches, const char *cluster_id, struct snapshot_id id,
                            int64_t position)
{
    for (struct batch_view v; cluster_id && !batch_next(&batches, &v); position += (int64_t)v.len)
        batch_base_sequence_set(&v, stamp_of(cluster_id, id.offset, id.epoch, position));
}

bool stamps_fit_snapshot(struct slice batches, const char *cluster_id, struct snapshot_id id,
                         int64_t position)
{
    for (struct batch_view v; cluster_id && !batch_next(&batches, &v); position += (int64_t)v.len)
        if (has_stamp(&v) && v.base_sequence != stamp_of(cluster_id, id.offset, id.epoch, position))
            return false;
    return true;
}
