/* Finds damaged batches at which a consumer or a follower is stuck, long before the periodic scrub would find
 * them. A fetch normally sends batches without looking at them.
 *
 * A reader that can't use a batch asks for the batch again. So the batches of a fetch are checked if readers
 * of the same kind (consumers or followers) had fetched from that offset, or a later offset, a second ago. A
 * client can cause such checks at will. Therefore a partition has at most one check a second for each kind of
 * reader, and a loop checks at most READ_CHECK_BYTES_PER_S.
 *
 * Loop: the partition's serving loop. A check reads only the page cache. */
#pragma once
#include "broker/data/replica/watchers.h"

enum { READ_CHECK_BYTES_PER_S = 16 << 20 };

/* Checks the log's batches at `offset` for damage if a consumer or follower seems to fetch them repeatedly,
 * as a reader does that is stuck at a bad batch. Call it before a fetch reads from `offset` on. Afterwards
 * log_damage() has any damage that the check has found. */
void partition_check_if_refetched(struct partitions *ps, struct partition *p, enum watch_kind reader,
                                  int64_t offset);
/* Checks the log's batches at `offset` for damage, whether or not a reader has fetched them repeatedly. Call
 * it when a batch there is known to have been sent with a wrong CRC. */
void partition_check_batches(struct partitions *ps, struct partition *p, int64_t offset);
