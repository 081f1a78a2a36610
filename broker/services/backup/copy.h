/* A leader's side of the upload: it responds to BackupCopy, and remembers nothing. It puts the ranges into packs in their order, until it
 * has written COPY_PACKS_MAX packs or MaxMs has passed. Each range that it has reached gets a result, and its part of Runs.
 *
 * A range continues a series, unless it IsBase. These fields say what the log must be like; -1 asks for nothing:
 *
 *     LastDigest    of the batch that ends at StartOffset                                        else E_SERIES_BROKEN
 *     Rewrites      at the previous copy. Counts only if the log has purged a tombstone or a
 *                   marker from StartOffset on, and then -1 never matches                        else E_SERIES_BROKEN
 *     Compactions   at the cut. A later one may drop a record because of one beyond the cut      else E_LOG_CHANGED
 *     Amendments    at the last mark                                                             else E_LOG_CHANGED
 *
 * A range with BeginsPack doesn't share a pack with the ranges before it, unless those are small (series.h). The bytes of a range that
 * IsThrottled count against backup.throttled.rate: after each piece, the request waits for as long as that piece should have taken.
 *
 * Loop:   the request visits the loop of each partition. The pool reads and uploads.
 * Memory: two packs for the node, because it serves one such request at a time. */
#pragma once
#include "broker/node/node.h"

#define E_SERIES_BROKEN E_POSITION_OUT_OF_RANGE
#define E_LOG_CHANGED   E_INVALID_UPDATE_VERSION
enum { COPY_PACKS_MAX = 8, COPY_RANGES_MAX = 16 << 10 };

struct request;
void copy_serve(struct request *r); /* it is authorized, and this broker has a bucket */
