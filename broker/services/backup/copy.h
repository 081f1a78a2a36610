/* A leader's side of the backup's upload: it serves weir's BackupCopy request, and keeps no state between
 * requests. The request lists ranges of offsets. The leader copies the ranges, in their order, into objects
 * of the bucket ("packs"), until it has written COPY_PACKS_MAX packs or MaxMs has passed. The response has a
 * result for each range that the leader has reached, and lists the uploaded runs in Runs.
 *
 * A range continues the partition's earlier uploads (its "chain", see chain.h), unless IsBase is set. These
 * fields of a range say what the log must be like. The value -1 turns a check off:
 * - LastDigest is the digest of the batch that ends at StartOffset. If it differs, the result is
 *   E_CHAIN_BROKEN.
 * - Rewrites is the log's count of rewritten segments at the previous copy. It is checked only if compaction
 *   has removed a tombstone or a marker from StartOffset on, and then -1 never matches. If it differs, the
 *   result is E_CHAIN_BROKEN.
 * - Compactions is the log's count of compactions at the cut (cut.h). A later compaction may drop a record
 *   because of a newer record that the restore point lacks. If it differs, the result is E_LOG_CHANGED.
 * - Amendments is the log's count of repairs that changed records, as the leader has last reported it. If it
 *   differs, the result is E_LOG_CHANGED.
 *
 * A range with BeginsPack doesn't share a pack with the ranges before it, unless those are small (chain.h).
 * The bytes of a range with IsThrottled count against backup.throttled.rate: after each piece, the request
 * waits for as long as that piece should have taken at that rate.
 *
 * Loop:   the request visits the loop of each partition. The thread pool reads and uploads.
 * Memory: two packs for the whole node, because a node serves only one such request at a time. */
#pragma once
#include "broker/node/node.h"

#define E_CHAIN_BROKEN E_POSITION_OUT_OF_RANGE
#define E_LOG_CHANGED  E_INVALID_UPDATE_VERSION
enum { COPY_PACKS_MAX = 8, COPY_RANGES_MAX = 16 << 10 };

struct request;
/* Serves a BackupCopy request: uploads the requested ranges of this leader's partitions to the bucket. The
 * caller has checked that the request is authorized, and that this broker has a bucket. */
void copy_serve(struct request *r);
