/* A fetch sends batches without looking at them. These checks find the damage that stops a reader, long before the scrub does.
 *
 * A reader that can't use what it got asks for it again. So a fetch is checked if others of its kind had come as far a second ago. A client
 * can cause that at will. Therefore a partition has one check a second for each kind, and a loop checks at most READ_CHECK_BYTES_PER_S.
 *
 * Loop: the partition's. A check reads only the page cache. */
#pragma once
#include "broker/data/replica/watchers.h"

enum { READ_CHECK_BYTES_PER_S = 16 << 20 };

/* Call it before a fetch reads from `offset` on. Damage that it finds is in log_damage() then. */
void partition_check_if_refetched(struct partitions *ps, struct partition *p, enum watch_kind reader,
                                  int64_t offset);
/* The same for a batch that is known to have been sent with a wrong CRC. */
void partition_check_batches(struct partitions *ps, struct partition *p, int64_t offset);
